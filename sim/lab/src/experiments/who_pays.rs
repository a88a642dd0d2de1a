//! Four orderings on the same servers and workload, against clock error and distance.

use super::prepared::{Prepared, is_near, ms, play_all, scenario};
use crate::Report;
use crate::report::scenario::{anomalies, average, cell, explanation, promise};
use crate::report::{Axis, Chart, Style, Table};
use crate::run::Outcome;
use crate::scenario::{Ordering, Scenario};
use crate::statistics::highest;
use crate::{LabError, Parameter, Progress, Setup};
use history::Anomaly;

pub const EXPERIMENT: Prepared = Prepared {
    name: "who-pays",
    title: "Who pays for order",
    question: "What do TrueTime, hybrid clocks, a timestamp oracle and plain clocks cost and allow?",
    parameters: &[
        Parameter::measure(
            "epsilon",
            "ms",
            10.0,
            (0.1, 250.0),
            "bound of every clock; 0 to 2 times it is also tried",
        ),
        Parameter::measure(
            "distance",
            "ms",
            1.0,
            (0.1, 100.0),
            "one-way delay between regions; 0.5 to 40 ms is also tried",
        ),
        Parameter::count(
            "rounds",
            "",
            100,
            (30, 500),
            "rounds of two writes and two reads at each point",
        ),
    ],
    run,
};

const EPSILON_TIMES: [f64; 5] = [0.0, 0.25, 0.5, 1.0, 2.0];
/// The index of the point with the given ε and distance.
const GIVEN: usize = 3;
const DISTANCES_MS: [f64; 5] = [0.5, 5.0, 10.0, 20.0, 40.0];
/// The point at which each ordering runs with its planted fault.
const CONTROL: Point = Point { epsilon_ms: 10.0, distance_ms: 1.0 };
/// The error of the clocks in two of the regions, as a part of ε.
const ERROR: f64 = 0.9;
const SYNC_MS: f64 = 0.1;

/// The name, the unit, and how to get it from an outcome.
type Measure = (&'static str, &'static str, fn(&Outcome) -> f64);

const MEASURES: [Measure; 7] = [
    ("write", "ms", write_ms),
    ("read", "ms", |it| average(&it.latencies_ms("read"))),
    ("restarts", "", |it| it.journal.restarts as f64),
    ("messages", "per transaction", Outcome::messages_per_transaction),
    ("stale reads", "", |it| it.count(Anomaly::StaleRead) as f64),
    ("causal reverses", "", |it| it.count(Anomaly::CausalReverse) as f64),
    ("write after a read", "ms", |it| average(&it.latencies_ms("write after a read"))),
];
/// The number of measures that get charts.
const DRAWN: usize = 6;

#[derive(Clone, Copy)]
struct Point {
    epsilon_ms: f64,
    distance_ms: f64,
}

/// A point, and its outcomes in the order of [`Ordering::ALL`].
type Measured<'o> = (Point, &'o [Outcome; 4]);

fn write_ms(outcome: &Outcome) -> f64 {
    average(&outcome.latencies_ms("write"))
}

fn scenarios(point: Point, setup: &Setup) -> [Scenario; 4] {
    Ordering::ALL.map(|(ordering, _)| {
        let choices = [
            ("ordering", ordering.into()),
            ("epsilon", ms(point.epsilon_ms)),
            ("distance", ms(point.distance_ms)),
            ("clocks.a.offset", ms(ERROR * point.epsilon_ms)),
            ("clocks.c.offset", ms(-ERROR * point.epsilon_ms)),
            ("pause", ms(10.0 + 4.0 * point.epsilon_ms)),
            ("rounds", setup.count("rounds").to_string()),
        ];
        scenario(include_str!("who_pays.toml"), &choices)
    })
}

