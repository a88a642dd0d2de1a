//! The entry of clients' operations into the transaction manager.

use super::locks::Changes;
use super::reads::LockedRead;
use super::roles::Role;
use super::scans::Wanted;
use super::tally::Cause;
use super::{Effects, Leader, Manager, RequestId, tickets_of};
use crate::plants;
use proto::claim::Claim;
use proto::operation::{Operation, Question, Read};
use proto::plant::has_fault;
use proto::request::ReplyBody;
use proto::{Ballot, Error, KeyRange, TxnId};
use truetime::{Interval, Timestamp};

/// The maximum number of keys and ranges in a lock listing.
const LISTED_MAX: usize = 1_000;
/// How long placement spares a large transaction (Z11).
const SPARED_US: u64 = 600_000_000;

/// What the leader knows about a call, besides its operation.
#[derive(Clone, Copy)]
pub(super) struct Arrival {
    pub now: Interval,
    pub id: RequestId,
    pub deadline: Timestamp,
    /// The ballot that the client named (X12).
    named: Option<Ballot>,
    /// The leader's ballot.
    ballot: Ballot,
}

impl Arrival {
    pub fn is_current(&self) -> bool {
        self.named == Some(self.ballot)
    }

    /// A request must name the ballot, so that a delayed copy of it cannot run under a later leader
    /// (X12). One that claims to hold locks is exempt: under another ballot, it aborts.
    pub fn check_ballot(&self, is_exempt: bool) -> Result<(), Error> {
        let is_safe = is_exempt || self.is_current();
        is_safe.then_some(()).ok_or(Error::StaleBallot { ballot: self.ballot })
    }
}

/// The reply to an operation, or `None` if it follows later.
pub(super) type Early = Result<Option<ReplyBody>, Error>;

impl Manager {
    /// Handles a client's operation. `named` is the ballot that the client named (X12).
    ///
    /// The caller must first check the deadline. It must also check either that this replica is the
    /// leader with a valid lease, or that the operation is a read at a timestamp and the replica has
    /// a tablet. Afterwards it must run the scans that [`take_scans`](Self::take_scans) returns.
    pub fn call(
        &mut self,
        now: Interval,
        id: RequestId,
        (named, deadline): (Option<Ballot>, Timestamp),
        operation: Operation,
        out: &mut Effects,
    ) {
        let early = match operation {
            Operation::Snapshot { at, what } => {
                self.usage.note_read(&what);
                return self.on_snapshot(now, id, at, what.into(), deadline, out);
            }
            Operation::SafeTime { what } => {
                Ok(Some(ReplyBody::SafeTime(self.safe_time(now, &Wanted::Plain(what)))))
            }
            operation => match self.leader() {
                Some(mut leader) => {
                    let ballot = leader.leading.ballot;
                    leader.call(Arrival { now, id, deadline, named, ballot }, operation, out)
                }
                None => Err(Error::NotLeader { hint: None }),
            },
        };
        out.reply.extend(early.transpose().map(|answer| (id, answer)));
    }
}

