//! Checks the order and the fixed columns that a plan claims, while it runs (O15).
//!
//! A false claim removes a sort. The answer is then wrong only for some rows and some consumers, so
//! this check fails far more often than a comparison of answers does.

use super::batch::Batch;
use super::memory::address;
use super::{Batches, Run};
use crate::plan::node::Node;
use crate::plants;
use crate::tree::{Col, SortKey};
use futures::StreamExt;
use proto::plant::has_fault;
use scalar::Datum;
use scalar::order::compare;
use std::cmp::Ordering;
use std::sync::atomic::Ordering::Relaxed;
use tables::Error;

/// What a node claims about the slots of its rows.
struct Claims {
    fixed: Vec<usize>,
    keys: Vec<(usize, SortKey)>,
    is_unique: bool,
    /// The last row of the batches so far.
    last: Option<Vec<Datum>>,
}

impl Run {
    /// Passes the rows of a node on, and fails with an internal error if they break its claims.
    pub(super) fn verified<'r>(&'r self, node: &Node, batches: Batches<'r>) -> Batches<'r> {
        let Some(mut claims) = Claims::new(node) else { return batches };
        Box::pin(batches.map(move |batch| {
            let batch = batch?;
            match claims.first_broken(&batch) {
                Some(claim) if !self.has_deferred_error.load(Relaxed) => {
                    Err(Error::internal(format!("a plan wrongly claims {claim}")))
                }
                _ => Ok(batch),
            }
        }))
    }
}

impl Claims {
    /// Returns `None` if there is nothing to check. The rows lack the columns that no step needs.
    fn new(node: &Node) -> Option<Claims> {
        let sorted = &node.sorted;
        let slot = |column: &Col| node.columns.iter().position(|present| present == column);
        let fixed: Vec<_> = sorted.fixed.iter().filter_map(slot).collect();
        let keys: Vec<_> =
            sorted.keys.iter().map_while(|key| Some((slot(&key.column)?, *key))).collect();
        let is_unique = sorted.is_unique && keys.len() == sorted.keys.len();
        let has_claim = is_unique || !fixed.is_empty() || !keys.is_empty();
        (has_claim && !has_fault(plants::HINT_FIXES_UNVERIFIED)).then_some(Claims {
            fixed,
            keys,
            is_unique,
            last: None,
        })
    }

    fn first_broken(&mut self, batch: &Batch) -> Option<&'static str> {
        let mut previous = self.last.as_deref();
        let broken = batch.rows().find_map(|row| self.broken(previous.replace(row)?, row));
        self.last = previous.map(<[Datum]>::to_vec);
        broken
    }

    /// The claim that two consecutive rows break.
    fn broken(&self, earlier: &[Datum], later: &[Datum]) -> Option<&'static str> {
        if self.fixed.iter().any(|slot| differ(&earlier[*slot], &later[*slot])) {
            return Some("that a column has one value");
        }
        let mut orders =
            self.keys.iter().map(|(slot, key)| order(&earlier[*slot], &later[*slot], *key));
        match orders.find(|order| order.is_ne()) {
            Some(Ordering::Greater) => Some("that rows are sorted"),
            None if self.is_unique => Some("that rows have distinct keys"),
            _ => None,
        }
    }
}

/// Each element of an array may carry the whole array, which is then not compared again.
fn differ(earlier: &Datum, later: &Datum) -> bool {
    let is_shared = address(earlier).is_some_and(|shared| address(later) == Some(shared));
    !is_shared && compare(earlier, later).is_ne()
}

fn order(earlier: &Datum, later: &Datum, key: SortKey) -> Ordering {
    let has_null = earlier.is_null() || later.is_null();
    let is_reversed = if has_null { !key.has_nulls_first } else { key.is_descending };
    if is_reversed { compare(later, earlier) } else { compare(earlier, later) }
}
