//! This process's open read-write transactions, and the results of ended transactions.
//!
//! ```text
//!   begin ──▶ Active ── commit ──▶ Committed ── the same commit again: the same timestamp
//!               │  └─ answer lost ──▶ Unsettled ── the same commit again asks for the outcome
//!               ├─ rollback, failed commit ──▶ Ended
//!               └─ conflict, silence ──▶ Aborted ── the next attempt gets the same age (X2)
//! ```
//!
//! Clients do not send keep-alives, so this module sends them (X4). A client that has died does not
//! roll back either, so this module ends any transaction that is unused for [`IDLE_MAX`]. After
//! [`IDLE_AFTER`], any transaction that needs one of its locks aborts it (X25).
//!
//! `Rollback` succeeds only if the transaction can no longer commit. It cancels a commit that still
//! waits (X24), and otherwise waits for the commit's outcome.

mod later;
pub(crate) mod outcomes;

use crate::ambient::Ambient;
use crate::convert::failure::{self, Request};
use crate::data::caller::has_left;
use crate::registry::Registry;
use crate::session::answers::{Answer, Answers, Change};
use bytes::Bytes;
use futures::future::join;
use later::Later;
use parking_lot::Mutex;
use proto::request::{Age, Outcome};
use sql::IsolationRequest;
use sql::Parsed;
use sql::{Database, Error, ErrorKind, Params, Transaction};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::encoding::Prefix;
use tokio::sync::OwnedMutexGuard;
use tokio::task::AbortHandle;
use tonic::{Code, Status};
use truetime::Timestamp;
use txn::client::Begin;
use txn::client::ReadWrite;

/// The first byte of a read-write transaction id, and the id's length.
const READ_WRITE: u8 = b'w';
pub(crate) const ID_BYTES: usize = 17;
/// How long a transaction may be idle.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// After this time without a request, a transaction yields its locks to those that need them. It is
/// well below the ten seconds for which a statement waits.
const IDLE_AFTER: Duration = Duration::from_secs(4);
/// How long a transaction may be idle if a server is too old to let it yield.
const IDLE_MAX_UNMARKED: Duration = Duration::from_secs(9);
/// How long the gateway retries a transaction's first request after conflicts. This must be less
/// than the 30 seconds that clients wait for an answer.
const FIRST_REPEATED_FOR: Duration = Duration::from_secs(10);
/// Interval between keep-alives.
const KEEP_ALIVE: Duration = Duration::from_secs(3);
/// A transaction gets its keep-alive task after at most this time. Most end before, and so wake no
/// other thread.
const TASK_AFTER: Duration = Duration::from_millis(100);
/// Once `KNOWN_MAX` transactions are tracked, each new transaction evicts one that has ended.
const KNOWN_MAX: usize = 20_000;
/// How long commit results are kept, and the maximum number kept. Clients retry a commit if its
/// reply was lost.
const COMMITS_KEPT_FOR: Duration = Duration::from_secs(300);
const COMMITS_MAX: usize = 500_000;
/// The minimum time for which groups remember a commit's outcome.
const OUTCOME_KNOWN_FOR: Duration = Duration::from_secs(240);

/// The read-write transactions that clients have begun in this process.
pub(crate) struct Transactions {
    /// Distinguishes this process's ids from those of other processes.
    process: u64,
    next: AtomicU64,
    /// Whether new transactions are refused.
    is_stopping: AtomicBool,
    known: Mutex<BTreeMap<u64, Arc<OpenTransaction>>>,
    /// The last transaction of each regular session.
    last: Mutex<BTreeMap<String, u64>>,
    commits: Arc<Commits>,
    later: Arc<Later>,
}

/// The results of recent commits and their databases, keyed by transaction number.
type Commits = Mutex<BTreeMap<u64, (Timestamp, Prefix, Committed)>>;

