//! Splits scripts into statements.

use std::ops::Range;
use tables::catalog::Dialect;

/// One statement in a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatementText<'s> {
    /// The statement without its semicolon or surrounding whitespace.
    pub sql: &'s str,
    /// The statement's byte offset in the script.
    pub offset: usize,
    /// The 1-based line number on which the statement begins.
    pub line: u32,
    /// Whether the statement ends with a semicolon. Only the last statement in a script can be
    /// unterminated, in which case an interactive prompt reads more lines.
    pub terminated: bool,
}

/// Splits a script at the semicolons outside of strings, quoted names and comments. Skips empty
/// statements.
pub fn split(script: &str) -> Vec<StatementText<'_>> {
    split_in(script, Dialect::GoogleSql)
}

/// Like [`split`], with the strings, names and comments of a dialect.
pub fn split_in(script: &str, dialect: Dialect) -> Vec<StatementText<'_>> {
    let mut statements = Vec::new();
    let mut scanner = Scanner::of(dialect);
    let mut start = 0;
    let mut line = 1_u32;
    let mut counted = 0;
    let mut cut = |start: usize, end: usize, terminated| {
        let text = &script[start..end];
        let offset = start + text.len() - text.trim_start().len();
        let lines = script[counted..offset].bytes().filter(|byte| *byte == b'\n').count();
        line = line.saturating_add(u32::try_from(lines).unwrap_or(u32::MAX));
        counted = offset;
        statements.push(StatementText { sql: text.trim(), offset, line, terminated });
    };
    while let Some(semicolon) = scanner.semicolon(script, start) {
        if semicolon.ends_statement {
            cut(start, semicolon.at, true);
        }
        start = semicolon.at + 1;
    }
    if scanner.has_words() {
        cut(start, script.len(), false);
    }
    statements
}

/// Returns the byte ranges of the strings and quoted names in a statement, including their quotes.
pub fn quoted(sql: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut scanner = Scanner::default();
    let mut at = 0;
    while at < sql.len() {
        let start = at;
        at = scanner.step(sql.as_bytes(), at);
        if let Inside::Quotes { .. } = scanner.inside {
            at = scanner.step(sql.as_bytes(), at);
            found.push(start..at);
        }
    }
    found
}

/// A part of a statement, for syntax highlighting and completion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The byte range in the statement.
    pub range: Range<usize>,
    /// The kind of part.
    pub kind: PartKind,
}

/// The kinds of [`Part`]s.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartKind {
    /// A keyword or an unquoted name.
    Word,
    /// A name in backquotes.
    QuotedName,
    /// A string, with its quotes and its prefix, for example `r'…'`.
    String,
    /// A number.
    Number,
    /// A comment.
    Comment,
    /// Any other non-whitespace character.
    Sign,
}

/// Splits a statement, which may be incomplete or invalid, into its parts. Whitespace is skipped.
pub fn parts(sql: &str) -> Vec<Part> {
    parts_in(sql, Dialect::GoogleSql)
}

/// Like [`parts`], with the quotes and comments of a dialect.
pub fn parts_in(sql: &str, dialect: Dialect) -> Vec<Part> {
    let bytes = sql.as_bytes();
    let mut found: Vec<Part> = Vec::new();
    let mut scanner = Scanner::of(dialect);
    let mut at = 0;
    while at < bytes.len() {
        let mut start = at;
        at = scanner.step(bytes, at);
        let kind = match (scanner.inside, bytes[start]) {
            (Inside::Quotes { quote: b'`', .. }, _) => PartKind::QuotedName,
            (Inside::Quotes { .. } | Inside::Text { .. }, _) => PartKind::String,
            (Inside::Comment | Inside::Comments(_), _) => PartKind::Comment,
            (Inside::Nothing, b'#') if dialect == Dialect::GoogleSql => PartKind::Comment,
            (Inside::Nothing, b'-') if at > start + 1 => PartKind::Comment,
            (Inside::Nothing, byte) if is_word(byte) => {
                let rest = bytes[at..].iter().take_while(|byte| is_word(**byte));
                at += rest.count();
                if byte.is_ascii_digit() { PartKind::Number } else { PartKind::Word }
            }
            (Inside::Nothing, byte) if byte.is_ascii_whitespace() => continue,
            (Inside::Nothing, _) => PartKind::Sign,
        };
        while scanner.inside != Inside::Nothing && at < bytes.len() {
            at = scanner.step(bytes, at);
        }
        if kind == PartKind::String
            && let Some(prefix) = found.pop_if(|part| is_prefix(&sql[part.range.clone()]))
        {
            // A word such as `r` is a prefix of the string only if it directly precedes the quote.
            // Otherwise it stays a separate part.
            if prefix.range.end == start {
                start = prefix.range.start;
            } else {
                found.push(prefix);
            }
        }
        found.push(Part { range: start..at, kind });
    }
    found
}

