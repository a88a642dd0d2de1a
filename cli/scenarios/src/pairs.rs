//! Counts how often each feature has met each fault. They meet if the fault strikes while a task
//! uses the feature. Work that disturbs other work, such as a backup, counts as a fault too.

use crate::chores::Chore;
use crate::drills::Request;
use crate::judge::records::{Mode, Window};
use crate::plan::{Front, Plan, Script, Task, Work};
use sim::tally::Fault;
use sim::world::World;
use std::collections::{BTreeMap, BTreeSet};
use txn::sizes::Sizes;

/// After so many seeds, a pair that has never met is an error.
pub const LONG_RUN: u64 = 3_000;

#[rustfmt::skip]
const FEATURES: [&str; 35] = [
    "sessions", "the library", "the API", "the port", "imports", "single changes", "SERIALIZABLE",
    "REPEATABLE READ", "READ COMMITTED", "strong snapshots", "past snapshots", "directed reads",
    "low priority", "schema changes", "DDL in transactions", "advisory locks", "LOCK TABLE", "TRUNCATE",
    "temporary tables", "loads", "sequences", "partitioned DML", "neighbours", "backups", "dumps", "change streams", "moves",
    "placement", "cluster time", "few keys in a portion", "few bytes in a portion", "few portions",
    "early escalation", "early spills", "lifted limits",
];
const DISTURBING: [&str; 5] = ["backups", "change streams", "moves", "placement", "schema changes"];

/// A feature and a fault.
pub type Pair = (&'static str, &'static str);

/// For each pair, the number of seeds in which it has met.
#[derive(Debug, Default)]
pub struct Pairs(BTreeMap<Pair, u64>);

impl Pairs {
    /// Adds the pairs of one seed.
    pub fn add(&mut self, met: BTreeSet<Pair>) {
        met.into_iter().for_each(|pair| *self.0.entry(pair).or_default() += 1);
    }

    /// All possible pairs with their counts, the rarest first.
    pub fn counts(&self) -> Vec<(u64, Pair)> {
        // Only the scenario `placement` loses nodes for good.
        let faults =
            Fault::ALL.iter().filter(|(fault, _)| *fault != Fault::Gone).map(|(_, name)| *name);
        let faults = Vec::from_iter(faults.chain(DISTURBING));
        let all = FEATURES.iter().flat_map(|feature| faults.iter().map(|fault| (*feature, *fault)));
        let possible = all.filter(|pair| is_possible(*pair));
        let mut counts =
            Vec::from_iter(possible.map(|of| (self.0.get(&of).copied().unwrap_or(0), of)));
        counts.sort();
        counts
    }
}

fn is_possible((feature, fault): Pair) -> bool {
    // One actor takes the backups and the dumps.
    let is_one_actor = feature == fault || (feature, fault) == ("dumps", "backups");
    // Together they could cost a group its quorum.
    let is_too_much = feature == "placement"
        && ["entries rotten", "disks wiped", "changes of members"].contains(&fault);
    !is_one_actor && !is_too_much
}

