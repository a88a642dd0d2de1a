//! Chooses how a scan reads its table: by the primary key, by an index, or by several (O9).

use super::condition::{Condition, split};
use super::estimate::{Estimate, Goal, Narrowed};
use super::node::{self, Access, AccessPath, Node, Operator, Sorted};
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
use tables::catalog::{Path, TableIndex};
use tables::internal::Result;
use tables::read::{Constraint, Constraints, choose};

/// Under a limit, a scan is expected to check this many rows for each that it returns.
const ROWS_PER_RESULT: f64 = 1_000.0;

/// One alternative for reading a scan's rows.
struct Candidate<'e> {
    /// One read, or one for each index of a union.
    reads: Vec<Read<'e>>,
    estimate: Estimate,
    /// The number of conditions that do not narrow the key spans.
    residual_count: usize,
    sorted: Sorted,
    is_backward: bool,
}

/// The key spans of one path: an [`Access`](super::node::Access) before its values are compiled.
struct Read<'e> {
    access_path: AccessPath,
    values: Vec<&'e Expr>,
    /// What the values mean. `None` means that they are the parts of one whole key.
    restriction: Option<Restriction>,
    /// The conditions that a whole key makes true, so that they need no second check.
    implied: Vec<&'e Expr>,
}

impl Planner {
    /// Plans the rows of a table that meet the conditions.
    pub(super) fn scan(
        &mut self,
        scan: &Scan,
        conditions: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        self.tables.insert(scan.table.id(), scan.table.clone());
        self.has_exclusive_scan |= scan.lock == LockMode::Exclusive;
        self.known.add_scan(scan);

        let local: BTreeSet<Col> = scan.columns.iter().map(|scanned| scanned.column).collect();
        let needed = scan.columns.iter().filter(|scanned| self.needed.contains(&scanned.column));
        let columns: Vec<ScanColumn> = needed.copied().collect();

        let rewritten = self.rewrite_subqueries(scan, &columns, conditions, goal)?;
        let conditions = rewritten.as_deref().unwrap_or(conditions);

        let best = self.cheapest_candidate(scan, &columns, conditions, goal)?;
        self.has_choice |= best.reads.iter().any(Read::has_lookups);
        if self.scan_needs_spool(&best, &local, conditions) {
            return self.spool(&Rel::Scan(scan.clone()), conditions);
        }
        self.build_scan(scan, &local, columns, conditions, best)
    }

    /// Returns the conditions with their subqueries in a cheaper form, if there is one.
    ///
    /// In `id = 1 AND author IN (SELECT id FROM users)`, one lookup replaces the scan of `users`.
    fn rewrite_subqueries(
        &mut self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Option<Vec<Condition>>> {
        if let Some(rows) = self.table_rows(scan).filter(|_| self.trusts()) {
            let is_local = |column: Col| columns.iter().any(|scanned| scanned.column == column);
            // A limit may stop the scan early.
            let rows = goal.limit.map_or(rows, |limit| rows.min(limit * ROWS_PER_RESULT));
            return self.cheapest_forms(conditions, rows, &is_local).map(Some);
        }
        let Some(lookups) = self.with_lookups(conditions)? else { return Ok(None) };
        // Lookups pay only if other conditions leave few rows.
        let best = self.cheapest_candidate(scan, columns, &lookups, goal)?;
        Ok((best.estimate.open_scans == 0).then_some(lookups))
    }

    /// Returns the best candidate for the goal. Among equals the first wins.
    ///
    /// A whole key, as in `id = 1`, beats all others: its size is certain, and theirs is a guess.
    fn cheapest_candidate<'e>(
        &mut self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &'e [Condition],
        goal: Goal<'_>,
    ) -> Result<Candidate<'e>> {
        let mut candidates = self.candidates(scan, columns, conditions, goal)?;
        self.add_filter_estimate(scan, columns, conditions, &mut candidates)?;

