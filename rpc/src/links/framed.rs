//! Carries link streams as [`frames`](crate::frames), with one connection per stream.
//!
//! Queued messages are sent in batches. One system call writes up to 256 KiB, and a larger batch is
//! split into several frames. No other message is sent between these frames, because a stream's
//! messages must stay in order. Urgent messages use the link's second stream. That stream has its
//! own connection, so it has its own TCP flow control.

use super::Links;
use super::outbound::Outbound;
use super::transport::Incoming;
use crate::accept::Accepted;
use crate::dial::PING_EVERY;
use crate::envelope::{ENVELOPE_BYTES, MESSAGE_BYTES_MAX};
use crate::frames::{
    self, CONTENT_BYTES_MAX, Kind, SILENCE, WELCOME, invalid, put, put_refusal, receive, refusal,
    send, silent, take_frames,
};
use crate::security::{Caller, explain};
use crate::wire::Frame;
use bytes::{Bytes, BytesMut};
use prost::Message;
use std::collections::VecDeque;
use std::io;
use tokio::io::{AsyncRead, AsyncWrite, split};
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::Status;
use tonic::transport::server::Connected;

/// Serves a connection that another node has opened for one stream of a link, until the stream
/// ends. `open` is dropped on return, which tells the server that the connection has ended.
pub(crate) async fn serve(mut connection: Accepted, links: Links, open: watch::Receiver<bool>) {
    let caller = connection.connect_info();
    let cut = connection.take_cut();
    tokio::select! {
        () = cut => {}
        () = accept(connection, &links, &caller) => {}
    }
    drop(open);
}

async fn accept(connection: Accepted, links: &Links, caller: &Caller) {
    let (reading, mut writing) = split(connection);
    let mut output = BytesMut::from(&WELCOME[..]);
    if send(&mut writing, &mut output).await.is_err() {
        return; // the peer has closed the connection
    }
    match links.accept(caller, Incoming::Frames(Reader::new(reading))).await {
        Ok(stream) => write(&stream.0, writing).await,
        Err(reason) => {
            put_refusal(&mut output, 0, &Status::failed_precondition(reason));
            let _ = send(&mut writing, &mut output).await; // fails if the peer has gone
        }
    }
}

/// Sends a stream's queued messages until the stream ends. If the connection breaks, closes the
/// stream.
pub(super) async fn write(outbound: &Outbound, mut connection: impl AsyncWrite + Unpin) {
    let ended = tokio::select! {
        ended = write_frames(outbound, &mut connection) => ended,
        _ = outbound.ended() => return,
    };
    if let Err(error) = ended {
        outbound.close(explain(&error));
    }
}

async fn write_frames(
    outbound: &Outbound,
    connection: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    let mut output = BytesMut::new();
    loop {
        match timeout(PING_EVERY, outbound.next()).await {
            Ok(Some(frame)) => {
                let batch = frame.encode_to_vec();
                let mut parts = batch.chunks(CONTENT_BYTES_MAX).peekable();
                while let Some(part) = parts.next() {
                    let kind = if parts.peek().is_some() { Kind::Part } else { Kind::Batch };
                    put(&mut output, kind, 0, part);
                    send(connection, &mut output).await?;
                }
            }
            Ok(None) => return Ok(()),
            Err(_) => {
                put(&mut output, Kind::Alive, 0, &[]);
                send(connection, &mut output).await?;
            }
        }
    }
}

/// Reads one stream of a link.
pub(crate) struct Reader {
    connection: Box<dyn AsyncRead + Send + Unpin>,
    input: BytesMut,
    batches: Batches,
}

/// The batches that have arrived.
#[derive(Default)]
struct Batches {
    whole: VecDeque<Frame>,
    /// The parts of the next batch that have arrived so far.
    parts: Vec<u8>,
}

impl Reader {
    pub fn new(connection: impl AsyncRead + Send + Unpin + 'static) -> Reader {
        let connection = Box::new(connection);
        Reader { connection, input: BytesMut::new(), batches: Batches::default() }
    }

