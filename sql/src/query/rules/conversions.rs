//! Converts operands of different types to their common type, as GoogleSQL does. Refuses operands
//! without a common type.
//!
//! DataFusion follows different rules. For `code = 5`, it would convert a STRING column `code` row
//! by row, and fail at the first string that is not a number. It would compare NUMERIC with FLOAT64
//! as decimals with a different precision, and treat a JSON document as a string. This module runs
//! before DataFusion converts operands. It leaves DataFusion only the comparisons that DataFusion
//! converts correctly: INT64 with FLOAT64, and DATE with TIMESTAMP if the default time zone is UTC.

mod calls;
mod empties;
mod literals;
mod outer;
mod positions;

use super::operands::{Known, common_type, convert};
use super::{frames, intervals, multisets, nans, nulls, zeros, zones};
use crate::query::functions::by_value::external;
use crate::query::functions::zones::is_zoned;
use crate::query::functions::{adapted, expressions, operators};
use crate::query::scan::convert::result_type;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{Column, DFSchema, JoinConstraint, NullEquality};
use datafusion::error::Result;
use datafusion::functions::string;
use datafusion::logical_expr::expr::{
    AggregateFunction, Between, InList, InSubquery, Like, ScalarFunction, WindowFunction,
};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{
    BinaryExpr, Case, Distinct, Expr, LogicalPlan, LogicalPlanBuilder, Operator, Subquery, Union,
    WindowFunctionDefinition,
};
use scalar::Zone;
use std::slice::from_ref;
use std::sync::Arc;
use tables::{Error, Type, kind_name};

/// Converts the operands of every expression in a plan. `zone` is the database's default time zone,
/// or `None` for UTC.
///
/// # Errors
/// `Type` if an operator or function does not accept its operands.
pub(crate) fn of_plan(plan: LogicalPlan, zone: Option<&Zone>) -> Result<LogicalPlan> {
    of_query(plan, zone, &mut false)
}

/// Converts a query's nodes from the bottom up, and each node's subqueries after its inputs.
/// `changed` says whether any node has changed so far.
fn of_query(plan: LogicalPlan, zone: Option<&Zone>, changed: &mut bool) -> Result<LogicalPlan> {
    let of_node = |node: LogicalPlan| {
        let schema = merge_schema(&node.inputs());
        let of_subquery = |subquery: LogicalPlan| {
            let subquery = if *changed { outer::retyped(subquery, &schema)? } else { subquery };
            of_query(subquery, zone, changed).map(Transformed::yes)
        };
        let node = node.map_subqueries(of_subquery)?.data;
        let names = NamePreserver::new(&node);
        let node = node.map_expressions(|expr| {
            let name = names.save(&expr);
            Ok(of_expr(expr, &schema, zone)?.update_data(|expr| name.restore(expr)))
        })?;
        let node = node.transform_data(|node| unite(node, zone))?;
        let node = node.transform_data(|node| join(node, zone))?;
        check_order(&node.data)?;
        let node = node.transform_data(|node| Ok(sort(node)))?;
        *changed |= node.transformed;
        // Changed expressions can change the column types of this node and of the nodes above.
        if *changed { node.map_data(LogicalPlan::recompute_schema) } else { Ok(node) }
    };
    plan.transform_up(of_node).data()
}

/// Converts the operands in an expression over the columns of a schema.
///
/// # Errors
/// As [`of_plan`].
pub(crate) fn of_expr(
    expr: Expr,
    schema: &DFSchema,
    zone: Option<&Zone>,
) -> Result<Transformed<Expr>> {
    let operands = Operands { schema, zone };
    intervals::check_elements(&expr, schema)?;
    expr.transform_up(|of| intervals::prepare(of, schema)?.transform_data(|e| operands.convert(e)))
}

