//! The leader's side of a large commit (Z8 to Z10).
//!
//! The leader locks each portion and logs it. After the decision, it reads the portions back and
//! logs their rows. So an entry still has all that its replicas write, and applying it reads no
//! disk. The locks end with the decision; `unwritten.rs` has the waits that replace them.
//!
//! ## Why a staged commit is atomic
//! The claim: *a read at `t` sees all rows of the attempt if it has committed at `s ≤ t`, and none
//! otherwise.*
//! 1. A stored portion lies under keys that no read asks for. Only `Unstage` writes its rows, and a
//!    replica applies that only after the commit, at `s`.
//! 2. The commit has all portions. A prepare or a commit names their number, and the leader admits it
//!    only if exactly these are applied and no step of the attempt is proposed. From then on it stores
//!    no new portion, and discards none until the attempt has aborted.
//! 3. No other write comes between. Each row is locked from its portion to the decision. An attempt
//!    that loses its locks is `Ended`, and cannot commit. A new leader ends the attempts that are
//!    neither prepared nor committed, and locks the whole `Staged::ranges` of the prepared ones. After
//!    the decision, each granted request waits for the portions that it overlaps.
//! 4. No read sees a part. Until the commit or the prepare is applied, safe time is below its
//!    timestamp (R1). From that entry on, `prepared_in` holds back the reads of each unwritten portion
//!    at or above that timestamp. `Staged` is replicated, so each replica does so.
//! 5. The rows arrive. `Staged::committed` outlives the outcome's record, and each leader continues
//!    with `Staged::unwritten`. A replica ignores the `Unstage` of any other portion, so two leaders
//!    cannot write one twice. Portions share no key and all get `s`, so their order is free.

use super::locks::{Mode, Ticket};
use super::roles::Role;
use super::staged::{Staged, cover};
use super::{
    Effects, Leader, Leading, Manager, Purpose, ReadJob, ReadTag, RequestId, Then, tickets_of,
};
use crate::plants;
use crate::sizes::PORTIONS;
use proto::claim::Claim;
use proto::operation::{Intent, Manner, Stage, Writes};
use proto::plant::has_fault;
use proto::request::{Found, ReadSet, ReplyBody};
use proto::staging::{self, Action, Portion, Step};
use proto::{Command, Error, GroupId, Key, NodeId, Span, TxnId, codec, stamp};
use std::collections::{BTreeMap, BTreeSet};
use truetime::{Interval, Timestamp};

/// How many portions may be missing below a stored one.
const MISSING_MAX: usize = 8 * PORTIONS;

/// A request that waits for its locks, or for the check of its new keys.
#[derive(Clone, Debug)]
pub(crate) struct Storing {
    pub id: RequestId,
    pub deadline: Timestamp,
    pub manner: Manner,
    /// The keys that must have no rows.
    pub absent: Vec<Key>,
    /// `None` if the request only locks.
    number: Option<u32>,
    pub(super) portion: Portion,
}

/// The steps that a leader has begun.
#[derive(Clone, Debug, Default)]
pub(crate) struct Staging {
    /// The entries that the caller has not taken yet.
    steps: Vec<Step>,
    /// The proposed portions, with the requests that wait for them.
    pub proposed: BTreeMap<(TxnId, u32), Vec<RequestId>>,
    discarding: BTreeSet<TxnId>,
    unstaging: BTreeMap<TxnId, Unstaging>,
    /// The granted requests that wait, each with the portions that it needs (Z21).
    pub awaiting: BTreeMap<(TxnId, Ticket), BTreeSet<(TxnId, u32)>>,
    /// When the last portion was written.
    pub written_at: Timestamp,
    /// Whether a disk or the log needs a pause (Z2).
    pub is_congested: bool,
    /// A replica that lacks the room to write portions (Z22).
    pub starved: Option<NodeId>,
}

/// The portions of a committed attempt that are on their way.
#[derive(Clone, Debug, Default)]
struct Unstaging {
    proposed: BTreeSet<u32>,
    /// The read of the next one.
    read: Option<(Ticket, u32)>,
}

impl Staging {
    pub fn written(&mut self, now: Interval, txn: TxnId, number: u32) {
        self.written_at = now.latest();
        self.unstaging.entry(txn).or_default().proposed.remove(&number);
    }

    /// Whether the portions of a committed attempt wait for room. A `Clear` has one, and makes room.
    pub fn pauses(&self, staged: &Staged) -> bool {
        self.starved.is_some() && staged.count > 1
    }

    pub fn forget(&mut self, txn: TxnId) {
        self.discarding.remove(&txn);
        self.unstaging.remove(&txn);
    }

    /// Ends the read of a portion, if the ticket is that of one. Returns the portion's number.
    pub fn end_read(&mut self, txn: TxnId, ticket: Ticket) -> Option<u32> {
        let read = self.unstaging.get_mut(&txn)?.read.take_if(|(of, _)| *of == ticket);
        read.map(|(_, number)| number)
    }
}

