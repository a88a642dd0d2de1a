//! The groups of a real server, behind a network that a test can watch and disturb.
//!
//! Groups with [`Delays`] run in simulated time, for tests with concurrent clients.

use super::delays::Delays;
use super::host::{Host, NODE};
use super::time::{Clock, Time};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::{Either, select};
use parking_lot::Mutex;
use proto::locks::Locks;
use proto::operation::{Call, Operation, Selection};
use proto::request::{Found, ReadAt, ReadSet, Reply, ReplyBody};
use proto::{Ballot, Error, GroupId, Key, KeyRange, NodeId, TxnId};
use spanserver::Input;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::network::{Network, Sent};
use txn::client::{Client, ClientConfig, HashPlacement, Placement};

pub use super::host::History;

/// Number of data groups.
pub const GROUPS: u32 = 4;
/// Pages are this small, so that scans have several. With delays, each would take simulated time.
const PAGE_ROWS: u32 = 7;

#[derive(Default)]
struct State {
    /// The number of keys that each open commit writes in each of its participants.
    prepared: BTreeMap<TxnId, Vec<usize>>,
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
    recorded: Option<Vec<(Selection, Found)>>,
    /// The locks of group 1.
    locks: Locks,
}

/// A universe's groups.
pub struct Groups {
    /// The clock of the groups and their clients.
    pub time: Arc<Time>,
    /// Without delays, the groups answer at once.
    pub delays: Option<Delays>,
    host: Mutex<Host>,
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
        let time = Time::new(delays.is_some());
        let host = Mutex::new(Host::new(count, time.clone()));
        Arc::new(Groups { time, delays, host, state, placement })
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
        self.host.lock().history.clone()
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
        Arc::new(Wire(self.clone()))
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
    pub async fn reads_of<T>(&self, work: impl Future<Output = T>) -> (T, Vec<(Selection, Found)>) {
        self.state.lock().recorded = Some(Vec::new());
        let result = work.await;
        (result, self.state.lock().recorded.take().unwrap_or_default())
    }

    /// Sets the locks that group 1 reports.
    pub fn set_locks(&self, locks: Locks) {
        self.state.lock().locks = locks;
    }

    /// Tells the server that a client has lost its connection.
    pub fn disconnect(&self, client: u64) {
        self.host.lock().run(vec![Input::ClientLeft(client)]);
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
        let history = &self.host.lock().history;
        history.values().filter(|row| row.values().next_back().is_some_and(Option::is_some)).count()
    }

    /// Whether a key with this prefix was ever written.
    pub fn has_written(&self, prefix: &Key) -> bool {
        let history = &self.host.lock().history;
        history.range(prefix.clone()..).next().is_some_and(|(key, _)| key.starts_with(prefix))
    }

    /// Answers a call to a group without a delay.
    pub async fn answer(&self, mut call: Call) -> Result<Reply, Error> {
        if let Some(body) = self.intercept(&mut call)? {
            return Ok(Reply { ballot: Ballot::default(), body });
        }
        let (group, operation) = (call.group, call.operation.clone());
        if let Operation::Snapshot { what, .. } = &operation {
            while group != GroupId::ROOT && is_scan(what) && self.state.lock().are_scans_held {
                self.pause().await;
            }
        }
        let reply = self.serve(call).await;
        if let Operation::Commit(commit) = &operation
            && commit.before == Some(Timestamp::MIN)
        {
            assert!(reply.is_err(), "no timestamp lies before the first");
            return Err(Error::aborted("the test asked for it"));
        }
        let reply = reply?;
        self.observe(group, &operation, &reply.body);
        while matches!(operation, Operation::Commit(_)) && self.state.lock().are_receipts_held {
            self.pause().await;
        }
        Ok(reply)
    }

    /// Passes a call to the server, and waits for its reply.
    async fn serve(&self, call: Call) -> Result<Reply, Error> {
        let mut awaited = self.host.lock().call(call);
        loop {
            let pause = match self.delays {
                Some(_) => self.time.sleep(self.host.lock().rest_us()).left_future(),
                None => tokio::task::yield_now().right_future(),
            };
            if let Either::Left((result, _)) = select(&mut awaited, pin!(pause)).await {
                return result.expect("the server keeps its callers");
            }
            self.host.lock().run(Vec::new());
        }
    }

    /// Lets other tasks run.
    async fn pause(&self) {
        match self.delays {
            Some(_) => self.time.sleep(1_000).await,
            None => tokio::task::yield_now().await,
        }
    }