/// A client's read-write transaction.
pub(crate) struct OpenTransaction {
    /// The id that clients send.
    pub id: Bytes,
    pub database: Arc<Database>,
    pub age: Age,
    /// Whether change streams may leave the transaction out.
    pub is_excluded: AtomicBool,
    isolation: IsolationRequest,
    number: u64,
    /// The transaction, for keep-alives and rollbacks. `None` once it has ended.
    alive: Mutex<Option<ReadWrite>>,
    /// Set before a rollback takes `alive`. No further attempt begins then.
    is_rolled_back: AtomicBool,
    /// Set before a commit looks at `alive`. So if a rollback has taken `alive` and finds this flag
    /// unset, no commit is ever sent.
    has_begun_commit: AtomicBool,
    /// Whether the groups may have the transaction marked as idle.
    is_marked: AtomicBool,
    /// Whether it has ever been marked.
    was_idle: AtomicBool,
    turn: Arc<tokio::sync::Mutex<Turn>>,
    ambient: Arc<Ambient>,
    began: Timestamp,
    last_use: Mutex<Timestamp>,
    keep_alive: Mutex<Option<AbortHandle>>,
    commits: Arc<Commits>,
    later: Arc<Later>,
}

/// A transaction's state. Only one request can use it at a time.
pub(crate) struct Turn {
    state: State,
    answers: Answers,
    unchecked: Option<Unchecked>,
}

/// A transaction's only statement, which has assumed that its keys are new. If the commit fails,
/// the next attempt must repeat it.
pub(crate) struct Unchecked {
    pub parsed: Arc<Parsed>,
    pub params: Params,
}

enum State {
    Active(Transaction),
    Committed(Committed),
    /// The outcome of the commit is unknown, because the coordinator's answer was lost. Holds the
    /// mutation count and the time when that happened.
    Unsettled(Transaction, i64, Timestamp),
    Aborted(Age, String),
    Ended,
}

/// The result of a commit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Committed {
    pub timestamp: Timestamp,
    /// The number of written cells and index entries, and of deleted keys and ranges.
    pub mutations: i64,
}

impl Transactions {
    pub fn new(process: u64) -> Transactions {
        Transactions {
            process,
            next: AtomicU64::new(1),
            is_stopping: AtomicBool::new(false),
            known: Mutex::default(),
            last: Mutex::default(),
            commits: Arc::default(),
            later: Arc::default(),
        }
    }

    /// Begins a transaction. `previous` is the id of an aborted attempt, and the new transaction
    /// inherits its age. `session` names a regular session, which can run only one transaction at a
    /// time.
    pub async fn begin(
        &self,
        ambient: &Arc<Ambient>,
        database: &Arc<Database>,
        previous: &Bytes,
        session: Option<&str>,
        isolation: IsolationRequest,
    ) -> Result<Arc<OpenTransaction>, Status> {
        if self.is_stopping.load(Ordering::Relaxed) {
            return Err(crate::stop::stopping());
        }
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let before = session.and_then(|name| self.last.lock().insert(name.to_owned(), number));
        let before = before.and_then(|number| self.known.lock().get(&number).cloned());
        let previous = if previous.is_empty() {
            before.clone()
        } else {
            self.find(database.prefix(), previous).ok()
        };
        let age = match &previous {
            Some(previous) => previous.aborted_age(),
            None => None,
        };
        for earlier in
            [before, previous].into_iter().flatten().filter(|open| open.belongs_to(database))
        {
            earlier.rollback().await;
        }
        let transaction = begin_attempt(database, age, isolation).await?;
        let open = self.open(ambient, number, database, transaction, isolation);
        let mut known = self.known.lock();
        if known.len() >= KNOWN_MAX {
            let ended = known.iter().find(|(_, open)| open.alive.lock().is_none());
            let oldest = ended.map(|(number, _)| *number);
            oldest.and_then(|number| known.remove(&number));
        }
        known.insert(number, open.clone());
        Ok(open)
    }

    fn open(
        &self,
        ambient: &Arc<Ambient>,
        number: u64,
        database: &Arc<Database>,
        transaction: Transaction,
        isolation: IsolationRequest,
    ) -> Arc<OpenTransaction> {
        let age = transaction.age();
        let began = ambient.now();
        let alive = Mutex::new(Some(transaction.inner().clone()));
        let turn = Turn {
            state: State::Active(transaction.clone()),
            answers: Answers::default(),
            unchecked: None,
        };
        let open = Arc::new(OpenTransaction {
            id: self.id(number),
            database: database.clone(),
            age,
            isolation,
            number,
            alive,
            is_excluded: AtomicBool::new(false),
            is_rolled_back: AtomicBool::new(false),
            has_begun_commit: AtomicBool::new(false),
            is_marked: AtomicBool::new(false),
            was_idle: AtomicBool::new(false),
            turn: Arc::new(tokio::sync::Mutex::new(turn)),
            ambient: ambient.clone(),
            began,
            last_use: Mutex::new(began),
            keep_alive: Mutex::default(),
            commits: self.commits.clone(),
            later: self.later.clone(),
        });
        open.start_keep_alive(&transaction);
        open
    }

