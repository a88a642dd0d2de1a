//! Mathematical functions.

use crate::Datum;
use ethnum::I256;

/// Wraps a computed FLOAT64. Processors can produce a NaN with the sign bit set, so this clears it.
pub(crate) fn float_result(number: f64) -> Datum {
    Datum::Float64(if number.is_nan() { f64::NAN } else { number })
}

/// Divides and rounds half away from zero.
pub(crate) fn rounded_quotient(dividend: I256, divisor: I256) -> I256 {
    let quotient = dividend / divisor;
    let rest = dividend % divisor;
    let rounds = rest.abs() * 2 >= divisor.abs();
    if rounds { quotient + dividend.signum() * divisor.signum() } else { quotient }
}
