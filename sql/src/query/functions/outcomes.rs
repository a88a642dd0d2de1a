//! Carries a subquery's error as data, until an expression uses the subquery's value.
//!
//! A subquery that runs for each row also runs for rows in which `IF` or `CASE` takes another
//! branch. Its errors must not fail the query for those rows. So its result is an *outcome*: a
//! STRUCT of the value, the error's message and the error's hint.

use super::by_value::external;
use datafusion::arrow::array::{
    Array, ArrayRef, AsArray, StringArray, StructArray, new_null_array,
};
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, Fields};
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    Volatility,
};
use std::sync::Arc;
use tables::{Error, ErrorKind};

/// The only kind of error that waits. It means that a value is wrong, and not the query.
pub(crate) const DEFERRED: ErrorKind = ErrorKind::OutOfRange;

/// Returns the fields of an outcome whose value is like `value`.
pub(crate) fn fields(value: &Field) -> Fields {
    let value = value.clone().with_name("value").with_nullable(true);
    let text = |name: &str| Field::new(name, DataType::Utf8, true);
    Fields::from(vec![value, text("message"), text("hint")])
}

/// Returns an array with one outcome. A value is given as an array with one element.
pub(crate) fn pack(fields: &Fields, result: Result<ArrayRef, Error>) -> Result<ArrayRef> {
    let text = |text: Option<String>| Arc::new(StringArray::from(vec![text])) as ArrayRef;
    let columns = match result {
        Ok(value) => vec![value, text(None), text(None)],
        Err(error) => {
            let value = new_null_array(fields[0].data_type(), 1);
            vec![
                value,
                text(Some(error.message().to_owned())),
                text(error.hint().map(str::to_owned)),
            ]
        }
    };
    Ok(Arc::new(StructArray::try_new(fields.clone(), columns, None)?))
}

/// Builds the expression that returns an outcome's value, or fails with its error.
pub(crate) fn value_of(outcome: Expr) -> Expr {
    let signature = Signature::any(1, Volatility::Immutable);
    ScalarUDF::new_from_impl(ValueOf { signature }).call(vec![outcome])
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct ValueOf {
    signature: Signature,
}

fn value_field(outcome: &DataType) -> Result<FieldRef> {
    match outcome {
        DataType::Struct(fields) => Ok(fields[0].clone()),
        other => internal_err!("an outcome has the type {other}"),
    }
}

impl ScalarUDFImpl for ValueOf {
    fn name(&self) -> &str {
        "$value_of"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, of: &[DataType]) -> Result<DataType> {
        Ok(value_field(&of[0])?.data_type().clone())
    }

    fn return_field_from_args(&self, args: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        value_field(args.arg_fields[0].data_type())
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let outcomes = args.args[0].to_array(args.number_rows)?;
        let outcomes = outcomes.as_struct();
        let [messages, hints] = [1, 2].map(|index| outcomes.column(index).as_string::<i32>());
        let Some(row) = (0..outcomes.len()).find(|row| messages.is_valid(*row)) else {
            return Ok(ColumnarValue::Array(outcomes.column(0).clone()));
        };
        let hint = hints.is_valid(row).then(|| hints.value(row).to_owned());
        Err(external(
            hint.into_iter().fold(Error::new(DEFERRED, messages.value(row)), Error::with_hint),
        ))
    }
}
