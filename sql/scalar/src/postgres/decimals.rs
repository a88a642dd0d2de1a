//! Arithmetic on `numeric`. A result has the scale that PostgreSQL chooses for it.

use super::division_by_zero;
use num_bigint::BigInt;
use num_integer::Integer;
use num_traits::{One, Signed, ToPrimitive, Zero};
use std::f64::consts::{LN_10, LOG10_E};
use tables::postgres::{Decimal, Rounding, SqlState};
use tables::{Error, Result};

/// An inexact result has at least this many significant digits, but never more than `SCALE_MAX`
/// after the point.
const SIGNIFICANT: i64 = 16;
const SCALE_MAX: i64 = 1_000;
/// The digits that series carry beyond those of their result.
const GUARD: i64 = 24;
/// `exp` overflows from this argument on.
const EXPONENT_MAX: f64 = 6_000.0;
/// An integer power with more digits than this is computed by logarithms.
const EXACT_DIGITS_MAX: f64 = 150_000.0;

const NEAREST: Rounding = Rounding::HalfAwayFromZero;

/// Combines two numbers at their common scale.
fn aligned(
    left: &Decimal,
    right: &Decimal,
    combine: fn(BigInt, BigInt) -> Option<BigInt>,
) -> Result<Decimal> {
    let Some((left, right, scale)) = left.aligned(right) else { return Ok(Decimal::NaN) };
    Decimal::new(combine(left, right).ok_or_else(division_by_zero)?, scale.into())
}

pub(super) fn add(left: &Decimal, right: &Decimal) -> Result<Decimal> {
    aligned(left, right, |left, right| Some(left + right))
}

pub(super) fn subtract(left: &Decimal, right: &Decimal) -> Result<Decimal> {
    aligned(left, right, |left, right| Some(left - right))
}

pub(super) fn remainder(left: &Decimal, right: &Decimal) -> Result<Decimal> {
    aligned(left, right, |left, right| (!right.is_zero()).then(|| left % right))
}

/// Applies a function to the digits, and keeps the scale.
pub(super) fn mapped(number: &Decimal, change: fn(&BigInt) -> BigInt) -> Decimal {
    number
        .parts()
        .map_or(Decimal::NaN, |(units, scale)| Decimal::Finite { units: change(units), scale })
}

pub(super) fn multiply(left: &Decimal, right: &Decimal) -> Result<Decimal> {
    let (Some(left), Some(right)) = (left.parts(), right.parts()) else { return Ok(Decimal::NaN) };
    let product = Decimal::Finite { units: left.0 * right.0, scale: left.1 + right.1 };
    product.rounded(product.scale().into(), NEAREST)
}

/// The power and the value of the first digit in base 10,000, in which PostgreSQL computes.
fn leading(number: &Decimal) -> (i64, BigInt) {
    let Some(weight) = number.exponent().map(|exponent| exponent.div_euclid(4)) else {
        return (0, BigInt::zero());
    };
    (weight, fixed(number, -4 * weight).abs())
}

/// The scale of an inexact result whose first digit has about this power of ten.
fn scale_for(exponent: i64, inputs: &[&Decimal]) -> i64 {
    let given = inputs.iter().map(|input| i64::from(input.scale()));
    given.fold(SIGNIFICANT - exponent, i64::max).clamp(0, SCALE_MAX)
}

pub(super) fn divide(left: &Decimal, right: &Decimal) -> Result<Decimal> {
    let ((weight, first), (other_weight, other_first)) = (leading(left), leading(right));
    let weight = weight - other_weight - i64::from(first <= other_first);
    quotient(left, right, scale_for(4 * weight, &[left, right]), NEAREST)
}

pub(super) fn quotient(
    left: &Decimal,
    right: &Decimal,
    scale: i64,
    rounding: Rounding,
) -> Result<Decimal> {
    let Some((left, right, _)) = left.aligned(right) else { return Ok(Decimal::NaN) };
    if right.is_zero() {
        return Err(division_by_zero());
    }
    Decimal::new(rounding.divide(&(left * ten_to(scale)), &right), scale)
}

fn ten_to(exponent: i64) -> BigInt {
    Decimal::ten_to(exponent.max(0) as u32)
}

