//! Tests the database on simulated groups. All tests are in one binary, because linking the query
//! engine takes minutes.
//!
//! - [`double`] provides in-memory groups that respond immediately, and [`slow`] provides groups
//!   with delays.
//! - The other files contain the tests.

mod bad_input;
mod batches;
mod changes;
mod coercions;
mod columns;
mod commits;
mod conflicts;
mod constraints;
mod correlated;
mod databases;
mod declarations;
mod double;
mod each_row;
mod emulator;
mod entries;
mod expressions;
mod extremes;
mod formulas;
mod found;
mod functions;
mod growth;
mod indexes;
mod intervals;
mod jobs;
mod joins;
mod json;
mod kills;
mod leases;
mod levels;
mod memory;
mod names;
mod numbers;
mod objects;
mod operators;
mod pages;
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
mod scalars;
mod scans;
mod scopes;
mod semantics;
mod sequences;
mod several;
mod signatures;
mod sizes;
mod slow;
mod spans;
mod spellings;
mod stale;
mod stamps;
mod statements;
mod structs;
mod system;
mod texts;
mod timeouts;
mod transactions;
mod types;
mod windows;
mod zeros;
mod zones;
