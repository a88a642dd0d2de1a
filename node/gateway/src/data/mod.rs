//! `google.spanner.v1`: sessions, transactions, queries, reads and writes.

pub(crate) mod caller;
mod cascades;
mod changes;
pub(crate) mod chunks;
mod commit;
mod directed;
mod partitions;
pub(crate) mod plan;
mod query;
mod read;
mod records;
pub(crate) mod results;
mod selector;

use crate::convert::failure;
use crate::gateway::Gateway;
use crate::names::DatabaseName;
use crate::services::spanner_server::Spanner;
use crate::session::calls::call_id;
use crate::session::tags::Tags;
use crate::session::transactions::is_read_write;
use crate::work::Work;
use access::Level;
use caller::Caller;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::*;
use results::Receiver;
use std::future::Future;
use std::sync::Arc;
use tables::encoding::Prefix;
use tonic::{Code, Request, Response, Status};

/// Maximum number of sessions that one request creates.
const SESSIONS_MAX: i32 = 100;

type Reply<T> = Result<Response<T>, Status>;

impl Gateway {
    /// Runs `work` to completion, even if the client stops waiting, so that it leaves its transaction
    /// in order. A statement within it ends earlier; see [`caller`].
    pub(crate) fn to_the_end<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, Status>> + Send + 'static,
    ) -> impl Future<Output = Reply<T>> {
        let work = Work::new(self.statements.as_ref(), work);
        async { work.finish().await.map(Response::new) }
    }

    /// Checks the database and the role of a new session. Also returns the database's prefix.
    ///
    /// # Errors
    /// `NOT_FOUND` if the database does not exist. `PERMISSION_DENIED` if the role does not exist.
    async fn template(
        &self,
        name: &DatabaseName,
        session: Option<Session>,
    ) -> Result<(Prefix, Session), Status> {
        let session = session.unwrap_or_default();
        let role = Some(&session.creator_role[..]).filter(|role| !role.is_empty());
        Ok((self.open_in_role(name, role).await?.prefix(), session))
    }

    fn new_session(&self, database: &DatabaseName, prefix: Prefix, template: Session) -> Session {
        self.sessions.create(database, prefix, self.ambient.random(), template, self.ambient.now())
    }

    /// Opens the database of a session that is ending something. Returns `None` if the session or
    /// the database no longer exists: their transactions have ended.
    async fn database_to_end(&self, session: &str) -> Result<Option<Arc<sql::Database>>, Status> {
        let opened = async { self.open_as(&self.sessions.find(session)?.database, None).await };
        match opened.await {
            Err(status) if status.code() == Code::NotFound => Ok(None),
            opened => opened.map(Some),
        }
    }
}

impl Spanner for Gateway {
    type ExecuteStreamingSqlStream = Receiver;
    type StreamingReadStream = Receiver;
    type BatchWriteStream = commit::Receiver;

    async fn create_session(&self, request: Request<CreateSessionRequest>) -> Reply<Session> {
        let gateway = self.of_call(&request);
        let CreateSessionRequest { database, session } = request.into_inner();
        let name = DatabaseName::parse(&database)?;
        let (prefix, template) = gateway.template(&name, session).await?;
        Ok(Response::new(self.new_session(&name, prefix, template)))
    }

    async fn batch_create_sessions(
        &self,
        request: Request<BatchCreateSessionsRequest>,
    ) -> Reply<BatchCreateSessionsResponse> {
        let gateway = self.of_call(&request);
        let request = request.into_inner();
        let name = DatabaseName::parse(&request.database)?;
        let (prefix, template) = gateway.template(&name, request.session_template).await?;
        if template.multiplexed {
            return Err(failure::invalid("Multiplexed sessions are created one at a time"));
        }
        if request.session_count < 1 {
            return Err(failure::invalid("session_count must be at least 1"));
        }
        let create = |_| self.new_session(&name, prefix, template.clone());
        let session = (0..request.session_count.min(SESSIONS_MAX)).map(create).collect();
        Ok(Response::new(BatchCreateSessionsResponse { session }))
    }

    async fn get_session(&self, request: Request<GetSessionRequest>) -> Reply<Session> {
        let name = &request.get_ref().name;
        let session = self.sessions.describe(name)?;
        self.of_call(&request).open_of(name, &self.sessions.find(name)?).await?;
        Ok(Response::new(session))
    }

