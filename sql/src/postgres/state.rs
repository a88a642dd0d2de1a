//! What a connection shares with the functions of its statements, and with other tasks.

use super::Start;
use super::settings::ISOLATION;
use super::settings::{KNOWN, NO_ROLE, REPORTED, Values, checked, on_or_off};
use crate::execute::Database;
use crate::execute::isolation::{Level, level_at_port};
use crate::execute::session::timeout::Timer;
use crate::sessions::deadlocks::Judge;
use crate::sessions::{Awaited, Interface, Presence};
use futures::FutureExt;
use futures::future::select;
use parking_lot::Mutex;
use proto::{Conflict, TxnId};
use std::collections::BTreeMap;
use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;
use tables::catalog::Dialect;
use tables::lease::AdvisoryLocks;
use tables::postgres::SqlState;
use tables::{Error, Result};
use txn::client::{Arbiter, ReadWrite, Verdict};

/// PostgreSQL also waits five seconds for the connections to a database that it drops.
const LEAVE_WITHIN: Duration = Duration::from_secs(5);
const LEAVE_LOOK_EVERY: Duration = Duration::from_millis(50);

/// Stops the running statement of a connection. A commit that is decided is not stopped.
#[derive(Debug, Default)]
pub struct Interrupt(Mutex<Raised>);

#[derive(Debug, Default)]
struct Raised {
    error: Option<Error>,
    /// The task of the connection. No other one waits.
    waiter: Option<Waker>,
}

impl Interrupt {
    /// Lets the statement fail with this error. An idle connection ignores it.
    pub fn raise(&self, error: Error) {
        let before =
            std::mem::replace(&mut *self.0.lock(), Raised { error: Some(error), waiter: None });
        before.waiter.into_iter().for_each(Waker::wake);
    }

    pub(super) fn clear(&self) {
        self.0.lock().error = None;
    }

    pub(crate) fn raised(&self) -> Option<Error> {
        self.0.lock().error.clone()
    }

    pub(crate) fn poll(&self, waker: &Waker) -> Poll<Error> {
        let Raised { error, waiter } = &mut *self.0.lock();
        waiter.get_or_insert_with(|| waker.clone()).clone_from(waker);
        error.clone().map_or(Poll::Pending, Poll::Ready)
    }
}

/// The settings at one moment of a transaction.
#[derive(Clone)]
pub(crate) struct Settings {
    current: Arc<Values>,
    /// The same without the effects of `SET LOCAL`.
    lasting: Arc<Values>,
    /// Whether the open transaction is read-only, and its isolation level.
    modes: Option<(bool, Level)>,
}

impl Settings {
    fn of(values: &Arc<Values>) -> Settings {
        Settings { current: values.clone(), lasting: values.clone(), modes: None }
    }
}

/// The names and texts of the cursors and prepared statements, when a query last read the catalog.
#[derive(Clone, Default)]
pub(crate) struct Named {
    pub cursors: Vec<(String, Arc<str>)>,
    pub statements: Vec<(String, Arc<str>)>,
}

struct Changing {
    settings: Settings,
    /// The values before the transaction.
    committed: Arc<Values>,
    /// The values that the client knows.
    reported: Option<Arc<Values>>,
    start: Option<i64>,
    sleep: f64,
    /// The transaction of the last change, and whether it repeats an earlier one.
    writer: Option<(TxnId, bool)>,
    named: Named,
    /// The number of savepoints.
    level: usize,
    /// The last number from each sequence, and the sequence that has given the very last.
    numbers: BTreeMap<u32, i64>,
    drawn: Option<u32>,
    remarks: Remarks,
}

/// What the functions of a statement leave for the port.
#[derive(Default)]
pub(super) struct Remarks {
    pub warnings: Vec<String>,
    /// Actions for the access log.
    pub actions: Vec<String>,
}

const ASKS_FOR_LOCKS_EVERY: std::time::Duration = std::time::Duration::from_millis(20);

/// See the [module](self).
pub(crate) struct State {
    database: Arc<Database>,
    process_id: i32,
    defaults: Arc<Values>,
    pub(crate) presence: Arc<Presence>,
    pub(super) judge: Arc<Judge>,
    changing: Mutex<Changing>,
    pub(crate) advisory: Arc<AdvisoryLocks>,
    dialect: Dialect,
}

impl State {
    pub(super) fn note_writer(&self, txn: &ReadWrite) {
        self.changing.lock().writer = Some((txn.id(), txn.follows_conflict()));
    }

