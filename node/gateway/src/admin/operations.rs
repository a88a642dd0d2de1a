//! Long-running operations. Most of them finish before the call that starts them returns.

use super::{Reply, any, ddl};
use crate::admin::filter::Filter;
use crate::admin::pages::page;
use crate::ambient::Ambient;
use crate::convert::failure;
use crate::gateway::Gateway;
use crate::registry::Resource;
use crate::services::operations_server::Operations;
use googleapis_tonic_google_longrunning::google::longrunning::operation::Result as Outcome;
use googleapis_tonic_google_longrunning::google::longrunning::{
    GetOperationRequest, ListOperationsRequest, ListOperationsResponse, Operation,
    WaitOperationRequest,
};
use parking_lot::Mutex;
use prost::Message;
use sql::MutationKind;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tonic::{Request, Response, Status};

/// How long the initial call waits for its operation to finish. Without this wait, the client would
/// not see the result until it polls, at least a second later.
const FIRST_WAIT: Duration = Duration::from_secs(20);
/// The maximum time that `WaitOperation` waits.
const WAIT_MAX: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The heartbeat interval of a running operation. On each heartbeat, the server writes the current
/// time to the operation's registry row.
const SIGN_EVERY: Duration = Duration::from_secs(10);
/// How long an operation may go without a heartbeat before its server is assumed to have stopped.
const SILENT_MAX: Duration = Duration::from_secs(60);

/// Returns the name of a new operation on a resource. `id` is the id that the client chose; if it
/// is empty, a random id is used.
pub(super) fn name(gateway: &Gateway, resource: &str, id: &str) -> String {
    match id {
        "" => format!("{resource}/operations/_auto_op_{:016x}", gateway.ambient.random::<u64>()),
        id => format!("{resource}/operations/{id}"),
    }
}

/// Builds a finished operation. `kinds` holds the type names of its metadata and its response.
pub(super) fn ended<M: Message, R: Message>(
    name: String,
    kinds: [&str; 2],
    metadata: &M,
    response: &Result<R, Status>,
) -> Operation {
    let outcome = match response {
        Ok(response) => Outcome::Response(any(kinds[1], response)),
        Err(status) => Outcome::Error(failure::message(status)),
    };
    Operation { name, metadata: Some(any(kinds[0], metadata)), done: true, result: Some(outcome) }
}

/// A running operation. The task that does the work keeps the metadata up to date.
pub(super) type Running = Arc<Mutex<Operation>>;

/// Returns a running operation's registry row, with the current time as its heartbeat.
pub(super) fn row(gateway: &Gateway, running: &Operation) -> Resource {
    Resource::new(&running.name, Some(&seconds(&gateway.ambient).to_string()), running)
}

/// Runs an operation to completion, even if the client disconnects, and stores the result. Its
/// registry row must exist. If the work takes longer than `FIRST_WAIT`, returns the unfinished
/// operation while the work continues in the background.
pub(super) async fn follow(
    gateway: &Gateway,
    running: Running,
    work: impl Future<Output = Operation> + Send + 'static,
) -> Reply<Operation> {
    let registry = gateway.registry.clone();
    let ambient = gateway.ambient.clone();
    let reported = running.clone();
    let mut ending = tokio::spawn(async move {
        let kind = MutationKind::InsertOrUpdate;
        let mut work = pin!(work);
        let ended = loop {
            tokio::select! {
                biased;
                ended = &mut work => break ended,
                () = ambient.sleep(SIGN_EVERY) => {
                    let (running, sign) = (reported.lock().clone(), seconds(&ambient).to_string());
                    // Ignore errors, because the next heartbeat follows after `SIGN_EVERY`.
                    let _ = registry.put(kind, &running.name, Some(&sign), &running).await;
                }
            }
        };
        // Keep trying to store the result until `SILENT_MAX` has elapsed. After that time,
        // `settled` reports that the server has stopped.
        let tries = SILENT_MAX.as_secs() / SIGN_EVERY.as_secs();
        for _ in 0..tries {
            if registry.put(kind, &ended.name, None, &ended).await.is_ok() {
                break;
            }
            ambient.sleep(SIGN_EVERY).await;
        }
        ended
    });
    match gateway.ambient.within(FIRST_WAIT, &mut ending).await {
        Some(Ok(ended)) => Ok(Response::new(ended)),
        Some(Err(error)) => Err(Status::internal(format!("The operation failed: {error}"))),
        None => Ok(Response::new(running.lock().clone())),
    }
}

