//! `CREATE DATABASE`, `DROP DATABASE`, `USE`.

use super::ddl::eat;
use super::expected;
use crate::syntax::Ast;
use crate::syntax::DatabaseCommand;
use crate::syntax::dml::Name;
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;

/// Parses the rest of `CREATE DATABASE [IF NOT EXISTS] name [LIKE other]`, or of
/// `CREATE DATABASE name DIALECT POSTGRESQL`.
pub(super) fn create(parser: &mut Parser<'_>) -> Result<Ast> {
    let if_not_exists = parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
    let name = name(parser)?;
    if !if_not_exists && eat(parser, "DIALECT") {
        let is_postgres = eat(parser, "POSTGRESQL");
        let command = crate::postgres::parse::Command::CreateDatabase(name.text);
        return is_postgres
            .then(|| Ast::Postgres(command.into()))
            .ok_or_else(|| expected(parser, "POSTGRESQL"));
    }
    let like = eat(parser, "LIKE").then(|| self::name(parser)).transpose()?;
    Ok(Ast::Database(DatabaseCommand::Create { name, like, if_not_exists }))
}

/// Parses the rest of `DROP DATABASE [IF EXISTS] name`.
pub(super) fn drop(parser: &mut Parser<'_>) -> Result<Ast> {
    let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    Ok(Ast::Database(DatabaseCommand::Drop { name: name(parser)?, if_exists }))
}

/// Parses `USE name`.
pub(super) fn choose(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    let _ = parser.parse_keyword(Keyword::DATABASE);
    Ok(Ast::Database(DatabaseCommand::Use(name(parser)?)))
}

/// Parses the name after `ALTER DATABASE`. Schemas for Cloud Spanner leave names with dashes
/// unquoted.
pub(super) fn altered_name(parser: &mut Parser<'_>) -> Result<Name> {
    let mut end = parser.peek_token().span.end;
    let is_word =
        matches!(parser.peek_token().token, Token::Word(ref word) if word.quote_style.is_none());
    let mut name = name(parser)?;
    while is_word
        && parser.peek_token().span.start == end
        && parser.peek_token().token != Token::EOF
    {
        let part = parser.next_token();
        name.text.push_str(&part.token.to_string());
        end = part.span.end;
    }
    Ok(name)
}

/// Parses a database name. It may be a string literal, because names can contain dashes.
pub(super) fn name(parser: &mut Parser<'_>) -> Result<Name> {
    let token = parser.peek_token();
    match token.token {
        Token::SingleQuotedString(text) | Token::DoubleQuotedString(text) => {
            parser.next_token();
            Ok(Name { text, position: super::position(token.span) })
        }
        Token::Word(_) => Name::parse(parser),
        _ => Err(expected(parser, "the name of a database")),
    }
}
