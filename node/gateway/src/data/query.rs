//! SQL statements: `ExecuteSql`, `ExecuteStreamingSql` and `ExecuteBatchDml`.

use super::caller::{Caller, has_left};
use super::changes;
use super::partitions;
use super::plan;
use super::selector::{Chosen, check_directed, choose};
use crate::convert;
use crate::convert::failure::{self, Request};
use crate::convert::protos;
use crate::convert::structs;
use crate::data::results::{self, Head, Pages, Resume, Sender, changed, row_type, weight};
use crate::gateway::{Gateway, Session};
use crate::session::answers::{Answer, Change, Changed};
use crate::session::tags::Tags;
use crate::session::transactions::{OpenTransaction, TransactionGuard, Unchecked};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::execute_sql_request::QueryMode;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::result_set_stats::RowCount;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    ExecuteBatchDmlRequest, ExecuteBatchDmlResponse, ExecuteSqlRequest, PartialResultSet,
    ResultSet, ResultSetMetadata, StructType, Transaction, Type, execute_batch_dml_request,
};
use prost::Message;
use prost_types::Struct;
use sql::{Command, Error, Field, Params, Row, StatementKind};
use sql::{Parsed, Share, example_value, leave_connection};
use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Instant;
use tonic::{Code, Status};

/// How many bytes a query in a read-write transaction reads ahead before sending any rows. This
/// lets the client run its next statement while it is still receiving those rows.
const BYTES_AT_ONCE: usize = 16 << 20;

/// How many statements of a batch share a round trip for their keys.
const STATEMENTS_AT_ONCE: usize = 256;

/// A statement, ready to run.
struct Statement {
    parsed: Arc<Parsed>,
    params: Params,
    undeclared: Option<StructType>,
    /// See [`protos::selected`].
    protos: Vec<(usize, Type)>,
    mode: QueryMode,
    change: Change,
    tags: Tags,
    caller: Caller,
    /// Whether the client has said that only the commit follows.
    is_last: bool,
}

