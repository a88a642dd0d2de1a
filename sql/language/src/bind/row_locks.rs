//! `FOR UPDATE` and `FOR SHARE` at READ COMMITTED, which lock only the returned rows (G25).
//!
//! The scans read the snapshot, and a filter above the sort locks each row by its key. A scan below
//! a grouping or a union has no key up there, so it still locks the range that it reads.

use super::{Binder, refusal};
use crate::syntax::lock_clause::parts_of;
use engine::tree::{Expr, Rel, Scan, SortKey};
use proto::request::LockMode;
use scalar::postgres::locks::LOCK_ROW;
use scalar::{IfLocked, Type};
use sqlparser::ast::{self, LockClause, NonBlock};
use tables::Result;

fn is_locking(scan: &Scan) -> bool {
    scan.lock == LockMode::Exclusive || scan.is_for_share
}

/// The locking scans that have their columns in the rows of a relation.
fn reachable(rel: &mut Rel) -> Vec<&mut Scan> {
    match rel {
        Rel::Scan(scan) if is_locking(scan) => vec![scan],
        Rel::Filter { input, .. } | Rel::Map { input, .. } | Rel::Order { input, .. } => {
            reachable(input)
        }
        Rel::Join(join) => {
            [&mut join.left, &mut join.right].into_iter().flat_map(reachable).collect()
        }
        _ => Vec::new(),
    }
}

fn locks_ranges(rel: &Rel) -> bool {
    matches!(rel, Rel::Scan(scan) if is_locking(scan)) || rel.inputs().into_iter().any(locks_ranges)
}

/// The condition that locks a row as the strongest of these clauses asks.
fn lock(scan: &Scan, clauses: &[&LockClause]) -> Expr {
    let has = |option| clauses.iter().any(|clause| clause.nonblock == Some(option));
    let if_locked = match (has(NonBlock::Nowait), has(NonBlock::SkipLocked)) {
        (true, _) => IfLocked::Fail,
        (_, true) => IfLocked::Skip,
        _ => IfLocked::Wait,
    };
    let strength = clauses.iter().map(|clause| parts_of(clause).0 as i64).max().unwrap_or_default();
    let key = scan.table.key().iter().filter_map(|part| {
        let read = scan.columns.iter().find(|read| read.position == part.column)?;
        Some(Expr::column(read.column, Type::of_column(&scan.table.columns()[part.column])))
    });
    let first = [
        Expr::literal(i64::from(scan.table.id()), Type::Int64),
        Expr::literal(strength, Type::Int64),
    ];
    Expr::call(&LOCK_ROW[if_locked as usize], first.into_iter().chain(key).collect(), Type::Bool)
}

impl Binder<'_> {
    pub(super) fn locks_rows(&self) -> bool {
        self.environment.postgres.is_some_and(|options| options.is_read_committed)
    }

    /// Sorts, limits and locks the rows of a query.
    pub(super) fn locked(
        &mut self,
        mut rel: Rel,
        keys: Vec<SortKey>,
        limit: Option<&ast::LimitClause>,
        clauses: &[LockClause],
    ) -> Result<Rel> {
        let locks = self.take_locks(&mut rel, clauses);
        if locks_ranges(&rel) && clauses.iter().any(|clause| clause.nonblock.is_some()) {
            return Err(refusal("NOWAIT or SKIP LOCKED for grouped or combined rows"));
        }
        let with_locks = |rel: Rel| locks.into_iter().fold(rel, |rel, lock| rel.filter(vec![lock]));
        if clauses.iter().all(|clause| clause.nonblock != Some(NonBlock::SkipLocked)) {
            return self.limited(rel, keys, limit).map(with_locks);
        }
        let sorted = self.limited(rel, keys, None)?;
        self.limited(with_locks(sorted), Vec::new(), limit)
    }

    /// Takes the locks from the scans, and returns the conditions that replace them.
    fn take_locks(&self, rel: &mut Rel, clauses: &[LockClause]) -> Vec<Expr> {
        let scans = reachable(rel);
        let aliases = Vec::from_iter(
            scans.iter().map(|scan| self.locked_aliases.get(&scan.columns.first()?.column)),
        );
        // The name of a view or a subquery stands for all tables.
        let reaches = |clause: &LockClause, alias: Option<&String>| {
            let name = parts_of(clause).1.map(str::to_owned);
            let name = name.as_ref();
            name.is_none() || name == alias || !aliases.contains(&name)
        };
        let mut locks = Vec::new();
        for (scan, alias) in scans.into_iter().zip(&aliases) {
            (scan.lock, scan.is_for_share) = (LockMode::Shared, false);
            let own = Vec::from_iter(clauses.iter().filter(|clause| reaches(clause, *alias)));
            locks.extend((!own.is_empty()).then(|| lock(scan, &own)));
        }
        locks
    }
}
