//! JSON documents, normalised as in Cloud Spanner.
//!
//! - There is no whitespace outside strings.
//! - Object members are sorted bytewise by name. If several members have the same name, the first
//!   is kept.
//! - Integers from the smallest INT64 to the largest UINT64 are kept. Other numbers become the
//!   nearest FLOAT64. If that changes the decimal value, the document is rejected, unless the
//!   caller allows it with [`Numbers`].

use std::collections::BTreeMap;
use std::fmt::{self, Write};

/// The maximum nesting depth of arrays and objects (as in Cloud Spanner). It also bounds the
/// recursion depth of every function that processes a document.
pub const DEPTH_MAX: usize = 80;

/// A JSON document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Json {
    /// `null`
    Null,
    /// `true` or `false`
    Bool(bool),
    /// The text of a number.
    Number(String),
    /// A string, with the quotes removed and the escapes decoded.
    String(String),
    /// The elements of an array.
    Array(Vec<Json>),
    /// An object's members, keyed by name.
    Object(BTreeMap<String, Json>),
}

/// How to handle numbers that a FLOAT64 cannot represent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Numbers {
    /// Numbers that a FLOAT64 cannot represent are rejected.
    Exact,
    /// Numbers that a FLOAT64 cannot represent are rounded.
    Rounded,
    /// All numbers are kept exactly as written.
    AsWritten,
}

impl Json {
    /// Parses a document.
    ///
    /// # Errors
    /// Returns the reason why `text` is not a valid document, usually with the position.
    pub fn parse(text: &str, numbers: Numbers) -> Result<Json, String> {
        let mut reader = Reader { text, at: 0, numbers };
        let json = reader.value(0)?;
        reader.skip_blanks();
        match reader.peek() {
            None => Ok(json),
            Some(_) => Err(reader.expected("the end")),
        }
    }

    /// Converts a float. Returns `None` if it is infinite or NaN.
    pub fn from_float(float: f64) -> Option<Json> {
        float.is_finite().then(|| Json::Number(float_text(float)))
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Json::Null => f.write_str("null"),
            Json::Bool(value) => write!(f, "{value}"),
            Json::Number(text) => f.write_str(text),
            Json::String(text) => write_string(f, text),
            Json::Array(elements) => {
                f.write_char('[')?;
                for (index, element) in elements.iter().enumerate() {
                    f.write_str(if index > 0 { "," } else { "" })?;
                    element.fmt(f)?;
                }
                f.write_char(']')
            }
            Json::Object(members) => {
                f.write_char('{')?;
                for (index, (name, member)) in members.iter().enumerate() {
                    f.write_str(if index > 0 { "," } else { "" })?;
                    write_string(f, name)?;
                    f.write_char(':')?;
                    member.fmt(f)?;
                }
                f.write_char('}')
            }
        }
    }
}

fn write_string(f: &mut fmt::Formatter<'_>, text: &str) -> fmt::Result {
    f.write_char('"')?;
    let mut plain = 0;
    for (at, byte) in text.bytes().enumerate() {
        let escape = match byte {
            b'"' => "\\\"",
            b'\\' => "\\\\",
            b'\n' => "\\n",
            b'\r' => "\\r",
            b'\t' => "\\t",
            0x08 => "\\b",
            0x0c => "\\f",
            0x00..0x20 => "",
            _ => continue,
        };
        f.write_str(&text[plain..at])?;
        match escape {
            "" => write!(f, "\\u{byte:04x}")?,
            escape => f.write_str(escape)?,
        }
        plain = at + 1;
    }
    f.write_str(&text[plain..])?;
    f.write_char('"')
}

/// Parses a string from left to right. Its methods are mutually recursive, at most [`DEPTH_MAX`]
/// levels deep.
struct Reader<'t> {
    text: &'t str,
    /// The byte offset.
    at: usize,
    numbers: Numbers,
}

type Read<T> = Result<T, String>;

