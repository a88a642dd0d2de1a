//! Changes of the schema inside a transaction (G27 to G30).
//!
//! The transaction has a catalog of its own. Each statement changes that with the same [`Draft`] as
//! an online change. The transaction then freezes the tables, and does the work of the jobs itself.
//! Only the removal of dropped rows is left to a job after the commit.

mod locks;
mod rows;
mod temporary;

pub use locks::Survey;

use crate::capture::Author;
use crate::catalog::changes::Changes;
use crate::catalog::clauses::{Counting, Materialized};
use crate::catalog::counter::{Counters, counter_key};
use crate::catalog::store::{Locked, Stored};
use crate::catalog::timeline::Timeline;
use crate::catalog::work::{Kind, pending};
use crate::catalog::{Catalog, Definition, OnCommit, TEMPORARY_IDS, Table, mixed_reference};
use crate::change::{Change, Draft};
use crate::error::{Error, Result, SqlState};
use crate::jobs::{self, Job};
use crate::lease::{Schema, SchemaPin};
use proto::codec;
use proto::keys::Write;
use proto::locking::TableMode;
use proto::request::{LockMode, Receipt};
use rows::Rows;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::ReadWrite;

/// The schema of a transaction with DDL. A clone serves as a savepoint.
#[derive(Clone)]
pub struct Migration {
    /// The catalog before the first change.
    base: Arc<Locked>,
    stored: Stored,
    timeline: Timeline,
    counters: Counters,
    pin: SchemaPin,
    /// The ids of the changed tables and objects.
    changed: BTreeSet<u32>,
    /// The ids of the tables that no other transaction can write.
    frozen: BTreeSet<u32>,
    /// The indexes that were filled. The commit gives them the placement of their tables.
    filled: Vec<Job>,
    has_schema_lock: bool,
    /// Whether the next changes concern only temporary tables.
    pub is_for_temporary: bool,
    next_temporary: Option<u32>,
    /// The temporary tables that have an `ON COMMIT` clause, by their ids.
    on_commit: BTreeMap<u32, OnCommit>,
    /// The strongest mode in which it has locked each table (G46).
    locked: BTreeMap<u32, TableMode>,
}

impl Migration {
    /// Waits for the schema lock. `enter` must then give the schema with which the transaction continues.
    ///
    /// # Errors
    /// `Aborted` if the schema has changed under the transaction, and those of a read.
    pub async fn begin(
        schema: &Schema,
        txn: &ReadWrite,
        enter: impl Future<Output = Result<&SchemaPin>>,
    ) -> Result<Migration> {
        let base = Arc::new(schema.lock_for_draft(txn).await?);
        if txn.snapshot_timestamp().is_some_and(|at| at < base.timeline.last().since) {
            return Err(crate::lease::changed());
        }
        Ok(Migration::over(base, enter.await?.clone()))
    }

    fn over(base: Arc<Locked>, pin: SchemaPin) -> Migration {
        let (stored, timeline) = (Stored::clone(&base.stored), base.timeline.clone());
        let (counters, changed, frozen, filled, locked) = Default::default();
        let mut migration = Migration {
            pin,
            base,
            stored,
            timeline,
            counters,
            changed,
            frozen,
            filled,
            has_schema_lock: true,
            is_for_temporary: false,
            next_temporary: None,
            on_commit: BTreeMap::new(),
            locked,
        };
        migration.pin_draft();
        migration
    }

    fn pin_draft(&mut self) {
        let mut catalog = Catalog::clone(self.timeline.last());
        catalog.draft = Some(Arc::new(self.counters.clone()));
        self.pin = self.pin.with_draft(catalog);
    }

    /// The schema that the transaction's statements use.
    pub fn pin(&self) -> &SchemaPin {
        &self.pin
    }

