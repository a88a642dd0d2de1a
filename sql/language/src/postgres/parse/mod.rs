//! Parses PostgreSQL's dialect into the trees that the binder reads (G3).
//!
//! | file | statements |
//! |---|---|
//! | `query`, `recursion` | queries |
//! | `expr`, `operand`, `types` | their expressions |
//! | `dml`, `steps` | `INSERT`, `UPDATE` and `DELETE`, also inside `WITH` |
//! | `ddl`, `tables`, `alter`, `indexes`, `sequences`, `objects` | changes of the schema |
//! | `grants`, `spanner` | privileges, and what Cloud Spanner adds |
//! | `command` | transactions, settings, prepared statements, cursors and `COPY` |
//!
//! As in PostgreSQL's own grammar, special syntax becomes calls: `TRIM(BOTH FROM s)` is `btrim(s)`,
//! and `a LIKE b` is `a ~~ b`. Names are folded here, so the binder compares them exactly.

mod alter;
mod command;
mod ddl;
mod dml;
mod expr;
mod grants;
mod indexes;
pub(super) mod lexer;
mod objects;
mod operand;
mod query;
mod recursion;
mod sequences;
mod spanner;
mod steps;
mod tables;
mod types;

pub(crate) use self::tables::temporary_name;
pub use self::tables::{PUBLIC, sequence_of};
pub use command::{Command, Copy, CopyFormat, CopyOptions};
pub use ddl::{Alteration, Ddl, LabelChange, ObjectClass};
pub use lexer::escaped_byte;
pub use steps::{Step, StepMark};
pub use types::TypeName;

use crate::googlesql::parse::hints::StatementHints;
use crate::googlesql::parse::position;
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use ::tables::catalog::Dialect;
use ::tables::postgres::SqlState;
use ::tables::{Error, Result};
use lexer::{Kind, Token};
use sqlparser::ast::{Expr, Ident};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The deepest tree. A pair of parentheses counts [`NESTING`] times, and an operator once.
const DEPTH_MAX: usize = 1_000;
const GRAPHS: &str = "a property graph in PostgreSQL's dialect";
const NESTING: usize = 6;

/// The words that are not names without quotes.
const RESERVED: &str = "all analyse analyze and any array as asc asymmetric both case cast check collate column \
    constraint create current_catalog current_date current_role current_time current_timestamp current_user default \
    deferrable desc distinct do else end except false fetch for foreign from grant group having in initially \
    intersect into lateral leading limit localtime localtimestamp not null offset on only or order placing primary \
    references returning select session_user some symmetric table then to trailing true union unique user using \
    variadic when where window with";
/// The words that can name only functions and types.
const ONLY_FUNCTIONS: &str = "authorization binary collation concurrently cross current_schema freeze full ilike inner \
    is isnull join left like natural notnull outer overlaps right similar tablesample verbose";

/// What a session must know about a statement before it binds it.
#[derive(Clone, Default)]
pub struct Facts {
    /// The words of its tag, such as `CREATE TABLE`.
    pub tag: &'static str,
    /// The highest number of a parameter.
    pub parameters: usize,
    /// The numbers of those whose first use is a cast to `text`.
    pub texts: Arc<[usize]>,
    /// Whether it may read `pg_catalog`, so that it needs the newest catalog.
    pub reads_catalog: bool,
    /// Whether it has a name that only `pg_catalog` has. Strict mode does not examine such a query.
    pub is_of_driver: bool,
    /// Whether it is a query that needs a read-write transaction.
    pub needs_locks: bool,
    /// Whether it has `FOR UPDATE` or `FOR SHARE`.
    pub locks_rows: bool,
    /// Whether it has `GROUP BY`.
    pub groups: bool,
    /// Whether `DROP DATABASE` has `FORCE`.
    pub is_forced: bool,
    /// Whether `CREATE DATABASE` asks for the locale `C`.
    pub has_ascii_letters: bool,
    /// Whether `COMMIT` or `ROLLBACK` has `AND CHAIN`.
    pub chains: bool,
    /// Whether a statement about an index has `CONCURRENTLY`.
    pub is_concurrent: bool,
    /// Whether `int` is `bigint`, because the statement comes through the Cloud Spanner API (G35).
    pub is_of_api: bool,
    /// A spelling that Cloud Spanner lacks and the tree forgets, and what to write there.
    pub foreign: Option<(&'static str, &'static str)>,
    /// The hints that its tree has no place for.
    pub hints: StatementHints,
    /// The parts of its `WITH` clause that run first (G7).
    pub steps: Arc<[Step]>,
    /// Their places in the tree. The statement of a step keeps them.
    pub step_marks: Vec<StepMark>,
}

