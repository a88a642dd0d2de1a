//! Output for `meridian sim`: details for one scenario, a table for several, or JSON.

use super::scenario::AnyScenario;
use scenarios::Pair;
use serde_json::{Map, Value, json};
use sim::crash_points::Point;
use sim::history::Violation;
use sim::run::Summary;
use sim::tally::{Fault, FaultCount};

/// The results of one scenario.
pub struct ScenarioResult {
    pub scenario: AnyScenario,
    pub summary: Summary,
    pub seconds: f64,
    /// The number of seeds in which each feature has met each fault, the rarest pair first.
    pub pairs: Vec<(u64, Pair)>,
}

impl ScenarioResult {
    pub fn unmet(&self) -> impl Iterator<Item = Pair> {
        self.pairs.iter().filter(|(seeds, _)| *seeds == 0).map(|(_, pair)| *pair)
    }
}

/// So many pairs are printed.
const RAREST: usize = 5;

/// Prints the details of one scenario.
pub fn summary(done @ ScenarioResult { summary, seconds, pairs, .. }: &ScenarioResult) {
    let seconds = seconds.max(1e-6);
    let per_minute = summary.seeds as f64 / seconds * 60.0;
    let tally = &summary.tally;
    let operator = &summary.operator;
    println!("seeds           {} in {seconds:.1} s ({per_minute:.0} per minute)", summary.seeds);
    println!("simulated       {:.1} s", tally.simulated_us as f64 / 1e6);
    println!("events          {}", tally.events);
    println!(
        "transactions    {} committed, {} with an outcome that was resolved later",
        summary.committed, summary.unknown
    );
    println!(
        "snapshots       {} read, {} parts served by followers",
        summary.snapshots, tally.follower_reads
    );
    println!("elections       {}, {} of another node", tally.elections, tally.leader_changes);
    println!(
        "transfers       {} started, {} refused",
        operator.transfers, operator.transfers_refused
    );
    println!(
        "memberships     {} changes completed, {} cancelled",
        operator.changes, operator.changes_given_up
    );
    if operator.moves > 0 {
        println!("moves           {} ranges of keys", operator.moves);
    }
    println!("catching up     {} snapshots installed", tally.snapshots_installed);
    faults(summary.faults());
    points(&[summary]);
    if !pairs.is_empty() {
        let met = pairs.len() - done.unmet().count();
        println!(
            "pairs           {met} of {} pairs of a feature and a fault have met; the rarest:",
            pairs.len()
        );
    }
    for (seeds, (feature, fault)) in pairs.iter().take(RAREST) {
        println!("{:15} {seeds:>5} {feature} and {fault}", "");
    }
}

fn faults(faults: &FaultCount) {
    for (index, line) in Fault::ALL.chunks(5).enumerate() {
        let title = if index == 0 { "faults" } else { "" };
        let counts = line.iter().map(|(f, name)| format!("{} {name}", faults.of(*f)));
        println!("{title:15} {}", counts.collect::<Vec<_>>().join(", "));
    }
}

/// Prints how often a leader crashed, was paused or was isolated at each point of a commit. Points
/// without such a fault are left out.
fn points(summaries: &[&Summary]) {
    let all = Point::COORDINATOR.into_iter().chain(Point::PARTICIPANT);
    let count = |point| summaries.iter().map(|summary| summary.tally.points.of(point)).sum::<u64>();
    let struck = all.map(|point| (point, count(point))).filter(|(_, count)| *count > 0);
    for (index, (point, count)) in struck.enumerate() {
        let title = if index == 0 { "struck" } else { "" };
        println!("{title:15} {count:>5} {point}");
    }
}

/// Prints one scenario as a table row. If `first` is set, prints the heading first.
pub fn row(done: &ScenarioResult, first: bool) {
    if first {
        println!(
            "{:18} {:>6} {:>8} {:>10} {:>10} {:>8} {:>9} {:>7} {:>9} {:>7}",
            "scenario",
            "seeds",
            "seconds",
            "committed",
            "snapshots",
            "unknown",
            "leaders",
            "faults",
            "messages",
            "struck"
        );
    }
    let summary = &done.summary;
    let all = Point::COORDINATOR.into_iter().chain(Point::PARTICIPANT);
    let struck: u64 = all.map(|point| summary.tally.points.of(point)).sum();
    let (faults, messages) = sums(summary.faults());
    println!(
        "{:18} {:>6} {:>8.1} {:>10} {:>10} {:>8} {:>9} {:>7} {:>9} {:>7}",
        done.scenario.name(),
        summary.seeds,
        done.seconds,
        summary.committed,
        summary.snapshots,
        summary.unknown,
        summary.tally.leader_changes,
        faults,
        messages,
        struck
    );
}

