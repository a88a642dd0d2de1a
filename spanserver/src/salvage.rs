//! Recovers the rows on the disks that are left after a majority is lost (Y7, Y8).
//!
//! ```text
//!   each group    the most complete log ──▶ applied to its end, on every disk that it continues
//!   prepared      follow their coordinator's outcome, or are dropped
//!   each range    read from its group; a damaged block from another disk with the same state
//! ```
//! An accepted entry may have been acknowledged, so all are applied. The work changes the engines:
//! give it copies.

use crate::meta::{self, Applied};
use crate::plants;
use crate::storage::{Durability, Engine, StorageError};
use paxos::{Entry, Payload, Position};
use proto::keys::prefix_end;
use proto::plant::has_fault;
use proto::request::Outcome;
use proto::staging::{self, Action, Logged, Step};
use proto::{Command, GroupId, Key, KeyRange, NodeId, Page, Slot, TxnId, codec};
use std::collections::{BTreeMap, BTreeSet};
use truetime::{Interval, Timestamp};
use txn::server::{Config, Effects, Manager, Origin};

const PAGE_ROWS: usize = 4_096;
const PAGE_BYTES: usize = 1 << 20;

/// What the disks hold.
#[non_exhaustive]
pub struct Salvage<'e> {
    /// The timestamp of each group's last entry.
    pub groups: BTreeMap<GroupId, Timestamp>,
    /// The prepared transactions whose outcome no disk has.
    pub dropped: BTreeSet<TxnId>,
    /// All keys in ascending ranges, each with its group, or `None` if no group holds it.
    pub ranges: Vec<(KeyRange, Option<GroupId>)>,
    /// For each group, the disks that have its last state.
    disks: BTreeMap<GroupId, Vec<&'e dyn Engine>>,
}

/// The start of a range.
pub enum Stretch {
    /// Its first rows.
    Rows(Page),
    /// Keys that no disk can read.
    Unreadable(KeyRange),
}

/// A replica's log.
#[derive(Default)]
struct Log {
    base: Position,
    entries: Vec<Entry>,
}

impl Log {
    fn last(&self) -> Position {
        let slot = Slot(self.base.slot.0 + self.entries.len() as u64);
        self.entries.last().map_or(self.base, |last| Position { ballot: last.ballot, slot })
    }
}

/// A replica's tablet.
struct Tablet<'e> {
    group: GroupId,
    engine: &'e dyn Engine,
    manager: Manager,
    applied: Position,
}

impl Tablet<'_> {
    /// Applies the entries after the applied one. Returns `false` if the log begins too late.
    fn continue_with(&mut self, log: &Log) -> Result<bool, StorageError> {
        let Some(known) = self.applied.slot.0.checked_sub(log.base.slot.0) else {
            return Ok(false);
        };
        for entry in log.entries.iter().skip(known as usize) {
            self.applied = Position { ballot: entry.ballot, slot: self.applied.slot.next() };
            if let Payload::Command(bytes) = &entry.payload {
                let (group, slot) = (self.group, self.applied.slot);
                let unreadable = |error| format!("the command of {group} at {slot} was {error}");
                let command = Logged::decode(bytes).map_err(unreadable);
                self.apply(command.map_err(StorageError::Corruption)?)?;
            }
        }
        Ok(true)
    }

    /// Writes the portions of committed transactions, as a leader would (Z10).
    fn unstage(&mut self) -> Result<(), StorageError> {
        for (txn, staged) in self.manager.staged().clone() {
            for number in staged.unwritten().filter(|_| staged.committed.is_some()) {
                let stored =
                    self.engine.get(self.group, &staging::key_of(txn, number), Timestamp::MAX)?;
                let portion = stored.and_then(|(_, bytes)| codec::decode(&bytes).ok());
                let lost = || {
                    StorageError::Corruption(format!(
                        "{} lacks portion {number} of {txn}",
                        self.group
                    ))
                };
                self.apply(Logged::Step(Step {
                    txn,
                    action: Action::Unstage(number, portion.ok_or_else(lost)?),
                    has_records: staged.has_records(),
                }))?;
            }
        }
        Ok(())
    }

    fn apply(&mut self, logged: Logged) -> Result<(), StorageError> {
        let passed = logged.command().and_then(Manager::wait_for).unwrap_or_default().next();
        let now = Interval::new(passed, passed);
        let changes = self.manager.apply_logged(now, logged, &mut Effects::default());
        let applied = Applied { position: self.applied, at: self.manager.replicated().applied_at };
        let mut ops = Vec::new();
        meta::changed_ops(self.group, applied, changes, &mut ops);
        self.engine.write(&ops, Durability::Buffered)
    }
}

