//! Runs statements on the crates `language`, `engine` and `scalar`.
//!
//! ```text
//! engine      what all statements of a universe share: parsed texts, memory, time and randomness
//! parsed      a statement, with a program for each schema and each set of parameter types (Q2)
//! postgres    the same for the other dialect
//! program     a bound and planned statement, and its runs
//!   ├─ host      gives a run its transaction
//!   └─ result    hands its rows to the caller; `profile` and `explain` show its plan
//! samples     the samples of the tables, and their refresh
//! statistics  the plans that use them
//! stored      the expressions of a schema, and constants in commands
//! uses        what the views and functions of a schema depend on
//! ```

pub(crate) mod admission;
mod ambient;
pub(crate) mod cache;
mod caller;
mod command;
mod directories;
pub(crate) mod engine;
pub(crate) mod explain;
pub(crate) mod failures;
pub(crate) mod host;
pub(crate) mod kept;
pub(crate) mod lines;
pub(crate) mod memory;
pub(crate) mod options;
pub(crate) mod parsed;
pub(crate) mod place;
pub(crate) mod postgres;
pub(crate) mod profile;
pub(crate) mod program;
pub mod result;
pub(crate) mod samples;
pub(crate) mod stack;
pub(crate) mod statement;
pub(crate) mod statistics;
pub(crate) mod stored;
mod texts;
pub(crate) mod uses;

pub(crate) use caller::Caller;
use std::collections::BTreeMap;
use tables::Value;

/// Query parameter values. The key for `@name` is `name`, in lower case.
pub type Params = BTreeMap<String, Value>;

/// No parameters.
pub static NO_PARAMS: Params = BTreeMap::new();

/// Builds parameters from name-value pairs: `params(&[("id", 1.into())])`.
pub fn params(pairs: &[(&str, Value)]) -> Params {
    pairs.iter().map(|(name, value)| (name.to_lowercase(), value.clone())).collect()
}
