//! Runs golden scripts against groups. Each group has a leader, a follower and a log. Messages
//! between groups arrive when the script says so.

mod command;
#[cfg(feature = "plants")]
mod model;

use super::notation::{self, Group, Manner, Mode, Txn, Wanted};
use super::story::{self, Story, Tablet};
use command::Command;
use proto::command::{CopyPart, Handover, Progress};
use proto::keys::{Span, Write};
use proto::operation::{Commit, Intent, Operation, Prepare, Read, Selection, Stage, Writes};
use proto::peer::PeerMessage;
use proto::request::{Outcome, ReadAt, ReadSet, ReplyBody};
use proto::staging::{self, Action, Logged, Step};
use proto::stamp::Stamps;
use proto::{Ballot, Command as Entry, Error as Refusal, GroupId, Key, KeyRange, NodeId, TxnId};
use std::collections::{BTreeMap, VecDeque};
use std::error::Error;
use std::fmt::Write as _;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use truetime::{Interval, Timestamp};
use txn::server::staged::Changed;
use txn::server::{Config, Effects, Manager, Origin, ReadJob, Replicated, RequestId, StateChange};
use txn::sizes::Sizes;

/// The maximum clock error, in microseconds.
const EPSILON_US: u64 = 4_000;
/// The lease duration.
const LEASE_US: u64 = 1_000_000;
/// How long clients wait for a reply.
const DEADLINE_MS: u64 = 5_000;

/// A manager and its stored versions.
#[cfg_attr(feature = "plants", derive(Clone))]
struct Replica {
    manager: Manager,
    tablet: Tablet,
}

#[cfg_attr(feature = "plants", derive(Clone))]
struct Led {
    leader: Replica,
    follower: Replica,
    ballot: Ballot,
    proposed: VecDeque<Logged>,
    /// The number of commands at the front of `proposed` that the leader knows to be chosen.
    chosen: usize,
}

#[derive(Clone)]
struct Asked {
    name: String,
    /// The transaction that sent the request, or `None` if the request is not recorded in the
    /// [`Story`].
    by: Option<TxnId>,
    what: Option<ReadSet>,
    answer: Option<Result<ReplyBody, Refusal>>,
}

