//! Tests the database on simulated groups. All tests are in one binary, because linking the query
//! engine takes minutes.
//!
//! - [`double`] provides in-memory groups that respond immediately, and [`slow`] provides groups
//!   with delays.
//! - The other files contain the tests that need Rust. Cases that are only statements and answers
//!   are in `tests/sql/` at the root of the repository.

mod bad_input;
mod batches;
mod column_names;
mod commits;
mod databases;
mod double;
mod each_row;
mod entries;
mod explain;
mod formulas;
mod functions;
mod growth;
mod indexes;
mod jobs;
mod kills;
mod leases;
mod levels;
mod long_expressions;
mod memory;
mod names;
mod objects;
mod pages;
mod parameters;
mod partitioned;
mod paths;
mod placement;
mod prepared;
mod profiles;
mod protos;
mod queries;
mod ranges;
#[cfg(feature = "plants")]
mod repairs;
mod robustness;
mod roles;
mod rules;
mod scans;
mod sequences;
mod several;
mod signatures;
mod slow;
mod spans;
mod stale;
mod stamps;
mod structs;
mod system;
mod tablesample;
mod timeouts;
mod transactions;
mod types;
mod zeros;
mod zones;
