//! Cluster time beside time masters, through a failure and at a distance.

use super::prepared::{Prepared, ms, play_all, scenario};
use crate::Report;
use crate::report::scenario::{average, cell};
use crate::report::{Axis, Chart, Style, Table};
use crate::run::Outcome;
use crate::{LabError, Parameter, Progress, Setup};
use std::ops::Range;

pub const EXPERIMENT: Prepared = Prepared {
    name: "time-sources",
    title: "Cluster time, three masters or one",
    question: "What does each source of time cost at a distance, and when a region fails?",
    parameters: &[
        Parameter::measure("round_trip", "ms", 80.0, (40.0, 400.0), "between distant regions"),
        Parameter::measure(
            "poll",
            "s",
            2.0,
            (1.0, 10.0),
            "the pause between two polls of the masters",
        ),
    ],
    run,
};

const SOURCES: [&str; 4] = ["perfect clocks", "cluster time", "three masters", "one master"];
const NEAR_MS: f64 = 1.0;
/// Seconds of the scenario, around its failure.
const BEFORE: Range<f64> = 0.0..15.0;
const AFTER: Range<f64> = 30.0..40.0;

fn epsilons(outcome: &Outcome) -> Vec<(f64, f64)> {
    outcome
        .clocks
        .iter()
        .filter(|clock| clock.name == "n1")
        .flat_map(|clock| clock.epsilon.clone())
        .collect()
}

/// The leader's mean ε before the failure and at the end, and then the same for a commit.
fn measures(outcome: &Outcome) -> [f64; 4] {
    let samples = outcome.journal.timings.values().flat_map(|timing| &timing.samples);
    let (epsilons, commits) =
        (epsilons(outcome), Vec::from_iter(samples.map(|it| (it.ended_s, it.latency_ms))));
    [(&epsilons, BEFORE), (&epsilons, AFTER), (&commits, BEFORE), (&commits, AFTER)].map(
        |(points, during)| {
            average(&Vec::from_iter(
                points.iter().filter(|it| during.contains(&it.0)).map(|it| it.1),
            ))
        },
    )
}

fn run(study: &mut Report, setup: &Setup, progress: &dyn Progress) -> Result<(), LabError> {
    let (trips, poll) = ([NEAR_MS, setup.get("round_trip")], ("poll", ms(1e3 * setup.get("poll"))));
    let sources = [
        vec![("epsilon", ms(0.0))],
        vec![("time", "cluster".into())],
        vec![poll.clone()],
        vec![poll, ("masters", "c".into())],
    ];
    let scenarios = trips.map(|trip| {
        sources.clone().map(|source| {
            scenario(
                include_str!("time_sources.toml"),
                &[source, vec![("distance", ms(trip / 2.0))]].concat(),
            )
        })
    });
    let outcomes = play_all(scenarios.as_flattened(), setup, progress)?;
    present(study, trips, &outcomes);
    let [_, cluster, three, one, perfect_far, cluster_far] =
        std::array::from_fn(|at| measures(&outcomes[at]));
    let ratio = study.figure(
        "a distant commit with cluster time, beside perfect clocks",
        "",
        (cluster_far[2] / perfect_far[2]).max(cluster_far[3] / perfect_far[3]),
    );
    let ends = [(1, cluster), (2, three), (3, one)].map(|(source, all)| {
        study.figure(format!("ε after the failure, {}", SOURCES[source]), "ms", all[1])
    });
    study.summarize(format!(
        "After a region fails, ε is {:.1} ms with cluster time and {:.1} ms with three masters. With one \
         master it grows, to {:.1} ms here. At a round trip of {} ms, a commit with cluster time takes \
         {ratio:.2} times as long as with perfect clocks.", ends[0], ends[1], ends[2], trips[1]));
    let harms: usize = outcomes.iter().map(|it| it.all_anomalies() + it.outages.len()).sum();
    study.find(
        "anomalies and outages",
        harms.to_string(),
        "none: a majority of the servers remains",
        harms == 0,
    );
    study.find(
        "a distant commit, beside perfect clocks",
        cell(ratio, 2),
        "at most 1.1: it waits while it replicates",
        ratio <= 1.1,
    );
    study.find(
        "ε of cluster time after the failure",
        format!("{:.2} ms", ends[0]),
        "below the round trip",
        ends[0] < NEAR_MS,
    );
    study.find(
        "ε without the only master",
        format!("{:.1} ms", ends[2]),
        "grows by 0.2 ms a second",
        ends[2] > one[0] + 3.0,
    );
    study.note("Each region has one server. Three masters have a region each, and a single one is in the \
                region that fails. Distant masters widen ε as distant keepers do, but a site can have \
                its own masters. Keepers are always as far apart as the root group's voters.");
    Ok(())
}

fn present(study: &mut Report, trips: [f64; 2], outcomes: &[Outcome]) {
    let columns = [
        "source",
        "round trip (ms)",
        "ε (ms)",
        "ε after (ms)",
        "commit (ms)",
        "commit after (ms)",
        "largest ε (ms)",
    ];
    let mut table = Table::new("Before and after the failure", &columns);
    for (trip, outcomes) in trips.into_iter().zip(outcomes.chunks(SOURCES.len())) {
        let mut chart = Chart::new(format!("The leader's ε at a round trip of {trip} ms"), Axis::new("time", "s"), Axis::new("ε", "ms"))
            .caption("Two of three keepers or masters are still a majority. Without its only master, a clock can only widen its interval.")
            .mark(BEFORE.end, "a region fails");
        for (source, outcome) in SOURCES.into_iter().zip(outcomes) {
            chart = chart.series(source, Style::Line, epsilons(outcome));
            table.row(
                [source.into(), trip.to_string()]
                    .into_iter()
                    .chain(measures(outcome).map(|ms| cell(ms, 1)))
                    .chain([cell(epsilons(outcome).iter().map(|it| it.1).fold(0.0, f64::max), 1)])
                    .collect(),
            );
        }
        study.draw(chart);
    }
    study.tabulate(table);
}
