//! Writes: `Commit` and `BatchWrite`.

use super::caller::Caller;
use super::cascades::Cascades;
use super::read::spans;
use super::selector::check_can_end;
use crate::convert;
use crate::convert::failure::{self, Request};
use crate::gateway::{Gateway, Session};
use crate::session::tags::Tags;
use crate::session::transactions::outcomes::stored_commit;
use crate::session::transactions::{Committed, must_run_again};
use crate::strict;
use bytes::Bytes;
use futures::future::BoxFuture;
use googleapis_tonic_google_spanner_v1::google::spanner::v1 as api;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::commit_request::Transaction as Chosen;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::commit_response::CommitStats;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::mutation::{Delete, Operation, Write};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::Mode;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    BatchWriteRequest, BatchWriteResponse, CommitRequest, CommitResponse,
};
use sql::catalog::Dialect;
use sql::{COMMIT_DELAY_MAX, Error, Mutation, MutationKind, Row, Transaction};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tables::catalog::{Catalog, Table};
use tables::read::Span;
use tables::write::{Cells, Writer};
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
    Sql(Error),
    /// The request is invalid.
    Invalid(Status),
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Refusal {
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
            Refusal::Sql(error) if must_run_again(&error) => failure::aborted(error.message()),
            Refusal::Sql(error) => failure::status(&error, Request::Rows),
            Refusal::Invalid(status) => status,
        }
    }
}

