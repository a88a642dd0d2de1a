//! Serves all services, as gRPC and as JSON, over network connections.

use crate::Gateway;
use crate::bodies::{self, Bodies};
use crate::convert::failure;
use crate::deadline;
use crate::faults::FaultService;
use crate::kinds::CallKind;
use crate::refused;
use crate::rest;
use crate::services::database_admin_server::DatabaseAdminServer;
use crate::services::instance_admin_server::InstanceAdminServer;
use crate::services::operations_server::OperationsServer;
use crate::services::spanner_server::SpannerServer;
use crate::stop;
use crate::users;
use crate::web_pages::{self, Origin};
use crate::work;
use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use futures::Stream;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tonic::Status;
use tonic::codec::CompressionEncoding;
use tonic::service::{InterceptorLayer, Routes};
use tonic::transport::server::{Connected, TcpIncoming};

/// Maximum message size: Cloud Spanner's limit plus some room for the envelope.
const MESSAGE_BYTES_MAX: usize = 101 << 20;
/// The interval between pings. A connection is closed if its client does not answer a ping within
/// [`PING_ANSWER`].
const PING_EVERY: Duration = Duration::from_secs(3);
const PING_ANSWER: Duration = Duration::from_secs(10);
/// Maximum number of calls per connection that the client may cancel before the server has read
/// them. If there are more, the server closes the connection.
const CANCELLED_MAX: usize = 10_000;
/// The unread bytes of one HTTP/2 connection. Each request that waits for memory takes up to 1 MiB
/// of them, and must not hold up the others.
const CONNECTION_WINDOW_BYTES: u32 = 128 << 20;

/// Creates a gRPC service with the message size limits. The service accepts gzip.
macro_rules! service {
    ($server:ident, $gateway:expr) => {
        $server::new($gateway.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
            .accept_compressed(CompressionEncoding::Gzip)
    };
}

impl Gateway {
    /// Accepts the requests that a browser sends for web pages of these origins. Requests of all
    /// other pages fail with `PERMISSION_DENIED`.
    #[must_use]
    pub fn with_origins(mut self, origins: Vec<Origin>) -> Gateway {
        Arc::make_mut(&mut self.web_pages).allowed = origins;
        self
    }

    /// Refuses JSON requests whose `Host` is a public name, unless an allowed origin has that name.
    /// Use this for a port on loopback, which such a name reaches only through DNS rebinding.
    #[must_use]
    pub fn with_local_names_only(mut self) -> Gateway {
        Arc::make_mut(&mut self.web_pages).is_local = true;
        self
    }

    /// Logs each call with the `tracing` target `requests`.
    #[must_use]
    pub fn with_request_log(self) -> Gateway {
        Gateway { logs_requests: true, ..self }
    }

    /// Runs SQL statements on another runtime, so that long ones do not delay other calls.
    #[must_use]
    pub fn with_statements_on(self, runtime: Handle) -> Gateway {
        Gateway { statements: Some(runtime), ..self }
    }

    /// Limits the total size of the large requests that are in progress.
    #[must_use]
    pub fn with_request_bytes(self, bytes: usize) -> Gateway {
        Gateway { bodies: Some(Arc::new(Bodies::new(bytes))), ..self }
    }

    /// Serves connections from a listener until `stop` completes, and then waits for calls in
    /// progress. Clients can use gRPC, or JSON over HTTP.
    ///
    /// # Errors
    /// Fails if the listener fails.
    pub async fn serve(
        &self,
        listener: TcpListener,
        stop: impl Future<Output = ()>,
    ) -> Result<(), tonic::transport::Error> {
        let connections = TcpIncoming::from(listener).with_nodelay(Some(true));
        self.serve_connections(connections, |_| None, stop).await
    }

    /// Serves connections that were accepted elsewhere, for example with TLS. `refusal` returns a
    /// reason if the server has no room for a connection, and that connection's requests then fail
    /// with `RESOURCE_EXHAUSTED`.
    ///
    /// # Errors
    /// Fails if no more connections can be accepted.
    pub async fn serve_connections<C>(
        &self,
        connections: impl Stream<Item = io::Result<C>>,
        refusal: fn(&C::ConnectInfo) -> Option<&str>,
        stop: impl Future<Output = ()>,
    ) -> Result<(), tonic::transport::Error>
    where
        C: AsyncRead + AsyncWrite + Connected + Unpin + Send + 'static,
    {
        let routes = Routes::from(with_refusals::<C::ConnectInfo>(self.router(), refusal));
        let served = tonic::transport::Server::builder()
            .accept_http1(true)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .http2_keepalive_interval(Some(PING_EVERY))
            .http2_keepalive_timeout(Some(PING_ANSWER))
            .http2_max_pending_accept_reset_streams(Some(CANCELLED_MAX))
            .layer(InterceptorLayer::new(deadline::note))
            .add_routes(routes)
            .serve_with_incoming_shutdown(connections, stop);
        tokio::select! {
            served = served => served,
            never = self.clean_up() => match never {},
        }
    }

    /// All services with their layers. It is not generic, so that only this crate compiles them.
    fn router(&self) -> Router {
        let spanner = FaultService(self.clone());
        let routes = Routes::from(refused::routes(rest::routes(self.clone())))
            .add_service(service!(SpannerServer, spanner))
            .add_service(service!(DatabaseAdminServer, self))
            .add_service(service!(InstanceAdminServer, self))
            .add_service(service!(OperationsServer, self));
        // A request passes the layers in this order. As separate layers of the router, each would
        // copy all later ones for each request.
        let gateway = Arc::new(self.clone());
        let router = routes.into_axum_router().layer((
            from_fn(deadline::enforce),
            from_fn_with_state(gateway.clone(), web_pages::guard),
            from_fn_with_state(gateway, users::guard),
            from_fn_with_state(self.stop.clone(), stop::guard),
            from_fn_with_state(self.bodies.clone(), bodies::reserve),
            from_fn_with_state(self.statements.clone(), run_statements_apart),
        ));
        if self.logs_requests { router.layer(from_fn(log_request)) } else { router }
    }
}

/// Rejects all requests on a connection if `refusal` returns a reason for it.
fn with_refusals<I: Send + Sync + 'static>(
    router: Router,
    refusal: fn(&I) -> Option<&str>,
) -> Router {
    router.layer(from_fn(move |request: Request, next: Next| {
        let reason = request.extensions().get::<I>().and_then(refusal);
        let refused =
            reason.map(|reason| refuse(is_grpc(request.headers()), failure::overloaded(reason)));
        async move {
            match refused {
                Some(response) => response,
                None => next.run(request).await,
            }
        }
    }))
}

