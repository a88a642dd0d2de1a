//! Runs statements in transactions.

pub mod database;
pub mod databases;
pub mod result;
mod run;
pub mod session;
pub(crate) mod statements;
pub mod transaction;

pub use database::{Database, Options, SCHEMA_LEASE};
pub use databases::Databases;
pub use live::{COMMIT_DELAY_MAX, StatementKind};
pub use result::{ResultColumn, ResultSet, Tag};
pub use run::TransactionBuilder;
pub use session::{JobProgress, JobWatcher, MoveWatcher, Session};
pub use statements::{Params, Prepared, index_of, kind_of, params};
pub use tables::write::{Mutation, MutationKind};
pub use transaction::{ReadOnlyTransaction, Transaction};

/// Re-exports [`Mutation`], for programs that import it from this module.
pub mod mutation {
    pub use tables::write::{Mutation, MutationKind};
}
