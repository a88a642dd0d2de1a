//! Estimates the size of the result of a DataFusion function from the arguments for one row.
//!
//! Each argument is an array with one value, and already has the type that the function needs.

use super::measures::{elements, length, null_size, size, sum};
use crate::query::functions::by_value::{BATCH_BYTES_MAX, WORD};
use crate::query::functions::lists::GENERATED_MAX;
use datafusion::arrow::array::{Array, ArrayRef, AsArray, make_comparator};
use datafusion::arrow::compute::SortOptions;
use datafusion::arrow::datatypes::{DataType, Float64Type, Int64Type};
use datafusion::common::ScalarValue;
use regex::Regex;
use tables::internal::Result;
use tables::{Error, ErrorKind};

const HOUR_NANOS: i128 = 3_600_000_000_000;
const DAY_NANOS: i128 = 24 * HOUR_NANOS;

/// The maximum length of the text for one `%` specifier of `to_char`.
const SPECIFIER_BYTES_MAX: usize = 40;

/// Results up to this size are within both limits, because a batch has at most 8,192 rows.
const SMALL_BYTES_MAX: usize = BATCH_BYTES_MAX / 8_192;

/// How the size of a function's result depends on its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Growth {
    /// The result contains each argument once.
    Sum,
    Repeat,
    Resize,
    Series {
        includes_end: bool,
    },
    /// Replaces the first match, or as many matches as the fourth argument says, or all of them.
    Replace {
        is_once: bool,
    },
    Zip,
    JoinElements,
    JoinArguments,
    Split,
    Overlay,
    Encode,
    FormatTime,
    Captures,
    /// The size depends on the target type, which is checked during planning.
    Cast,
}

impl Growth {
    /// Classifies a function by its main name, which its aliases share. Returns `None` if the
    /// function needs no check here.
    pub(super) fn of(name: &str) -> Option<Growth> {
        Some(match name {
            "array_append" | "array_concat" | "array_prepend" | "array_union" | "make_array" => {
                Growth::Sum
            }
            "array_repeat" => Growth::Repeat,
            "array_resize" => Growth::Resize,
            "range" => Growth::Series { includes_end: false },
            "generate_series" => Growth::Series { includes_end: true },
            "array_replace" => Growth::Replace { is_once: true },
            "array_replace_all" | "array_replace_n" => Growth::Replace { is_once: false },
            "arrays_zip" => Growth::Zip,
            "array_to_string" => Growth::JoinElements,
            "concat_ws" => Growth::JoinArguments,
            "string_to_array" => Growth::Split,
            "overlay" => Growth::Overlay,
            "encode" => Growth::Encode,
            "to_char" => Growth::FormatTime,
            "regexp_match" => Growth::Captures,
            "arrow_cast" | "arrow_try_cast" => Growth::Cast,
            _ => return None,
        })
    }

    /// Returns the approximate size of the result, in bytes.
    ///
    /// # Errors
    /// `OutOfRange` if a series has more elements than `GENERATE_ARRAY` allows.
    pub(super) fn bytes(self, name: &str, row: &[ArrayRef]) -> Result<usize> {
        // `None` means that the result is NULL, or that the function reports an error itself.
        let bytes = match (self, row) {
            (Growth::Repeat, [value, times]) => {
                count(times).map(|times| size(value).max(WORD).saturating_mul(times))
            }
            (Growth::Resize, [array, expected, rest @ ..]) => {
                resized(array, expected, rest.first())
            }
            (Growth::Series { includes_end }, _) => {
                let count = series(row, includes_end).unwrap_or(0);
                if count > GENERATED_MAX {
                    let error = format!("{name} returns at most {GENERATED_MAX} elements");
                    return Err(Error::new(ErrorKind::OutOfRange, error));
                }
                Some(count * WORD)
            }
            (Growth::Replace { is_once }, [array, old, new, rest @ ..]) => {
                let most = if is_once { Some(1) } else { rest.first().and_then(count) };
                replaced(array, old, new, most.unwrap_or(usize::MAX))
            }
            (Growth::Zip, _) => Some(zipped(row)),
            (Growth::JoinElements, [array, by, rest @ ..]) => Some(joined(array, by, rest.first())),
            (Growth::JoinArguments, [by, parts @ ..]) => {
                // DataFusion also reserves a separator for each NULL.
                let gaps = parts.len().saturating_sub(1);
                Some(sum(parts.iter().map(length).chain([length(by).saturating_mul(gaps)])))
            }
            (Growth::Split, [whole, by, ..]) => text(whole).map(|whole| split(whole, text(by))),
            (Growth::Overlay, [whole, new, _, rest @ ..]) => {
                // With a negative length, a part of the text appears twice.
                let repeats = rest.first().and_then(integer).is_some_and(i64::is_negative);
                Some(sum([length(whole), length(new), if repeats { length(whole) } else { 0 }]))
            }
            (Growth::Encode, [value, format]) => Some(match text(format) {
                Some("hex") => length(value).saturating_mul(2),
                _ => length(value).div_ceil(3).saturating_mul(4),
            }),
            (Growth::FormatTime, [_, format]) => text(format)
                .map(|format| format.len() + SPECIFIER_BYTES_MAX * format.matches('%').count()),
            (Growth::Captures, [whole, pattern, rest @ ..]) => {
                captured(whole, pattern, rest.first())
            }
            _ => Some(sum(row.iter().map(size))),
        };
        Ok(bytes.unwrap_or(0))
    }
}

