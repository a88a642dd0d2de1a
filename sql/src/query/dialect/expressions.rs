//! Translates one node of an expression, after its operands have been translated.

use super::calls::{self, WHITESPACE};
use super::syntax::{
    self, arguments, binary, call, cast, is_literal, literal_of, number, plain, text, typed_value,
};
use super::types::zoned;
use super::{access, arrays, intervals, structs};
use crate::query::Params;
use crate::query::functions::operators::{COMPLEMENT, SHIFT_LEFT, SHIFT_RIGHT};
use crate::query::functions::{self, decimals, values};
use crate::query::param;
use crate::query::rules::operands;
use crate::query::rules::repairs::{Repair, is_on};
use language::bind::parameter_name;
use sqlparser::ast::{
    BinaryOperator, CastKind, DataType, DateTimeField, Expr, ExtractSyntax, Function,
    FunctionArguments, UnaryOperator, Value as Literal,
};
use tables::Error;
use tables::internal::Result;

/// Rewrites a node. Without `params`, a parameter remains a placeholder.
pub(super) fn rewrite(expr: &mut Expr, params: Option<&Params>) -> Result<()> {
    match expr {
        Expr::Value(literal) => {
            if let (Literal::Placeholder(name), Some(params)) = (&literal.value, params) {
                let name = parameter_name(name).ok_or_else(|| {
                    Error::unsupported(format!("invalid parameter `{name}`; write @name"))
                })?;
                *expr = syntax::parameter_of(param(&name, params)?);
            } else if let Literal::Number(digits, _) = &literal.value
                && has_many(digits)
            {
                *expr = call(decimals::LITERAL, vec![text(digits)]);
            }
        }
        Expr::Function(Function { name, args: FunctionArguments::Subquery(query), .. })
            if name.to_string().eq_ignore_ascii_case("ARRAY") =>
        {
            *expr = arrays::collect(query)?;
        }
        Expr::Function(function) => {
            if let Some(rewritten) = calls::rewrite(function)? {
                *expr = rewritten;
            }
        }
        Expr::Interval(of) if of.last_field.is_some() => *expr = intervals::range(of)?,
        Expr::Cast { expr: of, data_type, .. } if intervals::is_typed_array(of, data_type) => {
            *expr = (**of).clone();
        }
        Expr::Cast { kind, expr: of, data_type, format: None, .. } => {
            *expr = structs::cast(of, data_type, *kind != CastKind::Cast)?;
        }
        Expr::TypedString(typed) => {
            if let Some(value) = typed_value(typed)? {
                *expr = literal_of(&value);
            }
        }
        Expr::BinaryOp { left, op: BinaryOperator::PGBitwiseShiftLeft, right } => {
            *expr = call(SHIFT_LEFT, vec![(**left).clone(), (**right).clone()]);
        }
        Expr::BinaryOp { left, op: BinaryOperator::PGBitwiseShiftRight, right } => {
            *expr = call(SHIFT_RIGHT, vec![(**left).clone(), (**right).clone()]);
        }
        Expr::UnaryOp { op: UnaryOperator::BitwiseNot, expr: of } => {
            *expr = call(COMPLEMENT, vec![(**of).clone()]);
        }
        Expr::UnaryOp { op: UnaryOperator::Minus, expr: of } => {
            if let Some(digits) = many_digits(of).filter(|digits| !digits.starts_with('-')) {
                *expr = call(decimals::LITERAL, vec![text(&format!("-{digits}"))]);
            } else if !matches!(&**of, Expr::Value(_) | Expr::Interval(_)) {
                // DataFusion's own `-x` would leave the smallest INT64 negative instead of failing.
                *expr = call("$negate", vec![(**of).clone()]);
            }
        }
        Expr::Array(array) => *expr = call(operands::ARRAY, array.elem.clone()),
        Expr::Struct { .. } | Expr::Tuple(_) => *expr = structs::constructor(expr)?,
        Expr::InUnnest { expr: of, array_expr, negated } => {
            *expr = match arrays::elements(array_expr) {
                Some(elements) if elements.is_empty() => plain(Literal::Boolean(*negated)),
                Some(elements) => in_list(of, &elements, *negated),
                None => arrays::contains(of, array_expr, *negated),
            };
        }
        Expr::Substring { expr: of, substring_from: Some(place), substring_for, .. } => {
            let length = substring_for.iter().map(|length| (**length).clone());
            let all = [(**of).clone(), (**place).clone()].into_iter().chain(length);
            *expr = call(functions::SUBSTR, all.collect());
        }
        Expr::Trim { expr: of, trim_where: None, trim_what: None, trim_characters: None } => {
            *expr = call("btrim", vec![(**of).clone(), text(WHITESPACE)]);
        }
        Expr::InList { expr: of, list, negated } if !list.iter().all(is_literal) => {
            *expr = in_list(of, list, *negated);
        }
        Expr::InSubquery { subquery, .. } => structs::pack(subquery, &mut [])?,
        Expr::Subquery(query) => {
            structs::pack(query, &mut [])?;
            if is_on(Repair::Values) {
                values::make_optional(&mut query.body, &|of| call(values::OPTIONAL, vec![of]))?;
            }
        }
        Expr::AtTimeZone { timestamp, time_zone } => {
            *expr = cast((**timestamp).clone(), zoned(time_zone)?);
        }
        Expr::CompoundFieldAccess { root, access_chain } => {
            *expr = access::rewrite(root, access_chain)?;
        }
        Expr::Extract { field, expr: of, .. } => {
            if let Some(rewritten) = date_part(field, of)? {
                *expr = rewritten;
            }
        }
        other => check_supported(other)?,
    }
    Ok(())
}

