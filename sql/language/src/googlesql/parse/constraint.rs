//! Constraints, and the clauses that follow a column's type.

use super::ddl::{eat, eat_all, key_columns, names, on_delete};
use super::expression::{bare, declared, deterministic, in_parentheses, of_one_row};
use super::object::sequence;
use super::options;
use super::placement::{Setting, settings};
use super::sequence::{NEXT_VALUE, sequence_of};
use super::spelling::is;
use super::{expected, from_parser, position};
use crate::syntax::dml::Name;
use crate::syntax::walk;
use sqlparser::ast::{Expr, Ident};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token, Word};
use std::ops::ControlFlow;
use tables::Result;
use tables::catalog::clauses::{Action, Conduct};
use tables::catalog::quoted_name;
use tables::catalog::{OnDelete, Sequence};
use tables::change::Expression;
use tables::change::{Clauses, NewOptions};
use tables::change::{ColumnDefinition, NewCheck, NewForeignKey, NewUnique};
use tables::{Code, Error};

/// A table constraint.
pub(super) enum Constraint {
    PrimaryKey(Vec<(String, bool)>),
    Unique(NewUnique),
    Check(NewCheck),
    ForeignKey(NewForeignKey),
}

fn keyword_at(parser: &Parser<'_>, index: usize) -> Keyword {
    match parser.peek_nth_token(index).token {
        Token::Word(Word { keyword, quote_style: None, .. }) => keyword,
        _ => Keyword::NoKeyword,
    }
}

/// Parses a constraint that stands alone, perhaps after `CONSTRAINT name`. Returns `None` for
/// anything else, such as a column named `check`.
pub(super) fn constraint(
    parser: &mut Parser<'_>,
    extra: &mut Clauses,
) -> Result<Option<Constraint>> {
    let opens = |parser: &Parser<'_>, index| parser.peek_nth_token(index).token == Token::LParen;
    let is_named = keyword_at(parser, 0) == Keyword::CONSTRAINT
        && match keyword_at(parser, 2) {
            Keyword::UNIQUE => opens(parser, 3),
            Keyword::PRIMARY => opens(parser, 4),
            other => matches!(other, Keyword::CHECK | Keyword::FOREIGN),
        };
    let name = if is_named { constraint_name(parser)? } else { None };
    Ok(Some(if eat_all(parser, "PRIMARY KEY") {
        Constraint::PrimaryKey(key_columns(parser)?)
    } else if opens(parser, 1) && eat_all(parser, "UNIQUE") {
        unique(name, names(parser)?, extra)
    } else if opens(parser, 1) && eat_all(parser, "CHECK") {
        check(parser, name)?
    } else if eat_all(parser, "FOREIGN KEY") {
        let columns = names(parser)?;
        references(parser, name, columns, extra)?
    } else {
        return Ok(None);
    }))
}

/// Parses a constraint beside its column, if one follows.
fn beside(
    parser: &mut Parser<'_>,
    name: Option<String>,
    column: &str,
    extra: &mut Clauses,
) -> Result<Option<Constraint>> {
    let column = column.to_owned();
    Ok(Some(if eat_all(parser, "PRIMARY KEY") {
        Constraint::PrimaryKey(vec![(column, false)])
    } else if eat_all(parser, "UNIQUE") {
        unique(name, vec![column], extra)
    } else if eat_all(parser, "CHECK") {
        extra.note_extension("CHECK beside a column", "write a comma before CHECK");
        check(parser, name)?
    } else if keyword_at(parser, 0) == Keyword::REFERENCES {
        let hint = "write FOREIGN KEY (column) REFERENCES table (column) after the columns";
        extra.note_extension("REFERENCES beside a column", hint);
        references(parser, name, vec![column], extra)?
    } else {
        return Ok(None);
    }))
}

/// Parses `CONSTRAINT name`, if it follows.
fn constraint_name(parser: &mut Parser<'_>) -> Result<Option<String>> {
    Ok(if eat_all(parser, "CONSTRAINT") { Some(Name::parse(parser)?.text) } else { None })
}

fn unique(name: Option<String>, columns: Vec<String>, extra: &mut Clauses) -> Constraint {
    extra.note_extension("a UNIQUE constraint", "write CREATE UNIQUE NULL_FILTERED INDEX");
    Constraint::Unique(NewUnique { name, columns })
}

