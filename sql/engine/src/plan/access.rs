//! Chooses how a scan reads its table: by the primary key, by an index, or by several (O9).

use super::condition::{Condition, split};
use super::estimate::{Estimate, Goal, Narrowed};
use super::node::{self, Access, Node, Operator, Sorted};
use super::restriction::{Narrowing, Restriction, Restrictor};
use super::{Planner, Rule};
use crate::plant::{Fault, planted};
use crate::tree::{Col, Expr, ExprKind, Rel, Scan, ScanColumn, SortKey};
use proto::claim::Columns;
use proto::request::LockMode;
use scalar::Datum;
use scalar::functions::search::SEARCHES;
use scalar::order::Comparison;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::catalog::Path;
use tables::internal::Result;
use tables::read::{Constraint, Constraints, Way, choose};

/// Under a limit, a scan is expected to check this many rows for each that it returns.
const ROWS_PER_RESULT: f64 = 1_000.0;

/// One way to read a scan's rows.
struct Candidate<'e> {
    /// One, or one for each index of an `OR`.
    reads: Vec<Read<'e>>,
    estimate: Estimate,
    /// The number of conditions that do not narrow the keys.
    unused: usize,
    sorted: Sorted,
    is_backward: bool,
}

/// An [`Access`] before its values are compiled.
struct Read<'e> {
    way: Way,
    values: Vec<&'e Expr>,
    restriction: Option<Restriction>,
    /// The conditions that a whole key makes true, so that they need no second check.
    ensured: Vec<&'e Expr>,
}

impl Candidate<'_> {
    /// The conditions that the keys do not ensure. The order of the rows relies on each condition
    /// that fixes a column, so such a hint is checked too (O15).
    fn left_to_check(&self, scan: &Scan, mut conditions: Vec<Condition>) -> Vec<Condition> {
        let read = &self.reads[0];
        // One key that fails widens the read to all rows. Its original then lets none of them pass.
        let is_exact = !read.values.iter().any(|value| value.can_fail());
        conditions.retain(|condition| {
            let is_key = read.ensured.iter().any(|key| std::ptr::eq(*key, &*condition.expr));
            !is_key || !is_exact && condition.is_original()
        });
        let restrictor = Restrictor::new(scan, read.way.path(&scan.table));
        let is_faulty = planted(Fault::HintFixes) || planted(Fault::HintFixesUnverified);
        for condition in conditions.iter_mut().filter(|condition| !condition.is_original()) {
            if fixed_column(&restrictor, &condition.expr).is_some() {
                *condition = if is_faulty { condition.hint() } else { condition.copy() };
            }
        }
        conditions
    }
}

impl Planner {
    pub(super) fn scan(
        &mut self,
        scan: &Scan,
        conditions: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let own: BTreeSet<Col> = scan.columns.iter().map(|of| of.column).collect();
        let columns: Vec<ScanColumn> =
            scan.columns.iter().filter(|of| self.needed.contains(&of.column)).copied().collect();
        self.tables.insert(scan.table.id(), scan.table.clone());
        self.has_exclusive_scan |= scan.lock == LockMode::Exclusive;
        self.known.add_scan(scan);
        let rewritten = self.rewritten_for(scan, &columns, conditions, goal)?;
        let conditions = rewritten.as_deref().unwrap_or(conditions);
        let best = self.cheapest(scan, &columns, conditions, goal)?;
        self.has_choice |= best.reads.iter().any(|read| matches!(read.way, Way::Rows(_)));
        let is_correlated = |of: &Condition| of.columns.iter().any(|column| !own.contains(column));
        if self.is_repeated
            && self.has(Rule::Spool)
            && !best.estimate.is_keyed
            && conditions.iter().any(|of| is_correlated(of) && of.uses_any(&own))
        {
            return self.spool(&Rel::Scan(scan.clone()), conditions);
        }
        let (gates, rest) = split(conditions, |of| !of.uses_any(&own) && !of.expr.has_subquery());
        let checked = best.left_to_check(scan, rest);
        let tests = self.compile_tests(scan, best.reads[0].way.path(&scan.table), &checked)?;
        let mut accesses = Vec::new();
        for Read { way, values, restriction, .. } in best.reads {
            accesses.push(Access { way, values: self.compile_keys(values, &[])?, restriction });
        }
        let slots = columns.iter().map(|of| of.column).collect();
        let operator = Operator::Scan(node::Scan {
            table: scan.table.clone(),
            accesses,
            by_id: by_id(scan, &columns),
            claimed: claimed(scan, &columns),
            is_target: scan.changes.is_some(),
            columns,
            lock: scan.lock,
            is_backward: best.is_backward,
            within: scan.within.clone(),
            gate: self.compile_conditions(&gates, &[])?,
            tests,
        });
        if checked.iter().all(Condition::is_hint) {
            return Ok(self.node(operator, slots, best.sorted, best.estimate));
        }
        let rows = if self.is_informed() { best.estimate.read } else { best.estimate.rows };
        // A column may be fixed only in the rows that pass the filter.
        let read =
            self.node(operator, slots, Sorted::default(), Estimate { rows, ..best.estimate });
        self.filter_claiming(read, &checked, best.sorted, best.estimate)
    }

