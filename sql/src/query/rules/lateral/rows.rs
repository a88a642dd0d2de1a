//! Joins the rows of an outer query with each part of a subquery.

use super::{Names, Outer, has_subquery, no_join};
use crate::query::functions::lists::positions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema, NullEquality, NullHandling, UnnestOptions};
use datafusion::error::Result;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::utils::split_conjunction_owned;
use datafusion::logical_expr::{
    Aggregate, Distinct, Expr, ExprFunctionExt, FetchType, Join, JoinType, Limit, LogicalPlan,
    LogicalPlanBuilder, SkipType, SortExpr, Unnest, Window, lit, when,
};

/// The rows of the outer query, joined with the rows from one part of the subquery.
pub(super) struct Rows {
    pub(super) plan: LogicalPlan,
    /// The mark column. It is true if the row belongs to this part of the subquery, and otherwise
    /// false or NULL.
    pub(super) mark: Column,
    /// The column that numbers the subquery's rows within each outer row. `None` if this part of
    /// the subquery is not sorted.
    rank: Option<Column>,
    /// Whether there is exactly one row for each row of the outer query.
    pub(super) is_single: bool,
}

impl Names {
    /// Joins the outer query with a part of the subquery.
    pub(super) fn attach(&mut self, outer: &Outer, part: &LogicalPlan) -> Result<Rows> {
        if !outer.is_used_by(part)? {
            return self.join(outer, part, lit(true));
        }
        match part {
            LogicalPlan::Filter(filter) => {
                if outer.is_used_by(&filter.input)? {
                    let condition = outer.local(&filter.predicate)?;
                    let rows = self.attach(outer, &filter.input)?;
                    return self.restrict(outer, rows, filter.input.schema(), condition);
                }
                let mut own = Vec::new();
                let mut joint = Vec::new();
                let mut random = Vec::new();
                for condition in split_conjunction_owned(filter.predicate.clone()) {
                    if condition.is_volatile() {
                        // `RAND() < 0.5` is evaluated again for each row of the outer query.
                        random.push(outer.local(&condition)?);
                    } else if outer.is_named_in(&condition)? {
                        joint.push(outer.local(&condition)?);
                    } else {
                        own.push(condition);
                    }
                }
                let part = LogicalPlanBuilder::from((*filter.input).clone());
                let part = if own.is_empty() { part } else { part.filter(all(own))? };
                let rows = self.join(outer, &part.build()?, all(joint))?;
                if random.is_empty() {
                    Ok(rows)
                } else {
                    self.restrict(outer, rows, filter.input.schema(), all(random))
                }
            }
            LogicalPlan::Projection(projection) => {
                let rows = self.attach(outer, &projection.input)?;
                let mut columns = Vec::with_capacity(projection.expr.len());
                for (expr, (table, field)) in projection.expr.iter().zip(projection.schema.iter()) {
                    let value = outer.local(expr)?.unalias();
                    let value = rows.guard(value)?;
                    columns.push(value.alias_qualified(table.cloned(), field.name()));
                }
                rows.project(outer, columns)
            }
            LogicalPlan::SubqueryAlias(alias) => {
                let rows = self.attach(outer, &alias.input)?;
                let columns = alias.input.schema().columns().into_iter().zip(alias.schema.iter());
                let columns = columns.map(|(column, (table, field))| {
                    Expr::Column(column).alias_qualified(table.cloned(), field.name())
                });
                rows.project(outer, columns.collect())
            }
            LogicalPlan::Aggregate(aggregate) => self.aggregate(outer, aggregate),
            LogicalPlan::Distinct(Distinct::All(input)) => {
                let keys = input.schema().columns().into_iter().map(Expr::Column).collect();
                let aggregate = Aggregate::try_new(input.clone(), keys, Vec::new())?;
                self.aggregate(outer, &aggregate)
            }
            LogicalPlan::Sort(sort) => {
                let rows = self.attach(outer, &sort.input)?;
                let keys = sort.expr.iter().map(|key| Ok(key.with_expr(outer.local(&key.expr)?)));
                let keys = rows.guard_keys(keys.collect::<Result<Vec<_>>>()?)?;
                self.rank(outer, rows, keys)
            }
            LogicalPlan::Limit(limit) => self.limit(outer, limit),
            LogicalPlan::Window(window) => self.window(outer, window),
            LogicalPlan::Join(join) => self.join_inside(outer, join),
            LogicalPlan::Unnest(unnest) => self.unnest(outer, unnest),
            // DataFusion plans `FROM UNNEST(outer.list)` as a subquery in FROM.
            LogicalPlan::Subquery(of) => self.attach(outer, &of.subquery),
            _ => Err(no_join()),
        }
    }

