//! Converts the arguments of `CONCAT`. GoogleSQL converts them as `CAST(… AS STRING)` does.
//! DataFusion would format times and floats differently.

use crate::query::failures::batch_too_large;
use crate::query::functions::by_value::{BATCH_BYTES_MAX, external};
use crate::query::functions::casts;
use datafusion::arrow::array::AsArray;
use datafusion::arrow::compute::kernels;
use datafusion::arrow::datatypes::{DataType, Int64Type};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use scalar::functions::check_size;
use std::sync::Arc;
use tables::Type;

/// The name of the function that converts an argument of `CONCAT`.
pub(crate) const TEXT: &str = "$text";

/// Looks up the function by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    if name != TEXT {
        return None;
    }
    let cast = casts::function(&casts::name(&Type::String(None), false))?;
    let signature = Signature::any(1, Volatility::Immutable);
    Some(Arc::new(ScalarUDF::new_from_impl(Text { cast, signature })))
}

/// Checks the size of `CONCAT` results before allocating memory for them.
///
/// # Errors
/// `OutOfRange` if one result is too long. `Limit` if the results for all rows are too long in
/// total.
pub(crate) fn check_sizes(arguments: &[ColumnarValue], rows: usize) -> Result<()> {
    let is_scalar = arguments.iter().all(|of| matches!(of, ColumnarValue::Scalar(_)));
    let mut sizes = vec![0_usize; if is_scalar { 1 } else { rows }];
    for argument in arguments {
        let values = match argument {
            ColumnarValue::Array(values) => values.clone(),
            ColumnarValue::Scalar(value) => value.to_array()?,
        };
        let lengths = kernels::cast::cast(&kernels::length::length(&values)?, &DataType::Int64)?;
        // A scalar has one length, which applies to all rows.
        let lengths = lengths.as_primitive::<Int64Type>().iter();
        let lengths: Vec<usize> = lengths.map(|length| length.unwrap_or(0) as usize).collect();
        for (size, length) in sizes.iter_mut().zip(lengths.iter().cycle()) {
            *size += length;
        }
    }
    check_size("CONCAT or ||", sizes.iter().copied().max().unwrap_or(0)).map_err(external)?;
    if sizes.iter().sum::<usize>() > BATCH_BYTES_MAX {
        return Err(external(batch_too_large()));
    }
    Ok(())
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Text {
    cast: Arc<ScalarUDF>,
    signature: Signature,
}

/// Whether an argument is left unconverted. `CONCAT` concatenates BYTES directly, and rejects UUID.
fn is_kept(of: &DataType) -> bool {
    matches!(of, DataType::Utf8 | DataType::Binary | DataType::FixedSizeBinary(_) | DataType::Null)
}

impl ScalarUDFImpl for Text {
    fn name(&self) -> &str {
        TEXT
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, of: &[DataType]) -> Result<DataType> {
        match of {
            [of] if is_kept(of) => Ok(of.clone()),
            of => self.cast.return_type(of),
        }
    }

    fn invoke_with_args(&self, mut args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let is_kept = matches!(&args.args[..], [of] if is_kept(&of.data_type()));
        if is_kept { Ok(args.args.swap_remove(0)) } else { self.cast.invoke_with_args(args) }
    }
}
