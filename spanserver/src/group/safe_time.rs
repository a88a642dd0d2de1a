//! Reads at a timestamp, and the `MinNext` promises that followers need for them (R2).
//!
//! ```text
//!   follower                                 leader, awake or asleep
//!     │ a read at t, beyond the last promise    │
//!     │ AskMinNext { at: t } ─────────────────▶ │ s_max ≥ t; the last slot up to t is chosen
//!     │ ◀──────── MinNext { slot, at ≥ t }      │
//!   after applying the slot: the read starts
//! ```
//! The follower sends a single `AskMinNext` (a *question*) on behalf of all waiting reads. It
//! repeats the question until the promise arrives. Paxos is not involved, so a sleeping group
//! answers without waking up. The leader of an awake group also sends a promise with every tick, so
//! that slightly stale reads need not ask. For sleeping groups, the servers' beats carry the
//! promise.

use super::{Group, GroupOutput};
use crate::plants;
use crate::server::{Answer, Message, Output};
use paxos::Slots;
use proto::operation::Operation;
use proto::plant::has_fault;
use proto::{Ballot, Error, NodeId};
use std::collections::BTreeMap;
use truetime::{Interval, Timestamp};
use txn::direct::DirectRead;
use txn::server::ReadTag;
use txn::server::{Effects, MinNext, RequestId};

/// How long a follower waits for the leader's reply before asking again.
const ASK_AGAIN_US: u64 = 50_000;

/// The minimum delay before a follower asks the leader for another promise with a later timestamp.
const ASK_MORE_US: u64 = 1_000;

/// The `AskMinNext` requests (questions) that have not been answered with a promise yet.
#[derive(Debug, Default)]
pub(super) struct Questions {
    /// On a leader, the timestamp that each member has asked it to promise.
    asked: BTreeMap<NodeId, Timestamp>,
    /// On a follower, the latest request to the leader, until it is answered.
    asking: Option<OpenQuestion>,
}

#[derive(Clone, Copy, Debug)]
struct OpenQuestion {
    to: NodeId,
    upto: Timestamp,
    sent: Timestamp,
}

impl Group {
    /// Drops all pending `AskMinNext` requests after a clock fault, because their timestamps came
    /// from the faulty clock (T5).
    pub(super) fn forget_questions(&mut self) {
        self.questions = Questions::default();
    }

    /// Whether the replica has a tablet that may be read. A replica has no tablet if it is a
    /// witness, was removed, or is not a member yet. If a replica has stopped applying its log
    /// (E6), its tablet is out of date. A damaged one may lack rows (Y4).
    fn has_tablet(&self) -> bool {
        let blank = self.replica.configuration().1.members.is_empty();
        let stopped = self.unreadable.is_some() || self.replica.wants_tablet();
        !blank && !stopped && !self.replica.is_witness() && !self.replica.is_removed()
    }

    /// Processes a read at a timestamp, or a request for the newest safe timestamp. Every replica
    /// with a tablet can answer these requests.
    pub(super) fn read(
        &mut self,
        now: Interval,
        id: RequestId,
        deadline: Timestamp,
        operation: Operation,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        if !self.has_tablet() {
            let error = Error::NotLeader { hint: self.hint() };
            return out.reply.push(Answer { id, result: Err(error), lease_end: None });
        }
        let mut fx = Effects::default();
        self.manager.retiring(self.replica.steps_down());
        self.manager.call(now, id, (None, deadline), operation, &mut fx);
        let alone = self.replica.leading().is_none() && self.replica.leader_hint().is_none();
        if alone && self.manager.wanted_promise(now).is_some() {
            // This replica does not know the leader, so the read would have to wait. Refuse it,
            // because the client may know the leader. Earlier reads keep waiting.
            self.manager.refuse_reads(None, |read| read == id, &mut fx);
        }
        self.carry_out(fx, out, mine);
    }

    /// See [`Server::read_directly`](crate::Server::read_directly).
    pub(crate) fn read_directly<T>(
        &mut self,
        now: Interval,
        read: DirectRead<'_>,
        run: impl FnOnce(ReadTag) -> Option<T>,
    ) -> Option<T> {
        let has_rows = self.has_tablet() || has_fault(plants::DIRECT_READ_WITHOUT_TABLET);
        if !has_rows || self.renews || !self.replica.stay_awake() {
            return None;
        }
        self.manager.retiring(self.replica.steps_down());
        self.manager.read_directly(now, read, run)
    }

    /// Records that a member has asked for a `MinNext` promise up to a timestamp.
    pub(crate) fn asked(&mut self, from: NodeId, at: Timestamp) {
        let member = self.replica.configuration().1.members.contains_key(&from);
        if member && self.manager.serving().is_some() {
            // A member's newest request replaces its earlier requests.
            self.questions.asked.insert(from, at);
        }
    }

