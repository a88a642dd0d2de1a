//! In-memory groups that delay requests and replies by seeded random amounts. The simulated clock
//! barely advances while a task runs. Transactions are serializable: a commit aborts if a row that
//! it read has changed. There is one node, and clocks are exact. The crates that depend on `sql`
//! test with real groups.

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::keys::{Row, Write};
use proto::request::{Body, Found, ReadAt, ReadSet, Receipt, Reply, ReplyBody, Request};
use proto::{Ballot, Error, GroupId, Key, KeyRange, NodeId, Page, TxnId};
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use truetime::{Interval, Timestamp};
use txn::client::{Client, ClientClock, ClientConfig, HashPlacement, Placement, Transport};

/// The number of consecutive polls without progress after which all tasks are assumed to be
/// waiting.
const QUIET_TURNS: u32 = 12;

/// A clock that advances by one microsecond each time it is read. When all tasks are waiting, it
/// jumps ahead to the next wake-up time.
pub struct Time {
    now_us: AtomicU64,
    next: AtomicU64,
    /// A counter that is incremented whenever a task makes progress.
    progress: AtomicU64,
    sleepers: Mutex<BTreeMap<(u64, u64), Waker>>,
}

impl Time {
    /// Returns a unique timestamp.
    pub fn tick(&self) -> Timestamp {
        self.progress.fetch_add(1, Ordering::SeqCst);
        Timestamp::from_micros(self.now_us.fetch_add(1, Ordering::SeqCst))
    }

    /// Sleeps for `us` microseconds.
    pub fn sleep(self: &Arc<Self>, us: u64) -> Sleep {
        let until = self.now_us.load(Ordering::SeqCst) + us;
        Sleep { time: self.clone(), key: (until, self.next.fetch_add(1, Ordering::SeqCst)) }
    }

    /// Runs a future to completion. Whenever all tasks are waiting, advances the clock to the next
    /// wake-up time.
    pub async fn drive<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            let (mut seen, mut quiet) = (self.progress.load(Ordering::SeqCst), 0);
            while quiet < QUIET_TURNS {
                if let Poll::Ready(done) = futures::poll!(work.as_mut()) {
                    return done;
                }
                tokio::task::yield_now().await;
                let progress = self.progress.load(Ordering::SeqCst);
                quiet = if progress == seen { quiet + 1 } else { 0 };
                seen = progress;
            }
            let first = self.sleepers.lock().pop_first();
            let ((until, _), waker) = first.expect("a task waits for the clock");
            self.now_us.fetch_max(until, Ordering::SeqCst);
            self.progress.fetch_add(1, Ordering::SeqCst);
            waker.wake();
        }
    }
}

/// The future that [`Time::sleep`] returns.
pub struct Sleep {
    time: Arc<Time>,
    key: (u64, u64),
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if self.time.now_us.load(Ordering::SeqCst) >= self.key.0 {
            self.time.progress.fetch_add(1, Ordering::SeqCst);
            return Poll::Ready(());
        }
        self.time.sleepers.lock().insert(self.key, context.waker().clone());
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.time.sleepers.lock().remove(&self.key);
    }
}

struct Clock(Arc<Time>);

impl ClientClock for Clock {
    fn now(&self) -> Result<Interval, Error> {
        let now = self.0.tick();
        Ok(Interval::new(now, now))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        Box::pin(self.0.sleep(u64::try_from(duration.as_micros()).expect("not for ever")))
    }
}

/// A seeded random number generator (xorshift).
pub struct Rng(u64);

