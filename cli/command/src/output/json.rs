//! Prints results as JSON lines.

use super::Heading;
use serde_json::Value as Json;
use sql::Value;
use std::io::{self, Write};

/// If several columns have the same name, renames them to `name`, `name_2` and so on. If a JSON
/// object has duplicate keys, most programs keep only the last one.
pub fn distinct(mut headings: Vec<Heading>) -> Vec<Heading> {
    for column in 1..headings.len() {
        let name = headings[column].name.clone();
        let (before, rest) = headings.split_at_mut(column);
        let is_taken = |name: &str| before.iter().any(|other| other.name == name);
        let mut number = 2;
        while is_taken(&rest[0].name) {
            rest[0].name = format!("{name}_{number}");
            number += 1;
        }
    }
    headings
}

/// Prints a row as an object, with the columns in result order.
pub fn write_row(out: &mut dyn Write, headings: &[Heading], row: &[Value]) -> io::Result<()> {
    out.write_all(b"{")?;
    for (column, (heading, value)) in headings.iter().zip(row).enumerate() {
        if column > 0 {
            out.write_all(b",")?;
        }
        write!(out, "{}:", Json::from(heading.name.as_str()))?;
        write_value(out, value)?;
    }
    out.write_all(b"}\n")
}

/// Prints a value. A number that JSON cannot express (`NaN`, `inf`) becomes a string, and so does
/// NUMERIC, which most programs would round.
pub(super) fn write_value(out: &mut dyn Write, value: &Value) -> io::Result<()> {
    let json = match value {
        Value::Null => Json::Null,
        Value::Bool(bool) => Json::from(*bool),
        Value::Int64(int) => Json::from(*int),
        Value::Float64(float) if float.is_finite() => Json::from(*float),
        Value::Float32(_) | Value::Json(_) => {
            return write!(out, "{}", value.as_json());
        }
        Value::Array(_) | Value::Struct(_) => return write!(out, "{value}"),
        other => Json::from(other.to_string()),
    };
    write!(out, "{json}")
}
