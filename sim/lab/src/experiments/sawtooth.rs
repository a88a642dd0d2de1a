//! How ε changes between polls and while no master answers.

use super::support::sweep::{failed, seed_of};
use super::support::{as_ms, mean, ms_ns};
use crate::report::{Axis, Chart, Report, Style, Table, number};
use crate::statistics::highest;
use crate::study::GROWTH_OF_EPSILON;
use crate::{Experiment, LabError, Parameter, Progress, Setup};
use proto::NodeId;
use sim::history::Violation;
use sim::options::Options;
use sim::run::guarded;
use sim::timekeeping::{Master, Timekeeping};
use sim::world::World;
use std::ops::RangeInclusive;
use truetime::daemon::DaemonConfig;
use truetime::providers::Drift;
use truetime::{Status, Timestamp};

/// The interval between clock readings, in milliseconds.
const LOOK_MS: u64 = 50;

/// How long the daemon takes to learn its oscillator's rate accurately, in poll intervals. The
/// daemon polls more often at first.
const WARM_UP_POLLS: f64 = 8.0;

/// The number of polls observed before all masters go down.
const PEACE_POLLS: f64 = 6.0;

/// The number of polls observed after the masters come back.
const AFTER_POLLS: f64 = 2.0;

/// Intervals are rounded to microseconds, so a smaller fall of ε is none.
const ROUNDING_MS: f64 = 0.002;

const NODE: NodeId = NodeId(1);

const PARAMETERS: &[Parameter] = &[
    Parameter::measure("poll", "s", 30.0, (5.0, 120.0), "interval between polls"),
    Parameter::measure(
        "applied_drift",
        "µs/s",
        200.0,
        (1.0, 1_000.0),
        "the drift that the bound allows for",
    ),
    Parameter::measure("delay", "ms", 1.0, (0.01, 20.0), "one-way delay to a master"),
    Parameter::measure(
        "real_drift",
        "µs/s",
        60.0,
        (-150.0, 150.0),
        "actual drift of the oscillator",
    ),
    Parameter::measure("outage", "s", 60.0, (0.0, 300.0), "how long no master answers"),
    Parameter::count("masters", "", 3, (1, 9), "time masters, all of them right"),
];

/// The experiment that measures ε between polls.
pub struct Sawtooth;

/// One clock reading. Its time is in seconds since the measurement started. ε and the error are in
/// milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct Look {
    /// The time of the reading.
    pub at_s: f64,
    /// The interval's half-width.
    pub epsilon_ms: f64,
    /// The distance between the interval's midpoint and absolute time.
    pub error_ms: f64,
    /// Whether the interval contained absolute time (T1).
    pub contains: bool,
    /// The status of the clock.
    pub status: Status,
}

/// The configuration of the measurement.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    /// The interval between polls, in seconds.
    pub poll_s: f64,
    /// The applied drift rate, in µs/s.
    pub applied_ppm: u32,
    /// The one-way delay to a master, in milliseconds.
    pub delay_ms: f64,
    /// The oscillator's actual drift, in µs/s.
    pub real_ppm: f64,
    /// How long the masters are down, in seconds.
    pub outage_s: f64,
    /// The number of masters. All are correct.
    pub masters: u32,
    /// The seed of the world.
    pub seed: u64,
}

impl Run {
    /// When the masters stop answering.
    pub fn lost_s(&self) -> f64 {
        PEACE_POLLS * self.poll_s
    }

    /// When the masters start answering again.
    pub fn back_s(&self) -> f64 {
        self.lost_s() + self.outage_s
    }

    /// The end of the measurement.
    pub fn end_s(&self) -> f64 {
        self.back_s() + AFTER_POLLS * self.poll_s
    }

    /// The number of clock readings.
    fn steps(&self) -> u64 {
        (self.end_s() * 1_000.0) as u64 / LOOK_MS
    }

    /// ε immediately after a poll, which is half the round-trip time.
    pub fn low_ms(&self) -> f64 {
        self.delay_ms
    }

    /// ε just before the next poll.
    pub fn high_ms(&self) -> f64 {
        self.delay_ms + self.poll_s * self.grows_ppm() / 1_000.0
    }

    /// The rate at which ε grows, in µs/s. It is the larger of the applied drift rate and the
    /// oscillator's highest possible rate (T5). The daemon measures the oscillator's rate over at
    /// least four polls, with a precision limited by the round-trip time.
    pub fn grows_ppm(&self) -> f64 {
        let unsure_ppm = self.delay_ms * 1e3 / (2.0 * self.poll_s);
        f64::from(self.applied_ppm).max(self.real_ppm.abs() + unsure_ppm)
    }

