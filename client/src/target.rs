//! Runs typed calls. The traits of databases, transactions and sessions all forward to [`Target`].

use crate::api::Rows;
use crate::queries::{Pending, Sql};
use crate::rows::{FromRow, FromValue, Record, ToValue, records};
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use sql::Parsed;
use sql::{Code, Database, Error, Mutation, Params, ReadOnlyTransaction, ResultSet, Row, Session};
use sql::{Transaction, Value};
use std::borrow::Cow;
use std::ops::{self, RangeBounds};
use std::sync::Arc;
use txn::client::TimestampBound;

/// Where a call runs.
pub enum Target<'a> {
    /// In a transaction of its own.
    Database(&'a Database),
    ReadWrite(&'a Transaction),
    ReadOnly(&'a ReadOnlyTransaction),
    Session(&'a mut Session),
}

/// A statement with the values of its parameters.
pub(crate) type Bound<'p> = (Arc<Parsed>, Cow<'p, Params>);

type KeyRange = (ops::Bound<Row>, ops::Bound<Row>);

/// Takes the rows of a call, or refuses them.
type Accept<'a> = Box<dyn Fn(&[Record]) -> Result<(), Error> + Send + Sync + 'a>;

/// The calls that convert rows. They are compiled for each type, so they are short.
impl<'a> Target<'a> {
    pub(crate) fn all<T: FromRow + Send + 'a>(self, sql: Sql<'a>) -> Pending<'a, Vec<T>> {
        self.fetch(sql, usize::MAX, |rows| rows.iter().map(T::from_row).collect())
    }

    pub(crate) fn one<T: FromRow + Send + 'a>(self, sql: Sql<'a>) -> Pending<'a, T> {
        self.fetch(sql, 1, |rows| T::from_row(only(rows)?))
    }

    pub(crate) fn optional<T: FromRow + Send + 'a>(self, sql: Sql<'a>) -> Pending<'a, Option<T>> {
        self.fetch(sql, 1, |rows| rows.first().map(T::from_row).transpose())
    }

    pub(crate) fn scalar<T: FromValue + Send + 'a>(self, sql: Sql<'a>) -> Pending<'a, T> {
        self.fetch(sql, 1, |rows| match only(rows)? {
            row if row.columns().len() == 1 => row.get(0),
            row => {
                let message = format!("the result has {} columns, not one", row.columns().len());
                Err(Error::type_error(message).with_hint("read a tuple with query_one"))
            }
        })
    }

    pub(crate) fn stream<T: FromRow + Send + 'static>(self, sql: Sql<'a>) -> Pending<'a, Rows<T>> {
        Box::pin(async move {
            let statement = self.bind(&sql)?;
            if statement.0.is_dml() {
                // All rows must fit before the change takes effect.
                let rows: Vec<T> = self.all(sql).await?;
                return Ok(stream::iter(rows).map(Ok).boxed());
            }
            let rows = record_stream(self.query(&statement).await?);
            Ok(rows.map(|row| T::from_row(&row?)).boxed())
        })
    }

    pub(crate) fn get<T: FromRow>(self, table: &'a str, key: Row) -> Pending<'a, Option<T>> {
        let record = self.record(table, key);
        Box::pin(async move { record.await?.as_ref().map(T::from_row).transpose() })
    }

    /// Runs a statement that may return `rows_max` rows.
    fn fetch<T: Send + 'a>(
        self,
        sql: Sql<'a>,
        rows_max: usize,
        convert: fn(&[Record]) -> Result<T, Error>,
    ) -> Pending<'a, T> {
        // This future holds no session, so it is quick to prove `Send` for each type.
        let converted = Arc::new(Mutex::new(None));
        let place = converted.clone();
        let accept = move |rows: &[Record]| convert(rows).map(|value| *place.lock() = Some(value));
        let offered = self.offer(sql, rows_max, Box::new(accept));
        Box::pin(async move {
            offered.await?;
            Ok(converted.lock().take().expect("the rows were accepted"))
        })
    }
}

