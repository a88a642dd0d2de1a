//! Writes: `Commit` and `BatchWrite`.

use super::cascades::Cascades;
use super::read::spans;
use crate::convert;
use crate::failure::{self, Request};
use crate::gateway::{Gateway, Session};
use crate::transactions::outcomes::stored_commit;
use crate::transactions::{Committed, must_run_again};
use bytes::Bytes;
use googleapis_tonic_google_spanner_v1::google::spanner::v1 as api;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::commit_request::Transaction as Chosen;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::commit_response::CommitStats;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::mutation::{Delete, Operation, Write};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::Mode;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    BatchWriteRequest, BatchWriteResponse, CommitRequest, CommitResponse,
};
use sql::{COMMIT_DELAY_MAX, Mutation, MutationKind, Row, SqlError, Transaction};
use std::sync::Arc;
use tables::catalog::Table;
use tokio::sync::mpsc;
use tonic::Status;
use txn::client::Retryable;

/// The result stream of `BatchWrite`.
pub(crate) type Receiver =
    tokio_stream::wrappers::ReceiverStream<Result<BatchWriteResponse, Status>>;

/// An error from applying mutations.
#[derive(Debug)]
enum Refusal {
    /// A database error.
    Sql(SqlError),
    /// The request is invalid.
    Invalid(Status),
}

impl From<SqlError> for Refusal {
    fn from(error: SqlError) -> Refusal {
        Refusal::Sql(error)
    }
}

impl From<proto::Error> for Refusal {
    fn from(error: proto::Error) -> Refusal {
        Refusal::Sql(error.into())
    }
}

impl From<Status> for Refusal {
    fn from(status: Status) -> Refusal {
        Refusal::Invalid(status)
    }
}

impl Retryable for Refusal {
    fn is_aborted(&self) -> bool {
        matches!(self, Refusal::Sql(error) if must_run_again(error))
    }
}

impl Refusal {
    fn status(self) -> Status {
        match self {
            Refusal::Sql(error) if must_run_again(&error) => failure::aborted(&error.message),
            Refusal::Sql(error) => failure::status(&error, Request::Rows),
            Refusal::Invalid(status) => status,
        }
    }
}

/// Handles `Commit`.
pub(super) async fn commit(
    gateway: &Gateway,
    request: CommitRequest,
) -> Result<CommitResponse, Status> {
    let session = gateway.session(&request.session).await?;
    if let Some(delay) = &request.max_commit_delay
        && convert::read_duration(delay)? > COMMIT_DELAY_MAX
    {
        return Err(failure::invalid("max_commit_delay must be between 0 and 500 milliseconds"));
    }
    let database = session.database.prefix();
    let committed = match &request.transaction {
        Some(Chosen::TransactionId(id)) => match gateway.transactions.committed(database, id) {
            Some(committed) => committed,
            None => commit_open(gateway, &session, id, &request.mutations).await?,
        },
        Some(Chosen::SingleUseTransaction(options)) => match options.mode {
            Some(Mode::ReadWrite(_)) => write(gateway, &session, &request.mutations).await?,
            _ => return Err(failure::invalid("Only a read-write transaction can be committed")),
        },
        None => return Err(failure::invalid("The request has no transaction")),
    };
    let stats = CommitStats { mutation_count: committed.mutations };
    Ok(CommitResponse {
        commit_timestamp: Some(convert::write_timestamp(committed.timestamp)),
        commit_stats: request.return_commit_stats.then_some(stats),
        ..CommitResponse::default()
    })
}

