//! Finds the names on which an expression can depend, before it is bound.

use crate::googlesql::bind::time::positional;
use crate::googlesql::parse::expression::{name_of, unit_of};
use crate::googlesql::parse::graph::{self, ast::Statement};
use crate::syntax::walk::{self, Node};
use sqlparser::ast::{
    AccessExpr, Expr, Ident, Select, SelectItem, SelectItemQualifiedWildcardKind, TableFactor,
    Visitor,
};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// Names in lower case. They include those that a subquery or a lambda defines for itself.
#[derive(Default)]
pub(super) struct Names {
    /// The names that the expression reads.
    pub used: BTreeSet<String>,
    /// The variables in the patterns of its subqueries.
    pub declared: BTreeSet<String>,
    /// The labels, properties, fields and units, which the tree has as expressions.
    words: BTreeSet<*const Ident>,
}

impl Names {
    pub fn of(part: &dyn Node) -> Names {
        let mut names = Names::default();
        let _ = walk::visit(part, &mut names);
        names
    }

    /// Adds the `name` of each `name.*`.
    fn add_stars(&mut self, items: &[SelectItem]) {
        use SelectItemQualifiedWildcardKind as Owner;
        let owners = items.iter().filter_map(|item| match item {
            SelectItem::QualifiedWildcard(Owner::Expr(Expr::Identifier(name)), _) => Some(name),
            SelectItem::QualifiedWildcard(Owner::ObjectName(path), _) => path.0.first()?.as_ident(),
            _ => None,
        });
        self.used.extend(owners.map(|name| name.value.to_lowercase()));
    }

    fn skip<'e>(&mut self, all: impl IntoIterator<Item = &'e Expr>) {
        for word in all {
            if let Expr::Identifier(word) = word {
                self.words.insert(word);
            }
        }
    }
}

impl Visitor for Names {
    type Break = ();

    fn pre_visit_select(&mut self, select: &Select) -> ControlFlow<()> {
        self.add_stars(&select.projection);
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<()> {
        let Some((outline, arguments)) = graph::call_of(factor) else {
            return ControlFlow::Continue(());
        };
        self.skip(graph::names(outline, arguments));
        // The binder reports a query that is malformed.
        for statement in graph::query(outline, arguments).iter().flat_map(|of| of.statements()) {
            match statement {
                Statement::Match { paths, .. } => {
                    let variables = paths.iter().flat_map(|path| path.chain.variables());
                    self.declared.extend(variables.map(|name| name.value.to_lowercase()));
                }
                Statement::Call { variables, .. } => {
                    self.used.extend(variables.iter().map(|name| name.value.to_lowercase()));
                }
                Statement::Return(projection) => self.add_stars(&projection.items),
                _ => {}
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        match expr {
            Expr::Identifier(name) if self.words.contains(&std::ptr::from_ref(name)) => {}
            Expr::Identifier(name) => _ = self.used.insert(name.value.to_lowercase()),
            Expr::CompoundIdentifier(path) => _ = self.used.insert(path[0].value.to_lowercase()),
            Expr::CompoundFieldAccess { access_chain, .. } => {
                self.skip(access_chain.iter().filter_map(|step| match step {
                    AccessExpr::Dot(field) => Some(field),
                    AccessExpr::Subscript(_) => None,
                }));
            }
            Expr::Function(call) if name_of(&call.name).eq_ignore_ascii_case("PROPERTY_EXISTS") => {
                self.skip(positional(call).into_iter().flatten().skip(1));
            }
            Expr::Function(call) => {
                self.words.extend(unit_of(&call.name, &call.args).map(std::ptr::from_ref));
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}
