//! Translates regular expressions from RE2 syntax, which GoogleSQL uses, to that of the `regex`
//! crate.
//!
//! | RE2 | meaning |
//! |---|---|
//! | `\d`, `\s`, `\w`, `\b` | only ASCII characters match, even in a STRING |
//! | `{` without a number after it | a literal `{` |
//! | `[`, `&&`, `~~` and `--` within a class | literal characters |
//! | `\<`, `\>` | literal characters |
//! | `\Q…\E` | the enclosed characters, literally |
//! | `\0`, `\12`, `\101` | the character with this octal code |
//! | BYTES | each byte is a character |

use super::sequence::Sequence;

/// Translates `pattern` for the `regex` crate. For BYTES, compile the result with Unicode mode off.
pub(super) fn translate(pattern: Sequence<'_>) -> String {
    let source = if pattern.is_text {
        String::from_utf8_lossy(pattern.bytes).into_owned()
    } else {
        pattern.bytes.iter().map(|byte| char::from(*byte)).collect()
    };
    let mut found = Translation { written: String::new(), is_text: pattern.is_text };
    let mut rest = &source[..];
    let mut is_class = false;
    while let Some(char) = rest.chars().next() {
        let taken = match char {
            '\\' => found.escape(rest),
            '[' if !is_class => {
                is_class = true;
                found.open_class(rest)
            }
            _ if is_class => {
                is_class = char != ']';
                found.within_class(rest, char)
            }
            '{' if !is_repetition(rest) => found.plain('{'),
            _ => found.keep(char),
        };
        rest = &rest[taken..];
    }
    found.written
}

/// Whether `of` begins with a repetition such as `{2}`, `{2,}` or `{2,5}`.
fn is_repetition(of: &str) -> bool {
    let Some((inside, _)) = of[1..].split_once('}') else { return false };
    let (least, most) = inside.split_once(',').unwrap_or((inside, ""));
    !least.is_empty() && least.bytes().chain(most.bytes()).all(|byte| byte.is_ascii_digit())
}

/// Parses the octal code at the start of `of`, and returns it with its digit count. A single digit
/// other than `0` is not a code, because it would be a backreference.
fn octal(of: &str) -> Option<(u32, usize)> {
    let length = of.chars().take(3).take_while(|char| char.is_digit(8)).count();
    let code = u32::from_str_radix(&of[..length], 8).ok()?;
    (length > 1 || code == 0).then_some((code, length))
}

struct Translation {
    written: String,
    is_text: bool,
}

/// Each method translates the next piece of a pattern, and returns the length of that piece in
/// bytes.
impl Translation {
    /// Writes a character unescaped, so that it keeps its special meaning.
    fn keep(&mut self, char: char) -> usize {
        if self.is_text || char.is_ascii() {
            self.written.push(char)
        } else {
            self.written.push_str(&format!("\\x{:02x}", u32::from(char)))
        }
        char.len_utf8()
    }

    /// Writes a character that has no special meaning.
    fn plain(&mut self, char: char) -> usize {
        // For the `regex` crate, `\<` and `\>` are word boundaries.
        if char.is_ascii_punctuation() && !matches!(char, '<' | '>') {
            self.written.push('\\');
        }
        self.keep(char)
    }

    /// Writes the beginning of a character class. A `]` or `-` directly after the opening bracket
    /// is an ordinary character.
    fn open_class(&mut self, rest: &str) -> usize {
        let start = if rest.starts_with("[^") { "[^" } else { "[" };
        self.written.push_str(start);
        match rest[start.len()..].chars().next() {
            Some(char @ (']' | '-')) => start.len() + self.plain(char),
            _ => start.len(),
        }
    }

    fn within_class(&mut self, rest: &str, char: char) -> usize {
        match char {
            '[' => match rest.find(":]") {
                Some(end) if rest.starts_with("[:") => {
                    self.written.push_str(&rest[..end + 2]);
                    end + 2
                }
                _ => self.plain(char),
            },
            '&' | '~' => self.plain(char),
            // In `--`, the first `-` forms a range, and the second `-` is the end of that range.
            '-' if rest.starts_with("--") => self.keep(char) + self.plain(char),
            _ => self.keep(char),
        }
    }

    fn escape(&mut self, rest: &str) -> usize {
        let Some(letter) = rest[1..].chars().next() else { return self.keep('\\') };
        if let Some((code, length)) = octal(&rest[1..])
            && (self.is_text || code <= 0xff)
        {
            // In the `regex` crate, only the two-digit form can denote a byte.
            let digits = if code <= 0xff { format!("x{code:02x}") } else { format!("u{code:04x}") };
            self.written.push('\\');
            self.written.push_str(&digits);
            return 1 + length;
        }
        let meant = match letter {
            'd' => "[0-9]",
            'D' => "[^0-9]",
            's' => r"[\t\n\f\r ]",
            'S' => r"[^\t\n\f\r ]",
            'w' => "[0-9A-Za-z_]",
            'W' => "[^0-9A-Za-z_]",
            'b' => r"(?-u:\b)",
            'B' => r"(?-u:\B)",
            '<' => "<",
            '>' => ">",
            'Q' => {
                let quoted = &rest[2..];
                let end = quoted.find(r"\E").unwrap_or(quoted.len());
                quoted[..end].chars().for_each(|char| {
                    self.plain(char);
                });
                return (end + 4).min(rest.len());
            }
            // The braces in `\p{Greek}` and `\x{e9}` are not repetition operators.
            'p' | 'P' | 'x' if rest[2..].starts_with('{') => {
                let end = rest.find('}').map_or(rest.len(), |end| end + 1);
                self.written.push_str(&rest[..end]);
                return end;
            }
            _ => return self.keep('\\') + self.keep(letter),
        };
        self.written.push_str(meant);
        2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_translated() {
        for (pattern, expected) in [
            (r"^(\w+)@x\.com$", r"^([0-9A-Za-z_]+)@x\.com$"),
            (r"[\w.-]+", r"[[0-9A-Za-z_].-]+"),
            (r"\bé\B", r"(?-u:\b)é(?-u:\B)"),
            (r#"{"id":\d{2,}}"#, r#"\{"id":[0-9]{2,}}"#),
            (r"a{,3}", r"a\{,3}"),
            ("[]a]", r"[\]a]"),
            ("[^-a&&b]", r"[^\-a\&\&b]"),
            ("[[:alpha:][]", r"[[:alpha:]\[]"),
            ("[+--]", r"[+-\-]"),
            (r"\<b\>\/", r"<b>\/"),
            (r"\Qa.b<\E+", r"a\.b<+"),
            (r"\Qa.", r"a\."),
            (r"\p{Greek}{2}\pN", r"\p{Greek}{2}\pN"),
            (r"a\", r"a\"),
            (r"\0[\12-\1011]\777\18", r"\x00[\x0a-\x411]\u01ff\18"),
        ] {
            let of = Sequence { bytes: pattern.as_bytes(), is_text: true };
            assert_eq!(translate(of), expected, "{pattern}");
        }
        let bytes = Sequence { bytes: b"a\xff", is_text: false };
        assert_eq!(translate(bytes), r"a\xff");
    }
}
