//! Runs scripts as a Rust program does, and batches as the importer does.

use super::{Call, Stop, number, rows_of, values};
use crate::judge::model::{Key, Row, Rows, Statement, Table, Verb, Write};
use crate::judge::records::{Ending, Mode};
use sql::catalog::Dialect;
use sql::{Mutation, MutationKind, Params, ReadOnlyTransaction, Transaction};

pub async fn run(call: &Call<'_>) -> Result<Ending, Stop> {
    let (database, statements) = (&call.database, &call.script.statements);
    let transaction = match (call.script.mode, &statements[..]) {
        (Mode::Import, [Statement::Upsert(rows)]) => return import(call, rows).await,
        (Mode::Single, [Statement::Mutations(writes)]) => {
            return Ok(Ending::At(database.apply(mutations(writes)).await?.timestamp.micros()));
        }
        (Mode::StrongSnapshot | Mode::PastSnapshot, _) => {
            let snapshot = database.begin_read_only(call.bound).await?;
            for statement in statements {
                call.note(query(&snapshot, statement, call.script.dialect).await).await?;
            }
            return Ok(Ending::At(snapshot.settle().await?.micros()));
        }
        (Mode::RepeatableRead, _) => database.transaction().repeatable_read(),
        _ => database.transaction(),
    };
    let closure = |txn: Transaction| async move {
        call.runs.update(|runs| runs + 1);
        call.answers.take();
        for statement in statements {
            call.note(execute(&txn, statement, call.script.dialect).await).await?;
        }
        Ok::<(), Stop>(())
    };
    Ok(Ending::At(Box::pin(transaction.run(closure)).await?.1.timestamp.micros()))
}

pub async fn query(
    snapshot: &ReadOnlyTransaction,
    statement: &Statement,
    dialect: Dialect,
) -> Result<Rows, Stop> {
    match statement {
        Statement::Read(key) => {
            Ok(found(key, snapshot.read(key.0.name(), &values(key.values())).await?))
        }
        _ => {
            rows_of(statement, snapshot.query(&statement.sql(dialect), &Params::new()).await).await
        }
    }
}

async fn execute(txn: &Transaction, statement: &Statement, dialect: Dialect) -> Result<Rows, Stop> {
    match statement {
        Statement::Read(key) => {
            Ok(found(key, txn.read(key.0.name(), &values(key.values())).await?))
        }
        Statement::Mutations(writes) => {
            Ok(txn.buffer_all(&mutations(writes)).await.map(|()| Rows::new())?)
        }
        _ => {
            rows_of(statement, txn.run_statement(&statement.sql(dialect), &Params::new()).await)
                .await
        }
    }
}

fn found(Key(table, ..): &Key, row: Option<sql::Row>) -> Rows {
    Vec::from_iter(row.map(|row| row[..table.columns().len()].iter().map(number).collect()))
}

pub fn mutations(writes: &[Write]) -> Vec<Mutation> {
    let mutation = |write @ &Write(verb, Key(table, ..), _): &Write| {
        let kind = match verb {
            Verb::Insert => MutationKind::Insert,
            Verb::Update => MutationKind::Update,
            Verb::Upsert => MutationKind::InsertOrUpdate,
            Verb::Delete => MutationKind::Delete,
        };
        let values = values(write.values());
        Mutation::new(kind, table.name(), &table.columns()[..values.len()], values)
    };
    writes.iter().map(mutation).collect()
}

async fn import(call: &Call<'_>, rows: &[(Key, Row)]) -> Result<Ending, Stop> {
    let (Key(table, ..), _) = rows[0];
    let rows = rows.iter().map(|(key, row)| values(key.with(*row))).collect();
    let catalog = call.database.catalog().await;
    // A sorted batch is split after a refusal, and only notes are never refused.
    let is_sorted = table == Table::Notes;
    let table = catalog.table(table.name())?;
    Box::pin(import::write_converted(&call.database, table, rows, is_sorted)).await?;
    Ok(Ending::Done)
}
