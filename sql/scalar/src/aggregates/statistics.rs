//! Variance, covariance, correlation and linear regression.
//!
//! The state holds means, and sums of products of deviations from them (Welford's method). Sums of
//! squares would lose all precision for values that lie close together.

use super::{Accumulator, Aggregate, downcast};
use crate::Datum;
use crate::declarations::Declaration;
use crate::functions::numbers::float_result;
use tables::Result;
use tables::numeric::ONE;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    static STDDEV_SAMP_SIGNATURES: &[Signature<Aggregate>] = &[
        signature(&[Float64], Float64, &STDDEV_SAMP),
        signature(&[Numeric], Float64, &STDDEV_SAMP),
    ];
    static VAR_SAMP_SIGNATURES: &[Signature<Aggregate>] =
        &[signature(&[Float64], Float64, &VAR_SAMP), signature(&[Numeric], Float64, &VAR_SAMP)];
    &[
        extension("CORR")
            .help(Group::Aggregates, "y, x", "the Pearson correlation coefficient, from -1 to 1")
            .example("CORR(x, -x)", "-1")
            .aggregate(&[signature(&[Float64, Float64], Float64, &CORR)]),
        extension("COVAR_POP")
            .help(Group::Aggregates, "y, x", "the population covariance")
            .example("COVAR_POP(x, x)", "0.6666666666666666")
            .aggregate(&[signature(&[Float64, Float64], Float64, &COVAR_POP)]),
        extension("COVAR_SAMP")
            .help(Group::Aggregates, "y, x", "the sample covariance")
            .example("COVAR_SAMP(x, x)", "1")
            .legacy_aliases(&["COVAR"])
            .aggregate(&[signature(&[Float64, Float64], Float64, &COVAR_SAMP)]),
        spanner("STDDEV")
            .help(Group::Aggregates, "number", "same as STDDEV_SAMP")
            .example("STDDEV(x)", "1")
            .aggregate(STDDEV_SAMP_SIGNATURES)
            .shown_as(&["(FLOAT64) -> FLOAT64"]),
        extension("STDDEV_POP")
            .help(Group::Aggregates, "number", "the population standard deviation")
            .example("STDDEV_POP(x)", "0.816496580927726")
            .aggregate(&[
                signature(&[Float64], Float64, &STDDEV_POP),
                signature(&[Numeric], Float64, &STDDEV_POP),
            ])
            .shown_as(&["(FLOAT64) -> FLOAT64"]),
        spanner("STDDEV_SAMP")
            .help(Group::Aggregates, "number", "the sample standard deviation")
            .example("STDDEV_SAMP(x)", "1")
            .aggregate(STDDEV_SAMP_SIGNATURES)
            .shown_as(&["(FLOAT64) -> FLOAT64"]),
        spanner("VARIANCE")
            .help(Group::Aggregates, "number", "same as VAR_SAMP")
            .example("VARIANCE(x)", "1")
            .aggregate(VAR_SAMP_SIGNATURES)
            .shown_as(&["(FLOAT64) -> FLOAT64"]),
        extension("VAR_POP")
            .help(Group::Aggregates, "number", "the population variance")
            .example("VAR_POP(x)", "0.6666666666666666")
            .legacy_aliases(&["VAR_POPULATION"])
            .aggregate(&[
                signature(&[Float64], Float64, &VAR_POP),
                signature(&[Numeric], Float64, &VAR_POP),
            ])
            .shown_as(&["(FLOAT64) -> FLOAT64"]),
        spanner("VAR_SAMP")
            .help(Group::Aggregates, "number", "the sample variance")
            .example("VAR_SAMP(x)", "1")
            .legacy_aliases(&["VAR", "VAR_SAMPLE"])
            .aggregate(VAR_SAMP_SIGNATURES)
            .shown_as(&["(FLOAT64) -> FLOAT64"]),
        legacy("REGR_AVGX").aggregate(&[signature(&[Float64, Float64], Float64, &REGR_AVGX)]),
        legacy("REGR_AVGY").aggregate(&[signature(&[Float64, Float64], Float64, &REGR_AVGY)]),
        legacy("REGR_INTERCEPT").aggregate(&[signature(
            &[Float64, Float64],
            Float64,
            &REGR_INTERCEPT,
        )]),
        legacy("REGR_R2").aggregate(&[signature(&[Float64, Float64], Float64, &REGR_R2)]),
        legacy("REGR_SLOPE").aggregate(&[signature(&[Float64, Float64], Float64, &REGR_SLOPE)]),
        legacy("REGR_SXX").aggregate(&[signature(&[Float64, Float64], Float64, &REGR_SXX)]),
        legacy("REGR_SXY").aggregate(&[signature(&[Float64, Float64], Float64, &REGR_SXY)]),
        legacy("REGR_SYY").aggregate(&[signature(&[Float64, Float64], Float64, &REGR_SYY)]),
    ]
};

