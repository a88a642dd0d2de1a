//! Column types and their values.
//!
//! | module | content |
//! |---|---|
//! | [`types`] | types and their names |
//! | [`values`] | values, and their conversion to a column type |
//! | [`structs`] | values with named fields, in queries |
//! | [`text`] | the text form of values |
//! | [`numeric`] | NUMERIC: decimal arithmetic |
//! | [`json`] | JSON documents |

pub mod json;
mod nanos;
pub mod numeric;
mod structs;
mod text;
mod types;
mod values;

#[cfg(test)]
pub(crate) mod tests;

pub use structs::{Field, Struct};
pub use text::{timestamp_from_text, timestamp_text, unescape_bytes};
pub(crate) use types::type_text;
pub use types::{Element, Type, kind_name, unbounded};
pub use values::{Row, Value};
