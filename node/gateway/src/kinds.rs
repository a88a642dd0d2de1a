//! The kinds of calls that a server treats differently, whether they arrive as gRPC or as JSON.

use crate::rest;
use axum::extract::Request;

/// The kind of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallKind {
    /// Runs SQL, which can occupy a thread for any length of time.
    Statement,
    /// `PartitionQuery`, which plans SQL.
    Partition,
    /// `Commit` or `Rollback`.
    End,
    /// `BatchWrite`, which commits while it answers.
    BatchWrite,
    /// Any other call of a session.
    Session,
    /// A call about instances, databases, backups or operations.
    Admin,
}

impl CallKind {
    /// Finds the kind of a request from its method and path.
    pub fn of(request: &Request) -> CallKind {
        let grpc = request.uri().path().strip_prefix("/google.spanner.v1.Spanner/");
        let call = grpc.map(str::to_owned).or_else(|| rest::session_verb(request));
        match call.map(|call| call.to_ascii_lowercase()).as_deref() {
            Some("executesql" | "executestreamingsql" | "executebatchdml") => CallKind::Statement,
            Some("partitionquery") => CallKind::Partition,
            Some("commit" | "rollback") => CallKind::End,
            Some("batchwrite") => CallKind::BatchWrite,
            Some(_) => CallKind::Session,
            None => CallKind::Admin,
        }
    }
}
