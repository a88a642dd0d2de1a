//! Calls of `PENDING_COMMIT_TIMESTAMP()`, which is valid only as the new value of a column (C3).

use super::walk::{self, Node};
use sqlparser::ast::Expr;
use std::ops::ControlFlow;
use tables::Result;
use tables::{Code, Error};

const NAME: &str = "PENDING_COMMIT_TIMESTAMP";

/// Whether the whole expression is a call to `PENDING_COMMIT_TIMESTAMP()`.
pub fn is_call(expr: &Expr) -> bool {
    matches!(expr, Expr::Function(function) if function.name.to_string().eq_ignore_ascii_case(NAME))
}

/// Refuses `PENDING_COMMIT_TIMESTAMP()` in a query or a condition.
///
/// # Errors
/// `Unsupported`.
pub fn refuse_in(part: &dyn Node) -> Result<()> {
    let of = |expr: &Expr| {
        if is_call(expr) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    match walk::expressions(part, of) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(()) => {
            let message = format!("{NAME}() can only be the new value of a column");
            Err(Error::new(Code::NotAllowed, message)
                .with_hint("write it in INSERT, UPDATE, DEFAULT or ON UPDATE"))
        }
    }
}
