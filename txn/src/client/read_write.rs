//! One attempt at a read-write transaction: its handle, its state and its end (X1).
//!
//! Reads take locks at the group leaders (`locking_reads.rs`, `locking_scans.rs`). Writes are
//! buffered (`buffer.rs`) until the commit (`commit.rs`), but the attempt's own reads see them.

use super::absent::Assumption;
use super::batch::Batches;
use super::bounds::Bounds;
use super::buffer::Buffer;
use super::cache::Cache;
use super::confirm::Failures;
use super::locks_first::LocksFirst;
use super::notes::Notes;
use super::options::{Limits, TransactionOptions};
use super::participants::Participants;
use super::phase::{Phase, ended};
use super::prefetched::PrefetchedLocks;
use super::releases::Numbers;
use super::spill::Capacity;
use super::table_locks::LockedTables;
use super::uses::Uses;
use super::views::Reads;
use super::waits::{Waiting, Waits};
use super::{Begin, CommitLease, Inner, Isolation, Snapshot};
use parking_lot::Mutex;
use proto::claim::{Claim, Need};
use proto::command::Handover;
use proto::locking::Aim;
use proto::operation::Operation;
use proto::request::{Age, LockMode};
use proto::{Error, GroupId, TxnId};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use truetime::Timestamp;

/// The maximum number of clock readings during a rollback's wait. A rollback waits until the commit
/// timestamps of the rows that were read have passed.
const LOOKS_MAX: u32 = 4;
/// The maximum delay between clock readings while a rollback waits.
const LOOK_PAUSE_MAX: Duration = Duration::from_secs(1);

/// A read-write transaction. Cloning is cheap, and all clones refer to the same transaction.
/// Dropping the last clone without committing releases its locks.
#[derive(Clone)]
pub struct ReadWrite {
    pub(super) shared: Arc<Shared>,
    /// Reads through this handle see only the first `visible` writes of the transaction.
    pub(super) visible: usize,
    /// The lock that reads through this handle take instead of their mode.
    pub(super) need: Option<Need>,
    /// Whether reads through this handle see the snapshot, if the attempt has snapshot isolation.
    pub(super) is_viewing: bool,
    /// The snapshot of the statement that made this handle. Its rows may be read after the next one.
    /// In an optimistic attempt, the snapshot against which this handle validates.
    pub(super) statement: Option<Snapshot>,
    /// See [`deriving`](Self::deriving).
    pub(super) is_deriving: bool,
    pub(super) may_wait: bool,
    /// Whether reads through this handle wait for others that may share their request.
    pub(super) gathers: bool,
    /// What reads through this handle lock, and the number of a conditional request.
    pub(super) aim: (Aim, u32),
}

pub(super) struct Shared {
    pub inner: Arc<Inner>,
    pub txn: TxnId,
    pub age: Age,
    pub isolation: Isolation,
    pub waiting: Waiting,
    pub lease: Option<Arc<dyn CommitLease>>,
    pub options: TransactionOptions,
    pub limits: Limits,
    /// Whether this is the transaction's first attempt.
    pub is_first: bool,
    pub state: Mutex<State>,
    /// The batches that are still open to reads, keyed by group and claim.
    pub(super) batches: Batches<(GroupId, Claim)>,
    pub(super) trips: OnceLock<Arc<super::Trips>>,
    pub(super) private: OnceLock<Box<super::private::Seen>>,
}

/// The state of an attempt. Each part has a file of its own, and keeps its fields private.
#[derive(Default)]
pub(super) struct State {
    pub phase: Phase,
    pub buffer: Buffer,
    pub capacity: Capacity,
    /// The notes about the writes.
    pub notes: Notes,
    /// The stored rows that were read.
    pub cache: Cache,
    pub reads: Reads,
    pub participants: Participants,
    pub locks_first: LocksFirst,
    pub bounds: Bounds,
    pub waits: Waits,
    pub numbers: Numbers,
    pub locked_tables: LockedTables,
    pub prefetched: PrefetchedLocks,
    pub uses: Uses,
    pub assumption: Assumption,
    pub failures: Failures,
    /// The newest commit timestamp that a read depended on, which is the highest `ahead` in any
    /// `ReplyBody::Read`. It may be in the future, because locks can be released to waiting
    /// transactions before the commit wait ends.
    pub(super) seen: Timestamp,
}

impl State {
    /// Notes that the attempt has lost locks. Further reads ask the groups, which refuse them.
    /// Returns `error`.
    pub fn note_abort(&mut self, error: Error) -> Error {
        self.failures.note_read_abort(error.clone());
        self.cache = Cache::default();
        error
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        let state = self.state.get_mut();
        if state.phase.is_open() {
            for group in state.participants.asked() {
                self.inner.router.post(*group, Operation::Rollback { txn: self.txn });
            }
        }
    }
}

