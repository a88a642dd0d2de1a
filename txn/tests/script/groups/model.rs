//! Tries every schedule of a few transactions on the real managers of two groups (X2 to X10, Z8 to Z10).
//!
//! Each step is a command of a script, so a failure is printed as a script for `groups/`.

#[path = "../../../../tests/tests/support/search.rs"]
mod search;

use super::{Entry, Led, Logged, Refusal, Runner, notation, spans_of, story, wait_for};
use proto::plant::{Fault, plant_in_thread};
use proto::request::{Outcome, ReplyBody};
use proto::{GroupId, Key, KeyRange, Span, TxnId};
use search::{Broken, Failure, Searched, World};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use truetime::Timestamp;
use txn::plants;
use txn::server::RequestId;

/// A client, which sends the requests of one round in any order, once the round before has succeeded.
struct Client {
    rounds: &'static [&'static [&'static str]],
    /// The keys that it writes, with their groups.
    writes: &'static [(u32, &'static str)],
}

/// The first client is t1, which is the oldest.
type Cast = &'static [Client];

const IN_PARTICIPANT: Client = Client {
    rounds: &[
        &["stage t1 g2 b portion=0"],
        &["stage t1 g2 c portion=1"],
        &["prepare t1 g2 coordinator=g1 portions=2", "commit t1 g1 a with=g2"],
    ],
    writes: &[(1, "a"), (2, "b"), (2, "c")],
};
const IN_COORDINATOR: Client = Client {
    rounds: &[
        &["stage t1 g2 b portion=0", "stage t1 g2 c portion=1"],
        &["commit t1 g2 portions=2"],
    ],
    writes: &[(2, "b"), (2, "c")],
};
const WRITER: Client = Client { rounds: &[&["commit t2 g2 c"]], writes: &[(2, "c")] };
const COPIER: Client =
    Client { rounds: &[&["read t2 g2 exclusive=c"], &["commit t2 g2 c"]], writes: &[(2, "c")] };
const READER: Client = Client { rounds: &[&["snapshot g2 b c by=t9"]], writes: &[] };
/// The elder wounds a transaction that may be prepared.
const WOUNDING: Cast = &[
    Client { rounds: &[&["commit t1 g2 b"]], writes: &[(2, "b")] },
    Client {
        rounds: &[&["prepare t2 g2 b coordinator=g1", "commit t2 g1 a with=g2"]],
        writes: &[(1, "a"), (2, "b")],
    },
];
/// The coordinator has wounded a transaction when its participant votes.
const DOOMING: Cast = &[
    Client { rounds: &[&["commit t1 g1 a"]], writes: &[(1, "a")] },
    Client {
        rounds: &[
            &["read t2 g1 shared=a"],
            &["prepare t2 g2 b coordinator=g1", "commit t2 g1 with=g2"],
        ],
        writes: &[(2, "b")],
    },
];
/// A participant only reads, and another transaction changes that row.
const VALIDATING: Cast = &[
    Client {
        rounds: &[
            &["read t1 g2 shared=c"],
            &["prepare t1 g2 coordinator=g1", "commit t1 g1 a with=g2"],
        ],
        writes: &[(1, "a")],
    },
    WRITER,
];

/// A prepare record has only a range around the locks, and another transaction changes a row in it.
const SUMMARISING: Cast = &[
    Client {
        rounds: &[
            &["read t1 g2 shared=c shared=d"],
            &["prepare t1 g2 b coordinator=g1", "commit t1 g1 a with=g2"],
        ],
        writes: &[(1, "a"), (2, "b")],
    },
    WRITER,
];

#[derive(Clone, Copy, Debug, Hash)]
struct Bounds {
    /// How often the clock advances by more than a commit wait.
    passes: u8,
    /// Failovers, lost messages, repeated requests, cancellations and long silences.
    mishaps: u8,
    /// Whether portions have records.
    has_records: bool,
}

#[derive(Clone)]
struct Groups {
    runner: Runner,
    cast: Cast,
    left: Bounds,
    /// The last request of each line.
    sent: BTreeMap<&'static str, RequestId>,
    has_ended: bool,
    /// The hash of the runner.
    state: u64,
}

impl Hash for Groups {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.left, self.has_ended, self.state).hash(hasher);
    }
}

const PASS: &str = "pass 10";
const SILENCE: &str = "pass 11000";
/// Lets all work end: it delivers everything, and outlasts each time-out.
const END: &str = "finish\nlog g1 g2\ndeliver\npass 11000";
const END_ROUNDS: usize = 8;

impl Groups {
    fn new(cast: Cast, left: Bounds) -> Groups {
        let runner = Runner::default();
        let mut new =
            Groups { runner, cast, left, sent: BTreeMap::new(), has_ended: false, state: 0 };
        new.run(&new.opening());
        new
    }

