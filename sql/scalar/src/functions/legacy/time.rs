//! Functions of dates and times. Their formats are those of the crate `chrono`, or templates.
//!
//! Most of them compute in nanoseconds since 1970, so their text must be in the years 1677 to 2262.

use super::{array, arrow};
use crate::declarations::Declaration;
use crate::functions::time::offsets::Clocks;
use crate::functions::time::stamps::{self, iso_date, iso_timestamp};
use crate::functions::time::templates::{self, is_template};
use crate::functions::time::{DAY_NANOS, day, in_range, micros_of, outside, to_date, utc};
use crate::functions::{check_size, out_of_range};
use crate::{Datum, Function, Interval, Volatility};
use chrono::format::{self, Parsed, StrftimeItems};
use chrono::{Datelike, FixedOffset, Months, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta};
use std::cmp::Ordering;
use std::fmt::Write;
use std::iter;
use tables::Result;
use tables::{Code, Error};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    use crate::functions::time;
    &[
        legacy("CURRENT_TIME")
            .scalar(&[signature(&[], String, &CURRENT_TIME)])
            .bound_by(Binding::Legacy),
        legacy("DATETRUNC").bound_by(Binding::Legacy),
        legacy("DATE_BIN")
            .scalar(&[signature(&[Interval, Any, Any], Timestamp, &DATE_BIN).optional(1)])
            .bound_by(Binding::Legacy),
        legacy("DATE_PART").legacy_aliases(&["DATEPART"]).bound_by(Binding::Legacy),
        legacy("FROM_UNIXTIME").bound_by(Binding::Legacy),
        legacy("GENERATE_SERIES")
            .scalar(&[
                signature(&[Int64, Int64, Int64], Array(&Int64), &GENERATE_SERIES).optional(2),
                signature(&[Timestamp, Timestamp, Interval], Array(&Timestamp), &GENERATE_SERIES),
                signature(&[Date, Date, Interval], Array(&Date), &GENERATE_SERIES),
            ])
            .bound_by(Binding::Legacy),
        legacy("MAKE_DATE")
            .scalar(&[signature(&[Int64, Int64, Int64], Date, &time::conversions::DATE)])
            .bound_by(Binding::Legacy),
        legacy("MAKE_TIME")
            .scalar(&[signature(&[Int64, Int64, Int64], String, &MAKE_TIME)])
            .bound_by(Binding::Legacy),
        legacy("NOW")
            .scalar(&[signature(&[], Timestamp, &time::conversions::CURRENT_TIMESTAMP)])
            .bound_by(Binding::Legacy),
        legacy("RANGE")
            .scalar(&[
                signature(&[Int64, Int64, Int64], Array(&Int64), &RANGE).optional(2),
                signature(&[Timestamp, Timestamp, Interval], Array(&Timestamp), &RANGE),
                signature(&[Date, Date, Interval], Array(&Date), &RANGE),
            ])
            .bound_by(Binding::Legacy),
        legacy("TO_CHAR")
            .legacy_aliases(&["DATE_FORMAT"])
            .scalar(&[signature(&[Any, String, String], String, &TO_CHAR).optional(1)])
            .bound_by(Binding::Legacy),
        legacy("TO_DATE")
            .scalar(&[signature(&[Any, String], Date, &TO_DATE).optional(1).repeating(1)])
            .bound_by(Binding::Legacy),
        legacy("TO_LOCAL_TIME")
            .scalar(&[signature(&[Timestamp, String], Timestamp, &TO_LOCAL_TIME)])
            .bound_by(Binding::Legacy),
        legacy("TO_TIME")
            .scalar(&[signature(&[Any, String], String, &TO_TIME).optional(1).repeating(1)])
            .bound_by(Binding::Legacy),
        legacy("TO_TIMESTAMP")
            .scalar(&[signature(&[Any, String], Timestamp, &TO_TIMESTAMP).optional(1).repeating(1)])
            .bound_by(Binding::Legacy),
        legacy("TO_TIMESTAMP_MICROS")
            .scalar(&[signature(&[Any, String], Timestamp, &TO_TIMESTAMP_MICROS)
                .optional(1)
                .repeating(1)])
            .bound_by(Binding::Legacy),
        legacy("TO_TIMESTAMP_MILLIS")
            .scalar(&[signature(&[Any, String], Timestamp, &TO_TIMESTAMP_MILLIS)
                .optional(1)
                .repeating(1)])
            .bound_by(Binding::Legacy),
        legacy("TO_TIMESTAMP_NANOS")
            .scalar(&[signature(&[Any, String], Timestamp, &TO_TIMESTAMP_NANOS)
                .optional(1)
                .repeating(1)])
            .bound_by(Binding::Legacy),
        legacy("TO_TIMESTAMP_SECONDS")
            .scalar(&[signature(&[Any, String], Timestamp, &TO_TIMESTAMP_SECONDS)
                .optional(1)
                .repeating(1)])
            .bound_by(Binding::Legacy),
        legacy("TO_UNIXTIME")
            .scalar(&[signature(&[Any, String], Int64, &TO_UNIXTIME).optional(1).repeating(1)])
            .bound_by(Binding::Legacy),
    ]
};

