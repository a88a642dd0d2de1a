//! The aggregate functions. Those that agree with GoogleSQL's share its bodies.

use super::signature::{Row, aggregate};
use super::time::arithmetic;
use super::{Fixed, decimals, invalid_parameter, json, numbers, order};
use crate::aggregates::{
    ARRAY_AGG, Accumulator, Aggregate, BIT_AND, BIT_OR, BIT_XOR, CORR, COUNT, COVAR_POP,
    COVAR_SAMP, LOGICAL_AND, LOGICAL_OR, MAX, MIN, SUM,
};
use crate::functions::unchecked;
use crate::{Datum, Interval, Type};
use std::any::Any;
use tables::Result;
use tables::postgres::{Decimal, Rounding, SqlState};

const ORDERED: &str =
    "T > T for int2 int4 int8 oid numeric text bpchar date time timestamp timestamptz interval";
const KEYED: &str = "T > T for float4 float8 array";
const EXACT: &str = "T > numeric for int2 int4 int8 numeric";
const FLOATS: &str = "T > float8 for float4 float8";
const BITS: &str = "T > T for int2 int4 int8";
const PAIRS: &str = "float8 float8 > float8";

macro_rules! own {
    ($name:literal, $skips_null:literal, $start:expr) => {
        &Aggregate {
            name: $name,
            start: |_types| Box::new($start(_types)),
            skips_null: $skips_null,
        }
    };
}

/// The sum of `bigint` or `numeric` values.
pub static EXACT_SUM: Aggregate = Aggregate {
    name: "sum",
    start: |_| Box::new(Exact::new(false, Exact::total)),
    skips_null: true,
};

/// The mean of integers, or of `numeric` values.
pub static EXACT_AVG: Aggregate = Aggregate {
    name: "avg",
    start: |_| {
        Box::new(Exact::new(false, |all| decimals::divide(&all.total()?, &all.count.into())))
    },
    skips_null: true,
};

