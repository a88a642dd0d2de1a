//! Runs golden scripts against one group's leader and follower. Each applies the log as far as the
//! script says. The script also delivers or drops the leader's timestamp promises.

use super::notation::{self, Txn, Wanted};
use proto::keys::{Span, Write};
use proto::operation::{Commit, Operation, Prepare};
use proto::request::{Found, Outcome, ReadAt, ReadSet};
use proto::{Ballot, Command as Logged, GroupId, Key, NodeId, Slot};
use std::error::Error;
use std::fmt::Write as _;
use std::str::FromStr;
use truetime::{Interval, Timestamp};
use txn::server::{Config, Effects, Manager, MinNext, ReadJob, Replicated, RequestId};

/// The maximum clock error, in microseconds.
const EPSILON_US: u64 = 4_000;
/// The lease duration.
const LEASE_US: u64 = 1_000_000;
/// How long clients wait for a reply.
const DEADLINE_MS: u64 = 1_000;

const GROUP: GroupId = GroupId(1);

/// The role of a replica. The two replicas swap roles when the leadership changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Leader,
    Follower,
}

impl FromStr for Role {
    type Err = String;
    fn from_str(name: &str) -> Result<Role, String> {
        match name {
            "leader" => Ok(Role::Leader),
            "follower" => Ok(Role::Follower),
            _ => Err(format!("invalid replica `{name}`; write `leader` or `follower`")),
        }
    }
}

impl Role {
    fn name(self) -> &'static str {
        match self {
            Role::Leader => "leader",
            Role::Follower => "follower",
        }
    }
}

#[derive(goldenscript::Command)]
pub enum Command {
    /// Creates the group. The time is 100 ms, ± 4 ms. Slot 1 contains the leader's opening no-op.
    Group,
    /// Proposes a commit with these writes.
    Commit(Txn, Vec<String>),
    /// Proposes a prepare record with these writes, for another group to decide.
    Prepare(Txn, Vec<String>),
    /// Proposes the decision for a prepared transaction: a commit at timestamp `at`, in
    /// milliseconds, or an abort if `at` is omitted.
    Decide {
        txn: Txn,
        #[arg(key)]
        at: Option<u64>,
    },
    /// Marks all commands in the log as chosen.
    Choose,
    /// Applies the chosen commands as far as commit wait allows.
    Apply(Role),
    /// Replaces the follower's tablet with a snapshot of the leader's.
    Install,
    /// Tells the follower that the snapshot is on its disk.
    Installed,
    /// `read follower a at=110`: reads at timestamp 110. With `since=110` instead, reads at the
    /// newest timestamp that needs no waiting, but not before 110.
    Read {
        role: Role,
        spans: Vec<Wanted>,
        #[arg(key)]
        at: Option<u64>,
        #[arg(key)]
        since: Option<u64>,
    },
    /// Prints the newest timestamp at which a read of these spans need not wait.
    Safe(Role, Vec<Wanted>),
    /// Makes the follower ask for the promise that its reads need.
    Ask,
    /// Makes the leader send an unsolicited promise.
    Tell,
    /// Delivers the leader's promises.
    Deliver,
    /// Discards the leader's promises that are not delivered yet.
    Drop,
    /// Completes the reads in progress.
    Finish(Role),
    /// Advances the clock by this many milliseconds, and renews the lease.
    Pass(u64),
    /// Expires the leader's lease, as if the leader had been isolated.
    Expire,
    /// Simulates a leader crash, which loses any commands that are not chosen. The follower applies
    /// the log and becomes the leader.
    Lead,
    /// Transfers the leadership if the timestamps that the leader assigned or promised have passed.
    Hand,
}

struct Replica {
    manager: Manager,
    applied: Slot,
    reads: Vec<ReadJob>,
}

impl Replica {
    fn new() -> Replica {
        let manager = Manager::new(GROUP, Config::default(), Replicated::default());
        Replica { manager, applied: Slot::ZERO, reads: Vec::new() }
    }
}

