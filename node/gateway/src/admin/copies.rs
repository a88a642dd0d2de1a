//! Long-running operations that copy a database, either to create a backup or to restore one.
//!
//! ```text
//!   incomplete row, operation ──▶ rows of the database ──▶ complete row, result of the operation
//! ```
//! A new backup or database gets a registry row up front, which reserves its name. A request that
//! deletes the row cancels the copy. If the server stops, a worker deletes the incomplete copy, and
//! the next request for the backup or database deletes the row.

use super::Reply;
use super::operations::{self, Running};
use crate::convert;
use crate::convert::failure;
use crate::gateway::Gateway;
use crate::names::instance_of_backup;
use crate::registry::{Resource, schema_status};
use futures::future::BoxFuture;
use googleapis_tonic_google_longrunning::google::longrunning::Operation;
use googleapis_tonic_google_longrunning::google::longrunning::operation::Result as Outcome;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::OperationProgress;
use parking_lot::Mutex;
use prost_types::Any;
use sql::CopyProgress;
use std::sync::Arc;
use std::time::Duration;
use tonic::{Code, Status};
use truetime::Timestamp;

/// Maximum number of attempts to mark a copy as complete in the registry, and the pause between
/// attempts.
const ATTEMPTS_MAX: u32 = 10;
const PAUSE: Duration = Duration::from_secs(1);
/// The interval at which a running copy checks that its registry row still exists.
const CHECK_EVERY: Duration = Duration::from_secs(10);

/// A function that builds an operation's metadata from its progress.
type Describe = Box<dyn Fn(OperationProgress) -> Any + Send + Sync>;
/// A function that completes a copy. It receives the copy's name in the universe and its size in
/// bytes. It returns the final registry row, and the operation's response.
type Complete =
    Box<dyn FnOnce(String, u64) -> BoxFuture<'static, Result<(Resource, Any), Status>> + Send>;

/// A copy for a new backup or database.
pub(super) struct CopyPlan {
    /// The name of the source database in the universe.
    pub source: String,
    /// The timestamp at which the source is read.
    pub at: Timestamp,
    /// Candidate names in the universe. The copy gets the first one that is free.
    pub targets: Vec<String>,
    /// The registry row that reserves the name while the copy is incomplete.
    pub row: Resource,
    pub describe: Describe,
    pub complete: Complete,
}

/// Runs a copy as a long-running operation.
///
/// # Errors
/// `ALREADY_EXISTS` if the row already exists.
pub(super) async fn run(gateway: &Gateway, plan: CopyPlan) -> Reply<Operation> {
    let name = operations::name(gateway, &plan.row.name, "");
    let start_time = Some(convert::write_timestamp(gateway.ambient.now()));
    let progress = OperationProgress { progress_percent: 0, start_time, end_time: None };
    let metadata = Some((plan.describe)(progress));
    let started = Operation { name, metadata, ..Operation::default() };
    let rows = [&plan.row, &operations::row(gateway, &started)];
    gateway.registry.insert(&rows).await.map_err(|error| match error.code() {
        Code::AlreadyExists => {
            let name = &plan.row.name;
            let what = if instance_of_backup(name).is_ok() { "Backup" } else { "Database" };
            Status::already_exists(format!("{what} already exists: {name}"))
        }
        _ => error,
    })?;
    let running = Arc::new(Mutex::new(started));
    let work = work(gateway.clone(), plan, running.clone(), progress);
    operations::follow(gateway, running, work).await
}

async fn work(
    gateway: Gateway,
    plan: CopyPlan,
    running: Running,
    started: OperationProgress,
) -> Operation {
    let CopyPlan { source, at, targets, row, describe, complete } = plan;
    let last = Mutex::new(CopyProgress::default());
    let on_progress = |progress: CopyProgress| {
        *last.lock() = progress;
        let progress_percent = i32::try_from(progress.percent).unwrap_or(0);
        running.lock().metadata = Some(describe(OperationProgress { progress_percent, ..started }));
    };
    let copied = tokio::select! {
        biased;
        copied = gateway.registry.databases().copy(&source, at, &targets, &on_progress) => {
            copied.map_err(schema_status)
        }
        () = deletion(&gateway, &row, &last) => Err(deleted(&row)),
    };
    let size = last.lock().bytes;
    let done = match copied {
        Ok(target) => finish(&gateway, &row, target, size, complete).await,
        Err(status) => Err(status),
    };
    if done.is_err() {
        // If this deletion fails, the next request for this backup or database deletes the row.
        let _ = gateway.registry.replace(&row, None).await;
    }
    let progress_percent = if done.is_ok() { 100 } else { started.progress_percent };
    let end_time = Some(convert::write_timestamp(gateway.ambient.now()));
    let metadata = describe(OperationProgress { progress_percent, end_time, ..started });
    let result = match done {
        Ok(response) => Outcome::Response(response),
        Err(status) => Outcome::Error(failure::message(&status)),
    };
    let name = running.lock().name.clone();
    Operation { name, metadata: Some(metadata), done: true, result: Some(result) }
}

/// Waits until a running copy's registry row is deleted, which cancels the copy. Once the copy has
/// read all its data, this function never returns, because the new database may already exist. If
/// the row is deleted that late, `finish` drops the new database.
async fn deletion(gateway: &Gateway, row: &Resource, last: &Mutex<CopyProgress>) {
    loop {
        gateway.ambient.sleep(CHECK_EVERY).await;
        // Ignore errors, because the next iteration checks again.
        let found = gateway.registry.get(&row.name).await;
        let is_deleted = found.is_ok_and(|found| found.as_ref() != Some(row));
        if is_deleted && last.lock().percent < 100 {
            return;
        }
    }
}

fn deleted(row: &Resource) -> Status {
    Status::cancelled(format!("{} was deleted meanwhile", row.name))
}

/// Completes a copy and its row. Returns the operation's response.
async fn finish(
    gateway: &Gateway,
    row: &Resource,
    target: String,
    size: u64,
    complete: Complete,
) -> Result<Any, Status> {
    let refused = match complete(target.clone(), size).await {
        // Even if `store` fails, the row may have been written, so return the error without
        // dropping the copy.
        Ok((after, response)) => {
            if store(gateway, row, &after).await? {
                return Ok(response);
            } else {
                deleted(row)
            }
        }
        Err(status) => status,
    };
    // Ignore errors, because a leftover copy only takes up a name and disk space.
    let _ = gateway.registry.databases().drop_database(&target).await;
    Err(refused)
}

/// Replaces an incomplete copy's registry row with `after`. Returns `false` if the row was deleted.
async fn store(gateway: &Gateway, row: &Resource, after: &Resource) -> Result<bool, Status> {
    let mut attempt = 1;
    loop {
        match gateway.registry.replace(row, Some(after)).await {
            Err(_) if attempt < ATTEMPTS_MAX => {}
            done => return done,
        }
        attempt += 1;
        gateway.ambient.sleep(PAUSE).await;
    }
}