    /// Returns the conditions with their subqueries in a cheaper form, if there is one.
    fn rewritten_for(
        &mut self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Option<Vec<Condition>>> {
        if let Some(rows) = self.rows_of(scan).filter(|_| self.trusts()) {
            let is_own = |column: Col| columns.iter().any(|own| own.column == column);
            // A limit may stop the scan early.
            let rows = goal.limit.map_or(rows, |limit| rows.min(limit * ROWS_PER_RESULT));
            return self.cheapest_forms(conditions, rows, &is_own).map(Some);
        }
        let Some(lookups) = self.with_lookups(conditions)? else { return Ok(None) };
        // Lookups pay only if other conditions leave few rows.
        let are_few = self.cheapest(scan, columns, &lookups, goal)?.estimate.open_scans == 0;
        Ok(are_few.then_some(lookups))
    }

    /// The number of rows in a scan's table, if a sample tells it.
    fn rows_of(&self, scan: &Scan) -> Option<f64> {
        self.known.sample(scan).filter(|_| self.is_informed()).map(|of| of.rows().max(1.0))
    }

    fn cheapest<'e>(
        &mut self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &'e [Condition],
        goal: Goal<'_>,
    ) -> Result<Candidate<'e>> {
        let ways = self.ways(scan, columns, conditions)?;
        let usable = conditions.iter().filter(|of| !of.is_volatile && self.has(Rule::Spans));
        let exprs: Vec<&Expr> = usable.map(|of| &*of.expr).collect();
        let mut candidates = Vec::new();
        for way in &ways {
            candidates.push(self.candidate(scan, *way, &exprs, goal)?);
        }
        if ways.len() > 1 && self.has(Rule::IndexUnion) {
            candidates.extend(self.index_union(scan, &ways, &exprs)?);
        }
        if let Some(search) = self.search(scan, conditions)? {
            candidates.retain(|_| scan.forced.is_none());
            candidates.push(search);
        }
        // The conditions keep the same rows, whichever path reads them.
        let least = |rows: &dyn Fn(&Candidate<'_>) -> f64| {
            candidates.iter().map(rows).fold(f64::INFINITY, f64::min)
        };
        let checked = match self.rows_of(scan) {
            Some(rows) => {
                let is_own = |column: Col| columns.iter().any(|own| own.column == column);
                let checked =
                    self.checking(Estimate { rows, ..Estimate::default() }, conditions, &is_own)?;
                Estimate { rows: checked.rows.min(least(&|of| of.estimate.rows)), ..checked }
            }
            None => Estimate {
                rows: least(&|of| of.estimate.filtered(of.unused).rows),
                ..Estimate::default()
            },
        };
        for Candidate { estimate, .. } in &mut candidates {
            *estimate = Estimate {
                rows: checked.rows,
                is_trusted: self.trusts(),
                ..estimate.with(checked)
            };
        }
        let rank = |of: &Candidate<'_>| goal.rank(of.estimate, of.sorted.prefix_of(goal.order));
        // A whole key is certain, and all else is a guess.
        let is_guess = |of: &Candidate<'_>| !of.sorted.is_single();
        let best = candidates.into_iter().min_by(|one, other| {
            is_guess(one).cmp(&is_guess(other)).then(rank(one).compare(&rank(other)))
        });
        best.ok_or_else(|| tables::Error::internal("a table has no primary key"))
    }

    /// The paths that have all rows that can meet the conditions (A2), the primary key first.
    fn ways(
        &self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &[Condition],
    ) -> Result<Vec<Way>> {
        let table = &*scan.table;
        let is_never_null = |of: &&ScanColumn| {
            conditions.iter().any(|condition| condition.rejects_null(&|column| column == of.column))
        };
        let not_null = Constraint { not_null: true, ..Constraint::default() };
        let mut known = Constraints::new();
        if table.indexes().iter().any(|index| index.definition().is_sparse()) {
            known.extend(
                columns.iter().filter(is_never_null).map(|of| (of.position, not_null.clone())),
            );
        }
        let positions: Vec<usize> = columns.iter().map(|of| of.position).collect();
        let by_name = |name: &str| -> Result<Way> {
            Ok(match choose(table, &known, &positions, Some(name))? {
                // An exclusive lock is for the row, even if an index has all columns (O23).
                Way::Entries(index) if scan.lock == LockMode::Exclusive => Way::Rows(index),
                way => way,
            })
        };
        let short = |name: &'_ str| name.rsplit('.').next().unwrap_or_default().to_owned();
        let public = table.indexes().iter().filter(|index| index.is_readable());
        let names: Vec<String> = public.map(|index| short(index.name())).collect();
        if let Some(forced) = &scan.forced {
            let exists = names.iter().any(|name| name.eq_ignore_ascii_case(forced));
            match by_name(forced) {
                Err(_) if scan.is_forced_loosely && exists => {}
                way => return Ok(vec![way?]),
            }
        }
        let mut ways = vec![Way::Table];
        if scan.within.is_none() && self.has(Rule::Spans) {
            ways.extend(names.iter().filter_map(|name| by_name(name).ok()));
        }
        Ok(ways)
    }

    fn candidate<'e>(
        &mut self,
        scan: &Scan,
        way: Way,
        conditions: &[&'e Expr],
        goal: Goal<'_>,
    ) -> Result<Candidate<'e>> {
        let path = way.path(&scan.table);
        let mut restrictor = Restrictor::new(scan, path);
        let equalities = equalities(&restrictor, conditions);
        let each: Vec<Restriction> =
            conditions.iter().map(|of| restrictor.restriction(of)).collect();
        let read = if equalities.len() == path.parts().len() {
            let (ensured, values) = equalities.values().copied().unzip();
            Read { way, values, restriction: None, ensured }
        } else {
            let restriction = Some(Restriction::and(each.iter().cloned()));
            Read { way, values: restrictor.values, restriction, ensured: Vec::new() }
        };
        let restricting: Vec<(usize, &Expr)> =
            each.iter().map(Restriction::first_part).zip(conditions.iter().copied()).collect();
        let (estimate, parts) = self.estimate(scan, &read, &restricting)?;
        let (sorted, is_backward) = self.sorted(scan, path, conditions, goal);
        let unused = each.iter().filter(|of| of.first_part() >= parts).count();
        Ok(Candidate { reads: vec![read], estimate, unused, sorted, is_backward })
    }

    /// Estimates a read, and counts the parts of the key that narrow it. Each condition comes with
    /// the first part that it restricts.
    fn estimate(
        &mut self,
        scan: &Scan,
        read: &Read<'_>,
        conditions: &[(usize, &Expr)],
    ) -> Result<(Estimate, usize)> {
        let path = read.way.path(&scan.table);
        // A `NULL_FILTERED` index is worth as much as a lower bound: it lacks the rows with NULL.
        let is_sparse = read.way.index(&scan.table).is_some_and(|of| of.definition().null_filtered);
        let least = |part: usize| Narrowing::Bounds(is_sparse && part == 0, false);
        let arrays = read.values.iter().map(|value| self.elements(value));
        let arrays = arrays.collect::<Result<Vec<Estimate>>>()?;
        let lengths: Vec<f64> = arrays.iter().map(|of| of.rows).collect();
        let key = match &read.restriction {
            Some(of) => {
                let narrowing = |part| of.narrowing(part, &lengths).and(least(part));
                Narrowed::new((0..path.parts().len()).map(narrowing))
            }
            None => Narrowed { spans: 1.0, fixed: path.parts().len(), bounds: None },
        };
        let parts = key.parts();
        let narrowing = conditions.iter().filter(|(part, _)| *part < parts);
        let narrowing: Vec<&Expr> = narrowing.map(|(_, condition)| *condition).collect();
        let mut rows = self.sampled_rows(scan, path, key, &narrowing).unwrap_or(key.guessed_rows());
        if key.fixed + 1 == path.parts().len() {
            rows = rows.min(key.spans * integers_between(scan, path, &narrowing));
        }
        let has_lookups = matches!(read.way, Way::Rows(_));
        let mut estimate = Estimate::of_scan(key, rows, has_lookups, self.is_informed());
        let mut leading = Vec::new();
        match &read.restriction {
            Some(restriction) => restriction.values_before(parts, &mut leading),
            None => leading.extend(0..read.values.len()),
        }
        estimate.is_keyed = leading.iter().any(|value| read.values[*value].uses(|_| true));
        Ok((estimate, parts))
    }

    /// The rows that a scan reads, according to the sample of its table.
    fn sampled_rows(
        &mut self,
        scan: &Scan,
        path: &Path,
        key: Narrowed,
        narrowing: &[&Expr],
    ) -> Option<f64> {
        let rows = self.rows_of(scan)?;
        let values = self.known.sample(scan)?.distinct(&path.parts()[..key.fixed]);
        let usual = key.rows(if key.fixed == 0 { rows } else { rows / values }).min(rows);
        Some(match self.known.matching(narrowing).filter(|_| key.bounds.is_some()) {
            Some((count, sampled)) if count > 1.0 => rows * count / sampled,
            Some((_, sampled)) => usual.min(rows / sampled),
            None => usual,
        })
    }

    /// The order of a path's rows, and whether to read it backwards for the goal.
    fn sorted(
        &self,
        scan: &Scan,
        path: &Path,
        conditions: &[&Expr],
        goal: Goal<'_>,
    ) -> (Sorted, bool) {
        let restrictor = Restrictor::new(scan, path);
        let mut sorted = Sorted::default();
        if !self.has(Rule::Order) {
            return (sorted, false);
        }
        sorted.fixed = conditions.iter().filter_map(|of| fixed_column(&restrictor, of)).collect();
        sorted.is_unique = true;
        for (part, position) in path.parts().iter().enumerate() {
            let is_part = |of: &&ScanColumn| of.position == *position;
            let Some(ScanColumn { column, .. }) = scan.columns.iter().find(is_part) else {
                sorted.is_unique = false;
                break;
            };
            if scan.table.columns()[*position].has_no_null() {
                sorted.never_null.push(*column);
            }
            if !sorted.fixed.contains(column) {
                sorted.keys.push(SortKey::new(*column, path.layout().is_desc(part)));
            }
        }
        let reverse = |key: &SortKey| SortKey::new(key.column, !key.is_descending);
        let reversed = Sorted { keys: sorted.keys.iter().map(reverse).collect(), ..sorted.clone() };
        if reversed.prefix_of(goal.order) > sorted.prefix_of(goal.order) {
            (reversed, !planted(Fault::ScanRunsForward))
        } else {
            (sorted, false)
        }
    }

    /// Reads the rows that a search index lists under the terms of a search.
    fn search<'e>(
        &mut self,
        scan: &Scan,
        conditions: &'e [Condition],
    ) -> Result<Option<Candidate<'e>>> {
        let column = |position: usize| {
            scan.columns
                .iter()
                .find(|of| of.position == position && !of.is_carried)
                .map(|of| of.column)
        };
        let is_never_null = |position: &usize| {
            scan.table.columns()[*position].has_no_null()
                || conditions
                    .iter()
                    .any(|of| of.rejects_null(&|own| Some(own) == column(*position)))
        };
        for (position, index) in
            scan.table.indexes().iter().enumerate().filter(|(_, of)| !of.lists().is_empty())
        {
            let name = index.name().rsplit('.').next().unwrap_or_default();
            let is_allowed = scan
                .forced
                .as_ref()
                .map_or(self.has(Rule::Spans), |of| of.eq_ignore_ascii_case(name));
            if !is_allowed
                || !index.is_public()
                || scan.within.is_some()
                || !index.required().iter().all(is_never_null)
            {
                continue;
            }
            let lists: Vec<Col> = index.lists().iter().filter_map(|list| column(*list)).collect();
            let Some(values) = conditions.iter().find_map(|of| terms(&of.expr, &lists)) else {
                continue;
            };
            let restriction = Some(Restriction::or(
                (0..values.len()).map(|value| Restriction::In { part: 0, value }),
            ));
            let read = Read { way: Way::Rows(position), values, restriction, ensured: Vec::new() };
            let estimate = self.estimate(scan, &read, &[])?.0;
            let sorted = Sorted::default();
            return Ok(Some(Candidate {
                reads: vec![read],
                estimate,
                unused: 0,
                sorted,
                is_backward: false,
            }));
        }
        Ok(None)
    }

    /// Reads each branch of an `OR` by its own best path.
    fn index_union<'e>(
        &mut self,
        scan: &Scan,
        ways: &[Way],
        conditions: &[&'e Expr],
    ) -> Result<Option<Candidate<'e>>> {
        let is_or = |of: &&Expr| matches!(of.kind, ExprKind::Or(_));
        let others: Vec<&Expr> =
            conditions.iter().copied().filter(|of| !is_or(of)).take(8).collect();
        for or in conditions.iter().copied().filter(is_or).take(4) {
            let Some(assigned) = self.assign(scan, ways, or.operands(), &others)? else { continue };
            let mut reads = Vec::new();
            let mut estimates = Vec::new();
            for (way, branches) in assigned.into_iter().map(|(index, all)| (ways[index], all)) {
                // Only primary keys show which rows two indexes have in common.
                let way = if let Way::Entries(index) = way { Way::Rows(index) } else { way };
                let path = way.path(&scan.table);
                let mut restrictor = Restrictor::new(scan, path);
                let mut all: Vec<_> = others.iter().map(|of| restrictor.restriction(of)).collect();
                all.push(Restriction::or(branches.iter().map(|of| restrictor.restriction(of))));
                let restriction = Some(Restriction::and(all));
                let read =
                    Read { way, values: restrictor.values, restriction, ensured: Vec::new() };
                estimates.push(self.estimate(scan, &read, &[])?.0);
                reads.push(read);
            }
            let estimate = Estimate::of_union(estimates.into_iter());
            let sorted = Sorted::default();
            return Ok(Some(Candidate { reads, estimate, unused: 0, sorted, is_backward: false }));
        }
        Ok(None)
    }

    /// Groups branches by the position of their best way. Returns `None` if one has no key, or if
    /// all have the same way.
    fn assign<'e>(
        &mut self,
        scan: &Scan,
        ways: &[Way],
        branches: &'e [Expr],
        others: &[&'e Expr],
    ) -> Result<Option<BTreeMap<usize, Vec<&'e Expr>>>> {
        let mut assigned: BTreeMap<usize, Vec<&Expr>> = BTreeMap::new();
        for branch in branches {
            let conditions = [others, &[branch]].concat();
            let mut ranks = Vec::new();
            for way in ways {
                let estimate = self.candidate(scan, *way, &conditions, Goal::ALL)?.estimate;
                ranks.push((estimate.whole_scans == 0).then(|| Goal::ALL.rank(estimate, 0)));
            }
            let keyed =
                ranks.into_iter().enumerate().filter_map(|(index, rank)| Some((index, rank?)));
            let Some((best, _)) = keyed.min_by(|one, other| one.1.compare(&other.1)) else {
                return Ok(None);
            };
            assigned.entry(best).or_default().push(branch);
        }
        Ok((assigned.len() > 1).then_some(assigned))
    }
}

