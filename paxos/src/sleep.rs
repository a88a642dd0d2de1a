//! Idle groups sleep, so that they cost nothing (P5).
//!
//! ```text
//!   leader                                       member
//!     │ all members up to date for two heartbeats   │
//!     │ Accept(sleep) ────────────────────────────▶ │ asleep: no timers
//!     │ ◀────────────────────── Accepted(asleep)    │
//!   all asleep: no heartbeats
//! ```
//! While a group is asleep, its members' *servers* keep its votes and its lease alive. The leader's
//! server sends every other server a single shared heartbeat, called a *beat*, that covers all
//! groups asleep on both nodes. An acknowledged beat counts as an accept in each of those groups
//! ([`Replica::vouched`], [`Replica::extend_vote`]). The next `Accept` wakes the member. If the
//! beats stop, the servers wake the group ([`Replica::wake`]) and the normal timers resume.

use crate::replica::{Replica, Role};
use proto::{Ballot, NodeId, Slot};
use truetime::{Interval, Timestamp};

/// Number of heartbeats without activity after which a leader asks its members to sleep.
const QUIET_HEARTBEATS: u64 = 2;
/// From this round trip on, a leader waits [`QUIET_ROUND_TRIPS`] more. A member refuses a whole beat
/// if one of its groups has woken again. At a distance, the leases of *all* sleeping groups end
/// before the next beat is accepted.
const DISTANT_US: u64 = 100_000;
const QUIET_ROUND_TRIPS: u64 = 25;

/// The state of a sleeping group at this replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Asleep {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// The last slot in the log, which this replica has applied. If this replica is the leader, all
    /// members have applied it too.
    pub level: Slot,
    /// The nodes that this node exchanges beats with. For the leader, these are the other members.
    /// For a follower, it is just the leader.
    pub peers: Vec<NodeId>,
}

impl Replica {
    /// Sets whether the group has no other work in progress. Only an idle group may sleep.
    pub fn set_idle(&mut self, idle: bool) {
        self.idle = idle;
    }

    /// Returns the group's sleep state, or `None` if it is awake.
    pub fn asleep(&self) -> Option<Asleep> {
        let ballot = self.acceptor.hard.promised;
        let level = self.acceptor.log.last_slot();
        match &self.role {
            Role::Leader(leading) => {
                let all = !leading.peers.is_empty() && leading.peers.values().all(|p| p.asleep);
                let peers = || leading.peers.keys().copied().collect();
                all.then(|| Asleep { ballot, level, peers: peers() })
            }
            Role::Follower if self.asleep => {
                self.leader.map(|leader| Asleep { ballot, level, peers: vec![leader] })
            }
            _ => None,
        }
    }

    /// Extends the leader's lease (L2) when `member`'s server has acknowledged a beat. The beat was
    /// sent after `sent`, while the group was asleep on both nodes. If `member` is the leader
    /// itself, the call means that the leader's own vote is on disk.
    pub fn vouched(&mut self, member: NodeId, sent: Timestamp) {
        self.count_vote(member, self.end_of_vote(sent, self.config.lease_ms));
    }

    /// Extends the timed vote to `until`. The server has already granted this time to the leader's
    /// server for all sleeping groups, and has persisted it (L1).
    pub fn extend_vote(&mut self, until: Timestamp) {
        self.acceptor.extend(until);
    }

    /// Wakes the replica and resumes the normal timers.
    pub fn wake(&mut self, now: Interval) {
        self.asleep = false;
        match &mut self.role {
            Role::Leader(leading) => {
                leading.quiet = 0;
                leading.heartbeat_at = Timestamp::MIN;
                leading.peers.values_mut().for_each(|peer| peer.asleep = false);
            }
            _ => self.reset_election_timer(now),
        }
    }

    /// Returns whether the next heartbeat should ask the members to sleep.
    pub(crate) fn time_to_sleep(&mut self) -> bool {
        let last = self.acceptor.log.last_slot();
        let done = self.idle && self.applied == last && !self.retiring && !self.wants_tablet;
        let Role::Leader(leading) = &mut self.role else { return false };
        let busy = leading.change.is_some() || leading.transfer.is_some();
        let level =
            leading.peers.values().all(|peer| peer.accepted == last && peer.applied == last);
        leading.quiet = if done && level && !busy { leading.quiet + 1 } else { 0 };
        let is_distant = self.round_trip_us >= DISTANT_US;
        let extra_us = if is_distant { QUIET_ROUND_TRIPS * self.round_trip_us } else { 0 };
        u64::from(leading.quiet) > QUIET_HEARTBEATS + extra_us / (self.config.heartbeat_ms * 1_000)
    }

    /// Goes to sleep at the leader's request, provided that the log matches the leader's and is
    /// fully applied. Returns whether the replica is now asleep.
    pub(crate) fn fall_asleep(&mut self) -> bool {
        let last = self.acceptor.log.last_slot();
        let is_level = self.applied == last && self.acceptor.held == last;
        self.asleep = is_level && self.leader.is_some() && !self.wants_tablet;
        self.asleep
    }
}
