//! The `google.spanner.v1` service with fault injection.

use super::rules::Action;
use super::{Fault, Subject, Writes};
use crate::Gateway;
use crate::convert::failure;
use crate::data::results::Receiver;
use crate::services::spanner_server::Spanner;
use crate::session::transactions::is_read_write;
use futures::StreamExt;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::Mode;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_selector::Selector;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::*;
use sql::{Error, ErrorKind};
use std::future::Future;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};

type Reply<T> = Result<Response<T>, Status>;

/// A service that passes requests to a gateway, and injects faults if the gateway is configured for
/// them.
#[derive(Clone)]
pub(crate) struct FaultService(pub Gateway);

impl<'r> Writes<'r> {
    fn of(selector: &'r Option<TransactionSelector>) -> Writes<'r> {
        match selector.as_ref().and_then(|selector| selector.selector.as_ref()) {
            Some(Selector::Id(id)) if is_read_write(id) => Writes::In(id),
            Some(Selector::Begin(options)) => Writes::begun(options),
            _ => Writes::Nothing,
        }
    }

    fn begun(options: &TransactionOptions) -> Writes<'r> {
        match options.mode {
            Some(Mode::ReadWrite(_)) => Writes::New,
            _ => Writes::Nothing,
        }
    }
}

impl FaultService {
    /// Injects the fault, if any, for a request that has no transaction.
    async fn plain(
        &self,
        call: &'static str,
        resource: &str,
        metadata: &MetadataMap,
    ) -> Result<(), Status> {
        let request = Subject { call, resource, writes: Writes::Nothing, is_repeated: false };
        self.before(request, metadata).await.map(drop)
    }

    /// Chooses the fault for a request. A delay, an abort or `UNAVAILABLE` is injected immediately.
    /// A fault that affects the answer is returned instead, for the caller to inject after the
    /// request has run.
    async fn before(
        &self,
        request: Subject<'_>,
        metadata: &MetadataMap,
    ) -> Result<Option<Fault>, Status> {
        let Some(faults) = &self.0.faults else { return Ok(None) };
        let Some(fault) = faults.choose(request, metadata)? else { return Ok(None) };
        match fault.action {
            Action::Unavailable => Err(fault.unavailable()),
            Action::Delay(time) => {
                fault.log();
                sleep(time).await;
                Ok(None)
            }
            Action::Abort => {
                let aborted = self.abort(request, &fault.message()).await;
                let Some(aborted) = aborted else { return Ok(None) };
                fault.log();
                Err(aborted)
            }
            Action::BreakStream | Action::LoseAnswer => Ok(Some(fault)),
        }
    }

    /// Aborts a request's transaction, as a conflict would. Returns `None` if the transaction has
    /// already ended, for example by committing. The gateway must then handle the request.
    async fn abort(&self, request: Subject<'_>, reason: &str) -> Option<Status> {
        let Writes::In(id) = request.writes else { return Some(failure::aborted(reason)) };
        let database = self.0.database_of(request.resource).await?;
        let open = self.0.transactions.find(database, id).ok()?;
        let mut guard = open.lock().await;
        if guard.active().is_err() {
            return None;
        }
        let error = Error::new(ErrorKind::Aborted, reason);
        Some(guard.failed(error, failure::Request::Sql).await)
    }
}

/// Handles a streaming request. `fault` is the result of [`FaultService::before`].
async fn stream(
    fault: Result<Option<Fault>, Status>,
    answer: impl Future<Output = Reply<Receiver>>,
) -> Reply<Receiver> {
    let fault = match fault {
        Ok(Some(fault)) => fault,
        Ok(None) => return answer.await,
        // Send the error inside the stream, because some clients retry automatically if a request
        // fails before its stream starts.
        Err(status) => return Ok(Response::new(ready([Err(status)]))),
    };
    let first = match answer.await?.into_inner().next().await {
        Some(Ok(first)) => first,
        failed => return Ok(Response::new(ready(failed))),
    };
    // Clear the fields that mark a message as the final one. The client gets the end of the result
    // when it resumes the stream.
    let first = PartialResultSet { last: false, stats: None, ..first };
    Ok(Response::new(ready([Ok(first), Err(fault.unavailable())])))
}

/// Returns a stream of the given messages. There must be at most two.
fn ready(messages: impl IntoIterator<Item = Result<PartialResultSet, Status>>) -> Receiver {
    let (sender, receiver) = mpsc::channel(2);
    for message in messages {
        let _ = sender.try_send(message); // cannot fail: the channel has room for two messages
    }
    Receiver::new(receiver)
}

impl Spanner for FaultService {
    type ExecuteStreamingSqlStream = Receiver;
    type StreamingReadStream = Receiver;
    type BatchWriteStream = <Gateway as Spanner>::BatchWriteStream;

    async fn create_session(&self, request: Request<CreateSessionRequest>) -> Reply<Session> {
        self.plain("CreateSession", &request.get_ref().database, request.metadata()).await?;
        self.0.create_session(request).await
    }

    async fn batch_create_sessions(
        &self,
        request: Request<BatchCreateSessionsRequest>,
    ) -> Reply<BatchCreateSessionsResponse> {
        self.plain("BatchCreateSessions", &request.get_ref().database, request.metadata()).await?;
        self.0.batch_create_sessions(request).await
    }

