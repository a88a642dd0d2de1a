//! Nested statements, which change an array in `SET`: `(DELETE tags t WHERE t = 'old')`.
//!
//! An [`Update`](crate::syntax::dml::Update) has only a value for each column. So all statements on one
//! array are packed into one expression, in which visitors find their parameters and subqueries.

use super::dml;
use super::{assertion, expected, from_parser, position, query};
use crate::syntax::Clauses;
use crate::syntax::dml::Name;
use sqlparser::ast::{Expr, Ident, Query};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;
use tables::{Code, Error};

/// The prefix of the packed expression. No statement can write it.
const PACKED: &str = "NESTED";

/// The verbs, in the order in which statements on one array must be written.
const VERBS: [&str; 3] = ["DELETE", "UPDATE", "INSERT"];

/// The statements on one array.
pub struct Nested<'e> {
    /// The column.
    pub array: &'e Expr,
    /// Each statement, with its `ASSERT_ROWS_MODIFIED` count.
    pub statements: Vec<(Action<'e>, Option<&'e Expr>)>,
}

/// What a nested statement does.
pub enum Action<'e> {
    /// `DELETE`.
    Delete(Elements<'e>),
    /// `UPDATE`, with the new value.
    Update(Elements<'e>, &'e Expr),
    /// `INSERT … VALUES`.
    Insert(&'e [Expr]),
    /// `INSERT … SELECT`.
    InsertQuery(&'e Query),
}

/// The elements that a statement changes.
pub struct Elements<'e> {
    /// The name of an element.
    pub name: &'e Ident,
    /// The name that `WITH OFFSET` gives to its position.
    pub offset: Option<&'e Ident>,
    /// The `WHERE` condition.
    pub filter: &'e Expr,
}

impl<'e> Nested<'e> {
    /// Unpacks the value of a column, if it consists of nested statements.
    pub fn of(value: &'e Expr) -> Option<Nested<'e>> {
        let (PACKED, [array, statements @ ..]) = unpack(value)? else { return None };
        Some(Nested { array, statements: statements.iter().map(action).collect::<Option<_>>()? })
    }
}

fn action(statement: &Expr) -> Option<(Action<'_>, Option<&Expr>)> {
    let (verb, [parts @ .., Expr::Tuple(count)]) = unpack(statement)? else { return None };
    let action = match (verb, parts) {
        ("INSERT", [Expr::Tuple(values)]) => Action::Insert(values),
        ("INSERT", [Expr::Subquery(query)]) => Action::InsertQuery(query),
        (_, [Expr::CompoundIdentifier(names), filter, value @ ..]) => {
            let elements = Elements { name: names.first()?, offset: names.get(1), filter };
            match value.first() {
                Some(value) => Action::Update(elements, value),
                None => Action::Delete(elements),
            }
        }
        _ => return None,
    };
    Some((action, count.first()))
}

fn pack(prefix: &str, parts: Vec<Expr>) -> Expr {
    Expr::Prefixed { prefix: Ident::new(prefix), value: Box::new(Expr::Tuple(parts)) }
}

fn unpack(packed: &Expr) -> Option<(&str, &[Expr])> {
    let Expr::Prefixed { prefix, value } = packed else { return None };
    let Expr::Tuple(parts) = &**value else { return None };
    Some((&prefix.value, parts))
}

/// Parses a statement after its opening parenthesis, and adds it to the assignments in `set`.
pub(super) fn add(
    parser: &mut Parser<'_>,
    set: &mut Vec<(Name, Expr)>,
    clauses: &mut Clauses,
) -> Result<()> {
    let (verb, path, mut parts) = statement(parser)?;
    parts.push(Expr::Tuple(assertion::clause(parser)?.into_iter().collect()));
    if !parser.consume_token(&Token::RParen) {
        return Err(expected(parser, "`)` after the nested statement"));
    }
    let last = &path[path.len() - 1];
    let column = Name { text: last.value.clone(), position: position(last.span) };
    if let [prefix, _] = &path[..] {
        let index = set.iter().position(|(name, value)| {
            name.text.eq_ignore_ascii_case(&column.text) && Nested::of(value).is_some()
        });
        clauses.prefixes.push((index.unwrap_or(set.len()), vec![prefix.clone()]));
    }
    let mut same = set.iter_mut().filter(|(name, _)| name.text.eq_ignore_ascii_case(&column.text));
    let Some(earlier) = same.find_map(|(_, value)| packed_statements(value)) else {
        let array = match path.len() {
            1 => Expr::Identifier(last.clone()),
            _ => Expr::CompoundIdentifier(path),
        };
        set.push((column, pack(PACKED, vec![array, pack(verb, parts)])));
        return Ok(());
    };
    let rank = |verb: &str| VERBS.iter().position(|own| *own == verb);
    if let Some((before, _)) = earlier.last().and_then(unpack)
        && rank(before) > rank(verb)
    {
        let message = format!("a nested {verb} of `{}` follows its {before}", column.text);
        return Err(Error::new(Code::NotAllowed, message)
            .at(column.position)
            .with_hint("write the statements on one array in the order DELETE, UPDATE, INSERT"));
    }
    earlier.push(pack(verb, parts));
    Ok(())
}

fn packed_statements(value: &mut Expr) -> Option<&mut Vec<Expr>> {
    let Expr::Prefixed { value, .. } = value else { return None };
    let Expr::Tuple(parts) = &mut **value else { return None };
    Some(parts)
}

/// Returns the verb of a statement, the path of its array, and its other parts.
fn statement(parser: &mut Parser<'_>) -> Result<(&'static str, Vec<Ident>, Vec<Expr>)> {
    if parser.parse_keyword(Keyword::DELETE) {
        let _ = parser.parse_keyword(Keyword::FROM);
        let path = path(parser)?;
        let names = Expr::CompoundIdentifier(names(parser, &path)?);
        Ok(("DELETE", path, vec![names, dml::filter(parser, "DELETE")?]))
    } else if parser.parse_keyword(Keyword::UPDATE) {
        let path = path(parser)?;
        let names = names(parser, &path)?;
        let value = new_value(parser, &names[0])?;
        let filter = dml::filter(parser, "UPDATE")?;
        Ok(("UPDATE", path, vec![Expr::CompoundIdentifier(names), filter, value]))
    } else if parser.parse_keyword(Keyword::INSERT) {
        if parser.peek_keyword(Keyword::OR) || parser.peek_keyword(Keyword::IGNORE) {
            let message = "a nested INSERT cannot have IGNORE or UPDATE, because it has no key";
            return Err(
                Error::new(Code::NotAllowed, message).at(position(parser.peek_token().span))
            );
        }
        let _ = parser.parse_keyword(Keyword::INTO);
        let path = path(parser)?;
        Ok(("INSERT", path, vec![new_elements(parser)?]))
    } else {
        Err(expected(parser, "DELETE, UPDATE or INSERT"))
    }
}

/// Parses `column` or `table.column`.
fn path(parser: &mut Parser<'_>) -> Result<Vec<Ident>> {
    let mut path = vec![dml::column(parser)?];
    if parser.consume_token(&Token::Period) {
        path.push(dml::column(parser)?);
    }
    Ok(path)
}

/// Parses `[[AS] element] [WITH OFFSET [[AS] offset]]`. Without an alias, an element has the name of
/// its array.
fn names(parser: &mut Parser<'_>, path: &[Ident]) -> Result<Vec<Ident>> {
    let alias = if parser.peek_keyword(Keyword::WITH) { None } else { dml::alias(parser)? };
    let mut names = vec![alias.map_or_else(|| path[path.len() - 1].clone(), Ident::new)];
    if parser.parse_keywords(&[Keyword::WITH, Keyword::OFFSET]) {
        names.push(Ident::new(dml::alias(parser)?.as_deref().unwrap_or("offset")));
    }
    Ok(names)
}

/// Parses `SET element = value`.
fn new_value(parser: &mut Parser<'_>, element: &Ident) -> Result<Expr> {
    parser.expect_keyword_is(Keyword::SET).map_err(from_parser)?;
    let name = dml::column(parser)?;
    if !name.value.eq_ignore_ascii_case(&element.value) {
        let message = format!("a nested UPDATE can only set its element `{}`", element.value);
        return Err(Error::new(Code::NotAllowed, message).at(position(name.span)));
    }
    dml::assigned_value(parser)
}

/// Parses `[(name)] VALUES (value), …` or a query. The name has no effect.
fn new_elements(parser: &mut Parser<'_>) -> Result<Expr> {
    if parser.peek_token().token == Token::LParen && parser.peek_nth_token(2).token == Token::RParen
    {
        dml::columns(parser)?;
    }
    let location = position(parser.peek_token().span);
    if !parser.parse_keyword(Keyword::VALUES) {
        return query(parser).map(Expr::Subquery);
    }
    let rows = dml::rows(parser)?;
    if let Some(row) = rows.iter().find(|row| row.len() != 1) {
        let message = format!("a row of a nested INSERT has one value, not {}", row.len());
        return Err(Error::type_error(message).at(location));
    }
    Ok(Expr::Tuple(rows.into_iter().flatten().collect()))
}