/// The tasks of one run, and the faults that have struck them.
#[derive(Default)]
pub struct Meetings {
    tasks: Vec<(Window, Vec<&'static str>)>,
    met: BTreeSet<Pair>,
}

/// How often each fault has struck so far.
pub fn strikes(world: &World) -> Vec<(&'static str, u64)> {
    let faults = world.tally().faults;
    Fault::ALL.iter().map(|(fault, name)| (*name, faults.of(*fault))).collect()
}

impl Meetings {
    /// Records a task, with the [`strikes`] at its start and at its end.
    pub fn add(
        &mut self,
        plan: &Plan,
        task: &Task,
        window: Window,
        [before, after]: [Vec<(&'static str, u64)>; 2],
    ) {
        let mut features = features_of(&task.work);
        if !features.is_empty() {
            features.extend(conditions_of(plan));
        }
        for ((fault, _), _) in after.iter().zip(before).filter(|(after, before)| after.1 > before.1)
        {
            self.met.extend(features.iter().map(|feature| (*feature, *fault)));
        }
        for (other, theirs) in &self.tasks {
            if other.start() < window.end() && window.start() < other.end() {
                for (features, faults) in [(&features, theirs), (theirs, &features)] {
                    for fault in faults.iter().filter(|fault| DISTURBING.contains(fault)) {
                        self.met.extend(features.iter().map(|feature| (*feature, *fault)));
                    }
                }
            }
        }
        self.tasks.push((window, features));
    }

    pub fn into_pairs(self) -> BTreeSet<Pair> {
        self.met
    }
}

fn features_of(work: &Work) -> Vec<&'static str> {
    let names: &[_] = match work {
        Work::Script(script) => return features_of_script(script),
        Work::Request(Request { kind, .. }) => return kind.features().to_vec(),
        Work::Chore(Chore::Load { .. }) => &["loads"],
        Work::Chore(Chore::Truncate) => &["TRUNCATE"],
        Work::Chore(Chore::Ticket) => &["sequences"],
        Work::Chore(Chore::Analyze) => &["samples"],
        Work::Chore(Chore::Mark(_)) => &["partitioned DML"],
        Work::Chore(Chore::Invoice(_) | Chore::Archive(_)) => &["LOCK TABLE"],
        Work::Chore(Chore::Plot(..)) => &["neighbours"],
        Work::Toggle(..) => &["schema changes"],
        Work::Move { .. } => &["moves"],
        Work::Backup { .. } => &["backups"],
        Work::Dump => &["dumps"],
        Work::Follow(_) => &["change streams"],
        Work::Fault(Fault::Placement, _) => &["placement"],
        _ => &[],
    };
    names.to_vec()
}

fn features_of_script(Script { front, mode, .. }: &Script) -> Vec<&'static str> {
    let mut names = vec![match mode {
        Mode::Single => "single changes",
        Mode::Serializable => "SERIALIZABLE",
        Mode::RepeatableRead => "REPEATABLE READ",
        Mode::Import => "imports",
        Mode::StrongSnapshot => "strong snapshots",
        Mode::PastSnapshot => "past snapshots",
    }];
    names.push(match front {
        Front::Session => "sessions",
        Front::Library => "the library",
        Front::Port(_) => "the port",
        Front::Api(_) => "the API",
    });
    if let Front::Api(style) = front {
        names.extend((style.directs && mode.is_snapshot()).then_some("directed reads"));
        names.extend(style.has_low_priority.then_some("low priority"));
    }
    names
}

/// The features that all tasks of a plan have.
fn conditions_of(plan: &Plan) -> impl Iterator<Item = &'static str> {
    let (sizes, real) = (plan.sizes, Sizes::REAL);
    let all = [
        (plan.has_cluster_time, "cluster time"),
        (sizes.portion_keys < real.portion_keys, "few keys in a portion"),
        (sizes.portion_bytes < real.portion_bytes, "few bytes in a portion"),
        (sizes.large_portions < real.large_portions, "few portions"),
        (
            sizes.escalation_spans < real.escalation_spans && sizes.lock_bytes == 0,
            "early escalation",
        ),
        (sizes.spill_bytes < real.spill_bytes, "early spills"),
        (sizes.lifts_limits, "lifted limits"),
    ];
    all.into_iter().filter(|(has, _)| *has).map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Actor;
    use std::time::Duration;

    #[test]
    fn only_what_overlaps_in_time_has_met() {
        let plan = Plan { sizes: Sizes::REAL, has_cluster_time: false, ..Plan::draw(0) };
        let task = |work| Task { actor: Actor::Chance, at: Duration::ZERO, work, death: None };
        let crashes = |before, after| [before, after].map(|count| vec![("crashes", count)]);
        let mut meetings = Meetings::default();
        meetings.add(&plan, &task(Work::Backup { failing_write: 0 }), 0..=10, crashes(0, 0));
        meetings.add(&plan, &task(Work::Chore(Chore::Truncate)), 5..=20, crashes(0, 1));
        meetings.add(&plan, &task(Work::Chore(Chore::Ticket)), 30..=40, crashes(1, 1));
        let mut pairs = Pairs::default();
        pairs.add(meetings.into_pairs());
        let met = pairs.counts().into_iter().filter(|(count, _)| *count > 0).map(|(_, pair)| pair);
        assert_eq!(Vec::from_iter(met), [("TRUNCATE", "backups"), ("TRUNCATE", "crashes")]);
    }

    #[test]
    fn the_full_gate_has_a_long_run() {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/searches.sh");
        let script = std::fs::read_to_string(script).expect("the script is there");
        assert!(script.contains(&format!("\nsearch {} sim everything\n", super::LONG_RUN)));
    }
}
