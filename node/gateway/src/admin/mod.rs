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

use googleapis_tonic_google_iam_v1::google::iam::v1::{Policy, TestIamPermissionsResponse};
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
