//! Reading rows by key: `Read` and `StreamingRead`.

use super::partitions;
use super::selector::{Chosen, check_directed, choose};
use crate::convert;
use crate::convert::failure::{self, Request};
use crate::data::results::{self, Head, Pages, Resume, Sender};
use crate::gateway::Gateway;
use crate::session::tags::Tags;
use crate::session::transactions::OpenTransaction;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::key_range::{
    EndKeyType, StartKeyType,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    KeyRange, KeySet, ReadRequest, ResultSet, ResultSetMetadata, Transaction,
};
use prost_types::ListValue;
use sql::{Field, Row};
use std::sync::Arc;
use tables::catalog::Table;
use tables::read::{Span, TableRows};
use tonic::Status;

/// Handles `Read`.
pub(super) async fn whole(gateway: &Gateway, request: ReadRequest) -> Result<ResultSet, Status> {
    let Begun { head, mut rows, open, .. } = begin(gateway, request, None).await?;
    let read = results::whole(head, &mut rows).await;
    end_if_failed(&read, open).await;
    read
}

/// Handles `StreamingRead`.
pub(super) async fn stream(
    gateway: &Gateway,
    request: ReadRequest,
    sender: &Sender,
) -> Result<(), Status> {
    let resume = Resume::read(&request.resume_token)?;
    let Begun { head, mut rows, start, open } = begin(gateway, request, resume).await?;
    let read =
        results::stream(sender, gateway.memory(), head, &mut rows, resume, start, None).await;
    end_if_failed(&read, open).await;
    read
}

/// Rolls back a transaction if the request that began it has failed. The client never learns the id
/// of such a transaction, so it cannot roll it back.
async fn end_if_failed<T>(result: &Result<T, Status>, open: Option<Arc<OpenTransaction>>) {
    if let (Err(_), Some(open)) = (result, open) {
        open.rollback().await;
    }
}

/// A read, ready to run.
struct Begun {
    head: Head,
    rows: Rows,
    /// The position before the first row.
    start: Resume,
    /// The transaction that this request began, if any.
    open: Option<Arc<OpenTransaction>>,
}

/// The table, index, columns and keys that a request reads.
struct Wanted {
    table: Arc<Table>,
    index: Option<usize>,
    /// The column positions.
    columns: Vec<usize>,
    spans: Vec<Span>,
}

fn index_name(request: &ReadRequest) -> Option<&str> {
    Some(&request.index[..]).filter(|name| !name.is_empty())
}

impl Wanted {
    fn new(
        (table, index): (Arc<Table>, Option<usize>),
        request: &ReadRequest,
    ) -> Result<Wanted, Status> {
        let status = |error| failure::status(&error, Request::Rows);
        if request.columns.is_empty() {
            return Err(failure::invalid("The request names no columns"));
        }
        let path = index.map_or(table.path(), |index| table.indexes()[index].path());
        let columns = request.columns.iter().map(|name| {
            let position = table.column(name).map_err(status)?;
            if table.columns()[position].is_tokenlist() {
return Err(failure::invalid(format!("Column {name} is a TOKENLIST, which cannot be read")));
}
if !path.covers(position) {
                return Err(Status::not_found(format!(
                    "Reading non-indexed columns using an index is not supported. Consider adding {name} \
                     to the index using a STORING clause."
                )));
            }
            Ok(position)
        });
        let columns = columns.collect::<Result<Vec<usize>, Status>>()?;
        let spans = spans(&table, index, request.key_set.as_ref())?;
        Ok(Wanted { table, index, columns, spans })
    }
}

/// Converts a set of keys and key ranges to spans over a table's primary key or an index.
///
/// # Errors
/// Fails if a value does not match its column, a key has the wrong number of values, or a range has
/// no start or no end.
pub(super) fn spans(
    table: &Table,
    index: Option<usize>,
    keys: Option<&KeySet>,
) -> Result<Vec<Span>, Status> {
    let Some(keys) = keys else { return Ok(Vec::new()) };
    if keys.all {
        return Ok(vec![Span::all()]);
    }
    // A client gives only the indexed columns. In an index that is not UNIQUE, the entry key also
    // contains the remaining primary key columns.
    let index = index.map(|index| &table.indexes()[index]);
    let (path, requested) = match index {
        Some(index) => (index.path(), index.indexed().len()),
        None => (table.path(), table.key().len()),
    };
    let wrong = |found: usize| {
        Status::failed_precondition(format!(
            "Wrong number of key parts for {}. Expected: {requested}. Got: {found}",
            index.map_or(table.name(), |index| index.name())
        ))
    };
    let key = |key: &ListValue| -> Result<Row, Status> {
        if key.values.len() > requested {
            return Err(wrong(key.values.len()));
        }
        let values = key.values.iter().zip(path.parts()).map(|(value, position)| {
            let column = &table.columns()[*position];
            let mut value = convert::read(value, &tables::unbounded(&column.data_type))?;
            if !column.has_nanos {
                value.cut_to_micros();
            }
            Ok(value)
        });
        let values = values.collect::<Result<Row, Status>>();
        values.map_err(|status| Status::failed_precondition(status.message()))
    };
    let single = keys.keys.iter().map(|values| {
        if values.values.len() < requested {
            return Err(wrong(values.values.len()));
        }
        let values = key(values)?;
        Ok(if values.len() == path.parts().len() {
            Span::Row(values)
        } else {
            between(values.clone(), true, values, true)
        })
    });
    let ranges = keys.ranges.iter().map(|KeyRange { start_key_type, end_key_type }| {
        let (start, start_included) = match start_key_type {
            Some(StartKeyType::StartClosed(values)) => (key(values)?, true),
            Some(StartKeyType::StartOpen(values)) => (key(values)?, false),
            None => return Err(failure::invalid("A key range has no start")),
        };
        let (end, end_included) = match end_key_type {
            Some(EndKeyType::EndClosed(values)) => (key(values)?, true),
            Some(EndKeyType::EndOpen(values)) => (key(values)?, false),
            None => return Err(failure::invalid("A key range has no end")),
        };
        Ok(between(start, start_included, end, end_included))
    });
    single.chain(ranges).collect()
}

