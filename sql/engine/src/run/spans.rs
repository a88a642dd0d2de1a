//! Turns a restriction and its values into the keys and ranges that a scan reads (O7).
//!
//! A restriction becomes a union of *boxes*, each with an interval for each part of the key. A box
//! becomes one span: its leading parts with a single value, and then the interval of the next part.
//!
//! ```text
//! PRIMARY KEY (a, b, c)
//! a = 1 AND b IN (2, 3) AND c = 4        the keys (1, 2, 4) and (1, 3, 4)
//! a > 1 OR (a = 1 AND b > 2)             one range, from after (1, 2) to the end
//! b = 2                                  the whole table
//! ```

use super::evaluate::has_failed;
use crate::plan::node::{Access, Scan};
use crate::plan::restriction::Restriction;
use crate::plants;
use proto::keys::{Span, key_after, prefix_end};
use proto::plant::has_fault;
use proto::{Key, KeyRange};
use scalar::functions::operators::like_prefix;

use scalar::order::{Comparison, compare};
use scalar::{Datum, Type, Zone};
use std::cmp::Ordering;
use tables::Value;
use tables::catalog::{Column, Path};
use tables::encoding::key::KEY_BYTES_MAX;
use tables::numeric;

/// An `AND` leaves out an operand that would give more boxes than this, and than each side has.
const BOXES_MAX: usize = 10_000;
const DAY_MICROS: i64 = 86_400_000_000;

/// One end of an interval: a value, and whether it belongs to the interval.
type Bound = Option<(Datum, bool)>;

/// The values of one part of the key, in the order of [`compare`].
#[derive(Clone, Debug, Default)]
struct Interval {
    low: Bound,
    high: Bound,
}

/// The intervals of the parts that are restricted, with the number of each part.
type Boxed = Vec<(usize, Interval)>;

/// Returns the spans of an access, in ascending order and disjoint.
pub(crate) fn spans(
    scan: &Scan,
    access: &Access,
    values: &[Datum],
    zone: Option<&Zone>,
) -> Vec<Span> {
    let path = access.access_path.path(&scan.table);
    let mut spans: Vec<Span> = match &access.restriction {
        _ if has_failed(values) => span(path, &Boxed::new()).into_iter().collect(),
        None if values.iter().any(equals_no_key) => Vec::new(),
        None => {
            point(path, &values.iter().map(stored).collect::<Vec<Value>>()).into_iter().collect()
        }
        Some(restriction) => {
            let boxes =
                Parts { path, columns: scan.table.columns(), values, zone }.boxes(restriction);
            boxes.iter().filter_map(|boxed| span(path, boxed)).collect()
        }
    };
    if let Some(within) = &scan.within {
        let clip = |span: Span| match span {
            Span::Key(key) => within.contains(&key).then_some(Span::Key(key)),
            Span::Range(range) => range.common(within).map(Span::Range),
        };
        spans = spans.into_iter().filter_map(clip).collect();
    }
    merged(spans)
}

pub(crate) fn range_of(span: &Span) -> KeyRange {
    match span {
        Span::Key(key) => KeyRange { start: key.clone(), end: key_after(key) },
        Span::Range(range) => range.clone(),
    }
}

/// Sorts spans, and unites those that overlap. Ranges that touch are united too.
pub(super) fn merged(mut spans: Vec<Span>) -> Vec<Span> {
    if spans.len() < 2 {
        return spans;
    }
    spans.sort_by(|left, right| left.start().cmp(right.start()));
    let mut united: Vec<Span> = Vec::with_capacity(spans.len());
    for span in spans {
        match (united.last_mut(), span) {
            (Some(Span::Range(last)), span) if *span.start() <= last.end => {
                last.end = range_of(&span).end.max(last.end.clone());
            }
            (Some(last), span) if last.start() == span.start() => *last = span,
            (_, span) => united.push(span),
        }
    }
    united
}

fn equals_no_key(value: &Datum) -> bool {
    value.is_null() || value.is_nan()
}

fn stored(value: &Datum) -> Value {
    value.to_value(&Type::Int64) // a key has no STRUCT, so the type does not matter
}

/// No row has a key that is too long.
fn point(path: &Path, values: &[Value]) -> Option<Span> {
    let key = path.layout().encode_prefix(values);
    (key.len() <= KEY_BYTES_MAX).then(|| Span::Key(key.into()))
}

