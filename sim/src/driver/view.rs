//! The driver's view of the cluster, built from the answers that any client can get and from the
//! operations that the driver has started.

use super::{Moving, REPLICAS};
use futures::future::join_all;
use placement::{Fragment, Group, Limits, Node, Sample, Situation};
use proto::operation::Operation;
use proto::request::{GroupStatus, Members, ReplyBody};
use proto::universe::NodeState;
use proto::{Error, GroupId, Key, KeyRange, Layout, NodeId, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, TimestampBound};

/// Planner thresholds scaled for a universe that holds a few kilobytes and runs for seconds.
const LIMITS: Limits = Limits {
    grace: Duration::from_millis(800),
    changes_max: 4,
    spreads_max: 2,
    transfers_max: 2,
    moves_max: 2,
    groups_max: 6,
    split_bytes: 3_000,
    split_rate: 60,
    group_bytes: 3_500,
    merge_bytes: 1_200,
    merge_rate: 10,
    settle: Duration::from_millis(300),
    merge_after: Duration::from_millis(800),
    tail_stay: Duration::from_millis(200),
};

/// A node is considered alive for this long after its latest answer.
const ALIVE_FOR: Duration = Duration::from_millis(300);
/// The window over which a range's write rate is averaged.
const RATE_OVER: Duration = Duration::from_millis(500);

/// The deadline and new members for an operation that the driver has started in a group. The
/// members are `None` if the operation does not change them.
type Begun = (Timestamp, Option<Members>);

/// What the driver knows about the nodes, the groups and their sizes.
pub(super) struct ClusterView {
    client: Client,
    /// All groups. A group that does not exist yet maps to its founder, the node that will create
    /// it. This state is persistent.
    groups: BTreeMap<GroupId, Option<NodeId>>,
    /// The groups whose founders have been told to create them.
    told: BTreeSet<GroupId>,
    /// The intended state of each node. This state is persistent.
    states: BTreeMap<NodeId, NodeState>,
    /// When each node last answered.
    heard: BTreeMap<NodeId, Timestamp>,
    listens_since: Option<Timestamp>,
    begun: BTreeMap<GroupId, Begun>,
    tried: BTreeMap<GroupId, u32>,
    moving: Moving,
}

impl ClusterView {
    pub fn new(
        client: Client,
        groups: Vec<GroupId>,
        nodes: Vec<NodeId>,
        moving: Moving,
    ) -> ClusterView {
        ClusterView {
            client,
            groups: groups.into_iter().map(|group| (group, None)).collect(),
            told: BTreeSet::new(),
            states: nodes.into_iter().map(|node| (node, NodeState::Active)).collect(),
            heard: BTreeMap::new(),
            listens_since: None,
            begun: BTreeMap::new(),
            tried: BTreeMap::new(),
            moving,
        }
    }

    /// The nodes that are not being drained.
    pub fn active(&self) -> Vec<NodeId> {
        let active = self.states.iter().filter(|(_, state)| **state == NodeState::Active);
        active.map(|(node, _)| *node).collect()
    }

    pub fn set(&mut self, node: NodeId, state: NodeState) {
        self.states.insert(node, state);
    }

    /// Records a group to be created. Its number is never reused.
    pub fn note_group(&mut self, group: GroupId, founder: NodeId) {
        self.groups.insert(group, Some(founder));
    }

    /// Returns each planned group whose founder has not yet been told to create it, along with that
    /// founder.
    pub fn founders(&self) -> Vec<(GroupId, NodeId)> {
        let planned = self.groups.iter().filter(|(group, _)| !self.told.contains(group));
        planned.filter_map(|(group, founder)| Some((*group, (*founder)?))).collect()
    }

    pub fn note_founded(&mut self, group: GroupId) {
        self.told.insert(group);
    }

    pub fn note_started(&mut self, group: GroupId, until: Timestamp, members: Option<Members>) {
        if members.is_some() {
            *self.tried.entry(group).or_default() += 1;
        }
        self.begun.insert(group, (until, members));
    }

    pub fn note_refused(&mut self, group: GroupId, until: Timestamp) {
        if let Some((waits, _)) = self.begun.get_mut(&group) {
            *waits = until.min(*waits);
        }
    }

    pub fn forget(&mut self) {
        self.heard.clear();
        self.begun.clear();
        self.tried.clear();
        self.told.clear(); // tell all founders again, regardless of the current members
        self.listens_since = None;
    }

    /// Whether every group has a leader, the layout is known, and no operation is in progress.
    pub fn knows_all(&self, situation: &Situation) -> bool {
        let led = situation.groups.values().all(|group| group.leader.is_some());
        led && !situation.fragments.is_empty() && self.begun.is_empty()
    }

