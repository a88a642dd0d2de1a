//! The implicit conversions of arguments. A literal converts like any other value of its type, and
//! no conversion uses the default time zone.

use crate::bind::{Form, Operand};
use crate::googlesql::bind::syntax::cast;
use engine::tree::Expr;
use scalar::Type;
use scalar::declarations::{self, Pattern};
use scalar::functions::legacy::arrow::CAST_TO_TYPE;
use tables::Error;
use tables::Result;

/// The array functions without the prefix `ARRAY`.
const OF_ARRAYS: [&str; 4] = ["CARDINALITY", "LIST_LENGTH", "LIST_MAX", "LIST_SLICE"];

/// The functions that accept a value of any type in place of a STRING.
const OF_ANY_TEXT: [&str; 5] =
    ["ARRAY_JOIN", "FIND_IN_SET", "REGEXP_COUNT", "REGEXP_MATCH", "SUBSTR_INDEX"];

/// The functions that accept a STRING in place of an INT64.
const OF_DIGITS: [&str; 2] = ["MAKE_DATE", "MAKE_TIME"];

/// Checks the type of an argument. Only the functions of arrays take all types. The others widen
/// FLOAT32, and take no array except `[]` and `[NULL]`.
pub(super) fn admitted(name: &str, operand: Operand) -> Result<Operand> {
    if matches!(operand.form, Form::Null | Form::EmptyArray) {
        return Ok(operand);
    }
    let operand = Operand::from(operand.expr);
    let refusal = |of: &Type| Error::type_error(format!("{name} does not accept {of}"));
    match &operand.expr.data_type {
        _ if name.starts_with("ARRAY") || OF_ARRAYS.contains(&name) => Ok(operand),
        Type::Float32 => Ok(converted(operand, &Type::Float64)),
        of if of.is_time_of_day() && name == "CONCAT_WS" => cast(operand, &Type::String, false),
        of if of.is_time_of_day() => Err(Error::type_error(format!("{name} does not accept TIME"))),
        Type::Numeric | Type::Uuid if name == "CONCAT_WS" => cast(operand, &Type::String, false),
        Type::Numeric if matches!(name, "DEGREES" | "RADIANS" | "TO_TIMESTAMP") => {
            cast(operand, &Type::Float64, false)
        }
        of @ Type::Numeric => Err(refusal(of).with_hint("convert it with CAST(… AS FLOAT64)")),
        of @ Type::Uuid => Err(refusal(of).with_hint("convert it with CAST(… AS STRING)")),
        of @ (Type::Json | Type::Array(_) | Type::Struct(_)) => Err(refusal(of)),
        _ => Ok(operand),
    }
}

/// Applies the conversions that GoogleSQL lacks, for the last signature of a function.
pub(super) fn adapted(name: &str, operands: Vec<Operand>) -> Vec<Operand> {
    // `ARRAY_CAT` finds its type as `ARRAY_CONCAT` does.
    let declaration = declarations::find(name).filter(|_| name != "ARRAY_CAT");
    let Some(signature) = declaration.and_then(|found| found.scalar.last()) else {
        return operands;
    };
    let listed = signature.arguments;
    let mut patterns =
        listed.iter().chain(listed[listed.len() - signature.repeated..].iter().cycle());
    let generic = patterns.clone().zip(&operands).filter_map(|(pattern, operand)| match pattern {
        _ if matches!(operand.form, Form::Null) => None,
        Pattern::T => Some(&operand.expr.data_type),
        Pattern::Array(Pattern::T) if matches!(operand.form, Form::Fixed) => {
            operand.expr.data_type.element()
        }
        _ => None,
    });
    let generic = union(generic);
    let adapt = |operand: Operand| {
        let to = match (patterns.next(), &operand.expr.data_type) {
            (Some(Pattern::T), _) => generic.clone(),
            (Some(Pattern::Array(Pattern::T)), Type::Array(_)) => generic.clone().map(Type::array),
            (_, Type::Array(element)) if name == "ARRAY_SUM" && **element == Type::Int64 => None,
            (Some(Pattern::Array(Pattern::Float64)), Type::Array(_)) => Some(Type::Float64.array()),
            (Some(Pattern::String), _) if OF_ANY_TEXT.contains(&name) => Some(Type::String),
            (Some(Pattern::Int64), Type::String) if OF_DIGITS.contains(&name) => Some(Type::Int64),
            (Some(Pattern::Interval), Type::String) => Some(Type::Interval),
            (Some(Pattern::Date), Type::String) => Some(Type::Date),
            _ => None,
        };
        match to {
            Some(to) => converted(operand, &to),
            None => operand,
        }
    };
    operands.into_iter().map(adapt).collect()
}

/// The type that values of several types convert to. It is INT64 for no values.
pub(super) fn union<'t>(types: impl IntoIterator<Item = &'t Type>) -> Option<Type> {
    let mut types = types.into_iter();
    let first = types.next().map_or(Type::Int64, Type::clone);
    types.try_fold(first, |common, own| wider(&common, own).or_else(|| wider(own, &common)))
}

/// Returns the common type, if `one` converts to `other`.
fn wider(one: &Type, other: &Type) -> Option<Type> {
    match (one, other) {
        _ if one == other => Some(other.clone()),
        (Type::Int64 | Type::String, _) if other.is_number() => Some(other.clone()),
        (Type::Float32, Type::Float64) => Some(Type::Float64),
        (_, Type::Numeric) if one.is_float() => Some(Type::Numeric),
        (Type::Date, Type::Timestamp) => Some(Type::Timestamp),
        (Type::Array(one), Type::Array(other)) => wider(one, other).map(Type::array),
        _ => None,
    }
}

/// Converts an operand as Arrow does.
pub(super) fn converted(operand: Operand, to: &Type) -> Operand {
    match operand.form {
        Form::Null => Expr { data_type: to.clone(), ..operand.expr }.into(),
        _ if operand.expr.data_type == *to => operand.expr.into(),
        _ => Expr::call(&CAST_TO_TYPE, vec![operand.expr], to.clone()).into(),
    }
}
