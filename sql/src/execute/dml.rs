//! Runs DML statements that need DataFusion. A query in the transaction returns the rows to change
//! and their new values. The query finishes before the first write, so a statement never sees its
//! own writes.

mod aggregates;
mod conflict;
mod numbers;
mod size;
pub(super) mod subqueries;

use super::locate::name_column;
use super::returning::Returned;
use crate::parser::Dml;
use crate::parser::assertion::ASSERT_ROWS;
use crate::parser::conflict::OnConflict;
use crate::parser::dml::{Returning, is_default};
use crate::parser::{self, Ast, Delete, Insert, InsertSource, Name, Update};
use crate::query::Params;
use crate::query::dialect::syntax::for_column;
use crate::query::dialect::{sequences, views, zones};
use crate::query::engine::Engine;
use crate::query::functions::zones::{Zone, fit_rows};
use crate::query::parsed::Parsed;
use crate::query::point::{insert_columns, twice};
use crate::query::result::{ResultSet, Tag};
use crate::query::scalar::Scalar;
use crate::query::scan::Reader;
use crate::query::scan::batch::name_in_queries;
use conflict::Resolution;
use proto::KeyRange;
use proto::request::LockMode;
use size::Written;
use sqlparser::ast::{
    Expr, Ident, Query, Select, SelectItem, SetExpr, TableFactor, TableWithJoins, visit_expressions,
};
use std::borrow::Cow;
use std::ops::ControlFlow;
use std::sync::Arc;
use tables::catalog::{Access, Catalog, Column, Path, Table};
use tables::internal::Result;
use tables::lease::Schema;
use tables::write::{InsertKind, Writer};
use tables::{Code, Error, ErrorKind, Field};
use tables::{Row, Value};
use txn::client::ReadWrite;

/// The number of rows that are handed to the row writer at a time. Defaults, generated columns and
/// copies enlarge them, and the writer can check the limit of a commit only after that.
const WRITE_ROWS: usize = 1_024;

/// Runs an `INSERT`, `UPDATE` or `DELETE` statement inside a transaction.
pub(crate) struct Change<'c> {
    pub(crate) engine: &'c Arc<Engine>,
    pub(crate) catalog: &'c Catalog,
    pub(crate) txn: &'c ReadWrite,
    pub(crate) schema: &'c Arc<Schema>,
    pub(crate) params: &'c Params,
    /// The primary key range that the statement is restricted to. See [`Parsed::within`].
    pub(crate) within: Option<&'c KeyRange>,
}

/// Looks up a statement's target table, and checks that the session has the privileges for
/// `access`.
fn find<'c>(catalog: &'c Catalog, name: &Name, access: Access<'_>) -> Result<&'c Arc<Table>> {
    if catalog.objects.view(&name.text).is_some() {
        let message = format!("`{}` is a view, so its rows cannot be changed", name.text);
        return Err(Error::new(Code::NotAllowed, message).with_table(&name.text).at(name.position));
    }
    let found = catalog.try_table(&name.text);
    let found = found.and_then(|table| catalog.try_check(table, access).map(|()| table));
    found.map_err(|error| error.at(name.position))
}

