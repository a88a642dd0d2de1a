//! Disks that writes fill, and disks that delay writes (Y19, Z2, Z22, M2).
//!
//! Rows, portions and the parts of snapshots take space. Logs do not, because they are truncated. A real
//! reserve holds what arrives between two looks at the disk. This one is small, so each write is reported.

use crate::history::Violation;
use crate::node::Action;
use crate::tally::Fault;
use crate::world::World;
use proto::{GroupId, Key, NodeId};
use rand::RngExt;
use spanserver::Server;
use spanserver::disks::{Full, Shortage, Space};
use spanserver::storage::WriteOp;
use std::collections::{BTreeMap, BTreeSet};
use truetime::SeededRng;
use truetime::Timestamp;

/// The space that a node keeps free. As a real reserve does, it holds many commits without portions. The
/// largest of them stores the catalog of a restored database.
pub const RESERVE_BYTES: u64 = 256 << 10;
/// A version of this size takes space once on each node, and only if it is newer than the shortage.
const WIDE_BYTES: u64 = 1 << 10;
/// As in a server.
const LOOK_EVERY_NS: u64 = 100_000_000;

/// The disks that are in trouble, each with the time at which that ends.
#[derive(Default)]
pub(crate) struct Disks {
    /// The free bytes.
    small: BTreeMap<NodeId, (u64, u64)>,
    busy: BTreeMap<NodeId, u64>,
    /// The wide versions, each with the nodes that have its space.
    wide: BTreeMap<(Key, Timestamp), BTreeSet<NodeId>>,
    /// The space of the parts that each node has of each snapshot.
    parts: BTreeMap<(NodeId, GroupId), u64>,
    spaces: BTreeMap<NodeId, Space>,
    full: Full,
    /// Whether the shortage has begun during a staged commit. Its portions may then have to wait.
    has_robbed: bool,
}

impl Disks {
    /// The space that a write takes.
    fn charge(&mut self, node: NodeId, op: &WriteOp) -> u64 {
        if let WriteOp::StageVersion { group, .. } = op {
            *self.parts.entry((node, *group)).or_default() += op.payload_bytes();
            return op.payload_bytes();
        }
        let WriteOp::PutVersion { key, at, value: Some(_), .. } = op else { return 0 };
        let is_new = op.payload_bytes() < WIDE_BYTES
            || self.wide.entry((key.clone(), *at)).or_default().insert(node);
        if is_new { op.payload_bytes() } else { 0 }
    }

    /// The space that a write returns. A snapshot replaces a tablet of about its size.
    fn refund(&mut self, node: NodeId, op: &WriteOp) -> u64 {
        let (WriteOp::DropStage { group } | WriteOp::InstallStage { group }) = op else { return 0 };
        self.parts.remove(&(node, *group)).unwrap_or(0)
    }
}

impl World {
    /// Leaves all disks little more than their reserve, for a time.
    pub(crate) fn shrink_disks(&mut self, rng: &mut SeededRng) {
        let size = rng.random_range(0..3);
        let free = RESERVE_BYTES + rng.random_range(0..[300, 3_000, 4 * RESERVE_BYTES][size]);
        let until_ns = self.now_ns() + rng.random_range(1..=4) * self.options.outage_us * 1_000;
        self.leave_free(&self.node_ids(), free, until_ns);
    }

    /// Leaves some disks so many bytes, until a time. The others become large.
    pub(crate) fn leave_free(&mut self, small: &[NodeId], free: u64, until_ns: u64) {
        self.note(|| format!("the disks of {small:?} have {free} bytes free"));
        let nodes = self.node_ids();
        self.disks.parts.clear();
        self.disks.has_robbed = nodes.iter().any(|node| self.has_portions(*node));
        self.disks.wide.values_mut().for_each(|charged| charged.extend(&nodes));
        self.disks.small = small.iter().map(|node| (*node, (free, until_ns))).collect();
        self.schedule(0, Action::LookAtDisks);
    }

    pub(crate) fn make_disk_busy(&mut self, rng: &mut SeededRng, node: NodeId) {
        let for_us = rng.random_range(1..=self.options.outage_us);
        self.note(|| format!("{node} has a busy disk for {} ms", for_us / 1_000));
        self.disks.busy.insert(node, self.now_ns() + for_us * 1_000);
        self.schedule(0, Action::LookAtDisks);
    }

    /// Tells the servers about the disks, for as long as any is in trouble.
    pub(crate) fn look_at_disks(&mut self) {
        let now_ns = if self.faults.injecting { self.now_ns() } else { u64::MAX };
        self.disks.small.retain(|_, (_, until_ns)| *until_ns > now_ns);
        self.disks.busy.retain(|_, until_ns| *until_ns > now_ns);
        self.report_disks();
        self.faults.count_many(Fault::FullDisks, u64::from(!self.disks.full.is_empty()));
        self.faults.count_many(Fault::BusyDisk, u64::from(!self.disks.busy.is_empty()));
        self.queue.retain(|_, action| !matches!(action, Action::LookAtDisks));
        if !self.disks.small.is_empty() || !self.disks.busy.is_empty() {
            self.schedule(LOOK_EVERY_NS, Action::LookAtDisks);
        }
    }

    pub(crate) fn report_disks(&mut self) {
        let space = |(node, (free, _)): (&NodeId, &(u64, u64))| {
            let owed = self.nodes.get(node).and_then(|of| of.server.as_ref());
            let before = self.disks.spaces.get(node).copied().unwrap_or_default();
            (*node, before.next(*free, owed.map_or(0, Server::owed_bytes), RESERVE_BYTES))
        };
        let spaces = BTreeMap::from_iter(self.disks.small.iter().map(space));
        let full = spaces.iter().filter(|(_, space)| space.is_full);
        self.disks.full = full.map(|(node, of)| (*node, Shortage::of(*of))).collect();
        // In a sick world, the probes report the full disks.
        for (node, host) in self.nodes.iter_mut().filter(|_| self.sickness.is_none()) {
            let Some(server) = &mut host.server else { continue };
            server.disks.full = self.disks.full.clone();
            server.disks.see(spaces.get(node).copied().unwrap_or_default());
            server.disks.is_busy = self.disks.busy.contains_key(node);
        }
        self.disks.spaces = spaces;
    }

    /// A write that finds no space would end the process.
    pub(crate) fn take_space(&mut self, node: NodeId, ops: &[WriteOp]) -> Result<(), Violation> {
        let (mut bytes, mut returned) = (0, 0);
        for op in ops {
            returned += self.disks.refund(node, op);
            bytes += self.disks.charge(node, op);
        }
        let Some((free, _)) = self.disks.small.get_mut(&node) else { return Ok(()) };
        let Some(left) = (*free + returned).checked_sub(bytes) else {
            let message =
                format!("a write has filled the disk of {node}, which had its reserve free");
            return self.judge(Err(Violation::new("disks", "Y19", message)));
        };
        *free = left;
        self.report_disks();
        if left < RESERVE_BYTES / 4 && !self.disks.has_robbed && self.has_portions(node) {
            let message = format!("{node} has accepted portions, and has no room for their rows");
            return self.judge(Err(Violation::new("progress", "Z22", message)));
        }
        Ok(())
    }

    fn has_portions(&self, node: NodeId) -> bool {
        let mut groups = self.nodes[&node].server.iter().flat_map(Server::groups);
        groups.any(|(_, group)| !group.manager().staged().is_empty())
    }
}
