//! Says what has happened in a moment of a run, and why.

use super::ClockCourse;
use super::exhibit::Evidence;
use crate::picture::Subject;
use crate::poller::Poll;
use crate::report::scenario::cell;
use crate::report::verdicts::time;
use crate::scenario::{Happening, MS, Ordering, Role, Scenario};
use crate::statistics::highest;
use sim::Activity;
use sim::history::Anomaly;
use std::ops::Range;
use truetime::Verdict;

/// A caption names at most so many faults or masters.
const NAMES_MAX: usize = 5;

fn ms(ns: u64) -> String {
    format!("{} ms", cell(ns as f64 / MS as f64, 1))
}

impl Evidence<'_> {
    /// The cause of an anomaly.
    pub(super) fn cause(&self, anomaly: Anomaly) -> String {
        let (scenario, wrong) =
            (self.run.scenario, self.clocks.first().filter(|clock| clock.miss_ms > 0.0));
        match (scenario.permits(anomaly), wrong, scenario.ordering) {
            (true, ..) if anomaly == Anomaly::WriteSkew => "Snapshot isolation permits this, because it locks no row that it only reads.".into(),
            (true, _, Ordering::TrueTime) => "Without commit wait, a commit is answered while its timestamp still lies in the future.".into(),
            (true, _, ordering) => format!("With {}, no commit waits for the slower clocks.", ordering.title()),
            (false, Some(clock), _) => format!("The interval of {} misses true time, so timestamps no longer follow real time.", clock.name),
            (false, None, _) => "No clock explains this.".into(),
        }
    }

    /// Where the time of a transaction has gone.
    pub(super) fn cost(&self, subject: &Subject) -> String {
        let total = format!(
            "{} takes {}.",
            subject.name,
            ms(subject.ended_ns.map_or(0, |ns| ns - subject.began_ns))
        );
        let Some(txn) = subject.txn else {
            return total
                + " A read takes no locks. It needs a round trip, and a replica that has all writes up to its timestamp.";
        };
        let steps = [
            (Activity::LockWait(txn), "It waits", "for a lock."),
            (Activity::Preparing(txn), "The other groups need", "to prepare."),
            (Activity::Committing(txn), "A majority needs", "to store the commit."),
            (
                Activity::CommitWait(txn),
                "Meanwhile the leader waits",
                "until the timestamp has certainly passed.",
            ),
        ];
        steps.into_iter().fold(total, |text, (activity, before, after)| {
            let own = self.recording.phases().iter().filter(|phase| phase.activity == activity);
            let longest_ns = own
                .map(|phase| {
                    phase
                        .during
                        .end
                        .min(subject.ended_ns.unwrap_or(0))
                        .saturating_sub(phase.during.start)
                })
                .max();
            longest_ns.map(|ns| format!("{text} {before} {} {after}", ms(ns))).unwrap_or(text)
        })
    }

    /// When cluster time has jumped, and how far.
    pub(super) fn jumps(&self) -> impl Iterator<Item = (i64, i64)> {
        self.recording.jumps().map(|(at_ns, by_ns)| (self.run.schedule.relative(at_ns), by_ns))
    }

    /// The faults that lie in an outage, or else those that have ended within a lease before it.
    pub(super) fn faults_around(&self, outage: &Range<i64>) -> String {
        let scenario = self.run.scenario;
        let events = self.run.schedule.events.lock();
        let events = events.iter().map(|it| (it.during.clone(), it.what.label(&scenario.machines)));
        let clocks =
            scenario.machines.iter().filter(|it| it.role != Role::Master).flat_map(|machine| {
                let pauses = machine.clock.pauses.iter();
                pauses.map(move |pause| (pause.during.clone(), format!("{machine} paused")))
            });
        let losses = self.clocks.iter().flat_map(|clock| {
            let what = if clock.eviction().is_some() { "evicted" } else { "without a bound" };
            let gaps = clock.notes.readings.gaps().into_iter();
            gaps.map(move |gap| {
                (gap.start * 1_000..gap.end.saturating_mul(1_000), format!("{} {what}", clock.name))
            })
        });
        let jumps =
            self.jumps().map(|(at_ns, _)| (at_ns - 1..at_ns + 1, "cluster time jumps".into()));
        let faults = Vec::from_iter(events.chain(clocks).chain(losses).chain(jumps));
        let since = |from_ns: i64| {
            let near = faults.iter().filter(|(it, _)| it.start < outage.end && from_ns < it.end);
            listed(near.map(|(_, label)| label.clone()))
        };
        let wrong = self.clocks.iter().filter(|clock| clock.miss_ms > 0.0);
        let wrong = wrong.map(|clock| format!("{} beyond its ε", clock.name));
        let lasting = wrong.chain((scenario.network.loss > 0.0).then(|| "lost messages".into()));
        let found = since(outage.start).or_else(|| since(outage.start - scenario.lease_ns));
        found
            .or_else(|| listed(lasting))
            .unwrap_or("no fault; the clients wait for each other".into())
    }

    pub(super) fn outage(&self, outage: &Range<i64>) -> String {
        let (scenario, schedule) = (self.run.scenario, &self.run.schedule);
        let faults = self.faults_around(outage);
        let events = schedule.events.lock();
        let events = Vec::from_iter(
            events
                .iter()
                .filter(|it| it.during.start < outage.end && outage.start < it.during.end)
                .map(|it| &it.what),
        );
        let is_down = |server: &&usize| {
            events.iter().any(|what| matches!(what, Happening::Crash(all) if all.contains(*server)))
        };
        let why = if self.jumps().any(|(at_ns, _)| (outage.start..=outage.end).contains(&at_ns)) {
            "The keepers fall silent until their answers have expired, and then jump to their wall clocks."
        } else if scenario
            .groups
            .iter()
            .any(|group| 2 * group.iter().filter(is_down).count() >= group.len())
        {
            "A commit and a lease need a majority of the replicas, and too few of them run."
        } else if self.recording.phases().iter().any(|it| {
            it.activity == Activity::Leading && outage.contains(&schedule.relative(it.during.start))
        }) {
            "The others may elect a leader only when the old lease has certainly ended."
        } else {
            "It repeats its call until it reaches a leader that has a majority and a bound."
        };
        format!("A client gets no answer for {} ({faults}). {why}", time(outage.end - outage.start))
    }
}

