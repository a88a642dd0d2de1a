//! The digits that a column declares, as in `NUMERIC(10, 2)` and `TIMESTAMP(3)`.

use super::text::MICROS;
use super::{Timestamp, Value, numeric};
use crate::error::{Error, ErrorKind, Result};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The digits that a column keeps. In an array, they apply to each element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Precision {
    /// The digits of a number: in all, and after the point.
    Numeric(u8, u8),
    /// The digits of a second after the point.
    Timestamp(u8),
}

impl Precision {
    /// Rounds a value to the declared digits. A float becomes a NUMERIC. A value that would leave
    /// the range of its type stays as it is.
    pub(crate) fn round(self, value: &mut Value) {
        let decimal = |units: Option<i128>, scale: u8| {
            numeric::round(units?, scale.into()).map(Value::Numeric)
        };
        let rounded = match (self, &mut *value) {
            (_, Value::Array(elements)) => {
                elements.iter_mut().for_each(|element| self.round(element));
                None
            }
            (Precision::Numeric(_, scale), Value::Numeric(units)) => decimal(Some(*units), scale),
            (Precision::Numeric(_, scale), Value::Float64(float)) => {
                decimal(numeric::from_float(*float), scale)
            }
            (Precision::Numeric(_, scale), Value::Float32(float)) => {
                decimal(numeric::from_float(f64::from(*float)), scale)
            }
            (Precision::Timestamp(digits), Value::Timestamp(time)) => round_time(*time, digits),
            _ => None,
        };
        if let Some(rounded) = rounded {
            *value = rounded;
        }
    }

    /// Checks a value after [`round`](Self::round).
    pub(crate) fn check(self, value: &Value) -> Result<()> {
        let fits = match (self, value) {
            (_, Value::Array(elements)) => {
                return elements.iter().try_for_each(|element| self.check(element));
            }
            (Precision::Numeric(digits, scale), Value::Numeric(units)) => {
                units % step(scale) == 0
                    && (units / step(scale)).abs() < 10_i128.saturating_pow(digits.into())
            }
            (Precision::Timestamp(digits), Value::Timestamp(time)) => {
                time.total_nanos() % step(digits) == 0
            }
            _ => true,
        };
        if fits {
            return Ok(());
        }
        Err(Error::new(ErrorKind::OutOfRange, format!("the value is out of range for {self}")))
    }

    /// Whether every value with the precision `other` also has this one.
    pub(crate) fn includes(self, other: Precision) -> bool {
        match (self, other) {
            (Precision::Numeric(digits, scale), Precision::Numeric(other_digits, other_scale)) => {
                scale >= other_scale
                    && digits.saturating_sub(scale) >= other_digits.saturating_sub(other_scale)
            }
            (Precision::Timestamp(digits), Precision::Timestamp(other)) => digits >= other,
            _ => false,
        }
    }
}

/// Writes the type with its digits.
impl fmt::Display for Precision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Precision::Numeric(digits, scale) => write!(f, "NUMERIC({digits}, {scale})"),
            Precision::Timestamp(digits) => write!(f, "TIMESTAMP({digits})"),
        }
    }
}

/// The distance between two values with these digits after the point, in units of 10⁻⁹.
fn step(digits: u8) -> i128 {
    10_i128.pow(9_u32.saturating_sub(digits.into()))
}

fn round_time(time: Timestamp, digits: u8) -> Option<Value> {
    let step = step(digits);
    let total = (time.total_nanos() + step / 2).div_euclid(step) * step;
    let micros = i64::try_from(total.div_euclid(1_000)).ok()?;
    let nanos = total.rem_euclid(1_000) as u16;
    MICROS.contains(&micros).then_some(Value::Timestamp(Timestamp { micros, nanos }))
}
