//! The tables that a change reads besides its own: `WITH`, `UPDATE … FROM` and `DELETE … USING`.

use crate::googlesql::parse::expression::name_of;
use crate::googlesql::parse::spelling::{is_blank, keyword_of};
use crate::googlesql::parse::{from_parser, paths, position, rewrite, statement};
use crate::syntax::dml::{Delete, Insert, InsertSource, Update};
use crate::syntax::walk::{self, Node};
use crate::syntax::{Ast, Clauses, Dml};
use sqlparser::ast::{
    Expr, Ident, SelectItem, SelectItemQualifiedWildcardKind, TableWithJoins, With,
};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use tables::{Error, Result};

const SUBQUERY: &str = "write a subquery";

/// Parses the list of tables after `keyword`, if present.
pub(super) fn parse(
    parser: &mut Parser<'_>,
    keyword: Keyword,
    clauses: &mut Clauses,
) -> Result<()> {
    if parser.parse_keyword(keyword) {
        clauses.foreign = Some(("further tables in UPDATE or DELETE", SUBQUERY));
        clauses.from =
            parser.parse_comma_separated(Parser::parse_table_and_joins).map_err(from_parser)?;
        rewrite(&mut clauses.from)?;
    }
    Ok(())
}

/// Refuses to return columns of those tables. Any qualifier there would mean the changed table.
pub(super) fn check_returned(items: &[SelectItem], from: &mut [TableWithJoins]) -> Result<()> {
    let mut others = BTreeSet::new();
    from.iter_mut().for_each(|item| paths::unnest_in(item, &mut others));
    let check = |table: Option<&Ident>| match table {
        Some(table) if others.contains(&table.value.to_lowercase()) => {
            let message =
                format!("a change returns only columns of its own table, not of `{table}`");
            ControlFlow::Break(Error::unsupported(message).at(position(table.span)))
        }
        _ => ControlFlow::Continue(()),
    };
    let refusal = items.iter().try_for_each(|item| match item {
        SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(name), _) => {
            check(name.0.last().and_then(|part| part.as_ident()))
        }
        _ => walk::expressions(item, |expr| match expr {
            Expr::CompoundIdentifier(path) => {
                path.iter().rev().skip(1).map(Some).try_for_each(check)
            }
            _ => ControlFlow::Continue(()),
        }),
    });
    refusal.break_value().map_or(Ok(()), Err)
}

/// Whether the next tokens are a `WITH` clause and a change.
pub fn follows_with(parser: &Parser<'_>) -> bool {
    use Keyword::{AS, DELETE, INSERT, UPDATE, WITH};
    let rest = (parser.index()..).map(|index| parser.token_at(index));
    let mut rest = rest.filter(|next| !is_blank(next)).map(|next| &next.token);
    let mut depth = 0_usize;
    if rest.next().map(keyword_of) != Some(WITH) {
        return false;
    }
    loop {
        match rest.next() {
            None | Some(Token::EOF) => return false,
            Some(Token::LParen) => depth += 1,
            Some(Token::RParen) if depth > 1 => depth -= 1,
            Some(Token::RParen) => match rest.next() {
                Some(next) if *next == Token::Comma || keyword_of(next) == AS => depth = 0,
                next => return matches!(next.map(keyword_of), Some(INSERT | UPDATE | DELETE)),
            },
            Some(_) => {}
        }
    }
}

/// Parses a `WITH` clause and a change. That of an `INSERT` goes to its query.
pub fn after_with(parser: &mut Parser<'_>) -> Result<Ast> {
    let with_token = parser.next_token().into();
    let recursive = parser.parse_keyword(Keyword::RECURSIVE);
    let cte_tables = parser.parse_comma_separated(Parser::parse_cte).map_err(from_parser)?;
    let mut with = With { with_token, recursive, cte_tables };
    let mut change = statement(parser)?;
    let misplaced = || {
        Error::unsupported(
            "WITH can precede UPDATE, DELETE, or INSERT with a query that has no WITH",
        )
    };
    let Ast::Dml(dml, clauses) = &mut change else { return Err(misplaced()) };
    clauses.foreign = Some(("WITH before a change", SUBQUERY));
    let (Dml::Insert(Insert { returning, .. })
    | Dml::Update(Update { returning, .. })
    | Dml::Delete(Delete { returning, .. })) = dml;
    returning.iter().try_for_each(|clause| refuse_uses(&with, &clause.items))?;
    if let Some(conflict) = dml.conflict() {
        conflict
            .set
            .iter()
            .map(|(_, value)| value)
            .chain(&conflict.filter)
            .try_for_each(|part| refuse_uses(&with, part))?;
    }
    match dml {
        Dml::Insert(insert) => match &mut insert.source {
            InsertSource::Query(query) if query.with.is_none() => query.with = Some(with),
            _ => return Err(misplaced()),
        },
        Dml::Update(_) | Dml::Delete(_) => {
            rewrite(&mut with)?;
            clauses.with = Some(with);
        }
    }
    Ok(change)
}

/// These clauses are bound apart, so the name of a `WITH` query would mean a table there.
fn refuse_uses(with: &With, clause: &dyn Node) -> Result<()> {
    let found = walk::relations(clause, |name| {
        let name = name_of(name).to_lowercase();
        let is_defined =
            with.cte_tables.iter().any(|query| query.alias.name.value.to_lowercase() == name);
        if is_defined { ControlFlow::Break(name) } else { ControlFlow::Continue(()) }
    });
    let Some(name) = found.break_value() else { return Ok(()) };
    Err(Error::unsupported(format!("RETURNING and ON CONFLICT cannot use the WITH query `{name}`")))
}
