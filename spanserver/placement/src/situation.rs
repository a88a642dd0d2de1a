//! The planner's input: the state of the universe, and the thresholds.

use proto::request::Members;
use proto::universe::{NodeState, PlacementOptions};
use proto::{GroupId, Key, KeyRange, NodeId};
use std::collections::BTreeMap;
use std::time::Duration;

/// The state of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// The node's zone. Nodes in the same zone may fail together.
    pub zone: String,
    /// The node's intended state, for example draining.
    pub state: NodeState,
    /// Whether the node sent a heartbeat recently, has a clock bound and is not stopping. Only such
    /// a node can take replicas.
    pub alive: bool,
    /// The time since the node's last heartbeat. Time before the root group's current leader took
    /// over does not count.
    pub silent: Duration,
    /// The node that replaces this one when it is removed.
    pub replaced_by: Option<NodeId>,
}

/// The state of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// The nodes with replicas.
    pub members: Members,
    /// The leader, or `None` if unknown.
    pub leader: Option<NodeId>,
    /// The members that the group will have once the running change completes. During a leadership
    /// transfer, these are the current members. No other change starts until then, unless the
    /// running change is adding a node that has failed.
    pub changing: Option<Members>,
    /// The number of failed membership changes.
    pub tried: u32,
    /// The name of the group's placement options. `None` means [`Situation::replicas`] voters in
    /// different zones.
    pub options: Option<String>,
}

/// A sampled write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    /// Time since the write, accurate to one second or better.
    pub age: Duration,
    /// The written key.
    pub key: Key,
}

/// A contiguous range of keys in one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fragment {
    /// The keys. Fragments do not overlap.
    pub range: KeyRange,
    /// The group that holds the keys.
    pub group: GroupId,
    /// The name of the placement options that the keys require. If the group has different options,
    /// the keys move. All keys in a fragment must require the same options.
    pub options: Option<String>,
    /// Time since the range last moved.
    pub age: Duration,
    /// Whether some of these keys are being moved.
    pub moving: bool,
    /// Whether the size and the load were reported for exactly this range. If not, both values are
    /// estimates or zero, and the fragment is not merged.
    pub measured: bool,
    /// Size of the rows, including old versions, in bytes.
    pub bytes: u64,
    /// Requests per second, averaged over about ten seconds.
    pub rate: u64,
    /// A key that roughly halves the fragment by size. `None` means that it is unknown, which
    /// prevents splitting by size.
    pub middle: Option<Key>,
    /// Samples of recent writes, taken at a regular rate and listed in any order. There should be
    /// 32 to 256 samples.
    pub writes: Vec<Sample>,
    /// Samples of recent reads, taken at the same rate as `writes` and listed in any order.
    pub reads: Vec<Key>,
    /// Whether the range ahead of the writes ([`expected`](crate::expected)) already has rows. If
    /// so, the writes update existing rows in key order, and the fragment does not grow at its end.
    /// `false` if the range was not checked.
    pub swept: bool,
}

impl Fragment {
    /// Creates a fragment that has no data or load and has not moved for a long time.
    pub fn quiet(range: KeyRange, group: GroupId) -> Fragment {
        Fragment {
            range,
            group,
            options: None,
            age: Duration::MAX,
            moving: false,
            measured: true,
            bytes: 0,
            rate: 0,
            middle: None,
            writes: Vec::new(),
            reads: Vec::new(),
            swept: false,
        }
    }
}

/// The planner's thresholds and concurrency limits.
///
/// The split and merge thresholds are far apart, so that no fragment is split and merged
/// repeatedly. `merge_bytes` is less than half of `split_bytes`, and `merge_rate` is less than half
/// of `split_rate`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// How long a node may be silent before its replicas move to other nodes (default: 5 minutes).
    pub grace: Duration,
    /// The maximum number of concurrent membership changes across all groups (default: 16).
    pub changes_max: usize,
    /// Limits replica moves whose only purpose is to balance the nodes (default: 4). Such a move
    /// starts only if the total number of membership changes in progress stays within this limit.
    pub spreads_max: usize,
    /// The maximum number of leadership transfers in one plan (default: 4).
    pub transfers_max: usize,
    /// The maximum number of concurrent range moves between groups (default: 4). Moves of empty
    /// ranges ahead of appended rows start even if this limit is reached.
    pub moves_max: usize,
    /// The maximum number of groups (default: 1,000).
    pub groups_max: usize,
    /// Size above which a fragment is split (default: 512 MiB).
    pub split_bytes: u64,
    /// Requests per second above which a fragment is split (default: 2,500).
    pub split_rate: u64,
    /// A group does not accept a range that would make it larger than this (default: 4 GiB). An
    /// empty group accepts a range of any size.
    pub group_bytes: u64,
    /// Neighbours are merged only if their combined size is within this limit (default: 64 MiB).
    pub merge_bytes: u64,
    /// Neighbours are merged only if their combined requests per second are within this limit
    /// (default: 50).
    pub merge_rate: u64,
    /// How long a fragment is left alone after a move, because its reported size and load are not
    /// valid yet (default: 1 minute). During this time it is neither split in the middle nor moved
    /// to balance the load.
    pub settle: Duration,
    /// Two adjacent fragments are merged only if neither has moved for this long (default: 10
    /// minutes).
    pub merge_after: Duration,
    /// How long one group receives the appends to a busy fragment (default: 10 seconds). The
    /// fragment is split ahead of the writes, so that the writes move on to another group at this
    /// interval.
    pub tail_stay: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            grace: Duration::from_secs(300),
            changes_max: 16,
            spreads_max: 4,
            transfers_max: 4,
            moves_max: 4,
            groups_max: 1_000,
            split_bytes: 512 << 20,
            split_rate: 2_500,
            group_bytes: 4 << 30,
            merge_bytes: 64 << 20,
            merge_rate: 50,
            settle: Duration::from_secs(60),
            merge_after: Duration::from_secs(600),
            tail_stay: Duration::from_secs(10),
        }
    }
}

