//! The client side of read-write transactions: locking reads and buffered writes (X1).
//!
//! Reads take locks at the group leaders. Writes are buffered until the commit
//! ([`commit`](super::commit)), but are visible to the transaction's own reads (the *overlay*).

use super::batch::{Batches, KEYS_MAX, Values};
use super::cache::Cache;
use super::commit::{COMMIT_BYTES_MAX, Coordinator, size};
use super::isolation::{Isolated, View};
use super::notes::Notes;
use super::options::{Limits, TransactionOptions};
use super::ranges::{Plan, Source};
use super::read_only::unexpected;
use super::{Inner, Placement};
use futures::future::try_join_all;
use parking_lot::Mutex;
use proto::claim::{Claim, Columns, Need};
use proto::command::Handover;
use proto::keys::{Row, Span, Value};
use proto::operation::{Operation, Read, Selection, unsupported};
use proto::plant::{Fault, has_fault};
use proto::ranges::RangeRead;
use proto::request::{Age, Found, LockMode, ReadSet, ReplyBody};
use proto::{Ballot, Error, GroupId, Key, KeyRange, Page, TxnId, stamp};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;

/// The maximum number of clock readings during a rollback's wait. A rollback waits until the commit
/// timestamps of the rows that were read have passed.
const LOOKS_MAX: u32 = 4;
/// The maximum delay between clock readings while a rollback waits.
const LOOK_PAUSE_MAX: Duration = Duration::from_secs(1);

/// The rows of a longer page are not cached. A scan rarely returns to them by key.
const CACHED_PAGE_ROWS_MAX: usize = 64;

/// A read-write transaction. Cloning is cheap, and all clones refer to the same transaction.
/// Dropping the last clone without committing releases its locks.
#[derive(Clone)]
pub struct ReadWrite {
    pub(super) shared: Arc<Shared>,
    /// Reads through this handle see only the first `visible` writes of the transaction.
    visible: usize,
    /// The lock that reads through this handle take instead of their mode.
    need: Option<Need>,
    /// Whether reads through this handle see the snapshot, if the attempt has snapshot isolation.
    pub(super) is_viewing: bool,
}

pub(super) struct Shared {
    pub inner: Arc<Inner>,
    pub txn: TxnId,
    pub age: Age,
    pub options: TransactionOptions,
    pub limits: Limits,
    /// Whether this is the transaction's first attempt.
    pub is_first: bool,
    pub state: Mutex<State>,
    /// The batches that are still open to reads, keyed by group and claim.
    batches: Batches<(GroupId, Claim)>,
}

/// A buffered write.
#[derive(Default)]
pub(super) struct Buffered {
    /// The new value; `None` deletes the row.
    pub value: Option<Value>,
    /// The offsets at which the group fills in the commit timestamp (C3), as in
    /// [`Stamps`](proto::stamp::Stamps).
    pub places: Vec<u32>,
    /// Whether the key must have no row before the commit ([`ReadWrite::read_new`]).
    pub is_new: bool,
    /// The index of the entry in [`State::undo`] that this write has added.
    pub position: usize,
    /// The key's path, and the columns that differ from the stored row (X19). Without them, the
    /// commit locks the key exclusively.
    pub changed: Option<(u32, Columns)>,
}

impl Buffered {
    /// The range of values that `key` can take once the commit timestamp is filled in. `None` if
    /// the key has no valid stamp.
    fn unknown(&self, key: &Key) -> Option<KeyRange> {
        let Buffered { value, places, .. } = self;
        let is_open =
            stamp::is_in_key(places) && stamp::check_places(key, value.as_ref(), places).is_ok();
        match is_open.then(|| stamp::span(key, places, Timestamp::MIN)) {
            Some(Span::Range(range)) => Some(range),
            _ => None,
        }
    }
}

