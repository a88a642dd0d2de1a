//! The rows of a change stream's function. Each has one record, of one of three kinds.

use crate::convert;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{StructType, Type, TypeCode};
use prost_types::value::Kind;
use prost_types::{ListValue, Value};
use serde_json::{Value as Json, json};
use sql::catalog::Dialect;
use sql::{Element, Field};
use std::collections::BTreeMap;
use tables::postgres::{BaseType, Declared, STREAM_FUNCTION};
use tables::{ChangeRecord, ChangedColumn};
use truetime::Timestamp;

/// The type of a row.
pub(super) fn row_type() -> StructType {
    use sql::Type::{Bool, Int64, Json, Timestamp};
    const TEXT: sql::Type = sql::Type::String(None);
    let field = Field::new;
    let list = |name: &str, fields: Vec<Field>| Field {
        fields: fields.into(),
        ..Field::new(name, sql::Type::Array(Element::Struct))
    };
    let columns = vec![
        field("name", TEXT),
        field("type", Json),
        field("is_primary_key", Bool),
        field("ordinal_position", Int64),
    ];
    let data = vec![
        field("commit_timestamp", Timestamp),
        field("record_sequence", TEXT),
        field("server_transaction_id", TEXT),
        field("is_last_record_in_transaction_in_partition", Bool),
        field("table_name", TEXT),
        list("column_types", columns),
        list(
            "mods",
            vec![field("keys", Json), field("new_values", Json), field("old_values", Json)],
        ),
        field("mod_type", TEXT),
        field("value_capture_type", TEXT),
        field("number_of_records_in_transaction", Int64),
        field("number_of_partitions_in_transaction", Int64),
        field("transaction_tag", TEXT),
        field("is_system_transaction", Bool),
    ];
    let child = vec![
        field("token", TEXT),
        field("parent_partition_tokens", sql::Type::Array(Element::String(None))),
    ];
    let children = vec![
        field("start_timestamp", Timestamp),
        field("record_sequence", TEXT),
        list("child_partitions", child),
    ];
    let kinds = vec![
        list("data_change_record", data),
        list("heartbeat_record", vec![field("timestamp", Timestamp)]),
        list("child_partitions_record", children),
    ];
    convert::struct_message(&[list("ChangeRecord", kinds)])
}

/// The type of a row in PostgreSQL's dialect, where a record is one document.
pub(super) fn json_row_type(stream: &str) -> StructType {
    let column = Field::new(format!("{STREAM_FUNCTION}{stream}"), sql::Type::Json);
    convert::struct_message(&[Field { declared: Some(BaseType::Jsonb.into()), ..column }])
}

/// Converts the value of a row to that of [`json_row_type`]. `of` is [`row_type`].
pub(super) fn in_json(value: Value, of: &StructType) -> Value {
    let list = of.fields.first().and_then(|column| column.r#type.as_ref());
    let kinds = list.map(|list| typed_json(json_of(value), list)).unwrap_or_default();
    let kinds = kinds[0].as_object().into_iter().flatten();
    let record = kinds.filter_map(|(kind, records)| Some((kind, records.get(0)?)));
    plain(json!(record.collect::<BTreeMap<_, _>>()).to_string())
}

/// Turns the lists of STRUCTs into objects, and the texts of numbers and documents into these.
fn typed_json(value: Json, of: &Type) -> Json {
    match (value, &of.array_element_type, &of.struct_type) {
        (Json::Array(all), Some(element), _) => {
            all.into_iter().map(|one| typed_json(one, element)).collect()
        }
        (Json::Array(all), _, Some(row)) => {
            let field = |(value, field): (Json, &convert::FieldMessage)| {
                Some((field.name.clone(), typed_json(value, field.r#type.as_ref()?)))
            };
            Json::Object(all.into_iter().zip(&row.fields).filter_map(field).collect())
        }
        (Json::String(text), ..) if matches!(of.code(), TypeCode::Int64 | TypeCode::Json) => {
            text.parse().unwrap_or(Json::String(text))
        }
        (other, ..) => other,
    }
}

pub(super) fn data(at: Timestamp, record: &ChangeRecord, dialect: Dialect) -> Value {
    let column = |of: &ChangedColumn| {
        let described = convert::type_message(&Field {
            proto: of.proto.clone(),
            declared: (dialect == Dialect::Postgres).then(|| Declared::of_stored(of.data_type)),
            ..Field::new("", of.data_type)
        });
        list([
            plain(&of.name[..]),
            plain(type_json(&described).to_string()),
            plain(of.is_key),
            plain(i64::from(of.position)),
        ])
    };
    let object = |values: &Vec<(usize, sql::Value)>| {
        let pairs = values
            .iter()
            .map(|(column, value)| (&record.columns[*column].name, json_of(convert::write(value))));
        plain(json!(pairs.collect::<BTreeMap<_, _>>()).to_string())
    };
    row(
        0,
        list([
            plain(at),
            plain(format!("{:08}", record.number)),
            plain(&record.transaction[..]),
            plain(record.number + 1 == record.total),
            plain(&record.table[..]),
            list(record.columns.iter().map(column)),
            list(record.rows.iter().map(|parts| list(parts.iter().map(object)))),
            plain(record.kind.name()),
            plain(record.capture.name()),
            plain(i64::from(record.total)),
            plain(1),
            plain(&record.tag[..]),
            plain(record.is_system),
        ]),
    )
}

pub(super) fn heartbeat(at: Timestamp) -> Value {
    row(1, list([plain(at)]))
}

/// The record that names the only partition (F14).
pub(super) fn child(start: sql::Value, token: &str) -> Value {
    row(2, list([plain(start), plain("00000000"), list([list([plain(token), list([])])])]))
}

/// The only value of a row, with a record of the kind at this position.
fn row(kind: usize, record: Value) -> Value {
    let mut kinds = [list([]), list([]), list([])];
    kinds[kind] = list([record]);
    list([list(kinds)])
}

fn plain(value: impl Into<sql::Value>) -> Value {
    convert::write(&value.into())
}

fn list(values: impl IntoIterator<Item = Value>) -> Value {
    Value { kind: Some(Kind::ListValue(ListValue { values: values.into_iter().collect() })) }
}

fn json_of(value: Value) -> Json {
    match value.kind {
        Some(Kind::BoolValue(value)) => value.into(),
        Some(Kind::NumberValue(number)) => number.into(),
        Some(Kind::StringValue(text)) => text.into(),
        Some(Kind::ListValue(list)) => list.values.into_iter().map(json_of).collect(),
        Some(Kind::NullValue(_) | Kind::StructValue(_)) | None => Json::Null,
    }
}

fn type_json(of: &Type) -> Json {
    let code = TypeCode::try_from(of.code).unwrap_or_default().as_str_name();
    match &of.array_element_type {
        Some(element) => json!({ "array_element_type": type_json(element), "code": code }),
        None if of.type_annotation != 0 => {
            json!({ "code": code, "type_annotation": of.type_annotation().as_str_name() })
        }
        None if of.proto_type_fqn.is_empty() => json!({ "code": code }),
        None => json!({ "code": code, "proto_type_fqn": of.proto_type_fqn }),
    }
}
