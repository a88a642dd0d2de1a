//! A group's metadata records (everything except its log and versions): key layout and access.
//!
//! A key consists of one letter and the group id (4 bytes, big-endian). Some keys also include a
//! transaction id (16 bytes) or a node id (4 bytes).
//!
//! | letter | record |
//! |---|---|
//! | `s` | [`Identity`]: the replica's seat, and whether it was removed from the group |
//! | `h` | promises and votes ([`HardState`]) |
//! | `b` | the position and configuration before the first log entry ([`Base`]) |
//! | `a` | [`Applied`]: the last slot that the tablet contains |
//! | `c` | the configuration in force at that slot |
//! | `k` | the keys that the group holds (`txn::server::Holdings`); none: unchanged since the start |
//! | `r` | how long versions are kept (`proto::command::Retention`); none: as configured |
//! | `g` | the oldest timestamp whose versions are complete |
//! | `p` | the prepare record of a prepared transaction |
//! | `o` | the outcome of a transaction |
//! | `t` | the stamps of prepared transactions that have any (`proto::stamp`); from level 3 on |
//! | `u` | the staged portions of a transaction (`txn::server::staged`); from level 7 on |
//! | `n` | one unwritten portion; key: also its number; from level 8 on |
//! | `v` | expiry of the votes that sleeping groups gave a node; key: the shard's first group |
//! | `w` | how much another node has synced (Y2); key: that node |
//! | `x` | the node that has seen a newer state of this disk (Y3); key: the root group |

use crate::peers::Seen;
use crate::server::LONG_BYTES;
use crate::storage::{Engine, LogRecord, MetaRecord, StorageError, WriteOp};
use bytes::Bytes;
use paxos::{Base, Configuration, Entry, HardState, Invitation, Payload, Position, Stored};
use proto::command::PrepareRecord;
use proto::stamp::Stamps;
use proto::{GroupId, Key, NodeId, Seat, Slot, TxnId, codec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use truetime::Timestamp;
use txn::server::staged::{AllStaged, Changed, PortionRecord, Staged};
use txn::server::{OutcomeRecord, Replicated, StateChange};

const IDENTITY: u8 = b's';
const HARD_STATE: u8 = b'h';
const BASE: u8 = b'b';
const APPLIED: u8 = b'a';
const CONFIGURATION: u8 = b'c';
const PREPARED: u8 = b'p';
const OUTCOME: u8 = b'o';
const STAMPS: u8 = b't';
const STAGED: u8 = b'u';
const PORTION: u8 = b'n';
const HOLDINGS: u8 = b'k';
const RETENTION: u8 = b'r';
const HORIZON: u8 = b'g';
const GRANTED: u8 = b'v';
const SEEN: u8 = b'w';
const WITNESS: u8 = b'x';
const ALL: [u8; 13] = [
    STAGED,
    PORTION,
    IDENTITY,
    HARD_STATE,
    BASE,
    APPLIED,
    CONFIGURATION,
    PREPARED,
    STAMPS,
    OUTCOME,
    HOLDINGS,
    RETENTION,
    HORIZON,
];

/// The identity of the replica on this disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The replica's seat.
    pub seat: Seat,
    /// Whether the replica was removed from the group (P9).
    pub removed: bool,
    /// The invitation that gave the replica its seat.
    pub invited: Invitation,
}

/// How far a tablet has applied the log. This record is written in the same batch as the versions
/// that it covers, or in a later batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    /// The position of the last entry that the tablet contains.
    pub position: Position,
    /// The highest timestamp among the applied entries.
    pub at: Timestamp,
}

/// The recovered state of a group.
pub struct Recovered {
    /// The Paxos replica's state, or `None` if the group has no replica on this disk.
    pub stored: Option<Stored>,
    /// The transaction manager's state, such as prepared transactions and outcomes.
    pub replicated: Replicated,
}

fn group_key(kind: u8, group: GroupId) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + size_of::<GroupId>() + size_of::<TxnId>());
    key.push(kind);
    key.extend_from_slice(&group.0.to_be_bytes());
    key
}