/// The destination of a result: a stream of messages, or a single message.
enum Output<'s> {
    Stream(&'s Sender, Option<Resume>, Share),
    Whole(&'s mut Option<ResultSet>),
}

/// Handles `ExecuteSql`.
pub(super) async fn whole(
    gateway: &Gateway,
    request: ExecuteSqlRequest,
    call: Option<String>,
    caller: Caller,
) -> Result<ResultSet, Status> {
    let mut result = None;
    run(gateway, request, call, caller, Output::Whole(&mut result)).await?;
    result.ok_or_else(|| Status::internal("The statement has no result"))
}

/// Handles `ExecuteStreamingSql`.
pub(super) async fn stream(
    gateway: &Gateway,
    request: ExecuteSqlRequest,
    call: Option<String>,
    sender: &Sender,
) -> Result<(), Status> {
    let resume = if changes::is_token(&request.resume_token) {
        None
    } else {
        Resume::read(&request.resume_token)?
    };
    let output = Output::Stream(sender, resume, gateway.memory());
    run(gateway, request, call, Caller::Stream(sender.clone()), output).await
}

async fn run(
    gateway: &Gateway,
    request: ExecuteSqlRequest,
    call: Option<String>,
    caller: Caller,
    output: Output<'_>,
) -> Result<(), Status> {
    let session = gateway.session(&request.session).await?;
    let partition = partitions::check_query(&session, &request)?;
    check_directed(request.transaction.as_ref(), request.directed_read_options.as_ref())?;
    let mut statement = Statement::read(&session, &request, call, caller, output.resume()).await?;
    if let Some(call) = statement
        .parsed
        .stream_call()
        .map_err(|error| failure::of_statement(&error, &request.sql))?
    {
        let Output::Stream(sender, ..) = output else { return Err(changes::misused()) };
        if statement.mode != QueryMode::Normal {
            return Err(Status::unimplemented(
                "A change stream query supports only the mode NORMAL",
            ));
        }
        return Box::pin(changes::read(&session, &request, call, &statement.params, sender)).await;
    }
    if changes::is_token(&request.resume_token) {
        return Err(failure::invalid("The resume token is invalid"));
    }
    if partition.is_some() || statement.mode != QueryMode::Normal {
        leave_connection().await; // these are planned again
    }
    if partition.is_some() {
        statement.parsed = Arc::new(statement.parsed.with(|run| run.restrict(partition)));
    }
    if statement.mode == QueryMode::Plan {
        let chosen = choose(gateway, &session, request.transaction, None).await?;
        let result = plan::describe(&session, &chosen, &statement.parsed, &statement.params).await;
        return output.send(statement.finish(result, &chosen).await?).await;
    }
    let chosen = choose(gateway, &session, request.transaction, output.resume()).await?;
    super::directed::direct(&chosen, request.directed_read_options.as_ref())?;
    match chosen {
        Chosen::ReadOnly(transaction, reply) => {
            let parsed = &*statement.parsed;
            let params = &statement.params;
            let transaction = transaction.with_request_tag(statement.tags.request.as_deref());
            let lines = match statement.mode {
                QueryMode::WithPlanAndStats if !parsed.is_dml() => {
                    Some(plan::lines(&transaction, parsed, params).await?)
                }
                _ => None,
            };
            let started = Instant::now();
            let result = statement.caller.wait_for(transaction.run_parsed(parsed, params)).await?;
            let mut result = result.map_err(|error| read_only(&error, parsed))?;
            let head = statement.head(&result, reply.map(|reply| *reply));
            let start = Resume::start(session.database.prefix(), transaction.timestamp());
            let stats =
                statement.wants_stats().then(|| plan::Profile::new(started, lines, &result));
            output.rows(&statement.caller, head, &mut Plain(&mut result), start, stats).await
        }
        Chosen::ReadWrite { open, is_new } => {
            let done = in_transaction(&open, is_new, &statement, output).await;
            // Roll the transaction back if the client cannot do so. After `ABORTED`, the client
            // begins another transaction. And if the request that begins a transaction fails, the
            // client never learns its id.
            if done.as_ref().is_err_and(|status| is_new || status.code() == Code::Aborted) {
                open.rollback().await;
            }
            done
        }
        Chosen::Partitioned { is_excluded } => {
            leave_connection().await;
            output.send(partitioned(&session, &statement, is_excluded).await?).await
        }
    }
}

/// Parses a query and its parameters.
pub(super) async fn prepare(
    session: &Session,
    sql: &str,
    values: Option<&Struct>,
    declared: &BTreeMap<String, Type>,
) -> Result<(Arc<Parsed>, Params), Status> {
    let statement =
        Statement::prepare(session, sql, values, declared, false, Caller::of_handler().0).await?;
    Ok((statement.parsed, statement.params))
}

/// Converts a statement error in a read-only transaction.
fn read_only(error: &Error, parsed: &Parsed) -> Status {
    if parsed.is_dml() {
        return failure::invalid(
            "DML statements can only be performed in a read-write or partitioned-dml transaction",
        );
    }
    failure::of_statement(error, parsed.text())
}

impl Statement {
    async fn read(
        session: &Session,
        request: &ExecuteSqlRequest,
        call: Option<String>,
        caller: Caller,
        resume: Option<Resume>,
    ) -> Result<Statement, Status> {
        let mode = QueryMode::try_from(request.query_mode)
            .map_err(|_| failure::invalid("The query mode does not exist"))?;
        let digest = digest([(&request.sql[..], request.params.as_ref())]);
        // Some clients give a request a new number when they resume its stream.
        let number = resume.map_or(request.seqno, |resume| resume.origin().cast_signed());
        let ExecuteSqlRequest { sql, params, param_types, .. } = request;
        let is_plan = mode == QueryMode::Plan;
        let mut statement =
            Statement::prepare(session, sql, params.as_ref(), param_types, is_plan, caller).await?;
        if mode == QueryMode::Profile {
            statement.parsed = Arc::new(statement.parsed.with(|run| run.is_profiled = true));
        }
        if resume.is_some() {
            let (_, estimates) = results::split_token(&request.resume_token);
            statement.parsed =
                Arc::new(statement.parsed.with(|run| run.estimates = Some(estimates[..].into())));
        }
        let tags = Tags::of_statements(request.request_options.as_ref())?;
        statement.parsed = tags.equipped(statement.parsed);
        Ok(Statement {
            mode,
            change: Change::new(number, digest, call),
            tags,
            is_last: request.last_statement,
            ..statement
        })
    }

    /// Prepares a statement, and parses its parameters. If `is_plan` is true, the statement is only
    /// planned, and parameters without values get placeholders.
    async fn prepare(
        session: &Session,
        sql: &str,
        values: Option<&prost_types::Struct>,
        declared: &BTreeMap<String, Type>,
        is_plan: bool,
        caller: Caller,
    ) -> Result<Statement, Status> {
        let invalid = |error: Error| failure::of_statement(&error, sql);
        let mut parsed = session.database.parse_for_server(sql).await.map_err(invalid)?;
        let mut is_declared = true;
        for name in values.iter().flat_map(|values| values.fields.keys()) {
            let of = declared.get(name).map(convert::read_type).transpose()?;
            is_declared &= of.flatten().is_some();
        }
        let types = structs::declared_types(declared)?;
        let mut known = BTreeMap::new();
        let mut undeclared = None;
        if (!is_declared || is_plan) && parsed.has_parameters() {
            known = session.database.infer_parameters(&parsed, &types).await;
            let types =
                known.iter().map(|(name, of)| Field::new(name, of.unwrap_or(sql::Type::Int64)));
            undeclared = Some(convert::struct_message(&types.collect::<Vec<Field>>()));
        }
        let mut params =
            structs::read_params(session.database.dialect(), values, declared, &known)?;
        if session.database.is_strict() {
            for (name, sent) in values.iter().flat_map(|values| &values.fields) {
                let check = |value| crate::strict::check_sent(sent, value).map_err(invalid);
                params.get(&name.to_lowercase()).map_or(Ok(()), check)?;
            }
        }
        if is_plan {
            known.retain(|name, _| !params.contains_key(name));
            for (name, of) in &known {
                params.insert(name.clone(), example_value(of.unwrap_or(sql::Type::Int64)));
            }
            parsed = Arc::new(parsed.with(|run| run.examples = known.into_keys().collect()));
        }
        let protos = protos::selected(&parsed, declared);
        let parsed = parsed.typed(&types, &params);
        session.database.leave_unless_short(&parsed, &params).await;
        let mode = QueryMode::Normal;
        let change = Change::default();
        let tags = Tags::default();
        Ok(Statement {
            parsed,
            params,
            undeclared,
            protos,
            mode,
            change,
            tags,
            caller,
            is_last: false,
        })
    }

    fn head(&self, result: &sql::ResultSet, transaction: Option<Transaction>) -> Head {
        let mut columns = row_type(result);
        for (index, of) in &self.protos {
            if let Some(column) = columns.fields.get_mut(*index) {
                column.r#type = Some(of.clone());
            }
        }
        let metadata = ResultSetMetadata {
            row_type: Some(columns),
            transaction,
            undeclared_parameters: self.undeclared.clone(),
        };
        Head { metadata, stats: None }
    }

    fn wants_stats(&self) -> bool {
        !matches!(self.mode, QueryMode::Normal | QueryMode::Plan)
    }

    fn wants_plan(&self) -> bool {
        matches!(self.mode, QueryMode::Profile | QueryMode::WithPlanAndStats)
    }

    /// Completes the result of a statement that was only planned, by adding the transaction to its
    /// metadata.
    async fn finish(
        &self,
        described: Result<ResultSet, Status>,
        chosen: &Chosen,
    ) -> Result<ResultSet, Status> {
        let transaction = match chosen {
            Chosen::ReadOnly(_, reply) => reply.as_deref().cloned(),
            Chosen::ReadWrite { open, is_new: true } => {
                if described.is_err() {
                    open.rollback().await;
                }
                Some(Transaction { id: open.id.clone(), ..Transaction::default() })
            }
            _ => None,
        };
        let mut result = described?;
        let metadata = result.metadata.get_or_insert_default();
        metadata.transaction = transaction;
        metadata.undeclared_parameters = self.undeclared.clone();
        Ok(result)
    }
}

impl Output<'_> {
    /// The position at which the client resumes a stream.
    fn resume(&self) -> Option<Resume> {
        match self {
            Output::Stream(_, resume, _) => *resume,
            Output::Whole(_) => None,
        }
    }

    /// Sends a complete result.
    async fn send(self, result: ResultSet) -> Result<(), Status> {
        match self {
            Output::Whole(to) => {
                *to = Some(result);
                Ok(())
            }
            Output::Stream(sender, ..) => {
                let values = result.rows.into_iter().flat_map(|row| row.values).collect();
                let message = PartialResultSet {
                    metadata: result.metadata,
                    values,
                    stats: result.stats,
                    last: true,
                    ..PartialResultSet::default()
                };
                let _ = sender.send(Ok(message)).await; // fails if the client has disconnected
                Ok(())
            }
        }
    }

    /// Sends rows as they are read.
    async fn rows(
        self,
        caller: &Caller,
        head: Head,
        rows: &mut impl Pages,
        start: Resume,
        profile: Option<plan::Profile>,
    ) -> Result<(), Status> {
        match self {
            Output::Whole(to) => {
                let mut result = caller.wait_for(results::whole(head, rows)).await??;
                if let Some(profile) = profile {
                    result.stats = Some(profile.stats(result.rows.len() as u64));
                }
                *to = Some(result);
                Ok(())
            }
            Output::Stream(sender, resume, memory) => {
                results::stream(sender, memory, head, rows, resume, start, profile).await
            }
        }
    }
}

