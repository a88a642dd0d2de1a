//! Runs statements in transactions.
//!
//! ```text
//! Session, Transaction, ReadOnlyTransaction         run statements in transactions
//!   ├─ query      finds rows and computes values
//!   └─ dml        finds the rows to change and their new values, for the writer of `tables`
//! placement       the groups of keys: MOVE, ALTER … SET OPTIONS, placements
//! ```

mod arguments;
pub mod database;
pub mod databases;
pub(crate) mod ddl;
mod ddl_plan;
pub(crate) mod dml;
pub(crate) mod isolation;
mod locate;
pub(crate) mod manual_transaction;
pub(crate) mod newer_catalogs;
pub(crate) mod operator;
pub(crate) mod parameters;
mod partitioned;
mod partitions;
pub(crate) mod placement;
pub(crate) mod prepared;
mod quotes;
mod ranges;
mod repair;
pub(crate) mod returning;
mod rights;
mod run;
pub mod session;
pub(crate) mod show;
mod strict;
mod temporary;
mod text;
pub mod transaction;
pub(crate) mod users;
pub(crate) mod watch;

pub use crate::query::result::{self, Command, ResultColumn, ResultSet};
pub use crate::query::statement::StatementKind;
pub use crate::query::{Params, params};
pub use database::{Database, Options, SCHEMA_LEASE};
pub use databases::Databases;
pub use manual_transaction::index_of;
pub use prepared::Prepared;
pub use run::{COMMIT_DELAY_MAX, TransactionBuilder};
pub use session::{JobProgress, JobWatcher, MoveWatcher, Session};
pub use tables::write::{Mutation, MutationKind};
pub use text::kind_of;
pub use transaction::{ReadOnlyTransaction, Transaction};