    fn run(&mut self, commands: &str) {
        let runner = &mut self.runner;
        goldenscript::generate(runner, &format!("{}\n---\n", commands.trim_end())).unwrap();
        let mut parts = vec![format!("{:?}", (runner.us, &runner.held, &runner.reads))];
        for led in runner.groups.values_mut() {
            let Led { leader, follower, proposed, chosen, ballot } = led;
            parts.push(format!("{:?}", (&leader.tablet, &*proposed, *chosen)));
            parts.push(leader.manager.describe());
            parts.extend((ballot.round > 1).then(|| follower.manager.describe()));
        }
        for (id, asked) in &runner.asked {
            parts.push(match &asked.answer {
                // A certificate holds the times of the steps.
                Some(Ok(ReplyBody::Committed(receipt))) => format!("{id:?} {}", receipt.timestamp),
                Some(Err(Refusal::Aborted { .. })) => format!("{id:?} aborted"),
                answer => format!("{id:?} {answer:?}"),
            });
        }
        let messages = BTreeSet::from_iter(runner.sent.iter().map(notation::message));
        self.state = search::hash_of(&(parts, messages));
    }

    fn answer(&self, line: &str) -> Option<&Result<ReplyBody, Refusal>> {
        self.runner.asked[self.sent.get(line)?].answer.as_ref()
    }

    /// Whether a request is still to be sent, or to be sent to the next leader.
    fn is_due(&self, line: &str) -> bool {
        !self.sent.contains_key(line)
            || matches!(self.answer(line), Some(Err(Refusal::NotLeader { .. })))
    }

    fn requests(&self) -> Vec<String> {
        let round = |client: &Client| {
            let has_succeeded = |line: &&str| matches!(self.answer(line), Some(Ok(_)));
            client.rounds.iter().copied().find(|round| !round.iter().all(has_succeeded))
        };
        let lines = self.cast.iter().filter_map(round).flatten();
        lines.filter(|line| self.is_due(line)).map(|line| line.to_string()).collect()
    }

    /// The commands on messages, one for each kind of pending message.
    fn on_messages(&self, verb: &str) -> Vec<String> {
        let sent = &self.runner.sent;
        let firsts = (0..sent.len()).filter(|index| !sent[..*index].contains(&sent[*index]));
        // Copies of a message count as one.
        let copies = |first: usize| {
            (first..sent.len()).rev().filter(move |index| sent[*index] == sent[first])
        };
        let command = |first| {
            Vec::from_iter(
                copies(first)
                    .map(|index| format!("{} {index}", if index == first { verb } else { "drop" })),
            )
        };
        firsts.map(|first| command(first).join("\n")).collect()
    }

    fn mishaps(&self) -> Vec<String> {
        let mut all = self.on_messages("drop");
        for (group, led) in &self.runner.groups {
            all.push(format!("lead {group}"));
            all.extend(
                (led.proposed.len() > led.chosen).then(|| format!("lead {group} recovers=true")),
            );
        }
        let writes =
            self.sent.keys().filter(|line| !line.starts_with("snapshot") && !self.is_due(line));
        for line in writes {
            all.push(line.to_string());
            if let ["commit", txn, group, ..] = Vec::from_iter(line.split(' '))[..] {
                all.push(format!("cancel {txn} {group}"));
            }
        }
        all.push(SILENCE.into());
        all
    }

    /// The outcomes that are chosen in a group or known to a client. Fails if they differ (X9).
    fn outcomes(&self) -> Result<BTreeMap<TxnId, Outcome>, Broken> {
        let mut all = Vec::new();
        for Led { leader, proposed, chosen, .. } in self.runner.groups.values() {
            let recorded = &leader.manager.replicated().outcomes;
            all.extend(recorded.iter().map(|(txn, record)| (*txn, record.outcome)));
            all.extend(proposed.range(..chosen).filter_map(|entry| match entry {
                Logged::Command(Entry::Commit(of)) => {
                    Some((of.txn, Outcome::Committed(of.timestamp)))
                }
                Logged::Command(Entry::Abort { txn, .. }) => Some((*txn, Outcome::Aborted)),
                Logged::Command(Entry::Decide { txn, outcome }) => Some((*txn, *outcome)),
                _ => None,
            }));
        }
        all.extend(self.runner.asked.values().filter_map(|asked| {
            let outcome = match asked.answer.as_ref()? {
                Ok(ReplyBody::Committed(receipt)) => Outcome::Committed(receipt.timestamp),
                Ok(ReplyBody::Outcome(outcome)) => *outcome,
                Err(Refusal::Aborted { .. }) if asked.name.starts_with("commit") => {
                    Outcome::Aborted
                }
                _ => return None,
            };
            Some((asked.by?, outcome))
        }));
        let outcomes = BTreeMap::from_iter(all.iter().copied());
        match all.iter().find(|(txn, outcome)| outcomes[txn] != *outcome) {
            Some((txn, _)) => Err(("X9", format!("{txn} has two outcomes"))),
            None => Ok(outcomes),
        }
    }