fn check(parser: &mut Parser<'_>, name: Option<String>) -> Result<Constraint> {
    let condition = deterministic(parser, "a CHECK constraint")?;
    Ok(Constraint::Check(NewCheck { name, condition }))
}

/// Parses a foreign key from `REFERENCES` on.
fn references(
    parser: &mut Parser<'_>,
    name: Option<String>,
    columns: Vec<String>,
    extra: &mut Clauses,
) -> Result<Constraint> {
    if !parser.parse_keyword(Keyword::REFERENCES) {
        return Err(expected(parser, "REFERENCES and a table"));
    }
    let table = Name::parse(parser)?.text;
    let referenced = match parser.peek_token().token {
        Token::LParen => names(parser)?,
        _ => Vec::new(),
    };
    let action = actions(parser, extra)?;
    let is_enforced = eat(parser, "ENFORCED") || !eat_all(parser, "NOT ENFORCED");
    if action == Action::SetNull && !is_enforced {
        return Err(Error::syntax(
            "a foreign key with NOT ENFORCED cannot have ON DELETE SET NULL",
        ));
    }
    // The entries belong to the last keys of the statement.
    if action == Action::SetNull || !extra.restricts.is_empty() {
        extra.restricts.push(Conduct::new(Action::NoAction, action));
    }
    let on_delete = if action == Action::Cascade { OnDelete::Cascade } else { OnDelete::NoAction };
    let key = NewForeignKey { name, columns, table, referenced, on_delete, is_enforced };
    Ok(Constraint::ForeignKey(key))
}

/// Parses `ON DELETE`, and the clauses that say what every foreign key does anyway.
fn actions(parser: &mut Parser<'_>, extra: &mut Clauses) -> Result<Action> {
    const IMPLIED: [&str; 4] =
        ["ON UPDATE NO ACTION", "ON UPDATE RESTRICT", "MATCH SIMPLE", "NOT DEFERRABLE"];
    let mut action = None;
    loop {
        let [first, second, third] = parser.peek_tokens();
        if let Some(words) = IMPLIED.iter().find(|words| eat_all(parser, words)) {
            extra.note_extension(words, "leave it out");
        } else if action.is_none() && eat_all(parser, "ON DELETE RESTRICT") {
            extra.note_extension("ON DELETE RESTRICT", "write ON DELETE NO ACTION");
            action = Some(Action::NoAction);
        } else if action.is_none() && eat_all(parser, "ON DELETE SET NULL") {
            action = Some(Action::SetNull);
        } else if action.is_none() && is(&first, "ON") && is(&second, "DELETE") {
            parser.next_token();
            let cascades = on_delete(parser)? == OnDelete::Cascade;
            action = Some(if cascades { Action::Cascade } else { Action::NoAction });
        } else if third != Token::LParen && eat_all(parser, "ON UPDATE") {
            return Err(expected(parser, "NO ACTION or RESTRICT"));
        } else {
            return Ok(action.unwrap_or(Action::NoAction));
        }
    }
}

/// Parses the clauses that follow a column's type, and returns the constraints among them. `is_new`
/// is false for `ALTER COLUMN`, which must be able to repeat any stored `AS`.
pub(super) fn clauses(
    parser: &mut Parser<'_>,
    column: &mut ColumnDefinition,
    extra: &mut Clauses,
    is_new: bool,
) -> Result<Vec<Constraint>> {
    let mut constraints = Vec::new();
    let mut is_nullable = false;
    loop {
        let name = constraint_name(parser)?;
        let is_named = name.is_some();
        if is_named {
            extra.note_extension("CONSTRAINT beside a column", "write it after the columns");
        }
        if let Some(constraint) = beside(parser, name, &column.name, extra)? {
            constraints.push(constraint);
        } else if !is_nullable && eat_all(parser, "NOT NULL") {
            column.not_null = true;
        } else if !column.not_null && eat_all(parser, "NULL") {
            extra.note_extension("NULL after a type", "leave it out");
            is_nullable = true;
        } else if !property(parser, column, extra, is_new)? {
            return if is_named { Err(expected(parser, "a constraint")) } else { Ok(constraints) };
        }
    }
}

