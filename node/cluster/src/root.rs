//! The universe master: the duties of the root group leader (S4).
//!
//! The universe master admits nodes, receives their heartbeats, records group membership, and
//! executes orders from operators. All state that must survive is in the root group's rows
//! ([`rows`]), for example a row `un` for each node and a row `ug` for each group. The list of live
//! nodes is kept only in memory, and a new leader rebuilds it from heartbeats within a few seconds.
//! A node that wrongly believes it is the root group leader does no harm, because it changes the
//! rows only through transactions, which are serialized with the real leader's transactions.
//!
//! ```text
//!   Join ──────▶ checked against the rows ──▶ row `un` ──▶ the reply has the map
//!   Heartbeat ─▶ stored; rows `ug`, `un` if members or addresses changed ──▶ the map, if newer
//!   orders ────▶ row `un` (drain, replace), which the driver then carries out
//! ```

use crate::folder_level::FolderLevel;
use crate::leader_backoff::LeaderBackoff;
use crate::map_cache::MapCache;
use crate::operation_state::Operations;
use crate::rows;
use crate::transport::NodeTransport;
use parking_lot::Mutex;
use proto::control::{ControlReply, Heartbeat, JoinRequest, Joined};
use proto::universe::{Descriptor, NodeInfo, NodeState, UniverseMap};
use proto::{Error, GroupId, NodeId, Slot};
use spanserver::runtime::Node;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};
use truetime::cluster::PROVIDER;
use txn::client::{Client, Placements, SharedLayout};

/// A near node counts as dead if it has sent no heartbeat for this long. Placement, status output
/// and operator commands use this limit. Data replication does not.
pub(crate) const ALIVE_FOR: Duration = Duration::from_secs(4);

/// The state that the root group leader keeps only in memory.
#[derive(Default)]
pub(crate) struct LeaderState {
    /// When this node became the root group leader.
    pub leads_since: Option<Instant>,
    /// The latest heartbeat from each node.
    pub heartbeats: BTreeMap<NodeId, (Instant, Heartbeat)>,
    /// For each group with a requested change: when the request expires, and the group's members
    /// after the change. The members are `None` if the request is a leadership transfer.
    pub pending: BTreeMap<GroupId, (Instant, Option<proto::request::Members>)>,
    /// For each group, the number of attempts to change its membership since the last successful
    /// change.
    pub attempts: BTreeMap<GroupId, u32>,
    /// The nodes that hand back the leaderships that placement has assigned to them.
    pub leader_backoff: LeaderBackoff,
    /// The longest round trip between the servers.
    pub round_trip: Duration,
}

impl LeaderState {
    /// Extends a wait by the time in which a distant node connects and gets an answer.
    pub fn at_a_distance(&self, wait: Duration) -> Duration {
        wait + 4 * self.round_trip
    }

    /// Whether a node that has sent a heartbeat at this time counts as alive.
    pub fn is_recent(&self, at: Instant) -> bool {
        at.elapsed() < self.at_a_distance(ALIVE_FOR)
    }

    /// The heartbeats of the nodes that count as alive.
    pub fn recent_heartbeats(&self) -> impl Iterator<Item = &Heartbeat> {
        self.heartbeats.values().filter(|(at, _)| self.is_recent(*at)).map(|(_, beat)| beat)
    }
}

/// The duties of the root group leader; see the [module documentation](self).
pub(crate) struct Root {
    pub node: Arc<Node>,
    pub client: Client,
    pub map_cache: Arc<MapCache>,
    /// The key that seals certificates, in hexadecimal, for new nodes.
    pub certificate_key: String,
    pub state: Mutex<LeaderState>,
    /// The transport for requests to other nodes.
    pub transport: Arc<NodeTransport>,
    /// The layout, shared with the client.
    pub layout: Arc<SharedLayout>,
    /// The placement options assigned to keys.
    pub placement_options: Mutex<Arc<Placements>>,
    /// The keys of the databases that have a `default_leader`, each with that zone.
    pub leader_zones: Mutex<Vec<(proto::KeyRange, String)>>,
    pub operations: Mutex<Operations>,
    /// The level of this node's folder.
    pub level: Arc<FolderLevel>,
    /// The placement thresholds.
    pub limits: placement::Limits,
    /// How many times a replica's rows were found to differ from the majority of its group.
    pub differing: AtomicU64,
    /// `None` unless the clock is `cluster`.
    pub time: Option<Arc<crate::time::Time>>,
}

