//! The service, on one port for nodes, clients and operators. Links and most requests arrive as
//! frames, and large requests over gRPC.

use crate::accept::{Accepted, Plaintext, accept, certified};
use crate::calls::{self, CALLS_MAX, Procedure};
use crate::dial::{CONNECTION_WINDOW_BYTES, PING_ANSWER, PING_EVERY, STREAM_WINDOW_BYTES};
use crate::dispatch::Dispatch;
use crate::envelope::{ENVELOPE_BYTES, MESSAGE_BYTES_MAX, SealError, open_with, seal, speaks};
use crate::frames::Protocol;
use crate::hello::{Hello, Versions, too_old};
use crate::limit::{ConnectionLimit, ExcessConnection};
use crate::links::{self, Links};
use crate::security::{Caller, Security};
use crate::trace;
use crate::wire::meridian_server::{Meridian, MeridianServer};
use crate::wire::{Envelope, Frame};
use bytes::Bytes;
use futures::StreamExt;
use parking_lot::Mutex;
use proto::codec::CodecError;
use proto::control::{ControlReply, ControlRequest};
use proto::level::{Encoded, OLDEST};
use proto::operation::{Call, NodeOperation, Operation, Readiness};
use proto::request::Reply;
use proto::{Error, NodeId};
use std::collections::BTreeSet;
use std::future::ready;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataMap;
use tonic::{Response, Status, Streaming, async_trait};

/// How long the server waits for connections to close after telling them to abandon their calls.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The number of clients that are noted for one connection. A process usually has one.
const LOCKERS_MAX: usize = 1_024;

/// The clients that have read under locks through one connection.
pub(crate) type Lockers = Mutex<BTreeSet<u64>>;

/// What a caller asks a server to do.
#[derive(Clone, Copy, Debug)]
pub enum Asked<'a> {
    /// A request to a group.
    Call(&'a Call),
    /// A request about the universe or a node.
    Control(&'a ControlRequest),
    /// A request for the node's readiness.
    Readiness,
    /// A compaction of the disk.
    Compact,
}

/// The part of the application that handles requests and messages.
#[async_trait]
pub trait Backend: Send + Sync + 'static {
    /// Whether a caller may use the connections that are reserved for administrators (Y18).
    fn is_administrator(&self, _caller: &Caller) -> bool {
        false
    }

    /// Executes a call to a group. `within` is the caller's timeout, if any. The future is dropped
    /// when the timeout elapses or when the caller gives up.
    async fn serve(&self, call: Call, within: Option<Duration>) -> Result<Reply, Error>;

    /// Reports whether this node can replace another one.
    async fn readiness(&self) -> Result<Readiness, Error> {
        Ok(Readiness::default())
    }

    /// Decides whether a caller may make a request (U11). The error becomes the reply.
    async fn permit(&self, caller: &Caller, asked: Asked<'_>) -> Result<(), Error> {
        let _ = (caller, asked);
        Ok(())
    }

    /// Answers a question of `rpc::question`, if the caller may ask it.
    async fn answer(&self, caller: &Caller, question: &str) -> Result<String, Error> {
        let _ = (caller, question);
        Err(Error::FailedPrecondition("this server answers no questions".into()))
    }

    /// Executes a control request. For `Join` and `Heartbeat` the server has checked that the
    /// caller may act as the node named in the request; without TLS, every caller may.
    async fn control(&self, caller: Caller, request: ControlRequest)
    -> Result<ControlReply, Error>;

    /// Receives messages from another node, in the order in which they were sent. Messages that may
    /// overtake others arrive concurrently on a second stream. A stream is not read again until
    /// this call returns, which applies backpressure to the sender.
    async fn deliver(&self, from: NodeId, messages: Vec<Bytes>);

    /// The id of this process's universe, or an empty string until it joins one. Requests for
    /// another universe are answered with `NotLeader`, because a server of that universe may have
    /// had this address before.
    fn cluster(&self) -> String {
        String::new()
    }

    /// The universe level, as far as this process knows. Data may be written up to this level (E2).
    /// Programs that can read only lower levels are refused, because they might receive data that
    /// they cannot read.
    fn level(&self) -> u32 {
        OLDEST
    }

    /// Decides whether to accept a link from a node. Called after its universe and versions have
    /// been checked.
    ///
    /// # Errors
    /// Returns a reason that is worded to make sense in either node's log.
    fn hello(&self, hello: &Hello) -> Result<(), String> {
        let _ = hello;
        Ok(())
    }

    /// Reports that a connection has ended. These clients had read under locks through it (X25).
    fn disconnected(&self, clients: Vec<u64>) {
        let _ = clients;
    }

    /// Compacts this process's disk, and returns its size before and after, in bytes. The future is
    /// dropped when the caller gives up.
    async fn compact(&self) -> Result<(u64, u64), Error> {
        Err(Error::FailedPrecondition("this server cannot compact its disk".into()))
    }
}

