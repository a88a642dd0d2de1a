//! The model's tables, parts and statements in SQL.

use super::judge::model::{Key, N_LIMIT, Part, Row, Statement, Table, Verb, Write};
use super::judge::replay::shown;
use sql::catalog::Catalog;

/// The schema without any part.
pub const TABLES: [&str; 6] = [
    "CREATE TABLE owners (id INT64 NOT NULL, a INT64, n INT64) PRIMARY KEY (id)",
    "CREATE TABLE items (id INT64 NOT NULL, item INT64 NOT NULL, a INT64, n INT64)
        PRIMARY KEY (id, item), INTERLEAVE IN PARENT owners ON DELETE CASCADE",
    "CREATE TABLE orders (id INT64 NOT NULL, a INT64, n INT64,
        words TOKENLIST AS (TOKENIZE_FULLTEXT(CONCAT('an order w', CAST(a AS STRING)))) HIDDEN)
        PRIMARY KEY (id)",
    "CREATE TABLE notes (id INT64 NOT NULL, a INT64, n INT64) PRIMARY KEY (id)",
    "CREATE INDEX notes_by_a ON notes (a)",
    "CREATE VIEW shown SQL SECURITY INVOKER AS SELECT t.id, t.a, t.n FROM owners AS t",
];

impl Table {
    pub fn name(self) -> &'static str {
        match self {
            Table::Owners => "owners",
            Table::Items => "items",
            Table::Orders => "orders",
            Table::Notes => "notes",
        }
    }

    /// The columns of [`Key::with`].
    pub fn columns(self) -> &'static [&'static str] {
        if self == Table::Items { &["id", "item", "a", "n"] } else { &["id", "a", "n"] }
    }

    fn select(self) -> String {
        format!("SELECT {} FROM {}", self.columns().join(", "), self.name())
    }
}

impl Key {
    fn condition(self) -> String {
        match self {
            Key(Table::Items, id, item) => format!("WHERE id = {id} AND item = {item}"),
            Key(_, id, _) => format!("WHERE id = {id}"),
        }
    }
}

impl Write {
    /// The values of the mutation, for the first columns of its table.
    pub fn values(self) -> Vec<Option<i64>> {
        let Write(verb, key, row) = self;
        if verb == Verb::Delete { key.values() } else { key.with(row) }
    }
}

impl Part {
    /// The statement that adds or drops the part.
    pub fn sql(self, adds: bool) -> String {
        let view = |table| {
            format!(
                "CREATE OR REPLACE VIEW shown SQL SECURITY INVOKER AS SELECT t.id, t.a, t.n FROM {table} AS t"
            )
        };
        match (self, adds) {
            (Part::Index, true) => "CREATE INDEX items_by_n ON items (n) STORING (a)",
            (Part::Index, false) => "DROP INDEX items_by_n",
            (Part::Unique, true) => "CREATE UNIQUE NULL_FILTERED INDEX owners_by_a ON owners (a)",
            (Part::Unique, false) => "DROP INDEX owners_by_a",
            (Part::Search, true) => "CREATE SEARCH INDEX orders_by_word ON orders (words)",
            (Part::Search, false) => "DROP SEARCH INDEX orders_by_word",
            (Part::Check, true) => {
                return format!("ALTER TABLE items ADD CONSTRAINT small CHECK (n < {N_LIMIT})");
            }
            (Part::Check, false) => "ALTER TABLE items DROP CONSTRAINT small",
            (Part::NotNull, true) => "ALTER TABLE orders ALTER COLUMN n INT64 NOT NULL",
            (Part::NotNull, false) => "ALTER TABLE orders ALTER COLUMN n INT64",
            (Part::Cascade, true) => {
                "ALTER TABLE orders ADD CONSTRAINT owned FOREIGN KEY (a) REFERENCES owners (id) \
                 ON DELETE CASCADE"
            }
            (Part::Cascade, false) => "ALTER TABLE orders DROP CONSTRAINT owned",
            (Part::Reference, true) => {
                "ALTER TABLE items ADD CONSTRAINT ordered FOREIGN KEY (a) REFERENCES orders (id)"
            }
            (Part::Reference, false) => "ALTER TABLE items DROP CONSTRAINT ordered",
            (Part::Generated, true) => {
                "ALTER TABLE owners ADD COLUMN twice INT64 AS (2 * n) STORED"
            }
            (Part::Generated, false) => "ALTER TABLE owners DROP COLUMN twice",
            (Part::Synonym, true) => "ALTER TABLE owners ADD SYNONYM people",
            (Part::Synonym, false) => "ALTER TABLE owners DROP SYNONYM people",
            (Part::View, true) => return view("orders"),
            (Part::View, false) => return view("owners"),
        }
        .into()
    }

