//! Finds the parts of a schema change that `GetDatabaseDdl` repeats as they were written.

use super::constraint::name_sequences;
use super::expression::{declared, of_one_row};
use super::sequence::NEXT_VALUE;
use super::{Part, PartKind, parser_for, parts, tokens_of};
use tables::change::{CreateObject, NewObject, Statement};
use tables::internal::{SEQUENCE_CLAUSES, SEQUENCE_START, Spellings, loose};

/// The words before an expression in parentheses.
const BEFORE_EXPRESSION: [&str; 4] = ["DEFAULT", "UPDATE", "AS", "CHECK"];

/// A statement without its comments.
struct Source<'s> {
    sql: &'s str,
    parts: Vec<Part>,
}

/// The spellings in `sql`, which is the text of `statement`.
pub fn spellings(sql: &str, statement: &Statement) -> Spellings {
    let is_kept = |part: &Part| part.kind != PartKind::Comment && &sql[part.range.clone()] != ";";
    let source = Source { sql, parts: parts(sql).into_iter().filter(is_kept).collect() };
    let mut all = match statement {
        Statement::CreateTable(_) | Statement::AlterTable { .. } => source.of_table(),
        Statement::CreateObject(CreateObject { kind: NewObject::View { query, .. }, .. }) => {
            let written = source.find(&["AS"]).map(|at| source.text(at + 1, source.parts.len()));
            written.map(|written| (query.clone(), written.to_owned())).into_iter().collect()
        }
        Statement::CreateObject(CreateObject { kind: NewObject::Sequence(_), .. }) => {
            let has_start =
                source.find(&["start_with_counter"]).or(source.find(&["COUNTER", "WITH"]));
            let marks = [
                (SEQUENCE_CLAUSES, source.find(&["OPTIONS", "("]).is_none()),
                (SEQUENCE_START, has_start.is_some()),
            ];
            marks.iter().filter(|mark| mark.1).map(|mark| (mark.0.into(), String::new())).collect()
        }
        _ => Spellings::new(),
    };
    all.retain(|own, written| own != written);
    all
}

impl Source<'_> {
    /// The text from one part up to another.
    fn text(&self, start: usize, end: usize) -> &str {
        match self.parts.get(start..end) {
            Some(all @ [first, ..]) => &self.sql[first.range.start..all[all.len() - 1].range.end],
            _ => "",
        }
    }

    fn has(&self, at: usize, words: &[&str]) -> bool {
        words.iter().zip(at..).all(|(word, at)| self.text(at, at + 1).eq_ignore_ascii_case(word))
    }

    fn find(&self, words: &[&str]) -> Option<usize> {
        (0..self.parts.len()).find(|at| self.has(*at, words))
    }

    /// The position after the parenthesis that closes the next one.
    fn after_parentheses(&self, start: usize) -> usize {
        let mut depth = 0;
        let closes = |at: &usize| {
            depth += i32::from(self.has(*at, &["("])) - i32::from(self.has(*at, &[")"]));
            depth == 0 && self.has(*at, &[")"])
        };
        (start..self.parts.len()).find(closes).map_or(self.parts.len(), |at| at + 1)
    }

    fn of_table(&self) -> Spellings {
        let mut all = Spellings::new();
        let mut at = 0;
        while at < self.parts.len() {
            let start = at;
            at += 1;
            if BEFORE_EXPRESSION.iter().any(|word| self.has(start, &[word, "("])) {
                at = self.after_parentheses(at);
                let written = self.text(start + 2, at - 1);
                let is_call = self.has(start + 2, &[NEXT_VALUE])
                    && self.after_parentheses(start + 2) == at - 1;
                let own =
                    if is_call { Some(loose(written)) } else { stored(self.text(start + 1, at)) };
                all.extend(own.map(|own| (own, written.to_owned())));
            } else if self.has(start, &["FOREIGN", "KEY", "("]) {
                at = self.after_parentheses(self.after_parentheses(at));
                if self.has(at, &["ON", "DELETE", "NO", "ACTION"]) {
                    all.insert(loose(self.text(start, at)), " ON DELETE NO ACTION".to_owned());
                }
            }
        }
        all
    }
}

/// The text that a schema stores for an expression in parentheses.
fn stored(text: &str) -> Option<String> {
    let (tokens, _) = tokens_of(text, false).ok()?;
    let mut expr = of_one_row(&mut parser_for(tokens)).ok()?;
    name_sequences(&mut expr);
    Some(declared(expr).text)
}
