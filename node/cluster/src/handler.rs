//! Handles requests and messages from the network.

use crate::driver;
use crate::root::check_clocks;
use crate::server::Inner;
use access::Question;
use async_trait::async_trait;
use bytes::Bytes;
use proto::control::{ControlReply, ControlRequest};
use proto::operation::{Call, Operation, Readiness};
use proto::request::Reply;
use proto::universe::{NodeState, UniverseMap};
use proto::{Error, GroupId, NodeId};
use rpc::Hello;
use rpc::links::Links;
use rpc::security::Caller;
use rpc::server::{Asked, Backend};
use spanserver::{Envelope, Server};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use truetime::cluster::PROVIDER;

/// Messages of at least this many bytes are decoded on another thread.
const LONG_BYTES: usize = 1 << 20;
/// Maximum number of locked spans in a report.
const SPANS_MAX: usize = 200;

pub(crate) struct Service {
    pub inner: Arc<Inner>,
    relay: crate::relay::Relay,
}

impl Service {
    pub fn new(inner: &Arc<Inner>) -> Service {
        Service { inner: inner.clone(), relay: Default::default() }
    }
}

#[async_trait]
impl Backend for Service {
    async fn serve(&self, call: Call, _within: Option<Duration>) -> Result<Reply, Error> {
        if let Some(to) = call.onward {
            return Box::pin(self.relay.pass_on(&self.inner.root.transport, to, call)).await;
        }
        let group = call.group;
        let answer = self.inner.node.serve(call).await;
        // No answer means that the node is stopping and leads no group, so the client must try
        // another node.
        let answer = answer.unwrap_or(Err(Error::NotLeader { hint: None }));
        match answer {
            Err(Error::StaleRoute { descriptor: None }) => Err(self.stale_route(group)),
            answer => answer,
        }
    }

    async fn readiness(&self) -> Result<Readiness, Error> {
        Ok(Readiness { shortcomings: self.inner.health.shortcomings() })
    }

    async fn permit(&self, caller: &Caller, asked: Asked<'_>) -> Result<(), Error> {
        self.inner.permit(caller.peer(), asked).await.map_err(|refusal| match (refusal, asked) {
            // The client then tries another node.
            (access::Error::Unread, Asked::Call(_)) => Error::NotLeader { hint: None },
            (refusal, _) => Error::FailedPrecondition(refusal.to_string()),
        })
    }

    async fn answer(&self, caller: &Caller, question: &str) -> Result<String, Error> {
        // The parser's message could quote a verifier.
        let unknown = |_| Error::InvalidArgument("this server does not know the question".into());
        let answer = match serde_json::from_str(question).map_err(unknown)? {
            // The guard may need the root group, which needs probes.
            Question::Probe(from, probe) => {
                caller.may_speak_as(from).map_err(Error::FailedPrecondition)?;
                self.inner.answer_probe(from, probe).await
            }
            question => self.inner.answer(caller.peer(), question).await,
        };
        Ok(serde_json::json!(answer).to_string())
    }

    fn is_administrator(&self, caller: &Caller) -> bool {
        self.inner.guard.is_enforcing() && self.sees_keys(caller)
    }

    fn disconnected(&self, clients: Vec<u64>) {
        for client in clients {
            self.inner.node.client_left(client);
            self.relay.client_left(&self.inner.root.transport, client);
        }
    }

    async fn control(
        &self,
        caller: Caller,
        request: ControlRequest,
    ) -> Result<ControlReply, Error> {
        let inner = &self.inner;
        match request {
            ControlRequest::Map => {
                let mut map = UniverseMap::clone(&inner.map_cache.get());
                // Clients choose their clock by this. After a change, the rows still have the old one.
                map.nodes
                    .values_mut()
                    .filter(|_| inner.root.time.is_some())
                    .for_each(|info| info.clock = PROVIDER.into());
                Ok(ControlReply::Map(Box::new(map)))
            }
            ControlRequest::Now => match inner.time_for_client() {
                Ok(now) => Ok(ControlReply::Now(now)),
                Err(error) => Err(Error::ClockUnavailable { reason: error.to_string() }),
            },
            ControlRequest::Node => Ok(ControlReply::Node(Box::new(inner.report().await))),
            ControlRequest::Groups => Ok(ControlReply::Groups(inner.node.groups().await)),
            ControlRequest::Locks(group) if self.sees_keys(&caller) => self.locks(group).await,
            ControlRequest::Locks(group) => {
                let hidden = "only an administrator sees the locked keys\n";
                self.locks(group).await.map(|_| ControlReply::Locks(hidden.into()))
            }
            ControlRequest::Faults(rules) => {
                inner.check_faults_allowed()?;
                tracing::warn!(?rules, "injecting faults into links");
                inner.faults.set(rules);
                Ok(ControlReply::Done)
            }
            ControlRequest::Clock(change) => {
                inner.check_faults_allowed()?;
                inner.change_clock(&change)?;
                tracing::warn!(change, "injecting a clock fault");
                Ok(ControlReply::Done)
            }
            ControlRequest::Join(request) => inner.root.join(request, caller.speaks()).await,
            ControlRequest::Heartbeat(beat) => {
                let map = inner.map_cache.get();
                match map.nodes.get(&beat.node) {
                    _ if map.founding.cluster != beat.cluster => {}
                    Some(known) if known.instance != beat.instance => {}
                    Some(_) => inner.map_cache.set_address(beat.node, &beat.address),
                    None => inner.map_cache.set_newcomer(beat.node, &beat.address),
                }
                inner.root.heartbeat(beat).await
            }
            ControlRequest::Drain { node, on } => {
                inner.root.change_state(node, NodeState::Draining, on).await
            }
            ControlRequest::Decommission { node, on } => {
                inner.root.change_state(node, NodeState::Decommissioning, on).await
            }
            ControlRequest::Raise(level) => inner.root.raise(level).await,
            ControlRequest::NameLevel(level) => {
                inner.level.raise(level)?;
                Ok(ControlReply::Done)
            }
            ControlRequest::Pause(paused) => inner.root.pause(paused).await,
            ControlRequest::Why(group) => driver::why(&inner.root, group).await,
            ControlRequest::Hot => inner.root.hot(self.sees_keys(&caller)).await,
            ControlRequest::Found(descriptor) => {
                let map = inner.map_cache.get();
                let known = map.groups.get(&descriptor.group);
                if known.is_some_and(|known| *known != descriptor) {
                    let message = format!("{} already exists with other members", descriptor.group);
                    return Err(Error::FailedPrecondition(message));
                }
                let voters = descriptor.members.voters.iter().copied().collect();
                inner.node.found(descriptor.group, voters);
                Ok(ControlReply::Done)
            }
            ControlRequest::Replace { lost, by } => inner.root.replace(lost, by).await,
            ControlRequest::MoveLeader { group, to } => {
                inner.root.client.router().call(group, Operation::Transfer { to }).await?;
                Ok(ControlReply::Done)
            }
        }
    }

