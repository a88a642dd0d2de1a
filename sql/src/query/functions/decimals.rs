//! NUMERIC functions, and number literals with more digits than a FLOAT64 can hold.

use super::by_value::{Function, compute, misuse, udf};
use datafusion::logical_expr::ScalarUDF;
use scalar::functions::numbers;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Error, Type, Value};

/// The function behind a number literal with many digits. It returns a FLOAT64. Its argument is the
/// text of the literal, so that a conversion to NUMERIC can read all digits.
pub(crate) const LITERAL: &str = "$float";

/// Looks up [`LITERAL`] by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    (name == LITERAL).then(|| udf(LITERAL, Literal))
}

struct Literal;

impl Function for Literal {
    fn result(&self, _: &[Option<Type>]) -> Result<Type> {
        Ok(Type::Float64)
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let float = of.first().and_then(|text| text.to_string().parse().ok());
        float.map(Value::Float64).ok_or_else(|| Error::internal("the literal is a number"))
    }
}

/// Returns the NUMERIC variant of a DataFusion function.
pub(crate) fn function_for(name: &str) -> Option<Arc<ScalarUDF>> {
    let rounding = match name {
        "ceil" => Rounding::Ceil,
        "floor" => Rounding::Floor,
        "abs" => Rounding::Absolute,
        "signum" => Rounding::Sign,
        _ => return None,
    };
    Some(udf(format!("$numeric_{name}"), rounding))
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Rounding {
    Ceil,
    Floor,
    Absolute,
    Sign,
}

impl Function for Rounding {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        match of {
            [_] => Ok(Type::Numeric),
            _ => Err(misuse(&format!("{self:?}").to_uppercase(), of)),
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let body = match self {
            Rounding::Ceil => &numbers::CEIL,
            Rounding::Floor => &numbers::FLOOR,
            Rounding::Absolute => &numbers::ABS,
            Rounding::Sign => &numbers::SIGN,
        };
        compute(body, &of)
    }
}
