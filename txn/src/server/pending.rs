//! The keys that undecided or unfinished transactions may still write (R1).

use proto::command::PrepareRecord;
use proto::stamp::{self, Stamps};
use proto::{Key, KeyRange, Span};
use truetime::Timestamp;

/// The writes of one transaction. A read finds its keys by bisection (Z4).
#[derive(Clone, Debug)]
pub(super) struct Pending {
    /// The lowest timestamp that the writes can get.
    pub from: Timestamp,
    keys: Vec<Key>,
    ranges: Vec<KeyRange>,
}

impl Pending {
    pub fn of(record: &PrepareRecord, stamps: Option<&Vec<Stamps>>) -> Pending {
        // A prepared move decides which group has the range, so reads wait for it too (S3).
        let mut ranges = Vec::from_iter(record.handover.iter().map(|of| of.range().clone()));
        let mut keys = Vec::with_capacity(record.writes.len());
        let stamps = stamps.map_or(&[][..], Vec::as_slice);
        for span in stamp::spans(&record.writes, stamps, record.timestamp) {
            match span {
                Span::Key(key) => keys.push(key),
                Span::Range(range) => ranges.push(range),
            }
        }
        keys.sort_unstable();
        ranges.dedup();
        Pending { from: record.timestamp, keys, ranges }
    }

    pub fn overlaps(&self, span: &Span) -> bool {
        let next = self.keys.get(self.keys.partition_point(|key| key < span.start()));
        let has_key = match span {
            Span::Key(key) => next == Some(key),
            Span::Range(range) => next.is_some_and(|key| range.contains(key)),
        };
        has_key || meets(&self.ranges, span)
    }
}

/// Whether any of the ranges overlaps a span.
pub(super) fn meets(ranges: &[KeyRange], span: &Span) -> bool {
    ranges.iter().any(|range| match span {
        Span::Key(key) => range.contains(key),
        Span::Range(other) => range.overlaps(other),
    })
}
