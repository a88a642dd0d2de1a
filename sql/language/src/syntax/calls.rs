//! The clauses of a call, which only aggregate and window functions take.

use sqlparser::ast::{DuplicateTreatment, Function, FunctionArgumentList, FunctionArguments};
use tables::{Error, Result};

/// The first clause that a call has besides its arguments.
pub(crate) fn clause_of(call: &Function) -> Option<String> {
    let Function {
        name: _,
        uses_odbc_syntax: _,
        parameters,
        args,
        within_group,
        filter,
        null_treatment,
        over,
    } = call;
    let (is_distinct, inner) = match args {
        FunctionArguments::List(FunctionArgumentList { duplicate_treatment, args: _, clauses }) => {
            (*duplicate_treatment == Some(DuplicateTreatment::Distinct), clauses.first())
        }
        FunctionArguments::None | FunctionArguments::Subquery(_) => (false, None),
    };
    let keywords = [
        (*parameters != FunctionArguments::None, "a second list of arguments"),
        (filter.is_some(), "FILTER"),
        (over.is_some(), "OVER"),
        (is_distinct, "DISTINCT"),
        (!within_group.is_empty(), "WITHIN GROUP"),
    ];
    let keyword = keywords.iter().find(|(is_used, _)| *is_used).map(|(_, name)| name.to_string());
    keyword.or(inner.map(ToString::to_string)).or(null_treatment.map(|nulls| nulls.to_string()))
}

/// Refuses a call that has more than its arguments.
pub(crate) fn refuse_clauses(call: &Function) -> Result<()> {
    let Some(clause) = clause_of(call) else { return Ok(()) };
    let name = call.name.to_string().to_uppercase();
    Err(Error::unsupported(format!("{clause} is not supported in {name}")))
}
