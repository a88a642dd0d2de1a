//! The sizes of tables and indexes.

use super::Rows;
use futures::future::BoxFuture;
use proto::KeyRange;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Catalog;
use tables::catalog::Table;
use tables::lease::Schema;
use tables::{Row, Value};
use txn::client::TimestampBound;

pub(super) const TABLES: &[(&str, &str, Rows)] = &[(
    "TABLE_SIZES_STATS_1HOUR",
    "INTERVAL_END TIMESTAMP, TABLE_NAME, USED_BYTES FLOAT64;
        USED_SSD_BYTES FLOAT64, USED_HDD_BYTES FLOAT64, COLUMNAR_USED_BYTES FLOAT64,
        COLUMNAR_USED_SSD_BYTES FLOAT64, COLUMNAR_USED_HDD_BYTES FLOAT64,
        COLUMNAR_COVERAGE_RATIO FLOAT64, COLUMNAR_SSD_COVERAGE_RATIO FLOAT64,
        COLUMNAR_HDD_COVERAGE_RATIO FLOAT64",
    Rows::Stored(rows),
)];

/// Measures the tables and indexes that have a key range of their own. Interleaved tables and
/// indexes count towards their root table.
pub(super) fn rows<'a>(
    schema: &'a Arc<Schema>,
    catalog: &'a Catalog,
) -> BoxFuture<'a, Result<Vec<Row>>> {
    Box::pin(async move {
        let mut ranges: Vec<(&str, KeyRange)> = Vec::new();
        for table in catalog.tables() {
            if table.interleave().is_none() {
                ranges.push((table.name(), table.range()));
            }
            let own = table.indexes().iter();
            let own = own.filter(|index| index.definition().interleaved_in.is_none());
            ranges.extend(own.map(|index| (index.name(), index.path().range())));
        }
        let snapshot = schema.client().snapshot(TimestampBound::Strong)?;
        let mut rows = Vec::with_capacity(ranges.len());
        for (name, range) in ranges {
            let bytes = snapshot.size(&range).await?;
            rows.push(vec![snapshot.timestamp().into(), name.into(), Value::Float64(bytes as f64)]);
        }
        Ok(rows)
    })
}

/// The estimated bytes of those parts of a table that count: its rows and its indexes, by their ids.
pub(crate) async fn of_table(
    schema: &Schema,
    table: &Table,
    counts: impl Fn(u32) -> bool,
) -> Result<u64> {
    let indexes =
        table.indexes().iter().filter(|index| index.definition().interleaved_in.is_none());
    let mut ranges =
        Vec::from_iter(indexes.map(|index| (index.definition().id, index.path().range())));
    ranges.extend(table.interleave().is_none().then(|| (table.id(), table.range())));
    ranges.retain(|(id, _)| counts(*id));
    let (snapshot, mut bytes) = (schema.client().snapshot(TimestampBound::Strong)?, 0);
    for (_, range) in ranges {
        bytes += snapshot.size(&range).await?;
    }
    Ok(bytes)
}
