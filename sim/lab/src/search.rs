//! `meridian lab find`: the smallest error of a clock that gives an anomaly, or the smallest ε that
//! prevents all. The value grows until the result changes, and then the interval is halved.

mod curve;

pub use curve::Curve;

use crate::Report;
use crate::experiments::support::sweep::sweep;
use crate::question::shell_word;
use crate::report::scenario::blank;
use crate::report::{Axis, Chart, Style, Table};
use crate::sweep::OnlyStop;
use crate::{Choice, Failure, Progress, Question, scenario};
use history::Anomaly;
use std::collections::BTreeSet;
use std::ops::Range;

const QUESTION: &str = "Where is the threshold between runs with and without anomalies?";
const SEEDS_MAX: u64 = 200;
/// If the file names no clock, those of so many leaders are tried.
const LEADERS_MAX: usize = 3;
/// The search ends when it knows the threshold to this part of its value.
const PRECISION: i64 = 100;
/// About so many values are tried.
const USUAL_TRIALS: u64 = 12;

/// A key that can be searched. Values are in thousandths of its unit.
#[derive(Clone, Copy)]
struct Dial {
    name: &'static str,
    unit: &'static str,
    first: i64,
    last: i64,
    /// Whether a larger value prevents anomalies. Otherwise it causes them, with either sign.
    prevents: bool,
}

const DIALS: [Dial; 3] = [
    Dial { name: "offset", unit: "ms", first: 1_000, last: 60_000_000, prevents: false },
    Dial { name: "drift", unit: "ppm", first: 100_000, last: 200_000_000, prevents: false },
    Dial { name: "epsilon", unit: "ms", first: 1_000, last: 2_000_000, prevents: true },
];

/// A search for the threshold of one key.
#[derive(Clone)]
pub struct Search<'q> {
    question: &'q Question,
    given: Vec<Choice>,
    key: String,
    /// The same key of other clocks, for the case that `key` has no threshold.
    others: Vec<String>,
    dial: Dial,
    seeds: Range<u64>,
}

/// The run with the most anomalies among those of one value.
struct Trial {
    /// The value, with the sign of that run.
    value: i64,
    seed: u64,
    anomalies: f64,
    /// Whether all runs reached their end with some transactions.
    is_sound: bool,
}