fn txn_key(kind: u8, group: GroupId, txn: TxnId) -> Vec<u8> {
    let mut key = group_key(kind, group);
    key.extend_from_slice(&txn.client.to_be_bytes());
    key.extend_from_slice(&txn.seq.to_be_bytes());
    key
}

fn put<T: Serialize>(kind: u8, group: GroupId, value: &T) -> WriteOp {
    WriteOp::PutMeta { key: group_key(kind, group), value: codec::encode(value) }
}

fn decode<T: DeserializeOwned>(
    description: &str,
    group: GroupId,
    bytes: &[u8],
) -> Result<T, StorageError> {
    codec::decode(bytes).map_err(|error| {
        let description = format!("the {description} of {group} was {error}");
        if error.is_newer() {
            StorageError::Newer(description)
        } else {
            StorageError::Corruption(description)
        }
    })
}

/// A source of meta records: an engine, or a pinned view of one.
pub trait Records {
    /// Returns the records with the key prefix `prefix`, in key order.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn records(&self, prefix: &[u8]) -> Result<Vec<MetaRecord>, StorageError>;
}

impl Records for dyn Engine + '_ {
    fn records(&self, prefix: &[u8]) -> Result<Vec<MetaRecord>, StorageError> {
        self.read_meta(prefix)
    }
}

impl Records for dyn crate::storage::Pinned + '_ {
    fn records(&self, prefix: &[u8]) -> Result<Vec<MetaRecord>, StorageError> {
        self.read_meta(prefix)
    }
}

fn one<T: DeserializeOwned>(
    from: &(impl Records + ?Sized),
    description: &str,
    kind: u8,
    group: GroupId,
) -> Result<Option<T>, StorageError> {
    let records = from.records(&group_key(kind, group))?;
    records.first().map(|(_, value)| decode(description, group, value)).transpose()
}

/// Reads how far a group's tablet has applied the log.
///
/// # Errors
/// I/O errors and corruption.
pub fn applied(from: &(impl Records + ?Sized), group: GroupId) -> Result<Applied, StorageError> {
    Ok(one(from, "applied slot", APPLIED, group)?.unwrap_or_default())
}

/// The configuration as of the last applied slot, and its position.
///
/// # Errors
/// I/O errors and corruption.
pub fn configuration(
    from: &(impl Records + ?Sized),
    group: GroupId,
) -> Result<(Position, Configuration), StorageError> {
    Ok(one(from, "configuration", CONFIGURATION, group)?.unwrap_or_default())
}

/// The transaction manager's state: prepared transactions, outcomes and settings.
///
/// # Errors
/// I/O errors and corruption.
pub fn replicated(
    from: &(impl Records + ?Sized),
    group: GroupId,
) -> Result<Replicated, StorageError> {
    let mut replicated = Replicated {
        applied_at: applied(from, group)?.at,
        holdings: one(from, "holdings", HOLDINGS, group)?,
        retention: one(from, "retention", RETENTION, group)?,
        horizon: one(from, "horizon", HORIZON, group)?.unwrap_or_default(),
        ..Replicated::default()
    };
    for (_, value) in from.records(&group_key(PREPARED, group))? {
        let record: PrepareRecord = decode("prepare record", group, &value)?;
        replicated.prepared.insert(record.txn, record);
    }
    for (_, value) in from.records(&group_key(STAMPS, group))? {
        let (txn, stamps): (TxnId, Vec<Stamps>) = decode("stamps", group, &value)?;
        replicated.stamps.insert(txn, stamps);
    }
    for (_, value) in from.records(&group_key(OUTCOME, group))? {
        let (txn, record): (TxnId, OutcomeRecord) = decode("outcome", group, &value)?;
        replicated.outcomes.insert(txn, record);
    }
    Ok(replicated)
}

