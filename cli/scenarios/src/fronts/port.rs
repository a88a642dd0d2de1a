//! Runs scripts as a client of PostgreSQL does. The requests go straight to the port's connection.

use super::{Call, Stop};
use crate::judge::model::{Key, Refusal, Row, Rows, Statement};
use crate::judge::records::Ending;
use crate::plan::Manners;
use client::TimestampBound;
use sql::postgres::{Connection, Start, Transcript};
use sql::{Database, Type, Value, timestamp_text};
use std::sync::Arc;
use tables::postgres::SqlState;

pub struct Client {
    connection: Connection,
    manners: Manners,
    /// Whether a statement has failed with 40001.
    pub has_serialization_failure: bool,
}

pub async fn run(call: &Call<'_>, manners: Manners) -> Result<Ending, Stop> {
    let mut client = Client::connect(&call.database, manners)?;
    client.ask(&["SET default_transaction_isolation = serializable"]).await?;
    let ending = client.run(call).await;
    client.close().await;
    ending
}

/// Runs a schema statement, and returns its timestamp.
pub async fn change_schema(
    database: &Arc<Database>,
    sql: &str,
    manners: Manners,
) -> Result<u64, Stop> {
    let mut client = Client::connect(database, manners)?;
    client.ask(&[sql]).await?;
    client.timestamp("commit").await?.ok_or(Stop::Wrong("the statement has no timestamp".into()))
}

impl Client {
    pub fn connect(database: &Arc<Database>, manners: Manners) -> Result<Client, Stop> {
        let process_id = database.databases().new_session_id();
        let start = Start { process_id, user: "postgres", is_admin: true, settings: &[] };
        let connection = Connection::new(database.clone(), &start)?;
        Ok(Client { connection, manners, has_serialization_failure: false })
    }

    async fn run(&mut self, call: &Call<'_>) -> Result<Ending, Stop> {
        let (mode, statements) = (call.script.mode, &call.script.statements);
        if let TimestampBound::ReadTimestamp(at) = call.bound {
            let at = timestamp_text(at);
            self.ask(&[&format!("SET spanner.read_only_staleness = 'READ_TIMESTAMP {at}'")])
                .await?;
        }
        let begin = call.script.begin();
        if let Some(begin) = begin {
            self.ask(&[begin]).await?;
        }
        for statement in statements {
            let result = match statement {
                Statement::Savepoint | Statement::RollBackToSavepoint => {
                    self.execute(statement).await
                }
                _ if begin.is_none() => self.execute(statement).await,
                _ => self.execute_guarded(statement).await,
            };
            call.note(result).await?;
        }
        if begin.is_some() && self.ask(&["COMMIT"]).await?.tags != ["COMMIT"] {
            return Err(Stop::Wrong("COMMIT has rolled back without an error".into()));
        }
        let at = self.timestamp(if mode.is_snapshot() { "read" } else { "commit" }).await?;
        let has_failed = begin.is_none() && call.answers.borrow().iter().any(Result::is_err);
        Ok(at.map_or(if has_failed { Ending::Undone } else { Ending::Done }, Ending::At))
    }

    /// An error fails the transaction. A savepoint lets it go on, as psql's `ON_ERROR_ROLLBACK` does.
    async fn execute_guarded(&mut self, statement: &Statement) -> Result<Rows, Stop> {
        self.ask(&["SAVEPOINT guard"]).await?;
        let result = self.execute(statement).await;
        match result {
            Ok(_) => drop(self.ask(&["RELEASE guard"]).await?),
            Err(Stop::Refused(..)) => {
                drop(self.ask(&["ROLLBACK TO guard", "RELEASE guard"]).await?)
            }
            Err(_) => {}
        }
        result
    }

    async fn execute(&mut self, statement: &Statement) -> Result<Rows, Stop> {
        let answer = match statement {
            Statement::Insert(rows) if self.manners.copies => self.copy(rows).await?,
            _ => self.ask(&[&statement.sql(sql::catalog::Dialect::Postgres)]).await?,
        };
        let number = |text: &str| text.parse().expect("O1: a column of numbers holds a number");
        if statement.is_counted() {
            return Ok(vec![vec![answer.tags.concat().rsplit(' ').next().map(number)]]);
        }
        let row = |row: &Vec<Option<String>>| {
            row.iter().map(|text| text.as_deref().map(number)).collect()
        };
        Ok(answer.rows.iter().map(row).collect())
    }

    async fn copy(&mut self, rows: &[(Key, Row)]) -> Result<Transcript, Stop> {
        let (Key(table, ..), _) = rows[0];
        let line = |(key, row): &(Key, Row)| {
            let cells = key
                .with(*row)
                .into_iter()
                .map(|cell| cell.map_or("\\N".into(), |number| number.to_string()));
            Vec::from_iter(cells).join("\t") + "\n"
        };
        let sql = format!("COPY {} ({}) FROM STDIN", table.name(), table.columns().join(", "));
        checked(
            Box::pin(self.connection.ask(&sql, &String::from_iter(rows.iter().map(line)))).await,
        )
    }

    pub async fn close(self) {
        self.connection.close().await;
    }

    /// The first value of a query, or `NULL`.
    pub async fn value(&mut self, query: &str) -> Result<String, Stop> {
        Ok(self
            .ask(&[query])
            .await?
            .rows
            .concat()
            .into_iter()
            .flatten()
            .next()
            .unwrap_or("NULL".into()))
    }

    pub async fn ask(&mut self, statements: &[&str]) -> Result<Transcript, Stop> {
        let answer = if self.manners.is_extended {
            Box::pin(self.connection.ask_extended(statements)).await
        } else {
            Box::pin(self.connection.ask(&statements.join(";"), "")).await
        };
        let state = answer.error.as_ref().map(|report| report.state);
        self.has_serialization_failure |= state == Some(SqlState::SerializationFailure);
        checked(answer)
    }

    /// The timestamp of the last `commit` or `read`.
    async fn timestamp(&mut self, kind: &str) -> Result<Option<u64>, Stop> {
        let shown = self.ask(&[&format!("SHOW spanner.{kind}_timestamp")]).await?;
        let at = shown.rows[0][0]
            .as_deref()
            .map(|text| Value::parse(text, &Type::Timestamp))
            .transpose()?;
        Ok(at.and_then(|at| at.timestamp()).map(|at| at.micros.cast_unsigned()))
    }
}

fn checked(mut answer: Transcript) -> Result<Transcript, Stop> {
    use SqlState as S;
    let Some(report) = answer.error.take() else { return Ok(answer) };
    let refusals: &[Refusal] = match report.state {
        S::UniqueViolation => &[Refusal::Duplicate],
        S::ForeignKeyViolation => &[Refusal::Reference, Refusal::NoParent],
        S::CheckViolation => &[Refusal::Check],
        S::NotNullViolation => &[Refusal::Null],
        S::UndefinedColumn | S::UndefinedObject | S::ObjectNotInPrerequisiteState => {
            &[Refusal::UnknownName]
        }
        S::SerializationFailure | S::DeadlockDetected => return Err(Stop::Aborted(report.message)),
        S::InsufficientResources | S::QueryCanceled => {
            return Err(Stop::Unavailable(report.message));
        }
        S::StatementCompletionUnknown => return Err(Stop::Unknown(report.message)),
        state => return Err(Stop::Wrong(format!("{state}: {}", report.message))),
    };
    Err(Stop::Refused(refusals, report.message))
}
