//! The schema that a statement or a transaction relies on.

use super::survival::survives;
use super::{Era, READS_MAX, Schema, changed, plus, too_slow};
use crate::capture::{self, Author};
use crate::catalog::{Catalog, Rights, TemporaryTables, store};
use crate::error::{Code, Error, ErrorKind, Result};
use crate::plants;
use futures::future::BoxFuture;
use proto::plant::has_fault;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{LONG_BYTES, ReadWrite, SchemaHook};

/// A commit refreshes the catalog first if less than 1 / `COMMIT_NEEDS` of the lease is left.
const COMMIT_NEEDS: u32 = 4;
/// How long a commit may take if only this process changes the schema. A schema change waits that
/// long for a commit with an unknown outcome.
const COMMIT_TIME: Duration = Duration::from_secs(10);
/// Like `COMMIT_TIME`, for a commit larger than [`LONG_BYTES`].
const LONG_COMMIT_TIME: Duration = Duration::from_secs(60);

/// How many schema changes in a row a commit outlasts. An online change has several phases.
const SUCCESSORS_MAX: usize = 8;

/// The schema that a statement or a transaction relies on. Clones share it.
#[derive(Clone)]
pub struct SchemaPin {
    catalog: Arc<Catalog>,
    era: Era,
    schema: Arc<Schema>,
    /// The session's role.
    role: Option<Arc<str>>,
    /// Catalogs before this timestamp belong to an era that the transaction has left (G31).
    left_before: Timestamp,
    /// The connection's temporary tables, and the catalog with them.
    temporary: Option<(Arc<TemporaryTables>, Arc<Catalog>)>,
}

impl SchemaPin {
    pub(super) fn new(catalog: Arc<Catalog>, era: Era, schema: Arc<Schema>) -> SchemaPin {
        SchemaPin { catalog, era, schema, role: None, left_before: Timestamp::MIN, temporary: None }
    }

    /// Shows temporary tables too. Call it after [`for_role`](Self::for_role).
    ///
    /// # Errors
    /// Those of [`TemporaryTables::over`].
    pub fn with_temporary(self, tables: Option<Arc<TemporaryTables>>) -> Result<SchemaPin> {
        let Some(tables) = tables else { return Ok(self) };
        let shown = tables.over(&self.catalog)?;
        Ok(SchemaPin { temporary: Some((tables, shown)), ..self })
    }

    /// Gives a later pin the role and the temporary tables of this one.
    fn pass_on(&self, next: SchemaPin) -> Result<SchemaPin> {
        let tables = self.temporary.as_ref().map(|(tables, _)| tables.clone());
        next.for_role(self.role.as_ref())?.with_temporary(tables)
    }

    /// Restricts the transaction to a role's privileges.
    ///
    /// # Errors
    /// `PermissionDenied` if the role does not exist.
    pub fn for_role(self, role: Option<&Arc<str>>) -> Result<SchemaPin> {
        let pin = SchemaPin { role: role.cloned(), ..self };
        Ok(SchemaPin { catalog: pin.limited(pin.catalog.clone())?, ..pin })
    }

    /// Returns this pin, or a pin of the current schema if the schema has changed.
    ///
    /// # Errors
    /// The same as for [`Schema::enter`] and [`for_role`](Self::for_role).
    pub async fn renewed(&self) -> Result<SchemaPin> {
        match self.check().await {
            Err(error) if error.kind() == ErrorKind::Aborted => {
                self.pass_on(self.schema.enter().await?)
            }
            checked => Ok(checked.map(|()| self.clone())?),
        }
    }

    /// Like [`check`](Self::check). But if the transaction survives the changes so far (G31), returns the
    /// pin with which it continues. One with a single snapshot keeps its pin, because the snapshot has
    /// no rows under new key ids, and no entries in new indexes.
    ///
    /// # Errors
    /// The same as for `check`.
    pub async fn follow(&self, txn: &ReadWrite) -> Result<Option<SchemaPin>> {
        let keeps_pin =
            || !txn.isolation().is_read_committed() && txn.snapshot_timestamp().is_some();
        match self.check().await {
            checked if self.catalog.is_draft() => checked.map(|()| None),
            // Its next check must know all tables that it may use.
            Ok(()) if self.catalog.since < self.schema.last().since && !keeps_pin() => {
                let next = Box::pin(self.successor(txn, changed())).await?;
                Ok(Some(next).filter(|next| next.catalog.since > self.catalog.since))
            }
            Ok(()) => Ok(None),
            Err(error) => {
                let next = Box::pin(self.successor(txn, error)).await?;
                Ok((!keeps_pin()).then_some(next))
            }
        }
    }