    /// The versions that the committed transactions must write, oldest first.
    fn versions(&self, outcomes: &BTreeMap<TxnId, Outcome>) -> BTreeSet<(Timestamp, GroupId, Key)> {
        let mut versions = BTreeSet::new();
        for (txn, outcome) in outcomes {
            let Outcome::Committed(at) = outcome else { continue };
            let writes = self.cast[txn.client as usize - 1].writes.iter();
            versions.extend(writes.map(|(group, key)| (*at, GroupId(*group), Key::from(*key))));
        }
        versions
    }

    /// A snapshot, and a locking read of a committed transaction, see the commits up to their timestamp.
    fn check_reads(&self, outcomes: &BTreeMap<TxnId, Outcome>) -> Result<(), Broken> {
        let versions = self.versions(outcomes);
        for asked in self.runner.asked.values() {
            let outcome = asked.by.and_then(|txn| outcomes.get(&txn));
            let (what, found, upto) = match (&asked.what, &asked.answer, outcome) {
                (Some(what), Some(Ok(ReplyBody::Snapshot { at, found })), _) => (what, found, *at),
                (
                    Some(what),
                    Some(Ok(ReplyBody::Read { found, .. })),
                    Some(Outcome::Committed(at)),
                ) => (what, found, at.prev()),
                _ => continue,
            };
            let rows = story::rows(what, found);
            for key in spans_of(what).iter().map(Span::start) {
                let due = versions.iter().rfind(|(at, _, of)| of == key && *at <= upto);
                let seen = rows.iter().find(|row| row.key == key).map(|row| row.written);
                if seen != due.map(|(at, ..)| *at) {
                    return Err(("R1", format!("the {} has a wrong row for {key:?}", asked.name)));
                }
            }
        }
        Ok(())
    }

    fn check_end(&self, outcomes: &BTreeMap<TxnId, Outcome>) -> Result<(), Broken> {
        let mut stored = BTreeSet::new();
        for (group, Led { leader, .. }) in &self.runner.groups {
            let manager = &leader.manager;
            if manager.staged().len() + manager.replicated().prepared.len() + manager.lock_holders()
                > 0
            {
                return Err((
                    "X10",
                    format!("{group} keeps a portion, a prepare record or a lock"),
                ));
            }
            let versions = leader.tablet.history(&KeyRange::all());
            stored.extend(versions.into_iter().map(|version| (version.at, *group, version.key)));
        }
        if stored != self.versions(outcomes) {
            return Err(("Z9", "the tablets have other rows than the commits".into()));
        }
        // A replica that no longer leads keeps the snapshots that wait.
        let is_open = |name: &str| !name.starts_with("snapshot");
        match self
            .runner
            .asked
            .values()
            .find(|asked| asked.answer.is_none() && is_open(&asked.name))
        {
            Some(asked) => Err(("X10", format!("the {} has no answer", asked.name))),
            None => Ok(()),
        }
    }
}

/// The commands of a step, and whether it counts as a mishap.
#[derive(Clone, Debug, PartialEq)]
struct Step(String, bool);

impl std::fmt::Display for Step {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl World for Groups {
    type Step = Step;

    fn opening(&self) -> String {
        format!("groups 2 records={} listed_max=2\n", self.left.has_records)
    }

    fn steps(&self) -> Vec<Step> {
        if self.has_ended {
            return Vec::new();
        }
        let mut usual = [self.requests(), self.on_messages("deliver")].concat();
        usual.extend((!self.runner.reads.is_empty()).then(|| "finish".into()));
        for (group, Led { proposed, chosen, .. }) in &self.runner.groups {
            let has_passed = |entry| wait_for(entry).is_none_or(|at| self.runner.now().after(at));
            // A manager hears only of chosen decisions, so other entries take one step.
            match proposed.get(*chosen) {
                Some(entry) if *chosen == 0 && wait_for(entry).is_none() => {
                    usual.push(format!("choose {group}\napply {group}"));
                }
                Some(_) => usual.push(format!("choose {group}")),
                None => {}
            }
            usual.extend(
                (*chosen > 0 && has_passed(&proposed[0])).then(|| format!("apply {group}")),
            );
        }
        usual.extend((self.left.passes > 0).then(|| PASS.into()));
        if usual.is_empty() {
            usual.push([END; END_ROUNDS].join("\n"));
        }
        let mishaps = if self.left.mishaps > 0 { self.mishaps() } else { Vec::new() };
        let usual = usual.into_iter().map(|commands| Step(commands, false));
        usual.chain(mishaps.into_iter().map(|commands| Step(commands, true))).collect()
    }