impl<'a> Target<'a> {
    pub(crate) fn exec(self, sql: Sql<'a>) -> Pending<'a, u64> {
        Box::pin(async move {
            let statement = self.bind(&sql)?;
            affected(self.run(&statement).await?).await
        })
    }

    pub(crate) fn mutate(self, mutations: Vec<Mutation>) -> Pending<'a, ()> {
        Box::pin(async move {
            if let Target::Database(database) = self {
                // This checks new keys in the commit, which saves a round trip.
                return database.apply(mutations).await.map(drop);
            }
            let mutations = &mutations;
            self.change(move |txn| async move { txn.buffer_all(mutations).await }).await
        })
    }

    pub(crate) fn delete(self, table: &'a str, keys: Vec<Row>) -> Pending<'a, ()> {
        self.change(move |txn| {
            let keys = keys.clone();
            async move {
                let table = txn.table(table).await?;
                let deletions: Vec<Mutation> =
                    keys.into_iter().map(|key| Mutation::deletion(&table, key)).collect();
                txn.buffer_all(&deletions).await
            }
        })
    }

    pub(crate) fn delete_keys(self, table: &'a str, keys: KeyRange) -> Pending<'a, u64> {
        self.change(move |txn| {
            let keys = keys.clone();
            async move { txn.delete_range(table, keys).await }
        })
    }

    /// Gives a statement's rows to `accept`. A change whose rows are refused has no effect.
    fn offer(self, sql: Sql<'a>, rows_max: usize, accept: Accept<'a>) -> Pending<'a, ()> {
        Box::pin(async move {
            let (statement, accept) = (&self.bind(&sql)?, &accept);
            if !statement.0.is_dml() || matches!(self, Target::ReadOnly(_)) {
                return accept(&collect(self.query(statement).await?, rows_max).await?);
            }
            let changed = self.change(move |txn| async move {
                let before = txn.inner().savepoint();
                let result = txn.run_parsed(&statement.0, &statement.1).await?;
                let accepted = collect(result, rows_max).await.and_then(|rows| accept(&rows));
                accepted.inspect_err(|_| txn.inner().rollback_to(before))
            });
            changed.await
        })
    }

    fn record(self, table: &'a str, key: Row) -> Pending<'a, Option<Record>> {
        Box::pin(async move {
            let (row, table) = match self {
                Target::Database(database) => {
                    let snapshot = database.begin_read_only(TimestampBound::Strong).await?;
                    (snapshot.read(table, &key).await?, snapshot.table(table).await?)
                }
                Target::ReadWrite(txn) => (txn.read(table, &key).await?, txn.table(table).await?),
                Target::ReadOnly(txn) => (txn.read(table, &key).await?, txn.table(table).await?),
                Target::Session(session) => session.read(table, &key).await?,
            };
            Ok(row.map(|row| named(&table, row)))
        })
    }

    fn bind<'p>(&self, sql: &'p Sql<'_>) -> Result<Bound<'p>, Error> {
        sql.bound(|text| match self {
            Target::Database(database) => database.parse(text),
            Target::ReadWrite(txn) => txn.parse(text),
            Target::ReadOnly(txn) => txn.parse(text),
            Target::Session(session) => session.database().parse(text),
        })
    }

    /// Runs a statement if it returns rows and changes nothing.
    async fn query(self, statement: &Bound<'_>) -> Result<ResultSet, Error> {
        let may_run = match self {
            Target::Database(_) => statement.0.only_reads(),
            Target::Session(_) => statement.0.only_reads() || statement.0.shows_variable(),
            // These refuse other statements themselves.
            Target::ReadWrite(_) | Target::ReadOnly(_) => true,
        };
        if may_run { self.run(statement).await } else { Err(no_rows()) }
    }

    async fn run(self, (parsed, params): &Bound<'_>) -> Result<ResultSet, Error> {
        match self {
            Target::Database(_) if parsed.needs_session() => {
                let message = "this statement has no effect without a session";
                let hint = "use transact for a transaction, or a script or a session for settings";
                Err(Error::new(Code::TransactionState, message).with_hint(hint))
            }
            Target::Database(database) => database.new_session().run_parsed(parsed, params).await,
            Target::ReadWrite(txn) => txn.run_parsed(parsed, params).await,
            Target::ReadOnly(txn) => txn.run_parsed(parsed, params).await,
            Target::Session(session) => session.run_parsed(parsed, params).await,
        }
    }

    /// Runs `work` in the open read-write transaction, or in one of its own.
    fn change<T, W, F>(self, work: W) -> Pending<'a, T>
    where
        T: Send + 'static,
        W: Fn(Transaction) -> F + Send + Sync + 'a,
        F: Future<Output = Result<T, Error>> + Send + 'a,
    {
        self.change_boxed(Box::new(move |txn| Box::pin(work(txn))))
    }

    /// Under a bound that names a lifetime, the compiler keeps none of its proofs of `Send`.
    fn change_boxed<T: Send + 'static>(
        self,
        work: Box<dyn Fn(Transaction) -> Pending<'a, T> + Send + Sync + 'a>,
    ) -> Pending<'a, T> {
        match self {
            Target::Database(database) => {
                Box::pin(async move { database.run(work).await.map(|(value, _)| value) })
            }
            Target::ReadWrite(txn) => work(txn.clone()),
            Target::Session(session) => session.change(work),
            Target::ReadOnly(_) => unreachable!("a read-only transaction has no calls that write"),
        }
    }
}

