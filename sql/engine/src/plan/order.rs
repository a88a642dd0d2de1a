//! Plans sorts, limits and groups, which all gain from rows that arrive in order (O15 to O17).

use super::condition::{Condition, split};
use super::estimate::{Estimate, Goal, SHORT_RANGE_ROWS};
use super::node::{Accumulation, Grouping, Node, Operator, Sort, Sorted};
use super::{Planner, Rule};
use crate::plants;
use crate::tree::{AggregateCall, Col, Expr, ExprKind, Rel, SortKey};
use proto::plant::has_fault;
use scalar::Type;
use scalar::aggregates::{MAX, MIN};
use std::sync::Arc;
use tables::Result;

/// The number of rows that a limit is taken for if its class is unknown.
const PAGE_ROWS: f64 = 20.0;
/// The number of `MIN` and `MAX` calls that may each get their own read.
const EXTREMES_MAX: usize = 4;

impl Planner {
    /// Plans `ORDER BY`, `LIMIT` and `OFFSET`.
    pub(super) fn order(
        &mut self,
        input: &Rel,
        keys: &[SortKey],
        [offset, limit]: [Option<&Expr>; 2],
        conditions: Vec<Condition>,
    ) -> Result<Arc<Node>> {
        if offset.is_none() && limit.is_none() {
            // A volatile condition stays in its place, and sees the rows in their order (G50).
            let (above, below): (Vec<_>, _) = conditions.into_iter().partition(|of| of.is_volatile);
            let input = self.plan(input, below, Goal { order: keys, ..Goal::ALL })?;
            let sorted = self.sort(input, keys)?;
            return self.filter(sorted, &above);
        }
        // No condition passes a limit (O3).
        let below = if has_fault(plants::WRONG_PUSHDOWN) { conditions.clone() } else { Vec::new() };
        let limited = self.first_rows(input, below, keys, offset, limit)?;
        self.filter(limited, &conditions)
    }

    /// Plans the first rows in an order.
    pub(super) fn first_rows(
        &mut self,
        input: &Rel,
        conditions: Vec<Condition>,
        keys: &[SortKey],
        offset: Option<&Expr>,
        limit: Option<&Expr>,
    ) -> Result<Arc<Node>> {
        let mut count = |expr: &Expr| self.known.count(expr).unwrap_or(PAGE_ROWS);
        let rows = limit.map(|limit| count(limit) + offset.map_or(0.0, &mut count));
        let mut goal = Goal { order: keys, limit: rows, has_fallback: false };
        if let Rel::Union { columns, inputs } = input
            && offset.is_none()
            && conditions.is_empty()
            && self.has(Rule::Order)
        {
            let rows = self.first_rows_of_each(columns, inputs, keys, limit)?;
            return self.limit(rows, goal, [offset, limit]);
        }
        if conditions.is_empty()
            && let Some(nearest) = self.nearest(input, goal, [offset, limit])?
        {
            return Ok(nearest);
        }
        goal.has_fallback = self.may_fall_back(input, &conditions, rows);
        let ordered = self.plan(input, conditions.clone(), goal)?;
        if goal.has_fallback {
            return self.with_fallback(ordered, (input, conditions), goal, [offset, limit]);
        }
        self.limit(ordered, goal, [offset, limit])
    }

    /// Sorts rows for a goal, and cuts them.
    pub(super) fn limit(
        &mut self,
        input: Arc<Node>,
        goal: Goal<'_>,
        [offset, limit]: [Option<&Expr>; 2],
    ) -> Result<Arc<Node>> {
        let input = self.sort(input, goal.order)?;
        let mut estimate = input.estimate.limited(goal);
        // Runs that may stop early share only the requests for a few rows (O13).
        let most = if self.known.statistics.has_locks { 1.0 } else { SHORT_RANGE_ROWS };
        if self.known.has_samples() && input.estimate.read > most {
            estimate.batched = 0.0;
        }
        let columns = input.columns.clone();
        let sorted = if limit == Some(&one()) {
            Sorted { is_unique: true, ..Sorted::default() }
        } else {
            input.sorted.clone()
        };
        let offset = offset.map(|offset| self.compile(offset, &[])).transpose()?;
        let limit = limit.map(|limit| self.compile(limit, &[])).transpose()?;
        Ok(self.node(Operator::Limit { input, offset, limit }, columns, sorted, estimate))
    }

