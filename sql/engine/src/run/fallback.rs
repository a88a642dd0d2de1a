//! Runs a plan within a budget of rows, and otherwise a second one (K7).

use super::{Batches, Outer, Run, Start};
use crate::plan::node::Node;
use crate::plants;
use async_stream::try_stream;
use futures::{StreamExt, TryStreamExt};
use proto::plant::has_fault;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use tables::{Error, Result};

/// The rows that a scan may still read. It stops between two requests, so no lock is left in doubt.
pub(super) struct Budget {
    rows: AtomicUsize,
    is_spent: AtomicBool,
}

impl Budget {
    /// The number of rows that are left. The error ends the plan, and reaches no user.
    pub fn left(&self) -> Result<usize> {
        let rows = self.rows.load(Relaxed);
        self.is_spent.store(rows == 0, Relaxed);
        if rows == 0 { Err(Error::internal("a plan has spent its rows")) } else { Ok(rows) }
    }

    pub fn spend(&self, rows: usize) {
        self.rows.store(self.rows.load(Relaxed).saturating_sub(rows), Relaxed);
    }
}

impl Run {
    pub(super) fn fallback<'r>(
        &'r self,
        [(first, first_slots), (second, second_slots)]: &'r [(Arc<Node>, Vec<usize>); 2],
        rows: usize,
        outer: &'r Outer,
    ) -> Batches<'r> {
        Box::pin(try_stream! {
            let budget = Arc::new(Budget { rows: rows.into(), is_spent: false.into() });
            let (mut held, mut memory) = (Vec::new(), self.reservation());
            let mut batches = self.open(first, outer, Start { budget: Some(budget.clone()), ..Start::default() });
            let is_spent = || budget.is_spent.load(Relaxed);
            while let Some(batch) = batches.next().await.filter(|_| !is_spent()) {
                let batch = batch?.project(first_slots);
                memory.grow(batch.size())?;
                held.push(batch);
            }
            drop(batches);
            if is_spent() && !has_fault(plants::FALLBACK_KEEPS_ROWS) {
                held.clear();
                memory.set(0)?;
            }
            for batch in held {
                yield batch;
            }
            if is_spent() {
                let mut batches = self.open(second, outer, Start::default());
                while let Some(batch) = batches.try_next().await? {
                    yield batch.project(second_slots);
                }
            }
        })
    }
}
