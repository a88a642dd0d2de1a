//! Levels: which encodings a program reads, and which it may send (E1, E2).
//!
//! ```text
//!   a message ── Encoded::level ──▶ encode_for(message, level of the reader) ──▶ bytes, or TooNew
//! ```
//! A published level never changes. A program reads stored data of every level up to [`NEWEST`], and
//! works beside programs that read at least [`OLDEST`]. It sends a message of a higher level only if
//! the receiver has announced that level.

use crate::codec;
use crate::command::Command;
use crate::control::{ControlReply, ControlRequest};
use crate::error::Error;
use crate::request::Reply;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The newest level that this program reads.
pub const NEWEST: u32 = 9;
/// The level of the previous release. Programs that read less are refused, and a universe of a lower
/// level counts as one of this level.
pub const OLDEST: u32 = 8;
/// The first release that reads [`OLDEST`].
pub const OLDEST_RELEASE: &str = "0.1.6";

/// A message that other programs read.
pub trait Encoded: Serialize {
    /// Returns the level that a program must support to decode the message and all values in it.
    fn level(&self) -> u32 {
        OLDEST
    }

    /// Encodes the message.
    fn encoded(&self) -> Vec<u8>
    where
        Self: Sized,
    {
        codec::encode(self)
    }
}

impl Encoded for Command {}
impl Encoded for Reply {}
impl Encoded for ControlRequest {}
impl Encoded for ControlReply {}

impl<T: Encoded> Encoded for Result<T, Error> {
    fn level(&self) -> u32 {
        match self {
            Ok(answer) => answer.level(),
            Err(Error::DiskFull(_)) => 9,
            Err(_) => OLDEST,
        }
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
        let word = ControlRequest::Map;
        assert_eq!(encode_for(&word, OLDEST), Ok(codec::encode(&word)));
        assert_eq!(encode_for(&word, 1), Err(TooNew { needs: OLDEST, reads: 1 }));
    }

    #[test]
    fn a_universe_writes_nothing_above_its_level() {
        assert_eq!(may_write(2, 2), Ok(()));
        let refused = may_write(2, 1).unwrap_err().to_string();
        assert!(refused.contains("needs level 2, and the universe has level 1"), "{refused}");
    }
}
