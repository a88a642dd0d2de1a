//! Deletes rows by primary key range.

use super::transaction::Transaction;
use futures::future::BoxFuture;
use proto::request::LockMode;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use tables::catalog::{Access, Column, Table};
use tables::read::Span;
use tables::write::Mutation;
use tables::{Result, Row, Value, unbounded};

impl Transaction {
    /// Deletes the rows in a primary key range, and returns how many were deleted. Interleaved rows
    /// and foreign keys are handled as in `DELETE`.
    ///
    /// A bound may be a key prefix, in which case it covers all keys that begin with those values.
    /// The range is in key order, so for a `DESC` column it starts at the larger value.
    ///
    /// # Errors
    /// Fails with `Type` if a bound does not match the key, or with any error that `DELETE` can
    /// return. On error, no rows are deleted.
    pub fn delete_range<'a>(
        &'a self,
        table: &'a str,
        keys: impl RangeBounds<Vec<Value>>,
    ) -> BoxFuture<'a, Result<u64>> {
        let start = keys.start_bound().cloned();
        let end = keys.end_bound().cloned();
        Box::pin(async move {
            let table = self.table(table).await?;
            let (start, start_included) = typed_bound(&table, start)?;
            let (end, end_included) = typed_bound(&table, end)?;
            let span = Span::Between { start, start_included, end, end_included };
            let deletions = self.deletions(&table, span).await?;
            self.buffer_all(&deletions).await?;
            Ok(deletions.len() as u64)
        })
    }

    /// Deletes the rows whose primary keys begin with the given values, and returns how many were
    /// deleted. An empty prefix deletes every row in the table.
    ///
    /// # Errors
    /// The same as for [`delete_range`](Self::delete_range).
    pub fn delete_prefix<'a>(
        &'a self,
        table: &'a str,
        prefix: &[Value],
    ) -> BoxFuture<'a, Result<u64>> {
        self.delete_range(table, prefix.to_vec()..=prefix.to_vec())
    }

    /// Locks a span, and returns the mutations that delete its rows. The caller buffers them, so
    /// that it can check constraints for these and other mutations together.
    ///
    /// # Errors
    /// Fails if a key has the wrong number of values, or with `PermissionDenied` or `Aborted`.
    pub fn deletions<'a>(
        &'a self,
        table: &'a Arc<Table>,
        span: Span,
    ) -> BoxFuture<'a, Result<Vec<Mutation>>> {
        Box::pin(async move {
            let mode = LockMode::Exclusive;
            let access = Access::Delete;
            let mut rows = self.rows_within(table, None, &[span], mode, access)?;
            let mut deletions = Vec::new();
            while let Some(page) = rows.next_page().await? {
                for row in page {
                    deletions.push(Mutation::deletion(table, table.key_values(&row)));
                }
            }
            Ok(deletions)
        })
    }
}

/// Converts a bound's values to the key column types. Also returns whether the bound is inclusive.
fn typed_bound(table: &Table, bound: Bound<Row>) -> Result<(Row, bool)> {
    let (mut values, is_included) = match bound {
        Bound::Included(values) => (values, true),
        Bound::Excluded(values) => (values, false),
        Bound::Unbounded => (Row::new(), true),
    };
    for (value, part) in values.iter_mut().zip(table.key()) {
        let column @ Column { name, data_type, .. } = &table.columns()[part.column];
        if !column.has_nanos {
            value.cut_to_micros();
        }
        // Maximum lengths do not matter in comparisons.
        *value = value
            .clone()
            .coerce(&unbounded(data_type))
            .map_err(|error| error.in_column(table.name(), name))?;
    }
    Ok((values, is_included))
}
