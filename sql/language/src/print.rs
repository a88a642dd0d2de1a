//! Prints a value of either dialect as a literal of either dialect. [`Dialect`] prints names and
//! types.

use crate::googlesql::parse::Literal;
use scalar::functions::time::conversions::has_nanos;
use scalar::postgres::text::show;
use tables::catalog::Dialect;
use tables::{Error, Field, Result, Type, Value};

/// The literal that stores this value in a column of the field's type.
///
/// # Errors
/// The dialect cannot hold the value.
pub fn literal(dialect: Dialect, value: &Value, field: &Field) -> Result<String> {
    let list = |elements: &[Value], field: &Field| {
        let elements = elements.iter().map(|element| literal(dialect, element, field));
        elements.collect::<Result<Vec<_>>>().map(|elements| elements.join(", "))
    };
    Ok(match (dialect, value) {
        (Dialect::GoogleSql, Value::Array(elements)) => format!("[{}]", list(elements, field)?),
        (Dialect::GoogleSql, Value::Decimal(_)) => Literal(&as_numeric(value)?).to_string(),
        (Dialect::GoogleSql, Value::Json(text)) if field.declared.is_some() => {
            Literal(&Value::parse(&tables::postgres::Jsonb::parse(text)?.to_string(), &Type::Json)?)
                .to_string()
        }
        (Dialect::GoogleSql, _) | (_, Value::Null | Value::Bool(_) | Value::Int64(_)) => {
            Literal(value).to_string()
        }
        (_, Value::Interval(span)) if span.nanos() % 1_000 != 0 => {
            return Err(Error::type_error("PostgreSQL's dialect has no interval with nanoseconds"));
        }
        (_, Value::Bytes(bytes)) => dialect.bytes(bytes),
        (_, Value::Timestamp(at)) if at.nanos != 0 => {
            format!("spanner.timestamp_with_nanos('{value}')")
        }
        (_, Value::Array(elements)) if has_nanos(&value.into()) => {
            format!(
                "ARRAY[{}]",
                list(elements, &Field { data_type: Type::Timestamp, ..field.clone() })?
            )
        }
        _ => {
            match show(&(&without_numerics(value)).into(), &scalar::Type::of_field(field), None)? {
                text if text.contains('\0') => {
                    return Err(Error::type_error(
                        "PostgreSQL's dialect has no text with the character U+0000",
                    ));
                }
                text => dialect.string(&text),
            }
        }
    })
}

/// Converts a `numeric` of PostgreSQL's dialect, unless it would lose digits.
fn as_numeric(decimal: &Value) -> Result<Value> {
    let text = decimal.to_string();
    let digits =
        if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
    let numeric =
        Value::parse(digits, &Type::Numeric).ok().filter(|same| same.to_string() == digits);
    numeric.ok_or_else(|| Error::type_error(format!("GoogleSQL's NUMERIC cannot hold {text}")))
}

/// Replaces GoogleSQL's NUMERIC by its text, which is the same in both dialects.
fn without_numerics(value: &Value) -> Value {
    match value {
        Value::Numeric(_) => value.to_string().into(),
        Value::Array(elements) => Value::Array(elements.iter().map(without_numerics).collect()),
        other => other.clone(),
    }
}

/// The name in the catalog that a user means who writes a table's name outside of a statement.
pub fn read_name(dialect: Dialect, written: &str) -> String {
    match dialect {
        Dialect::GoogleSql => written.trim().replace(['`', '"'], ""),
        Dialect::Postgres => match &scalar::postgres::session::name_parts(written)[..] {
            [schema, name] => crate::postgres::full_name(schema, name),
            parts => parts.join("."),
        },
    }
}

/// Like [`read_name`], for a table. Without a schema, the name can mean a temporary one.
pub fn read_table_name(catalog: &tables::catalog::Catalog, written: &str) -> String {
    let name = read_name(catalog.dialect, written);
    let has_schema = catalog.dialect == Dialect::Postgres
        && scalar::postgres::session::name_parts(written).len() > 1;
    if has_schema { name } else { crate::names::meant(catalog, &name).into_owned() }
}
