//! Runs the forum's statements in SQLite, in this process. Like Meridian, it syncs each commit.

use super::forum::{Forum, Statement, WARMING};
use crate::Random;
use crate::backend::{Answer, Dataset};
use client::{Error, Params};
use rusqlite::Connection;
use rusqlite::types::ValueRef;
use sql::{Row, Value};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicI64;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The types of GoogleSQL that the forum uses, and their names in SQLite.
const TYPES: [(&str, &str); 3] =
    [("INT64", "INTEGER"), ("STRING", "TEXT"), ("TIMESTAMP", "INTEGER")];
const TABLES: [&str; 4] = ["teams", "users", "posts", "comments"];
/// The cache of a connection may grow to 1 GiB.
const SETTINGS: &str =
    "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -1048576";
/// Writers poll for the file's lock, so one of many can wait for seconds.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(600);

/// A file with the forum's tables.
#[derive(Clone)]
pub struct File {
    path: PathBuf,
    forum: Forum,
    last_comment: Arc<AtomicI64>,
    /// The connections of earlier measurements. Each has its own cache of pages.
    idle: Arc<Mutex<Vec<Connection>>>,
}

impl File {
    /// Creates the tables in a file of `folder`, and replaces those of an earlier run.
    pub fn load(folder: &Path, forum: Forum) -> Result<File, Error> {
        std::fs::create_dir_all(folder).map_err(refused)?;
        let path = folder.join(format!("{}.sqlite", Forum::NAME));
        let file = File { path, forum, last_comment: Arc::default(), idle: Arc::default() };
        let drops = TABLES.map(|table| format!("DROP TABLE IF EXISTS {table};")).concat();
        let translate = |sql: String, (ours, theirs): &(&str, &str)| sql.replace(ours, theirs);
        let schema = TYPES.iter().fold(Forum::SCHEMA.to_owned(), translate);
        let connection = file.connect()?;
        connection.execute_batch(&format!("BEGIN; {drops} {schema}")).map_err(refused)?;
        for (table, rows) in (0..forum.parts()).flat_map(|part| forum.generate(part)) {
            let Some(first) = rows.first() else { continue };
            let marks = vec!["?"; first.len()].join(", ");
            let sql = format!("INSERT INTO {table} VALUES ({marks})");
            let mut insert = connection.prepare(&sql).map_err(refused)?;
            for row in &rows {
                let cells = row.iter().map(encode).collect::<Result<Vec<_>, _>>()?;
                insert.execute(rusqlite::params_from_iter(cells)).map_err(refused)?;
            }
        }
        connection.execute_batch("COMMIT").map_err(refused)?;
        Ok(file)
    }

    fn connect(&self) -> Result<Connection, Error> {
        let connection = Connection::open(&self.path).map_err(refused)?;
        connection.busy_timeout(LOCK_WAIT_MAX).map_err(refused)?;
        connection.execute_batch(SETTINGS).map_err(refused)?;
        Ok(connection)
    }

    /// Opens connections until there are so many, and fills the cache of each.
    pub fn warm(&self, connections: usize) -> Result<(), Error> {
        let mut idle = self.idle.lock().map_err(refused)?;
        while idle.len() < connections {
            let connection = self.connect()?;
            for sql in WARMING {
                connection.query_row(sql, [], |_| Ok(())).map_err(refused)?;
            }
            idle.push(connection);
        }
        Ok(())
    }

    /// Runs the statement at least once, and returns the latencies.
    pub fn repeat(
        &self,
        statement: Statement,
        mut random: Random,
        until: Instant,
    ) -> Result<Vec<Duration>, Error> {
        let idle = self.idle.lock().map_err(refused)?.pop();
        let connection = idle.map_or_else(|| self.connect(), Ok)?;
        let mut prepared = connection.prepare(statement.sql()).map_err(refused)?;
        let mut latencies = Vec::new();
        while latencies.is_empty() || Instant::now() < until {
            let began = Instant::now();
            let trial = self.forum.draw(statement, &mut random, &self.last_comment);
            trial.check(&run(&mut prepared, &trial.params)?)?;
            latencies.push(began.elapsed());
        }
        drop(prepared);
        self.idle.lock().map_err(refused)?.push(connection);
        Ok(latencies)
    }
}

fn run(prepared: &mut rusqlite::Statement<'_>, params: &Params) -> Result<Answer, Error> {
    for number in 1..=prepared.parameter_count() {
        let name = prepared.parameter_name(number).unwrap_or_default();
        let value = params.get(name.trim_start_matches('@'));
        let value = value.ok_or_else(|| refused(format!("parameter `{name}` has no value")))?;
        prepared.raw_bind_parameter(number, encode(value)?).map_err(refused)?;
    }
    let columns = prepared.column_count();
    if columns == 0 {
        let changed = prepared.raw_execute().map_err(refused)? as u64;
        return Ok(Answer { rows: Vec::new(), changed });
    }
    let (mut found, mut rows) = (prepared.raw_query(), Vec::new());
    while let Some(row) = found.next().map_err(refused)? {
        let cells = (0..columns).map(|column| decode(row.get_ref(column).map_err(refused)?));
        rows.push(cells.collect::<Result<Row, _>>()?);
    }
    Ok(Answer { rows, changed: 0 })
}

fn encode(value: &Value) -> Result<ValueRef<'_>, Error> {
    Ok(match value {
        Value::Int64(integer) => ValueRef::Integer(*integer),
        Value::Timestamp(at) => ValueRef::Integer(at.micros),
        Value::String(text) => ValueRef::Text(text.as_bytes()),
        other => return Err(refused(format!("the type of {other} is not supported"))),
    })
}

fn decode(cell: ValueRef<'_>) -> Result<Value, Error> {
    match cell {
        ValueRef::Integer(integer) => Ok(Value::Int64(integer)),
        other => other.as_str().map(Value::from).map_err(refused),
    }
}

fn refused(error: impl std::fmt::Display) -> Error {
    Error::internal(format!("SQLite: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;

    #[test]
    fn each_statement_has_its_result_and_a_new_run_has_new_tables() {
        let folder = tempfile::tempdir().expect("a folder");
        for posts in [500, 300] {
            let file = File::load(folder.path(), Forum { posts }).expect("it is loaded");
            for statement in Statement::value_variants() {
                file.repeat(*statement, Random::new(1), Instant::now())
                    .expect("the result is right");
            }
            let connection = file.connect().expect("it opens");
            let sql = "SELECT COUNT(*), SUM(likes), (SELECT COUNT(*) FROM comments) FROM posts";
            let totals = run(&mut connection.prepare(sql).expect("valid"), &Params::new());
            assert_eq!(totals.expect("it runs").rows, [[posts, 1, 1].map(Value::Int64)]);
        }
    }
}
