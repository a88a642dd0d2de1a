//! Escapes the characters with which stored text could control a terminal.

use std::borrow::Cow;
use std::io::{self, IsTerminal, Write};

/// Whether a character changes how a terminal shows other text: a control character, a line or
/// paragraph separator, or a character that sets the direction of the text after it.
fn is_active(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn is_active_in_lines(c: char) -> bool {
    is_active(c) && c != '\n' && c != '\t'
}

/// Escapes text so that it stays on one line and cannot control the terminal.
pub fn escape(text: &str) -> Cow<'_, str> {
    replace(text, is_active, |c| c.escape_default().collect())
}

/// Like [`escape`], but keeps line breaks and tabs.
pub fn escape_message(text: &str) -> Cow<'_, str> {
    replace(text, is_active_in_lines, |c| c.escape_default().collect())
}

/// Like [`escape`], for one line of JSON. The result has the same value.
pub fn escape_json(json: &str) -> Cow<'_, str> {
    replace(json, is_active, as_json)
}

fn as_json(c: char) -> String {
    format!("\\u{:04x}", u32::from(c))
}

/// An output that cannot control a terminal, whatever its format. If it goes to one, each active
/// character but a line break or a tab is written as in JSON. Elsewhere the bytes stay exact.
///
/// A write must not divide a character.
pub struct Inert<W> {
    out: W,
    is_shown: bool,
}

impl<W: Write> Inert<W> {
    /// `is_shown` says whether `out` leads to a terminal.
    pub fn new(out: W, is_shown: bool) -> Inert<W> {
        Inert { out, is_shown }
    }
}

/// The standard output. Every command prints through this, or through `println!`.
pub fn stdout() -> Inert<io::Stdout> {
    Inert::new(io::stdout(), io::stdout().is_terminal())
}

impl<W: Write> Write for Inert<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.is_shown {
            return self.out.write(bytes);
        }
        let text = String::from_utf8_lossy(bytes);
        self.out.write_all(replace(&text, is_active_in_lines, as_json).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

fn replace(text: &str, is_replaced: fn(char) -> bool, by: fn(char) -> String) -> Cow<'_, str> {
    if !text.contains(is_replaced) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if is_replaced(c) { escaped.push_str(&by(c)) } else { escaped.push(c) }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "é\x1b[2J\r\u{9b}\u{202e}\n\t\x7f";

    #[test]
    fn only_a_message_keeps_line_breaks_and_tabs() {
        assert_eq!(escape(TEXT), r"é\u{1b}[2J\r\u{9b}\u{202e}\n\t\u{7f}");
        assert_eq!(escape_message(TEXT), "é\\u{1b}[2J\\r\\u{9b}\\u{202e}\n\t\\u{7f}");
    }

    #[test]
    fn only_a_terminal_gets_escapes() {
        for (is_shown, expected) in
            [(false, TEXT), (true, "é\\u001b[2J\\u000d\\u009b\\u202e\n\t\\u007f")]
        {
            let mut bytes = Vec::new();
            Inert::new(&mut bytes, is_shown).write_all(TEXT.as_bytes()).unwrap();
            assert_eq!(String::from_utf8(bytes).unwrap(), expected);
        }
    }

    #[test]
    fn escaped_json_has_the_same_value() {
        let json = serde_json::Value::from(TEXT).to_string();
        let escaped = escape_json(&json);
        assert!(!escaped.contains(is_active), "{escaped:?}");
        assert_eq!(serde_json::from_str::<String>(&escaped).unwrap(), TEXT);
    }
}
