//! The three verdicts on a run, and their figures. A finding says whether theory predicts a result.
//! A verdict says whether a client would be content with it.

use super::Table;
use super::fleet::FIRST_LOSS;
use super::scenario::{anomalies, cell, wrong_clock};
use crate::Report;
use crate::run::Outcome;
use crate::scenario::{MS, Role, SECOND, Scenario};
use crate::statistics::{highest, mean, percentile};
use crate::study::{Grade, Verdict};
use std::collections::BTreeMap;

pub fn add(study: &mut Report, scenario: &Scenario, outcome: &Outcome) {
    let judged = [
        ("Consistency", consistency(scenario, outcome)),
        ("Availability", availability(study, scenario, outcome)),
        ("Cost", (Grade::Neutral, cost(study, scenario, outcome))),
    ];
    study.verdicts = judged.map(|(topic, (grade, text))| Verdict { topic, grade, text }).into();
    regions(study, scenario, outcome);
}

fn consistency(scenario: &Scenario, outcome: &Outcome) -> (Grade, String) {
    let journal = &outcome.journal;
    let done = cell(outcome.done() as f64, 0)
        + if outcome.done() == 1 { " transaction" } else { " transactions" };
    let mut harms = Vec::new();
    if outcome.all_anomalies() > 0 {
        harms.push(format!(
            "Anomalies in {} of {done} ({}).",
            cell(outcome.all_anomalies() as f64, 0),
            anomalies(outcome)
        ));
    } else if outcome.has_torn_read {
        harms.push("A read differs from the state at its timestamp.".into());
    }
    for (invariant, checked) in scenario.invariants.iter().zip(&journal.invariants) {
        harms.extend(
            checked
                .broken_ns
                .first()
                .map(|at_ns| format!("“{}” breaks at {}.", invariant.name, time(*at_ns))),
        );
    }
    if let Some(Ok(1..)) = journal.index_differences {
        harms.push("An index differs from its table.".into());
    }
    let doubt = match wrong_clock(scenario, outcome) {
        _ if !harms.is_empty() => return (Grade::Bad, harms.join(" ")),
        _ if outcome.done() == 0 => {
            return (Grade::Doubtful, "No transaction could be checked.".into());
        }
        _ if outcome.breakdown.is_some() => "the run ended early".into(),
        _ if journal.invariants.iter().any(|it| it.read < it.states) => {
            "an invariant was not checked in every state".into()
        }
        _ if journal.invariants.iter().any(|it| !it.has_rows) => {
            "the query of an invariant never returned a row".into()
        }
        _ if journal.schema_changes.iter().any(|it| it.failed_probes > 0) => {
            "a probe of a schema change failed".into()
        }
        _ if scenario.workload.has_snapshot_isolation() && scenario.workload.setup.is_some() => {
            "snapshot isolation permits some that this check misses".into()
        }
        Some(_) if scenario.has_cluster_time => "two clocks contradicted each other".into(),
        Some(clock) => format!("the clock of {} exceeded its bound", clock.name),
        None => return (Grade::Good, format!("No anomaly in {done}.")),
    };
    (Grade::Doubtful, format!("No anomaly found in {done}, but {doubt}."))
}

fn availability(study: &mut Report, scenario: &Scenario, outcome: &Outcome) -> (Grade, String) {
    let successes = outcome.journal.entries.iter().filter(|entry| entry.failure.is_none());
    let end_ns = outcome.end_ns.min(scenario.duration_ns);
    let ends =
        Vec::from_iter([0].into_iter().chain(successes.map(|it| it.during.end)).chain([end_ns]));
    let longest = outcome.outages.iter().max_by_key(|outage| outage.end - outage.start);
    study.figure("outage", "s", longest.map_or(0.0, |it| seconds(it.end - it.start)));
    study.figure(
        "longest time without a success",
        "s",
        highest(ends.windows(2).map(|pair| seconds(pair[1] - pair[0]))),
    );
    let failed = match outcome.failed() {
        0 => "No transaction failed.".into(),
        some => format!("Failed transactions: {}.", cell(some as f64, 0)),
    };
    match (&outcome.breakdown, longest) {
        (Some(reason), _) => (Grade::Bad, format!("The run ended early: {reason}.")),
        (_, Some(outage)) => {
            let which = match outcome.outages.len() {
                1 => "An outage of".into(),
                count => format!("{count} outages. The longest lasts"),
            };
            let end = if outage.end >= end_ns { " to the end" } else { "" };
            (
                Grade::Bad,
                format!(
                    "{which} {}, from {}{end}. {failed}",
                    time(outage.end - outage.start),
                    time(outage.start)
                ),
            )
        }
        _ if outcome.done() == 0 => (Grade::Bad, "No transaction succeeded.".into()),
        _ => (
            if outcome.failed() == 0 { Grade::Good } else { Grade::Doubtful },
            format!("No outage. {failed}"),
        ),
    }
}

