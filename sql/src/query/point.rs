//! The fast path for statements that specify complete primary keys, and for queries on a complete
//! UNIQUE key. It reads or writes individual keys without DataFusion. Each statement is compiled
//! once per SQL text and schema.

use super::Params;
use super::dialect::{syntax::for_column, zones};
use super::functions::casts;
use super::functions::pending;
use super::functions::zones::{Zone, fit, fit_rows};
use super::result::{ResultColumn, ResultSet, RowStream, Tag};
use super::scalar::Scalar;
use super::scan::Reader;
use super::simple::{Condition, Simple, conditions};
use crate::parser::Dml;
use crate::parser::{Ast, Insert, InsertKind, InsertSource, Name};
use proto::Key;
use proto::request::LockMode;
use sqlparser::ast::{Expr, LimitClause, Query, Value as Literal};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::catalog::{Access, Catalog, Column, Path, Table, TableIndex};
use tables::internal::Result;
use tables::read::Comparison;
use tables::write::Writer;
use tables::{Code, Error, Row, Type, Value, unbounded};
use txn::client::ReadWrite;

/// A statement compiled for the fast path.
#[derive(Debug)]
pub(crate) struct Point {
    pub(crate) table: Arc<Table>,
    pub(crate) action: Action,
    /// The database's default time zone, or `None` for UTC.
    zone: Option<Zone>,
}

/// The operation that a statement performs.
#[derive(Debug)]
pub(crate) enum Action {
    /// Reads columns of the row with this key. `index` is the UNIQUE index that the key belongs to,
    /// if any.
    Select { index: Option<usize>, key: Vec<Scalar>, columns: Vec<usize>, names: Vec<ResultColumn> },
    /// Writes rows with the given values.
    Insert { kind: InsertKind, columns: Vec<usize>, rows: Vec<Vec<Scalar>> },
    /// Sets columns of the row with this key.
    Update { key: Vec<Scalar>, set: Vec<(usize, Scalar)> },
    /// Deletes the row with this key.
    Delete { key: Vec<Scalar> },
}

impl Point {
    /// Compiles a statement. Returns `None` if the fast path does not support it. Also returns
    /// `None` if it is invalid, so that the ordinary path reports the error.
    pub(crate) fn compile(statement: &Ast, catalog: &Catalog) -> Option<Point> {
        let zone = Zone::of(catalog).ok()?;
        let statement = zones::in_zone(statement, zone.as_ref()).ok()?;
        let (table, action) = compiled(&statement, catalog)?;
        Some(Point { table, action, zone })
    }

    /// Whether the session may run the statement on the fast path. An `INSERT` always may. Other
    /// statements need the right to read all columns of the table, and an `UPDATE` also the right
    /// to set its columns. Otherwise the ordinary path runs the statement. That path knows which
    /// columns are read, and reports missing privileges even if there is no such row.
    pub(crate) fn is_allowed(&self, catalog: &Catalog) -> bool {
        if catalog.rights.is_none() || matches!(self.action, Action::Insert { .. }) {
            return true;
        }
        let all: Vec<usize> = (0..self.table.columns().len()).collect();
        let set: Vec<usize> = match &self.action {
            Action::Update { set, .. } => set.iter().map(|(index, _)| *index).collect(),
            _ => Vec::new(),
        };
        catalog.try_check(&self.table, Access::Select(&all)).is_ok()
            && (set.is_empty() || catalog.try_check(&self.table, Access::Update(&set)).is_ok())
    }

