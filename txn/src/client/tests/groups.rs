//! Minimal groups for testing the client. A conflicting lock request aborts instead of waiting.
//! Outcomes are kept, and two-phase commit messages between groups arrive instantly. The simulator
//! tests the client against the real groups.

use super::world::{Answer, EPSILON_US};
use proto::keys::{Span, Value, Write};
use proto::operation::{self, Selection};
use proto::operation::{Call, Intent, Operation, Prepare, Read, Stage};
use proto::request::{Found, LockMode, Outcome, ReadAt, ReadSet};
use proto::request::{Receipt, Reply, ReplyBody};
use proto::stamp::{self, Stamps};
use proto::{Ballot, Error, GroupId, Key, NodeId, Page, TxnId};
use std::collections::{BTreeMap, BTreeSet};
use truetime::Timestamp;

/// How long a client may be silent before its undecided transaction is aborted.
const SILENCE_US: u64 = 1_000_000;
/// The maximum number of rows in a page, regardless of the request's limit.
const PAGE_ROWS: usize = 4;

/// An answer that a node sends after a delay.
pub struct Answered {
    pub node: NodeId,
    pub answer: Answer,
    pub reply: Result<Reply, Error>,
    pub after_us: u64,
}

/// A transaction's writes in one group, their stamps, and the keys that must have no rows.
#[derive(Clone, Default)]
struct Writes(Vec<Write>, Vec<Stamps>, Vec<Key>);

impl Writes {
    fn of(writes: operation::Writes) -> Writes {
        let absent = writes.check().expect("the client names its writes");
        Writes(writes.rows, writes.stamps, absent)
    }
}

impl Writes {
    fn spans(&self) -> Vec<(Span, LockMode)> {
        self.0.iter().map(|write| (Span::Key(write.key.clone()), LockMode::Exclusive)).collect()
    }
}

/// The state of a transaction in one group.
#[derive(Default)]
struct Txn {
    locks: Vec<(Span, LockMode)>,
    seen_us: u64,
    /// The transaction's writes and coordinator, once it is prepared.
    prepared: Option<(Writes, GroupId)>,
}

/// A client's request to commit.
struct CommitRequest {
    txn: TxnId,
    holds_locks: bool,
    /// Whether the request names the group's current ballot.
    current: bool,
    writes: Writes,
    participants: Vec<GroupId>,
}

/// A commit that waits for its participants.
struct Commit {
    writes: Writes,
    participants: Vec<GroupId>,
    /// The requests awaiting a reply. The flag is `true` if the request expects a receipt, and
    /// `false` if it expects the outcome.
    asked: Vec<(NodeId, Option<Answer>, bool)>,
}

pub struct Group {
    pub leader: NodeId,
    pub round: u64,
    pub rows: BTreeMap<Key, BTreeMap<Timestamp, Option<Value>>>,
    txns: BTreeMap<TxnId, Txn>,
    /// Transactions that have ended. Their requests are refused.
    ended: BTreeSet<TxnId>,
    pub outcomes: BTreeMap<TxnId, Outcome>,
    commits: BTreeMap<TxnId, Commit>,
    /// The replicas that serve reads, with their lag in microseconds.
    pub replicas: BTreeMap<NodeId, u64>,
}

pub struct Groups {
    pub all: BTreeMap<GroupId, Group>,
    /// Whether groups forget outcomes immediately. This is a fault that the tests must detect (X9).
    pub forgetful: bool,
    /// How many of the upcoming prepare refusals the network will drop before they reach the
    /// coordinator (X12).
    pub refusals_lost: u32,
}

type Answers = Vec<Answered>;

impl Group {
    fn ballot(&self) -> Ballot {
        Ballot { round: self.round, node: self.leader }
    }

    /// Whether another transaction holds a conflicting lock.
    fn conflicts(&self, txn: TxnId, spans: &[(Span, LockMode)]) -> bool {
        let others = self.txns.iter().filter(|(other, _)| **other != txn);
        others.flat_map(|(_, other)| &other.locks).any(|(held, theirs)| {
            spans.iter().any(|(span, mine)| {
                (*theirs, *mine) != (LockMode::Shared, LockMode::Shared) && held.overlaps(span)
            })
        })
    }

