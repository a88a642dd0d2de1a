//! Table 3 of the paper: operations with one, three and five replicas.

use super::prepared::{Prepared, find_near, ms, play_all, scenario};
use crate::Report;
use crate::report::scenario::{average, cell};
use crate::report::{Axis, Chart, Style, Table};
use crate::run::Outcome;
use crate::scenario::Scenario;
use crate::{LabError, Parameter, Progress, Setup};
use sim::Party;

pub const EXPERIMENT: Prepared = Prepared {
    name: "replicas",
    title: "One, three and five replicas (Table 3)",
    question: "What do more replicas cost a write, and what do they give a read?",
    parameters: &[
        Parameter::measure("epsilon", "ms", 4.0, (0.0, 50.0), "half-width of every clock"),
        Parameter::measure("delay", "ms", 0.5, (0.05, 20.0), "one-way delay of every message"),
        Parameter::measure("sync", "ms", 8.0, (0.01, 50.0), "duration of a disk sync"),
        Parameter::count("rounds", "", 40, (20, 200), "operations of each of 15 clients"),
    ],
    run,
};

/// Each operation's workload, and its name there.
const OPERATIONS: [(&str, &str); 3] =
    [("writes", "write"), ("reads", "read"), ("snapshot-reads", "snapshot read")];

/// A row of Table 3, with a value for each operation.
struct Published {
    label: &'static str,
    replicas: usize,
    latency_ms: [f64; 3],
    thousands_per_s: [f64; 3],
}

const NONE: f64 = f64::NAN;
/// `1D` is one replica without commit wait.
const TABLE_3: [Published; 4] = [
    Published {
        label: "1D",
        replicas: 1,
        latency_ms: [9.4, NONE, NONE],
        thousands_per_s: [4.0, NONE, NONE],
    },
    Published {
        label: "1",
        replicas: 1,
        latency_ms: [14.4, 1.4, 1.3],
        thousands_per_s: [4.1, 10.9, 13.5],
    },
    Published {
        label: "3",
        replicas: 3,
        latency_ms: [13.9, 1.3, 1.2],
        thousands_per_s: [2.2, 13.8, 38.5],
    },
    Published {
        label: "5",
        replicas: 5,
        latency_ms: [14.4, 1.4, 1.3],
        thousands_per_s: [2.8, 25.3, 50.0],
    },
];

fn scenario_of(row: &Published, workload: &str, setup: &Setup) -> Scenario {
    let zones = &["a", "b", "c", "d", "e"][..row.replicas];
    // The own zone is a little nearer, so that snapshot reads stay in it.
    let delay = |from, to| ms(setup.get("delay") * if from == to { 0.8 } else { 1.0 });
    let delays: Vec<Vec<String>> =
        zones.iter().map(|from| zones.iter().map(|to| delay(from, to)).collect()).collect();
    let choices = [
        ("regions", format!("{zones:?}")),
        ("delays", format!("{delays:?}")),
        ("servers", row.replicas.to_string()),
        ("replicas", row.replicas.to_string()),
        ("epsilon", ms(if row.label == "1D" { 0.0 } else { setup.get("epsilon") })),
        ("sync", ms(setup.get("sync"))),
        // As in the paper, the load is so light that few writes queue for the disk.
        ("pause", ms(if workload == "writes" { 100.0 + 200.0 * setup.get("sync") } else { 10.0 })),
        ("name", workload.into()),
        ("rounds", setup.count("rounds").to_string()),
    ];
    scenario(include_str!("replicas.toml"), &choices)
}

/// The operations for each message of the busiest server.
fn capacity(outcome: &Outcome) -> f64 {
    let servers = outcome.traffic.iter().filter(|(party, _)| matches!(party, Party::Server(_)));
    outcome.done() as f64 / servers.map(|(_, messages)| *messages).max().unwrap_or(0) as f64
}

