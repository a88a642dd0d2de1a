//! Compares intervals by length, as GoogleSQL does: a month has 30 days, and a day 24 hours.
//!
//! DataFusion compares months first, then days, then the time part. The difference between two
//! timestamps has only a time part, so it would always compare as shorter than `INTERVAL 1 DAY`.
//! Sorting, grouping, arrays and STRUCTs cannot compare by length, so they reject intervals.

use super::operands::ARRAY;
use crate::query::functions::by_value::external;
use crate::query::functions::structs::is_constructor;
use datafusion::arrow::array::{Array, AsArray, IntervalMonthDayNanoArray};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{
    DataType, DurationMicrosecondType, IntervalMonthDayNano, IntervalMonthDayNanoType,
    IntervalUnit, TimeUnit,
};
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{
    self, ColumnarValue, Expr, ExprSchemable, Union, Volatility, create_udf,
};
use std::sync::Arc;
use tables::Error;

const INTERVAL: DataType = DataType::Interval(IntervalUnit::MonthDayNano);
const DAY_NS: i128 = 86_400_000_000_000;
const MONTH_NS: i128 = 30 * DAY_NS;

/// Normalises an interval to one of the same length whose day part is under 30 days and whose time
/// part is under 24 hours. Returns whether the operand is an interval. The result is suitable only
/// for comparisons, because adding it to a timestamp could give a different time.
pub(super) fn make_comparable(operand: &mut Expr, schema: &DFSchema) -> bool {
    let Some(own) = operand.get_type(schema).ok().filter(is_interval) else { return false };
    let function =
        create_udf("$interval", vec![own], INTERVAL, Volatility::Immutable, Arc::new(normalise));
    *operand = function.call(vec![std::mem::take(operand)]);
    true
}

/// Refuses an interval that DataFusion would sort or group by its months first. Differences between
/// timestamps have only one unit, so they are accepted.
pub(super) fn check_key(key: &Expr, schema: &DFSchema, what: &str) -> Result<()> {
    if has_days(key, schema) { Err(refusal(what)) } else { Ok(()) }
}

/// Rejects a `UNION` that would convert other values to an interval column, because the column
/// keeps the type of those values until DataFusion converts them.
pub(super) fn check_union(union: &Union) -> Result<()> {
    for input in &union.inputs {
        let mut columns = union.schema.fields().iter().zip(input.schema().fields().iter());
        if columns.any(|(all, one)| *one.data_type() == INTERVAL && *all.data_type() != INTERVAL) {
            return Err(refusal("a set operation of different types"));
        }
    }
    Ok(())
}

/// Refuses intervals in arrays and STRUCTs, where they would be compared as strings or by months
/// first. Taking the length of an array literal is allowed, because it involves no comparison.
pub(super) fn check_elements(expr: &Expr, schema: &DFSchema) -> Result<()> {
    let is_array =
        |of: &Expr| matches!(of, Expr::ScalarFunction(call) if call.func.name() == ARRAY);
    let check = |part: &Expr| {
        let elements = match part {
            Expr::ScalarFunction(call)
                if call.func.name() == "array_length" && call.args.iter().all(is_array) =>
            {
                return Ok(TreeNodeRecursion::Jump);
            }
            Expr::ScalarFunction(call) if is_array(part) || is_constructor(part) => &call.args,
            Expr::AggregateFunction(call) if call.func.name() == "array_agg" => &call.params.args,
            Expr::WindowFunction(call) if call.fun.name() == "array_agg" => &call.params.args,
            _ => return Ok(TreeNodeRecursion::Continue),
        };
        if elements.iter().any(|of| of.get_type(schema).is_ok_and(|own| is_interval(&own))) {
            return Err(refusal("an array or a STRUCT"));
        }
        Ok(TreeNodeRecursion::Continue)
    };
    expr.apply(check).map(drop)
}

/// Gives all `CASE` results the same interval type, and checks the places where DataFusion compares
/// values without an operator.
pub(super) fn prepare(mut expr: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    let mut changed = false;
    match &mut expr {
        Expr::Case(case) => {
            let thens = case.when_then_expr.iter_mut().map(|(_, then)| &mut **then);
            let results: Vec<&mut Expr> = thens.chain(case.else_expr.as_deref_mut()).collect();
            if results.iter().any(|result| has_days(result, schema)) {
                for result in results {
                    if matches!(result.get_type(schema), Ok(DataType::Duration(_))) {
                        *result = logical_expr::cast(std::mem::take(result), INTERVAL);
                        changed = true;
                    }
                }
            }
        }
        Expr::AggregateFunction(call) => {
            let mut keys = call.params.order_by.iter();
            keys.try_for_each(|key| check_key(&key.expr, schema, "ORDER BY"))?;
        }
        Expr::SetComparison(of) => {
            for side in [&*of.expr, &Expr::ScalarSubquery(of.subquery.clone())] {
                check_key(side, schema, "a comparison with ANY or ALL")?;
            }
        }
        _ => {}
    }
    Ok(Transformed::new_transformed(expr, changed))
}

fn is_interval(of: &DataType) -> bool {
    *of == INTERVAL || matches!(of, DataType::Duration(_))
}

/// Whether an expression is an interval that stores months and days separately from the time part.
fn has_days(expr: &Expr, schema: &DFSchema) -> bool {
    expr.get_type(schema).is_ok_and(|own| own == INTERVAL)
}

fn refusal(what: &str) -> DataFusionError {
    let error = Error::unsupported(format!("{what} does not accept INTERVAL"));
    external(error.with_hint("use a number of units instead, for example from TIMESTAMP_DIFF"))
}

fn normalise(arguments: &[ColumnarValue]) -> Result<ColumnarValue> {
    let arrays = ColumnarValue::values_to_arrays(arguments)?;
    let lengths: Vec<Option<i128>> = if *arrays[0].data_type() == INTERVAL {
        let length = |of: IntervalMonthDayNano| {
            let days = i128::from(of.months) * 30 + i128::from(of.days);
            days * DAY_NS + i128::from(of.nanoseconds)
        };
        let intervals = arrays[0].as_primitive::<IntervalMonthDayNanoType>();
        intervals.iter().map(|of| of.map(length)).collect()
    } else {
        let micros = cast(&arrays[0], &DataType::Duration(TimeUnit::Microsecond))?;
        let micros = micros.as_primitive::<DurationMicrosecondType>();
        micros.iter().map(|of| of.map(|of| i128::from(of) * 1_000)).collect()
    };
    let intervals = lengths.into_iter().map(|length| length.map(of_length).transpose());
    let intervals = intervals.collect::<Result<Vec<Option<IntervalMonthDayNano>>>>()?;
    Ok(ColumnarValue::Array(Arc::new(IntervalMonthDayNanoArray::from(intervals))))
}

fn of_length(nanos: i128) -> Result<IntervalMonthDayNano> {
    let overflow = |_| DataFusionError::Execution("overflow in an interval".into());
    let rest = nanos.rem_euclid(MONTH_NS);
    Ok(IntervalMonthDayNano::new(
        i32::try_from(nanos.div_euclid(MONTH_NS)).map_err(overflow)?,
        i32::try_from(rest / DAY_NS).map_err(overflow)?,
        i64::try_from(rest % DAY_NS).map_err(overflow)?,
    ))
}
