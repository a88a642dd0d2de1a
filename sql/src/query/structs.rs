//! STRUCT values in Arrow.
//!
//! The Arrow type of a STRUCT includes its field names and types, but [`Type::Struct`] includes
//! neither. This module therefore uses the Arrow type to convert values.

use super::scan::batch::Builder;
use super::scan::convert::{arrow_type, result_type, rows_of};
use datafusion::arrow::array::{Array, ArrayRef, ListArray, StructArray};
use datafusion::arrow::buffer::{NullBuffer, OffsetBuffer};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Field as ArrowField, Fields};
use datafusion::arrow::error::ArrowError;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Element, Error, Field, Struct, Type, Value};

/// Whether a type is a STRUCT or an array of STRUCTs.
pub(crate) fn has_fields(data_type: &DataType) -> bool {
    match data_type {
        DataType::Struct(_) => true,
        DataType::List(element) => has_fields(element.data_type()),
        _ => false,
    }
}

/// Returns the fields of a STRUCT, or of the STRUCTs in an array. Other types have none.
pub(crate) fn fields_of(data_type: &DataType) -> Arc<[Field]> {
    match data_type {
        DataType::Struct(fields) => fields.iter().map(|field| field_of(field)).collect(),
        DataType::List(element) => fields_of(element.data_type()),
        _ => Arc::new([]),
    }
}

/// Returns the name and the type of a field or a column.
pub(crate) fn field_of(field: &ArrowField) -> Field {
    let own = field.data_type();
    Field { fields: fields_of(own), ..Field::new(field.name().clone(), result_type(own)) }
}

/// Returns the values of an array of STRUCTs.
///
/// # Errors
/// `OutOfRange` if a number does not fit into its type.
pub(crate) fn values(of: &StructArray) -> Result<Vec<Value>> {
    let fields = fields_of(of.data_type());
    let value = |(row, values): (usize, Vec<Value>)| {
        if of.is_null(row) { Value::Null } else { Struct { fields: fields.clone(), values }.into() }
    };
    Ok(rows_of(of.columns(), of.len())?.into_iter().enumerate().map(value).collect())
}

/// Returns the Arrow type for a function's result. STRUCTs in the result come from the arguments,
/// so they have the same fields.
pub(crate) fn type_of_result(result: &Type, arguments: &[DataType]) -> DataType {
    if !matches!(result, Type::Struct | Type::Array(Element::Struct)) {
        return arrow_type(result);
    }
    let found = arguments.iter().find_map(|argument| match argument {
        DataType::Struct(fields) => Some(fields),
        DataType::List(element) => match element.data_type() {
            DataType::Struct(fields) => Some(fields),
            _ => None,
        },
        _ => None,
    });
    let element = found.map_or(DataType::Null, |fields| DataType::Struct(fields.clone()));
    match result {
        Type::Struct => element,
        _ => DataType::List(Arc::new(ArrowField::new_list_field(element, true))),
    }
}

/// Builds an array of a type that [has fields](has_fields).
///
/// # Errors
/// `Internal` if a value has another type.
pub(crate) fn array(values: Vec<Value>, data_type: &DataType) -> Result<ArrayRef> {
    let valid: NullBuffer = values.iter().map(|value| !value.is_null()).collect();
    let built = match data_type {
        DataType::Struct(fields) => {
            let rows = valid.len();
            let columns = columns(values, fields)?;
            StructArray::try_new_with_length(fields.clone(), columns, Some(valid), rows).map(to_ref)
        }
        DataType::List(element) if has_fields(data_type) => {
            let mut lengths = Vec::with_capacity(values.len());
            let mut elements = Vec::new();
            for value in values {
                let list = match value {
                    Value::Null => Vec::new(),
                    Value::Array(list) => list,
                    _ => return Err(wrong_type()),
                };
                lengths.push(list.len());
                elements.extend(list);
            }
            let elements = array(elements, element.data_type())?;
            let lists = OffsetBuffer::from_lengths(lengths);
            ListArray::try_new(element.clone(), lists, elements, Some(valid)).map(to_ref)
        }
        other => {
            let mut builder = Builder::new(&result_type(other), values.len());
            values.iter().try_for_each(|value| builder.append_value(value))?;
            cast(&builder.finish(), other)
        }
    };
    built.map_err(|error: ArrowError| Error::internal(error.to_string()))
}

fn to_ref(array: impl Array + 'static) -> ArrayRef {
    Arc::new(array)
}

/// Builds one array per STRUCT field. If a STRUCT is NULL, all its fields are NULL.
fn columns(values: Vec<Value>, fields: &Fields) -> Result<Vec<ArrayRef>> {
    let mut columns = vec![Vec::with_capacity(values.len()); fields.len()];
    for value in values {
        let row = match value {
            Value::Null => vec![Value::Null; fields.len()],
            Value::Struct(of) if of.values.len() == fields.len() => of.values,
            _ => return Err(wrong_type()),
        };
        for (column, value) in columns.iter_mut().zip(row) {
            column.push(value);
        }
    }
    let column = |(values, field): (Vec<Value>, &Arc<ArrowField>)| array(values, field.data_type());
    columns.into_iter().zip(fields).map(column).collect()
}

fn wrong_type() -> Error {
    Error::internal("a value does not have the STRUCT type of its column")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::scan::convert;

    #[test]
    fn values_come_back_from_arrow() {
        let inner: Arc<[Field]> = [Field::new("x", Type::Int64)].into();
        let array_of = Type::Array(Element::Struct);
        let fields: Arc<[Field]> = [
            Field::new("", Type::String(None)),
            Field { fields: inner.clone(), ..Field::new("list", array_of) },
        ]
        .into();
        let one = Value::from(Struct { fields: inner, values: vec![1.into()] });
        let of = |list: Value| {
            Value::from(Struct { fields: fields.clone(), values: vec!["a".into(), list] })
        };
        let rows = vec![
            Value::Array(vec![of(Value::Array(vec![one, Value::Null])), Value::Null]),
            Value::Null,
            Value::Array(vec![of(Value::Null), of(Value::Array(vec![]))]),
        ];
        let inner = Fields::from(vec![ArrowField::new("x", DataType::Int64, true)]);
        let list = |fields: Fields| {
            DataType::List(Arc::new(ArrowField::new_list_field(DataType::Struct(fields), true)))
        };
        let data_type = list(Fields::from(vec![
            ArrowField::new("", DataType::Utf8, true),
            ArrowField::new("list", list(inner), true),
        ]));
        assert_eq!(*fields_of(&data_type), *fields);
        let built = array(rows.clone(), &data_type).expect("the values fit");
        assert_eq!(built.data_type(), &data_type);
        assert_eq!(convert::values(&built).expect("as before"), rows);
        assert_eq!(convert::values(&built.slice(1, 2)).expect("as before"), rows[1..]);
        assert!(array(vec![Value::Int64(1)], &data_type).is_err());
    }
}
