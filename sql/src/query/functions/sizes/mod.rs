//! Size limits for DataFusion's own functions.
//!
//! DataFusion allocates a result of any size, and a failed allocation aborts the process. Each
//! function that can enlarge its arguments is therefore wrapped. The wrapper estimates the size of
//! the result before the call, and applies the same limits as Meridian's own functions.

mod growth;
mod measures;

use super::by_value::{BATCH_BYTES_MAX, external};
use crate::query::failures::batch_too_large;
use datafusion::arrow::array::ArrayRef;
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::common::DFSchema;
use datafusion::error::Result;
use datafusion::functions::core::planner::CoreFunctionPlanner;
use datafusion::functions_nested::planner::NestedFunctionPlanner;
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawBinaryExpr};
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};
use growth::Growth;
use scalar::functions::check_size;
use std::sync::Arc;
use tables::{Error, ErrorKind};

/// The maximum size of a fixed-size type in `ARROW_CAST`. A NULL of such a type takes the full
/// size, and implicit casts create such NULLs for whole arrays, so the limit is low.
const FIXED_BYTES_MAX: usize = 256;

/// Adds the size check to one of DataFusion's functions, if it can enlarge its arguments.
pub(super) fn checked(of: Arc<ScalarUDF>) -> Arc<ScalarUDF> {
    match Growth::of(of.name()) {
        Some(growth) => Arc::new(ScalarUDF::new_from_impl(Checked { of, growth })),
        None => of,
    }
}

/// Adds the size check to `OVERLAY(… PLACING …)` and to `||` on Arrow's other list types.
/// DataFusion plans these as calls without looking up a function by name.
#[derive(Debug)]
pub(crate) struct CheckedSyntax;

impl ExprPlanner for CheckedSyntax {
    fn plan_binary_op(
        &self,
        expr: RawBinaryExpr,
        schema: &DFSchema,
    ) -> Result<PlannerResult<RawBinaryExpr>> {
        NestedFunctionPlanner.plan_binary_op(expr, schema).map(checked_call)
    }

    fn plan_overlay(&self, args: Vec<Expr>) -> Result<PlannerResult<Vec<Expr>>> {
        CoreFunctionPlanner::default().plan_overlay(args).map(checked_call)
    }
}