impl Reader<'_> {
    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn skip_blanks(&mut self) {
        while matches!(self.peek(), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
    }

    /// Skips whitespace, and consumes the next character if it is `expected`.
    fn eat(&mut self, expected: u8) -> bool {
        self.skip_blanks();
        let is_next = self.peek() == Some(expected);
        self.at += usize::from(is_next);
        is_next
    }

    fn wrong(&self, what: impl fmt::Display) -> String {
        let before = self.text.get(..self.at).map_or(0, |before| before.chars().count());
        format!("{what} at character {}", before + 1)
    }

    fn expected(&self, what: &str) -> String {
        match self.peek() {
            None => format!("the text ends where {what} is expected"),
            Some(_) => self.wrong(format_args!("expected {what}")),
        }
    }

    fn value(&mut self, depth: usize) -> Read<Json> {
        self.skip_blanks();
        match self.peek() {
            Some(b'{' | b'[') if depth == DEPTH_MAX => {
                Err(format!("more than {DEPTH_MAX} arrays and objects inside each other"))
            }
            Some(b'{') => self.object(depth),
            Some(b'[') => self.array(depth),
            Some(b'"') => self.string().map(Json::String),
            Some(b'-' | b'0'..=b'9') => self.number().map(Json::Number),
            _ => {
                let words = [
                    ("null", Json::Null),
                    ("true", Json::Bool(true)),
                    ("false", Json::Bool(false)),
                ];
                let rest = &self.text[self.at..];
                let found = words.into_iter().find(|(word, _)| rest.starts_with(word));
                let (word, json) = found.ok_or_else(|| self.expected("a value"))?;
                self.at += word.len();
                Ok(json)
            }
        }
    }

    fn array(&mut self, depth: usize) -> Read<Json> {
        self.at += 1;
        let mut elements = Vec::new();
        if self.eat(b']') {
            return Ok(Json::Array(elements));
        }
        loop {
            elements.push(self.value(depth + 1)?);
            if self.eat(b']') {
                return Ok(Json::Array(elements));
            }
            if !self.eat(b',') {
                return Err(self.expected("`,` or `]`"));
            }
        }
    }

    fn object(&mut self, depth: usize) -> Read<Json> {
        self.at += 1;
        let mut members = BTreeMap::new();
        if self.eat(b'}') {
            return Ok(Json::Object(members));
        }
        loop {
            self.skip_blanks();
            if self.peek() != Some(b'"') {
                return Err(self.expected("a name in double quotes"));
            }
            let name = self.string()?;
            if !self.eat(b':') {
                return Err(self.expected("`:`"));
            }
            let member = self.value(depth + 1)?;
            members.entry(name).or_insert(member);
            if self.eat(b'}') {
                return Ok(Json::Object(members));
            }
            if !self.eat(b',') {
                return Err(self.expected("`,` or `}`"));
            }
        }
    }

    fn string(&mut self) -> Read<String> {
        self.at += 1;
        let mut string = String::new();
        loop {
            let rest = &self.text[self.at..];
            let plain = rest.bytes().position(|byte| matches!(byte, b'"' | b'\\' | 0x00..0x20));
            let plain = plain.unwrap_or(rest.len());
            string.push_str(&rest[..plain]);
            self.at += plain;
            match self.peek() {
                Some(b'"') => {
                    self.at += 1;
                    return Ok(string);
                }
                Some(b'\\') => string.push(self.escape()?),
                Some(_) => return Err(self.wrong("a control character without an escape")),
                None => return Err(self.expected("`\"`")),
            }
        }
    }

    fn escape(&mut self) -> Read<char> {
        let wrong = self.wrong("invalid escape sequence");
        self.at += 1;
        let escaped = self.peek().ok_or_else(|| wrong.clone())?;
        self.at += 1;
        Ok(match escaped {
            b'"' | b'\\' | b'/' => char::from(escaped),
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => {
                let first = self.hexadecimal().ok_or_else(|| wrong.clone())?;
                // A character beyond U+FFFF is written as two escapes, which form a UTF-16
                // surrogate pair.
                let is_half = (0xd800..0xdc00).contains(&first);
                let code = if is_half && self.text[self.at..].starts_with("\\u") {
                    self.at += 2;
                    let second = self.hexadecimal().ok_or_else(|| wrong.clone())?;
                    let low = second.checked_sub(0xdc00).filter(|low| *low < 0x400);
                    let low = low.ok_or_else(|| wrong.clone())?;
                    0x10000 + ((first - 0xd800) << 10) + low
                } else {
                    first
                };
                char::from_u32(code).ok_or(wrong)?
            }
            _ => return Err(wrong),
        })
    }

    fn hexadecimal(&mut self) -> Option<u32> {
        let digits = self.text.get(self.at..self.at + 4)?;
        self.at += 4;
        let all = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        all.then(|| u32::from_str_radix(digits, 16).ok()).flatten()
    }

    fn number(&mut self) -> Read<String> {
        let start = self.at;
        self.at += usize::from(self.peek() == Some(b'-'));
        let whole = self.digits();
        let is_padded = whole.len() > 1 && whole.starts_with('0');
        let mut is_valid = !whole.is_empty() && !is_padded;
        if self.peek() == Some(b'.') {
            self.at += 1;
            is_valid &= !self.digits().is_empty();
        }
        if matches!(self.peek(), Some(b'e' | b'E')) {
            self.at += 1;
            self.at += usize::from(matches!(self.peek(), Some(b'+' | b'-')));
            is_valid &= !self.digits().is_empty();
        }
        let text = &self.text[start..self.at];
        if !is_valid {
            self.at = start;
            return Err(self.wrong("invalid number"));
        }
        normal_number(text, self.numbers)
    }

    fn digits(&mut self) -> &str {
        let start = self.at;
        while matches!(self.peek(), Some(b'0'..=b'9')) {
            self.at += 1;
        }
        &self.text[start..self.at]
    }
}