/// `number * 10^digits`, without its fraction.
fn fixed(number: &Decimal, digits: i64) -> BigInt {
    let Some((units, scale)) = number.parts() else { return BigInt::zero() };
    let shift = digits - i64::from(scale);
    units * ten_to(shift) / ten_to(-shift)
}

/// Rounds `units / 10^digits` to a scale.
fn unfixed(units: &BigInt, digits: i64, scale: i64) -> Result<Decimal> {
    Decimal::new(NEAREST.divide(units, &ten_to(digits - scale)), scale)
}

fn is_negative(number: &Decimal) -> bool {
    number.parts().is_some_and(|(units, _)| units.is_negative())
}

fn to_float(number: &Decimal) -> f64 {
    number.to_string().parse().unwrap_or(f64::NAN)
}

pub(super) fn no_power(message: &str) -> Error {
    SqlState::InvalidArgumentForPower.error(message)
}

pub(super) fn no_logarithm(is_zero: bool) -> Error {
    let what = if is_zero { "zero" } else { "a negative number" };
    SqlState::InvalidArgumentForLogarithm.error(format!("cannot take logarithm of {what}"))
}

pub(super) fn sqrt(number: &Decimal) -> Result<Decimal> {
    sqrt_to(number, scale_for(leading(number).0 * 2 + 1, &[number]))
}

pub(super) fn sqrt_to(number: &Decimal, scale: i64) -> Result<Decimal> {
    match number {
        Decimal::NaN => Ok(Decimal::NaN),
        _ if is_negative(number) => Err(no_power("cannot take square root of a negative number")),
        _ => unfixed(&fixed(number, 2 * scale + 2).sqrt(), scale + 1, scale),
    }
}

/// e to the power of `x / 10^digits`, with the same digits after the point.
fn exp_fixed(x: &BigInt, digits: i64) -> BigInt {
    let one = ten_to(digits);
    if x.is_negative() {
        return &one * &one / exp_fixed(&-x, digits);
    }
    let halvings = (x / &one).bits() + 8;
    let small = x >> halvings;
    let (mut sum, mut term, mut index) = (one.clone(), one.clone(), 1_u32);
    while !term.is_zero() {
        term = term * &small / &one / index;
        sum += &term;
        index += 1;
    }
    (0..halvings).fold(sum, |power, _| &power * &power / &one)
}

/// The natural logarithm of a positive number, with `digits` after the point.
fn ln_fixed(number: &Decimal, digits: i64) -> BigInt {
    const ROOTS: u32 = 8;
    let one = ten_to(digits);
    // Roots bring the argument near 1, where ln x = 2 artanh((x - 1) / (x + 1)) converges fast.
    let series = |x: BigInt| {
        let x = (0..ROOTS).fold(x, |x, _| (x * &one).sqrt());
        let mut power: BigInt = (&x - &one) * &one / (&x + &one);
        let square = &power * &power / &one;
        let (mut sum, mut index) = (BigInt::zero(), 1_u32);
        while !power.is_zero() {
            sum += &power / index;
            power = power * &square / &one;
            index += 2;
        }
        sum << (ROOTS + 1)
    };
    let exponent = number.exponent().unwrap_or(0);
    let tens = if exponent == 0 { BigInt::zero() } else { series(&one * 10) * exponent };
    series(fixed(number, digits - exponent)) + tens
}

/// About the natural logarithm of a number's magnitude, which may lie outside the range of floats.
fn ln_estimate(number: &Decimal) -> f64 {
    let exponent = number.exponent().unwrap_or(0);
    let first = fixed(number, 17 - exponent).abs().to_f64().unwrap_or(1.0) / 1e17;
    first.ln() + exponent as f64 * LN_10
}

/// About the power of ten of a number's logarithm.
fn ln_exponent(number: &Decimal) -> Result<i64> {
    if number.exponent().is_none() || is_negative(number) {
        return Err(no_logarithm(!is_negative(number)));
    }
    let estimate = ln_estimate(number);
    if (0.9_f64.ln()..=1.1_f64.ln()).contains(&estimate) {
        return Ok(subtract(number, &Decimal::from(1))?.exponent().unwrap_or(0));
    }
    Ok(estimate.abs().log10() as i64)
}