/// Parses one clause of a column that is not a constraint. Returns false if none follows.
fn property(
    parser: &mut Parser<'_>,
    column: &mut ColumnDefinition,
    extra: &mut Clauses,
    is_new: bool,
) -> Result<bool> {
    if parser.parse_keyword(Keyword::DEFAULT) {
        default(parser, column, extra)?;
    } else if parser.parse_keywords(&[Keyword::ON, Keyword::UPDATE]) {
        column.on_update = Some(in_parentheses(parser)?);
    } else if parser.parse_keyword(Keyword::AS) {
        generated(parser, column, is_new)?;
    } else if eat_all(parser, "GENERATED BY DEFAULT AS IDENTITY") {
        identity(parser, column, extra)?;
    } else if eat_all(parser, "GENERATED ALWAYS AS IDENTITY") {
        return Err(Error::syntax("an identity column cannot be GENERATED ALWAYS")
            .with_hint("write SERIAL as the type, or GENERATED BY DEFAULT AS IDENTITY"));
    } else if eat_all(parser, "GENERATED ALWAYS AS") {
        extra.note_extension("GENERATED ALWAYS", "write only AS (expression) STORED");
        generated(parser, column, is_new)?;
        if !column.is_stored {
            eat(parser, "VIRTUAL");
        }
    } else if eat(parser, "SYNONYM") {
        extra.note_extension("a synonym of a column", "leave it out");
        parser.expect_token(&Token::LParen).map_err(from_parser)?;
        column.synonym = Some(Name::parse(parser)?.text);
        parser.expect_token(&Token::RParen).map_err(from_parser)?;
    } else if eat(parser, "AUTO_INCREMENT") {
        column.identity = Some(Sequence { start: 1, ..Sequence::default() });
    } else if eat(parser, "HIDDEN") {
        column.hidden = true;
    } else if keyword_at(parser, 0) == Keyword::OPTIONS {
        let location = position(parser.peek_token().span);
        let (is_allowed, others) = column_options(parser)?;
        column.commit_timestamp = is_allowed == Some(true);
        if is_allowed.is_some() && column.data_type != tables::Type::Timestamp {
            extra.note_extension("allow_commit_timestamp for this type", "leave it out");
        }
        extra.options.extend((!others.is_empty()).then(|| (Some(column.name.clone()), others)));
        // A definition cannot distinguish `false` from an omitted option, which keeps the
        // column's current setting.
        if !is_new && is_allowed == Some(false) {
            let message = "ALTER COLUMN with a type cannot turn off allow_commit_timestamp";
            let error = Error::unsupported(message).at(location);
            return Err(error.with_hint("use ALTER COLUMN … SET OPTIONS"));
        }
    } else {
        return Ok(false);
    }
    Ok(true)
}

/// Parses `(expression) [STORED]`.
fn generated(parser: &mut Parser<'_>, column: &mut ColumnDefinition, is_new: bool) -> Result<()> {
    let expression =
        if is_new { deterministic(parser, "a generated column") } else { in_parentheses(parser) };
    column.generated = Some(expression?);
    column.is_stored = eat(parser, "STORED");
    Ok(())
}

/// Parses `nextval('name')`, if it follows, and returns the name.
fn nextval(parser: &mut Parser<'_>) -> Option<String> {
    let tokens: [Token; 4] = parser.peek_tokens();
    let [function, Token::LParen, Token::SingleQuotedString(name), Token::RParen] = &tokens else {
        return None;
    };
    (is(function, "nextval") && parser.consume_tokens(&tokens)).then(|| name.clone())
}

