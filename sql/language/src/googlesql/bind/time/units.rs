//! Calls that name a unit of time, such as `DATE_TRUNC(born, MONTH)`.

use super::{castable, explicit_zone, lenient, text, to_date};
use crate::bind::{Binder, Form};
use crate::googlesql::bind::conversions::convert;
use crate::googlesql::bind::signature::misuse;
use crate::googlesql::legacy::{part_named, zoned};
use crate::googlesql::parse::forms::quoted_unit;
use engine::tree::Expr;
use scalar::functions::time::calendar::*;
use scalar::{Function, Type};
use sqlparser::ast;
use tables::Error;
use tables::Result;

/// Binds a call, or returns `None` if the function takes no unit. `name` is in upper case.
pub(super) fn call(binder: &mut Binder<'_>, name: &str, of: &[&ast::Expr]) -> Result<Option<Expr>> {
    let takes_days = matches!(name, "ADDDATE" | "SUBDATE");
    let call = match name {
        "DATE_ADD" | "ADDDATE" => moved(binder, &DATE_ADD, Type::Date, of, takes_days),
        "DATE_SUB" | "SUBDATE" => moved(binder, &DATE_SUB, Type::Date, of, takes_days),
        "TIMESTAMP_ADD" => moved(binder, &TIMESTAMP_ADD, Type::Timestamp, of, false),
        "TIMESTAMP_SUB" => moved(binder, &TIMESTAMP_SUB, Type::Timestamp, of, false),
        "DATE_TRUNC"
            if let [unit, time] = of
                && let Some(unit) = quoted_unit(unit) =>
        {
            start_of(binder, unit, time)
        }
        "DATE_TRUNC" => truncated(binder, &DATE_TRUNC, Type::Date, of),
        "TIMESTAMP_TRUNC" => truncated(binder, &TIMESTAMP_TRUNC, Type::Timestamp, of),
        "DATE_DIFF" => difference(binder, &DATE_DIFF, &Type::Date, of),
        "TIMESTAMP_DIFF" => difference(binder, &TIMESTAMP_DIFF, &Type::Timestamp, of),
        "GENERATE_DATE_ARRAY" => generated(binder, of),
        _ => return Ok(None),
    };
    call.map(Some)
}

/// `DATE_ADD(date, INTERVAL count unit)` and the like. With `takes_days`, a count alone is enough.
fn moved(
    binder: &mut Binder<'_>,
    function: &'static Function,
    time: Type,
    of: &[&ast::Expr],
    takes_days: bool,
) -> Result<Expr> {
    let (count, unit) = match of {
        [_, ast::Expr::Interval(step)] if has_one_unit(step) => (&*step.value, unit_of(step)),
        [_, days] if takes_days => (*days, "DAY".to_owned()),
        _ => return Err(malformed(function, "…, INTERVAL 1 DAY")),
    };
    let is_accepted =
        |unit: Unit| if time == Type::Date { unit.moves_dates() } else { unit.nanos().is_some() };
    let unit = checked(function, &time, &unit, is_accepted)?;
    let start = castable(binder.expr(of[0])?, &time)?;
    let count = castable(binder.expr(count)?, &Type::Int64)?;
    Ok(Expr::call(function, vec![start, count, unit], time))
}

/// `DATE_TRUNC(date, unit)` and `TIMESTAMP_TRUNC(time, unit[, zone])`.
fn truncated(
    binder: &mut Binder<'_>,
    function: &'static Function,
    time: Type,
    of: &[&ast::Expr],
) -> Result<Expr> {
    let ([value, unit] | [value, unit, _]) = of else {
        return Err(malformed(function, "…, MONTH"));
    };
    let is_accepted = |unit| time == Type::Timestamp || !matches!(unit, Unit::Nanos(_));
    let unit = checked(function, &time, &name_of(unit), is_accepted)?;
    let mut arguments = vec![castable(binder.expr(value)?, &time)?, unit];
    if let Some(zone) = of.get(2) {
        let zone = binder.expr(zone)?;
        if time == Type::Date
            || zone.expr.data_type != Type::String && !matches!(zone.form, Form::Null)
        {
            return Err(misuse(function.name, &[arguments.swap_remove(0).into(), zone]));
        }
        arguments.push(convert(zone, &Type::String, None)?);
    }
    Ok(Expr::call(function, arguments, time))
}

