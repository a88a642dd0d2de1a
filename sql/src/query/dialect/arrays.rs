//! Rewrites GoogleSQL's array syntax as function calls and aggregates.

use super::aggregates::aggregates;
use super::structs;
use super::syntax::{self, call, number};
use super::templates;
use crate::parser::{self, Ast};
use crate::query::functions::casts;
use crate::query::rules::operands::ARRAY;
use sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentClause, FunctionArguments,
    GroupByExpr, Ident, Join, JoinConstraint, JoinOperator, OrderByExpr, OrderByKind, Query,
    Select, SelectItem, SetExpr, TableAlias, TableAliasColumnDef, TableFactor, UnaryOperator,
    Value as Literal,
};
use tables::internal::Result;
use tables::{Error, Type};

/// The functions behind `array[OFFSET(n)]`, `array[ORDINAL(n)]` and their `SAFE_` forms.
pub(crate) const OFFSET: &str = "$offset";
pub(crate) const SAFE_OFFSET: &str = "$safe_offset";
pub(crate) const ORDINAL: &str = "$ordinal";
pub(crate) const SAFE_ORDINAL: &str = "$safe_ordinal";
/// The function behind `x IN UNNEST(array)`.
pub(crate) const CONTAINS: &str = "$contains";
/// The function that returns an empty array for NULL.
pub(crate) const OR_EMPTY: &str = "$or_empty";
/// The function `EMPTY` returns an empty array, and the function `NULL` returns NULL. Their
/// argument determines the type of the result.
pub(crate) const EMPTY: &str = "$empty";
pub(crate) const NULL: &str = "$null";

/// Builds the function call for `CAST(of AS to)`. Without `SAFE`, the elements of an array literal
/// are converted one by one, because a literal can be converted to more types than other
/// expressions.
pub(crate) fn cast(of: &Expr, to: &Type, is_safe: bool) -> Expr {
    if let Type::Array(element) = to
        && let Some(elements) = elements(of)
    {
        let element = Type::from(*element);
        if elements.is_empty() {
            let example = cast(&syntax::plain(Literal::Null), &element, false);
            return call(EMPTY, vec![example]);
        }
        if !is_safe {
            return call(ARRAY, elements.iter().map(|of| cast(of, &element, false)).collect());
        }
    }
    call(&casts::name(to, is_safe), vec![of.clone()])
}

/// Returns the elements of an array literal after the dialect has rewritten it.
pub(crate) fn elements(array: &Expr) -> Option<Vec<Expr>> {
    match array {
        Expr::Nested(inner) => elements(inner),
        Expr::Function(Function { name, args: FunctionArguments::List(list), .. })
            if name.to_string() == ARRAY =>
        {
            let element = |argument: &FunctionArg| match argument {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr.clone()),
                _ => None,
            };
            list.args.iter().map(element).collect()
        }
        _ => None,
    }
}

/// Builds the function call for `of IN UNNEST(array)`.
pub(crate) fn contains(of: &Expr, array: &Expr, negated: bool) -> Expr {
    let found = call(CONTAINS, vec![of.clone(), array.clone()]);
    if negated { Expr::UnaryOp { op: UnaryOperator::Not, expr: Box::new(found) } } else { found }
}

/// Rewrites `ARRAY(SELECT x … ORDER BY y)` as `(SELECT ARRAY_AGG(x ORDER BY y) …)`.
///
/// # Errors
/// `Unsupported` if the query has several columns without `AS STRUCT`; a `SELECT DISTINCT` or a set
/// operation is sorted by something other than its column.
pub(crate) fn collect(query: &Query) -> Result<Expr> {
    let mut query = query.clone();
    let mut keys = match query.order_by.take().map(|order| order.kind) {
        Some(OrderByKind::Expressions(keys)) => keys,
        _ => Vec::new(),
    };
    structs::pack(&mut query, &mut keys)?;
    let is_limited = query.limit_clause.is_some() || query.fetch.is_some();
    let query = match &mut *query.body {
        SetExpr::Select(select) if !is_limited && is_plain(select) => {
            let (value, name) = column(select)?;
            let keys = keys.into_iter().map(|key| resolved(key, &value, name.as_ref())).collect();
            select.projection = vec![SelectItem::UnnamedExpr(aggregate(value, keys))];
            query
        }
        _ => nested(query, keys, is_limited)?,
    };
    Ok(call(OR_EMPTY, vec![Expr::Subquery(Box::new(query))]))
}

/// Adapts a join with `UNNEST(…)` to DataFusion. A `LEFT JOIN` without a condition gets `ON TRUE`.
/// In a `RIGHT` or `FULL` join, the `UNNEST` moves into a subquery.
pub(crate) fn complete(join: &mut Join) -> Result<()> {
    use JoinOperator::{FullOuter, Left, LeftOuter, Right, RightOuter};
    if let TableFactor::UNNEST { alias, .. } = &join.relation
        && let FullOuter(_) | Right(_) | RightOuter(_) = &join.join_operator
    {
        let name = alias.as_ref().map_or_else(|| quoted("unnest"), |alias| alias.name.clone());
        let alias = Some(TableAlias { explicit: true, name, columns: Vec::new(), at: None });
        let subquery = templates::query("SELECT * FROM `$table`", vec![join.relation.clone()])?;
        join.relation = TableFactor::Derived { lateral: false, subquery, alias, sample: None };
    }
    if let TableFactor::UNNEST { .. } = join.relation
        && let Left(by @ JoinConstraint::None) | LeftOuter(by @ JoinConstraint::None) =
            &mut join.join_operator
    {
        *by = JoinConstraint::On(syntax::plain(Literal::Boolean(true)));
    }
    Ok(())
}

