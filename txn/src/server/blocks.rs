//! The spare values of counters, which a leader hands out from memory (K15).
//!
//! A draw locks and reads its counter like any request. So it waits for `setval` and for DDL, and its
//! answer needs the lease (L6). A block belongs to the version that its commit has written. Any later
//! write voids it, also one of an older client, under another leader or in another group.

use super::reads::LockedRead;
use super::{Effects, Leader};
use crate::plants;
use proto::plant::has_fault;
use proto::request::{Found, ReplyBody, Versioned};
use proto::{Key, TxnId, codec};
use std::collections::BTreeMap;
use truetime::{Interval, Timestamp};

/// With more counters, a new block replaces another one. That leaves a gap.
const BLOCKS_MAX: usize = 10_000;

/// The blocks of one leader, by the keys of their counters.
#[derive(Clone, Debug, Default)]
pub(crate) struct Blocks {
    by_key: BTreeMap<Key, Block>,
    /// The counter of each attempt that may still commit a block.
    reserving: BTreeMap<TxnId, Key>,
}

/// The values from `next` up to the stored counter.
#[derive(Clone, Copy, Debug)]
struct Block {
    next: u64,
    reserved_by: TxnId,
    /// The commit timestamp of that attempt.
    version: Option<Timestamp>,
}

impl Blocks {
    /// Notes the timestamp of a commit. If that is never chosen, no version has it.
    pub fn note_commit(&mut self, txn: TxnId, at: Timestamp) {
        if let Some(block) = self.reserving.remove(&txn).and_then(|key| self.by_key.get_mut(&key)) {
            block.version = Some(at);
        }
    }

    /// Returns the first of `count` values, and whether they come from the block.
    fn draw(
        &mut self,
        txn: TxnId,
        key: &Key,
        (at, end): (Timestamp, u64),
        count: u64,
    ) -> (u64, bool) {
        let is_valid = |block: &&mut Block| {
            block.version.is_some_and(|own| own == at || has_fault(plants::BLOCK_SURVIVES_WRITE))
        };
        let block = self.by_key.get_mut(key).filter(is_valid);
        let first = block.as_ref().map_or(end, |block| block.next.min(end));
        let next = first.saturating_add(count);
        if next <= end {
            block.into_iter().for_each(|block| block.next = next);
            return (first, true);
        }
        let is_full = self.by_key.len() >= BLOCKS_MAX;
        let old =
            self.by_key.remove(key).or_else(|| Some(is_full.then(|| self.by_key.pop_first())??.1));
        old.into_iter().for_each(|old| drop(self.reserving.remove(&old.reserved_by)));
        // The key may be a slice of a whole message.
        let key = Key::copy_from_slice(key);
        self.by_key.insert(key.clone(), Block { next, reserved_by: txn, version: None });
        self.reserving.insert(txn, key);
        (first, false)
    }
}

impl Leader<'_> {
    /// Answers a draw that has locked and read its counter.
    pub(super) fn drawn(
        &mut self,
        now: Interval,
        (txn, count): (TxnId, u32),
        read: &LockedRead,
        row: Option<Versioned>,
        out: &mut Effects,
    ) {
        let counter = row.as_ref().and_then(|(at, value)| Some((*at, codec::decode(value).ok()?)));
        // A row with one of the values must commit after their reservation.
        let (ahead, mut values) = (counter.map_or(Timestamp::MIN, |(at, _)| at), vec![row]);
        if let (Some(counter), Some([key])) = (counter, read.examined()) {
            let (first, is_taken) = self.leading.blocks.draw(txn, key, counter, count.into());
            values[0] = Some((ahead, codec::encode(&first).into()));
            if is_taken {
                values.push(None);
                self.on_rollback(now, txn, out);
            }
        }
        out.reply.push((read.id, Ok(ReplyBody::Read { found: Found::Values(values), ahead })));
    }
}
