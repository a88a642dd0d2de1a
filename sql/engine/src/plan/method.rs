//! Chooses the method of one join (O10).
//!
//! A join looks the rows of its right side up if the left row supplies a key for them. Otherwise it
//! hashes the right side. Both methods keep the order of the left rows. With statistics the cheaper
//! method wins, and an inner join may also hash its left side.

use super::condition::{Condition, split};
use super::estimate::{Estimate, Goal, RUN};
use super::join::{Input, cheapest};
use super::node::{Dependent, Hashed, Node, Operator, Sorted};
use super::{Planner, Rule};
use crate::plant::{Fault, planted};
use crate::tree::{Col, Expr, JoinKind, JoinMethod};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::internal::Result;

/// Without statistics, a lookup that reads more rows than this is worse than a hash table with keys.
const LOOKUP_ROWS_MAX: f64 = 10_000.0;

impl Planner {
    /// Joins a relation to a plan, by the better method.
    pub(super) fn attach(
        &mut self,
        kind: JoinKind,
        left: Arc<Node>,
        right: &Input<'_>,
        on: &[Condition],
        method: Option<JoinMethod>,
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let is_lateral = right.outer.iter().any(|column| left.columns.contains(column));
        let can_repeat = kind != JoinKind::Full && !right.is_volatile();
        if is_lateral || can_repeat && method == Some(JoinMethod::Lookup) {
            let was_repeated = std::mem::replace(&mut self.is_repeated, true);
            let planned = self.for_each_row(&left, right, on, goal);
            self.is_repeated = was_repeated;
            return self.lookup_join(kind, left, planned?, right, on, None);
        }
        if !can_repeat || method == Some(JoinMethod::Hash) || !self.has(Rule::Lookup) {
            return self.hash_join(kind, left, right, on);
        }
        let lookup = self.for_each_row(&left, right, on, goal)?;
        let expected = lookup.estimate;
        let repeats_whole_scan = expected.whole_scans > 0 && !left.sorted.is_single();
        if !expected.is_keyed || repeats_whole_scan {
            return self.hash_join(kind, left, right, on);
        }
        if self.is_informed() {
            let hashed = self.hash_join(kind, left.clone(), right, on)?;
            let looked_up =
                self.lookup_join(kind, left, lookup, right, on, Some(hashed.estimate.rows))?;
            return cheapest(vec![looked_up, hashed], |plan| goal.rank_of(plan));
        }
        if !lookup.sorted.is_single() && !left.sorted.is_single() {
            // The key from the left row may narrow the scan no more than the constants do.
            let hashed = self.hash_join(kind, left.clone(), right, on)?;
            if let Operator::HashJoin { right: table, .. } = &hashed.operator
                && (expected.total * 2.0 > table.input.estimate.total
                    || expected.read > LOOKUP_ROWS_MAX && !table.keys.is_empty())
            {
                return Ok(hashed);
            }
        }
        self.lookup_join(kind, left, lookup, right, on, None)
    }

    /// Plans the right side for one left row. If that is the only one, the goal is now its own.
    fn for_each_row(
        &mut self,
        left: &Node,
        right: &Input<'_>,
        on: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        if !left.sorted.is_single() {
            return self.plan(right.rel, on.to_vec(), Goal::ALL);
        }
        let open = goal.order.iter().filter(|key| !left.columns.contains(&key.column));
        let order: Vec<_> = open.copied().collect();
        self.plan(right.rel, on.to_vec(), Goal { order: &order, ..goal })
    }

    /// `rows` is the size of the result, if another plan has estimated it.
    fn lookup_join(
        &mut self,
        kind: JoinKind,
        left: Arc<Node>,
        node: Arc<Node>,
        right: &Input<'_>,
        on: &[Condition],
        rows: Option<f64>,
    ) -> Result<Arc<Node>> {
        let used = on.iter().flat_map(|condition| &*condition.columns).chain(&right.outer);
        let outer: BTreeSet<Col> =
            used.filter(|column| !right.columns.contains(column)).copied().collect();
        let outer: Vec<Col> =
            outer.into_iter().filter(|column| self.needed.contains(column)).collect();
        let arguments = outer.iter().map(|column| super::compile::column(*column, &left.columns));
        let arguments = arguments.collect();
        let sorted = if left.sorted.is_single() {
            let fixed = [&left.columns[..], &node.sorted.fixed].concat();
            Sorted { fixed, ..node.sorted.clone() }
        } else {
            let is_unique = left.sorted.is_unique && node.sorted.is_single();
            Sorted { is_unique, ..left.sorted.clone() }
        };
        let start = if self.is_informed() { RUN } else { 0.0 };
        let mut estimate = left
            .estimate
            .looking_up(Estimate { total: start + node.estimate.total, ..node.estimate });
        estimate.rows = rows.unwrap_or(estimate.rows);
        if kind == JoinKind::Left {
            estimate.rows = estimate.rows.max(left.estimate.rows);
        }
        let columns = [&left.columns[..], &node.columns].concat();
        let operator =
            Operator::LookupJoin { kind, left, right: Dependent { node, outer, arguments } };
        Ok(self.node(operator, columns, sorted, estimate))
    }