pub(super) const SECOND_NANOS: i64 = 1_000_000_000;

/// The maximum length of the text for one `%` in a format.
const SPECIFIER_BYTES_MAX: usize = 40;

/// The maximum number of elements of a series.
const SERIES_MAX: usize = 1_000_000;

/// `TO_TIMESTAMP(text or seconds [, format, …])`. Seconds may have a fraction.
pub static TO_TIMESTAMP: Function = Function::new("TO_TIMESTAMP", |_, of| match &of[0] {
    Datum::Float64(seconds) => to_timestamp(&[((seconds * 1e9) as i64).into()], 1),
    Datum::Int64(_) => to_timestamp(of, SECOND_NANOS),
    _ => to_timestamp(of, 1),
})
.taking_null();

/// `TO_TIMESTAMP_SECONDS(text or count [, format, …])`.
pub static TO_TIMESTAMP_SECONDS: Function =
    Function::new("TO_TIMESTAMP_SECONDS", |_, of| to_timestamp(of, SECOND_NANOS)).taking_null();

/// `TO_TIMESTAMP_MILLIS(text or count [, format, …])`.
pub static TO_TIMESTAMP_MILLIS: Function =
    Function::new("TO_TIMESTAMP_MILLIS", |_, of| to_timestamp(of, 1_000_000)).taking_null();

/// `TO_TIMESTAMP_MICROS(text or count [, format, …])`.
pub static TO_TIMESTAMP_MICROS: Function =
    Function::new("TO_TIMESTAMP_MICROS", |_, of| to_timestamp(of, 1_000)).taking_null();

/// `TO_TIMESTAMP_NANOS(text or count [, format, …])`.
pub static TO_TIMESTAMP_NANOS: Function =
    Function::new("TO_TIMESTAMP_NANOS", |_, of| to_timestamp(of, 1)).taking_null();

/// `TO_UNIXTIME(time or text [, format, …])`.
pub static TO_UNIXTIME: Function = Function::new("TO_UNIXTIME", |_, of| match &of[0] {
    number @ (Datum::Int64(_) | Datum::Float64(_)) => {
        arrow::whole(number).map(Datum::Int64).ok_or_else(|| unfit(number))
    }
    _ => match to_timestamp(of, SECOND_NANOS)? {
        Datum::Timestamp(at) => Ok((at.micros / 1_000_000).into()),
        null => Ok(null),
    },
})
.taking_null();

/// `TO_DATE(time, text or days [, format, …])`.
pub static TO_DATE: Function = Function::new("TO_DATE", |_, of| {
    let date = match of {
        [Datum::Null, ..] => None,
        [Datum::String(text)] => Some(read_date(text).ok_or_else(|| unfit(&of[0]))?),
        [Datum::String(text), formats @ ..] => {
            first_read(text, formats, read_formatted)?.map(|at| at.date())
        }
        [Datum::Timestamp(at), ..] => Some(utc(at.micros)?.date()),
        _ => Some(day(arrow::whole(&of[0]).ok_or_else(|| unfit(&of[0]))?)?),
    };
    Ok(date.map(to_date).transpose()?.map(Datum::Date).into())
})
.taking_null();

/// `TO_TIME(timestamp or text [, format, …])`.
pub static TO_TIME: Function = Function::new("TO_TIME", |_, of| {
    let read = |text: &str, format: &str| NaiveTime::parse_from_str(text, format).ok();
    let time = match of {
        [Datum::Null, ..] => None,
        [Datum::String(text)] => first_read(text, &["%T%.f".into(), "%R".into()], read)?,
        [Datum::String(text), formats @ ..] => first_read(text, formats, read)?,
        [Datum::Timestamp(at), ..] => Some(utc(at.micros)?.time()),
        _ => return Err(unfit(&of[0])),
    };
    Ok(time.map(|time| time.to_string()).into())
})
.taking_null();

