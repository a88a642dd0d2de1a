//! The syntax and the conversions of dates, timestamps and intervals.

mod columns;
mod intervals;
mod units;
pub(crate) mod usual;

pub(crate) use columns::make_storable;
pub(super) use columns::storable;
pub(super) use intervals::has_literal_time;

use super::conversions::convert;
use super::signature::{self, misuse};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::parse::forms;
use engine::tree::{Expr, ExprKind};
use scalar::functions::casts::CAST;
use scalar::functions::time::{arithmetic::*, conversions::*, formats::*, parts};
use scalar::{Datum, Function, Type};
use sqlparser::ast::{self, DateTimeField, FunctionArg, FunctionArgExpr, FunctionArguments};
use tables::Error;
use tables::Result;

/// The parts that a TIME has.
const CLOCK_PARTS: [&str; 6] = ["HOUR", "MINUTE", "SECOND", "MILLISECOND", "MICROSECOND", "EPOCH"];

/// Binds a call for `Binding::Time`, unless its signatures are enough. `name` is in upper case.
pub(super) fn special(
    binder: &mut Binder<'_>,
    name: &str,
    call: &ast::Function,
) -> Result<Option<Operand>> {
    if let ("MAKE_INTERVAL", FunctionArguments::List(list)) = (name, &call.args) {
        return Ok(Some(intervals::make(binder, &list.args)?.into()));
    }
    let Some(arguments) = positional(call) else { return Ok(None) };
    let call = match (name, &arguments[..]) {
        ("DATE", [value]) => to_date(binder.expr(value)?)?,
        ("TIMESTAMP", [value]) => {
            let value = lenient(binder.expr(value)?, &Type::Timestamp)?;
            Expr::call(&TIMESTAMP, vec![value], Type::Timestamp)
        }
        ("STRING", [value]) => to_string(binder.expr(value)?)?,
        ("FORMAT_DATE", [_, _]) => formatted(binder, &FORMAT_DATE, &arguments, &Type::Date)?,
        ("FORMAT_TIMESTAMP", [_, _] | [_, _, _]) => {
            formatted(binder, &FORMAT_TIMESTAMP, &arguments, &Type::Timestamp)?
        }
        ("UNIX_DATE", [_]) => of_time(binder, name, &arguments, Type::Date)?,
        ("DATE" | "STRING", [_, _]) | ("UNIX_SECONDS" | "UNIX_MILLIS" | "UNIX_MICROS", [_]) => {
            of_time(binder, name, &arguments, Type::Timestamp)?
        }
        ("DATE_DIFF", [unit, _, _]) if forms::quoted_unit(unit).is_some() => {
            return usual::call(binder, name, &arguments);
        }
        _ => return Ok(units::call(binder, name, &arguments)?.map(Operand::from)),
    };
    Ok(Some(call.into()))
}

/// Binds `EXTRACT`, `INTERVAL` and `AT TIME ZONE`.
pub(super) fn node(binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Operand> {
    Ok(Operand::from(match expr {
        ast::Expr::Extract { field: DateTimeField::Custom(part), expr, syntax: _ } => {
            let part = ast::Expr::value(ast::Value::SingleQuotedString(part.value.clone()));
            return super::syntax::bind(
                binder,
                &forms::call("DATE_PART", vec![part, (**expr).clone()]),
            );
        }
        ast::Expr::Extract { field, expr, syntax: _ } => {
            extract(field, crate::googlesql::legacy::dated(binder.expr(expr)?))?
        }
        ast::Expr::Interval(interval) => intervals::literal(binder, interval)?,
        ast::Expr::AtTimeZone { timestamp, time_zone } => {
            let value = lenient(binder.expr(timestamp)?, &Type::Timestamp)?;
            let zone = binder.expr(time_zone)?;
            if zone.expr.data_type != Type::String && !matches!(zone.form, Form::Null) {
                return Err(misuse("AT TIME ZONE", &[value.into(), zone]));
            }
            let zone = convert(zone, &Type::String, None)?;
            Expr::call(&AT_TIME_ZONE, vec![value, zone], Type::Timestamp)
        }
        _ => return Err(Error::unsupported(format!("`{expr}` is not supported"))),
    }))
}

/// Returns the function for `EXTRACT`. For a difference of timestamps it returns the total in the
/// unit instead of one field, because stored expressions rely on that.
pub(crate) fn extractor(value: &Expr) -> &'static Function {
    match &value.kind {
        ExprKind::Call(function, of)
            if **function == SUBTRACT
                && value.data_type == Type::Interval
                && of.iter().any(is_timestamp) =>
        {
            &parts::EXTRACT_TOTAL
        }
        _ => &parts::EXTRACT,
    }
}

