//! `CREATE PROPERTY GRAPH`.
//!
//! ```text
//! CREATE PROPERTY GRAPH g
//!   NODE TABLES (towns AS town KEY (id) LABEL place PROPERTIES (name, people / area AS density))
//!   EDGE TABLES (roads SOURCE KEY (a) REFERENCES town DESTINATION KEY (b) REFERENCES town (id))
//! ```

use crate::googlesql::parse::ddl::{eat, eat_all};
use crate::googlesql::parse::expression::of_property;
use crate::googlesql::parse::{expected, from_parser};
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::collections::BTreeSet;
use tables::catalog::Dialect;
use tables::catalog::{ElementTable, End, Graph, Label, Property};
use tables::change::Change;
use tables::{Error, Result};

/// Parses what follows `CREATE PROPERTY GRAPH`.
pub(in crate::googlesql::parse) fn create(
    parser: &mut Parser<'_>,
    or_replace: bool,
) -> Result<Ast> {
    let if_not_exists = eat_all(parser, "IF NOT EXISTS");
    if or_replace && if_not_exists {
        return Err(Error::syntax("a graph cannot have both OR REPLACE and IF NOT EXISTS"));
    }
    let name = Name::parse(parser)?.text;
    let first = options(parser)?;
    expect(parser, "NODE TABLES")?;
    let mut elements = list(parser, |parser| element(parser, false))?;
    if eat_all(parser, "EDGE TABLES") {
        let mut edges = list(parser, |parser| element(parser, true))?;
        // The full name of a table stands for the node table that has its short name.
        for end in edges.iter_mut().flat_map(|edge| edge.ends.iter_mut().flatten()) {
            let alias = last_part(&end.node);
            if elements.iter().any(|node| {
                node.table.eq_ignore_ascii_case(&end.node)
                    && node.alias.eq_ignore_ascii_case(&alias)
            }) {
                end.node = alias;
            }
        }
        elements.extend(edges);
    }
    let graph = Graph { elements, options: or_options(first, parser)? };
    Ok(Change::CreateGraph { name, or_replace, if_not_exists, graph }.into())
}

fn element(parser: &mut Parser<'_>, is_edge: bool) -> Result<ElementTable> {
    let table = Name::parse(parser)?.text;
    let alias = if eat(parser, "AS") { word(parser)? } else { last_part(&table) };
    let key = if eat(parser, "KEY") { columns(parser)? } else { Vec::new() };
    let ends = if is_edge {
        Some([end(parser, "SOURCE KEY")?, end(parser, "DESTINATION KEY")?])
    } else {
        None
    };
    let (first, mut labels) = (options(parser)?, Vec::new());
    loop {
        let name = if eat(parser, "LABEL") {
            word(parser)?
        } else if eat_all(parser, "DEFAULT LABEL") {
            alias.clone()
        } else {
            break;
        };
        labels.push(label(parser, name)?);
    }
    if labels.is_empty() {
        labels.push(label(parser, alias.clone())?);
    }
    let mut dynamic = [None, None];
    while eat(parser, "DYNAMIC") {
        let is_next =
            |at: &usize| dynamic[*at].is_none() && eat(parser, ["LABEL", "PROPERTIES"][*at]);
        let at = (0..2)
            .find(is_next)
            .ok_or_else(|| expected(parser, "LABEL or PROPERTIES, once each"))?;
        parser.expect_token(&Token::LParen).map_err(from_parser)?;
        dynamic[at] = Some(word(parser)?);
        parser.expect_token(&Token::RParen).map_err(from_parser)?;
    }
    let ([dynamic_label, dynamic_properties], options) = (dynamic, or_options(first, parser)?);
    Ok(ElementTable {
        alias,
        table,
        key,
        labels,
        ends,
        is_view: false,
        dynamic_label,
        dynamic_properties,
        options,
    })
}

fn end(parser: &mut Parser<'_>, words: &str) -> Result<End> {
    expect(parser, words)?;
    let own = columns(parser)?;
    expect(parser, "REFERENCES")?;
    let node = Name::parse(parser)?.text;
    let has_columns = parser.peek_token_ref().token == Token::LParen;
    let referenced = if has_columns { columns(parser)? } else { Vec::new() };
    Ok(End { columns: own, node, referenced })
}

