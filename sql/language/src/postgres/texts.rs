//! Reads and edits the stored texts of expressions and views (G32, G34).

use super::bind::{over_columns, over_columns_in};
use super::parse::{self, lexer};
use super::{PUBLIC, enum_type, path_of_view, restate};
use crate::syntax::walk;
use engine::tree::Expr as Bound;
use sqlparser::ast::Expr;
use std::ops::{ControlFlow, Range};
use tables::Result;
use tables::catalog::{Catalog, Index, Object, Table};
use tables::postgres::{quote_ident, quote_path};

fn edited(text: &str, edits: impl IntoIterator<Item = (Range<usize>, String)>) -> String {
    let (mut new, mut done) = (String::new(), 0);
    for (bytes, replacement) in edits {
        new.extend([&text[done..bytes.start], &replacement]);
        done = bytes.end;
    }
    new + &text[done..]
}

/// Gives a column of an expression another name.
pub(super) fn with_column(text: &str, old: &str, new: &str) -> Result<String> {
    let mut places = Vec::new();
    let _ = walk::expressions(&parse::expression(text)?, |part| {
        let name = match part {
            Expr::Identifier(name) => Some(name),
            Expr::CompoundIdentifier(path) => path.last(),
            _ => None,
        };
        places.extend(name.filter(|name| name.value == old).map(|name| name.span.start));
        ControlFlow::<()>::Continue(())
    });
    let tokens =
        lexer::tokens(text)?.into_iter().filter(|token| places.contains(&token.span.start));
    Ok(edited(text, tokens.map(|token| (token.bytes, quote_ident(new)))))
}

/// Whether an expression names a column.
pub(super) fn reads(text: &str, column: &str) -> bool {
    with_column(text, column, ".").is_ok_and(|edited| edited != text)
}

/// Replaces each string with the content `old` by a literal.
pub(super) fn with_string(text: &str, old: &str, literal: &str) -> Result<String> {
    let tokens = lexer::tokens(text)?
        .into_iter()
        .filter(|token| token.kind == lexer::Kind::String && token.text == old);
    Ok(edited(text, tokens.map(|token| (token.bytes, literal.to_owned()))))
}

/// Names the sequence of a default that computes with `nextval`. Returns `None` for the plain call.
pub fn with_sequence(text: &str, literal: &str) -> Option<String> {
    parse::sequence_of(&parse::expression(text).ok()?).is_none().then_some(())?;
    let tokens = lexer::tokens(text).ok()?;
    let calls = tokens
        .windows(3)
        .filter(|call| call[0].text == "nextval" && call[2].kind == lexer::Kind::String);
    Some(edited(text, calls.map(|call| (call[2].bytes.clone(), literal.to_owned()))))
}

/// Replaces the names of enums in an expression or a query. `name` gets each as it is written.
pub fn with_types(text: &str, name: impl Fn(&str) -> Option<String>) -> String {
    edited(
        text,
        parse::named_types(text)
            .into_iter()
            .filter_map(|(bytes, written)| Some((bytes, quote_path(&name(&written)?)))),
    )
}

/// Whether a token is this word, operator or sign.
fn is(tokens: &[lexer::Token], at: Option<usize>, text: &str) -> bool {
    let token = at.and_then(|at| tokens.get(at));
    token.is_some_and(|token| token.kind != lexer::Kind::String && token.text == text)
}

/// Whether a token is the name in a call of a function that skips NULL only in PostgreSQL.
fn skips_null(tokens: &[lexer::Token], at: usize) -> bool {
    ["concat", "array_cat"].iter().any(|name| is(tokens, Some(at), name))
        && is(tokens, Some(at + 1), "(")
}

