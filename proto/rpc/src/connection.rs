//! Connections for calls: one for each [`Target`], opened on the first call to that target. A
//! connection carries frames (`calls.rs`). Larger requests use gRPC on a second connection.
//!
//! An unreachable node costs one attempt of at most [`DIAL_WITHIN`], not one per call. Concurrent
//! calls wait for the same attempt. After a failure, calls fail immediately until the next attempt
//! is due.
//!
//! Control requests measure the round trip to their target. If it is distant, they and its
//! connection attempts get three round trips beyond their time limits.
//!
//! ## Levels
//! Every reply announces the newest level that the server reads (E2). If a request
//! needs more than the open connection has announced, the call first asks the server for the time.
//! So any request can be the first on a connection.
//!
//! ## What a failure means
//! A caller must know whether its request may have been executed (X9, X11):
//!
//! | what happened | [`call_group`](Connections::call_group), [`control`](Connections::control) | [`send`](Connections::send) |
//! |---|---|---|
//! | no connection, or it broke before the request was sent | [`CallError::Unreachable`]: not executed | `NotLeader { hint: None }`: ask another node |
//! | the node replied with an error | [`CallError::Refused`] | that error |
//! | the request's version or size is invalid | [`CallError::Refused`]: not executed | that error |
//! | the connection broke later, the time limit passed, or any other failure | [`CallError::Lost`]: unknown | `None` |

use crate::calls::{Client, Procedure, fits};
use crate::delays;
use crate::dial::{ConnectionState, Dialled, NotSent, Target, dial_for_calls};
use crate::envelope::{MESSAGE_BYTES_MAX, SealError, open, seal, speaks};
use crate::faults::Faults;
use crate::hello::Versions;
use crate::security::Security;
use crate::trace::{self, TraceContext};
use crate::wire::Envelope;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::Error;
use proto::control::{ControlReply, ControlRequest};
use proto::level::{Encoded, TooNew};
use proto::operation::{Call, NodeOperation, Readiness};
use proto::request::Reply;
use proto::round_trip::{FAR, RoundTrip};
use proto::universe::UniverseMap;
use rand::{RngExt, SeedableRng};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::error::Error as _;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use thiserror::Error;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};
use truetime::SeededRng;
use truetime::Timestamp;

/// The timeout for one connection attempt. TCP, TLS and the greeting each take a round trip.
pub const DIAL_WITHIN: Duration = Duration::from_secs(2);
/// The backoff after a failed connection attempt has a ceiling that grows from `PAUSE_MIN` to
/// `PAUSE_MAX`. The actual delay is random, between half the ceiling and the ceiling.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// Once `TARGETS_MAX` targets are stored, those without an open connection are evicted before a new
/// one is added.
const TARGETS_MAX: usize = 1_000;

/// Why a call did not succeed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CallError {
    /// The request was not executed: there was no connection, or the server was stopping.
    #[error("cannot reach {to}: {reason}")]
    Unreachable {
        /// The server to which the request was addressed.
        to: Target,
        /// A human-readable reason.
        reason: String,
    },
    /// No reply arrived. The request may have been sent and executed.
    #[error("no reply from {to}: {reason}")]
    Lost {
        /// The server to which the request was addressed.
        to: Target,
        /// A human-readable reason.
        reason: String,
    },
    /// The server replied with an error, or the request is too large or too new for the server.
    #[error(transparent)]
    Refused(#[from] Error),
}

impl From<CallError> for Error {
    /// Returns `NotLeader` without a hint if the request was not executed, and `DeadlineExceeded`
    /// if the request may have been executed. The router reports a missing reply in the same way.
    fn from(error: CallError) -> Error {
        match error {
            CallError::Unreachable { .. } => Error::NotLeader { hint: None },
            CallError::Lost { .. } => Error::DeadlineExceeded(error.to_string()),
            CallError::Refused(error) => error,
        }
    }
}

