//! Converts type names in statements to this crate's types and to DataFusion's.

use crate::query::scan::convert::arrow_type;
use datafusion::arrow::datatypes::{DataType as ArrowType, Field, FieldRef, TimeUnit};
use datafusion::logical_expr::planner::TypePlanner;
use scalar::functions::time::{offset, offsets::Clocks};
use sqlparser::ast::{
    ArrayElemTypeDef, DataType, ExactNumberInfo, Expr, Ident, ObjectName, StructBracketKind,
    TimezoneInfo, Value as Literal,
};
use std::sync::Arc;
use tables::Error;
use tables::internal::Result;
use tables::{Code, Type};

/// The type name for a TIMESTAMP with a time zone. Only the `dialect` module generates it.
const ZONED: &str = "$zoned";

/// Another name for UTC. `AT TIME ZONE 'UTC'` is translated to this name, because a timestamp whose
/// Arrow zone is `UTC` is treated as having no explicit zone.
const EXPLICIT_UTC: &str = "+00:00";

/// Returns the type that a query names, for example `ARRAY<INT64>` in `CAST(x AS ARRAY<INT64>)`.
///
/// # Errors
/// `Unsupported` if there is no such type.
pub(crate) fn named(sql_type: &DataType) -> Result<Type> {
    Ok(match sql_type {
        DataType::Bool | DataType::Boolean => Type::Bool,
        DataType::Int64 => Type::Int64,
        DataType::Float64 => Type::Float64,
        DataType::Float32 => Type::Float32,
        DataType::Numeric(ExactNumberInfo::None) => Type::Numeric,
        DataType::String(None) => Type::String(None),
        DataType::Bytes(None) => Type::Bytes(None),
        DataType::JSON => Type::Json,
        DataType::Uuid => Type::Uuid,
        DataType::Date => Type::Date,
        DataType::Timestamp(None, _) => Type::Timestamp,
        DataType::Array(ArrayElemTypeDef::AngleBracket(element)) => {
            let element = named(element)?.as_element();
            Type::Array(element.ok_or_else(|| unknown(sql_type))?)
        }
        DataType::String(Some(_)) | DataType::Bytes(Some(_)) | DataType::Numeric(_) => {
            return Err(Error::unsupported(format!("{sql_type} is not supported in a query"))
                .with_hint("write the type without a length"));
        }
        other => return Err(unknown(other)),
    })
}

fn unknown(sql_type: &DataType) -> Error {
    Error::new(Code::NotAllowed, format!("type {sql_type} does not exist")).with_hint(
        "types are BOOL, INT64, FLOAT32, FLOAT64, NUMERIC, STRING, BYTES, JSON, UUID, DATE, \
         TIMESTAMP and ARRAY<…>",
    )
}

/// Returns the syntax tree representation of a type.
pub(crate) fn name_of(data_type: &Type) -> DataType {
    match data_type {
        Type::Bool => DataType::Bool,
        Type::Int64 => DataType::Int64,
        Type::Float64 => DataType::Float64,
        Type::Float32 => DataType::Float32,
        Type::Numeric => DataType::Numeric(ExactNumberInfo::None),
        Type::String(_) => DataType::String(None),
        Type::Bytes(_) => DataType::Bytes(None),
        Type::Json => DataType::JSON,
        Type::Uuid => DataType::Uuid,
        Type::Date => DataType::Date,
        Type::Timestamp => DataType::Timestamp(None, TimezoneInfo::None),
        Type::Struct => DataType::Struct(Vec::new(), StructBracketKind::AngleBrackets),
        Type::Array(element) => {
            let element = Box::new(name_of(&Type::from(*element)));
            DataType::Array(ArrayElemTypeDef::AngleBracket(element))
        }
    }
}

/// Provides the Arrow types for the casts that the dialect generates.
#[derive(Debug)]
pub(crate) struct GoogleTypes;

impl TypePlanner for GoogleTypes {
    fn plan_type_field(&self, sql_type: &DataType) -> datafusion::error::Result<Option<FieldRef>> {
        let data_type = match sql_type {
            // An intermediate type between DATE and INT64, for DATE_DIFF. No column has this type.
            DataType::Int32 => ArrowType::Int32,
            DataType::Custom(name, zone) if name.to_string() == ZONED => {
                let zone = zone.first().map(|zone| Arc::from(&zone[..]));
                ArrowType::Timestamp(TimeUnit::Microsecond, zone)
            }
            other => match named(other) {
                Ok(data_type) => arrow_type(&data_type),
                Err(_) => return Ok(None),
            },
        };
        Ok(Some(Arc::new(Field::new("", data_type, true))))
    }
}

/// The type of `timestamp AT TIME ZONE 'zone'`. DataFusion would use nanoseconds, which cannot
/// express times after the year 2262.
///
/// # Errors
/// `Unsupported` for a zone that is not a literal.
pub(crate) fn zoned(zone: &Expr) -> Result<DataType> {
    if let Expr::Value(value) = zone
        && let Literal::SingleQuotedString(name) = &value.value
    {
        let zoned = ObjectName::from(vec![Ident::new(ZONED)]);
        let name = if name == "UTC" { EXPLICIT_UTC } else { &name[..] };
        let name = match offset(name) {
            // Arrow reads an offset in the form `+09:00`.
            Some(Clocks::Fixed(seconds)) => {
                let sign = if seconds < 0 { '-' } else { '+' };
                let minutes = seconds.abs() / 60;
                format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60)
            }
            _ => name.to_owned(),
        };
        return Ok(DataType::Custom(zoned, vec![name]));
    }
    let error = Error::unsupported(format!("AT TIME ZONE {zone} is not supported"));
    Err(error.with_hint("write the zone as a string: AT TIME ZONE 'Europe/Berlin'"))
}