#[derive(Default)]
pub(super) struct State {
    /// The buffered writes, indexed by key.
    pub writes: BTreeMap<Key, Buffered>,
    /// The total size of the keys and values in `writes`, in bytes.
    pub written_bytes: usize,
    /// The undo log for savepoints. It lists every change to `writes`, oldest first, as the key and
    /// its previous entry.
    pub undo: Vec<(Key, Option<Buffered>)>,
    /// The ranges that the buffered stamped keys will fall into once the commit timestamp is filled
    /// in.
    unknown: BTreeSet<KeyRange>,
    /// The notes about the writes.
    pub notes: Notes,
    /// The stored rows that were read.
    pub cache: Cache,
    /// `None` unless the attempt has snapshot isolation.
    pub isolated: Option<Isolated>,
    /// The groups where locks are held, with the ballot under which they were taken (X3).
    pub locked: BTreeMap<GroupId, Ballot>,
    /// The groups that were asked for locks, including those that have not answered.
    pub asked: BTreeSet<GroupId>,
    /// Whether the client has started to commit or roll back. If so, no further operations are
    /// allowed.
    pub ended: bool,
    /// An exclusive upper bound on the commit timestamp, if any.
    pub before: Option<Timestamp>,
    /// The range moves that take effect with the commit, keyed by group (S3).
    pub handovers: BTreeMap<GroupId, Handover>,
    /// The commit's coordinator, or `None` until the commit begins.
    pub coordinator: Option<Coordinator>,
    /// Called when the outcome of the commit is known.
    pub when_settled: Option<Box<dyn FnOnce() + Send>>,
    /// Whether the attempt may assume that keys have no rows.
    pub assumes: bool,
    /// Whether the attempt has assumed that a key has no row.
    pub has_assumed: bool,
    /// Whether a read has failed with `Aborted`.
    is_aborted: bool,
    /// Whether the last locking read has failed for lack of time or of a clock bound.
    pub is_unanswered: bool,
    /// Why this attempt was aborted, as far as its requests have shown.
    pub abort: Option<Error>,
    /// The same for the attempt before.
    earlier_abort: Option<Error>,
    /// The newest commit timestamp that a read depended on, which is the highest `ahead` in any
    /// `ReplyBody::Read`. It may be in the future, because locks can be released to waiting
    /// transactions before the commit wait ends.
    seen: Timestamp,
}

impl State {
    /// Fails if the buffered writes do not fit into one commit.
    pub fn check_size(&self) -> Result<(), Error> {
        let bytes = self.written_bytes + self.notes.bytes;
        if bytes <= COMMIT_BYTES_MAX {
            return Ok(());
        }
        Err(Error::InvalidArgument(format!(
            "the transaction writes {bytes} bytes; one commit may write {COMMIT_BYTES_MAX}"
        )))
    }

    /// Sets or removes the buffered write for a key. Returns the previous one.
    fn replace(&mut self, key: &Key, write: Option<Buffered>) -> Option<Buffered> {
        let bytes = |write: &Option<Buffered>| write.as_ref().map_or(0, |of| size(key, &of.value));
        self.written_bytes += bytes(&write);
        let before = match write {
            Some(write) => self.writes.insert(key.clone(), write),
            None => self.writes.remove(key),
        };
        self.written_bytes -= bytes(&before);
        before
    }

    /// Buffers a write, replacing any earlier write to the same key.
    pub fn buffer(&mut self, key: Key, mut write: Buffered) {
        self.unknown.extend(write.unknown(&key));
        self.isolated.iter_mut().for_each(|isolated| isolated.note_write(&key));
        write.position = self.undo.len();
        if let Some(before) = self.writes.get(&key) {
            write.is_new |= before.is_new;
            if let Some((_, columns)) = &mut write.changed {
                *columns = *columns | before.changed.map_or(Columns::ALL, |(_, earlier)| earlier);
            }
        }
        let before = self.replace(&key, Some(write));
        self.undo.push((key, before));
    }

    /// Notes that the attempt has lost locks. Further reads ask the groups, which refuse them.
    /// Returns `error`.
    pub fn note_abort(&mut self, error: Error) -> Error {
        self.is_aborted = true;
        self.cache = Cache::default();
        self.abort.insert(error).clone()
    }

    /// Returns the write that a key had after the transaction's first `count` writes. `newest` is
    /// the write that the key has now.
    fn as_of<'s>(&'s self, newest: &'s Buffered, count: usize) -> Option<&'s Buffered> {
        let mut write = newest;
        while write.position >= count {
            write = self.undo.get(write.position)?.1.as_ref()?;
        }
        Some(write)
    }