pub(super) static ROWS: &[Row] = &[
    aggregate("count", "any? > int8", &COUNT),
    aggregate("sum", "T > int8 for int2 int4", &SUM),
    aggregate("sum", "T > numeric for int8 numeric", &EXACT_SUM),
    aggregate("avg", EXACT, &EXACT_AVG),
    aggregate("var_pop", EXACT, own!("var_pop", true, |_| Exact::new(true, |all| all.variance(0)))),
    aggregate(
        "var_samp variance",
        EXACT,
        own!("var_samp", true, |_| Exact::new(true, |all| all.variance(1)).of_sample()),
    ),
    aggregate(
        "stddev_pop",
        EXACT,
        own!("stddev_pop", true, |_| Exact::new(true, |all| all.deviation(0))),
    ),
    aggregate(
        "stddev_samp stddev",
        EXACT,
        own!("stddev_samp", true, |_| Exact::new(true, |all| all.deviation(1)).of_sample()),
    ),
    aggregate(
        "sum",
        "float8 > float8",
        own!("sum", true, |_| Floats::new(|all| Ok(all.sum.into()))),
    ),
    aggregate(
        "sum",
        "float4 > float4",
        own!("sum", true, |_| Floats::new(|all| Ok(numbers::narrowed(all.sum)?.into()))),
    ),
    aggregate(
        "avg",
        FLOATS,
        own!("avg", true, |_| Floats::new(|all| Ok((all.sum / all.count).into()))),
    ),
    aggregate(
        "var_pop",
        FLOATS,
        own!("var_pop", true, |_| Floats::new(|all| Ok(all.variance(0.0).into()))),
    ),
    aggregate(
        "var_samp variance",
        FLOATS,
        own!("var_samp", true, |_| Floats::new(|all| Ok(all.variance(1.0).into()))),
    ),
    aggregate(
        "stddev_pop",
        FLOATS,
        own!("stddev_pop", true, |_| Floats::new(|all| Ok(all
            .variance(0.0)
            .map(f64::sqrt)
            .into()))),
    ),
    aggregate(
        "stddev_samp stddev",
        FLOATS,
        own!("stddev_samp", true, |_| Floats::new(|all| Ok(all
            .variance(1.0)
            .map(f64::sqrt)
            .into()))),
    ),
    aggregate(
        "sum",
        "interval > interval",
        own!("sum", true, |types| Rows::new(types, |all| Ok(all.length()?.into()))),
    ),
    aggregate(
        "avg",
        "interval > interval",
        own!("avg", true, |types| {
            Rows::new(types, |all| {
                Ok(arithmetic::scaled(all.length()?, |field| field / all.values.len() as f64)?
                    .into())
            })
        }),
    ),
    aggregate("min", ORDERED, &MIN),
    aggregate("max", ORDERED, &MAX),
    aggregate("min", KEYED, own!("min", true, |_| Extreme::new(false))),
    aggregate("max", KEYED, own!("max", true, |_| Extreme::new(true))),
    aggregate("bool_and every", "bool > bool", &LOGICAL_AND),
    aggregate("bool_or", "bool > bool", &LOGICAL_OR),
    aggregate("bit_and", BITS, &BIT_AND),
    aggregate("bit_or", BITS, &BIT_OR),
    aggregate("bit_xor", BITS, &BIT_XOR),
    aggregate("corr", PAIRS, &CORR),
    aggregate("covar_pop", PAIRS, &COVAR_POP),
    aggregate("covar_samp", PAIRS, &COVAR_SAMP),
    aggregate("min_by_key", "element bytea > element", own!("min", true, |_| Extreme::new(false))),
    aggregate("max_by_key", "element bytea > element", own!("max", true, |_| Extreme::new(true))),
    aggregate("array_agg", "element > array", &ARRAY_AGG),
    aggregate(
        "string_agg",
        "T T > T for text bytea",
        own!("string_agg", true, |types| Rows::new(types, Rows::joined)),
    ),
    aggregate(
        "json_agg",
        "element > json",
        own!("json_agg", false, |types| Rows::new(types, |all| all.array(false))),
    ),
    aggregate(
        "jsonb_agg",
        "element > jsonb",
        own!("jsonb_agg", false, |types| Rows::new(types, |all| all.array(true))),
    ),
    aggregate(
        "json_object_agg",
        "any any > json",
        own!("json_object_agg", false, |types| Rows::new(types, |all| all.object(false))),
    ),
    aggregate(
        "jsonb_object_agg",
        "any any > jsonb",
        own!("jsonb_object_agg", false, |types| Rows::new(types, |all| all.object(true))),
    ),
    aggregate("percentile_cont", "T float8 > T for float8 interval", CONTINUOUS),
    aggregate("percentile_cont", "T float8[] > T[] for float8 interval", CONTINUOUS),
    aggregate("percentile_disc", "element float8 > element", DISCRETE),
    aggregate("percentile_disc", "element float8[] > array", DISCRETE),
];

const CONTINUOUS: &Aggregate =
    own!("percentile_cont", true, |types| Rows::new(types, |all| all.percentiles(Rows::between)));
const DISCRETE: &Aggregate =
    own!("percentile_disc", true, |types| Rows::new(types, |all| all.percentiles(Rows::nearest)));

/// The functions whose arguments the binder converts with `to_json`, which knows their types.
pub const OF_DOCUMENTS: [&str; 4] =
    ["json_agg", "jsonb_agg", "json_object_agg", "jsonb_object_agg"];
/// The functions with `WITHIN GROUP`. The sorted value is their first argument.
pub const ORDERED_SETS: [&str; 2] = ["percentile_cont", "percentile_disc"];

fn same<T: Accumulator>(state: &dyn Accumulator) -> Result<&T> {
    (state as &dyn Any).downcast_ref().ok_or_else(unchecked)
}

/// The sums of integers or of `numeric` values.
struct Exact {
    count: i128,
    /// The two parts of the sum. The second takes what does not fit the first.
    small: Fixed,
    sum: Decimal,
    squares: Option<Decimal>,
    /// The number of values without which the result is NULL.
    least: i128,
    finish: fn(&Exact) -> Result<Decimal>,
}

impl Exact {
    fn new(has_squares: bool, finish: fn(&Exact) -> Result<Decimal>) -> Exact {
        Exact {
            count: 0,
            small: 0.into(),
            sum: 0.into(),
            squares: has_squares.then(|| 0.into()),
            least: 1,
            finish,
        }
    }

    fn of_sample(self) -> Exact {
        Exact { least: 2, ..self }
    }

    #[inline]
    fn add_small(&mut self, number: Fixed) -> Result<()> {
        match self.small.add(number) {
            Some(sum) => self.small = sum,
            None => (self.sum, self.small) = (self.total()?, number),
        }
        Ok(())
    }

