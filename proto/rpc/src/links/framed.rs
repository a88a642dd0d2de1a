//! Carries link streams as [`frames`](crate::frames), with one connection per stream.
//!
//! Queued messages are sent in batches. One system call writes up to 256 KiB, and a larger batch is
//! split into several frames. No other message is sent between these frames, because a stream's
//! messages must stay in order. Urgent messages use the link's second stream. That stream has its
//! own connection, so it has its own TCP flow control.

use super::Links;
use super::outbound::Outbound;
use crate::accept::Accepted;
use crate::dial::PING_EVERY;
use crate::envelope::{ENVELOPE_BYTES, MESSAGE_BYTES_MAX};
use crate::frames::{
    self, CONTENT_BYTES_MAX, Kind, SILENCE, WELCOME, invalid, put, put_refusal, receive, refusal,
    send, silent, take_frames,
};
use crate::security::{Caller, explain};
use crate::wire::Frame;
use bytes::{Buf, Bytes, BytesMut};
use prost::Message;
use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::{fmt, io};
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

/// Closes an accepted stream when its connection is no longer served.
struct OpenStream(std::sync::Arc<Outbound>);

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.0.close("the peer closed the link");
    }
}

async fn accept(connection: Accepted, links: &Links, caller: &Caller) {
    let (reading, mut writing) = split(connection);
    let mut output = BytesMut::from(&WELCOME[..]);
    if send(&mut writing, &mut output).await.is_err() {
        return; // the peer has closed the connection
    }
    match links.accept(caller, Reader::new(reading)).await {
        Ok(outbound) => write(&OpenStream(outbound).0, writing).await,
        Err(reason) => {
            put_refusal(&mut output, 0, &Status::failed_precondition(reason));
            let _ = send(&mut writing, &mut output).await; // fails if the peer has gone
        }
    }
}

/// Sends a stream's queued messages until the stream ends. If the connection breaks, closes the
/// stream.
pub(super) async fn write(
    outbound: &Outbound,
    connection: impl AsyncWrite + Send + Unpin + 'static,
) {
    let line = Line { connection: Box::new(connection), output: BytesMut::new(), is_behind: false };
    let ended = tokio::select! {
        ended = write_frames(outbound, line) => ended,
        _ = outbound.ended() => return,
    };
    if let Err(error) = ended {
        outbound.close(explain(&error));
    }
}

async fn write_frames(outbound: &Outbound, mut line: Line) -> io::Result<()> {
    loop {
        let Some((returned, frame)) = outbound.next(line, PING_EVERY).await else { return Ok(()) };
        line = returned;
        line.send(frame).await?;
    }
}

/// The writing half of a stream's connection.
pub(super) struct Line {
    connection: Box<dyn AsyncWrite + Send + Unpin>,
    /// The bytes that are not written yet.
    output: BytesMut,
    is_behind: bool,
}

impl fmt::Debug for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Line({} bytes left)", self.output.len())
    }
}

impl Line {
    /// Whether [`try_send`](Self::try_send) has left work for [`send`](Self::send).
    pub fn is_behind(&self) -> bool {
        self.is_behind
    }

    /// Writes as much of a short frame as the connection takes at once. Returns whether that was
    /// all. Otherwise `send` writes the rest, or meets the error again.
    pub fn try_send(&mut self, frame: &Frame) -> bool {
        put(&mut self.output, Kind::Batch, 0, &frame.encode_to_vec());
        let context = &mut Context::from_waker(Waker::noop());
        let mut connection = Pin::new(&mut self.connection);
        if let Poll::Ready(Ok(written)) = connection.as_mut().poll_write(context, &self.output) {
            self.output.advance(written);
        }
        let is_sent =
            self.output.is_empty() && matches!(connection.poll_flush(context), Poll::Ready(Ok(())));
        self.is_behind = !is_sent;
        is_sent
    }

    /// Writes the bytes that are left, and then the frame or a sign of life.
    async fn send(&mut self, frame: Option<Frame>) -> io::Result<()> {
        self.is_behind = false;
        let Some(frame) = frame else {
            put(&mut self.output, Kind::Alive, 0, &[]);
            return send(&mut self.connection, &mut self.output).await;
        };
        let batch = frame.encode_to_vec();
        let mut parts = batch.chunks(CONTENT_BYTES_MAX).peekable();
        while let Some(part) = parts.next() {
            let kind = if parts.peek().is_some() { Kind::Part } else { Kind::Batch };
            put(&mut self.output, kind, 0, part);
            send(&mut self.connection, &mut self.output).await?;
        }
        Ok(())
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

    /// P11. The connection takes 100 bytes, so its task must finish the longer messages.
    #[tokio::test]
    async fn a_sender_writes_to_an_idle_connection_and_keeps_the_order() {
        let outbound = Outbound::new(QueueLimits::default(), Arc::default(), frame(Vec::new()));
        let (near, far) = tokio::io::duplex(100);
        let mut writing = std::pin::pin!(write(&outbound, near));
        let mut reader = Reader::new(far);
        let mut now = Instant::now();
        let mut push = |size: usize| {
            now += std::time::Duration::from_millis(1);
            assert!(outbound.push(vec![1; size].into(), now));
        };
        push(0);
        assert!(futures::poll!(&mut writing).is_pending());
        push(10);
        let mut next = async || {
            let batch = messages(reader.next().await.expect("a batch")).expect("whole");
            batch.iter().map(Bytes::len).collect::<Vec<usize>>()
        };
        assert_eq!([next().await, next().await], [[0], [10]], "the task has not run since");
        [1_000, 20, 30].into_iter().for_each(&mut push);
        tokio::select! {
            () = writing => panic!("the stream has ended"),
            read = async { [next().await, next().await] } => assert_eq!(read, [vec![1_000], vec![20, 30]]),
        }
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
