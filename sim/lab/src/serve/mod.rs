//! `meridian lab serve`: serves the [page] to this machine, and runs its scenarios.

use crate::scenario::{Files, no_files};
use crate::{FILE_BYTES_MAX, Failure, Progress, Question, page};
use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Request};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, ORIGIN, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, TcpListener};
use std::sync::{Arc, Weak};
use tokio::sync::Semaphore;

/// JSON may write a byte as six.
const BODY_BYTES_MAX: usize = 8 * FILE_BYTES_MAX as usize;
const POLICY: &str = "default-src 'none'; script-src 'self'; connect-src 'self'; img-src data:; \
                      style-src 'self' 'unsafe-inline'; frame-ancestors 'none'; form-action 'none'; \
                      base-uri 'none'";

/// The simulations that may run at once. A page asks for one at a time.
static RUNNING: Semaphore = Semaphore::const_new(16);

/// The scenario with which the page opens, and the files that its requests may name.
pub struct Opening {
    text: Option<String>,
    files: Arc<Files>,
}

impl Opening {
    /// Checks a scenario, and keeps the files that it names. A link can bring any other scenario, so
    /// no request reads from the disk.
    pub fn new(question: Option<Question>) -> Result<Opening, Failure> {
        let Some(Question::File { path, text, files }) = question else {
            return Ok(Opening { text: None, files: Arc::new(no_files) });
        };
        let named = Arc::new(Mutex::new(BTreeMap::<String, String>::new()));
        let kept = named.clone();
        let keeping = move |name: &str| {
            files(name).inspect(|text| _ = named.lock().insert(name.into(), text.clone()))
        };
        Question::File { path, text: text.clone(), files: Arc::new(keeping) }.check(&[])?;
        let files =
            move |name: &str| kept.lock().get(name).cloned().map_or_else(|| no_files(name), Ok);
        Ok(Opening { text: Some(text), files: Arc::new(files) })
    }
}

/// Serves the page until `stop` completes.
pub fn run(
    listener: TcpListener,
    Opening { text, files }: Opening,
    stop: impl Future<Output = ()>,
) -> io::Result<()> {
    let mut routes = Router::new();
    for (name, kind, text) in page::files(text.as_deref(), None) {
        let path = format!("/{}", name.trim_end_matches("index.html"));
        routes =
            routes.route(&path, get(([(CONTENT_TYPE, format!("{kind}; charset=utf-8"))], text)));
    }
    let play = |body: Bytes| work(move |progress| Ok(page::answer(&body, files, progress)));
    let routes = routes
        .route("/play", post(play))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .layer(from_fn(guard));
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ended = runtime.block_on(async {
        tokio::select! {
            ended = axum::serve(tokio::net::TcpListener::from_std(listener)?, routes) => ended,
            () = stop => Ok(()),
        }
    });
    runtime.shutdown_background();
    ended
}

async fn guard(request: Request, next: Next) -> Response {
    let response = match check(request.method(), request.headers()) {
        Ok(()) => next.run(request).await,
        Err(reason) => (StatusCode::FORBIDDEN, reason).into_response(),
    };
    let headers = [
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (CACHE_CONTROL, "no-store"),
    ];
    (headers, response).into_response()
}

/// U16: another site's page must not reach this server, by a request or by a name that resolves to
/// loopback.
fn check(method: &Method, headers: &HeaderMap) -> Result<(), &'static str> {
    let host =
        headers.get(HOST).and_then(|host| host.to_str().ok()).filter(|host| is_loopback(host));
    let host = host.ok_or("the Host header must be localhost or a loopback address")?;
    match headers.get(ORIGIN) {
        Some(origin) if *origin == format!("http://{host}") => Ok(()),
        None if method.is_safe() => Ok(()),
        _ => Err("the Origin header must be that of this page"),
    }
}

fn is_loopback(host: &str) -> bool {
    let Ok(authority) = host.parse::<Authority>() else { return false };
    let name = authority.host().trim_matches(['[', ']']);
    let is_local = name.eq_ignore_ascii_case("localhost")
        || name.parse().is_ok_and(|address: IpAddr| address.is_loopback());
    is_local && !host.contains('@')
}

/// Stops a run when its request is dropped, as it is when the browser closes the connection.
struct Awaited(Weak<()>);

impl Progress for Awaited {
    fn begin(&self, _: u64) {}

    fn step(&self) {}

    fn stopped(&self) -> bool {
        self.0.strong_count() == 0
    }
}

/// Runs a simulation on another thread, and answers with its JSON.
async fn work(
    simulate: impl FnOnce(&dyn Progress) -> Result<String, Failure> + Send + 'static,
) -> Response {
    let Ok(permit) = RUNNING.try_acquire() else {
        return (StatusCode::TOO_MANY_REQUESTS, "too many simulations are running").into_response();
    };
    let request = Arc::new(());
    let progress = Awaited(Arc::downgrade(&request));
    let work = move || {
        let _permit = permit;
        simulate(&progress)
    };
    match tokio::task::spawn_blocking(work).await {
        Ok(Ok(json)) => ([(CONTENT_TYPE, "application/json")], json).into_response(),
        Ok(Err(Failure::Invalid(message))) => (StatusCode::BAD_REQUEST, message).into_response(),
        Ok(Err(Failure::Stopped | Failure::Unwritten(_))) | Err(_) => {
            (StatusCode::INTERNAL_SERVER_ERROR, "the simulation failed").into_response()
        }
    }
}
