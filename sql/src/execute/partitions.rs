//! Divides a query or a read into ranges of keys, which several processes read at one timestamp.

use super::{Params, ReadOnlyTransaction};
use crate::query::host::split_points;
use crate::query::parsed::Parsed;
use crate::query::program::Program;
use language::googlesql::strict::refusal;
use proto::{Key, KeyRange};
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Access, Catalog, Table};
use tables::read::marks;

/// A range with fewer parts by its files is small enough to count its rows.
const FEW: usize = 16;
const PARTITION_ROWS_MIN: u32 = 1_000;
const MARKS_MAX: usize = 2_000;

#[doc(hidden)]
impl ReadOnlyTransaction {
    /// Returns about `count` ranges for `Parsed::restricted`, or only the range of all keys if the
    /// query has no partitions.
    ///
    /// # Errors
    /// The query is invalid, or a group is unavailable.
    pub async fn partitions_of_query(
        &self,
        parsed: &Parsed,
        params: &Params,
        count: usize,
    ) -> Result<Vec<KeyRange>> {
        let catalog = self.schema.settle().await?;
        let program = parsed.query_program(&catalog, params, false)?;
        if self.engine.is_strict(&catalog) && !parsed.skips_partition_check() {
            check_partitionable(&program, &catalog)?;
        }
        // The ranges show keys, so the session must be allowed to read those.
        let is_readable = |table: &&Arc<Table>| {
            catalog.check(table, Access::Select(table.path().parts())).is_ok()
        };
        match program.divisible.as_ref().filter(is_readable) {
            Some(table) => self.partitions(&table.range(), count).await,
            None => Ok(vec![KeyRange::all()]),
        }
    }

    /// Returns about `count` ranges that together have all keys, and that divide `keys` evenly.
    ///
    /// # Errors
    /// A group is unavailable.
    pub async fn partitions(&self, keys: &KeyRange, count: usize) -> Result<Vec<KeyRange>> {
        let mut split_points = split_points(&self.snapshot, keys, count).await?;
        if split_points.len() + 1 < count.min(FEW) {
            // The estimates leave out recent writes, which are not in files yet.
            let marks = marks(&self.snapshot, keys, PARTITION_ROWS_MIN, MARKS_MAX).await?;
            let step = (marks.len() + 1).div_ceil(count - split_points.len());
            split_points.extend(marks.into_iter().skip(step - 1).step_by(step));
            split_points.sort();
            split_points.dedup();
        }
        let starts = [Key::new()].into_iter().chain(split_points.iter().cloned());
        let ends = split_points.iter().cloned().chain([Key::new()]);
        Ok(starts.zip(ends).map(|(start, end)| KeyRange { start, end }).collect())
    }
}

/// Cloud Spanner partitions a query only if each directory gives its rows without the others.
fn check_partitionable(program: &Program, catalog: &Catalog) -> Result<()> {
    let root = |table: &Arc<Table>| {
        std::iter::successors(Some(table), |table| catalog.parent(table)).last().map(|of| of.id())
    };
    let tables = program.plan.tables();
    let is_one_family = tables.windows(2).all(|pair| root(&pair[0]) == root(&pair[1]));
    if tables.is_empty() || is_one_family && !program.gathers_rows {
        return Ok(());
    }
    let hint = "read one table and its interleaved tables, without ORDER BY, LIMIT, DISTINCT, \
                aggregates and set operations";
    Err(refusal("partitions of a query that is not root partitionable", hint))
}
