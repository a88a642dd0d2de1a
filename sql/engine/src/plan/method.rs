//! Chooses the method of one join (O10).
//!
//! A join can look the rows of its right side up if the left row supplies a key for them, or it
//! hashes the right side. Both methods keep the order of the left rows, and the cheaper one wins. An
//! inner join may also hash its left side.

use super::condition::{Condition, split};
use super::estimate::{Estimate, Goal};
use super::join::Input;
use super::node::{Dependent, Hashed, Node, Operator, Sorted};
use super::{Planner, Rule};
use crate::plants;
use crate::tree::{Col, Expr, JoinKind, JoinMethod};
use proto::plant::has_fault;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::Result;

impl Planner {
    /// Joins a relation to a plan, by the better method.
    ///
    /// `posts JOIN users ON users.id = posts.author` looks each user up by its key. With
    /// `ON users.name = posts.title` and no index, it hashes `users`.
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
        // A hash join would read its table again in each round.
        if self.previous_round.is_some() && is_spooled(&lookup) {
            return self.lookup_join(kind, left, lookup, right, on, None);
        }
        let expected = lookup.estimate;
        let repeats_whole_scan = expected.whole_scans > 0 && !left.sorted.is_single();
        if !expected.is_keyed || repeats_whole_scan {
            return self.hash_join(kind, left, right, on);
        }
        if !self.may_compare() {
            return self.lookup_join(kind, left, lookup, right, on, None);
        }
        let hashed = self.hash_join(kind, left.clone(), right, on)?;
        let rows = self.known.has_samples().then_some(hashed.estimate.rows);
        let looked_up = self.lookup_join(kind, left, lookup, right, on, rows)?;
        self.cheapest(vec![looked_up, hashed], |plan| goal.cost_of(plan))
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

    /// Runs `node` for each left row.
    ///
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
        let mut estimate = left.estimate.looking_up(node.estimate);
        estimate.rows = rows.unwrap_or(estimate.rows);
        if kind == JoinKind::Left {
            estimate.rows = estimate.rows.max(left.estimate.rows);
        }
        let columns = [&left.columns[..], &node.columns].concat();
        let operator =
            Operator::LookupJoin { kind, left, right: Dependent { node, outer, arguments } };
        Ok(self.node(operator, columns, sorted, estimate))
    }

    /// Joins the left side to a hash table of the right one.
    fn hash_join(
        &mut self,
        kind: JoinKind,
        left: Arc<Node>,
        right: &Input<'_>,
        on: &[Condition],
    ) -> Result<Arc<Node>> {
        let (input, shared) = self.plan_independently(kind, &left, right, on)?;
        self.hash_nodes(kind, left, input, &shared)
    }

    /// Joins the right side to a hash table of the left one, if samples show that to be smaller.
    pub(super) fn hash_left(
        &mut self,
        left: &Arc<Node>,
        right: &Input<'_>,
        on: &[Condition],
    ) -> Result<Option<Arc<Node>>> {
        let is_lateral = right.outer.iter().any(|column| left.columns.contains(column));
        if !self.known.has_samples() || is_lateral || right.is_volatile() {
            return Ok(None);
        }
        let (input, shared) = self.plan_independently(JoinKind::Inner, left, right, on)?;
        let is_smaller = left.estimate.rows < input.estimate.rows;
        is_smaller
            .then(|| self.hash_nodes(JoinKind::Inner, input, left.clone(), &shared))
            .transpose()
    }

    /// Plans the right side without the left one. Also returns the conditions that the join checks.
    fn plan_independently(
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

    /// Joins the rows of `probe` to a hash table of `build`.
    fn hash_nodes(
        &mut self,
        kind: JoinKind,
        probe: Arc<Node>,
        build: Arc<Node>,
        conditions: &[Condition],
    ) -> Result<Arc<Node>> {
        let keys = self.hash_keys(&probe, &build, conditions);
        let estimate = self.estimate_hash_join(kind, &probe, &build, &keys)?;
        // One key that fails pairs its row with all others.
        let can_fail = keys.build.iter().chain(&keys.probe).any(|key| key.can_fail());
        let residual = if can_fail { conditions } else { &keys.residual[..] };
        let columns = [&probe.columns[..], &build.columns].concat();
        let sorted = match kind {
            JoinKind::Full => Sorted::default(),
            _ => {
                let is_unique = probe.sorted.is_unique && build.sorted.is_single();
                Sorted { is_unique, ..probe.sorted.clone() }
            }
        };
        let build_keys = self.compile_keys(keys.build, &build.columns)?;
        let probes = self.compile_keys(keys.probe, &probe.columns)?;
        let right = Hashed { input: build, keys: build_keys, probes };
        let condition = self.compile_conditions(residual, &columns)?;
        let operator = Operator::HashJoin { kind, left: probe, right, condition };
        Ok(self.node(operator, columns, sorted, estimate))
    }

    /// Finds the equalities between the two sides.
    ///
    /// `u.id = p.author AND u.born < p.created` has one pair of keys, and one residual condition.
    fn hash_keys<'e>(
        &self,
        probe: &Node,
        build: &Node,
        conditions: &'e [Condition],
    ) -> HashKeys<'e> {
        let is_probe = |column: Col| probe.columns.contains(&column);
        let is_build = |column: Col| build.columns.contains(&column);
        let mut keys = HashKeys::default();
        for condition in conditions {
            match condition.equality(is_build, is_probe).filter(|_| self.has(Rule::Hash)) {
                Some((build_key, probe_key)) => {
                    keys.build.push(build_key);
                    keys.probe.push(probe_key);
                }
                None if has_fault(plants::WRONG_HASH) && !keys.build.is_empty() => {}
                None => keys.residual.push(condition.clone()),
            }
        }
        keys
    }

    /// Estimates a hash join. One in `distinct` pairs of rows has equal keys.
    fn estimate_hash_join(
        &mut self,
        kind: JoinKind,
        probe: &Node,
        build: &Node,
        keys: &HashKeys<'_>,
    ) -> Result<Estimate> {
        let mut distinct_in = |side: &Node, keys: &[&Expr]| {
            self.known.distinct_of(keys).unwrap_or(side.estimate.rows)
        };
        let mut distinct =
            distinct_in(build, &keys.build).max(distinct_in(probe, &keys.probe)).max(1.0);
        if !self.known.has_samples() && !keys.build.is_empty() {
            distinct = build.estimate.rows.max(1.0); // each row finds one partner
        }
        let pairs = probe.estimate.rows * build.estimate.rows / distinct;
        let joined = probe.estimate.joining(build.estimate, pairs);
        let is_local = |column| probe.columns.contains(&column) || build.columns.contains(&column);
        let mut estimate = self.estimate_filter(joined, &keys.residual, &is_local)?;
        if kind != JoinKind::Inner {
            estimate.rows = estimate.rows.max(probe.estimate.rows);
        }
        Ok(estimate)
    }
}

fn is_spooled(node: &Node) -> bool {
    match &node.operator {
        Operator::Filter { input, .. } | Operator::Map { input, .. } => is_spooled(input),
        operator => matches!(operator, Operator::Spool { .. }),
    }
}

/// The conditions of a hash join: pairs of equal keys, and the residual filter.
#[derive(Default)]
struct HashKeys<'e> {
    build: Vec<&'e Expr>,
    probe: Vec<&'e Expr>,
    residual: Vec<Condition>,
}
