//! `CREATE` and `DROP` for `VIEW`, `SEQUENCE` and `SCHEMA`, and `ALTER SEQUENCE`.

use super::ddl::{cascades, eat, eat_all, names};
use super::expression::{StoredQuery, stored};
use super::placement::{Setting, settings};
use super::spelling::is;
use super::{expected, paths, query};
use crate::syntax::Ast;
use crate::syntax::SchemaCommand;
use crate::syntax::dml::Name;
use tables::change::Change;

use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;
use tables::catalog::Sequence;
use tables::change::{Clauses, CreateObject, NewObject, Skip};
use tables::{Code, Error};

/// Parses what follows `CREATE`. Returns `None` for other statements.
pub(super) fn create(parser: &mut Parser<'_>) -> Result<Option<Ast>> {
    let or_replace = parser.parse_keywords(&[Keyword::OR, Keyword::REPLACE]);
    if eat(parser, "FUNCTION") {
        return super::function::create(parser, or_replace).map(Some);
    }
    if eat_all(parser, "PROPERTY GRAPH") {
        return super::graph::declaration::create(parser, or_replace).map(Some);
    }
    let what = if eat(parser, "VIEW") {
        "VIEW"
    } else if eat(parser, "SCHEMA") {
        "SCHEMA"
    } else if or_replace {
        return Err(expected(parser, "TABLE, VIEW, SCHEMA, FUNCTION or PROPERTY GRAPH"));
    } else if eat(parser, "SEQUENCE") {
        "SEQUENCE"
    } else {
        return Ok(None);
    };
    let if_not_exists = parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
    let name = Name::parse(parser)?.text;
    named(parser, what, name, if_not_exists, or_replace).map(Some)
}

/// Parses what follows the name of a new view, sequence or schema.
pub(super) fn named(
    parser: &mut Parser<'_>,
    what: &str,
    name: String,
    if_not_exists: bool,
    or_replace: bool,
) -> Result<Ast> {
    let mut extra = Clauses::default();
    let kind = match what {
        "VIEW" => view(parser, &mut extra)?,
        "SEQUENCE" => {
            let (options, ascends) = sequence(parser, &mut extra)?;
            extra.ascends = ascends;
            NewObject::Sequence(options)
        }
        _ => NewObject::Schema,
    };
    let object = CreateObject { name, if_not_exists, or_replace, kind, clauses: extra };
    Ok(Change::CreateObject(object).into())
}

fn view(parser: &mut Parser<'_>, extra: &mut Clauses) -> Result<NewObject> {
    let has_columns = parser.peek_token().token == Token::LParen;
    let columns = has_columns.then(|| names(parser)).transpose()?;
    let mut is_definer = false;
    if eat(parser, "SQL") {
        if !eat(parser, "SECURITY") {
            return Err(expected(parser, "SECURITY"));
        }
        is_definer = eat(parser, "DEFINER");
        if !is_definer && !eat(parser, "INVOKER") {
            return Err(expected(parser, "INVOKER or DEFINER"));
        }
    }
    if !parser.parse_keyword(Keyword::AS) {
        return Err(expected(parser, "AS and a query"));
    }
    let mut query = query(parser)?;
    crate::syntax::pending::refuse_in(&query)?;
    crate::syntax::chains::shorten(&mut *query)?;
    paths::resolve(&mut *query);
    let StoredQuery { mut text, tables, names } = stored(*query)?;
    if let Some(columns) = columns {
        extra.note_extension("a list of columns after a view", "name each column with AS");
        let quoted = |name: &String| format!("`{}`", name.replace('\\', r"\\").replace('`', r"\`"));
        let columns = Vec::from_iter(columns.iter().map(quoted)).join(", ");
        text = format!("SELECT * FROM ({text}) AS renamed ({columns})");
    }
    Ok(NewObject::View { query: text, is_definer, tables, names })
}

/// Parses the options of a new sequence, and returns whether it ascends. The forms are
/// `BIT_REVERSED_POSITIVE SKIP RANGE 1, 9 START COUNTER WITH 5`, `OPTIONS (…)` and `START WITH 5`.
pub(super) fn sequence(parser: &mut Parser<'_>, extra: &mut Clauses) -> Result<(Sequence, bool)> {
    let first = first_number(parser)?;
    let Changed { start, skip } = if first.is_some() {
        extra.note_extension("an ascending sequence", "write BIT_REVERSED_POSITIVE");
        Changed { start: first, skip: eat(parser, "SKIP").then(|| range(parser)).transpose()? }
    } else {
        clauses(parser)?
    };
    let skip = skip.map_or(Ok(None), |skip| skip.apply(None))?;
    Ok((Sequence { start: start.unwrap_or(1), skip, ..Sequence::default() }, first.is_some()))
}

/// Parses `START [WITH] 5` and `INCREMENT [BY] 1`. Returns `None` if neither follows.
fn first_number(parser: &mut Parser<'_>) -> Result<Option<u64>> {
    let mut first = None;
    loop {
        if !is(&parser.peek_nth_token(1).token, "COUNTER") && eat(parser, "START") {
            eat(parser, "WITH");
            first = Some(number(parser)?.unsigned_abs());
            if first == Some(0) {
                return Err(Error::unsupported("a sequence cannot start below 1"));
            }
        } else if eat(parser, "INCREMENT") {
            eat(parser, "BY");
            if number(parser)? != 1 {
                return Err(Error::unsupported("the INCREMENT of a sequence must be 1"));
            }
            first = first.or(Some(1));
        } else {
            return Ok(first);
        }
    }
}