/// The rows of a query that takes no locks.
struct Plain<'r>(&'r mut sql::ResultSet);

impl Pages for Plain<'_> {
    async fn next(&mut self) -> Result<Option<Vec<Row>>, Status> {
        self.0.next_batch().await.map_err(|error| failure::status(&error, Request::Sql))
    }

    fn estimates(&self) -> &[u8] {
        self.0.estimates.as_deref().unwrap_or_default()
    }
}

/// The rows of a query in a read-write transaction: first the rows that were read ahead, then the
/// remaining pages.
struct Locked<'q> {
    open: &'q Arc<OpenTransaction>,
    ready: Vec<Row>,
    /// The rest of the result. Other requests can use the transaction between pages.
    rest: Option<sql::ResultSet>,
    estimates: Option<Arc<[u8]>>,
}

impl Pages for Locked<'_> {
    fn estimates(&self) -> &[u8] {
        self.estimates.as_deref().unwrap_or_default()
    }

    async fn next(&mut self) -> Result<Option<Vec<Row>>, Status> {
        if !self.ready.is_empty() {
            return Ok(Some(std::mem::take(&mut self.ready)));
        }
        let Some(result) = &mut self.rest else { return Ok(None) };
        let mut guard = self.open.lock().await;
        guard.transaction()?;
        next_page(&mut guard, result).await
    }
}

