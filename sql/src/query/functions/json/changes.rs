//! Functions that return a modified copy of a document.
//!
//! Paths are applied from left to right, each to the result of the previous change. A path has no
//! effect if it is NULL or does not match the document's structure, such as `$.a` applied to an
//! array. If an option is NULL, the whole document is returned unchanged.

use super::options;
use crate::query::functions::by_value::{Function, compute, misuse, udf};
use datafusion::logical_expr::ScalarUDF;
use scalar::functions::json::changes as body;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Type, Value};

/// Looks up one of this module's functions by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let change = match name {
        "json_remove" => Change::Remove,
        "$json_set" => Change::Set,
        "$json_array_append" => Change::Append,
        "$json_array_insert" => Change::Insert,
        "$json_strip_nulls" => Change::StripNulls,
        _ => return None,
    };
    let shown = name.trim_start_matches('$').to_uppercase();
    Some(udf(name, Named { name: shown, change }))
}

#[derive(Clone, Copy)]
enum Change {
    Remove,
    Set,
    Append,
    Insert,
    StripNulls,
}

struct Named {
    name: String,
    change: Change,
}

impl Function for Named {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let is_text = |of: &Option<Type>| matches!(of, None | Some(Type::String(_)));
        let of = options::check(&self.name, of)?;
        let fits = match (self.change, of) {
            (_, []) => false,
            (Change::Remove, [_, paths @ ..]) => !paths.is_empty() && paths.iter().all(is_text),
            (Change::StripNulls, [_, path @ ..]) => path.len() < 2 && path.iter().all(is_text),
            (_, [_, pairs @ ..]) => {
                !pairs.is_empty() && pairs.len() % 2 == 0 && pairs.iter().step_by(2).all(is_text)
            }
        };
        match of.first() {
            Some(None | Some(Type::Json)) if fits => Ok(Type::Json),
            _ => Err(misuse(&self.name, of)),
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let body = match self.change {
            Change::Remove => &body::JSON_REMOVE,
            Change::Set => &body::JSON_SET,
            Change::Append => &body::JSON_ARRAY_APPEND,
            Change::Insert => &body::JSON_ARRAY_INSERT,
            Change::StripNulls => &body::JSON_STRIP_NULLS,
        };
        compute(body, &of)
    }

    fn is_strict(&self) -> bool {
        false
    }
}
