//! `meridian restore --table`: copies the rows of one table from a backup into a live database.
//!
//! The rows are decoded with the schema of their time. The new table gets its name when it is
//! complete.

use super::database::{Chosen, failed};
use backup::text;
use indicatif::HumanCount;
use meridian_command::exit::Exit;
use meridian_command::target::Opened;
use sql::catalog::{Table, quoted_name};
use sql::{Database, Error, Mutation, MutationKind, Type};
use std::sync::Arc;

/// A transaction writes about this many bytes.
const BATCH_BYTES: usize = 1 << 20;

/// Restores the table `name` of a saved database, under `new_name` if there is one.
pub async fn write(
    chosen: &Chosen<'_>,
    name: &str,
    opened: &Opened,
    new_name: Option<&str>,
) -> Result<(), Exit> {
    let live = opened.database().databases().open(&chosen.name).await.map_err(failed)?;
    let new_name = new_name.unwrap_or(name);
    if live.catalog().await.table(new_name).is_ok() {
        return Err(Exit::failed(format!(
            "table `{new_name}` exists\nHint: choose another name with --as"
        )));
    }
    let catalog = chosen.saved.tables().map_err(failed)?;
    let hint = format!(
        "the backup shows the database as of {}; --at chooses another time",
        text(chosen.saved.at)
    );
    let table = catalog.table(name).map_err(|error| failed(error.with_hint(hint)))?;
    // Each run has its own draft, so a stalled one cannot complete that of a later run.
    let stem = format!("{new_name}_being_restored_");
    let draft = format!("{stem}{}", live.client().unique());
    let removal = |name: &str| format!("DROP TABLE IF EXISTS {}", quoted_name(name));
    for other in live.catalog().await.tables() {
        if other.name().strip_prefix(&stem).is_some_and(|run| run.parse::<u64>().is_ok()) {
            run(&live, &removal(other.name())).await.map_err(failed)?;
        }
    }
    let rows = match copy(chosen, table, &live, &draft, new_name).await {
        Ok(rows) => rows,
        Err(error) => {
            let _ = run(&live, &removal(&draft)).await; // otherwise the next attempt drops it
            return Err(failed(error));
        }
    };
    let parent = table.interleave().and_then(|of| catalog.by_id(of.parent));
    let definition = table.create_statement(parent.map(|parent| parent.name()));
    println!(
        "restored table {new_name} with {} rows, as of {}",
        HumanCount(rows),
        text(chosen.saved.at)
    );
    eprintln!(
        "meridian: note: it has only columns and a primary key; the original was:\n{definition}"
    );
    Ok(())
}

async fn run(database: &Arc<Database>, statement: &str) -> Result<(), Error> {
    let parsed = database.parse(statement)?;
    database.session().run_parsed(&parsed, &Default::default()).await.map(drop)
}

/// Creates and fills the new table. Returns the number of rows.
async fn copy(
    chosen: &Chosen<'_>,
    table: &Table,
    live: &Arc<Database>,
    draft: &str,
    name: &str,
) -> Result<u64, Error> {
    let is_stored = |at: &usize| table.columns()[*at].data_type != Type::TokenList;
    let stored = Vec::from_iter((0..table.columns().len()).filter(is_stored));
    run(live, &creation(table, &stored, draft)).await?;
    let names = Vec::from_iter(stored.iter().map(|at| &table.columns()[*at].name[..]));
    let (mut batch, mut bytes, mut count) = (Vec::new(), 0, 0);
    for row in chosen.backup.rows_in(&table.range()) {
        let row = row.map_err(|error| Error::internal(error.to_string()))?;
        let Some(values) = table.decode(&row.key, &row.value)? else { continue };
        let values = stored.iter().map(|at| values[*at].clone()).collect();
        batch.push(Mutation::new(MutationKind::InsertOrUpdate, draft, &names, values));
        (bytes, count) = (bytes + row.key.len() + row.value.len(), count + 1);
        if bytes >= BATCH_BYTES {
            live.apply(std::mem::take(&mut batch)).await?;
            bytes = 0;
        }
    }
    live.apply(batch).await?;
    run(live, &format!("ALTER TABLE {} RENAME TO {}", quoted_name(draft), quoted_name(name)))
        .await?;
    Ok(count)
}

/// The statement that creates a table with some columns of another, and with its key.
fn creation(table: &Table, columns: &[usize], name: &str) -> String {
    let column = |at: &usize| {
        let column = &table.columns()[*at];
        format!("{} {}", quoted_name(&column.name), column.declared_type())
    };
    let key = table.key().iter().map(|part| {
        let order = if part.desc { " DESC" } else { "" };
        format!("{}{order}", quoted_name(&table.columns()[part.column].name))
    });
    let (columns, key) = (Vec::from_iter(columns.iter().map(column)), Vec::from_iter(key));
    format!(
        "CREATE TABLE {} ({}) PRIMARY KEY ({})",
        quoted_name(name),
        columns.join(", "),
        key.join(", ")
    )
}
