//! The frame format used by call connections (`calls.rs`) and links (`links/framed.rs`).
//!
//! | bytes | field |
//! |---|---|
//! | 4 | length of the content, at most [`CONTENT_BYTES_MAX`] |
//! | 1 | [`Kind`] |
//! | 8 | number of the call; each request has a higher number than the one before. 0: no call |
//! | … | content |
//!
//! The length and the number are big-endian.
//!
//! Each end sends a frame at least every five seconds ([`PING_EVERY`]). An end that receives
//! nothing for [`SILENCE`] closes the connection.

mod negotiation;

pub(crate) use negotiation::{Protocol, WELCOME, ask_for_frames, read_question};

use crate::dial::{PING_ANSWER, PING_EVERY};
use crate::wire::Envelope;
use bytes::{Buf, BufMut, BytesMut};
use prost::Message;
use std::io::{self, ErrorKind};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;
use tonic::{Code, Status};

/// How long either end waits without receiving anything before it closes the connection.
pub(crate) const SILENCE: Duration = PING_EVERY.saturating_add(PING_ANSWER);
/// Maximum frame payload size, in bytes.
pub(crate) const CONTENT_BYTES_MAX: usize = 256 << 10;
const HEADER_BYTES: usize = 13;
/// The minimum free space in the buffer before each socket read, in bytes.
const READ_BYTES: usize = 8 << 10;
/// Buffers above this capacity are freed after use, because most connections are idle.
const KEPT_BYTES: usize = 64 << 10;

/// The frame type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// From a client: an envelope with a request to a group.
    Ask = 1,
    /// From a client: an envelope with a request about the universe.
    Control = 2,
    /// From a client: the client has abandoned the call. The server may still send a reply.
    Cancel = 3,
    /// From a server: an envelope with a reply, or the last part of one.
    Reply = 4,
    /// The next part of a reply or a batch that does not fit into one frame.
    Part = 5,
    /// From a server: an error, encoded as a gRPC status code (one byte) and a message. It takes
    /// the place of a reply, or of the first batch of a link.
    Refusal = 6,
    /// From a server: it is stopping, and will not execute any request numbered higher than this
    /// frame.
    Stop = 7,
    /// From either end: the sender is alive.
    Alive = 8,
    /// From either end of a link: a [`wire::Frame`](crate::wire::Frame) with a Hello or with
    /// messages. If the batch was split into `Part` frames, this frame holds the last part.
    Batch = 9,
}

impl Kind {
    const ALL: [Kind; 9] = [
        Kind::Ask,
        Kind::Control,
        Kind::Cancel,
        Kind::Reply,
        Kind::Part,
        Kind::Refusal,
        Kind::Stop,
        Kind::Alive,
        Kind::Batch,
    ];
}

/// A received frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Frame<'a> {
    pub kind: Kind,
    pub number: u64,
    pub content: &'a [u8],
}

/// The error for bytes that violate the protocol. The connection must be closed.
pub(crate) fn invalid(reason: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason.into())
}

fn put_header(output: &mut BytesMut, kind: Kind, number: u64, length: usize) {
    assert!(length <= CONTENT_BYTES_MAX, "a frame of {length} bytes");
    output.reserve(HEADER_BYTES + length);
    output.put_u32(length as u32);
    output.put_u8(kind as u8);
    output.put_u64(number);
}

/// Appends a frame.
pub(crate) fn put(output: &mut BytesMut, kind: Kind, number: u64, content: &[u8]) {
    put_header(output, kind, number, content.len());
    output.put_slice(content);
}

/// Appends a frame with an envelope.
pub(crate) fn put_envelope(output: &mut BytesMut, kind: Kind, number: u64, envelope: &Envelope) {
    put_header(output, kind, number, envelope.encoded_len());
    envelope.encode(output).expect("the buffer grows");
}

/// Appends a refusal. The message is truncated if it does not fit into a frame, which can happen
/// because it may quote the peer.
pub(crate) fn put_refusal(output: &mut BytesMut, number: u64, status: &Status) {
    let code = [status.code() as u8];
    let message = status.message().as_bytes();
    let message = &message[..message.len().min(CONTENT_BYTES_MAX - code.len())];
    put(output, Kind::Refusal, number, &[&code, message].concat());
}

/// Decodes the payload of a refusal.
pub(crate) fn refusal(content: &[u8]) -> Status {
    let (code, message) = content.split_first().unwrap_or((&0, &[]));
    Status::new(Code::from(i32::from(*code)), String::from_utf8_lossy(message))
}

