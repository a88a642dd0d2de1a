//! Sums and averages with intermediate results of a wider type, so that no sum overflows silently.
//!
//! DataFusion adds INT64 as 64-bit numbers, and NUMERIC as 128-bit ones, which can overflow. So the
//! arguments are first converted to wider numbers, and the result is converted back:
//!
//! | argument | `SUM` adds | `AVG` adds |
//! |---|---|---|
//! | INT64 | numbers of 38 digits | numbers of 76 digits |
//! | NUMERIC | numbers of 76 digits | numbers of 76 digits |
//! | FLOAT32 | FLOAT64 | FLOAT64 |
//!
//! `MIN` and `MAX` get integers instead of floats, so that NaN is ordered correctly (see [`nans`]).
//!
//! Converting back also clears the sign bit of a NaN, which would otherwise sort as the smallest
//! number. For that reason `STDDEV` and `VARIANCE`, which compute with FLOAT64, are converted too.

use super::finite::{positive_nan, same_nan};
use super::nans::{self, Nan};
use crate::query::scan::convert::NUMERIC;
use datafusion::arrow::array::{Array, ArrayRef, AsArray, Float64Array};
use datafusion::arrow::compute::{CastOptions, cast_with_options};
use datafusion::arrow::datatypes::{DataType, Decimal256Type, Int64Type, i256};
use datafusion::common::ScalarValue;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use std::sync::{Arc, LazyLock};
use tables::{Error, ErrorKind};

/// The types of intermediate sums, for INT64 and NUMERIC respectively.
const WIDE: DataType = DataType::Decimal128(38, 0);
const WIDE_NUMERIC: DataType = DataType::Decimal256(76, 9);

/// The number of decimal places that `AVG` uses when it divides an INT64 sum. It is enough to give
/// full FLOAT64 precision even to a small average over many rows.
const AVERAGE_SCALE: i8 = 30;

/// The function that converts the arguments of `STDDEV` and `VARIANCE`.
const SPREAD: &str = "$widen_spread";

/// The functions that convert the arguments of `MIN` and `MAX`.
const NAN_FIRST: &str = "$nan_first";
const NAN_LAST: &str = "$nan_last";

/// Returns the function that converts the argument of an aggregate function: to a wider type, or to
/// integers for `MIN` and `MAX`. Returns `None` if the function needs no conversion.
pub(crate) fn widen(aggregate: &str) -> Option<Arc<ScalarUDF>> {
    static SUM: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| Width::function("$widen"));
    static AVERAGE: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| Width::function("$widen_average"));
    static FLOAT: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| Width::function(SPREAD));
    static MIN: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| Width::function(NAN_FIRST));
    static MAX: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| Width::function(NAN_LAST));
    match aggregate {
        "sum" => Some(SUM.clone()),
        "min" => Some(MIN.clone()),
        "max" => Some(MAX.clone()),
        "avg" => Some(AVERAGE.clone()),
        "stddev" | "stddev_pop" | "var" | "var_pop" => Some(FLOAT.clone()),
        _ => None,
    }
}

/// Converts the result of an aggregate function from the wider type back to its SQL type. Clears
/// the sign bit of a NaN.
pub(crate) fn narrow(aggregate: Expr) -> Expr {
    static NARROW: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| Width::function("$narrow"));
    NARROW.call(vec![aggregate])
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Width {
    name: &'static str,
    signature: Signature,
}

impl Width {
    fn function(name: &'static str) -> Arc<ScalarUDF> {
        let signature = Signature::any(1, Volatility::Immutable);
        Arc::new(ScalarUDF::new_from_impl(Width { name, signature }))
    }

    fn result(&self, of: &DataType) -> DataType {
        match self.name {
            "$widen" if of.is_integer() || *of == DataType::Null => WIDE,
            "$widen" | "$widen_average" if *of == NUMERIC => WIDE_NUMERIC,
            "$widen" | "$widen_average" if *of == DataType::Float32 => DataType::Float64,
            "$widen_average" if of.is_integer() || *of == DataType::Null => {
                DataType::Decimal256(76, AVERAGE_SCALE)
            }
            SPREAD if *of == NUMERIC || *of == DataType::Float32 => DataType::Float64,
            NAN_FIRST | NAN_LAST => nans::integer_type(of).unwrap_or_else(|| of.clone()),
            "$narrow" if *of == WIDE => DataType::Int64,
            "$narrow" if matches!(of, DataType::Decimal256(_, AVERAGE_SCALE..)) => {
                DataType::Float64
            }
            "$narrow" if matches!(of, DataType::Decimal256(..)) => NUMERIC,
            "$narrow" => nans::float_type(of).unwrap_or_else(|| of.clone()),
            _ => of.clone(),
        }
    }
}

