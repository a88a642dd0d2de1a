//! The types of columns.

use super::ddl::next_is;
use super::habits::type_like;
use super::{bundle, expected, from_parser, position};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;
use tables::{Code, Error, Type};

const TYPES: &str = "types are BOOL, INT64, FLOAT32, FLOAT64, NUMERIC, STRING(n|MAX), BYTES(n|MAX), \
    JSON, UUID, DATE, TIMESTAMP, TOKENLIST and ARRAY<…>";

/// Parses a type. For a protocol buffer type, stores its name in `proto` and returns `BYTES`.
pub(super) fn column_type(parser: &mut Parser<'_>, proto: &mut Option<String>) -> Result<Type> {
    let token = parser.peek_token();
    let Token::Word(word) = &token.token else { return Err(expected(parser, "a type")) };
    if parser.peek_nth_token(1).token == Token::Period {
        *proto = Some(bundle::type_name(parser)?);
        return Ok(Type::Bytes(None));
    }
    let name = word.value.to_uppercase();
    parser.next_token();
    let refuse = |message: String| Error::unsupported(message).at(position(token.span));
    Ok(match &name[..] {
        "BOOL" => Type::Bool,
        "INT64" => Type::Int64,
        "FLOAT32" => Type::Float32,
        "FLOAT64" => Type::Float64,
        "NUMERIC" if parser.peek_token().token == Token::LParen => {
            return Err(refuse("NUMERIC cannot have a precision or a scale".into())
                .with_hint("write NUMERIC; it has 29 digits before the point and 9 after it"));
        }
        "NUMERIC" => Type::Numeric,
        "JSON" => Type::Json,
        "UUID" => Type::Uuid,
        "DATE" => Type::Date,
        "TIMESTAMP" => Type::Timestamp,
        "STRING" => Type::String(length(parser)?),
        "BYTES" => Type::Bytes(length(parser)?),
        "ARRAY" => {
            if !parser.consume_token(&Token::Lt) {
                return Err(expected(parser, "`<` and the type of the elements"));
            }
            if next_is(parser, "TOKENLIST") {
                return Err(refuse("a column cannot be an array of TOKENLIST".into()));
            }
            if next_is(parser, "ARRAY") {
                return Err(refuse("a column cannot have arrays inside an array".into())
                    .with_code(Code::NotAllowed)
                    .with_hint("use a table for the inner arrays, or JSON"));
            }
            let element = column_type(parser, proto)?;
            if !parser.consume_token(&Token::Gt) {
                return Err(expected(parser, "`>` after the type of the elements"));
            }
            Type::Array(element.as_element().ok_or_else(|| refuse(format!("invalid type {name}")))?)
        }
        "STRUCT" => {
            return Err(refuse("a column cannot have type STRUCT".into())
                .with_hint("use one column for each field, or JSON"));
        }
        _ if word.quote_style.is_some() => {
            *proto = Some(word.value.clone());
            Type::Bytes(None)
        }
        "TOKENLIST" => Type::TokenList,
        "INTERVAL" => {
            return Err(refuse(format!("columns of type {name} are not supported")));
        }
        _ => {
            let instead = match (type_like(&name), &name[..]) {
                (Some(like), _) => format!("use {like}"),
                (None, "PROTO" | "ENUM") => {
                    "write the full name of a type of the proto bundle".into()
                }
                (None, _) => TYPES.into(),
            };
            return Err(refuse(format!("type {name} does not exist"))
                .with_code(Code::NotAllowed)
                .with_hint(instead));
        }
    })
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

/// A column whose type is spelled as in another database.
pub(super) struct WrongType {
    column: String,
    written: String,
    /// The type to write, if one resembles it.
    instead: Option<String>,
    error: Error,
}

impl WrongType {
    /// If the next item of `CREATE TABLE` is such a column, skips it.
    pub fn skip(parser: &mut Parser<'_>) -> Option<WrongType> {
        let [Token::Word(column), Token::Word(word), open, size] = parser.peek_tokens() else {
            return None;
        };
        let starts_clause = [Keyword::CONSTRAINT, Keyword::PRIMARY, Keyword::FOREIGN];
        if starts_clause.contains(&column.keyword)
            || word.quote_style.is_some()
            || open == Token::Period
        {
            return None;
        }
        let (written, instead) = spellings(&word.value, &open, &size)?;
        parser.next_token();
        let location = position(parser.peek_token().span);
        // The first word of `TIMESTAMP WITH TIME ZONE` is a valid type.
        let error = match column_type(parser, &mut None) {
            Err(error) => error,
            Ok(_) => Error::syntax(format!("type {written} does not exist")).at(location),
        };
        let error = match &instead {
            Some(instead) if error.code() != Code::Unsupported => {
                error.with_hint(format!("use {instead}"))
            }
            _ => error,
        };
        let mut depth = 0_usize;
        loop {
            match parser.peek_token().token {
                Token::EOF => break,
                Token::Comma | Token::RParen if depth == 0 => break,
                Token::LParen => depth += 1,
                Token::RParen => depth -= 1,
                _ => {}
            }
            parser.next_token();
        }
        Some(WrongType { column: column.value, written, instead, error })
    }
}

/// If a type that begins with this word and these tokens is invalid, returns its name and the type
/// that resembles it.
fn spellings(word: &str, second: &Token, third: &Token) -> Option<(String, Option<String>)> {
    let written = word.to_uppercase();
    let is_known = |name: &str| TYPES.split([' ', ',', '(', '<']).any(|known| known == name);
    let whole = |name: &str| match name {
        "STRING" | "BYTES" => Some(format!("{name}(MAX)")),
        _ => type_like(name).or(is_known(name).then_some(name)).map(str::to_owned),
    };
    let array = |element: &str| whole(element).map(|of| format!("ARRAY<{of}>"));
    Some(match (&written[..], second, third) {
        (_, Token::LBracket, _) => (format!("{written}[]"), array(&written)),
        ("ARRAY", Token::Lt, Token::Word(element)) => {
            let element = element.value.to_uppercase();
            type_like(&element)?;
            (format!("ARRAY<{element}>"), array(&element))
        }
        ("TIMESTAMP", Token::Word(next), _)
            if matches!(next.keyword, Keyword::WITH | Keyword::WITHOUT) =>
        {
            (format!("TIMESTAMP {} TIME ZONE", next.value.to_uppercase()), whole("TIMESTAMP"))
        }
        ("STRING" | "BYTES", Token::LParen, _) => return None,
        ("NUMERIC" | "TIMESTAMP", Token::LParen, _) => (format!("{written}(…)"), whole(&written)),
        (name, Token::LParen, Token::Number(digits, _)) if !is_known(name) => {
            (written.clone(), whole(name).map(|like| like.replace("MAX", digits)))
        }
        (name, ..) if is_known(name) && !matches!(name, "STRING" | "BYTES") => return None,
        (name, ..) => (written.clone(), whole(name)),
    })
}

/// Refuses all wrong types of a table in one error.
pub(super) fn refuse(mut wrong: Vec<WrongType>) -> Result<()> {
    if wrong.len() <= 1 {
        return wrong.pop().map_or(Ok(()), |only| Err(only.error));
    }
    let list = |of: &dyn Fn(&WrongType) -> Option<String>| {
        let each = wrong.iter().filter_map(|own| Some(format!("{} {}", own.column, of(own)?)));
        each.collect::<Vec<String>>().join(", ")
    };
    let message = format!(
        "{} columns have invalid types: {}",
        wrong.len(),
        list(&|of| Some(of.written.clone()))
    );
    let hint = match list(&|of| of.instead.clone()) {
        known if wrong.iter().all(|of| of.instead.is_some()) => format!("write {known}"),
        known if known.is_empty() => TYPES.into(),
        known => format!("write {known}; {TYPES}"),
    };
    Err(wrong.swap_remove(0).error.with_message(message).with_hint(hint))
}
