//! Interval literals that DataFusion cannot parse: `INTERVAL '1-2 3' YEAR TO DAY`, and
//! `ARRAY<INTERVAL>[…]`.

use super::arrays;
use super::syntax::text;
use sqlparser::ast::{DataType, Expr, Interval};
use tables::Error;
use tables::internal::Result;

/// The units from largest to smallest, each with its separator. Units with the same separator form
/// a group, such as `1-2` for years and months. Spaces separate the groups.
const UNITS: [(&str, char); 6] =
    [("YEAR", '-'), ("MONTH", '-'), ("DAY", ' '), ("HOUR", ':'), ("MINUTE", ':'), ("SECOND", ':')];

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

fn spelled(interval: &Interval) -> Option<String> {
    let place = |unit: String| UNITS.iter().position(|(name, _)| *name == unit);
    let first = place(interval.leading_field.as_ref()?.to_string())?;
    let last = place(interval.last_field.as_ref()?.to_string()).filter(|last| *last > first)?;
    let Expr::Value(literal) = &*interval.value else { return None };
    let written = literal.value.clone().into_string()?;
    let mut groups = written.split_whitespace();
    let mut parts = Vec::new();
    for units in UNITS[first..=last].chunk_by(|one, other| one.1 == other.1) {
        let group = groups.next()?;
        let sign = if group.starts_with('-') { "-" } else { "" };
        let mut numbers = group.strip_prefix(['-', '+']).unwrap_or(group).split(units[0].1);
        for (unit, _) in units {
            let is_digit = |byte: u8| byte.is_ascii_digit() || (byte == b'.' && *unit == "SECOND");
            let number = numbers.next().filter(|n| !n.is_empty() && n.bytes().all(is_digit))?;
            parts.push(format!("{sign}{number} {unit}"));
        }
        if numbers.next().is_some() {
            return None;
        }
    }
    groups.next().is_none().then(|| parts.join(" "))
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
