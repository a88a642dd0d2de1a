//! Estimates the share of a table's rows that pass tests of one column (K5).

use super::{Sample, Sampled};
use scalar::Datum;
use scalar::order::{Comparison, compare};
use std::cmp::Ordering;
use std::mem::discriminant;
use std::ops::Range;
use tables::Type;

/// A value is frequent if so many blocks have it. One block says little, because its rows are adjacent.
const FREQUENT_BLOCKS: usize = 3;
/// Any other value has at most this share.
const RARE_SHARE_MAX: f64 = 0.003;
/// The share of rows that may have come after the last sampled value.
const NEW_SHARE: f64 = 0.01;
/// A range with fewer sampled values is interpolated, between so many on each side.
const NEIGHBOURS: usize = 8;
/// Of a longer list, this many elements stand for all.
const ELEMENTS_MAX: usize = 32;

/// A test of a column against a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Test {
    Compare(Comparison),
    /// The value is an array.
    In,
    /// The value is a prefix, or a pattern that begins with one.
    Prefix,
    /// The value says whether the column is NULL.
    IsNull,
}

/// The order of a sampled column.
#[derive(Debug)]
pub(super) struct Order {
    /// The rows without NULL, by their values.
    rows: Vec<usize>,
    /// The share of each value that is not frequent.
    rare: f64,
}

/// A sampled column with its order.
struct Searched<'s> {
    sample: &'s Sample,
    values: &'s [Datum],
    rows: &'s [usize],
}

/// A bound of a range, and whether it belongs to it.
type Bound = Option<(Datum, bool)>;

impl Sample {
    /// Returns `None` if the sample lacks the column, or a value has another type. The share is 0
    /// only if no row can pass.
    pub(crate) fn share(
        &self,
        column: (u32, Type),
        tests: &[Test],
        values: &[Datum],
    ) -> Option<f64> {
        let Sampled { values: own, order, .. } = self.column(column.0, column.1)?;
        let Order { rows, rare } = order.get_or_init(|| self.order(column, own));
        let searched = Searched { sample: self, values: own, rows };
        let (all, present) = (own.len() as f64, rows.len() as f64);
        let (mut share, mut bounds): (f64, [Bound; 2]) = (1.0, [None, None]);
        for (test, value) in tests.iter().zip(values) {
            share = share.min(match test {
                _ if value.is_null() => 0.0,
                Test::IsNull => {
                    if value.is_true() { all - present } else { present }.max(0.5) / all
                }
                Test::In => {
                    let elements = value.parts().ok()?;
                    let some =
                        elements.iter().step_by(elements.len().div_ceil(ELEMENTS_MAX).max(1));
                    let shares = some
                        .map(|element| searched.equal(element, *rare))
                        .collect::<Option<Vec<f64>>>()?;
                    let sum = shares.iter().fold(0.0, |sum, share| sum + share);
                    sum * elements.len() as f64 / shares.len().max(1) as f64
                }
                Test::Compare(Comparison::Equal) => searched.equal(value, *rare)?,
                Test::Compare(Comparison::NotEqual) => {
                    (present / all - searched.equal(value, *rare)?).max(0.5 / all)
                }
                Test::Prefix => {
                    let prefix = value
                        .text()
                        .ok()?
                        .split(['%', '_'])
                        .next()
                        .filter(|text| !text.is_empty())?;
                    let end = format!("{prefix}{}", char::MAX);
                    bounds = [prefix, &end].map(|text| Some((text.into(), true)));
                    continue;
                }
                Test::Compare(comparison) => {
                    let is_upper = matches!(comparison, Comparison::Less | Comparison::LessOrEqual);
                    let is_closed =
                        matches!(comparison, Comparison::LessOrEqual | Comparison::GreaterOrEqual);
                    let bound = &mut bounds[usize::from(is_upper)];
                    if bound.as_ref().is_none_or(|(old, _)| compare(value, old).is_lt() == is_upper)
                    {
                        *bound = Some((value.clone(), is_closed));
                    }
                    continue;
                }
            });
        }
        if bounds.iter().any(Option::is_some) {
            share = share.min(searched.within(&bounds)?);
        }
        Some(if contradict(tests, values) { 0.0 } else { share })
    }

    fn order(&self, column: (u32, Type), values: &[Datum]) -> Order {
        let mut rows = Vec::from_iter((0..values.len()).filter(|row| !values[*row].is_null()));
        rows.sort_by(|left, right| compare(&values[*left], &values[*right]));
        let equal = rows.chunk_by(|left, right| compare(&values[*left], &values[*right]).is_eq());
        let frequent =
            Vec::from_iter(equal.filter(|rows| self.is_frequent(rows)).map(<[usize]>::len));
        let other_rows = (rows.len() - frequent.iter().sum::<usize>()) as f64;
        let other_values = self.distinct(&[column]).unwrap_or(1.0) - frequent.len() as f64;
        let rare = other_rows.max(0.5) / values.len() as f64 / other_values.max(1.0);
        Order { rows, rare: rare.min(RARE_SHARE_MAX) }
    }

