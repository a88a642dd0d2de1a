//! Plans the way along a path pattern: which tables can match its parts, and where it begins.

use super::walk::{Pending, Walker};
use crate::bind::is_same;
use crate::googlesql::parse::graph::ast::{Chain, Direction, Filler, Labels, Link, Repeat};
use crate::googlesql::parse::position;
use crate::syntax::walk;
use scalar::graph::{Kind, Layout, Tables};
use sqlparser::ast::{BinaryOperator, Expr, Ident, InTarget, Value};
use std::ops::ControlFlow;
use tables::catalog::ElementTable;
use tables::{Error, Result, nearest};

/// The tables that can match the parts of a chain.
pub(super) struct Route {
    pub stops: Vec<Tables>,
    /// For each link that is one edge.
    pub ways: Vec<Vec<Way>>,
}

/// An edge table in one direction.
#[derive(Clone, Copy)]
pub(super) struct Way {
    pub table: usize,
    /// Whether its source is on the right.
    pub is_reversed: bool,
    /// The node tables on the left and on the right.
    pub nodes: [usize; 2],
}

/// The part of a chain that is read first.
#[derive(Clone, Copy)]
pub(super) enum Anchor {
    Stop(usize),
    Edge(usize),
}

/// How far conditions narrow an element, without other elements of its pattern.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hold {
    Free,
    Filtered,
    Equal,
    Keyed,
    Bound,
}

impl<'w> Walker<'w, '_> {
    /// Narrows the tables by labels and conditions, and then by the ends of the edges.
    pub(super) fn route(&self, chain: &Chain) -> Result<Route> {
        let stops = chain.stops.iter().map(|fillers| self.candidates(fillers, Kind::Node));
        let mut route = Route { stops: stops.collect::<Result<_>>()?, ways: Vec::new() };
        for (at, link) in chain.links.iter().enumerate() {
            route.ways.push(match link {
                Link::Edge(filler, direction) => self.ways(filler, *direction)?,
                Link::Repeat(repeat) if repeat.is_required() => {
                    let body = self.route(&repeat.body)?.stops;
                    route.stops[at].retain(|table| body[0].contains(table));
                    route.stops[at + 1].retain(|table| body[body.len() - 1].contains(table));
                    Vec::new()
                }
                Link::Repeat(_) => Vec::new(),
            });
        }
        // One pass in each direction is enough for a chain.
        let edges = (0..chain.links.len()).filter(|at| matches!(chain.links[*at], Link::Edge(..)));
        for at in edges.clone().chain(edges.rev()) {
            let (ways, stops) = (&mut route.ways[at], &mut route.stops[at..at + 2]);
            ways.retain(|way| stops.iter().zip(way.nodes).all(|(stop, node)| stop.contains(&node)));
            for (side, stop) in stops.iter_mut().enumerate() {
                *stop = ways.iter().map(|way| way.nodes[side]).collect();
            }
        }
        Ok(route)
    }

    fn ways(&self, filler: &Filler, direction: Direction) -> Result<Vec<Way>> {
        let mut all = Vec::new();
        for table in self.candidates(std::slice::from_ref(filler), Kind::Edge)? {
            let Some([(source, _), (destination, _)]) = self.graph.layout.tables[table].ends else {
                continue;
            };
            if direction != Direction::Left {
                all.push(Way { table, is_reversed: false, nodes: [source, destination] });
            }
            if direction != Direction::Right {
                all.push(Way { table, is_reversed: true, nodes: [destination, source] });
            }
        }
        Ok(all)
    }

    /// The tables that fit all patterns of one element. A missing property meets no comparison.
    fn candidates(&self, fillers: &[Filler], kind: Kind) -> Result<Tables> {
        let layout = &self.graph.layout;
        let mut tables = layout.tables_with(kind, |_| true);
        for Filler { variable, labels, .. } in fillers {
            tables = &tables & &labelled(layout, kind, labels.as_ref())?;
            let Some(variable) = variable else { continue };
            if let Some(bound) = self.bound(variable) {
                tables = &tables & &bound.tables;
            }
            for (name, _) in self.pending.iter().filter_map(|of| compared(of.condition, variable)) {
                let is_it = |slot: &usize| is_same(&layout.slots[*slot].name, &name.value);
                tables.retain(|table| {
                    let of = &layout.tables[*table];
                    of.dynamic_properties.is_some() || of.properties.iter().any(is_it)
                });
            }
        }
        Ok(tables)
    }

    /// The part with the best hold, and the first of several. A selector must begin at an end.
    pub(super) fn anchor(&self, chain: &Chain, needs_end: bool) -> (Hold, Anchor) {
        let last = chain.links.len();
        let stops = (0..=last).filter(|at| !needs_end || [0, last].contains(at));
        let stops = stops.map(|at| (self.hold(&chain.stops[at]), Anchor::Stop(at)));
        let edges = chain.links.iter().enumerate().filter_map(|(at, link)| match link {
            Link::Edge(edge, _) if !needs_end => {
                Some((self.hold(std::slice::from_ref(edge)), Anchor::Edge(at)))
            }
            _ => None,
        });
        let best = stops.chain(edges).rev().max_by_key(|(hold, _)| *hold);
        best.unwrap_or((Hold::Free, Anchor::Stop(0)))
    }

    fn hold(&self, fillers: &[Filler]) -> Hold {
        let of_variable = |variable: &Ident| {
            if self.bound(variable).is_some() {
                return Hold::Bound;
            }
            let is_own = |name: &String| is_same(name, &variable.value);
            let own = self
                .pending
                .iter()
                .filter(|of| !of.waits.is_empty() && of.waits.iter().all(is_own));
            let hold = |condition: &Expr| match compared(condition, variable) {
                Some((property, true))
                    if self.graph.declared.iter().any(|of| begins_key(of, property)) =>
                {
                    Hold::Keyed
                }
                Some((_, true)) => Hold::Equal,
                _ if equated(condition).is_some() => Hold::Keyed,
                _ => Hold::Filtered,
            };
            own.map(|of| hold(of.condition)).max().unwrap_or(Hold::Free)
        };
        fillers
            .iter()
            .flat_map(|filler| &filler.variable)
            .map(of_variable)
            .max()
            .unwrap_or(Hold::Free)
    }

    /// The conditions that list values for a variable, if they cover the key of each of these tables.
    pub(super) fn whole_key(&self, variable: &Ident, tables: &Tables) -> Option<Vec<Pending<'w>>> {
        let lists = |of: &Pending<'w>| {
            let (property, is_equal) = compared(of.condition, variable)?;
            let is_ready = of.waits.iter().all(|name| is_same(name, &variable.value));
            (is_equal && is_ready && !has_query(of.condition)).then(|| (property, of.clone()))
        };
        let (properties, conditions): (Vec<_>, Vec<_>) =
            self.pending.iter().filter_map(lists).unzip();
        let is_covered = |table: &ElementTable| {
            table
                .key
                .iter()
                .all(|column| properties.iter().any(|name| is_column(table, name, column)))
        };
        let is_known = tables.iter().all(|table| is_covered(&self.graph.declared[*table]));
        is_known.then_some(conditions)
    }
}

