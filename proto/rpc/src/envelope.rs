//! Envelopes: encoded `proto` values, tagged with the encoding version.

use crate::hello::Versions;
use crate::wire::Envelope;
use proto::codec::{self, CodecError};
use proto::level::{Encoded, TooNew, encode_for};
use serde::de::DeserializeOwned;
use tonic::Status;

/// The maximum size in bytes of a request, a reply, or a message between nodes. It exceeds the 100
/// MiB commit limit, so that a cluster accepts the same commits as a single-process universe.
pub const MESSAGE_BYTES_MAX: usize = 128 << 20;
/// An upper bound on the gRPC and envelope overhead, in bytes.
pub(crate) const ENVELOPE_BYTES: usize = 1 << 10;

/// Why a message cannot be put into an envelope.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SealError {
    /// The message is larger than [`MESSAGE_BYTES_MAX`]. Contains its length in bytes.
    TooLarge(usize),
    /// The receiver does not support the message's level (E2).
    TooNew(TooNew),
}

/// Encodes a message into an envelope, for a receiver that reads levels up to `level`.
///
/// # Errors
/// See [`SealError`].
pub(crate) fn seal<W: Encoded>(
    word: &W,
    level: u32,
    ours: Versions,
) -> Result<Envelope, SealError> {
    let body = encode_for(word, level).map_err(SealError::TooNew)?;
    match body.len() {
        length if length > MESSAGE_BYTES_MAX => Err(SealError::TooLarge(length)),
        _ => Ok(Envelope {
            version: level,
            body: body.into(),
            cluster: String::new(),
            speaks: ours.max,
            within_us: 0,
            traceparent: String::new(),
        }),
    }
}

/// The newest level that an envelope's sender can read. A sender that does not announce a level can
/// read only the level that it wrote the envelope in.
pub(crate) fn speaks(envelope: &Envelope) -> u32 {
    envelope.speaks.max(envelope.version)
}

/// Decodes the message in an envelope.
///
/// # Errors
/// `FAILED_PRECONDITION` for an unsupported version, `INVALID_ARGUMENT` for bytes that cannot be
/// decoded.
pub(crate) fn open<T: DeserializeOwned>(envelope: &Envelope, ours: Versions) -> Result<T, Status> {
    open_with(envelope, ours, codec::decode)
}

/// Like [`open`], with the function that decodes the message.
pub(crate) fn open_with<T>(
    envelope: &Envelope,
    ours: Versions,
    decode: fn(&[u8]) -> Result<T, CodecError>,
) -> Result<T, Status> {
    let version = envelope.version;
    // The first envelope of release 0.1.6 has the version 1, so a lower version says nothing.
    if version > ours.max {
        return Err(Status::failed_precondition(format!(
            "version {version} is not supported, only {} to {}: upgrade the older program",
            ours.min, ours.max
        )));
    }
    decode(&envelope.body)
        .map_err(|error| Status::invalid_argument(format!("the envelope's body was {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::control::ControlRequest;
    use tonic::Code;

    const OURS: Versions = Versions::OURS;

    #[test]
    fn envelopes_of_other_versions_and_damaged_ones_are_refused() {
        let words = ControlRequest::Clock("jump".into());
        let sealed = seal(&words, OURS.min, OURS).expect("small");
        assert_eq!(open::<ControlRequest>(&sealed, OURS).expect("ours"), words);
        let newer = Envelope { version: 99, ..sealed.clone() };
        let status = open::<ControlRequest>(&newer, OURS).expect_err("newer");
        assert_eq!(status.code(), Code::FailedPrecondition);
        assert!(status.message().contains("version 99"));
        let damaged = Envelope { body: sealed.body.slice(..2), ..sealed };
        assert_eq!(
            open::<ControlRequest>(&damaged, OURS).expect_err("damaged").code(),
            Code::InvalidArgument
        );
    }

    #[test]
    fn too_large_messages_are_refused() {
        let words = ControlRequest::Clock("x".repeat(MESSAGE_BYTES_MAX));
        let refused = seal(&words, OURS.min, OURS).expect_err("too large");
        assert!(matches!(refused, SealError::TooLarge(length) if length > MESSAGE_BYTES_MAX));
    }
}
