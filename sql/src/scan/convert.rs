//! Converts between this crate's values and Arrow's.

use datafusion::arrow::array::{Array, ArrayRef, AsArray, RecordBatch, StructArray};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, Field, Float32Type, Float64Type, Int64Type, TimeUnit,
    TimestampMicrosecondType,
};
use datafusion::common::ScalarValue;
use std::sync::{Arc, LazyLock};
use tables::{Element, Error, Result, Row, Struct, Type, Value};

/// The Arrow type of NUMERIC.
pub const NUMERIC: DataType = DataType::Decimal128(38, 9);

/// Each column type except ARRAY, with its Arrow type. No two types share an Arrow type, so the
/// type of a result is never guessed.
static TYPES: LazyLock<[(Type, DataType); 11]> = LazyLock::new(|| {
    [
        (Type::Bool, DataType::Boolean),
        (Type::Int64, DataType::Int64),
        (Type::Float64, DataType::Float64),
        (Type::Float32, DataType::Float32),
        (Type::Numeric, NUMERIC),
        (Type::String(None), DataType::Utf8),
        (Type::Json, DataType::LargeUtf8),
        (Type::Bytes(None), DataType::Binary),
        (Type::Uuid, DataType::FixedSizeBinary(16)),
        (Type::Date, DataType::Date32),
        (Type::Timestamp, DataType::Timestamp(TimeUnit::Microsecond, Some(Arc::from("UTC")))),
    ]
});

/// The Arrow type of a column. No column is a STRUCT.
pub fn arrow_type(data_type: &Type) -> DataType {
    if let Type::Array(element) = data_type {
        let element = Field::new_list_field(arrow_type(&Type::from(*element)), true);
        return DataType::List(Arc::new(element));
    }
    let data_type = match data_type {
        Type::Interval | Type::Decimal | Type::Time => &Type::String(None),
        Type::TokenList => &Type::Bytes(None),
        other => other,
    };
    let found = TYPES.iter().find(|(own, _)| own.same_kind(data_type));
    found.map_or(DataType::Null, |(_, arrow)| arrow.clone())
}

/// Maps an Arrow type that [`arrow_type`] returns back to its SQL type. Returns `None` for all
/// other Arrow types.
pub fn sql_type(data_type: &DataType) -> Option<Type> {
    if let DataType::List(element) = data_type {
        return sql_type(element.data_type())?.as_element().map(Type::Array);
    }
    TYPES.iter().find(|(_, arrow)| arrow == data_type).map(|(own, _)| *own)
}

/// The SQL type used to return a result of the given Arrow type. Arrow types without a SQL
/// counterpart become STRING.
pub fn result_type(data_type: &DataType) -> Type {
    if let Some(own) = sql_type(data_type) {
        return own;
    }
    match data_type {
        DataType::Int8
        | DataType::Int16
        | DataType::Int32
        | DataType::UInt8
        | DataType::UInt16
        | DataType::UInt32
        | DataType::UInt64
        | DataType::Null => Type::Int64,
        DataType::Float16 => Type::Float64,
        DataType::Decimal32(_, _)
        | DataType::Decimal64(_, _)
        | DataType::Decimal128(_, _)
        | DataType::Decimal256(_, _) => Type::Numeric,
        DataType::LargeBinary | DataType::BinaryView | DataType::FixedSizeBinary(_) => {
            Type::Bytes(None)
        }
        DataType::Date64 => Type::Date,
        DataType::Timestamp(_, _) => Type::Timestamp,
        DataType::Dictionary(_, value) => result_type(value),
        DataType::Struct(_) => Type::Struct,
        DataType::List(element)
        | DataType::LargeList(element)
        | DataType::FixedSizeList(element, _) => {
            let element = result_type(element.data_type()).as_element();
            Type::Array(element.unwrap_or(Element::String(None)))
        }
        _ => Type::String(None),
    }
}

/// Returns the rows of a batch.
///
/// # Errors
/// `OutOfRange` if a number does not fit into its type.
pub fn rows(batch: &RecordBatch) -> Result<Vec<Row>> {
    rows_of(batch.columns(), batch.num_rows())
}

/// Converts Arrow columns with `length` values each to rows.
///
/// # Errors
/// As [`rows`].
pub fn rows_of(columns: &[ArrayRef], length: usize) -> Result<Vec<Row>> {
    let mut rows = vec![Vec::with_capacity(columns.len()); length];
    for column in columns {
        for (row, value) in rows.iter_mut().zip(values(column)?) {
            row.push(value);
        }
    }
    Ok(rows)
}

