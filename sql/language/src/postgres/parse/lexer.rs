//! Splits a text into the tokens of PostgreSQL.

use sqlparser::tokenizer::{Location, Span};
use tables::postgres::{NAME_BYTES_MAX, SqlState};
use tables::{Error, Result};

const OPERATOR_CHARS: &[u8] = b"+-*/<>=~!@#%^&|`?";

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Kind {
    /// A keyword or a name, in lower case.
    Word,
    /// A name in double quotes.
    Quoted,
    Number,
    String,
    /// `$1`.
    Parameter,
    Operator,
    /// Punctuation: one of `( ) [ ] , ; . : :: := =>`.
    Sign,
    End,
}

#[derive(Clone, Debug)]
pub(crate) struct Token {
    pub kind: Kind,
    /// The content, without quotes and escapes.
    pub text: String,
    /// The bytes of the statement that it takes.
    pub bytes: std::ops::Range<usize>,
    pub span: Span,
    /// The content of the last comment `/*@ … */` between the previous token and this one.
    pub hints: Option<std::ops::Range<usize>>,
}

struct Lexer<'t> {
    text: &'t str,
    at: usize,
    hints: Option<std::ops::Range<usize>>,
}

/// The last token is always an `End`.
pub(crate) fn tokens(text: &str) -> Result<Vec<Token>> {
    let (mut lexer, mut tokens) = (Lexer { text, at: 0, hints: None }, Vec::new());
    let (mut location, mut counted) = (Location::new(1, 1), 0);
    loop {
        let skipped = lexer.skip_blanks();
        let (start, hints) = (lexer.at, lexer.hints.take());
        for char in text[counted..start].chars() {
            location = if char == '\n' {
                Location::new(location.line + 1, 1)
            } else {
                Location::new(location.line, location.column + 1)
            };
        }
        counted = start;
        let span = Span::new(location, location);
        let (kind, text) = skipped
            .and_then(|()| lexer.token())
            .map_err(|error| error.at(crate::googlesql::parse::position(span)))?;
        let is_last = kind == Kind::End;
        tokens.push(Token { kind, text, bytes: start..lexer.at, span, hints });
        if is_last {
            return Ok(tokens);
        }
    }
}

fn is_letter(byte: u8) -> bool {
    byte.is_ascii_alphabetic() || byte == b'_' || !byte.is_ascii()
}

fn name(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(NAME_BYTES_MAX));
    text
}

