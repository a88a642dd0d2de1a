//! Treats a STRING as a sequence of characters, and BYTES as a sequence of bytes.

use crate::Datum;
use crate::functions::{check_size, out_of_range};
use tables::Result;

/// What each element of an array adds to its size, besides its content.
pub(super) const ELEMENT_BYTES: usize = 8;

/// A STRING or BYTES value. Its elements are characters or bytes.
#[derive(Clone, Copy)]
pub(super) struct Sequence<'v> {
    /// The bytes of the value. A STRING is encoded as UTF-8.
    pub(super) bytes: &'v [u8],
    /// Whether the value is a STRING.
    pub(super) is_text: bool,
}

impl<'v> Sequence<'v> {
    /// Extracts a STRING or BYTES argument.
    pub(super) fn of(value: &'v Datum) -> Result<Sequence<'v>> {
        Ok(Sequence { bytes: value.bytes()?, is_text: matches!(value, Datum::String(_)) })
    }

    /// Copies `bytes` into a new value of the same type as `self`: STRING or BYTES.
    pub(super) fn with(self, bytes: &[u8]) -> Result<Datum> {
        if !self.is_text {
            return Ok(bytes.into());
        }
        let text = str::from_utf8(bytes);
        text.map(Datum::from).map_err(|_| out_of_range("the result is not a text in UTF-8"))
    }

    /// Copies `parts` into an array of values of the same type as `self`.
    ///
    /// # Errors
    /// `OutOfRange` if the array would exceed the maximum size of a column value.
    pub(super) fn array(
        self,
        function: &str,
        parts: impl Iterator<Item = &'v [u8]>,
    ) -> Result<Datum> {
        let mut bytes = 0;
        let element = |part: &[u8]| {
            bytes += ELEMENT_BYTES + part.len();
            check_size(function, bytes)?;
            self.with(part)
        };
        parts.map(element).collect::<Result<Vec<Datum>>>().map(Datum::from)
    }

    /// The elements before a byte offset.
    pub(super) fn before(self, offset: usize) -> Sequence<'v> {
        Sequence { bytes: &self.bytes[..offset], ..self }
    }

    /// The first `count` elements, or all if there are fewer.
    pub(super) fn take(self, count: usize) -> Sequence<'v> {
        self.before(self.offset(count))
    }

    /// The elements after the first `count`.
    pub(super) fn skip(self, count: usize) -> Sequence<'v> {
        Sequence { bytes: &self.bytes[self.offset(count)..], ..self }
    }

    /// The bytes of each element.
    pub(super) fn elements(self) -> impl DoubleEndedIterator<Item = &'v [u8]> {
        self.bytes.chunk_by(move |_, next| self.is_text && is_continuation(*next))
    }

    /// The number of elements.
    pub(super) fn length(self) -> usize {
        if self.is_text {
            self.bytes.iter().filter(|byte| !is_continuation(**byte)).count()
        } else {
            self.bytes.len()
        }
    }

    /// Returns the byte offset at which an element begins. If there is no such element, returns the
    /// length in bytes.
    pub(super) fn offset(self, element: usize) -> usize {
        let end = self.bytes.len();
        if self.is_text && element < end {
            (0..end).filter(|at| !self.is_inside(*at)).nth(element).unwrap_or(end)
        } else {
            element.min(end)
        }
    }

    /// The offset at which the next element begins. At the end of the value, returns `offset + 1`.
    pub(super) fn next(self, offset: usize) -> usize {
        let mut next = offset + 1;
        while self.is_inside(next) {
            next += 1;
        }
        next
    }

    /// Whether an offset is in the middle of a character.
    pub(super) fn is_inside(self, offset: usize) -> bool {
        self.is_text && self.bytes.get(offset).is_some_and(|byte| is_continuation(*byte))
    }
}

/// In UTF-8, all bytes of a character except the first begin with the bits 10.
fn is_continuation(byte: u8) -> bool {
    byte & 0xc0 == 0x80
}

/// Returns the number of elements before a position. Positions count from 1, and negative ones from
/// the end. A position before the start is treated as the first.
pub(super) fn skipped(position: i64, length: impl FnOnce() -> usize) -> usize {
    let distance = usize::try_from(position.unsigned_abs()).unwrap_or(usize::MAX);
    if position < 0 { length().saturating_sub(distance) } else { distance.saturating_sub(1) }
}

/// Extracts a length or a count, which must not be negative. `what` names it in the message.
pub(super) fn count(function: &str, what: &str, of: &Datum) -> Result<usize> {
    usize::try_from(of.int()?)
        .map_err(|_| out_of_range(format!("{function} does not accept a negative {what}")))
}

/// Appends `part` to a function's result.
///
/// # Errors
/// `OutOfRange` if the result would exceed the maximum size of a column value.
pub(super) fn append(function: &str, result: &mut Vec<u8>, part: &[u8]) -> Result<()> {
    check_size(function, result.len().saturating_add(part.len()))?;
    result.extend_from_slice(part);
    Ok(())
}
