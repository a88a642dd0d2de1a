//! The encoding used for every type in this crate: a version byte followed by `postcard` data.

mod extended;

pub use extended::Extended;

use crate::level::NEWEST;
use serde::Serialize;
use serde::de::DeserializeOwned;
use thiserror::Error;

/// The encoding version, written as the first byte. [`decode`] rejects any other version.
const VERSION: u8 = 1;

/// A decoding error (E5). The bytes were either written by a newer program or are damaged.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CodecError {
    /// The input is empty, which indicates damage.
    #[error("damaged: no bytes")]
    Empty,
    /// The version byte is unknown, so a newer program wrote the bytes.
    #[error(
        "written by a newer program: encoding {0} is unknown to this one, which reads up to level {NEWEST}"
    )]
    Version(u8),
    /// The bytes are malformed or encode a different type, which indicates damage.
    #[error("damaged: {0}")]
    Malformed(String),
    /// There are trailing bytes after the value, which indicates damage.
    #[error("damaged: {0} bytes after the value")]
    Trailing(usize),
    /// The bytes contain an unknown enum variant, which a newer program may have appended to the
    /// enum.
    #[error(
        "written by a newer program: a variant is unknown to this one, which reads up to level {NEWEST}"
    )]
    Variant,
    /// The value needs a higher level than this program supports, so a newer program wrote it.
    #[error(
        "written by a newer program: it needs level {needs}, this one reads up to level {reads}"
    )]
    Level {
        /// The level that the value needs.
        needs: u32,
        /// The newest level that this program can read.
        reads: u32,
    },
}

impl CodecError {
    /// Returns whether a newer program could probably decode the bytes. If the bytes have no
    /// checksum, they may be damaged instead.
    pub fn is_newer(&self) -> bool {
        matches!(self, CodecError::Version(_) | CodecError::Variant | CodecError::Level { .. })
    }
}

/// Encodes a value.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    encode_as(VERSION, value)
}

/// Encodes a value behind the given version byte.
pub(crate) fn encode_as<T: Serialize>(version: u8, value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(128); // most values then need no reallocation
    bytes.push(version);
    // The types of this crate can always be serialized, so a failure is a bug.
    postcard::to_extend(value, &mut bytes).expect("a type of this crate can be serialized");
    bytes
}

/// Decodes a value.
///
/// # Errors
/// Returns [`CodecError`] if the bytes are not a `T` written by [`encode`].
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    decode_as(VERSION, bytes)
}

/// Decodes a value behind the version byte `expected`.
pub(crate) fn decode_as<T: DeserializeOwned>(expected: u8, bytes: &[u8]) -> Result<T, CodecError> {
    let (&version, rest) = bytes.split_first().ok_or(CodecError::Empty)?;
    if version != expected {
        return Err(CodecError::Version(version));
    }
    let (value, rest) = postcard::take_from_bytes(rest).map_err(|error| match error {
        // The `Deserialize` implementations return this error only for an unknown variant.
        postcard::DeserializerError::Custom(_) => CodecError::Variant,
        error => CodecError::Malformed(error.to_string()),
    })?;
    if rest.is_empty() { Ok(value) } else { Err(CodecError::Trailing(rest.len())) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::Command;
    use crate::ids::TxnId;
    use crate::wire::Request;
    use proptest::prelude::*;
    use truetime::Timestamp;

    #[test]
    fn round_trip_and_refusals() {
        let command = Command::Abort {
            txn: TxnId { client: 7, seq: 9 },
            at: Timestamp::from_micros(77),
            participants: vec![],
        };
        let bytes = encode(&command);
        assert_eq!(decode::<Command>(&bytes), Ok(command));
        assert_eq!(decode::<Command>(&[]), Err(CodecError::Empty));
        assert_eq!(decode::<Command>(&[9, 1]), Err(CodecError::Version(9)));
        let mut longer = bytes.clone();
        longer.push(0);
        assert_eq!(decode::<Command>(&longer), Err(CodecError::Trailing(1)));
        assert!(decode::<Command>(&bytes[..bytes.len() - 1]).is_err());
    }

    #[test]
    fn newer_bytes_are_told_from_damaged_ones() {
        let error = |bytes: &[u8]| decode::<Command>(bytes).expect_err("not a command");
        assert!(error(b"{\"needs\":{}}").is_newer(), "a record");
        assert!(error(&[VERSION, 99, 1, 2]).is_newer(), "a variant of later");
        assert!(!error(&[VERSION]).is_newer() && !error(&[]).is_newer());
        assert!(!error(&[VERSION, 0, 0]).is_newer(), "a no-op, and more");
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = decode::<Command>(&bytes);
            let _ = decode::<Request>(&bytes);
        }
    }
}
