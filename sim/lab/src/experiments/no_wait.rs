//! Shows why commit wait is needed: without it, external consistency is violated although the
//! clocks are correct.

use super::support::relay::{self, Race, Track};
use super::support::stage::{Stage, in_turn, steady};
use super::support::story::{self, Story};
use super::support::sweep::{failed, seed_of, sweep};
use super::support::{mean, ms_ns, ms_us, per_thousand};
use crate::report::{Axis, Chart, Report, Style, Table, number};
use crate::timeline::Exhibit;
use crate::{Experiment, LabError, Parameter, Progress, Setup};
use parking_lot::Mutex;
use sim::checkers::{external_consistency, snapshot};
use sim::history::Violation;
use sim::options::Options;
use sim::run::guarded;
use std::sync::Arc;
use truetime::providers::Skew;

/// The values of ε to test, as fractions of the largest one.
const STEPS: [f64; 8] = [0.0, 0.1, 0.2, 0.3, 0.4, 0.6, 0.8, 1.0];

/// The three nodes' clock errors, as fractions of ε. All are within their bound.
const OFFSETS: [f64; 3] = [0.9, 0.0, -0.9];

const PARAMETERS: &[Parameter] = &[
    Parameter::measure(
        "epsilon_max",
        "ms",
        10.0,
        (1.0, 100.0),
        "the largest half-width of a clock",
    ),
    Parameter::measure("delay", "ms", 0.2, (0.01, 20.0), "one-way delay of every message"),
    Parameter::count(
        "transactions",
        "",
        2_000,
        (100, 100_000),
        "transactions at each ε, with and without the wait",
    ),
];

/// The experiment that runs transactions without commit wait.
pub struct NoWait;

/// The configuration of one world.
#[derive(Clone, Copy, Debug)]
pub struct Point {
    /// The half-width of every clock's interval, in milliseconds.
    pub epsilon_ms: f64,
    /// The one-way delay of every message, in milliseconds.
    pub delay_ms: f64,
    /// The number of transactions.
    pub transactions: u64,
    /// Whether a commit waits until its timestamp has passed (X8).
    pub wait: bool,
    /// The seed of the world.
    pub seed: u64,
}

/// The result of one world.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// Committed transactions and reads.
    pub transactions: u64,
    /// Transactions whose timestamps violate external consistency.
    pub violations: u64,
    /// The mean commit latency, in milliseconds.
    pub commit_ms: f64,
    /// The number of leader changes after the clients started.
    pub leader_changes: u64,
    /// The events behind the first violation.
    pub story: Option<Story>,
}

/// Runs chains of clients (relays) over three groups with different leaders. In each relay, a
/// client starts after the previous one has finished.
///
/// # Errors
/// Fails if a violation occurs even though commit wait is on, or if the relays do not finish.
pub fn measure(point: Point) -> Result<Outcome, Violation> {
    Ok(observe(point)?.0)
}

/// Like [`measure`], with an exhibit of the violation that the outcome describes.
fn observe(point: Point) -> Result<(Outcome, Option<Exhibit>), Violation> {
    let epsilon_ns = ms_ns(point.epsilon_ms);
    let delay_us = ms_us(point.delay_ms);
    let options = Options {
        groups: 3,
        epsilon_us: ms_us(point.epsilon_ms),
        latency_us: (delay_us, delay_us),
        client_latency_us: (delay_us, delay_us),
        ..Options::quiet()
    };
    let off = |part: f64| (part * epsilon_ns as f64) as i64;
    let clocks: Vec<Skew> = OFFSETS.iter().map(|part| steady(off(*part), epsilon_ns)).collect();
    let leaders = in_turn(options.groups, options.nodes);
    let mut stage = Stage::open(point.seed, options, &clocks, &leaders)?;
    stage.world.hashes_trace = false;
    if !point.wait {
        stage.world.collect_violations();
        stage.world.start_recording();
        for node in stage.world.nodes() {
            stage.world.skew(node).set(|skew| skew.hasty = true);
        }
    }
    let changes = stage.world.tally().leader_changes;
    let race = Race { relays: 4, ..Race::default() };
    let race = Race { transactions: point.transactions.div_ceil(4), ..race };
    let track = Arc::new(Mutex::new(Track::default()));
    relay::start(&mut stage, point.seed, race, &track);
    if !stage.world.run(3_600_000_000)? {
        return Err(Violation::new("progress", "P8", "the relays did not end"));
    }
    let track = track.lock();
    if point.wait {
        snapshot::check(&track.history)?;
    }
    let disorders = external_consistency::disorders(&track.history);
    let outcome = Outcome {
        transactions: track.done(),
        violations: disorders.len() as u64,
        commit_ms: mean(&track.commit_ms()),
        leader_changes: stage.world.tally().leader_changes - changes,
        story: story::first(&track, &stage.world),
    };
    Ok((outcome, story::exhibit(&track, &mut stage.world, Some(epsilon_ns))))
}

