//! Finds what a name means (B2). The innermost `SELECT` that knows the name wins. Within one, an
//! alias wins over a column. Two meanings are an error only when the name is used.

use super::privileges::Origin;
use super::{Binder, Operand, is_same};
use crate::parse::position;
use engine::tree::{AggregateCall, Col, Expr};
use scalar::Type;
use sqlparser::ast::Ident;
use tables::internal::Result;
use tables::{Code, Error, nearest};

/// A value that a name can refer to.
#[derive(Clone)]
pub(super) struct Named {
    /// The alias of its table. It is empty if there is none.
    pub table: String,
    /// The name in its declared spelling.
    pub name: String,
    pub value: Operand,
    /// False if `name` is only the text of an expression.
    pub is_named: bool,
    /// Whether `*` and `table.*` leave it out.
    pub is_hidden: bool,
    /// Whether only `table.name` and `table.*` reach it, as for a column in `USING`.
    pub needs_table: bool,
    pub proto: Option<String>,
    pub origin: Option<Origin>,
}

impl Named {
    pub fn new(table: &str, name: &str, value: impl Into<Operand>) -> Named {
        Named {
            table: table.to_owned(),
            name: name.to_owned(),
            value: value.into(),
            is_named: true,
            is_hidden: false,
            needs_table: false,
            proto: None,
            origin: None,
        }
    }

    pub fn has_name(&self, name: &str) -> bool {
        self.is_named && is_same(&self.name, name)
    }
}

/// The names of one `SELECT`.
#[derive(Default)]
pub(super) struct Level {
    pub columns: Vec<Named>,
    /// The names of the select list, in the clauses that see them.
    pub aliases: Vec<Named>,
    /// The calls so far, or `None` in a clause that allows no aggregate.
    pub aggregates: Option<Vec<(Col, AggregateCall)>>,
    /// The keys of those calls' `ORDER BY`, which are computed before the rows are grouped.
    pub computed: Vec<(Col, Expr)>,
    /// The first column of the `SELECT`.
    pub first: Option<Col>,
    /// Whether a column may follow any table name. A stored expression outlives that of its table.
    pub takes_any_table: bool,
}

impl Level {
    pub fn of(columns: Vec<Named>) -> Level {
        Level { columns, ..Level::default() }
    }

    /// Resolves the start of a path. Also returns the number of names that this takes.
    fn find(&self, path: &[Ident], binder: &Binder<'_>) -> Result<Option<(&Named, usize)>> {
        let takes_any_table = self.takes_any_table && binder.subquery_depth == 0;
        let first = &path[0].value;
        if let Some(second) = path.get(1) {
            let is_meant = |of: &&Named| is_same(&of.table, first) && of.has_name(&second.value);
            if let Some(found) = only(self.columns.iter().filter(is_meant), second)? {
                return Ok(Some((found, 2)));
            }
        }
        // Only a JSON column has members, so any other name before a column is that of the table.
        let is_table =
            |of: &Named| takes_any_table && path.len() > 1 && of.value.expr.of != Type::Json;
        let is_meant = |of: &&Named| !of.needs_table && of.has_name(first) && !is_table(of);
        for names in [&self.aliases, &self.columns] {
            if let Some(found) = only(names.iter().filter(is_meant), &path[0])? {
                return Ok(Some((found, 1)));
            }
        }
        if self.columns.iter().any(|of| is_same(&of.table, first)) {
            return Err(self.unknown(path, binder));
        }
        match path {
            [_, rest @ ..] if takes_any_table && !rest.is_empty() => {
                Ok(self.find(rest, binder)?.map(|(found, count)| (found, count + 1)))
            }
            _ => Ok(None),
        }
    }

    fn unknown(&self, path: &[Ident], binder: &Binder<'_>) -> Error {
        if let [table, _, ..] = path
            && !self.takes_any_table
            && !self.columns.iter().any(|of| is_same(&of.table, &table.value))
        {
            let message = format!("the statement has no table `{}`", table.value);
            let error = Error::new(Code::UnknownTable, message).with_table(&table.value);
            return error.at(position(table.span));
        }
        let name = &path[path.len().min(2) - 1];
        let shown = name.value.to_lowercase();
        let error = Error::new(Code::UnknownColumn, format!("column `{shown}` does not exist"));
        let error = error.with_column(&shown).at(position(path[0].span));
        // A hint must not reveal a column to a role.
        let has_role = binder.environment.catalog.rights.is_some();
        let known = self.columns.iter().filter(|_| !has_role);
        match nearest(&name.value, known.map(|of| &of.name[..])) {
            Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
            None => error,
        }
    }
}

/// The one meaning of a name, if it has any.
pub(super) fn only<'n>(
    mut found: impl Iterator<Item = &'n Named>,
    name: &Ident,
) -> Result<Option<&'n Named>> {
    let Some(first) = found.next() else { return Ok(None) };
    if found.next().is_none() {
        return Ok(Some(first));
    }
    let message = format!("column `{}` is ambiguous", name.value);
    Err(Error::new(Code::AmbiguousColumn, message).with_column(&name.value).at(position(name.span)))
}

impl Binder<'_> {
    /// Resolves the start of a path, and records that the statement reads it. Also returns the
    /// number of names that this takes.
    pub(super) fn find(&mut self, path: &[Ident]) -> Result<Option<(Named, usize)>> {
        let mut found = None;
        for level in self.levels.iter().rev() {
            found = level.find(path, self)?.map(|(named, count)| (named.clone(), count));
            if found.is_some() {
                break;
            }
        }
        found.iter().for_each(|(named, _)| self.note_use(named));
        Ok(found)
    }

    pub(super) fn note_use(&mut self, named: &Named) {
        if let Some(origin) = named.origin {
            self.privileges.add_column(origin);
        }
    }

    pub(super) fn unknown_column(&self, path: &[Ident]) -> Error {
        self.levels.last().unwrap_or(&Level::default()).unknown(path, self)
    }

    /// Runs `bind` with one more level, and returns that level too.
    pub(super) fn within<T>(
        &mut self,
        level: Level,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, Level)> {
        self.levels.push(level);
        let result = bind(self);
        let level = self.levels.pop().unwrap_or_default();
        Ok((result?, level))
    }

    /// The innermost level. Callers run inside [`within`](Self::within).
    pub(super) fn level(&mut self) -> &mut Level {
        if self.levels.is_empty() {
            self.levels.push(Level::default());
        }
        let last = self.levels.len() - 1;
        &mut self.levels[last]
    }

    /// Runs `bind` while `name` stands for `value`, which is a column of a `Let`.
    pub(crate) fn with_name<T>(
        &mut self,
        name: &str,
        value: Operand,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        self.within(Level::of(vec![Named::new("", name, value)]), bind).map(|(result, _)| result)
    }

    /// Returns a column with the value of an expression. It is added to `computed`, unless the
    /// expression is a column that was created at `first` or later.
    pub(super) fn column_for(
        &mut self,
        expr: Expr,
        name: &str,
        first: Col,
        computed: &mut Vec<(Col, Expr)>,
    ) -> Col {
        expr.as_column().filter(|column| *column >= first).unwrap_or_else(|| {
            let column = self.new_column(name);
            computed.push((column, expr));
            column
        })
    }

    /// The number that the next column will get. Outer columns have lower numbers.
    pub(super) fn next_column(&self) -> Col {
        Col(self.names.len() as u32)
    }
}
