//! Replaces unqualified names in the clauses of one `SELECT` with expressions. Subqueries are left
//! alone, because their own tables may have columns with these names.

use super::aggregates::is_aggregate;
use super::names::implicit;
use sqlparser::ast::{
    AccessExpr, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArguments, OrderBy, Query,
    Select, SelectItem, VisitMut, VisitorMut,
};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::ops::ControlFlow;
use std::ptr;

/// Maps lowercase names to their expressions.
pub(super) type Meanings = BTreeMap<String, Expr>;

/// Replaces names in part of a query.
pub(super) fn replace(part: &mut impl VisitMut, meant: &Meanings) {
    replace_except(part, meant, &BTreeSet::new());
}

/// Replaces names in part of a query, except inside aggregates and window functions.
pub(super) fn replace_outside_aggregates(part: &mut impl VisitMut, meant: &Meanings) {
    replace_where(part, meant, &|_, is_in_aggregate| !is_in_aggregate);
}

/// Replaces names in all clauses of a `SELECT` except FROM. The columns keep their names. In
/// clauses where column aliases are visible, an alias takes precedence.
pub(super) fn replace_in_select(
    select: &mut Select,
    order: &mut Option<OrderBy>,
    meant: &Meanings,
) {
    let mut aliases = aliases_of(select);
    let selected = with_selected(select, meant);
    for item in &mut select.projection {
        if let SelectItem::UnnamedExpr(Expr::Identifier(name)) = &*item
            && let Some(expr) = meant.get(&name.value.to_lowercase())
            && !matches!(expr, Expr::CompoundIdentifier(_))
        {
            *item = SelectItem::ExprWithAlias { expr: expr.clone(), alias: name.clone() };
        } else {
            replace(item, meant);
        }
    }
    replace(&mut select.selection, meant);
    replace(&mut select.named_window, meant);
    replace_except(&mut select.group_by, &selected, &aliases);
    replace_except(&mut select.having, &selected, &aliases);
    replace_except(&mut select.qualify, &selected, &aliases);
    // A `SELECT DISTINCT` can be sorted by a computed column only through its alias.
    if select.distinct.is_some() {
        aliases = aliases_of(select);
    }
    replace_except(order, &selected, &aliases);
}

/// Returns the substitutions for clauses where aliases are visible. The column `t.k` has the
/// implicit alias `k`.
fn with_selected(select: &Select, meant: &Meanings) -> Meanings {
    let mut meant = meant.clone();
    for (name, value) in &mut meant {
        let mut named = select.projection.iter().filter_map(|item| match item {
            SelectItem::UnnamedExpr(expr) => {
                implicit(expr)?.value.eq_ignore_ascii_case(name).then_some(expr)
            }
            _ => None,
        });
        if let (Some(path @ Expr::CompoundIdentifier(_)), None) = (named.next(), named.next()) {
            *value = path.clone();
        }
    }
    meant
}

fn aliases_of(select: &Select) -> BTreeSet<String> {
    let aliases = select.projection.iter().filter_map(|item| match item {
        SelectItem::ExprWithAlias { alias, .. } => Some(alias.value.to_lowercase()),
        _ => None,
    });
    aliases.collect()
}

/// Replaces names. The names in `aliases` are replaced only inside aggregates.
fn replace_except(part: &mut impl VisitMut, meant: &Meanings, aliases: &BTreeSet<String>) {
    replace_where(part, meant, &|name, is_in_aggregate| is_in_aggregate || !aliases.contains(name));
}

fn replace_where(part: &mut impl VisitMut, meant: &Meanings, applies: &dyn Fn(&str, bool) -> bool) {
    let mut names = Names { meant, applies, words: BTreeSet::new(), queries: 0, aggregates: 0 };
    // This visitor never stops early.
    let _ = part.visit(&mut names);
}

struct Names<'a> {
    meant: &'a Meanings,
    /// Decides whether to replace a name. The second argument is true inside an aggregate.
    applies: &'a dyn Fn(&str, bool) -> bool,
    /// The addresses of identifiers that are not values: path components, and units such as `DAY`.
    words: BTreeSet<*const Expr>,
    /// The number of enclosing subqueries.
    queries: u32,
    /// The number of enclosing aggregates and window functions.
    aggregates: u32,
}

impl VisitorMut for Names<'_> {
    type Break = Infallible;

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<Infallible> {
        self.queries += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<Infallible> {
        self.queries -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Infallible> {
        self.aggregates += u32::from(is_aggregate(expr));
        match &*expr {
            Expr::Function(function) => self.words.extend(unit_of(function).map(ptr::from_ref)),
            Expr::CompoundFieldAccess { root, access_chain } => {
                if let Some(AccessExpr::Dot(_)) = access_chain.first() {
                    self.words.insert(ptr::from_ref(&**root));
                }
                for access in access_chain {
                    if let AccessExpr::Dot(field) = access {
                        self.words.insert(ptr::from_ref(field));
                    }
                }
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Infallible> {
        self.aggregates -= u32::from(is_aggregate(expr));
        if let Expr::Identifier(name) = &*expr
            && self.queries == 0
            && !self.words.contains(&ptr::from_ref(&*expr))
            && (self.applies)(&name.value.to_lowercase(), self.aggregates > 0)
            && let Some(meant) = self.meant.get(&name.value.to_lowercase())
        {
            *expr = meant.clone();
        }
        ControlFlow::Continue(())
    }
}

/// Returns the call argument that specifies a time unit.
fn unit_of(function: &Function) -> Option<&Expr> {
    let FunctionArguments::List(list) = &function.args else { return None };
    let index = match &function.name.0.last()?.as_ident()?.value.to_uppercase()[..] {
        "DATE_TRUNC" | "TIMESTAMP_TRUNC" | "LAST_DAY" => 1,
        "DATE_DIFF" | "TIMESTAMP_DIFF" => 2,
        _ => return None,
    };
    match list.args.get(index)? {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(unit)) => Some(unit),
        _ => None,
    }
}
