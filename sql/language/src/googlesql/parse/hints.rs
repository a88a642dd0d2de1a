//! Query hints. `FORCE_INDEX`, `JOIN_METHOD`, `FORCE_JOIN_ORDER` and `LOCK_SCANNED_RANGES` take
//! effect, and the others are ignored.
//!
//! The `FORCE_INDEX` index is appended to the table name, separated by a character that
//! never occurs in names. A table without an alias is aliased to its original name, so that the
//! rest of the query can still refer to its columns.

use super::position;
use super::spelling::is_blank;
use crate::syntax::no_effect;
use engine::tree::{JoinHints, JoinMethod};
use sqlparser::dialect::GenericDialect;
use sqlparser::keywords::{Keyword, RESERVED_FOR_TABLE_ALIAS};
use sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer, Whitespace, Word};
use tables::Result;
use tables::read::BASE_TABLE;
use tables::{Code, Error, Position};

/// The hint that lets a query name a `NULL_FILTERED` index, although its conditions do not visibly
/// exclude NULL. Google's emulator asks for it.
const UNCHECKED_HINT: &str = "disable_query_null_filtered_index_check";

/// The suffix of a forced index for which [`UNCHECKED_HINT`] applies.
const UNCHECKED: char = '?';

/// The separator between a table name and the name of its forced index.
const MARK: char = '\u{2}';

/// What precedes the name of a forced index at the start of a node or an edge of a graph pattern.
pub(super) const INDEX_OF_ELEMENT: Token = Token::Caret;

/// The hints of a statement that its syntax tree has no place for.
#[derive(Clone, Debug, Default)]
pub struct StatementHints {
    /// `LOCK_SCANNED_RANGES=exclusive`.
    pub locks_exclusively: bool,
    /// `ALLOW_SEARCH_INDEXES_IN_TRANSACTION=TRUE`, which only strict mode asks for.
    pub(crate) allows_search: bool,
    /// Whether strict mode lets any query have partitions.
    pub skips_partition_check: bool,
    /// The hints for all joins.
    all_joins: JoinHints,
    /// The hints of single joins, each with the position of the first word of its right side.
    joins: Vec<(Position, JoinHints)>,
}

impl StatementHints {
    /// Adds the hints of a join. `start` is the position of its right side.
    pub(crate) fn add_join(&mut self, start: Option<Position>, hints: &Hints) {
        let own = Some(hints.join).filter(|own| *own != JoinHints::default());
        self.joins.extend(start.zip(own));
    }

    /// The hints of the join whose right side begins at `start`.
    pub(crate) fn of_join(&self, start: impl FnOnce() -> Option<Position>) -> JoinHints {
        let start = if self.joins.is_empty() { None } else { start() };
        let Some((_, own)) = self.joins.iter().find(|(own, _)| Some(*own) == start) else {
            return self.all_joins;
        };
        let keeps_order = own.keeps_order || self.all_joins.keeps_order;
        JoinHints { method: own.method.or(self.all_joins.method), keeps_order }
    }
}

impl From<Hints> for StatementHints {
    fn from(hints: Hints) -> StatementHints {
        let Hints { join, locks_exclusively, allows_search, skips_partition_check, .. } = hints;
        StatementHints {
            locks_exclusively,
            allows_search,
            skips_partition_check,
            all_joins: join,
            joins: Vec::new(),
        }
    }
}

/// Splits an index name from [`split`] into the name, and whether [`UNCHECKED_HINT`] applies.
pub(crate) fn forced(index: &str) -> (&str, bool) {
    index.strip_suffix(UNCHECKED).map_or((index, false), |name| (name, true))
}

/// Splits a name into the table name and the `FORCE_INDEX` index name, if any.
pub(crate) fn split(name: &str) -> (&str, Option<&str>) {
    name.split_once(MARK).map_or((name, None), |(table, index)| (table, Some(index)))
}

/// Removes the forced indexes from the printed form of a syntax tree.
pub(crate) fn unmarked(text: &str) -> String {
    let is_of_index = |c: char| c.is_alphanumeric() || ['_', '.', UNCHECKED].contains(&c);
    let mut parts = text.split(MARK);
    parts.next().into_iter().chain(parts.map(|part| part.trim_start_matches(is_of_index))).collect()
}

