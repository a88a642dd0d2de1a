//! `google.spanner.v1`: sessions, transactions, queries, reads and writes.

pub(crate) mod caller;
mod cascades;
pub(crate) mod chunks;
mod commit;
mod partitions;
pub(crate) mod plan;
mod query;
mod read;
pub(crate) mod results;
mod selector;

use crate::convert::failure;
use crate::gateway::{Gateway, as_role};
use crate::names::DatabaseName;
use crate::services::spanner_server::Spanner;
use crate::session::calls::call_id;
use crate::session::tags::Tags;
use crate::session::transactions::is_read_write;
use caller::Caller;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::*;
use results::Receiver;
use std::future::Future;
use tonic::{Code, Request, Response, Status};

/// Maximum number of sessions that one request creates.
const SESSIONS_MAX: i32 = 100;

type Reply<T> = Result<Response<T>, Status>;

/// Runs `work` to completion, even if the client stops waiting, so that it leaves its transaction in
/// order. A statement within it ends earlier; see [`caller`].
pub(crate) async fn to_the_end<T: Send + 'static>(
    work: impl Future<Output = Result<T, Status>> + Send + 'static,
) -> Reply<T> {
    let done = tokio::spawn(work).await;
    let done = done.map_err(|error| Status::internal(format!("The request failed: {error}")))?;
    done.map(Response::new)
}

impl Gateway {
    /// Checks the database and the role of a new session.
    ///
    /// # Errors
    /// `NOT_FOUND` if the database does not exist. `PERMISSION_DENIED` if the role does not exist.
    async fn template(
        &self,
        name: &DatabaseName,
        session: Option<Session>,
    ) -> Result<Session, Status> {
        let database = self.registry.open(name).await?;
        let session = session.unwrap_or_default();
        if !session.creator_role.is_empty() {
            as_role(&database, &session.creator_role).await?;
        }
        Ok(session)
    }
}

#[tonic::async_trait]
impl Spanner for Gateway {
    type ExecuteStreamingSqlStream = Receiver;
    type StreamingReadStream = Receiver;
    type BatchWriteStream = commit::Receiver;

    async fn create_session(&self, request: Request<CreateSessionRequest>) -> Reply<Session> {
        let CreateSessionRequest { database, session } = request.into_inner();
        let name = DatabaseName::parse(&database)?;
        let template = self.template(&name, session).await?;
        Ok(Response::new(self.sessions.create(&name, template, self.now())))
    }

    async fn batch_create_sessions(
        &self,
        request: Request<BatchCreateSessionsRequest>,
    ) -> Reply<BatchCreateSessionsResponse> {
        let request = request.into_inner();
        let name = DatabaseName::parse(&request.database)?;
        let template = self.template(&name, request.session_template).await?;
        if template.multiplexed {
            return Err(failure::invalid("Multiplexed sessions are created one at a time"));
        }
        if request.session_count < 1 {
            return Err(failure::invalid("session_count must be at least 1"));
        }
        let create = |_| self.sessions.create(&name, template.clone(), self.now());
        let session = (0..request.session_count.min(SESSIONS_MAX)).map(create).collect();
        Ok(Response::new(BatchCreateSessionsResponse { session }))
    }

    async fn get_session(&self, request: Request<GetSessionRequest>) -> Reply<Session> {
        let name = request.into_inner().name;
        let session = self.sessions.describe(&name)?;
        self.registry.open(&self.sessions.find(&name)?.database).await?;
        Ok(Response::new(session))
    }

    async fn list_sessions(
        &self,
        request: Request<ListSessionsRequest>,
    ) -> Reply<ListSessionsResponse> {
        let request = request.into_inner();
        let name = DatabaseName::parse(&request.database)?;
        self.registry.open(&name).await?;
        let all = self.sessions.list(&name, &request.filter)?;
        let of = |session: &Session| session.name.clone();
        let (sessions, next_page_token) =
            crate::admin::pages::page(all, request.page_size, &request.page_token, of);
        Ok(Response::new(ListSessionsResponse { sessions, next_page_token }))
    }