impl Root {
    /// Returns an error unless this node is the root group leader.
    pub async fn check_leader(&self) -> Result<(), Error> {
        let me = self.node.id();
        match self.node.group(GroupId::ROOT).await {
            Some(status) if status.leader == Some(me) && status.lease_end.is_some() => Ok(()),
            Some(status) => {
                Err(Error::NotLeader { hint: status.leader.filter(|leader| *leader != me) })
            }
            None => Err(Error::NotLeader { hint: None }),
        }
    }

    /// Returns the last root group slot applied on this node. If the slot is unchanged, so are the
    /// root group's rows.
    pub async fn applied_slot(&self) -> Slot {
        self.node.group(GroupId::ROOT).await.map_or(Slot::ZERO, |status| status.applied)
    }

    /// Reads the map from the root group's rows.
    pub async fn reload(&self) -> Result<Arc<UniverseMap>, Error> {
        if let Some(map) = rows::load(&self.client, &self.map_cache.get()).await? {
            self.map_cache.update(map);
        }
        Ok(self.map_cache.get())
    }

    /// Reads the layout and the placement options from the root group's rows.
    pub async fn reload_placement_options(&self) -> Result<(), Error> {
        self.client.look_up_layout().await?;
        *self.placement_options.lock() = Arc::new(self.client.placements().await?);
        *self.leader_zones.lock() = self.client.leader_zones().await?;
        Ok(())
    }

    /// Admits a node to the universe, either for the first time or after a restart. `reads` is the
    /// newest level that the node can read.
    pub async fn join(&self, request: JoinRequest, reads: u32) -> Result<ControlReply, Error> {
        let ours = &self.map_cache.get().founding.cluster;
        if request.cluster.as_ref().is_some_and(|cluster| cluster != ours) {
            // The sender belongs to another universe, which previously used this address.
            return Err(Error::NotLeader { hint: None });
        }
        self.check_leader().await?;
        let map = self.reload().await?;
        if self.time.is_some() && map.version == truetime::Timestamp::MIN {
            // The first map comes with the level, which the node must learn.
            return Err(Error::NotLeader { hint: None });
        }
        let kinds = [
            (self.node.id(), self.time.is_some()),
            (request.info.node, request.info.clock == PROVIDER),
        ];
        if let Err(reason) = check_unmixed(kinds).and_then(|()| admit(&map, &request.info)) {
            return Ok(self.refused(reason));
        }
        let info = request.info;
        let level = rows::admit_node(&self.client, info.node, reads, |there| {
            // Check again inside the transaction: another node may have joined with this number
            // since the check above.
            let other = |there: &NodeInfo| there.instance != info.instance;
            if there.as_ref().is_some_and(|there| other(there) || there.state == NodeState::Removed)
            {
                return Err(Error::aborted("the node was changed concurrently"));
            }
            let state = there.as_ref().map_or(NodeState::Active, |there| there.state);
            let now = NodeInfo { state, replaced_by: None, ..info.clone() };
            Ok((there.as_ref() != Some(&now)).then_some(now))
        })
        .await?;
        tracing::info!(node = %info.node, address = info.address, zone = info.zone, "joined");
        let map = UniverseMap::clone(&*self.reload().await?);
        let certificate_key = self.certificate_key.clone();
        let joined = Box::new(Joined { map, certificate_key });
        Ok(ControlReply::JoinedAt { joined, level })
    }

    fn refused(&self, reason: String) -> ControlReply {
        let cluster = self.map_cache.get().founding.cluster.clone();
        ControlReply::Refused { cluster, reason }
    }

