//! Everything that users can see of a database, as lines of text.

use super::generate::NUMBERED;
use sql::execute::{Database, Session};
use std::sync::Arc;
use std::time::Duration;
use tables::batch::is_idle;
use tables::catalog::{Statements, Table};
use tables::{Result, Value};

/// The pause between two looks at unfinished work, and the number of looks.
const LOOK_EVERY: Duration = Duration::from_millis(2);
const LOOKS_MAX: u32 = 15_000;

/// Waits until a database has no work left, and describes it. Changes nothing.
pub(super) async fn describe(database: &Arc<Database>) -> Result<Vec<String>> {
    let mut looks = 0;
    while !is_idle(&database.schema).await? {
        if looks == LOOKS_MAX {
            return Ok(vec!["a job or a batch does not end".to_owned()]);
        }
        looks += 1;
        database.client().pause(LOOK_EVERY).await;
    }
    let mut lines = declared(database).await?;
    lines.extend(database.catalog().await.tables().flat_map(|table| indexes(table)));
    for (index, verified) in database.verify_indexes(&|_, _| {}).await? {
        lines.extend(verified.told.iter().map(|difference| format!("{index}: {difference}")));
    }
    Ok(lines)
}

/// Describes the schema and the rows, in an order that does not depend on ids.
pub(super) async fn declared(database: &Arc<Database>) -> Result<Vec<String>> {
    let catalog = database.catalog().await;
    let mut session = database.session();
    let mut lines = Statements::new(&catalog).all();
    for table in catalog.tables() {
        lines.push(format!("rows of {}: {}", table.name(), rows(&mut session, table).await?));
    }
    lines.sort_unstable();
    Ok(lines)
}

/// Describes the indexes that foreign keys have created. Their names contain ids, which may differ.
fn indexes(table: &Table) -> Vec<String> {
    let managed = table.definition().indexes.iter().filter(|index| index.is_managed);
    let mut lines: Vec<String> = managed
        .map(|index| {
            let columns: Vec<u32> = index.key.iter().map(|part| part.column).collect();
            let unique = if index.unique { "unique " } else { "" };
            format!("{unique}index on {} ({})", table.name(), table.column_names(&columns))
        })
        .collect();
    lines.sort_unstable();
    lines
}

/// Returns the rows after an insert that uses all defaults, and the error of that insert, if any.
async fn rows(session: &mut Session, table: &Table) -> Result<String> {
    let shown =
        table.columns().iter().filter(|column| !column.is_tokenlist()).map(|column| match &column
            .name[..]
        {
            NUMBERED => format!("{NUMBERED} IS NULL"),
            name => name.to_owned(),
        });
    let shown = shown.collect::<Vec<String>>().join(", ");
    let name = table.name();
    let key = table.key().iter().map(|part| &table.columns()[part.column].name[..]);
    let key = key.collect::<Vec<&str>>().join(", ");
    let values = if table.interleave().is_some() { "1, 99" } else { "99" };
    session.execute("BEGIN").await?;
    let inserted = session.execute(&format!("INSERT INTO {name} ({key}) VALUES ({values})")).await;
    let inserted = inserted.map(drop).map_err(|error| error.kind());
    let rows = session.execute(&format!("SELECT {shown} FROM {name} ORDER BY {key}")).await?;
    let rows = rows.collect().await?;
    session.execute("ROLLBACK").await?;
    let text = |row: &Vec<Value>| row.iter().map(Value::to_string).collect::<Vec<_>>().join("|");
    Ok(format!("{}; insert: {inserted:?}", rows.iter().map(text).collect::<Vec<_>>().join(" ")))
}
