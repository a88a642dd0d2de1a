//! Compiles the syntax that `\h` prints, and predicts the next symbols of a statement.
//!
//! | notation | meaning |
//! |---|---|
//! | `WORD`, `(`, `'text'` | a keyword, a sign, any string |
//! | `"["` | a sign that the notation itself uses |
//! | `word:` at the start of a rule | defines `word`; other rules are statements |
//! | `table`, `column`, `graph`, `label`, `function`, `number`, `operator`, `value` | one of these; other undefined words are names |
//! | `[a \| b]`, `{ a \| b }` | at most one, exactly one |
//! | `a …`, `a, …` | repeats the items before it |
//! | `INSERT …` | a statement with this first word |
//!
//! Each rule becomes a state machine, and Earley's algorithm follows all of them at once. The rules
//! are written for people and leave details out, so a token that fits none is skipped.

use std::collections::{BTreeSet, HashMap};
use std::iter::Peekable;

/// The start rule. It has one alternative for each statement.
const STATEMENT: &str = "statement";
const OPERATOR_SIGNS: &str = "+-*/%|&^~<>=!@#?";

/// One element of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Symbol {
    Keyword(&'static str),
    Sign(&'static str),
    Table,
    Column,
    Graph,
    Label,
    Function,
    Name,
    File,
    Text,
    Number,
    Operator,
    Value,
}

/// A part of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Token<'t> {
    Word {
        text: &'t str,
        is_reserved: bool,
    },
    /// A quoted or dotted name.
    Name,
    Sign(&'t str),
    Text,
    Number,
}

impl Symbol {
    fn accepts(self, token: Token<'_>) -> bool {
        use Symbol as S;
        match (self, token) {
            (S::Keyword(word), Token::Word { text, .. }) => word.eq_ignore_ascii_case(text),
            (S::Sign(own), Token::Sign(sign)) => own == sign,
            (S::Operator, Token::Sign(sign)) => OPERATOR_SIGNS.contains(sign),
            (S::Graph | S::Label, token) => S::Name.accepts(token),
            (S::Table | S::Column | S::Name, Token::Word { is_reserved, .. }) => !is_reserved,
            (S::Value, token) => !matches!(token, Token::Sign(_)),
            (S::Table | S::Column | S::Name | S::Function, Token::Name)
            | (S::Function, Token::Word { .. })
            | (S::File | S::Text, Token::Text)
            | (S::Number, Token::Number) => true,
            _ => false,
        }
    }
}

type State = usize;

#[derive(Clone, Copy)]
enum Edge {
    Empty,
    Accept(Symbol),
    /// The first and the last state of a rule.
    Rule(State, State),
}

/// A state of a rule, and the number of tokens before that rule began.
type Item = (State, usize);

/// The statements of one dialect.
#[derive(Default)]
pub struct Grammar {
    edges: Vec<Vec<(Edge, State)>>,
    /// The first and the last state of each rule.
    rules: HashMap<&'static str, (State, State)>,
    pub keywords: BTreeSet<&'static str>,
}

/// The symbols that can come next in a statement.
pub struct Expected {
    pub symbols: BTreeSet<Symbol>,
    /// The number of tokens that fitted no rule.
    pub skipped: usize,
}

type Words = Peekable<std::vec::IntoIter<&'static str>>;

impl Grammar {
    pub fn new(rules: impl Iterator<Item = &'static str>) -> Grammar {
        let mut grammar = Grammar::default();
        let named = |rule: &'static str| match rule.split_once(": ") {
            Some((name, body)) if !name.contains(' ') => (name, body, false),
            _ => (words(rule)[0], rule, true),
        };
        let rules: Vec<(&str, &str, bool)> = rules.map(named).collect();
        for name in rules.iter().map(|(name, ..)| *name).chain([STATEMENT]) {
            let states = (grammar.state(), grammar.state());
            grammar.rules.entry(name).or_insert(states);
        }
        for (name, body, is_statement) in rules {
            let (first, last) = grammar.rules[name];
            let (start, end) = grammar.rules[STATEMENT];
            if is_statement {
                grammar.edges[start].push((Edge::Rule(first, last), end));
            }
            // A statement that is one rule, as `query` is, has no text of its own.
            if body != name || name.starts_with(char::is_uppercase) {
                let mut words = words(body).into_iter().peekable();
                let end = grammar.choice(&mut words, first);
                debug_assert!(words.peek().is_none(), "brackets do not match in {body}");
                grammar.edges[end].push((Edge::Empty, last));
            }
        }
        grammar
    }

    fn state(&mut self) -> State {
        self.edges.push(Vec::new());
        self.edges.len() - 1
    }

    fn step(&mut self, from: State, edge: Edge) -> State {
        let to = self.state();
        self.edges[from].push((edge, to));
        to
    }

    /// Compiles alternatives that begin in a state, and returns the state after them.
    fn choice(&mut self, words: &mut Words, from: State) -> State {
        let end = self.state();
        loop {
            let last = self.sequence(words, from);
            self.edges[last].push((Edge::Empty, end));
            if words.next_if_eq(&"|").is_none() {
                return end;
            }
        }
    }

    fn sequence(&mut self, words: &mut Words, mut at: State) -> State {
        // The first word and the first state of each item that can be repeated.
        let mut items: Vec<(&str, State)> = Vec::new();
        while let Some(word) = words.next_if(|word| !["|", "]", "}", ")"].contains(word)) {
            let start = self.step(at, Edge::Empty);
            at = start;
            if word == "," && words.next_if_eq(&"…").is_some() {
                let again = self.step(at, Edge::Accept(Symbol::Sign(",")));
                let is_element = |word: &str| !word.starts_with(char::is_uppercase) && word != "[";
                let elements = items.drain(..).filter(|(word, _)| is_element(word));
                self.edges[again].extend(elements.map(|(_, state)| (Edge::Empty, state)));
            } else if word == "…" {
                self.edges[at].extend(items.drain(..).map(|(_, state)| (Edge::Empty, state)));
            } else {
                let is_statement = items.is_empty()
                    && self.rules.contains_key(word)
                    && word.starts_with(char::is_uppercase)
                    && words.next_if_eq(&"…").is_some();
                at = self.item(word, is_statement, words, start);
                items.push((word, start));
            }
        }
        at
    }

    fn item(
        &mut self,
        word: &'static str,
        is_statement: bool,
        words: &mut Words,
        from: State,
    ) -> State {
        if matches!(word, "[" | "{" | "(") {
            let start =
                if word == "(" { self.step(from, Edge::Accept(Symbol::Sign(word))) } else { from };
            let end = self.choice(words, start);
            let close = words.next().unwrap_or_default();
            if word == "[" {
                self.edges[from].push((Edge::Empty, end));
            }
            return if word == "(" {
                self.step(end, Edge::Accept(Symbol::Sign(close)))
            } else {
                end
            };
        }
        let is_name = word.starts_with(char::is_lowercase);
        if let Some((first, last)) = self.rules.get(word).filter(|_| is_name || is_statement) {
            return self.step(from, Edge::Rule(*first, *last));
        }
        let symbol = match word {
            "table" => Symbol::Table,
            "column" | "table.column" => Symbol::Column,
            "graph" => Symbol::Graph,
            "label" => Symbol::Label,
            "function" => Symbol::Function,
            "operator" => Symbol::Operator,
            "value" => Symbol::Value,
            "'file'" => Symbol::File,
            "number" | "1" => Symbol::Number,
            _ if is_name => Symbol::Name,
            _ if word.starts_with('\'') => Symbol::Text,
            _ if word.starts_with(char::is_uppercase) => {
                self.keywords.insert(word);
                Symbol::Keyword(word)
            }
            sign => Symbol::Sign(sign.trim_matches('"')),
        };
        let end = self.step(from, Edge::Accept(symbol));
        if symbol == Symbol::Operator {
            self.edges[end].push((Edge::Accept(symbol), end));
        }
        end
    }

    /// Returns the symbols that can follow the first tokens of a statement.
    pub fn after(&self, tokens: &[Token<'_>]) -> Expected {
        let mut sets = Vec::new();
        self.close(vec![(self.rules[STATEMENT].0, 0)], &mut sets);
        let mut skipped = 0;
        for token in tokens {
            let open = sets.last().into_iter().flat_map(|set| &set.open);
            let moved = open.filter(|(symbol, _)| symbol.accepts(*token)).map(|(_, item)| *item);
            match Vec::from_iter(moved) {
                moved if moved.is_empty() => skipped += 1,
                moved => self.close(moved, &mut sets),
            }
        }
        let open = sets.last().into_iter().flat_map(|set| &set.open);
        Expected { symbols: open.map(|(symbol, _)| *symbol).collect(), skipped }
    }

    /// Adds the set of all items that the first ones reach without a token.
    fn close(&self, mut pending: Vec<Item>, sets: &mut Vec<Set>) {
        let here = sets.len();
        let (mut set, mut seen) = (Set::default(), BTreeSet::new());
        while let Some((state, origin)) = pending.pop() {
            if !seen.insert((state, origin)) {
                continue;
            }
            let callers = sets.get(origin).unwrap_or(&set).callers.get(&state);
            pending.extend(callers.into_iter().flatten());
            for (edge, next) in &self.edges[state] {
                let next = (*next, origin);
                match *edge {
                    Edge::Empty => pending.push(next),
                    Edge::Accept(symbol) => set.open.push((symbol, next)),
                    Edge::Rule(first, last) => {
                        set.callers.entry(last).or_default().push(next);
                        pending.push((first, here));
                        // The rule has already ended without a token.
                        pending.extend(seen.contains(&(last, here)).then_some(next));
                    }
                }
            }
        }
        sets.push(set);
    }
}

/// The items between two tokens.
#[derive(Default)]
struct Set {
    /// Where each symbol leads.
    open: Vec<(Symbol, Item)>,
    /// For the last state of each rule that begins here, the items that follow it.
    callers: HashMap<State, Vec<Item>>,
}

/// Splits a rule into words, strings and signs.
fn words(mut rule: &'static str) -> Vec<&'static str> {
    let is_letter = |sign: char| sign.is_ascii_alphanumeric() || matches!(sign, '_' | '.');
    let mut words = Vec::new();
    while let Some(first) = rule.chars().next() {
        let length = match first {
            '\'' | '"' => rule[1..].find(first).map_or(rule.len(), |end| end + 2),
            _ if is_letter(first) => rule.find(|sign| !is_letter(sign)).unwrap_or(rule.len()),
            _ if rule.starts_with("|>") => 2,
            _ => first.len_utf8(),
        };
        let (word, rest) = rule.split_at(length);
        words.extend((!first.is_whitespace()).then_some(word));
        rule = rest;
    }
    words
}
