//! Finds the parts of a schema change that are shown as they were written.

use super::constraint::name_sequences;
use super::expression::{declared, of_one_row};
use super::sequence::NEXT_VALUE;
use super::spelling::is_blank;
use super::{lexer, parser_for, tokens_of};
use sqlparser::tokenizer::Token;
use std::ops::Range;
use tables::catalog::{Function, SEQUENCE_CLAUSES, SEQUENCE_START, Spellings, loose};
use tables::change::{Change, CreateObject, NewObject};

/// The words before an expression in parentheses.
const BEFORE_EXPRESSION: [&str; 4] = ["DEFAULT", "UPDATE", "AS", "CHECK"];

/// A statement, and the places of its tokens. A text between two tokens never ends in a comment,
/// so a dump can continue its line.
struct Source<'s> {
    sql: &'s str,
    parts: Vec<Range<usize>>,
}

/// Adds the author's texts to the change that was parsed from `sql`.
///
/// Tables and views keep them as spellings beside their printed trees, which `ALTER COLUMN` compares
/// and older releases read. The other changes have no spellings, and store the text itself.
pub fn restore(sql: &str, change: &mut Change) {
    let mut parts = Vec::new();
    let scanned = lexer::scan(sql, |next, range| {
        parts.extend((!is_blank(&next) && next.token != Token::SemiColon).then_some(range));
    });
    debug_assert!(scanned.is_ok(), "the statement has been parsed");
    let source = Source { sql, parts };
    match change {
        Change::CreateFunction { function, .. } => source.restore_function(function),
        Change::CreateGraph { graph, .. } => {
            let written = source.of_properties();
            let labels = graph.elements.iter_mut().flat_map(|table| &mut table.labels);
            for property in labels.flat_map(|label| &mut label.properties) {
                property.value = written.get(&property.value).unwrap_or(&property.value).clone();
            }
        }
        Change::SetNumberedDefault { default, .. } => default.text = source.last_expression(0),
        _ => {
            let spellings = spellings(&source, change);
            if let Some(clauses) = change.clauses_mut() {
                clauses.spellings = spellings;
            }
        }
    }
}

fn spellings(source: &Source<'_>, statement: &Change) -> Spellings {
    match statement {
        Change::CreateTable(_) | Change::AlterTable { .. } => source.of_table(),
        // With a list of columns, the stored query is more than the text after `AS`.
        Change::CreateObject(CreateObject {
            kind: NewObject::View { query, .. }, clauses, ..
        }) if clauses.extension.is_none() => {
            // The name of the view may be `as` too.
            let is_start = |at: &usize| {
                source.has(at - 1, &["AS"])
                    && !["AS", "SQL", "."].iter().any(|word| source.has(*at, &[word]))
            };
            let end = source.parts.len();
            let written = (1..end).find(is_start).map(|start| source.text(start, end));
            written.map(|written| (query.clone(), written.to_owned())).into_iter().collect()
        }
        Change::CreateObject(CreateObject { kind: NewObject::Sequence(_), .. }) => {
            let has_start =
                source.find(&["start_with_counter"]).or(source.find(&["COUNTER", "WITH"]));
            let marks = [
                (SEQUENCE_CLAUSES, source.find(&["OPTIONS", "("]).is_none()),
                (SEQUENCE_START, has_start.is_some()),
            ];
            marks.iter().filter(|mark| mark.1).map(|mark| (mark.0.into(), String::new())).collect()
        }
        _ => Spellings::new(),
    }
}

impl Source<'_> {
    /// The text from one part up to another.
    fn text(&self, start: usize, end: usize) -> &str {
        match self.parts.get(start..end) {
            Some(all @ [first, ..]) => &self.sql[first.start..all[all.len() - 1].end],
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

    /// The text in the next parentheses, which end the statement.
    fn last_expression(&self, start: usize) -> String {
        let end = self.parts.len().saturating_sub(1);
        let open = (start..end).find(|at| self.has(*at, &["("])).unwrap_or(end);
        self.text(open + 1, end).to_owned()
    }

    fn restore_function(&self, function: &mut Function) {
        let end = self.after_parentheses(0);
        let body = (end..self.parts.len()).find(|at| self.has(*at, &["AS", "("]));
        function.body = self.last_expression(body.unwrap_or(end));
        let mut start = self.find(&["("]).map_or(end, |open| open + 1);
        for parameter in &mut function.parameters {
            let after = self.parameter_end(start, end - 1);
            if let Some(default) = &mut parameter.default
                && let Some(word) = (start..after).find(|at| self.is_default(*at))
            {
                *default = self.text(word + 1, after).to_owned();
            }
            start = after + 1;
        }
    }

    /// Whether a part is the keyword `DEFAULT`, and not the name of a parameter or a field.
    fn is_default(&self, at: usize) -> bool {
        self.has(at, &["DEFAULT"]) && !["(", ",", "<", "."].contains(&self.text(at - 1, at))
    }

    /// The position of the next comma outside of brackets and types, or else `end`.
    fn parameter_end(&self, start: usize, end: usize) -> usize {
        let (mut brackets, mut types) = (0, 0_usize);
        for at in start..end {
            match self.text(at, at + 1) {
                "(" | "[" => brackets += 1,
                ")" | "]" => brackets -= 1,
                "<" if self.has(at - 1, &["ARRAY"]) || self.has(at - 1, &["STRUCT"]) => types += 1,
                sign @ (">" | ">>") => types = types.saturating_sub(sign.len()),
                "," if brackets == 0 && types == 0 => return at,
                _ => {}
            }
        }
        end
    }

    /// The values that have `AS` in the lists of a graph's properties, by their printed trees.
    fn of_properties(&self) -> Spellings {
        let mut all = Spellings::new();
        for list in (0..self.parts.len()).filter(|at| self.has(*at, &["PROPERTIES", "("])) {
            let (mut start, end) = (list + 2, self.after_parentheses(list) - 1);
            while start < end {
                let after = self.parameter_end(start, end);
                if self.has(after - 2, &["AS"]) {
                    let written = self.text(start, after - 2);
                    all.extend(
                        stored(&format!("({written})")).map(|own| (own, written.to_owned())),
                    );
                }
                start = after + 1;
            }
        }
        all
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