    /// Whether the first `count` writes include a key that gets the commit timestamp, and may fall
    /// in `range`.
    fn has_unknown_in(&self, range: &KeyRange, count: usize) -> bool {
        let unknown = |(key, write)| self.as_of(write, count)?.unknown(key);
        self.unknown.iter().any(|keys| keys.overlaps(range))
            && self.writes.iter().filter_map(unknown).any(|keys| keys.overlaps(range))
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        let state = self.state.get_mut();
        if !state.ended {
            for group in &state.asked {
                self.inner.router.post(*group, Operation::Rollback { txn: self.txn });
            }
        }
    }
}

/// A position in a transaction's buffered writes; see [`ReadWrite::savepoint`].
#[derive(Clone, Copy, Debug)]
pub struct Savepoint(usize);

impl Inner {
    /// Partitions keys by group, keeping each key's index in the caller's list.
    pub(super) fn split_keys<'a>(
        &self,
        keys: impl Iterator<Item = (usize, &'a Key)>,
    ) -> BTreeMap<GroupId, (Vec<usize>, Vec<Key>)> {
        let mut by_group: BTreeMap<GroupId, (Vec<usize>, Vec<Key>)> = BTreeMap::new();
        for (index, key) in keys {
            let entry = by_group.entry(self.placement.group_of(key)).or_default();
            entry.0.push(index);
            entry.1.push(key.clone());
        }
        by_group
    }
}

impl ReadWrite {
    pub(super) fn new(
        inner: Arc<Inner>,
        age: Option<Age>,
        options: TransactionOptions,
        limits: Limits,
        now: Timestamp,
    ) -> ReadWrite {
        let txn = inner.next_txn();
        let is_first = age.is_none();
        let age = age.unwrap_or(Age { start: now, first: txn });
        let state = Mutex::default();
        let batches = Batches::default();
        let shared = Shared { inner, txn, age, options, limits, is_first, state, batches };
        ReadWrite { shared: Arc::new(shared), visible: usize::MAX, need: None, is_viewing: false }
    }

    /// Begins a new attempt at this aborted transaction, with a new id but the same age (X2),
    /// options and deadline. Keeping the age gives it priority over all transactions that began
    /// later, so it eventually succeeds.
    #[must_use]
    pub fn again(&self) -> ReadWrite {
        let Shared { inner, age, options, limits, .. } = &*self.shared;
        let next = ReadWrite::new(inner.clone(), Some(*age), *options, *limits, age.start);
        next.shared.state.lock().earlier_abort = self.shared.state.lock().abort.clone();
        next
    }

    /// The error with which a read or the commit of the attempt before was aborted, if any.
    #[doc(hidden)]
    pub fn earlier_abort(&self) -> Option<Error> {
        self.shared.state.lock().earlier_abort.clone()
    }

    /// The id of this attempt.
    pub fn id(&self) -> TxnId {
        self.shared.txn
    }

    /// The transaction's age, which carries over to the next attempt (X2).
    pub fn age(&self) -> Age {
        self.shared.age
    }

    /// The transaction's deadline, if any.
    pub fn deadline(&self) -> Option<Timestamp> {
        self.shared.limits.deadline
    }

    /// The number of writes that reads through this handle see.
    #[doc(hidden)]
    pub fn visible_writes(&self) -> usize {
        self.visible.min(self.shared.state.lock().undo.len())
    }

    /// Returns a handle to the same transaction whose reads see only its first `count` writes.
    #[doc(hidden)]
    #[must_use]
    pub fn as_of(&self, count: usize) -> ReadWrite {
        ReadWrite { visible: count.min(self.visible_writes()), ..self.clone() }
    }

    /// Returns a handle to the same transaction whose reads take this lock, whatever mode they name.
    /// They return whole rows of all paths, but the caller may use only what the claim reads (X18).
    #[doc(hidden)]
    #[must_use]
    pub fn claiming(&self, need: impl Into<Need>) -> ReadWrite {
        ReadWrite { need: Some(need.into()), ..self.clone() }
    }

    /// Returns a handle to the same transaction for the reads of a query. With
    /// [snapshot isolation](Self::isolate), they see the snapshot.
    #[doc(hidden)]
    #[must_use]
    pub fn viewing(self) -> ReadWrite {
        ReadWrite { is_viewing: true, ..self }
    }

    /// The opposite of [`viewing`](Self::viewing).
    pub(super) fn locking(&self) -> ReadWrite {
        ReadWrite { is_viewing: false, ..self.clone() }
    }

    pub(super) fn need(&self, mode: LockMode) -> Need {
        self.need.unwrap_or(Claim::from(mode).into())
    }