    fn total(&self) -> Result<Decimal> {
        decimals::add(&self.sum, &self.small.into())
    }

    fn variance(&self, lost: i128) -> Result<Decimal> {
        let (sum, squares) = (self.total()?, self.squares.as_ref().ok_or_else(unchecked)?);
        let spread = decimals::subtract(
            &decimals::multiply(squares, &self.count.into())?,
            &decimals::multiply(&sum, &sum)?,
        )?;
        if spread.compare(&0.into()).is_le() {
            return Ok(0.into());
        }
        decimals::divide(&spread, &(self.count * (self.count - lost)).into())
    }

    fn deviation(&self, lost: i128) -> Result<Decimal> {
        let variance = self.variance(lost)?;
        decimals::sqrt_to(&variance, variance.scale().into())?
            .rounded(variance.scale().into(), Rounding::HalfAwayFromZero)
    }
}

impl Accumulator for Exact {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        self.count += 1;
        match &arguments[0] {
            Datum::Int64(int) => self.add_small(i128::from(*int).into())?,
            other if let Some(number) = Fixed::of(other) => self.add_small(number)?,
            other => self.sum = decimals::add(&self.sum, &*other.decimal()?)?,
        }
        if let Some(squares) = &mut self.squares {
            let number = super::casts::number(&arguments[0], tables::postgres::BaseType::Numeric)?;
            *squares = decimals::add(
                squares,
                &decimals::multiply(&*number.decimal()?, &*number.decimal()?)?,
            )?;
        }
        Ok(0)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let later: &Exact = same(later)?;
        self.count += later.count;
        self.add_small(later.small)?;
        self.sum = decimals::add(&self.sum, &later.sum)?;
        if let Some((squares, more)) = self.squares.as_mut().zip(later.squares.as_ref()) {
            *squares = decimals::add(squares, more)?;
        }
        Ok(0)
    }

    fn result(&self) -> Result<Datum> {
        Ok((self.count >= self.least).then(|| (self.finish)(self)).transpose()?.into())
    }
}

/// The sum of floats, and the sum of their squared distances from the mean (Youngs and Cramer).
#[derive(Clone, Copy)]
struct Floats {
    count: f64,
    sum: f64,
    spread: f64,
    finish: fn(&Floats) -> Result<Datum>,
}

impl Floats {
    fn new(finish: fn(&Floats) -> Result<Datum>) -> Floats {
        Floats { count: 0.0, sum: 0.0, spread: 0.0, finish }
    }

    fn variance(&self, lost: f64) -> Option<f64> {
        (self.count > lost).then(|| self.spread / (self.count - lost))
    }
}

impl Accumulator for Floats {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let sum = arguments[0].double()?;
        self.merge(&Floats {
            count: 1.0,
            sum,
            spread: if sum.is_finite() { 0.0 } else { f64::NAN },
            ..*self
        })
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let (earlier, later) = (*self, same::<Floats>(later)?);
        (self.count, self.sum, self.spread) =
            (earlier.count + later.count, earlier.sum + later.sum, earlier.spread + later.spread);
        if earlier.count > 0.0 && later.count == 1.0 {
            // This form loses no digits to a mean that is rounded.
            let distance = later.sum * self.count - self.sum;
            self.spread += distance * distance / (self.count * earlier.count);
        } else if earlier.count > 0.0 && later.count > 0.0 {
            let distance = earlier.sum / earlier.count - later.sum / later.count;
            self.spread += earlier.count * later.count * distance * distance / self.count;
        }
        let overflows = self.sum.is_infinite() && earlier.sum.is_finite() && later.sum.is_finite();
        if overflows { Err(numbers::beyond_floats("overflow")) } else { Ok(0) }
    }

    fn result(&self) -> Result<Datum> {
        if self.count == 0.0 { Ok(Datum::Null) } else { (self.finish)(self) }
    }
}

/// Values are compared by the last argument.
struct Extreme {
    key: Datum,
    best: Datum,
    is_greatest: bool,
}

impl Extreme {
    fn new(is_greatest: bool) -> Extreme {
        Extreme { key: Datum::Null, best: Datum::Null, is_greatest }
    }
}

