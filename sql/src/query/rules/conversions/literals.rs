//! Gives a literal in `INTERSECT DISTINCT` or `EXCEPT DISTINCT` the type of the column on the other
//! side. DataFusion plans both operations as joins.

use super::known_column;
use crate::query::rules::operands::{Known, common_type, convert};
use datafusion::common::NullEquality;
use datafusion::error::Result;
use datafusion::logical_expr::{Distinct, Join, JoinType, LogicalPlan, Projection};
use scalar::Zone;
use std::sync::Arc;

/// Converts the literals on both sides, if the join is a set operation. Returns whether it changed.
///
/// # Errors
/// A literal is not valid for the type of the other side.
pub(super) fn of_set_operation(join: &mut Join, zone: Option<&Zone>) -> Result<bool> {
    if !matches!(join.join_type, JoinType::LeftSemi | JoinType::LeftAnti)
        || join.null_equality != NullEquality::NullEqualsNull
    {
        return Ok(false);
    }
    let mut changed = false;
    if let Some(left) = converted(&join.left, &join.right, zone)? {
        (join.left, changed) = (Arc::new(left), true);
    }
    if let Some(right) = converted(&join.right, &join.left, zone)? {
        (join.right, changed) = (Arc::new(right), true);
    }
    Ok(changed)
}

/// Returns `side` with converted literals, or `None` if no literal needs a conversion.
fn converted(
    side: &LogicalPlan,
    other: &LogicalPlan,
    zone: Option<&Zone>,
) -> Result<Option<LogicalPlan>> {
    if let LogicalPlan::Distinct(Distinct::All(rows)) = side {
        let rows = converted(rows, other, zone)?;
        return Ok(rows.map(|rows| LogicalPlan::Distinct(Distinct::All(Arc::new(rows)))));
    }
    let LogicalPlan::Projection(list) = side else { return Ok(None) };
    let mut columns = list.expr.clone();
    for (index, column) in columns.iter_mut().enumerate() {
        let both = [known_column(side, index), known_column(other, index)];
        if let [known @ Known::Literal(own, _), Known::Typed(expected)] = &both
            && !own.same_kind(expected)
            && matches!(common_type(&both), Ok(Some(common)) if common.same_kind(expected))
        {
            let (relation, field) = list.schema.qualified_field(index);
            let value = convert(column.clone().unalias(), known, expected, zone)?;
            *column = value.alias_qualified(relation.cloned(), field.name().clone());
        }
    }
    if columns == list.expr {
        return Ok(None);
    }
    Ok(Some(LogicalPlan::Projection(Projection::try_new(columns, list.input.clone())?)))
}
