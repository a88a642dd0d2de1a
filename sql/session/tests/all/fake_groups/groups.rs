//! In-memory groups for this crate's tests. They share one versioned map, take no locks, and fail
//! only when a test tells them to. The crates that depend on `sql` test with real groups.

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::keys::Write;
use proto::locks::Locks;
use proto::request::{Body, Found, ReadAt, ReadSet, Receipt, Reply, ReplyBody, Request};
use proto::stamp::{self, Stamps};
use proto::{Ballot, Error, GroupId, Key, KeyRange, NodeId, Page, TxnId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use truetime::{Interval, Timestamp};
use txn::client::{Client, ClientClock, ClientConfig, HashPlacement, Placement, Transport};

/// Number of data groups.
pub const GROUPS: u32 = 4;
/// How far back reads can go. Requests to change the retention have no effect.
const RETENTION: Duration = Duration::from_secs(3_600);

/// A sleep of exactly this duration ends only when the test calls [`Groups::fire_alarm`].
pub const ALARM: Duration = Duration::from_secs(7_777);

/// A clock that advances by ten microseconds each time it is read.
pub struct Clock {
    micros: AtomicU64,
    /// Sleeps of this length advance the clock and take no real time.
    skipped: Mutex<Option<Duration>>,
    /// Wakes the tasks that are sleeping for [`ALARM`].
    alarm: watch::Sender<()>,
}

impl Clock {
    fn tick(&self) -> Timestamp {
        Timestamp::from_micros(self.micros.fetch_add(10, Ordering::SeqCst))
    }
}

impl ClientClock for Clock {
    fn now(&self) -> Result<Interval, Error> {
        let now = self.tick();
        Ok(Interval::new(now, now))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        if *self.skipped.lock() == Some(duration) {
            self.micros.fetch_add(duration.as_micros() as u64, Ordering::SeqCst);
            return Box::pin(tokio::task::yield_now());
        }
        if duration != ALARM {
            return Box::pin(tokio::time::sleep(duration));
        }
        let mut alarm = self.alarm.subscribe();
        Box::pin(async move { alarm.changed().await.expect("the client keeps its clock") })
    }
}

type Versions = BTreeMap<Timestamp, Option<Bytes>>;

/// A transaction's writes in one group, their stamps, and the keys that must not exist yet.
type Written = (Vec<Write>, Vec<Stamps>, Vec<Key>);

#[derive(Default)]
struct State {
    rows: BTreeMap<Key, Versions>,
    prepared: BTreeMap<(TxnId, GroupId), Written>,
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
    /// The locks of group 1.
    locks: Locks,
}

/// An in-memory implementation of a universe's groups.
pub struct Groups {
    state: Mutex<State>,
    clock: Arc<Clock>,
    placement: HashPlacement,
}

impl Groups {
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

    /// Wakes the tasks that are currently sleeping for [`ALARM`].
    pub fn fire_alarm(&self) {
        self.clock.alarm.send_replace(());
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
        (self.clock.clone(), self.placement.clone())
    }

    /// Returns a transport to these groups.
    pub fn transport(self: &Arc<Self>) -> Arc<dyn Transport> {
        Arc::new(FakeTransport(self.clone()))
    }

    /// Advances the clock.
    pub fn advance_clock(&self, duration: Duration) {
        self.clock.micros.fetch_add(duration.as_micros() as u64, Ordering::SeqCst);
    }

    /// Makes sleeps of exactly `duration` advance the clock instead of taking real time.
    pub fn skip_pauses_of(&self, duration: Duration) {
        *self.clock.skipped.lock() = Some(duration);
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

    /// Sets the locks that group 1 reports.
    pub fn set_locks(&self, locks: Locks) {
        self.state.lock().locks = locks;
    }

    /// The safe time. Reads at or before it do not wait.
    fn safe(&self) -> Timestamp {
        let held = self.state.lock().safe;
        held.unwrap_or_else(|| self.clock.tick())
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

    fn read(&self, group: GroupId, at: Timestamp, what: ReadSet) -> Found {
        let mut state = self.state.lock();
        let newest = |versions: &Versions| {
            let (written, value) = versions.range(..=at).next_back()?;
            Some((*written, value.clone()?))
        };
        match what {
            ReadSet::Keys(keys) => {
                state.reads += 1;
                let rows = &state.rows;
                Found::Values(keys.iter().map(|key| newest(rows.get(key)?)).collect())
            }
            ReadSet::Range { range, max_rows } => {
                state.scans += 1;
                Found::Page(self.page(&state.rows, group, &range, max_rows, newest))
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
            ReadSet::History { .. } => unreachable!("keys of fake groups do not move"),
            ReadSet::Cuts { .. } if !state.are_ranges_cut => Found::Cuts(Vec::new()),
            ReadSet::Cuts { range, parts } => {
                let is_inside =
                    |key: &&Key| range.contains(key) && self.placement.group_of(key) == group;
                let keys: Vec<&Key> = state.rows.keys().filter(is_inside).collect();
                let cut = |part: usize| -> Option<Key> {
                    keys.get(keys.len() * part / parts as usize).map(|key| Key::clone(key))
                };
                Found::Cuts((1..parts as usize).filter_map(cut).collect())
            }
        }
    }

    fn page(
        &self,
        rows: &BTreeMap<Key, Versions>,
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
            // Keep pages small, so that the tests exercise multi-page scans.
            if page.rows.len() >= max_rows.min(7) as usize {
                page.resume = Some(key.clone());
                break;
            }
            page.rows.push(key, &value, written);
        }
        page
    }

    async fn commit(
        &self,
        group: GroupId,
        txn: TxnId,
        written: Written,
        participants: Vec<GroupId>,
    ) -> Result<ReplyBody, Error> {
        let missing =
            |state: &State| participants.iter().any(|p| !state.prepared.contains_key(&(txn, *p)));
        while missing(&self.state.lock()) {
            tokio::task::yield_now().await;
        }
        let mut state = self.state.lock();
        let prepared = participants.iter().filter_map(|p| state.prepared.remove(&(txn, *p)));
        let all: Vec<Written> = prepared.chain([written]).collect();
        if state.aborts > 0 {
            state.aborts -= 1;
            return Err(Error::aborted("the test asked for it"));
        }
        let has_row = |key: &Key| {
            let versions = state.rows.get(key).and_then(|versions| versions.values().next_back());
            versions.is_some_and(Option::is_some)
        };
        if all.iter().any(|(.., absent)| absent.iter().any(has_row)) {
            return Err(Error::aborted("a key has a row"));
        }
        state.commits += 1;
        state.writes.push(all.iter().map(|(writes, ..)| writes.len()).collect());
        let timestamp = self.clock.tick();
        for (mut writes, stamps, _) in all {
            stamp::fill(&mut writes, &stamps, timestamp);
            for write in writes {
                state.rows.entry(write.key).or_default().insert(timestamp, write.value);
            }
        }
        Ok(ReplyBody::Committed(Receipt::plain(timestamp, group)))
    }

    /// Answers a request to a group.
    pub async fn answer(&self, group: GroupId, body: Body) -> Result<Reply, Error> {
        let (body, absent) = body.split_absent()?;
        let (body, stamps) = body.split_stamps()?;
        let body = match body {
            Body::Read { what, .. } => {
                self.check_scan(&what)?;
                let found = self.read(group, Timestamp::MAX, what);
                ReplyBody::Read { found, ahead: Timestamp::MIN }
            }
            Body::Snapshot { at, what } => {
                let waits = group != GroupId::ROOT && matches!(what, ReadSet::Range { .. });
                while waits && self.state.lock().are_scans_held {
                    tokio::task::yield_now().await;
                }
                let (at, snapshot_requests) = match at {
                    ReadAt::Exactly(at) => (at, "at"),
                    ReadAt::Newest { at_least } => (at_least.max(self.safe()), "newest"),
                };
                self.state.lock().snapshot_requests.push(snapshot_requests);
                let horizon = self.clock.tick().minus(RETENTION);
                if at < horizon {
                    return Err(Error::SnapshotTooOld { at, horizon });
                }
                ReplyBody::Snapshot { at, found: self.read(group, at, what) }
            }
            Body::SafeTime { .. } => {
                self.state.lock().snapshot_requests.push("safe");
                ReplyBody::SafeTime(self.safe())
            }
            Body::Prepare { txn, writes, .. } => {
                self.state.lock().prepared.insert((txn, group), (writes, stamps, absent));
                ReplyBody::Done
            }
            Body::Commit { txn, writes, participants, .. } => {
                let reply = self.commit(group, txn, (writes, stamps, absent), participants).await?;
                while self.state.lock().are_receipts_held {
                    tokio::task::yield_now().await;
                }
                reply
            }
            Body::Rollback { .. } | Body::KeepAlive { .. } | Body::Retain(_) => ReplyBody::Done,
            Body::Locks(_) if group.0 == 1 => ReplyBody::Locks(self.state.lock().locks.clone()),
            Body::Locks(_) => ReplyBody::Locks(Locks::default()),
            Body::Status if group.0 <= self.placement.groups => ReplyBody::Done, // the group exists
            Body::Status => return Err(Error::StaleRoute { descriptor: None }),
            other => unreachable!("not asked by these tests: {other:?}"),
        };
        Ok(Reply { ballot: Ballot::default(), body })
    }
}

struct FakeTransport(Arc<Groups>);

impl Transport for FakeTransport {
    fn call(&self, _: NodeId, request: Request) -> BoxFuture<'static, Result<Reply, Error>> {
        let groups = self.0.clone();
        Box::pin(async move { groups.answer(request.group, request.body).await })
    }

    fn cast(&self, _: NodeId, _: Request) {}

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
    let micros = AtomicU64::new(1_700_000_000_000_000);
    let clock =
        Arc::new(Clock { micros, skipped: Mutex::new(None), alarm: watch::Sender::new(()) });
    let placement = HashPlacement {
        groups: count,
        root_prefix: Bytes::from_static(&sql::CATALOG_PREFIX),
        directory: sql::directory_of,
    };
    let groups = Arc::new(Groups {
        state: Mutex::new(State::default()),
        clock: clock.clone(),
        placement: placement.clone(),
    });
    let config = ClientConfig { client: 1, ..ClientConfig::default() };
    let client =
        Client::new(Arc::new(FakeTransport(groups.clone())), clock, Arc::new(placement), config);
    (groups, client)
}
