//! Deletes rows, and the rows that depend on them.

use super::super::children::{Below, below};
use super::super::references::referring;
use super::super::stamped;
use super::Writer;
use crate::catalog::{Access, Table};
use crate::error::Result;
use crate::write::references::{References, Released};
use crate::{Row, capture, plants};
use futures::future::try_join_all;
use proto::Key;
use proto::claim::{Columns, Need};
use proto::plant::has_fault;
use proto::request::LockMode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of rows for which children or referring rows are searched concurrently.
const PARENTS_AT_ONCE: usize = 64;

impl Writer<'_> {
    /// Deletes the rows with these keys, and all rows interleaved in them. Returns the number of
    /// deleted rows, not counting interleaved ones.
    ///
    /// # Errors
    /// `ChildrenExist`, `PermissionDenied`, or an error from a read.
    pub async fn delete(&mut self, table: &Arc<Table>, keys: Vec<Key>) -> Result<u64> {
        self.catalog.check(table, Access::Delete)?;
        let keys: Vec<Key> = keys.into_iter().collect::<BTreeSet<Key>>().into_iter().collect();
        let writer = self.txn.claiming(Need::change(table.path().id(), Columns::ALL));
        let found = writer.get_many(&keys, LockMode::Exclusive).await?;
        let mut rows = Vec::new();
        for (key, value) in keys.into_iter().zip(found) {
            if let Some(row) = value.map(|value| table.decode(&key, &value)).transpose()?.flatten()
            {
                rows.push(row);
            }
        }
        self.remove(table, rows).await
    }

    /// Deletes rows that the transaction has read under exclusive locks, and all rows interleaved
    /// in them. Only the primary key and index columns are used.
    ///
    /// # Errors
    /// `ChildrenExist`, `PermissionDenied`, or an error from a read.
    pub async fn delete_found(&mut self, table: &Arc<Table>, rows: Vec<Row>) -> Result<u64> {
        self.catalog.check(table, Access::Delete)?;
        self.remove(table, rows).await
    }

    /// Deletes rows without checking privileges, because `ON DELETE CASCADE` does not require any.
    async fn remove(&mut self, table: &Arc<Table>, rows: Vec<Row>) -> Result<u64> {
        let keyed = rows.into_iter().map(|row| Ok((table.encode_key(&row)?, row)));
        let mut keyed = keyed.collect::<Result<BTreeMap<Key, Row>>>()?;
        if !table.definition().watches.is_empty() {
            Box::pin(self.read_whole(table, &mut keyed)).await?;
        }
        let keys: Vec<&Key> = keyed.keys().collect();
        if self.catalog.children(table.id()).next().is_some() {
            for some in keys.chunks(PARENTS_AT_ONCE) {
                Box::pin(self.remove_children(table, some)).await?;
            }
        }
        let count = keyed.len() as u64;
        for (key, row) in keyed {
            self.entries.change(table, &key, Some(&row), None)?;
            self.references.change(self.catalog, table, &key, Some(&row), None)?;
            capture::note(self.txn, table, &key, Some(&row), None, &[])?;
            stamped::delete(self.txn, table.path(), key);
        }
        self.txn.check_size()?;
        self.relieve().await?;
        Ok(count)
    }

    /// Replaces rows that may lack columns by the stored ones, for the records of a stream (F2).
    async fn read_whole(&self, table: &Table, rows: &mut BTreeMap<Key, Row>) -> Result<()> {
        let keys: Vec<Key> = rows.keys().cloned().collect();
        let found = stamped::get_many(self.txn, table, &keys, Columns::ALL).await?;
        for ((key, row), value) in rows.iter_mut().zip(found) {
            if let Some(whole) = value.map(|value| table.decode(key, &value)).transpose()?.flatten()
            {
                *row = whole;
            }
        }
        Ok(())
    }

    async fn remove_children(&mut self, table: &Table, parents: &[&Key]) -> Result<()> {
        let mut open = Vec::from_iter(parents.iter().map(|key| (*key, None)));
        while !open.is_empty() {
            let searches = open.iter().map(|(key, resume)| {
                below(self.txn, self.catalog, table, key, Option::clone(resume))
            });
            let found = try_join_all(searches).await?;
            for ((parent, _), Below { keys, related, resume }) in
                std::mem::take(&mut open).into_iter().zip(found)
            {
                for (child, key, row) in related {
                    if !has_fault(plants::CASCADE_UNRECORDED) {
                        capture::note(self.txn, &child, &key, Some(&row), None, &[])?;
                    }
                    self.entries.change(&child, &key, Some(&row), None)?;
                    self.references.change(self.catalog, &child, &key, Some(&row), None)?;
                }
                for key in keys {
                    self.references.forget_write(&key);
                    self.txn.delete(key);
                }
                open.extend(resume.map(|resume| (parent, Some(resume))));
            }
            self.relieve().await?;
        }
        Ok(())
    }

    /// Deletes or changes the rows that refer to the deleted rows so far.
    pub(super) async fn remove_referring(&mut self) -> Result<()> {
        let mut cascading = self.references.take_cascades(self.txn)?;
        while let Some(portion) = cascading.portion(self.catalog).await? {
            let mut portion = portion.into_iter().peekable();
            while let Some(first) = portion.next() {
                if !first.cascades() {
                    // Such an action changes what the later searches find.
                    Box::pin(self.change_referring(self.txn, first)).await?;
                    continue;
                }
                let mut some = vec![first];
                while some.len() < PARENTS_AT_ONCE
                    && let Some(next) =
                        portion.next_if(|next| some[some.len() - 1].cascades_beside(next))
                {
                    some.push(next);
                }
                self.cascade_from(&some).await?;
            }
        }
        Ok(())
    }

    /// Reads the first referring rows of all keys together, and then deletes key by key (K11).
    async fn cascade_from(&mut self, all: &[Released]) -> Result<()> {
        let txn = self.txn;
        let first_page = |gone| async move {
            let mut resume = None;
            referring(txn, gone, &mut resume, all.len()).await.map(|rows| (rows, resume))
        };
        let first_pages = try_join_all(all.iter().map(first_page)).await?;
        for (gone, (mut rows, mut resume)) in all.iter().zip(first_pages) {
            self.references.begin_cascade(gone);
            loop {
                let found = gone.still_referring(self.catalog, rows)?;
                self.entries.count_deleted(found.len());
                self.remove(&gone.from, found).await?;
                if resume.is_none() {
                    break;
                }
                rows = referring(txn, gone, &mut resume, 1).await?;
            }
            self.references.end_cascade(gone)?;
        }
        Ok(())
    }

    /// Checks that no row refers to a key that is gone. The error is that of the first such key.
    pub(super) async fn check_unreferred(&mut self) -> Result<()> {
        let deferred = self.references.deferred.clone();
        let (txn, mut released) = (self.txn, self.references.take_released(self.txn)?);
        while let Some(portion) = released.portion(self.catalog).await? {
            for some in portion.chunks(PARENTS_AT_ONCE) {
                let searches = some
                    .iter()
                    .map(|gone| References::check_unreferred(deferred.as_deref(), txn, gone));
                futures::future::join_all(searches).await.into_iter().collect::<Result<()>>()?;
            }
        }
        Ok(())
    }
}
