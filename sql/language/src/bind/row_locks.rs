//! `FOR UPDATE` and `FOR SHARE` at READ COMMITTED, which lock only the returned rows (G25).
//!
//! The scans read the snapshot, and a filter above the sort locks each row by its key. A scan below
//! a grouping or a union has no key up there, so it still locks the range that it reads.
//! `OF` names items of `FROM`, and the others lock nothing (G50).

use super::from::Source;
use super::{Binder, Lock, refusal};
use crate::syntax::lock_clause::parts_of;
use engine::tree::{Col, Expr, Rel, Scan, SortKey};
use proto::request::LockMode;
use scalar::postgres::locks::LOCK_ROW;
use scalar::{IfLocked, Type};
use sqlparser::ast::{self, LockClause, NonBlock};
use tables::Result;
use tables::catalog::claims::RowLock;
use tables::postgres::SqlState;

fn is_locking(scan: &Scan) -> bool {
    scan.lock == LockMode::Exclusive || scan.is_for_share
}

/// The locking scans that have their columns in the rows of a relation.
fn reachable(rel: &mut Rel) -> Vec<&mut Scan> {
    match rel {
        Rel::Scan(scan) if is_locking(scan) => vec![scan],
        Rel::Filter { input, .. }
        | Rel::Map { input, .. }
        | Rel::Order { input, .. }
        | Rel::Fence { input, is_closed: false } => reachable(input),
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
        let locks = self.take_locks(&mut rel, clauses)?;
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

    /// At the port, `FOR UPDATE` locks more than the columns that are read, at every level (G47).
    pub(super) fn strength(&self) -> Option<RowLock> {
        let is_of_port = self.environment.postgres.is_some_and(|options| options.is_of_port);
        let strength =
            if self.lock == Lock::Update { RowLock::Update } else { RowLock::NoKeyUpdate };
        (is_of_port && self.lock > self.least_lock().max(Lock::Share)).then_some(strength)
    }

    /// Binds an item of `FROM` with the lock of the clauses that name it.
    pub(super) fn locked_item(
        &mut self,
        factor: &ast::TableFactor,
        bind: impl FnOnce(&mut Self) -> Result<Source>,
    ) -> Result<Source> {
        let name = name_of(factor);
        let is_named = |wanted: &Wanted| wanted.name.is_none() || wanted.name.as_deref() == name;
        let is_locked = self.row_locks.iter().any(is_named);
        let mut source =
            self.with_lock(if is_locked { self.lock } else { self.least_lock() }, bind)?;
        let scans = reachable(&mut source.rel);
        let scans =
            Vec::from_iter(scans.iter().filter_map(|scan| Some(scan.columns.first()?.column)));
        for wanted in self.row_locks.iter_mut().filter(|wanted| is_named(wanted)) {
            wanted.is_found = true;
            wanted.scans.extend(&scans);
        }
        Ok(source)
    }

    /// Takes the locks from the scans, and returns the conditions that replace them.
    fn take_locks(&self, rel: &mut Rel, clauses: &[LockClause]) -> Result<Vec<Expr>> {
        if let Some(name) =
            self.row_locks.iter().find_map(|of| of.name.as_ref().filter(|_| !of.is_found))
        {
            let message =
                format!("relation \"{name}\" in a locking clause is not in the FROM clause");
            return Err(SqlState::UndefinedTable.error(message));
        }
        let mut locks = Vec::new();
        for scan in reachable(rel) {
            let first = scan.columns.first().map(|read| read.column);
            let reaches = |wanted: &Wanted| {
                wanted.name.is_none() || first.is_some_and(|first| wanted.scans.contains(&first))
            };
            let own = clauses.iter().zip(&self.row_locks).filter(|(_, wanted)| reaches(wanted));
            let own = Vec::from_iter(own.map(|(clause, _)| clause));
            // A scan that no clause names has the lock of an outer query.
            if !own.is_empty() {
                (scan.lock, scan.is_for_share) = (LockMode::Shared, false);
                locks.push(lock(scan, &own));
            }
        }
        Ok(locks)
    }
}

/// A clause, with the scans in the items that it names. The first column stands for a scan.
pub(super) struct Wanted {
    name: Option<String>,
    is_found: bool,
    scans: Vec<Col>,
}

impl Wanted {
    pub fn of(clause: &LockClause) -> Wanted {
        Wanted { name: parts_of(clause).1.map(str::to_owned), is_found: false, scans: Vec::new() }
    }
}

/// The name by which `OF` knows an item.
fn name_of(factor: &ast::TableFactor) -> Option<&str> {
    use ast::TableFactor::{Derived, Table};
    match factor {
        Table { alias: Some(alias), .. } | Derived { alias: Some(alias), .. } => {
            Some(&alias.name.value)
        }
        Table { name, .. } => Some(&name.0.last()?.as_ident()?.value),
        _ => None,
    }
}
