//! The result of an experiment.
//!
//! A [`Report`] is plain data that the experiment fills in. The terminal table and all files are
//! generated from it.
//!
//! - [`html`]: the page, with SVG charts. `chart` draws them, using colours from `palette`, shapes
//!   from `marker`, and points selected by `downsample`.
//! - [`csv`]: the chart points and table cells. [`json`]: the parameters and findings.
//! - [`files`]: writes the page, the CSV files and the parameters to a folder. Each file is written
//!   atomically.

mod chart;
pub(crate) mod clocks;
pub mod csv;
mod downsample;
pub mod files;
pub(crate) mod fleet;
pub mod html;
pub mod json;
mod marker;
mod palette;
pub(crate) mod scenario;
pub(crate) mod verdicts;

use super::{Experiment, Setup};
use crate::study::{Figure, Scale, Verdict};
use crate::timeline::Exhibit;

/// The answer to an experiment's question, with its evidence.
#[derive(Clone, Debug)]
pub struct Report {
    /// The experiment's name on the command line.
    pub name: &'static str,
    /// A short title.
    pub title: String,
    /// The question that the experiment answers.
    pub question: &'static str,
    /// The answer, in one or two sentences that include the key numbers.
    pub summary: String,
    /// The seed for all random choices.
    pub seed: u64,
    /// The run's parameters, in the order in which the experiment lists them.
    pub parameters: Vec<Chosen>,
    /// Measured values, each with the expected value.
    pub findings: Vec<Finding>,
    /// The charts.
    pub charts: Vec<Chart>,
    /// The tables.
    pub tables: Vec<Table>,
    /// Explanations for the reader, one paragraph each.
    pub notes: Vec<String>,
    /// A sequence of events, such as the first violation, if it explains the result better than the
    /// numbers do.
    pub history: Option<History>,
    /// The command that repeats the run.
    pub command: String,
    /// The numbers of the headline, and those that a sweep compares.
    pub figures: Vec<Figure>,
    /// Pictures of single runs.
    pub exhibits: Vec<Exhibit>,
    /// Consistency, availability and cost. An experiment has none.
    pub verdicts: Vec<Verdict>,
    /// Whether a scenario has reached its end, with a success of each kind of transaction.
    pub has_worked: bool,
    /// The text of the scenario.
    pub scenario: Option<String>,
    /// The horizontal axis of the charts.
    pub scale: Scale,
    /// Which defences against wrong clocks were on, in words.
    pub defences: Option<String>,
    /// A report shows so many charts and tables, and folds the others away.
    pub unfolded: usize,
}

/// A parameter with its value.
#[derive(Clone, Debug, PartialEq)]
pub struct Chosen {
    /// The parameter name.
    pub name: &'static str,
    /// The value, in `unit`.
    pub value: f64,
    /// The unit, or empty for a plain number.
    pub unit: &'static str,
    /// A short description.
    pub what: &'static str,
}

/// A measured value, compared with the expected value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The measured quantity, such as "mean ε between polls".
    pub what: String,
    /// The measured value, with its unit.
    pub measured: String,
    /// The expected value, such as "4 ms, within 5 %", "none" or "at least one".
    pub expected: String,
    /// Whether the measured value is as expected.
    pub holds: bool,
}

/// A plot of data series on one pair of axes.
#[derive(Clone, Debug, PartialEq)]
pub struct Chart {
    /// The title, unique within a report.
    pub title: String,
    /// A hint for the reader. May be empty.
    pub caption: String,
    /// The horizontal axis.
    pub x: Axis,
    /// The vertical axis.
    pub y: Axis,
    /// The series, in drawing order.
    pub series: Vec<Series>,
    /// Marked positions on the x axis.
    pub marks: Vec<Mark>,
}

/// A chart axis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Axis {
    /// The measured quantity.
    pub label: String,
    /// The unit. May be empty.
    pub unit: String,
}

/// The points of one series.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// The name, unique within a chart.
    pub name: String,
    /// The drawing style.
    pub style: Style,
    /// The points. `x` must be ascending, except for [`Style::Points`]. Non-finite points are gaps.
    pub points: Vec<(f64, f64)>,
}

/// How a series is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// Joined by straight lines. Used for measured values.
    Line,
    /// Joined by dashed lines. Used for predicted values.
    Dashed,
    /// Unconnected points.
    Points,
    /// Joined by lines, and filled down to zero.
    Area,
    /// Each value is held until the next one.
    Step,
}

/// A marked position on the x axis.
#[derive(Clone, Debug, PartialEq)]
pub struct Mark {
    /// The position.
    pub x: f64,
    /// A label of at most three words.
    pub label: String,
}

