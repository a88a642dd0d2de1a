//! Arithmetic where GoogleSQL differs from DataFusion.
//!
//! - Overflow is an error, also in sums of INT64 and NUMERIC.
//! - `/` divides FLOAT64 or NUMERIC, and never INT64. A division by zero is an error.
//! - A result with NUMERIC has nine digits after the decimal point, rounded half away from zero.

use super::by_value::{external, known_type, misuse};
use super::finite;
use super::forms;
use super::lists;
use super::nans;
use super::string_agg;
use super::sums::{narrow, widen};
use crate::query::rules::conversions;
use crate::query::rules::operands::Known;
use crate::query::scan::convert::NUMERIC;
use datafusion::arrow::array::{Array, AsArray, Datum, Decimal128Builder};
use datafusion::arrow::compute::kernels::numeric as kernels;
use datafusion::arrow::datatypes::{DataType, Decimal128Type, Float64Type};
use datafusion::arrow::error::ArrowError;
use datafusion::common::DFSchema;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::expr::{AggregateFunction, WindowFunction, WindowFunctionParams};
use datafusion::logical_expr::planner::{
    ExprPlanner, PlannerResult, RawAggregateExpr, RawBinaryExpr, RawWindowExpr,
};
use datafusion::logical_expr::{
    BinaryExpr, ColumnarValue, Expr, ExprSchemable, Operator, ScalarFunctionArgs, ScalarUDF,
    ScalarUDFImpl, Signature, Volatility,
};
use datafusion::physical_expr_common::datum::apply;
use scalar::Zone;
use sqlparser::ast::BinaryOperator;
use std::sync::{Arc, LazyLock};
use tables::{Error, ErrorKind, numeric};

/// Plans `+ - * /` on numbers as calls to the functions below. Also plans `||` on arrays, and the
/// comparisons and aggregates that DataFusion would plan differently or not at all.
#[derive(Debug, Default)]
pub(crate) struct GoogleOperators {
    /// The database's default time zone, or `None` for UTC.
    pub(crate) zone: Option<Zone>,
}

impl ExprPlanner for GoogleOperators {
    fn plan_binary_op(
        &self,
        expr: RawBinaryExpr,
        schema: &DFSchema,
    ) -> Result<PlannerResult<RawBinaryExpr>> {
        let is_list = |expr: &Expr| matches!(expr.get_type(schema), Ok(DataType::List(_)));
        if expr.op == BinaryOperator::StringConcat && (is_list(&expr.left) || is_list(&expr.right))
        {
            return Ok(PlannerResult::Planned(lists::joined(vec![expr.left, expr.right])));
        }
        if let Some(function) = bitwise(&expr, schema) {
            return Ok(PlannerResult::Planned(function.call(vec![expr.left, expr.right])));
        }
        if let Some(op) = comparison(&expr.op) {
            return compared(expr, op, schema, self.zone.as_ref());
        }
        let kind = match expr.op {
            BinaryOperator::Plus => Kind::Add,
            BinaryOperator::Minus => Kind::Subtract,
            BinaryOperator::Multiply => Kind::Multiply,
            BinaryOperator::Divide => Kind::Divide,
            _ => return Ok(PlannerResult::Original(expr)),
        };
        let of = [expr.left.get_type(schema)?, expr.right.get_type(schema)?];
        let is_number = |of: &DataType| of.is_numeric() || *of == DataType::Null;
        // A NULL literal takes the type of the other side.
        if !of.iter().all(is_number) || !of.iter().any(DataType::is_numeric) {
            return Ok(PlannerResult::Original(expr));
        }
        Ok(PlannerResult::Planned(kind.function().call(vec![expr.left, expr.right])))
    }