/// Reads the next page of a locking query.
async fn next_page(
    guard: &mut TransactionGuard,
    result: &mut sql::ResultSet,
) -> Result<Option<Vec<Row>>, Status> {
    match result.next_batch().await {
        Ok(page) => Ok(page),
        Err(error) => Err(guard.failed(error, Request::Sql).await),
    }
}

/// The first rows of a query, which are read before any row is sent.
#[derive(Default)]
struct First {
    rows: Vec<Row>,
    /// Whether `rows` is the entire result.
    is_all: bool,
}

async fn first_rows(
    guard: &mut TransactionGuard,
    result: &mut sql::ResultSet,
    caller: &Caller,
) -> Result<First, Status> {
    let mut first = First::default();
    let mut bytes = 0;
    while bytes < BYTES_AT_ONCE && !first.is_all {
        match caller.wait_for(next_page(guard, result)).await?? {
            Some(page) => {
                bytes += page.iter().map(weight).sum::<usize>();
                first.rows.extend(page);
            }
            None => first.is_all = true,
        }
    }
    Ok(first)
}

/// Runs a statement in a read-write transaction, and sends its result.
async fn in_transaction(
    open: &Arc<OpenTransaction>,
    is_new: bool,
    statement: &Statement,
    output: Output<'_>,
) -> Result<(), Status> {
    let mut guard = open.lock().await;
    let reply = is_new.then(|| Transaction { id: open.id.clone(), ..Transaction::default() });
    if statement.parsed.kind() == StatementKind::Query {
        return query(open, guard, reply, statement, output).await;
    }
    let earlier = guard.look_up(&statement.change, output.resume().is_some()).await?;
    let answer = match earlier {
        Some(answer) => answer,
        None => {
            let is_whole = matches!(output, Output::Whole(_));
            let answer = loop {
                let reply = reply.clone();
                match single_change(&mut guard, statement, reply, is_whole).await {
                    Ok(changed) => break Answer::One(Arc::new(changed)),
                    Err(_) if is_new && guard.repeat_first().await? => {}
                    Err(status) => break Answer::Failed(status),
                }
            };
            guard.remember(statement.change.clone(), answer.clone());
            answer
        }
    };
    drop(guard);
    let start = Resume::start_from(open.database.prefix(), statement.change.number.cast_unsigned());
    match answer {
        Answer::One(one) => {
            output.rows(&statement.caller, one.head.clone(), &mut one.pages(), start, None).await
        }
        Answer::Failed(status) => Err(status),
        Answer::Batch(_) => Err(other_call()),
    }
}

