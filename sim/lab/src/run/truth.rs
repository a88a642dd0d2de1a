//! Compares what a report draws and says with its run: intervals, colours, sentences about reads,
//! and largest values. It reads the timeline as the page gets it.

use super::{Outcome, play};
use crate::Silent;
use crate::page::lessons::LESSONS;
use crate::report::scenario::study;
use crate::report::{Table, number};
use crate::scenario::{Machine, Role, Scenario};
use history::{Operation, Story};
use regex::Regex;
use serde_json::{Value, from_value, json};

type Ends = [i64; 2];
type Verdict = Result<(), String>;

/// A run, and what is shown of it.
struct Shown {
    scenario: Scenario,
    outcome: Outcome,
    timeline: Value,
    pictures: Vec<String>,
    tables: Vec<Table>,
}

fn require(holds: bool, complaint: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(complaint()) }
}

/// Readings are kept to a hundredth, and times are rounded to microseconds.
fn is_near(one: Ends, other: Ends) -> bool {
    let slack = 20 + one[1].max(-one[0]) / 50;
    (one[0] - other[0]).abs().max((one[1] - other[1]).abs()) <= slack
}

impl Shown {
    fn new(text: &str, choices: &[crate::Choice]) -> Shown {
        let scenario = Scenario::read(text, choices).unwrap();
        let outcome = play(&scenario, 0, &Silent).unwrap();
        let study = study(&scenario, &outcome, 0, String::new());
        let timeline = json!(study.exhibits[0].timeline);
        let pictures = study.exhibits[0].pictures.iter().map(|picture| picture.svg()).collect();
        Shown { scenario, outcome, timeline, pictures, tables: study.tables }
    }

    fn check(&self) -> Verdict {
        self.intervals()?;
        self.polls()?;
        self.colours()?;
        self.outcome.stories.iter().try_for_each(|(story, _)| self.sentences(story))?;
        self.largest_values()
    }

    fn list(&self, name: &str) -> &[Value] {
        self.timeline[name].as_array().unwrap()
    }

    fn machine(&self, lane: usize) -> &Machine {
        let name = &self.list("lanes")[lane]["name"];
        self.scenario.machines.iter().find(|it| it.to_string() == *name).unwrap()
    }

    fn readings(&self, lane: usize) -> Vec<(i64, Option<Ends>)> {
        from_value(self.list("lanes")[lane]["clock"].clone()).unwrap()
    }

    /// The interval of a clock without a daemon, from the scenario alone.
    fn by_settings(&self, lane: usize, at: i64) -> Option<Ends> {
        let (clock, at_ns) = (&self.machine(lane).clock, at * 1_000 + 999);
        let epsilon_ns = clock.epsilon_at(at_ns).filter(|_| clock.poll_ns.is_none())?;
        let error_ns = clock.offset_ns(at_ns) + clock.gained_ns(at_ns);
        Some([error_ns - epsilon_ns, error_ns + epsilon_ns].map(|ns| ns / 1_000))
    }

    /// The time, the ends relative to it, and the lane of each bracket.
    fn brackets(&self) -> impl Iterator<Item = (i64, Ends, usize)> {
        self.list("brackets").iter().map(|bracket| {
            let (at, ends, _, lane, ..): (i64, Ends, Value, usize, bool, String) =
                from_value(bracket.clone()).unwrap();
            (at, ends.map(|end| end - at), lane)
        })
    }

    fn intervals(&self) -> Verdict {
        let all = Vec::from_iter((0..self.list("lanes").len()).map(|lane| self.readings(lane)));
        for (lane, (at, ends)) in
            all.iter().enumerate().flat_map(|(lane, all)| all.iter().map(move |it| (lane, *it)))
        {
            let is_own = ends.zip(self.by_settings(lane, at)).is_none_or(|(a, b)| is_near(a, b));
            require(is_own, || format!("interval: the band of lane {lane} is {ends:?} at {at}"))?;
        }
        for (at, ends, lane) in self.brackets() {
            let next = all[lane].partition_point(|(since, _)| *since <= at + 2);
            let around = all[lane][next.saturating_sub(2)..next].iter().filter_map(|it| it.1);
            let is_own = around.chain(self.by_settings(lane, at)).any(|own| is_near(own, ends));
            require(is_own, || format!("interval: a bracket of lane {lane} is {ends:?} at {at}"))?;
        }
        let label = Regex::new(r">\[(-?[\d.]+), (-?[\d.]+)\] ").unwrap();
        for found in self.pictures.iter().flat_map(|svg| label.captures_iter(svg)) {
            let [low, high] = found.extract().1.map(|ms| (ms.parse::<f64>().unwrap() * 1e3) as i64);
            let mut widths = all.iter().flatten().filter_map(|it| it.1).map(|it| it[1] - it[0]);
            let is_own = widths.any(|width| (high - low - width).abs() <= 110 + width / 50);
            require(is_own, || format!("interval: no clock has the width of {}", &found[0]))?;
        }
        Ok(())
    }

