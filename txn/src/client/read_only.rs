//! Read-only transactions, which read all groups at one timestamp without locks (R3, R4, R6).
//!
//! | bound | timestamp of the reads |
//! |---|---|
//! | strong | the client's `now().latest`: above all acknowledged commits, in every group (R3) |
//! | exact timestamp, exact staleness | as given |
//! | bounded staleness, session | open: fixed by the first read, as recent as possible |
//!
//! An *open* bound allows several timestamps, and the first read picks one of them. A single-group
//! read asks the nearest replica for its newest data, in one message. A multi-group read first asks
//! each group for its safe time, in parallel, and uses the lowest one, or the bound if that is
//! newer. Every later read uses exactly that timestamp, at any replica. A strong read is sent to
//! the leader first, because a follower would have to ask the leader about such a recent timestamp
//! (R2).
//!
//! One optimisation from the paper is omitted: a strong single-group read may use the group's last
//! commit timestamp if nothing is prepared there. That saves a wait of at most ε. But at its first
//! read, a client does not know whether the transaction will stay in one group. Also, a replica
//! cannot tell the client that nothing is prepared.

use super::batch::{Batches, KEYS_MAX, Values, counted};
use super::followers::Followers;
use super::options::{Limits, TransactionOptions};
use super::private::Seen;
use super::ranges::{Plan, Source};
use super::{Direction, Inner, SessionToken, Trips};
use crate::direct::Sought;
use crate::plants;
use futures::future::BoxFuture;
use futures::future::try_join_all;
use proto::keys::Versions;
use proto::keys::{Row, Value};
use proto::operation::{Operation, Selection};
use proto::plant::has_fault;
use proto::ranges::RangeRead;
use proto::request::{Found, ReadAt, ReadSet, Reply, ReplyBody};
use proto::{Error, GroupId, Key, KeyRange, Page};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use truetime::{Interval, Timestamp};

/// How far a read's timestamp or a session token may be ahead of this client's clock. A strong read
/// takes `latest` of its own client, which other clients have not reached yet. A read at such a
/// timestamp waits (R5).
const AHEAD_US_MAX: u64 = 1_000_000;

/// How fresh the data returned by a read must be (R4).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimestampBound {
    /// Includes every commit that was acknowledged before the transaction began.
    Strong,
    /// Reads at exactly this timestamp.
    ReadTimestamp(Timestamp),
    /// Reads at a timestamp exactly this far in the past.
    ExactStaleness(Duration),
    /// Reads the most recent data available without waiting, but nothing staler than this duration.
    MaxStaleness(Duration),
    /// Reads the most recent data available without waiting, at this timestamp or later.
    MinReadTimestamp(Timestamp),
    /// Reads the most recent data available without waiting, but always includes everything that
    /// the session has read or written.
    Session(SessionToken),
}

/// A read-only transaction. Cloning is cheap, and all clones read at the same timestamp. The
/// transaction does not need to be closed.
#[derive(Clone)]
pub struct Snapshot {
    shared: Arc<Shared>,
    /// Whether reads through this handle wait for others that may share their request.
    gathers: bool,
}

struct Shared {
    inner: Arc<Inner>,
    limits: Limits,
    /// Whether the bound is strong. Followers must then first ask the leader about the timestamp.
    is_strong: bool,
    /// The oldest timestamp that the bound allows.
    at_least: Timestamp,
    /// The timestamp used for all reads, once it is fixed.
    at: OnceLock<Timestamp>,
    /// The lock that a read holds while it determines the timestamp.
    turn: futures::lock::Mutex<()>,
    batches: Batches<GroupId>,
    /// The replicas that the caller has chosen.
    direction: OnceLock<Box<Direction>>,
    trips: OnceLock<Arc<Trips>>,
    followers: OnceLock<Box<Followers>>,
    private: OnceLock<Box<Seen>>,
}

/// For each group, the keys to read there and the index of each key in the caller's list.
type Parts = BTreeMap<GroupId, (Vec<usize>, Vec<Key>)>;