impl<'e> Salvage<'e> {
    /// Checks that the records of a disk's groups can be read. Without them, its rows are useless.
    ///
    /// # Errors
    /// I/O errors and corruption.
    pub fn check(disk: &dyn Engine) -> Result<(), StorageError> {
        disk.read_meta(&[]).map(drop)
    }

    /// Brings every group to its last state.
    ///
    /// # Errors
    /// I/O errors, and damage to the records of a group.
    pub fn of(disks: &[(NodeId, &'e dyn Engine)]) -> Result<Salvage<'e>, StorageError> {
        let mut hosts: BTreeMap<GroupId, Vec<_>> = BTreeMap::new();
        for disk in disks {
            for group in meta::hosted(disk.1)? {
                hosts.entry(group).or_default().push(*disk);
            }
        }
        let mut tablets = BTreeMap::new();
        for (group, disks) in hosts {
            tablets.insert(group, newest_tablets(group, &disks)?);
        }
        tablets.retain(|_, tablets| !tablets.is_empty());
        let dropped = decide(&mut tablets)?;
        let managers = || tablets.iter().map(|(group, tablets)| (*group, &tablets[0].manager));
        let engines = |tablets: &[Tablet<'e>]| tablets.iter().map(|one| one.engine).collect();
        Ok(Salvage {
            groups: managers().map(|(group, of)| (group, of.replicated().applied_at)).collect(),
            dropped,
            ranges: owners(&managers().collect()),
            disks: tablets.iter().map(|(group, tablets)| (*group, engines(tablets))).collect(),
        })
    }

    /// Reads the start of a range that a group holds.
    ///
    /// # Errors
    /// An error other than damage or a missing file.
    pub fn read(&self, group: GroupId, range: &KeyRange) -> Result<Stretch, StorageError> {
        let scan = |range: &KeyRange| {
            self.page(group, |disk, rows| disk.scan(group, range, Timestamp::MAX, rows, PAGE_BYTES))
        };
        if let Some(page) = scan(range)? {
            return Ok(Stretch::Rows(page));
        }
        // Try ever more distant keys, then go back to the first row that can be read.
        let mut lost = range.clone();
        for length in (1..=range.start.len()).rev() {
            let start = prefix_end(&range.start[..length]);
            let rest = KeyRange { start, end: range.end.clone() };
            if !rest.start.is_empty() && !rest.is_empty() && scan(&rest)?.is_some() {
                lost.end = rest.start;
                break;
            }
        }
        let last_rows = |range: &KeyRange| {
            self.page(group, |disk, rows| {
                disk.scan_backward(group, range, Timestamp::MAX, rows, PAGE_BYTES)
            })
        };
        while let Some(resume) = last_rows(&lost)?.and_then(|page| page.resume) {
            lost.end = resume;
        }
        Ok(Stretch::Unreadable(lost))
    }

    /// The first page that a disk can read. A shorter one may end before the damage.
    fn page(
        &self,
        group: GroupId,
        read: impl Fn(&dyn Engine, usize) -> Result<Page, StorageError>,
    ) -> Result<Option<Page>, StorageError> {
        for rows in [PAGE_ROWS, 64, 1] {
            for disk in self.disks.get(&group).into_iter().flatten() {
                match read(*disk, rows) {
                    Err(StorageError::Corruption(_) | StorageError::Io(_)) => {}
                    page => return page.map(Some),
                }
            }
        }
        Ok(None)
    }
}

/// Applies a group's logs, and returns the tablets that get furthest.
fn newest_tablets<'e>(
    group: GroupId,
    disks: &[(NodeId, &'e dyn Engine)],
) -> Result<Vec<Tablet<'e>>, StorageError> {
    let (mut logs, mut tablets) = (Vec::new(), Vec::new());
    for (node, engine) in disks.iter().copied() {
        let applied = meta::applied(engine, group)?.position;
        let (log, is_removed) = match meta::recover(engine, group).map(|found| found.stored) {
            Ok(Some(of)) => (Log { base: of.base.position, entries: of.entries }, of.removed),
            // The only replica has a damaged log. Its tablet still counts.
            Ok(None) | Err(StorageError::Corruption(_) | StorageError::Io(_)) => {
                (Log::default(), false)
            }
            Err(error) => return Err(error),
        };
        let (_, configuration) = meta::configuration(engine, group)?;
        let is_blank = configuration.members.is_empty() && log.last() == Position::ORIGIN;
        if !is_removed && !is_blank && !configuration.is_witness(node) {
            let config = Config { origin: Origin::Layout, ..Config::default() };
            let mut manager = Manager::new(group, config, meta::replicated(engine, group)?);
            manager.set_staged(meta::staged(engine, group)?);
            tablets.push((Tablet { group, engine, manager, applied }, logs.len()));
        }
        logs.push(log);
    }
    let best = logs.iter().max_by_key(|log| log.last());
    for (tablet, own) in &mut tablets {
        if let Some(best) = best.filter(|_| !has_fault(plants::SALVAGE_SKIPS_TAIL))
            && !tablet.continue_with(best)?
        {
            tablet.continue_with(&logs[*own])?;
        }
    }
    let newest = tablets.iter().map(|(tablet, _)| tablet.applied).max();
    let tablets = tablets.into_iter().map(|(tablet, _)| tablet);
    Ok(tablets.filter(|tablet| Some(tablet.applied) == newest).collect())
}

/// Ends all prepared transactions. Returns those without a known outcome.
fn decide(all: &mut BTreeMap<GroupId, Vec<Tablet<'_>>>) -> Result<BTreeSet<TxnId>, StorageError> {
    let mut outcomes = BTreeMap::new();
    for tablets in all.values() {
        for (txn, prepared) in &tablets[0].manager.replicated().prepared {
            let coordinator = all.get(&prepared.coordinator).map(|tablets| &tablets[0].manager);
            let known = coordinator.and_then(|of| of.replicated().outcomes.get(txn));
            outcomes.insert(*txn, known.map(|record| record.outcome));
        }
    }
    for tablet in all.values_mut().flatten() {
        for txn in Vec::from_iter(tablet.manager.replicated().prepared.keys().copied()) {
            let outcome = outcomes.get(&txn).copied().flatten().unwrap_or(Outcome::Aborted);
            tablet.apply(Logged::Command(Command::Decide { txn, outcome }))?;
        }
        tablet.unstage()?;
    }
    Ok(outcomes.into_iter().filter(|(_, outcome)| outcome.is_none()).map(|(txn, _)| txn).collect())
}

/// Divides all keys among the groups. If two hold a key, the one that ends earlier has missed a move.
fn owners(managers: &BTreeMap<GroupId, &Manager>) -> Vec<(KeyRange, Option<GroupId>)> {
    let held = managers.values().flat_map(|manager| manager.holdings().ranges());
    let mut starts = BTreeSet::from([Key::new()]);
    starts.extend(held.flat_map(|range| [range.start, range.end]));
    let ends = starts.iter().skip(1).cloned().chain([Key::new()]);
    let owned = starts.iter().cloned().zip(ends).map(|(start, end)| {
        let range = KeyRange { start, end };
        let holders = managers.iter().filter(|(_, manager)| manager.holdings().covers(&range));
        let newest = holders.max_by_key(|(_, manager)| manager.replicated().applied_at);
        let group = newest.map(|(group, _)| *group);
        (range, group)
    });
    owned.collect()
}
