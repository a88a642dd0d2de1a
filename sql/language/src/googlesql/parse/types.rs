//! The types of columns, with GoogleSQL's names and with those of other databases.

use super::ddl::{eat, eat_all, next_is};
use super::suggestions::type_like;
use super::{bundle, expected, from_parser, position};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::ops::RangeInclusive;
use tables::Result;
use tables::catalog::Sequence;
use tables::change::{Clauses, ColumnDefinition};
use tables::{Code, Error, Precision, Type};

const TYPES: &str = "types are BOOL, INT64, FLOAT32, FLOAT64, NUMERIC, STRING(n|MAX), BYTES(n|MAX), \
    JSON, UUID, DATE, TIME, TIMESTAMP, TOKENLIST and ARRAY<…>";

const SERIALS: [&str; 6] = ["SERIAL", "SMALLSERIAL", "BIGSERIAL", "SERIAL2", "SERIAL4", "SERIAL8"];

/// The type that the first word of another database's type stands for. `name` is in upper case.
pub(crate) fn usual_type(name: &str) -> Option<Type> {
    Some(match name {
        "INT" | "INTEGER" | "BIGINT" | "SMALLINT" | "TINYINT" | "INT2" | "INT4" | "INT8" => {
            Type::Int64
        }
        "TEXT" | "VARCHAR" | "NVARCHAR" | "CHAR" | "CHARACTER" | "BPCHAR" => Type::String(None),
        "DOUBLE" | "FLOAT" | "FLOAT8" => Type::Float64,
        "REAL" | "FLOAT4" => Type::Float32,
        "DECIMAL" | "DEC" => Type::Numeric,
        "BOOLEAN" => Type::Bool,
        "DATETIME" | "TIMESTAMPTZ" => Type::Timestamp,
        "BYTEA" | "BLOB" | "VARBINARY" => Type::Bytes(None),
        "JSONB" => Type::Json,
        "TIME" => Type::Time,
        _ => return None,
    })
}

/// Parses a type, and declares the column `name` with it.
pub(super) fn typed_column(
    parser: &mut Parser<'_>,
    name: &str,
    extra: &mut Clauses,
) -> Result<ColumnDefinition> {
    let mut column = ColumnDefinition::new(name, Type::Int64, false);
    let is_path = parser.peek_nth_token(1).token == Token::Period;
    if !is_path && SERIALS.iter().any(|word| eat_all(parser, word)) {
        extra.note_extension("the type SERIAL", "write INT64 AUTO_INCREMENT");
        let identity = Some(Sequence { start: 1, ..Sequence::default() });
        return Ok(ColumnDefinition { identity, ascends: true, not_null: true, ..column });
    }
    let location = position(parser.peek_token().span);
    let mut parsed = named(parser, &mut column, extra)?;
    while parser.consume_tokens(&[Token::LBracket, Token::RBracket]) || eat_all(parser, "ARRAY") {
        extra.note_extension("this spelling of an array type", &format!("write ARRAY<{parsed}>"));
        parsed = array_of(parsed).map_err(|error| error.at(location))?;
    }
    Ok(ColumnDefinition { data_type: parsed, ..column })
}

/// Parses a type without `[]`. Stores its precision, or its protocol buffer name, in `column`.
fn named(
    parser: &mut Parser<'_>,
    column: &mut ColumnDefinition,
    extra: &mut Clauses,
) -> Result<Type> {
    let token = parser.peek_token();
    let Token::Word(word) = &token.token else { return Err(expected(parser, "a type")) };
    if parser.peek_nth_token(1).token == Token::Period {
        column.proto = Some(bundle::type_name(parser)?);
        return Ok(Type::Bytes(None));
    }
    let name = word.value.to_uppercase();
    parser.next_token();
    let located = |error: Error| error.at(position(token.span));
    let parsed = match &name[..] {
        "BOOL" | "INT64" | "FLOAT32" | "FLOAT64" | "NUMERIC" | "JSON" | "UUID" | "DATE"
        | "TIMESTAMP" => name.parse::<Type>()?,
        "STRING" => Type::String(length(parser)?),
        "BYTES" => Type::Bytes(length(parser)?),
        "ARRAY" => {
            if !parser.consume_token(&Token::Lt) {
                return Err(expected(parser, "`<` and the type of the elements"));
            }
            if next_is(parser, "ARRAY") {
                return Err(located(nested_array()));
            }
            let array = array_of(named(parser, column, extra)?).map_err(located)?;
            if !parser.consume_token(&Token::Gt) {
                return Err(expected(parser, "`>` after the type of the elements"));
            }
            array
        }
        _ if word.quote_style.is_some() && name != "STRUCT" => {
            column.proto = Some(word.value.clone());
            Type::Bytes(None)
        }
        "TOKENLIST" => Type::TokenList,
        _ => {
            let parsed = usual_type(&name).ok_or_else(|| located(unknown(&name)))?;
            let parsed = sized(parser, &name, parsed)?;
            let own = if parsed == Type::Time { Type::String(None) } else { parsed };
            extra.note_extension(&format!("the type {name}"), &format!("write {own}"));
            parsed
        }
    };
    if let Some(precision) = precision(parser, parsed)? {
        extra.note_extension(&format!("the type {precision}"), &format!("write {parsed}"));
        column.precision = Some(precision);
    }
    if parsed == Type::Timestamp
        && (eat_all(parser, "WITH TIME ZONE") || eat_all(parser, "WITHOUT TIME ZONE"))
    {
        extra.note_extension("TIME ZONE in a type", "write TIMESTAMP");
    }
    Ok(parsed)
}

