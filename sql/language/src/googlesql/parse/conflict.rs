//! The `ON CONFLICT` clause of `INSERT`.

pub use crate::syntax::conflict::OnConflict;

use super::ddl::eat;
use super::dml::{self, InsertKind};
use super::{expected, from_parser, position, rewrite};
use crate::syntax::Clauses;
use crate::syntax::dml::Name;
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Error;
use tables::Result;

/// Parses the clause, if present.
pub(super) fn clause(
    parser: &mut Parser<'_>,
    kind: InsertKind,
    clauses: &mut Clauses,
) -> Result<Option<OnConflict>> {
    let location = position(parser.peek_token().span);
    if !parser.parse_keywords(&[Keyword::ON, Keyword::CONFLICT]) {
        return Ok(None);
    }
    if kind != InsertKind::Insert {
        let message = "ON CONFLICT cannot follow INSERT OR UPDATE or INSERT OR IGNORE";
        return Err(Error::syntax(message).at(location));
    }
    let mut conflict = OnConflict::default();
    if parser.parse_keywords(&[Keyword::ON, Keyword::UNIQUE, Keyword::CONSTRAINT]) {
        conflict.index = Some(Name::parse(parser)?);
    } else if parser.peek_token().token == Token::LParen {
        if parser.peek_nth_token(1).token == Token::RParen {
            return Err(Error::syntax("ON CONFLICT () names no column").at(location));
        }
        conflict.target = dml::columns(parser)?;
    }
    if !eat(parser, "DO") {
        return Err(expected(parser, "DO NOTHING or DO UPDATE"));
    }
    if eat(parser, "NOTHING") {
        return Ok(Some(conflict));
    }
    if !parser.parse_keyword(Keyword::UPDATE) {
        return Err(expected(parser, "NOTHING or UPDATE"));
    }
    if conflict.target.is_empty() && conflict.index.is_none() {
        let error =
            Error::syntax("DO UPDATE needs the columns of the primary key or of a UNIQUE index");
        return Err(error.at(location).with_hint("write them as in ON CONFLICT (id) DO UPDATE"));
    }
    conflict.set = dml::assignments(parser, clauses)?;
    if parser.parse_keyword(Keyword::WHERE) {
        conflict.filter = Some(parser.parse_expr().map_err(from_parser)?);
    }
    for expr in conflict.set.iter_mut().map(|(_, value)| value).chain(&mut conflict.filter) {
        rewrite(expr)?;
    }
    Ok(Some(conflict))
}