    /// Whether the share of these rows, which have one value, holds for the table.
    fn is_frequent(&self, rows: &[usize]) -> bool {
        let mut blocks = rows.chunk_by(|left, right| self.blocks[*left] == self.blocks[*right]);
        blocks.nth(if self.is_whole() { 0 } else { FREQUENT_BLOCKS - 1 }).is_some()
    }

    fn is_whole(&self) -> bool {
        self.blocks.len() as f64 >= self.rows
    }
}

impl Searched<'_> {
    /// The positions in the order that have a value.
    fn places(&self, value: &Datum) -> Option<Range<usize>> {
        let is_alike = |row: &usize| discriminant(&self.values[*row]) == discriminant(value);
        self.rows.first().is_none_or(is_alike).then_some(())?;
        let order = |row: &usize| compare(&self.values[*row], value);
        Some(
            self.rows.partition_point(|row| order(row).is_lt())
                ..self.rows.partition_point(|row| order(row).is_le()),
        )
    }

    fn equal(&self, value: &Datum, rare: f64) -> Option<f64> {
        if value.is_null() {
            return Some(0.0);
        }
        let rows = self.rows.get(self.places(value)?)?;
        Some(if self.sample.is_frequent(rows) {
            rows.len() as f64 / self.values.len() as f64
        } else {
            rare
        })
    }

    fn within(&self, bounds @ [lower, upper]: &[Bound; 2]) -> Option<f64> {
        let start = match lower {
            Some((value, is_closed)) => {
                self.places(value).map(|at| if *is_closed { at.start } else { at.end })?
            }
            None => 0,
        };
        let end = match upper {
            Some((value, is_closed)) => {
                self.places(value).map(|at| if *is_closed { at.end } else { at.start })?
            }
            None => self.rows.len(),
        };
        let count = end.saturating_sub(start);
        let is_narrow = count < NEIGHBOURS && !self.sample.is_whole();
        let rows = is_narrow.then(|| self.interpolated(start..end.max(start), bounds)).flatten();
        let new = if lower.is_some() && end == self.rows.len() { NEW_SHARE } else { 0.0 };
        Some(rows.unwrap_or((count as f64).max(0.5)) / self.values.len() as f64 + new)
    }

    /// The sampled rows that a narrow range would have, if its neighbours were evenly spread.
    fn interpolated(&self, places: Range<usize>, bounds: &[Bound; 2]) -> Option<f64> {
        let first = places.start.saturating_sub(NEIGHBOURS);
        let last = (places.end + NEIGHBOURS).min(self.rows.len()).checked_sub(1)?;
        let at = |place: usize| number(&self.values[*self.rows.get(place)?]);
        let (least, greatest) = (at(first)?, at(last)?);
        let end = |bound: &Bound, open: f64| {
            bound.as_ref().map_or(Some(open), |(value, _)| number(value))
        };
        let width = end(&bounds[1], greatest)?.min(greatest) - end(&bounds[0], least)?.max(least);
        let rows = (last - first) as f64 * width / (greatest - least);
        // Between two blocks lie as many rows as one of them stands for.
        let blocks = self.sample.blocks.last().map_or(1, |last| usize::from(*last) + 1);
        let most = places.len() + 2 * self.values.len().div_ceil(blocks);
        (rows > 0.0).then(|| rows.min(most as f64))
    }
}

/// Whether two comparisons exclude each other, as `x = 1 AND x > 2` do.
fn contradict(tests: &[Test], values: &[Datum]) -> bool {
    use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual};
    let extreme = |kinds: [Comparison; 3], side: Ordering| {
        let bounds =
            tests.iter().zip(values).filter(|(test, _)| kinds.map(Test::Compare).contains(test));
        bounds
            .map(|(_, value)| value)
            .reduce(|one, other| if compare(one, other) == side { one } else { other })
    };
    let lowest = extreme([Equal, Greater, GreaterOrEqual], Ordering::Greater);
    let highest = extreme([Equal, Less, LessOrEqual], Ordering::Less);
    lowest.zip(highest).is_some_and(|(lowest, highest)| compare(lowest, highest).is_gt())
}

fn number(value: &Datum) -> Option<f64> {
    Some(match value {
        Datum::Int64(int) | Datum::Time(int) => *int as f64,
        Datum::Float32(float) => (*float).into(),
        Datum::Float64(float) => *float,
        Datum::Numeric(units) => *units as f64,
        Datum::Fixed { .. } => scalar::postgres::Fixed::of(value)?.estimate(),
        Datum::Date(days) => (*days).into(),
        Datum::Timestamp(time) => time.micros as f64,
        _ => return None,
    })
}
