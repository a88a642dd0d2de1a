//! # SQL
//!
//! Sessions and transactions that run statements in the transaction layer ([`txn::client`]). The
//! crates `language` and `engine` bind, plan and run a statement, so that it reads and locks only
//! the rows that it needs. The `tables` crate provides the schema, the encodings and the row writer.
//!
//! ```text
//! text ─ parse ─> Ast ─ execute ─┬─ query ─ bind, plan, run ─┬─> txn::client
//!                                └─ dml ─── tables::write ───┘
//! ```
//!
//! ## Concepts
//! - A [`Database`] wraps a transaction-layer client. A [`Session`] runs statements in order, with
//!   `BEGIN` and `COMMIT`. [`Database::run`] runs a closure as a transaction, and retries it if it
//!   is aborted. [`Database::read_only`] reads at one timestamp. [`Database::apply`] writes rows
//!   without SQL.
//! - A [`catalog::Table`] must have a primary key. Each key in an *interleaved* table begins with
//!   the parent row's key, so a root row and all its descendants are adjacent. They form a
//!   *directory*, which placement keeps together (S2). [`keys`] defines the encoding, and
//!   [`keys::directory_of`] finds a key's directory without needing a schema.
//! - A row is one versioned value ([`row`]). Catalog rows are versioned too, so a read at an old
//!   timestamp uses the schema as of that timestamp (R6).
//! - A [`ResultSet`] streams its rows in bounded memory. [`Database::prepare`] checks a statement
//!   and describes it. An [`Error`] has a code, a subject, a position in the statement and a hint.
//!
//! ## Semantics
//! - A read-only query reads at one timestamp. A query in a read-write transaction reads under its
//!   locks, and a scan locks its range, so there are no phantoms (X1).
//! - A statement is atomic: if it fails, its writes are undone and the transaction continues. Only
//!   `Aborted` ends the transaction, in which case the caller must retry the *whole* transaction
//!   (X11).
//! - INSERT, UPDATE and DELETE complete their reads before the first write, so a statement never
//!   sees its own writes.
//! - The dialect is GoogleSQL: INT64 overflow and division by zero are errors, `/` returns FLOAT64
//!   for two INT64 values, and NULLs sort first. Times without a zone are in the database's default
//!   time zone, which is UTC unless an option changes it.
//! - If other clients must learn of a schema change first, the change takes effect at a timestamp
//!   after its commit (S1); see `docs/internals/decisions/0010-schema-leases.md`.
//!
//! ## Boxed futures
//! Functions that run a statement either return a [`BoxFuture`](futures::future::BoxFuture) or just
//! call a function that does. If they were all `async` functions, every binary and test would
//! recompile the planner, because Rust compiles the body of an `async fn` in the crate that awaits
//! it.
//!
//! ## DataFusion
//! The feature `datafusion` adds the module `scan`, which gives the tables to a DataFusion program.
//! No statement needs it.
//!
//! ## Not in this crate
//! This crate uses no sockets: the transaction-layer client sends the requests. Its only files are
//! the temporary ones of [`sorter`].

pub mod execute;
pub mod plants;
pub mod postgres;
pub mod query;
#[cfg(feature = "datafusion")]
pub mod scan;
mod sessions;
pub mod sorter;
pub(crate) mod system;

use language::googlesql::parse as parser;

pub use engine::FileTable;
pub use execute::databases::finish_batch;
pub use execute::databases::protection::REGISTRY;
pub use execute::databases::protection::RESOURCES;
pub use execute::databases::run_batch_once;
pub use execute::ddl::Ddl;
pub use execute::isolation::{IsolationRequest, Level, ReadLocks};
pub use execute::operator::RunningQuery;
pub use execute::operator::ServerService;
pub use execute::prepared::example_value;
pub use execute::users::UserService;
pub use language::bind::Files;
pub use language::bind::Place;
pub use language::bind::QuoteJudge;
pub use language::googlesql::parse::user::holds_secret;
pub use language::googlesql::strict;
pub use language::postgres::texts::portable;
pub use postgres::copy::file::CopyFile;
pub use postgres::copy::load::CopyLoad;
pub use query::NO_PARAMS;
pub use query::admission::Load;
pub use query::failures::PANIC;
pub use query::failures::from_panic;
pub use query::failures::text_of_panic;
pub use query::lines::CONTINUATION;
pub use query::memory::Memory;
pub use query::memory::Share;
pub use query::parsed::Parsed;
pub use query::place::leave_connection;
pub use query::place::on_connection;
pub use scalar::declarations::{self, Declaration};
pub use scalar::functions::requests::SecureContext;
pub use sessions::Doing;
pub use sessions::Interface;
pub use sessions::Presence;
pub use sessions::SessionEntry;
pub use sessions::SessionList;
pub use system::statements::Recent;
pub use system::statements::Totals;
pub use tables::catalog::Broken;
pub use tables::catalog::DEFAULT_LEADER;
pub use tables::catalog::Dump;
pub use tables::change::Change;
pub use tables::postgres::default_name;
pub use tables::write::EncodedRow;
pub use tables::write::NewRows;
pub use tables::write::RowEncoder;

pub use execute::placement::dump::SettingsDump;
pub use execute::watch::{Watch, WatchBuilder};
pub use execute::{
    COMMIT_DELAY_MAX, Command, Database, Databases, JobProgress, JobWatcher, MoveWatcher, Mutation,
    MutationKind, Options, Params, Prepared, ReadOnlyTransaction, ResultColumn, ResultSet,
    SCHEMA_LEASE, Session, StatementKind, Transaction, TransactionBuilder, index_of, kind_of,
    params,
};
pub use language::googlesql::parse::placement::retention_text;
pub use language::googlesql::parse::{
    Literal, Part, PartKind, Scanner, StatementText, parts, quoted, split_in,
};
pub use language::print::{literal, read_name, read_table_name};
pub use language::syntax::split::{parts_in, split};
pub use query::profile::{Profile, ProfileStep};
pub use tables::databases::{CopyProgress, MAIN, RETENTION_DEFAULT, SavedDatabase, StoredSettings};
pub use tables::encoding::key::{CATALOG_PREFIX, directory_of};
pub use tables::encoding::{key as keys, row};
pub use tables::jobs::Kind as JobKind;
pub use tables::lease::Raise;
pub use tables::{ChangeBatch, ChangeKind, RowChange};
pub use tables::{
    Code, Element, Error, ErrorKind, Field, Position, Prefix, Result, Row, Struct, Timestamp, Type,
    Value, catalog, json, kind_name, numeric, timestamp_text,
};
