//! What a run has measured, and what the checkers say about it.

use super::course::Look;
use super::exhibit::Evidence;
use super::journal::{Journal, Timing};
use super::{ClockCourse, Run};
use crate::scenario::{Event, MS, SECOND};
use crate::statistics::mean;
use crate::timeline::Exhibit;
use history::{Anomaly, Checker, Cycle, Ending, Kind, Operation, Story};
use proto::{GroupId, TxnId};
use sim::Party;
use sim::checkers::snapshot;
use std::collections::BTreeMap;
use std::ops::Range;
use truetime::Timestamp;

/// The number of cases of an anomaly among which the clearest is drawn.
const CANDIDATES: usize = 100;

pub struct Outcome {
    pub journal: Journal,
    /// Why the run ended early, if it did.
    pub breakdown: Option<String>,
    pub leader_changes: u64,
    /// The events that began, with the leaders that they hit.
    pub events: Vec<Event>,
    /// When the workload ended.
    pub end_ns: i64,
    pub outages: Vec<Range<i64>>,
    /// What has caused each outage, in words.
    pub causes: Vec<String>,
    /// When cluster time has jumped, and how far.
    pub jumps: Vec<(i64, i64)>,
    /// The mean commit wait, or 0 without commits.
    pub commit_wait_ms: f64,
    /// The clocks, the worst first.
    pub clocks: Vec<ClockCourse>,
    pub masters: Vec<ClockCourse>,
    pub history: Vec<Operation>,
    /// For each anomaly, when its transactions began, in seconds.
    pub anomalies: BTreeMap<Anomaly, Vec<f64>>,
    /// The anomalies that the ordering rules out while the clocks keep their bounds.
    pub forbidden: usize,
    /// Whether a read differs from a replay of the commits in the order of their timestamps.
    pub has_torn_read: bool,
    /// One case of each anomaly.
    pub stories: Vec<(Story, Cycle)>,
    pub exhibit: Exhibit,
    /// The messages of transactions that each party has sent and received.
    pub traffic: BTreeMap<Party, u64>,
    /// The requests of clients to each group.
    pub requests: BTreeMap<GroupId, u64>,
}

impl Outcome {
    /// The number of transactions that succeeded.
    pub fn done(&self) -> usize {
        self.journal.timings.values().map(|timing| timing.samples.len()).sum()
    }

    pub fn failed(&self) -> u64 {
        self.journal.timings.values().map(|timing| timing.failures).sum()
    }

    pub fn count(&self, anomaly: Anomaly) -> usize {
        self.anomalies.get(&anomaly).map_or(0, Vec::len)
    }

    pub fn all_anomalies(&self) -> usize {
        self.anomalies.values().map(Vec::len).sum()
    }

    pub fn latencies_ms(&self, name: &str) -> Vec<f64> {
        self.journal.timings.get(name).map(Timing::latencies_ms).unwrap_or_default()
    }

    pub fn messages_per_transaction(&self) -> f64 {
        self.traffic.values().sum::<u64>() as f64 / 2.0 / self.done().max(1) as f64
    }

    pub fn keeps_promise(&self) -> bool {
        self.forbidden == 0 && !self.has_torn_read
    }
}

/// The checker calls a missed write lost if no client ever read it. A workload need not read every
/// version, and the world's own checker watches durability, so here it is a stale read.
fn as_observed(anomaly: Anomaly) -> Anomaly {
    if anomaly == Anomaly::LostWrite { Anomaly::StaleRead } else { anomaly }
}

impl Run<'_> {
    pub(super) fn seconds(&self, at_ns: u64) -> f64 {
        self.schedule.relative(at_ns).max(0) as f64 / SECOND as f64
    }

    pub(super) fn finish(&self, breakdown: Option<String>) -> Outcome {
        self.stop();
        let end_ns = self.schedule.end_ns.get().copied().unwrap_or(0);
        let mut journal = self.journal.take();
        let history = match self.scenario.workload.setup {
            None => std::mem::take(&mut journal.history),
            Some(_) => join_snapshots(
                self.notebook.history(&self.world.lock(), &journal.catalogs),
                &journal.isolated,
            ),
        };
        let is_isolated = self.scenario.workload.has_snapshot_isolation();
        let (culprits, stories) = judge(&history, is_isolated);
        let mut anomalies: BTreeMap<Anomaly, Vec<f64>> = BTreeMap::new();
        for (&index, &anomaly) in &culprits {
            anomalies.entry(anomaly).or_default().push(self.seconds(history[index].began_ns));
        }
        let forbidden = anomalies.iter().filter(|(anomaly, _)| !self.scenario.permits(**anomaly));
        let is_settled = history.iter().all(|operation| operation.ending != Ending::Unknown);
        let outages = self.outages(&journal);
        let mut recording = std::mem::take(&mut journal.recording);
        for (party, clock) in self.links.clocks.iter().filter(|_| self.scenario.is_hasty()) {
            recording.samples.insert(*party, std::mem::take(&mut clock.0.lock().intervals));
        }
        let mut traffic = BTreeMap::new();
        for party in recording.hops.iter().flat_map(|hop| [hop.from, hop.to]) {
            *traffic.entry(party).or_default() += 1;
        }
        let waits_ms =
            recording.waits.values().map(|(_, wait)| (wait.end - wait.start) as f64 / MS as f64);
        let clocks = self.courses(&journal);
        let masters = ClockCourse::of_masters(self.scenario, end_ns);
        let evidence = Evidence {
            clocks: &clocks,
            masters: &masters,
            run: self,
            journal: &journal,
            recording: &recording,
            history: &history,
            culprits: &culprits,
            stories: &stories,
            outages: &outages,
        };
        let exhibit = evidence.exhibit(end_ns);
        let jumps = Vec::from_iter(evidence.jumps());
        let causes = outages.iter().map(|outage| evidence.faults_around(outage)).collect();
        let world = self.world.lock();
        // These rules of Paxos hold whatever the clocks say.
        let violated =
            ["agreement", "durability"].iter().find_map(|name| world.verdicts().found().get(name));
        Outcome {
            breakdown: breakdown.or(violated.map(|found| found.first.to_string())),
            jumps,
            leader_changes: journal.leader_changes,
            events: self
                .schedule
                .events
                .lock()
                .iter()
                .filter(|it| it.during.start <= end_ns)
                .cloned()
                .collect(),
            end_ns,
            outages,
            causes,
            commit_wait_ms: mean(&Vec::from_iter(waits_ms)),
            clocks,
            masters,
            forbidden: forbidden.map(|(_, cases)| cases.len()).sum(),
            has_torn_read: is_settled && !is_isolated && snapshot::check(&history).is_err(),
            history,
            exhibit,
            journal,
            anomalies,
            stories,
            traffic,
            requests: recording.requests,
        }
    }

    pub(super) fn region(&self, party: Party) -> String {
        self.scenario.network.regions[self.links.region(party)].clone()
    }

    fn courses(&self, journal: &Journal) -> Vec<ClockCourse> {
        let course = |(party, looks): (&Party, &Vec<Look>)| {
            let notes = self.links.clocks[party].0.lock().physical.as_ref()?.notes.clone();
            Some(ClockCourse::new(self.scenario, self.links.machines[party], looks.clone(), notes))
        };
        let mut courses = Vec::from_iter(journal.claims.iter().filter_map(course));
        ClockCourse::sort(&mut courses);
        courses
    }
}

