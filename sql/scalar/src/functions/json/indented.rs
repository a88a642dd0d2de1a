//! Pretty-prints a JSON document, for `TO_JSON_STRING(document, TRUE)` and for `%P` in `FORMAT`.

use crate::functions::check_size;
use tables::Result;

/// Puts each member and element on its own line, indented by two spaces per level. `document` is
/// the text of a JSON value, which has no white space outside of its strings. `function`
/// is the name in the error for a result that is too large.
pub(crate) fn indented(function: &str, document: &str) -> Result<String> {
    let mut text = String::with_capacity(document.len());
    let mut depth = 0_usize;
    let mut is_quoted = false;
    let mut before = ' ';
    let mut rest = document.chars();
    while let Some(char) = rest.next() {
        if !is_quoted {
            let was_opened = matches!(before, '[' | '{');
            let closes = matches!(char, ']' | '}');
            depth = (depth + usize::from(was_opened)).saturating_sub(usize::from(closes));
            // An empty array or object stays on one line.
            if was_opened != closes || before == ',' {
                check_size(function, text.len())?;
                text.push('\n');
                text.push_str(&"  ".repeat(depth));
            }
        }
        text.push(char);
        match char {
            '"' => is_quoted = !is_quoted,
            '\\' => text.extend(rest.next()),
            ':' if !is_quoted => text.push(' '),
            _ => {}
        }
        before = char;
    }
    Ok(text)
}
