//! The functions that released programs call with a [`Request`] or a [`Handler`].

use crate::connection::unless_lost;
use crate::server::Backend;
use crate::{
    CallError, Caller, ConnectionLimit, Connections, Faults, Hello, Links, LinksConfig, Security,
    Server, Target, async_trait,
};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::control::{ControlReply, ControlRequest};
use proto::operation::{Call, Readiness, unsupported};
use proto::request::{Reply, Request};
use proto::{Error, NodeId};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

/// The part of the application that handles requests and messages.
#[async_trait]
pub trait Handler: Send + Sync + 'static {
    /// Executes a request to a group. `within` is the caller's timeout, if any. The future is
    /// dropped when the timeout elapses or when the caller gives up.
    async fn ask(&self, request: Request, within: Option<Duration>) -> Result<Reply, Error>;

    /// Executes a control request. For `Join` and `Heartbeat` the server has checked that the
    /// caller may act as the node named in the request; without TLS, every caller may.
    async fn control(&self, caller: Caller, request: ControlRequest)
    -> Result<ControlReply, Error>;

    /// Receives messages from another node, in the order in which they were sent. Messages that may
    /// overtake others arrive concurrently on a second stream. A stream is not read again until
    /// this call returns, which applies backpressure to the sender.
    async fn deliver(&self, from: NodeId, messages: Vec<Bytes>);

    /// The id of this process's universe, or an empty string until it joins one. Requests for
    /// another universe are answered with `NotLeader`, because a server of that universe may have
    /// had this address before.
    fn cluster(&self) -> String {
        String::new()
    }

    /// The universe level, as far as this process knows. Data may be written up to this level (E2).
    /// Programs that can read only lower levels are refused, because they might receive data that
    /// they cannot read.
    fn level(&self) -> u32 {
        1
    }

    /// Decides whether to accept a link from a node. Called after its universe and versions have
    /// been checked.
    ///
    /// # Errors
    /// Returns a reason that is worded to make sense in either node's log.
    fn hello(&self, hello: &Hello) -> Result<(), String> {
        let _ = hello;
        Ok(())
    }
}

/// Lets a handler answer as a server of its release does.
struct Handled(Arc<dyn Handler>);

#[async_trait]
impl Backend for Handled {
    async fn serve(&self, mut call: Call, within: Option<Duration>) -> Result<Reply, Error> {
        let request = call.operation.drop_terms().then(|| call.into_request()).flatten();
        self.0.ask(request.ok_or_else(unsupported)?, within).await
    }

    async fn readiness(&self) -> Result<Readiness, Error> {
        Ok(Readiness::default())
    }

    async fn control(
        &self,
        caller: Caller,
        request: ControlRequest,
    ) -> Result<ControlReply, Error> {
        self.0.control(caller, request).await
    }

    async fn deliver(&self, from: NodeId, messages: Vec<Bytes>) {
        self.0.deliver(from, messages).await;
    }

    fn cluster(&self) -> String {
        self.0.cluster()
    }

    fn level(&self) -> u32 {
        self.0.level()
    }

    fn hello(&self, hello: &Hello) -> Result<(), String> {
        self.0.hello(hello)
    }
}

impl Server {
    /// Starts serving on a listener, using the current Tokio runtime. `links` receives incoming
    /// links, and `handler` receives everything else.
    ///
    /// # Errors
    /// Fails if the listener has no address.
    pub fn start(
        listener: TcpListener,
        security: Security,
        handler: Arc<dyn Handler>,
        links: Links,
    ) -> io::Result<Server> {
        Server::start_limited(listener, security, handler, links, ConnectionLimit::new(usize::MAX))
    }

    /// Like [`start`](Self::start), with a limit on the number of connections.
    ///
    /// # Errors
    /// Same as [`start`](Self::start).
    pub fn start_limited(
        listener: TcpListener,
        security: Security,
        handler: Arc<dyn Handler>,
        links: Links,
        limit: Arc<ConnectionLimit>,
    ) -> io::Result<Server> {
        Server::listen(listener, security, Arc::new(Handled(handler)), links, limit)
    }
}

impl Links {
    /// Creates the links of the node that `me` describes; no link is open yet. `handler` receives
    /// the messages, and accepts or rejects other nodes' Hellos. Runs on the current Tokio runtime.
    pub fn new(
        me: Hello,
        security: Security,
        handler: Arc<dyn Handler>,
        faults: Arc<Faults>,
        config: LinksConfig,
    ) -> Links {
        Links::with_backend(me, security, Arc::new(Handled(handler)), faults, config)
    }
}

impl Connections {
    /// Sends a request to a group's replica on a node, following the contract of
    /// `txn::client::Transport`: after a lost request or reply the future never completes. The
    /// server stops working on the request after `within`, or when the future is dropped.
    pub fn ask(
        &self,
        to: &Target,
        request: &Request,
        within: Duration,
    ) -> BoxFuture<'static, Result<Reply, Error>> {
        let call = self.try_ask(to, request, within);
        async move {
            match call.await {
                Ok(reply) => Ok(reply),
                Err(CallError::Lost { to, reason }) => {
                    tracing::debug!(%to, "lost a request or its reply: {reason}");
                    std::future::pending().await
                }
                Err(error) => Err(error.into()),
            }
        }
        .boxed()
    }

    /// Sends a request following the contract of `txn::client::Transport::attempt`: returns `None`
    /// as soon as it is known that no reply will arrive. The request may have been executed (X9).
    pub fn attempt(
        &self,
        to: &Target,
        request: &Request,
        within: Duration,
    ) -> BoxFuture<'static, Option<Result<Reply, Error>>> {
        self.try_ask(to, request, within).map(unless_lost).boxed()
    }

    /// Sends a request to a group's replica on a node, and reports a missing reply as an error.
    ///
    /// # Errors
    /// See [`CallError`]. Returns [`CallError::Lost`] if `within` elapses.
    pub fn try_ask(
        &self,
        to: &Target,
        request: &Request,
        within: Duration,
    ) -> BoxFuture<'static, Result<Reply, CallError>> {
        self.ask_group(to, request, within).boxed()
    }
}