    fn take(&mut self, Step(commands, is_mishap): &Step) {
        self.left.passes -= u8::from(commands == PASS);
        self.left.mishaps -= u8::from(*is_mishap);
        self.has_ended = commands.starts_with(END);
        self.run(commands);
        let mut lines = self.cast.iter().flat_map(|client| client.rounds).copied().flatten();
        self.sent.extend(lines.find(|line| *line == commands).copied().zip(self.runner.last_asked));
    }

    fn check(&self) -> Result<(), Broken> {
        let outcomes = self.outcomes()?;
        self.check_reads(&outcomes)?;
        if self.has_ended { self.check_end(&outcomes) } else { Ok(()) }
    }

    fn phases(&self) -> Vec<String> {
        let mut phases = Vec::new();
        for manager in self.runner.groups.values().map(|led| &led.leader.manager) {
            phases.extend(manager.roles());
            let of = |is_committed| if is_committed { "Unstaging" } else { "Staged" };
            phases.extend(
                manager.staged().values().map(|staged| of(staged.committed.is_some()).into()),
            );
        }
        phases
    }
}

fn search(cast: Cast, bounds: Bounds, fault: Option<Fault>) -> Result<Searched, Failure> {
    search::search(vec![Groups::new(cast, bounds)], move || plant_in_thread(fault))
}

/// Returns the phases that the searches have reached.
fn verify(has_records: bool, searches: &[(&str, Cast, u8, u8)]) -> Vec<String> {
    let mut phases = BTreeSet::new();
    for &(name, cast, passes, mishaps) in searches {
        let bounds = Bounds { passes, mishaps, has_records };
        let searched = search(cast, bounds, None).unwrap();
        println!("managers, {name}, {bounds:?}: {} states", searched.states);
        phases.extend(searched.phases);
    }
    Vec::from_iter(phases)
}

/// The roles, and the two states of portions.
const PHASES: &str = "Aborting Active Chosen Collecting Doomed Ended Prepared Preparing Proposed \
                      Settling Staged Unstaging Validated";

#[test]
fn every_schedule_has_one_outcome() {
    let searches = [
        ("portions", &[IN_PARTICIPANT][..], 1, 1),
        ("portions and a snapshot", &[IN_PARTICIPANT, READER], 1, 0),
        ("portions and a later reader", &[IN_COORDINATOR, COPIER], 2, 0),
        ("wounding", WOUNDING, 1, 0),
        ("validating", VALIDATING, 1, 0),
        ("dooming", DOOMING, 1, 0),
    ];
    assert_eq!(verify(true, &searches).join(" "), PHASES);
    verify(false, &[("portions in their order", &[IN_COORDINATOR, WRITER], 1, 0)]);
}

#[test]
fn portions_in_the_coordinator_within_wide_bounds() {
    verify(true, &[("portions in the coordinator", &[IN_COORDINATOR, WRITER, READER], 1, 1)]);
}

#[test]
fn portions_in_a_participant_within_wide_bounds() {
    verify(true, &[("portions in a participant", &[IN_PARTICIPANT, WRITER, READER], 1, 1)]);
}

#[test]
fn conflicts_within_wide_bounds() {
    verify(true, &[("wounding", WOUNDING, 1, 1), ("validating", VALIDATING, 1, 1)]);
}

#[test]
fn hulls_within_wide_bounds() {
    verify(true, &[("summarising", SUMMARISING, 1, 1)]);
    let bounds = Bounds { passes: 1, mishaps: 1, has_records: true };
    assert!(search(SUMMARISING, bounds, Some(plants::HULL_OMITTED)).unwrap_err().rule == "R1");
}

#[test]
fn the_planted_faults_are_caught_and_their_scripts_run() {
    let bounds = Bounds { passes: 1, mishaps: 0, has_records: true };
    let faults: [(Fault, Cast, &str); 3] = [
        (plants::PORTION_MISSING, &[IN_COORDINATOR, READER], "Z9"),
        (plants::READ_BEFORE_UNSTAGE, &[IN_COORDINATOR, READER], "R1"),
        (plants::GRANT_BEFORE_UNSTAGE, &[IN_COORDINATOR, COPIER], "R1"),
    ];
    for (fault, cast, rule) in faults {
        let Failure { rule: broken, reason, script } =
            search(cast, bounds, Some(fault)).unwrap_err();
        println!("# {fault:?}: {reason}\n{script}");
        assert!(broken == rule, "{fault:?}: {reason}");
        goldenscript::generate(&mut Runner::default(), &format!("{script}---\n")).unwrap();
    }
}
