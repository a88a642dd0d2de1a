//! Compares the replicas of one group.
//!
//! All replicas are read side by side, key by key, so that only one page per replica is in memory.
//! How two replicas are compared depends on which slots they have applied:
//!
//! | applied slots | compared versions | other compared records |
//! |---|---|---|
//! | equal | all | prepared transactions, outcomes, ballot and timestamp of the last slot |
//! | one is behind | those visible to reads up to its safe time (R1) | – |
//!
//! In both cases, log entries that both replicas have applied must be equal (P2). Old versions that
//! one of the replicas may already have removed are not compared.

use proto::keys::key_after;
use proto::staging::{Action, Logged, Step};
use proto::{GroupId, Key, KeyRange, NodeId, Slot, Value};
use siphasher::sip::SipHasher13;
use spanserver::meta::{self, Applied, Recovered};
use spanserver::storage::{Engine, Pinned, StorageError, VersionPage};
use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::time::Duration;
use truetime::Timestamp;

/// Size of a page of versions, in bytes.
const PAGE_BYTES: usize = 1 << 20;

/// The versions of a key, oldest first.
type History = Vec<Version>;
type Version = (Timestamp, Option<Value>);

/// A replica's row in the printed table.
pub struct Line {
    pub node: NodeId,
    pub applied: Applied,
    pub versions: u64,
    pub digest: u64,
    pub verdict: String,
}

/// The result for one group.
pub struct Compared {
    pub lines: Vec<Line>,
    /// The first difference between two replicas, or `None` if they all agree.
    pub difference: Option<String>,
}

/// A replica that is being compared.
struct Replica<'a> {
    node: NodeId,
    applied: Applied,
    recovered: Recovered,
    unwritten_from: Option<Timestamp>,
    /// The ranges that the entries which it lacks may have cleared (Z12).
    cleared: Vec<KeyRange>,
    versions: Versions<'a>,
    count: u64,
    digest: SipHasher13,
    with: Partner,
    differs: bool,
}

/// The replica that a given replica is compared against. The partner always comes earlier in the
/// sorted list.
#[derive(Clone, Copy)]
enum Partner {
    /// No partner, because the replica is the first in the list.
    Nothing,
    /// A replica that has applied the same slot.
    Equal(usize),
    /// The replica that has applied the most slots. The two replicas must agree up to this
    /// timestamp.
    Ahead(Timestamp),
}

/// Compares a group's replicas on the given disks. `progress` is called with the number of versions
/// read so far.
///
/// # Errors
/// A disk cannot be read or is damaged. The message names the server.
pub fn compare(
    group: GroupId,
    disks: &[(NodeId, &dyn Engine, Box<dyn Pinned>)],
    progress: impl Fn(u64),
) -> Result<Compared, String> {
    let horizon = disks.iter().map(|(_, _, view)| view.horizon()).max().unwrap_or_default();
    let mut replicas = Vec::new();
    let mut lines = Vec::new();
    for (node, engine, view) in disks {
        let on = |error: StorageError| format!("{node}: {error}");
        let recovered = meta::recover(*engine, group).map_err(on)?;
        let applied = meta::applied(*engine, group).map_err(on)?;
        let (_, configuration) = meta::configuration(*engine, group).map_err(on)?;
        let verdict = match &recovered.stored {
            None => Some("no replica here"),
            Some(stored) if stored.removed => Some("removed from the group"),
            Some(_) if configuration.is_witness(*node) => Some("a witness: no tablet"),
            Some(_) => None,
        };
        if let Some(verdict) = verdict {
            let verdict = verdict.to_owned();
            lines.push(Line { node: *node, applied, versions: 0, digest: 0, verdict });
            continue;
        }
        replicas.push(Replica {
            node: *node,
            applied,
            recovered,
            unwritten_from: meta::unwritten_from(*engine, group).map_err(on)?,
            cleared: Vec::new(),
            versions: Versions::of(view.as_ref(), group).map_err(on)?,
            count: 0,
            digest: SipHasher13::new(),
            with: Partner::Nothing,
            differs: false,
        });
    }
    replicas
        .sort_by_key(|replica| (std::cmp::Reverse(replica.applied.position.slot), replica.node));
    for i in 1..replicas.len() {
        let slot = replicas[i].applied.position.slot;
        let equal = replicas[..i].iter().position(|other| other.applied.position.slot == slot);
        replicas[i].with = equal.map_or(Partner::Ahead(replicas[i].safe_time()), Partner::Equal);
        let cleared = cleared_between(&replicas[i], &replicas[0]);
        replicas[i].cleared = cleared.unwrap_or_else(|| vec![KeyRange::all()]);
    }
    let mut group = Group { group, horizon, replicas, difference: None };
    group.compare_records();
    group.compare_versions(progress)?;
    lines.extend(group.replicas.iter().map(|replica| group.line(replica)));
    lines.sort_by_key(|line| line.node);
    Ok(Compared { lines, difference: group.difference })
}

