//! Joins the parts of a path pattern, from its anchor to both ends.
//!
//! A condition is bound as soon as its variables are, because none can enter a recursion later.

use super::Graph;
use super::element::{Element, State};
use super::names::Names;
use super::route::{Anchor, Route};
use super::variables::Variables;
use crate::bind::scope::{Level, Named};
use crate::bind::{Binder, Operand, is_same};
use crate::googlesql::parse::graph::ast::{Chain, Condition, Filler, Link, Mode};
use engine::tree::{Expr, ExprKind, JoinKind, Rel};
use scalar::Type;
use scalar::functions::graphs::{IS_ACYCLIC, IS_SIMPLE, IS_TRAIL, WALK};
use scalar::graph::{Kind, Tables};
use sqlparser::ast::{self, BinaryOperator, Ident};
use std::collections::BTreeSet;
use std::ops::Range;
use tables::Result;

/// Builds the rows of one scope: a `MATCH`, a path with a selector, or the body of a quantifier.
pub(super) struct Walker<'w, 'b> {
    pub binder: &'w mut Binder<'b>,
    pub graph: &'w Graph<'b>,
    pub variables: &'w Variables,
    pub rel: Rel,
    /// The names of the rows before the `MATCH`.
    pub given: &'w [Named],
    pub names: Vec<Named>,
    pub pending: Vec<Pending<'w>>,
    /// The conditions that can fail. They should see only the rows that match.
    pub late: Vec<Expr>,
    /// The conditions that [`check_late`](Self::check_late) must not move: volatile ones, and those of `FILTER`.
    pub last: Vec<Expr>,
    /// Whether the scope runs for each row of another. It then looks all elements up, because a
    /// hash join would read its table each time.
    pub is_repeated: bool,
}

/// A condition, and the variables that it still lacks.
#[derive(Clone)]
pub(super) struct Pending<'w> {
    pub condition: &'w ast::Expr,
    pub place: Place<'w>,
    pub waits: BTreeSet<String>,
}

/// Where a condition is written.
#[derive(Clone, Copy)]
pub(super) enum Place<'w> {
    /// In an element or a subpath with these variables.
    Pattern(&'w [Ident]),
    Where,
    /// In a `FILTER` after the `MATCH`.
    Filter,
}

impl Condition {
    pub(super) fn placed(&self) -> (&ast::Expr, Place<'_>) {
        (&self.expr, Place::Pattern(&self.home))
    }
}

/// What the caller needs to know about a chain, or allows in it.
#[derive(Clone, Default)]
pub(super) struct Demand {
    pub needs_path: bool,
    /// The modes of the patterns around the chain.
    pub modes: Vec<Mode>,
    /// The number of paths that a selector takes between two nodes. NULL stands for all shortest.
    pub quota: Option<Expr>,
    /// The only nodes at which such a path may end, if their keys are known.
    pub goals: Option<(Rel, Element)>,
    /// The type of the costs, if they rank the paths.
    pub cost: Option<Type>,
}

/// A chain that has been joined.
pub(super) struct Walked {
    pub nodes: Vec<Element>,
    /// For each link, its edge or its path. A path is there only if something needs it.
    links: Vec<Option<Expr>>,
    /// What ranks the path: its costs, or else the number of edges in each quantified pattern.
    pub lengths: Vec<Expr>,
    path_type: Type,
}

impl Walked {
    /// The path over some links. A node that is not loaded is in the path beside it.
    pub fn path(&self, links: Range<usize>) -> Expr {
        Expr::call(&WALK, self.parts(links), self.path_type.clone())
    }

    /// The nodes, edges and paths along some links.
    pub fn parts(&self, links: Range<usize>) -> Vec<Expr> {
        let mut parts = Vec::from_iter(self.nodes[links.start].whole().cloned());
        for at in links {
            parts.extend(self.links[at].iter().chain(self.nodes[at + 1].whole()).cloned());
        }
        parts
    }
}

impl Mode {
    pub(super) fn check(self, path: Expr) -> Expr {
        let function = match self {
            Mode::Trail => &IS_TRAIL,
            Mode::Acyclic => &IS_ACYCLIC,
            Mode::Simple => &IS_SIMPLE,
        };
        Expr::call(function, vec![path], Type::Bool)
    }
}

impl<'w, 'b> Walker<'w, 'b> {
    /// A scope that runs for each row of this one, and sees these names.
    pub fn inner(&mut self, rel: Rel, names: Vec<Named>) -> Walker<'_, 'b> {
        let Walker { graph, variables, given, .. } = *self;
        Walker {
            binder: self.binder,
            graph,
            variables,
            rel,
            given,
            names,
            pending: Vec::new(),
            late: Vec::new(),
            last: Vec::new(),
            is_repeated: true,
        }
    }

