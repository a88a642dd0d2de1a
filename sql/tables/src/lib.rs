//! # Tables
//!
//! Defines a database's schema, and how its rows and indexes are stored. This crate turns typed
//! rows into keys and values for [`txn::client`], and keeps indexes and schemas consistent while
//! clients are running. It does not parse SQL or run queries; `sql` does that.
//!
//! Each module uses only those above it in this list. A test checks that.
//!
//! ```text
//! plants        the faults that tests can plant
//! error         the one error type
//! farm          the fingerprint of FarmHash
//! value         types and values
//! kernel_error  the errors of transactions, in the words of SQL
//! spool         the temporary files of a large statement
//! encoding      the bytes of keys and rows
//! search        the stored form of tokens, and the terms of a search index
//! catalog       the tables and objects at a timestamp
//! read          access paths: the primary key or an index, and key ranges
//! vectors       the rows of vector indexes, and their search
//! verify        compares indexes with tables
//! change        applies DDL to definitions
//! capture       records the changes of a transaction for change streams
//! lease         how long a client may use a catalog; schema changes
//! sequence      numbers for new rows
//! salvaged      advances a catalog that is older than its rows
//! streams       the reader and the upkeep of change streams
//! write         rows, index entries, parents, children
//! jobs          background work that adapts stored data to a new schema
//! batch         runs a list of statements as a series of changes and jobs
//! migration     changes the schema inside a transaction
//! databases     create, drop and list the databases of a universe
//! samples       store what the planner knows about each table
//! audit         compares rows and objects with the schema
//! ```
//!
//! ## Concepts
//! - A [`catalog::Table`] has a mandatory primary key. The keys of an *interleaved* table begin
//!   with the parent row's key, so a root row and all rows below it are adjacent. They form
//!   a *directory*, which placement keeps together (S2).
//! - A row is one versioned value ([`encoding::row`]), and so is an index entry
//!   ([`catalog::TableIndex`]).
//! - Catalog rows are versioned as well, so a read at an old timestamp uses the schema as of that
//!   timestamp (R6). A [`lease::Schema`] keeps the current schema in memory.
//! - Servers know nothing about schemas. They only determine which directory a key belongs to
//!   ([`proto::directory`]).
//!
//! ## Not in this crate
//! This crate uses no clocks, threads, sockets or files, so the simulator runs it unchanged.

#![deny(clippy::disallowed_types, clippy::disallowed_methods)]
mod audit;
pub mod batch;
mod capture;
pub mod catalog;
pub mod change;
pub mod databases;
pub mod encoding;
mod error;
mod farm;
pub mod jobs;
mod kernel_error;
pub mod lease;
#[cfg(test)]
mod level_tests;
pub mod migration;
pub mod plants;
pub mod read;
mod salvaged;
pub mod samples;
pub mod search;
pub mod sequence;
mod spool;
mod streams;
mod value;
pub mod vectors;
pub mod verify;
pub mod write;

pub use audit::Audit;
pub use audit::audit;
pub use capture::Author;
pub use capture::ChangeRecord;
pub use capture::ChangedColumn;
pub use error::GrpcCode;
pub use error::Request;
pub use error::Subject;
pub use farm::fingerprint;
pub use proto::ranges::RangeRead;
pub use salvaged::advance_catalog;
pub use streams::Reader;

/// The types and the error codes of PostgreSQL's dialect.
pub mod postgres {
    pub use crate::catalog::postgres::{
        KEYWORDS, STREAM_FUNCTION, quote_ident, quote_path, type_text,
    };
    pub use crate::change::default_name;
    pub use crate::error::SqlState;
    pub use crate::value::{
        BaseType, DIMENSIONS_MAX, Decimal, Declared, EPOCH_MICROS, Enum, Inet, Jsonb, Modifier,
        NAME_BYTES_MAX, RawJson, Rounding,
    };
}

pub use capture::{ChangeBatch, ChangeKind, RowChange};
pub use catalog::formula;
pub use encoding::Prefix;
pub use error::{Code, Error, ErrorKind, Position, Result, nearest};
pub use txn::sorter;
pub use value::{
    Element, Field, Interval, Precision, Row, Struct, Timestamp, Type, Value, json, kind_name,
    numeric, timestamp_from_text, timestamp_text, unbounded, unescape_bytes,
};
