//! One node's oscillator drifts faster than the applied rate, which is the drift that a clock's
//! error bound allows for.

use super::support::relay::{self, Race, SharedTrack, Track};
use super::support::stage::Stage;
use super::support::story::{self, Story};
use super::support::sweep::{failed, seed_of, sweep};
use super::support::{as_ms, ms_ns, ms_us, per_thousand};
use crate::report::{Axis, Chart, Report, Style, Table, number};
use crate::timeline::Exhibit;
use crate::{Experiment, LabError, Parameter, Progress, Setup};
use parking_lot::Mutex;
use proto::NodeId;
use sim::checkers::external_consistency;
use sim::history::Violation;
use sim::options::Options;
use sim::run::guarded;
use sim::timekeeping::{Master, Timekeeping};
use sim::world::World;
use std::sync::Arc;
use truetime::daemon::DaemonConfig;
use truetime::providers::Drift;
use truetime::{Interval, Status};

/// The drift rates to test for the faulty oscillator, as multiples of the applied rate.
const STEPS: [f64; 8] = [0.0, 0.5, 1.0, 1.5, 2.0, 3.0, 5.0, 10.0];

/// The drift rates of the other two oscillators, as multiples of the applied rate.
const OTHERS: [f64; 2] = [-0.8, 0.4];

/// The drift that begins in the middle of a run, as a multiple of the applied rate.
const LATE: f64 = 10.0;

/// The node with the faulty clock.
const LIAR: NodeId = NodeId(1);

/// The number of time master polls before the clocks have a useful bound.
const WARM_UP_POLLS: f64 = 5.0;

/// Without eviction, the number of readings of the faulty clock after which each group is
/// transferred back to its original leader.
const RETURN_LOOKS: u64 = 50;

/// The interval between readings of the faulty clock, in milliseconds.
const LOOK_MS: u64 = 20;

const PARAMETERS: &[Parameter] = &[
    Parameter::measure("poll", "s", 10.0, (2.0, 60.0), "interval between polls"),
    Parameter::measure(
        "applied_drift",
        "µs/s",
        200.0,
        (10.0, 2_000.0),
        "the drift that the bound allows for",
    ),
    Parameter::measure(
        "delay",
        "ms",
        0.2,
        (0.01, 20.0),
        "one-way delay of every message, also to the masters",
    ),
    Parameter::measure("length", "s", 60.0, (10.0, 600.0), "how long clients work at each drift"),
    Parameter::measure(
        "pause",
        "ms",
        60.0,
        (0.0, 1_000.0),
        "mean pause of a client before a transaction",
    ),
];

/// The excessive oscillator drift experiment.
pub struct LyingClock;

/// The configuration of one world.
#[derive(Clone, Copy, Debug)]
pub struct Point {
    /// The faulty clock's drift, as a multiple of the applied rate.
    pub times: f64,
    /// Whether the drift begins in the middle of the run.
    pub late: bool,
    /// Whether a time daemon treats a clock that exceeds the applied drift rate as broken (T5).
    pub evict: bool,
    /// The interval between polls, in seconds.
    pub poll_s: f64,
    /// The applied drift rate, in µs/s.
    pub applied_ppm: u32,
    /// The one-way delay of every message, in milliseconds.
    pub delay_ms: f64,
    /// How long the clients run, in seconds.
    pub length_s: f64,
    /// The mean time that a client pauses before a transaction, in milliseconds.
    pub pause_ms: f64,
    /// The seed of the world.
    pub seed: u64,
}

/// The result of one world.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Committed transactions and reads.
    pub transactions: u64,
    /// Transactions whose timestamps violate external consistency.
    pub violations: u64,
    /// How long the faulty clock's interval did not contain absolute time, in seconds (T1).
    pub wrong_s: f64,
    /// How far absolute time fell outside the faulty clock's interval at worst, in milliseconds.
    pub worst_ms: f64,
    /// The faulty clock's final status.
    pub status: Option<Status>,
    /// How long the daemon took to declare the clock broken, in seconds. Measured from when the
    /// clients started or the drift began, whichever was later.
    pub evicted_s: Option<f64>,
    /// The server assertion that failed, if any.
    pub assertion: Option<String>,
    /// The events behind the first violation.
    pub story: Option<Story>,
}

/// What a world shows beyond its [`Outcome`]. Times are in seconds since the drift began.
#[derive(Default)]
struct Course {
    /// How far absolute time was outside of the faulty clock's interval, in milliseconds. NaN
    /// while the clock has no bound.
    outside_ms: Vec<(f64, f64)>,
    /// When each transaction with a violation began.
    violations_s: Vec<f64>,
    exhibit: Option<Exhibit>,
}

