//! Statements about users.
//!
//! ```text
//! CREATE USER ada PASSWORD '…' ADMIN          GRANT OWNER ON DATABASE shop TO USER ada
//! CREATE TOKEN ci FOR USER ada                GRANT ROLE clerk TO USER ada
//! ```
//! Names here have no position. Clients print the line of an error's position, and that line may
//! contain a password (U8).

pub use crate::syntax::user::{Rank, Right, UserCommand, UserOptions};

use super::ddl::eat;
use super::expected;
use crate::syntax::Ast;
use crate::syntax::split::{Part, PartKind, parts};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;
use tables::{Error, timestamp_from_text};
use truetime::Timestamp;

/// Whether a text may contain a password. It may have several statements, and mistakes.
pub fn holds_secret(sql: &str) -> bool {
    let mut parts = parts(sql);
    parts.retain(|part| part.kind != PartKind::Comment);
    let is = |part: &Part, word: &str| sql[part.range.clone()].eq_ignore_ascii_case(word);
    let is_secret = |part: &Part| part.kind == PartKind::String || is(part, "PASSWORD");
    parts.windows(2).enumerate().any(|(index, pair)| {
        let defines = (is(&pair[0], "CREATE") || is(&pair[0], "ALTER"))
            && (is(&pair[1], "USER") || is(&pair[1], "ROLE"));
        is(&pair[0], "PASSWORD") && pair[1].kind == PartKind::String
            || defines && parts[index..].iter().take_while(|part| !is(part, ";")).any(is_secret)
    })
}

/// The error for a text that [`holds_secret`] and is no statement. It quotes nothing.
pub(super) fn malformed() -> Error {
    Error::syntax("invalid statement; it is not shown, because it may contain a password").with_hint(
        "write CREATE USER or ALTER USER, a name, and then PASSWORD '…', ADMIN, MONITOR or MEMBER",
    )
}

/// Parses a statement about users, except `GRANT` and `REVOKE`. Returns `None` for others.
pub(super) fn statement(parser: &mut Parser<'_>) -> Result<Option<Ast>> {
    let word = |index| match &parser.peek_nth_token_ref(index).token {
        Token::Word(word) if word.quote_style.is_none() => word.value.to_uppercase(),
        _ => String::new(),
    };
    let parse: fn(&mut Parser<'_>) -> Result<UserCommand> = match (&word(0)[..], &word(1)[..]) {
        ("CREATE", "USER") => |parser| {
            let if_not_exists =
                parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
            Ok(UserCommand::Create {
                user: name(parser)?,
                if_not_exists,
                options: options(parser)?,
            })
        },
        ("ALTER", "USER") => |parser| match (name(parser)?, options(parser)?) {
            (_, UserOptions { password: None, rank: None }) => {
                Err(expected(parser, "PASSWORD, ADMIN, MONITOR or MEMBER"))
            }
            (user, options) => Ok(UserCommand::Alter { user, options }),
        },
        ("DROP", "USER") => |parser| {
            let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
            Ok(UserCommand::Drop { user: name(parser)?, if_exists })
        },
        ("CREATE", "TOKEN") => |parser| {
            let (token, user) = (name(parser)?, user_after(parser, "FOR")?);
            Ok(UserCommand::CreateToken { user, token, until: valid_until(parser)? })
        },
        ("DROP", "TOKEN") => |parser| {
            Ok(UserCommand::DropToken { token: name(parser)?, user: user_after(parser, "FOR")? })
        },
        ("SHOW", "USERS") => |_| Ok(UserCommand::Show),
        ("SHOW", "USER") => |parser| {
            let is_history = eat(parser, "HISTORY");
            is_history
                .then_some(UserCommand::ShowHistory)
                .ok_or_else(|| expected(parser, "HISTORY"))
        },
        _ => return Ok(None),
    };
    parser.next_token();
    parser.next_token();
    parse(parser).map(|command| Some(Ast::User(command)))
}

/// Parses `{READER | OWNER} ON DATABASE a, b`. Returns `None` for other rights.
pub(super) fn databases(parser: &mut Parser<'_>) -> Result<Option<Right>> {
    let is_owner = eat(parser, "OWNER");
    if !is_owner && !eat(parser, "READER") {
        return Ok(None);
    }
    if !parser.parse_keywords(&[Keyword::ON, Keyword::DATABASE]) {
        return Err(expected(parser, "ON DATABASE and a database"));
    }
    let mut names = vec![super::database::name(parser)?.text];
    while parser.consume_token(&Token::Comma) {
        names.push(super::database::name(parser)?.text);
    }
    Ok(Some(Right::Databases { is_owner, names }))
}

/// Parses the end of `GRANT` or `REVOKE`: `TO USER ada` or `FROM USER ada`.
pub(super) fn grant(parser: &mut Parser<'_>, right: Right, is_revoked: bool) -> Result<Ast> {
    let user = user_after(parser, if is_revoked { "FROM" } else { "TO" })?;
    Ok(Ast::User(UserCommand::Grant { user, right, is_revoked }))
}

fn user_after(parser: &mut Parser<'_>, preposition: &str) -> Result<String> {
    if !eat(parser, preposition) || !eat(parser, "USER") {
        return Err(expected(parser, &format!("{preposition} USER and a user")));
    }
    name(parser)
}

fn name(parser: &mut Parser<'_>) -> Result<String> {
    let Token::Word(word) = parser.peek_token().token else {
        return Err(expected(parser, "a name"));
    };
    parser.next_token();
    Ok(word.value.to_lowercase())
}

fn options(parser: &mut Parser<'_>) -> Result<UserOptions> {
    const RANKS: [(&str, Rank); 3] =
        [("ADMIN", Rank::Admin), ("MONITOR", Rank::Monitor), ("MEMBER", Rank::Member)];
    let mut options = UserOptions::default();
    let _ = parser.parse_keyword(Keyword::WITH);
    loop {
        if options.password.is_none() && eat(parser, "PASSWORD") {
            let is_null = parser.parse_keyword(Keyword::NULL);
            options.password = Some(if is_null { None } else { Some(text(parser)?) });
        } else if options.rank.is_none()
            && let Some((_, rank)) = RANKS.into_iter().find(|(word, _)| eat(parser, word))
        {
            options.rank = Some(rank);
        } else {
            return Ok(options);
        }
    }
}

fn valid_until(parser: &mut Parser<'_>) -> Result<Option<Timestamp>> {
    if !eat(parser, "VALID") {
        return Ok(None);
    }
    if !eat(parser, "UNTIL") {
        return Err(expected(parser, "UNTIL and a timestamp"));
    }
    let text = text(parser)?;
    let invalid = || Error::syntax(format!("cannot read '{text}' as a timestamp"));
    timestamp_from_text(&text).map(Some).ok_or_else(invalid)
}

fn text(parser: &mut Parser<'_>) -> Result<String> {
    match parser.peek_token().token {
        Token::SingleQuotedString(text) | Token::DoubleQuotedString(text) => {
            parser.next_token();
            Ok(text)
        }
        _ => Err(expected(parser, "a string")),
    }
}
