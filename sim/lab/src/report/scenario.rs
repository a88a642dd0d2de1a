//! The report of a scenario. Every part is derived from one [`Outcome`].

use super::clocks::{self, Span};
use crate::Report;
use crate::report::{Style, Table, number};
use crate::run::{ClockCourse, Outcome};
use crate::scenario::{MS, Mix, Ordering, SECOND, Scenario};
use crate::statistics::{mean, percentile};
use crate::study::GROWTH_OF_EPSILON;
use history::Anomaly;

pub const NAME: &str = "scenario";
pub const QUESTION: &str = "What do clients see, and what do they pay, with these clocks?";

/// The chart of latencies, and its series of failed transactions.
pub const LATENCY: &str = "Latency";
const FAILED: &str = "failed";

/// Formats a measured value, or a dash if there is none.
pub fn cell(value: f64, decimals: usize) -> String {
    if value.is_finite() { number(value, decimals) } else { "–".into() }
}

/// The mean, or NaN if there are no values.
pub fn average(values: &[f64]) -> f64 {
    if values.is_empty() { f64::NAN } else { mean(values) }
}

/// A study without any results.
pub fn blank(
    name: &'static str,
    question: &'static str,
    title: &str,
    seed: u64,
    command: String,
) -> Report {
    Report {
        name,
        title: title.into(),
        question,
        summary: String::new(),
        seed,
        parameters: Vec::new(),
        findings: Vec::new(),
        charts: Vec::new(),
        tables: Vec::new(),
        notes: Vec::new(),
        history: None,
        command,
        figures: Vec::new(),
        exhibits: Vec::new(),
        verdicts: Vec::new(),
        has_worked: false,
        scenario: None,
        scale: crate::study::Scale::Linear,
        defences: None,
        unfolded: usize::MAX,
    }
}

pub fn study(scenario: &Scenario, outcome: &Outcome, seed: u64, command: String) -> Report {
    let mut study = blank(NAME, QUESTION, &scenario.title, seed, command);
    study.figure("anomalies", "", outcome.all_anomalies() as f64);
    study.figure("stale reads", "", outcome.count(Anomaly::StaleRead) as f64);
    study.figure("causal reverses", "", outcome.count(Anomaly::CausalReverse) as f64);
    study.has_worked = outcome.breakdown.is_none()
        && outcome.done() > 0
        && outcome.journal.timings.values().all(|timing| !timing.samples.is_empty());
    study.summarize(headline(scenario, outcome));
    findings(&mut study, scenario, outcome);
    invariants(&mut study, scenario, outcome);
    steps(&mut study, scenario, outcome);
    let anomalies = Vec::from_iter(outcome.anomalies.values().flatten().copied());
    clocks::add(&mut study, &Span::of(scenario, &outcome.events), &outcome.clocks, &anomalies);
    clocks::add_masters(&mut study, &Span::of(scenario, &outcome.events), &outcome.masters);
    transactions(&mut study, scenario, outcome);
    outages(&mut study, outcome);
    schema_changes(&mut study, scenario, outcome);
    groups(&mut study, scenario);
    super::verdicts::add(&mut study, scenario, outcome);
    study.exhibits.push(outcome.exhibit.abridged());
    study.exhibits[0].timeline.caption = study.summary.clone();
    study.defences = Some(defences(scenario));
    if let Some((story, cycle)) = outcome.stories.first() {
        study.tell(
            "One of the anomalies",
            format!("{}: {}\n{cycle}", story.anomaly, story.why)
                .lines()
                .map(String::from)
                .collect(),
        );
    }
    study.notes.extend(scenario.remarks.iter().cloned());
    if let late @ 1.. = scenario.events.len() - outcome.events.len() {
        study.note(format!("The workload ended before {late} of the events, which had no effect."));
    }
    for event in &outcome.events {
        let at_s = cell(event.during.start as f64 / SECOND as f64, 3);
        study.notes.extend(
            event
                .leader_of
                .map(|group| format!("At {at_s} s, {group} had no leader, so the event hit none.")),
        );
    }
    if wrong_clock(scenario, outcome).is_some() && outcome.all_anomalies() == 0 {
        study.note(
            "A clock beyond its bound allows anomalies, but need not cause one. Its excess must be \
             more than the time between two transactions, plus the part of ε that the other \
             clock does not use.",
        );
    }
    if !scenario.has_cluster_time
        && scenario.machines.iter().any(|machine| machine.clock.epsilon_ns.is_none())
    {
        study.note(GROWTH_OF_EPSILON);
    }
    study.note(explanation(scenario.ordering));
    study
}

