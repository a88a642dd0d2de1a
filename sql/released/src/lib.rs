//! # SQL, as programs know it
//!
//! The released handles of databases, sessions and transactions. Each wraps the handle of the same
//! name in the crate `meridian-session`, which explains the concepts and does the work. The wrappers
//! only convert arguments, results and errors. The packages `client` and `sql` export them.
//!
//! Results drop the nanoseconds of timestamps unless a program asks for them, because a released
//! [`Value`] has no variant for them.

pub mod execute;
pub mod parse;
mod watch;

#[doc(hidden)]
pub use live;

pub use execute::statements::selected_parameters;
pub use execute::{
    COMMIT_DELAY_MAX, Database, Databases, JobProgress, JobWatcher, MoveWatcher, Mutation,
    MutationKind, Options, Params, Prepared, ReadOnlyTransaction, ResultColumn, ResultSet,
    SCHEMA_LEASE, Session, StatementKind, Tag, Transaction, TransactionBuilder, index_of, kind_of,
    params,
};
pub use live::{Profile, ProfileStep, functions};
pub use parse::{Literal, Part, PartKind, Scanner, StatementText, parts, quoted, split};
pub use tables::databases::{CopyProgress, MAIN, SavedDatabase};
pub use tables::encoding::key::{CATALOG_PREFIX, directory_of};
pub use tables::encoding::{key as keys, row};
pub use tables::jobs::Kind as JobKind;
pub use tables::lease::Raise;
pub use tables::{ChangeBatch, ChangeKind, RowChange};
pub use tables::{
    Code, Element, Error, ErrorKind, Field, Position, Prefix, Result, Row, SqlError, Struct, Type,
    Value, catalog, json, kind_name, numeric, timestamp_text,
};
pub use watch::{Watch, WatchBuilder};

/// The parameters and results of queries.
pub mod query {
    pub mod rules;

    pub use crate::execute::{Params, params, result};
}
