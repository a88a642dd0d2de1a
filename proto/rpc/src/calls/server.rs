//! The server side of a framed connection.
//!
//! One task reads requests, polls their handlers, and writes all replies that are ready with one
//! system call. While it writes, it neither reads nor polls, so a client that does not read its
//! replies slows down only its own requests.

use super::{BYTES_MAX, CALLS_MAX, Procedure};
use crate::accept::{Accepted, read_rest};
use crate::dial::PING_EVERY;
use crate::frames::{
    CONTENT_BYTES_MAX, Frame, Kind, SILENCE, WELCOME, invalid, put, put_envelope, put_refusal,
    receive, send, silent, take_frames,
};
use crate::security::{Caller, explain};
use crate::server::{Lockers, Service};
use crate::wire::Envelope;
use bytes::{Bytes, BytesMut};
use futures::future::{AbortHandle, Abortable, Aborted, BoxFuture, abortable};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use prost::Message;
use std::collections::{BTreeMap, VecDeque};
use std::future::ready;
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval_at, timeout};
use tonic::Status;
use tonic::transport::server::Connected;

/// A call number and its reply.
type Done = (u64, Result<Envelope, Status>);

/// Serves a connection until the client closes it. When `stop` becomes `true`, finishes the calls
/// in progress and then closes the connection. `stop` is dropped on return, which tells the server
/// that the connection has ended.
pub(crate) async fn serve(
    mut connection: Accepted,
    service: Arc<Service>,
    stop: watch::Receiver<bool>,
) {
    let caller = connection.connect_info();
    let cut = connection.take_cut();
    let peer = caller.address();
    let calls = Calls::new(service.clone(), caller);
    let lockers = calls.lockers.clone();
    let ended = tokio::select! {
        biased;
        () = cut => return,
        ended = calls.run(connection, stop) => ended,
    };
    service.disconnected(&lockers);
    match ended {
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            tracing::warn!(%peer, "connection closed: {}", explain(&error));
        }
        Err(error) => tracing::debug!(%peer, "connection ended: {}", explain(&error)),
        Ok(()) => {}
    }
}

/// The calls on one connection.
struct Calls {
    service: Arc<Service>,
    caller: Arc<Caller>,
    lockers: Arc<Lockers>,
    running: FuturesUnordered<Abortable<BoxFuture<'static, Done>>>,
    /// The abort handle and request size (in bytes) of each running call.
    requests: BTreeMap<u64, (AbortHandle, usize)>,
    /// The total size of the requests in `requests`, in bytes.
    request_bytes: usize,
    /// The number of the last request that was read.
    last: u64,
    /// Whether a group request has been received. Only the first one is logged.
    was_asked: bool,
    /// Whether the client has been told that no further requests will be executed.
    is_stopping: bool,
    /// The frames to write.
    output: BytesMut,
    /// The unsent remainder of each reply that does not fit into one frame. These replies are sent
    /// round-robin, one frame at a time.
    large: VecDeque<(u64, Bytes)>,
}

impl Calls {
    fn new(service: Arc<Service>, caller: Caller) -> Calls {
        Calls {
            service,
            caller: Arc::new(caller),
            lockers: Arc::default(),
            running: FuturesUnordered::new(),
            requests: BTreeMap::new(),
            request_bytes: 0,
            last: 0,
            was_asked: false,
            is_stopping: false,
            output: BytesMut::from(&WELCOME[..]),
            large: VecDeque::new(),
        }
    }

    async fn run(
        mut self,
        mut stream: Accepted,
        mut stop: watch::Receiver<bool>,
    ) -> io::Result<()> {
        send(&mut stream, &mut self.output).await?;
        let mut stopped = pin!(async {
            let _ = stop.wait_for(|stop| *stop).await; // an error also means stop
        });
        let mut alive = interval_at(Instant::now() + PING_EVERY, PING_EVERY);
        // Each tick counts as `PING_EVERY` of silence. If this process was paused, the missed ticks
        // must not fire all at once, or the client would seem silent.
        alive.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut silence = Duration::ZERO;
        let mut input = BytesMut::new();
        while !(self.is_stopping && self.requests.is_empty() && self.large.is_empty()) {
            let reads = self.has_room();
            let has_large = !self.large.is_empty();
            tokio::select! {
                biased;
                () = &mut stopped, if !self.is_stopping => {
                    self.is_stopping = true;
                    put(&mut self.output, Kind::Stop, self.last, &[]);
                }
                // Reading has priority over the tick. Otherwise, if `send` always took longer than
                // `PING_EVERY`, each round would handle only a tick, and the client would seem
                // silent. The client still gets a frame in time: after `BYTES_MAX` of requests,
                // reading stops, so a reply or a tick follows.
                received = receive(&mut stream, &mut input), if reads => {
                    received?;
                    silence = Duration::ZERO;
                    take_frames(&mut input, |frame| self.take(frame))?;
                }
                _ = alive.tick() => {
                    silence = if reads { silence + PING_EVERY } else { Duration::ZERO };
                    if silence > SILENCE {
                        return Err(silent());
                    }
                    put(&mut self.output, Kind::Alive, 0, &[]);
                }
                Some(done) = self.running.next(), if self.takes_replies() => self.finish(done),
                () = ready(()), if has_large => {}
            }
            self.collect();
            send(&mut stream, &mut self.output).await?;
        }
        // Read until the client closes the connection too. Otherwise the kernel could reset it, and
        // the last replies would be lost.
        stream.shutdown().await?;
        read_rest(stream).await;
        Ok(())
    }