/// Converts the corresponding columns of all `UNION` inputs to the same type.
fn unite(node: LogicalPlan, zone: Option<&Zone>) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Union(Union { inputs, schema }) = node else {
        return Ok(Transformed::no(node));
    };
    let inputs = positions::typed(empties::typed(&inputs)?, zone)?;
    let mut expected = Vec::with_capacity(schema.fields().len());
    for index in 0..schema.fields().len() {
        let column =
            |input: &Arc<LogicalPlan>| Known::of_type(input.schema().field(index).data_type());
        let columns: Vec<Known> = inputs.iter().map(column).collect();
        let literals: Vec<Known> = inputs.iter().map(|input| known_column(input, index)).collect();
        // On failure, report the error for the plain column types, because that error lists the
        // types in input order.
        let common = common_type(&literals).or_else(|_| common_type(&columns));
        expected.push(common.map_err(|(one, other)| {
            let one = kind_name(&one);
            let other = kind_name(&other);
            refusal(format!("column {} of a set operation is {one} and {other}", index + 1))
        })?);
    }
    let unite = |input: Arc<LogicalPlan>| {
        let mut columns = Vec::with_capacity(expected.len());
        let mut is_same = true;
        for (index, expected) in expected.iter().enumerate() {
            let (relation, field) = input.schema().qualified_field(index);
            let known = known_column(&input, index);
            let column = Expr::Column(Column::from((relation, field)));
            columns.push(match (known.own_type(), expected) {
                (Some(own), Some(expected)) if !own.same_kind(expected) => {
                    is_same = false;
                    let name = field.name().clone();
                    let column = convert(column, &known, expected, zone)?;
                    column.alias_qualified(relation.cloned(), name)
                }
                _ => column,
            });
        }
        if is_same {
            Ok(input)
        } else {
            LogicalPlanBuilder::from(input).project(columns)?.build().map(Arc::new)
        }
    };
    let inputs = inputs.into_iter().map(unite).collect::<Result<Vec<_>>>()?;
    let union = Union::try_new_with_loose_types(nulls::typed(inputs)?)?;
    let is_same = union.schema == schema;
    let union = LogicalPlan::Union(union);
    Ok(if is_same { Transformed::no(union) } else { Transformed::yes(union) })
}

/// Returns what is known about a query column's type. The column counts as a literal only if it is
/// a literal in the `SELECT` list.
fn known_column(query: &LogicalPlan, index: usize) -> Known {
    if let Some(side) = multisets::side_of(query)
        && index < side.schema().fields().len()
    {
        return known_column(side, index);
    }
    if let LogicalPlan::Projection(of) = query
        && let literal @ Known::Literal(..) = Known::of(&of.expr[index], of.input.schema())
    {
        return literal;
    }
    Known::of_type(query.schema().field(index).data_type())
}

/// Converts the columns that `JOIN … USING`, `INTERSECT DISTINCT` and `EXCEPT DISTINCT` compare.
/// Both inputs can have a column of the same name, so each type comes from its own input's schema.
fn join(node: LogicalPlan, zone: Option<&Zone>) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Join(mut join) = node else { return Ok(Transformed::no(node)) };
    let mut changed = literals::of_set_operation(&mut join, zone)?;
    for (left, right) in &mut join.on {
        let known = [Known::of(left, join.left.schema()), Known::of(right, join.right.schema())];
        let mut operands = [std::mem::take(left), std::mem::take(right)];
        changed |= compare(&mut operands, &known, zone)?;
        changed |= intervals::make_comparable(&mut operands[0], join.left.schema());
        changed |= intervals::make_comparable(&mut operands[1], join.right.schema());
        if join.null_equality == NullEquality::NullEqualsNothing {
            let value = std::mem::take(&mut operands[1]);
            operands[1] = nans::unreached(value, join.right.schema());
            changed |= !matches!(operands[1], Expr::Column(_));
        }
        [*left, *right] = operands;
    }
    if changed {
        // DataFusion accepts only columns as `USING` keys.
        join.join_constraint = JoinConstraint::On;
    }
    let node = LogicalPlan::Join(join);
    Ok(if changed { Transformed::yes(node) } else { Transformed::no(node) })
}

/// Makes floats sort in GoogleSQL's order.
fn sort(node: LogicalPlan) -> Transformed<LogicalPlan> {
    let LogicalPlan::Sort(mut sort) = node else { return Transformed::no(node) };
    let changed = nans::sorted(&mut sort.expr, sort.input.schema());
    let node = LogicalPlan::Sort(sort);
    if changed { Transformed::yes(node) } else { Transformed::no(node) }
}

