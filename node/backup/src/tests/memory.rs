//! An in-memory universe: one versioned map, a simulated clock, and clients that can be killed at
//! any request.

use crate::catalog::Catalog;
use futures::future::{BoxFuture, poll_fn};
use parking_lot::Mutex;
use proto::command::Pin;
use proto::keys::{Row, Value, Version, Write};
use proto::operation::Selection;
use proto::operation::{Call, Commit, Operation, Read};
use proto::request::{Found, ReadAt, ReadSet, Receipt, Reply, ReplyBody};
use proto::{Ballot, Error, Fragment, GroupId, Key, KeyRange, NodeId, Page};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;
use std::time::Duration;
use truetime::{Interval, Timestamp};
use txn::client::network::{Network, Sent};
use txn::client::{Client, ClientClock, ClientConfig, Placement, SharedLayout};

/// Number of rows per page. Kept small so that reads span several pages.
const PAGE_ROWS: usize = 3;
/// How long old versions stay readable.
const RETENTION: Duration = Duration::from_secs(3_600);
/// How many times a sleeping task is polled before it wakes. This lets other tasks run first.
const POLLS: u32 = 20;

type Versions = BTreeMap<Timestamp, Option<Value>>;

#[derive(Default)]
struct State {
    rows: BTreeMap<Key, Versions>,
    /// In-flight commits left by killed clients.
    late: Vec<(Vec<Write>, Option<Timestamp>)>,
    /// The pinned snapshots, which stay readable beyond [`RETENTION`].
    pins: Vec<Pin>,
    horizon: Timestamp,
    /// How long a commit takes if it writes table rows.
    slowness: Duration,
}

/// A universe. Clones share their state.
#[derive(Clone)]
pub struct World {
    state: Arc<Mutex<State>>,
    now_us: Arc<AtomicU64>,
    placement: Arc<SharedLayout>,
}

impl World {
    /// Creates an empty universe with `groups` groups.
    pub fn new(groups: u32) -> World {
        let placement = Arc::new(SharedLayout::default());
        for group in 2..=groups {
            // Row keys are numbers, and each group starts ten rows after the previous one.
            let range = KeyRange { start: in_table(&format!("00{}", group - 1)), end: Key::new() };
            let since = Timestamp::from_micros(u64::from(group));
            placement.learn(&Fragment { range, group: GroupId(group), since });
        }
        let now_us = Arc::new(AtomicU64::new(1_700_000_000_000_000));
        World { state: Arc::default(), now_us, placement }
    }

    /// Writes rows. A key without a value is deleted. Returns the commit timestamp.
    pub fn write(&self, writes: impl IntoIterator<Item = (Key, Option<Value>)>) -> Timestamp {
        let at = self.tick();
        let mut state = self.state.lock();
        for (key, value) in writes {
            state.rows.entry(key).or_default().insert(at, value);
        }
        at
    }

    /// Removes a range with all its versions.
    pub fn clear(&self, range: &KeyRange) {
        self.state.lock().rows.retain(|key, _| !range.contains(key));
    }

    /// Returns the rows at a timestamp.
    pub fn at(&self, at: Timestamp) -> BTreeMap<Key, Value> {
        let state = self.state.lock();
        let newest = |(key, versions): (&Key, &Versions)| {
            Some((key.clone(), versions.range(..=at).next_back()?.1.clone()?))
        };
        state.rows.iter().filter_map(newest).collect()
    }

    /// Sets how long a commit takes if it writes table rows.
    pub fn slow_down(&self, slowness: Duration) {
        self.state.lock().slowness = slowness;
    }

    /// Returns the number of pinned snapshots.
    pub fn pinned(&self) -> usize {
        self.state.lock().pins.len()
    }

    /// Advances the clock.
    pub fn pass(&self, duration: Duration) {
        self.now_us.fetch_add(duration.as_micros() as u64, Ordering::SeqCst);
    }

    /// Delivers the commits left by killed clients, and returns how many there were.
    pub fn late_commits_arrive(&self) -> usize {
        let late = std::mem::take(&mut self.state.lock().late);
        for (writes, before) in &late {
            let _ = self.commit(writes, *before); // no client is left to receive the result
        }
        late.len()
    }

