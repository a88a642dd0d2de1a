//! Administration: instances, databases, backups and operations.

mod backups;
mod copies;
mod database_service;
mod databases;
mod ddl;
pub(crate) mod filter;
mod instances;
mod operations;
pub(crate) mod pages;
mod schema;

use googleapis_tonic_google_iam_v1::google::iam::v1::{
    Policy, SetIamPolicyRequest, TestIamPermissionsResponse,
};
use prost::Message;
use prost_types::Any;
use tonic::{Response, Status};

pub(crate) use databases::create_database;
pub(crate) use instances::create_instance_if_missing;

type Reply<T> = Result<Response<T>, Status>;

/// Packs a message into an `Any`. `kind` is its full type name.
fn any(kind: &str, message: &impl Message) -> Any {
    Any { type_url: format!("type.googleapis.com/{kind}"), value: message.encode_to_vec() }
}

/// Returns an empty IAM policy, because Meridian has no such policies. A client may do anything,
/// unless its session has a database role.
fn no_policy() -> Reply<Policy> {
    Ok(Response::new(Policy::default()))
}

/// Accepts only the empty policy, because no other would be enforced.
fn set_policy(request: SetIamPolicyRequest) -> Reply<Policy> {
    let Policy { bindings, audit_configs, version: _, etag: _ } =
        request.policy.unwrap_or_default();
    if bindings.is_empty() && audit_configs.is_empty() {
        return no_policy();
    }
    Err(Status::unimplemented("IAM policies are not supported; use CREATE USER and GRANT"))
}

fn all_allowed(permissions: Vec<String>) -> Reply<TestIamPermissionsResponse> {
    Ok(Response::new(TestIamPermissionsResponse { permissions }))
}

const KINDS: &str = "google.spanner.admin.database.v1";

fn kinds(metadata: &str, response: &str) -> [String; 2] {
    let response = match response {
        "Empty" => "google.protobuf.Empty".to_owned(),
        response => format!("{KINDS}.{response}"),
    };
    [format!("{KINDS}.{metadata}"), response]
}