/// Refuses to sort or group by values that cannot be ordered.
fn check_order(node: &LogicalPlan) -> Result<()> {
    match node {
        LogicalPlan::Sort(sort) => {
            sort.expr.iter().try_for_each(|by| ordered(&by.expr, sort.input.schema(), "ORDER BY"))
        }
        LogicalPlan::Aggregate(aggregate) => {
            let mut groups = aggregate.group_expr.iter();
            groups.try_for_each(|by| ordered(by, aggregate.input.schema(), "GROUP BY"))
        }
        LogicalPlan::Distinct(Distinct::All(input)) => {
            let mut columns = input.schema().columns().into_iter().map(Expr::Column);
            columns.try_for_each(|column| ordered(&column, input.schema(), "DISTINCT"))
        }
        LogicalPlan::Union(union) => intervals::check_union(union),
        _ => Ok(()),
    }
}

fn ordered(by: &Expr, schema: &DFSchema, what: &str) -> Result<()> {
    intervals::check_key(by, schema, what)?;
    match Known::of(by, schema).own_type() {
        Some(own) if !own.has_order() => {
            Err(refusal(format!("{what} does not accept {}", kind_name(own))))
        }
        _ => Ok(()),
    }
}

fn refusal(message: String) -> datafusion::error::DataFusionError {
    external(Error::type_error(message))
}

/// Whether DataFusion's conversion rules for a type differ from GoogleSQL's. This applies to
/// FLOAT32, NUMERIC, JSON, UUID, ARRAY and STRUCT: the types with a [level](Type::level) above 1.
fn is_own(of: &Type) -> bool {
    of.level() > 1
}

fn compares(op: Operator) -> bool {
    use Operator::{Eq, Gt, GtEq, IsDistinctFrom, IsNotDistinctFrom, Lt, LtEq, NotEq};
    matches!(op, Eq | NotEq | Lt | LtEq | Gt | GtEq | IsDistinctFrom | IsNotDistinctFrom)
}

/// Converts the operands of expressions over the columns of a schema.
pub(super) struct Operands<'s> {
    pub(super) schema: &'s DFSchema,
    zone: Option<&'s Zone>,
}