/// Arrays of terms, under which a search index of these columns lists all rows that meet a condition.
fn terms<'e>(condition: &'e Expr, lists: &[Col]) -> Option<Vec<&'e Expr>> {
    match &condition.kind {
        ExprKind::Call(function, of) if SEARCHES.contains(function) => {
            let is_known = |terms: &&Expr| {
                matches!(terms.kind, ExprKind::Call(..))
                    && !terms.uses(|_| true)
                    && !terms.is_volatile()
            };
            let terms = of.last().filter(is_known)?;
            lists.contains(&of[0].as_column()?).then(|| vec![terms])
        }
        ExprKind::And(all) => all.iter().find_map(|of| terms(of, lists)),
        ExprKind::Or(all) => {
            Some(all.iter().map(|of| terms(of, lists)).collect::<Option<Vec<_>>>()?.concat())
        }
        _ => None,
    }
}

/// The number of integers between the literal bounds of a key's last part, which may be infinite.
/// Each of them gives at most one row.
fn integers_between(scan: &Scan, path: &Path, conditions: &[&Expr]) -> f64 {
    let last = scan.columns.iter().find(|own| Some(&own.position) == path.parts().last());
    let mut low = f64::NEG_INFINITY;
    let mut high = f64::INFINITY;
    for condition in conditions {
        let ExprKind::Compare(comparison, sides) = &condition.kind else { continue };
        let [key, Expr { kind: ExprKind::Literal(Datum::Int64(bound)), .. }] = &**sides else {
            continue;
        };
        match comparison {
            _ if last.is_none_or(|last| key.as_column() != Some(last.column)) => {}
            Comparison::Greater | Comparison::GreaterOrEqual => low = low.max(*bound as f64),
            Comparison::Less | Comparison::LessOrEqual => high = high.min(*bound as f64),
            Comparison::Equal | Comparison::NotEqual => {}
        }
    }
    (high - low + 1.0).max(1.0)
}

