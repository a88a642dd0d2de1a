//! `SET STATEMENT_TIMEOUT`.

use super::session::duration;
use super::{expected, position};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::time::Duration;
use tables::Error;
use tables::Result;

/// The variable name.
pub const NAME: &str = "STATEMENT_TIMEOUT";

/// Parses `= '5s'` or `= NULL`.
pub(super) fn value(parser: &mut Parser<'_>) -> Result<Option<Duration>> {
    if !parser.consume_token(&Token::Eq) && !parser.parse_keyword(Keyword::TO) {
        return Err(expected(parser, "`=` and a duration"));
    }
    if parser.parse_keyword(Keyword::NULL) {
        return Ok(None);
    }
    let token = parser.peek_token();
    let Token::SingleQuotedString(text) = &token.token else {
        return Err(expected(parser, "a duration such as '5s', or NULL"));
    };
    parser.next_token();
    let location = position(token.span);
    let timeout = duration(text).map_err(|error| error.at(location))?;
    if timeout.is_zero() {
        let error = Error::syntax("STATEMENT_TIMEOUT must be longer than zero");
        return Err(error.at(location).with_hint("NULL removes the limit"));
    }
    Ok(Some(timeout))
}
