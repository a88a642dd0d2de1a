//! One question with every combination of several values, and with many seeds.

use crate::Progress;
use crate::Report;
use crate::experiments::support::{mean, sweep::sweep};
use crate::report::scenario::{blank, cell};
use crate::report::{Axis, Chart, Style, Table};
use crate::report::{csv, verdicts};
use crate::statistics::deviation;
use crate::study::Scale;
use crate::{Choice, Failure, Question, Sink, records};
use serde_json::{Map, Value, json};
use std::ops::RangeInclusive;

const RUNS_MAX: u64 = 10_000;
/// The number of means that a headline lists.
const MEANS_TOLD: usize = 4;
const FIGURES_SHOWN: usize = 3;
/// The keys of clocks, and the figures that only repeat them.
const ECHOES: [(&str, &[&str]); 4] = [
    ("epsilon", &["largest ε", "mean ε", "99th percentile of ε", "error beyond the bound"]),
    ("offset", ERRORS),
    ("drift", ERRORS),
    ("by", ERRORS),
];
const ERRORS: &[&str] = &["signed error", "error beyond the bound"];

/// The runs that the flags of one command ask for.
pub struct Sweep<'q> {
    question: &'q Question,
    /// The choices as they were given, with lists.
    given: &'q [Choice],
    /// The indexes of the choices that have several values.
    varied: Vec<usize>,
    /// Every combination of single values.
    points: Vec<Vec<Choice>>,
    seeds: RangeInclusive<u64>,
    /// The figure that the user wants first.
    pub figure: Option<String>,
}

/// The report of a sweep, and its numbers for other programs.
pub struct SweepResult {
    /// The report.
    pub study: Report,
    /// The estimates, as JSON.
    pub json: Value,
    /// The name and the contents of each of [`Sweep::FILES`].
    pub files: Vec<(&'static str, String)>,
}

/// The choice on the horizontal axis.
struct Swept {
    choice: usize,
    /// The x of each point.
    positions: Vec<f64>,
    unit: &'static str,
    scale: Scale,
}

/// One figure at one point, over all seeds that measured it.
struct Estimate<'r> {
    point: usize,
    name: &'r str,
    unit: &'static str,
    seeds: Vec<u64>,
    values: Vec<f64>,
}

impl Estimate<'_> {
    /// The mean, and the ends of its 95 % confidence interval. One seed gives no interval. If no
    /// value is negative, neither is the lower end.
    fn interval(&self) -> [f64; 3] {
        let count = self.values.len();
        let middle = mean(&self.values);
        let reach = student(count - 1) * deviation(&self.values) / (count as f64).sqrt();
        let is_cut = middle < reach && self.values.iter().all(|value| *value >= 0.0);
        [middle, if is_cut { 0.0 } else { middle - reach }, middle + reach]
    }
}

/// How far a figure moves beyond its noise, in hundredths of its size. With only one point, the seeds
/// are what varies. Figures that move alike keep their order, in which anomalies come first.
fn change(figure: &[Estimate<'_>]) -> u8 {
    let error = |values: &[f64]| {
        if values.len() > 1 { deviation(values) / (values.len() as f64).sqrt() } else { 0.0 }
    };
    if figure[0].name == "signed error" {
        return 0; // its sign flips with the noise
    }
    let points: Vec<(f64, f64)> = match figure {
        [only] => only.values.iter().map(|value| (*value, 0.0)).collect(),
        _ => figure.iter().map(|it| (mean(&it.values), error(&it.values))).collect(),
    };
    let high = points.iter().map(|(mean, error)| mean - error).fold(f64::MIN, f64::max);
    let low = points.iter().map(|(mean, error)| mean + error).fold(f64::MAX, f64::min);
    // The floor keeps noise around zero from ranking first.
    (100.0 * (high - low) / high.abs().max(low.abs()).max(0.5)).round() as u8
}

/// The 97.5th percentile of Student's t distribution.
fn student(freedom: usize) -> f64 {
    const FEW: [f64; 6] = [f64::NAN, 12.706, 4.303, 3.182, 2.776, 2.571];
    let inverse = 1.0 / freedom as f64;
    let expansion = 1.96 + inverse * (2.3723 + inverse * (2.8225 + inverse * 2.5558));
    FEW.get(freedom).copied().unwrap_or(expansion)
}

/// Passes on only the request to stop: a sweep counts whole runs.
pub(crate) struct OnlyStop<'p>(pub &'p dyn Progress);

