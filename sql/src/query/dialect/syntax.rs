//! Builds and inspects syntax tree expressions.

use super::structs::without_elements;
use super::types::{name_of, named};
use crate::parser::position;
use crate::query::functions::casts;
use crate::query::functions::structs::STRUCT;
use crate::query::rules::operands::ARRAY;
use sqlparser::ast::helpers::attached_token::AttachedToken;
use sqlparser::ast::{
    Array, BinaryOperator, CaseWhen, CastKind, DataType, Expr, Function, FunctionArg,
    FunctionArgExpr, FunctionArgumentList, FunctionArguments, Ident, ObjectName, ObjectNamePart,
    Spanned, TypedString, UnaryOperator, Value as Literal,
};
use std::borrow::Cow;
use tables::internal::Result;
use tables::numeric::{self, Digits, Unreadable};
use tables::{Field, Type, Value};

/// Converts a parameter value to an expression. An INT64 keeps its type, just as a column does. A
/// plain number literal would instead be converted to FLOAT32 if the other operand were a FLOAT32.
pub(crate) fn parameter_of(value: &Value) -> Expr {
    match value {
        Value::Int64(int) => cast(text(&int.to_string()), DataType::Int64),
        _ => literal_of(value),
    }
}

/// Converts a value to an expression that DataFusion folds back into the same value.
pub(crate) fn literal_of(value: &Value) -> Expr {
    match value {
        Value::Null => plain(Literal::Null),
        Value::Bool(value) => plain(Literal::Boolean(*value)),
        // The smallest INT64 has no positive counterpart to negate.
        Value::Int64(int) if *int < 0 => parameter_of(value),
        Value::Int64(int) => number(&int.to_string()),
        // DataFusion names a cast after its operand, so the float `1.0` must not be written like
        // the INT64 `1`.
        Value::Float64(float) => cast(text(&format!("{float:?}")), DataType::Float64),
        Value::Float32(_) => typed(&Type::Float32, value),
        Value::String(string) => text(string),
        Value::Bytes(bytes) => hexadecimal(bytes),
        Value::Uuid(bytes) => cast(hexadecimal(bytes), DataType::Uuid),
        Value::Date(_) => typed(&Type::Date, value),
        Value::Timestamp(_) => typed(&Type::Timestamp, value),
        Value::Numeric(_) => typed(&Type::Numeric, value),
        Value::Json(_) => typed(&Type::Json, value),
        Value::Array(elements) => call(ARRAY, elements.iter().map(parameter_of).collect()),
        Value::Struct(of) => {
            let field = |(field, value): (&Field, &Value)| {
                // A NULL literal in a tuple has no type, and its field is described as INT64. It
                // needs no cast.
                let is_untyped = field.name.is_empty() && field.data_type == Type::Int64;
                let is_typed_null = value.is_null() && field.fields.is_empty() && !is_untyped;
                let value = if is_typed_null {
                    cast(plain(Literal::Null), name_of(&field.data_type))
                } else {
                    without_elements(field, value).unwrap_or_else(|| parameter_of(value))
                };
                [text(&field.name), value]
            };
            call(STRUCT, of.fields.iter().zip(&of.values).flat_map(field).collect())
        }
    }
}

fn typed(data_type: &Type, value: &Value) -> Expr {
    let value = Literal::SingleQuotedString(value.to_string()).into();
    Expr::TypedString(TypedString { data_type: name_of(data_type), value, uses_odbc_syntax: false })
}

/// Returns the value of a literal such as `DATE '…'`, or `None` if the literal is left for
/// DataFusion to parse.
///
/// # Errors
/// The text is not valid for the type.
pub(crate) fn typed_value(typed: &TypedString) -> Result<Option<Value>> {
    let Literal::SingleQuotedString(text) = &typed.value.value else { return Ok(None) };
    let data_type = named(&typed.data_type)?;
    let value = match data_type {
        Type::Date | Type::Timestamp => casts::cast(Value::from(&text[..]), &data_type),
        Type::Numeric | Type::Json | Type::Uuid | Type::Float32 => {
            Value::try_parse(text, &data_type)
        }
        _ => return Ok(None),
    };
    value.map(Some).map_err(|error| error.at(position(typed.value.span)))
}

/// Prepares an expression that supplies a column's value. For NUMERIC and FLOAT32 columns, number
/// literals are converted directly from their text, even inside an array. Parsing them as FLOAT64
/// first could lose digits.
pub(crate) fn for_column<'e>(expr: &'e Expr, column: &Type) -> Cow<'e, Expr> {
    let value = match (expr, column) {
        (Expr::Array(array), Type::Array(element)) => {
            let element = Type::from(*element);
            let elements = array.elem.iter().map(|of| for_column(of, &element).into_owned());
            return Cow::Owned(Expr::Array(Array { elem: elements.collect(), named: array.named }));
        }
        (_, Type::Numeric) => {
            let Some(text) = number_text(expr) else { return Cow::Borrowed(expr) };
            let units = numeric::parse(&text, Digits::Rounded);
            if units == Err(Unreadable::Range) {
                // Emit a NUMERIC literal, so that the error says the number is out of range instead
                // of complaining about a FLOAT64 in a NUMERIC column.
                return Cow::Owned(Expr::TypedString(TypedString {
                    data_type: name_of(column),
                    value: Literal::SingleQuotedString(text).with_span(expr.span()),
                    uses_odbc_syntax: false,
                }));
            }
            units.ok().map(Value::Numeric)
        }
        (_, Type::Float32) => number_text(expr)
            .and_then(|text| text.parse().ok())
            .filter(|float: &f32| float.is_finite())
            .map(Value::Float32),
        _ => None,
    };
    value.map_or(Cow::Borrowed(expr), |value| Cow::Owned(literal_of(&value)))
}

