//! Temporary tables, which need no turn (G46).
//!
//! They have ids that no stored table has. Their records and their rows never reach a commit, so the
//! transaction puts them on top of each catalog that it goes on with.

use super::Migration;
use crate::catalog::store::{self, Locked};
use crate::error::Result;
use crate::lease::{SchemaPin, changed};
use proto::KeyRange;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use txn::client::{ReadWrite, TimestampBound};

/// The ids of temporary tables, and of their parts.
pub const TEMPORARY_IDS: Range<u32> = 1 << 29..1 << 30;
/// Each transaction begins at a random id, with so many above it. Two that meet only share locks.
const IDS_MAX: u32 = 1 << 24;

impl Migration {
    /// Begins a schema without the turn. Only temporary tables can join it.
    ///
    /// # Errors
    /// `Aborted` if the schema has changed under the transaction.
    pub async fn without_turn(pin: &SchemaPin, txn: &ReadWrite) -> Result<Migration> {
        let base = stored_of(pin).await?;
        if txn.snapshot_timestamp().is_some_and(|at| at < base.timeline.last().since) {
            return Err(changed());
        }
        Ok(Migration { has_turn: false, ..Migration::over(base, pin.clone()) })
    }

    /// Whether the transaction may change the stored catalog.
    pub fn has_turn(&self) -> bool {
        self.has_turn
    }

    /// The same tables on top of the catalog that a transaction without the turn uses now, if that is
    /// a newer one.
    ///
    /// # Errors
    /// `Aborted` if they do not fit into it.
    pub async fn followed(&self, pin: &SchemaPin, txn: &ReadWrite) -> Result<Option<Migration>> {
        let keeps_catalog = txn.snapshot_timestamp().is_some() && !txn.is_read_committed();
        if keeps_catalog || pin.schema().last().since <= self.base.timeline.last().since {
            return Ok(None);
        }
        let mut next =
            Migration { has_turn: false, ..Migration::over(stored_of(pin).await?, pin.clone()) };
        next.take_temporary(self).map(|()| Some(next))
    }

    /// Adds the temporary tables of a schema without the turn.
    ///
    /// # Errors
    /// `Aborted` if they do not fit into this one.
    pub fn take_temporary(&mut self, from: &Migration) -> Result<()> {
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
        let timeline = self.timeline.drafted(&self.stored, tables);
        self.timeline =
            timeline.and_then(|of| of.check_valid().map(|()| of)).map_err(|_| changed())?;
        self.pin_draft();
        Ok(())
    }

    /// The keys of all temporary tables.
    pub fn temporary_keys(&self) -> KeyRange {
        let prefix = self.pin.schema().prefix();
        let [start, end] =
            [TEMPORARY_IDS.start, TEMPORARY_IDS.end].map(|id| prefix.key(&id.to_be_bytes()));
        KeyRange { start, end }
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
        None => {
            let snapshot = schema.client().snapshot(TimestampBound::Strong)?;
            let timeline = store::load(&snapshot, schema.prefix()).await?;
            Locked::of(&timeline, timeline.since()).ok_or_else(changed)?
        }
    };
    schema.client().passed(base.timeline.last().since).await?;
    Ok(Arc::new(base))
}