/// Like [`change`]. If a plain insert is the first and the last statement, the commit checks its
/// keys, which saves a round trip (decision 0023).
async fn single_change(
    guard: &mut TransactionGuard,
    statement: &Statement,
    reply: Option<Transaction>,
    is_whole: bool,
) -> Result<Changed, Status> {
    let Statement { parsed, params, tags, .. } = statement;
    let txn = guard.transaction()?.inner().clone();
    if statement.is_last && parsed.is_plain_insert() {
        txn.assume_new_keys();
    }
    let changed = change(guard, statement, tags, reply.clone(), is_whole).await;
    if !txn.assumes_new_keys() {
        return changed;
    }
    if changed.is_ok() {
        guard.leave_unchecked(Unchecked { parsed: parsed.clone(), params: params.clone() });
        return changed;
    }
    // An attempt that reads its keys may find another error first.
    txn.rollback().await;
    if guard.begin_again().await? {
        change(guard, statement, tags, reply, is_whole).await
    } else {
        changed
    }
}

/// The error for a sequence number that both a batch and a single statement have.
fn other_call() -> Status {
    failure::invalid("The sequence number was already used by a different request")
}

/// Runs a query in a read-write transaction. `reply` describes the transaction if the request has
/// begun it.
async fn query(
    open: &Arc<OpenTransaction>,
    mut guard: TransactionGuard,
    reply: Option<Transaction>,
    statement: &Statement,
    output: Output<'_>,
) -> Result<(), Status> {
    let started = Instant::now();
    let database = open.database.prefix();
    let (result, first, start) = loop {
        let transaction = statement.tags.apply(guard.transaction()?);
        let (transaction, start) = results::origin_of(&transaction, database, output.resume());
        let running = transaction.run_parsed(&statement.parsed, &statement.params);
        let caller = &statement.caller;
        let status = match caller.wait_for(running).await? {
            Ok(mut result) => match first_rows(&mut guard, &mut result, caller).await {
                Ok(first) => break (result, first, start),
                Err(status) => status,
            },
            Err(error) => guard.failed_statement(error, statement.parsed.text()).await,
        };
        if reply.is_none() || !guard.repeat_first().await? {
            return Err(status);
        }
    };
    drop(guard);
    let head = statement.head(&result, reply);
    let lines = statement.wants_plan().then(|| vec!["Statement under locks".to_owned()]);
    let profile = statement.wants_stats().then(|| plan::Profile::new(started, lines, &result));
    let estimates = result.estimates.clone();
    let rest = (!first.is_all).then_some(result);
    let mut rows = Locked { open, ready: first.rows, rest, estimates };
    output.rows(&statement.caller, head, &mut rows, start, profile).await
}

fn exact(count: u64) -> googleapis_tonic_google_spanner_v1::google::spanner::v1::ResultSetStats {
    changed(RowCount::RowCountExact(i64::try_from(count).unwrap_or(i64::MAX)))
}

