//! Date and time functions that take a unit, such as `DATE_ADD` and `TIMESTAMP_TRUNC`.
//!
//! The unit is encoded in the function name that DataFusion sees: `DATE_TRUNC(born, MONTH)` calls
//! `$date_trunc_month`. An unsupported unit is therefore rejected before the query runs.

use super::by_value::{Function, compute, misuse, udf};
use crate::query::dialect::arrays::cast;
use crate::query::dialect::syntax::{call, number};
use datafusion::logical_expr::ScalarUDF;
use scalar::functions::time::calendar::{self as body, Unit};
use sqlparser::ast::{Expr, Interval, Value as Literal};
use std::sync::Arc;
use tables::internal::Result;
use tables::{Element, Error, Type, Value};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Operation {
    Add,
    Subtract,
    Truncate,
    Generate,
}

/// The functions in this module, each with its name, first argument type and operation.
const FUNCTIONS: [(&str, Type, Operation); 7] = [
    ("DATE_ADD", Type::Date, Operation::Add),
    ("DATE_SUB", Type::Date, Operation::Subtract),
    ("DATE_TRUNC", Type::Date, Operation::Truncate),
    ("GENERATE_DATE_ARRAY", Type::Date, Operation::Generate),
    ("TIMESTAMP_ADD", Type::Timestamp, Operation::Add),
    ("TIMESTAMP_SUB", Type::Timestamp, Operation::Subtract),
    ("TIMESTAMP_TRUNC", Type::Timestamp, Operation::Truncate),
];

/// Returns the argument type for a function that counts units since 1970.
fn counted(name: &str) -> Option<Type> {
    match name {
        "UNIX_DATE" => Some(Type::Date),
        "UNIX_SECONDS" | "UNIX_MILLIS" | "UNIX_MICROS" => Some(Type::Timestamp),
        _ => None,
    }
}

/// Rewrites a call in a statement to call one of this module's functions. Returns `None` if the
/// function belongs to another module.
///
/// # Errors
/// `Type` if the function does not accept the arguments or the unit.
pub(crate) fn rewrite(name: &str, args: &[Expr]) -> Result<Option<Expr>> {
    if let [literal @ Expr::Value(value)] = args
        && matches!(value.value, Literal::SingleQuotedString(_))
        && let Some(of) = counted(name)
    {
        return Ok(Some(call(&name.to_lowercase(), vec![cast(literal, &of, false)])));
    }
    if let ("DATE", [literal @ Expr::Value(value), zone]) = (name, args)
        && matches!(value.value, Literal::SingleQuotedString(_))
    {
        return Ok(Some(call("date", vec![cast(literal, &Type::Timestamp, false), zone.clone()])));
    }
    let (name, takes_days) = match name {
        "ADDDATE" => ("DATE_ADD", true),
        "SUBDATE" => ("DATE_SUB", true),
        other => (other, false),
    };
    let Some((_, of, operation)) = FUNCTIONS.into_iter().find(|(known, ..)| *known == name) else {
        return Ok(None);
    };
    let at = |expr: &Expr| cast(expr, &of, false);
    let (unit, arguments) = match (operation, args) {
        (Operation::Truncate, [time, unit]) => (unit.to_string(), vec![at(time)]),
        (Operation::Truncate, [time, unit, zone]) => {
            (unit.to_string(), vec![at(time), zone.clone()])
        }
        (Operation::Add | Operation::Subtract, [time, Expr::Interval(step)]) => {
            (unit_of(step), vec![at(time), int(&step.value)])
        }
        (Operation::Add | Operation::Subtract, [date, days]) if takes_days => {
            ("DAY".to_owned(), vec![at(date), int(days)])
        }
        (Operation::Generate, [first, last]) => {
            ("DAY".to_owned(), vec![at(first), at(last), number("1")])
        }
        (Operation::Generate, [first, last, Expr::Interval(step)]) => {
            (unit_of(step), vec![at(first), at(last), int(&step.value)])
        }
        _ => {
            let last = match operation {
                Operation::Truncate => "MONTH",
                _ => "INTERVAL 1 DAY",
            };
            let error = Error::type_error(format!("{name} does not accept these arguments"));
            return Err(error.with_hint(format!("write {name}(…, {last})")));
        }
    };
    Calendar::find(name, &unit)?;
    Ok(Some(call(&format!("${name}_{unit}").to_lowercase(), arguments)))
}

