//! Rows that a subquery would compute again for each outer row are hashed once instead (O14).

use super::condition::{Condition, split};
use super::estimate::{Estimate, Goal};
use super::node::{Hashed, Node, Operator, Sorted};
use super::system::key_among;
use super::{Planner, Rule};
use crate::plants;
use crate::tree::{Col, Expr, Rel};
use proto::plant::has_fault;
use std::sync::Arc;
use tables::Result;

impl Planner {
    /// Whether the conditions compare a relation with outer rows, but cannot narrow its work. A
    /// scan decides this for itself.
    pub(super) fn needs_spool(&self, rel: &Rel, conditions: &[Condition]) -> bool {
        if !self.is_repeated || conditions.is_empty() || !self.has(Rule::Spool) {
            return false;
        }
        let passing: &[Col] = match rel {
            Rel::System { columns, keys, .. }
                if key_among(conditions, columns, keys)
                    .is_some_and(|(_, of)| of.uses(|_| true)) =>
            {
                return false;
            }
            Rel::System { .. } | Rel::File { .. } | Rel::Values { .. } | Rel::Unnest { .. } => &[],
            Rel::Map { input, .. } if matches!(**input, Rel::Unnest { .. }) => &[],
            Rel::Order { limit: Some(_), .. } | Rel::Recursion(_) => &[],
            Rel::Aggregate { keys, .. } => keys,
            Rel::Window { window, .. } => &window.partition,
            _ => return false,
        };
        let local = rel.columns();
        let is_correlated = |condition: &&Condition| {
            condition.uses_any(&local)
                && condition.columns.iter().any(|column| !local.contains(column))
        };
        let stays = |condition: &Condition| {
            condition
                .columns
                .iter()
                .any(|column| local.contains(column) && !passing.contains(column))
        };
        let mut correlated = conditions.iter().filter(is_correlated).peekable();
        let mut is_useful = correlated.peek().is_some() && correlated.all(stays);
        rel.each_expr(&mut |expr| is_useful &= !expr.is_volatile());
        is_useful && rel.outer_columns().is_empty()
    }

    /// Hashes a relation once, by its side of the equalities with outer columns.
    pub(super) fn spool(&mut self, rel: &Rel, conditions: &[Condition]) -> Result<Arc<Node>> {
        let local = rel.columns();
        let is_local = |column: Col| local.contains(&column);
        let is_shared =
            |condition: &Condition| condition.columns.iter().all(|column| is_local(*column));
        let (shared, correlated) = split(conditions, is_shared);
        let was_repeated = std::mem::replace(&mut self.is_repeated, false);
        let input = self.plan(rel, shared, Goal::ALL);
        self.is_repeated = was_repeated;
        let input = input?;
        let equalities = correlated
            .iter()
            .filter_map(|condition| condition.equality(is_local, |column| !is_local(column)));
        let (keys, probes): (Vec<&Expr>, Vec<&Expr>) = equalities.unzip();
        let columns = input.columns.clone();
        let all = input.estimate;
        let values = self.known.distinct_of(&keys).unwrap_or(all.rows.sqrt()).max(1.0);
        let bucket = Estimate::in_memory(all.rows / values);
        let shared = all.shared + all.held(true).total;
        let estimate = Estimate { startup: 0.0, total: bucket.total, shared, ..bucket.after(all) };
        let keys = self.compile_keys(keys, &input.columns)?;
        let table = Hashed { input, keys, probes: self.compile_keys(probes, &[])? };
        let operator = Operator::Spool { cell: self.new_cell(), table };
        let spool = self.node(operator, columns, Sorted::default(), estimate);
        let residual: &[Condition] = if has_fault(plants::WRONG_SPOOL) { &[] } else { &correlated };
        // The estimate has counted the equalities already.
        self.filter_estimated(spool, residual, estimate)
    }
}