fn cost(study: &mut Report, scenario: &Scenario, outcome: &Outcome) -> String {
    let latencies: Vec<f64> =
        outcome.journal.timings.values().flat_map(|it| it.latencies_ms()).collect();
    let last = outcome.journal.entries.iter().rfind(|entry| entry.failure.is_none());
    let end_ns = outcome.end_ns.min(scenario.duration_ns).max(last.map_or(1, |it| it.during.end));
    let throughput = study.figure("throughput", "1/s", latencies.len() as f64 / seconds(end_ns));
    if latencies.is_empty() {
        return "No transaction could be measured.".into();
    }
    study.figure("median latency", "ms", percentile(&latencies, 50.0));
    let wait = format!(
        ", commit wait {} ms",
        cell(study.figure("mean commit wait", "ms", outcome.commit_wait_ms), 1)
    );
    let kinds =
        [(false, "Writes", &wait[..]), (true, "Reads", "")].map(|(only_reads, name, more)| {
            let own = outcome
                .journal
                .entries
                .iter()
                .filter(|it| it.failure.is_none() && it.only_reads == only_reads);
            let all = Some(Vec::from_iter(own.map(|it| it.latency_ns as f64 / MS as f64)))
                .filter(|all| !all.is_empty())?;
            let median = study.figure(
                format!("median latency of {}", name.to_lowercase()),
                "ms",
                percentile(&all, 50.0),
            );
            for percent in [90.0, 99.0] {
                let name = format!("{percent}th percentile latency of {}", name.to_lowercase());
                study.figure(name, "ms", percentile(&all, percent));
            }
            Some(format!(
                "{name}: median {} ms, longest {} ms{more}. ",
                cell(median, 1),
                cell(percentile(&all, 100.0), 1)
            ))
        });
    format!(
        "{}{} transactions/s.",
        String::from_iter(kinds.into_iter().flatten()),
        cell(throughput, 1)
    )
}

fn regions(study: &mut Report, scenario: &Scenario, outcome: &Outcome) {
    let regions = Vec::from_iter(scenario.all(Role::Client).map(|(_, client)| client.region));
    let mut latencies: BTreeMap<usize, Vec<f64>> = BTreeMap::new();
    for sample in outcome.journal.timings.values().flat_map(|timing| &timing.samples) {
        latencies.entry(regions[sample.client as usize - 1]).or_default().push(sample.latency_ms);
    }
    let mut table = Table::new(
        "Latency by region",
        &["clients in", "successes", "mean latency (ms)", "median latency (ms)"],
    );
    for (region, values) in latencies {
        let name = &scenario.network.regions[region];
        table.row(vec![
            name.clone(),
            values.len().to_string(),
            cell(study.figure(format!("mean latency in {name}"), "ms", mean(&values)), 2),
            cell(
                study.figure(format!("median latency in {name}"), "ms", percentile(&values, 50.0)),
                2,
            ),
        ]);
    }
    if !table.rows.is_empty() {
        study.tabulate(table);
    }
}

fn seconds(ns: i64) -> f64 {
    ns as f64 / SECOND as f64
}

/// A time with its unit.
pub fn time(ns: i64) -> String {
    if ns < SECOND {
        format!("{} ms", cell(ns as f64 / MS as f64, 0))
    } else if ns > 3_600 * SECOND {
        format!("{} h", cell(seconds(ns) / 3_600.0, 2))
    } else {
        format!("{} s", cell(seconds(ns), 2))
    }
}

