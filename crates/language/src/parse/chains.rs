//! Long chains of operators: `a = 1 OR a = 2 OR …`.
//!
//! The parser nests each operator inside the next, so a long chain becomes a deep tree, and any
//! code that visits it uses stack space for each level. Programs generate AND and OR chains with
//! thousands of conditions, so this module turns such chains into balanced trees. Chains of other
//! operators are limited in length.

use sqlparser::ast::{BinaryOperator, Expr, VisitMut, VisitorMut};
use std::ops::ControlFlow;
use tables::internal::Result;
use tables::{Error, ErrorKind};

/// The maximum length of a chain of operators other than AND and OR. Planning time is cubic in the
/// chain length.
const CHAIN_MAX: usize = 100;

/// AND and OR chains with at most this many operators are left unchanged.
const SHORT: usize = 16;

/// Rebalances the operator chains in a statement to reduce their depth.
///
/// # Errors
/// `Limit` if a chain of arithmetic or similar operators is too long.
pub(super) fn shorten(part: &mut impl VisitMut) -> Result<()> {
    match part.visit(&mut Chains) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(operator) => Err(Error::new(
            ErrorKind::Limit,
            format!("an expression has more than {CHAIN_MAX} operators in a row, the last is `{operator}`"),
        )
        .with_hint("put parts of the expression in parentheses")),
    }
}

struct Chains;

impl VisitorMut for Chains {
    type Break = BinaryOperator;

    // Parents are visited first, so the visitor never descends into a deep tree.
    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<BinaryOperator> {
        let Expr::BinaryOp { op, .. } = expr else { return ControlFlow::Continue(()) };
        let op = op.clone();
        if matches!(op, BinaryOperator::And | BinaryOperator::Or) {
            if length(expr, &op) > SHORT {
                let chain = std::mem::replace(expr, Expr::Tuple(Vec::new()));
                *expr = balanced(terms(chain, &op), &op);
            }
        } else if depth(expr) > CHAIN_MAX {
            return ControlFlow::Break(op);
        }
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
