//! The requests of a client, and the replies to them.

#![allow(missing_docs, reason = "variants and fields are named after PostgreSQL's messages")]

use super::Report;
use futures::future::BoxFuture;
use tables::postgres::SqlState;
use tables::{Error, Result};

pub enum Request<'r> {
    Query(&'r [u8]),
    /// A type of 0 is left to the statement.
    Parse {
        name: &'r str,
        text: &'r [u8],
        types: Vec<u32>,
    },
    Bind {
        portal: &'r str,
        statement: &'r str,
        formats: Formats,
        values: Vec<Option<&'r [u8]>>,
        results: Formats,
    },
    Describe(Target<'r>),
    /// `is_last` says that no other statement follows before `Sync`.
    Execute {
        portal: &'r str,
        limit: Option<u64>,
        is_last: bool,
    },
    Close(Target<'r>),
    Sync,
    /// A message that could not be read, although its end is known.
    Invalid(Error),
}

#[derive(Clone, Copy)]
pub enum Target<'t> {
    Statement(&'t str),
    Portal(&'t str),
}

pub enum Reply<'r> {
    Parsed,
    Bound,
    Closed,
    Parameters(&'r [u32]),
    Columns(&'r [Column], &'r Formats),
    NoColumns,
    /// The number of values, and each with its length.
    Row(&'r [u8]),
    Suspended,
    /// The tag of a statement that has ended.
    Done(&'r str),
    Empty,
    CopyIn {
        is_binary: bool,
        columns: usize,
    },
    CopyOut {
        is_binary: bool,
        columns: usize,
    },
    CopyData(&'r [u8]),
    CopyDone,
    Notice(&'r Report),
    Error(&'r Report),
    Setting(&'r str, &'r str),
    Ready(Status),
    /// A statement with this text has changed the schema or the universe. The client is not told.
    Administered(&'r str),
}

/// The other end of a connection.
pub trait Client: Send {
    /// Adds a reply to those that wait.
    fn send(&mut self, reply: Reply<'_>);

    /// If many replies wait, returns a future that delivers them. It must be safe to drop it.
    fn pace(&mut self) -> Option<BoxFuture<'_, Result<()>>>;

    /// Delivers the replies, and returns the next bytes of a `COPY`, or `None` after the last ones.
    /// It must be safe to drop the future.
    fn copied(&mut self) -> BoxFuture<'_, Result<Option<Vec<u8>>>>;

    /// The first requests that follow the running one, as far as they have arrived (K13).
    fn arrived(&self) -> Vec<Request<'_>> {
        Vec::new()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Idle,
    InTransaction,
    Failed,
}

/// A column of a result.
#[derive(Clone, Debug)]
pub struct Column {
    pub name: String,
    /// The OID of the table and the number of the column, or zeros.
    pub origin: (u32, i16),
    pub type_oid: u32,
    pub length: i16,
    pub modifier: i32,
    pub(super) data_type: scalar::Type,
}

/// Which values are binary. No entry means none, and one entry counts for all.
#[derive(Clone, Debug, Default)]
pub struct Formats(pub Vec<bool>);

impl Formats {
    pub fn is_binary(&self, index: usize) -> bool {
        self.0.get(if self.0.len() == 1 { 0 } else { index }) == Some(&true)
    }

    pub(super) fn check(&self, count: usize, what: &str) -> Result<()> {
        if self.0.len() <= 1 || self.0.len() == count {
            return Ok(());
        }
        Err(SqlState::ProtocolViolation
            .error(format!("bind message has {} formats for {count} {what}", self.0.len())))
    }
}
