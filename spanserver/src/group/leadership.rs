//! Handles requests to change the membership or the leader, and stepping down (P9, P10).
//!
//! ```text
//!   Transfer { to }                    the process is about to stop
//!         └─────────────┬────────────────────┘
//!              the leader serves no requests except reads at a safe timestamp (L6)
//!              waits until the target, if there is one, has caught up
//!              waits until after(bound_until): all timestamps have passed that it has assigned,
//!              or promised to followers (R2) and coordinators (L5)
//!              gives up the lease; a target then campaigns at once
//! ```

use super::{Group, GroupOutput};
use crate::plants;
use crate::server::{Answer, Output};
use paxos::Wanted;
use proto::Error;
use proto::operation::Operation;
use proto::plant::has_fault;
use proto::request::{Members, Reply, ReplyBody};
use truetime::Interval;
use txn::server::RequestId;

impl Group {
    /// Processes a request to change the group's membership (P9) or leader (P10).
    pub(super) fn govern(
        &mut self,
        now: Interval,
        id: RequestId,
        operation: Operation,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        let Some(ballot) = self.replica.leading() else {
            let error = Error::NotLeader { hint: self.hint() };
            return out.reply.push(Answer { id, result: Err(error), lease_end: None });
        };
        let mut px = paxos::Output::default();
        let begun = match operation {
            Operation::Members(Members { voters, witnesses, learners }) => {
                self.replica.change(now, Wanted { voters, witnesses, learners }, &mut px)
            }
            Operation::Transfer { to } => self.replica.transfer(now, to),
            _ => Err("not a request about the group".into()),
        };
        self.take(px, mine);
        let result = match begun {
            Ok(()) => Ok(Reply { ballot, body: ReplyBody::Done }),
            Err(why) => Err(Error::FailedPrecondition(format!("{}: {why}", self.id))),
        };
        out.reply.push(Answer { id, result, lease_end: None });
    }

    /// Prepares for process shutdown; see [`Replica::retire`].
    pub(crate) fn retire(&mut self, now: Interval, out: &mut Output, mine: &mut GroupOutput) {
        let mut px = paxos::Output::default();
        self.replica.retire(now, &mut px);
        self.take(px, mine);
        self.settle(now, out, mine);
    }

    /// Steps down once two conditions hold. First, the transfer target has caught up, or the
    /// process is about to stop (P10). Second, all timestamps that the leader has assigned or
    /// promised have passed (L5).
    pub(super) fn hand_over(&mut self, now: Interval, out: &mut Output, mine: &mut GroupOutput) {
        if !self.replica.may_hand_over() {
            return;
        }
        let passed = self.manager.bound_until().is_none_or(|bound| now.after(bound));
        let skips_wait = match self.replica.transferring() {
            Some(_) => has_fault(plants::ABDICATE_EARLY),
            None => has_fault(plants::RETIRE_EARLY),
        };
        if !passed && !skips_wait {
            return;
        }
        let mut px = paxos::Output::default();
        self.replica.hand_over(now, &mut px);
        self.take(px, mine);
        self.follow_role(now, out, mine);
    }
}
