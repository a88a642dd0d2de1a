//! # The Rust API
//!
//! A program imports [`api`], opens a [`Db`](api::Db), and handles one error type, [`Error`]. The
//! same code runs on a folder in its own process, and on a cluster of servers. A program without
//! `async` imports [`blocking`] instead.
//!
//! ```
//! use client::api::*;
//!
//! #[derive(Debug, PartialEq, FromRow, ToRow)]
//! struct Book {
//!     id: i64,
//!     title: String,
//!     pages: Option<i64>,
//! }
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Error> {
//!     // Or "./library", or "meridian://db1:7100,db2:7100".
//!     let db = Db::open("temporary").await?;
//!     // The files are compiled into the program. These create `books`, with two rows.
//!     db.migrate_embedded(include_migrations!("examples/migrations")).await?;
//!
//!     let mut book = Book { id: 3, title: "Leases".into(), pages: None };
//!     db.insert("books", [&book]).await?;
//!     book.pages = Some(90);
//!     db.update("books", [&book]).await?;
//!     assert_eq!(db.get::<Book>("books", 3).await?.as_ref(), Some(&book));
//!     db.delete("books", [3]).await?;
//!     assert_eq!(db.get::<Book>("books", 3).await?, None);
//!     db.upsert("books", [&book]).await?; // inserts or updates
//!     Ok(())
//! }
//! ```
//!
//! [`Db::open`](api::Db::open) lists the addresses, also those with TLS. [`FromValue`] lists the
//! types of columns.
//!
//! ## Queries
//! A statement is its text, a pair of its text and its parameters, or a prepared statement. On a
//! database, each call is a transaction of its own.
//!
//! ```
//! # use client::api::*;
//! # #[tokio::main] async fn main() -> Result<(), Error> {
//! # let db = Db::open("temporary").await?;
//! # db.migrate_embedded(include_migrations!("examples/migrations")).await?;
//! let titles: Vec<String> = db.query_all("SELECT title FROM books ORDER BY id").await?;
//! assert_eq!(titles, ["Transactions", "Clocks"]);
//!
//! let thick = "SELECT id, title FROM books WHERE pages > @pages";
//! let book: Record = db.query_one((thick, params! { "pages" => 300 })).await?;
//! assert_eq!(book.column::<i64>("id")?, 1);
//!
//! let by_id = db.prepare("SELECT title FROM books WHERE id = @id", &[]).await?;
//! let title: Option<String> = db.query_optional(by_id.bind(params! { "id" => 2 })).await?;
//! assert_eq!(title.as_deref(), Some("Clocks"));
//!
//! // A stream reads a result of any size in bounded memory.
//! let mut rows = db.query_stream::<(usize, String)>("SELECT id, title FROM books").await?;
//! while let Some((id, title)) = rows.try_next().await? {
//!     assert_eq!(title, titles[id - 1]);
//! }
//! # Ok(()) }
//! ```
//!
//! ## Transactions and snapshots
//! [`transact`](Database::transact) commits if its closure returns `Ok`, and calls it again after an
//! abort. [`Database::transaction`] adds options, such as a deadline. A snapshot sees all tables at
//! one [timestamp](TimestampBound), without locks.
//!
//! ```
//! # use client::api::*;
//! # #[tokio::main] async fn main() -> Result<(), Error> {
//! # let db = Db::open("temporary").await?;
//! # db.migrate_embedded(include_migrations!("examples/migrations")).await?;
//! let total = "SELECT SUM(pages) FROM books";
//! let (pages, receipt) = db
//!     .transact(|txn| async move {
//!         txn.exec("UPDATE books SET pages = 88 WHERE id = 2").await?;
//!         txn.query_scalar::<i64>(total).await
//!     })
//!     .await?;
//! assert_eq!(pages, 400);
//!
//! let before = db.snapshot(TimestampBound::ReadTimestamp(receipt.timestamp.prev())).await?;
//! assert_eq!(before.query_scalar::<i64>(total).await?, 312);
//!
//! // If the work does not fit into a closure, the program commits, and handles aborts itself.
//! let txn = db.begin().await?;
//! txn.delete("books", [1]).await?;
//! txn.commit().await?;
//! assert_eq!(db.query_scalar::<i64>(total).await?, 88);
//! # Ok(()) }
//! ```
//!
//! Any future of this crate can be dropped. A commit that is under way then takes effect fully or
//! not at all.
//!
//! ## Sessions
//! A session has the same calls, and keeps settings between them, as the prompt does.
//!
//! ```
//! # use client::api::*;
//! # #[tokio::main] async fn main() -> Result<(), Error> {
//! # let db = Db::open("temporary").await?;
//! # db.migrate_embedded(include_migrations!("examples/migrations")).await?;
//! let mut session = db.session();
//! session.exec("SET STATEMENT_TIMEOUT = '45s'").await?;
//! assert_eq!(session.query_scalar::<String>("SHOW VARIABLE STATEMENT_TIMEOUT").await?, "45s");
//! session.delete("books", [1]).await?;
//! assert!(session.get::<Record>("books", 1).await?.is_none());
//! # Ok(()) }
//! ```
//!
//! ## Change streams
//! Each batch has the changes of one timestamp. Save it to [resume](WatchBuilder::after) there.
//!
//! ```
//! # use client::api::*;
//! # #[tokio::main] async fn main() -> Result<(), Error> {
//! # let db = Db::open("temporary").await?;
//! # db.migrate_embedded(include_migrations!("examples/migrations")).await?;
//! #[derive(FromRow)]
//! struct Length {
//!     pages: i64,
//! }
//!
//! db.exec("CREATE CHANGE STREAM edits FOR books OPTIONS (value_capture_type = 'NEW_ROW')").await?;
//! let txn = db.begin().await?;
//! txn.exec("UPDATE books SET title = 'Commits' WHERE id = 1").await?;
//! let at = txn.commit().await?.timestamp;
//!
//! let mut edits = db.watch("edits").after(at.prev()).until(at).start().await?;
//! let mut seen = Vec::new();
//! while let Some(batch) = edits.next().await? {
//!     for change in batch.changes() {
//!         let row: Option<Length> = change.new_row()?;
//!         seen.push((change.key_as::<i64>()?, row.map(|row| row.pages)));
//!     }
//! }
//! assert_eq!(seen, [(1, Some(312))]);
//! # Ok(()) }
//! ```
//!
//! ## Errors
//! An [`Error`] has a [`Code`], and names its table, column or constraint.
//!
//! ```
//! # use client::api::*;
//! # #[tokio::main] async fn main() -> Result<(), Error> {
//! # let db = Db::open("temporary").await?;
//! # db.migrate_embedded(include_migrations!("examples/migrations")).await?;
//! let error = db.exec("INSERT INTO books (id, title) VALUES (1, 'Again')").await.unwrap_err();
//! assert_eq!((error.code(), error.table()), (Code::AlreadyExists, Some("books")));
//! assert!(!error.is_retryable());
//! # Ok(()) }
//! ```
//!
//! If a server fails, the client continues with the others. A commit fails with
//! [`Code::OutcomeUnknown`] only if no server can report its outcome for about a minute, or if its
//! deadline has passed.
//!
//! ## Tests and settings
//! The address `temporary` opens in a few milliseconds, so each test can have its own universe.
//! [`Db::builder`](api::Db::builder) sets replicas, retention, clocks and caches. [`Faults`], from
//! `db.faults()`, aborts the next commit, or drops or delays its response.
//!
//! ## Features
//! | feature | adds |
//! |---|---|
//! | `embedded` (default) | universes in folders. Without it, a program only connects to servers, and does not compile RocksDB |
//! | `simulated` | `DbBuilder::simulate`, which runs a program in simulated time, with faults from a seed |
//!
//! ## Not in this crate
//! This crate implements no protocol of its own. `spanserver` contains the servers, `txn` the
//! client and server sides of transactions, and `rpc` the messages between them.

pub mod api;
pub mod blocking;

mod address;
#[cfg(feature = "embedded")]
mod clocks;
mod connect;
#[cfg(feature = "embedded")]
mod error;
#[cfg(feature = "embedded")]
mod faults;
#[cfg(feature = "embedded")]
mod folder;
mod migrations;
mod queries;
mod rows;
mod scripts;
#[cfg(feature = "simulated")]
mod simulated;
mod target;
#[cfg(feature = "embedded")]
mod universe;
#[cfg(feature = "embedded")]
mod users;

#[cfg(feature = "embedded")]
pub use self::{
    clocks::{ClockChangeError, Clocks, NodeClock, Whose},
    error::OpenError,
    faults::Faults,
    universe::{Builder, Universe, UniverseStats},
};

pub use connect::{Cluster, ConnectError, ConnectOptions, ControlError};
pub use derive::{FromRow, SqlValue, ToRow};
pub use proto::control::{ControlReply, ControlRequest, NodeReport};
pub use proto::request::{Certificate, GroupStatus, Receipt as CommitReceipt};
pub use proto::universe::UniverseMap;
pub use proto::{GroupId, NodeId};
pub use queries::{Pending, Queries, Sql, Writes};
pub use rows::{
    ArrayElement, ColumnIndex, FromRow, FromValue, NanoTimestamp, Record, ToRow, ToValue,
};
pub use rpc::security::{Security, SecurityError};
pub use scripts::Scripts;
#[cfg(feature = "simulated")]
pub use simulated::{
    Anomaly, FaultRates, SimulatedRun, SimulatedUniverse, Simulation, SimulationError, Story, Tally,
};
pub use sql::catalog::{Catalog, Column, Table};
pub use sql::{ChangeBatch, ChangeKind, RowChange, Watch, WatchBuilder};
pub use sql::{
    Code, Database, Databases, Element, Error, ErrorKind, Field, JobKind, JobProgress, JobWatcher,
    MoveWatcher, Mutation, MutationKind, Params, Prepared, ReadOnlyTransaction, ResultSet, Session,
    StatementKind, Transaction, TransactionBuilder, Type, Value, params,
};
pub use sql::{Command, Position, Profile, ProfileStep, ResultColumn, Row, Struct, timestamp_text};
pub use truetime::Timestamp;
pub use truetime::spec::{ClockChange, ClockSpec, ClockSpecs};
pub use txn::client::{
    Client, MoveStep, MovedRange, Retryable, SessionToken, TimestampBound, TransactionOptions,
};

/// The types that rows and streams use, so that a program need not depend on their crates.
pub mod types {
    pub use crate::NanoTimestamp;
    pub use bigdecimal::BigDecimal;
    pub use chrono::{DateTime, NaiveDate, Utc};
    pub use futures::stream::{BoxStream, StreamExt, TryStreamExt};
    pub use serde_json::Value as Json;
    pub use uuid::Uuid;
}

/// Builds statement parameters, as in `params! { "id" => 5, "day" => date }`. The values can be of
/// any type that implements [`ToValue`].
#[macro_export]
macro_rules! params {
    () => { $crate::Params::new() };
    ($($name:expr => $value:expr),+ $(,)?) => {
        $crate::Params::from([$(($name.to_lowercase(), $crate::ToValue::to_value($value))),+])
    };
}
