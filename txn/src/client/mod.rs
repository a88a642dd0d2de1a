//! The client side of transactions: reads, buffered writes, two-phase commit and retries.
//!
//! This is plain `async` code built on three traits. It is polled by tokio in production and by the
//! simulator's scheduler in simulations. [`Network`] delivers a request to a node,
//! [`ClientClock`] tells the time and sleeps, and [`Placement`] maps keys to groups.
//!
//! - [`Client::begin`] and [`Client::run`]: read-write transactions ([`ReadWrite`], X1–X9),
//!   optionally with a deadline ([`TransactionOptions`]). [`Client::begin_as`] also chooses the
//!   [`Isolation`] and the way of [`Waiting`].
//! - [`Client::snapshot`]: reads at one timestamp without locks ([`Snapshot`], R3–R6). A
//!   [`TimestampBound`] says how recent it must be. With a [`SessionToken`], a read includes what a
//!   session has seen elsewhere.
//! - [`raise()`]: raises the level of a universe, so that newer encodings may be written.
//! - [`router`]: finds a group's leader or its nearest replica, and retries requests.
//!
//! ## Dropped futures
//! Every future in this module may be dropped at any time. Dropping a read leaves the transaction
//! unchanged. Dropping the last clone of a transaction releases its locks. If a commit is dropped,
//! the groups soon commit or abort the transaction without the client (X9). Locks are released by
//! one message, which may be lost. The servers then release them after ten seconds of silence (X4).

mod absent;
mod batch;
mod bounds;
mod buffer;
mod cache;
mod changed;
mod commit;
mod compare;
mod confirm;
mod derived;
mod draws;
mod followers;
mod isolation;
mod keep_alive;
mod leader_zones;
mod locking_reads;
mod locking_scans;
mod locks_first;
mod mover;
pub mod network;
mod notes;
mod observed;
mod optimistic;
mod options;
mod part;
mod participants;
mod phase;
mod pins;
mod placement;
mod placements;
mod portions;
mod prefetched;
mod private;
mod raise;
mod ranges;
mod read_only;
mod read_write;
mod releases;
pub mod router;
mod runs;
mod snapshot_reads;
mod spill;
mod statements;
mod table_locks;
mod token;
mod trips;
mod uses;
mod verify;
mod views;
mod waits;

pub use buffer::Savepoint;
pub use commit::{COMMIT_BYTES_MAX, LONG_BYTES};
pub use compare::Compared;
pub use isolation::{Isolation, WhenLocked};
pub use mover::{MoveStep, MovedRange, Watcher};
pub use options::{Begin, TransactionOptions};
pub use pins::{ChoosePeriod, Pinned};
pub use placement::{HashPlacement, Placement, SharedLayout};
pub use placements::{Assignment, Placements};
pub use raise::{RaiseSteps, raise};
pub use read_only::{Snapshot, TimestampBound};
pub use read_write::ReadWrite;
pub use releases::Mark;
pub use router::{Direction, Replicas};
pub use token::SessionToken;
pub use waits::{Arbiter, Verdict, Waiting};
pub use {batch::yield_now, bounds::CommitLease, bounds::SchemaHook};
pub(crate) use {commit::Attempt, options::Limits};
pub use {notes::TakenNotes, observed::Observed, observed::Observer};
pub use {private::PrivateRows, trips::Trips, views::View};

use crate::sizes::Sizes;
use futures::future::{BoxFuture, Either, select};
use network::Network;
use options::too_late;
use parking_lot::Mutex;
use proto::request::{Age, Receipt};
use proto::{Error, TxnId};
use rand::{RngExt, SeedableRng};
use router::Router;
use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use truetime::SeededRng;
use truetime::{Interval, Timestamp};

/// The delay before retrying a group that does not hold the requested keys yet.
const MOVED_PAUSE: Duration = Duration::from_millis(3);
/// The maximum delay between clock readings while [`Client::passed`] waits for a timestamp.
const PASSED_PAUSE_MAX: Duration = Duration::from_secs(1);