    /// The largest ε after an outage. The daemon has then forgotten most measurements of the rate,
    /// and the uncertainty of the few others adds up to two round trips.
    fn high_after_outage_ms(&self) -> f64 {
        self.high_ms().max(5.0 * self.delay_ms + self.poll_s * self.real_ppm.abs() / 1_000.0)
    }

    /// Whether the bound grows by the applied drift only.
    pub fn is_plain(&self) -> bool {
        self.grows_ppm() <= f64::from(self.applied_ppm)
    }
}

/// Repeatedly reads the clock on a node that runs a time daemon.
///
/// # Errors
/// A violation that a checker found, usually an interval that does not contain absolute time.
pub fn measure(run: Run, on_progress: &dyn Fn()) -> Result<Vec<Look>, Violation> {
    observe(run, true, on_progress)
}

/// Like [`measure`]. Without `evict`, the daemon trusts its oscillator, and the bound may be wrong.
fn observe(run: Run, evict: bool, on_progress: &dyn Fn()) -> Result<Vec<Look>, Violation> {
    let names = (1..=run.masters).map(|n| format!("m{n}")).collect();
    let poll_ns = ms_ns(run.poll_s * 1_000.0);
    let config = DaemonConfig::new(names, run.seed);
    let answer_within_ns = config.answer_within_ns.max(3 * ms_ns(run.delay_ms));
    let daemon =
        DaemonConfig { poll_ns, drift_ppm: run.applied_ppm, answer_within_ns, evict, ..config };
    let oscillator = Drift::Linear { offset_ns: 0, rate_ppm: run.real_ppm, since_ns: 0 };
    let options = Options { nodes: 1, founders: 1, ..Options::quiet() };
    let mut world = World::new(run.seed, options);
    world.allow_events(u64::MAX);
    if !evict {
        world.collect_violations();
    }
    let how = Timekeeping { daemon, delay_ns: ms_ns(run.delay_ms), oscillators: vec![oscillator] };
    world.keep_time(vec![Master::honest(); run.masters as usize], &how);
    world.run_for((WARM_UP_POLLS * run.poll_s * 1e6) as u64)?;
    let zero_ns = world.absolute_ns();
    let mut looks = Vec::new();
    for step in 0..run.steps() {
        let at_s = (step * LOOK_MS) as f64 / 1_000.0;
        let silent = (run.lost_s()..run.back_s()).contains(&at_s);
        world.masters().iter_mut().for_each(|master| master.silent = silent);
        if let Ok(reading) = world.reading(NODE) {
            let from = reading.interval.earliest();
            let to = reading.interval.latest();
            let now_ns = world.absolute_ns();
            let middle_us = (from.micros() + to.micros()) as f64 / 2.0;
            let now = Timestamp::from_micros(now_ns / 1_000);
            looks.push(Look {
                at_s: as_ms(now_ns - zero_ns) / 1_000.0,
                epsilon_ms: (to.micros() - from.micros()) as f64 / 2_000.0,
                error_ms: (middle_us / 1e3 - now_ns as f64 / 1e6).abs(),
                contains: from <= now && now <= to,
                status: reading.status,
            });
        }
        world.run_for(LOOK_MS * 1_000)?;
        if step % 100 == 0 {
            on_progress();
        }
    }
    Ok(looks)
}

/// The times at which ε falls because a poll was answered. ε falls gradually, because the `latest`
/// end of a node's intervals never goes back.
fn polls(looks: &[Look], poll_s: f64) -> Vec<f64> {
    let fell = |pair: &&[Look]| pair[1].epsilon_ms < pair[0].epsilon_ms - ROUNDING_MS;
    let mut found: Vec<f64> = Vec::new();
    for pair in looks.windows(2).filter(fell) {
        if found.last().is_none_or(|last| pair[1].at_s - last > poll_s / 2.0) {
            found.push(pair[1].at_s);
        }
    }
    found
}

