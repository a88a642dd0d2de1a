//! Long chains of operators: `a = 1 OR a = 2 OR …`.
//!
//! The parser nests each operator inside the next, so a long chain becomes a deep tree, and any
//! code that visits it uses stack space for each level. Programs generate AND and OR chains with
//! thousands of conditions, so this module turns such chains into balanced trees. Chains of other
//! operators, and of joins, are limited in length.

use super::walk::{self, Node};
use sqlparser::ast::{BinaryOperator, Expr, Select, VisitorMut};
use std::ops::ControlFlow;
use tables::Result;
use tables::{Error, ErrorKind};

/// The maximum length of a chain of operators other than AND and OR. Planning time is cubic in the
/// chain length.
const CHAIN_MAX: usize = 100;

/// The maximum length of a chain with non-binary operators, such as `IS NULL` or `IN`.
const SUFFIXES_MAX: usize = 500;

/// The maximum depth of an expression. Chains in nested parentheses add up.
const DEPTH_MAX: usize = 5_000;

/// The most parts of a dotted name.
pub(crate) const NAME_PARTS_MAX: usize = 1_000;

/// The most tables in one `FROM` clause. The search for a join order is cubic in their number.
const TABLES_MAX: usize = 256;

/// AND and OR chains with at most this many operators are left unchanged.
const SHORT: usize = 16;

/// Rebalances the operator chains in a statement to reduce their depth.
///
/// # Errors
/// `Limit` if a chain of joins, or of arithmetic or similar operators, is too long.
pub(crate) fn shorten(part: &mut dyn Node) -> Result<()> {
    walk::visit_mut(part, &mut Chains { depth: 0 }).break_value().map_or(Ok(()), Err)
}

/// Checks the number of expressions around an expression.
pub(crate) fn check_depth(depth: usize) -> Result<()> {
    if depth <= DEPTH_MAX {
        return Ok(());
    }
    let message = format!("an expression has more than {DEPTH_MAX} levels of operators");
    Err(Error::new(ErrorKind::Limit, message))
}

fn too_long(operator: &BinaryOperator) -> Error {
    let message = format!(
        "an expression has more than {CHAIN_MAX} operators in a row, the last is `{operator}`"
    );
    Error::new(ErrorKind::Limit, message).with_hint("put parts of the expression in parentheses")
}

/// Whether an expression ends a long chain such as `x IS NULL IS NULL …`. The parser builds one in a
/// loop, so its own limit on nesting does not see it.
pub(crate) fn has_too_many_suffixes(expr: &Expr) -> bool {
    !matches!(expr, Expr::BinaryOp { .. })
        && std::iter::successors(Some(expr), |of| left_operand(of)).nth(SUFFIXES_MAX).is_some()
}

fn left_operand(expr: &Expr) -> Option<&Expr> {
    use Expr as E;
    match expr {
        E::IsNull(of) | E::IsNotNull(of) | E::IsUnknown(of) | E::IsNotUnknown(of) => Some(of),
        E::IsTrue(of) | E::IsNotTrue(of) | E::IsFalse(of) | E::IsNotFalse(of) => Some(of),
        E::IsDistinctFrom(of, _) | E::IsNotDistinctFrom(of, _) => Some(of),
        E::BinaryOp { left, .. } | E::AnyOp { left, .. } | E::AllOp { left, .. } => Some(left),
        E::In { expr, .. } => Some(expr),
        E::Like { expr, .. } | E::ILike { expr, .. } | E::SimilarTo { expr, .. } => Some(expr),
        E::Between { expr, .. } | E::Cast { expr, .. } | E::UnaryOp { expr, .. } => Some(expr),
        E::RLike { expr, .. } | E::IsNormalized { expr, .. } | E::Collate { expr, .. } => {
            Some(expr)
        }
        E::AtTimeZone { timestamp: of, .. } | E::JsonAccess { value: of, .. } => Some(of),
        E::MemberOf(test) => Some(&test.value),
        _ => None,
    }
}

struct Chains {
    /// The number of expressions around the current one.
    depth: usize,
}

impl VisitorMut for Chains {
    type Break = Error;

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<Error> {
        if select.from.iter().map(|item| 1 + item.joins.len()).sum::<usize>() <= TABLES_MAX {
            return ControlFlow::Continue(());
        }
        let message = format!("a FROM clause joins more than {TABLES_MAX} tables");
        ControlFlow::Break(Error::new(ErrorKind::Limit, message))
    }

    // Parents are visited first, so the visitor never descends into a deep tree.
    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Error> {
        if let Err(error) = check_depth(self.depth) {
            return ControlFlow::Break(error);
        }
        self.depth += 1;
        let Expr::BinaryOp { op, .. } = expr else { return ControlFlow::Continue(()) };
        let op = op.clone();
        if matches!(op, BinaryOperator::And | BinaryOperator::Or) {
            if length(expr, &op) > SHORT {
                let chain = std::mem::replace(expr, Expr::Tuple(Vec::new()));
                *expr = balanced(terms(chain, &op), &op);
            }
        } else if depth(expr) > CHAIN_MAX {
            return ControlFlow::Break(too_long(&op));
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<Error> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }
}

/// Counts the consecutive `description` operators of a chain, following the left operands down from
/// `expr`.
fn length(mut expr: &Expr, description: &BinaryOperator) -> usize {
    let mut length = 0;
    while let Expr::BinaryOp { left, op, .. } = expr
        && op == description
    {
        (expr, length) = (left, length + 1);
    }
    length
}

/// Counts the binary operators of a chain, following the left operands down from `expr`.
fn depth(mut expr: &Expr) -> usize {
    let mut depth = 0;
    while let Expr::BinaryOp { left, .. } = expr {
        (expr, depth) = (left, depth + 1);
    }
    depth
}

/// Splits a chain into its terms, preserving their order.
fn terms(mut chain: Expr, description: &BinaryOperator) -> Vec<Expr> {
    let mut terms = Vec::new();
    loop {
        match chain {
            Expr::BinaryOp { left, op, right } if op == *description => {
                terms.push(*right);
                chain = *left;
            }
            first => {
                terms.push(first);
                terms.reverse();
                return terms;
            }
        }
    }
}

/// Builds a balanced tree by joining the terms in pairs, then joining those pairs, and so on.
fn balanced(mut terms: Vec<Expr>, op: &BinaryOperator) -> Expr {
    while terms.len() > 1 {
        let mut joined = Vec::with_capacity(terms.len().div_ceil(2));
        let mut rest = terms.into_iter();
        while let Some(left) = rest.next() {
            joined.push(match rest.next() {
                Some(right) => {
                    let left = Box::new(left);
                    let right = Box::new(right);
                    Expr::BinaryOp { left, op: op.clone(), right }
                }
                None => left,
            });
        }
        terms = joined;
    }
    terms.pop().unwrap_or(Expr::Tuple(Vec::new()))
}