    /// Only the lock tables know who waits, so this asks them until the connection ends.
    pub(super) async fn held_up(self: Arc<Self>) {
        let earlier = self.changing.lock().writer;
        loop {
            self.database.client.pause(ASKS_FOR_LOCKS_EVERY).await;
            let writer @ Some((id, is_repeated)) = self.changing.lock().writer else { continue };
            let locks = crate::system::locks::read(&self.database.schema).await;
            let waits = locks
                .iter()
                .flat_map(|locks| &locks.present)
                .any(|lock| lock.txn == id && !lock.blocked_by.is_empty());
            if waits || (is_repeated && writer != earlier) {
                return;
            }
        }
    }

    pub(super) fn new(database: Arc<Database>, start: &Start<'_>) -> Result<State> {
        let zone = database.schema.last().time_zone.as_deref().unwrap_or("UTC").to_owned();
        let own = [
            ("timezone", &zone[..]),
            ("session_authorization", start.user),
            ("is_superuser", on_or_off(start.is_admin)),
        ];
        let mut values =
            BTreeMap::from_iter(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let isolation = database.databases.postgres_isolation.get();
        values.extend(isolation.map(|level| (ISOLATION.to_owned(), level.clone())));
        let catalog = database.schema.last();
        values.extend(
            catalog.objects.settings().map(|(name, value)| (name.to_owned(), value.to_owned())),
        );
        for (name, value) in start.settings {
            values.insert(name.to_ascii_lowercase(), checked(name, value)?);
        }
        let defaults = Arc::new(Values::new(values)?);
        let settings = Settings::of(&defaults);
        let changing = Changing {
            settings,
            committed: defaults.clone(),
            reported: None,
            writer: None,
            start: None,
            sleep: 0.0,
            named: Named::default(),
            level: 0,
            numbers: BTreeMap::new(),
            drawn: None,
            remarks: Remarks::default(),
        };
        let advisory = AdvisoryLocks::new(database.schema.clone())?;
        let presence = Presence::new(&database, Interface::Postgres, start.process_id);
        presence.change(|entry| _ = entry.user.get_or_insert_with(|| start.user.to_owned()));
        presence.set_advisory(&advisory);
        Ok(State {
            advisory,
            judge: Arc::new(Judge {
                database: database.clone(),
                presence: presence.clone(),
                period: Mutex::default(),
            }),
            dialect: catalog.dialect,
            database,
            process_id: start.process_id,
            defaults,
            presence,
            changing: changing.into(),
        })
    }

    /// The database, with the rights of the connection's user.
    pub(crate) fn own_database(&self) -> &Arc<Database> {
        &self.database
    }

    pub(crate) fn warn(&self, warnings: impl IntoIterator<Item = String>) {
        self.changing.lock().remarks.warnings.extend(warnings);
    }

    pub(super) fn take_remarks(&self) -> Remarks {
        std::mem::take(&mut self.changing.lock().remarks)
    }

    /// `pg_cancel_backend` and `pg_terminate_backend`.
    pub(crate) async fn end_other(&self, id: i32, disconnects: bool) -> Result<bool> {
        let exists = self.database.end_session(id, disconnects).await?;
        let remarks = &mut self.changing.lock().remarks;
        match (exists, disconnects) {
            (false, _) => remarks.warnings.push(format!("no session has the id {id}")),
            (true, false) => remarks.actions.push(format!("pg_cancel_backend({id})")),
            (true, true) => remarks.actions.push(format!("pg_terminate_backend({id})")),
        }
        Ok(exists)
    }

    /// Waits until no connection to any server uses a database. A client may just have closed one.
    pub(super) async fn check_unused(&self, database: &str) -> Result<()> {
        let client = &self.database.client;
        let until = client.now()?.latest().plus(LEAVE_WITHIN);
        while self.database.name() != database && client.now()?.latest() < until {
            let list = self.database.databases.list_sessions(Some(database), None).await;
            if list.entries.iter().all(|(_, entry)| entry.interface != Interface::Postgres) {
                self.warn(list.warnings());
                return Ok(());
            }
            client.pause(LEAVE_LOOK_EVERY).await;
        }
        Err(SqlState::ObjectInUse
            .error(format!("database \"{database}\" is being accessed by other users"))
            .with_hint("Close its connections, or add WITH (FORCE) from another database."))
    }

    pub(super) fn values(&self) -> Arc<Values> {
        self.changing.lock().settings.current.clone()
    }

    /// The connection's time zone.
    pub(crate) fn zone(&self) -> Option<scalar::Zone> {
        self.values().scope.zone.clone()
    }

    pub(super) fn settings(&self) -> Settings {
        self.changing.lock().settings.clone()
    }

    pub(super) fn restore(&self, settings: Settings) {
        self.changing.lock().settings = settings;
    }

    /// As in PostgreSQL, the role stays.
    pub(super) fn reset_all(&self) -> Result<()> {
        let Settings { modes, current, .. } = self.settings();
        let values = self.defaults.with("role", current.get("role").unwrap_or(NO_ROLE))?;
        self.restore(Settings { modes, ..Settings::of(&values) });
        Ok(())
    }

    /// Notes the role of the session.
    pub(super) fn set_role(&self, role: Option<&str>) -> Result<()> {
        let Changing { settings, .. } = &mut *self.changing.lock();
        for values in [&mut settings.current, &mut settings.lasting] {
            *values = values.with("role", role.unwrap_or(NO_ROLE))?;
        }
        Ok(())
    }

    pub(super) fn set_modes(&self, is_read_only: bool, level: Level) {
        self.changing.lock().settings.modes = Some((is_read_only, level));
    }

    /// See [`Settings::modes`]. Without a transaction, those that one would have.
    pub(super) fn modes(&self) -> (bool, Level) {
        let Settings { modes, current, .. } = &self.changing.lock().settings;
        modes.unwrap_or((current.is_read_only, self.level_for(current.level)))
    }

    /// See [`level_at_port`].
    pub(super) fn level_for(&self, wanted: Level) -> Level {
        level_at_port(wanted, self.dialect)
    }

    pub(crate) fn is_read_committed(&self) -> bool {
        self.modes().1 == Level::ReadCommitted
    }

    /// Gives the arbiter the `deadlock_timeout` that is set now, and returns the `lock_timeout`.
    pub(super) fn renew_timeouts(&self) -> Option<Duration> {
        let values = self.values();
        *self.judge.period.lock() = values.deadlock_timeout;
        values.lock_timeout
    }

    /// Completes when a wait outside the lock tables must end.
    pub(super) async fn give_up_waiting(&self) -> Error {
        let (client, values) = (&self.database.client, self.values());
        *self.judge.period.lock() = values.deadlock_timeout;
        let deadlock = async {
            loop {
                client.pause(values.deadlock_timeout).await;
                if self.judge.judge(true).await == Verdict::Fail {
                    let aborts = self.modes().1 == Level::Serializable && self.is_read_write();
                    return Error::from(Conflict::Deadlock { aborts });
                }
            }
        };
        let Some(limit) = values.lock_timeout else { return deadlock.await };
        let late = client
            .pause(limit)
            .map(|()| SqlState::LockNotAvailable.error("canceling statement due to lock timeout"));
        select(pin!(deadlock), pin!(late)).await.factor_first().0
    }

    pub(super) fn set_savepoints(&self, count: usize) {
        self.changing.lock().level = count;
        self.advisory.merge_into(count);
    }

    /// Takes an advisory lock, and returns whether it did.
    pub(crate) async fn lock(&self, numbers: &[i64], waits: bool, is_local: bool) -> Result<bool> {
        if self.database.dialect() != Dialect::Postgres {
            return Err(Error::unsupported("a database in GoogleSQL has no advisory locks"));
        }
        let level = is_local.then(|| self.changing.lock().level);
        let is_taken = self.advisory.lock(numbers, level, false).await?;
        if is_taken || !waits {
            return Ok(is_taken);
        }
        let _awaiting = self.presence.awaiting(Awaited::Advisory(numbers.to_vec()));
        let (taken, ended) = (self.advisory.lock(numbers, level, true), self.give_up_waiting());
        select(pin!(taken), Box::pin(ended.map(Err))).await.factor_first().0
    }

    pub(super) fn is_read_write(&self) -> bool {
        matches!(self.changing.lock().settings.modes, Some((false, _)))
    }

    pub(super) fn clear_modes(&self) {
        self.changing.lock().settings.modes = None;
    }

    pub(super) fn end_transaction(&self, commits: bool) {
        let changing = &mut *self.changing.lock();
        if commits {
            changing.committed = changing.settings.lasting.clone();
        }
        changing.settings = Settings::of(&changing.committed);
        (changing.start, changing.sleep, changing.level) = (None, 0.0, 0);
        self.presence.change(|entry| entry.transaction_began = None);
    }

    /// The settings that the client must be told about now.
    pub(super) fn unreported(&self) -> Vec<(&'static str, String)> {
        let changing = &mut *self.changing.lock();
        let current = &changing.settings.current;
        let known = changing.reported.replace(current.clone());
        if known.as_ref().is_some_and(|known| Arc::ptr_eq(known, current)) {
            return Vec::new();
        }
        let application = current.get("application_name").unwrap_or_default();
        self.presence.change(|entry| entry.application = application.chars().take(63).collect());
        let is_new =
            |name: &&str| known.as_ref().is_none_or(|known| known.get(name) != current.get(name));
        let names = KNOWN[..REPORTED].iter().map(|(name, ..)| *name).filter(is_new);
        names.map(|name| (name, current.get(name).unwrap_or_default().to_owned())).collect()
    }

    pub(crate) fn all_settings(&self) -> Vec<(&'static str, String)> {
        let value = |name| scalar::postgres::Connection::setting(self, name).unwrap_or_default();
        KNOWN.iter().map(|(name, ..)| (*name, value(name))).collect()
    }

    /// Notes a number for `currval`. Only one that `is_drawn` counts for `lastval`.
    pub(crate) fn note_number(&self, sequence: u32, number: i64, is_drawn: bool) {
        let mut changing = self.changing.lock();
        changing.numbers.insert(sequence, number);
        if is_drawn {
            changing.drawn = Some(sequence);
        }
    }

    pub(crate) fn last_number(&self, sequence: Option<u32>) -> Option<i64> {
        let changing = self.changing.lock();
        changing.numbers.get(&sequence.or(changing.drawn)?).copied()
    }

    pub(super) fn forget_numbers(&self) {
        self.changing.lock().numbers.clear();
    }

    pub(crate) fn search_path(&self) -> Vec<String> {
        self.values().scope.options.search_path.clone()
    }

    /// The estimated bytes of a database. Only an administrator can ask about another one.
    pub(crate) async fn size_of(&self, database: &str) -> Result<u64> {
        if database != self.database.name() && self.values().get("is_superuser") != Some("on") {
            return Err(Error::new(
                tables::ErrorKind::PermissionDenied,
                format!("permission denied for database {database}"),
            ));
        }
        let schema = self.database.databases.open(database).await?.schema.clone();
        let mut bytes = 0;
        for table in schema.newest().await.tables() {
            bytes += crate::system::sizes::of_table(&schema, table, |_| true).await?;
        }
        Ok(bytes)
    }

    pub(super) fn set_named(&self, named: Named) {
        self.changing.lock().named = named;
    }

    pub(crate) fn named(&self) -> Named {
        self.changing.lock().named.clone()
    }

    /// The names and the locales of all databases.
    pub(crate) async fn databases(&self) -> Result<Vec<(String, &'static str)>> {
        let (databases, mut all) = (&self.database.databases, Vec::new());
        for name in databases.list().await? {
            match databases.open(&name).await {
                Err(error) if error.state() == SqlState::InvalidCatalogName => {}
                opened => all.push((name, crate::system::postgres::locale(&opened?.schema.last()))),
            }
        }
        Ok(all)
    }

    /// Takes the time that calls of `pg_sleep` have asked for.
    pub(super) fn take_sleep(&self) -> Option<Duration> {
        let seconds = std::mem::take(&mut self.changing.lock().sleep);
        (seconds > 0.0).then(|| Duration::from_secs_f64(seconds.min(u32::MAX.into())))
    }

    /// Waits for that time.
    pub(crate) async fn rest(&self) {
        if let Some(sleep) = self.take_sleep() {
            self.database.client.pause(sleep).await;
        }
    }

    /// Fires when the statement that begins now is interrupted or has taken too long.
    pub(crate) fn timer(&self) -> Timer {
        let late =
            |_| SqlState::QueryCanceled.error("canceling statement due to statement timeout");
        Timer::after(&self.database.client, self.values().timeout, late)
            .or(self.presence.interrupt.clone())
    }
}

impl scalar::postgres::Connection for State {
    fn transaction_start(&self, now: i64) -> i64 {
        *self.changing.lock().start.get_or_insert(now)
    }

