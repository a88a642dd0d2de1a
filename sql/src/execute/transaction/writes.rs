//! Writes rows without a statement, and undoes the writes of work that fails.

use super::Transaction;
use crate::execute::newer_catalogs::retry_with_newer;
use futures::future::BoxFuture;
use language::names::meant;
use parking_lot::Mutex;
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::formula::Moment;
use tables::write::{EncodedRow, Mutation, NewRows, RowEncoder, Unchecked, Writer};
use tables::{Error, Result};
use txn::client::{ReadWrite, Savepoint};

impl Transaction {
    /// Buffers a mutation, with the same checks as the equivalent `INSERT`, `UPDATE` or `DELETE`.
    ///
    /// # Errors
    /// Fails with the same errors as the equivalent statement.
    pub async fn buffer(&self, mutation: Mutation) -> Result<()> {
        self.buffer_all(&[mutation]).await
    }

    /// Like [`buffer_all`](Self::buffer_all), but an error has its code and its subject.
    pub fn buffer_all<'a>(&'a self, mutations: &'a [Mutation]) -> BoxFuture<'a, Result<()>> {
        self.write(Writes::Mutations(mutations), None)
    }

    pub(crate) fn write<'a>(
        &'a self,
        writes: Writes<'a>,
        moment: Moment<'a>,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.txn.end_statement().await?;
            loop {
                let catalog = self.enter().await?.catalog().clone();
                let write = |catalog| self.write_under(catalog, writes, moment);
                match retry_with_newer(self, catalog, write).await {
                    Ok(true) => return Ok(()),
                    Ok(false) => {}
                    Err(error) => return Err(self.reported(error).await),
                }
            }
        })
    }

    /// Returns `false`, and leaves no writes, if the rows must be written again under a later schema.
    async fn write_under(
        &self,
        catalog: Arc<Catalog>,
        writes: Writes<'_>,
        moment: Moment<'_>,
    ) -> Result<bool> {
        let (undo, isolation) = (Undo::new(&self.txn), self.txn.isolation());
        let mut applied = writes.apply(self.writer(&catalog).at(moment), &catalog).await;
        if applied.is_ok() && isolation.locks_writes_at_once() {
            applied = Box::pin(self.txn.verify_writes()).await.map_err(Error::from);
        }
        // The rows may have waited for the locks of a migration (G31).
        if isolation.is_read_committed()
            && matches!(writes, Writes::Rows { .. } | Writes::Encoded(..))
            && self.pin().check().await.is_err()
        {
            return Ok(false);
        }
        applied?;
        self.pin().check_not_left(&catalog)?;
        undo.keep();
        Ok(true)
    }
}

/// Changes that need no statement.
#[derive(Clone, Copy)]
pub(crate) enum Writes<'a> {
    Mutations(&'a [Mutation]),
    Encoded(&'a RowEncoder, &'a [EncodedRow]),
    Rows {
        table: &'a str,
        runs: &'a [NewRows<'a>],
    },
    /// Rows that may refer to those of a later part. A part without rows ends the statement.
    Part {
        table: &'a str,
        runs: &'a [NewRows<'a>],
        unchecked: &'a Mutex<Unchecked>,
    },
}

impl Writes<'_> {
    async fn apply(self, mut writer: Writer<'_>, catalog: &Catalog) -> Result<()> {
        match self {
            Writes::Mutations(mutations) if catalog.has_temporary() => {
                let resolved = Vec::from_iter(mutations.iter().map(|mutation| Mutation {
                    table: meant(catalog, &mutation.table).into(),
                    ..mutation.clone()
                }));
                Box::pin(writer.apply(&resolved)).await?
            }
            Writes::Mutations(mutations) => writer.apply(mutations).await?,
            Writes::Encoded(encoder, rows) => {
                Box::pin(writer.insert_encoded(encoder, rows)).await?
            }
            Writes::Rows { table, runs } => writer.insert_rows(table, runs).await?,
            Writes::Part { table, runs, unchecked } => {
                if catalog.find(table).is_some() {
                    writer.resume(std::mem::take(&mut unchecked.lock()));
                }
                writer.insert_rows(table, runs).await?;
                if !runs.is_empty() {
                    let rest = Box::pin(writer.suspend()).await?;
                    *unchecked.lock() = rest;
                    return Ok(());
                }
            }
        }
        writer.finish().await
    }
}

/// A drop guard that discards any writes buffered since it was created, unless they are
/// [kept](Undo::keep). This ensures that a statement has no effect if it fails or if its future is
/// dropped.
pub(super) struct Undo<'t>(Option<(&'t ReadWrite, Savepoint)>);

impl Undo<'_> {
    pub fn new(txn: &ReadWrite) -> Undo<'_> {
        Undo(Some((txn, txn.savepoint())))
    }

    pub fn keep(mut self) {
        self.0 = None;
    }
}

impl Drop for Undo<'_> {
    fn drop(&mut self) {
        if let Some((txn, savepoint)) = self.0.take() {
            txn.rollback_to(savepoint);
        }
    }
}