impl Operands<'_> {
    fn convert(&self, expr: Expr) -> Result<Transformed<Expr>> {
        let zoned = self.zone.and_then(|zone| zones::in_zone(&expr, self.schema, zone));
        let local = zones::in_local_time(zoned.as_ref().unwrap_or(&expr), self.schema);
        if let Some(zoned) = local.or(zoned) {
            return Ok(Transformed::yes(zoned));
        }
        match expr {
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => {
                self.binary(BinaryExpr { left, op, right })
            }
            Expr::Between(Between { expr, negated, low, high }) => {
                let mut operands = vec![*expr, *low, *high];
                let changed = self.compare(&mut operands)?;
                operands[2] = nans::unreached(std::mem::take(&mut operands[2]), self.schema);
                let [expr, low, high] = boxes(operands);
                Ok(done(Expr::Between(Between { expr, negated, low, high }), changed))
            }
            Expr::InList(InList { expr, list, negated }) => {
                let mut operands = vec![*expr];
                operands.extend(list);
                let mut changed = self.compare(&mut operands)?;
                changed |= zeros::in_list(&mut operands, self.schema);
                changed |= nans::in_list(&mut operands, self.schema);
                let expr = Box::new(operands.remove(0));
                Ok(done(Expr::InList(InList { expr, list: operands, negated }), changed))
            }
            Expr::InSubquery(of) => self.in_subquery(of),
            Expr::Case(case) => self.case(case),
            Expr::Like(Like {
                expr,
                pattern,
                negated,
                escape_char: None,
                case_insensitive: false,
            }) if self.are_bytes(from_ref(&*expr)) || self.are_bytes(from_ref(&*pattern)) => {
                let mut operands = vec![*expr, *pattern];
                self.compare(&mut operands)?;
                Ok(Transformed::yes(operators::like(operands, negated)))
            }
            Expr::Like(Like { expr, pattern, .. })
            | Expr::SimilarTo(Like { expr, pattern, .. })
                if self.has_own(&expr) || self.has_own(&pattern) =>
            {
                Err(refusal(format!("LIKE does not accept {}", self.names(&[*expr, *pattern]))))
            }
            Expr::Cast(of) => {
                // Such a cast comes from the dialect's rewrite of a date or time function. A `CAST`
                // written in the statement is a function call by this point.
                let known = self.known(&of.expr);
                let to = result_type(of.field.data_type());
                match known.own_type() {
                    Some(own @ (Type::Json | Type::Uuid | Type::Array(_) | Type::Struct))
                        if !own.same_kind(&to) && !matches!(to, Type::String(_)) =>
                    {
                        let own = kind_name(own);
                        let to = kind_name(&to);
                        Err(refusal(format!("{own} cannot be converted to {to}")))
                    }
                    _ => Ok(Transformed::no(Expr::Cast(of))),
                }
            }
            Expr::ScalarFunction(call) => self.function(call),
            Expr::AggregateFunction(AggregateFunction { mut func, mut params }) => {
                if params.distinct {
                    self.all_ordered(&params.args, "DISTINCT")?;
                }
                let mut changed = self.aggregate(&mut func, &mut params.args)?;
                if params.distinct && params.order_by.is_empty() {
                    changed |= zeros::unsign(&mut params.args, self.schema);
                } else if params.distinct {
                    changed |= nans::sorted_distinct(&mut params, self.schema);
                } else {
                    changed |= nans::sorted(&mut params.order_by, self.schema);
                }
                let call = AggregateFunction { func, params };
                Ok(done(Expr::AggregateFunction(call), changed))
            }
            Expr::WindowFunction(mut call) => {
                let WindowFunction { fun, params } = &mut *call;
                self.all_ordered(&params.partition_by, "PARTITION BY")?;
                for by in &params.order_by {
                    ordered(&by.expr, self.schema, "ORDER BY")?;
                }
                let is_sorted = nans::sorted(&mut params.order_by, self.schema)
                    | zeros::unsign(&mut params.partition_by, self.schema);
                let is_framed = frames::by_groups(params, self.schema)?;
                let changed = match fun {
                    WindowFunctionDefinition::AggregateUDF(func) => {
                        self.aggregate(func, &mut params.args)?
                    }
                    WindowFunctionDefinition::WindowUDF(func) => {
                        frames::check_arguments(func.name(), &params.args)?;
                        false
                    }
                };
                Ok(done(Expr::WindowFunction(call), changed || is_sorted || is_framed))
            }
            other => Ok(Transformed::no(other)),
        }
    }

    pub(super) fn known(&self, expr: &Expr) -> Known {
        Known::of(expr, self.schema)
    }

    fn known_all(&self, operands: &[Expr]) -> Vec<Known> {
        operands.iter().map(|operand| self.known(operand)).collect()
    }

    fn has_own(&self, expr: &Expr) -> bool {
        self.known(expr).own_type().is_some_and(is_own)
    }

    /// Formats the operand types for error messages.
    fn names(&self, operands: &[Expr]) -> String {
        let known = self.known_all(operands);
        let name = |known: &Known| known.own_type().map_or_else(|| "NULL".to_owned(), kind_name);
        format!("({})", known.iter().map(name).collect::<Vec<String>>().join(", "))
    }

    fn all_ordered(&self, all: &[Expr], what: &str) -> Result<()> {
        all.iter().try_for_each(|by| ordered(by, self.schema, what))
    }

    pub(super) fn binary(&self, of: BinaryExpr) -> Result<Transformed<Expr>> {
        let BinaryExpr { left, op, right } = of;
        if compares(op)
            && let Some(fields) = self.by_fields(&left, op, &right)?
        {
            return Ok(Transformed::yes(fields));
        }
        let mut operands = vec![*left, *right];
        let changed = match op {
            _ if compares(op) => self.compare(&mut operands)?,
            Operator::Plus
            | Operator::Minus
            | Operator::Multiply
            | Operator::Divide
            | Operator::Modulo
                if operands.iter().any(|operand| self.has_own(operand)) =>
            {
                let function = expressions::operator(op);
                return self.function(ScalarFunction::new_udf(function, operands));
            }
            Operator::StringConcat => {
                let is_text = |own: &Type| matches!(own, Type::String(_) | Type::Bytes(_));
                let known = self.known_all(&operands);
                if !known.iter().filter_map(Known::own_type).all(is_text) {
                    let error = format!("|| does not accept {}", self.names(&operands));
                    let error = Error::type_error(error);
                    return Err(external(error.with_hint("convert them with CAST(… AS STRING)")));
                }
                // Unlike DataFusion's operator, `CONCAT` limits the size of its result.
                if let (Some(one), Some(other)) = (known[0].own_type(), known[1].own_type())
                    && one.same_kind(other)
                {
                    return Ok(Transformed::yes(adapted(string::concat()).call(operands)));
                }
                false
            }
            _ => false,
        };
        let [left, right] = boxes(operands);
        let of = BinaryExpr { left, op, right };
        match nans::compared(&of, self.schema) {
            Some(compared) => Ok(Transformed::yes(compared)),
            None => Ok(done(Expr::BinaryExpr(of), changed)),
        }
    }

    /// Converts operands that are compared with each other to their common type. Returns whether
    /// any operand changed.
    fn compare(&self, operands: &mut [Expr]) -> Result<bool> {
        let is_retyped = nulls::as_times(operands, self.schema);
        let known = self.known_all(operands);
        let changed = compare(operands, &known, self.zone)? || is_retyped;
        let normalise =
            |any: bool, of: &mut Expr| intervals::make_comparable(of, self.schema) || any;
        Ok(operands.iter_mut().fold(changed, normalise))
    }

    /// Converts alternative results, such as the branches of `CASE`, to their common type. Returns
    /// whether any operand changed.
    pub(super) fn combine(&self, operands: &mut [Expr], what: &str) -> Result<bool> {
        if let Some(changed) = self.unify(operands, what)? {
            return Ok(changed);
        }
        let is_retyped = nulls::as_times(operands, self.schema);
        let known = self.known_all(operands);
        let common = common_type(&known).map_err(|(one, other)| {
            let one = kind_name(&one);
            let other = kind_name(&other);
            let error = Error::type_error(format!("{what} does not accept {one} and {other}"));
            external(error.with_hint("convert one of them with CAST(… AS …)"))
        })?;
        let Some(common) = common else { return Ok(false) };
        let is_converted = |known: &Known| match known.own_type() {
            None => matches!(common, Type::Array(_)),
            Some(own) => !own.same_kind(&common),
        };
        Ok(replace(operands, &known, &common, self.zone, is_converted)? || is_retyped)
    }

    fn case(&self, case: Case) -> Result<Transformed<Expr>> {
        let Case { expr, when_then_expr, else_expr } = case;
        let (whens, thens): (Vec<_>, Vec<_>) = when_then_expr.into_iter().unzip();
        let mut results: Vec<Expr> = thens.into_iter().chain(else_expr).map(|expr| *expr).collect();
        let mut changed = self.combine(&mut results, "CASE")?;
        let has_operand = expr.is_some();
        let mut compared: Vec<Expr> = expr.into_iter().chain(whens).map(|expr| *expr).collect();
        if has_operand {
            changed |= self.compare(&mut compared)?;
            changed |= zeros::unsign(&mut compared, self.schema);
            for when in &mut compared[1..] {
                *when = nans::unreached(std::mem::take(when), self.schema);
            }
        }
        // DataFusion panics if it looks up a UUID among the `WHEN` literals.
        if has_operand && self.known(&compared[0]).own_type() == Some(&Type::Uuid) {
            let known = self.known_all(&compared);
            changed |= replace(&mut compared, &known, &Type::Bytes(None), self.zone, |_| true)?;
        }
        let expr = has_operand.then(|| Box::new(compared.remove(0)));
        let else_expr = (results.len() > compared.len()).then(|| results.pop().map(Box::new));
        let results = results.into_iter().map(Box::new);
        let when_then_expr = compared.into_iter().map(Box::new).zip(results).collect();
        let else_expr = else_expr.flatten();
        Ok(done(Expr::Case(Case { expr, when_then_expr, else_expr }), changed))
    }

    fn in_subquery(&self, of: InSubquery) -> Result<Transformed<Expr>> {
        let InSubquery { expr, subquery, negated } = of;
        let mut operands = vec![*expr, Expr::ScalarSubquery(subquery.clone())];
        if self.are_structs(&operands[0], &operands[1])? {
            let expr = Box::new(operands.swap_remove(0));
            return Ok(Transformed::no(Expr::InSubquery(InSubquery { expr, subquery, negated })));
        }
        let changed = self.compare(&mut operands)?;
        let [expr, converted] = boxes(operands);
        let subquery = match *converted {
            Expr::ScalarSubquery(subquery) => subquery,
            // The subquery's column needs a conversion, so apply the conversion inside the
            // subquery.
            other => {
                let plan = LogicalPlanBuilder::from(subquery.subquery);
                let column = Expr::Column(plan.schema().columns().swap_remove(0));
                let inside = |part: Expr| match part {
                    Expr::ScalarSubquery(_) => Ok(Transformed::yes(column.clone())),
                    part => Ok(Transformed::no(part)),
                };
                let converted = other.transform_down(inside)?.data;
                let name = column.qualified_name().1;
                let plan = Arc::new(plan.project([converted.alias(name)])?.build()?);
                Subquery { subquery: plan, ..subquery }
            }
        };
        Ok(done(Expr::InSubquery(InSubquery { expr, subquery, negated }), changed))
    }
}