/// Connections to servers. Clones share the connections, which close when the last clone is
/// dropped.
#[derive(Clone)]
pub struct Connections {
    inner: Arc<Inner>,
}

struct Inner {
    security: Security,
    /// The versions that this process supports.
    versions: Versions,
    /// This process's universe, once it is known.
    cluster: OnceLock<String>,
    trace_context: OnceLock<TraceContext>,
    /// See [`Connections::vet_with`].
    vet: OnceLock<Vet>,
    /// The runtime that serves the connections, if it is not that of the first caller.
    runtime: OnceLock<Handle>,
    faults: Arc<Faults>,
    targets: Targets,
    /// The connections for requests that are too large for a frame.
    large: Targets,
    /// Adds jitter to the backoff, so that processes do not all reconnect at the same time.
    rng: Mutex<SeededRng>,
    /// The origin of the times in [`Entry::round_trip`].
    created: Instant,
}

/// Decides by a server's map whether its groups may get requests.
type Vet = Box<dyn Fn(&UniverseMap) -> Result<(), Error> + Send + Sync>;

type Targets = Mutex<BTreeMap<Target, Arc<Entry>>>;

/// The connection to one target.
#[derive(Default)]
struct Entry {
    /// Whether the connection is for requests that are too large for a frame.
    is_for_large: bool,
    state: Mutex<State>,
    /// This outlasts a connection.
    round_trip: Mutex<RoundTrip>,
}

#[derive(Default)]
struct State {
    connection: Connection,
    /// The number of consecutive failed connection attempts.
    failures: u32,
    /// The newest level that the server can read, as announced on this connection, or 0 if unknown.
    /// Always 0 on the connection for large requests.
    speaks: u32,
    /// The last connection whose server has passed [`Connections::vet_with`].
    vetted: Option<ConnectionState>,
}

#[derive(Default)]
enum Connection {
    #[default]
    None,
    /// A connection attempt is in progress. The receiver gets the result.
    Dialling(watch::Receiver<Option<Result<Dialled<Client>, String>>>),
    Up(Dialled<Client>),
    /// The last connection attempt failed. The next one does not start before `until`.
    Down {
        until: Instant,
        reason: String,
    },
}

impl Connections {
    /// Creates an empty set of connections. The injected `faults` apply only to targets that name a
    /// node, not to plain addresses.
    pub fn new(security: Security, faults: Arc<Faults>, seed: u64) -> Connections {
        Connections::speaking(Versions::OURS, security, faults, seed)
    }

    /// Like [`new`](Self::new), for a program that supports different encoding versions. Used by
    /// upgrade tests.
    pub fn speaking(
        versions: Versions,
        security: Security,
        faults: Arc<Faults>,
        seed: u64,
    ) -> Connections {
        let targets = Mutex::default();
        let large = Mutex::default();
        let cluster = OnceLock::new();
        let rng = Mutex::new(SeededRng::seed_from_u64(seed));
        let trace_context = OnceLock::new();
        let runtime = OnceLock::new();
        let inner = Inner {
            security,
            versions,
            cluster,
            trace_context,
            vet: OnceLock::new(),
            runtime,
            faults,
            targets,
            large,
            rng,
            created: Instant::now(),
        };
        Connections { inner: Arc::new(inner) }
    }

    /// The newest level that a server can read, as announced in its last reply, or 0 if unknown.
    /// The level is unknown after the connection has broken, because another program may have
    /// replaced the server.
    pub fn speaks(&self, to: &Target) -> u32 {
        let Some(entry) = self.inner.targets.lock().get(to).cloned() else { return 0 };
        let state = entry.state.lock();
        match &state.connection {
            Connection::Up(dialled) if dialled.state.broken().is_some() => 0,
            _ => state.speaks,
        }
    }

    /// Restricts requests to servers in the given universe. The universe cannot be changed later.
    pub fn belong_to(&self, cluster: &str) {
        let _ = self.inner.cluster.set(cluster.to_owned());
    }

