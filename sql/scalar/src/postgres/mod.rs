//! The values and functions of PostgreSQL's dialect.
//!
//! | module | content |
//! |---|---|
//! | [`text`], [`binary`] | the two formats of values |
//! | [`casts`], [`order`] | conversions, and the order of floats, documents, arrays and rows |
//! | [`signature`] | the table of functions and operators, and the notation of their types |
//! | the others | the rows of that table, with their bodies |
//!
//! A set-returning function returns an array, which the binder unnests.

pub mod aggregates;
pub mod arrays;
pub mod binary;
pub mod casts;
mod catalog;
mod decimals;
mod digits;
mod fixed;
pub mod json;
mod labels;
pub mod locks;
pub mod numbers;
pub mod order;
mod patterns;
pub mod session;
pub mod signature;
mod spanner;
pub mod strings;
pub mod text;
pub mod time;
pub(crate) mod vectors;

pub use fixed::Fixed;
pub use session::{Connection, Port};

use crate::functions::unchecked;
use crate::{Datum, Interval, Type};
use std::borrow::Cow;
use tables::postgres::{BaseType, Decimal, RawJson, SqlState};
use tables::{Error, Result};

/// The OIDs of `record` and of its array.
pub const RECORD_OIDS: [u32; 2] = [2249, 2287];

/// The OID of an element of a catalog is its id plus this.
pub const FIRST_OID: u32 = 16_384;
/// The distance between the OIDs of an enum and of its array.
const ARRAY_OIDS: u32 = 1 << 28;

/// The OID of a type.
pub fn oid_of(data_type: &Type) -> u32 {
    let element = data_type.element().unwrap_or(data_type);
    if let Some(of) = element.as_enum() {
        return FIRST_OID + of.id + if data_type.element().is_some() { ARRAY_OIDS } else { 0 };
    }
    let oids =
        element.base().map_or(RECORD_OIDS, |base| [base.facts().oid, base.facts().array_oid]);
    oids[usize::from(data_type.element().is_some())]
}

/// The type with an OID, unless it is a row.
pub fn type_of(oid: u32) -> Option<Type> {
    BaseType::ALL.iter().find_map(|base| match base.facts() {
        facts if facts.oid == oid => Some((*base).into()),
        facts if facts.array_oid == oid && oid != 0 => Some(Type::from(*base).array()),
        _ => None,
    })
}

/// The name of a type in a message.
pub fn name_of(data_type: &Type) -> String {
    match data_type.element() {
        Some(element) => name_of(element) + "[]",
        None if let Some(of) = data_type.as_enum() => tables::postgres::quote_path(&of.name),
        None => data_type.base().map_or("record", |base| base.facts().sql_name).to_owned(),
    }
}

fn invalid_parameter(message: impl Into<String>) -> Error {
    SqlState::InvalidParameterValue.error(message)
}

fn division_by_zero() -> Error {
    SqlState::DivisionByZero.error("division by zero")
}

/// Checks the size of a result before it is built.
fn check_size(bytes: usize) -> Result<()> {
    if bytes <= tables::encoding::row::CELL_BYTES_MAX {
        return Ok(());
    }
    Err(SqlState::ProgramLimitExceeded.error("requested length too large"))
}

impl Datum {
    /// A `numeric` of either form.
    ///
    /// # Errors
    /// The value has another type.
    pub fn decimal(&self) -> Result<Cow<'_, Decimal>> {
        match self {
            Datum::Decimal(number) => Ok(Cow::Borrowed(number)),
            other => Ok(Cow::Owned(Fixed::of(other).ok_or_else(unchecked)?.into())),
        }
    }

    /// A float of either width.
    fn double(&self) -> Result<f64> {
        if let Datum::Float32(float) = self { Ok((*float).into()) } else { self.float() }
    }

    fn document(&self) -> Result<RawJson<'_>> {
        if let Datum::Json(text) = self { RawJson::new(text) } else { Err(unchecked()) }
    }

    fn span(&self) -> Result<Interval> {
        if let Datum::Interval(span) = self { Ok(*span) } else { Err(unchecked()) }
    }

    /// The microseconds of a timestamp, of a time of day, or of the start of a date.
    fn micros(&self) -> Result<i64> {
        match self {
            Datum::Timestamp(at) => Ok(at.micros),
            Datum::Time(micros) => Ok(*micros),
            Datum::Date(days) => Ok(i64::from(*days) * time::DAY),
            _ => Err(unchecked()),
        }
    }
}

#[cfg(test)]
mod tests;