        let is_guess = |candidate: &Candidate<'_>| !candidate.sorted.is_single();
        let rank = |candidate: &Candidate<'_>| {
            goal.rank(candidate.estimate, candidate.sorted.prefix_of(goal.order))
        };
        let best = candidates.into_iter().min_by(|left, right| {
            is_guess(left).cmp(&is_guess(right)).then(rank(left).compare(&rank(right)))
        });
        best.ok_or_else(|| tables::Error::internal("a table has no primary key"))
    }

    /// Lists the candidates: one for each usable path, a union of indexes, and a search index.
    fn candidates<'e>(
        &mut self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &'e [Condition],
        goal: Goal<'_>,
    ) -> Result<Vec<Candidate<'e>>> {
        let paths = self.usable_paths(scan, columns, conditions)?;
        let predicates: Vec<&Expr> = conditions
            .iter()
            .filter(|condition| !condition.is_volatile && self.has(Rule::Spans))
            .map(|condition| &*condition.expr)
            .collect();

        let mut candidates = Vec::new();
        for access_path in &paths {
            candidates.push(self.path_candidate(scan, *access_path, &predicates, goal)?);
        }
        if paths.len() > 1 && self.has(Rule::IndexUnion) {
            candidates.extend(self.union_candidate(scan, &paths, &predicates)?);
        }
        if let Some(search) = self.search_candidate(scan, conditions)? {
            // If an index is forced, it is this one.
            if scan.forced.is_some() {
                candidates.clear();
            }
            candidates.push(search);
        }
        Ok(candidates)
    }

    /// Whether the scan would run for each outer row, although that row gives it no key (O14).
    ///
    /// An example is `EXISTS (SELECT 1 FROM posts WHERE title = u.name)` without an index on `title`.
    fn scan_needs_spool(
        &self,
        best: &Candidate<'_>,
        local: &BTreeSet<Col>,
        conditions: &[Condition],
    ) -> bool {
        let is_correlated = |condition: &Condition| {
            condition.columns.iter().any(|column| !local.contains(column))
                && condition.uses_any(local)
        };
        self.is_repeated
            && self.has(Rule::Spool)
            && !best.estimate.is_keyed
            && conditions.iter().any(is_correlated)
    }
}

