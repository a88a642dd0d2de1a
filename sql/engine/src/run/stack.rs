//! Operators and calls nest thousands deep, and each level takes stack. So a deep level moves to a
//! new stack if little is left.

use super::Batches;
use super::batch::Batch;
use crate::plan::node::{Node, Operator};
use futures::{StreamExt, stream};
use std::task::{Context, Poll};
use tables::Result;

/// With fewer bytes of stack than the first figure, work moves to a new stack of the second.
const NEEDED: usize = 512 << 10;
const STEP: usize = 4 << 20;
/// A plan of this height needs no check.
const SAFE_HEIGHT: usize = 16;

pub(crate) fn with_room<T>(work: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(NEEDED, STEP, work)
}

/// Opens the stream of a node, and gives it room whenever it runs.
pub(super) fn guarded<'r>(node: &Node, open: impl FnOnce() -> Batches<'r>) -> Batches<'r> {
    if node.height <= SAFE_HEIGHT {
        return open();
    }
    let mut deep = Deep(with_room(open));
    Box::pin(stream::poll_fn(move |context| deep.poll(context)))
}

impl Drop for Node {
    fn drop(&mut self) {
        if self.height > SAFE_HEIGHT {
            with_room(|| self.operator = Operator::Given);
        }
    }
}

/// A stream that drops its inputs with room too.
struct Deep<'r>(Batches<'r>);

impl Deep<'_> {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Batch>>> {
        with_room(|| self.0.poll_next_unpin(context))
    }
}

impl Drop for Deep<'_> {
    fn drop(&mut self) {
        with_room(|| self.0 = stream::empty().boxed());
    }
}