/// `VAR_POP(x)`.
pub static VAR_POP: Aggregate = Aggregate::new("VAR_POP", |_| start(Moments::of_population));
/// `VAR_SAMP(x)` and `VARIANCE(x)`.
pub static VAR_SAMP: Aggregate = Aggregate::new("VAR_SAMP", |_| start(Moments::of_sample));
/// `STDDEV_POP(x)`.
pub static STDDEV_POP: Aggregate =
    Aggregate::new("STDDEV_POP", |_| deviation(Moments::of_population));
/// `STDDEV_SAMP(x)` and `STDDEV(x)`.
pub static STDDEV_SAMP: Aggregate =
    Aggregate::new("STDDEV_SAMP", |_| deviation(Moments::of_sample));
/// `COVAR_POP(x, y)`.
pub static COVAR_POP: Aggregate = Aggregate::new("COVAR_POP", |_| start(Moments::of_population));
/// `COVAR_SAMP(x, y)`.
pub static COVAR_SAMP: Aggregate = Aggregate::new("COVAR_SAMP", |_| start(Moments::of_sample));
/// `CORR(x, y)`.
pub static CORR: Aggregate = Aggregate::new("CORR", |_| start(Moments::correlation));

// A regression is written `REGR_…(y, x)`. So its `x` is the `y` of the moments.

/// `REGR_AVGX(y, x)`: the mean of `x`.
pub static REGR_AVGX: Aggregate = Aggregate::new("REGR_AVGX", |_| start(|of| of.some(of.mean_y)));
/// `REGR_AVGY(y, x)`: the mean of `y`.
pub static REGR_AVGY: Aggregate = Aggregate::new("REGR_AVGY", |_| start(|of| of.some(of.mean_x)));
/// `REGR_SXX(y, x)`: the sum of the squared deviations of `x`.
pub static REGR_SXX: Aggregate = Aggregate::new("REGR_SXX", |_| start(|of| of.some(of.sum_yy)));
/// `REGR_SXY(y, x)`: the sum of the products of the deviations.
pub static REGR_SXY: Aggregate = Aggregate::new("REGR_SXY", |_| start(|of| of.some(of.sum_xy)));
/// `REGR_SYY(y, x)`: the sum of the squared deviations of `y`.
pub static REGR_SYY: Aggregate = Aggregate::new("REGR_SYY", |_| start(|of| of.some(of.sum_xx)));
/// `REGR_SLOPE(y, x)`. It is NULL if `x` is constant.
pub static REGR_SLOPE: Aggregate = Aggregate::new("REGR_SLOPE", |_| start(Moments::slope));
/// `REGR_INTERCEPT(y, x)`. It is NULL if `x` is constant.
pub static REGR_INTERCEPT: Aggregate =
    Aggregate::new("REGR_INTERCEPT", |_| start(|of| Some(of.mean_x - of.slope()? * of.mean_y)));
/// `REGR_R2(y, x)`: the coefficient of determination. It is NULL if an argument is constant.
pub static REGR_R2: Aggregate = Aggregate::new("REGR_R2", |_| {
    start(|of| (of.sum_xx != 0.0).then_some(of.slope()? * of.sum_xy / of.sum_xx))
});

/// The moments of pairs `(x, y)`. A single argument is paired with itself, because the variance is
/// the covariance of a value with itself.
#[derive(Clone, Copy, Default)]
struct Moments {
    count: f64,
    mean_x: f64,
    mean_y: f64,
    sum_xx: f64,
    sum_xy: f64,
    sum_yy: f64,
}

impl Moments {
    fn add(&mut self, x: f64, y: f64) {
        let from_x = x - self.mean_x;
        let from_y = y - self.mean_y;
        self.count += 1.0;
        self.mean_x += from_x / self.count;
        self.mean_y += from_y / self.count;
        self.sum_xx += from_x * (x - self.mean_x);
        self.sum_xy += from_x * (y - self.mean_y);
        self.sum_yy += from_y * (y - self.mean_y);
    }

    /// Adds the pairs of `other` (the formula of Chan, Golub and LeVeque).
    fn merge(&mut self, other: &Moments) {
        if self.count == 0.0 {
            *self = *other;
        } else if other.count > 0.0 {
            let from_x = other.mean_x - self.mean_x;
            let from_y = other.mean_y - self.mean_y;
            let share = other.count / (self.count + other.count);
            let weight = self.count * share;
            self.count += other.count;
            self.mean_x += from_x * share;
            self.mean_y += from_y * share;
            self.sum_xx += other.sum_xx + from_x * from_x * weight;
            self.sum_xy += other.sum_xy + from_x * from_y * weight;
            self.sum_yy += other.sum_yy + from_y * from_y * weight;
        }
    }

