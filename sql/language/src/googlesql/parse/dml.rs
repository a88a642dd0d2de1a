//! `INSERT`, `UPDATE`, `DELETE`.

mod other_tables;

pub(super) use other_tables::{after_with, follows_with};

pub use crate::syntax::dml::{Delete, Insert, InsertSource, Name, Returning, Update};

use super::ddl::eat;
use super::{assertion, conflict, nested};
use super::{expected, from_parser, position, query, rewrite};
use crate::syntax::{Ast, Clauses, Dml};

use sqlparser::ast::{Expr, Ident, Value};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;
use tables::{Code, Error};

impl Name {
    pub(super) fn parse(parser: &mut Parser<'_>) -> Result<Name> {
        let location = position(parser.peek_token().span);
        let word = |parser: &mut Parser<'_>| match parser.peek_token().token {
            Token::Word(_) => parser.parse_identifier().map_err(from_parser),
            _ => Err(expected(parser, "a name")),
        };
        let ident = word(parser)?;
        let mut text = super::hints::split(&ident.value).0.to_owned();
        if parser.peek_token().token == Token::Period && super::is_system_schema(&text) {
            let message =
                format!("only queries can use the system tables of {}", text.to_uppercase());
            return Err(Error::unsupported(message).at(position(parser.peek_token().span)));
        }
        if parser.consume_token(&Token::Period) {
            let ident = word(parser)?;
            text = format!("{text}.{}", super::hints::split(&ident.value).0);
        }
        Ok(Name { text, position: location })
    }
}

pub use tables::write::InsertKind;

pub(super) fn insert(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    let mut kind = InsertKind::Insert;
    // With values for all columns, a replacement is the same as an update.
    let replaces = parser.parse_keywords(&[Keyword::OR, Keyword::REPLACE]);
    if replaces {
        kind = InsertKind::OrUpdate;
    } else if parser.parse_keyword(Keyword::OR) {
        kind = match parser.parse_one_of_keywords(&[Keyword::UPDATE, Keyword::IGNORE]) {
            Some(Keyword::UPDATE) => InsertKind::OrUpdate,
            Some(_) => InsertKind::OrIgnore,
            None => return Err(expected(parser, "UPDATE or IGNORE")),
        };
    } else if parser.parse_keyword(Keyword::IGNORE) {
        kind = InsertKind::OrIgnore;
    } else if is_table_next(&parser.peek_nth_token(1).token)
        && parser.parse_keyword(Keyword::UPDATE)
    {
        kind = InsertKind::OrUpdate;
    }
    let _ = parser.parse_keyword(Keyword::INTO);
    let table = Name::parse(parser)?;
    let mut clauses = Clauses::default();
    let is_source = parser.peek_keyword(Keyword::VALUES)
        || parser.peek_keyword(Keyword::DEFAULT)
        || is_query(&parser.peek_token().token);
    let has_alias = parser.peek_keyword(Keyword::AS)
        || !is_source
            && parser.peek_nth_token(1).token == Token::LParen
            && !parser.peek_keyword(Keyword::VALUE);
    let alias = if has_alias { alias(parser)? } else { None };
    let mut columns = match parser.peek_token().token {
        Token::LParen if !is_query(&parser.peek_nth_token(1).token) => Some(columns(parser)?),
        _ => None,
    };
    if replaces {
        clauses.foreign = Some(("INSERT OR REPLACE", "write INSERT OR UPDATE"));
    }
    let source = if parser.parse_keyword(Keyword::VALUES) {
        InsertSource::Values(rows(parser)?)
    } else if columns.is_none() && parser.parse_keywords(&[Keyword::DEFAULT, Keyword::VALUES]) {
        clauses.foreign = Some(("DEFAULT VALUES", "write (column) VALUES (DEFAULT)"));
        columns = Some(Vec::new());
        InsertSource::Values(vec![Vec::new()])
    } else if is_query(&parser.peek_token().token) || parser.peek_token().token == Token::LParen {
        InsertSource::Query(query(parser)?)
    } else {
        return Err(expected(parser, "VALUES or SELECT"));
    };
    let conflict = conflict::clause(parser, kind, &mut clauses)?.map(Box::new);
    let insert = Insert {
        kind,
        table,
        alias,
        columns,
        source,
        replaces,
        overrides_identity: false,
        ignores_identity: false,
        conflict,
        returning: ending(parser, &mut clauses)?,
    };
    Ok(Ast::Dml(Dml::Insert(insert), Box::new(clauses)))
}

