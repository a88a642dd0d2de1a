//! Table 6 of the paper: the latencies that F1 saw, with replicas on two coasts.

use super::prepared::{Prepared, ms, play_all, scenario};
use crate::Report;
use crate::report::scenario::{average, cell};
use crate::report::{Axis, Chart, Style, Table};
use crate::statistics::{deviation, percentile};
use crate::{LabError, Parameter, Progress, Setup};

pub const EXPERIMENT: Prepared = Prepared {
    name: "f1",
    title: "Five replicas on two coasts (Table 6)",
    question: "What do reads and commits cost with replicas placed like those of F1?",
    parameters: &[
        Parameter::measure("epsilon", "ms", 4.0, (0.0, 50.0), "half-width of every clock"),
        Parameter::measure(
            "near",
            "ms",
            8.0,
            (0.5, 30.0),
            "one-way delay between data centres of one coast",
        ),
        Parameter::measure("far", "ms", 35.0, (30.0, 100.0), "one-way delay between the coasts"),
        Parameter::measure("sync", "ms", 8.0, (0.01, 50.0), "duration of a disk sync"),
        Parameter::count("rounds", "", 300, (30, 3_000), "operations of each of 4 clients"),
    ],
    run,
};

/// The paper's name of an operation, the workload's, and its mean and deviation in Table 6.
const TABLE_6: [(&str, &str, f64, f64); 3] = [
    ("all reads", "read", 8.7, 376.4),
    ("single-site commit", "write", 72.3, 112.8),
    ("multi-site commit", "write of two groups", 103.0, 52.2),
];
const LOCAL_MS: f64 = 0.25;

/// The delays between three data centres in the east and two in the west.
fn delays(setup: &Setup) -> Vec<Vec<String>> {
    let delay = |from: usize, to: usize| match (from == to, from / 3 == to / 3) {
        (true, _) => LOCAL_MS,
        (false, true) => setup.get("near"),
        (false, false) => setup.get("far"),
    };
    (0..5).map(|from| (0..5).map(|to| ms(delay(from, to))).collect()).collect()
}

fn run(study: &mut Report, setup: &Setup, progress: &dyn Progress) -> Result<(), LabError> {
    let scenarios = ["[]", "[{ at = '0s', crash = 'east-3' }]"].map(|events| {
        let choices = [
            ("delays", format!("{:?}", delays(setup))),
            ("epsilon", ms(setup.get("epsilon"))),
            ("sync", ms(setup.get("sync"))),
            ("rounds", setup.count("rounds").to_string()),
            ("events", events.into()),
        ];
        scenario(include_str!("f1.toml"), &choices)
    });
    let outcomes = play_all(&scenarios, setup, progress)?;
    let columns = [
        "operation",
        "mean",
        "±",
        "longest",
        "mean, quorum over both coasts",
        "paper: mean",
        "paper: ±",
    ];
    let mut table = Table::new("Latency (ms)", &columns);
    let mut chart = Chart::new(
        "Latency by percentile",
        Axis::new("percentile", ""),
        Axis::new("latency", "ms"),
    );
    let mut means = Vec::new();
    for (operation, name, paper, spread) in TABLE_6 {
        let all = outcomes[0].latencies_ms(name);
        means.push(study.figure(operation, "ms", average(&all)));
        let row = [
            average(&all),
            deviation(&all),
            percentile(&all, 100.0),
            average(&outcomes[1].latencies_ms(name)),
            paper,
            spread,
        ];
        table.row([operation.into()].into_iter().chain(row.map(|value| cell(value, 1))).collect());
        chart = chart.series(
            operation,
            Style::Line,
            (0..=100).map(f64::from).map(|p| (p, percentile(&all, p))).collect(),
        );
    }
    study.draw(chart);
    study.tabulate(table);
    let across = study.figure(
        "single-site commit over both coasts",
        "ms",
        average(&outcomes[1].latencies_ms("write")),
    );
    study.summarize(format!(
        "A read takes {:.1} ms, a commit in one group {:.1} ms, and in two groups {:.1} ms. If the \
         quorum needs the other coast, a commit in one group takes {across:.1} ms.",
        means[0], means[1], means[2]
    ));
    let in_order = means.iter().map(|value| cell(*value, 1)).collect::<Vec<_>>().join(", ");
    study.find(
        "read, single-site commit, multi-site commit",
        in_order + " ms",
        "none below the one before, as in the paper",
        means.is_sorted(),
    );
    for (outcome, (quorum, delay)) in
        outcomes.iter().zip([("one coast", "near"), ("both coasts", "far")])
    {
        let predicted = 2.0 * LOCAL_MS
            + (2.0 * setup.get(delay) + setup.get("sync")).max(2.0 * setup.get("epsilon"));
        let fastest = percentile(&outcome.latencies_ms("write"), 0.0);
        super::prepared::find_near(
            study,
            &format!("the fastest commit with a quorum on {quorum}"),
            fastest,
            predicted,
            "max(2ε, replication)",
        );
    }
    study.note(
        "The paper gives the places of the replicas, but not their delays; those here are \
         assumptions. For the quorum over both coasts, one data centre in the east is down. F1's \
         figures are from a day in production, with lock conflicts and reads from disks. Neither \
         occurs here, so the deviations are much smaller.",
    );
    Ok(())
}