struct Parser<'t> {
    text: &'t str,
    tokens: Vec<Token>,
    at: usize,
    depth: usize,
    facts: Facts,
    uses: steps::Uses,
    /// The start, the end and the name of each enum.
    types: BTreeMap<usize, (usize, String)>,
    /// The table of `SELECT … INTO`.
    /// The table of `SELECT INTO`, and whether it is temporary.
    into: Option<(Name, bool)>,
    may_select_into: bool,
    /// Set if `int` has 64 bits. It has the start and the end of each such word.
    widened: Option<BTreeMap<usize, usize>>,
}

/// Parses one statement, which may be empty.
///
/// # Errors
/// `Syntax`, `Unsupported` or `Limit`, with the position.
pub fn parse(text: &str) -> Result<(Ast, Facts)> {
    whole(Parser::new(text)?)
}

/// Like [`parse`], but `int` is `bigint`, as in Cloud Spanner. Stored texts say `bigint` (G35).
///
/// # Errors
/// As for [`parse`].
pub fn parse_wide(text: &str) -> Result<(Ast, Facts)> {
    let (ast, facts) = whole(Parser { widened: Some(BTreeMap::new()), ..Parser::new(text)? })?;
    let facts = Facts { is_of_api: true, ..facts };
    // Google's clients repeat a query after a lost answer, so it would change rows twice.
    if !facts.steps.is_empty() && matches!(ast, Ast::Query(_)) {
        return Err(Error::unsupported(
            "through the Cloud Spanner API, a query cannot change rows",
        ));
    }
    Ok((ast, facts))
}

fn whole(mut parser: Parser<'_>) -> Result<(Ast, Facts)> {
    while parser.eat(";") {}
    parser.facts.hints = parser.hints()?.into();
    parser.facts.texts = parser.text_parameters();
    let ast = parser.statement()?;
    let is_ended = parser.is(";");
    while parser.eat(";") {}
    if is_ended && parser.token().kind != Kind::End {
        return Err(Error::syntax("cannot insert multiple commands into a prepared statement"));
    }
    parser.end().map(|()| (ast, parser.facts))
}

/// Parses an expression that a schema stores.
///
/// # Errors
/// The text is not an expression.
pub fn expression(text: &str) -> Result<Expr> {
    let mut parser = Parser::new(text)?;
    let expr = parser.expr().and_then(|expr| parser.end().map(|()| expr));
    expr.map_err(Error::without_position)
}

/// The place and the name of each enum in a valid expression or query.
pub(super) fn named_types(text: &str) -> Vec<(std::ops::Range<usize>, String)> {
    let enclosed = format!("({text}\n)");
    let Ok(mut parser) = Parser::new(&enclosed) else { return Vec::new() };
    let is_valid = parser.expr().is_ok();
    parser
        .types
        .into_iter()
        .filter(|_| is_valid)
        .map(|(start, (end, name))| (start - 1..end - 1, name))
        .collect()
}

