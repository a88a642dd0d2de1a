//! Tries every schedule of two processes, one schema change and two commits (S1, G28).
//!
//! The processes are real [`SchemaLease`]s. The groups are reduced to the rules of timestamps: X7, X8
//! and R1. The same world runs the scripts in `tests/scripts/schema/`, and a failure is printed as one.

#[path = "../../../../tests/tests/support/search.rs"]
mod search;

use super::schema_lease::{Announcement, Entry, Era, SchemaLease};
use crate::plants;
use proto::plant::{Fault, plant_fault};
use search::{Broken, Failure, Searched, World};
use std::error::Error;
use std::fmt;
use std::ops::Range;
use std::time::Duration;
use truetime::{Interval, Timestamp};

const INSTANT_US: u64 = 20_000;
const LEASE: Duration = Duration::from_micros(2 * INSTANT_US);
const PAUSE_US: u64 = 3 * INSTANT_US;

/// The clock of process 0 is an instant slow, and that of process 1 an instant fast.
#[derive(Clone, Copy, Debug, PartialEq, goldenscript::Command)]
enum Command {
    /// An instant of 20 ms passes.
    Tick,
    /// A process reads the catalog.
    Renew(usize),
    /// It begins a transaction.
    Begin(usize),
    /// It bounds the transaction's commit.
    Bind(usize),
    /// The commit gets its timestamp from the clock of a process.
    Commit(usize, usize),
    /// A process picks the times of a change, or of a pause.
    Announce(usize, bool),
    /// The root group commits that, with the clock of a process.
    Publish(usize),
    /// It commits the change within the pause.
    Switch(usize),
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{self:?}").to_lowercase().replace('(', " ");
        f.write_str(&text.replace([',', ')'], ""))
    }
}

/// A version of the catalog's rows. The schemas are 0 and 1.
#[derive(Clone, Hash)]
struct Head {
    written: Timestamp,
    schemas: Vec<(Timestamp, u8)>,
    pause: Option<Range<Timestamp>>,
}

impl Head {
    fn schema_at(&self, at: Timestamp) -> u8 {
        self.schemas.iter().rfind(|(since, _)| *since <= at).unwrap_or(&self.schemas[0]).1
    }
}

#[derive(Clone, Copy, Debug, Hash)]
enum Txn {
    Unborn,
    Open(u8, Era),
    Bound(u8, Timestamp),
    Committed(u8, Timestamp),
    Aborted,
}

#[derive(Clone, Copy, Debug, Hash)]
enum Change {
    Unborn,
    Announced(Announcement, bool),
    Paused(Timestamp),
    Made,
    Abandoned,
}

#[derive(Clone, Hash)]
struct Process {
    lease: SchemaLease,
    /// The index of the head that it has read.
    head: usize,
    txn: Txn,
}

#[derive(Clone, Hash)]
struct Universe {
    instant: u64,
    last_instant: u64,
    heads: Vec<Head>,
    /// The root group commits above all its reads (R1).
    s_max: Timestamp,
    processes: [Process; 2],
    change: Change,
}

impl Universe {
    /// Both processes have just read the catalog.
    fn new(instants: u64) -> Universe {
        let (instant, written) = (2, Timestamp::MIN);
        let lease = SchemaLease::new(Some(LEASE)).succeeded([(written, false)].into_iter(), None);
        let process = Process { lease, head: 0, txn: Txn::Unborn };
        let mut new = Universe {
            instant,
            last_instant: instant + instants - 1,
            heads: vec![Head { written, schemas: vec![(written, 0)], pause: None }],
            s_max: written,
            processes: [process.clone(), process],
            change: Change::Unborn,
        };
        (0..2).for_each(|process| new.renew(process));
        new
    }

    fn now(&self, clock: usize) -> Interval {
        let at = |instant| Timestamp::from_micros((instant + clock as u64) * INSTANT_US);
        Interval::new(at(self.instant - 1), at(self.instant))
    }

    /// A read waits for the commit wait of the versions that it must see (X8).
    fn may_read(&self, process: usize) -> bool {
        let written = self.heads[self.heads.len() - 1].written;
        written > self.now(process).latest() || self.now(1).after(written)
    }

