//! Draws a schema and its rows. The rows are written as mutations, and the names have their own
//! quoting, so that a sample does not depend on the printer that it checks.

use super::values::{self, Kind};
use fuzz::random::Random;
use sql::catalog::Dialect;
use sql::{Database, Mutation, MutationKind, Result, Value};
use std::sync::Arc;

#[rustfmt::skip]
const NAMES: &[&str] = &[
    "plain", "Mixed", "UPPER", "select", "Order", "table", "user", "null", "default", "key", "values",
    "at", "check", "constraint", "date", "größe", "名前", "цена", "a1", "interval", "primary", "left",
];
/// Only PostgreSQL's dialect has these.
#[rustfmt::skip]
const QUOTED_NAMES: &[&str] = &[
    "two words", "two_words", "it's", "say \"x\"", "a`b", "a\\b", "a,b", "a;b", "a/b",
    "1st", "50%", "--", "$1", ":{x}",
];

/// A table. Its first column is the key.
pub struct Table {
    pub name: String,
    /// The columns that are not generated.
    pub columns: Vec<(String, Kind)>,
}

pub struct Sample {
    pub dialect: Dialect,
    /// A counter gives the keys of the first. The second is its child.
    pub tables: Vec<Table>,
    pub statements: Vec<String>,
    is_in_utc: bool,
    random: Random,
}

impl Sample {
    /// Odd seeds have PostgreSQL's dialect.
    pub fn draw(seed: u64) -> Sample {
        let dialect = if seed % 2 == 1 { Dialect::Postgres } else { Dialect::GoogleSql };
        let mut random = Random::new(seed);
        let is_in_utc = random.percent(30);
        let mut sample =
            Sample { dialect, tables: Vec::new(), statements: Vec::new(), is_in_utc, random };
        let mut names = sample.names(6);
        // In GoogleSQL, the name of a schema has only ASCII characters.
        if sample.random.percent(30) && (dialect == Dialect::Postgres || names[5].is_ascii()) {
            sample.statements.push(format!("CREATE SCHEMA {}", sample.quoted(&names[5])));
            names[1] = format!("{}.{}", names[5], names[1]);
        }
        if dialect == Dialect::Postgres {
            let labels =
                values::MOODS.1.iter().map(|label| format!("'{}'", label.replace('\'', "''")));
            sample.statements.push(format!(
                "CREATE TYPE {} AS ENUM ({})",
                values::MOODS.0,
                Vec::from_iter(labels).join(", ")
            ));
        }
        sample.add_table(&names[0], &names[2]);
        sample.add_table(&names[1], &names[2]);
        let Table { name, columns, .. } = &sample.tables[0];
        let [index, view, table, label] =
            [&names[3], &names[4], name, &columns[1].0].map(|name| sample.quoted(name));
        let text = sample.literal();
        sample.statements.extend([
            format!("CREATE INDEX {index} ON {table} ({label} DESC)"),
            format!("CREATE VIEW {view} AS SELECT {label} FROM {table} WHERE {label} <> {text}"),
        ]);
        sample.statements.push("CREATE ROLE clerk".into());
        let clerk = sample.either("ROLE clerk", "clerk");
        sample.statements.push(format!("GRANT SELECT, INSERT ON TABLE {table} TO {clerk}"));
        if sample.random.percent(50) {
            sample.add_vectors();
        }
        if dialect == Dialect::Postgres {
            sample.add_postgres_objects();
        } else {
            sample.add_graph();
        }
        sample
    }

    /// Gives the first table a column of vectors, with an index.
    fn add_vectors(&mut self) {
        let kind = self.either(values::VECTORS[0], values::VECTORS[1]);
        let table = self.quoted(&self.tables[0].name);
        let index = self.either(
            format!(
                "VECTOR INDEX near ON {table} (place) WHERE place IS NOT NULL \
                 OPTIONS (distance_type = 'COSINE')"
            ),
            format!("INDEX near ON {table} USING hnsw (place vector_ip_ops) WITH (m = 8)"),
        );
        self.statements.push(format!("ALTER TABLE {table} ADD COLUMN place {}", kind.0));
        self.statements.push(format!("CREATE {index}"));
        self.tables[0].columns.push(("place".to_owned(), kind));
    }