/// The keywords that need quotes as names, each with the letter of its category.
pub fn keywords() -> impl Iterator<Item = (&'static str, &'static str)> {
    let category = |word| {
        if is_among(RESERVED, word) {
            "R"
        } else if is_among(ONLY_FUNCTIONS, word) {
            "T"
        } else {
            "C"
        }
    };
    ::tables::postgres::KEYWORDS.split_whitespace().map(move |word| (word, category(word)))
}

/// Parses the name of a type.
///
/// # Errors
/// The text is not a type.
pub fn type_name(text: &str) -> Result<TypeName> {
    let mut parser = Parser::new(text)?;
    let name = parser.type_name().and_then(|name| parser.end().map(|()| name));
    name.map_err(Error::without_position)
}

/// Writes the quoted names of a statement as GoogleSQL does. `None` if it has none.
pub fn with_backticks(text: &str) -> Option<String> {
    let (mut written, mut done) = (String::new(), 0);
    for token in lexer::tokens(text).ok()?.iter().filter(|token| token.kind == Kind::Quoted) {
        written.extend([
            &text[done..token.bytes.start],
            " ",
            &Dialect::GoogleSql.name(&token.text),
        ]);
        done = token.bytes.end;
    }
    (done > 0).then(|| written + " " + &text[done..])
}

fn is_among(words: &str, word: &str) -> bool {
    words.split_ascii_whitespace().any(|known| known == word)
}

fn command(command: Command) -> Ast {
    Ast::Postgres(Box::new(command))
}