impl Manager {
    /// Removes and returns the entries to replicate before [`Effects::propose`].
    pub fn take_steps(&mut self) -> Vec<Step> {
        self.leading.as_mut().map(|of| std::mem::take(&mut of.staging.steps)).unwrap_or_default()
    }

    /// Holds portions back, or lets them continue (Z2, Z22).
    pub fn set_congested(&mut self, is_congested: bool, starved: Option<NodeId>) {
        if let Some(Leading { staging, .. }) = &mut self.leading {
            (staging.is_congested, staging.starved) = (is_congested, starved);
        }
    }
}

impl Leader<'_> {
    pub(super) fn on_stage(
        &mut self,
        now: Interval,
        (id, deadline): (RequestId, Timestamp),
        stage: Stage,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let Stage { txn, age, holds_locks, writes, intent, manner } = stage;
        let absent = writes.check()?;
        // A request that only locks leaves the stronger claim on stamped keys to a prepare.
        let unknown = if intent == Intent::Lock { Mode::Append } else { Mode::Exclusive };
        let mut claims = self.claims(txn, &writes, unknown);
        let Writes { rows, stamps, .. } = writes;
        let (number, cleared) = match intent {
            Intent::Lock => (None, Vec::new()),
            Intent::Store(number) => (Some(number), Vec::new()),
            Intent::Clear { ranges, unused_from } => {
                self.pass_horizon(now, unused_from, out)?;
                (Some(0), ranges)
            }
        };
        claims.extend(cleared.iter().map(|range| (Span::Range(range.clone()), Claim::EXCLUSIVE)));
        let portion = Portion { rows, stamps, cleared };
        let storing = Storing { id, deadline, manner, absent, number, portion };
        self.may_store(txn, &storing)?;
        self.touch(now, txn, holds_locks)?;
        if number.is_some() && self.leading.staging.is_congested {
            return Err(Error::ResourceExhausted(format!("the disk of {} is busy", self.group)));
        }
        let Some(storing) = self.unless_repeated(txn, storing, out) else { return Ok(()) };
        self.lock(now, txn, age, claims, Then::Store(storing), out)
    }

    /// Fails until the logged horizon has reached `at`. No pin can then ask for older rows (R5).
    fn pass_horizon(&self, now: Interval, at: Timestamp, out: &mut Effects) -> Result<(), Error> {
        if self.replicated.horizon >= at || has_fault(plants::CLEAR_BEFORE_HORIZON) {
            return Ok(());
        }
        let why = format!("{} still keeps the versions before {at}", self.group);
        if self.replicated.kept_from(self.config, now.earliest()) < at {
            return Err(Error::FailedPrecondition(why));
        }
        out.propose.push(Command::Collect { at: now.earliest() });
        Err(Error::ResourceExhausted(why))
    }

    fn may_store(&self, txn: TxnId, storing: &Storing) -> Result<(), Error> {
        let Portion { rows, stamps, cleared } = &storing.portion;
        let (count, missing) =
            self.staged.get(&txn).map_or((0, 0), |of| (of.count, of.missing.len()));
        if let Some(number) = storing.number
            && (self.group == GroupId::ROOT
                || missing + number.saturating_sub(count) as usize > MISSING_MAX)
        {
            return Err(Error::InvalidArgument(format!(
                "{} cannot store portion {number} of {txn}",
                self.group
            )));
        }
        cleared
            .iter()
            .try_for_each(|range| self.holdings.judge(std::iter::empty(), Some(range)))?;
        self.holds_all(rows, stamps)
    }

    /// A repeated request takes the place of the one that waits.
    fn unless_repeated(&mut self, txn: TxnId, new: Storing, out: &mut Effects) -> Option<Storing> {
        for (_, then) in self.leading.waiting.range_mut(tickets_of(txn)) {
            if let Then::Store(old) = then
                && (old.number, &old.portion) == (new.number, &new.portion)
            {
                old.deadline = old.deadline.max(new.deadline);
                let replaced =
                    Some(std::mem::replace(&mut old.id, new.id)).filter(|id| *id != new.id);
                let again = Error::ResourceExhausted("replaced by a newer request".into());
                out.reply.extend(replaced.map(|id| (id, Err(again))));
                return None;
            }
        }
        Some(new)
    }

    /// Proposes a portion that has its locks. Returns the reason if the attempt must end.
    pub(super) fn locked_store(
        &mut self,
        now: Interval,
        txn: TxnId,
        storing: Storing,
        out: &mut Effects,
    ) -> Option<&'static str> {
        let is_active = matches!(self.leading.roles.get(txn), Some(Role::Active(_)));
        let is_closed = !is_active || self.waits_to_prepare(txn);
        if let Err(error) = self.may_store(txn, &storing) {
            out.reply.push((storing.id, Err(error)));
            return (!is_closed).then_some("keys that it writes have moved");
        }
        let Storing { id, number, portion, .. } = storing;
        let is_new = |number: &u32| !self.staged.get(&txn).is_some_and(|of| of.has(*number));
        match number.filter(is_new) {
            None => out.reply.push((id, Ok(ReplyBody::Done))),
            Some(_) if is_closed => {
                out.reply.push((id, Err(Error::aborted("the commit has begun"))))
            }
            Some(1) if has_fault(plants::PORTION_MISSING) => {
                out.reply.push((id, Ok(ReplyBody::Done)))
            }
            Some(number) => {
                let requests = self.leading.staging.proposed.entry((txn, number)).or_default();
                requests.push(id);
                if requests.len() == 1 {
                    self.usage.note_writes(now, &portion.rows);
                    let mut ranges = portion.cleared.clone();
                    stamp::spans(&portion.rows, &portion.stamps, self.leading.s_max.next())
                        .for_each(|span| cover(&mut ranges, &span));
                    let action =
                        Action::Stage { number, ranges, portion: codec::encode(&portion).into() };
                    self.leading.staging.steps.push(Step { txn, action, has_records: true });
                }
            }
        }
        None
    }

    /// Answers the requests for a portion, once its entry is applied.
    pub(super) fn stored(&mut self, txn: TxnId, number: u32, out: &mut Effects) {
        let requests = self.leading.staging.proposed.remove(&(txn, number)).unwrap_or_default();
        out.reply.extend(requests.into_iter().map(|id| (id, Ok(ReplyBody::Done))));
    }

    /// Checks that the group has exactly the portions that a commit or a prepare names (Z9).
    pub(super) fn check_portions(&self, txn: TxnId, portions: u32) -> Result<(), Error> {
        let staging = &self.leading.staging;
        let is_whole = self
            .staged
            .get(&txn)
            .map_or(portions == 0, |of| of.count == portions && of.missing.is_empty());
        let is_changing = staging.discarding.contains(&txn)
            || staging.proposed.range((txn, 0)..=(txn, u32::MAX)).next().is_some();
        if is_whole && !is_changing || has_fault(plants::PORTION_MISSING) {
            return Ok(());
        }
        Err(Error::aborted(format!("{} lacks some of its rows", self.group)))
    }

    /// Drops the portions of attempts that can no longer commit, and continues the others.
    pub(super) fn tend_portions(&mut self, out: &mut Effects) {
        for (&txn, staged) in self.staged {
            let may_commit = self.leading.roles.open().contains_key(&txn);
            if staged.committed.is_some() {
                self.unstage(txn, out);
            } else if !may_commit && self.leading.staging.discarding.insert(txn) {
                assert!(!self.replicated.prepared.contains_key(&txn), "Z9: {txn} is prepared");
                let (action, has_records) = (Action::Discard, false);
                self.leading.staging.steps.push(Step { txn, action, has_records });
            }
        }
    }

    /// Reads the next portion of a committed attempt. The read waits for the earlier writes of the
    /// tablet, so the portions advance no faster than the disk.
    pub(super) fn unstage(&mut self, txn: TxnId, out: &mut Effects) {
        let Some(staged) = self.staged.get(&txn).filter(|of| of.committed.is_some()) else {
            return;
        };
        let staging = &self.leading.staging;
        let idle = Unstaging::default();
        let Unstaging { proposed, read } = staging.unstaging.get(&txn).unwrap_or(&idle);
        let is_paused = staging.is_congested || staging.pauses(staged) || self.reads.retiring;
        if is_paused || read.is_some() || proposed.len() >= PORTIONS / 2 {
            return;
        }
        let next = || staged.unwritten().find(|next| !proposed.contains(next));
        let Some(number) = self.most_wanted(txn, staged, proposed).or_else(next) else { return };
        let leading = &mut *self.leading;
        leading.ticket += 1;
        leading.staging.unstaging.entry(txn).or_default().read = Some((leading.ticket, number));
        let tag = ReadTag {
            purpose: Purpose::Check(leading.ticket),
            txn: Some(txn),
            ballot: leading.ballot,
            at: Timestamp::MAX,
            ahead: Timestamp::MIN,
            tablet: self.reads.tablet(),
        };
        let what = ReadSet::Keys(vec![staging::key_of(txn, number)]);
        out.read.push(ReadJob { tag, what, unapplied: Vec::new() });
    }

    /// Proposes the rows of a portion. If the read has not found it, the next tick reads again.
    pub(super) fn portion_read(
        &mut self,
        txn: TxnId,
        number: u32,
        found: &Found,
        out: &mut Effects,
    ) {
        let staging = &mut self.leading.staging;
        if let Found::Values(values) = found
            && let [Some((_, bytes))] = &values[..]
            && let Ok(portion) = codec::decode::<Portion>(bytes)
            && let Some(staged) = self.staged.get(&txn)
        {
            assert!(staged.committed.is_some(), "Z10: {txn} is undecided");
            *self.work += portion.rows.len();
            let (action, has_records) = (Action::Unstage(number, portion), staged.has_records());
            staging.steps.push(Step { txn, action, has_records });
            staging.unstaging.entry(txn).or_default().proposed.insert(number);
            self.unstage(txn, out);
        }
    }
}
