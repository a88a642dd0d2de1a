//! HTTP pages for monitoring: liveness, readiness and metrics.
//!
//! | page | answers |
//! |---|---|
//! | `/healthz` | 200 while the shard threads answer within [`ANSWER_MAX`]; else 503 |
//! | `/readyz` | 200 while the node can take requests; 503 with the reasons otherwise |
//! | `/metrics` | everything in [`metrics`], in Prometheus' text format |
//! | `/` | a list of the pages |
//!
//! A ready node belongs to a universe and has a clock bound (T5). It knows the leader of each group
//! in which it votes, has caught up with these leaders, and holds valid leases for the groups that
//! it leads. All ports of its process are open. A node is not ready while it drains or stops, or if
//! one of its replicas has stopped applying entries (E6). Other nodes may be down as long as each
//! group has a leader, so the loss of one node does not take the whole cluster out of a load
//! balancer. Liveness requires less: a node without a clock bound or without a majority is alive,
//! and a restart would not help.
//!
//! The pages are plaintext, contain no secrets and change nothing. By default only this host can
//! reach them. Their cost is bounded: at most [`CONNECTIONS_MAX`] connections are open, and each is
//! closed after [`SILENCE_MAX`] without traffic. At most [`LOOKS_MAX`] requests at a time can wait
//! for the shard threads, which run the groups.

mod limits;
#[cfg(test)]
mod tests;

use crate::metrics;
use axum::Router;
use axum::extract::State;
use axum::http::{HeaderName, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures::future::BoxFuture;
use limits::LimitedListener;
use proto::control::NodeReport;
use proto::request::GroupStatus;
use serde::Serialize;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use truetime::Interval;

/// Maximum number of open connections. Further connections wait to be accepted.
pub const CONNECTIONS_MAX: usize = 64;
/// A connection without traffic is closed after this time. This is longer than a usual scrape
/// interval, so that scrapers can reuse connections.
pub const SILENCE_MAX: Duration = Duration::from_secs(90);
/// Maximum number of concurrent requests to the shard threads. Further requests are refused.
pub const LOOKS_MAX: usize = 4;
/// The shard threads, which run the groups, are considered stuck if they do not answer within this
/// time.
pub const ANSWER_MAX: Duration = Duration::from_secs(2);
/// How long requests in progress may keep running once shutdown begins.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// A node's self-reported health.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Health {
    /// Whether the process is responsive. If not, a restart may help.
    pub live: bool,
    /// Whether the node can take requests.
    pub ready: bool,
    /// Why the node is not ready. Empty if it is ready.
    pub reasons: Vec<String>,
}

/// The data source for the pages.
pub trait Observed: Send + Sync + 'static {
    /// Returns the node's health without blocking.
    fn health(&self) -> Health;

    /// Returns the node's state.
    fn report(&self) -> BoxFuture<'_, NodeReport>;

    /// Returns the status of the replicas on the node. The call queries every shard thread, so if
    /// it completes, none of them is stuck.
    fn groups(&self) -> BoxFuture<'_, Vec<GroupStatus>>;

    /// The node's clock interval (T1), or `None` if the clock has no bound (T5).
    fn now(&self) -> Option<Interval>;

    /// How many times this node has found a replica whose rows differ from the majority of its
    /// group. The replica may be on any node.
    fn differing(&self) -> u64 {
        0
    }

    /// Returns the number of open client and node connections, and the maximum allowed.
    fn connections(&self) -> Option<(usize, usize)> {
        None
    }

    /// Returns more lines for `/metrics`.
    fn more_metrics(&self) -> BoxFuture<'_, String> {
        Box::pin(async { String::new() })
    }
}