    fn has_room(&self) -> bool {
        self.requests.len() < CALLS_MAX && self.request_bytes < BYTES_MAX
    }

    fn takes_replies(&self) -> bool {
        self.output.len() < CONTENT_BYTES_MAX
            && self.large.iter().map(|(_, rest)| rest.len()).sum::<usize>() < BYTES_MAX
    }

    /// Polls the new calls, and appends the replies that are ready.
    fn collect(&mut self) {
        while self.takes_replies()
            && let Some(Some(done)) = self.running.next().now_or_never()
        {
            self.finish(done);
        }
        self.put_large();
    }

    fn take(&mut self, frame: Frame<'_>) -> io::Result<()> {
        match frame.kind {
            Kind::Ask => {
                if !std::mem::replace(&mut self.was_asked, true) {
                    tracing::debug!(peer = %self.caller.address(), "requests arrive as frames");
                }
                self.begin(Procedure::Ask, frame)
            }
            Kind::Control => self.begin(Procedure::Control, frame),
            Kind::Cancel => {
                self.cancel(frame.number);
                Ok(())
            }
            Kind::Alive => Ok(()),
            kind => Err(invalid(format!("the client sent a frame of kind {kind:?}"))),
        }
    }

    fn begin(&mut self, procedure: Procedure, frame: Frame<'_>) -> io::Result<()> {
        let number = frame.number;
        if self.is_stopping {
            return Ok(()); // the `Stop` frame tells the client that this request was not executed
        }
        if number <= self.last {
            return Err(invalid(format!("call {number} came after call {}", self.last)));
        }
        self.last = number;
        let request = Envelope::decode(frame.content);
        let request = request.map_err(|error| invalid(format!("a damaged request: {error}")))?;
        let service = self.service.clone();
        let caller = self.caller.clone();
        let lockers = self.lockers.clone();
        let call = async move {
            let within = Duration::from_micros(request.within_us);
            let reply = service.call(procedure, &caller, request, Some(within), Some(&lockers));
            let late = || Status::deadline_exceeded("the time limit of the request has passed");
            (number, timeout(within, reply).await.unwrap_or_else(|_| Err(late())))
        };
        let (call, handle) = abortable(call.boxed());
        self.running.push(call);
        self.requests.insert(number, (handle, frame.content.len()));
        self.request_bytes += frame.content.len();
        Ok(())
    }

    fn cancel(&mut self, number: u64) {
        if let Some(handle) = self.remove(number) {
            handle.abort();
        }
        self.large.retain(|(reply, _)| *reply != number);
    }

    fn remove(&mut self, number: u64) -> Option<AbortHandle> {
        let (handle, bytes) = self.requests.remove(&number)?;
        self.request_bytes -= bytes;
        Some(handle)
    }

    fn finish(&mut self, done: Result<Done, Aborted>) {
        let Ok((number, reply)) = done else { return }; // cancelled
        if self.remove(number).is_none() {
            return; // the call was cancelled after its handler had finished
        }
        match reply {
            Ok(envelope) if envelope.encoded_len() > CONTENT_BYTES_MAX => {
                self.large.push_back((number, envelope.encode_to_vec().into()));
            }
            Ok(envelope) => put_envelope(&mut self.output, Kind::Reply, number, &envelope),
            Err(status) => put_refusal(&mut self.output, number, &status),
        }
    }

    /// Appends the next part of the large reply that has waited longest.
    fn put_large(&mut self) {
        let Some((number, mut rest)) = self.large.pop_front() else { return };
        let part = rest.split_to(rest.len().min(CONTENT_BYTES_MAX));
        if rest.is_empty() {
            put(&mut self.output, Kind::Reply, number, &part);
        } else {
            put(&mut self.output, Kind::Part, number, &part);
            self.large.push_back((number, rest));
        }
    }
}