fn checked_call<T>(planned: PlannerResult<T>) -> PlannerResult<T> {
    match planned {
        PlannerResult::Planned(Expr::ScalarFunction(call)) => {
            PlannerResult::Planned(checked(call.func).call(call.args))
        }
        other => other,
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Checked {
    of: Arc<ScalarUDF>,
    growth: Growth,
}

impl Checked {
    /// Refuses a call if one result, or the results for all rows, would be too large.
    fn check_results(&self, arguments: &[ColumnarValue], rows: usize) -> Result<()> {
        let name = self.name().to_uppercase();
        let is_scalar = |of: &ColumnarValue| matches!(of, ColumnarValue::Scalar(_));
        let rows = if arguments.iter().all(is_scalar) { 1 } else { rows };
        // A scalar becomes an array with one value, which stays the same for all rows.
        let first = |of: &ColumnarValue| match of {
            ColumnarValue::Array(array) => Ok(array.clone()),
            ColumnarValue::Scalar(value) => value.to_array(),
        };
        let mut row = arguments.iter().map(first).collect::<Result<Vec<ArrayRef>>>()?;
        let mut total = 0_usize;
        for index in 0..rows {
            for (value, argument) in row.iter_mut().zip(arguments) {
                if let ColumnarValue::Array(array) = argument {
                    *value = array.slice(index, 1);
                }
            }
            let bytes = self.growth.bytes(&name, &row).map_err(external)?;
            // An aggregate can return a value above the limit. It may be passed on, but not grow.
            if row.iter().all(|argument| measures::size(argument) < bytes) {
                check_size(&name, bytes).map_err(external)?;
            }
            total = total.saturating_add(bytes);
            if total > BATCH_BYTES_MAX {
                return Err(external(batch_too_large()));
            }
        }
        Ok(())
    }

    /// Refuses a cast to a type that contains a large fixed-size type.
    fn check_target(&self, target: &DataType) -> Result<()> {
        if measures::largest_fixed_size(target) <= FIXED_BYTES_MAX {
            return Ok(());
        }
        let name = self.name().to_uppercase();
        let error = format!("{name} accepts fixed-size types of at most {FIXED_BYTES_MAX} bytes");
        Err(external(Error::new(ErrorKind::Limit, error).with_hint("use List or Binary")))
    }
}

impl ScalarUDFImpl for Checked {
    fn name(&self) -> &str {
        self.of.name()
    }

    fn signature(&self) -> &Signature {
        self.of.signature()
    }

    fn coerce_types(&self, of: &[DataType]) -> Result<Vec<DataType>> {
        self.of.coerce_types(of)
    }

    fn return_type(&self, of: &[DataType]) -> Result<DataType> {
        self.of.return_type(of)
    }

    fn return_field_from_args(&self, args: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let field = self.of.return_field_from_args(args)?;
        if self.growth == Growth::Cast {
            self.check_target(field.data_type())?;
        }
        Ok(field)
    }

    /// Simplifies only casts, which cannot run otherwise. `concat_ws` would join its literals and
    /// replace itself with a call that has no check.
    fn simplify(&self, args: Vec<Expr>, info: &SimplifyContext) -> Result<ExprSimplifyResult> {
        if self.growth != Growth::Cast {
            return Ok(ExprSimplifyResult::Original(args));
        }
        if let [_, Expr::Literal(target, _)] = &args[..]
            && let Some(Some(target)) = target.try_as_str()
            && let Ok(target) = target.parse::<DataType>()
        {
            self.check_target(&target)?;
        }
        self.of.simplify(args, info)
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        self.check_results(&args.args, args.number_rows)?;
        self.of.inner().invoke_with_args(args)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::functions::{forms, strings};
    use datafusion::execution::SessionStateDefaults;
    use std::collections::BTreeSet;

    /// Functions that Meridian replaces with its own under all of their names.
    const REPLACED: &str = "lpad regexp_replace repeat replace rpad";

    /// Functions that `adapted` wraps in another size check.
    const ADAPTED: &str = "concat";

    /// Functions that need no check. A result has a small fixed size, shares the memory of the
    /// arguments, or is at most a few times as large as one argument even if calls are nested.
    const BOUNDED: &str = "
        abs acos acosh array_add array_any_value array_avg array_compact array_dims array_distance
        array_distinct array_element array_except array_has array_has_all array_has_any
        array_intersect array_length array_max array_min array_ndims array_normalize array_pop_back
        array_pop_front array_position array_positions array_product array_remove array_remove_all
        array_remove_n array_reverse array_scale array_slice array_sort array_subtract array_sum
        arrow_field arrow_metadata arrow_typeof ascii asin asinh atan atan2 atanh bit_length btrim
        cardinality cast_to_type cbrt ceil character_length chr coalesce contains cos cosh
        cosine_distance cot current_date current_time date_bin date_part date_trunc decode degrees
        digest empty ends_with exp factorial file_row_index find_in_set flatten floor from_unixtime
        gcd get_field greatest initcap inner_product input_file_name isnan iszero lcm least left
        levenshtein ln log log10 log2 lower ltrim make_date make_time map map_entries map_extract
        map_keys map_values md5 named_struct nanvl now nullif nvl nvl2 octet_length pi power radians
        random regexp_count regexp_instr regexp_like reverse right round rtrim sha224 sha256 sha384
        sha512 signum sin sinh split_part sqrt starts_with strpos struct substr substr_index tan
        tanh to_date to_hex to_local_time to_time to_timestamp to_timestamp_micros
        to_timestamp_millis to_timestamp_nanos to_timestamp_seconds to_unixtime translate trunc
        try_cast_to_type union_extract union_tag upper uuid version with_metadata";

    /// After an upgrade, add each new function to `Growth::of` or to a list above.
    #[test]
    fn each_function_of_datafusion_is_classified() {
        let all = SessionStateDefaults::default_scalar_functions();
        let names = all.iter().map(|function| function.name());
        let unchecked: BTreeSet<&str> = names.filter(|name| Growth::of(name).is_none()).collect();
        let listed: BTreeSet<&str> =
            [REPLACED, ADAPTED, BOUNDED].into_iter().flat_map(str::split_whitespace).collect();
        let wrong: Vec<_> = unchecked.symmetric_difference(&listed).collect();
        assert!(wrong.is_empty(), "not classified, or listed needlessly: {wrong:?}");
    }

    #[test]
    fn a_replaced_function_has_no_other_name() {
        for function in SessionStateDefaults::default_scalar_functions() {
            if REPLACED.split_whitespace().any(|name| name == function.name()) {
                let aliases = function.aliases().iter().map(String::as_str);
                for name in aliases.chain([function.name()]) {
                    let own = strings::function(name).or_else(|| forms::function(name));
                    assert!(own.is_some(), "{name} has no size check");
                }
            }
        }
    }
}
