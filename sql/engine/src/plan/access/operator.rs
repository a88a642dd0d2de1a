//! Builds the plan nodes of the chosen candidate: a scan, and a residual filter above it.

use super::ordering::fixed_column;
use super::{Candidate, Read};
use crate::plan::Planner;
use crate::plan::condition::{Condition, split};
use crate::plan::estimate::Estimate;
use crate::plan::node::{self, Access, Node, Operator, Sorted};
use crate::plan::restriction::Restrictor;
use crate::plants;
use crate::tree::{Col, Scan, ScanColumn};
use proto::claim::Columns;
use proto::plant::has_fault;
use proto::request::LockMode;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::{Element, Result, Type};

impl Planner {
    /// Builds the nodes that read `columns`. `local` has all columns of the scan.
    ///
    /// In `@enabled AND id = 1 AND title != ''`, the first condition is a *gate*: it uses no column
    /// of the scan, so it is checked once. The key implies the second. The third is residual.
    pub(super) fn build_scan(
        &mut self,
        scan: &Scan,
        local: &BTreeSet<Col>,
        columns: Vec<ScanColumn>,
        conditions: &[Condition],
        best: Candidate<'_>,
    ) -> Result<Arc<Node>> {
        let is_gate =
            |condition: &Condition| !condition.uses_any(local) && !condition.expr.has_subquery();
        let (gates, rest) = split(conditions, is_gate);
        let residual = residual_conditions(scan, &best.reads[0], rest);
        let path = best.reads[0].access_path.path(&scan.table);
        let (tests, untested) = self.compile_tests(scan, (path, &columns), &residual)?;
        let has_filter = !residual.iter().all(Condition::is_hint);
        let accesses = self.compile_reads(best.reads)?;
        let slots = columns.iter().map(|scanned| scanned.column).collect();
        let is_packed = |slot: &usize| {
            scan.table.columns()[columns[*slot].position].data_type == Type::Array(Element::Float32)
                && !self.needed.whole.contains(&columns[*slot].column)
        };
        let operator = Operator::Scan(node::Scan {
            packed: (0..columns.len()).filter(is_packed).collect(),
            table: scan.table.clone(),
            accesses,
            by_id: slots_by_id(scan, &columns),
            claimed: locked_columns(scan, &columns),
            is_target: scan.changes.is_some(),
            columns,
            lock: scan.lock,
            is_for_share: scan.is_for_share,
            is_backward: best.is_backward,
            within: scan.within.clone(),
            gate: self.compile_conditions(&gates, &[])?,
            tests,
            untested: has_filter.then_some(untested),
        });
        if !has_filter {
            return Ok(self.node(operator, slots, best.sorted, best.estimate));
        }

        let rows = best.estimate.read;
        // A column may be fixed only in the rows that pass the filter.
        let input =
            self.node(operator, slots, Sorted::default(), Estimate { rows, ..best.estimate });
        self.filter_node(input, &residual, best.sorted, best.estimate)
    }

    fn compile_reads(&mut self, reads: Vec<Read<'_>>) -> Result<Vec<Access>> {
        let mut accesses = Vec::new();
        for Read { access_path, values, restriction, .. } in reads {
            let values = self.compile_keys(values, &[])?;
            accesses.push(Access { access_path, values, restriction });
        }
        Ok(accesses)
    }
}

/// The conditions that the keys do not imply.
///
/// The order of the rows relies on each condition that fixes a column, so such a hint is checked
/// too (O15).
fn residual_conditions(
    scan: &Scan,
    read: &Read<'_>,
    mut conditions: Vec<Condition>,
) -> Vec<Condition> {
    // One key that fails widens the read to all rows. Its original then lets none of them pass.
    let is_exact = !read.values.iter().any(|value| value.can_fail());
    conditions.retain(|condition| {
        let is_implied = read.implied.iter().any(|expr| std::ptr::eq(*expr, &*condition.expr));
        !is_implied || !is_exact && condition.is_original()
    });
    let restrictor = Restrictor::new(scan, read.access_path.path(&scan.table));
    let is_faulty = has_fault(plants::HINT_FIXES) || has_fault(plants::HINT_FIXES_UNVERIFIED);
    for condition in conditions.iter_mut().filter(|condition| !condition.is_original()) {
        if fixed_column(&restrictor, &condition.expr).is_some() {
            *condition = if is_faulty { condition.hint() } else { condition.copy() };
        }
    }
    conditions
}

/// The id and the slot of each column, sorted by id.
fn slots_by_id(scan: &Scan, columns: &[ScanColumn]) -> Vec<(u32, usize)> {
    let ids = columns.iter().map(|scanned| scan.table.columns()[scanned.position].id);
    let mut slots: Vec<(u32, usize)> = ids.zip(0..).collect();
    slots.sort_unstable();
    slots
}

/// The columns that a scan locks. It decodes only `columns`, so it uses no others (X18).
fn locked_columns(scan: &Scan, columns: &[ScanColumn]) -> Columns {
    let positions: Vec<usize> = columns.iter().map(|scanned| scanned.position).collect();
    match scan.lock {
        LockMode::Shared if scan.is_for_share => Columns::ALL,
        LockMode::Shared => scan.table.columns_to_read(&positions),
        LockMode::Exclusive => {
            let asked = scan.strength.map(|strength| scan.table.row_lock(strength).claim.writes());
            scan.changes.or(asked).unwrap_or_else(|| scan.table.columns_at(positions))
        }
    }
}
