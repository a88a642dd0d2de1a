//! Time masters that lie: one or several, consistently or independently.

use super::support::sweep::{failed, seed_of, sweep};
use super::support::{as_ms, ms_ns};
use crate::report::{Axis, Chart, Report, Style, Table};
use crate::study::GROWTH_OF_EPSILON;
use crate::{Experiment, LabError, Parameter, Progress, Setup};
use proto::NodeId;
use sim::history::Violation;
use sim::options::Options;
use sim::run::guarded;
use sim::timekeeping::{Master, Timekeeping};
use sim::world::World;
use truetime::daemon::DaemonConfig;
use truetime::providers::Drift;
use truetime::{Sources, Status, Timestamp, Verdict};

/// The interval between clock readings, in milliseconds.
const LOOK_MS: u64 = 100;

/// The number of polls needed to measure the clock's rate accurately.
const WARM_UP_POLLS: f64 = 8.0;

/// The number of polls to observe, which is enough for a broken clock to regain its bound.
const WATCHED_POLLS: f64 = 14.0;

const NODE: NodeId = NodeId(1);

const PARAMETERS: &[Parameter] = &[
    Parameter::measure("poll", "s", 30.0, (2.0, 60.0), "interval between polls"),
    Parameter::measure(
        "applied_drift",
        "µs/s",
        200.0,
        (10.0, 500.0),
        "the drift that the bound allows for",
    ),
    Parameter::measure("delay", "ms", 1.0, (0.01, 2.0), "one-way delay to a master"),
    Parameter::measure(
        "lie",
        "ms",
        50.0,
        (50.0, 10_000.0),
        "error of a lying master; no master reports an uncertainty",
    ),
];

/// The lying time masters experiment.
pub struct Masters;

/// How the masters behave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    /// All masters are correct.
    Honest,
    /// One of three masters is ahead.
    OneOfThree,
    /// One of three masters always reports the same time.
    Frozen,
    /// Two of five masters are ahead by the same amount.
    TwoOfFiveAlike,
    /// Two of five masters lie, in different directions.
    TwoOfFive,
    /// Two of three masters lie, in different directions.
    TwoOfThree,
    /// Two of three masters suddenly jump ahead by the same amount.
    TwoOfThreeAlike,
    /// Like `TwoOfThreeAlike`, but the two masters are ahead from the start, before the clock is
    /// first synchronized.
    AlikeFromTheStart,
    /// Two of three masters drift in the same way, by less than the applied rate.
    AlikeSlowly,
}

impl Case {
    const ALL: [Case; 9] = [
        Case::Honest,
        Case::OneOfThree,
        Case::Frozen,
        Case::TwoOfFiveAlike,
        Case::TwoOfFive,
        Case::TwoOfThree,
        Case::TwoOfThreeAlike,
        Case::AlikeFromTheStart,
        Case::AlikeSlowly,
    ];

    fn name(self) -> &'static str {
        match self {
            Case::Honest => "none of 3 lies",
            Case::OneOfThree => "1 of 3 lies",
            Case::Frozen => "1 of 3 stands still",
            Case::TwoOfFiveAlike => "2 of 5 lie alike",
            Case::TwoOfFive => "2 of 5 lie, each for itself",
            Case::TwoOfThree => "2 of 3 lie, each for itself",
            Case::TwoOfThreeAlike => "2 of 3 lie alike, all at once",
            Case::AlikeFromTheStart => "2 of 3 lie alike from the start",
            Case::AlikeSlowly => "2 of 3 drift away alike",
        }
    }

    fn masters(self) -> usize {
        if matches!(self, Case::TwoOfFive | Case::TwoOfFiveAlike) { 5 } else { 3 }
    }

    /// The number of lying masters.
    pub fn liars(self) -> usize {
        match self {
            Case::Honest => 0,
            Case::OneOfThree | Case::Frozen => 1,
            _ => 2,
        }
    }

    /// Whether the lying masters are a minority.
    pub fn is_minority(self) -> bool {
        2 * self.liars() < self.masters()
    }

    fn begins_at_the_start(self) -> bool {
        self == Case::AlikeFromTheStart
    }

    /// Returns the two masters that may lie, configured to behave that way starting at absolute
    /// time `now_ns`.
    fn lies(self, lie_ns: i64, applied_ppm: f64, now_ns: u64) -> [Master; 2] {
        let ahead = Master::lying(lie_ns);
        let behind = Master::lying(-lie_ns);
        let rate_ppm = 0.75 * applied_ppm;
        let drift = Drift::Linear { offset_ns: 0, rate_ppm, since_ns: now_ns };
        let slow = Master { drift, ..Master::honest() };
        match self {
            Case::TwoOfFive | Case::TwoOfThree => [ahead, behind],
            Case::Frozen => [Master { frozen_ns: Some(now_ns), ..Master::honest() }; 2],
            Case::AlikeSlowly => [slow; 2],
            _ => [ahead; 2],
        }
    }
}