impl Progress for OnlyStop<'_> {
    fn begin(&self, _: u64) {}

    fn step(&self) {}

    fn stopped(&self) -> bool {
        self.0.stopped()
    }
}

/// Splits a list of values at its commas. A value in TOML's brackets or quotes is no list.
pub(crate) fn values_of((key, text): &Choice) -> Result<Vec<&str>, Failure> {
    if text.starts_with(['[', '{', '"']) {
        return Ok(vec![text]);
    }
    let values: Vec<&str> = text.split(',').map(str::trim).collect();
    for (index, value) in values.iter().enumerate().skip(1) {
        let problem = match value.as_bytes() {
            [b'0', b'0'..=b'9', ..] => {
                "a comma separates the values of a sweep; write numbers as 10000 or 0.05"
            }
            _ if values[..index].contains(value) => "a value occurs twice",
            _ => continue,
        };
        return Err(Failure::Invalid(format!("{key}={text}: {problem}")));
    }
    Ok(values)
}

impl<'q> Sweep<'q> {
    /// The files that a sweep adds to those of a report.
    pub const FILES: [&'static str; 3] = ["sweep.csv", "runs.csv", "sweep.json"];

    /// Checks every combination of the values.
    pub fn new(
        question: &'q Question,
        given: &'q [Choice],
        seeds: RangeInclusive<u64>,
    ) -> Result<Sweep<'q>, Failure> {
        let lists: Vec<Vec<&str>> = given.iter().map(values_of).collect::<Result<_, _>>()?;
        let count = (seeds.end() - seeds.start()).saturating_add(1);
        let runs = lists.iter().fold(count, |runs, list| runs.saturating_mul(list.len() as u64));
        if runs > RUNS_MAX {
            return Err(Failure::Invalid(format!(
                "this sweep has {runs} runs; the limit is {RUNS_MAX}"
            )));
        }
        let mut points: Vec<Vec<Choice>> = vec![Vec::new()];
        for ((key, _), list) in given.iter().zip(&lists) {
            if points[0].iter().any(|(earlier, _)| earlier == key) {
                return Err(Failure::Invalid(format!("{key} is set twice")));
            }
            let with =
                |point: &[Choice], value: &str| [point, &[(key.clone(), value.into())]].concat();
            points = points
                .iter()
                .flat_map(|point| list.iter().map(move |value| with(point, value)))
                .collect();
        }
        points.iter().try_for_each(|point| question.check(point))?;
        let varied = (0..lists.len()).filter(|index| lists[*index].len() > 1).collect();
        Ok(Sweep { question, given, varied, points, seeds, figure: None })
    }

    /// Whether a choice has several values.
    pub fn has_lists(&self) -> bool {
        !self.varied.is_empty()
    }

    /// Refuses runs that have no records, or too many.
    pub fn check_export(&self) -> Result<(), Failure> {
        let bytes = self.points.iter().map(|point| self.question.bytes_of_records(point));
        let runs = self.seeds.end() - self.seeds.start() + 1;
        records::check_size(bytes.sum::<Result<u64, _>>()?.saturating_mul(runs))
    }