/// Runs an `UPDATE` or `DELETE` with one transaction per key range.
async fn partitioned(
    session: &Session,
    statement: &Statement,
    is_excluded: bool,
) -> Result<ResultSet, Status> {
    let Statement { parsed, params, .. } = statement;
    if parsed.kind() != StatementKind::RowChange {
        let message = "Partitioned DML accepts only UPDATE and DELETE, without THEN RETURN";
        return Err(failure::invalid(message));
    }
    let run = session.database.run_partitioned_as(parsed, params, is_excluded);
    let ran = statement.caller.wait_for(run).await?;
    let count = ran.map_err(|error| failure::of_statement(&error, parsed.text()))?;
    let count = RowCount::RowCountLowerBound(i64::try_from(count).unwrap_or(i64::MAX));
    let row_type = Some(StructType::default());
    let metadata = Some(ResultSetMetadata { row_type, ..ResultSetMetadata::default() });
    Ok(ResultSet { metadata, stats: Some(changed(count)), ..ResultSet::default() })
}

/// Handles `ExecuteBatchDml`. The statements run in order until one fails.
pub(super) async fn batch(
    gateway: &Gateway,
    request: ExecuteBatchDmlRequest,
    call: Option<String>,
    caller: &Caller,
) -> Result<ExecuteBatchDmlResponse, Status> {
    let session = gateway.session(&request.session).await?;
    if request.statements.is_empty() {
        return Err(failure::invalid("A batch needs at least one statement"));
    }
    let tags = Tags::of_statements(request.request_options.as_ref())?;
    let statements = request.statements.iter();
    let digest = digest(statements.map(|one| (&one.sql[..], one.params.as_ref())));
    let repeated = Change::new(request.seqno, digest, call);
    let chosen = choose(gateway, &session, request.transaction, None).await?;
    let Chosen::ReadWrite { open, is_new } = chosen else {
        return Err(failure::invalid("A batch of changes needs a read-write transaction"));
    };
    let mut guard = open.lock().await;
    match guard.look_up(&repeated, false).await? {
        Some(Answer::Batch(answer)) => return Ok(answer),
        Some(Answer::One(_) | Answer::Failed(_)) => return Err(other_call()),
        None => {}
    }
    let mut response = loop {
        match changes(&session, &mut guard, &request.statements, &tags, caller).await {
            Ok(response) => break response,
            Err(status) if is_new && has_left(&status) => {
                drop(guard);
                open.rollback().await; // the client never learns the transaction id
                return Err(status);
            }
            Err(status) => {
                if !is_new || !guard.repeat_first().await? {
                    return Err(status);
                }
            }
        }
    };
    if let Some(status) = &response.status {
        gateway.log_if_refused(status.code.into(), &status.message);
    }
    if is_new {
        let Some(first) = response.result_sets.first_mut() else {
            drop(guard);
            open.rollback().await; // the client never learns the transaction id
            return Ok(response);
        };
        let id = open.id.clone();
        let metadata = first.metadata.get_or_insert_default();
        metadata.transaction = Some(Transaction { id, ..Transaction::default() });
    }
    guard.remember(repeated, Answer::Batch(response.clone()));
    Ok(response)
}

/// Runs the statements of a batch until one fails.
///
/// # Errors
/// `ABORTED` if the whole transaction must be retried. `CANCELLED` if the client has left; the whole
/// batch is then undone, because the client may repeat it. All other errors are reported inside the
/// response.
async fn changes(
    session: &Session,
    guard: &mut TransactionGuard,
    statements: &[execute_batch_dml_request::Statement],
    tags: &Tags,
    caller: &Caller,
) -> Result<ExecuteBatchDmlResponse, Status> {
    let transaction = guard.transaction()?.inner().clone();
    let before = transaction.savepoint();
    let mut response = ExecuteBatchDmlResponse::default();
    let mut failed = None;
    let mut ready = VecDeque::new();
    for index in 0..statements.len() {
        let done = async {
            if ready.is_empty() {
                ready = prepare_ahead(session, guard, &statements[index..], caller).await?;
            }
            let mut statement =
                ready.pop_front().expect("the first statement is prepared or fails");
            statement.parsed = tags.equipped(statement.parsed);
            let one = change(guard, &statement, tags, None, true).await?;
            results::whole(one.head.clone(), &mut one.pages()).await
        };
        match done.await {
            Ok(mut result) => {
                if index > 0 {
                    result.metadata = None;
                }
                response.result_sets.push(result);
            }
            Err(status) if status.code() == Code::Aborted => return Err(status),
            Err(status) if has_left(&status) => {
                transaction.rollback_to(before);
                return Err(status);
            }
            Err(status) => {
                failed = Some(of_batch(session, index, &statements[index].sql, status));
                break;
            }
        }
    }
    response.status = Some(failed.as_ref().map(failure::message).unwrap_or_default());
    Ok(response)
}