impl Rng {
    /// Creates the generator for a seed.
    pub fn new(seed: u64) -> Rng {
        Rng(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    /// Returns a number below `end`.
    pub fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % end
    }
}

/// All versions of all rows.
pub type History = BTreeMap<Key, BTreeMap<Timestamp, Option<Bytes>>>;

#[derive(Default)]
struct State {
    rows: History,
    read: BTreeMap<TxnId, Vec<(GroupId, ReadSet, Found)>>,
    prepared: BTreeMap<(TxnId, GroupId), Vec<Write>>,
    /// The number of commits whose timestamp violated its upper bound.
    late: u64,
    /// The number of reads in the root group.
    root_reads: u64,
}

/// In-memory groups that respond after random delays.
pub struct Groups {
    /// The clock of the groups and their clients.
    pub time: Arc<Time>,
    state: Mutex<State>,
    placement: HashPlacement,
    rng: Mutex<Rng>,
    delay_us: u64,
    /// The additional delay per KiB of writes.
    kib_us: AtomicU64,
    /// Whether commits respect the upper bound on their timestamp.
    bounds: bool,
}

impl Groups {
    /// Creates groups whose messages take up to `delay_us`.
    pub fn new(seed: u64, delay_us: u64, bounds: bool) -> Arc<Groups> {
        let time = Time {
            now_us: AtomicU64::new(1_700_000_000_000_000),
            next: AtomicU64::new(0),
            progress: AtomicU64::new(0),
            sleepers: Mutex::default(),
        };
        let placement = HashPlacement {
            groups: 2,
            root_prefix: Bytes::from_static(&sql::CATALOG_PREFIX),
            directory: sql::directory_of,
        };
        let (state, rng) = (Mutex::default(), Mutex::new(Rng::new(seed)));
        let (time, kib_us) = (Arc::new(time), AtomicU64::new(0));
        Arc::new(Groups { time, state, placement, rng, delay_us, kib_us, bounds })
    }

    /// Delays subsequent writes by `kib_us` per KiB.
    pub fn set_delay_per_kib(&self, kib_us: u64) {
        self.kib_us.store(kib_us, Ordering::Relaxed);
    }

    /// Creates a client, as if in its own process.
    pub fn client(self: &Arc<Self>, id: u64) -> Client {
        let config = ClientConfig { client: id, seed: id, ..ClientConfig::default() };
        let clock = Arc::new(Clock(self.time.clone()));
        Client::new(
            Arc::new(FakeTransport(self.clone())),
            clock,
            Arc::new(self.placement.clone()),
            config,
        )
    }

    /// Returns all versions of all rows.
    pub fn history(&self) -> History {
        self.state.lock().rows.clone()
    }

    /// Returns the number of commits whose timestamp violated its upper bound.
    pub fn late(&self) -> u64 {
        self.state.lock().late
    }

    /// Returns the number of reads in the root group.
    pub fn root_reads(&self) -> u64 {
        self.state.lock().root_reads
    }

    async fn delay_writes(&self, body: &Body) {
        let writes = match body {
            Body::Prepare { writes, .. } | Body::Commit { writes, .. } => &writes[..],
            _ => &[],
        };
        let bytes: usize = writes.iter().filter_map(|w| w.value.as_ref()).map(Bytes::len).sum();
        let us = bytes as u64 / 1_024 * self.kib_us.load(Ordering::Relaxed);
        if us > 0 {
            self.time.sleep(us).await;
        }
    }

    async fn delay(&self) {
        let us = self.rng.lock().below(self.delay_us + 1);
        self.time.sleep(us).await;
    }

    fn find(&self, rows: &History, group: GroupId, at: Timestamp, what: &ReadSet) -> Found {
        let newest = |key: &Key| {
            let (written, value) = rows.get(key)?.range(..=at).next_back()?;
            Some((*written, value.clone()?))
        };
        let range = match what {
            ReadSet::Keys(keys) => return Found::Values(keys.iter().map(newest).collect()),
            ReadSet::Range { range, .. } => range,
            ReadSet::History { .. } | ReadSet::Size(_) => unreachable!("not read here"),
            ReadSet::Cuts { .. } => return Found::Cuts(Vec::new()),
        };
        let within = |key: &&Key| range.contains(key) && self.placement.group_of(key) == group;
        let rows = rows.keys().filter(within).filter_map(|key| {
            let (written, value) = newest(key)?;
            Some(Row { key: key.clone(), value, written })
        });
        Found::Page(Page { rows: rows.collect(), resume: None })
    }