impl Accumulator for Extreme {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let key = &arguments[arguments.len() - 1];
        let best = order::extreme(
            &[self.key.clone(), key.clone()],
            &crate::Type::Bytes,
            self.is_greatest,
        )?;
        if best != self.key {
            self.best = if arguments.len() > 1 { &arguments[0] } else { &best }.clone();
            self.key = best;
        }
        Ok(0)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let later = same::<Extreme>(later)?;
        self.add(&[later.best.clone(), later.key.clone()])
    }

    fn result(&self) -> Result<Datum> {
        Ok(self.best.clone())
    }
}

/// The arguments of all rows, one row after the other.
struct Rows {
    values: Vec<Datum>,
    width: usize,
    finish: fn(&Rows) -> Result<Datum>,
}

impl Rows {
    fn new(types: &[Type], finish: fn(&Rows) -> Result<Datum>) -> Rows {
        Rows { values: Vec::new(), width: types.len(), finish }
    }

    fn length(&self) -> Result<Interval> {
        self.values
            .iter()
            .try_fold(Interval::default(), |sum, value| arithmetic::sum(sum, value.span()?, 1))
    }

    fn joined(&self) -> Result<Datum> {
        let mut bytes = self.values[0].bytes()?.to_vec();
        for row in self.values.chunks(2).skip(1) {
            bytes.extend([row[1].bytes().unwrap_or_default(), row[0].bytes()?].concat());
        }
        let is_text = self.values[0].text().is_ok();
        Ok(if is_text { String::from_utf8_lossy(&bytes).into_owned().into() } else { bytes.into() })
    }

    fn documents(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(|value| if let Datum::Json(text) = value { text } else { "null" })
    }

    /// The second argument of a row is the text between two elements.
    fn array(&self, is_binary: bool) -> Result<Datum> {
        let elements = Vec::from_iter(self.documents().step_by(self.width));
        json::as_document(format!("[{}]", elements.join(self.values[1].text()?)), is_binary)
    }

    fn object(&self, is_binary: bool) -> Result<Datum> {
        let all = Vec::from_iter(self.documents());
        let pairs =
            all.chunks(2).map(|both| json::pair(both[0], both[1])).collect::<Result<Vec<_>>>()?;
        json::as_document(format!("{{ {} }}", pairs.join(", ")), is_binary)
    }

    /// The rows are sorted, and each has the fraction or an array of fractions as its second value.
    fn percentiles(&self, find: fn(&Rows, f64) -> Result<Datum>) -> Result<Datum> {
        let single = |fraction: &Datum| match fraction {
            Datum::Null => Ok(Datum::Null),
            Datum::Float64(fraction @ 0.0..=1.0) => find(self, *fraction),
            other => Err(SqlState::NumericValueOutOfRange
                .error(format!("percentile value {other} is not between 0 and 1"))),
        };
        match &self.values[1] {
            Datum::Array(fractions) => {
                fractions.iter().map(single).collect::<Result<_>>().map(Datum::Array)
            }
            fraction => single(fraction),
        }
    }

    fn nearest(&self, fraction: f64) -> Result<Datum> {
        let number = (fraction * (self.values.len() / 2) as f64).ceil() as usize;
        Ok(self.values[2 * (number.max(1) - 1)].clone())
    }

    fn between(&self, fraction: f64) -> Result<Datum> {
        let place = fraction * (self.values.len() / 2 - 1) as f64;
        match [place.floor(), place.ceil()].map(|index| &self.values[2 * index as usize]) {
            [low, high] if low == high => Ok(low.clone()),
            [Datum::Float64(low), Datum::Float64(high)] => {
                Ok((low + place.fract() * (high - low)).into())
            }
            [Datum::Interval(low), Datum::Interval(high)] => {
                let part = arithmetic::scaled(arithmetic::sum(*high, *low, -1)?, |field| {
                    field * place.fract()
                })?;
                Ok(arithmetic::sum(*low, part, 1)?.into())
            }
            _ => Err(invalid_parameter("these values have no values between them")),
        }
    }
}

impl Accumulator for Rows {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        self.values.extend_from_slice(arguments);
        Ok(arguments.iter().map(Datum::size).sum())
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        self.add(&same::<Rows>(later)?.values)
    }

    fn result(&self) -> Result<Datum> {
        if self.values.is_empty() { Ok(Datum::Null) } else { (self.finish)(self) }
    }
}