    /// Shows `vet` the server's map before the first request to a group on each connection. The server
    /// may have restarted with other settings. Only the first call has an effect.
    pub fn vet_with(
        &self,
        vet: impl Fn(&UniverseMap) -> Result<(), Error> + Send + Sync + 'static,
    ) {
        let _ = self.inner.vet.set(Box::new(vet));
    }

    /// Serves all later connections on `runtime`. Otherwise each connection runs on the runtime of
    /// the call that opens it, and stalls for all callers while that runtime is busy.
    pub fn run_on(&self, runtime: Handle) {
        let _ = self.inner.runtime.set(runtime);
    }

    /// Attaches a trace context to group requests. `context` is called in the caller's span each
    /// time a request is sent. It can be set only once.
    pub fn trace_with(&self, context: TraceContext) {
        let _ = self.inner.trace_context.set(context);
    }

    /// Sends a call to a group's replica on a node. Returns `None` as soon as it is known that no
    /// reply will arrive. The call may then have been executed (X9).
    pub fn send(
        &self,
        to: &Target,
        call: Call,
        within: Duration,
    ) -> BoxFuture<'static, Option<Result<Reply, Error>>> {
        self.ask_group(to, &call.into_message(), within).map(unless_lost).boxed()
    }

    /// Like [`send`](Self::send), but reports a missing reply as an error.
    ///
    /// # Errors
    /// See [`CallError`]. Returns [`CallError::Lost`] if `within` elapses.
    pub fn call_group(
        &self,
        to: &Target,
        call: Call,
        within: Duration,
    ) -> BoxFuture<'static, Result<Reply, CallError>> {
        self.ask_group(to, &call.into_message(), within).boxed()
    }

    /// Asks a node whether it can replace another one.
    ///
    /// # Errors
    /// As for [`control`](Self::control).
    pub async fn readiness(&self, to: &Target, within: Duration) -> Result<Readiness, CallError> {
        let request = NodeOperation::Readiness.into_message();
        let answer = match self.control(to, &request, within).await {
            Ok(reply) => Ok(reply),
            Err(CallError::Refused(error)) => Err(error),
            Err(error) => return Err(error),
        };
        Ok(Readiness::from_message(answer)?)
    }

    fn ask_group<W: Encoded>(
        &self,
        to: &Target,
        request: &W,
        within: Duration,
    ) -> impl Future<Output = Result<Reply, CallError>> + use<W> {
        let traceparent = self.inner.traceparent();
        let sealed = self.inner.seal(request).map(|envelope| Envelope { traceparent, ..envelope });
        let needs = request.level();
        self.clone().call(Procedure::Ask, to.clone(), sealed, needs, within)
    }

    /// Sends a control request.
    ///
    /// # Errors
    /// See [`CallError`]. Returns [`CallError::Lost`] if `within` elapses. A distant target gets
    /// three round trips more.
    pub fn control(
        &self,
        to: &Target,
        request: &ControlRequest,
        within: Duration,
    ) -> BoxFuture<'static, Result<ControlReply, CallError>> {
        let needs = request.level();
        let (inner, entry) = (self.inner.clone(), self.inner.entry(to, false));
        let (sealed, within) = (inner.seal(request), within.saturating_add(entry.extra_time()));
        let call = self.clone().call(Procedure::Control, to.clone(), sealed, needs, within);
        let to = to.clone();
        async move {
            let sent = Instant::now();
            let reply = call.await?;
            // Without TLS, nothing else tells that another node has taken the address.
            if let ControlReply::Node(report) = &reply
                && to.node.is_some_and(|node| node != report.node)
            {
                return Err(CallError::Unreachable {
                    to,
                    reason: format!("{} listens there", report.node),
                });
            }
            let now_us = u64::try_from(inner.created.elapsed().as_micros()).unwrap_or(u64::MAX);
            entry.round_trip.lock().record(sent.elapsed(), Timestamp::from_micros(now_us));
            Ok(reply)
        }
        .boxed()
    }

    async fn call<T: DeserializeOwned>(
        self,
        procedure: Procedure,
        to: Target,
        sealed: Result<Envelope, SealError>,
        needs: u32,
        within: Duration,
    ) -> Result<T, CallError> {
        let mut envelope = sealed.map_err(|why| unsent(&to, why))?;
        let until = Instant::now() + within;
        let call = async {
            match to.node.map_or(Some(Duration::ZERO), |node| self.inner.faults.call(node)) {
                Some(delay) if delay.is_zero() => {}
                Some(delay) => sleep(delay).await,
                None => std::future::pending().await,
            }
            envelope.version = self.level_for(&to, needs, until).await?;
            delays::travel(to.node).await;
            let answer = self.deliver(procedure, &to, &envelope, until).await;
            delays::travel(to.node).await;
            answer
        };
        let answer = timeout(within, call).await.unwrap_or_else(|_| {
            Err(CallError::Lost {
                to: to.clone(),
                reason: format!("no reply within {} ms", within.as_millis()),
            })
        })?;
        let versions = self.inner.versions;
        let answer: Result<T, Error> = open(&answer, versions).map_err(|status| {
            CallError::Lost { to, reason: format!("its reply is invalid: {}", status.message()) }
        })?;
        Ok(answer?)
    }

    /// Returns the newest level that both programs read. Asks the server, unless the announced
    /// level is enough for the call.
    async fn level_for(&self, to: &Target, needs: u32, until: Instant) -> Result<u32, CallError> {
        let Versions { min, max } = self.inner.versions;
        let mut level = self.speaks(to).clamp(min, max);
        if level < needs.min(max) {
            let question = self.inner.seal(&ControlRequest::Now);
            let question = Envelope { version: level, ..question.map_err(|why| unsent(to, why))? };
            let answer = self.deliver(Procedure::Control, to, &question, until).await;
            let answer = answer.map_err(|error| match error {
                // Only the question was sent, so the request was not executed.
                CallError::Lost { to, reason } => CallError::Unreachable { to, reason },
                error => error,
            })?;
            level = speaks(&answer).clamp(min, max);
        }
        if level < needs {
            let why = TooNew { needs, reads: level };
            return Err(unsent(to, SealError::TooNew(why)));
        }
        Ok(level)
    }

    /// Asks for the map on this connection. After a failure, the caller's request is still unsent.
    async fn map_of(
        &self,
        dialled: &mut Dialled<Client>,
        to: &Target,
        until: Instant,
    ) -> Result<Box<UniverseMap>, CallError> {
        let unreachable =
            |reason: &str| CallError::Unreachable { to: to.clone(), reason: reason.into() };
        let question = self.inner.seal(&ControlRequest::Map).map_err(|why| unsent(to, why))?;
        let Versions { min, max } = self.inner.versions;
        let question = Envelope { version: self.speaks(to).clamp(min, max), ..question };
        let answer = dialled.client.call(Procedure::Control, question, until).await;
        let answer =
            answer.map_err(|status| match call_error(to, &status, dialled.state.broken()) {
                CallError::Lost { reason, .. } => unreachable(&reason),
                error => error,
            })?;
        match open::<Result<ControlReply, Error>>(&answer, self.inner.versions) {
            Ok(Ok(ControlReply::Map(map))) => Ok(map),
            Ok(Err(error)) => Err(error.into()),
            _ => Err(unreachable("it has sent no map")),
        }
    }

    /// Sends a request. If the connection was already closed or the server was stopping, the
    /// request was not executed. In that case, opens a new connection and tries once more.
    async fn deliver(
        &self,
        procedure: Procedure,
        to: &Target,
        envelope: &Envelope,
        until: Instant,
    ) -> Result<Envelope, CallError> {
        let unreachable = |reason| CallError::Unreachable { to: to.clone(), reason };
        let entry = self.inner.entry(to, !fits(envelope));
        for _ in 0..2 {
            let mut dialled = self.inner.connected(&entry, to).await.map_err(unreachable)?;
            if let (Procedure::Ask, Some(vet)) = (procedure, self.inner.vet.get())
                && !entry.state.lock().vetted.as_ref().is_some_and(|of| of.is_same(&dialled.state))
            {
                match Box::pin(self.map_of(&mut dialled, to, until)).await {
                    Ok(map) => vet(&map)?,
                    Err(_) if dialled.state.broken().is_some() => {
                        entry.remove(&dialled);
                        continue;
                    }
                    Err(error) => return Err(error),
                }
                entry.state.lock().vetted = Some(dialled.state.clone());
            }
            match dialled.client.call(procedure, envelope.clone(), until).await {
                Ok(answer) => {
                    let small =
                        if entry.is_for_large { self.inner.entry(to, false) } else { entry };
                    small.state.lock().speaks = speaks(&answer);
                    return Ok(answer);
                }
                Err(status) if was_not_sent(&status) => entry.remove(&dialled),
                Err(status) => {
                    let reason = dialled.state.broken();
                    if reason.is_some() {
                        entry.remove(&dialled);
                    }
                    return Err(call_error(to, &status, reason));
                }
            }
        }
        Err(unreachable("the connection broke repeatedly".into()))
    }
}