/// Serves the pages until `stop` completes. In-flight requests then get a short time to finish.
///
/// # Errors
/// The listener failed.
pub async fn serve(
    listener: TcpListener,
    observed: Arc<dyn Observed>,
    stop: impl Future<Output = ()> + Send + 'static,
) -> io::Result<()> {
    let (stop_sender, stop_receiver) = watch::channel(false);
    let serving = axum::serve(LimitedListener::new(listener), router(observed))
        .with_graceful_shutdown(stopped(stop_receiver))
        .into_future();
    let farewell = async {
        stop.await;
        stop_sender.send_replace(true);
        // Stop after this time even if connections are still open, so that an idle connection
        // cannot delay process exit.
        tokio::time::sleep(SHUTDOWN_TIMEOUT).await;
    };
    tokio::select! {
        ended = serving => ended,
        () = farewell => Ok(()),
    }
}

async fn stopped(mut stop: watch::Receiver<bool>) {
    // An error means that the `stop` sender was dropped. The server stops in that case too.
    let _ = stop.wait_for(|stop| *stop).await;
}

struct Pages {
    observed: Arc<dyn Observed>,
    scans: Semaphore,
}

fn router(observed: Arc<dyn Observed>) -> Router {
    let pages = Pages { observed, scans: Semaphore::new(LOOKS_MAX) };
    Router::new()
        .route("/", get(index))
        .route("/healthz", get(healthz))
        .route("/readyz", get(readyz))
        .route("/metrics", get(scrape))
        .fallback(not_found)
        .with_state(Arc::new(pages))
}

const INDEX: &str = "\
meridian: monitoring pages
  /healthz  200 while the process works, 503 otherwise
  /readyz   200 while the node can take requests, 503 with the reasons otherwise
  /metrics  metrics for Prometheus
";

async fn index() -> &'static str {
    INDEX
}

async fn not_found() -> (StatusCode, &'static str) {
    (StatusCode::NOT_FOUND, INDEX)
}

async fn healthz(State(pages): State<Arc<Pages>>) -> Response {
    let Ok(_permit) = pages.scans.try_acquire() else { return busy() };
    let mut health = pages.observed.health();
    if timeout(ANSWER_MAX, pages.observed.groups()).await.is_err() {
        health.live = false;
        health.reasons = vec![format!(
            "a thread that owns groups has not answered for {} s",
            ANSWER_MAX.as_secs()
        )];
    } else if health.live {
        // This page reports only liveness.
        health.reasons.clear();
    }
    health_page(health.live, &health)
}

async fn readyz(State(pages): State<Arc<Pages>>) -> Response {
    let health = pages.observed.health();
    health_page(health.live && health.ready, &health)
}

fn health_page(well: bool, health: &Health) -> Response {
    let status = if well { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let mut text = serde_json::to_string(health).unwrap_or_default();
    text.push('\n');
    respond(status, "application/json", text)
}

async fn scrape(State(pages): State<Arc<Pages>>) -> Response {
    let Ok(_permit) = pages.scans.try_acquire() else { return busy() };
    match metrics_of(&*pages.observed).await {
        Ok(text) => respond(StatusCode::OK, "text/plain; version=0.0.4; charset=utf-8", text),
        Err(text) => respond(StatusCode::SERVICE_UNAVAILABLE, "text/plain", text),
    }
}

/// The page `/metrics`, or the reason why there is none.
pub(crate) async fn metrics_of(observed: &dyn Observed) -> Result<String, String> {
    let reports = timeout(ANSWER_MAX, async {
        (observed.report().await, observed.groups().await, observed.more_metrics().await)
    });
    let Ok((report, groups, more)) = reports.await else {
        return Err("the threads that own groups do not answer\n".to_owned());
    };
    let mut text = metrics::render(&report, &groups, &observed.health(), observed.now());
    text += &more;
    text += &metrics::differing(observed.differing());
    if let Some((open, max)) = observed.connections() {
        text.push_str(&metrics::connections(open, max));
    }
    Ok(text)
}

fn busy() -> Response {
    let text = "too many concurrent requests; try again\n";
    (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "1")], text).into_response()
}

fn respond(status: StatusCode, kind: &'static str, text: String) -> Response {
    let headers: [(HeaderName, &str); 2] =
        [(header::CONTENT_TYPE, kind), (header::CACHE_CONTROL, "no-store")];
    (status, headers, text).into_response()
}
