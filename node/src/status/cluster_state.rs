//! The cluster state as reported by the nodes, and facts derived from it.
//!
//! A [`ClusterState`] holds a map and the responses from all nodes on that map. The nodes respond
//! at different times, so they may disagree. If two nodes both claim to be a group's leader, the
//! one with the higher ballot is the newer leader. This module sends no requests, so tests can
//! build their own states.

pub use cluster::Condition;
use proto::control::NodeReport;
use proto::request::{GroupStatus, Members};
use proto::universe::{Descriptor, NodeInfo, NodeState, PlacementOptions, UniverseMap};
use proto::{GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use truetime::{Interval, Timestamp};

/// The state of a cluster.
#[derive(Clone, Debug)]
pub struct ClusterState {
    /// The newest map that any node returned.
    pub map: UniverseMap,
    /// Maps each node to its response, or to the reason it did not respond. Removed nodes are
    /// omitted.
    pub answers: BTreeMap<NodeId, Result<Answer, String>>,
    /// The nodes' warnings about their listeners, each a message and a hint (U2, U6).
    pub listeners: Vec<(String, String)>,
    /// What the nodes report to be wrong with themselves and their peers.
    pub conditions: Vec<Condition>,
    /// The nodes that are in `answers`, but did not report their conditions.
    pub conditions_unknown: Vec<NodeId>,
    /// The longest votes that a node reports (L9). `None` if none has answered.
    pub lease: Option<Duration>,
    /// The keepers, if the universe has cluster time.
    pub time: Option<cluster::Overview>,
    /// The round trip between each two zones.
    pub round_trips: BTreeMap<[String; 2], Duration>,
    /// The read requests that each node has answered since its start.
    pub reads: BTreeMap<NodeId, u64>,
}

/// The responses from one node.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The node's state.
    pub report: NodeReport,
    /// The replicas on the node.
    pub groups: Vec<GroupStatus>,
    /// The node's clock reading, or `None` if its clock has no error bound (T5).
    pub now: Option<Interval>,
    /// Why the node cannot replace another one yet, for example because it has not caught up.
    pub unready: Vec<String>,
}

impl ClusterState {
    /// Returns the node's response, if it responded.
    pub fn answer(&self, node: NodeId) -> Option<&Answer> {
        self.answers.get(&node)?.as_ref().ok()
    }

    /// Returns the node's zone, or `?` if the node is not in the map.
    pub fn zone(&self, node: NodeId) -> &str {
        self.map.nodes.get(&node).map_or("?", |info| info.zone.as_str())
    }

    /// Returns the nodes that have not been removed.
    pub fn present(&self) -> impl Iterator<Item = &NodeInfo> {
        self.map.nodes.values().filter(|info| info.state != NodeState::Removed)
    }