    fn renew(&mut self, index: usize) {
        let at = self.now(index).latest();
        self.s_max = self.s_max.max(at);
        let (process, heads) = (&mut self.processes[index], &self.heads);
        let newest = heads.iter().rposition(|head| head.written <= at).expect("the first head");
        if newest > process.head {
            let Head { written, schemas, pause } = &heads[newest];
            let mut earlier = heads[process.head].schema_at(*written);
            let catalogs = schemas.iter().map(|(since, schema)| {
                (*since, std::mem::replace(&mut earlier, *schema) == *schema)
            });
            (process.lease, process.head) =
                (process.lease.succeeded(catalogs, pause.clone()), newest);
        }
        process.lease.confirm(at);
    }

    /// Commits in the root group, unless the timestamp would be too late.
    fn write(&mut self, clock: usize, before: Timestamp, head: impl Fn(Timestamp) -> Head) -> bool {
        let s = self.now(clock).latest().max(self.s_max).next();
        if s < before {
            self.s_max = s;
            self.heads.push(head(s));
        }
        s < before
    }

    fn perform_in_process(&mut self, command: Command, index: usize) {
        let (now, Process { lease, head, txn }) = (self.now(index), &self.processes[index]);
        self.processes[index].txn = match (command, *txn) {
            (Command::Begin(_), _) => match lease.enter(now) {
                Entry::Use(at) => Txn::Open(self.heads[*head].schemas[at].1, lease.era(at)),
                Entry::Renew | Entry::Wait(_) => Txn::Unborn,
            },
            (Command::Bind(_), Txn::Open(schema, era)) => Txn::Bound(schema, lease.before(era)),
            (Command::Commit(_, clock), Txn::Bound(schema, before)) => {
                let s = self.now(clock).latest().next();
                if s < before { Txn::Committed(schema, s) } else { Txn::Aborted }
            }
            _ => panic!("`{command}` does not fit {txn:?}"),
        };
    }

    fn perform_change(&mut self, command: Command) {
        self.change = match (command, self.change) {
            (Command::Announce(process, pauses), Change::Unborn) => {
                let times = Announcement::new(self.now(process), LEASE, Duration::ZERO, 0);
                Change::Announced(times, pauses)
            }
            (Command::Publish(clock), Change::Announced(Announcement { before, from }, pauses)) => {
                let pause = pauses.then(|| from..from.plus_micros(PAUSE_US));
                let head = |written| {
                    let schemas = [(written, 0)].into_iter().chain((!pauses).then_some((from, 1)));
                    Head { written, schemas: schemas.collect(), pause: pause.clone() }
                };
                match self.write(clock, before, head) {
                    true if pauses => Change::Paused(from),
                    true => Change::Made,
                    false => Change::Abandoned,
                }
            }
            (Command::Switch(clock), Change::Paused(from)) => {
                let head = |written| Head { written, schemas: vec![(written, 1)], pause: None };
                let is_made = self.write(clock, from.plus_micros(PAUSE_US), head);
                if is_made { Change::Made } else { Change::Abandoned }
            }
            (_, change) => panic!("`{command}` does not fit {change:?}"),
        };
    }
}

impl World for Universe {
    type Step = Command;

    fn opening(&self) -> String {
        String::new()
    }

    fn steps(&self) -> Vec<Command> {
        let mut all = Vec::from_iter((self.instant < self.last_instant).then_some(Command::Tick));
        for (one, process) in self.processes.iter().enumerate() {
            let is_open = matches!(process.txn, Txn::Unborn | Txn::Open(..));
            all.extend((is_open && self.may_read(one)).then_some(Command::Renew(one)));
            match process.txn {
                Txn::Unborn => all.push(Command::Begin(one)),
                Txn::Open(..) => all.push(Command::Bind(one)),
                Txn::Bound(..) => all.extend([0, 1].map(|clock| Command::Commit(one, clock))),
                Txn::Committed(..) | Txn::Aborted => {}
            }
            match self.change {
                Change::Unborn => all.extend([false, true].map(|of| Command::Announce(one, of))),
                Change::Announced(..) => all.push(Command::Publish(one)),
                Change::Paused(from) if self.now(1).after(from) => all.push(Command::Switch(one)),
                Change::Paused(_) | Change::Made | Change::Abandoned => {}
            }
        }
        all
    }

