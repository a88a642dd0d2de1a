//! Parses statements. The parser imports nothing from the rest of this crate.
//!
//! `sqlparser` parses expressions and queries using its BigQuery dialect, which is GoogleSQL
//! without the Spanner-specific statements. This module parses those statements:
//!
//! - [`ddl`]: tables with `PRIMARY KEY` and `INTERLEAVE`
//! - [`schema`]: indexes and `ALTER TABLE`
//! - `object`: views, sequences and named schemas
//! - `function`, [`stream`]: SQL functions and change streams
//! - `graph`: property graphs, and their queries
//! - `options`: locality groups, and the options without an effect
//! - `bundle`: protocol buffer types
//! - [`database`]: statements about databases
//! - [`dml`]: `INSERT OR UPDATE` and similar statements
//! - [`placement`]: placements and moves
//! - `role`: roles, `GRANT` and `REVOKE`
//! - [`session`]: transactions and staleness
//! - [`user`]: users, their grants and tokens
//!
//! [`crate::postgres::parse`] parses the other dialect into the same trees.
//!
//! [`split()`] splits a script into statements without parsing them, and [`Literal`] formats
//! values.

pub mod assertion;
mod batch;
mod bundle;
pub mod conflict;
mod constraint;
pub mod database;
pub mod ddl;
mod dialect;
pub mod dml;
pub mod expression;
pub(crate) mod forms;
mod function;
pub(crate) mod graph;
mod grouping;
pub mod hints;
mod lexer;
mod literal;
pub mod messages;
pub mod nested;
mod object;
pub mod operator;
pub(crate) mod options;
mod paths;
pub(crate) mod pipes;
pub mod placement;
pub mod positions;
mod role;
pub mod schema;
pub mod sequence;
pub mod session;
mod spelling;
pub mod stream;
pub(crate) mod suggestions;
pub mod timeout;
mod tokens;
mod types;
pub mod user;
pub(crate) mod variables;
pub mod written;

pub use crate::syntax::pending;
pub use crate::syntax::split::{
    self, Part, PartKind, Scanner, StatementText, parts, quoted, split, split_in,
};
pub use crate::syntax::{
    Ast, BatchCommand, Clauses, CreateTableAs, Creation, DatabaseCommand, Dml, PlacementCommand,
    SchemaCommand, SessionCommand, Show,
};
pub use dml::{Delete, Insert, InsertKind, InsertSource, Name, Update};
pub use literal::Literal;
pub use placement::{DefinePlacement, Keys, Move, SetOptions};
pub use session::{Characteristics, TransactionKind, Variable};

use tables::Result;
pub use tables::change::{ColumnDefinition, CreateTable};
use tables::{Code, Error, Position};

use crate::syntax::chains;
use crate::syntax::walk::Node;
use assertion::ASSERT_ROWS;
use dialect::GoogleSql;
use sqlparser::ast::{Expr, Query};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan, Word};
use std::collections::BTreeSet;

/// The schemas of the system tables.
pub const INFORMATION_SCHEMA: &str = "INFORMATION_SCHEMA";
/// See [`INFORMATION_SCHEMA`].
pub const SPANNER_SYS: &str = "SPANNER_SYS";

/// Whether a schema consists of system tables.
pub fn is_system_schema(name: &str) -> bool {
    [INFORMATION_SCHEMA, SPANNER_SYS].iter().any(|schema| name.eq_ignore_ascii_case(schema))
}

/// The deepest nesting. A subquery in `FROM` counts twice, and Cloud Spanner accepts 60 of them.
const NESTING_MAX: usize = 160;

/// The unsupported kind of schema object that has a two-word name.
const GRAPH: &str = "PROPERTY GRAPH";

/// Parses exactly one statement, which may end with a semicolon.
///
/// # Errors
/// `Syntax`, `Unsupported` or `Limit`, with the position if it is known.
pub fn parse(sql: &str) -> Result<Ast> {
    parse_with_hints(sql, false).map(|(statement, _)| statement)
}

/// Like [`parse`], but also returns the hints that are not part of the tree. With
/// `is_unchecked`, every `FORCE_INDEX` has the hint `disable_query_null_filtered_index_check`.
pub fn parse_with_hints(sql: &str, is_unchecked: bool) -> Result<(Ast, hints::StatementHints)> {
    let hide = |error| if user::holds_secret(sql) { user::malformed() } else { error };
    whole_statement(sql, is_unchecked).map_err(hide)
}

