//! Functions, operators and casts. A module begins with its [declarations](crate::declarations),
//! and their bodies follow.

pub mod casts;
pub mod operators;

pub mod numbers;
pub mod strings;

pub mod arrays;
pub mod graphs;
pub mod json;
pub mod protos;
pub mod requests;
pub mod search;
pub mod sequences;
pub mod time;

pub mod legacy;

use crate::Datum;
use tables::Result;
use tables::encoding::row::CELL_BYTES_MAX;
use tables::{Code, Error};

/// The error for values that a function has no result for.
pub(crate) fn out_of_range(message: impl Into<String>) -> Error {
    Error::new(Code::OutOfRange, message)
}

/// Refuses a result that no column could hold. A function calls this before it allocates.
pub fn check_size(name: &str, bytes: usize) -> Result<()> {
    if bytes <= CELL_BYTES_MAX {
        return Ok(());
    }
    Err(out_of_range(format!("the result of {name} is longer than {CELL_BYTES_MAX} bytes")))
}

/// The error for an argument of a type that the binder should have refused.
pub(crate) fn unchecked() -> Error {
    Error::internal("a function got an argument of the wrong type")
}

/// The arguments of a body. Each method fails with `Internal` if the value has another type.
#[allow(missing_docs, reason = "the names are the types")]
impl Datum {
    pub fn bool(&self) -> Result<bool> {
        if let Datum::Bool(value) = self { Ok(*value) } else { Err(unchecked()) }
    }

    pub fn int(&self) -> Result<i64> {
        if let Datum::Int64(int) = self { Ok(*int) } else { Err(unchecked()) }
    }

    pub fn float(&self) -> Result<f64> {
        if let Datum::Float64(float) = self { Ok(*float) } else { Err(unchecked()) }
    }

    pub fn numeric(&self) -> Result<i128> {
        if let Datum::Numeric(units) = self { Ok(*units) } else { Err(unchecked()) }
    }

    pub fn text(&self) -> Result<&str> {
        if let Datum::String(text) = self { Ok(text) } else { Err(unchecked()) }
    }

    /// The content of BYTES, or the UTF-8 form of a STRING.
    pub fn bytes(&self) -> Result<&[u8]> {
        if let Datum::Bytes(bytes) = self { Ok(bytes) } else { self.text().map(str::as_bytes) }
    }

    /// The elements of an array, or the fields of a STRUCT.
    pub fn parts(&self) -> Result<&[Datum]> {
        if let Datum::Array(parts) | Datum::Struct(parts) = self {
            Ok(parts)
        } else {
            Err(unchecked())
        }
    }
}
