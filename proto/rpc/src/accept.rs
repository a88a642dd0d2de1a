//! Accepts incoming connections and performs the handshake. Each failed handshake is logged once.
//!
//! This module does the TLS handshake itself, because tonic does not report failed ones. Handshakes
//! are limited in both number and duration, so a connection that sends nothing is closed after a
//! few seconds.

use crate::frames::{Protocol, read_question};
use crate::limit::{ConnectionLimit, CountedConnection, ExcessConnection};
use crate::security::{Caller, Clients, Security, explain};
use crate::stream::{Stream, TLS_HANDSHAKE, set_options};
use bytes::BytesMut;
use futures::FutureExt;
use futures::Stream as Items;
use futures::future::BoxFuture;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::server::Connected;

/// The first byte of an HTTP/2 connection, which begins with `PRI * HTTP/2.0`.
const HTTP2: u8 = b'P';
/// The handshake timeout.
const HANDSHAKE: Duration = Duration::from_secs(5);
/// Maximum number of concurrent handshakes. Further connections wait in the kernel's accept queue.
const HANDSHAKES_MAX: usize = 256;
/// How long a connection to a port with users stays open without an admitted request (Y18).
const AUTHENTICATE_WITHIN: Duration = Duration::from_secs(10);
/// How long to wait for a peer to close its end of a connection after this server has closed its
/// own.
const READ_REST_TIMEOUT: Duration = Duration::from_millis(500);
/// How long to back off when `accept` fails for lack of file descriptors or memory.
const PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of accepted connections waiting for the server to handle them.
const READY_MAX: usize = 64;

/// An incoming connection whose handshake has succeeded.
pub struct Accepted {
    stream: Stream,
    protocol: Protocol,
    /// The first bytes of the stream, which were read to detect the protocol. If the protocol is
    /// HTTP, the HTTP server must still receive these bytes.
    first: BytesMut,
    caller: Caller,
    /// When this future completes, the connection is closed without waiting for its calls.
    cut: BoxFuture<'static, ()>,
    _counted: CountedConnection,
}

/// The protocols that are allowed without TLS. With TLS, the handshake negotiates HTTP/2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Plaintext {
    /// HTTP/2, and [`frames`](crate::frames), whose connections begin like HTTP/2.
    Grpc,
    /// HTTP/1.1 and HTTP/2, but no frames.
    Http,
}

/// Accepts connections on a port that serves another crate's protocol. With TLS, `clients`
/// decides for each handshake who may connect.
///
/// Several ports can share a `limit`. A connection over the limit stays open briefly, and during
/// that time the server must answer its requests with [`Caller::refusal_reason`].
pub fn connections(
    listener: TcpListener,
    security: Security,
    clients: Arc<dyn Fn() -> Clients + Send + Sync>,
    limit: Arc<ConnectionLimit>,
) -> impl Items<Item = io::Result<Accepted>> + Send {
    let (_, cut) = watch::channel(false);
    let (accepted, _) = accept(listener, security, Plaintext::Http, clients, limit, cut);
    ReceiverStream::new(accepted)
}

/// Always requires a certificate.
pub(crate) fn certified() -> Arc<dyn Fn() -> Clients + Send + Sync> {
    Arc::new(|| Clients::Certified)
}