    /// Releases the locks of silent transactions that are not prepared (X4).
    fn expire(&mut self, now_us: u64) {
        let commits = &self.commits;
        let silent = self.txns.iter().filter(|(id, txn)| {
            txn.prepared.is_none()
                && !commits.contains_key(id)
                && now_us.saturating_sub(txn.seen_us) > SILENCE_US
        });
        for id in silent.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.end(id);
        }
    }

    fn end(&mut self, txn: TxnId) {
        self.txns.remove(&txn);
        self.ended.insert(txn);
    }

    /// Takes locks, unless the transaction has ended or another one holds a conflicting lock.
    /// `held` says whether the transaction's earlier locks are still valid; a leader change
    /// invalidates them. `held` is `None` if the transaction has no locks yet.
    fn lock(
        &mut self,
        now_us: u64,
        txn: TxnId,
        held: Option<bool>,
        spans: Vec<(Span, LockMode)>,
    ) -> Result<(), Error> {
        self.expire(now_us);
        if self.ended.contains(&txn) || (held.is_some() && !self.txns.contains_key(&txn)) {
            return Err(Error::aborted("the transaction has ended"));
        }
        if held == Some(false) {
            return Err(Error::aborted("the leader has changed"));
        }
        if self.conflicts(txn, &spans) {
            self.end(txn);
            return Err(Error::aborted("another transaction holds a lock"));
        }
        let state = self.txns.entry(txn).or_default();
        state.seen_us = now_us;
        state.locks.extend(spans);
        Ok(())
    }

    /// Locks the written keys. Aborts if a key that must have no row has one.
    fn lock_writes(
        &mut self,
        now_us: u64,
        txn: TxnId,
        held: Option<bool>,
        writes: &Writes,
    ) -> Result<(), Error> {
        self.lock(now_us, txn, held, writes.spans())?;
        let has_row = |key: &Key| {
            let versions = self.rows.get(key).and_then(|versions| versions.values().next_back());
            versions.is_some_and(Option::is_some)
        };
        if writes.2.iter().any(has_row) {
            self.end(txn);
            return Err(Error::aborted("a key has a row"));
        }
        Ok(())
    }

    pub fn holders(&self) -> usize {
        self.txns.len()
    }

    fn store(&mut self, writes: &Writes, at: Timestamp) {
        let Writes(mut writes, stamps, _) = writes.clone();
        stamp::fill(&mut writes, &stamps, at);
        for Write { key, value } in writes {
            self.rows.entry(key).or_default().insert(at, value);
        }
    }

    fn find(&self, at: Timestamp, read_set: &ReadSet, mine: impl Fn(&Key) -> bool) -> Found {
        let newest = |key: &Key| {
            let (written, value) = self.rows.get(key)?.range(..=at).next_back()?;
            Some((*written, value.clone()?))
        };
        match read_set {
            ReadSet::Keys(keys) => Found::Values(keys.iter().map(newest).collect()),
            ReadSet::Range { range, max_rows } => {
                let mut page = Page::default();
                let keys = self.rows.keys().filter(|key| range.contains(key) && mine(key));
                for (key, (written, value)) in keys.filter_map(|key| Some((key, newest(key)?))) {
                    if page.rows.len() >= PAGE_ROWS.min(*max_rows as usize) {
                        page.resume = Some(key.clone());
                        break;
                    }
                    page.rows.push(key, &value, written);
                }
                Found::Page(page)
            }
            ReadSet::History { .. } | ReadSet::Size(_) => panic!("these groups keep no history"),
            ReadSet::Cuts { .. } => Found::Cuts(Vec::new()),
        }
    }
}

impl Groups {
    pub fn new(count: u32, nodes: u32) -> Groups {
        let group = |_| Group {
            leader: NodeId(1),
            round: 1,
            rows: BTreeMap::new(),
            txns: BTreeMap::new(),
            ended: BTreeSet::new(),
            outcomes: BTreeMap::new(),
            commits: BTreeMap::new(),
            replicas: (1..=nodes).map(|node| (NodeId(node), 0)).collect(),
        };
        let all = (1..=count).map(|number| (GroupId(number), group(number))).collect();
        Groups { all, forgetful: false, refusals_lost: 0 }
    }

    pub fn count(&self) -> u32 {
        self.all.len() as u32
    }

    pub fn group(&mut self, number: u32) -> &mut Group {
        self.all.get_mut(&GroupId(number)).expect("a known group")
    }

    /// The number of transactions that hold locks, in all groups.
    pub fn holders(&self) -> usize {
        self.all.values().map(Group::holders).sum()
    }

