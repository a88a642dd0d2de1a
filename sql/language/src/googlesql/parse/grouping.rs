//! The places where `sqlparser` groups the parts of an expression differently from GoogleSQL.
//!
//! | written | GoogleSQL reads |
//! |---|---|
//! | `~a * b`, `~~a` | `(~a) * b`, `~(~a)` |
//! | `NOT EXISTS (…) IS NULL` | `NOT (EXISTS (…) IS NULL)` |
//! | `((SELECT …) UNION ALL …)` | a subquery |
//! | `GROUPING SETS (a, GROUPING SETS (b, ()))` | sets inside sets |
//! | `x IN ((SELECT …), y)` | a list |
//! | `EXTRACT(DAY FROM a + b AT TIME ZONE z)` | `(a + b) AT TIME ZONE z` |

use super::forms::Parsed;
use super::spelling::{is_blank, keyword_of};
use sqlparser::ast::{BinaryOperator, Expr, InTarget, UnaryOperator};
use sqlparser::dialect::{BigQueryDialect, Dialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;

/// Parses an operand, if it is one of these.
pub(super) fn operand(parser: &mut Parser<'_>) -> Option<Parsed> {
    let [first, second] = parser.peek_tokens_ref::<2>().map(|next| &next.token);
    let parse = match (first, keyword_of(first)) {
        (Token::Tilde | Token::DoubleTilde, _) => complement,
        (_, Keyword::NOT) if keyword_of(second) == Keyword::EXISTS => not_exists,
        (_, Keyword::GROUPING)
            if keyword_of(second) == Keyword::SETS
                && parser.peek_nth_token_ref(2).token == Token::LParen =>
        {
            inner_sets
        }
        (_, Keyword::EXTRACT) if *second == Token::LParen => extract,
        (Token::LParen, _) if keyword_of(second) == Keyword::FROM => subquery,
        (Token::LParen, _) if after_parentheses(parser, 1).is_some_and(continues_query) => subquery,
        _ => return None,
    };
    Some(parse(parser))
}

/// Parses `IN` with a list whose first element could begin a query.
pub(super) fn in_list(parser: &mut Parser<'_>, left: &Expr) -> Option<Parsed> {
    use Keyword::{IN, NOT};
    let negated = parser.peek_keyword(NOT);
    let words = &[NOT, IN][usize::from(!negated)..];
    if keyword_of(&parser.peek_nth_token_ref(words.len() - 1).token) != IN
        || parser.peek_nth_token_ref(words.len()).token != Token::LParen
    {
        return None;
    }
    let after = after_parentheses(parser, words.len() + 1)?;
    if *after == Token::RParen || continues_query(after) || !parser.parse_keywords(words) {
        return None;
    }
    parser.advance_token();
    Some(parser.parse_comma_separated(Parser::parse_expr).and_then(|list| {
        parser.expect_token(&Token::RParen)?;
        Ok(Expr::In {
            expr: Box::new(left.clone()),
            target: InTarget::List(list),
            negated,
            global: false,
        })
    }))
}

/// If a parenthesis opens after `skipped` tokens, returns the token after its partner.
fn after_parentheses<'p>(parser: &'p Parser<'_>, skipped: usize) -> Option<&'p Token> {
    let rest = (parser.index()..).map(|index| parser.token_at(index));
    let mut rest = rest.filter(|next| !is_blank(next)).map(|next| &next.token).skip(skipped);
    rest.next().filter(|first| **first == Token::LParen)?;
    let mut depth = 1_usize;
    while depth > 0 {
        match rest.next()? {
            Token::LParen => depth += 1,
            Token::RParen => depth -= 1,
            Token::EOF => return None,
            _ => {}
        }
    }
    rest.next()
}

/// Whether a token can follow a query in parentheses, but no expression.
fn continues_query(token: &Token) -> bool {
    use Keyword::{EXCEPT, FETCH, FOR, INTERSECT, LIMIT, OFFSET, ORDER, UNION};
    matches!(keyword_of(token), UNION | INTERSECT | EXCEPT | ORDER | LIMIT | OFFSET | FETCH | FOR)
        || *token == Token::VerticalBarRightAngleBracket
}

fn subquery(parser: &mut Parser<'_>) -> Parsed {
    parser.advance_token();
    let query = parser.parse_query()?;
    parser.expect_token(&Token::RParen)?;
    Ok(Expr::Subquery(query))
}

fn inner_sets(parser: &mut Parser<'_>) -> Parsed {
    parser.expect_keywords(&[Keyword::GROUPING, Keyword::SETS])?;
    parser.expect_token(&Token::LParen)?;
    let sets = parser.parse_comma_separated(|parser| {
        if parser.consume_tokens(&[Token::LParen, Token::RParen]) {
            return Ok(Vec::new());
        }
        Ok(match parser.parse_expr()? {
            Expr::Tuple(keys) => keys,
            Expr::Nested(key) => vec![*key],
            key => vec![key],
        })
    })?;
    parser.expect_token(&Token::RParen)?;
    Ok(Expr::GroupingSets(sets))
}

fn complement(parser: &mut Parser<'_>) -> Parsed {
    let is_double = parser.next_token().token == Token::DoubleTilde;
    let invert = |expr| Expr::UnaryOp { op: UnaryOperator::BitwiseNot, expr: Box::new(expr) };
    let once = invert(parser.parse_subexpr(BigQueryDialect.prec_value(Precedence::MulDivModOp))?);
    Ok(if is_double { invert(once) } else { once })
}

fn not_exists(parser: &mut Parser<'_>) -> Parsed {
    parser.advance_token();
    Ok(match parser.parse_subexpr(BigQueryDialect.prec_value(Precedence::UnaryNot))? {
        Expr::Exists { subquery, negated } => Expr::Exists { subquery, negated: !negated },
        operand => Expr::UnaryOp { op: UnaryOperator::Not, expr: Box::new(operand) },
    })
}

fn extract(parser: &mut Parser<'_>) -> Parsed {
    parser.advance_token();
    let mut call = parser.parse_extract_expr()?;
    if let Expr::Extract { expr, .. } = &mut call {
        lift_zone(expr, super::NESTING_MAX);
    }
    Ok(call)
}

/// Moves `AT TIME ZONE` above the `||` of its zone, and above the `+` or `-` of its timestamp.
fn lift_zone(expr: &mut Expr, depth_left: usize) {
    use BinaryOperator::{Minus, Plus, StringConcat};
    let take = |expr: &mut Expr| Box::new(std::mem::replace(expr, Expr::Tuple(Vec::new())));
    match expr {
        Expr::BinaryOp { left, op: StringConcat, .. } if depth_left > 0 => {
            lift_zone(left, depth_left - 1);
            let Expr::AtTimeZone { timestamp, time_zone } = &mut **left else { return };
            let timestamp = take(timestamp);
            *left = take(time_zone);
            *expr = Expr::AtTimeZone { timestamp, time_zone: take(expr) };
        }
        Expr::BinaryOp { op: Plus | Minus, right, .. } => {
            lift_zone(right, depth_left);
            let Expr::AtTimeZone { timestamp, time_zone } = &mut **right else { return };
            let time_zone = take(time_zone);
            *right = take(timestamp);
            *expr = Expr::AtTimeZone { timestamp: take(expr), time_zone };
        }
        _ => {}
    }
}