/// Commits a transaction that the client has begun.
async fn commit_open(
    gateway: &Gateway,
    session: &Session,
    id: &Bytes,
    mutations: &[api::Mutation],
) -> Result<Committed, Status> {
    let transactions = &gateway.transactions;
    if transactions.is_foreign(id) {
        let stored = stored_commit(&gateway.registry, session.database.prefix(), id).await?;
        if let Some(committed) = stored {
            return Ok(committed);
        }
        // This process did not begin the transaction. An earlier attempt may have committed it
        // before the server that ran it stopped. The attempt number in the request's metadata
        // cannot rule this out, because some clients restart the count at 1 after an error. Return
        // UNKNOWN, because after ABORTED the client could run the transaction twice.
        return Err(Status::unknown(
            "The server that began the transaction has restarted, so the outcome of the commit is not \
             known; read the rows to find out",
        ));
    }
    let open = transactions.find(session.database.prefix(), id)?;
    let mut lease = open.turn().await;
    if let Some(committed) = lease.settled().await? {
        return Ok(committed);
    }
    let (database, age) = (&open.database, Some(open.age));
    lease.transaction()?.inner().assume_new_keys();
    loop {
        let transaction = lease.transaction()?.clone();
        let applying = apply(&transaction, mutations);
        let committed = match transactions.free_locks_during(database, age, applying).await {
            Ok(count) => transactions.free_locks_during(database, age, lease.commit(count)).await,
            Err(Refusal::Sql(error)) => Err(lease.give_up(error).await),
            Err(Refusal::Invalid(status)) => {
                drop(lease);
                open.rollback().await;
                return Err(status);
            }
        };
        // The first attempt assumes that the inserted keys are new, so its error may be wrong. The
        // second attempt reads these keys first.
        let may_repeat = committed.is_err() && transaction.inner().has_assumed();
        if !may_repeat || !lease.begin_again().await? {
            return committed;
        }
    }
}

/// Applies mutations in a transaction of their own. Retries the transaction after a conflict.
async fn write(
    gateway: &Gateway,
    session: &Session,
    mutations: &[api::Mutation],
) -> Result<Committed, Status> {
    let run = session.database.run(|txn| async move {
        txn.inner().assume_new_keys();
        apply(&txn, mutations).await
    });
    let written = gateway.transactions.free_locks_during(&session.database, None, run).await;
    let (mutations, receipt) = written.map_err(Refusal::status)?;
    Ok(Committed { timestamp: receipt.timestamp, mutations })
}

/// Handles `BatchWrite`. Each mutation group runs in its own transaction.
pub(super) async fn batch_write(
    gateway: &Gateway,
    request: BatchWriteRequest,
) -> Result<Receiver, Status> {
    let session = gateway.session(&request.session).await?;
    let (sender, receiver) = mpsc::channel(16);
    let gateway = gateway.clone();
    tokio::spawn(async move {
        for (place, group) in request.mutation_groups.iter().enumerate() {
            let written = write(&gateway, &session, &group.mutations).await;
            let response = BatchWriteResponse {
                indexes: vec![i32::try_from(place).unwrap_or(i32::MAX)],
                commit_timestamp: written
                    .as_ref()
                    .ok()
                    .map(|committed| convert::write_timestamp(committed.timestamp)),
                status: Some(written.err().as_ref().map(failure::message).unwrap_or_default()),
            };
            if sender.send(Ok(response)).await.is_err() {
                return; // the client has disconnected
            }
        }
    });
    Ok(Receiver::new(receiver))
}

/// State accumulated while converting a commit's mutations.
#[derive(Default)]
struct Ready {
    /// The converted mutations that the transaction has not buffered yet.
    mutations: Vec<Mutation>,
    cascades: Cascades,
}

impl Ready {
    fn write(&mut self, transaction: &Transaction, table: &Table, mutation: Mutation) {
        self.cascades.write(transaction.catalog(), table, &mutation);
        self.mutations.push(mutation);
    }

    fn delete(&mut self, table: &Table, mutation: Mutation) -> Result<(), Status> {
        self.cascades.delete(table, &mutation.values)?;
        self.mutations.push(mutation);
        Ok(())
    }
}

/// Buffers mutations in a transaction, in order. Returns the mutation count: the number of written
/// cells and index entries, and of deleted keys and ranges.
async fn apply(transaction: &Transaction, mutations: &[api::Mutation]) -> Result<i64, Refusal> {
    let (mut ready, mut count) = (Ready::default(), 0);
    for mutation in mutations {
        let operation = mutation.operation.as_ref();
        let operation = operation.ok_or_else(|| failure::invalid("A mutation has no operation"))?;
        match operation {
            Operation::Insert(write) => {
                count += add(transaction, &mut ready, write, MutationKind::Insert).await?;
            }
            Operation::Update(write) => {
                count += add(transaction, &mut ready, write, MutationKind::Update).await?;
            }
            Operation::InsertOrUpdate(write) => {
                count += add(transaction, &mut ready, write, MutationKind::InsertOrUpdate).await?;
            }
            Operation::Replace(write) => {
                count += replace(transaction, &mut ready, write).await?;
            }
            Operation::Delete(delete) => count += remove(transaction, &mut ready, delete).await?,
            Operation::Send(_) | Operation::Ack(_) => {
                return Err(Status::unimplemented("Queues are not supported").into());
            }
        }
    }
    transaction.buffer_all(&ready.mutations).await?;
    Ok(count)
}