impl<'t> Parser<'t> {
    fn new(text: &'t str) -> Result<Parser<'t>> {
        Ok(Parser {
            text,
            tokens: lexer::tokens(text)?,
            at: 0,
            depth: 0,
            facts: Facts::default(),
            uses: steps::Uses::default(),
            widened: None,
            types: BTreeMap::new(),
            into: None,
            may_select_into: false,
        })
    }

    /// Notes a spelling that strict mode refuses.
    fn note_foreign(&mut self, is_used: bool, feature: &'static str, hint: &'static str) {
        self.facts.foreign = self.facts.foreign.or(is_used.then_some((feature, hint)));
    }

    fn statement(&mut self) -> Result<Ast> {
        if self.token().kind == Kind::End {
            return Ok(command(Command::Nothing));
        }
        if self.is("(") || self.is_any("select values table with insert update delete") {
            self.may_select_into = self.is("select");
            return Ok(match (self.query_or_change()?, self.into.take()) {
                (Ast::Query(query), Some((name, is_temporary))) => {
                    let ddl = Ddl::CreateTableAs {
                        name,
                        if_not_exists: false,
                        columns: Vec::new(),
                        query,
                        has_data: true,
                        materialized: None,
                    };
                    command(Command::Ddl(if is_temporary {
                        tables::temporary(ddl, Default::default())?
                    } else {
                        ddl
                    }))
                }
                (ast, _) => ast,
            });
        }
        match self.next_word() {
            "explain" => self.explain(),
            "graph" => Err(self.refusal(GRAPHS)),
            "create" | "alter" | "drop" => self.ddl(),
            "comment" => self.comment(),
            "refresh" => self.refresh(),
            "grant" | "revoke" => self.grant(),
            _ => self.command(),
        }
    }

    /// The parameters that are cast to a text first, and to another type later.
    fn text_parameters(&self) -> Arc<[usize]> {
        let text = |at: usize| self.tokens.get(at).map_or("", |token| &token.text[..]);
        let mut casts: BTreeMap<&str, Vec<Option<&str>>> = BTreeMap::new();
        for at in (1..self.tokens.len()).filter(|at| self.tokens[*at].kind == Kind::Parameter) {
            let is_argument =
                at > 1 && self.tokens[at - 2].kind == Kind::Word && text(at - 2) != "select";
            let next =
                at + 1 + usize::from([text(at - 1), text(at + 1)] == ["(", ")"] && !is_argument);
            casts.entry(text(at)).or_default().push(
                matches!(text(next), "::" | "as")
                    .then(|| if text(next + 2) == "[" { "[" } else { text(next + 1) }),
            );
        }
        let is_text =
            |cast: &str| ["text", "varchar", "character", "char", "bpchar"].contains(&cast);
        casts
            .into_iter()
            .filter(|(_, all)| {
                all[0].is_some_and(is_text) && !all.iter().copied().flatten().all(is_text)
            })
            .filter_map(|(name, _)| name.trim_start_matches('$').parse().ok())
            .collect()
    }

    fn ahead(&self, distance: usize) -> &Token {
        &self.tokens[(self.at + distance).min(self.tokens.len() - 1)]
    }

    fn token(&self) -> &Token {
        self.ahead(0)
    }

    fn take(&mut self) -> Token {
        self.at += 1;
        self.tokens[(self.at - 1).min(self.tokens.len() - 1)].clone()
    }

    /// The keyword, sign or operator at a distance. It is empty for any other token.
    fn word_at(&self, distance: usize) -> &str {
        let token = self.ahead(distance);
        if matches!(token.kind, Kind::Word | Kind::Sign | Kind::Operator) {
            &token.text
        } else {
            ""
        }
    }

    fn next_word(&self) -> &str {
        self.word_at(0)
    }

    /// Whether these words or signs come next. Blanks separate them.
    fn is(&self, words: &str) -> bool {
        words.split(' ').enumerate().all(|(distance, word)| self.word_at(distance) == word)
    }

    /// Whether one of these words comes next.
    fn is_any(&self, words: &str) -> bool {
        is_among(words, self.next_word())
    }

    fn eat(&mut self, words: &str) -> bool {
        let is_next = self.is(words);
        self.at += if is_next { words.split(' ').count() } else { 0 };
        is_next
    }

    fn eat_any(&mut self, words: &str) -> bool {
        self.is_any(words).then(|| self.at += 1).is_some()
    }

    fn expect(&mut self, words: &str) -> Result<()> {
        words
            .split(' ')
            .try_for_each(|word| if self.eat(word) { Ok(()) } else { Err(self.unexpected()) })
    }

    fn end(&self) -> Result<()> {
        if self.token().kind == Kind::End { Ok(()) } else { Err(self.unexpected()) }
    }

    /// Gives an error the position of the next token.
    fn here(&self, error: Error) -> Error {
        error.at(position(self.token().span))
    }

    fn unexpected(&self) -> Error {
        self.here(Error::syntax(match self.token().kind {
            Kind::End => "syntax error at end of input".to_owned(),
            _ => format!("syntax error at or near \"{}\"", &self.text[self.token().bytes.clone()]),
        }))
    }

    fn refusal(&self, feature: &str) -> Error {
        self.here(Error::unsupported(format!("{feature} is not supported")))
    }

    /// Refuses the feature that begins with these words, if they come next.
    fn refuse(&self, words: &str) -> Result<()> {
        if self.is(words) { Err(self.refusal(&words.to_uppercase())) } else { Ok(()) }
    }

    fn refuse_any(&self, words: &str) -> Result<()> {
        words.split(' ').try_for_each(|word| self.refuse(word))
    }

    fn deepen(&mut self, levels: usize) -> Result<()> {
        self.depth += levels;
        if self.depth > DEPTH_MAX {
            return Err(self
                .here(SqlState::StatementTooComplex.error("the statement is nested too deeply")));
        }
        Ok(())
    }

    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let depth = self.depth;
        let result = self.deepen(NESTING).and_then(|()| parse(self));
        self.depth = depth;
        result
    }

    /// Parses the content of parentheses.
    fn enclosed<T>(&mut self, parse: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.expect("(")?;
        let content = parse(self)?;
        self.expect(")").map(|()| content)
    }