    /// Handles `Rollback`. The call succeeds for a transaction that this process does not know,
    /// unless a stopped process has stored its commit in `registry`.
    ///
    /// # Errors
    /// `FAILED_PRECONDITION` if the transaction has committed. `UNAVAILABLE` or `UNKNOWN` if the
    /// outcome of its commit is not known.
    pub async fn rollback(
        &self,
        registry: &Registry,
        caller: &Database,
        id: &Bytes,
    ) -> Result<(), Status> {
        let database = caller.prefix();
        let mut committed = self.committed(database, id);
        if self.is_foreign(id) {
            committed = match outcomes::stored_commit(registry, database, id).await {
                Err(status) if status.code() == Code::Aborted => None,
                stored => stored?,
            };
        } else if committed.is_none()
            && let Ok(open) = self.find(database, id)
            && open.belongs_to(caller)
        {
            let attempt = open.rollback().await;
            if open.has_begun_commit.load(Ordering::SeqCst) {
                if let Some(attempt) = attempt
                    && attempt.cancel().await == Ok(Outcome::Aborted)
                {
                    return Ok(());
                }
                committed = open.lock().await.outcome().await?;
            }
        }
        let message = "Cannot roll back a transaction that has committed";
        committed.map_or(Ok(()), |_| Err(Status::failed_precondition(message)))
    }

    /// Ends the transaction of a regular session that was deleted.
    pub async fn end_session(&self, session: &str, caller: Option<&Database>) {
        let last = self.last.lock().remove(session);
        let last = last.and_then(|number| self.known.lock().get(&number).cloned());
        if let Some(last) = last.filter(|last| caller.is_none_or(|caller| last.belongs_to(caller)))
        {
            last.rollback().await;
        }
    }

    fn id(&self, number: u64) -> Bytes {
        let mut id = vec![READ_WRITE];
        id.extend(self.process.to_be_bytes());
        id.extend(number.to_be_bytes());
        Bytes::from(id)
    }

    /// Extracts the number from a transaction id. Returns `None` if this process did not create the
    /// id.
    fn number(&self, id: &Bytes) -> Option<u64> {
        let number = u64::from_be_bytes(*id.last_chunk::<8>()?);
        (*id == self.id(number)).then_some(number)
    }

    /// Whether the transaction was begun by another process, for example by this server before a
    /// restart.
    pub fn is_foreign(&self, id: &Bytes) -> bool {
        is_read_write(id) && id.len() == ID_BYTES && self.number(id).is_none()
    }

    /// Finds a transaction in a database.
    ///
    /// # Errors
    /// `ABORTED` if another process began the transaction, for example this server before a
    /// restart. `NOT_FOUND` if the database has no such transaction.
    pub fn find(&self, database: Prefix, id: &Bytes) -> Result<Arc<OpenTransaction>, Status> {
        if self.is_foreign(id) {
            return Err(failure::aborted("The server that began the transaction has restarted"));
        }
        let found = self.number(id).and_then(|number| self.known.lock().get(&number).cloned());
        let found = found.filter(|open| open.database.prefix() == database);
        found.ok_or_else(|| Status::not_found("Transaction not found"))
    }

    /// Like [`find`](Self::find), but only for the user who began the transaction (U13).
    ///
    /// # Errors
    /// Also `ABORTED` if the user's roles have changed since.
    pub fn find_own(&self, caller: &Database, id: &Bytes) -> Result<Arc<OpenTransaction>, Status> {
        let open = self.find(caller.prefix(), id)?;
        if !open.belongs_to(caller) {
            return Err(Status::not_found("Transaction not found"));
        }
        if open.database.acts_as() != caller.acts_as() {
            return Err(failure::aborted("The roles of the user have changed"));
        }
        Ok(open)
    }

