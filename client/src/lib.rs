//! # The Rust API
//!
//! A [`Universe`] is a folder that this process opens. A [`Cluster`] is a connection to servers.
//! Both give access to a [`Database`], and every program reads and writes through transactions:
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use client::prelude::*;
//!
//! let universe = Universe::open("flights").await?;
//! let db = universe.database();
//! let (units, receipt) = db
//!     .transact(|txn| async move {
//!         txn.exec("UPDATE account SET units = units - 1 WHERE id = 'a'").await?;
//!         let add = "UPDATE account SET units = units + 1 WHERE id = 'b' THEN RETURN units";
//!         txn.query_scalar::<i64>(add).await
//!     })
//!     .await?;
//! println!("b has {units} units since {}", receipt.timestamp);
//! # Ok(())
//! # }
//! ```
//!
//! - [`Universe`]: opens, creates and closes a folder, which only one process can use at a time.
//!   Each group has one or three replicas. With three replicas, three servers run in this process,
//!   each with its own folder.
//! - [`Cluster`]: connects to servers; see [below](#connecting-to-servers).
//! - [`Clocks`]: every node has its own clock, and so do the clients. [`Builder::clock`] selects
//!   them. Faults can be injected into simulated clocks while the universe is running.
//! - [`Database`], [`Transaction`], [`ReadOnlyTransaction`], [`Session`]: re-exported from `sql`.
//!   `transact` and `run` retry their closure when the transaction is aborted.
//! - [`Queries`], [`Writes`], [`Scripts`]: a statement and its typed rows in one call. The
//!   [`prelude`] imports them.
//! - [`CommitReceipt`]: the commit timestamp and its proof.
//! - [`TimestampBound`]: how fresh a read without locks must be. [`SessionToken`]: the newest
//!   timestamp that a session has seen. Passing the token to another session lets it read data that
//!   is at least as new. [`TransactionOptions`]: deadlines.
//!
//! ## Reads without locks
//! A read without locks sees one snapshot of the whole database. Any replica can serve it:
//!
//! ```no_run
//! # async fn example(db: std::sync::Arc<client::Database>) -> Result<(), client::SqlError> {
//! use client::{SessionToken, TimestampBound, Writes};
//! use std::time::Duration;
//!
//! // Three reads: of everything acknowledged so far, of the state ten seconds ago, and of the
//! // freshest state that needs no waiting.
//! let now = db.read_only(TimestampBound::Strong).await?;
//! let then = db.read_only(TimestampBound::ExactStaleness(Duration::from_secs(10))).await?;
//! let soon = db.read_only(TimestampBound::MaxStaleness(Duration::from_secs(15))).await?;
//! println!("read at {}, {} and {}", now.timestamp(), then.timestamp(), soon.timestamp());
//!
//! // A strong read is newer than an earlier read of the past.
//! let later = db.read_only(TimestampBound::Strong).await?;
//! assert!(then.timestamp() < later.timestamp());
//!
//! // A session in another process that gets the token of a commit sees at least its writes.
//! // The token is a short text.
//! let delete = "DELETE FROM account WHERE units = 0";
//! let (_, receipt) = db.transact(|txn| async move { txn.exec(delete).await }).await?;
//! let cookie = SessionToken::at(receipt.timestamp).to_string();
//! let token: SessionToken = cookie.parse()?;
//! let mine = db.read_only(TimestampBound::Session(token)).await?;
//! assert!(mine.timestamp() >= receipt.timestamp);
//! # Ok(())
//! # }
//! ```
//!
//! ## Deadlines and cancellation
//! A deadline covers all attempts of a transaction combined. Any future returned by this crate can
//! be dropped. Its transaction's locks are then released, and the servers finish any commit that
//! was in progress.
//!
//! ```no_run
//! # async fn example(db: std::sync::Arc<client::Database>) -> Result<(), client::SqlError> {
//! use client::{ErrorKind, TransactionOptions};
//! use std::time::Duration;
//!
//! let options =
//!     TransactionOptions { timeout: Some(Duration::from_secs(2)), ..Default::default() };
//! let done = db.run_with(options, |txn| async move {
//!     txn.execute("UPDATE account SET units = units + 1 WHERE id = 'a'", &client::params(&[])).await
//! });
//! match done.await {
//!     Ok((rows, receipt)) => println!("{rows} rows at {}", receipt.timestamp),
//!     Err(error) if error.kind == ErrorKind::DeadlineExceeded => println!("nothing happened"),
//!     Err(error) if error.kind == ErrorKind::OutcomeUnknown => println!("read it to find out"),
//!     Err(error) => return Err(error),
//! }
//! # Ok(())
//! # }
//! ```
//!
//! ## Connecting to servers
//! Connect to any server in a cluster; the client discovers the others. If several addresses are
//! given, only one server has to respond. The database then works just as it does in a local
//! universe:
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use client::{Cluster, ConnectOptions, Security};
//!
//! let security = Security::from_files(
//!     Some("client.pem".into()),
//!     Some("client-key.pem".into()),
//!     Some("ca.pem".into()),
//! )?;
//! let options = ConnectOptions { security, ..ConnectOptions::default() };
//! let servers = ["db1.example:7100", "db2.example:7100"];
//! let cluster = Cluster::connect(&servers, options).await?;
//! let mut session = cluster.database().session();
//! let rows = session.execute("SELECT id, units FROM account").await?.collect().await?;
//! println!("{} rows from {} servers", rows.len(), cluster.nodes().len());
//! # Ok(())
//! # }
//! ```
//!
//! If a server fails, stops or moves, the client continues with the other servers. If a server
//! fails during a commit, the client asks the others for the outcome. It returns
//! [`ErrorKind::OutcomeUnknown`] only if no server can report the outcome for about a minute, or if
//! the transaction's deadline has passed. Statements and queries run in the client's process. The
//! client gets the time from the servers, unless [`ConnectOptions::clock`] gives it a clock of its
//! own.
//!
//! ## Testing programs
//! [`Universe::temporary`] starts in a few milliseconds. [`Faults`] aborts the next commit, or
//! drops or delays its response. With the `simulated` feature, `Universe::simulated` runs a program
//! in simulated time, with random faults and wrong clocks. The same seed reproduces the same run.
//!
//! ## Features
//! A program that only connects to servers can turn off the default feature `embedded`. RocksDB is
//! then not compiled, and [`Universe`], [`Connection`] and their supporting types are not
//! available.
//!
//! ## Not in this crate
//! This crate implements no protocol of its own. `spanserver` contains the servers, `txn` the
//! client and server sides of transactions, and `rpc` the messages between them.