impl Point {
    /// Whether the clock stays within its bound.
    pub fn honest(&self) -> bool {
        self.times.abs() <= 1.0
    }
}

/// Runs chains of clients (relays) over three groups. In each relay, a client starts after the
/// previous one has finished. The node with the faulty clock is the leader of one group, provided
/// that its clock has a bound.
///
/// # Errors
/// Fails if a violation occurs even though all clocks are correct, or if a group does not get the
/// requested leader.
pub fn measure(point: Point) -> Result<Outcome, Violation> {
    Ok(observe(point)?.0)
}

fn observe(point: Point) -> Result<(Outcome, Course), Violation> {
    let mut course = Course::default();
    let track = Arc::new(Mutex::new(Track::default()));
    let mut outcome = Outcome::default();
    let result = guarded(|| work(point, &track, &mut outcome, &mut course));
    match result {
        Err(violation) if point.honest() || violation.checker == "progress" => {
            return Err(violation);
        }
        // A faulty clock can make a server's assertion fail. The results up to that failure are
        // kept.
        Err(violation) => outcome.assertion = Some(violation.what),
        Ok(()) => {}
    }
    let track = track.lock();
    outcome.transactions = track.done();
    outcome.violations = external_consistency::disorders(&track.history).len() as u64;
    Ok((outcome, course))
}

fn work(
    point: Point,
    track: &SharedTrack,
    outcome: &mut Outcome,
    course: &mut Course,
) -> Result<(), Violation> {
    let mut world = open(point)?;
    world.run_for((WARM_UP_POLLS * point.poll_s * 1e6) as u64)?;
    // Any node with a bounded clock can be a leader, including the one with the faulty clock.
    let nodes = world.nodes();
    let able: Vec<NodeId> =
        nodes.iter().copied().filter(|node| world.reading(*node).is_ok()).collect();
    if able.len() < 2 {
        let message = "the masters are too far away to measure a clock's rate, so no majority of \
                       the clocks has a bound";
        return Err(Violation::new("progress", "T5", message));
    }
    let leaders: Vec<NodeId> =
        nodes.iter().map(|node| if able.contains(node) { *node } else { able[0] }).collect();
    let mut stage = Stage::around(point.seed, world, &leaders)?;
    stage.world.start_recording();
    let began_ns = stage.world.absolute_ns();
    let end_ns = began_ns + ms_ns(point.length_s * 1_000.0);
    let race =
        Race { relays: 4, until_ns: end_ns, pause_us: ms_us(point.pause_ms), ..Race::default() };
    relay::start(&mut stage, point.seed, race, track);
    let mut looks = 0;
    let mut lies_since_ns = (!point.late).then_some(began_ns);
    let watched_ns = end_ns + ms_ns(1_000.0 * (point.poll_s + 2.0));
    while stage.world.absolute_ns() < watched_ns {
        if lies_since_ns.is_none() && stage.world.absolute_ns() >= (began_ns + end_ns) / 2 {
            lies_since_ns = Some(stage.world.absolute_ns());
            stage.world.set_oscillator(LIAR, point.times * f64::from(point.applied_ppm));
        }
        looks += 1;
        if looks % RETURN_LOOKS == 0 && !point.evict {
            stage.ask_for(&leaders);
        }
        stage.world.run_for(LOOK_MS * 1_000)?;
        look(&stage.world, lies_since_ns, outcome);
        if let Some(since_ns) = lies_since_ns {
            let now_ns = stage.world.absolute_ns();
            let off_ms =
                stage.world.reading(LIAR).map_or(f64::NAN, |it| outside_ms(now_ns, it.interval));
            course.outside_ms.push((as_ms(now_ns - since_ns) / 1e3, off_ms));
        }
    }
    let track = track.lock();
    outcome.story = story::first(&track, &stage.world);
    course.exhibit = story::exhibit(&track, &mut stage.world, None);
    let since_s = |at_ns: u64| (as_ms(at_ns) - as_ms(lies_since_ns.unwrap_or(began_ns))) / 1e3;
    let disorders = external_consistency::disorders(&track.history);
    course.violations_s = disorders.iter().map(|pair| since_s(pair.later.began_ns)).collect();
    Ok(())
}

