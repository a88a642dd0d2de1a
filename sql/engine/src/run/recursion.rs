//! Runs `WITH RECURSIVE`. Rows leave as they are found, so a `LIMIT` ends an endless query.

use super::hash::ENTRY_BYTES;
use super::members::KeySet;
use super::{Batches, Outer, Run, Start};
use crate::plan::node::Node;
use crate::tree::Recursion;
use async_stream::try_stream;
use foldhash::fast::FixedState;
use futures::TryStreamExt;
use scalar::Datum;
use scalar::order::write_key;
use std::sync::Arc;
use tables::{Code, Error};

/// The most rounds. Those of a statement that reads tables can each take a request.
const ROUNDS_MAX: usize = 1_000_000;
const READING_ROUNDS_MAX: usize = 100_000;
/// The most rows of all rounds together.
const ROWS_MAX: usize = 20_000_000;

impl Run {
    pub(super) fn recursion<'r>(
        &'r self,
        recursion: &'r Recursion<Arc<Node>>,
        outer: &'r Outer,
    ) -> Batches<'r> {
        let rounds = if self.plan.tables().is_empty() { ROUNDS_MAX } else { READING_ROUNDS_MAX };
        Box::pin(try_stream! {
            let mut seen = KeySet::with_hasher(FixedState::with_seed(self.hash_seed()));
            let (mut seen_bytes, mut previous_bytes, mut rows) = (0, 0, 0);
            let (mut memory, mut found) = (self.reservation(), Vec::new());
            for round in 0..=rounds + 1 {
                let previous = Datum::Array(std::mem::take(&mut found).into());
                let outer = [outer, &[(recursion.previous, previous)]].concat();
                let (input, row) = &recursion.inputs[round.min(1)];
                let (mut batches, mut bytes) = (self.open(input, &outer, Start::default()), 0);
                while let Some(batch) = batches.try_next().await? {
                    let mut batch = batch.project(&[input.slot(*row)?]);
                    if recursion.is_distinct {
                        let new = Vec::from_iter(batch.rows().map(|row| remember(&mut seen, &row[0])));
                        batch.retain(|index| new[index].is_some());
                        seen_bytes += new.into_iter().flatten().sum::<usize>();
                    }
                    (bytes, rows) = (bytes + batch.size(), rows + batch.len());
                    memory.set(seen_bytes + previous_bytes + bytes)?;
                    if rows > ROWS_MAX {
                        Err(endless(ROWS_MAX, "rows"))?;
                    }
                    found.extend(batch.rows().flatten().cloned());
                    yield batch;
                }
                if found.is_empty() {
                    return;
                }
                previous_bytes = bytes;
            }
            Err(endless(rounds, "rounds"))?;
        })
    }
}

/// Returns the memory that a row adds to the set, if it is new.
fn remember(seen: &mut KeySet, row: &Datum) -> Option<usize> {
    let mut key = Vec::new();
    row.parts().unwrap_or_default().iter().for_each(|value| write_key(&mut key, value));
    let bytes = key.len() + ENTRY_BYTES;
    seen.insert(key.into()).then_some(bytes)
}

fn endless(limit: usize, unit: &str) -> Error {
    Error::new(Code::Limit, format!("the recursive query has not ended after {limit} {unit}"))
        .with_hint("add a condition that ends it; UNION DISTINCT ends at a cycle")
}
