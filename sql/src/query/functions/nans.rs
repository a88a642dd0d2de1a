//! NaN in sorts, comparisons, `MIN` and `MAX`.
//!
//! GoogleSQL sorts NaN before all numbers. Every comparison with NaN is false, except that `!=` is
//! true. Arrow sorts floats by their bits: first NaNs with the sign bit set, then all numbers, then
//! unsigned NaNs. Stored and computed NaNs are unsigned. [`signed`] sets their sign bit, so that
//! they sort first and differ from every unsigned NaN.
//!
//! In DataFusion, the results of `MIN` and `MAX` depend on the position of a NaN among the rows. So
//! their arguments are converted to integers with the same order as the floats.

use super::finite::{positive_nan, positive_nan_32};
use datafusion::arrow::array::{ArrayRef, AsArray, ListArray};
use datafusion::arrow::datatypes::{
    DataType, Float32Type, Float64Type, Time32MillisecondType, Time64NanosecondType, TimeUnit,
};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use std::sync::{Arc, LazyLock};

/// The Arrow types for FLOAT64 and FLOAT32 values that are encoded as integers. No SQL type uses
/// these Arrow types.
const LONG: DataType = DataType::Time64(TimeUnit::Nanosecond);
const SHORT: DataType = DataType::Time32(TimeUnit::Millisecond);

/// The name of the function that [`signed`] calls.
pub(crate) const SIGNED: &str = "$signed_nan";

/// Sets the sign bit of the NaNs in an expression. Other values are unchanged.
pub(crate) fn signed(of: Expr) -> Expr {
    static FUNCTION: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| Sign::function(true));
    FUNCTION.call(vec![of])
}

/// Undoes [`signed`], for an expression or for the elements of an array.
pub(super) fn restored(of: Expr) -> Expr {
    static FUNCTION: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| Sign::function(false));
    FUNCTION.call(vec![of])
}

/// Sets or clears the sign bit of NaNs.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Sign {
    is_set: bool,
    signature: Signature,
}

impl Sign {
    fn function(is_set: bool) -> Arc<ScalarUDF> {
        let signature = Signature::any(1, Volatility::Immutable);
        Arc::new(ScalarUDF::new_from_impl(Sign { is_set, signature }))
    }
}

impl ScalarUDFImpl for Sign {
    fn name(&self) -> &str {
        if self.is_set { SIGNED } else { "$unsigned_nan" }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, of: &[DataType]) -> Result<DataType> {
        Ok(of.first().cloned().unwrap_or(DataType::Null))
    }

    fn invoke_with_args(&self, mut args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let of = args.args.swap_remove(0);
        if self.is_set { with_sign(of) } else { without_sign(of) }
    }
}

/// Sets the sign bit of every NaN.
pub(super) fn with_sign(of: ColumnarValue) -> Result<ColumnarValue> {
    map(
        of,
        |float| if float.is_nan() { -f64::NAN } else { float },
        |float| {
            if float.is_nan() { -f32::NAN } else { float }
        },
    )
}

/// Clears the sign bit of every NaN.
pub(super) fn without_sign(of: ColumnarValue) -> Result<ColumnarValue> {
    map(of, positive_nan, positive_nan_32)
}

fn map(of: ColumnarValue, long: fn(f64) -> f64, short: fn(f32) -> f32) -> Result<ColumnarValue> {
    Ok(match of {
        ColumnarValue::Array(array) => ColumnarValue::Array(mapped(array, long, short)),
        ColumnarValue::Scalar(scalar) => {
            let array = mapped(scalar.to_array()?, long, short);
            ColumnarValue::Scalar(ScalarValue::try_from_array(&array, 0)?)
        }
    })
}

/// Applies `long` or `short` to the floats in a column, if one of them is NaN.
fn mapped(array: ArrayRef, long: fn(f64) -> f64, short: fn(f32) -> f32) -> ArrayRef {
    if let Some(floats) = array.as_primitive_opt::<Float64Type>()
        && floats.values().iter().any(|float| float.is_nan())
    {
        Arc::new(floats.unary::<_, Float64Type>(long))
    } else if let Some(floats) = array.as_primitive_opt::<Float32Type>()
        && floats.values().iter().any(|float| float.is_nan())
    {
        Arc::new(floats.unary::<_, Float32Type>(short))
    } else if let Some(lists) = array.as_list_opt::<i32>() {
        let (field, offsets, elements, nulls) = lists.clone().into_parts();
        Arc::new(ListArray::new(field, offsets, mapped(elements, long, short), nulls))
    } else {
        array
    }
}