/// Parses the properties of a label. Without a clause, they are all columns.
fn label(parser: &mut Parser<'_>, name: String) -> Result<Label> {
    let mut label =
        Label { name, properties: Vec::new(), all_except: None, options: options(parser)? };
    if eat_all(parser, "NO PROPERTIES") {
        return Ok(label);
    }
    if !eat(parser, "PROPERTIES") {
        label.all_except = Some(Vec::new());
    } else if eat_all(parser, "ARE ALL COLUMNS") || eat_all(parser, "ALL COLUMNS") {
        label.all_except = Some(if eat(parser, "EXCEPT") { columns(parser)? } else { Vec::new() });
    } else {
        label.properties = list(parser, property)?;
    }
    Ok(label)
}

fn property(parser: &mut Parser<'_>) -> Result<Property> {
    let (value, column) = of_property(parser)?;
    let name = match column {
        _ if eat(parser, "AS") => word(parser)?,
        Some(column) => column,
        None => return Err(expected(parser, "AS and the name of the property")),
    };
    Ok(Property { name, value, options: options(parser)? })
}

/// Parses a list in parentheses. It has at least one item, and may end with a comma.
fn list<T>(parser: &mut Parser<'_>, item: impl Fn(&mut Parser<'_>) -> Result<T>) -> Result<Vec<T>> {
    parser.expect_token(&Token::LParen).map_err(from_parser)?;
    let mut all = Vec::new();
    loop {
        all.push(item(parser)?);
        let has_comma = parser.consume_token(&Token::Comma);
        if parser.consume_token(&Token::RParen) {
            return Ok(all);
        }
        if !has_comma {
            return Err(expected(parser, "`,` or `)`"));
        }
    }
}

fn columns(parser: &mut Parser<'_>) -> Result<Vec<String>> {
    list(parser, word)
}

fn word(parser: &mut Parser<'_>) -> Result<String> {
    match parser.peek_token().token {
        Token::Word(word) if !word.value.is_empty() => {
            parser.advance_token();
            Ok(word.value)
        }
        _ => Err(expected(parser, "a name")),
    }
}

fn last_part(name: &str) -> String {
    name.rsplit('.').next().unwrap_or(name).to_owned()
}

fn expect(parser: &mut Parser<'_>, words: &str) -> Result<()> {
    if eat_all(parser, words) { Ok(()) } else { Err(expected(parser, words)) }
}

/// Parses `OPTIONS (description = '…', synonyms = ['…'])`, and returns the text in its parentheses.
fn options(parser: &mut Parser<'_>) -> Result<Option<String>> {
    let option = |parser: &mut Parser<'_>| {
        if eat(parser, "DESCRIPTION") {
            parser.expect_token(&Token::Eq).map_err(from_parser)?;
            return Ok(("description", text(parser)?));
        }
        if !eat(parser, "SYNONYMS") {
            return Err(expected(parser, "description or synonyms"));
        }
        for sign in [Token::Eq, Token::LBracket] {
            parser.expect_token(&sign).map_err(from_parser)?;
        }
        let mut all = Vec::new();
        while !parser.consume_token(&Token::RBracket) {
            if !all.is_empty() {
                parser.expect_token(&Token::Comma).map_err(from_parser)?;
            }
            all.push(text(parser)?);
        }
        Ok(("synonyms", format!("[{}]", all.join(", "))))
    };
    let Some(all) = eat(parser, "OPTIONS").then(|| list(parser, option)).transpose()? else {
        return Ok(None);
    };
    let (names, texts): (BTreeSet<&str>, Vec<String>) =
        all.iter().map(|(name, value)| (*name, format!("{name} = {value}"))).unzip();
    if names.len() < texts.len() {
        return Err(Error::syntax("an option of a graph is set twice"));
    }
    Ok(Some(texts.join(", ")))
}

/// Options can stand in one of two places.
fn or_options(first: Option<String>, parser: &mut Parser<'_>) -> Result<Option<String>> {
    if first.is_some() { Ok(first) } else { options(parser) }
}

/// Parses a string, and returns its literal.
fn text(parser: &mut Parser<'_>) -> Result<String> {
    let (Token::SingleQuotedString(text) | Token::DoubleQuotedString(text)) =
        parser.peek_token().token
    else {
        return Err(expected(parser, "a string"));
    };
    parser.advance_token();
    Ok(Dialect::GoogleSql.string(&text))
}