/// Returns the values of a primary key. A key of several columns is a tuple.
pub(crate) fn key_values(key: impl ToValue) -> Row {
    match key.to_value() {
        Value::Struct(parts) => parts.values,
        value => vec![value],
    }
}

/// Returns the values of both bounds.
pub(crate) fn key_range<K: ToValue + Clone>(keys: impl RangeBounds<K>) -> KeyRange {
    (keys.start_bound().cloned().map(key_values), keys.end_bound().cloned().map(key_values))
}

/// Runs a statement to its end, and returns the number of changed rows.
pub(crate) async fn affected(mut result: ResultSet) -> Result<u64, Error> {
    while result.next_batch().await?.is_some() {}
    Ok(result.affected.unwrap_or(0))
}

async fn collect(mut result: ResultSet, rows_max: usize) -> Result<Vec<Record>, Error> {
    if result.columns.is_empty() {
        return Err(no_rows());
    }
    let mut rows = Vec::new();
    while let Some(batch) = result.next_batch().await? {
        rows.extend(batch);
        if rows.len() > rows_max {
            let error = Error::new(Code::OutOfRange, "the result has more than one row");
            return Err(error.with_hint("add LIMIT 1, or call query_all"));
        }
    }
    Ok(records_of(&result, rows))
}

fn record_stream(result: ResultSet) -> Rows<Record> {
    let batches = stream::try_unfold(result, |mut result| async move {
        let batch = result.next_batch().await?;
        Ok::<_, Error>(batch.map(|rows| (records_of(&result, rows), result)))
    });
    batches.map_ok(|rows| stream::iter(rows).map(Ok::<Record, Error>)).try_flatten().boxed()
}

fn records_of(result: &ResultSet, rows: Vec<Row>) -> Vec<Record> {
    records(result.columns.iter().map(|column| &column.name), rows)
}

/// Names the values of a row. Hidden columns come last, so that a tuple reads it like `SELECT *`.
fn named(table: &sql::catalog::Table, row: Row) -> Record {
    let mut cells: Vec<_> = table.columns().iter().zip(row).collect();
    cells.retain(|(column, _)| !column.filling);
    cells.sort_by_key(|(column, _)| column.hidden);
    let (names, values): (Vec<&String>, Row) =
        cells.into_iter().map(|(column, value)| (&column.name, value)).unzip();
    records(names.into_iter(), vec![values]).remove(0)
}

fn no_rows() -> Error {
    Error::new(Code::NotAllowed, "the statement returns no rows")
        .with_hint("add THEN RETURN to a change, or call exec")
}

fn only(rows: &[Record]) -> Result<&Record, Error> {
    rows.first().ok_or_else(|| {
        Error::new(Code::NotFound, "the result has no row").with_hint("call query_optional")
    })
}