impl<'e> Candidate<'e> {
    /// A candidate whose rows have no known order.
    fn unordered(reads: Vec<Read<'e>>, estimate: Estimate) -> Candidate<'e> {
        let sorted = Sorted::default();
        Candidate { reads, estimate, residual_count: 0, sorted, is_backward: false }
    }
}

impl<'e> Read<'e> {
    /// Reads the key spans of a restriction. They imply no condition (O8).
    fn spans(access_path: AccessPath, values: Vec<&'e Expr>, restriction: Restriction) -> Read<'e> {
        Read { access_path, values, restriction: Some(restriction), implied: Vec::new() }
    }

    /// Whether each index entry is followed by a lookup of its row.
    fn has_lookups(&self) -> bool {
        matches!(self.access_path, AccessPath::Rows(_))
    }
}

impl Planner {
    /// The paths that have all rows that can meet the conditions (A2), the primary key first.
    ///
    /// With `@{FORCE_INDEX = by_author}`, that index is the only path.
    fn usable_paths(
        &self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &[Condition],
    ) -> Result<Vec<AccessPath>> {
        let constraints = not_null_constraints(scan, columns, conditions);
        let positions: Vec<usize> = columns.iter().map(|scanned| scanned.position).collect();
        let path_named = |name: &str| index_path(scan, &constraints, &positions, name);
        let readable = scan.table.indexes().iter().filter(|index| index.is_readable());
        let names: Vec<&str> = readable.map(unqualified_name).collect();

        if let Some(forced) = &scan.forced {
            let exists = names.iter().any(|name| name.eq_ignore_ascii_case(forced));
            match path_named(forced) {
                Err(_) if scan.is_forced_loosely && exists => {}
                access_path => return Ok(vec![access_path?]),
            }
        }
        let mut paths = vec![AccessPath::Table];
        if scan.within.is_none() && self.has(Rule::Spans) {
            paths.extend(names.iter().filter_map(|name| path_named(name).ok()));
        }
        Ok(paths)
    }
}

/// The columns in which the conditions reject NULL. Only a sparse index depends on them.
///
/// `email > 'a'` rejects NULL, so a `NULL_FILTERED` index on `email` has all wanted rows.
fn not_null_constraints(
    scan: &Scan,
    columns: &[ScanColumn],
    conditions: &[Condition],
) -> Constraints {
    let mut constraints = Constraints::new();
    if scan.table.indexes().iter().any(|index| index.definition().is_sparse()) {
        let is_never_null = |scanned: &&ScanColumn| {
            let is_null = |column| column == scanned.column;
            conditions.iter().any(|condition| condition.rejects_null(&is_null))
        };
        let not_null = Constraint { not_null: true, ..Constraint::default() };
        let never_null = columns.iter().filter(is_never_null);
        constraints.extend(never_null.map(|scanned| (scanned.position, not_null.clone())));
    }
    constraints
}

/// The path that reads the columns at `positions` through the named index, if that is usable.
fn index_path(
    scan: &Scan,
    constraints: &Constraints,
    positions: &[usize],
    name: &str,
) -> Result<AccessPath> {
    Ok(match choose(&scan.table, constraints, positions, Some(name))? {
        // An exclusive lock is for the row, even if an index has all columns (O23).
        AccessPath::Entries(index) if scan.lock == LockMode::Exclusive => AccessPath::Rows(index),
        access_path => access_path,
    })
}

/// The name of an index without its schema: `by_author` for `blog.by_author`.
fn unqualified_name(index: &TableIndex) -> &str {
    index.name().rsplit('.').next().unwrap_or_default()
}

impl Planner {
    /// Returns the candidate that reads one path.
    ///
    /// For a key `(a, b)`, `a = 1 AND b = 2` reads one whole key. `a = 1 AND b > 2` reads one span,
    /// and `a IN (1, 2)` reads two. `b = 2` alone reads the whole path.
    fn path_candidate<'e>(
        &mut self,
        scan: &Scan,
        access_path: AccessPath,
        predicates: &[&'e Expr],
        goal: Goal<'_>,
    ) -> Result<Candidate<'e>> {
        let path = access_path.path(&scan.table);
        let mut restrictor = Restrictor::new(scan, path);
        let equalities = key_equalities(&restrictor, predicates);
        let restrictions: Vec<Restriction> =
            predicates.iter().map(|predicate| restrictor.restriction(predicate)).collect();
        let read = if equalities.len() == path.parts().len() {
            let (implied, values) = equalities.values().copied().unzip();
            Read { access_path, values, restriction: None, implied }
        } else {
            let restriction = Restriction::and(restrictions.iter().cloned());
            Read::spans(access_path, restrictor.values, restriction)
        };

        let first_parts = restrictions.iter().map(Restriction::first_part);
        let restricting: Vec<(usize, &Expr)> =
            first_parts.zip(predicates.iter().copied()).collect();
        let (estimate, narrowed_parts) = self.estimate_read(scan, &read, &restricting)?;
        let residual_count = restricting.iter().filter(|(part, _)| *part >= narrowed_parts).count();
        let (sorted, is_backward) = self.scan_order(scan, path, predicates, goal);
        Ok(Candidate { reads: vec![read], estimate, residual_count, sorted, is_backward })
    }
}

/// For each part of the key that a predicate sets equal to a value: that predicate, and the value.
///
/// For a key `(a, b)`, `@x = b` maps part 1 to `(@x = b, @x)`.
fn key_equalities<'e>(
    restrictor: &Restrictor<'_>,
    predicates: &[&'e Expr],
) -> BTreeMap<usize, (&'e Expr, &'e Expr)> {
    let mut equalities = BTreeMap::new();
    for predicate in predicates {
        let ExprKind::Compare(Comparison::Equal, sides) = &predicate.kind else { continue };
        for (key, value) in [(&sides[0], &sides[1]), (&sides[1], &sides[0])] {
            if let Some(part) = restrictor.part(key)
                && restrictor.is_known(value)
            {
                equalities.entry(part).or_insert((*predicate, value));
            }
        }
    }
    equalities
}

impl Planner {
    /// Estimates a read, and counts the parts of the key that narrow it. Each predicate comes with
    /// the first part that it restricts.
    fn estimate_read(
        &mut self,
        scan: &Scan,
        read: &Read<'_>,
        predicates: &[(usize, &Expr)],
    ) -> Result<(Estimate, usize)> {
        let path = read.access_path.path(&scan.table);
        let key = self.narrowed_key(scan, read)?;
        let parts = key.parts();
        let narrowing = predicates.iter().filter(|(part, _)| *part < parts);
        let narrowing: Vec<&Expr> = narrowing.map(|(_, predicate)| *predicate).collect();

        let mut rows = self.sampled_rows(scan, path, key, &narrowing).unwrap_or(key.guessed_rows());
        if key.fixed + 1 == path.parts().len() {
            rows = rows.min(key.spans * integers_between(scan, path, &narrowing));
        }
        let mut estimate = Estimate::of_scan(key, rows, read.has_lookups(), self.is_informed());
        estimate.is_keyed = has_outer_key(read, parts);
        Ok((estimate, parts))
    }

