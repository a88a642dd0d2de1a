//! Turns DataFusion's filters into [constraints](Constraints) on columns. Unknown filters are
//! ignored, because DataFusion applies all filters again.

use super::convert;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::expr::InList;
use datafusion::logical_expr::{Between, BinaryExpr, Expr, Operator};
use tables::catalog::Table;
use tables::read::{Comparison, Constraint, Constraints};
use tables::{Type, Value};

/// Whether a filter can reduce the rows that a scan reads.
pub fn is_useful(table: &Table, filter: &Expr) -> bool {
    let in_key = |column: &usize| {
        let indexes = table.indexes().iter().map(|index| index.path());
        [table.path()].into_iter().chain(indexes).any(|path| path.places()[*column].is_some())
    };
    constraints(table, std::slice::from_ref(filter)).keys().any(in_key)
}

/// Returns the constraints that follow from all filters.
pub fn constraints(table: &Table, filters: &[Expr]) -> Constraints {
    let mut known = Constraints::new();
    filters.iter().for_each(|filter| learn(table, filter, &mut known));
    known
}

fn learn(table: &Table, filter: &Expr, known: &mut Constraints) {
    match filter {
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::And, right }) => {
            learn(table, left, known);
            learn(table, right, known);
        }
        Expr::BinaryExpr(BinaryExpr { op: Operator::Or, .. }) | Expr::InList(_) => {
            if let Some((column, values)) = alternatives(table, filter)
                && !table.columns()[column].has_nanos
            {
                known.entry(column).or_default().narrow(values);
            }
        }
        Expr::BinaryExpr(BinaryExpr { left, op, right }) => {
            let as_written = column_and_value(table, left, right).map(|found| (found, Some(*op)));
            let found = as_written
                .or_else(|| column_and_value(table, right, left).map(|found| (found, op.swap())));
            if let Some(((column, value), Some(op))) = found
                && let Some(comparison) = comparison(op)
            {
                compare(known.entry(column).or_default(), comparison, value);
            }
            // A converted column cannot narrow the key range, but the comparison still rejects
            // NULL.
            for operand in [left, right] {
                if comparison(*op).is_some()
                    && let Some(column) = converted(table, operand)
                {
                    known.entry(column).or_default().not_null = true;
                }
            }
        }
        Expr::Between(Between { expr, negated: false, low, high }) => {
            for (value, comparison) in
                [(low, Comparison::GreaterOrEqual), (high, Comparison::LessOrEqual)]
            {
                if let Some((column, value)) = column_and_value(table, expr, value) {
                    compare(known.entry(column).or_default(), comparison, value);
                }
            }
        }
        Expr::IsNull(column) => {
            if let Some(column) = position(table, column) {
                known.entry(column).or_default().narrow(vec![Value::Null]);
            }
        }
        Expr::IsNotNull(column) => {
            if let Some(column) = position(table, column) {
                known.entry(column).or_default().not_null = true;
            }
        }
        _ => {}
    }
}

/// Adds a comparison. Keys sort NaN before all numbers, but DataFusion's comparisons treat NaN as
/// the largest number. The constraint on a float column therefore allows more values than the
/// comparison.
fn compare(known: &mut Constraint, comparison: Comparison, value: Value) {
    // Arrow has microseconds, so a literal equals every stored time within its microsecond.
    if let (Value::Timestamp(at), Comparison::Equal | Comparison::LessOrEqual) =
        (&value, comparison)
    {
        known.compare(Comparison::Less, Value::from_micros(at.micros.saturating_add(1)));
        if comparison == Comparison::Equal {
            known.compare(Comparison::GreaterOrEqual, value);
        }
        return;
    }
    let comparison = match (&value, comparison) {
        (
            Value::Float64(_) | Value::Float32(_),
            Comparison::Greater | Comparison::GreaterOrEqual,
        ) => None,
        (Value::Float64(number), Comparison::Less | Comparison::LessOrEqual) => {
            (!number.is_nan()).then_some(Comparison::LessOrEqual)
        }
        (Value::Float32(number), Comparison::Less | Comparison::LessOrEqual) => {
            (!number.is_nan()).then_some(Comparison::LessOrEqual)
        }
        (_, other) => Some(other),
    };
    match comparison {
        Some(comparison) => known.compare(comparison, value),
        None => known.not_null = true,
    }
}

fn comparison(op: Operator) -> Option<Comparison> {
    Some(match op {
        Operator::Eq => Comparison::Equal,
        Operator::Lt => Comparison::Less,
        Operator::LtEq => Comparison::LessOrEqual,
        Operator::Gt => Comparison::Greater,
        Operator::GtEq => Comparison::GreaterOrEqual,
        _ => return None,
    })
}

/// The column and the values of `a = 1 OR a = 2` or `a IN (1, 2)`.
fn alternatives(table: &Table, filter: &Expr) -> Option<(usize, Vec<Value>)> {
    match filter {
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => {
            let (column, mut values) = alternatives(table, left)?;
            let (other, more) = alternatives(table, right)?;
            values.extend(more);
            (column == other).then_some((column, values))
        }
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right }) => {
            let (column, value) = column_and_value(table, left, right)
                .or_else(|| column_and_value(table, right, left))?;
            Some((column, vec![value]))
        }
        Expr::InList(InList { expr, list, negated: false }) => {
            let column = position(table, expr)?;
            let values = list
                .iter()
                .map(|item| column_and_value(table, expr, item).map(|(_, value)| value))
                .collect::<Option<Vec<Value>>>()?;
            Some((column, values))
        }
        _ => None,
    }
}

/// If the expression is a column, returns its position in the table.
fn position(table: &Table, expr: &Expr) -> Option<usize> {
    match expr {
        Expr::Column(column) => table.column(&column.name).ok(),
        Expr::Alias(alias) => position(table, &alias.expr),
        _ => None,
    }
}

/// If the expression merely converts a column, returns that column's position in the table.
fn converted(table: &Table, expr: &Expr) -> Option<usize> {
    let Expr::Cast(cast) = expr else { return None };
    position(table, &cast.expr).or_else(|| converted(table, &cast.expr))
}

fn column_and_value(table: &Table, column: &Expr, value: &Expr) -> Option<(usize, Value)> {
    let column = position(table, column)?;
    let Expr::Literal(literal, _) = value else { return None };
    Some((column, literal_value(literal, &table.columns()[column].data_type)?))
}

/// Returns a literal's value, if it can be compared with the column without a conversion. The
/// FLOAT64 `-0.0` becomes `0.0`, because the two are equal.
fn literal_value(literal: &ScalarValue, data_type: &Type) -> Option<Value> {
    let value = match convert::scalar(literal)? {
        Value::Float64(float) => Value::Float64(float + 0.0),
        value => value,
    };
    value.type_of()?.same_kind(data_type).then_some(value)
}