    fn draft<'c>(&mut self, catalog: &'c Catalog) -> Draft<'c> {
        let mut draft = Draft::new(catalog, *self.next_id());
        draft.is_transactional = true;
        draft
    }

    /// Applies a statement. A conversion of times uses `zone`.
    ///
    /// # Errors
    /// The caller must then return to its earlier clone, and undo the writes.
    pub async fn apply(
        &mut self,
        txn: &ReadWrite,
        change: &Change,
        zone: Option<&str>,
    ) -> Result<()> {
        let schema = self.pin.schema().clone();
        // A foreign key first gets its indexes.
        for _ in 0..2 {
            let before = self.pin.catalog().clone();
            let mut draft = self.draft(&before);
            draft.apply_checked(change, schema.formulas())?;
            draft.check_writable()?;
            let is_preparing = draft.only_prerequisites();
            let (touched, rewritten) = (draft.touched(), draft.rewritten.take());
            if is_preparing
                && self.is_for_temporary
                && !touched.iter().all(|id| TEMPORARY_IDS.contains(id))
            {
                return Err(mixed_reference());
            }
            let changed = BTreeSet::from_iter(draft.objects_changed().chain(touched.clone()));
            if txn.has_arbiter() {
                let mut survey = Survey::default();
                survey.add_locks(self.base.timeline.last(), &draft, change);
                self.lock(txn, survey).await?;
            }
            for id in &touched {
                self.freeze_for(txn, *id, draft.by_id(*id)).await?;
            }
            let changes = draft.finish(Timestamp::MIN);
            self.freeze_numbered(txn, &changes).await?;
            self.lock_counters(txn, &changes).await?;
            self.follow_increments(&changes).await?;
            self.adopt(changes)?;
            self.pin.catalog().check_lifetimes(&changed)?;
            if let Some((id, value)) = rewritten
                && let Some(old) = before.by_id(id)
            {
                self.rows(txn).rewrite(old, value, zone).await?;
            }
            self.run_jobs(txn, &touched).await?;
            if !is_preparing {
                return Ok(txn.verify_writes().await?);
            }
        }
        Err(Error::internal("a foreign key still lacks an index"))
    }

    /// Sets the state of a materialized view. Without one, the transaction can write its rows (G43).
    ///
    /// # Errors
    /// Those of a lock.
    pub async fn set_materialized(
        &mut self,
        txn: &ReadWrite,
        table: &Table,
        materialized: Option<Materialized>,
    ) -> Result<()> {
        let (catalog, new) =
            (self.pin.catalog().clone(), Definition { materialized, ..table.definition().clone() });
        self.freeze_for(txn, table.id(), Some(&new)).await?;
        let mut draft = self.draft(&catalog);
        draft.set(new);
        self.adopt(draft.finish(Timestamp::MIN))
    }

    fn rows<'m>(&'m self, txn: &'m ReadWrite) -> Rows<'m> {
        Rows { txn, schema: self.pin.schema(), catalog: self.pin.catalog() }
    }

    /// Keeps other writers from a table that changes, and from those that it begins to refer to.
    async fn freeze_for(
        &mut self,
        txn: &ReadWrite,
        id: u32,
        new: Option<&Definition>,
    ) -> Result<()> {
        let catalog = self.pin.catalog().clone();
        let old = catalog.by_id(id).map(|table| table.definition());
        if let Some(old) = old.filter(|old| {
            new.is_some() && pending(old).iter().any(|(kind, _)| *kind != Kind::Clear)
        }) {
            return Err(SqlState::ObjectInUse
                .error(format!("table `{}` has an unfinished job", old.name))
                .with_hint("SHOW JOBS shows the progress"));
        }
        let is_watched = new.is_some_and(|new| {
            !new.watches.is_empty() && old.is_some_and(|old| old.watches != new.watches)
        });
        if txn.has_notes_on(id)
            || is_watched
                && catalog.by_id(id).is_some_and(|table| txn.has_written_in(&table.range()))
        {
            return Err(Error::unsupported(
                "DDL on a table with a change stream cannot follow a change of its rows in one transaction",
            ));
        }
        if old.map(Definition::for_writers) == new.map(Definition::for_writers) {
            return Ok(());
        }
        let related = new.into_iter().flat_map(Definition::related);
        let ids = Vec::from_iter(
            related
                .filter(|id| old.is_none_or(|old| old.related().all(|known| known != *id)))
                .chain([id]),
        );
        self.freeze(txn, ids).await
    }

    /// Keeps others from storing numbers of the sequences that restart.
    async fn freeze_numbered(&mut self, txn: &ReadWrite, changes: &Changes) -> Result<()> {
        let catalog = self.base.timeline.last();
        let restarts =
            |id: &&u32| changes.resets_counter(**id) && catalog.objects.by_id(**id).is_some();
        let users = |id: &u32| {
            let id = Some(*id);
            catalog
                .tables()
                .filter(move |table| table.columns().iter().any(|column| column.sequence == id))
        };
        let ids = changes
            .objects
            .keys()
            .filter(restarts)
            .flat_map(users)
            .map(|table| table.id())
            .collect();
        self.freeze(txn, ids).await
    }

    async fn freeze(&mut self, txn: &ReadWrite, ids: Vec<u32>) -> Result<()> {
        for id in ids {
            if let Some(table) = self.base.timeline.last().by_id(id)
                && self.frozen.insert(id)
            {
                if txn.has_arbiter() {
                    txn.freeze_table(&table.range(), table.path().id(), TableMode::Share).await?;
                } else {
                    txn.freeze_unchanged(&table.range()).await?;
                }
            }
        }
        Ok(())
    }

    async fn lock(&mut self, txn: &ReadWrite, survey: Survey) -> Result<()> {
        for (id, (table, mode)) in survey.locks {
            if self.locked.get(&id).is_none_or(|held| *held < mode) {
                txn.lock_table(&table.range(), table.path().id(), mode).await?;
                self.locked.insert(id, mode);
            }
        }
        Ok(())
    }

    /// Keeps others from drawing the numbers that a restarted sequence gives again (G46).
    async fn lock_counters(&self, txn: &ReadWrite, changes: &Changes) -> Result<()> {
        let (schema, objects) = (self.pin.schema(), &self.base.timeline.last().objects);
        let is_sequence = |id: u32| objects.by_id(id).is_some_and(|of| of.sequence().is_some());
        for id in
            changes.objects.keys().filter(|id| changes.resets_counter(**id) && is_sequence(**id))
        {
            if txn.has_arbiter() {
                txn.get_many(&[counter_key(schema.prefix(), *id)], LockMode::Exclusive).await?;
                schema.blocks().forget(*id);
            }
        }
        Ok(())
    }

    /// A counter has the next number, so it must move on when a used sequence gets a longer step.
    async fn follow_increments(&self, changes: &Changes) -> Result<()> {
        let (schema, catalog) = (self.pin.schema(), self.pin.catalog());
        for id in &changes.continued {
            let (Some(old), Some(Some(new))) =
                (catalog.objects.by_id(*id), changes.objects.get(id))
            else {
                continue;
            };
            let [was, is] = [old, new].map(|of| Counting::of(of, None).increment);
            if was == is
                || Some(schema.counter(catalog, *id).await?) == old.sequence().map(|of| of.start)
            {
                continue;
            }
            schema.blocks().forget(*id);
            match self.counters.get(id) {
                _ if is < was => {}
                Some(counter) => {
                    let mut next = counter.lock();
                    *next = next.saturating_add(is - was);
                }
                None => {
                    schema.take_block(*id, is - was).await?;
                }
            }
        }
        Ok(())
    }

    /// Makes changes a part of the transaction's catalog.
    fn adopt(&mut self, mut changes: Changes) -> Result<()> {
        let is_temporary = |id: u32| TEMPORARY_IDS.contains(&id);
        let mut objects = changes.objects.values().flatten().filter(|of| !is_temporary(of.id));
        if objects.any(|object| object.owning_table().is_some_and(is_temporary)) {
            let message = "a temporary table cannot own a permanent sequence";
            return Err(crate::postgres::SqlState::ObjectNotInPrerequisiteState.error(message));
        }
        let mut ids = changes.records.keys().chain(changes.objects.keys());
        if !self.has_schema_lock && !ids.all(|id| TEMPORARY_IDS.contains(id)) {
            return Err(crate::lease::changed()); // it was planned for another catalog
        }
        if changes.time_zone.is_some() {
            return Err(Error::unsupported("the time zone cannot change inside a transaction"));
        }
        changes.begin_streams(self.pin.schema().client().now()?.earliest());
        for (id, object) in changes.objects.iter().filter(|(id, _)| changes.resets_counter(**id)) {
            self.counters.remove(id);
            self.counters.extend(
                object
                    .as_ref()
                    .and_then(|of| Some((*id, Arc::new(of.sequence()?.start.max(1).into())))),
            );
        }
        let tables = BTreeSet::from_iter(changes.records.keys().copied());
        self.changed.extend(tables.iter().chain(changes.objects.keys()));
        changes.records.into_iter().for_each(|(id, record)| self.stored.set(id, record));
        if !changes.objects.is_empty() {
            self.stored.objects = self.stored.objects.with(changes.objects);
        }
        *self.next_id() = changes.next_id;
        self.timeline = self.timeline.drafted(&self.stored, tables)?;
        self.pin_draft();
        Ok(())
    }

    async fn run_jobs(&mut self, txn: &ReadWrite, tables: &[u32]) -> Result<()> {
        let is_own = |job: &Job| {
            tables.contains(&job.table.id())
                && (job.kind != Kind::Clear || job.element.is_some_and(|id| id != job.table.id()))
        };
        while let catalog = self.pin.catalog().clone()
            && let Some(job) = jobs::needed(&catalog).into_iter().find(is_own)
        {
            let mut draft = self.draft(&catalog);
            let mut indexes = job.table.indexes().iter().filter(|_| job.kind == Kind::Clear);
            match indexes.find(|of| {
                Some(of.definition().id) == job.element && of.definition().interleaved_in.is_none()
            }) {
                Some(index) => {
                    let mut table = job.table.definition().clone();
                    table.old_keys.push((index.path().id(), index.path().id()));
                    draft.set(table);
                }
                None => self.rows(txn).run(&job).await?,
            }
            jobs::settle(&mut draft, &job, true);
            self.adopt(draft.finish(Timestamp::MIN))?;
            self.filled.extend(
                (job.kind == Kind::Fill && self.frozen.contains(&job.table.id())).then_some(job),
            );
        }
        Ok(())
    }

    /// The rows of the catalog that differ from the base.
    fn changes(&self) -> Changes {
        let (old, new) = (&self.base.stored, &self.stored);
        let lasting = || self.changed.iter().filter(|id| !TEMPORARY_IDS.contains(id));
        let records = lasting().filter_map(|id| Some((*id, new.records.get(id)?)));
        let records = records
            .filter(|(id, record)| old.records.get(id).is_none_or(|was| was.after != record.after));
        let mut changes = Changes::of(
            records.map(|(id, record)| (id, Some((**record).clone()))).collect(),
            new.head.next_id,
        );
        for id in lasting() {
            let object = new.objects.by_id(*id);
            if object == old.objects.by_id(*id) && !self.counters.contains_key(id) {
                continue;
            }
            changes.objects.insert(*id, object.cloned());
            match self.counters.get(id) {
                None => drop(changes.continued.insert(*id)),
                Some(next) => changes.notes.push(Write {
                    key: counter_key(self.pin.schema().prefix(), *id),
                    value: Some(codec::encode(&*next.lock()).into()),
                }),
            }
        }
        changes
    }

    /// The keys of the counters of a catalog's sequences.
    pub fn counter_keys(catalog: &Catalog) -> Vec<proto::Key> {
        let sequences = catalog.objects.iter().filter(|object| object.sequence().is_some());
        sequences.map(|object| counter_key(catalog.prefix, object.id)).collect()
    }

    /// Commits the transaction with its schema.
    ///
    /// # Errors
    /// Those of a commit.
    pub async fn commit(&self, txn: &ReadWrite, author: &Author) -> Result<Receipt> {
        let (schema, changes) = (self.pin.schema(), self.changes());
        if changes.records.is_empty() && changes.objects.is_empty() {
            self.pin.bind_as(txn, author).await?;
            return Ok(txn.commit().await?);
        }
        let placed = Box::pin(jobs::inherited_placements(schema, self.pin.catalog(), &self.filled));
        for assigned in placed.await? {
            let ranges = std::slice::from_ref(&assigned.range);
            Box::pin(txn.assign_placements(ranges, Some(&assigned.placement))).await?;
        }
        self.pin.end_work(txn, author).await?;
        let mut whole = Draft::new(self.base.timeline.last(), self.base.stored.head.next_id);
        whole.follow(self.pin.catalog(), &self.changed);
        let receipt =
            schema.commit_with(txn, self.base.clone(), changes, whole.counts_at_once()).await?;
        jobs::start(schema);
        Ok(receipt)
    }
}
