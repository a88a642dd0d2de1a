//! `LIKE`, and the other operators that match patterns, and `COLLATE`.

use super::casts;
use super::comparisons::{column_among, comparable};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::signature::{self, misuse};
use engine::tree::Expr;
use scalar::Type;
use scalar::functions::operators::{ILIKE, LIKE};
use scalar::functions::strings::COLLATE;
use sqlparser::ast::{self, BinaryOperator, Value as Literal};
use tables::Error;
use tables::internal::Result;

/// The language of a pattern.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Like,
    LikeInAnyCase,
    /// `~`, and also `SIMILAR TO`.
    Regex,
    RegexInAnyCase,
}

/// Returns the language of one of PostgreSQL's operators, and whether the operator negates.
pub(super) fn kind(operator: &BinaryOperator) -> Option<(Kind, bool)> {
    Some(match operator {
        BinaryOperator::PGLikeMatch => (Kind::Like, false),
        BinaryOperator::PGNotLikeMatch => (Kind::Like, true),
        BinaryOperator::PGILikeMatch => (Kind::LikeInAnyCase, false),
        BinaryOperator::PGNotILikeMatch => (Kind::LikeInAnyCase, true),
        BinaryOperator::PGRegexMatch => (Kind::Regex, false),
        BinaryOperator::PGRegexNotMatch => (Kind::Regex, true),
        BinaryOperator::PGRegexIMatch => (Kind::RegexInAnyCase, false),
        BinaryOperator::PGRegexNotIMatch => (Kind::RegexInAnyCase, true),
        _ => return None,
    })
}

/// Binds `value LIKE pattern ESCAPE escape`.
pub(super) fn bind(
    binder: &mut Binder<'_>,
    kind: Kind,
    value: &ast::Expr,
    pattern: &ast::Expr,
    escape: Option<&ast::ValueWithSpan>,
) -> Result<Expr> {
    if let Some(escape) = escape
        && !matches!(&escape.value, Literal::SingleQuotedString(text) if text == "\\")
    {
        return Err(Error::unsupported(format!("ESCAPE {escape} is not supported"))
            .with_hint("write a backslash before % and _"));
    }
    let both = [binder.expr(value)?, binder.expr(pattern)?];
    test(binder, kind, both, column_among([value, pattern]))
}

/// Builds the test of a value against a pattern. An error names `column`.
pub(super) fn test(
    binder: &Binder<'_>,
    kind: Kind,
    both: [Operand; 2],
    column: Option<&str>,
) -> Result<Expr> {
    if kind == Kind::Like && both.iter().any(|of| of.expr.of == Type::Bytes) {
        let both = comparable(binder, both, column)?;
        return Ok(Expr::call(&LIKE, both.into(), Type::Bool));
    }
    let is_text = |of: &Operand| {
        matches!(of.expr.of, Type::String | Type::Bytes) || matches!(of.form, Form::Null)
    };
    if !both.iter().all(is_text) {
        return Err(misuse("LIKE", &both));
    }
    let texts = both.into_iter().map(|of| casts::cast(of, &Type::String, false));
    let mut texts = texts.collect::<Result<Vec<Operand>>>()?;
    let function = match kind {
        Kind::Like => &LIKE,
        Kind::LikeInAnyCase => &ILIKE,
        Kind::Regex | Kind::RegexInAnyCase => {
            if kind == Kind::RegexInAnyCase {
                texts.push(Expr::literal("i", Type::String).into());
            }
            return signature::call("REGEXP_LIKE", texts, binder.zone());
        }
    };
    Ok(Expr::call(function, texts.into_iter().map(|text| text.expr).collect(), Type::Bool))
}

/// Returns the sort key for `ORDER BY key COLLATE collation`.
pub(crate) fn collated(
    binder: &mut Binder<'_>,
    key: Expr,
    collation: &ast::ObjectName,
) -> Result<Expr> {
    let written = match collation.0.first().and_then(|part| part.as_ident()) {
        Some(name) if name.quote_style == Some('\'') => {
            Literal::SingleQuotedString(name.value.clone())
        }
        Some(name) if name.value.starts_with('@') => Literal::Placeholder(name.value.clone()),
        _ => return Err(Error::syntax("COLLATE needs a string or a parameter")),
    };
    let name = binder.expr(&ast::Expr::value(written))?;
    if key.of != Type::String || name.expr.of != Type::String && !matches!(name.form, Form::Null) {
        return Err(misuse("COLLATE", &[key.into(), name]));
    }
    Ok(Expr::call(&COLLATE, vec![key, name.expr], Type::Bytes))
}