    /// Finds how far a read narrows its key.
    ///
    /// For a key `(a, b, c)`, `a IN (1, 2) AND b > 0` has two spans, one fixed part and one bound.
    fn narrowed_key(&mut self, scan: &Scan, read: &Read<'_>) -> Result<Narrowed> {
        let parts = read.access_path.path(&scan.table).parts().len();
        let lengths = read.values.iter().map(|value| Ok(self.elements(value)?.rows));
        let lengths = lengths.collect::<Result<Vec<f64>>>()?;
        let Some(restriction) = &read.restriction else {
            return Ok(Narrowed { spans: 1.0, fixed: parts, bounds: None });
        };
        // A `NULL_FILTERED` index is worth as much as a lower bound: it lacks the rows with NULL.
        let index = read.access_path.index(&scan.table);
        let is_sparse = index.is_some_and(|index| index.definition().null_filtered);
        let narrowing = |part: usize| {
            let least = Narrowing::Bounds(is_sparse && part == 0, false);
            restriction.narrowing(part, &lengths).and(least)
        };
        Ok(Narrowed::new((0..parts).map(narrowing)))
    }

    /// The rows in the key spans, according to the sample of the table.
    ///
    /// If 30 of 1,000 sampled rows meet the predicates, so do 3% of the table. A single match says
    /// little, so the number of distinct keys then decides.
    fn sampled_rows(
        &mut self,
        scan: &Scan,
        path: &Path,
        key: Narrowed,
        narrowing: &[&Expr],
    ) -> Option<f64> {
        let rows = self.table_rows(scan)?;
        let distinct = self.known.sample(scan)?.distinct(&path.parts()[..key.fixed]);
        let average = key.rows(if key.fixed == 0 { rows } else { rows / distinct }).min(rows);
        Some(match self.known.matching(narrowing).filter(|_| key.bounds.is_some()) {
            Some((count, sampled)) if count > 1.0 => rows * count / sampled,
            Some((_, sampled)) => average.min(rows / sampled),
            None => average,
        })
    }

