//! Replaces subqueries with a step that runs them once for each row of the outer query.
//!
//! Joins are much faster, so a query gets this step only if its subqueries cannot be converted to
//! joins. The subquery's outcome becomes a column:
//!
//! ```text
//!   Filter: EXISTS (SELECT … WHERE o.day > c.since)        Filter: $value_of($each_1)
//!     Scan: c                                        ─▶      EachRow: $each_1, from c.since
//!                                                              Scan: c
//! ```
//!
//! For each row, [`EachRow::query`] replaces the outer columns with that row's values. The result
//! is an ordinary query, which is planned like any other. Its own subqueries may need this step
//! again.

use super::conditions;
use super::structs::equal;
use super::subqueries::no_join;
use crate::query::functions::outcomes;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::tree_node::TreeNodeRecursion::{Continue, Stop};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{Column, DFSchema, DFSchemaRef, ExprSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{
    Expr, Extension, LogicalPlan, LogicalPlanBuilder, Subquery, UserDefinedLogicalNodeCore, lit,
};
use std::cmp::Ordering;
use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

/// The subqueries that [`rewrite`] replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// The subqueries that use columns of the outer query.
    Correlated,
    /// Those, and every `IN` and `EXISTS`.
    All,
}

/// How a subquery's rows become one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Hash)]
pub(crate) enum Kind {
    /// `(SELECT …)`
    Value,
    /// `EXISTS (SELECT …)`
    Exists,
    /// `x IN (SELECT …)`
    In,
}

/// A plan node that adds a subquery's outcome to each row of its input.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct EachRow {
    input: LogicalPlan,
    pub(crate) kind: Kind,
    subquery: Arc<LogicalPlan>,
    /// The input columns that the subquery uses. For `IN`, the last one holds the left operand.
    arguments: Vec<Column>,
    /// The input's columns, followed by the subquery's outcome.
    schema: DFSchemaRef,
}

/// Replaces the subqueries in `scope`.
///
/// # Errors
/// `Unsupported` if a subquery uses a column that the input of its node does not have.
pub(crate) fn rewrite(plan: LogicalPlan, scope: Scope) -> Result<Transformed<LogicalPlan>> {
    Rewriter { scope, names: 0 }.plan(conditions::rewrite(plan)?)
}

struct Rewriter {
    scope: Scope,
    /// The number of columns added so far.
    names: usize,
}

impl Rewriter {
    fn name(&mut self) -> String {
        self.names += 1;
        format!("$each_{}", self.names)
    }

    fn plan(&mut self, plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        let mut changed = false;
        plan.transform_up(|node| {
            let node = self.node(node)?.transform_data(|node| {
                node.map_subqueries(|kept| map_rows(kept, |rows| self.plan(rows)))
            })?;
            // A column may have become nullable, which changes the schemas of all nodes above.
            changed |= node.transformed;
            if changed { node.map_data(LogicalPlan::recompute_schema) } else { Ok(node) }
        })
    }

    /// Moves the subqueries out of a node's expressions, into steps below the node.
    fn node(&mut self, node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        let returns_its_input = match node {
            LogicalPlan::Projection(_) | LogicalPlan::Aggregate(_) => false,
            LogicalPlan::Filter(_) | LogicalPlan::Sort(_) | LogicalPlan::Window(_) => true,
            _ => return Ok(Transformed::no(node)),
        };
        let names = NamePreserver::new(&node);
        let names_before = self.names;
        let mut input = node.inputs()[0].clone();
        let mut expressions = Vec::new();
        for expr in node.expressions() {
            let name = names.save(&expr);
            let expr = expr.transform_up(|part| self.expr(part, &mut input)).data()?;
            expressions.push(name.restore(expr));
        }
        if self.names == names_before {
            return Ok(Transformed::no(node));
        }
        let mut rows = LogicalPlanBuilder::from(node.with_new_exprs(expressions, vec![input])?);
        if returns_its_input {
            rows = rows.project(node.schema().columns())?;
        }
        rows.build().map(Transformed::yes)
    }