impl Snapshot {
    pub(super) fn choose(
        inner: Arc<Inner>,
        bound: TimestampBound,
        options: &TransactionOptions,
    ) -> Result<Snapshot, Error> {
        let now = inner.clock.now()?;
        let limits = inner.router.limits().with(options, now);
        let retention = inner.config.retention;
        let (at_least, is_open) = bound.oldest(now, retention)?;
        let at = OnceLock::new();
        if !is_open {
            let _ = at.set(at_least); // this cannot fail, because `at` is empty
        }
        let shared = Shared {
            inner,
            limits,
            is_strong: bound == TimestampBound::Strong,
            at_least,
            at,
            turn: futures::lock::Mutex::new(()),
            batches: Batches::default(),
            direction: OnceLock::new(),
            trips: OnceLock::new(),
            followers: OnceLock::new(),
            private: OnceLock::new(),
        };
        Ok(Snapshot { shared: Arc::new(shared), gathers: true })
    }

    /// The timestamp used for all reads. Until the first read fixes an open bound, this is the
    /// oldest timestamp allowed; see [`fixed`](Self::fixed) and [`settle`](Self::settle).
    pub fn timestamp(&self) -> Timestamp {
        self.fixed().unwrap_or(self.shared.at_least)
    }

    /// Chooses the replicas for all further reads (R16). Only the first call has an effect.
    pub fn direct(&self, direction: Direction) {
        self.shared.direction.get_or_init(|| Box::new(direction));
    }

    /// Announces reads of these ranges (R17). Only the first call that finds followers has an effect.
    pub fn expect(&self, ranges: impl Iterator<Item = KeyRange>) {
        let Shared { inner, is_strong, at_least, followers, .. } = &*self.shared;
        if *is_strong && let Some(found) = Followers::find(inner, ranges, *at_least) {
            followers.get_or_init(|| Box::new(found));
        }
    }

    /// Counts the later requests, and returns their counter. Only the first call sets it.
    pub fn count_trips(&self, trips: Arc<Trips>) -> Arc<Trips> {
        self.shared.trips.get_or_init(|| trips).clone()
    }

    /// The timestamp used for all reads, if it is fixed.
    pub fn fixed(&self) -> Option<Timestamp> {
        self.shared.at.get().copied()
    }

