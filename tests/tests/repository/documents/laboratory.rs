//! Runs all experiments once. Their reports must agree with themselves and with the manual, and
//! must look right in a browser. Set `MERIDIAN_WRITE_DOCS=1` to update the manual.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::{documents, read};
use crate::support::{meridian, repository, run};

const START: &str = "<!-- lab: ";
const END: &str = "<!-- end -->";

/// What an experiment has printed and written.
#[derive(Clone)]
struct Report {
    json: Value,
    /// The lines of `tables.csv`: table, row, column, value.
    cells: Vec<Vec<String>>,
    /// The lines of `data.csv`: chart, series, x, unit, y, unit.
    points: Vec<Vec<String>>,
}

#[test]
fn the_reports_are_true_and_the_manual_shows_them() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let out = folder.path().join("lab-out");
    let printed = run(meridian().args(["lab", "run-all", "--json", "--out"]).arg(&out)).ok();
    let reports: Vec<Report> =
        printed.lines().map(|line| Report::read(line, &out)).collect::<Result<_>>()?;
    let contradictions: Vec<String> = reports.iter().flat_map(Report::contradictions).collect();
    ensure!(contradictions.is_empty(), "{contradictions:#?}");
    planted_contradictions_are_found(&reports[0]);
    for path in documents()? {
        compare(&path, &with_tables(&read(&path)?, &reports)?)?;
    }
    let files = reports.iter().filter(|it| it.text("experiment") == "commit-wait");
    let mut files = files.flat_map(|it| it.list("files")).filter_map(Value::as_str);
    let chart = files.find(|path| path.contains("/chart-1-")).context("no chart")?;
    compare("docs/images/latency.svg", &fs::read_to_string(chart)?)?;
    let checked = run(Command::new(repository().join("scripts/check-reports.sh")).arg(&out));
    ensure!(checked.code == Some(0), "{}{}", checked.stdout, checked.stderr);
    Ok(())
}

#[test]
fn the_guide_leads_to_an_anomaly_and_makes_it_vanish() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let guide = read("docs/use/laboratory.md")?;
    let mut commands = guide.lines().filter_map(|line| line.strip_prefix("meridian "));
    let mut next = || {
        let words = commands.next().expect("the guide has a command").split_whitespace();
        run(meridian().args(words).current_dir(folder.path())).ok()
    };
    next();
    assert!(next().contains("Anomalies in"));
    let picture = folder.path().join("lab-out/drift/picture-stale-read.svg");
    compare("docs/images/anomaly.svg", &fs::read_to_string(&picture)?)?;
    assert!(next().contains("No anomaly in"));
    assert!(!picture.exists());
    Ok(())
}

fn compare(path: &str, generated: &str) -> Result<()> {
    if read(path).is_ok_and(|text| text == generated) {
        return Ok(());
    }
    let may_write = std::env::var_os("MERIDIAN_WRITE_DOCS").is_some();
    ensure!(may_write, "run this test with MERIDIAN_WRITE_DOCS=1 and commit {path}");
    Ok(fs::write(repository().join(path), generated)?)
}

/// Fills in what stands between `<!-- lab: EXPERIMENT: TABLE -->` and `<!-- end -->`.
fn with_tables(page: &str, reports: &[Report]) -> Result<String> {
    let separator = format!("\n{START}");
    let mut parts = page.split(&separator);
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (marker, rest) = part.split_once(" -->").context("a marker has no end")?;
        let rows = match marker.split_once(": ") {
            Some((name, table)) => reports
                .iter()
                .find(|it| it.text("experiment") == name)
                .and_then(|it| it.table(table)),
            None => Some(headlines(reports)),
        };
        let rows = rows.with_context(|| format!("no report has {marker}"))?;
        let mut lines: Vec<String> =
            rows.iter().map(|row| format!("| {} |\n", row.join(" | "))).collect();
        lines.insert(1, format!("{}|\n", "|---".repeat(rows[0].len())));
        let (_, after) = rest.split_once(END).context("a table has no end")?;
        filled += &format!("{separator}{marker} -->\n{}{END}{after}", lines.concat());
    }
    Ok(filled)
}

