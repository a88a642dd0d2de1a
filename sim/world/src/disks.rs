//! Disks that writes fill, and disks that delay writes (Y19, Z2).
//!
//! Only rows take space: logs are truncated, and a snapshot replaces a tablet.

use crate::history::Violation;
use crate::node::Action;
use crate::world::World;
use proto::NodeId;
use rand::Rng;
use spanserver::storage::WriteOp;
use std::collections::{BTreeMap, BTreeSet};
use truetime::internal::SmallRng;

/// The space that a node keeps free. As a real reserve does, it holds many commits without portions. The
/// largest of them stores the catalog of a restored database.
pub const RESERVE_BYTES: u64 = 256 << 10;
/// As in a server.
const LOOK_EVERY_NS: u64 = 100_000_000;

/// The disks that are in trouble, each with the time at which that ends.
#[derive(Default)]
pub(crate) struct Disks {
    /// The free bytes.
    small: BTreeMap<NodeId, (u64, u64)>,
    busy: BTreeMap<NodeId, u64>,
}

impl Disks {
    fn full(&self) -> BTreeSet<NodeId> {
        let full = self.small.iter().filter(|(_, (free, _))| *free < RESERVE_BYTES);
        full.map(|(node, _)| *node).collect()
    }

    pub fn is_any_full(&self) -> bool {
        !self.full().is_empty()
    }
}

impl World {
    /// Leaves all disks little more than their reserve, for a time.
    pub(crate) fn shrink_disks(&mut self, rng: &mut SmallRng) {
        let size = rng.random_range(0..3);
        let free = RESERVE_BYTES + rng.random_range(0..[300, 3_000, 4 * RESERVE_BYTES][size]);
        let until_ns = self.now_ns() + rng.random_range(1..=4) * self.options.outage_us * 1_000;
        self.note(|| format!("each disk has {free} bytes free"));
        self.disks.small =
            self.node_ids().into_iter().map(|node| (node, (free, until_ns))).collect();
        self.schedule(0, Action::LookAtDisks);
    }

    pub(crate) fn make_disk_busy(&mut self, rng: &mut SmallRng, node: NodeId) {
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
        self.node_ids().into_iter().for_each(|node| self.report_disks(node));
        self.strikes.full_disks += u64::from(self.disks.is_any_full());
        self.strikes.busy_disks += u64::from(!self.disks.busy.is_empty());
        self.queue.retain(|_, action| !matches!(action, Action::LookAtDisks));
        if !self.disks.small.is_empty() || !self.disks.busy.is_empty() {
            self.schedule(LOOK_EVERY_NS, Action::LookAtDisks);
        }
    }

    pub(crate) fn report_disks(&mut self, node: NodeId) {
        let (full, is_busy) = (self.disks.full(), self.disks.busy.contains_key(&node));
        // In a sick world, the probes report the full disks.
        let is_sick = self.sickness.is_some();
        if let Some(server) = self.node(node).server.as_mut().filter(|_| !is_sick) {
            server.set_full(full);
            server.is_disk_busy = is_busy;
        }
    }

    /// A write that finds no space would end the process.
    pub(crate) fn take_space(&mut self, node: NodeId, ops: &[WriteOp]) -> Result<(), Violation> {
        let Some((free, _)) = self.disks.small.get_mut(&node) else { return Ok(()) };
        let rows = ops.iter().filter(|op| matches!(op, WriteOp::PutVersion { value: Some(_), .. }));
        let Some(left) = free.checked_sub(rows.map(WriteOp::payload_bytes).sum()) else {
            let message =
                format!("a write has filled the disk of {node}, which had its reserve free");
            return self.judge(Err(Violation::new("disks", "Y19", message)));
        };
        *free = left;
        Ok(())
    }
}