    /// Fixes the timestamp now, for reads of any key. With an open bound, this asks the nearest
    /// replica of every group. Use it when the timestamp is needed before the first read.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub async fn settle(&self) -> Result<Timestamp, Error> {
        if let Some(at) = self.fixed() {
            return Ok(at);
        }
        let all = KeyRange::all();
        // Ask each group once, even if it holds several ranges.
        let groups: BTreeSet<GroupId> =
            self.pieces_of(&all).into_iter().map(|(group, _)| group).collect();
        let read_set = ReadSet::Range { range: all, max_rows: 0 };
        self.fix(groups.into_iter().map(|group| (group, read_set.clone())).collect()).await
    }

    /// Reads a key. Returns `None` if it has no value.
    ///
    /// # Errors
    /// Returns `SnapshotTooOld` if the timestamp is before the horizon, and transient errors once
    /// retries are exhausted.
    pub async fn get(&self, key: &Key) -> Result<Option<Value>, Error> {
        let mut values = self.get_many(std::slice::from_ref(key)).await?;
        Ok(values.pop().flatten())
    }

    /// Reads keys and returns their values in the same order. Concurrent reads are batched into one
    /// message per group, with up to 1,024 keys each.
    ///
    /// # Errors
    /// The same as for [`get`](Self::get).
    pub async fn get_many(&self, keys: &[Key]) -> Result<Vec<Option<Value>>, Error> {
        let shared = &self.shared;
        if let Some(Found::Values(values)) = self.try_read(Sought::Keys(keys)) {
            return Ok(values.into_iter().map(|found| found.map(|(_, value)| value)).collect());
        }
        shared.inner.follow(shared.limits, || self.get_where_known(keys)).await
    }

    pub(super) fn private_slot(&self) -> &OnceLock<Box<Seen>> {
        &self.shared.private
    }

    fn try_read(&self, what: Sought<'_>) -> Option<Found> {
        let Shared { inner, limits, direction, trips, private, .. } = &*self.shared;
        if direction.get().is_some()
            || private.get().is_some()
            || trips.get().is_some()
            || limits.deadline.is_some() && limits.is_over(inner.clock.now().ok()?)
        {
            return None;
        }
        inner.router.try_read(self.fixed()?, what)
    }

    /// Returns a handle to the same snapshot for reads that no other read can join.
    #[must_use]
    pub fn alone(mut self) -> Snapshot {
        self.gathers = false;
        self
    }

    fn get_where_known<'a>(
        &'a self,
        keys: &'a [Key],
    ) -> BoxFuture<'a, Result<Vec<Option<Value>>, Error>> {
        Box::pin(async move {
            let (mut found, private) = (vec![None; keys.len()], self.shared.private.get());
            let stored = keys.iter().enumerate().filter(|(index, key)| {
                let own = private.and_then(|private| private.get(key));
                own.map(|value| found[*index] = value).is_none()
            });
            let by_group = self.shared.inner.split_keys(stored);
            let parts = match self.fixed() {
                Some(at) => self.read_keys(at, &by_group).await?,
                None => self.read_first(&by_group).await?,
            };
            for (places, values) in parts {
                for (index, value) in places.iter().zip(values) {
                    found[*index] = value.map(|(_, value)| value);
                }
            }
            Ok(found)
        })
    }

    /// Splits a range by group.
    pub fn pieces_of(&self, range: &KeyRange) -> Vec<(GroupId, KeyRange)> {
        self.shared.inner.placement.pieces_of(range)
    }

    /// Reads one page of a range that `group` holds, in key order. If the keys have moved, the read
    /// goes to their new group. To get the next page, set `start = page.resume`.
    ///
    /// If this is the first read with an open bound, it fixes the timestamp according to this group
    /// alone. Call [`settle`](Self::settle) before reading several groups.
    ///
    /// # Errors
    /// The same as for [`get`](Self::get).
    pub async fn scan_page(
        &self,
        group: GroupId,
        range: &KeyRange,
        max_rows: u32,
    ) -> Result<Page, Error> {
        let shared = &self.shared;
        let ask = || async move {
            let (group, part) = shared.inner.placement.first_of(group, range);
            let page =
                self.stored(group, ReadSet::Range { range: part.clone(), max_rows }.into()).await?;
            let rest = (part.end != range.end).then_some(part.end);
            Ok(Page { resume: page.resume.or(rest), ..page })
        };
        shared.inner.follow(shared.limits, ask).await
    }

    /// Reads the first or the last rows of a list of ranges (R7, R8). The page may be short or
    /// empty. [`RangeRead::rest`] returns the ranges for the next page.
    ///
    /// # Errors
    /// The same as for [`get`](Self::get), and `InvalidArgument` if the read is not valid.
    pub async fn read_ranges(&self, read: &RangeRead) -> Result<Page, Error> {
        let shared = &self.shared;
        if let Some(Found::Page(page)) = self.try_read(Sought::Page(read)) {
            return Ok(page);
        }
        let ask = || async move {
            let mut plan = Plan::new(shared.inner.placement.as_ref(), read)?;
            plan.parts.iter_mut().for_each(|(_, part)| part.locks_page = false);
            if self.fixed().is_none() && (plan.parts.len() > 1 || plan.resume.is_some()) {
                self.fix_for(&read.ranges).await?;
            }
            plan.run(self, read).await
        };
        Box::pin(shared.inner.follow(shared.limits, ask)).await
    }

    /// Fixes an open bound at a timestamp that all groups with keys in `ranges` can serve (R4).
    async fn fix_for(&self, ranges: &[KeyRange]) -> Result<Timestamp, Error> {
        let mut hulls: BTreeMap<GroupId, KeyRange> = BTreeMap::new();
        for (group, piece) in ranges.iter().flat_map(|range| self.pieces_of(range)) {
            let end = piece.end.clone();
            hulls.entry(group).or_insert(piece).end = end;
        }
        let read = |(group, range)| (group, ReadSet::Range { range, max_rows: 0 });
        self.fix(hulls.into_iter().map(read).collect()).await
    }

    /// Returns keys that split a range into at most `parts` parts of roughly equal size in `group`,
    /// so that the parts can be read in parallel. The result is empty if the range is small or a
    /// server is too old to support the request.
    ///
    /// # Errors
    /// The same as for [`get`](Self::get).
    pub async fn cuts(
        &self,
        group: GroupId,
        range: &KeyRange,
        parts: u32,
    ) -> Result<Vec<Key>, Error> {
        let at = ReadAt::Exactly(self.settle().await?);
        let read_set = ReadSet::Cuts { range: range.clone(), parts };
        match self.shared.read(group, at, read_set.into()).await {
            Ok((_, Found::Cuts(keys))) => Ok(keys),
            Ok((_, other)) => Err(other_kind(&other)),
            Err(Error::FailedPrecondition(_)) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// Reads one page of the versions in `range` whose commit timestamps are later than `after` and
    /// not later than the snapshot's timestamp. They are ordered by key, then by timestamp.
    /// Deletions are included. If `after` is `MIN`, the result has every version that historical
    /// reads need. To get the next page, pass the `resume` field of this one.
    ///
    /// # Errors
    /// The same as for [`get`](Self::get).
    pub async fn changes_page(
        &self,
        range: &KeyRange,
        after: Timestamp,
        resume: Option<&(Key, Timestamp)>,
    ) -> Result<Versions, Error> {
        let at = self.settle().await?;
        let shared = &self.shared;
        let start = resume.map_or(&range.start, |(key, _)| key).max(&range.start);
        let rest = KeyRange { start: start.clone(), end: range.end.clone() };
        let rest = &rest;
        let ask = || async move {
            let (group, range) = shared.inner.placement.first_of(GroupId::ROOT, rest);
            let end = range.end.clone();
            let read_set = ReadSet::History { range, after, resume: resume.cloned() };
            let found = shared.read(group, ReadAt::Exactly(at), read_set.into()).await?.1;
            let Found::History(page) = found else { return Err(other_kind(&found)) };
            // If the range continues in another group, resume at that group's first key. The
            // timestamp `MIN` makes the next page include all versions of that key.
            let next = (end != rest.end).then_some((end, Timestamp::MIN));
            Ok(Versions { resume: page.resume.or(next), ..page })
        };
        shared.inner.follow(shared.limits, ask).await
    }

    /// Returns the approximate on-disk size of a range in bytes, counting one replica per group.
    /// The size includes old versions and does not depend on the snapshot's timestamp.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted, and `FailedPrecondition` if a server
    /// does not support this request.
    pub async fn size(&self, range: &KeyRange) -> Result<u64, Error> {
        let shared = &self.shared;
        let mut bytes = 0;
        for (group, piece) in self.pieces_of(range) {
            let mut rest = Some(piece);
            while let Some(part) = rest.take() {
                let requested = &part;
                let ask = || async move {
                    let (group, held) = shared.inner.placement.first_of(group, requested);
                    let at = ReadAt::Newest { at_least: Timestamp::MIN };
                    match shared.read(group, at, ReadSet::Size(held.clone()).into()).await?.1 {
                        Found::Size(bytes) => Ok((bytes, held.end)),
                        other => Err(other_kind(&other)),
                    }
                };
                let (held_bytes, end) = shared.inner.follow(shared.limits, ask).await?;
                bytes += held_bytes;
                rest = (end != part.end).then_some(KeyRange { start: end, end: part.end });
            }
        }
        Ok(bytes)
    }

    /// Reads all rows in a range in key order, across all groups. Intended for small ranges.
    ///
    /// # Errors
    /// The same as for [`get`](Self::get).
    pub async fn scan_all(&self, range: &KeyRange) -> Result<Vec<Row>, Error> {
        let pieces = self.pieces_of(range);
        if pieces.len() > 1 {
            let message =
                |range: &KeyRange| ReadSet::Range { range: range.clone(), max_rows: u32::MAX };
            self.fix(pieces.iter().map(|(group, part)| (*group, message(part))).collect()).await?;
        }
        let mut rows = Vec::new();
        for (group, piece) in pieces {
            let mut rest = Some(piece.clone());
            while let Some(part) = rest.take() {
                let page = self.scan_page(group, &part, u32::MAX).await?;
                rows.extend(page.rows);
                rest = page.resume.map(|start| KeyRange { start, end: piece.end.clone() });
            }
        }
        rows.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(rows)
    }

    async fn read_keys<'a>(
        &self,
        at: Timestamp,
        parts: &'a Parts,
    ) -> Result<Vec<(&'a [usize], Values)>, Error> {
        let messages = parts.iter().flat_map(|(group, (places, keys))| {
            let parts = places.chunks(KEYS_MAX).zip(keys.chunks(KEYS_MAX));
            parts.map(|(places, keys)| (*group, places, keys.to_vec()))
        });
        let calls = messages.map(|(group, places, keys)| async move {
            let shared = self.shared.clone();
            let send = move |keys| async move {
                let (_, found) =
                    shared.read(group, ReadAt::Exactly(at), ReadSet::Keys(keys).into()).await?;
                values(found)
            };
            if !self.gathers {
                return Ok((places, counted(Box::pin(send(keys)).await?, places.len())?));
            }
            Ok((places, self.shared.batches.read(group, keys, send).await?))
        });
        try_join_all(calls).await
    }

    /// Performs the read that fixes an open bound, unless another read has already fixed it.
    async fn read_first<'a>(&self, parts: &'a Parts) -> Result<Vec<(&'a [usize], Values)>, Error> {
        let mut groups = parts.iter();
        if let (Some((group, (places, keys))), None) = (groups.next(), groups.next())
            && keys.len() <= KEYS_MAX
        {
            let found = self.newest(*group, ReadSet::Keys(keys.clone()).into()).await?;
            let found = values(found)?;
            if found.len() != keys.len() {
                return Err(other_kind(&Found::Values(found)));
            }
            return Ok(vec![(places, found)]);
        }
        let asks = parts.iter().map(|(group, (_, keys))| (*group, ReadSet::Keys(keys.clone())));
        let at = self.fix(asks.collect()).await?;
        self.read_keys(at, parts).await
    }

    /// Reads from one group at the newest timestamp that its nearest replica can serve, and fixes
    /// the snapshot to that timestamp.
    async fn newest(&self, group: GroupId, what: Selection) -> Result<Found, Error> {
        let shared = &self.shared;
        let turn = shared.turn.lock().await;
        let at = match shared.at.get() {
            Some(at) => ReadAt::Exactly(*at),
            None => ReadAt::Newest { at_least: shared.at_least },
        };
        if shared.at.get().is_some() {
            drop(turn); // other reads may continue, because the timestamp is fixed
        }
        let (at, found) = shared.read(group, at, what).await?;
        shared.at.get_or_init(|| at);
        Ok(found)
    }

    /// Fixes an open bound for reads that span several groups.
    async fn fix(&self, reads: Vec<(GroupId, ReadSet)>) -> Result<Timestamp, Error> {
        let shared = &self.shared;
        if let Some(at) = self.fixed() {
            return Ok(at);
        }
        let _turn = shared.turn.lock().await;
        if let Some(at) = self.fixed() {
            return Ok(at);
        }
        let at = if has_fault(plants::ONE_GROUP_SREAD) {
            shared.last_commit(&reads).await?
        } else {
            shared.safe_everywhere(reads).await?
        };
        Ok(*shared.at.get_or_init(|| at))
    }
}

