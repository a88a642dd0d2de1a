//! The queries of `SEARCH`. People type them, so every text is a valid one.
//!
//! ```text
//! green tea OR coffee -"ice tea" milk AROUND(2) sugar
//! ```
//! All terms must match. `OR` and `|` bind more tightly, and `AROUND` most tightly.

use super::words::words;
use crate::functions::out_of_range;
use std::cmp::Reverse;
use tables::Result;
use tables::search::{ANY as ANY_TERM, TokenList};

/// The distance of an `AROUND` without a number.
const DISTANCE: usize = 5;
/// Stands for any word in a phrase.
const ANY_WORD: &str = "*";

/// Words in a row.
type Phrase = Vec<String>;

/// A row matches if it matches one term of each list.
#[derive(Default)]
pub(super) struct Query(Vec<Vec<Term>>);

struct Term {
    is_negated: bool,
    /// Each phrase, with the most words between it and the one before it.
    phrases: Vec<(usize, Phrase)>,
}

/// How the next phrase belongs to the one before it.
#[derive(Clone, Copy)]
enum Link {
    And,
    Or,
    Around(usize),
}

impl Query {
    pub fn parse(text: &str, dialect: &str, is_plain: bool) -> Result<Query> {
        let mut query = Query::default();
        match &dialect.to_lowercase()[..] {
            "rquery" => query.read(text, is_plain),
            "words" => words(text, is_plain)
                .into_iter()
                .for_each(|word| query.add(Link::And, false, vec![word])),
            "words_phrase" => query.add(Link::And, false, words(text, is_plain)),
            _ => {
                let error = out_of_range(format!("unknown dialect `{dialect}`"));
                return Err(error.with_hint("write rquery, words or words_phrase"));
            }
        }
        Ok(query)
    }

    fn read(&mut self, text: &str, is_plain: bool) {
        let mut link = Link::And;
        let mut rest = text.trim_start();
        while !rest.is_empty() {
            let is_negated = rest.starts_with('-');
            let (piece, is_quoted, after) = first_piece(&rest[usize::from(is_negated)..]);
            rest = after.trim_start();
            if let Some(operator) = operator(piece).filter(|_| !is_quoted) {
                link = operator;
                continue;
            }
            let each = |word: &str| {
                if word == ANY_WORD && is_quoted {
                    vec![word.to_owned()]
                } else {
                    words(word, is_plain)
                }
            };
            self.add(link, is_negated, piece.split_whitespace().flat_map(each).collect());
            link = Link::And;
        }
    }

    fn add(&mut self, link: Link, is_negated: bool, phrase: Phrase) {
        if phrase.iter().all(|word| word == ANY_WORD) {
            return;
        }
        match (link, self.0.last_mut()) {
            (Link::Around(distance), Some(terms)) if !is_negated => {
                terms.last_mut().expect("a list has a term").phrases.push((distance, phrase));
            }
            (Link::Or, Some(terms)) => terms.push(Term { is_negated, phrases: vec![(0, phrase)] }),
            _ => self.0.push(vec![Term { is_negated, phrases: vec![(0, phrase)] }]),
        }
    }

    /// A query without words matches nothing.
    pub fn matches(&self, list: &TokenList) -> bool {
        let holds =
            |term: &Term| term.is_negated != list.texts.iter().any(|text| term.occurs(text));
        !self.0.is_empty() && self.0.iter().all(|terms| terms.iter().any(holds))
    }

    /// The words that the query asks for.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flatten().filter(|term| !term.is_negated).flat_map(Term::words)
    }

    /// Lists of terms. Each matching row has one term of each list. Few and long words come first,
    /// because they tend to be rare.
    pub fn choices(&self) -> Vec<Vec<&str>> {
        let mut choices: Vec<Vec<&str>> = Vec::new();
        for terms in &self.0 {
            match &terms[..] {
                [term] if !term.is_negated => choices.extend(term.words().map(|word| vec![word])),
                _ => choices.extend(terms.iter().map(Term::needed).collect::<Option<Vec<&str>>>()),
            }
        }
        if choices.is_empty() && !self.0.is_empty() {
            return vec![vec![ANY_TERM]];
        }
        choices
            .sort_by_key(|words| (words.len(), Reverse(words.iter().map(|word| word.len()).min())));
        choices
    }
}

impl Term {
    fn words(&self) -> impl Iterator<Item = &str> {
        let all = self.phrases.iter().flat_map(|(_, phrase)| phrase);
        all.map(String::as_str).filter(|word| *word != ANY_WORD)
    }

    fn needed(&self) -> Option<&str> {
        self.words().max_by_key(|word| word.len()).filter(|_| !self.is_negated)
    }

    fn occurs(&self, text: &[String]) -> bool {
        // The starts of the previous phrase that have all earlier phrases near them, and its length.
        let mut before: Option<(Vec<usize>, usize)> = None;
        for (distance, phrase) in &self.phrases {
            let is_near = |start: &usize| {
                before.as_ref().is_none_or(|(starts, length)| {
                    let first = starts.partition_point(|own| own + length + distance < *start);
                    starts.get(first).is_some_and(|own| *own <= start + phrase.len() + distance)
                })
            };
            let is_at = |words: &[String]| {
                words.iter().zip(phrase).all(|(word, own)| own == word || own == ANY_WORD)
            };
            let starts = text.windows(phrase.len()).enumerate().filter(|(_, words)| is_at(words));
            let starts: Vec<usize> = starts.map(|(start, _)| start).filter(is_near).collect();
            if starts.is_empty() {
                return false;
            }
            before = Some((starts, phrase.len()));
        }
        true
    }
}

/// Splits off a word, a `|`, or a text in quotes. Also returns whether it had quotes.
fn first_piece(text: &str) -> (&str, bool, &str) {
    if let Some(quoted) = text.strip_prefix('"') {
        let (inside, rest) = quoted.split_once('"').unwrap_or((quoted, ""));
        return (inside, true, rest);
    }
    let end = text.find(|char: char| char.is_whitespace() || char == '|' || char == '"');
    let (piece, rest) =
        text.split_at(if text.starts_with('|') { 1 } else { end.unwrap_or(text.len()) });
    (piece, false, rest)
}

fn operator(piece: &str) -> Option<Link> {
    match piece {
        "OR" | "|" => Some(Link::Or),
        "AROUND" => Some(Link::Around(DISTANCE)),
        _ => {
            let distance: u16 = piece.strip_prefix("AROUND(")?.strip_suffix(')')?.parse().ok()?;
            Some(Link::Around(distance.into()))
        }
    }
}
