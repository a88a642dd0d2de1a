//! A plan that a limit should end early gets a second one, in case its rows come last (K7).
//!
//! For `WHERE state = 'open' ORDER BY id LIMIT 1`, a sample may promise an open row among each
//! hundred. If all open rows are the newest, the scan by `id` gives up, and the index on `state` is read.

use super::Planner;
use super::condition::Condition;
use super::estimate::{Estimate, Goal, KEY};
use super::node::{Grouping, Node, Operator, Sort, Sorted};
use crate::plants;
use crate::tree::{Expr, Rel};
use proto::plant::has_fault;
use proto::request::LockMode;
use std::sync::Arc;
use tables::Result;

/// The most rows that a first plan may hold back.
const HELD_ROWS_MAX: f64 = 1_024.0;
/// The second plan must cost at most this share of the first one's worst case.
const GAIN: f64 = 0.5;
/// The first plan may read this many times the rows that it expects, whatever the second costs.
const PATIENCE: f64 = 2.0;
/// With a seed of the checker, it reads fewer rows than this.
const FORCED_ROWS: usize = 64;

impl Planner {
    /// Whether the first `rows` of a relation may be computed twice.
    pub(super) fn may_fall_back(
        &self,
        input: &Rel,
        conditions: &[Condition],
        rows: Option<f64>,
    ) -> bool {
        if !self.known.has_samples()
            || rows.is_none_or(|rows| rows > HELD_ROWS_MAX)
            || !self.may_compare()
        {
            return false;
        }
        let mut locks_rows = false;
        input.each(&mut |rel| {
            locks_rows |= matches!(rel, Rel::Scan(scan) if scan.lock == LockMode::Exclusive || scan.is_for_share);
        });
        !locks_rows
            && !input.has_effects()
            && !conditions.iter().any(|condition| condition.is_volatile)
    }

    /// Limits a plan that was made for the goal, and adds one that does not rely on the limit.
    pub(super) fn with_fallback(
        &mut self,
        ordered: Arc<Node>,
        (input, conditions): (&Rel, Vec<Condition>),
        goal: Goal<'_>,
        clauses: [Option<&Expr>; 2],
    ) -> Result<Arc<Node>> {
        let worst = ordered.estimate;
        let first = self.limit(ordered, goal, clauses)?;
        let saves_little = first.estimate.total >= GAIN * worst.total && self.settings.forced == 0;
        if saves_little || !has_leading_scan(&first) || has_fault(plants::NO_FALLBACK) {
            return Ok(first);
        }
        let unordered = self.plan(input, conditions, Goal::ALL)?;
        let whole = unordered.estimate.total;
        let second = self.limit(unordered, goal, clauses)?;
        let rows = match self.draw(2 * FORCED_ROWS) {
            Some(rows) if rows < FORCED_ROWS => rows,
            Some(_) => return Ok(first),
            None if whole > GAIN * worst.total => return Ok(first),
            None if Goal::ALL.cost_of(&second) < Goal::ALL.cost_of(&first) => return Ok(second),
            None => (whole / (worst.total / worst.read).max(KEY))
                .max(PATIENCE * first.estimate.read) as usize,
        };
        let columns = Vec::from_iter(
            first.columns.iter().copied().filter(|own| second.columns.contains(own)),
        );
        let is_unique = first.sorted.is_single() && second.sorted.is_single();
        let keys = if is_unique { Vec::new() } else { goal.order.to_vec() };
        let sorted = Sorted { keys, is_unique, ..Sorted::default() };
        let estimate = Estimate { batched: 0.0, ..first.estimate.held(true) };
        let [first, second] = [first, second]
            .map(|plan| plan.slots(columns.iter().copied()).map(|slots| (plan, slots)));
        Ok(self.node(
            Operator::Fallback { plans: [first?, second?], rows },
            columns,
            sorted,
            estimate,
        ))
    }
}

/// Whether the rows of a node stream from one scan, which can get a budget.
fn has_leading_scan(node: &Node) -> bool {
    match &node.operator {
        Operator::Scan(_) => true,
        Operator::Filter { input, .. }
        | Operator::Map { input, .. }
        | Operator::LookupJoin { left: input, .. }
        | Operator::HashJoin { left: input, .. }
        | Operator::Aggregate(Grouping { input, .. })
        | Operator::Sort(Sort { input, .. })
        | Operator::Limit { input, .. } => has_leading_scan(input),
        _ => false,
    }
}