impl Experiment for Sawtooth {
    fn name(&self) -> &'static str {
        "sawtooth"
    }

    fn question(&self) -> &'static str {
        "How uncertain is a clock between polls of its masters, and while they do not answer?"
    }

    fn parameters(&self) -> &'static [Parameter] {
        PARAMETERS
    }

    fn run(&self, setup: &Setup, progress: &dyn Progress) -> Result<Report, LabError> {
        let run = Run {
            poll_s: setup.get("poll"),
            applied_ppm: setup.get("applied_drift").round() as u32,
            delay_ms: setup.get("delay"),
            real_ppm: setup.get("real_drift"),
            outage_s: setup.get("outage"),
            masters: setup.count("masters") as u32,
            seed: seed_of(setup.seed(), 0),
        };
        let steps = run.steps();
        progress.begin(steps.div_ceil(100));
        if progress.stopped() {
            return Err(LabError::Stopped);
        }
        let looks = guarded(|| measure(run, &|| progress.step())).map_err(failed)?;
        if progress.stopped() {
            return Err(LabError::Stopped);
        }
        if (looks.len() as u64) < steps && run.real_ppm.abs() > f64::from(run.applied_ppm) {
            let unchecked = guarded(|| observe(run, false, &|| ())).map_err(failed)?;
            return Ok(self.eviction_report(setup, run, &looks, &unchecked));
        }
        Ok(self.report(setup, run, &looks))
    }
}

fn epsilons(looks: &[Look]) -> Vec<f64> {
    looks.iter().map(|look| look.epsilon_ms).collect()
}

fn lowest(looks: &[Look]) -> f64 {
    epsilons(looks).into_iter().fold(f64::NAN, f64::min)
}

/// Splits the readings into those before, during and after the outage. For the clock, the outage
/// lasts until its next poll is answered and ε has fallen.
fn phases(run: Run, looks: &[Look]) -> [&[Look]; 3] {
    if run.outage_s == 0.0 {
        return [looks, &[], &[]];
    }
    let from = |at_s: f64| looks.partition_point(|look| look.at_s < at_s);
    let falls =
        |index: &usize| looks[*index + 1].epsilon_ms < looks[*index].epsilon_ms - ROUNDING_MS;
    let later = from(run.back_s())..looks.len().saturating_sub(1);
    let fallen = later.skip_while(|index| !falls(index)).find(|index| !falls(index));
    let (before, after) = looks.split_at(fallen.unwrap_or(looks.len()));
    let (calm, outage) = before.split_at(from(run.lost_s()));
    [calm, outage, after]
}

/// Draws all readings, and tabulates the same readings by phase.
fn present(report: &mut Report, title: &str, run: Run, looks: &[Look]) {
    let line = |y: fn(&Look) -> f64| {
        let bounded = looks.chunk_by(|a, b| (b.at_s - a.at_s) * 1e3 < 2.0 * LOOK_MS as f64);
        let pieces = bounded.map(|piece| piece.iter().map(|look| (look.at_s, y(look))).collect());
        pieces.collect::<Vec<Vec<_>>>().join(&(f64::NAN, f64::NAN))
    };
    let mut chart =
        Chart::new(title, Axis::new("time", "s"), Axis::new("ε, and the actual error", "ms"))
            .caption("ε grows between polls and falls with each. It must stay above the error.")
            .series("ε", Style::Line, line(|look| look.epsilon_ms))
            .series("actual error", Style::Line, line(|look| look.error_ms));
    if run.outage_s > 0.0 {
        chart = chart.mark(run.lost_s(), "masters lost").mark(run.back_s(), "masters back");
    }
    report.draw(chart);
    let mut table =
        Table::new("ε (ms)", &["phase", "least", "mean", "most", "largest error", "status"]);
    let names = ["masters answer", "masters lost, until a poll is answered", "masters are back"];
    for (name, phase) in names.into_iter().zip(phases(run, looks)).filter(|(_, of)| !of.is_empty())
    {
        let error = highest(phase.iter().map(|look| look.error_ms));
        let cells = [lowest(phase), mean(&epsilons(phase)), highest(epsilons(phase)), error];
        let seen =
            Status::ALL.iter().filter(|status| phase.iter().any(|look| look.status == **status));
        let mut row = vec![name.to_owned()];
        row.extend(cells.map(|ms| format!("{ms:.2}")));
        row.push(seen.map(Status::to_string).collect::<Vec<_>>().join(", "));
        table.row(row);
    }
    report.tabulate(table);
}