impl Source for Snapshot {
    async fn stored(&self, group: GroupId, what: Selection) -> Result<Page, Error> {
        if let Some(page) = self.shared.private.get().and_then(|private| private.select(&what)) {
            return Ok(page);
        }
        let found = match self.fixed() {
            Some(at) => self.shared.read(group, ReadAt::Exactly(at), what).await?.1,
            None => self.newest(group, what).await?,
        };
        match found {
            Found::Page(page) => Ok(page),
            other => Err(other_kind(&other)),
        }
    }

    fn with_own_writes(&self, _: GroupId, _: &RangeRead, page: Page) -> Result<Page, Error> {
        Ok(page)
    }
}

impl Shared {
    /// Returns the newest timestamp that each group's nearest replica can serve without waiting.
    /// The result is neither in the future nor older than the bound allows.
    async fn safe_everywhere(&self, reads: Vec<(GroupId, ReadSet)>) -> Result<Timestamp, Error> {
        let latest = self.inner.clock.now()?.latest();
        let asks = reads.into_iter().map(|(group, what)| async move {
            let body = Operation::SafeTime { what };
            let reply = self.ask(group, body, None).await?;
            match reply.body {
                ReplyBody::SafeTime(at) => Ok(at),
                other => Err(unexpected(&other)),
            }
        });
        let safe = try_join_all(asks).await?.into_iter().min();
        Ok(safe.unwrap_or(latest).min(latest).max(self.at_least))
    }

