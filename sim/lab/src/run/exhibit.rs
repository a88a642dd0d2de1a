//! Makes the timeline and the pictures of a run, and chooses its telling moments.

use super::journal::Journal;
use super::network::OPERATOR;
use super::{ClockCourse, Run, captions};
use crate::picture::{Picture, Subject};
use crate::report::verdicts::time;
use crate::scenario::{Event, Happening, Mix, Ordering, Scenario};
use crate::timeline::CLOCKS;
use crate::timeline::{Exhibit, Fault, Moment, Timeline, Transaction, number};
use history::{Anomaly, Cell, Cycle, Operation, Story};
use proto::Key;
use sim::{Activity, Notebook, Party, Recording};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use truetime::Verdict;

/// The limit for the moments of elections, and for those of outages.
const MOMENTS_MAX: usize = 10;

/// The records of a run that has ended.
pub struct Evidence<'r> {
    pub run: &'r Run<'r>,
    pub journal: &'r Journal,
    pub recording: &'r Recording,
    pub history: &'r [Operation],
    pub culprits: &'r BTreeMap<usize, Anomaly>,
    pub stories: &'r [(Story, Cycle)],
    pub outages: &'r [Range<i64>],
    pub clocks: &'r [ClockCourse],
    pub masters: &'r [ClockCourse],
}

