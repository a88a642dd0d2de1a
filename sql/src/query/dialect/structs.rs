//! STRUCT syntax: constructors, types, `SELECT AS STRUCT` and `value.*`.

use super::aggregates::aggregates;
use super::arrays::{self, quoted};
use super::columns::excepted;
use super::substitution::{Meanings, replace_outside_aggregates};
use super::syntax::{binary, call, is_literal, number, plain, text};
use super::templates;
use super::types::named;
use crate::query::functions::structs::{MEMBER, STRUCT};
use crate::query::rules::operands::ARRAY;
use crate::query::rules::structs::{KEY, PACKED, UNNAMED, VALUE};
use sqlparser::ast::{
    ArrayElemTypeDef, BinaryOperator, DataType, Distinct, Expr, FunctionArg, FunctionArgExpr,
    FunctionArguments, Ident, ObjectNamePart, OrderBy, OrderByExpr, OrderByKind, Query, Select,
    SelectItem, SelectItemQualifiedWildcardKind, SetExpr, StructField, TableAlias, TableFactor,
    TableWithJoins, Value as Literal, ValueTableMode,
};
use std::collections::BTreeSet;
use std::iter::once;
use tables::internal::Result;
use tables::{Element, Error, Field, Type, Value as Given};

/// Builds the function call for a STRUCT with these fields.
pub(super) fn build(fields: Vec<(String, Expr)>) -> Expr {
    call(STRUCT, fields.into_iter().flat_map(|(name, value)| [text(&name), value]).collect())
}

/// Returns the field names and values from a call that [`build`] created.
pub(super) fn fields(of: &Expr) -> Option<Vec<(String, Expr)>> {
    let of = match of {
        Expr::Nested(inner) => return fields(inner),
        Expr::Function(of) if of.name.to_string() == STRUCT => of,
        _ => return None,
    };
    let FunctionArguments::List(list) = &of.args else { return None };
    let field = |pair: &[FunctionArg]| match pair {
        [
            FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(name))),
            FunctionArg::Unnamed(FunctionArgExpr::Expr(value)),
        ] => Some((name.clone().into_string()?, value.clone())),
        _ => None,
    };
    list.args.chunks(2).map(field).collect()
}

/// Rewrites `STRUCT(1 AS a, b)`, `STRUCT<a INT64>(1)` and `(1, b)`. A field is named after its
/// column only in the first form.
///
/// # Errors
/// `Unsupported` if there are no fields. `Type` if the number of types differs from the number of
/// values. Also any error from [`cast`].
pub(super) fn constructor(of: &Expr) -> Result<Expr> {
    let (values, types) = match of {
        Expr::Struct { values, fields } => (values, &fields[..]),
        Expr::Tuple(values) => (values, &[][..]),
        other => return Ok(other.clone()),
    };
    if values.is_empty() {
        return Err(Error::unsupported("a STRUCT without fields is not supported"));
    }
    if !types.is_empty() && types.len() != values.len() {
        let types = types.len();
        let values = values.len();
        let error = format!("a STRUCT with {types} types has {values} values");
        return Err(Error::type_error(error));
    }
    let is_tuple = matches!(of, Expr::Tuple(_));
    let field = |(index, value): (usize, &Expr)| match (value, types.get(index)) {
        (value, Some(of)) => Ok((name_of_type(of), cast(value, &of.field_type, false)?)),
        (Expr::Named { expr, name }, None) => Ok((name.value.clone(), (**expr).clone())),
        (value, None) if is_tuple => Ok((String::new(), value.clone())),
        (value, None) => Ok((name_of(value), value.clone())),
    };
    values.iter().enumerate().map(field).collect::<Result<_>>().map(build)
}

fn name_of_type(field: &StructField) -> String {
    field.field_name.as_ref().map(|name| name.value.clone()).unwrap_or_default()
}

