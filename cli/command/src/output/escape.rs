//! Escapes the characters with which stored text could control a terminal.

use std::borrow::Cow;

/// Whether a character changes how a terminal shows other text: a control character, a line or
/// paragraph separator, or a character that sets the direction of the text after it.
fn is_active(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes text so that it stays on one line and cannot control the terminal.
pub fn escape(text: &str) -> Cow<'_, str> {
    replace(text, is_active, |c| c.escape_default().collect())
}

/// Like [`escape`], but keeps line breaks and tabs.
pub fn escape_message(text: &str) -> Cow<'_, str> {
    replace(text, |c| is_active(c) && c != '\n' && c != '\t', |c| c.escape_default().collect())
}

/// Like [`escape`], for one line of JSON. The result has the same value.
pub fn escape_json(json: &str) -> Cow<'_, str> {
    replace(json, is_active, |c| format!("\\u{:04x}", u32::from(c)))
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
    fn escaped_json_has_the_same_value() {
        let json = serde_json::Value::from(TEXT).to_string();
        let escaped = escape_json(&json);
        assert!(!escaped.contains(is_active), "{escaped:?}");
        assert_eq!(serde_json::from_str::<String>(&escaped).unwrap(), TEXT);
    }
}
