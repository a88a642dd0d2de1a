//! Binds one `MATCH`: its paths, their selectors, and its condition.

use super::Graph;
use super::costs::sum;
use super::element::{Element, integer};
use super::route::{Anchor, equated};
use super::variables::Variables;
use super::walk::{Demand, Pending, Place, Walked, Walker, conjuncts};
use crate::bind::from::Source;
use crate::bind::scope::Named;
use crate::bind::{Binder, is_same};
use crate::googlesql::parse::graph::ast::{ANONYMOUS, Chain, Condition, Link, Path, Selector};
use engine::tree::{Expr, ExprKind, JoinKind, Rel, SortKey, Window, WindowCall, WindowFunction};
use scalar::functions::graphs::PATH_COUNT;
use scalar::order::Comparison;
use scalar::{Datum, Type};
use sqlparser::ast;
use tables::Result;

impl<'b> Binder<'b> {
    pub(super) fn matched_paths(
        &mut self,
        graph: &Graph<'b>,
        Source { rel, names }: Source,
        variables: &Variables,
        paths: &[Path],
        filters: &[(&ast::Expr, Place<'_>)],
        is_optional: bool,
    ) -> Result<Source> {
        let (earlier, given) = (names.clone(), names.len());
        let (left, rel) = if is_optional { (Some(rel), Rel::unit()) } else { (None, rel) };
        let is_repeated =
            is_optional && names.iter().any(|of| variables.position(&of.name).is_some());
        let mut walker = Walker {
            binder: self,
            graph,
            variables,
            rel,
            given: &earlier,
            names,
            pending: Vec::new(),
            late: Vec::new(),
            last: Vec::new(),
            is_repeated,
        };
        walker.paths(paths, filters)?;
        let (mut rel, mut names) = walker.finish()?;
        names.retain(|named| !named.name.starts_with(ANONYMOUS));
        names[given..].sort_by_key(|named| variables.position(&named.name));
        if let Some(left) = left {
            // A second name for an earlier node needs a column that the join can pad.
            let (locals, mut computed) = (self.locals(&rel), Vec::new());
            for named in &mut names[given..] {
                if !named.value.expr.as_column().is_some_and(|column| locals.contains(column)) {
                    *named = self.output(named.clone(), &locals, &mut computed).into_named("");
                }
            }
            rel = left.join(JoinKind::Left, rel.map(computed), Vec::new());
        }
        Ok(Source { rel, names })
    }

    /// Binds the condition of a pattern or of `FILTER`. Equal elements become equal keys.
    pub(super) fn graph_condition(&mut self, condition: &ast::Expr) -> Result<Vec<Expr>> {
        let mut all = Vec::new();
        for part in conjuncts(condition) {
            let bound = self.condition(part, "WHERE")?;
            let element = |name| Element::of(&self.find(std::slice::from_ref(name)).ok()??.0);
            all.extend(match equated(part).map(|names| names.map(element)) {
                Some([Some(left), Some(right)]) => left.same_as(&right),
                _ => bound.conjuncts(),
            });
        }
        Ok(all)
    }
}

impl<'w> Walker<'w, '_> {
    /// Joins the paths, always the one with the best anchor next.
    fn paths(&mut self, paths: &'w [Path], filters: &[(&'w ast::Expr, Place<'w>)]) -> Result<()> {
        for path in paths {
            let mut own = self.parts_of(path.chain.conditions.iter().map(Condition::placed));
            own.retain(|part| {
                path.selector.is_none() || self.concerns_only_ends(&path.chain, part)
            });
            self.pending.extend(own);
        }
        let filters = self.parts_of(filters.iter().copied());
        self.pending.extend(filters);
        // These are the conditions inside each selector.
        let inside = |path: &'w Path| {
            let mut own = self.parts_of(path.chain.conditions.iter().map(Condition::placed));
            own.retain(|part| !self.concerns_only_ends(&path.chain, part));
            (path, Vec::from_iter(own.into_iter().map(|part| (part.condition, part.place))))
        };
        let mut rest = Vec::from_iter(paths.iter().map(inside));
        self.settle()?;
        loop {
            let anchors =
                rest.iter().map(|(path, _)| self.anchor(&path.chain, path.selector.is_some()));
            let Some((next, (_, anchor))) =
                anchors.enumerate().rev().max_by_key(|(_, (hold, _))| *hold)
            else {
                return Ok(());
            };
            let (Path { variable, selector, chain }, conditions) = rest.remove(next);
            let demand = Demand { needs_path: variable.is_some(), ..Demand::default() };
            let walked = match (selector, anchor) {
                (Some(selector), Anchor::Stop(end)) => {
                    self.selected(chain, selector, end, conditions, demand)?
                }
                _ => self.chain(chain, anchor, None, &demand)?,
            };
            if let Some(name) = variable {
                let (column, path) =
                    (self.binder.new_column(&name.value), walked.path(0..chain.links.len()));
                self.declare(&name.value, Expr::column(column, path.data_type.clone()).into());
                self.extend(|rel| rel.map(vec![(column, path)]));
            }
            self.settle()?;
        }
    }

    /// Whether a condition gives the same paths before a selector and after it.
    fn concerns_only_ends(&self, chain: &Chain, part: &Pending<'_>) -> bool {
        let [needed, _] = self.variables_in(part.condition, part.place);
        needed.iter().all(|name| is_at_end(chain, name))
    }

