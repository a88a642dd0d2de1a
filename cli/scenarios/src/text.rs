//! The model's tables, parts and statements in SQL.

use super::judge::model::{Key, N_LIMIT, Part, Row, Statement, Table, Verb, Write};
use super::judge::replay::shown;
use sql::catalog::{Catalog, Dialect};

/// The schema without any part.
pub fn tables(dialect: Dialect) -> [&'static str; 6] {
    if dialect == Dialect::Postgres { POSTGRES_TABLES } else { TABLES }
}

pub fn stream(dialect: Dialect, watched: &str, capture: &str) -> String {
    let word = if dialect == Dialect::Postgres { "WITH" } else { "OPTIONS" };
    format!("CREATE CHANGE STREAM changes FOR {watched} {word} (value_capture_type = '{capture}')")
}

const POSTGRES_TABLES: [&str; 6] = [
    "CREATE TABLE owners (id int PRIMARY KEY, a int, n int)",
    "CREATE TABLE items (id int, item smallint, a int, n bigint, PRIMARY KEY (id, item))
        INTERLEAVE IN PARENT owners ON DELETE CASCADE",
    "CREATE TABLE orders (id int PRIMARY KEY, a int, n int)",
    "CREATE TABLE notes (id bigint PRIMARY KEY, a int, n int)",
    "CREATE INDEX notes_by_a ON notes (a)",
    "CREATE VIEW shown AS SELECT t.id, t.a, t.n FROM owners AS t",
];

const TABLES: [&str; 6] = [
    "CREATE TABLE owners (id INT64 NOT NULL, a INT64, n INT64) PRIMARY KEY (id)",
    "CREATE TABLE items (id INT64 NOT NULL, item INT64 NOT NULL, a INT64, n INT64)
        PRIMARY KEY (id, item), INTERLEAVE IN PARENT owners ON DELETE CASCADE",
    "CREATE TABLE orders (id INT64 NOT NULL, a INT64, n INT64,
        words TOKENLIST AS (TOKENIZE_FULLTEXT(CONCAT('an order w', CAST(a AS STRING)))) HIDDEN)
        PRIMARY KEY (id)",
    "CREATE TABLE notes (id INT64 NOT NULL, a INT64, n INT64) PRIMARY KEY (id)",
    "CREATE INDEX notes_by_a ON notes (a, (2 * n))",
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
    pub fn is_known_to(self, dialect: Dialect) -> bool {
        dialect == Dialect::GoogleSql || !matches!(self, Part::Search | Part::Synonym)
    }

    /// The statement that adds or drops the part.
    pub fn sql(self, adds: bool, dialect: Dialect) -> String {
        let own = if dialect == Dialect::Postgres { self.postgres_sql(adds) } else { None };
        own.map_or_else(|| self.google_sql(adds), String::from)
    }

    /// `None` if the statement is the same in both dialects.
    fn postgres_sql(self, adds: bool) -> Option<&'static str> {
        Some(match (self, adds) {
            (Part::Index, true) => "CREATE INDEX items_by_n ON items (n) INCLUDE (a)",
            (Part::Unique, true) => "CREATE UNIQUE INDEX owners_by_a ON owners (a)",
            (Part::NotNull, true) => "ALTER TABLE orders ALTER COLUMN n SET NOT NULL",
            (Part::NotNull, false) => "ALTER TABLE orders ALTER COLUMN n DROP NOT NULL",
            (Part::Generated, true) => {
                "ALTER TABLE owners ADD COLUMN twice int GENERATED ALWAYS AS (2 * n) STORED"
            }
            _ => return None,
        })
    }

    fn google_sql(self, adds: bool) -> String {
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

    fn query(self, dialect: Dialect) -> String {
        let forced = |index| match dialect {
            Dialect::GoogleSql => format!("@{{FORCE_INDEX={index}}}"),
            Dialect::Postgres => format!(" /*@ FORCE_INDEX = {index} */"),
        };
        match self {
            Part::Index => format!("SELECT id, item, a, n FROM items{}", forced("items_by_n")),
            Part::Unique => {
                format!("SELECT id, a, n FROM owners{} WHERE a IS NOT NULL", forced("owners_by_a"))
            }
            Part::Generated => "SELECT id, twice FROM owners".into(),
            Part::Synonym => "SELECT id, a, n FROM people".into(),
            _ => "SELECT id, a, n FROM shown".into(),
        }
    }
}

impl Statement {
    pub fn is_known_to(&self, dialect: Dialect) -> bool {
        match self {
            Statement::Search(_) => Part::Search.is_known_to(dialect),
            Statement::Through(part) => part.is_known_to(dialect),
            _ => true,
        }
    }

    /// The statement's text. That of mutations is only for people.
    pub fn sql(&self, dialect: Dialect) -> String {
        let is_postgres = dialect == Dialect::Postgres;
        match self {
            Statement::Get(key) | Statement::Read(key) => {
                format!("{} {}", key.0.select(), key.condition())
            }
            Statement::GetForUpdate(key) => {
                format!("{} FOR UPDATE", Statement::Get(*key).sql(dialect))
            }
            Statement::Scan(table) => table.select(),
            Statement::Find(table, a) => format!("{} WHERE a = {a}", table.select()),
            Statement::Search(a) => {
                format!("{} WHERE SEARCH(words, 'w{a}')", Table::Orders.select())
            }
            Statement::Join => {
                "SELECT id, COUNT(item) FROM owners LEFT JOIN items USING (id) GROUP BY id".into()
            }
            Statement::Through(part) => part.query(dialect),
            Statement::Insert(rows) => insert("INSERT", rows),
            Statement::Upsert(rows) if is_postgres => {
                on_conflict(rows, "UPDATE SET a = excluded.a, n = excluded.n")
            }
            Statement::InsertOrIgnore(rows) if is_postgres => on_conflict(rows, "NOTHING"),
            Statement::Upsert(rows) => insert("INSERT OR UPDATE", rows),
            Statement::InsertOrIgnore(rows) => insert("INSERT OR IGNORE", rows),
            Statement::Add(table, ids, amount) => format!(
                "UPDATE {} SET n = n + {amount} WHERE id BETWEEN {} AND {} {} {}",
                table.name(),
                ids.start(),
                ids.end(),
                if is_postgres { "RETURNING" } else { "THEN RETURN" },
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

fn on_conflict(rows: &[(Key, Row)], action: &str) -> String {
    let (key, _) = rows[0];
    let columns = key.0.columns()[..key.values().len()].join(", ");
    format!("{} ON CONFLICT ({columns}) DO {action}", insert("INSERT", rows))
}
