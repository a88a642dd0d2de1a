//! Checks the types of operands. Meridian converts more of them than Cloud Spanner does.

use super::{is_listed, refusal, refuse_if};
use crate::bind::{Form, Operand};
use crate::googlesql::bind::conversions::cost;
use crate::googlesql::bind::time::positional;
use crate::googlesql::parse::expression::name_of;
use engine::tree::{Expr, ExprKind};
use scalar::{Datum, Type};
use sqlparser::ast::{self, BinaryOperator, DuplicateTreatment, FunctionArguments, InTarget};
use tables::Error;
use tables::Result;

/// The type of an operand, or `None` if it takes any type.
pub(crate) fn type_of(operand: &Operand) -> Option<Type> {
    (!matches!(operand.form, Form::Null | Form::EmptyArray)).then(|| operand.expr.data_type.clone())
}

/// Checks a node that the binder has bound. `operands` are the types of the expressions that it
/// has bound for this node.
pub(crate) fn check(node: &ast::Expr, operands: &[Type], result: &Type) -> Result<()> {
    use BinaryOperator::{
        Divide, Eq, Gt, GtEq, Lt, LtEq, Minus, Multiply, NotEq, Plus, StringConcat,
    };
    use ast::Expr as E;
    let has = |of: Type| operands.contains(&of);
    if has(Type::Bytes) && has(Type::String) && !has(Type::Json) {
        refuse_if(takes_text_for_bytes(node), "a STRING in place of BYTES", "write b'…'")?;
    }
    match node {
        E::BinaryOp { op: Plus | Minus, .. } => {
            let moves_date = has(Type::Date) && (has(Type::Int64) || has(Type::Interval));
            let is_distance = operands == [Type::Date, Type::Date];
            refuse_if(is_distance, "a number of days from - on DATEs", "write DATE_DIFF")?;
            refuse_if(moves_date, "+ and - to move a DATE", "write DATE_ADD or DATE_SUB")
        }
        E::BinaryOp { op: Multiply | Divide, .. } if has(Type::Interval) => {
            let has_fraction = operands.iter().any(|of| of.is_number() && *of != Type::Int64);
            refuse_if(has_fraction, "a fraction of an INTERVAL", "multiply and divide by INT64")
        }
        E::BinaryOp { op: StringConcat, .. } if has(Type::String) => {
            let is_mixed = operands.iter().any(|of| *of != Type::String);
            refuse_if(is_mixed, "|| between STRING and another type", "write CAST(x AS STRING)")
        }
        E::BinaryOp { op: Lt | LtEq | Gt | GtEq, .. } | E::Between { .. } => {
            let hint = "compare the fields: a > x OR (a = x AND b > y)";
            refuse_if(operands.iter().any(is_struct), "an order of STRUCTs", hint)?;
            if has(Type::Json) {
                let hint = "write CAST(x AS JSON)";
                refuse_if(has(Type::Bytes), "an order of JSON and BYTES", hint)?;
                let is_mixed = matches!(operands, [first, _, _] if *first != Type::Json);
                refuse_if(is_mixed, "another type between bounds of JSON", hint)?;
            }
            check_compared(operands)
        }
        E::BinaryOp { op: Eq | NotEq, .. } | E::In { target: InTarget::List(_), .. } => {
            check_compared(operands)
        }
        E::IsDistinctFrom(..) | E::IsNotDistinctFrom(..) => check_compared(operands),
        E::In { target: InTarget::Subquery(subquery), .. } => {
            let is_wide = |select: &ast::Select| {
                select.projection.len() > 1 && select.value_table_mode.is_none()
            };
            let has_columns = subquery.body.as_select().is_some_and(is_wide);
            refuse_if(has_columns, "several columns after IN", "write SELECT AS STRUCT a, b")
        }
        E::Cast { expr, .. } if !matches!(**expr, E::Array(_)) => match operands {
            [from] if changes_elements(from, result) => Err(array_conversion(from, result)),
            _ => Ok(()),
        },
        E::Extract { field, .. } if has(Type::Date) => {
            let is_time = is_listed(
                "NANOSECOND MICROSECOND MILLISECOND SECOND MINUTE HOUR",
                &field.to_string(),
            );
            refuse_if(is_time, "a time of day from a DATE", "write TIMESTAMP(date)")
        }
        E::Case { operand: None, conditions, else_result, .. } => {
            let has_all =
                operands.len() == 2 * conditions.len() + usize::from(else_result.is_some());
            let booleans = operands.iter().filter(|of| **of == Type::Bool).count();
            check_condition(!has_all || booleans >= conditions.len())?;
            check_choice(operands, result)
        }
        E::Array(_) => check_choice(operands, result.element().unwrap_or(result)),
        E::Function(call) => {
            let name = name_of(&call.name);
            if let [condition, _, _] = operands {
                check_condition(*condition == Type::Bool || !is_listed("IF", &name))?;
            }
            if is_listed("ARRAY_CONCAT COALESCE GREATEST IF IFNULL LEAST", &name) {
                check_choice(operands, result)?;
            }
            check_call(call, operands)
        }
        _ => Ok(()),
    }
}

