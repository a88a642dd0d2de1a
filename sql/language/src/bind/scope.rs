//! Finds what a name means (B2). The innermost `SELECT` that knows the name wins. Within one, an
//! alias wins over a column, and a column over a table. Two meanings are an error only when the
//! name is used.

use super::window::Windows;
use super::{Binder, Operand, construct};
use crate::googlesql::parse::{is_system_schema, position};
use crate::syntax::walk;
use engine::tree::{AggregateCall, Col, Expr, ExprKind, Rel};
use scalar::{Datum, Field, Type};
use sqlparser::ast::{self, Ident};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::rc::Rc;
use tables::Result;
use tables::Subject;
use tables::catalog::Dialect;
use tables::{Code, Error, nearest};

/// A value that a name can refer to.
#[derive(Clone)]
pub(crate) struct Named {
    /// The alias of its table. It is empty if there is none.
    pub table: String,
    /// The schema of its table or view, if that is known. The default schema is empty.
    pub schema: Option<String>,
    /// The name in its declared spelling.
    pub name: String,
    /// A second name of a table's column.
    pub synonym: Option<String>,
    pub value: Operand,
    /// False if `name` is only the text of an expression.
    pub is_named: bool,
    /// Whether `*` and `table.*` leave it out.
    pub is_hidden: bool,
    /// Whether only `table.name` and `table.*` reach it, as for a column in `USING`.
    pub needs_table: bool,
    /// Whether the name follows `AS` in a select list.
    pub is_alias: bool,
    /// Whether it is the whole row of an array or of `SELECT AS VALUE`. It then hides a column.
    pub is_row: bool,
    /// Whether an earlier column has the same name and value, so that only `*` reaches it.
    pub is_repeat: bool,
    pub proto: Option<String>,
    /// Whether it is a `TOKENLIST` column of a table.
    pub has_tokens: bool,
    /// Whether an outer join can lack a row of its table.
    pub is_optional: bool,
    /// A value that is NULL where an outer join has found no row of its table.
    pub presence: Option<Expr>,
}

impl Named {
    pub fn new(table: &str, name: &str, value: impl Into<Operand>) -> Named {
        Named {
            table: table.to_owned(),
            schema: None,
            name: name.to_owned(),
            synonym: None,
            value: value.into(),
            is_named: true,
            is_hidden: false,
            needs_table: false,
            is_alias: false,
            is_row: false,
            is_repeat: false,
            proto: None,
            has_tokens: false,
            is_optional: false,
            presence: None,
        }
    }

    /// A call without an alias can be named by its text, as in `` `count(*)` ``.
    pub fn has_name(&self, name: &str) -> bool {
        self.is_called(name, Dialect::GoogleSql)
    }

    pub fn is_called(&self, name: &str, case: Dialect) -> bool {
        let is_meant = case.same_name(&self.name, name)
            || self.synonym.iter().any(|other| case.same_name(other, name));
        is_meant && !self.is_repeat && (self.is_named || name.ends_with(')'))
    }

    /// Whether `*` returns it.
    pub fn is_listed(&self) -> bool {
        !self.is_hidden && !self.needs_table
    }
}

/// The columns of one query, as opposed to those of the queries around it.
#[derive(Clone, Default)]
pub(crate) struct Locals {
    /// The columns of its input. Those of a `WITH` query can be older than outer columns.
    inputs: Rc<BTreeSet<Col>>,
    /// The first column that its clauses create.
    first: Col,
}

impl Locals {
    /// All columns, for expressions that have no outer ones.
    pub fn all() -> Locals {
        Locals::default()
    }

    /// The columns that are created from `first` on.
    pub fn since(first: Col) -> Locals {
        Locals { first, ..Locals::default() }
    }

    pub fn contains(&self, column: Col) -> bool {
        column >= self.first || self.inputs.contains(&column)
    }
}