    /// Deletes all recorded outcomes, as groups do after some time.
    pub fn forget_outcomes(&mut self) {
        for group in self.all.values_mut() {
            group.outcomes.clear();
            group.ended.clear();
        }
    }

    pub fn handle(
        &mut self,
        now_us: u64,
        node: NodeId,
        request: Call,
        answer: Option<Answer>,
    ) -> Answers {
        let mut answers = self.give_up_silent(now_us);
        answers.extend(self.answer(now_us, node, request, answer));
        answers
    }

    /// Aborts transactions that are prepared or wait for participants, if their last request is
    /// older than `SILENCE_US`.
    fn give_up_silent(&mut self, now_us: u64) -> Answers {
        let mut silent = BTreeSet::new();
        for (id, group) in &self.all {
            for (txn, state) in &group.txns {
                if now_us.saturating_sub(state.seen_us) > SILENCE_US {
                    let coordinator = state.prepared.as_ref().map(|(_, coordinator)| *coordinator);
                    let coordinates = group.commits.contains_key(txn).then_some(*id);
                    silent.extend(coordinator.or(coordinates).map(|group| (group, *txn)));
                }
            }
        }
        silent.into_iter().flat_map(|(id, txn)| self.decide(now_us, id, txn, false)).collect()
    }

    fn answer(
        &mut self,
        now_us: u64,
        node: NodeId,
        request: Call,
        answer: Option<Answer>,
    ) -> Answers {
        let Call { group: id, ballot, operation: body, deadline, .. } = request;
        let group = self.all.get_mut(&id).expect("a known group");
        let current = ballot == Some(group.ballot());
        let reply = |body| Ok(Reply { ballot: group.ballot(), body });
        let to = |reply, after_us| match answer.clone() {
            Some(answer) => vec![Answered { node, answer, reply, after_us }],
            None => Vec::new(),
        };
        let now = Timestamp::from_micros(now_us);
        if now.minus_micros(EPSILON_US) > deadline {
            return to(Err(Error::DeadlineExceeded("the request arrived late".into())), 0);
        }
        match body {
            Operation::Snapshot { at, what: Selection::Plain(what) } => {
                let Some(behind_us) = group.replicas.get(&node) else {
                    return to(Err(Error::NotLeader { hint: Some(group.leader) }), 0);
                };
                let safe = now.minus_micros(*behind_us);
                let at = match at {
                    ReadAt::Exactly(at) => at,
                    ReadAt::Newest { at_least } => at_least.max(safe),
                };
                let found = group.find(at, &what, |_| true);
                to(reply(ReplyBody::Snapshot { at, found }), at.since(safe).as_micros() as u64)
            }
            Operation::SafeTime { .. } => match group.replicas.get(&node) {
                Some(behind_us) => to(reply(ReplyBody::SafeTime(now.minus_micros(*behind_us))), 0),
                None => to(Err(Error::NotLeader { hint: Some(group.leader) }), 0),
            },
            _ if node != group.leader => to(Err(Error::NotLeader { hint: Some(group.leader) }), 0),
            Operation::Read(Read {
                txn, holds_locks, claim, what: Selection::Plain(what), ..
            }) => {
                let spans = match &what {
                    ReadSet::Keys(keys) => keys.iter().cloned().map(Span::Key).collect(),
                    ReadSet::Range { range, .. }
                    | ReadSet::History { range, .. }
                    | ReadSet::Size(range) => {
                        vec![Span::Range(range.clone())]
                    }
                    ReadSet::Cuts { .. } => Vec::new(),
                };
                let spans = spans.into_iter().map(|span| (span, claim.mode())).collect();
                let locked = group.lock(now_us, txn, holds_locks.then_some(current), spans);
                let found = locked.map(|()| group.find(Timestamp::MAX, &what, |_| true));
                let ballot = group.ballot();
                to(
                    found.map(|found| Reply {
                        ballot,
                        body: ReplyBody::Read { ahead: newest(&found), found },
                    }),
                    0,
                )
            }
            Operation::Stage(Stage { txn, holds_locks, writes, intent: Intent::Lock, .. }) => {
                let spans = Writes::of(writes).spans();
                let locked = group.lock(now_us, txn, holds_locks.then_some(current), spans);
                to(locked.and_then(|()| reply_of(group, ReplyBody::Done)), 0)
            }
            Operation::KeepAlive { txn, .. } => {
                let kept = group.lock(now_us, txn, Some(current), Vec::new());
                to(kept.and_then(|()| reply_of(group, ReplyBody::Done)), 0)
            }
            Operation::Rollback { txn } => {
                let free = |txn: &Txn| txn.prepared.is_none();
                if group.txns.get(&txn).is_some_and(free) && !group.commits.contains_key(&txn) {
                    group.end(txn);
                }
                to(reply_of(group, ReplyBody::Done), 0)
            }
            Operation::Prepare(Prepare { holds_locks: false, .. }) if !current => {
                to(Err(Error::StaleBallot { ballot: group.ballot() }), 0)
            }
            Operation::Prepare(Prepare { txn, holds_locks, coordinator, writes, .. }) => {
                let writes = Writes::of(writes);
                let mut answers = self.prepare(
                    now_us,
                    id,
                    txn,
                    holds_locks.then_some(current),
                    coordinator,
                    writes,
                );
                answers.1.extend(to(answers.0.map(|body| self.reply(id, body)), 0));
                answers.1
            }
            Operation::Commit(operation::Commit {
                txn, holds_locks, writes, participants, ..
            }) => {
                let writes = Writes::of(writes);
                let request = CommitRequest { txn, holds_locks, current, writes, participants };
                self.commit(now_us, id, request, node, answer)
            }
            Operation::Resolve { txn, .. } => self.resolve(now_us, id, txn, node, answer),
            Operation::Status => to(Ok(self.reply(id, ReplyBody::Done)), 0),
            other => unreachable!("not used by the tests: {other:?}"),
        }
    }