#[derive(Default)]
pub struct Runner {
    us: u64,
    leader: Option<Replica>,
    follower: Option<Replica>,
    ballot: Ballot,
    log: Vec<Logged>,
    chosen: Slot,
    words: Vec<MinNext>,
    asked: Vec<String>,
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
            Command::Group => {
                self.us = 100_000;
                (self.leader, self.follower) = (Some(Replica::new()), Some(Replica::new()));
                self.ballot = Ballot { round: 0, node: NodeId(1) };
                self.lead()?;
                self.apply(Role::Follower)?;
                self.output.clear();
            }
            Command::Commit(txn, keys) => {
                let body = Operation::Commit(Commit {
                    txn: txn.0,
                    age: txn.age(),
                    holds_locks: false,
                    writes: writes(keys).into(),
                    participants: Vec::new(),
                    before: None,
                    is_stamped: false,
                    yields: false,
                });
                self.ask(Role::Leader, format!("commit of {}", txn.0), body)?;
            }
            Command::Prepare(txn, keys) => {
                let body = Operation::Prepare(Prepare {
                    txn: txn.0,
                    age: txn.age(),
                    holds_locks: false,
                    coordinator: GroupId(2),
                    writes: writes(keys).into(),
                    handover: None,
                });
                self.ask(Role::Leader, format!("prepare of {}", txn.0), body)?;
            }
            Command::Decide { txn, at } => {
                let outcome = at.map_or(Outcome::Aborted, |ms| Outcome::Committed(ms_at(ms)));
                let body = proto::peer::PeerBody::Decided(outcome);
                let message =
                    proto::peer::PeerMessage { from: GroupId(2), to: GROUP, txn: txn.0, body };
                self.act(Role::Leader, |manager, now, out| manager.peer(now, message, out))?;
            }
            Command::Choose => {
                self.chosen = Slot(self.log.len() as u64);
                writeln!(self.output, "chosen up to {}", self.chosen)?;
            }
            Command::Apply(role) => self.apply(*role)?,
            Command::Install => self.install()?,
            Command::Installed => {
                let applied = self.replica(Role::Follower)?.applied;
                self.act(Role::Follower, |manager, now, out| {
                    manager.settled();
                    manager.level(now, applied, out);
                })?;
            }
            Command::Read { role, spans, at, since } => {
                let spans: Vec<Span> = spans.iter().map(|span| span.0.clone()).collect();
                let (at, when) = match (at, since) {
                    (Some(ms), _) => (ReadAt::Exactly(ms_at(*ms)), format!("at {ms}")),
                    (None, since) => {
                        let at_least = ms_at(since.unwrap_or(0));
                        let when = format!("not before {}", since.unwrap_or(0));
                        (ReadAt::Newest { at_least }, when)
                    }
                };
                let name = format!("read of {} {when}", notation::spans(&spans));
                self.ask(*role, name, Operation::Snapshot { at, what: read_set(&spans).into() })?;
            }
            Command::Safe(role, spans) => {
                let spans: Vec<Span> = spans.iter().map(|span| span.0.clone()).collect();
                let name = format!("how safe {} is", notation::spans(&spans));
                self.ask(*role, name, Operation::SafeTime { what: read_set(&spans) })?;
            }
            Command::Ask => self.ask_leader()?,
            Command::Tell => self.word(None)?,
            Command::Deliver => {
                for word in std::mem::take(&mut self.words) {
                    let follower = self.replica(Role::Follower)?;
                    let applied = follower.applied;
                    follower.manager.hear(word, applied);
                    self.act(Role::Follower, |manager, now, out| {
                        manager.level(now, applied, out);
                    })?;
                }
            }
            Command::Drop => self.words.clear(),
            Command::Finish(role) => {
                for job in std::mem::take(&mut self.replica(*role)?.reads) {
                    let found = match &job.what {
                        ReadSet::Keys(keys) => Found::Values(vec![None; keys.len()]),
                        ReadSet::Range { .. } => Found::Page(proto::Page::default()),
                        ReadSet::History { .. } => Found::History(proto::keys::Versions::default()),
                        ReadSet::Cuts { .. } => Found::Cuts(Vec::new()),
                        ReadSet::Size(_) => Found::Size(0),
                    };
                    self.act(*role, |manager, now, out| {
                        manager.read_done(now, job.tag, found, out);
                    })?;
                }
            }
            Command::Pass(ms) => {
                self.us += ms * 1_000;
                let lease_end = self.now().latest().plus_micros(LEASE_US);
                self.replica(Role::Leader)?.manager.lease(lease_end);
                self.act(Role::Leader, |manager, now, out| manager.tick(now, out))?;
                self.act(Role::Follower, |manager, now, out| manager.serve_reads(now, out))?;
            }
            Command::Expire => {
                let lease_end = self.now().earliest();
                self.replica(Role::Leader)?.manager.lease(lease_end);
            }
            Command::Lead => self.change()?,
            Command::Hand => {
                let bound = self.replica(Role::Leader)?.manager.bound_until();
                match bound.filter(|bound| !self.now().after(*bound)) {
                    Some(bound) => {
                        writeln!(self.output, "waits until {} has passed", notation::time(bound))?;
                    }
                    None => self.change()?,
                }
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

    fn replica(&mut self, role: Role) -> Result<&mut Replica, String> {
        let replica = match role {
            Role::Leader => &mut self.leader,
            Role::Follower => &mut self.follower,
        };
        replica.as_mut().ok_or_else(|| "no group; begin with `group`".into())
    }

    fn ask(&mut self, role: Role, name: String, body: Operation) -> Result<(), Box<dyn Error>> {
        let id = RequestId(self.asked.len() as u64);
        self.asked.push(name);
        let deadline = Timestamp::from_micros(self.us + DEADLINE_MS * 1_000);
        let ballot = Some(self.ballot);
        self.act(role, |manager, now, out| manager.call(now, id, (ballot, deadline), body, out))
    }

    fn ask_leader(&mut self) -> Result<(), Box<dyn Error>> {
        let now = self.now();
        match self.replica(Role::Follower)?.manager.wanted_promise(now) {
            Some(at) => {
                writeln!(self.output, "follower asks for {}", notation::time(at))?;
                self.word(Some(at))
            }
            None => {
                writeln!(self.output, "follower asks for nothing")?;
                Ok(())
            }
        }
    }

    fn word(&mut self, requested: Option<Timestamp>) -> Result<(), Box<dyn Error>> {
        let now = self.now();
        let chosen = self.chosen;
        let leader = self.replica(Role::Leader)?;
        let applied = leader.applied;
        match leader.manager.min_next(now, requested, (applied, chosen)) {
            Some(word) => {
                let at = notation::time(word.at);
                writeln!(self.output, "leader: behind {} nothing up to {at}", word.slot)?;
                self.words.push(word);
            }
            None => writeln!(self.output, "leader: not now")?,
        }
        Ok(())
    }

    /// Opens a new leader's ballot with a no-op, and applies the log up to and including that
    /// entry.
    fn lead(&mut self) -> Result<(), Box<dyn Error>> {
        let bound = match &self.follower {
            Some(old) => old.manager.bound_until(),
            None => None,
        };
        self.log.push(Logged::Noop);
        self.chosen = Slot(self.log.len() as u64);
        self.apply(Role::Leader)?;
        let chosen = self.chosen;
        if self.replica(Role::Leader)?.applied < chosen {
            return Err("the new leader has not applied the whole log: let time pass".into());
        }
        let now = self.now();
        self.ballot.round += 1;
        // A real lease begins after the previous one ends (L3). This test only needs the new lease
        // to begin at or after every timestamp that the previous leader has promised.
        let lease_start = now.latest().max(bound.unwrap_or_default());
        let ballot = self.ballot;
        let lease_end = lease_start.plus_micros(LEASE_US);
        self.replica(Role::Leader)?.manager.lead(ballot, lease_start, lease_end);
        writeln!(self.output, "led under {ballot}")?;
        Ok(())
    }

    fn change(&mut self) -> Result<(), Box<dyn Error>> {
        self.log.truncate(usize::try_from(self.chosen.0)?);
        std::mem::swap(&mut self.leader, &mut self.follower);
        self.lead()?;
        self.act(Role::Follower, |manager, _, out| manager.follow(out))?;
        let applied = self.replica(Role::Leader)?.applied;
        self.act(Role::Leader, |manager, now, out| manager.level(now, applied, out))
    }

    fn apply(&mut self, role: Role) -> Result<(), Box<dyn Error>> {
        loop {
            let now = self.now();
            let chosen = self.chosen;
            let slot = self.replica(role)?.applied.next();
            if slot > chosen {
                return Ok(());
            }
            let command = self.log[usize::try_from(slot.0)? - 1].clone();
            if let Some(at) = Manager::wait_for(&command).filter(|at| !now.after(*at)) {
                let at = notation::time(at);
                writeln!(self.output, "{}: {slot} waits until {at} has passed", role.name())?;
                return Ok(());
            }
            writeln!(
                self.output,
                "{} applies {slot} {}",
                role.name(),
                notation::command(&command)
            )?;
            self.replica(role)?.applied = slot;
            self.act(role, |manager, now, out| {
                manager.apply(now, command, out);
                manager.level(now, slot, out);
            })?;
        }
    }

    /// Replaces the follower's state with the leader's.
    fn install(&mut self) -> Result<(), Box<dyn Error>> {
        let leader = self.replica(Role::Leader)?;
        let applied = leader.applied;
        let state = leader.manager.replicated();
        let replicated = Replicated {
            prepared: state.prepared.clone(),
            stamps: state.stamps.clone(),
            outcomes: state.outcomes.clone(),
            applied_at: state.applied_at,
            holdings: state.holdings.clone(),
            retention: state.retention.clone(),
            horizon: state.horizon,
        };
        self.replica(Role::Follower)?.applied = applied;
        writeln!(self.output, "follower has a snapshot up to {applied}")?;
        self.act(Role::Follower, |manager, now, out| {
            manager.replaced(replicated);
            manager.level(now, applied, out);
        })
    }

    /// Calls a replica's manager, and carries out the effects.
    fn act(
        &mut self,
        role: Role,
        step: impl FnOnce(&mut Manager, Interval, &mut Effects),
    ) -> Result<(), Box<dyn Error>> {
        let now = self.now();
        let mut out = Effects::default();
        step(&mut self.replica(role)?.manager, now, &mut out);
        for command in out.propose {
            self.log.push(command.clone());
            let slot = Slot(self.log.len() as u64);
            self.replica(role)?.manager.proposed(slot, &command);
            writeln!(
                self.output,
                "{} proposes {slot} {}",
                role.name(),
                notation::command(&command)
            )?;
        }
        for (id, answer) in out.reply {
            let asked = self.asked.get(id.0 as usize).ok_or("an answer without a request")?;
            writeln!(
                self.output,
                "{} answers {asked}: {}",
                role.name(),
                notation::answer(&answer)
            )?;
        }
        for job in out.read {
            let spans = spans_of(&job.what);
            let at = notation::time(job.tag.at);
            writeln!(self.output, "{} reads {} at {at}", role.name(), notation::spans(&spans))?;
            self.replica(role)?.reads.push(job);
        }
        Ok(())
    }
}

fn ms_at(ms: u64) -> Timestamp {
    Timestamp::from_micros(ms * 1_000)
}

fn writes(keys: &[String]) -> Vec<Write> {
    let value = Some(Key::from_static(b"v"));
    let key = |key: &String| Key::copy_from_slice(key.as_bytes());
    keys.iter().map(|k| Write { key: key(k), value: value.clone() }).collect()
}

fn read_set(spans: &[Span]) -> ReadSet {
    match spans {
        [Span::Range(range)] => ReadSet::Range { range: range.clone(), max_rows: 100 },
        keys => ReadSet::Keys(
            keys.iter()
                .filter_map(|span| match span {
                    Span::Key(key) => Some(key.clone()),
                    Span::Range(_) => None,
                })
                .collect(),
        ),
    }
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