fn done(expr: Expr, changed: bool) -> Transformed<Expr> {
    if changed { Transformed::yes(expr) } else { Transformed::no(expr) }
}

fn boxes<const N: usize>(operands: Vec<Expr>) -> [Box<Expr>; N] {
    let mut operands = operands.into_iter();
    std::array::from_fn(|_| Box::new(operands.next().unwrap_or_default()))
}

/// Converts operands that are compared with each other to their common type. Returns whether any
/// operand changed.
fn compare(operands: &mut [Expr], known: &[Known], zone: Option<&Zone>) -> Result<bool> {
    if let Some(own) = known.iter().filter_map(Known::own_type).find(|own| !own.has_order()) {
        return Err(refusal(format!("{} values cannot be compared", kind_name(own))));
    }
    let Some(common) = common_type(known).map_err(|pair| incomparable(operands, known, pair))?
    else {
        return Ok(false);
    };
    let is_converted = |known: &Known| match known {
        Known::Any => false,
        Known::Literal(own @ Type::String(_), _) => !own.same_kind(&common),
        Known::Literal(own, _) | Known::Typed(own) => {
            let is_zoned = zone.is_some() && is_zoned(own, &common);
            !own.same_kind(&common) && (is_own(own) || is_own(&common) || is_zoned)
        }
    };
    replace(operands, known, &common, zone, is_converted)
}

