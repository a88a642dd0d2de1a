//! Constraints, and the clauses that follow a column's type.

use super::ddl::{eat, names, on_delete};
use super::dml::Name;
use super::expression::{declared, deterministic, in_parentheses, of_one_row};
use super::object::sequence;
use super::options;
use super::placement::{Setting, settings};
use super::sequence::{NEXT_VALUE, sequence_of};
use super::{expected, from_parser, position};
use sqlparser::ast::{Expr, Ident, visit_expressions_mut};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token, Word};
use std::ops::ControlFlow;
use tables::Error;
use tables::Result;
use tables::catalog::quoted_name;
use tables::catalog::{OnDelete, Sequence};
use tables::change::Expression;
use tables::change::{ColumnDefinition, NewCheck, NewForeignKey};
use tables::internal::{Clauses, NewOptions};

/// A table constraint.
pub(super) enum Constraint {
    Check(NewCheck),
    ForeignKey(NewForeignKey),
}

fn keyword_at(parser: &Parser<'_>, index: usize) -> Keyword {
    match parser.peek_nth_token(index).token {
        Token::Word(Word { keyword, quote_style: None, .. }) => keyword,
        _ => Keyword::NoKeyword,
    }
}

/// Parses `[CONSTRAINT name] CHECK (…)` or `[CONSTRAINT name] FOREIGN KEY …`. Returns `None` for
/// anything else, such as a column named `check`.
pub(super) fn constraint(parser: &mut Parser<'_>) -> Result<Option<Constraint>> {
    let is_named = keyword_at(parser, 0) == Keyword::CONSTRAINT
        && matches!(keyword_at(parser, 2), Keyword::CHECK | Keyword::FOREIGN);
    let mut name = None;
    if is_named {
        parser.next_token();
        name = Some(Name::parse(parser)?.text);
    }
    if keyword_at(parser, 0) == Keyword::CHECK && parser.peek_nth_token(1).token == Token::LParen {
        parser.next_token();
        let condition = deterministic(parser, "a CHECK constraint")?;
        return Ok(Some(Constraint::Check(NewCheck { name, condition })));
    }
    if parser.parse_keywords(&[Keyword::FOREIGN, Keyword::KEY]) {
        return foreign_key(parser, name).map(|key| Some(Constraint::ForeignKey(key)));
    }
    Ok(None)
}

fn foreign_key(parser: &mut Parser<'_>, name: Option<String>) -> Result<NewForeignKey> {
    let columns = names(parser)?;
    if !parser.parse_keyword(Keyword::REFERENCES) {
        return Err(expected(parser, "REFERENCES and a table"));
    }
    let table = Name::parse(parser)?.text;
    let referenced = match parser.peek_token().token {
        Token::LParen => names(parser)?,
        _ => Vec::new(),
    };
    let mut key = NewForeignKey {
        name,
        columns,
        table,
        referenced,
        on_delete: OnDelete::NoAction,
        is_enforced: true,
    };
    if parser.parse_keyword(Keyword::ON) {
        key.on_delete = on_delete(parser)?;
    }
    if parser.parse_keyword(Keyword::NOT) {
        key.is_enforced = false;
        if !eat(parser, "ENFORCED") {
            return Err(expected(parser, "ENFORCED"));
        }
    } else {
        let _ = eat(parser, "ENFORCED");
    }
    Ok(key)
}