impl Change<'_> {
    /// Runs an `INSERT`, `UPDATE` or `DELETE`. The result contains the affected row count and any
    /// `THEN RETURN` rows. Also runs queries that call `GET_NEXT_SEQUENCE_VALUE`.
    pub(crate) async fn run(&self, parsed: &Parsed) -> Result<ResultSet> {
        if let Ast::Query(query) = parsed.statement() {
            return Box::pin(self.numbered(query, LockMode::Shared, Written::default())).await;
        }
        let zone = Zone::of(self.catalog)?;
        let statement = zones::in_zone(parsed.statement(), zone.as_ref())?;
        let result = match &*statement {
            Ast::Dml(Dml::Insert(insert), _) => self.insert(insert, parsed.conflict()).await,
            Ast::Dml(Dml::Update(update), _) => self.update(update).await,
            Ast::Dml(Dml::Delete(delete), _) => self.delete(delete).await,
            _ => Err(Error::internal("the statement is not INSERT, UPDATE or DELETE")),
        };
        let result = result.map_err(|error| name_column(error, &statement, self.catalog))?;
        if let Some(count) = parsed.asserted() {
            self.check_count(count, result.affected.unwrap_or(0))?;
        }
        Ok(result)
    }

    /// Checks the number of changed rows against the `ASSERT_ROWS_MODIFIED` count.
    fn check_count(&self, count: &Expr, changed: u64) -> Result<()> {
        let expected = Scalar::constant(count).map(|count| count.value(&[], self.params));
        let Some(Value::Int64(expected)) = expected.transpose()? else {
            return Err(Error::type_error(format!(
                "{ASSERT_ROWS} needs an INT64 that is not NULL"
            )));
        };
        if u64::try_from(expected) == Ok(changed) {
            return Ok(());
        }
        let message =
            format!("{ASSERT_ROWS} expected {expected} changed rows, but found {changed}");
        Err(Error::new(ErrorKind::OutOfRange, message).with_hint("the statement has no effect"))
    }

    /// Returns a statement's result columns without running it.
    pub(super) async fn describe(&self, statement: &Ast) -> Result<Vec<Field>> {
        let alias = match statement {
            Ast::Dml(Dml::Update(update), _) => update.alias.as_deref(),
            Ast::Dml(Dml::Delete(delete), _) => delete.alias.as_deref(),
            _ => None,
        };
        let (table, clause, access) = match statement {
            Ast::Dml(Dml::Insert(insert), _) => {
                (&insert.table, &insert.returning, Access::Insert(&[]))
            }
            Ast::Dml(Dml::Update(update), _) => {
                (&update.table, &update.returning, Access::Update(&[]))
            }
            Ast::Dml(Dml::Delete(delete), _) => (&delete.table, &delete.returning, Access::Delete),
            Ast::Query(query) => {
                let reader = Reader::ReadWrite(self.txn.clone(), LockMode::Shared);
                let query = &sequences::replace(query, &[]).query;
                let planned = self.engine.plan(self.catalog, &reader, query, self.params).await?;
                return Ok(planned.columns);
            }
            _ => return Err(Error::unsupported("only queries and changes of rows have a plan")),
        };
        let table = find(self.catalog, table, access)?;
        let returned = Returned::new(self, table, alias, clause.as_ref(), "").await?;
        Ok(returned.map(|returned| returned.columns()).unwrap_or_default())
    }

    /// Applies the database's default time zone to values that will be stored in `columns`.
    fn fitted(&self, table: &Table, columns: &[usize], rows: Vec<Row>) -> Result<Vec<Row>> {
        fit_rows(Zone::of(self.catalog)?.as_ref(), table, columns, rows)
    }

    fn writer(&self) -> Writer<'_> {
        Writer::new(self.txn, self.catalog).with(self.schema)
    }

    /// Runs a query in the transaction and returns all its rows. `written` counts them.
    async fn query(&self, query: &Query, mode: LockMode, mut written: Written) -> Result<Vec<Row>> {
        if sequences::is_called_by(query) {
            return Box::pin(self.numbered(query, mode, written)).await?.try_collect().await;
        }
        let reader = Reader::ReadWrite(self.txn.clone(), mode);
        let planned =
            self.engine.plan_within(self.catalog, &reader, query, self.params, self.within).await?;
        planned.collect(|row| written.add(row)).await
    }

    async fn insert(&self, insert: &Insert, conflict: Option<&OnConflict>) -> Result<ResultSet> {
        let table = find(self.catalog, &insert.table, Access::Insert(&[]))?;
        let columns = insert_columns(insert, table)?;
        self.check_reads(table, None, &[], None, insert.returning.as_ref()).await?;
        let returned =
            Returned::new(self, table, None, insert.returning.as_ref(), "INSERT").await?;
        let resolution = conflict.map(|clause| Resolution::new(self, table, clause)).transpose()?;
        let wrong_count = |found: usize| {
            Error::new(ErrorKind::Type, format!("expected {} values, found {found}", columns.len()))
                .at(insert.table.position)
        };
        let mut writer = self.writer();
        if returned.is_some() {
            writer.record();
        }
        if insert.returning.as_ref().is_some_and(|clause| clause.action.is_some()) {
            writer.record_updates();
        }
        let (columns, rows) = match &insert.source {
            InsertSource::Query(query) => {
                // The other kinds of `INSERT` skip rows, or write several rows to one key.
                let written = if insert.kind == InsertKind::Insert && conflict.is_none() {
                    Written::of(table, columns.iter().copied().enumerate())
                } else {
                    Written::default()
                };
                let rows = self.query(query, LockMode::Shared, written).await?;
                if let Some(row) = rows.first()
                    && row.len() != columns.len()
                {
                    return Err(wrong_count(row.len()));
                }
                let rows = self.fitted(table, &columns, rows)?;
                (columns, rows)
            }
            InsertSource::Values(given) => {
                if let Some(row) = given.iter().find(|row| row.len() != columns.len()) {
                    return Err(wrong_count(row.len()));
                }
                self.given(table, columns, given, &writer).await?
            }
        };
        let (inserted, updated) = match &resolution {
            Some(resolution) => resolution.write(self, &mut writer, table, &columns, rows).await?,
            None => {
                let mut inserted = 0;
                for rows in in_parts(rows) {
                    inserted += writer.try_insert(table, &columns, rows, insert.kind).await?;
                }
                (inserted, 0)
            }
        };
        let written = writer.take_written();
        let updates = writer.take_updates();
        writer.try_finish().await?;
        match returned {
            Some(returned) => {
                returned.with_updates(updates).result(self, Tag::Insert, written).await
            }
            None => Ok(ResultSet::changed(Tag::Insert, inserted + updated as u64)),
        }
    }

    /// Returns the values from `INSERT … VALUES` and their target columns. All rows are computed
    /// before the first is written, because a statement must not see its own writes. Each column's
    /// defaults are computed for all rows together, so that sequence numbers increase in row order.
    async fn given(
        &self,
        table: &Arc<Table>,
        mut columns: Vec<usize>,
        given: &[Vec<Expr>],
        writer: &Writer<'_>,
    ) -> Result<(Vec<usize>, Vec<Row>)> {
        let mut rows = Vec::with_capacity(given.len());
        for row in given {
            let expected = row.iter().zip(&columns).filter(|(expr, _)| !is_default(expr));
            let expected = expected
                .map(|(expr, column)| for_column(expr, &table.columns()[*column].data_type));
            let mut found =
                self.evaluate(&expected.collect::<Vec<Cow<'_, Expr>>>()).await?.into_iter();
            let value = |expr| if is_default(expr) { Some(Value::Null) } else { found.next() };
            rows.push(
                row.iter().map(value).map(|value| value.unwrap_or(Value::Null)).collect::<Row>(),
            );
        }
        let mut rows = self.fitted(table, &columns, rows)?;
        for index in (0..columns.len()).rev() {
            let column = columns[index];
            let open: Vec<usize> =
                (0..given.len()).filter(|row| is_default(&given[*row][index])).collect();
            if table.columns()[column].generated.is_some() {
                // `DEFAULT` stands for the generated value, which the writer computes.
                if open.len() == given.len() {
                    columns.remove(index);
                    rows.iter_mut().for_each(|row| drop(row.remove(index)));
                }
            } else if !open.is_empty() {
                let mut new = vec![vec![Value::Null; table.columns().len()]; open.len()];
                writer.try_reset(table, &[column], &mut new).await?;
                for (row, mut new) in open.into_iter().zip(new) {
                    rows[row][index] = new.swap_remove(column);
                }
            }
        }
        Ok((columns, rows))
    }

    /// Evaluates expressions that do not refer to any columns.
    async fn evaluate(&self, expressions: &[Cow<'_, Expr>]) -> Result<Row> {
        let scalars: Option<Vec<Scalar>> =
            expressions.iter().map(|expr| Scalar::constant(expr)).collect();
        if let Some(scalars) = scalars {
            return scalars.iter().map(|scalar| scalar.value(&[], self.params)).collect();
        }
        let mut query = template("SELECT 1")?;
        let values = expressions.iter().map(|expr| &**expr).enumerate();
        select_of(&mut query)?.projection = values.map(aliased).collect();
        let mut rows = self.query(&query, LockMode::Shared, Written::default()).await?;
        rows.pop().ok_or_else(|| Error::internal("a row of values was not returned"))
    }

    async fn update(&self, update: &Update) -> Result<ResultSet> {
        let table = find(self.catalog, &update.table, Access::Update(&[]))?;
        update.set.iter().try_for_each(|(name, value)| aggregates::refuse(name, value))?;
        let values: Vec<&Expr> = update.set.iter().map(|(_, value)| value).collect();
        let alias = update.alias.as_deref();
        let filter = Some(&update.filter);
        self.check_reads(table, alias, &values, filter, update.returning.as_ref()).await?;
        let returned =
            Returned::new(self, table, alias, update.returning.as_ref(), "UPDATE").await?;
        let mut places = Vec::new();
        let mut reset = Vec::new();
        for (name, value) in &update.set {
            let index = table.try_column(&name.text).map_err(|error| error.at(name.position))?;
            if table.key_places()[index].is_some() {
                return Err(key_is_fixed(name));
            }
            if places.contains(&index) || reset.contains(&index) {
                return Err(twice(name));
            }
            if is_default(value) { reset.push(index) } else { places.push(index) }
        }
        let mut query = rows_where(table, update.alias.as_deref(), &update.filter)?;
        let set = update.set.iter().filter(|(_, expr)| !is_default(expr)).zip(&places);
        let set =
            set.map(|((_, expr), index)| for_column(expr, &table.columns()[*index].data_type));
        let set = set.enumerate().map(|(index, expr)| aliased((index, &*expr)));
        select_of(&mut query)?.projection.extend(set);
        let width = table.columns().len();
        let kept = (0..width).filter(|index| !places.contains(index) && !reset.contains(index));
        let stored = kept.map(|index| (index, index)).chain((width..).zip(places.iter().copied()));
        let written = Written::of(table, stored);
        let rows = self.query(&query, LockMode::Exclusive, written).await?;
        let count = rows.len() as u64;
        let mut writer = self.writer();
        if returned.is_some() {
            writer.record();
        }
        for rows in in_parts(rows) {
            self.replace(&mut writer, table, &places, &reset, rows).await?;
        }
        let written = writer.take_written();
        writer.try_finish().await?;
        match returned {
            Some(returned) => returned.result(self, Tag::Update, written).await,
            None => Ok(ResultSet::changed(Tag::Update, count)),
        }
    }

    /// Writes rows of an `UPDATE`. Each row has its old values, followed by the new values for the
    /// columns in `set`. The columns in `reset` get their defaults.
    async fn replace(
        &self,
        writer: &mut Writer<'_>,
        table: &Arc<Table>,
        set: &[usize],
        reset: &[usize],
        mut old: Vec<Row>,
    ) -> Result<()> {
        let width = table.columns().len();
        let values = old.iter_mut().map(|row| row.split_off(width)).collect();
        let mut new = old.clone();
        for (after, values) in new.iter_mut().zip(self.fitted(table, set, values)?) {
            for (index, value) in set.iter().zip(values) {
                after[*index] = value;
            }
        }
        if !reset.is_empty() {
            writer.try_reset(table, reset, &mut new).await?;
        }
        writer.try_replace(table, &[set, reset].concat(), old.into_iter().zip(new).collect())
    }

    async fn delete(&self, delete: &Delete) -> Result<ResultSet> {
        let table = find(self.catalog, &delete.table, Access::Delete)?;
        let alias = delete.alias.as_deref();
        let filter = Some(&delete.filter);
        self.check_reads(table, alias, &[], filter, delete.returning.as_ref()).await?;
        let returned =
            Returned::new(self, table, alias, delete.returning.as_ref(), "DELETE").await?;
        let mut query = rows_where(table, delete.alias.as_deref(), &delete.filter)?;
        let width = table.columns().len();
        let needed = (0..width).filter(|position| {
            let is_key = |path: &Path| path.places()[*position].is_some();
            returned.is_some()
                || is_key(table.path())
                || table.indexes().iter().any(|index| is_key(index.path()))
        });
        let needed: Vec<usize> = needed.collect();
        let source = delete.alias.as_deref().unwrap_or(short_name(table));
        let column = |position: &usize| {
            SelectItem::UnnamedExpr(qualified(source, &table.columns()[*position]))
        };
        select_of(&mut query)?.projection = needed.iter().map(column).collect();
        let pairs = needed.iter().copied().enumerate();
        let key = pairs.filter(|(_, column)| table.key_places()[*column].is_some());
        let written = Written::of(table, key);
        let rows = self.query(&query, LockMode::Exclusive, written).await?;
        // Subqueries in `THEN RETURN` must run before the rows are deleted. With that clause, the
        // rows have all columns.
        let result = match returned {
            Some(returned) => Some(returned.result(self, Tag::Delete, rows.clone()).await?),
            None => None,
        };
        let mut writer = self.writer();
        let mut count = 0;
        for rows in in_parts(rows) {
            let rows = rows.into_iter().map(|values| widened(values, &needed, width)).collect();
            count += writer.try_delete_found(table, rows).await?;
        }
        writer.try_finish().await?;
        Ok(result.unwrap_or_else(|| ResultSet::changed(Tag::Delete, count)))
    }

    /// Checks that the session may read every column that the statement's clauses refer to. For an
    /// `UPDATE`, `values` holds the new values.
    ///
    /// The query that finds the rows reads every column with full privileges, so it cannot serve as
    /// the check. This function plans a second query that reads only the referenced columns.
    async fn check_reads(
        &self,
        table: &Table,
        alias: Option<&str>,
        values: &[&Expr],
        filter: Option<&Expr>,
        returning: Option<&Returning>,
    ) -> Result<()> {
        let names_columns = |value: &&Expr| !is_default(value) && names_columns(value);
        let values: Vec<&Expr> = values.iter().copied().filter(names_columns).collect();
        let filter = filter.filter(names_columns);
        let is_blind = values.is_empty() && filter.is_none() && returning.is_none();
        if self.catalog.rights.is_none() || is_blind {
            return Ok(());
        }
        let (mut query, _) = from(table, alias)?;
        let select = select_of(&mut query)?;
        select.projection.extend(values.into_iter().enumerate().map(aliased));
        select.projection.extend(returning.into_iter().flat_map(|clause| clause.items.clone()));
        select.selection = filter.cloned();
        let reader = Reader::ReadWrite(self.txn.clone(), LockMode::Shared);
        self.engine.plan(self.catalog, &reader, &query, self.params).await.map(drop)
    }
}

/// Splits rows into parts of [`WRITE_ROWS`]. There is always a first part, because the writer checks
/// privileges even without rows.
fn in_parts(rows: Vec<Row>) -> impl Iterator<Item = Vec<Row>> {
    let count = rows.len().div_ceil(WRITE_ROWS).max(1);
    let mut rest = rows.into_iter();
    (0..count).map(move |_| rest.by_ref().take(WRITE_ROWS).collect())
}

/// Returns a row of `width` columns that has `values` in `columns`, and NULL elsewhere.
fn widened(values: Row, columns: &[usize], width: usize) -> Row {
    let mut row = vec![Value::Null; width];
    for (index, value) in columns.iter().zip(values) {
        row[*index] = value;
    }
    row
}

/// Builds a `SELECT` with a `WHERE` clause that returns every column in the table.
fn rows_where(table: &Table, alias: Option<&str>, filter: &Expr) -> Result<Query> {
    let (mut query, source) = from(table, alias)?;
    let select = select_of(&mut query)?;
    if let [TableWithJoins { relation: TableFactor::Table { name, .. }, .. }] = &mut select.from[..]
    {
        views::mark(name, true);
    }
    let columns = table.columns().iter();
    select.projection =
        columns.map(|column| SelectItem::UnnamedExpr(qualified(&source, column))).collect();
    select.selection = Some(filter.clone());
    Ok(query)
}

/// Builds a `SELECT` that returns the primary key of each row matching `filter`, in key order.
pub(super) fn keys_where(table: &Table, alias: Option<&str>, filter: &Expr) -> Result<Query> {
    let mut query = rows_where(table, alias, filter)?;
    if table.key().is_empty() {
        return Ok(query); // the table has at most one row
    }
    let select = select_of(&mut query)?;
    let key = table.key().iter().map(|part| select.projection[part.column].clone());
    select.projection = key.collect();
    let order =
        table.key().iter().enumerate().map(|(index, part)| {
            format!("{} {}", index + 1, if part.desc { "DESC" } else { "ASC" })
        });
    let order = order.collect::<Vec<String>>().join(", ");
    query.order_by = template(&format!("SELECT 1 ORDER BY {order}"))?.order_by;
    Ok(query)
}

/// Returns the error for an attempt to update a primary key column.
fn key_is_fixed(name: &Name) -> Error {
    let message = format!("`{}` is part of the primary key and cannot be updated", name.text);
    Error::new(ErrorKind::Schema, message)
        .at(name.position)
        .with_hint("delete the row and insert it with the new key")
}

/// Builds a `SELECT 1` query over `table`. Also returns the name that the query uses for the table.
fn from(table: &Table, alias: Option<&str>) -> Result<(Query, String)> {
    let name = table.name().to_lowercase().replace('.', "`.`");
    let source = alias.unwrap_or(short_name(table)).to_owned();
    Ok((template(&format!("SELECT 1 FROM `{name}` AS `{source}`"))?, source))
}

/// Whether an expression refers to a column.
fn names_columns(expr: &Expr) -> bool {
    let is_column = |part: &Expr| match part {
        Expr::Identifier(_) | Expr::CompoundIdentifier(_) => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    };
    visit_expressions(expr, is_column).is_break()
}

/// The table name without its schema qualifier.
fn short_name(table: &Table) -> &str {
    table.name().rsplit('.').next().unwrap_or_default()
}

fn template(sql: &str) -> Result<Query> {
    match parser::parse(sql)? {
        Ast::Query(query) => Ok(*query),
        _ => Err(Error::internal("the template is a query")),
    }
}

fn select_of(query: &mut Query) -> Result<&mut Select> {
    match &mut *query.body {
        SetExpr::Select(select) => Ok(select),
        _ => Err(Error::internal("the template is a SELECT")),
    }
}

fn qualified(source: &str, column: &Column) -> Expr {
    let ident = |name: &str| Ident::with_quote('`', name.to_lowercase());
    Expr::CompoundIdentifier(vec![ident(source), ident(&name_in_queries(column))])
}

/// Gives an expression an alias that cannot clash with a column name.
fn aliased((index, expr): (usize, &Expr)) -> SelectItem {
    let alias = Ident::with_quote('`', format!("$value{index}"));
    SelectItem::ExprWithAlias { expr: expr.clone(), alias }
}