/// Says which defences against wrong clocks a run has had.
fn defences(scenario: &Scenario) -> String {
    let checks_rates = scenario.has_cluster_time
        || scenario.machines.iter().any(|it| it.clock.poll_ns.is_some() && it.clock.evict);
    let [waits, compares, checks] =
        [scenario.has_commit_wait, scenario.compares_clocks, checks_rates]
            .map(|is_on| if is_on { "on" } else { "off" });
    format!(
        "Defences: commit wait {waits}, comparison of the servers' clocks {compares}, check of the oscillators {checks}."
    )
}

/// What an ordering promises.
pub fn promise(ordering: Ordering) -> &'static str {
    match ordering {
        Ordering::TrueTime | Ordering::Oracle => "no anomaly",
        Ordering::Hybrid => "consistent snapshots, no stale read",
        Ordering::Plain => "consistent snapshots",
    }
}

fn promised(scenario: &Scenario) -> &'static str {
    if scenario.permits(Anomaly::StaleRead) {
        promise(Ordering::Plain)
    } else if scenario.permits(Anomaly::WriteSkew) {
        "no anomaly but write skew"
    } else {
        promise(scenario.ordering)
    }
}

/// How an ordering works here, and how it differs from the database that is known for it.
pub fn explanation(ordering: Ordering) -> &'static str {
    match ordering {
        Ordering::TrueTime => {
            "TrueTime is the production code. A commit takes the latest time of its leader's \
             interval, and is answered when that time has passed. A read from a fast clock makes \
             the next write of its group wait longer."
        }
        Ordering::Hybrid => {
            "With hybrid logical clocks, every message carries its sender's time, and no commit \
             waits. A read that finds a version up to 2ε above its timestamp begins again there. \
             Unlike in CockroachDB, transactions that write lock what they read, and so never \
             restart for uncertainty. A reader repeats its reads instead of refreshing them, the \
             logical counter shares the microsecond, and a node with a wrong clock does not stop."
        }
        Ordering::Oracle => {
            "With a timestamp oracle, every transaction first asks one service for the time, and \
             its leader commits above that. Unlike in TiDB, a writer asks once and not twice, and \
             locks what it reads. The oracle has no batches, no limit and no failures, and leases \
             run on exact timers."
        }
        Ordering::Plain => {
            "With plain clocks, every machine trusts its own time, and there is no commit wait. A \
             server still delays a read or a commit from a faster clock until its own clock has \
             caught up, which keeps snapshots consistent."
        }
    }
}

/// The worst clock, if it left its bound and the ordering relies on it.
pub fn wrong_clock<'o>(scenario: &Scenario, outcome: &'o Outcome) -> Option<&'o ClockCourse> {
    outcome
        .clocks
        .first()
        .filter(|clock| clock.miss_ms > 0.0 && scenario.ordering != Ordering::Oracle)
}

/// The anomalies by name, such as `stale read: 2, causal reverse: 1`.
pub fn anomalies(outcome: &Outcome) -> String {
    let counts =
        outcome.anomalies.iter().map(|(anomaly, cases)| format!("{anomaly}: {}", cases.len()));
    if outcome.anomalies.is_empty() { "none".into() } else { counts.collect::<Vec<_>>().join(", ") }
}

fn headline(scenario: &Scenario, outcome: &Outcome) -> String {
    let mut sentences =
        Vec::from_iter(outcome.breakdown.iter().map(|why| format!("The run ended early: {why}.")));
    if outcome.clocks.is_empty() {
        return sentences.concat();
    }
    let done = number(outcome.done() as f64, 0);
    let is_hasty = scenario.ordering == Ordering::TrueTime && !scenario.has_commit_wait;
    let ordering = if is_hasty { "commit wait off" } else { scenario.ordering.title() };
    sentences.push(match outcome.all_anomalies() {
        0 => format!("No anomaly in {done} transactions with {ordering}."),
        some => format!(
            "Anomalies in {} of {done} transactions with {ordering} ({}).",
            number(some as f64, 0),
            anomalies(outcome)
        ),
    });
    let checks = scenario.invariants.iter().zip(&outcome.journal.invariants);
    let broken = checks.filter(|(_, checked)| !checked.broken_ns.is_empty());
    sentences.extend(broken.map(|(invariant, _)| format!("“{}” is broken.", invariant.name)));
    let wrong = outcome.clocks.iter().filter(|clock| clock.miss_ms > 0.0).count();
    sentences.push(match wrong_clock(scenario, outcome) {
        // True time is the highest `earliest`, so a fast clock makes a right one miss it.
        Some(clock) if scenario.has_cluster_time => {
            format!("Two clocks contradicted each other, by up to {} ms.", cell(clock.miss_ms, 3))
        }
        Some(clock) if wrong > 1 => format!(
            "{wrong} of {} clocks exceeded their bound, by up to {} ms.",
            outcome.clocks.len(),
            cell(clock.miss_ms, 3)
        ),
        Some(clock) => format!(
            "The clock of {} exceeded its bound by up to {} ms.",
            clock.name,
            cell(clock.miss_ms, 3)
        ),
        None if scenario.ordering == Ordering::Oracle => {
            "The machines' clocks play no part.".into()
        }
        None => "No server or client exceeded its bound.".into(),
    });
    sentences.extend(clocks::troubles(&outcome.clocks, &outcome.masters));
    sentences.extend(outcome.jumps.iter().map(|(at_ns, by_ns)| {
        let [at, by] = [*at_ns, *by_ns].map(super::verdicts::time);
        format!("At {at}, cluster time jumped forward by {by}.")
    }));
    sentences.extend(clocks::eviction(&outcome.clocks));
    let longest_ns = outcome.outages.iter().map(|outage| outage.end - outage.start).max();
    sentences
        .extend(longest_ns.map(|ns| format!("An outage lasted {}.", super::verdicts::time(ns))));
    if outcome.failed() > 0 {
        sentences.push(format!("Failed transactions: {}.", number(outcome.failed() as f64, 0)));
    }
    if failed_probes(outcome) > 0 {
        sentences.push(format!("Failed probes of a schema change: {}.", failed_probes(outcome)));
    }
    sentences.join(" ")
}