fn has_query(condition: &Expr) -> bool {
    let found = walk::expressions(condition, |part| match part {
        Expr::Subquery(_)
        | Expr::Exists { .. }
        | Expr::In { target: InTarget::Subquery(_), .. } => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    });
    found.is_break()
}

/// Whether a property is the first column of a table's key.
fn begins_key(table: &ElementTable, name: &Ident) -> bool {
    table.key.first().is_some_and(|column| is_column(table, name, column))
}

fn is_column(table: &ElementTable, name: &Ident, column: &str) -> bool {
    let mut all = table.labels.iter().flat_map(|label| &label.properties);
    let found = all.find(|property| is_same(&property.name, &name.value));
    found.is_some_and(|property| is_same(property.value.trim_matches('`'), column))
}

impl Repeat {
    /// Whether the text shows that the body matches at least once.
    pub(super) fn is_required(&self) -> bool {
        matches!(&self.lower, Expr::Value(literal)
            if matches!(&literal.value, Value::Number(digits, _) if digits.parse::<u64>().is_ok_and(|n| n > 0)))
    }
}

/// The property of a variable that a condition compares, and whether it asks for equal values.
fn compared<'e>(condition: &'e Expr, variable: &Ident) -> Option<(&'e Ident, bool)> {
    use BinaryOperator::{Eq, Gt, GtEq, Lt, LtEq};
    let property = |side: &'e Expr| match side {
        Expr::CompoundIdentifier(path)
            if path.len() == 2 && is_same(&path[0].value, &variable.value) =>
        {
            path.last()
        }
        _ => None,
    };
    match condition {
        Expr::BinaryOp { left, op: op @ (Eq | Lt | LtEq | Gt | GtEq), right } => {
            Some((property(left).or_else(|| property(right))?, *op == Eq))
        }
        Expr::In { expr, negated: false, .. } => Some((property(expr)?, true)),
        _ => None,
    }
}

/// The two names, if a condition is `a = b`.
pub(super) fn equated(condition: &Expr) -> Option<[&Ident; 2]> {
    let Expr::BinaryOp { left, op: BinaryOperator::Eq, right } = condition else { return None };
    let (Expr::Identifier(left), Expr::Identifier(right)) = (&**left, &**right) else {
        return None;
    };
    Some([left, right])
}

/// The node tables or the edge tables whose elements can match a label expression.
pub(super) fn labelled(layout: &Layout, kind: Kind, labels: Option<&Labels>) -> Result<Tables> {
    Ok(&declaring(layout, kind, labels)?
        | &layout.tables_with(kind, |of| of.dynamic_label.is_some()))
}

/// Those whose declared labels match.
pub(super) fn declaring(layout: &Layout, kind: Kind, labels: Option<&Labels>) -> Result<Tables> {
    let all = || layout.tables_with(kind, |_| true);
    let part = |labels| declaring(layout, kind, Some(labels));
    match labels {
        None | Some(Labels::Any) => Ok(all()),
        Some(Labels::Not(inner)) => Ok(&all() - &part(inner)?),
        Some(Labels::And(parts)) => parts.iter().try_fold(all(), |both, of| Ok(&both & &part(of)?)),
        Some(Labels::Or(parts)) => {
            parts.iter().try_fold(Tables::new(), |any, of| Ok(&any | &part(of)?))
        }
        Some(Labels::Name(name)) => {
            let has_it = |labels: &[String]| labels.iter().any(|label| is_same(label, &name.value));
            if layout
                .tables
                .iter()
                .any(|table| table.dynamic_label.is_some() || has_it(&table.labels))
            {
                return Ok(layout.tables_with(kind, |table| has_it(&table.labels)));
            }
            let known = layout.tables.iter().flat_map(|table| &table.labels).map(String::as_str);
            let hint = nearest(&name.value, known).map(|meant| format!("did you mean `{meant}`?"));
            let error = Error::unknown_object("label", &name.value).at(position(name.span));
            Err(hint.into_iter().fold(error, Error::with_hint))
        }
    }
}
