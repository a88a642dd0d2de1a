//! The counter values of sequences that this process has reserved (C4).

use crate::plants;
use parking_lot::Mutex;
use proto::plant::has_fault;
use std::collections::BTreeMap;
use std::ops::Range;
use truetime::Timestamp;

/// The blocks that a process has reserved, keyed by sequence id.
#[derive(Default)]
pub(crate) struct Blocks(Mutex<BTreeMap<u32, Block>>);

struct Block {
    unused: Range<u64>,
    reserved_at: Timestamp,
    /// The number of values in this block and in those that it has replaced.
    total: u64,
}

impl Blocks {
    /// Takes up to `expected` values from the block for sequence `id`. Returns `None` if the process
    /// has no values left for that sequence.
    pub(crate) fn take(&self, id: u32, expected: u64) -> Option<Range<u64>> {
        let mut all = self.0.lock();
        let block = &mut all.get_mut(&id).filter(|block| !block.unused.is_empty())?.unused;
        let taken = block.start..block.end.min(block.start.saturating_add(expected));
        if !has_fault(plants::BLOCK_REUSED) {
            block.start = taken.end;
        }
        Some(taken)
    }

    pub(crate) fn add(&self, id: u32, (unused, reserved_at): (Range<u64>, Timestamp)) {
        // Another statement may have added a block in the meantime. That block's unused values
        // become a gap.
        let total = self.reserved(id).saturating_add(unused.end - unused.start);
        self.0.lock().insert(id, Block { unused, reserved_at, total });
    }

    /// How many values of a sequence this process has reserved.
    pub(crate) fn reserved(&self, id: u32) -> u64 {
        self.0.lock().get(&id).map_or(0, |block| block.total)
    }

    pub(crate) fn forget_older(&self, id: u32, than: Timestamp) {
        let mut all = self.0.lock();
        if all.get(&id).is_some_and(|block| block.reserved_at < than) {
            all.remove(&id);
        }
    }

    /// Discards a block, so that an altered sequence counts from its new start.
    pub(crate) fn forget(&self, id: u32) {
        self.0.lock().remove(&id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_handed_out_once() {
        let blocks = Blocks::default();
        assert_eq!(blocks.take(1, 5), None);
        blocks.add(1, (10..13, Timestamp::MIN));
        assert_eq!((blocks.take(1, 2), blocks.take(1, 2)), (Some(10..12), Some(12..13)));
        assert_eq!((blocks.take(1, 2), blocks.take(2, 1)), (None, None));
    }
}