/// Parses the second word and the size of the [`usual_type`] with this name.
fn sized(parser: &mut Parser<'_>, name: &str, parsed: Type) -> Result<Type> {
    if name == "DOUBLE" {
        eat(parser, "PRECISION");
    } else if name == "TIME" {
        eat_all(parser, "WITHOUT TIME ZONE");
    }
    let is_fixed = matches!(name, "CHAR" | "CHARACTER") && !eat(parser, "VARYING");
    let has_size = parser.peek_token().token == Token::LParen;
    Ok(match parsed {
        Type::String(_) if has_size => Type::String(length(parser)?),
        Type::String(_) if is_fixed => Type::String(Some(1)),
        Type::Bytes(_) if has_size => Type::Bytes(length(parser)?),
        Type::Float64 if has_size && name == "FLOAT" => {
            parser.next_token();
            let bits = number_in(parser, "a precision", 1..=53)?;
            parser.expect_token(&Token::RParen).map_err(from_parser)?;
            if u32::from(bits) <= f32::MANTISSA_DIGITS { Type::Float32 } else { parsed }
        }
        _ => parsed,
    })
}

/// Parses `(10, 2)` after `NUMERIC`, or `(3)` after `TIMESTAMP`.
fn precision(parser: &mut Parser<'_>, parsed: Type) -> Result<Option<Precision>> {
    if !matches!(parsed, Type::Numeric | Type::Timestamp) || !parser.consume_token(&Token::LParen) {
        return Ok(None);
    }
    let precision = if parsed == Type::Timestamp {
        Precision::Timestamp(number_in(parser, "a precision", 0..=9)?)
    } else {
        let digits = number_in(parser, "a precision", 1..=38)?;
        let has_scale = parser.consume_token(&Token::Comma);
        let scale = if has_scale { number_in(parser, "a scale", 0..=digits.min(9))? } else { 0 };
        Precision::Numeric(digits, scale)
    };
    parser.expect_token(&Token::RParen).map_err(from_parser)?;
    Ok(Some(precision))
}

fn number_in(parser: &mut Parser<'_>, what: &str, range: RangeInclusive<u8>) -> Result<u8> {
    if let Token::Number(digits, _) = parser.peek_token().token
        && let Ok(number) = digits.parse::<u8>()
        && range.contains(&number)
    {
        parser.next_token();
        return Ok(number);
    }
    Err(expected(parser, &format!("{what} from {} to {}", range.start(), range.end())))
}

fn length(parser: &mut Parser<'_>) -> Result<Option<u32>> {
    if !parser.consume_token(&Token::LParen) {
        let hint = "write STRING(MAX) or BYTES(MAX) for a column without a limit";
        return Err(expected(parser, "a length: (n) or (MAX)").with_hint(hint));
    }
    let token = parser.peek_token();
    let length = match &token.token {
        Token::Word(word) if word.value.eq_ignore_ascii_case("MAX") => None,
        Token::Number(digits, _) => match digits.parse() {
            Ok(length) => Some(length),
            Err(_) => return Err(expected(parser, "a length: (n) or (MAX)")),
        },
        _ => return Err(expected(parser, "a length: (n) or (MAX)")),
    };
    parser.next_token();
    parser.expect_token(&Token::RParen).map_err(from_parser)?;
    Ok(length)
}

fn array_of(element: Type) -> Result<Type> {
    if element == Type::TokenList {
        return Err(Error::unsupported("a column cannot be an array of TOKENLIST"));
    }
    element.as_element().map(Type::Array).ok_or_else(nested_array)
}

fn nested_array() -> Error {
    Error::new(Code::NotAllowed, "a column cannot have arrays inside an array")
        .with_hint("use a table for the inner arrays, or JSON")
}

/// The error for a word that is not the type of any column.
fn unknown(name: &str) -> Error {
    let hint: String = match name {
        "STRUCT" => {
            return Error::unsupported("a column cannot have type STRUCT")
                .with_hint("use one column for each field, or JSON");
        }
        "INTERVAL" => return Error::unsupported("columns of type INTERVAL are not supported"),
        "PROTO" | "ENUM" => "write the full name of a type of the proto bundle".into(),
        _ => type_like(name).map_or_else(|| TYPES.into(), |like| format!("use {like}")),
    };
    Error::new(Code::NotAllowed, format!("type {name} does not exist")).with_hint(hint)
}