/// The clock of a client.
pub trait ClientClock: Send + Sync {
    /// The current interval.
    ///
    /// # Errors
    /// `ClockUnavailable` if the clock has no error bound (T5).
    fn now(&self) -> Result<Interval, Error>;
    /// Completes after `duration`.
    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()>;
    /// With cluster time, nothing may expire by a later time than this (T19). Other clocks have none.
    fn expiry_limit(&self) -> Option<Timestamp> {
        None
    }
}

/// The settings of a [`Client`].
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// Distinguishes this client's transactions from all others, even across process restarts.
    /// Choose it at random.
    pub client: u64,
    /// The seed for randomizing pauses.
    pub seed: u64,
    /// How long to wait for a reply before resending a request.
    pub attempt_ms: u64,
    /// The upper limit on the time-out for one request. The time-out doubles with every unanswered
    /// request, so that slow servers can still answer. If this value is below `attempt_ms`, the
    /// time-out stays at `attempt_ms`.
    pub attempt_ms_max: u64,
    /// How long an operation is retried in total. With the default, a wait for a lock does not count.
    pub operation_ms: u64,
    /// How long old versions are kept (R5), unless the root group stores another retention.
    pub retention: Duration,
    /// The maximum number of times that [`Client::run`] retries after `Aborted`.
    pub retries_max: u32,
    /// The interval between the keep-alives that [`Client::run`] sends (X4). Use a third of the
    /// servers' transaction time-out.
    pub keep_alive_ms: u64,
    /// The approximate size in bytes of the fragments into which [`Client::move_range`] splits a
    /// large range.
    pub fragment_bytes: u64,
}

impl ClientConfig {
    /// The time-outs of a cluster's clients. A first attempt waits about as long as a group needs to
    /// replace a silent leader.
    pub fn of_cluster() -> ClientConfig {
        ClientConfig { attempt_ms: 700, attempt_ms_max: 3_000, ..ClientConfig::default() }
    }
}

impl Default for ClientConfig {
    fn default() -> Self {
        ClientConfig {
            client: 0,
            seed: 0,
            attempt_ms: 2_000,
            attempt_ms_max: 0,
            operation_ms: 10_000,
            retention: Duration::from_secs(3_600),
            retries_max: 64,
            keep_alive_ms: 3_000,
            fragment_bytes: 64 << 20,
        }
    }
}

/// Errors that tell [`Client::run`] whether to try again.
pub trait Retryable: From<Error> {
    /// Whether the whole transaction should be retried (X11).
    fn is_aborted(&self) -> bool;
}

impl Retryable for Error {
    fn is_aborted(&self) -> bool {
        Error::is_aborted(self)
    }
}

/// A client for a universe. Cloning is cheap.
#[derive(Clone)]
pub struct Client {
    inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) router: Router,
    pub(crate) clock: Arc<dyn ClientClock>,
    pub(crate) placement: Arc<dyn Placement>,
    pub(crate) config: ClientConfig,
    pub(crate) sizes: Sizes,
    seq: AtomicU64,
    rng: Mutex<SeededRng>,
    observer: OnceLock<Observer>,
}

impl Inner {
    fn next_txn(&self) -> TxnId {
        let seq = self.seq.fetch_add(1, Ordering::Relaxed);
        TxnId { client: self.config.client, seq }
    }