    /// Returns `result` if there are pairs.
    fn some(&self, result: f64) -> Option<f64> {
        (self.count > 0.0).then_some(result)
    }

    /// The slope of the line that predicts `x` from `y`.
    fn slope(&self) -> Option<f64> {
        (self.count > 1.0 && self.sum_yy != 0.0).then(|| self.sum_xy / self.sum_yy)
    }

    /// The sum of the products of the deviations. An infinite value has no deviation.
    fn products(&self) -> f64 {
        if self.mean_x.is_finite() && self.mean_y.is_finite() { self.sum_xy } else { f64::NAN }
    }

    /// The covariance of a population.
    fn of_population(&self) -> Option<f64> {
        self.some(self.products() / self.count)
    }

    /// The covariance of a sample.
    fn of_sample(&self) -> Option<f64> {
        (self.count > 1.0).then(|| self.products() / (self.count - 1.0))
    }

    /// Pearson's coefficient. It is NULL for one row, or if only one argument has NaN.
    fn correlation(&self) -> Option<f64> {
        if self.mean_x.is_nan() || self.mean_y.is_nan() {
            return (self.mean_x.is_nan() && self.mean_y.is_nan()).then_some(f64::NAN);
        }
        let deviation_x = (self.sum_xx / self.count).sqrt();
        let deviation_y = (self.sum_yy / self.count).sqrt();
        let varies = deviation_x != 0.0 && deviation_y != 0.0;
        let ratio = self.sum_xy / self.count / deviation_x / deviation_y;
        (self.count > 1.0).then_some(if varies { ratio } else { f64::NAN })
    }
}

struct Statistic {
    moments: Moments,
    /// The first NUMERIC argument. The moments hold the distances from it, which keep the digits
    /// that a FLOAT64 of the whole value would lose.
    origin: Option<i128>,
    result: fn(&Moments) -> Option<f64>,
}

fn start(result: fn(&Moments) -> Option<f64>) -> Box<dyn Accumulator> {
    Box::new(Statistic { moments: Moments::default(), origin: None, result })
}

impl Statistic {
    fn distance(&mut self, units: i128) -> f64 {
        let origin = *self.origin.get_or_insert(units);
        let distance = units.abs_diff(origin) as f64 / ONE as f64;
        if units < origin { -distance } else { distance }
    }
}

impl Accumulator for Statistic {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let x = &arguments[0];
        let y = arguments.get(1).unwrap_or(x);
        if let Datum::Numeric(units) = x {
            let x = self.distance(*units);
            self.moments.add(x, x);
        } else if !y.is_null() {
            self.moments.add(x.float()?, y.float()?);
        }
        Ok(0)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let Statistic { moments, origin, .. } = *downcast::<Self>(later)?;
        let shift = origin.map_or(0.0, |origin| self.distance(origin));
        let mean_x = moments.mean_x + shift;
        let mean_y = moments.mean_y + shift;
        self.moments.merge(&Moments { mean_x, mean_y, ..moments });
        Ok(0)
    }

    fn result(&self) -> Result<Datum> {
        Ok((self.result)(&self.moments).map_or(Datum::Null, float_result))
    }
}

/// A standard deviation. It can be a FLOAT64 although the variance is too large for one.
struct Deviation {
    variance: Statistic,
    /// The moments of the values divided by [`SCALE`], which cannot overflow.
    scaled: Moments,
}

/// 2 to the power of 600.
const SCALE: f64 = f64::from_bits((1023 + 600) << 52);

fn deviation(result: fn(&Moments) -> Option<f64>) -> Box<dyn Accumulator> {
    let variance = Statistic { moments: Moments::default(), origin: None, result };
    Box::new(Deviation { variance, scaled: Moments::default() })
}

impl Accumulator for Deviation {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        if let Datum::Float64(x) = arguments[0] {
            self.scaled.add(x / SCALE, x / SCALE);
        }
        self.variance.add(arguments)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let later = downcast::<Self>(later)?;
        self.scaled.merge(&later.scaled);
        self.variance.merge(&later.variance)
    }

    fn result(&self) -> Result<Datum> {
        let Statistic { moments, result, .. } = &self.variance;
        let deviation = match result(moments) {
            Some(variance) if variance.is_finite() => Some(variance.sqrt()),
            _ => result(&self.scaled).map(|variance| variance.sqrt() * SCALE),
        };
        Ok(deviation.map_or(Datum::Null, float_result))
    }
}
