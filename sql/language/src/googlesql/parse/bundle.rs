//! `CREATE`, `ALTER` and `DROP PROTO BUNDLE`, and protocol buffer type names.
//!
//! ```text
//! CREATE PROTO BUNDLE (shop.Item, shop.Size) WITH DESCRIPTORS 'base64'
//! ALTER PROTO BUNDLE INSERT (shop.Tag) UPDATE (shop.Item) DELETE (shop.Size) WITH DESCRIPTORS '…'
//! ```
//! Cloud Spanner has no `WITH DESCRIPTORS` clause, because it sends the descriptors in the request.

use super::ddl::eat;
use super::expected;
use crate::syntax::Ast;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;
use tables::change::BundleChange;
use tables::change::Change;

/// Parses what follows `CREATE PROTO`.
pub(super) fn create(parser: &mut Parser<'_>) -> Result<Ast> {
    expect_bundle(parser)?;
    let insert = types(parser)?;
    let change = BundleChange { insert, descriptors: descriptors(parser)?, ..Default::default() };
    Ok(Change::CreateBundle(change).into())
}

/// Parses what follows `ALTER PROTO`.
pub(super) fn alter(parser: &mut Parser<'_>) -> Result<Ast> {
    expect_bundle(parser)?;
    let insert = clause(parser, "INSERT")?;
    let update = clause(parser, "UPDATE")?;
    let delete = clause(parser, "DELETE")?;
    let change = BundleChange { insert, update, delete, descriptors: descriptors(parser)? };
    Ok(Change::AlterBundle(change).into())
}

/// Parses what follows `DROP PROTO`.
pub(super) fn drop(parser: &mut Parser<'_>) -> Result<Ast> {
    expect_bundle(parser)?;
    Ok(Change::DropBundle.into())
}

/// Parses a fully qualified type name such as `shop.Item`, with or without backquotes.
pub(super) fn type_name(parser: &mut Parser<'_>) -> Result<String> {
    let mut parts = Vec::new();
    loop {
        let Token::Word(word) = parser.peek_token().token else {
            return Err(expected(parser, "the name of a protocol buffer type"));
        };
        parser.next_token();
        parts.push(word.value);
        if !parser.consume_token(&Token::Period) {
            return Ok(parts.join("."));
        }
    }
}

fn expect_bundle(parser: &mut Parser<'_>) -> Result<()> {
    if eat(parser, "BUNDLE") { Ok(()) } else { Err(expected(parser, "BUNDLE")) }
}

/// Parses a clause such as `INSERT (a.B, a.C)`, if the next token is `word`. A comma may follow.
fn clause(parser: &mut Parser<'_>, word: &str) -> Result<Vec<String>> {
    if !eat(parser, word) {
        return Ok(Vec::new());
    }
    let names = types(parser)?;
    let _ = parser.consume_token(&Token::Comma);
    Ok(names)
}

/// Parses `(a.B, a.C)`.
fn types(parser: &mut Parser<'_>) -> Result<Vec<String>> {
    if !parser.consume_token(&Token::LParen) {
        return Err(expected(parser, "`(` and the names of types"));
    }
    let mut names = Vec::new();
    while !parser.consume_token(&Token::RParen) {
        names.push(type_name(parser)?);
        if !parser.consume_token(&Token::Comma) && parser.peek_token().token != Token::RParen {
            return Err(expected(parser, "`,` or `)` after a type"));
        }
    }
    Ok(names)
}

fn descriptors(parser: &mut Parser<'_>) -> Result<Option<String>> {
    if !eat(parser, "WITH") {
        return Ok(None);
    }
    if eat(parser, "DESCRIPTORS")
        && let Token::SingleQuotedString(text) = parser.peek_token().token
    {
        parser.next_token();
        return Ok(Some(text));
    }
    Err(expected(parser, "DESCRIPTORS and a string in base64"))
}
