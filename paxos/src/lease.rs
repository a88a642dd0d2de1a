//! Leases based on timed votes (Spanner §4.1.1, appendix A).
//!
//! ```text
//!   leader      sent=earliest                                lease end = sent + lease
//!      │────────────●──────────────────────────────────────────────●─────────────▶
//!      │             ╲ asks
//!   voter             ●──────────────────────────────────────────────────●───────▶
//!                  grants                        free again: after(latest + lease)
//! ```
//!
//! The leader measures its lease from an instant *before* its request, while the voter measures its
//! vote from an instant *after* the request. Each uses the conservative end of its clock interval.
//! So by the time a quorum may promise another ballot, the lease has expired on every clock (L3).
//!
//! Voters may grant votes of different lengths, and may change them at any time. So each reply
//! comes with the length of its vote, and the leader counts only that (L8).

use crate::ballot::Position;
use crate::config::Config;
use crate::log::Configured;
use crate::message::Output;
use crate::plants;
use crate::replica::{Replica, Role};
use crate::rivals::Rivalry;
use proto::plant::has_fault;
use proto::{Ballot, NodeId};
use std::collections::BTreeMap;
use truetime::{Interval, Timestamp};

/// A leader's lease.
#[derive(Clone, Debug)]
pub(crate) struct Lease {
    /// When the quorum had replied. Every timestamp that this leader assigns is later (L2, L4).
    pub start: Timestamp,
    /// For each voter, a time before which its vote does not expire (L2).
    votes: BTreeMap<NodeId, Timestamp>,
    /// The configuration at the latest vote, and the end in it. Each step asks for that several times.
    counted: Option<(Position, Timestamp)>,
}

impl Lease {
    pub fn new(start: Timestamp, votes: BTreeMap<NodeId, Timestamp>) -> Lease {
        Lease { start, votes, counted: None }
    }

    /// Counts a vote that does not expire before `until`.
    pub fn count(&mut self, voter: NodeId, until: Timestamp, in_force: &Configured) {
        let vote = self.votes.entry(voter).or_default();
        *vote = until.max(*vote);
        self.counted = Some((in_force.at, self.end_of_quorum(in_force)));
    }

    fn vote_of(&self, voter: NodeId) -> Timestamp {
        self.votes.get(&voter).copied().unwrap_or_default()
    }

    /// Returns when the lease ends, which is when the votes stop being a quorum. The lease is valid
    /// while `before(end)` holds (L2). `Timestamp::MIN` means that there is no lease.
    pub fn end(&self, in_force: &Configured) -> Timestamp {
        match self.counted {
            Some((at, end)) if at == in_force.at => {
                debug_assert_eq!(end, self.end_of_quorum(in_force));
                end
            }
            _ => self.end_of_quorum(in_force),
        }
    }

    fn end_of_quorum(&self, in_force: &Configured) -> Timestamp {
        in_force.configuration.reached(|voter| self.vote_of(voter))
    }

    /// Returns the time after which the leader must step down. This is one lease period after the
    /// lease, or the vote on the leader's own disk, has expired. If the leader stayed on, its
    /// heartbeats would only keep another leader from being elected (P8).
    pub fn step_down_after(&self, config: &Config, in_force: &Configured) -> Timestamp {
        self.end(in_force).min(self.vote_of(config.node)).plus_micros(config.lease_ms * 1_000)
    }
}

/// A voter's timed vote.
///
/// Invariant (L1): `granted` is never later than `HardState::vote_until` on disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedVote {
    /// When the granted vote expires. After a restart, this is initialized from
    /// `HardState::vote_until`.
    pub granted: Timestamp,
    /// Votes for this ballot and all lower ones have been released (P10).
    pub released: Ballot,
}

impl TimedVote {
    /// Releases the votes for leaders up to `ballot`, because the leader of `ballot` has given up
    /// its lease. `holder` is the ballot that currently has this voter's vote.
    pub fn release(&mut self, ballot: Ballot, holder: Ballot) {
        self.released = self.released.max(ballot);
        if holder == ballot {
            self.granted = Timestamp::MIN;
        }
    }
}

impl Replica {
    /// Sets the length of the votes that this replica grants from now on. Its leaders must learn
    /// that length through [`step_with_vote`](Self::step_with_vote) (L8).
    pub fn set_lease(&mut self, lease_ms: u64) {
        self.config.lease_ms = lease_ms;
        self.acceptor.lease_us = lease_ms * 1_000;
    }

    /// Counts a vote of `member` that is on its disk, and does not expire before `until` (L2).
    pub fn count_vote(&mut self, member: NodeId, until: Timestamp) {
        if let Role::Leader(leading) = &mut self.role {
            leading.lease.count(member, until, self.acceptor.log.in_force());
        }
    }

    /// Returns a time before which a vote does not expire, if its request left after `sent`.
    pub(crate) fn end_of_vote(&self, sent: Timestamp, vote_ms: u64) -> Timestamp {
        let ms =
            if has_fault(plants::LEASE_LONGER_THAN_VOTE) { self.config.lease_ms } else { vote_ms };
        if sent == Timestamp::MIN { sent } else { sent.plus_micros(ms * 1_000) }
    }

    /// Counts the vote in a reply to the leader of `ballot`.
    pub(crate) fn count_reply(&mut self, from: NodeId, ballot: Ballot, until: Timestamp) {
        if self.leading() == Some(ballot) {
            self.count_vote(from, until);
        }
    }

    /// Gives up the lease and renews the vote. The clock was wrong until `now` (T5), so its earlier
    /// readings cannot be trusted, and the lease may have expired unnoticed. Conversely, the vote
    /// may still be binding even if it appears to have expired, so it is granted again for a full
    /// lease period. By the end of that period, every lease that relied on the old vote has expired
    /// (L1).
    pub fn clock_mended(&mut self, now: Interval, out: &mut Output) {
        self.rivalry = Rivalry::default();
        if let Role::Candidate(_) = self.role {
            self.role = Role::Follower; // a released vote could not be granted again
        }
        self.follow(now, None, out);
        if self.acceptor.hard.promised > Ballot::default() {
            self.acceptor.grant(now, out);
            self.reset_election_timer(now);
        }
    }
}