/// Adds Cloud Spanner's words to the error of a statement, unless the statement is DML.
fn of_batch(session: &Session, index: usize, sql: &str, status: Status) -> Status {
    let is_dml = session.database.parse(sql).is_ok_and(|parsed| parsed.is_dml());
    if is_dml || status.code() != Code::InvalidArgument {
        return status;
    }
    failure::invalid(format!("Statement {index} is not valid DML. {}", status.message()))
}

/// Prepares the next statements of a batch, up to an invalid one, and reads their keys together.
async fn prepare_ahead(
    session: &Session,
    guard: &TransactionGuard,
    statements: &[execute_batch_dml_request::Statement],
    caller: &Caller,
) -> Result<VecDeque<Statement>, Status> {
    let mut ready = VecDeque::new();
    for one in statements.iter().take(STATEMENTS_AT_ONCE) {
        let values = one.params.as_ref();
        match Statement::prepare(session, &one.sql, values, &one.param_types, false, caller.clone())
            .await
        {
            Ok(statement) => ready.push_back(statement),
            Err(status) if ready.is_empty() => return Err(status),
            Err(_) => break,
        }
    }
    if ready.len() > 1 {
        let all: Vec<_> = ready.iter().map(|one| (&*one.parsed, &one.params)).collect();
        caller.wait_for(guard.transaction()?.read_ahead(&all)).await?;
    }
    Ok(ready)
}

/// Runs a statement that must be DML. `reply` describes the transaction if the request has begun
/// it. If the result must fit into one message (`is_whole`) and does not, the statement is undone.
async fn change(
    guard: &mut TransactionGuard,
    statement: &Statement,
    tags: &Tags,
    reply: Option<Transaction>,
    is_whole: bool,
) -> Result<Changed, Status> {
    let transaction = tags.apply(guard.transaction()?);
    let before = transaction.inner().savepoint();
    let started = Instant::now();
    let running = transaction.run_parsed(&statement.parsed, &statement.params);
    match statement.caller.wait_for(running).await? {
        Ok(result) if result.command == Command::Select => {
            Err(failure::invalid("ExecuteBatchDml accepts only INSERT, UPDATE and DELETE"))
        }
        Ok(result) => {
            let mut stats = result.affected.map(exact);
            if let (QueryMode::Profile, Some(stats)) = (statement.mode, &mut stats) {
                let rows = if result.columns.is_empty() { 0 } else { result.affected.unwrap_or(0) };
                let measured = plan::Profile::new(started, None, &result).stats(rows);
                stats.query_plan = measured.query_plan;
                stats.query_stats = measured.query_stats;
            }
            let head = Head { stats, ..statement.head(&result, reply) };
            let changed = async {
                let rows = result.collect().await;
                let rows = rows.map_err(|error| failure::status(&error, Request::Sql))?;
                let changed = Changed { head, rows };
                if is_whole && !changed.rows.is_empty() {
                    results::whole(changed.head.clone(), &mut changed.pages()).await?;
                }
                Ok::<Changed, Status>(changed)
            };
            changed.await.inspect_err(|_| transaction.inner().rollback_to(before))
        }
        Err(error) => Err(guard.failed_statement(error, statement.parsed.text()).await),
    }
}

/// A digest of statements and their parameters.
fn digest<'s>(statements: impl IntoIterator<Item = (&'s str, Option<&'s Struct>)>) -> u64 {
    let mut hasher = DefaultHasher::new();
    for (sql, params) in statements {
        (sql, params.map(Message::encode_to_vec).unwrap_or_default()).hash(&mut hasher);
    }
    hasher.finish()
}
