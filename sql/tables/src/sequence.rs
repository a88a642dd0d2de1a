//! Sequences, which generate numbers for new rows.
//!
//! ```text
//! prefix id:u32 00      the next value of a sequence's counter
//! ```
//! A process reserves a block of values in a separate transaction, and hands them out from memory.
//! A crash leaves a gap, but no value is handed out twice (C4). Values are bit-reversed, so that
//! consecutive values land in different parts of the key range. All numbers are positive.
//!
//! An ascending sequence hands out the values themselves. Its gaps are visible, so its blocks start
//! small, and grow with the number of values that the process has used. In PostgreSQL's dialect,
//! processes that share a universe keep no blocks of such a sequence (G15). The leader of its counter
//! keeps one for all of them (K15).

use crate::catalog::Object;
use crate::catalog::clauses::Counting;
use crate::catalog::counter::counter_key;
use crate::catalog::store::{Head, head_key};
use crate::catalog::{Catalog, Dialect, Sequence};
use crate::lease::{Schema, changed};
use crate::{Error, ErrorKind, Result};
use futures::future::BoxFuture;
use proto::{Key, codec};
use std::collections::BTreeMap;
use std::ops::Range;
use truetime::Timestamp;
use txn::client::{ReadWrite, Snapshot, TimestampBound};

/// How long a statement waits for the draw of another one.
const QUEUED_MAX: std::time::Duration = std::time::Duration::from_secs(1);
/// Number of counter values that a process takes from a sequence at a time, unless it needs more.
const BLOCK: u64 = 1_000;
/// The numbers that the leader of a counter reserves beyond a draw, as many as PostgreSQL logs.
const LEADER_SPARE: u64 = 32;
/// It does so only while so many are left for each, because a new leader skips them.
const LEFT_PER_SPARE: u64 = 100;
/// A block of an ascending sequence has one value for this many that the process has reserved before.
const USED_PER_SPARE: u64 = 16;
/// The maximum number of consecutive counter values that a `SKIP RANGE` may reject. Bit reversal
/// spreads the values evenly, so only a range that covers almost all numbers reaches this limit.
const SKIPPED_MAX: u64 = 100_000;
/// The exclusive upper bound of the counter, because sequence numbers have 63 bits.
const COUNTER_MAX: u64 = 1 << 63;

/// Returns the next value of each sequence's counter, keyed by sequence id. Every sequence number
/// stored in a row at the snapshot's timestamp was generated from a smaller counter value, unless
/// `ALTER SEQUENCE` has rewound the counter.
///
/// # Errors
/// A read failed, or a counter is damaged (`Internal`).
pub async fn counters(snapshot: &Snapshot, catalog: &Catalog) -> Result<BTreeMap<u32, u64>> {
    let sequences = catalog.objects.iter().filter(|object| object.sequence().is_some());
    let ids: Vec<u32> = sequences.map(|object| object.id).collect();
    if ids.is_empty() {
        return Ok(BTreeMap::new());
    }
    let mut keys: Vec<Key> = ids.iter().map(|id| counter_key(catalog.prefix, *id)).collect();
    keys.push(head_key(catalog.prefix));
    let mut found = snapshot.get_many(&keys).await?;
    // A restart is in effect before the commit that resets its counter.
    let head = found.pop().flatten().map(|row| Head::decode(&row)).transpose()?;
    let former = head.and_then(|head| head.former);
    let due = former.filter(|former| former.until <= snapshot.timestamp());
    let counter = |(id, row): (u32, Option<proto::Value>)| {
        if due.as_ref().is_some_and(|due| due.counters.contains(&id)) {
            return Some(Ok((id, catalog.objects.by_id(id)?.sequence()?.start.max(1))));
        }
        let decoded = codec::decode::<u64>(&row?);
        Some(decoded.map(|next| (id, next)).map_err(|_| damaged()))
    };
    ids.into_iter().zip(found).filter_map(counter).collect()
}

fn damaged() -> Error {
    Error::internal("the counter of a sequence is damaged")
}

/// Converts a counter value to the number that the sequence hands out. Returns `None` if the
/// sequence skips it.
fn number(sequence: &Sequence, ascends: bool, counter: u64) -> Option<i64> {
    // Reverse the bits, so that the lowest bit of the counter becomes the highest bit below the
    // sign bit.
    let number = i64::try_from(if ascends { counter } else { counter.reverse_bits() >> 1 }).ok()?;
    let is_skipped = sequence.skip.is_some_and(|(first, last)| (first..=last).contains(&number));
    (!is_skipped).then_some(number)
}