/// The verdicts on several runs: for each topic, that of the worst run.
pub fn of_runs(runs: &[&Report]) -> Vec<Verdict> {
    let is_fleet = runs.iter().all(|run| run.value("anomalies").is_none());
    let worst = |(topic, figure): (usize, &str)| {
        let sign = if figure == FIRST_LOSS { -1.0 } else { 1.0 };
        let rank = |run: &Report| {
            (run.verdicts.get(topic).map(|it| it.grade), run.value(figure).map(|it| sign * it))
        };
        let worst =
            runs.iter().reduce(|worst, run| if rank(run) > rank(worst) { run } else { worst })?;
        let verdict = worst.verdicts.get(topic)?;
        let alike = runs.iter().filter(|run| rank(run).0 == Some(verdict.grade)).count();
        let which = match verdict.grade {
            Grade::Neutral if is_fleet => "In the run with the widest ε.".into(),
            Grade::Neutral => "In the slowest run.".into(),
            Grade::Good => "In every run. One of them:".into(),
            Grade::Doubtful | Grade::Bad => {
                format!("In {alike} of {} runs. The worst, `{}`:", runs.len(), worst.command)
            }
        };
        Some(Verdict { text: format!("{which} {}", verdict.text), ..*verdict })
    };
    // The median of all transactions is often that of a read, which hides commit wait.
    let of_writes = "median latency of writes";
    let cost = if runs.iter().any(|run| run.value(of_writes).is_some()) {
        of_writes
    } else {
        "median latency"
    };
    let of_fleet = ["error beyond the bound", FIRST_LOSS, "mean ε"];
    let figures = if is_fleet { of_fleet } else { ["anomalies", "outage", cost] };
    figures.into_iter().enumerate().filter_map(worst).collect()
}

#[cfg(test)]
mod tests {
    use super::Grade::{Bad, Doubtful, Good};
    use crate::{Question, Silent};

    #[test]
    fn harm_is_never_green_although_it_is_expected() {
        for (text, grades, outage_s) in [
            ("", [Good, Good], 0.0),
            ("workload.pause = '1s'", [Good, Good], 0.0),
            (
                "workload = { name = 'hot-row', clients = 20 }\nnetwork.distance = '20ms'",
                [Good, Good],
                0.0,
            ),
            (
                "cluster.leaders = 1\nevents = [{ at = '1s', crash = 'n3' }]\nworkload.name = 'writes'",
                [Good, Good],
                0.0,
            ),
            ("events = [{ at = '1s', crash = 'all' }]", [Good, Bad], 3.0),
            (
                "network.preset = 'three-continents'\nevents = [{ at = '1s', crash = 'leader' }]
                 cluster = { servers = ['us', 'us', 'us'], lease = '600ms' }
                 workload = { name = 'writes', clients = ['us'] }",
                [Good, Bad],
                0.0,
            ),
            (
                "workload.name = 'writes'\nclocks.all = { poll = '30s', applied_drift = '10000ppm' }",
                [Good, Good],
                0.0,
            ),
            (
                "invariants = [{ sql = 'SELECT id > 0 FROM t' }]\n[workload]
                 setup = 'CREATE TABLE t (id INT PRIMARY KEY)'
                 script = [{ client = 'c1', sql = 'SELECT COUNT(*) FROM t' }]",
                [Doubtful, Good],
                0.0,
            ),
            ("clocks.n1.offset = '5ms'", [Doubtful, Good], 0.0),
            ("clocks.n1.offset = '20ms'", [Bad, Good], 0.0),
            ("events = [{ at = '1s', crash = 'leader' }]", [Good, Bad], 2.0),
            (
                "events = [{ at = '1s', partition = 'c1', for = '1s' }]\nworkload = { name = 'writes', clients = 6 }",
                [Good, Bad],
                1.0,
            ),
        ] {
            let study = Question::text("", &format!("duration = '4s'\n{text}"))
                .answer(0, &[], &Silent)
                .unwrap();
            let found = (
                [0, 1].map(|topic| study.verdicts[topic].grade),
                study.value("outage").unwrap().round(),
            );
            assert_eq!(found, (grades, outage_s), "{text}: {:?}", study.verdicts);
            assert!(study.holds(), "{text}");
        }
    }
}