/// Handles `Commit`.
pub(super) async fn commit(
    gateway: &Gateway,
    request: CommitRequest,
    caller: &Caller,
) -> Result<CommitResponse, Status> {
    let session = gateway.session(&request.session).await?;
    if let Some(delay) = &request.max_commit_delay
        && convert::read_duration(delay)? > COMMIT_DELAY_MAX
    {
        return Err(failure::invalid("max_commit_delay must be between 0 and 500 milliseconds"));
    }
    let database = session.database.prefix();
    let tags = Tags::of(request.request_options.as_ref());
    let committed = match &request.transaction {
        Some(Chosen::TransactionId(id)) => match gateway.transactions.committed(database, id) {
            Some(committed) => committed,
            None => commit_open(gateway, &session, id, &request.mutations, &tags, caller).await?,
        },
        Some(Chosen::SingleUseTransaction(options)) => match options.mode {
            Some(Mode::ReadWrite(_)) => {
                // X32: dropping the attempt cancels its commit.
                caller
                    .wait_for(write(
                        &session,
                        &request.mutations,
                        &tags,
                        options.exclude_txn_from_change_streams,
                    ))
                    .await??
            }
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
    tags: &Tags,
    caller: &Caller,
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
    check_can_end(session.database.prefix(), id)?;
    let open = transactions.find_own(&session.database, id)?;
    let mut guard = open.lock().await;
    if let Some(committed) = guard.settled().await? {
        return Ok(committed);
    }
    let unchecked = guard.take_unchecked();
    guard.transaction()?.inner().assume_new_keys();
    loop {
        let transaction = tags.apply(guard.transaction()?);
        let applied = caller
            .wait_for(apply(&transaction, mutations))
            .await
            .ok()
            .filter(|_| !caller.has_left());
        let Some(applied) = applied else {
            return Err(guard.give_up(proto::Error::aborted("its client has left")).await);
        };
        let committed = match applied {
            Ok(count) => {
                let mut commit = Box::pin(guard.commit(count));
                match caller.wait_for(&mut commit).await {
                    Ok(committed) => committed,
                    // A client that returns must learn the outcome, so the commit is not dropped.
                    Err(_) => {
                        futures::future::join(commit, Box::pin(transaction.inner().cancel()))
                            .await
                            .0
                    }
                }
            }
            Err(Refusal::Sql(error)) => Err(guard.give_up(transaction.reported(error).await).await),
            Err(Refusal::Invalid(status)) => {
                // The rows of a deleted range can make a mutation invalid.
                if let Err(abort) = transaction.inner().confirm_reads().await {
                    return Err(guard.give_up(abort).await);
                }
                drop(guard);
                open.rollback().await;
                return Err(status);
            }
        };
        // An attempt that has assumed its inserted keys to be new may have the wrong error. It had
        // read nothing before, so its statement and its mutations are all there is to repeat.
        let may_repeat = committed.is_err() && transaction.inner().has_assumed();
        if !may_repeat || caller.has_left() || !guard.begin_again().await? {
            return committed;
        }
        if let Some(statement) = &unchecked {
            let transaction = tags.apply(guard.transaction()?);
            if let Err(error) = transaction.run_parsed(&statement.parsed, &statement.params).await {
                return Err(guard.give_up(error).await);
            }
        }
    }
}

/// Applies mutations in a transaction of their own. Retries the transaction after a conflict.
async fn write(
    session: &Session,
    mutations: &[api::Mutation],
    tags: &Tags,
    is_excluded: bool,
) -> Result<Committed, Status> {
    let run = session.database.run(|txn| async move {
        txn.inner().assume_new_keys();
        if is_excluded {
            txn.exclude_from_change_streams();
        }
        apply(&tags.apply(&txn), mutations).await
    });
    let (mutations, receipt) = run.await.map_err(Refusal::status)?;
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
    let tags = Tags::of(request.request_options.as_ref());
    tokio::spawn(async move {
        for (position, group) in request.mutation_groups.iter().enumerate() {
            let attempt =
                write(&session, &group.mutations, &tags, request.exclude_txn_from_change_streams);
            let written = tokio::select! {
                biased;
                () = sender.closed() => return,
                written = attempt => written,
            };
            if let Err(status) = &written {
                gateway.log_if_refused(status.code(), status.message());
            }
            let response = BatchWriteResponse {
                indexes: vec![i32::try_from(position).unwrap_or(i32::MAX)],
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

/// Buffers mutations in a transaction, in order, and checks the constraints at their end. Returns
/// the mutation count of the whole transaction. After an error, the transaction must be rolled back.
fn apply<'a>(
    transaction: &'a Transaction,
    mutations: &'a [api::Mutation],
) -> BoxFuture<'a, Result<i64, Refusal>> {
    Box::pin(async move {
        let steps = mutations.iter().map(Step::of).collect::<Result<Vec<Step<'_>>, Status>>()?;
        if !steps.is_empty() {
            // Mutations apply to the rows at the time of the commit.
            transaction.inner().end_optimism().await?;
        }
        let tables: Vec<&str> = steps.iter().map(Step::table).collect();
        let catalog = transaction.catalog_with(&tables).await?;
        let of_indexes = AtomicUsize::new(0);
        let mut batch = Batch {
            transaction,
            catalog: &catalog,
            writer: transaction.writer(&catalog).counting(&of_indexes),
            waiting: Vec::new(),
            cascades: Cascades::default(),
        };
        if transaction.is_strict() {
            batch.writer.check_shared_stamps();
        }
        let mut count = 0;
        for step in steps {
            let table = catalog.table(step.table())?;
            count += match step {
                Step::Write(write, kind) => batch.write(table, write, kind)?,
                Step::Replace(write) => batch.replace(table, write).await?,
                Step::Delete(delete) => batch.delete(table, delete).await?,
            };
        }
        let check = |count| {
            if transaction.is_strict() { sql::strict::check_mutations(count) } else { Ok(()) }
        };
        check(count)?;
        batch.flush().await?;
        batch.writer.finish().await?;
        count += of_indexes.load(Ordering::Relaxed);
        check(count)?;
        Ok(i64::try_from(transaction.mutations() + count).unwrap_or(i64::MAX))
    })
}

/// The operation of a mutation.
enum Step<'m> {
    Write(&'m Write, MutationKind),
    Replace(&'m Write),
    Delete(&'m Delete),
}

impl<'m> Step<'m> {
    fn of(mutation: &'m api::Mutation) -> Result<Step<'m>, Status> {
        match &mutation.operation {
            Some(Operation::Insert(write)) => Ok(Step::Write(write, MutationKind::Insert)),
            Some(Operation::Update(write)) => Ok(Step::Write(write, MutationKind::Update)),
            Some(Operation::InsertOrUpdate(write)) => {
                Ok(Step::Write(write, MutationKind::InsertOrUpdate))
            }
            Some(Operation::Replace(write)) => Ok(Step::Replace(write)),
            Some(Operation::Delete(delete)) => Ok(Step::Delete(delete)),
            Some(Operation::Send(_) | Operation::Ack(_)) => {
                Err(Status::unimplemented("Queues are not supported"))
            }
            None => Err(failure::invalid("A mutation has no operation")),
        }
    }

    fn table(&self) -> &'m str {
        match self {
            Step::Write(write, _) | Step::Replace(write) => &write.table,
            Step::Delete(delete) => &delete.table,
        }
    }
}

/// The mutations of one commit. They share one writer, which checks UNIQUE indexes and foreign keys
/// when it finishes. Each method returns a mutation count without the index entries.
struct Batch<'t> {
    transaction: &'t Transaction,
    catalog: &'t Catalog,
    writer: Writer<'t>,
    /// Mutations that the writer has not seen yet. It reads the rows of similar ones together.
    waiting: Vec<Mutation>,
    cascades: Cascades,
}

impl Batch<'_> {
    async fn flush(&mut self) -> Result<(), Error> {
        self.writer.apply(&std::mem::take(&mut self.waiting)).await
    }

    fn write(
        &mut self,
        table: &Table,
        write: &Write,
        kind: MutationKind,
    ) -> Result<usize, Refusal> {
        let (places, mutations) = self.convert(table, write, kind)?;
        self.waiting.extend(mutations);
        Ok(write.values.len() * cells(table, &places, kind != MutationKind::Update))
    }

    /// Deletes rows and inserts them again. Omitted columns become NULL or get their defaults.
    async fn replace(&mut self, table: &Arc<Table>, write: &Write) -> Result<usize, Refusal> {
        let (places, insertions) = self.convert(table, write, MutationKind::Insert)?;
        let rows: Vec<Row> = insertions.into_iter().map(|insertion| insertion.values).collect();
        self.flush().await?;
        self.writer.delete_and_insert(table, &places, rows).await?;
        Ok(write.values.len() * cells(table, &places, true))
    }

    /// Deletes the rows in a key set.
    async fn delete(&mut self, table: &Arc<Table>, delete: &Delete) -> Result<usize, Refusal> {
        let spans = spans(table, None, delete.key_set.as_ref())?;
        let count = spans.len();
        for span in spans {
            let deletions = match span {
                Span::Row(key) => vec![Mutation::deletion(table, key)],
                range => {
                    // The earlier mutations determine which rows are in the range.
                    self.flush().await?;
                    self.transaction.deletions(table, range).await?
                }
            };
            for deletion in deletions {
                self.cascades.delete(table, &deletion.values)?;
                self.waiting.push(deletion);
            }
        }
        Ok(count)
    }

    /// Returns the positions of a write's columns, and one mutation for each of its rows.
    fn convert(
        &mut self,
        table: &Table,
        write: &Write,
        kind: MutationKind,
    ) -> Result<(Vec<usize>, Vec<Mutation>), Refusal> {
        let places = places(table, write)?;
        if kind != MutationKind::Update {
            self.writer.check_key_inputs(table, &places)?;
        }
        let mut mutations = Vec::with_capacity(write.values.len());
        let is_strict = self.transaction.is_strict();
        if is_strict && kind == MutationKind::InsertOrUpdate {
            strict::check_complete(table, &places)?;
        }
        for (values, sent) in rows(table, &places, write)?.into_iter().zip(&write.values) {
            if is_strict {
                let mut pairs = sent.values.iter().zip(&values);
                pairs.try_for_each(|(sent, value)| strict::check_written(sent, value))?;
            }
            let name = write.table.clone();
            let columns = write.columns.clone();
            let mutation = Mutation { kind, table: name, columns, values };
            self.cascades.write(self.catalog, table, &mutation);
            mutations.push(mutation);
        }
        Ok((places, mutations))
    }
}

/// The count for one row. Cloud Spanner writes computed values in a second mutation, with the key.
fn cells(table: &Table, places: &[usize], is_new: bool) -> usize {
    let Cells { given, computed } = Cells::of(table, places, is_new);
    let columns = table.columns();
    let generates = is_new
        && columns.iter().any(|of| of.generated.is_some() && of.is_stored && !of.serves_index);
    // Beside a generated column, that mutation repeats the given columns that have a default.
    let is_repeated = |at: &&usize| {
        generates && columns[**at].default.is_some() && table.key_places()[**at].is_none()
    };
    let repeated = places.iter().filter(is_repeated).count();
    given + if computed > 0 { computed + repeated + table.key().len() } else { 0 }
}

/// Returns the positions of a write's columns.
fn places(table: &Table, write: &Write) -> Result<Vec<usize>, Refusal> {
    let mut places = Vec::with_capacity(write.columns.len());
    for name in &write.columns {
        let index = table.column(name)?;
        if places.contains(&index) {
            return Err(failure::invalid(format!("Multiple values for column {name}")).into());
        }
        places.push(index);
    }
    Ok(places)
}

/// Converts a write's values to rows, using the column types.
fn rows(table: &Table, places: &[usize], write: &Write) -> Result<Vec<Row>, Status> {
    let row = |row: &prost_types::ListValue| -> Result<Row, Status> {
        if row.values.len() != places.len() {
            return Err(failure::invalid(format!(
                "Mutation for table {} has {} columns and {} values",
                table.name(),
                places.len(),
                row.values.len()
            )));
        }
        let values = row.values.iter().zip(places);
        let value = |(value, index): (&prost_types::Value, &usize)| {
            let column = &table.columns()[*index];
            convert::read_written(
                Dialect::of([column]),
                value,
                &tables::unbounded(&column.data_type),
            )
            .map_err(|status| {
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
    write.values.iter().map(row).collect()
}
