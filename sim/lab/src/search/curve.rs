//! A threshold for each value of another key.

use super::{QUESTION, Search};
use crate::Report;
use crate::question::shell_word;
use crate::report::scenario::{blank, cell};
use crate::report::{Axis, Chart, Style, Table};
use crate::study::Scale;
use crate::sweep::{OnlyStop, values_of};
use crate::{Choice, Failure, Progress, Question};
use std::ops::Range;

const VALUES_MAX: usize = 50;

/// The searches that the flags of `meridian lab find` ask for.
pub struct Curve<'q> {
    given: &'q [Choice],
    key: &'q str,
    /// The position of the choice with several values, if there is one.
    varied: Option<usize>,
    searches: Vec<Search<'q>>,
}

impl<'q> Curve<'q> {
    /// Checks the input. One of the choices may have several values.
    pub fn new(
        question: &'q Question,
        key: &'q str,
        given: &'q [Choice],
        seeds: Range<u64>,
    ) -> Result<Curve<'q>, Failure> {
        let lists: Vec<Vec<&str>> = given.iter().map(values_of).collect::<Result<_, _>>()?;
        let mut several = lists.iter().enumerate().filter(|(_, values)| values.len() > 1);
        let (varied, points) = match (several.next(), several.next()) {
            (None, _) => (None, vec![given.to_vec()]),
            (Some((at, values)), None) if values.len() <= VALUES_MAX => {
                let with = |value: &&str| {
                    [&given[..at], &[(given[at].0.clone(), value.to_string())], &given[at + 1..]]
                        .concat()
                };
                (Some(at), values.iter().map(with).collect())
            }
            _ => {
                return Err(Failure::Invalid(format!(
                    "a curve varies one key, over at most {VALUES_MAX} values"
                )));
            }
        };
        let searches = points.iter().map(|point| Search::new(question, key, point, seeds.clone()));
        Ok(Curve { given, key, varied, searches: searches.collect::<Result<_, _>>()? })
    }

    /// Searches, on all cores.
    pub fn run(&self, progress: &dyn Progress) -> Result<Report, Failure> {
        let Some(varied) = self.varied else { return self.searches[0].run(progress) };
        let (Search { question, seeds, dial, .. }, key) = (&self.searches[0], self.key);
        let other = &self.given[varied].0;
        let words = format!("{} --seeds {}..{}", shell_word(key), seeds.start, seeds.end);
        let command = question.command("find", &words, self.given);
        let title = format!("The threshold of {key} for each {other}");
        let mut study = blank("threshold", QUESTION, &title, seeds.start, command);
        let mut table =
            Table::new("Thresholds", &[other, &format!("{key} ({})", dial.unit), "result"]);
        let mut thresholds = Vec::new();
        progress.begin(self.searches.len() as u64);
        for search in &self.searches {
            let (found, value) = (search.run(&OnlyStop(progress))?, &search.given[varied].1);
            let threshold = found.value("threshold").unwrap_or(f64::NAN);
            let name = format!("threshold with {other}={value}");
            study.figure(&name, dial.unit, threshold);
            study.find(
                name,
                &found.findings[0].measured,
                &found.findings[0].expected,
                found.holds(),
            );
            table.row(vec![value.clone(), cell(threshold, 2), found.summary]);
            thresholds.push((&**value, threshold));
            progress.step();
        }
        let told = study.findings.iter().zip(&thresholds);
        let told =
            Vec::from_iter(told.map(|(it, (value, _))| format!("{} with {value}", it.measured)));
        study
            .summarize(format!("For each {other}, the threshold of {key} is {}.", told.join(", ")));
        self.draw(&mut study, other, &thresholds);
        study.tabulate(table);
        study.note("The thresholds hold for this workload and these seeds. They prove nothing about others.");
        study.scenario = question.scenario();
        Ok(study)
    }

    fn draw(&self, study: &mut Report, other: &str, thresholds: &[(&str, f64)]) {
        let Search { question, dial, .. } = &self.searches[0];
        let numbers = thresholds.iter().map(|(value, _)| question.number(other, value));
        let (positions, unit, style) = match numbers.collect::<Option<(Vec<f64>, Vec<&str>)>>() {
            Some((positions, units)) => {
                study.scale = Scale::of(&positions);
                (positions, units.into_iter().max().unwrap_or_default(), Style::Line)
            }
            None => {
                study.scale = Scale::Named(thresholds.iter().map(|it| it.0.into()).collect());
                ((1..=thresholds.len()).map(|x| x as f64).collect(), "", Style::Points)
            }
        };
        let mut points =
            Vec::from_iter(positions.into_iter().zip(thresholds.iter().map(|it| it.1)));
        points.sort_by(|a, b| a.0.total_cmp(&b.0));
        let chart =
            Chart::new("Thresholds", Axis::new(other, unit), Axis::new(self.key, dial.unit));
        study.draw(chart.series("threshold", style, points));
    }
}