/// The scope of one `SELECT`: its names, and the aggregates, windows and subqueries bound so far.
#[derive(Default)]
pub(crate) struct Level {
    pub columns: Vec<Named>,
    /// The named items of the select list, once it is bound.
    pub items: Vec<Named>,
    /// Those of them that the current clause sees.
    pub aliases: Vec<Named>,
    /// Names that stand for copies of their expressions. Unlike variables, aggregates see them.
    pub copies: Vec<Named>,
    /// The calls so far, or `None` in a clause that allows no aggregate.
    pub aggregates: Option<Vec<(Col, AggregateCall)>>,
    /// The result and the arguments of each call of `GROUPING`.
    pub groupings: Vec<(Col, Vec<Expr>)>,
    /// The operands of those calls' clauses, which are computed before the rows are grouped.
    pub computed: Vec<(Col, Expr)>,
    /// The window functions so far, or `None` in a clause that allows none.
    pub windows: Option<Windows>,
    /// The element and the array of each `UNNEST` in the select list, or `None` outside it.
    pub arrays: Option<Vec<(Col, Expr)>>,
    /// The subqueries so far, if the `SELECT` has `GROUP BY`.
    pub subqueries: Option<Vec<(ast::Expr, Operand)>>,
    pub locals: Locals,
    /// Whether any table name may qualify a column. A stored expression may still use the name that
    /// its table had before a rename.
    pub takes_any_table: bool,
    /// If there are any, `takes_any_table` holds only for these names.
    pub table_names: Vec<String>,
    /// Whether an aggregate function folds the elements of an array, as in `LET` of a graph query.
    pub folds_arrays: bool,
    /// Whether the level only defines a variable of an expression, and is not a `SELECT`.
    pub is_variable: bool,
}

/// What the start of a path means.
enum Meaning {
    /// A value, and the number of names that it takes.
    Value(Box<Named>, usize),
    /// The columns of a table.
    Row(Vec<Named>),
}

impl Level {
    pub fn of(columns: Vec<Named>) -> Level {
        Level { columns, ..Level::default() }
    }

    /// Whether a name may qualify a column although it is not the alias of the column's table.
    pub fn takes_table(&self, name: &str) -> bool {
        let is_own = || self.table_names.iter().any(|own| own.eq_ignore_ascii_case(name));
        self.takes_any_table && (self.table_names.is_empty() || is_own())
    }

    pub fn is_aggregated(&self, expr: &Expr) -> bool {
        expr.uses(|column| {
            self.aggregates.iter().flatten().any(|(result, _)| *result == column)
                || self.groupings.iter().any(|(result, _)| *result == column)
        })
    }

    pub fn is_windowed(&self, expr: &Expr) -> bool {
        expr.uses(|column| self.windows.iter().any(|windows| windows.has_result(column)))
    }

    /// Whether an expression has a name that `AS` defines, and that the current clause sees.
    pub fn has_alias_in(&self, expr: &ast::Expr) -> bool {
        let is_alias = |name: &Ident| {
            let aliases = self.aliases.iter().filter(|named| named.is_alias);
            aliases.chain(&self.copies).any(|named| named.has_name(&name.value))
        };
        let found = walk::expressions(expr, |part| match part {
            ast::Expr::Identifier(name) if is_alias(name) => ControlFlow::Break(()),
            ast::Expr::CompoundIdentifier(path) if is_alias(&path[0]) => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        });
        found.is_break()
    }

    /// The columns of the table with this name.
    pub fn table(&self, name: &str, case: Dialect) -> Vec<Named> {
        self.columns.iter().filter(|named| case.same_name(&named.table, name)).cloned().collect()
    }

    /// Whether a path that begins with a schema and a table cannot mean a table of this level.
    pub fn lacks_table(&self, path: &[Ident], binder: &Binder<'_>) -> bool {
        let [schema, table, ..] = path else { return false };
        let (case, is_public) = (binder.case(), schema.value.eq_ignore_ascii_case("public"));
        let has_it = |level: &Level| {
            // The changed table and a table of its `FROM` can have one name.
            let columns = level.columns.iter();
            let named = columns.filter(|named| case.same_name(&named.table, &table.value));
            let answers = named.map(|named| {
                let own = named.schema.as_deref()?;
                Some(case.same_name(own, &schema.value) || own.is_empty() && is_public)
            });
            answers.max_by_key(|has| (*has == Some(true), has.is_none())).flatten()
        };
        match has_it(self) {
            Some(true) => false,
            // A stored view may name the wrong schema.
            Some(false) if binder.view.is_none() => true,
            _ => binder.levels.iter().any(|level| has_it(level) == Some(true)),
        }
    }

