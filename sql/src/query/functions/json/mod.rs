//! Functions that change, search and convert JSON documents, as specified in the GoogleSQL
//! documentation.
//!
//! | module | functions |
//! |---|---|
//! | [`changes`] | `JSON_SET`, `JSON_REMOVE` and others that return a changed copy |
//! | [`contents`] | `JSON_KEYS`, `JSON_CONTAINS` |
//! | [`conversions`] | `INT64_ARRAY` and similar, `SAFE_TO_JSON` |
//! | [`options`] | named arguments, such as `create_if_missing => FALSE` |
//!
//! The [`documents`](super::documents) module contains the other JSON functions.

mod changes;
mod contents;
mod conversions;
pub(crate) mod options;

use datafusion::logical_expr::ScalarUDF;
use std::sync::Arc;

/// Looks up a function in these modules by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let found = changes::function(name).or_else(|| contents::function(name));
    found.or_else(|| conversions::function(name))
}