    /// Plans `SUM`, `MIN` and similar functions so that [`widen`] converts their arguments. Plans
    /// `STRING_AGG` so that it returns STRING or BYTES.
    fn plan_aggregate(&self, expr: RawAggregateExpr) -> Result<PlannerResult<RawAggregateExpr>> {
        if expr.func.name() == "string_agg" {
            let separator = expr.args.get(1).cloned();
            return Ok(PlannerResult::Planned(string_agg::joined(aggregate(expr), separator)));
        }
        // `rules::nans::sorted_distinct` will set the sign bit of the NaNs, so clear it afterwards.
        if expr.func.name() == "array_agg" && expr.distinct && !expr.order_by.is_empty() {
            return Ok(PlannerResult::Planned(nans::restored(aggregate(expr))));
        }
        let Some(widen) = widen(expr.func.name()).filter(|_| expr.args.len() == 1) else {
            return Ok(PlannerResult::Original(expr));
        };
        let wide = expr.args.into_iter().map(|argument| widen.call(vec![argument])).collect();
        Ok(PlannerResult::Planned(narrow(aggregate(RawAggregateExpr { args: wide, ..expr }))))
    }

    /// As [`plan_aggregate`](Self::plan_aggregate), for `SUM(…) OVER (…)`.
    fn plan_window(&self, expr: RawWindowExpr) -> Result<PlannerResult<RawWindowExpr>> {
        let name = expr.func_def.name().to_owned();
        let widen = widen(&name).filter(|_| expr.args.len() == 1);
        if widen.is_none() && name != "string_agg" {
            return Ok(PlannerResult::Original(expr));
        }
        let separator = expr.args.get(1).cloned();
        let wide = expr.args.into_iter().map(|argument| match &widen {
            Some(widen) => widen.call(vec![argument]),
            None => argument,
        });
        let params = WindowFunctionParams {
            args: wide.collect(),
            partition_by: expr.partition_by,
            order_by: expr.order_by,
            window_frame: expr.window_frame,
            filter: expr.filter,
            null_treatment: expr.null_treatment,
            distinct: expr.distinct,
        };
        let window = WindowFunction { fun: expr.func_def, params };
        let window = Expr::WindowFunction(Box::new(window));
        Ok(PlannerResult::Planned(match widen {
            Some(_) => narrow(window),
            None => string_agg::joined(window, separator),
        }))
    }
}

fn aggregate(call: RawAggregateExpr) -> Expr {
    let RawAggregateExpr { func, args, distinct, filter, order_by, null_treatment } = call;
    let call = AggregateFunction::new_udf(func, args, distinct, filter, order_by, null_treatment);
    Expr::AggregateFunction(call)
}

/// Returns the function for `&`, `|` or `^` if an operand is not an integer. It accepts BYTES and
/// refuses other types. DataFusion would drop a float's fractional part.
fn bitwise(expr: &RawBinaryExpr, schema: &DFSchema) -> Option<Arc<ScalarUDF>> {
    let name = match expr.op {
        BinaryOperator::BitwiseAnd => "$&",
        BinaryOperator::BitwiseOr => "$|",
        BinaryOperator::BitwiseXor => "$^",
        _ => return None,
    };
    let is_other =
        |of: &Expr| of.get_type(schema).is_ok_and(|of| !of.is_integer() && of != DataType::Null);
    if is_other(&expr.left) || is_other(&expr.right) { forms::function(name) } else { None }
}

fn comparison(op: &BinaryOperator) -> Option<Operator> {
    Some(match op {
        BinaryOperator::Eq => Operator::Eq,
        BinaryOperator::NotEq => Operator::NotEq,
        BinaryOperator::Lt => Operator::Lt,
        BinaryOperator::LtEq => Operator::LtEq,
        BinaryOperator::Gt => Operator::Gt,
        BinaryOperator::GtEq => Operator::GtEq,
        _ => return None,
    })
}

/// Converts the operands of a comparison that DataFusion could not plan, such as `uuid = 'text'`.
fn compared(
    expr: RawBinaryExpr,
    op: Operator,
    schema: &DFSchema,
    zone: Option<&Zone>,
) -> Result<PlannerResult<RawBinaryExpr>> {
    let is_plain = |of: &Expr| {
        let known = Known::of(of, schema);
        known.own_type().is_none_or(|own| own.level() == 1)
    };
    // A comparison with a placeholder is converted later, when the placeholder has a value.
    let is_open = [&expr.left, &expr.right].iter().any(|of| matches!(of, Expr::Placeholder(_)));
    if is_open || is_plain(&expr.left) && is_plain(&expr.right) {
        return Ok(PlannerResult::Original(expr));
    }
    let comparison = BinaryExpr::new(Box::new(expr.left), op, Box::new(expr.right));
    let comparison = conversions::of_expr(Expr::BinaryExpr(comparison), schema, zone)?;
    Ok(PlannerResult::Planned(comparison.data))
}