#[derive(Default)]
#[cfg_attr(feature = "plants", derive(Clone))]
pub struct Runner {
    us: u64,
    has_records: bool,
    groups: BTreeMap<GroupId, Led>,
    /// For each transaction and group, the ballot under which the transaction has read.
    held: BTreeMap<(TxnId, GroupId), Ballot>,
    /// All requests so far. An id does not depend on the order of different requests.
    asked: BTreeMap<RequestId, Asked>,
    last_asked: Option<RequestId>,
    reads: Vec<(GroupId, ReadJob)>,
    sent: Vec<PeerMessage>,
    story: Story,
    output: String,
}

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(
        &mut self,
        command: &Command,
        _: &goldenscript::Context,
    ) -> Result<String, Box<dyn Error>> {
        match command {
            Command::Groups { n, locks_max, waiting_max, moves, records, listed_max } => {
                self.has_records = records.unwrap_or_default();
                self.us = 100_000;
                let mut config = Config::default();
                config.locks_max = locks_max.unwrap_or(config.locks_max);
                config.waiting_max = waiting_max.unwrap_or(config.waiting_max);
                if moves.unwrap_or_default() {
                    config.origin = Origin::Layout;
                }
                for group in (1..=*n).map(GroupId) {
                    let replica = || Replica {
                        manager: Manager::new(group, config, Replicated::default()),
                        tablet: Tablet::default(),
                    };
                    let ballot = Ballot { round: 0, node: NodeId(1) };
                    let [mut leader, mut follower] = [replica(), replica()];
                    let escalation_spans = listed_max.unwrap_or(Sizes::REAL.escalation_spans);
                    for Replica { manager, .. } in [&mut leader, &mut follower] {
                        manager.set_sizes(Sizes { escalation_spans, ..Sizes::REAL });
                    }
                    let proposed = VecDeque::new();
                    let led = Led { leader, follower, ballot, proposed, chosen: 0 };
                    self.groups.insert(group, led);
                    self.lead(group, false)?;
                }
                self.output.clear();
            }
            Command::Read { txn, group, manner, requested } => {
                self.read(*txn, *group, requested, manner.unwrap_or_default())?;
            }
            Command::Stage { txn, group, writes, portion, manner } => {
                let (age, manner) = (txn.age(), manner.unwrap_or_default().0);
                let (ballot, holds_locks) = self.ballot(txn.0, group.0)?;
                self.held.entry((txn.0, group.0)).or_insert(ballot);
                let name = portion.map_or("locks".into(), |number| format!("portion {number}"));
                let intent = portion.map_or(Intent::Lock, Intent::Store);
                let (txn, writes) = (txn.0, write(*txn, writes, &[], None));
                let stage = Stage { txn, age, holds_locks, writes, intent, manner };
                self.ask(group.0, &name, Some(txn), Some(ballot), Operation::Stage(stage))?;
            }
            Command::Snapshot { group, spans, at, by } => {
                self.snapshot(*group, spans, at.map(|ms| ms * 1_000), *by)?;
            }
            Command::Copy { range, from, to } => {
                let range = whole(range)?;
                let versions = self.led(from.0)?.leader.tablet.history(&range);
                let before = self.led(to.0)?.leader.manager.holdings().copied(&range);
                let whole = self.now().earliest();
                let after = Progress { id: before.id + 1, whole, window: whole, ..before.clone() };
                let part = CopyPart { range, before, versions, after, upto: None };
                self.ask(to.0, "copy", None, None, Operation::Copy(part))?;
            }
            Command::Prepare {
                txn,
                group,
                writes,
                coordinator,
                gives,
                to,
                takes,
                portions,
                values,
            } => {
                let writes = write(*txn, writes, values, *portions);
                let handover = match (gives, to, takes) {
                    (Some(range), Some(to), None) => {
                        Some(Handover::Give { range: whole(range)?, to: to.0 })
                    }
                    (None, None, Some(range)) => {
                        let range = whole(range)?;
                        let copied = self.led(group.0)?.leader.manager.holdings().copied(&range);
                        Some(Handover::Take { range, copied })
                    }
                    (None, None, None) => None,
                    _ => return Err("expected `gives` with `to`, or `takes`".into()),
                };
                let age = txn.age();
                let coordinator = coordinator.0;
                let (ballot, holds_locks) = self.ballot(txn.0, group.0)?;
                let prepare =
                    Prepare { txn: txn.0, age, holds_locks, coordinator, writes, handover };
                self.ask(
                    group.0,
                    "prepare",
                    Some(txn.0),
                    Some(ballot),
                    Operation::Prepare(prepare),
                )?;
            }
            Command::Commit { txn, group, writes, with, before, portions, yields, values } => {
                let with = with.iter().flat_map(|with| with.split('/')).map(str::parse::<Group>);
                let writes = write(*txn, writes, values, *portions);
                let (ballot, holds_locks) = self.ballot(txn.0, group.0)?;
                let commit = Commit {
                    txn: txn.0,
                    age: txn.age(),
                    holds_locks,
                    participants: with.map(|g| Ok(g?.0)).collect::<Result<_, String>>()?,
                    before: before.map(|ms| Timestamp::from_micros(ms * 1_000)),
                    is_stamped: !writes.stamps.is_empty(),
                    yields: yields.unwrap_or_default(),
                    writes,
                };
                self.ask(group.0, "commit", Some(txn.0), Some(ballot), Operation::Commit(commit))?;
            }
            Command::Rollback(Txn(txn), group) => {
                self.ask(group.0, "rollback", Some(*txn), None, Operation::Rollback { txn: *txn })?;
            }
            Command::KeepAlive(Txn(txn), group) => {
                let (ballot, _) = self.ballot(*txn, group.0)?;
                let operation = Operation::KeepAlive { txn: *txn, is_idle: false };
                self.ask(group.0, "keep-alive", Some(*txn), Some(ballot), operation)?;
            }
            Command::Resolve(Txn(txn), group) => {
                let operation = Operation::Resolve { txn: *txn, cancels: false };
                self.ask(group.0, "resolve", Some(*txn), None, operation)?;
            }
            Command::Cancel(Txn(txn), group) => {
                let operation = Operation::Resolve { txn: *txn, cancels: true };
                self.ask(group.0, "cancel", Some(*txn), None, operation)?;
            }
            Command::Stall(Txn(txn), group, is_stalled) => {
                let operation = Operation::Stall { txn: *txn, is_stalled: *is_stalled };
                self.ask(group.0, "mark", Some(*txn), None, operation)?;
            }
            Command::Finish => {
                for (group, job) in std::mem::take(&mut self.reads) {
                    let found = self.led(group)?.leader.tablet.find(&job);
                    self.act(group, |manager, now, out| {
                        manager.read_done(now, job.tag, found, out);
                    })?;
                }
            }
            Command::Log(groups) => {
                for group in groups {
                    self.log(group.0)?;
                }
            }
            Command::Choose(group) => _ = self.choose(group.0)?,
            Command::Apply(group) => _ = self.apply(group.0)?,
            Command::Unlog(group) => {
                let led = self.led(group.0)?;
                led.proposed.truncate(led.chosen);
            }
            Command::Deliver(index) => {
                for message in self.take_sent(*index) {
                    writeln!(self.output, "{}", notation::message(&message))?;
                    self.act(message.to, |manager, now, out| manager.peer(now, message, out))?;
                }
            }
            Command::Drop(index) => {
                for message in self.take_sent(*index) {
                    writeln!(self.output, "{}, lost", notation::message(&message))?;
                }
            }
            Command::Pass(ms) => {
                self.us += ms * 1_000;
                let now = self.now();
                for group in self.groups.keys().copied().collect::<Vec<_>>() {
                    let lease_end = now.latest().plus_micros(LEASE_US);
                    self.led(group)?.leader.manager.lease(lease_end);
                    self.act(group, |manager, now, out| manager.tick(now, out))?;
                }
            }
            Command::Lead { group, recovers } => {
                self.lead(group.0, recovers.unwrap_or_default())?
            }
            Command::Hand(group) => self.hand(group.0)?,
            Command::Locks(group) => {
                let report = self.led(group.0)?.leader.manager.lock_report(100);
                writeln!(self.output, "{report}")?;
            }
            Command::Verdict => {
                let tablets = self.groups.iter().map(|(g, led)| (*g, &led.leader.tablet));
                let told = self.story.verdict(&tablets.collect())?;
                writeln!(self.output, "{told}")?;
            }
        }
        Ok(std::mem::take(&mut self.output))
    }
}

