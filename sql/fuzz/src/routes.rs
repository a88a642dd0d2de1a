//! Sends random values through the database by several routes: as parameters and literals, through
//! columns, keys and indexes, and through conversions. Each route must return the value unchanged.
//! Also calls functions with random arguments.

use super::random::Random;
use super::texts::{Failure, Sandbox, Watcher};
use super::trial::{self, Answer, Fault};
use super::values::{TYPES, simpler, value};
use super::{Summary, calls};
use sql::Literal;
use sql::execute::Database;
use sql::query::params;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tables::{Element, Error, Result, Type, Value, kind_name};

/// The number of values per seed.
const VALUES: usize = 6;
/// The number of calls per seed.
const CALLS: usize = 12;
/// A value is tested as a key only if its literal is shorter than this, because keys have a size
/// limit.
const KEY_CHARS_MAX: usize = 1_000;

/// The column types (the [`TYPES`] and arrays of them), each paired with its column name.
static COLUMNS: LazyLock<Vec<(Type, String)>> = LazyLock::new(|| {
    let arrays = TYPES.iter().filter_map(Type::as_element).map(Type::Array);
    let all = TYPES.into_iter().chain(arrays).enumerate();
    all.map(|(place, of)| (of, format!("c{place}"))).collect()
});

/// A database with tables for values of every type.
pub struct Routes {
    database: Arc<Database>,
    sandbox: Sandbox,
}

/// The state for sending one value through all routes.
struct Trip<'t> {
    database: &'t Arc<Database>,
    sandbox: &'t Sandbox,
    value: &'t Value,
    /// The value's type, and the column that stores it.
    of: Type,
    column: &'t str,
}

impl Routes {
    /// Creates the tables in `database`, which must be `main`, because the sandbox drops every
    /// other database in the universe.
    ///
    /// # Errors
    /// A statement failed.
    pub async fn create(
        database: &Arc<Database>,
        watcher: Watcher,
        patience: Duration,
    ) -> Result<Routes> {
        let mut session = database.session();
        for statement in schema() {
            session.execute(&statement).await?;
        }
        let sandbox = Sandbox::new(database.databases().clone(), watcher, patience);
        Ok(Routes { database: database.clone(), sandbox })
    }

    /// Tests the values and function calls generated from one seed, stopping at the first fault.
    ///
    /// # Errors
    /// Fails if the sandbox tables cannot be created.
    pub async fn run(&mut self, seed: u64) -> Result<Result<Summary, Failure>> {
        let mut random = Random::new(seed);
        let mut summary = Summary { seeds: 1, ..Summary::default() };
        for _ in 0..VALUES {
            let (of, column) = match random.below(COLUMNS.len() + 1) {
                index if index < COLUMNS.len() => COLUMNS[index].clone(),
                _ => (Type::Array(Element::Struct), String::new()),
            };
            let target = *random.pick(&TYPES);
            let drawn = value(&mut random, of);
            let database = &self.database;
            let sandbox = &self.sandbox;
            let route = async |value: &Value| {
                let trip = Trip { database, sandbox, value, of, column: &column };
                trip.routes(target).await.err()
            };
            let Some(fault) = route(&drawn).await else {
                summary.agreed += 1;
                continue;
            };
            let (smallest, fault) = simplest(&drawn, fault, route).await;
            let text = |value: &Value| format!("{} {}", kind_name(&of), Literal(value));
            let found = text(&drawn);
            let smallest = text(&smallest);
            return Ok(Err(Failure { seed, found, smallest, fault }));
        }
        for _ in 0..CALLS {
            match self.sandbox.examine(seed, calls::call(&mut random)).await? {
                Ok(answer) => summary.count(&answer),
                Err(failure) => return Ok(Err(failure)),
            }
        }
        Ok(Ok(summary))
    }
}

/// Returns the simplest value that causes the same kind of fault.
async fn simplest(
    drawn: &Value,
    mut fault: Fault,
    route: impl AsyncFn(&Value) -> Option<Fault>,
) -> (Value, Fault) {
    let mut simplest = drawn.clone();
    'simpler: loop {
        for value in simpler(&simplest) {
            if let Some(other) = route(&value).await
                && other.is_like(&fault)
            {
                (simplest, fault) = (value, other);
                continue 'simpler;
            }
        }
        return (simplest, fault);
    }
}

/// Returns the statements that create two tables. `plain` has a column of every type. `sorted` has
/// a column of every sortable type, and each of its columns is indexed and part of the primary key.
fn schema() -> Vec<String> {
    let declared = |columns: &[(Type, String)]| {
        let columns = columns.iter().map(|(of, name)| format!("{name} {of}"));
        columns.collect::<Vec<String>>().join(", ")
    };
    let sorted: Vec<_> = COLUMNS.iter().filter(|(of, _)| of.has_order()).cloned().collect();
    let names: Vec<&str> = sorted.iter().map(|(_, name)| &name[..]).collect();
    let plain = declared(&COLUMNS);
    let key = names.join(", ");
    let mut all = vec![
        format!("CREATE TABLE plain (id INT64 NOT NULL, {plain}) PRIMARY KEY (id)"),
        format!("CREATE TABLE sorted ({}) PRIMARY KEY ({key})", declared(&sorted)),
    ];
    let index = |name: &&str| format!("CREATE INDEX sorted_{name} ON sorted ({name} DESC)");
    all.extend(names.iter().map(index));
    all
}