    /// Reads a key under a shared lock. Returns `None` if it has no value.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    pub async fn get(&self, key: &Key) -> Result<Option<Value>, Error> {
        let mut values = self.get_many(std::slice::from_ref(key), LockMode::Shared).await?;
        Ok(values.pop().flatten())
    }

    /// Reads keys and returns their values in the same order, including the transaction's own
    /// writes. Concurrent reads are batched into one message per group, with up to 1,024 keys each.
    /// A key that the transaction has already read and locked needs no message.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    pub async fn get_many(
        &self,
        keys: &[Key],
        mode: LockMode,
    ) -> Result<Vec<Option<Value>>, Error> {
        let shared = &self.shared;
        shared.inner.follow(shared.limits, || self.get_where_known(keys, mode)).await
    }

    async fn get_where_known(
        &self,
        keys: &[Key],
        mode: LockMode,
    ) -> Result<Vec<Option<Value>>, Error> {
        let mut found: Vec<Option<Value>> = vec![None; keys.len()];
        let mut missing = Vec::new();
        let need = self.need(mode);
        let view = &self.view(mode)?;
        // After the deadline, a read must fail.
        let may_repeat =
            matches!(view, View::Newest) && (self.deadline().is_none() || !self.is_late());
        {
            let state = self.open_state()?;
            let cache = may_repeat.then_some(&state.cache);
            for (index, key) in keys.iter().enumerate() {
                let own = state.writes.get(key).and_then(|own| state.as_of(own, self.visible));
                let cached = || cache?.get(key, &need);
                let own =
                    own.filter(|_| !has_fault(Fault::PrefetchHidesOwnWrite) || cached().is_none());
                match own.map(|own| &own.value).or_else(cached) {
                    Some(value) => found[index] = value.clone(),
                    None => missing.push((index, key)),
                }
            }
        }
        let by_group = self.shared.inner.split_keys(missing.into_iter());
        let messages = by_group.iter().flat_map(|(group, (places, keys))| {
            let parts = places.chunks(KEYS_MAX).zip(keys.chunks(KEYS_MAX));
            parts.map(|(places, keys)| (*group, places, keys.to_vec()))
        });
        let calls = messages.map(|(group, places, keys)| async move {
            Ok::<_, Error>((places, self.stored_values(group, keys, mode, view).await?))
        });
        for (places, values) in try_join_all(calls).await? {
            for (index, value) in places.iter().zip(values) {
                found[*index] = value;
            }
        }
        Ok(found)
    }

    /// Reads keys of one group, without the transaction's own writes.
    async fn stored_values(
        &self,
        group: GroupId,
        keys: Vec<Key>,
        mode: LockMode,
        view: &View,
    ) -> Result<Vec<Option<Value>>, Error> {
        let verify = match view {
            View::Newest => None,
            View::Snapshot(snapshot) => return Box::pin(snapshot.get_many(&keys)).await,
            View::Unchanged(snapshot) => Some((snapshot, keys.clone())),
        };
        let txn = self.clone();
        let send = move |keys| async move { txn.read_keys(group, mode, keys).await };
        let values = self.shared.batches.read((group, self.need(mode).claim), keys, send).await?;
        if let Some((snapshot, keys)) = verify {
            Box::pin(self.verify_keys(snapshot, keys, &values)).await?;
        }
        Ok(values.into_iter().map(|found| found.map(|(_, value)| value)).collect())
    }

    async fn read_keys(
        &self,
        group: GroupId,
        mode: LockMode,
        keys: Vec<Key>,
    ) -> Result<Values, Error> {
        let claim = self.need(mode).claim;
        let cached: Vec<(Key, Claim)> = {
            let cache = &self.shared.state.lock().cache;
            keys.iter().map(|key| (key.clone(), cache.claim_after(key, claim))).collect()
        };
        let values = match self.read(group, mode, ReadSet::Keys(keys)).await? {
            ReplyBody::Read { found: Found::Values(values), .. } => values,
            other => return Err(unexpected(&other)),
        };
        let cache = &mut self.shared.state.lock().cache;
        for ((key, claim), found) in cached.into_iter().zip(&values) {
            cache.put(key, claim, found.as_ref().map(|(_, value)| value.clone()));
        }
        Ok(values)
    }

    /// Whether a second read of a key needs no request (X28).
    #[doc(hidden)]
    pub fn keeps_rows(&self) -> bool {
        let state = self.shared.state.lock();
        state.isolated.is_none() && state.cache.has_room()
    }

    /// Splits a range by group.
    pub fn pieces_of(&self, range: &KeyRange) -> Vec<(GroupId, KeyRange)> {
        self.shared.inner.placement.pieces_of(range)
    }

    /// Reads one page of a range that `group` holds, in key order, including the transaction's own
    /// writes. If the keys have moved, the read goes to their new group. Locks the whole range,
    /// including keys that do not exist (X1). To get the next page, set `start = page.resume`.
    ///
    /// For rows that the transaction itself has written, `written` is [`Timestamp::MAX`].
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried. Returns `FailedPrecondition` if
    /// the transaction has written keys that will contain the commit timestamp and may fall in this
    /// range.
    pub async fn scan_page(
        &self,
        group: GroupId,
        range: &KeyRange,
        max_rows: u32,
        mode: LockMode,
    ) -> Result<Page, Error> {
        let shared = &self.shared;
        self.check_known(std::slice::from_ref(range))?;
        let ask = || async move {
            let (group, part) = shared.inner.placement.first_of(group, range);
            let page = Locking { txn: self, mode }.plain(group, &part, max_rows).await?;
            let end = page.resume.clone().unwrap_or_else(|| part.end.clone());
            let covered = KeyRange { start: part.start.clone(), end };
            if let View::Unchanged(snapshot) = self.view(mode)? {
                Box::pin(self.verify_ranges(&snapshot, std::slice::from_ref(&covered), mode))
                    .await?;
            }
            let page = self.overlay(group, page, &covered, max_rows);
            let rest = (part.end != range.end).then_some(part.end);
            Ok(Page { resume: page.resume.or(rest), ..page })
        };
        shared.inner.follow(shared.limits, ask).await
    }

    /// Reads the first or the last rows of a list of ranges (R7, R8), including the transaction's
    /// own writes. The page may be short or empty. [`RangeRead::rest`] returns the ranges for the
    /// next page. All keys that the page covers are locked, including those without a row.
    ///
    /// # Errors
    /// The same as for [`scan_page`](Self::scan_page), and `InvalidArgument` if the read is not
    /// valid.
    #[doc(hidden)]
    pub async fn read_ranges(&self, read: &RangeRead, mode: LockMode) -> Result<Page, Error> {
        let shared = &self.shared;
        self.check_known(&read.ranges)?;
        let ask = || async move {
            let plan = Plan::new(shared.inner.placement.as_ref(), read)?;
            plan.run(&Locking { txn: self, mode }, read).await
        };
        let page = shared.inner.follow(shared.limits, ask).await?;
        if let View::Unchanged(snapshot) = self.view(mode)? {
            let covered = read.covered(page.resume.as_ref());
            Box::pin(self.verify_ranges(&snapshot, &covered, mode)).await?;
        }
        Ok(page)
    }

    /// Locks a range in all groups that hold it, without reading rows.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    #[doc(hidden)]
    pub async fn lock(&self, range: &KeyRange, mode: LockMode) -> Result<(), Error> {
        if let View::Snapshot(_) = self.view(mode)? {
            return Ok(());
        }
        let shared = &self.shared;
        let lock = |(group, range)| self.read(group, mode, ReadSet::Range { range, max_rows: 0 });
        let ask = || try_join_all(self.pieces_of(range).into_iter().map(lock));
        shared.inner.follow(shared.limits, ask).await.map(drop)
    }

    /// Fails if a buffered key gets the commit timestamp, and may then fall in one of the ranges.
    fn check_known(&self, ranges: &[KeyRange]) -> Result<(), Error> {
        let state = self.shared.state.lock();
        if ranges.iter().any(|range| state.has_unknown_in(range, self.visible)) {
            let what = "the transaction has written rows whose keys get its commit timestamp; such \
                        rows cannot be read before the commit";
            return Err(Error::FailedPrecondition(what.into()));
        }
        Ok(())
    }

    /// Locks a range that one group holds, waiting no longer than `within`.
    ///
    /// # Errors
    /// Returns `DeadlineExceeded` if other transactions hold locks in the range, and `Aborted` if
    /// the whole transaction must be retried.
    pub(super) async fn lock_range(
        &self,
        group: GroupId,
        range: &KeyRange,
        within: Duration,
    ) -> Result<(), Error> {
        let limits = self.shared.limits.at_most(within);
        let ask = || async move {
            let read_set = ReadSet::Range { range: range.clone(), max_rows: 0 };
            self.call(group, LockMode::Exclusive, read_set.into(), limits).await.map(drop)
        };
        self.shared.inner.follow(limits, ask).await
    }

    /// Reads all rows in a range in key order, across all groups, including the transaction's own
    /// writes. Takes the same locks as [`scan_page`](Self::scan_page). Intended for small ranges.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    pub async fn scan_all(&self, range: &KeyRange, mode: LockMode) -> Result<Vec<Row>, Error> {
        let mut rows = Vec::new();
        for (group, piece) in self.pieces_of(range) {
            let mut rest = Some(piece.clone());
            while let Some(part) = rest.take() {
                let page = self.scan_page(group, &part, u32::MAX, mode).await?;
                rows.extend(page.rows);
                rest = page.resume.map(|start| KeyRange { start, end: piece.end.clone() });
            }
        }
        rows.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(rows)
    }

    /// Applies the transaction's own writes and deletions to a page, and limits it to `max_rows`.
    fn overlay(&self, group: GroupId, page: Page, covered: &KeyRange, max_rows: u32) -> Page {
        let state = self.shared.state.lock();
        let mut page = page.overlaid(self.own_writes(&state, group, covered));
        let max = usize::try_from(max_rows).unwrap_or(usize::MAX);
        if let Some(beyond) = page.rows.get(max) {
            page.resume = Some(Key::copy_from_slice(beyond.key));
            page.rows.truncate(max);
        }
        page
    }

    /// Iterates over the visible writes to a group's keys in a range, in ascending order.
    fn own_writes<'s>(
        &'s self,
        state: &'s State,
        group: GroupId,
        range: &KeyRange,
    ) -> impl DoubleEndedIterator<Item = (&'s Key, &'s Option<Value>, Timestamp)> + use<'s> {
        let placement: &dyn Placement = self.shared.inner.placement.as_ref();
        let start = Bound::Included(&range.start);
        let end = if range.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(&range.end) };
        let writes = (!range.is_empty()).then(|| state.writes.range::<Key, _>((start, end)));
        writes
            .into_iter()
            .flatten()
            .filter(move |(key, _)| placement.answers_for(group, key))
            .filter_map(|(key, write)| Some((key, state.as_of(write, self.visible)?)))
            .map(|(key, write)| (key, &write.value, Timestamp::MAX))
    }

    /// Buffers a write.
    pub fn put(&self, key: Key, value: Value) {
        self.put_stamped(key, value, Vec::new());
    }

    /// Buffers a write whose value will contain the commit timestamp (C3). Each entry in `places`
    /// is the offset of 8 bytes that are overwritten with the timestamp, as a little-endian i64 in
    /// microseconds. Until the commit, the transaction reads these bytes as they are in `value`.
    ///
    /// The universe must be at level 3 or higher. [`commit`](Self::commit) checks that the offsets
    /// are ascending and do not overlap, and that there are at most
    /// [`PLACES_MAX`](proto::stamp::PLACES_MAX) of them.
    ///
    /// An offset with [`IN_KEY`](proto::stamp::IN_KEY) added refers to the key instead, and needs
    /// level 4. Until the commit, the transaction cannot scan a range that may contain the final
    /// key.
    pub fn put_stamped(&self, key: Key, value: Value, places: Vec<u32>) {
        let write = Buffered { value: Some(value), places, ..Buffered::default() };
        self.shared.state.lock().buffer(key, write);
    }

    /// Buffers a write or a deletion that changes only these columns of a row of `path` (X19).
    /// `places` are as for [`put_stamped`](Self::put_stamped).
    #[doc(hidden)]
    pub fn change(
        &self,
        key: Key,
        value: Option<Value>,
        places: Vec<u32>,
        path: u32,
        columns: Columns,
    ) {
        let write =
            Buffered { value, places, changed: Some((path, columns)), ..Buffered::default() };
        self.shared.state.lock().buffer(key, write);
    }

    /// Buffers a deletion.
    pub fn delete(&self, key: Key) {
        self.shared.state.lock().buffer(key, Buffered::default());
    }

    /// Returns the value that the transaction has buffered for a key, or `None` if it has not
    /// written the key or has deleted it.
    pub fn written(&self, key: &Key) -> Option<Value> {
        self.shared.state.lock().writes.get(key)?.value.clone()
    }

    /// Whether any buffered key will contain the commit timestamp.
    pub fn has_unknown_keys(&self) -> bool {
        !self.shared.state.lock().unknown.is_empty()
    }

    /// The total size of the buffered keys and values, in bytes.
    pub fn written_bytes(&self) -> usize {
        self.shared.state.lock().written_bytes
    }

    /// Checks the size of the buffered writes, as [`commit`](Self::commit) does.
    ///
    /// # Errors
    /// `InvalidArgument` if they exceed [`COMMIT_BYTES_MAX`].
    #[doc(hidden)]
    pub fn check_size(&self) -> Result<(), Error> {
        self.shared.state.lock().check_size()
    }

    /// Makes the commit abort unless its timestamp is below `before`. Use this for data that no
    /// lock protects, such as the schema, which is known to be valid only up to some timestamp
    /// (S1). Only the last call before [`commit`](Self::commit) takes effect.
    pub fn commit_before(&self, before: Timestamp) {
        self.shared.state.lock().before = Some(before);
    }

    /// Calls `on_settled` once the outcome of the next commit is known. If the commit fails with
    /// `OutcomeUnknown` or its future is dropped, `on_settled` is dropped without being called.
    pub fn when_settled(&self, on_settled: Box<dyn FnOnce() + Send>) {
        self.shared.state.lock().when_settled = Some(on_settled);
    }

    /// The timestamp that must pass before the client acts on what it has read (X8). After
    /// `lock_range`, it is at or above every earlier commit timestamp in that group.
    pub(super) fn newest_seen(&self) -> Timestamp {
        self.shared.state.lock().seen
    }

    /// Moves a range into or out of the group when the transaction commits (S3).
    pub(super) fn hand_over(&self, group: GroupId, handover: Handover) {
        self.shared.state.lock().handovers.insert(group, handover);
    }

    /// Whether a read has failed with `Aborted`.
    #[doc(hidden)]
    pub fn is_aborted(&self) -> bool {
        self.shared.state.lock().is_aborted
    }

    /// Marks the current position in the buffered writes, for [`rollback_to`](Self::rollback_to).
    pub fn savepoint(&self) -> Savepoint {
        Savepoint(self.shared.state.lock().undo.len())
    }

    /// Discards the writes buffered since the savepoint. Locks are kept.
    pub fn rollback_to(&self, savepoint: Savepoint) {
        let mut state = self.shared.state.lock();
        state.notes.roll_back(savepoint.0);
        while state.undo.len() > savepoint.0 {
            let Some((key, mut before)) = state.undo.pop() else { break };
            if has_fault(Fault::UndoLosesColumns)
                && let Some(Buffered { changed: Some((_, columns)), .. }) = &mut before
            {
                *columns = Columns::NONE;
            }
            state.replace(&key, before);
        }
        if !state.unknown.is_empty() {
            let left = state.writes.iter().filter_map(|(key, write)| write.unknown(key));
            state.unknown = left.collect();
        }
    }

    /// Releases the locks and discards the buffered writes.
    ///
    /// Returns once the commit timestamps of all rows read have certainly passed (X8), usually
    /// after a few ε. The caller may then report those rows. Without a clock bound, the call
    /// returns after a few seconds. The locks are released before the wait.
    pub async fn rollback(&self) {
        if self.shared.state.lock().ended {
            return;
        }
        self.release();
        self.wait_out().await;
    }

    /// Releases the locks immediately, without waiting for the commit timestamps of the rows read
    /// to pass.
    pub(super) fn release(&self) {
        let asked = {
            let mut state = self.shared.state.lock();
            if std::mem::replace(&mut state.ended, true) {
                return;
            }
            std::mem::take(&mut state.asked)
        };
        for group in asked {
            self.shared.inner.router.post(group, Operation::Rollback { txn: self.shared.txn });
        }
    }

    async fn wait_out(&self) {
        let seen = self.shared.state.lock().seen;
        let clock = &self.shared.inner.clock;
        for _ in 0..LOOKS_MAX {
            let pause = match clock.now() {
                Ok(now) if now.after(seen) => return,
                Ok(now) => seen.next().since(now.earliest()).max(Duration::from_micros(1)),
                Err(_) => LOOK_PAUSE_MAX,
            };
            clock.sleep(pause.min(LOOK_PAUSE_MAX)).await;
        }
    }

    async fn read(
        &self,
        group: GroupId,
        mode: LockMode,
        read_set: ReadSet,
    ) -> Result<ReplyBody, Error> {
        let body = self.call(group, mode, read_set.into(), self.shared.limits).await?;
        body.ok_or_else(unsupported)
    }

    /// Sends a locking read. Returns `None` if the server is too old for a required term.
    async fn call(
        &self,
        group: GroupId,
        mode: LockMode,
        what: Selection,
        limits: Limits,
    ) -> Result<Option<ReplyBody>, Error> {
        let held = {
            let mut state = self.open_state()?;
            state.asked.insert(group);
            state.locked.get(&group).copied()
        };
        let Shared { inner, txn, age, .. } = &*self.shared;
        let claim = self.need(mode).claim;
        let read = Read { txn: *txn, age: *age, holds_locks: held.is_some(), claim, what };
        let answer = inner.router.call_within(group, Operation::Read(read), held, limits).await;
        let mut state = self.shared.state.lock();
        state.is_unanswered =
            matches!(answer, Err(Error::DeadlineExceeded(_) | Error::ClockUnavailable { .. }));
        let answer = answer
            .map_err(|error| if error.is_aborted() { state.note_abort(error) } else { error });
        let Some(reply) = answer? else { return Ok(None) };
        if let ReplyBody::Read { ahead, .. } = &reply.body {
            state.seen = state.seen.max(*ahead);
        }
        let first = *state.locked.entry(group).or_insert(reply.ballot);
        if first != reply.ballot {
            // X3: the group's leader changed between two reads, so the first read's locks are gone.
            return Err(state.note_abort(Error::aborted(format!("{group} changed its leader"))));
        }
        Ok(Some(reply.body))
    }

    pub(super) fn open_state(&self) -> Result<parking_lot::MutexGuard<'_, State>, Error> {
        let state = self.shared.state.lock();
        if state.ended {
            return Err(Error::FailedPrecondition("the transaction has ended".into()));
        }
        Ok(state)
    }
}