/// Returns two counts: all faults except lost and duplicated messages, and lost and duplicated
/// messages.
fn sums(faults: &FaultCount) -> (u64, u64) {
    let messages = faults.of(Fault::Lost) + faults.of(Fault::Duplicated);
    let all: u64 = Fault::ALL.iter().map(|(fault, _)| faults.of(*fault)).sum();
    (all - messages, messages)
}

/// Prints the totals for all scenarios.
pub fn totals(all: &[ScenarioResult]) {
    let sum = |of: fn(&Summary) -> u64| all.iter().map(|done| of(&done.summary)).sum::<u64>();
    let seconds: f64 = all.iter().map(|done| done.seconds).sum();
    let mut injected = FaultCount::default();
    all.iter().for_each(|done| injected.merge(done.summary.faults()));
    println!();
    println!("seeds           {} in {seconds:.1} s", sum(|s| s.seeds));
    println!("simulated       {:.1} s", sum(|s| s.tally.simulated_us) as f64 / 1e6);
    println!("events          {}", sum(|s| s.tally.events));
    println!(
        "checked         {} transactions, {} snapshots",
        sum(|s| s.committed),
        sum(|s| s.snapshots)
    );
    faults(&injected);
    points(&all.iter().map(|done| &done.summary).collect::<Vec<_>>());
}

/// Prints a violation, and the command that reproduces it.
pub fn violation(
    scenario: AnyScenario,
    seed: u64,
    violation: &Violation,
    arguments: &super::Arguments,
) {
    let plant = arguments.plant.map(|fault| format!(" --plant {}", fault.name()));
    let clock = if arguments.cluster_time { " --cluster-time" } else { "" };
    let (name, flags) = (scenario.name(), plant.unwrap_or_default() + clock);
    verdict(seed, violation);
    println!("  options   {}", scenario.options(seed));
    println!("  again     meridian sim {name} --seed {seed} --trace{flags}");
    println!("  shrink    meridian sim {name} --seed {seed} --shrink{flags}");
}

/// Prints a violation with all that is left of its run.
pub fn shrunk(seed: u64, violation: &Violation, case: &str) {
    verdict(seed, violation);
    println!("  needs     {}", case.replace('\n', "\n            "));
}

fn verdict(seed: u64, violation: &Violation) {
    println!();
    println!("VIOLATION in seed {seed}");
    println!("  checker   {}", violation.checker);
    println!("  rule      {}", violation.rule);
    println!("  seen      {}", violation.what.replace('\n', "\n            "));
}

/// One scenario as a JSON object.
pub fn json(ScenarioResult { scenario, summary, seconds, pairs }: &ScenarioResult) -> Value {
    let tally = &summary.tally;
    let operator = &summary.operator;
    let faults = Fault::ALL
        .iter()
        .map(|(fault, name)| (name.to_string(), Value::from(summary.faults().of(*fault))));
    let points = Point::COORDINATOR.into_iter().chain(Point::PARTICIPANT);
    let points = points.map(|point| (point.to_string(), Value::from(tally.points.of(point))));
    let violations: Vec<Value> = summary
        .violations
        .iter()
        .map(|(seed, violation)| {
            json!({
                "seed": seed,
                "checker": violation.checker,
                "rule": violation.rule,
                "seen": violation.what,
                "options": scenario.options(*seed),
            })
        })
        .collect();
    json!({
        "scenario": scenario.name(),
        "seeds": summary.seeds,
        "seconds": seconds,
        "simulated_us": tally.simulated_us,
        "events": tally.events,
        "committed": summary.committed,
        "snapshots": summary.snapshots,
        "unknown": summary.unknown,
        "follower_reads": tally.follower_reads,
        "elections": tally.elections,
        "leader_changes": tally.leader_changes,
        "snapshots_installed": tally.snapshots_installed,
        "transfers": { "begun": operator.transfers, "refused": operator.transfers_refused },
        "members": { "changed": operator.changes, "given_up": operator.changes_given_up },
        "faults": faults.collect::<Map<_, _>>(),
        "struck": points.collect::<Map<_, _>>(),
        "pairs": pairs.iter().map(|(seeds, (feature, fault))| json!([feature, fault, seeds])).collect::<Value>(),
        "violations": violations,
    })
}
