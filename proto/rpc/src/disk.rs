//! Both ends of the `Disk` service (`proto/disk.proto`), which compacts a server's disk.
//!
//! A compaction can take hours, so the call has its own connection and no time limit. The
//! connection's PINGs detect a dead server.

use crate::connection::CallError;
use crate::dial::{Target, channel};
use crate::security::Security;
use crate::server::{Asked, Backend, caller};
use proto::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status, async_trait};
use wire::disk_client::DiskClient;
use wire::disk_server::{Disk, DiskServer};
use wire::{CompactReply, CompactRequest};

#[allow(dead_code, missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("meridian.disk.v1");
}

/// The timeout for opening the connection.
const CONNECT_WITHIN: Duration = Duration::from_secs(5);

/// Asks a server of the universe `cluster` to compact its disk, and waits until it is done. Returns
/// the disk's size before and after, in bytes.
///
/// # Errors
/// See [`CallError`].
pub async fn compact(
    to: &Target,
    security: &Security,
    cluster: &str,
) -> Result<(u64, u64), CallError> {
    let late = |_| Err(format!("no answer within {} ms", CONNECT_WITHIN.as_millis()));
    let dialled = timeout(CONNECT_WITHIN, channel(to, security)).await.unwrap_or_else(late);
    let dialled = dialled.map_err(|reason| CallError::Unreachable { to: to.clone(), reason })?;
    let request = CompactRequest { cluster: cluster.to_owned() };
    let status = match DiskClient::new(dialled.client).compact(request).await {
        Ok(reply) => return Ok((reply.get_ref().bytes_before, reply.get_ref().bytes_after)),
        Err(status) => status,
    };
    let refused = |reason| CallError::Refused(Error::FailedPrecondition(reason));
    Err(match status.code() {
        Code::FailedPrecondition => refused(status.message().to_owned()),
        _ => {
            let reason = dialled.state.broken().unwrap_or_else(|| status.message().to_owned());
            CallError::Lost { to: to.clone(), reason }
        }
    })
}

/// The service that passes requests to `handler`.
pub(crate) fn service(handler: Arc<dyn Backend>) -> DiskServer<Service> {
    DiskServer::new(Service { handler })
}

pub(crate) struct Service {
    handler: Arc<dyn Backend>,
}

#[async_trait]
impl Disk for Service {
    async fn compact(
        &self,
        request: Request<CompactRequest>,
    ) -> Result<Response<CompactReply>, Status> {
        if let Some(reason) = caller(&request)?.refusal_reason() {
            return Err(Status::failed_precondition(reason));
        }
        if request.get_ref().cluster != self.handler.cluster() {
            return Err(Status::failed_precondition("the server belongs to another universe"));
        }
        let permitted = self.handler.permit(caller(&request)?, Asked::Compact).await;
        permitted.map_err(|refusal| Status::failed_precondition(refusal.to_string()))?;
        match self.handler.compact().await {
            Ok((bytes_before, bytes_after)) => {
                Ok(Response::new(CompactReply { bytes_before, bytes_after }))
            }
            Err(Error::FailedPrecondition(reason)) => Err(Status::failed_precondition(reason)),
            Err(error) => Err(Status::failed_precondition(error.to_string())),
        }
    }
}