fn open(point: Point) -> Result<World, Violation> {
    let delay_us = ms_us(point.delay_ms);
    let options = Options {
        groups: 3,
        epsilon_us: 0, // the clients' clocks are exact
        latency_us: (delay_us, delay_us),
        client_latency_us: (delay_us, delay_us),
        ..Options::quiet()
    };
    let names = (1..=3).map(|n| format!("m{n}")).collect();
    let daemon = DaemonConfig {
        poll_ns: ms_ns(point.poll_s * 1_000.0),
        drift_ppm: point.applied_ppm,
        evict: point.evict,
        ..DaemonConfig::new(names, point.seed)
    };
    let applied_ppm = f64::from(point.applied_ppm);
    let first = if point.late { 0.0 } else { point.times };
    let oscillators = [first, OTHERS[0], OTHERS[1]].map(|times| Drift::Linear {
        offset_ns: 0,
        rate_ppm: times * applied_ppm,
        since_ns: 0,
    });
    let how =
        Timekeeping { daemon, delay_ns: ms_ns(point.delay_ms), oscillators: oscillators.to_vec() };
    let mut world = World::new(point.seed, options);
    world.allow_events(u64::MAX);
    world.hashes_trace = false;
    world.keep_time(vec![Master::honest(); 3], &how);
    if !point.honest() {
        world.collect_violations();
    }
    Ok(world)
}

/// Records the faulty clock's error and status.
fn look(world: &World, lies_since_ns: Option<u64>, outcome: &mut Outcome) {
    let now_ns = world.absolute_ns();
    let reading = world.reading(LIAR);
    outcome.status = Some(match &reading {
        Ok(reading) => reading.status,
        Err(error) => error.status,
    });
    match &reading {
        Ok(reading) => {
            let off_ms = outside_ms(now_ns, reading.interval);
            outcome.worst_ms = outcome.worst_ms.max(off_ms);
            outcome.wrong_s += if off_ms > 0.0 { LOOK_MS as f64 / 1e3 } else { 0.0 };
        }
        // Only the daemon's verdict counts as an eviction. The clock can also fail for a few
        // milliseconds when a poll sets it back.
        Err(_) if world.is_evicted_for_drift(LIAR) => {
            let since_s = lies_since_ns.map(|since_ns| as_ms(now_ns - since_ns) / 1e3);
            outcome.evicted_s = outcome.evicted_s.or(since_s);
        }
        Err(_) => {}
    }
}

/// How far absolute time lies outside an interval, in milliseconds.
fn outside_ms(now_ns: u64, said: Interval) -> f64 {
    let from_ns = said.earliest().micros() * 1_000;
    let to_ns = said.latest().micros() * 1_000;
    as_ms(from_ns.saturating_sub(now_ns).max(now_ns.saturating_sub(to_ns)))
}

impl Experiment for LyingClock {
    fn name(&self) -> &'static str {
        "lying-clock"
    }

    fn question(&self) -> &'static str {
        "What does one clock that drifts beyond its bound break, and does its node detect it?"
    }

    fn parameters(&self) -> &'static [Parameter] {
        PARAMETERS
    }

    fn run(&self, setup: &Setup, progress: &dyn Progress) -> Result<Report, LabError> {
        let mut points = Vec::new();
        let mut add = |times, late, evict| {
            points.push(Point {
                times,
                late,
                evict,
                poll_s: setup.get("poll"),
                applied_ppm: setup.get("applied_drift").round() as u32,
                delay_ms: setup.get("delay"),
                length_s: setup.get("length"),
                pause_ms: setup.get("pause"),
                seed: seed_of(setup.seed(), points.len() as u64),
            });
        };
        for evict in [false, true] {
            STEPS.iter().for_each(|times| add(*times, false, evict));
            add(LATE, true, evict);
        }
        progress.begin(points.len() as u64);
        let observed = sweep(&points, progress, |point| observe(*point).map_err(failed))?;
        let (outcomes, courses): (Vec<_>, Vec<_>) = observed.into_iter().unzip();
        let measured: Vec<(Point, Outcome)> = points.into_iter().zip(outcomes).collect();
        Ok(self.report(setup, &measured, &courses))
    }
}

