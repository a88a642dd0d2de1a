//! The naive evaluator, which computes a query's result row by row over in-memory tables.
//!
//! The evaluator does no planning: a join is two nested loops, and a subquery runs once per row.
//! This makes it slow, but simple enough to check by hand. Conditions are nullable BOOL values.

use super::statement::{
    Aggregate, Expr, Function, JoinKind, Page, Quantifier, Query, SetOperation, Source,
};
use super::tables::Tables;
use ::tables::{Row, Value, numeric};
use std::cmp::Ordering;

/// The query has no defined result, for example because a name is unknown or types do not match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Invalid;

type Result<T> = std::result::Result<T, Invalid>;

/// Rows, with the table and name of each column.
struct Rows {
    names: Vec<(String, String)>,
    rows: Vec<Row>,
}

/// The names and rows that are visible to an expression.
#[derive(Clone, Copy)]
struct Scope<'s> {
    tables: &'s Tables,
    names: &'s [(String, String)],
    row: &'s [Value],
    /// The input rows for aggregates: the current group, or all the query's rows for a window
    /// function.
    all: &'s [Row],
    /// The scope of the outer query.
    outer: Option<&'s Scope<'s>>,
}

/// Returns the rows of a query.
///
/// # Errors
/// Returns [`Invalid`] if the result is undefined.
pub fn answer(query: &Query, tables: &Tables) -> Result<Vec<Row>> {
    select(query, tables, None)
}

fn select(query: &Query, tables: &Tables, outer: Option<&Scope<'_>>) -> Result<Vec<Row>> {
    let Rows { names, mut rows } = source(&query.from, tables, outer)?;
    let around = Scope { tables, names: &names, row: &[], all: &[], outer };
    if let Some(filter) = &query.filter {
        rows = around.filtered(rows, filter)?;
    }
    let mut answer = if query.is_aggregate() {
        let none = vec![Value::Null; names.len()];
        around.with(rows.first().unwrap_or(&none), &rows).output(query)?.into_iter().collect()
    } else if query.groups.is_empty() {
        let output = rows.iter().map(|row| around.with(row, &rows).output(query));
        output.filter_map(Result::transpose).collect::<Result<Vec<Row>>>()?
    } else {
        let groups = around.groups(rows, &query.groups)?;
        let output = groups.iter().map(|group| around.with(&group[0], group).output(query));
        output.filter_map(Result::transpose).collect::<Result<Vec<Row>>>()?
    };
    if query.distinct {
        answer = distinct(answer);
    }
    if let Some((operation, other)) = &query.set {
        // Simplifying a statement can remove a column from only one side of a set operation.
        if other.columns.len() != query.columns.len() {
            return Err(Invalid);
        }
        answer = combine(*operation, answer, select(other, tables, outer)?);
    }
    if let Some(Page { limit, offset, .. }) = query.page {
        answer.sort_by(compare_rows);
        answer = answer.into_iter().skip(offset).take(limit).collect();
    }
    Ok(answer)
}

fn distinct(rows: Vec<Row>) -> Vec<Row> {
    let mut kept: Vec<Row> = Vec::new();
    for row in rows {
        if !kept.contains(&row) {
            kept.push(row);
        }
    }
    kept
}

fn combine(operation: SetOperation, left: Vec<Row>, right: Vec<Row>) -> Vec<Row> {
    match operation {
        SetOperation::UnionAll => left.into_iter().chain(right).collect(),
        SetOperation::Union => distinct(left.into_iter().chain(right).collect()),
        SetOperation::Intersect => {
            distinct(left.into_iter().filter(|row| right.contains(row)).collect())
        }
        SetOperation::Except => {
            distinct(left.into_iter().filter(|row| !right.contains(row)).collect())
        }
    }
}

fn source(of: &Source, tables: &Tables, outer: Option<&Scope<'_>>) -> Result<Rows> {
    let named = |name: &str, columns: &[String], rows: Vec<Row>| Rows {
        names: columns.iter().map(|column| (name.to_owned(), column.clone())).collect(),
        rows,
    };
    match of {
        Source::Table(table, name) => {
            let table = tables.table(table).ok_or(Invalid)?;
            let columns: Vec<String> = table.columns().map(str::to_owned).collect();
            Ok(named(name, &columns, table.rows.clone()))
        }
        Source::Derived(query, name) => {
            let columns: Vec<String> = (0..query.columns.len()).map(|n| format!("c{n}")).collect();
            Ok(named(name, &columns, select(query, tables, outer)?))
        }
        Source::Join(kind, left, right, on) => {
            let left = source(left, tables, outer)?;
            let right = source(right, tables, outer)?;
            join(*kind, left, right, on.as_ref(), tables, outer)
        }
    }
}