#[cfg(feature = "embedded")]
mod clocks;
mod connect;
#[cfg(feature = "embedded")]
mod connection;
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
#[cfg(feature = "embedded")]
mod universe;
#[cfg(feature = "embedded")]
mod users;

#[cfg(feature = "embedded")]
pub use self::{
    clocks::{ClockChangeError, Clocks, NodeClock, Whose},
    connection::{Connection, ConnectionError},
    error::OpenError,
    faults::Faults,
    universe::{Builder, Universe, UniverseStats},
};
/// Items for the other crates of Meridian. They can change in any release.
#[cfg(feature = "embedded")]
#[doc(hidden)]
pub mod internal {
    pub use crate::universe::{group_status, has_users, nodes, replace_client};
}

pub use connect::{Cluster, ConnectError, ConnectOptions, ControlError};
pub use derive::{FromRow, SqlValue, ToRow};
pub use proto::control::{ControlReply, ControlRequest, NodeReport};
pub use proto::request::{Certificate, GroupStatus, Receipt as CommitReceipt};
pub use proto::universe::UniverseMap;
pub use proto::{GroupId, NodeId};
pub use queries::{Pending, Queries, Sql, Writes};
pub use rows::{
    ArrayElement, ColumnIndex, FromRow, FromValue, NanoTimestamp, Record, ToRow, ToValue, Typed,
    decimal,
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
    SqlError, StatementKind, Transaction, TransactionBuilder, Type, Value, params,
};
pub use sql::{Position, Profile, ProfileStep, ResultColumn, Row, Struct, Tag, timestamp_text};
pub use truetime::Timestamp;
pub use truetime::spec::{ClockChange, ClockSpec, ClockSpecs};
pub use txn::client::{
    Client, MoveStep, MovedRange, Retryable, SessionToken, TimestampBound, TransactionOptions,
};

/// What most programs need: `use client::prelude::*`.
pub mod prelude {
    pub use crate::{
        Code, Database, FromRow, Mutation, Params, Queries, Record, Scripts, SqlValue,
        TimestampBound, ToRow, Transaction, Typed, Writes, params,
    };
    #[cfg(feature = "embedded")]
    pub use crate::{Connection, Universe};
}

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