/// Returns the column name if `value` is a column, and otherwise an empty string.
fn name_of(value: &Expr) -> String {
    match value {
        Expr::Identifier(name) => name.value.clone(),
        Expr::CompoundIdentifier(names) => {
            names.last().map(|name| name.value.clone()).unwrap_or_default()
        }
        _ => String::new(),
    }
}

/// Returns the condition `a IN (1, 3) AND b IN (2, 4)`, which `(a, b) IN ((1, 2), (3, 4))` implies.
/// Scans use this condition to find keys. Returns `None` if the list has only one value, the values
/// are not STRUCTs, or no field is a literal in every value.
pub(super) fn implied(of: &Expr, list: &[Expr]) -> Option<Expr> {
    let of = fields(of)?;
    let list = list.iter().map(fields).collect::<Option<Vec<_>>>()?;
    if list.len() < 2 || list.iter().any(|values| values.len() != of.len()) {
        return None;
    }
    let conditions = of.iter().enumerate().filter_map(|(index, (_, field))| {
        let values: BTreeSet<&Expr> = list.iter().map(|values| &values[index].1).collect();
        let list: Vec<Expr> = values.into_iter().cloned().collect();
        let expr = Box::new(field.clone());
        list.iter().all(is_literal).then_some(Expr::InList { expr, list, negated: false })
    });
    conditions.reduce(|all, condition| binary(all, BinaryOperator::And, condition))
}

/// Rewrites `CAST(of AS to)`. Only a STRUCT constructor, an array of such constructors, and NULL
/// can be cast to a type that contains a STRUCT.
///
/// # Errors
/// `Unsupported` or `Type` if there is no such type or conversion.
pub(super) fn cast(of: &Expr, to: &DataType, is_safe: bool) -> Result<Expr> {
    let is_null = |of: &Expr| matches!(of, Expr::Value(value) if value.value == Literal::Null);
    let element = match to {
        DataType::Array(ArrayElemTypeDef::AngleBracket(element)) => Some(&**element),
        _ => None,
    };
    match (to, element, fields(of)) {
        (DataType::Struct(types, _), _, Some(values)) => {
            if types.len() != values.len() {
                let count = values.len();
                let error = format!("a STRUCT with {count} fields cannot be cast to {to}");
                return Err(Error::type_error(error));
            }
            let field = |(of, (_, value)): (&StructField, (String, Expr))| {
                Ok((name_of_type(of), cast(&value, &of.field_type, is_safe)?))
            };
            types.iter().zip(values).map(field).collect::<Result<_>>().map(build)
        }
        (DataType::Struct(..), ..) | (_, Some(DataType::Struct(..)), _) if is_null(of) => {
            Ok(call(arrays::NULL, vec![sample(to)?]))
        }
        (_, Some(element @ DataType::Struct(..)), _) => match arrays::elements(of) {
            Some(elements) if elements.is_empty() => sample(to),
            Some(elements) => {
                let elements = elements.iter().map(|of| cast(of, element, is_safe));
                Ok(call(ARRAY, elements.collect::<Result<_>>()?))
            }
            None => Err(impossible(to)),
        },
        (DataType::Struct(..), ..) => Err(impossible(to)),
        _ => Ok(arrays::cast(of, &named(to)?, is_safe)),
    }
}

fn impossible(to: &DataType) -> Error {
    let error = Error::unsupported(format!("this value cannot be cast to {to}"));
    error.with_hint("build the STRUCT with values of the wanted types: STRUCT(CAST(… AS …) AS a)")
}

/// Builds a value that only carries a type: an empty array, a NULL, or a STRUCT of such values.
fn sample(of: &DataType) -> Result<Expr> {
    match of {
        DataType::Struct(types, _) => {
            let field = |of: &StructField| Ok((name_of_type(of), sample(&of.field_type)?));
            types.iter().map(field).collect::<Result<_>>().map(build)
        }
        DataType::Array(ArrayElemTypeDef::AngleBracket(element)) => {
            Ok(call(arrays::EMPTY, vec![sample(element)?]))
        }
        _ => Ok(arrays::cast(&plain(Literal::Null), &named(of)?, false)),
    }
}

