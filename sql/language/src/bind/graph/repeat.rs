//! Binds a quantified pattern as a recursion that runs for each node at which it begins.
//!
//! Each round adds one repetition, so shorter paths come first. A row has the key of its last node
//! and its depth. It has arrays of elements only for variables, and its path only if that is used.
//!
//! Under a selector, a row is dropped if enough earlier rows have reached its node. Each extension of
//! the row also extends those rows, with the same length or less. Below the lower bound, only rows
//! of the same depth count. No row is dropped if a mode or a later condition examines the path.
//! Under `CHEAPEST`, only the earlier rows count that cost no more. Otherwise,
//! the search ends early if it has goals, and enough rows have reached each of them.

use super::costs::sum;
use super::element::{Element, State, integer};
use super::route::Anchor;
use super::walk::{Demand, Walker};
use crate::bind::scope::Named;
use crate::bind::{construct, field, is_same};
use crate::googlesql::bind::syntax::cast;
use crate::googlesql::parse::graph::ast::{ANONYMOUS, Chain, Condition, Mode, Repeat};
use engine::tree::{Col, Expr, ExprKind, Keep, Recursion, Rel, SubqueryKind};
use scalar::functions::arrays::ARRAY_CONCAT;
use scalar::functions::graphs::{DEEPER, LOWER_BOUND, WALK, lower_bound};
use scalar::functions::operators::{LEAST, MULTIPLY};
use scalar::graph::Tables;
use scalar::order::Comparison;
use scalar::{Datum, Field, Type};
use sqlparser::ast::{self, Ident};
use std::collections::BTreeSet;
use tables::{Error, Result};

impl Demand {
    /// The demand on one link of a chain. It adds the chain's modes. Only the last link has goals.
    pub(super) fn for_link(&self, chain: &Chain, link: usize, side: usize) -> Demand {
        let modes = chain.modes.iter().filter(|(_, links)| links.contains(&link));
        let modes: Vec<Mode> = modes.map(|(mode, _)| *mode).collect();
        let needs_path = self.needs_path || !modes.is_empty();
        let is_last = link == if side == 0 { chain.links.len() - 1 } else { 0 };
        let goals = self.goals.clone().filter(|_| is_last);
        Demand { needs_path, modes, quota: self.quota.clone(), goals, cost: self.cost.clone() }
    }
}

/// What a quantified pattern has matched.
pub(super) struct Repeated {
    pub end: Element,
    pub path: Option<Expr>,
    /// Its cost, or else the number of its edges.
    pub length: Expr,
}

/// The values of a row of the recursion.
struct Row {
    node: Element,
    depth: Expr,
    cost: Option<Expr>,
    path: Option<Expr>,
    /// The array of each group variable.
    groups: Vec<Expr>,
}

/// What all rows of one recursion have in common.
struct Plan<'p> {
    /// The tables of the last node, and the slots of their keys.
    tables: Tables,
    key: BTreeSet<usize>,
    variables: Vec<&'p Ident>,
    lower: Expr,
    /// How many rows may reach each node, if rows can stand for each other.
    quota: Option<Expr>,
    has_cost: bool,
}

impl Plan<'_> {
    /// The fields begin as [`Keep::Nearest`] reads them.
    fn pack(&self, Row { node, depth, cost, path, groups }: Row, goals: Option<Expr>) -> Expr {
        let quota = self.quota.clone().unwrap_or_else(|| integer(0));
        let level = Expr::call(&LEAST, vec![depth.clone(), self.lower.clone()], Type::Int64);
        let key = self.key_of(level, &node);
        let none = || Expr::literal(Datum::Null, tuple(key.clone()).data_type.array());
        let first = [quota, goals.unwrap_or_else(none)].into_iter();
        tuple(first.chain(key).chain([depth]).chain(cost).chain(groups).chain(path).collect())
    }

    /// The key by which the recursion counts its rows.
    fn key_of(&self, level: Expr, node: &Element) -> Vec<Expr> {
        let slots = self.key.iter().map(|slot| node.slot(*slot));
        [level, node.number.clone()].into_iter().chain(slots).collect()
    }

    fn keep(&self) -> Keep {
        let key = 2 + self.key.len();
        match self.quota {
            None => Keep::All,
            Some(_) if self.has_cost => Keep::Cheapest { key },
            Some(_) => Keep::Nearest { key },
        }
    }
}

