//! Checks a column's stored values against a stricter rule. Writers already enforce the rule.

use super::Job;
use super::claim::Claim;
use crate::catalog::Table;
use crate::error::{Code, Error, ErrorKind, Result};
use crate::lease::Schema;
use crate::read::pages;
use crate::value::Row;
use crate::write::past;
use std::sync::Arc;
use truetime::Timestamp;

const PAGE_ROWS: u32 = 4_096;

pub(super) async fn run(schema: &Arc<Schema>, job: &Job, claim: &mut Claim) -> Result<()> {
    let table = &job.table;
    let columns = table.columns();
    let index = columns.iter().position(|column| Some(column.id) == job.element);
    let index = index.ok_or_else(|| Error::internal("the column to check does not exist"))?;
    // Start at the first row, because an interrupted check of this column may have used a different
    // rule.
    let mut next = Some(table.range().start);

    let mut newest = Timestamp::MIN;
    while let Some(from) = next.take() {
        let page = pages::next(schema.client(), table.path(), &from, PAGE_ROWS).await?;
        for row in &page.rows {
            let Some(values) = table.decode(&row.key, &row.value)? else { continue };
            newest = newest.max(check_value(schema, table, index, &values)?);
        }
        next = page.next.clone();
        claim.advance(page.rows.len(), page.next).await?;
    }
    Ok(schema.client().passed(newest).await?)
}

/// Checks one column of a row. Returns the time that must pass before the rule holds.
pub(crate) fn check_value(
    schema: &Schema,
    table: &Table,
    index: usize,
    row: &Row,
) -> Result<Timestamp> {
    let (column, value) = (&table.columns()[index], &row[index]);
    let checked = table.check_new_rule(column, value);
    checked.and_then(|()| past(schema.client().now()?, table, column, value)).map_err(|error| {
        let is_type = error.kind() == ErrorKind::Type;
        let error = if is_type { error.with_code(Code::StoredValueMismatch) } else { error };
        error.within(format!("row {}", table.key_text(&table.key_values(row))))
    })
}