impl Evidence<'_> {
    pub fn exhibit(&self, end_ns: i64) -> Exhibit {
        let mut timeline = self.lanes(end_ns);
        self.add_transactions(&mut timeline);
        timeline.faults = faults(self.run.scenario, &self.events(), &timeline);
        let outage = |it: &Range<i64>| (it.start / 1_000, it.end / 1_000, self.faults_around(it));
        timeline.outages = self.outages.iter().map(outage).collect();
        let mut pictures = Vec::new();
        for (story, _) in self.stories {
            let (initial, rest) = story.anomaly.name().split_at(1);
            let subjects: Vec<Subject> = story.actors.iter().map(Subject::from).collect();
            let caption = format!("{} {}", story.why, self.cause(story.anomaly));
            let picture = self.draw(&(initial.to_uppercase() + rest), &caption, &subjects);
            timeline.show(&picture, &picture.title, &caption);
            pictures.push(picture);
        }
        let moments = [self.breaches(&timeline), self.disturbances(&timeline)].concat();
        timeline.moments.extend(moments);
        let slowest = [false, true].map(|only_reads| self.slowest(only_reads));
        if let Mix::Steps(_) = self.run.scenario.workload.mix {
            timeline.moments.push(self.script(&timeline, slowest.iter().flatten().next()));
        }
        for subject in slowest.into_iter().flatten() {
            let (title, caption) = (
                if subject.txn.is_some() { "The slowest commit" } else { "The slowest read" },
                self.cost(&subject),
            );
            let picture = self.draw("No anomaly", &caption, &[subject]);
            timeline.show(&picture, title, &caption);
            pictures.extend(pictures.is_empty().then_some(picture));
        }
        if timeline.has_bounds {
            show_clocks(&mut timeline, self.run.scenario, self.clocks);
        }
        timeline.has_intervals = self.run.scenario.ordering == Ordering::TrueTime;
        Exhibit { timeline: timeline.finish(self.recording), pictures }
    }

    fn script(&self, timeline: &Timeline, slowest: Option<&Subject>) -> Moment {
        let all = || timeline.transactions.iter();
        let during = all().map(|it| it.start).min().unwrap_or(0)
            ..all().map(|it| it.end).max().unwrap_or(timeline.end);
        let failure =
            all().find_map(|it| Some(format!("“{}” fails: {}.", it.name, it.failure.as_ref()?)));
        let cost = slowest.map(|subject| {
            self.cost(&Subject { name: "The slowest transaction".into(), ..subject.clone() })
        });
        moment("The script", failure.or(cost).unwrap_or("No step has run.".into()), during)
    }

    fn lanes(&self, end_ns: i64) -> Timeline {
        let Run { scenario, links, schedule, .. } = self.run;
        let zero_ns = schedule.zero_ns.get().copied().unwrap_or(0);
        let oracle = (scenario.ordering == Ordering::Oracle).then_some(Party::Oracle);
        let parties = links.clocks.keys().copied().filter(|party| *party != OPERATOR).chain(oracle);
        let mut timeline =
            Timeline::new(zero_ns..zero_ns + end_ns.unsigned_abs(), parties.collect());
        timeline.has_bounds = oracle.is_none();
        timeline.duration = self.run.scenario.duration_ns / 1_000;
        timeline.is_hasty = scenario.is_hasty();
        for (lane, party) in timeline.lanes.iter_mut().zip(&timeline.parties) {
            lane.region = self.run.region(*party);
        }
        timeline.add_clocks(self.clocks, self.masters);
        timeline
    }

    fn add_transactions(&self, timeline: &mut Timeline) {
        for entry in &self.journal.entries {
            let transaction = Transaction {
                name: entry.name.clone(),
                start: entry.during.start / 1_000,
                end: entry.during.end / 1_000,
                latency: entry.latency_ns / 1_000,
                reads: entry.only_reads,
                failure: entry.failure.as_ref().map(ToString::to_string),
                ..Transaction::default()
            };
            timeline.add(entry.client, transaction);
        }
        let has_sql = self.run.scenario.workload.setup.is_some();
        let rows =
            has_sql.then(|| Notebook::values(&self.run.world.lock(), &self.journal.catalogs));
        let value = |key: &Key, cell: &Cell| match &rows {
            Some(rows) => rows.get(&(cell.writer, key.clone())).cloned(),
            None => number(key, cell),
        };
        for (position, operation) in self.history.iter().enumerate() {
            if let Some(transaction) = timeline.describe(operation, &value, self.recording)
                && let Some(anomaly) = self.culprits.get(&position)
            {
                transaction.anomaly = Some(anomaly.name());
            }
        }
    }

    /// The events. A schema change lasts until it has returned.
    fn events(&self) -> Vec<Event> {
        let mut events = self.run.schedule.events.lock().clone();
        for Event { during, what, .. } in &mut events {
            let change = self.journal.schema_changes.iter().find(|it| it.at_ns == during.start);
            if let (Happening::SchemaChange { .. }, Some(change)) = (what, change) {
                during.end = during.start + (change.took_ms * 1e6) as i64;
            }
        }
        events
    }

    /// The commit that first breaks each invariant.
    fn breaches(&self, timeline: &Timeline) -> Vec<Moment> {
        let checks = self.run.scenario.invariants.iter().zip(&self.journal.invariants);
        let breaches = checks.filter_map(|(invariant, checked)| {
            let stamp = Some(checked.broken_ns.first()? / 1_000);
            let position = timeline.transactions.iter().position(|it| it.stamp == stamp)?;
            let Transaction { start, end, .. } = timeline.transactions[position];
            let caption = format!("“{}” does not hold in the state that T1 commits. It held in each earlier one that was checked.", invariant.name);
            Some(Moment {
                subjects: vec![(position, "T1".into())],
                ..moment("A broken invariant", caption, start..end)
            })
        });
        breaches.collect()
    }

    /// The longest outages, and the elections that were won.
    fn disturbances(&self, timeline: &Timeline) -> Vec<Moment> {
        let mut outages = Vec::from_iter(self.outages.iter().rev());
        outages.sort_by_key(|it| it.start - it.end);
        let outages = outages.into_iter().enumerate().map(|(rank, outage)| {
            let title = match rank {
                0 => "The outage".into(),
                _ => format!("The outage at {}", time(outage.start)),
            };
            moment(&title, self.outage(outage), outage.start / 1_000..outage.end / 1_000)
        });
        let phases =
            |activity| self.recording.phases().iter().filter(move |it| it.activity == activity);
        let elections = phases(Activity::Leading).filter_map(|leader| {
            let won = phases(Activity::Election).find(|it| {
                (it.node, it.group, it.during.end)
                    == (leader.node, leader.group, leader.during.start)
            })?;
            let title = format!("{} is elected in {}", won.node, won.group);
            let caption = "The old lease has certainly ended, because the earliest time lies after it. The \
                           server asks whether the others would vote for it, and then for their votes.";
            Some(moment(
                &title,
                caption.into(),
                timeline.time(won.during.start)..timeline.time(won.during.end),
            ))
        });
        outages.take(MOMENTS_MAX).chain(elections.take(MOMENTS_MAX)).collect()
    }

    /// The slowest commit, or the slowest read.
    fn slowest(&self, only_reads: bool) -> Option<Subject> {
        let ended = self
            .history
            .iter()
            .filter(|it| it.at().is_some() && it.ended_ns != u64::MAX && it.client > 0);
        let timed = ended.filter(|it| self.run.schedule.relative(it.began_ns) >= 0);
        let slowest = timed
            .filter(|it| it.read_only() == only_reads)
            .max_by_key(|it| it.ended_ns - it.began_ns)?;
        Some(Subject::new("T1", slowest))
    }

    fn draw(&self, title: &str, caption: &str, subjects: &[Subject]) -> Picture {
        let began_s = self.run.seconds(subjects.iter().map(|it| it.began_ns).min().unwrap_or(0));
        let caption = format!("{caption} Time 0 is {began_s:.2} s into the run.");
        let mut picture = Picture::new(title, &caption, subjects, self.recording);
        let parties = self.run.links.clocks.keys().copied().chain([Party::Oracle]);
        picture.regions = parties.map(|party| (party, self.run.region(party))).collect();
        picture.has_bounds = self.run.scenario.ordering == Ordering::TrueTime;
        picture.is_hasty = self.run.scenario.is_hasty();
        picture
    }
}