impl<'q> Search<'q> {
    /// Checks the input. `key` is `offset`, `drift`, `epsilon`, or the path of one.
    pub fn new(
        question: &'q Question,
        key: &str,
        given: &[Choice],
        seeds: Range<u64>,
    ) -> Result<Search<'q>, Failure> {
        let keys = question.keys_behind(key);
        let dial = DIALS.into_iter().find(|dial| keys.iter().all(|key| key == dial.name));
        let dial = dial.ok_or_else(|| Failure::Invalid(format!("cannot search `{key}`; choose offset, drift, epsilon, or a path such as clocks.n2.offset")))?;
        if seeds.end - seeds.start > SEEDS_MAX {
            return Err(Failure::Invalid(format!("a search has at most {SEEDS_MAX} seeds")));
        }
        let Question::File { path: name, text, files } = question else {
            return Err(Failure::Invalid("a search needs a scenario file".into()));
        };
        let scenario = crate::question::scenario(name, text, given, &**files, 0)?;
        if matches!(scenario.workload.mix, scenario::Mix::Idle) {
            return Err(Failure::Invalid("a search for anomalies needs a workload".into()));
        }
        if dial.prevents && scenario.permits(Anomaly::CausalReverse) {
            return Err(Failure::Invalid(
                "without commit wait, no ε prevents all anomalies".into(),
            ));
        }
        let mut others = match &scenario::places_of(text, key)[..] {
            _ if dial.prevents || key != dial.name => vec![key.into()],
            // The same error in all clocks would order nothing wrongly.
            [only] if *only == format!("clocks.all.{key}") => {
                let leaders = BTreeSet::from_iter(scenario.groups.iter().map(|group| group[0]));
                let path = |leader: usize| format!("clocks.{}.{key}", scenario.machines[leader]);
                leaders.into_iter().take(LEADERS_MAX).map(path).collect()
            }
            [only] => vec![only.clone()],
            several => {
                return Err(Failure::Invalid(format!(
                    "several clocks have `{key}`; search one of {}",
                    several.join(", ")
                )));
            }
        };
        let is_given = |path: &String| given.iter().any(|(other, _)| other == path);
        let path = others.remove(0);
        others.retain(|other| !is_given(other));
        if is_given(&path) || is_given(&key.into()) {
            return Err(Failure::Invalid(format!("{key} is searched, so it cannot be set")));
        }
        let search = Search { question, given: given.into(), key: path, others, dial, seeds };
        question.check(&search.choices(0)).map(|()| search)
    }

    fn text(&self, value: i64) -> String {
        format!("{}{}", value as f64 / 1e3, self.dial.unit)
    }

    fn choices(&self, value: i64) -> Vec<Choice> {
        [&self.given[..], &[(self.key.clone(), self.text(value))]].concat()
    }

    fn is_beyond(&self, trial: &Trial) -> bool {
        if self.dial.prevents {
            trial.anomalies == 0.0 && trial.is_sound
        } else {
            trial.anomalies > 0.0
        }
    }

    /// Searches, on all cores.
    pub fn run(&self, progress: &dyn Progress) -> Result<Report, Failure> {
        let mut first = self.of_one_key(progress)?;
        if first.holds() {
            return Ok(first);
        }
        for key in &self.others {
            let study = Search { key: key.clone(), ..self.clone() }.of_one_key(progress)?;
            if study.holds() {
                return Ok(study);
            }
            first.note(study.summary);
        }
        Ok(first)
    }

    fn of_one_key(&self, progress: &dyn Progress) -> Result<Report, Failure> {
        progress.begin(USUAL_TRIALS);
        let (mut trials, mut below, mut beyond, mut value) = (Vec::new(), 0, None, 0);
        // The lease limits ε.
        let mut last = self.dial.last;
        while self.question.check(&self.choices(last)).is_err() && last > 0 {
            last = last * 9 / 10;
        }
        loop {
            let trial = self.trial(value, &OnlyStop(progress))?;
            progress.step();
            if self.is_beyond(&trial) {
                beyond = Some(value)
            } else {
                below = value
            }
            trials.push(trial);
            value = match beyond {
                Some(beyond) if beyond - below > (beyond / PRECISION).max(1) => {
                    below.midpoint(beyond)
                }
                None if value < last => (4 * value).max(self.dial.first).min(last),
                _ => break,
            };
        }
        trials.sort_by_key(|trial| trial.value.abs());
        self.study(&trials, &OnlyStop(progress))
    }

    fn trial(&self, value: i64, progress: &dyn Progress) -> Result<Trial, Failure> {
        let signs: &[i64] = if self.dial.prevents || value == 0 { &[1] } else { &[1, -1] };
        let runs = Vec::from_iter(
            signs.iter().flat_map(|sign| self.seeds.clone().map(move |seed| (sign * value, seed))),
        );
        let studies = sweep(&runs, progress, |(value, seed)| {
            Ok(self.question.answer(*seed, &self.choices(*value), progress).map(Report::abridged))
        });
        let mut worst = Trial { value, seed: self.seeds.start, anomalies: 0.0, is_sound: true };
        for ((value, seed), study) in runs.into_iter().zip(studies.map_err(|_| Failure::Stopped)?) {
            let study = study?;
            worst.is_sound &= study.has_worked;
            if let Some(anomalies) =
                study.value("anomalies").filter(|count| *count > worst.anomalies)
            {
                worst = Trial { value, seed, anomalies, ..worst };
            }
        }
        Ok(worst)
    }

    fn study(&self, trials: &[Trial], progress: &dyn Progress) -> Result<Report, Failure> {
        let Search { key, seeds, dial: Dial { unit, prevents, .. }, .. } = self;
        let words = format!("{} --seeds {}..{}", shell_word(key), seeds.start, seeds.end);
        let command = self.question.command("find", &words, &self.given);
        let mut study =
            blank("threshold", QUESTION, &format!("The threshold of {key}"), seeds.start, command);
        let effect = if *prevents { "prevents all anomalies" } else { "gives an anomaly" };
        let found = trials.iter().find(|trial| self.is_beyond(trial));
        let shown = found.unwrap_or(&trials[trials.len() - 1]);
        let value = self.text(shown.value);
        study.summarize(match found.map(|trial| trial.value) {
            None => format!("No value of {key} up to {value} {effect}."),
            Some(0) => format!("Even {key}={value} {effect}."),
            Some(_) => format!("The smallest {key} that {effect} is {value}."),
        });
        study.find(
            "the threshold",
            found.map_or("none", |_| &value),
            "within the limits",
            found.is_some(),
        );
        study.figure("threshold", unit, found.map_or(f64::NAN, |it| it.value.abs() as f64 / 1e3));
        let mut table =
            Table::new("Values tried", &[key, "most anomalies in a run", "all runs worked"]);
        for Trial { value, anomalies, is_sound, .. } in trials {
            table.row(vec![
                self.text(*value),
                anomalies.to_string(),
                if *is_sound { "yes" } else { "no" }.into(),
            ]);
        }
        study.tabulate(table);
        let points = trials.iter().map(|trial| (trial.value.abs() as f64 / 1e3, trial.anomalies));
        let chart = Chart::new("Anomalies", Axis::new(key, *unit), Axis::new("number", ""));
        study.draw(chart.series("the worst run", Style::Points, points.collect()));
        let run = self.question.answer(shown.seed, &self.choices(shown.value), progress)?;
        study.note(format!("The verdicts are those of this run: {}", run.command));
        if self.dial.name == "offset" {
            study.note("Expect about 2ε, or the time that replication takes if that is longer.");
        }
        study.note("The threshold holds for this workload and these seeds. It proves nothing about others.");
        Ok(Report {
            verdicts: run.verdicts,
            defences: run.defences,
            exhibits: run.exhibits,
            scenario: run.scenario,
            ..study
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Silent;

    #[test]
    fn a_curve_has_a_threshold_for_each_value() {
        let question =
            Question::text("", "duration = '0.5s'\nworkload = { pause = '1ms', rounds = 10 }");
        let given = [("epsilon".into(), "3ms,6ms".into())];
        let study = Curve::new(&question, "offset", &given, 0..1).unwrap().run(&Silent).unwrap();
        let points = study.charts[0].series[0].points.iter().map(|(x, y)| (*x, y.round()));
        assert_eq!(Vec::from_iter(points), [(3.0, 6.0), (6.0, 12.0)], "{}", study.summary);
    }

    #[test]
    fn anomalies_begin_at_twice_epsilon() {
        for (more, key, expected) in [
            ("", "offset", Some(8.0)),
            ("cluster.leaders = ['n2', 'n3']", "offset", Some(8.0)),
            ("clocks.n2.offset = '20ms'", "epsilon", Some(10.0)),
            ("ordering = 'oracle'", "drift", None),
        ] {
            let question = Question::text(
                "",
                &format!("duration = '1s'\nworkload.pause = '1ms'\nworkload.rounds = 40\n{more}"),
            );
            let study = Search::new(&question, key, &[], 0..1).unwrap().run(&Silent).unwrap();
            assert_eq!(study.value("threshold").map(f64::round), expected, "{}", study.summary);
            assert_eq!(study.holds(), expected.is_some());
        }
    }
}