async fn find(transaction: &Transaction, name: &str) -> Result<Arc<Table>, Refusal> {
    Ok(transaction.table(name).await?)
}

/// Adds a write's rows to `ready`. Returns their mutation count.
async fn add(
    transaction: &Transaction,
    ready: &mut Ready,
    write: &Write,
    kind: MutationKind,
) -> Result<i64, Refusal> {
    let table = find(transaction, &write.table).await?;
    for row in rows(&table, write)? {
        let (name, columns) = (write.table.clone(), write.columns.clone());
        ready.write(transaction, &table, Mutation { kind, table: name, columns, values: row });
    }
    let entries = table.indexes().len();
    Ok(i64::try_from(write.values.len() * (write.columns.len() + entries)).unwrap_or(i64::MAX))
}

/// Converts a write's values to rows, using the column types.
fn rows(table: &Table, write: &Write) -> Result<Vec<Row>, Refusal> {
    let places = write.columns.iter().map(|name| table.column(name));
    let places = places.collect::<Result<Vec<usize>, SqlError>>()?;
    let row = |row: &prost_types::ListValue| -> Result<Row, Status> {
        if row.values.len() != places.len() {
            return Err(failure::invalid(format!(
                "Mutation for table {} has {} columns and {} values",
                table.name(),
                places.len(),
                row.values.len()
            )));
        }
        let values = row.values.iter().zip(&places);
        let value = |(value, place): (&prost_types::Value, &usize)| {
            let column = &table.columns()[*place];
            convert::read_written(value, &tables::unbounded(&column.data_type)).map_err(|status| {
                Status::failed_precondition(format!(
                    "Invalid value for column {} in table {}: {}",
                    column.name,
                    table.name(),
                    status.message()
                ))
            })
        };
        values.map(value).collect()
    };
    Ok(write.values.iter().map(row).collect::<Result<Vec<Row>, Status>>()?)
}

/// Replaces rows by deleting each one and inserting it again. Omitted columns become NULL or get
/// their defaults.
async fn replace(
    transaction: &Transaction,
    ready: &mut Ready,
    write: &Write,
) -> Result<i64, Refusal> {
    let table = find(transaction, &write.table).await?;
    for row in rows(&table, write)? {
        let mut key = Vec::with_capacity(table.key().len());
        for part in table.key() {
            let column = &table.columns()[part.column].name;
            let place = write.columns.iter().position(|name| name.eq_ignore_ascii_case(column));
            key.push(place.map_or(sql::Value::Null, |place| row[place].clone()));
        }
        ready.mutations.push(Mutation::deletion(&table, key));
        let (name, columns) = (write.table.clone(), write.columns.clone());
        let insertion = Mutation { kind: MutationKind::Insert, table: name, columns, values: row };
        ready.write(transaction, &table, insertion);
    }
    let cells = write.values.len() * (write.columns.len() + table.indexes().len());
    Ok(i64::try_from(cells).unwrap_or(i64::MAX))
}

/// Deletes the rows in a key set.
async fn remove(
    transaction: &Transaction,
    ready: &mut Ready,
    delete: &Delete,
) -> Result<i64, Refusal> {
    let table = find(transaction, &delete.table).await?;
    let spans = spans(&table, None, delete.key_set.as_ref())?;
    let mut count = 0;
    for span in spans {
        if let tables::read::Span::Row(key) = span {
            ready.delete(&table, Mutation::deletion(&table, key))?;
            count += 1;
            continue;
        }
        // Buffer the earlier mutations first, because they determine which rows are in the range.
        transaction.buffer_all(&std::mem::take(&mut ready.mutations)).await?;
        for deletion in transaction.deletions(&table, span).await? {
            ready.delete(&table, deletion)?;
        }
        count += 1;
    }
    Ok(count)
}