    /// The pin of the current schema, if the transaction can continue with that. Otherwise `error`.
    async fn successor(&self, txn: &ReadWrite, error: Error) -> Result<SchemaPin> {
        if error.kind() != ErrorKind::Aborted || self.catalog.is_draft() {
            return Err(error);
        }
        let Ok(next) = self.schema.enter().await else { return Err(error) };
        let is_same_era = next.era == self.era;
        if !is_same_era && !survives(txn, &self.catalog, &next.catalog) {
            return Err(error);
        }
        let left_before = if is_same_era || txn.isolation().locks_writes_at_once() {
            self.left_before
        } else {
            next.catalog.since
        };
        self.pass_on(SchemaPin { left_before, ..next })
    }

    /// Checks the catalog of a statement that has ended. Another statement of its transaction may have
    /// followed a schema change meanwhile, without knowing all that this one uses.
    ///
    /// # Errors
    /// `Aborted` if that has happened.
    pub fn check_not_left(&self, used: &Catalog) -> Result<()> {
        if used.since < self.left_before { Err(changed()) } else { Ok(()) }
    }

    /// Waits for an announced change that the transaction survives. It would otherwise overtake the
    /// commit, and abort it.
    async fn await_announced(&self, txn: &ReadWrite, is_large: bool) -> Result<()> {
        let (client, last) = (&self.schema.client, self.schema.last());
        let margin = self.schema.settings.lease.unwrap_or_default() / COMMIT_NEEDS;
        if (is_large || last.since <= plus(client.now()?.latest(), margin))
            && survives(txn, &self.catalog, &last)
        {
            client.passed(last.since).await?;
            self.check().await?;
        }
        Ok(())
    }

    /// Returns the same catalog with the temporary tables, restricted to the role's rights.
    fn limited(&self, mut catalog: Arc<Catalog>) -> Result<Arc<Catalog>> {
        if let Some((tables, _)) = &self.temporary {
            catalog = tables.over(&catalog)?;
        }
        let Some(role) = &self.role else { return Ok(catalog) };
        Ok(catalog.with_rights(Arc::new(Rights::of(role, &catalog)?)))
    }