/// Creates an on-disk replica for each of the given groups, with `voters` as the initial members.
/// Call this only to create new groups, and never for a node that has lost its disk (P9). Existing
/// groups are not changed.
///
/// # Errors
/// I/O errors and corruption.
pub fn found(
    engine: &dyn Engine,
    groups: impl IntoIterator<Item = GroupId>,
    voters: &[NodeId],
) -> Result<(), StorageError> {
    let configuration = Configuration::founding(voters.iter().copied());
    let mut ops = Vec::new();
    for group in groups {
        if one::<Identity>(engine, "identity", IDENTITY, group)?.is_some() {
            continue;
        }
        let base = Base { configuration: configuration.clone(), ..Base::default() };
        ops.push(put(CONFIGURATION, group, &(base.configured_at, &configuration)));
        ops.push(put(BASE, group, &base));
        let identity = Identity { seat: Seat::FOUNDER, ..Identity::default() };
        ops.push(identity_op(group, identity));
    }
    if ops.is_empty() { Ok(()) } else { engine.write(&ops, crate::storage::Durability::Synced) }
}

/// The groups with a replica on this disk, including groups from which the replica was removed.
///
/// # Errors
/// I/O errors and corruption.
pub fn hosted(engine: &dyn Engine) -> Result<Vec<GroupId>, StorageError> {
    let group = |key: &[u8]| Some(GroupId(u32::from_be_bytes(key.get(1..5)?.try_into().ok()?)));
    let records = engine.read_meta(&[IDENTITY])?;
    let damaged = || StorageError::Corruption("the key of an identity record is too short".into());
    records.iter().map(|(key, _)| group(key).ok_or_else(damaged)).collect()
}

/// Returns the operation that writes a replica's identity.
pub fn identity_op(group: GroupId, identity: Identity) -> WriteOp {
    put(IDENTITY, group, &identity)
}

/// Returns an operation that records `until` as the latest expiry of any vote that a shard's
/// sleeping groups granted to node `to` (L1). `shard` is the shard's first group id.
pub fn granted_op(shard: GroupId, to: NodeId, until: Timestamp) -> WriteOp {
    let mut key = group_key(GRANTED, shard);
    key.extend_from_slice(&to.0.to_be_bytes());
    WriteOp::PutMeta { key, value: codec::encode(&(to, until)) }
}

/// Maps each node to the latest expiry time of the votes that sleeping groups may have granted to
/// it.
///
/// # Errors
/// I/O errors and corruption.
pub fn granted(engine: &dyn Engine) -> Result<BTreeMap<NodeId, Timestamp>, StorageError> {
    let mut all = BTreeMap::new();
    for (_, value) in engine.read_meta(&[GRANTED])? {
        let (to, until): (NodeId, Timestamp) = decode("votes", GroupId::ROOT, &value)?;
        let granted: &mut Timestamp = all.entry(to).or_default();
        *granted = until.max(*granted);
    }
    Ok(all)
}

pub(crate) fn seen_op(node: NodeId, seen: Seen) -> WriteOp {
    let key = [&[SEEN][..], &node.0.to_be_bytes()].concat();
    WriteOp::PutMeta { key, value: codec::encode(&(node, seen)) }
}

pub(crate) fn seen(engine: &dyn Engine) -> Result<Vec<(NodeId, Seen)>, StorageError> {
    let records = engine.read_meta(&[SEEN])?;
    records.iter().map(|(_, value)| decode("record of a peer", GroupId::ROOT, value)).collect()
}

pub(crate) fn witness_op(witness: NodeId) -> WriteOp {
    put(WITNESS, GroupId::ROOT, &witness)
}

pub(crate) fn witness(engine: &dyn Engine) -> Result<Option<NodeId>, StorageError> {
    one(engine, "witness", WITNESS, GroupId::ROOT)
}

/// Returns the operation that writes a replica's promises and votes.
pub fn hard_state_op(group: GroupId, hard: HardState) -> WriteOp {
    put(HARD_STATE, group, &hard)
}

