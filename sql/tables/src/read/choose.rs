//! Chooses the primary key or an index for a scan. The rules are fixed, so that they are
//! predictable.
//!
//! 1. The path that the query names with `FORCE_INDEX`.
//! 2. The primary key, if all its columns have equality conditions.
//! 3. The path with the most equality conditions on its leading columns. Ties go to the path with
//!    the most bounds on the next column.
//! 4. If there is still a tie, the primary key wins, followed by an index that contains all needed
//!    columns.
//!
//! An index that does not contain all needed columns costs one extra read per row, so it is used
//! only for an equality condition or a range that is bounded at both ends.

use super::constraint::{Constraint, Constraints};
use crate::catalog::SameName;
use crate::catalog::{Path, Table, TableIndex};
use crate::plants;
use crate::{Error, Result, nearest};
use proto::plant::has_fault;

/// The name of the primary key in `FORCE_INDEX`.
pub const BASE_TABLE: &str = "_BASE_TABLE";

/// How a scan reads a table's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessPath {
    /// The primary key.
    Table,
    /// Reads only the entries of the index at this position in the table. They contain all needed
    /// columns.
    Entries(usize),
    /// Reads the index entries, and then the rows that they point to.
    Rows(usize),
}

impl AccessPath {
    /// Returns the path that is scanned.
    pub fn path(self, table: &Table) -> &Path {
        match self {
            AccessPath::Table => table.path(),
            AccessPath::Entries(index) | AccessPath::Rows(index) => table.indexes()[index].path(),
        }
    }

    /// Returns the index that is scanned.
    pub fn index(self, table: &Table) -> Option<&TableIndex> {
        match self {
            AccessPath::Table => None,
            AccessPath::Entries(index) | AccessPath::Rows(index) => Some(&table.indexes()[index]),
        }
    }
}

/// Chooses how to read the rows that satisfy the constraints. `columns` are the needed columns, and
/// `forced` is the name of the index to use.
///
/// # Errors
/// `Schema` if the forced index does not exist, is not filled yet, or lacks rows that the query
/// needs.
pub fn choose(
    table: &Table,
    known: &Constraints,
    columns: &[usize],
    forced: Option<&str>,
) -> Result<AccessPath> {
    let way = |position: usize| {
        if columns.iter().all(|c| table.indexes()[position].path().covers(*c)) {
            AccessPath::Entries(position)
        } else {
            AccessPath::Rows(position)
        }
    };
    if let Some(name) = forced {
        // Only the planner searches a vector index.
        let is_vector = |index: &TableIndex| index.is_vector() && is_called(index, name);
        if name.is_same_name(BASE_TABLE) || table.indexes().iter().any(is_vector) {
            return Ok(AccessPath::Table);
        }
        // A search index has no entries for rows, so only the planner can use it.
        let is_search = |position: &usize| !table.indexes()[*position].lists().is_empty();
        return find(table, name, known)
            .map(|found| if is_search(&found) { AccessPath::Table } else { way(found) });
    }
    let mut best = (score(table.path(), known), AccessPath::Table);
    if best.0.equalities == table.key().len() {
        return Ok(AccessPath::Table);
    }
    for (position, index) in table.indexes().iter().enumerate() {
        if !index.is_readable() || !has_all_rows(table, index, known) {
            continue;
        }
        let score = score(index.path(), known);
        let way = way(position);
        let is_worth =
            matches!(way, AccessPath::Entries(_)) || score.equalities > 0 || score.range == 2;
        let covers_more = score == best.0
            && matches!((way, best.1), (AccessPath::Entries(_), AccessPath::Rows(_)));
        if is_worth && (score > best.0 || covers_more) {
            best = (score, way);
        }
    }
    Ok(best.1)
}

/// How well a path fits the constraints. Scores are compared by `equalities` first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Score {
    /// The number of leading key columns that have an equality condition.
    equalities: usize,
    /// The number of bounds on the next column.
    range: usize,
}

fn score(path: &Path, known: &Constraints) -> Score {
    let parts = path.parts().iter().map(|column| known.get(column));
    let is_equal = |known: &Option<&Constraint>| known.is_some_and(|known| known.among.is_some());
    let equalities = parts.clone().take_while(is_equal).count();
    let next = parts.clone().nth(equalities).flatten();
    let bounds = |known: &Constraint| known.lower.iter().count() + known.upper.iter().count();
    Score { equalities, range: next.map_or(0, bounds) }
}

/// Whether an index has an entry for every row that can satisfy the constraints (A2).
fn has_all_rows(table: &Table, index: &TableIndex, known: &Constraints) -> bool {
    if has_fault(plants::NULL_FILTER_IGNORED) {
        return true;
    }
    let excludes = |column: &usize| {
        table.columns()[*column].has_no_null()
            || known.get(column).is_some_and(Constraint::excludes_null)
    };
    index.required().iter().all(excludes)
}

/// A hint names an index without its schema.
fn is_called(index: &TableIndex, name: &str) -> bool {
    let short = index.name().rsplit('.').next().unwrap_or_default();
    short.is_same_name(name) && index.definition().is_written()
}

fn find(table: &Table, name: &str, known: &Constraints) -> Result<usize> {
    let is_named = |index: &TableIndex| is_called(index, name);
    let indexes = table.indexes();
    let public = indexes.iter().position(|index| is_named(index) && index.is_public());
    let Some(place) = public.or_else(|| indexes.iter().position(is_named)) else {
        let error = Error::schema(format!("table `{}` has no index `{name}`", table.name()));
        let near = nearest(name, table.indexes().iter().map(TableIndex::name));
        return Err(match near {
            Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
            None => error.with_hint("SHOW INDEXES lists the indexes"),
        });
    };
    let index = &table.indexes()[place];
    if !index.is_public() {
        let message = format!("index `{}` cannot be used yet: it is being filled", index.name());
        return Err(Error::schema(message).with_hint("SHOW JOBS shows the progress"));
    }
    if !has_all_rows(table, index, known) {
        let message = format!(
            "index `{}` {}, so it lacks rows that the query may need",
            index.name(),
            if index.definition().null_filtered {
                "is NULL_FILTERED"
            } else {
                "has a WHERE clause"
            }
        );
        return Err(Error::schema(message)
            .with_hint("add IS NOT NULL conditions for the columns of the index"));
    }
    Ok(place)
}
