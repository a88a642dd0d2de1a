//! Runs golden scripts against groups. Each group has a leader, a follower and a log. Messages
//! between groups arrive when the script says so.

use super::notation::{self, Group, Mode, Txn, Wanted};
use super::story::{self, Story, Tablet};
use proto::command::{CopyPart, Handover, Progress};
use proto::keys::{Span, Write};
use proto::peer::PeerMessage;
use proto::request::{Body, Outcome, ReadAt, ReadSet, ReplyBody};
use proto::stamp::Stamps;
use proto::{Ballot, Command as Logged, Error as Refusal, GroupId, Key, KeyRange, NodeId, TxnId};
use std::collections::{BTreeMap, VecDeque};
use std::error::Error;
use std::fmt::Write as _;
use truetime::{Interval, Timestamp};
use txn::server::{Config, Effects, Manager, Origin, ReadJob, Replicated, RequestId, StateChange};

/// The maximum clock error, in microseconds.
const EPSILON_US: u64 = 4_000;
/// The lease duration.
const LEASE_US: u64 = 1_000_000;
/// How long clients wait for a reply.
const DEADLINE_MS: u64 = 5_000;

#[derive(goldenscript::Command)]
pub enum Command {
    /// Creates groups g1 to g*n*, each led under b1.n1. The time is 100 ms, ± 4 ms.
    Groups {
        n: u32,
        /// The maximum number of locks that one transaction may take by reading.
        #[arg(key)]
        locks_max: Option<usize>,
        /// The maximum number of requests waiting for locks.
        #[arg(key)]
        waiting_max: Option<usize>,
        /// Whether g1 initially holds all keys and ranges can move to other groups.
        #[arg(key)]
        moves: Option<bool>,
    },
    /// `copy a..c from=g1 to=g2`: copies all versions, as the first step of a move.
    Copy {
        range: Wanted,
        #[arg(key)]
        from: Group,
        #[arg(key)]
        to: Group,
    },
    /// `read t1 g1 shared=a`: reads these keys and ranges under locks.
    Read(Txn, Group, Vec<(Mode, Wanted)>),
    /// `snapshot g1 a at=104`: reads at a timestamp in milliseconds, without locks. `by=t9` reads
    /// for a read-only transaction; its default timestamp is `now().latest` at its first read.
    Snapshot {
        group: Group,
        spans: Vec<Wanted>,
        #[arg(key)]
        at: Option<u64>,
        #[arg(key)]
        by: Option<Txn>,
    },
    /// `prepare t1 g2 b c=2 coordinator=g1`: prepares writes to these keys. The default value is
    /// the transaction's name. The value `stamp` is replaced by the commit timestamp.
    Prepare {
        txn: Txn,
        group: Group,
        #[arg(pos, many, optional)]
        writes: Vec<String>,
        #[arg(key)]
        coordinator: Group,
        /// The range that the group gives to the group named by `to`.
        #[arg(key)]
        gives: Option<Wanted>,
        #[arg(key)]
        to: Option<Group>,
        /// The range that the group takes. It must have been copied to the group before.
        #[arg(key)]
        takes: Option<Wanted>,
        #[arg(key, many, optional)]
        values: Vec<(String, String)>,
    },
    /// `commit t1 g1 a=1 with=g2/g3`: asks the coordinator g1 to commit, with a write in g1 and the
    /// participants g2 and g3.
    Commit {
        txn: Txn,
        group: Group,
        #[arg(pos, many, optional)]
        writes: Vec<String>,
        #[arg(key)]
        with: Option<String>,
        /// The upper bound of the commit timestamp, in milliseconds.
        #[arg(key)]
        before: Option<u64>,
        #[arg(key, many, optional)]
        values: Vec<(String, String)>,
    },
    Rollback(Txn, Group),
    KeepAlive(Txn, Group),
    Resolve(Txn, Group),
    /// Completes the reads in progress.
    Finish,
    /// Chooses the proposed commands, and applies them as far as commit wait allows.
    Log(Vec<Group>),
    /// Discards the proposed commands that are not chosen yet.
    Unlog(Group),
    /// Delivers all pending messages. Any messages sent in response become pending.
    Deliver,
    /// Discards all pending messages.
    Drop,
    /// Advances the clock by this many milliseconds, and ticks the managers.
    Pass(u64),
    /// Simulates a leader crash. The follower then becomes the leader under the next ballot.
    Lead(Group),
    /// Transfers leadership if all the leader's promises have expired.
    Hand(Group),
    /// Prints the locks of a group, with times in microseconds.
    Locks(Group),
    /// Prints what the transactions have read and written, and whether a serial order explains it.
    Verdict,
}

