//! Records the messages of transactions and the readings of clocks, in absolute time. The
//! laboratory draws its timelines from them. Recording does not change a run.

use crate::phases::{Activity, Phase, Phases};
use crate::subjects::Subjects;
use crate::surroundings::Party;
use proto::operation::Operation;
use proto::peer::PeerBody;
use proto::request::{Reply, ReplyBody};
use proto::{Error, GroupId, NodeId, TxnId};
use spanserver::Message;
use std::collections::BTreeMap;
use std::ops::Range;
use truetime::{Interval, Timestamp};

/// A clock whose error has not changed is recorded at most once in this time.
const SAMPLE_EVERY_NS: u64 = 1_000_000;
/// Intervals are rounded to microseconds, so a smaller change is none.
const ROUNDING_NS: u64 = 2_000;
/// A shorter phase of a commit is only the next tick of a clock.
const PHASE_NS_MIN: u64 = 10_000;

/// A message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    /// The sender.
    pub from: Party,
    /// The receiver.
    pub to: Party,
    /// From when it left until it arrived. Empty if it was lost.
    pub during: Range<u64>,
    /// Its kind, in one or two words.
    pub label: &'static str,
    /// The attempt that it belongs to.
    pub txn: Option<TxnId>,
}

/// A clock's interval at one instant, relative to absolute time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// The absolute time of the reading.
    pub at_ns: u64,
    /// The lower end of the interval.
    pub earliest_ns: i64,
    /// The upper end.
    pub latest_ns: i64,
}

impl Sample {
    /// How far the interval is from absolute time: ahead if positive, 0 if it contains it.
    pub fn miss_ns(&self) -> i64 {
        self.earliest_ns.max(0) + self.latest_ns.min(0)
    }
}

/// What a world has recorded.
#[derive(Debug, Default)]
pub struct Recording {
    /// The messages of clients and transactions, without heartbeats.
    pub hops: Vec<Hop>,
    /// The messages of elections, and lost messages.
    pub other_hops: Vec<Hop>,
    /// When each client has received rows, a commit or an abort.
    pub answers: BTreeMap<u32, Vec<u64>>,
    /// The number of requests that clients have sent to each group.
    pub requests: BTreeMap<GroupId, u64>,
    /// The readings of each clock.
    pub samples: BTreeMap<Party, Vec<Sample>>,
    /// The coordinator of each commit, and the time from its decision until commit wait ended.
    pub waits: BTreeMap<TxnId, (NodeId, Range<u64>)>,
    pub(crate) phases: Phases,
    subjects: Subjects,
    /// With cluster time: true times, each with its lead over absolute time from then on.
    leads: Vec<(u64, i64)>,
}

impl Recording {
    /// What the replicas have done.
    pub fn phases(&self) -> &[Phase] {
        &self.phases.all
    }

    /// Records the time that counts as true at an absolute time (T14).
    pub(crate) fn true_time(&mut self, at_ns: u64, true_ns: u64) {
        let lead_ns = true_ns.wrapping_sub(at_ns).cast_signed();
        self.leads.pop_if(|(known_ns, _)| *known_ns == true_ns);
        self.leads.push((true_ns, lead_ns));
    }

    /// Each jump of cluster time: the absolute time of its first reading, and its length (T18).
    pub fn jumps(&self) -> impl Iterator<Item = (u64, i64)> {
        const JUMP_MIN_NS: i64 = 4_500_000_000;
        let step = |pair: &[(u64, i64)]| {
            (pair[1].0.saturating_add_signed(-pair[1].1), pair[1].1 - pair[0].1)
        };
        self.leads.windows(2).map(step).filter(|(_, by_ns)| *by_ns >= JUMP_MIN_NS)
    }

    /// The absolute time at which true time has reached a timestamp.
    pub fn when(&self, at: Timestamp) -> u64 {
        let true_ns = at.micros().saturating_mul(1_000);
        let place =
            self.leads.partition_point(|(known_ns, _)| *known_ns <= true_ns).saturating_sub(1);
        true_ns.saturating_add_signed(self.leads.get(place).map_or(0, |(_, lead_ns)| -lead_ns))
    }

    /// A clock's last reading up to an absolute time.
    pub fn sample(&self, party: Party, at_ns: u64) -> Option<&Sample> {
        let samples = self.samples.get(&party)?;
        samples[..samples.partition_point(|sample| sample.at_ns <= at_ns + ROUNDING_NS)].last()
    }

    /// Records what a clock shows at an absolute time.
    pub fn reading(&mut self, party: Party, at_ns: u64, now: Interval) {
        let true_ns = self
            .leads
            .last()
            .map_or(at_ns, |(true_ns, _)| (now.earliest().micros() * 1_000).max(*true_ns));
        let relative = |micros: u64| (micros * 1_000).wrapping_sub(true_ns).cast_signed();
        let earliest_ns = relative(now.earliest().micros());
        let latest_ns = relative(now.latest().micros());
        let samples = self.samples.entry(party).or_default();
        let is_known = samples.last().is_some_and(|last| {
            at_ns - last.at_ns < SAMPLE_EVERY_NS
                && last.earliest_ns.abs_diff(earliest_ns) < ROUNDING_NS
                && last.latest_ns.abs_diff(latest_ns) < ROUNDING_NS
        });
        if !is_known {
            samples.push(Sample { at_ns, earliest_ns, latest_ns });
        }
    }

