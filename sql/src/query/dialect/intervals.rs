//! Interval literals that DataFusion cannot parse: `INTERVAL '1-2 3' YEAR TO DAY`, and
//! `ARRAY<INTERVAL>[…]`.

use super::arrays;
use super::syntax::text;
use language::parse::intervals::spelled;
use sqlparser::ast::{DataType, Expr, Interval};
use tables::Error;
use tables::internal::Result;

/// Rewrites an interval literal that spans several units, so that each number is followed by its
/// unit: `INTERVAL '1-2' YEAR TO MONTH` becomes `INTERVAL '1 YEAR 2 MONTH'`.
///
/// # Errors
/// `Syntax` if the text does not match the units.
pub(super) fn range(interval: &Interval) -> Result<Expr> {
    let invalid = || Error::syntax(format!("invalid interval: {interval}"));
    let value = Box::new(text(&spelled(interval).ok_or_else(invalid)?));
    let plain = Interval { value, leading_field: None, last_field: None, ..interval.clone() };
    // Without parentheses, DataFusion would apply a minus sign to the first number only.
    Ok(Expr::Nested(Box::new(Expr::Interval(plain))))
}

/// Whether a cast is redundant: it casts an array of interval literals to `ARRAY<INTERVAL>`.
pub(super) fn is_typed_array(array: &Expr, data_type: &DataType) -> bool {
    matches!(data_type, DataType::Array(_))
        && data_type.to_string() == "ARRAY<INTERVAL>"
        && arrays::elements(array).is_some_and(|all| !all.is_empty() && all.iter().all(is_interval))
}

fn is_interval(expr: &Expr) -> bool {
    match expr {
        Expr::Nested(inner) => is_interval(inner),
        other => matches!(other, Expr::Interval(_)),
    }
}
