//! Runs scripts as a client of Cloud Spanner does. The calls go straight to the gateway's handlers.

mod wire;

use super::{Call, Stop};
use crate::judge::model::{Refusal, Statement};
use crate::judge::records::{Ending, Mode};
use crate::plan::ApiStyle;
use api::commit_request::Transaction as Committed;
use api::transaction_selector::Selector;
use bytes::Bytes;
use futures::TryStreamExt;
use gateway::Gateway;
use gateway::{DatabaseAdmin, Operations, Spanner};
use googleapis_tonic_google_longrunning::google::longrunning::{WaitOperationRequest, operation};
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1 as admin;
use googleapis_tonic_google_spanner_v1::google::spanner::v1 as api;
use prost::Message;
use sql::Database;
use std::time::Duration;
use tonic::{Code, Request, Status};

const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The calls of one attempt.
struct Attempt<'c> {
    gateway: &'c Gateway,
    call: &'c Call<'c>,
    style: ApiStyle,
    session: String,
    options: api::TransactionOptions,
    transaction: Option<api::Transaction>,
}

fn path_of(database: &Database) -> String {
    format!("projects/p/instances/default/databases/{}", database.name())
}

pub async fn create_session(gateway: &Gateway, database: &Database) -> Result<String, Stop> {
    let request = api::CreateSessionRequest { database: path_of(database), session: None };
    Ok(gateway.create_session(Request::new(request)).await?.into_inner().name)
}

pub async fn run(call: &Call<'_>, gateway: &Gateway, style: ApiStyle) -> Result<Ending, Stop> {
    let options = wire::options(call.script.mode, call.bound);
    let session = create_session(gateway, &call.database).await?;
    let mut attempt = Attempt { gateway, call, style, session, options, transaction: None };
    let ending = attempt.run().await;
    // This rolls back a transaction that is still open. After an error, its time-out does.
    let _ = gateway
        .delete_session(Request::new(api::DeleteSessionRequest { name: attempt.session }))
        .await;
    ending
}