/// Whether a byte belongs to a word or number.
fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}

/// Whether a word before a quote is a string prefix.
fn is_prefix(word: &str) -> bool {
    ["r", "b", "rb", "br"].iter().any(|prefix| word.eq_ignore_ascii_case(prefix))
}

/// A semicolon that separates statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Semicolon {
    /// The byte offset in the text.
    pub at: usize,
    /// Whether a statement precedes the semicolon. False if only white space and comments precede
    /// it.
    pub ends_statement: bool,
}

/// Finds statement boundaries in a script that is read in chunks.
///
/// The scanner remembers open quotes and comments, so it reads every byte once. Each chunk must end
/// at a line break or at the end of the script, so that no quote, escape or comment marker is
/// split.
#[derive(Clone, Debug, Default)]
pub struct Scanner {
    inside: Inside,
    has_words: bool,
    dialect: Dialect,
    /// What ends the open string of PostgreSQL: a quote, or a tag with its two dollars.
    end: Vec<u8>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Inside {
    #[default]
    Nothing,
    /// A string or a quoted name. `length` is the number of closing quotes.
    Quotes { quote: u8, length: usize },
    /// `/* … */`.
    Comment,
    /// A string or a quoted name of PostgreSQL, in which a backslash may be an escape.
    Text { escapes: bool },
    /// So many comments of PostgreSQL, one inside the other.
    Comments(usize),
}

impl Scanner {
    /// Creates a scanner for a dialect. The default is GoogleSQL.
    pub fn of(dialect: Dialect) -> Scanner {
        Scanner { dialect, ..Scanner::default() }
    }

    /// Returns the first statement-separating semicolon in `text` at or after byte offset `from`.
    pub fn semicolon(&mut self, text: &str, from: usize) -> Option<Semicolon> {
        let bytes = text.as_bytes();
        let mut at = from;
        while at < bytes.len() {
            if self.inside == Inside::Nothing && bytes[at] == b';' {
                let ends_statement = std::mem::take(&mut self.has_words);
                return Some(Semicolon { at, ends_statement });
            }
            at = self.step(bytes, at);
        }
        None
    }

    /// Whether a statement has begun since the last semicolon.
    pub fn has_words(&self) -> bool {
        self.has_words
    }

    /// Whether a quote or comment is open.
    pub fn is_quoting(&self) -> bool {
        self.inside != Inside::Nothing
    }

    /// The quote that is open, or `*` in a comment.
    pub fn open_quote(&self) -> Option<char> {
        match self.inside {
            Inside::Nothing => None,
            Inside::Quotes { quote, .. } => Some(quote.into()),
            Inside::Text { .. } => self.end.first().copied().map(char::from),
            Inside::Comment | Inside::Comments(_) => Some('*'),
        }
    }

    /// Whether a statement, quote or comment is open.
    pub fn is_open(&self) -> bool {
        self.has_words || self.inside != Inside::Nothing
    }

    /// Inside a quote or comment, reads to its end. Otherwise reads one item, as `open` describes.
    /// Returns the next position.
    fn step(&mut self, bytes: &[u8], at: usize) -> usize {
        let end = match self.inside {
            Inside::Nothing if self.dialect == Dialect::Postgres => {
                return self.open_postgres(bytes, at);
            }
            Inside::Nothing => return self.open(bytes, at),
            Inside::Text { .. } | Inside::Comments(_) => return self.step_postgres(bytes, at),
            Inside::Quotes { quote, length } => quoted_end(bytes, at, quote, length),
            Inside::Comment => comment_end(bytes, at),
        };
        if end.is_some() {
            self.inside = Inside::Nothing;
        }
        end.unwrap_or(bytes.len())
    }

