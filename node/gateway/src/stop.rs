//! Stops serving, so that every client gets its answer or an error that it retries.
//!
//! ```text
//!   Serving ──▶ Finishing ── no transaction is open, or the time is up ──▶ Closed
//! ```
//!
//! | call | `Finishing` | `Closed` |
//! |---|---|---|
//! | a new admin call or `BatchWrite`, or one that begins a transaction | `UNAVAILABLE` | `UNAVAILABLE` |
//! | any other new call | runs | `UNAVAILABLE` |
//! | a commit, rollback or `BatchWrite` in progress | runs | runs |
//! | any other call in progress | runs | ends with `UNAVAILABLE` |
//!
//! The remaining transactions are aborted. Their clients may learn that only when they commit, from
//! another process. So the outcomes are stored in the registry (`transactions::outcomes`).

use crate::Gateway;
use crate::kinds::CallKind;
use crate::server::{is_grpc, refuse};
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::middleware::Next;
use axum::response::Response;
use futures::future::{BoxFuture, select};
use futures::{FutureExt, Stream, StreamExt, stream};
use hyper::body::{Frame, SizeHint};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::Status;

/// How often a stopping server looks for open transactions.
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// The least time that commits in progress get, besides five round trips.
const COMMITS_WAIT_MIN: Duration = Duration::from_secs(1);
/// How long storing the outcomes may take, besides ten round trips.
const STORE_WITHIN: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Serving,
    Finishing,
    Closed,
}

/// The progress of a server's stop, and the calls that it waits for. Each such call holds a
/// receiver of `early` or `commits` until its answer is complete.
#[derive(Default)]
pub(crate) struct Stop {
    phase: watch::Sender<Phase>,
    /// The calls that began while the server was serving.
    early: watch::Sender<()>,
    /// The calls that are never cut off.
    commits: watch::Sender<()>,
}

/// The status for a call that a stopping server does not answer.
pub(crate) fn stopping() -> Status {
    Status::unavailable("The server is stopping")
}

impl Gateway {
    /// Ends all calls and transactions, and refuses new ones. Open transactions get the time
    /// `grace` to end. Commits that are then in progress get the same time again.
    pub async fn stop(&self, grace: Duration) {
        let Gateway { stop, transactions, registry, ambient, .. } = self;
        stop.phase.send_replace(Phase::Finishing);
        transactions.refuse_new();
        let finished = async {
            stop.early.closed().await;
            while transactions.has_open() {
                sleep(LOOK_EVERY).await;
            }
        };
        if timeout(grace, finished).await.is_err() {
            tracing::info!("aborting the transactions and calls that have not ended");
        }
        stop.phase.send_replace(Phase::Closed);
        // The commits in progress may wait for the locks of idle transactions.
        let committed = async {
            transactions.abort_unused().await;
            stop.commits.closed().await;
        };
        let commits_wait = grace.max(ambient.with_round_trips(COMMITS_WAIT_MIN, 5));
        if timeout(commits_wait, committed).await.is_err() {
            tracing::warn!("some commits have not ended; their clients may not learn the outcome");
        }
        let late = |_| Err(Status::deadline_exceeded("no answer in time"));
        let store_within = ambient.with_round_trips(STORE_WITHIN, 10);
        let stored = timeout(store_within, transactions.store_outcomes(registry)).await;
        if let Err(status) = stored.unwrap_or_else(late) {
            tracing::warn!("cannot store the outcomes of transactions: {}", status.message());
        }
    }
}

impl Stop {
    /// Completes when calls in progress must end.
    fn closed(&self) -> BoxFuture<'static, ()> {
        let mut phase = self.phase.subscribe();
        async move {
            if phase.wait_for(|phase| *phase == Phase::Closed).await.is_err() {
                std::future::pending().await // the gateway was dropped without a stop
            }
        }
        .boxed()
    }

    /// Ends a stream of messages with `UNAVAILABLE` when calls in progress must end, or with the
    /// status from `revoked` if that comes first.
    pub fn cut<M, S>(
        &self,
        messages: S,
        revoked: BoxFuture<'static, Status>,
    ) -> impl Stream<Item = Result<M, Status>> + use<M, S>
    where
        S: Stream<Item = Result<M, Status>> + Unpin,
    {
        let ends =
            select(self.closed().map(|()| stopping()), revoked).map(|end| end.factor_first().0);
        stream::unfold(Some((messages, ends)), |state| async move {
            let (mut messages, mut closed) = state?;
            tokio::select! {
                biased;
                status = &mut closed => Some((Err(status), None)),
                message = messages.next() => Some((message?, Some((messages, closed)))),
            }
        })
        .fuse()
    }
}

/// Admits, refuses or cuts off a call; see the [module documentation](self).
pub(crate) async fn guard(State(stop): State<Arc<Stop>>, request: Request, next: Next) -> Response {
    let kind = CallKind::of(&request);
    let is_grpc = is_grpc(request.headers());
    let commits = matches!(kind, CallKind::End | CallKind::BatchWrite);
    // Count the call before reading the phase, so that a stop either waits for it or refuses it.
    let early = stop.early.subscribe();
    let commit = commits.then(|| stop.commits.subscribe());
    let phase = *stop.phase.borrow();
    let early = match (phase, kind) {
        (Phase::Serving, _) => Some(early),
        (Phase::Closed, _) | (Phase::Finishing, CallKind::Admin | CallKind::BatchWrite) => {
            return refuse(is_grpc, stopping());
        }
        (Phase::Finishing, _) => {
            drop(early);
            None
        }
    };
    let mut closed = stop.closed();
    let response = tokio::select! {
        biased;
        response = next.run(request) => response,
        () = &mut closed, if !commits => return refuse(is_grpc, stopping()),
    };
    // A JSON stream has its error in the text, so `rest` cuts it off.
    let closed = (is_grpc && !commits).then(|| closed.map(|()| stopping()).boxed());
    response.map(|body| Body::new(Answer { body, closed, _counted: [early, commit] }))
}

/// Ends the body of a gRPC response with the status from `end`, if that completes first.
pub(crate) fn cut_off(response: Response, end: BoxFuture<'static, Status>) -> Response {
    response.map(|body| Body::new(Answer { body, closed: Some(end), _counted: [None, None] }))
}

/// The body of an answer, which keeps its call counted.
struct Answer {
    body: Body,
    /// If this completes before the gRPC status is sent, it gives the status.
    closed: Option<BoxFuture<'static, Status>>,
    _counted: [Option<watch::Receiver<()>>; 2],
}

impl HttpBody for Answer {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if let Some(Poll::Ready(status)) = self.closed.as_mut().map(|closed| closed.poll_unpin(cx))
        {
            self.closed = None;
            self.body = Body::empty();
            let mut trailers = HeaderMap::new();
            let added = status.add_header(&mut trailers).map_err(axum::Error::new);
            return Poll::Ready(Some(added.map(|()| Frame::trailers(trailers))));
        }
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if !matches!(&frame, Some(Ok(frame)) if frame.is_data()) {
            self.closed = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