    /// Queries all nodes about all groups. Returns `None` if the clock has no bound.
    pub async fn refresh(&mut self) -> Option<(Timestamp, Situation)> {
        let (statuses, fragments) = futures::join!(self.statuses(), self.fragments());
        let now = self.client.now().ok()?.latest();
        let since = *self.listens_since.get_or_insert(now);
        for (node, _) in &statuses {
            self.heard.insert(*node, now);
        }
        let groups: BTreeMap<GroupId, Group> = self
            .groups
            .keys()
            .copied()
            .collect::<Vec<_>>()
            .into_iter()
            .map(|id| (id, self.group(now, id, &statuses)))
            .collect();
        let node = |(id, state): (&NodeId, &NodeState)| {
            let heard = self.heard.get(id).copied();
            let node = Node {
                zone: id.to_string(),
                state: *state,
                alive: heard.is_some_and(|at| now.since(at) < ALIVE_FOR),
                silent: now.since(heard.unwrap_or(since)),
                replaced_by: None,
            };
            (*id, node)
        };
        let situation = Situation {
            limits: LIMITS,
            replicas: REPLICAS as u32,
            nodes: self.states.iter().map(node).collect(),
            groups,
            fragments: fragments.unwrap_or_default(),
            ..Situation::default()
        };
        Some((now, situation))
    }

    /// The status of every group at every node.
    async fn statuses(&self) -> Vec<(NodeId, GroupStatus)> {
        let router = self.client.router();
        let pairs = self.states.keys().flat_map(|node| self.groups.keys().map(|g| (*node, *g)));
        let asks = pairs.map(|(node, group)| async move {
            match router.call_node(node, group, Operation::Status).await.ok()?.body {
                ReplyBody::Status(status) => Some((node, status)),
                _ => None,
            }
        });
        join_all(asks).await.into_iter().flatten().collect()
    }

    fn group(&mut self, now: Timestamp, id: GroupId, all: &[(NodeId, GroupStatus)]) -> Group {
        let told = all.iter().map(|(_, status)| status).filter(|status| status.group == id);
        let best = told.max_by_key(|status| (status.lease_end.is_some(), status.ballot));
        let mut members = best.map(|status| status.members.clone()).unwrap_or_default();
        if members.voters.is_empty() {
            // No node has the group yet, so count the node that will create it as a member.
            members.voters.extend(self.groups.get(&id).copied().flatten());
        }
        let leads = best.filter(|status| status.lease_end.is_some());
        let changing = leads.and_then(|status| status.changing.clone());
        if let Some((until, desired)) = self.begun.get(&id) {
            let done = leads.is_some() && changing.is_none() && desired.as_ref() == Some(&members);
            if done {
                self.tried.remove(&id);
            }
            if done || now >= *until {
                self.begun.remove(&id);
            }
        }
        let begun = self.begun.get(&id).map(|(_, desired)| desired.clone());
        let begun = begun.map(|desired| desired.unwrap_or_else(|| members.clone()));
        Group {
            leader: leads.and_then(|status| status.leader),
            changing: changing.or(begun),
            tried: self.tried.get(&id).copied().unwrap_or_default(),
            members,
            options: None,
        }
    }

    /// Returns the layout's fragments. Their sizes and recent writes are computed from all row
    /// versions.
    async fn fragments(&self) -> Result<Vec<Fragment>, Error> {
        let ago = Duration::from_millis(20);
        let snapshot = self.client.snapshot(TimestampBound::ExactStaleness(ago))?;
        let layout = Layout::from_rows(&snapshot.scan_all(&Layout::rows()).await?)?;
        let now = snapshot.timestamp();
        let mut fragments = Vec::new();
        for held in layout.fragments().into_iter().filter(|held| held.group != GroupId::ROOT) {
            let mut versions = Vec::new();
            let mut resume = None;
            loop {
                let after = Timestamp::MIN;
                let page = snapshot.changes_page(&held.range, after, resume.as_ref()).await?;
                versions.extend(page.versions);
                resume = page.resume;
                if resume.is_none() {
                    break;
                }
            }
            fragments.push(self.fragment(now, &held, &versions));
        }
        Ok(fragments)
    }

    fn fragment(&self, now: Timestamp, held: &proto::Fragment, versions: &[Version]) -> Fragment {
        let size = |v: &Version| v.key.len() + v.value.as_ref().map_or(0, |value| value.len());
        let bytes: usize = versions.iter().map(size).sum();
        let late = versions.iter().filter(|version| now.since(version.at) < RATE_OVER);
        let sample =
            |version: &Version| Sample { age: now.since(version.at), key: version.key.clone() };
        let writes: Vec<Sample> = late.map(sample).collect();
        let overlaps = |moving: &KeyRange| moving.overlaps(&held.range);
        Fragment {
            age: now.since(held.since),
            moving: self.moving.lock().iter().any(overlaps),
            bytes: bytes as u64,
            rate: writes.len() as u64 * 1_000 / RATE_OVER.as_millis() as u64,
            middle: middle(versions, bytes / 2, size),
            writes,
            ..Fragment::quiet(held.range.clone(), held.group)
        }
    }
}

/// The first key at which the cumulative size exceeds `half`.
fn middle(versions: &[Version], half: usize, size: impl Fn(&Version) -> usize) -> Option<Key> {
    let mut sum = 0;
    let behind = versions.iter().find(|version| {
        sum += size(version);
        sum > half
    });
    behind.map(|version| version.key.clone())
}