fn between(start: Row, start_included: bool, end: Row, end_included: bool) -> Span {
    Span::Between { start, start_included, end, end_included }
}

/// The rows of a read.
struct Rows {
    rows: TableRows,
    columns: Vec<usize>,
    /// The number of rows left to return.
    limit: usize,
    /// The read-write transaction that locks the rows. Other requests can use it between pages,
    /// because a client may run other statements before it reads the next page.
    open: Option<Arc<OpenTransaction>>,
}

impl Rows {
    async fn page(&mut self) -> Result<Option<Vec<Row>>, Status> {
        let Some(open) = &self.open else {
            let page = self.rows.next_page().await;
            return page.map_err(|error| failure::status(&error, Request::Rows));
        };
        let mut guard = open.lock().await;
        guard.transaction()?;
        match self.rows.next_page().await {
            Ok(page) => Ok(page),
            Err(error) => Err(guard.failed(error, Request::Rows).await),
        }
    }
}

impl Pages for Rows {
    async fn next(&mut self) -> Result<Option<Vec<Row>>, Status> {
        if self.limit == 0 {
            return Ok(None);
        }
        let Some(mut page) = self.page().await? else { return Ok(None) };
        page.truncate(self.limit);
        self.limit -= page.len();
        let row = |row: Row| self.columns.iter().map(|index| row[*index].clone()).collect();
        let page: Vec<Row> = page.into_iter().map(row).collect();
        if page.iter().flatten().any(|value| *value == sql::Value::PENDING_COMMIT_TIMESTAMP) {
            let message = "A column has the timestamp of the commit, which is not known yet";
            return Err(failure::invalid(message));
        }
        Ok(Some(page))
    }
}

/// Checks a read request, finds or begins its transaction, and prepares the read.
async fn begin(
    gateway: &Gateway,
    request: ReadRequest,
    resume: Option<Resume>,
) -> Result<Begun, Status> {
    let session = gateway.session(&request.session).await?;
    let database = session.database.prefix();
    let partition =
        partitions::check_read(&session, &request)?.unwrap_or_else(proto::KeyRange::all);
    check_directed(request.transaction.as_ref(), request.directed_read_options.as_ref())?;
    let limit = match usize::try_from(request.limit) {
        Ok(0) => usize::MAX,
        Ok(limit) => limit,
        Err(_) => return Err(failure::invalid("The limit must not be negative")),
    };
    let status = |error| failure::status(&error, Request::Rows);
    let chosen = choose(gateway, &session, request.transaction.clone(), resume).await?;
    super::directed::direct(&chosen, request.directed_read_options.as_ref())?;
    match chosen {
        Chosen::ReadOnly(transaction, reply) => {
            let source =
                transaction.source(&request.table, index_name(&request)).await.map_err(status)?;
            let Wanted { table, index, columns, spans } = Wanted::new(source, &request)?;
            let head = head(&table, &columns, reply.map(|reply| *reply));
            let rows = transaction.rows_within(&table, index, &spans, &columns).map_err(status)?;
            let rows = Rows { rows: rows.clipped(&partition), columns, limit, open: None };
            let start = Resume::start(database, transaction.timestamp());
            Ok(Begun { head, rows, start, open: None })
        }
        Chosen::ReadWrite { open, is_new } => {
            let new = is_new.then(|| open.clone());
            let begun = under_locks(&open, is_new, &request, resume).await;
            end_if_failed(&begun, new.clone()).await;
            let (head, rows, columns, start) = begun?;
            let rows = Rows { rows: rows.clipped(&partition), columns, limit, open: Some(open) };
            Ok(Begun { head, rows, start, open: new })
        }
        Chosen::Partitioned { .. } => {
            Err(failure::invalid("A transaction for partitioned DML cannot read rows"))
        }
    }
}

async fn under_locks(
    open: &Arc<OpenTransaction>,
    is_new: bool,
    request: &ReadRequest,
    resume: Option<Resume>,
) -> Result<(Head, TableRows, Vec<usize>, Resume), Status> {
    let mut guard = open.lock().await;
    let transaction = Tags::of(request.request_options.as_ref()).apply(guard.transaction()?);
    let (transaction, start) = results::origin_of(&transaction, open.database.prefix(), resume);
    let source = match transaction.source(&request.table, index_name(request)).await {
        Ok(source) => source,
        Err(error) => return Err(guard.failed(error, Request::Rows).await),
    };
    let Wanted { table, index, columns, spans } = Wanted::new(source, request)?;
    let rows = transaction.columns_within(&table, index, &spans, &columns);
    let rows = rows.map_err(|error| failure::status(&error, Request::Rows))?;
    let reply = is_new.then(|| Transaction { id: open.id.clone(), ..Transaction::default() });
    Ok((head(&table, &columns, reply), rows, columns, start))
}

fn head(table: &Table, columns: &[usize], transaction: Option<Transaction>) -> Head {
    let columns = columns.iter().map(|index| &table.columns()[*index]);
    let columns = columns.map(|column| Field {
        proto: column.proto.clone(),
        declared: column.declared,
        ..Field::new(&column.name, column.data_type)
    });
    let row_type = Some(convert::struct_message(&columns.collect::<Vec<Field>>()));
    let metadata = ResultSetMetadata { row_type, transaction, ..ResultSetMetadata::default() };
    Head { metadata, stats: None }
}
