//! PostgreSQL as a backend. A store is a schema.

use super::Batch;
use super::connection::Answer;
use bytes::BytesMut;
use client::Params;
use command::exit::Exit;
use sql::{ErrorKind, Row, Value};
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::error::Error;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio_postgres::binary_copy::BinaryCopyInWriter;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{FromSql, IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{Client, Config, NoTls, Statement};

/// The types of GoogleSQL that the workloads use, and their names in PostgreSQL.
const TYPES: [(&str, &str); 3] =
    [("INT64", "bigint"), ("STRING", "varchar"), ("TIMESTAMP", "timestamptz")];

/// The address of a database, and the user.
#[derive(Clone)]
pub struct Server(Arc<Config>);

impl Server {
    pub(crate) fn parse(url: &str) -> Result<Server, Exit> {
        let invalid = |error| Exit::Usage(format!("--postgres: {}", describe(&error)));
        Ok(Server(Arc::new(url.parse().map_err(invalid)?)))
    }

    pub(crate) async fn connect(&self) -> Result<Client, client::Error> {
        let (client, socket) = self.0.connect(NoTls).await.map_err(refused)?;
        // The task ends when the client is dropped. If the socket fails, the client's calls fail.
        tokio::spawn(socket);
        Ok(client)
    }

    pub(super) async fn version(&self) -> Result<String, client::Error> {
        let row = self.connect().await?.query_one("SHOW server_version", &[]).await;
        row.and_then(|row| row.try_get(0)).map_err(refused)
    }

    pub(super) async fn existing(
        &self,
        name: &'static str,
    ) -> Result<Option<Schema>, client::Error> {
        let sql = "SELECT 1 FROM pg_namespace WHERE nspname = $1";
        let found = self.connect().await?.query_opt(sql, &[&name]).await.map_err(refused)?;
        Ok(found.map(|_| Schema { server: self.clone(), name }))
    }

    pub(super) async fn create(
        &self,
        name: &'static str,
        tables: &str,
    ) -> Result<Schema, client::Error> {
        let schema = Schema { server: self.clone(), name };
        schema.execute(&format!("CREATE SCHEMA \"{name}\"; {}", translate_types(tables))).await?;
        Ok(schema)
    }
}

/// A schema with the tables of a workload.
#[derive(Clone)]
pub struct Schema {
    server: Server,
    name: &'static str,
}

impl Schema {
    pub(super) async fn connect(&self) -> Result<Connection, client::Error> {
        let client = self.server.connect().await?;
        let enter = format!("SET search_path TO \"{}\"", self.name);
        client.batch_execute(&enter).await.map_err(refused)?;
        Ok(Connection { client, prepared: HashMap::new() })
    }

    async fn execute(&self, script: &str) -> Result<(), client::Error> {
        self.connect().await?.client.batch_execute(script).await.map_err(refused)
    }

    pub(super) async fn insert(&self, batches: Vec<Batch>) -> Result<(), client::Error> {
        let client = self.connect().await?.client;
        for (table, rows) in batches {
            copy(&client, table, rows).await.map_err(refused)?;
        }
        Ok(())
    }

    /// Gathers the statistics that PostgreSQL's planner needs after a load.
    pub(super) async fn analyze(&self) -> Result<(), client::Error> {
        let client = self.connect().await?.client;
        let sql = "SELECT quote_ident(tablename) FROM pg_tables WHERE schemaname = $1";
        for row in client.query(sql, &[&self.name]).await.map_err(refused)? {
            let table: String = row.try_get(0).map_err(refused)?;
            client.batch_execute(&format!("VACUUM ANALYZE {table}")).await.map_err(refused)?;
        }
        Ok(())
    }

    pub(super) async fn remove(&self) -> Result<(), client::Error> {
        self.execute(&format!("DROP SCHEMA \"{}\" CASCADE", self.name)).await
    }
}

async fn copy(client: &Client, table: &str, rows: Vec<Row>) -> Result<u64, tokio_postgres::Error> {
    let all = client.prepare(&format!("SELECT * FROM {table}")).await?;
    let types: Vec<Type> = all.columns().iter().map(|column| column.type_().clone()).collect();
    let sink = client.copy_in(&format!("COPY {table} FROM STDIN (FORMAT binary)")).await?;
    let mut writer = pin!(BinaryCopyInWriter::new(sink, &types));
    for row in rows {
        let cells: Vec<Cell> = row.into_iter().map(Cell).collect();
        writer.as_mut().write_raw(cells).await?;
    }
    writer.finish().await
}

/// A connection with its prepared statements.
pub struct Connection {
    client: Client,
    /// Each statement, with the names of its parameters in the order of their numbers.
    prepared: HashMap<&'static str, (Statement, Vec<&'static str>)>,
}

impl Connection {
    pub(super) async fn run(
        &mut self,
        sql: &'static str,
        params: &Params,
    ) -> Result<Answer, client::Error> {
        let (statement, names) = match self.prepared.entry(sql) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let (numbered, names) = number_parameters(sql);
                let types: Vec<Type> = bind(&names, params)?.iter().map(Cell::type_of).collect();
                let statement =
                    self.client.prepare_typed(&translate_types(&numbered), &types).await;
                entry.insert((statement.map_err(refused)?, names))
            }
        };
        let cells = bind(names, params)?;
        let values: Vec<_> = cells.iter().map(|cell| cell as &(dyn ToSql + Sync)).collect();
        if statement.columns().is_empty() {
            let changed = self.client.execute(&*statement, &values).await.map_err(refused)?;
            return Ok(Answer { rows: Vec::new(), changed });
        }
        let rows = self.client.query(&*statement, &values).await.map_err(refused)?;
        Ok(Answer { rows: rows.iter().map(decode).collect::<Result<_, _>>()?, changed: 0 })
    }

    pub(super) async fn rollback(&self) -> Result<(), client::Error> {
        self.client.batch_execute("ROLLBACK").await.map_err(refused)
    }
}

