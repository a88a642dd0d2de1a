//! `CREATE TABLE` and `DROP TABLE`.

use super::constraint::{Constraint, clauses, constraint, deletion};
use super::query;
use super::types::typed_column;
pub(crate) use super::types::usual_type;
use super::{
    bundle, database, expected, from_parser, object, placement, position, role, schema,
    unsupported_kind,
};
use super::{options, stream};
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use crate::syntax::{CreateTableAs, Creation, SchemaCommand};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Error;
use tables::Result;
use tables::Type;
use tables::catalog::OnDelete;
use tables::change::Change;
use tables::change::Clauses;
pub use tables::change::{ColumnDefinition, CreateTable};

pub(super) fn create(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    if eat(parser, "PLACEMENT") {
        return placement::create(parser);
    }
    if parser.parse_keyword(Keyword::DATABASE) {
        return database::create(parser);
    }
    if eat(parser, "PROTO") {
        return bundle::create(parser);
    }
    if eat_all(parser, "CHANGE STREAM") {
        return stream::create(parser);
    }
    if eat_all(parser, "LOCALITY GROUP") {
        return options::create_group(parser);
    }
    if let Some(index) = schema::create_index(parser)? {
        return Ok(index);
    }
    if let Some(role) = role::create_or_drop(parser, true)? {
        return Ok(role);
    }
    if let Some(creation) = creation(parser)? {
        return Ok(Ast::Schema(SchemaCommand::Creation(creation)));
    }
    if let Some(object) = object::create(parser)? {
        return Ok(object);
    }
    if !parser.parse_keyword(Keyword::TABLE) {
        return Err(unsupported_kind(parser, "CREATE"));
    }
    let if_not_exists = parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
    let name = Name::parse(parser)?.text;
    create_table(parser, name, if_not_exists)
}

/// Parses `OR REPLACE TABLE …`, or a temporary table or view. Returns `None` for other statements.
fn creation(parser: &mut Parser<'_>) -> Result<Option<Creation>> {
    const FORMS: [(&str, bool, bool); 5] = [
        ("TEMP", true, false),
        ("TEMPORARY", true, false),
        ("OR REPLACE TEMP", true, true),
        ("OR REPLACE TEMPORARY", true, true),
        ("OR REPLACE", false, true),
    ];
    let mut eat_kind = |kind: &str, needs_temporary: bool| {
        let mut forms = FORMS.into_iter().filter(|form| form.1 || !needs_temporary);
        forms.find(|form| eat_all(parser, &format!("{} {kind}", form.0)))
    };
    let table = eat_kind("TABLE", false);
    let Some((_, is_temporary, replaces)) = table.or_else(|| eat_kind("VIEW", true)) else {
        return Ok(None);
    };
    let if_not_exists = parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
    let Name { text: mut name, position } = Name::parse(parser)?;
    if if_not_exists && replaces {
        return Err(Error::syntax("OR REPLACE and IF NOT EXISTS exclude each other").at(position));
    }
    if is_temporary {
        name = crate::postgres::parse::temporary_name(&name)
            .map_err(|_| Error::syntax("a temporary table has no schema").at(position))?;
    }
    let plain = match table {
        Some(_) => create_table(parser, name.clone(), if_not_exists)?,
        None => object::named(parser, "VIEW", name.clone(), if_not_exists, replaces)?,
    };
    Ok(Some(Creation { name, plain: Box::new(plain), is_temporary, replaces }))
}

fn create_table(parser: &mut Parser<'_>, name: String, if_not_exists: bool) -> Result<Ast> {
    let mut table = CreateTable { name, if_not_exists, ..CreateTable::default() };
    let mut extra = Clauses::default();
    let has_columns = parser.consume_token(&Token::LParen);
    if has_columns {
        items(parser, &mut table, &mut extra)?;
    }
    if parser.parse_keywords(&[Keyword::PRIMARY, Keyword::KEY]) {
        primary_key(parser, &mut table)?;
    }
    if !has_columns {
        if !parser.parse_keyword(Keyword::AS) {
            return Err(expected(parser, "`(` and the columns"));
        }
        let statement = CreateTableAs { table, query: query(parser)? };
        return Ok(Ast::Schema(SchemaCommand::CreateTableAs(statement)));
    }
    while parser.consume_token(&Token::Comma) {
        if parser.parse_keyword(Keyword::ROW) {
            table.deletion = Some(deletion(parser)?);
        } else if eat(parser, "INTERLEAVE") {
            let (parent, on_delete) = interleave(parser)?;
            extra.is_loose = on_delete.is_none();
            table.interleave = Some((parent, on_delete.unwrap_or(OnDelete::NoAction)));
        } else if parser.peek_keyword(Keyword::OPTIONS) {
            extra.options.push((None, options::required(parser, options::OF_TABLE)?));
        } else {
            return Err(expected(parser, "INTERLEAVE IN, ROW DELETION POLICY or OPTIONS"));
        }
    }
    Ok(Change::CreateTable(CreateTable { clauses: extra, ..table }).into())
}