impl Experiment for NoWait {
    fn name(&self) -> &'static str {
        "no-wait"
    }

    fn question(&self) -> &'static str {
        "What is commit wait for: what happens without it, although all clocks are correct?"
    }

    fn parameters(&self) -> &'static [Parameter] {
        PARAMETERS
    }

    fn run(&self, setup: &Setup, progress: &dyn Progress) -> Result<Report, LabError> {
        let mut points = Vec::new();
        for wait in [true, false] {
            for step in STEPS {
                points.push(Point {
                    epsilon_ms: step * setup.get("epsilon_max"),
                    delay_ms: setup.get("delay"),
                    transactions: setup.count("transactions"),
                    wait,
                    seed: seed_of(setup.seed(), points.len() as u64),
                });
            }
        }
        progress.begin(points.len() as u64);
        let observed =
            sweep(&points, progress, |point| guarded(|| observe(*point)).map_err(failed))?;
        let (outcomes, exhibits): (Vec<_>, Vec<_>) = observed.into_iter().unzip();
        let measured: Vec<(Point, Outcome)> = points.into_iter().zip(outcomes).collect();
        Ok(self.report(setup, &measured, &exhibits))
    }
}

impl NoWait {
    fn report(
        &self,
        setup: &Setup,
        measured: &[(Point, Outcome)],
        exhibits: &[Option<Exhibit>],
    ) -> Report {
        let mut report = Report::new(self, "Commit wait off", setup);
        let of = |wait: bool| measured.iter().filter(move |(point, _)| point.wait == wait);
        let sums = |wait: bool| {
            of(wait).fold((0, 0), |(done, bad), (_, outcome)| {
                (done + outcome.transactions, bad + outcome.violations)
            })
        };
        let ((waited, waited_bad), (hasty, hasty_bad)) = (sums(true), sums(false));
        let rate = |(point, outcome): &(Point, Outcome)| {
            (point.epsilon_ms, per_thousand(outcome.violations, outcome.transactions))
        };
        let latency = |(point, outcome): &(Point, Outcome)| (point.epsilon_ms, outcome.commit_ms);
        let epsilon = || Axis::new("ε", "ms");
        report.draw(
            Chart::new("Violations", epsilon(), Axis::new("violations per 1,000 transactions", ""))
                .caption(
                    "Out of order: acknowledged before another began, but with a higher timestamp.",
                )
                .series("without the wait", Style::Line, of(false).map(rate).collect())
                .series("with it", Style::Line, of(true).map(rate).collect()),
        );
        report.draw(
            Chart::new("Commit latency", epsilon(), Axis::new("mean commit latency", "ms"))
                .caption("What the wait costs.")
                .series("without the wait", Style::Line, of(false).map(latency).collect())
                .series("with it", Style::Line, of(true).map(latency).collect()),
        );
        let columns =
            ["ε (ms)", "commits wait", "transactions", "violations", "per 1,000", "commit (ms)"];
        let mut table = Table::new("External consistency", &columns);
        for (point, outcome) in measured {
            table.row(vec![
                format!("{:.1}", point.epsilon_ms),
                if point.wait { "yes" } else { "no" }.into(),
                outcome.transactions.to_string(),
                outcome.violations.to_string(),
                format!("{:.1}", per_thousand(outcome.violations, outcome.transactions)),
                format!("{:.2}", outcome.commit_ms),
            ]);
        }
        report.tabulate(table);
        report.figure("violations without commit wait", "", hasty_bad as f64);
        report.figure("violations with commit wait", "", waited_bad as f64);
        let lesson = match hasty_bad {
            0 => "Here the messages take longer than the clocks differ",
            _ => "Correct clocks alone do not order transactions",
        };
        report.summarize(format!(
            "{lesson}: without commit wait {} of {} \
             transactions are out of order, with it {waited_bad} of {}.",
            number(hasty_bad as f64, 0),
            number(hasty as f64, 0),
            number(waited as f64, 0)
        ));
        let none = format!("{waited_bad} of {} transactions", number(waited as f64, 0));
        report.find("violations with commit wait", none, "none", waited_bad == 0);
        // A violation is possible only if two clocks differ by more than the gap between
        // consecutive commit timestamps. The clocks differ by up to 1.8 ε. The gap is four message
        // delays: two for replication, one for the acknowledgement, and one for the next client's
        // request.
        let clocks_ms = (OFFSETS[0] - OFFSETS[2]) * setup.get("epsilon_max");
        let possible = clocks_ms > 1.2 * (4.0 * setup.get("delay") + 0.1);
        let some =
            format!("{} of {} transactions", number(hasty_bad as f64, 0), number(hasty as f64, 0));
        let expected =
            if possible { "some" } else { "any: messages take about as long as clocks differ" };
        report.find("violations without commit wait", some, expected, hasty_bad > 0 || !possible);
        let still: u64 = measured.iter().map(|(_, outcome)| outcome.leader_changes).sum();
        report.find("changes of leaders meanwhile", still.to_string(), "none", still == 0);
        let (_, largest) = of(false).next_back().map_or((0.0, 0.0), rate);
        let (_, smallest) = of(false).next().map_or((0.0, 0.0), rate);
        report.find(
            "violations without the wait at the largest ε, and at none",
            format!("{largest:.0} and {smallest:.0} of 1,000"),
            format!(
                "{}, and none: clocks that agree need no wait",
                if possible { "some" } else { "any" }
            ),
            (largest > 0.0 || !possible) && smallest == 0.0,
        );
        report.note(
            "Three groups have different leaders, with clocks that are 0.9 ε ahead, exact, and 0.9 \
             ε behind: all within their bound. Relays of clients write one row after the other, \
             each in a random group. Each write begins when the previous one has been \
             acknowledged. Two of ten transactions are strong reads of the relay's rows.",
        );
        report.note(
            "The servers are the same in both cases. Without the wait, clocks report their latest \
             time as the earliest too: timestamps are chosen as before, but after(s) holds as soon \
             as s is chosen. A write becomes visible when it is replicated, while other leaders \
             may assign lower timestamps for up to twice ε.",
        );
        let told = measured.iter().zip(exhibits);
        let told =
            told.filter_map(|((point, o), exhibit)| Some((point, o.story.as_ref()?, exhibit)));
        if let Some((point, story, exhibit)) = told.min_by_key(|(_, story, _)| !story.is_plain) {
            if let Some(mut exhibit) = exhibit.clone() {
                let remark = " Without the wait, a server acts as if its interval were only \
                                    its latest time.";
                exhibit.pictures[0].caption += remark;
                exhibit.timeline.moments[0].caption += remark;
                report.exhibits.push(exhibit);
            }
            let title = format!("A violation without the wait, at ε = {:.1} ms", point.epsilon_ms);
            report.tell(title, story.lines.clone());
        }
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Silent;

    #[test]
    fn honest_clocks_keep_ten_thousand_transactions_in_order_but_only_if_commits_wait() {
        let setup = Setup::new(PARAMETERS, 1, &[]).unwrap();
        let report = NoWait.run(&setup, &Silent).unwrap();
        assert!(report.holds(), "{:#?}", report.findings);
        let waited = report.tables[0].rows.iter().filter(|row| row[1] == "yes");
        let done: u64 = waited.clone().map(|row| row[2].parse::<u64>().unwrap()).sum();
        assert!(done >= 10_000, "{done} transactions");
        assert!(waited.clone().all(|row| row[3] == "0"));
        let story = report.history.unwrap().lines;
        assert!(story.iter().any(|line| line.contains("acknowledges T1")), "{story:#?}");
        assert!(story.iter().any(|line| line.contains("begins T2")), "{story:#?}");
    }
}
