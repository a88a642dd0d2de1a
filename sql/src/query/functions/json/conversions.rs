//! Conversions between JSON and SQL values: `INT64_ARRAY` and similar functions, `SAFE_TO_JSON`,
//! and the arrays of `JSON_OBJECT`.

use super::contents::contains;
use crate::query::functions::by_value::{Function, misuse, udf};
use crate::query::functions::documents::{Part, document, json_of};
use crate::query::functions::forms::{out_of_range, unchecked};
use datafusion::logical_expr::ScalarUDF;
use std::sync::Arc;
use tables::internal::Result;
use tables::json::{Json, Numbers};
use tables::{Code, Element, Error, Type, Value, kind_name};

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

/// Pairs up the names and values in `JSON_OBJECT(names, values)`. Returns other arguments
/// unchanged.
///
/// # Errors
/// `OutOfRange` if the arrays have different lengths, or the second one is NULL.
pub(crate) fn pairs(of: Vec<Value>) -> Result<Vec<Value>> {
    match &of[..] {
        [Value::Array(names), Value::Array(values)] if names.len() == values.len() => {
            let pairs = names.iter().zip(values).flat_map(|(name, value)| [name, value]);
            Ok(pairs.cloned().collect())
        }
        [Value::Array(names), Value::Array(values)] => {
            let names = names.len();
            let values = values.len();
            let error =
                format!("JSON_OBJECT got arrays of different lengths: {names} and {values}");
            Err(out_of_range(error))
        }
        [Value::Array(_), Value::Null] => {
            Err(out_of_range("JSON_OBJECT does not accept NULL as the array of values"))
        }
        _ => Ok(of),
    }
}

/// `SAFE_TO_JSON(value)`, which behaves like `TO_JSON` with `stringify_wide_numbers`. It would
/// return `null` for a type with no JSON counterpart, but no such type exists.
struct SafeToJson;

impl Function for SafeToJson {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        if of.len() == 1 { Ok(Type::Json) } else { Err(misuse("SAFE_TO_JSON", of)) }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        document(&json_of(&of[0], true)?)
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
        let [Value::Json(text), mode @ ..] = &of[..] else { return Err(unchecked()) };
        let is_exact = match mode {
            [Value::String(mode)] if mode == "exact" => true,
            [Value::String(mode)] if mode != "round" => {
                let error = format!("wide_number_mode is 'exact' or 'round', not '{mode}'");
                return Err(Error::new(Code::InvalidValue, error));
            }
            _ => false,
        };
        let to = Type::from(self.element);
        let json = Json::parse(text, Numbers::AsWritten).map_err(Error::internal)?;
        let Json::Array(elements) = json else {
            let shown: String = text.chars().take(40).collect();
            return Err(Error::new(
                Code::InvalidValue,
                format!("the JSON value {shown} is not an array"),
            ));
        };
        let convert = |element: Json| {
            let text = element.to_string();
            let value = Part::of(&text).exactly(&to, false)?;
            if is_exact && !contains(&element, &json_of(&value, false)?) {
                let error = format!("{} cannot express the number {text}", kind_name(&to));
                return Err(Error::type_error(error));
            }
            Ok(value)
        };
        elements.into_iter().map(convert).collect::<Result<Vec<Value>>>().map(Value::Array)
    }
}