/// Parses the clauses that follow a column's type. Returns whether the column is declared as the
/// primary key. `is_new` is false for `ALTER COLUMN`, which must be able to repeat any stored `AS`.
pub(super) fn clauses(
    parser: &mut Parser<'_>,
    column: &mut ColumnDefinition,
    extra: &mut Clauses,
    is_new: bool,
) -> Result<bool> {
    let mut is_key = false;
    loop {
        if parser.parse_keywords(&[Keyword::NOT, Keyword::NULL]) {
            column.not_null = true;
        } else if parser.parse_keywords(&[Keyword::PRIMARY, Keyword::KEY]) {
            is_key = true;
        } else if parser.parse_keyword(Keyword::DEFAULT) {
            default(parser, column)?;
        } else if parser.parse_keywords(&[Keyword::ON, Keyword::UPDATE]) {
            column.on_update = Some(in_parentheses(parser)?);
        } else if parser.parse_keyword(Keyword::AS) {
            let expression = if is_new {
                deterministic(parser, "a generated column")
            } else {
                in_parentheses(parser)
            };
            column.generated = Some(expression?);
            column.is_stored = eat(parser, "STORED");
        } else if eat(parser, "GENERATED") {
            let words = [Keyword::BY, Keyword::DEFAULT, Keyword::AS];
            if !parser.parse_keywords(&words) || !eat(parser, "IDENTITY") {
                let hint = "write a generated column as: name type AS (expression) STORED";
                return Err(expected(parser, "BY DEFAULT AS IDENTITY").with_hint(hint));
            }
            column.identity = Some(identity(parser)?);
        } else if eat(parser, "AUTO_INCREMENT") {
            column.identity = Some(Sequence { start: 1, ..Sequence::default() });
        } else if eat(parser, "HIDDEN") {
            column.hidden = true;
        } else if keyword_at(parser, 0) == Keyword::OPTIONS {
            let location = position(parser.peek_token().span);
            let (is_allowed, others) = column_options(parser)?;
            column.commit_timestamp = is_allowed == Some(true);
            extra.options.extend((!others.is_empty()).then(|| (Some(column.name.clone()), others)));
            // A definition cannot distinguish `false` from an omitted option, which keeps the
            // column's current setting.
            if !is_new && is_allowed == Some(false) {
                let message = "ALTER COLUMN with a type cannot turn off allow_commit_timestamp";
                let error = Error::unsupported(message).at(location);
                return Err(error.with_hint("use ALTER COLUMN … SET OPTIONS"));
            }
        } else {
            return refuse(parser).map(|()| is_key);
        }
    }
}

/// Rejects column clauses from other dialects, such as `UNIQUE`. The hint gives the GoogleSQL
/// equivalent.
fn refuse(parser: &Parser<'_>) -> Result<()> {
    let hint = match keyword_at(parser, 0) {
        Keyword::UNIQUE => "use CREATE UNIQUE INDEX",
        Keyword::REFERENCES => {
            "write FOREIGN KEY (column) REFERENCES table (column) after the columns"
        }
        Keyword::CHECK => "write CHECK (condition) after the columns, with a comma before it",
        _ => return Ok(()),
    };
    let token = parser.peek_token();
    let message = format!("{} is not allowed within a column", token.token);
    Err(Error::syntax(message).at(position(token.span)).with_hint(hint))
}

/// Parses `(expression)`, which may have one `GET_NEXT_SEQUENCE_VALUE(SEQUENCE name)`.
pub(super) fn default(parser: &mut Parser<'_>, column: &mut ColumnDefinition) -> Result<()> {
    let location = position(parser.peek_token().span);
    let mut expr = of_one_row(parser)?;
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
    column.sequence = sequences.pop();
    column.default = Some(Expression { columns, ..declared(expr) });
    Ok(())
}

/// Prepares calls of sequences for the stored text, which has their names as a statement writes them.
/// Returns the names.
pub(super) fn name_sequences(expr: &mut Expr) -> Vec<String> {
    let mut sequences = Vec::new();
    let _: ControlFlow<()> = visit_expressions_mut(expr, |part| {
        if let Some(name) = sequence_of(part) {
            let call = format!("{NEXT_VALUE}(SEQUENCE {})", quoted_name(&name));
            *part = Expr::Identifier(Ident::new(call));
            sequences.push(name);
        }
        ControlFlow::Continue(())
    });
    sequences
}

fn identity(parser: &mut Parser<'_>) -> Result<Sequence> {
    if !parser.consume_token(&Token::LParen) {
        return Ok(Sequence { start: 1, ..Sequence::default() });
    }
    let sequence = sequence(parser)?;
    parser.expect_token(&Token::RParen).map_err(from_parser)?;
    Ok(sequence)
}

/// Parses the `OPTIONS` of a column. Returns `allow_commit_timestamp` if it is given, and the others.
pub(super) fn column_options(parser: &mut Parser<'_>) -> Result<(Option<bool>, NewOptions)> {
    let mut is_allowed = None;
    let mut settings = settings(parser)?;
    let others = options::take(&mut settings, options::OF_COLUMN);
    for Setting { name, value, position } in settings {
        if !name.text.eq_ignore_ascii_case("allow_commit_timestamp") {
            let message = format!("unknown option {}", name.text);
            return Err(Error::unsupported(message).at(name.position).with_hint(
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
