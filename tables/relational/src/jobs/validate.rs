//! Checks the stored rows against a new constraint. Writers already enforce the constraint.

use super::Job;
use super::claim::Claim;
use crate::catalog::{Catalog, Table};
use crate::error::Result;
use crate::lease::Schema;
use crate::read::pages;
use crate::value::Row;
use crate::write::missing_references;
use crate::write::orphan;
use std::sync::Arc;
use txn::client::Snapshot;
use txn::client::TimestampBound;

const PAGE_ROWS: u32 = 1_024;

pub(super) async fn run(schema: &Arc<Schema>, job: &Job, claim: &mut Claim) -> Result<()> {
    let table = &job.table;
    let is_check = table.definition().checks.iter().any(|check| Some(check.id) == job.element);
    let key = table.definition().foreign_keys.iter().find(|key| Some(key.id) == job.element);
    let mut next = Some(table.range().start);
    while let Some(from) = next.take() {
        let snapshot = schema.client().snapshot(TimestampBound::Strong)?;
        let page = pages::at(&snapshot, table.path(), &from, PAGE_ROWS).await?;
        let mut rows: Vec<Row> = Vec::with_capacity(page.rows.len());
        for row in &page.rows {
            rows.extend(table.decode(&row.key, &row.value)?);
        }
        if is_check && let Some(rules) = table.rules(schema.formulas())? {
            rules.check(table, &rows)?;
        }
        if let Some(key) = key {
            missing_references(&snapshot, &schema.last(), table, key, &rows).await?;
        }
        if table.definition().parent_rule.is_some_and(|rule| Some(rule.id) == job.element) {
            check_parents(&snapshot, &schema.last(), table, &rows).await?;
        }
        next = page.next.clone();
        claim.advance(page.rows.len(), page.next).await?;
    }
    Ok(())
}

pub(crate) async fn check_parents(
    snapshot: &Snapshot,
    catalog: &Catalog,
    table: &Table,
    rows: &[Row],
) -> Result<()> {
    let Some(parent) = catalog.parent(table).filter(|_| !rows.is_empty()) else { return Ok(()) };
    let key = |row: &Row| parent.layout().encode(&table.key_values(row)[..parent.key().len()]);
    let found = snapshot.get_many(&rows.iter().map(key).collect::<Result<Vec<_>, _>>()?).await?;
    let missing = rows.iter().zip(found).find(|(_, found)| found.is_none());
    missing.map_or(Ok(()), |(row, _)| Err(orphan(table, parent, row)))
}
