//! Functions that are other spellings of GoogleSQL.

use crate::googlesql::bind::signature::unknown;
use crate::googlesql::parse::{self, hints};
use crate::syntax::aggregates::is_aggregate;
use crate::syntax::walk;
use sqlparser::ast::{BinaryOperator, Expr, Function, FunctionArguments};
use std::convert::Infallible;
use std::ops::ControlFlow;
use tables::Result;

/// The name of a function, its number of arguments, and its meaning for the arguments `a`, `b`, `c`.
#[rustfmt::skip]
const MACROS: &[(&str, usize, &str)] = &[
    ("ARRAY_TO_JSON", 1, "TO_JSON(a)"),
    ("BTRIM", 1, "TRIM(a, ' ')"),
    ("BTRIM", 2, "TRIM(a, b)"),
    ("GEN_RANDOM_UUID", 0, "NEW_UUID()"),
    ("ISNAN", 1, "IS_NAN(a)"),
    ("JSON_EXTRACT_PATH", 2, "a -> b"),
    ("JSON_EXTRACT_PATH_TEXT", 2, "a ->> b"),
    ("LIST_REVERSE", 1, "ARRAY_REVERSE(a)"),
    ("POSITION", 2, "STRPOS(a, b)"),
    ("RANDOM", 0, "RAND()"),
    ("ROW_TO_JSON", 1, "TO_JSON(a)"),
    ("SIGNUM", 1, "SIGN(a)"),
    ("TODAY", 0, "CURRENT_DATE('UTC')"),
    ("UUID", 0, "GENERATE_UUID()"),
    ("VERSION", 0, concat!("'Meridian ", env!("CARGO_PKG_VERSION"), "'")),
    // Other databases agree on the meaning of these names.
    ("ARG_MAX", 2, "ANY_VALUE(a HAVING MAX b) FILTER (WHERE a IS NOT NULL)"),
    ("ARG_MIN", 2, "ANY_VALUE(a HAVING MIN b) FILTER (WHERE a IS NOT NULL)"),
    ("COUNT_IF", 1, "COUNTIF(a)"),
    ("DAY", 1, "EXTRACT(DAY FROM a)"),
    ("DAYOFMONTH", 1, "EXTRACT(DAY FROM a)"),
    ("DAYOFYEAR", 1, "EXTRACT(DAYOFYEAR FROM a)"),
    ("HOUR", 1, "EXTRACT(HOUR FROM a)"),
    ("ISODOW", 1, "EXTRACT(ISODOW FROM a)"),
    ("ISOYEAR", 1, "EXTRACT(ISOYEAR FROM a)"),
    ("LAST_DAY", 1, "DATE_SUB(DATE_ADD(DATE_TRUNC(DATE(a), MONTH), INTERVAL 1 MONTH), INTERVAL 1 DAY)"),
    ("MINUTE", 1, "EXTRACT(MINUTE FROM a)"),
    ("MONTH", 1, "EXTRACT(MONTH FROM a)"),
    ("QUARTER", 1, "EXTRACT(QUARTER FROM a)"),
    ("SECOND", 1, "EXTRACT(SECOND FROM a)"),
    ("WEEKOFYEAR", 1, "EXTRACT(ISOWEEK FROM a)"),
    ("YEAR", 1, "EXTRACT(YEAR FROM a)"),
    // Earlier plans showed these names, and a statement could write them in backticks.
    ("$<<", 2, "a << b"),
    ("$>>", 2, "a >> b"),
    ("$~", 1, "~a"),
    ("$ARGUMENT", 1, "a"),
    ("$BYTES_REVERSE", 1, "REVERSE(a)"),
    ("$BYTES_SUBSTR", 2, "SUBSTR(a, b)"),
    ("$BYTES_SUBSTR", 3, "SUBSTR(a, b, c)"),
    ("$CONTAINS", 2, "a IN UNNEST(b)"),
    ("$EMPTY", 1, "ARRAY_REPEAT(a, 0)"),
    ("$FLOAT", 1, "CAST(a AS FLOAT64)"),
    ("$JSON_MEMBER", 2, "(a)[b]"),
    ("$NEGATE", 1, "-a"),
    ("$NULL", 1, "ARRAY_REPEAT(a, NULL)"),
    ("$OFFSET", 2, "(a)[OFFSET(b)]"),
    ("$OPTIONAL", 1, "a"),
    ("$ORDINAL", 2, "(a)[ORDINAL(b)]"),
    ("$OR_EMPTY", 1, "IFNULL(a, [])"),
    ("$SAFE_OFFSET", 2, "(a)[SAFE_OFFSET(b)]"),
    ("$SAFE_ORDINAL", 2, "(a)[SAFE_ORDINAL(b)]"),
    ("$STRING_IN", 2, "STRING(a, b)"),
    ("$SUBSCRIPT", 2, "(a)[b]"),
    ("$SUBSTR", 2, "SUBSTR(a, b)"),
    ("$SUBSTR", 3, "SUBSTR(a, b, c)"),
    ("$TEXT", 1, "CONCAT(a)"),
];

