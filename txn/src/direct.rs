//! Reads that a replica in the client's process answers within the call (R15).

use proto::keys::{Span, key_after};
use proto::operation::Selection;
use proto::ranges::RangeRead;
use proto::request::ReadSet;
use proto::{GroupId, Key, KeyRange};
use truetime::Timestamp;

const FEW_KEYS: usize = 4;

/// A read at a timestamp.
#[derive(Clone, Copy)]
pub struct DirectRead<'r> {
    /// The group that should hold all its keys.
    pub group: GroupId,
    /// The timestamp.
    pub at: Timestamp,
    /// The rows.
    pub what: Sought<'r>,
}

/// The rows of a direct read.
#[derive(Clone, Copy)]
pub enum Sought<'r> {
    /// Those with these keys.
    Keys(&'r [Key]),
    /// A page.
    Page(&'r RangeRead),
}

impl<'r> Sought<'r> {
    /// The same rows as those of a call, if a direct read can have them.
    pub fn of(selection: &'r Selection) -> Option<Sought<'r>> {
        match selection {
            Selection::Plain(ReadSet::Keys(keys)) => Some(Sought::Keys(keys)),
            Selection::Ranges(read) => Some(Sought::Page(read)),
            Selection::Plain(_) => None,
        }
    }

    pub(crate) fn parts(self) -> (&'r [Key], &'r [KeyRange]) {
        match self {
            Sought::Keys(keys) => (keys, &[]),
            Sought::Page(read) => (&[], &read.ranges),
        }
    }

    /// The range from the first row to the last, unless a test of each key is cheaper.
    pub(crate) fn hull(self) -> Option<KeyRange> {
        Some(match self {
            Sought::Keys(keys) if keys.len() <= FEW_KEYS => return None,
            Sought::Keys(keys) => {
                KeyRange { start: keys.iter().min()?.clone(), end: key_after(keys.iter().max()?) }
            }
            Sought::Page(read) => KeyRange {
                start: read.ranges.first()?.start.clone(),
                end: read.ranges.last()?.end.clone(),
            },
        })
    }

    pub(crate) fn spans(self) -> Vec<Span> {
        let (keys, ranges) = self.parts();
        keys.iter().cloned().map(Span::Key).chain(ranges.iter().cloned().map(Span::Range)).collect()
    }
}
