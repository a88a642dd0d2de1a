//! Phase 1: leader election.
//!
//! ```text
//!   follower ──vote expired──▶ pre-voting ──a quorum agrees───▶ candidate ──promised──▶ leader
//!      ▲                           │ changes nothing                │                      │
//!      └───────────────────────────┴────────────────────────────────┴──────────────────────┘
//!        a newer ballot or a message of another leader; for a leader also: no quorum in time
//! ```
//! A replica that is not elected in time starts over with the pre-vote.

use crate::ballot::Position;
use crate::lease::Lease;
use crate::message::{Message, Output, Payload, Prepare, ReplicaId};
use crate::own_disk::OwnDisk;
use crate::proposer::Leading;
use crate::replica::{Replica, Role};
use proto::plant::{Plant, planted};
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
    sent: Timestamp,
    /// For each voter that promised, a time before which its vote does not expire (L2).
    promised: BTreeMap<NodeId, Timestamp>,
}

impl Replica {
    /// Asks all voters whether a campaign could succeed (P8). A retiring replica becomes a follower
    /// instead.
    pub(crate) fn pre_vote(&mut self, now: Interval, out: &mut Output) {
        if self.retiring {
            return self.follow(now, None, out);
        }
        let ballot = self.next_ballot();
        let last = self.acceptor.log.last();
        self.role = Role::PreVoting(ballot, BTreeSet::new());
        self.leader = None; // this replica's vote for the last known leader has expired
        self.reset_election_timer(now);
        for peer in self.voting_peers() {
            out.send.push((peer, Message::PreVote { ballot, last }));
        }
        let promised = self.acceptor.hard.promised;
        let free = self.acceptor.may_promise(now, ballot, last, None);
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
        let free = self.acceptor.may_promise(now, ballot, last, None);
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
        // A quorum must include this replica, because a campaign needs its own promise too.
        let own = yes.contains(&self.config.node);
        if own && self.acceptor.log.configuration().is_quorum(|node| yes.contains(&node)) {
            self.campaign(now, None, out);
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
        self.reset_election_timer(now);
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
        if planted(Plant::VoteUnsynced) {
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
