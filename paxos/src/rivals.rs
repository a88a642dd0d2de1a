//! Ends an election with several candidates without waiting for a lease (P13, P14).
//!
//! A promise binds its voter for a whole lease. Between continents, all replicas begin their
//! pre-votes before any hears of another, so a random delay alone would split most votes.
//!
//! | when | what happens |
//! |---|---|
//! | before votes are bound | a replica that agrees to a pre-vote lets that candidate go first |
//! | two have campaigned | the one that gives up releases the votes of its ballot |
//! | the lower ballot has won | its leader hands over to itself, under a higher one (`transfer`) |

use crate::ballot::Position;
use crate::message::{Message, Output, Prepare};
use crate::plants;
use crate::replica::{Replica, Role};
use proto::plant::has_fault;
use proto::{Ballot, NodeId};
use truetime::{Interval, Timestamp};

/// What a replica remembers of contested elections.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Rivalry {
    /// Other candidates go first until this time.
    yields_until: Timestamp,
    /// The ballot of the last campaign that was given up, and when its requests were sent.
    abandoned: Option<(Ballot, Timestamp)>,
}

impl Replica {
    /// Lets a replica go first whose pre-vote this one has agreed to, unless this one has begun a
    /// better pre-vote. The rival may reach no quorum. So each wait is followed by an equally long
    /// time in which this replica gives way to none.
    pub(crate) fn give_way(&mut self, now: Interval, ballot: Ballot, last: Position) {
        let is_behind = match &self.role {
            Role::Follower => true,
            Role::PreVoting(own, _) => (self.last(), *own) < (last, ballot),
            Role::Candidate(_) | Role::Leader(_) => false,
        };
        let may_lead = self.configuration().1.is_voter(ballot.node);
        if !is_behind || !may_lead || has_fault(plants::SPLIT_VOTE) {
            return;
        }
        let wait_us = 2 * self.round_trip_us + 3 * self.config.election_jitter_ms * 1_000;
        if now.after(self.rivalry.yields_until.plus_micros(wait_us)) {
            self.rivalry.yields_until = now.latest().plus_micros(wait_us);
        }
        if now.before(self.rivalry.yields_until) && self.may_campaign() {
            self.role = Role::Follower;
            self.campaign_after(self.rivalry.yields_until);
        }
    }

    /// Gives up a campaign for that of a rival who would get this replica's promise.
    pub(crate) fn concede(&mut self, now: Interval, rival: &Prepare, out: &mut Output) {
        if let Role::Candidate(own) = &self.role
            && rival.ballot > own.ballot
            && rival.last >= self.last()
        {
            self.abandon(now, out);
        }
    }

    /// After a refusal, a candidate waits only for the replies that are on their way.
    pub(crate) fn expect_defeat(&mut self, now: Interval) {
        if !has_fault(plants::SPLIT_VOTE) {
            let planned = self.election_at;
            let wait_us = self.round_trip_us + self.config.election_jitter_ms * 1_000;
            self.campaign_after(now.latest().plus_micros(wait_us));
            self.election_at = self.election_at.min(planned);
        }
    }

    /// Ends this replica's campaign, if it has one. The ballot never gets a lease, so its votes
    /// protect nothing.
    ///
    /// Only voters that have promised the ballot may get its `Release`. Any other voter would stop
    /// renewing its vote for a leader with a lower ballot.
    pub(crate) fn abandon(&mut self, now: Interval, out: &mut Output) {
        let Role::Candidate(candidacy) = &self.role else { return };
        if has_fault(plants::SPLIT_VOTE) {
            return;
        }
        let ballot = candidacy.ballot;
        let voters = candidacy.promised.keys().filter(|voter| **voter != self.config.node);
        out.send.extend(voters.map(|voter| (*voter, Message::Release { ballot })));
        self.rivalry.abandoned = Some((ballot, candidacy.sent));
        self.role = Role::Follower;
        self.acceptor.release(now, ballot, out);
    }

    /// Releases a vote that has arrived after its campaign was given up.
    pub(crate) fn release_late(
        &self,
        voter: NodeId,
        ballot: Ballot,
        sent: Timestamp,
        out: &mut Output,
    ) {
        if self.rivalry.abandoned == Some((ballot, sent)) && voter != self.config.node {
            out.send.push((voter, Message::Release { ballot }));
        }
    }
}