/// `DATE_TRUNC('month', time)`. The result is a TIMESTAMP, and a week begins on Monday.
fn start_of(binder: &mut Binder<'_>, name: &str, time: &ast::Expr) -> Result<Expr> {
    let unit = part_named(name).map(|part| part.trim_end_matches('S'));
    let Some(unit) = unit.filter(|unit| Unit::parse(unit).is_some()) else {
        return Err(Error::type_error(format!("DATE_TRUNC does not accept '{name}'"))
            .with_hint("use 'year' or a smaller unit"));
    };
    let time = castable(binder.expr(time)?, &Type::Timestamp)?;
    binder.refuse_if_strict("a unit in quotes", &format!("write TIMESTAMP_TRUNC(x, {unit})"))?;
    let zone = explicit_zone(&time);
    let arguments = [time, text(unit)].into_iter().chain(zone.clone()).collect();
    Ok(zoned(Expr::call(&TIMESTAMP_TRUNC, arguments, Type::Timestamp), zone))
}

/// `DATE_DIFF(later, earlier, unit)` and `TIMESTAMP_DIFF`. The first checks its unit while it runs.
fn difference(
    binder: &mut Binder<'_>,
    function: &'static Function,
    time: &Type,
    of: &[&ast::Expr],
) -> Result<Expr> {
    let [later, earlier, unit] = of else {
        let unit = if *time == Type::Date { "DAY" } else { "SECOND" };
        return Err(malformed(function, &format!("later, earlier, {unit}")));
    };
    let unit = name_of(unit);
    if *time == Type::Timestamp && Unit::parse(&unit).and_then(Unit::nanos).is_none() {
        return Err(Error::type_error(format!("TIMESTAMP_DIFF does not accept {unit}"))
            .with_hint("use DAY or a smaller unit, or DATE_DIFF for dates"));
    }
    let mut bind = |value: &ast::Expr| match time {
        Type::Date => to_date(binder.expr(value)?),
        _ => lenient(binder.expr(value)?, time),
    };
    Ok(Expr::call(function, vec![bind(later)?, bind(earlier)?, text(&unit)], Type::Int64))
}

/// `GENERATE_DATE_ARRAY(first, last[, INTERVAL count unit])`.
fn generated(binder: &mut Binder<'_>, of: &[&ast::Expr]) -> Result<Expr> {
    let function = &GENERATE_DATE_ARRAY;
    let (count, unit) = match of {
        [_, _] => (Expr::literal(1_i64, Type::Int64), text("DAY")),
        [_, _, ast::Expr::Interval(step)] if has_one_unit(step) => {
            let unit = checked(function, &Type::Date, &unit_of(step), Unit::moves_dates)?;
            (castable(binder.expr(&step.value)?, &Type::Int64)?, unit)
        }
        _ => return Err(malformed(function, "…, INTERVAL 1 DAY")),
    };
    let first = castable(binder.expr(of[0])?, &Type::Date)?;
    let last = castable(binder.expr(of[1])?, &Type::Date)?;
    Ok(Expr::call(function, vec![first, last, count, unit], Type::Date.array()))
}

/// Returns the argument for a unit, if the function accepts it.
fn checked(
    function: &Function,
    time: &Type,
    unit: &str,
    is_accepted: impl Fn(Unit) -> bool,
) -> Result<Expr> {
    if Unit::parse(unit).is_some_and(is_accepted) {
        return Ok(text(unit));
    }
    let error = Error::type_error(format!("{} does not accept {unit}", function.name));
    Err(error.with_hint(match time {
        Type::Date if function.name == "DATE_TRUNC" => {
            "write DATE_TRUNC(date, MONTH), with DAY, WEEK, MONTH, QUARTER or YEAR"
        }
        Type::Date => "use DAY, WEEK, MONTH, QUARTER or YEAR",
        _ => "use MICROSECOND, MILLISECOND, SECOND, MINUTE, HOUR or DAY",
    }))
}

fn has_one_unit(step: &ast::Interval) -> bool {
    step.leading_field.is_some() && step.last_field.is_none()
}

fn unit_of(step: &ast::Interval) -> String {
    step.leading_field.as_ref().map(|unit| unit.to_string().to_uppercase()).unwrap_or_default()
}

fn name_of(unit: &ast::Expr) -> String {
    match unit {
        ast::Expr::Identifier(name) => name.value.to_uppercase(),
        other => other.to_string().to_uppercase(),
    }
}

fn malformed(function: &Function, arguments: &str) -> Error {
    let name = function.name;
    Error::type_error(format!("{name} does not accept these arguments"))
        .with_hint(format!("write {name}({arguments})"))
}
