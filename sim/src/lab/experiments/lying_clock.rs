//! One node's oscillator drifts faster than the applied rate, which is the drift that a clock's
//! error bound allows for.

use super::support::relay::{self, Race, SharedTrack, Track};
use super::support::stage::Stage;
use super::support::story::{self, Story};
use super::support::sweep::{failed, seed_of, sweep};
use super::support::{as_ms, ms_ns, ms_us, per_thousand};
use crate::checkers::external_consistency;
use crate::history::Violation;
use crate::lab::report::{Axis, Chart, Report, Style, Table, number};
use crate::lab::{Experiment, LabError, Parameter, Progress, Setup};
use crate::options::Options;
use crate::run::guarded;
use crate::timekeeping::{Master, Timekeeping};
use crate::world::World;
use parking_lot::Mutex;
use proto::NodeId;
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
    let track = Arc::new(Mutex::new(Track::default()));
    let mut outcome = Outcome::default();
    let result = guarded(|| work(point, &track, &mut outcome));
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
    Ok(outcome)
}

fn work(point: Point, track: &SharedTrack, outcome: &mut Outcome) -> Result<(), Violation> {
    let mut world = open(point)?;
    world.run_for((WARM_UP_POLLS * point.poll_s * 1e6) as u64)?;
    // Any node with a bounded clock can be a leader, including the one with the faulty clock.
    let nodes = world.nodes();
    let able: Vec<NodeId> =
        nodes.iter().copied().filter(|node| world.reading(*node).is_ok()).collect();
    let leaders: Vec<NodeId> =
        nodes.iter().map(|node| if able.contains(node) { *node } else { able[0] }).collect();
    let mut stage = Stage::around(point.seed, world, &leaders)?;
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
    }
    let track = track.lock();
    outcome.story = story::first(&track, &stage.world);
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
    let mut world = World::new(point.seed, options, false);
    world.allow_events(u64::MAX);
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
        let outcomes = sweep(&points, progress, |point| measure(*point).map_err(failed))?;
        let measured: Vec<(Point, Outcome)> = points.into_iter().zip(outcomes).collect();
        Ok(self.report(setup, &measured))
    }
}

impl LyingClock {
    fn report(&self, setup: &Setup, measured: &[(Point, Outcome)]) -> Report {
        let mut report = Report::new(self, "A clock that drifts too fast", setup);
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
                .caption("There are none up to the applied rate.")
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
        report.summarize(format!(
            "While every clock drifts within the applied rate, {honest_bad} of {} transactions are \
             out of order. Beyond it, one clock brings up to {top:.0} of 1,000 out of order; with \
             eviction on, {safe_bad} of {}, for its node finds out before it serves.",
            number(honest as f64, 0),
            number(safe as f64, 0)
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
        let late = measured.iter().find(|(point, _)| point.late && point.evict);
        if let Some((point, outcome)) = late {
            let after = outcome.evicted_s.unwrap_or(f64::INFINITY);
            // The daemon can prove the fault at the next poll only if the excess drift accumulated
            // by then exceeds the round-trip uncertainty.
            let provable = (LATE - 1.0) * setup.get("applied_drift") * point.poll_s / 1e3
                > 8.0 * point.delay_ms;
            if provable {
                report.find(
                    format!("until a clock that begins to drift at {LATE}× evicts itself"),
                    format!("{after:.1} s"),
                    format!("at most {:.0} s: the next poll, and its answers", point.poll_s + 1.0),
                    after <= point.poll_s + 1.0,
                );
            }
            report.note(format!(
                "A clock that begins to drift during service is trusted until the next poll: {:.1} \
                 s here. For {:.1} s of that its interval was wrong, and {} of {} transactions \
                 were out of order. A shorter poll interval reduces this risk. The paper argues \
                 that oscillators fail less often than processors.",
                after, outcome.wrong_s, outcome.violations, outcome.transactions
            ));
        }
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
             clock and resets ε, so the error grows from poll to poll.",
        );
        report.note(
            "Even without eviction, a node notices when a poll sets its clock back by more than \
             twice ε: the clock contradicts itself, and the node gives up its leases. In this \
             experiment its group is transferred back to it every second, as by an operator who \
             trusts the clock.",
        );
        let mut told = of(false).filter_map(|(point, o)| Some((point, o.story.as_ref()?)));
        let plain = told.clone().find(|(_, story)| story.is_plain);
        if let Some((point, story)) = plain.or(told.next()) {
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
    use crate::lab::Silent;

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
    }
}