/// The events and the pauses, each with its lanes.
pub(super) fn faults(scenario: &Scenario, events: &[Event], timeline: &Timeline) -> Vec<Fault> {
    let machines = &scenario.machines;
    let fault = |label, during: &Range<i64>, targets: Vec<usize>| {
        let lanes = targets.iter().filter_map(|at| timeline.lane_named(&machines[*at].to_string()));
        let lanes = Vec::from_iter(lanes);
        let (start, end) = (during.start / 1_000, timeline.end.min(during.end / 1_000));
        (start < end && lanes.is_empty() == targets.is_empty()).then_some(Fault {
            label,
            start,
            end,
            lanes,
        })
    };
    let hits = events.iter().filter(|it| it.leader_of.is_none() || !it.what.targets().is_empty());
    let hits = hits.map(|it| fault(it.what.label(machines), &it.during, it.what.targets()));
    let pauses = machines.iter().enumerate().flat_map(|(index, machine)| {
        machine.clock.pauses.iter().map(move |pause| (format!("{machine} paused"), pause, index))
    });
    let pauses = pauses.map(|(label, pause, index)| fault(label, &pause.during, vec![index]));
    hits.chain(pauses).flatten().collect()
}

/// Adds the moment of the whole run. Its cursor is at the poll that tells most about the masters.
pub(super) fn show_clocks(timeline: &mut Timeline, scenario: &Scenario, clocks: &[ClockCourse]) {
    let mut caption = captions::course_of_clocks(scenario, clocks);
    let shown = clocks.iter().filter(|clock| timeline.lane_named(&clock.name).is_some());
    let polls = shown.flat_map(|clock| clock.notes.polls.iter().map(move |poll| (clock, poll)));
    let telling = polls.max_by_key(|(_, poll)| {
        let is_disputed = poll.answers.iter().any(|(_, verdict)| *verdict != Verdict::Accepted);
        (is_disputed, is_disputed.then_some(poll.at_ns), Reverse(poll.at_ns))
    });
    caption.extend(
        telling.map(|(clock, poll)| format!(" At ▼, {}.", captions::vote(&clock.name, poll))),
    );
    let cursor = telling.map(|(_, poll)| timeline.time(poll.at_ns));
    let whole = Moment { start: 0, end: timeline.end, ..moment(CLOCKS, caption, 0..0) };
    timeline.moments.push(Moment { cursor, is_of_clocks: true, ..whole });
}

/// A moment with some time before and after it.
fn moment(title: &str, caption: String, during: Range<i64>) -> Moment {
    let margin = 1 + (during.end - during.start) / 8;
    Moment {
        title: title.into(),
        caption,
        start: during.start - margin,
        end: during.end + margin,
        ..Moment::default()
    }
}