/// Recovers a group's state from disk.
///
/// # Errors
/// I/O errors and corruption. Damaged log entries are tolerated if they are already applied. Other
/// damaged entries, or a missing log tail, are an error only if the group has no other replica.
/// Otherwise the result describes the damage.
pub fn recover(engine: &dyn Engine, group: GroupId) -> Result<Recovered, StorageError> {
    let replicated = replicated(engine, group)?;
    let Some(identity) = one::<Identity>(engine, "identity", IDENTITY, group)? else {
        return Ok(Recovered { stored: None, replicated });
    };
    let hard: HardState = one(engine, "hard state", HARD_STATE, group)?.unwrap_or_default();
    let mut base: Base = one(engine, "base", BASE, group)?.unwrap_or_default();
    let applied = applied(engine, group)?.position;
    let records = engine.read_log(group, base.position.slot.next())?;
    let log = Log::read(group, &records, base.position.slot, applied.slot, hard)?;
    if log.begins_at_applied {
        // The first damaged entry is already applied, so start the log after the last applied slot.
        // Members that need earlier entries receive a snapshot instead.
        let (configured_at, configuration) = configuration(engine, group)?;
        base = Base { position: applied, configured_at, configuration };
    }
    if log.damaged_until.is_some() && base.configuration.members.len() == 1 {
        let message = format!(
            "the log of {group} is damaged or incomplete, and no other replica has a copy: keep this \
             folder, and run `meridian salvage` on it, or restore a backup into a new folder"
        );
        return Err(StorageError::Corruption(message));
    }
    let stored = Stored {
        seat: identity.seat,
        removed: identity.removed,
        invited: identity.invited,
        hard,
        base,
        entries: log.entries,
        applied: applied.slot,
        damaged_until: log.damaged_until,
    };
    Ok(Recovered { stored: Some(stored), replicated })
}

/// The usable part of a log.
struct Log {
    entries: Vec<Entry>,
    /// Whether there is damage at or below the last applied slot. The usable log then begins after
    /// that slot.
    begins_at_applied: bool,
    /// Where the damage ends, as in [`Stored::damaged_until`].
    damaged_until: Option<Slot>,
}

impl Log {
    /// Selects the usable entries of a log. They begin after `base` and end before the first
    /// missing or damaged entry. If that entry is already applied, they begin after the last
    /// applied slot instead.
    fn read(
        group: GroupId,
        records: &[LogRecord],
        base: Slot,
        applied: Slot,
        hard: HardState,
    ) -> Result<Log, StorageError> {
        // If an earlier repair was interrupted, the entries at or after `repair.from` are unusable.
        // The repair resumes at that slot.
        let usable_until = hard.repair.map_or(Slot(u64::MAX), |repair| repair.from);
        let usable = records.partition_point(|record| record.slot < usable_until);
        let follow = |start: Slot| {
            let first = records[..usable].partition_point(|record| record.slot <= start);
            let slots = (start.0 + 1..).map(Slot);
            let records = records[first..usable].iter().zip(slots);
            records
                .map_while(|(record, slot)| record.bytes.as_ref().filter(|_| record.slot == slot))
        };
        let end = |start: Slot| Slot(start.0 + follow(start).count() as u64);
        let begins_at_applied = end(base) < applied;
        let start = if begins_at_applied { applied } else { base };
        let entries = follow(start).map(|bytes| decode("log entry", group, bytes));
        let last = records.last().map_or(base, |record| record.slot);
        let damaged_until = if last < applied {
            // The log's tail is missing, so its length is unknown.
            Some(Slot(u64::MAX))
        } else {
            (last > end(start) || hard.repair.is_some()).then_some(last)
        };
        Ok(Log { entries: entries.collect::<Result<_, _>>()?, begins_at_applied, damaged_until })
    }
}

/// Returns the operation that writes a log entry. This function does not copy a long command,
/// because the copy would delay the shard thread.
fn entry_op(group: GroupId, slot: Slot, entry: Entry) -> WriteOp {
    match entry.payload {
        Payload::Command(command) if command.len() >= LONG_BYTES => {
            // An encoded entry ends with the command length, followed by the command.
            let empty = Entry { payload: Payload::Command(Bytes::new()), ..entry };
            let mut head = codec::encode(&empty);
            head.pop();
            head.extend_from_slice(&codec::encode(&command.len())[1..]);
            WriteOp::PutLongLog { group, slot, head, command }
        }
        _ => WriteOp::PutLog { group, slot, bytes: codec::encode(&entry) },
    }
}

