//! Serves `ORDER BY distance LIMIT k` from a vector index (N8).
//!
//! ```text
//!   VectorSearch ─┬─ Limit ─ Sort ─ Compute ─ Filter ─ the rows of the candidates
//!                 └─ Limit ─ Sort ─ Compute ─ Filter ─ the table, if too few candidates pass
//! ```
//! The rows must come from one table. A join below the limit gets the exact plan.

use super::Planner;
use super::access::unqualified_name;
use super::condition::Condition;
use super::estimate::Goal;
use super::node::{Nearest, Node, Operator, Sort, Sorted};
use crate::tree::{Col, Expr, ExprKind, Rel, Scan, SortKey};
use scalar::Type;
use scalar::functions::arrays::vectors::{Accuracy, Distance, IS_INDEXABLE};
use scalar::postgres::order::KEY;
use std::sync::Arc;
use tables::Result;
use tables::catalog::TableIndex;
use tables::vectors::Metric;

/// Keys that lead to at most so many rows cost less than a search, and give the exact answer.
const KEYED_ROWS_MAX: f64 = 2_000.0;

/// A table, and the filters and computed columns above it.
struct Chain<'r> {
    scan: &'r Scan,
    conditions: Vec<&'r Expr>,
    computed: Vec<&'r (Col, Expr)>,
}

/// A sort key that measures a column of the table.
struct Measured<'r> {
    distance: Distance,
    /// The column, and its position in the table.
    vector: Expr,
    position: usize,
    /// The other vector, and perhaps options.
    arguments: Vec<&'r Expr>,
}

/// An argument of a distance, without its conversion from FLOAT32. Distances read both widths.
pub(super) fn unwidened(argument: &Expr) -> &Expr {
    use scalar::{functions::casts, postgres};
    let ExprKind::Call(function, operands) = &argument.kind else { return argument };
    let is_widening = [&casts::CAST, &postgres::casts::CAST].contains(function)
        && argument.data_type.element() == Some(&Type::Float64)
        && operands[0].data_type.element() == Some(&Type::Float32);
    if is_widening { &operands[0] } else { argument }
}

impl<'r> Chain<'r> {
    fn of(mut rel: &'r Rel) -> Option<Chain<'r>> {
        let (mut conditions, mut computed) = (Vec::new(), Vec::new());
        loop {
            rel = match rel {
                Rel::Scan(scan) => return Some(Chain { scan, conditions, computed }),
                Rel::Filter { input, conditions: own } => {
                    conditions.extend(own);
                    input
                }
                Rel::Map { input, columns } => {
                    computed.extend(columns);
                    input
                }
                _ => return None,
            };
        }
    }

    fn definition(&self, column: Col) -> Option<&'r Expr> {
        let (_, expr) = self.computed.iter().find(|(own, _)| *own == column)?;
        Some(self.resolved(expr))
    }

    /// Follows columns that only name another value.
    fn resolved(&self, expr: &'r Expr) -> &'r Expr {
        expr.as_column().and_then(|column| self.definition(column)).unwrap_or(expr)
    }

    fn position(&self, column: Col) -> Option<usize> {
        Some(self.scan.columns.iter().find(|scanned| scanned.column == column)?.position)
    }

    /// Returns `None` unless the key puts the rows that are nearest to one vector first.
    fn measured(&self, key: &SortKey) -> Option<Measured<'r>> {
        let value = match self.definition(key.column)? {
            Expr { kind: ExprKind::Call(function, of), .. } if **function == KEY => {
                self.resolved(&of[0])
            }
            value => value,
        };
        let ExprKind::Call(function, arguments) = &value.kind else { return None };
        let distance = Distance::of(function).filter(|of| of.descends == key.is_descending)?;
        let mut arguments = Vec::from_iter(arguments.iter().map(|of| self.resolved(unwidened(of))));
        let position_of = |argument: &Expr| self.position(argument.as_column()?);
        let own = arguments[..2].iter().position(|argument| position_of(argument).is_some())?;
        let vector = arguments.remove(own).clone();
        let is_local =
            |column: Col| self.position(column).is_some() || self.definition(column).is_some();
        let is_fixed = arguments.iter().all(|of| !of.uses(is_local) && !of.is_volatile());
        let is_served = match distance.accuracy {
            Accuracy::Exact => false,
            Accuracy::OfIndexedRows => true,
            Accuracy::OfAllRows => !key.has_nulls_first,
        };
        let position = position_of(&vector).filter(|_| is_fixed && is_served)?;
        Some(Measured { distance, vector, position, arguments })
    }
}