    /// Without the box, each caller would copy 4 KiB several times.
    fn ask(
        &self,
        group: GroupId,
        body: Operation,
        strong_at: Option<Timestamp>,
    ) -> BoxFuture<'_, Result<Reply, Error>> {
        let (router, limits) = (&self.inner.router, self.limits);
        let call: BoxFuture<'_, _> = match (self.direction.get(), self.followers.get()) {
            (None, None) => Box::pin(router.call_replicas(group, body, strong_at, limits)),
            (None, Some(followers)) => Box::pin(followers.call(router, group, body, limits)),
            (Some(chosen), _) => {
                Box::pin(router.call_directed(group, body, strong_at, chosen, limits))
            }
        };
        match self.trips.get().map(|trips| trips.begin()) {
            Some(trip) => Box::pin(futures::FutureExt::inspect(call, move |_| Trips::end(trip))),
            None => call,
        }
    }

    /// Implements a planted fault that uses one group's last commit timestamp.
    async fn last_commit(&self, reads: &[(GroupId, ReadSet)]) -> Result<Timestamp, Error> {
        let Some((group, what)) = reads.first() else { return Ok(self.at_least) };
        let at = ReadAt::Newest { at_least: self.at_least };
        let body = Operation::Snapshot { at, what: what.clone().into() };
        let reply = self.inner.router.call_within(*group, body, None, self.limits).await?;
        match reply.body {
            ReplyBody::Snapshot { at, .. } => Ok(at),
            other => Err(unexpected(&other)),
        }
    }

    /// Reads from the leader or the nearest replica. Also returns the read timestamp.
    async fn read(
        &self,
        group: GroupId,
        at: ReadAt,
        what: Selection,
    ) -> Result<(Timestamp, Found), Error> {
        let body = Operation::Snapshot { at, what };
        let strong_at = match at {
            ReadAt::Exactly(at) if self.is_strong => Some(at),
            _ => None,
        };
        let reply = self.ask(group, body, strong_at).await?;
        let ReplyBody::Snapshot { at: served, found } = reply.body else {
            return Err(unexpected(&reply.body));
        };
        let right = match at {
            ReadAt::Exactly(at) => served == at,
            ReadAt::Newest { at_least } => served >= at_least,
        };
        if !right {
            let what = format!("{group} answered a read at {at:?} with data at {served}");
            return Err(Error::FailedPrecondition(what)); // R4: outside the bound
        }
        Ok((served, found))
    }
}

