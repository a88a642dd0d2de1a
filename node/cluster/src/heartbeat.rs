//! Heartbeats to the root group leader. They report the groups that this node leads, their load,
//! and their membership changes.

use crate::join;
use crate::map_cache::MapCache;
use crate::root::Root;
use crate::server::Inner;
use crate::transport::NodeTransport;
use crate::usage::UsageMeter;
use proto::control::{ControlReply, ControlRequest, Heartbeat, JoinRequest, RangeUsage};
use proto::request::Members;
use proto::universe::{Descriptor, NodeInfo};
use proto::{Error, GroupId, NodeId};
use rpc::Target;
use spanserver::Server;
use spanserver::runtime::Node;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The intervals between checks of this node's groups while active and while idle. The sender is
/// active for `ACTIVE_FOR` after a change that must be reported, or after a failed attempt to join.
const POLL_EVERY_ACTIVE: Duration = Duration::from_millis(100);
const POLL_EVERY_IDLE: Duration = Duration::from_millis(500);
/// How long the sender stays active after an event.
const ACTIVE_FOR: Duration = Duration::from_secs(3);
/// Interval between heartbeats if nothing has changed.
const BEAT_EVERY: Duration = Duration::from_secs(1);
/// How long to wait for a reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of descriptors per heartbeat. The rest follow in the next heartbeat.
const CHANGED_MAX: usize = 256;

/// Sends a node's heartbeats; see the [module documentation](self).
pub(crate) struct HeartbeatSender {
    pub node: Arc<Node>,
    pub root: Arc<Root>,
    pub map_cache: Arc<MapCache>,
    pub transport: Arc<NodeTransport>,
    /// The information about this node that the root group stores.
    pub info: NodeInfo,
    /// Addresses to ask if no known node replies.
    pub join_addresses: Vec<String>,
    /// Whether this node is about to stop.
    pub stopping: Arc<AtomicBool>,
    pub inner: Arc<Inner>,
}

/// The groups that a node leads.
#[derive(Default)]
struct LedGroups {
    groups: Vec<GroupId>,
    changing: Vec<(GroupId, Members)>,
    changed: Vec<Descriptor>,
}

impl HeartbeatSender {
    /// Sends heartbeats for as long as the node runs.
    pub async fn run(self) {
        let mut last_sent = Instant::now().checked_sub(BEAT_EVERY).unwrap_or_else(Instant::now);
        let mut led_before = Vec::new();
        let mut master = None;
        let mut joined = false;
        let mut last_event = Instant::now();
        let mut meter = UsageMeter::default();
        loop {
            if !joined {
                joined = self.rejoin().await;
            }
            let led = self.led_groups().await;
            let news = !led.changed.is_empty() || led.groups != led_before;
            if news || !joined {
                last_event = Instant::now();
            }
            if news || last_sent.elapsed() >= BEAT_EVERY {
                led_before.clone_from(&led.groups);
                last_sent = Instant::now();
                let usage = meter.measure(&self.node).await;
                self.send(led, usage, &mut master).await;
            }
            let often = last_event.elapsed() < ACTIVE_FOR;
            tokio::time::sleep(if often { POLL_EVERY_ACTIVE } else { POLL_EVERY_IDLE }).await;
        }
    }

    /// Finds the groups that this node leads, and any of their membership changes that the map does
    /// not show yet.
    async fn led_groups(&self) -> LedGroups {
        let map = self.map_cache.get();
        let me = self.node.id();
        let find = move |server: &Server| {
            let led = server.groups().filter(|(_, group)| {
                group.replica().leading().is_some() && group.replica().leader_hint() == Some(me)
            });
            let mut found = LedGroups::default();
            for (id, group) in led {
                found.groups.push(id);
                found.changing.extend(group.changing().map(|members| (id, members)));
                let known = map.groups.get(&id).map_or(0, |known| known.generation);
                if group.descriptor().generation > known && found.changed.len() < CHANGED_MAX {
                    found.changed.push(group.descriptor().clone());
                }
            }
            found
        };
        let mut led = LedGroups::default();
        for part in self.node.inspect(find).await {
            led.groups.extend(part.groups);
            led.changing.extend(part.changing);
            led.changed.extend(part.changed);
        }
        led.changed.truncate(CHANGED_MAX);
        led
    }

