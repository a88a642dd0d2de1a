//! Reads a JSON request body, limiting its size and how long the client may stall.

use crate::convert::failure;
use axum::body::{Body, Bytes};
use futures::StreamExt;
use std::time::Duration;
use tokio::time::timeout;
use tonic::Status;

/// Maximum request body size.
const BYTES_MAX: usize = 101 << 20;
/// The longest that a client may stall while sending a body. The HTTP server applies the same limit
/// to the headers.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Reads a whole body. A slow client may take arbitrarily long, as long as no pause exceeds
/// `pause_max`. After an error, an HTTP/1.1 connection with an unfinished body is closed.
///
/// # Errors
/// Fails if the body is too large or incomplete, or if the client stalls.
pub(crate) async fn read(body: Body, pause_max: Duration) -> Result<Bytes, Status> {
    let stopped = |_| {
        let message = format!("No part of the request body arrived for {pause_max:?}.");
        Status::deadline_exceeded(message)
    };
    let mut parts = body.into_data_stream();
    let mut whole = Vec::new();
    while let Some(part) = timeout(pause_max, parts.next()).await.map_err(stopped)? {
        let part = part.map_err(|error| {
            failure::invalid(format!("Failed to buffer the request body: {error}"))
        })?;
        if whole.len() + part.len() > BYTES_MAX {
            let message = format!("Request payload size exceeds the limit: {BYTES_MAX} bytes.");
            return Err(failure::invalid(message));
        }
        whole.extend_from_slice(&part);
    }
    Ok(Bytes::from(whole))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rest;
    use axum::Router;
    use futures::stream;
    use std::convert::Infallible;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::time::{Instant, sleep_until};
    use tonic::service::Routes;
    use tonic::transport::Server;
    use tonic::transport::server::TcpIncoming;

    const PAUSE: Duration = Duration::from_millis(50);

    #[tokio::test]
    async fn a_body_that_stops_ends_its_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("it is bound");
        let router: Router = Router::new().fallback(|body: Body| async move {
            rest::error(&read(body, PAUSE).await.expect_err("the body is incomplete"))
        });
        let server = Server::builder().accept_http1(true).add_routes(Routes::from(router));
        tokio::spawn(server.serve_with_incoming(TcpIncoming::from(listener)));

        let mut client = TcpStream::connect(address).await.expect("it listens");
        let request = b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{";
        client.write_all(request).await.expect("sent");
        let mut answer = String::new();
        // Wait less than the 30 seconds after which the server closes an idle connection.
        let closed = timeout(Duration::from_secs(20), client.read_to_string(&mut answer)).await;
        closed.expect("the server closes the connection").expect("an answer");
        assert!(answer.starts_with("HTTP/1.1 504"), "{answer}");
        assert!(answer.contains("No part of the request body arrived for 50ms."), "{answer}");
    }

    /// On a slow machine both timers may have expired. `timeout` then returns the body chunk, not
    /// an error.
    #[tokio::test]
    async fn a_slow_body_may_take_longer_than_the_longest_pause() {
        let began = Instant::now();
        let parts = stream::iter(0..10).then(move |digit: u32| async move {
            sleep_until(began + PAUSE / 5 * (digit + 1)).await;
            Ok::<String, Infallible>(digit.to_string())
        });
        let whole = read(Body::from_stream(parts), PAUSE).await.expect("it makes progress");
        assert_eq!(&whole[..], b"0123456789");
    }
}