fn run(study: &mut Report, setup: &Setup, progress: &dyn Progress) -> Result<(), LabError> {
    let given = Point { epsilon_ms: setup.get("epsilon"), distance_ms: setup.get("distance") };
    let by_error =
        EPSILON_TIMES.map(|times| Point { epsilon_ms: times * given.epsilon_ms, ..given });
    let points =
        [by_error, DISTANCES_MS.map(|distance_ms| Point { distance_ms, ..given })].concat();
    let mut all: Vec<Scenario> = points.iter().flat_map(|point| scenarios(*point, setup)).collect();
    all.extend(
        scenarios(CONTROL, setup).map(|sound| Scenario { has_planted_fault: true, ..sound }),
    );
    let outcomes = play_all(&all, setup, progress)?;
    let (fours, _) = outcomes.as_chunks::<4>();
    let measured: Vec<Measured<'_>> = points.into_iter().zip(fours).collect();
    headline(study, measured[GIVEN]);
    costs(study, &measured);
    promises(study, &measured);
    controls(study, &fours[measured.len()]);
    let (by_error, by_distance) = measured.split_at(EPSILON_TIMES.len());
    study.tabulate(table("At the given ε and distance", &measured[GIVEN..=GIVEN]));
    study.tabulate(table("Against clock error", by_error));
    study.tabulate(table("Against distance", by_distance));
    for measure in &MEASURES[..DRAWN] {
        study.draw(chart(measure, "ε", by_error, |point| point.epsilon_ms));
        study.draw(chart(measure, "distance", by_distance, |point| point.distance_ms));
    }
    study.note(
        "Each of three regions has three servers, a leader and a client. Its clocks are 0.9 ε \
         ahead, exact, or 0.9 ε behind, so all keep their bound. In each round, two clients write \
         two groups one after the other. A third reads one row before and one after that, and then \
         a new read asks for both. The oracle is in the first region. Heartbeats are not counted.",
    );
    Ordering::ALL.iter().for_each(|(_, ordering)| study.note(explanation(*ordering)));
    Ok(())
}

fn headline(study: &mut Report, (point, outcomes): Measured<'_>) {
    for (name, unit, measure) in &MEASURES[..DRAWN] {
        for ((_, ordering), outcome) in Ordering::ALL.iter().zip(outcomes) {
            study.figure(format!("{}: {name}", ordering.title()), unit, measure(outcome));
        }
    }
    let [true_time, hybrid, oracle, plain] = outcomes;
    study.summarize(format!(
        "With ε = {} ms and {} ms between regions, a write takes {:.1} ms with TrueTime and {:.1} \
         ms with an oracle; neither shows an anomaly. With hybrid clocks it takes {:.1} ms, but \
         reads restart {} times and see {} causal reverses. Plain clocks give {} stale reads.",
        point.epsilon_ms,
        point.distance_ms,
        write_ms(true_time),
        write_ms(oracle),
        write_ms(hybrid),
        hybrid.journal.restarts,
        hybrid.count(Anomaly::CausalReverse),
        plain.count(Anomaly::StaleRead),
    ));
    for ((_, ordering), outcome) in Ordering::ALL.iter().zip(outcomes) {
        let mut exhibit = outcome.exhibit.clone();
        exhibit.pictures.truncate(1);
        let moments = exhibit.timeline.moments.iter_mut().map(|moment| &mut moment.title);
        for title in moments.chain(exhibit.pictures.iter_mut().map(|picture| &mut picture.title)) {
            *title += &format!(" with {}", ordering.title());
        }
        study.exhibits.push(exhibit);
    }
}

