//! Terminal output for `meridian lab`.

use super::Ended;
use command::exit::Exit;
use command::output::{Format, Heading, Printer};
use lab::experiments;
use lab::report::Table;
use lab::study::Verdict;
use lab::{self as lab, Experiment, Parameter, Report};
use sql::{Type, Value};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Tables with more rows than this are shown only in the report.
const ROWS_MAX: usize = 16;

/// Maximum number of history lines to print.
const LINES_MAX: usize = 60;

/// Line width of paragraphs, in characters.
const WIDTH: usize = 100;

type Out<'o> = &'o mut (dyn Write + Send);

/// Prints all experiments, with their parameters if `verbose`.
pub fn list(out: Out<'_>, verbose: bool) -> Result<(), Exit> {
    if verbose {
        for (index, known) in experiments::ALL.iter().enumerate() {
            if index > 0 {
                writeln!(out)?;
            }
            experiment(out, *known)?;
        }
        return Ok(());
    }
    let row =
        |known: &&dyn Experiment| vec![known.name().to_string(), known.question().to_string()];
    table(out, &["experiment", "question"], experiments::ALL.iter().map(row))?;
    Ok(())
}

/// Prints an experiment and its parameters.
pub fn experiment(out: Out<'_>, known: &dyn Experiment) -> Result<(), Exit> {
    writeln!(out, "{}: {}", known.name(), known.question())?;
    if known.parameters().is_empty() {
        writeln!(out, "Its only parameter is --seed.")?;
        return Ok(());
    }
    let row = |parameter: &Parameter| {
        vec![
            parameter.name.to_string(),
            parameter.default.to_string(),
            format!("{} to {}", parameter.min, parameter.max),
            parameter.unit.to_string(),
            parameter.what.to_string(),
        ]
    };
    let columns = ["parameter", "default", "range", "unit", "description"];
    table(out, &columns, known.parameters().iter().map(row))?;
    Ok(())
}

/// Prints an experiment's report.
pub fn report(
    out: Out<'_>,
    report: &Report,
    written: &[PathBuf],
    took: Duration,
) -> Result<(), Exit> {
    writeln!(out, "{}", report.title)?;
    wrapped(out, report.question)?;
    writeln!(out)?;
    for Verdict { topic, grade, text } in &report.verdicts {
        writeln!(out, "{} {topic:13} {}", grade.sign(), lab::report::html::printable(text))?;
    }
    if !report.verdicts.is_empty() {
        writeln!(out)?;
    }
    if !report.holds() {
        wrapped(out, "✗ Some results differ from the expected ones.")?;
    }
    wrapped(out, &lab::report::html::printable(&report.summary))?;
    report.defences.iter().try_for_each(|text| wrapped(out, text))?;
    writeln!(out)?;
    findings(out, report)?;
    for Table { title, columns, rows } in report.tables.iter().take(report.unfolded) {
        writeln!(out, "\n{title}")?;
        if rows.len() > ROWS_MAX {
            writeln!(out, "{} rows, shown in the report", rows.len())?;
            continue;
        }
        let columns: Vec<&str> = columns.iter().map(String::as_str).collect();
        table(out, &columns, rows.iter().cloned())?;
    }
    if let Some(history) = &report.history {
        writeln!(out, "\n{}", history.title)?;
        for line in history.lines.iter().take(LINES_MAX) {
            writeln!(out, "  {line}")?;
        }
        if history.lines.len() > LINES_MAX {
            writeln!(out, "  … {} more lines in the report", history.lines.len() - LINES_MAX)?;
        }
    }
    // A scenario has no parameters, and its notes say why transactions failed.
    for note in report.notes.iter().filter(|_| !report.holds() || report.parameters.is_empty()) {
        writeln!(out)?;
        wrapped(out, &lab::report::html::printable(note))?;
    }
    writeln!(out)?;
    for (index, path) in written.iter().enumerate() {
        writeln!(out, "{:9} {}", if index == 0 { "written" } else { "" }, path.display())?;
    }
    writeln!(out, "{:9} {:.1} s", "took", took.as_secs_f64())?;
    writeln!(out, "{:9} {}", "again", report.command)?;
    Ok(())
}