    /// Returns the stored result of a transaction that has already committed in this database.
    pub fn committed(&self, database: Prefix, id: &Bytes) -> Option<Committed> {
        let number = self.number(id)?;
        let (_, owner, committed) = *self.commits.lock().get(&number)?;
        (owner == database).then_some(committed)
    }
}

/// Whether an id belongs to a read-write transaction.
pub(crate) fn is_read_write(id: &Bytes) -> bool {
    id.first() == Some(&READ_WRITE)
}

impl OpenTransaction {
    fn belongs_to(&self, caller: &Database) -> bool {
        let user = |database: &Database| database.acts_as().map(|(user, _)| user);
        user(&self.database) == user(caller)
    }

    /// Waits until no other request is using the transaction.
    pub async fn lock(self: &Arc<Self>) -> TransactionGuard {
        let turn = self.turn.clone().lock_owned().await;
        *self.last_use.lock() = self.ambient.now();
        // The request may reach none of the groups, as `SELECT 1` does not.
        if self.is_marked.swap(false, Ordering::SeqCst)
            && let State::Active(transaction) = &turn.state
        {
            let _ = Box::pin(transaction.inner().keep_alive()).await; // the commit reports an abort
        }
        TransactionGuard { turn, open: self.clone() }
    }

    /// Soon starts the keep-alive task and stops the previous one, unless the transaction has ended.
    fn start_keep_alive(self: &Arc<Self>, attempt: &Transaction) {
        let (ambient, weak, attempt) =
            (self.ambient.clone(), Arc::downgrade(self), attempt.clone());
        self.later.run(async move { ambient.sleep(TASK_AFTER).await }, move || {
            let Some(open) = weak.upgrade().filter(|open| open.alive.lock().is_some()) else {
                return;
            };
            let yielding = attempt.yield_to_schema_changes();
            let task = tokio::spawn(join(keep_alive(open.ambient.clone(), weak), yielding));
            if let Some(earlier) = open.keep_alive.lock().replace(task.abort_handle()) {
                earlier.abort();
            }
        });
    }

    /// The age of an aborted transaction.
    fn aborted_age(&self) -> Option<Age> {
        let turn = self.turn.clone().try_lock_owned().ok()?;
        match &turn.state {
            State::Aborted(age, _) => Some(*age),
            _ => None,
        }
    }

    /// Aborts the transaction, unless a request is using it.
    async fn end_if_unused(&self, reason: &str) {
        let Ok(mut turn) = self.turn.clone().try_lock_owned() else { return };
        if let State::Active(transaction) = &turn.state {
            transaction.rollback().await;
            turn.state = State::Aborted(transaction.age(), reason.to_owned());
            turn.answers = Answers::default();
            *self.alive.lock() = None;
        }
    }

    /// Rolls the transaction back if it is active. Releases the locks immediately, even if a
    /// request is still using the transaction. A commit that was already sent is not affected.
    /// Returns the transaction's last attempt, unless that had ended.
    pub async fn rollback(&self) -> Option<ReadWrite> {
        self.is_rolled_back.store(true, Ordering::SeqCst);
        let transaction = self.alive.lock().take()?;
        transaction.rollback().await;
        if let Ok(mut turn) = self.turn.clone().try_lock_owned()
            && let State::Active(_) = &turn.state
        {
            turn.state = State::Ended;
            turn.answers = Answers::default();
        }
        Some(transaction)
    }

    /// Lets other transactions take the locks (X25). Returns whether all groups have agreed.
    async fn mark_idle(&self, transaction: &ReadWrite) -> bool {
        self.is_marked.store(true, Ordering::SeqCst);
        self.was_idle.store(true, Ordering::SeqCst);
        transaction.mark_idle().await.is_ok()
    }

    /// How long no request has used the transaction.
    fn idle_for(&self) -> Duration {
        if self.turn.try_lock().is_ok() {
            self.ambient.since(*self.last_use.lock())
        } else {
            Duration::ZERO
        }
    }
}

