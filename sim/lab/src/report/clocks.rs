//! The parts of a scenario's report that are about clocks and time masters.

use super::scenario::{average, cell};
use super::verdicts::time;
use super::{Axis, Chart, Style, Table};
use crate::Report;
use crate::run::ClockCourse;
use crate::scenario::{Event, MS, SECOND, Scenario};
use crate::statistics::{highest, percentile};

/// The number of clocks in a chart, and of events that are marked.
const CLOCKS_DRAWN: usize = 3;
const MARKS_MAX: usize = 8;

/// The time axis of a run, with its events.
pub struct Span {
    marks: Vec<(f64, String)>,
}

impl Span {
    pub fn of(scenario: &Scenario, events: &[Event]) -> Span {
        let marks = events.iter().flat_map(|event| {
            let name = event.what.label(&scenario.machines);
            let end = (event.during.end, format!("{name}: end"));
            [(event.during.start, name), end]
        });
        let marks = marks.filter(|(at_ns, _)| *at_ns <= scenario.duration_ns).take(MARKS_MAX);
        Span { marks: marks.map(|(at_ns, label)| (at_ns as f64 / SECOND as f64, label)).collect() }
    }

    /// An empty chart of milliseconds over that time.
    pub fn chart(&self, title: &str, y: &str) -> Chart {
        let chart = Chart::new(title, Axis::new("time", "s"), Axis::new(y, "ms"));
        self.marks.iter().fold(chart, |chart, (at_s, label)| chart.mark(*at_s, label))
    }
}

/// The sentences on masters that lie or disagree, and on clocks without a bound.
pub fn troubles(clocks: &[ClockCourse], masters: &[ClockCourse]) -> Vec<String> {
    let mut sentences = Vec::new();
    if let wrong @ 1.. = masters.iter().filter(|master| master.miss_ms > 0.0).count() {
        let most = cell(highest(masters.iter().map(|master| master.miss_ms)), 3);
        let all = masters.len();
        sentences
            .push(format!("{wrong} of {all} time masters missed true time, by up to {most} ms."));
    }
    sentences.extend(spans(clocks));
    if let unbounded @ 1.. = clocks.iter().filter(|it| it.unbounded_percent() > 0.0).count() {
        sentences.push(format!("For a time, {unbounded} of the clocks had no bound."));
    }
    sentences
}

pub fn spans(clocks: &[ClockCourse]) -> Option<String> {
    let count = clocks.iter().map(|clock| clock.notes.spans).sum::<usize>();
    let text =
        format!("Polls whose bound spans masters without a majority: {}.", cell(count as f64, 0));
    (count > 0).then_some(text)
}

pub fn eviction(clocks: &[ClockCourse]) -> Option<String> {
    clocks.iter().find_map(|clock| {
        let (at_ns, error) = clock.eviction()?;
        Some(format!("At {}, {} was evicted: {}.", time(*at_ns), clock.name, error.reason))
    })
}

/// `anomalies` are the seconds at which they began.
pub fn add(study: &mut Report, span: &Span, clocks: &[ClockCourse], anomalies: &[f64]) {
    let Some(worst) = clocks.first() else { return };
    study.figure("error beyond the bound", "ms", worst.miss_ms);
    let epsilons = clocks.iter().flat_map(|clock| &clock.epsilon);
    study.figure("largest ε", "ms", highest(epsilons.map(|point| point.1)));
    let looks = clocks.iter().flat_map(|clock| &clock.looks);
    let epsilons = Vec::from_iter(looks.filter_map(|it| Some(it.1?.epsilon_ns as f64 / MS as f64)));
    study.figure("mean ε", "ms", average(&epsilons));
    study.figure("99th percentile of ε", "ms", percentile(&epsilons, 99.0));
    let errors = clocks.iter().map(ClockCourse::signed_error_ms).filter(|ms| ms.is_finite());
    let furthest = errors.max_by(|a, b| a.abs().total_cmp(&b.abs()));
    study.figure("signed error", "ms", furthest.unwrap_or(f64::NAN));
    let losses = clocks.iter().filter(|clock| clock.notes.loss.is_some());
    study.figure("clocks without a bound", "", losses.count() as f64);
    let mut chart = span
        .chart("The worst clocks", "distance from true time")
        .caption("A clock is honest while its error stays below its ε. In a gap it has no bound.")
        .series(format!("ε of {}", worst.name), Style::Dashed, worst.epsilon.clone());
    for clock in clocks.iter().take(CLOCKS_DRAWN) {
        chart = chart.series(format!("error of {}", clock.name), Style::Line, clock.error.clone());
    }
    if !anomalies.is_empty() {
        let cases = anomalies.iter().map(|at_s| (*at_s, 0.0));
        chart = chart.series("an anomaly", Style::Points, cases.collect());
    }
    study.draw(chart);
    study.tabulate(table("Clocks", clocks));
}

/// Draws the masters, unless all are exact.
pub fn add_masters(study: &mut Report, span: &Span, masters: &[ClockCourse]) {
    let reach = |it: &ClockCourse| highest(it.error.iter().chain(&it.epsilon).map(|it| it.1));
    let mut inexact = Vec::from_iter(masters.iter().filter(|master| reach(master) > 0.0));
    inexact.sort_by(|a, b| b.miss_ms.total_cmp(&a.miss_ms).then(reach(b).total_cmp(&reach(a))));
    let Some(worst) = inexact.first() else { return };
    let mut chart = span
        .chart("The worst time masters", "ahead of true time")
        .caption("A master lies while its error exceeds its ε. In a gap it has no time.")
        .series(format!("ε of {}", worst.name), Style::Dashed, worst.epsilon.clone());
    for master in inexact.iter().take(CLOCKS_DRAWN) {
        let points = master.notes.readings.errors().map(|(at, error)| {
            (at as f64 / 1e6, error.map_or(f64::NAN, |error| (error * 1_000) as f64 / MS as f64))
        });
        let mut points = Vec::from_iter(points);
        points.extend(points.last().zip(master.error.last()).map(|(last, end)| (end.0, last.1)));
        chart = chart.series(format!("error of {}", master.name), Style::Step, points);
    }
    study.draw(chart);
    study.tabulate(table("Time masters", masters));
}

fn table(title: &str, clocks: &[ClockCourse]) -> Table {
    let columns = [
        "machine",
        "region",
        "largest ε (ms)",
        "largest error (ms)",
        "beyond ε (ms)",
        "no bound (%)",
    ];
    let mut table = Table::new(title, &columns);
    for clock in clocks {
        let [epsilon, error] =
            [&clock.epsilon, &clock.error].map(|line| cell(highest(line.iter().map(|it| it.1)), 3));
        table.row(vec![
            clock.name.clone(),
            clock.region.clone(),
            epsilon,
            error,
            cell(clock.miss_ms, 3),
            cell(clock.unbounded_percent(), 1),
        ]);
    }
    table
}
