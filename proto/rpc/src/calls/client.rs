//! The client side of a framed connection.
//!
//! One task writes the requests and reads the replies. The task keeps reading while a write is
//! blocked, so the server can safely stop reading until the client has read its replies.

use super::{BYTES_MAX, CALLS_MAX, Procedure};
use crate::MESSAGE_BYTES_MAX;
use crate::dial::{ConnectionState, NotSent, PING_EVERY};
use crate::envelope::ENVELOPE_BYTES;
use crate::frames::{
    Frame, Kind, SILENCE, invalid, put, put_envelope, receive, refusal, send, silent, take_frames,
};
use crate::security::explain;
use crate::wire::Envelope;
use bytes::{Buf, Bytes, BytesMut};
use parking_lot::Mutex;
use prost::Message;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Instant;
use tokio::io::{AsyncRead, AsyncWrite, split};
use tokio::sync::{Notify, Semaphore, oneshot};
use tokio::task::{AbortHandle, yield_now};
use tokio::time::timeout;
use tonic::Status;

/// The minimum number of bytes that a request counts towards [`BYTES_MAX`]. That limit therefore
/// also bounds the number of requests, to about [`CALLS_MAX`].
const REQUEST_BYTES_MIN: usize = BYTES_MAX.div_ceil(CALLS_MAX);

/// A connection to a server that supports frames. It closes when this value is dropped.
pub(crate) struct FrameClient {
    shared: Arc<Shared>,
    task: AbortHandle,
}

/// State shared between the callers and the connection task.
struct Shared {
    state: ConnectionState,
    /// The remaining byte budget for requests, one permit per byte. The semaphore is closed when
    /// the connection stops accepting requests.
    room: Semaphore,
    calls: Mutex<Calls>,
    /// Notifies the task that there is something to write.
    added: Notify,
}

/// The calls on a connection.
///
/// # Invariants
/// - `waiting` holds the calls that are awaiting a reply. If a call's number is at most `written`,
///   its `request` is `None`.
/// - `cancelled` holds only numbers that are at most `written`.
#[derive(Default)]
struct Calls {
    /// `last` is the number of the newest call. `written` is the number of the newest call that may
    /// have been written to the socket.
    last: u64,
    written: u64,
    waiting: BTreeMap<u64, Call>,
    /// Cancelled calls that still need a `Cancel` frame.
    cancelled: Vec<u64>,
}

struct Call {
    request: Option<Request>,
    reply: oneshot::Sender<Result<Envelope, Status>>,
    /// The parts of the reply that have arrived.
    parts: Vec<u8>,
}

struct Request {
    kind: Kind,
    envelope: Envelope,
    until: Instant,
}

impl FrameClient {
    /// Spawns the connection task. The server must already have sent its welcome.
    pub fn start(
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
        state: ConnectionState,
    ) -> FrameClient {
        let room = Semaphore::new(BYTES_MAX);
        let calls = Mutex::default();
        let shared = Arc::new(Shared { state, room, calls, added: Notify::new() });
        let task = tokio::spawn(shared.clone().run(stream)).abort_handle();
        FrameClient { shared, task }
    }

    /// Sends a request and waits for its reply. Dropping the future cancels the call.
    ///
    /// # Errors
    /// The status that the server returned, or `UNAVAILABLE` if the connection broke. The status's
    /// source is [`NotSent`] if the request was not executed and can be sent on another connection.
    pub async fn call(
        &self,
        procedure: Procedure,
        envelope: Envelope,
        until: Instant,
    ) -> Result<Envelope, Status> {
        let kind = match procedure {
            Procedure::Ask => Kind::Ask,
            Procedure::Control => Kind::Control,
        };
        let bytes = envelope.encoded_len().max(REQUEST_BYTES_MIN);
        let _room = self.shared.room.acquire_many(bytes as u32).await.map_err(|_| not_sent())?;
        let request = Request { kind, envelope, until };
        let (_cancel, reply) = self.shared.begin(request).ok_or_else(not_sent)?;
        reply.await.unwrap_or_else(|_| Err(Status::unavailable("the connection broke")))
    }
}

impl Drop for FrameClient {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn not_sent() -> Status {
    Status::from_error(Box::new(NotSent))
}

/// A guard that cancels the call on drop, unless the reply has arrived.
struct Cancel<'a> {
    shared: &'a Shared,
    number: u64,
}

impl Drop for Cancel<'_> {
    fn drop(&mut self) {
        let mut calls = self.shared.calls.lock();
        let call = calls.waiting.remove(&self.number);
        if call.is_some_and(|call| call.request.is_none()) {
            calls.cancelled.push(self.number);
            drop(calls);
            self.shared.added.notify_one();
        }
    }
}