impl Drop for OpenTransaction {
    fn drop(&mut self) {
        if let Some(task) = self.keep_alive.get_mut() {
            task.abort();
        }
    }
}

/// Fails after `CANCEL SESSION`. A client would repeat an aborted transaction.
fn check_wanted(transaction: &Transaction) -> Result<(), Status> {
    transaction.check_wanted().map_err(|error| Status::cancelled(error.message()))
}

async fn begin_attempt(
    database: &Database,
    age: Option<Age>,
    isolation: IsolationRequest,
) -> Result<Transaction, Status> {
    let begin = async {
        let isolation = database.granted(isolation).await?;
        database.begin_as(Begin { isolation, age, ..Begin::default() }).await
    };
    let mut transaction = begin.await.map_err(|error| failure::status(&error, Request::Sql))?;
    transaction.attend(database);
    Ok(transaction)
}

/// Sends keep-alives, marks the transaction while it is idle, and ends it after too long.
async fn keep_alive(ambient: Arc<Ambient>, open: Weak<OpenTransaction>) {
    let mut pause = KEEP_ALIVE;
    loop {
        ambient.sleep(pause).await;
        let Some(open) = open.upgrade() else { return };
        let Some(transaction) = open.alive.lock().clone() else { return };
        let idle = open.idle_for();
        // Ignore errors, because the transaction's next statement reports them.
        let is_unmarked = idle >= IDLE_AFTER && !open.mark_idle(&transaction).await;
        // A request may have overtaken the mark.
        if open.idle_for() < IDLE_AFTER || is_unmarked {
            let _ = transaction.keep_alive().await;
        }
        if open.idle_for() >= if is_unmarked { IDLE_MAX_UNMARKED } else { IDLE_MAX } {
            open.end_if_unused("The transaction was idle for too long").await;
        }
        let until_idle = IDLE_AFTER.checked_sub(idle).filter(|left| !left.is_zero());
        pause = until_idle.unwrap_or(KEEP_ALIVE).min(KEEP_ALIVE);
    }
}

/// A guard that gives one request exclusive use of a transaction.
pub(crate) struct TransactionGuard {
    turn: OwnedMutexGuard<Turn>,
    open: Arc<OpenTransaction>,
}

impl Drop for TransactionGuard {
    fn drop(&mut self) {
        *self.open.last_use.lock() = self.open.ambient.now();
        // A rollback cannot end a transaction that a request is using, so its writes still count.
        if matches!(self.turn.state, State::Active(_)) && self.open.alive.lock().is_none() {
            self.end(State::Ended);
        }
    }
}

/// Whether a transaction must be retried after an error. A transaction has no deadline of its own,
/// so `DeadlineExceeded` means that a statement got no answer in time, for example because it was
/// waiting for a lock. Nothing was written.
pub(crate) fn must_run_again(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::Aborted | ErrorKind::DeadlineExceeded)
}

impl TransactionGuard {
    /// Returns the transaction to run a statement in.
    ///
    /// # Errors
    /// `ABORTED`, or `FAILED_PRECONDITION` if the transaction has ended or can only commit.
    pub fn transaction(&self) -> Result<&Transaction, Status> {
        let transaction = self.active()?;
        if self.turn.unchecked.is_some() {
            return Err(Status::failed_precondition(
                "After a request with last_statement, a transaction can only commit or roll back",
            ));
        }
        Ok(transaction)
    }

    /// Keeps a statement for [`take_unchecked`](Self::take_unchecked), and refuses further ones.
    pub fn leave_unchecked(&mut self, statement: Unchecked) {
        self.turn.unchecked = Some(statement);
    }

    /// Takes the statement whose keys the commit must check.
    pub fn take_unchecked(&mut self) -> Option<Unchecked> {
        self.turn.unchecked.take()
    }

    /// Like [`transaction`](Self::transaction), also if only the commit may follow.
    pub fn active(&self) -> Result<&Transaction, Status> {
        let ended = || Status::failed_precondition("Cannot use a transaction that has ended");
        match &self.turn.state {
            State::Active(_) if self.open.alive.lock().is_none() => Err(ended()),
            State::Active(transaction) => check_wanted(transaction).map(|()| transaction),
            State::Aborted(_, reason) => Err(failure::aborted(reason)),
            State::Committed(_) | State::Unsettled(..) => {
                Err(Status::failed_precondition("Cannot use a transaction that was committed"))
            }
            State::Ended => Err(ended()),
        }
    }