    fn find(&self, path: &[Ident], binder: &Binder<'_>) -> Result<Option<Meaning>> {
        let takes_any_table = self.takes_table(&path[0].value) && binder.subquery_depth == 0;
        let (first, case) = (&path[0].value, binder.case());
        if let Some(found) = self.copies.iter().rfind(|named| named.has_name(first)) {
            return Ok(Some(Meaning::Value(found.clone().into(), 1)));
        }
        let of_table = || self.columns.iter().filter(|named| case.same_name(&named.table, first));
        if let Some(second) = path.get(1)
            && let Some(found) = meaning(of_table(), second, case)?
        {
            return Ok(Some(Meaning::Value(found.clone().into(), 2)));
        }
        // Only these columns have members, so any other name before a column is that of the table.
        let has_members = |named: &Named| {
            named.value.expr.data_type == Type::Json
                || (named.proto.is_some() && binder.has_descriptors())
        };
        let is_table = |named: &Named| takes_any_table && path.len() > 1 && !has_members(named);
        // In PostgreSQL's dialect, a name before a dot is never that of a column.
        let may_be_column = path.len() == 1 || binder.environment.postgres.is_none();
        let is_meant = |named: &&Named| may_be_column && !named.needs_table && !is_table(named);
        for names in [&self.aliases, &self.columns] {
            if let Some(found) = meaning(names.iter().filter(is_meant), &path[0], case)? {
                return Ok(Some(Meaning::Value(found.clone().into(), 1)));
            }
        }
        match path {
            [_] if of_table().next().is_some() => Ok(Some(Meaning::Row(self.table(first, case)))),
            _ if of_table().next().is_some() => Err(self.unknown(path, binder)),
            [_, rest @ ..]
                if !rest.is_empty()
                    && (takes_any_table
                        || binder.is_schema_of(path) && !self.lacks_table(path, binder)) =>
            {
                Ok(match self.find(rest, binder)? {
                    Some(Meaning::Value(found, count)) => Some(Meaning::Value(found, count + 1)),
                    _ => None,
                })
            }
            _ => Ok(None),
        }
    }

    pub fn unknown(&self, path: &[Ident], binder: &Binder<'_>) -> Error {
        if let [table, _, ..] = path
            && !self.takes_table(&table.value)
            && !self.columns.iter().any(|named| binder.case().same_name(&named.table, &table.value))
        {
            let message = format!("the statement has no table `{}`", table.value);
            let error = Error::new(Code::UnknownTable, message).with_table(&table.value);
            return error.at(position(table.span));
        }
        let name = &path[path.len().min(2) - 1];
        let shown = if binder.case() == Dialect::GoogleSql {
            name.value.to_lowercase()
        } else {
            name.value.clone()
        };
        let error = Error::new(Code::UnknownColumn, format!("column `{shown}` does not exist"));
        let error = error.with_column(&shown).with_subject(Subject::Name(name.value.clone()));
        let error = error.at(position(name.span));
        // A hint must not reveal a column to a role.
        let has_role = binder.environment.catalog.rights.is_some();
        let known =
            self.columns.iter().filter(|named| !has_role && (named.is_named || !named.is_hidden));
        match nearest(&name.value, known.map(|named| &named.name[..])) {
            Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
            None => error,
        }
    }
}

/// The one meaning that a name has among these, if it has any.
pub(super) fn meaning<'n>(
    names: impl Iterator<Item = &'n Named>,
    name: &Ident,
    case: Dialect,
) -> Result<Option<&'n Named>> {
    let mut found: Vec<&Named> = names.filter(|named| named.is_called(&name.value, case)).collect();
    if found.iter().any(|named| named.is_row) {
        found.retain(|named| named.is_row);
    }
    let [first, second, ..] = found[..] else { return Ok(found.pop()) };
    let (reason, hint) = if first.table == second.table {
        ("a query returns it twice", "give one of them another name with AS")
    } else {
        ("several tables have it", "write the name of its table before it")
    };
    let shown = name.value.to_lowercase();
    let error =
        Error::new(Code::AmbiguousColumn, format!("column `{shown}` is ambiguous: {reason}"));
    Err(error.with_column(&shown).with_hint(hint).at(position(name.span)))
}

