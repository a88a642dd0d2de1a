//! Meridian as a backend, through the Rust API. A store is a database.

use super::Batch;
use super::connection::Answer;
use crate::handle::Handle;
use client::api::{Bind, SessionCalls};
use client::{
    Database, Error, Mutation, MutationKind, Params, Prepared, Record, Session, StatementKind,
};
use command::target::Opened;
use sql::{Row, split};
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

/// Number of rows that one transaction loads.
const TRANSACTION_ROWS: usize = 500;

/// Opens a database, if it exists.
pub async fn existing(opened: &Opened, name: &str) -> Result<Option<Arc<Database>>, Error> {
    let databases = opened.handle().databases().clone();
    if !databases.list().await?.iter().any(|other| other == name) {
        return Ok(None);
    }
    databases.open(name).await.map(Some)
}

/// Creates a database.
pub async fn create(opened: &Opened, name: &str, schema: &str) -> Result<Arc<Database>, Error> {
    let statements: Vec<&str> = split(schema).iter().map(|found| found.sql).collect();
    opened.handle().databases().create(name, &statements).await
}

/// Writes rows as mutations.
pub async fn insert(database: &Database, batches: Vec<Batch>) -> Result<(), Error> {
    let catalog = database.catalog().await;
    for (table, rows) in batches {
        let columns = catalog.table(table)?.columns();
        let given = columns.iter().filter(|column| column.generated.is_none());
        let names: Vec<&str> = given.map(|column| &column.name[..]).collect();
        for rows in rows.chunks(TRANSACTION_ROWS) {
            let mutation =
                |row: &Row| Mutation::new(MutationKind::InsertOrUpdate, table, &names, row.clone());
            let mutations: Vec<Mutation> = rows.iter().map(mutation).collect();
            database.apply(mutations).await?;
        }
    }
    Ok(())
}

/// A session with its prepared statements.
pub struct Connection {
    session: Session,
    prepared: HashMap<&'static str, Prepared>,
}

impl Connection {
    pub(super) fn new(database: &Arc<Database>) -> Connection {
        Connection { session: database.session(), prepared: HashMap::new() }
    }

    pub(super) async fn run(
        &mut self,
        sql: &'static str,
        params: &Params,
    ) -> Result<Answer, Error> {
        let statement = match self.prepared.entry(sql) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let database = self.session.database().clone();
                entry.insert(database.prepare(sql, &[]).await?)
            }
        };
        let bound = statement.bind(params.clone());
        if statement.columns().is_empty() {
            return Ok(Answer { rows: Vec::new(), changed: self.session.exec(bound).await? });
        }
        let records: Vec<Record> = self.session.query_all(bound).await?;
        let rows: Vec<Row> = records.into_iter().map(Record::into_values).collect();
        let is_change = statement.kind() == StatementKind::Change;
        Ok(Answer { changed: if is_change { rows.len() as u64 } else { 0 }, rows })
    }

    pub(super) async fn rollback(&mut self) -> Result<(), Error> {
        if self.session.in_transaction() {
            self.run("ROLLBACK", &Params::new()).await?;
        }
        Ok(())
    }
}