/// The configuration of one world.
#[derive(Clone, Copy, Debug)]
pub struct Point {
    /// How the masters behave.
    pub case: Case,
    /// The interval between polls, in seconds.
    pub poll_s: f64,
    /// The applied drift rate, in µs/s.
    pub applied_ppm: u32,
    /// The one-way delay to a master, in milliseconds.
    pub delay_ms: f64,
    /// A lying master's error, in milliseconds.
    pub lie_ms: f64,
    /// The seed of the world.
    pub seed: u64,
}

/// The result of one world.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The number of accepted masters, one and a half polls after the observation began.
    pub accepted: usize,
    /// The number of rejected masters at the same time as `accepted`.
    pub rejected: usize,
    /// One entry per clock reading: the seconds since the observation began, ε in milliseconds, and
    /// the error of the interval's midpoint in milliseconds. ε and the error are NaN while the
    /// clock has no bound.
    pub looks: Vec<(f64, f64, f64)>,
    /// How long the interval did not contain absolute time, in seconds.
    pub wrong_s: f64,
    /// The first time at which the interval did not contain absolute time, in seconds since the
    /// observation began.
    pub wrong_since_s: Option<f64>,
    /// The clock's successive statuses, each with its start time in seconds since the observation
    /// began.
    pub statuses: Vec<(f64, Status)>,
}

impl Outcome {
    fn epsilon_max_ms(&self) -> f64 {
        self.looks.iter().map(|look| look.1).filter(|ms| ms.is_finite()).fold(0.0, f64::max)
    }

    fn error_max_ms(&self) -> f64 {
        self.looks.iter().map(|look| look.2).filter(|ms| ms.is_finite()).fold(0.0, f64::max)
    }

    /// When the clock first had the `desired` status.
    fn since_s(&self, desired: Status) -> Option<f64> {
        self.statuses.iter().find(|(_, status)| *status == desired).map(|(at_s, _)| *at_s)
    }
}

/// Observes one node's clock after the masters have started lying.
///
/// # Errors
/// Fails if a violation occurs even though a majority of the masters are correct.
pub fn measure(point: Point) -> Result<Outcome, Violation> {
    let case = point.case;
    let names = (1..=case.masters()).map(|n| format!("m{n}")).collect();
    let config = DaemonConfig::new(names, point.seed);
    let answer_within_ns = config.answer_within_ns.max(3 * ms_ns(point.delay_ms));
    let poll_ns = ms_ns(point.poll_s * 1_000.0);
    let daemon = DaemonConfig { poll_ns, drift_ppm: point.applied_ppm, answer_within_ns, ..config };
    let applied_ppm = f64::from(point.applied_ppm);
    let rate_ppm = 0.3 * applied_ppm;
    let oscillators = vec![Drift::Linear { offset_ns: 0, rate_ppm, since_ns: 0 }];
    let options = Options { nodes: 1, founders: 1, ..Options::quiet() };
    let mut world = World::new(point.seed, options);
    world.allow_events(u64::MAX);
    world.hashes_trace = false;
    if !case.is_minority() {
        world.collect_violations();
    }
    let how = Timekeeping { daemon, delay_ns: ms_ns(point.delay_ms), oscillators };
    world.keep_time(vec![Master::honest(); case.masters()], &how);
    let lie = |world: &mut World| {
        let now_ns = world.absolute_ns();
        let lies = case.lies(ms_ns(point.lie_ms) as i64, applied_ppm, now_ns);
        let masters = world.masters().iter_mut().zip(lies).take(case.liars());
        masters.for_each(|(master, lie)| *master = lie);
    };
    if case.begins_at_the_start() {
        lie(&mut world);
    }
    world.run_for((WARM_UP_POLLS * point.poll_s * 1e6) as u64)?;
    if !case.begins_at_the_start() {
        lie(&mut world);
    }
    watch(&mut world, point)
}

