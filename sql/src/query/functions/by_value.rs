//! Functions that operate on one row of SQL values at a time.
//!
//! DataFusion calls functions with Arrow arrays. [`udf`] converts the arrays to values, and the
//! results back to an array. [`compute`] calls the body of a function, which is in the crate
//! `scalar`.

use crate::query::scan::batch::Builder;
use crate::query::scan::convert::{result_type, values};
use crate::query::structs;
use datafusion::arrow::array::ArrayRef;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::{DataFusionError, Result as EngineResult};
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use scalar::functions::check_size;
use scalar::{Call, Context, Datum};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use tables::encoding::row::CELL_BYTES_MAX;
use tables::internal::Result;
use tables::{Code, Error, ErrorKind, Type, Value, kind_name};

/// The maximum total size of a function's results for one batch of rows. An Arrow array cannot hold
/// 2 GiB of string data.
pub(crate) const BATCH_BYTES_MAX: usize = 1 << 30;

/// The approximate amount of Arrow data that is converted to values at a time. Values can take
/// several times as much memory as their Arrow form.
const STEP_BYTES: usize = 16 << 20;

/// The size of a number, or of the offset at which a string or an array begins.
pub(super) const WORD: usize = 8;

/// A function that computes one SQL value from its argument values.
pub(crate) trait Function: Send + Sync {
    /// Returns the result type. `None` stands for an argument that is always NULL.
    ///
    /// # Errors
    /// The function does not accept these arguments.
    fn result(&self, of: &[Option<Type>]) -> Result<Type>;

    /// Evaluates the function.
    ///
    /// # Errors
    /// The function has no result for these values.
    fn value(&self, of: Vec<Value>) -> Result<Value>;

    /// Whether the result is NULL whenever any argument is NULL. If so, `value` is never called
    /// with a NULL.
    fn is_strict(&self) -> bool {
        true
    }

    /// Whether a result that is larger than the arguments must fit into a column. Without this
    /// limit, nested calls could produce exponentially large values.
    fn is_limited(&self) -> bool {
        true
    }
}

/// Makes a function callable by DataFusion. The name must be unique, because functions are compared
/// by name.
pub(crate) fn udf(name: impl Into<String>, function: impl Function + 'static) -> Arc<ScalarUDF> {
    let signature = Signature::user_defined(Volatility::Immutable);
    let function = ByValue { name: name.into(), function: Box::new(function), signature };
    Arc::new(ScalarUDF::new_from_impl(function))
}

/// Calls a body whose result follows from its arguments. The caller has checked their types.
/// STRUCTs in the result have no field names.
pub(super) fn compute(function: &scalar::Function, of: &[Value]) -> Result<Value> {
    compute_as(function, of, &Type::Int64)
}

/// As [`compute`], for a body that converts to the type `result`.
pub(super) fn compute_as(
    function: &scalar::Function,
    of: &[Value],
    result: &Type,
) -> Result<Value> {
    if function.is_strict && of.iter().any(Value::is_null) {
        return Ok(Value::Null);
    }
    let types: Vec<scalar::Type> = of.iter().map(type_of).collect();
    let arguments: Vec<Datum> = of.iter().map(Datum::from).collect();
    let result = scalar::Type::from(result);
    // The dialect passes the default time zone and the statement's time as arguments.
    let context = Context::new(None, 0, 0);
    let call = Call { context: &context, arguments: &types, result: &result };
    // `ByValue` limits the size of the result.
    Ok((function.body)(&call, &arguments)?.to_value(&result))
}

/// Returns the type of a value, with the fields of its STRUCTs. A NULL counts as an INT64.
fn type_of(value: &Value) -> scalar::Type {
    match value {
        Value::Struct(of) => scalar::Type::of_stored(&Type::Struct, &of.fields),
        Value::Array(all) => {
            type_of(all.iter().find(|of| !of.is_null()).unwrap_or(&Value::Null)).array()
        }
        other => scalar::Type::from(&other.type_of().unwrap_or(Type::Int64)),
    }
}

/// Whether a function was created by [`udf`], and therefore checks its argument types.
pub(crate) fn is_by_value(function: &ScalarUDF) -> bool {
    function.inner().downcast_ref::<ByValue>().is_some()
}

