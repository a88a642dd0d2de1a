//! Plans `INTERSECT ALL` and `EXCEPT ALL`.
//!
//! The dialect rewrites both as a subquery that returns the rows of both sides. Its last two
//! columns record which side each row came from. [`Multisets`] adds up these two columns for each
//! distinct row, and repeats the row. NULLs count as equal.
//!
//! | set operation | number of copies |
//! |---|---|
//! | `INTERSECT ALL` | the smaller of the two sums |
//! | `EXCEPT ALL` | the sum of the left side minus the sum of the right side |

use crate::query::functions::by_value::external;
use crate::query::scan::convert::{arrow_type, result_type};
use datafusion::arrow::array::{AsArray, BooleanArray, ListArray};
use datafusion::arrow::buffer::OffsetBuffer;
use datafusion::arrow::datatypes::{DataType, Int64Type};
use datafusion::common::{Column, NullHandling, UnnestOptions};
use datafusion::error::{DataFusionError, Result};
use datafusion::functions_aggregate::sum::sum;
use datafusion::logical_expr::planner::{
    PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning,
};
use datafusion::logical_expr::{
    ColumnarValue, Expr, LogicalPlan, LogicalPlanBuilder, ScalarFunctionArgs, ScalarUDF,
    ScalarUDFImpl, Signature, Volatility,
};
use sqlparser::ast::TableFactor;
use std::sync::Arc;
use tables::{Element, Error, Type, kind_name};

/// The names of the subqueries that this module plans.
pub(crate) const INTERSECT_ALL: &str = "$intersect_all";
pub(crate) const EXCEPT_ALL: &str = "$except_all";
/// The name that replaces `$intersect_all` or `$except_all` when the subquery is planned.
const ROWS: &str = "$rows";
/// The column that holds an array with one element for each copy of the row.
const COPIES: &str = "$copies";

/// Returns the user's query, if `plan` adds the columns `$left` and `$right` to it.
pub(super) fn side_of(plan: &LogicalPlan) -> Option<&LogicalPlan> {
    let LogicalPlan::Projection(list) = plan else { return None };
    let LogicalPlan::SubqueryAlias(side) = &*list.input else { return None };
    let has_marks = list.schema.has_column_with_unqualified_name("$right")
        && list.expr.len() == side.schema.fields().len() + 2;
    has_marks.then_some(&*side.input)
}

/// Plans the subqueries that the dialect generates for `INTERSECT ALL` and `EXCEPT ALL`.
#[derive(Debug)]
pub(crate) struct Multisets;

impl RelationPlanner for Multisets {
    fn plan_relation(
        &self,
        mut relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        let copies = match &mut relation {
            TableFactor::Derived { alias: Some(alias), .. } => {
                let copies = Copies::of(&alias.name.value);
                if copies.is_some() {
                    // Rename the subquery. Otherwise this planner would be called for it again.
                    alias.name.value = ROWS.to_owned();
                }
                copies
            }
            _ => None,
        };
        let Some(copies) = copies else {
            return Ok(RelationPlanning::Original(Box::new(relation)));
        };
        let plan = copies.repeat(context.plan(relation)?)?;
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, None))))
    }
}

/// The function that returns an array with an element for each copy of a row.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Copies {
    name: &'static str,
    signature: Signature,
}

impl Copies {
    fn of(subquery: &str) -> Option<Copies> {
        let name = [INTERSECT_ALL, EXCEPT_ALL].into_iter().find(|name| *name == subquery)?;
        let both = vec![DataType::Int64, DataType::Int64];
        Some(Copies { name, signature: Signature::exact(both, Volatility::Immutable) })
    }

    /// Repeats each distinct row as many times as the set operation returns it.
    fn repeat(self, rows: LogicalPlan) -> Result<LogicalPlan> {
        let mut columns = rows.schema().columns();
        let sides = columns.split_off(columns.len().saturating_sub(2));
        for field in rows.schema().fields().iter().take(columns.len()) {
            let own = result_type(field.data_type());
            if !own.has_order() {
                let name = self.name.trim_start_matches('$').replace('_', " ").to_uppercase();
                let error = format!("{name} does not accept {}", kind_name(&own));
                return Err(external(Error::type_error(error)));
            }
        }
        let columns: Vec<Expr> = columns.into_iter().map(Expr::Column).collect();
        let sums = sides.iter().map(|side| sum(Expr::Column(side.clone())).alias(&side.name));
        let of = sides.iter().map(|side| Expr::Column(Column::new_unqualified(&side.name)));
        let copies = ScalarUDF::new_from_impl(self).call(of.collect()).alias(COPIES);
        let options =
            UnnestOptions { null_handling: NullHandling::Drop, ..UnnestOptions::default() };
        LogicalPlanBuilder::from(rows)
            .aggregate(columns.clone(), sums)?
            .project(columns.iter().cloned().chain([copies]))?
            .unnest_columns_with_options(vec![Column::new_unqualified(COPIES)], options)?
            .project(columns)?
            .build()
    }

    fn count(&self, left: i64, right: i64) -> usize {
        let count = if self.name == INTERSECT_ALL { left.min(right) } else { left - right };
        usize::try_from(count).unwrap_or(0)
    }
}

impl ScalarUDFImpl for Copies {
    fn name(&self) -> &str {
        self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(arrow_type(&Type::Array(Element::Bool)))
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let sums = args.args.iter().map(|of| of.to_array(args.number_rows));
        let sums = sums.collect::<Result<Vec<_>>>()?;
        let ([left, right], DataType::List(element)) = (&sums[..], args.return_type()) else {
            return Err(DataFusionError::Internal("two sums were planned".into()));
        };
        let left = left.as_primitive::<Int64Type>();
        let right = right.as_primitive::<Int64Type>();
        let both = left.values().iter().zip(right.values());
        let counts: Vec<usize> = both.map(|(left, right)| self.count(*left, *right)).collect();
        let copies = BooleanArray::from(vec![true; counts.iter().sum()]);
        let lists = OffsetBuffer::from_lengths(counts);
        let lists = ListArray::try_new(element.clone(), lists, Arc::new(copies), None)?;
        Ok(ColumnarValue::Array(Arc::new(lists)))
    }
}
