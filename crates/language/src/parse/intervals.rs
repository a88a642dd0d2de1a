//! Interval literals with several units, such as `INTERVAL '1-2 3' YEAR TO DAY`.

use sqlparser::ast;

/// The units from largest to smallest, each with its separator. Units with the same separator form
/// a group, such as `1-2` for years and months. Spaces separate the groups.
const UNITS: [(&str, char); 6] =
    [("YEAR", '-'), ("MONTH", '-'), ("DAY", ' '), ("HOUR", ':'), ("MINUTE", ':'), ("SECOND", ':')];

/// Puts each number of a literal with several units before its unit: `1-2` becomes `1 YEAR 2 MONTH`.
pub fn spelled(interval: &ast::Interval) -> Option<String> {
    let place = |unit: String| UNITS.iter().position(|(name, _)| *name == unit);
    let first = place(interval.leading_field.as_ref()?.to_string())?;
    let last = place(interval.last_field.as_ref()?.to_string()).filter(|last| *last > first)?;
    let ast::Expr::Value(literal) = &*interval.value else { return None };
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