impl Shared {
    /// Queues a request. Returns `None` if the connection no longer accepts requests.
    fn begin(
        &self,
        request: Request,
    ) -> Option<(Cancel<'_>, oneshot::Receiver<Result<Envelope, Status>>)> {
        let (reply, replied) = oneshot::channel();
        let mut calls = self.calls.lock();
        // Check `room` while `calls` is locked. `refuse_after` closes `room` before it locks
        // `calls`, so it either finds this call or this check fails.
        if self.room.is_closed() {
            return None;
        }
        calls.last += 1;
        let number = calls.last;
        calls.waiting.insert(number, Call { request: Some(request), reply, parts: Vec::new() });
        drop(calls);
        self.added.notify_one();
        Some((Cancel { shared: self, number }, replied))
    }

    /// Reads and writes until the connection ends.
    async fn run(self: Arc<Self>, stream: impl AsyncRead + AsyncWrite) {
        // Keep the stream alive until after `break_with` below. Dropping the stream also records a
        // failure reason, and only the first reason is kept.
        let (mut reading, mut writing) = split(stream);
        let ended = tokio::select! {
            ended = self.read(&mut reading) => ended,
            ended = self.write(&mut writing) => ended,
        };
        if let Err(error) = ended {
            self.state.break_with(|| explain(&error));
        }
        let written = self.calls.lock().written;
        self.refuse_after(written);
        // The remaining requests were written. Dropping them tells their callers that no reply will
        // come.
        self.calls.lock().waiting.clear();
    }

    async fn read(&self, stream: &mut (impl AsyncRead + Unpin)) -> io::Result<()> {
        let mut input = BytesMut::new();
        loop {
            let received = timeout(SILENCE, receive(stream, &mut input)).await;
            received.map_err(|_| silent())??;
            take_frames(&mut input, |frame| self.take(frame))?;
        }
    }

    async fn write(&self, stream: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let mut output = BytesMut::new();
        loop {
            if timeout(PING_EVERY, self.added.notified()).await.is_err() {
                put(&mut output, Kind::Alive, 0, &[]);
            }
            // Let other callers that are ready add their requests first, so that one system call
            // writes them all.
            yield_now().await;
            self.encode_waiting(&mut output);
            send(stream, &mut output).await?;
        }
    }

    /// Appends all unwritten requests and all cancellations to `output`.
    fn encode_waiting(&self, output: &mut BytesMut) {
        let mut calls = self.calls.lock();
        let calls = &mut *calls;
        for number in calls.cancelled.drain(..) {
            put(output, Kind::Cancel, number, &[]);
        }
        let now = Instant::now();
        for (number, call) in calls.waiting.range_mut(calls.written + 1..) {
            if let Some(Request { kind, mut envelope, until }) = call.request.take() {
                let within = until.saturating_duration_since(now);
                envelope.within_us = u64::try_from(within.as_micros()).unwrap_or(u64::MAX);
                put_envelope(output, kind, *number, &envelope);
            }
        }
        calls.written = calls.last;
    }

    /// Handles a frame. Replies to cancelled calls are ignored.
    fn take(&self, frame: Frame<'_>) -> io::Result<()> {
        match frame.kind {
            Kind::Reply | Kind::Refusal => self.finish(frame),
            Kind::Part => self.add_part(frame),
            Kind::Stop => {
                self.state.break_with(|| "the server is stopping".into());
                self.refuse_after(frame.number);
                Ok(())
            }
            Kind::Alive => Ok(()),
            kind => Err(invalid(format!("the server sent a frame of kind {kind:?}"))),
        }
    }

    fn finish(&self, frame: Frame<'_>) -> io::Result<()> {
        let call = self.calls.lock().waiting.remove(&frame.number);
        let Some(mut call) = call else { return Ok(()) };
        let reply = if frame.kind == Kind::Refusal {
            Err(refusal(frame.content))
        } else if call.parts.is_empty() {
            Ok(decode(frame.content)?) // copies the body, so the buffer can be reused
        } else {
            call.parts.extend_from_slice(frame.content);
            Ok(decode(Bytes::from(call.parts))?)
        };
        let _ = call.reply.send(reply); // fails if the caller has just given up
        Ok(())
    }

    fn add_part(&self, frame: Frame<'_>) -> io::Result<()> {
        let mut calls = self.calls.lock();
        let Some(call) = calls.waiting.get_mut(&frame.number) else { return Ok(()) };
        call.parts.extend_from_slice(frame.content);
        if call.parts.len() > MESSAGE_BYTES_MAX + ENVELOPE_BYTES {
            return Err(invalid(format!("a reply of more than {MESSAGE_BYTES_MAX} bytes")));
        }
        Ok(())
    }

    /// Stops accepting requests, and fails the calls with numbers above `last`. Those calls were
    /// not executed, so their callers can send them on another connection.
    fn refuse_after(&self, last: u64) {
        self.room.close();
        let refused = self.calls.lock().waiting.split_off(&last.saturating_add(1));
        for call in refused.into_values() {
            let _ = call.reply.send(Err(not_sent())); // fails if the caller has just given up
        }
    }
}

fn decode(bytes: impl Buf) -> io::Result<Envelope> {
    Envelope::decode(bytes).map_err(|error| invalid(format!("a reply was damaged: {error}")))
}