/// `MAKE_TIME(hour, minute, second)`.
pub static MAKE_TIME: Function = Function::new("MAKE_TIME", |_, of| {
    let part = |index: usize| of[index].int().map(|part| part.try_into().unwrap_or(u32::MAX));
    let time = NaiveTime::from_hms_opt(part(0)?, part(1)?, part(2)?);
    Ok(time.ok_or_else(|| out_of_range("the numbers are not a time of day"))?.to_string().into())
});

/// `CURRENT_TIME()`, in UTC.
pub static CURRENT_TIME: Function =
    Function::new("CURRENT_TIME", |call, _| Ok(utc(call.context.now)?.time().to_string().into()))
        .with_volatility(Volatility::Statement);

/// `TO_LOCAL_TIME(timestamp, zone)`: the local time, as if it were a time in UTC.
pub static TO_LOCAL_TIME: Function = Function::new("TO_LOCAL_TIME", |_, of| {
    in_range(micros_of(zone(&of[1])?.local(micros_of(moment(&of[0])?))?)).map(Datum::from_micros)
});

/// `TO_CHAR(time, format [, zone])`. Only a template uses the default time zone.
pub static TO_CHAR: Function = Function::new("TO_CHAR", |call, of| {
    let format = of[1].text()?;
    if let Datum::Interval(duration) = &of[0] {
        let is_iso = format.eq_ignore_ascii_case("ISO8601");
        return Ok(if is_iso {
            span(duration.length()).to_string()
        } else {
            duration_text(*duration)
        }
        .into());
    }
    check_size("TO_CHAR", format.len() + SPECIFIER_BYTES_MAX * format.matches('%').count())?;
    let at = moment(&of[0])?;
    let clocks = match (of.get(2), &of[0]) {
        (Some(name), _) => zone(name)?,
        (None, Datum::Timestamp(_)) if is_template(format) => Clocks::of(call.context.zone),
        (None, _) => Clocks::UTC,
    };
    if is_template(format) {
        return templates::write(clocks.local(micros_of(at))?, format).map(Datum::from);
    }
    let offset = FixedOffset::east_opt(clocks.at_utc(at)).ok_or_else(|| unfit(&of[0]))?;
    let mut text = String::new();
    write!(text, "{}", at.and_utc().with_timezone(&offset).format(format))
        .map_err(|_| Error::type_error(format!("the format '{format}' is invalid")))?;
    Ok(text.into())
});

/// Writes a duration with all its units.
pub(super) fn duration_text(of: Interval) -> String {
    let whole = span(of.length());
    let micros = (of.length() / 1_000 % 60_000_000).abs();
    let sign = if of.length() < 0 && micros > 0 { "-" } else { "" };
    let seconds = format!("{sign}{}.{:06}", micros / 1_000_000, micros % 1_000_000);
    let hours = whole.num_hours() % 24;
    let minutes = whole.num_minutes() % 60;
    format!("{} days {hours} hours {minutes} mins {seconds} secs", whole.num_days())
}

/// Converts the nanoseconds of an interval, which are always in range.
fn span(nanos: i128) -> TimeDelta {
    let second = i128::from(SECOND_NANOS);
    TimeDelta::seconds((nanos / second) as i64) + TimeDelta::nanoseconds((nanos % second) as i64)
}

/// `DATE_BIN(stride, time [, origin])`: the start of the stride that contains the time.
pub static DATE_BIN: Function = Function::new("DATE_BIN", |_, of| {
    let Datum::Interval(stride) = &of[0] else { return Err(unfit(&of[0])) };
    let at = moment(&of[1])?;
    let origin = of.get(2).map_or(Ok(NaiveDateTime::default()), moment)?;
    let start = match (stride.months, stride.days, stride.nanos()) {
        _ if stride.length() == 0 => return Err(out_of_range("the stride must not be 0")),
        (0, ..) => binned(at, origin, stride.length()),
        (months, 0, 0) => binned_by_months(at, origin, months.into()),
        _ => return Err(Error::unsupported("a stride with months must have no smaller unit")),
    };
    start.and_then(|start| timestamp(start.into(), 1)).ok_or_else(|| unfit(&of[1]))
});

fn binned(at: NaiveDateTime, origin: NaiveDateTime, stride: i128) -> Option<i64> {
    let origin = nanos_of(origin)?;
    origin.checked_add(floor(nanos_of(at)?.checked_sub(origin)?, stride.try_into().ok()?)?)
}

fn binned_by_months(at: NaiveDateTime, origin: NaiveDateTime, stride: i64) -> Option<i64> {
    let month = |of: NaiveDateTime| i64::from(of.year()) * 12 + i64::from(of.month());
    let months = floor(month(at) - month(origin), stride)?;
    let start = add_months(origin, months)?;
    nanos_of(if start > at { add_months(origin, months - stride)? } else { start })
}