fn join(
    kind: JoinKind,
    left: Rows,
    right: Rows,
    on: Option<&Expr>,
    tables: &Tables,
    outer: Option<&Scope<'_>>,
) -> Result<Rows> {
    let names: Vec<_> = left.names.iter().chain(&right.names).cloned().collect();
    let mut rows = Vec::new();
    let mut has_partner = vec![false; right.rows.len()];
    for one in &left.rows {
        let before = rows.len();
        for (index, other) in right.rows.iter().enumerate() {
            let row: Row = one.iter().chain(other).cloned().collect();
            let scope = Scope { tables, names: &names, row: &row, all: &[], outer };
            if on.map_or(Ok(true), |on| scope.is_true(on))? {
                has_partner[index] = true;
                rows.push(row);
            }
        }
        if rows.len() == before && matches!(kind, JoinKind::Left | JoinKind::Full) {
            let nulls = vec![Value::Null; right.names.len()];
            rows.push(one.iter().cloned().chain(nulls).collect());
        }
    }
    if matches!(kind, JoinKind::Right | JoinKind::Full) {
        for (other, _) in right.rows.iter().zip(has_partner).filter(|(_, has)| !has) {
            let nulls = vec![Value::Null; left.names.len()];
            rows.push(nulls.into_iter().chain(other.iter().cloned()).collect());
        }
    }
    Ok(Rows { names, rows })
}