/// Logs a call when its answer begins. A gRPC call that has not failed by then has no status yet.
async fn log_request(request: Request, next: Next) -> Response {
    let call = format!("{} {}", request.method(), request.uri().path());
    let began = std::time::Instant::now();
    let response = next.run(request).await;
    let result = match Status::from_header_map(response.headers()) {
        Some(status) => format!("{:?}", status.code()),
        None => response.status().to_string(),
    };
    tracing::info!(target: "requests", "{call}: {result} after {:.1?}", began.elapsed());
    response
}

/// Runs a call with SQL, and its tasks, on the runtime for statements. A call with a short body
/// begins on its connection instead, and moves later if it must ([`work`]).
async fn run_statements_apart(
    State(runtime): State<Option<Handle>>,
    request: Request,
    next: Next,
) -> Response {
    let is_apart = |_: &Handle| match CallKind::of(&request) {
        CallKind::Statement => request.extensions().get::<bodies::Short>().is_none(),
        kind => kind == CallKind::Partition,
    };
    let Some(runtime) = runtime.filter(is_apart) else {
        return next.run(request).await;
    };
    let is_grpc = is_grpc(request.headers());
    // Dropping the set cancels the call, as if it ran in this task.
    let mut call = JoinSet::new();
    call.spawn_on(next.run(request), &runtime);
    match call.join_next().await {
        Some(Ok(response)) => response,
        Some(Err(error)) if error.is_panic() => refuse(is_grpc, work::failed()),
        _ => refuse(is_grpc, stop::stopping()),
    }
}

/// Whether a request with these headers is a gRPC call.
pub(crate) fn is_grpc(headers: &HeaderMap) -> bool {
    let kind = headers.get(CONTENT_TYPE);
    kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

/// Returns an error response, as gRPC or as JSON.
pub(crate) fn refuse(is_grpc: bool, status: Status) -> Response {
    if is_grpc { status.into_http::<Body>() } else { rest::error(&status) }
}
