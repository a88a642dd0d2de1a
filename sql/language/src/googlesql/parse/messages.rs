//! The syntax that builds protocol buffer messages.
//!
//! | written | tree |
//! |---|---|
//! | `NEW p.T(1 AS a)` | a call with the prefix `NEW` |
//! | `NEW p.T {a: 1 b {c: 2}}` | that of `NEW p.T(1 AS a, STRUCT(2 AS c) AS b)` |
//! | `SET m.a = 1, m.b = 2` | one value for `m`, with a prefix that no statement can write |

use super::dml::{is_default, short_names};
use super::forms::{Parsed, call, prefixed};
use super::nested::Nested;
use super::{paths, position};
use crate::syntax::Clauses;
use crate::syntax::dml::Name;
use sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, ObjectName, Value,
};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;
use std::collections::BTreeSet;
use tables::catalog::Table;

const NEW: &str = "NEW";
const ASSIGNED: &str = "FIELDS";
/// How deeply braces may nest.
const DEPTH_MAX: usize = 32;

/// Parses `NEW` and a message, if they follow. The name of the type has a period or backticks, so
/// `new` stays a valid name for a column.
pub(super) fn parse_new(parser: &mut Parser<'_>) -> Option<Parsed> {
    let token = |index| &parser.peek_nth_token_ref(index).token;
    let Token::Word(first) = token(0) else { return None };
    if first.quote_style.is_some() || !first.value.eq_ignore_ascii_case(NEW) {
        return None;
    }
    let Token::Word(second) = token(1) else { return None };
    let mut end = 2;
    while matches!((token(end), token(end + 1)), (Token::Period, Token::Word(_))) {
        end += 2;
    }
    let is_type = (end > 2 || second.quote_style.is_some())
        && matches!(token(end), Token::LParen | Token::LBrace);
    is_type.then(|| new(parser))
}

fn new(parser: &mut Parser<'_>) -> Parsed {
    parser.advance_token();
    let name = parser.parse_object_name(false)?;
    let fields = if parser.consume_token(&Token::LParen) {
        let fields = parser.parse_comma_separated0(named, Token::RParen)?;
        parser.expect_token(&Token::RParen).map(|_| fields)?
    } else {
        braces(parser, DEPTH_MAX)?
    };
    let mut built = call(NEW, fields);
    if let Expr::Function(function) = &mut built {
        function.name = name;
    }
    Ok(prefixed(Ident::new(NEW), built))
}

/// Parses `value [AS field]`.
fn named(parser: &mut Parser<'_>) -> Parsed {
    let value = parser.parse_expr()?;
    if !parser.parse_keyword(Keyword::AS) {
        return Ok(value);
    }
    Ok(Expr::Named { expr: Box::new(value), name: parser.parse_identifier()? })
}

/// Parses `{a: 1 b {c: 2}}`. Commas between the fields are optional.
fn braces(parser: &mut Parser<'_>, depth: usize) -> Result<Vec<Expr>, ParserError> {
    let depth = depth.checked_sub(1).ok_or(ParserError::RecursionLimitExceeded)?;
    parser.expect_token(&Token::LBrace)?;
    let mut fields = Vec::new();
    while !parser.consume_token(&Token::RBrace) {
        let name = parser.parse_identifier()?;
        let has_colon = parser.consume_token(&Token::Colon);
        let value = if has_colon && parser.peek_token_ref().token != Token::LBrace {
            parser.parse_expr()?
        } else {
            Expr::Struct { values: braces(parser, depth)?, fields: Vec::new() }
        };
        fields.push(Expr::Named { expr: Box::new(value), name });
        let _ = parser.consume_token(&Token::Comma);
    }
    Ok(fields)
}

/// The type and the fields of `NEW`.
pub(crate) fn constructor(expr: &Expr) -> Option<(&ObjectName, Vec<&Expr>)> {
    let Expr::Prefixed { prefix, value } = expr else { return None };
    let Expr::Function(call) = &**value else { return None };
    let FunctionArguments::List(list) = &call.args else { return None };
    let fields = list.args.iter().filter_map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(field)) => Some(field),
        _ => None,
    });
    (prefix.value == NEW).then(|| (&call.name, fields.collect()))
}