fn span(path: &Path, boxed: &Boxed) -> Option<Span> {
    let interval = |part: usize| {
        boxed.iter().find(|(restricted, _)| *restricted == part).map(|(_, interval)| interval)
    };
    let fixed = (0..path.parts().len()).map_while(|part| interval(part)?.single());
    let fixed: Vec<Value> = fixed.map(stored).collect();
    if fixed.len() == path.parts().len() {
        return point(path, &fixed);
    }
    let prefix = path.layout().encode_prefix(&fixed);
    let is_descending = path.layout().is_desc(fixed.len());
    let Interval { mut low, mut high } = interval(fixed.len()).cloned().unwrap_or_default();
    if path.layout().has_nulls_last() && low.is_some() {
        // A lower bound leaves NULL out, which lies at the other end here (G10).
        low.take_if(|(value, _)| value.is_null());
        high.get_or_insert((Datum::Null, false));
    }
    let (first, last) = if is_descending { (high, low) } else { (low, high) };
    let key = |bound: Bound, is_end: bool| {
        let mut key = prefix.clone();
        let mut is_behind = is_end;
        if let Some((value, is_included)) = bound {
            path.layout().append(&mut key, fixed.len(), &stored(&value), is_descending);
            is_behind = is_included == is_end;
        }
        if key.len() > KEY_BYTES_MAX {
            key.truncate(KEY_BYTES_MAX);
            is_behind = is_end;
        }
        if is_behind { prefix_end(&key) } else { Key::from(key) }
    };
    let range = KeyRange { start: key(first, false), end: key(last, true) };
    (!range.is_empty()).then_some(Span::Range(range))
}

impl Interval {
    fn point(value: Datum) -> Interval {
        Interval { low: Some((value.clone(), true)), high: Some((value, true)) }
    }

    fn single(&self) -> Option<&Datum> {
        let ((low, true), (high, true)) = (self.low.as_ref()?, self.high.as_ref()?) else {
            return None;
        };
        compare(low, high).is_eq().then_some(low)
    }

    /// The values in both intervals, if there are any.
    fn common(&self, other: &Interval) -> Option<Interval> {
        let tighter = |left: &Bound, right: &Bound, wins: Ordering| match (left, right) {
            (Some((a, a_is_included)), Some((b, b_is_included))) => match compare(a, b) {
                Ordering::Equal => Some((a.clone(), *a_is_included && *b_is_included)),
                order => if order == wins { left } else { right }.clone(),
            },
            _ => left.clone().or_else(|| right.clone()),
        };
        let low = tighter(&self.low, &other.low, Ordering::Greater);
        let high = tighter(&self.high, &other.high, Ordering::Less);
        let is_empty = low.as_ref().zip(high.as_ref()).is_some_and(|(low, high)| {
            compare(&low.0, &high.0)
                .then(if low.1 && high.1 { Ordering::Less } else { Ordering::Greater })
                .is_gt()
        });
        (!is_empty).then_some(Interval { low, high })
    }
}

fn intersection(left: &Boxed, right: &Boxed) -> Option<Boxed> {
    let mut both = left.clone();
    for (part, interval) in right {
        match both.iter_mut().find(|(restricted, _)| restricted == part) {
            Some((_, known)) => *known = known.common(interval)?,
            None => both.push((*part, interval.clone())),
        }
    }
    Some(both)
}

/// The parts of a key, and the values that a restriction refers to.
struct Parts<'p> {
    path: &'p Path,
    columns: &'p [Column],
    values: &'p [Datum],
    zone: Option<&'p Zone>,
}

impl Parts<'_> {
    fn boxes(&self, restriction: &Restriction) -> Vec<Boxed> {
        use Restriction as R;
        let single_box = |part: usize, interval: Option<Interval>| {
            interval.map(|interval| vec![(part, interval)]).into_iter().collect()
        };
        let parts = |value: usize| self.values[value].parts().unwrap_or_default();
        match restriction {
            R::None => vec![Boxed::new()],
            R::If { value } => self.values[*value].is_true().then(Boxed::new).into_iter().collect(),
            R::Or(all) => all.iter().flat_map(|branch| self.boxes(branch)).collect(),
            R::And(all) => all
                .iter()
                .fold(vec![Boxed::new()], |known, conjunct| and(known, &self.boxes(conjunct))),
            R::Compare { part, comparison, value } => {
                single_box(*part, self.compared(*part, *comparison, &self.values[*value]))
            }
            R::Field { part, comparison, value, field } => single_box(
                *part,
                parts(*value)
                    .get(*field)
                    .and_then(|datum| self.compared(*part, *comparison, datum)),
            ),
            R::Same { part, value } => {
                single_box(*part, Some(Interval::point(self.values[*value].clone())))
            }
            R::IsNull { part } => single_box(*part, Some(Interval::point(Datum::Null))),
            R::IsNotNull { part } => {
                single_box(*part, Some(Interval { low: self.above_null(*part), high: None }))
            }
            R::In { part, value } => {
                let equal = |element| {
                    Some(vec![(*part, self.compared(*part, Comparison::Equal, element)?)])
                };
                parts(*value).iter().filter_map(equal).collect()
            }
            R::RowIn { parts: key_parts, value } => {
                parts(*value).iter().filter_map(|row| self.row(key_parts, row)).collect()
            }
            R::Prefix { part, value, is_pattern } => {
                single_box(*part, prefixed(&self.values[*value], *is_pattern))
            }
        }
    }

    fn row(&self, parts: &[Option<usize>], row: &Datum) -> Option<Boxed> {
        let mut fields =
            parts.iter().zip(row.parts().ok()?).filter_map(|(part, field)| Some(((*part)?, field)));
        fields.try_fold(Boxed::new(), |known, (part, field)| {
            intersection(&known, &vec![(part, self.compared(part, Comparison::Equal, field)?)])
        })
    }

    fn column(&self, part: usize) -> &Column {
        &self.columns[self.path.parts()[part]]
    }

    fn above_null(&self, part: usize) -> Bound {
        (!self.column(part).has_no_null()).then_some((Datum::Null, false))
    }

    /// The values of a part for which a comparison can hold. NULL and NaN give none (O8).
    fn compared(&self, part: usize, comparison: Comparison, value: &Datum) -> Option<Interval> {
        if value.is_null() || value.is_nan() {
            return None;
        }
        let is_included = !matches!(comparison, Comparison::Less | Comparison::Greater);
        let (low, high) = match enclosing(value, self.column(part), self.zone) {
            Some([low, high]) => (
                low.map(|bound| (bound, !has_fault(plants::WRONG_SPANS))),
                high.map(|bound| (bound, true)),
            ),
            None => (Some((value.clone(), is_included)), Some((value.clone(), is_included))),
        };
        Some(match comparison {
            Comparison::Less | Comparison::LessOrEqual => {
                Interval { low: self.above_null(part), high }
            }
            Comparison::Greater | Comparison::GreaterOrEqual => Interval { low, high: None },
            Comparison::Equal | Comparison::NotEqual => Interval { low, high },
        })
    }
}