    pub(crate) fn message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message,
        during: Range<u64>,
    ) {
        if let Some((group, label, is_request)) = of_election(message) {
            if is_request {
                self.phases.campaign(from, group, during.clone());
            }
            let (from, to) = (Party::Server(from), Party::Server(to));
            return self.other_hops.push(Hop { from, to, during, label, txn: None });
        }
        let label = match message {
            Message::Txn(message) => match message.body {
                PeerBody::Prepared(_) | PeerBody::Validated { .. } => "prepared",
                PeerBody::Refused => "refused",
                PeerBody::Decided(_) => "outcome",
                PeerBody::Wound => "wound",
                PeerBody::Acknowledged => "applied",
            },
            Message::Paxos { message: paxos::Message::Accept(_), .. } => "log entry",
            _ => "stored",
        };
        for txn in self.subjects.of_message(from, to, message) {
            let from = Party::Server(from);
            let to = Party::Server(to);
            self.add(Hop { from, to, during: during.clone(), label, txn: Some(txn) });
        }
    }

    pub(crate) fn add(&mut self, hop: Hop) {
        if hop.during.is_empty() { self.other_hops.push(hop) } else { self.hops.push(hop) }
    }

    /// Records the phases that an answer certifies. The request was at `node` `during` this
    /// time.
    pub(crate) fn commit(
        &mut self,
        node: NodeId,
        answer: &Result<Reply, Error>,
        during: Range<u64>,
    ) {
        let Ok(Reply { body: ReplyBody::Committed(receipt), .. }) = answer else { return };
        let Some(certificate) = &receipt.certificate else { return };
        let timing = certificate.timing;
        let start = during.end.min(during.start + 1_000 * (timing.locks_us + timing.prepare_us));
        let end = during.end.min(start + 1_000 * timing.wait_us);
        let txn = certificate.txn;
        // The answer to a repeated request has the timing of the first.
        if self.waits.contains_key(&txn) {
            return;
        }
        self.waits.insert(txn, (node, start..end));
        let phases = [
            (Activity::Preparing(txn), during.start + 1_000 * timing.locks_us..start),
            (Activity::Committing(txn), start..during.end.min(start + 1_000 * timing.replicate_us)),
            (Activity::CommitWait(txn), start..end),
        ];
        for (activity, during) in phases {
            if during.end > during.start + PHASE_NS_MIN {
                self.phases.all.push(Phase { node, group: receipt.group, activity, during });
            }
        }
    }
}

/// The group and the label of a message in an election, and whether it asks for a vote.
fn of_election(message: &Message) -> Option<(GroupId, &'static str, bool)> {
    let Message::Paxos { group, message, .. } = message else { return None };
    let (label, is_request) = match message {
        paxos::Message::PreVote { .. } => ("pre-vote?", true),
        paxos::Message::PreVoteReply { free: true, .. } => ("would vote", false),
        paxos::Message::PreVoteReply { .. } => ("would not vote", false),
        paxos::Message::Prepare(_) => ("vote?", true),
        paxos::Message::Promise { .. } => ("vote", false),
        paxos::Message::Reject { .. } => ("ballot rejected", false),
        _ => return None,
    };
    Some((*group, label, is_request))
}

pub(crate) fn request_label(operation: &Operation) -> &'static str {
    match operation {
        Operation::Read(_) => "lock and read",
        Operation::Snapshot { .. } => "read",
        Operation::Prepare(_) => "prepare",
        Operation::Commit(_) => "commit",
        Operation::Rollback { .. } => "roll back",
        _ => "request",
    }
}

/// Whether an answer takes a transaction further.
pub(crate) fn is_progress(answer: &Result<Reply, Error>) -> bool {
    matches!(
        answer.as_ref().map(|reply| &reply.body),
        Ok(ReplyBody::Read { .. } | ReplyBody::Snapshot { .. } | ReplyBody::Committed(_))
            | Err(Error::Aborted { .. })
    )
}

pub(crate) fn answer_label(answer: &Result<Reply, Error>) -> &'static str {
    match answer.as_ref().map(|reply| &reply.body) {
        Ok(ReplyBody::Read { .. } | ReplyBody::Snapshot { .. }) => "rows",
        Ok(ReplyBody::Committed(_)) => "committed",
        Ok(_) => "done",
        Err(Error::NotLeader { .. } | Error::StaleBallot { .. }) => "current leader",
        Err(Error::Aborted { .. }) => "aborted",
        Err(_) => "refused",
    }
}
