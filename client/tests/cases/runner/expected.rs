//! The answers that a file expects, and their comparison with the answers of each route.

use super::answer::Failure;

/// Stands for any text in an expected error.
const WILDCARD: &str = "[...]";
/// Begins each line of a plan.
pub const PLAN: &str = "plan ";

/// The text below a `---` line.
pub struct Expected {
    /// The line of the block's first command.
    pub line: usize,
    pub commands: String,
    /// The answer of both routes, or the error of the embedded route.
    pub answer: String,
    /// The error of the API route: `api CODE` or `api CODE: message`. Empty if there is none.
    pub api_error: String,
}

impl Expected {
    /// Finds the blocks of a file. `goldenscript` parses them too, but shows neither their lines
    /// nor their answers to a runner.
    pub fn of_file(text: &str) -> Vec<Expected> {
        let mut lines = text.lines().zip(1..);
        let mut blocks = Vec::new();
        let is_command = |text: &str| !text.trim().is_empty() && !text.starts_with('#');
        while let Some((first, line)) = lines.find(|(text, _)| is_command(text)) {
            let mut until = |end: &str| -> Vec<&str> {
                lines.by_ref().map(|(text, _)| text).take_while(|text| *text != end).collect()
            };
            let commands = [vec![first], until("---")].concat().join("\n");
            let output = until("");
            let api = output.iter().position(|text| text.starts_with("api "));
            let (answer, api_error) = output.split_at(api.unwrap_or(output.len()));
            let answer = answer.join("\n");
            blocks.push(Expected { line, commands, answer, api_error: api_error.join("\n") });
        }
        blocks
    }

    /// Whether `text` is the expected result, and no error is expected.
    pub fn is_result(&self, text: &str) -> bool {
        self.answer == text && self.api_error.is_empty()
    }

    /// Like [`is_result`](Self::is_result), without the lines of a plan.
    pub fn is_api_result(&self, text: &str) -> bool {
        let rows = self.answer.lines().filter(|line| !line.starts_with(PLAN));
        rows.eq(text.lines()) && self.api_error.is_empty()
    }

    pub fn is_embedded_error(&self, failure: &Failure) -> bool {
        let pattern = self.answer.strip_prefix(&format!("error {}: ", failure.code));
        pattern.is_some_and(|pattern| matches(pattern, &failure.text))
    }

    pub fn is_api_error(&self, failure: &Failure) -> bool {
        let rest = self.api_error.strip_prefix(&format!("api {}", failure.code));
        match rest.map(|rest| (rest, rest.strip_prefix(": "))) {
            Some((_, Some(pattern))) => matches(pattern, &failure.text),
            Some(("", None)) => has_words_of(&self.answer, failure),
            _ => false,
        }
    }
}

/// Whether an error of the API contains the message, position and hint of an embedded `error`. The
/// API adds phrases around them, capitalises them, and does not indent the quoted statement.
pub fn has_words_of(error: &str, failure: &Failure) -> bool {
    let Some((_, pattern)) = error.strip_prefix("error ").and_then(|rest| rest.split_once(": "))
    else {
        return false;
    };
    let pattern = pattern.replace("\n  ", "[...]\n").replace("\nHint: ", WILDCARD);
    matches(&format!("[...]{pattern}[...]").to_lowercase(), &failure.text.to_lowercase())
}

/// Whether the whole text matches a pattern with wildcards.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once(WILDCARD) else { return pattern == text };
    let (middle, end) = pattern.rsplit_once(WILDCARD).unwrap_or(("", pattern));
    let rest = text.strip_prefix(start).and_then(|rest| rest.strip_suffix(end));
    let mut parts = middle.split(WILDCARD);
    rest.and_then(|rest| parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some()
}

#[test]
fn a_wildcard_stands_for_any_text_and_nothing_else_does() {
    for pattern in ["abc", "[...]", "a[...]", "[...]c", "a[...]b[...]c", "[...]b[...]"] {
        assert!(matches(pattern, "abc"), "{pattern}");
    }
    for pattern in ["", "ab", "b[...]", "[...]b", "ab[...]bc", "[...]c[...]a[...]"] {
        assert!(!matches(pattern, "abc"), "{pattern}");
    }
}
