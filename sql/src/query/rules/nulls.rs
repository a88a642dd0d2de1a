//! Gives `NULL` literals the type that their context requires.

use super::operands::Known;
use crate::query::scan::convert::arrow_type;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::{Column, DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, cast, lit};
use std::sync::Arc;
use tables::Type;

/// Casts each untyped column of the first input to the type that the column has in a later input.
/// DataFusion takes the result types of a `UNION` from its first input.
pub(super) fn typed(mut inputs: Vec<Arc<LogicalPlan>>) -> Result<Vec<Arc<LogicalPlan>>> {
    let Some(first) = inputs.first().cloned() else { return Ok(inputs) };
    let mut columns = Vec::new();
    let mut changed = false;
    for (index, (relation, field)) in first.schema().iter().enumerate() {
        let mut column = Expr::Column(Column::from((relation, field)));
        let mut types = inputs.iter().map(|input| input.schema().field(index).data_type());
        if *field.data_type() == DataType::Null
            && let Some(expected) = types.find(|own| **own != DataType::Null)
        {
            let name = field.name().clone();
            column = cast(column, expected.clone()).alias_qualified(relation.cloned(), name);
            changed = true;
        }
        columns.push(column);
    }
    if changed {
        inputs[0] = Arc::new(LogicalPlanBuilder::from(first).project(columns)?.build()?);
    }
    Ok(inputs)
}

/// Converts `CAST(NULL AS STRING)` to DATE or TIMESTAMP if another operand has that type. Returns
/// whether any operand changed.
///
/// A STRING parameter can stand for a date or a time. The gateway inlines a NULL parameter as such
/// a cast.
pub(super) fn as_times(operands: &mut [Expr], schema: &DFSchema) -> bool {
    if !operands.iter().any(is_null_string) {
        return false;
    }
    let time = |of: &Expr| match Known::of(of, schema) {
        Known::Typed(own @ (Type::Date | Type::Timestamp)) => Some(arrow_type(&own)),
        _ => None,
    };
    let Some(expected) = operands.iter().find_map(time) else { return false };
    for operand in operands.iter_mut().filter(|operand| is_null_string(operand)) {
        *operand = cast(lit(ScalarValue::Null), expected.clone());
    }
    true
}

fn is_null_string(expr: &Expr) -> bool {
    let Expr::Cast(of) = expr else { return false };
    matches!(*of.expr, Expr::Literal(ScalarValue::Null, _))
        && *of.field.data_type() == DataType::Utf8
}
