//! Retention of old versions (R5). Reads can go as far back as the retention period, and can use
//! any pinned snapshot.
//!
//! ```text
//!   collected │ readable …                                                now
//!   ──────────┼──────────▲ pinned snapshot ────── now − period ───────────┤
//!             └ horizon: the older of the two; it never goes back
//! ```
//! Each group's log contains both the [`Retention`] and the horizon. If a replica relied only on
//! its clock, it could fall behind, collect versions that a newer pin protects, and later be
//! elected leader. So the leader decides when versions may be collected (`Command::Collect`). A
//! replica that applies that entry already knows all earlier pins. A pin takes effect once all
//! groups have logged it and confirmed that its snapshot still exists. After that, no replica in
//! any group moves its horizon past the pinned timestamp, even if the keys move. Only a leader
//! rejects a read as too old, because a follower may not know about the pin yet.
//!
//! All groups on a node share its disk, which keeps the old versions that any of them needs. A
//! group with no writes since its horizon needs no old versions, because each key has one version,
//! which is never collected. The disk's horizon may therefore be later than a group's. A read that
//! is too old for the disk returns `Found::Collected`.

use super::{Config, Effects, Leader, Manager, Replicated, RequestId, StateChange};
use crate::plants;
use proto::Command;
use proto::command::Retention;
use proto::plant::has_fault;
use proto::request::ReplyBody;
use truetime::{Interval, Timestamp};

/// The number of times that the horizon advances per retention period. Each step is a log entry.
const STEPS: u64 = 16;
/// The longest time between two steps, so that disk space returns soon after a long period too.
const STEP_US_MAX: u64 = 300_000_000;

impl Replicated {
    fn period_us(&self, config: &Config) -> u64 {
        self.retention
            .as_ref()
            .map_or(config.retention_ms, |kept| kept.period_ms)
            .saturating_mul(1_000)
    }

    /// The oldest timestamp that must still be readable at the time `at`, according to the
    /// retention period and the pins that this replica knows.
    pub(super) fn kept_from(&self, config: &Config, at: Timestamp) -> Timestamp {
        let pins = self.retention.iter().flat_map(|kept| kept.pins.values());
        let pinned = pins.filter(|pin| at <= pin.until).map(|pin| pin.at).min();
        let pinned = pinned.filter(|_| !has_fault(plants::GC_IGNORES_PINS));
        at.minus_micros(self.period_us(config)).min(pinned.unwrap_or(Timestamp::MAX))
    }
}

impl Manager {
    /// The oldest timestamp that can be read. The versions that an older read would need may be
    /// collected, either here or in a group that later takes over the keys.
    pub(super) fn horizon(&self, now: Interval) -> Timestamp {
        self.replicated.kept_from(&self.config, now.earliest()).max(self.replicated.horizon)
    }

    /// The oldest timestamp for which the group needs versions. Versions that were superseded
    /// before it may be collected. `None` means that only the newest version of each key is needed.
    pub fn needed_from(&self) -> Option<Timestamp> {
        self.has_history().then_some(self.replicated.horizon)
    }

    fn has_history(&self) -> bool {
        // A group that holds no keys is not told about pinned snapshots, so its horizon must not
        // influence which versions the disk collects.
        let holds = || self.holdings().ranges().next().is_some();
        self.replicated.applied_at > self.replicated.horizon && holds()
    }

    /// The time at which the leader next checks whether versions may be collected.
    pub(super) fn next_collection(&self, now: Timestamp) -> Timestamp {
        now.plus_micros((self.replicated.period_us(&self.config) / STEPS).min(STEP_US_MAX))
    }

    /// The time at which a sleeping group must wake up to collect old versions, or `Timestamp::MAX`
    /// if the group has no old versions or this replica is not the leader.
    pub(super) fn collects_at(&self) -> Timestamp {
        let leading = self.leading.as_ref().filter(|_| self.has_history());
        leading.map_or(Timestamp::MAX, |leading| leading.collect_at)
    }

    pub(super) fn collect(&mut self, now: Interval, out: &mut Effects) {
        let next = self.next_collection(now.latest());
        let more =
            self.replicated.kept_from(&self.config, now.earliest()) > self.replicated.horizon;
        let worth_it = more && self.has_history();
        let Some(leading) = &mut self.leading else { return };
        if now.after(leading.collect_at) {
            leading.collect_at = next;
            if worth_it {
                out.propose.push(Command::Collect { at: now.earliest() });
            }
        }
    }

    pub(super) fn apply_collect(&mut self, at: Timestamp) -> Vec<StateChange> {
        let upto = self.replicated.kept_from(&self.config, at).max(self.replicated.horizon);
        vec![self.now_kept_from(upto)]
    }

    /// Records the new horizon.
    pub(super) fn now_kept_from(&mut self, horizon: Timestamp) -> StateChange {
        self.replicated.horizon = horizon;
        StateChange::Horizon(horizon)
    }

    pub(super) fn apply_retention(
        &mut self,
        now: Interval,
        retention: Retention,
        out: &mut Effects,
    ) -> Vec<StateChange> {
        if let Some(id) = self.leading.as_mut().and_then(|leading| leading.retaining.pop_front()) {
            out.reply.push((id, Ok(ReplyBody::Done)));
        }
        let known = self.replicated.retention.as_ref().map_or(0, |known| known.version);
        if retention.version <= known {
            return Vec::new();
        }
        self.replicated.retention = Some(retention.clone());
        // A shorter period must not wait for the next step of the longer one.
        let next = self.next_collection(now.latest());
        if let Some(leading) = &mut self.leading {
            leading.collect_at = leading.collect_at.min(next);
        }
        vec![StateChange::Retention(retention)]
    }
}

impl Leader<'_> {
    pub(super) fn on_retain(&mut self, id: RequestId, retention: Retention, out: &mut Effects) {
        self.leading.retaining.push_back(id);
        out.propose.push(Command::Retain(retention));
    }

    /// Advances the horizon now. A group without keys is not told about pinned snapshots, so its
    /// horizon stays. The retention of version 0 changes nothing; it delays the reply.
    pub(super) fn on_collect(&mut self, now: Interval, id: RequestId, out: &mut Effects) {
        if self.holdings.ranges().next().is_some() {
            out.propose.push(Command::Collect { at: now.earliest() });
        }
        self.on_retain(id, Retention::default(), out);
    }
}