/// Rounds down to a multiple of a positive stride, or towards 0 for a negative stride.
fn floor(distance: i64, stride: i64) -> Option<i64> {
    let rest =
        if stride > 0 { distance.rem_euclid(stride) } else { distance.checked_rem(stride)? };
    distance.checked_sub(rest)
}

/// `RANGE([start,] end [, step])`, for integers, dates and timestamps. It leaves out the end.
pub static RANGE: Function = Function::new("RANGE", |_, of| series("RANGE", of, false));

/// `GENERATE_SERIES([start,] end [, step])`. It includes the end.
pub static GENERATE_SERIES: Function =
    Function::new("GENERATE_SERIES", |_, of| series("GENERATE_SERIES", of, true));

fn series(name: &str, of: &[Datum], has_end: bool) -> Result<Datum> {
    let all: Vec<Datum> = match of {
        [start, end, Datum::Interval(step)] => times(start, end, *step, has_end)?,
        [end] => integers(0, end.int()?, 1, has_end)?,
        _ => integers(of[0].int()?, of[1].int()?, of.get(2).map_or(Ok(1), Datum::int)?, has_end)?,
    };
    if all.len() > SERIES_MAX {
        return Err(out_of_range(format!("{name} returns at most {SERIES_MAX} elements")));
    }
    array(name, all)
}

fn integers(start: i64, end: i64, step: i64, has_end: bool) -> Result<Vec<Datum>> {
    let all = until(start, end, has_end, 0.cmp(&step), |own| own.checked_add(step))?;
    Ok(all.map(Datum::Int64).collect())
}

/// A series of dates without its end stops a whole step before the end.
fn times(start: &Datum, end: &Datum, step: Interval, has_end: bool) -> Result<Vec<Datum>> {
    let is_date = matches!(start, Datum::Date(_));
    let nanos = step.nanos() - if is_date { step.nanos() % i128::from(DAY_NANOS) } else { 0 };
    let moved = |at: NaiveDateTime, sign: i32| {
        let rest = (TimeDelta::days(step.days.into()) + span(nanos)) * sign;
        add_months(at, i64::from(step.months) * i64::from(sign))?.checked_add_signed(rest)
    };
    let mut end = moment(end)?;
    if is_date && !has_end {
        end = moved(end, -1).ok_or_else(|| outside("DATE"))?;
    }
    let start = moment(start)?;
    let direction = match moved(start, 1).ok_or_else(|| outside("TIMESTAMP"))? {
        _ if is_date && step.months.min(step.days) < 0 => Ordering::Greater,
        second => start.cmp(&second),
    };
    let all = until(start, end, has_end || is_date, direction, |at| moved(at, 1))?;
    if is_date {
        all.map(|at| to_date(at.date()).map(Datum::Date)).collect()
    } else {
        Ok(all.map(|at| Datum::from_micros(micros_of(at))).collect())
    }
}

/// Steps from `start` to `end`, but returns at most one value more than a series may have.
/// `direction` is the order of a value and the next one.
fn until<T: Copy + Ord>(
    start: T,
    end: T,
    has_end: bool,
    direction: Ordering,
    next: impl Fn(T) -> Option<T>,
) -> Result<impl Iterator<Item = T>> {
    if direction.is_eq() {
        return Err(out_of_range("the step of a series must not be 0"));
    }
    let all = iter::successors(Some(start), move |own| next(*own));
    let is_inside = move |own: &T| if *own == end { has_end } else { own.cmp(&end) == direction };
    Ok(all.take_while(is_inside).take(SERIES_MAX + 1))
}

fn add_months(at: NaiveDateTime, count: i64) -> Option<NaiveDateTime> {
    let months = Months::new(count.unsigned_abs().try_into().ok()?);
    if count < 0 { at.checked_sub_months(months) } else { at.checked_add_months(months) }
}

/// Converts a value, and cuts the result to a unit of this many nanoseconds.
fn to_timestamp(of: &[Datum], unit: i64) -> Result<Datum> {
    let at = match of {
        [Datum::Null, ..] => None,
        [Datum::String(text)] => {
            let at = iso_timestamp(text, Clocks::UTC).ok_or_else(|| unfit(&of[0]))?;
            Some(utc(at)?)
        }
        [Datum::String(text), formats @ ..] => first_read(text, formats, read_formatted)?,
        _ => {
            let at = nanos(&of[0], unit).and_then(|nanos| timestamp(nanos, unit));
            return at.ok_or_else(|| unfit(&of[0]));
        }
    };
    let Some(at) = at else { return Ok(Datum::Null) };
    let at = nanos_of(at).and_then(|nanos| timestamp(nanos.into(), unit));
    at.ok_or_else(|| out_of_range("the text is not a time of the years 1677 to 2262"))
}