/// Reports the time between the start of a drift and the eviction. Returns a sentence about it.
fn report_window(report: &mut Report, point: &Point, outcome: &Outcome, course: &Course) -> String {
    let after = outcome.evicted_s.unwrap_or(f64::INFINITY);
    let violations = outcome.violations;
    report.figure("from the start of a drift to the eviction", "s", after);
    report.figure("violations before the eviction", "", violations as f64);
    let shown = course.outside_ms.iter().copied().filter(|(at_s, _)| *at_s <= 1.2 * after);
    let since = Axis::new("since the drift began", "s");
    let chart = Chart::new(
        "The window before the eviction",
        since,
        Axis::new("distance of absolute time from the interval", "ms"),
    )
    .caption("Eviction is on. The node trusts its clock until a poll proves the drift.")
    .series("error beyond the bound", Style::Area, shown.collect())
    .series(
        "a transaction out of order",
        Style::Points,
        course.violations_s.iter().map(|s| (*s, 0.0)).collect(),
    )
    .mark(0.0, "drift begins");
    report.draw(if after.is_finite() { chart.mark(after, "evicted") } else { chart });
    // The last wrong timestamp stays ahead of absolute time for as long as the clock was wrong by.
    let window = 0.0..=after + outcome.worst_ms / 1e3;
    let outside = course.violations_s.iter().filter(|at_s| !window.contains(at_s)).count();
    report.find(
        "violations with eviction on, of a clock that begins to drift",
        format!("{} before the eviction, {outside} at other times", violations - outside as u64),
        "only between the start of the drift and the eviction",
        outside == 0,
    );
    // A poll proves the fault only when the excess drift has outgrown the uncertainty of two round
    // trips, and has made up for the time since the poll before.
    let excess_ms_per_s = (LATE - 1.0) * f64::from(point.applied_ppm) / 1e3;
    let limit_s = point.poll_s * (1.0 + 1.0 / LATE) + 4.0 * point.delay_ms / excess_ms_per_s + 1.0;
    if limit_s < point.length_s / 2.0 + point.poll_s {
        report.find(
            format!("until a clock that begins to drift at {LATE}× evicts itself"),
            outcome.evicted_s.map_or("never".into(), |after| format!("{after:.1} s")),
            format!("at most {limit_s:.0} s: the first poll that can prove it"),
            after <= limit_s,
        );
    }
    report.note(
        "No check closes the window before the eviction; a shorter poll interval narrows it. The \
         paper argues that oscillators fail less often than processors.",
    );
    let trusted =
        outcome.evicted_s.map_or("to the end of the run".into(), |s| format!("for {s:.1} s"));
    format!(
        "One that begins to drift later is trusted {trusted}, and brings {violations} out of order."
    )
}

