//! The two directions of a read. A *cut* is the place just below a key.

use proto::keys::key_after;
use proto::ranges::RangeRead;
use proto::{Key, KeyRange};

/// The order in which a read visits keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Ascending,
    Descending,
}

impl Order {
    pub fn of(read: &RangeRead) -> Order {
        if read.is_backward { Order::Descending } else { Order::Ascending }
    }

    /// The cut that a read passes just before a key.
    pub fn before(self, key: &[u8]) -> Key {
        if self == Order::Ascending { Key::copy_from_slice(key) } else { key_after(key) }
    }

    /// The cut that a read passes just after a key.
    pub fn after(self, key: &[u8]) -> Key {
        if self == Order::Ascending { key_after(key) } else { Key::copy_from_slice(key) }
    }

    /// The parts of a range before and after a cut.
    pub fn split(self, range: KeyRange, cut: &Key) -> [Option<KeyRange>; 2] {
        let [below, above] = match range {
            _ if *cut <= range.start => [None, Some(range)],
            _ if !range.contains(cut) => [Some(range), None],
            KeyRange { start, end } => {
                [KeyRange { start, end: cut.clone() }, KeyRange { start: cut.clone(), end }]
                    .map(Some)
            }
        };
        if self == Order::Ascending { [below, above] } else { [above, below] }
    }

    /// The parts of a range before and after the place where a read enters `other`.
    pub fn split_at_entry(self, range: KeyRange, other: &KeyRange) -> [Option<KeyRange>; 2] {
        match self {
            Order::Ascending => self.split(range, &other.start),
            Order::Descending if other.end.is_empty() => [None, Some(range)],
            Order::Descending => self.split(range, &other.end),
        }
    }

    /// The same for the place where it leaves `other`.
    pub fn split_at_exit(self, range: KeyRange, other: &KeyRange) -> [Option<KeyRange>; 2] {
        match self {
            Order::Ascending if other.end.is_empty() => [Some(range), None],
            Order::Ascending => self.split(range, &other.end),
            Order::Descending => self.split(range, &other.start),
        }
    }
}
