//! The `ASSERT_ROWS_MODIFIED count` clause in `INSERT`, `UPDATE` and `DELETE`.
//!
//! The clause is removed from the token stream, because `sqlparser` would mistake its keyword for
//! an alias at the end of a query.

use super::spelling::{is, is_blank};
use sqlparser::ast::{Expr, Value as Literal};
use sqlparser::tokenizer::{Token, TokenWithSpan};

/// The word that begins the clause.
pub const ASSERT_ROWS: &str = "ASSERT_ROWS_MODIFIED";

/// Removes the clause from a statement and returns its count, which is a number or a parameter.
/// Returns `None` unless the clause appears at the end of the statement or before `THEN RETURN`.
pub(super) fn take(tokens: &mut Vec<TokenWithSpan>) -> Option<Expr> {
    let start = tokens.iter().position(|token| is(&token.token, ASSERT_ROWS))?;
    let first = tokens.iter().find(|token| !is_blank(token))?;
    if !["INSERT", "UPDATE", "DELETE"].into_iter().any(|word| is(&first.token, word)) {
        return None;
    }
    let end = (start + 1..tokens.len()).find(|place| !is_blank(&tokens[*place]))?;
    let count = match &tokens[end].token {
        Token::Number(digits, _) => Literal::Number(digits.clone(), false),
        Token::Placeholder(name) => Literal::Placeholder(name.clone()),
        _ => return None,
    };
    let next = tokens[end + 1..].iter().find(|token| !is_blank(token));
    if next.is_some_and(|next| !is(&next.token, "THEN")) {
        return None;
    }
    let count = Expr::Value(count.with_span(tokens[end].span));
    tokens.drain(start..=end);
    Some(count)
}