/// Passes each complete frame in `input` to `take`, and removes the frame from `input`. An
/// incomplete frame at the end stays in `input`.
///
/// # Errors
/// Fails if the bytes are not a valid frame, or if `take` rejects a frame.
pub(crate) fn take_frames(
    input: &mut BytesMut,
    mut take: impl FnMut(Frame<'_>) -> io::Result<()>,
) -> io::Result<()> {
    let mut taken = 0;
    while let Some((frame, length)) = parse(&input[taken..])? {
        take(frame)?;
        taken += length;
    }
    if taken == input.len() {
        recycle(input); // before `advance`, which reduces the capacity
    } else {
        input.advance(taken);
    }
    Ok(())
}

/// Returns the first frame and its length including the header, or `None` if it is incomplete.
fn parse(input: &[u8]) -> io::Result<Option<(Frame<'_>, usize)>> {
    let Some((header, rest)) = input.split_first_chunk::<HEADER_BYTES>() else { return Ok(None) };
    let [a, b, c, d, byte, number @ ..] = *header;
    let length = u32::from_be_bytes([a, b, c, d]) as usize;
    let kind = Kind::ALL.into_iter().find(|kind| *kind as u8 == byte);
    let kind = kind.ok_or_else(|| invalid(format!("unknown kind of frame: {byte}")))?;
    if length > CONTENT_BYTES_MAX {
        return Err(invalid(format!(
            "a frame of {length} bytes; the limit is {CONTENT_BYTES_MAX}"
        )));
    }
    let number = u64::from_be_bytes(number);
    let frame = rest.get(..length).map(|content| Frame { kind, number, content });
    Ok(frame.map(|frame| (frame, HEADER_BYTES + length)))
}

/// Reads more bytes from a connection into `input`. No data is lost if the future is dropped.
///
/// # Errors
/// Fails if the connection broke or the peer closed it.
pub(crate) async fn receive(
    stream: &mut (impl AsyncRead + Unpin),
    input: &mut BytesMut,
) -> io::Result<()> {
    input.reserve(READ_BYTES);
    match stream.read_buf(input).await? {
        0 => Err(ErrorKind::UnexpectedEof.into()),
        _ => Ok(()),
    }
}

/// Writes all frames in `output`, and empties it.
///
/// # Errors
/// Fails if the connection broke or the peer accepted no data for [`SILENCE`].
pub(crate) async fn send(
    stream: &mut (impl AsyncWrite + Unpin),
    output: &mut BytesMut,
) -> io::Result<()> {
    let mut rest = &output[..];
    while !rest.is_empty() {
        // The timeout applies to each write separately, because a slow connection may need longer
        // than `SILENCE` for all frames together.
        match timeout(SILENCE, stream.write(rest)).await.map_err(|_| silent())?? {
            0 => return Err(ErrorKind::WriteZero.into()),
            written => rest = &rest[written..],
        }
    }
    timeout(SILENCE, stream.flush()).await.map_err(|_| silent())??;
    recycle(output);
    Ok(())
}

/// The error for a peer that has sent nothing, or accepted no data, for [`SILENCE`].
pub(crate) fn silent() -> io::Error {
    let reason = format!("the peer was silent for {} s", SILENCE.as_secs());
    io::Error::new(ErrorKind::TimedOut, reason)
}

/// Clears a buffer for reuse.
fn recycle(buffer: &mut BytesMut) {
    if buffer.capacity() > KEPT_BYTES {
        *buffer = BytesMut::new();
    } else {
        buffer.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_arrive_whatever_the_pieces() {
        let envelope = Envelope { version: 3, body: vec![7; 500].into(), ..Envelope::default() };
        let mut output = BytesMut::new();
        for (number, kind) in (1..).zip(Kind::ALL) {
            put(&mut output, kind, number, &[kind as u8; 9]);
            put_envelope(&mut output, kind, u64::MAX - number, &envelope);
        }
        for piece in [1, 12, 13, 14, 300, output.len()] {
            let mut input = BytesMut::new();
            let mut seen = Vec::new();
            for bytes in output.chunks(piece) {
                input.extend_from_slice(bytes);
                let take = |frame: Frame<'_>| {
                    seen.push((frame.kind, frame.number, frame.content.to_vec()));
                    Ok(())
                };
                take_frames(&mut input, take).expect("valid");
            }
            assert!(input.is_empty());
            assert_eq!(seen.len(), 2 * Kind::ALL.len());
            for ((number, kind), two) in (1..).zip(Kind::ALL).zip(seen.chunks(2)) {
                assert_eq!(two[0], (kind, number, vec![kind as u8; 9]));
                assert_eq!((two[1].0, two[1].1), (kind, u64::MAX - number));
                assert_eq!(Envelope::decode(&two[1].2[..]), Ok(envelope.clone()));
            }
        }
    }

    #[test]
    fn a_long_refusal_fits_into_a_frame() {
        let mut output = BytesMut::new();
        let reason = "é".repeat(CONTENT_BYTES_MAX);
        put_refusal(&mut output, 0, &Status::failed_precondition(reason));
        let mut codes = Vec::new();
        let take = |frame: Frame<'_>| {
            codes.push(refusal(frame.content).code());
            Ok(())
        };
        take_frames(&mut output, take).expect("valid");
        assert_eq!(codes, [Code::FailedPrecondition]);
    }

    #[test]
    fn invalid_frames_are_refused_before_they_are_complete() {
        let refused = |header: [u8; HEADER_BYTES]| {
            let mut input = BytesMut::from(&header[..]);
            take_frames(&mut input, |_| Ok(())).expect_err("invalid").to_string()
        };
        let header = |length: u32, kind| {
            let [a, b, c, d] = length.to_be_bytes();
            [a, b, c, d, kind, 0, 0, 0, 0, 0, 0, 0, 1]
        };
        assert!(refused(header(0, 0)).contains("kind of frame: 0"));
        assert!(refused(header(5, 10)).contains("kind of frame: 10"));
        let over = CONTENT_BYTES_MAX as u32 + 1;
        assert!(refused(header(over, Kind::Ask as u8)).contains("a frame of 262145 bytes"));
    }
}