/// Converts a Paxos write to storage operations. Snapshot and seat writes are handled elsewhere.
pub fn log_ops(group: GroupId, write: paxos::Write, ops: &mut Vec<WriteOp>) {
    match write {
        paxos::Write::HardState(hard) => ops.push(hard_state_op(group, hard)),
        paxos::Write::Entry { slot, entry } => {
            ops.push(entry_op(group, slot, entry));
        }
        paxos::Write::Truncate(base) => {
            ops.push(WriteOp::TruncateLog { group, upto: base.position.slot });
            ops.push(put(BASE, group, &base));
        }
        paxos::Write::CutTail { after } => ops.push(WriteOp::CutLogTail { group, after }),
        paxos::Write::StageFirst(_)
        | paxos::Write::StageMore(_)
        | paxos::Write::Install { .. }
        | paxos::Write::Bury(_)
        | paxos::Write::Invited(..)
        | paxos::Write::Rebirth(..) => unreachable!("the group handles snapshots and seats"),
    }
}

/// Deletes a group's state, so that the replica can start over with a new seat (P9).
pub fn rebirth_ops(group: GroupId, identity: Identity, ops: &mut Vec<WriteOp>) {
    ops.push(WriteOp::DropTablet { group });
    ops.push(WriteOp::DropStage { group });
    ops.push(WriteOp::TruncateLog { group, upto: Slot(u64::MAX) });
    ops.extend(ALL.map(|kind| WriteOp::DropMeta { prefix: group_key(kind, group) }));
    ops.push(identity_op(group, identity));
}

/// Replaces the tablet and its meta records with the snapshot's. Removes the log up to the
/// snapshot, or all of it (P6).
pub fn install_ops(
    group: GroupId,
    base: &Base,
    keep_log: bool,
    replicated: &Replicated,
    ops: &mut Vec<WriteOp>,
) {
    let upto = if keep_log { base.position.slot } else { Slot(u64::MAX) };
    ops.push(WriteOp::TruncateLog { group, upto });
    ops.push(put(BASE, group, base));
    ops.push(put(CONFIGURATION, group, &(base.configured_at, &base.configuration)));
    ops.push(WriteOp::InstallStage { group });
    let tables = [PREPARED, STAMPS, STAGED, PORTION, OUTCOME, HOLDINGS, RETENTION];
    ops.extend(tables.map(|kind| WriteOp::DropMeta { prefix: group_key(kind, group) }));
    ops.extend(replicated.holdings.iter().map(|holdings| put(HOLDINGS, group, holdings)));
    ops.extend(replicated.retention.iter().map(|kept| put(RETENTION, group, kept)));
    ops.push(put(HORIZON, group, &replicated.horizon));
    let prepared = replicated.prepared.values().cloned().map(StateChange::Prepared);
    let stamps = replicated.stamps.iter();
    let stamps = stamps.map(|(txn, stamps)| StateChange::Stamps(*txn, stamps.clone()));
    let outcomes = replicated.outcomes.iter();
    let outcomes = outcomes.map(|(txn, record)| StateChange::Outcome(*txn, record.clone()));
    ops.extend(prepared.chain(stamps).chain(outcomes).map(|change| change_op(group, change)));
    ops.push(put(APPLIED, group, &Applied { position: base.position, at: replicated.applied_at }));
}

/// Converts the changes from one applied slot to storage operations, and records the slot.
pub fn apply_ops(
    group: GroupId,
    applied: Applied,
    mut changes: Vec<StateChange>,
    ops: &mut Vec<WriteOp>,
) {
    drop_superseded(&mut changes);
    ops.extend(changes.into_iter().map(|change| change_op(group, change)));
    ops.push(put(APPLIED, group, &applied));
}

/// Like [`apply_ops`], for any entry.
pub(crate) fn changed_ops(
    group: GroupId,
    applied: Applied,
    changed: Changed,
    ops: &mut Vec<WriteOp>,
) {
    match changed.staged {
        Some((txn, Some(staged))) => {
            staged_ops(group, txn, &staged, ops);
            ops.extend(changed.portion.map(|(at, of)| portion_op(group, txn, at, of.as_ref())));
        }
        Some((txn, None)) => {
            ops.push(WriteOp::DeleteMeta { key: txn_key(STAGED, group, txn) });
            ops.push(WriteOp::DropMeta { prefix: txn_key(PORTION, group, txn) });
        }
        None => {}
    }
    apply_ops(group, applied, changed.changes, ops);
}