impl Runner {
    fn now(&self) -> Interval {
        let [earliest, latest] = [self.us - EPSILON_US, self.us + EPSILON_US];
        Interval::new(Timestamp::from_micros(earliest), Timestamp::from_micros(latest))
    }

    fn led(&mut self, group: GroupId) -> Result<&mut Led, String> {
        self.groups.get_mut(&group).ok_or_else(|| format!("unknown group {group}"))
    }

    fn take_sent(&mut self, index: Option<usize>) -> Vec<PeerMessage> {
        self.sent.drain(index.map_or(0..self.sent.len(), |index| index..index + 1)).collect()
    }

    /// The ballot for a transaction's request to a group, and whether the transaction has locks in
    /// that group.
    fn ballot(&mut self, txn: TxnId, group: GroupId) -> Result<(Ballot, bool), String> {
        match self.held.get(&(txn, group)) {
            Some(ballot) => Ok((*ballot, true)),
            None => Ok((self.led(group)?.ballot, false)),
        }
    }

    fn read(
        &mut self,
        txn: Txn,
        group: Group,
        wanted: &[(Mode, Wanted)],
        Manner(manner): Manner,
    ) -> Result<(), Box<dyn Error>> {
        let (ballot, holds_locks) = self.ballot(txn.0, group.0)?;
        let claim = wanted[0].0.0.into();
        let spans: Vec<Span> = wanted.iter().map(|(_, span)| span.0.clone()).collect();
        let what = read_set(&spans).into();
        let read = Read {
            txn: txn.0,
            age: txn.age(),
            holds_locks,
            claim,
            what,
            detail: Default::default(),
            manner,
        };
        self.held.entry((txn.0, group.0)).or_insert(ballot);
        let name = format!("read of {} by", notation::spans(&spans));
        self.ask(group.0, &name, Some(txn.0), Some(ballot), Operation::Read(read))
    }