impl Sawtooth {
    /// Explains a run in which the daemon withdrew the bound. `unchecked` is the same run with a
    /// daemon that does not.
    fn eviction_report(
        &self,
        setup: &Setup,
        run: Run,
        looks: &[Look],
        unchecked: &[Look],
    ) -> Report {
        let mut report = Report::new(self, "An oscillator beyond the applied rate", setup);
        present(
            &mut report,
            "ε over time, if the daemon did not check its oscillator",
            run,
            unchecked,
        );
        let share = |count: usize| 100.0 * count as f64 / unchecked.len().max(1) as f64;
        let wrong = |looks: &[Look]| looks.iter().filter(|look| !look.contains).count();
        let unbounded = report.figure("time without a bound", "%", 100.0 - share(looks.len()));
        let avoided =
            report.figure("wrong readings without the check", "%", share(wrong(unchecked)));
        report.summarize(format!(
            "The oscillator drifts by {} µs/s, but ε allows for {}. The daemon measures that and \
             withdraws the bound: for {unbounded:.0} % of the time the node serves nothing. Without \
             this check, {avoided:.0} % of its intervals would miss true time.",
            run.real_ppm, run.applied_ppm
        ));
        report.find(
            "readings without absolute time in them",
            format!(
                "{} of {}; no bound for {unbounded:.0} % of the time",
                wrong(looks),
                looks.len()
            ),
            "none: the clock has no bound rather than a wrong one",
            wrong(looks) == 0,
        );
        let excess_ppm = run.real_ppm.abs() - f64::from(run.applied_ppm);
        let outgrows = excess_ppm * run.poll_s.max(run.outage_s) / 1e3 > 1.2 * run.delay_ms;
        report.find(
            "such readings if the daemon does not check its oscillator",
            format!("{avoided:.1} %"),
            if outgrows { "some: the error outgrows ε" } else { "any: a poll may come in time" },
            avoided > 0.0 || !outgrows,
        );
        report.note(
            "The chart and the table show the run without the check. An applied_drift above \
             real_drift makes the bound honest again, at the price of a larger ε.",
        );
        report
    }

    fn report(&self, setup: &Setup, run: Run, looks: &[Look]) -> Report {
        let mut report = Report::new(self, "The sawtooth of ε", setup);
        present(&mut report, "ε over time", run, looks);
        let [calm, outage, after] = phases(run, looks);
        let low = report.figure("ε after a poll", "ms", lowest(calm));
        let high = report.figure("ε before a poll", "ms", highest(epsilons(calm)));
        let average = report.figure("mean ε", "ms", mean(&epsilons(calm)));
        let top = report.figure("largest ε", "ms", highest(epsilons(looks)));
        let bounded = looks.len() as f64 / run.steps() as f64;
        report.figure("time without a bound", "%", 100.0 * (1.0 - bounded));
        let peak = format!(" With no masters for {} s, it reaches {top:.1} ms.", run.outage_s);
        report.summarize(format!(
            "ε is a sawtooth from {low:.1} to {high:.1} ms, with a mean of {average:.1} ms.{} The \
             interval always contains absolute time.",
            if outage.is_empty() { "" } else { &peak }
        ));
        find_teeth(&mut report, run, calm);
        if run.outage_s > 0.0 {
            find_outage(&mut report, run, outage, after);
        }
        let wrong = looks.iter().filter(|look| !look.contains).count();
        report.find(
            "readings without absolute time in them",
            format!("{wrong} of {}", number(looks.len() as f64, 0)),
            "none",
            wrong == 0 && !looks.is_empty(),
        );
        report.note(
            "The production time daemon polls all simulated masters at once. An answer states the \
             time at some instant of the round trip, so half of the round trip is uncertain, plus \
             the uncertainty of the master (none here). From there the bound grows until the next \
             poll.",
        );
        report.note(GROWTH_OF_EPSILON);
        report
    }
}

/// Adds a finding that expects a value in a range.
fn find_within(report: &mut Report, what: &str, ms: f64, range: RangeInclusive<f64>, why: &str) {
    let expected = format!("{:.2} to {:.2} ms: {why}", range.start().max(0.0), range.end());
    report.find(what, format!("{ms:.2} ms"), expected, range.contains(&ms));
}

/// What ε grows by, in words.
fn growth(run: Run) -> String {
    if run.is_plain() {
        "the applied drift".into()
    } else {
        format!("up to {:.0} µs/s, as the rate is uncertain", run.grows_ppm())
    }
}

