//! Access paths, which determine how a scan finds the rows that a query needs.
//!
//! ```text
//!   filters ─▶ Constraints on columns ─▶ choose(table, constraints, columns) ─▶ AccessPath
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

pub use choose::{AccessPath, BASE_TABLE, choose};
pub use constraint::{Comparison, Constraint, Constraints};
pub use keys::{KeySet, keys};
pub use pages::marks;
pub(crate) use reader::Pages;
pub use reader::Reader;
pub use rows::{Span, TableRows};
