//! Computes window functions. The rows arrive sorted, and one partition is held at a time.
//!
//! | file | job |
//! |---|---|
//! | `partition` | finds the peers and the frame of a row |
//! | `calls` | computes one function for each row |
//! | `slider` | aggregates a frame that moves |

mod calls;
mod partition;
mod slider;

use super::batch::{Batch, size};
use super::memory::Tally;
use super::store::Store;
use super::{Batches, Outer, PAGE_BYTES, Run, Start};
use crate::plan::node::Node;
use crate::tree::Window;
use async_stream::try_stream;
use calls::Computation;
use futures::TryStreamExt;
use partition::{Partition, agree};
use scalar::Datum;
use tables::Result;

impl Run {
    pub(super) fn window<'r>(
        &'r self,
        input: &'r Node,
        window: &'r Window,
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        let mut batches = self.open(input, outer, Start { demand: None, ..start });
        Box::pin(try_stream! {
            let keys = input.slots(window.partition.iter().copied())?;
            let operands = input.slots(window.calls.iter().flat_map(|(_, call)| call.columns()))?;
            let mut memory = self.reservation();
            let mut tally = Tally::default();
            let mut held = Store::new(input.columns.len());
            let mut out = Batch::new(input.columns.len() + window.calls.len());
            let mut out_bytes = 0;
            let mut is_done = false;
            while !is_done {
                let batch = batches.try_next().await?;
                is_done = batch.is_none();
                // `None` follows the last row, and ends its partition.
                let rows = batch.iter().flat_map(Batch::rows).map(Some);
                let rows: Vec<_> = rows.chain(is_done.then_some(None)).collect();
                for row in rows {
                    if held.len() > 0 && !row.is_some_and(|row| agree(held.row(0), row, &keys)) {
                        let partition = Partition::new(held.take(), input, &window.order)?;
                        let mut pass = Pass::new(self, &partition, window)?;
                        while pass.fill(&mut out, &mut out_bytes).await? {
                            out_bytes = 0;
                            yield out.take();
                        }
                        tally = Tally::default();
                        memory.set(0)?;
                    }
                    if let Some(row) = row {
                        memory.grow(added_size(row, &operands, &mut tally))?;
                        held.push(row.iter().cloned());
                    }
                }
                out_bytes = 0;
                yield out.take();
            }
        })
    }
}

/// The memory that a row adds to its partition. A call may copy its operands, even shared ones.
fn added_size(row: &[Datum], operands: &[usize], tally: &mut Tally) -> usize {
    let added = |(slot, value): (usize, &[Datum])| {
        if operands.contains(&slot) { size(value) } else { tally.add(value) }
    };
    partition::ROW_BYTES + row.chunks(1).enumerate().map(added).sum::<usize>()
}

/// The way through one partition.
struct Pass<'p> {
    run: &'p Run,
    partition: &'p Partition<'p>,
    calls: Vec<Computation<'p>>,
    next: usize,
}

impl<'p> Pass<'p> {
    fn new(run: &'p Run, partition: &'p Partition<'p>, window: &'p Window) -> Result<Pass<'p>> {
        let calls = window.calls.iter().map(|(_, call)| Computation::new(run, partition, call));
        Ok(Pass { run, partition, calls: calls.collect::<Result<_>>()?, next: 0 })
    }

    /// Adds the next rows with their results. Returns true if it stops because `out` is full.
    /// `bytes` is the size of the results in `out`.
    async fn fill(&mut self, out: &mut Batch, bytes: &mut usize) -> Result<bool> {
        let mut results = Vec::with_capacity(self.calls.len());
        while self.next < self.partition.len() {
            if out.len() >= self.run.batch_rows() || *bytes >= PAGE_BYTES {
                return Ok(true);
            }
            for call in &mut self.calls {
                results.push(call.value(self.next).await?);
            }
            *bytes += size(&results);
            out.push(self.partition.row(self.next).iter().cloned().chain(results.drain(..)));
            self.next += 1;
            self.run.pause(0).await?;
        }
        Ok(false)
    }
}