fn headlines(reports: &[Report]) -> Vec<Vec<String>> {
    let rows = reports
        .iter()
        .map(|it| vec![format!("`{}`", it.text("experiment")), it.text("summary").into()]);
    [vec!["experiment".into(), "finds".into()]].into_iter().chain(rows).collect()
}

/// The numbers in a text, each with the error that its rounding allows. Ordinals are left out.
fn numbers(text: &str) -> impl Iterator<Item = (f64, f64)> {
    text.split_whitespace().filter_map(|word| {
        let digits = word.trim_matches(['(', ')', '.', ',', ':', ';']).replace(',', "");
        let decimals = digits.split_once('.').map_or(0, |(_, fraction)| fraction.len());
        Some((digits.parse().ok()?, 0.500_001 / 10_f64.powi(decimals as i32)))
    })
}

impl Report {
    fn read(line: &str, out: &Path) -> Result<Report> {
        let json: Value = serde_json::from_str(line)?;
        let folder = out.join(json["experiment"].as_str().context("no name")?);
        let lines = |name| {
            csv::Reader::from_path(folder.join(name))?.deserialize().collect::<Result<_, _>>()
        };
        Ok(Report { cells: lines("tables.csv")?, points: lines("data.csv")?, json })
    }

    fn text(&self, key: &str) -> &str {
        self.json[key].as_str().unwrap_or_default()
    }

    fn list(&self, key: &str) -> impl Iterator<Item = &Value> {
        self.json[key].as_array().into_iter().flatten()
    }

    fn table(&self, title: &str) -> Option<Vec<Vec<String>>> {
        let rows = self.cells.chunk_by(|a, b| a[..2] == b[..2]).filter(|row| row[0][0] == title);
        let field = |row: &[Vec<String>], index: usize| {
            row.iter().map(|cell| cell[index].clone()).collect()
        };
        let header = field(rows.clone().next()?, 2);
        Some([header].into_iter().chain(rows.map(|row| field(row, 3))).collect())
    }

    /// Each number of the headline and each key figure must stand in a finding or a table, and so
    /// must the peak of each series.
    fn contradictions(&self) -> Vec<String> {
        let name = self.text("experiment");
        let tabulated: Vec<_> = self.cells.iter().flat_map(|cell| numbers(&cell[3])).collect();
        let found = self
            .list("findings")
            .flat_map(|it| numbers(it["measured"].as_str().unwrap_or_default()));
        let shown: Vec<_> = found.chain(tabulated.iter().copied()).collect();
        let has = |all: &[(f64, f64)], value: f64, slack: f64| {
            all.iter().any(|(it, own)| (it - value).abs() <= own + slack)
        };
        let parameters =
            self.json["parameters"].as_object().into_iter().flat_map(|all| all.values());
        let given: Vec<f64> =
            parameters.filter_map(|it| it["value"].as_f64()).chain([1_000.0]).collect();
        let mut wrong = Vec::new();
        for (value, slack) in numbers(self.text("summary")) {
            if !given.contains(&value) && !has(&shown, value, slack) {
                wrong.push(format!("{name}: only the headline has {value}"));
            }
        }
        for figure in self.list("figures") {
            if !figure["value"].as_f64().is_some_and(|value| has(&shown, value, 0.0)) {
                wrong.push(format!("{name}: no finding or table has {figure}"));
            }
        }
        for series in self.points.chunk_by(|a, b| a[..2] == b[..2]) {
            let peak = series.iter().filter_map(|point| point[4].parse().ok()).fold(0.0, f64::max);
            if !has(&tabulated, peak, 0.0) {
                wrong.push(format!(
                    "{name}: no table has {peak}, the peak of {:?}",
                    &series[0][..2]
                ));
            }
        }
        wrong
    }
}

fn planted_contradictions_are_found(sawtooth: &Report) {
    let plants: [fn(&mut Report); 3] = [
        |report| report.json["summary"] = "ε reaches 16.1 ms.".into(),
        |report| report.json["figures"][0]["value"] = 16.1.into(),
        |report| report.points[0][4] = "23.4".into(),
    ];
    for plant in plants {
        let mut report = sawtooth.clone();
        plant(&mut report);
        assert_eq!(report.contradictions().len(), 1);
    }
}
