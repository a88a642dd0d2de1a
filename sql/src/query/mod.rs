//! Finds rows and computes values. This is the only module that refers to DataFusion.
//!
//! ```text
//! parsed        text → statement, cached by text
//!   ├─ parameters      the types of parameters without a declared type
//!   ├─ point    whole key given: one read or write of single rows, without DataFusion
//!   ├─ range    a short range of keys, without DataFusion
//!   │    ├─ simple      recognises the queries of both
//!   │    └─ scalar      simple expressions
//!   └─ engine   every other query
//!        ├─ template    logical plans with placeholders, kept between runs
//!        ├─ dialect     GoogleSQL → syntax that DataFusion plans
//!        ├─ functions   functions and operators of GoogleSQL
//!        ├─ rules       rewrites plans, and corrects rules of DataFusion
//!        └─ scan        reads tables and indexes
//! counters      queries that read the counters of sequences
//! structs       STRUCT values in Arrow
//! protos        the protocol buffer types of results
//! formula       expressions over single rows: DEFAULT, CHECK, generated columns, THEN RETURN
//! ```

pub(crate) mod counters;
pub(crate) mod dialect;
pub(crate) mod engine;
pub(crate) mod explain;
pub(crate) mod failures;
pub(crate) mod formula;
pub(crate) mod functions;
pub(crate) mod parameters;
pub(crate) mod parsed;
pub(crate) mod point;
pub(crate) mod profile;
pub(crate) mod protos;
pub(crate) mod range;
pub mod result;
pub mod rules;
pub(crate) mod scalar;
pub mod scan;
mod simple;
pub(crate) mod stack;
pub(crate) mod structs;
pub(crate) mod template;
mod typed_parameters;

use std::collections::BTreeMap;
use tables::Value;

/// Query parameter values. The key for `@name` is `name`, in lower case.
pub type Params = BTreeMap<String, Value>;

/// No parameters.
pub(crate) static NO_PARAMS: Params = BTreeMap::new();

/// Builds parameters from name-value pairs: `params(&[("id", 1.into())])`.
pub fn params(pairs: &[(&str, Value)]) -> Params {
    pairs.iter().map(|(name, value)| (name.to_lowercase(), value.clone())).collect()
}
