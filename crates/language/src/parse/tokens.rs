//! Tokenizes statements and normalises literals: every string becomes a single-quoted string, and
//! every BYTES literal a hexadecimal one.

use super::dialect::GoogleSql;
use super::spelling::is_blank;
use super::{arrays, position, quoted, spelling};
use sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer};
use std::borrow::Cow;
use tables::internal::Result;
use tables::unescape_bytes;
use tables::{Error, Position};

/// These characters replace the literal prefixes `b`, `r` and `rb` while the tokenizer reads the
/// statement.
const BYTES: char = '\u{1}';
const RAW: char = '\u{3}';
const RAW_BYTES: char = '\u{4}';

pub(super) fn tokenize(dialect: &GoogleSql, sql: &str) -> Result<Vec<TokenWithSpan>> {
    // Leave escapes for `normalise` to resolve, because the tokenizer would drop unknown ones.
    let sql = separate_prefixes(sql);
    let tokenizer = Tokenizer::new(dialect, &sql).with_unescape(false);
    let mut tokens = { tokenizer }.tokenize_with_location().map_err(|error| {
        let line = u32::try_from(error.location.line).unwrap_or(0);
        let column = u32::try_from(error.location.column).unwrap_or(0);
        Error::syntax(error.message)
            .at((line > 0).then_some(Position { line, column }))
            .with_hint("check for an unclosed quote or comment")
    })?;
    tokens.dedup_by(|next, first| join_hexadecimal(first, next) || join_prefix(first, next));
    tokens.iter_mut().try_for_each(normalise)?;
    Ok(spelling::respelled(arrays::typed(joined(tokens))))
}

/// Joins literals in a row, as in `'a' 'b'`. Also shortens `STRUCT<>` to `STRUCT`, because the
/// tokenizer takes the brackets for an operator.
fn joined(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    use Token::{HexStringLiteral as Bytes, SingleQuotedString as Text};
    let mut kept: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    for next in tokens {
        if matches!(next.token, Text(_) | Bytes(_) | Token::Neq) {
            let end = kept.iter().rposition(|token| !is_blank(token)).map_or(0, |last| last + 1);
            let is_field = end > 1 && kept[end - 2].token == Token::Period;
            let is_joined = match (kept[..end].last_mut().map(|last| &mut last.token), &next.token)
            {
                (Some(Text(start)), Text(more)) | (Some(Bytes(start)), Bytes(more)) => {
                    start.push_str(more);
                    true
                }
                (Some(word), Token::Neq) => spelling::is(word, "STRUCT") && !is_field,
                _ => false,
            };
            if is_joined {
                kept.truncate(end);
                continue;
            }
        }
        kept.push(next);
    }
    kept
}

/// Replaces literal prefixes with marker characters, so that the tokenizer reads the prefix and the
/// string as separate tokens. This applies to `b` and `r` if the literal contains a backslash, and
/// always to `rb` and `br`.
///
/// This is needed because the tokenizer ignores escapes in prefixed literals: `b'\''` would end at
/// the second quote, whereas `'\''` is read correctly. The tokenizer does not recognise the `rb`
/// prefix at all.
fn separate_prefixes(sql: &str) -> Cow<'_, str> {
    let mut separated = Cow::Borrowed(sql);
    let is_double = |part: &[u8]| {
        let prefix = part[..2].to_ascii_lowercase();
        matches!(&prefix[..], b"rb" | b"br") && matches!(part[2], b'\'' | b'"')
    };
    if !sql.contains('\\') && !sql.as_bytes().windows(3).any(is_double) {
        return separated;
    }
    for literal in quoted(sql) {
        let before = &sql[..literal.start];
        let word =
            before.trim_end_matches(|char: char| char.is_alphanumeric() || char == '_').len();
        let sign = match &before[word..].to_ascii_lowercase()[..] {
            "b" if sql[literal.clone()].contains('\\') => String::from(BYTES),
            "r" if sql[literal.clone()].contains('\\') => String::from(RAW),
            "rb" | "br" => format!(" {RAW_BYTES}"),
            _ => continue,
        };
        separated.to_mut().replace_range(word..literal.start, &sign);
    }
    separated
}

/// A constructor for a literal token.
type NewToken = fn(String) -> Token;

/// Joins the tokens that [`separate_prefixes`] separated. Returns `false` for other tokens.
fn join_prefix(first: &mut TokenWithSpan, next: &mut TokenWithSpan) -> bool {
    let Token::Char(prefix @ (BYTES | RAW | RAW_BYTES)) = first.token else { return false };
    let (text, [raw, bytes]): (String, [NewToken; 2]) =
        match std::mem::replace(&mut next.token, Token::EOF) {
            Token::SingleQuotedString(text) => {
                (text, [Token::SingleQuotedRawStringLiteral, Token::SingleQuotedByteStringLiteral])
            }
            Token::DoubleQuotedString(text) => {
                (text, [Token::DoubleQuotedRawStringLiteral, Token::DoubleQuotedByteStringLiteral])
            }
            Token::TripleSingleQuotedString(text) => (
                text,
                [
                    Token::TripleSingleQuotedRawStringLiteral,
                    Token::TripleSingleQuotedByteStringLiteral,
                ],
            ),
            Token::TripleDoubleQuotedString(text) => (
                text,
                [
                    Token::TripleDoubleQuotedRawStringLiteral,
                    Token::TripleDoubleQuotedByteStringLiteral,
                ],
            ),
            other => {
                next.token = other;
                return false;
            }
        };
    first.token = match prefix {
        RAW => raw(text),
        RAW_BYTES => bytes(text.replace('\\', "\\\\")),
        _ => bytes(text),
    };
    first.span.end = next.span.end;
    true
}