    /// For each node at one end, joins the best paths to each node at the other.
    fn selected(
        &mut self,
        chain: &'w Chain,
        selector: &Selector,
        end: usize,
        conditions: Vec<(&'w ast::Expr, Place<'w>)>,
        demand: Demand,
    ) -> Result<Walked> {
        let tables = self.route(chain)?.stops.swap_remove(end);
        let first = self.stop(&chain.stops[end], &tables, None, true)?;
        self.check_late();
        let quota = match &selector.count {
            None => Expr::literal(Datum::Null, Type::Int64),
            Some(count) => match self.binder.count("the number of paths", count)? {
                count if matches!(count.kind, ExprKind::Literal(Datum::Int64(_))) => count,
                count => Expr::call(&PATH_COUNT, vec![count], Type::Int64),
            },
        };
        // A selector chooses without regard to the values that its inner variables have elsewhere.
        let is_inner = |named: &Named| {
            chain.variables().any(|name| named.has_name(&name.value))
                && !is_at_end(chain, &named.name)
        };
        let visible = Vec::from_iter(self.names.iter().filter(|named| !is_inner(named)).cloned());
        let known = visible.len();
        let cost = selector.is_cheapest.then(|| self.cost_type(chain)).transpose()?;
        // A later round can find a cheaper path to a goal.
        let goals = if cost.is_none() { self.goals(chain, chain.links.len() - end)? } else { None };
        let mut inner = self.inner(Rel::unit(), visible);
        inner.pending = inner.parts_of(conditions);
        let demand = Demand { quota: Some(quota.clone()), goals, cost, ..demand };
        let walked = inner.chain(chain, Anchor::Stop(end), Some(first), &demand)?;
        let (rows, mut names) = inner.finish()?;
        let last = &walked.nodes[chain.links.len() - end];
        let chosen = self.shortest(rows, last, &walked.lengths, selector, quota);
        self.extend(|left| left.cross_join(chosen));
        for Named { name, value, .. } in names.split_off(known) {
            let earlier = self.names.iter().find(|named| named.has_name(&name));
            match earlier.and_then(|named| Element::of(&named.value)).zip(Element::of(&value)) {
                Some((earlier, own)) => self.require(own.same_as(&earlier)),
                None => self.declare(&name, value),
            }
        }
        Ok(walked)
    }

    /// Reads the nodes that can be at the far end of a search, if that takes only their keys. Later
    /// conditions may reject some of them.
    fn goals(&mut self, chain: &Chain, end: usize) -> Result<Option<(Rel, Element)>> {
        let beside = if end == 0 { chain.links.first() } else { chain.links.last() };
        if !matches!(beside, Some(Link::Repeat(_))) {
            return Ok(None);
        }
        let (fillers, tables) = (&chain.stops[end], self.route(chain)?.stops.swap_remove(end));
        let variables = || fillers.iter().flat_map(|filler| &filler.variable);
        if let Some(bound) = variables().find_map(|name| self.bound(name)) {
            return Ok(Some((Rel::unit(), bound)));
        }
        let Some(keys) = variables().find_map(|name| self.whole_key(name, &tables)) else {
            return Ok(None);
        };
        let mut inner = self.inner(Rel::unit(), self.names.clone());
        inner.pending = keys;
        let node = inner.stop(fillers, &tables, None, true)?;
        Ok((inner.late.is_empty() && inner.last.is_empty()).then_some((inner.rel, node)))
    }

    /// Ranks the paths to each last node by their lengths, and keeps the first.
    fn shortest(
        &mut self,
        rows: Rel,
        last: &Element,
        lengths: &[Expr],
        selector: &Selector,
        quota: Expr,
    ) -> Rel {
        let (locals, mut computed) = (self.binder.locals(&rows), Vec::new());
        let slots = last.tables.iter().flat_map(|table| last.layout.tables[*table].identity());
        let key = slots.map(|slot| last.slot(slot)).chain([last.number.clone()]);
        let mut partition = Vec::from_iter(
            key.map(|part| self.binder.column_for(part, "key", &locals, &mut computed)),
        );
        partition.sort();
        partition.dedup();
        let length = sum(lengths.iter().cloned())
            .map(|length| self.binder.column_for(length, "length", &locals, &mut computed));
        let (function, most) = match selector.count {
            None => (WindowFunction::Rank, integer(1)),
            Some(_) => (WindowFunction::RowNumber, quota),
        };
        let rank = self.binder.new_column("rank");
        let order = Vec::from_iter(length.map(|column| SortKey::new(column, false)));
        let window = Window { partition, order, calls: vec![(rank, WindowCall::plain(function))] };
        let is_first =
            Expr::compare(Comparison::LessOrEqual, Expr::column(rank, Type::Int64), most);
        Rel::Window { input: Box::new(rows.map(computed)), window }.filter(vec![is_first])
    }
}

/// Whether a variable is declared for the first or the last node of a chain.
fn is_at_end(chain: &Chain, name: &str) -> bool {
    let ends = chain.stops[0].iter().chain(&chain.stops[chain.links.len()]);
    ends.flat_map(|filler| &filler.variable).any(|own| is_same(&own.value, name))
}