impl Scope<'_> {
    /// Returns a copy of this scope with `row` as the current row and `all` as the input of
    /// aggregates.
    fn with<'s>(&'s self, row: &'s [Value], all: &'s [Row]) -> Scope<'s> {
        Scope { row, all, ..*self }
    }

    fn filtered(&self, rows: Vec<Row>, filter: &Expr) -> Result<Vec<Row>> {
        let mut kept = Vec::new();
        for row in rows {
            if self.with(&row, &[]).is_true(filter)? {
                kept.push(row);
            }
        }
        Ok(kept)
    }

    /// Groups rows by the expressions in `by`. NULLs compare equal to each other.
    fn groups(&self, rows: Vec<Row>, by: &[Expr]) -> Result<Vec<Vec<Row>>> {
        let mut groups: Vec<(Row, Vec<Row>)> = Vec::new();
        for row in rows {
            let scope = self.with(&row, &[]);
            let key: Row = by.iter().map(|expr| scope.value(expr)).collect::<Result<_>>()?;
            match groups.iter_mut().find(|(other, _)| *other == key) {
                Some((_, group)) => group.push(row),
                None => groups.push((key, vec![row])),
            }
        }
        Ok(groups.into_iter().map(|(_, group)| group).collect())
    }

    /// Returns the output for a row or group, or `None` if `HAVING` filters it out.
    fn output(&self, query: &Query) -> Result<Option<Row>> {
        if let Some(having) = &query.having
            && !self.is_true(having)?
        {
            return Ok(None);
        }
        query.columns.iter().map(|column| self.value(column)).collect::<Result<Row>>().map(Some)
    }

    fn is_true(&self, condition: &Expr) -> Result<bool> {
        Ok(boolean(&self.value(condition)?)? == Some(true))
    }

    fn value(&self, expr: &Expr) -> Result<Value> {
        match expr {
            Expr::Column(table, column) => self.column(table, column),
            Expr::Literal(value) => Ok(number(value)),
            Expr::Null(_) => Ok(Value::Null),
            Expr::Sql(_) => Err(Invalid),
            Expr::Call(function, arguments) => {
                let values =
                    arguments.iter().map(|one| self.value(one)).collect::<Result<Row>>()?;
                call(*function, &values)
            }
            Expr::Subquery(quantifier, arguments, query) => {
                let rows = select(query, self.tables, Some(self))?;
                match quantifier {
                    Quantifier::Exists => Ok(Value::Bool(!rows.is_empty())),
                    Quantifier::Scalar => match &rows[..] {
                        [] => Ok(Value::Null),
                        [row] => Ok(row[0].clone()),
                        _ => Err(Invalid),
                    },
                    // Results are compared as text, and the evaluator and the database only format
                    // an array identically if it is a sorted STRING array.
                    Quantifier::Array => {
                        let elements = rows.into_iter().map(|mut row| row.remove(0));
                        let elements: Vec<Value> = elements.collect();
                        let is_text =
                            |element: &Value| matches!(element, Value::Null | Value::String(_));
                        let is_sorted = query.page.is_some() && elements.iter().all(is_text);
                        is_sorted.then_some(Value::Array(elements)).ok_or(Invalid)
                    }
                    Quantifier::In | Quantifier::NotIn => {
                        let of = self.value(arguments.first().ok_or(Invalid)?)?;
                        let members: Row = rows.into_iter().map(|mut row| row.remove(0)).collect();
                        let found = is_in(&of, &members)?;
                        let expected = *quantifier == Quantifier::In;
                        Ok(truth(found.map(|found| found == expected)))
                    }
                }
            }
            Expr::Aggregate(aggregate, of, over) => self.aggregate(*aggregate, of, over.as_deref()),
        }
    }

    /// Returns a column's value. An inner table shadows outer tables with the same name.
    fn column(&self, table: &str, column: &str) -> Result<Value> {
        if self.names.iter().any(|(name, _)| name == table) {
            let index = self.names.iter().position(|(t, c)| t == table && c == column);
            return Ok(number(&self.row[index.ok_or(Invalid)?]));
        }
        self.outer.ok_or(Invalid)?.column(table, column)
    }

    fn aggregate(&self, aggregate: Aggregate, of: &Expr, over: Option<&[Expr]>) -> Result<Value> {
        let mut values = Vec::new();
        for row in self.all {
            let same = over
                .unwrap_or_default()
                .iter()
                .map(|by| Ok::<bool, Invalid>(self.with(row, &[]).value(by)? == self.value(by)?));
            if same.collect::<Result<Vec<bool>>>()?.into_iter().all(|same| same) {
                values.push(self.with(row, &[]).value(of)?);
            }
        }
        let rows = values.len();
        values.retain(|value| !value.is_null());
        let count = |count: usize| number(&Value::Int64(count as i64));
        Ok(match aggregate {
            Aggregate::CountAll => count(rows),
            Aggregate::Count => count(values.len()),
            Aggregate::CountDistinct => {
                count(distinct(values.into_iter().map(|value| vec![value]).collect()).len())
            }
            Aggregate::Sum if values.is_empty() => Value::Null,
            Aggregate::Sum => {
                let numbers = values.iter().map(|value| units(value)?.ok_or(Invalid));
                Value::Numeric(numbers.sum::<Result<i128>>()?)
            }
            Aggregate::Min => values.into_iter().min_by(compare).unwrap_or(Value::Null),
            Aggregate::Max => values.into_iter().max_by(compare).unwrap_or(Value::Null),
        })
    }
}

/// Evaluates `IN`: whether any of `members` equals `of`. Returns `None` if the result depends on a
/// NULL.
fn is_in(of: &Value, members: &[Value]) -> Result<Option<bool>> {
    let mut found = Some(false);
    for member in members {
        match equal(of, member)? {
            Some(true) => return Ok(Some(true)),
            Some(false) => {}
            None => found = None,
        }
    }
    Ok(found)
}

fn truth(of: Option<bool>) -> Value {
    of.map_or(Value::Null, Value::Bool)
}

fn boolean(value: &Value) -> Result<Option<bool>> {
    match value {
        Value::Null => Ok(None),
        Value::Bool(value) => Ok(Some(*value)),
        _ => Err(Invalid),
    }
}

/// Converts INT64 to NUMERIC. The evaluator can do all its arithmetic in NUMERIC, because results
/// are compared as text and an integer prints the same in both types.
fn number(value: &Value) -> Value {
    match value {
        Value::Int64(int) => Value::Numeric(numeric::from_int(*int)),
        other => other.clone(),
    }
}

fn units(value: &Value) -> Result<Option<i128>> {
    match value {
        Value::Null => Ok(None),
        Value::Numeric(units) => Ok(Some(*units)),
        _ => Err(Invalid),
    }
}

