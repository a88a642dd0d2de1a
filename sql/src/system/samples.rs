//! The sizes of tables according to their samples (K3).

use super::Rows;
use crate::query::samples::{LONG_WAIT, Samples};
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::lease::Schema;
use tables::{Result, Row, Value};
use truetime::Timestamp;

pub(super) const TABLES: &[(&str, &str, Rows)] = &[(
    "TABLE_SAMPLES",
    "TABLE_NAME, ROW_COUNT INT64 NULL, SAMPLE_TIME TIMESTAMP NULL, AGE_SECONDS FLOAT64 NULL",
    Rows::Sampled,
)];

/// A table that has no sample is sampled first, as for a long query.
pub(super) async fn rows(
    samples: &Arc<Samples>,
    schema: &Arc<Schema>,
    catalog: &Catalog,
) -> Result<Vec<Row>> {
    let tables = Vec::from_iter(catalog.tables().cloned());
    let known = samples.of(schema, (catalog, &tables), Some(LONG_WAIT)).await;
    let now = schema.client().now()?.latest();
    let row = |table: &Arc<tables::catalog::Table>| {
        let mut row = vec![table.name().into()];
        if let Some(sample) = known.get(&table.id()) {
            let at = Timestamp::from_micros(sample.at());
            let age = Value::Float64(now.since(at).as_secs_f64());
            row.extend([Value::Int64(sample.rows() as i64), at.into(), age]);
        }
        row
    };
    Ok(tables.iter().map(row).collect())
}