    /// Replaces a subquery with a column, and adds the step that computes it to `input`.
    fn expr(&mut self, expr: Expr, input: &mut LogicalPlan) -> Result<Transformed<Expr>> {
        let (kind, of, is_negated) = match &expr {
            Expr::ScalarSubquery(of) => (Kind::Value, of, false),
            Expr::Exists(of) => (Kind::Exists, &of.subquery, of.negated),
            Expr::InSubquery(of) => (Kind::In, &of.subquery, of.negated),
            _ => return Ok(Transformed::no(expr)),
        };
        let mut arguments = outer_columns(&of.subquery, input.schema())?;
        if arguments.is_empty() && (kind == Kind::Value || self.scope == Scope::Correlated) {
            return Ok(Transformed::no(expr));
        }
        let mut rows = std::mem::take(input);
        if let Expr::InSubquery(of) = &expr {
            let name = self.name();
            let columns = rows.schema().columns();
            let left = (*of.expr).clone().alias(&name);
            let all = columns.into_iter().map(Expr::Column).chain([left]);
            rows = LogicalPlanBuilder::from(rows).project(all)?.build()?;
            arguments.push(Column::new_unqualified(name));
        }
        let name = self.name();
        let fields = match kind {
            Kind::Value => outcomes::fields(of.subquery.schema().field(0)),
            Kind::Exists | Kind::In => outcomes::fields(&Field::new("", DataType::Boolean, true)),
        };
        let schema = with_outcome(rows.schema(), Field::new_struct(&name, fields, false).into())?;
        let node = EachRow { input: rows, kind, subquery: of.subquery.clone(), arguments, schema };
        *input = LogicalPlan::Extension(Extension { node: Arc::new(node) });
        let value = outcomes::value_of(Expr::Column(Column::new_unqualified(name)));
        Ok(Transformed::yes(if is_negated { !value } else { value }))
    }
}

/// Returns the schema of `input` with one more column.
fn with_outcome(input: &DFSchema, outcome: FieldRef) -> Result<DFSchemaRef> {
    let columns = input.iter().map(|(table, field)| (table.cloned(), field.clone()));
    let columns = columns.chain([(None, outcome)]).collect();
    DFSchema::new_with_metadata(columns, input.metadata().clone()).map(Arc::new)
}

/// Returns the columns of `outer` that a subquery uses.
fn outer_columns(subquery: &LogicalPlan, outer: &DFSchema) -> Result<Vec<Column>> {
    let mut columns: Vec<Column> = Vec::new();
    map_outer(subquery.clone(), &[], &mut |field, column| {
        // The types differ if a UNION has converted the column after the subquery was planned.
        let found = outer.field_from_column(column).map(|found| found.data_type());
        if !found.is_ok_and(|found| found.equals_datatype(field.data_type())) {
            return Err(no_join());
        }
        if !columns.contains(column) {
            columns.push(column.clone());
        }
        Ok(None)
    })?;
    Ok(columns)
}

/// Returns the replacement for a reference to an outer column, or `None` to keep the reference.
type Replace<'r> = dyn FnMut(&FieldRef, &Column) -> Result<Option<Expr>> + 'r;

/// Calls `replace` for each reference that points out of the outermost subquery. `between` holds
/// the columns of the queries that enclose `plan` within that subquery. A reference means the
/// nearest query that has its column.
fn map_outer(
    plan: LogicalPlan,
    between: &[DFSchemaRef],
    replace: &mut Replace<'_>,
) -> Result<Transformed<LogicalPlan>> {
    if plan.exists(|node| Ok(is_lateral_join(node)))? {
        return Err(no_join());
    }
    plan.transform_up(|node| {
        // DataFusion wraps `FROM UNNEST(outer.list)` in a node that it cannot run.
        if let LogicalPlan::Subquery(of) = node {
            return Ok(Transformed::yes(Arc::unwrap_or_clone(of.subquery)));
        }
        let own = node.inputs().into_iter().map(|input| input.schema().clone());
        let enclosing: Vec<DFSchemaRef> = between.iter().cloned().chain(own).collect();
        let names = NamePreserver::new(&node);
        let node = node.map_expressions(|expr| {
            let name = names.save(&expr);
            let expr = expr.transform_up(|part| match &part {
                Expr::OuterReferenceColumn(field, column)
                    if !between.iter().any(|query| query.has_column(column)) =>
                {
                    Ok(replace(field, column)?.map_or(Transformed::no(part), Transformed::yes))
                }
                _ => Ok(Transformed::no(part)),
            })?;
            Ok(expr.update_data(|expr| name.restore(expr)))
        })?;
        node.transform_data(|node| {
            node.map_subqueries(|of| map_rows(of, |rows| map_outer(rows, &enclosing, replace)))
        })
    })
}

/// Whether a node joins with a `LATERAL` subquery, whose references may mean the left side.
fn is_lateral_join(node: &LogicalPlan) -> bool {
    let LogicalPlan::Join(join) = node else { return false };
    let right = match &*join.right {
        LogicalPlan::SubqueryAlias(alias) => &*alias.input,
        other => other,
    };
    matches!(right, LogicalPlan::Subquery(_))
}