fn is_timestamp(value: &Expr) -> bool {
    value.data_type == Type::Timestamp
}

fn extract(field: &DateTimeField, value: Operand) -> Result<Expr> {
    let function = extractor(&value.expr);
    let result = match field {
        DateTimeField::Date => return to_date(value),
        DateTimeField::Week(Some(first)) if !parts::is_weekday(&first.value) => {
            return Err(Error::type_error(format!("`{}` is not a day of the week", first.value)));
        }
        DateTimeField::Epoch => Type::Float64,
        _ => Type::Int64,
    };
    let part = field.to_string().replace('`', "").to_uppercase();
    let zone = match (&value.expr.data_type, &value.form) {
        (Type::String, Form::Fixed) => Some(text("UTC")),
        (Type::String | Type::Date | Type::Timestamp | Type::Interval, _) | (_, Form::Null) => {
            explicit_zone(&value.expr)
        }
        (of, _) if of.is_time_of_day() && CLOCK_PARTS.contains(&&part[..]) => None,
        _ => return Err(misuse("EXTRACT", &[value])),
    };
    let part = text(&part);
    let arguments = [part, value.expr].into_iter().chain(zone).collect();
    Ok(Expr::call(function, arguments, result))
}

/// `DATE(value)`.
fn to_date(value: Operand) -> Result<Expr> {
    let zone = explicit_zone(&value.expr);
    let arguments = [lenient(value, &Type::Date)?].into_iter().chain(zone).collect();
    Ok(Expr::call(&DATE, arguments, Type::Date))
}

/// `STRING(value)`.
fn to_string(value: Operand) -> Result<Expr> {
    let function = match (&value.expr.data_type, &value.form) {
        (Type::String, Form::Text) => &STRING_OF_LITERAL,
        (of, _) if of.has_order() => &STRING,
        _ => return signature::call("STRING", vec![value], None),
    };
    Ok(Expr::call(function, vec![value.expr], Type::String))
}

/// Binds a call whose first argument has the type `time`. A DATE does not stand for a TIMESTAMP here.
/// A string literal is read while the call runs, so that the prefix `SAFE.` covers it.
fn of_time(binder: &mut Binder<'_>, name: &str, of: &[&ast::Expr], time: Type) -> Result<Expr> {
    let mut operands = operands(binder, of)?;
    let first = &mut operands[0];
    match (&first.expr.data_type, &first.form) {
        (Type::String, Form::Text) => {
            *first = Expr::call(&CAST, vec![first.expr.clone()], time).into();
        }
        (Type::Date, _) if time != Type::Date => return Err(misuse(name, &operands)),
        _ => {}
    }
    signature::call(name, operands, binder.zone())
}

/// `FORMAT_DATE` and `FORMAT_TIMESTAMP`, which cast their second argument to the type `time`.
fn formatted(
    binder: &mut Binder<'_>,
    function: &'static Function,
    arguments: &[&ast::Expr],
    time: &Type,
) -> Result<Expr> {
    let mut operands = operands(binder, arguments)?;
    let value = castable(operands.remove(1), time)?;
    operands.insert(1, Expr::literal(Datum::Null, time.clone()).into());
    let mut call = signature::call(function.name, operands, binder.zone())?;
    call.operands_mut()[1] = value;
    Ok(call)
}