/// Text that a function cannot read while the statement runs is a value, not a literal.
fn of_value(error: Error) -> Error {
    match error.code() {
        Code::InvalidLiteral => error.with_code(Code::InvalidValue),
        _ => error,
    }
}

/// The error for arguments of the wrong type or number.
pub(crate) fn misuse(name: &str, of: &[Option<Type>]) -> Error {
    let kinds: Vec<String> =
        of.iter().map(|of| of.as_ref().map_or("NULL".to_owned(), kind_name)).collect();
    Error::type_error(format!("{name} does not accept ({})", kinds.join(", ")))
        .with_object("function", name)
}

struct ByValue {
    name: String,
    function: Box<dyn Function>,
    signature: Signature,
}

impl fmt::Debug for ByValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl PartialEq for ByValue {
    fn eq(&self, other: &ByValue) -> bool {
        self.name == other.name
    }
}

impl Eq for ByValue {}

impl Hash for ByValue {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

impl ScalarUDFImpl for ByValue {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, of: &[DataType]) -> EngineResult<Vec<DataType>> {
        Ok(of.to_vec())
    }

    fn return_type(&self, of: &[DataType]) -> EngineResult<DataType> {
        let known: Vec<Option<Type>> = of.iter().map(known_type).collect();
        let found = self.function.result(&known).map_err(external)?;
        Ok(structs::type_of_result(&found, of))
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> EngineResult<ColumnarValue> {
        let is_scalar = args.args.iter().all(|of| matches!(of, ColumnarValue::Scalar(_)));
        let rows = if is_scalar { 1 } else { args.number_rows };
        let built = self.evaluate(&args.args, rows, args.return_type()).map_err(external)?;
        Ok(if is_scalar {
            ColumnarValue::Scalar(ScalarValue::try_from_array(&built, 0)?)
        } else {
            ColumnarValue::Array(built)
        })
    }
}

impl ByValue {
    fn evaluate(&self, of: &[ColumnarValue], rows: usize, expected: &DataType) -> Result<ArrayRef> {
        let mut columns = Vec::with_capacity(of.len());
        for of in of {
            columns.push(match of {
                ColumnarValue::Array(array) => Column::many(array),
                ColumnarValue::Scalar(scalar) => {
                    let array = scalar.to_array().map_err(|e| Error::internal(e.to_string()))?;
                    Column::One(values(&array)?.pop().unwrap_or(Value::Null))
                }
            });
        }
        let mut bytes = 0;
        let mut next = || -> Result<Value> {
            let row = columns.iter_mut().map(Column::next).collect::<Result<Vec<Value>>>()?;
            let is_null = self.function.is_strict() && row.iter().any(Value::is_null);
            let value = if is_null { Value::Null } else { self.value(row).map_err(of_value)? };
            bytes = self.add_size(bytes, &value)?;
            Ok(value)
        };
        if structs::has_fields(expected) {
            return structs::array((0..rows).map(|_| next()).collect::<Result<_>>()?, expected);
        }
        let mut results = Builder::new(&result_type(expected), rows);
        for _ in 0..rows {
            results.append_value(&next()?)?;
        }
        Ok(results.finish())
    }

    /// Evaluates the function for one row, and enforces [`Function::is_limited`].
    fn value(&self, row: Vec<Value>) -> Result<Value> {
        if !self.function.is_limited() {
            return self.function.value(row);
        }
        let given: usize = row.iter().map(size).sum();
        let value = self.function.value(row)?;
        let bytes = size(&value);
        if bytes > given.max(CELL_BYTES_MAX) {
            check_size(&self.shown_name(), bytes - WORD)?;
        }
        Ok(value)
    }

    /// Returns the name to use in error messages. A name with `$` is internal, so it is not shown.
    fn shown_name(&self) -> String {
        let name = self.name.strip_prefix("$bytes_").unwrap_or(&self.name);
        if name.starts_with('$') { "a function".to_owned() } else { name.to_uppercase() }
    }