/// Returns the assignments of a statement, with one value for all fields of a message. Returns
/// `None` if no name has a prefix. The statement calls its table `alias`.
///
/// # Errors
/// A prefix is neither the table nor a column with a message.
pub fn grouped(
    set: &[(Name, Expr)],
    clauses: Option<&Clauses>,
    table: &Table,
    alias: &str,
) -> tables::Result<Option<Vec<(Name, Expr)>>> {
    let Some(Clauses { prefixes, from, .. }) =
        clauses.filter(|clauses| !clauses.prefixes.is_empty())
    else {
        return Ok(None);
    };
    let is_message = |name: &Ident| {
        table.definition().column_named(&name.value).is_some_and(|column| column.is_message())
    };
    let mut others = BTreeSet::new();
    from.iter().for_each(|item| paths::unnest_in(&mut item.clone(), &mut others));
    // The table also keeps its own names, unless a column or another table has them.
    let is_table = |Ident { value: name, .. }: &Ident| {
        name.eq_ignore_ascii_case(alias)
            || short_names(table).any(|own| own.eq_ignore_ascii_case(name))
                && table.definition().column_named(name).is_none()
                && !others.contains(&name.to_lowercase())
    };
    let mut grouped = Vec::new();
    for (index, (name, value)) in set.iter().enumerate() {
        // Each nested statement on an array can have a prefix.
        let own = prefixes.iter().filter(|(own, _)| *own == index);
        let path = own
            .map(|(_, prefix)| &prefix[usize::from(is_table(&prefix[0]))..])
            .find(|path| !path.is_empty());
        match path.unwrap_or_default() {
            [] => grouped.push((name.clone(), value.clone())),
            [column, ..] if is_message(column) && Nested::of(value).is_some() => {
                let message = "a nested statement cannot change a field of a message";
                return Err(tables::Error::unsupported(message).at(position(column.span)));
            }
            [column, inner @ ..] if is_message(column) => {
                let names = inner.iter().map(|name| &name.value[..]).chain([&name.text[..]]);
                let name = Ident::new(Vec::from_iter(names).join("."));
                // A field that is not set has its default.
                let value = if is_default(value) { &Expr::value(Value::Null) } else { value };
                assign(
                    &mut grouped,
                    alias,
                    column,
                    Expr::Named { expr: Box::new(value.clone()), name },
                );
            }
            [other, ..] => {
                let message = format!(
                    "`{}` is neither the changed table nor a column with a protocol buffer message",
                    other.value
                );
                return Err(tables::Error::type_error(message).at(position(other.span)));
            }
        }
    }
    Ok(Some(grouped))
}

/// Adds a field to the value of `column`.
fn assign(set: &mut Vec<(Name, Expr)>, alias: &str, column: &Ident, field: Expr) {
    let same = set.iter_mut().filter(|(name, _)| name.text.eq_ignore_ascii_case(&column.value));
    for (_, earlier) in same {
        if let Expr::Prefixed { prefix, value } = earlier
            && prefix.value == ASSIGNED
            && let Expr::Tuple(parts) = &mut **value
        {
            return parts.push(field);
        }
    }
    let whole = Expr::CompoundIdentifier(vec![Ident::new(alias), column.clone()]);
    let name = Name { position: position(column.span), text: column.value.clone() };
    set.push((name, prefixed(Ident::new(ASSIGNED), Expr::Tuple(vec![whole, field]))));
}

/// The column and the fields of a value from [`grouped`].
pub(crate) fn assignments(expr: &Expr) -> Option<(&Expr, Vec<&Expr>)> {
    let Expr::Prefixed { prefix, value } = expr else { return None };
    let Expr::Tuple(parts) = &**value else { return None };
    let (column, fields) = parts.split_first().filter(|_| prefix.value == ASSIGNED)?;
    Some((column, fields.iter().collect()))
}