    /// Joins the outer query with rows that do not depend on it.
    fn join(&mut self, outer: &Outer, part: &LogicalPlan, on: Expr) -> Result<Rows> {
        // DataFusion does not convert subqueries in a join condition.
        if has_subquery(&on) {
            return Err(no_join());
        }
        let mark = self.column("mark");
        let rows = LogicalPlanBuilder::from(outer.plan.clone());
        if let LogicalPlan::EmptyRelation(empty) = part
            && empty.produce_one_row
        {
            let columns = outer.carried().chain([on.alias(&mark.name)]);
            let plan = rows.project(columns)?.build()?;
            return Ok(Rows { plan, mark, rank: None, is_single: true });
        }
        let part = with_mark(part, &mark)?;
        let plan = rows.join_on(part, JoinType::Left, [on])?.build()?;
        Ok(Rows { plan, mark, rank: None, is_single: false })
    }

    /// Clears the marks of rows that do not meet a condition. `schema` describes the columns of
    /// this part of the subquery.
    fn restrict(
        &mut self,
        outer: &Outer,
        rows: Rows,
        schema: &DFSchema,
        condition: Expr,
    ) -> Result<Rows> {
        let mark = self.column("mark");
        let kept = when(rows.is_marked(), condition).otherwise(lit(false))?;
        let columns = schema.columns().into_iter().map(Expr::Column);
        let all = outer.carried().chain(columns).chain([kept.alias(&mark.name)]);
        let plan = LogicalPlanBuilder::from(rows.plan).project(all)?.build()?;
        Ok(Rows { plan, mark, rank: None, ..rows })
    }

    fn aggregate(&mut self, outer: &Outer, of: &Aggregate) -> Result<Rows> {
        let rows = self.attach(outer, &of.input)?;
        let is_single = of.group_expr.is_empty();
        let mark = self.column("mark");
        let mut keys = vec![Expr::Column(outer.number.clone())];
        if !is_single {
            keys.push(rows.is_marked().alias(&mark.name));
        }
        let first_key = keys.len();
        for key in &of.group_expr {
            if let Expr::GroupingSet(_) = key {
                return Err(no_join());
            }
            let own = self.column("key");
            keys.push(rows.guard(outer.local(key)?.unalias())?.alias(own.name));
        }
        let mut values: Vec<Expr> = outer.firsts().collect();
        let first_result = keys.len() + values.len();
        for value in &of.aggr_expr {
            let own = self.column("aggregate");
            let value = outer.local(value)?.unalias();
            values.push(rows.only_marked(value)?.alias(own.name));
        }
        let plan = LogicalPlanBuilder::from(rows.plan).aggregate(keys, values)?.build()?;
        let found = plan.schema().columns();
        let own = found[first_key..first_key + of.group_expr.len()].iter();
        let own = own.chain(&found[first_result..]).zip(of.schema.iter());
        let own = own.map(|(column, (table, field))| {
            Expr::Column(column.clone()).alias_qualified(table.cloned(), field.name())
        });
        let is_marked =
            if is_single { lit(true).alias(&mark.name) } else { Expr::Column(mark.clone()) };
        let all = outer.carried().chain(own).chain([is_marked]);
        let plan = LogicalPlanBuilder::from(plan).project(all)?.build()?;
        Ok(Rows { plan, mark, rank: None, is_single })
    }

