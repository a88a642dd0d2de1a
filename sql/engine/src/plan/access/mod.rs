//! Chooses the access path of a scan: the primary key, an index, or several indexes (O9).
//!
//! Take `SELECT title FROM posts WHERE author = 7 AND title LIKE '%a' ORDER BY created`, with an
//! index on `(author, created)`. [`Planner::scan`] takes these steps:
//!
//! | step | file | in the example |
//! |---|---|---|
//! | list the paths that hold all wanted rows | `paths`, `partial` | the primary key and the index |
//! | turn the conditions into key spans | `spans` | the whole table; the entries of author 7 |
//! | estimate the rows in the spans | `cost` | all rows; a few |
//! | find the order of the rows | `ordering` | by `id`; by `created` |
//! | add a union of indexes for an `OR` | `union` | none |
//! | add a search index for a search | `search` | none |
//! | choose the cheapest candidate | here | the index |
//! | build the scan and its residual filter | `operator` | the filter checks both conditions |
//!
//! Key spans may hold more rows than the conditions keep. The residual filter removes them (O8).

mod paths;

mod partial;

mod spans;

mod cost;

mod ordering;

mod union;

mod search;

mod operator;

pub(super) use paths::unqualified_name;

use super::condition::Condition;
use super::estimate::{Estimate, Goal};
use super::membership::without_subqueries;
use super::node::{AccessPath, Node, Sorted};
use super::restriction::Restriction;
use super::{Planner, Rule};
use crate::plants;
use crate::tree::{Col, Expr, Rel, Scan, ScanColumn};
use proto::plant::has_fault;
use proto::request::LockMode;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::Result;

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
        self.has_exclusive_scan |= scan.lock == LockMode::Exclusive || scan.is_for_share;
        self.known.add_scan(scan);

        let local: BTreeSet<Col> = scan.columns.iter().map(|scanned| scanned.column).collect();
        let needed = scan.columns.iter().filter(|scanned| self.needed.contains(&scanned.column));
        let columns: Vec<ScanColumn> = needed.copied().collect();

        if self.fetched.is_some_and(|column| local.contains(&column)) {
            // A search replaces the spans, so no key implies a condition.
            let all = self.path_candidate(scan, AccessPath::Table, &[], Goal::ALL)?;
            let fetch = Candidate::unordered(all.reads, all.estimate);
            return self.build_scan(scan, &local, columns, conditions, fetch);
        }

        let rewritten = self.rewrite_subqueries(scan, &columns, conditions, goal)?;
        let conditions = rewritten.as_deref().unwrap_or(conditions);

        let best = self.cheapest_candidate(scan, &columns, conditions, goal)?;
        self.has_choice |= best.reads.iter().any(Read::has_lookups);
        self.has_open_scan |= best.estimate.open_scans > 0;
        if !best.estimate.is_keyed && self.needs_key(scan, conditions) {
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
        if !conditions.iter().any(|condition| condition.expr.has_subquery() && !condition.is_hint())
        {
            return Ok(None);
        }
        let plain = without_subqueries(conditions);
        let rows = self.cheapest_candidate(scan, columns, &plain, Goal::ALL)?.estimate.rows;
        // The written form may supply keys, and a limit may stop the scan early.
        let mut forms = vec![conditions.to_vec()];
        for rows in goal.limit.map(|limit| limit.min(rows)).into_iter().chain([rows]) {
            let form = self.cheapest_forms(conditions, rows)?;
            let is_same =
                |known: &Vec<Condition>| known.iter().zip(&form).all(|(a, b)| a.expr == b.expr);
            if !forms.iter().any(is_same) {
                forms.push(form);
            }
        }
        if forms.len() == 1 {
            return Ok(None);
        }
        let mut costed = Vec::new();
        for form in forms {
            let cost = self.cheapest_candidate(scan, columns, &form, goal)?.cost(goal);
            costed.push((form, cost));
        }
        Ok(Some(self.cheapest(costed, |(_, cost)| *cost)?.0))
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
        if let Some(index) = self.forced_candidate(scan, candidates.len()) {
            return Ok(candidates.swap_remove(index));
        }

        let is_guess = |candidate: &Candidate<'_>| !candidate.sorted.is_single();
        let needs_key = self.needs_key(scan, conditions);
        let cost = |candidate: &Candidate<'_>| match candidate.estimate {
            estimate if estimate.open_scans > 0 && has_fault(plants::RULE_BEATS_COST) => f64::MAX,
            // A spool reads all its rows.
            estimate if needs_key && !estimate.is_keyed => candidate.cost(Goal::ALL),
            _ => candidate.cost(goal),
        };
        let best = candidates.into_iter().min_by(|left, right| {
            is_guess(left).cmp(&is_guess(right)).then(cost(left).total_cmp(&cost(right)))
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

    /// Whether the scan runs for each outer row. Unless that row gives it a key, it needs a spool (O14).
    ///
    /// For example, `EXISTS (SELECT 1 FROM posts WHERE title = u.name)` has no index to use.
    fn needs_key(&self, scan: &Scan, conditions: &[Condition]) -> bool {
        let is_local = |column: &Col| scan.columns.iter().any(|scanned| scanned.column == *column);
        let is_correlated = |condition: &Condition| {
            condition.columns.iter().any(is_local) && !condition.columns.iter().all(is_local)
        };
        self.is_repeated && self.has(Rule::Spool) && conditions.iter().any(is_correlated)
    }
}

impl<'e> Candidate<'e> {
    fn cost(&self, goal: Goal<'_>) -> f64 {
        goal.cost(self.estimate, self.sorted.prefix_of(goal.order))
    }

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