/// The columns that a scan locks. It decodes only `columns`, so it uses no others (X18).
fn claimed(scan: &Scan, columns: &[ScanColumn]) -> Columns {
    let positions: Vec<usize> = columns.iter().map(|of| of.position).collect();
    match scan.lock {
        LockMode::Shared => scan.table.columns_to_read(&positions),
        LockMode::Exclusive => scan.changes.unwrap_or_else(|| scan.table.columns_at(positions)),
    }
}

fn by_id(scan: &Scan, columns: &[ScanColumn]) -> Vec<(u32, usize)> {
    let ids = columns.iter().map(|of| scan.table.columns()[of.position].id);
    let mut by_id: Vec<(u32, usize)> = ids.zip(0..).collect();
    by_id.sort_unstable();
    by_id
}

/// For each part of the key that a condition sets equal to a value: that condition, and the value.
fn equalities<'e>(
    restrictor: &Restrictor<'_>,
    conditions: &[&'e Expr],
) -> BTreeMap<usize, (&'e Expr, &'e Expr)> {
    let mut found = BTreeMap::new();
    for condition in conditions {
        let ExprKind::Compare(Comparison::Equal, sides) = &condition.kind else { continue };
        for (key, value) in [(&sides[0], &sides[1]), (&sides[1], &sides[0])] {
            if let Some(part) = restrictor.part(key)
                && restrictor.is_known(value)
            {
                found.entry(part).or_insert((*condition, value));
            }
        }
    }
    found
}

/// The part of the key to which a condition gives one value.
fn fixed_column(restrictor: &Restrictor<'_>, condition: &Expr) -> Option<Col> {
    let is_key = |of: &&Expr| restrictor.part(of).is_some();
    let key = match &condition.kind {
        ExprKind::Compare(Comparison::Equal, sides) => {
            let pairs = [(&sides[0], &sides[1]), (&sides[1], &sides[0])];
            pairs.into_iter().find(|(key, value)| is_key(key) && restrictor.is_known(value))?.0
        }
        ExprKind::IsNull(of) | ExprKind::Not(of) => &**of,
        _ => condition,
    };
    Some(key).filter(is_key)?.as_column()
}
