//! Leadership transfer (P10), which releases the lease early.
//!
//! ```text
//!   leader          target                    voters
//!     │ stops admitting requests
//!     │ Accept ... ──▶ has the whole log, and the leader has applied it
//!     │ waits until after(s_max)  (L5, the caller)
//!     │ TimeoutNow ──▶ campaigns at once: Prepare(released) ──▶ promise, though the vote still runs
//!     │ Release ───────────────────────────────────────────────▶ free, in case the target fails
//! ```
//! If the target does not catch up within one election timeout, the leader abandons the transfer
//! and remains leader.
//!
//! A replica *retires* when its process is about to stop. A retiring leader gives up its lease in
//! the same way, but there is no target, so every peer gets a `Release`. The voters persist the
//! release, so they can elect a leader immediately after a restart.

use crate::log::Configured;
use crate::message::{Message, Output};
use crate::plants;
use crate::replica::{Replica, Role};
use proto::plant::has_fault;
use proto::{Ballot, NodeId};
use truetime::{Interval, Timestamp};

/// A leadership transfer to another node, or to a higher ballot of this one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transfer {
    pub to: NodeId,
    /// Whether the leader's disk is slow. If so, the transfer does not wait until the leader has
    /// applied its whole log. The next leader applies the remaining entries, as it would after a
    /// crash.
    hurried: bool,
    /// The time after which the leader abandons the transfer.
    give_up_after: Timestamp,
}

impl Replica {
    /// Starts transferring leadership to a voter. After this call, [`admits`](Self::admits) returns
    /// false. The caller must call [`hand_over`](Self::hand_over) as soon as
    /// [`may_hand_over`](Self::may_hand_over) returns true and L5 allows it. If the target does not
    /// catch up in time, the leader abandons the transfer.
    /// # Errors
    /// Returns the reason if the transfer cannot start.
    pub fn transfer(&mut self, now: Interval, to: NodeId) -> Result<(), String> {
        let configuration = self.acceptor.log.configuration();
        let fit = configuration.voters.contains(&to) && !configuration.is_witness(to);
        let give_up_us = (self.config.lease_ms + self.config.election_jitter_ms) * 1_000;
        let me = self.config.node;
        if self.is_cramped_alone(to) {
            return Err(format!("{to} cannot lead: its disk is nearly full"));
        }
        if self.retiring {
            return Err(format!("{me} is about to stop"));
        }
        let Role::Leader(leading) = &mut self.role else {
            return Err(format!("{me} does not lead"));
        };
        if to == me {
            return Err(format!("{to} is already the leader"));
        }
        if !fit {
            return Err(format!("{to} cannot lead: it is not a voter with a tablet"));
        }
        if leading.peers.get(&to).is_some_and(|peer| peer.wants_tablet) {
            return Err(format!("{to} cannot lead: its replica is damaged"));
        }
        if leading.transfer.is_some() {
            return Err("another transfer is under way".into());
        }
        let give_up_after = now.latest().plus_micros(give_up_us);
        leading.transfer = Some(Transfer { to, hurried: false, give_up_after });
        self.wake(now);
        Ok(())
    }

    /// Handles a member that has promised a higher ballot than this leader's. While the lease
    /// lasts, that ballot cannot have won. The leader then hands over to itself, because stepping
    /// down would leave its voters bound (P14).
    pub(crate) fn outbid(&mut self, now: Interval, out: &mut Output) {
        let end = self.lease_end().unwrap_or_default();
        if !now.before(end) || !self.may_campaign() || has_fault(plants::SPLIT_VOTE) {
            return self.follow(now, None, out);
        }
        if let Role::Leader(leading) = &mut self.role
            && !self.retiring
        {
            let to = self.config.node;
            leading.transfer = Some(Transfer { to, hurried: true, give_up_after: end });
        }
    }

    /// Prepares for a graceful shutdown. After this call, the replica starts no elections, and a
    /// leader [admits](Self::admits) no requests. The caller must [hand over](Self::hand_over) as
    /// soon as L5 allows it. A replica stays retired until its process exits.
    pub fn retire(&mut self, now: Interval, out: &mut Output) {
        self.retiring = true;
        if self.asleep().is_some() {
            self.wake(now);
        }
        match &mut self.role {
            Role::Leader(leading) => leading.transfer = None,
            Role::PreVoting(..) => self.follow(now, None, out),
            Role::Follower if has_fault(plants::RETIRE_DROPS_VOTES) => {
                self.acceptor.release(now, self.acceptor.hard.vote, out);
            }
            // Let a candidate finish its campaign. The voters that promised its ballot are bound by
            // their timed votes, and it can release those votes once it has won.
            Role::Candidate(_) | Role::Follower => {}
        }
    }

    /// Returns whether the replica is [retiring](Self::retire) and is neither a leader nor a
    /// candidate.
    pub fn has_retired(&self) -> bool {
        self.retiring && matches!(self.role, Role::Follower)
    }

