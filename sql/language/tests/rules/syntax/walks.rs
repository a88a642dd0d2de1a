//! Walks over syntax trees.

use language::googlesql::parse::generated;
use language::syntax::walk::{expressions, expressions_mut};
use sqlparser::ast::Expr;
use std::ops::ControlFlow;

#[test]
fn a_walk_ends_with_the_value_of_its_first_break() {
    let mut seen = Vec::new();
    let found = expressions(&generated("a + (SELECT b FROM t) + c").unwrap(), |expr| {
        let Expr::Identifier(name) = expr else { return ControlFlow::Continue(()) };
        seen.push(name.value.clone());
        if name.value == "b" { ControlFlow::Break(7) } else { ControlFlow::Continue(()) }
    });
    assert_eq!((found, seen.concat()), (ControlFlow::Break(7), "ab".to_owned()));
}

#[test]
fn a_changing_walk_does_not_enter_a_replacement() {
    let mut tree = generated("a * a").unwrap();
    let _: ControlFlow<()> = expressions_mut(&mut tree, |expr| {
        if matches!(expr, Expr::Identifier(_)) {
            *expr = generated("(a + 1)").unwrap();
        }
        ControlFlow::Continue(())
    });
    assert_eq!(tree.to_string(), "(a + 1) * (a + 1)");
}