    /// The first rows of a union are among the first rows of its inputs.
    fn first_rows_of_each(
        &mut self,
        columns: &[Col],
        inputs: &[(Rel, Vec<Col>)],
        keys: &[SortKey],
        limit: Option<&Expr>,
    ) -> Result<Arc<Node>> {
        let mut planned = Vec::with_capacity(inputs.len());
        for (input, counterparts) in inputs {
            let renamed = |key: &SortKey| {
                let index = columns.iter().position(|column| *column == key.column)?;
                Some(SortKey { column: counterparts[index], ..*key })
            };
            let keys: Vec<SortKey> = keys.iter().filter_map(renamed).collect();
            planned
                .push((self.first_rows(input, Vec::new(), &keys, None, limit)?, &counterparts[..]));
        }
        self.concatenate(columns, planned)
    }

    /// Sorts the rows, unless they arrive in that order.
    pub(super) fn sort(&mut self, input: Arc<Node>, keys: &[SortKey]) -> Result<Arc<Node>> {
        let presorted = if self.has(Rule::Order) { input.sorted.prefix_of(keys) } else { 0 };
        if presorted == keys.len() {
            return Ok(input);
        }
        // Rows that agree in fixed columns alone are not sorted by anything.
        let is_fixed = |key: &SortKey| input.sorted.fixed.contains(&key.column);
        let presorted = if keys[..presorted].iter().all(is_fixed) { 0 } else { presorted };
        let columns = input.columns.clone();
        let estimate = input.estimate.held(presorted == 0);
        let sorted = Sorted { keys: keys.to_vec(), ..Sorted::default() };
        let sort = Sort { keys: with_slots(keys, &input)?, input, presorted };
        Ok(self.node(Operator::Sort(sort), columns, sorted, estimate))
    }

    /// Plans `GROUP BY`. A condition on the keys alone is checked before the rows are grouped.
    pub(super) fn aggregate(
        &mut self,
        input: &Rel,
        keys: &[Col],
        calls: &[(Col, AggregateCall)],
        conditions: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let calls: Vec<_> =
            calls.iter().filter(|(result, _)| self.needed.contains(result)).collect();
        let is_result = |column: &Col| calls.iter().any(|(result, _)| result == column);
        // A group has one value for both zeros of a float, which a condition can tell apart (O3).
        let (below, above) = split(conditions, |condition| {
            !keys.is_empty()
                && !condition.columns.iter().any(is_result)
                && !tells_zeros_apart(&condition.expr)
        });
        let grouped = goal.order.iter().take_while(|key| keys.contains(&key.column));
        let mut order: Vec<SortKey> = grouped.copied().collect();
        if goal.order.is_empty() && goal.limit.is_some() {
            order.extend(keys.first().map(|key| SortKey::new(*key, false)));
        }
        let goal = if order.is_empty() { Goal::ALL } else { Goal { order: &order, ..goal } };
        let mut rows = self.plan(input, below, goal)?;
        if keys.is_empty()
            && let Some(extremes) = self.extremes(input, &calls)?
            // Together, they lock no more than one open range.
            && extremes.estimate.total + extremes.estimate.shared / (calls.len() as f64) < Goal::ALL.cost_of(&rows)
        {
            rows = extremes;
        }
        let grouped = self.group(rows, keys, &calls)?;
        self.filter(grouped, &above)
    }

