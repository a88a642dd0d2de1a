//! Logical plans that are cached between runs of a query.
//!
//! A template is the plan before operands are converted and before it is optimised. Its parameters
//! are placeholders, and its scans have no reader (Q1). So it depends only on the text and the
//! schema (Q2). Each run binds its parameter values and its reader, and then proceeds like a query
//! with literals.
//!
//! Parameters can remain placeholders where no rewrite inspects their values: in comparisons with
//! columns, and in the outermost `LIMIT`. A query with any other parameter has no template.

use super::Params;
use super::dialect::syntax::{literal_of, parameter_of};
use super::param;
use super::rules::repeats::Written;
use super::scan::Reader;
use super::scan::provider::TableScan;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{Expr, LogicalPlan};
use language::bind::parameter_name;
use proto::KeyRange;
use sqlparser::ast::{
    self, BinaryOperator, LimitClause, Query, Select, UnaryOperator, Visit, Visitor,
};
use std::convert::Infallible;
use std::ops::{ControlFlow, Deref};
use std::sync::Arc;
use tables::catalog::Table;
use tables::{Error, Value};

/// A logical plan, behind a trait object to keep compile times short, like DataFusion's state in
/// [`Engine`](super::engine::Engine).
type Plan = Box<dyn Deref<Target = LogicalPlan> + Send + Sync>;

/// A query as DataFusion has planned it.
pub(crate) struct Template {
    pub(super) plan: Plan,
    /// The result column names as written in the query, or `None` if the query has a star.
    pub(super) names: Option<Vec<String>>,
    /// For a query with a star, the spellings of the result column names that it determines.
    pub(super) spellings: Vec<String>,
    /// The names that were replaced with `$0`, `$1` …, because two columns had the same name.
    pub(super) aliases: Vec<String>,
    /// The aliases that only resemble the name of a repeated column.
    pub(super) numbered: Written,
    /// The tables that the query refers to.
    pub(super) tables: Vec<Arc<Table>>,
}

impl Template {
    /// Returns the plan for one run. `literal` converts a parameter value to a DataFusion
    /// expression.
    ///
    /// # Errors
    /// A parameter has no value.
    pub(super) fn bind(
        &self,
        reader: &Reader,
        params: &Params,
        literal: &dyn Fn(ast::Expr) -> Result<Expr>,
    ) -> Result<LogicalPlan> {
        let external = |error: Error| DataFusionError::External(Box::new(error));
        let with_value = |expr: Expr, written: fn(&Value) -> ast::Expr| {
            let Expr::Placeholder(placeholder) = &expr else { return Ok(Transformed::no(expr)) };
            let name = parameter_name(&placeholder.id).unwrap_or_default();
            literal(written(param(&name, params).map_err(external)?)).map(Transformed::yes)
        };
        let bound = |node: LogicalPlan| match node {
            LogicalPlan::TableScan(mut scan) => {
                if let Ok(provider) = source_as_provider(&scan.source)
                    && let Some(own) = provider.downcast_ref::<TableScan>()
                {
                    scan.source = provider_as_source(Arc::new(own.with_reader(reader.clone())));
                }
                Ok(Transformed::yes(LogicalPlan::TableScan(scan)))
            }
            node if takes_values(&node) => {
                let is_count = matches!(node, LogicalPlan::Limit(_));
                let written: fn(&Value) -> ast::Expr =
                    if is_count { literal_of } else { parameter_of };
                node.map_expressions(|of| of.transform_up(|part| with_value(part, written)))
            }
            node => Ok(Transformed::no(node)),
        };
        LogicalPlan::clone(&self.plan).transform_up_with_subqueries(bound).data()
    }

    /// Returns the plan with scans that read only a range of primary keys.
    pub(super) fn within(&self, range: &KeyRange) -> Result<LogicalPlan> {
        let limited = |node: LogicalPlan| -> Result<Transformed<LogicalPlan>> {
            let LogicalPlan::TableScan(mut scan) = node else { return Ok(Transformed::no(node)) };
            if let Ok(provider) = source_as_provider(&scan.source)
                && let Some(own) = provider.downcast_ref::<TableScan>()
            {
                scan.source = provider_as_source(Arc::new(own.within(range.clone())));
            }
            Ok(Transformed::yes(LogicalPlan::TableScan(scan)))
        };
        LogicalPlan::clone(&self.plan).transform_up_with_subqueries(limited).data()
    }

    /// Whether the plan has exactly `expected` placeholders, and [`bind`](Self::bind) can replace all
    /// of them.
    pub(super) fn has_placeholders(&self, expected: usize) -> bool {
        let mut found = 0;
        let mut is_elsewhere = false;
        let counted = self.plan.apply_with_subqueries(|node| {
            node.apply_expressions(|expr| {
                expr.apply(|part| {
                    if matches!(part, Expr::Placeholder(_)) {
                        found += 1;
                        is_elsewhere |= !takes_values(node);
                    }
                    Ok(TreeNodeRecursion::Continue)
                })
            })
        });
        counted.is_ok() && found == expected && !is_elsewhere
    }
}