/// The text of a number literal, with its sign.
fn number_text(expr: &Expr) -> Option<String> {
    match expr {
        Expr::Nested(inner) => number_text(inner),
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } => {
            number_text(expr).filter(|text| !text.starts_with('-')).map(|text| format!("-{text}"))
        }
        Expr::Value(literal) => match &literal.value {
            Literal::Number(digits, _) => Some(digits.clone()),
            _ => None,
        },
        _ => None,
    }
}

fn hexadecimal(bytes: &[u8]) -> Expr {
    plain(Literal::HexStringLiteral(hex::encode(bytes)))
}

pub(crate) fn plain(literal: Literal) -> Expr {
    Expr::Value(literal.into())
}

pub(crate) fn number(digits: &str) -> Expr {
    plain(Literal::Number(digits.to_owned(), false))
}

pub(crate) fn text(value: &str) -> Expr {
    plain(Literal::SingleQuotedString(value.to_owned()))
}

/// Builds a `CAST` that DataFusion evaluates by its own rules. A `CAST` in a statement becomes a
/// call to a function in [`casts`] instead.
pub(crate) fn cast(expr: Expr, data_type: DataType) -> Expr {
    let expr = Box::new(expr);
    Expr::Cast { kind: CastKind::Cast, expr, data_type, array: false, format: None }
}

pub(crate) fn binary(left: Expr, op: BinaryOperator, right: Expr) -> Expr {
    Expr::Nested(Box::new(Expr::BinaryOp { left: Box::new(left), op, right: Box::new(right) }))
}

/// Builds a function call.
pub(crate) fn call(name: &str, arguments: Vec<Expr>) -> Expr {
    let args = arguments.into_iter().map(|a| FunctionArg::Unnamed(FunctionArgExpr::Expr(a)));
    let list =
        FunctionArgumentList { duplicate_treatment: None, args: args.collect(), clauses: vec![] };
    Expr::Function(Function {
        name: ObjectName(vec![ObjectNamePart::Identifier(Ident::new(name))]),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::List(list),
        filter: None,
        null_treatment: None,
        over: None,
        within_group: vec![],
    })
}

/// Whether an expression is a non-NULL literal, possibly with a sign or inside a `CAST`.
pub(crate) fn is_literal(expr: &Expr) -> bool {
    match expr {
        Expr::Value(value) => !matches!(value.value, Literal::Null),
        Expr::TypedString(_) => true,
        Expr::Cast { expr, .. } | Expr::UnaryOp { expr, .. } | Expr::Nested(expr) => {
            is_literal(expr)
        }
        _ => false,
    }
}

/// Builds `CASE WHEN condition THEN then ELSE otherwise END`.
pub(super) fn case(condition: Expr, then: Expr, otherwise: Option<Expr>) -> Expr {
    Expr::Case {
        case_token: AttachedToken::empty(),
        end_token: AttachedToken::empty(),
        operand: None,
        conditions: vec![CaseWhen { condition, result: then }],
        else_result: otherwise.map(Box::new),
    }
}

/// Returns a copy of a call with a different name and arguments. Everything else, such as
/// `DISTINCT` and `OVER`, is preserved.
pub(super) fn renamed(function: &Function, name: &str, arguments: Vec<Expr>) -> Expr {
    let args = arguments.into_iter().map(|a| FunctionArg::Unnamed(FunctionArgExpr::Expr(a)));
    let old = match &function.args {
        FunctionArguments::List(list) => list.clone(),
        _ => FunctionArgumentList { duplicate_treatment: None, args: vec![], clauses: vec![] },
    };
    Expr::Function(Function {
        name: ObjectName(vec![ObjectNamePart::Identifier(Ident::new(name))]),
        args: FunctionArguments::List(FunctionArgumentList { args: args.collect(), ..old }),
        ..function.clone()
    })
}

/// Returns the arguments of a call, if all of them are plain expressions.
pub(super) fn arguments(function: &Function) -> Option<Vec<Expr>> {
    match &function.args {
        FunctionArguments::None => Some(Vec::new()),
        FunctionArguments::List(list) => list
            .args
            .iter()
            .map(|argument| match argument {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr.clone()),
                _ => None,
            })
            .collect(),
        FunctionArguments::Subquery(_) => None,
    }
}