    /// Adds a result's size to the running total.
    ///
    /// # Errors
    /// `Limit` if the sum exceeds [`BATCH_BYTES_MAX`].
    fn add_size(&self, previous: usize, value: &Value) -> Result<usize> {
        let bytes = previous.saturating_add(size(value));
        if bytes <= BATCH_BYTES_MAX {
            return Ok(bytes);
        }
        let name = self.shown_name();
        let error = format!("the results of {name} for one batch of rows are larger than 1 GiB");
        Err(Error::new(ErrorKind::Limit, error)
            .with_hint("compute shorter values, or select fewer rows"))
    }
}

/// Returns the approximate size of a value in an Arrow array, in bytes.
pub(crate) fn size(of: &Value) -> usize {
    match of {
        Value::Bool(_) | Value::Date(_) | Value::Float32(_) => WORD / 2,
        Value::Null | Value::Int64(_) | Value::Float64(_) | Value::Timestamp(_) => WORD,
        Value::Numeric(_) | Value::Uuid(_) => WORD * 2,
        Value::String(text) | Value::Json(text) => WORD + text.len(),
        Value::Bytes(bytes) => WORD + bytes.len(),
        Value::Array(elements) => WORD + elements.iter().map(size).sum::<usize>(),
        Value::Struct(of) => of.values.iter().map(size).sum(),
    }
}

/// The values of an argument.
enum Column {
    One(Value),
    Many {
        /// The rows that have not been converted to values yet.
        rest: ArrayRef,
        /// The number of rows to convert at a time.
        step: usize,
        ready: std::vec::IntoIter<Value>,
    },
}

impl Column {
    fn many(array: &ArrayRef) -> Column {
        let step = array.len().div_ceil(array.get_array_memory_size() / STEP_BYTES + 1);
        Column::Many { rest: array.clone(), step, ready: Vec::new().into_iter() }
    }

    fn next(&mut self) -> Result<Value> {
        match self {
            Column::One(value) => Ok(value.clone()),
            Column::Many { rest, step, ready } => {
                if ready.as_slice().is_empty() {
                    let rows = rest.len().min(*step);
                    *ready = values(&rest.slice(0, rows))?.into_iter();
                    *rest = rest.slice(rows, rest.len() - rows);
                }
                Ok(ready.next().unwrap_or(Value::Null))
            }
        }
    }
}

/// Returns an expression's type, or `None` if the expression is always NULL.
pub(crate) fn known_type(data_type: &DataType) -> Option<Type> {
    (*data_type != DataType::Null).then(|| result_type(data_type))
}

/// Wraps one of this crate's errors so that it can pass through DataFusion.
pub(crate) fn external(error: impl Into<Error>) -> DataFusionError {
    DataFusionError::External(Box::new(error.into()))
}

/// Converts a value to a literal with the Arrow type that corresponds to `data_type`.
///
/// # Errors
/// `Internal` if the value has another type.
pub(crate) fn literal(value: &Value, data_type: &Type) -> Result<ScalarValue> {
    let mut built = Builder::new(data_type, 1);
    built.append_value(value)?;
    ScalarValue::try_from_array(&built.finish(), 0).map_err(|e| Error::internal(e.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Same;

    impl Function for Same {
        fn result(&self, _: &[Option<Type>]) -> Result<Type> {
            Ok(Type::String(None))
        }

        fn value(&self, mut of: Vec<Value>) -> Result<Value> {
            Ok(of.swap_remove(0))
        }
    }

    #[test]
    fn the_results_for_a_batch_have_a_limit() {
        let signature = Signature::user_defined(Volatility::Immutable);
        let same = ByValue { name: "same".into(), function: Box::new(Same), signature };
        let dates = Value::Array(vec![Value::Date(0); 100]);
        for (value, size) in [(Value::from("four"), 12), (dates, 408)] {
            let most = BATCH_BYTES_MAX - size;
            assert_eq!(same.add_size(most, &value).ok(), Some(BATCH_BYTES_MAX));
            let error = same.add_size(most + 1, &value).expect_err("too large");
            assert_eq!(error.kind(), ErrorKind::Limit);
            assert!(error.message().starts_with("the results of SAME"), "{}", error.message());
        }
    }
}
