//! Parses statements about transactions, staleness and variables.

use crate::syntax::session::Level;
pub use crate::syntax::session::{Characteristics, TransactionKind, Variable};

use super::ddl::eat;
use super::{batch, expected, from_parser, position, timeout, unsupported};
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use crate::syntax::{
    BatchCommand, DatabaseCommand, PlacementCommand, SchemaCommand, SessionCommand, Show,
};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::time::Duration;
use tables::Error;
use tables::Result;
use tables::timestamp_from_text;
use truetime::parse_nanoseconds;
use txn::client::{SessionToken, TimestampBound};

pub(super) fn begin(parser: &mut Parser<'_>) -> Result<Ast> {
    let start = parser.parse_keyword(Keyword::START);
    if !start {
        parser.next_token();
    } else if eat(parser, "BATCH") {
        return batch::start(parser);
    }
    if !parser.parse_keyword(Keyword::TRANSACTION) && start {
        return Err(expected(parser, "TRANSACTION or BATCH"));
    }
    Ok(Ast::Session(SessionCommand::Begin(characteristics(parser))))
}

/// Parses `SAVEPOINT name` or `RELEASE [SAVEPOINT] name`.
pub(super) fn savepoint(parser: &mut Parser<'_>) -> Result<Ast> {
    let is_release = parser.parse_keyword(Keyword::RELEASE);
    let _ = parser.parse_keyword(Keyword::SAVEPOINT);
    let command = if is_release { SessionCommand::Release } else { SessionCommand::Savepoint };
    Ok(Ast::Session(command(Name::parse(parser)?)))
}

/// Parses an isolation level and an access mode, in any order.
fn characteristics(parser: &mut Parser<'_>) -> Characteristics {
    let mut found = Characteristics::default();
    loop {
        if found.kind.is_none()
            && let Some(kind) = kind(parser)
        {
            found.kind = Some(kind);
        } else if found.level.is_none()
            && let Some(level) = level(parser)
        {
            found.level = Some(level);
        } else {
            return found;
        }
        if found.kind.is_none() || found.level.is_none() {
            let _ = parser.consume_token(&Token::Comma);
        }
    }
}

fn level(parser: &mut Parser<'_>) -> Option<Level> {
    use Keyword::{ISOLATION, LEVEL, READ, REPEATABLE, SERIALIZABLE};
    if parser.parse_keywords(&[ISOLATION, LEVEL, REPEATABLE, READ]) {
        return Some(Level::RepeatableRead);
    }
    parser.parse_keywords(&[ISOLATION, LEVEL, SERIALIZABLE]).then_some(Level::Serializable)
}

fn kind(parser: &mut Parser<'_>) -> Option<TransactionKind> {
    if parser.parse_keywords(&[Keyword::READ, Keyword::ONLY]) || eat(parser, "RO") {
        Some(TransactionKind::ReadOnly)
    } else if parser.parse_keywords(&[Keyword::READ, Keyword::WRITE]) || eat(parser, "RW") {
        Some(TransactionKind::ReadWrite)
    } else {
        None
    }
}

pub(super) fn end(parser: &mut Parser<'_>) -> Result<Ast> {
    let commit = parser.parse_one_of_keywords(&[Keyword::COMMIT, Keyword::END]).is_some();
    if !commit {
        let is_abort = parser.parse_keyword(Keyword::ABORT);
        if is_abort && eat(parser, "BATCH") {
            return Ok(Ast::Batch(BatchCommand::Abort));
        }
        if !is_abort {
            parser.next_token();
        }
    }
    let _ = parser.parse_one_of_keywords(&[Keyword::TRANSACTION, Keyword::WORK]);
    if !commit && parser.parse_keyword(Keyword::TO) {
        let _ = parser.parse_keyword(Keyword::SAVEPOINT);
        return Ok(Ast::Session(SessionCommand::RollbackTo(Name::parse(parser)?)));
    }
    Ok(if commit {
        Ast::Session(SessionCommand::Commit)
    } else {
        Ast::Session(SessionCommand::Rollback)
    })
}

pub(super) fn set(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    if parser.parse_keyword(Keyword::TRANSACTION) {
        let found = characteristics(parser);
        if found == Characteristics::default() {
            return Err(expected(parser, "READ ONLY or READ WRITE"));
        }
        return Ok(Ast::Session(SessionCommand::SetTransaction(found)));
    }
    if eat(parser, "ROLE") {
        return Ok(Ast::Session(SessionCommand::SetRole(Some(Name::parse(parser)?))));
    }
    let variable = word(parser);
    if variable.as_deref() == Some(timeout::NAME) {
        parser.next_token();
        return Ok(Ast::Session(SessionCommand::SetTimeout(timeout::value(parser)?)));
    }
    if variable.as_deref() != Some("READ_ONLY_STALENESS") {
        let hint = "SET accepts TRANSACTION, READ_ONLY_STALENESS, STATEMENT_TIMEOUT and ROLE";
        return Err(expected(parser, "READ_ONLY_STALENESS").with_hint(hint));
    }
    parser.next_token();
    if !parser.consume_token(&Token::Eq) && !parser.parse_keyword(Keyword::TO) {
        return Err(expected(parser, "`=` and a string"));
    }
    let location = position(parser.peek_token().span);
    let text = parser.parse_literal_string().map_err(from_parser)?;
    Ok(Ast::Session(SessionCommand::SetStaleness(
        staleness(&text).map_err(|error| error.at(location))?,
    )))
}

