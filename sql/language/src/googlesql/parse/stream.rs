//! Change streams: their statements, and the query that reads one.

use super::ddl::{eat_all, names};
use super::expression::name_of;
use super::placement::settings;
use super::{expected, options, parse};
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, Query, SelectItem, SetExpr, TableFactor};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;
use tables::catalog::stream_of_function;
use tables::change::{Change, NewOptions, Watched};
use tables::postgres::STREAM_FUNCTION;
use tables::{Code, Error};

/// The parameters of a stream's function. Only the last is optional.
const PARAMETERS: [&str; 5] = [
    "start_timestamp",
    "end_timestamp",
    "partition_token",
    "heartbeat_milliseconds",
    "read_options",
];
const ARGUMENTS: &str = "SELECT CAST(NULL AS TIMESTAMP), CAST(NULL AS TIMESTAMP), CAST(NULL AS STRING), CAST(NULL AS INT64)";
const POSTGRES_ARGUMENTS: &str =
    "SELECT NULL::timestamptz, NULL::timestamptz, NULL::text, NULL::bigint";

/// Parses what follows `CREATE CHANGE STREAM`.
pub(super) fn create(parser: &mut Parser<'_>) -> Result<Ast> {
    let if_not_exists = eat_all(parser, "IF NOT EXISTS");
    let name = Name::parse(parser)?.text;
    let watched = if parser.parse_keyword(Keyword::FOR) {
        watched(parser)?
    } else {
        Watched::Tables(Vec::new())
    };
    let options =
        if parser.peek_keyword(Keyword::OPTIONS) { all_options(parser)? } else { Vec::new() };
    Ok(Change::CreateStream { name, if_not_exists, watched, options }.into())
}

/// Parses what follows `ALTER CHANGE STREAM`.
pub(super) fn alter(parser: &mut Parser<'_>) -> Result<Ast> {
    let name = Name::parse(parser)?.text;
    let (watched, options) = if eat_all(parser, "SET FOR") {
        (Some(watched(parser)?), Vec::new())
    } else if eat_all(parser, "DROP FOR ALL") {
        (Some(Watched::Tables(Vec::new())), Vec::new())
    } else if parser.parse_keyword(Keyword::SET) {
        (None, all_options(parser)?)
    } else {
        return Err(expected(parser, "SET FOR, DROP FOR ALL or SET OPTIONS"));
    };
    Ok(Change::AlterStream { name, watched, options }.into())
}

fn all_options(parser: &mut Parser<'_>) -> Result<NewOptions> {
    Ok(settings(parser)?.into_iter().map(options::named).collect())
}

fn watched(parser: &mut Parser<'_>) -> Result<Watched> {
    if parser.parse_keyword(Keyword::ALL) {
        return Ok(Watched::All);
    }
    let mut tables = Vec::new();
    loop {
        let table = Name::parse(parser)?.text;
        let has_columns = parser.peek_token().token == Token::LParen;
        tables.push((table, has_columns.then(|| names(parser)).transpose()?));
        if !parser.consume_token(&Token::Comma) {
            return Ok(Watched::Tables(tables));
        }
    }
}

/// If a query calls the function of a change stream, returns the stream's name, and a query for the
/// start, the end, the partition token and the heartbeat.
///
/// # Errors
/// The query does more than that call, or the arguments are wrong.
pub fn call(query: &Query) -> Result<Option<(String, Ast)>> {
    let from = query.body.as_select().and_then(|select| select.from.first());
    let Some(factor) = from.map(|from| &from.relation) else { return Ok(None) };
    let (name, given, stream) = match factor {
        TableFactor::Table { name, args: Some(given), .. } => {
            (name, &given.args, stream_of_function(&name_of(name)))
        }
        TableFactor::Function { name, args, .. } => {
            let function = name_of(name);
            let stream =
                function.strip_prefix("spanner.").and_then(|own| own.strip_prefix(STREAM_FUNCTION));
            (name, args, stream.map(str::to_owned))
        }
        _ => return Ok(None),
    };
    let Some(stream) = stream else { return Ok(None) };
    let is_postgres = matches!(factor, TableFactor::Function { .. });
    let is_whole = |items: &str| {
        query.to_string().eq_ignore_ascii_case(&format!("SELECT {items} FROM {factor}"))
    };
    let items = if is_postgres { "*" } else { "ChangeRecord" };
    if !is_whole(items) && !is_whole("*") {
        let message = format!("a change stream can only be read by SELECT {items} FROM {name}(…)");
        return Err(Error::unsupported(message));
    }
    let mut arguments = if is_postgres {
        crate::postgres::parse::parse(POSTGRES_ARGUMENTS)?.0
    } else {
        parse(ARGUMENTS)?
    };
    if let Ast::Query(query) = &mut arguments
        && let SetExpr::Select(select) = &mut *query.body
    {
        for (position, item) in select.projection.iter_mut().enumerate() {
            if let SelectItem::UnnamedExpr(Expr::Cast { expr, .. }) = item {
                **expr = argument(given, position)?.clone();
            }
        }
    }
    Ok(Some((stream, arguments)))
}

fn argument(given: &[FunctionArg], position: usize) -> Result<&Expr> {
    let wrong = || {
        Error::new(
            Code::Type,
            format!("the arguments of a change stream's function are {}", PARAMETERS.join(", ")),
        )
    };
    let mut found = None;
    for (index, argument) in given.iter().enumerate() {
        let (own, value) = match argument {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => (Some(index), value),
            FunctionArg::Named { name, arg: FunctionArgExpr::Expr(value), .. } => {
                (PARAMETERS.iter().position(|own| own.eq_ignore_ascii_case(&name.value)), value)
            }
            _ => return Err(wrong()),
        };
        if own.is_none_or(|own| own >= PARAMETERS.len())
            || (own == Some(position) && found.replace(value).is_some())
        {
            return Err(wrong());
        }
    }
    found.ok_or_else(wrong)
}