/// The nanoseconds since 1970 of a time, or of a number that counts units.
pub(super) fn nanos(value: &Datum, unit: i64) -> Option<i128> {
    let unit = match value {
        Datum::Timestamp(_) => 1_000,
        Datum::Date(_) => DAY_NANOS,
        _ => unit,
    };
    Some(i128::from(arrow::whole(value)?) * i128::from(unit))
}

/// Cuts nanoseconds since 1970 to a unit, towards 1970.
pub(super) fn timestamp(nanos: i128, unit: i64) -> Option<Datum> {
    in_range((nanos - nanos % i128::from(unit)) / 1_000).ok().map(Datum::from_micros)
}

/// The text of the time of day, cut to a unit.
pub(super) fn clock_text(nanos: i128, unit: i64) -> Option<Datum> {
    let nanos = i64::try_from(nanos.rem_euclid(DAY_NANOS.into())).ok()?;
    Some((NaiveTime::MIN + TimeDelta::nanoseconds(nanos - nanos % unit)).to_string().into())
}

/// Reads a time of day, as nanoseconds since midnight.
pub(super) fn read_clock(text: &str) -> Option<i128> {
    let formats = ["%T%.f", "%R", "%I:%M:%S%.f %p", "%I:%M %p"];
    let time = formats.iter().find_map(|format| NaiveTime::parse_from_str(text, format).ok())?;
    (time - NaiveTime::MIN).num_nanoseconds().map(i128::from)
}

/// Reads a date, or the date of a timestamp in UTC.
pub(super) fn read_date(text: &str) -> Option<NaiveDate> {
    let date = iso_date(text).or_else(|| NaiveDate::parse_from_str(text, "%F").ok());
    date.or_else(|| Some(utc(iso_timestamp(text, Clocks::UTC)?).ok()?.date()))
}

/// Reads a text with the first format that fits. Returns `None` if all formats are NULL.
fn first_read<T>(
    text: &str,
    formats: &[Datum],
    read: impl Fn(&str, &str) -> Option<T>,
) -> Result<Option<T>> {
    match formats.iter().find_map(|format| read(text, format.text().ok()?)) {
        None if formats.iter().any(|format| !format.is_null()) => {
            Err(out_of_range(format!("no format fits '{text}'")))
        }
        found => Ok(found),
    }
}

/// Reads a time in UTC. A format may end in ` %Z`, which stands for the name of a zone.
fn read_formatted(text: &str, format: &str) -> Option<NaiveDateTime> {
    if is_template(format) {
        return templates::read(text, format);
    }
    let mut parsed = Parsed::new();
    if let Some(format) = format.strip_suffix(" %Z") {
        let (text, zone) = text.trim_end().rsplit_once(' ')?;
        format::parse(&mut parsed, text, StrftimeItems::new(format)).ok()?;
        if let Ok(at) = parsed.to_datetime_with_timezone(&zone.parse::<chrono_tz::Tz>().ok()?) {
            return Some(at.naive_utc());
        }
    } else {
        format::parse(&mut parsed, text, StrftimeItems::new(format)).ok()?;
    }
    let zoned = parsed.to_datetime().map(|at| at.naive_utc());
    let local = zoned.or_else(|_| parsed.to_naive_datetime_with_offset(0));
    local.or_else(|_| parsed.to_naive_date().map(NaiveDateTime::from)).ok()
}

/// A timestamp in UTC, the start of a date, or a time of day on 1970-01-01.
fn moment(of: &Datum) -> Result<NaiveDateTime> {
    match of {
        Datum::Timestamp(at) => utc(at.micros),
        Datum::Date(days) => Ok(day(*days)?.into()),
        Datum::String(text) => {
            let clock = || (read_clock(text)? / 1_000).try_into().ok();
            utc(iso_timestamp(text, Clocks::UTC).or_else(clock).ok_or_else(|| unfit(of))?)
        }
        _ => Err(unfit(of)),
    }
}

fn nanos_of(at: NaiveDateTime) -> Option<i64> {
    at.and_utc().timestamp_nanos_opt()
}

fn zone(name: &Datum) -> Result<Clocks> {
    let unknown = || Error::new(Code::InvalidValue, format!("`{name}` is not a time zone"));
    stamps::zone(name.text()?).ok_or_else(unknown)
}

fn unfit(value: &Datum) -> Error {
    Error::type_error(format!("cannot convert '{value}' to a date or a time"))
}
