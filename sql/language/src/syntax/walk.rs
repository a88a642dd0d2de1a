//! Walks over `sqlparser`'s trees.
//!
//! `sqlparser` compiles its walk over all kinds of nodes again for each type of visitor. Here every
//! visitor hides behind `dyn`, so the program has two copies: one that reads, and one that changes.
//! A tidy rule forbids other uses of `Visit` and `VisitMut`.

use sqlparser::ast::{
    Expr, Function, ObjectName, Query, Select, SelectItem, SetExpr, Statement, TableFactor,
    TableWithJoins, ValueWithSpan, Visit, VisitMut, Visitor, VisitorMut, With,
};
use std::ops::ControlFlow;

/// Shows each node of a tree to a visitor, until the visitor breaks.
pub fn visit<V: Visitor>(tree: &dyn Node, visitor: &mut V) -> ControlFlow<V::Break> {
    let mut adapter = Adapter { visitor, outcome: ControlFlow::Continue(()) };
    let _ = tree.walk(&mut adapter);
    adapter.outcome
}

/// Like [`visit`], for a visitor that changes the nodes.
pub fn visit_mut<V: VisitorMut>(tree: &mut dyn Node, visitor: &mut V) -> ControlFlow<V::Break> {
    let mut adapter = Adapter { visitor, outcome: ControlFlow::Continue(()) };
    let _ = tree.walk_mut(&mut adapter);
    adapter.outcome
}

/// Calls `each` with every expression, before its operands.
pub fn expressions<B>(
    tree: &dyn Node,
    mut each: impl FnMut(&Expr) -> ControlFlow<B>,
) -> ControlFlow<B> {
    visit(tree, &mut Expressions(&mut each))
}

/// Calls `each` with every expression, after its operands. So the walk does not enter a replacement.
pub fn expressions_mut<B>(
    tree: &mut dyn Node,
    mut each: impl FnMut(&mut Expr) -> ControlFlow<B>,
) -> ControlFlow<B> {
    visit_mut(tree, &mut ExpressionsMut(&mut each))
}

/// Calls `each` with every name of a table.
pub fn relations<B>(
    tree: &dyn Node,
    mut each: impl FnMut(&ObjectName) -> ControlFlow<B>,
) -> ControlFlow<B> {
    visit(tree, &mut Relations(&mut each))
}

/// A part of a statement at which a walk can start.
pub trait Node {
    /// The walk behind [`visit`].
    fn walk(&self, visitor: &mut dyn Visitor<Break = ()>) -> ControlFlow<()>;

    /// The walk behind [`visit_mut`].
    fn walk_mut(&mut self, visitor: &mut dyn VisitorMut<Break = ()>) -> ControlFlow<()>;
}

/// These implementations are not generic, so no other crate compiles a walk.
macro_rules! nodes {
    ($($node:ty),*) => {$(
        impl Node for $node {
            fn walk(&self, visitor: &mut dyn Visitor<Break = ()>) -> ControlFlow<()> {
                Visit::visit(self, &mut Adapter { visitor, outcome: ControlFlow::Continue(()) })
            }

            fn walk_mut(&mut self, visitor: &mut dyn VisitorMut<Break = ()>) -> ControlFlow<()> {
                VisitMut::visit(self, &mut Adapter { visitor, outcome: ControlFlow::Continue(()) })
            }
        }
    )*};
}

nodes!(Expr, Option<Expr>, Vec<Expr>, Vec<Vec<Expr>>, Function);
nodes!(SelectItem, Vec<SelectItem>, Option<Vec<SelectItem>>);
nodes!(Query, Box<Query>, Select, SetExpr, Box<SetExpr>, With, Option<With>);
nodes!(TableFactor, Vec<TableWithJoins>);

/// Calls a visitor, and keeps the value with which it breaks.
struct Adapter<'v, V: ?Sized, B> {
    visitor: &'v mut V,
    outcome: ControlFlow<B>,
}

impl<V: ?Sized, B> Adapter<'_, V, B> {
    fn keep(&mut self, flow: ControlFlow<B>) -> ControlFlow<()> {
        flow.map_break(|value| self.outcome = ControlFlow::Break(value))
    }
}

macro_rules! forward {
    ($($before:ident $after:ident $node:ty,)*) => {
        impl<V: Visitor + ?Sized> Visitor for Adapter<'_, V, V::Break> {
            type Break = ();
            $(forward!($before &$node); forward!($after &$node);)*
        }

        impl<V: VisitorMut + ?Sized> VisitorMut for Adapter<'_, V, V::Break> {
            type Break = ();
            $(forward!($before &mut $node); forward!($after &mut $node);)*
        }
    };
    ($hook:ident $node:ty) => {
        fn $hook(&mut self, node: $node) -> ControlFlow<()> {
            let flow = self.visitor.$hook(node);
            self.keep(flow)
        }
    };
}

forward! {
    pre_visit_statement post_visit_statement Statement,
    pre_visit_query post_visit_query Query,
    pre_visit_select post_visit_select Select,
    pre_visit_table_factor post_visit_table_factor TableFactor,
    pre_visit_relation post_visit_relation ObjectName,
    pre_visit_expr post_visit_expr Expr,
    pre_visit_value post_visit_value ValueWithSpan,
}

struct Expressions<'f, B>(&'f mut dyn FnMut(&Expr) -> ControlFlow<B>);

impl<B> Visitor for Expressions<'_, B> {
    type Break = B;

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<B> {
        self.0(expr)
    }
}

struct ExpressionsMut<'f, B>(&'f mut dyn FnMut(&mut Expr) -> ControlFlow<B>);

impl<B> VisitorMut for ExpressionsMut<'_, B> {
    type Break = B;

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<B> {
        self.0(expr)
    }
}

struct Relations<'f, B>(&'f mut dyn FnMut(&ObjectName) -> ControlFlow<B>);

impl<B> Visitor for Relations<'_, B> {
    type Break = B;

    fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<B> {
        self.0(name)
    }
}