pub(super) fn exp(number: &Decimal) -> Result<Decimal> {
    let estimate = to_float(number);
    let exponent = (estimate * LOG10_E).clamp(-2_000.0, 2_000.0) as i64;
    match number {
        Decimal::NaN => Ok(Decimal::NaN),
        _ => power_of_e(estimate, scale_for(exponent, &[number]), EXPONENT_MAX, |digits| {
            fixed(number, digits)
        }),
    }
}

/// e to the power of `argument(digits)`, which is about `estimate`, and must be below `most`.
fn power_of_e(
    estimate: f64,
    scale: i64,
    most: f64,
    argument: impl Fn(i64) -> BigInt,
) -> Result<Decimal> {
    if estimate >= most {
        return Err(Decimal::overflow());
    }
    if estimate * LOG10_E < -(scale + 2) as f64 {
        return Decimal::new(BigInt::zero(), scale);
    }
    let digits = scale + GUARD + (estimate * LOG10_E).max(0.0) as i64;
    unfixed(&exp_fixed(&argument(digits), digits), digits, scale)
}

pub(super) fn ln(number: &Decimal) -> Result<Decimal> {
    if *number == Decimal::NaN {
        return Ok(Decimal::NaN);
    }
    let scale = scale_for(ln_exponent(number)?, &[number]);
    unfixed(&ln_fixed(number, scale + GUARD), scale + GUARD, scale)
}

pub(super) fn log(base: &Decimal, number: &Decimal) -> Result<Decimal> {
    if [base, number].contains(&&Decimal::NaN) {
        return Ok(Decimal::NaN);
    }
    let base_exponent = ln_exponent(base)?;
    let scale = scale_for(ln_exponent(number)? - base_exponent, &[base, number]);
    let digits = scale + GUARD + 2 * base_exponent.abs().min(SCALE_MAX);
    let [number, base] =
        [number, base].map(|x| Decimal::Finite { units: ln_fixed(x, digits), scale: 0 });
    quotient(&number, &base, scale, NEAREST)
}

pub(super) fn power(base: &Decimal, exponent: &Decimal) -> Result<Decimal> {
    let one = Decimal::from(1);
    let (Some((units, base_scale)), Some((power, power_scale))) = (base.parts(), exponent.parts())
    else {
        let is_one = base.compare(&one).is_eq() || exponent.compare(&Decimal::from(0)).is_eq();
        return Ok(if is_one { one } else { Decimal::NaN });
    };
    let (whole, fraction) = power.div_rem(&ten_to(power_scale.into()));
    if units.is_zero() && power.is_negative() {
        return Err(no_power("zero raised to a negative power is undefined"));
    }
    if units.is_negative() && !fraction.is_zero() {
        return Err(no_power(
            "a negative number raised to a non-integer power yields a complex result",
        ));
    }
    let estimate = if units.is_zero() { 0.0 } else { ln_estimate(base) * to_float(exponent) };
    let small = whole.to_i32().filter(|_| fraction.is_zero());
    let scale = match small {
        Some(_) => scale_for(0, &[base]),
        None if units.is_zero() => return Decimal::new(BigInt::zero(), SIGNIFICANT),
        None => scale_for((estimate * LOG10_E).clamp(-2_000.0, 2_000.0) as i64, &[base, exponent]),
    };
    let digits = (units.bits() as f64 * 0.302).max(base_scale.into());
    if let Some(small) = small.filter(|small| f64::from(*small).abs() * digits < EXACT_DIGITS_MAX) {
        let count = small.unsigned_abs();
        let exact = Decimal::Finite { units: units.pow(count), scale: base_scale * count };
        return if small < 0 {
            quotient(&one, &exact, scale, NEAREST)
        } else {
            exact.rounded(scale, NEAREST)
        };
    }
    let more = whole.bits() as i64 / 3 + 1;
    let argument = |digits| {
        ln_fixed(&mapped(base, BigInt::abs), digits + more) * power
            / ten_to(more + i64::from(power_scale))
    };
    let magnitude = power_of_e(estimate, scale, EXPONENT_MAX, argument)?;
    Ok(if units.is_negative() && (whole % 2_u8).abs().is_one() {
        mapped(&magnitude, |units| -units)
    } else {
        magnitude
    })
}