/// Whether the token after `INSERT UPDATE` starts a table name. Otherwise the table is named
/// `update`, which is not a reserved word.
fn is_table_next(token: &Token) -> bool {
    matches!(token, Token::Word(word) if word.keyword != Keyword::VALUES) && !is_query(token)
}

/// Parses `ASSERT_ROWS_MODIFIED`, and `THEN RETURN [WITH ACTION [AS name]] expression, …`, if present.
fn ending(parser: &mut Parser<'_>, clauses: &mut Clauses) -> Result<Option<Returning>> {
    clauses.asserted = assertion::clause(parser)?;
    if eat(parser, "RETURNING") {
        clauses.foreign = Some(("RETURNING", "write THEN RETURN"));
    } else if !parser.parse_keyword(Keyword::THEN) {
        return Ok(None);
    } else if !parser.parse_keyword(Keyword::RETURN) {
        return Err(expected(parser, "RETURN"));
    }
    let mut action = None;
    if parser.parse_keyword(Keyword::WITH) {
        if !eat(parser, "ACTION") {
            return Err(expected(parser, "ACTION"));
        }
        let alias = parser.parse_keyword(Keyword::AS).then(|| Name::parse(parser)).transpose()?;
        action = Some(alias.map_or_else(|| "ACTION".to_owned(), |name| name.text));
    }
    let items = parser.parse_comma_separated(Parser::parse_select_item);
    let mut items = items.map_err(from_parser)?;
    rewrite(&mut items)?;
    other_tables::check_returned(&items, &mut clauses.from)?;
    Ok(Some(Returning { action, items }))
}

/// Whether an expression is the keyword `DEFAULT`, which stands for the column's default value.
pub fn is_default(expr: &Expr) -> bool {
    matches!(expr, Expr::Identifier(name)
        if name.quote_style.is_none() && name.value.eq_ignore_ascii_case("DEFAULT"))
}

fn is_query(token: &Token) -> bool {
    matches!(token, Token::Word(word)
        if word.quote_style.is_none() && matches!(word.keyword, Keyword::SELECT | Keyword::WITH | Keyword::FROM))
}

pub(super) fn columns(parser: &mut Parser<'_>) -> Result<Vec<Name>> {
    parser.next_token();
    let mut names = Vec::new();
    while !parser.consume_token(&Token::RParen) {
        names.push(Name::parse(parser)?);
        if !parser.consume_token(&Token::Comma) && parser.peek_token().token != Token::RParen {
            return Err(expected(parser, "`,` or `)` after a column"));
        }
    }
    Ok(names)
}

pub(super) fn rows(parser: &mut Parser<'_>) -> Result<Vec<Vec<Expr>>> {
    let mut rows = Vec::new();
    loop {
        if !parser.consume_token(&Token::LParen) {
            return Err(expected(parser, "`(` and a row"));
        }
        let row = parser.parse_comma_separated(Parser::parse_expr).map_err(from_parser)?;
        if !parser.consume_token(&Token::RParen) {
            return Err(expected(parser, "`,` or `)` after a value"));
        }
        rows.push(row);
        if !parser.consume_token(&Token::Comma) {
            return Ok(rows);
        }
    }
}

pub(super) fn update(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    let table = Name::parse(parser)?;
    let alias = alias(parser)?;
    let mut clauses = Clauses::default();
    let set = assignments(parser, &mut clauses)?;
    other_tables::parse(parser, Keyword::FROM, &mut clauses)?;
    let filter = filter(parser, "UPDATE")?;
    let update = Update { table, alias, set, filter, returning: ending(parser, &mut clauses)? };
    Ok(Ast::Dml(Dml::Update(update), Box::new(clauses)))
}

/// The name and the synonyms of a table, without their schema.
pub(crate) fn short_names(table: &tables::catalog::Table) -> impl Iterator<Item = &str> {
    let definition = table.definition();
    let names = std::iter::once(&definition.name).chain(&definition.synonyms);
    names.filter_map(|name| name.rsplit('.').next())
}