    /// Waits for the next batch: a [`Frame`] with messages, which may travel in several
    /// [`frames`](crate::frames).
    ///
    /// # Errors
    /// Fails if the connection broke, or if the peer timed out, refused the link or sent invalid
    /// data.
    pub async fn next(&mut self) -> io::Result<Frame> {
        loop {
            if let Some(batch) = self.batches.whole.pop_front() {
                return Ok(batch);
            }
            let received = timeout(SILENCE, receive(&mut self.connection, &mut self.input)).await;
            received.map_err(|_| silent())??;
            take_frames(&mut self.input, |frame| self.batches.take(frame))?;
        }
    }
}

impl Batches {
    fn take(&mut self, frame: frames::Frame<'_>) -> io::Result<()> {
        match frame.kind {
            Kind::Part => {
                self.parts.extend_from_slice(frame.content);
                if self.parts.len() > MESSAGE_BYTES_MAX + ENVELOPE_BYTES {
                    return Err(invalid(format!(
                        "a message of more than {MESSAGE_BYTES_MAX} bytes"
                    )));
                }
            }
            Kind::Batch => {
                self.parts.extend_from_slice(frame.content);
                // The decoded messages point into this buffer, so they are not copied.
                let batch = Frame::decode(Bytes::from(std::mem::take(&mut self.parts)));
                let batch = batch.map_err(|error| invalid(format!("a damaged batch: {error}")))?;
                self.whole.push_back(batch);
            }
            Kind::Refusal => {
                let reason = refusal(frame.content);
                let reason = format!("the peer refused the link: {}", reason.message());
                return Err(io::Error::other(reason));
            }
            Kind::Alive => {}
            kind => return Err(invalid(format!("a link has no frames of kind {kind:?}"))),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::links::QueueLimits;
    use crate::links::frame::{frame, messages};
    use std::sync::Arc;
    use std::time::Instant;

    /// Encodes the messages in `sent`, then decodes them again.
    async fn carried(sent: Vec<Bytes>) -> Vec<Bytes> {
        let outbound = Outbound::new(QueueLimits::default(), Arc::default(), frame(Vec::new()));
        let count = sent.len();
        for message in sent {
            assert!(outbound.push(message, Instant::now()));
        }
        let (near, far) = tokio::io::duplex(10_000);
        let reading = async {
            let mut reader = Reader::new(far);
            let mut received = Vec::new();
            while received.len() < count {
                let batch = reader.next().await.expect("a batch");
                received.extend(messages(batch).expect("whole"));
            }
            outbound.close("read");
            received
        };
        tokio::join!(write(&outbound, near), reading).1
    }

    #[tokio::test]
    async fn messages_of_every_size_arrive_in_order() {
        let sizes = [0, 1, CONTENT_BYTES_MAX - 10, 1, CONTENT_BYTES_MAX, 3_000_000, 7, 600_000, 0];
        let sent: Vec<_> = (1..).zip(sizes).map(|(i, size)| Bytes::from(vec![i; size])).collect();
        assert!(carried(sent.clone()).await == sent);
    }

    #[tokio::test]
    async fn invalid_bytes_and_refusals_end_the_stream() {
        let ended = async |fill: &dyn Fn(&mut BytesMut)| {
            let mut bytes = BytesMut::new();
            fill(&mut bytes);
            let read = Reader::new(io::Cursor::new(bytes)).next().await;
            explain(&read.expect_err("no batch"))
        };
        let status = Status::failed_precondition("n2 is not wanted here");
        let refused = ended(&|bytes| put_refusal(bytes, 0, &status)).await;
        assert_eq!(refused, "the peer refused the link: n2 is not wanted here");
        let other = ended(&|bytes| put(bytes, Kind::Ask, 1, &[])).await;
        assert_eq!(other, "a link has no frames of kind Ask");
        let damaged = ended(&|bytes| put(bytes, Kind::Batch, 0, &[255])).await;
        assert!(damaged.starts_with("a damaged batch"), "{damaged}");
        assert_eq!(ended(&|_| {}).await, "the peer closed the connection");
    }

    #[test]
    fn parts_have_a_limited_total_size() {
        let mut batches = Batches::default();
        let content = vec![0; CONTENT_BYTES_MAX];
        let part = frames::Frame { kind: Kind::Part, number: 0, content: &content };
        assert!((0..512).all(|_| batches.take(part).is_ok()));
        let error = batches.take(part).expect_err("too large").to_string();
        assert_eq!(error, "a message of more than 134217728 bytes");
    }
}