    /// Returns all groups, sorted by number.
    pub fn groups(&self) -> Vec<Group<'_>> {
        self.groups_where(|_| true)
    }

    /// Returns the group `id`, if it exists.
    pub fn group(&self, id: GroupId) -> Option<Group<'_>> {
        self.groups_where(|group| group == id).pop()
    }

    fn groups_where(&self, is_selected: impl Fn(GroupId) -> bool) -> Vec<Group<'_>> {
        let mut statuses: BTreeMap<GroupId, Vec<(&GroupStatus, Option<Interval>)>> =
            BTreeMap::new();
        for answer in self.answers.values().flatten() {
            for status in answer.groups.iter().filter(|status| is_selected(status.group)) {
                statuses.entry(status.group).or_default().push((status, answer.now));
            }
        }
        let descriptors = self.map.groups.values().filter(|one| is_selected(one.group));
        descriptors
            .map(|descriptor| {
                let at = statuses.remove(&descriptor.group).unwrap_or_default();
                Group::of(descriptor, at)
            })
            .collect()
    }

    /// The number of voters that a group should have, according to its placement options or the
    /// universe's default.
    pub fn replica_target(&self, group: GroupId) -> usize {
        let options = self.map.following.get(&group).and_then(|name| self.map.placements.get(name));
        options.map_or(self.map.founding.replicas, PlacementOptions::voters) as usize
    }

    /// Counts a group's voters, excluding those on removed nodes. A removed node stays in the voter
    /// list until another node replaces it.
    pub fn voters(&self, group: &Group<'_>) -> usize {
        let is_present = |node: &&NodeId| {
            self.map.nodes.get(node).is_some_and(|info| info.state != NodeState::Removed)
        };
        group.members.voters.iter().filter(is_present).count()
    }

    /// Whether a group has fewer voters than it should have.
    pub fn lacks_voters(&self, group: &Group<'_>) -> bool {
        self.voters(group) < self.replica_target(group.id)
    }

    /// Whether every node responds, every group has a leader, and no group is changing its
    /// membership. Groups without placement options must have at least `replicas` voters, and no
    /// learners.
    pub fn is_settled(&self, replicas: usize) -> bool {
        let all_answer = !self.answers.is_empty() && self.answers.values().all(Result::is_ok);
        let is_placed = |group: &Group<'_>| {
            let Members { voters, learners, .. } = &group.members;
            self.map.following.contains_key(&group.id)
                || (voters.len() >= replicas && learners.is_empty())
        };
        let is_settled = |group: &Group<'_>| {
            group.leader.is_some()
                && !group.is_changing()
                && is_placed(group)
                && group.replicas.iter().all(|replica| replica.status.is_some())
        };
        let groups = self.groups();
        all_answer && !groups.is_empty() && groups.iter().all(is_settled)
    }
}

/// The role of a replica in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The replica votes and stores rows.
    Voter,
    /// The replica votes but stores no rows.
    Witness,
    /// The replica receives the log but does not vote.
    Learner,
    /// The replica has data for the group but is not, or is no longer, a member.
    Outside,
}

impl Role {
    /// The name of the role in tables and JSON objects.
    pub fn name(self) -> &'static str {
        match self {
            Role::Voter => "voter",
            Role::Witness => "witness",
            Role::Learner => "learner",
            Role::Outside => "outside",
        }
    }
}

/// A replica of a group.
#[derive(Clone, Copy, Debug)]
pub struct Replica<'s> {
    /// The node that hosts the replica.
    pub node: NodeId,
    /// The replica's role.
    pub role: Role,
    /// The replica's status, or `None` if the node did not respond or does not know the group.
    pub status: Option<&'s GroupStatus>,
    /// The clock reading on the replica's node.
    now: Option<Interval>,
}

impl Replica<'_> {
    /// Returns the clock reading on the replica's node, or `None` if the clock has no error bound
    /// or the node did not respond.
    pub fn now(&self) -> Option<Interval> {
        self.now
    }

    /// Returns the time left on the replica's lease, or zero if it has expired. Returns `None` if
    /// the replica is not the leader or its node has no clock bound.
    pub fn lease_left(&self) -> Option<Duration> {
        let end = self.status?.lease_end?;
        Some(end.since(self.now?.latest()))
    }

    /// The age of the newest write that the replica has applied. `None` if there has been no write
    /// yet, or if the replica's node has no clock bound.
    pub fn age(&self) -> Option<Duration> {
        let at = self.status?.safe_time;
        (at > Timestamp::MIN).then_some(self.now?.latest().since(at))
    }
}

/// A group's state, assembled from its replicas' responses.
#[derive(Clone, Debug)]
pub struct Group<'s> {
    /// The group number.
    pub id: GroupId,
    /// The group's members according to its leader, or according to the map if there is no leader.
    pub members: Members,
    /// The group's replicas, sorted by node.
    pub replicas: Vec<Replica<'s>>,
    /// The group's leader, provided that node responded.
    pub leader: Option<NodeId>,
    /// The highest known membership generation.
    pub generation: u64,
}

