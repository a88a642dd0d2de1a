//! A transaction as its client saw it.

use crate::Cell;
use bytes::Bytes;
use proto::TxnId;
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The guarantee that the database gave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A locking transaction (X1–X8), with or without writes. It reads the state as of its
    /// timestamp, which is above that of every write acknowledged before the transaction began.
    ReadWrite,
    /// A lock-free read that sees everything acknowledged before it began (R3).
    Strong,
    /// A read at a chosen or past timestamp. It is a consistent snapshot of any age (R4).
    Stale,
    /// A read with a session token. It is a consistent snapshot that includes everything this
    /// client has written or seen (R4).
    Session,
}

/// The outcome, as far as the client knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The operation committed, or read, at this timestamp.
    At(Timestamp),
    /// The client got no reply, so the operation may or may not have committed.
    Unknown,
    /// The operation certainly had no effect.
    Nothing,
}

/// A transaction as its client saw it. Times are in nanoseconds, on a clock that all clients share.
///
/// Invariants: `began_ns <= ended_ns`; only [`Kind::ReadWrite`] writes; the writer of every cell in
/// `writes` is `txn`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The client. Its operations do not overlap.
    pub client: u32,
    /// The transaction's final attempt. Lock-free reads may use any id, including
    /// `TxnId::default()`.
    pub txn: TxnId,
    /// The guarantee that the database gave for the operation.
    pub kind: Kind,
    /// The time just before the first message was sent.
    pub began_ns: u64,
    /// The time just after the client learned the outcome, or `u64::MAX` if it never did.
    pub ended_ns: u64,
    /// The outcome, as far as the client knows it.
    pub ending: Ending,
    /// The last write to each key; empty for a read-only operation.
    pub writes: BTreeMap<Bytes, Cell>,
    /// The values read, except those that the transaction itself had written. `None` means a
    /// missing row.
    pub reads: BTreeMap<Bytes, Option<Cell>>,
}

impl Operation {
    /// Returns whether the operation wrote nothing.
    pub fn read_only(&self) -> bool {
        self.writes.is_empty()
    }

    /// Returns the commit or read timestamp, or `None` if the operation did not commit or its
    /// outcome is unknown.
    pub fn at(&self) -> Option<Timestamp> {
        match self.ending {
            Ending::At(at) => Some(at),
            Ending::Unknown | Ending::Nothing => None,
        }
    }
}