impl Limits {
    /// Returns the default limits with the given split thresholds. The merge thresholds are
    /// adjusted to stay far below them.
    pub fn splitting(split_bytes: u64, split_rate: u64, grace: Duration) -> Limits {
        let normal = Limits::default();
        Limits {
            grace,
            split_bytes,
            split_rate,
            group_bytes: split_bytes.saturating_mul(8),
            merge_bytes: normal.merge_bytes.min(split_bytes / 8),
            merge_rate: normal.merge_rate.min(split_rate / 8),
            ..normal
        }
    }
}

/// The state of the universe.
#[derive(Clone, Debug)]
pub struct Situation {
    /// Whether the user has paused placement.
    pub paused: bool,
    /// The thresholds.
    pub limits: Limits,
    /// The number of voters in each group that has no placement options.
    pub replicas: u32,
    /// The placement options, keyed by name.
    pub options: BTreeMap<String, PlacementOptions>,
    /// All nodes that ever joined.
    pub nodes: BTreeMap<NodeId, Node>,
    /// All groups.
    pub groups: BTreeMap<GroupId, Group>,
    /// The key ranges and their groups, in key order. A range that is missing from this list is not
    /// moved.
    pub fragments: Vec<Fragment>,
    /// Rounds a key down to the first key of its directory (S2). A key that is not in any directory
    /// is returned unchanged.
    pub cut: fn(&[u8]) -> Key,
    /// A zone for the leaders of some keys. If a group has keys of several entries, the first entry
    /// applies. The group's placement options take precedence.
    pub leader_zones: Vec<(KeyRange, String)>,
    /// The root group gets this many voters, if that is above the default. See [`root_voters`].
    pub root_voters: u32,
}

impl Default for Situation {
    fn default() -> Situation {
        Situation {
            paused: false,
            limits: Limits::default(),
            replicas: 1,
            leader_zones: Vec::new(),
            root_voters: 0,
            options: BTreeMap::new(),
            nodes: BTreeMap::new(),
            groups: BTreeMap::new(),
            fragments: Vec::new(),
            cut: Key::copy_from_slice,
        }
    }
}

/// The voters with which the root group survives as many failures as these placements (T16).
pub fn root_voters<'p>(in_use: impl Iterator<Item = &'p PlacementOptions>) -> u32 {
    const VOTERS_MAX: u32 = 7;
    let widest = in_use.map(PlacementOptions::voters).max().unwrap_or(1).clamp(1, VOTERS_MAX);
    widest - (1 - widest % 2)
}

impl Situation {
    /// Returns whether a node can host replicas and lead groups.
    pub(crate) fn is_fit(&self, node: NodeId) -> bool {
        let node = self.nodes.get(&node);
        node.is_some_and(|node| node.alive && node.state == NodeState::Active)
    }

    /// Returns the members that a group will have once its running change completes. Ignores a
    /// change that adds a failed node, because the plan will replace such a change.
    pub(crate) fn under_way<'g>(&self, group: &'g Group) -> Option<&'g Members> {
        let everyone =
            |members: &Members| members.voters.union(&members.learners).copied().collect();
        let there: std::collections::BTreeSet<NodeId> = everyone(&group.members);
        let desired = group.changing.as_ref();
        desired
            .filter(|desired| everyone(desired).difference(&there).all(|node| self.is_alive(*node)))
    }

    pub(crate) fn is_alive(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.alive)
    }

    /// Returns a node's zone, or an empty string if it is unknown.
    pub(crate) fn zone(&self, node: NodeId) -> &str {
        self.nodes.get(&node).map_or("", |node| &node.zone)
    }

    /// Returns why the node's replicas must move to other nodes, or `None` if they may stay.
    pub(crate) fn leaves(&self, id: NodeId) -> Option<String> {
        let node = self.nodes.get(&id)?;
        let lost = !node.alive && node.silent >= self.limits.grace;
        match node.state {
            NodeState::Removed => Some(format!("{id} was removed")),
            _ if lost => Some(format!("{id} has been silent for {} s", node.silent.as_secs())),
            NodeState::Decommissioning => Some(format!("{id} is being emptied")),
            NodeState::Active | NodeState::Draining => None,
        }
    }

    /// Returns a group's placement options, or `None` if it uses the default.
    pub(crate) fn options_of(&self, group: &Group) -> Option<&PlacementOptions> {
        self.options.get(group.options.as_ref()?)
    }
}