fn int(expr: &Expr) -> Expr {
    cast(expr, &Type::Int64, false)
}

fn unit_of(step: &Interval) -> String {
    step.leading_field.as_ref().map(ToString::to_string).unwrap_or_default()
}

/// Looks up a function by the name that [`rewrite`] gives it.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let (function, unit) = name.strip_prefix('$')?.rsplit_once('_')?;
    let found = Calendar::find(&function.to_uppercase(), unit).ok()?;
    Some(udf(name, found))
}

struct Calendar {
    name: &'static str,
    /// The type of the first argument: DATE or TIMESTAMP.
    of: Type,
    operation: Operation,
    /// The name of the unit, in upper case.
    unit: String,
}

impl Calendar {
    fn find(name: &str, unit: &str) -> Result<Calendar> {
        let found = FUNCTIONS.into_iter().find(|(known, ..)| *known == name);
        let (name, of, operation) =
            found.ok_or_else(|| Error::internal(format!("{name} has no unit")))?;
        let is_accepted = |unit: &Unit| match (of, operation) {
            (Type::Date, Operation::Truncate) => !matches!(unit, Unit::Nanos(_)),
            (_, Operation::Truncate) => true,
            (Type::Date, _) => unit.moves_dates(),
            _ => matches!(unit, Unit::Nanos(_) | Unit::Day),
        };
        let unit = unit.to_uppercase();
        match Unit::parse(&unit).filter(is_accepted) {
            Some(_) => Ok(Calendar { name, of, operation, unit }),
            None => {
                let error = Error::type_error(format!("{name} does not accept {unit}"));
                Err(error.with_hint(match of {
                    Type::Date => "use DAY, WEEK, MONTH, QUARTER or YEAR",
                    _ => "use MICROSECOND, MILLISECOND, SECOND, MINUTE, HOUR or DAY",
                }))
            }
        }
    }
}

impl Function for Calendar {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let expected = match self.operation {
            Operation::Truncate if of.len() > 1 => vec![Type::Timestamp, Type::String(None)],
            Operation::Truncate => vec![self.of],
            Operation::Generate => vec![Type::Date, Type::Date, Type::Int64],
            Operation::Add | Operation::Subtract => vec![self.of, Type::Int64],
        };
        let mut pairs = of.iter().zip(&expected);
        let fits = pairs.all(|(of, expected)| of.is_none_or(|of| of.same_kind(expected)));
        match self.operation {
            _ if !fits || of.len() != expected.len() => Err(misuse(self.name, of)),
            Operation::Generate => Ok(Type::Array(Element::Date)),
            _ => Ok(self.of),
        }
    }

    fn value(&self, mut of: Vec<Value>) -> Result<Value> {
        let body = match (self.operation, self.of) {
            (Operation::Add, Type::Date) => &body::DATE_ADD,
            (Operation::Add, _) => &body::TIMESTAMP_ADD,
            (Operation::Subtract, Type::Date) => &body::DATE_SUB,
            (Operation::Subtract, _) => &body::TIMESTAMP_SUB,
            (Operation::Truncate, Type::Date) => &body::DATE_TRUNC,
            (Operation::Truncate, _) => &body::TIMESTAMP_TRUNC,
            (Operation::Generate, _) => &body::GENERATE_DATE_ARRAY,
        };
        // Only a time zone follows the unit.
        let position = if self.operation == Operation::Truncate { 1 } else { of.len() };
        of.insert(position, Value::from(&self.unit[..]));
        compute(body, &of)
    }
}
