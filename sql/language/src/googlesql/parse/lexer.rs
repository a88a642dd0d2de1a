//! Splits a statement into GoogleSQL's tokens.
//!
//! `sqlparser`'s tokenizer has the signs of all its dialects, and no way to turn them off. It would
//! read `a<@p` with PostgreSQL's `<@`, and end `b'\''` at the second quote.

use super::position;
use super::tokens::{literal, quoted_name};
use crate::syntax::chains::NAME_PARTS_MAX;
use crate::syntax::split::{comment_end, line_end, quoted_end};
use sqlparser::ast::DollarQuotedString;
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan, Whitespace};
use std::ops::Range;
use tables::{Code, Error, Result};

/// Each sign comes before those that are a prefix of it.
#[rustfmt::skip]
static SIGNS: &[(&str, Token)] = &[
    (",", Token::Comma), ("(", Token::LParen), (")", Token::RParen), (".", Token::Period),
    ("[", Token::LBracket), ("]", Token::RBracket), ("{", Token::LBrace), ("}", Token::RBrace),
    ("=>", Token::RArrow), ("==", Token::DoubleEq), ("=", Token::Eq), ("!=", Token::Neq),
    ("<=>", Token::Spaceship), ("<=", Token::LtEq), ("<>", Token::Neq), ("<<", Token::ShiftLeft),
    ("<@", Token::ArrowAt), ("<", Token::Lt),
    (">=", Token::GtEq), (">>", Token::ShiftRight), (">", Token::Gt),
    ("->>", Token::LongArrow), ("->", Token::Arrow), ("-", Token::Minus), ("+", Token::Plus),
    ("*", Token::Mul), ("/", Token::Div), ("%", Token::Mod), ("^", Token::Caret),
    ("||", Token::StringConcat), ("|>", Token::VerticalBarRightAngleBracket), ("|", Token::Pipe),
    ("&&", Token::Overlap), ("&", Token::Ampersand), (";", Token::SemiColon),
    ("::", Token::DoubleColon), (":=", Token::Assignment), (":", Token::Colon),
    ("~~*", Token::DoubleTildeAsterisk), ("~~", Token::DoubleTilde),
    ("~*", Token::TildeAsterisk), ("~", Token::Tilde),
    ("!~~*", Token::ExclamationMarkDoubleTildeAsterisk), ("!~~", Token::ExclamationMarkDoubleTilde),
    ("!~*", Token::ExclamationMarkTildeAsterisk), ("!~", Token::ExclamationMarkTilde),
    ("!", Token::ExclamationMark), ("@>", Token::AtArrow), ("@@", Token::AtAt),
];

/// A token, and the length of its text in bytes.
type Lexeme = (Token, usize);

/// Calls `emit` with each token and its bytes. A run of white space and comments is one space.
pub(super) fn scan(sql: &str, mut emit: impl FnMut(TokenWithSpan, Range<usize>)) -> Result<()> {
    let mut start = Location::new(1, 1);
    let mut offset = 0;
    // The dots of the current name.
    let (mut dots, mut follows_dot) = (0, false);
    while offset < sql.len() {
        let located = |error: Error| error.at(position(Span::new(start, start)));
        let (token, length) = next(&sql[offset..]).map_err(located)?;
        (dots, follows_dot) = match token {
            Token::Whitespace(_) => (dots, follows_dot),
            Token::Period => (dots + 1, true),
            Token::Word(_) if follows_dot => (dots, false),
            _ => (0, false),
        };
        if dots == NAME_PARTS_MAX {
            let message = format!("a name has more than {NAME_PARTS_MAX} parts");
            return Err(located(Error::new(Code::Limit, message)));
        }
        let end = sql[offset..offset + length].chars().fold(start, |at, char| match char {
            '\n' => Location::new(at.line + 1, 1),
            _ => Location::new(at.line, at.column + 1),
        });
        emit(TokenWithSpan::at(token, start, end), offset..offset + length);
        (start, offset) = (end, offset + length);
    }
    Ok(())
}

fn next(text: &str) -> Result<Lexeme> {
    if let length @ 1.. = blank_length(text) {
        return Ok((Token::Whitespace(Whitespace::Space), length));
    }
    match text.as_bytes() {
        [b'/', b'*', ..] => Err(unterminated("comment")),
        [b'0', b'x' | b'X', ..] => hexadecimal(text),
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => Ok(number(text)),
        [b'a'..=b'z' | b'A'..=b'Z' | b'_' | b'\'' | b'"', ..] => word_or_literal(text),
        [b'`', ..] => name(text).map(|(name, length)| (Token::make_word(&name, Some('`')), length)),
        [b'<', b'@', b'a'..=b'z' | b'A'..=b'Z' | b'_' | b'`', ..] => Ok((Token::Lt, 1)),
        [b'@', b'>' | b'@', ..] => Ok(sign(text)),
        [b'@', ..] => parameter(text),
        [b'$' | b'?', ..] => foreign(text),
        _ if text.starts_with(char::is_alphabetic) => word_or_literal(text),
        _ => Ok(sign(text)),
    }
}