/// The state of a comparison.
///
/// Invariant: replicas are sorted by applied slot, highest first.
struct Group<'a> {
    group: GroupId,
    horizon: Timestamp,
    replicas: Vec<Replica<'a>>,
    difference: Option<String>,
}

impl Group<'_> {
    /// Returns pairs of replicas to compare, by index, and how to compare them.
    fn pairs(&self) -> Vec<(usize, usize, Partner)> {
        let with = self.replicas.iter().enumerate().filter_map(|(i, replica)| match replica.with {
            Partner::Nothing => None,
            Partner::Equal(other) => Some((i, other, replica.with)),
            Partner::Ahead(_) => Some((i, 0, replica.with)),
        });
        with.collect()
    }

    fn compare_records(&mut self) {
        for (i, other, with) in self.pairs() {
            let replica = &self.replicas[i];
            let reference = &self.replicas[other];
            let description = if let Some(slot) = first_other_entry(replica, reference) {
                Some(format!("the log entry of slot {slot}"))
            } else if matches!(with, Partner::Equal(_)) {
                other_record(replica, reference)
            } else {
                None
            };
            if let Some(description) = description {
                self.differ(i, other, &description);
            }
        }
    }

    fn compare_versions(&mut self, progress: impl Fn(u64)) -> Result<(), String> {
        let pairs = self.pairs();
        let mut read = 0u64;
        while let Some(key) = self.replicas.iter().filter_map(|r| r.versions.key()).min().cloned() {
            let mut histories = Vec::with_capacity(self.replicas.len());
            for replica in &mut self.replicas {
                let node = replica.node;
                let history = replica.versions.take(&key).map_err(|e| format!("{node}: {e}"))?;
                let history = readable_from(history, self.horizon);
                replica.count += history.len() as u64;
                if !history.is_empty() {
                    (&key, &history).hash(&mut replica.digest);
                }
                histories.push(history);
            }
            for (i, other, with) in &pairs {
                let visible = |history: &History| match with {
                    Partner::Ahead(until) => history.partition_point(|(at, _)| at <= until),
                    _ => history.len(),
                };
                let a = &histories[*i];
                let b = &histories[*other];
                let a = &a[..visible(a)];
                let b = &b[..visible(b)];
                if a != b && !(matches!(with, Partner::Ahead(_)) && self.may_differ(*i, &key, a, b))
                {
                    let key = key.escape_ascii();
                    let description = format!(
                        "key '{key}': {} against {}",
                        describe_difference(a, b),
                        describe_difference(b, a)
                    );
                    self.differ(*i, *other, &description);
                }
            }
            read += 1;
            if read.is_multiple_of(1024) {
                progress(self.replicas.iter().map(|replica| replica.count).sum());
            }
        }
        Ok(())
    }

    /// Whether the entries that a replica lacks can have changed the past of a key. A move, a staged
    /// portion and a clear do so.
    fn may_differ(&self, behind: usize, key: &Key, own: &[Version], ahead: &[Version]) -> bool {
        let states = [behind, 0].map(|i| &self.replicas[i].recovered.replicated);
        let alone = KeyRange { start: key.clone(), end: key_after(key) };
        let (replica, horizon) = (&self.replicas[behind], states[1].horizon);
        // A later deletion may have been collected together with its row.
        let may_be_gone = replica.safe_time() < horizon.max(self.horizon)
            || replica.cleared.iter().any(|range| range.contains(key));
        proto::staging::all_keys().contains(key)
            || states.iter().flat_map(|state| &state.holdings).any(|held| !held.covers(&alone))
            || may_be_gone && ahead.is_empty() && own.iter().all(|(at, _)| *at <= horizon)
    }

    fn differ(&mut self, i: usize, other: usize, description: &str) {
        let a = &self.replicas[i];
        let b = &self.replicas[other];
        let group = self.group;
        let slots = [a, b].map(|replica| replica.applied.position.slot);
        let words = format!(
            "group {group}: {} at slot {} and {} at slot {} differ in {description}",
            a.node, slots[0], b.node, slots[1]
        );
        self.difference.get_or_insert(words);
        self.replicas[i].differs = true;
    }

    fn line(&self, replica: &Replica<'_>) -> Line {
        let verdict = match replica.with {
            _ if replica.differs => "differs".to_owned(),
            Partner::Nothing if self.replicas.len() == 1 => "alone".to_owned(),
            Partner::Nothing => "furthest".to_owned(),
            Partner::Equal(other) => format!("agrees with {}", self.replicas[other].node),
            Partner::Ahead(until) if until < self.horizon => {
                "behind the history of others".to_owned()
            }
            Partner::Ahead(_) => format!("behind {}, agrees", self.replicas[0].node),
        };
        let damaged = replica.recovered.stored.as_ref().and_then(|stored| stored.damaged_until);
        let damaged = damaged.map(|slot| match slot {
            Slot(u64::MAX) => "; the end of its log is missing".to_owned(),
            slot => format!("; its log is damaged up to slot {slot}"),
        });
        Line {
            node: replica.node,
            applied: replica.applied,
            versions: replica.count,
            digest: replica.digest.finish(),
            verdict: verdict + damaged.as_deref().unwrap_or_default(),
        }
    }
}

