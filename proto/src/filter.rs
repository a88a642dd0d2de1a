//! Filters, with which a server leaves rows out of a snapshot's page (R9, O25).
//!
//! A filter only saves work: the client checks its conditions again. So a row is left out only if
//! it stores a value that certainly fails a test. A row stays if it lacks the column, if the value
//! has another type, or if its bytes are not understood. Servers thus need no schema, and no rules
//! for NULL, NaN or defaults.
//!
//! The encoding of a filter is frozen, and so is what it knows of a stored row:
//!
//! ```text
//! 01  (column:varint  tag:u8  value)*      columns in ascending order of id
//! ```

use crate::keys::Value;
use memchr::memmem;
use serde::{Deserialize, Serialize};

/// The maximum number of tests in a filter, and of texts in a test.
pub const TESTS_MAX: usize = 16;
/// The first byte of a stored row.
pub(crate) const ROW_VERSION: u8 = 1;

/// Tests that a row must all pass. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filter {
    /// The tests with the ids of their columns, in ascending order of id.
    tests: Vec<(u32, Test)>,
}

/// The values that a column may have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Test {
    /// An INT64, DATE, TIMESTAMP or NUMERIC is stored as an integer from the first to the second.
    Between(i128, i128),
    /// A STRING or BYTES equals one of these texts.
    OneOf(Vec<Value>),
    /// A STRING or BYTES has this text in it.
    Contains(Value),
}

/// What a filter knows about a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// A stored value fails a test.
    Fails,
    /// Each test admits a stored value.
    Passes,
    Unknown,
}

/// What a test can know of a stored value.
pub(crate) enum Stored<'r> {
    Integer(i128),
    Text(&'r [u8]),
    Other,
}

impl Filter {
    /// Makes a filter of tests and their column ids. It omits those that exceed [`TESTS_MAX`].
    pub fn new(tests: impl IntoIterator<Item = (u32, Test)>) -> Filter {
        let tests = tests.into_iter().filter(|(_, test)| test.is_valid());
        let mut tests: Vec<(u32, Test)> = tests.take(TESTS_MAX).collect();
        tests.sort_by_key(|(column, _)| *column);
        Filter { tests }
    }

    /// Whether the filter has no test.
    pub fn is_empty(&self) -> bool {
        self.tests.is_empty()
    }

    /// Whether a received filter is one that a client may send.
    pub(crate) fn is_valid(&self) -> bool {
        (1..=TESTS_MAX).contains(&self.tests.len())
            && self.tests.is_sorted_by_key(|(column, _)| *column)
            && self.tests.iter().all(|(_, test)| test.is_valid())
    }

    /// Whether a row with this stored value stays in its page.
    pub fn keeps(&self, row: &[u8]) -> bool {
        self.judge(row) != Verdict::Fails
    }

    #[inline]
    pub(crate) fn judge(&self, row: &[u8]) -> Verdict {
        if self.is_empty() { Verdict::Passes } else { self.decide(row).unwrap_or(Verdict::Unknown) }
    }

    /// Returns `None` if the row ends, or is not understood, before a test has failed.
    fn decide(&self, row: &[u8]) -> Option<Verdict> {
        let mut rest = row.strip_prefix(&[ROW_VERSION])?;
        let mut tests = &self.tests[..];
        let mut verdict = Verdict::Passes;
        while let [(next, _), ..] = tests {
            let (id, mut cell, later) = split_cell(rest)?;
            rest = later;
            if id < u64::from(*next) {
                continue;
            }
            take_varint(&mut cell)?;
            let (tag, bytes) = take_value(&mut cell)?;
            while let [(column, test), later @ ..] = tests
                && u64::from(*column) <= id
            {
                let value =
                    if u64::from(*column) == id { Stored::new(tag, bytes)? } else { Stored::Other };
                match test.admits(&value) {
                    Some(true) => {}
                    Some(false) => return Some(Verdict::Fails),
                    None => verdict = Verdict::Unknown,
                }
                tests = later;
            }
        }
        Some(verdict)
    }
}

impl Test {
    fn is_valid(&self) -> bool {
        !matches!(self, Test::OneOf(texts) if texts.len() > TESTS_MAX)
    }