    fn database(&self) -> String {
        self.database.name().to_owned()
    }

    fn setting(&self, name: &str) -> Option<String> {
        let (is_read_only, level) = self.modes();
        Some(match &name.to_ascii_lowercase()[..] {
            "transaction_read_only" => on_or_off(is_read_only).to_owned(),
            "transaction_isolation" => level.name().to_owned(),
            ISOLATION => self.level_for(self.values().level).name().to_owned(),
            _ => self.values().get(name)?.to_owned(),
        })
    }

    fn port(&self) -> Option<&dyn scalar::postgres::Port> {
        Some(self)
    }
}

impl scalar::postgres::Port for State {
    fn process_id(&self) -> i32 {
        self.process_id
    }

    fn set(&self, name: &str, value: Option<&str>, is_local: bool) -> Result<String> {
        let value = checked(name, value.or(self.defaults.get(name)).unwrap_or_default())?;
        let settings = &mut self.changing.lock().settings;
        let current = settings.current.with(name, &value)?;
        if !is_local {
            settings.lasting = settings.lasting.with(name, &value)?;
        }
        settings.current = current;
        Ok(value)
    }

    fn sleep(&self, seconds: f64) {
        self.changing.lock().sleep += seconds.max(0.0);
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "connection {}", self.process_id)
    }
}
