//! Schema changes by a client whose clock is wrong.

use super::prepared::{Prepared, ms, play_all, scenario};
use crate::Report;
use crate::report::scenario::cell;
use crate::report::{Axis, Chart, Style, Table};
use crate::run::Outcome;
use crate::{LabError, Parameter, Progress, Setup};

pub const EXPERIMENT: Prepared = Prepared {
    name: "schema-change",
    title: "A schema change under a wrong clock",
    question: "What goes wrong when the client that changes the schema has a wrong clock?",
    parameters: &[
        Parameter::measure(
            "epsilon",
            "ms",
            4.0,
            (0.5, 20.0),
            "the half-width that every clock claims",
        ),
        Parameter::measure(
            "error",
            "ms",
            400.0,
            (100.0, 2_000.0),
            "the largest error of that client's clock",
        ),
    ],
    run,
};

type Measure = (&'static str, fn(&Outcome) -> f64);

const MEASURES: [Measure; 5] = [
    ("changes that failed", |it| {
        it.journal.schema_changes.iter().filter(|change| !change.is_done).count() as f64
    }),
    ("queries that missed a change", |it| {
        it.journal.schema_changes.iter().map(|change| change.failed_probes as f64).sum()
    }),
    ("wrong index entries", |it| match &it.journal.index_differences {
        Some(checked) => checked.as_ref().map_or(f64::NAN, |count| *count as f64),
        None => 0.0,
    }),
    ("failed updates", |it| it.failed() as f64),
    ("anomalies", |it| it.all_anomalies() as f64),
];

fn run(study: &mut Report, setup: &Setup, progress: &dyn Progress) -> Result<(), LabError> {
    let epsilon = setup.get("epsilon");
    let error = setup.get("error");
    let offsets = [-error, -error / 4.0, -epsilon, epsilon, error / 4.0, error];
    let scenarios = offsets.map(|offset| {
        scenario(
            include_str!("schema_change.toml"),
            &[("epsilon", ms(epsilon)), ("clocks.c1.offset", ms(offset))],
        )
    });
    let outcomes = play_all(&scenarios, setup, progress)?;
    present(study, &offsets, &outcomes);
    let totals = |outcomes: &[Outcome]| {
        MEASURES.map(|(_, measure)| outcomes.iter().map(measure).sum::<f64>())
    };
    let honest: f64 = totals(&outcomes[2..4]).iter().sum();
    let missed =
        study.figure("queries that missed a change, clock ahead", "", totals(&outcomes[4..])[1]);
    let stale =
        study.figure("queries that missed a change, clock behind", "", totals(&outcomes[..2])[1]);
    let damaged = study.figure("wrong index entries", "", totals(&outcomes)[2]);
    study.summarize(format!(
        "Within its bound, the clock harms no schema change. If it is ahead, a change returns \
         before it counts. If it is behind, its client reads the past. Queries that miss a change: \
         {missed} and {stale}. Index entries that are wrong at the end: {damaged}."
    ));
    study.find("failures of any kind within the bound", cell(honest, 0), "none", honest == 0.0);
    study.find(
        "queries that missed a change, with a clock ahead",
        cell(missed, 0),
        "some: the wait ends early",
        missed > 0.0,
    );
    study.find(
        "wrong index entries at all errors",
        cell(damaged, 0),
        "none: commits are bounded by timestamps",
        damaged == 0.0,
    );
    study.note(
        "As in section 4.2.3 of the paper, a schema change counts from a timestamp in the future. \
         Its client waits until that has passed, by its own clock. As soon as it returns, every \
         client queries the new column or index. At the end, the index is compared with its table.",
    );
    Ok(())
}

fn present(study: &mut Report, offsets: &[f64], outcomes: &[Outcome]) {
    let mut table = Table::new(
        "What each error leads to",
        &[&["clock is ahead by (ms)"], &MEASURES.map(|it| it.0)[..]].concat(),
    );
    for (offset, outcome) in offsets.iter().zip(outcomes) {
        table.row(
            [offset.to_string()]
                .into_iter()
                .chain(MEASURES.map(|(_, measure)| cell(measure(outcome), 0)))
                .collect(),
        );
    }
    study.tabulate(table);
    let chart = Chart::new(
        "Failures against the error",
        Axis::new("the clock is ahead by", "ms"),
        Axis::new("count", ""),
    );
    study.draw(MEASURES.iter().fold(chart, |chart, (name, measure)| {
        chart.series(
            *name,
            Style::Line,
            offsets.iter().copied().zip(outcomes.iter().map(measure)).collect(),
        )
    }));
}