fn whole_statement(sql: &str, is_unchecked: bool) -> Result<(Ast, hints::StatementHints)> {
    let (mut tokens, hints) = tokens_of(sql, is_unchecked)?;
    assertion::mark(&mut tokens);
    // `TABLE t` is the query `FROM t`.
    let first = tokens.iter_mut().find(|token| !spelling::is_blank(token));
    if let Some(first) = first.filter(|first| spelling::is(&first.token, "TABLE")) {
        first.token =
            Token::Word(Word { value: "TABLE".into(), quote_style: None, keyword: Keyword::FROM });
    }
    let mut parser = parser_for(tokens);
    let parsed = statement(&mut parser).and_then(|ast| expect_end(&parser).map(|()| ast));
    let mut statement = parsed.map_err(|error| suggestions::explain(error, sql, is_valid))?;
    complete(&mut statement)?;
    Ok((statement, hints))
}

fn is_valid(sql: &str) -> bool {
    tokens_of(sql, false).is_ok_and(|(tokens, _)| {
        let mut parser = parser_for(tokens);
        statement(&mut parser).is_ok() && expect_end(&parser).is_ok()
    })
}

/// Parses an expression that is not part of the user's text, and therefore has no positions.
pub fn generated(text: &str) -> Result<Expr> {
    let (mut tokens, _) = tokens_of(text, false)?;
    tokens.iter_mut().for_each(|token| token.span = Span::empty());
    parser_for(tokens).parse_expr().map_err(from_parser)
}

/// Parses an expression that a schema stores.
pub(crate) fn stored(text: &str) -> Result<Expr> {
    let mut expr = generated(text)?;
    crate::syntax::stored::remove_dropped(&mut expr, tables::catalog::Dialect::GoogleSql);
    rewrite(&mut expr).map(|()| expr)
}

/// Returns the name of each parameter in a statement, in lower case.
pub fn parameter_names(sql: &str) -> impl Iterator<Item = String> {
    let tokens = tokens_of(sql, false).map(|(tokens, _)| tokens).unwrap_or_default();
    tokens.into_iter().filter_map(|token| match token.token {
        Token::Placeholder(name) => name.strip_prefix('@').map(str::to_lowercase),
        _ => None,
    })
}

fn tokens_of(sql: &str, is_unchecked: bool) -> Result<(Vec<TokenWithSpan>, hints::StatementHints)> {
    let (tokens, hints) = hints::take(tokens::tokenize(sql)?, is_unchecked)?;
    let mut tokens = graph::cut(tokens)?;
    while tokens.last().is_some_and(|t| matches!(t.token, Token::SemiColon | Token::Whitespace(_)))
    {
        tokens.pop();
    }
    if tokens.iter().all(|t| matches!(t.token, Token::Whitespace(_))) {
        return Err(Error::syntax("the statement is empty"));
    }
    Ok((tokens, hints))
}

fn parser_for(tokens: Vec<TokenWithSpan>) -> Parser<'static> {
    dialect::limit_work(tokens.len());
    Parser::new(&GoogleSql).with_recursion_limit(NESTING_MAX).with_tokens_with_locations(tokens)
}

/// Rejects trailing tokens after the statement.
fn expect_end(parser: &Parser<'_>) -> Result<()> {
    let rest = parser.peek_token();
    match rest.token {
        Token::EOF => Ok(()),
        Token::SemiColon => Err(Error::syntax("expected one statement, found several")
            .at(position(rest.span))
            .with_hint("send the statements one at a time")),
        ref token if *token == assertion::MARK || spelling::is(token, ASSERT_ROWS) => {
            Err(assertion::misplaced(&rest))
        }

        token => Err(Error::syntax(format!("unexpected `{token}` after the statement"))
            .at(position(rest.span))),
    }
}