    fn hash_join(
        &mut self,
        kind: JoinKind,
        left: Arc<Node>,
        right: &Input<'_>,
        on: &[Condition],
    ) -> Result<Arc<Node>> {
        let (input, shared) = self.apart_from(kind, &left, right, on)?;
        self.hash_nodes(kind, left, input, &shared)
    }

    /// With statistics, joins the right side to a hash table of the left one, if that is smaller.
    pub(super) fn hash_left(
        &mut self,
        left: &Arc<Node>,
        right: &Input<'_>,
        on: &[Condition],
    ) -> Result<Option<Arc<Node>>> {
        let is_lateral = right.outer.iter().any(|column| left.columns.contains(column));
        if !self.is_informed() || is_lateral || right.is_volatile() {
            return Ok(None);
        }
        let (input, shared) = self.apart_from(JoinKind::Inner, left, right, on)?;
        let is_smaller = left.estimate.rows < input.estimate.rows;
        is_smaller
            .then(|| self.hash_nodes(JoinKind::Inner, input, left.clone(), &shared))
            .transpose()
    }

    /// Plans the right side without the left one. Also returns the conditions that the join checks.
    fn apart_from(
        &mut self,
        kind: JoinKind,
        left: &Node,
        right: &Input<'_>,
        on: &[Condition],
    ) -> Result<(Arc<Node>, Vec<Condition>)> {
        // A full join keeps the right rows that fail a condition (O4).
        let is_right_only = |condition: &Condition| {
            kind != JoinKind::Full
                && !condition.columns.iter().any(|used| left.columns.contains(used))
        };
        let (pushed, shared) = split(on, is_right_only);
        Ok((self.plan(right.rel, pushed, Goal::ALL)?, shared))
    }

    /// Joins the rows of `left` to a hash table of `input`.
    fn hash_nodes(
        &mut self,
        kind: JoinKind,
        left: Arc<Node>,
        input: Arc<Node>,
        shared: &[Condition],
    ) -> Result<Arc<Node>> {
        let is_left = |column: Col| left.columns.contains(&column);
        let is_right = |column: Col| input.columns.contains(&column);
        let mut sides: (Vec<&Expr>, Vec<&Expr>) = (Vec::new(), Vec::new());
        let mut rest = Vec::new();
        for condition in shared {
            match condition.equality(is_right, is_left).filter(|_| self.has(Rule::Hash)) {
                Some(pair) => sides.extend([pair]),
                None if planted(Fault::Hash) && !sides.0.is_empty() => {}
                None => rest.push(condition.clone()),
            }
        }
        let mut estimate = left.estimate.hashing(input.estimate, !sides.0.is_empty());
        if self.is_informed() {
            let values =
                |keys, side: &Node| self.known.distinct_of(keys).unwrap_or(side.estimate.rows);
            let values = values(&sides.0, &input).max(values(&sides.1, &left)).max(1.0);
            let pairs = left.estimate.rows * input.estimate.rows / values;
            let joined = left.estimate.joining(input.estimate, pairs);
            estimate = self.estimate_filter(joined, &rest, &|data_type| {
                is_left(data_type) || is_right(data_type)
            })?;
            if kind != JoinKind::Inner {
                estimate.rows = estimate.rows.max(left.estimate.rows);
            }
        }
        // One key that fails pairs its row with all others.
        if sides.0.iter().chain(&sides.1).any(|key| key.can_fail()) {
            rest = shared.to_vec();
        }
        let columns = [&left.columns[..], &input.columns].concat();
        let sorted = match kind {
            JoinKind::Full => Sorted::default(),
            _ => {
                let is_unique = left.sorted.is_unique && input.sorted.is_single();
                Sorted { is_unique, ..left.sorted.clone() }
            }
        };
        let keys = self.compile_keys(sides.0, &input.columns)?;
        let right = Hashed { input, keys, probes: self.compile_keys(sides.1, &left.columns)? };
        let condition = self.compile_conditions(&rest, &columns)?;
        Ok(self.node(
            Operator::HashJoin { kind, left, right, condition },
            columns,
            sorted,
            estimate,
        ))
    }
}