/// Removes the hints from a statement.
pub(super) fn take(
    tokens: Vec<TokenWithSpan>,
    is_unchecked: bool,
) -> Result<(Vec<TokenWithSpan>, StatementHints)> {
    let mut found = StatementHints::default();
    if !tokens.iter().any(|token| token.token == Token::AtSign) {
        return Ok((tokens, found));
    }
    let mut kept: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    let mut rest = tokens.into_iter();
    let mut of_statement = Hints::default();
    let mut of_next_join = None;
    while let Some(token) = rest.next() {
        if token.token != Token::AtSign || first_of(rest.as_slice()) != &Token::LBrace {
            if matches!(token.token, Token::Word(_)) {
                found.joins.extend(position(token.span).zip(of_next_join.take()));
            }
            kept.push(token);
            continue;
        }
        let inside = rest.by_ref().take_while(|token| token.token != Token::RBrace);
        let inside: Vec<TokenWithSpan> = inside.filter(|token| !is_blank(token)).skip(1).collect();
        let hints = Hints::read(&inside)?;
        found.allows_search |= hints.allows_search;
        found.skips_partition_check |= hints.skips_partition_check;
        let place = kept.iter().rposition(|token| matches!(token.token, Token::Word(_)));
        // A statement may ask for the primary keys of all its tables. That concerns only speed.
        let is_base = |index: &String| index.eq_ignore_ascii_case(BASE_TABLE);
        let is_prefix = |token: &TokenWithSpan| match &token.token {
            Token::Word(word) => matches!(word.keyword, Keyword::EXPLAIN | Keyword::ANALYZE),
            _ => true,
        };
        if kept.iter().all(is_prefix) && hints.index.as_ref().is_none_or(is_base) {
            found.all_joins = hints.join;
            found.locks_exclusively = hints.locks_exclusively;
            of_statement = hints;
            continue;
        }
        found.locks_exclusively |= hints.locks_exclusively;
        of_next_join = (hints.join != JoinHints::default()).then_some(hints.join);
        let Some(mut index) = hints.index else { continue };
        if is_unchecked || hints.is_unchecked || of_statement.is_unchecked {
            index.push(UNCHECKED);
        }
        let before = kept.iter().rfind(|token| !is_blank(token));
        if before.is_some_and(|before| matches!(before.token, Token::LParen | Token::LBracket)) {
            let marked = [INDEX_OF_ELEMENT, Token::Word(quoted(index))];
            kept.extend(marked.map(|mark| TokenWithSpan { token: mark, span: token.span }));
            continue;
        }
        // A table can be called `match`, but no pattern follows it then.
        let follows_match = before
            .is_some_and(|before| super::spelling::is(&before.token, "MATCH"))
            && rest
                .as_slice()
                .iter()
                .find(|next| !is_blank(next))
                .is_some_and(|next| next.token == Token::LParen);
        let Some(TokenWithSpan { token: Token::Word(word), span }) =
            place.filter(|_| !follows_match).and_then(|place| kept.get_mut(place))
        else {
            let error = Error::syntax("FORCE_INDEX must follow the name of a table");
            return Err(error.at(position(token.span)));
        };
        let name = word.value.to_lowercase();
        let span = *span;
        *word = quoted(format!("{name}{MARK}{index}"));
        if !is_alias(first_of(rest.as_slice())) {
            let space = Token::Whitespace(Whitespace::Space);
            let alias =
                [space.clone(), Token::Word(keyword_as()), space, Token::Word(quoted(name))];
            kept.extend(alias.map(|token| TokenWithSpan { token, span }));
        }
    }
    Ok((kept, found))
}

/// The first token that is not white space.
fn first_of(tokens: &[TokenWithSpan]) -> &Token {
    tokens.iter().find(|token| !is_blank(token)).map_or(&Token::EOF, |first| &first.token)
}

/// The hints in one list that have an effect.
#[derive(Default)]
pub(crate) struct Hints {
    /// The index that `FORCE_INDEX` names.
    index: Option<String>,
    /// Whether [`UNCHECKED_HINT`] is true.
    is_unchecked: bool,
    join: JoinHints,
    pub locks_exclusively: bool,
    allows_search: bool,
    skips_partition_check: bool,
}

