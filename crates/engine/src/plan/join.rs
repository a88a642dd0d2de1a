//! Chooses the order and the method of joins (O10, O11).
//!
//! A join looks the rows of its right side up if the left row supplies a key for them. Otherwise it
//! hashes the right side. Both methods keep the order of the left rows.

use super::condition::{Condition, split};
use super::derive::equivalences;
use super::estimate::Goal;
use super::node::{Dependent, Hashed, Node, Operator, Sorted};
use super::{Planner, Rule};
use crate::plant::{Fault, planted};
use crate::tree::{Col, Expr, Join, JoinHints, JoinKind, JoinMethod, Rel};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::internal::Result;

/// The number of inputs from which the greedy search starts.
const STARTS_MAX: usize = 8;
/// A lookup that reads more rows than this is worse than a hash table with keys.
const LOOKUP_ROWS_MAX: f64 = 10_000.0;

/// One side of a join.
struct Input<'r> {
    rel: &'r Rel,
    columns: BTreeSet<Col>,
    outer: Vec<Col>,
}

impl<'r> Input<'r> {
    fn new(rel: &'r Rel) -> Input<'r> {
        Input { rel, columns: rel.columns(), outer: rel.outer_columns() }
    }

    fn is_volatile(&self) -> bool {
        let mut is_volatile = false;
        self.rel.each_expr(&mut |expr| is_volatile |= expr.is_volatile());
        is_volatile
    }
}

/// Inner joins whose inputs may be joined in any order.
struct Group<'r> {
    inputs: Vec<Input<'r>>,
    /// The columns of all inputs.
    columns: BTreeSet<Col>,
    /// The conditions that are checked as soon as their columns are there.
    conditions: Vec<Condition>,
}

impl Group<'_> {
    /// Whether an input needs no columns of other inputs, except for those in `joined`.
    fn is_ready(&self, input: &Input<'_>, joined: &BTreeSet<Col>) -> bool {
        input.outer.iter().all(|column| joined.contains(column) || !self.columns.contains(column))
    }

    /// The conditions that get their last column from `input`. The first input also gets those
    /// without a column.
    fn conditions_of(&self, input: &Input<'_>, joined: Option<&BTreeSet<Col>>) -> Vec<Condition> {
        let is_there = |column: &Col| {
            input.columns.contains(column)
                || joined.is_some_and(|joined| joined.contains(column))
                || !self.columns.contains(column)
        };
        let is_due = |of: &&Condition| {
            (joined.is_none() || of.uses_any(&input.columns)) && of.columns.iter().all(is_there)
        };
        self.conditions.iter().filter(is_due).cloned().collect()
    }
}

impl Planner {
    pub(super) fn join(
        &mut self,
        join: &Join,
        conditions: Vec<Condition>,
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let kind = self.kind_under(join, &conditions);
        if kind == JoinKind::Inner
            && !needs_its_left_side(join)
            && join.hints == JoinHints::default()
            && self.has(Rule::JoinOrder)
        {
            return self.inner_joins(join, conditions, goal);
        }
        let right = Input::new(&join.right);
        let mut on = self.derived(&join.on)?;
        // The conditions of `WHERE` enter only a side whose rows the join never pads (O4).
        let is_left = |of: &Condition| !of.uses_any(&right.columns);
        let (mut below, mut above) = split(&conditions, |of| kind != JoinKind::Full && is_left(of));
        if kind == JoinKind::Inner {
            let (for_left, rest) = split(&on, is_left);
            let (for_right, staying) = split(&above, |of| !is_left(of));
            below.extend(for_left);
            on = [for_right, rest].concat();
            above = staying;
        }
        let left =
            self.plan(&join.left, below, if kind == JoinKind::Full { Goal::ALL } else { goal })?;
        let joined = self.attach(kind, left, &right, &on, join.hints.method, goal)?;
        self.filter(joined, &above)
    }

    /// A left join is an inner join if a condition removes the rows that it pads (O4).
    fn kind_under(&self, join: &Join, conditions: &[Condition]) -> JoinKind {
        if join.kind != JoinKind::Left || conditions.is_empty() || !self.has(Rule::InnerJoin) {
            return join.kind;
        }
        let padded = join.right.columns();
        let rejects = |of: &Condition| {
            of.rejects_null(&|column| padded.contains(&column))
                || planted(Fault::InnerJoin) && of.uses_any(&padded)
        };
        if conditions.iter().any(rejects) { JoinKind::Inner } else { JoinKind::Left }
    }