    /// Changes a call as the test has asked, or answers it in place of the server.
    fn intercept(&self, call: &mut Call) -> Result<Option<ReplyBody>, Error> {
        let state = &mut *self.state.lock();
        match &mut call.operation {
            Operation::Read(read) => {
                self.shorten(&mut read.what);
                if is_scan(&read.what)
                    && let Some(left) = state.scans_left
                {
                    state.scans_left = left.checked_sub(1);
                    if left == 0 {
                        return Err(Error::aborted("wounded, says the test"));
                    }
                }
            }
            Operation::Snapshot { at, what } => {
                self.shorten(what);
                state.root_reads += u64::from(call.group == GroupId::ROOT);
                state.snapshot_requests.push(if let ReadAt::Exactly(_) = at {
                    "at"
                } else {
                    "newest"
                });
                if let (ReadAt::Newest { at_least }, Some(safe)) = (*at, state.safe) {
                    *at = ReadAt::Exactly(at_least.max(safe));
                }
                if let (ReadAt::Exactly(at), Selection::Plain(ReadSet::Cuts { range, parts })) =
                    (*at, what)
                    && state.are_ranges_cut
                {
                    let found = Found::Cuts(self.cuts(call.group, range, *parts as usize));
                    return Ok(Some(ReplyBody::Snapshot { at, found }));
                }
            }
            Operation::SafeTime { .. } => {
                state.snapshot_requests.push("safe");
                return Ok(state.safe.map(ReplyBody::SafeTime));
            }
            Operation::Prepare(prepare) => {
                state.prepared.entry(prepare.txn).or_default().push(prepare.writes.rows.len());
            }
            Operation::Commit(commit) if state.aborts > 0 => {
                state.aborts -= 1;
                commit.before = Some(Timestamp::MIN);
            }
            Operation::Commit(commit) => {
                state.late +=
                    u64::from(commit.before.is_some_and(|before| self.time.tick() >= before));
                commit.before = commit.before.filter(|_| state.keeps_bounds);
            }
            Operation::Locks { .. }
                if call.group == GroupId(1) && state.locks != Locks::default() =>
            {
                return Ok(Some(ReplyBody::Locks(state.locks.clone())));
            }
            Operation::Status if call.group.0 > self.placement.groups => {
                return Err(Error::StaleRoute { descriptor: None });
            }
            _ => {}
        }
        Ok(None)
    }

    fn shorten(&self, what: &mut Selection) {
        let rows = match what {
            Selection::Plain(ReadSet::Range { max_rows, .. }) => max_rows,
            Selection::Ranges(read) => &mut read.rows,
            Selection::Plain(_) => return,
        };
        if self.delays.is_none() {
            *rows = PAGE_ROWS.min(*rows);
        }
    }

    /// Divides a range into parts with as many keys each. A server divides only large ones.
    fn cuts(&self, group: GroupId, range: &KeyRange, parts: usize) -> Vec<Key> {
        let history = &self.host.lock().history;
        let is_inside = |key: &&Key| range.contains(key) && self.placement.group_of(key) == group;
        let keys = Vec::from_iter(history.keys().filter(is_inside));
        (1..parts)
            .filter_map(|part| Some(Key::clone(keys.get(keys.len() * part / parts)?)))
            .collect()
    }

    /// Counts and records a call that has succeeded.
    fn observe(&self, group: GroupId, operation: &Operation, body: &ReplyBody) {
        let state = &mut *self.state.lock();
        let (what, found) = match (operation, body) {
            (Operation::Read(read), ReplyBody::Read { found, .. }) => (&read.what, found),
            (Operation::Snapshot { what, .. }, ReplyBody::Snapshot { found, .. }) => (what, found),
            (Operation::Commit(commit), _) => {
                let mut keys = state.prepared.remove(&commit.txn).unwrap_or_default();
                keys.push(commit.writes.rows.len());
                state.commits += 1;
                return state.writes.push(keys);
            }
            _ => return,
        };
        state.reads += u64::from(matches!(what, Selection::Plain(ReadSet::Keys(_))));
        state.scans += u64::from(is_scan(what));
        if let Some(recorded) = state.recorded.as_mut().filter(|_| group != GroupId::ROOT) {
            recorded.push((what.clone(), found.clone()));
        }
    }
}

/// Whether a selection reads ranges.
pub fn is_scan(what: &Selection) -> bool {
    matches!(what, Selection::Plain(ReadSet::Range { .. }) | Selection::Ranges(_))
}

struct Wire(Arc<Groups>);

impl Network for Wire {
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

    fn post(&self, _: NodeId, call: Call) {
        drop(self.0.host.lock().call(call));
    }

    fn nodes(&self) -> Vec<NodeId> {
        vec![NODE]
    }
}

/// Creates groups and a client.
pub fn groups() -> (Arc<Groups>, Client) {
    data_groups(GROUPS)
}

/// Creates the root group, `count` data groups, and a client.
pub fn data_groups(count: u32) -> (Arc<Groups>, Client) {
    let groups = Groups::new(count, None, true);
    let client = groups.client(1);
    (groups, client)
}

/// Returns the timestamps of all writes in a range.
pub fn written(history: &History, range: &KeyRange) -> BTreeSet<Timestamp> {
    let rows = history.iter().filter(|(key, _)| range.contains(key));
    rows.flat_map(|(_, versions)| versions.keys().copied()).collect()
}
