//! `SUM` and `AVG`.
//!
//! INT64 is added in 128 bits, and NUMERIC in 256 bits. So only the final result can overflow, and
//! the order of the rows does not matter.

use super::{Accumulator, Aggregate, downcast};
use crate::declarations::Declaration;
use crate::functions::numbers::{float_result, rounded_quotient};
use crate::functions::{out_of_range, unchecked};
use crate::{Datum, Interval, Type};
use ethnum::I256;
use std::ops::Add;
use tables::Result;
use tables::numeric::MAX;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("AVG")
            .help(Group::Aggregates, "[DISTINCT] number", "the average")
            .example("AVG(x)", "2")
            .legacy_aliases(&["MEAN"])
            .aggregate(&[
                signature(&[Int64], Float64, &AVG),
                signature(&[Float64], Float64, &AVG),
                signature(&[Numeric], Numeric, &AVG),
                signature(&[Interval], Interval, &AVG),
            ])
            .shown_as(&["(INT64) -> FLOAT64", "(FLOAT64) -> FLOAT64", "(NUMERIC) -> NUMERIC"]),
        spanner("SUM")
            .help(Group::Aggregates, "[DISTINCT] number", "the sum; fails if it overflows")
            .example("SUM(x)", "6")
            .aggregate(&[
                signature(&[Int64], Int64, &SUM),
                signature(&[Float64], Float64, &SUM),
                signature(&[Numeric], Numeric, &SUM),
                signature(&[Interval], Interval, &SUM),
            ])
            .shown_as(&["(INT64) -> INT64", "(FLOAT64) -> FLOAT64", "(NUMERIC) -> NUMERIC"]),
    ]
};

/// `SUM` of INT64, NUMERIC, FLOAT64 or INTERVAL.
pub static SUM: Aggregate = Aggregate::new("SUM", |of| start(of, false));
/// `AVG` of INT64, NUMERIC, FLOAT64 or INTERVAL. The average of INT64 is a FLOAT64.
pub static AVG: Aggregate = Aggregate::new("AVG", |of| start(of, true));

fn start(of: &[Type], is_average: bool) -> Box<dyn Accumulator> {
    match of {
        [Type::Int64] => Box::new(Sum { total: 0_i128, count: 0, is_average }),
        [Type::Numeric] => Box::new(Sum { total: I256::ZERO, count: 0, is_average }),
        [Type::Interval] => Box::new(Sum { total: Fields::default(), count: 0, is_average }),
        _ => Box::new(Sum { total: Floats::default(), count: 0, is_average }),
    }
}

struct Sum<T> {
    total: T,
    count: u64,
    is_average: bool,
}

/// The intermediate sum for one type of argument.
trait Total: Copy + Add<Output = Self> + Send + Sync + 'static {
    fn of(term: &Datum) -> Result<Self>;
    fn sum(self) -> Result<Datum>;
    fn average(self, count: u64) -> Result<Datum>;
}

impl<T: Total> Accumulator for Sum<T> {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        self.total = self.total + T::of(&arguments[0])?;
        self.count += 1;
        Ok(0)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let later = downcast::<Self>(later)?;
        self.total = self.total + later.total;
        self.count += later.count;
        Ok(0)
    }

    fn result(&self) -> Result<Datum> {
        match self.count {
            0 => Ok(Datum::Null),
            count if self.is_average => self.total.average(count),
            _ => self.total.sum(),
        }
    }
}

impl Total for i128 {
    fn of(term: &Datum) -> Result<i128> {
        term.int().map(i128::from)
    }

    fn sum(self) -> Result<Datum> {
        i64::try_from(self).map(Datum::Int64).map_err(|_| out_of_range("INT64 overflow in SUM"))
    }

    fn average(self, count: u64) -> Result<Datum> {
        // Converting the sum first would round twice. So this divides integers, with more bits than
        // a FLOAT64 has. The lowest bit records whether the division has a remainder.
        let shift = self.unsigned_abs().leading_zeros().min(127);
        let scaled = self.unsigned_abs() << shift;
        let count = u128::from(count);
        let quotient = (scaled / count) | u128::from(!scaled.is_multiple_of(count));
        let magnitude = quotient as f64 / (1_u128 << shift) as f64;
        Ok(Datum::Float64(if self < 0 { -magnitude } else { magnitude }))
    }
}

impl Total for I256 {
    fn of(term: &Datum) -> Result<I256> {
        term.numeric().map(I256::new)
    }

    fn sum(self) -> Result<Datum> {
        let units = i128::try_from(self).ok().filter(|units| (-MAX..=MAX).contains(units));
        units.map(Datum::Numeric).ok_or_else(|| out_of_range("NUMERIC overflow in SUM"))
    }

    fn average(self, count: u64) -> Result<Datum> {
        Ok(Datum::Numeric(rounded_quotient(self, count.into()).as_i128()))
    }
}

/// A sum of floats.
#[derive(Clone, Copy, Default)]
struct Floats {
    plain: f64,
    /// The sum divided by [`SCALE`]. It cannot overflow, and replaces `plain` if that does.
    scaled: f64,
}

const SCALE: f64 = (1_u128 << 64) as f64;

impl Add for Floats {
    type Output = Floats;

    fn add(self, other: Floats) -> Floats {
        Floats { plain: self.plain + other.plain, scaled: self.scaled + other.scaled }
    }
}

impl Floats {
    fn divided(self, by: f64) -> f64 {
        if self.plain.is_finite() { self.plain / by } else { self.scaled / by * SCALE }
    }
}

impl Total for Floats {
    fn of(term: &Datum) -> Result<Floats> {
        term.float().map(|plain| Floats { plain, scaled: plain / SCALE })
    }

    fn sum(self) -> Result<Datum> {
        match self.divided(1.0) {
            sum if sum.is_infinite() && self.scaled.is_finite() => {
                Err(out_of_range("FLOAT64 overflow in SUM"))
            }
            sum => Ok(float_result(sum)),
        }
    }

    fn average(self, count: u64) -> Result<Datum> {
        Ok(float_result(self.divided(count as f64)))
    }
}

/// The sums of the months, the days and the nanoseconds of intervals.
#[derive(Clone, Copy, Default)]
struct Fields([i128; 3]);

impl Add for Fields {
    type Output = Fields;

    fn add(self, other: Fields) -> Fields {
        Fields([0, 1, 2].map(|field| self.0[field].saturating_add(other.0[field])))
    }
}

impl Total for Fields {
    fn of(term: &Datum) -> Result<Fields> {
        if let Datum::Interval(term) = term { Ok(Fields(term.fields())) } else { Err(unchecked()) }
    }

    fn sum(self) -> Result<Datum> {
        Interval::new(self.0).map(Datum::from)
    }

    fn average(self, count: u64) -> Result<Datum> {
        Interval::quotient(self.0, count.cast_signed()).map(Datum::from)
    }
}
