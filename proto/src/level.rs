//! Levels: which encodings a program reads, and which it may send (E1, E2).
//!
//! ```text
//!   a message ── Encoded::level ──▶ encode_for(message, level of the reader) ──▶ bytes, or TooNew
//! ```
//! A published level never changes. A program can read every level up to [`NEWEST`]. It sends a
//! message only if the receiver has announced support for the message's level.

use crate::codec;
use crate::command::Command;
use crate::control::{ControlReply, ControlRequest};
use crate::error::Error;
use crate::request::{Found, Reply, ReplyBody};
use crate::stamp;
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use crate::released::Word;

/// The newest level that this program reads.
pub const NEWEST: u32 = 8;

/// A message that other programs read.
pub trait Encoded: Serialize {
    /// Returns the level that a program must support to decode the message and all values in it.
    fn level(&self) -> u32 {
        1
    }

    /// Encodes the message.
    #[doc(hidden)]
    fn encoded(&self) -> Vec<u8>
    where
        Self: Sized,
    {
        codec::encode(self)
    }
}

impl Encoded for Command {
    fn level(&self) -> u32 {
        // No wildcard, so that the compiler requires a level for each new variant.
        match self {
            Command::Noop
            | Command::Commit(_)
            | Command::Abort { .. }
            | Command::Prepare(_)
            | Command::Decide { .. }
            | Command::Copy(_)
            | Command::Retain(_)
            | Command::Collect { .. }
            | Command::Forget { .. } => 1,
            Command::PrepareStamped(_, stamps) => stamp::level(stamps),
        }
    }
}

impl Encoded for Reply {
    fn level(&self) -> u32 {
        match &self.body {
            ReplyBody::Read { found: Found::Cuts(_) | Found::Size(_), .. }
            | ReplyBody::Snapshot { found: Found::Cuts(_) | Found::Size(_), .. }
            | ReplyBody::Locks(_) => 4,
            _ => 1,
        }
    }
}

impl Encoded for ControlRequest {
    fn level(&self) -> u32 {
        match self {
            ControlRequest::Raise(_) | ControlRequest::NameLevel(_) => 2,
            _ => 1,
        }
    }
}

impl Encoded for ControlReply {
    fn level(&self) -> u32 {
        if let ControlReply::JoinedAt { .. } = self { 2 } else { 1 }
    }
}

impl<T: Encoded> Encoded for Result<T, Error> {
    fn level(&self) -> u32 {
        self.as_ref().map_or(1, Encoded::level)
    }
}

/// The error returned when a message needs a newer level than the receiver can read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("this needs level {needs}, and the other program reads up to {reads}: upgrade it first")]
pub struct TooNew {
    /// The level of the message.
    pub needs: u32,
    /// The newest level that the receiver can read.
    pub reads: u32,
}

/// Encodes a message for a program that reads levels up to `reads`.
///
/// # Errors
/// [`TooNew`] if the message needs a newer level.
pub fn encode_for<W: Encoded>(word: &W, reads: u32) -> Result<Vec<u8>, TooNew> {
    let needs = word.level();
    if needs > reads { Err(TooNew { needs, reads }) } else { Ok(word.encoded()) }
}

/// Checks that data at level `needs` may be written in a universe at level `universe` (E2).
///
/// # Errors
/// Returns `FailedPrecondition` if the data needs a newer level.
pub fn may_write(needs: u32, universe: u32) -> Result<(), Error> {
    if needs <= universe {
        return Ok(());
    }
    Err(Error::FailedPrecondition(format!(
        "this needs level {needs}, and the universe has level {universe}: upgrade all its servers first"
    )))
}

/// The value of the root group's `l` row: the highest level at which data may be written (E2). If
/// the row is missing, the level is 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UniverseLevel {
    /// The level.
    pub level: u32,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_leaves_only_for_a_reader_of_its_level() {
        let old = ControlRequest::Map;
        assert_eq!(encode_for(&old, 1), Ok(codec::encode(&old)));
        let new = ControlRequest::Raise(2);
        assert_eq!(encode_for(&new, 2), Ok(codec::encode(&new)));
        assert_eq!(encode_for(&new, 1), Err(TooNew { needs: 2, reads: 1 }));
    }

    #[test]
    fn a_universe_writes_nothing_above_its_level() {
        assert_eq!(may_write(2, 2), Ok(()));
        let refused = may_write(2, 1).unwrap_err().to_string();
        assert!(refused.contains("needs level 2, and the universe has level 1"), "{refused}");
    }
}