impl<'t> Lexer<'t> {
    fn rest(&self) -> &'t [u8] {
        &self.text.as_bytes()[self.at..]
    }

    fn take_while(&mut self, is_part: impl Fn(u8) -> bool) -> &'t str {
        self.take(self.rest().iter().take_while(|byte| is_part(**byte)).count())
    }

    fn take(&mut self, count: usize) -> &'t str {
        self.at += count;
        &self.text[self.at - count..self.at]
    }

    fn skip_blanks(&mut self) -> Result<()> {
        loop {
            match self.rest() {
                [b'-', b'-', ..] => drop(self.take_while(|byte| byte != b'\n' && byte != b'\r')),
                [b'/', b'*', ..] => self.skip_comment()?,
                [byte, ..] if byte.is_ascii_whitespace() => self.at += 1,
                _ => return Ok(()),
            }
        }
    }

    fn skip_comment(&mut self) -> Result<()> {
        let (mut depth, mut length) = (1, 2);
        while depth > 0 {
            (depth, length) = match self.rest()[length..] {
                [b'/', b'*', ..] => (depth + 1, length + 2),
                [b'*', b'/', ..] => (depth - 1, length + 2),
                [_, ..] => (depth, length + 1),
                [] => return Err(Error::syntax("unterminated /* comment")),
            };
        }
        if self.rest().starts_with(b"/*@") && self.rest()[..length].contains(&b'=') {
            self.hints = Some(self.at + 3..self.at + length - 2);
        }
        self.at += length;
        Ok(())
    }

    fn token(&mut self) -> Result<(Kind, String)> {
        Ok(match self.rest() {
            [] => (Kind::End, String::new()),
            [b'\'', ..] => (Kind::String, self.string(0, false)?),
            [b'n' | b'N', b'\'', ..] => (Kind::String, self.string(1, false)?),
            [b'e' | b'E', b'\'', ..] => (Kind::String, with_escapes(&self.string(1, true)?)?),
            [b'b' | b'B' | b'x' | b'X', b'\'', ..] => {
                return Err(Error::unsupported("bit strings are not supported"));
            }
            [b'u' | b'U', b'&', b'\'', ..] => {
                (Kind::String, self.string(2, false).and_then(|text| self.unicode(&text))?)
            }
            [b'u' | b'U', b'&', b'"', ..] => {
                (Kind::Quoted, name(self.identifier(2).and_then(|text| self.unicode(&text))?))
            }
            [b'"', ..] => (Kind::Quoted, name(self.identifier(0)?)),
            [b'$', b'0'..=b'9', ..] => (
                Kind::Parameter,
                (self.take(1), self.take_while(|byte| byte.is_ascii_digit())).1.into(),
            ),
            [b'$', ..] => (Kind::String, self.dollars()?),
            [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => (Kind::Number, self.number()?),
            [b':', b':' | b'=', ..] => (Kind::Sign, self.take(2).into()),
            [byte, ..] if is_letter(*byte) => {
                let word = self
                    .take_while(|byte| is_letter(byte) || byte.is_ascii_digit() || byte == b'$');
                (Kind::Word, name(word.to_ascii_lowercase()))
            }
            [byte, ..] if OPERATOR_CHARS.contains(byte) => match self.operator() {
                "=>" => (Kind::Sign, "=>".into()),
                "!=" => (Kind::Operator, "<>".into()),
                operator => (Kind::Operator, operator.into()),
            },
            _ => (Kind::Sign, self.take(1).into()),
        })
    }

    fn number(&mut self) -> Result<String> {
        let start = self.at;
        self.take_while(|byte| byte.is_ascii_digit());
        if self.rest().starts_with(b".") {
            self.at += 1;
            self.take_while(|byte| byte.is_ascii_digit());
        }
        if let [b'e' | b'E', b'0'..=b'9', ..] | [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] =
            self.rest()
        {
            self.at += 2;
            self.take_while(|byte| byte.is_ascii_digit());
        }
        if self.rest().first().is_some_and(|byte| is_letter(*byte)) {
            return Err(Error::syntax("trailing junk after numeric literal"));
        }
        Ok(self.text[start..self.at].into())
    }

    /// An operator ends with `+` or `-` only if it has a character that SQL's own operators lack.
    fn operator(&mut self) -> &'t str {
        let rest = self.rest();
        let continues = |at: &usize| {
            OPERATOR_CHARS.contains(&rest[*at])
                && !matches!(rest[*at..], [b'-', b'-', ..] | [b'/', b'*', ..])
        };
        let mut length = (0..rest.len().min(NAME_BYTES_MAX)).take_while(continues).count();
        if !rest[..length].iter().any(|byte| b"~!@#%^&|`?".contains(byte)) {
            while length > 1 && matches!(rest[length - 1], b'+' | b'-') {
                length -= 1;
            }
        }
        self.take(length)
    }

    /// Reads up to the closing quote, and removes the first of two quotes. Escapes stay.
    fn quoted(&mut self, has_escapes: bool) -> Result<String> {
        let (quote, mut text) = (self.take(1).as_bytes()[0], String::new());
        loop {
            text.push_str(self.take_while(|byte| byte != quote && !(has_escapes && byte == b'\\')));
            match *self.rest() {
                [] | [b'\\'] => {
                    return Err(Error::syntax("unterminated quoted string or identifier"));
                }
                [b'\\', next, ..] => text.push_str(self.take(1 + usize::from(next.is_ascii()))),
                [_, next, ..] if next == quote => text.push_str(&self.take(2)[1..]),
                _ => return Ok((self.take(1), text).1),
            }
        }
    }

    fn identifier(&mut self, prefix: usize) -> Result<String> {
        self.at += prefix;
        Some(self.quoted(false)?)
            .filter(|text| !text.is_empty())
            .ok_or_else(|| Error::syntax("zero-length delimited identifier"))
    }

    /// A string continues after blanks that include a line break.
    fn string(&mut self, prefix: usize, has_escapes: bool) -> Result<String> {
        self.at += prefix;
        let mut text = String::new();
        loop {
            text += &self.quoted(has_escapes)?;
            let end = self.at;
            let skipped = self.skip_blanks().map(|()| &self.text[end..self.at]).unwrap_or_default();
            if !(self.rest().starts_with(b"'")
                && skipped.contains(['\n', '\r'])
                && !skipped.contains("/*"))
            {
                self.at = end;
                return Ok(text);
            }
        }
    }

    fn dollars(&mut self) -> Result<String> {
        let start = self.at;
        self.at += 1;
        self.take_while(|byte| is_letter(byte) || byte.is_ascii_digit());
        if !self.rest().starts_with(b"$") {
            return Err(Error::syntax("syntax error at or near \"$\""));
        }
        self.at += 1;
        let tag = &self.text[start..self.at];
        let length = self.text[self.at..]
            .find(tag)
            .ok_or_else(|| Error::syntax("unterminated dollar-quoted string"))?;
        Ok(self.take(length + tag.len())[..length].into())
    }

    /// Applies the escapes of `U&'…'`, with the character that a clause `UESCAPE` may choose.
    fn unicode(&mut self, text: &str) -> Result<String> {
        let (end, mut escape) = (self.at, '\\');
        self.skip_blanks()?;
        if self.take_while(is_letter).eq_ignore_ascii_case("uescape") {
            self.skip_blanks()?;
            let chosen =
                self.rest().starts_with(b"'").then(|| self.string(0, false)).transpose()?;
            let is_valid = |char: &char| !char.is_ascii_hexdigit() && !"+'\" \t\n".contains(*char);
            escape = chosen
                .and_then(|text| text.parse().ok())
                .filter(is_valid)
                .ok_or_else(invalid_escape)?;
        } else {
            self.at = end;
        }
        let (mut units, mut rest) = (Vec::new(), text);
        while let Some((before, after)) = rest.split_once(escape) {
            units.extend(before.encode_utf16());
            rest = match (after.strip_prefix(escape), after.strip_prefix('+')) {
                (Some(after), _) => (units.extend(escape.to_string().encode_utf16()), after).1,
                (_, Some(after)) => code_point(after, 6, &mut units)?,
                _ => code_point(after, 4, &mut units)?,
            };
        }
        units.extend(rest.encode_utf16());
        String::from_utf16(&units).map_err(|_| invalid_escape())
    }
}