fn run(study: &mut Report, setup: &Setup, progress: &dyn Progress) -> Result<(), LabError> {
    let scenarios = TABLE_3
        .iter()
        .flat_map(|row| OPERATIONS.map(|(workload, _)| scenario_of(row, workload, setup)));
    let outcomes = play_all(&scenarios.collect::<Vec<_>>(), setup, progress)?;
    let latency = |row: usize, kind: usize| {
        average(&outcomes[3 * row + kind].latencies_ms(OPERATIONS[kind].1))
    };
    let gain = |row: usize, kind: usize| {
        capacity(&outcomes[3 * row + kind]) / capacity(&outcomes[3 + kind])
    };
    let published = |row: usize, kind: usize| {
        TABLE_3[row].thousands_per_s[kind] / TABLE_3[1].thousands_per_s[kind]
    };
    present(study, "Latency", "ms", &|row, kind| {
        [latency(row, kind), TABLE_3[row].latency_ms[kind]]
    });
    present(study, "Capacity", "times that of one replica", &|row, kind| {
        [gain(row, kind), published(row, kind)]
    });
    let [one, three, five] = [1, 2, 3].map(|row| {
        study.figure(format!("write, replicas: {}", TABLE_3[row].label), "ms", latency(row, 0))
    });
    let reads = study.figure("capacity for snapshot reads, replicas: 5", "times", gain(3, 2));
    let writes = study.figure("capacity for writes, replicas: 5", "times", gain(3, 0));
    study.summarize(format!(
        "A write takes {one:.1} ms with one replica, {three:.1} with three and {five:.1} with five. \
         Five replicas have {reads:.1} times the capacity of one for snapshot reads, and {writes:.1} \
         times for writes."
    ));
    let waited_ms = latency(0, 0).max(1.6 * setup.get("delay") + 2.0 * setup.get("epsilon"));
    find_near(
        study,
        "a write with one replica",
        one,
        waited_ms,
        "commit wait runs beside the sync",
    );
    find_near(
        study,
        "a write with five replicas",
        five,
        three,
        "as with three, for followers work in parallel",
    );
    study.find(
        "capacity of five replicas for snapshot reads",
        format!("{reads:.1} times"),
        "over 2 times (the paper: 3.7)",
        reads > 2.0,
    );
    study.find(
        "capacity of five replicas for writes",
        format!("{writes:.1} times"),
        "below that of one (the paper: 0.7)",
        writes < 1.0,
    );
    study.note(
        "Simulated servers need no processor time, so they have no throughput. Capacity stands in \
         for it: operations for each message that the busiest server sends or receives, without \
         batches. The paper's column is its throughput, relative to one replica.",
    );
    study.note(
        "1D is one replica without commit wait. The default sync is chosen to match the paper's \
         1D. There, commit wait adds about 5 ms. Here it runs beside the sync, and shows only when \
         2ε is longer.",
    );
    Ok(())
}

/// Adds a chart and a table. `pair` gives the measured and the published value.
fn present(study: &mut Report, title: &str, unit: &str, pair: &dyn Fn(usize, usize) -> [f64; 2]) {
    let mut table = Table::new(format!("{title} ({unit})"), &["replicas"]);
    let mut chart = Chart::new(title, Axis::new("replicas", ""), Axis::new("", unit));
    for (kind, (_, name)) in OPERATIONS.into_iter().enumerate() {
        let line = |part: usize| {
            (1..TABLE_3.len())
                .map(|row| (TABLE_3[row].replicas as f64, pair(row, kind)[part]))
                .collect()
        };
        chart = chart.series(name, Style::Points, line(0)).series(
            format!("{name}, paper"),
            Style::Dashed,
            line(1),
        );
        table.columns.extend([name.into(), format!("paper: {name}")]);
    }
    for (row, published) in TABLE_3.iter().enumerate() {
        let cells =
            (0..OPERATIONS.len()).flat_map(|kind| pair(row, kind)).map(|value| cell(value, 1));
        table.row([published.label.into()].into_iter().chain(cells).collect());
    }
    study.draw(chart);
    study.tabulate(table);
}