/// Returns the reply or the error, or `None` if the request may have been executed without a reply.
fn unless_lost(answer: Result<Reply, CallError>) -> Option<Result<Reply, Error>> {
    match answer {
        Err(CallError::Lost { .. }) => None,
        answer => Some(answer.map_err(Error::from)),
    }
}

/// The error for a request that cannot be sent to a server.
fn unsent(to: &Target, why: SealError) -> CallError {
    CallError::Refused(match why {
        SealError::TooLarge(length) => Error::InvalidArgument(format!(
            "the request has {length} bytes, one may have {MESSAGE_BYTES_MAX}: write less at once"
        )),
        SealError::TooNew(why) => Error::FailedPrecondition(format!("{to}: {why}")),
    })
}

/// Whether a status means that the request was not executed: the connection was closed before the
/// request was sent, or the server was stopping. If the request was still queued, hyper reports it
/// as canceled.
fn was_not_sent(status: &Status) -> bool {
    let mut source = status.source();
    while let Some(error) = source {
        let canceled = error.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_canceled);
        if canceled || error.is::<NotSent>() {
            return true;
        }
        source = error.source();
    }
    false
}

/// Translates a gRPC status; see the table in the [module documentation](self).
fn call_error(to: &Target, status: &Status, broken: Option<String>) -> CallError {
    let message = status.message();
    match status.code() {
        // The service returns these codes before it executes the request.
        Code::FailedPrecondition => Error::FailedPrecondition(format!("{to}: {message}")).into(),
        Code::InvalidArgument => Error::InvalidArgument(format!("{to}: {message}")).into(),
        Code::Unimplemented => {
            Error::FailedPrecondition(format!("{to} is not a Meridian server: {message}")).into()
        }
        _ => {
            CallError::Lost { to: to.clone(), reason: broken.unwrap_or_else(|| message.to_owned()) }
        }
    }
}