/// A running server. Dropping it without [`shutdown`](Self::shutdown) stops accepting connections
/// and closes the open ones immediately.
pub struct Server {
    address: SocketAddr,
    /// Tells the server to stop accepting connections. Each task that serves a connection holds a
    /// receiver, so the channel closes when the last connection has ended.
    stop: watch::Sender<bool>,
    /// Tells the server to close the remaining connections without waiting for their calls.
    cut: watch::Sender<bool>,
    accepting: JoinHandle<()>,
}

impl Server {
    /// Starts serving on a listener, using the current Tokio runtime. `links` receives incoming
    /// links, and `handler` receives everything else.
    ///
    /// # Errors
    /// Fails if the listener has no address.
    pub fn listen(
        listener: TcpListener,
        security: Security,
        handler: Arc<dyn Backend>,
        links: Links,
        limit: Arc<ConnectionLimit>,
    ) -> io::Result<Server> {
        let address = listener.local_addr()?;
        let stop = watch::Sender::new(false);
        let cut = watch::Sender::new(false);
        let (accepted, accepting) =
            accept(listener, security, Plaintext::Grpc, certified(), limit, cut.subscribe());
        let size = MESSAGE_BYTES_MAX + ENVELOPE_BYTES;
        let service = Arc::new(Service { handler: handler.clone(), links: links.clone() });
        let services = Dispatch {
            meridian: MeridianServer::from_arc(service.clone())
                .max_decoding_message_size(size)
                .max_encoding_message_size(size),
            disk: crate::disk::service(handler.clone()),
            questions: crate::question::service(handler),
        };
        let open = stop.subscribe();
        let without_frames = ReceiverStream::new(accepted).filter_map(move |accepted| {
            let protocol = accepted.as_ref().map_or(Protocol::Http, Accepted::protocol);
            ready(match (protocol, accepted) {
                (Protocol::Calls, Ok(connection)) => {
                    tokio::spawn(calls::serve(connection, service.clone(), open.clone()));
                    None
                }
                (Protocol::Link, Ok(connection)) => {
                    tokio::spawn(links::serve(connection, links.clone(), open.clone()));
                    None
                }
                (_, accepted) => Some(accepted),
            })
        });
        let mut stopped = stop.subscribe();
        let open = stop.subscribe();
        let serving = tonic::transport::Server::builder()
            .http2_keepalive_interval(Some(PING_EVERY))
            .http2_keepalive_timeout(Some(PING_ANSWER))
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_concurrent_streams(CALLS_MAX as u32)
            // Raise this limit, because callers often cancel calls before the server has read them.
            .http2_max_pending_accept_reset_streams(Some(CALLS_MAX))
            .serve_with_incoming_shutdown(services, without_frames, async move {
                let _ = stopped.wait_for(|stop| *stop).await; // an error also means stop
            });
        tokio::spawn(async move {
            if let Err(error) = serving.await {
                tracing::error!(%error, "the gRPC server failed");
            }
            drop(open);
        });
        Ok(Server { address, stop, cut, accepting })
    }