impl Hints {
    /// Reads the content of a comment in PostgreSQL's dialect.
    pub(crate) fn of_text(text: &str) -> Result<Hints> {
        let tokens = Tokenizer::new(&GenericDialect, text).tokenize_with_location();
        let mut tokens = tokens.map_err(|error| Error::syntax(error.message))?;
        tokens.retain(|token| !is_blank(token));
        Hints::read(&tokens)
    }

    /// Appends the forced index, if there is one, to the name of a table.
    pub(crate) fn mark(&self, table: &mut String) {
        if let Some(index) = &self.index {
            table.push(MARK);
            table.push_str(index);
            table.extend(self.is_unchecked.then_some(UNCHECKED));
        }
    }

    /// Reads the tokens between the braces. A hint has the form `[engine.]name = value`. Hints of
    /// engines other than `spanner` are accepted, whatever their names.
    fn read(inside: &[TokenWithSpan]) -> Result<Hints> {
        let text = |token: &TokenWithSpan| match &token.token {
            Token::Word(word) => word.value.to_lowercase(),
            Token::SingleQuotedString(text) | Token::DoubleQuotedString(text) => {
                text.to_lowercase()
            }
            other => other.to_string().to_lowercase(),
        };
        let mut hints = Hints::default();
        for hint in separated(inside) {
            let (engine, rest) = match hint {
                [engine, dot, rest @ ..] if dot.token == Token::Period => (text(engine), rest),
                _ => ("spanner".to_owned(), hint),
            };
            let [name, equal, .., value] = rest else {
                let location = hint.first().and_then(|token| position(token.span));
                return Err(Error::syntax("expected a hint: @{name = value}").at(location));
            };
            if equal.token != Token::Eq {
                return Err(Error::syntax("expected `=` in the hint").at(position(equal.span)));
            }
            match (&engine[..], &text(name)[..]) {
                // The schema of an index is that of its table.
                ("spanner", "force_index") => {
                    hints.index = text(value).rsplit('.').next().map(str::to_owned);
                }
                ("spanner", "join_method" | "join_type") => {
                    hints.join.method = match &text(value)[..] {
                        "apply_join" | "loop_join" => Some(JoinMethod::Lookup),
                        "hash_join" | "push_broadcast_hash_join" => Some(JoinMethod::Hash),
                        _ => None,
                    };
                }
                ("spanner", "force_join_order") => hints.join.keeps_order = text(value) == "true",
                ("spanner", "lock_scanned_ranges") => {
                    hints.locks_exclusively = text(value) == "exclusive";
                }
                ("spanner", "allow_search_indexes_in_transaction") => {
                    hints.allows_search = text(value) == "true";
                }
                ("spanner", known) if !no_effect::lists(no_effect::HINTS, known) => {
                    let error =
                        Error::new(Code::NotAllowed, format!("unknown hint `{}`", name.token));
                    return Err(error.at(position(name.span)));
                }
                ("spanner_emulator", "disable_query_partitionability_check") => {
                    hints.skips_partition_check = text(value) == "true";
                }
                ("spanner_emulator", UNCHECKED_HINT) => hints.is_unchecked = text(value) == "true",
                _ => {}
            }
        }
        Ok(hints)
    }
}

/// Splits a list at the commas that are outside of brackets.
fn separated(list: &[TokenWithSpan]) -> Vec<&[TokenWithSpan]> {
    let mut depth = 0;
    let is_separator = |token: &TokenWithSpan| {
        match token.token {
            Token::LParen | Token::LBracket => depth += 1,
            Token::RParen | Token::RBracket => depth -= 1,
            _ => {}
        }
        depth == 0 && token.token == Token::Comma
    };
    list.split(is_separator).collect()
}

fn is_alias(token: &Token) -> bool {
    matches!(token, Token::Word(word)
        if word.quote_style.is_some()
            || word.keyword == Keyword::AS
            || (word.keyword != Keyword::THEN && !RESERVED_FOR_TABLE_ALIAS.contains(&word.keyword)))
}

fn keyword_as() -> Word {
    Word { value: "AS".into(), quote_style: None, keyword: Keyword::AS }
}

fn quoted(value: String) -> Word {
    Word { value, quote_style: Some('`'), keyword: Keyword::NoKeyword }
}