/// Where NaN sorts when floats are encoded as integers.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Nan {
    First,
    Last,
}

/// Returns the integer type that encodes the float type `of`, or `None` if `of` is not a float
/// type.
pub(super) fn integer_type(of: &DataType) -> Option<DataType> {
    match of {
        DataType::Float64 => Some(LONG),
        DataType::Float32 => Some(SHORT),
        _ => None,
    }
}

/// Returns the float type that the integer type `of` encodes, or `None` if it encodes none.
pub(super) fn float_type(of: &DataType) -> Option<DataType> {
    match of {
        of if *of == LONG => Some(DataType::Float64),
        of if *of == SHORT => Some(DataType::Float32),
        _ => None,
    }
}

/// Encodes floats as integers that sort in the same order, or decodes such integers back to floats.
/// Returns `None` for arrays of any other type.
pub(super) fn recoded(of: &ArrayRef, nan: Nan) -> Option<ArrayRef> {
    let is_first = nan == Nan::First;
    Some(match of.data_type() {
        DataType::Float64 => {
            let nan = if is_first { i64::MIN } else { i64::MAX };
            let code =
                |float: f64| if float.is_nan() { nan } else { swapped(float.to_bits() as i64) };
            Arc::new(of.as_primitive::<Float64Type>().unary::<_, Time64NanosecondType>(code))
        }
        DataType::Float32 => {
            let nan = if is_first { i32::MIN } else { i32::MAX };
            let code =
                |float: f32| if float.is_nan() { nan } else { swapped_32(float.to_bits() as i32) };
            Arc::new(of.as_primitive::<Float32Type>().unary::<_, Time32MillisecondType>(code))
        }
        of_type if *of_type == LONG => {
            let float = |code: i64| positive_nan(f64::from_bits(swapped(code) as u64));
            Arc::new(of.as_primitive::<Time64NanosecondType>().unary::<_, Float64Type>(float))
        }
        of_type if *of_type == SHORT => {
            let float = |code: i32| positive_nan_32(f32::from_bits(swapped_32(code) as u32));
            Arc::new(of.as_primitive::<Time32MillisecondType>().unary::<_, Float32Type>(float))
        }
        _ => return None,
    })
}

/// Reverses the order of negative floats, whose bit patterns increase with their magnitude. The
/// function is its own inverse.
fn swapped(bits: i64) -> i64 {
    if bits < 0 { bits ^ i64::MAX } else { bits }
}

fn swapped_32(bits: i32) -> i32 {
    if bits < 0 { bits ^ i32::MAX } else { bits }
}

#[cfg(test)]
mod tests {
    use super::*;
    use datafusion::arrow::array::{Float32Array, Float64Array};

    #[test]
    fn integers_have_the_order_of_floats() {
        let floats = [f64::NEG_INFINITY, -1.5, -5e-324, -0.0, 0.0, 1.0, f64::MAX, f64::INFINITY];
        let numbers: ArrayRef = Arc::new(Float64Array::from(floats.to_vec()));
        let codes = recoded(&numbers, Nan::First).expect("floats");
        assert!(codes.as_primitive::<Time64NanosecondType>().values().is_sorted());
        assert_eq!(&recoded(&codes, Nan::First).expect("integers"), &numbers);
        let short: ArrayRef = Arc::new(Float32Array::from(vec![f32::NAN, -2.5, 0.0, 7.0]));
        let codes = recoded(&short, Nan::First).expect("floats");
        assert!(codes.as_primitive::<Time32MillisecondType>().values().is_sorted());
        let back = recoded(&codes, Nan::First).expect("integers");
        assert!(back.as_primitive::<Float32Type>().value(0).is_nan());
        let last = recoded(&short, Nan::Last).expect("floats");
        assert_eq!(last.as_primitive::<Time32MillisecondType>().value(0), i32::MAX);
    }
}
