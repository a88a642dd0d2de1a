//! A database in a `BTreeMap`: the tables of `schema.sql`, with their rows and index entries.

use crate::values::{COLUMNS, Random};
use language::googlesql::parse;
use proto::Key;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use tables::catalog::{Catalog, Table};
use tables::change::Plan;
use tables::encoding::row;
use tables::formula::NoFormulas;
use tables::{Prefix, Row, Value};
use truetime::Timestamp;

pub static CATALOG: LazyLock<Catalog> = LazyLock::new(|| {
    let others: Vec<String> =
        COLUMNS[1..].iter().map(|(name, of)| format!("{name} {of}")).collect();
    let script = include_str!("schema.sql").replace('…', &others.join(", "));
    let mut plan = Plan::new(Arc::new(Catalog::new(Prefix::MAIN, Timestamp::MIN, &[]).unwrap()));
    for statement in parse::split(&script) {
        let change = parse::parse(statement.sql).unwrap().schema_change().unwrap();
        plan.add(&change, &NoFormulas).unwrap();
    }
    plan.catalog().unwrap()
});

/// The keys that a write changes, with their new values.
pub type Changes = BTreeMap<Key, Option<proto::Value>>;

/// The stored keys and values. A clone shares them until one side writes.
#[derive(Clone, Default)]
pub struct Database(pub Arc<BTreeMap<Key, proto::Value>>);

/// A change of one row.
pub struct Write {
    pub table: &'static Table,
    pub row: Row,
    pub is_delete: bool,
}

impl Database {
    /// Returns a database with up to a dozen rows in each table.
    pub fn random(random: &mut Random) -> Database {
        let mut database = Database::default();
        for table in CATALOG.tables() {
            for _ in 0..random.pick(&[0, 3, 8, 8, 12, 12, 12, 12]) {
                database.put(table, random_row(table, random));
            }
        }
        database
    }

    /// Inserts or replaces a row, unless a unique index forbids it.
    pub fn put(&mut self, table: &'static Table, row: Row) {
        self.apply(self.changes(&Write { table, row, is_delete: false }));
    }

    pub fn rows(&self, table: &Table) -> Vec<Row> {
        let range = table.range();
        let stored = self.0.range(range.start..range.end);
        stored.filter_map(|(key, value)| table.decode(key, value).unwrap()).collect()
    }

    /// Draws a new row, a change of one column, or a deletion.
    pub fn random_write(&self, random: &mut Random) -> Write {
        let table = &**random.pick(&CATALOG.tables().collect::<Vec<_>>());
        let new = random_row(table, random);
        let rows = self.rows(table);
        if rows.is_empty() || random.percent(50) {
            return Write { table, row: new, is_delete: false };
        }
        let mut row = random.pick(&rows);
        let column = random.below(row.len());
        row[column] = new[column].clone();
        Write { table, row, is_delete: random.percent(25) }
    }

    /// Returns what a write changes, which is nothing if a unique index forbids it.
    pub fn changes(&self, Write { table, row, is_delete }: &Write) -> Changes {
        let key = table.encode_key(row).unwrap();
        let old = self.0.get(&key).and_then(|value| table.decode(&key, value).unwrap());
        let old = old.iter().flat_map(|row| stored(table, row));
        let mut changes: Changes = old.map(|(key, _)| (key, None)).collect();
        for (key, value) in if *is_delete { Vec::new() } else { stored(table, row) } {
            if self.0.contains_key(&key) && !changes.contains_key(&key) {
                return Changes::new();
            }
            changes.insert(key, Some(value));
        }
        changes.retain(|key, value| self.0.get(key) != value.as_ref());
        changes
    }

    pub fn apply(&mut self, changes: Changes) {
        let stored = Arc::make_mut(&mut self.0);
        for (key, value) in changes {
            match value {
                Some(value) => stored.insert(key, value),
                None => stored.remove(&key),
            };
        }
    }
}

pub fn random_row(table: &Table, random: &mut Random) -> Row {
    let mut row = Row::new();
    for column in table.columns() {
        let is_null = !column.has_no_null() && random.percent(15);
        row.push(if is_null { Value::Null } else { random.value(column.data_type) });
    }
    if random.percent(50) {
        row[0] = Value::Int64(random.below(8) as i64);
    }
    row
}

/// Returns the stored form of a row, and its index entries.
fn stored(table: &Table, row: &[Value]) -> Vec<(Key, proto::Value)> {
    let row = table.as_stored(row);
    let columns = table.columns();
    let packed = table.path().packed().iter().filter(|column| !row[**column].is_null());
    let value = row::encode(packed.map(|column| (columns[*column].id, &row[*column]))).unwrap();
    let entries = table.indexes().iter().filter_map(|of| of.entry(columns, &row).unwrap());
    entries.chain([(table.encode_key(&row).unwrap(), value.into())]).collect()
}