    pub async fn heartbeat(&self, beat: Heartbeat) -> Result<ControlReply, Error> {
        let mut map = self.map_cache.get();
        if beat.cluster != map.founding.cluster {
            // The sender belongs to another universe, which previously used this address.
            return Err(Error::NotLeader { hint: None });
        }
        self.check_leader().await?;
        if !map.nodes.contains_key(&beat.node) {
            map = self.reload().await?;
        }
        match map.nodes.get(&beat.node) {
            None => return Ok(self.refused(format!("{} has not joined this universe", beat.node))),
            Some(info) if info.instance != beat.instance => {
                return Ok(self.refused(other_folder(beat.node)));
            }
            Some(info) if info.state == NodeState::Removed => {
                return Ok(self.refused(removed(beat.node)));
            }
            Some(_) => {}
        }
        self.state.lock().heartbeats.insert(beat.node, (Instant::now(), beat.clone()));
        let map = self.store_changes(&map, &beat).await?;
        if map.version > beat.version {
            return Ok(ControlReply::Map(Box::new(UniverseMap::clone(&map))));
        }
        Ok(ControlReply::Done)
    }

    /// Stores the changes that a heartbeat reports: the node's address and the members of its
    /// groups.
    async fn store_changes(
        &self,
        map: &Arc<UniverseMap>,
        beat: &Heartbeat,
    ) -> Result<Arc<UniverseMap>, Error> {
        let moved = map.nodes.get(&beat.node).is_some_and(|info| info.address != beat.address);
        let newer = |d: &&Descriptor| {
            map.groups.get(&d.group).is_none_or(|known| known.generation < d.generation)
        };
        let changed: Vec<Descriptor> = beat.changed.iter().filter(newer).cloned().collect();
        if moved {
            let address = &beat.address;
            rows::change_node(&self.client, beat.node, |there| {
                Ok(there.map(|there| NodeInfo { address: address.clone(), ..there }))
            })
            .await?;
        }
        if !changed.is_empty() {
            rows::store_descriptors(&self.client, &changed).await?;
        }
        if moved || !changed.is_empty() { self.reload().await } else { Ok(map.clone()) }
    }

    /// Starts draining or decommissioning a node if `on` is set, and stops otherwise. `what`
    /// selects between the two operations.
    pub async fn change_state(
        &self,
        node: NodeId,
        what: NodeState,
        on: bool,
    ) -> Result<ControlReply, Error> {
        self.check_leader().await?;
        rows::change_node(&self.client, node, |there| match there {
            None => Err(unknown(&self.map_cache.get(), node)),
            Some(there) => {
                let state = next_state(node, there.state, what, on)?;
                Ok((there.state != state).then_some(NodeInfo { state, ..there }))
            }
        })
        .await?;
        self.reload().await?;
        tracing::info!(%node, ?what, on, "changed the state of a node");
        Ok(ControlReply::Done)
    }

    /// Pauses or resumes placement.
    pub async fn pause(&self, paused: bool) -> Result<ControlReply, Error> {
        self.check_leader().await?;
        rows::pause(&self.client, paused).await?;
        self.reload().await?;
        tracing::info!(paused, "paused or resumed placement");
        Ok(ControlReply::Done)
    }

    /// Lists the key ranges with their load and size, busiest first. The sampled keys are left out
    /// unless `with_keys` is set.
    pub async fn hot(&self, with_keys: bool) -> Result<ControlReply, Error> {
        self.check_leader().await?;
        let state = self.state.lock();
        let beats = state.recent_heartbeats();
        let mut all: Vec<_> = beats.flat_map(|beat| beat.usage.iter().cloned()).collect();
        all.sort_by_key(|usage| std::cmp::Reverse((usage.rate, usage.bytes)));
        for usage in all.iter_mut().filter(|_| !with_keys) {
            (usage.middle, usage.writes, usage.reads) = Default::default();
        }
        Ok(ControlReply::Hot(all))
    }

