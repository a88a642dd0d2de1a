//! Finds the comparisons in a change that are the same for every row.

use super::dml::{Delete, InsertSource, Update};
use super::walk::{self, Node};
use super::{Ast, Dml};
use sqlparser::ast::{BinaryOperator, Expr, Value};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// The strings that a change compares with nothing but constants.
pub fn compared_strings(statement: &Ast) -> BTreeSet<String> {
    let trees: Vec<&dyn Node> = match statement {
        Ast::Partitioned(change) | Ast::ExplainChange { change, analyze: true } => {
            return compared_strings(change);
        }
        Ast::Dml(Dml::Delete(Delete { filter, .. }), _) => vec![filter],
        Ast::Dml(Dml::Update(Update { set, filter, .. }), _) => {
            set.iter().map(|(_, value)| value).chain([filter]).map(|tree| tree as _).collect()
        }
        Ast::Dml(Dml::Insert(insert), _) if let InsertSource::Query(query) = &insert.source => {
            vec![&**query]
        }
        _ => Vec::new(),
    };
    let mut found = BTreeSet::new();
    for tree in trees {
        let _: ControlFlow<()> = walk::expressions(tree, |part| {
            let strings =
                compared(part).into_iter().map(strings_of_constant).collect::<Option<Vec<_>>>();
            found.extend(strings.into_iter().flatten().flatten());
            ControlFlow::Continue(())
        });
    }
    found
}

/// The expressions on which the outcome depends, if this is a comparison.
fn compared(expr: &Expr) -> Vec<&Expr> {
    use BinaryOperator as B;
    match expr {
        Expr::Case { operand: Some(operand), conditions, .. } => {
            conditions.iter().map(|when| &when.condition).chain([&**operand]).collect()
        }
        Expr::BinaryOp {
            op:
                B::Eq
                | B::NotEq
                | B::Lt
                | B::LtEq
                | B::Gt
                | B::GtEq
                | B::PGRegexMatch
                | B::PGRegexNotMatch,
            ..
        }
        | Expr::InList { .. }
        | Expr::InUnnest { .. }
        | Expr::AnyOp { .. }
        | Expr::AllOp { .. }
        | Expr::Between { .. }
        | Expr::Like { .. }
        | Expr::ILike { .. }
        | Expr::IsNull(_)
        | Expr::IsNotNull(_)
        | Expr::IsDistinctFrom(..)
        | Expr::IsNotDistinctFrom(..) => vec![expr],
        _ => Vec::new(),
    }
}

/// Returns `None` if the expression has a name in it.
fn strings_of_constant(expr: &Expr) -> Option<Vec<String>> {
    let mut strings = Vec::new();
    let walked = walk::expressions(expr, |part| {
        match part {
            Expr::Identifier(_) | Expr::CompoundIdentifier(_) | Expr::Subquery(_) => {
                return ControlFlow::Break(());
            }
            Expr::Value(literal) if let Value::SingleQuotedString(text) = &literal.value => {
                strings.push(text.clone())
            }
            _ => {}
        }
        ControlFlow::Continue(())
    });
    walked.is_continue().then_some(strings)
}
