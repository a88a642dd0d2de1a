//! The `SAFE.` prefix, which makes a call return NULL for each row where the function fails.
//!
//! The dialect rewrites `SAFE.DATE_ADD(d, INTERVAL 1 / n DAY)` by wrapping the whole call in
//! `$safe(…)`, and each argument that can itself fail in `$argument(…)`. Once the types are known,
//! [`protected`] replaces both markers with one function. That function gets the evaluated
//! arguments, and evaluates the rest of the call itself.

use super::by_value::external;
use crate::query::failures::from_datafusion;
use datafusion::arrow::array::{Array, ArrayRef, RecordBatch, RecordBatchOptions, new_null_array};
use datafusion::arrow::compute::concat;
use datafusion::arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::execution_props::ExecutionProps;
use datafusion::logical_expr::physical_planning_context::PhysicalPlanningContext;
use datafusion::logical_expr::simplify::SimplifyContext;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ExprSchemable, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    Volatility,
};
use datafusion::optimizer::simplify_expressions::ExprSimplifier;
use datafusion::physical_expr::{PhysicalExpr, create_physical_expr};
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use tables::ErrorKind;

/// The name of the function that wraps a `SAFE.` call.
pub(crate) const SAFE: &str = "$safe";
/// The name of the function that wraps an argument of a `SAFE.` call.
pub(crate) const ARGUMENT: &str = "$argument";

/// Looks up the marker function `$safe` or `$argument` by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let name = [SAFE, ARGUMENT].into_iter().find(|known| *known == name)?;
    let signature = Signature::any(1, Volatility::Immutable);
    Some(Arc::new(ScalarUDF::new_from_impl(Mark { name, signature })))
}

/// An identity function that marks part of an expression for [`protected`].
#[derive(Debug, PartialEq, Eq, Hash)]
struct Mark {
    name: &'static str,
    signature: Signature,
}

impl ScalarUDFImpl for Mark {
    fn name(&self) -> &str {
        self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, of: &[DataType]) -> Result<DataType> {
        Ok(of.first().cloned().unwrap_or(DataType::Null))
    }

    fn invoke_with_args(&self, mut args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        Ok(args.args.swap_remove(0))
    }
}

/// Wraps the call inside `$safe` in a function that returns NULL for the rows where the call fails.
/// The wrapper's arguments are these parts of `call`: columns, `$argument` markers, and calls that
/// take no arguments.
///
/// # Errors
/// The types do not match.
pub(crate) fn protected(call: Expr, schema: &DFSchema) -> Result<Expr> {
    let mut args = Vec::new();
    let mut fields = Vec::new();
    let call = call.transform_down(|part| {
        let argument = match part {
            Expr::ScalarFunction(mut of) if of.func.name() == ARGUMENT => of.args.swap_remove(0),
            Expr::ScalarFunction(of) if of.args.is_empty() => Expr::ScalarFunction(of),
            column @ (Expr::Column(_) | Expr::OuterReferenceColumn(..)) => column,
            other => return Ok(Transformed::no(other)),
        };
        let name = format!("${}", args.len());
        fields.push(Field::new(&name, argument.get_type(schema)?, true));
        args.push(argument);
        Ok(Transformed::yes(Expr::Column(Column::new_unqualified(name))))
    })?;
    let function = Protected::new(call.data, fields)?;
    Ok(ScalarUDF::new_from_impl(function).call(args))
}

/// A call that returns NULL for the rows where it fails.
#[derive(Debug)]
struct Protected {
    name: String,
    /// The call. Its arguments are the columns `$0`, `$1` and so on.
    call: Expr,
    /// The argument types.
    types: Vec<DataType>,
    result: DataType,
    compiled: Arc<dyn PhysicalExpr>,
    signature: Signature,
}

impl Protected {
    fn new(call: Expr, fields: Vec<Field>) -> Result<Protected> {
        let types = fields.iter().map(|field| field.data_type().clone()).collect();
        let schema = DFSchema::try_from(Schema::new(fields))?;
        let context = SimplifyContext::builder().with_schema(Arc::new(schema.clone())).build();
        let typed = ExprSimplifier::new(context).coerce(call.clone(), &schema)?;
        let compiled = create_physical_expr(
            &typed,
            &schema,
            &ExecutionProps::new(),
            &PhysicalPlanningContext::default(),
        )?;
        Ok(Protected {
            name: format!("$safe_{}", call.schema_name()),
            result: typed.get_type(&schema)?,
            call,
            types,
            compiled,
            signature: Signature::user_defined(Volatility::Immutable),
        })
    }

    /// Evaluates the call for the rows of a batch. If it fails because of a value, splits the batch
    /// in half recursively until the failing rows are found.
    fn evaluate(&self, batch: &RecordBatch, results: &mut Vec<ArrayRef>) -> Result<()> {
        let rows = batch.num_rows();
        let found = self.compiled.evaluate(batch).and_then(|found| found.into_array(rows));
        let error = match found {
            Ok(found) => {
                results.push(found);
                return Ok(());
            }
            Err(error) => from_datafusion(error, &[]),
        };
        if !matches!(error.kind(), ErrorKind::OutOfRange | ErrorKind::Type) {
            return Err(external(error));
        }
        if rows < 2 {
            results.push(new_null_array(&self.result, rows));
            return Ok(());
        }
        let half = rows / 2;
        self.evaluate(&batch.slice(0, half), results)?;
        self.evaluate(&batch.slice(half, rows - half), results)
    }
}

impl PartialEq for Protected {
    fn eq(&self, other: &Protected) -> bool {
        (&self.call, &self.types) == (&other.call, &other.types)
    }
}

impl Eq for Protected {}

impl Hash for Protected {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.call.hash(state);
    }
}

impl ScalarUDFImpl for Protected {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, _: &[DataType]) -> Result<Vec<DataType>> {
        Ok(self.types.clone())
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(self.result.clone())
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let is_scalar = args.args.iter().all(|of| matches!(of, ColumnarValue::Scalar(_)));
        let rows = if is_scalar { 1 } else { args.number_rows };
        let columns = args.args.iter().map(|of| of.to_array(rows)).collect::<Result<Vec<_>>>()?;
        let field = |column: &ArrayRef| Field::new("", column.data_type().clone(), true);
        let schema = Schema::new(columns.iter().map(field).collect::<Vec<Field>>());
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        let batch = RecordBatch::try_new_with_options(Arc::new(schema), columns, &options)?;
        let mut results = Vec::new();
        self.evaluate(&batch, &mut results)?;
        let results: Vec<&dyn Array> = results.iter().map(|part| &**part).collect();
        let all = concat(&results)?;
        Ok(if is_scalar {
            ColumnarValue::Scalar(ScalarValue::try_from_array(&all, 0)?)
        } else {
            ColumnarValue::Array(all)
        })
    }
}