    /// Removes a lost node. Its replicas move to other nodes.
    pub async fn replace(&self, lost: NodeId, by: Option<NodeId>) -> Result<ControlReply, Error> {
        self.check_leader().await?;
        let map = self.reload().await?;
        let refused = |why: String| Err(Error::FailedPrecondition(why));
        if !map.nodes.contains_key(&lost) {
            return Err(unknown(&map, lost));
        }
        let (is_new_leader, is_heard) = {
            let state = self.state.lock();
            let is_heard = state.recent_heartbeats().any(|beat| beat.node == lost);
            (state.leads_since.is_none_or(|since| state.is_recent(since)), is_heard)
        };
        if is_new_leader {
            return refused(
                "the state of the nodes is not known yet; try again in a few seconds".into(),
            );
        }
        if is_heard {
            return refused(format!("{lost} is alive; drain and stop it first"));
        }
        if let Some(by) = by {
            let known = map.nodes.get(&by).ok_or_else(|| unknown(&map, by))?;
            if by == lost || known.state != NodeState::Active || !self.is_alive(by) {
                return refused(format!(
                    "{by} cannot replace {lost}: it is not active or not reachable"
                ));
            }
        }
        rows::change_node(&self.client, lost, |there| {
            let gone = |there| NodeInfo { state: NodeState::Removed, replaced_by: by, ..there };
            Ok(there.map(gone))
        })
        .await?;
        self.reload().await?;
        tracing::warn!(%lost, by = ?by, "removed a lost node; its replicas move to other nodes");
        Ok(ControlReply::Done)
    }

    /// Whether a node sent a heartbeat recently, has a clock bound, and is not stopping.
    pub fn is_alive(&self, node: NodeId) -> bool {
        let state = self.state.lock();
        let beat = state.heartbeats.get(&node);
        beat.is_some_and(|(at, beat)| state.is_recent(*at) && beat.has_time && !beat.stopping)
    }
}

/// Returns a node's state after an operator command.
///
/// # Errors
/// The node has been removed, or the command starts or stops draining while the node is being
/// decommissioned. Such a command must not cancel the decommissioning.
fn next_state(
    node: NodeId,
    now: NodeState,
    target: NodeState,
    on: bool,
) -> Result<NodeState, Error> {
    match (now, target) {
        (NodeState::Removed, _) => Err(Error::FailedPrecondition(removed(node))),
        (NodeState::Decommissioning, NodeState::Draining) => {
            Err(Error::FailedPrecondition(format!(
                "{node} is being decommissioned and will lead no group; to keep it, run \
                 `meridian admin decommission {} --off`",
                node.0
            )))
        }
        _ if on => Ok(target),
        (now, target) => Ok(if now == target { NodeState::Active } else { now }),
    }
}

/// Checks whether the map allows a node to join. Returns the reason if it does not.
fn admit(map: &UniverseMap, info: &NodeInfo) -> Result<(), String> {
    if info.node == NodeId(0) {
        return Err("the node's number must be 1 or more".into());
    }
    if let Some(there) = map.nodes.get(&info.node) {
        return match there {
            there if there.instance != info.instance => Err(other_folder(info.node)),
            there if there.state == NodeState::Removed => Err(removed(info.node)),
            // The node is already known, so skip the clock comparison. After the host reboots, the
            // rows for the other nodes on that host still refer to the previous boot, and the
            // comparison would fail. The clocks are compared when the node opens its links.
            _ => Ok(()),
        };
    }
    let others = map.nodes.values().filter(|other| other.state != NodeState::Removed);
    let mut others = others.map(|other| (other.node, other.host.as_str(), other.clock.as_str()));
    others.try_for_each(|other| {
        check_clocks((info.node, info.host.as_str(), info.clock.as_str()), other)
    })
}

/// A node with its [`NodeInfo::host`] and its clock provider.
type NodeClock<'a> = (NodeId, &'a str, &'a str);

