//! Runs `INSERT … ON CONFLICT`.
//!
//! `DO UPDATE` expressions are evaluated over a *pair*: a combined row that has the stored row's
//! columns, followed by the columns of the row that was not inserted. The latter have names such as
//! `excluded.units`.

use super::{Change, key_is_fixed, short_name};
use crate::parser::Name;
use crate::parser::conflict::OnConflict;
use crate::parser::dml::is_default;
use crate::query::dialect::syntax::for_column;
use crate::query::formula::Expressions;
use crate::query::functions::zones::{Zone, fit};
use crate::query::point::twice;
use crate::query::scan::batch::name_in_queries;
use sqlparser::ast::{AccessExpr, Expr, Ident, SelectItem, visit_expressions_mut};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use tables::catalog::{Access, Column, Table};
use tables::formula::Compiled;
use tables::internal::Result;
use tables::write::Writer;
use tables::{Error, ErrorKind, Row, Type, Value};

/// The name of the row that was not inserted.
const EXCLUDED: &str = "excluded";

/// A compiled `ON CONFLICT` clause.
pub(super) enum Resolution {
    /// `DO NOTHING` for conflicts on these keys. Each key is the position of a UNIQUE index, or
    /// `None` for the primary key.
    Skip(Vec<Option<usize>>),
    /// `DO UPDATE`.
    Update { set: Vec<(usize, Source)>, filter: Option<Box<Expressions>> },
}

/// The source of a column's new value.
pub(super) enum Source {
    /// The column's default.
    Default,
    /// A copy of this column from the row that was not inserted. The value is copied directly
    /// because it may be the pending commit timestamp, which expressions cannot read.
    Excluded(usize),
    /// An expression over the stored row and the row that was not inserted.
    Computed(Box<Expressions>),
}

impl Resolution {
    /// Compiles the clause, and checks that the session may read the columns it refers to.
    pub(super) fn new(change: &Change<'_>, table: &Table, clause: &OnConflict) -> Result<Self> {
        let keys = unique_keys(table, &clause.target)?;
        if clause.set.is_empty() {
            return Ok(Resolution::Skip(keys));
        }
        if !keys.contains(&None) {
            let message =
                "ON CONFLICT DO UPDATE is not supported for the columns of a UNIQUE index";
            return Err(Error::unsupported(message).with_hint("name those of the primary key"));
        }
        let mut set = Vec::new();
        let mut seen = BTreeSet::new();
        for (name, value) in &clause.set {
            let position = place_of(table, name)?;
            if !seen.insert(position) {
                return Err(twice(name));
            }
            let source = match excluded_column(table, value) {
                Some(from) => Source::Excluded(from),
                None if is_default(value) => Source::Default,
                None => {
                    let value = for_column(value, &table.columns()[position].data_type);
                    Source::Computed(compile(change, table, &value)?)
                }
            };
            if table.key_places()[position].is_none() {
                set.push((position, source));
            } else if !matches!(source, Source::Excluded(from) if from == position) {
                return Err(key_is_fixed(name));
            }
        }
        let filter = clause.filter.as_ref().map(|of| compile(change, table, of)).transpose()?;
        if filter.as_ref().is_some_and(|of| !matches!(of.types(), [None | Some(Type::Bool)])) {
            return Err(Error::type_error("the condition of DO UPDATE must have type BOOL"));
        }
        Ok(Resolution::Update { set, filter })
    }

    /// Writes the statement's rows, inserts before updates. Returns the number of inserted rows and
    /// the number of updated rows.
    pub(super) async fn write(
        &self,
        change: &Change<'_>,
        writer: &mut Writer<'_>,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<(u64, usize)> {
        let (set, filter) = match self {
            Resolution::Skip(keys) => {
                return Ok((writer.try_insert_or_skip(table, columns, rows, keys).await?, 0));
            }
            Resolution::Update { set, filter } => (set, filter.as_deref()),
        };
        let (inserted, conflicts) = writer.try_insert_or_find(table, columns, rows).await?;
        let mut pairs: Vec<Row> =
            conflicts.into_iter().map(|(stored, excluded)| [stored, excluded].concat()).collect();
        if let Some(filter) = filter {
            let mut conditions = evaluate(filter, &pairs)?.into_iter();
            pairs.retain(|_| conditions.next() == Some(Value::Bool(true)));
        }
        let width = table.columns().len();
        let zone = Zone::of(change.catalog)?;
        let old: Vec<Row> = pairs.iter().map(|pair| pair[..width].to_vec()).collect();
        let mut new = old.clone();
        for (index, source) in set {
            let values: Vec<Value> = match source {
                Source::Default => {
                    writer.try_reset(table, &[*index], &mut new).await?;
                    continue;
                }
                Source::Excluded(from) => {
                    pairs.iter().map(|pair| pair[width + from].clone()).collect()
                }
                Source::Computed(expression) => evaluate(expression, &pairs)?,
            };
            for (row, value) in new.iter_mut().zip(values) {
                row[*index] = fit(zone.as_ref(), value, &table.columns()[*index].data_type)?;
            }
        }
        let places: Vec<usize> = set.iter().map(|(index, _)| *index).collect();
        writer.try_replace(table, &places, old.into_iter().zip(new).collect())?;
        Ok((inserted, pairs.len()))
    }
}