impl Planner {
    /// Returns `None` if no vector index serves the goal.
    pub(super) fn nearest(
        &mut self,
        input: &Rel,
        goal: Goal<'_>,
        clauses: [Option<&Expr>; 2],
    ) -> Result<Option<Arc<Node>>> {
        let Some((key, chain)) =
            goal.order.first().filter(|_| goal.limit.is_some()).zip(Chain::of(input))
        else {
            return Ok(None);
        };
        let Some(measured) = chain.measured(key).filter(|_| !input.has_effects()) else {
            return Ok(None);
        };
        let Some(index) = self.vector_index(&chain, &measured) else { return Ok(None) };

        let is_cosine = Expr::literal(measured.distance.metric == Metric::Cosine, Type::Bool);
        let is_indexed =
            Expr::call(&IS_INDEXABLE, vec![measured.vector.clone(), is_cosine], Type::Bool);
        let indexed = vec![Condition::new(is_indexed)];
        let omits_others = measured.distance.accuracy == Accuracy::OfIndexedRows;
        let all =
            self.plan(input, if omits_others { indexed.clone() } else { Vec::new() }, Goal::ALL)?;
        let is_keyed = all.estimate.open_scans == 0 && all.estimate.read <= KEYED_ROWS_MAX;
        let exact = self.limit(all, goal, clauses)?;
        if is_keyed && chain.scan.forced.is_none() || chain.scan.table.is_temporary() {
            return Ok(Some(exact));
        }

        let was_repeated = std::mem::take(&mut self.is_repeated);
        let enclosing = std::mem::replace(&mut self.fetched, measured.vector.as_column());
        let fetched = self.plan(input, indexed, Goal::ALL);
        (self.is_repeated, self.fetched) = (was_repeated, enclosing);
        let first = self.limit(fetched?, goal, clauses)?;
        let Some(fetch) = leading_scan(&first) else { return Ok(Some(exact)) };

        let columns =
            Vec::from_iter(first.columns.iter().copied().filter(|own| exact.columns.contains(own)));
        let (sorted, estimate) =
            (Sorted { keys: goal.order.to_vec(), ..Sorted::default() }, exact.estimate);
        let [first, exact] = [first, exact]
            .map(|plan| plan.slots(columns.iter().copied()).map(|slots| (plan, slots)));
        let is_implied =
            |condition: &&Expr| **condition == measured.vector.clone().is_null().negated();
        let nearest = Nearest {
            plans: [first?, exact?],
            fetch,
            index,
            has_filter: !chain.conditions.iter().all(is_implied),
            arguments: self.compile_all(measured.arguments, &[])?,
        };
        Ok(Some(self.node(Operator::Nearest(Box::new(nearest)), columns, sorted, estimate)))
    }

    /// The position of an index that has all wanted rows with a vector (A2). A partial one is smaller.
    fn vector_index(&mut self, chain: &Chain<'_>, measured: &Measured<'_>) -> Option<usize> {
        let Chain { scan, conditions, .. } = chain;
        let conditions =
            Vec::from_iter(conditions.iter().map(|expr| Condition::new((*expr).clone())));
        let never_null = self.never_null(scan, &scan.columns, &conditions);
        let has_value = |position: &usize| {
            *position == measured.position
                || scan.table.columns()[*position].has_no_null()
                || never_null.contains_key(position)
        };
        let fits = |(_, index): &(usize, &TableIndex)| {
            index
                .definition()
                .vectors
                .as_ref()
                .is_some_and(|of| of.metric == measured.distance.metric)
                && index.indexed() == [measured.position]
                && index.is_public()
                && !index.definition().is_search_disabled()
                && index.required().iter().all(has_value)
                && scan
                    .forced
                    .as_ref()
                    .is_none_or(|name| name.eq_ignore_ascii_case(unqualified_name(index)))
        };
        let fitting = scan.table.indexes().iter().enumerate().filter(fits);
        let best = fitting.max_by_key(|(_, index)| index.required().len());
        best.map(|(position, _)| position).filter(|_| scan.within.is_none())
    }
}

/// The scan that gets the keys which a consumer has chosen.
fn leading_scan(node: &Arc<Node>) -> Option<Arc<Node>> {
    match &node.operator {
        Operator::Scan(_) => Some(node.clone()),
        Operator::Filter { input, .. }
        | Operator::Map { input, .. }
        | Operator::Sort(Sort { input, .. })
        | Operator::Limit { input, .. } => leading_scan(input),
        _ => None,
    }
}
