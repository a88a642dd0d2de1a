//! Date and time functions that take a unit, such as `DATE_ADD` and `TIMESTAMP_TRUNC`.
//!
//! The unit is encoded in the function name that DataFusion sees: `DATE_TRUNC(born, MONTH)` calls
//! `$date_trunc_month`. An unsupported unit is therefore rejected before the query runs.

use super::by_value::{Function, misuse, udf};
use super::forms::{out_of_range, unchecked};
use super::offsets;
use super::times::{date_of, from_local, outside, timestamp, to_date, zone};
use crate::query::dialect::arrays::cast;
use crate::query::dialect::syntax::{call, number};
use chrono::{DateTime, Datelike, Days, Months, NaiveDate, NaiveTime, TimeDelta, Weekday};
use datafusion::arrow::array::timezone::Tz;
use datafusion::logical_expr::ScalarUDF;
use sqlparser::ast::{Expr, Interval, Value as Literal};
use std::sync::Arc;
use tables::internal::Result;
use tables::{Element, Error, Type, Value};

/// The maximum number of elements that `GENERATE_DATE_ARRAY` returns.
const GENERATED_MAX: usize = 1_000_000;

/// A unit of time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Unit {
    /// A unit shorter than a day, with its length in nanoseconds.
    Nanos(i64),
    Day,
    /// A week that begins on this day.
    Week(Weekday),
    /// A month, quarter or year, with its length in months.
    Months(u32),
    IsoYear,
}

impl Unit {
    /// Parses a unit such as `MONTH` or `WEEK(MONDAY)`.
    pub(super) fn parse(text: &str) -> Option<Unit> {
        Some(match &text.to_uppercase()[..] {
            "NANOSECOND" => Unit::Nanos(1),
            "MICROSECOND" => Unit::Nanos(1_000),
            "MILLISECOND" => Unit::Nanos(1_000_000),
            "SECOND" => Unit::Nanos(1_000_000_000),
            "MINUTE" => Unit::Nanos(60_000_000_000),
            "HOUR" => Unit::Nanos(3_600_000_000_000),
            "DAY" => Unit::Day,
            "WEEK" => Unit::Week(Weekday::Sun),
            "ISOWEEK" => Unit::Week(Weekday::Mon),
            "MONTH" => Unit::Months(1),
            "QUARTER" => Unit::Months(3),
            "YEAR" => Unit::Months(12),
            "ISOYEAR" => Unit::IsoYear,
            other => Unit::Week(weekday(other.strip_prefix("WEEK(")?.strip_suffix(')')?)?),
        })
    }
}

/// Returns the weekday with this English name.
pub(crate) fn weekday(name: &str) -> Option<Weekday> {
    // Refuse abbreviations such as `Mon`, which chrono accepts.
    name.parse().ok().filter(|_| name.len() > 3)
}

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
    unit: Unit,
}