    /// Whether a catalog lists the part. It may be unproven.
    pub fn is_in(self, catalog: &Catalog) -> bool {
        let table = |name| catalog.find(name).expect("tables are never dropped").definition();
        let has_index = |name, index| table(name).indexes.iter().any(|found| found.name == index);
        let column = |name, column| table(name).columns.iter().find(|found| found.name == column);
        match self {
            Part::Index => has_index("items", "items_by_n"),
            Part::Unique => has_index("owners", "owners_by_a"),
            Part::Search => has_index("orders", "orders_by_word"),
            Part::Check => !table("items").checks.is_empty(),
            Part::NotNull => column("orders", "n").is_some_and(|column| column.not_null),
            Part::Cascade => !table("orders").foreign_keys.is_empty(),
            Part::Reference => !table("items").foreign_keys.is_empty(),
            Part::Generated => column("owners", "twice").is_some(),
            Part::Synonym => catalog.find("people").is_some(),
            Part::View => catalog
                .objects
                .view("shown")
                .is_some_and(|view| view.uses.contains(&table("orders").id)),
        }
    }

    fn query(self) -> &'static str {
        match self {
            Part::Index => "SELECT id, item, a, n FROM items@{FORCE_INDEX=items_by_n}",
            Part::Unique => {
                "SELECT id, a, n FROM owners@{FORCE_INDEX=owners_by_a} WHERE a IS NOT NULL"
            }
            Part::Generated => "SELECT id, twice FROM owners",
            Part::Synonym => "SELECT id, a, n FROM people",
            _ => "SELECT id, a, n FROM shown",
        }
    }
}

impl Statement {
    /// The statement's text. That of mutations is only for people.
    pub fn sql(&self) -> String {
        match self {
            Statement::Get(key) | Statement::Read(key) => {
                format!("{} {}", key.0.select(), key.condition())
            }
            Statement::GetForUpdate(key) => format!("{} FOR UPDATE", Statement::Get(*key).sql()),
            Statement::Scan(table) => table.select(),
            Statement::Find(table, a) => format!("{} WHERE a = {a}", table.select()),
            Statement::Search(a) => {
                format!("{} WHERE SEARCH(words, 'w{a}')", Table::Orders.select())
            }
            Statement::Join => {
                "SELECT id, COUNT(item) FROM owners LEFT JOIN items USING (id) GROUP BY id".into()
            }
            Statement::Through(part) => part.query().into(),
            Statement::Insert(rows) => insert("INSERT", rows),
            Statement::Upsert(rows) => insert("INSERT OR UPDATE", rows),
            Statement::InsertOrIgnore(rows) => insert("INSERT OR IGNORE", rows),
            Statement::Add(table, ids, amount) => format!(
                "UPDATE {} SET n = n + {amount} WHERE id BETWEEN {} AND {} THEN RETURN {}",
                table.name(),
                ids.start(),
                ids.end(),
                table.columns().join(", ")
            ),
            Statement::Set(key, a) => format!(
                "UPDATE {} SET a = {} {}",
                key.0.name(),
                shown(&[vec![*a]]),
                key.condition()
            ),
            Statement::Delete(key) => format!("DELETE FROM {} {}", key.0.name(), key.condition()),
            Statement::Mutations(writes) => {
                let text = |write: &Write| {
                    format!("{:?} {} {}", write.0, write.1.0.name(), shown(&[write.values()]))
                };
                format!("mutations: {}", Vec::from_iter(writes.iter().map(text)).join(", "))
            }
            Statement::Savepoint => "SAVEPOINT s".into(),
            Statement::RollBackToSavepoint => "ROLLBACK TO SAVEPOINT s".into(),
        }
    }
}

/// The rows belong to one table.
fn insert(verb: &str, rows: &[(Key, Row)]) -> String {
    let (Key(table, ..), _) = rows[0];
    let values = Vec::from_iter(rows.iter().map(|(key, row)| key.with(*row)));
    format!(
        "{verb} INTO {} ({}) VALUES {}",
        table.name(),
        table.columns().join(", "),
        shown(&values)
    )
}
