//! Finds rows and computes values. This is the only module that refers to DataFusion.
//!
//! ```text
//! parsed        text → statement, cached by text
//!   ├─ parameters      the types of parameters without a declared type
//!   ├─ route    chooses the engine of a query
//!   ├─ native   Meridian's own engine: statements, and the expressions of schemas
//!   └─ engine   DataFusion: what the binder refuses, and snapshot queries of whole tables
//!        ├─ template    logical plans with placeholders, kept between runs
//!        ├─ dialect     GoogleSQL → syntax that DataFusion plans
//!        ├─ functions   functions and operators of GoogleSQL
//!        ├─ rules       rewrites plans, and corrects rules of DataFusion
//!        └─ scan        reads tables and indexes
//! counters      queries that read the counters of sequences
//! structs       STRUCT values in Arrow
//! protos        the protocol buffer types of results
//! ```

mod ambient;
pub(crate) mod cache;
pub(crate) mod counters;
pub(crate) mod dialect;
pub(crate) mod engine;
pub(crate) mod explain;
pub(crate) mod failures;
pub(crate) mod functions;
mod host;
pub(crate) mod lines;
pub(crate) mod memory;
pub(crate) mod parameters;
pub(crate) mod parsed;
pub(crate) mod profile;
pub(crate) mod program;
pub(crate) mod protos;
pub mod result;
pub(crate) mod route;
pub mod rules;
pub mod scan;
pub(crate) mod stack;
pub(crate) mod stored;
pub(crate) mod structs;
pub(crate) mod template;
mod typed_parameters;

use std::collections::BTreeMap;
use tables::{Error, ErrorKind, Value};

/// Query parameter values. The key for `@name` is `name`, in lower case.
pub type Params = BTreeMap<String, Value>;

/// No parameters.
pub(crate) static NO_PARAMS: Params = BTreeMap::new();

/// Returns a parameter's value.
pub(crate) fn param<'p>(name: &str, params: &'p Params) -> tables::internal::Result<&'p Value> {
    let missing = || Error::new(ErrorKind::Parameter, format!("parameter @{name} has no value"));
    params.get(name).ok_or_else(missing)
}

/// Builds parameters from name-value pairs: `params(&[("id", 1.into())])`.
pub fn params(pairs: &[(&str, Value)]) -> Params {
    pairs.iter().map(|(name, value)| (name.to_lowercase(), value.clone())).collect()
}
