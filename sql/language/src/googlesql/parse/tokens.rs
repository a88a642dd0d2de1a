//! Tokenizes statements and normalises literals: every string becomes a single-quoted string, and
//! every BYTES literal a hexadecimal one.

use super::spelling::is_blank;
use super::{lexer, spelling};
use sqlparser::tokenizer::{Token, TokenWithSpan};
use tables::Result;
use tables::{Error, unescape_bytes};

/// The functions whose second argument can be a lambda.
const WITH_LAMBDA: [&str; 3] = ["ARRAY_FILTER", "ARRAY_INCLUDES", "ARRAY_TRANSFORM"];

pub(super) fn tokenize(sql: &str) -> Result<Vec<TokenWithSpan>> {
    let mut tokens = Vec::new();
    lexer::scan(sql, |token, _| tokens.push(token))?;
    mark_operators(&mut tokens);
    Ok(spelling::respelled(joined(tokens)))
}

/// Makes `&&` and the `->` of JSON custom operators. The parser would refuse the first, and take
/// the second for a lambda. Only the first arrow of an argument that can be a lambda stays.
fn mark_operators(tokens: &mut [TokenWithSpan]) {
    #[derive(Default)]
    struct Brackets {
        takes_lambda: bool,
        expects_arrow: bool,
    }
    let (mut inner, mut outer) = (Brackets::default(), Vec::new());
    let mut takes_lambda = false;
    for TokenWithSpan { token, .. } in tokens.iter_mut().filter(|token| !is_blank(token)) {
        match token {
            Token::LParen | Token::LBracket => {
                outer.push(inner);
                inner = Brackets { takes_lambda, expects_arrow: false };
            }
            Token::RParen | Token::RBracket => inner = outer.pop().unwrap_or_default(),
            Token::Comma => inner.expects_arrow = inner.takes_lambda,
            Token::Arrow if inner.expects_arrow => inner.expects_arrow = false,
            Token::Arrow | Token::Overlap => {
                *token = Token::CustomBinaryOperator(token.to_string())
            }
            _ => {}
        }
        takes_lambda = matches!(token, Token::Word(word)
            if WITH_LAMBDA.iter().any(|name| word.value.eq_ignore_ascii_case(name)));
    }
}

/// Joins literals in a row, as in `'a' 'b'`. Also shortens `STRUCT<>` to `STRUCT`, because the
/// lexer takes the brackets for an operator.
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

/// Reads the text between the quotes of a literal. `prefix` is in lower case, and `quote` is `None`
/// for triple quotes.
pub(super) fn literal(prefix: &str, text: &str, quote: Option<char>) -> Result<Token> {
    // A doubled quote stands for one quote.
    let raw = || match quote.map(String::from) {
        Some(quote) => text.replace(&quote.repeat(2), &quote),
        None => text.to_owned(),
    };
    Ok(match prefix {
        "r" => Token::SingleQuotedString(raw()),
        "rb" | "br" => Token::HexStringLiteral(hex::encode(raw())),
        "b" => {
            let invalid = || Error::syntax("invalid escape sequence in a BYTES literal");
            Token::HexStringLiteral(hex::encode(unescape_bytes(&raw()).ok_or_else(invalid)?))
        }
        "x" => Token::HexStringLiteral(text.to_owned()),
        "n" => Token::NationalStringLiteral(text.to_owned()),
        _ => Token::SingleQuotedString(unescape(text, quote).map_err(|escape| {
            Error::syntax(format!("invalid escape sequence `{escape}`"))
                .with_hint("write \\\\ for a backslash, or use a raw string: r'…'")
        })?),
    })
}

/// Reads the text between backticks. A name with an invalid escape stays as it is written.
pub(super) fn quoted_name(text: &str) -> String {
    let written = text.replace("``", "`");
    unescape(&written, None).unwrap_or(written)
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