/// Binds `TIME + INTERVAL`, `TIME - INTERVAL` and `TIME - TIME`. No signature names the type.
pub(super) fn on_clock(operator: &ast::BinaryOperator, both: &[Operand; 2]) -> Option<Expr> {
    let [left, right] = both.each_ref().map(|of| &of.expr.data_type);
    let (function, result) = match (operator, left, right) {
        (ast::BinaryOperator::Plus, time, Type::Interval)
        | (ast::BinaryOperator::Plus, Type::Interval, time) => {
            (&ADD, time.is_time_of_day().then_some(time)?)
        }
        (ast::BinaryOperator::Minus, time, Type::Interval) if time.is_time_of_day() => {
            (&SUBTRACT, time)
        }
        (ast::BinaryOperator::Minus, ..) if left.is_time_of_day() && left == right => {
            (&SUBTRACT, &Type::Interval)
        }
        _ => return None,
    };
    Some(Expr::call(function, both.iter().map(|of| of.expr.clone()).collect(), result.clone()))
}

/// If a sum, a difference or a cast to DATE or TIME has an operand with `AT TIME ZONE`, makes it count days in
/// that zone.
pub(super) fn in_explicit_zone(mut call: Expr) -> Expr {
    if let ExprKind::Call(function, arguments) = &mut call.kind
        && let Some(zone) = arguments.iter().find_map(explicit_zone)
    {
        if call.data_type == Type::Timestamp && arguments.len() == 2 && is_move(function) {
            arguments.push(zone);
        } else if call.data_type == Type::Date && **function == CAST {
            *function = &DATE;
            arguments.push(zone);
        } else if call.data_type.is_time_of_day() && **function == CAST {
            *function = &TIME_IN_ZONE;
            arguments.push(zone);
        }
    }
    call
}

fn is_move(function: &Function) -> bool {
    *function == ADD || *function == SUBTRACT
}

/// The zone of `value AT TIME ZONE zone`, also after an interval was added to it.
pub(crate) fn explicit_zone(of: &Expr) -> Option<Expr> {
    match &of.kind {
        ExprKind::Call(function, arguments) if **function == AT_TIME_ZONE => {
            arguments.last().cloned()
        }
        ExprKind::Call(function, arguments) if is_move(function) => arguments.get(2).cloned(),
        _ => None,
    }
}

/// The [`explicit_zone`] that a value keeps outside its query. UTC is left out, because functions add
/// it by themselves.
pub(crate) fn lasting_zone(of: &Expr) -> Option<Expr> {
    explicit_zone(of).filter(|zone| {
        matches!(zone.kind, ExprKind::Literal(_) | ExprKind::Parameter(_)) && *zone != text("UTC")
    })
}

/// Checks an argument that the function casts to DATE, TIMESTAMP or INT64.
fn castable(operand: Operand, to: &Type) -> Result<Expr> {
    let from = &operand.expr.data_type;
    match (from, to) {
        _ if matches!(operand.form, Form::Null) => convert(operand, to, None),
        (Type::String, _)
        | (Type::Date | Type::Timestamp, Type::Date | Type::Timestamp)
        | (Type::Bool, Type::Int64) => Ok(operand.expr),
        (_, Type::Int64) if from.is_number() => Ok(operand.expr),
        _ => Err(Error::type_error(format!("{from} cannot be cast to {to}"))),
    }
}

/// Like [`castable`], but also accepts a number of days or microseconds since 1970.
fn lenient(operand: Operand, to: &Type) -> Result<Expr> {
    match (&operand.expr.data_type, to) {
        (Type::Int64, _) => Ok(operand.expr),
        (from, Type::Timestamp) if from.is_number() => Ok(operand.expr),
        (from @ (Type::Json | Type::Uuid | Type::Array(_) | Type::Struct(_)), _) => {
            Err(Error::type_error(format!("{from} cannot be converted to {to}")))
        }
        _ => castable(operand, to),
    }
}

fn text(value: &str) -> Expr {
    Expr::literal(value, Type::String)
}

/// The arguments of a call, if all are expressions without names.
pub(crate) fn positional(call: &ast::Function) -> Option<Vec<&ast::Expr>> {
    let FunctionArguments::List(list) = &call.args else { return None };
    let arguments = list.args.iter().map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
        _ => None,
    });
    arguments.collect()
}

/// Binds arguments.
pub(crate) fn operands(binder: &mut Binder<'_>, arguments: &[&ast::Expr]) -> Result<Vec<Operand>> {
    arguments.iter().map(|argument| binder.expr(argument)).collect()
}