    async fn commit(
        &self,
        txn: TxnId,
        writes: Vec<Write>,
        participants: &[GroupId],
        before: Option<Timestamp>,
    ) -> Result<Timestamp, Error> {
        let ready =
            |state: &State| participants.iter().all(|p| state.prepared.contains_key(&(txn, *p)));
        while !ready(&self.state.lock()) {
            self.time.sleep(1_000).await;
        }
        let mut state = self.state.lock();
        let state = &mut *state;
        let prepared = participants.iter().filter_map(|p| state.prepared.remove(&(txn, *p)));
        let writes: Vec<Write> = prepared.flatten().chain(writes).collect();
        let read = state.read.remove(&txn).unwrap_or_default();
        let same = read.iter().all(|(group, what, found)| {
            self.find(&state.rows, *group, Timestamp::MAX, what) == *found
        });
        if !same {
            return Err(Error::aborted("a row that it read has changed"));
        }
        let at = self.time.tick();
        if before.is_some_and(|before| at >= before) {
            state.late += 1;
            if self.bounds {
                return Err(Error::aborted("it passed its latest timestamp"));
            }
        }
        for write in writes {
            state.rows.entry(write.key).or_default().insert(at, write.value);
        }
        Ok(at)
    }

    async fn answer(&self, group: GroupId, body: Body) -> Result<ReplyBody, Error> {
        Ok(match body {
            Body::Read { txn, what, .. } => {
                let mut state = self.state.lock();
                let found = self.find(&state.rows, group, Timestamp::MAX, &what);
                state.read.entry(txn).or_default().push((group, what, found.clone()));
                ReplyBody::Read { found, ahead: Timestamp::MIN }
            }
            Body::Snapshot { at, what } => {
                self.state.lock().root_reads += u64::from(group == GroupId::ROOT);
                let at = match at {
                    ReadAt::Exactly(at) => at,
                    ReadAt::Newest { at_least } => at_least.max(self.time.tick()),
                };
                while self.time.tick() <= at {} // later writes get later timestamps
                ReplyBody::Snapshot {
                    at,
                    found: self.find(&self.state.lock().rows, group, at, &what),
                }
            }
            Body::SafeTime { .. } => ReplyBody::SafeTime(self.time.tick()),
            Body::Prepare { txn, writes, .. } => {
                self.state.lock().prepared.insert((txn, group), writes);
                ReplyBody::Done
            }
            Body::Commit { txn, writes, participants, before, .. } => {
                let at = self.commit(txn, writes, &participants, before).await?;
                ReplyBody::Committed(Receipt::plain(at, group))
            }
            Body::Rollback { .. } | Body::KeepAlive { .. } | Body::Retain(_) | Body::Status => {
                ReplyBody::Done
            }
            other => unreachable!("not asked by these tests: {other:?}"),
        })
    }
}

struct FakeTransport(Arc<Groups>);

impl Transport for FakeTransport {
    fn call(&self, _: NodeId, request: Request) -> BoxFuture<'static, Result<Reply, Error>> {
        let groups = self.0.clone();
        Box::pin(async move {
            groups.delay().await;
            groups.delay_writes(&request.body).await;
            let body = groups.answer(request.group, request.body).await;
            groups.delay().await;
            Ok(Reply { ballot: Ballot::default(), body: body? })
        })
    }

    fn cast(&self, _: NodeId, _: Request) {}

    fn nodes(&self) -> Vec<NodeId> {
        vec![NodeId(1)]
    }

    /// Returns an old level, at which an insert reads its key before committing.
    fn level(&self, _: NodeId) -> u32 {
        3
    }
}

/// Returns the timestamps of all writes in a range.
pub fn written(history: &History, range: &KeyRange) -> BTreeSet<Timestamp> {
    let rows = history.iter().filter(|(key, _)| range.contains(key));
    rows.flat_map(|(_, versions)| versions.keys().copied()).collect()
}
