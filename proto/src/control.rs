//! Requests about the universe itself. They are sent by nodes to the root group's leader, and by
//! clients and operators.

use crate::ids::{GroupId, NodeId};
use crate::keys::{Key, KeyRange};
use crate::request::{GroupStatus, Members};
use crate::universe::{Descriptor, NodeInfo, UniverseMap};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use truetime::{Interval, Timestamp};

/// A request about the universe or about one node. Any node can handle the requests marked *Any*.
/// The rest are handled only by the root group's leader, and other nodes reply with `NotLeader`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlRequest {
    /// *Any.* Returns the node's copy of the map.
    Map,
    /// *Any.* Returns the node's clock interval, for clients without a clock bound.
    Now,
    /// *Any.* Reports the state of the node.
    Node,
    /// *Any.* Reports every group that has a replica on the node.
    Groups,
    /// *Any.* Lists a group's locks on this node and the requests waiting for them, as text.
    Locks(GroupId),
    /// *Any.* Injects faults into the links to other nodes, replacing any earlier faults. Requires
    /// `--allow-faults`.
    Faults(Vec<LinkFault>),
    /// *Any.* Injects faults into the node's simulated clock, using `\clock` syntax. Requires
    /// `--allow-faults`.
    Clock(String),
    /// Asks to join the universe. Sent by a new or restarting node.
    Join(JoinRequest),
    /// Reports that the node is alive. Sent about once a second, and when its groups have changed.
    Heartbeat(Heartbeat),
    /// *Any.* Creates a replica of a new group. The root group's leader sends this to the new
    /// group's initial members once the group's row is committed.
    Found(Descriptor),
    /// Moves all leaderships away from a node and stops assigning it new ones. `on: false` lifts
    /// the restriction.
    Drain {
        /// The node.
        node: NodeId,
        /// Whether to drain the node.
        on: bool,
    },
    /// Replaces a permanently lost node by moving its replicas to other nodes.
    Replace {
        /// The lost node.
        lost: NodeId,
        /// The replacement node, or `None` to let the placement driver choose.
        by: Option<NodeId>,
    },
    /// Moves all replicas away from a node, then removes the node. `on: false` cancels the removal.
    Decommission {
        /// The node.
        node: NodeId,
        /// Whether to remove the node.
        on: bool,
    },
    /// Pauses the placement driver if `true`, and resumes it if `false`.
    Pause(bool),
    /// Explains the placement of a group and its pending changes, as text.
    Why(GroupId),
    /// Lists the busiest ranges and their groups.
    Hot,
    /// *Any.* Transfers a group's leadership to a node (P10). The node that receives this request
    /// forwards it to the group.
    MoveLeader {
        /// The group.
        group: GroupId,
        /// The node.
        to: NodeId,
    },
    /// Raises the universe's level, which is the highest level at which programs may write data
    /// (E3). Rejected if any node does not support the new level.
    Raise(u32),
    /// *Any.* Raises the level of the node's data folder before any data at that level arrives
    /// (E4). Sent by the root group's leader.
    NameLevel(u32),
}

/// The replies to [`ControlRequest`]s.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlReply {
    /// The reply to `Map`, and to `Heartbeat` if the sender's copy of the map is out of date.
    Map(Box<UniverseMap>),
    /// The reply to `Now`.
    Now(Interval),
    /// The reply to `Node`.
    Node(Box<NodeReport>),
    /// The reply to `Groups`.
    Groups(Vec<GroupStatus>),
    /// The reply to `Locks`.
    Locks(String),
    /// The reply of 0.1.6 to `Join`, if its universe has level 1.
    Joined(Box<Joined>),
    /// The reply to `Join` or `Heartbeat` if the universe rejects the node. Retrying does not help.
    Refused {
        /// The universe that rejected the node.
        cluster: String,
        /// The reason, as text.
        reason: String,
    },
    /// The reply to `Why`, with one sentence per element.
    Why(Vec<String>),
    /// The reply to `Hot`, with the busiest range first.
    Hot(Vec<RangeUsage>),
    /// The request has been carried out, or the work has started. Use `Node`, `Groups` or `Map` to
    /// track its progress.
    Done,
    /// The reply to `Join` if the node is admitted.
    JoinedAt {
        /// The same content as in `Joined`.
        joined: Box<Joined>,
        /// The level to record in the node's data folder before any data arrives (E4).
        level: u32,
    },
}

