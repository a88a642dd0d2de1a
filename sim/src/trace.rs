//! The `--trace` notation, with one line per event.

use paxos::{Accept, Accepted, Entry, Gap, Message as M, Payload, Prepare, SnapshotId};
use proto::TxnId;
use proto::operation::{Call, Commit, Operation, Read, Writes};
use proto::request::ReadAt;
use spanserver::{Beat, BeatTaken, Message};
use std::fmt::Write;

/// Which events a run prints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Trace {
    /// None.
    #[default]
    Off,
    /// All.
    All,
    /// The requests, answers, log entries and two-phase commit of one transaction.
    Transaction(TxnId),
}

impl Trace {
    /// Whether the run prints anything.
    pub fn is_on(self) -> bool {
        self != Trace::Off
    }

    /// Whether the run prints an event that belongs to these transactions.
    pub(crate) fn shows(self, subjects: &[TxnId]) -> bool {
        match self {
            Trace::Off => false,
            Trace::All => true,
            Trace::Transaction(txn) => subjects.contains(&txn),
        }
    }
}

/// Formats a message between servers, for example
/// `g1 r1 accept b3.n1 after b2.n2#7 +2 chosen #6 truncate #2`.
pub fn message(message: &Message) -> String {
    match message {
        Message::Txn(m) => format!("{} {:?} from {} to {}", m.txn, m.body, m.from, m.to),
        Message::Paxos { group, seat, message } => {
            format!("{group} {seat} {}", paxos_message(message))
        }
        Message::AskMinNext { group, at } => format!("{group} ask-min-next {at}"),
        Message::MinNext { group, ballot, word } => {
            format!("{group} min-next {ballot} {} after {}", word.at, word.slot)
        }
        Message::Beat(Beat { anchor, digest, groups, promise, .. }) => {
            format!("beat {anchor}.. {digest:08x} lists {} promises {promise}", groups.len())
        }
        Message::BeatTaken(BeatTaken { anchor, digest, agrees, awake, .. }) => {
            let answer = if *agrees { "taken" } else { "refused" };
            format!("beat {anchor}.. {digest:08x} {answer} awake {awake:?}")
        } // Beats are the heartbeats of sleeping groups.
    }
}

fn paxos_message(message: &M) -> String {
    match message {
        M::PreVote { ballot, last } => format!("pre-vote {ballot} last {last}"),
        M::PreVoteReply { ballot, free, promised } => {
            let answer = if *free { "free" } else { "bound" };
            format!("pre-vote-reply {ballot} {answer} promised {promised}")
        }
        M::Prepare(Prepare { ballot, last, released, .. }) => match released {
            Some(released) => format!("prepare {ballot} last {last} released {released}"),
            None => format!("prepare {ballot} last {last}"),
        },
        M::Promise { ballot, .. } => format!("promise {ballot}"),
        M::Reject { ballot, promised } => format!("reject {ballot} promised {promised}"),
        M::Accept(Accept { ballot, prev, entries, chosen, truncate, .. }) => {
            let entries = list(entries);
            format!("accept {ballot} after {prev}{entries} chosen {chosen} truncate {truncate}")
        }
        M::Accepted(Accepted { ballot, upto, applied, .. }) => {
            format!("accepted {ballot} upto {upto} applied {applied}")
        }
        M::Gap(Gap { ballot, prev, hint, .. }) => format!("gap {ballot} before {prev} hint {hint}"),
        M::Durable { cuts, last } => format!("durable {last} cuts {cuts}"),
        M::Chunk { ballot, chunk } => {
            let last = if chunk.last { " last" } else { "" };
            format!(
                "chunk {ballot} {}:{} upto {} of {} bytes{last}",
                id(&chunk.id),
                chunk.index,
                chunk.base.position,
                chunk.data.len()
            )
        }
        M::ChunkTaken { ballot, id: of, next } => format!("chunk-taken {ballot} {}:{next}", id(of)),
        M::Release { ballot } => format!("release {ballot}"),
        M::TimeoutNow { ballot } => format!("timeout-now {ballot}"),
        M::Greet { invitation } => {
            format!("greet {} members of {}", invitation.ballot, invitation.at)
        }
        M::Greeted { invitation } => format!("greeted {}", invitation.ballot),
        M::Removed { seat, at } => format!("removed {seat} by {at}"),
    }
}

/// Formats a message's entries as their count plus each entry that is not a command.
fn list(entries: &[Entry]) -> String {
    let mut text = String::new();
    if !entries.is_empty() {
        let _ = write!(text, " +{}", entries.len());
    }
    for entry in entries {
        match &entry.payload {
            Payload::Noop => text.push_str(" noop"),
            Payload::Command(_) => {}
            Payload::Configuration(members) => {
                let _ = write!(text, " [{members}]");
            }
        }
    }
    text
}

fn id(id: &SnapshotId) -> String {
    format!("{}/{}", id.ballot, id.number)
}

/// Describes a call, and the terms of its message.
pub(crate) fn call(call: &Call) -> String {
    let text = operation(&call.operation);
    let terms = call.operation.terms();
    if terms.is_empty() { text } else { format!("{text} {terms:?}") }
}

pub(crate) fn operation(operation: &Operation) -> String {
    let new_keys = |writes: &Writes| match writes.absent.len() {
        0 => String::new(),
        count => format!(", {count} new keys"),
    };
    match operation {
        Operation::Read(Read { txn, claim, .. }) => format!("read {txn} {:?}", claim.mode()),
        Operation::Snapshot { at: ReadAt::Exactly(at), .. } => format!("snapshot {at}"),
        Operation::Snapshot { at: ReadAt::Newest { at_least }, .. } => {
            format!("snapshot, newest since {at_least}")
        }
        Operation::SafeTime { .. } => "safe time".into(),
        Operation::Prepare(prepare) => {
            format!(
                "prepare {} for {}{}",
                prepare.txn,
                prepare.coordinator,
                new_keys(&prepare.writes)
            )
        }
        Operation::Commit(Commit { txn, participants, writes, .. }) => {
            format!("commit {txn} with {participants:?}{}", new_keys(writes))
        }
        Operation::Members(m) => {
            format!("members {:?} witnesses {:?} learners {:?}", m.voters, m.witnesses, m.learners)
        }
        Operation::Transfer { to } => format!("transfer to {to}"),
        Operation::Copy(part) => {
            let end = if part.upto.is_some() { ", the last of a fragment" } else { "" };
            format!("copy {} versions{end}", part.versions.len())
        }
        Operation::Copied(_) => "copied?".into(),
        Operation::Retain(retention) => format!("retain v{}", retention.version),
        Operation::KeepAlive { txn, .. } => format!("KeepAlive {{ txn: {txn:?} }}"),
        Operation::Resolve { txn, .. } => format!("Resolve {{ txn: {txn:?} }}"),
        Operation::Locks { range, .. } => format!("Locks({range:?})"),
        Operation::Stage(stage) => {
            format!("Stage {} {:?}, {} rows", stage.txn, stage.intent, stage.writes.rows.len())
        }
        Operation::Veto { .. }
        | Operation::Ask(_)
        | Operation::Left(_)
        | Operation::Stall { .. }
        | Operation::Release(..)
        | Operation::Rollback { .. }
        | Operation::Collect
        | Operation::Status => {
            format!("{operation:?}")
        }
    }
}
