//! Gives `[]` in a `UNION` the type of the array in another input. On its own, `[]` is an
//! `ARRAY<INT64>`.

use crate::query::rules::operands::ARRAY;
use datafusion::arrow::array::{ListArray, new_empty_array};
use datafusion::arrow::buffer::OffsetBuffer;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::{Column, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, lit};
use std::sync::Arc;

/// Returns the inputs of a `UNION`, with an empty array of the required type in place of each `[]`.
pub(super) fn typed(inputs: &[Arc<LogicalPlan>]) -> Result<Vec<Arc<LogicalPlan>>> {
    let mut all = Vec::with_capacity(inputs.len());
    for input in inputs {
        let mut columns = Vec::new();
        let mut changed = false;
        for (index, (relation, field)) in input.schema().iter().enumerate() {
            let mut column = Expr::Column(Column::from((relation, field)));
            if is_empty(input, index)
                && let Some(empty) = inputs.iter().find_map(|other| empty_like(other, index))
                && empty.data_type() != *field.data_type()
            {
                column = lit(empty).alias_qualified(relation.cloned(), field.name().clone());
                changed = true;
            }
            columns.push(column);
        }
        all.push(if changed {
            Arc::new(LogicalPlanBuilder::from(input.clone()).project(columns)?.build()?)
        } else {
            input.clone()
        });
    }
    Ok(all)
}

/// Returns an empty array of a column's type. Returns `None` if the column is not an array, or is
/// `[]` itself.
fn empty_like(query: &LogicalPlan, index: usize) -> Option<ScalarValue> {
    match query.schema().field(index).data_type() {
        DataType::List(element) if !is_empty(query, index) => {
            let lengths = OffsetBuffer::from_lengths([0]);
            let values = new_empty_array(element.data_type());
            let list = ListArray::new(element.clone(), lengths, values, None);
            Some(ScalarValue::List(Arc::new(list)))
        }
        _ => None,
    }
}

/// Whether a column is `[]` in each `SELECT` list of a query.
fn is_empty(query: &LogicalPlan, index: usize) -> bool {
    match query {
        LogicalPlan::Projection(list) => is_empty_literal(&list.expr[index]),
        LogicalPlan::Union(union) => union.inputs.iter().all(|input| is_empty(input, index)),
        _ => false,
    }
}

fn is_empty_literal(expr: &Expr) -> bool {
    match expr {
        Expr::Alias(alias) => is_empty_literal(&alias.expr),
        Expr::ScalarFunction(call) => call.func.name() == ARRAY && call.args.is_empty(),
        _ => false,
    }
}
