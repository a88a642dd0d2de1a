//! One session of this process, as others see it.

use crate::postgres::Interrupt;
use crate::query::engine::Engine;
use crate::{Database, Databases};
use access::{CancelKey, Ended, Ending};
use futures::future::{BoxFuture, Either, select};
use parking_lot::Mutex;
use proto::TxnId;
use serde::{Deserialize, Serialize};
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::lease::AdvisoryLocks;
use tables::postgres::SqlState;
use tables::{Code, Error, Result};
use truetime::Timestamp;
use txn::client::{Observed, Observer, ReadWrite};

/// The list has this many characters of a statement.
const TEXT_MAX: usize = 1_000;

tokio::task_local! {
    /// The session whose statement is being polled.
    static RUNNING: Arc<Presence>;
}

/// The way in which a client has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Interface {
    /// A connection to the PostgreSQL port.
    Postgres,
    /// A read-write transaction of the Cloud Spanner API.
    Spanner,
    /// A script in the console.
    Console,
}

/// The state of a session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "`name` says it")]
pub enum Doing {
    #[default]
    Idle,
    Active,
    InTransaction,
    Failed,
}

impl Interface {
    /// The name in lists.
    pub fn name(self) -> &'static str {
        match self {
            Interface::Postgres => "postgres",
            Interface::Spanner => "spanner",
            Interface::Console => "console",
        }
    }
}

impl Doing {
    /// PostgreSQL's words for the state.
    pub fn name(self) -> &'static str {
        match self {
            Doing::Idle => "idle",
            Doing::Active => "active",
            Doing::InTransaction => "idle in transaction",
            Doing::Failed => "idle in transaction (aborted)",
        }
    }
}

/// A session in the list. Times are microseconds since 1970.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the names say it")]
pub struct SessionEntry {
    pub id: i32,
    pub interface: Interface,
    pub database: String,
    pub user: Option<String>,
    /// The id of the user, if the universe has users.
    pub owner: Option<u64>,
    pub address: Option<SocketAddr>,
    pub application: String,
    pub doing: Doing,
    pub began: i64,
    pub transaction_began: Option<i64>,
    pub statement_began: Option<i64>,
    /// When `doing` last changed.
    pub changed: i64,
    /// The running statement, or the last one.
    pub statement: Arc<str>,
    /// Its attempts, also those that it runs beside its transaction.
    pub attempts: Vec<TxnId>,
    /// The attempts whose waits may fail to end a deadlock (G49).
    pub judged: Vec<TxnId>,
    /// The last waits that it has let pass: the attempt, and the start of the wait.
    pub passed: Vec<(TxnId, Timestamp)>,
    /// The numbers of its advisory locks.
    pub advisory: Vec<Vec<i64>>,
    /// What it waits for outside the lock tables, and since when.
    pub awaited: Option<(Awaited, i64)>,
}

/// See [`SessionEntry::awaited`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Awaited {
    /// The advisory lock with these numbers.
    Advisory(Vec<i64>),
    /// The end of these attempts, for `CONCURRENTLY`.
    Attempts(Vec<TxnId>),
}

/// Lists a session until it is dropped.
pub struct Presence {
    databases: Arc<Databases>,
    engine: Arc<Engine>,
    id: i32,
    /// See [`Sessions::add`](super::Sessions::add).
    number: u64,
    /// Stops the running statement.
    pub(crate) interrupt: Arc<Interrupt>,
    /// Is raised when the session must end.
    ending: Interrupt,
    known: Mutex<Known>,
}

struct Known {
    /// Without the attempts and the advisory locks.
    entry: SessionEntry,
    secret: Option<CancelKey>,
    attempts: Vec<Observed>,
    advisory: Weak<AdvisoryLocks>,
    /// See [`Presence::outrank`].
    start: Option<Timestamp>,
}

#[doc(hidden)]
impl Database {
    /// Lists a new session of the handle's user.
    pub fn attend(&self, interface: Interface) -> Arc<Presence> {
        Presence::new(self, interface, self.databases.new_session_id())
    }
}