fn watch(world: &mut World, point: Point) -> Result<Outcome, Violation> {
    let zero_ns = world.absolute_ns();
    let mut outcome = Outcome::default();
    let steps = (WATCHED_POLLS * point.poll_s * 1_000.0) as u64 / LOOK_MS;
    let judged = (1.5 * point.poll_s * 1_000.0) as u64 / LOOK_MS;
    for step in 0..steps {
        world.run_for(LOOK_MS * 1_000)?;
        let now_ns = world.absolute_ns();
        let at_s = as_ms(now_ns - zero_ns) / 1_000.0;
        let status = match world.reading(NODE) {
            Ok(reading) => {
                let from = reading.interval.earliest();
                let to = reading.interval.latest();
                let now = Timestamp::from_micros(now_ns / 1_000);
                if now < from || to < now {
                    outcome.wrong_s += LOOK_MS as f64 / 1e3;
                    outcome.wrong_since_s.get_or_insert(at_s);
                }
                let epsilon_ms = (to.micros() - from.micros()) as f64 / 2_000.0;
                let middle_ms = (from.micros() + to.micros()) as f64 / 2_000.0;
                let error_ms = (middle_ms - now_ns as f64 / 1e6).abs();
                outcome.looks.push((at_s, epsilon_ms, error_ms));
                reading.status
            }
            Err(error) => {
                outcome.looks.push((at_s, f64::NAN, f64::NAN));
                error.status
            }
        };
        if outcome.statuses.last().is_none_or(|(_, last)| *last != status) {
            outcome.statuses.push((at_s, status));
        }
        if step == judged {
            let sources = world.sources(NODE);
            outcome.accepted = with(&sources, Verdict::Accepted);
            outcome.rejected = with(&sources, Verdict::Rejected);
        }
    }
    Ok(outcome)
}

fn with(sources: &Sources, verdict: Verdict) -> usize {
    sources.masters.iter().filter(|master| master.verdict == verdict).count()
}

impl Experiment for Masters {
    fn name(&self) -> &'static str {
        "masters"
    }

    fn question(&self) -> &'static str {
        "How many time masters must lie to make a clock wrong, and does the node detect them?"
    }

    fn parameters(&self) -> &'static [Parameter] {
        PARAMETERS
    }

    fn run(&self, setup: &Setup, progress: &dyn Progress) -> Result<Report, LabError> {
        let point = |case| Point {
            case,
            poll_s: setup.get("poll"),
            applied_ppm: setup.get("applied_drift").round() as u32,
            delay_ms: setup.get("delay"),
            lie_ms: setup.get("lie"),
            seed: seed_of(setup.seed(), 0),
        };
        let points = Case::ALL.map(point);
        progress.begin(points.len() as u64);
        let outcomes =
            sweep(&points, progress, |point| guarded(|| measure(*point)).map_err(failed))?;
        let measured: Vec<(Case, Outcome)> = Case::ALL.into_iter().zip(outcomes).collect();
        Ok(self.report(setup, &measured))
    }
}

