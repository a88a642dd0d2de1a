//! Converts names to lower case, as the last step before DataFusion plans a statement.
//!
//! Names are case-insensitive, but DataFusion compares quoted names exactly. The earlier steps need
//! the spelling, because it appears in result columns, STRUCT fields and JSON members.

use sqlparser::ast::{
    Expr, Ident, Join, JoinConstraint, JoinOperator, ObjectName, ObjectNamePart, PipeOperator,
    Query, Select, SelectItem, SelectItemQualifiedWildcardKind, TableAlias, TableFactor, VisitMut,
    VisitorMut, WildcardAdditionalOptions,
};
use sqlparser::tokenizer::Span;
use std::convert::Infallible;
use std::ops::ControlFlow;

/// Converts all names in part of a statement.
pub(crate) fn fold(part: &mut impl VisitMut) {
    let ControlFlow::Continue(()) = part.visit(&mut Folder);
}

struct Folder;

impl VisitorMut for Folder {
    type Break = Infallible;

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<Infallible> {
        let defined = query.with.iter_mut().flat_map(|with| &mut with.cte_tables);
        defined.for_each(|table| fold_alias(&mut table.alias));
        query.pipe_operators.iter_mut().for_each(fold_pipe);
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<Infallible> {
        select.projection.iter_mut().for_each(fold_item);
        select.from.iter_mut().flat_map(|from| &mut from.joins).for_each(fold_keys);
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, table: &mut TableFactor) -> ControlFlow<Infallible> {
        let alias = match table {
            TableFactor::Table { name, alias, .. } => {
                fold_path(name);
                alias
            }
            TableFactor::Derived { alias, .. } => alias,
            TableFactor::UNNEST { alias, with_offset_alias, .. } => {
                with_offset_alias.iter_mut().for_each(fold_name);
                alias
            }
            TableFactor::NestedJoin { table_with_joins, alias } => {
                table_with_joins.joins.iter_mut().for_each(fold_keys);
                alias
            }
            _ => return ControlFlow::Continue(()),
        };
        alias.iter_mut().for_each(fold_alias);
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Infallible> {
        match expr {
            Expr::Identifier(name) => fold_name(name),
            Expr::CompoundIdentifier(names) => names.iter_mut().for_each(fold_name),
            Expr::Function(function) => fold_path(&mut function.name),
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

/// A quoted name that the dialect has added has no position in the statement, and is meant exactly.
fn fold_name(name: &mut Ident) {
    if name.quote_style.is_none() || name.span != Span::empty() {
        name.value = name.value.to_lowercase();
    }
}

fn fold_path(path: &mut ObjectName) {
    for part in &mut path.0 {
        if let ObjectNamePart::Identifier(name) = part {
            fold_name(name);
        }
    }
}

fn fold_alias(alias: &mut TableAlias) {
    fold_name(&mut alias.name);
    alias.columns.iter_mut().for_each(|column| fold_name(&mut column.name));
}

fn fold_item(item: &mut SelectItem) {
    match item {
        SelectItem::ExprWithAlias { alias, .. } => fold_name(alias),
        SelectItem::Wildcard(options) => fold_options(options),
        SelectItem::QualifiedWildcard(kind, options) => {
            if let SelectItemQualifiedWildcardKind::ObjectName(path) = kind {
                fold_path(path);
            }
            fold_options(options);
        }
        _ => {}
    }
}

/// Converts the names in the `EXCEPT` and `REPLACE` lists of a star.
fn fold_options(options: &mut WildcardAdditionalOptions) {
    if let Some(except) = &mut options.opt_except {
        fold_name(&mut except.first_element);
        except.additional_elements.iter_mut().for_each(fold_name);
    }
    let replaced = options.opt_replace.iter_mut().flat_map(|list| &mut list.items);
    replaced.for_each(|item| fold_name(&mut item.column_name));
}

/// Converts the keys of `USING`.
fn fold_keys(join: &mut Join) {
    use JoinOperator as J;
    if let J::Join(by)
    | J::Inner(by)
    | J::Left(by)
    | J::LeftOuter(by)
    | J::Right(by)
    | J::RightOuter(by)
    | J::FullOuter(by)
    | J::LeftSemi(by)
    | J::RightSemi(by)
    | J::LeftAnti(by)
    | J::RightAnti(by) = &mut join.join_operator
        && let JoinConstraint::Using(keys) = by
    {
        keys.iter_mut().for_each(fold_path);
    }
}

fn fold_pipe(operator: &mut PipeOperator) {
    match operator {
        PipeOperator::Select { exprs } | PipeOperator::Extend { exprs } => {
            exprs.iter_mut().for_each(fold_item);
        }
        PipeOperator::As { alias } => fold_name(alias),
        PipeOperator::Aggregate { full_table_exprs, group_by_expr } => {
            let items = full_table_exprs.iter_mut().chain(group_by_expr);
            items.filter_map(|item| item.expr.alias.as_mut()).for_each(fold_name);
        }
        PipeOperator::Join(join) => fold_keys(join),
        _ => {}
    }
}