impl Presence {
    pub(crate) fn new(database: &Database, interface: Interface, id: i32) -> Arc<Presence> {
        // An attempt outside a session is nobody's.
        database.client.observe_attempts(Observer {
            start: || RUNNING.try_with(|presence| presence.known.lock().start).ok()?,
            begun: |attempt| _ = RUNNING.try_with(|presence| presence.add_attempt(attempt)),
        });
        let (account, now) = (database.user.as_ref(), database.engine.ambient.now());
        let entry = SessionEntry {
            id,
            interface,
            database: database.name().to_owned(),
            user: account.and_then(|account| account.name()).map(str::to_owned),
            owner: account.map(|account| account.user.id),
            address: None,
            application: String::new(),
            doing: Doing::Idle,
            began: now,
            transaction_began: None,
            statement_began: None,
            changed: now,
            statement: "".into(),
            attempts: Vec::new(),
            judged: Vec::new(),
            passed: Vec::new(),
            advisory: Vec::new(),
            awaited: None,
        };
        let (attempts, advisory) = (Vec::new(), Weak::new());
        let known = Known { entry, secret: None, attempts, advisory, start: None };
        Arc::new_cyclic(|own| Presence {
            databases: database.databases.clone(),
            engine: database.engine.clone(),
            id,
            number: database.databases.sessions.add(id, own.clone()),
            interrupt: Arc::default(),
            ending: Interrupt::default(),
            known: known.into(),
        })
    }

    /// Notes where the client is, and the secret with which it cancels a statement.
    pub fn admit(&self, address: SocketAddr, secret: Option<CancelKey>) {
        let known = &mut *self.known.lock();
        (known.entry.address, known.secret) = (Some(address), secret);
    }

    /// Completes when somebody has ended the session. One task may wait for that.
    pub async fn ended(&self) -> Error {
        poll_fn(|context| self.ending.poll(context.waker())).await
    }

    /// Fails if somebody has ended the session.
    ///
    /// # Errors
    /// The error for its client.
    pub fn check(&self) -> Result<()> {
        self.ending.raised().map_or(Ok(()), Err)
    }

    /// Runs a statement of the console, unless somebody ends it.
    ///
    /// # Errors
    /// Those of the statement.
    pub async fn run<T>(
        self: &Arc<Self>,
        text: &str,
        statement: BoxFuture<'_, Result<T>>,
    ) -> Result<T> {
        self.begin_statement(&text.into());
        let stopped = poll_fn(|context| self.interrupt.poll(context.waker()));
        match select(stopped, pin!(self.own(statement))).await {
            Either::Left((error, _)) => Err(error),
            Either::Right((result, _)) => result,
        }
    }

    /// Makes the attempts that `work` begins those of this session.
    pub(crate) fn own<F: Future>(
        self: &Arc<Self>,
        work: F,
    ) -> impl Future<Output = F::Output> + use<F> {
        RUNNING.scope(self.clone(), work)
    }

    pub(crate) fn add_attempt(&self, attempt: &ReadWrite) {
        let Known { attempts, entry, .. } = &mut *self.known.lock();
        attempts.retain(|earlier| earlier.id().is_some());
        entry.judged.retain(|id| attempts.iter().any(|attempt| attempt.id() == Some(*id)));
        attempts.push(attempt.observed());
    }

    /// Makes the session's new transactions older than `holder`, until the result is dropped.
    ///
    /// `holder` waits for them outside the lock tables. They must therefore wound whoever waits for it.
    pub(crate) fn outrank(self: &Arc<Self>, holder: &ReadWrite) -> Outranking {
        self.known.lock().start = Some(holder.age().start.minus(Duration::from_micros(1)));
        Outranking(self.clone())
    }

    pub(crate) fn id(&self) -> i32 {
        self.id
    }

    pub(crate) fn note_judged(&self, attempt: TxnId) {
        let judged = &mut self.known.lock().entry.judged;
        if !judged.contains(&attempt) {
            judged.push(attempt);
        }
    }

