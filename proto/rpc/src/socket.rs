//! Connections of a protocol that begins without TLS and then asks for it, as PostgreSQL's does.

use crate::limit::{ConnectionLimit, CountedConnection};
use crate::security::{Caller, Clients, Tls};
use crate::stream::{Stream, TLS_HANDSHAKE, set_options};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::ReadBuf;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

/// How long to back off when `accept` fails for lack of file descriptors or memory.
const PAUSE: Duration = Duration::from_millis(100);

/// An incoming connection. It counts towards its limit until it is dropped.
pub struct Socket {
    stream: Stream,
    caller: Caller,
    counted: CountedConnection,
}

impl Socket {
    /// Waits for the next connection. One over the limit has a [`Caller::refusal_reason`].
    pub async fn accept(listener: &TcpListener, limit: &Arc<ConnectionLimit>) -> Socket {
        loop {
            match listener.accept().await {
                Ok((tcp, address)) => {
                    if let (Some(counted), Ok(())) = (limit.count(), set_options(&tcp)) {
                        let caller = Caller::unchecked(address).refused(counted.refusal());
                        return Socket { stream: Stream::Plain(tcp), caller, counted };
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept connections");
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }

    /// The caller at the other end.
    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    /// The bytes of the connection.
    pub fn stream(&mut self) -> &mut (impl AsyncRead + AsyncWrite + Send + Unpin + use<>) {
        &mut self.stream
    }

    /// Like [`stream`](Self::stream). A peer that `holds_locks` must accept bytes within 16 s (X4).
    pub fn watched(
        &mut self,
        holds_locks: impl Fn() -> bool + Send + Unpin,
    ) -> impl AsyncRead + AsyncWrite + Send + Unpin {
        Watched { stream: &mut self.stream, holds_locks, is_limited: false }
    }

    /// Whether the next byte begins a handshake of TLS.
    pub async fn begins_tls(&self) -> bool {
        let mut first = [0];
        matches!(&self.stream, Stream::Plain(tcp) if tcp.peek(&mut first).await.is_ok())
            && first == [TLS_HANDSHAKE]
    }

    /// Continues with TLS. A client that names protocols must name this `protocol`.
    ///
    /// # Errors
    /// The handshake fails, or the connection already has TLS.
    pub async fn secured(self, tls: &Tls, clients: Clients, protocol: &[u8]) -> io::Result<Socket> {
        let Socket { stream: Stream::Plain(tcp), caller, counted } = self else {
            return Err(io::ErrorKind::InvalidData.into());
        };
        let mut config = rustls::ServerConfig::clone(&tls.server(clients));
        config.alpn_protocols = vec![protocol.to_vec()];
        let stream = TlsAcceptor::from(Arc::new(config)).accept(tcp).await?;
        let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first).cloned();
        let caller = Caller::checked(caller.address(), certificate).refused(counted.refusal());
        Ok(Socket { stream: Stream::Tls(Box::new(stream.into())), caller, counted })
    }
}

struct Watched<'s, F> {
    stream: &'s mut Stream,
    holds_locks: F,
    is_limited: bool,
}

impl<F: Unpin> AsyncRead for Watched<'_, F> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<F: Fn() -> bool + Unpin> AsyncWrite for Watched<'_, F> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if (self.holds_locks)() != self.is_limited {
            self.is_limited = !self.is_limited;
            self.stream.limit_sending(self.is_limited)?;
        }
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
