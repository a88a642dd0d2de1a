//! Plans window functions: a sort by their partition and their order, and then one pass.

use super::condition::{Condition, split};
use super::estimate::Goal;
use super::node::{Node, Operator};
use super::order::tells_zeros_apart;
use super::{Planner, Rule, ranks};
use crate::tree::{Rel, Window};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::Result;

impl Planner {
    pub(super) fn window(
        &mut self,
        input: &Rel,
        window: &Window,
        conditions: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let mut window = window.clone();
        window.calls.retain(|(result, _)| self.needed.contains(result));
        if window.calls.is_empty() {
            return self.plan(input, conditions.to_vec(), goal);
        }
        // Only a condition that removes whole partitions may pass (O3).
        let mut varying: BTreeSet<_> = input.columns();
        varying.retain(|column| !window.partition.contains(column));
        varying.extend(window.calls.iter().map(|(result, _)| *result));
        let (below, above) = split(conditions, |condition| {
            !condition.uses_any(&varying) && !tells_zeros_apart(&condition.expr)
        });
        let order = window.sort_keys();
        let goal = Goal { order: &order, ..Goal::ALL };
        let mut rows = self.plan(input, below.clone(), goal)?;
        if self.has(Rule::Ranks)
            && self.may_compare()
            && let Some(shortened) = ranks::shortened(input, &window, &above)
        {
            let fewer = self.plan(&shortened, below, goal)?;
            rows = if goal.cost_of(&fewer) < goal.cost_of(&rows) { fewer } else { rows };
        }
        let input = self.sort(rows, &order)?;
        let results = window.calls.iter().map(|(result, _)| result);
        let columns = input.columns.iter().chain(results).copied().collect();
        let sorted = input.sorted.clone();
        let estimate = input.estimate.held(window.partition.is_empty());
        let computed = self.node(Operator::Window { input, window }, columns, sorted, estimate);
        self.filter(computed, &above)
    }
}
