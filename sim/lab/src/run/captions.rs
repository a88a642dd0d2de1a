//! Says what has happened in a moment of a run, and why.

use super::exhibit::Evidence;
use crate::picture::Subject;
use crate::report::scenario::cell;
use crate::report::verdicts::time;
use crate::scenario::{Happening, MS, Ordering, Role};
use crate::statistics::highest;
use sim::history::Anomaly;
use sim::internal::Activity;
use std::ops::Range;
use truetime::Status;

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
            (false, Some(clock), _) => format!("The interval of {} misses true time, so timestamps no longer follow real time.", clock.party),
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

    pub(super) fn outage(&self, outage: &Range<i64>) -> String {
        let (scenario, schedule) = (self.run.scenario, &self.run.schedule);
        let events = schedule.events.lock();
        let events = Vec::from_iter(
            events
                .iter()
                .filter(|it| it.during.start < outage.end && outage.start < it.during.end)
                .map(|it| &it.what),
        );
        let evicted = self.clocks.iter().filter(|clock| {
            clock
                .loss
                .as_ref()
                .is_some_and(|(at_ns, error)| *at_ns < outage.end && error.status == Status::Broken)
        });
        let faults = events
            .iter()
            .map(|what| what.label(&scenario.machines))
            .chain(evicted.map(|clock| format!("{} evicted", clock.party)));
        let faults = faults
            .reduce(|all, next| format!("{all}; {next}"))
            .map(|all| format!(" ({all})"))
            .unwrap_or_default();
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
        format!("A client gets no answer for {}{faults}. {why}", time(outage.end - outage.start))
    }

    /// What the clocks do in the whole run.
    pub(super) fn course_of_clocks(&self) -> String {
        let scenario = self.run.scenario;
        let widest = cell(
            highest(self.clocks.iter().flat_map(|clock| &clock.epsilon).map(|point| point.1)),
            1,
        );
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
        text += &match self.clocks.first().filter(|clock| clock.miss_ms > 0.0) {
            Some(clock) => format!(
                " The error of {} exceeds its ε by up to {} ms, so its interval misses true time.",
                clock.party,
                cell(clock.miss_ms, 1)
            ),
            None => " Each error stays within its ε, so each interval contains true time.".into(),
        };
        let losses =
            self.clocks.iter().filter_map(|clock| Some((clock.party, clock.loss.as_ref()?)));
        text.extend(
            losses.min_by_key(|(_, (at_ns, error))| (error.status != Status::Broken, *at_ns)).map(
                |(party, (at_ns, error))| {
                    format!(" At {}, {party} has no bound: {}.", time(*at_ns), error.reason)
                },
            ),
        );
        text
    }
}
