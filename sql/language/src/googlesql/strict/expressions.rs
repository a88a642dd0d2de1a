//! Checks one node of an expression, without its operands.

use super::text::check_ident;
use super::{functions, is_listed, refusal, refuse_if};
use crate::googlesql::parse::graph::predicates::Predicate;
use sqlparser::ast::{
    ArrayElemTypeDef, BinaryOperator, CastKind, DataType, Expr, InTarget, TypedString,
    UnaryOperator, Value,
};
use tables::Result;

/// The parts that `EXTRACT` can name.
const PARTS: &str = "NANOSECOND MICROSECOND MILLISECOND SECOND MINUTE HOUR DAY DAYOFWEEK DAYOFYEAR \
    WEEK ISOWEEK MONTH QUARTER YEAR ISOYEAR DATE";

const TYPES: &str = "BOOL BOOLEAN INT64 FLOAT32 FLOAT64 NUMERIC STRING BYTES JSON UUID DATE \
    TIMESTAMP INTERVAL";

pub(super) fn check(expr: &Expr) -> Result<()> {
    use Expr as E;
    if let Some(left) = compared(expr) {
        refuse_if(compared(left).is_some(), "a chain of comparisons", "add parentheses")?;
    }
    let (feature, hint) = match expr {
        E::Identifier(name) => return check_ident(name),
        E::CompoundIdentifier(path) => return path.first().map_or(Ok(()), check_ident),
        E::Function(call) => return functions::check(call),
        E::BinaryOp { left, op, right } => return check_binary(left, op, right),
        E::UnaryOp { op: UnaryOperator::Plus, .. } => return Ok(()),
        E::UnaryOp { expr, .. } => return check_operands([&**expr]),
        E::Like { pattern, .. } if matches!(**pattern, E::Prefixed { .. }) => {
            ("LIKE ANY or LIKE ALL", "join several LIKE with OR or AND")
        }
        E::Like { any: false, escape_char: None, expr, pattern, .. } => {
            return check_operands([&**expr, pattern]);
        }
        E::Cast { kind: CastKind::Cast | CastKind::SafeCast, data_type, format: None, .. } => {
            return check_type(data_type);
        }
        E::TypedString(TypedString { data_type: DataType::Array(_), .. }) => {
            ("a string after an ARRAY type", "write the elements in brackets")
        }
        E::TypedString(literal) => return check_type(&literal.data_type),
        E::Struct { fields, .. } => {
            return fields.iter().try_for_each(|of| check_type(&of.field_type));
        }
        E::Interval(interval) if interval.leading_field.is_none() => {
            ("an interval as text", "write the count and the unit without quotes: INTERVAL 1 DAY")
        }
        E::Named { name, .. } => return check_ident(name),
        E::Extract { field, .. } if !is_listed(PARTS, &field.to_string()) => {
            let hint = format!("the parts are {}", PARTS.replace(' ', ", "));
            return Err(refusal(format!("EXTRACT of {field}"), hint));
        }
        E::In { target: InTarget::Unnest(array_expr), .. } if is_null(array_expr) => {
            ("UNNEST(NULL)", "write a CAST")
        }
        E::Cast { kind: CastKind::DoubleColon, .. } => ("`::`", "write CAST(x AS type)"),
        E::Cast { kind: CastKind::TryCast, .. } => ("TRY_CAST", "write SAFE_CAST"),
        E::Like { .. } => ("ESCAPE", "write a backslash before % and _"),
        E::ILike { .. } => ("ILIKE", "write LOWER(x) LIKE LOWER(pattern)"),
        E::SimilarTo { .. } | E::RLike { .. } => ("this operator", "write REGEXP_CONTAINS"),
        E::AnyOp { .. } | E::AllOp { .. } => ("ANY or ALL", "write IN, EXISTS or NOT EXISTS"),
        E::AtTimeZone { .. } => ("AT TIME ZONE outside EXTRACT", "pass the zone to a function"),
        E::Position { .. } => ("POSITION", "write STRPOS(text, part)"),
        E::Overlay { .. } => ("OVERLAY", "write CONCAT and SUBSTR"),
        E::Substring { special: false, .. } => ("FROM in SUBSTR", "write SUBSTR(text, start, n)"),
        E::Trim { trim_where: Some(_), .. } | E::Trim { trim_what: Some(_), .. } => {
            ("FROM in TRIM", "write TRIM(text, characters), LTRIM or RTRIM")
        }
        E::GroupingSets(_) | E::Cube(_) | E::Rollup(_) => {
            ("ROLLUP, CUBE or GROUPING SETS", "join several queries with UNION ALL")
        }
        _ if is_common(expr) => return Ok(()),
        _ => ("this kind of expression", "write it with GoogleSQL's functions"),
    };
    Err(refusal(feature, hint))
}