    /// Returns the schema from which the pinned catalog was taken.
    pub fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    /// Returns the tables.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.temporary.as_ref().map_or(&self.catalog, |(_, shown)| shown)
    }

    /// Returns an error if the schema has changed, so that a transaction that cannot commit fails
    /// early. While the lease is valid, this only reads the clock.
    ///
    /// # Errors
    /// `Aborted` if the schema has changed. Also fails if the catalog cannot be read.
    pub async fn check(&self) -> Result<()> {
        self.hold(Duration::ZERO).await
    }

    /// Limits a transaction's commit timestamp, so that the commit fails if the schema changes
    /// first (S1). Call this function immediately before committing.
    ///
    /// # Errors
    /// The same as for [`check`](Self::check).
    pub async fn bind(&self, txn: &ReadWrite) -> Result<()> {
        self.bind_as(txn, &Author::default()).await
    }

    /// Like [`bind`](Self::bind), with the author for the records of change streams (F3).
    ///
    /// # Errors
    /// The same as for [`bind`](Self::bind).
    pub async fn bind_as(&self, txn: &ReadWrite, author: &Author) -> Result<()> {
        self.end_work(txn, author).await?;
        // Within the commit, the validation would use up the lease.
        txn.validate_for_commit().await?;
        if txn.bind_with(Arc::new(self.clone())) {
            return self.follow(txn).await.map(drop); // the commit stages or waits first (Z19)
        }
        self.bind_now(txn, false).await
    }

    /// Buffers the records of change streams (F3).
    pub(crate) async fn end_work(&self, txn: &ReadWrite, author: &Author) -> Result<()> {
        txn.end_statement().await?;
        let Some(notes) = txn.take_notes() else { return Ok(()) };
        Box::pin(capture::record(&self.schema.lanes, self.schema.prefix(), txn, notes, author))
            .await
    }

    /// The same pin with a catalog that only its transaction sees (G29).
    pub(crate) fn with_draft(&self, catalog: Catalog) -> SchemaPin {
        SchemaPin { catalog: Arc::new(catalog), temporary: None, ..self.clone() }
    }

    async fn bind_now(&self, txn: &ReadWrite, is_large: bool) -> Result<()> {
        match self.bind_in_era(txn, is_large).await {
            Err(error) => Box::pin(self.bind_later(txn, is_large, error)).await,
            bound => bound,
        }
    }

    /// Binds the commit to a later schema, after this one has failed with `error`.
    async fn bind_later(&self, txn: &ReadWrite, is_large: bool, mut error: Error) -> Result<()> {
        for _ in 0..SUCCESSORS_MAX {
            match self.successor(txn, error).await?.bind_in_era(txn, is_large).await {
                Err(next) => error = next,
                bound => return bound,
            }
        }
        Err(error)
    }

    async fn bind_in_era(&self, txn: &ReadWrite, is_large: bool) -> Result<()> {
        let is_long = is_large || txn.written_bytes() > LONG_BYTES;
        let before = match self.schema.settings.lease {
            None => {
                return self
                    .take_off(txn, if is_long { LONG_COMMIT_TIME } else { COMMIT_TIME })
                    .await;
            }
            Some(_) if is_long => self.lock(txn).await?,
            Some(lease) => self.bound(txn, lease).await?,
        };
        if before <= self.schema.known.load().timeline.last().since {
            Box::pin(self.await_announced(txn, is_long)).await?;
        }
        if !has_fault(plants::SCHEMA_BOUND_IGNORED) {
            txn.commit_before(before);
        }
        Ok(())
    }

    /// Returns the end of the lease, if the commit is likely to get its timestamp before that.
    /// Otherwise takes the [lock](Self::lock), because a renewal from afar would not leave more.
    async fn bound(&self, txn: &ReadWrite, lease: Duration) -> Result<Timestamp> {
        if txn.snapshot_timestamp().is_some() {
            // Within the commit, these reads would use up the lease.
            Box::pin(txn.verify_writes()).await?;
        }
        let likely = txn.time_to_decide(lease / COMMIT_NEEDS);
        let Some(likely) = likely.filter(|_| !has_fault(plants::SHORT_SCHEMA_LEASE)) else {
            self.hold(lease / COMMIT_NEEDS).await?;
            return Ok(self.before());
        };
        let before = self.before();
        if plus(self.schema.client.now()?.latest(), likely) < before {
            return Ok(before);
        }
        if has_fault(plants::FAR_COMMIT_UNLOCKED) {
            return Ok(Timestamp::MAX);
        }
        self.lock(txn).await
    }

    fn before(&self) -> Timestamp {
        self.schema.known.load().lease.before(self.era)
    }

    /// Registers a commit as in flight, so that schema changes in this process wait for it. The
    /// commit must happen within `time`.
    async fn take_off(&self, txn: &ReadWrite, time: Duration) -> Result<()> {
        let schema = &self.schema;
        loop {
            self.check().await?;
            let before = plus(schema.client.now()?.latest(), time);
            let Some(flight) = schema.gate.start(before) else { continue };
            // A schema change may have committed since the check above, so check the era again.
            if schema.known.load().lease.last_era() != self.era {
                flight.land();
                return Err(changed());
            }
            txn.commit_before(before);
            txn.when_settled(Box::new(|| flight.land()));
            return Ok(());
        }
    }

    /// Locks the catalog head, for a commit that may take longer than the lease. The lock prevents
    /// new schema changes until the transaction ends. Returns an upper bound on the commit
    /// timestamp, because a previously announced change still imposes one.
    fn lock<'a>(&'a self, txn: &'a ReadWrite) -> BoxFuture<'a, Result<Timestamp>> {
        Box::pin(async move {
            let schema = &self.schema;
            let written = store::pin(txn, schema.prefix).await?;
            if schema.known.load().timeline.since() < written {
                Box::pin(schema.renew()).await?;
            }
            // The commit that has asked for a pause needs this lock too.
            if schema.known.load().timeline.pause().is_none() {
                self.hold(Duration::ZERO).await?;
            }
            let known = schema.known.load();
            if known.timeline.since() == written {
                known.lease.end_of(self.era).ok_or_else(changed)
            } else {
                Err(changed())
            }
        })
    }

    async fn hold(&self, rest: Duration) -> Result<()> {
        let schema = &self.schema;
        schema.settled().await?;
        if schema.settings.lease.is_none() {
            let is_current = schema.known.load().lease.last_era() == self.era;
            return if is_current { Ok(()) } else { Err(changed()) };
        }
        for read in 0..READS_MAX {
            let latest = schema.client.now()?.latest();
            let rest = if read == 0 { rest } else { Duration::ZERO };
            let known = schema.known.load_full();
            if plus(latest, rest) < known.lease.before(self.era) {
                schema.renew_soon(&known, latest);
                return Ok(());
            }
            if latest < known.lease.end() {
                let (_, era) = known.current(known.timeline.place_at(latest))?;
                if era != self.era {
                    return Err(changed());
                }
            }
            Box::pin(schema.renew_after_pause(rest)).await?;
        }
        Err(too_slow())
    }

    /// Returns a newer catalog that the transaction may use, after a statement has failed because
    /// of an unknown table or an unfilled index. Another client may have just finished it.
    ///
    /// # Errors
    /// Returns `error` itself if there is no newer catalog, or `Aborted` if the newer catalog
    /// belongs to another era.
    pub async fn newer(&self, catalog: &Catalog, error: Error) -> Result<Arc<Catalog>> {
        let schema = &self.schema;
        if self.catalog.is_draft() || !may_be_outdated(catalog, &error) {
            return Err(error);
        }
        let (mut newest, mut era) = schema.current().await?;
        if newest.since == catalog.since && schema.settings.lease.is_some() {
            Box::pin(schema.renew()).await?;
            (newest, era) = schema.current().await?;
        }
        match (newest.since > catalog.since, era == self.era) {
            (true, true) => self.limited(newest),
            (true, false) => Err(changed()),
            (false, _) => Err(error),
        }
    }

    /// The newest catalog that the transaction may use, for statements that show the schema.
    ///
    /// # Errors
    /// The same as for [`check`](Self::check).
    pub async fn newest(&self) -> Result<Arc<Catalog>> {
        if self.catalog.is_draft() {
            return Ok(self.catalog.clone());
        }
        if self.schema.settings.lease.is_some() {
            Box::pin(self.schema.renew()).await?;
        }
        let (newest, era) = self.schema.current().await?;
        if era == self.era { self.limited(newest) } else { Err(changed()) }
    }
}