impl<'w> Walker<'w, '_> {
    /// Joins the repetitions that begin at a node. `side` is 0 if the node is on their left.
    pub(super) fn repeat(
        &mut self,
        repeat: &'w Repeat,
        from: &Element,
        side: usize,
        demand: &Demand,
    ) -> Result<Repeated> {
        let (lower, upper) = self.bounds(repeat)?;
        let is_once = lower == integer(1) && upper == Some(integer(1));
        let plan = self.plan_of(repeat, from, side, lower, demand)?;
        if is_once {
            return self.once(repeat, &plan, from, side, demand);
        }
        self.check_late();
        let bound = "a quantifier without an upper bound";
        if upper.is_none() {
            self.binder.refuse_if_strict(bound, "add one, as in ->{1,10}")?;
        }
        if upper.is_none() && plan.quota.is_none() && demand.modes.is_empty() {
            return Err(Error::syntax(format!("{bound} could match endless paths"))
                .with_hint("add a bound, or begin the path with ANY SHORTEST, TRAIL or ACYCLIC"));
        }
        let empty = |name: &&Ident| {
            Ok(construct(Vec::new(), self.variables.type_of(name)?.clone().array()))
        };
        let groups = plan.variables.iter().map(empty).collect::<Result<_>>()?;
        let path = demand.needs_path.then(|| self.walk(from.whole().cloned()));
        let goals = demand.goals.as_ref().filter(|_| plan.quota.is_some());
        let goals =
            goals.map(|(rows, node)| self.keys_of(&plan, rows.clone(), node)).transpose()?;
        let zero = |of| cast(integer(0).into(), of, false).map(|zero| zero.expr);
        let cost = demand.cost.as_ref().map(zero).transpose()?;
        let first =
            plan.pack(Row { node: from.clone(), depth: integer(0), cost, path, groups }, goals);
        let row_type = first.data_type.clone();
        let [start, row, previous, last, offset] = ["start", "path", "previous", "path", "offset"]
            .map(|name| self.binder.new_column(name));

        let array = Expr::column(previous, row_type.clone().array());
        let rows = Rel::Unnest { array, element: last, offset };
        let (rows, mut before) = self.unpack(&plan, rows, &Expr::column(last, row_type.clone()));
        before.node.state = State::Reached { is_by_edge: true };
        let is_short =
            upper.map(|upper| Expr::compare(Comparison::Less, before.depth.clone(), upper));
        let step =
            self.step(repeat, &plan, rows.filter(Vec::from_iter(is_short)), before, side, demand)?;

        let inputs = [(Rel::Values { columns: vec![start], rows: vec![vec![first]] }, start), step];
        let rows = Rel::Recursion(Box::new(Recursion { row, previous, inputs, keep: plan.keep() }));
        let (rows, mut found) = self.unpack(&plan, rows, &Expr::column(row, row_type));
        found.node.state = State::Reached { is_by_edge: repeat.is_required() };
        let is_long =
            Expr::compare(Comparison::GreaterOrEqual, found.depth.clone(), plan.lower.clone());
        self.extend(|left| left.cross_join(rows.filter(vec![is_long])));
        for (name, array) in plan.variables.iter().zip(found.groups) {
            self.declare(&name.value, array.into());
        }
        self.settle()?;
        let edges = integer(repeat.body.links.len() as i64);
        let length = Expr::call(&MULTIPLY, vec![found.depth, edges], Type::Int64);
        Ok(Repeated { end: found.node, path: found.path, length: found.cost.unwrap_or(length) })
    }

    /// Joins `{1}` as a plain pattern, whose tables the planner can read in any order.
    fn once(
        &mut self,
        Repeat { body, .. }: &'w Repeat,
        plan: &Plan<'_>,
        from: &Element,
        side: usize,
        demand: &Demand,
    ) -> Result<Repeated> {
        let (names, count) =
            (std::mem::replace(&mut self.names, self.given.to_vec()), body.links.len());
        let own = self.parts_of(body.conditions.iter().map(Condition::placed));
        let pending = std::mem::replace(&mut self.pending, own);
        let inside = Demand {
            needs_path: demand.needs_path,
            cost: demand.cost.clone(),
            ..Demand::default()
        };
        let mut walked =
            self.chain(body, Anchor::Stop(side * count), Some(from.clone()), &inside)?;
        self.settle_all()?;
        self.pending = pending;
        for named in std::mem::replace(&mut self.names, names) {
            if let Some(name) = plan.variables.iter().find(|name| named.has_name(&name.value)) {
                let (column, of) =
                    (self.binder.new_column(&name.value), self.variables.type_of(name)?);
                let array = construct(vec![named.value.expr], of.clone().array());
                self.declare(&name.value, Expr::column(column, array.data_type.clone()).into());
                self.extend(|rel| rel.map(vec![(column, array)]));
            }
        }
        self.settle()?;
        let path = demand.needs_path.then(|| walked.path(0..count));
        let length = sum(walked.lengths).unwrap_or_else(|| integer(count as i64));
        Ok(Repeated { end: walked.nodes.swap_remove((1 - side) * count), path, length })
    }

    /// Builds the array of goals: for each node, the key of the rows that end there.
    fn keys_of(&mut self, plan: &Plan<'_>, rows: Rel, node: &Element) -> Result<Expr> {
        let (column, key) =
            (self.binder.new_column("goal"), tuple(plan.key_of(plan.lower.clone(), node)));
        let data_type = key.data_type.clone().array();
        let most = ast::Expr::value(ast::Value::Number((Keep::GOALS_MAX + 1).to_string(), false));
        let rows =
            self.binder.first_rows(rows.map(vec![(column, key)]), Vec::new(), None, Some(&most))?;
        Ok(Expr::subquery(SubqueryKind::Array(column), rows, data_type))
    }

    /// Literals are checked at once, and parameters when the recursion begins.
    fn bounds(&mut self, repeat: &Repeat) -> Result<(Expr, Option<Expr>)> {
        let written = [&repeat.lower].into_iter().chain(&repeat.upper);
        let bounds = written.map(|bound| self.binder.count("a quantifier", bound));
        let bounds = bounds.collect::<Result<Vec<Expr>>>()?;
        let literal = |bound: &Expr| match &bound.kind {
            ExprKind::Literal(value) => Some(value.clone()),
            _ => None,
        };
        let upper = bounds.get(1).cloned();
        let lower = match bounds.iter().map(literal).collect::<Option<Vec<Datum>>>() {
            Some(values) => Expr::literal(lower_bound(&values)?, Type::Int64),
            None => Expr::call(&LOWER_BOUND, bounds, Type::Int64),
        };
        Ok((lower, upper))
    }

    fn plan_of(
        &self,
        Repeat { body, .. }: &'w Repeat,
        from: &Element,
        side: usize,
        lower: Expr,
        demand: &Demand,
    ) -> Result<Plan<'w>> {
        let tables = &from.tables | &self.route(body)?.stops[(1 - side) * body.links.len()];
        let key =
            tables.iter().flat_map(|table| self.graph.layout.tables[*table].identity()).collect();
        let mut variables: Vec<&Ident> = Vec::new();
        for name in body.variables() {
            let is_known = variables.iter().any(|known| is_same(&known.value, &name.value));
            variables.extend((!is_known && !name.value.starts_with(ANONYMOUS)).then_some(name));
        }
        let mut awaited = self.pending.iter().flat_map(|pending| &pending.waits);
        let is_examined = !demand.modes.is_empty()
            || awaited.any(|name| variables.iter().any(|own| is_same(&own.value, name)));
        let quota = demand.quota.clone().filter(|_| !is_examined);
        Ok(Plan { tables, key, variables, lower, quota, has_cost: demand.cost.is_some() })
    }

    /// Gives the fields of a row their own columns.
    fn unpack(&mut self, plan: &Plan<'_>, rows: Rel, row: &Expr) -> (Rel, Row) {
        let fields = if let Type::Struct(fields) = &row.data_type { &fields[..] } else { &[] };
        let names = ["table"].into_iter().chain(plan.key.iter().map(|_| "key")).chain(["depth"]);
        let names = names.chain(plan.has_cost.then_some("cost"));
        let names = names.chain(plan.variables.iter().map(|name| &name.value[..])).chain(["path"]);
        let (mut computed, mut values) = (Vec::new(), Vec::new());
        for ((at, Field { of, .. }), name) in fields.iter().enumerate().skip(3).zip(names) {
            let column = self.binder.new_column(name);
            computed.push((column, field(row, at, of)));
            values.push(Expr::column(column, of.clone()));
        }
        let mut groups = values.split_off(plan.key.len() + 2 + usize::from(plan.has_cost));
        let cost = values.pop_if(|_| plan.has_cost);
        let path = groups.split_off(plan.variables.len()).pop();
        let node = Element {
            layout: self.graph.layout.clone(),
            tables: plan.tables.clone(),
            number: values[0].clone(),
            slots: plan.key.iter().copied().zip(values[1..].iter().cloned()).collect(),
            state: State::Referenced,
        };
        (
            rows.map(computed),
            Row { node, depth: values[plan.key.len() + 1].clone(), cost, path, groups },
        )
    }

    /// Extends each row of the last round by one repetition. The body sees no other variable of its
    /// `MATCH`, because those depend on the end at which the path begins.
    fn step(
        &mut self,
        Repeat { body, .. }: &'w Repeat,
        plan: &Plan<'_>,
        rows: Rel,
        before: Row,
        side: usize,
        demand: &Demand,
    ) -> Result<(Rel, Col)> {
        let [deeper, next] = ["depth", "path"].map(|name| self.binder.new_column(name));
        let rows = rows.map(vec![(deeper, Expr::call(&DEEPER, vec![before.depth], Type::Int64))]);
        let names = self.given.to_vec();
        let mut inner = self.inner(rows, names);
        inner.pending = inner.parts_of(body.conditions.iter().map(Condition::placed));
        let count = body.links.len();
        let inside = Demand { cost: demand.cost.clone(), ..Demand::default() };
        let mut walked =
            inner.chain(body, Anchor::Stop(side * count), Some(before.node), &inside)?;
        let (mut rows, names) = inner.finish()?;
        // A pattern that is crossed from the right grows at its start.
        let joined = |old: Expr, mut new: Vec<Expr>| {
            new.insert(if side == 0 { 0 } else { new.len() }, old);
            new
        };
        let path = before.path.map(|old| {
            let (column, path) =
                (self.binder.new_column("path"), self.walk(joined(old, walked.parts(0..count))));
            let reference = Expr::column(column, path.data_type.clone());
            // A part of a path that fits a mode fits it too.
            let checks = demand.modes.iter().map(|mode| mode.check(reference.clone()));
            rows = std::mem::replace(&mut rows, Rel::unit())
                .map(vec![(column, path)])
                .filter(checks.collect());
            reference
        });
        let longer = |(name, old): (&&Ident, Expr)| {
            let value = names.iter().filter(|named| named.has_name(&name.value));
            let value = value.map(|Named { value, .. }| value.expr.clone()).collect();
            let data_type = old.data_type.clone();
            Expr::call(
                &ARRAY_CONCAT,
                joined(old, vec![construct(value, data_type.clone())]),
                data_type,
            )
        };
        let groups = plan.variables.iter().zip(before.groups).map(longer).collect();
        let node = walked.nodes.swap_remove((1 - side) * count);
        let cost = before.cost.and_then(|old| sum([old].into_iter().chain(walked.lengths)));
        let depth = Expr::column(deeper, Type::Int64);
        let row = plan.pack(Row { node, depth, cost, path, groups }, None);
        Ok((rows.map(vec![(next, row)]), next))
    }

    fn walk(&self, parts: impl IntoIterator<Item = Expr>) -> Expr {
        Expr::call(&WALK, parts.into_iter().collect(), self.graph.path_type())
    }
}

fn tuple(fields: Vec<Expr>) -> Expr {
    let described = |value: &Expr| Field { name: String::new(), of: value.data_type.clone() };
    let data_type = Type::Struct(fields.iter().map(described).collect());
    construct(fields, data_type)
}
