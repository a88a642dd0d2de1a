//! Refuses NULL in `LIMIT` and `OFFSET`. DataFusion would ignore the clause.

use crate::query::functions::by_value::external;
use datafusion::common::DFSchema;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::Result;
use datafusion::logical_expr::simplify::SimplifyContext;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::optimizer::simplify_expressions::ExprSimplifier;
use tables::{Error, ErrorKind};

/// Checks the counts in a plan and its subqueries. Must run before the optimiser, which removes
/// such a clause.
///
/// # Errors
/// `OutOfRange`.
pub(crate) fn check(plan: &LogicalPlan) -> Result<()> {
    let visited = plan.apply_with_subqueries(|node| {
        if let LogicalPlan::Limit(limit) = node {
            for (clause, count) in [("LIMIT", &limit.fetch), ("OFFSET", &limit.skip)] {
                if count.as_deref().is_some_and(is_null) {
                    let message = format!("{clause} must not be NULL");
                    return Err(external(Error::new(ErrorKind::OutOfRange, message)));
                }
            }
        }
        Ok(TreeNodeRecursion::Continue)
    });
    visited.map(|_| ())
}

/// Whether a constant is NULL. DataFusion itself refuses a count that it cannot reduce to a literal.
fn is_null(count: &Expr) -> bool {
    if let Expr::Literal(value, _) = count {
        return value.is_null();
    }
    let simplifier = ExprSimplifier::new(SimplifyContext::builder().with_current_time().build());
    let typed = simplifier.coerce(count.clone(), &DFSchema::empty());
    let value = typed.and_then(|count| simplifier.simplify(count));
    matches!(value, Ok(Expr::Literal(value, _)) if value.is_null())
}