    /// The address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Stops accepting connections, and waits up to `within` for calls in progress. Then closes the
    /// remaining connections. Open links count as calls, so call [`Links::close`] first.
    pub async fn shutdown(mut self, within: Duration) {
        self.stop.send_replace(true);
        // An error means that the task panicked, in which case it has also finished.
        let _ = (&mut self.accepting).await;
        if timeout(within, self.stop.closed()).await.is_err() {
            self.cut.send_replace(true);
            if timeout(CLOSE_TIMEOUT, self.stop.closed()).await.is_err() {
                tracing::warn!("some connections did not close in time");
            }
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop.send_replace(true);
        self.cut.send_replace(true);
    }
}

/// Executes requests, and implements the three methods of the gRPC service.
pub(crate) struct Service {
    handler: Arc<dyn Backend>,
    links: Links,
}

#[async_trait]
impl Meridian for Service {
    type LinkStream = futures::stream::Empty<Result<Frame, Status>>;

    /// Only old programs open links over gRPC. They show the reason in their log.
    async fn link(
        &self,
        _: tonic::Request<Streaming<Frame>>,
    ) -> Result<Response<Self::LinkStream>, Status> {
        Err(Status::failed_precondition(too_old("the connecting server")))
    }

    async fn ask(&self, request: tonic::Request<Envelope>) -> Result<Response<Envelope>, Status> {
        self.call_by_grpc(Procedure::Ask, request).await
    }

    async fn control(
        &self,
        request: tonic::Request<Envelope>,
    ) -> Result<Response<Envelope>, Status> {
        self.call_by_grpc(Procedure::Control, request).await
    }
}

impl Service {
    async fn call_by_grpc(
        &self,
        procedure: Procedure,
        request: tonic::Request<Envelope>,
    ) -> Result<Response<Envelope>, Status> {
        let caller = caller(&request)?.clone();
        let within = deadline(request.metadata());
        self.call(procedure, &caller, request.into_inner(), within, None).await.map(Response::new)
    }

    /// Tells the handler whose connection has ended.
    pub fn disconnected(&self, lockers: &Lockers) {
        let clients = Vec::from_iter(std::mem::take(&mut *lockers.lock()));
        if !clients.is_empty() {
            self.handler.disconnected(clients);
        }
    }

    /// Executes a request and returns the reply. `within` is the caller's timeout, if any.
    ///
    /// # Errors
    /// Fails without executing the request if it is invalid, or if the caller is too old for this
    /// universe.
    pub async fn call(
        &self,
        procedure: Procedure,
        caller: &Caller,
        envelope: Envelope,
        within: Option<Duration>,
        lockers: Option<&Lockers>,
    ) -> Result<Envelope, Status> {
        match procedure {
            Procedure::Ask => self.execute(caller, envelope, within, lockers).await,
            Procedure::Control => self.execute_control(caller, envelope).await,
        }
    }

    async fn execute(
        &self,
        caller: &Caller,
        envelope: Envelope,
        within: Option<Duration>,
        lockers: Option<&Lockers>,
    ) -> Result<Envelope, Status> {
        let (call, encoder) = self.open(&envelope, Call::decode)?;
        if let Some(refusal) = self.refusal(caller) {
            return Ok(encoder.encode::<Reply>(&Err(refused(refusal))));
        }
        if self.is_foreign(&envelope) {
            return Ok(encoder.wrong_universe::<Reply>());
        }
        let call = match call {
            Ok(call) => call,
            Err(unfit) => return Ok(encoder.encode::<Reply>(&Err(unfit))),
        };
        if let Err(refusal) = self.handler.permit(caller, Asked::Call(&call)).await {
            return Ok(encoder.encode::<Reply>(&Err(refusal)));
        }
        if let (Some(lockers), Operation::Read(read)) = (lockers, &call.operation)
            && let mut lockers = lockers.lock()
            && lockers.len() < LOCKERS_MAX
        {
            lockers.insert(read.txn.client);
        }
        let group = call.group;
        let began = Instant::now();
        let answer = self.handler.serve(call, within).await;
        let traceparent = &envelope.traceparent;
        if trace::is_valid(traceparent) {
            let took_us = began.elapsed().as_micros() as u64;
            tracing::debug!(traceparent, %group, took_us, "answered a traced request");
        }
        Ok(encoder.encode(&answer))
    }