fn place_of(table: &Table, name: &Name) -> Result<usize> {
    table.try_column(&name.text).map_err(|error| error.at(name.position))
}

/// Returns the unique keys that consist of the `target` columns, in any order. If `target` is
/// empty, returns all unique keys.
fn unique_keys(table: &Table, target: &[Name]) -> Result<Vec<Option<usize>>> {
    let named = target.iter().map(|name| place_of(table, name));
    let named = named.collect::<Result<BTreeSet<usize>>>()?;
    let is_meant = |columns: &[usize]| {
        named.is_empty() || named == columns.iter().copied().collect::<BTreeSet<usize>>()
    };
    let mut keys = Vec::new();
    if is_meant(table.path().parts()) {
        keys.push(None);
    }
    for (place, index) in table.indexes().iter().enumerate() {
        if index.is_public() && index.definition().unique && is_meant(index.indexed()) {
            keys.push(Some(place));
        }
    }
    if keys.is_empty() {
        let message =
            format!("the columns of ON CONFLICT do not match a unique key of `{}`", table.name());
        return Err(Error::schema(message)
            .at(target.first().and_then(|name| name.position))
            .with_hint("name all columns of the primary key or of a UNIQUE index"));
    }
    Ok(keys)
}

/// Returns the column's position if `expr` is just `EXCLUDED.column`.
fn excluded_column(table: &Table, expr: &Expr) -> Option<usize> {
    let Expr::CompoundIdentifier(names) = expr else { return None };
    let [row, column] = &names[..] else { return None };
    table.try_column(&column.value).ok().filter(|_| row.value.eq_ignore_ascii_case(EXCLUDED))
}

/// Compiles an expression over a pair: the stored row and the row that was not inserted.
fn compile(change: &Change<'_>, table: &Table, expr: &Expr) -> Result<Box<Expressions>> {
    let mut expr = expr.clone();
    let resolved = visit_expressions_mut(&mut expr, |part| match resolve(table, part) {
        Ok(()) => ControlFlow::Continue(()),
        Err(error) => ControlFlow::Break(error),
    });
    if let ControlFlow::Break(error) = resolved {
        return Err(error);
    }
    let excluded = table.columns().iter().map(|column| Column {
        name: format!("{EXCLUDED}.{}", name_in_queries(column)),
        filling: false,
        ..column.clone()
    });
    let pair: Vec<Column> = table.columns().iter().cloned().chain(excluded).collect();
    let engine = change.engine.clone();
    let zone = Zone::of(change.catalog)?;
    let items = vec![SelectItem::UnnamedExpr(expr)];
    let compiled = Expressions::new(engine, &pair, items, change.params, zone.as_ref())?;
    let is_stored = |index: &usize| *index < table.columns().len();
    let read: Vec<usize> = compiled.used().iter().copied().filter(is_stored).collect();
    if !read.is_empty() {
        change.catalog.try_check(table, Access::Select(&read))?;
    }
    Ok(Box::new(compiled))
}

/// Replaces `EXCLUDED.column` and `table.column` with the names that these columns have in the
/// combined row (the pair).
fn resolve(table: &Table, expr: &mut Expr) -> Result<()> {
    match expr {
        Expr::CompoundIdentifier(names) => {
            if let [row, column, members @ ..] = &names[..]
                && let Some(name) = name_in_pair(table, row, column)?
            {
                *expr = match members {
                    [] => Expr::Identifier(name),
                    _ => Expr::CompoundIdentifier([&[name][..], members].concat()),
                };
            }
        }
        Expr::CompoundFieldAccess { root, access_chain } => {
            if let Expr::Identifier(row) = &**root
                && let Some(AccessExpr::Dot(Expr::Identifier(column))) = access_chain.first()
                && let Some(name) = name_in_pair(table, row, column)?
            {
                **root = Expr::Identifier(name);
                access_chain.remove(0);
            }
        }
        _ => {}
    }
    Ok(())
}

/// Returns the name of `row.column` in the combined row (the pair). Returns `None` if `row` is a
/// JSON column and `column` is one of its members.
fn name_in_pair(table: &Table, row: &Ident, column: &Ident) -> Result<Option<Ident>> {
    let is_document = |index: usize| table.columns()[index].data_type == Type::Json;
    let prefix = if row.value.eq_ignore_ascii_case(EXCLUDED) {
        format!("{EXCLUDED}.")
    } else if row.value.eq_ignore_ascii_case(short_name(table)) {
        String::new()
    } else if table.try_column(&row.value).is_ok_and(is_document) {
        return Ok(None);
    } else {
        let message = format!("DO UPDATE has no table `{}`", row.value);
        let hint = format!("write EXCLUDED or {} before a column", short_name(table));
        return Err(Error::new(ErrorKind::UnknownTable, message)
            .with_table(&row.value)
            .with_hint(hint));
    };
    let column = &table.columns()[table.try_column(&column.value)?];
    Ok(Some(Ident::with_quote('`', prefix + &name_in_queries(column))))
}

/// Evaluates an expression for each pair (a stored row plus the row that was not inserted).
fn evaluate(expression: &Expressions, pairs: &[Row]) -> Result<Vec<Value>> {
    if pairs.is_empty() {
        return Ok(Vec::new());
    }
    Ok(expression.try_evaluate(pairs)?.into_iter().flatten().collect())
}