    /// Returns `None` for a value of another type.
    fn admits(&self, value: &Stored<'_>) -> Option<bool> {
        Some(match (self, value) {
            (Test::Between(low, high), Stored::Integer(value)) => (low..=high).contains(&value),
            (Test::OneOf(texts), Stored::Text(value)) => texts.iter().any(|text| text == value),
            (Test::Contains(text), Stored::Text(value)) => memmem::find(value, text).is_some(),
            _ => return None,
        })
    }
}

impl<'r> Stored<'r> {
    /// `tables::encoding::row` defines the tags.
    pub(crate) fn new(tag: u8, bytes: &'r [u8]) -> Option<Stored<'r>> {
        Some(match tag {
            3 | 8 => Stored::Integer(i64::from_le_bytes(bytes.try_into().ok()?).into()),
            5 | 6 => Stored::Text(bytes),
            7 => Stored::Integer(i32::from_le_bytes(bytes.try_into().ok()?).into()),
            10 => Stored::Integer(i128::from_le_bytes(bytes.try_into().ok()?)),
            _ => Stored::Other,
        })
    }
}

/// The length of a stored value with this tag, or `None` if the value begins with its length.
#[inline]
pub fn fixed_length(tag: u8) -> Option<usize> {
    const LENGTHS: [Option<u8>; 9] =
        [Some(0), Some(0), Some(0), Some(8), Some(8), None, None, Some(4), Some(8)];
    LENGTHS.get(usize::from(tag)).copied().flatten().map(usize::from)
}

/// Reads a tag and the bytes of its value.
#[inline]
pub(crate) fn take_value<'r>(rest: &mut &'r [u8]) -> Option<(u8, &'r [u8])> {
    let [tag] = take(rest)?;
    let length = match fixed_length(tag) {
        Some(length) => length,
        None => usize::try_from(take_varint(rest)?).ok()?,
    };
    Some((tag, rest.split_off(..length)?))
}

#[inline]
fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, later) = rest.split_first_chunk()?;
    *rest = later;
    Some(*taken)
}

/// Splits off the next cell of a stored value, with its id.
#[inline]
pub(crate) fn split_cell(stored: &[u8]) -> Option<(u64, &[u8], &[u8])> {
    // Most ids and lengths have one byte.
    let (id, length) = match *stored {
        [id @ ..0x80, tag, ..] if let Some(length) = fixed_length(tag) => (id.into(), 2 + length),
        [id @ ..0x80, _, length @ ..0x80, ..] => (id.into(), 3 + usize::from(length)),
        _ => {
            let mut rest = stored;
            let id = take_varint(&mut rest)?;
            take_value(&mut rest)?;
            (id, stored.len() - rest.len())
        }
    };
    stored.split_at_checked(length).map(|(cell, rest)| (id, cell, rest))
}

#[inline]
pub(crate) fn take_varint(rest: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let [byte] = take(rest)?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;
    use proptest::prelude::*;

    /// Column 1 is the DATE 5, column 2 is NULL, and column 4 is the STRING `ab`.
    const ROW: &[u8] = &[1, 1, 7, 5, 0, 0, 0, 2, 0, 4, 5, 2, b'a', b'b'];

    fn one_of(text: &'static str) -> Test {
        Test::OneOf(vec![text.into()])
    }

    #[test]
    fn only_a_stored_value_fails_a_test() {
        let keeps = |column, test| Filter::new([(column, test)]).keeps(ROW);
        assert!(keeps(1, Test::Between(5, 5)) && !keeps(1, Test::Between(6, 9)));
        assert!(keeps(4, one_of("ab")) && !keeps(4, one_of("a")));
        assert!(keeps(4, Test::Contains("b".into())) && !keeps(4, Test::Contains("ba".into())));
        assert!(keeps(1, one_of("a")), "another type");
        assert!([2, 3, 5].into_iter().all(|column| keeps(column, one_of("a"))), "no value");
        assert!(!Filter::new([(4, one_of("a")), (3, one_of("a"))]).keeps(ROW));
    }

    #[test]
    fn the_encoding_is_frozen() {
        let filter = Filter::new([(4, one_of("a")), (1, Test::Between(-1, 2))]);
        assert_eq!(codec::encode(&filter), [1, 2, 1, 0, 1, 4, 4, 1, 1, 1, b'a']);
    }

    proptest! {
        #[test]
        fn arbitrary_rows_never_panic(row in proptest::collection::vec(any::<u8>(), 0..40)) {
            Filter::new([(u32::MAX, one_of("a"))]).keeps(&[&[1], &row[..]].concat());
        }
    }
}