/// Whether a comparison or `CONCAT` has a literal text. A parameter takes the type that it needs.
fn takes_text_for_bytes(node: &ast::Expr) -> bool {
    let is_text = |operand: &ast::Expr| {
        use ast::Value::{DoubleQuotedString, SingleQuotedString};
        matches!(operand, ast::Expr::Value(literal)
            if matches!(literal.value, SingleQuotedString(_) | DoubleQuotedString(_)))
    };
    match node {
        ast::Expr::Function(call) if is_listed("CONCAT", &name_of(&call.name)) => {
            positional(call).is_some_and(|arguments| arguments.into_iter().any(is_text))
        }
        ast::Expr::BinaryOp { left, right, .. } => is_text(left) || is_text(right),
        ast::Expr::Between { low, high, .. } => is_text(low) || is_text(high),
        ast::Expr::In { target: InTarget::List(list), .. } => list.iter().any(is_text),
        _ => false,
    }
}

fn check_condition(is_bool: bool) -> Result<()> {
    refuse_if(!is_bool, "a condition that is no BOOL", "write a comparison, such as x != 0")
}

fn check_compared(operands: &[Type]) -> Result<()> {
    // The other operands are cast to JSON.
    if operands.contains(&Type::Json) {
        return Ok(());
    }
    let hint = "compare the elements, with UNNEST … WITH OFFSET";
    refuse_if(operands.iter().any(is_array), "a comparison of arrays", hint)?;
    let is_mixed = operands.contains(&Type::Date) && operands.contains(&Type::Timestamp);
    refuse_if(is_mixed, "a comparison of DATE with TIMESTAMP", "write DATE(x) or TIMESTAMP(x)")
}

/// Checks an expression whose value is one of its operands.
fn check_choice(operands: &[Type], result: &Type) -> Result<()> {
    if let Some(from) = operands.iter().find(|from| changes_elements(from, result)) {
        return Err(array_conversion(from, result));
    }
    let is_mixed = *result == Type::Timestamp && operands.contains(&Type::Date);
    refuse_if(is_mixed, "a choice between DATE and TIMESTAMP", "write DATE(x) or TIMESTAMP(x)")
}

