//! Finds the times in which a client got no answer.
//!
//! Reads may go on while writes stand still, and one group while another has no leader. So each
//! client is judged alone. Waiting for a lock is the cost of contention, as long as some transactions
//! end meanwhile.

use super::Run;
use super::journal::{Entry, Failed, Journal};
use crate::scenario::{MS, Mix, Ordering, Quantity, Role};
use sim::{Activity, Party};
use std::collections::BTreeMap;
use std::ops::Range;

const OUTAGE_NS_MIN: i64 = 100 * MS;

type Span = Range<i64>;

impl Run<'_> {
    /// The outages in order. Of those that overlap, only the longest counts.
    pub(super) fn outages(&self, journal: &Journal) -> Vec<Span> {
        let ends = Vec::from_iter(journal.entries.iter().map(|entry| entry.during.end));
        let clients = 1..self.ports.len() as u32;
        let mut all =
            Vec::from_iter(clients.flat_map(|client| self.outages_of(client, journal, &ends)));
        all.sort_by_key(|outage| -length(outage));
        let mut kept = BTreeMap::new();
        for Range { start, end } in all {
            if kept.range(..end).next_back().is_none_or(|(_, until)| *until <= start) {
                kept.insert(start, end);
            }
        }
        let mut outages = Vec::from_iter(kept.into_iter().map(|(start, end)| start..end));
        // The last transactions may meet an outage again that was cut at the end of the workload.
        outages.dedup_by(|_, before| before.end == self.scenario.duration_ns);
        outages
    }

    /// `ends` are those of all transactions.
    fn outages_of(&self, client: u32, journal: &Journal, ends: &[i64]) -> Vec<Span> {
        let scenario = self.scenario;
        let rounds_ns = 4 * self.round_ns(client);
        let epsilons = if scenario.has_commit_wait { 4 } else { 2 };
        let patience_ns = |span: &Span| {
            OUTAGE_NS_MIN.max(rounds_ns + epsilons * epsilon_ns(client, span, journal))
        };
        let answers = journal.recording.answers.get(&client).into_iter().flatten();
        let answers = Vec::from_iter(answers.map(|at_ns| self.schedule.relative(*at_ns)));
        let lock_waits = self.lock_waits(client, journal);
        // A script may hold a lock on purpose.
        let is_script = matches!(scenario.workload.mix, Mix::Steps(_));
        let is_outage = |silence: &Span| {
            let patience_ns = patience_ns(silence);
            length(silence) - overlap(silence, &lock_waits) > patience_ns
                || !is_script && pieces(silence, ends).any(|piece| length(&piece) > 4 * patience_ns)
        };
        let (mut outages, mut has_failed) = (Vec::<Span>::new(), false);
        for entry in journal.entries.iter().filter(|entry| entry.client == client) {
            let waits = self.waits(entry, journal);
            let fails = matches!(entry.failure, Some(Failed::Unanswered(_)));
            let silences = waits.iter().flat_map(|wait| pieces(wait, &answers));
            let counts = |silence: &Span| {
                fails && silence.end == entry.during.end
                    || entry.latency_ns > OUTAGE_NS_MIN && is_outage(silence)
            };
            if let Some(mut outage) =
                silences.filter(counts).reduce(|first, last| first.start..last.end)
            {
                if has_failed && let Some(before) = outages.pop() {
                    outage.start = before.start;
                }
                // After the workload, only the client's time-outs would be measured.
                if fails && !is_script {
                    let shortest = outage.start + patience_ns(&outage) + 1;
                    outage.end = outage.end.min(scenario.duration_ns.max(shortest));
                }
                outages.push(outage);
            }
            has_failed = fails;
        }
        outages.retain(|outage| length(outage) > patience_ns(outage));
        outages
    }

    /// The longest round trip between the machines that work for a client, with a sync.
    fn round_ns(&self, client: u32) -> i64 {
        let scenario = self.scenario;
        let machines = scenario.machines.iter().filter(|machine| {
            machine.role == Role::Server || (machine.role, machine.number) == (Role::Client, client)
        });
        let oracle = (scenario.ordering == Ordering::Oracle).then_some(scenario.oracle_region);
        let regions = machines.map(|machine| machine.region).chain(oracle).collect();
        2 * scenario.network.longest_among(&regions)
            + scenario.network.most(Quantity::Sync, scenario.sync_ns as f64) as i64
    }

    /// The times in which a transaction waited for the database.
    fn waits(&self, entry: &Entry, journal: &Journal) -> Vec<Span> {
        let Mix::Steps(steps) = &self.scenario.workload.mix else {
            return vec![entry.during.clone()];
        };
        let own = journal.steps.iter().filter(|(position, (during, _))| {
            steps[**position].client == entry.client
                && entry.during.start <= during.start
                && during.end <= entry.during.end
        });
        own.map(|(_, (during, _))| during.clone()).collect()
    }

    /// The lock waits of a client, in order and without overlaps.
    fn lock_waits(&self, client: u32, journal: &Journal) -> Vec<Span> {
        let is_own = |activity| matches!(activity, Activity::LockWait(txn) if txn.client == u64::from(client));
        let own = journal.recording.phases().iter().filter(|phase| is_own(phase.activity));
        let relative = |at_ns: u64| self.schedule.relative(at_ns.min(self.schedule.now_ns()));
        let mut waits = Vec::from_iter(
            own.map(|phase| relative(phase.during.start)..relative(phase.during.end)),
        );
        waits.dedup_by(|next, known| {
            let overlaps = next.start <= known.end;
            known.end = if overlaps { known.end.max(next.end) } else { known.end };
            overlaps
        });
        waits
    }
}

/// The largest ε that a client or a server has claimed around a span.
fn epsilon_ns(client: u32, span: &Span, journal: &Journal) -> i64 {
    let involved = journal
        .claims
        .iter()
        .filter(|(party, _)| matches!(party, Party::Server(_)) || **party == Party::Client(client));
    let around = involved.flat_map(|(_, claims)| {
        let first = claims.partition_point(|(at_ns, _)| *at_ns <= span.start).saturating_sub(1);
        let last = claims.partition_point(|(at_ns, _)| *at_ns < span.end);
        claims[first..].iter().take(last.saturating_sub(first) + 1)
    });
    around
        .filter_map(|(_, claim)| Some(claim.as_ref()?.epsilon_ns.cast_signed()))
        .max()
        .unwrap_or(0)
}

fn length(span: &Span) -> i64 {
    span.end - span.start
}

/// Splits a span at some sorted times.
fn pieces(span: &Span, times: &[i64]) -> impl Iterator<Item = Span> {
    let later = &times[times.partition_point(|time| *time <= span.start)..];
    let ends = later.iter().copied().take_while(|time| *time < span.end).chain([span.end]);
    ends.scan(span.start, |start, end| Some(std::mem::replace(start, end)..end))
}

fn overlap(span: &Span, sorted: &[Span]) -> i64 {
    let later = sorted[sorted.partition_point(|other| other.end <= span.start)..].iter();
    later
        .take_while(|other| other.start < span.end)
        .map(|other| other.end.min(span.end) - other.start.max(span.start))
        .sum()
}
