//! Checks the stored rows against a new constraint. Writers already enforce the constraint.

use super::Job;
use super::claim::Claim;
use crate::catalog::{Catalog, Table};
use crate::error::Result;
use crate::lease::Schema;
use crate::read::Reader;
use crate::read::pages;
use crate::value::Row;
use crate::write::missing_references;
use crate::write::orphan;
use std::sync::Arc;
use txn::client::TimestampBound;

const PAGE_ROWS: u32 = 1_024;

pub(super) async fn run(schema: &Arc<Schema>, job: &Job, claim: &mut Claim) -> Result<()> {
    let table = &job.table;
    let mut next = Some(table.range().start);
    while let Some(from) = next.take() {
        let snapshot = schema.client().snapshot(TimestampBound::Strong)?;
        let page = pages::at(&snapshot, table.path(), &from, PAGE_ROWS).await?;
        let mut rows: Vec<Row> = Vec::with_capacity(page.rows.len());
        for row in &page.rows {
            rows.extend(table.decode(&row.key, &row.value)?);
        }
        check_rows(schema, &Reader::Snapshot(snapshot), &schema.last(), job, &rows).await?;
        next = page.next.clone();
        claim.advance(page.rows.len(), page.next).await?;
    }
    Ok(())
}

/// Checks some rows against the constraint of a job.
pub(crate) async fn check_rows(
    schema: &Schema,
    reader: &Reader,
    catalog: &Catalog,
    Job { table, element, .. }: &Job,
    rows: &[Row],
) -> Result<()> {
    let definition = table.definition();
    if let Some(key) = definition.foreign_keys.iter().find(|key| Some(key.id) == *element) {
        return missing_references(reader, catalog, table, key, rows).await;
    }
    if definition.parent_rule.is_some_and(|rule| Some(rule.id) == *element) {
        return check_parents(reader, catalog, table, rows).await;
    }
    table.rules(schema.formulas())?.map_or(Ok(()), |rules| rules.check_stored(table, rows))
}

pub(crate) async fn check_parents(
    reader: &Reader,
    catalog: &Catalog,
    table: &Table,
    rows: &[Row],
) -> Result<()> {
    let Some(parent) = catalog.parent(table).filter(|_| !rows.is_empty()) else { return Ok(()) };
    let key = |row: &Row| parent.layout().encode(&table.key_values(row)[..parent.key().len()]);
    let found = reader.get_many(&rows.iter().map(key).collect::<Result<Vec<_>, _>>()?).await?;
    let missing = rows.iter().zip(found).find(|(_, found)| found.is_none());
    missing.map_or(Ok(()), |(row, _)| Err(orphan(table, parent, row)))
}