/// Builds a typed expression for an `ARRAY<STRUCT>` field that is empty or NULL, because such a
/// value does not reveal the STRUCT's fields. Returns `None` for any other field or value.
pub(super) fn without_elements(field: &Field, value: &Given) -> Option<Expr> {
    if field.data_type != Type::Array(Element::Struct) || field.fields.is_empty() {
        return None;
    }
    match value {
        Given::Null => Some(call(arrays::NULL, vec![sample_of(field)])),
        Given::Array(elements) if elements.is_empty() => Some(sample_of(field)),
        _ => None,
    }
}

/// Like [`sample`], for a field's type.
fn sample_of(field: &Field) -> Expr {
    let row = || build(field.fields.iter().map(|of| (of.name.clone(), sample_of(of))).collect());
    match &field.data_type {
        Type::Struct => row(),
        Type::Array(Element::Struct) => call(arrays::EMPTY, vec![row()]),
        other => arrays::cast(&plain(Literal::Null), other, false),
    }
}

/// Whether the rows of a query are STRUCTs.
pub(super) fn is_row(body: &SetExpr) -> bool {
    use ValueTableMode::{AsStruct, DistinctAsStruct};
    match body {
        SetExpr::Select(select) => {
            matches!(select.value_table_mode, Some(AsStruct | DistinctAsStruct))
        }
        SetExpr::Query(query) => is_row(&query.body),
        SetExpr::SetOperation { left, .. } => is_row(left),
        _ => false,
    }
}

/// Sets the ordinary `DISTINCT` flag for `SELECT DISTINCT AS …`, because the parser records it
/// where DataFusion does not look.
pub(super) fn keep_distinct(select: &mut Select) {
    use ValueTableMode::{DistinctAsStruct, DistinctAsValue};
    if matches!(select.value_table_mode, Some(DistinctAsStruct | DistinctAsValue)) {
        select.distinct = Some(Distinct::Distinct);
    }
}

/// The error for a query that tries to return a STRUCT as a column.
pub(crate) fn no_column() -> Error {
    let error = Error::unsupported("a STRUCT cannot be returned as a column value");
    error.with_hint("return its fields as columns, or an array of STRUCTs: [value]")
}

/// Makes a subquery return STRUCTs, if it is a `SELECT AS STRUCT`. The caller then sorts its rows
/// by `keys`, which this function adapts to the changed subquery.
///
/// # Errors
/// `Unsupported` if the subquery is a set operation, if a key is a column position and the query
/// has a star, or if a `SELECT DISTINCT` does not select one of the keys.
pub(super) fn pack(query: &mut Query, keys: &mut [OrderByExpr]) -> Result<()> {
    if !is_row(&query.body) {
        return Ok(());
    }
    let SetExpr::Select(select) = &mut *query.body else {
        let error = Error::unsupported("a set operation with SELECT AS STRUCT is not supported");
        return Err(error.with_hint("use SELECT AS STRUCT * FROM (… UNION ALL …)"));
    };
    let own = match &mut query.order_by {
        Some(OrderBy { kind: OrderByKind::Expressions(own), .. }) => &mut own[..],
        _ => &mut [],
    };
    let mut all = own.iter_mut().chain(keys.iter_mut());
    all.try_for_each(|key| resolve(&mut key.expr, &select.projection))?;
    // The aliases in `GROUP BY` are already resolved in `QUALIFY`.
    let mut windows = aliases(&select.projection);
    windows.retain(|_, expr| aggregates(expr));
    replace_outside_aggregates(&mut select.qualify, &windows);
    select.value_table_mode = None;
    if select.distinct.is_some()
        && !keys.iter().all(|key| is_selected(&key.expr, &select.projection))
    {
        let error = Error::unsupported("ORDER BY is not supported here");
        return Err(error.with_hint("order by a column of the SELECT DISTINCT"));
    }
    if let Some(row) = row(select) {
        select.projection = vec![SelectItem::UnnamedExpr(row)];
        return Ok(());
    }
    for (index, item) in select.projection.iter_mut().enumerate() {
        // Quote the alias, so that DataFusion does not convert it to lower case.
        if let Some((name, expr)) = expression(item) {
            let name = if name.is_empty() { format!("{UNNAMED}{index}") } else { name };
            *item = SelectItem::ExprWithAlias { expr: expr.clone(), alias: quoted(&name) };
        }
    }
    for (index, key) in keys.iter_mut().enumerate() {
        let alias = quoted(&format!("{KEY}{index}"));
        let expr = std::mem::replace(&mut key.expr, Expr::Identifier(alias.clone()));
        select.projection.push(SelectItem::ExprWithAlias { expr, alias });
    }
    if query.limit_clause.is_some() && !keys.is_empty() {
        let kind = OrderByKind::Expressions(keys.to_vec());
        query.order_by = Some(OrderBy { kind, interpolate: None });
    }
    let alias = TableAlias { explicit: true, name: quoted(PACKED), columns: Vec::new(), at: None };
    let subquery = Box::new(query.clone());
    let source =
        TableFactor::Derived { lateral: false, subquery, alias: Some(alias), sample: None };
    *query = *templates::query(&format!("SELECT `{VALUE}` FROM `$table`"), vec![source])?;
    Ok(())
}

