//! Replaces the names of windows with their definitions.
//!
//! ```text
//!   SUM(x) OVER (w ORDER BY y) … WINDOW w AS (PARTITION BY z)
//!     ─▶  SUM(x) OVER (PARTITION BY z ORDER BY y)
//! ```
//!
//! DataFusion ignores a name inside the parentheses, and resolves the others only in the `SELECT`
//! list.

use sqlparser::ast::{
    Expr, Function, Ident, NamedWindowDefinition, NamedWindowExpr, Query, Select, SetExpr,
    VisitMut, VisitorMut, WindowSpec, WindowType, visit_expressions_mut,
};
use std::ops::ControlFlow;
use tables::Error;

/// Resolves all names of windows in a query.
///
/// # Errors
/// `Syntax` if a window is unknown, is defined twice, or is extended with a clause that it has.
pub(super) fn resolve(query: &mut Query) -> tables::internal::Result<()> {
    match query.visit(&mut Resolver) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(error) => Err(error),
    }
}

/// Works from the inside out, so a `SELECT` never finds a name that belongs to a subquery.
struct Resolver;

impl VisitorMut for Resolver {
    type Break = Error;

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<Error> {
        // A definition cannot contain window functions.
        replace(&mut select.named_window, &[])?;
        for index in 0..select.named_window.len() {
            let (earlier, rest) = select.named_window.split_at_mut(index);
            let NamedWindowDefinition(name, window) = &mut rest[0];
            if find(name, earlier).is_some() {
                return refuse(format!("window `{}` is defined twice", name.value));
            }
            *window = NamedWindowExpr::WindowSpec(match &*window {
                NamedWindowExpr::NamedWindow(base) => defined(base, earlier)?,
                NamedWindowExpr::WindowSpec(own) => extended(own, earlier)?,
            });
        }
        replace(&mut select.projection, &select.named_window)?;
        replace(&mut select.qualify, &select.named_window)
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<Error> {
        let windows = match &*query.body {
            SetExpr::Select(select) => &select.named_window[..],
            _ => &[],
        };
        replace(&mut query.order_by, windows)?;
        replace(&mut query.pipe_operators, &[])
    }
}

fn replace(part: &mut impl VisitMut, windows: &[NamedWindowDefinition]) -> ControlFlow<Error> {
    visit_expressions_mut(part, |expr| {
        if let Expr::Function(Function { over: Some(window), .. }) = expr {
            *window = WindowType::WindowSpec(match &*window {
                WindowType::NamedWindow(name) => defined(name, windows)?,
                WindowType::WindowSpec(own) => extended(own, windows)?,
            });
        }
        ControlFlow::Continue(())
    })
}

fn find<'w>(name: &Ident, windows: &'w [NamedWindowDefinition]) -> Option<&'w NamedWindowExpr> {
    let name = name.value.to_lowercase();
    windows.iter().find(|window| window.0.value.to_lowercase() == name).map(|window| &window.1)
}

fn defined(name: &Ident, windows: &[NamedWindowDefinition]) -> ControlFlow<Error, WindowSpec> {
    match find(name, windows) {
        Some(NamedWindowExpr::WindowSpec(window)) => ControlFlow::Continue(window.clone()),
        _ => refuse(format!("window `{}` is not defined", name.value)),
    }
}

/// Adds the clauses of the window that `own` builds on, if there is one.
fn extended(own: &WindowSpec, windows: &[NamedWindowDefinition]) -> ControlFlow<Error, WindowSpec> {
    let Some(name) = &own.window_name else { return ControlFlow::Continue(own.clone()) };
    let mut window = defined(name, windows)?;
    let has_frame = window.window_frame.is_some();
    let clause = if !own.partition_by.is_empty() {
        "PARTITION BY"
    } else if !own.order_by.is_empty() && (has_frame || !window.order_by.is_empty()) {
        "ORDER BY"
    } else if own.window_frame.is_some() && has_frame {
        "a frame"
    } else {
        window.order_by.extend(own.order_by.iter().cloned());
        window.window_frame = window.window_frame.or_else(|| own.window_frame.clone());
        return ControlFlow::Continue(window);
    };
    refuse(format!("{clause} cannot be added to window `{}`", name.value))
}

fn refuse<T>(message: String) -> ControlFlow<Error, T> {
    ControlFlow::Break(Error::syntax(message))
}