/// Stores the record of an attempt, and those that it has of its portions.
pub(crate) fn staged_ops(group: GroupId, txn: TxnId, staged: &Staged, ops: &mut Vec<WriteOp>) {
    let key = txn_key(STAGED, group, txn);
    ops.push(WriteOp::PutMeta { key, value: codec::encode(&(txn, staged)) });
    ops.extend(staged.records().iter().map(|(at, of)| portion_op(group, txn, *at, Some(of))));
}

fn portion_op(group: GroupId, txn: TxnId, number: u32, record: Option<&PortionRecord>) -> WriteOp {
    let key = [&txn_key(PORTION, group, txn)[..], &number.to_be_bytes()].concat();
    match record {
        Some(record) => WriteOp::PutMeta { key, value: codec::encode(&(txn, number, record)) },
        None => WriteOp::DeleteMeta { key },
    }
}

/// The lowest timestamp of a commit that a tablet has only in part (Z10).
///
/// # Errors
/// The disk cannot be read.
pub fn unwritten_from(
    engine: &dyn Engine,
    group: GroupId,
) -> Result<Option<Timestamp>, StorageError> {
    Ok(staged(engine, group)?.values().filter_map(|staged| staged.committed).min())
}

/// The attempts that have portions in a tablet.
pub(crate) fn staged(
    from: &(impl Records + ?Sized),
    group: GroupId,
) -> Result<AllStaged, StorageError> {
    let records = from.records(&group_key(STAGED, group))?;
    let all = records.iter().map(|(_, value)| decode("record of portions", group, value));
    let mut all: AllStaged = all.collect::<Result<_, _>>()?;
    for (_, value) in from.records(&group_key(PORTION, group))? {
        let (txn, number, record) = decode("record of a portion", group, &value)?;
        all.entry(txn).or_default().add_record(number, record);
    }
    Ok(all)
}

/// A commit may write a key twice. The last write counts, and an engine takes only one.
fn drop_superseded(changes: &mut Vec<StateChange>) {
    fn version(change: &StateChange) -> Option<(&Key, Timestamp)> {
        let StateChange::Version { write, at } = change else { return None };
        Some((&write.key, *at))
    }
    if changes.iter().filter_map(version).is_sorted_by(|before, after| before < after) {
        return;
    }
    let mut later = BTreeSet::new();
    changes.reverse();
    changes
        .retain(|change| version(change).is_none_or(|(key, at)| later.insert((key.clone(), at))));
    changes.reverse();
}

/// The operation that records an applied configuration.
pub fn configuration_op(group: GroupId, at: Position, configuration: &Configuration) -> WriteOp {
    put(CONFIGURATION, group, &(at, configuration))
}

