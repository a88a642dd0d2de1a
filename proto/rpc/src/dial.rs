//! Outgoing connections.
//!
//! A connection counts as open only when the server's first bytes have arrived. In TLS 1.3 a client
//! finishes its handshake before the server has checked the client's certificate, so the client
//! would learn of a refusal only with its first call. Waiting for those bytes ensures that every
//! connection failure is reported before a request is sent.

use crate::account;
use crate::calls::{Client, FrameClient};
use crate::frames::{Protocol, ask_for_frames};
use crate::hello::too_old;
use crate::security::{Security, explain, node_name};
use crate::stream::{Stream, TLS_ALERT, set_options};
use crate::wire::meridian_client::MeridianClient;
use crate::{ENVELOPE_BYTES, MESSAGE_BYTES_MAX};
use hyper_util::rt::TokioIo;
use proto::NodeId;
use rustls::pki_types::ServerName;
use std::fmt;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint};

/// The PING interval and the timeout for PING replies. Their sum is the maximum time to detect a
/// dead peer.
pub(crate) const PING_EVERY: Duration = Duration::from_secs(5);
pub(crate) const PING_ANSWER: Duration = Duration::from_secs(10);
/// Flow-control windows: how many unread bytes a sender may have in flight per stream and per
/// connection.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 4 << 20;
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;

/// Number of abandoned calls that a gRPC connection remembers, so that it can ignore their late
/// replies. A reply to a forgotten call causes an HTTP/2 stream reset. By default, too many resets
/// close the connection with all its calls, so `endpoint` also removes the limit on resets.
const ABANDONED_MAX: usize = 10_000;

/// A server to call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// The expected node. `None` accepts any server with a certificate for the host.
    pub node: Option<NodeId>,
    /// The address, `HOST:PORT`.
    pub address: String,
}

impl Target {
    /// A node at an address. With TLS, the connection fails if a different node answers.
    pub fn node(node: NodeId, address: impl Into<String>) -> Target {
        Target { node: Some(node), address: address.into() }
    }

    /// Any server at an address.
    pub fn address(address: impl Into<String>) -> Target {
        Target { node: None, address: address.into() }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.node {
            Some(node) => write!(f, "{node} at {}", self.address),
            None => write!(f, "{}", self.address),
        }
    }
}

/// A client, and the connection that it uses.
#[derive(Clone)]
pub(crate) struct Dialled<C> {
    pub client: C,
    pub state: ConnectionState,
}

pub(crate) type GrpcClient = Box<MeridianClient<Channel>>;

/// Makes one attempt to open a connection with frames, with the timeout `within`.
///
/// # Errors
/// Returns a human-readable reason. No request was sent.
pub(crate) async fn dial(
    to: &Target,
    security: &Security,
    protocol: Protocol,
    within: Duration,
) -> Result<Monitored, String> {
    limited(within, async {
        let mut stream = open(to, security).await?;
        let knows_frames = ask_for_frames(&mut stream, protocol).await;
        let reason = |error: io::Error| stream.state.broken().unwrap_or_else(|| explain(&error));
        if !knows_frames.map_err(reason)? {
            return Err(too_old("it is not a Meridian server's port, or the server"));
        }
        Ok(stream)
    })
    .await
}

/// Like [`dial`], but opens a connection for calls. With `is_for_large`, the connection uses gRPC,
/// because large requests do not fit into a frame.
///
/// # Errors
/// Same as [`dial`].
pub(crate) async fn dial_for_calls(
    to: &Target,
    security: &Security,
    is_for_large: bool,
    within: Duration,
) -> Result<Dialled<Client>, String> {
    if is_for_large {
        let Dialled { client, state } = limited(within, connect(to, security)).await?;
        return Ok(Dialled { client: Client::Grpc(client), state });
    }
    let stream = dial(to, security, Protocol::Calls, within).await?;
    let state = stream.state.clone();
    Ok(Dialled { client: Client::Frames(FrameClient::start(stream, state.clone()).into()), state })
}

async fn limited<T>(
    within: Duration,
    attempt: impl Future<Output = Result<T, String>>,
) -> Result<T, String> {
    let late = |_| Err(format!("no answer within {} ms", within.as_millis()));
    timeout(within, attempt).await.unwrap_or_else(late)
}

async fn connect(to: &Target, security: &Security) -> Result<Dialled<GrpcClient>, String> {
    let Dialled { client: channel, state } = channel(to, security).await?;
    let size = MESSAGE_BYTES_MAX + ENVELOPE_BYTES;
    let client = MeridianClient::new(channel)
        .max_decoding_message_size(size)
        .max_encoding_message_size(size);
    Ok(Dialled { client: Box::new(client), state })
}

/// Opens a gRPC connection.
pub(crate) async fn channel(to: &Target, security: &Security) -> Result<Dialled<Channel>, String> {
    let stream = open(to, security).await?;
    let state = stream.state.clone();
    let mut stream = Some(TokioIo::new(stream));
    // This connector returns the connection only once, so tonic cannot reconnect by itself.
    let connector = tower::service_fn(move |_| std::future::ready(stream.take().ok_or(NotSent)));
    let channel = endpoint().connect_with_connector(connector).await;
    let channel = channel.map_err(|error| state.broken().unwrap_or_else(|| error.to_string()))?;
    state.opened().await?;
    Ok(Dialled { client: channel, state })
}

