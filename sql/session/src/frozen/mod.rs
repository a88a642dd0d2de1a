//! Released entry points with frozen signatures. Each only converts arguments and results.
//!
//! They take text or return the released [`Statement`](parse::Statement), and fail with an
//! [`SqlError`](tables::SqlError). The rest of the crate runs a private syntax tree, and fails with
//! an [`Error`](tables::Error).

pub mod parse;
#[cfg(test)]
mod parse_tests;
mod rows;
mod statements;

pub use statements::{index_of, kind_of, selected_parameters};
