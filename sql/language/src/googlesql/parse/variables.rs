//! The expressions that name values: `WITH(a AS x + 1, a * a)` and lambdas.
//!
//! `sqlparser` has no node for the first. It becomes a call of a function `WITH`, which prints as
//! it was written.

use super::forms::{call, prefixed};
use sqlparser::ast::{Expr, Ident};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

/// The most variables of one expression. Each needs stack space.
const VARIABLES_MAX: usize = 100;

/// Whether the tokens after `WITH` form a `WITH` expression rather than a query.
pub(super) fn follow(rest: &[TokenWithSpan]) -> bool {
    let rest = rest.iter().map(|next| &next.token);
    let next: Vec<&Token> =
        rest.filter(|next| !matches!(next, Token::Whitespace(_))).take(3).collect();
    matches!(next[..], [Token::LParen, Token::Word(_), third] if is_as(third))
}

fn is_as(token: &Token) -> bool {
    matches!(token, Token::Word(word) if word.keyword == Keyword::AS)
}

/// Parses a `WITH` expression.
pub(super) fn expression(parser: &mut Parser<'_>) -> Result<Expr, ParserError> {
    parser.next_token();
    parser.expect_token(&Token::LParen)?;
    let mut arguments = Vec::new();
    while is_as(&parser.peek_nth_token(1).token) {
        if arguments.len() == VARIABLES_MAX {
            let message = format!("WITH(…) has more than {VARIABLES_MAX} variables");
            return Err(ParserError::ParserError(message));
        }
        let name = parser.parse_identifier()?;
        parser.expect_keyword(Keyword::AS)?;
        arguments.push(prefixed(name, prefixed(Ident::new("AS"), parser.parse_expr()?)));
        parser.expect_token(&Token::Comma)?;
    }
    arguments.push(parser.parse_expr()?);
    parser.expect_token(&Token::RParen)?;
    Ok(call("WITH", arguments))
}

/// Returns the name and the value, if an argument of `WITH` defines a variable.
pub(crate) fn variable(argument: &Expr) -> Option<(&Ident, &Expr)> {
    let Expr::Prefixed { prefix: name, value } = argument else { return None };
    let Expr::Prefixed { prefix, value } = &**value else { return None };
    (prefix.value == "AS").then_some((name, value))
}

/// The variables that are visible while a visitor walks through an expression.
#[derive(Default)]
pub(super) struct Visible {
    names: Vec<String>,
    /// The number of names before each enclosing call or lambda.
    before: Vec<usize>,
}

impl Visible {
    pub fn has(&self, name: &Ident) -> bool {
        self.names.contains(&name.value.to_lowercase())
    }

    pub fn enter(&mut self, expr: &Expr) {
        if matches!(expr, Expr::Function(_) | Expr::Lambda(_)) {
            self.before.push(self.names.len());
        }
        if let Expr::Lambda(lambda) = expr {
            self.names.extend(lambda.params.iter().map(|own| own.name.value.to_lowercase()));
        }
    }

    pub fn leave(&mut self, expr: &Expr) {
        if matches!(expr, Expr::Function(_) | Expr::Lambda(_)) {
            self.names.truncate(self.before.pop().unwrap_or_default());
        }
        self.names.extend(variable(expr).map(|(name, _)| name.value.to_lowercase()));
    }
}