/// Rewrites the expressions and queries in a statement.
fn complete(statement: &mut Ast) -> Result<()> {
    match statement {
        Ast::Query(query)
        | Ast::Explain { query, .. }
        | Ast::Schema(SchemaCommand::CreateTableAs(CreateTableAs { query, .. })) => {
            rewrite(&mut **query)
        }
        Ast::ExplainChange { change, .. } | Ast::Partitioned(change) => complete(change),
        Ast::Schema(SchemaCommand::Creation(creation)) => complete(&mut creation.plain),
        Ast::Dml(Dml::Insert(insert), _) => match &mut insert.source {
            InsertSource::Values(rows) => rewrite(rows),
            InsertSource::Query(query) => rewrite(&mut **query),
        },
        Ast::Dml(Dml::Update(Update { table, alias, set, filter, .. }), _) => {
            let mut parts = set.iter_mut().map(|(_, value)| value).chain([filter]);
            parts.try_for_each(|part| rewrite_below(table, alias.as_deref(), part))
        }
        Ast::Dml(Dml::Delete(Delete { table, alias, filter, .. }), _) => {
            rewrite_below(table, alias.as_deref(), filter)
        }
        _ => Ok(()),
    }
}

/// As [`rewrite`], for an expression over one row of the table of an `UPDATE` or a `DELETE`.
fn rewrite_below(table: &Name, alias: Option<&str>, part: &mut Expr) -> Result<()> {
    rewrite(part)?;
    paths::resolve_below(&table.text, alias, part);
    Ok(())
}

/// Rebalances long operator chains, and fixes names that the parser misreads.
fn rewrite(part: &mut dyn Node) -> Result<()> {
    chains::shorten(part)?;
    paths::resolve(part);
    Ok(())
}

fn statement(parser: &mut Parser<'_>) -> Result<Ast> {
    let first = parser.peek_token();
    let keyword = match &first.token {
        Token::Word(word) if word.quote_style.is_none() => word.keyword,
        Token::LParen => Keyword::SELECT,
        _ => Keyword::NoKeyword,
    };
    if matches!(keyword, Keyword::CREATE | Keyword::ALTER | Keyword::DROP | Keyword::SHOW)
        && let Some(statement) = user::statement(parser)?
    {
        return Ok(statement);
    }
    if keyword != Keyword::SELECT
        && let Some(statement) = operator::statement(parser)?
    {
        return Ok(statement);
    }
    match keyword {
        Keyword::WITH if dml::follows_with(parser) => dml::after_with(parser),
        Keyword::SELECT | Keyword::WITH | Keyword::FROM | Keyword::VALUES => {
            Ok(Ast::Query(query(parser)?))
        }
        Keyword::EXPLAIN => {
            parser.next_token();
            let analyze = parser.parse_keyword(Keyword::ANALYZE);
            let is_change = [Keyword::INSERT, Keyword::UPDATE, Keyword::DELETE]
                .into_iter()
                .any(|keyword| parser.peek_keyword(keyword))
                || dml::follows_with(parser);
            Ok(if is_change {
                Ast::ExplainChange { analyze, change: Box::new(statement(parser)?) }
            } else {
                Ast::Explain { analyze, query: query(parser)? }
            })
        }
        Keyword::ANALYZE => {
            parser.next_token();
            Ok(Ast::Schema(SchemaCommand::Analyze))
        }
        Keyword::CREATE => ddl::create(parser),
        Keyword::DROP => ddl::drop(parser),
        Keyword::RENAME => schema::rename_tables(parser),
        Keyword::ALTER => placement::alter(parser),
        Keyword::INSERT => dml::insert(parser),
        Keyword::UPDATE => dml::update(parser),
        Keyword::DELETE => dml::delete(parser),
        Keyword::TRUNCATE => dml::truncate(parser),
        Keyword::PARTITIONED => dml::partitioned(parser),
        Keyword::SAVEPOINT | Keyword::RELEASE => session::savepoint(parser),
        Keyword::BEGIN | Keyword::START => session::begin(parser),
        Keyword::COMMIT | Keyword::END | Keyword::ROLLBACK | Keyword::ABORT => session::end(parser),
        Keyword::SET => session::set(parser),
        Keyword::USE => database::choose(parser),
        Keyword::SHOW | Keyword::DESCRIBE | Keyword::DESC => session::show(parser),
        Keyword::GRANT | Keyword::REVOKE => role::grant(parser),
        _ if first.token.to_string().eq_ignore_ascii_case("MOVE") => placement::move_keys(parser),
        _ if first.token.to_string().eq_ignore_ascii_case("RESET") => session::reset(parser),
        _ if first.token.to_string().eq_ignore_ascii_case("RUN") => batch::run(parser),
        _ if first.token.to_string().eq_ignore_ascii_case("CANCEL") => batch::cancel(parser),
        // If the first word is not an SQL keyword, it is a typo. If it is a keyword, it may start a
        // statement that is not supported.
        keyword => {
            let text = format!("unknown statement `{}`", first.token);
            let error = match keyword {
                Keyword::NoKeyword => Error::syntax(text),
                // Cloud Spanner has this statement.
                Keyword::CALL => Error::unsupported(text),
                _ => Error::new(Code::NotAllowed, text),
            };
            let hint = suggestions::statement_like(&first.token.to_string());
            Err(error.at(position(first.span)).with_hint(hint))
        }
    }
}

