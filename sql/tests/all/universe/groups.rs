//! In-memory groups for this crate's tests. They share one versioned map, take no locks, and fail
//! only when a test tells them to. The crates that depend on `sql` test with real groups.
//!
//! Groups with [`Delays`] run in simulated time, for tests with concurrent clients. Their transactions
//! are serializable: a commit aborts if a row that it read has changed.

use super::delays::Delays;
use super::time::{Clock, Time};
use bytes::Bytes;
use parking_lot::Mutex;
use proto::locks::Locks;
use proto::operation::{Call, Commit, Intent, Operation, Selection, Stage, Writes};
use proto::ranges::LastRows;
use proto::request::{Found, ReadAt, ReadSet, Receipt, Reply, ReplyBody};
use proto::{Ballot, Error, GroupId, Key, KeyRange, NodeId, Page, TxnId, stamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::network::{Network, Sent};
use txn::client::{Client, ClientConfig, HashPlacement, Placement};

/// Number of data groups.
pub const GROUPS: u32 = 4;
/// How far back reads can go. Requests to change the retention have no effect.
const RETENTION: Duration = Duration::from_secs(3_600);

type Versions = BTreeMap<Timestamp, Option<Bytes>>;

/// All versions of all rows.
pub type History = BTreeMap<Key, Versions>;

#[derive(Default)]
struct State {
    rows: History,
    prepared: BTreeMap<(TxnId, GroupId), Writes>,
    /// The portions of large transactions.
    staged: BTreeMap<TxnId, Vec<Writes>>,
    /// With delays: what each transaction has read, and found.
    read: BTreeMap<TxnId, Vec<(GroupId, ReadSet, Found)>>,
    /// The number of commits whose timestamp violated its upper bound.
    late: u64,
    /// Whether such commits are aborted.
    keeps_bounds: bool,
    /// The number of snapshot reads in the root group.
    root_reads: u64,
    /// Number of upcoming commits that will be aborted.
    aborts: u32,
    /// The number of locking range reads that succeed before one is aborted.
    scans_left: Option<u32>,
    /// Whether snapshot reads in the data groups are blocked before they scan a range.
    are_scans_held: bool,
    /// Whether commit replies are held back.
    are_receipts_held: bool,
    /// Whether the groups split even small ranges into parts.
    are_ranges_cut: bool,
    /// The fixed safe time, or `None` if the safe time follows the clock.
    safe: Option<Timestamp>,
    /// Number of requests of each kind.
    reads: u64,
    scans: u64,
    commits: u64,
    /// The kind of each snapshot request, in order. See [`Groups::snapshot_requests`].
    snapshot_requests: Vec<&'static str>,
    /// For each commit, the number of keys that it wrote in each of its groups.
    writes: Vec<Vec<usize>>,
    /// The reads of the data groups, while a test records them.
    recorded: Option<Vec<(ReadSet, Found)>>,
    /// The locks of group 1.
    locks: Locks,
}

/// An in-memory implementation of a universe's groups.
pub struct Groups {
    /// The clock of the groups and their clients.
    pub time: Arc<Time>,
    /// Without delays, the groups answer at once.
    pub delays: Option<Delays>,
    state: Mutex<State>,
    placement: HashPlacement,
}

impl Groups {
    fn new(count: u32, delays: Option<Delays>, keeps_bounds: bool) -> Arc<Groups> {
        let placement = HashPlacement {
            groups: count,
            root_prefix: Bytes::from_static(&sql::CATALOG_PREFIX),
            directory: sql::directory_of,
        };
        let state = Mutex::new(State { keeps_bounds, ..State::default() });
        Arc::new(Groups { time: Time::new(delays.is_some()), delays, state, placement })
    }

    /// Creates groups whose messages take up to `delay_us`. With `keeps_bounds`, a commit respects
    /// the upper bound on its timestamp.
    pub fn delayed(seed: u64, delay_us: u64, keeps_bounds: bool) -> Arc<Groups> {
        Groups::new(2, Some(Delays::new(seed, delay_us)), keeps_bounds)
    }

    /// Creates a client, as if in its own process.
    pub fn client(self: &Arc<Self>, id: u64) -> Client {
        let (clock, placement) = self.clock_and_placement();
        let config = ClientConfig { client: id, seed: id, ..ClientConfig::default() };
        Client::new(self.network(), clock, Arc::new(placement), config)
    }

    /// Returns all versions of all rows.
    pub fn history(&self) -> History {
        self.state.lock().rows.clone()
    }

    /// Returns the number of commits whose timestamp violated its upper bound.
    pub fn late(&self) -> u64 {
        self.state.lock().late
    }

    /// Returns the number of snapshot reads in the root group.
    pub fn root_reads(&self) -> u64 {
        self.state.lock().root_reads
    }

    /// Aborts the next `commits` commits.
    pub fn abort_next(&self, commits: u32) {
        self.state.lock().aborts = commits;
    }

    /// Lets the next `scans` locking range reads succeed, and aborts the one after them.
    pub fn abort_scan_after(&self, scans: u32) {
        self.state.lock().scans_left = Some(scans);
    }

    /// While `are_held` is true, snapshot reads in the data groups block before they scan a range.
    pub fn hold_scans(&self, are_held: bool) {
        self.state.lock().are_scans_held = are_held;
    }

    /// While `are_held` is true, commits take effect but their replies are held back.
    pub fn hold_receipts(&self, are_held: bool) {
        self.state.lock().are_receipts_held = are_held;
    }

    /// Makes the groups split even small ranges into parts that are read in parallel.
    pub fn cut_ranges(&self) {
        self.state.lock().are_ranges_cut = true;
    }

    /// Freezes the safe time at `at`.
    pub fn hold_safe_time(&self, at: Timestamp) {
        self.state.lock().safe = Some(at);
    }

    /// Lets the safe time follow the clock.
    pub fn release_safe_time(&self) {
        self.state.lock().safe = None;
    }

    /// Returns the clock and the placement, for creating more clients of these groups.
    pub fn clock_and_placement(&self) -> (Arc<Clock>, HashPlacement) {
        (Arc::new(Clock(self.time.clone())), self.placement.clone())
    }

    /// Returns a network with these groups.
    pub fn network(self: &Arc<Self>) -> Arc<dyn Network> {
        Arc::new(FakeNetwork(self.clone()))
    }

    /// Returns the kind of each snapshot request since the last call: `newest` for a read that
    /// chooses the timestamp, `at` for a read at a fixed timestamp, and `safe` for a safe time
    /// request.
    pub fn snapshot_requests(&self) -> Vec<&'static str> {
        std::mem::take(&mut self.state.lock().snapshot_requests)
    }

    /// Returns the commits since the last call, each as the number of keys that it wrote in each of
    /// its groups.
    pub fn writes(&self) -> Vec<Vec<usize>> {
        std::mem::take(&mut self.state.lock().writes)
    }

    /// Returns what the data groups are asked for during some work, and what they find.
    pub async fn reads_of<T>(&self, work: impl Future<Output = T>) -> (T, Vec<(ReadSet, Found)>) {
        self.state.lock().recorded = Some(Vec::new());
        let result = work.await;
        (result, self.state.lock().recorded.take().unwrap_or_default())
    }

    /// Sets the locks that group 1 reports.
    pub fn set_locks(&self, locks: Locks) {
        self.state.lock().locks = locks;
    }

    /// The safe time. Reads at or before it do not wait.
    fn safe(&self) -> Timestamp {
        let held = self.state.lock().safe;
        held.unwrap_or_else(|| self.time.tick())
    }

    fn check_scan(&self, what: &ReadSet) -> Result<(), Error> {
        let mut state = self.state.lock();
        match (what, state.scans_left) {
            (ReadSet::Range { .. }, Some(0)) => {
                state.scans_left = None;
                Err(Error::aborted("wounded, says the test"))
            }
            (ReadSet::Range { .. }, Some(left)) => {
                state.scans_left = Some(left - 1);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Returns the number of key reads, range reads and commits, and resets the counters.
    pub fn request_counts(&self) -> (u64, u64, u64) {
        let mut state = self.state.lock();
        let counts = (state.reads, state.scans, state.commits);
        (state.reads, state.scans, state.commits) = (0, 0, 0);
        counts
    }

    /// Returns the number of keys whose latest version is not a deletion.
    pub fn rows(&self) -> usize {
        let state = self.state.lock();
        state.rows.values().filter(|v| v.values().next_back().is_some_and(Option::is_some)).count()
    }

    /// Whether a key with this prefix was ever written.
    pub fn has_written(&self, prefix: &Key) -> bool {
        let state = self.state.lock();
        state.rows.range(prefix.clone()..).next().is_some_and(|(key, _)| key.starts_with(prefix))
    }

    fn read(&self, group: GroupId, at: Timestamp, what: &ReadSet) -> Found {
        let mut state = self.state.lock();
        state.reads += u64::from(matches!(what, ReadSet::Keys(_)));
        state.scans += u64::from(matches!(what, ReadSet::Range { .. }));
        let found = self.find(&state, group, at, what);
        if let Some(recorded) = state.recorded.as_mut().filter(|_| group != GroupId::ROOT) {
            recorded.push((what.clone(), found.clone()));
        }
        found
    }

    /// Answers a selection with the plain reads of `read`. It ignores filters and reductions, which
    /// only allow a group to send less.
    fn select(
        what: &Selection,
        mut read: impl FnMut(ReadSet) -> Result<Found, Error>,
    ) -> Result<Found, Error> {
        let wanted = match what {
            Selection::Plain(what) => return read(what.clone()),
            Selection::Ranges(wanted) => wanted,
        };
        let mut forwards = |range, max_rows| match read(ReadSet::Range { range, max_rows })? {
            Found::Page(page) => Ok::<_, Error>(page),
            other => unreachable!("a range yields a page, not {other:?}"),
        };
        let mut page = Page::default();
        for range in wanted.in_order() {
            let room = wanted.rows - page.rows.len() as u32;
            let part = if wanted.is_backward {
                let mut last = LastRows::new(room as usize, usize::MAX);
                let mut next = Some(range.start.clone());
                while let Some(start) = next {
                    let part = forwards(KeyRange { start, end: range.end.clone() }, u32::MAX)?;
                    last.add(&part.rows);
                    next = part.resume;
                }
                last.into_page()
            } else {
                forwards(range.clone(), room)?
            };
            page.rows.append(part.rows);
            let filling = page.rows.last().filter(|_| page.rows.len() >= wanted.rows as usize);
            page.resume = part.resume.or(filling.map(|last| wanted.past(last.key)));
            if page.resume.is_some() {
                break;
            }
        }
        Ok(Found::Page(wanted.finish(page)))
    }

    fn find(&self, state: &State, group: GroupId, at: Timestamp, what: &ReadSet) -> Found {
        let newest = |versions: &Versions| {
            let (written, value) = versions.range(..=at).next_back()?;
            Some((*written, value.clone()?))
        };
        match what {
            ReadSet::Keys(keys) => {
                let rows = &state.rows;
                Found::Values(keys.iter().map(|key| newest(rows.get(key)?)).collect())
            }
            ReadSet::Range { range, max_rows } => {
                Found::Page(self.page(&state.rows, group, range, *max_rows, newest))
            }
            ReadSet::Size(range) => {
                let rows = state.rows.iter().filter(|(key, _)| {
                    range.contains(key) && self.placement.group_of(key) == group
                });
                let bytes = |(key, versions): (&Key, &Versions)| {
                    let values = versions.values().flatten().map(Bytes::len).sum::<usize>();
                    (key.len() + values) as u64
                };
                Found::Size(rows.map(bytes).sum())
            }
            ReadSet::History { range, after, .. } => {
                let rows = state.rows.iter().filter(|(key, _)| range.contains(key));
                let versions = rows.flat_map(|(key, versions)| {
                    versions.range(after.next()..=at).map(|(at, value)| proto::keys::Version {
                        key: key.clone(),
                        at: *at,
                        value: value.clone(),
                    })
                });
                Found::History(proto::keys::Versions {
                    versions: versions.collect(),
                    ..Default::default()
                })
            }
            ReadSet::Cuts { .. } if !state.are_ranges_cut => Found::Cuts(Vec::new()),
            ReadSet::Cuts { range, parts } => {
                let is_inside =
                    |key: &&Key| range.contains(key) && self.placement.group_of(key) == group;
                let keys: Vec<&Key> = state.rows.keys().filter(is_inside).collect();
                let cut = |part: usize| -> Option<Key> {
                    keys.get(keys.len() * part / *parts as usize).map(|key| Key::clone(key))
                };
                Found::Cuts((1..*parts as usize).filter_map(cut).collect())
            }
        }
    }

    fn page(
        &self,
        rows: &History,
        group: GroupId,
        range: &KeyRange,
        max_rows: u32,
        newest: impl Fn(&Versions) -> Option<(Timestamp, Bytes)>,
    ) -> Page {
        let mut page = Page::default();
        for (key, versions) in rows.range(range.start.clone()..) {
            if !range.contains(key) {
                break;
            }
            if self.placement.group_of(key) != group {
                continue;
            }
            let Some((written, value)) = newest(versions) else { continue };
            // Keep pages small, so that the tests exercise multi-page scans. With delays, each
            // page would take simulated time.
            if self.delays.is_none() && page.rows.len() >= max_rows.min(7) as usize {
                page.resume = Some(key.clone());
                break;
            }
            page.rows.push(key, &value, written);
        }
        page
    }

    /// Lets other tasks run.
    async fn pause(&self) {
        match self.delays {
            Some(_) => self.time.sleep(1_000).await,
            None => tokio::task::yield_now().await,
        }
    }

    async fn commit(&self, group: GroupId, commit: Commit) -> Result<ReplyBody, Error> {
        let Commit { txn, writes, participants, before, .. } = commit;
        let missing =
            |state: &State| participants.iter().any(|p| !state.prepared.contains_key(&(txn, *p)));
        while missing(&self.state.lock()) {
            self.pause().await;
        }
        let mut state = self.state.lock();
        let mut all = state.staged.remove(&txn).unwrap_or_default();
        all.extend(participants.iter().filter_map(|p| state.prepared.remove(&(txn, *p))));
        all.push(writes);
        self.validate(&mut state, txn, &all)?;
        let timestamp = self.time.tick();
        if before.is_some_and(|before| timestamp >= before) {
            state.late += 1;
            if state.keeps_bounds {
                return Err(Error::aborted("it passed its latest timestamp"));
            }
        }
        state.commits += 1;
        state.writes.push(all.iter().map(|writes| writes.rows.len()).collect());
        for Writes { mut rows, stamps, .. } in all {
            stamp::fill(&mut rows, &stamps, timestamp);
            for write in rows {
                state.rows.entry(write.key).or_default().insert(timestamp, write.value);
            }
        }
        Ok(ReplyBody::Committed(Receipt::plain(timestamp, group)))
    }

    fn validate(&self, state: &mut State, txn: TxnId, all: &[Writes]) -> Result<(), Error> {
        let read = state.read.remove(&txn).unwrap_or_default();
        if state.aborts > 0 {
            state.aborts -= 1;
            return Err(Error::aborted("the test asked for it"));
        }
        let has_row = |key: &Key| {
            let versions = state.rows.get(key).and_then(|versions| versions.values().next_back());
            versions.is_some_and(Option::is_some)
        };
        for writes in all {
            if writes.check()?.iter().any(has_row) {
                return Err(Error::aborted("a key has a row"));
            }
        }
        if read
            .iter()
            .any(|(group, what, found)| self.find(state, *group, Timestamp::MAX, what) != *found)
        {
            return Err(Error::aborted("a row that it read has changed"));
        }
        Ok(())
    }

    async fn snapshot(
        &self,
        group: GroupId,
        at: ReadAt,
        what: &Selection,
    ) -> Result<ReplyBody, Error> {
        let waits = group != GroupId::ROOT && is_scan(what);
        while waits && self.state.lock().are_scans_held {
            self.pause().await;
        }
        let (at, kind) = match at {
            ReadAt::Exactly(at) => (at, "at"),
            ReadAt::Newest { at_least } => (at_least.max(self.safe()), "newest"),
        };
        self.state.lock().snapshot_requests.push(kind);
        self.state.lock().root_reads += u64::from(group == GroupId::ROOT);
        let horizon = self.time.tick().minus(RETENTION);
        if at < horizon {
            return Err(Error::SnapshotTooOld { at, horizon });
        }
        // Later writes get later timestamps.
        while self.delays.is_some() && self.time.tick() <= at {}
        let found = Groups::select(what, |what| Ok(self.read(group, at, &what)))?;
        Ok(ReplyBody::Snapshot { at, found })
    }

    /// Answers a call to a group at once.
    pub async fn answer(&self, Call { group, operation, .. }: Call) -> Result<Reply, Error> {
        let body = match operation {
            Operation::Read(read) => {
                let found = Groups::select(&read.what, |what| {
                    self.check_scan(&what)?;
                    let found = self.read(group, Timestamp::MAX, &what);
                    if self.delays.is_some() {
                        let mut state = self.state.lock();
                        state.read.entry(read.txn).or_default().push((group, what, found.clone()));
                    }
                    Ok(found)
                })?;
                ReplyBody::Read { found, ahead: Timestamp::MIN }
            }
            Operation::Snapshot { at, what } => self.snapshot(group, at, &what).await?,
            Operation::SafeTime { .. } => {
                self.state.lock().snapshot_requests.push("safe");
                ReplyBody::SafeTime(self.safe())
            }
            Operation::Prepare(prepare) => {
                self.state.lock().prepared.insert((prepare.txn, group), prepare.writes);
                ReplyBody::Done
            }
            Operation::Commit(commit) => {
                let reply = self.commit(group, commit).await?;
                while self.state.lock().are_receipts_held {
                    self.pause().await;
                }
                reply
            }
            Operation::Rollback { .. } | Operation::KeepAlive { .. } | Operation::Retain(_) => {
                ReplyBody::Done
            }
            Operation::Stage(Stage { txn, writes, intent: Intent::Store(_), .. }) => {
                self.state.lock().staged.entry(txn).or_default().push(writes);
                ReplyBody::Done
            }
            // These groups take no locks.
            Operation::Stage(Stage { intent: Intent::Lock, .. }) | Operation::Release(..) => {
                ReplyBody::Done
            }
            // These groups keep no outcomes. The commit itself reports its own.
            Operation::Resolve { .. } => std::future::pending().await,
            Operation::Locks { .. } if group.0 == 1 => {
                ReplyBody::Locks(self.state.lock().locks.clone())
            }
            Operation::Locks { .. } => ReplyBody::Locks(Locks::default()),
            Operation::Status if group.0 <= self.placement.groups => ReplyBody::Done, // the group exists
            Operation::Status => return Err(Error::StaleRoute { descriptor: None }),
            other => unreachable!("not asked by these tests: {other:?}"),
        };
        Ok(Reply { ballot: Ballot::default(), body })
    }
}

/// Whether a selection reads ranges.
pub fn is_scan(what: &Selection) -> bool {
    matches!(what, Selection::Plain(ReadSet::Range { .. }) | Selection::Ranges(_))
}

struct FakeNetwork(Arc<Groups>);

impl Network for FakeNetwork {
    fn send(&self, _: NodeId, call: Call) -> Sent {
        let groups = self.0.clone();
        Box::pin(async move {
            let Some(delays) = &groups.delays else { return Some(groups.answer(call).await) };
            groups.time.sleep(delays.of_message_us()).await;
            groups.time.sleep(delays.of_writes_us(&call.operation)).await;
            let reply = groups.answer(call).await;
            groups.time.sleep(delays.of_message_us()).await;
            Some(reply)
        })
    }

    fn post(&self, _: NodeId, _: Call) {}

    fn nodes(&self) -> Vec<NodeId> {
        vec![NodeId(1)]
    }
}

/// Creates groups and a client.
pub fn groups() -> (Arc<Groups>, Client) {
    data_groups(GROUPS)
}

/// Creates the root group, `count` data groups, and a client.
pub fn data_groups(count: u32) -> (Arc<Groups>, Client) {
    let groups = Groups::new(count, None, false);
    let client = groups.client(1);
    (groups, client)
}

/// Returns the timestamps of all writes in a range.
pub fn written(history: &History, range: &KeyRange) -> BTreeSet<Timestamp> {
    let rows = history.iter().filter(|(key, _)| range.contains(key));
    rows.flat_map(|(_, versions)| versions.keys().copied()).collect()
}