    /// Each answer holds its master's interval, and only a rejected one misses the majority's.
    fn polls(&self) -> Verdict {
        let first = self.list("lanes").len() - self.outcome.masters.len();
        for poll in self.list("polls") {
            let answers: Vec<(Option<Ends>, String)> = from_value(poll["answers"].clone()).unwrap();
            let agreed: Option<Ends> = from_value(poll["agreed"].clone()).unwrap();
            for (lane, (ends, verdict)) in (first..).zip(answers) {
                let Some([low, high]) = ends else { continue };
                let own = self.by_settings(lane, poll["at"].as_i64().unwrap()).unwrap();
                require(low <= own[0] + 20 && own[1] <= high + 20, || format!("interval: {poll}"))?;
                let touches = agreed.is_some_and(|[from, to]| low <= to + 1 && from <= high + 1);
                let is_apart = agreed.is_some_and(|[from, to]| to <= low + 1 || high <= from + 1);
                let fits = match &*verdict {
                    "Accepted" => touches,
                    "Rejected" => is_apart,
                    _ => poll["hasMajority"] == false,
                };
                require(fits, || format!("colour: {poll}"))?;
            }
        }
        Ok(())
    }

    fn colours(&self) -> Verdict {
        let is_wrong = |name: String| {
            self.outcome.clocks.iter().any(|clock| clock.name == name && clock.miss_ms > 0.0)
        };
        for (at, [low, high], lane) in self.brackets() {
            let is_red = low > 1 || high < -1;
            let name = || self.machine(lane).to_string();
            require(!is_red || is_wrong(name()), || format!("colour: {} is red at {at}", name()))?;
        }
        let has_cross = self.pictures.iter().any(|svg| svg.contains("✗ misses true time"));
        require(!has_cross || self.outcome.clocks[0].miss_ms > 0.0, || "colour: a cross".into())?;
        let red = |key| self.list("transactions").iter().filter(|it| !it[key].is_null()).count();
        let counts = [self.outcome.all_anomalies(), self.outcome.failed() as usize];
        let drawn = [red("anomaly"), red("failure")];
        require(drawn == counts, || format!("colour: {drawn:?} are red instead of {counts:?}"))?;
        for bar in self.list("bars").iter().filter(|bar| bar[4] == "leader") {
            let [start, end, lane] = [0, 1, 3].map(|part| bar[part].as_i64().unwrap());
            let mut readings = self.readings(lane as usize).into_iter();
            let has_gap = readings.any(|(at, ends)| ends.is_none() && (start..end).contains(&at));
            require(!has_gap, || format!("colour: {bar} leads without a bound"))?;
        }
        Ok(())
    }

    /// Each claim about a read must be of a known form, and true.
    fn sentences(&self, story: &Story) -> Verdict {
        let history = &self.outcome.history;
        let actor = |name: &str| -> &Operation {
            let actor = story.actors.iter().find(|actor| actor.name == name).unwrap();
            history
                .iter()
                .find(|it| (it.client, it.began_ns) == (actor.client, actor.began_ns))
                .unwrap()
        };
        let saw = |reader: &Operation, writer: &str, key: &str| {
            let written = actor(writer).writes.get(key.as_bytes())?;
            Some(reader.reads.get(key.as_bytes())?.as_ref() == Some(written))
        };
        let missed = |reader, writer, key| saw(actor(reader), writer, key) == Some(false);
        let mut rest = story.why.clone();
        for (form, pattern) in FORMS.iter().enumerate() {
            let pattern =
                Regex::new(&pattern.replace('#', r"(T\d+)").replace('$', r"([\w ]+?)")).unwrap();
            for found in pattern.captures_iter(&story.why) {
                let part = |index: usize| found.get(index).unwrap().as_str();
                let is_true = match form {
                    0 => {
                        missed(part(2), part(1), part(3))
                            && found.get(4).is_none_or(|_| {
                                history
                                    .iter()
                                    .all(|other| saw(other, part(1), part(3)) != Some(true))
                            })
                    }
                    1 => missed(part(1), part(3), part(2)),
                    2 => missed(part(1), part(2), part(3)),
                    3 => {
                        saw(actor(part(1)), part(3), part(2)) == Some(true)
                            && missed(part(1), part(5), part(4))
                    }
                    4 => {
                        saw(actor(part(1)), part(3), part(2)) == Some(true)
                            && missed(part(4), part(3), part(2))
                    }
                    _ => {
                        let keys = |name| {
                            actor(name).writes.keys().map(|key| str::from_utf8(key).unwrap())
                        };
                        keys(part(2)).any(|key| saw(actor(part(1)), part(2), key) == Some(true))
                            && keys(part(3)).any(|key| missed(part(1), part(3), key))
                    }
                };
                require(is_true, || format!("sentence: {}", &found[0]))?;
                rest = rest.replace(&found[0], "");
            }
        }
        let is_known =
            !["saw an", "saw it", " read ", "missed"].iter().any(|word| rest.contains(word));
        require(is_known, || format!("sentence: no read bears out “{rest}” in “{}”", story.why))
    }