    /// Does all runs, on all cores.
    pub fn run(
        &self,
        progress: &dyn Progress,
        sink: Option<&Sink<'_>>,
    ) -> Result<SweepResult, Failure> {
        let points = 0..self.points.len();
        let runs =
            Vec::from_iter(points.flat_map(|at| self.seeds.clone().map(move |seed| (at, seed))));
        progress.begin(runs.len() as u64);
        let studies = sweep(&runs, progress, |&(point, seed)| {
            let named = sink.map(|sink| {
                move |_: &str, records| sink(&format!("{}-{seed}", point + 1), records)
            });
            let sink = named.as_ref().map(|named| named as &Sink<'_>);
            let study =
                self.question.answer_into(seed, &self.points[point], &OnlyStop(progress), sink);
            Ok(study.map(Report::abridged))
        });
        let studies: Vec<Report> =
            studies.map_err(|_| Failure::Stopped)?.into_iter().collect::<Result<_, _>>()?;
        let by_point: Vec<&[Report]> = studies.chunks(runs.len() / self.points.len()).collect();
        let estimates = estimates(&by_point);
        let json = self.json(&estimates);
        let contents =
            [self.estimates_csv(&estimates), self.runs_csv(&estimates), format!("{json:#}\n")];
        Ok(SweepResult {
            study: self.study(&by_point, &estimates),
            files: Self::FILES.into_iter().zip(contents).collect(),
            json,
        })
    }

    fn keys(&self) -> Vec<&str> {
        self.varied.iter().map(|index| &*self.given[*index].0).collect()
    }

    fn values(&self, point: usize) -> Vec<String> {
        self.varied.iter().map(|index| self.points[point][*index].1.clone()).collect()
    }

    /// The varied choices of a point in words, without the one at `except`.
    fn label(&self, point: usize, except: Option<usize>) -> Option<String> {
        let choices = self
            .varied
            .iter()
            .filter(|index| Some(**index) != except)
            .map(|index| &self.points[point][*index]);
        let words: Vec<String> = choices.map(|(key, value)| format!("{key}={value}")).collect();
        (!words.is_empty()).then(|| words.join(" "))
    }

    fn study(&self, by_point: &[&[Report]], estimates: &[Estimate<'_>]) -> Report {
        let first = &by_point[0][0];
        let seeds = match by_point[0].len() {
            1 => format!("--seed {}", first.seed),
            _ => format!("--seeds {}..{}", first.seed, self.seeds.end() + 1),
        };
        let over = if self.has_lists() { self.keys().join(" and ") } else { "seeds".into() };
        let command = self.question.command("run", &seeds, self.given);
        let mut study =
            blank(first.name, first.question, &format!("A sweep over {over}"), first.seed, command);
        study.scenario = self.question.scenario();
        study.verdicts = verdicts::of_runs(&Vec::from_iter(by_point.iter().copied().flatten()));
        study.scale = self.axis().map_or(Scale::Linear, |axis| axis.scale);
        study.parameters =
            first.parameters.iter().filter(|it| !self.keys().contains(&it.name)).cloned().collect();
        for (point, runs) in by_point.iter().enumerate() {
            let holding = runs.iter().filter(|run| run.holds()).count();
            let with =
                self.label(point, None).map(|label| format!(" with {label}")).unwrap_or_default();
            study.find(
                format!("runs as expected{with}"),
                format!("{holding} of {}", runs.len()),
                "all",
                holding == runs.len(),
            );
            if let Some(run) = runs.iter().find(|run| !run.holds()) {
                study.note(format!("{} To see it: {}", run.summary, run.command));
            }
        }
        let mut headline = format!("Runs: {}.", by_point.len() * by_point[0].len());
        let is_zero = |figure: &&[Estimate<'_>]| {
            figure.iter().flat_map(|it| &it.values).all(|value| *value == 0.0)
        };
        let (zeros, mut figures): (Vec<_>, Vec<_>) = estimates
            .chunk_by(|a, b| a.name == b.name)
            .partition(|figure| is_zero(figure) && !self.is_chosen(figure));
        figures.sort_by_cached_key(|figure| {
            let leads = (self.is_chosen(figure), figure[0].name == "anomalies");
            std::cmp::Reverse((leads, !self.is_input(figure), change(figure)))
        });
        self.note_choice(&mut study, figures.iter().chain(&zeros));
        study.unfolded = FIGURES_SHOWN;
        let are_alike = by_point.iter().all(|runs| runs[0].defences == first.defences);
        study.defences = if are_alike {
            first.defences.clone()
        } else {
            Some("The defences differ between the runs.".into())
        };
        for figure in &figures {
            study.draw(self.chart(figure));
            study.tabulate(self.table(figure));
        }

        headline.extend(
            figures
                .first()
                .filter(|it| self.is_chosen(it) || !self.is_input(it))
                .map(|it| self.means(it)),
        );
        if !zeros.is_empty() {
            let names: Vec<&str> = zeros.iter().map(|figure| figure[0].name).collect();
            headline += &format!(" Zero in every run: {}.", names.join(", "));
        }
        study.summarize(headline);
        study.note(
            "An interval is the 95 % confidence interval of the mean over the seeds, by Student's \
             t. runs.csv has the value of every run.",
        );
        study
    }

    fn is_chosen(&self, figure: &[Estimate<'_>]) -> bool {
        self.figure.as_ref().is_some_and(|name| {
            name.to_lowercase().replace("epsilon", "ε")
                == figure[0].name.to_lowercase().replace("epsilon", "ε")
        })
    }

    /// Adds the chosen figure to the command. If no run has it, that is a finding.
    fn note_choice<'e>(
        &self,
        study: &mut Report,
        figures: impl Iterator<Item = &'e &'e [Estimate<'e>]> + Clone,
    ) {
        let Some(name) = &self.figure else { return };
        study.command += &format!(" --figure {}", crate::question::shell_word(name));
        if !figures.clone().any(|figure| self.is_chosen(figure)) {
            let names = Vec::from_iter(figures.map(|figure| figure[0].name)).join(", ");
            study.find(format!("the figure “{name}”"), "none", format!("one of {names}"), false);
        }
    }

    /// Whether a figure only repeats a swept value.
    fn is_input(&self, figure: &[Estimate<'_>]) -> bool {
        self.varied.iter().any(|&choice| {
            let keys = self.question.keys_behind(&self.given[choice].0);
            let is_echo = |(own, names): &(&str, &[&str])| {
                keys.iter().any(|key| key == own) && names.contains(&figure[0].name)
            };
            let is_equal = |it: &Estimate<'_>| {
                let (key, value) = &self.points[it.point][choice];
                self.question.number(key, value).is_some_and(|(number, unit)| {
                    unit == it.unit
                        && it.values.iter().all(|value| (value.abs() - number.abs()).abs() <= 1e-3)
                })
            };
            ECHOES.iter().any(is_echo)
                || figure[0].name != "anomalies" && figure.iter().all(is_equal)
        })
    }

    /// A sentence on the means of a figure: all if they are few, and else the lowest and the highest.
    fn means(&self, figure: &[Estimate<'_>]) -> String {
        let order =
            |a: &&Estimate<'_>, b: &&Estimate<'_>| mean(&a.values).total_cmp(&mean(&b.values));
        let ends = figure.iter().min_by(order).into_iter().chain(figure.iter().max_by(order));
        let told: Vec<_> =
            if figure.len() <= MEANS_TOLD { figure.iter().collect() } else { ends.collect() };
        let words = told.into_iter().map(|end| {
            let with = self.label(end.point, None).map(|label| format!(" with {label}"));
            cell(mean(&end.values), 2) + &with.unwrap_or_default()
        });
        let words: Vec<String> = words.collect();
        let means = if figure.len() <= MEANS_TOLD {
            format!("is {}", words.join(", "))
        } else {
            format!("goes from {}", words.join(" to "))
        };
        format!(" The mean of “{}” {means}.", heading(&figure[0]))
    }

    fn table(&self, figure: &[Estimate<'_>]) -> Table {
        let mut table = Table::new(
            heading(&figure[0]),
            &[&self.keys()[..], &["seeds", "mean", "95 % from", "to"]].concat(),
        );
        for estimate in figure {
            let mut row = self.values(estimate.point);
            row.push(estimate.values.len().to_string());
            row.extend(estimate.interval().map(|value| cell(value, 2)));
            table.row(row);
        }
        table
    }

    /// The first varied choice with numbers, or else the first one.
    fn axis(&self) -> Option<Swept> {
        let with_numbers = self.varied.iter().find_map(|&choice| {
            let numbers = self
                .points
                .iter()
                .map(|point| self.question.number(&point[choice].0, &point[choice].1));
            let (positions, units): (Vec<f64>, Vec<&str>) = numbers.collect::<Option<_>>()?;
            Some(Swept {
                choice,
                scale: Scale::of(&positions),
                positions,
                unit: units.into_iter().max()?,
            })
        });
        with_numbers.or_else(|| {
            let choice = *self.varied.first()?;
            let names = values_of(&self.given[choice]).ok()?;
            let position = |point: &Vec<Choice>| {
                Some(1.0 + names.iter().position(|name| *name == point[choice].1)? as f64)
            };
            let positions = self.points.iter().map(position).collect::<Option<_>>()?;
            Some(Swept {
                choice,
                positions,
                unit: "",
                scale: Scale::Named(names.into_iter().map(String::from).collect()),
            })
        })
    }

    /// Draws a figure against the swept value, or against the seed if nothing else varies.
    fn chart(&self, figure: &[Estimate<'_>]) -> Chart {
        let y = Axis::new(if figure[0].unit.is_empty() { "number" } else { "" }, figure[0].unit);
        let Some(Swept { choice: axis, positions, unit, scale }) = self.axis() else {
            let points = figure[0]
                .seeds
                .iter()
                .map(|seed| *seed as f64)
                .zip(figure[0].values.iter().copied());
            return Chart::new(figure[0].name, Axis::new("seed", ""), y).series(
                "one run",
                Style::Points,
                points.collect(),
            );
        };
        let is_numeric = !matches!(scale, Scale::Named(_));
        let row = |it: &Estimate<'_>| {
            (self.label(it.point, Some(axis)), positions[it.point], it.interval())
        };
        let mut rows: Vec<_> = figure.iter().map(row).collect();
        rows.sort_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)));
        let chart = Chart::new(figure[0].name, Axis::new(&self.given[axis].0, unit), y);
        rows.chunk_by(|a, b| a.0 == b.0).fold(chart, |chart, rows| {
            let name = rows[0].0.as_deref().unwrap_or("mean");
            let line = |part: usize| {
                rows.iter().map(|(_, x, interval)| (*x, interval[part])).collect::<Vec<_>>()
            };
            if self.seeds.start() == self.seeds.end() {
                return chart.series(
                    name,
                    if is_numeric { Style::Line } else { Style::Points },
                    line(0),
                );
            }
            let gap = (f64::NAN, f64::NAN);
            let ends = if is_numeric {
                [line(1), line(2)].join(&gap)
            } else {
                line(1).into_iter().zip(line(2)).flat_map(|(low, high)| [low, high, gap]).collect()
            };
            chart.series(name, Style::Points, line(0)).series(
                format!("{name}: 95 % interval"),
                Style::Dashed,
                ends,
            )
        })
    }

    fn line(&self, estimate: &Estimate<'_>, count: u64, values: &[f64]) -> Vec<String> {
        let mut line = self.values(estimate.point);
        line.extend([estimate.name.into(), estimate.unit.into(), count.to_string()]);
        line.extend(
            values
                .iter()
                .map(|value| if value.is_nan() { String::new() } else { value.to_string() }),
        );
        line
    }

    fn estimates_csv(&self, estimates: &[Estimate<'_>]) -> String {
        let header =
            [&self.keys()[..], &["figure", "unit", "seeds", "mean", "low", "high"]].concat();
        csv::write(
            &header,
            estimates.iter().map(|it| self.line(it, it.seeds.len() as u64, &it.interval())),
        )
    }

    fn runs_csv(&self, estimates: &[Estimate<'_>]) -> String {
        let lines = estimates.iter().flat_map(|it| {
            it.seeds.iter().zip(&it.values).map(|(seed, value)| self.line(it, *seed, &[*value]))
        });
        csv::write(&[&self.keys()[..], &["figure", "unit", "seed", "value"]].concat(), lines)
    }

    fn json(&self, estimates: &[Estimate<'_>]) -> Value {
        let object = |it: &Estimate<'_>| {
            let set: Map<_, _> = self.points[it.point]
                .iter()
                .map(|(key, value)| (key.clone(), json!(value)))
                .collect();
            let [mean, low, high] = it.interval();
            json!({
                "set": set, "figure": it.name, "unit": it.unit,
                "mean": mean, "low": low, "high": high, "seeds": it.seeds, "values": it.values,
            })
        };
        estimates.iter().map(object).collect()
    }
}

fn heading(Estimate { name, unit, .. }: &Estimate<'_>) -> String {
    if unit.is_empty() { name.to_string() } else { format!("{name} ({unit})") }
}

/// The estimates, by figure and then by point.
fn estimates<'r>(by_point: &[&'r [Report]]) -> Vec<Estimate<'r>> {
    let mut figures: Vec<(&str, &str)> = Vec::new();
    for figure in by_point.iter().copied().flatten().flat_map(|run| &run.figures) {
        if !figures.iter().any(|(name, _)| *name == figure.name) {
            figures.push((&figure.name, figure.unit));
        }
    }
    let mut estimates = Vec::new();
    for (name, unit) in figures {
        for (point, runs) in by_point.iter().enumerate() {
            let measured = |run: &Report| Some((run.seed, run.value(name)?));
            let (seeds, values): (Vec<u64>, Vec<f64>) = runs.iter().filter_map(measured).unzip();
            if !values.is_empty() {
                estimates.push(Estimate { point, name, unit, seeds, values });
            }
        }
    }
    estimates
}

#[cfg(test)]
mod tests;