    fn snapshot(
        &mut self,
        group: Group,
        wanted: &[Wanted],
        at: Option<u64>,
        by: Option<Txn>,
    ) -> Result<(), Box<dyn Error>> {
        let spans: Vec<Span> = wanted.iter().map(|span| span.0.clone()).collect();
        let at = at.map(Timestamp::from_micros);
        let now = self.now().latest();
        let chosen = match by {
            Some(txn) => self.story.snapshot(txn.0, at, now),
            None => at.ok_or("a snapshot needs a timestamp or a transaction")?,
        };
        let read =
            Operation::Snapshot { at: ReadAt::Exactly(chosen), what: read_set(&spans).into() };
        let names = notation::spans(&spans);
        let ms = chosen.micros() / 1_000;
        let name = match by {
            Some(_) => format!("snapshot of {names} at {ms} by"),
            None => format!("snapshot of {names} at {ms}"),
        };
        self.ask(group.0, &name, by.map(|txn| txn.0), None, read)
    }

    fn ask(
        &mut self,
        group: GroupId,
        name: &str,
        by: Option<TxnId>,
        ballot: Option<Ballot>,
        operation: Operation,
    ) -> Result<(), Box<dyn Error>> {
        let what = match operation.selection() {
            Some(Selection::Plain(what)) => Some(what.clone()),
            _ => None,
        };
        let name = match by {
            Some(txn) if name.ends_with("by") => format!("{name} {txn}"),
            Some(txn) => format!("{name} of {txn}"),
            None => name.to_owned(),
        };
        let first = BuildHasherDefault::<DefaultHasher>::new().hash_one((group, &name)) / 2;
        let id = (first..).map(RequestId).find(|id| !self.asked.contains_key(id)).ok_or("no id")?;
        self.asked.insert(id, Asked { name, by, what, answer: None });
        self.last_asked = Some(id);
        if let Some(txn) = by {
            self.story.asks(txn);
        }
        let deadline = Timestamp::from_micros(self.us + DEADLINE_MS * 1_000);
        self.act(group, |manager, now, out| {
            manager.call(now, id, (ballot, deadline), operation, out);
        })
    }

    /// Transfers leadership once the leader's promises have expired (L5).
    fn hand(&mut self, group: GroupId) -> Result<(), Box<dyn Error>> {
        let until = self.led(group)?.leader.manager.bound_until();
        if let Some(until) = until.filter(|until| !self.now().after(*until)) {
            writeln!(self.output, "{group} waits until {} has passed", notation::time(until))?;
            return Ok(());
        }
        self.lead(group, false)
    }

    fn lead(&mut self, group: GroupId, recovers: bool) -> Result<(), Box<dyn Error>> {
        let bound = self.led(group)?.leader.manager.bound_until();
        self.act(group, |manager, _, out| manager.follow(out))?;
        let led = self.led(group)?;
        led.chosen = if recovers { led.proposed.len() } else { led.chosen };
        led.proposed.truncate(led.chosen);
        // P3: the new leader applies these entries first, and waits for their timestamps.
        while let Some(entry) = self.led(group)?.proposed.front() {
            let passed = wait_for(entry).map_or(0, |at| at.micros() + EPSILON_US + 1);
            self.us = self.us.max(passed);
            self.apply(group)?;
        }
        let now = self.now();
        let led = self.led(group)?;
        std::mem::swap(&mut led.leader, &mut led.follower);
        led.ballot.round += 1;
        // A real lease begins after the previous one ends (L3). This test only needs the new lease
        // to begin at or after every timestamp that the previous leader has promised.
        let lease_start = now.latest().max(bound.unwrap_or_default());
        let lease_end = lease_start.plus_micros(LEASE_US);
        led.leader.manager.lead(led.ballot, lease_start, lease_end);
        let ballot = led.ballot;
        writeln!(self.output, "{group} is led under {ballot}")?;
        Ok(())
    }

    /// Applies a group's log as far as commit wait allows (X8).
    fn log(&mut self, group: GroupId) -> Result<(), Box<dyn Error>> {
        while self.choose(group)? || self.apply(group)? {}
        Ok(())
    }

