//! JSON functions, as specified in the GoogleSQL documentation.
//!
//! | module | functions |
//! |---|---|
//! | [`queries`] | `JSON_QUERY`, `JSON_VALUE`, `json.member` and others that return a part |
//! | [`documents`] | `PARSE_JSON`, `TO_JSON`, `JSON_OBJECT` and others that build a document |
//! | [`changes`] | `JSON_SET`, `JSON_REMOVE` and others that return a changed copy |
//! | [`contents`] | `JSON_KEYS`, `JSON_CONTAINS` |
//! | [`conversions`] | `INT64`, `LAX_INT64`, `INT64_ARRAY` and the like |
//!
//! A function with named options, such as `create_if_missing => FALSE`, gets all of them before its
//! other arguments.

pub mod changes;
pub mod contents;
pub mod conversions;
pub mod documents;
mod indented;
mod paths;
pub mod queries;

pub(crate) use indented::indented;

use super::unchecked;
use crate::Datum;
use tables::Error;
use tables::Result;
use tables::json::{Json, Numbers};

/// The text of a JSON argument.
fn text_of(of: &Datum) -> Result<&str> {
    if let Datum::Json(text) = of { Ok(text) } else { Err(unchecked()) }
}

/// Parses a JSON argument.
fn read(of: &Datum) -> Result<Json> {
    Json::parse(text_of(of)?, Numbers::AsWritten).map_err(Error::internal)
}

#[cfg(test)]
fn call(function: &crate::Function, result: &crate::Type, of: &[Datum]) -> String {
    let context = crate::Context::new(None, 0, 0);
    let call = crate::Call { context: &context, arguments: &[crate::Type::Json], result };
    function.call(&call, of).map_or_else(|error| error.to_string(), |value| value.to_string())
}
