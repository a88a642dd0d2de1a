//! Property graphs: their declaration, and the queries of GQL.
//!
//! `sqlparser` has no node for a graph query, and the rest of this crate finds parameters, tables
//! and calls by walking its trees. So a graph query becomes a call of a table function. The first
//! argument has the keywords and signs, and the others are the names and the expressions:
//!
//! ```text
//! written  GRAPH g MATCH (a WHERE a.id = 1) RETURN a.name
//! read     SELECT * FROM GRAPH_TABLE('_ MATCH ( _ WHERE ? ) RETURN ?', `g`, `a`, a.id = 1, a.name)
//! ```
//!
//! One parser reads both forms: the first to [`cut`] it, and the second to give the binder a tree.
//! A view stores the second form.

pub(crate) mod ast;
pub(super) mod declaration;
mod patterns;
pub(crate) mod predicates;
mod reader;
mod statements;

use super::expression::name_of;
use super::spelling::{is, is_blank};
use super::{expected, position};
use reader::Reader;
pub(crate) use reader::names;
use sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, TableFactor, Value};
use sqlparser::tokenizer::{Token, TokenWithSpan};
use tables::{Code, Error, Result};

const FUNCTION: &str = "GRAPH_TABLE";
/// The deepest nesting of graph queries. Each is parsed again with the one around it.
const QUERY_DEPTH_MAX: usize = 25;
/// The words with which the statements of a query can begin.
const FIRST_WORDS: [&str; 13] = [
    "CALL", "FILTER", "FOR", "GRAPH", "LET", "LIMIT", "MATCH", "OFFSET", "OPTIONAL", "ORDER",
    "RETURN", "SKIP", "WITH",
];

/// What encloses a graph query.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Entrance {
    /// `GRAPH g …` as a whole statement.
    Statement,
    /// `GRAPH_TABLE(g …)`.
    Table,
    /// `EXISTS { … }`.
    Exists,
    /// `IN { … }` and `ARRAY { … }`.
    Rows,
    /// `VALUE { … }`.
    Value,
}

