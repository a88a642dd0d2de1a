//! Gives the tables of a database to a DataFusion program. Meridian's own statements do not use
//! this module, and it needs the feature `datafusion`.
//!
//! A program registers a [`provider::TableScan`] for each table, as `examples/datafusion.rs` does.
//! DataFusion then runs the queries, in its own dialect.
//!
//! [`filters`] turns filters into constraints on columns, from which [`tables::read`] chooses an
//! index, and single keys or key ranges. A range scan has at least one partition for each group
//! ([`parts`]). A partition reads pages of rows ([`stream`]), and [`batch`] turns them into record
//! batches. [`convert`] turns results into values. [`estimates`] tells the planner the size of
//! tables.

pub mod batch;
pub mod convert;
pub mod estimates;
pub mod filters;
pub mod parts;
pub mod provider;
pub mod ranges;
pub mod stream;

pub use tables::read::Reader;

use tables::Result;
