//! Runs the three questions about clocks. Each table must have the figures of its command, and
//! those must be near their theory.

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::read;
use crate::support::{meridian, run};

const LINES_MAX: usize = 25;
/// The largest distance of a figure from its theory.
const SLACK: f64 = 0.06;

#[test]
fn congestion_widens_the_bound() -> Result<()> {
    answer(1)
}

#[test]
fn a_fleet_lives_on_atomic_masters() -> Result<()> {
    answer(2)
}

#[test]
fn harm_needs_more_drift_with_more_polls() -> Result<()> {
    answer(3)
}

fn answer(number: usize) -> Result<()> {
    let page = read("docs/use/questions.md")?;
    let section = page.split("\n## ").nth(number).context("no such question")?;
    let block = |kind| section.split(kind).nth(1)?.split("```").next();
    let (scenario, command) = block("```toml\n").zip(block("```sh\n")).context("no blocks")?;
    ensure!(scenario.lines().count() <= LINES_MAX);
    let words = Vec::from_iter(command.split_whitespace().skip(1));
    let folder = tempfile::tempdir()?;
    std::fs::write(folder.path().join(words[2]), scenario)?;
    let printed = run(meridian().args(words).arg("--json").current_dir(folder.path())).ok();
    let report: Value = serde_json::from_str(&printed)?;
    let rows = section.lines().filter_map(|line| line.strip_prefix("| ")?.strip_suffix(" |"));
    let rows = Vec::from_iter(rows.map(|row| Vec::from_iter(row.split(" | "))));
    ensure!(rows.len() == 4);
    let name = |column: usize| rows[0][column].split('`').nth(1).unwrap_or_default();
    for (row, column) in
        rows[1..].iter().flat_map(|row| (1..row.len()).step_by(2).map(move |at| (row, at)))
    {
        let measured =
            figure(&report, name(column), (name(0), row[0])).context("no such figure")?;
        let [told, theory] = [column, column + 1].map(|at| row[at].replace(',', ""));
        let decimals = told.split_once('.').map_or(0, |(_, fraction)| fraction.len());
        ensure!(told == format!("{measured:.decimals$}"), "{row:?}: the run gives {measured}");
        ensure!((measured / theory.parse::<f64>()? - 1.0).abs() < SLACK, "{row:?}");
    }
    Ok(())
}

/// A figure of a sweep or of a curve, at one value of its key.
fn figure(report: &Value, name: &str, (key, value): (&str, &str)) -> Option<f64> {
    let find = |list: &str, is_wanted: &dyn Fn(&Value) -> bool, field: &str| {
        report[list].as_array()?.iter().find(|it| is_wanted(it))?[field].as_f64()
    };
    find("sweep", &|it| it["figure"] == name && it["set"][key] == value, "mean").or_else(|| {
        find("figures", &|it| it["name"] == format!("{name} with {key}={value}"), "value")
    })
}
