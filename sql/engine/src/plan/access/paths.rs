//! Lists the access paths that a scan may use.

use crate::plan::condition::Condition;
use crate::plan::node::AccessPath;
use crate::plan::{Planner, Rule};
use crate::tree::{Scan, ScanColumn};
use proto::request::LockMode;
use tables::Result;
use tables::catalog::TableIndex;
use tables::read::{Constraint, Constraints, choose};

impl Planner {
    /// The paths that have all rows that can meet the conditions (A2), the primary key first.
    ///
    /// With `@{FORCE_INDEX = by_author}`, that index is the only path.
    pub(super) fn usable_paths(
        &mut self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &[Condition],
    ) -> Result<Vec<AccessPath>> {
        let constraints = self.never_null(scan, columns, conditions);
        let positions: Vec<usize> = columns.iter().map(|scanned| scanned.position).collect();
        let path_named = |name: &str| index_path(scan, &constraints, &positions, name);
        let readable = scan.table.indexes().iter().filter(|index| index.is_readable());
        let names: Vec<&str> = readable.map(unqualified_name).collect();

        if let Some(forced) = &scan.forced {
            let exists = names.iter().any(|name| name.eq_ignore_ascii_case(forced));
            match path_named(forced) {
                Err(_) if exists && (scan.is_forced_loosely || is_partial(scan, forced)) => {}
                access_path => return Ok(vec![access_path?]),
            }
        }
        let mut paths = vec![AccessPath::Table];
        if scan.within.is_none() && self.has(Rule::Spans) {
            paths.extend(names.iter().filter_map(|name| path_named(name).ok()));
        }
        Ok(paths)
    }

    /// The columns that have a value in all rows that can meet the conditions.
    pub(in crate::plan) fn never_null(
        &mut self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &[Condition],
    ) -> Constraints {
        let mut constraints = not_null_constraints(scan, columns, conditions);
        for predicate in &scan.predicates {
            if self.implies(conditions, predicate) {
                constraints.insert(
                    predicate.position,
                    Constraint { not_null: true, ..Constraint::default() },
                );
            }
        }
        constraints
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
        AccessPath::Entries(index) if scan.lock == LockMode::Exclusive || scan.is_for_share => {
            AccessPath::Rows(index)
        }
        access_path => access_path,
    })
}

/// Whether an index has a hidden column for its predicate.
fn is_partial(scan: &Scan, name: &str) -> bool {
    let named = scan
        .table
        .indexes()
        .iter()
        .filter(|index| unqualified_name(index).eq_ignore_ascii_case(name));
    named
        .flat_map(TableIndex::required)
        .any(|position| scan.table.columns()[*position].serves_index)
}

/// The name of an index without its schema: `by_author` for `blog.by_author`.
pub(in crate::plan) fn unqualified_name(index: &TableIndex) -> &str {
    index.name().rsplit('.').next().unwrap_or_default()
}