/// The anomaly of each operation that has one, and a case of each anomaly.
fn judge(
    history: &[Operation],
    is_isolated: bool,
) -> (BTreeMap<usize, Anomaly>, Vec<(Story, Cycle)>) {
    let (mut culprits, mut stories) = (BTreeMap::new(), Vec::new());
    let mut check = |mut checker: Checker, counts: fn(Anomaly) -> bool| {
        for operation in history {
            checker.add(operation).expect("each attempt has its own id");
        }
        let judgement = checker.judge();
        let found = judgement.culprits().filter(|(_, anomaly)| counts(*anomaly));
        culprits.extend(found.map(|(index, anomaly)| (index, as_observed(anomaly))));
        stories.extend(
            judgement.cycles_of_each(CANDIDATES).filter(|(story, _)| counts(story.anomaly)),
        );
    };
    if is_isolated {
        // Such a transaction may miss a write below its timestamp. That harms only in a cycle.
        check(Checker::default(), |anomaly| anomaly == Anomaly::WriteSkew);
        check(Checker::default().for_snapshot_isolation(), |_| true);
    } else {
        check(Checker::default(), |_| true);
    }
    (culprits, clearest(stories))
}

/// For each anomaly, the case with the fewest transactions whose timestamps fit a picture best: they
/// lie about half as far apart as the transactions last.
fn clearest(mut stories: Vec<(Story, Cycle)>) -> Vec<(Story, Cycle)> {
    let spread =
        |ns: Vec<u64>| ns.iter().max().zip(ns.iter().min()).map_or(0, |(last, first)| last - first);
    stories.sort_by_cached_key(|(Story { anomaly, actors, .. }, _)| {
        let stamps_ns =
            spread(actors.iter().filter_map(|it| Some(it.at?.micros() * 1_000)).collect());
        let length_ns = spread(
            actors.iter().flat_map(|it| [it.began_ns, it.ended_ns.unwrap_or(u64::MAX)]).collect(),
        );
        (
            as_observed(*anomaly),
            *anomaly,
            actors.len(),
            length_ns / 4 + stamps_ns.abs_diff(length_ns / 2),
        )
    });
    stories.iter_mut().for_each(|(story, _)| story.anomaly = as_observed(story.anomaly));
    stories.dedup_by_key(|(story, _)| story.anomaly);
    stories
}

/// Joins the reads that one client made at one timestamp. The notes have one for each message.
/// The snapshot of an `isolated` attempt becomes a part of that attempt.
fn join_snapshots(
    history: Vec<Operation>,
    isolated: &BTreeMap<(u32, Timestamp), TxnId>,
) -> Vec<Operation> {
    let (mut all, mut reads): (Vec<_>, Vec<_>) =
        history.into_iter().partition(|it| it.kind == Kind::ReadWrite);
    reads.sort_by_key(|read| (read.client, read.at()));
    reads.dedup_by(|part, whole| {
        let is_part = (part.client, part.at(), part.kind) == (whole.client, whole.at(), whole.kind)
            && part
                .reads
                .iter()
                .all(|(row, cell)| whole.reads.get(row).is_none_or(|seen| seen == cell));
        if is_part {
            whole.ended_ns = whole.ended_ns.max(part.ended_ns);
            whole.reads.append(&mut part.reads);
        }
        is_part
    });
    let positions: BTreeMap<TxnId, usize> = all.iter().map(|it| it.txn).zip(0..).collect();
    for read in reads {
        let txn = read.at().and_then(|at| isolated.get(&(read.client, at)));
        let Some(&position) = txn.and_then(|txn| positions.get(txn)) else {
            all.push(read);
            continue;
        };
        let attempt = &mut all[position];
        attempt.began_ns = attempt.began_ns.min(read.began_ns);
        attempt.reads = read.reads.into_iter().chain(std::mem::take(&mut attempt.reads)).collect();
    }
    all
}