/// A manager and its stored versions.
struct Replica {
    manager: Manager,
    tablet: Tablet,
}

struct Led {
    leader: Replica,
    follower: Replica,
    ballot: Ballot,
    proposed: VecDeque<Logged>,
    /// The number of commands at the front of `proposed` that the leader knows to be chosen.
    chosen: usize,
}

struct Asked {
    name: String,
    /// The transaction that sent the request, or `None` if the request is not recorded in the
    /// [`Story`].
    by: Option<TxnId>,
    what: Option<ReadSet>,
}

#[derive(Default)]
pub struct Runner {
    us: u64,
    groups: BTreeMap<GroupId, Led>,
    /// For each transaction and group, the ballot under which the transaction has read.
    held: BTreeMap<(TxnId, GroupId), Ballot>,
    /// All requests so far. The index of a request is its id.
    asked: Vec<Asked>,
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
            Command::Groups { n, locks_max, waiting_max, moves } => {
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
                    let [leader, follower] = [replica(), replica()];
                    let proposed = VecDeque::new();
                    let led = Led { leader, follower, ballot, proposed, chosen: 0 };
                    self.groups.insert(group, led);
                    self.lead(group)?;
                }
                self.output.clear();
            }
            Command::Read(txn, group, requested) => self.read(*txn, *group, requested)?,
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
                self.ask(to.0, "copy", None, None, Body::Copy(part))?;
            }
            Command::Prepare { txn, group, writes, coordinator, gives, to, takes, values } => {
                let writes = write(*txn, writes, values);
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
                let body =
                    Body::Prepare { txn: txn.0, age, holds_locks, coordinator, writes, handover };
                self.ask(group.0, "prepare", Some(txn.0), Some(ballot), stamped(body))?;
            }
            Command::Commit { txn, group, writes, with, before, values } => {
                let with = with.iter().flat_map(|with| with.split('/')).map(str::parse::<Group>);
                let participants = with.map(|g| Ok(g?.0)).collect::<Result<_, String>>()?;
                let age = txn.age();
                let writes = write(*txn, writes, values);
                let (ballot, holds_locks) = self.ballot(txn.0, group.0)?;
                let before = before.map(|ms| Timestamp::from_micros(ms * 1_000));
                let txn = txn.0;
                let body = Body::Commit { txn, age, holds_locks, writes, participants, before };
                self.ask(group.0, "commit", Some(txn), Some(ballot), stamped(body))?;
            }
            Command::Rollback(txn, group) => {
                let body = Body::Rollback { txn: txn.0 };
                self.ask(group.0, "rollback", Some(txn.0), None, body)?;
            }
            Command::KeepAlive(txn, group) => {
                let (ballot, _) = self.ballot(txn.0, group.0)?;
                let body = Body::KeepAlive { txn: txn.0 };
                self.ask(group.0, "keep-alive", Some(txn.0), Some(ballot), body)?;
            }
            Command::Resolve(txn, group) => {
                let body = Body::Resolve { txn: txn.0 };
                self.ask(group.0, "resolve", Some(txn.0), None, body)?;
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
            Command::Unlog(group) => {
                let led = self.led(group.0)?;
                led.proposed.truncate(led.chosen);
            }
            Command::Deliver => {
                for message in std::mem::take(&mut self.sent) {
                    writeln!(self.output, "{}", notation::message(&message))?;
                    self.act(message.to, |manager, now, out| manager.peer(now, message, out))?;
                }
            }
            Command::Drop => {
                for message in self.sent.drain(..) {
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
            Command::Lead(group) => self.lead(group.0)?,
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
    ) -> Result<(), Box<dyn Error>> {
        let (ballot, holds_locks) = self.ballot(txn.0, group.0)?;
        let mode = wanted[0].0.0;
        let spans: Vec<Span> = wanted.iter().map(|(_, span)| span.0.clone()).collect();
        let what = read_set(&spans);
        let body = Body::Read { txn: txn.0, age: txn.age(), holds_locks, mode, what };
        self.held.entry((txn.0, group.0)).or_insert(ballot);
        let name = format!("read of {} by", notation::spans(&spans));
        self.ask(group.0, &name, Some(txn.0), Some(ballot), body)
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
        let body = Body::Snapshot { at: ReadAt::Exactly(chosen), what: read_set(&spans) };
        let names = notation::spans(&spans);
        let ms = chosen.micros() / 1_000;
        let name = match by {
            Some(_) => format!("snapshot of {names} at {ms} by"),
            None => format!("snapshot of {names} at {ms}"),
        };
        self.ask(group.0, &name, by.map(|txn| txn.0), None, body)
    }

    fn ask(
        &mut self,
        group: GroupId,
        name: &str,
        by: Option<TxnId>,
        ballot: Option<Ballot>,
        body: Body,
    ) -> Result<(), Box<dyn Error>> {
        let id = RequestId(self.asked.len() as u64);
        let what = match &body {
            Body::Read { what, .. } | Body::Snapshot { what, .. } => Some(what.clone()),
            _ => None,
        };
        let name = match by {
            Some(txn) if name.ends_with("by") => format!("{name} {txn}"),
            Some(txn) => format!("{name} of {txn}"),
            None => name.to_owned(),
        };
        self.asked.push(Asked { name, by, what });
        if let Some(txn) = by {
            self.story.asks(txn);
        }
        let deadline = Timestamp::from_micros(self.us + DEADLINE_MS * 1_000);
        self.act(group, |manager, now, out| {
            manager.request(now, id, (ballot, deadline), body, out);
        })
    }

    /// Transfers leadership once the leader's promises have expired (L5).
    fn hand(&mut self, group: GroupId) -> Result<(), Box<dyn Error>> {
        let until = self.led(group)?.leader.manager.bound_until();
        if let Some(until) = until.filter(|until| !self.now().after(*until)) {
            writeln!(self.output, "{group} waits until {} has passed", notation::time(until))?;
            return Ok(());
        }
        self.lead(group)
    }

    fn lead(&mut self, group: GroupId) -> Result<(), Box<dyn Error>> {
        let bound = self.led(group)?.leader.manager.bound_until();
        self.act(group, |manager, _, out| manager.follow(out))?;
        let now = self.now();
        let led = self.led(group)?;
        led.proposed.truncate(led.chosen);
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
        let now = self.now();
        self.choose(group)?;
        while let Some(command) = self.led(group)?.proposed.front().cloned() {
            if let Some(at) = Manager::wait_for(&command).filter(|at| !now.after(*at)) {
                let until = notation::time(at);
                writeln!(self.output, "{group} waits until {until} has passed")?;
                break;
            }
            let follower = {
                let led = self.led(group)?;
                led.proposed.pop_front();
                led.chosen -= 1;
                led.follower.manager.apply(now, command.clone(), &mut Effects::default())
            };
            writeln!(self.output, "{group} applies {}", notation::command(&command))?;
            let mut changes = Vec::new();
            let logged = command.clone();
            self.act(group, |manager, now, out| changes = manager.apply(now, command, out))?;
            assert_eq!(changes, follower, "the replicas differ");
            self.write(group, &logged, &changes)?;
            self.choose(group)?;
        }
        Ok(())
    }

    /// Chooses the proposed commands and tells the leader.
    fn choose(&mut self, group: GroupId) -> Result<(), Box<dyn Error>> {
        loop {
            let led = self.led(group)?;
            let Some(command) = led.proposed.get(led.chosen).cloned() else { return Ok(()) };
            led.chosen += 1;
            self.act(group, |manager, now, out| manager.chosen(now, &command, out))?;
        }
    }

    /// Stores the versions written by a command on both replicas, and records them in the story.
    fn write(
        &mut self,
        group: GroupId,
        command: &Logged,
        changes: &[StateChange],
    ) -> Result<(), String> {
        let mut writes = Vec::new();
        let led = self.led(group)?;
        for change in changes {
            if let StateChange::Version { write, at } = change {
                led.leader.tablet.write(write.clone(), *at);
                led.follower.tablet.write(write.clone(), *at);
                writes.push(write.clone());
            }
        }
        match command {
            Logged::Commit(record) => {
                let outcome = Outcome::Committed(record.timestamp);
                self.story.ends(record.txn, group, outcome, writes);
            }
            Logged::Decide { txn, outcome } => self.story.ends(*txn, group, *outcome, writes),
            Logged::Abort { txn, .. } => self.story.ends(*txn, group, Outcome::Aborted, writes),
            Logged::Noop
            | Logged::Copy(_)
            | Logged::Retain(_)
            | Logged::Collect { .. }
            | Logged::Prepare(_)
            | Logged::PrepareStamped(..)
            | Logged::Forget { .. } => {}
        }
        Ok(())
    }

    /// Formats the answer for a client, and records it in the story.
    fn answer(
        &mut self,
        group: GroupId,
        id: RequestId,
        answer: &Result<ReplyBody, Refusal>,
    ) -> Result<String, Box<dyn Error>> {
        let asked = self.asked.get(id.0 as usize).ok_or("an answer without a request")?;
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
        let asked = &self.asked[id.0 as usize];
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
        let led = self.led(group)?;
        step(&mut led.leader.manager, now, &mut out);
        led.proposed.extend(out.propose.iter().cloned());
        for command in &out.propose {
            writeln!(self.output, "{group} proposes {}", notation::command(command))?;
        }
        for (id, answer) in out.reply {
            let told = self.answer(group, id, &answer)?;
            writeln!(self.output, "{told}")?;
        }
        for job in out.read {
            let reason = spans_of(&job.what);
            let whose = match job.tag.txn {
                Some(txn) => format!("for {txn}"),
                None => format!("at {}", notation::time(job.tag.at)),
            };
            writeln!(self.output, "{group} reads {} {whose}", notation::spans(&reason))?;
            self.reads.push((group, job));
        }
        for message in &out.send {
            writeln!(self.output, "{group} sends {}", notation::message(message))?;
        }
        self.sent.extend(out.send);
        Ok(())
    }
}

fn whole(wanted: &Wanted) -> Result<KeyRange, String> {
    match &wanted.0 {
        Span::Range(range) => Ok(range.clone()),
        Span::Key(key) => Err(format!("{key:?} is a key, not a range")),
    }
}

fn write(txn: Txn, keys: &[String], values: &[(String, String)]) -> Vec<Write> {
    let bytes = |text: &str| Key::copy_from_slice(text.as_bytes());
    let named = txn.0.to_string();
    let unnamed = keys.iter().map(|key| (key, &named));
    let pairs = unnamed.chain(values.iter().map(|(key, value)| (key, value)));
    let value = |value: &str| match value {
        "none" => None,
        "stamp" => Some(Key::from_static(notation::STAMP)),
        value => Some(bytes(value)),
    };
    pairs.map(|(key, v)| Write { key: bytes(key), value: value(v) }).collect()
}

/// Adds stamps to a commit or prepare request: one for each write that has the script value
/// `stamp`.
fn stamped(body: Body) -> Body {
    let (Body::Commit { writes, .. } | Body::Prepare { writes, .. }) = &body else { return body };
    let stamped = |(write, value): (u32, &Write)| {
        let is_stamp = value.value.as_ref().is_some_and(|value| value[..] == notation::STAMP[..]);
        is_stamp.then(|| Stamps { write, places: vec![1] })
    };
    let stamps: Vec<Stamps> = (0..).zip(writes).filter_map(stamped).collect();
    if stamps.is_empty() { body } else { body.with_stamps(stamps) }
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