fn integer(of: &ArrayRef) -> Option<i64> {
    of.as_primitive_opt::<Int64Type>()?.iter().next()?
}

/// Returns an integer argument as a count. A negative number counts as 0.
fn count(of: &ArrayRef) -> Option<usize> {
    integer(of).map(|count| usize::try_from(count.max(0)).unwrap_or(usize::MAX))
}

fn text(of: &ArrayRef) -> Option<&str> {
    match of.data_type() {
        DataType::Utf8 => of.as_string::<i32>().iter().next()?,
        DataType::LargeUtf8 => of.as_string::<i64>().iter().next()?,
        DataType::Utf8View => of.as_string_view().iter().next()?,
        _ => None,
    }
}

fn resized(array: &ArrayRef, expected: &ArrayRef, filler: Option<&ArrayRef>) -> Option<usize> {
    let old = elements(array).filter(|_| array.is_valid(0))?;
    let each = filler.map_or_else(|| null_size(old.data_type()), size).max(WORD);
    let added = count(expected)?.saturating_sub(old.len());
    Some(size(&old).saturating_add(each.saturating_mul(added)))
}

fn replaced(array: &ArrayRef, old: &ArrayRef, new: &ArrayRef, most: usize) -> Option<usize> {
    let all = elements(array)?;
    let matches = match make_comparator(all.as_ref(), old.as_ref(), SortOptions::default()) {
        Ok(compare) => (0..all.len()).filter(|index| compare(*index, 0).is_eq()).count(),
        // Without a comparison, any element may match.
        Err(_) => all.len(),
    };
    let added = size(new).saturating_sub(size(old)).saturating_mul(matches.min(most));
    Some(size(&all).saturating_add(added))
}

/// `arrays_zip` pads each array with NULLs to the length of the longest one.
fn zipped(arrays: &[ArrayRef]) -> usize {
    let all = arrays.iter().map(|array| elements(array).unwrap_or_else(|| array.clone()));
    let all: Vec<ArrayRef> = all.collect();
    let longest = all.iter().map(|one| one.len()).max().unwrap_or(0);
    let padding = |one: &ArrayRef| null_size(one.data_type()).saturating_mul(longest - one.len());
    sum(all.iter().map(|one| size(one).saturating_add(padding(one))))
}

/// `array_to_string` also joins the elements of nested arrays. It skips NULLs, unless there is a
/// text for them.
fn joined(array: &ArrayRef, by: &ArrayRef, null_text: Option<&ArrayRef>) -> usize {
    if let Some(inner) = elements(array) {
        return joined(&inner, by, null_text);
    }
    let texts = match array.data_type() {
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View => {
            size(array) - WORD * array.len()
        }
        // A float is written without an exponent, so it can have hundreds of digits.
        DataType::Float64 => {
            let all = array.as_primitive::<Float64Type>().iter().flatten();
            let digits = all.map(|float| float.abs().log10().abs()).filter(|all| all.is_finite());
            size(array) + digits.sum::<f64>() as usize
        }
        _ => size(array),
    };
    let nulls = array.logical_null_count();
    let null_text = null_text.filter(|given| given.is_valid(0));
    let parts = if null_text.is_some() { array.len() } else { array.len() - nulls };
    let gaps = length(by).saturating_mul(parts.saturating_sub(1));
    sum([texts, gaps, null_text.map_or(0, length).saturating_mul(nulls)])
}