fn translate_types(sql: &str) -> String {
    TYPES.iter().fold(sql.to_owned(), |sql, (ours, theirs)| sql.replace(ours, theirs))
}

/// Replaces each `@name` by `$number`, and returns the names in the order of their numbers. The
/// workloads have no `@` in strings or comments.
fn number_parameters(sql: &str) -> (String, Vec<&str>) {
    let mut pieces = sql.split('@');
    let mut numbered = pieces.next().unwrap_or_default().to_owned();
    let mut names = Vec::new();
    for piece in pieces {
        let rest = piece.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
        let name = &piece[..piece.len() - rest.len()];
        let index = names.iter().position(|known| *known == name).unwrap_or(names.len());
        if index == names.len() {
            names.push(name);
        }
        numbered += &format!("${}{rest}", index + 1);
    }
    (numbered, names)
}

fn bind(names: &[&str], params: &Params) -> Result<Vec<Cell>, client::Error> {
    let cell = |name: &&str| {
        let value = params.get(*name).cloned().map(Cell);
        value.ok_or_else(|| client::Error::internal(format!("parameter `@{name}` has no value")))
    };
    names.iter().map(cell).collect()
}

fn decode(row: &tokio_postgres::Row) -> Result<Row, client::Error> {
    let value = |column: usize| row.try_get(column).map(|Cell(value)| value).map_err(refused);
    (0..row.len()).map(value).collect()
}

pub(crate) fn refused(error: tokio_postgres::Error) -> client::Error {
    let conflicts = [SqlState::T_R_SERIALIZATION_FAILURE, SqlState::T_R_DEADLOCK_DETECTED];
    let is_conflict = error.code().is_some_and(|code| conflicts.contains(code));
    let kind = if is_conflict { ErrorKind::Aborted } else { ErrorKind::Internal };
    client::Error::new(kind, format!("PostgreSQL: {}", describe(&error)))
}

fn describe(error: &tokio_postgres::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

/// A value of one of the [`TYPES`], in PostgreSQL's binary format.
#[derive(Debug)]
struct Cell(Value);

type Cause = Box<dyn Error + Sync + Send>;

impl Cell {
    fn type_of(&self) -> Type {
        match self.0 {
            Value::Int64(_) => Type::INT8,
            Value::String(_) => Type::VARCHAR,
            Value::Timestamp(_) => Type::TIMESTAMPTZ,
            _ => Type::UNKNOWN,
        }
    }
}

impl ToSql for Cell {
    fn to_sql(&self, of: &Type, out: &mut BytesMut) -> Result<IsNull, Cause> {
        match &self.0 {
            Value::Null => Ok(IsNull::Yes),
            Value::Int64(integer) => integer.to_sql_checked(of, out),
            Value::String(text) => text.to_sql_checked(of, out),
            Value::Timestamp(at) => {
                let since_epoch = Duration::from_micros(u64::try_from(at.micros)?);
                (UNIX_EPOCH + since_epoch).to_sql_checked(of, out)
            }
            other => Err(format!("the type of {other} is not supported").into()),
        }
    }

    fn accepts(_: &Type) -> bool {
        true // `to_sql` checks the type
    }

    to_sql_checked!();
}

impl FromSql<'_> for Cell {
    fn from_sql(of: &Type, raw: &[u8]) -> Result<Cell, Cause> {
        Ok(Cell(match *of {
            Type::INT8 => Value::Int64(i64::from_sql(of, raw)?),
            Type::TIMESTAMPTZ => {
                let since_epoch = SystemTime::from_sql(of, raw)?.duration_since(UNIX_EPOCH)?;
                Value::from_micros(since_epoch.as_micros().try_into()?)
            }
            _ => Value::String(String::from_sql(of, raw)?),
        }))
    }

    fn from_sql_null(_: &Type) -> Result<Cell, Cause> {
        Ok(Cell(Value::Null))
    }

    fn accepts(of: &Type) -> bool {
        matches!(*of, Type::INT8 | Type::TIMESTAMPTZ | Type::VARCHAR | Type::TEXT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parameter_keeps_its_number() {
        let (numbered, names) = number_parameters("SELECT @w, @w_2+@d FROM t WHERE k = @w");
        assert_eq!(numbered, "SELECT $1, $2+$3 FROM t WHERE k = $1");
        assert_eq!(names, ["w", "w_2", "d"]);
    }

    #[test]
    fn values_survive_the_binary_format() {
        for value in [Value::Int64(-7), Value::from("ε"), Value::from_micros(1_700_000_000_000_001)]
        {
            let cell = Cell(value);
            let mut raw = BytesMut::new();
            cell.to_sql(&cell.type_of(), &mut raw).expect("a supported type");
            assert_eq!(Cell::from_sql(&cell.type_of(), &raw).expect("valid bytes").0, cell.0);
        }
        assert!(Cell(Value::Int64(1)).to_sql(&Type::INT4, &mut BytesMut::new()).is_err());
        assert!(<Cell as FromSql>::accepts(&Type::TEXT), "MAX of a varchar has this type");
    }
}