impl SchemaHook for SchemaPin {
    fn bind<'a>(
        &'a self,
        txn: &'a ReadWrite,
        is_large: bool,
    ) -> BoxFuture<'a, Result<(), proto::Error>> {
        Box::pin(async move { self.bind_now(txn, is_large).await.map_err(of_kernel) })
    }
}

pub(super) fn of_kernel(error: Error) -> proto::Error {
    if let Some(conflict) = error.conflict() {
        return conflict.clone().into();
    }
    let message = error.message().to_owned();
    match error.kind() {
        // The unknown outcome is a helper's. The transaction itself has not begun to commit.
        ErrorKind::Aborted | ErrorKind::OutcomeUnknown => proto::Error::aborted(message),
        ErrorKind::DeadlineExceeded => proto::Error::DeadlineExceeded(message),
        ErrorKind::Unavailable => proto::Error::ResourceExhausted(message),
        _ if error.state() == crate::error::SqlState::DiskFull => proto::Error::DiskFull(message),
        _ => proto::Error::FailedPrecondition(message),
    }
}

/// Whether a newer catalog may cure an error. A new table, view or sequence and a filled index count
/// at once, so a catalog can lack them while its lease still runs.
pub(super) fn may_be_outdated(catalog: &Catalog, error: &Error) -> bool {
    match error.kind() {
        ErrorKind::UnknownTable => true,
        _ if error.code() == Code::UnknownObject => true,
        ErrorKind::Schema => {
            catalog.tables().flat_map(|table| table.indexes()).any(|index| !index.is_public())
        }
        _ => false,
    }
}