/// Starts a task that accepts connections until the returned receiver is dropped. The listener is
/// closed when the task ends. If `cut` becomes `true`, the remaining connections are closed without
/// waiting for their calls.
pub(crate) fn accept(
    listener: TcpListener,
    security: Security,
    plaintext: Plaintext,
    clients: Arc<dyn Fn() -> Clients + Send + Sync>,
    limit: Arc<ConnectionLimit>,
    cut: watch::Receiver<bool>,
) -> (mpsc::Receiver<io::Result<Accepted>>, JoinHandle<()>) {
    let (ready, accepted) = mpsc::channel(READY_MAX);
    let accepting = tokio::spawn(async move {
        let permits = Arc::new(Semaphore::new(HANDSHAKES_MAX));
        loop {
            let connection = async {
                let permit = permits.clone().acquire_owned().await.map_err(io::Error::other)?;
                Ok::<_, io::Error>((permit, listener.accept().await?))
            };
            let connection = tokio::select! {
                connection = connection => connection,
                () = ready.closed() => return,
            };
            let (permit, (tcp, address)) = match connection {
                Ok(connection) => connection,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept connections");
                    sleep(PAUSE).await;
                    continue;
                }
            };
            let Some(counted) = limit.count() else { continue };
            let security = security.clone();
            let clients = clients();
            let cut = cut.clone();
            let ready = ready.clone();
            // Plain HTTP has no handshake, so release the permit immediately. That way, idle
            // connections cannot delay other connections.
            let is_plain = plaintext == Plaintext::Http && matches!(security, Security::Plaintext);
            let permit = (!is_plain).then_some(permit);
            tokio::spawn(async move {
                let _permit = permit;
                let known = handshake(tcp, address, &security, plaintext, clients).await;
                let (stream, caller, (protocol, first)) = match known {
                    Ok(known) => known,
                    Err(Refusal::Silent) => {
                        tracing::debug!(peer = %address, "a connection was closed before it sent anything");
                        return;
                    }
                    Err(Refusal::Because(reason)) => {
                        tracing::warn!(peer = %address, "connection refused: {reason}");
                        return;
                    }
                };
                let refusal = counted.refusal();
                let stranger = (clients == Clients::MaybeCertified).then(|| caller.clone());
                let cut = wait_for_cut(cut, refusal.clone(), stranger).boxed();
                let accepted = Accepted {
                    stream,
                    protocol,
                    first,
                    caller: caller.refused(refusal),
                    cut,
                    _counted: counted,
                };
                let _ = ready.send(Ok(accepted)).await; // fails if the server is stopping
            });
        }
    });
    (accepted, accepting)
}

async fn wait_for_cut(
    mut cut: watch::Receiver<bool>,
    refusal: Option<Arc<ExcessConnection>>,
    stranger: Option<Caller>,
) {
    let stopped = async {
        if cut.wait_for(|cut| *cut).await.is_err() {
            // The `cut` sender was dropped, which is always the case in `connections()`. Such a
            // connection is never closed forcibly; it ends when the peer closes it.
            std::future::pending().await
        }
    };
    let unwelcome = async {
        if let Some(refusal) = refusal {
            return refusal.closed().await;
        }
        if let Some(caller) = stranger {
            sleep(AUTHENTICATE_WITHIN).await;
            if !caller.is_known() {
                return;
            }
        }
        std::future::pending().await
    };
    tokio::select! {
        () = stopped => {}
        () = unwelcome => {}
    }
}

/// Why a connection is refused.
enum Refusal {
    /// The peer closed the connection without sending anything, as a port probe does. This is
    /// logged only at debug level.
    Silent,
    Because(String),
}

/// Identifies the peer, and reads its first bytes as [`read_question`] does. On a
/// [`Plaintext::Http`] port, no bytes are read.
async fn handshake(
    tcp: TcpStream,
    address: SocketAddr,
    security: &Security,
    plaintext: Plaintext,
    clients: Clients,
) -> Result<(Stream, Caller, (Protocol, BytesMut)), Refusal> {
    let within = format!("no handshake within {} s", HANDSHAKE.as_secs());
    let identified = timeout(HANDSHAKE, async {
        let (mut stream, caller) = identify(tcp, address, security, plaintext, clients).await?;
        let first = match plaintext {
            Plaintext::Grpc => read_question(&mut stream).await.map_err(|_| Refusal::Silent)?,
            Plaintext::Http => (Protocol::Http, BytesMut::new()),
        };
        Ok::<_, Refusal>((stream, caller, first))
    });
    identified.await.unwrap_or(Err(Refusal::Because(within)))
}

