//! `meridian restore --table`: copies the rows of one table from a backup into a live database.
//!
//! The rows are decoded with the schema of their time. The new table gets its name when it is
//! complete.

use super::database::{Chosen, failed};
use backup::text;
use command::exit::Exit;
use command::names::in_catalog;
use command::target::Opened;
use indicatif::HumanCount;
use sql::catalog::{Catalog, Dialect, Statements, Table};
use sql::{Database, Error, Mutation, MutationKind};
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

    let catalog = chosen.saved.tables().map_err(failed)?;
    let hint = format!(
        "the backup shows the database as of {}; --at chooses another time",
        text(chosen.saved.at)
    );
    let (name, new_name) =
        (in_catalog(catalog.dialect, name), new_name.map(|name| in_catalog(catalog.dialect, name)));
    let table = catalog.table(name).map_err(|error| failed(error.with_hint(hint)))?;
    let (dialect, new_name) = (catalog.dialect, new_name.unwrap_or(table.name()));
    if live.dialect() != dialect {
        return Err(Exit::failed(format!(
            "database `{}` has another dialect than in the backup\nHint: restore it whole, with --as",
            chosen.name
        )));
    }
    if live.catalog().await.table(new_name).is_ok() {
        return Err(Exit::failed(format!(
            "table `{new_name}` exists\nHint: choose another name with --as"
        )));
    }
    // Each run has its own draft, so a stalled one cannot complete that of a later run.
    let stem = format!("{}_being_restored_", shortened(new_name));
    let draft = format!("{stem}{}", live.client().unique());
    let removal = |name: &str| format!("DROP TABLE IF EXISTS {}", dialect.quoted(name));
    for other in live.catalog().await.tables() {
        if other.name().strip_prefix(&stem).is_some_and(|run| run.parse::<u64>().is_ok()) {
            run(&live, &removal(other.name())).await.map_err(failed)?;
        }
    }
    let rows = match copy(chosen, &catalog, table, &live, &draft, new_name).await {
        Ok(rows) => rows,
        Err(error) => {
            let _ = run(&live, &removal(&draft)).await; // otherwise the next attempt drops it
            return Err(failed(error));
        }
    };
    let definition = Statements::new(&catalog).table_and_indexes(table).join(";\n");
    println!(
        "restored table {new_name} with {}, as of {}",
        command::output::plural(HumanCount(rows), "row"),
        text(chosen.saved.at)
    );
    eprintln!(
        "meridian: note: it has only columns and a primary key; the original was:\n{definition}"
    );
    Ok(())
}

/// Cuts a name, so that the name of its draft fits in PostgreSQL's 63 bytes.
fn shortened(name: &str) -> &str {
    &name[..name.floor_char_boundary(name.find('.').map_or(0, |dot| dot + 1) + 27)]
}

async fn run(database: &Arc<Database>, statement: &str) -> Result<(), Error> {
    let parsed = database.parse(statement)?;
    database.session().run_parsed(&parsed, &Default::default()).await.map(drop)
}

/// Creates and fills the new table. Returns the number of rows.
async fn copy(
    chosen: &Chosen<'_>,
    catalog: &Catalog,
    table: &Table,
    live: &Arc<Database>,
    draft: &str,
    name: &str,
) -> Result<u64, Error> {
    // The live database must accept the statement.
    let is_strict = live.catalog().await.is_strict();
    let catalog = &catalog.clone().with_strict(is_strict);
    let (creation, stored) =
        Statements::new(catalog).bare_copy(table, draft, sql::default_name(name, "", "pkey"))?;
    run(live, &creation).await?;
    let keys = live.catalog().await.table(draft)?.range();
    chosen.saved.settings.of_table(&table.range(), &keys).apply(live.client()).await?;
    let names = Vec::from_iter(stored.iter().map(|at| &table.columns()[*at].name[..]));
    let (mut batch, mut bytes, mut count) = (Vec::new(), 0, 0);
    for row in chosen.backup.rows_in(&table.range()) {
        let row = row.map_err(|error| Error::internal(error.to_string()))?;
        let Some(values) = table.decode(&row.key, &row.value)? else { continue };
        let values = stored.iter().map(|at| values[*at].clone()).collect();
        batch.push(Mutation::new(MutationKind::Insert, draft, &names, values));
        (bytes, count) = (bytes + row.key.len() + row.value.len(), count + 1);
        if bytes >= BATCH_BYTES {
            live.apply(std::mem::take(&mut batch)).await?;
            bytes = 0;
        }
    }
    live.apply(batch).await?;
    let name = match catalog.dialect {
        Dialect::GoogleSql => name,
        Dialect::Postgres => name.rsplit('.').next().unwrap_or(name),
    };
    let [draft, name] = [draft, name].map(|name| catalog.dialect.quoted(name));
    run(live, &format!("ALTER TABLE {draft} RENAME TO {name}")).await?;
    Ok(count)
}