/// Looks up a GoogleSQL function that this module implements.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    match name {
        "safe_divide" => Some(Kind::SafeDivide.function()),
        "div" => Some(Kind::IntegerDivide.function()),
        _ => None,
    }
}

/// Returns the function that evaluates an arithmetic operator.
pub(crate) fn operator(op: Operator) -> Arc<ScalarUDF> {
    let kind = match op {
        Operator::Plus => Kind::Add,
        Operator::Minus => Kind::Subtract,
        Operator::Multiply => Kind::Multiply,
        Operator::Divide => Kind::Divide,
        _ => Kind::Modulo,
    };
    kind.function()
}

/// Whether a function's arguments are converted to a common numeric type. This applies to this
/// module's functions, to their `SAFE_` forms, and to powers and logarithms.
pub(crate) fn is_arithmetic(name: &str) -> bool {
    KINDS.iter().any(|kind| kind.name() == name)
        || matches!(name, "pow" | "power" | "log" | "safe_add" | "safe_subtract" | "safe_multiply")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Kind {
    Add,
    Subtract,
    Multiply,
    Divide,
    SafeDivide,
    IntegerDivide,
    Modulo,
}

const KINDS: [Kind; 7] = [
    Kind::Add,
    Kind::Subtract,
    Kind::Multiply,
    Kind::Divide,
    Kind::SafeDivide,
    Kind::IntegerDivide,
    Kind::Modulo,
];

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Kind::Add => "+",
            Kind::Subtract => "-",
            Kind::Multiply => "*",
            Kind::Divide => "/",
            Kind::SafeDivide => "safe_divide",
            Kind::IntegerDivide => "div",
            Kind::Modulo => "mod",
        }
    }

    fn function(self) -> Arc<ScalarUDF> {
        static ALL: LazyLock<[Arc<ScalarUDF>; 7]> = LazyLock::new(|| {
            KINDS.map(|kind| {
                let signature = Signature::user_defined(Volatility::Immutable);
                Arc::new(ScalarUDF::new_from_impl(Arithmetic { kind, signature }))
            })
        });
        ALL[self as usize].clone()
    }

    fn is_function(self) -> bool {
        matches!(self, Kind::SafeDivide | Kind::IntegerDivide | Kind::Modulo)
    }

    /// Returns the common type of both operands, which is also the result type.
    fn common(self, of: &[DataType]) -> Result<DataType> {
        let is_number = |of: &DataType| of.is_numeric() || *of == DataType::Null;
        let has_float = of.iter().any(DataType::is_floating);
        let is_whole = matches!(self, Kind::IntegerDivide | Kind::Modulo);
        if of.len() != 2 || !of.iter().all(is_number) || is_whole && has_float {
            let of: Vec<_> = of.iter().map(known_type).collect();
            return Err(external(misuse(&self.name().to_uppercase(), &of)));
        }
        Ok(match self {
            _ if has_float => DataType::Float64,
            _ if of.iter().any(DataType::is_decimal) => NUMERIC,
            Kind::Divide | Kind::SafeDivide => DataType::Float64,
            _ => DataType::Int64,
        })
    }

    /// Applies the operation to two NUMERIC values. Returns `None` if the result is NULL.
    fn units(self, a: i128, b: i128) -> std::result::Result<Option<i128>, Error> {
        let divides = !matches!(self, Kind::Add | Kind::Subtract | Kind::Multiply);
        if divides && b == 0 && self != Kind::SafeDivide {
            return Err(Error::new(ErrorKind::OutOfRange, "division by zero"));
        }
        let result = match self {
            Kind::Add => numeric::add(a, b),
            Kind::Subtract => numeric::subtract(a, b),
            Kind::Multiply => numeric::multiply(a, b),
            Kind::Divide => numeric::divide(a, b),
            Kind::SafeDivide => return Ok(numeric::divide(a, b)),
            Kind::IntegerDivide => numeric::divide_whole(a, b),
            Kind::Modulo => numeric::remainder(a, b),
        };
        result.map(Some).ok_or_else(numeric::overflow).map_err(Error::from)
    }

    fn numerics(self, left: &dyn Datum, right: &dyn Datum) -> Divided {
        let ((left, is_left_one), (right, is_right_one)) = (left.get(), right.get());
        let rows = if is_left_one { right.len() } else { left.len() };
        let left = left.as_primitive::<Decimal128Type>();
        let right = right.as_primitive::<Decimal128Type>();
        let mut results = Decimal128Builder::with_capacity(rows).with_data_type(NUMERIC);
        for row in 0..rows {
            let a = if is_left_one { 0 } else { row };
            let b = if is_right_one { 0 } else { row };
            results.append_option(if left.is_valid(a) && right.is_valid(b) {
                self.units(left.value(a), right.value(b))
                    .map_err(|error| ArrowError::ExternalError(Box::new(error)))?
            } else {
                None
            });
        }
        Ok(Arc::new(results.finish()))
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Arithmetic {
    kind: Kind,
    signature: Signature,
}

impl ScalarUDFImpl for Arithmetic {
    fn name(&self) -> &str {
        self.kind.name()
    }

    fn display_name(&self, args: &[Expr]) -> Result<String> {
        match (self.kind.is_function(), args) {
            (true, [left, right]) => Ok(format!("{}({left}, {right})", self.name())),
            (false, [left, right]) => Ok(format!("({left} {} {right})", self.name())),
            _ => Ok(self.name().to_owned()),
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, of: &[DataType]) -> Result<Vec<DataType>> {
        self.kind.common(of).map(|common| vec![common; 2])
    }

    fn return_type(&self, of: &[DataType]) -> Result<DataType> {
        self.kind.common(of)
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [left, right] = &args.args[..] else {
            return Err(DataFusionError::Internal("two arguments were planned".into()));
        };
        if left.data_type() == NUMERIC {
            return apply(left, right, |left, right| self.kind.numerics(left, right));
        }
        let kernel: finite::Kernel = match self.kind {
            Kind::Add => kernels::add,
            Kind::Subtract => kernels::sub,
            Kind::Multiply => kernels::mul,
            Kind::IntegerDivide => kernels::div,
            Kind::Modulo => kernels::rem,
            Kind::Divide => divide,
            Kind::SafeDivide => return apply(left, right, safe_divide),
        };
        apply(left, right, |left, right| finite::checked(self.name(), kernel, left, right))
    }
}

/// Returns whether each divisor is zero.
fn zeros(divisor: &dyn Array) -> impl Iterator<Item = bool> {
    divisor.as_primitive::<Float64Type>().iter().map(|value| value == Some(0.0))
}

type Divided = std::result::Result<Arc<dyn Array>, ArrowError>;

fn divide(left: &dyn Datum, right: &dyn Datum) -> Divided {
    let (dividend, _) = left.get();
    let (divisor, is_scalar) = right.get();
    let all_null = dividend.null_count() == dividend.len();
    let wrong = if is_scalar {
        !all_null && zeros(divisor).any(|zero| zero)
    } else {
        zeros(divisor)
            .enumerate()
            .any(|(row, zero)| zero && dividend.is_valid(if dividend.len() == 1 { 0 } else { row }))
    };
    if wrong {
        let error = Error::new(ErrorKind::OutOfRange, "division by zero");
        return Err(ArrowError::ExternalError(Box::new(error)));
    }
    kernels::div(left, right)
}

/// Returns NULL instead of an error for a division by zero or an overflow.
fn safe_divide(left: &dyn Datum, right: &dyn Datum) -> Divided {
    let (divisor, is_scalar) = right.get();
    let divisor: datafusion::arrow::array::Float64Array = divisor
        .as_primitive::<Float64Type>()
        .iter()
        .map(|value| value.filter(|value| *value != 0.0))
        .collect();
    let quotients = if is_scalar {
        kernels::div(left, &datafusion::arrow::array::Scalar::new(divisor))
    } else {
        kernels::div(left, &divisor)
    };
    finite::nullified(quotients?, left, right)
}
