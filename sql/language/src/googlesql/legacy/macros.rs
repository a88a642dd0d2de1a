//! Functions that are other spellings of GoogleSQL.

use crate::googlesql::parse;
use crate::syntax::walk;
use sqlparser::ast::Expr;
use std::convert::Infallible;
use std::ops::ControlFlow;
use tables::Result;

/// The name of a function, its number of arguments, and its meaning for the arguments `a`, `b`, `c`.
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

/// Returns the expression that a call stands for, if it is a macro.
pub(super) fn expand(name: &str, arguments: &[&Expr]) -> Result<Option<Expr>> {
    let Some(meaning) = meaning(name, arguments.len()) else { return Ok(None) };
    let mut expanded = parse::generated(&meaning)?;
    // Operands are visited before their operator, so the visitor does not enter an argument.
    let ControlFlow::Continue(()) = walk::expressions_mut(&mut expanded, |part| {
        if let Expr::Identifier(name) = part
            && let Some(index) = ["a", "b", "c"].iter().position(|own| *own == name.value)
        {
            *part = arguments[index].clone();
        }
        ControlFlow::<Infallible>::Continue(())
    });
    Ok(Some(expanded))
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
