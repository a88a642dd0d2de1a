//! The only member of an idle group rests: it lets its lease lapse, and so writes no votes (L10).
//!
//! ```text
//!   two quiet heartbeats ──▶ rests: no timers ── a request ──▶ renews its vote ──▶ on disk: serves
//! ```
//! It stays the leader, because no other can be elected. Its lease counts as ever (L1, L6).

use crate::message::Output;
use crate::plants;
use crate::replica::{Replica, Role};
use proto::plant::has_fault;
use truetime::Interval;

/// A sole member rests after this many heartbeats without work. The vote on its disk covers them.
const QUIET_HEARTBEATS: u32 = 2;

impl Replica {
    /// Whether this is a sole member that does not renew its lease.
    pub fn rests(&self) -> bool {
        let Role::Leader(leading) = &self.role else { return false };
        leading.peers.is_empty()
            && leading.quiet >= QUIET_HEARTBEATS
            && !self.retiring
            && !self.wants_tablet
    }

    /// Tells a sole member of work. If it has rested, it renews its vote.
    pub fn stir(&mut self, now: Interval, out: &mut Output) {
        let Role::Leader(leading) = &mut self.role else { return };
        if !leading.peers.is_empty() {
            return;
        }
        leading.quiet = 0;
        if !std::mem::take(&mut leading.has_rested) {
            return;
        }
        let lease_us = self.config.lease_ms * 1_000;
        leading.heartbeat_at = now.latest().plus_micros(self.config.heartbeat_ms * 1_000);
        leading.renews_until = now.latest().plus_micros(2 * lease_us);
        self.slow_disk_until = self.slow_disk_until.max(leading.renews_until);
        if has_fault(plants::LAPSED_LEASE_SERVES) {
            let until = now.earliest().plus_micros(lease_us);
            leading.lease.count(self.config.node, until, self.acceptor.log.in_force());
        }
        self.own_accepted(now, out);
    }

    /// Like [`stir`](Self::stir), unless that has work to do. Returns whether it has none.
    pub fn stay_awake(&mut self) -> bool {
        match &mut self.role {
            Role::Leader(leading) if leading.has_rested => return false,
            Role::Leader(leading) if leading.peers.is_empty() => leading.quiet = 0,
            _ => {}
        }
        true
    }

    /// Whether a rest has left less than a heartbeat of the lease, and the new vote is on its way
    /// to the disk.
    pub fn renews(&self, now: Interval) -> bool {
        let Role::Leader(leading) = &self.role else { return false };
        let soon = now.latest().plus_micros(self.config.heartbeat_ms * 1_000);
        now.before(leading.renews_until) && self.lease_end().is_some_and(|end| end <= soon)
    }

    /// Notes the start of a rest, after a heartbeat.
    pub(crate) fn note_rest(&mut self) {
        let rests = self.rests();
        if let Role::Leader(leading) = &mut self.role {
            leading.has_rested = rests;
        }
    }

    /// Ends a rest for the replica's own work, such as a proposal.
    pub(crate) fn end_rest(&mut self, now: Interval, out: &mut Output) {
        if matches!(&self.role, Role::Leader(leading) if leading.has_rested) {
            self.stir(now, out);
        }
    }
}
