//! A few transactions on the axis of true time, for the files `picture-*.svg`.
//!
//! Each client and server has a lane. The lane's line is true time, and its band is the interval
//! that the process read from its clock. A band that leaves its line is a clock that breaks T1.
//! This module selects what is shown from a [`Recording`], and `svg` draws it.

pub mod decisions;
mod svg;

use decisions::Decision;
use proto::TxnId;
use sim::Party;
use sim::history::{Actor, Kind, Operation};
use sim::{Hop, Recording, Sample};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use truetime::Timestamp;

/// A history may date an event this much later than the world, to order simultaneous events.
const HISTORY_LAG_NS: u64 = 2_000;
/// A shorter commit wait is only the next tick of a clock.
const WAIT_NS_MIN: u64 = 10_000;
/// The most messages that are drawn for one transaction.
const HOPS_MAX: usize = 200;

/// A transaction in a picture.
#[derive(Clone, Debug)]
pub struct Subject {
    /// The short name, such as `T1`.
    pub name: String,
    pub client: u32,
    /// `None` for a read without locks.
    pub txn: Option<TxnId>,
    pub began_ns: u64,
    /// `None` if the client never learned the outcome.
    pub ended_ns: Option<u64>,
    pub at: Option<Timestamp>,
    pub kind: Kind,
}

impl Subject {
    /// The subject for an operation of a history.
    pub fn new(name: &str, operation: &Operation) -> Subject {
        Subject {
            name: name.into(),
            client: operation.client,
            txn: (operation.kind == Kind::ReadWrite).then_some(operation.txn),
            began_ns: operation.began_ns,
            ended_ns: Some(operation.ended_ns).filter(|ns| *ns != u64::MAX),
            at: operation.at(),
            kind: operation.kind,
        }
    }

    /// Whether a message belongs to the transaction, and left before its client knew the outcome.
    fn has(&self, hop: &Hop) -> bool {
        let lifetime = self.began_ns..self.ended_ns.unwrap_or(u64::MAX);
        let is_own = match hop.txn {
            Some(_) => hop.txn == self.txn,
            None => {
                self.ended_ns.is_some() && [hop.from, hop.to].contains(&Party::Client(self.client))
            }
        };
        is_own && lifetime.contains(&(hop.during.start + HISTORY_LAG_NS))
    }
}

impl From<&Actor> for Subject {
    fn from(actor: &Actor) -> Subject {
        let Actor { client, txn, began_ns, ended_ns, at, kind, .. } = *actor;
        Subject { name: actor.name.clone(), client, txn, began_ns, ended_ns, at, kind }
    }
}

/// A transaction with its messages.
#[derive(Clone, Debug)]
struct Thread {
    subject: Subject,
    hops: Vec<Hop>,
    /// The coordinator, and its commit wait.
    wait: Option<(Party, Range<u64>)>,
    /// When true time reaches its timestamp.
    stamp_ns: Option<u64>,
    decisions: Vec<Decision>,
}

impl Thread {
    fn new(subject: &Subject, recording: &Recording) -> Thread {
        let hops = recording.hops.iter().filter(|hop| subject.has(hop));
        let hops: Vec<Hop> = hops.take(HOPS_MAX).cloned().collect();
        let wait = subject.txn.and_then(|txn| recording.waits.get(&txn));
        let wait = wait.map(|(node, during)| (Party::Server(*node), during.clone()));
        Thread {
            subject: subject.clone(),
            hops,
            wait,
            stamp_ns: subject.at.map(|at| recording.when(at)),
            decisions: decisions::of(subject, recording),
        }
    }

    fn end_ns(&self) -> u64 {
        let last = self.hops.last().map(|hop| hop.during.end);
        self.subject.ended_ns.or(last).unwrap_or(self.subject.began_ns)
    }

    fn parties(&self) -> impl Iterator<Item = Party> {
        let ends = self.hops.iter().flat_map(|hop| [hop.from, hop.to]);
        ends.chain([Party::Client(self.subject.client)])
            .chain(self.wait.as_ref().map(|wait| wait.0))
    }

    fn commit_wait(&self) -> Option<&(Party, Range<u64>)> {
        self.wait.as_ref().filter(|(_, during)| during.end - during.start >= WAIT_NS_MIN)
    }
}

/// A client or server, with the readings of its clock.
#[derive(Clone, Debug)]
struct Lane {
    party: Party,
    samples: Vec<Sample>,
}

/// A picture of a few transactions.
#[derive(Clone, Debug)]
pub struct Picture {
    /// The heading, such as the name of the anomaly.
    pub title: String,
    /// What the picture shows.
    pub caption: String,
    /// The region of each lane, if the world has regions.
    pub regions: BTreeMap<Party, String>,
    /// Whether the clocks claim to contain true time. If not, no miss is marked.
    pub has_bounds: bool,
    /// Whether there is no commit wait.
    pub is_hasty: bool,
    threads: Vec<Thread>,
    lanes: Vec<Lane>,
    /// When the first transaction began.
    zero_ns: u64,
    pub(crate) window: Range<u64>,
}

