//! Parameters of type STRUCT and ARRAY of STRUCT.

use crate::convert::failure;
use crate::convert::{self, read_type};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{StructType, Type};
use prost_types::value::Kind;
use prost_types::{ListValue, Value};
use sql::catalog::Dialect;
use sql::{Element, Field, Params, Struct};
use std::collections::BTreeMap;
use std::sync::Arc;
use tonic::Status;

/// Parses a statement's parameters. `known` holds the types inferred from the statement itself.
///
/// # Errors
/// `INVALID_ARGUMENT` if a value does not match its type. For declared types, see [`read_type`].
pub(crate) fn read_params(
    dialect: Dialect,
    values: Option<&prost_types::Struct>,
    declared: &BTreeMap<String, Type>,
    known: &BTreeMap<String, Option<sql::Type>>,
) -> Result<Params, Status> {
    let mut params = Params::new();
    for (name, value) in values.iter().flat_map(|values| &values.fields) {
        let lower = name.to_lowercase();
        let declared = declared.get(name);
        let own = declared.map(read_type).transpose()?.flatten();
        let value = match (declared, own) {
            (Some(declared), Some(own)) if struct_type(&own, declared).is_some() => {
                read(value, &own, declared)
            }
            (_, Some(own)) => convert::read_in(dialect, value, &own),
            _ => {
                // A place such as `ABS(@p)` takes a float too, and an INT64 is sent as a string.
                let is_float = matches!(value.kind, Some(Kind::NumberValue(_)));
                let known = known.get(&lower).copied().flatten();
                let known = known.filter(|of| !(is_float && *of == sql::Type::Int64));
                convert::read_in(dialect, value, &known.unwrap_or_else(|| convert::guessed(value)))
            }
        };
        let value = value.map_err(|error| {
            failure::invalid(format!("Invalid value for parameter {name}: {}", error.message()))
        })?;
        params.insert(lower, value);
    }
    Ok(params)
}

/// Parses a value of the declared type. `own` is that type as a SQL type, which does not include
/// the fields of a STRUCT.
///
/// # Errors
/// `INVALID_ARGUMENT` if the value does not match the type.
pub(crate) fn read(
    message: &Value,
    own: &sql::Type,
    declared: &Type,
) -> Result<sql::Value, Status> {
    let Some(fields) = struct_type(own, declared) else { return convert::read(message, own) };
    let names = read_fields(fields)?;
    let refuse = || failure::invalid("The value of a STRUCT is a list of its fields");
    let row = |message: &Value| match &message.kind {
        Some(Kind::NullValue(_)) => Ok(sql::Value::Null),
        Some(Kind::ListValue(list)) => read_row(list, fields, &names),
        _ => Err(refuse()),
    };
    match (&message.kind, own) {
        (Some(Kind::ListValue(list)), sql::Type::Array(_)) => {
            list.values.iter().map(row).collect::<Result<_, _>>().map(sql::Value::Array)
        }
        _ => row(message),
    }
}

/// Returns the type's field declarations, or `None` if it has none.
fn struct_type<'t>(own: &sql::Type, declared: &'t Type) -> Option<&'t StructType> {
    match own {
        sql::Type::Struct => declared.struct_type.as_ref(),
        sql::Type::Array(Element::Struct) => {
            declared.array_element_type.as_deref()?.struct_type.as_ref()
        }
        _ => None,
    }
}

fn read_row(
    list: &ListValue,
    fields: &StructType,
    names: &Arc<[Field]>,
) -> Result<sql::Value, Status> {
    if list.values.len() != names.len() {
        let found = list.values.len();
        let requested = names.len();
        let message = format!("A STRUCT with {requested} fields has {found} values");
        return Err(failure::invalid(message));
    }
    let types = fields.fields.iter().filter_map(|field| field.r#type.as_ref());
    let values = list.values.iter().zip(names.iter()).zip(types);
    let values = values.map(|((value, name), declared)| read(value, &name.data_type, declared));
    let values = values.collect::<Result<_, _>>()?;
    Ok(Struct { fields: names.clone(), values }.into())
}

fn read_fields(of: &StructType) -> Result<Arc<[Field]>, Status> {
    let field = |field: &convert::FieldMessage| {
        let missing = || failure::invalid(format!("The field {} has no type", field.name));
        let declared = field.r#type.as_ref().ok_or_else(missing)?;
        let data_type = read_type(declared)?.ok_or_else(missing)?;
        read_field(&field.name, data_type, declared)
    };
    of.fields.iter().map(field).collect()
}

/// Describes a field or a parameter. `own` is as for [`read`].
fn read_field(name: &str, own: sql::Type, declared: &Type) -> Result<Field, Status> {
    let fields = struct_type(&own, declared).map(read_fields).transpose()?;
    Ok(Field { fields: fields.unwrap_or_default(), ..Field::new(name, own) })
}

/// Returns the declared parameters that have a complete type.
///
/// # Errors
/// `INVALID_ARGUMENT` if a type is invalid.
pub(crate) fn declared_types(declared: &BTreeMap<String, Type>) -> Result<Vec<Field>, Status> {
    let mut types = Vec::new();
    for (name, declared) in declared {
        let Some(own) = read_type(declared)? else { continue };
        let needs_fields = matches!(own, sql::Type::Struct | sql::Type::Array(Element::Struct));
        if !needs_fields || struct_type(&own, declared).is_some() {
            types.push(read_field(name, own, declared)?);
        }
    }
    Ok(types)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::{struct_message, type_message, write};

    /// An `ARRAY<STRUCT<id INT64, tags ARRAY<STRING>>>`.
    fn keys() -> Field {
        let tags = Field::new("tags", sql::Type::Array(Element::String(None)));
        let fields = [Field::new("id", sql::Type::Int64), tags].into();
        Field { fields, ..Field::new("", sql::Type::Array(Element::Struct)) }
    }

    #[test]
    fn structs_read_back() {
        let of = keys();
        let row = |values: Vec<sql::Value>| Struct { fields: of.fields.clone(), values }.into();
        let tags = sql::Value::Array(vec!["a".into()]);
        let value = sql::Value::Array(vec![row(vec![1.into(), tags]), sql::Value::Null]);
        let declared = type_message(&of);
        assert_eq!(read_type(&declared).expect("valid"), Some(of.data_type));
        assert_eq!(read(&write(&value), &of.data_type, &declared).expect("valid"), value);
        assert_eq!(*read_fields(&struct_message(&of.fields)).expect("valid"), *of.fields);
        let short = sql::Value::Array(vec![sql::Value::Array(vec![1.into()])]);
        let error = read(&write(&short), &of.data_type, &declared).expect_err("too short");
        assert_eq!(error.message(), "A STRUCT with 2 fields has 1 values");
    }
}