impl Inner {
    /// Encodes a request for this process's universe. The bytes are the same at every level that
    /// has the request, so the caller sets the envelope's level once it knows the receiver's (E2).
    fn seal<W: Encoded>(&self, request: &W) -> Result<Envelope, SealError> {
        let cluster = self.cluster.get().cloned().unwrap_or_default();
        Ok(Envelope { cluster, ..seal(request, self.versions.max, self.versions)? })
    }

    /// The current span's trace context, or an empty string if there is none.
    fn traceparent(&self) -> String {
        let context = self.trace_context.get().and_then(|context| context());
        context.filter(|context| trace::is_valid(context)).unwrap_or_default()
    }

    fn entry(&self, to: &Target, is_for_large: bool) -> Arc<Entry> {
        let mut targets = if is_for_large { self.large.lock() } else { self.targets.lock() };
        if targets.len() >= TARGETS_MAX && !targets.contains_key(to) {
            targets.retain(|_, entry| matches!(entry.state.lock().connection, Connection::Up(_)));
        }
        let new = || Arc::new(Entry { is_for_large, ..Entry::default() });
        targets.entry(to.clone()).or_insert_with(new).clone()
    }

    /// Returns the open connection to a target. If there is none, waits for a connection attempt.
    /// After a failed attempt, returns its error immediately until the next attempt is due.
    async fn connected(
        self: &Arc<Self>,
        entry: &Arc<Entry>,
        to: &Target,
    ) -> Result<Dialled<Client>, String> {
        let mut attempt = {
            let mut state = entry.state.lock();
            match &state.connection {
                Connection::Up(dialled) if dialled.state.broken().is_none() => {
                    return Ok(dialled.clone());
                }
                Connection::Down { until, reason } if Instant::now() < *until => {
                    return Err(reason.clone());
                }
                Connection::Dialling(attempt) => attempt.clone(),
                _ => {
                    let attempt = self.dial(entry.clone(), to.clone());
                    state.connection = Connection::Dialling(attempt.clone());
                    state.speaks = 0;
                    attempt
                }
            }
        };
        let outcome = attempt.wait_for(Option::is_some).await;
        let outcome = outcome.ok().and_then(|outcome| outcome.clone());
        outcome.unwrap_or_else(|| Err("the connection attempt was cancelled".into()))
    }