    pub fn bound(&self, variable: &Ident) -> Option<Element> {
        Element::of(&self.names.iter().find(|named| named.has_name(&variable.value))?.value)
    }

    /// Splits conditions at `AND`, and finds the variables of this `MATCH` that each part lacks.
    pub fn parts_of(
        &self,
        conditions: impl IntoIterator<Item = (&'w ast::Expr, Place<'w>)>,
    ) -> Vec<Pending<'w>> {
        let mut all = Vec::new();
        for (whole, place) in conditions {
            for condition in conjuncts(whole) {
                let [mut waits, _] = self.variables_in(condition, place);
                waits.retain(|name| !self.names.iter().any(|named| named.has_name(name)));
                all.push(Pending { condition, place, waits });
            }
        }
        all
    }

    /// The variables of this `MATCH` that a condition needs, and those that it must not see. If a
    /// subquery in one pattern declares the variable of another, that is a new variable.
    pub fn variables_in(&self, condition: &ast::Expr, place: Place<'_>) -> [BTreeSet<String>; 2] {
        let Names { used, declared, .. } = Names::of(condition);
        let is_hidden = |name: &String| {
            matches!(place, Place::Pattern(home) if !home.iter().any(|own| is_same(&own.value, name)))
                && declared.contains(name)
                && !self.given.iter().any(|named| named.has_name(name))
        };
        let all = used.union(&declared).filter(|name| self.variables.position(name).is_some());
        let (hidden, needed) = all.cloned().partition(is_hidden);
        [needed, hidden]
    }

    /// Gives a variable its value.
    pub fn declare(&mut self, name: &str, value: Operand) {
        self.pending.iter_mut().for_each(|of| of.waits.retain(|other| !is_same(other, name)));
        self.names.push(Named::new("", name, value));
    }

    /// Adds conditions. Those of an inner join leave the planner free to reorder it.
    pub fn require(&mut self, conditions: Vec<Expr>) {
        match &mut self.rel {
            Rel::Join(join) if join.kind == JoinKind::Inner => join.on.extend(conditions),
            _ => self.extend(|rel| rel.filter(conditions)),
        }
    }

    pub fn extend(&mut self, add: impl FnOnce(Rel) -> Rel) {
        self.rel = add(std::mem::replace(&mut self.rel, Rel::unit()));
    }

    /// Binds the conditions that lack no variable.
    pub fn settle(&mut self) -> Result<()> {
        let ready = Vec::from_iter(self.pending.extract_if(.., |of| of.waits.is_empty()));
        for Pending { condition, place, .. } in ready {
            let ([_, hidden], mut names) =
                (self.variables_in(condition, place), self.names.clone());
            names.retain(|named| !hidden.iter().any(|name| named.has_name(name)));
            let level = Level { folds_arrays: true, ..Level::of(names) };
            let (bound, _) =
                self.binder.within(level, |binder| binder.graph_condition(condition))?;
            let fails_by_row = |part: &Expr| {
                matches!(part.kind, ExprKind::Call(..) | ExprKind::Subquery(_))
                    && part.can_fail()
                    && part.uses(|_| true)
            };
            let (late, early): (Vec<Expr>, _) =
                bound.into_iter().partition(|of| of.is_volatile() || of.any(&fails_by_row));
            for of in late {
                let is_last = of.is_volatile() || matches!(place, Place::Filter);
                if is_last { &mut self.last } else { &mut self.late }.push(of);
            }
            self.require(early);
        }
        Ok(())
    }

    /// Checks the late conditions before work that each row makes expensive.
    pub fn check_late(&mut self) {
        let due = std::mem::take(&mut self.late);
        self.extend(|rel| rel.filter(due));
    }

    /// Ends the scope. A condition that still lacks a variable fails with its name.
    pub fn finish(mut self) -> Result<(Rel, Vec<Named>)> {
        self.settle_all()?;
        Ok((self.rel.filter([self.late, self.last].concat()), self.names))
    }

    pub fn settle_all(&mut self) -> Result<()> {
        self.pending.iter_mut().for_each(|of| of.waits.clear());
        let hint = "a quantified pattern, or a path with a selector, sees only its own variables";
        self.settle().map_err(|error| error.with_hint(hint))
    }

    /// Joins a chain. `first` is the node at the anchor, if the caller has it.
    pub fn chain(
        &mut self,
        chain: &'w Chain,
        anchor: Anchor,
        first: Option<Element>,
        demand: &Demand,
    ) -> Result<Walked> {
        let route = self.route(chain)?;
        let loads = !chain.modes.is_empty() || demand.needs_path;
        let stop = |walker: &mut Self, at: usize, place| {
            walker.stop(&chain.stops[at], &route.stops[at], place, loads)
        };
        let (mut nodes, mut links, mut lengths) =
            (Vec::new(), vec![None; chain.links.len()], Vec::new());
        let left = match anchor {
            Anchor::Stop(at) => {
                nodes.push(stop(self, at, first)?);
                at
            }
            Anchor::Edge(at) => {
                let (edge, [left, right]) = self.edge(chain, &route, at, None)?;
                links[at] = edge.whole().cloned();
                nodes.extend([stop(self, at, Some(left))?, stop(self, at + 1, Some(right))?]);
                at
            }
        };
        // Each link comes with the side of the node from which it is crossed.
        let rightwards = (left + nodes.len() - 1..chain.links.len()).map(|at| (at, 0));
        for (at, side) in rightwards.chain((0..left).rev().map(|at| (at, 1))) {
            let from = if side == 0 { &nodes[nodes.len() - 1] } else { &nodes[0] };
            let place = if let Link::Repeat(repeat) = &chain.links[at] {
                let around = demand.for_link(chain, at, side);
                let repeated = self.repeat(repeat, from, side, &around)?;
                links[at] = repeated.path;
                lengths.push(repeated.length);
                repeated.end
            } else {
                let (edge, ends) = self.edge(chain, &route, at, Some((from, side)))?;
                links[at] = edge.whole().cloned();
                if let (Link::Edge(filler, _), Some(of)) = (&chain.links[at], &demand.cost) {
                    lengths.extend(self.cost(filler, of)?);
                }
                ends[1 - side].clone()
            };
            let node = stop(self, at + 1 - side, Some(place))?;
            nodes.insert(if side == 0 { nodes.len() } else { 0 }, node);
        }
        let walked = Walked { nodes, links, lengths, path_type: self.graph.path_type() };
        self.require(
            chain
                .modes
                .iter()
                .map(|(mode, links)| mode.check(walked.path(links.clone())))
                .collect(),
        );
        Ok(walked)
    }

    /// Matches the node patterns of one stop. It reads the node unless enough of it is known.
    pub fn stop(
        &mut self,
        fillers: &[Filler],
        tables: &Tables,
        place: Option<Element>,
        loads: bool,
    ) -> Result<Element> {
        let names = || fillers.iter().flat_map(|filler| &filler.variable);
        let is_enough = |place: &Element| match place.state {
            State::Loaded(_) => true,
            State::Reached { .. } => {
                let has_labels = fillers.iter().any(|filler| filler.labels.is_some());
                !(loads || names().next().is_some() || has_labels && place.has_dynamic_label())
            }
            State::Referenced => false,
        };
        let mut node = match (place, names().find_map(|name| self.bound(name))) {
            (Some(place), _) if is_enough(&place) => place,
            (place, Some(bound)) => {
                self.require(place.as_ref().unwrap_or(&bound).same_as(&bound));
                bound
            }
            (place, None) => self.nodes(fillers, tables, place.as_ref())?,
        };
        if !node.tables.is_subset(tables) {
            self.require(vec![node.is_among(tables)]);
            node.tables = &node.tables & tables;
        }
        self.name(fillers, &node, Kind::Node)?;
        Ok(node)
    }

    /// Binds the variables of an element. One that has a value already must have the same.
    fn name(&mut self, fillers: &[Filler], element: &Element, kind: Kind) -> Result<()> {
        // The choice of its tables has checked the declared labels.
        for labels in
            fillers.iter().flat_map(|of| &of.labels).filter(|_| element.has_dynamic_label())
        {
            self.require(element.has_labels(kind, labels)?.conjuncts());
        }
        for name in fillers.iter().flat_map(|filler| &filler.variable) {
            match self.bound(name) {
                Some(bound) => self.require(element.same_as(&bound)),
                None => self.declare(&name.value, element.operand(self.variables.type_of(name)?)),
            }
        }
        self.settle()
    }

    /// Matches the edge of a link. Returns it, and the nodes that it references on both sides.
    fn edge(
        &mut self,
        chain: &Chain,
        route: &Route,
        at: usize,
        from: Option<(&Element, usize)>,
    ) -> Result<(Element, [Element; 2])> {
        let Link::Edge(filler, direction) = &chain.links[at] else {
            return Err(tables::Error::internal("expected an edge, found a quantified pattern"));
        };
        let (edge, ends) = self.edges(filler, *direction, &route.ways[at], from)?;
        self.name(std::slice::from_ref(filler), &edge, Kind::Edge)?;
        Ok((edge, ends))
    }
}

/// The operands of `AND` at all depths.
pub(super) fn conjuncts(condition: &ast::Expr) -> Vec<&ast::Expr> {
    let (mut open, mut all) = (vec![condition], Vec::new());
    while let Some(next) = open.pop() {
        match next {
            ast::Expr::BinaryOp { left, op: BinaryOperator::And, right } => {
                open.extend([&**right, left])
            }
            ast::Expr::Nested(inner) => open.push(inner),
            _ => all.push(next),
        }
    }
    all
}
