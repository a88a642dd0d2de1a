//! The Cloud Spanner gRPC calls that Meridian does not support.
//!
//! A gRPC service rejects unknown calls with an empty error message, so each unsupported call gets
//! its own route, which returns an error that names the call.

use axum::Router;
use axum::body::Body;
use axum::http::{Response, Uri};
use axum::routing::post;
use tonic::Status;

const SPANNER: &[&str] = &["FetchCacheUpdate"];
const DATABASE_ADMIN: &[&str] = &[
    "AddSplitPoints",
    "CreateBackupSchedule",
    "DeleteBackupSchedule",
    "GetBackupSchedule",
    "InternalUpdateGraphOperation",
    "ListBackupSchedules",
    "UpdateBackupSchedule",
];
const INSTANCE_ADMIN: &[&str] = &[
    "CreateInstanceConfig",
    "CreateInstancePartition",
    "DeleteInstanceConfig",
    "DeleteInstancePartition",
    "GetInstancePartition",
    "ListInstanceConfigOperations",
    "ListInstancePartitionOperations",
    "ListInstancePartitions",
    "MoveInstance",
    "UpdateInstanceConfig",
    "UpdateInstancePartition",
];
const OPERATIONS: &[&str] = &["CancelOperation", "DeleteOperation"];

/// Adds a route for each unsupported call.
pub(crate) fn routes(mut router: Router) -> Router {
    for (service, calls) in [
        ("google.spanner.v1.Spanner", SPANNER),
        ("google.spanner.admin.database.v1.DatabaseAdmin", DATABASE_ADMIN),
        ("google.spanner.admin.instance.v1.InstanceAdmin", INSTANCE_ADMIN),
        ("google.longrunning.Operations", OPERATIONS),
    ] {
        for call in calls {
            router = router.route(&format!("/{service}/{call}"), post(refuse));
        }
    }
    router
}

async fn refuse(uri: Uri) -> Response<Body> {
    let call = uri.path().rsplit('/').next().unwrap_or_default();
    Status::unimplemented(format!("{call} is not supported")).into_http()
}