fn replace(
    operands: &mut [Expr],
    known: &[Known],
    common: &Type,
    zone: Option<&Zone>,
    is_converted: impl Fn(&Known) -> bool,
) -> Result<bool> {
    let mut changed = false;
    for (operand, known) in operands.iter_mut().zip(known) {
        if is_converted(known) {
            *operand = convert(std::mem::take(operand), known, common, zone)?;
            changed = true;
        }
    }
    Ok(changed)
}

/// The error for a comparison of these operands.
fn incomparable(
    operands: &[Expr],
    known: &[Known],
    (one, other): (Type, Type),
) -> datafusion::error::DataFusionError {
    // The error lists the types in operand order.
    let of = |expected: &Type| {
        known.iter().position(|known| known.own_type().is_some_and(|own| own.same_kind(expected)))
    };
    let (first, second) = if of(&one) <= of(&other) { (one, other) } else { (other, one) };
    // Include a column name if there is one, to help the user find the comparison.
    let column = operands.iter().find_map(|expr| match expr {
        // DataFusion names a computed column after its expression, in its own notation.
        Expr::Column(column) if !column.name.contains('(') => Some(format!(": `{}`", column.name)),
        _ => None,
    });
    let first = kind_name(&first);
    let second = kind_name(&second);
    let column = column.unwrap_or_default();
    let error = Error::type_error(format!("{first} cannot be compared with {second}{column}"));
    external(error.with_hint("convert one of them with CAST(… AS …)"))
}