/// Parses `SET column = value, …`.
pub(super) fn assignments(
    parser: &mut Parser<'_>,
    clauses: &mut Clauses,
) -> Result<Vec<(Name, Expr)>> {
    parser.expect_keyword_is(Keyword::SET).map_err(from_parser)?;
    let mut set = Vec::new();
    loop {
        if matches!(parser.peek_tokens(), [Token::LParen, Token::Word(_), Token::Comma]) {
            clauses.foreign = Some(("a list of columns in SET", "write SET a = 1, b = 2"));
            let names = columns(parser)?;
            match assigned_value(parser)? {
                Expr::Tuple(values) if values.len() == names.len() => {
                    set.extend(names.into_iter().zip(values))
                }
                _ => {
                    return Err(Error::syntax(format!(
                        "SET needs a list of {} values",
                        names.len()
                    ))
                    .at(names[0].position));
                }
            }
        } else if parser.consume_token(&Token::LParen) {
            nested::add(parser, &mut set, clauses)?;
        } else {
            let mut name = column(parser)?;
            let mut prefix = Vec::new();
            while parser.consume_token(&Token::Period) {
                prefix.push(std::mem::replace(&mut name, column(parser)?));
            }
            clauses.prefixes.extend((!prefix.is_empty()).then_some((set.len(), prefix)));
            let name = Name { position: position(name.span), text: name.value };
            set.push((name, assigned_value(parser)?));
        }
        if !parser.consume_token(&Token::Comma) {
            return Ok(set);
        }
    }
}

/// Parses `= value`.
pub(super) fn assigned_value(parser: &mut Parser<'_>) -> Result<Expr> {
    if parser.peek_token().token == Token::LBracket {
        return Err(Error::new(Code::NotAllowed, "SET cannot name an element by its position")
            .at(position(parser.peek_token().span))
            .with_hint("use a nested statement: SET (UPDATE tags t SET t = … WHERE …)"));
    }
    if !parser.consume_token(&Token::Eq) {
        return Err(expected(parser, "`=` and a value"));
    }
    parser.parse_expr().map_err(from_parser)
}

/// Parses a single identifier, such as either half of `t.column`.
pub(super) fn column(parser: &mut Parser<'_>) -> Result<Ident> {
    match parser.peek_token().token {
        Token::Word(_) => parser.parse_identifier().map_err(from_parser),
        _ => Err(expected(parser, "a column")),
    }
}

pub(super) fn delete(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    let _ = parser.parse_keyword(Keyword::FROM);
    let table = Name::parse(parser)?;
    let alias = alias(parser)?;
    let mut clauses = Clauses::default();
    other_tables::parse(parser, Keyword::USING, &mut clauses)?;
    let filter = filter(parser, "DELETE")?;
    let returning = ending(parser, &mut clauses)?;
    let delete = Delete { is_truncate: false, table, alias, filter, returning };
    Ok(Ast::Dml(Dml::Delete(delete), Box::new(clauses)))
}

/// Parses `TRUNCATE [TABLE] name`, which deletes all rows.
pub(super) fn truncate(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    let _ = parser.parse_keyword(Keyword::TABLE);
    let filter = Expr::value(Value::Boolean(true));
    let table = Name::parse(parser)?;
    let delete = Delete { is_truncate: true, table, alias: None, filter, returning: None };
    Ok(Ast::Dml(Dml::Delete(delete), Box::default()))
}

/// Parses `PARTITIONED` and the statement after it.
pub(super) fn partitioned(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    let change = if parser.peek_keyword(Keyword::UPDATE) {
        update(parser)
    } else if parser.peek_keyword(Keyword::DELETE) {
        delete(parser)
    } else {
        Err(expected(parser, "UPDATE or DELETE"))
    };
    Ok(Ast::Partitioned(Box::new(change?)))
}

pub(super) fn alias(parser: &mut Parser<'_>) -> Result<Option<String>> {
    let said = parser.parse_keyword(Keyword::AS);
    match parser.peek_token().token {
        Token::Word(word)
            if said
                || !matches!(
                    word.keyword,
                    Keyword::SET
                        | Keyword::WHERE
                        | Keyword::THEN
                        | Keyword::USING
                        | Keyword::RETURNING
                ) =>
        {
            Ok(Some(parser.parse_identifier().map_err(from_parser)?.value.to_lowercase()))
        }
        _ if said => Err(expected(parser, "an alias")),
        _ => Ok(None),
    }
}

pub(super) fn filter(parser: &mut Parser<'_>, statement: &str) -> Result<Expr> {
    if !parser.parse_keyword(Keyword::WHERE) {
        return Err(expected(parser, "WHERE")
            .with_hint(format!("{statement} needs a WHERE clause; WHERE true means every row")));
    }
    parser.parse_expr().map_err(from_parser)
}
