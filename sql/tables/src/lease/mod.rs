//! The cached catalog: how long it may be used, and how it is refreshed.
//!
//! If several processes use the universe, each one holds a *schema lease* (S1, R6):
//!
//! ```text
//!   this client     read at v ── its catalog is valid for all timestamps up to v + lease ────────┤
//!   another client              change commits at s                        takes effect at f
//!                               └── s + lease < f ─────────────────────────┘
//! ```
//!
//! - A schema change commits at a timestamp s such that `s + lease < f`. A client that read the
//!   catalog at v < s has not seen the change, but uses its catalog only before `v + lease < f`. A
//!   client that read it at v ≥ s knows f. Clients therefore do not need to reread the catalog
//!   before each statement. An active client refreshes its catalog in the background.
//! - Each commit has an upper bound on its timestamp, which its coordinator enforces. Clocks
//!   therefore matter only for the reply to a schema change, which is delayed until f has certainly
//!   passed.
//! - A large or distant commit might never finish within a lease. Its transaction locks the row that
//!   every schema change writes, so the schema cannot change until the transaction ends.
//! - A read at a timestamp earlier than v uses the catalog as of that timestamp (R6).
//! - A transaction relies on an `Era`, which is a series of catalogs whose differences cannot harm
//!   it. A new root table does not start a new era, so it takes effect immediately, and a long
//!   transaction can continue for as long as its era lasts. When another era begins, the
//!   transaction is aborted at its next step and retried.
//!
//! If only one process uses the universe, the catalog in memory is always the newest. A change then
//! takes effect as soon as it commits, and waits only for the commits in flight.
//!
//! See `docs/internals/decisions/0010-schema-leases.md` for the rationale.

mod advisory;
pub(crate) mod blocks;
mod change;
mod draws;
mod gate;
#[cfg(all(test, feature = "plants"))]
mod model_tests;
mod pause;
mod pin;
mod renewal;
mod running;
mod schema_lease;
mod snapshot;
mod survival;

pub use advisory::AdvisoryLocks;
pub use change::{Made, Raise};
pub(crate) use change::{remembered, start_of};
pub use pin::SchemaPin;
pub use snapshot::SnapshotSchema;
pub use survival::{BUILT_IN_FUNCTIONS, WHOLE_SCHEMA};

use crate::capture::Lanes;
use crate::catalog::formula::Formulas;
use crate::catalog::timeline::Timeline;
use crate::catalog::{Catalog, Rights, store};
use crate::encoding::Prefix;
use crate::{Error, ErrorKind, Result};
use arc_swap::ArcSwap;
use blocks::Blocks;
use draws::Draws;
use futures::future::BoxFuture;
use gate::Gate;
use parking_lot::Mutex;
use proto::Key;
use renewal::Renewal;
use running::Running;
use schema_lease::{Entry, Era, SchemaLease};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, Snapshot, TimestampBound};

/// The maximum number of past catalogs to keep for reads at old timestamps.
const PAST_MAX: usize = 64;
/// Maximum number of consecutive catalog reads if each read takes longer than the lease.
const READS_MAX: u32 = 8;