    /// Runs a `SELECT`.
    pub(crate) async fn read(&self, reader: &Reader, params: &Params) -> Result<ResultSet> {
        let Action::Select { index, key, columns, names } = &self.action else {
            unreachable!("queries compile to this");
        };
        let index = index.map(|position| &self.table.indexes()[position]);
        let path = index.map_or(self.table.path(), TableIndex::path);
        let mut found = match self.key_in(path, key, params)? {
            Some((key, _)) => self.read_key(path, reader, key).await?,
            None => None,
        };
        if let Some(entry) = &found
            && !columns.iter().all(|column| path.covers(*column))
        {
            let key = self.table.try_encode_key(entry)?;
            found = self.read_key(self.table.path(), reader, key).await?;
        }
        let row = |row: Row| columns.iter().map(|position| row[*position].clone()).collect();
        let rows: Vec<Row> = found.into_iter().map(row).collect();
        rows.iter().flatten().try_for_each(pending::refuse_to_read)?;
        let result = ResultSet::rows(Tag::Select, names.clone(), RowStream::Ready(rows));
        Ok(result.of_columns(&self.table, columns))
    }

    async fn read_key(&self, path: &Path, reader: &Reader, key: Key) -> Result<Option<Row>> {
        match reader.get_many(std::slice::from_ref(&key)).await?.pop().flatten() {
            Some(value) => path.decode(self.table.columns(), &key, &value).map_err(Error::from),
            None => Ok(None),
        }
    }

    /// Runs a DML statement and returns the number of affected rows.
    pub(crate) async fn write(
        &self,
        txn: &ReadWrite,
        mut writer: Writer<'_>,
        params: &Params,
    ) -> Result<u64> {
        let count = match &self.action {
            Action::Select { .. } => unreachable!("queries change nothing"),
            Action::Insert { kind, columns, rows } => {
                let rows = rows
                    .iter()
                    .map(|row| row.iter().map(|value| value.value(&[], params)).collect())
                    .collect::<Result<Vec<Row>>>()?;
                let rows = fit_rows(self.zone.as_ref(), &self.table, columns, rows)?;
                writer.try_insert(&self.table, columns, rows, *kind).await?
            }
            Action::Update { key, set } => {
                let Some((key, _)) = self.key(key, params)? else { return Ok(0) };
                let mut found =
                    txn.get_many(std::slice::from_ref(&key), LockMode::Exclusive).await?;
                let Some(value) = found.pop().flatten() else { return Ok(0) };
                let Some(old) = self.table.decode(&key, &value)? else { return Ok(0) };
                let mut new = old.clone();
                for (index, value) in set {
                    let of = &self.table.columns()[*index].data_type;
                    new[*index] = fit(self.zone.as_ref(), value.value(&old, params)?, of)?;
                }
                let set: Vec<usize> = set.iter().map(|(index, _)| *index).collect();
                writer.try_replace(&self.table, &set, vec![(old, new)])?;
                1
            }
            Action::Delete { key } => match self.key(key, params)? {
                Some((key, _)) => writer.try_delete(&self.table, vec![key]).await?,
                None => 0,
            },
        };
        writer.try_finish().await?;
        Ok(count)
    }

    fn key(&self, key: &[Scalar], params: &Params) -> Result<Option<(Key, Row)>> {
        self.key_in(self.table.path(), key, params)
    }

    /// Encodes a key from its values. Returns `None` if no key can match, because one of the values
    /// is NULL, NaN, or a number that its column type cannot represent.
    pub(crate) fn key_in(
        &self,
        path: &Path,
        key: &[Scalar],
        params: &Params,
    ) -> Result<Option<(Key, Row)>> {
        let mut values = Vec::with_capacity(key.len());
        for (part, value) in path.parts().iter().zip(key) {
            let column = &self.table.columns()[*part];
            let value = fit(self.zone.as_ref(), value.value(&[], params)?, &column.data_type)?;
            let value = match value {
                // NULL and NaN are never equal to any value.
                Value::Null => return Ok(None),
                Value::Float64(float) if float.is_nan() => return Ok(None),
                Value::Float32(float) if float.is_nan() => return Ok(None),
                value if is_other_number(&value, &column.data_type) => {
                    match equal_number(value, &column.data_type) {
                        Some(value) => value,
                        None => return Ok(None),
                    }
                }
                // Maximum lengths do not matter in comparisons.
                value => value.try_coerce(&unbounded(&column.data_type)).map_err(|error| {
                    error.within(format!("column `{}`", column.name)).with_column(&column.name)
                })?,
            };
            values.push(value);
        }
        Ok(Some((path.layout().encode(&values)?, values)))
    }
}