/// The length of the white space and the closed comments at the start.
fn blank_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let mut end = 0;
    loop {
        end = text.len() - text[end..].trim_start().len();
        end = match bytes[end..] {
            [b'#', ..] | [b'-', b'-', ..] => line_end(bytes, end),
            [b'/', b'*', ..] if let Some(after) = comment_end(bytes, end + 2) => after,
            _ => return end,
        };
    }
}

/// The end of the bytes from `start` on that pass a test.
fn run_end(text: &str, start: usize, test: fn(&u8) -> bool) -> usize {
    start + text.as_bytes()[start..].iter().take_while(|byte| test(byte)).count()
}

/// The length of the word at the start. Beyond ASCII, only white space ends it, because many
/// scripts need marks that are not letters.
fn word_length(text: &str) -> usize {
    let is_sign = |char: char| char.is_ascii() && !char.is_ascii_alphanumeric() && char != '_';
    text.find(|char: char| is_sign(char) || char.is_whitespace()).unwrap_or(text.len())
}

fn sign(text: &str) -> Lexeme {
    if let Some((sign, token)) = SIGNS.iter().find(|(sign, _)| text.starts_with(sign)) {
        return (token.clone(), sign.len());
    }
    let char = text.chars().next().unwrap_or_default();
    (Token::Char(char), char.len_utf8())
}

fn hexadecimal(text: &str) -> Result<Lexeme> {
    let end = run_end(text, 2, u8::is_ascii_hexdigit);
    let value = u64::from_str_radix(&text[2..end], 16)
        .map_err(|_| Error::syntax(format!("cannot read `{}` as INT64", &text[..end])))?;
    Ok((Token::Number(value.to_string(), false), end))
}

fn number(text: &str) -> Lexeme {
    let digits_end = |start| run_end(text, start, u8::is_ascii_digit);
    let mut end = digits_end(0);
    if text[end..].starts_with('.') {
        end = digits_end(end + 1);
    }
    if let [b'e' | b'E', b'0'..=b'9', ..] | [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] =
        text.as_bytes()[end..]
    {
        end = digits_end(end + 2);
    }
    let is_long = text[end..].starts_with('L');
    (Token::Number(text[..end].to_owned(), is_long), end + usize::from(is_long))
}

fn word_or_literal(text: &str) -> Result<Lexeme> {
    let (word, rest) = text.split_at(word_length(text));
    let prefixes: &[&str] = match rest.as_bytes() {
        [b'\'', ..] => &["", "r", "b", "rb", "br", "x", "n", "e"],
        [b'"', ..] => &["", "r", "b", "rb", "br"],
        _ => &[],
    };
    let Some(prefix) = prefixes.iter().find(|prefix| word.eq_ignore_ascii_case(prefix)) else {
        return Ok((Token::make_word(word, None), word.len()));
    };
    let bytes = rest.as_bytes();
    let quotes = if bytes.starts_with(&[bytes[0]; 3]) { 3 } else { 1 };
    let end = quoted_end(bytes, quotes, bytes[0], quotes);
    let end = end.ok_or_else(|| unterminated("string literal"))?;
    let quote = (quotes == 1).then_some(bytes[0].into());
    Ok((literal(prefix, &rest[quotes..end - quotes], quote)?, word.len() + end))
}

/// Reads a name with or without backticks. Its length is 0 if there is none.
fn name(text: &str) -> Result<(String, usize)> {
    if !text.starts_with('`') {
        let end = word_length(text);
        return Ok((text[..end].to_owned(), end));
    }
    let end = quoted_end(text.as_bytes(), 1, b'`', 1).ok_or_else(|| unterminated("quoted name"))?;
    Ok((quoted_name(&text[1..end - 1]), end))
}

/// Reads a parameter, or only its `@` if no name follows, as in a hint.
fn parameter(text: &str) -> Result<Lexeme> {
    let start = 1 + blank_length(&text[1..]);
    Ok(match name(&text[start..])? {
        (_, 0) => (Token::AtSign, 1),
        (name, length) => (Token::Placeholder(format!("@{name}")), start + length),
    })
}

/// Reads what other databases write: `?`, `$1` and `$tag$text$tag$`.
fn foreign(text: &str) -> Result<Lexeme> {
    let end = 1 + word_length(&text[1..]);
    if !text.starts_with('$') || !text[end..].starts_with('$') {
        return Ok((Token::Placeholder(text[..end].to_owned()), end));
    }
    let (delimiter, rest) = text.split_at(end + 1);
    let (value, _) = rest.split_once(delimiter).ok_or_else(|| unterminated("string literal"))?;
    let tag = (end > 1).then(|| text[1..end].to_owned());
    let string = DollarQuotedString { value: value.to_owned(), tag };
    Ok((Token::DollarQuotedString(string), value.len() + 2 * delimiter.len()))
}

fn unterminated(what: &str) -> Error {
    Error::syntax(format!("Unterminated {what}"))
        .with_hint("check for an unclosed quote or comment")
}
