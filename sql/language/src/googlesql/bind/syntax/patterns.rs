//! `LIKE`, and the other operators that match patterns, and `COLLATE`.

use super::casts;
use super::comparisons::{column_among, comparable};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::bind::signature::{self, misuse};
use engine::tree::{Expr, ExprKind};
use scalar::functions::legacy::arrow::CAST_TO_TYPE;
use scalar::functions::operators::{ESCAPE, ILIKE, LIKE, with_backslashes};
use scalar::functions::strings::COLLATE;
use scalar::{Datum, Type};
use sqlparser::ast::{self, BinaryOperator, Value as Literal};
use tables::Error;
use tables::Result;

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
    escape: Option<&ast::Expr>,
) -> Result<Expr> {
    let mut both = [binder.expr(value)?, binder.expr(pattern)?];
    if let Some(escape) = escape {
        escaped(&mut both[1].expr, escape)?;
    }
    test(binder, kind, both, column_among([value, pattern]))
}

/// Rewrites a pattern for `ESCAPE`. A literal stays one, so that its prefix can narrow a scan.
fn escaped(pattern: &mut Expr, escape: &ast::Expr) -> Result<()> {
    let escape = match escape {
        ast::Expr::Value(ast::ValueWithSpan {
            value: Literal::SingleQuotedString(text),
            span: _,
        }) if text.chars().count() <= 1 => &text[..],
        _ => return Err(Error::syntax(format!("ESCAPE needs one character, not {escape}"))),
    };
    match &pattern.kind {
        _ if escape == "\\" => {}
        ExprKind::Literal(Datum::Null) => {}
        ExprKind::Literal(Datum::String(text)) => {
            *pattern = Expr::literal(with_backslashes(text, escape), Type::String);
        }
        _ if pattern.data_type == Type::String => {
            let arguments = vec![pattern.clone(), Expr::literal(escape, Type::String)];
            *pattern = Expr::call(&ESCAPE, arguments, Type::String);
        }
        _ => {
            return Err(Error::type_error(format!("ESCAPE does not accept {}", pattern.data_type)));
        }
    }
    Ok(())
}

/// Builds the test of a value against a pattern. An error names `column`.
pub(super) fn test(
    binder: &Binder<'_>,
    kind: Kind,
    mut both: [Operand; 2],
    column: Option<&str>,
) -> Result<Expr> {
    // A regular expression searches the text of a JSON value.
    if matches!(kind, Kind::Regex | Kind::RegexInAnyCase) && both[0].expr.data_type == Type::Json {
        both[0] = Expr::call(&CAST_TO_TYPE, vec![both[0].expr.clone()], Type::String).into();
    }
    if kind == Kind::Like && both.iter().any(|of| of.expr.data_type == Type::Bytes) {
        let both = comparable(binder, both, column)?;
        return Ok(Expr::call(&LIKE, both.into(), Type::Bool));
    }
    let is_text = |of: &Operand| {
        matches!(of.expr.data_type, Type::String | Type::Bytes) || matches!(of.form, Form::Null)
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
    if key.data_type != Type::String
        || name.expr.data_type != Type::String && !matches!(name.form, Form::Null)
    {
        return Err(misuse("COLLATE", &[key.into(), name]));
    }
    Ok(Expr::call(&COLLATE, vec![key, name.expr], Type::Bytes))
}