    async fn deliver(&self, from: NodeId, messages: Vec<Bytes>) {
        for bytes in messages {
            let decoded = if bytes.len() < LONG_BYTES {
                Envelope::decode(&bytes)
            } else {
                // Decoding a large message takes time, and it must not delay heartbeats from other
                // nodes.
                let decode = tokio::task::spawn_blocking(move || Envelope::decode(&bytes));
                let Ok(decoded) = decode.await else { return }; // the process is stopping
                decoded
            };
            match decoded {
                Ok(envelope) if self.inner.probes.peers.lock().admits(from, envelope.run) => {
                    self.inner.node.receive(from, envelope);
                }
                Ok(_) => {} // Y2, Y13
                Err(error) => {
                    // Treat the message as lost. Its frame had a correct checksum, so the fault is
                    // in the sender's encoding, not in the network.
                    self.inner.undecodable.fetch_add(1, Ordering::Relaxed);
                    tracing::warn!(%from, %error, "cannot decode a message");
                }
            }
        }
    }

    async fn compact(&self) -> Result<(u64, u64), Error> {
        tracing::info!("compacting the disk on request");
        self.inner.node.compact().await
    }

    fn cluster(&self) -> String {
        self.inner.map_cache.get().founding.cluster.clone()
    }

    fn level(&self) -> u32 {
        self.inner.level.get()
    }

    fn hello(&self, hello: &Hello) -> Result<(), String> {
        let map = self.inner.map_cache.get();
        let links = self.inner.links.get().map(Links::hello);
        if let Some(me) = links {
            crate::root::check_unmixed([
                (me.node, me.clock == PROVIDER),
                (hello.node, hello.clock == PROVIDER),
            ])?;
            let theirs = (hello.node, hello.host.as_str(), hello.clock.as_str());
            check_clocks((me.node, me.host.as_str(), me.clock.as_str()), theirs)?;
        }
        match map.nodes.get(&hello.node) {
            Some(known) if known.instance != hello.instance => {
                Err(format!("{} is registered with another data folder", hello.node))
            }
            Some(known) if known.state == NodeState::Removed => {
                Err(format!("{} was removed; its number is never used again", hello.node))
            }
            Some(_) => {
                self.inner.map_cache.set_address(hello.node, &hello.address);
                Ok(())
            }
            // The node may have joined after this copy of the map was made.
            None => {
                self.inner.map_cache.set_newcomer(hello.node, &hello.address);
                Ok(())
            }
        }
    }
}

impl Service {
    /// Whether a caller may see keys of rows in the cluster's status. A monitor may not.
    fn sees_keys(&self, caller: &Caller) -> bool {
        self.inner.guard.native(caller.peer()).is_ok_and(|account| account.is_admin())
    }

    /// Returns the error for a request to a group that has no replica on this node. The error
    /// includes the group's location, if this node knows it.
    fn stale_route(&self, group: GroupId) -> Error {
        let map = self.inner.map_cache.get();
        let known = map.groups.get(&group);
        let elsewhere = known.filter(|known| !known.nodes().contains(&self.inner.node.id()));
        Error::StaleRoute { descriptor: elsewhere.cloned().map(Box::new) }
    }

    async fn locks(&self, group: GroupId) -> Result<ControlReply, Error> {
        let look = move |server: &Server| {
            let (_, found) = server.groups().find(|(id, _)| *id == group)?;
            // E6: a replica that has stopped applying its log has no lock information.
            let stopped = found.stopped().map(Error::FailedPrecondition);
            let report = || found.manager().lock_report(SPANS_MAX).to_string();
            Some(stopped.map_or_else(|| Ok(ControlReply::Locks(report())), Err))
        };
        let found = self.inner.node.inspect(look).await.into_iter().flatten().next();
        found.unwrap_or_else(|| Err(self.stale_route(group)))
    }
}
