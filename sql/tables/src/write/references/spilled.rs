//! The foreign keys of a large statement, which wait for its end in temporary files (Z7).

use super::deferred::{Deferred, postpone};
use super::{References, Released, referenced_key, target, unknown, values_of};
use crate::catalog::clauses::Action;
use crate::catalog::{Catalog, Table};
use crate::encoding::{pack, unpack};
use crate::error::{Error, Result};
use crate::spool::{Drain, Spool};
use proto::Key;
use proto::claim::{Claim, Columns};
use proto::request::LockMode;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use txn::client::ReadWrite;

/// Each record has the referenced key as its key.
#[derive(Default)]
pub(super) struct Spilled {
    pub needed: Spool<SpilledNeed>,
    pub released: Spool<SpilledRelease>,
    pub cascading: Spool<SpilledRelease>,
}

/// See [`super::Needed`].
#[derive(Serialize, Deserialize)]
pub(super) struct SpilledNeed {
    path: u32,
    from: u32,
    constraint: usize,
    row: Key,
}

/// See [`Released`].
#[derive(Serialize, Deserialize)]
pub(super) struct SpilledRelease {
    from: u32,
    constraint: usize,
    values: proto::Value,
    is_deleted: bool,
    /// Its position in [`Action::ALL`]. Its own encoding lacks `Restrict`, and suits only JSON.
    action: usize,
    after_write: u64,
}

/// Removed keys, from a file and from memory.
pub(in crate::write) struct Gone {
    pub(super) spilled: Drain<SpilledRelease>,
    pub(super) rest: Vec<Released>,
}

fn table(catalog: &Catalog, id: u32) -> Result<&Arc<Table>> {
    catalog.by_id(id).ok_or_else(|| Error::internal("a referring table is missing"))
}

impl Gone {
    pub async fn portion(&mut self, catalog: &Catalog) -> Result<Option<Vec<Released>>> {
        let Some(portion) = self.spilled.portion().await? else {
            return Ok(Some(std::mem::take(&mut self.rest)).filter(|rest| !rest.is_empty()));
        };
        let released = |(
            key,
            SpilledRelease { from, constraint, values, is_deleted, action, after_write },
        )| {
            let from = table(catalog, from)?.clone();
            let values = unpack(&values, from.definition().foreign_keys[constraint].columns.len())?;
            Ok(Released {
                key,
                action: Action::ALL[action],
                successor: None,
                from,
                constraint,
                values,
                is_deleted,
                after_write,
            })
        };
        portion.into_iter().map(released).collect::<Result<_>>().map(Some)
    }
}

impl References {
    pub fn len(&self) -> usize {
        self.needed.len() + self.released.len() + self.cascading.len()
    }

    /// Moves the keys so far out of memory.
    pub fn spill(&mut self, txn: &ReadWrite) -> Result<()> {
        for super::Needed { key, path, from, constraint, row, .. } in
            std::mem::take(&mut self.needed).into_values()
        {
            self.spilled.needed.push(
                txn,
                &key,
                &SpilledNeed { path, from: from.id(), constraint, row },
            )?;
        }
        let Spilled { released, cascading, .. } = &mut self.spilled;
        for (all, spool) in [(&mut self.released, released), (&mut self.cascading, cascading)] {
            for Released {
                key, from, constraint, values, is_deleted, action, after_write, ..
            } in std::mem::take(all).into_values()
            {
                let (from, action, values) = (from.id(), action as usize, pack(&values)?);
                spool.push(
                    txn,
                    &key,
                    &SpilledRelease { from, action, constraint, values, is_deleted, after_write },
                )?;
            }
        }
        Ok(())
    }

    /// Checks that the spilled keys exist.
    pub(super) async fn check_spilled(&mut self, txn: &ReadWrite, catalog: &Catalog) -> Result<()> {
        let mut needed = self.spilled.needed.drain(txn)?;
        while let Some(mut portion) = needed.portion().await? {
            portion.sort_by_key(|(_, need)| need.path);
            for of_path in portion.chunk_by(|one, next| one.1.path == next.1.path) {
                let by_key = Vec::from_iter(of_path.chunk_by(|one, next| one.0 == next.0));
                let keys = Vec::from_iter(by_key.iter().map(|same| same[0].0.clone()));
                let reader = txn.claiming(Claim::reader(of_path[0].1.path, Columns::NONE));
                let found = reader.get_many(&keys, LockMode::Shared).await?;
                let missing = by_key.into_iter().zip(found).filter(|(_, found)| found.is_none());
                missing.flat_map(|(same, _)| same).try_for_each(|(key, need)| {
                    need.check_ended(key, txn, catalog, self.deferred.as_deref())
                })?;
            }
        }
        Ok(())
    }
}

impl SpilledNeed {
    /// Fails unless a later change has ended the row's reference to a missing key.
    fn check_ended(
        &self,
        missing: &Key,
        txn: &ReadWrite,
        catalog: &Catalog,
        deferred: Option<&Deferred>,
    ) -> Result<()> {
        let from = table(catalog, self.from)?;
        let Some(row) = txn
            .written(&self.row)
            .map(|value| from.decode(&self.row, &value))
            .transpose()?
            .flatten()
        else {
            return Ok(());
        };
        let constraint = &from.definition().foreign_keys[self.constraint];
        let values = values_of(from, &constraint.columns, &row);
        if referenced_key(target(catalog, constraint)?, constraint, &values)?.1 != *missing {
            return Ok(());
        }
        postpone(
            deferred,
            from,
            self.constraint,
            &values,
            unknown(from, self.constraint, &from.key_values(&row), &values),
        )
    }
}
