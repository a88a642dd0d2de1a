//! Conversions between JSON and SQL values: `INT64_ARRAY` and similar, and `SAFE_TO_JSON`.

use crate::query::functions::by_value::{Function, compute, compute_as, misuse, udf};
use datafusion::logical_expr::ScalarUDF;
use scalar::functions::json::{conversions, documents};
use std::sync::Arc;
use tables::internal::Result;
use tables::{Element, Type, Value};

/// Looks up one of this module's functions by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let element = match name {
        "bool_array" => Element::Bool,
        "int64_array" => Element::Int64,
        "float32_array" => Element::Float32,
        "float64_array" => Element::Float64,
        "string_array" => Element::String(None),
        "safe_to_json" => return Some(udf(name, SafeToJson)),
        _ => return None,
    };
    Some(udf(name, ToArray { name: name.to_uppercase(), element }))
}

/// `SAFE_TO_JSON(value)`, which behaves like `TO_JSON` with `stringify_wide_numbers`. It would
/// return `null` for a type with no JSON counterpart, but no such type exists.
struct SafeToJson;

impl Function for SafeToJson {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        if of.len() == 1 { Ok(Type::Json) } else { Err(misuse("SAFE_TO_JSON", of)) }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        compute(&documents::SAFE_TO_JSON, &of)
    }

    fn is_strict(&self) -> bool {
        false
    }
}

/// `INT64_ARRAY(document)` and similar functions. The float variants take a second argument,
/// `wide_number_mode`.
struct ToArray {
    name: String,
    element: Element,
}

impl Function for ToArray {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let has_mode = matches!(self.element, Element::Float32 | Element::Float64);
        match of {
            [None | Some(Type::Json)] => Ok(Type::Array(self.element)),
            [None | Some(Type::Json), None | Some(Type::String(_))] if has_mode => {
                Ok(Type::Array(self.element))
            }
            _ => Err(misuse(&self.name, of)),
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        // These functions share one body, which reads the type of the result.
        compute_as(&conversions::STRING_ARRAY, &of, &Type::Array(self.element))
    }
}