    fn largest_values(&self) -> Verdict {
        let table = |title: &'static str| {
            self.tables.iter().filter(move |it| it.title == title).flat_map(|it| &it.rows)
        };
        for row in table("Clocks").chain(table("Time masters")) {
            let lane = self.list("lanes").iter().position(|lane| lane["name"] == *row[0]).unwrap();
            let readings = self.readings(lane);
            let has_bound = readings.iter().all(|it| it.1.is_some());
            let times = self.scenario.turning_points().into_iter().map(|ns| ns / 1_000);
            let jumps = times.filter(|at| has_bound && *at < self.outcome.end_ns / 1_000);
            let jumps = jumps.filter_map(|at| self.by_settings(lane, at));
            let largest = readings.iter().filter_map(|it| it.1).chain(jumps).fold(
                [0, 0],
                |most, [low, high]| {
                    [most[0].max((high - low) / 2), most[1].max((high + low).abs() / 2)]
                },
            );
            let told =
                [2, 3].map(|at| (row[at].replace(',', "").parse::<f64>().unwrap() * 1e3) as i64);
            let slack = 20 + (largest[0] + largest[1]) / 50;
            let agrees = (0..2).all(|at| (told[at] - largest[at]).abs() <= slack);
            require(agrees, || format!("largest: {row:?}, but the readings reach {largest:?} µs"))?;
        }
        for row in table("Transactions") {
            let own = self
                .outcome
                .journal
                .entries
                .iter()
                .filter(|it| it.name == row[0] && it.failure.is_none());
            let longest = own.map(|it| it.latency_ns).max().map(|ns| number(ns as f64 / 1e6, 2));
            require(longest.is_none_or(|it| it == row[6]), || format!("largest: {row:?}"))?;
        }
        Ok(())
    }
}

/// The claims about reads. `#` is a transaction, and `$` a row.
const FORMS: [&str; 6] = [
    r"# had been acknowledged for [\d.]+ ms when T\d+ began, but # saw an older version of $\.( No transaction ever saw the write of T\d+\.)?",
    r"# read $ before # wrote it",
    r"# missed the write of # to $[;:]",
    r"# saw $ of # but not $ of #",
    r"# had seen $ of #, and had ended [\d.]+ ms before T\d+ began, but # saw an older version",
    r"# read between the two, and saw # but not #",
];

#[test]
fn the_pictures_of_all_lessons_are_true() {
    for lesson in &LESSONS {
        let [knob] = lesson.knobs;
        for value in [knob.values[0], knob.values[knob.values.len() - 1]] {
            let shown = Shown::new(lesson.text, &[(knob.key.into(), value.into())]);
            assert_eq!(shown.check(), Ok(()), "{} with {value}", lesson.name);
            let has_masters =
                shown.scenario.all(Role::Master).count() == shown.outcome.masters.len();
            assert_eq!(shown.list("polls").is_empty(), !has_masters, "{}", lesson.name);
        }
    }
}

#[test]
fn planted_faults_are_found() {
    let jump = "workload = { name = 'writes', pause = '200ms' }
                events = [{ at = '3.005s', clock = 'n1', by = '37ms', for = '10ms' }]";
    type Plant = fn(&mut Shown);
    let plants: [(&str, Plant, &str); 6] = [
        (
            LESSONS[0].text,
            |it| it.timeline["brackets"][0][1][0] = it.timeline["brackets"][0][1][1].clone(),
            "interval",
        ),
        (
            LESSONS[0].text,
            |it| it.pictures[0] = it.pictures[0].replace(">[", ">[7.0, 7.0] "),
            "interval",
        ),
        (
            LESSONS[0].text,
            |it| {
                it.outcome.stories[0].0.why =
                    it.outcome.stories[0].0.why.replace("the write of T1", "it")
            },
            "sentence",
        ),
        (
            LESSONS[0].text,
            |it| it.timeline["transactions"][0]["anomaly"] = "stale read".into(),
            "colour",
        ),
        (
            LESSONS[9].text,
            |it| it.timeline["polls"][0]["answers"][0][1] = "Rejected".into(),
            "colour",
        ),
        (jump, |it| it.tables[0].rows[0][3] = "0.000".into(), "largest"),
    ];
    for (text, plant, kind) in plants {
        let mut shown = Shown::new(text, &[]);
        assert_eq!(shown.check(), Ok(()), "{text}");
        plant(&mut shown);
        let found = shown.check();
        assert!(found.as_ref().is_err_and(|it| it.starts_with(kind)), "{kind}: {found:?}");
    }
}

#[test]
fn each_outage_names_its_cause() {
    for (fault, cause) in [
        ("clocks.n1.pauses = [{ at = '1s', for = '3s', clock = 'runs' }]", "n1 paused"),
        ("events = [{ at = '1s', crash = 'n1', for = '1ms' }]", "n1 down"),
        ("compare_clocks = true\nclocks.n1.steps = [{ at = '1s', by = '50ms' }]", "n1 evicted"),
    ] {
        let shown = Shown::new(
            &format!(
                "duration = '5s'\ncluster.leaders = ['n1']\nworkload.name = 'writes'\n{fault}"
            ),
            &[],
        );
        assert_eq!(shown.outcome.causes, [cause]);
        assert_eq!(shown.check(), Ok(()));
    }
}