    /// Chooses the next proposed entry and tells the leader. Returns whether there was one.
    fn choose(&mut self, group: GroupId) -> Result<bool, Box<dyn Error>> {
        let led = self.led(group)?;
        let Some(entry) = led.proposed.get(led.chosen).cloned() else { return Ok(false) };
        led.chosen += 1;
        if let Logged::Command(command) = entry {
            self.act(group, |manager, now, out| manager.chosen(now, &command, out))?;
        }
        Ok(true)
    }

    /// Applies the next chosen entry at both replicas. Returns whether it could.
    fn apply(&mut self, group: GroupId) -> Result<bool, Box<dyn Error>> {
        let now = self.now();
        let led = self.led(group)?;
        let Some(entry) = led.proposed.front().filter(|_| led.chosen > 0).cloned() else {
            return Ok(false);
        };
        if let Some(at) = wait_for(&entry).filter(|at| !now.after(*at)) {
            writeln!(self.output, "{group} waits until {} has passed", notation::time(at))?;
            return Ok(false);
        }
        led.proposed.pop_front();
        led.chosen -= 1;
        let follower =
            led.follower.manager.apply_logged(now, entry.clone(), &mut Effects::default());
        writeln!(self.output, "{group} applies {}", notation::entry(&entry))?;
        let mut changed = Changed::default();
        self.act(group, |manager, now, out| {
            changed = manager.apply_logged(now, entry.clone(), out)
        })?;
        assert_eq!(changed.changes, follower.changes, "the replicas differ");
        self.write(group, &entry, &changed)?;
        Ok(true)
    }

    /// Stores the versions written by an entry on both replicas, and records them in the story.
    fn write(&mut self, group: GroupId, entry: &Logged, changed: &Changed) -> Result<(), String> {
        let mut versions = Vec::new();
        let Led { leader, follower, .. } = self.led(group)?;
        for change in &changed.changes {
            let tablets = [&mut leader.tablet, &mut follower.tablet];
            match change {
                StateChange::Version { write, at } => {
                    tablets.into_iter().for_each(|tablet| tablet.write(write.clone(), *at));
                    versions.push((write.clone(), *at));
                }
                // The verdict still reads a moved range in its first group.
                StateChange::Dropped(range) if changed.staged.is_some() => {
                    tablets.into_iter().for_each(|tablet| tablet.drop_range(range));
                }
                _ => {}
            }
        }
        let (txn, outcome) = match (entry, versions.first()) {
            (Logged::Command(Entry::Commit(record)), _) => {
                (record.txn, Outcome::Committed(record.timestamp))
            }
            (Logged::Command(Entry::Decide { txn, outcome }), _) => (*txn, *outcome),
            (Logged::Command(Entry::Abort { txn, .. }), _) => (*txn, Outcome::Aborted),
            (Logged::Step(Step { txn, action: Action::Unstage(..), .. }), Some((_, at))) => {
                (*txn, Outcome::Committed(*at))
            }
            _ => return Ok(()),
        };
        self.story.ends(
            txn,
            group,
            outcome,
            versions.into_iter().map(|(write, _)| write).collect(),
        );
        Ok(())
    }

    /// Formats the answer for a client, and records it in the story.
    fn answer(
        &mut self,
        group: GroupId,
        id: RequestId,
        answer: &Result<ReplyBody, Refusal>,
    ) -> Result<String, Box<dyn Error>> {
        let asked = self.asked.get_mut(&id).ok_or("an answer without a request")?;
        asked.answer = Some(answer.clone());
        let told = match (answer, &asked.what) {
            (Ok(ReplyBody::Read { found, .. } | ReplyBody::Snapshot { found, .. }), Some(what)) => {
                let spans = spans_of(what);
                let rows = story::rows(what, found);
                let told = story::tell(&spans, &rows);
                if let Some(txn) = asked.by {
                    self.story.sees(txn, group, spans, rows);
                }
                told
            }
            (Err(error), _) => {
                if let (Refusal::Aborted { reason }, Some(txn)) = (error, asked.by) {
                    self.story.loses(txn, reason);
                }
                notation::answer(answer)
            }
            (Ok(ReplyBody::Committed(receipt)), _) => {
                if let Some(txn) = asked.by {
                    self.story.hears(txn, receipt.timestamp);
                }
                notation::answer(answer)
            }
            _ => notation::answer(answer),
        };
        Ok(format!("{group} answers {}: {told}", asked.name))
    }

