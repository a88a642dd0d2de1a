//! Converts between the model and the messages of the Cloud Spanner API.

use crate::fronts::Stop;
use crate::judge::model::{Key, Refusal, Rows, Statement, Table, Verb, Write};
use crate::judge::records::Mode;
use api::mutation::{self, Operation};
use api::result_set_stats::RowCount;
use api::transaction_options::{self as options, IsolationLevel, read_only};
use client::TimestampBound;
use googleapis_tonic_google_spanner_v1::google::spanner::v1 as api;
use prost_types::value::Kind;
use prost_types::{ListValue, Timestamp, Value};
use tonic::{Code, Status};

impl From<Status> for Stop {
    fn from(status: Status) -> Stop {
        let message = status.message().to_owned();
        let refusals: &[Refusal] = match status.code() {
            Code::AlreadyExists => &[Refusal::Duplicate],
            Code::NotFound => &[Refusal::NoRow, Refusal::NoParent],
            Code::OutOfRange => &[Refusal::Check],
            Code::FailedPrecondition => &[Refusal::Null, Refusal::Reference],
            Code::InvalidArgument => &[Refusal::UnknownName],
            Code::Aborted => return Stop::Aborted(message),
            Code::Unavailable | Code::DeadlineExceeded => return Stop::Unavailable(message),
            Code::Unknown => return Stop::Unknown(message),
            code => return Stop::Wrong(format!("{code:?}: {message}")),
        };
        Stop::Refused(refusals, message)
    }
}

pub fn options(mode: Mode, bound: TimestampBound) -> api::TransactionOptions {
    let timestamp_bound = Some(match bound {
        TimestampBound::ReadTimestamp(at) => {
            let micros = at.micros().cast_signed();
            let (seconds, nanos) = (micros / 1_000_000, (micros % 1_000_000 * 1_000) as i32);
            read_only::TimestampBound::ReadTimestamp(Timestamp { seconds, nanos })
        }
        _ => read_only::TimestampBound::Strong(true),
    });
    let kind = if mode.is_snapshot() {
        options::Mode::ReadOnly(options::ReadOnly { return_read_timestamp: true, timestamp_bound })
    } else {
        options::Mode::ReadWrite(options::ReadWrite::default())
    };
    let level = if mode == Mode::RepeatableRead {
        IsolationLevel::RepeatableRead
    } else {
        IsolationLevel::Unspecified
    };
    api::TransactionOptions {
        mode: Some(kind),
        isolation_level: level.into(),
        ..Default::default()
    }
}

pub fn micros(at: Option<Timestamp>) -> Result<u64, Stop> {
    let at = at.ok_or(Stop::Wrong("the answer has no timestamp".into()))?;
    Ok((at.seconds * 1_000_000 + i64::from(at.nanos / 1_000)).cast_unsigned())
}

pub fn columns(table: Table) -> Vec<String> {
    table.columns().iter().map(|name| name.to_string()).collect()
}

pub fn key_set(key: Key) -> Option<api::KeySet> {
    Some(api::KeySet { keys: vec![list(key.values())], ..Default::default() })
}

pub fn mutation(&Write(verb, key, row): &Write) -> api::Mutation {
    let table = key.0.name().to_owned();
    let write =
        mutation::Write { table, columns: columns(key.0), values: vec![list(key.with(row))] };
    let operation = match verb {
        Verb::Insert => Operation::Insert(write),
        Verb::Update => Operation::Update(write),
        Verb::Upsert => Operation::InsertOrUpdate(write),
        Verb::Delete => {
            Operation::Delete(mutation::Delete { table: write.table, key_set: key_set(key) })
        }
    };
    api::Mutation { operation: Some(operation) }
}

fn list(numbers: Vec<Option<i64>>) -> ListValue {
    let kind = |number: Option<i64>| {
        number.map_or(Kind::NullValue(0), |number| Kind::StringValue(number.to_string()))
    };
    ListValue {
        values: numbers.into_iter().map(|number| Value { kind: Some(kind(number)) }).collect(),
    }
}

/// Joins the messages of a stream. No value is large enough to be split.
pub fn whole(parts: Vec<api::PartialResultSet>) -> api::ResultSet {
    let metadata = parts.iter().find_map(|part| part.metadata.clone());
    let stats = parts.iter().find_map(|part| part.stats.clone());
    let row_type = metadata.as_ref().and_then(|metadata| metadata.row_type.as_ref());
    let width = row_type.map_or(0, |row_type| row_type.fields.len());
    let values = Vec::from_iter(parts.into_iter().flat_map(|part| part.values));
    let rows = values.chunks(width.max(1)).map(|row| ListValue { values: row.to_vec() }).collect();
    api::ResultSet { metadata, rows, stats, ..Default::default() }
}

pub fn rows(statement: &Statement, result: &api::ResultSet) -> Rows {
    let number = |value: &Value| match &value.kind {
        Some(Kind::StringValue(text)) if let Ok(number) = text.parse() => Some(number),
        Some(Kind::NullValue(_)) => None,
        other => panic!("O1: a column of numbers holds {other:?}"),
    };
    match result.stats.as_ref().and_then(|stats| stats.row_count) {
        Some(RowCount::RowCountExact(count)) if statement.is_counted() => vec![vec![Some(count)]],
        _ => result.rows.iter().map(|row| row.values.iter().map(number).collect()).collect(),
    }
}

pub fn off_the_leaders() -> api::DirectedReadOptions {
    use api::directed_read_options::{ExcludeReplicas, ReplicaSelection, Replicas};
    let leader = ReplicaSelection { location: "leader".into(), ..Default::default() };
    let excluded = ExcludeReplicas { replica_selections: vec![leader] };
    api::DirectedReadOptions { replicas: Some(Replicas::ExcludeReplicas(excluded)) }
}

pub fn low_priority() -> api::RequestOptions {
    api::RequestOptions {
        priority: api::request_options::Priority::Low.into(),
        ..Default::default()
    }
}