    /// Creates a client that is killed on request number `killed_at`, counting from 0. Later
    /// requests fail too.
    pub fn client(&self, number: u64, killed_at: u64) -> Client {
        let config = ClientConfig { client: number, seed: number, ..ClientConfig::default() };
        let wire = Wire { world: self.clone(), left: AtomicU64::new(killed_at) };
        let clock = Arc::new(self.clone());
        Client::new(Arc::new(wire), clock, self.placement.clone(), config)
    }

    fn tick(&self) -> Timestamp {
        Timestamp::from_micros(self.now_us.fetch_add(10, Ordering::SeqCst))
    }

    fn commit(&self, writes: &[Write], before: Option<Timestamp>) -> Result<Timestamp, Error> {
        if writes.iter().any(|write| write.key >= in_table("")) {
            self.pass(self.state.lock().slowness);
        }
        if before.is_some_and(|before| self.tick() >= before) {
            return Err(Error::aborted("too late"));
        }
        Ok(self.write(writes.iter().map(|write| (write.key.clone(), write.value.clone()))))
    }

    fn read(&self, group: GroupId, at: Timestamp, read_set: ReadSet) -> Found {
        let state = self.state.lock();
        let newest = |versions: &Versions| {
            let (written, value) = versions.range(..=at).next_back()?;
            Some((*written, value.clone()?))
        };
        match read_set {
            ReadSet::Keys(keys) => {
                Found::Values(keys.iter().map(|key| newest(state.rows.get(key)?)).collect())
            }
            ReadSet::Range { range, .. } => {
                Found::Page(self.page(&state.rows, group, &range, newest))
            }
            ReadSet::Size(_) => unreachable!("backups read no sizes"),
            ReadSet::History { range, after, resume } => {
                let from = resume.unwrap_or((range.start.clone(), after));
                Found::History(history(&state.rows, &range, after, at, &from))
            }
            ReadSet::Cuts { .. } => Found::Cuts(Vec::new()),
        }
    }

    fn page(
        &self,
        rows: &BTreeMap<Key, Versions>,
        group: GroupId,
        range: &KeyRange,
        newest: impl Fn(&Versions) -> Option<(Timestamp, Value)>,
    ) -> Page {
        let inside = rows.range(range.start.clone()..).take_while(|(key, _)| range.contains(key));
        let mut page = Page::default();
        for (key, versions) in inside.filter(|(key, _)| self.placement.group_of(key) == group) {
            let Some((written, value)) = newest(versions) else { continue };
            if page.rows.len() == PAGE_ROWS {
                page.resume = Some(key.clone());
                break;
            }
            page.rows.push(key, &value, written);
        }
        page
    }

    /// Returns the oldest readable timestamp, which never decreases.
    fn horizon(&self) -> Timestamp {
        let now = Timestamp::from_micros(self.now_us.load(Ordering::SeqCst));
        let mut state = self.state.lock();
        let pins = state.pins.iter().filter(|pin| pin.until > now).map(|pin| pin.at);
        let horizon = pins.min().unwrap_or(Timestamp::MAX).min(now.minus(RETENTION));
        state.horizon = state.horizon.max(horizon);
        state.horizon
    }

    fn check_kept(&self, at: Timestamp, read_set: &ReadSet) -> Result<(), Error> {
        let at = match read_set {
            ReadSet::History { after, .. } => at.min(*after),
            _ => at,
        };
        let horizon = self.horizon();
        (at >= horizon).then_some(()).ok_or(Error::SnapshotTooOld { at, horizon })
    }

    fn answer(&self, group: GroupId, body: Operation) -> Result<Reply, Error> {
        let body = match body {
            Operation::Read(Read { what: Selection::Plain(what), .. }) => {
                let found = self.read(group, Timestamp::MAX, what);
                ReplyBody::Read { found, ahead: Timestamp::MIN }
            }
            Operation::Retain(retention) => {
                self.state.lock().pins = retention.pins.into_values().collect();
                ReplyBody::Done
            }
            Operation::Snapshot { at: ReadAt::Exactly(at), what: Selection::Plain(what) } => {
                self.check_kept(at, &what)?;
                ReplyBody::Snapshot { at, found: self.read(group, at, what) }
            }
            Operation::Commit(Commit { writes, participants, before, .. }) => {
                assert!(participants.is_empty(), "a transaction of several groups");
                ReplyBody::Committed(Receipt::plain(self.commit(&writes.rows, before)?, group))
            }
            Operation::Rollback { .. } | Operation::KeepAlive { .. } => ReplyBody::Done,
            other => unreachable!("unexpected request: {other:?}"),
        };
        Ok(Reply { ballot: Ballot::default(), body })
    }
}