fn failed_probes(outcome: &Outcome) -> usize {
    outcome.journal.schema_changes.iter().map(|change| change.failed_probes).sum()
}

fn findings(study: &mut Report, scenario: &Scenario, outcome: &Outcome) {
    let is_wrong = wrong_clock(scenario, outcome).is_some();
    let expected = |promised| if is_wrong { "any: a clock exceeded its bound" } else { promised };
    study.find(
        "anomalies",
        anomalies(outcome),
        expected(promised(scenario)),
        is_wrong || outcome.keeps_promise(),
    );
    // A script may show a transaction that fails.
    let is_script = matches!(scenario.workload.mix, Mix::Steps(_));
    let all_work =
        is_script || outcome.journal.timings.values().all(|timing| !timing.samples.is_empty());
    study.find(
        "transactions that succeeded",
        number(outcome.done() as f64, 0),
        if is_script { "some" } else { "some of each kind" },
        outcome.done() > 0 && all_work,
    );
    if outcome.has_torn_read {
        study.find(
            "reads that differ from the state at their timestamp",
            "some",
            expected("none"),
            is_wrong,
        );
    }
    match &outcome.journal.index_differences {
        Some(Ok(count)) => {
            study.find(
                "index entries that differ from their table",
                count.to_string(),
                expected("none"),
                is_wrong || *count == 0,
            );
        }
        Some(Err(error)) => {
            study.note(format!("The indexes could not be checked at the end: {error}."))
        }
        None => {}
    }
    if outcome.breakdown.is_some() {
        study.find("the run", "ended early", "reaches its end", false);
    }
}

fn invariants(study: &mut Report, scenario: &Scenario, outcome: &Outcome) {
    let excuse = match wrong_clock(scenario, outcome) {
        Some(_) => Some("any: a clock exceeded its bound"),
        None => scenario.permits(Anomaly::WriteSkew).then_some("any: snapshot isolation"),
    };
    for (invariant, checked) in scenario.invariants.iter().zip(&outcome.journal.invariants) {
        // Nothing excuses the set-up.
        let excuse = excuse.filter(|_| checked.broken_ns.iter().all(|at_ns| at_ns.abs() >= 1_000));
        let what = format!("states that break “{}”", invariant.name);
        let broken = study.figure(&what, "", checked.broken_ns.len() as f64);
        let holds = checked.read > 0 && (broken == 0.0 || excuse.is_some());
        study.find(what, format!("{broken} of {}", checked.read), excuse.unwrap_or("none"), holds);
        if checked.read < checked.states {
            let why = checked.error.as_deref().unwrap_or("they are an even sample");
            study.note(format!(
                "“{}” was checked in {} of {} states: {why}.",
                invariant.name, checked.read, checked.states
            ));
        }
    }
}

fn steps(study: &mut Report, scenario: &Scenario, outcome: &Outcome) {
    let Mix::Steps(steps) = &scenario.workload.mix else { return };
    let mut table =
        Table::new("Steps", &["step", "client", "does", "from (ms)", "to (ms)", "result"]);
    for (position, (during, result)) in &outcome.journal.steps {
        let [from, to] = [during.start, during.end].map(|ns| cell(ns as f64 / MS as f64, 2));
        let step = &steps[*position];
        table.row(vec![
            (position + 1).to_string(),
            format!("c{}", step.client),
            step.action.to_string(),
            from,
            to,
            result.clone(),
        ]);
    }
    study.tabulate(table);
}

