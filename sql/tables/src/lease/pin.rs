//! The schema that a statement or a transaction relies on.

use super::{Era, READS_MAX, Schema, changed, plus, too_slow};
use crate::capture::{self, Author};
use crate::catalog::{Catalog, Rights, Table, TemporaryTables, store};
use crate::error::{Code, Error, ErrorKind, Result};
use crate::plants;
use futures::future::BoxFuture;
use proto::directory::STREAMS_TABLE;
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

/// The schema that a statement or a transaction relies on. Clones share it.
#[derive(Clone)]
pub struct SchemaPin {
    catalog: Arc<Catalog>,
    era: Era,
    schema: Arc<Schema>,
    /// The session's role.
    role: Option<Arc<str>>,
    /// The key ids of its earlier pins that are out of use. A result may still read them (Z14).
    replaced: Vec<u32>,
    /// The connection's temporary tables, and the catalog with them.
    temporary: Option<(Arc<TemporaryTables>, Arc<Catalog>)>,
}

impl SchemaPin {
    pub(super) fn new(catalog: Arc<Catalog>, era: Era, schema: Arc<Schema>) -> SchemaPin {
        SchemaPin { catalog, era, schema, role: None, replaced: Vec::new(), temporary: None }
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

    /// Like [`check`](Self::check). But if only other tables than those of the transaction have got
    /// new key ids, returns the pin with which it continues (Z14). At the PostgreSQL port below
    /// SERIALIZABLE, those tables may change in any way (G31). REPEATABLE READ keeps its pin (G46).
    ///
    /// # Errors
    /// The same as for `check`.
    pub async fn follow(&self, txn: &ReadWrite) -> Result<Option<SchemaPin>> {
        let keeps_pin = txn.isolation().keeps_first_catalog() && txn.snapshot_timestamp().is_some();
        match self.check().await {
            checked if self.catalog.is_draft() => checked.map(|()| None),
            Ok(()) if keeps_pin => Ok(None),
            Err(error) if keeps_pin => Box::pin(self.successor(txn, error)).await.map(|_| None),
            // Its next check must know all tables that it may write.
            Ok(())
                if txn.isolation().locks_writes_at_once()
                    && self.catalog.since < self.schema.last().since =>
            {
                let next = Box::pin(self.successor(txn, changed())).await?;
                Ok(Some(next).filter(|next| next.catalog.since > self.catalog.since))
            }
            Ok(()) => Ok(None),
            Err(error) => Box::pin(self.successor(txn, error)).await.map(Some),
        }
    }

    async fn successor(&self, txn: &ReadWrite, error: Error) -> Result<SchemaPin> {
        // A snapshot from before a `TRUNCATE` has no rows under the new keys.
        let has_snapshot =
            txn.snapshot_timestamp().is_some() && !txn.isolation().locks_writes_at_once();
        if error.kind() != ErrorKind::Aborted || has_snapshot || self.catalog.is_draft() {
            return Err(error);
        }
        let Ok(next) = self.schema.enter().await else { return Err(error) };
        let replaced = self.unused_keys(&next.catalog, txn).ok_or(error)?;
        self.pass_on(SchemaPin { replaced, ..next })
    }

    /// The key ids that are replaced in a later catalog, if the transaction can continue with it.
    fn unused_keys(&self, later: &Catalog, txn: &ReadWrite) -> Option<Vec<u32>> {
        if txn.isolation().locks_writes_at_once() {
            // A lock protects the same rows as long as the table has its name and its keys.
            let is_same = |old: &Table| {
                later
                    .by_id(old.id())
                    .is_some_and(|new| (new.name(), new.range()) == (old.name(), old.range()))
            };
            let is_lost = |old: &Arc<Table>| {
                !later.keeps(&self.catalog, old)
                    && (txn.has_written_in(&old.range())
                        || txn.has_locked(&old.range().start) && !is_same(old))
            };
            return (!self.catalog.tables().any(is_lost)).then(Vec::new);
        }
        let replaced = [later.replaced_keys(&self.catalog)?, self.replaced.clone()].concat();
        // A statement may have used a table that is newer than this pin. It may have changed in any way.
        let paths = self.catalog.tables().flat_map(|table| {
            table.indexes().iter().map(|index| index.path()).chain([table.path()])
        });
        let newer = paths.map(|path| path.id()).max()? + 1..STREAMS_TABLE;
        (!txn.has_touched(|id| replaced.contains(id) || newer.contains(id))).then_some(replaced)
    }

    /// Waits for announced key ids that would otherwise overtake the commit, and abort it.
    async fn await_new_keys(&self, txn: &ReadWrite, is_large: bool) -> Result<()> {
        let (client, last) = (&self.schema.client, self.schema.last());
        let margin = self.schema.settings.lease.unwrap_or_default() / COMMIT_NEEDS;
        if (is_large || last.since <= plus(client.now()?.latest(), margin))
            && self.unused_keys(&last, txn).is_some()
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
            Err(error) => {
                Box::pin(async {
                    self.successor(txn, error).await?.bind_in_era(txn, is_large).await
                })
                .await
            }
            bound => bound,
        }
    }

    async fn bind_in_era(&self, txn: &ReadWrite, is_large: bool) -> Result<()> {
        if !self.replaced.is_empty() && txn.has_touched(|id| self.replaced.contains(id)) {
            return Err(changed());
        }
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
            Box::pin(self.await_new_keys(txn, is_long)).await?;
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