/// Opens a connection's byte stream.
async fn open(to: &Target, security: &Security) -> Result<Monitored, String> {
    let reason = |error: io::Error| explain(&error);
    let tcp = TcpStream::connect(&to.address).await.map_err(reason)?;
    set_options(&tcp).map_err(reason)?;
    let (stream, plain) = match security {
        // Another account can take the port of a server that has stopped (U6).
        Security::Plaintext
            if account::is_required()
                && !account::of_listener(tcp.peer_addr().map_err(reason)?)
                    .is_some_and(account::is_trusted) =>
        {
            return Err(
                "another account listens there; with users, servers need one account or TLS".into(),
            );
        }
        Security::Plaintext => (Stream::Plain(tcp), true),
        Security::Tls(tls) => {
            let connector = TlsConnector::from(tls.client());
            let stream = connector.connect(server_name(to)?, tcp).await;
            let stream = stream.map_err(|error| match error.kind() {
                // A server without TLS causes these errors, because it closes the connection when
                // it receives a TLS handshake.
                ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset => {
                    format!("{}; does it speak TLS?", explain(&error))
                }
                _ => explain(&error),
            })?;
            (Stream::Tls(Box::new(stream.into())), false)
        }
    };
    Ok(Monitored { stream, plain, state: ConnectionState::new() })
}

fn endpoint() -> Endpoint {
    // The name in this URL has no effect: the connection is already open, and TLS has already
    // checked the server's name.
    Endpoint::from_static("http://meridian")
        .http2_keep_alive_interval(PING_EVERY)
        .keep_alive_timeout(PING_ANSWER)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .http2_max_concurrent_reset_streams(ABANDONED_MAX)
        .http2_max_local_error_reset_streams(None)
}

/// The name that the peer's certificate must contain.
fn server_name(to: &Target) -> Result<ServerName<'static>, String> {
    let name = match to.node {
        Some(node) => node_name(node),
        None => {
            let host = to.address.rsplit_once(':').map_or(&*to.address, |(host, _)| host);
            host.trim_start_matches('[').trim_end_matches(']').to_owned()
        }
    };
    ServerName::try_from(name.clone()).map_err(|error| format!("{name}: {error}"))
}

/// The error for a request that was not executed, because its connection was closed or the server
/// was stopping. The gRPC connector also returns this error, so that tonic cannot reconnect by
/// itself.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the connection is closed")]
pub(crate) struct NotSent;

/// The state of a connection's byte stream.
#[derive(Clone)]
pub(crate) struct ConnectionState(Arc<watch::Sender<State>>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum State {
    Opening,
    Open,
    Broken(String),
}

impl ConnectionState {
    fn new() -> ConnectionState {
        ConnectionState(Arc::new(watch::Sender::new(State::Opening)))
    }

    /// Whether both values belong to the same connection.
    pub fn is_same(&self, other: &ConnectionState) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The reason why the connection broke, if it did.
    pub fn broken(&self) -> Option<String> {
        match &*self.0.borrow() {
            State::Broken(reason) => Some(reason.clone()),
            _ => None,
        }
    }

    /// Completes when the server has sent something.
    async fn opened(&self) -> Result<(), String> {
        let mut state = self.0.subscribe();
        // The wait cannot fail, because `self` owns the channel's sender.
        let state = state.wait_for(|state| *state != State::Opening).await;
        match state.as_deref() {
            Ok(State::Broken(reason)) => Err(reason.clone()),
            _ => Ok(()),
        }
    }

    fn open(&self) {
        self.0.send_if_modified(|state| {
            let opening = *state == State::Opening;
            if opening {
                *state = State::Open;
            }
            opening
        });
    }

    /// Marks the connection as broken. Only the first reason is kept.
    pub fn break_with(&self, reason: impl FnOnce() -> String) {
        self.0.send_if_modified(|state| {
            let whole = !matches!(state, State::Broken(_));
            if whole {
                *state = State::Broken(reason());
            }
            whole
        });
    }
}

/// A stream that reports its state to a [`ConnectionState`].
pub(crate) struct Monitored {
    stream: Stream,
    /// Whether this is a plaintext connection from which nothing has been read yet.
    plain: bool,
    state: ConnectionState,
}

impl Monitored {
    fn record_error<T>(&self, result: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if let Poll::Ready(Err(error)) = &result {
            self.state.break_with(|| explain(error));
        }
        result
    }
}

impl Drop for Monitored {
    fn drop(&mut self) {
        self.state.break_with(|| "the connection was closed".into());
    }
}

impl AsyncRead for Monitored {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        if let Poll::Ready(Ok(())) = read {
            match buf.filled().get(before) {
                None => self.state.break_with(|| "the peer closed the connection".into()),
                Some(&TLS_ALERT) if self.plain => {
                    let reason = "the server requires TLS: pass --tls-cert, --tls-key and --tls-ca";
                    self.state.break_with(|| reason.into());
                    return Poll::Ready(Err(io::Error::other(reason)));
                }
                Some(_) => {
                    self.plain = false;
                    self.state.open();
                }
            }
        }
        self.record_error(read)
    }
}

impl AsyncWrite for Monitored {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.record_error(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.record_error(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(cx);
        self.record_error(flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