    /// Builds the node that groups the rows. It streams if they arrive sorted by some of the keys.
    fn group(
        &mut self,
        input: Arc<Node>,
        keys: &[Col],
        calls: &[&(Col, AggregateCall)],
    ) -> Result<Arc<Node>> {
        let mut sorted = input.sorted.clone();
        let leading = sorted.keys.iter().take_while(|key| keys.contains(&key.column)).count();
        sorted.keys.truncate(leading);
        let is_settled = |key: &Col| {
            sorted.fixed.contains(key) || sorted.keys.iter().any(|sort_key| sort_key.column == *key)
        };
        sorted.is_unique = keys.iter().all(is_settled);
        let estimate = input.estimate.held(leading == 0);
        let values = self.known.distinct(keys.iter().copied());
        let rows =
            if sorted.is_single() { 1.0 } else { estimate.rows.min(values.unwrap_or(f64::MAX)) };
        let estimate = Estimate { rows, ..estimate };
        let accumulations = calls.iter().map(|(_, call)| self.accumulation(call, &input));
        let accumulations = accumulations.collect::<Result<Vec<_>>>()?;
        let grouping = Grouping {
            keys: keys.iter().map(|key| input.slot(*key)).collect::<Result<_>>()?,
            presorted: sorted
                .keys
                .iter()
                .map(|key| input.slot(key.column))
                .collect::<Result<_>>()?,
            calls: accumulations,
            input,
        };
        let columns = keys.iter().chain(calls.iter().map(|(result, _)| result)).copied().collect();
        Ok(self.node(Operator::Aggregate(grouping), columns, sorted, estimate))
    }

    /// Compiles an aggregate call for the rows of `input`.
    fn accumulation(&mut self, call: &AggregateCall, input: &Node) -> Result<Accumulation> {
        Ok(Accumulation {
            function: call.function,
            arguments: self.compile_all(&call.arguments, &input.columns)?,
            types: call.arguments.iter().map(|argument| argument.data_type.represented()).collect(),
            is_distinct: call.is_distinct,
            skips_null: call.skips_null,
            order: with_slots(&call.order, input)?,
            filter: call.filter.map(|column| input.slot(column)).transpose()?,
            extreme: with_slots(call.extreme.as_slice(), input)?.pop(),
            limit: call.limit.map(|column| input.slot(column)).transpose()?,
        })
    }

    /// If all calls are `MIN` or `MAX` of a column, plans the one row that decides each (O16). NaN
    /// is the least float in a key but wins both functions, so floats are left out.
    fn extremes(
        &mut self,
        input: &Rel,
        calls: &[&(Col, AggregateCall)],
    ) -> Result<Option<Arc<Node>>> {
        let extreme = |(_, call): &'_ &(Col, AggregateCall)| {
            let [argument] = &call.arguments[..] else { return None };
            let is_float = argument.data_type.is_float() && !has_fault(plants::WRONG_EXTREMES);
            let is_extreme = [&MIN, &MAX].contains(&call.function) && !is_float;
            let key = SortKey::new(argument.as_column()?, *call.function == MAX);
            (is_extreme && call.clause_columns().next().is_none()).then(|| (key, argument.clone()))
        };
        let mut is_usable = self.has(Rule::Extremes)
            && (1..=EXTREMES_MAX).contains(&calls.len())
            && !input.has_effects();
        let Some(all) = calls.iter().map(extreme).collect::<Option<Vec<_>>>() else {
            return Ok(None);
        };
        let local = input.columns();
        is_usable &= all.iter().all(|(key, _)| local.contains(&key.column));
        if !is_usable || !self.may_compare() {
            return Ok(None);
        }
        let columns: Vec<Col> = all.iter().map(|(key, _)| key.column).collect();
        let mut firsts = Vec::new();
        for (key, argument) in all {
            let is_value = vec![Condition::new(argument.is_null().negated())];
            firsts.push((
                self.first_rows(input, is_value, &[key], None, Some(&one()))?,
                &columns[..],
            ));
        }
        Ok(Some(if firsts.len() == 1 {
            firsts.remove(0).0
        } else {
            self.concatenate(&columns, firsts)?
        }))
    }
}

pub(super) fn one() -> Expr {
    Expr::literal(1, Type::Int64)
}

fn with_slots(keys: &[SortKey], input: &Node) -> Result<Vec<(usize, SortKey)>> {
    keys.iter().map(|key| Ok((input.slot(key.column)?, *key))).collect()
}

/// Whether a condition may have different results for `0.0` and `-0.0`.
pub(super) fn tells_zeros_apart(condition: &Expr) -> bool {
    condition.any(&|part| match &part.kind {
        ExprKind::Column(_) => part.data_type.is_float() || !part.data_type.has_order(),
        ExprKind::Subquery(subquery) => !subquery.outer.is_empty(),
        _ => false,
    })
}