/// Rewrites the plan inside a node that `map_subqueries` provides.
fn map_rows(
    node: LogicalPlan,
    rewrite: impl FnOnce(LogicalPlan) -> Result<Transformed<LogicalPlan>>,
) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Subquery(of) = node else { return Ok(Transformed::no(node)) };
    Ok(rewrite(Arc::unwrap_or_clone(of.subquery))?.update_data(|rows| {
        let outer_ref_columns = rows.all_out_ref_exprs();
        let spans = of.spans;
        LogicalPlan::Subquery(Subquery { subquery: Arc::new(rows), outer_ref_columns, spans })
    }))
}

impl EachRow {
    /// Returns the position of each argument among the input's columns.
    pub(crate) fn argument_places(&self) -> Result<Vec<usize>> {
        self.arguments.iter().map(|column| self.input.schema().index_of_column(column)).collect()
    }

    /// The column with the subquery's [outcome](outcomes).
    pub(crate) fn outcome(&self) -> &FieldRef {
        self.schema.field(self.schema.fields().len() - 1)
    }

    /// Whether the subquery can give another value for the same arguments, as `RAND()` does.
    pub(crate) fn is_volatile(&self) -> Result<bool> {
        let stop_if = |is_so| if is_so { Stop } else { Continue };
        let of_node =
            |node: &LogicalPlan| node.apply_expressions(|of| Ok(stop_if(of.is_volatile())));
        Ok(self.subquery.apply_with_subqueries(of_node)? == Stop)
    }

    /// Returns the query for one row, given that row's arguments. It has one column:
    ///
    /// | kind | rows |
    /// |---|---|
    /// | `Value` | the first two rows of the subquery |
    /// | `Exists` | TRUE, if the subquery has a row |
    /// | `In` | for each row of the subquery, whether it equals the left operand |
    pub(crate) fn query(&self, values: &[ScalarValue]) -> Result<LogicalPlan> {
        let rows = map_outer(LogicalPlan::clone(&self.subquery), &[], &mut |field, column| {
            let index = self.arguments.iter().position(|argument| argument == column);
            let metadata = (!field.metadata().is_empty()).then(|| field.metadata().into());
            Ok(index.map(|index| Expr::Literal(values[index].clone(), metadata)))
        });
        let rows = LogicalPlanBuilder::from(rows.data()?);
        let rows = match (self.kind, values.last()) {
            (Kind::In, Some(left)) => {
                let member = Expr::Column(rows.schema().columns().swap_remove(0));
                let matches = equal(&member, &lit(left.clone()), &left.data_type())?;
                rows.project([matches.alias("$matches")])?
            }
            (Kind::Exists, _) => rows.project([lit(true).alias("$exists")])?.limit(0, Some(1))?,
            _ => rows.limit(0, Some(2))?,
        };
        rows.build()
    }
}

// DataFusion requires an order, but schemas have none.
impl PartialOrd for EachRow {
    fn partial_cmp(&self, other: &EachRow) -> Option<Ordering> {
        (self == other).then_some(Ordering::Equal)
    }
}

impl UserDefinedLogicalNodeCore for EachRow {
    fn name(&self) -> &str {
        "EachRow"
    }

    fn inputs(&self) -> Vec<&LogicalPlan> {
        vec![&self.input]
    }

    fn schema(&self) -> &DFSchemaRef {
        &self.schema
    }

    fn expressions(&self) -> Vec<Expr> {
        self.arguments.iter().cloned().map(Expr::Column).collect()
    }

    fn fmt_for_explain(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EachRow: {}", self.outcome().name())
    }

    /// The expressions are bare columns, which no rule changes.
    fn with_exprs_and_inputs(&self, _: Vec<Expr>, mut inputs: Vec<LogicalPlan>) -> Result<EachRow> {
        let input = inputs.swap_remove(0);
        let schema = with_outcome(input.schema(), self.outcome().clone())?;
        Ok(EachRow { input, schema, ..self.clone() })
    }

    /// All other conditions are applied first, so that the subquery runs for fewer rows.
    fn prevent_predicate_push_down_columns(&self) -> HashSet<String> {
        HashSet::from([self.outcome().name().clone()])
    }

    fn necessary_children_exprs(&self, expected: &[usize]) -> Option<Vec<Vec<usize>>> {
        let count = self.input.schema().fields().len();
        Some(vec![expected.iter().copied().filter(|index| *index < count).collect()])
    }

    fn supports_limit_pushdown(&self) -> bool {
        true
    }
}