/// Parses the list of `CREATE TABLE` up to its closing parenthesis.
fn items(parser: &mut Parser<'_>, table: &mut CreateTable, extra: &mut Clauses) -> Result<()> {
    while !parser.consume_token(&Token::RParen) {
        item(parser, table, extra)?;
        if !parser.consume_token(&Token::Comma) && parser.peek_token().token != Token::RParen {
            return Err(expected(parser, "`,` or `)` after a column"));
        }
    }
    Ok(())
}

/// Parses one item inside the parentheses of `CREATE TABLE`: a column, the primary key, a
/// constraint or a list of synonyms.
fn item(parser: &mut Parser<'_>, table: &mut CreateTable, extra: &mut Clauses) -> Result<()> {
    if let Some(constraint) = constraint(parser, extra)? {
        return add_constraint(parser, table, constraint);
    }
    if next_is(parser, "SYNONYM") && parser.peek_nth_token(1).token == Token::LParen {
        parser.next_token();
        table.synonyms.extend(names(parser)?);
        return Ok(());
    }
    let (column, constraints) = column(parser, extra, true)?;
    table.columns.push(column);
    constraints.into_iter().try_for_each(|constraint| add_constraint(parser, table, constraint))
}

fn add_constraint(parser: &Parser<'_>, table: &mut CreateTable, new: Constraint) -> Result<()> {
    match new {
        Constraint::PrimaryKey(parts) => set_key(parser, table, parts)?,
        Constraint::Unique(unique) => table.uniques.push(unique),
        Constraint::Check(check) => table.checks.push(check),
        Constraint::ForeignKey(key) => table.foreign_keys.push(key),
    }
    Ok(())
}

/// Parses a column and the constraints beside it. `is_new` is false for `ALTER COLUMN`.
pub(super) fn column(
    parser: &mut Parser<'_>,
    extra: &mut Clauses,
    is_new: bool,
) -> Result<(ColumnDefinition, Vec<Constraint>)> {
    let name = Name::parse(parser)?.text;
    let mut column = typed_column(parser, &name, extra)?;
    if matches!(column.data_type, Type::Array(_)) && parser.consume_token(&Token::LParen) {
        column.vector_length = Some(vector_length(parser)?);
    }
    let constraints = clauses(parser, &mut column, extra, is_new)?;
    Ok((column, constraints))
}

/// Parses `vector_length => 4)`.
fn vector_length(parser: &mut Parser<'_>) -> Result<u32> {
    let is_named = eat(parser, "vector_length") && parser.consume_token(&Token::RArrow);
    let length = match &parser.peek_token().token {
        Token::Number(digits, _) if is_named => digits.parse().ok(),
        _ => None,
    };
    let Some(length) = length else {
        return Err(expected(parser, "vector_length => and a number"));
    };
    parser.next_token();
    parser.expect_token(&Token::RParen).map_err(from_parser)?;
    Ok(length)
}

fn primary_key(parser: &mut Parser<'_>, table: &mut CreateTable) -> Result<()> {
    let parts = key_columns(parser)?;
    set_key(parser, table, parts)
}

/// Parses `(a, b)`.
pub(super) fn names(parser: &mut Parser<'_>) -> Result<Vec<String>> {
    Ok(key_columns(parser)?.into_iter().map(|(name, _)| name).collect())
}

/// Parses `(a, b DESC)`.
pub(super) fn key_columns(parser: &mut Parser<'_>) -> Result<Vec<(String, bool)>> {
    if !parser.consume_token(&Token::LParen) {
        return Err(expected(parser, "`(` and the key's columns"));
    }
    let mut parts = Vec::new();
    while !parser.consume_token(&Token::RParen) {
        let name = Name::parse(parser)?.text;
        let desc = parser.parse_keyword(Keyword::DESC);
        if !desc {
            let _ = parser.parse_keyword(Keyword::ASC);
        }
        parts.push((name, desc));
        if !parser.consume_token(&Token::Comma) && parser.peek_token().token != Token::RParen {
            return Err(expected(parser, "`,` or `)` after a key column"));
        }
    }
    Ok(parts)
}

