//! `IS SOURCE OF`, `IS DESTINATION OF` and `IS LABELED`. Each becomes an operator that prints as
//! it is written. The labels are a string, so that no walk takes them for columns.

use super::ast::Labels;
use super::reader::Reader;
use crate::googlesql::parse::ddl::{eat, eat_all};
use crate::googlesql::parse::forms::Parsed;
use sqlparser::ast::{BinaryOperator, Expr, Value};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Predicate {
    Source,
    Destination,
    Labeled,
}

/// Each operator, and whether it has `NOT`.
const OPERATORS: [(&str, Predicate, bool); 6] = [
    ("IS SOURCE OF", Predicate::Source, false),
    ("IS NOT SOURCE OF", Predicate::Source, true),
    ("IS DESTINATION OF", Predicate::Destination, false),
    ("IS NOT DESTINATION OF", Predicate::Destination, true),
    ("IS LABELED", Predicate::Labeled, false),
    ("IS NOT LABELED", Predicate::Labeled, true),
];

impl Predicate {
    /// The predicate that an operator is, and whether it has `NOT`.
    pub fn of(operator: &BinaryOperator) -> Option<(Predicate, bool)> {
        let BinaryOperator::Custom(written) = operator else { return None };
        let found = OPERATORS.into_iter().find(|(words, ..)| words == written);
        found.map(|(_, predicate, is_negated)| (predicate, is_negated))
    }
}

/// Parses a predicate and its right side, if one is next.
pub(in crate::googlesql::parse) fn operator(
    parser: &mut Parser<'_>,
    left: &Expr,
    precedence: u8,
) -> Option<Parsed> {
    let is_next = |(words, ..): &(&str, _, _)| eat_all(parser, words.trim_end_matches(" OF"));
    let (words, predicate, _) = OPERATORS.into_iter().find(is_next)?;
    let right = if predicate == Predicate::Labeled {
        text_of_labels(parser)
    } else {
        eat(parser, "OF");
        parser.parse_subexpr(precedence)
    };
    let (left, op) = (Box::new(left.clone()), BinaryOperator::Custom(words.to_owned()));
    Some(right.map(|right| Expr::BinaryOp { left, op, right: Box::new(right) }))
}

/// Takes the tokens of a label expression. [`labels`] reads them.
fn text_of_labels(parser: &mut Parser<'_>) -> Parsed {
    if matches!(parser.peek_token_ref().token, Token::SingleQuotedString(_)) {
        return parser.parse_value().map(Expr::Value);
    }
    let (mut words, mut depth, mut needs_label) = (Vec::new(), 0, true);
    loop {
        let next = parser.peek_token();
        match (&next.token, needs_label) {
            (Token::Word(_) | Token::Mod, true) => needs_label = false,
            (Token::ExclamationMark, true) => {}
            (Token::LParen, true) => depth += 1,
            (Token::RParen, false) if depth > 0 => depth -= 1,
            (Token::Ampersand | Token::Pipe, false) => needs_label = true,
            (_, false) if depth == 0 => {
                return Ok(Expr::value(Value::SingleQuotedString(words.join(" "))));
            }
            _ => return parser.expected("a label", next),
        }
        words.push(parser.next_token().to_string());
    }
}

/// Reads the right side of `IS LABELED`.
pub(crate) fn labels(right: &Expr) -> Result<Labels> {
    let Expr::Value(literal) = right else { return Err(tables::Error::syntax("expected a label")) };
    let mut reader = Reader::of_text(&literal.clone().into_string().unwrap_or_default())?;
    let labels = reader.labels()?;
    reader.finish().map(|()| labels)
}