/// Returns the current time in seconds since 1970.
fn seconds(ambient: &Ambient) -> u64 {
    ambient.now().micros() / 1_000_000
}

async fn get(gateway: &Gateway, name: &str) -> Result<Operation, Status> {
    let found = gateway.registry.get(name).await?;
    let found = found.ok_or_else(|| Status::not_found(format!("Operation not found: {name}")))?;
    current(gateway, &found).await
}

/// Like [`settled`], but continues an abandoned schema change instead of reporting it as failed.
async fn current(gateway: &Gateway, found: &Resource) -> Result<Operation, Status> {
    ddl::take_over(gateway, found).await?.map_or_else(|| settled(gateway, found), Ok)
}

/// Returns the time since an operation's last heartbeat, or `None` if it has ended.
pub(super) fn silence(gateway: &Gateway, found: &Resource) -> Option<Duration> {
    let sign = found.target.as_ref()?.parse().ok()?;
    Some(Duration::from_secs(seconds(&gateway.ambient).saturating_sub(sign)))
}

/// Decodes an operation's registry row. An unfinished operation without a recent heartbeat is
/// returned as failed.
pub(super) fn settled(gateway: &Gateway, found: &Resource) -> Result<Operation, Status> {
    let operation: Operation = found.decode()?;
    if operation.done || silence(gateway, found).is_none_or(|silence| silence < SILENT_MAX) {
        return Ok(operation);
    }
    let what = "The server has stopped before the operation ended. If it has changed a schema, the \
                schema shows what was done.";
    let outcome = Some(Outcome::Error(failure::message(&Status::unknown(what))));
    Ok(Operation { done: true, result: outcome, ..operation })
}

/// Returns the operations whose names begin with `prefix`, and that match a [`Filter`].
pub(super) async fn list(
    gateway: &Gateway,
    prefix: &str,
    filter: &str,
) -> Result<Vec<Operation>, Status> {
    let filter = Filter::parse(filter)?;
    let mut operations = Vec::new();
    for found in gateway.registry.list(prefix).await? {
        if found.name.contains("/operations/") {
            let operation = current(gateway, &found).await?;
            if filter.accepts("google.longrunning.Operation", &operation)? {
                operations.push(operation);
            }
        }
    }
    Ok(operations)
}

/// Whether a backup or database has an operation that is still running.
pub(super) async fn is_under_way(gateway: &Gateway, resource: &str) -> Result<bool, Status> {
    let all = list(gateway, &format!("{resource}/operations/"), "").await?;
    Ok(all.iter().any(|operation| !operation.done))
}

impl Operations for Gateway {
    async fn list_operations(
        &self,
        request: Request<ListOperationsRequest>,
    ) -> Reply<ListOperationsResponse> {
        self.of_call(&request).check_operations(&request.get_ref().name).await?;
        let request = request.into_inner();
        let all = list(self, &request.name, &request.filter).await?;
        let name = |operation: &Operation| operation.name.clone();
        let (operations, next_page_token) = page(all, request.page_size, &request.page_token, name);
        Ok(Response::new(ListOperationsResponse {
            operations,
            next_page_token,
            unreachable: Vec::new(),
        }))
    }

    async fn get_operation(&self, request: Request<GetOperationRequest>) -> Reply<Operation> {
        self.of_call(&request).check_operations(&request.get_ref().name).await?;
        get(self, &request.into_inner().name).await.map(Response::new)
    }

    async fn wait_operation(&self, request: Request<WaitOperationRequest>) -> Reply<Operation> {
        self.of_call(&request).check_operations(&request.get_ref().name).await?;
        let request = request.into_inner();
        let limit = request.timeout.and_then(|timeout| Duration::try_from(timeout).ok());
        let began = self.ambient.now();
        let limit = limit.unwrap_or(WAIT_MAX).min(WAIT_MAX);
        loop {
            let operation = get(self, &request.name).await?;
            if operation.done || self.ambient.since(began) >= limit {
                return Ok(Response::new(operation));
            }
            self.ambient.sleep(LOOK_EVERY).await;
        }
    }
}
