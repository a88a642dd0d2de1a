//! A simulated disk, which holds the state that survives a crash.

use bytes::Bytes;
use paxos::{Base, Entry, HardState, Payload, Position, Stored, Write};
use proto::{Ballot, NodeId, Seat, Slot};
use std::collections::{BTreeMap, BTreeSet};
use truetime::Timestamp;

/// The applied commands, with their slots.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tablet {
    /// Position of the last applied slot, and the configuration there.
    pub base: Base,
    pub values: Vec<(Slot, Bytes)>,
}

impl Tablet {
    pub fn apply(&mut self, slot: Slot, entry: &Entry) {
        assert_eq!(slot, self.base.position.slot.next(), "P2: applied out of order");
        self.base.position = Position { ballot: entry.ballot, slot };
        match &entry.payload {
            Payload::Noop => {}
            Payload::Command(bytes) => self.values.push((slot, bytes.clone())),
            Payload::Configuration(configuration) => {
                self.base.configured_at = self.base.position;
                self.base.configuration = configuration.clone();
            }
        }
    }

    /// Encodes this tablet as a snapshot.
    pub fn content(&self) -> Bytes {
        proto::codec::encode(&self.values).into()
    }
}

/// A disk operation. Operations are performed in the order in which they were requested.
#[derive(Clone, Debug)]
pub enum Op {
    Write(Write),
    Apply(Slot, Entry),
}

/// The synced contents of a node's disk. Pending operations are in the node's queue.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    pub seat: Seat,
    pub removed: bool,
    pub invited: paxos::Invitation,
    pub hard: HardState,
    pub base: Base,
    pub entries: BTreeMap<Slot, Entry>,
    pub damaged: BTreeSet<Slot>,
    pub tablet: Tablet,
    /// The timed vote's expiry time, as extended by the server's beats while the group was asleep.
    pub beaten_until: Timestamp,
    staged: Vec<u8>,
}

impl Disk {
    pub fn blank(seat: Seat) -> Disk {
        Disk { seat, ..Disk::default() }
    }

    /// Creates the disk of a founding member.
    pub fn founder(configuration: &paxos::Configuration) -> Disk {
        let mut disk = Disk::blank(Seat::FOUNDER);
        disk.base.configuration = configuration.clone();
        disk.tablet.base = disk.base.clone();
        disk
    }

    /// Writes one entry for each ballot, as if earlier leaders had sent it, and promises the last
    /// ballot.
    pub fn write_log(&mut self, ballots: &[Ballot]) {
        for ballot in ballots {
            let slot = self.last().next();
            let value = format!("{}.{}", ballot.round, slot.0);
            let payload = Payload::Command(value.into());
            self.entries.insert(slot, Entry { ballot: *ballot, payload });
        }
        self.hard.promised = ballots.last().copied().unwrap_or_default();
    }

    pub fn last(&self) -> Slot {
        self.entries.keys().next_back().copied().unwrap_or(self.base.position.slot)
    }

    pub fn take(&mut self, op: Op) {
        match op {
            Op::Apply(slot, entry) => self.tablet.apply(slot, &entry),
            Op::Write(write) => self.write(write),
        }
    }

    fn write(&mut self, write: Write) {
        match write {
            Write::HardState(hard) => self.hard = hard,
            Write::Entry { slot, entry } => {
                self.damaged.remove(&slot);
                self.entries.insert(slot, entry);
            }
            Write::Truncate(base) => {
                assert!(
                    base.position.slot <= self.tablet.base.position.slot,
                    "P6: truncated what the tablet lacks"
                );
                self.entries.retain(|slot, _| *slot > base.position.slot);
                self.base = base;
            }
            Write::CutTail { after } => {
                self.entries.retain(|slot, _| *slot <= after);
                self.damaged.retain(|slot| *slot <= after);
            }
            Write::StageFirst(data) => self.staged = data.to_vec(),
            Write::StageMore(data) => self.staged.extend(data),
            Write::Install { base, keep_log } => {
                let content = std::mem::take(&mut self.staged);
                // A snapshot for a witness has no content.
                let values = if content.is_empty() {
                    Vec::new()
                } else {
                    proto::codec::decode(&content).expect("all parts, in order")
                };
                self.tablet = Tablet { base: base.clone(), values };
                let kept = |slot: Slot| keep_log && slot > base.position.slot;
                self.entries.retain(|slot, _| kept(*slot));
                self.damaged.retain(|slot| kept(*slot));
                self.base = base;
            }
            Write::Bury(_) => self.removed = true,
            Write::Invited(_, invited) => self.invited = invited,
            Write::Rebirth(seat, invited) => *self = Disk { invited, ..Disk::blank(seat) },
        }
    }

    /// Returns the state that a replica starts from. Its log stops short of the first damaged
    /// entry, and of any entries that an unfinished repair has yet to restore.
    pub fn stored(&self) -> Stored {
        // If an applied entry is damaged, start the log after the last applied slot. The tablet
        // already reflects the entries up to that slot.
        let applied = self.tablet.base.position.slot;
        let below = self.damaged.first().is_some_and(|slot| *slot <= applied);
        let base = if below { &self.tablet.base } else { &self.base };
        let first = base.position.slot.next();
        let end = self.damaged.range(first..).next().copied().unwrap_or(Slot(u64::MAX));
        let end = self.hard.repair.map_or(end, |repair| end.min(repair.from));
        let good = self.entries.range(first..end.max(first)).map(|(_, entry)| entry.clone());
        // Beats extend the vote only if it is currently granted.
        let held = self.hard.vote != Ballot::default();
        let beaten_until = if held { self.beaten_until } else { Timestamp::MIN };
        Stored {
            seat: self.seat,
            removed: self.removed,
            invited: self.invited,
            hard: HardState { vote_until: self.hard.vote_until.max(beaten_until), ..self.hard },
            base: base.clone(),
            entries: good.collect(),
            applied,
            damaged_until: (!self.damaged.is_empty()).then(|| self.last()),
        }
    }
}

/// Parses a node name, such as `n3` or `3`.
pub fn node(name: &str) -> Result<NodeId, String> {
    let digits = name.strip_prefix('n').unwrap_or(name);
    digits.parse().map(NodeId).map_err(|_| format!("no node: {name}"))
}

/// Parses a list of nodes: `n1/n2`.
pub fn nodes(names: &str) -> Result<Vec<NodeId>, String> {
    names.split('/').filter(|name| !name.is_empty()).map(node).collect()
}
