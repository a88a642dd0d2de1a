//! Temporary tables, which need no schema lock (G46).
//!
//! They have ids that no stored table has. Their records never reach a commit, so the transaction
//! puts them on top of each catalog that it goes on with.

use super::Migration;
use crate::catalog::store::{self, Locked};
use crate::catalog::{Catalog, Column, OnCommit, TEMPORARY_IDS, TemporaryTables};
use crate::error::{Error, Result};
use crate::lease::{SchemaPin, changed};
use std::collections::BTreeSet;
use std::sync::Arc;
use txn::client::{ReadWrite, TimestampBound};

/// Each connection begins at a random id, with so many above it. Two that meet only share table locks.
const IDS_MAX: u32 = 1 << 24;

impl Migration {
    /// Begins a schema without the schema lock. Only temporary tables can join it.
    ///
    /// # Errors
    /// `Aborted` if the schema has changed under the transaction.
    pub async fn without_schema_lock(pin: &SchemaPin, txn: &ReadWrite) -> Result<Migration> {
        let mut base = stored_of(pin).await?;
        if let Some(at) = txn.snapshot_timestamp().filter(|at| *at < base.timeline.last().since) {
            base = Arc::new(load(pin, TimestampBound::ReadTimestamp(at)).await?);
            if base.timeline.last().since != pin.catalog().since {
                return Err(changed());
            }
        }
        Ok(Migration { has_schema_lock: false, ..Migration::over(base, pin.clone()) })
    }

    /// Whether the transaction may change the stored catalog.
    pub fn has_schema_lock(&self) -> bool {
        self.has_schema_lock
    }

    /// The same tables on top of the catalog that a transaction without the schema lock uses now, if that is
    /// a newer one.
    ///
    /// # Errors
    /// `Aborted` if they do not fit into it.
    pub async fn followed(&self, pin: &SchemaPin, txn: &ReadWrite) -> Result<Option<Migration>> {
        let keeps_catalog =
            txn.snapshot_timestamp().is_some() && !txn.isolation().is_read_committed();
        if keeps_catalog || pin.schema().last().since <= self.base.timeline.last().since {
            return Ok(None);
        }
        let mut next = Migration {
            has_schema_lock: false,
            ..Migration::over(stored_of(pin).await?, pin.clone())
        };
        next.take_temporary(self).map(|()| Some(next))
    }

    /// Adds the temporary tables of a schema without the schema lock.
    ///
    /// # Errors
    /// `Aborted` if they do not fit into this one.
    pub fn take_temporary(&mut self, from: &Migration) -> Result<()> {
        if !from.fits_onto(self.timeline.last()) {
            return Err(changed());
        }
        let mut tables = BTreeSet::new();
        for id in &from.changed {
            if let Some(record) = from.stored.records.get(id) {
                self.stored.set(*id, Some((**record).clone()));
                tables.insert(*id);
            }
        }
        let objects = from
            .changed
            .iter()
            .filter_map(|id| Some((*id, Some(from.stored.objects.by_id(*id)?.clone()))));
        self.stored.objects = self.stored.objects.with(objects.collect());
        (self.changed, self.counters) = (from.changed.clone(), from.counters.clone());
        (self.next_temporary, self.on_commit) = (from.next_temporary, from.on_commit.clone());
        self.show_temporary(tables)
    }

    /// Adds the temporary tables that earlier transactions have left (G51).
    ///
    /// # Errors
    /// `Aborted` if they do not fit into the catalog.
    pub fn begin_with(&mut self, kept: &TemporaryTables) -> Result<()> {
        let records = kept.records(self.timeline.last());
        let tables = BTreeSet::from_iter(records.keys().copied());
        records.into_iter().for_each(|(id, record)| self.stored.set(id, Some(record)));
        self.stored.objects = self.stored.objects.with(kept.objects.clone());
        self.changed.extend(tables.iter().chain(kept.objects.keys()));
        (self.counters, self.next_temporary) = (kept.counters.clone(), kept.next_id);
        self.on_commit = kept.on_commit.clone();
        self.show_temporary(tables)
    }

    fn show_temporary(&mut self, tables: BTreeSet<u32>) -> Result<()> {
        let timeline = self.timeline.drafted(&self.stored, tables);
        self.timeline =
            timeline.and_then(|of| of.check_valid().map(|()| of)).map_err(|_| changed())?;
        self.pin_draft();
        Ok(())
    }

    /// Notes what each commit does to a new temporary table.
    pub fn set_on_commit(&mut self, table: u32, clause: OnCommit) {
        self.on_commit.insert(table, clause);
    }

    /// The ids of the tables with `ON COMMIT DROP`.
    pub fn dropped_on_commit(&self) -> Vec<u32> {
        let dropped = self.on_commit.iter().filter(|(_, clause)| **clause == OnCommit::Drop);
        dropped.map(|(id, _)| *id).collect()
    }

    /// The temporary tables that outlive the transaction.
    ///
    /// # Errors
    /// `Unsupported` if rows would stay, although the rows that they refer to are deleted.
    pub fn lasting(&self) -> Result<TemporaryTables> {
        let catalog = self.pin.catalog();
        let is_emptied = |id: u32| self.on_commit.get(&id) == Some(&OnCommit::DeleteRows);
        for table in self.changed.range(TEMPORARY_IDS).filter_map(|id| catalog.by_id(*id)) {
            // An interleaved table shares the keys of its parent.
            let parent = table.interleave().map(|link| link.parent);
            if !is_emptied(table.id()) && table.links().any(is_emptied)
                || parent.is_some_and(|parent| is_emptied(parent) != is_emptied(table.id()))
            {
                return Err(Error::unsupported(format!(
                    "table `{}` must have the ON COMMIT clause of the table that it refers to",
                    table.name()
                )));
            }
        }
        Ok(TemporaryTables::of(catalog, self.next_temporary, self.on_commit.clone()))
    }

    /// Whether another catalog has the types and the sequences that the temporary tables use.
    fn fits_onto(&self, other: &Catalog) -> bool {
        let present = self.timeline.last();
        let is_kept = |id: u32| {
            TEMPORARY_IDS.contains(&id) || present.objects.by_id(id) == other.objects.by_id(id)
        };
        let used = |column: &Column| {
            [column.sequence, column.declared.and_then(|declared| Some(declared.as_enum()?.id))]
        };
        let tables = self.changed.iter().filter_map(|id| present.by_id(*id));
        tables.flat_map(|table| table.columns()).flat_map(used).flatten().all(is_kept)
    }

    /// The id of the next element.
    pub(super) fn next_id(&mut self) -> &mut u32 {
        if !self.is_for_temporary {
            return &mut self.stored.head.next_id;
        }
        let random = || {
            self.pin.schema().client().unique()
                % u64::from(TEMPORARY_IDS.end - TEMPORARY_IDS.start - IDS_MAX)
        };
        self.next_temporary.get_or_insert_with(|| TEMPORARY_IDS.start + random() as u32)
    }
}

/// The rows of the newest catalog, once that is in effect.
async fn stored_of(pin: &SchemaPin) -> Result<Arc<Locked>> {
    let schema = pin.schema();
    let base = match schema.known_rows() {
        Some(known) => known,
        None => load(pin, TimestampBound::Strong).await?,
    };
    schema.client().passed(base.timeline.last().since).await?;
    Ok(Arc::new(base))
}

async fn load(pin: &SchemaPin, bound: TimestampBound) -> Result<Locked> {
    let schema = pin.schema();
    let timeline = store::load(&schema.client().snapshot(bound)?, schema.prefix()).await?;
    Locked::of(&timeline, timeline.since()).ok_or_else(changed)
}
