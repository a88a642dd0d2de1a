//! What a replica knows about each unwritten portion of an attempt, without reading it (Z21, Z22).

use super::locks::spans::SpanMap;
use proto::{KeyRange, Span};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The record of one stored portion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortionRecord {
    /// These ranges cover its keys.
    pub ranges: Vec<KeyRange>,
    /// Its size, which its rows need once more.
    pub bytes: u64,
}

impl PortionRecord {
    fn spans(&self) -> impl Iterator<Item = Span> {
        self.ranges.iter().filter(|range| !range.is_empty()).cloned().map(Span::Range)
    }
}

/// The records of one attempt, by number and by key.
#[derive(Clone, Default)]
pub(super) struct Records {
    pub by_number: BTreeMap<u32, PortionRecord>,
    by_range: SpanMap<BTreeSet<u32>>,
}

impl Records {
    pub fn insert(&mut self, number: u32, record: PortionRecord) {
        for span in record.spans() {
            self.by_range.get_or_default(&span).insert(number);
        }
        self.by_number.insert(number, record);
    }

    pub fn remove(&mut self, number: u32) -> Option<PortionRecord> {
        let record = self.by_number.remove(&number)?;
        for span in record.spans() {
            let numbers = self.by_range.get_or_default(&span);
            numbers.remove(&number);
            if numbers.is_empty() {
                self.by_range.remove(&span);
            }
        }
        Some(record)
    }

    /// The portions whose ranges overlap a span. A number may repeat.
    pub fn overlapping<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = u32> {
        self.by_range.overlapping(span).flat_map(|(_, numbers)| numbers).copied()
    }
}

impl PartialEq for Records {
    fn eq(&self, other: &Records) -> bool {
        self.by_number == other.by_number
    }
}

impl Eq for Records {}

impl fmt::Debug for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.by_number.fmt(f)
    }
}