fn invalid_escape() -> Error {
    Error::syntax("invalid Unicode escape")
}

/// Reads hexadecimal digits as UTF-16, and returns the text after them.
fn code_point<'t>(text: &'t str, digits: usize, units: &mut Vec<u16>) -> Result<&'t str> {
    let (number, rest) = text
        .split_at_checked(digits)
        .filter(|(number, _)| !number.contains('+'))
        .ok_or_else(invalid_escape)?;
    match u32::from_str_radix(number, 16).map_err(|_| invalid_escape())? {
        0 => return Err(invalid_escape()),
        unit @ 1..=0xffff => units.push(unit as u16),
        wide => units
            .extend(char::from_u32(wide).ok_or_else(invalid_escape)?.to_string().encode_utf16()),
    }
    Ok(rest)
}

/// Applies the escapes of `E'…'`.
fn with_escapes(text: &str) -> Result<String> {
    let (mut bytes, mut rest) = (Vec::new(), text);
    while let Some((before, after)) = rest.split_once('\\') {
        bytes.extend(before.bytes());
        rest = after;
        if after.starts_with(['u', 'U']) {
            let mut units = Vec::new();
            rest = code_point(&after[1..], if after.starts_with('u') { 4 } else { 8 }, &mut units)?;
            if let Some(low) =
                rest.strip_prefix("\\u").filter(|_| (0xd800..0xdc00).contains(&units[0]))
            {
                rest = code_point(low, 4, &mut units)?;
            }
            bytes.extend(String::from_utf16(&units).map_err(|_| invalid_escape())?.bytes());
        } else if after.starts_with(|char: char| char.is_ascii()) {
            let (byte, length) = escaped_byte(after.as_bytes());
            bytes.push(byte);
            rest = &after[length..];
        }
    }
    bytes.extend(rest.bytes());
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    text.ok_or_else(|| {
        SqlState::CharacterNotInRepertoire.error("invalid byte sequence for encoding \"UTF8\"")
    })
}

/// The byte that the text after a backslash stands for, and the length of that text. `COPY` has the
/// same escapes.
pub fn escaped_byte(after: &[u8]) -> (u8, usize) {
    let number = |from: usize, most: usize, radix: u32| {
        let digits =
            after.iter().skip(from).take(most).map_while(|byte| char::from(*byte).to_digit(radix));
        digits.fold((0_u8, from), |(byte, length), digit| {
            (byte.wrapping_mul(radix as u8) + digit as u8, length + 1)
        })
    };
    match *after {
        [b'0'..=b'7', ..] => number(0, 3, 8),
        [b'x', digit, ..] if digit.is_ascii_hexdigit() => number(1, 2, 16),
        [b'b', ..] => (8, 1),
        [b'f', ..] => (12, 1),
        [b'n', ..] => (b'\n', 1),
        [b'r', ..] => (b'\r', 1),
        [b't', ..] => (b'\t', 1),
        [other, ..] => (other, 1),
        [] => (b'\\', 0),
    }
}
