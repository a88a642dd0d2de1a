//! `FORMAT`: formats values into a string, like `printf` in C.

use crate::query::functions::by_value::{Function, compute, misuse, udf};
use datafusion::logical_expr::ScalarUDF;
use scalar::functions::strings::FORMAT;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Type, Value};

/// Looks up `FORMAT` by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    (name == "format").then(|| udf(name, Format))
}

struct Format;

impl Function for Format {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        match of {
            [None | Some(Type::String(_)), ..] => Ok(Type::String(None)),
            _ => Err(misuse("FORMAT", of)),
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        compute(&FORMAT, &of)
    }

    fn is_strict(&self) -> bool {
        false
    }
}