impl Replica<'_> {
    /// The timestamp up to which reads are final: later log entries cannot change their results
    /// (R1).
    fn safe_time(&self) -> Timestamp {
        let prepared = self.recovered.replicated.prepared.values();
        let before = prepared
            .map(|record| record.timestamp)
            .chain(self.unwritten_from)
            .map(|at| at.minus(Duration::from_micros(1)))
            .min();
        before.map_or(self.applied.at, |before| before.min(self.applied.at))
    }
}

/// The ranges that are cleared by the entries which only `ahead` has applied. Returns `None` if its
/// log lacks one of them.
fn cleared_between(behind: &Replica<'_>, ahead: &Replica<'_>) -> Option<Vec<KeyRange>> {
    let stored = ahead.recovered.stored.as_ref()?;
    let end = |replica: &Replica<'_>| {
        let count = replica.applied.position.slot.0.checked_sub(stored.base.position.slot.0)?;
        usize::try_from(count).ok()
    };
    let mut cleared = Vec::new();
    for entry in stored.entries.get(end(behind)?..end(ahead)?)? {
        if let paxos::Payload::Command(bytes) = &entry.payload
            && let Ok(Logged::Step(Step { action, .. })) = Logged::decode(bytes)
            && let Action::Unstage(_, portion) = action
        {
            cleared.extend(portion.cleared);
        }
    }
    Some(cleared)
}

