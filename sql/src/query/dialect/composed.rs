//! Aggregate functions that DataFusion lacks, expressed in terms of other functions.
//!
//! ```text
//!   STDDEV(DISTINCT x)   ─▶  sqrt(var_samp(DISTINCT x))
//!   ARRAY_CONCAT_AGG(a)  ─▶  $flatten(array_agg(STRUCT(a)), any_value(a))
//! ```

use super::syntax::{call, renamed, text};
use crate::query::functions::lists::FLATTEN;
use crate::query::functions::structs::STRUCT;
use sqlparser::ast::{
    DuplicateTreatment, Expr, Function, FunctionArgumentClause, FunctionArguments,
};
use tables::Error;
use tables::internal::Result;

/// Rewrites a call. `name` is in upper case. Returns `None` if the call needs no rewriting.
///
/// # Errors
/// `Unsupported` if `ARRAY_CONCAT_AGG` has a clause other than `ORDER BY`.
pub(super) fn rewrite(name: &str, function: &Function, args: &[Expr]) -> Result<Option<Expr>> {
    let FunctionArguments::List(list) = &function.args else { return Ok(None) };
    let is_distinct = list.duplicate_treatment == Some(DuplicateTreatment::Distinct);
    let root = |variance: &str| call("sqrt", vec![renamed(function, variance, args.to_vec())]);
    Ok(match (name, args) {
        ("STDDEV" | "STDDEV_SAMP", [_]) if is_distinct => Some(root("var_samp")),
        ("STDDEV_POP", [_]) if is_distinct => Some(root("var_pop")),
        ("ARRAY_CONCAT_AGG", [of]) => {
            let is_order = |clause: &FunctionArgumentClause| {
                matches!(clause, FunctionArgumentClause::OrderBy(_))
            };
            if is_distinct || function.over.is_some() || !list.clauses.iter().all(is_order) {
                let error = "ARRAY_CONCAT_AGG supports no clause other than ORDER BY";
                return Err(Error::unsupported(error));
            }
            let row = call(STRUCT, vec![text("part"), of.clone()]);
            let rows = renamed(function, "array_agg", vec![row]);
            Some(call(FLATTEN, vec![rows, call("any_value", vec![of.clone()])]))
        }
        _ => None,
    })
}