fn ordered(one: &Value, other: &Value) -> Result<Option<Ordering>> {
    match (one, other) {
        (Value::Null, _) | (_, Value::Null) => Ok(None),
        (Value::Numeric(_), Value::Numeric(_)) | (Value::Bool(_), Value::Bool(_)) => {
            Ok(Some(compare(one, other)))
        }
        _ => Err(Invalid),
    }
}

fn equal(one: &Value, other: &Value) -> Result<Option<bool>> {
    Ok(ordered(one, other)?.map(Ordering::is_eq))
}

/// Compares two values in `ORDER BY` order, with NULLs first.
fn compare(one: &Value, other: &Value) -> Ordering {
    match (one, other) {
        (Value::Numeric(one), Value::Numeric(other)) => one.cmp(other),
        (Value::Bool(one), Value::Bool(other)) => one.cmp(other),
        (Value::String(one), Value::String(other)) => one.cmp(other),
        _ => other.is_null().cmp(&one.is_null()),
    }
}

fn compare_rows(one: &Row, other: &Row) -> Ordering {
    let pairs = one.iter().zip(other).map(|(one, other)| compare(one, other));
    pairs.fold(Ordering::Equal, Ordering::then)
}

fn call(function: Function, values: &[Value]) -> Result<Value> {
    use Function as F;
    let truths = || values.iter().map(boolean).collect::<Result<Vec<_>>>();
    let compared =
        |holds: fn(Ordering) -> bool| Ok(truth(ordered(&values[0], &values[1])?.map(holds)));
    let numbers =
        |result: fn(i128, i128) -> Option<i128>| match (units(&values[0])?, units(&values[1])?) {
            (Some(one), Some(other)) => result(one, other).map(Value::Numeric).ok_or(Invalid),
            _ => Ok(Value::Null),
        };
    match function {
        F::Not => Ok(truth(truths()?[0].map(|value| !value))),
        F::And | F::Or => {
            let truths = truths()?;
            let decides = function == F::Or;
            Ok(if truths.contains(&Some(decides)) {
                Value::Bool(decides)
            } else if truths.contains(&None) {
                Value::Null
            } else {
                Value::Bool(!decides)
            })
        }
        F::IsNull => Ok(Value::Bool(values[0].is_null())),
        F::IsNotNull => Ok(Value::Bool(!values[0].is_null())),
        F::IsTrue => Ok(Value::Bool(truths()?[0] == Some(true))),
        F::IsNotTrue => Ok(Value::Bool(truths()?[0] != Some(true))),
        F::Equal => compared(Ordering::is_eq),
        F::NotEqual => compared(Ordering::is_ne),
        F::Less => compared(Ordering::is_lt),
        F::LessOrEqual => compared(Ordering::is_le),
        F::Greater => compared(Ordering::is_gt),
        F::GreaterOrEqual => compared(Ordering::is_ge),
        F::Distinct => Ok(Value::Bool(values[0] != values[1])),
        F::NotDistinct => Ok(Value::Bool(values[0] == values[1])),
        F::Between => {
            let low = call(F::GreaterOrEqual, &[values[0].clone(), values[1].clone()])?;
            let high = call(F::LessOrEqual, &[values[0].clone(), values[2].clone()])?;
            call(F::And, &[low, high])
        }
        F::In => Ok(truth(is_in(&values[0], &values[1..])?)),
        F::NotIn => Ok(truth(is_in(&values[0], &values[1..])?.map(|found| !found))),
        F::Add => numbers(numeric::add),
        F::Subtract => numbers(numeric::subtract),
        F::Multiply => numbers(numeric::multiply),
        F::If => Ok(values[if boolean(&values[0])? == Some(true) { 1 } else { 2 }].clone()),
        F::Coalesce => {
            Ok(values.iter().find(|value| !value.is_null()).cloned().unwrap_or(Value::Null))
        }
        F::Text => Ok(match &values[0] {
            Value::Null => Value::Null,
            number @ Value::Numeric(_) => Value::String(number.to_string()),
            _ => return Err(Invalid),
        }),
        F::NullIf => Ok(match equal(&values[0], &values[1])? {
            Some(true) => Value::Null,
            _ => values[0].clone(),
        }),
    }
}