pub(super) fn reset(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    let command = match word(parser).as_deref() {
        Some("ROLE") => SessionCommand::SetRole(None),
        Some("READ_ONLY_STALENESS") => SessionCommand::SetStaleness(TimestampBound::Strong),
        Some(timeout::NAME) => SessionCommand::SetTimeout(None),
        Some("ALL") => SessionCommand::ResetAll,
        _ => return Err(expected(parser, "ALL, READ_ONLY_STALENESS, STATEMENT_TIMEOUT or ROLE")),
    };
    parser.next_token();
    Ok(Ast::Session(command))
}

/// The error for a `STATEMENT_TIMEOUT` statement outside a session.
pub fn needs_session() -> Error {
    Error::unsupported("STATEMENT_TIMEOUT is a variable of sessions, and is not supported here")
        .with_hint("set a deadline for the call or the transaction")
}

/// Returns the next word in upper case, without consuming it.
fn word(parser: &Parser<'_>) -> Option<String> {
    match parser.peek_token().token {
        Token::Word(word) => Some(word.value.to_uppercase()),
        _ => None,
    }
}

pub(super) fn show(parser: &mut Parser<'_>) -> Result<Ast> {
    if !parser.parse_keyword(Keyword::SHOW) {
        parser.next_token();
        let _ = parser.parse_keyword(Keyword::TABLE);
        let next = parser.peek_token();
        if let Token::SingleQuotedString(text) | Token::DoubleQuotedString(text) = next.token {
            parser.next_token();
            return Ok(Ast::Show(Show::Columns(Name { text, position: position(next.span) })));
        }
        return Ok(Ast::Show(Show::Columns(Name::parse(parser)?)));
    }
    if parser.parse_keyword(Keyword::TABLES) {
        return Ok(Ast::Show(Show::Tables));
    }
    if parser.parse_keywords(&[Keyword::CREATE, Keyword::TABLE]) {
        return Ok(Ast::Show(Show::CreateTable(Name::parse(parser)?)));
    }
    if parser.parse_keywords(&[Keyword::COLUMNS, Keyword::FROM]) {
        return Ok(Ast::Show(Show::Columns(Name::parse(parser)?)));
    }
    if eat(parser, "INDEXES") || eat(parser, "INDEX") || eat(parser, "KEYS") {
        let from = parser.parse_keyword(Keyword::FROM).then(|| Name::parse(parser)).transpose()?;
        return Ok(Ast::Show(Show::Indexes(from)));
    }
    if eat(parser, "DATABASES") {
        return Ok(Ast::Database(DatabaseCommand::Show));
    }
    if eat(parser, "JOBS") {
        return Ok(Ast::Schema(SchemaCommand::ShowJobs));
    }
    if eat(parser, "PLACEMENTS") {
        return Ok(Ast::Placement(PlacementCommand::ShowPlacements));
    }
    if eat(parser, "RANGES") {
        let from = parser.parse_keyword(Keyword::FROM).then(|| Name::parse(parser)).transpose()?;
        return Ok(Ast::Placement(PlacementCommand::ShowRanges(from)));
    }
    if eat(parser, "TIMEZONE") || super::ddl::eat_all(parser, "TIME ZONE") {
        return Ok(Ast::Session(SessionCommand::ShowTimeZone));
    }
    if word(parser).as_deref() == Some("VARIABLE") {
        parser.next_token();
    }
    let variable = match word(parser).as_deref() {
        Some("COMMIT_TIMESTAMP") => Variable::CommitTimestamp,
        Some("READ_TIMESTAMP") => Variable::ReadTimestamp,
        Some("READ_ONLY_STALENESS") => Variable::ReadOnlyStaleness,
        Some("SESSION_TOKEN") => Variable::SessionToken,
        Some("VERSION_RETENTION_PERIOD") => Variable::VersionRetentionPeriod,
        Some(timeout::NAME) => {
            parser.next_token();
            return Ok(Ast::Session(SessionCommand::ShowTimeout));
        }
        Some(other) => {
            return Err(unsupported(parser, &format!("SHOW {other}")).with_hint(
                "variables are COMMIT_TIMESTAMP, READ_TIMESTAMP, READ_ONLY_STALENESS, SESSION_TOKEN, \
                 STATEMENT_TIMEOUT and VERSION_RETENTION_PERIOD; SHOW TABLES and SHOW CREATE TABLE print the \
                 schema; SHOW RANGES and SHOW PLACEMENTS print where rows are stored",
            ));
        }
        None => return Err(expected(parser, "a variable or TABLES")),
    };
    parser.next_token();
    Ok(Ast::Session(SessionCommand::ShowVariable(variable)))
}

