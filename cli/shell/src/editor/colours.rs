//! Syntax highlighting for statements on the terminal.

use super::Names;
use crate::help;
use sql::{Part, PartKind, parts_in};

const KEYWORD: &str = "\x1b[1;34m";
const STRING: &str = "\x1b[32m";
const NUMBER: &str = "\x1b[36m";
const COMMENT: &str = "\x1b[90m";
const BRACKET: &str = "\x1b[1;4m";
const PLAIN: &str = "\x1b[0m";

/// Adds colours to a statement, and highlights the bracket beside the cursor and its matching
/// bracket.
pub fn paint(text: &str, cursor: usize, names: &Names) -> String {
    let parts = parts_in(text, names.dialect);
    let is_keyword = |word: &str| {
        help::grammar(names.dialect).keywords.contains(&word.to_ascii_uppercase()[..])
            && (help::is_reserved(word, names.dialect) || !names.has(word))
    };
    let marked = pair_at(text, &parts, cursor);
    let mut painted = String::with_capacity(text.len() * 2);
    let mut end = 0;
    for (index, part) in parts.iter().enumerate() {
        painted.push_str(&text[end..part.range.start]);
        end = part.range.end;
        let word = &text[part.range.clone()];
        let colour = match part.kind {
            PartKind::Word if is_keyword(word) => KEYWORD,
            PartKind::String => STRING,
            PartKind::Number => NUMBER,
            PartKind::Comment => COMMENT,
            PartKind::Sign if marked.is_some_and(|(a, b)| index == a || index == b) => BRACKET,
            PartKind::Word | PartKind::QuotedName | PartKind::Sign => {
                painted.push_str(word);
                continue;
            }
        };
        painted.push_str(colour);
        painted.push_str(word);
        painted.push_str(PLAIN);
    }
    painted.push_str(&text[end..]);
    painted
}

/// Returns the positions in `parts` of the bracket at the cursor and of its matching bracket. A
/// bracket before the cursor takes priority over one after it. Brackets in strings and comments do
/// not count.
fn pair_at(text: &str, parts: &[Part], cursor: usize) -> Option<(usize, usize)> {
    let sign =
        |part: &Part| (part.kind == PartKind::Sign).then(|| text.as_bytes()[part.range.start]);
    let touches = |part: &&Part| part.range.start == cursor || part.range.end == cursor;
    let is_bracket = |part: &&Part| sign(part).is_some_and(|sign| b"()[]{}".contains(&sign));
    let bracket = parts.iter().filter(touches).find(is_bracket)?;
    let at = parts.iter().position(|part| part == bracket)?;
    let own = sign(bracket)?;
    let (partner, is_open) = match own {
        b'(' => (b')', true),
        b'[' => (b']', true),
        b'{' => (b'}', true),
        b')' => (b'(', false),
        b']' => (b'[', false),
        _ => (b'{', false),
    };
    let mut depth = 0_u32;
    let mut is_partner = |index: &usize| {
        match sign(&parts[*index]) {
            Some(sign) if sign == own => depth += 1,
            Some(sign) if sign == partner => depth -= 1,
            _ => return false,
        }
        depth == 0
    };
    let found = if is_open {
        (at..parts.len()).find(|index| is_partner(index))
    } else {
        (0..=at).rev().find(|index| is_partner(index))
    };
    Some((at, found?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Colours `text`, and replaces the escape codes with readable markers such as `K<…>`.
    fn shown(text: &str, cursor: usize) -> String {
        let codes =
            [(KEYWORD, "K<"), (STRING, "S<"), (NUMBER, "N<"), (COMMENT, "C<"), (BRACKET, "B<")];
        let painted = paint(text, cursor, &Names::default()).replace(PLAIN, ">");
        codes.iter().fold(painted, |text, (code, letter)| text.replace(code, letter))
    }

    #[test]
    fn parts_have_colours() {
        let found = shown("select a, 'from' -- b\n  from 5", 0);
        assert_eq!(found, "K<select> a, S<'from'> C<-- b>\n  K<from> N<5>");
    }

    #[test]
    fn the_bracket_at_the_cursor_is_marked_with_its_partner() {
        assert_eq!(shown("f((a), ')')", 2), "fB<(>(a), S<')'>B<)>");
        assert_eq!(shown("f((a))", 5), "f(B<(>aB<)>)");
        assert_eq!(shown("f(a", 1), "f(a");
        assert_eq!(shown("a)", 2), "a)");
    }
}
