//! Loads the dump of a database into an empty one.

use sql::execute::{Database, Mutation, MutationKind, ReadOnlyTransaction};
use std::sync::Arc;
use tables::catalog::Table;
use tables::{Error, Result, Row};
use txn::client::TimestampBound;

/// Runs the statements of `meridian dump` in `copy`, and inserts the rows between them.
///
/// # Errors
/// The dump has a broken view, or a statement or a row is refused.
pub(super) async fn reload(
    source: &Arc<Database>,
    at: TimestampBound,
    copy: &Arc<Database>,
) -> Result<()> {
    let snapshot = source.read_only(at).await?;
    let mut dump = source.dump(&snapshot).await?;
    if let Some(broken) = dump.take_broken().pop() {
        return Err(Error::schema(broken.problem));
    }
    // The starts of sequences then compare equal.
    dump.counters.clear();
    let [before_rows, after_rows] = dump.of_database();
    run_all(copy, &before_rows).await?;
    for table in dump.tables() {
        let inserts = &inserts(&snapshot, &table).await?;
        copy.run(|txn| async move { txn.buffer_all(inserts).await }).await?;
    }
    run_all(copy, &after_rows).await
}

async fn run_all(database: &Arc<Database>, statements: &[String]) -> Result<()> {
    let mut session = database.session();
    for statement in statements {
        session.execute(statement).await.map_err(|error| error.with_hint(statement))?;
    }
    Ok(())
}

async fn inserts(snapshot: &ReadOnlyTransaction, table: &Arc<Table>) -> Result<Vec<Mutation>> {
    let insert = |row: Row| {
        let written =
            table.columns().iter().zip(row).filter(|(column, _)| column.generated.is_none());
        let (names, values): (Vec<&str>, Row) =
            written.map(|(column, value)| (&column.name[..], value)).unzip();
        Mutation::new(MutationKind::Insert, table.name(), &names, values)
    };
    let mut rows = snapshot.rows(table)?;
    let mut inserts = Vec::new();
    while let Some(page) = rows.next_page().await? {
        inserts.extend(page.into_iter().map(insert));
    }
    Ok(inserts)
}