    /// Gives each candidate the rows that pass the filter, and the cost of the filter's subqueries.
    ///
    /// The conditions keep the same rows, whichever path reads them. So the least estimate counts
    /// for all candidates.
    fn add_filter_estimate(
        &mut self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &[Condition],
        candidates: &mut [Candidate<'_>],
    ) -> Result<()> {
        let least = |rows: &dyn Fn(&Candidate<'_>) -> f64| {
            candidates.iter().map(rows).fold(f64::INFINITY, f64::min)
        };
        let filter = match self.table_rows(scan) {
            Some(rows) => {
                let is_local = |column: Col| columns.iter().any(|scanned| scanned.column == column);
                let table = Estimate { rows, ..Estimate::default() };
                let filter = self.estimate_filter(table, conditions, &is_local)?;
                let rows = filter.rows.min(least(&|candidate| candidate.estimate.rows));
                Estimate { rows, ..filter }
            }
            None => {
                let rows =
                    least(&|candidate| candidate.estimate.filtered(candidate.residual_count).rows);
                Estimate { rows, ..Estimate::default() }
            }
        };
        let is_trusted = self.trusts();
        for Candidate { estimate, .. } in candidates {
            *estimate = Estimate { rows: filter.rows, is_trusted, ..estimate.with(filter) };
        }
        Ok(())
    }

    /// The number of rows in a scan's table, if a sample tells it.
    fn table_rows(&self, scan: &Scan) -> Option<f64> {
        let sample = self.known.sample(scan).filter(|_| self.is_informed())?;
        Some(sample.rows().max(1.0))
    }
}

/// Whether one of the first `parts` of the key takes its value from an outer row, as in
/// `id = p.author`.
fn has_outer_key(read: &Read<'_>, parts: usize) -> bool {
    let mut leading = Vec::new();
    match &read.restriction {
        Some(restriction) => restriction.values_before(parts, &mut leading),
        None => leading.extend(0..read.values.len()),
    }
    leading.iter().any(|value| read.values[*value].uses(|_| true))
}

/// The number of integers between the literal bounds of a key's last part, which may be infinite.
///
/// Each of them gives at most one row, so `id >= 10 AND id <= 19` reads at most ten.
fn integers_between(scan: &Scan, path: &Path, predicates: &[&Expr]) -> f64 {
    let last = scan.columns.iter().find(|scanned| Some(&scanned.position) == path.parts().last());
    let mut low = f64::NEG_INFINITY;
    let mut high = f64::INFINITY;
    for predicate in predicates {
        let ExprKind::Compare(comparison, sides) = &predicate.kind else { continue };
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

impl Planner {
    /// The order of a path's rows, and whether to read it backwards for the goal.
    ///
    /// For `ORDER BY id DESC`, the primary key is read backwards, and no sort is needed.
    fn scan_order(
        &self,
        scan: &Scan,
        path: &Path,
        predicates: &[&Expr],
        goal: Goal<'_>,
    ) -> (Sorted, bool) {
        if !self.has(Rule::Order) {
            return (Sorted::default(), false);
        }
        let forward = forward_order(scan, path, predicates);
        let reverse = |key: &SortKey| SortKey::new(key.column, !key.is_descending);
        let keys = forward.keys.iter().map(reverse).collect();
        let backward = Sorted { keys, ..forward.clone() };
        if backward.prefix_of(goal.order) > forward.prefix_of(goal.order) {
            (backward, !planted(Fault::ScanRunsForward))
        } else {
            (forward, false)
        }
    }
}

/// The order of the key, without the parts that the predicates fix.
///
/// With `author = 7`, the rows of a key `(author, created)` are sorted by `created`.
fn forward_order(scan: &Scan, path: &Path, predicates: &[&Expr]) -> Sorted {
    let restrictor = Restrictor::new(scan, path);
    let fixed = predicates.iter().filter_map(|predicate| fixed_column(&restrictor, predicate));
    let mut sorted = Sorted { fixed: fixed.collect(), is_unique: true, ..Sorted::default() };
    for (part, position) in path.parts().iter().enumerate() {
        let is_part = |scanned: &&ScanColumn| scanned.position == *position;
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
    sorted
}

/// The key column to which a predicate gives one value: `a` in `a = @x`, `a IS NULL`, `NOT a` or `a`.
fn fixed_column(restrictor: &Restrictor<'_>, predicate: &Expr) -> Option<Col> {
    let is_key = |expr: &&Expr| restrictor.part(expr).is_some();
    let key = match &predicate.kind {
        ExprKind::Compare(Comparison::Equal, sides) => {
            let pairs = [(&sides[0], &sides[1]), (&sides[1], &sides[0])];
            pairs.into_iter().find(|(key, value)| is_key(key) && restrictor.is_known(value))?.0
        }
        ExprKind::IsNull(operand) | ExprKind::Not(operand) => &**operand,
        _ => predicate,
    };
    Some(key).filter(is_key)?.as_column()
}

/// The number of `OR`s that are tried.
const DISJUNCTIONS_MAX: usize = 4;
/// The number of other predicates that may narrow each branch.
const COMMON_PREDICATES_MAX: usize = 8;

impl Planner {
    /// Reads each branch of an `OR` by its own best path. The first suitable `OR` is taken.
    ///
    /// `id = 1 OR author = 7` reads one key of the table and one span of the index on `author`.
    fn union_candidate<'e>(
        &mut self,
        scan: &Scan,
        paths: &[AccessPath],
        predicates: &[&'e Expr],
    ) -> Result<Option<Candidate<'e>>> {
        let is_or = |predicate: &&Expr| matches!(predicate.kind, ExprKind::Or(_));
        let common = predicates.iter().copied().filter(|predicate| !is_or(predicate));
        let common: Vec<&Expr> = common.take(COMMON_PREDICATES_MAX).collect();
        for disjunction in predicates.iter().copied().filter(is_or).take(DISJUNCTIONS_MAX) {
            let Some(groups) = self.group_branches(scan, paths, disjunction.operands(), &common)?
            else {
                continue;
            };
            let mut reads = Vec::new();
            let mut estimates = Vec::new();
            for (position, branches) in groups {
                let read = read_branches(scan, paths[position], &branches, &common);
                estimates.push(self.estimate_read(scan, &read, &[])?.0);
                reads.push(read);
            }
            let estimate = Estimate::of_union(estimates.into_iter());
            return Ok(Some(Candidate::unordered(reads, estimate)));
        }
        Ok(None)
    }

    /// Groups branches by the position of their best path. Returns `None` if one has no key, or if
    /// all have the same path.
    fn group_branches<'e>(
        &mut self,
        scan: &Scan,
        paths: &[AccessPath],
        branches: &'e [Expr],
        common: &[&'e Expr],
    ) -> Result<Option<BTreeMap<usize, Vec<&'e Expr>>>> {
        let mut groups: BTreeMap<usize, Vec<&Expr>> = BTreeMap::new();
        for branch in branches {
            let predicates = [common, &[branch]].concat();
            let Some(best) = self.best_keyed_path(scan, paths, &predicates)? else {
                return Ok(None);
            };
            groups.entry(best).or_default().push(branch);
        }
        Ok((groups.len() > 1).then_some(groups))
    }

    /// The position of the cheapest path among those that the predicates narrow.
    fn best_keyed_path(
        &mut self,
        scan: &Scan,
        paths: &[AccessPath],
        predicates: &[&Expr],
    ) -> Result<Option<usize>> {
        let mut ranks = Vec::new();
        for (position, access_path) in paths.iter().enumerate() {
            let estimate = self.path_candidate(scan, *access_path, predicates, Goal::ALL)?.estimate;
            if estimate.whole_scans == 0 {
                ranks.push((position, Goal::ALL.rank(estimate, 0)));
            }
        }
        let best = ranks.into_iter().min_by(|(_, left), (_, right)| left.compare(right));
        Ok(best.map(|(position, _)| position))
    }
}

/// Reads the key spans of `common AND (branch OR branch …)` from one path.
fn read_branches<'e>(
    scan: &Scan,
    access_path: AccessPath,
    branches: &[&'e Expr],
    common: &[&'e Expr],
) -> Read<'e> {
    let access_path = match access_path {
        // Only primary keys show which rows two indexes have in common.
        AccessPath::Entries(index) => AccessPath::Rows(index),
        AccessPath::Table | AccessPath::Rows(_) => access_path,
    };
    let mut restrictor = Restrictor::new(scan, access_path.path(&scan.table));
    let mut conjuncts: Vec<Restriction> =
        common.iter().map(|predicate| restrictor.restriction(predicate)).collect();
    conjuncts.push(Restriction::or(branches.iter().map(|branch| restrictor.restriction(branch))));
    Read::spans(access_path, restrictor.values, Restriction::and(conjuncts))
}

impl Planner {
    /// Reads the rows that the first suitable search index lists under the terms of a search.
    ///
    /// `SEARCH(tokens, 'paxos')` reads the entries of the term `paxos`, and then their rows.
    fn search_candidate<'e>(
        &mut self,
        scan: &Scan,
        conditions: &'e [Condition],
    ) -> Result<Option<Candidate<'e>>> {
        for (position, index) in scan.table.indexes().iter().enumerate() {
            if index.lists().is_empty() || !self.may_search(scan, index, conditions) {
                continue;
            }
            let lists: Vec<Col> =
                index.lists().iter().filter_map(|list| column_at(scan, *list)).collect();
            let terms =
                conditions.iter().find_map(|condition| search_terms(&condition.expr, &lists));
            let Some(terms) = terms else { continue };

            let arrays = (0..terms.len()).map(|value| Restriction::In { part: 0, value });
            let read = Read::spans(AccessPath::Rows(position), terms, Restriction::or(arrays));
            let (estimate, _) = self.estimate_read(scan, &read, &[])?;
            return Ok(Some(Candidate::unordered(vec![read], estimate)));
        }
        Ok(None)
    }