impl Binder<'_> {
    /// Resolves the start of a path. Also returns the number of names that this takes.
    pub(crate) fn find(&self, path: &[Ident]) -> Result<Option<(Operand, usize)>> {
        let find = |path| self.levels.iter().rev().find_map(|of| of.find(path, self).transpose());
        let mut found = find(path);
        let is_missing = |found: &Option<Result<Meaning>>| match found {
            Some(found) => found.as_ref().is_err_and(|error| error.code() == Code::UnknownColumn),
            None => true,
        };
        let other = is_missing(&found).then(|| self.path_by_heading(path)).flatten();
        if let Some(other) = other.as_deref().map(find).filter(|other| !is_missing(other)) {
            found = other;
        }
        Ok(found.transpose()?.map(|meaning| match meaning {
            Meaning::Value(named, count) => (named.value, count),
            Meaning::Row(columns) => (row_of(columns).into(), 1),
        }))
    }

    /// The columns of the whole row that a path names, if it names one.
    pub(super) fn row_at(&self, path: &[Ident]) -> Option<Vec<Named>> {
        match self.levels.iter().rev().find_map(|level| level.find(path, self).ok()?)? {
            Meaning::Row(columns) => Some(columns),
            Meaning::Value(..) => None,
        }
    }

    /// The number of levels around the one that has the start of a path.
    pub(crate) fn depth_of(&self, path: &[Ident]) -> Option<usize> {
        self.levels.iter().rposition(|level| matches!(level.find(path, self), Ok(Some(_))))
    }

    /// Whether a path begins with a schema and one of its tables. `public` is the default schema.
    pub(super) fn is_schema_of(&self, path: &[Ident]) -> bool {
        let [schema, table, ..] = path else { return false };
        let catalog = self.environment.catalog;
        let is_public = schema.value.eq_ignore_ascii_case("public");
        let name = if is_public {
            table.value.clone()
        } else {
            format!("{}.{}", schema.value, table.value)
        };
        is_system_schema(&schema.value)
            || schema.value == crate::postgres::CATALOG
            || catalog.table(&name).is_ok()
            || catalog.objects.view(&name).is_some()
    }

    pub(crate) fn unknown_column(&self, path: &[Ident]) -> Error {
        self.levels
            .iter()
            .rfind(|level| !level.is_variable)
            .unwrap_or(&Level::default())
            .unknown(path, self)
    }

    /// Runs `bind` with one more level, and returns that level too.
    pub(crate) fn within<T>(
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
    pub(crate) fn level(&mut self) -> &mut Level {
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
        let level = Level { is_variable: true, ..Level::of(vec![Named::new("", name, value)]) };
        self.within(level, bind).map(|(result, _)| result)
    }

    /// Runs `bind` while `name` stands for a copy of `value`, also in the calls of aggregates.
    pub(crate) fn with_copy<T>(
        &mut self,
        name: &str,
        value: Operand,
        bind: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let Some(depth) = self.levels.iter().rposition(|level| !level.is_variable) else {
            return bind(self);
        };
        self.levels[depth].copies.push(Named::new("", name, value));
        let result = bind(self);
        self.levels.get_mut(depth).and_then(|level| level.copies.pop());
        result
    }

    /// Runs `bind` without the variables of the enclosing expressions. An aggregate or a window
    /// function is computed before they have values.
    pub(crate) fn without_variables<T>(&mut self, bind: impl FnOnce(&mut Self) -> T) -> T {
        let kept = self.levels.iter().rposition(|level| !level.is_variable).map_or(0, |at| at + 1);
        let variables = self.levels.split_off(kept);
        let result = bind(self);
        self.levels.truncate(kept);
        self.levels.extend(variables);
        result
    }

    /// Returns a column with the value of an expression. It is added to `computed`, unless it is
    /// there already, or the expression is one of the `locals`.
    pub(crate) fn column_for(
        &mut self,
        expr: Expr,
        name: &str,
        locals: &Locals,
        computed: &mut Vec<(Col, Expr)>,
    ) -> Col {
        let known =
            computed.iter().find(|(_, candidate)| *candidate == expr && !candidate.is_volatile());
        let known = known.map(|(column, _)| *column);
        expr.as_column().filter(|column| locals.contains(*column)).or(known).unwrap_or_else(|| {
            let column = self.new_column(name);
            self.pass_collation(&expr, column);
            computed.push((column, expr));
            column
        })
    }

    /// The columns of a query whose clauses are about to be bound over `input`.
    pub(crate) fn locals(&self, input: &Rel) -> Locals {
        Locals { inputs: Rc::new(input.columns()), first: self.next_column() }
    }

    /// The number that the next column will get.
    pub(super) fn next_column(&self) -> Col {
        Col(self.names.len() as u32)
    }
}

/// The name of a table stands for a STRUCT of its columns.
pub(crate) fn row_of(mut columns: Vec<Named>) -> Expr {
    columns.retain(|named| !named.is_hidden);
    let field = |named: &Named| Field {
        name: if named.is_named { named.name.clone() } else { String::new() },
        of: named.value.expr.data_type.clone(),
    };
    let data_type = Type::Struct(columns.iter().map(field).collect());
    let presence = columns.first().and_then(|named| named.presence.clone());
    let row =
        construct(columns.into_iter().map(|column| column.value.expr).collect(), data_type.clone());
    let Some(presence) = presence else { return row };
    let parts = vec![presence.is_null(), Expr::literal(Datum::Null, data_type.clone()), row];
    Expr { kind: ExprKind::Case(parts), data_type }
}