fn and(known: Vec<Boxed>, more: &[Boxed]) -> Vec<Boxed> {
    if known.len().saturating_mul(more.len()) > BOXES_MAX.max(known.len()).max(more.len()) {
        return known;
    }
    known
        .iter()
        .flat_map(|left| more.iter().filter_map(move |right| intersection(left, right)))
        .collect()
}

/// For a value of a wider type than its column: two values of the column that enclose all those
/// that convert to it (O8). `None` stands for no bound.
fn enclosing(value: &Datum, column: &Column, zone: Option<&Zone>) -> Option<[Option<Datum>; 2]> {
    let ints = |low: i128, high: i128| {
        [low, high]
            .map(|int| Some(Datum::Int64(int.clamp(i64::MIN.into(), i64::MAX.into()) as i64)))
    };
    Some(match (value, &column.data_type) {
        (Datum::Float64(float), tables::Type::Int64) => {
            // From 2⁵³ on, several integers convert to one float.
            let slack = if float.abs() < 9e15 { 0.0 } else { 2_048.0 };
            ints((float.floor() - slack) as i128, (float.ceil() + slack) as i128)
        }
        (Datum::Numeric(units), tables::Type::Int64) => {
            let one = numeric::from_int(1);
            ints(units.div_euclid(one), -(-units).div_euclid(one))
        }
        (Datum::Float64(float), tables::Type::Float32) => {
            let near = *float as f32;
            let both = if f64::from(near) == *float {
                [near; 2]
            } else {
                [near.next_down(), near.next_up()]
            };
            both.map(|bound| Some(Datum::Float32(bound)))
        }
        (Datum::Float64(float), tables::Type::Numeric) => {
            let slack = float.abs() * 1e-15 + 1e-9;
            [float - slack, float + slack]
                .map(|bound| numeric::from_float(bound).map(Datum::Numeric))
        }
        (Datum::Timestamp(at), tables::Type::Date) => {
            days_around(*at, zone).map(|days| i32::try_from(days).ok().map(Datum::Date))
        }
        (Datum::Timestamp(at), tables::Type::Timestamp) if at.nanos != 0 && !column.has_nanos => {
            [at.micros, at.micros + 1].map(|micros| Some(Datum::from_micros(micros)))
        }
        _ => return None,
    })
}

/// The first and the last day that can begin at an instant. That depends on the time zone.
pub(super) fn days_around(at: scalar::Timestamp, zone: Option<&Zone>) -> [i64; 2] {
    let most = zone.map_or(1, Zone::days_from_utc);
    [-most, most].map(|days| at.micros.div_euclid(DAY_MICROS) + days)
}

/// The values that begin with a prefix, or with the fixed start of a pattern.
fn prefixed(value: &Datum, is_pattern: bool) -> Option<Interval> {
    let bytes = value.bytes().ok()?;
    let prefix = if is_pattern { like_prefix(bytes) } else { bytes.to_vec() };
    let (low, high): (Datum, Option<Datum>) = match (value, String::from_utf8(prefix)) {
        (Datum::String(_), Ok(text)) => {
            let mut above = text.trim_end_matches(char::MAX).to_owned();
            let next = above.pop().and_then(|last| (last..=char::MAX).nth(1));
            (text.into(), next.map(|next| format!("{above}{next}").into()))
        }
        (_, text) => {
            let bytes = text.map_or_else(|error| error.into_bytes(), String::into_bytes);
            let above = Some(prefix_end(&bytes)).filter(|above| !above.is_empty());
            (bytes.into(), above.map(|above| above[..].into()))
        }
    };
    Some(Interval { low: Some((low, true)), high: high.map(|high| (high, false)) })
}
