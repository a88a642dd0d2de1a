//! Access paths, which determine how a scan finds the rows that a query needs.
//!
//! ```text
//!   filters ─▶ Constraints on columns ─▶ choose(table, constraints, columns) ─▶ Way
//!                                     └▶ keys(path, constraints) ─▶ KeySet: points or ranges
//! ```
//! The query reapplies its filters to the rows (A1). The keys may therefore include rows that the
//! filters reject, and filters that a [`Constraint`] cannot express are ignored.

mod choose;
mod constraint;
mod keys;
pub(crate) mod pages;
mod reader;
mod rows;

#[cfg(feature = "plants")]
pub use choose::plant_null_filter_ignored;
pub use choose::{BASE_TABLE, Way, choose};
pub use constraint::{Comparison, Constraint, Constraints};
pub use keys::{KeySet, keys};
pub(crate) use reader::Pages;
pub use reader::Reader;
pub use rows::{Span, TableRows};
