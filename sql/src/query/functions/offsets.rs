//! Local times in named time zones, for all years up to 9999.
//!
//! The zone tables end in 2099. Arrow's own conversions would keep the last offset of 2099 forever.

use super::by_value::external;
use datafusion::arrow::array::{AsArray, TimestampMicrosecondArray};
use datafusion::arrow::datatypes::{DataType, TimeUnit, TimestampMicrosecondType};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use scalar::functions::time::offsets::Clocks;
use std::sync::Arc;
use tables::Error;

/// Builds an expression that converts a timestamp to the local time in `zone`. The result is an
/// Arrow timestamp without a zone.
pub(crate) fn local_time(timestamp: Expr, zone: Arc<str>) -> Expr {
    let signature = Signature::any(1, Volatility::Immutable);
    ScalarUDF::new_from_impl(LocalTime { zone, signature }).call(vec![timestamp])
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct LocalTime {
    zone: Arc<str>,
    signature: Signature,
}

impl ScalarUDFImpl for LocalTime {
    fn name(&self) -> &str {
        "$local_time"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Timestamp(TimeUnit::Microsecond, None))
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let unknown = || external(Error::internal("the time zone was checked before"));
        let clocks = Clocks::find(&self.zone).ok_or_else(unknown)?;
        let is_scalar = matches!(args.args[0], ColumnarValue::Scalar(_));
        let times = args.args[0].to_array(if is_scalar { 1 } else { args.number_rows })?;
        let convert = |micros: i64| clocks.local(micros).map(|at| at.and_utc().timestamp_micros());
        let times = times.as_primitive::<TimestampMicrosecondType>();
        let shown: TimestampMicrosecondArray = times.try_unary(convert).map_err(external)?;
        Ok(if is_scalar {
            ColumnarValue::Scalar(ScalarValue::try_from_array(&shown, 0)?)
        } else {
            ColumnarValue::Array(Arc::new(shown))
        })
    }
}