    async fn execute_control(
        &self,
        caller: &Caller,
        envelope: Envelope,
    ) -> Result<Envelope, Status> {
        let (operation, encoder) = self.open(&envelope, NodeOperation::decode)?;
        let is_from_a_node =
            matches!(&operation, NodeOperation::Control(request) if is_from_a_node(request));
        if let Some(refusal) = self.refusal(caller).filter(|_| !is_from_a_node) {
            return Ok(encoder.encode::<ControlReply>(&Err(refused(refusal))));
        }
        if self.is_foreign(&envelope) {
            return Ok(encoder.wrong_universe::<ControlReply>());
        }
        let request = match operation {
            NodeOperation::Control(request) => request,
            NodeOperation::Readiness => {
                return Ok(
                    encoder.encode(&self.readiness(caller).await.map(Readiness::into_message))
                );
            }
        };
        if let Err(reason) = check_sender(caller, &request) {
            tracing::warn!(peer = %caller.address(), "order refused: {reason}");
            let refused = Err(Error::FailedPrecondition(reason));
            return Ok(encoder.encode::<ControlReply>(&refused));
        }
        if let Err(refusal) = self.handler.permit(caller, Asked::Control(&request)).await {
            return Ok(encoder.encode::<ControlReply>(&Err(refusal)));
        }
        let caller = caller.clone().speaking(speaks(&envelope));
        Ok(encoder.encode(&self.handler.control(caller, request).await))
    }

    async fn readiness(&self, caller: &Caller) -> Result<Readiness, Error> {
        self.handler.permit(caller, Asked::Readiness).await?;
        self.handler.readiness().await
    }

    /// Decodes a request. Also returns the encoder for its reply.
    fn open<T>(
        &self,
        envelope: &Envelope,
        decode: fn(&[u8]) -> Result<T, CodecError>,
    ) -> Result<(T, ReplyEncoder), Status> {
        let ours = self.links.hello().versions;
        let (universe, theirs) = (self.handler.level(), speaks(envelope));
        if theirs < ours.min {
            return Err(Status::failed_precondition(too_old("the calling program")));
        }
        let request = open_with(envelope, ours, decode)?;
        if theirs < universe && !self.is_foreign(envelope) {
            return Err(Status::failed_precondition(format!(
                "this universe has data of level {universe}, and the caller reads up to {theirs}: upgrade \
                 the caller"
            )));
        }
        Ok((request, ReplyEncoder { level: envelope.version.max(ours.min), ours }))
    }

    /// The reason to refuse a caller whose connection is over the limit.
    fn refusal<'c>(&self, caller: &'c Caller) -> Option<&'c ExcessConnection> {
        let refusal = caller.refusal()?;
        if self.handler.is_administrator(caller) {
            refusal.keep_open();
            return None;
        }
        Some(refusal)
    }

    fn is_foreign(&self, envelope: &Envelope) -> bool {
        let theirs = &envelope.cluster;
        let ours = self.handler.cluster();
        !theirs.is_empty() && !ours.is_empty() && *theirs != ours
    }
}

/// Encodes replies at the request's level.
struct ReplyEncoder {
    level: u32,
    ours: Versions,
}

impl ReplyEncoder {
    /// The reply to a request meant for another universe. It tells the caller that the request was
    /// not executed, so it can try another node.
    fn wrong_universe<T: Encoded>(&self) -> Envelope {
        self.encode::<T>(&Err(Error::NotLeader { hint: None }))
    }