    async fn get_session(&self, request: Request<GetSessionRequest>) -> Reply<Session> {
        self.plain("GetSession", &request.get_ref().name, request.metadata()).await?;
        self.0.get_session(request).await
    }

    async fn list_sessions(
        &self,
        request: Request<ListSessionsRequest>,
    ) -> Reply<ListSessionsResponse> {
        self.plain("ListSessions", &request.get_ref().database, request.metadata()).await?;
        self.0.list_sessions(request).await
    }

    async fn delete_session(&self, request: Request<DeleteSessionRequest>) -> Reply<()> {
        self.plain("DeleteSession", &request.get_ref().name, request.metadata()).await?;
        self.0.delete_session(request).await
    }

    async fn execute_sql(&self, request: Request<ExecuteSqlRequest>) -> Reply<ResultSet> {
        let ExecuteSqlRequest { session, transaction, .. } = request.get_ref();
        let writes = Writes::of(transaction);
        let subject = Subject { call: "ExecuteSql", resource: session, writes, is_repeated: false };
        self.before(subject, request.metadata()).await?;
        self.0.execute_sql(request).await
    }

    async fn execute_streaming_sql(&self, request: Request<ExecuteSqlRequest>) -> Reply<Receiver> {
        let ExecuteSqlRequest { session, transaction, resume_token, .. } = request.get_ref();
        let subject = Subject {
            call: "ExecuteStreamingSql",
            resource: session,
            writes: Writes::of(transaction),
            is_repeated: !resume_token.is_empty(),
        };
        let fault = self.before(subject, request.metadata()).await;
        stream(fault, self.0.execute_streaming_sql(request)).await
    }

    async fn execute_batch_dml(
        &self,
        request: Request<ExecuteBatchDmlRequest>,
    ) -> Reply<ExecuteBatchDmlResponse> {
        let ExecuteBatchDmlRequest { session, transaction, .. } = request.get_ref();
        let call = "ExecuteBatchDml";
        let writes = Writes::of(transaction);
        let subject = Subject { call, resource: session, writes, is_repeated: false };
        self.before(subject, request.metadata()).await?;
        self.0.execute_batch_dml(request).await
    }

    async fn read(&self, request: Request<ReadRequest>) -> Reply<ResultSet> {
        let ReadRequest { session, transaction, .. } = request.get_ref();
        let writes = Writes::of(transaction);
        let subject = Subject { call: "Read", resource: session, writes, is_repeated: false };
        self.before(subject, request.metadata()).await?;
        self.0.read(request).await
    }

    async fn streaming_read(&self, request: Request<ReadRequest>) -> Reply<Receiver> {
        let ReadRequest { session, transaction, resume_token, .. } = request.get_ref();
        let subject = Subject {
            call: "StreamingRead",
            resource: session,
            writes: Writes::of(transaction),
            is_repeated: !resume_token.is_empty(),
        };
        let fault = self.before(subject, request.metadata()).await;
        stream(fault, self.0.streaming_read(request)).await
    }

    async fn begin_transaction(
        &self,
        request: Request<BeginTransactionRequest>,
    ) -> Reply<Transaction> {
        let BeginTransactionRequest { session, options, .. } = request.get_ref();
        let writes = options.as_ref().map_or(Writes::Nothing, Writes::begun);
        let call = "BeginTransaction";
        let subject = Subject { call, resource: session, writes, is_repeated: false };
        self.before(subject, request.metadata()).await?;
        self.0.begin_transaction(request).await
    }

    async fn commit(&self, request: Request<CommitRequest>) -> Reply<CommitResponse> {
        let CommitRequest { session, transaction, .. } = request.get_ref();
        let (writes, is_repeated) = match transaction {
            Some(commit_request::Transaction::TransactionId(id)) => {
                let database =
                    if self.0.faults.is_some() { self.0.database_of(session).await } else { None };
                let committed = database.and_then(|of| self.0.transactions.committed(of, id));
                (Writes::In(id), committed.is_some())
            }
            _ => (Writes::New, false),
        };
        let subject = Subject { call: "Commit", resource: session, writes, is_repeated };
        let fault = self.before(subject, request.metadata()).await?;
        let answer = self.0.commit(request).await?;
        fault.map_or(Ok(answer), |fault| Err(fault.unavailable()))
    }

    async fn rollback(&self, request: Request<RollbackRequest>) -> Reply<()> {
        self.plain("Rollback", &request.get_ref().session, request.metadata()).await?;
        self.0.rollback(request).await
    }

    async fn partition_query(
        &self,
        request: Request<PartitionQueryRequest>,
    ) -> Reply<PartitionResponse> {
        self.plain("PartitionQuery", &request.get_ref().session, request.metadata()).await?;
        self.0.partition_query(request).await
    }

    async fn partition_read(
        &self,
        request: Request<PartitionReadRequest>,
    ) -> Reply<PartitionResponse> {
        self.plain("PartitionRead", &request.get_ref().session, request.metadata()).await?;
        self.0.partition_read(request).await
    }

    async fn batch_write(
        &self,
        request: Request<BatchWriteRequest>,
    ) -> Reply<Self::BatchWriteStream> {
        self.plain("BatchWrite", &request.get_ref().session, request.metadata()).await?;
        self.0.batch_write(request).await
    }
}
