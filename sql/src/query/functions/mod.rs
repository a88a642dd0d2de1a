//! GoogleSQL functions and operators that DataFusion lacks or defines differently.

pub(crate) mod by_value;
pub(crate) mod bytes;
pub(crate) mod calendar;
pub(crate) mod casts;
mod coalesce;
pub(crate) mod decimals;
pub(crate) mod documents;
pub(crate) mod expressions;
pub(crate) mod finite;
pub(crate) mod forms;
pub(crate) mod json;
pub(crate) mod lists;
pub(crate) mod nans;
mod network;
mod numbers;
pub(crate) mod offsets;
pub(crate) mod operators;
pub(crate) mod outcomes;
pub(crate) mod pending;
pub(crate) mod safe;
mod sign;
pub(crate) mod sizes;
pub(crate) mod string_agg;
pub(crate) mod strings;
pub(crate) mod structs;
pub(crate) mod sums;
mod texts;
mod times;
pub(crate) mod values;
pub(crate) mod zeros;
pub(crate) mod zones;

use datafusion::arrow::array::{Array, AsArray, BooleanArray, StringArray};
use datafusion::arrow::buffer::NullBuffer;
use datafusion::arrow::compute::nullif;
use datafusion::arrow::datatypes::{DataType, Int64Type};
use datafusion::common::ScalarValue;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, TypeSignature,
    Volatility,
};
use std::sync::{Arc, LazyLock};
use tables::Value;

/// The name of the function that evaluates `SUBSTR`.
pub(crate) const SUBSTR: &str = "$substr";

/// Looks up one of the few functions in this file by the name that the dialect uses.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    match name {
        SUBSTR => Some(PART.clone()),
        _ => safe::function(name),
    }
}

/// Wraps `concat`, `greatest` and `least`, so that they return `NULL` if an argument is `NULL`, as
/// in GoogleSQL. DataFusion's own versions ignore such arguments. Wraps `coalesce` and `signum`, so
/// that they accept more types, and `nullif` for the sign of zero. Adds a size check to the
/// functions that can enlarge their arguments.
pub(crate) fn adapted(of: Arc<ScalarUDF>) -> Arc<ScalarUDF> {
    match of.name() {
        "concat" | "greatest" | "least" => Arc::new(ScalarUDF::new_from_impl(Strict { of })),
        "coalesce" => coalesce::wrapped(of),
        "nullif" => zeros::null_if(of),
        "signum" => sign::wrapped(of),
        _ => sizes::checked(of),
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Strict {
    of: Arc<ScalarUDF>,
}

impl ScalarUDFImpl for Strict {
    fn name(&self) -> &str {
        self.of.name()
    }

    fn signature(&self) -> &Signature {
        self.of.signature()
    }

    fn coerce_types(&self, of: &[DataType]) -> Result<Vec<DataType>> {
        self.of.coerce_types(of)
    }

    fn return_type(&self, of: &[DataType]) -> Result<DataType> {
        self.of.return_type(of)
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let given = args.args.clone();
        let rows = args.number_rows;
        let is_null =
            |of: &ColumnarValue| matches!(of, ColumnarValue::Scalar(value) if value.is_null());
        if given.iter().any(is_null) {
            return Ok(ColumnarValue::Scalar(ScalarValue::try_from(args.return_type())?));
        }
        if self.name() == "concat" {
            strings::concat::check_sizes(&given, rows)?;
        }
        let found = match self.name() {
            // In GoogleSQL, `LEAST` and `GREATEST` return NaN if an argument is NaN. DataFusion
            // treats a NaN as the least value only if its sign bit is set, so set the bit and clear
            // it afterwards.
            "least" => {
                let signed = args.args.into_iter().map(nans::with_sign);
                let args = ScalarFunctionArgs { args: signed.collect::<Result<_>>()?, ..args };
                nans::without_sign(self.of.inner().invoke_with_args(args)?)?
            }
            _ => self.of.inner().invoke_with_args(args)?,
        };
        let nulls = given.iter().filter_map(|of| match of {
            ColumnarValue::Array(array) => array.logical_nulls(),
            ColumnarValue::Scalar(_) => None,
        });
        let all = nulls.fold(None, |all, one| NullBuffer::union(all.as_ref(), Some(&one)));
        let Some(valid) = all else { return Ok(found) };
        let is_missing = BooleanArray::new(!valid.inner(), None);
        Ok(ColumnarValue::Array(nullif(&found.into_array(rows)?, &is_missing)?))
    }
}

static PART: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| {
    let text = DataType::Utf8;
    let int = DataType::Int64;
    let forms = vec![
        TypeSignature::Exact(vec![text.clone(), int.clone()]),
        TypeSignature::Exact(vec![text, int.clone(), int]),
    ];
    let signature = Signature::one_of(forms, Volatility::Immutable);
    Arc::new(ScalarUDF::new_from_impl(Part { signature }))
});

/// `SUBSTR(text, position [, length])`, in characters.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Part {
    signature: Signature,
}

impl ScalarUDFImpl for Part {
    fn name(&self) -> &str {
        SUBSTR
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Utf8)
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let is_scalar = args.args.iter().all(|of| matches!(of, ColumnarValue::Scalar(_)));
        let rows = if is_scalar { 1 } else { args.number_rows };
        let arrays: Vec<_> = args.args.iter().map(|of| of.to_array(rows)).collect::<Result<_>>()?;
        let [text, position, length @ ..] = &arrays[..] else {
            return Err(DataFusionError::Internal("two arguments at least were planned".into()));
        };
        let text = text.as_string::<i32>();
        let position = position.as_primitive::<Int64Type>();
        let length = length.first().map(|length| length.as_primitive::<Int64Type>());
        let part = |row: usize| {
            let is_null = text.is_null(row)
                || position.is_null(row)
                || length.is_some_and(|length| length.is_null(row));
            let length = length.map(|length| length.value(row));
            if is_null {
                Ok(None)
            } else {
                part(text.value(row), position.value(row), length).map(Some)
            }
        };
        let parts: StringArray = (0..rows).map(part).collect::<Result<_>>()?;
        Ok(if is_scalar {
            ColumnarValue::Scalar(ScalarValue::try_from_array(&parts, 0)?)
        } else {
            ColumnarValue::Array(Arc::new(parts))
        })
    }
}

/// Returns a substring. A negative position counts from the end. A position before the start is
/// treated as the first character.
fn part(text: &str, position: i64, length: Option<i64>) -> Result<String> {
    let of = [Value::from(text), position.into(), length.unwrap_or(i64::MAX).into()];
    match by_value::compute(&scalar::functions::strings::SUBSTR, &of).map_err(by_value::external)? {
        Value::String(part) => Ok(part),
        _ => Err(by_value::external(forms::unchecked())),
    }
}
