//! Functions, mostly of times, that other databases have. Each accepts only the arguments on whose meaning
//! those databases agree. Strict mode refuses them all.

use super::{castable, explicit_zone, text};
use crate::bind::{Binder, Operand};
use crate::googlesql::bind::signature;
use crate::googlesql::legacy::{filled, part_named};
use crate::googlesql::parse::forms::quoted_unit;
use engine::tree::Expr;
use scalar::Type;
use scalar::functions::time::formats::FORMAT_TIMESTAMP;
use sqlparser::ast;
use tables::{Error, Result};

/// The elements of a format that mean the same in C, DuckDB, SQLite and GoogleSQL.
const WRITTEN: &str = "aAbBdeFGHIjmMpRSTuUVwWyY";
/// Those that also read a text in the same way.
const READ: &str = "bBdFHImMpSTyY";

/// Binds a call, if it is one of these. `name` is in upper case.
pub(crate) fn call(
    binder: &mut Binder<'_>,
    name: &str,
    arguments: &[&ast::Expr],
) -> Result<Option<Operand>> {
    Ok(Some(match (name, arguments) {
        ("LEN", [value]) => {
            let value = binder.expr(value)?;
            let is_array = value.expr.data_type.element().is_some();
            signature::call(if is_array { "ARRAY_LENGTH" } else { "LENGTH" }, vec![value], None)?
                .into()
        }
        ("EPOCH", [value]) => {
            // Here the year of an interval has 360 days, and elsewhere 365.25.
            let meant = match binder.expr(value)?.expr.data_type {
                Type::Interval => "EXTRACT(EPOCH FROM a) + EXTRACT(YEAR FROM a) * 453600",
                Type::Float64 => return Err(Error::type_error("EPOCH does not accept FLOAT64")),
                _ => "EXTRACT(EPOCH FROM a)",
            };
            binder.expr(&filled(meant, arguments)?)?
        }
        ("DAYNAME", [time]) => written(binder, time, "%A")?,
        ("MONTHNAME", [time]) => written(binder, time, "%B")?,
        // SQLite has the format first.
        ("STRFTIME", [time, format] | [format, time])
            if let Some(format) = format_of(format, WRITTEN) =>
        {
            let padded = |piece: &str| piece.replace("%Y", "%E4Y").replace("%F", "%E4Y-%m-%d");
            written(binder, time, &Vec::from_iter(format.split("%%").map(padded)).join("%%"))?
        }
        ("STRFTIME", [one, other]) => {
            let is_first = matches!(one, ast::Expr::Value(_));
            let both = if is_first { [*other, *one] } else { [*one, *other] };
            return Err(other_format(name, "FORMAT_TIMESTAMP(b, a)", &both)?);
        }
        // Databases differ in the year, and in the half of the day, that they assume.
        ("STRPTIME", [_, format])
            if format_of(format, READ).is_some_and(|of| {
                ["%Y", "%y", "%F"].iter().any(|year| of.contains(year))
                    && of.contains("%I") == of.contains("%p")
            }) =>
        {
            binder.expr(&filled("PARSE_TIMESTAMP(b, a)", arguments)?)?
        }
        ("STRPTIME", [_, _]) => {
            return Err(other_format(name, "PARSE_TIMESTAMP(b, a)", arguments)?);
        }
        ("DATE_DIFF" | "DATEDIFF", [unit, start, end]) if let Some(unit) = quoted_unit(unit) => {
            difference(binder, unit, [start, end])?
        }
        _ => return Ok(None),
    }))
}

/// The text of a literal with elements, if all of them are `known`.
fn format_of<'e>(literal: &'e ast::Expr, known: &str) -> Option<&'e str> {
    let ast::Expr::Value(literal) = literal else { return None };
    let ast::Value::SingleQuotedString(format) = &literal.value else { return None };
    let is_known = |element: &str| match element.strip_prefix('-') {
        Some(number) => known == WRITTEN && number.starts_with(['d', 'H', 'I', 'j', 'm', 'M', 'S']),
        None => element.starts_with(|letter| known.contains(letter)),
    };
    let mut elements = format.split("%%").flat_map(|piece| piece.split('%').skip(1));
    (format.contains('%') && elements.all(is_known)).then_some(format)
}

fn written(binder: &mut Binder<'_>, time: &ast::Expr, format: &str) -> Result<Operand> {
    let time = castable(binder.expr(time)?, &Type::Timestamp)?;
    let zone = explicit_zone(&time);
    let arguments = [text(format), time].into_iter().chain(zone).collect();
    Ok(Expr::call(&FORMAT_TIMESTAMP, arguments, Type::String).into())
}

fn other_format(name: &str, meant: &str, arguments: &[&ast::Expr]) -> Result<Error> {
    let message = format!("{name} needs a literal format on whose meaning databases agree");
    Ok(Error::unsupported(message).with_hint(format!("write {}", filled(meant, arguments)?)))
}

/// `DATE_DIFF('day', start, end)` counts the starts of the unit between two times.
fn difference(binder: &mut Binder<'_>, unit: &str, times: [&ast::Expr; 2]) -> Result<Operand> {
    let meant = match part_named(unit) {
        Some(unit @ ("YEAR" | "QUARTER" | "MONTH" | "DAY")) => format!("DATE_DIFF(b, a, {unit})"),
        Some(unit @ ("HOUR" | "MINUTE" | "SECOND")) => {
            format!("TIMESTAMP_DIFF(DATETRUNC('{unit}', b), DATETRUNC('{unit}', a), {unit})")
        }
        other => {
            let error = Error::type_error(format!("DATE_DIFF does not accept '{unit}'"));
            let meant = match other {
                Some("WEEK") => "DATE_DIFF(b, a, ISOWEEK)".into(),
                Some(unit @ ("MILLISECOND" | "MICROSECOND")) => {
                    format!("TIMESTAMP_DIFF(b, a, {unit})")
                }
                _ => return Err(error),
            };
            return Err(error.with_hint(format!("write {}", filled(&meant, &times)?)));
        }
    };
    binder.refuse_if_strict(
        "a unit in quotes",
        "write DATE_DIFF(end, start, DAY) or TIMESTAMP_DIFF",
    )?;
    binder.expr(&filled(&meant, &times)?)
}