    /// Retries `ask` for as long as it fails because its keys have moved (S3), up to the operation
    /// time limit. `ask` must look up the group on each call.
    pub(crate) async fn follow<T, F, Fut>(&self, limits: Limits, ask: F) -> Result<T, Error>
    where
        F: Fn() -> Fut,
        Fut: Future<Output = Result<T, Error>>,
    {
        let mut give_up = None;
        loop {
            let fragment = match ask().await {
                Err(Error::Moved { fragment }) => fragment,
                answer => return answer,
            };
            let now = self.clock.now()?;
            let until = *give_up.get_or_insert(limits.give_up_at(now)?);
            if now.latest() >= until {
                return Err(Error::DeadlineExceeded("the keys are moving to another group".into()));
            }
            if fragment.is_none() {
                // The new group may not have applied the move yet, or this client's layout is out
                // of date.
                self.clock.sleep(MOVED_PAUSE).await;
                Box::pin(self.look_up_layout(limits)).await?;
            }
        }
    }

    /// See [`Client::passed`].
    async fn passed(&self, at: Timestamp) -> Result<(), Error> {
        loop {
            let now = self.clock.now()?;
            if now.after(at) {
                return Ok(());
            }
            let rest = at.next().since(now.earliest());
            self.clock.sleep(rest.clamp(Duration::from_micros(1), PASSED_PAUSE_MAX)).await;
        }
    }

    /// Waits until a strong snapshot is at or above `at` (G44).
    async fn reached(&self, at: Timestamp) -> Result<(), Error> {
        while let latest = self.clock.now()?.latest()
            && latest < at
        {
            self.clock.sleep(at.since(latest).min(PASSED_PAUSE_MAX)).await;
        }
        Ok(())
    }

    /// Sleeps for a time that grows with `attempt`. Jitter keeps two clients from colliding again.
    pub(crate) fn back_off(&self, attempt: u32) -> BoxFuture<'static, ()> {
        let ceiling_us = 500u64 << attempt.min(8);
        let pause_us = self.rng.lock().random_range(ceiling_us / 4..=ceiling_us);
        self.clock.sleep(Duration::from_micros(pause_us))
    }
}

impl Client {
    /// Creates a client from its components.
    pub fn new(
        network: Arc<dyn Network>,
        clock: Arc<dyn ClientClock>,
        placement: Arc<dyn Placement>,
        config: ClientConfig,
    ) -> Client {
        let sizes = network.sizes();
        let router = Router::new(network, clock.clone(), placement.clone(), &config);
        let rng = Mutex::new(SeededRng::seed_from_u64(config.seed));
        let (seq, observer) = (AtomicU64::new(1), OnceLock::new());
        let inner = Inner { router, clock, placement, config, sizes, seq, rng, observer };
        Client { inner: Arc::new(inner) }
    }

    /// The current interval according to this client's clock.
    ///
    /// # Errors
    /// `ClockUnavailable` if the clock has no error bound.
    pub fn now(&self) -> Result<Interval, Error> {
        self.inner.clock.now()
    }

    /// Waits until `at` has certainly passed according to this client's clock.
    ///
    /// # Errors
    /// `ClockUnavailable` if the clock has no error bound.
    pub async fn passed(&self, at: Timestamp) -> Result<(), Error> {
        self.inner.passed(at).await
    }

    /// Whether the universe keeps its own time, which may be far from UTC (T14).
    pub fn has_cluster_time(&self) -> bool {
        self.inner.clock.expiry_limit().is_some()
    }

    /// The time by which rows, change records and backups expire, if it is `now` (T19).
    pub fn expiry_time(&self, now: Timestamp) -> Timestamp {
        self.inner.clock.expiry_limit().map_or(now, |limit| limit.min(now))
    }

    /// With cluster time, makes a restore begin above the timestamps in its rows (T12).
    ///
    /// # Errors
    /// `FailedPrecondition` if that would take long.
    pub async fn await_backup_time(&self, at: Timestamp) -> Result<(), Error> {
        const WAIT_S_MAX: u64 = 10;
        if !self.has_cluster_time() {
            return Ok(());
        }
        match at.since(self.now()?.earliest()).as_secs() {
            ..=WAIT_S_MAX => self.passed(at).await,
            ahead_s => Err(Error::FailedPrecondition(format!(
                "the backup is {ahead_s} s ahead of this universe's time; wait that long, or stop all \
             servers and start them with --clock cluster:after={}",
                at.micros()
            ))),
        }
    }