    /// Adds a property graph in which each child is a loop at its parent.
    fn add_graph(&mut self) {
        let text = self.literal();
        let [parent, child] = &self.tables[..] else { return };
        let [nodes, edges, key, label] =
            [&parent.name, &child.name, &child.columns[0].0, &child.columns[1].0]
                .map(|name| self.quoted(name));
        self.statements.push(format!(
            "CREATE PROPERTY GRAPH linked NODE TABLES ({nodes}) EDGE TABLES ({edges} AS link \
             SOURCE KEY ({key}) REFERENCES {nodes} DESTINATION KEY ({key}) REFERENCES {nodes} \
             PROPERTIES ({label} || {text} AS `its note`))"
        ));
    }

    /// Adds some of the objects and clauses that GoogleSQL lacks.
    fn add_postgres_objects(&mut self) {
        let text = self.literal();
        let [Table { name, columns }, child] = &self.tables[..] else { return };
        let [table, key, label, child, reference] =
            [name, &columns[0].0, &columns[1].0, &child.name, &child.columns[0].0]
                .map(|name| self.quoted(name));
        let all = [
            format!(
                "CREATE UNIQUE INDEX computed ON {table} (lower({label}) NULLS FIRST, {key}) WHERE {label} <> {text}"
            ),
            format!("CREATE INDEX partial ON {table} ({label} text_pattern_ops) WHERE {key} > 2"),
            format!(
                "ALTER TABLE {child} ADD FOREIGN KEY ({reference}) REFERENCES {table} ON UPDATE CASCADE DEFERRABLE NOT VALID"
            ),
            format!("ALTER TABLE {table} ADD CONSTRAINT positive CHECK ({key} > 0) NOT VALID"),
            format!("COMMENT ON COLUMN {table}.{label} IS {text}"),
            format!(
                "CREATE SEQUENCE spare AS integer INCREMENT 3 MAXVALUE 99 OWNED BY {table}.{label}"
            ),
            format!(
                "CREATE MATERIALIZED VIEW counted AS SELECT count({label}), {text} AS note FROM {table}"
            ),
        ];
        self.statements.extend(all.into_iter().filter(|_| self.random.percent(60)));
    }

    fn names(&mut self, count: usize) -> Vec<String> {
        let mut all = [NAMES, self.either(&[], QUOTED_NAMES)].concat();
        (0..count).map(|_| all.swap_remove(self.random.below(all.len())).to_owned()).collect()
    }

    fn add_table(&mut self, name: &str, constraint: &str) {
        let count = 4 + self.random.below(10);
        let names = self.names(count);
        let [key, label, length] = [0, 1, 2].map(|at| self.quoted(&names[at]));
        let is_numbered = self.tables.is_empty();
        let numberings = self.either(
            ["SERIAL", "INT64 NOT NULL GENERATED BY DEFAULT AS IDENTITY (BIT_REVERSED_POSITIVE)"],
            ["bigserial", "bigint GENERATED BY DEFAULT AS IDENTITY"],
        );
        let key_type = if is_numbered { self.random.pick(&numberings) } else { "bigint NOT NULL" };
        let mut parts = vec![
            format!("{key} {key_type} PRIMARY KEY"),
            format!("{label} text DEFAULT ({})", self.literal()),
        ];
        let mut columns =
            Vec::from_iter(names[..2].iter().map(|name| (name.clone(), Kind::default())));
        if self.random.percent(40) {
            parts.push(format!("{length} bigint GENERATED ALWAYS AS (length({label})) STORED"));
        }
        for name in &names[3..] {
            let kind @ (declared, _) = *self.random.pick(values::kinds(self.dialect));
            let is_array = self.random.percent(25)
                && self.either(!declared.contains(['3', '6']) || !declared.ends_with(')'), true);
            let array = self.either(format!("ARRAY<{declared}>"), format!("{declared}[]"));
            parts.push(format!(
                "{} {}",
                self.quoted(name),
                if is_array { &array } else { declared }
            ));
            columns.push((name.clone(), kind));
        }
        parts.push(match self.tables.first() {
            Some(parent) => format!(
                "FOREIGN KEY ({key}) REFERENCES {} ({}) ON DELETE CASCADE",
                self.quoted(&parent.name),
                self.quoted(&parent.columns[0].0)
            ),
            None => format!(
                "CONSTRAINT {} CHECK ({label} <> 'x' || {})",
                self.quoted(constraint),
                self.literal()
            ),
        });
        self.statements.push(format!("CREATE TABLE {} ({})", self.quoted(name), parts.join(", ")));
        self.tables.push(Table { name: name.to_owned(), columns });
    }

    pub fn either<T>(&self, googlesql: T, postgres: T) -> T {
        if self.dialect == Dialect::Postgres { postgres } else { googlesql }
    }