/// Parses a staleness bound in the Spanner drivers' syntax: `STRONG`, `EXACT_STALENESS 10s`,
/// `MAX_STALENESS 15s`, `READ_TIMESTAMP 2014-10-02T15:01:23.045123456Z`, `MIN_READ_TIMESTAMP …`.
/// Meridian adds `SESSION`, which makes reads see at least what this session has seen. Given
/// another session's token, as in `SESSION s1-…`, reads also see at least what that session has
/// seen.
///
/// # Errors
/// `Syntax`. If the first word is unknown, the hint lists the valid forms.
pub fn staleness(text: &str) -> Result<TimestampBound, Error> {
    let (mode, rest) = text.trim().split_once(char::is_whitespace).unwrap_or((text.trim(), ""));
    let rest = rest.trim();
    let timestamp = || {
        timestamp_from_text(rest)
            .ok_or_else(|| Error::syntax(format!("cannot read '{rest}' as a timestamp")))
    };
    match &mode.to_uppercase()[..] {
        "STRONG" if rest.is_empty() => Ok(TimestampBound::Strong),
        "EXACT_STALENESS" => Ok(TimestampBound::ExactStaleness(duration(rest)?)),
        "MAX_STALENESS" => Ok(TimestampBound::MaxStaleness(duration(rest)?)),
        "READ_TIMESTAMP" => Ok(TimestampBound::ReadTimestamp(timestamp()?)),
        "MIN_READ_TIMESTAMP" => Ok(TimestampBound::MinReadTimestamp(timestamp()?)),
        "SESSION" if rest.is_empty() => Ok(TimestampBound::Session(SessionToken::default())),
        "SESSION" => match rest.parse() {
            Ok(token) => Ok(TimestampBound::Session(token)),
            Err(_) => Err(Error::syntax(format!("invalid session token '{rest}'"))
                .with_hint("SHOW VARIABLE SESSION_TOKEN prints the token of a session")),
        },
        _ => Err(Error::syntax(format!("invalid staleness '{text}'")).with_hint(
            "write 'STRONG', 'EXACT_STALENESS 10s', 'MAX_STALENESS 15s', \
             'READ_TIMESTAMP 2014-10-02T15:01:23.045Z', 'MIN_READ_TIMESTAMP …', 'SESSION' or \
             'SESSION s1-…'",
        )),
    }
}

/// Parses a duration with a unit, such as `10s` or `1.5ms`.
pub(super) fn duration(text: &str) -> Result<Duration> {
    let nanos = parse_nanoseconds(text, None).and_then(|nanos| u64::try_from(nanos).ok());
    nanos.map(Duration::from_nanos).ok_or_else(|| {
        Error::syntax(format!("cannot read '{text}' as a duration"))
            .with_hint("write a number and a unit (h, m, s, ms, us or ns): 10s")
    })
}

/// Formats a staleness bound so that [`staleness`] can parse it.
/// `SHOW VARIABLE READ_ONLY_STALENESS` displays the same string.
pub fn staleness_text(bound: TimestampBound) -> String {
    let at = tables::timestamp_text;
    match bound {
        TimestampBound::Strong => "STRONG".into(),
        TimestampBound::ExactStaleness(age) => format!("EXACT_STALENESS {}", duration_text(age)),
        TimestampBound::MaxStaleness(age) => format!("MAX_STALENESS {}", duration_text(age)),
        TimestampBound::ReadTimestamp(time) => format!("READ_TIMESTAMP {}", at(time)),
        TimestampBound::MinReadTimestamp(time) => format!("MIN_READ_TIMESTAMP {}", at(time)),
        TimestampBound::Session(token) if token == SessionToken::default() => "SESSION".into(),
        TimestampBound::Session(token) => format!("SESSION {token}"),
    }
}

/// Formats a duration so that it can be parsed again.
pub fn duration_text(duration: Duration) -> String {
    let nanos = duration.as_nanos();
    let units = [(1_000_000_000, "s"), (1_000_000, "ms"), (1_000, "us"), (1, "ns")];
    let fits = units.into_iter().find(|(size, _)| nanos.is_multiple_of(*size));
    fits.map_or_else(String::new, |(size, unit)| format!("{}{unit}", nanos / size))
}