    /// Numbers the marked rows separately for each row of the outer query.
    fn rank(&mut self, outer: &Outer, rows: Rows, keys: Vec<SortExpr>) -> Result<Rows> {
        let rank = self.column("rank");
        let partition = vec![Expr::Column(outer.number.clone()), rows.is_marked()];
        let number = row_number().partition_by(partition);
        // For an empty list of keys, DataFusion would choose a `RANGE` frame, which needs a key.
        let number = if keys.is_empty() { number } else { number.order_by(keys) }.build()?;
        let plan =
            LogicalPlanBuilder::from(rows.plan).window([number.alias(&rank.name)])?.build()?;
        Ok(Rows { plan, rank: Some(rank), ..rows })
    }

    fn limit(&mut self, outer: &Outer, limit: &Limit) -> Result<Rows> {
        let (SkipType::Literal(skip), FetchType::Literal(fetch)) =
            (limit.get_skip_type()?, limit.get_fetch_type()?)
        else {
            return Err(no_join());
        };
        let mut rows = self.attach(outer, &limit.input)?;
        if rows.rank.is_none() {
            rows = self.rank(outer, rows, Vec::new())?;
        }
        let rank = Expr::Column(rows.rank.clone().ok_or_else(no_join)?);
        let mut condition = rank.clone().gt(lit(skip as u64));
        if let Some(fetch) = fetch {
            condition = condition.and(rank.lt_eq(lit(skip.saturating_add(fetch) as u64)));
        }
        self.restrict(outer, rows, limit.input.schema(), condition)
    }

    fn window(&mut self, outer: &Outer, window: &Window) -> Result<Rows> {
        let rows = self.attach(outer, &window.input)?;
        let schema = window.input.schema();
        let partition = [Expr::Column(outer.number.clone()), rows.is_marked()];
        let mut functions = Vec::with_capacity(window.window_expr.len());
        let added = window.schema.iter().skip(schema.fields().len());
        for (function, (_, field)) in window.window_expr.iter().zip(added) {
            let function = outer.local(function)?.transform_down(|part| match part {
                Expr::WindowFunction(mut call) => {
                    let params = &mut call.params;
                    params.args = rows.guard_all(std::mem::take(&mut params.args))?;
                    params.order_by = rows.guard_keys(std::mem::take(&mut params.order_by))?;
                    params.partition_by =
                        rows.guard_all(std::mem::take(&mut params.partition_by))?;
                    params.partition_by.extend(partition.clone());
                    let call = Expr::WindowFunction(call);
                    Ok(Transformed::new(call, true, TreeNodeRecursion::Jump))
                }
                other => Ok(Transformed::no(other)),
            });
            functions.push(function?.data.unalias().alias(field.name()));
        }
        let plan = LogicalPlanBuilder::from(rows.plan).window(functions)?.build()?;
        Ok(Rows { plan, ..rows })
    }

    /// Handles a join inside the subquery. At most one side of the join may depend on the outer
    /// query.
    fn join_inside(&mut self, outer: &Outer, join: &Join) -> Result<Rows> {
        let equal = join.on.iter().map(|(left, right)| left.clone().eq(right.clone()));
        let filter = join.filter.iter().cloned().flat_map(split_conjunction_owned);
        let conditions: Vec<Expr> = equal.chain(filter).collect();
        let uses = (outer.is_used_by(&join.left)?, outer.is_used_by(&join.right)?);
        let (first, second) = match (join.join_type, uses) {
            (JoinType::Inner, (false, false)) => {
                let (later, own): (Vec<Expr>, Vec<Expr>) =
                    conditions.into_iter().partition(Expr::contains_outer);
                let right = (*join.right).clone();
                let rows = LogicalPlanBuilder::from((*join.left).clone());
                let rows = rows.join_on(right, JoinType::Inner, [all(own)])?.build()?;
                return self.join(outer, &rows, outer.local(&all(later))?);
            }
            (JoinType::Inner | JoinType::Left, (true, false)) => (&join.left, &join.right),
            (JoinType::Inner, (false, true)) => (&join.right, &join.left),
            _ => return Err(no_join()),
        };
        if join.null_equality != NullEquality::NullEqualsNothing {
            return Err(no_join());
        }
        let rows = self.attach(outer, first)?;
        let on = rows.is_marked().and(outer.local(&all(conditions))?);
        let mark = self.column("mark");
        let second = with_mark(second, &mark)?;
        let plan =
            LogicalPlanBuilder::from(rows.plan).join_on(second, JoinType::Left, [on])?.build()?;
        // In a left join, a row without a match keeps its mark.
        let mark = if join.join_type == JoinType::Left { rows.mark } else { mark };
        Ok(Rows { plan, mark, rank: None, is_single: false })
    }