/// Compares the writes with those of plain clocks, which only replicate.
fn costs(study: &mut Report, measured: &[Measured<'_>]) {
    let mut find = |what: &str, expected: &str, pair: &dyn Fn(&Measured<'_>) -> (f64, f64)| {
        let off_ms = highest(measured.iter().map(pair).map(|(is, should)| (is - should).abs()));
        let holds = measured.iter().map(pair).all(|(is, should)| is_near(is, should));
        study.find(what, format!("at most {off_ms:.2} ms off"), expected, holds);
    };
    find("TrueTime: a write at its leader", "max(2ε, replication)", &|(
        point,
        [true_time, .., plain],
    )| {
        let replication_ms = 2.0 * point.distance_ms + SYNC_MS;
        (
            write_ms(true_time) - write_ms(plain) + replication_ms,
            replication_ms.max(2.0 * point.epsilon_ms),
        )
    });
    let remote_ms = |outcome: &Outcome| {
        let writes = outcome.journal.timings.get("write").into_iter().flat_map(|it| &it.samples);
        average(&writes.filter(|it| it.client != 1).map(|it| it.latency_ms).collect::<Vec<_>>())
    };
    find("timestamp oracle: its cost in another region", "one round trip", &|(
        point,
        [.., oracle, plain],
    )| {
        (remote_ms(oracle) - remote_ms(plain), 2.0 * point.distance_ms)
    });
}

fn promises(study: &mut Report, measured: &[Measured<'_>]) {
    let of =
        |ordering: Ordering| measured.iter().map(move |(_, outcomes)| &outcomes[ordering as usize]);
    for (_, ordering) in Ordering::ALL {
        let broken = of(ordering).filter(|it| !it.keeps_promise() || it.failed() > 0).count();
        let what = format!("{}: {}", ordering.title(), promise(ordering));
        study.find(
            what,
            format!("at {} of {} points", measured.len() - broken, measured.len()),
            "at all",
            broken == 0,
        );
    }
    // A read and a write take up to seven delays. The clocks must differ by more.
    let is_likely =
        measured.iter().any(|(point, _)| ERROR * point.epsilon_ms > 7.0 * point.distance_ms + 1.0);
    let expected = if is_likely { "some" } else { "any: messages take as long as clocks differ" };
    for (ordering, anomaly) in
        [(Ordering::Hybrid, Anomaly::CausalReverse), (Ordering::Plain, Anomaly::StaleRead)]
    {
        let count: usize = of(ordering).map(|outcome| outcome.count(anomaly)).sum();
        study.find(
            format!("{}: {anomaly}s at all points", ordering.title()),
            count.to_string(),
            expected,
            count > 0 || !is_likely,
        );
    }
}

fn controls(study: &mut Report, planted: &[Outcome; 4]) {
    let faults =
        ["no commit wait", "no restarts", "readers do not ask", "a timestamp for each row"];
    let mut table =
        Table::new("Planted faults", &["ordering", "fault", "torn snapshot", "anomalies"]);
    for (((_, ordering), fault), outcome) in Ordering::ALL.iter().zip(faults).zip(planted) {
        let torn = if outcome.has_torn_read { "yes" } else { "no" };
        table.row(vec![ordering.title().into(), fault.into(), torn.into(), anomalies(outcome)]);
    }
    study.tabulate(table);
    let caught = planted.iter().filter(|outcome| !outcome.keeps_promise()).count();
    study.find(
        "planted faults that the checkers catch",
        format!("{caught} of 4"),
        "all",
        caught == 4,
    );
}

fn table(title: &str, measured: &[Measured<'_>]) -> Table {
    let mut table = Table::new(title, &["ordering", "ε (ms)", "distance (ms)"]);
    table
        .columns
        .extend(MEASURES.map(
            |(name, unit, _)| if unit == "ms" { format!("{name} (ms)") } else { name.into() },
        ));
    for (_, ordering) in Ordering::ALL {
        for (point, outcomes) in measured {
            let mut row = vec![
                ordering.title().into(),
                point.epsilon_ms.to_string(),
                point.distance_ms.to_string(),
            ];
            row.extend(MEASURES.map(|(_, unit, measure)| {
                cell(measure(&outcomes[ordering as usize]), usize::from(!unit.is_empty()))
            }));
            table.row(row);
        }
    }
    table
}

fn chart(
    (name, unit, measure): &Measure,
    against: &str,
    measured: &[Measured<'_>],
    x: fn(&Point) -> f64,
) -> Chart {
    let chart = Chart::new(
        format!("Against {against}: {name}"),
        Axis::new(against, "ms"),
        Axis::new(*name, *unit),
    );
    Ordering::ALL.iter().fold(chart, |chart, (_, ordering)| {
        let points = measured
            .iter()
            .map(|(point, outcomes)| (x(point), measure(&outcomes[*ordering as usize])));
        chart.series(ordering.title(), Style::Line, points.collect())
    })
}