/// A transaction that reads ranges under locks of one mode, or from its snapshot.
struct Locking<'t> {
    txn: &'t ReadWrite,
    mode: LockMode,
}

impl Source for Locking<'_> {
    async fn stored(&self, group: GroupId, what: Selection) -> Result<Option<Page>, Error> {
        if let View::Snapshot(snapshot) | View::Unchanged(snapshot) = self.txn.view(self.mode)? {
            let unlocked = match what {
                Selection::Ranges(read) => {
                    Selection::ranges(RangeRead { locks_page: false, ..read })
                }
                plain @ Selection::Plain(_) => Some(plain),
            };
            let Some(what) = unlocked else { return Ok(Some(Page::default())) };
            return Box::pin(snapshot.stored(group, what)).await;
        }
        match self.txn.call(group, self.mode, what, self.txn.shared.limits).await? {
            None => Ok(None),
            Some(ReplyBody::Read { found: Found::Page(page), .. }) => {
                let Need { claim, is_change } = self.txn.need(self.mode);
                if !is_change && page.rows.len() <= CACHED_PAGE_ROWS_MAX {
                    let cache = &mut self.txn.shared.state.lock().cache;
                    for Row { key, value, .. } in page.rows.iter().map(|row| row.to_row()) {
                        cache.put(key, claim, Some(value));
                    }
                }
                Ok(Some(page))
            }
            Some(other) => Err(unexpected(&other)),
        }
    }

    fn with_own_writes(&self, group: GroupId, read: &RangeRead, page: Page) -> Page {
        let state = self.txn.shared.state.lock();
        let covered = read.of(read.covered(page.resume.as_ref()));
        let own = covered.in_order().flat_map(|range| {
            let mut own = self.txn.own_writes(&state, group, range);
            std::iter::from_fn(move || if read.is_backward { own.next_back() } else { own.next() })
        });
        // Stop after one row more than the page can take, so that a short page costs little even
        // if the transaction has written much. `finish` drops everything behind the last row.
        let mut rows = 0;
        let own = own.take_while(|(_, value, _)| {
            let has_room = rows <= u64::from(read.rows);
            rows += u64::from(value.is_some());
            has_room
        });
        read.finish(read.overlaid(page, own))
    }
}