/// Replaces each graph query by its call, the innermost first.
pub(super) fn cut(tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>> {
    let is_sign = |next: &TokenWithSpan| {
        next.token == Token::LBrace || is(&next.token, "GRAPH") || is(&next.token, FUNCTION)
    };
    if !tokens.iter().any(is_sign) {
        return Ok(tokens);
    }
    // Each open bracket. If a graph query follows it, this has its place in `done`.
    let mut open: Vec<Option<(Entrance, usize)>> = Vec::new();
    let (mut done, mut depth) = (Vec::with_capacity(tokens.len()), 0);
    for (at, next) in tokens.iter().enumerate() {
        done.push(next.clone());
        match next.token {
            Token::LParen | Token::LBrace | Token::LBracket => {
                let found = entrance(&tokens, at);
                depth += usize::from(found.is_some());
                if depth > QUERY_DEPTH_MAX {
                    let message =
                        format!("graph queries are nested more than {QUERY_DEPTH_MAX} deep");
                    return Err(Error::new(Code::Limit, message).at(position(next.span)));
                }
                open.push(found.map(|entrance| (entrance, done.len() - 1)));
            }
            Token::RParen | Token::RBrace | Token::RBracket => {
                if let Some((entrance, start)) = open.pop().flatten() {
                    depth -= 1;
                    replace(&mut done, start, entrance)?;
                }
            }
            _ => {}
        }
    }
    // The parser reports what a query without its closing bracket lacks.
    if let Some((entrance, start)) = open.into_iter().flatten().next_back() {
        replace(&mut done, start, entrance)?;
    }
    let is_prefix = |next: &TokenWithSpan| {
        is_blank(next) || is(&next.token, "EXPLAIN") || is(&next.token, "ANALYZE")
    };
    let first = done.iter().position(|next| !is_prefix(next));
    if let Some(start) = first.filter(|start| is(&done[*start].token, "GRAPH")) {
        replace(&mut done, start, Entrance::Statement)?;
    }
    Ok(done)
}

/// Tells whether a graph query follows a bracket. A function or a field can have the same name as
/// the word before it.
fn entrance(tokens: &[TokenWithSpan], at: usize) -> Option<Entrance> {
    let before = &tokens[..at].iter().rfind(|next| !is_blank(next))?.token;
    let mut rest = tokens[at + 1..].iter().filter(|next| !is_blank(next)).map(|next| &next.token);
    let begins = |token: &Token| FIRST_WORDS.iter().any(|word| is(token, word));
    match tokens[at].token {
        Token::LParen if is(before, FUNCTION) => loop {
            let (Token::Word(_), after) = (rest.next()?, rest.next()?) else { return None };
            if *after != Token::Period {
                return begins(after).then_some(Entrance::Table);
            }
        },
        Token::LBrace if is(before, "EXISTS") => Some(Entrance::Exists),
        Token::LBrace if is(before, "IN") || is(before, "ARRAY") => Some(Entrance::Rows),
        Token::LBrace if is(before, "VALUE") => {
            let is_query =
                begins(rest.next()?) && !matches!(rest.next()?, Token::Colon | Token::LBrace);
            is_query.then_some(Entrance::Value)
        }
        _ => None,
    }
}

/// Replaces the query that begins with the bracket or the `GRAPH` at `start`, and ends the tokens.
fn replace(tokens: &mut Vec<TokenWithSpan>, start: usize, entrance: Entrance) -> Result<()> {
    let span = tokens[start].span;
    let mut query = tokens.split_off(start);
    let mut rest = Vec::new();
    if matches!(entrance, Entrance::Statement | Entrance::Table) {
        query.remove(0);
    }
    if entrance == Entrance::Statement {
        let end = query.iter().position(|next| next.token == Token::SemiColon);
        rest = query.split_off(end.unwrap_or(query.len()));
    }
    let mut reader = Reader::of_statement(query);
    let needs_return = !matches!(entrance, Entrance::Table | Entrance::Exists);
    reader.query(needs_return)?;
    let end = reader.parser.index();
    if entrance == Entrance::Table {
        reader.expect_sign(&Token::RParen)?;
    }
    if reader.parser.peek_token_ref().token != Token::EOF {
        return Err(expected(&reader.parser, "NEXT or the end of the query"));
    }
    let word = Token::make_keyword;
    let from = [word("FROM"), word(FUNCTION), Token::LParen];
    let select = |item| [&[word("SELECT"), item][..], &from].concat();
    let (before, closing) = match entrance {
        Entrance::Table => (vec![Token::LParen], 1),
        Entrance::Statement => (select(Token::Mul), 1),
        Entrance::Exists => ([vec![Token::LParen], select(word("TRUE"))].concat(), 2),
        Entrance::Rows | Entrance::Value => ([vec![Token::LParen], select(Token::Mul)].concat(), 2),
    };
    if entrance == Entrance::Value {
        tokens.truncate(tokens.iter().rposition(|next| !is_blank(next)).unwrap_or(0));
    }
    let spanned = |token| TokenWithSpan { token, span };
    tokens.extend(before.into_iter().map(spanned));
    tokens.extend(reader.arguments(end, span));
    tokens.extend(vec![spanned(Token::RParen); closing].into_iter().chain(rest));
    Ok(())
}

/// The keywords and signs, and the other arguments, if a table is a graph query.
pub(crate) fn call_of(factor: &TableFactor) -> Option<(&str, &[FunctionArg])> {
    let TableFactor::Table { name, args: Some(arguments), .. } = factor else { return None };
    match &arguments.args[..] {
        [FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(first))), rest @ ..]
            if let Value::SingleQuotedString(outline) = &first.value =>
        {
            name_of(name).eq_ignore_ascii_case(FUNCTION).then_some((outline, rest))
        }
        _ => None,
    }
}

/// Reads the query that [`call_of`] has found.
pub(crate) fn query(outline: &str, arguments: &[FunctionArg]) -> Result<ast::Query> {
    let mut reader = Reader::of_call(outline, arguments)?;
    let query = reader.query(false)?;
    reader.finish().map(|()| query)
}
