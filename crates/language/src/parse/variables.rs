//! The `WITH(name AS value, …, result)` expression. The parser replaces each variable with its
//! value:
//!
//! ```text
//!   WITH(a AS x + 1, b AS a * 2, a + b)  ─▶  ((x + 1) + ((x + 1) * 2))
//! ```
//!
//! The parser rejects the expression if this substitution would change its meaning.

use super::expression::unit_of;
use super::sequence::NEXT_VALUE;
use sqlparser::ast::{
    AccessExpr, CastKind, DataType, Expr, Ident, Query, UnaryOperator, Value as Literal, Visit,
    Visitor, visit_expressions, visit_expressions_mut,
};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// The maximum number of nodes and the maximum depth after substitution. Without a limit, each
/// variable could double the size of the expression.
const PARTS_MAX: usize = 500;
const DEPTH_MAX: usize = 50;

/// Functions that return a different value on each call.
const VOLATILE: [&str; 4] = ["RAND", "GENERATE_UUID", "NEW_UUID", NEXT_VALUE];

/// Variable values, keyed by lowercase name.
type Variables = BTreeMap<String, Expr>;

/// Whether the tokens after `WITH` form a `WITH` expression rather than a query.
pub(super) fn follow(rest: &[TokenWithSpan]) -> bool {
    let rest = rest.iter().map(|next| &next.token);
    let next: Vec<&Token> =
        rest.filter(|next| !matches!(next, Token::Whitespace(_))).take(3).collect();
    matches!(next[..], [Token::LParen, Token::Word(_), third] if is_as(third))
}

fn is_as(token: &Token) -> bool {
    matches!(token, Token::Word(word) if word.keyword == Keyword::AS)
}

/// Whether a `WITH` expression begins at the next token. By this point, its `WITH` is no longer
/// marked as a keyword.
pub(super) fn is_next(parser: &Parser<'_>) -> bool {
    matches!(&parser.peek_token_ref().token, Token::Word(word)
        if word.keyword == Keyword::NoKeyword
            && word.quote_style.is_none()
            && word.value.eq_ignore_ascii_case("WITH"))
}

/// Parses the expression, and returns its result with all variables substituted.
pub(super) fn expression(parser: &mut Parser<'_>) -> Result<Expr, ParserError> {
    parser.next_token();
    parser.expect_token(&Token::LParen)?;
    let mut variables = Variables::new();
    while is_as(&parser.peek_nth_token(1).token) {
        let name = parser.parse_identifier()?.value.to_lowercase();
        parser.expect_keyword(Keyword::AS)?;
        let value = replaced(typed(parser.parse_expr()?), &variables)?;
        if is_volatile(&value) {
            return Err(refusal("a variable with a random value or a number of a sequence"));
        }
        if variables.insert(name, value).is_some() {
            return Err(refusal("two variables with the same name"));
        }
        parser.expect_token(&Token::Comma)?;
    }
    let result = replaced(parser.parse_expr()?, &variables)?;
    parser.expect_token(&Token::RParen)?;
    Ok(result)
}

fn refusal(what: &str) -> ParserError {
    ParserError::ParserError(format!("WITH(…) does not support {what}"))
}

/// Casts a float literal to FLOAT64. A bare literal would be coerced to NUMERIC when used with a
/// NUMERIC operand.
fn typed(value: Expr) -> Expr {
    let unsigned = match &value {
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } => &**expr,
        other => other,
    };
    let Expr::Value(literal) = unsigned else { return value };
    if !matches!(&literal.value, Literal::Number(digits, _) if digits.contains(['.', 'e', 'E'])) {
        return value;
    }
    let expr = Box::new(value);
    let data_type = DataType::Float64;
    Expr::Cast { kind: CastKind::Cast, expr, data_type, array: false, format: None }
}

fn is_volatile(value: &Expr) -> bool {
    let found = visit_expressions(value, |part| {
        if let Expr::Function(function) = part
            && VOLATILE
                .contains(&function.name.to_string().to_uppercase().trim_start_matches("SAFE."))
        {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    });
    found.is_break()
}

/// Substitutes the variables in an expression, and wraps it in parentheses.
fn replaced(mut expr: Expr, variables: &Variables) -> Result<Expr, ParserError> {
    super::chains::shorten(&mut expr)
        .map_err(|error| ParserError::ParserError(error.to_string()))?;
    check(&expr, variables)?;
    let value = |name: &Ident| variables.get(&name.value.to_lowercase()).cloned();
    let _: ControlFlow<()> = visit_expressions_mut(&mut expr, |part| {
        let found = match &*part {
            Expr::Identifier(name) => value(name),
            Expr::CompoundIdentifier(names) => names.first().and_then(value).map(|root| {
                let fields = names[1..].iter().cloned().map(Expr::Identifier);
                let access_chain = fields.map(AccessExpr::Dot).collect();
                Expr::CompoundFieldAccess { root: Box::new(root), access_chain }
            }),
            _ => None,
        };
        if let Some(found) = found {
            *part = found;
        }
        ControlFlow::Continue(())
    });
    check(&expr, &Variables::new())?;
    Ok(Expr::Nested(Box::new(expr)))
}

fn check(expr: &Expr, variables: &Variables) -> Result<(), ParserError> {
    match expr.visit(&mut Check { variables, parts: 0, depth: 0, queries: 0 }) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(what) => Err(refusal(what)),
    }
}

/// A visitor that stops if the expression is too large or a variable cannot be substituted.
struct Check<'v> {
    variables: &'v Variables,
    parts: usize,
    depth: usize,
    /// The number of enclosing subqueries.
    queries: usize,
}

impl Check<'_> {
    fn has(&self, name: &str) -> bool {
        self.variables.contains_key(&name.to_lowercase())
    }

    fn is_variable(&self, expr: &Expr) -> bool {
        matches!(expr, Expr::Identifier(name) if self.has(&name.value))
    }

    /// Whether this expression also uses a variable's name as a field name or a unit.
    fn is_also_name(&self, expr: &Expr) -> bool {
        match expr {
            Expr::Function(call) => {
                unit_of(&call.name, &call.args).is_some_and(|unit| self.has(&unit))
            }
            Expr::Struct { values, .. } => values.iter().any(|value| self.is_variable(value)),
            Expr::CompoundFieldAccess { access_chain, .. } => access_chain
                .iter()
                .any(|step| matches!(step, AccessExpr::Dot(field) if self.is_variable(field))),
            _ => false,
        }
    }
}

impl Visitor for Check<'_> {
    type Break = &'static str;

    fn pre_visit_query(&mut self, _: &Query) -> ControlFlow<&'static str> {
        self.queries += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<&'static str> {
        self.queries -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<&'static str> {
        (self.parts, self.depth) = (self.parts + 1, self.depth + 1);
        if self.parts > PARTS_MAX || self.depth > DEPTH_MAX {
            return ControlFlow::Break("an expression of this size");
        }
        let is_variable = match expr {
            Expr::CompoundIdentifier(names) => {
                names.first().is_some_and(|name| self.has(&name.value))
            }
            other => self.is_variable(other),
        };
        if is_variable && self.queries > 0 {
            return ControlFlow::Break("a variable in a subquery");
        }
        if self.is_also_name(expr) {
            return ControlFlow::Break("a variable with the name of a field or of a unit");
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, _: &Expr) -> ControlFlow<&'static str> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }
}