/// Compares the readings before the outage with the predicted sawtooth.
fn find_teeth(report: &mut Report, run: Run, calm: &[Look]) {
    // If the daemon does not know the oscillator's rate accurately, the prediction is only an
    // upper bound on ε.
    let between_readings_ms = 0.05 + 2.0 * LOOK_MS as f64 * run.grows_ppm() / 1e6;
    let around = |ms: f64, part: f64| {
        let least = if run.is_plain() { ms } else { run.low_ms() };
        (1.0 - part) * least - between_readings_ms..=(1.0 + part) * ms + between_readings_ms
    };
    let (low_ms, high_ms) = (run.low_ms(), run.high_ms());
    let grown = format!("it has grown by {}", growth(run));
    find_within(report, "ε after a poll", lowest(calm), around(low_ms, 0.1), "half a round trip");
    find_within(report, "ε before a poll", highest(epsilons(calm)), around(high_ms, 0.06), &grown);
    let middle = around((low_ms + high_ms) / 2.0, 0.05);
    find_within(report, "mean ε", mean(&epsilons(calm)), middle, "between the two");
    let falls = polls(calm, run.poll_s);
    let period = mean(&falls.windows(2).map(|pair| pair[1] - pair[0]).collect::<Vec<_>>());
    report.find(
        "from one poll to the next",
        format!("{period:.1} s"),
        format!("{:.1} to {:.1} s", 0.95 * run.poll_s, run.poll_s + 0.1),
        (0.95 * run.poll_s..=run.poll_s + 0.1).contains(&period),
    );
}

/// Compares the readings during and after the outage with the prediction.
fn find_outage(report: &mut Report, run: Run, outage: &[Look], after: &[Look]) {
    // The outage may begin at any time between two polls, so ε at its start lies between `low_ms`
    // and `high_ms`. After it, the daemon asks again within a poll interval.
    let grown_ms = run.outage_s * run.grows_ppm() / 1_000.0;
    let least = run.low_ms() + if run.is_plain() { 0.95 * grown_ms } else { 0.0 };
    let most = 2.0 * run.high_ms() - run.low_ms() + 1.05 * grown_ms + 1.0;
    find_within(
        report,
        "ε before the first answered poll after the outage",
        highest(epsilons(outage)),
        least..=most,
        &format!("it grows on by {}", growth(run)),
    );
    let held = outage.iter().any(|look| look.status == Status::Holdover);
    let expected = run.outage_s > run.poll_s + 2.0;
    report.find(
        "status while they are lost",
        if held { "holdover" } else { "synchronized" },
        if expected { "holdover, once a poll is overdue" } else { "any" },
        held || !expected,
    );
    find_within(
        report,
        "the largest ε once they are back",
        highest(epsilons(after)),
        run.low_ms()..=1.06 * run.high_after_outage_ms(),
        "the daemon measures the rate anew",
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Silent;

    #[test]
    fn epsilon_saws_between_one_and_seven_milliseconds_and_its_mean_is_four() {
        let setup = Setup::new(PARAMETERS, 1, &[]).unwrap();
        let report = Sawtooth.run(&setup, &Silent).unwrap();
        assert!(report.holds(), "{:#?}", report.findings);
        let points = &report.charts[0].series[0].points;
        let peak = highest(points.iter().map(|point| point.1));
        assert!(report.summary.contains(&format!("reaches {peak:.1} ms")), "{}", report.summary);
        let calm: Vec<f64> = points.iter().filter(|(s, _)| *s < 180.0).map(|(_, ms)| *ms).collect();
        let (low, high) = calm.iter().fold((f64::MAX, 0.0_f64), |(l, h), e| (l.min(*e), h.max(*e)));
        assert!((0.9..1.2).contains(&low) && (6.5..7.1).contains(&high), "{low} to {high}");
        assert!((mean(&calm) - 4.0).abs() < 0.2, "{}", mean(&calm));
    }

    #[test]
    fn distant_masters_make_epsilon_grow_faster_than_the_applied_drift() {
        let setup = Setup::new(PARAMETERS, 0, &[("delay".into(), "20".into())]).unwrap();
        let report = Sawtooth.run(&setup, &Silent).unwrap();
        assert!(report.holds(), "{:#?}", report.findings);
        assert!(report.findings[1].expected.contains("up to 393 µs/s"), "{:#?}", report.findings);
    }

    #[test]
    fn an_oscillator_beyond_the_applied_rate_loses_its_bound() {
        let overrides = [("applied_drift", "50"), ("real_drift", "150")];
        let overrides = overrides.map(|(name, value)| (name.to_string(), value.to_string()));
        let setup = Setup::new(PARAMETERS, 1, &overrides).unwrap();
        let report = Sawtooth.run(&setup, &Silent).unwrap();
        assert!(
            report.holds() && report.summary.contains("for 100 % of the time"),
            "{}",
            report.summary
        );
        let peak =
            |index: usize| highest(report.charts[0].series[index].points.iter().map(|p| p.1));
        assert!(peak(1) > peak(0), "the error outgrows ε");
    }
}
