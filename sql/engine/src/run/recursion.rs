//! Runs a recursion, round by round. Rows leave as they are found, so a `LIMIT` ends an endless query.

use super::hash::ENTRY_BYTES;
use super::members::KeySet;
use super::{Batches, Outer, Run, Start};
use crate::plan::node::Node;
use crate::plants;
use crate::tree::{Keep, Recursion};
use async_stream::try_stream;
use foldhash::fast::FixedState;
use futures::TryStreamExt;
use proto::plant::has_fault;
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
            let keys = KeySet::with_hasher(FixedState::with_seed(self.hash_seed()));
            let mut seen = Seen { keys, sightings: Vec::new(), goals: None, best: Vec::new(), kept: Vec::new(), bytes: 0 };
            let (mut previous_bytes, mut rows) = (0, 0);
            let (mut memory, mut found) = (self.reservation(), Vec::new());
            for round in 0..=rounds + 1 {
                let previous = Datum::Array(std::mem::take(&mut found).into());
                let outer = [outer, &[(recursion.previous, previous)]].concat();
                let (input, row) = &recursion.inputs[round.min(1)];
                let (mut batches, mut bytes) = (self.open(input, &outer, Start::default()), 0);
                while let Some(batch) = batches.try_next().await? {
                    let mut batch = batch.project(&[input.slot(*row)?]);
                    if recursion.keep != Keep::All {
                        let kept = batch.rows().map(|row| seen.keeps(recursion.keep, &row[0], round));
                        let kept = Vec::from_iter(kept);
                        batch.retain(|index| kept[index]);
                    }
                    (bytes, rows) = (bytes + batch.size(), rows + batch.len());
                    memory.set(seen.bytes + previous_bytes + bytes)?;
                    if rows > ROWS_MAX {
                        Err(endless(ROWS_MAX, "rows"))?;
                    }
                    found.extend(batch.rows().flatten().cloned());
                    yield batch;
                    if seen.is_done(false) {
                        return;
                    }
                }
                if found.is_empty() || seen.is_done(true) {
                    return;
                }
                seen.drop_beaten(&mut found);
                previous_bytes = bytes;
            }
            Err(endless(rounds, "rounds"))?;
        })
    }
}

/// The keys that the rows of all rounds so far have had.
struct Seen {
    keys: KeySet,
    /// For each key, its first round and the number of its rows.
    sightings: Vec<(usize, i64)>,
    /// The keys that end the recursion and may still get rows, and how many rows each can get.
    goals: Option<(Vec<Vec<u8>>, Option<i64>)>,
    /// Under `Cheapest`, the best rows of each key, in the order of their costs.
    best: Vec<Vec<Rank>>,
    /// Under `Cheapest`, the key and the rank of each row that this round has kept.
    kept: Vec<(usize, Rank)>,
    bytes: usize,
}

/// The sort key of a row's cost, its round, and its place in that round.
type Rank = (Vec<u8>, usize, usize);

impl Seen {
    /// Enters a row among the best of its key, unless they are enough and cost no more.
    fn ranks(&mut self, quota: Option<i64>, key: &[Datum], cost: &Datum, round: usize) -> bool {
        let (index, is_new) = self.keys.insert_full(key_of(key).into());
        if is_new {
            self.bytes += self.keys[index].len() + ENTRY_BYTES + size_of::<Vec<Rank>>();
            self.best.push(Vec::new());
        }
        let rank = (key_of(std::slice::from_ref(cost)), round, self.kept.len());
        let best = &mut self.best[index];
        let (place, before) = (best.partition_point(|other| *other < rank), best.len());
        let most = match quota {
            Some(quota) => quota as usize,
            None if place == 0 => 1,
            None => before + usize::from(best[0].0 == rank.0),
        };
        if place >= most {
            return false;
        }
        best.insert(place, rank.clone());
        best.truncate(most);
        self.bytes += best.len().saturating_sub(before) * (size_of::<Rank>() + rank.0.len());
        self.kept.push((index, rank));
        true
    }

    /// Drops the rows of a round that later ones of it have beaten, before they are extended.
    fn drop_beaten(&mut self, rows: &mut Vec<Datum>) {
        let mut kept = self.kept.drain(..);
        rows.retain(|_| {
            kept.next().is_none_or(|(key, of)| self.best[key].binary_search(&of).is_ok())
        });
    }

    /// Counts a row, and returns whether the rule keeps it.
    fn keeps(&mut self, keep: Keep, row: &Datum, round: usize) -> bool {
        let (quota, fields) = match (keep, row.parts().unwrap_or_default()) {
            (Keep::Nearest { key }, [quota, goals, rest @ ..]) => {
                if let Datum::Array(goals) = goals
                    && goals.len() <= Keep::GOALS_MAX
                {
                    let keys = Vec::from_iter(
                        goals.iter().map(|goal| key_of(goal.parts().unwrap_or_default())),
                    );
                    self.bytes += keys.iter().map(|key| key.len() + ENTRY_BYTES).sum::<usize>();
                    self.goals = Some((keys, quota.int().ok()));
                }
                (quota.int().ok(), &rest[usize::from(has_fault(plants::WRONG_KEEP))..key])
            }
            (Keep::Cheapest { key }, [quota, _, rest @ ..]) => {
                let key_fields = &rest[usize::from(has_fault(plants::WRONG_KEEP))..key];
                return self.ranks(quota.int().ok(), key_fields, &rest[key + 1], round);
            }
            (_, all) => (Some(1), all),
        };
        let key = key_of(fields);
        let bytes = key.len() + ENTRY_BYTES + size_of::<(usize, i64)>();
        let (index, is_new) = self.keys.insert_full(key.into());
        if is_new {
            self.bytes += bytes;
            self.sightings.push((round, 0));
        }
        let (first_round, rows) = &mut self.sightings[index];
        *rows += 1;
        quota.map_or(round == *first_round, |quota| *rows <= quota)
    }

    /// Whether there are goals, and no later row with one of their keys would be kept.
    fn is_done(&mut self, has_round_ended: bool) -> bool {
        let Some((goals, quota)) = &mut self.goals else { return false };
        let is_full = |goal: &mut Vec<u8>| {
            let rows = self.keys.get_index_of(&goal[..]).map_or(0, |at| self.sightings[at].1);
            quota.map_or(has_round_ended && rows > 0, |quota| rows >= quota)
        };
        while goals.pop_if(is_full).is_some() {}
        goals.is_empty()
    }
}

fn key_of(fields: &[Datum]) -> Vec<u8> {
    let mut key = Vec::new();
    fields.iter().for_each(|value| write_key(&mut key, value));
    key
}

fn endless(limit: usize, unit: &str) -> Error {
    Error::new(Code::Limit, format!("the recursive query has not ended after {limit} {unit}"))
        .with_hint("add a condition that ends it; UNION DISTINCT ends at a cycle")
}
