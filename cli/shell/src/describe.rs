//! `\d`, `\df` and similar commands: describe schema objects.

use crate::help::{self, Function};
use client::TimestampBound;
use proto::units;
use sql::Row;
use sql::catalog::Column;
use sql::catalog::Dialect;
use sql::{Database, Error};
use std::sync::Arc;

/// `\d+`: all tables, with their column and index counts.
pub fn tables(dialect: Dialect) -> String {
    let table = dialect.quoted("table");
    format!(
        "\
SELECT t.table_name AS {table}, t.parent_table_name AS parent,
  (SELECT COUNT(*) FROM information_schema.columns AS c
   WHERE c.table_schema = t.table_schema AND c.table_name = t.table_name) AS columns,
  (SELECT COUNT(*) FROM information_schema.indexes AS i
   WHERE i.table_schema = t.table_schema AND i.table_name = t.table_name
     AND i.index_type = 'INDEX') AS indexes
FROM information_schema.tables AS t
WHERE t.table_type = 'BASE TABLE'
  AND LOWER(t.table_schema) NOT IN ('information_schema', 'spanner_sys', 'pg_catalog')
ORDER BY t.table_schema, t.table_name"
    )
}

/// The property graphs, as further rows of `SHOW TABLES`.
pub fn graphs(catalog: &sql::catalog::Catalog) -> Vec<Row> {
    let graphs = catalog.objects.iter().filter(|object| object.graph().is_some());
    let row =
        |name: &str| [Some(name), Some("(property graph)"), None, None].map(Into::into).into();
    graphs.filter(|_| catalog.rights.is_none()).map(|graph| row(&graph.name)).collect()
}

/// The columns of the system tables, for completion.
pub const SYSTEM_COLUMNS: &str = "\
SELECT table_schema, table_name, column_name FROM information_schema.columns
WHERE LOWER(table_schema) IN ('information_schema', 'spanner_sys', 'pg_catalog')";

/// `\dv`: the views.
pub const VIEWS: &str = "\
SELECT table_name AS view, view_definition AS definition FROM information_schema.views
WHERE table_schema NOT IN ('information_schema', 'pg_catalog')
ORDER BY table_schema, table_name";

/// `\df`: returns a row for each function that has `part` in its name.
pub fn functions(part: &str, dialect: Dialect) -> (&'static [&'static str], Vec<Row>) {
    let is_meant = |function: &Function| {
        matches(part, function.name) || function.name.to_uppercase().contains(&part.to_uppercase())
    };
    let row = |Function { call, types, result, .. }: Function| -> Row {
        [call.into(), types.into()].into_iter().chain(result.map(Into::into)).collect()
    };
    let headings =
        &["function", "types", "result"][..if dialect == Dialect::Postgres { 2 } else { 3 }];
    (headings, help::functions(dialect).into_iter().filter(is_meant).map(row).collect())
}

/// Whether a name matches a pattern in which `*` is any text and `?` any character.
pub fn matches(pattern: &str, name: &str) -> bool {
    let name: Vec<char> = name.to_lowercase().chars().collect();
    // Whether the pattern so far matches the name up to each length.
    let mut reached: Vec<bool> = (0..=name.len()).map(|length| length == 0).collect();
    for symbol in pattern.to_lowercase().chars() {
        let before = std::mem::take(&mut reached);
        reached.push(symbol == '*' && before[0]);
        for (at, letter) in name.iter().enumerate() {
            reached.push(match symbol {
                '*' => reached[at] || before[at + 1],
                _ => before[at] && (symbol == '?' || symbol == *letter),
            });
        }
    }
    reached[name.len()]
}

/// Returns the table properties that `DESCRIBE` does not show, one per line. The size takes a scan.
///
/// # Errors
/// The table does not exist, or cannot be read.
pub async fn table(
    database: &Arc<Database>,
    name: &str,
    with_size: bool,
) -> Result<Vec<String>, Error> {
    let reads = database.read_only(TimestampBound::Strong).await?;
    let catalog = reads.current_catalog().await?;
    let statements = reads.statements(&catalog).await?;
    let table = catalog.table(&sql::read_table_name(&catalog, name))?;
    let definition = table.definition();
    let text = |formula| definition.written(formula);
    let mut lines = Vec::new();
    let declared = table.columns().iter().filter(|column| !column.serves_index);
    for Column { name, default, generated, sequence, hidden, .. } in declared {
        lines.extend(default.iter().map(|value| format!("{name} DEFAULT ({})", text(value))));
        lines.extend(generated.iter().map(|value| format!("{name} AS ({})", text(value))));
        lines.extend(sequence.iter().map(|_| format!("{name} takes its default from a sequence")));
        lines.extend(hidden.then(|| format!("{name} is hidden from SELECT *")));
    }
    if let (Some(parent), Some(interleave)) = (catalog.parent(table), table.interleave()) {
        let on_delete = sql::catalog::action(interleave.on_delete);
        lines.push(format!("interleaved in {}, ON DELETE {on_delete}", parent.name()));
    }
    let indexes = table.declared_indexes().filter(|index| !index.definition().is_managed);
    lines.extend(indexes.map(|index| statements.index(table, index)));
    lines.extend(
        definition
            .checks
            .iter()
            .map(|check| format!("CONSTRAINT {} CHECK ({})", check.name, text(&check.formula))),
    );
    lines.extend(statements.references(table).into_iter().map(|text| {
        text.split_once(" ADD ").map_or(text.clone(), |(_, constraint)| constraint.to_owned())
    }));
    lines
        .extend(statements.deletion(table).map(|policy| format!("ROW DELETION POLICY ({policy})")));
    if with_size {
        let (rows, bytes) = reads.rows(table)?.measure().await?;
        let noun = if rows == 1 { "row" } else { "rows" };
        lines.push(format!("{} {noun}, {}", units::count(rows), units::bytes(bytes)));
    }
    Ok(lines)
}

/// `\schema`: the statements for the tables that match a pattern, or without one for all objects.
///
/// # Errors
/// No table matches, or the schema cannot be read.
pub async fn schema(database: &Arc<Database>, pattern: &str) -> Result<Vec<String>, Error> {
    let database = &if pattern.is_empty() { database.stored() } else { database.clone() };
    let reads = database.read_only(TimestampBound::Strong).await?;
    let dump = database.dump(&reads).await?;
    if pattern.is_empty() {
        return Ok(dump.of_database().concat());
    }
    let mut tables = dump.tables();
    tables.retain(|table| matches(pattern, table.name()));
    if tables.is_empty() {
        tables.push(dump.catalog.table(&sql::read_table_name(&dump.catalog, pattern))?.clone());
    }
    Ok(dump.of_tables(&tables).concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_names() {
        for pattern in ["fl*", "*", "F?ights", "*g*s", "flights*"] {
            assert!(matches(pattern, "Flights"), "{pattern}");
        }
        for pattern in ["l*", "*t", "flights?", "?"] {
            assert!(!matches(pattern, "Flights"), "{pattern}");
        }
    }
}