/// Returns the values of an array.
///
/// # Errors
/// `OutOfRange` if a number does not fit into its type.
pub fn values(array: &ArrayRef) -> Result<Vec<Value>> {
    let expected = result_type(array.data_type());
    let array = if has_fields(array.data_type()) {
        array.clone()
    } else {
        to_own_type(array, &arrow_type(&expected))?
    };
    macro_rules! each {
        ($items:expr, $value:expr) => {
            $items.iter().map(|item| item.map_or(Value::Null, $value)).collect()
        };
    }
    Ok(match expected {
        Type::Bool => each!(array.as_boolean(), Value::Bool),
        Type::Int64 => each!(array.as_primitive::<Int64Type>(), Value::Int64),
        Type::Float64 => each!(array.as_primitive::<Float64Type>(), Value::Float64),
        Type::Float32 => each!(array.as_primitive::<Float32Type>(), Value::Float32),
        Type::Numeric => each!(array.as_primitive::<Decimal128Type>(), Value::Numeric),
        Type::Date => each!(array.as_primitive::<Date32Type>(), Value::Date),
        Type::Timestamp => {
            each!(array.as_primitive::<TimestampMicrosecondType>(), Value::from_micros)
        }
        Type::String(_) | Type::Interval | Type::Decimal | Type::Time => {
            each!(array.as_string::<i32>(), |text: &str| Value::String(text.to_owned()))
        }
        Type::Json => each!(array.as_string::<i64>(), |text: &str| Value::Json(text.to_owned())),
        Type::Bytes(_) | Type::TokenList => {
            each!(array.as_binary::<i32>(), |bytes: &[u8]| Value::Bytes(bytes.to_vec()))
        }
        Type::Uuid => each!(array.as_fixed_size_binary(), uuid),
        Type::Struct => structs(array.as_struct())?,
        Type::Array(_) => {
            let lists = array.as_list::<i32>();
            // A sliced list array still holds the elements of all original lists, so take only the
            // elements that the slice covers.
            let offsets = lists.offsets();
            let first = offsets[0] as usize;
            let last = offsets[offsets.len() - 1] as usize;
            let elements = values(&lists.values().slice(first, last - first))?;
            let places = offsets.windows(2).enumerate();
            let list = |(row, ends): (usize, &[i32])| {
                if lists.is_null(row) {
                    Value::Null
                } else {
                    let start = ends[0] as usize - first;
                    let end = ends[1] as usize - first;
                    Value::Array(elements[start..end].to_vec())
                }
            };
            places.map(list).collect()
        }
    })
}

/// Whether a type is a STRUCT or an array of STRUCTs.
fn has_fields(data_type: &DataType) -> bool {
    match data_type {
        DataType::List(element) => has_fields(element.data_type()),
        other => matches!(other, DataType::Struct(_)),
    }
}

/// Returns the fields of a STRUCT, or of the STRUCTs in an array.
fn fields_of(data_type: &DataType) -> Arc<[tables::Field]> {
    let field = |field: &Arc<Field>| tables::Field {
        fields: fields_of(field.data_type()),
        ..tables::Field::new(field.name().clone(), result_type(field.data_type()))
    };
    match data_type {
        DataType::Struct(fields) => fields.iter().map(field).collect(),
        DataType::List(element) => fields_of(element.data_type()),
        _ => Arc::new([]),
    }
}

fn structs(of: &StructArray) -> Result<Vec<Value>> {
    let fields = fields_of(of.data_type());
    let value = |(row, values): (usize, Vec<Value>)| {
        if of.is_null(row) { Value::Null } else { Struct { fields: fields.clone(), values }.into() }
    };
    Ok(rows_of(of.columns(), of.len())?.into_iter().enumerate().map(value).collect())
}

fn uuid(bytes: &[u8]) -> Value {
    bytes.try_into().map_or(Value::Null, Value::Uuid)
}

fn to_own_type(array: &ArrayRef, expected: &DataType) -> Result<ArrayRef> {
    if array.data_type() == expected {
        return Ok(array.clone());
    }
    let converted = cast(array, expected).map_err(|error| {
        Error::type_error(format!("cannot return a result of type {}: {error}", array.data_type()))
    })?;
    // `cast` returns NULL for a value that it cannot convert. In a result, only numbers that are
    // out of range cannot be converted.
    if converted.null_count() > array.logical_null_count() {
        let kind = tables::kind_name(&result_type(expected));
        return Err(Error::new(
            crate::ErrorKind::OutOfRange,
            format!("a number in the result is out of range for {kind}"),
        ));
    }
    Ok(converted)
}

/// Converts a scalar. Returns `None` if it is NULL or has no SQL type.
pub fn scalar(literal: &ScalarValue) -> Option<Value> {
    Some(match literal {
        ScalarValue::Boolean(Some(value)) => Value::Bool(*value),
        ScalarValue::Int64(Some(value)) => Value::Int64(*value),
        ScalarValue::Float64(Some(value)) => Value::Float64(*value),
        ScalarValue::Float32(Some(value)) => Value::Float32(*value),
        ScalarValue::Decimal128(Some(units), 38, 9) => Value::Numeric(*units),
        ScalarValue::Utf8(Some(text)) | ScalarValue::Utf8View(Some(text)) => {
            Value::String(text.clone())
        }
        ScalarValue::LargeUtf8(Some(text)) => Value::Json(text.clone()),
        ScalarValue::Binary(Some(bytes))
        | ScalarValue::LargeBinary(Some(bytes))
        | ScalarValue::BinaryView(Some(bytes)) => Value::Bytes(bytes.clone()),
        ScalarValue::FixedSizeBinary(16, Some(bytes)) => uuid(bytes),
        ScalarValue::Date32(Some(days)) => Value::Date(*days),
        ScalarValue::TimestampMicrosecond(Some(micros), _) => Value::from_micros(*micros),
        _ => return None,
    })
}