/// Replaces -0.0 with 0.0.
fn unsigned_zero(value: &Value) -> Value {
    match value {
        Value::Float64(float) => Value::Float64(float + 0.0),
        Value::Float32(float) => Value::Float32(float + 0.0),
        other => other.clone(),
    }
}

impl Trip<'_> {
    async fn run(&self, sql: &str) -> Result<Answer, Fault> {
        (self.sandbox.watcher)(sql);
        trial::run(self.database, sql, &params(&[("p", self.value.clone())]), self.sandbox.patience)
            .await
    }

    /// Sends the value along every route. `target` is the type to use for the conversion route.
    async fn routes(&self, target: Type) -> Result<(), Fault> {
        let value = self.value;
        let column = self.column;
        let literal = Literal(self.value).to_string();
        self.arrives("SELECT @p", value).await?;
        if self.of == Type::Array(Element::Struct) {
            return self.arrives(&format!("SELECT {literal}"), value).await;
        }
        self.does("DELETE FROM plain WHERE true").await?;
        self.does(&format!("INSERT INTO plain (id, {column}) VALUES (1, @p)")).await?;
        self.arrives(&format!("SELECT {column} FROM plain WHERE id = 1"), value).await?;
        self.does(&format!("UPDATE plain SET {column} = {literal} WHERE id = 1")).await?;
        self.arrives(&format!("SELECT {column} FROM plain"), value).await?;
        if matches!(self.of, Type::Array(_)) {
            return Ok(());
        }
        if self.of.has_order() && literal.len() < KEY_CHARS_MAX {
            self.is_found().await?;
        }
        self.converts(target, &literal).await
    }

    /// Checks that the value can be found through the primary key and through an index. Keys store
    /// -0.0 as 0.0.
    async fn is_found(&self) -> Result<(), Fault> {
        let column = self.column;
        let sorted = unsigned_zero(self.value);
        let is_nan = match self.value {
            Value::Float64(float) => float.is_nan(),
            Value::Float32(float) => float.is_nan(),
            _ => false,
        };
        self.does("DELETE FROM sorted WHERE true").await?;
        self.does(&format!("INSERT INTO sorted ({column}) VALUES (@p)")).await?;
        for hint in ["_BASE_TABLE".to_owned(), format!("sorted_{column}")] {
            let select = format!("SELECT {column} FROM sorted@{{FORCE_INDEX={hint}}}");
            self.arrives(&select, &sorted).await?;
            if !is_nan && !sorted.is_null() {
                self.arrives(&format!("{select} WHERE {column} = @p"), &sorted).await?;
            }
        }
        Ok(())
    }

    /// Casts the value to `target` and then to STRING, and checks that the result is the same for a
    /// parameter, a literal and a column. Also checks that the value survives a round trip through STRING.
    async fn converts(&self, target: Type, literal: &str) -> Result<(), Fault> {
        let own = kind_name(&self.of);
        let target = kind_name(&target);
        let cast = |message: &str| format!("CAST({message} AS {own})");
        let mut texts = Vec::new();
        for from in [cast("@p"), cast(literal), self.column.to_owned()] {
            for source in ["plain", "plain WHERE id = 1"] {
                let sql = format!("SELECT CAST(CAST({from} AS {target}) AS STRING) FROM {source}");
                texts.push((self.run(&sql).await?.ok().map(|(_, rows)| rows), sql));
            }
        }
        if let Some((other, sql)) = texts.iter().find(|(text, _)| *text != texts[0].0) {
            let message = format!("{other:?}, but {:?} for {}", texts[0].0, texts[0].1);
            return Err(Fault::Changed(sql.clone(), message));
        }
        let back = format!("SELECT CAST(CAST({} AS STRING) AS {own}) FROM plain", self.column);
        match self.run(&back).await? {
            Ok((_, rows)) => {
                // -0.0 and 0.0 convert to the same string.
                let rows = rows.iter().map(|row| row.iter().map(unsigned_zero).collect());
                self.same(&back, &rows.collect::<Vec<Vec<Value>>>(), &unsigned_zero(self.value))
            }
            Err(_) => Ok(()),
        }
    }

    async fn does(&self, sql: &str) -> Result<(), Fault> {
        let refused = |error: Error| Fault::Changed(sql.to_owned(), error.message().to_owned());
        self.run(sql).await?.map(drop).map_err(refused)
    }

    async fn arrives(&self, sql: &str, expected: &Value) -> Result<(), Fault> {
        match self.run(sql).await? {
            Ok((_, rows)) => self.same(sql, &rows, expected),
            Err(error) => Err(Fault::Changed(sql.to_owned(), error.message().to_owned())),
        }
    }

    fn same(&self, sql: &str, rows: &[Vec<Value>], expected: &Value) -> Result<(), Fault> {
        match rows {
            [row] if row[..] == [expected.clone()] => Ok(()),
            other => Err(Fault::Changed(sql.to_owned(), format!("{other:?}"))),
        }
    }
}