/// Looks up a statement's table and compiles the rest. Returns `None` in the same cases as
/// [`Point::compile`].
fn compiled(statement: &Ast, catalog: &Catalog) -> Option<(Arc<Table>, Action)> {
    match statement {
        Ast::Query(query) => select(query, catalog),
        Ast::Dml(Dml::Insert(statement), _) => insert(statement, catalog),
        Ast::Dml(Dml::Update(update), _) if update.returning.is_none() => {
            let table = catalog.find(&update.table.text)?;
            let alias = update.alias.as_deref();
            let key = whole_key(&update.filter, table, alias)?;
            let set = update
                .set
                .iter()
                .map(|(name, expr)| {
                    let index = table.try_column(&name.text).ok()?;
                    let is_key = table.key_places()[index].is_some();
                    let expr = for_column(expr, &table.columns()[index].data_type);
                    let value = Scalar::over(&expr, table, alias)?;
                    (!is_key).then_some((index, value))
                })
                .collect::<Option<Vec<_>>>()?;
            let distinct: BTreeSet<usize> = set.iter().map(|(index, _)| *index).collect();
            if distinct.len() < set.len() {
                return None;
            }
            Some((table.clone(), Action::Update { key, set }))
        }
        Ast::Dml(Dml::Delete(delete), _) if delete.returning.is_none() => {
            let table = catalog.find(&delete.table.text)?;
            let key = whole_key(&delete.filter, table, delete.alias.as_deref())?;
            Some((table.clone(), Action::Delete { key }))
        }
        _ => None,
    }
}

fn is_number(of: &Type) -> bool {
    matches!(of, Type::Int64 | Type::Float64 | Type::Float32 | Type::Numeric)
}

/// Whether `value` and `column` are both numeric but have different types.
fn is_other_number(value: &Value, column: &Type) -> bool {
    is_number(column) && value.type_of().is_some_and(|own| own != *column && is_number(&own))
}

/// Converts a number to the type of a column. Returns `None` if no value of that type equals the
/// number.
fn equal_number(value: Value, column: &Type) -> Option<Value> {
    let part = casts::cast(value.clone(), column).ok()?;
    let is_exact =
        [&part, &value].into_iter().all(|of| matches!(of, Value::Int64(_) | Value::Numeric(_)));
    let common = if is_exact { Type::Numeric } else { Type::Float64 };
    let compared = (casts::cast(part.clone(), &common).ok()?, casts::cast(value, &common).ok()?);
    let is_equal = match compared {
        (Value::Float64(part), Value::Float64(value)) => part == value,
        (part, value) => part == value,
    };
    is_equal.then_some(part)
}

fn select(query: &Query, catalog: &Catalog) -> Option<(Arc<Table>, Action)> {
    if query.order_by.is_some() || !at_least_one(query.limit_clause.as_ref()) {
        return None;
    }
    let Simple { table, alias, filter, columns, names, .. } = Simple::of(query, catalog)?;
    let (index, key) = whole(table, &equalities(filter?, table, alias)?)?;
    Some((table.clone(), Action::Select { index, key, columns, names }))
}

/// Whether a query has no `LIMIT`, or a literal `LIMIT` of at least 1 without an `OFFSET`.
fn at_least_one(limit: Option<&LimitClause>) -> bool {
    match limit {
        None => true,
        Some(LimitClause::LimitOffset {
            limit: Some(Expr::Value(value)),
            offset: None,
            limit_by,
        }) => {
            limit_by.is_empty()
                && matches!(&value.value, Literal::Number(digits, _) if digits != "0")
        }
        Some(_) => false,
    }
}