    /// Unnests arrays. A row with an empty array is kept, but its mark is cleared unless the
    /// `UNNEST` is left-joined.
    fn unnest(&mut self, outer: &Outer, unnest: &Unnest) -> Result<Rows> {
        let rows = self.attach(outer, &unnest.input)?;
        let array = unnest.exec_columns.first().ok_or_else(no_join)?;
        let there = self.column("there");
        let columns = rows.plan.schema().columns().into_iter().map(Expr::Column);
        let added = positions(Expr::Column(array.clone())).alias(&there.name);
        let lists = unnest.exec_columns.iter().cloned().chain([there.clone()]).collect();
        let null_handling = NullHandling::PreserveAndExpandEmpty;
        let options = UnnestOptions { null_handling, ..unnest.options.clone() };
        let plan = LogicalPlanBuilder::from(rows.plan.clone())
            .project(columns.chain([added]))?
            .unnest_columns_with_options(lists, options)?
            .build()?;
        let rows = Rows { plan, rank: None, is_single: false, ..rows };
        if unnest.options.null_handling == NullHandling::PreserveAndExpandEmpty {
            return Ok(rows);
        }
        self.restrict(outer, rows, &unnest.schema, Expr::Column(there).is_not_null())
    }
}

impl Rows {
    pub(super) fn is_marked(&self) -> Expr {
        Expr::Column(self.mark.clone()).is_true()
    }

    /// Evaluates an expression for marked rows only, because it may fail for unmarked rows.
    fn guard(&self, expr: Expr) -> Result<Expr> {
        match expr {
            Expr::Column(_) | Expr::Literal(..) => Ok(expr),
            other => when(self.is_marked(), other).end(),
        }
    }

    fn guard_all(&self, of: Vec<Expr>) -> Result<Vec<Expr>> {
        of.into_iter().map(|expr| self.guard(expr)).collect()
    }

    fn guard_keys(&self, keys: Vec<SortExpr>) -> Result<Vec<SortExpr>> {
        keys.iter().map(|key| Ok(key.with_expr(self.guard(key.expr.clone())?))).collect()
    }

    /// Makes the aggregate functions in `expr` ignore unmarked rows.
    fn only_marked(&self, expr: Expr) -> Result<Expr> {
        let aggregate = |part: Expr| {
            let Expr::AggregateFunction(AggregateFunction { func, mut params }) = part else {
                return Ok(Transformed::no(part));
            };
            params.args = self.guard_all(params.args)?;
            params.order_by = self.guard_keys(params.order_by)?;
            params.filter = Some(Box::new(match params.filter {
                Some(filter) => self.is_marked().and(*filter),
                None => self.is_marked(),
            }));
            let call = Expr::AggregateFunction(AggregateFunction { func, params });
            Ok(Transformed::new(call, true, TreeNodeRecursion::Jump))
        };
        expr.transform_down(aggregate).data()
    }

    /// Replaces the subquery's columns with `columns`. Keeps the outer query's columns, the row
    /// number, the mark and the rank.
    fn project(self, outer: &Outer, columns: Vec<Expr>) -> Result<Rows> {
        let own = [&self.mark].into_iter().chain(&self.rank).cloned().map(Expr::Column);
        let all: Vec<Expr> = outer.carried().chain(columns).chain(own).collect();
        let plan = LogicalPlanBuilder::from(self.plan).project(all)?.build()?;
        Ok(Rows { plan, ..self })
    }
}

fn all(conditions: Vec<Expr>) -> Expr {
    conditions.into_iter().reduce(Expr::and).unwrap_or(lit(true))
}

/// Adds a column that is true in every row, so it is NULL only in rows that an outer join adds.
fn with_mark(part: &LogicalPlan, mark: &Column) -> Result<LogicalPlan> {
    let columns = part.schema().columns().into_iter().map(Expr::Column);
    let all = columns.chain([lit(true).alias(&mark.name)]);
    LogicalPlanBuilder::from(part.clone()).project(all)?.build()
}