/// Parses the expression after `DEFAULT`, which may have one call of a sequence.
pub(super) fn default(
    parser: &mut Parser<'_>,
    column: &mut ColumnDefinition,
    extra: &mut Clauses,
) -> Result<()> {
    if let Some(sequence) = nextval(parser) {
        extra.note_extension("nextval", &format!("write ({NEXT_VALUE}(SEQUENCE {sequence}))"));
        column.sequence = Some(sequence);
        return Ok(());
    }
    let location = position(parser.peek_token().span);
    let is_bare = parser.peek_token().token != Token::LParen;
    let mut expr = if is_bare {
        extra.note_extension("DEFAULT without parentheses", "write DEFAULT (expression)");
        bare(parser)?
    } else {
        of_one_row(parser)?
    };
    let mut whole = &expr;
    while let Expr::Nested(inner) = whole {
        whole = &**inner;
    }
    if let Some(sequence) = sequence_of(whole) {
        column.sequence = Some(sequence);
        return Ok(());
    }
    let columns = declared(expr.clone()).columns;
    let mut sequences = name_sequences(&mut expr);
    if sequences.len() > 1 {
        return Err(
            Error::unsupported(format!("a DEFAULT can call {NEXT_VALUE} only once")).at(location)
        );
    }
    if is_bare && !sequences.is_empty() {
        let message = format!("a DEFAULT that computes with {NEXT_VALUE} needs parentheses");
        return Err(Error::syntax(message).at(location));
    }
    column.sequence = sequences.pop();
    column.default = Some(Expression { columns, ..declared(expr) });
    Ok(())
}

/// Prepares calls of sequences for the stored text, which has their names as a statement writes them.
/// Returns the names.
pub(super) fn name_sequences(expr: &mut Expr) -> Vec<String> {
    let mut sequences = Vec::new();
    let _: ControlFlow<()> = walk::expressions_mut(expr, |part| {
        if let Some(name) = sequence_of(part) {
            let call = format!("{NEXT_VALUE}(SEQUENCE {})", quoted_name(&name));
            *part = Expr::Identifier(Ident::new(call));
            sequences.push(name);
        }
        ControlFlow::Continue(())
    });
    sequences
}

fn identity(
    parser: &mut Parser<'_>,
    column: &mut ColumnDefinition,
    extra: &mut Clauses,
) -> Result<()> {
    let mut options = Sequence { start: 1, ..Sequence::default() };
    if parser.consume_token(&Token::LParen) {
        (options, column.ascends) = sequence(parser, extra)?;
        parser.expect_token(&Token::RParen).map_err(from_parser)?;
    }
    column.identity = Some(options);
    Ok(())
}

/// Parses the `OPTIONS` of a column. Returns `allow_commit_timestamp` if it is given, and the others.
pub(super) fn column_options(parser: &mut Parser<'_>) -> Result<(Option<bool>, NewOptions)> {
    let mut is_allowed = None;
    let mut settings = settings(parser)?;
    let others = options::take(&mut settings, options::OF_COLUMN);
    for Setting { name, value, position } in settings {
        if !name.text.eq_ignore_ascii_case("allow_commit_timestamp") {
            let message = format!("unknown option {}", name.text);
            return Err(Error::new(Code::NotAllowed, message).at(name.position).with_hint(
                "the options of a column are allow_commit_timestamp and locality_group",
            ));
        }
        is_allowed = match value.as_deref() {
            Some("true") => Some(true),
            Some("false") | None => Some(false),
            Some(_) => return Err(Error::syntax("expected true, false or NULL").at(position)),
        };
    }
    Ok((is_allowed, others))
}

/// Parses `ROW DELETION POLICY (OLDER_THAN(column, INTERVAL n DAY))` after `ROW`.
pub(super) fn deletion(parser: &mut Parser<'_>) -> Result<(String, u32)> {
    let begins = eat(parser, "DELETION")
        && eat(parser, "POLICY")
        && parser.consume_token(&Token::LParen)
        && eat(parser, "OLDER_THAN")
        && parser.consume_token(&Token::LParen);
    if !begins {
        return Err(expected(parser, "DELETION POLICY (OLDER_THAN(column, INTERVAL n DAY))"));
    }
    let column = Name::parse(parser)?.text;
    let continues = parser.consume_token(&Token::Comma) && parser.parse_keyword(Keyword::INTERVAL);
    let days = match &parser.peek_token().token {
        Token::Number(digits, _) if continues => digits.parse().ok(),
        _ => None,
    };
    let Some(days) = days else { return Err(expected(parser, "INTERVAL and a number of days")) };
    parser.next_token();
    if !eat(parser, "DAY")
        || !parser.consume_token(&Token::RParen)
        || !parser.consume_token(&Token::RParen)
    {
        return Err(expected(parser, "DAY))"));
    }
    Ok((column, days))
}