/// Whether a sort key is among the selected expressions.
fn is_selected(key: &Expr, items: &[SelectItem]) -> bool {
    let is_name = |of: &Expr| matches!(of, Expr::Identifier(_));
    let name = name_of(key);
    items.iter().any(|item| match expression(item) {
        Some((_, expr)) => {
            let is_column = !name.is_empty() && (is_name(key) || is_name(expr));
            expr == key || is_column && name_of(expr).eq_ignore_ascii_case(&name)
        }
        None => match item {
            SelectItem::Wildcard(but) => {
                !name.is_empty() && but.opt_except.is_none() && but.opt_replace.is_none()
            }
            _ => false,
        },
    })
}

/// If a sort key refers to a column by alias or position, replaces the key with the column's
/// expression.
fn resolve(key: &mut Expr, items: &[SelectItem]) -> Result<()> {
    let by = match &*key {
        Expr::Identifier(name) => items.iter().find(|item| match item {
            SelectItem::ExprWithAlias { alias, .. } => {
                alias.value.eq_ignore_ascii_case(&name.value)
            }
            _ => false,
        }),
        Expr::Value(by) => match &by.value {
            Literal::Number(digits, _) => {
                let index = digits.parse().ok().and_then(|index: usize| index.checked_sub(1));
                let is_star = |item: &SelectItem| expression(item).is_none();
                let found = index.and_then(|index| items.get(index));
                if items.iter().any(is_star) || found.is_none() {
                    let error = format!("ORDER BY {digits} is not supported here");
                    return Err(Error::unsupported(error).with_hint("order by the column itself"));
                }
                found
            }
            _ => None,
        },
        _ => None,
    };
    match by.and_then(expression) {
        Some((_, expr)) => *key = expr.clone(),
        None => replace_outside_aggregates(key, &aliases(items)),
    }
    Ok(())
}

/// Returns the expression behind each alias. The planner would not find an alias that [`pack`] has
/// quoted.
fn aliases(items: &[SelectItem]) -> Meanings {
    let meaning = |item: &SelectItem| match item {
        SelectItem::ExprWithAlias { expr, alias } => {
            Some((alias.value.to_lowercase(), Expr::Nested(Box::new(expr.clone()))))
        }
        _ => None,
    };
    items.iter().filter_map(meaning).collect()
}

/// Returns a column's name and expression, or `None` for a star.
fn expression(item: &SelectItem) -> Option<(String, &Expr)> {
    match item {
        SelectItem::UnnamedExpr(expr) => Some((name_of(expr), expr)),
        SelectItem::ExprWithAlias { expr, alias } => Some((alias.value.clone(), expr)),
        _ => None,
    }
}

