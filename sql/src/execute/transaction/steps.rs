//! Runs a statement that has changes of rows inside `WITH`. All its parts read the state before the
//! statement, and take effect together (G7).

use super::queries::run_query;
use super::{Transaction, Undo};
use crate::execute::dml::search::Statement;
use crate::query::parsed::Parsed;
use crate::query::program::StatementContext;
use crate::query::result::{Command, ResultSet};
use tables::catalog::{Access, Catalog};
use tables::{Error, Result};
use txn::client::ReadWrite;

impl Transaction {
    pub(super) async fn run_steps(
        &self,
        context: StatementContext<'_>,
        parsed: &Parsed,
    ) -> Result<ResultSet> {
        let steps = parsed.steps();
        check_apart(steps.iter().map(|(_, step)| step).chain([parsed]), &context)?;
        let (undo, held) = (Undo::new(&self.txn), self.engine.memory.share());
        let before = &self.txn.as_of(self.txn.visible_writes()).viewing();
        let mut left = Vec::new();
        for (name, step) in &steps {
            let context =
                StatementContext { steps: &left, reader: context.reader.clone(), ..context };
            let rows = self.run_part(context, step, before).await?.collect().await?;
            held.hold_for_change(&rows)?;
            left.push((*name, rows));
        }
        let result =
            self.run_part(StatementContext { steps: &left, ..context }, parsed, before).await?;
        undo.keep();
        Ok(result)
    }

    async fn run_part(
        &self,
        context: StatementContext<'_>,
        parsed: &Parsed,
        before: &ReadWrite,
    ) -> Result<ResultSet> {
        let StatementContext { catalog, params, steps, .. } = context;
        if parsed.is_dml() {
            let statement = Statement { parsed, catalog, params };
            return Box::pin(self.change(statement, Some((before, steps)))).await;
        }
        let result = Box::pin(run_query(context, parsed, &self.request_tag)).await?;
        Box::pin(result.gathered(self.engine.memory.share())).await
    }
}

/// Refuses a part that could find a row which an earlier part has changed. It would replace the
/// index entries of the older row.
fn check_apart<'p>(
    parts: impl Iterator<Item = &'p Parsed>,
    context: &StatementContext<'_>,
) -> Result<()> {
    let StatementContext { catalog, params, .. } = *context;
    let mut changed = Vec::new();
    for parsed in parts {
        let Some((command, name)) = parsed.changed_table() else { continue };
        let access = match command {
            Command::Insert => Access::Insert(&[]),
            Command::Update => Access::Update(&[]),
            _ => Access::Delete,
        };
        let table = Statement { parsed, catalog, params }.find(name, access)?;
        if (command != Command::Insert || parsed.conflict().is_some())
            && changed.contains(&table.id())
        {
            let message = format!(
                "a second change of the rows of \"{}\" in one statement is not supported",
                name.text
            );
            return Err(Error::unsupported(message).at(name.position));
        }
        if command != Command::Insert || parsed.conflict().is_some() {
            add_cascades(catalog, table.id(), command == Command::Delete, &mut changed);
        }
        changed.push(table.id());
    }
    Ok(())
}

/// Adds the tables in which a deletion or an update in table `id` may change rows.
fn add_cascades(catalog: &Catalog, id: u32, deletes: bool, changed: &mut Vec<u32>) {
    let (mut open, mut seen) = (vec![id], Vec::new());
    while let Some(id) = open.pop() {
        let referring = catalog.referring(id).iter().filter(|from| {
            let acts = |key, is_deletion| {
                from.definition().conduct(key).action(key, is_deletion).changes_rows()
            };
            from.definition()
                .foreign_keys
                .iter()
                .any(|key| key.table == id && (acts(key, false) || acts(key, deletes)))
        });
        for other in
            catalog.children(id).filter(|_| deletes).chain(referring).map(|table| table.id())
        {
            if !seen.contains(&other) {
                seen.push(other);
                open.push(other);
            }
        }
    }
    changed.extend(seen);
}