impl Calendar {
    fn find(name: &str, unit: &str) -> Result<Calendar> {
        let found = FUNCTIONS.into_iter().find(|(known, ..)| *known == name);
        let (name, of, operation) =
            found.ok_or_else(|| Error::internal(format!("{name} has no unit")))?;
        let is_accepted = |unit: &Unit| match (of, operation) {
            (Type::Date, Operation::Truncate) => !matches!(unit, Unit::Nanos(_)),
            (_, Operation::Truncate) => true,
            (Type::Date, _) => {
                matches!(unit, Unit::Day | Unit::Week(Weekday::Sun) | Unit::Months(_))
            }
            _ => matches!(unit, Unit::Nanos(_) | Unit::Day),
        };
        match Unit::parse(unit).filter(is_accepted) {
            Some(unit) => Ok(Calendar { name, of, operation, unit }),
            None => {
                let unit = unit.to_uppercase();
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

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let count = |count: i64| match self.operation {
            Operation::Subtract => count.checked_neg(),
            _ => Some(count),
        };
        match &of[..] {
            [Value::Date(at)] => {
                let begin = begin(date_of(*at)?, self.unit);
                begin.ok_or_else(|| outside("DATE")).and_then(to_date)
            }
            [Value::Date(at), Value::Int64(steps)] => {
                let at = date_of(*at)?;
                let sum = count(*steps).and_then(|count| add(at, count, self.unit));
                sum.ok_or_else(|| outside("DATE")).and_then(to_date)
            }
            [Value::Date(first), Value::Date(last), Value::Int64(step)] => {
                dates(date_of(*first)?, date_of(*last)?, *step, self.unit)
            }
            [Value::Timestamp(at), Value::Int64(steps)] => {
                let sum = count(*steps).and_then(|count| add_to_time(*at, count, self.unit));
                sum.ok_or_else(|| outside("TIMESTAMP")).and_then(|at| timestamp(at, 1))
            }
            [Value::Timestamp(at), rest @ ..] => {
                truncate(*at, self.unit, rest.first().map(zone).transpose()?)
            }
            _ => Err(unchecked()),
        }
    }
}

/// Adds days, weeks or months. If the resulting month has too few days, clamps the date to its last
/// day.
fn add(at: NaiveDate, count: i64, unit: Unit) -> Option<NaiveDate> {
    match unit {
        Unit::Day => at.checked_add_signed(TimeDelta::try_days(count)?),
        Unit::Week(_) => at.checked_add_signed(TimeDelta::try_weeks(count)?),
        Unit::Months(months) => {
            let count = count.checked_mul(months.into())?;
            let months = Months::new(u32::try_from(count.unsigned_abs()).ok()?);
            if count < 0 { at.checked_sub_months(months) } else { at.checked_add_months(months) }
        }
        Unit::Nanos(_) | Unit::IsoYear => None,
    }
}

/// Adds days or smaller units to a timestamp in microseconds. A day counts as 24 hours.
fn add_to_time(at: i64, count: i64, unit: Unit) -> Option<i64> {
    let nanos = match unit {
        Unit::Nanos(nanos) => nanos,
        Unit::Day => 86_400_000_000_000,
        Unit::Week(_) | Unit::Months(_) | Unit::IsoYear => return None,
    };
    let micros = (i128::from(count) * i128::from(nanos)).div_euclid(1_000);
    at.checked_add(i64::try_from(micros).ok()?)
}

/// Returns the first day of the week, month or other unit that contains a date.
fn begin(date: NaiveDate, unit: Unit) -> Option<NaiveDate> {
    match unit {
        Unit::Nanos(_) | Unit::Day => Some(date),
        Unit::Week(first) => {
            date.checked_sub_days(Days::new(date.weekday().days_since(first).into()))
        }
        Unit::Months(months) => {
            let month = date.month0() / months * months;
            NaiveDate::from_ymd_opt(date.year(), month + 1, 1)
        }
        Unit::IsoYear => NaiveDate::from_isoywd_opt(date.iso_week().year(), 1, Weekday::Mon),
    }
}

/// Returns the start of the hour, day or other unit that contains a timestamp. The unit is measured
/// in the local time of `zone`, or in UTC if there is no zone.
fn truncate(at: i64, unit: Unit, zone: Option<Tz>) -> Result<Value> {
    let utc = DateTime::from_timestamp_micros(at).ok_or_else(|| outside("TIMESTAMP"))?.naive_utc();
    let offset = zone.map(|zone| offsets::at_utc(zone, utc).local_minus_utc());
    let offset = TimeDelta::seconds(offset.unwrap_or(0).into());
    if let Unit::Nanos(nanos) = unit {
        // A local time occurs twice when clocks are set back. So subtract from the timestamp
        // instead of converting the truncated local time to a timestamp.
        let length = (nanos / 1_000).max(1);
        let local = at + offset.num_seconds() * 1_000_000;
        return timestamp(at - local.rem_euclid(length), 1);
    }
    let begin = begin((utc + offset).date(), unit).ok_or_else(|| outside("TIMESTAMP"))?;
    let begin = begin.and_time(NaiveTime::MIN).and_utc().timestamp_micros();
    match zone {
        Some(zone) => from_local(begin, zone),
        None => timestamp(begin, 1),
    }
}

/// `GENERATE_DATE_ARRAY`: returns the dates from `first` to `last`, at intervals of `step` units.
fn dates(first: NaiveDate, last: NaiveDate, step: i64, unit: Unit) -> Result<Value> {
    if step == 0 {
        return Err(out_of_range("GENERATE_DATE_ARRAY needs a step other than 0"));
    }
    let is_within = |date: &NaiveDate| if step > 0 { *date <= last } else { *date >= last };
    let mut dates = Vec::new();
    let mut next = Some(first).filter(is_within);
    while let Some(date) = next {
        if dates.len() == GENERATED_MAX {
            let error = format!("GENERATE_DATE_ARRAY returns at most {GENERATED_MAX} dates");
            return Err(out_of_range(error));
        }
        dates.push(to_date(date)?);
        next = add(date, step, unit).filter(is_within);
    }
    Ok(Value::Array(dates))
}
