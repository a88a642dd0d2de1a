//! Rejects infinite or NaN results computed from finite arguments, as GoogleSQL does.

use super::forms::out_of_range;
use datafusion::arrow::array::{Array, ArrayRef, AsArray, BooleanArray, Datum};
use datafusion::arrow::compute::nullif;
use datafusion::arrow::datatypes::Float64Type;
use datafusion::arrow::error::ArrowError;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Error, Value};

/// An arithmetic operation on two columns or numbers.
pub(super) type Kernel = fn(&dyn Datum, &dyn Datum) -> Result<ArrayRef, ArrowError>;

/// Applies an arithmetic operation.
///
/// # Errors
/// `OutOfRange` if a result is infinite or NaN, and its operands are finite.
pub(super) fn checked(
    operator: &str,
    kernel: Kernel,
    left: &dyn Datum,
    right: &dyn Datum,
) -> Result<ArrayRef, ArrowError> {
    let results = same_nan(kernel(left, right)?);
    let all = overflows(&results, left, right).unwrap_or_default();
    let Some(row) = all.iter().position(|overflows| *overflows) else { return Ok(results) };
    let error = overflow(operand(left, row), operator, operand(right, row));
    Err(ArrowError::ExternalError(Box::new(error)))
}

/// Clears the sign bit of every NaN. Processors can produce a NaN with the sign bit set, which
/// would sort as the smallest number.
pub(super) fn same_nan(results: ArrayRef) -> ArrayRef {
    match results.as_primitive_opt::<Float64Type>() {
        Some(numbers) if numbers.values().iter().any(|number| number.is_nan()) => {
            Arc::new(numbers.unary::<_, Float64Type>(positive_nan))
        }
        _ => results,
    }
}

/// Clears the sign bit of a NaN. Returns other numbers unchanged.
pub(crate) fn positive_nan(number: f64) -> f64 {
    if number.is_nan() { f64::NAN } else { number }
}

/// As [`positive_nan`], for FLOAT32.
pub(crate) fn positive_nan_32(number: f32) -> f32 {
    if number.is_nan() { f32::NAN } else { number }
}

/// The error for an infinite result computed from finite operands.
pub(crate) fn overflow(left: f64, operator: &str, right: f64) -> Error {
    let left = Value::Float64(left);
    let right = Value::Float64(right);
    out_of_range(format!("FLOAT64 overflow: {left} {operator} {right}"))
}

/// Substitutes NULL for the results that [`checked`] would reject.
pub(super) fn nullified(
    results: ArrayRef,
    left: &dyn Datum,
    right: &dyn Datum,
) -> Result<ArrayRef, ArrowError> {
    let results = same_nan(results);
    match overflows(&results, left, right) {
        Some(overflows) => nullif(&results, &BooleanArray::from(overflows)),
        None => Ok(results),
    }
}

/// Returns one flag per result: true if the result is infinite or NaN although its operands are
/// finite. Returns `None` if all results are finite or their type is not FLOAT64.
fn overflows(results: &ArrayRef, left: &dyn Datum, right: &dyn Datum) -> Option<Vec<bool>> {
    let results = results.as_primitive_opt::<Float64Type>()?;
    // This loop has no early exit, so that the compiler can vectorise it. It also reads NULL slots,
    // which can hold any number.
    if results.values().iter().fold(true, |all, result| all & result.is_finite()) {
        return None;
    }
    let overflows = |row: usize| {
        results.is_valid(row)
            && !results.value(row).is_finite()
            && operand(left, row).is_finite()
            && operand(right, row).is_finite()
    };
    Some((0..results.len()).map(overflows).collect())
}

/// Returns the operand for a row.
fn operand(of: &dyn Datum, row: usize) -> f64 {
    let (values, is_scalar) = of.get();
    values.as_primitive::<Float64Type>().value(if is_scalar { 0 } else { row })
}
