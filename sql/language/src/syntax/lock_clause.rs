//! Clauses such as `FOR KEY SHARE` in a syntax tree.

use sqlparser::ast::{self, LockClause, LockType, NonBlock};
use tables::catalog::claims::RowLock;

/// The tree has only two strengths. The weaker form of each has this first part in the name after `OF`.
const WEAKER: &str = "\0key";

/// A clause such as `FOR KEY SHARE OF table`.
pub(crate) fn clause(
    strength: RowLock,
    table: Option<ast::ObjectName>,
    nonblock: Option<NonBlock>,
) -> LockClause {
    let lock_type = if strength > RowLock::Share { LockType::Update } else { LockType::Share };
    let mut parts = table.map(|name| name.0).unwrap_or_default();
    if matches!(strength, RowLock::KeyShare | RowLock::NoKeyUpdate) {
        parts.insert(0, ast::ObjectNamePart::Identifier(WEAKER.into()));
    }
    LockClause { lock_type, of: (!parts.is_empty()).then_some(ast::ObjectName(parts)), nonblock }
}

/// The strength of a clause, and the name after its `OF`.
pub(crate) fn parts_of(clause: &LockClause) -> (RowLock, Option<&str>) {
    let parts = clause.of.iter().flat_map(|name| &name.0);
    let mut names = parts.filter_map(|part| Some(&part.as_ident()?.value[..])).peekable();
    let strength = match (clause.lock_type, names.next_if_eq(&WEAKER).is_some()) {
        (LockType::Share, true) => RowLock::KeyShare,
        (LockType::Share, false) => RowLock::Share,
        (LockType::Update, true) => RowLock::NoKeyUpdate,
        (LockType::Update, false) => RowLock::Update,
    };
    (strength, names.last())
}