    pub(super) fn note_passed(&self, waits: &[(TxnId, Timestamp)]) {
        let passed = &mut self.known.lock().entry.passed;
        passed.retain(|(attempt, _)| waits.iter().all(|(again, _)| again != attempt));
        passed.extend(waits);
    }

    pub(crate) fn set_advisory(&self, locks: &Arc<AdvisoryLocks>) {
        self.known.lock().advisory = Arc::downgrade(locks);
    }

    pub(crate) fn change(&self, change: impl FnOnce(&mut SessionEntry)) {
        change(&mut self.known.lock().entry);
    }

    pub(crate) fn begin_statement(&self, text: &Arc<str>) {
        let (now, entry) = (self.engine.ambient.now(), &mut self.known.lock().entry);
        (entry.doing, entry.statement) = (Doing::Active, text.clone());
        (entry.statement_began, entry.changed) = (Some(now), now);
        entry.transaction_began.get_or_insert(now);
        entry.passed.clear();
    }

    /// Notes that the session waits for its client.
    pub(crate) fn rest(&self, doing: Doing) {
        let (now, entry) = (self.engine.ambient.now(), &mut self.known.lock().entry);
        (entry.doing, entry.changed) = (doing, now);
        entry.transaction_began =
            (doing != Doing::Idle).then(|| entry.transaction_began.unwrap_or(now));
    }

    /// Lists a wait outside the lock tables, until the result is dropped.
    pub(crate) fn awaiting(&self, awaited: Awaited) -> Awaiting<'_> {
        self.known.lock().entry.awaited = Some((awaited, self.engine.ambient.now()));
        Awaiting(self)
    }

    pub(super) fn is_of(&self, database: Option<&str>, owner: Option<u64>) -> bool {
        let entry = &self.known.lock().entry;
        database.is_none_or(|name| name == entry.database)
            && owner.is_none_or(|owner| Some(owner) == entry.owner)
    }

    /// A transaction of the API has none once it has ended.
    pub(super) fn entry(&self) -> Option<SessionEntry> {
        let Known { entry, attempts, advisory, .. } = &*self.known.lock();
        let attempts = Vec::from_iter(attempts.iter().filter_map(Observed::id));
        if entry.interface == Interface::Spanner && (attempts.is_empty() || self.check().is_err()) {
            return None;
        }
        Some(SessionEntry {
            attempts,
            advisory: advisory.upgrade().map(|locks| locks.numbers()).unwrap_or_default(),
            statement: String::from_iter(entry.statement.chars().take(TEXT_MAX)).into(),
            ..entry.clone()
        })
    }

    pub(super) fn obey(&self, ending: &Ending) -> Ended {
        let Known { entry, secret, attempts, .. } = &*self.known.lock();
        if ending.owner.is_some_and(|owner| Some(owner) != entry.owner)
            || ending.secret.is_some_and(|given| Some(given) != *secret)
        {
            return Ended::Denied;
        }
        if entry.interface != Interface::Postgres {
            // Such a client would repeat an aborted transaction.
            let error = Error::new(Code::Cancelled, "the session was ended by a command");
            self.ending.raise(error.clone());
            self.interrupt.raise(error);
            attempts.iter().for_each(Observed::give_up_locks);
        } else if ending.disconnects {
            let reason = "terminating connection due to administrator command";
            self.ending.raise(SqlState::AdminShutdown.error(reason));
        } else {
            let reason = "canceling statement due to user request";
            self.interrupt.raise(SqlState::QueryCanceled.error(reason));
        }
        Ended::Done
    }
}

impl Drop for Presence {
    fn drop(&mut self) {
        self.databases.sessions.remove(self.id, self.number);
    }
}

/// See [`Presence::outrank`].
pub(crate) struct Outranking(Arc<Presence>);

impl Drop for Outranking {
    fn drop(&mut self) {
        self.0.known.lock().start = None;
    }
}

/// See [`Presence::awaiting`].
pub(crate) struct Awaiting<'p>(&'p Presence);

impl Drop for Awaiting<'_> {
    fn drop(&mut self) {
        self.0.known.lock().entry.awaited = None;
    }
}