fn insert(insert: &Insert, catalog: &Catalog) -> Option<(Arc<Table>, Action)> {
    let InsertSource::Values(rows) = &insert.source else { return None };
    if insert.returning.is_some() {
        return None;
    }
    let table = catalog.find(&insert.table.text)?;
    let columns = insert_columns(insert, table).ok()?;
    let rows = rows
        .iter()
        .map(|row| {
            let types = columns.iter().map(|index| &table.columns()[*index].data_type);
            let value = |(expr, of)| Scalar::constant(&for_column(expr, of));
            let fits = row.len() == columns.len();
            fits.then(|| row.iter().zip(types).map(value).collect::<Option<Vec<_>>>())?
        })
        .collect::<Option<Vec<_>>>()?;
    let action = Action::Insert { kind: insert.kind, columns, rows };
    Some((table.clone(), action))
}

/// Returns the primary key values if a filter consists of one equality per key column.
fn whole_key(filter: &Expr, table: &Table, alias: Option<&str>) -> Option<Vec<Scalar>> {
    in_order(table.path().parts(), &equalities(filter, table, alias)?)
}

/// Returns the key that consists of the `known` columns: the primary key, or the key of a UNIQUE
/// index.
fn whole(table: &Table, known: &BTreeMap<usize, Scalar>) -> Option<(Option<usize>, Vec<Scalar>)> {
    if let Some(key) = in_order(table.path().parts(), known) {
        return Some((None, key));
    }
    let indexes = table.indexes().iter().enumerate();
    let mut unique = indexes.filter(|(_, index)| index.is_public() && index.definition().unique);
    unique.find_map(|(position, index)| {
        Some((Some(position), in_order(index.path().parts(), known)?))
    })
}

/// Returns the values from `known` in key order, or `None` unless `known` has exactly the key
/// columns `parts`.
fn in_order(parts: &[usize], known: &BTreeMap<usize, Scalar>) -> Option<Vec<Scalar>> {
    let values = parts.iter().map(|column| known.get(column).cloned());
    (parts.len() == known.len()).then(|| values.collect())?
}

/// If a filter consists of equalities between columns and constants, returns each column's value.
fn equalities(
    filter: &Expr,
    table: &Table,
    alias: Option<&str>,
) -> Option<BTreeMap<usize, Scalar>> {
    let mut known = BTreeMap::new();
    for Condition { column, comparison, value } in conditions(filter, table, alias)? {
        let expected = unbounded(&table.columns()[column].data_type);
        let value = Scalar::constant(&for_column(value, &expected))?;
        if let Scalar::Literal(literal) = &value {
            literal.clone().try_coerce(&expected).ok()?; // otherwise DataFusion must convert it
        }
        if comparison != Comparison::Equal || known.insert(column, value).is_some() {
            return None;
        }
    }
    Some(known)
}

/// Returns the positions of the columns for which an `INSERT` has values. Without a column list,
/// these are the columns that `SELECT *` returns, except for generated ones.
///
/// # Errors
/// `UnknownColumn` if a column does not exist or is listed twice.
pub(crate) fn insert_columns(insert: &Insert, table: &Table) -> Result<Vec<usize>> {
    let Some(names) = &insert.columns else {
        let is_given = |c: &Column| !c.hidden && !c.filling && c.generated.is_none();
        let columns = table.columns().iter().enumerate();
        return Ok(columns.filter(|(_, c)| is_given(c)).map(|(index, _)| index).collect());
    };
    let mut seen = BTreeSet::new();
    names
        .iter()
        .map(|name| {
            let index = table.try_column(&name.text).map_err(|error| error.at(name.position))?;
            if !seen.insert(index) {
                return Err(twice(name));
            }
            Ok(index)
        })
        .collect()
}

/// The error for a column that a statement names twice.
pub(crate) fn twice(name: &Name) -> Error {
    let message = format!("column `{}` is named twice", name.text);
    Error::new(Code::AmbiguousColumn, message).with_column(&name.text).at(name.position)
}
