//! `SNIPPET`: the parts of a text around the words of a query, as Google's emulator returns them.

use super::words::{folded, places};
use std::collections::BTreeSet;
use std::ops::Range;
use tables::json::Json;

/// A word of the text.
struct Word {
    bytes: Range<usize>,
    chars: Range<usize>,
    is_wanted: bool,
}

/// Returns a JSON document with at most `count` snippets of at most `width` characters. A snippet
/// has its first hit and the words after it, and then as many earlier words as fit.
pub(super) fn snippets(text: &str, wanted: &BTreeSet<&str>, width: usize, count: usize) -> String {
    let (text, origins) = with_single_spaces(text);
    let text = &text[..];
    let words = words_of(text, wanted);
    let length = text.chars().count();
    let has_hit = words.iter().any(|word| word.is_wanted);
    let mut found = Vec::new();
    let mut used = 0;
    while found.len() < if has_hit { count } else { 1 }
        && let Some(hit) = (used..words.len()).find(|at| words[*at].is_wanted || !has_hit)
    {
        let from = if has_hit { words[hit].chars.start } else { 0 };
        let after = hit + words[hit..].partition_point(|word| word.chars.end - from < width).max(1);
        let last = &words[after - 1];
        let end = if length - from < width {
            (text.len(), length)
        } else {
            (last.bytes.end, last.chars.end)
        };
        let first =
            used + words[used..hit].partition_point(|word| word.chars.start + width <= end.1);
        let is_from_start = used == 0 && end.1 <= width;
        let (start, first) = if is_from_start {
            ((0, 0), 0)
        } else {
            ((words[first].bytes.start, words[first].chars.start), first)
        };
        found.push(snippet(&text[start.0..end.0], start.1, &words[first..after], &origins));
        used = after;
    }
    if words.is_empty() {
        found.push(snippet(&text.chars().take(width).collect::<String>(), 0, &[], &origins));
    }
    format!("{{\"snippets\":[{}]}}", found.join(","))
}

/// Replaces each run of white space by one space. Also returns the position in `text` of each
/// character of the result, and of its end.
fn with_single_spaces(text: &str) -> (String, Vec<usize>) {
    let (mut result, mut origins) = (String::new(), Vec::new());
    for (at, char) in text.chars().enumerate() {
        let char = if char.is_ascii_whitespace() { ' ' } else { char };
        if char != ' ' || !result.ends_with(' ') {
            result.push(char);
            origins.push(at);
        }
    }
    origins.push(text.chars().count());
    (result, origins)
}

fn words_of(text: &str, wanted: &BTreeSet<&str>) -> Vec<Word> {
    let mut done = (0, 0);
    let word = |bytes: Range<usize>| {
        let start = done.1 + text[done.0..bytes.start].chars().count();
        done = (bytes.end, start + text[bytes.clone()].chars().count());
        let is_wanted = wanted.contains(&folded(&text[bytes.clone()], false)[..]);
        Word { bytes, chars: start..done.1, is_wanted }
    };
    places(text).map(word).collect()
}

/// `text` begins after `skipped` characters of the whole. Positions count from 1.
fn snippet(text: &str, skipped: usize, words: &[Word], origins: &[usize]) -> String {
    let highlight = |word: &Word| {
        let [start, end] = [word.chars.start, word.chars.end].map(|at| at - skipped + 1);
        // Cloud Spanner writes `begin` and `end` as strings. The other two are those of its emulator.
        format!(
            r#"{{"begin":"{start}","end":"{end}","end_position":{end},"start_position":{start}}}"#
        )
    };
    let highlights: Vec<String> =
        words.iter().filter(|word| word.is_wanted).map(highlight).collect();
    format!(
        "{{\"highlights\":[{}],\"snippet\":{},\"source_begin\":{},\"source_end\":{}}}",
        highlights.join(","),
        Json::String(text.to_owned()),
        origins[skipped] + 1,
        origins[skipped + text.chars().count()] + 1
    )
}
