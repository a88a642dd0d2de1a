//! `JSON_KEYS` and `JSON_CONTAINS`: functions that search a document.

use super::options;
use crate::query::functions::by_value::{Function, compute, misuse, udf};
use datafusion::logical_expr::ScalarUDF;
use scalar::functions::json::contents::{JSON_CONTAINS, JSON_KEYS};
use std::sync::Arc;
use tables::internal::Result;
use tables::{Element, Type, Value};

/// Looks up one of this module's functions by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    match name {
        "$json_keys" => Some(udf(name, Keys)),
        "json_contains" => Some(udf(name, Contains)),
        _ => None,
    }
}

/// `JSON_KEYS(document [, max_depth] [, mode => …])`
struct Keys;

impl Function for Keys {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        match options::check("JSON_KEYS", of)? {
            [None | Some(Type::Json)] | [None | Some(Type::Json), None | Some(Type::Int64)] => {
                Ok(Type::Array(Element::String(None)))
            }
            of => Err(misuse("JSON_KEYS", of)),
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        compute(&JSON_KEYS, &of)
    }

    fn is_strict(&self) -> bool {
        false
    }
}

/// `JSON_CONTAINS(document, part)`
struct Contains;

impl Function for Contains {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        match of {
            [None | Some(Type::Json), None | Some(Type::Json)] => Ok(Type::Bool),
            _ => Err(misuse("JSON_CONTAINS", of)),
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        compute(&JSON_CONTAINS, &of)
    }
}