    fn take(&mut self, command: &Command) {
        match *command {
            Command::Tick => self.instant += 1,
            Command::Renew(process) => self.renew(process),
            Command::Begin(process) | Command::Bind(process) | Command::Commit(process, _) => {
                self.perform_in_process(*command, process);
                // It reads no more, so its lease no longer tells worlds apart.
                if let process @ Process { txn: Txn::Bound(..), .. } = &mut self.processes[process]
                {
                    (process.lease, process.head) = (SchemaLease::new(None), 0);
                }
            }
            _ => self.perform_change(*command),
        }
    }

    fn check(&self) -> Result<(), Broken> {
        for (index, process) in self.processes.iter().enumerate() {
            let Txn::Committed(schema, s) = process.txn else { continue };
            let head = self.heads.iter().rfind(|head| head.written <= s).expect("the first head");
            if head.schema_at(s) != schema {
                return Err((
                    "S1",
                    format!("process {index} commits at {} with schema {schema}", ms(s)),
                ));
            }
        }
        Ok(())
    }

    fn phases(&self) -> Vec<String> {
        let entries = (0..2).filter(|one| matches!(self.processes[*one].txn, Txn::Unborn));
        let entries = entries.map(|one| match self.processes[one].lease.enter(self.now(one)) {
            Entry::Renew => "renews",
            Entry::Wait(_) => "waits",
            Entry::Use(_) => "begins",
        });
        let ends = self.processes.iter().filter_map(|process| match process.txn {
            Txn::Committed(schema, _) => Some(["commits-old", "commits-new"][usize::from(schema)]),
            Txn::Aborted => Some("aborts"),
            _ => None,
        });
        let switched = (self.heads.len() == 3).then_some("switched");
        entries.chain(ends).chain(switched).map(String::from).collect()
    }
}

fn ms(at: Timestamp) -> String {
    format!("{} ms", at.micros() as f64 / 1e3)
}

impl goldenscript::Runner for Universe {
    type Command = Command;

    fn run(
        &mut self,
        command: &Command,
        _: &goldenscript::Context,
    ) -> Result<String, Box<dyn Error>> {
        self.take(command);
        self.check().map_err(|(_, case)| case)?;
        let head = &self.heads[self.heads.len() - 1];
        Ok(match (*command, self.change) {
            (Command::Tick | Command::Announce(..), _) => String::new(),
            (Command::Renew(one), _) => {
                format!("p{one} has a lease until {}", ms(self.processes[one].lease.end()))
            }
            (Command::Begin(one) | Command::Bind(one) | Command::Commit(one, _), _) => {
                match self.processes[one].txn {
                    Txn::Unborn => format!("p{one} must wait"),
                    Txn::Open(schema, _) => format!("p{one} uses schema {schema}"),
                    Txn::Bound(_, before) => format!("p{one} must commit before {}", ms(before)),
                    Txn::Committed(_, s) => format!("p{one} commits at {}", ms(s)),
                    Txn::Aborted => format!("p{one} aborts"),
                }
            }
            (_, Change::Abandoned) => "the change aborts".into(),
            _ => match &head.pause {
                Some(pause) => format!("a pause from {} to {}", ms(pause.start), ms(pause.end)),
                None => {
                    format!("schema 1 counts from {}", ms(head.schemas[head.schemas.len() - 1].0))
                }
            },
        })
    }
}

const INSTANTS: u64 = 8;

fn search(fault: Option<Fault>) -> Result<Searched, Failure> {
    search::search(vec![Universe::new(INSTANTS)], move || plant_fault(fault))
}

/// It is one test, because the whole process has the planted fault.
#[test]
fn each_commit_uses_the_schema_of_its_timestamp() {
    let searched = search(None).unwrap();
    println!("schema leases, {INSTANTS} instants: {} states", searched.states);
    let phases = Vec::from_iter(searched.phases).join(" ");
    assert_eq!(phases, "aborts begins commits-new commits-old renews switched waits");

    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/scripts/schema/pause.script");
    goldenscript::run(&mut Universe::new(INSTANTS), path).unwrap();

    for fault in [plants::SCHEMA_LEASE_TOO_LONG, plants::PAUSE_IGNORED] {
        let Failure { rule, reason, script } = search(Some(fault)).unwrap_err();
        println!("# {fault:?}: {reason}\n{script}");
        let run =
            || goldenscript::generate(&mut Universe::new(INSTANTS), &format!("{script}---\n"));
        assert!(rule == "S1" && run().is_err(), "{fault:?}: {reason}");
        plant_fault(None);
    }
}
