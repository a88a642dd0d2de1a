//! Chooses the order of joins, and the side that checks each condition (O4, O11).
//!
//! An outer join, or a join with hints, keeps its written order. Inner joins take these steps:
//!
//! 1. `flatten` collects their inputs and their conditions.
//! 2. `add_derived` adds the conditions that follow from those.
//! 3. `join_all` starts from each of the cheapest inputs, and keeps the best plan.
//! 4. `greedy` adds one input at a time. The file `method` chooses how it is joined.

use super::condition::{Condition, runs_for_each_row, split};
use super::derive::{equivalences, implied, shorten_chains};
use super::estimate::Goal;
use super::node::Node;
use super::{Planner, Rule};
use crate::plants;
use crate::tree::{Col, Join, JoinHints, JoinKind, Rel};
use proto::plant::has_fault;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use tables::Result;

/// The number of inputs from which the greedy search starts.
const STARTS_MAX: usize = 8;

/// One side of a join.
pub(super) struct Input<'r> {
    pub rel: &'r Rel,
    pub columns: BTreeSet<Col>,
    pub outer: Vec<Col>,
}

impl<'r> Input<'r> {
    fn new(rel: &'r Rel) -> Input<'r> {
        Input { rel, columns: rel.columns(), outer: rel.outer_columns() }
    }

    pub fn is_volatile(&self) -> bool {
        self.rel.has_effects()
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

    /// Whether two columns belong to different inputs.
    fn are_apart(&self, left: Col, right: Col) -> bool {
        let input = |column| self.inputs.iter().position(|input| input.columns.contains(&column));
        input(left).zip(input(right)).is_some_and(|(left, right)| left != right)
    }

    /// The inputs among `rest` that may be joined next, each with its join conditions.
    ///
    /// A cross join is offered only if no input is connected to the joined ones.
    fn next_inputs(
        &self,
        rest: &[usize],
        joined: &BTreeSet<Col>,
        conditions: &[Condition],
    ) -> Vec<(usize, Vec<Condition>)> {
        let ready = rest.iter().filter(|index| self.is_ready(&self.inputs[**index], joined));
        let ready =
            ready.map(|index| (*index, self.due(conditions, &self.inputs[*index], Some(joined))));
        let (connected, unconnected): (Vec<_>, Vec<_>) = ready.partition(|(index, on)| {
            on.iter().any(|condition| condition.uses_any(joined))
                || self.inputs[*index].outer.iter().any(|column| joined.contains(column))
        });
        if connected.is_empty() { unconnected } else { connected }
    }

    /// The conditions that get their last column from `input`. The first input also gets those
    /// without a column.
    fn due(
        &self,
        conditions: &[Condition],
        input: &Input<'_>,
        joined: Option<&BTreeSet<Col>>,
    ) -> Vec<Condition> {
        let is_there = |column: &Col| {
            input.columns.contains(column)
                || joined.is_some_and(|joined| joined.contains(column))
                || !self.columns.contains(column)
        };
        let is_due = |condition: &&Condition| {
            (joined.is_none() || condition.uses_any(&input.columns))
                && condition.columns.iter().all(is_there)
        };
        conditions.iter().filter(is_due).cloned().collect()
    }
}

impl Planner {
    /// Plans the rows of a join that meet the conditions.
    pub(super) fn join(
        &mut self,
        join: &Join,
        conditions: Vec<Condition>,
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        self.has_choice = true;
        let kind = self.effective_kind(join, &conditions);
        if kind == JoinKind::Inner
            && !needs_its_left_side(join)
            && join.hints == JoinHints::default()
            && self.has(Rule::JoinOrder)
        {
            return self.inner_joins(join, conditions, goal);
        }
        self.join_as_written(join, kind, &conditions, goal)
    }

    /// Plans the left side, and then joins the right side to it.
    ///
    /// In `a LEFT JOIN b ON p WHERE q(a) AND r(b)`, `q` goes down to `a`, and `r` stays above.
    fn join_as_written(
        &mut self,
        join: &Join,
        kind: JoinKind,
        conditions: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let right = Input::new(&join.right);
        let mut on = self.derived(&join.on)?;
        // The conditions of `WHERE` enter only a side whose rows the join never pads (O4).
        let is_left = |condition: &Condition| !condition.uses_any(&right.columns);
        let (mut below, mut above) =
            split(conditions, |condition| kind != JoinKind::Full && is_left(condition));
        if kind == JoinKind::Inner {
            let (for_left, rest) = split(&on, is_left);
            let (for_right, staying) = split(&above, |condition| !is_left(condition));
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
    ///
    /// An example is `a LEFT JOIN b ON p WHERE b.x > 0`.
    fn effective_kind(&self, join: &Join, conditions: &[Condition]) -> JoinKind {
        if join.kind != JoinKind::Left || conditions.is_empty() || !self.has(Rule::InnerJoin) {
            return join.kind;
        }
        let padded = join.right.columns();
        let rejects = |condition: &Condition| {
            condition.rejects_null(&|column| padded.contains(&column))
                || has_fault(plants::WRONG_INNER_JOIN) && condition.uses_any(&padded)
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
                        && (self.effective_kind(inner, conditions) == JoinKind::Inner
                            || has_fault(plants::WRONG_JOIN_ORDER)) =>
                {
                    self.flatten(inner, inputs, conditions)?;
                }
                _ => inputs.push(Input::new(side)),
            }
        }
        Ok(())
    }

    /// Plans nested inner joins in the cheapest order that the search finds.
    fn inner_joins(
        &mut self,
        join: &Join,
        mut conditions: Vec<Condition>,
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let mut inputs = Vec::new();
        self.flatten(join, &mut inputs, &mut conditions)?;
        let columns: BTreeSet<Col> =
            inputs.iter().flat_map(|input| &input.columns).copied().collect();
        self.add_derived(&mut conditions, &inputs, &columns);
        let (mut early, last) = split(&conditions, |_| true);
        // A copy that needs all inputs would run directly before its original.
        demote(&mut early, &last, |copy| inputs.iter().all(|input| copy.uses_any(&input.columns)));
        let mut group = Group { inputs, columns, conditions: early };
        let joined = self.join_all(&group, goal)?;
        let mut plans = vec![self.filter(joined, &last)?];
        // A subquery that runs for each row may see far fewer rows after the joins.
        let is_late =
            |condition: &Condition| !condition.is_hint() && runs_for_each_row(&condition.expr);
        if group.conditions.iter().any(is_late) && self.may_compare() {
            demote(&mut group.conditions, &last, is_late);
            let late = group.conditions.extract_if(.., |condition| is_late(condition)).collect();
            let joined = self.join_all(&group, goal)?;
            plans.push(self.filter(joined, &[late, last].concat())?);
        }
        self.cheapest(plans, |plan| goal.cost_of(plan))
    }

    /// Adds the conditions that follow from the others (O5): `a = 1` from `a = b AND b = 1`.
    fn add_derived(
        &self,
        conditions: &mut Vec<Condition>,
        inputs: &[Input<'_>],
        columns: &BTreeSet<Col>,
    ) {
        if !self.has(Rule::Equivalence) {
            return;
        }
        let hints = equivalences(conditions, columns);
        conditions.extend(hints);
        let implied_for = |input: &Input<'_>| -> Vec<Condition> {
            conditions.iter().filter_map(|condition| implied(condition, &input.columns)).collect()
        };
        let copies: Vec<Condition> = inputs.iter().flat_map(implied_for).collect();
        conditions.extend(copies);
    }

    /// Searches greedily, once from each of the smallest inputs.
    fn join_all(&mut self, group: &Group<'_>, goal: Goal<'_>) -> Result<Arc<Node>> {
        let mut starts = Vec::new();
        for (index, input) in group.inputs.iter().enumerate() {
            if group.is_ready(input, &BTreeSet::new()) && (starts.is_empty() || self.may_compare())
            {
                let conditions = group.due(&group.conditions, input, None);
                starts.push((index, self.plan(input.rel, conditions, goal)?));
            }
        }
        // The step of a recursion begins with the last round, so that it can look the others up.
        let is_last_round = |(index, _): &(usize, Arc<Node>)| {
            self.previous_round.is_some_and(|rows| group.inputs[*index].outer.contains(&rows))
        };
        if starts.iter().any(is_last_round) {
            starts.retain(is_last_round);
        }
        starts.sort_by(|left, right| goal.cost_of(&left.1).total_cmp(&goal.cost_of(&right.1)));
        let mut plans = Vec::new();
        for (index, start) in starts.into_iter().take(STARTS_MAX) {
            if plans.is_empty() || self.may_compare() {
                plans.push(self.greedy(group, index, start, goal)?);
            }
        }
        self.cheapest(plans, |plan| goal.cost_of(plan))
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
        let mut conditions = group.conditions.clone();
        while !rest.is_empty() {
            if self.has(Rule::Equivalence) {
                shorten_chains(&mut conditions, &joined, |left, right| {
                    group.are_apart(left, right)
                });
            }
            let mut steps = Vec::new();
            for (index, on) in group.next_inputs(&rest, &joined, &conditions) {
                if steps.is_empty() || self.may_compare() {
                    let right = &group.inputs[index];
                    let step =
                        self.attach(JoinKind::Inner, plan.clone(), right, &on, None, goal)?;
                    steps.push((index, step));
                    if self.previous_round.is_none() {
                        steps.extend(self.hash_left(&plan, right, &on)?.map(|step| (index, step)));
                    }
                }
            }
            let looks_ahead = rest.len() > 1;
            let cost = |(_, step): &(usize, Arc<Node>)| {
                let estimate =
                    if looks_ahead { step.estimate.with_later_joins() } else { step.estimate };
                goal.cost(estimate, step.sorted.prefix_of(goal.order))
            };
            let (index, step) = self.cheapest(steps, cost)?;
            plan = step;
            joined.extend(&group.inputs[index].columns);
            rest.retain(|remaining| *remaining != index);
        }
        Ok(plan)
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

/// Turns the needless copies of `originals` into hints.
fn demote(
    conditions: &mut [Condition],
    originals: &[Condition],
    is_needless: impl Fn(&Condition) -> bool,
) {
    for copy in conditions.iter_mut().filter(|condition| condition.is_copy()) {
        let has_original = originals.iter().any(|original| Rc::ptr_eq(&original.expr, &copy.expr));
        if has_original && is_needless(copy) {
            *copy = copy.hint();
        }
    }
}