async fn identify(
    tcp: TcpStream,
    address: SocketAddr,
    security: &Security,
    plaintext: Plaintext,
    clients: Clients,
) -> Result<(Stream, Caller), Refusal> {
    let failed = |error: io::Error| Refusal::Because(explain(&error));
    set_options(&tcp).map_err(failed)?;
    let mut first = [0];
    match tcp.peek(&mut first).await {
        Ok(0) | Err(_) => return Err(Refusal::Silent),
        Ok(_) => {}
    }
    let speaks_tls = first[0] == TLS_HANDSHAKE;
    let tls = match security {
        Security::Plaintext if speaks_tls => {
            let reason = "the peer speaks TLS, but this server was started without certificates";
            return Err(Refusal::Because(reason.into()));
        }
        Security::Plaintext if first[0] != HTTP2 && plaintext == Plaintext::Grpc => {
            return Err(Refusal::Because("the peer does not speak gRPC".into()));
        }
        Security::Plaintext if plaintext == Plaintext::Grpc => {
            let caller = Caller::native(address, tcp.local_addr().map_err(failed)?);
            return Ok((Stream::Plain(tcp), caller));
        }
        Security::Plaintext => return Ok((Stream::Plain(tcp), Caller::unchecked(address))),
        Security::Tls(tls) => tls,
    };
    // If the peer does not use TLS, the handshake sends it an alert.
    let handshake = TlsAcceptor::from(tls.server(clients)).accept(tcp).into_fallible().await;
    let stream = match handshake {
        Ok(stream) => stream,
        Err((error, tcp)) => {
            tokio::spawn(read_rest(tcp));
            let reason = if speaks_tls {
                explain(&error)
            } else {
                "the peer speaks plaintext on a TLS port".into()
            };
            return Err(Refusal::Because(reason));
        }
    };
    let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let caller = Caller::checked(address, certificate.cloned());
    Ok((Stream::Tls(Box::new(stream.into())), caller))
}

/// Reads and discards data until the peer closes the connection. Closing a socket with unread data
/// makes the kernel reset the connection. The peer could then miss the server's last bytes, such as
/// the reason for a refusal.
pub(crate) async fn read_rest(mut stream: impl AsyncRead + Unpin) {
    let mut waste = [0; 1024];
    let drain = async { while let Ok(1..) = stream.read(&mut waste).await {} };
    let _ = timeout(READ_REST_TIMEOUT, drain).await;
}

impl Accepted {
    /// The protocol that the client has chosen.
    pub(crate) fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// Takes the future that completes when the connection must be closed without waiting for its
    /// calls. The caller then has to poll it, because reading from the connection no longer does.
    pub(crate) fn take_cut(&mut self) -> BoxFuture<'static, ()> {
        std::mem::replace(&mut self.cut, std::future::pending().boxed())
    }
}

impl Connected for Accepted {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.caller.clone()
    }
}

impl AsyncRead for Accepted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.cut.poll_unpin(cx).is_ready() {
            self.cut = std::future::ready(()).boxed(); // the caller may poll this again
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        if !self.first.is_empty() {
            let length = self.first.len().min(buf.remaining());
            buf.put_slice(&self.first.split_to(length));
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Accepted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::StreamExt;
    use socket2::SockRef;
    use tokio::io::AsyncWriteExt;

    #[tokio::test]
    async fn an_accepted_connection_probes_its_peer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("it is bound");
        let mut all = Box::pin(connections(
            listener,
            Security::Plaintext,
            certified(),
            ConnectionLimit::new(1),
        ));
        let mut client = TcpStream::connect(address).await.expect("it listens");
        client.write_all(b"GET").await.expect("sent");
        let accepted = all.next().await.expect("a connection").expect("no error");
        let Stream::Plain(tcp) = &accepted.stream else { panic!("the port has no TLS") };
        let socket = SockRef::from(tcp);
        assert!(socket.keepalive().expect("an option"));
        assert_eq!(socket.tcp_keepalive_time().expect("an option"), Duration::from_secs(7));
    }

    #[tokio::test]
    async fn silent_connections_do_not_delay_plain_http() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("it is bound");
        let limit = ConnectionLimit::new(usize::MAX);
        let _all = connections(listener, Security::Plaintext, certified(), limit.clone());
        let mut silent = Vec::new();
        while silent.len() <= HANDSHAKES_MAX {
            silent.push(TcpStream::connect(address).await.expect("it listens"));
            let counted = async {
                while limit.open() < silent.len() {
                    tokio::task::yield_now().await;
                }
            };
            timeout(HANDSHAKE, counted).await.expect("it is accepted while the others are open");
        }
    }
}