fn outages(study: &mut Report, outcome: &Outcome) {
    let mut table = Table::new("Outages", &["from (s)", "lasts (s)", "cause"]);
    for (outage, cause) in outcome.outages.iter().zip(&outcome.causes) {
        let [from, length] = [outage.start, outage.end - outage.start];
        let seconds = |ns: i64| cell(ns as f64 / SECOND as f64, 3);
        table.row(vec![seconds(from), seconds(length), cause.clone()]);
    }
    if !table.rows.is_empty() {
        study.tabulate(table);
    }
}

fn transactions(study: &mut Report, scenario: &Scenario, outcome: &Outcome) {
    if outcome.journal.timings.is_empty() {
        return;
    }
    let mut chart = Span::of(scenario, &outcome.events)
        .chart(LATENCY, "latency")
        .caption("One point for each transaction, at its end.");
    let columns = [
        "transaction",
        "done",
        "failed",
        "mean (ms)",
        "median (ms)",
        "99th percentile (ms)",
        "longest (ms)",
    ];
    let mut table = Table::new("Transactions", &columns);
    for (name, timing) in &outcome.journal.timings {
        // No name ends with a space, so the series stay distinct.
        chart = chart.series(
            if name == FAILED { format!("{name} ") } else { name.clone() },
            Style::Points,
            timing.samples.iter().map(|it| (it.ended_s, it.latency_ms)).collect(),
        );
        let latencies = timing.latencies_ms();
        let mean_ms = study.figure(format!("mean latency of {name}"), "ms", average(&latencies));
        let mut row = vec![
            name.clone(),
            latencies.len().to_string(),
            timing.failures.to_string(),
            cell(mean_ms, 2),
        ];
        row.extend([50.0, 99.0, 100.0].map(|percent| cell(percentile(&latencies, percent), 2)));
        table.row(row);
        if let Some(error) = &timing.first_error {
            study.note(format!("The first failure of “{name}”: {error}"));
        }
    }
    let failed = outcome.journal.entries.iter().filter(|entry| entry.failure.is_some());
    let failed =
        failed.map(|it| (it.during.end as f64 / SECOND as f64, it.latency_ns as f64 / MS as f64));
    if outcome.failed() > 0 {
        chart = chart.series(FAILED, Style::Points, failed.collect());
    }
    study.draw(chart);
    study.tabulate(table);
    let totals = [
        ("transactions", outcome.done() as f64, 0),
        ("changes of leaders", outcome.leader_changes as f64, 0),
        ("failed transactions", outcome.failed() as f64, 0),
        ("retries after an abort", outcome.journal.retries as f64, 0),
        ("uncertainty restarts", outcome.journal.restarts as f64, 0),
        ("messages per transaction", outcome.messages_per_transaction(), 1),
    ];
    let mut table = Table::new("Totals", &totals.map(|(name, ..)| name));
    table.row(
        totals.map(|(name, value, decimals)| cell(study.figure(name, "", value), decimals)).into(),
    );
    study.tabulate(table);
}

fn schema_changes(study: &mut Report, scenario: &Scenario, outcome: &Outcome) {
    let mut table =
        Table::new("Schema changes", &["at (s)", "took (ms)", "done", "failed probes", "error"]);
    for change in &outcome.journal.schema_changes {
        table.row(vec![
            cell(change.at_ns as f64 / SECOND as f64, 3),
            cell(change.took_ms, 0),
            if change.is_done { "yes" } else { "no" }.into(),
            change.failed_probes.to_string(),
            change.error.clone().unwrap_or("–".into()),
        ]);
    }
    if !table.rows.is_empty() {
        let failed = outcome.journal.schema_changes.iter().filter(|change| !change.is_done).count();
        study.find("schema changes that failed", failed.to_string(), "none", failed == 0);
        let excuse = if wrong_clock(scenario, outcome).is_some() {
            Some("any: a clock exceeded its bound")
        } else {
            let has_faults = scenario.events.len() > outcome.journal.schema_changes.len();
            has_faults.then_some("any: the scenario has faults")
        };
        let probes = failed_probes(outcome);
        let holds = probes == 0 || excuse.is_some();
        study.find("probes that failed", probes.to_string(), excuse.unwrap_or("none"), holds);
        study.tabulate(table);
    }
}

fn groups(study: &mut Report, scenario: &Scenario) {
    let mut table = Table::new("Groups at the start", &["group", "leader", "followers"]);
    for (number, group) in (1..).zip(&scenario.groups) {
        let servers = group.iter().map(|server| &scenario.machines[*server]);
        let names: Vec<String> =
            servers.map(|it| format!("{it} ({})", scenario.network.regions[it.region])).collect();
        table.row(vec![format!("g{number}"), names[0].clone(), names[1..].join(", ")]);
    }
    study.tabulate(table);
}
