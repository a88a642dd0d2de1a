//! Statements for the operator of a cluster: running queries, schedules of backups, and the history
//! of schemas.

pub use crate::syntax::operator::OperatorCommand;

use super::ddl::eat;
use super::expected;
use super::placement::{Setting, no_option, settings};
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use proto::schedule::Schedule;
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::ops::RangeInclusive;
use tables::{Error, Result};
use truetime::parse_nanoseconds;

const DAY_S: u64 = 86_400;
const OPTIONS: &str = "every, full_every, keep, key_file, with_users";

/// Parses such a statement, if one follows.
pub(super) fn statement(parser: &mut Parser<'_>) -> Result<Option<Ast>> {
    let word = |at| match parser.peek_nth_token(at).token {
        Token::Word(word) if word.quote_style.is_none() => word.value.to_uppercase(),
        _ => String::new(),
    };
    let words = [0, 1, 2].map(word);
    let (count, parse): (_, fn(&mut Parser<'_>) -> _) = match words.each_ref().map(String::as_str) {
        ["SHOW", "QUERIES", _] => (2, |_| Ok(OperatorCommand::ShowQueries)),
        ["CANCEL", "QUERY", _] => {
            (2, |parser| id(parser, "SHOW QUERIES").map(OperatorCommand::CancelQuery))
        }
        ["SHOW", "SESSIONS", _] => (2, |_| Ok(OperatorCommand::ShowSessions)),
        ["CANCEL", "SESSION", _] => {
            (2, |parser| id(parser, "SHOW SESSIONS").map(OperatorCommand::CancelSession))
        }
        ["CREATE", "BACKUP", "SCHEDULE"] => (3, create),
        ["DROP", "BACKUP", "SCHEDULE"] => (3, |parser| {
            let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
            Ok(OperatorCommand::DropSchedule(Name::parse(parser)?, if_exists))
        }),
        ["SHOW", "BACKUP", "SCHEDULES"] => (3, |_| Ok(OperatorCommand::ShowSchedules)),
        ["SHOW", "BACKUP", "PINS"] => (3, |_| Ok(OperatorCommand::ShowPins)),
        ["DROP", "BACKUP", "PIN"] => {
            (3, |parser| id(parser, "SHOW BACKUP PINS").map(OperatorCommand::DropPin))
        }
        ["SHOW", "SCHEMA", "HISTORY"] => (3, |_| Ok(OperatorCommand::ShowSchemaHistory)),
        _ => return Ok(None),
    };
    (0..count).for_each(|_| drop(parser.next_token()));
    parse(parser).map(|command| Some(Ast::Operator(command)))
}

fn id(parser: &mut Parser<'_>, list: &str) -> Result<u64> {
    if let Token::Number(id, _) | Token::SingleQuotedString(id) = parser.peek_token().token
        && let Ok(id) = id.parse()
    {
        parser.next_token();
        return Ok(id);
    }
    Err(expected(parser, &format!("an id from {list}")))
}

fn create(parser: &mut Parser<'_>) -> Result<OperatorCommand> {
    let name = Name::parse(parser)?.text.to_lowercase();
    if !eat(parser, "TO") {
        return Err(expected(parser, "TO"));
    }
    let Token::SingleQuotedString(target) = parser.peek_token().token else {
        return Err(expected(parser, "a folder or a URL in single quotes"));
    };
    parser.next_token();
    let (every_s, full_every_s, keep_s) = (60, DAY_S, 7 * DAY_S);
    let mut schedule =
        Schedule { name, target, every_s, full_every_s, keep_s, ..Schedule::default() };
    let given = if parser.peek_keyword(Keyword::OPTIONS) { settings(parser)? } else { Vec::new() };
    for setting in given {
        match setting.name.text.to_lowercase().as_str() {
            "every" => schedule.every_s = seconds(&setting, 1..=DAY_S / 2)?,
            "full_every" => schedule.full_every_s = seconds(&setting, 1..=366 * DAY_S)?,
            "keep" => schedule.keep_s = seconds(&setting, 1..=36_600 * DAY_S)?,
            "key_file" => schedule.key_file = setting.value,
            "with_users" => {
                let value = setting.value.and_then(|text| text.to_lowercase().parse().ok());
                let invalid =
                    || Error::syntax("with_users takes true or false").at(setting.position);
                schedule.with_users = value.ok_or_else(invalid)?;
            }
            _ => return Err(no_option(&setting.name, OPTIONS)),
        }
    }
    Ok(OperatorCommand::CreateSchedule(Box::new(schedule)))
}

fn seconds(setting: &Setting, allowed: RangeInclusive<u64>) -> Result<u64> {
    let nanos = setting.value.as_deref().and_then(|text| parse_nanoseconds(text, None));
    let seconds = nanos.and_then(|nanos| u64::try_from(nanos / 1_000_000_000).ok());
    seconds.filter(|seconds| allowed.contains(seconds)).ok_or_else(|| {
        let longest =
            super::placement::retention_text(std::time::Duration::from_secs(*allowed.end()));
        Error::syntax(format!("{} takes a duration from 1s to {longest}", setting.name.text))
            .at(setting.position)
            .with_hint("write a number and a unit (d, h, m or s): '5m'")
    })
}
