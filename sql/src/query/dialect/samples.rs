//! `TABLESAMPLE`, which keeps some rows of a table or subquery.
//!
//! Each row gets a random number between 0 and 1. `BERNOULLI` keeps the rows that draw a number
//! below the limit, and `RESERVOIR` keeps the rows with the smallest numbers. The number is
//! computed as a column, because DataFusion may evaluate `WHERE RAND() < 0.1` once for many rows.

use super::templates;
use crate::parser::expression::name_of;
use crate::query::Params;
use crate::query::functions::casts;
use crate::query::stored::constant;
use sqlparser::ast::{
    Expr, Ident, TableAlias, TableFactor, TableSample, TableSampleKind, TableSampleMethod,
    TableSampleQuantity, TableSampleUnit,
};
use tables::internal::Result;
use tables::{Code, Error, ErrorKind, Type, Value};

/// Replaces a source that has `TABLESAMPLE` with a subquery. Leaves other sources unchanged.
///
/// # Errors
/// `Unsupported`: the method or a seed is not supported. `Unsupported`, `OutOfRange`, `Type`,
/// `Parameter`: the sample size is invalid.
pub(super) fn rewrite(table: &mut TableFactor, params: &Params) -> Result<()> {
    let sample = match table {
        TableFactor::Table { sample, .. } | TableFactor::Derived { sample, .. } => sample.take(),
        _ => None,
    };
    let Some(TableSampleKind::BeforeTableAlias(of) | TableSampleKind::AfterTableAlias(of)) = sample
    else {
        return Ok(());
    };
    let chosen = chosen(&of, params)?;
    let text = format!(
        "SELECT * EXCEPT (`$random`) FROM (SELECT *, RAND() AS `$random` FROM `$table`) AS `$rows`
            {chosen}"
    );
    let alias = match &*table {
        TableFactor::Table { alias: Some(alias), .. }
        | TableFactor::Derived { alias: Some(alias), .. } => Some(alias.clone()),
        TableFactor::Table { name, .. } => {
            let name = name_of(name).to_lowercase();
            let name = Ident::with_quote('`', name.rsplit('.').next().unwrap_or_default());
            Some(TableAlias { explicit: true, name, columns: Vec::new(), at: None })
        }
        _ => None,
    };
    let subquery = templates::query(&text, vec![table.clone()])?;
    *table = TableFactor::Derived { lateral: false, subquery, alias, sample: None };
    Ok(())
}

/// Returns the clauses that select the sampled rows, as SQL text to append to a query.
fn chosen(of: &TableSample, params: &Params) -> Result<String> {
    const HINT: &str =
        "write TABLESAMPLE BERNOULLI (10 PERCENT) or TABLESAMPLE RESERVOIR (100 ROWS)";
    let refusal = |what: &str| Error::new(ErrorKind::OutOfRange, what).with_hint(HINT);
    let TableSample { name, quantity: Some(quantity), seed: None, .. } = of else {
        return Err(Error::unsupported(format!("{of} is not supported")).with_hint(HINT));
    };
    let TableSampleQuantity { value, unit, .. } = quantity;
    match (name, unit) {
        (Some(TableSampleMethod::Bernoulli), Some(TableSampleUnit::Percent)) => {
            match casts::cast(size(value, params)?, &Type::Float64)? {
                Value::Float64(percent) if (0.0..=100.0).contains(&percent) => {
                    Ok(format!("WHERE `$random` * 100 < {percent:?}"))
                }
                _ => Err(refusal("the percentage of TABLESAMPLE must be from 0 to 100")
                    .with_code(Code::InvalidArgument)),
            }
        }
        // The parser does not recognise RESERVOIR, so `parse::spelling` removes it.
        (None, Some(TableSampleUnit::Rows)) => match size(value, params)? {
            Value::Int64(rows) if rows >= 0 => Ok(format!("ORDER BY `$random` LIMIT {rows}")),
            _ => Err(refusal("the number of rows of TABLESAMPLE must be an INT64 of 0 or more")),
        },
        _ => Err(Error::unsupported(format!("{of} is not supported")).with_hint(HINT)),
    }
}

/// Returns the sample size, which is a literal or a parameter.
fn size(value: &Expr, params: &Params) -> Result<Value> {
    let refusal = || Error::unsupported(format!("{value} is not the size of a sample"));
    constant(value, &tables::Type::Float64, None, params)?.ok_or_else(refusal)
}
