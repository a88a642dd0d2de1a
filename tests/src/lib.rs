//! # End-to-end tests
//!
//! These tests run the real binary as a user would, with real folders and server processes, some of
//! which are killed.
//!
//! - `tests/cli/` runs commands on folders and small clusters.
//! - `tests/cluster/` runs server processes under faults.
//! - `tests/spanner/` calls the Cloud Spanner API, also with Google's clients.
//! - `tests/sql_cases/` runs the files in `sql/`.
//! - `tests/repository/` checks the sources, documents, examples and scripts.
//! - `tests/installs.rs` installs and packs the program.