fn change_op(group: GroupId, change: StateChange) -> WriteOp {
    match change {
        StateChange::Version { write, at } => {
            WriteOp::PutVersion { group, key: write.key, at, value: write.value }
        }
        StateChange::Prepared(record) => WriteOp::PutMeta {
            key: txn_key(PREPARED, group, record.txn),
            value: codec::encode(&record),
        },
        StateChange::Settled(txn) => WriteOp::DeleteMeta { key: txn_key(PREPARED, group, txn) },
        StateChange::Stamps(txn, stamps) if stamps.is_empty() => {
            WriteOp::DeleteMeta { key: txn_key(STAMPS, group, txn) }
        }
        StateChange::Stamps(txn, stamps) => WriteOp::PutMeta {
            key: txn_key(STAMPS, group, txn),
            value: codec::encode(&(txn, stamps)),
        },
        StateChange::Outcome(txn, record) => WriteOp::PutMeta {
            key: txn_key(OUTCOME, group, txn),
            value: codec::encode(&(txn, record)),
        },
        StateChange::Forgotten(txn) => WriteOp::DeleteMeta { key: txn_key(OUTCOME, group, txn) },
        StateChange::Dropped(range) => WriteOp::DropRange { group, range },
        StateChange::Holdings(holdings) => put(HOLDINGS, group, &holdings),
        StateChange::Retention(retention) => put(RETENTION, group, &retention),
        StateChange::Horizon(horizon) => put(HORIZON, group, &horizon),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::{Durability, Memory};
    use paxos::{Config, Limits, Message, Output, Payload, Prepare, Replica};
    use proto::Ballot;
    use truetime::Interval;

    #[test]
    fn the_last_write_of_a_key_in_a_commit_counts() {
        let version = |(key, value): (&'static str, &'static str)| StateChange::Version {
            write: proto::keys::Write { key: key.into(), value: Some(value.into()) },
            at: Timestamp::from_micros(7),
        };
        let mut changes = [("a", "1"), ("a", "2"), ("b", "3"), ("a", "4")].map(version).to_vec();
        drop_superseded(&mut changes);
        assert_eq!(changes, [("b", "3"), ("a", "4")].map(version));
    }

    #[test]
    fn the_records_about_peers_keep_their_bytes() {
        let bytes = |text: &str| {
            let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).unwrap();
            Vec::from_iter((0..text.len()).step_by(2).map(byte))
        };
        let stored = include_str!("../../tests/levels/marks/peers.txt").lines().map(|line| {
            let (key, value) = line.split_once(' ').unwrap();
            WriteOp::PutMeta { key: bytes(key), value: bytes(value) }
        });
        let (stored, engine) = (Vec::from_iter(stored), Memory::default());
        engine.write(&stored, Durability::Synced).unwrap();
        let ((node, seen), witness) =
            (seen(&engine).unwrap()[0], witness(&engine).unwrap().unwrap());
        assert_eq!((node, witness), (NodeId(2), NodeId(3)));
        assert_eq!(stored, [seen_op(node, seen), witness_op(witness)]);
    }

    /// Recovers a log that ends at slot `last`, in which the given slots are damaged. Returns
    /// whether the usable log begins after the last applied slot, its length, and where the damage
    /// ends.
    fn read(
        last: u64,
        damaged: &[u64],
        base: u64,
        applied: u64,
        repair: Option<u64>,
    ) -> (bool, u64, Option<u64>) {
        let entry = Entry { ballot: Ballot::default(), payload: Payload::Noop };
        let record = |slot: u64| LogRecord {
            slot: Slot(slot),
            bytes: (!damaged.contains(&slot)).then(|| codec::encode(&entry)),
        };
        let records: Vec<LogRecord> = (base + 1..=last).map(record).collect();
        let repair = repair.map(|from| paxos::Repair {
            from: Slot(from),
            until: Slot(last),
            promised: Ballot::default(),
        });
        let hard = HardState { repair, ..HardState::default() };
        let log = Log::read(GroupId(1), &records, Slot(base), Slot(applied), hard).unwrap();
        (log.begins_at_applied, log.entries.len() as u64, log.damaged_until.map(|slot| slot.0))
    }

    #[test]
    fn damage_is_bridged_by_what_is_applied_and_else_reported() {
        assert_eq!(read(9, &[], 0, 5, None), (false, 9, None));
        assert_eq!(read(9, &[], 4, 5, None), (false, 5, None));
        assert_eq!(read(9, &[3], 0, 5, None), (true, 4, None));
        assert_eq!(read(9, &[1, 5], 0, 5, None), (true, 4, None));
        assert_eq!(read(5, &[5], 0, 5, None), (true, 0, None));
        assert_eq!(read(9, &[7], 0, 5, None), (false, 6, Some(9)));
        assert_eq!(read(9, &[9], 0, 5, None), (false, 8, Some(9)));
        assert_eq!(read(9, &[2, 7], 0, 5, None), (true, 1, Some(9)));
        assert_eq!(read(9, &[], 0, 5, Some(7)), (false, 6, Some(9)));
        assert_eq!(read(9, &[], 0, 5, Some(10)), (false, 9, Some(9)));
    }

    /// Recovers one of three replicas. Its log contains `slots`, and it has applied entries up to
    /// `applied`.
    fn replica(slots: &[u64], applied: u64) -> Replica {
        let engine = Memory::new();
        let group = GroupId(1);
        found(&engine, [group], &[1, 2, 3].map(NodeId)).unwrap();
        let entry = Entry { ballot: Ballot::default(), payload: Payload::Noop };
        let put =
            |slot: &u64| WriteOp::PutLog { group, slot: Slot(*slot), bytes: codec::encode(&entry) };
        let mut ops: Vec<WriteOp> = slots.iter().map(put).collect();
        let position = Position { ballot: entry.ballot, slot: Slot(applied) };
        apply_ops(group, Applied { position, at: Timestamp::MIN }, Vec::new(), &mut ops);
        engine.write(&ops, Durability::Synced).unwrap();
        let config = Config {
            node: NodeId(3),
            lease_ms: 500,
            heartbeat_ms: 100,
            election_jitter_ms: 100,
            seed: 1,
            limits: Limits::default(),
        };
        Replica::recover(config, recover(&engine, group).unwrap().stored.unwrap())
    }

    /// Whether the replica votes for a candidate whose log is as long as its own.
    fn votes(mut replica: Replica) -> bool {
        let ballot = Ballot { round: 1, node: NodeId(1) };
        let last = Position { ballot: Ballot::default(), slot: replica.slots().last };
        let prepare = Prepare { ballot, last, sent: Timestamp::MIN, released: None };
        let now = Interval::around_ns(1_000_000_000, 1_000);
        let mut out = Output::default();
        replica.step(now, (NodeId(1), Seat::FOUNDER), Message::Prepare(prepare), &mut out);
        out.send_after.iter().any(|(_, answer)| matches!(answer, Message::Promise { .. }))
    }

    /// P1: a replica that lacks log entries must not vote, because it may have acknowledged those
    /// entries.
    #[test]
    fn a_replica_whose_log_has_a_hole_does_not_vote_as_if_it_were_whole() {
        for (slots, applied, whole) in [
            (&[1, 2, 3, 4][..], 2, true),
            (&[1, 2, 3, 4], 4, true),
            // Slots are missing, but they are all applied, so the log does not need them.
            (&[1, 4, 5], 4, true),
            // Slots are missing, and not all of them are applied.
            (&[1, 2, 5], 2, false),
            (&[1, 2, 6, 7], 4, false),
            // The tail is missing, so the log length is unknown.
            (&[1, 2], 4, false),
            (&[], 4, false),
        ] {
            let replica = replica(slots, applied);
            assert_eq!(replica.is_in_repair(), !whole, "{slots:?}, applied {applied}");
            assert_eq!(votes(replica), whole, "{slots:?}, applied {applied}");
        }
    }

    #[test]
    fn a_long_entry_has_the_same_bytes_in_two_parts() {
        for length in [LONG_BYTES - 1, LONG_BYTES, 3 * LONG_BYTES] {
            let payload = Payload::Command(vec![7; length].into());
            let entry = Entry { ballot: Ballot { round: 300, node: NodeId(9) }, payload };
            let engine = Memory::new();
            let op = entry_op(GroupId(1), Slot(1), entry.clone());
            assert_eq!(matches!(op, WriteOp::PutLongLog { .. }), length >= LONG_BYTES);
            engine.write(&[op], Durability::Synced).unwrap();
            let records = engine.read_log(GroupId(1), Slot(1)).unwrap();
            assert!(records[0].bytes.as_ref() == Some(&codec::encode(&entry)), "{length} bytes");
        }
    }

    #[test]
    fn a_hole_that_no_other_replica_can_fill_is_refused() {
        let engine = Memory::new();
        let group = GroupId(1);
        found(&engine, [group], &[NodeId(1)]).unwrap();
        let bytes = codec::encode(&Entry { ballot: Ballot::default(), payload: Payload::Noop });
        let put = |slot| WriteOp::PutLog { group, slot: Slot(slot), bytes: bytes.clone() };
        engine.write(&[put(1), put(2)], Durability::Synced).unwrap();
        assert!(recover(&engine, group).is_ok());
        engine.write(&[put(4)], Durability::Synced).unwrap();
        let Err(StorageError::Corruption(what)) = recover(&engine, group) else { panic!() };
        assert!(what.contains("g1") && what.contains("backup"), "{what}");
    }
}
