//! `STRING_AGG`, which concatenates STRING or BYTES values.
//!
//! DataFusion's `string_agg` supports only strings. For BYTES, [`collect`] replaces it with
//! `array_agg`, and [`joined`] adds a function that concatenates the array's elements.

use super::by_value::{Function, udf};
use super::forms::{BYTES, STRING, unchecked};
use datafusion::functions_aggregate::array_agg::array_agg_udaf;
use datafusion::logical_expr::{AggregateUDF, Expr};
use scalar::functions::check_size;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Element, Type, Value};

/// Wraps a `string_agg` call in the function that produces the final STRING or BYTES. `separator`
/// is the second argument of the call.
pub(crate) fn joined(call: Expr, separator: Option<Expr>) -> Expr {
    let arguments = std::iter::once(call).chain(separator).collect();
    udf("$string_agg", Joined).call(arguments)
}

/// Changes a `string_agg` call on BYTES so that it returns the values as an array.
pub(crate) fn collect(function: &mut Arc<AggregateUDF>, arguments: &mut Vec<Expr>) {
    *function = array_agg_udaf();
    arguments.truncate(1);
}

struct Joined;

impl Function for Joined {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let is_bytes = matches!(of.first(), Some(Some(Type::Array(Element::Bytes(_)))));
        Ok(if is_bytes { BYTES } else { STRING })
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let separator: &[u8] = match of.get(1) {
            Some(Value::String(text)) => text.as_bytes(),
            Some(Value::Bytes(bytes)) => bytes,
            _ => &[],
        };
        match &of[0] {
            Value::Null => Ok(Value::Null),
            // DataFusion returns the Arrow type LargeUtf8, which this crate uses for JSON.
            Value::Json(text) | Value::String(text) => Ok(text.clone().into()),
            Value::Array(elements) => {
                let bytes = |element: &Value| match element {
                    Value::Bytes(bytes) => Some(bytes.clone()),
                    _ => None,
                };
                let parts: Vec<Vec<u8>> = elements.iter().filter_map(bytes).collect();
                let length: usize = parts.iter().map(|part| part.len() + separator.len()).sum();
                check_size("STRING_AGG", length.saturating_sub(separator.len()))?;
                Ok((!parts.is_empty()).then(|| parts.join(separator)).into())
            }
            _ => Err(unchecked()),
        }
    }

    fn is_strict(&self) -> bool {
        false
    }
}