    /// Collects the inputs of nested inner joins. Their conditions go in front of those from above.
    fn flatten<'r>(
        &mut self,
        join: &'r Join,
        inputs: &mut Vec<Input<'r>>,
        conditions: &mut Vec<Condition>,
    ) -> Result<()> {
        conditions.splice(0..0, self.derived(&join.on)?);
        for side in [&join.left, &join.right] {
            match side {
                Rel::Join(inner)
                    if inner.hints == JoinHints::default()
                        && !needs_its_left_side(inner)
                        && (self.kind_under(inner, conditions) == JoinKind::Inner
                            || planted(Fault::JoinOrder)) =>
                {
                    self.flatten(inner, inputs, conditions)?;
                }
                _ => inputs.push(Input::new(side)),
            }
        }
        Ok(())
    }

    fn inner_joins(
        &mut self,
        join: &Join,
        mut conditions: Vec<Condition>,
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let mut inputs = Vec::new();
        self.flatten(join, &mut inputs, &mut conditions)?;
        let columns: BTreeSet<Col> = inputs.iter().flat_map(|of| &of.columns).copied().collect();
        if self.has(Rule::Equivalence) {
            conditions.extend(equivalences(&conditions, &columns));
        }
        let (conditions, last) = split(&conditions, |_| true);
        let group = Group { inputs, columns, conditions };
        let mut starts = Vec::new();
        for (index, input) in group.inputs.iter().enumerate() {
            if group.is_ready(input, &BTreeSet::new()) && (starts.is_empty() || self.may_compare())
            {
                let conditions = group.conditions_of(input, None);
                starts.push((index, self.plan(input.rel, conditions, goal)?));
            }
        }
        starts.sort_by(|one, other| goal.rank_of(&one.1).compare(&goal.rank_of(&other.1)));
        let mut plans = Vec::new();
        for (index, start) in starts.into_iter().take(STARTS_MAX) {
            if plans.is_empty() || self.may_compare() {
                plans.push(self.greedy(&group, index, start, goal)?);
            }
        }
        let best = cheapest(plans, |plan| goal.rank_of(plan))?;
        self.filter(best, &last)
    }

    /// Joins the other inputs to the first one, always the cheapest next.
    fn greedy(
        &mut self,
        group: &Group<'_>,
        first: usize,
        mut plan: Arc<Node>,
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let mut joined = group.inputs[first].columns.clone();
        let mut rest: Vec<usize> =
            (0..group.inputs.len()).filter(|index| *index != first).collect();
        while !rest.is_empty() {
            let ready = rest.iter().map(|index| (*index, &group.inputs[*index]));
            let ready = ready.filter(|(_, input)| group.is_ready(input, &joined));
            let ready =
                ready.map(|(index, input)| (index, group.conditions_of(input, Some(&joined))));
            let (connected, apart): (Vec<_>, Vec<_>) = ready.partition(|(index, conditions)| {
                conditions.iter().any(|of| of.uses_any(&joined))
                    || group.inputs[*index].outer.iter().any(|column| joined.contains(column))
            });
            let mut steps = Vec::new();
            for (index, on) in if connected.is_empty() { apart } else { connected } {
                if steps.is_empty() || self.may_compare() {
                    let right = &group.inputs[index];
                    let step =
                        self.attach(JoinKind::Inner, plan.clone(), right, &on, None, goal)?;
                    steps.push((index, step));
                }
            }
            let (index, step) = cheapest(steps, |(_, step)| goal.rank_of(step))?;
            plan = step;
            joined.extend(&group.inputs[index].columns);
            rest.retain(|other| *other != index);
        }
        Ok(plan)
    }

    /// Joins a relation to a plan, by the better method.
    fn attach(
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
            return self.lookup_join(kind, left, planned?, right, on);
        }
        if !can_repeat || method == Some(JoinMethod::Hash) || !self.has(Rule::Lookup) {
            return self.hash_join(kind, left, right, on);
        }
        let lookup = self.for_each_row(&left, right, on, goal)?;
        let expected = lookup.estimate;
        if !expected.is_keyed || expected.whole_scans > 0 {
            return self.hash_join(kind, left, right, on);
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
        self.lookup_join(kind, left, lookup, right, on)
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

    fn lookup_join(
        &mut self,
        kind: JoinKind,
        left: Arc<Node>,
        node: Arc<Node>,
        right: &Input<'_>,
        on: &[Condition],
    ) -> Result<Arc<Node>> {
        let used = on.iter().flat_map(|of| &*of.columns).chain(&right.outer);
        let outer: BTreeSet<Col> = used.filter(|of| !right.columns.contains(of)).copied().collect();
        let outer: Vec<Col> = outer.into_iter().filter(|of| self.needed.contains(of)).collect();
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
        let is_left = |column: Col| left.columns.contains(&column);
        let is_right = |column: Col| right.columns.contains(&column);
        // A full join keeps the right rows that fail a condition (O4).
        let is_own =
            |of: &Condition| kind != JoinKind::Full && !of.columns.iter().copied().any(is_left);
        let (own, shared) = split(on, is_own);
        let input = self.plan(right.rel, own, Goal::ALL)?;
        let mut sides: (Vec<&Expr>, Vec<&Expr>) = (Vec::new(), Vec::new());
        let mut rest = Vec::new();
        for condition in &shared {
            match condition.equality(is_right, is_left).filter(|_| self.has(Rule::Hash)) {
                Some(pair) => sides.extend([pair]),
                None if planted(Fault::Hash) && !sides.0.is_empty() => {}
                None => rest.push(condition.clone()),
            }
        }
        // One key that fails pairs its row with all others.
        if sides.0.iter().chain(&sides.1).any(|key| key.can_fail()) {
            rest.clone_from(&shared);
        }
        let columns = [&left.columns[..], &input.columns].concat();
        let estimate = left.estimate.hashing(input.estimate, !sides.0.is_empty());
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

/// Whether the right side uses the left rows and can fail. It must then see only those rows that
/// the left side keeps (O3).
fn needs_its_left_side(join: &Join) -> bool {
    let mut can_fail = false;
    join.right.each_expr(&mut |expr| can_fail |= expr.can_fail());
    let outer = if can_fail { join.right.outer_columns() } else { Vec::new() };
    !outer.is_empty() && !join.left.columns().is_disjoint(&outer.into_iter().collect())
}

/// The first of the plans with the lowest rank.
fn cheapest<T>(plans: Vec<T>, rank: impl Fn(&T) -> super::estimate::Rank) -> Result<T> {
    let best = plans.into_iter().min_by(|one, other| rank(one).compare(&rank(other)));
    best.ok_or_else(|| tables::Error::internal("the inputs of a join depend on each other"))
}
