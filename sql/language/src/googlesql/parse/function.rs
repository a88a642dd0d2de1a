//! `CREATE FUNCTION`.
//!
//! ```text
//! CREATE OR REPLACE FUNCTION f(x INT64, y INT64 DEFAULT 1) RETURNS INT64 SQL SECURITY INVOKER AS (x + y)
//! ```

use super::ddl::{eat, eat_all};
use super::expression::{StoredQuery, stored};
use super::{expected, from_parser, rewrite, unsupported};
use crate::syntax::dml::Name;
use crate::syntax::{Ast, pending};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Error;
use tables::Result;
use tables::catalog::{Function, Parameter};
use tables::change::Change;

/// Parses what follows `CREATE FUNCTION`.
pub(super) fn create(parser: &mut Parser<'_>, or_replace: bool) -> Result<Ast> {
    let if_not_exists = eat_all(parser, "IF NOT EXISTS");
    let name = Name::parse(parser)?.text;
    let parameters = parameters(parser)?;
    let returns = eat(parser, "RETURNS").then(|| type_text(parser)).transpose()?;
    if eat_all(parser, "SQL SECURITY") && !eat(parser, "INVOKER") {
        return Err(unsupported(parser, "a function without SQL SECURITY INVOKER"));
    }
    if !parser.parse_keyword(Keyword::AS) || !parser.consume_token(&Token::LParen) {
        return Err(expected(parser, "AS and an expression in parentheses"));
    }
    let StoredQuery { text: body, tables, names } = expression(parser)?;
    parser.expect_token(&Token::RParen).map_err(from_parser)?;
    let function = Function { parameters, returns, body, tables, names };
    Ok(Change::CreateFunction { name, or_replace, if_not_exists, function }.into())
}

fn parameters(parser: &mut Parser<'_>) -> Result<Vec<Parameter>> {
    parser.expect_token(&Token::LParen).map_err(from_parser)?;
    let mut all: Vec<Parameter> = Vec::new();
    while !parser.consume_token(&Token::RParen) {
        if !all.is_empty() && !parser.consume_token(&Token::Comma) {
            return Err(expected(parser, "`,` or `)` after a parameter"));
        }
        let Name { text: name, position } = Name::parse(parser)?;
        if all.iter().any(|own| own.name.eq_ignore_ascii_case(&name)) {
            return Err(
                Error::syntax(format!("two parameters have the name `{name}`")).at(position)
            );
        }
        let of = type_text(parser)?;
        let default =
            parser.parse_keyword(Keyword::DEFAULT).then(|| expression(parser)).transpose()?;
        all.push(Parameter { name, of, default: default.map(|default| default.text) });
    }
    Ok(all)
}

fn type_text(parser: &mut Parser<'_>) -> Result<String> {
    Ok(parser.parse_data_type().map_err(from_parser)?.to_string())
}

fn expression(parser: &mut Parser<'_>) -> Result<StoredQuery> {
    let mut expr = parser.parse_expr().map_err(from_parser)?;
    pending::refuse_in(&expr)?;
    rewrite(&mut expr)?;
    stored(expr)
}