    /// Processes a `MinNext` promise from a leader. The promise is valid even if its ballot is old.
    /// The message also implies that its slot is chosen, but this is used only if the ballot is
    /// current.
    pub(crate) fn told(
        &mut self,
        now: Interval,
        from: NodeId,
        ballot: Ballot,
        promise: MinNext,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        if ballot.node != from {
            return;
        }
        self.replica.told_chosen(ballot, promise.slot);
        self.settle(now, out, mine);
        self.hear(MinNext { at: MinNext::believed(now, promise.at), ..promise });
        self.questions.asking.take_if(|asking| asking.upto <= promise.at);
    }

    /// Passes the leader's promise to the manager.
    pub(crate) fn hear(&mut self, promise: MinNext) {
        self.manager.hear(promise, self.replica.slots().applied);
    }

    /// Tells the transaction manager about a timestamp that the server's beats have promised while
    /// the group slept. The manager then assigns only later timestamps.
    pub(crate) fn promise_up_to(&mut self, at: Timestamp) {
        self.manager.raise_s_max(at);
    }

    /// Sends a `MinNext` promise to all members except witnesses, if the leader can make one
    /// without waiting. Called on every leader tick.
    pub(super) fn tell_members(&mut self, now: Interval, out: &mut Output) {
        let Slots { chosen, applied, .. } = self.replica.slots();
        self.manager.retiring(self.replica.steps_down());
        let Some(promise) = self.manager.min_next(now, None, (applied, chosen)) else { return };
        let (_, configuration) = self.replica.configuration();
        let me = self.node;
        let members = configuration.members.iter().filter(|(node, _)| **node != me);
        for (node, _) in members.filter(|(_, member)| !member.witness) {
            self.tell(*node, promise, out);
        }
    }

    fn tell(&self, to: NodeId, promise: MinNext, out: &mut Output) {
        if let Some(ballot) = self.replica.leading() {
            out.send.push((to, Message::MinNext { group: self.id, ballot, word: promise }));
        }
    }

    /// Finishes the reads that can proceed. If some reads are still waiting, a follower asks the
    /// leader for a `MinNext` promise. A leader also answers such requests from its followers.
    /// Returns the time after which this function must be called again.
    pub(super) fn finish_reads(
        &mut self,
        now: Interval,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) -> Timestamp {
        let mut fx = Effects::default();
        if !self.has_tablet() {
            self.manager.refuse_reads(self.hint(), |_| true, &mut fx);
        }
        if let Some(leader) = self.hint().filter(|_| self.manager.serving().is_none()) {
            self.manager.refer_reads(leader, &mut fx);
        }
        if self.replica.is_settled() {
            self.manager.settled();
        }
        self.manager.retiring(self.replica.steps_down());
        self.manager.level(now, self.replica.slots().applied, &mut fx);
        self.carry_out(fx, out, mine);
        let due = self.manager.reads_due(now).unwrap_or(Timestamp::MAX);
        due.min(self.answer(now, out)).min(self.ask(now, out))
    }

    /// Answers the members' `AskMinNext` requests where possible. Returns the time after which this
    /// function must be called again.
    fn answer(&mut self, now: Interval, out: &mut Output) -> Timestamp {
        if self.questions.asked.is_empty() {
            return Timestamp::MAX;
        }
        let mut asked = std::mem::take(&mut self.questions.asked);
        if self.manager.serving().is_none() {
            return Timestamp::MAX; // not the leader; the members will ask again
        }
        let Slots { chosen, applied, .. } = self.replica.slots();
        let mut answers = Vec::new();
        asked.retain(|member, at| {
            let promise = self.manager.min_next(now, Some(*at), (applied, chosen));
            answers.extend(promise.map(|promise| (*member, promise)));
            promise.is_none()
        });
        for (member, promise) in answers {
            self.tell(member, promise, out);
        }
        let due = asked.values().filter_map(|at| MinNext::near_after(now, *at)).min();
        self.questions.asked = asked;
        due.unwrap_or(Timestamp::MAX)
    }

    /// If reads are waiting for a `MinNext` promise, asks the leader for one. Returns the time
    /// after which this function must be called again.
    fn ask(&mut self, now: Interval, out: &mut Output) -> Timestamp {
        let leader = self.replica.leader_hint().filter(|leader| *leader != self.node);
        let (Some(at), Some(leader)) = (self.manager.wanted_promise(now), leader) else {
            self.questions.asking = None;
            return Timestamp::MAX;
        };
        if let Some(last) = self.questions.asking.filter(|last| last.to == leader) {
            let pause_us = if at > last.upto { ASK_MORE_US } else { ASK_AGAIN_US };
            let not_before = last.sent.plus_micros(pause_us);
            if !now.after(not_before) {
                return not_before;
            }
        }
        let sent = now.latest();
        self.questions.asking = Some(OpenQuestion { to: leader, upto: at, sent });
        out.send.push((leader, Message::AskMinNext { group: self.id, at }));
        sent.plus_micros(ASK_AGAIN_US)
    }
}