    /// Returns whether this leader is about to give up its lease, because of a transfer or because
    /// its process is stopping.
    pub fn steps_down(&self) -> bool {
        match &self.role {
            Role::Leader(leading) => self.retiring || leading.transfer.is_some(),
            _ => false,
        }
    }

    /// Returns whether the state of the log allows the leader to give up its lease. The transfer
    /// target must have the whole log. This replica must have applied the whole log, unless its
    /// disk is slow or it cannot apply entries (E6). If there is no target, neither condition
    /// applies, because the next leader is elected as it would be after a crash.
    pub fn may_hand_over(&self) -> bool {
        let Role::Leader(leading) = &self.role else { return false };
        let Some(transfer) = &leading.transfer else { return self.retiring };
        let last = self.acceptor.log.last_slot();
        let level = transfer.to == self.config.node
            || leading.peers.get(&transfer.to).is_some_and(|peer| peer.accepted == last);
        level && (self.applied == last || transfer.hurried || self.is_stuck())
    }

    /// Gives up the lease, releases the votes, and tells the target, if any, to campaign. The
    /// caller must first ensure that L5 holds: the leader has stopped serving requests, and every
    /// timestamp it assigned has passed.
    pub fn hand_over(&mut self, now: Interval, out: &mut Output) {
        assert!(self.may_hand_over(), "P10: the target is not level");
        let Role::Leader(leading) = &self.role else { return };
        let ballot = leading.ballot;
        let to = leading.transfer.map(|transfer| transfer.to);
        for peer in self.peers() {
            let is_target = Some(peer) == to;
            let message = if is_target {
                Message::TimeoutNow { ballot }
            } else {
                Message::Release { ballot }
            };
            out.send.push((peer, message));
        }
        self.follow(now, None, out);
        self.acceptor.release(now, ballot, out);
        if to == Some(self.config.node) {
            return self.campaign(now, Some(ballot), out);
        }
        // Do not campaign for one lease period, so that the target can win.
        self.election_at = now.latest().plus_micros(self.config.lease_ms * 1_000);
    }

    /// Returns the target of the transfer in progress, if any.
    pub fn transferring(&self) -> Option<NodeId> {
        match &self.role {
            Role::Leader(leading) => leading.transfer.map(|transfer| transfer.to),
            _ => None,
        }
    }

    /// Abandons a transfer that is taking too long. Starts a transfer if this replica should not be
    /// the leader because it is a witness, cannot apply entries (E6), is no longer a voter, or has
    /// a slow or full disk.
    pub(crate) fn tick_transfer(&mut self, now: Interval) {
        let Configured { at, configuration } = self.acceptor.log.in_force();
        let gone = !configuration.is_voter(self.config.node) && at.slot <= self.applied;
        let unfit = self.is_witness() || self.is_stuck() || self.successor_with_room(now).is_some();
        let Role::Leader(leading) = &mut self.role else { return };
        if leading.transfer.is_some_and(|transfer| now.after(transfer.give_up_after)) {
            leading.transfer = None;
            leading.own_disk.reset(); // no member took over, so measure the disk again
        }
        let slow = leading.own_disk.is_slow(now) && now.after(self.slow_disk_until);
        if leading.transfer.is_some() || !(unfit || gone || slow) {
            return;
        }
        let fit =
            |node: &NodeId| configuration.voters.contains(node) && !configuration.is_witness(*node);
        let has_room = |node: &NodeId| !self.shortages.cramped.contains(node);
        let candidates =
            leading.peers.iter().filter(|(node, peer)| fit(node) && !peer.wants_tablet);
        if let Some((to, _)) =
            candidates.max_by_key(|(node, peer)| (has_room(node), peer.accepted, peer.heard))
        {
            let to = *to;
            let _ = self.transfer(now, to);
            if let Role::Leader(leading) = &mut self.role
                && let Some(transfer) = &mut leading.transfer
            {
                transfer.hurried = slow;
            }
        }
    }

    pub(crate) fn on_release(&mut self, now: Interval, ballot: Ballot, out: &mut Output) {
        self.acceptor.release(now, ballot, out);
        if ballot == self.acceptor.hard.promised && matches!(self.role, Role::Follower) {
            // Delay this replica's own campaign, so that the successor can win first.
            self.asleep = false;
            self.reset_election_timer(now);
            let start_us = 2 * self.config.heartbeat_ms * 1_000 + self.round_trip_us;
            self.election_at = self.election_at.plus_micros(start_us);
        }
    }

    pub(crate) fn on_timeout_now(&mut self, now: Interval, ballot: Ballot, out: &mut Output) {
        let current = ballot == self.acceptor.hard.promised && ballot.node != self.config.node;
        let follows = matches!(self.role, Role::Follower) && !self.retiring;
        if current && self.may_campaign() && follows {
            self.campaign(now, Some(ballot), out);
        }
    }
}
