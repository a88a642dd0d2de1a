//! Temporary tables, which need no schema lock (G46).
//!
//! They have ids that no stored table has. Their records never reach a commit, so the transaction
//! puts them on top of each catalog that it goes on with.

use super::Migration;
use crate::catalog::store::{self, Locked};
use crate::catalog::{Catalog, Column, TEMPORARY_IDS, TemporaryTables};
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
        self.next_temporary = from.next_temporary;
        self.show_temporary(tables)
    }

    /// Adds the temporary tables that earlier transactions have left (G51).
    ///
    /// # Errors
    /// `Unsupported` if one hides a stored table, and the transaction has the schema lock.
    pub fn begin_with(&mut self, kept: &TemporaryTables) -> Result<()> {
        let records = kept.records(self.timeline.last());
        let tables = BTreeSet::from_iter(records.keys().copied());
        records.into_iter().for_each(|(id, record)| self.stored.set(id, Some(record)));
        self.stored.objects = self.stored.objects.with(kept.objects.clone());
        self.changed.extend(tables.iter().chain(kept.objects.keys()));
        (self.counters, self.next_temporary) = (kept.counters.clone(), kept.next_id);
        self.show_temporary(tables)
    }

    fn show_temporary(&mut self, tables: BTreeSet<u32>) -> Result<()> {
        let timeline = self.timeline.drafted(&self.stored, tables);
        self.timeline =
            timeline.and_then(|of| of.check_valid().map(|()| of)).map_err(|_| changed())?;
        self.pin_draft();
        self.check_hidden()
    }

    /// Frees the name of a stored table for a temporary one.
    ///
    /// # Errors
    /// `Unsupported` if the transaction has the schema lock.
    pub fn hide(&mut self, name: &str) -> Result<()> {
        self.timeline.hide(name);
        self.pin_draft();
        self.check_hidden()
    }

    /// Changes of the stored catalog find their tables by name.
    fn check_hidden(&self) -> Result<()> {
        let hidden = self.timeline.last().any_hidden().filter(|_| self.has_schema_lock);
        let Some(name) = hidden.map(|table| table.name()) else { return Ok(()) };
        Err(Error::unsupported(format!(
            "the stored schema cannot change while a temporary table hides `{name}`"
        ))
        .with_hint("give the temporary table another name"))
    }

    /// The temporary tables that outlive the transaction.
    ///
    /// # Errors
    /// `Unsupported` if they are tied to something with another lifetime.
    pub fn lasting(&self, dropped: &[u32]) -> Result<TemporaryTables> {
        let kept = TemporaryTables::of(self.pin.catalog(), self.next_temporary, dropped);
        kept.check(self.pin.catalog()).map(|()| kept)
    }

    /// Whether another catalog leaves the names of the temporary tables free, and has the types and the
    /// sequences that they use.
    fn fits_onto(&self, other: &Catalog) -> bool {
        let own = self.timeline.last();
        let is_free = |name: &str| {
            (other.find(name).is_none() || own.hidden(name).is_some())
                && other.objects.find(name).is_none()
                && other.table_of_index(name).is_none()
        };
        let is_kept = |id: u32| {
            TEMPORARY_IDS.contains(&id) || own.objects.by_id(id) == other.objects.by_id(id)
        };
        self.changed.iter().filter_map(|id| own.by_id(*id)).all(|table| {
            let used = |column: &Column| {
                [column.sequence, column.declared.and_then(|of| Some(of.as_enum()?.id))]
            };
            is_free(table.name())
                && table.indexes().iter().all(|index| is_free(index.name()))
                && table.columns().iter().flat_map(used).flatten().all(is_kept)
        })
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