/// A function that runs a future in the background, either on tokio or on a simulation's scheduler.
pub type Spawn = Arc<dyn Fn(BoxFuture<'static, ()>) + Send + Sync>;

/// The known catalogs, and how long they may be used.
#[derive(Clone)]
struct Known {
    timeline: Arc<Timeline>,
    lease: SchemaLease,
}

impl Known {
    /// `earlier` is the catalog that was known for the start of the timeline.
    fn new(timeline: Timeline, lease: &SchemaLease, earlier: Option<&Arc<Catalog>>) -> Known {
        let entries = timeline.entries();
        let earlier = [earlier].into_iter().chain(entries.iter().map(Some));
        let catalogs = entries.iter().zip(earlier).map(|(entry, earlier)| {
            (entry.since, earlier.is_some_and(|earlier| entry.extends(earlier)))
        });
        let lease =
            lease.succeeded(catalogs, timeline.pause().map(|pause| pause.from..pause.until));
        Known { timeline: Arc::new(timeline), lease }
    }

    /// The state after the catalog's rows have changed.
    fn succeeded(&self, timeline: Timeline) -> Known {
        let earlier = self.timeline.at(timeline.entries()[0].since);
        Known::new(timeline, &self.lease, Some(earlier))
    }

    /// Records that the catalog's rows were unchanged at `read_at`.
    fn confirmed(mut self, read_at: Timestamp) -> Arc<Known> {
        self.lease.confirm(read_at);
        Arc::new(self)
    }

    fn current(&self, index: usize) -> Result<(Arc<Catalog>, Era)> {
        self.timeline.check_valid()?;
        Ok((self.timeline.entries()[index].clone(), self.lease.era(index)))
    }
}

/// Number of rows processed per transaction when filling a new index or computing a new column.
pub const FILL_ROWS: u32 = 512;

/// The settings of a [`Schema`], and the functions that it needs from its process.
#[derive(Clone)]
pub struct Settings {
    /// How long a catalog stays valid after it is read. `None` means indefinitely, because only
    /// this process changes the schema.
    pub lease: Option<Duration>,
    /// Runs futures in the background.
    pub spawn: Spawn,
    /// Raises the universe's level.
    pub raise: Raise,
    /// Number of rows processed per transaction when filling a new index or computing a new column;
    /// usually [`FILL_ROWS`].
    pub fill_rows: u32,
    /// Compiles schema expressions.
    pub formulas: Arc<dyn Formulas>,
}

/// One database's schema, consisting of the current catalog and any past catalogs that have been
/// read.
pub struct Schema {
    client: Client,
    prefix: Prefix,
    /// The database name, which is empty for `main`.
    name: String,
    settings: Settings,
    known: ArcSwap<Known>,
    /// Held while `known` is replaced.
    turn: Mutex<()>,
    renewal: Renewal,
    /// Whether `known` may be missing a change that this process has committed.
    is_doubtful: AtomicBool,
    /// Past catalogs, keyed by read timestamp.
    past: Mutex<BTreeMap<Timestamp, Arc<Catalog>>>,
    /// The commits in flight. Used only without a lease.
    gate: Arc<Gate>,
    /// The highest level that the universe is known to have.
    level: AtomicU32,
    /// The numbers that this process has taken from sequences.
    blocks: Blocks,
    pub(crate) draws: Draws,
    pub(crate) lanes: Lanes,
    running: Running,
}

impl Schema {
    /// Reads the catalog of a database.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub async fn load(client: &Client, prefix: Prefix, settings: Settings) -> Result<Arc<Schema>> {
        let snapshot = client.snapshot(TimestampBound::Strong)?;
        let timeline = store::load_unchecked(&snapshot, prefix).await?;
        Ok(Schema::new(client, prefix, settings, timeline, snapshot.timestamp()))
    }

    /// Creates the schema from a timeline whose rows were read or written at `read_at`.
    pub(crate) fn new(
        client: &Client,
        prefix: Prefix,
        settings: Settings,
        timeline: Timeline,
        read_at: Timestamp,
    ) -> Arc<Schema> {
        let name = timeline.database().to_owned();
        let known = Known::new(timeline, &SchemaLease::new(settings.lease), None);
        let lanes = Lanes::new(client.clone());
        Arc::new(Schema {
            client: client.clone(),
            prefix,
            name,
            settings,
            known: ArcSwap::new(known.confirmed(read_at)),
            turn: Mutex::new(()),
            renewal: Renewal::default(),
            is_doubtful: AtomicBool::new(false),
            past: Mutex::new(BTreeMap::new()),
            gate: Arc::default(),
            level: AtomicU32::new(proto::level::OLDEST),
            blocks: Blocks::default(),
            draws: Draws::default(),
            lanes,
            running: Running::default(),
        })
    }

    /// The transaction layer client.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// The database's key prefix.
    pub fn prefix(&self) -> Prefix {
        self.prefix
    }

    /// The database name, which is empty for `main`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the most recent known catalog, including all announced changes.
    pub fn last(&self) -> Arc<Catalog> {
        self.known.load().timeline.last().clone()
    }

    /// Fails if the most recent known catalog is invalid.
    pub(crate) fn check_valid(&self) -> Result<()> {
        self.known.load().timeline.check_valid()
    }

    /// Whether other processes may use the universe.
    pub(crate) fn is_shared(&self) -> bool {
        self.settings.lease.is_some()
    }

    /// Runs a future in the background.
    pub fn spawn(&self, work: BoxFuture<'static, ()>) {
        (self.settings.spawn)(work);
    }

    /// Raises the universe's level before rows that need it are written.
    pub(crate) async fn raise(&self, level: u32) -> Result<()> {
        (self.settings.raise)(level).await
    }

    /// Returns the compiler for schema expressions.
    pub fn formulas(&self) -> &dyn Formulas {
        &*self.settings.formulas
    }

    pub(crate) fn blocks(&self) -> &Blocks {
        &self.blocks
    }

    /// This database's jobs that are currently running in this process.
    pub(crate) fn running(&self) -> &Running {
        &self.running
    }

    /// Rows per transaction when an index is filled or a new column is computed.
    pub(crate) fn fill_rows(&self) -> u32 {
        self.settings.fill_rows
    }

    /// Reads keys without locks.
    pub(crate) async fn read_unlocked(&self, keys: &[Key]) -> Result<Vec<Option<proto::Value>>> {
        Ok(self.client.snapshot(TimestampBound::Strong)?.get_many(keys).await?)
    }

    /// Returns the current schema, for a statement or a transaction that relies on it.
    ///
    /// # Errors
    /// `Schema` if the database was dropped, or `Unavailable` if the clock has no error bound. If
    /// the lease has expired, rereading the catalog can also fail.
    pub async fn enter(self: &Arc<Self>) -> Result<SchemaPin> {
        let (catalog, era) = self.current().await?;
        if self.is_shared() {
            self.renew_soon(&self.known.load(), self.client.now()?.latest());
        }
        Ok(SchemaPin::new(catalog, era, self.clone()))
    }

    /// Returns a role's current rights.
    ///
    /// # Errors
    /// `PermissionDenied` if the role does not exist. Otherwise, the same as for
    /// [`enter`](Self::enter).
    pub async fn rights(self: &Arc<Self>, role: &str) -> Result<Arc<Rights>> {
        let (catalog, _) = self.current().await?;
        Rights::of(role, &catalog).map(Arc::new)
    }

    /// If there is no schema lease, waits while this process commits a schema change. Then rereads
    /// the catalog if the cached copy may be missing a committed change.
    async fn settled(&self) -> Result<()> {
        if self.settings.lease.is_none() {
            self.gate.opened().await;
            if self.is_doubtful.load(Ordering::Acquire) {
                Box::pin(self.renew()).await?;
            }
        }
        Ok(())
    }

    async fn current(self: &Arc<Self>) -> Result<(Arc<Catalog>, Era)> {
        self.settled().await?;
        for _ in 0..READS_MAX {
            let known = self.known.load_full();
            if known.timeline.last().is_dropped
                && known.timeline.pending(self.client.now()?).is_none()
            {
                return Err(dropped());
            }
            if self.settings.lease.is_none() {
                return known.current(known.timeline.entries().len() - 1);
            }
            match known.lease.enter(self.client.now()?) {
                Entry::Renew => Box::pin(self.renew_after_pause(Duration::ZERO)).await?,
                Entry::Wait(since) => self.client.passed(since).await?,
                Entry::Use(index) => return known.current(index),
            }
        }
        Err(too_slow())
    }

    /// Picks up changes made by other clients, and returns the catalog that is in force. If the
    /// rows cannot be read, returns the [last](Self::last) known catalog.
    pub async fn newest(self: &Arc<Self>) -> Arc<Catalog> {
        let read = match self.settings.lease {
            Some(_) => Box::pin(self.renew()).await,
            None => Ok(()),
        };
        match (read, self.current().await) {
            (Ok(()), Ok((catalog, _))) => catalog,
            _ => self.known.load().timeline.last().clone(),
        }
    }

    /// Returns the catalog that is valid at the timestamp `oldest` and, as far as is known, at all
    /// later ones. Returns `None` if the schema changes after `oldest`, or if the lease expires
    /// before it.
    fn catalog_from(&self, oldest: Timestamp) -> Option<Arc<Catalog>> {
        let known = self.known.load();
        let last = known.timeline.last();
        let counts = last.since <= oldest && oldest < known.lease.end();
        (counts && known.timeline.check_valid().is_ok()).then(|| last.clone())
    }

    /// Returns the catalog at a snapshot's timestamp (R6). It may lack root tables that other
    /// clients have just created; [`fresh_at`](Self::fresh_at) includes them. Before its creation,
    /// a database has no tables.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub async fn at(self: &Arc<Self>, snapshot: &Snapshot) -> Result<Arc<Catalog>> {
        self.settled().await?;
        let at = snapshot.timestamp();
        let known = self.known.load_full();
        let catalog = if at >= known.lease.end() {
            let catalog = Box::pin(self.reread_at(snapshot)).await?;
            self.renew_soon(&self.known.load(), at);
            catalog
        } else {
            self.renew_soon(&known, at);
            self.exactly_at(&known, snapshot).await?
        };
        catalog.map_or_else(|| Catalog::new(self.prefix, Timestamp::MIN, &[]).map(Arc::new), Ok)
    }

    /// Returns the catalog at a snapshot's timestamp, from catalog rows that were read at that
    /// timestamp or later.
    ///
    /// # Errors
    /// The catalog cannot be read, or the database did not exist at the timestamp.
    pub async fn fresh_at(&self, snapshot: &Snapshot) -> Result<Arc<Catalog>> {
        let catalog = self.reread_at(snapshot).await?;
        catalog.ok_or_else(|| Error::schema("the database did not exist at this timestamp"))
    }

    /// Like [`fresh_at`](Self::fresh_at), but returns `None` before the database's creation.
    async fn reread_at(&self, snapshot: &Snapshot) -> Result<Option<Arc<Catalog>>> {
        self.settled().await?;
        if self.settings.lease.is_some() && snapshot.timestamp() > self.known.load().lease.read_at()
        {
            Box::pin(self.learn(snapshot)).await?;
        }
        self.exactly_at(&self.known.load_full(), snapshot).await
    }

    async fn exactly_at(&self, known: &Known, snapshot: &Snapshot) -> Result<Option<Arc<Catalog>>> {
        let at = snapshot.timestamp();
        if at >= known.timeline.since() {
            known.timeline.check_valid()?;
            let catalog = known.timeline.at(at).clone();
            return if catalog.is_dropped { Err(dropped()) } else { Ok(Some(catalog)) };
        }
        if let Some(past) = self.past.lock().get(&at) {
            return Ok(Some(past.clone()));
        }
        let timeline = Box::pin(store::load(snapshot, self.prefix)).await?;
        let catalog = timeline.at(at).clone();
        if catalog.is_dropped || timeline.database() != self.name {
            return Ok(None);
        }
        let mut past = self.past.lock();
        if past.len() >= PAST_MAX {
            past.clear();
        }
        past.insert(at, catalog.clone());
        Ok(Some(catalog))
    }

    /// Reads the current catalog.
    async fn renew(&self) -> Result<()> {
        self.learn(&self.client.snapshot(TimestampBound::Strong)?).await?;
        self.is_doubtful.store(false, Ordering::Release);
        Ok(())
    }

    /// Returns `timeline` if it belongs to this database. If another database has taken the prefix
    /// in the meantime (D3), returns the timeline of a dropped database.
    fn own(&self, timeline: Timeline) -> Result<Timeline> {
        if timeline.database() == self.name {
            return Ok(timeline);
        }
        let since = timeline.since();
        Ok(Timeline::new(self.prefix, since, &[])?.end(since))
    }

    /// Updates the known catalogs from a snapshot. If nothing has changed, this is one small read.
    async fn learn(&self, snapshot: &Snapshot) -> Result<()> {
        let at = snapshot.timestamp();
        let written = store::written(snapshot, self.prefix).await?;
        let old = self.known.load_full();
        let newer = if written > old.timeline.since() {
            Some(self.own(
                Box::pin(old.timeline.reread(&self.client, snapshot, old.lease.read_at())).await?,
            )?)
        } else {
            None
        };
        let _turn = self.turn.lock();
        let known = self.known.load_full();
        match newer {
            Some(timeline) if written > known.timeline.since() => {
                self.known.store(known.succeeded(timeline).confirmed(at));
            }
            _ if written == known.timeline.since() => {
                self.known.store(Known::clone(&known).confirmed(at));
            }
            // The catalog has no rows left, so the database has been dropped and its rows deleted.
            None if written == Timestamp::MIN && at > known.timeline.since() => {
                let timeline = Timeline::new(self.prefix, at, &[])?.end(at);
                self.known.store(Arc::new(known.succeeded(timeline)));
            }
            _ => {} // the snapshot is older than the known catalog
        }
        Ok(())
    }
}

fn plus(at: Timestamp, duration: Duration) -> Timestamp {
    at.plus_micros(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX))
}

pub(crate) fn dropped() -> Error {
    Error::schema("the database was dropped").with_hint("SHOW DATABASES lists the databases")
}

pub(crate) fn changed() -> Error {
    Error::new(ErrorKind::Aborted, "the schema has changed since the transaction began")
        .with_hint("nothing was written; run the whole transaction again")
}

fn too_slow() -> Error {
    let message = "reading the schema took longer than the schema lease";
    Error::new(ErrorKind::Unavailable, message).with_hint("try again later")
}