impl Attempt<'_> {
    async fn run(&mut self) -> Result<Ending, Stop> {
        let script = self.call.script;
        let (statements, mutations) = match &script.statements[..] {
            [statements @ .., Statement::Mutations(writes)] => {
                (statements, writes.iter().map(wire::mutation).collect())
            }
            statements => (statements, Vec::new()),
        };
        if !self.style.begins_inline || statements.is_empty() && script.mode != Mode::Single {
            let (session, options) = (self.session.clone(), Some(self.options.clone()));
            let request = api::BeginTransactionRequest { session, options, ..Default::default() };
            self.transaction =
                Some(self.gateway.begin_transaction(Request::new(request)).await?.into_inner());
        }
        while let rest @ [first, ..] = &statements[self.answered()..] {
            match rest.iter().take_while(|statement| statement.is_counted()).count() {
                count @ 1.. if self.style.batches => self.batch(&rest[..count]).await?,
                _ => self.execute(first).await?,
            }
            if self.transaction.is_none() {
                return Ok(Ending::Undone); // the statement that should have begun it has failed
            }
        }
        match &self.transaction {
            Some(snapshot) if script.mode.is_snapshot() => {
                wire::micros(snapshot.read_timestamp).map(Ending::At)
            }
            _ => self.commit(mutations).await,
        }
    }

    fn answered(&self) -> usize {
        self.call.answers.borrow().len()
    }

    fn id(&self) -> Option<Bytes> {
        self.transaction.as_ref().map(|transaction| transaction.id.clone())
    }

    fn selector(&self) -> Option<api::TransactionSelector> {
        let selector = self.id().map_or(Selector::Begin(self.options.clone()), Selector::Id);
        Some(api::TransactionSelector { selector: Some(selector) })
    }

    /// Whether the next `count` statements get the mark `last_statement`.
    fn are_last(&self, count: usize) -> bool {
        self.style.marks_last && self.answered() + count == self.call.script.statements.len()
    }

    /// Makes a call. A client that repeats its calls drops the first answer.
    async fn send<T>(&self, call: impl AsyncFn() -> Result<T, Status>) -> Result<T, Status> {
        let first = call().await;
        if first.is_ok() && self.style.repeats && self.transaction.is_some() {
            call().await
        } else {
            first
        }
    }

    async fn note(
        &mut self,
        statement: &Statement,
        result: Result<api::ResultSet, Status>,
    ) -> Result<(), Stop> {
        if let (None, Ok(api::ResultSet { metadata: Some(metadata), .. })) =
            (&self.transaction, &result)
        {
            self.transaction.clone_from(&metadata.transaction);
        }
        self.call
            .note(result.map(|result| wire::rows(statement, &result)).map_err(Stop::from))
            .await
    }

    async fn execute(&mut self, statement: &Statement) -> Result<(), Stop> {
        let result = self.send(async || self.request(statement).await).await;
        self.note(statement, result).await
    }

    async fn request(&self, statement: &Statement) -> Result<api::ResultSet, Status> {
        let (gateway, session, transaction) = (self.gateway, self.session.clone(), self.selector());
        let is_directed = self.style.directs && self.call.script.mode.is_snapshot();
        let directed_read_options = is_directed.then(wire::off_the_leaders);
        let request_options = self.style.has_low_priority.then(wire::low_priority);
        let stream = if let Statement::Read(key) = *statement {
            let (table, columns, key_set) =
                (key.0.name().into(), wire::columns(key.0), wire::key_set(key));
            let request = Request::new(api::ReadRequest {
                session,
                transaction,
                table,
                columns,
                key_set,
                directed_read_options,
                request_options,
                ..Default::default()
            });
            if !self.style.streams {
                return Ok(gateway.read(request).await?.into_inner());
            }
            gateway.streaming_read(request).await?
        } else {
            let request = Request::new(api::ExecuteSqlRequest {
                session,
                transaction,
                sql: statement.sql(self.call.script.dialect),
                seqno: self.answered() as i64 + 1,
                last_statement: statement.is_counted() && self.are_last(1),
                directed_read_options,
                request_options,
                ..Default::default()
            });
            if !self.style.streams {
                return Ok(gateway.execute_sql(request).await?.into_inner());
            }
            gateway.execute_streaming_sql(request).await?
        };
        stream.into_inner().try_collect().await.map(wire::whole)
    }

    /// Runs changes up to the first that fails.
    async fn batch(&mut self, statements: &[Statement]) -> Result<(), Stop> {
        let text = |statement: &Statement| api::execute_batch_dml_request::Statement {
            sql: statement.sql(self.call.script.dialect),
            ..Default::default()
        };
        let request = api::ExecuteBatchDmlRequest {
            session: self.session.clone(),
            transaction: self.selector(),
            statements: statements.iter().map(text).collect(),
            seqno: self.answered() as i64 + 1,
            last_statements: self.are_last(statements.len()),
            ..Default::default()
        };
        let response = self
            .send(async || self.gateway.execute_batch_dml(Request::new(request.clone())).await)
            .await?
            .into_inner();
        let status = response.status.unwrap_or_default();
        let failure = Err(Status::new(status.code.into(), status.message));
        for (statement, result) in
            statements.iter().zip(response.result_sets.into_iter().map(Ok).chain([failure]))
        {
            self.note(statement, result).await?;
        }
        Ok(())
    }

    async fn commit(&self, mutations: Vec<api::Mutation>) -> Result<Ending, Stop> {
        let transaction = Some(self.id().map_or(
            Committed::SingleUseTransaction(self.options.clone()),
            Committed::TransactionId,
        ));
        let request = api::CommitRequest {
            session: self.session.clone(),
            mutations,
            transaction,
            ..Default::default()
        };
        loop {
            let status = match self
                .send(async || self.gateway.commit(Request::new(request.clone())).await)
                .await
            {
                Ok(response) => {
                    return wire::micros(response.get_ref().commit_timestamp).map(Ending::At);
                }
                Err(status) => status,
            };
            match Stop::from(status) {
                Stop::Unavailable(message) if self.transaction.is_none() => {
                    return Err(Stop::Unknown(message));
                }
                Stop::Unavailable(_) => self.call.database.client().pause(RETRY_AFTER).await,
                // A last statement may leave its checks to the commit.
                stop @ Stop::Refused(..) if self.are_last(0) => {
                    self.call.answers.borrow_mut().pop();
                    return Err(stop);
                }
                stop => return Err(stop),
            }
        }
    }
}

/// Runs a schema statement, and returns its timestamp.
pub async fn change_schema(gateway: &Gateway, database: &Database, sql: &str) -> Result<u64, Stop> {
    let request = admin::UpdateDatabaseDdlRequest {
        database: path_of(database),
        statements: vec![sql.into()],
        ..Default::default()
    };
    let mut operation = gateway.update_database_ddl(Request::new(request)).await?.into_inner();
    while !operation.done {
        let request = WaitOperationRequest { name: operation.name, timeout: None };
        operation = gateway.wait_operation(Request::new(request)).await?.into_inner();
    }
    if let Some(operation::Result::Error(error)) = operation.result {
        return Err(match error.code.into() {
            Code::FailedPrecondition => Stop::Refused(
                &[Refusal::Duplicate, Refusal::Null, Refusal::Reference],
                error.message,
            ),
            code => Status::new(code, error.message).into(),
        });
    }
    let metadata =
        admin::UpdateDatabaseDdlMetadata::decode(&operation.metadata.unwrap_or_default().value[..]);
    wire::micros(metadata.ok().and_then(|mut metadata| metadata.commit_timestamps.pop()))
}