/// A table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    /// The title, unique within a report.
    pub title: String,
    /// The column headings, with units.
    pub columns: Vec<String>,
    /// The rows, with one cell per column.
    pub rows: Vec<Vec<String>>,
}

/// A sequence of events, such as the first violation, with absolute times and clock intervals.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    /// The title.
    pub title: String,
    /// The events, one per line, aligned with spaces.
    pub lines: Vec<String>,
}

impl Report {
    /// Creates an empty report for a run of `experiment` with `setup`.
    pub fn new(experiment: &dyn Experiment, title: impl Into<String>, setup: &Setup) -> Report {
        let chosen = |(parameter, value): (&super::Parameter, f64)| Chosen {
            name: parameter.name,
            value,
            unit: parameter.unit,
            what: parameter.what,
        };
        let (name, parameters) = (experiment.name(), setup.values().map(chosen).collect());
        let blank = scenario::blank(
            name,
            experiment.question(),
            &title.into(),
            setup.seed(),
            command(name, setup),
        );
        Report { parameters, ..blank }
    }

    /// Sets the answer, in one or two sentences.
    pub fn summarize(&mut self, text: impl Into<String>) {
        self.summary = text.into();
    }

    /// Adds a finding.
    pub fn find(
        &mut self,
        what: impl Into<String>,
        measured: impl Into<String>,
        expected: impl Into<String>,
        holds: bool,
    ) {
        let what = what.into();
        let measured = measured.into();
        let expected = expected.into();
        self.findings.push(Finding { what, measured, expected, holds });
    }

    /// Adds a chart.
    ///
    /// # Panics
    /// If a chart with the same title exists, or if two of the chart's series have the same name.
    pub fn draw(&mut self, chart: Chart) {
        let title = &chart.title;
        assert!(self.charts.iter().all(|other| other.title != *title), "two charts: {title}");
        for (index, series) in chart.series.iter().enumerate() {
            let is_new = chart.series[..index].iter().all(|other| other.name != series.name);
            assert!(is_new, "{title}: two series are called {}", series.name);
        }
        self.charts.push(chart);
    }

    /// Adds a table.
    ///
    /// # Panics
    /// If a table with the same title exists.
    pub fn tabulate(&mut self, table: Table) {
        let title = &table.title;
        assert!(self.tables.iter().all(|other| other.title != *title), "two tables: {title}");
        self.tables.push(table);
    }

    /// Adds an explanatory paragraph.
    pub fn note(&mut self, text: impl Into<String>) {
        self.notes.push(text.into());
    }

    /// Adds a sequence of events.
    pub fn tell(&mut self, title: impl Into<String>, lines: Vec<String>) {
        self.history = Some(History { title: title.into(), lines });
    }

    /// Whether all findings hold. False if there are no findings.
    pub fn holds(&self) -> bool {
        !self.findings.is_empty() && self.findings.iter().all(|finding| finding.holds)
    }
}

impl Axis {
    /// Creates an axis. The unit may be empty.
    pub fn new(label: impl Into<String>, unit: impl Into<String>) -> Axis {
        Axis { label: label.into(), unit: unit.into() }
    }
}

impl Chart {
    /// Creates an empty chart.
    pub fn new(title: impl Into<String>, x: Axis, y: Axis) -> Chart {
        let title = title.into();
        Chart { title, caption: String::new(), x, y, series: Vec::new(), marks: Vec::new() }
    }

    /// Sets the caption.
    pub fn caption(mut self, text: impl Into<String>) -> Chart {
        self.caption = text.into();
        self
    }

    /// Adds a series.
    pub fn series(
        mut self,
        name: impl Into<String>,
        style: Style,
        points: Vec<(f64, f64)>,
    ) -> Chart {
        self.series.push(Series { name: name.into(), style, points });
        self
    }

    /// Adds a mark.
    pub fn mark(mut self, x: f64, label: impl Into<String>) -> Chart {
        self.marks.push(Mark { x, label: label.into() });
        self
    }
}

impl Table {
    /// Creates an empty table.
    pub fn new(title: impl Into<String>, columns: &[&str]) -> Table {
        let columns = columns.iter().map(|column| column.to_string()).collect();
        Table { title: title.into(), columns, rows: Vec::new() }
    }

    /// Adds a row.
    ///
    /// # Panics
    /// If the number of cells differs from the number of columns.
    pub fn row(&mut self, cells: Vec<String>) {
        assert_eq!(cells.len(), self.columns.len(), "a cell for each column of {}", self.title);
        self.rows.push(cells);
    }
}

