//! In PostgreSQL, a pattern whose first quantifier is lazy takes its shortest match as a whole.

use regex::bytes::{Captures, Regex};
use std::rc::Rc;

pub(super) struct Pattern {
    regex: Rc<Regex>,
    is_lazy: bool,
}

impl Pattern {
    /// `text` has the syntax of the crate `regex`.
    pub fn new(regex: Rc<Regex>, text: &str) -> Pattern {
        Pattern { regex, is_lazy: text.contains('?') && is_lazy(text) }
    }

    pub fn is_match(&self, text: &[u8]) -> bool {
        self.regex.is_match(text)
    }

    /// The first match from a position on.
    pub fn captures_at<'t>(&self, text: &'t [u8], from: usize) -> Option<Captures<'t>> {
        if !self.is_lazy {
            return self.regex.captures_at(text, from);
        }
        // A match at the first possible position needs no search to the end of the text.
        let end = self.regex.shortest_match_at(text, from)?;
        let early = self
            .regex
            .captures_at(&text[..end], from)
            .filter(|found| found.get_match().start() == from);
        let mut best = early.or_else(|| self.regex.captures_at(text, from))?;
        let start = best.get_match().start();
        let mut least = start;
        while least < best.get_match().end() {
            let end = least.midpoint(best.get_match().end());
            match self
                .regex
                .captures_at(&text[..end], start)
                .filter(|found| found.get_match().start() == start)
            {
                Some(shorter) => best = shorter,
                None => least = end + 1,
            }
        }
        Some(best)
    }

    /// All matches that do not overlap.
    pub fn all<'t>(&self, text: &'t str) -> impl Iterator<Item = Captures<'t>> {
        std::iter::successors(self.captures_at(text.as_bytes(), 0), move |last| {
            let last = last.get_match();
            let gap = if last.is_empty() {
                text.get(last.end()..)?.chars().next()?.len_utf8()
            } else {
                0
            };
            self.captures_at(text.as_bytes(), last.end() + gap)
        })
    }
}

/// Whether the first choice of a pattern is a lazy quantifier. A pattern that tests what follows its
/// match is left out, because a shorter text would deceive it.
fn is_lazy(pattern: &str) -> bool {
    let (mut rest, mut first) = (pattern.chars().peekable(), None);
    // `least` is the smallest depth since the first choice: an alternative there encloses it.
    let (mut classes, mut depth, mut least) = (0, 0, 0);
    while let Some(char) = rest.next() {
        match char {
            '\\' if matches!(rest.next(), Some('b' | 'B' | 'z')) => return false,
            '[' => classes += 1,
            ']' if classes > 0 => classes -= 1,
            _ if classes > 0 => {}
            '(' => {
                rest.next_if_eq(&'?');
                depth += 1;
            }
            ')' => (depth, least) = (depth - 1, least.min(depth - 1)),
            '$' => return false,
            '|' if first.is_none() || depth <= least => return false,
            '{' if !String::from_iter(rest.by_ref().take_while(|inner| *inner != '}'))
                .contains(',') =>
            {
                rest.next_if_eq(&'?');
            }
            '*' | '+' | '?' | '{' if first.is_none() => {
                (first, least) = (Some(rest.peek() == Some(&'?')), depth)
            }
            _ => {}
        }
    }
    first == Some(true)
}