    /// Whether the scan may use a search index, and the index has all rows that it wants.
    fn may_search(&self, scan: &Scan, index: &TableIndex, conditions: &[Condition]) -> bool {
        let is_allowed = match &scan.forced {
            Some(forced) => forced.eq_ignore_ascii_case(unqualified_name(index)),
            None => self.has(Rule::Spans),
        };
        let is_never_null = |position: &usize| {
            let is_null = |column| Some(column) == column_at(scan, *position);
            scan.table.columns()[*position].has_no_null()
                || conditions.iter().any(|condition| condition.rejects_null(&is_null))
        };
        is_allowed
            && index.is_public()
            && scan.within.is_none()
            && index.required().iter().all(is_never_null)
    }
}

/// The column by which the statement refers to a position of the table.
fn column_at(scan: &Scan, position: usize) -> Option<Col> {
    let mut columns = scan.columns.iter();
    let scanned = columns.find(|scanned| scanned.position == position && !scanned.is_carried)?;
    Some(scanned.column)
}

/// Arrays of terms, under which a search index of `lists` has all rows that meet a predicate.
///
/// One searching operand is enough for an `AND`. An `OR` needs the terms of each branch.
fn search_terms<'e>(predicate: &'e Expr, lists: &[Col]) -> Option<Vec<&'e Expr>> {
    match &predicate.kind {
        ExprKind::Call(function, arguments) if SEARCHES.contains(function) => {
            let is_known = |terms: &&Expr| {
                matches!(terms.kind, ExprKind::Call(..))
                    && !terms.uses(|_| true)
                    && !terms.is_volatile()
            };
            let terms = arguments.last().filter(is_known)?;
            lists.contains(&arguments[0].as_column()?).then(|| vec![terms])
        }
        ExprKind::And(operands) => operands.iter().find_map(|operand| search_terms(operand, lists)),
        ExprKind::Or(branches) => {
            let terms = branches.iter().map(|branch| search_terms(branch, lists));
            Some(terms.collect::<Option<Vec<_>>>()?.concat())
        }
        _ => None,
    }
}