    /// Starts a connection attempt. It continues even if all callers have given up, and later
    /// callers use its result.
    fn dial(
        self: &Arc<Self>,
        entry: Arc<Entry>,
        to: Target,
    ) -> watch::Receiver<Option<Result<Dialled<Client>, String>>> {
        let (done, outcome) = watch::channel(None);
        let inner = self.clone();
        let runtime = self.runtime.get().cloned().unwrap_or_else(Handle::current);
        runtime.spawn(async move {
            let within = DIAL_WITHIN + inner.entry(&to, false).extra_time();
            let dialled = dial_for_calls(&to, &inner.security, entry.is_for_large, within).await;
            inner.finish(&entry, &dialled);
            done.send_replace(Some(dialled));
        });
        outcome
    }

    fn finish(&self, entry: &Entry, outcome: &Result<Dialled<Client>, String>) {
        let mut state = entry.state.lock();
        match outcome {
            Ok(dialled) => {
                let connection = Connection::Up(dialled.clone());
                *state = State { connection, ..State::default() }
            }
            Err(reason) => {
                let ceiling = (PAUSE_MIN * 2_u32.pow(state.failures.min(10))).min(PAUSE_MAX);
                let pause = ceiling.mul_f64(self.rng.lock().random_range(0.5..=1.0));
                state.failures = state.failures.saturating_add(1);
                let until = Instant::now() + pause;
                state.connection = Connection::Down { until, reason: reason.clone() };
            }
        }
    }
}

impl Entry {
    /// The time that a new connection takes if the target is distant.
    fn extra_time(&self) -> Duration {
        let round_trip = self.round_trip.lock().get();
        if round_trip < FAR { Duration::ZERO } else { 3 * round_trip }
    }

    /// Removes a broken connection, unless a new one has already replaced it.
    fn remove(&self, dialled: &Dialled<Client>) {
        let mut state = self.state.lock();
        if matches!(&state.connection, Connection::Up(held) if held.state.is_same(&dialled.state)) {
            state.connection = Connection::None;
            state.speaks = 0;
        }
    }
}

#[cfg(test)]
mod tests;