/// Prints the results of all experiments.
pub fn summary(out: Out<'_>, ended: &[Ended], index: &Path, took: Duration) -> Result<(), Exit> {
    let row = |ended: &Ended| {
        let (verdict, findings, answer) = match &ended.result {
            Ok((report, _)) => {
                let holding = report.findings.iter().filter(|finding| finding.holds).count();
                let findings = format!("{holding} of {}", report.findings.len());
                (verdict(report.holds()), findings, report.title.clone())
            }
            Err(reason) => ("✗ failed", "–".into(), reason.clone()),
        };
        let seconds = format!("{:.1}", ended.took.as_secs_f64());
        vec![ended.name.to_string(), verdict.to_string(), findings, seconds, answer]
    };
    let columns = ["experiment", "as expected?", "expected findings", "seconds", "about"];
    table(out, &columns, ended.iter().map(row))?;
    for Ended { name, result, .. } in ended {
        let Ok((report, _)) = result else { continue };
        for finding in report.findings.iter().filter(|finding| !finding.holds) {
            let measured = &finding.measured;
            let expected = &finding.expected;
            writeln!(out, "✗ {name}: {}: {measured}; expected {expected}", finding.what)?;
        }
    }
    writeln!(out, "\nwritten   {}", index.display())?;
    writeln!(out, "took      {:.1} s", took.as_secs_f64())?;
    Ok(())
}

/// Describes how many of a report's results are not as expected.
pub fn failure(report: &Report) -> String {
    let broken = report.findings.iter().filter(|finding| !finding.holds).count();
    match (report.findings.len(), broken) {
        (0, _) => "nothing was measured".into(),
        (_, 1) => "one result differs from the expected one".into(),
        (_, broken) => format!("{broken} results differ from the expected ones"),
    }
}

fn findings(out: Out<'_>, report: &Report) -> io::Result<()> {
    let row = |finding: &lab::report::Finding| {
        let label = finding.what.clone();
        let measured = finding.measured.clone();
        // Only a verdict may tick off a scenario.
        let is_plain = finding.holds && report.scenario.is_some();
        let holds = if is_plain { "as expected" } else { verdict(finding.holds) };
        vec![label, measured, finding.expected.clone(), holds.to_string()]
    };
    table(out, &["result", "measured", "expected", "holds?"], report.findings.iter().map(row))
}

fn verdict(holds: bool) -> &'static str {
    if holds { "✓ yes" } else { "✗ NO" }
}

fn table(
    out: Out<'_>,
    columns: &[&str],
    rows: impl Iterator<Item = Vec<String>>,
) -> io::Result<()> {
    let rows: Vec<Vec<String>> = rows.collect();
    let is_number = |index: usize| {
        let digits = |row: &Vec<String>| row[index].replace(',', "").parse::<f64>().is_ok();
        !rows.is_empty() && rows.iter().all(digits)
    };
    let heading = |(index, name): (usize, &&str)| {
        Heading::new(*name, if is_number(index) { Type::Float64 } else { Type::String(None) })
    };
    let headings = columns.iter().enumerate().map(heading).collect();
    let mut printer = Printer::new(out, Format::Table, headings)?;
    for row in rows {
        printer.row(row.into_iter().map(Value::from).collect())?;
    }
    printer.end()?;
    Ok(())
}

fn wrapped(out: Out<'_>, text: &str) -> io::Result<()> {
    let mut width = 0;
    for (index, word) in text.split_whitespace().enumerate() {
        let letters = word.chars().count();
        if index > 0 && width + 1 + letters > WIDTH {
            writeln!(out)?;
            width = 0;
        } else if index > 0 {
            write!(out, " ")?;
            width += 1;
        }
        write!(out, "{word}")?;
        width += letters;
    }
    writeln!(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_text_is_wrapped_between_words() {
        let text = "word ".repeat(60);
        let mut out = Vec::new();
        wrapped(&mut out, &text).unwrap();
        let lines = String::from_utf8(out).unwrap();
        assert!(lines.lines().all(|line| line.len() <= WIDTH && line == line.trim()), "{lines}");
        assert_eq!(lines.split_whitespace().count(), 60);
    }

    #[test]
    fn every_experiment_is_listed_with_its_parameters() {
        for verbose in [false, true] {
            let mut out = Vec::new();
            list(&mut out, verbose).unwrap();
            let text = String::from_utf8(out).unwrap();
            for known in experiments::ALL {
                assert!(text.contains(known.name()) && text.contains(known.question()));
                for parameter in known.parameters().iter().filter(|_| verbose) {
                    assert!(text.contains(parameter.name) && text.contains(parameter.what));
                }
            }
        }
    }
}