    /// Sleeps for `duration` on this client's clock.
    pub async fn pause(&self, duration: Duration) {
        self.inner.clock.sleep(duration).await;
    }

    /// Like [`pause`](Self::pause), but the future does not keep the client.
    pub fn pause_alone(&self, duration: Duration) -> impl Future<Output = ()> + Send + use<> {
        let clock = self.inner.clock.clone();
        async move { clock.sleep(duration).await }
    }

    /// The settings of this client.
    pub fn config(&self) -> &ClientConfig {
        &self.inner.config
    }

    /// The sizes at which work counts as large.
    pub fn sizes(&self) -> Sizes {
        self.inner.sizes
    }

    /// The placement that this client uses.
    pub fn placement(&self) -> &dyn Placement {
        self.inner.placement.as_ref()
    }

    /// The router, for requests outside transactions, such as status.
    pub fn router(&self) -> &Router {
        &self.inner.router
    }

    /// Begins a read-write transaction.
    ///
    /// # Errors
    /// Returns `ClockUnavailable` if the clock has no bound, which is needed to assign the
    /// transaction an age.
    pub fn begin(&self) -> Result<ReadWrite, Error> {
        self.begin_with(TransactionOptions::default())
    }

    /// Begins a read-write transaction with a deadline or other limits.
    ///
    /// # Errors
    /// The same as for [`begin`](Self::begin).
    pub fn begin_with(&self, options: TransactionOptions) -> Result<ReadWrite, Error> {
        self.begin_as(options.into())
    }

    /// Begins a read-write transaction with any isolation and way of waiting.
    ///
    /// # Errors
    /// The same as for [`begin`](Self::begin).
    pub fn begin_as(&self, begin: Begin) -> Result<ReadWrite, Error> {
        let now = self.now()?;
        let limits = self.inner.router.limits().with(&begin.options, now);
        Ok(ReadWrite::new(self.inner.clone(), begin, limits, now.latest()))
    }

    /// Begins a new attempt at an aborted transaction, with a new id but the same age (X2). Keeping
    /// the age gives it priority over all transactions that began later, so it eventually succeeds.
    /// [`ReadWrite::again`] also keeps the deadline.
    pub fn begin_again(&self, age: Age) -> ReadWrite {
        let limits = self.inner.router.limits();
        let begin = Begin { age: Some(age), ..Begin::default() };
        ReadWrite::new(self.inner.clone(), begin, limits, age.start)
    }

    /// Begins a read-only transaction, which reads at a single timestamp and takes no locks (R3,
    /// R4). If the bound allows several timestamps, the first read chooses one.
    ///
    /// # Errors
    /// `TimestampInFuture`, or `ClockUnavailable` if the clock has no error bound. A timestamp that
    /// is too old fails at the first read (R5).
    pub fn snapshot(&self, bound: TimestampBound) -> Result<Snapshot, Error> {
        self.snapshot_with(bound, &TransactionOptions::default())
    }

    /// Begins a read-only transaction with a deadline or other limits.
    ///
    /// # Errors
    /// The same as for [`snapshot`](Self::snapshot).
    pub fn snapshot_with(
        &self,
        bound: TimestampBound,
        options: &TransactionOptions,
    ) -> Result<Snapshot, Error> {
        Snapshot::choose(self.inner.clone(), bound, options)
    }