/// The command that repeats the run, including any non-default parameters.
fn command(name: &str, setup: &Setup) -> String {
    let mut command = format!("meridian lab run {name} --seed {}", setup.seed());
    for (parameter, value) in
        setup.values().filter(|(parameter, value)| *value != parameter.default)
    {
        command.push_str(&format!(" --set {}={value}", parameter.name));
    }
    command
}

/// Formats a number with `decimals` decimal places and thousands separators, such as `12,500` or
/// `0.25`.
pub fn number(value: f64, decimals: usize) -> String {
    let text = format!("{value:.decimals$}");
    let (sign, digits) = text.strip_prefix('-').map_or(("", text.as_str()), |rest| ("-", rest));
    let (whole, fraction) = digits.split_at(digits.find('.').unwrap_or(digits.len()));
    let mut grouped = String::new();
    for (index, digit) in whole.chars().enumerate() {
        if index > 0 && (whole.len() - index) % 3 == 0 {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    let is_zero = text.chars().all(|c| !c.is_ascii_digit() || c == '0');
    format!("{}{grouped}{fraction}", if is_zero { "" } else { sign })
}

/// A sample report that uses every feature.
#[cfg(test)]
fn sample() -> Report {
    use super::{LabError, Parameter, Progress};

    struct Sample;

    impl Experiment for Sample {
        fn name(&self) -> &'static str {
            "sample"
        }

        fn question(&self) -> &'static str {
            "How uncertain is a clock between two polls?"
        }

        fn parameters(&self) -> &'static [Parameter] {
            const PARAMETERS: &[Parameter] = &[
                Parameter::measure("poll", "s", 30.0, (1.0, 600.0), "time between two polls"),
                Parameter::count("transactions", "", 100, (1, 1_000), "how many are run"),
            ];
            PARAMETERS
        }

        fn run(&self, setup: &Setup, _: &dyn Progress) -> Result<Report, LabError> {
            let mut report = Report::new(self, "ε between polls", setup);
            report.summarize("ε rises from 1 ms to 7 ms between polls; its mean is 4.0 ms.");
            report.find("mean ε", "4.0 ms", "4 ms, within 5 %", true);
            let time = Axis::new("time", "s");
            let epsilon = Axis::new("ε", "ms");
            let saw = |n: u32| (f64::from(n) / 10.0, 1.0 + 0.02 * f64::from(n % 300));
            let chart = Chart::new("ε over time", time, epsilon)
                .caption("Each poll brings it down to half the round trip.")
                .series("measured", Style::Line, (0..1_500).map(saw).collect())
                .series("predicted", Style::Dashed, vec![(0.0, 4.0), (150.0, 4.0)])
                .mark(90.0, "masters lost");
            report.draw(chart);
            let mut table = Table::new("ε by quarter", &["quarter", "mean ε (ms)"]);
            table.row(vec!["first".into(), "3.98".into()]);
            report.tabulate(table);
            report.note("A bound grows by 200 µs in each second.");
            report.tell("What happened", vec!["  1.000 s  n1 writes".into()]);
            Ok(report)
        }
    }

    let overrides = [("poll".into(), "2.5".into())];
    let setup = Setup::new(Sample.parameters(), 7, &overrides).expect("poll is a parameter");
    super::run(&Sample, &setup, &super::Silent).expect("a report")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_has_the_command_to_repeat_it() {
        let report = sample();
        assert_eq!(report.command, "meridian lab run sample --seed 7 --set poll=2.5");
        assert_eq!((report.parameters[0].value, report.parameters[1].value), (2.5, 100.0));
    }

    #[test]
    fn a_report_holds_when_all_findings_do() {
        let mut report = sample();
        assert!(report.holds());
        report.find("violations", "0", "at least 1", false);
        assert!(!report.holds());
        report.findings.clear();
        assert!(!report.holds(), "a report without findings does not hold");
    }

    #[test]
    fn numbers_have_grouped_digits() {
        assert_eq!(number(12_500.0, 0), "12,500");
        assert_eq!(number(1_234_567.5, 1), "1,234,567.5");
        assert_eq!(number(500.0, 0), "500");
        assert_eq!(number(-0.25, 2), "-0.25");
        assert_eq!(number(-0.0, 1), "0.0");
    }

    #[test]
    #[should_panic(expected = "two charts")]
    fn charts_are_told_apart() {
        let mut report = sample();
        let again = report.charts[0].clone();
        report.draw(again);
    }

    #[test]
    #[should_panic(expected = "a cell for each column")]
    fn rows_fit_their_table() {
        Table::new("t", &["a", "b"]).row(vec!["1".into()]);
    }
}