fn exhausted() -> Error {
    crate::error::SqlState::SequenceExhausted.error("the sequence has no more numbers")
}

/// Takes values from a counter.
fn advance(counter: &mut u64, count: u64) -> Result<Range<u64>> {
    let taken = *counter..counter.saturating_add(count).min(COUNTER_MAX);
    *counter = taken.end;
    if taken.is_empty() { Err(exhausted()) } else { Ok(taken) }
}

/// No statement sees the numbers of a hidden key, so they need no order (G13).
fn fills_hidden_key(catalog: &Catalog, id: u32, sequence: &Sequence) -> bool {
    let table = sequence.identity_of.and_then(|table| catalog.by_id(table));
    table.is_some_and(|table| {
        table.columns().iter().any(|column| column.hidden && column.sequence == Some(id))
    })
}

impl Schema {
    /// Generates `count` new numbers from the sequence `id`, and returns them in ascending order.
    ///
    /// # Errors
    /// The sequence does not exist, is exhausted or skips almost all numbers, or the counter cannot
    /// be read or written.
    pub fn numbers<'a>(
        &'a self,
        catalog: &'a Catalog,
        id: u32,
        count: usize,
    ) -> BoxFuture<'a, Result<Vec<i64>>> {
        Box::pin(async move {
            let object = catalog
                .objects
                .by_id(id)
                .and_then(|of| Some((of.sequence()?, of.ascends, Counting::of(of, None))));
            let (sequence, ascends, counting) =
                object.ok_or_else(|| Error::schema("the sequence does not exist"))?;
            let mut numbers = Vec::with_capacity(count);
            let mut skipped = 0;
            if self.is_shared() {
                // Another process may have restarted the sequence.
                self.blocks().forget_older(id, catalog.since);
            }
            let (step, own) =
                (counting.increment, catalog.draft.as_ref().and_then(|all| all.get(&id)));
            let is_ordered = ascends
                && (self.is_shared() || step > 1)
                && catalog.dialect == Dialect::Postgres
                && !fills_hidden_key(catalog, id, sequence);
            while numbers.len() < count {
                if skipped > SKIPPED_MAX {
                    let message = "the SKIP RANGE of the sequence leaves too few numbers";
                    return Err(Error::new(ErrorKind::Limit, message)
                        .with_hint("make the range smaller with ALTER SEQUENCE"));
                }
                let expected =
                    ((count - numbers.len()) as u64).saturating_mul(step).min(COUNTER_MAX);
                let at_hand = match own {
                    Some(counter) => Some(advance(&mut counter.lock(), expected)?),
                    None if is_ordered => None,
                    None => self.blocks().take(id, expected),
                };
                let values = match at_hand {
                    Some(values) => values,
                    None if is_ordered => {
                        self.complete_restart(id, catalog.since).await?;
                        let spare = &|next: u64| {
                            let spare = LEADER_SPARE.saturating_mul(step);
                            let left = (counting.greatest() as u64).saturating_sub(next);
                            let fits = spare <= left / LEFT_PER_SPARE;
                            if fits && self.is_shared() { spare } else { 0 }
                        };
                        let reserve = |size| async move { Ok(self.take(id, size, spare).await?.0) };
                        self.draws
                            .draw(id, expected, self.client().pause(QUEUED_MAX), reserve)
                            .await?
                    }
                    None => {
                        self.complete_restart(id, catalog.since).await?;
                        let grown = BLOCK.min(self.blocks().reserved(id) / USED_PER_SPARE);
                        let size = expected.max(if ascends { grown } else { BLOCK });
                        self.blocks().add(id, self.take_block(id, size).await?);
                        continue;
                    }
                };
                let limit = sequence.skip.filter(|(_, last)| ascends && *last == i64::MAX);
                if limit.is_some_and(|(first, _)| i128::from(values.end) > i128::from(first)) {
                    return Err(exhausted());
                }
                // A schema change cannot compare a new minimum with the counter.
                if ascends && i128::from(values.start) < i128::from(counting.min) {
                    let message = "the next number of the sequence is below its MINVALUE";
                    let error = crate::error::SqlState::InvalidParameterValue.error(message);
                    return Err(error.with_hint("restart the sequence"));
                }
                let values = values.step_by(step as usize);
                if values
                    .clone()
                    .nth(values.size_hint().0.saturating_sub(1))
                    .is_some_and(|last| last > counting.greatest() as u64)
                {
                    return Err(exhausted());
                }
                let before = numbers.len();
                let tried = values.size_hint().0 as u64;
                numbers.extend(values.filter_map(|value| number(sequence, ascends, value)));
                skipped = if numbers.len() == before { skipped + tried } else { 0 };
            }
            numbers.sort_unstable();
            Ok(numbers)
        })
    }

    /// The counter value that this process would use next.
    ///
    /// # Errors
    /// Those of a read.
    pub async fn counter(&self, catalog: &Catalog, id: u32) -> Result<u64> {
        if let Some(counter) = catalog.draft.as_ref().and_then(|all| all.get(&id)) {
            return Ok(*counter.lock());
        }
        if let Some(unused) = self.blocks().take(id, 0).filter(|_| !self.is_shared()) {
            return Ok(unused.start);
        }
        let (key, object) = (counter_key(self.prefix(), id), catalog.objects.by_id(id));
        // A session may not be allowed to lock, and DDL may hold the lock. No number is above the
        // stored value.
        if self.is_shared()
            && object.is_some_and(|object| object.ascends)
            && let Ok(Some(next)) = Box::pin(self.client().next_drawn(&key, QUEUED_MAX)).await
        {
            return Ok(next);
        }
        let row = self.read_unlocked(&[key]).await?.pop().flatten();
        codec::decode(&row.ok_or_else(changed)?).map_err(|_| damaged())
    }

    /// `setval`. Like a draw, it commits apart from the caller's transaction.
    ///
    /// # Errors
    /// For a value outside the sequence's range, and those of a commit.
    pub async fn set_counter(
        &self,
        catalog: &Catalog,
        object: &Object,
        value: i64,
        is_used: bool,
    ) -> Result<()> {
        let counting = catalog
            .named_sequence(object)
            .filter(|_| object.ascends)
            .ok_or_else(|| Error::unsupported("setval is not supported for this sequence"))?
            .counting;
        if !(counting.min..=counting.greatest()).contains(&value) {
            return Err(crate::error::SqlState::NumericValueOutOfRange
                .error(format!("setval: value {value} is out of bounds for the sequence")));
        }
        let next =
            u64::try_from(i128::from(value) + i128::from(counting.increment * u64::from(is_used)))
                .ok()
                .filter(|next| *next > 0);
        let next = next
            .ok_or_else(|| Error::unsupported("numbers below 1 are not supported in a sequence"))?
            .min(COUNTER_MAX);
        if let Some(counter) = catalog.draft.as_ref().and_then(|all| all.get(&object.id)) {
            *counter.lock() = next;
            return Ok(());
        }
        self.complete_restart(object.id, catalog.since).await?;
        let key = &counter_key(self.prefix(), object.id);
        let set = |txn: ReadWrite| async move {
            let exists = txn.get(key).await?.is_some();
            if exists {
                txn.put(key.clone(), codec::encode(&next).into());
            }
            Ok::<_, Error>(exists)
        };
        let set = self.client().run(set).await;
        self.blocks().forget(object.id);
        if set?.0 { Ok(()) } else { Err(changed()) }
    }

    pub(crate) async fn take_block(&self, id: u32, values: u64) -> Result<(Range<u64>, Timestamp)> {
        self.take(id, values, &|_| 0).await
    }

    async fn take(
        &self,
        id: u32,
        values: u64,
        spare: &(dyn Fn(u64) -> u64 + Sync),
    ) -> Result<(Range<u64>, Timestamp)> {
        let key = &counter_key(self.prefix(), id);
        match self.client().draw(key, (values, COUNTER_MAX), spare).await? {
            Some((mut first, at)) => Ok((advance(&mut first, values)?, at)),
            None => {
                let snapshot = self.client().snapshot(TimestampBound::Strong)?;
                let exists = self.fresh_at(&snapshot).await?.objects.by_id(id).is_some();
                Err(if exists { damaged() } else { changed() })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_positive_and_far_apart() {
        let plain = Sequence { start: 1, ..Sequence::default() };
        let numbers: Vec<i64> = (1..5).filter_map(|value| number(&plain, false, value)).collect();
        assert_eq!(numbers, [1 << 62, 1 << 61, 3 << 61, 1 << 60]);
        let skipping = Sequence { skip: Some((0, 1 << 61)), ..plain };
        let numbers: Vec<i64> =
            (1..5).filter_map(|value| number(&skipping, false, value)).collect();
        assert_eq!(numbers, [1 << 62, 3 << 61]);
    }
}