    /// Converts a statement error, and ends the transaction if it must be retried.
    pub async fn failed(&mut self, error: impl Into<Error>, request: Request) -> Status {
        let error = error.into();
        if !must_run_again(&error) {
            return failure::status(&error, request);
        }
        if let State::Active(transaction) = &self.turn.state {
            transaction.rollback().await;
            if let Err(cancelled) = check_wanted(transaction) {
                return cancelled;
            }
            let age = transaction.age();
            // The client may have rolled back while the request ran.
            let is_wanted = self.open.alive.lock().is_some();
            self.end(if is_wanted { State::Aborted(age, error.to_string()) } else { State::Ended });
        }
        if self.open.was_idle.load(Ordering::SeqCst) {
            return failure::aborted(&format!(
                "{}. It was idle for {} seconds, after which any transaction can take its locks",
                error.message(),
                IDLE_AFTER.as_secs()
            ));
        }
        failure::aborted(error.message())
    }

    /// Like [`failed`](Self::failed), but the message also shows the position of the error in
    /// `sql`.
    pub async fn failed_statement(&mut self, error: Error, sql: &str) -> Status {
        if must_run_again(&error) {
            self.failed(error, Request::Sql).await
        } else {
            failure::of_statement(&error, sql)
        }
    }

    /// Returns the stored answer if a DML request is a repetition; see [`Answers::find`].
    ///
    /// # Errors
    /// The transaction has ended, or the request must not run.
    pub async fn look_up(
        &mut self,
        change: &Change,
        is_resumed: bool,
    ) -> Result<Option<Answer>, Status> {
        self.active()?;
        match self.turn.answers.find(change, is_resumed) {
            Err(status) if status.code() == Code::Aborted => {
                let error = Error::new(ErrorKind::Aborted, status.message());
                Err(self.failed(error, Request::Sql).await)
            }
            found => found,
        }
    }

    /// Stores the answer to a DML request, in case the client repeats it. A request runs again
    /// after `UNAVAILABLE`, after its client has left, and after any error if it has no number.
    pub fn remember(&mut self, change: Change, answer: Answer) {
        let may_run_again = matches!(&answer, Answer::Failed(status)
            if status.code() == Code::Unavailable || has_left(status) || change.number == 0);
        if !may_run_again && self.active().is_ok() {
            self.turn.answers.add(change, answer);
        }
    }

    /// Returns the result of an earlier commit of this transaction, or `None` if it is active.
    ///
    /// # Errors
    /// `ABORTED` if the transaction was aborted, or `FAILED_PRECONDITION` if it was rolled back.
    /// `UNAVAILABLE` if the outcome is still unknown, or `UNKNOWN` if it can no longer be
    /// determined.
    pub async fn settled(&mut self) -> Result<Option<Committed>, Status> {
        match self.outcome().await? {
            None => self.active().map(|_| None),
            committed => Ok(committed),
        }
    }

    /// Returns the result of the transaction's commit, or `None` if it has not committed. Asks the
    /// coordinator if its answer was lost.
    async fn outcome(&mut self) -> Result<Option<Committed>, Status> {
        let (transaction, mutations, since) = match &self.turn.state {
            State::Committed(known) => return Ok(Some(*known)),
            State::Unsettled(transaction, mutations, since) => {
                (transaction.clone(), *mutations, *since)
            }
            _ => return Ok(None),
        };
        match transaction.inner().outcome().await {
            Ok(Outcome::Committed(timestamp)) => {
                let committed = Committed { timestamp, mutations };
                self.end(State::Committed(committed));
                Ok(Some(committed))
            }
            Ok(Outcome::Aborted) => {
                self.end(State::Aborted(transaction.age(), "The commit did not arrive".to_owned()));
                Ok(None)
            }
            Err(error) if self.open.ambient.since(since) > OUTCOME_KNOWN_FOR => {
                Err(Status::unknown(error.to_string()))
            }
            Err(error) => Err(failure::status(&error, Request::Rows)),
        }
    }