    /// Reads one item outside of quotes and comments: an opening quote, the start of a `/* … */`
    /// comment, a whole line comment, or another character.
    fn open(&mut self, bytes: &[u8], at: usize) -> usize {
        match bytes[at] {
            quote @ (b'\'' | b'"' | b'`') => {
                let triple = quote != b'`' && bytes[at..].starts_with(&[quote; 3]);
                let length = if triple { 3 } else { 1 };
                self.inside = Inside::Quotes { quote, length };
                self.has_words = true;
                at + length
            }
            b'#' => line_end(bytes, at),
            b'-' if bytes.get(at + 1) == Some(&b'-') => line_end(bytes, at),
            b'/' if bytes.get(at + 1) == Some(&b'*') => {
                self.inside = Inside::Comment;
                at + 2
            }
            byte => {
                self.has_words |= !byte.is_ascii_whitespace();
                at + 1
            }
        }
    }

    /// Like [`open`](Self::open). It reads a whole word, because `$` and `E` can be a part of one.
    fn open_postgres(&mut self, bytes: &[u8], at: usize) -> usize {
        let rest = &bytes[at..];
        let word = |from: usize, has_dollars: bool| {
            from + rest[from..]
                .iter()
                .take_while(|byte| is_word(**byte) || has_dollars && **byte == b'$')
                .count()
        };
        let (opening, escapes) = match rest {
            [b'-', b'-', ..] => return line_end(bytes, at),
            [b'/', b'*', ..] => {
                self.inside = Inside::Comments(1);
                return at + 2;
            }
            [b'e' | b'E', b'\'', ..] => (1..2, true),
            [b'\'' | b'"', ..] => (0..1, false),
            [b'$', next, ..]
                if !next.is_ascii_digit() && rest.get(word(1, false)) == Some(&b'$') =>
            {
                (0..word(1, false) + 1, false)
            }
            _ => {
                self.has_words |= !rest[0].is_ascii_whitespace();
                return at + if is_word(rest[0]) { word(0, true) } else { 1 };
            }
        };
        (self.inside, self.has_words, self.end) =
            (Inside::Text { escapes }, true, rest[opening.clone()].to_vec());
        at + opening.end
    }

    /// Reads one item inside a string or a comment of PostgreSQL.
    fn step_postgres(&mut self, bytes: &[u8], at: usize) -> usize {
        let (inside, length) = match (self.inside, &bytes[at..]) {
            (Inside::Text { escapes: true }, [b'\\', _, ..] | [b'\'', b'\'', ..]) => {
                (self.inside, 2)
            }
            (Inside::Text { .. }, rest) if rest.starts_with(&self.end) => {
                (Inside::Nothing, self.end.len())
            }
            (Inside::Comments(1), [b'*', b'/', ..]) => (Inside::Nothing, 2),
            (Inside::Comments(depth), [b'*', b'/', ..]) => (Inside::Comments(depth - 1), 2),
            (Inside::Comments(depth), [b'/', b'*', ..]) => (Inside::Comments(depth + 1), 2),
            _ => (self.inside, 1),
        };
        self.inside = inside;
        at + length
    }
}

/// Returns the offset just past the closing quote, or `None` if it is missing. A quote after a
/// backslash does not close a string, not even a raw one.
pub(crate) fn quoted_end(bytes: &[u8], from: usize, quote: u8, length: usize) -> Option<usize> {
    let mut at = from;
    while at < bytes.len() {
        if bytes[at] == b'\\' && quote != b'`' {
            at += 2;
        } else if length == 1 && bytes[at..].starts_with(&[quote; 2]) {
            at += 2; // a doubled quote stands for one quote
        } else if bytes[at..].starts_with(&[quote; 3][..length]) {
            return Some(at + length);
        } else {
            at += 1;
        }
    }
    None
}

pub(crate) fn line_end(bytes: &[u8], at: usize) -> usize {
    at + bytes[at..].iter().take_while(|byte| !matches!(byte, b'\n' | b'\r')).count()
}

/// Returns the offset just past the closing `*/`, or `None` if the comment is unterminated.
pub(crate) fn comment_end(bytes: &[u8], from: usize) -> Option<usize> {
    bytes[from..].windows(2).position(|pair| pair == b"*/").map(|length| from + length + 2)
}
