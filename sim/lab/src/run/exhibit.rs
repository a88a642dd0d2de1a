//! Makes the timeline and the pictures of a run, and chooses its telling moments.

use super::Run;
use super::journal::Journal;
use super::network::{OPERATOR, party};
use crate::picture::{Picture, Subject};
use crate::scenario::{Happening, Mix, Ordering};
use crate::timeline::CLOCKS;
use crate::timeline::{Exhibit, Fault, Moment, Timeline, Transaction, number};
use history::{Anomaly, Cell, Cycle, Operation, Story};
use proto::Key;
use sim::internal::{Activity, Notebook, Party, Recording};
use std::collections::BTreeMap;
use std::ops::Range;

const ELECTIONS_SHOWN: usize = 10;

/// The records of a run that has ended.
pub struct Evidence<'r> {
    pub run: &'r Run<'r>,
    pub journal: &'r Journal,
    pub recording: &'r Recording,
    pub history: &'r [Operation],
    pub culprits: &'r BTreeMap<usize, Anomaly>,
    pub stories: &'r [(Story, Cycle)],
    pub outages: &'r [Range<i64>],
    pub clocks: &'r [super::ClockCourse],
}

impl Evidence<'_> {
    pub fn exhibit(&self, end_ns: i64) -> Exhibit {
        let mut timeline = self.lanes(end_ns);
        self.add_transactions(&mut timeline);
        timeline.faults = self.faults(&timeline);
        timeline.outages =
            self.outages.iter().map(|it| [it.start / 1_000, it.end / 1_000]).collect();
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
            timeline.moments.push(Moment {
                start: 0,
                end: timeline.end,
                ..moment(CLOCKS, self.course_of_clocks(), 0..0)
            });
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
        for lane in &mut timeline.lanes {
            lane.region = self.run.region(lane.party);
            let clock = links.clocks.get(&lane.party);
            lane.clock = clock
                .and_then(|clock| Some(clock.0.lock().physical.as_ref()?.readings.clone()))
                .unwrap_or_default();
        }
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

    fn faults(&self, timeline: &Timeline) -> Vec<Fault> {
        let machines = &self.run.scenario.machines;
        let fault = |label, during: &Range<i64>, targets: Vec<&usize>| Fault {
            label,
            start: during.start / 1_000,
            end: timeline.end.min(during.end / 1_000),
            lanes: targets
                .into_iter()
                .filter_map(|at| timeline.lane(party(&machines[*at])?))
                .collect(),
        };
        let mut faults = Vec::new();
        for event in self.run.schedule.events.lock().iter() {
            let mut during = event.during.clone();
            let targets = match &event.what {
                Happening::Crash(all) | Happening::Partition(all) | Happening::Clock(all, _) => {
                    all.iter().collect()
                }
                Happening::Cut([one, other]) => one.union(other).collect(),
                Happening::Loss(_) | Happening::MastersLost(_) => Vec::new(),
                Happening::SchemaChange { by, .. } => {
                    let change =
                        self.journal.schema_changes.iter().find(|it| it.at_ns == during.start);
                    during.end =
                        change.map_or(during.end, |it| during.start + (it.took_ms * 1e6) as i64);
                    vec![by]
                }
            };
            if event.leader_of.is_none() || !targets.is_empty() {
                faults.push(fault(event.what.label(machines), &during, targets));
            }
        }
        for (index, machine) in machines.iter().enumerate() {
            faults.extend(
                machine
                    .clock
                    .pauses
                    .iter()
                    .map(|pause| fault(format!("{machine} paused"), &pause.during, vec![&index])),
            );
        }
        faults.retain(|fault| fault.start < fault.end);
        faults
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

    /// The longest outage, and the elections that were won.
    fn disturbances(&self, timeline: &Timeline) -> Vec<Moment> {
        let outage = self.outages.iter().max_by_key(|it| it.end - it.start).map(|outage| {
            moment("The outage", self.outage(outage), outage.start / 1_000..outage.end / 1_000)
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
        outage.into_iter().chain(elections.take(ELECTIONS_SHOWN)).collect()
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
        picture.has_bounds = self.run.scenario.has_commit_wait;
        picture
    }
}

/// A moment with some time before and after it.
fn moment(title: &str, caption: String, during: Range<i64>) -> Moment {
    let margin = 1 + (during.end - during.start) / 8;
    Moment {
        title: title.into(),
        caption,
        start: during.start - margin,
        end: during.end + margin,
        subjects: Vec::new(),
    }
}