/// Gives `concat` and `array_cat` the schema `spanner`, in which they have Cloud Spanner's rule for
/// NULL. With `joins_arrays`, `||` gets it too.
pub(super) fn with_null_rule(text: &str, joins_arrays: bool) -> Result<String> {
    let tokens = lexer::tokens(text)?;
    let edit = |at: usize| {
        let (token, is_call) = (&tokens[at], skips_null(&tokens, at));
        (is_call || joins_arrays && is(&tokens, Some(at), "||")).then_some(())?;
        let follows = |sign| is(&tokens, at.checked_sub(1), sign);
        if follows(".") {
            return Some((tokens[at.checked_sub(2)?].bytes.clone(), "spanner".to_owned()));
        }
        let new = if is_call || follows("(") {
            format!("spanner.{}", token.text)
        } else {
            let gap = if text[..token.bytes.start].ends_with(' ') { "" } else { " " };
            format!("{gap}OPERATOR(spanner.||)")
        };
        Some((token.bytes.clone(), new))
    };
    Ok(edited(text, (0..tokens.len()).filter_map(edit)))
}

/// Removes the names of that rule from a text for Cloud Spanner, which has no other rule.
pub fn portable(text: &str) -> String {
    let tokens = lexer::tokens(text).unwrap_or_default();
    let begins = |at: usize, words: &[&str]| {
        words.iter().zip(at..).all(|(word, at)| is(&tokens, Some(at), word))
    };
    let edit = |at: usize| {
        let start = tokens[at].bytes.start;
        if begins(at, &["operator", "(", "spanner", ".", "||", ")"]) {
            return Some((start..tokens[at + 5].bytes.end, "||".to_owned()));
        }
        (begins(at, &["spanner", "."]) && skips_null(&tokens, at + 2))
            .then(|| (start..tokens[at + 2].bytes.start, String::new()))
    };
    edited(text, (0..tokens.len()).filter_map(edit))
}

/// Whether an expression is the call of a function, which needs no parentheses in an index.
pub fn is_call(text: &str) -> bool {
    matches!(parse::expression(text), Ok(Expr::Function(_))) && text.ends_with(')')
}

/// A name with its schema, also if that is `public`.
pub fn with_schema(name: &str) -> String {
    if name.contains('.') { name.to_owned() } else { format!("{PUBLIC}.{name}") }
}

/// The query of a view, in which all tables and enums have their schemas.
pub fn qualified_query(catalog: &Catalog, view: &Object) -> Option<String> {
    let path = path_of_view(&view.name);
    let (text, _) =
        restate::qualified(catalog, &path, &with_schema(&view.name), &view.view()?.query).ok()?;
    Some(with_types(&text, |written| {
        Some(with_schema(&enum_type(catalog, written, &path).ok()?.as_enum()?.name))
    }))
}

/// Whether `ON CONFLICT` with these expressions and this predicate means an index.
///
/// # Errors
/// If an expression is invalid.
pub fn infers(
    table: &Table,
    index: &Index,
    expressions: &[String],
    predicate: Option<&String>,
    zone: Option<&scalar::Zone>,
) -> Result<bool> {
    let (shape, bind) =
        (table.definition().shape(index), |text: &String| over_columns(table.columns(), text));
    let own = shape
        .parts
        .iter()
        .filter_map(|part| part.expression.as_ref())
        .map(bind)
        .collect::<Result<Vec<_>>>()?;
    let bind_in = |zone, text: &String| over_columns_in(zone, table.columns(), text);
    let given = expressions.iter().map(|text| bind_in(zone, text)).collect::<Result<Vec<_>>>()?;
    let conjuncts = |zone, text: Option<&String>| {
        text.map_or(Ok(Vec::new()), |text| bind_in(zone, text).map(Bound::conjuncts))
    };
    let has_all = |all: &[Bound], some: &[Bound]| {
        some.iter().all(|one| all.iter().any(|other| other.is_like(one)))
    };
    // Cloud Spanner's `WHERE … IS NOT NULL` on the key omits no row that could conflict.
    let is_partial = index.filter.iter().any(|id| index.key.iter().all(|part| part.column != *id));
    Ok(has_all(&own, &given)
        && has_all(&given, &own)
        && (!is_partial
            || has_all(&conjuncts(zone, predicate)?, &conjuncts(None, shape.predicate.as_ref())?)))
}