/// Functions whose meaning differs between databases: the most likely one, and what it implies.
const AMBIGUOUS: &[(&str, usize, &str, &str)] = &[
    ("DAYOFWEEK", 1, "EXTRACT(DAYOFWEEK FROM a)", "which is 1 for Sunday"),
    ("WEEKDAY", 1, "EXTRACT(ISODOW FROM a)", "which is 1 for Monday"),
    ("WEEK", 1, "EXTRACT(ISOWEEK FROM a)", "whose weeks begin on Monday"),
    ("MILLISECOND", 1, "EXTRACT(MILLISECOND FROM a)", "which is below 1000"),
    ("MICROSECOND", 1, "EXTRACT(MICROSECOND FROM a)", "which is below 1000000"),
    ("DATEDIFF", 2, "DATE_DIFF(a, b, DAY)", "which subtracts the second date"),
    ("MAX_BY", 2, "ANY_VALUE(a HAVING MAX b)", "which can be NULL"),
    ("MIN_BY", 2, "ANY_VALUE(a HAVING MIN b)", "which can be NULL"),
    ("REGEXP_MATCHES", 2, "REGEXP_CONTAINS(a, b)", "which is a condition"),
    ("GROUP_CONCAT", 1, "STRING_AGG(a, ',')", "which skips NULL"),
    ("GROUP_CONCAT", 2, "STRING_AGG(a, b)", "which skips NULL"),
    ("LIST", 1, "ARRAY_AGG(a)", "which keeps NULL"),
    ("STRING_SPLIT", 2, "SPLIT(a, b)", "whose first element is [OFFSET(0)]"),
];

/// Returns the expression that a call stands for, if it is a macro.
///
/// # Errors
/// The function has several meanings. The hint has the call in GoogleSQL.
pub(super) fn expand(name: &str, call: &Function, arguments: &[&Expr]) -> Result<Option<Expr>> {
    let count = arguments.len();
    if let Some((.., meant, note)) = AMBIGUOUS.iter().find(|own| (own.0, own.1) == (name, count)) {
        let meant = hints::unmarked(&with_clauses(filled(meant, arguments)?, call).to_string());
        return Err(unknown(name).with_hint(format!("write {meant}, {note}")));
    }
    let expanded = meaning(name, count).map(|meaning| filled(&meaning, arguments)).transpose()?;
    Ok(expanded.map(|meant| if is_aggregate(&meant) { with_clauses(meant, call) } else { meant }))
}

/// Passes on the clauses of an aggregate function.
fn with_clauses(mut meant: Expr, call: &Function) -> Expr {
    let Expr::Function(own) = &mut meant else { return meant };
    if let (FunctionArguments::List(to), FunctionArguments::List(from)) =
        (&mut own.args, &call.args)
    {
        to.duplicate_treatment = from.duplicate_treatment;
        to.clauses.extend(from.clauses.iter().cloned());
    }
    own.filter = match (own.filter.take(), call.filter.clone()) {
        (Some(left), Some(right)) => {
            Some(Box::new(Expr::BinaryOp { left, op: BinaryOperator::And, right }))
        }
        (left, right) => left.or(right),
    };
    own.parameters = call.parameters.clone();
    own.within_group.clone_from(&call.within_group);
    own.null_treatment = call.null_treatment;
    meant
}

/// Parses an expression, and puts the arguments in the places of `a`, `b` and `c`.
pub(in crate::googlesql) fn filled(meaning: &str, arguments: &[&Expr]) -> Result<Expr> {
    let mut expanded = parse::generated(meaning)?;
    // Operands are visited before their operator, so the visitor does not enter an argument.
    let ControlFlow::Continue(()) = walk::expressions_mut(&mut expanded, |part| {
        if let Expr::Identifier(name) = part
            && let Some(index) = ["a", "b", "c"].iter().position(|own| *own == name.value)
        {
            *part = arguments[index].clone();
        }
        ControlFlow::<Infallible>::Continue(())
    });
    Ok(expanded)
}

fn meaning(name: &str, count: usize) -> Option<String> {
    if let Some((.., meaning)) = MACROS.iter().find(|own| (own.0, own.1) == (name, count)) {
        return Some((*meaning).to_owned());
    }
    // In `$CAST_INT64` and `$DATE_ADD_DAY`, the last word is a type or a unit.
    let (function, last) = name.strip_prefix('$')?.rsplit_once('_')?;
    let is_word = last.len() > 1 && last.bytes().all(|byte| byte.is_ascii_alphanumeric());
    match (function, count) {
        _ if !is_word => None,
        ("CAST" | "SAFE_CAST", 1) => Some(format!("{function}(a AS {last})")),
        ("DATE_TRUNC" | "TIMESTAMP_TRUNC", 1) => Some(format!("{function}(a, {last})")),
        ("TIMESTAMP_TRUNC", 2) => Some(format!("{function}(a, {last}, b)")),
        ("DATE_ADD" | "DATE_SUB" | "TIMESTAMP_ADD" | "TIMESTAMP_SUB", 2) => {
            Some(format!("{function}(a, INTERVAL b {last})"))
        }
        ("GENERATE_DATE_ARRAY", 3) => Some(format!("{function}(a, b, INTERVAL c {last})")),
        _ => None,
    }
}