    /// Encodes a reply. If it is too large, or the caller could not read it, encodes an error
    /// instead.
    fn encode<T: Encoded>(&self, answer: &Result<T, Error>) -> Envelope {
        seal(answer, self.level, self.ours).unwrap_or_else(|why| {
            let reason = match why {
                SealError::TooLarge(length) => format!(
                    "the answer has {length} bytes, one may have {MESSAGE_BYTES_MAX}: ask for less"
                ),
                // Level 8 has the same refusal under another name.
                SealError::TooNew(_) if let Err(Error::DiskFull(reason)) = answer => reason.clone(),
                SealError::TooNew(why) => format!("the answer cannot be sent: {why}"),
            };
            let refusal = Err::<T, Error>(Error::FailedPrecondition(reason));
            seal(&refusal, self.level, self.ours).expect("a refusal is small, and has no new forms")
        })
    }
}

/// The error returned to a client that is over the connection limit.
fn refused(refusal: &ExcessConnection) -> Error {
    Error::ResourceExhausted(refusal.reason.clone())
}

/// Whether a request is one that a node sends about itself: a join or a heartbeat. A server with
/// too many connections still accepts these requests, so that nodes stay in contact with the
/// universe.
fn is_from_a_node(request: &ControlRequest) -> bool {
    matches!(request, ControlRequest::Join(_) | ControlRequest::Heartbeat(_))
}

/// Checks that a node acts only for itself, according to its certificate.
fn check_sender(caller: &Caller, request: &ControlRequest) -> Result<(), String> {
    match request {
        ControlRequest::Join(join) => caller.may_speak_as(join.info.node),
        ControlRequest::Heartbeat(heartbeat) => caller.may_speak_as(heartbeat.node),
        _ => Ok(()),
    }
}

pub(crate) fn caller<T>(request: &tonic::Request<T>) -> Result<&Caller, Status> {
    let caller = request.extensions().get::<Caller>();
    caller.ok_or_else(|| Status::internal("a connection without a caller"))
}

/// Parses the caller's timeout from `grpc-timeout`, which has at most eight digits and a unit.
fn deadline(metadata: &MetadataMap) -> Option<Duration> {
    let text = metadata.get("grpc-timeout")?.to_str().ok()?;
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let number: u64 = digits.parse().ok().filter(|_| digits.len() <= 8)?;
    Some(match unit {
        "H" => Duration::from_secs(number * 3_600),
        "M" => Duration::from_secs(number * 60),
        "S" => Duration::from_secs(number),
        "m" => Duration::from_millis(number),
        "u" => Duration::from_micros(number),
        "n" => Duration::from_nanos(number),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::open;

    #[test]
    fn deadlines_are_read_in_every_unit() {
        let read = |text: &str| {
            let mut metadata = MetadataMap::new();
            metadata.insert("grpc-timeout", text.parse().expect("ASCII"));
            deadline(&metadata)
        };
        assert_eq!(read("2S"), Some(Duration::from_secs(2)));
        assert_eq!(read("1H"), Some(Duration::from_secs(3_600)));
        assert_eq!(read("3M"), Some(Duration::from_secs(180)));
        assert_eq!(read("99999999n"), Some(Duration::from_nanos(99_999_999)));
        assert_eq!(read("1500000u"), Some(Duration::from_millis(1_500)));
        for text in ["", "S", "2", "2x", "999999999S", "-2S"] {
            assert_eq!(read(text), None, "{text:?}");
        }
        assert_eq!(deadline(&MetadataMap::new()), None);
    }

    #[test]
    fn an_answer_that_is_too_large_becomes_a_refusal() {
        let answer = Ok(ControlReply::Locks("x".repeat(MESSAGE_BYTES_MAX)));
        let encoder = ReplyEncoder { level: OLDEST, ours: Versions::OURS };
        let answer: Result<ControlReply, Error> =
            open(&encoder.encode(&answer), Versions::OURS).expect("sealed");
        assert!(
            matches!(answer, Err(Error::FailedPrecondition(reason)) if reason.contains("bytes"))
        );
    }
}
