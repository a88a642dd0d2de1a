//! Partitioned queries and reads, which clients can run from several processes: `PartitionQuery`
//! and `PartitionRead`.
//!
//! The response always has a single partition that contains the whole result, so any query can be
//! partitioned. The partition token is a digest of the query or read, and identifies the database.
//! The client sends it back with the same query or read and the transaction id.

use super::selector::{Chosen, choose};
use crate::convert::failure;
use crate::gateway::{Gateway, Session};
use bytes::Bytes;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    ExecuteSqlRequest, KeySet, Partition, PartitionQueryRequest, PartitionReadRequest,
    PartitionResponse, ReadRequest, TransactionSelector,
};
use prost::Message;
use prost_types::Struct;
use sql::StatementKind;
use std::hash::{DefaultHasher, Hasher};
use tonic::Status;

/// Handles `PartitionQuery`.
pub(super) async fn of_query(
    gateway: &Gateway,
    request: PartitionQueryRequest,
) -> Result<PartitionResponse, Status> {
    let parsed = gateway.session(&request.session).await?.database.parse(&request.sql);
    if parsed.map_err(|error| failure::of_statement(&error, &request.sql))?.kind()
        != StatementKind::Query
    {
        return Err(failure::invalid("Only a query can be partitioned"));
    }
    let digest = query_digest(&request.sql, request.params.as_ref());
    partition(gateway, &request.session, request.transaction, digest).await
}

/// Handles `PartitionRead`.
pub(super) async fn of_read(
    gateway: &Gateway,
    request: PartitionReadRequest,
) -> Result<PartitionResponse, Status> {
    let PartitionReadRequest { table, index, columns, key_set, .. } = &request;
    let digest = read_digest(table, index, columns, key_set.as_ref());
    partition(gateway, &request.session, request.transaction, digest).await
}

async fn partition(
    gateway: &Gateway,
    session: &str,
    selector: Option<TransactionSelector>,
    digest: u64,
) -> Result<PartitionResponse, Status> {
    let session = gateway.session(session).await?;
    let partition_token = token_of(&session, digest);
    match choose(gateway, &session, selector, None).await? {
        Chosen::ReadOnly(_, transaction) => {
            let transaction = transaction.map(|transaction| *transaction);
            Ok(PartitionResponse { partitions: vec![Partition { partition_token }], transaction })
        }
        _ => Err(failure::invalid("Only a read-only transaction can be partitioned")),
    }
}

/// Checks a query's partition token.
///
/// # Errors
/// `INVALID_ARGUMENT` if the token belongs to another query or database.
pub(super) fn check_query(session: &Session, request: &ExecuteSqlRequest) -> Result<(), Status> {
    let digest = || query_digest(&request.sql, request.params.as_ref());
    check(session, &request.partition_token, digest)
}

/// Checks a read's partition token.
///
/// # Errors
/// `INVALID_ARGUMENT` if the token belongs to another read or database, or if the read has a limit.
pub(super) fn check_read(session: &Session, request: &ReadRequest) -> Result<(), Status> {
    let ReadRequest { table, index, columns, key_set, .. } = request;
    if !request.partition_token.is_empty() && request.limit != 0 {
        return Err(failure::invalid("A read of a partition cannot have a limit"));
    }
    let digest = || read_digest(table, index, columns, key_set.as_ref());
    check(session, &request.partition_token, digest)
}

fn check(session: &Session, token: &Bytes, digest: impl FnOnce() -> u64) -> Result<(), Status> {
    if token.is_empty() || *token == token_of(session, digest()) {
        return Ok(());
    }
    Err(failure::invalid("The partition token belongs to another request"))
}

fn token_of(session: &Session, digest: u64) -> Bytes {
    let mut token = digest.to_be_bytes().to_vec();
    token.extend_from_slice(session.database.prefix().as_bytes());
    token.into()
}

fn query_digest(sql: &str, params: Option<&Struct>) -> u64 {
    let params = params.map(Message::encode_to_vec).unwrap_or_default();
    digest(&[sql.as_bytes(), &params])
}

fn read_digest(table: &str, index: &str, columns: &[String], keys: Option<&KeySet>) -> u64 {
    let keys = keys.map(Message::encode_to_vec).unwrap_or_default();
    digest(&[table.as_bytes(), index.as_bytes(), columns.join("\n").as_bytes(), &keys])
}

fn digest(parts: &[&[u8]]) -> u64 {
    let mut hasher = DefaultHasher::new();
    for part in parts {
        hasher.write_usize(part.len());
        hasher.write(part);
    }
    hasher.finish()
}