    pub fn quoted(&self, name: &str) -> String {
        let quoted = |part: &str| {
            self.either(format!("`{part}`"), format!("\"{}\"", part.replace('"', "\"\"")))
        };
        Vec::from_iter(name.split('.').map(quoted)).join(".")
    }

    fn literal(&mut self) -> String {
        let text = values::text(&mut self.random);
        self.either(
            format!("'''{}'''", text.replace('\\', r"\\").replace('\'', r"\'")),
            format!("'{}'", text.replace('\'', "''")),
        )
    }

    /// The quoted name of a table, and the list of its columns.
    pub fn listed(&self, table: &Table) -> (String, String) {
        let columns = Vec::from_iter(table.columns.iter().map(|(name, _)| self.quoted(name)));
        (self.quoted(&table.name), columns.join(", "))
    }

    pub fn select(&self, table: &Table) -> String {
        let (name, columns) = self.listed(table);
        format!("SELECT {columns} FROM {name}")
    }

    /// An `INSERT` of one row, with the parameters `p1`, `p2` and so on.
    pub fn insert(&self, table: &Table) -> String {
        let (name, columns) = self.listed(table);
        let values =
            (1..=table.columns.len()).map(|number| format!("{}{number}", self.either("@p", "$")));
        format!("INSERT INTO {name} ({columns}) VALUES ({})", Vec::from_iter(values).join(", "))
    }

    /// Creates a database without tables.
    pub async fn create(&self, main: &Arc<Database>, name: &str) -> Result<Arc<Database>> {
        main.session()
            .execute(&format!("CREATE DATABASE {name}{}", self.either("", " DIALECT POSTGRESQL")))
            .await?;
        main.databases().open(name).await
    }

    pub async fn declare(&self, database: &Arc<Database>) -> Result<()> {
        let zone = self.either(
            "OPTIONS (default_time_zone = 'America/Denver')",
            "spanner.default_time_zone = 'America/Denver'",
        );
        let zone =
            (!self.is_in_utc).then(|| format!("ALTER DATABASE {} SET {zone}", database.name()));
        let retention = self.either(
            "OPTIONS (version_retention_period = '3d')",
            "spanner.version_retention_period = '3d'",
        );
        let retention = format!("ALTER DATABASE {} SET {retention}", database.name());
        for statement in zone.iter().chain([&retention]).chain(&self.statements) {
            database.session().execute(statement).await?;
        }
        Ok(())
    }

    /// Adds a row to the numbered table, and returns its key.
    pub async fn next_key(&self, database: &Arc<Database>) -> Result<Value> {
        let Table { name, columns, .. } = &self.tables[0];
        let [table, key, label] =
            [name, &columns[0].0, &columns[1].0].map(|name| self.quoted(name));
        let insert = format!("INSERT INTO {table} ({label}) VALUES (NULL) RETURNING {key}");
        let rows = database.session().execute(&insert).await?.collect().await?;
        rows.concat().pop().ok_or_else(|| sql::Error::internal("the insert returned no key"))
    }

    /// Writes the rows, and returns the keys that the counter has given. No row has the last one.
    pub async fn fill(&mut self, database: &Arc<Database>) -> Result<Vec<Value>> {
        let catalog = database.catalog().await;
        let (mut keys, mut mutations) = (Vec::new(), Vec::new());
        for _ in 0..=self.random.below(8) {
            let key = self.next_key(database).await?;
            for table in &self.tables {
                let stored = catalog.table(&table.name)?;
                let mut row = vec![key.clone()];
                for (name, (_, texts)) in &table.columns[1..] {
                    let (column, random) =
                        (&stored.columns()[stored.column(name)?], &mut self.random);
                    row.push(match column.dimensions() {
                        Some(_) => values::vector(random, self.dialect, texts)?,
                        None => values::value(random, self.dialect, column.data_type, texts)?,
                    });
                }
                mutations.push(table.mutation(row));
            }
            keys.push(key);
        }
        let last = self.next_key(database).await?;
        mutations
            .push(Mutation::deletion(catalog.table(&self.tables[0].name)?, vec![last.clone()]));
        keys.push(last);
        database.apply(mutations).await.map(|_| keys)
    }
}

impl Table {
    pub fn names(&self) -> Vec<&str> {
        self.columns.iter().map(|(name, _)| &name[..]).collect()
    }

    pub fn mutation(&self, row: Vec<Value>) -> Mutation {
        Mutation::new(MutationKind::InsertOrUpdate, &self.name, &self.names(), row)
    }
}
