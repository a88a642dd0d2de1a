//! `START BATCH DDL`, `RUN BATCH`, `ABORT BATCH`, `CANCEL JOB`.

use super::ddl::eat;
use super::{expected, position};
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use crate::syntax::{BatchCommand, SchemaCommand};
use sqlparser::parser::Parser;
use tables::Error;
use tables::Result;

/// Parses what follows `START BATCH`.
pub(super) fn start(parser: &mut Parser<'_>) -> Result<Ast> {
    let location = position(parser.peek_token().span);
    if eat(parser, "DML") {
        return Err(Error::unsupported("START BATCH DML is not supported")
            .at(location)
            .with_hint("run the statements in a transaction, between BEGIN and COMMIT"));
    }
    if !eat(parser, "DDL") {
        return Err(expected(parser, "DDL"));
    }
    Ok(Ast::Batch(BatchCommand::Start))
}

/// Parses `RUN BATCH`.
pub(super) fn run(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    if !eat(parser, "BATCH") {
        return Err(expected(parser, "BATCH"));
    }
    Ok(Ast::Batch(BatchCommand::Run))
}

/// Parses `CANCEL JOB fill_7`.
pub(super) fn cancel(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    if !eat(parser, "JOB") {
        return Err(expected(parser, "JOB or QUERY"));
    }
    Ok(Ast::Schema(SchemaCommand::CancelJob(Name::parse(parser)?)))
}