    /// Sends a heartbeat to the root group leader.
    async fn send(&self, led: LedGroups, usage: Vec<RangeUsage>, master: &mut Option<NodeId>) {
        let map = self.map_cache.get();
        let beat = Heartbeat {
            cluster: map.founding.cluster.clone(),
            node: self.node.id(),
            instance: self.info.instance.clone(),
            address: self.info.address.clone(),
            version: map.version,
            changed: led.changed,
            leads: led.groups,
            changing: led.changing,
            usage,
            has_time: self.node.clock().now().is_ok(),
            // A node that nobody can call gets no leaderships either (Y14).
            stopping: self.stopping.load(Ordering::Relaxed) || self.inner.is_uncallable(),
        };
        let mut next = *master;
        for node in self.candidates() {
            let node = next.take().unwrap_or(node);
            match self.send_to(node, beat.clone()).await {
                Ok(reply) if self.check_removal(&reply) => return,
                Ok(reply) => {
                    *master = Some(node);
                    if let ControlReply::Map(map) = reply {
                        self.map_cache.update(*map);
                    }
                    return;
                }
                Err(Error::NotLeader { hint }) => next = hint,
                Err(error) => tracing::debug!(%node, %error, "the heartbeat failed"),
            }
        }
        *master = None;
        self.fetch_maps().await;
        // No known node has accepted the heartbeat, perhaps because all nodes changed their
        // addresses at the same time. So send the heartbeat to the configured addresses. The nodes
        // there learn this node's new address from it, and then report their own addresses through
        // their heartbeats and links.
        for address in &self.join_addresses {
            let target = Target::address(address);
            let beat = ControlRequest::Heartbeat(beat.clone());
            let reply = self.transport.connections.control(&target, &beat, REPLY_TIMEOUT).await;
            if let Ok(ControlReply::Map(map)) = reply {
                self.map_cache.update(*map);
            }
        }
    }

    /// Asks all known nodes for their maps. A newer map may contain the location of the root group
    /// leader. That leader may be a node that this one's map lacks.
    async fn fetch_maps(&self) {
        let peers = self.map_cache.peers().into_iter();
        let peers = peers.map(|(node, address)| Target::node(node, address));
        for to in self.map_cache.newcomer().into_iter().chain(peers) {
            let connections = &self.transport.connections;
            let reply = connections.control(&to, &ControlRequest::Map, REPLY_TIMEOUT).await;
            if let Ok(ControlReply::Map(map)) = reply
                && map.founding.cluster == self.map_cache.get().founding.cluster
            {
                self.map_cache.update(*map);
            }
        }
    }

    /// Rejoins after a restart, since the address, zone or clock may have changed. Returns `false`
    /// if no node accepted or rejected the request.
    async fn rejoin(&self) -> bool {
        let cluster = Some(self.map_cache.get().founding.cluster.clone());
        let request = JoinRequest { info: self.info.clone(), cluster };
        if self.map_cache.get().nodes.is_empty() {
            // This node has lost its copy of the map, so join through the configured addresses like
            // a new node.
            for address in &self.join_addresses {
                match join::join_at(&self.transport.connections, address, &request).await {
                    Ok(Ok((joined, _))) => self.map_cache.update(joined.map),
                    Ok(Err(reason)) => tracing::warn!(address, reason, "cannot join here"),
                    Err(error) => tracing::debug!(address, %error, "cannot join here"),
                }
            }
        }
        let mut next = None;
        for node in self.candidates() {
            let node = next.take().unwrap_or(node);
            let answer = if node == self.node.id() {
                self.root.join(request.clone(), self.root.level.newest()).await
            } else {
                let join = ControlRequest::Join(request.clone());
                self.transport.control(node, join, REPLY_TIMEOUT).await
            };
            match answer.map(join::joined) {
                Ok(Ok((joined, _))) => {
                    self.map_cache.update(joined.map);
                    return self.root.time.is_some()
                        || crate::folder::remove_time(&self.inner.folder).is_ok();
                }
                Ok(Err(reply)) if self.check_removal(&reply) => return true,
                Err(Error::NotLeader { hint }) => next = hint,
                Ok(Err(_)) => {}
                Err(error) => {
                    tracing::debug!(%node, %error, "the node does not accept this one yet")
                }
            }
        }
        false
    }

    /// Returns whether the reply is a refusal by this node's own universe, which means that the
    /// node was removed. In that case, stores the reason in `expelled`, so that the program stops
    /// the server. Refusals by other universes are ignored.
    fn check_removal(&self, reply: &ControlReply) -> bool {
        let ControlReply::Refused { cluster, reason } = reply else { return false };
        let ours = *cluster == self.map_cache.get().founding.cluster;
        if ours {
            tracing::error!(reason, "the universe refused this node");
            self.inner.expelled.send_replace(Some(reason.clone()));
        }
        ours
    }

    async fn send_to(&self, node: NodeId, beat: Heartbeat) -> Result<ControlReply, Error> {
        if node == self.node.id() {
            return self.root.heartbeat(beat).await;
        }
        self.transport.control(node, ControlRequest::Heartbeat(beat), REPLY_TIMEOUT).await
    }

    /// Returns the nodes that may be the root group leader. The group's known members come first,
    /// followed by all other nodes in case the map is stale.
    fn candidates(&self) -> Vec<NodeId> {
        let map = self.map_cache.get();
        let mut all = map.groups.get(&GroupId::ROOT).map(|root| root.nodes()).unwrap_or_default();
        all.push(self.node.id());
        all.extend(self.map_cache.peers().into_keys());
        let mut once = Vec::new();
        all.retain(|node| !once.contains(node) && (once.push(*node), true).1);
        all
    }
}