/// Whether a node's placeholders can be replaced with values without changing its output columns.
fn takes_values(node: &LogicalPlan) -> bool {
    matches!(node, LogicalPlan::Filter(_) | LogicalPlan::Limit(_))
}

/// Whether a template can take these values. Arrays and structs change how comparisons are planned.
pub(super) fn accepts(params: &Params) -> bool {
    !params.values().any(|value| matches!(value, Value::Array(_) | Value::Struct(_)))
}

/// Returns the number of parameter occurrences in `query`, or `None` if any of them cannot remain a
/// placeholder.
pub(super) fn placeholders(query: &Query) -> Option<usize> {
    let mut count = Count { all: 0, kept: 0 };
    if let Some(LimitClause::LimitOffset { limit, offset, .. }) = &query.limit_clause {
        let rows = limit.iter().chain(offset.iter().map(|offset| &offset.value));
        count.kept = rows.filter(|rows| is_parameter(rows)).count();
    }
    let ControlFlow::Continue(()) = query.visit(&mut count);
    (count.kept == count.all).then_some(count.all)
}

/// Counts all placeholders, and separately the placeholders that a `WHERE` compares with a column.
struct Count {
    all: usize,
    kept: usize,
}

impl Visitor for Count {
    type Break = Infallible;

    fn pre_visit_value(&mut self, value: &ast::ValueWithSpan) -> ControlFlow<Infallible> {
        self.all += usize::from(matches!(value.value, ast::Value::Placeholder(_)));
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &Select) -> ControlFlow<Infallible> {
        use BinaryOperator::{And, Eq, Gt, GtEq, Lt, LtEq, NotEq, Or};
        let mut open: Vec<&ast::Expr> = select.selection.iter().collect();
        while let Some(expr) = open.pop() {
            match expr {
                ast::Expr::Nested(expr) | ast::Expr::UnaryOp { op: UnaryOperator::Not, expr } => {
                    open.push(expr);
                }
                ast::Expr::BinaryOp { left, op: And | Or, right } => {
                    open.extend([&**left, &**right]);
                }
                ast::Expr::BinaryOp { left, op: Eq | NotEq | Lt | LtEq | Gt | GtEq, right } => {
                    self.kept += compared(left, right) + compared(right, left);
                }
                ast::Expr::Between { expr, low, high, .. } => {
                    self.kept += compared(expr, low) + compared(expr, high);
                }
                _ => {}
            }
        }
        ControlFlow::Continue(())
    }
}

/// Returns 1 if `column` is a column and `value` is a parameter, and otherwise 0.
fn compared(column: &ast::Expr, value: &ast::Expr) -> usize {
    let is_column = matches!(column, ast::Expr::Identifier(_) | ast::Expr::CompoundIdentifier(_));
    usize::from(is_column && is_parameter(value))
}

fn is_parameter(expr: &ast::Expr) -> bool {
    let ast::Expr::Value(value) = expr else { return false };
    matches!(&value.value, ast::Value::Placeholder(name) if parameter_name(name).is_some())
}

#[cfg(test)]
mod tests {
    use crate::query::engine::Engine;
    use crate::query::parsed::Parsed;
    use std::sync::Arc;
    use tables::catalog::Catalog;

    #[test]
    fn plans_are_kept_if_their_parameters_can_stay_placeholders() {
        let engine = Engine::new(None).expect("an engine");
        let catalog = Catalog::default();
        for (rest, is_kept) in [
            ("", true),
            ("WHERE a = @x OR NOT (@y < t.a) LIMIT @n OFFSET @m", true),
            ("WHERE a BETWEEN @x AND @y", true),
            ("WHERE EXISTS (SELECT 1 FROM (SELECT 2 AS b) WHERE b > @x)", true),
            ("WHERE a = @x + 1", false),
            ("WHERE a IN UNNEST(@x)", false),
            ("WHERE a = @x ORDER BY a * @x", false),
            ("WHERE a = $1", false),
            ("WHERE unknown = @x", false),
        ] {
            let sql = format!("SELECT a FROM (SELECT 1 AS a) AS t {rest}");
            let parsed = Parsed::new(&sql).expect(&sql);
            let [first, second] = [(); 2].map(|()| parsed.template(&engine, &catalog));
            let is_same = first.zip(second).is_some_and(|(one, other)| Arc::ptr_eq(&one, &other));
            assert_eq!(is_same, is_kept, "{sql}");
        }
    }
}