fn set_key(parser: &Parser<'_>, table: &mut CreateTable, parts: Vec<(String, bool)>) -> Result<()> {
    if table.primary_key.is_some() {
        return Err(Error::syntax("the primary key is declared twice")
            .at(position(parser.peek_token().span)));
    }
    table.primary_key = Some(parts);
    Ok(())
}

/// Parses what follows `INTERLEAVE`. Without `PARENT`, there is no action.
pub(super) fn interleave(parser: &mut Parser<'_>) -> Result<(String, Option<OnDelete>)> {
    parser.expect_keyword_is(Keyword::IN).map_err(from_parser)?;
    let has_parent =
        matches!(parser.peek_nth_token(1).token, Token::Word(_)) && eat(parser, "PARENT");
    let parent = Name::parse(parser)?.text;
    if !parser.peek_keyword(Keyword::ON) {
        return Ok((parent, has_parent.then_some(OnDelete::NoAction)));
    }
    if !has_parent {
        return Err(expected(parser, "the end of the clause")
            .with_hint("ON DELETE needs INTERLEAVE IN PARENT"));
    }
    parser.next_token();
    Ok((parent, Some(on_delete(parser)?)))
}

/// Parses `DELETE CASCADE` or `DELETE NO ACTION`.
pub(super) fn on_delete(parser: &mut Parser<'_>) -> Result<OnDelete> {
    parser.expect_keyword_is(Keyword::DELETE).map_err(from_parser)?;
    if parser.parse_keyword(Keyword::CASCADE) {
        return Ok(OnDelete::Cascade);
    }
    if parser.parse_keywords(&[Keyword::NO, Keyword::ACTION]) {
        Ok(OnDelete::NoAction)
    } else {
        Err(expected(parser, "CASCADE or NO ACTION"))
    }
}

pub(super) fn next_is(parser: &Parser<'_>, word: &str) -> bool {
    matches!(parser.peek_token().token, Token::Word(found) if found.value.eq_ignore_ascii_case(word))
}

/// Consumes the next token if it is `word`, and returns whether it matched.
pub(super) fn eat(parser: &mut Parser<'_>, word: &str) -> bool {
    let is_next = next_is(parser, word);
    if is_next {
        parser.next_token();
    }
    is_next
}

/// Consumes the next tokens if they are these words, and returns whether they matched.
pub(super) fn eat_all(parser: &mut Parser<'_>, words: &str) -> bool {
    let is_at = |(index, word): (usize, &str)| {
        super::spelling::is(&parser.peek_nth_token_ref(index).token, word)
    };
    words.split(' ').enumerate().all(is_at) && words.split(' ').all(|word| eat(parser, word))
}

pub(super) fn drop(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    if eat(parser, "PLACEMENT") {
        return placement::drop(parser);
    }
    if parser.parse_keyword(Keyword::DATABASE) {
        return database::drop(parser);
    }
    if eat(parser, "PROTO") {
        return bundle::drop(parser);
    }
    let kinds = [
        ("INDEX", None),
        ("SEARCH INDEX", Some(tables::change::IndexKind::Search)),
        ("VECTOR INDEX", Some(tables::change::IndexKind::Vector)),
    ];
    if let Some((_, kind)) = kinds.into_iter().find(|(words, _)| eat_all(parser, words)) {
        return schema::drop_index(parser, kind);
    }
    if let Some(role) = role::create_or_drop(parser, false)? {
        return Ok(role);
    }
    if let Some(object) = object::drop(parser)? {
        return Ok(object);
    }
    if !parser.parse_keyword(Keyword::TABLE) {
        return Err(unsupported_kind(parser, "DROP"));
    }
    let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    let name = Name::parse(parser)?;
    if cascades(parser) {
        return Ok(Change::DropTableAndIndexes { name: name.text, if_exists }.into());
    }
    Ok(Ast::Schema(SchemaCommand::DropTable { name, if_exists }))
}

/// Parses `CASCADE` or `RESTRICT` at the end of a `DROP`, and returns whether it was `CASCADE`.
/// With either word, a `DROP` fails if another table or a view depends on its subject.
pub(super) fn cascades(parser: &mut Parser<'_>) -> bool {
    !eat_all(parser, "RESTRICT") && eat_all(parser, "CASCADE")
}
