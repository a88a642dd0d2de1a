//! Expressions that `sqlparser` cannot parse. Each becomes a tree that prints as valid SQL, so that a
//! schema can store it.
//!
//! | written | tree |
//! |---|---|
//! | `ARRAY<INT64>[1]` | `CAST([1] AS ARRAY<INT64>)` |
//! | `x::INT[]` | a cast to an array |
//! | `INTERVAL '2 days'` | an interval without a unit |
//! | `TRIM(LEADING FROM s)` | `TRIM(LEADING ' ' FROM s)` |
//! | `STRUCT()` | a STRUCT without values |
//! | `REPLACE_FIELDS(s, 1 AS a.b)` | a call whose second argument has the name `a.b` |
//! | `x LIKE ALL ('a%', '%z')` | `LIKE` with a pattern that has the prefix `ALL` |
//! | `x \|\| y COLLATE @name` | a `COLLATE` that binds less tightly than all operators |

use super::spelling::keyword_of;
use super::variables;
use sqlparser::ast::{
    ArrayElemTypeDef, CastKind, DataType, Expr, Function, FunctionArg, FunctionArgExpr,
    FunctionArgumentList, FunctionArguments, Ident, Interval, ObjectName, Value,
};
use sqlparser::dialect::{BigQueryDialect, Dialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;

pub(super) type Parsed = Result<Expr, ParserError>;

/// Parses an operand, if it has one of these forms.
pub(super) fn operand(parser: &mut Parser<'_>) -> Option<Parsed> {
    if is_next(parser, "WITH") {
        return Some(variables::expression(parser));
    }
    if let Some(message) = super::messages::parse_new(parser) {
        return Some(message);
    }
    if is_next(parser, "REPLACE_FIELDS") && parser.peek_nth_token_ref(1).token == Token::LParen {
        return Some(replacement(parser));
    }
    if parser.peek_keyword(Keyword::STRUCT)
        && parser.peek_nth_token_ref(2).token == Token::RParen
        && parser.parse_keyword_with_tokens(Keyword::STRUCT, &[Token::LParen, Token::RParen])
    {
        return Some(Ok(Expr::Struct { values: Vec::new(), fields: Vec::new() }));
    }
    if parser.peek_keyword(Keyword::ARRAY) && parser.peek_nth_token_ref(1).token == Token::Lt {
        return typed_array(parser).transpose();
    }
    text_interval(parser)
        .map(Ok)
        .or_else(|| is_trim_of_spaces(parser).then(|| trim_of_spaces(parser)))
}

/// Parses an operator and its right side, if they have one of these forms.
pub(super) fn operator(parser: &mut Parser<'_>, left: &Expr) -> Option<Parsed> {
    use Keyword::{ALL, ANY, LIKE, NOT, SOME};
    if is_next(parser, "COLLATE") {
        return Some(collation(parser, left));
    }
    if let Some(cast) = array_cast(parser, left) {
        return Some(Ok(cast));
    }
    let negated = parser.peek_keyword(NOT);
    let quantifier = [ALL, ANY, SOME].into_iter().find(|quantifier| {
        parser.parse_keywords(&[NOT, LIKE, *quantifier][usize::from(!negated)..])
    })?;
    let patterns = parser.parse_subexpr(BigQueryDialect.prec_value(Precedence::Like));
    Some(patterns.map(|patterns| Expr::Like {
        negated,
        any: false,
        expr: Box::new(left.clone()),
        pattern: Box::new(prefixed(Ident::new(format!("{quantifier:?}")), patterns)),
        escape_char: None,
    }))
}

/// Whether the next token is this word, and not marked as a keyword.
pub(super) fn is_next(parser: &Parser<'_>, name: &str) -> bool {
    matches!(&parser.peek_token_ref().token, Token::Word(word)
        if word.keyword == Keyword::NoKeyword
            && word.quote_style.is_none()
            && word.value.eq_ignore_ascii_case(name))
}

/// Returns `None` for a comparison of a column with the name `array`.
fn typed_array(parser: &mut Parser<'_>) -> Result<Option<Expr>, ParserError> {
    let start = parser.maybe_parse(|parser| {
        let data_type = parser.parse_data_type()?;
        parser.expect_token(&Token::LBracket).map(|_| data_type)
    })?;
    let Some(data_type) = start else { return Ok(None) };
    let expr = Box::new(parser.parse_array_expr(false)?);
    Ok(Some(Expr::Cast { kind: CastKind::Cast, expr, data_type, format: None }))
}

fn array_cast(parser: &mut Parser<'_>, left: &Expr) -> Option<Expr> {
    let Expr::Cast { kind: CastKind::DoubleColon, expr, data_type, .. } = left else { return None };
    if matches!(data_type, DataType::Array(_))
        || !parser.consume_tokens(&[Token::LBracket, Token::RBracket])
    {
        return None;
    }
    let data_type =
        DataType::Array(ArrayElemTypeDef::SquareBracket(Box::new(data_type.clone()), None));
    Some(Expr::Cast { kind: CastKind::DoubleColon, expr: expr.clone(), data_type, format: None })
}

/// Returns `None` if the text names no unit, or if a unit follows it.
fn text_interval(parser: &mut Parser<'_>) -> Option<Expr> {
    if !parser.peek_keyword(Keyword::INTERVAL) {
        return None;
    }
    let next = parser.peek_nth_token(1);
    let Token::SingleQuotedString(text) = next.token else { return None };
    parser.advance_token();
    parser.advance_token();
    let names_unit = text.contains(|char: char| char.is_alphabetic() || char == ':');
    if !names_unit || parser.next_token_is_temporal_unit() {
        parser.prev_token();
        parser.prev_token();
        return None;
    }
    Some(Expr::Interval(Interval {
        value: Box::new(Expr::Value(Value::SingleQuotedString(text).with_span(next.span))),
        leading_field: None,
        leading_precision: None,
        last_field: None,
        fractional_seconds_precision: None,
    }))
}

fn is_trim_of_spaces(parser: &Parser<'_>) -> bool {
    use Keyword::{BOTH, FROM, LEADING, TRAILING, TRIM};
    let keyword = |index| keyword_of(&parser.peek_nth_token_ref(index).token);
    keyword(0) == TRIM
        && matches!([2, 3].map(keyword), [FROM, _] | [BOTH | LEADING | TRAILING, FROM])
}

fn trim_of_spaces(parser: &mut Parser<'_>) -> Parsed {
    parser.advance_token();
    parser.expect_token(&Token::LParen)?;
    let trim_where = parser.maybe_parse(|parser| parser.parse_trim_where())?;
    parser.expect_keyword(Keyword::FROM)?;
    let expr = Box::new(parser.parse_expr()?);
    parser.expect_token(&Token::RParen)?;
    let space = Expr::value(Value::SingleQuotedString(" ".to_owned()));
    Ok(Expr::Trim { expr, trim_where, trim_what: Some(Box::new(space)), trim_characters: None })
}

fn replacement(parser: &mut Parser<'_>) -> Parsed {
    parser.next_token();
    parser.next_token();
    let mut arguments = vec![parser.parse_expr()?];
    while parser.consume_token(&Token::Comma) {
        let expr = Box::new(parser.parse_expr()?);
        parser.expect_keyword(Keyword::AS)?;
        let name = Ident::new(parser.parse_object_name(false)?.to_string());
        arguments.push(Expr::Named { expr, name });
    }
    parser.expect_token(&Token::RParen)?;
    Ok(call("REPLACE_FIELDS", arguments))
}

/// The name of a collation has quotes, and that of a parameter has none.
fn collation(parser: &mut Parser<'_>, key: &Expr) -> Parsed {
    parser.next_token();
    let next = parser.next_token();
    let name = match &next.token {
        Token::SingleQuotedString(name) if !name.contains('\\') => Ident::with_quote('\'', name),
        Token::Placeholder(name) => Ident::new(name),
        _ => return parser.expected("the name of a collation", next),
    };
    Ok(Expr::Collate { expr: Box::new(key.clone()), collation: vec![name].into() })
}

/// Returns the unit, if this is the first argument of `DATE_TRUNC('month', x)`. GoogleSQL has a
/// date in that place.
pub(crate) fn quoted_unit(argument: &Expr) -> Option<&str> {
    let Expr::Value(literal) = argument else { return None };
    let Value::SingleQuotedString(text) = &literal.value else { return None };
    let is_unit = scalar::Interval::of_unit(text).is_some();
    is_unit.then_some(&text[..])
}

pub(super) fn prefixed(prefix: Ident, value: Expr) -> Expr {
    Expr::Prefixed { prefix, value: Box::new(value) }
}

/// Builds a call without clauses.
pub(crate) fn call(name: &str, arguments: Vec<Expr>) -> Expr {
    let args = arguments.into_iter().map(|of| FunctionArg::Unnamed(FunctionArgExpr::Expr(of)));
    let list = FunctionArgumentList {
        duplicate_treatment: None,
        args: args.collect(),
        clauses: Vec::new(),
    };
    call_with(name, FunctionArguments::List(list))
}

/// As [`call`], for any form of arguments.
pub(crate) fn call_with(name: &str, args: FunctionArguments) -> Expr {
    Expr::Function(Function {
        name: ObjectName::from(vec![Ident::new(name)]),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args,
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    })
}