    /// Parses one or more items with commas between them.
    fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.eat(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Parses a clause, if its first words come next.
    fn clause<T>(
        &mut self,
        words: &str,
        parse: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<Option<T>> {
        self.eat(words).then(|| parse(self)).transpose()
    }

    /// Also returns the text of what was parsed.
    fn with_text<T>(&mut self, parse: impl FnOnce(&mut Self) -> Result<T>) -> Result<(T, String)> {
        let Token { bytes, hints, .. } = self.token();
        let mut start = hints.as_ref().map_or(bytes.start, |hints| hints.start - "/*@".len());
        let parsed = parse(self)?;
        let end = self.tokens[self.at.clamp(1, self.tokens.len()) - 1].bytes.end;
        let (end, mut text) = (end.max(start), String::new());
        for (word, after) in self.widened.iter().flat_map(move |words| words.range(start..end)) {
            text.extend([&self.text[start..*word], "bigint"]);
            start = *after;
        }
        Ok((parsed, text + &self.text[start..end]))
    }

    fn is_name(&self) -> bool {
        match self.token().kind {
            Kind::Word => !self.is_any(RESERVED) && !self.is_any(ONLY_FUNCTIONS),
            _ => self.token().kind == Kind::Quoted,
        }
    }

    /// Any word, as after `AS` or a dot.
    fn label(&mut self) -> Result<Ident> {
        const OF_DRIVERS: &str = "col_description information_schema obj_description regclass \
            regnamespace regproc regprocedure regrole regtype shobj_description";
        if !matches!(self.token().kind, Kind::Word | Kind::Quoted) {
            return Err(self.unexpected());
        }
        let Token { text, span, .. } = self.take();
        let is_of_driver =
            text.starts_with("pg_") || text.starts_with("to_reg") || is_among(OF_DRIVERS, &text);
        let is_advisory = text.starts_with("pg_advisory_") || text.starts_with("pg_try_advisory_");
        self.facts.is_of_driver |= is_of_driver;
        self.facts.reads_catalog |=
            is_of_driver && !is_advisory || is_among("current_schema current_schemas", &text);
        Ok(Ident { value: text, quote_style: Some('"'), span })
    }

    fn ident(&mut self) -> Result<Ident> {
        if self.is_name() { self.label() } else { Err(self.unexpected()) }
    }

    fn word(&mut self) -> Result<String> {
        self.ident().map(|ident| ident.value)
    }

    /// `(a, b)`.
    fn words(&mut self) -> Result<Vec<String>> {
        self.enclosed(|parser| parser.list(Self::word))
    }

    fn column_name(&mut self) -> Result<Name> {
        self.ident().map(|ident| Name { position: position(ident.span), text: ident.value })
    }

    /// The parts of a name with a schema. A database before the schema is left out.
    fn path(&mut self) -> Result<Vec<Ident>> {
        let mut parts = vec![self.ident()?];
        while parts.len() < 3 && self.eat(".") {
            parts.push(self.label()?);
        }
        if parts.len() == 3 {
            return Err(self.refusal("a name with a database"));
        }
        if parts.iter().any(|part| part.value.contains('.')) {
            return Err(self.refusal("a dot in the name of a table"));
        }
        Ok(parts)
    }

    /// A name with its schema as written, such as `public.t`.
    fn name(&mut self) -> Result<Name> {
        let parts = self.path()?;
        let text = Vec::from_iter(parts.iter().map(|part| &part.value[..])).join(".");
        Ok(Name { text, position: position(parts[0].span) })
    }

    fn string(&mut self) -> Result<String> {
        if self.token().kind == Kind::String {
            Ok(self.take().text)
        } else {
            Err(self.unexpected())
        }
    }

    fn integer(&mut self) -> Result<i64> {
        let sign = if self.eat("-") { -1 } else { 1 };
        let number =
            self.token().text.parse::<i64>().ok().filter(|_| self.token().kind == Kind::Number);
        number.map(|number| (self.take(), number * sign).1).ok_or_else(|| self.unexpected())
    }
}