fn normal_number(text: &str, numbers: Numbers) -> Read<String> {
    if numbers == Numbers::AsWritten {
        return Ok(text.to_owned());
    }
    if let Ok(int) = text.parse::<i64>() {
        return Ok(int.to_string());
    }
    if let Ok(int) = text.parse::<u64>() {
        return Ok(int.to_string());
    }
    let float = text.parse::<f64>().ok().filter(|float| float.is_finite());
    let float = float.ok_or_else(|| format!("the number {text} is out of range for FLOAT64"))?;
    let normal = float_text(float);
    if numbers == Numbers::Exact && decimal(text) != decimal(&normal) {
        return Err(format!("the number {text} has more digits than a FLOAT64"));
    }
    Ok(normal)
}

/// Returns a number's digits without leading or trailing zeros, and the last digit's power of ten.
fn decimal(text: &str) -> (String, i64) {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let exponent: i64 = exponent.parse().unwrap_or(i64::MAX / 2);
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{}{fraction}", whole.trim_start_matches('-'));
    let significant = digits.trim_end_matches('0');
    let power = exponent - fraction.len() as i64 + (digits.len() - significant.len()) as i64;
    let significant = significant.trim_start_matches('0');
    (significant.to_owned(), if significant.is_empty() { 0 } else { power })
}

