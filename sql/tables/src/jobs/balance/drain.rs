//! Moves the entries of a draining leaf to open ones, and deletes the leaf (N6).

use super::{Balance, closed};
use crate::catalog::vectors::{Leaf, Leaves};
use crate::error::Result;
use crate::plants;
use crate::read::{Reader, pages};
use crate::vectors::Section;
use crate::write::vectors::{lock_leaves, nearest, place};
use futures::future::try_join;
use proto::claim::Columns;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Key, Value};
use txn::client::ReadWrite;

/// A portion that has waited in vain becomes so many.
const PARTS: usize = 8;
/// A pass leaves a leaf after so many failed portions in a row.
const FAILURES_MAX: usize = 6;

/// An entry as a snapshot has shown it, and where it belongs.
struct Move {
    row: Key,
    entry: Value,
    to: u64,
}

impl Balance<'_> {
    pub(super) async fn drain(self, leaf: u64) -> Result<()> {
        let (mut rest, mut failures) = (self.index.range(Section::Entry, leaf), 0);
        loop {
            let snapshot = self.snapshot()?;
            let page = pages::first(&snapshot, &rest, self.schema.fill_rows()).await?;
            let leaves = &*self.index.leaves(&snapshot).await?;
            let moves = self.plan(leaves, page.rows).await?;
            let mut open = Vec::from_iter((!moves.is_empty()).then_some(&moves[..]));
            while let Some(part) = open.pop() {
                if self.step(&|txn| Box::pin(self.move_entries(txn, leaves, leaf, part))).await? {
                    failures = 0;
                    continue;
                }
                failures += 1;
                if failures == FAILURES_MAX {
                    return Ok(());
                }
                open.extend(
                    part.chunks(part.len().div_ceil(PARTS)).rev().filter(|_| part.len() > 1),
                );
            }
            let Some(next) = page.next else { break };
            rest.start = next;
        }
        self.step(&|txn| Box::pin(self.delete(txn, leaf))).await.map(drop)
    }

    /// Chooses the new leaves. An entry whose row has just changed waits for the next pass.
    async fn plan(self, leaves: &Leaves, entries: Vec<proto::keys::Row>) -> Result<Vec<Move>> {
        let rows = entries.iter().map(|entry| Ok(self.index.split(&entry.key)?.1));
        let rows = rows.collect::<Result<Vec<Key>>>()?;
        let positions = self.positions(&rows).await?;
        let vectors = Vec::from_iter(positions.iter().flatten().map(Vec::as_slice));
        let chosen = nearest(self.index, leaves, &vectors).await?;
        let indexed = rows.into_iter().zip(entries).zip(&positions).filter(|(_, of)| of.is_some());
        let moves =
            indexed.zip(chosen).map(|(((row, entry), _), to)| Move { row, entry: entry.value, to });
        Ok(moves.collect())
    }

    /// Copies each entry as it is under the lock of its locator (N2).
    async fn move_entries(
        self,
        txn: ReadWrite,
        leaves: &Leaves,
        from: u64,
        moves: &[Move],
    ) -> Result<bool> {
        let (index, mut keys) = (self.index, Vec::with_capacity(3 * moves.len()));
        for Move { row, to, .. } in moves.iter().filter(|_| !has_fault(plants::MOVE_UNLOCKED)) {
            let [old, new] = [from, *to].map(|leaf| index.key(Section::Entry, leaf, row));
            keys.extend([index.locator(row)?, old?, new?]);
        }
        let targets = lock_leaves(&txn, index, leaves, moves.iter().map(|of| of.to).collect());
        let (stored, targets) = try_join(self.lock(&txn, &keys, Columns::ALL), targets).await?;
        for (number, Move { row, entry, to }) in moves.iter().enumerate() {
            // Under N1, an entry in this leaf has a locator that names it.
            let entry = stored.get(3 * number + 1).map_or(Some(entry), Option::as_ref);
            if let Some(entry) = entry.filter(|_| targets.contains_key(to)) {
                place(&txn, index, row, Some(from), Some((*to, entry.clone())))?;
            }
        }
        Ok(true)
    }

    /// Deletes a leaf if it is empty once no writer relies on its existence.
    async fn delete(self, txn: ReadWrite, leaf: u64) -> Result<bool> {
        let row = self.index.single(Section::Leaf, leaf);
        let exists = self.lock(&txn, std::slice::from_ref(&row), Columns::ALL).await?[0].is_some();
        let mut writes = vec![(row, None, Columns::ALL)];
        writes.extend((leaf == Leaf::FIRST).then(|| closed(self.index)).transpose()?);
        self.write(txn.clone(), writes).await?;

        let reader = Reader::ReadWrite(txn.clone(), LockMode::Shared);
        let mut rest = self.index.range(Section::Entry, leaf);
        loop {
            let page = pages::first(&reader, &rest, 1).await?;
            match page.next {
                _ if !exists || !page.rows.is_empty() => return Ok(false),
                Some(next) => rest.start = next,
                None => return self.take_token(&txn).await.map(|_| true),
            }
        }
    }
}