/// Returns one page of the versions in `range` with timestamps in `(after, upto]`. The page starts
/// after the key and timestamp in `from`.
fn history(
    rows: &BTreeMap<Key, Versions>,
    range: &KeyRange,
    after: Timestamp,
    upto: Timestamp,
    from: &(Key, Timestamp),
) -> proto::keys::Versions {
    let inside = rows.range(range.start.clone()..).take_while(|(key, _)| range.contains(key));
    let all = inside.flat_map(|(key, versions)| {
        let window = versions.range(after.next()..=upto);
        window.map(|(at, value)| Version { key: key.clone(), at: *at, value: value.clone() })
    });
    let mut rest = all.filter(|version| (&version.key, version.at) > (&from.0, from.1));
    let versions: Vec<Version> = rest.by_ref().take(PAGE_ROWS).collect();
    let last = versions.last().map(|last| (last.key.clone(), last.at));
    let resume = last.filter(|_| rest.next().is_some());
    proto::keys::Versions { versions, resume, horizon: Timestamp::MIN }
}

struct Wire {
    world: World,
    /// Number of requests until the client is killed.
    left: AtomicU64,
}

impl Network for Wire {
    fn send(&self, _: NodeId, request: Call) -> Sent {
        let left = self.left.load(Ordering::SeqCst);
        self.left.store(left.saturating_sub(1), Ordering::SeqCst);
        let answer = match (left, request.operation) {
            // Keep the commit for later delivery, but only if it holds no locks. A commit with
            // locks would fail, because a killed client loses its locks.
            (0, Operation::Commit(Commit { writes, before, holds_locks: false, .. })) => {
                self.world.state.lock().late.push((writes.rows, before));
                Err(killed())
            }
            (0, _) => Err(killed()),
            (_, body) => self.world.answer(request.group, body),
        };
        Box::pin(async move { Some(answer) })
    }

    fn post(&self, _: NodeId, _: Call) {}

    fn nodes(&self) -> Vec<NodeId> {
        vec![NodeId(1)]
    }
}

/// The error that a killed client gets.
fn killed() -> Error {
    Error::FailedPrecondition("killed".into())
}

impl ClientClock for World {
    fn now(&self) -> Result<Interval, Error> {
        let now = self.tick();
        Ok(Interval::new(now, now))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let world = self.clone();
        let mut polls = 0;
        Box::pin(poll_fn(move |context| {
            if polls == POLLS {
                world.pass(duration);
                return Poll::Ready(());
            }
            polls += 1;
            context.waker().wake_by_ref();
            Poll::Pending
        }))
    }
}

/// Returns a test catalog. Each row with a `t` right after the root group's key prefix represents a
/// table, and its value is the table name.
pub fn catalog() -> Catalog {
    fn all(rows: &[Row]) -> Vec<Write> {
        let write = |row: &Row| Write { key: row.key.clone(), value: Some(row.value.clone()) };
        rows.iter().map(write).collect()
    }
    let names = |rows: &[Row]| {
        let tables = rows.iter().filter(|row| row.key[4] == b't');
        Ok(tables.map(|row| String::from_utf8_lossy(&row.value).into_owned()).collect())
    };
    Catalog {
        range: KeyRange { start: in_root("n"), end: in_root("u") },
        tables: names,
        reserve: |_, rows| Ok(all(&rows[..1.min(rows.len())])),
        adopt: |_, rows, _| Ok(all(rows)),
    }
}

/// Returns a key in the root group.
pub fn in_root(rest: &str) -> Key {
    Key::from([&[0; 4], rest.as_bytes()].concat())
}

/// Returns a table key.
pub fn in_table(rest: &str) -> Key {
    Key::from([&[0, 0, 0, 1], rest.as_bytes()].concat())
}
