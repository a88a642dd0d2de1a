//! `PENDING_COMMIT_TIMESTAMP()`: a placeholder that is replaced with the commit timestamp (C3).
//!
//! The function returns a marker, which the row writer recognises. The marker is valid only as a
//! column's new value. A query that calls the function or reads the marker is refused.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use std::sync::{Arc, LazyLock};
use tables::internal::Result;
use tables::{Code, Error, Type, Value};

use crate::query::scan::convert::arrow_type;

/// The name of the function that returns the marker.
pub(crate) const PENDING: &str = "$pending_commit_timestamp";

/// Looks up the function [`PENDING`] by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    static FUNCTION: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| {
        let signature = Signature::nullary(Volatility::Immutable);
        Arc::new(ScalarUDF::new_from_impl(Pending { signature }))
    });
    (name == PENDING).then(|| FUNCTION.clone())
}

/// Refuses to read a pending commit timestamp. This transaction has written the value, and its
/// commit timestamp is not known yet.
///
/// # Errors
/// `Unsupported`.
pub(crate) fn refuse_to_read(value: &Value) -> Result<()> {
    if *value == Value::PENDING_COMMIT_TIMESTAMP {
        Err(Error::new(
            Code::NotAllowed,
            "the commit timestamp of this transaction cannot be read before the commit",
        ))
    } else {
        Ok(())
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Pending {
    signature: Signature,
}

impl ScalarUDFImpl for Pending {
    fn name(&self) -> &str {
        PENDING
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> datafusion::error::Result<DataType> {
        Ok(arrow_type(&Type::Timestamp))
    }

    fn invoke_with_args(&self, _: ScalarFunctionArgs) -> datafusion::error::Result<ColumnarValue> {
        let Value::Timestamp(marker) = Value::PENDING_COMMIT_TIMESTAMP else { unreachable!() };
        let marker = ScalarValue::TimestampMicrosecond(Some(marker), Some("UTC".into()));
        Ok(ColumnarValue::Scalar(marker))
    }
}