/// Parses the clauses of `CREATE SEQUENCE` and `ALTER SEQUENCE`, in any order.
pub(super) fn clauses(parser: &mut Parser<'_>) -> Result<Changed> {
    let mut found = Changed { start: None, skip: None };
    loop {
        if eat(parser, "SKIP") {
            found.skip = Some(range(parser)?);
        } else if eat(parser, "NO") {
            if !eat(parser, "SKIP") || !eat(parser, "RANGE") {
                return Err(expected(parser, "SKIP RANGE"));
            }
            found.skip = Some(Skip::Nothing);
        } else if eat(parser, "START") || eat(parser, "RESTART") {
            if !eat(parser, "COUNTER") || !eat(parser, "WITH") {
                return Err(expected(parser, "COUNTER WITH and a number"));
            }
            found.start = Some(u64::try_from(number(parser)?).unwrap_or(1));
        } else if !eat(parser, "BIT_REVERSED_POSITIVE") {
            break;
        }
    }
    if matches!(parser.peek_token().token, Token::Word(word) if word.keyword == Keyword::OPTIONS) {
        let changed = options(parser)?;
        found.start = changed.start.or(found.start);
        found.skip = changed.skip.or(found.skip);
    }
    Ok(found)
}

/// Parses `RANGE first, last`.
fn range(parser: &mut Parser<'_>) -> Result<Skip> {
    if !eat(parser, "RANGE") {
        return Err(expected(parser, "RANGE"));
    }
    let first = number(parser)?;
    if !parser.consume_token(&Token::Comma) {
        return Err(expected(parser, "`,` and the end of the range"));
    }
    let last = number(parser)?;
    if first > last {
        let message = format!("SKIP RANGE {first}, {last} is empty");
        return Err(Error::syntax(message).with_hint("write the smaller number first"));
    }
    Ok(Skip::Range(first, last))
}

fn number(parser: &mut Parser<'_>) -> Result<i64> {
    let found = match &parser.peek_token().token {
        Token::Number(digits, _) => digits.parse().ok(),
        _ => None,
    };
    let Some(number) = found else { return Err(expected(parser, "a number")) };
    parser.next_token();
    Ok(number)
}

/// The options that a statement changes.
pub(super) struct Changed {
    pub(super) start: Option<u64>,
    pub(super) skip: Option<Skip>,
}

fn options(parser: &mut Parser<'_>) -> Result<Changed> {
    let mut changed = Changed { start: None, skip: None };
    let mut first = None;
    let mut last = None;
    for Setting { name, value, position } in settings(parser)? {
        let number = || {
            let number = value.as_ref().map(|text| text.parse::<i64>()).transpose();
            number.map_err(|_| Error::syntax("expected a number").at(position))
        };
        match &name.text.to_lowercase()[..] {
            "sequence_kind"
                if value.as_deref().is_none_or(|kind| kind == "bit_reversed_positive") => {}
            "sequence_kind" => {
                let message = "the sequence_kind must be 'bit_reversed_positive'";
                return Err(Error::new(Code::NotAllowed, message).at(position));
            }
            "start_with_counter" => {
                changed.start = Some(number()?.and_then(|n| u64::try_from(n).ok()).unwrap_or(1));
            }
            "skip_range_min" => first = Some(number()?),
            "skip_range_max" => last = Some(number()?),
            _ => {
                let message = format!("unknown option {}", name.text);
                return Err(Error::new(Code::NotAllowed, message).at(name.position).with_hint(
                    "options are sequence_kind, start_with_counter, skip_range_min and skip_range_max",
                ));
            }
        }
    }
    changed.skip = match (first, last) {
        (None, None) => None,
        (Some(Some(first)), Some(Some(last))) => Some(Skip::Range(first, last)),
        (Some(Some(first)), None) => Some(Skip::First(first)),
        (None, Some(Some(last))) => Some(Skip::Last(last)),
        (Some(None), Some(None)) => Some(Skip::Nothing),
        _ => {
            return Err(Error::schema("only one end of the skipped range is NULL")
                .with_hint("to skip nothing, set both skip_range_min and skip_range_max to NULL"));
        }
    };
    Ok(changed)
}

/// Parses what follows `ALTER SEQUENCE`: a name, and then either `SET OPTIONS (…)` or clauses such
/// as `RESTART COUNTER WITH 5`.
pub(super) fn alter_sequence(parser: &mut Parser<'_>) -> Result<Ast> {
    let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    let name = Name::parse(parser)?.text;
    if parser.peek_token().token == Token::EOF {
        let description = "SET OPTIONS, SKIP RANGE, NO SKIP RANGE or RESTART COUNTER WITH";
        return Err(expected(parser, description));
    }
    let is_set = parser.parse_keyword(Keyword::SET);
    let Changed { start, skip } = if is_set { options(parser)? } else { clauses(parser)? };
    Ok(Ast::Schema(SchemaCommand::Change(Change::AlterSequence { name, start, skip, if_exists })))
}

/// Parses what follows `DROP`. Returns `None` for other statements.
pub(super) fn drop(parser: &mut Parser<'_>) -> Result<Option<Ast>> {
    use tables::catalog::ElementKind as K;
    let kinds =
        [K::View, K::Sequence, K::Schema, K::Function, K::ChangeStream, K::LocalityGroup, K::Graph];
    let Some(what) = kinds.into_iter().find(|kind| eat_all(parser, kind.words())) else {
        return Ok(None);
    };
    let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    let name = Name::parse(parser)?.text;
    cascades(parser);
    Ok(Some(Ast::Schema(SchemaCommand::Change(Change::DropObject { what, name, if_exists }))))
}