    /// Runs a transaction and commits it, retrying whenever it aborts (X2, X11).
    ///
    /// The closure is called once per attempt and must not carry state over from an earlier
    /// attempt. If it fails with an error other than `Aborted`, the transaction is rolled back. If
    /// it had lost a lock by then, the error counts as `Aborted` (X30).
    ///
    /// The locks are kept alive while the closure runs (X4). If an attempt has assumed that keys have
    /// no rows ([`read_new`](ReadWrite::read_new)), it is retried after any error except
    /// `OutcomeUnknown`.
    ///
    /// # Errors
    /// Returns any error from the closure or the commit.
    pub async fn run<T, E, F, Fut>(&self, work: F) -> Result<(T, Receipt), E>
    where
        E: Retryable,
        F: FnMut(ReadWrite) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        self.run_as(Begin::default(), work).await
    }

    /// Like [`run`](Self::run), with another isolation or a deadline that covers all attempts.
    /// If the closure is still running at the deadline, its future is dropped.
    ///
    /// # Errors
    /// Returns any error from the closure or the commit, or `DeadlineExceeded` if the deadline
    /// passes during the closure or between attempts.
    pub async fn run_as<T, E, F, Fut>(&self, begin: Begin, work: F) -> Result<(T, Receipt), E>
    where
        E: Retryable,
        F: FnMut(ReadWrite) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let first = self.begin_as(begin)?;
        self.run_from(first, work).await
    }

    /// Like [`run`](Self::run), but the transaction counts as older than all others (X2). It takes
    /// the locks of open transactions instead of waiting for them.
    ///
    /// # Errors
    /// Returns any error from the closure or the commit.
    pub async fn run_as_oldest<T, E, F, Fut>(&self, work: F) -> Result<(T, Receipt), E>
    where
        E: Retryable,
        F: FnMut(ReadWrite) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let age = Age { start: Timestamp::MIN, first: self.inner.next_txn() };
        self.run_from(self.begin_again(age), work).await
    }

    /// Runs attempts until one commits. `txn` is the first attempt.
    ///
    /// Each closure compiles this function again, so its long steps are functions that are not generic.
    async fn run_from<T, E, F, Fut>(
        &self,
        mut txn: ReadWrite,
        mut work: F,
    ) -> Result<(T, Receipt), E>
    where
        E: Retryable,
        F: FnMut(ReadWrite) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let retries_max = txn.shared.options.retries_max.unwrap_or(self.inner.config.retries_max);
        txn.shared.state.lock().locks_first.note_repeatable();
        let mut attempt = 0;
        loop {
            let mut is_unknown = false;
            // Box the future to save stack space, because unoptimized builds keep several copies of
            // a future on the stack.
            let worked = match select(Box::pin(work(txn.clone())), txn.alive_until_late()).await {
                Either::Left((worked, _)) => Ok(worked),
                Either::Right((late, _)) => Err(late),
            };
            let failed = match worked.inspect_err(|_| txn.release())? {
                Ok(value) => match txn.commit().await {
                    Ok(receipt) => return Ok((value, receipt)),
                    Err(error) => {
                        is_unknown = matches!(error, Error::OutcomeUnknown { .. });
                        E::from(error)
                    }
                },
                Err(error) if error.is_aborted() => {
                    // Release the locks, but skip the wait that `rollback` performs. The caller
                    // never reports an aborted attempt's reads, so their timestamps need not have
                    // passed.
                    txn.release();
                    error
                }
                Err(error) => txn.end_after_failure().await.map_or_else(E::from, |()| error),
            };
            if txn.has_assumed() && !is_unknown {
                txn = txn.again(); // the next attempt reads and finds the cause
                continue;
            }
            if !failed.is_aborted() || attempt >= retries_max {
                return Err(failed);
            }
            attempt += 1;
            txn = self.after_back_off(txn, attempt).await?;
        }
    }

    /// Waits after an abort, and begins the next attempt unless the deadline has passed.
    fn after_back_off(
        &self,
        txn: ReadWrite,
        attempt: u32,
    ) -> BoxFuture<'_, Result<ReadWrite, Error>> {
        Box::pin(async move {
            self.inner.back_off(attempt).await;
            match txn.deadline().filter(|_| txn.is_late()) {
                Some(deadline) => Err(too_late(deadline)),
                None => Ok(txn.again()),
            }
        })
    }
}

#[cfg(test)]
mod tests;