    /// Commits the transaction.
    ///
    /// # Errors
    /// After `UNAVAILABLE`, the outcome is unknown: the client retries the request, and the gateway
    /// looks up the outcome. After any other error, the transaction has ended.
    pub async fn commit(&mut self, mutations: i64) -> Result<Committed, Status> {
        self.open.has_begun_commit.store(true, Ordering::SeqCst);
        let transaction = self.transaction()?.clone();
        if self.open.is_excluded.load(Ordering::Relaxed) {
            transaction.exclude_from_change_streams();
        }
        match transaction.commit().await {
            Ok(receipt) => {
                let committed = Committed { timestamp: receipt.timestamp, mutations };
                self.end(State::Committed(committed));
                Ok(committed)
            }
            Err(error) if error.kind() == ErrorKind::OutcomeUnknown => {
                self.end(State::Unsettled(transaction, mutations, self.open.ambient.now()));
                Err(failure::status(&error, Request::Rows))
            }
            Err(error) => Err(self.give_up(error).await),
        }
    }

    /// Restarts the transaction after a failed attempt. Returns `false` if the outcome of that
    /// attempt is not known, or if the transaction was rolled back.
    pub async fn begin_again(&mut self) -> Result<bool, Status> {
        if let State::Unsettled(..) = &self.turn.state {
            return Ok(false);
        }
        let OpenTransaction { database, age, isolation, .. } = &*self.open;
        let transaction = begin_attempt(database, Some(*age), *isolation).await?;
        let mut alive = self.open.alive.lock();
        if self.open.is_rolled_back.load(Ordering::SeqCst) {
            return Ok(false);
        }
        *alive = Some(transaction.inner().clone());
        drop(alive);
        self.open.start_keep_alive(&transaction);
        self.turn.state = State::Active(transaction);
        Ok(true)
    }

    /// Restarts the transaction after its first request was aborted. The client does not know the
    /// transaction id yet, so a client-side retry would lose the transaction's age, and could be
    /// aborted again and again.
    ///
    /// Returns `false` if the client must get the error: the request was not aborted, or it has
    /// run for too long.
    pub async fn repeat_first(&mut self) -> Result<bool, Status> {
        let elapsed = self.open.ambient.since(self.open.began);
        let is_aborted = matches!(self.turn.state, State::Aborted(..));
        Ok(is_aborted && elapsed < FIRST_REPEATED_FOR && self.begin_again().await?)
    }

    /// Ends the transaction after its commit has failed.
    pub async fn give_up(&mut self, error: impl Into<Error>) -> Status {
        let mut error = error.into();
        if error.kind() == ErrorKind::Unavailable {
            // Nothing was committed. After `UNAVAILABLE`, a client would only repeat its last call.
            error = Error::new(ErrorKind::Aborted, error.message());
        }
        let status = self.failed(error, Request::Rows).await;
        if let State::Active(transaction) = &self.turn.state {
            transaction.rollback().await;
            self.end(State::Ended);
        }
        status
    }

    fn end(&mut self, state: State) {
        if let State::Committed(committed) = &state {
            let now = self.open.ambient.now();
            let mut commits = self.open.commits.lock();
            let is_old =
                |(since, ..): &(Timestamp, Prefix, Committed)| now.since(*since) > COMMITS_KEPT_FOR;
            while commits.len() >= COMMITS_MAX
                || commits.first_key_value().is_some_and(|(_, known)| is_old(known))
            {
                commits.pop_first();
            }
            let database = self.open.database.prefix();
            commits.insert(self.open.number, (now, database, *committed));
        }
        *self.open.alive.lock() = None;
        self.turn.state = state;
        self.turn.answers = Answers::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_other_processes_are_recognised() {
        let here = Transactions::new(1);
        let there = Transactions::new(2);
        assert!(here.is_foreign(&there.id(1)) && !here.is_foreign(&here.id(1)));
        assert!(!here.is_foreign(&Bytes::from_static(b"w1")));
        let code = |id: Bytes| here.find(Prefix::MAIN, &id).err().expect("not known").code();
        assert_eq!(code(there.id(1)), Code::Aborted);
        assert_eq!(code(here.id(9)), Code::NotFound);
    }
}