impl Planner {
    /// Builds the nodes that read `columns`. `local` has all columns of the scan.
    ///
    /// In `@enabled AND id = 1 AND title != ''`, the first condition is a *gate*: it uses no column
    /// of the scan, so it is checked once. The key implies the second. The third is residual.
    fn build_scan(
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
        let tests = self.compile_tests(scan, path, &residual)?;
        let accesses = self.compile_reads(best.reads)?;
        let slots = columns.iter().map(|scanned| scanned.column).collect();
        let operator = Operator::Scan(node::Scan {
            table: scan.table.clone(),
            accesses,
            by_id: slots_by_id(scan, &columns),
            claimed: locked_columns(scan, &columns),
            is_target: scan.changes.is_some(),
            columns,
            lock: scan.lock,
            is_backward: best.is_backward,
            within: scan.within.clone(),
            gate: self.compile_conditions(&gates, &[])?,
            tests,
        });
        if residual.iter().all(Condition::is_hint) {
            return Ok(self.node(operator, slots, best.sorted, best.estimate));
        }

        let rows = if self.is_informed() { best.estimate.read } else { best.estimate.rows };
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
    let is_faulty = planted(Fault::HintFixes) || planted(Fault::HintFixesUnverified);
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
        LockMode::Shared => scan.table.columns_to_read(&positions),
        LockMode::Exclusive => scan.changes.unwrap_or_else(|| scan.table.columns_at(positions)),
    }
}