impl Picture {
    /// Selects the messages of `subjects`, and the clock readings of their senders and receivers.
    pub fn new(title: &str, caption: &str, subjects: &[Subject], recording: &Recording) -> Picture {
        let threads: Vec<Thread> = subjects.iter().map(|one| Thread::new(one, recording)).collect();
        let zero_ns = subjects.iter().map(|one| one.began_ns).min().unwrap_or(0);
        let window = window(zero_ns, &threads);
        let parties: BTreeSet<Party> = threads.iter().flat_map(Thread::parties).collect();
        let lane = |party| {
            let samples = recording.samples.get(&party).into_iter().flatten();
            let from_ns = window.start.saturating_sub(1_000_000);
            let shown = samples.filter(|sample| (from_ns..window.end).contains(&sample.at_ns));
            Lane { party, samples: shown.copied().collect() }
        };
        Picture {
            title: title.into(),
            caption: caption.into(),
            regions: BTreeMap::new(),
            has_bounds: true,
            is_hasty: false,
            lanes: parties.into_iter().map(lane).collect(),
            threads,
            zero_ns,
            window,
        }
    }

    /// The name of the picture's file.
    pub(crate) fn file_name(&self) -> String {
        format!("picture-{}.svg", self.title.to_lowercase().replace(' ', "-"))
    }

    /// Milliseconds since the first transaction began.
    pub(crate) fn ms(&self, at_ns: u64) -> f64 {
        at_ns.wrapping_sub(self.zero_ns).cast_signed() as f64 / 1e6
    }

    pub(crate) fn subjects(&self) -> impl Iterator<Item = &Subject> {
        self.threads.iter().map(|thread| &thread.subject)
    }
}

/// The time shown: the transactions, and those of their timestamps and intervals that are near.
fn window(start_ns: u64, threads: &[Thread]) -> Range<u64> {
    let end_ns = threads.iter().map(Thread::end_ns).fold(start_ns + WAIT_NS_MIN, u64::max);
    let reach_ns = end_ns - start_ns;
    let near = start_ns.saturating_sub(reach_ns)..end_ns + reach_ns;
    let ends =
        threads.iter().flat_map(|thread| &thread.decisions).flat_map(|decision| decision.ends_ns);
    let stamps = threads
        .iter()
        .filter_map(|thread| thread.stamp_ns)
        .chain(ends)
        .filter(|ns| near.contains(ns));
    let margin_ns = reach_ns / 30;
    stamps.clone().fold(start_ns, u64::min).saturating_sub(margin_ns)
        ..stamps.fold(end_ns, u64::max) + margin_ns
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::html::check;
    use proto::NodeId;
    use truetime::Interval;

    const MS: u64 = 1_000_000;

    /// One commit at a server whose clock claims ±1 ms and is `ahead_ms` ahead.
    fn commit(ahead_ms: u64) -> Picture {
        let txn = TxnId { client: 1, seq: 1 };
        let client = Party::Client(1);
        let server = Party::Server(NodeId(1));
        let hop =
            |from, to, ms, label, txn| Hop { from, to, during: ms * MS..(ms + 1) * MS, label, txn };
        let mut recording = Recording::default();
        recording.hops = vec![
            hop(client, server, 100, "commit", Some(txn)),
            hop(Party::Client(2), server, 101, "read", None),
            hop(server, client, 103, "committed", Some(txn)),
        ];
        recording.waits.insert(txn, (NodeId(1), 101 * MS..103 * MS));
        recording.reading(server, 101 * MS, Interval::around_ns((101 + ahead_ms) * MS, MS));
        let subject = Subject {
            kind: Kind::ReadWrite,
            name: "T1".into(),
            client: 1,
            txn: Some(txn),
            began_ns: 100 * MS,
            ended_ns: Some(104 * MS),
            at: Some(Timestamp::from_micros((102 + ahead_ms) * 1_000)),
        };
        let mut picture = Picture::new("A commit", "<b>", &[subject], &recording);
        picture.regions.insert(server, "<script>".into());
        picture
    }

    #[test]
    fn only_the_own_messages_are_drawn() {
        assert!(commit(0).threads[0].hops.iter().map(|hop| hop.label).eq(["commit", "committed"]));
    }

    #[test]
    fn only_a_wrong_clock_is_marked() {
        assert!(!commit(1).svg().contains("misses true time by"));
        let svg = commit(900).svg();
        assert!(svg.contains("misses true time by 899.00 ms") && svg.contains("902.000 ms →"));
        check::well_formed(&svg).unwrap();
        check::no_reference(&svg).unwrap();
    }
}
