//! The `ASSERT_ROWS_MODIFIED count` clause in `INSERT`, `UPDATE` and `DELETE`.
//!
//! `sqlparser` would mistake its keyword for an alias at the end of a query. So the keyword becomes a
//! token that no query can contain.

use super::spelling::{is, is_blank};
use super::{from_parser, position};
use sqlparser::ast::{Expr, Value};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token, TokenWithSpan};
use tables::Error;
use tables::Result;

/// The word that begins the clause.
pub const ASSERT_ROWS: &str = "ASSERT_ROWS_MODIFIED";

/// The token that replaces the word.
pub(super) const MARK: Token = Token::Char('\u{6}');

/// Replaces the word wherever a count follows it.
pub(super) fn mark(tokens: &mut [TokenWithSpan]) {
    let mut is_before_count = false;
    for token in tokens.iter_mut().rev().filter(|token| !is_blank(token)) {
        if is_before_count && is(&token.token, ASSERT_ROWS) {
            token.token = MARK;
        }
        is_before_count = matches!(token.token, Token::Number(..) | Token::Placeholder(_))
            || is(&token.token, "CAST");
    }
}

/// Parses the clause, if present. Its count is a number, a parameter, or a cast of one.
pub(super) fn clause(parser: &mut Parser<'_>) -> Result<Option<Expr>> {
    let start = parser.peek_token();
    if !parser.consume_token(&MARK) {
        return Ok(None);
    }
    let count = parser.parse_expr().map_err(from_parser)?;
    let value = if let Expr::Cast { expr, .. } = &count { expr } else { &count };
    match value {
        Expr::Value(of) if matches!(of.value, Value::Number(..) | Value::Placeholder(_)) => {
            Ok(Some(count))
        }
        _ => Err(misplaced(&start)),
    }
}

/// The error for a clause that begins at `start`, and has no count or is in the wrong place.
pub(super) fn misplaced(start: &TokenWithSpan) -> Error {
    Error::syntax(format!("{ASSERT_ROWS} needs one number or parameter"))
        .at(position(start.span))
        .with_hint("write it at the end of INSERT, UPDATE or DELETE, before THEN RETURN")
}