    fn reply(&self, group: GroupId, body: ReplyBody) -> Reply {
        Reply { ballot: self.all[&group].ballot(), body }
    }

    fn prepare(
        &mut self,
        now_us: u64,
        id: GroupId,
        txn: TxnId,
        held: Option<bool>,
        coordinator: GroupId,
        writes: Writes,
    ) -> (Result<ReplyBody, Error>, Answers) {
        let group = self.all.get_mut(&id).expect("a known group");
        if group.txns.get(&txn).is_some_and(|txn| txn.prepared.is_some()) {
            return (Ok(ReplyBody::Done), Vec::new());
        }
        let locked = group.lock_writes(now_us, txn, held, &writes);
        if let Err(error) = locked {
            if self.refusals_lost > 0 {
                self.refusals_lost -= 1;
                return (Err(error), Vec::new());
            }
            return (Err(error), self.decide(now_us, coordinator, txn, false));
        }
        let state = group.txns.get_mut(&txn).expect("it holds locks");
        state.prepared = Some((writes, coordinator));
        (Ok(ReplyBody::Done), self.proceed(now_us, coordinator, txn))
    }

    fn commit(
        &mut self,
        now_us: u64,
        id: GroupId,
        request: CommitRequest,
        node: NodeId,
        answer: Option<Answer>,
    ) -> Answers {
        let CommitRequest { txn, holds_locks, current, writes, participants } = request;
        let held = holds_locks.then_some(current);
        let group = self.all.get_mut(&id).expect("a known group");
        if let Some(outcome) = group.outcomes.get(&txn).copied() {
            return self.tell(id, outcome, vec![(node, answer, true)], 0);
        }
        if let Some(commit) = group.commits.get_mut(&txn) {
            commit.asked.push((node, answer, true));
            return Vec::new();
        }
        if !current && held.is_none() {
            let reply = Err(Error::StaleBallot { ballot: group.ballot() });
            let answered = answer.map(|answer| Answered { node, answer, reply, after_us: 0 });
            return answered.into_iter().collect();
        }
        let locked = group.lock_writes(now_us, txn, held, &writes);
        let asked = vec![(node, answer, true)];
        group.commits.insert(txn, Commit { writes, participants, asked });
        match locked {
            Ok(()) => self.proceed(now_us, id, txn),
            Err(_) => self.decide(now_us, id, txn, false),
        }
    }