impl Leader<'_> {
    fn call(&mut self, arrival: Arrival, operation: Operation, out: &mut Effects) -> Early {
        let Arrival { now, id, .. } = arrival;
        match operation {
            Operation::Read(read) => self.begin_read(arrival, read, out)?,
            Operation::Prepare(prepare) => self.on_prepare(arrival, prepare, out)?,
            Operation::Veto { txn, coordinator, .. } => self.on_veto(id, txn, coordinator, out)?,
            Operation::Commit(commit) => self.on_commit(arrival, commit, out)?,
            Operation::Stage(stage) => {
                arrival.check_ballot(stage.holds_locks)?;
                self.check_locks_kept(arrival, stage.txn)?;
                self.on_stage(now, (id, arrival.deadline), stage, out)?;
            }
            Operation::Left(client) => {
                self.client_left(now, client, out);
                return Ok(Some(ReplyBody::Done));
            }
            Operation::Ask(question) if self.affirms(now, question) => {
                return Ok(Some(ReplyBody::Done));
            }
            Operation::Ask(_) => {
                return Err(Error::FailedPrecondition("no such work is under way".into()));
            }
            Operation::Rollback { txn } => {
                self.on_rollback(now, txn, out);
                return Ok(Some(ReplyBody::Done));
            }
            Operation::KeepAlive { txn, is_idle } => {
                self.check_locks_kept(arrival, txn)?;
                let answer = self.touch(now, txn, true).map(|()| ReplyBody::Done);
                out.reply.push((id, answer));
                self.set_idle(now, txn, is_idle, out);
            }
            Operation::Stall { txn, is_stalled } => {
                let mut changes = Changes::default();
                self.leading.locks.set_stalled(txn, is_stalled, now.latest(), &mut changes);
                self.after_locks(now, changes, out);
                if self.leading.roles.get(txn).is_some_and(Role::is_lost) {
                    return Err(Error::aborted("wounded by an older transaction"));
                }
                return Ok(Some(ReplyBody::Done));
            }
            Operation::Release(txn, release) => {
                if release.holds_locks {
                    self.check_locks_kept(arrival, txn)?;
                }
                self.on_release(now, txn, &release, out)?;
                return Ok(Some(ReplyBody::Done));
            }
            Operation::Resolve { txn, cancels } => {
                return self.on_resolve(arrival, txn, cancels, out);
            }
            Operation::Copy(part) => self.on_copy(now, id, part, out),
            Operation::Copied(range) => {
                let (fragment, progress) = self.holdings.begun(&range);
                return Ok(Some(ReplyBody::Copied(fragment, progress)));
            }
            Operation::Retain(retention) => self.on_retain(id, retention, out),
            Operation::Collect => self.on_collect(now, id, out),
            Operation::Locks { range, lists_claims } => {
                return Ok(Some(self.list_locks(&range, lists_claims)));
            }
            Operation::Snapshot { .. }
            | Operation::SafeTime { .. }
            | Operation::Status
            | Operation::Members(_)
            | Operation::Transfer { .. } => {
                return Err(Error::InvalidArgument("this request goes to the Paxos group".into()));
            }
        }
        Ok(None)
    }

    fn affirms(&mut self, now: Interval, question: Question) -> bool {
        match question {
            Question::Waits(txn) => self.waits_for_locks(txn),
            Question::Unstages => {
                let recent_us = self.config.txn_timeout_ms * 1_000;
                !now.after(self.leading.staging.written_at.plus_micros(recent_us))
                    || self.staged.values().any(|of| of.committed.is_some())
                        && self.leading.staging.is_congested
            }
            Question::HasLargeWork => self.leading.locks.owners().any(|txn| {
                self.leading.roles.active(txn).is_some_and(|active| {
                    let is_large =
                        self.sizes.is_large(active.keys, 0) || self.staged.contains_key(&txn);
                    is_large && !now.after(active.since.plus_micros(SPARED_US))
                })
            }),
        }
    }

    pub(super) fn waits_for_locks(&self, txn: TxnId) -> bool {
        let mut requests = self.leading.waiting.range(tickets_of(txn));
        requests.any(|((_, ticket), _)| self.leading.locks.waits(*ticket))
            || self.awaits_portions(txn)
    }

    /// Fails if an attempt took its locks under another leader (X3).
    fn check_locks_kept(&mut self, arrival: Arrival, txn: TxnId) -> Result<(), Error> {
        if arrival.is_current() || has_fault(plants::READ_LOCKS_SURVIVE) {
            return Ok(());
        }
        self.count_abort(txn, Cause::LeaderChange);
        Err(Error::aborted("the group changed its leader; read locks are gone"))
    }

    fn begin_read(&mut self, arrival: Arrival, read: Read, out: &mut Effects) -> Result<(), Error> {
        let Arrival { now, id, deadline, named, .. } = arrival;
        let Read { txn, age, holds_locks, claim, what, manner, detail } = read;
        if holds_locks {
            self.check_locks_kept(arrival, txn)?;
        }
        arrival.check_ballot(named.is_none() || has_fault(plants::READ_LOCKS_SURVIVE))?;
        self.usage.note_read(&what);
        let what = what.into();
        let read = LockedRead {
            id,
            age,
            holds_locks,
            what,
            claim,
            manner,
            detail,
            deadline,
            stale: None,
            has_rows: None,
        };
        self.on_read(now, txn, read, out);
        Ok(())
    }

    /// Checks that an attempt still has the locks and the portions that its commit relies on.
    pub(super) fn admit(
        &mut self,
        arrival: Arrival,
        txn: TxnId,
        holds_locks: bool,
        portions: u32,
    ) -> Result<(), Error> {
        self.check_locks_kept(arrival, txn)?;
        self.touch(arrival.now, txn, holds_locks)?;
        self.check_portions(txn, portions)
    }

    fn list_locks(&self, range: &KeyRange, lists_claims: bool) -> ReplyBody {
        let locks = &self.leading.locks;
        ReplyBody::Locks(if lists_claims {
            locks.list_as(range, LISTED_MAX, Claim::to_text)
        } else {
            locks.list(range, LISTED_MAX)
        })
    }
}
