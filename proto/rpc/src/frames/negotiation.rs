//! Protocol negotiation between the two ends of a connection.
//!
//! Frames and gRPC share a port, with its TLS settings and certificates. A client that wants frames
//! sends a probe (the *question*): the HTTP/2 preface followed by one unknown setting. The server
//! answers with [`WELCOME`], and both ends send only frames afterwards. Any other HTTP/2 server
//! answers with settings of its own, so the client notices a wrong port at once. If a client begins
//! in any other way, the server uses gRPC.

use bytes::BytesMut;
use std::io::{self, ErrorKind};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The bytes that a client sends first to ask for frames: the HTTP/2 preface and a SETTINGS frame
/// with the experimental setting 0xf04d. They are followed by one byte that identifies the
/// [`Protocol`].
const QUESTION: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x06\x04\0\0\0\0\0\xf0\x4d\0\0\0";
/// The reply from a server that supports frames. No HTTP/2 server starts with these bytes.
pub(crate) const WELCOME: &[u8; 8] = b"MERIDIAN";

/// The protocol of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    /// HTTP, mostly for gRPC.
    Http = 0,
    /// Frames with requests and replies.
    Calls = 1,
    /// Frames with one stream of a link.
    Link = 2,
}

/// The bytes that a client sends first to request frames for `protocol`.
fn question(protocol: Protocol) -> Vec<u8> {
    [QUESTION, &[protocol as u8]].concat()
}

/// Asks a server whether it supports frames for `protocol`.
///
/// # Errors
/// Fails if the connection broke.
pub(crate) async fn ask_for_frames(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    protocol: Protocol,
) -> io::Result<bool> {
    stream.write_all(&question(protocol)).await?;
    stream.flush().await?;
    let mut answer = [0; WELCOME.len()];
    stream.read_exact(&mut answer).await?;
    Ok(answer == *WELCOME)
}

/// Reads the first bytes from a client. If the client uses HTTP, also returns them, because the
/// HTTP server needs them.
///
/// # Errors
/// Fails if the connection broke or the client closed it.
pub(crate) async fn read_question(
    stream: &mut (impl AsyncRead + Unpin),
) -> io::Result<(Protocol, BytesMut)> {
    let mut first = BytesMut::with_capacity(QUESTION.len() + 1);
    // An ordinary HTTP/2 client cannot block this loop, because its SETTINGS frame differs from
    // `QUESTION` in length or content.
    while first.len() <= QUESTION.len() && QUESTION.starts_with(&first) {
        if stream.read_buf(&mut first).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
    }
    let with_frames = [Protocol::Calls, Protocol::Link];
    Ok(match with_frames.into_iter().find(|protocol| first == question(*protocol)) {
        Some(protocol) => (protocol, BytesMut::new()),
        None => (Protocol::Http, first),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::executor::block_on;

    #[test]
    fn only_the_question_asks_for_frames() {
        let read = |bytes: &[u8]| block_on(read_question(&mut &*bytes));
        for protocol in [Protocol::Calls, Protocol::Link] {
            let whole = read(&question(protocol)).expect("whole");
            assert_eq!(whole, (protocol, BytesMut::new()));
        }
        let preface = &QUESTION[..24];
        let with = |settings: &[u8]| [preface, settings].concat();
        let other_value = with(b"\0\0\x06\x04\0\0\0\0\0\xf0\x4d\0\0\0\x03");
        let no_settings = with(b"\0\0\0\x04\0\0\0\0\0");
        for first in [b"GET / HTTP/1.1\r\n".to_vec(), other_value, no_settings] {
            let (protocol, bytes) = read(&first).expect("enough bytes");
            assert_eq!(protocol, Protocol::Http);
            assert_eq!(bytes, first);
        }
        for length in [30, QUESTION.len()] {
            let cut = read(&QUESTION[..length]).expect_err("too short");
            assert_eq!(cut.kind(), ErrorKind::UnexpectedEof);
        }
    }
}