/// `string_to_array` returns the single characters if the separator is NULL.
fn split(whole: &str, by: Option<&str>) -> usize {
    match by {
        None => whole.len() + WORD * whole.chars().count(),
        Some("") => whole.len() + WORD,
        Some(by) => sum(whole.split(by).map(|part| WORD + part.len())),
    }
}

/// `regexp_match` returns the text of each group, and nested groups repeat the same text.
fn captured(whole: &ArrayRef, pattern: &ArrayRef, flags: Option<&ArrayRef>) -> Option<usize> {
    let whole = text(whole)?;
    let pattern = text(pattern)?;
    let brackets = pattern.matches('(').count();
    let most = (WORD + whole.len()).saturating_mul(brackets.max(1));
    if most <= SMALL_BYTES_MAX || brackets <= 1 {
        return Some(most);
    }
    let flags = flags.and_then(text).map(|flags| format!("(?{flags})")).unwrap_or_default();
    let groups = Regex::new(&format!("{flags}{pattern}")).ok()?.captures(whole)?;
    Some(sum(groups.iter().skip(1).flatten().map(|group| WORD + group.len())))
}

/// Returns the number of elements of `range` or `generate_series`. It is exact for integers.
fn series(row: &[ArrayRef], includes_end: bool) -> Option<usize> {
    let (start, end, step) = match row {
        [end] => (0, position(end)?, 1),
        [start, end] => (position(start)?, position(end)?, 1),
        [start, end, step] => {
            let first = position(start)?;
            let last = position(end)?;
            let is_date = matches!(start.data_type(), DataType::Date32 | DataType::Date64);
            match shortest_step(step, is_date)? {
                0 => return Some(usize::MAX),
                step => (first, last, step),
            }
        }
        _ => return None,
    };
    let distance = (end - start) * step.signum() - i128::from(!includes_end);
    let count = if distance < 0 { 0 } else { distance / step.abs() + 1 };
    Some(usize::try_from(count).unwrap_or(usize::MAX))
}

/// Returns an integer, or the nanoseconds from 1970 to a date or a timestamp.
fn position(of: &ArrayRef) -> Option<i128> {
    let (value, unit) = match ScalarValue::try_from_array(of, 0).ok()? {
        ScalarValue::Int64(value) | ScalarValue::TimestampNanosecond(value, _) => (value?, 1),
        ScalarValue::TimestampMicrosecond(value, _) => (value?, 1_000),
        ScalarValue::TimestampMillisecond(value, _) | ScalarValue::Date64(value) => {
            (value?, 1_000_000)
        }
        ScalarValue::TimestampSecond(value, _) => (value?, 1_000_000_000),
        ScalarValue::Date32(value) => (i64::from(value?), DAY_NANOS),
        _ => return None,
    };
    Some(i128::from(value) * unit)
}

/// Returns the least distance that a step covers, with its sign. Returns 0 if the series may never
/// reach its end, as with a step of one month minus 30 days. Returns `None` for a step that is NULL
/// or that DataFusion refuses.
fn shortest_step(of: &ArrayRef, is_date: bool) -> Option<i128> {
    let ScalarValue::IntervalMonthDayNano(step) = ScalarValue::try_from_array(of, 0).ok()? else {
        return integer(of).filter(|step| *step != 0).map(i128::from);
    };
    let step = step?;
    let months = i128::from(step.months);
    let days = i128::from(step.days);
    let nanos = i128::from(step.nanoseconds);
    if months == 0 && days == 0 {
        return (!is_date && nanos != 0).then_some(nanos);
    }
    // A date ignores parts of a day. For a timestamp, daylight saving time changes a day's length.
    let (nanos, slack) =
        if is_date { (nanos - nanos % DAY_NANOS, 0) } else { (nanos, 2 * HOUR_NANOS) };
    let [short, long] = [28, 31].map(|month: i128| (months * month + days) * DAY_NANOS + nanos);
    let forward = (short.min(long) - slack).max(0);
    let backward = (short.max(long) + slack).min(0);
    // For dates, DataFusion takes the direction from the signs of the parts, not from their sum.
    Some(match (is_date, months < 0 || days < 0) {
        (true, true) => backward,
        (true, false) => forward,
        (false, _) => forward + backward,
    })
}