fn check_call(call: &ast::Function, operands: &[Type]) -> Result<()> {
    let FunctionArguments::List(list) = &call.args else { return Ok(()) };
    // The binder also reports a `SAFE.` call without its prefix.
    let name = &name_of(&call.name).to_uppercase()[..];
    let is_distinct = list.duplicate_treatment == Some(DuplicateTreatment::Distinct);
    // The operands after the arguments belong to clauses.
    for of in operands.iter().take(list.args.len()) {
        let hint = match (name, of) {
            ("COUNTIF", Type::Bool) => continue,
            ("COUNTIF", _) => "write a comparison, such as x != 0",
            ("CONCAT" | "STRING_AGG", Type::String | Type::Bytes)
            | ("TO_JSON_STRING", Type::Json) => continue,
            ("CONCAT" | "STRING_AGG", _) => "write CAST(x AS STRING)",
            ("TO_JSON_STRING", _) => "write TO_JSON_STRING(TO_JSON(x))",
            ("CHAR_LENGTH" | "CHARACTER_LENGTH", Type::Bytes) => "write BYTE_LENGTH",
            ("MOD", Type::Float32 | Type::Float64) => "write CAST(x AS NUMERIC)",
            ("DATE_ADD" | "DATE_SUB" | "DATE_DIFF" | "DATE_TRUNC", Type::Timestamp)
            | ("FORMAT_DATE" | "UNIX_DATE", Type::Timestamp) => "write DATE(x)",
            (
                "TIMESTAMP_ADD" | "TIMESTAMP_SUB" | "TIMESTAMP_DIFF" | "TIMESTAMP_TRUNC",
                Type::Date,
            )
            | ("FORMAT_TIMESTAMP" | "UNIX_SECONDS" | "UNIX_MILLIS" | "UNIX_MICROS", Type::Date) => {
                "write TIMESTAMP(x)"
            }
            (_, Type::Array(_) | Type::Struct(_))
                if is_distinct || is_listed("GREATEST LEAST MAX MIN NULLIF", name) =>
            {
                "use its parts"
            }
            _ => continue,
        };
        return Err(refusal(format!("{of} in this call of {name}"), hint));
    }
    Ok(())
}

/// Checks the new value of a column. The row writer would convert it.
pub(crate) fn check_assigned(value: &Expr, column: &Type) -> Result<()> {
    use Type as T;
    let is_typeless = matches!(value.kind, ExprKind::Parameter(_) | ExprKind::Literal(Datum::Null));
    if is_typeless || value.data_type == *column {
        return Ok(());
    }
    if changes_elements(&value.data_type, column) {
        return Err(array_conversion(&value.data_type, column));
    }
    // Without strict mode, this fails only when a row is written.
    let is_literal = matches!(value.kind, ExprKind::Literal(_));
    let converts = match (&value.data_type, column) {
        (T::Int64, T::Numeric | T::Float64) | (T::Numeric | T::Float32, T::Float64) => true,
        (T::Int64 | T::Numeric | T::Float64, T::Numeric | T::Float32) => is_literal,
        (T::String, T::Date | T::Timestamp | T::Uuid) => is_literal,
        (from, to) => is_struct(from) || from.element().is_some() && to.element().is_some(),
    };
    if !converts {
        let feature = format!("this {} for a column of type {column}", value.data_type);
        return Err(refusal(feature, format!("write CAST(x AS {column})")));
    }
    Ok(())
}

/// Checks that a value becomes an element or a field of the type `to` without a `CAST`.
pub(crate) fn check_implicit(value: &Operand, to: &Type) -> Result<()> {
    let Some(from) = type_of(value) else { return Ok(()) };
    let is_extension = changes_elements(&from, to)
        || matches!((&from, to), (Type::String, Type::Bytes) | (Type::Date, Type::Timestamp));
    if is_extension || cost(value, to).is_none() {
        let feature = format!("{from} for an element or a field of type {to}");
        return Err(refusal(feature, format!("write CAST(x AS {to})")));
    }
    Ok(())
}

fn changes_elements(from: &Type, to: &Type) -> bool {
    matches!((from.element(), to.element()), (Some(from), Some(to)) if from != to && !is_struct(to))
}

fn array_conversion(from: &Type, to: &Type) -> Error {
    let hint = format!("write {to}[…], or ARRAY(SELECT CAST(x AS …) FROM UNNEST(a) AS x)");
    refusal(format!("a conversion of {from} to {to}"), hint)
}

fn is_array(of: &Type) -> bool {
    matches!(of, Type::Array(_))
}

fn is_struct(of: &Type) -> bool {
    matches!(of, Type::Struct(_))
}
