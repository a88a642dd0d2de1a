//! STRUCT values, which have named fields. They exist only in queries; no column can have this
//! type.

use super::types::Type;
use super::values::Value;
use std::sync::Arc;

/// A STRUCT field, or a result column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// The name, which is empty for an unnamed field.
    pub name: String,
    /// The type, without a maximum length.
    pub data_type: Type,
    /// The fields of a STRUCT, or of the STRUCTs in an array. Empty for all other types.
    pub fields: Arc<[Field]>,
    /// The full protocol buffer type name, if a query returns a table column of that type
    /// unchanged.
    pub proto: Option<String>,
    /// Its type in PostgreSQL's dialect, if `data_type` does not imply it.
    pub declared: Option<super::Declared>,
}

impl Field {
    /// Creates a field of a type other than STRUCT and ARRAY of STRUCT.
    pub fn new(name: impl Into<String>, data_type: Type) -> Field {
        Field { name: name.into(), data_type, fields: Arc::new([]), proto: None, declared: None }
    }
}

/// A STRUCT value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Struct {
    /// The names and types of the fields.
    pub fields: Arc<[Field]>,
    /// The value of each field, in the same order.
    pub values: Vec<Value>,
}

impl Struct {
    /// Creates a STRUCT from values. Its fields have no names, and each has the type of its value.
    pub fn unnamed(values: Vec<Value>) -> Struct {
        let fields_of = |value: &Value| match value {
            Value::Struct(of) => Some(of.fields.clone()),
            _ => None,
        };
        let field = |value: &Value| {
            let fields = match value {
                Value::Array(elements) => elements.iter().find_map(fields_of),
                other => fields_of(other),
            };
            let data_type = value.type_of().unwrap_or(Type::Int64);
            Field { fields: fields.unwrap_or_default(), ..Field::new("", data_type) }
        };
        Struct { fields: values.iter().map(field).collect(), values }
    }

    /// Returns the field names and values.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, &Value)> {
        self.fields.iter().map(|field| &field.name[..]).zip(&self.values)
    }
}

impl From<Struct> for Value {
    fn from(of: Struct) -> Value {
        Value::Struct(Box::new(of))
    }
}