/// Refuses syntax that the parser accepts, but Meridian does not support.
fn check_supported(expr: &Expr) -> Result<()> {
    Err(match expr {
        // The parser reads the arrow of `e -> e + 1` as an operator.
        Expr::BinaryOp { op: BinaryOperator::Arrow, .. } => Error::unsupported(
            "lambdas and the operator -> are not supported",
        )
        .with_hint("write ARRAY(SELECT … FROM UNNEST(array) AS e WHERE …), or doc.name for JSON"),
        Expr::Like { any: true, .. } => Error::unsupported("LIKE ANY is not supported")
            .with_hint("write one LIKE for each pattern, and join them with OR"),
        Expr::Collate { .. } => Error::unsupported("COLLATE is not supported"),
        Expr::GroupingSets(_) | Expr::Cube(_) | Expr::Rollup(_) => Error::unsupported(
            "ROLLUP, CUBE and GROUPING SETS are not supported",
        )
        .with_hint("write one GROUP BY query for each grouping, and join them with UNION ALL"),
        _ => return Ok(()),
    })
}

/// Translates `EXTRACT(field FROM of)`. Returns `None` if DataFusion returns the same value.
fn date_part(field: &DateTimeField, of: &Expr) -> Result<Option<Expr>> {
    // GoogleSQL counts from the start of the second, DataFusion from the start of the minute.
    let within_second =
        |second: &str| binary(extract(field.clone(), of), BinaryOperator::Modulo, number(second));
    Ok(Some(match field {
        DateTimeField::Date => cast(of.clone(), DataType::Date),
        DateTimeField::DayOfYear => extract(DateTimeField::Doy, of),
        // GoogleSQL numbers weekdays from 1 (Sunday), but DataFusion numbers them from 0.
        DateTimeField::DayOfWeek => {
            binary(extract(DateTimeField::Dow, of), BinaryOperator::Plus, number("1"))
        }
        DateTimeField::Week(first) => week(first.as_ref().map_or("SUNDAY", |day| &day.value), of)?,
        DateTimeField::IsoWeek => extract(DateTimeField::Week(None), of),
        DateTimeField::Millisecond => within_second("1000"),
        DateTimeField::Microsecond => within_second("1000000"),
        DateTimeField::Nanosecond => within_second("1000000000"),
        _ => return Ok(None),
    }))
}

/// The number of a week that starts on the day `first`. The days of a year before its first such
/// day are in week 0.
fn week(first: &str, of: &Expr) -> Result<Expr> {
    let first = scalar::functions::time::calendar::weekday(first)
        .ok_or_else(|| Error::type_error(format!("`{first}` is not a day of the week")))?;
    let shift = (7 - first.num_days_from_sunday()).to_string();
    let shifted = binary(extract(DateTimeField::Dow, of), BinaryOperator::Plus, number(&shift));
    let rest = binary(shifted, BinaryOperator::Modulo, number("7"));
    let days = binary(extract(DateTimeField::Doy, of), BinaryOperator::Plus, number("6"));
    Ok(call("div", vec![binary(days, BinaryOperator::Minus, rest), number("7")]))
}

/// Whether a number literal may have more digits than FLOAT64 can represent. Always false for
/// integers.
fn has_many(digits: &str) -> bool {
    !digits.bytes().all(|byte| byte.is_ascii_digit())
        && digits.bytes().filter(u8::is_ascii_digit).count() > 15
}

/// Extracts the text of a number literal from the `$float` call that replaced it. Only literals
/// with many digits are replaced in this way.
fn many_digits(expr: &Expr) -> Option<String> {
    let Expr::Function(function) = expr else { return None };
    match &arguments(function)?[..] {
        [Expr::Value(value)] if function.name.to_string() == decimals::LITERAL => {
            value.clone().into_string()
        }
        _ => None,
    }
}

/// Rewrites `x IN (1, 2, y)` to `x IN (1, 2) OR x = y`, because DataFusion merges two lists as if
/// they contained only literals.
fn in_list(of: &Expr, list: &[Expr], negated: bool) -> Expr {
    let (equal, join) = if negated {
        (BinaryOperator::NotEq, BinaryOperator::And)
    } else {
        (BinaryOperator::Eq, BinaryOperator::Or)
    };
    let (literals, others): (Vec<Expr>, Vec<Expr>) = list.iter().cloned().partition(is_literal);
    let expr = Box::new(of.clone());
    let first = (!literals.is_empty()).then_some(Expr::InList { expr, list: literals, negated });
    let others = others.into_iter().map(|other| binary(of.clone(), equal.clone(), other));
    let mut terms: Vec<Expr> = first.into_iter().chain(others).collect();
    // Join the terms pairwise. Chaining the terms of a long list would make the tree too deep.
    while terms.len() > 1 {
        let join = |pair: &[Expr]| match pair {
            [one, other] => binary(one.clone(), join.clone(), other.clone()),
            rest => rest[0].clone(),
        };
        terms = terms.chunks(2).map(join).collect();
    }
    let found = terms.swap_remove(0);
    match structs::implied(of, list).filter(|_| !negated) {
        Some(implied) => binary(implied, BinaryOperator::And, found),
        None => found,
    }
}

fn extract(field: DateTimeField, of: &Expr) -> Expr {
    Expr::Extract { field, syntax: ExtractSyntax::From, expr: Box::new(of.clone()) }
}
