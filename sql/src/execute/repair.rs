//! Makes a database consistent whose groups were salvaged at different times (Y8).

use super::database::Database;
use crate::query::NO_PARAMS;
use tables::catalog::{Catalog, Table};
use tables::{Result, Value, verify};
use txn::client::TimestampBound;

#[doc(hidden)]
impl Database {
    /// Advances ids and sequences past the rows, and rebuilds all indexes. Returns a sentence for each
    /// change, and for each rule with broken references. No other client may write meanwhile.
    ///
    /// # Errors
    /// A read or a write has failed.
    pub async fn repair(&self) -> Result<Vec<String>> {
        let mut findings = tables::advance_catalog(&self.schema).await?;
        let catalog = self.schema.fresh_at(&self.client.snapshot(TimestampBound::Strong)?).await?;

        for table in catalog.tables() {
            for index in table.indexes() {
                let changed = verify::rebuild(&self.client, table, index).await?.differences;
                if changed == 0 {
                    continue;
                }
                let name = index.name();
                findings.push(format!("index {name}: corrected {changed} entries"));
                let left = verify::rebuild(&self.client, table, index).await?;
                findings.extend(left.told.first().map(|first| {
                    format!(
                        "index {name} is UNIQUE, but several rows have the same values: {first}"
                    )
                }));
            }
        }
        for table in catalog.tables() {
            for (rule, query) in references(&catalog, table) {
                let count = self.parse(&format!("SELECT COUNT(*) {query}"))?;
                let rows =
                    self.new_session().run_parsed(&count, &NO_PARAMS).await?.collect().await?;
                if let Some([Value::Int64(broken @ 1..)]) = rows.first().map(Vec::as_slice) {
                    findings.push(format!("{rule} is broken in {broken} rows: SELECT * {query}"));
                }
            }
        }
        Ok(findings)
    }
}

/// The rules by which a table's rows refer to others, each with its [`broken_references`].
fn references(catalog: &Catalog, table: &Table) -> Vec<(String, String)> {
    let mut all = Vec::new();
    for key in &table.definition().foreign_keys {
        let query =
            |parent: &Table| broken_references(table, &key.columns, parent, &key.referenced);
        all.extend(
            catalog
                .by_id(key.table)
                .map(|parent| (format!("foreign key {}", key.name), query(parent))),
        );
    }
    if let Some(parent) = catalog.parent(table).filter(|_| !table.definition().is_loose) {
        let ids = |table: &Table| {
            let shared = table.key().iter().take(parent.key().len());
            Vec::from_iter(shared.map(|part| table.columns()[part.column].id))
        };
        let query = broken_references(table, &ids(table), parent, &ids(parent));
        all.push((format!("INTERLEAVE IN PARENT of {}", table.name()), query));
    }
    all
}

/// The clauses of a query for the rows that refer to a missing one.
fn broken_references(table: &Table, columns: &[u32], parent: &Table, referenced: &[u32]) -> String {
    let dialect = table.definition().dialect();
    let name = |table: &Table, id: &u32| {
        let column = table.columns().iter().find(|column| column.id == *id);
        column.map(|column| dialect.name(&column.name)).unwrap_or_default()
    };
    let [c, p] = ["c", "p"].map(|letter| free_alias(letter, [table, parent]));
    let given = columns.iter().map(|id| format!("{c}.{} IS NOT NULL AND ", name(table, id)));
    let equal = |(own, other)| format!("{p}.{} = {c}.{}", name(parent, other), name(table, own));
    let equal = Vec::from_iter(columns.iter().zip(referenced).map(equal)).join(" AND ");
    format!(
        "FROM {} {c} WHERE {}NOT EXISTS (SELECT 1 FROM {} {p} WHERE {})",
        dialect.quoted(table.name()),
        String::from_iter(given),
        dialect.quoted(parent.name()),
        // A parent can have a key without columns.
        if equal.is_empty() { "true" } else { &equal[..] },
    )
}

/// An alias that is not the name of one of the tables, of its schema, or of one of its columns.
fn free_alias(letter: &str, tables: [&Table; 2]) -> String {
    let mut taken: Vec<&str> = Vec::new();
    for table in tables {
        taken.extend(table.name().split('.'));
        for column in table.columns() {
            taken.push(&column.name);
            taken.extend(column.synonym.as_deref());
        }
    }
    let mut alias = letter.to_owned();
    while taken.iter().any(|name| name.eq_ignore_ascii_case(&alias)) {
        alias.push('_');
    }
    alias
}
