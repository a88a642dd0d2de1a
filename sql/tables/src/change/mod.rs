//! Schema changes, which turn statements into new catalog records.
//!
//! ```text
//!   catalog, statements ─▶ Draft::apply ─▶ Draft::finish(from) ─▶ records, and when they apply
//! ```
//! A [`Draft`] applies statements to the newest definitions, and becomes one change. The change
//! takes effect immediately if clients that have not seen it yet can do no harm. Otherwise it takes
//! effect at a later timestamp (S1).
//!
//! Statements of a batch share a change only if no stored row can tell the difference (J8). A
//! statement that needs a job has a change of its own.

mod alter;
mod bundle;
pub(crate) mod codec;
mod column;
mod constraint;
mod defaults;
mod dependents;
mod draft;
pub mod edit;
mod fields;
mod formula;
mod function;
mod graph;
mod index;
mod interleave;
mod list;
mod names;
mod object;
mod options;
pub(crate) mod plan;
mod postgres;
mod restate;
mod role;
mod search;
mod statement;
mod stream;
mod table;
mod truncate;
mod unique;
mod vectors;

pub use crate::catalog::changes::Changes;
pub use codec::StoredChange;
pub use draft::Draft;
pub use index::INDEXES_MAX;
pub(crate) use list::{named, written};
pub use plan::Plan;
pub use postgres::default_name;
pub use role::ROLES_MAX;
pub use statement::{
    AlterIndex, BundleChange, Change, Clauses, ColumnDefinition, CreateIndex, CreateObject,
    CreateTable, Element, Expression, GrantOrRevoke, Granted, IndexKind, Like, NewCheck,
    NewForeignKey, NewObject, NewOptions, NewSearchIndex, NewUnique, Skip, TableChange, Watched,
};
pub use table::{
    BYTES_MAX, COLUMNS_MAX, DEPTH_MAX, KEY_PARTS_MAX, NAME_CHARS_MAX, STRING_CHARS_MAX, TABLES_MAX,
};

#[cfg(test)]
pub(crate) mod tests;