fn query(parser: &mut Parser<'_>) -> Result<Box<Query>> {
    parser.parse_query().map_err(from_parser)
}

/// The error for an unsupported feature, positioned at the next token.
fn unsupported(parser: &Parser<'_>, what: &str) -> Error {
    Error::unsupported(format!("{what} is not supported")).at(position(parser.peek_token().span))
}

/// The error for an unsupported kind of schema object after `verb`, which is `CREATE`, `ALTER` or
/// `DROP`.
fn unsupported_kind(parser: &Parser<'_>, verb: &str) -> Error {
    let first = parser.peek_token().token;
    let both = format!("{first} {}", parser.peek_nth_token(1).token).to_uppercase();
    let kind = if both == GRAPH { both } else { first.to_string() };
    unsupported(parser, &format!("{verb} {kind}")).with_hint(suggestions::STATEMENTS)
}

/// The error for an unexpected token, with its position.
fn expected(parser: &Parser<'_>, description: &str) -> Error {
    let found = parser.peek_token();
    let found_text = match &found.token {
        Token::EOF => "the end of the statement".to_owned(),
        token if *token == assertion::MARK => format!("`{ASSERT_ROWS}`"),
        token => format!("`{token}`"),
    };
    Error::syntax(format!("expected {description}, found {found_text}")).at(position(found.span))
}

/// Returns the start of a span, or `None` at the end of the input.
pub fn position(span: Span) -> Option<Position> {
    let line = u32::try_from(span.start.line).ok().filter(|line| *line > 0)?;
    Some(Position { line, column: u32::try_from(span.start.column).ok()? })
}

/// The starts of the strings that are written as `"text"`, in a statement that has been parsed.
pub(crate) fn double_quoted(sql: &str) -> BTreeSet<Location> {
    let mut starts = BTreeSet::new();
    let scanned = lexer::scan(sql, |token, range| {
        let text = &sql[range];
        if text.starts_with('"') && !text.starts_with(r#"""""#) {
            starts.insert(token.span.start);
        }
    });
    debug_assert!(scanned.is_ok(), "the statement has been parsed");
    starts
}

/// Converts a `sqlparser` error, moving the position out of its message and into the `position`
/// field.
fn from_parser(error: ParserError) -> Error {
    let message = match error {
        ParserError::TokenizerError(message) | ParserError::ParserError(message) => message,
        ParserError::RecursionLimitExceeded => "the statement is nested too deeply".into(),
    };
    let (text, index) = match message.rfind(" at Line: ") {
        Some(at) => (&message[..at], &message[at + " at Line: ".len()..]),
        None => (&message[..], ""),
    };
    let position = index.split_once(", Column: ").and_then(|(line, column)| {
        Some(Position { line: line.parse().ok()?, column: column.parse().ok()? })
    });
    let text = text.replace("Expected: ", "expected ").replace("found: EOF", "found the end");
    let mut text = text.replace("Expected an ", "expected an ").replace("found: ", "found ");
    // Example: "No infix parser for token Word(Word { value: "DIV", quote_style: None, keyword: DIV
    // })"
    if text.starts_with("No infix parser") {
        let word = text.split('"').nth(1).unwrap_or("operator");
        text = format!("unexpected `{word}`");
    }
    Error::syntax(text).at(position.filter(|p| p.line > 0))
}
