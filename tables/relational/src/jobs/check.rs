//! Checks a column's stored values against a stricter rule. Writers already enforce the rule.

use super::Job;
use super::claim::Claim;
use crate::error::{Code, Error, ErrorKind, Result};
use crate::lease::Schema;
use crate::read::pages;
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
    let column = &columns[index];
    let mut newest = Timestamp::MIN;
    while let Some(from) = next.take() {
        let page = pages::next(schema.client(), table.path(), &from, PAGE_ROWS).await?;
        for row in &page.rows {
            let Some(values) = table.decode(&row.key, &row.value)? else { continue };
            let key = table.key_values(&values);
            let checked = table.check_new_rule(column, &values[index]);
            let time =
                checked.and_then(|()| past(schema.client().now()?, table, column, &values[index]));
            newest = newest.max(time.map_err(|error| {
                let is_type = error.kind() == ErrorKind::Type;
                let error =
                    if is_type { error.with_code(Code::StoredValueMismatch) } else { error };
                error.within(format!("row {}", table.key_text(&key)))
            })?);
        }
        next = page.next.clone();
        claim.advance(page.rows.len(), page.next).await?;
    }
    Ok(schema.client().passed(newest).await?)
}
