//! Large commits, which reach a group in *portions* (Z8 to Z10).
//!
//! ```text
//!   Stage … Stage ── Commit, or Prepare and Decide ── Unstage … Unstage
//!   stored apart     the usual records, without rows  written at the commit timestamp
//!        └─ no such record follows ── Discard
//! ```

use crate::codec::{self, CodecError};
use crate::keys::Write;
use crate::stamp::Stamps;
use crate::{Command, Key, KeyRange, TxnId, root_rows};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The first byte of a step, without and with records.
const VERSION: u8 = 3;
const RECORDS_VERSION: u8 = 4;

/// Some changes of one transaction to one group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Portion {
    /// The new rows and the deletions.
    pub rows: Vec<Write>,
    /// Where the commit timestamp goes (C3).
    pub stamps: Vec<Stamps>,
    /// The ranges that lose all their versions (Z12).
    pub cleared: Vec<KeyRange>,
}

/// A log entry about the portions of an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The attempt.
    pub txn: TxnId,
    /// The change of its portions.
    pub action: Action,
    /// Whether the attempt has a record of each portion. Its portions may then be written in any order.
    /// Only entries of level 7 lack them.
    #[serde(skip)]
    pub has_records: bool,
}

/// The kinds of steps. A repeated one changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Stores a portion where no read sees it.
    Stage {
        /// Its number, from 0.
        number: u32,
        /// These ranges cover its keys.
        ranges: Vec<KeyRange>,
        /// The encoded [`Portion`].
        portion: Bytes,
    },
    /// Writes the portion with this number at the commit timestamp. Without records, it must be the next.
    Unstage(u32, Portion),
    /// Drops the portions of an attempt that is neither prepared nor committed.
    Discard,
}

/// Any entry of a group's log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(clippy::large_enum_variant, reason = "most entries are commands")]
pub enum Logged {
    /// An entry of the closed levels.
    Command(Command),
    /// An entry of a large commit.
    Step(Step),
}

impl Logged {
    /// Encodes the entry.
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Logged::Command(command) => codec::encode(command),
            Logged::Step(step) if step.has_records => codec::encode_as(RECORDS_VERSION, step),
            Logged::Step(step) => codec::encode_as(VERSION, step),
        }
    }

    /// Decodes an entry.
    ///
    /// # Errors
    /// Fails if the bytes are damaged, or of a newer program.
    pub fn decode(bytes: &[u8]) -> Result<Logged, CodecError> {
        match bytes.first() {
            Some(&VERSION) => codec::decode_as(VERSION, bytes).map(Logged::Step),
            Some(&RECORDS_VERSION) => codec::decode_as(RECORDS_VERSION, bytes)
                .map(|step| Logged::Step(Step { has_records: true, ..step })),
            _ => codec::decode(bytes).map(Logged::Command),
        }
    }

    /// The command, if the entry is one.
    pub fn command(&self) -> Option<&Command> {
        match self {
            Logged::Command(command) => Some(command),
            Logged::Step(_) => None,
        }
    }
}

/// The keys of all portions in a tablet. They belong to the root group, which stages nothing. So
/// no group serves them.
pub fn all_keys() -> KeyRange {
    KeyRange::prefix(&root_rows::key(root_rows::STAGED, b""))
}

/// Whether a key is among [`all_keys`].
#[inline]
pub fn is_portion(key: &[u8]) -> bool {
    key.strip_prefix(&crate::layout::ROOT_PREFIX)
        .is_some_and(|rest| rest.starts_with(root_rows::STAGED))
}

/// The keys of the portions of an attempt.
pub fn keys_of(txn: TxnId) -> KeyRange {
    let id = [txn.client.to_be_bytes(), txn.seq.to_be_bytes()].concat();
    KeyRange::prefix(&root_rows::key(root_rows::STAGED, &id))
}

/// The key of one portion.
pub fn key_of(txn: TxnId, number: u32) -> Key {
    [&keys_of(txn).start[..], &number.to_be_bytes()].concat().into()
}