/// Joins the tokens of `0X1F`, which the tokenizer reads as `0` with an alias. Returns `false` for
/// other tokens.
fn join_hexadecimal(first: &mut TokenWithSpan, next: &TokenWithSpan) -> bool {
    let Token::Word(word) = &next.token else { return false };
    let digits = word.value.strip_prefix('X').filter(|_| word.quote_style.is_none());
    let is_zero = matches!(&first.token, Token::Number(number, false) if number == "0");
    match digits.filter(|_| is_zero && first.span.end == next.span.start) {
        Some(digits) if digits.bytes().all(|digit| digit.is_ascii_hexdigit()) => {
            first.token = Token::HexStringLiteral(digits.to_owned());
            first.span.end = next.span.end;
            true
        }
        _ => false,
    }
}

/// Returns the integer value of a literal such as `0x1F`. Returns `None` for the BYTES literal
/// `x'1F'`, which produces the same token but is one character longer.
fn hexadecimal_integer(digits: &str, token: &TokenWithSpan) -> Option<Result<Token>> {
    let columns = token.span.end.column.saturating_sub(token.span.start.column);
    if columns != digits.len() as u64 + 2 {
        return None;
    }
    let number =
        u64::from_str_radix(digits, 16).map(|number| Token::Number(number.to_string(), false));
    Some(number.map_err(|_| {
        Error::syntax(format!("cannot read `0x{digits}` as INT64")).at(position(token.span))
    }))
}

fn normalise(token: &mut TokenWithSpan) -> Result<()> {
    if let Token::HexStringLiteral(digits) = &token.token
        && let Some(integer) = hexadecimal_integer(digits, token)
    {
        token.token = integer?;
        return Ok(());
    }
    let location = position(token.span);
    let string = |text: &str, quote: Option<char>| {
        let unknown = |escape: String| {
            Error::syntax(format!("invalid escape sequence `{escape}`"))
                .at(location)
                .with_hint("write \\\\ for a backslash, or use a raw string: r'…'")
        };
        unescape(text, quote).map(Token::SingleQuotedString).map_err(unknown)
    };
    // A doubled quote stands for one quote.
    let single = |text: &str| text.replace("''", "'");
    let double = |text: &str| text.replace("\"\"", "\"");
    token.token = match std::mem::replace(&mut token.token, Token::EOF) {
        Token::SingleQuotedString(text) => string(&text, Some('\''))?,
        Token::DoubleQuotedString(text) => string(&text, Some('"'))?,
        Token::TripleSingleQuotedString(text) | Token::TripleDoubleQuotedString(text) => {
            string(&text, None)?
        }
        Token::SingleQuotedRawStringLiteral(text) => Token::SingleQuotedString(single(&text)),
        Token::DoubleQuotedRawStringLiteral(text) => Token::SingleQuotedString(double(&text)),
        Token::TripleSingleQuotedRawStringLiteral(text)
        | Token::TripleDoubleQuotedRawStringLiteral(text) => Token::SingleQuotedString(text),
        token @ (Token::SingleQuotedByteStringLiteral(_)
        | Token::DoubleQuotedByteStringLiteral(_)
        | Token::TripleSingleQuotedByteStringLiteral(_)
        | Token::TripleDoubleQuotedByteStringLiteral(_)) => {
            let text = match token {
                Token::SingleQuotedByteStringLiteral(text) => single(&text),
                Token::DoubleQuotedByteStringLiteral(text) => double(&text),
                Token::TripleSingleQuotedByteStringLiteral(text)
                | Token::TripleDoubleQuotedByteStringLiteral(text) => text,
                _ => String::new(),
            };
            let bytes = unescape_bytes(&text).ok_or_else(|| {
                Error::syntax("invalid escape sequence in a BYTES literal").at(location)
            })?;
            Token::HexStringLiteral(hex::encode(bytes))
        }
        Token::Word(word) if word.quote_style.is_none() && word.value.starts_with('@') => {
            Token::Placeholder(word.value)
        }
        Token::Word(mut word) if word.quote_style == Some('`') => {
            // A name with an invalid escape stays as it is written.
            let written = word.value.replace("``", "`");
            word.value = unescape(&written, None).unwrap_or(written);
            Token::Word(word)
        }
        other => other,
    };
    Ok(())
}

/// Resolves escapes such as `\n`, `\x41`, `\101` and `\u00e9`, and doubled quotes.
///
/// # Errors
/// Returns the first escape that is not valid in GoogleSQL.
fn unescape(text: &str, quote: Option<char>) -> std::result::Result<String, String> {
    let mut meant = String::with_capacity(text.len());
    let mut rest = text.chars();
    while let Some(char) = rest.next() {
        if Some(char) == quote {
            rest.next(); // skips the second quote
        }
        if char != '\\' {
            meant.push(char);
            continue;
        }
        let Some(escape) = rest.next() else { return Err("\\".into()) };
        let mut code = |digits: usize, radix: u32| {
            let text: String = rest.by_ref().take(digits).collect();
            let all = text.len() == digits && text.chars().all(|digit| digit.is_digit(radix));
            let code = all.then(|| u32::from_str_radix(&text, radix).ok()).flatten();
            code.and_then(char::from_u32).ok_or_else(|| format!("\\{escape}{text}"))
        };
        meant.push(match escape {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            '\\' | '?' | '"' | '\'' | '`' => escape,
            'x' | 'X' => code(2, 16)?,
            'u' => code(4, 16)?,
            'U' => code(8, 16)?,
            '0'..='3' => {
                let low = code(2, 8)?;
                let high = escape.to_digit(8).unwrap_or(0) << 6;
                char::from_u32(high + u32::from(low)).ok_or_else(|| format!("\\{escape}"))?
            }
            _ => return Err(format!("\\{escape}")),
        });
    }
    Ok(meant)
}
