//! Partitioned queries and reads, which clients can run from several processes: `PartitionQuery`
//! and `PartitionRead`.
//!
//! Each partition is a range of the keys of a table or index. A query has several if each of its rows
//! comes from one row of its first table. Any other query has one. A token has a digest of the
//! request, the database, and the range. The client sends it back with the same request.

use super::selector::{Chosen, choose};
use crate::convert::failure;
use crate::gateway::{Gateway, Session};
use bytes::Bytes;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    ExecuteSqlRequest, KeySet, Partition, PartitionQueryRequest, PartitionReadRequest,
    PartitionResponse, ReadRequest, TransactionSelector,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{PartitionOptions, Transaction};
use prost::Message;
use prost_types::Struct;
use proto::KeyRange;
use siphasher::sip::SipHasher13;
use sql::ReadOnlyTransaction;
use sql::StatementKind;
use std::hash::Hasher;
use tonic::Status;

/// The number of partitions that a large table gets, unless the client asks for another.
const PARTITIONS: usize = 16;
const PARTITIONS_MAX: usize = 1_024;

/// Handles `PartitionQuery`.
pub(super) async fn of_query(
    gateway: &Gateway,
    request: PartitionQueryRequest,
) -> Result<PartitionResponse, Status> {
    let PartitionQueryRequest { session, transaction, sql, params, param_types, partition_options } =
        request;
    let session = gateway.session(&session).await?;
    let (parsed, values) =
        super::query::prepare(&session, &sql, params.as_ref(), &param_types).await?;
    if parsed.kind() != StatementKind::Query {
        return Err(failure::invalid("Only a query can be partitioned"));
    }
    let (reads, transaction) = begin(gateway, &session, transaction).await?;
    let ranges = reads.partitions_of_query(&parsed, &values, count(partition_options)).await;
    let ranges = ranges.map_err(|error| failure::of_statement(&error, &sql))?;
    Ok(PartitionResponse {
        partitions: tokens(&session, query_digest(&sql, params.as_ref()), &ranges),
        transaction,
    })
}

/// Handles `PartitionRead`.
pub(super) async fn of_read(
    gateway: &Gateway,
    request: PartitionReadRequest,
) -> Result<PartitionResponse, Status> {
    let PartitionReadRequest {
        session,
        transaction,
        table,
        index,
        columns,
        key_set,
        partition_options,
    } = request;
    let session = gateway.session(&session).await?;
    let digest = read_digest(&table, &index, &columns, key_set.as_ref());
    let (reads, transaction) = begin(gateway, &session, transaction).await?;
    let ranges = async {
        let (table, index) =
            reads.source(&table, Some(&index[..]).filter(|name| !name.is_empty())).await?;
        // The tokens contain keys, so the caller must be allowed to read those.
        let path = index.map_or(table.path(), |index| table.indexes()[index].path());
        if reads.rows_within(&table, index, &[], path.parts()).is_err() {
            return Ok(vec![KeyRange::all()]);
        }
        reads.partitions(&path.range(), count(partition_options)).await
    };
    let ranges = ranges.await.map_err(|error| failure::status(&error, failure::Request::Rows))?;
    Ok(PartitionResponse { partitions: tokens(&session, digest, &ranges), transaction })
}

async fn begin(
    gateway: &Gateway,
    session: &Session,
    selector: Option<TransactionSelector>,
) -> Result<(Box<ReadOnlyTransaction>, Option<Transaction>), Status> {
    match choose(gateway, session, selector, None).await? {
        Chosen::ReadOnly(reads, reply) => Ok((reads, reply.map(|reply| *reply))),
        _ => Err(failure::invalid("Only a read-only transaction can be partitioned")),
    }
}

fn count(options: Option<PartitionOptions>) -> usize {
    let asked = options.and_then(|options| usize::try_from(options.max_partitions).ok());
    asked.filter(|count| *count > 0).unwrap_or(PARTITIONS).min(PARTITIONS_MAX)
}

/// Checks a query's partition token, and returns its range unless it has all keys.
pub(super) fn check_query(
    session: &Session,
    request: &ExecuteSqlRequest,
) -> Result<Option<KeyRange>, Status> {
    range_of(session, &request.partition_token, || {
        query_digest(&request.sql, request.params.as_ref())
    })
}

/// Like [`check_query`], for a read.
pub(super) fn check_read(
    session: &Session,
    request: &ReadRequest,
) -> Result<Option<KeyRange>, Status> {
    let ReadRequest { table, index, columns, key_set, .. } = request;
    if !request.partition_token.is_empty() && request.limit != 0 {
        return Err(failure::invalid("A read of a partition cannot have a limit"));
    }
    range_of(session, &request.partition_token, || {
        read_digest(table, index, columns, key_set.as_ref())
    })
}

fn range_of(
    session: &Session,
    token: &Bytes,
    digest: impl FnOnce() -> u64,
) -> Result<Option<KeyRange>, Status> {
    if token.is_empty() {
        return Ok(None);
    }
    let foreign = || failure::invalid("The partition token belongs to another request");
    match token.strip_prefix(&head(session, digest())[..]).ok_or_else(foreign)? {
        [] => Ok(None),
        range => proto::codec::decode(range).map(Some).map_err(|_| foreign()),
    }
}

fn head(session: &Session, digest: u64) -> Vec<u8> {
    [&digest.to_be_bytes(), session.database.prefix().as_bytes()].concat()
}

fn tokens(session: &Session, digest: u64, ranges: &[KeyRange]) -> Vec<Partition> {
    let token = |range: &KeyRange| {
        let mut token = head(session, digest);
        if *range != KeyRange::all() {
            token.extend(proto::codec::encode(range));
        }
        Partition { partition_token: token.into() }
    };
    ranges.iter().map(token).collect()
}

fn query_digest(sql: &str, params: Option<&Struct>) -> u64 {
    let params = params.map(Message::encode_to_vec).unwrap_or_default();
    digest(&[sql.as_bytes(), &params])
}

fn read_digest(table: &str, index: &str, columns: &[String], keys: Option<&KeySet>) -> u64 {
    let keys = keys.map(Message::encode_to_vec).unwrap_or_default();
    digest(&[table.as_bytes(), index.as_bytes(), columns.join("\n").as_bytes(), &keys])
}

/// Any server of any release may check the token that holds this, so the function is fixed.
fn digest(parts: &[&[u8]]) -> u64 {
    let mut hasher = SipHasher13::new();
    for part in parts {
        hasher.write(&(part.len() as u64).to_le_bytes());
        hasher.write(part);
    }
    hasher.finish()
}

#[test]
fn the_digest_is_that_of_earlier_releases() {
    assert_eq!(digest(&[b"books", b"", b"id\ntitle"]), 13_047_830_849_282_172_338);
}
