//! What strict mode refuses in a request, apart from its SQL.

use crate::convert::failure::{self, Request};
use prost_types::value::Kind;
use sql::Value;
use sql::strict::{check_request, check_value, refusal};
use tables::Result;
use tables::catalog::{Column, Table};
use tonic::Status;

/// Checks the form in which a value was sent. `value` is what the server has read from `message`.
pub(crate) fn check_sent(message: &prost_types::Value, value: &Value) -> Result<()> {
    match (&message.kind, value) {
        (Some(Kind::ListValue(list)), Value::Array(elements)) => {
            list.values.iter().zip(elements).try_for_each(|(sent, read)| check_sent(sent, read))
        }
        (Some(Kind::StringValue(text)), Value::Timestamp(_))
            if *value != Value::PENDING_COMMIT_TIMESTAMP
                && !(text.contains('T') && text.ends_with('Z')) =>
        {
            Err(refusal("this form of a TIMESTAMP", "send it in UTC, as in 2024-01-31T12:00:00Z"))
        }
        (Some(Kind::NumberValue(number)), Value::Float32(read))
            if number.is_finite() && read.is_infinite() =>
        {
            Err(refusal("a number beyond the range of FLOAT32", "use FLOAT64"))
        }
        _ => Ok(()),
    }
}

/// Like [`check_sent`], for the new value of a column.
pub(crate) fn check_written(message: &prost_types::Value, value: &Value) -> Result<(), Status> {
    let checked = check_sent(message, value).and_then(|()| check_value(value));
    checked.map_err(|error| failure::status(&error.with_code(tables::Code::Type), Request::Rows))
}

/// Checks that an `insert_or_update` of the columns at `places` could insert a row. Cloud Spanner
/// demands that even if the row is stored.
pub(crate) fn check_complete(table: &Table, places: &[usize]) -> Result<(), Status> {
    let is_missing = |(place, column): &(usize, &Column)| {
        let has_source =
            column.default.is_some() || column.generated.is_some() || column.sequence.is_some();
        column.not_null && !has_source && !places.contains(place)
    };
    let Some((_, column)) = table.columns().iter().enumerate().find(is_missing) else {
        return Ok(());
    };
    let feature = format!("insert_or_update without the NOT NULL column `{}`", column.name);
    let error = refusal(feature, "give the column, or use update");
    Err(failure::status(&error.with_code(tables::Code::Type), Request::Rows))
}

/// Checks the statements of a request that changes a schema, and the id of its operation.
pub(crate) fn check_changes(statements: &[String], operation: &str) -> Result<(), Status> {
    let is_valid = |(index, byte): (usize, u8)| {
        byte.is_ascii_lowercase() || index > 0 && (byte.is_ascii_digit() || byte == b'_')
    };
    if !operation.bytes().enumerate().all(is_valid) {
        let hint = "use lowercase letters, digits and underscores, and a letter first";
        return Err(failure::status(&refusal("this operation id", hint), Request::Schema));
    }
    let check = |sql: &String| check_request(sql).map_err(|error| failure::of_change(&error, sql));
    statements.iter().try_for_each(check)
}
