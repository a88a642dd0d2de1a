//! Treats a STRING as a sequence of characters, and BYTES as a sequence of bytes. Many functions
//! accept both types.

use crate::query::functions::forms::{out_of_range, unchecked};
use tables::encoding::row::CELL_BYTES_MAX;
use tables::internal::Result;
use tables::{Type, Value};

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
    pub(super) fn of(value: &'v Value) -> Result<Sequence<'v>> {
        match value {
            Value::String(text) => Ok(Sequence { bytes: text.as_bytes(), is_text: true }),
            Value::Bytes(bytes) => Ok(Sequence { bytes, is_text: false }),
            _ => Err(unchecked()),
        }
    }

    /// Wraps `bytes` in a new value of the same type as `self`: STRING or BYTES.
    pub(super) fn with(self, bytes: Vec<u8>) -> Result<Value> {
        if !self.is_text {
            return Ok(Value::Bytes(bytes));
        }
        let text = String::from_utf8(bytes);
        text.map(Value::String).map_err(|_| out_of_range("the result is not a text in UTF-8"))
    }

    /// The number of elements.
    pub(super) fn length(self) -> usize {
        if self.is_text {
            (0..self.bytes.len()).filter(|at| !self.is_inside(*at)).count()
        } else {
            self.bytes.len()
        }
    }

    /// Returns the byte offset at which an element begins. If there is no such element, returns the
    /// length in bytes.
    pub(super) fn offset(self, element: usize) -> usize {
        let end = self.bytes.len();
        if self.is_text {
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
        // In UTF-8, continuation bytes begin with the bits 10.
        self.is_text && self.bytes.get(offset).is_some_and(|byte| byte & 0xc0 == 0x80)
    }
}

/// Returns the common type of arguments that must be all STRING or all BYTES. Returns `None` if the
/// types are mixed, or an argument has another type.
pub(super) fn common(of: impl IntoIterator<Item = Option<Type>>) -> Option<Type> {
    let mut known = of.into_iter().flatten();
    let first = known.next().unwrap_or(Type::String(None));
    let is_sequence = matches!(first, Type::String(_) | Type::Bytes(_));
    (is_sequence && known.all(|of| of.same_kind(&first))).then_some(first)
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

/// Refuses a result that exceeds the maximum size of a column value.
///
/// # Errors
/// `OutOfRange`.
pub(crate) fn check_size(function: &str, bytes: usize) -> Result<()> {
    if bytes <= CELL_BYTES_MAX {
        Ok(())
    } else {
        let error = format!("the result of {function} is longer than {CELL_BYTES_MAX} bytes");
        Err(out_of_range(error))
    }
}