/// Returns the first slot at which two replicas' logs differ. Only slots that both replicas have
/// applied and still have in their logs are compared.
fn first_other_entry(a: &Replica<'_>, b: &Replica<'_>) -> Option<Slot> {
    let stored_a = a.recovered.stored.as_ref()?;
    let stored_b = b.recovered.stored.as_ref()?;
    let first = stored_a.base.position.slot.max(stored_b.base.position.slot).next();
    let last = a.applied.position.slot.min(b.applied.position.slot);
    let entry = |stored: &'_ paxos::Stored, slot: Slot| {
        let index = usize::try_from(slot.0 - stored.base.position.slot.next().0).ok()?;
        stored.entries.get(index).cloned()
    };
    (first.0..=last.0).map(Slot).find(|slot| {
        let a = entry(stored_a, *slot);
        let b = entry(stored_b, *slot);
        a.is_some() && b.is_some() && a != b
    })
}

/// Returns the first difference in replicated state between two replicas that are at the same slot.
fn other_record(a: &Replica<'_>, b: &Replica<'_>) -> Option<String> {
    let of_a = &a.recovered.replicated;
    let of_b = &b.recovered.replicated;
    if a.applied != b.applied {
        return Some("the ballot or timestamp of the last slot".into());
    }
    let prepared = of_a.prepared.keys().chain(of_b.prepared.keys());
    let is_equal = of_a.prepared == of_b.prepared && of_a.stamps == of_b.stamps;
    if let Some(txn) = prepared.min().filter(|_| !is_equal) {
        return Some(format!("prepared transactions from {txn} on"));
    }
    let mut outcomes = of_a.outcomes.keys().chain(of_b.outcomes.keys());
    let outcome = outcomes.find(|txn| of_a.outcomes.get(txn) != of_b.outcomes.get(txn));
    outcome.map(|txn| format!("the outcome of {txn}"))
}

/// Trims `history` to the versions that are visible to reads at or above `horizon`.
fn readable_from(mut history: History, horizon: Timestamp) -> History {
    let above = history.partition_point(|(at, _)| *at <= horizon);
    let oldest = match above.checked_sub(1) {
        Some(newest) if history[newest].1.is_some() => newest,
        _ => above,
    };
    history.drain(..oldest);
    history
}

/// Describes the first version in `of` that `other` lacks.
fn describe_difference(
    of: &[(Timestamp, Option<Value>)],
    other: &[(Timestamp, Option<Value>)],
) -> String {
    match of.iter().find(|version| !other.contains(version)) {
        None => "nothing".to_owned(),
        Some((at, None)) => format!("a deletion at {at}"),
        Some((at, Some(value))) => format!("{} bytes at {at}", value.len()),
    }
}

/// Reads a tablet's versions page by page.
struct Versions<'a> {
    view: &'a dyn Pinned,
    group: GroupId,
    page: VecDeque<(Key, Timestamp, Option<Value>)>,
    /// Whether this is the last page.
    last: bool,
}

impl<'a> Versions<'a> {
    fn of(view: &'a dyn Pinned, group: GroupId) -> Result<Versions<'a>, StorageError> {
        let VersionPage { versions, done } = view.read_versions(group, None, PAGE_BYTES)?;
        Ok(Versions { view, group, page: versions.into(), last: done })
    }

    /// The next key to read.
    fn key(&self) -> Option<&Key> {
        self.page.front().map(|(key, _, _)| key)
    }

    /// Returns the history of `key`, and advances to the following key. Returns an empty history if
    /// `key` is not the tablet's next key.
    fn take(&mut self, key: &Key) -> Result<History, StorageError> {
        let mut history = History::new();
        while self.key() == Some(key) {
            let (key, at, value) = self.page.pop_front().expect("it has a key");
            history.push((at, value));
            if self.page.is_empty() && !self.last {
                let page = self.view.read_versions(self.group, Some(&(key, at)), PAGE_BYTES)?;
                self.page = page.versions.into();
                self.last = page.done;
            }
        }
        Ok(history)
    }
}