/// Returns the shortest string that parses back to the same float. Whole numbers end in `.0`.
/// Magnitudes below 10⁻⁴, or of at least 10¹⁵, are written with an exponent.
fn float_text(float: f64) -> String {
    let text = format!("{float:e}");
    let (mantissa, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let exponent: i32 = exponent.parse().unwrap_or_default();
    if (-4..15).contains(&exponent) {
        return format!("{float:?}");
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{mantissa}e{sign}{:02}", exponent.abs())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn normal(text: &str) -> String {
        Json::parse(text, Numbers::Exact).map_or_else(|why| why, |json| json.to_string())
    }

    #[test]
    fn documents_are_normalised() {
        for (written, expected) in [
            (r#" { "b" : 1 , "a" : [ true , null ] } "#, r#"{"a":[true,null],"b":1}"#),
            (r#"{"a":1,"B":2,"a":3,"é":4}"#, r#"{"B":2,"a":1,"é":4}"#),
            (r#""\u0041\/\ud83d\ude00\u0007\"""#, "\"A/😀\\u0007\\\"\""),
            (
                "[-0, -0.0, 1.50, 1e3, 18446744073709551615]",
                "[0,-0.0,1.5,1000.0,18446744073709551615]",
            ),
            ("[1e100, 1E-7, 0.0001, 100000000000000000000]", "[1e+100,1e-07,0.0001,1e+20]"),
            ("{}", "{}"),
            ("[ ]", "[]"),
        ] {
            assert_eq!(normal(written), expected);
            assert_eq!(normal(expected), expected);
        }
    }

    #[test]
    fn errors_say_what_is_wrong() {
        for (written, expected) in [
            ("", "the text ends where a value is expected"),
            ("bad", "expected a value at character 1"),
            ("[1 2]", "expected `,` or `]` at character 4"),
            ("{a: 1}", "expected a name in double quotes at character 2"),
            ("{\"é\" 1}", "expected `:` at character 6"),
            ("{\"a\":1} x", "expected the end at character 9"),
            ("[1,]", "expected a value at character 4"),
            ("\"a", "the text ends where `\"` is expected"),
            ("\"\n\"", "a control character without an escape at character 2"),
            ("\"\\x\"", "invalid escape sequence at character 2"),
            ("\"\\ud83d\"", "invalid escape sequence at character 2"),
            ("01", "invalid number at character 1"),
            ("-", "invalid number at character 1"),
            ("1e999", "the number 1e999 is out of range for FLOAT64"),
            (
                "2.2412421353246235436",
                "the number 2.2412421353246235436 has more digits than a FLOAT64",
            ),
        ] {
            assert_eq!(normal(written), expected, "{written}");
        }
        let rounded = Json::parse("2.2412421353246235436", Numbers::Rounded);
        assert_eq!(rounded, Ok(Json::Number("2.2412421353246237".into())));
    }

    #[test]
    fn depth_is_limited() {
        let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        assert_eq!(normal(&nested(DEPTH_MAX)), nested(DEPTH_MAX));
        let refused = "more than 80 arrays and objects inside each other";
        assert_eq!(normal(&nested(DEPTH_MAX + 1)), refused);
        assert_eq!(normal(&"[".repeat(10_000_000)), refused);
        assert_eq!(normal(&"{\"a\":".repeat(1_000_000)), refused);
    }

    fn documents() -> impl Strategy<Value = Json> {
        let scalar = prop_oneof![
            Just(Json::Null),
            any::<bool>().prop_map(Json::Bool),
            any::<i64>().prop_map(|int| Json::Number(int.to_string())),
            any::<f64>().prop_map(|float| Json::from_float(float).unwrap_or(Json::Null)),
            any::<String>().prop_map(Json::String),
        ];
        scalar.prop_recursive(4, 24, 4, |inner| {
            prop_oneof![
                proptest::collection::vec(inner.clone(), 0..4).prop_map(Json::Array),
                proptest::collection::btree_map(any::<String>(), inner, 0..4)
                    .prop_map(Json::Object),
            ]
        })
    }

    proptest! {
        #[test]
        fn text_reads_back(json in documents()) {
            let text = json.to_string();
            prop_assert_eq!(Json::parse(&text, Numbers::Exact), Ok(json));
            // `serde_json` also accepts the text.
            prop_assert!(serde_json::from_str::<serde_json::Value>(&text).is_ok());
        }

        /// `Json::parse` accepts exactly the inputs that `serde_json` accepts. Inputs with a number
        /// that is too large for `serde_json` are not compared.
        #[test]
        fn accepts_what_other_readers_accept(text in r#"[\[\]{}:, "\\a0-3.e+-]{0,12}"#) {
            let found = Json::parse(&text, Numbers::AsWritten).is_ok();
            let expected = serde_json::from_str::<serde_json::Value>(&text);
            let is_range = expected.as_ref().is_err_and(|error| error.to_string().contains("out of range"));
            prop_assert!(is_range || found == expected.is_ok(), "{}", text);
        }
    }
}
