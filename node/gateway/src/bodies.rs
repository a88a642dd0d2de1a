//! Reserves memory for a large request before its body is read (Y18).

use crate::convert::failure;
use crate::server::{is_grpc, refuse};
use axum::body::{Body, HttpBody};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use futures::{StreamExt, stream};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// A smaller body needs no reservation.
const SMALL_BYTES: usize = 256 << 10;
/// A smaller body of a gRPC call is decoded in a moment.
const SHORT_BYTES: usize = 16 << 10;
/// The assumed size of a body that does not state its own.
const UNKNOWN_BYTES: usize = 10 << 20;
/// How long a request waits for the memory.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a body with a reservation may pause. Waiting requests outlast that.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The memory for the bodies of all requests in progress, in KiB.
pub(crate) struct Bodies {
    free: Semaphore,
    total: u32,
}

/// Marks a gRPC request with a short, uncompressed body (Q11).
#[derive(Clone, Copy)]
pub(crate) struct Short;

impl Bodies {
    pub fn new(bytes: usize) -> Bodies {
        let total = u32::try_from(bytes >> 10).unwrap_or(u32::MAX);
        Bodies { free: Semaphore::new(total as usize), total }
    }
}

/// Holds a request back until its body fits. A body above the limit waits until it is alone.
pub(crate) async fn reserve(
    State(bodies): State<Option<Arc<Bodies>>>,
    request: Request,
    next: Next,
) -> Response {
    let Some(bodies) = bodies else { return next.run(request).await };
    let is_grpc = is_grpc(request.headers());
    let (head, body) = request.into_parts();
    let (bytes, body) = match body.size_hint().exact() {
        Some(bytes) => (usize::try_from(bytes).unwrap_or(usize::MAX), body),
        None if is_grpc => message_bytes(body).await,
        None => (UNKNOWN_BYTES, body),
    };
    let mut request = Request::from_parts(head, body);
    let is_plain = request.headers().get("grpc-encoding").is_none_or(|name| name == "identity");
    if is_grpc && is_plain && bytes < SHORT_BYTES {
        request.extensions_mut().insert(Short);
    }
    if bytes < SMALL_BYTES {
        return next.run(request).await;
    }
    let needed = u32::try_from(bytes >> 10).unwrap_or(u32::MAX).min(bodies.total);
    match timeout(WAIT_MAX, bodies.free.acquire_many(needed)).await {
        Ok(_reserved) => next.run(request.map(|body| unless_stalled(body, PAUSE_MAX))).await,
        Err(_) => refuse(is_grpc, failure::overloaded("the server has too many large requests")),
    }
}

/// Makes a body fail if its next part does not arrive in time.
fn unless_stalled(body: Body, pause: Duration) -> Body {
    Body::from_stream(stream::try_unfold(body.into_data_stream(), move |mut rest| async move {
        let stalled = |_| axum::Error::new("the client has stopped sending its request");
        let part = timeout(pause, rest.next()).await.map_err(stalled)?;
        part.transpose().map(|part| part.map(|part| (part, rest)))
    }))
}

/// Reads the length that begins a gRPC message, and returns it with the whole body.
async fn message_bytes(body: Body) -> (usize, Body) {
    let mut rest = body.into_data_stream();
    let (mut read, mut prefix) = (Vec::new(), Vec::new());
    while prefix.len() < 5
        && let Some(part) = rest.next().await
    {
        let is_broken = part.as_ref().map(|part| prefix.extend(part.iter().take(5))).is_err();
        read.push(part);
        if is_broken {
            break;
        }
    }
    let length = prefix.get(1..5).and_then(|length| length.try_into().ok());
    let bytes = length.map_or(0, u32::from_be_bytes) as usize;
    (bytes, Body::from_stream(stream::iter(read).chain(rest)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_stalled_body_fails() {
        let read = |body| axum::body::to_bytes(unless_stalled(body, Duration::ZERO), 9);
        assert_eq!(read(Body::from("whole")).await.unwrap(), "whole");
        let stalled = Body::from("part").into_data_stream().chain(stream::pending());
        assert!(read(Body::from_stream(stalled)).await.is_err());
    }
}