/// The body of [`ControlRequest::Join`]: the node, and the universe that its data folder belongs
/// to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRequest {
    /// The joining node. Its `state` is ignored.
    pub info: NodeInfo,
    /// The universe that the node's data folder belongs to; `None` for a new folder.
    pub cluster: Option<String>,
}

/// The body of [`ControlReply::Joined`]: everything an admitted node needs to start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joined {
    /// The current map.
    pub map: UniverseMap,
    /// The key that seals certificates, in hexadecimal (X13).
    pub certificate_key: String,
}

/// The body of [`ControlRequest::Heartbeat`]: the state and load of a node and its groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The universe that the node belongs to.
    pub cluster: String,
    /// The node.
    pub node: NodeId,
    /// The instance id of the node's data folder.
    pub instance: String,
    /// The address at which the node can be reached.
    pub address: String,
    /// The version of the node's copy of the map.
    pub version: Timestamp,
    /// The descriptors that differ from the node's copy of the map, for groups that the node leads.
    pub changed: Vec<Descriptor>,
    /// The groups that the node leads.
    pub leads: Vec<GroupId>,
    /// The groups led by this node that have a membership change in progress, each with its
    /// requested members.
    pub changing: Vec<(GroupId, Members)>,
    /// The load on the busiest and largest ranges in the groups that the node leads.
    pub usage: Vec<RangeUsage>,
    /// Whether the node's clock has an error bound (T5).
    pub has_time: bool,
    /// Whether the node is about to stop and must not lead any group.
    pub stopping: bool,
}

/// A range's load and size, as measured by its group's leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeUsage {
    /// The group.
    pub group: GroupId,
    /// The range.
    pub range: KeyRange,
    /// Estimated size of the rows in bytes, including old versions.
    pub bytes: u64,
    /// Average requests per second.
    pub rate: u64,
    /// A key that splits the range into two parts of about equal size; `None` for small ranges.
    pub middle: Option<Key>,
    /// A sample of recently written keys, each with the milliseconds since the write.
    pub writes: Vec<(u64, Key)>,
    /// A sample of recently read keys.
    pub reads: Vec<Key>,
}

/// The state of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// The node.
    pub node: NodeId,
    /// The address at which the node can be reached.
    pub address: String,
    /// The zone of the node.
    pub zone: String,
    /// The program version.
    pub program: String,
    /// How long the node has been running, in milliseconds.
    pub up_ms: u64,
    /// The provider and status of the node's clock.
    pub clock: String,
    /// The clock's error bound ε in microseconds, or `None` if it has no bound (T5).
    pub epsilon_us: Option<u64>,
    /// The number of replicas on the node.
    pub replicas: u32,
    /// The number of groups that the node leads under a valid lease.
    pub leads: u32,
    /// The size of the node's storage in bytes.
    pub disk_bytes: u64,
    /// Free space on the storage disk in bytes, or 0 if unknown.
    pub disk_free_bytes: u64,
    /// The process's memory usage in bytes, or 0 if unknown.
    pub memory_bytes: u64,
    /// The number of log syncs since startup.
    pub syncs: u64,
    /// The number of client requests in progress.
    pub in_flight: u64,
    /// The links to the other nodes.
    pub peers: BTreeMap<NodeId, PeerReport>,
}

/// The state of a link to another node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerReport {
    /// Whether the link is up.
    pub connected: bool,
    /// Messages sent since startup.
    pub sent: u64,
    /// Messages received since startup.
    pub received: u64,
    /// Messages dropped since startup, for example because the queue was full or the link was down.
    pub dropped: u64,
    /// How many times the link has been established.
    pub connects: u64,
    /// The reason why the link is down.
    pub error: String,
}

/// Faults to inject into the link to one node. Probabilities are in thousandths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkFault {
    /// The node at the other end.
    pub to: NodeId,
    /// The probability of dropping a message or a call to the node.
    pub drop_permille: u32,
    /// The probability of sending a message twice.
    pub duplicate_permille: u32,
    /// The probability of delivering a message after later ones.
    pub reorder_permille: u32,
    /// The delay added to each message, in milliseconds.
    pub delay_ms: u32,
    /// The maximum additional random delay, in milliseconds.
    pub jitter_ms: u32,
}
