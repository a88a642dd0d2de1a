//! Phase 1: leader election.
//!
//! ```text
//!   follower ──vote expired──▶ pre-voting ──a quorum agrees───▶ candidate ──promised──▶ leader
//!      ▲                           │ changes nothing                │                      │
//!      └───────────────────────────┴────────────────────────────────┴──────────────────────┘
//!        a newer ballot or a message of another leader; for a leader also: no quorum in time
//! ```
//! A replica that is not elected in time starts over with the pre-vote. A pre-vote binds no voter,
//! so it begins a round trip before the votes expire.

use crate::ballot::Position;
use crate::lease::Lease;
use crate::message::{Message, Output, Payload, Prepare, ReplicaId};
use crate::own_disk::OwnDisk;
use crate::plants;
use crate::proposer::Leading;
use crate::replica::{Replica, Role};
use proto::plant::has_fault;
use proto::{Ballot, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use truetime::{Interval, Timestamp};

/// The promises that a candidate has collected.
#[derive(Clone, Debug)]
pub(crate) struct Candidacy {
    pub ballot: Ballot,
    /// When the candidate sent its requests. A promise that does not echo this timestamp is
    /// ignored, because it may be addressed to an earlier replica on this node that used the same
    /// ballot.
    pub sent: Timestamp,
    /// For each voter that promised, a time before which its vote does not expire (L2).
    pub promised: BTreeMap<NodeId, Timestamp>,
}

impl Replica {
    /// Sets the time in which the other members answer. Elections wait accordingly (P13).
    pub fn set_round_trip(&mut self, round_trip_us: u64) {
        self.round_trip_us = round_trip_us;
    }

    /// How long before a vote expires the pre-vote may begin. A live leader renews it earlier.
    pub(crate) fn head_start_us(&self) -> u64 {
        self.round_trip_us.min(self.config.lease_ms * 500)
    }

    /// The time after which [`tick_election`](Self::tick_election) has work to do.
    pub(crate) fn election_due(&self) -> Timestamp {
        match self.role {
            Role::Candidate(_) => self.election_at,
            _ => {
                self.election_at.max(self.acceptor.vote.granted.minus_micros(self.head_start_us()))
            }
        }
    }

    pub(crate) fn tick_election(&mut self, now: Interval, out: &mut Output) {
        if now.after(self.election_due()) && self.has_won_pre_vote() {
            self.campaign(now, None, out);
        }
        if now.after(self.election_due()) {
            self.pre_vote(now, out);
        }
    }

    /// Whether this voter will be free to promise when the candidate's request arrives.
    fn would_promise(&self, now: Interval, ballot: Ballot, last: Position) -> bool {
        let later = |bound: Timestamp| bound.plus_micros(self.head_start_us());
        let then = Interval::new(later(now.earliest()), later(now.latest()));
        self.acceptor.may_promise(then, ballot, last, None)
    }

    /// A quorum must include this replica, because a campaign needs its own promise too.
    fn has_won_pre_vote(&self) -> bool {
        let Role::PreVoting(_, yes) = &self.role else { return false };
        yes.contains(&self.config.node)
            && self.acceptor.log.configuration().is_quorum(|node| yes.contains(&node))
    }

    /// Asks all voters whether a campaign could succeed (P8). A retiring replica becomes a follower
    /// instead.
    pub(crate) fn pre_vote(&mut self, now: Interval, out: &mut Output) {
        if self.retiring {
            return self.follow(now, None, out);
        }
        self.abandon(now, out);
        let ballot = self.next_ballot();
        let last = self.acceptor.log.last();
        self.role = Role::PreVoting(ballot, BTreeSet::new());
        self.leader = None; // this replica's vote for the last known leader is expiring
        self.campaign_after(now.latest().plus_micros(self.round_trip_us * 5 / 4));
        for peer in self.voting_peers() {
            out.send.push((peer, Message::PreVote { ballot, last }));
        }
        let promised = self.acceptor.hard.promised;
        let free = self.would_promise(now, ballot, last);
        self.on_pre_vote_reply(now, self.config.node, ballot, free, promised, out);
    }

    fn next_ballot(&self) -> Ballot {
        let round = self.acceptor.hard.promised.round.max(self.highest_round) + 1;
        Ballot { round, node: self.config.node }
    }

    pub(crate) fn on_pre_vote(
        &mut self,
        now: Interval,
        from: ReplicaId,
        ballot: Ballot,
        last: Position,
        out: &mut Output,
    ) {
        self.tell_removed(from, out);
        let free = self.would_promise(now, ballot, last);
        if free {
            self.give_way(now, ballot, last);
        }
        let promised = self.acceptor.hard.promised;
        out.send.push((from.node, Message::PreVoteReply { ballot, free, promised }));
    }

    pub(crate) fn on_pre_vote_reply(
        &mut self,
        now: Interval,
        from: NodeId,
        ballot: Ballot,
        free: bool,
        promised: Ballot,
        out: &mut Output,
    ) {
        self.highest_round = self.highest_round.max(promised.round);
        let Role::PreVoting(asked, yes) = &mut self.role else { return };
        if *asked != ballot || !free {
            return;
        }
        yes.insert(from);
        if !self.has_won_pre_vote() {
            return;
        }
        if now.after(self.acceptor.vote.granted) {
            self.campaign(now, None, out);
        } else {
            // The vote of a neighbour may end a little later than this one (L1).
            let margin_us = self.config.election_jitter_ms * 1_000 / 10;
            self.election_at = self.acceptor.vote.granted.plus_micros(margin_us);
        }
    }

    /// Asks all voters, including this replica, for a promise. If leadership was transferred to
    /// this replica, `released` is the previous leader's ballot.
    pub(crate) fn campaign(&mut self, now: Interval, released: Option<Ballot>, out: &mut Output) {
        let ballot = self.next_ballot();
        let last = self.acceptor.log.last();
        if !self.acceptor.may_promise(now, ballot, last, released) {
            return; // a campaign needs this replica's own promise
        }
        let sent = now.earliest();
        self.highest_round = ballot.round;
        self.role = Role::Candidate(Candidacy { ballot, sent, promised: BTreeMap::new() });
        let prepare = Prepare { ballot, last, sent, released };
        // P1: send these messages only after this replica's own promise is on disk. Otherwise it
        // could reuse the ballot after a restart.
        for peer in self.voting_peers() {
            out.send_after.push((peer, Message::Prepare(prepare)));
        }
        let me = ReplicaId { node: self.config.node, seat: self.seat };
        self.on_prepare(now, me, prepare, out);
        self.campaign_after(now.latest().max(self.acceptor.vote.granted));
    }

    pub(crate) fn on_prepare(
        &mut self,
        now: Interval,
        from: ReplicaId,
        prepare: Prepare,
        out: &mut Output,
    ) {
        let Prepare { ballot, last, sent, released } = prepare;
        self.tell_removed(from, out);
        let from = from.node;
        self.concede(now, &prepare, out);
        if !self.acceptor.may_promise(now, ballot, last, released) {
            let promised = self.acceptor.hard.promised;
            out.send.push((from, Message::Reject { ballot, promised }));
            return;
        }
        if from != self.config.node {
            self.follow(now, None, out);
        }
        if let Some(released) = released {
            self.acceptor.vote.release(released, self.acceptor.hard.vote);
        }
        self.acceptor.promise(ballot, self.chosen, out);
        self.acceptor.grant(now, out);
        self.reset_election_timer(now);
        let promise = Message::Promise { ballot, sent };
        if has_fault(plants::VOTE_UNSYNCED) {
            return out.send.push((from, promise));
        }
        out.send_after.push((from, promise));
    }

    pub(crate) fn on_promise(
        &mut self,
        now: Interval,
        from: NodeId,
        ballot: Ballot,
        sent: Timestamp,
        vote_ms: u64,
        out: &mut Output,
    ) {
        self.release_late(from, ballot, sent, out);
        let until = self.end_of_vote(sent, vote_ms);
        let Role::Candidate(candidacy) = &mut self.role else { return };
        if candidacy.ballot != ballot || candidacy.sent != sent {
            return;
        }
        candidacy.promised.insert(from, until);
        let promised = &candidacy.promised;
        // This replica's own promise is required too. Like any promise, it arrives only after the
        // disk write (P1), so the ballot is persisted before the replica becomes leader.
        let own = promised.contains_key(&self.config.node);
        let configuration = self.acceptor.log.configuration();
        if own && configuration.is_quorum(|node| promised.contains_key(&node)) {
            let promised = promised.clone();
            self.lead(now, ballot, promised, out);
        }
    }

    /// Becomes the leader. No log in the promise quorum is more complete, so this log holds every
    /// value that may be chosen (P3). The leader proposes these values unchanged, followed by a
    /// no-op that opens the ballot.
    fn lead(
        &mut self,
        now: Interval,
        ballot: Ballot,
        promised: BTreeMap<NodeId, Timestamp>,
        out: &mut Output,
    ) {
        assert_eq!(ballot, self.acceptor.hard.promised, "P1: elected under another ballot");
        self.leader = Some(self.config.node);
        self.acceptor.held = self.acceptor.log.last_slot();
        // L2: the lease starts once the quorum has replied.
        let lease = Lease::new(now.latest(), promised);
        let opening = self.acceptor.held.next();
        let truncate = self.acceptor.log.base().slot;
        let own_disk = OwnDisk::new(self.config.heartbeat_ms * 500, self.config.lease_ms * 1_000);
        let mut leading = Leading::new(ballot, lease, opening, truncate, own_disk);
        leading.heartbeat_at = now.latest().plus_micros(self.config.heartbeat_ms * 1_000);
        self.role = Role::Leader(Box::new(leading));
        self.append(Payload::Noop, out);
        self.update_peers(now, out);
        self.flush(now, out);
    }
}
