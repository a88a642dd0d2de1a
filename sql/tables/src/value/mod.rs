//! Column types and their values.
//!
//! | module | content |
//! |---|---|
//! | [`types`] | types and their names |
//! | [`values`] | values, and their conversion to a column type |
//! | [`structs`] | values with named fields, in queries |
//! | [`timestamp`], [`interval`] | points in time, and lengths of time |
//! | [`text`] | the text form of values |
//! | [`numeric`] | NUMERIC: decimal arithmetic |
//! | [`precision`] | the declared digits of numbers and timestamps |
//! | [`json`] | JSON documents |
//! | [`declared`], [`decimal`], [`jsonb`] | the types of PostgreSQL |

mod decimal;
mod declared;
mod enums;
mod inet;
mod interval;
pub mod json;
mod jsonb;
pub mod numeric;
mod precision;
mod structs;
mod text;
mod timestamp;
mod types;
mod values;

#[cfg(test)]
pub(crate) mod tests;

pub use decimal::{Decimal, Rounding};
pub use declared::{BaseType, DIMENSIONS_MAX, Declared, EPOCH_MICROS, Modifier, NAME_BYTES_MAX};
pub use enums::Enum;
pub use inet::Inet;
pub use interval::Interval;
pub use jsonb::{Jsonb, Raw as RawJson};
pub use precision::Precision;
pub use structs::{Field, Struct};
pub use text::{timestamp_from_text, timestamp_text, unescape_bytes};
pub use timestamp::Timestamp;
pub(crate) use types::type_text;
pub use types::{Element, Type, kind_name, unbounded};
pub use values::{Row, Value};