impl LyingClock {
    fn report(&self, setup: &Setup, measured: &[(Point, Outcome)], courses: &[Course]) -> Report {
        let mut report = Report::new(self, "A clock that drifts too fast", setup);
        // The last world has eviction on, and a drift that begins late.
        let (late, late_outcome) = &measured[measured.len() - 1];
        let window = report_window(&mut report, late, late_outcome, &courses[courses.len() - 1]);
        let of = |evict: bool| {
            measured.iter().filter(move |(point, _)| point.evict == evict && !point.late)
        };
        let rate = |(point, outcome): &(Point, Outcome)| {
            (point.times, per_thousand(outcome.violations, outcome.transactions))
        };
        let worst = |(point, outcome): &(Point, Outcome)| (point.times, outcome.worst_ms);
        let drift = || Axis::new("drift of one clock", "× the applied rate");
        report.draw(
            Chart::new("Violations", drift(), Axis::new("violations per 1,000 transactions", ""))
                .caption("For a clock that drifts from the start. There are none up to the applied rate.")
                .series("eviction off", Style::Line, of(false).map(rate).collect())
                .series("eviction on", Style::Line, of(true).map(rate).collect())
                .mark(1.0, "applied rate"),
        );
        report.draw(
            Chart::new(
                "How wrong the clock is",
                drift(),
                Axis::new("distance of absolute time from the interval", "ms"),
            )
            .caption("The maximum, just before a poll corrects the clock.")
            .series("eviction off", Style::Line, of(false).map(worst).collect())
            .series("eviction on", Style::Line, of(true).map(worst).collect()),
        );
        let columns = [
            "drift (× applied)",
            "eviction",
            "transactions",
            "violations",
            "per 1,000",
            "wrong for (s)",
            "wrong by (ms)",
            "status at the end",
            "evicted after (s)",
        ];
        let mut table = Table::new("What one clock does", &columns);
        for (point, outcome) in measured {
            let late = if point.late { ", from the middle on" } else { "" };
            table.row(vec![
                format!("{}×{late}", point.times),
                if point.evict { "on" } else { "off" }.into(),
                outcome.transactions.to_string(),
                outcome.violations.to_string(),
                format!("{:.1}", per_thousand(outcome.violations, outcome.transactions)),
                format!("{:.1}", outcome.wrong_s),
                format!("{:.2}", outcome.worst_ms),
                outcome.status.map_or_else(|| "none".into(), |status| status.to_string()),
                match outcome.evicted_s {
                    None => "–".into(),
                    Some(0.0..0.1) => "before it served".into(),
                    Some(after_s) => format!("{after_s:.1}"),
                },
            ]);
        }
        report.tabulate(table);
        let sums = |which: &dyn Fn(&Point) -> bool| {
            let those = measured.iter().filter(|(point, _)| which(point));
            those.fold((0, 0), |(all, bad), (_, o)| (all + o.transactions, bad + o.violations))
        };
        let (honest, honest_bad) = sums(&|point| point.honest());
        let (lied, lied_bad) = sums(&|point| !point.honest() && !point.evict);
        let (safe, safe_bad) = sums(&|point| point.evict && !point.late);
        let top = of(false).map(rate).map(|(_, rate)| rate).fold(0.0, f64::max);
        report.figure("most violations without eviction", "per 1,000", top);
        let beyond = match top {
            0.0 => {
                "the clock is off by too little, or too briefly, to bring any out of order".into()
            }
            _ => format!("one clock brings up to {:.0} of 1,000 out of order", top.max(1.0)),
        };
        report.summarize(format!(
            "While every clock drifts within the applied rate, {honest_bad} of {} transactions are \
             out of order. Beyond it, {beyond}. With eviction, a clock that drifts from the start \
             does no harm. {window}",
            number(honest as f64, 0),
        ));
        report.find(
            "violations with a drift within the applied rate",
            format!("{honest_bad} of {}", number(honest as f64, 0)),
            "none",
            honest_bad == 0 && honest > 0,
        );
        let grown_ms =
            STEPS[STEPS.len() - 1] * setup.get("applied_drift") * setup.get("poll") / 1e3;
        let possible = grown_ms > 8.0 * setup.get("delay") + 2.0;
        report.find(
            "violations beyond it, eviction off",
            format!("{lied_bad} of {}", number(lied as f64, 0)),
            if possible { "some" } else { "any: messages take about as long as the clock is off" },
            lied_bad > 0 || !possible,
        );
        report.find(
            "violations with eviction on, of a clock that drifts from the start",
            format!("{safe_bad} of {}", number(safe as f64, 0)),
            "none: its rate is known before it serves",
            safe_bad == 0 && safe > 0,
        );
        let asserted = measured.iter().find_map(|(_, outcome)| outcome.assertion.clone());
        if let Some(what) = asserted {
            report.note(format!(
                "In at least one run with a lying clock an assertion stopped a server: {what}."
            ));
        }
        report.note(
            "Three nodes run production time daemons with three correct masters, and each leads a \
             group. Two oscillators drift at −0.8 and 0.4 of the applied rate, the third as shown. \
             Relays of clients with exact clocks write one after the other. Each poll corrects the \
             clock and resets ε, so the error grows from poll to poll. The clock is watched for one \
             poll and two seconds longer than the clients work.",
        );
        report.note(
            "Even without eviction, a node notices when a poll sets its clock back by more than \
             twice ε: the clock contradicts itself, and the node gives up its leases. In this \
             experiment its group is transferred back to it every second, as by an operator who \
             trusts the clock.",
        );
        let told = measured.iter().zip(courses).filter(|((point, _), _)| !point.evict);
        let told = told.filter_map(|((point, o), course)| Some((point, o.story.as_ref()?, course)));
        if let Some((point, story, course)) = told.min_by_key(|(_, story, _)| !story.is_plain) {
            report.exhibits.extend(course.exhibit.clone());
            let times = point.times;
            let title = format!("A violation, at {times}× the applied rate, eviction off");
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
    fn a_drift_beyond_the_applied_rate_breaks_order_unless_the_node_evicts_itself() {
        let overrides = [("length".into(), "30".into()), ("poll".into(), "6".into())];
        let setup = Setup::new(PARAMETERS, 1, &overrides).unwrap();
        let report = LyingClock.run(&setup, &Silent).unwrap();
        assert!(report.holds(), "{:#?}", report.findings);
        assert!(report.history.is_some());
        let violations = |times: &str, eviction: &str| {
            let rows = report.tables[0].rows.iter();
            let mut rows = rows.filter(|row| row[0] == times && row[1] == eviction);
            rows.next().unwrap()[3].parse::<u64>().unwrap()
        };
        assert_eq!(violations("1×", "off"), 0);
        assert!(violations("10×", "off") > 0);
        assert_eq!(violations("10×", "on"), 0);
        let in_window = violations("10×, from the middle on", "on");
        assert!(in_window > 0);
        assert!(report.summary.ends_with(&format!("brings {in_window} out of order.")));
        assert_eq!(report.charts[0].series[1].points.len() as u64, in_window);
    }
}