/// Checks that both nodes have cluster time, or neither.
pub(crate) fn check_unmixed(nodes: [(NodeId, bool); 2]) -> Result<(), String> {
    let ([(with, true), (without, false)] | [(without, false), (with, true)]) = nodes else {
        return Ok(());
    };
    Err(format!(
        "{with} has --clock cluster and {without} has not, but this clock mixes with no other; to \
         change the clock, stop all servers first"
    ))
}

/// Checks that two nodes' clocks are compatible. The `local` and `simulated` clocks work only for
/// processes on the same host that measure time from the same reading of the host's clock (T6).
///
/// # Errors
/// Returns the reason the clocks are incompatible.
pub(crate) fn check_clocks(one: NodeClock<'_>, other: NodeClock<'_>) -> Result<(), String> {
    let of_host = |(_, _, clock): &NodeClock<'_>| matches!(*clock, "local" | "simulated");
    if one.1 == other.1 || !(of_host(&one) || of_host(&other)) {
        return Ok(());
    }
    let whose = if of_host(&one) { one } else { other };
    Err(format!(
        "{} and {} do not share a host's time (other hosts, other users, or containers without a \
         common /dev/shm), but the clock of {} (`{}`) is valid only among nodes that do; start all \
         with --clock cluster, or use masters, system or clockbound",
        one.0, other.0, whose.0, whose.2
    ))
}

fn other_folder(node: NodeId) -> String {
    format!(
        "{node} is registered with another data folder; if that one is lost, start with a new number and run \
         `meridian admin replace-node {}`",
        node.0
    )
}

fn removed(node: NodeId) -> String {
    format!(
        "{node} was removed; its number is never used again: start with a new folder and number"
    )
}

fn unknown(map: &UniverseMap, node: NodeId) -> Error {
    let known: Vec<String> = map.nodes.keys().map(|node| node.to_string()).collect();
    Error::InvalidArgument(format!("unknown node {node}; this universe has {}", known.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(node: u32, host: &str, clock: &str) -> NodeInfo {
        NodeInfo {
            node: NodeId(node),
            instance: format!("i{node}"),
            address: String::new(),
            zone: "a".into(),
            state: NodeState::Active,
            replaced_by: None,
            host: host.into(),
            clock: clock.into(),
        }
    }

    #[test]
    fn draining_does_not_cancel_decommissioning() {
        use NodeState::{Active, Decommissioning, Draining, Removed};
        let after = |now, what, on| next_state(NodeId(4), now, what, on).ok();
        assert_eq!(after(Active, Draining, true), Some(Draining));
        assert_eq!(after(Draining, Draining, false), Some(Active));
        assert_eq!(after(Draining, Decommissioning, true), Some(Decommissioning));
        assert_eq!(
            after(Draining, Decommissioning, false),
            Some(Draining),
            "decommissioning was off"
        );
        assert_eq!(after(Decommissioning, Decommissioning, false), Some(Active));
        assert_eq!(after(Decommissioning, Draining, true), None);
        assert_eq!(after(Decommissioning, Draining, false), None);
        assert_eq!(after(Removed, Decommissioning, false), None);
    }

    #[test]
    fn nodes_that_may_join() {
        let mut map = UniverseMap::default();
        map.nodes.insert(NodeId(1), info(1, "h1", "local"));
        assert_eq!(admit(&map, &info(2, "h1", "local")), Ok(()));
        assert_eq!(admit(&map, &info(1, "h1 after a restart", "local")), Ok(()), "it restarts");
        let refused = |map: &UniverseMap, info| admit(map, &info).unwrap_err();
        assert!(refused(&map, info(2, "h2", "local")).contains("share a host's time"));
        assert!(refused(&map, info(2, "h2", "system")).contains("the clock of n1"));
        let other_disk = NodeInfo { instance: "x".into(), ..info(1, "h1", "local") };
        assert!(refused(&map, other_disk).contains("replace-node 1"));
        map.nodes.get_mut(&NodeId(1)).unwrap().state = NodeState::Removed;
        assert!(refused(&map, info(1, "h1", "local")).contains("never used again"));
        assert_eq!(admit(&map, &info(2, "h2", "local")), Ok(()), "removed nodes do not count");
    }
}