impl ReadWrite {
    pub(super) fn new(
        inner: Arc<Inner>,
        begin: Begin,
        limits: Limits,
        now: Timestamp,
    ) -> ReadWrite {
        let Begin { isolation, waiting, lease, options, age } = begin;
        let txn = inner.next_txn();
        let is_first = age.is_none();
        let observer = inner.observer.get().copied();
        let start = || observer.and_then(|observer| (observer.start)()).unwrap_or(now);
        let age = age.unwrap_or_else(|| Age { start: start(), first: txn });
        let state = Mutex::new(State {
            capacity: Capacity::new(inner.sizes),
            reads: Reads::new(isolation),
            waits: Waits::new(&waiting, isolation),
            ..State::default()
        });
        let batches = Batches::default();
        let shared = Shared {
            inner,
            txn,
            age,
            isolation,
            waiting,
            lease,
            options,
            limits,
            is_first,
            state,
            batches,
            trips: OnceLock::new(),
            private: OnceLock::new(),
        };
        let attempt = ReadWrite::of(Arc::new(shared));
        observer.inspect(|observer| (observer.begun)(&attempt));
        if let Some(arbiter) = &attempt.shared.waiting.arbiter {
            arbiter.admit(txn);
        }
        attempt
    }

    pub(super) fn of(shared: Arc<Shared>) -> ReadWrite {
        ReadWrite {
            shared,
            visible: usize::MAX,
            need: None,
            is_viewing: false,
            statement: None,
            is_deriving: false,
            may_wait: true,
            gathers: true,
            aim: Default::default(),
        }
    }

    /// Begins a new attempt at this aborted transaction, with a new id but the same age (X2),
    /// isolation, options and deadline. Keeping the age gives it priority over all transactions that began
    /// later, so it eventually succeeds.
    #[must_use]
    pub fn again(&self) -> ReadWrite {
        let Shared { inner, age, isolation, waiting, lease, options, limits, .. } = &*self.shared;
        let begin = Begin {
            isolation: *isolation,
            waiting: waiting.clone(),
            lease: lease.clone(),
            options: *options,
            age: Some(*age),
        };
        let next = ReadWrite::new(inner.clone(), begin, *limits, age.start);
        {
            let (before, mut state) = (self.shared.state.lock(), next.shared.state.lock());
            state.assumption = before.assumption.again();
            state.failures = before.failures.again();
            state.locks_first = before.locks_first.again();
        }
        next
    }

    /// Counts the later reads, also those of its snapshots, and returns their counter.
    pub fn count_trips(&self) -> Arc<super::Trips> {
        let trips = self.shared.trips.get_or_init(Arc::default);
        if let Some(snapshot) = self.shared.state.lock().reads.snapshot() {
            snapshot.count_trips(trips.clone());
        }
        trips.clone()
    }

    /// The id of this attempt.
    pub fn id(&self) -> TxnId {
        self.shared.txn
    }

    /// The transaction's age, which carries over to the next attempt (X2).
    pub fn age(&self) -> Age {
        self.shared.age
    }

    /// The isolation with which the transaction has begun.
    pub fn isolation(&self) -> Isolation {
        self.shared.isolation
    }

    /// The transaction's deadline, if any.
    pub fn deadline(&self) -> Option<Timestamp> {
        self.shared.limits.deadline
    }

    /// Returns a handle to the same transaction whose reads take this lock, whatever mode they name.
    /// They return whole rows of all paths, but the caller may use only what the claim reads (X18).
    #[must_use]
    pub fn claiming(&self, need: impl Into<Need>) -> ReadWrite {
        ReadWrite { need: Some(need.into()), ..self.clone() }
    }

    /// Returns a handle to the same transaction for reads that no other read can join.
    #[must_use]
    pub fn alone(mut self) -> ReadWrite {
        self.gathers = false;
        self
    }

    pub(super) fn need(&self, mode: LockMode) -> Need {
        self.need.unwrap_or(Claim::from(mode).into())
    }

    /// The timestamp that must pass before the client acts on what it has read (X8). After
    /// `lock_range`, it is at or above every earlier commit timestamp in that group.
    pub(super) fn newest_seen(&self) -> Timestamp {
        self.shared.state.lock().seen
    }

    /// Moves a range into or out of the group when the transaction commits (S3).
    pub(super) fn hand_over(&self, group: GroupId, handover: Handover) {
        self.shared.state.lock().participants.hand_over(group, handover);
    }

    /// Releases the locks and discards the buffered writes.
    ///
    /// Returns once the commit timestamps of all rows read have certainly passed (X8), usually
    /// after a few ε. The caller may then report those rows. Without a clock bound, the call
    /// returns after a few seconds. The locks are released before the wait.
    pub async fn rollback(&self) {
        if self.has_ended() {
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
            match state.phase {
                Phase::Executing => state.phase.advance(Phase::Closed),
                phase if phase.is_open() => state.phase.advance(Phase::Aborted),
                _ => return,
            }
            // Other handles may live on, and must not keep the files.
            (*state.buffer.runs_mut(), *state.notes.runs_mut()) = Default::default();
            state.participants.take_asked()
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

    pub(super) fn open_state(&self) -> Result<parking_lot::MutexGuard<'_, State>, Error> {
        let state = self.shared.state.lock();
        if state.phase.is_open() { Ok(state) } else { Err(ended()) }
    }

    pub(super) fn phase(&self) -> Phase {
        self.shared.state.lock().phase
    }
}