/// The first few distinct names, if there are any.
fn listed(names: impl Iterator<Item = String>) -> Option<String> {
    let mut all: Vec<String> = Vec::new();
    for name in names {
        if !all.contains(&name) {
            all.push(name);
        }
    }
    let more = all.len().checked_sub(NAMES_MAX + 1).map(|more| format!("{} more", more + 1));
    all.into_iter().take(NAMES_MAX).chain(more).reduce(|all, next| format!("{all}, {next}"))
}

/// What the clocks do in the whole run.
pub(super) fn course_of_clocks(scenario: &Scenario, clocks: &[ClockCourse]) -> String {
    let widest = cell(highest(clocks.iter().flat_map(|clock| &clock.epsilon).map(|it| it.1)), 1);
    let mut text = if scenario.has_cluster_time {
        format!(
            "A server's ε is half its round trip to a majority of the keepers. A client adds half of its own, so ε reaches {widest} ms. \
             The highest earliest so far counts as true time."
        )
    } else if scenario.all(Role::Server).any(|(_, server)| server.clock.epsilon_ns.is_none()) {
        format!(
            "ε falls at each poll in which most masters agree. Otherwise it grows, here to {widest} ms, because the oscillator may drift."
        )
    } else {
        format!("The clocks claim an ε of up to {widest} ms, whatever their errors are.")
    };
    text += &match clocks.first().filter(|clock| clock.miss_ms > 0.0) {
        Some(clock) => format!(
            " The error of {} exceeds its ε by up to {} ms, so its interval misses true time.",
            clock.name,
            cell(clock.miss_ms, 1)
        ),
        None => " Each error stays within its ε, so each interval contains true time.".into(),
    };
    let losses = clocks.iter().filter_map(|clock| Some((clock, clock.notes.loss.as_ref()?)));
    let first = losses.min_by_key(|(clock, (at_ns, _))| (clock.eviction().is_none(), *at_ns));
    text.extend(first.map(|(clock, (at_ns, error))| {
        format!(" At {}, {} has no bound: {}.", time(*at_ns), clock.name, error.reason)
    }));
    text
}

/// How a machine has judged the masters in a poll.
pub(super) fn vote(machine: &str, poll: &Poll) -> String {
    let names = |wanted| {
        let masters = (1..).zip(&poll.answers).filter(|(_, (_, verdict))| *verdict == wanted);
        listed(masters.map(|(number, _)| format!("m{number}")))
    };
    match (names(Verdict::Accepted), names(Verdict::Rejected)) {
        (Some(accepted), Some(rejected)) => {
            format!("{machine} believes {accepted}, and rejects {rejected}")
        }
        (Some(accepted), None) => format!("{machine} believes {accepted}"),
        _ if poll.agreed.is_some() => format!("{machine} finds no majority, and spans all camps"),
        _ => format!("{machine} finds no majority, so its ε grows"),
    }
}