    async fn delete_session(&self, request: Request<DeleteSessionRequest>) -> Reply<()> {
        let name = request.into_inner().name;
        self.sessions.delete(&name);
        self.transactions.end_session(&name).await;
        Ok(Response::new(()))
    }

    async fn execute_sql(&self, request: Request<ExecuteSqlRequest>) -> Reply<ResultSet> {
        let gateway = self.clone();
        let call = call_id(request.metadata());
        let (caller, _waiting) = Caller::of_handler();
        to_the_end(async move { query::whole(&gateway, request.into_inner(), call, caller).await })
            .await
    }

    async fn execute_streaming_sql(&self, request: Request<ExecuteSqlRequest>) -> Reply<Receiver> {
        let gateway = self.clone();
        let call = call_id(request.metadata());
        let request = request.into_inner();
        let work = |sender| async move { query::stream(&gateway, request, call, &sender).await };
        Ok(Response::new(results::spawn(work)))
    }

    async fn execute_batch_dml(
        &self,
        request: Request<ExecuteBatchDmlRequest>,
    ) -> Reply<ExecuteBatchDmlResponse> {
        let gateway = self.clone();
        let call = call_id(request.metadata());
        let (caller, _waiting) = Caller::of_handler();
        to_the_end(async move { query::batch(&gateway, request.into_inner(), call, &caller).await })
            .await
    }

    async fn read(&self, request: Request<ReadRequest>) -> Reply<ResultSet> {
        read::whole(self, request.into_inner()).await.map(Response::new)
    }

    async fn streaming_read(&self, request: Request<ReadRequest>) -> Reply<Receiver> {
        let gateway = self.clone();
        let request = request.into_inner();
        let work = |sender| async move { read::stream(&gateway, request, &sender).await };
        Ok(Response::new(results::spawn(work)))
    }

    async fn begin_transaction(
        &self,
        request: Request<BeginTransactionRequest>,
    ) -> Reply<Transaction> {
        let request = request.into_inner();
        let session = self.session(&request.session).await?;
        let options = request.options.unwrap_or_default();
        let begun = selector::begin(self, &session, &options).await?;
        if is_read_write(&begun.id) {
            let open = self.transactions.find(session.database.prefix(), &begun.id)?;
            Tags::of(request.request_options.as_ref()).apply(open.lock().await.transaction()?);
        }
        Ok(Response::new(begun))
    }

    async fn commit(&self, request: Request<CommitRequest>) -> Reply<CommitResponse> {
        let gateway = self.clone();
        to_the_end(async move { commit::commit(&gateway, request.into_inner()).await }).await
    }

    async fn rollback(&self, request: Request<RollbackRequest>) -> Reply<()> {
        let request = request.into_inner();
        let named = self.sessions.find(&request.session)?;
        let database = match self.registry.open(&named.database).await {
            Ok(database) => database.prefix(),
            // The transactions of a dropped database have ended.
            Err(status) if status.code() == Code::NotFound => return Ok(Response::new(())),
            Err(status) => return Err(status),
        };
        selector::check_can_end(database, &request.transaction_id)?;
        self.transactions.rollback(&self.registry, database, &request.transaction_id).await?;
        Ok(Response::new(()))
    }

    async fn partition_query(
        &self,
        request: Request<PartitionQueryRequest>,
    ) -> Reply<PartitionResponse> {
        partitions::of_query(self, request.into_inner()).await.map(Response::new)
    }

    async fn partition_read(
        &self,
        request: Request<PartitionReadRequest>,
    ) -> Reply<PartitionResponse> {
        partitions::of_read(self, request.into_inner()).await.map(Response::new)
    }

    async fn batch_write(&self, request: Request<BatchWriteRequest>) -> Reply<commit::Receiver> {
        commit::batch_write(self, request.into_inner()).await.map(Response::new)
    }
}