impl Masters {
    fn report(&self, setup: &Setup, measured: &[(Case, Outcome)]) -> Report {
        let mut report = Report::new(self, "Masters that lie", setup);
        // The oscillator drifts by 0.3 of the applied rate, which four polls measure to a round trip.
        let applied_ms = setup.get("poll") * setup.get("applied_drift") / 1_000.0;
        let grows_ms = applied_ms.max(0.3 * applied_ms + setup.get("delay") / 2.0);
        let high_ms = 1.06 * (setup.get("delay") + grows_ms);
        let of = |desired: Case| measured.iter().find(|(case, _)| *case == desired).map(|(_, o)| o);
        let since = || Axis::new("since the lies began", "s");
        let draw = |title: &str, axis: Axis, cases: &[Case], value: fn(&(f64, f64, f64)) -> f64| {
            let chart = Chart::new(title, since(), axis);
            let found = cases.iter().filter_map(|case| Some((case, of(*case)?)));
            found.fold(chart, |chart, (case, outcome)| {
                let points = outcome.looks.iter().map(|look| (look.0, value(look))).collect();
                chart.series(case.name(), Style::Line, points)
            })
        };
        let some = [Case::OneOfThree, Case::TwoOfThree, Case::TwoOfThreeAlike];
        report.draw(
            draw("ε", Axis::new("ε", "ms"), &some, |look| look.1)
                .caption("In a gap the clock has no bound, and its node serves no requests."),
        );
        let some = [Case::OneOfThree, Case::TwoOfThreeAlike, Case::AlikeSlowly];
        report.draw(
            draw("Actual error", Axis::new("error", "ms"), &some, |look| look.2)
                .caption("The distance of the interval's middle from absolute time."),
        );
        let columns = [
            "masters",
            "accepted",
            "rejected",
            "largest ε (ms)",
            "largest error (ms)",
            "wrong for (s)",
            "status",
        ];
        let mut table = Table::new("Who lies, and what the clock does", &columns);
        for (case, outcome) in measured {
            let statuses = outcome.statuses.iter().take(4);
            let statuses: Vec<String> =
                statuses.map(|(at_s, status)| format!("{status} from {at_s:.0} s")).collect();
            table.row(vec![
                case.name().into(),
                outcome.accepted.to_string(),
                outcome.rejected.to_string(),
                format!("{:.2}", outcome.epsilon_max_ms()),
                format!("{:.2}", outcome.error_max_ms()),
                format!("{:.1}", outcome.wrong_s),
                statuses.join(", "),
            ]);
        }
        report.tabulate(table);
        let wrong = |outcome: &Outcome| match outcome.wrong_s {
            0.0 => "never wrong".to_string(),
            seconds => format!("wrong for {seconds:.1} s"),
        };
        for (case, outcome) in measured.iter().filter(|(case, _)| case.is_minority()) {
            let rejected = outcome.rejected;
            let liars = case.liars();
            let epsilon_ms = outcome.epsilon_max_ms();
            report.find(
                case.name(),
                format!("{rejected} rejected, ε ≤ {epsilon_ms:.2} ms, {}", wrong(outcome)),
                format!("{liars} rejected, ε ≤ {high_ms:.2} ms as without lies, never wrong"),
                rejected == liars
                    && outcome.accepted == case.masters() - liars
                    && epsilon_ms <= high_ms
                    && outcome.wrong_s == 0.0,
            );
        }
        let none = Outcome::default();
        let apart = of(Case::TwoOfThree).unwrap_or(&none);
        let grown_ms = report.figure("ε without a majority", "ms", apart.epsilon_max_ms());
        report.find(
            Case::TwoOfThree.name(),
            format!("{} accepted, ε ≤ {grown_ms:.1} ms, {}", apart.accepted, wrong(apart)),
            format!("0 accepted, ε grows above {:.1} ms, never wrong", 1.5 * high_ms),
            apart.accepted == 0 && grown_ms > 1.5 * high_ms && apart.wrong_s == 0.0,
        );
        let alike = of(Case::TwoOfThreeAlike).unwrap_or(&none);
        let broken_s = alike.since_s(Status::Broken).unwrap_or(f64::INFINITY);
        report.figure("until a lying majority stops the node", "s", broken_s);
        let stood_s = alike.wrong_since_s.unwrap_or(WATCHED_POLLS * setup.get("poll")) - broken_s;
        report.find(
            Case::TwoOfThreeAlike.name(),
            format!("broken after {broken_s:.1} s, for {stood_s:.0} s"),
            format!("broken after at most {:.0} s, for at least 3 polls", setup.get("poll") + 1.0),
            broken_s <= setup.get("poll") + 1.0 && stood_s >= 3.0 * setup.get("poll"),
        );
        let fooled: f64 = [Case::AlikeFromTheStart, Case::AlikeSlowly]
            .into_iter()
            .filter_map(of)
            .map(|o| o.wrong_s)
            .fold(f64::INFINITY, f64::min);
        let outgrows = 0.75 * applied_ms * WATCHED_POLLS > 2.0 * high_ms;
        report.find(
            "2 of 3 lie alike, from the start or slowly",
            format!("wrong for {fooled:.0} s at least"),
            if outgrows {
                "wrong: a consistent majority cannot be detected"
            } else {
                "any: the slow lie may stay within ε until the run ends"
            },
            (fooled > 0.0 || !outgrows) && fooled.is_finite(),
        );
        report.summarize(format!(
            "A minority of lying masters is rejected without any cost. An inconsistent majority is \
             not trusted, and ε grows, to {grown_ms:.0} ms here. A consistent majority that begins \
             to lie at once stops the node after {broken_s:.0} s, and is believed a few polls \
             later. One that lies from the start, or drifts away slowly, is never noticed."
        ));
        report.note(GROWTH_OF_EPSILON);
        report.note(
            "A round of answers is accepted when more than half of all masters, including silent \
             ones, agree (Marzullo's algorithm). If a majority contradicts the previous bound, \
             either the clock has exceeded its rate or the majority lies. In both cases the node \
             has no bound. After a few polls without a new contradiction the masters are trusted \
             again, because a clock error is the more likely cause. An operator should have \
             checked them by then.",
        );
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Silent;

    #[test]
    fn minorities_of_liars_are_rejected_and_majorities_are_not_believed_at_once() {
        let setup = Setup::new(PARAMETERS, 1, &[]).unwrap();
        let report = Masters.run(&setup, &Silent).unwrap();
        assert!(report.holds(), "{:#?}", report.findings);
    }
}