impl<'s> Group<'s> {
    fn of(
        descriptor: &Descriptor,
        statuses: Vec<(&'s GroupStatus, Option<Interval>)>,
    ) -> Group<'s> {
        let leading = statuses
            .iter()
            .filter(|(status, _)| status.leader == Some(status.node) && !status.removed)
            .filter(|(status, now)| leads(status, *now))
            .max_by_key(|(status, _)| status.ballot);
        let members = leading.map_or(&descriptor.members, |(status, _)| &status.members).clone();
        let mut nodes: BTreeSet<NodeId> =
            members.voters.union(&members.learners).copied().collect();
        nodes.extend(statuses.iter().map(|(status, _)| status.node));
        let replicas = nodes.into_iter().filter_map(|node| {
            let reported = statuses.iter().find(|(status, _)| status.node == node);
            let replica = Replica {
                node,
                role: role(&members, node),
                status: reported.map(|(status, _)| *status),
                now: reported.and_then(|(_, now)| *now),
            };
            // A removed replica is not part of the group, even if its data is still on a disk.
            let is_left = replica.role == Role::Outside;
            (!is_left || replica.status.is_some_and(|status| !status.removed)).then_some(replica)
        });
        let replicas: Vec<Replica<'s>> = replicas.collect();
        let generations = replicas.iter().filter_map(|replica| Some(replica.status?.generation));
        Group {
            id: descriptor.group,
            leader: leading.map(|(status, _)| status.node),
            generation: generations.fold(descriptor.generation, u64::max),
            members,
            replicas,
        }
    }

    /// Returns the leader replica.
    pub fn leading(&self) -> Option<&Replica<'s>> {
        let leader = self.leader?;
        self.replicas.iter().find(|replica| replica.node == leader)
    }

    /// Whether the group's membership is changing or about to change.
    pub fn is_changing(&self) -> bool {
        self.statuses().any(|status| status.is_changing())
    }

    /// Whether the group is transitioning between two sets of voters.
    pub fn is_joint(&self) -> bool {
        self.statuses().any(|status| status.joint)
    }

    /// Whether the group is idle, according to its leader.
    pub fn is_asleep(&self) -> bool {
        self.leading().and_then(|leader| leader.status).is_some_and(|status| status.asleep)
    }

    /// Returns the replicas that have lost data on disk and are being repaired.
    pub fn repairing(&self) -> impl Iterator<Item = NodeId> {
        self.statuses().filter(|status| status.repairing).map(|status| status.node)
    }

    /// Returns the voters on nodes that did not respond or do not know the group.
    pub fn silent_voters(&self) -> Vec<NodeId> {
        let is_silent = |replica: &&Replica<'_>| {
            matches!(replica.role, Role::Voter | Role::Witness) && replica.status.is_none()
        };
        self.replicas.iter().filter(is_silent).map(|replica| replica.node).collect()
    }

    /// Whether a majority of the voters responded.
    pub fn has_majority(&self) -> bool {
        let voters = self.members.voters.len();
        voters - self.silent_voters().len() > voters / 2
    }

    /// The number of chosen entries that a replica has not applied yet.
    pub fn lag(&self, replica: &Replica<'_>) -> Option<u64> {
        let chosen = self.statuses().map(|status| status.chosen.0).max()?;
        Some(chosen.saturating_sub(replica.status?.applied.0))
    }

    fn statuses(&self) -> impl Iterator<Item = &'s GroupStatus> {
        self.replicas.iter().filter_map(|replica| replica.status)
    }
}

/// Whether a replica's lease is valid according to its node's clock. An idle (sleeping) group
/// counts as valid, because the servers renew its lease without telling the replica, so `lease_end`
/// is out of date.
fn leads(status: &GroupStatus, now: Option<Interval>) -> bool {
    let Some(end) = status.lease_end else { return false };
    status.asleep || now.is_some_and(|now| end > now.latest())
}

fn role(members: &Members, node: NodeId) -> Role {
    if members.witnesses.contains(&node) {
        Role::Witness
    } else if members.voters.contains(&node) {
        Role::Voter
    } else if members.learners.contains(&node) {
        Role::Learner
    } else {
        Role::Outside
    }
}