    /// Calls the manager on a group's leader, and carries out the effects.
    fn act(
        &mut self,
        group: GroupId,
        step: impl FnOnce(&mut Manager, Interval, &mut Effects),
    ) -> Result<(), Box<dyn Error>> {
        let now = self.now();
        let mut out = Effects::default();
        let has_records = self.has_records;
        let led = self.led(group)?;
        step(&mut led.leader.manager, now, &mut out);
        // Without records, the log is that of a leader of level 7.
        let steps = led.leader.manager.take_steps().into_iter();
        let steps = steps.map(|step| {
            Logged::Step(proto::staging::Step {
                has_records: step.has_records && has_records,
                ..step
            })
        });
        for entry in steps.chain(out.propose.into_iter().map(Logged::Command)) {
            writeln!(self.output, "{group} proposes {}", notation::entry(&entry))?;
            self.led(group)?.proposed.push_back(entry);
        }
        for (id, answer) in out.reply {
            let told = self.answer(group, id, &answer)?;
            writeln!(self.output, "{told}")?;
        }
        for job in out.read {
            let spans = spans_of(&job.what);
            let is_portion =
                |span: &Span| matches!(span, Span::Key(key) if staging::all_keys().contains(key));
            let what = if spans.iter().any(is_portion) {
                "a portion".into()
            } else {
                notation::spans(&spans)
            };
            let whose = match job.tag.txn {
                Some(txn) => format!("for {txn}"),
                None => format!("at {}", notation::time(job.tag.at)),
            };
            writeln!(self.output, "{group} reads {what} {whose}")?;
            self.reads.push((group, job));
        }
        for message in &out.send {
            writeln!(self.output, "{group} sends {}", notation::message(message))?;
        }
        self.sent.extend(out.send);
        Ok(())
    }
}

fn wait_for(entry: &Logged) -> Option<Timestamp> {
    if let Logged::Command(command) = entry { Manager::wait_for(command) } else { None }
}

fn whole(wanted: &Wanted) -> Result<KeyRange, String> {
    match &wanted.0 {
        Span::Range(range) => Ok(range.clone()),
        Span::Key(key) => Err(format!("{key:?} is a key, not a range")),
    }
}

/// Each write with the script value `stamp` gets the commit timestamp.
fn write(txn: Txn, keys: &[String], values: &[(String, String)], portions: Option<u32>) -> Writes {
    let bytes = |text: &str| Key::copy_from_slice(text.as_bytes());
    let named = txn.0.to_string();
    let unnamed = keys.iter().map(|key| (key, &named));
    let pairs = unnamed.chain(values.iter().map(|(key, value)| (key, value)));
    let value = |value: &str| match value {
        "none" => None,
        "stamp" => Some(Key::from_static(notation::STAMP)),
        value => Some(bytes(value)),
    };
    let rows = Vec::from_iter(pairs.map(|(key, v)| Write { key: bytes(key), value: value(v) }));
    let stamped = |(write, value): (u32, &Write)| {
        let is_stamp = value.value.as_ref().is_some_and(|value| value[..] == notation::STAMP[..]);
        is_stamp.then(|| Stamps { write, places: vec![1] })
    };
    let stamps = (0..).zip(&rows).filter_map(stamped).collect();
    Writes { rows, stamps, portions: portions.unwrap_or_default(), ..Writes::default() }
}

fn spans_of(read_set: &ReadSet) -> Vec<Span> {
    match read_set {
        ReadSet::Keys(keys) => keys.iter().cloned().map(Span::Key).collect(),
        ReadSet::Range { range, .. } | ReadSet::History { range, .. } | ReadSet::Size(range) => {
            vec![Span::Range(range.clone())]
        }
        ReadSet::Cuts { .. } => Vec::new(),
    }
}

fn read_set(spans: &[Span]) -> ReadSet {
    let keys = spans.iter().map(|span| match span {
        Span::Key(key) => Ok(key.clone()),
        Span::Range(range) => Err(range.clone()),
    });
    match keys.collect::<Result<Vec<Key>, KeyRange>>() {
        Ok(keys) => ReadSet::Keys(keys),
        Err(range) => ReadSet::Range { range, max_rows: 100 },
    }
}