    async fn list_sessions(
        &self,
        request: Request<ListSessionsRequest>,
    ) -> Reply<ListSessionsResponse> {
        let name = DatabaseName::parse(&request.get_ref().database)?;
        let database = self.of_call(&request).open_as(&name, Some(Level::Owner)).await?;
        let request = request.into_inner();
        let mut all = self.sessions.list(&name, &request.filter)?;
        all.retain(|one| self.sessions.find(&one.name).is_ok_and(|one| !one.has_ended(&database)));
        let of = |session: &Session| session.name.clone();
        let (sessions, next_page_token) =
            crate::admin::pages::page(all, request.page_size, &request.page_token, of);
        Ok(Response::new(ListSessionsResponse { sessions, next_page_token }))
    }

    async fn delete_session(&self, request: Request<DeleteSessionRequest>) -> Reply<()> {
        let name = &request.get_ref().name;
        let database = self.of_call(&request).database_to_end(name).await?;
        self.sessions.delete(name);
        self.transactions.end_session(name, database.as_deref()).await;
        Ok(Response::new(()))
    }

    async fn execute_sql(&self, request: Request<ExecuteSqlRequest>) -> Reply<ResultSet> {
        let gateway = self.of_call(&request);
        let call = call_id(request.metadata());
        let (caller, _waiting) = Caller::of_handler();
        self.to_the_end(
            async move { query::whole(&gateway, request.into_inner(), call, caller).await },
        )
        .await
    }

    async fn execute_streaming_sql(&self, request: Request<ExecuteSqlRequest>) -> Reply<Receiver> {
        let gateway = self.of_call(&request);
        let call = call_id(request.metadata());
        let request = request.into_inner();
        let work = |sender| async move {
            let ended = query::stream(&gateway, request, call, &sender).await;
            ended.inspect_err(|status| gateway.log_if_refused(status.code(), status.message()))
        };
        Ok(Response::new(results::start(self, work).await))
    }

    async fn execute_batch_dml(
        &self,
        request: Request<ExecuteBatchDmlRequest>,
    ) -> Reply<ExecuteBatchDmlResponse> {
        let gateway = self.of_call(&request);
        let call = call_id(request.metadata());
        let (caller, _waiting) = Caller::of_handler();
        self.to_the_end(
            async move { query::batch(&gateway, request.into_inner(), call, &caller).await },
        )
        .await
    }

    async fn read(&self, request: Request<ReadRequest>) -> Reply<ResultSet> {
        read::whole(&self.of_call(&request), request.into_inner()).await.map(Response::new)
    }

    async fn streaming_read(&self, request: Request<ReadRequest>) -> Reply<Receiver> {
        let gateway = self.of_call(&request);
        let request = request.into_inner();
        let work = |sender| async move {
            let ended = read::stream(&gateway, request, &sender).await;
            ended.inspect_err(|status| gateway.log_if_refused(status.code(), status.message()))
        };
        Ok(Response::new(results::start(self, work).await))
    }

    async fn begin_transaction(
        &self,
        request: Request<BeginTransactionRequest>,
    ) -> Reply<Transaction> {
        let session = self.of_call(&request).session(&request.get_ref().session).await?;
        let request = request.into_inner();
        let options = request.options.unwrap_or_default();
        let begun = selector::begin(self, &session, &options).await?;
        if is_read_write(&begun.id) {
            let open = self.transactions.find_own(&session.database, &begun.id)?;
            Tags::of(request.request_options.as_ref()).apply(open.lock().await.transaction()?);
        }
        Ok(Response::new(begun))
    }

    async fn commit(&self, request: Request<CommitRequest>) -> Reply<CommitResponse> {
        let gateway = self.of_call(&request);
        let (caller, _waiting) = Caller::of_handler();
        self.to_the_end(
            async move { commit::commit(&gateway, request.into_inner(), &caller).await },
        )
        .await
    }

    async fn rollback(&self, request: Request<RollbackRequest>) -> Reply<()> {
        let RollbackRequest { session, transaction_id: id } = request.get_ref();
        self.sessions.find(session)?;
        if let Some(database) = self.of_call(&request).database_to_end(session).await? {
            selector::check_can_end(database.prefix(), id)?;
            self.transactions.rollback(&self.registry, &database, id).await?;
        }
        Ok(Response::new(()))
    }

    async fn partition_query(
        &self,
        request: Request<PartitionQueryRequest>,
    ) -> Reply<PartitionResponse> {
        partitions::of_query(&self.of_call(&request), request.into_inner()).await.map(Response::new)
    }

    async fn partition_read(
        &self,
        request: Request<PartitionReadRequest>,
    ) -> Reply<PartitionResponse> {
        partitions::of_read(&self.of_call(&request), request.into_inner()).await.map(Response::new)
    }

    async fn batch_write(&self, request: Request<BatchWriteRequest>) -> Reply<commit::Receiver> {
        commit::batch_write(&self.of_call(&request), request.into_inner()).await.map(Response::new)
    }
}