pub(super) fn quoted(name: &str) -> Ident {
    Ident::with_quote('`', name)
}

/// Whether a query returns one row for each input row that passes `WHERE` and `QUALIFY`.
pub(super) fn is_plain(select: &Select) -> bool {
    let has_groups = match &select.group_by {
        GroupByExpr::Expressions(groups, _) => !groups.is_empty(),
        GroupByExpr::All(_) => true,
    };
    let aggregates = select.projection.iter().any(|item| match item {
        SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. } => aggregates(expr),
        _ => false,
    });
    select.distinct.is_none() && select.having.is_none() && !has_groups && !aggregates
}

/// Returns the only column of a query, and its alias.
fn column(select: &Select) -> Result<(Expr, Option<Ident>)> {
    match &select.projection[..] {
        [SelectItem::UnnamedExpr(expr)] => Ok((expr.clone(), None)),
        [SelectItem::ExprWithAlias { expr, alias }] => Ok((expr.clone(), Some(alias.clone()))),
        _ => Err(Error::unsupported("ARRAY(SELECT …) needs exactly one named column")),
    }
}

/// If a sort key refers to the column by alias or position, replaces the key with the column's
/// expression.
fn resolved(mut key: OrderByExpr, value: &Expr, name: Option<&Ident>) -> OrderByExpr {
    let name = match value {
        Expr::Identifier(own) => name.or(Some(own)),
        _ => name,
    };
    let is_column = match &key.expr {
        Expr::Identifier(by) => name.is_some_and(|name| name.value.eq_ignore_ascii_case(&by.value)),
        Expr::Value(by) => matches!(&by.value, Literal::Number(digits, _) if digits == "1"),
        other => other == value,
    };
    if is_column {
        key.expr = value.clone();
    }
    key
}

fn aggregate(value: Expr, keys: Vec<OrderByExpr>) -> Expr {
    let mut aggregate = call("array_agg", vec![value]);
    if let Expr::Function(Function { args: FunctionArguments::List(list), .. }) = &mut aggregate
        && !keys.is_empty()
    {
        list.clauses.push(FunctionArgumentClause::OrderBy(keys));
    }
    aggregate
}

/// Builds a query that aggregates the rows of `query`. `query` becomes a subquery, which is
/// extended to return the sort keys.
fn nested(mut query: Query, keys: Vec<OrderByExpr>, is_limited: bool) -> Result<Query> {
    let place = |place: usize| quoted(&format!("$column{place}"));
    let mut outer = Vec::with_capacity(keys.len());
    let mut columns = vec![place(0)];
    let first = first_select(&query.body)?;
    let (value, name) = column(first)?;
    let keys: Vec<OrderByExpr> =
        keys.into_iter().map(|key| resolved(key, &value, name.as_ref())).collect();
    match &mut *query.body {
        SetExpr::Select(select) if select.distinct.is_none() => {
            for (number, key) in keys.iter().enumerate() {
                let alias = place(number + 1);
                select.projection.push(SelectItem::ExprWithAlias {
                    expr: key.expr.clone(),
                    alias: alias.clone(),
                });
                outer.push(OrderByExpr { expr: Expr::Identifier(alias.clone()), ..key.clone() });
                columns.push(alias);
            }
        }
        _ => {
            for key in &keys {
                if key.expr != value {
                    let error = format!("ORDER BY {} is not supported here", key.expr);
                    return Err(Error::unsupported(error).with_hint("order by the column itself"));
                }
                outer.push(OrderByExpr { expr: Expr::Identifier(place(0)), ..key.clone() });
            }
        }
    }
    if is_limited && !keys.is_empty() {
        // In a set operation, ORDER BY can refer to the column only by its position.
        let by = |key: OrderByExpr| {
            if key.expr == value { OrderByExpr { expr: number("1"), ..key } } else { key }
        };
        let kind = OrderByKind::Expressions(keys.into_iter().map(by).collect());
        query.order_by = Some(sqlparser::ast::OrderBy { kind, interpolate: None });
    }
    let Ast::Query(mut template) = parser::parse("SELECT 1 FROM (SELECT 1) AS `$list`")? else {
        return Err(Error::internal("the template is a query"));
    };
    if let SetExpr::Select(select) = &mut *template.body {
        select.projection =
            vec![SelectItem::UnnamedExpr(aggregate(Expr::Identifier(place(0)), outer))];
        if let Some(TableFactor::Derived { subquery, alias: Some(alias), .. }) =
            select.from.first_mut().map(|from| &mut from.relation)
        {
            **subquery = query;
            let column = |name| TableAliasColumnDef { name, data_type: None };
            alias.columns = columns.into_iter().map(column).collect();
        }
    }
    Ok(*template)
}

fn first_select(body: &SetExpr) -> Result<&Select> {
    match body {
        SetExpr::Select(select) => Ok(select),
        SetExpr::SetOperation { left, .. } => first_select(left),
        SetExpr::Query(query) => first_select(&query.body),
        _ => Err(Error::unsupported("ARRAY(…) needs a SELECT")),
    }
}