/// Whether Cloud Spanner accepts all forms of a node that [`check`] has no case for.
fn is_common(expr: &Expr) -> bool {
    use Expr as E;
    compared(expr).is_some()
        || matches!(expr, E::Value(_) | E::Nested(_) | E::CompoundFieldAccess { .. })
        || matches!(expr, E::Array(_) | E::Tuple(_) | E::Interval(_))
        || matches!(expr, E::Subquery(_) | E::Exists { .. } | E::Case { .. } | E::Lambda(_))
        || matches!(expr, E::Extract { .. } | E::Ceil { .. } | E::Floor { .. } | E::Trim { .. })
        || matches!(expr, E::Substring { .. } | E::Collate { .. } | E::Prefixed { .. })
}

/// The left operand of a comparison. GoogleSQL's comparisons do not associate.
fn compared(expr: &Expr) -> Option<&Expr> {
    use BinaryOperator::{Eq, Gt, GtEq, Lt, LtEq, NotEq};
    use Expr as E;
    match expr {
        E::BinaryOp { left, op: Eq | NotEq | Lt | LtEq | Gt | GtEq, .. } => Some(left),
        E::IsNull(of) | E::IsNotNull(of) | E::IsUnknown(of) | E::IsNotUnknown(of) => Some(of),
        E::IsTrue(of) | E::IsNotTrue(of) | E::IsFalse(of) | E::IsNotFalse(of) => Some(of),
        E::IsDistinctFrom(of, _) | E::IsNotDistinctFrom(of, _) => Some(of),
        E::In { expr, .. } => Some(expr),
        E::Like { expr, .. } | E::Between { expr, .. } => Some(expr),
        _ => None,
    }
}

fn check_binary(left: &Expr, op: &BinaryOperator, right: &Expr) -> Result<()> {
    use BinaryOperator as B;
    let hint = match op {
        B::And | B::Or | B::PGBitwiseShiftLeft | B::PGBitwiseShiftRight => return Ok(()),
        B::Eq | B::NotEq | B::Lt | B::LtEq | B::Gt | B::GtEq => {
            let is_negated = matches!(right, Expr::UnaryOp { op: UnaryOperator::Not, .. });
            refuse_if(is_negated, "NOT after a comparison", "add parentheses")?;
            return check_operands([left, right]);
        }
        B::Plus | B::Minus | B::Multiply | B::Divide | B::StringConcat => {
            return check_operands([left, right]);
        }
        B::BitwiseAnd | B::BitwiseOr | B::BitwiseXor => return check_operands([left, right]),
        _ if Predicate::of(op).is_some() => return Ok(()),
        B::Custom(sign) if sign == "&&" => "write ARRAY_INCLUDES_ANY",
        B::Arrow | B::LongArrow | B::Custom(_) => "write doc.name, JSON_QUERY or JSON_VALUE",
        B::Modulo => "write MOD(x, y)",
        B::Spaceship => "write IS NOT DISTINCT FROM",
        _ => "write a function, such as REGEXP_CONTAINS or DIV",
    };
    Err(refusal(format!("the operator `{op}`"), hint))
}

fn check_operands<'e>(operands: impl IntoIterator<Item = &'e Expr>) -> Result<()> {
    let hint = "write IS NULL, or CAST(NULL AS type)";
    refuse_if(operands.into_iter().any(is_null), "the literal NULL as an operand", hint)
}

pub(super) fn is_null(expr: &Expr) -> bool {
    match expr {
        Expr::Nested(inner) => is_null(inner),
        _ => matches!(expr, Expr::Value(literal) if literal.value == Value::Null),
    }
}

/// Whether an expression is a literal or a parameter, or a cast of one.
pub(super) fn is_constant(expr: &Expr) -> bool {
    match expr {
        Expr::Nested(inner) | Expr::Cast { expr: inner, .. } => is_constant(inner),
        _ => matches!(expr, Expr::Value(_)),
    }
}

fn check_type(name: &DataType) -> Result<()> {
    match name {
        DataType::Array(ArrayElemTypeDef::AngleBracket(element)) => check_type(element),
        DataType::Struct(fields, _) => fields.iter().try_for_each(|of| check_type(&of.field_type)),
        // The binder looks the name up in the proto bundle.
        DataType::Custom(..) => Ok(()),
        _ if is_listed(TYPES, &name.to_string()) => Ok(()),
        _ => {
            let hint = format!("the types are {}, ARRAY and STRUCT", TYPES.replace(' ', ", "));
            Err(refusal(format!("the type {name}"), hint))
        }
    }
}