/// Builds a STRUCT from a query's columns. Returns `None` if the columns are not known until
/// planning, or if other parts of the query need them.
fn row(select: &Select) -> Option<Expr> {
    let field = |item: &SelectItem| expression(item).map(|(name, expr)| (name, expr.clone()));
    let fields = select.projection.iter().map(field).collect::<Option<Vec<_>>>();
    fields.filter(|_| arrays::is_plain(select)).map(build)
}

/// Replaces `value.*` with the value's fields, if the value is a STRUCT that the query itself
/// constructs.
///
/// # Errors
/// `Unsupported` if the fields are not known.
pub(super) fn expand(select: &mut Select) -> Result<()> {
    use SelectItemQualifiedWildcardKind::{Expr as Value, ObjectName as Name};
    let mut items = Vec::with_capacity(select.projection.len());
    for item in std::mem::take(&mut select.projection) {
        let (value, constructor) = match &item {
            SelectItem::QualifiedWildcard(Value(value), _) => (value.clone(), Some(value)),
            SelectItem::QualifiedWildcard(Name(name), _) => match name.0.first() {
                Some(ObjectNamePart::Identifier(name)) => {
                    (Expr::Identifier(name.clone()), column_of(&select.from, name))
                }
                _ => (Expr::Tuple(Vec::new()), None),
            },
            _ => (Expr::Tuple(Vec::new()), None),
        };
        let (Some(constructor), SelectItem::QualifiedWildcard(_, options)) = (constructor, &item)
        else {
            items.push(item); // a table, or no star
            continue;
        };
        let Some(fields) = fields(&self::constructor(constructor)?) else {
            let error = Error::unsupported(format!("`{item}` is not supported"));
            return Err(error.with_hint("name the fields: value.a, value.b"));
        };
        for (index, (name, _)) in fields.into_iter().enumerate() {
            let is_it = |other: &Ident| other.value.eq_ignore_ascii_case(&name);
            if excepted(options).any(is_it) {
                continue;
            }
            let mut replaced = options.opt_replace.iter().flat_map(|list| &list.items);
            let expr = match replaced.find(|new| is_it(&new.column_name)) {
                Some(new) => new.expr.clone(),
                None => call(MEMBER, vec![value.clone(), number(&index.to_string())]),
            };
            items.push(if name.is_empty() {
                SelectItem::UnnamedExpr(expr)
            } else {
                SelectItem::ExprWithAlias { expr, alias: Ident::new(name) }
            });
        }
    }
    select.projection = items;
    Ok(())
}

/// Returns the expression that defines the column `name` in a FROM-clause subquery. Returns `None`
/// if there is no such column, or `name` is the name of a table or subquery.
fn column_of<'s>(from: &'s [TableWithJoins], name: &Ident) -> Option<&'s Expr> {
    let is_it = |other: &Ident| other.value.eq_ignore_ascii_case(&name.value);
    let sources = from
        .iter()
        .flat_map(|from| once(&from.relation).chain(from.joins.iter().map(|join| &join.relation)));
    let mut found = None;
    for source in sources {
        let (alias, subquery) = match source {
            TableFactor::Derived { alias, subquery, .. } => (alias, Some(subquery)),
            TableFactor::Table { alias, .. } | TableFactor::UNNEST { alias, .. } => (alias, None),
            _ => return None,
        };
        let own = match (alias, source) {
            (Some(alias), _) => Some(&alias.name),
            (None, TableFactor::Table { name, .. }) => {
                name.0.last().and_then(ObjectNamePart::as_ident)
            }
            _ => None,
        };
        if own.is_some_and(is_it) {
            return None;
        }
        let Some(SetExpr::Select(select)) = subquery.map(|subquery| &*subquery.body) else {
            continue;
        };
        found = found.or_else(|| {
            select.projection.iter().find_map(|item| match item {
                SelectItem::ExprWithAlias { expr, alias } if is_it(alias) => Some(expr),
                _ => None,
            })
        });
    }
    found
}