    fn resolve(
        &mut self,
        now_us: u64,
        id: GroupId,
        txn: TxnId,
        node: NodeId,
        answer: Option<Answer>,
    ) -> Answers {
        let group = self.all.get_mut(&id).expect("a known group");
        if let Some(outcome) = group.outcomes.get(&txn).copied() {
            return self.tell(id, outcome, vec![(node, answer, false)], 0);
        }
        if let Some(commit) = group.commits.get_mut(&txn) {
            commit.asked.push((node, answer, false));
            return Vec::new();
        }
        // X9: the transaction is unknown, so it is permanently aborted.
        let writes = Writes::default();
        let participants = Vec::new();
        let asked = vec![(node, answer, false)];
        group.commits.insert(txn, Commit { writes, participants, asked });
        self.decide(now_us, id, txn, false)
    }

    /// Commits if all participants are prepared.
    fn proceed(&mut self, now_us: u64, coordinator: GroupId, txn: TxnId) -> Answers {
        let Some(commit) = self.all[&coordinator].commits.get(&txn) else {
            // No commit is waiting. If the outcome is already recorded, pass it to the participant
            // that has just prepared.
            return if self.all[&coordinator].outcomes.contains_key(&txn) {
                self.settle(coordinator, txn)
            } else {
                Vec::new()
            };
        };
        let prepared = |group: &GroupId| {
            self.all[group].txns.get(&txn).is_some_and(|txn| txn.prepared.is_some())
        };
        if commit.participants.iter().all(prepared) {
            self.decide(now_us, coordinator, txn, true)
        } else {
            Vec::new()
        }
    }

    fn decide(&mut self, now_us: u64, id: GroupId, txn: TxnId, commits: bool) -> Answers {
        let group = self.all.get_mut(&id).expect("a known group");
        let at = Timestamp::from_micros(now_us + EPSILON_US + 1);
        let outcome = if commits { Outcome::Committed(at) } else { Outcome::Aborted };
        let recorded = *group.outcomes.entry(txn).or_insert(outcome);
        let commit = group.commits.remove(&txn);
        if let (Some(commit), Outcome::Committed(at)) = (&commit, recorded) {
            group.store(&commit.writes, at);
        }
        group.end(txn);
        self.settle(id, txn);
        let asked = commit.map(|commit| commit.asked).unwrap_or_default();
        // X8: answer when the timestamp has passed on every clock.
        let answers = self.tell(id, recorded, asked, if commits { 2 * EPSILON_US + 2 } else { 0 });
        if self.forgetful {
            let group = self.all.get_mut(&id).expect("a known group");
            group.outcomes.remove(&txn);
            group.ended.remove(&txn);
        }
        answers
    }

    /// Notifies the prepared participants of the outcome.
    fn settle(&mut self, coordinator: GroupId, txn: TxnId) -> Answers {
        let outcome = self.all[&coordinator].outcomes.get(&txn).copied();
        for group in self.all.values_mut() {
            let prepared = group.txns.get(&txn).and_then(|txn| txn.prepared.clone());
            if let Some((writes, by)) = prepared
                && by == coordinator
            {
                if let Some(Outcome::Committed(at)) = outcome {
                    group.store(&writes, at);
                }
                group.end(txn);
            }
        }
        Vec::new()
    }

    fn tell(
        &self,
        id: GroupId,
        outcome: Outcome,
        asked: Vec<(NodeId, Option<Answer>, bool)>,
        after_us: u64,
    ) -> Answers {
        let asked = asked.into_iter().filter_map(|(node, answer, receipt)| {
            let reply = match (receipt, outcome) {
                (false, outcome) => Ok(self.reply(id, ReplyBody::Outcome(outcome))),
                (true, Outcome::Committed(at)) => {
                    Ok(self.reply(id, ReplyBody::Committed(Receipt::plain(at, id))))
                }
                (true, Outcome::Aborted) => Err(Error::aborted("the transaction was aborted")),
            };
            Some(Answered { node, answer: answer?, reply, after_us })
        });
        asked.collect()
    }
}

fn reply_of(group: &Group, body: ReplyBody) -> Result<Reply, Error> {
    Ok(Reply { ballot: group.ballot(), body })
}

/// The highest commit timestamp in a result.
fn newest(found: &Found) -> Timestamp {
    let newest = match found {
        Found::Values(values) => values.iter().flatten().map(|(written, _)| *written).max(),
        Found::Page(page) => page.rows.iter().map(|row| row.written).max(),
        Found::Collected(_) | Found::Cuts(_) | Found::Size(_) => None,
        Found::History(page) => page.versions.iter().map(|version| version.at).max(),
    };
    newest.unwrap_or(Timestamp::MIN)
}