impl TimestampBound {
    /// The oldest timestamp that the bound allows, and whether newer ones are allowed.
    fn oldest(self, now: Interval, retention: Duration) -> Result<(Timestamp, bool), Error> {
        let (at, is_open) = match self {
            TimestampBound::Strong if has_fault(plants::ONE_GROUP_SREAD) => (Timestamp::MIN, true),
            TimestampBound::Strong => (now.latest(), false),
            TimestampBound::ReadTimestamp(at) => (at, false),
            TimestampBound::ExactStaleness(age) => (now.latest().minus(age), false),
            TimestampBound::MaxStaleness(age) => (now.latest().minus(age), true),
            TimestampBound::MinReadTimestamp(at) => (at, true),
            TimestampBound::Session(token) => (token.timestamp(), true),
        };
        if at > now.latest().plus_micros(AHEAD_US_MAX) {
            return Err(Error::TimestampInFuture { at, now: now.latest() });
        }
        // R5: with an open bound, do not read close to the horizon, because the horizon advances. A
        // fixed timestamp may be older than that, because the snapshot may be pinned; the servers
        // decide whether it is too old.
        let at_least =
            if is_open { now.earliest().minus(retention / 4 * 3) } else { Timestamp::MIN };
        Ok((at.max(at_least), is_open))
    }
}

fn values(found: Found) -> Result<Values, Error> {
    match found {
        Found::Values(values) => Ok(values),
        other @ (Found::Page(_)
        | Found::History(_)
        | Found::Collected(_)
        | Found::Cuts(_)
        | Found::Size(_)) => Err(other_kind(&other)),
    }
}

fn other_kind(found: &Found) -> Error {
    Error::FailedPrecondition(format!("unexpected result from the server: {found:?}"))
}

/// The error for an unexpected reply type, which only a faulty server sends.
pub(super) fn unexpected(body: &ReplyBody) -> Error {
    Error::FailedPrecondition(format!("unexpected answer from the server: {body:?}"))
}