impl ScalarUDFImpl for Width {
    fn name(&self) -> &str {
        self.name
    }

    fn display_name(&self, args: &[Expr]) -> Result<String> {
        Ok(args.iter().map(ToString::to_string).collect())
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, of: &[DataType]) -> Result<DataType> {
        Ok(of.first().map_or(DataType::Null, |of| self.result(of)))
    }

    /// Removes the call if it would not change its argument.
    fn simplify(&self, mut args: Vec<Expr>, info: &SimplifyContext) -> Result<ExprSimplifyResult> {
        let is_same = |of: DataType| !of.is_floating() && self.result(&of) == of;
        Ok(match args.len() {
            1 if info.get_data_type(&args[0]).is_ok_and(is_same) => {
                ExprSimplifyResult::Simplified(args.swap_remove(0))
            }
            _ => ExprSimplifyResult::Original(args),
        })
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [argument] = &args.args[..] else {
            return Err(DataFusionError::Internal("one argument was planned".into()));
        };
        let to = self.result(&argument.data_type());
        if to == argument.data_type() {
            return Ok(match argument {
                ColumnarValue::Array(results) if self.name == "$narrow" => {
                    ColumnarValue::Array(same_nan(results.clone()))
                }
                ColumnarValue::Scalar(ScalarValue::Float64(Some(result))) => {
                    ColumnarValue::Scalar(ScalarValue::Float64(Some(positive_nan(*result))))
                }
                other => other.clone(),
            });
        }
        let is_scalar = matches!(argument, ColumnarValue::Scalar(_));
        let array = argument.to_array(if is_scalar { 1 } else { args.number_rows })?;
        let nan = if self.name == NAN_FIRST { Nan::First } else { Nan::Last };
        let is_recoded = matches!(self.name, NAN_FIRST | NAN_LAST)
            || nans::float_type(array.data_type()).is_some();
        let recoded = is_recoded.then(|| nans::recoded(&array, nan)).flatten();
        let converted = recoded.map_or_else(|| widened(&array, &to), Ok)?;
        Ok(if is_scalar {
            ColumnarValue::Scalar(ScalarValue::try_from_array(&converted, 0)?)
        } else {
            ColumnarValue::Array(converted)
        })
    }
}

/// Converts numbers to another type.
fn widened(numbers: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
    if *to == DataType::Float64
        && let Some(averages) = numbers.as_primitive_opt::<Decimal256Type>()
    {
        // Arrow's cast rounds several times, so an average that is a whole number could gain a
        // fractional part.
        let scale = averages.scale();
        let floats =
            averages.iter().map(|units| format!("{}e-{scale}", units?).parse::<f64>().ok());
        return Ok(Arc::new(floats.collect::<Float64Array>()));
    }
    if *to == DataType::Decimal256(76, AVERAGE_SCALE)
        && let Some(ints) = numbers.as_primitive_opt::<Int64Type>()
    {
        // Arrow's cast checks each product, but an INT64 always fits.
        let one = i256::from_i128(10_i128.pow(AVERAGE_SCALE as u32));
        let scaled = ints.unary::<_, Decimal256Type>(|int| i256::from(int).wrapping_mul(one));
        return Ok(Arc::new(scaled.with_data_type(to.clone())));
    }
    let strict = CastOptions { safe: false, ..CastOptions::default() };
    cast_with_options(numbers, to, &strict).map_err(|_| {
        let name = if *to == NUMERIC { "NUMERIC" } else { "INT64" };
        let error = Error::new(ErrorKind::OutOfRange, format!("{name} overflow in SUM"));
        DataFusionError::External(Box::new(error))
    })
}
