//! `THEN RETURN`, which evaluates expressions over the rows that a statement changed.

use super::dml::Change;
use super::dml::subqueries::Subqueries;
use crate::parser::dml::Returning;
use crate::query::dialect::names::{implicit, of_column};
use crate::query::dialect::structs;
use crate::query::formula::Expressions;
use crate::query::functions::zones::Zone;
use crate::query::result::{ResultSet, RowStream, Tag};
use sqlparser::ast::{Expr, Ident, SelectItem, WildcardAdditionalOptions};
use std::iter::once;
use tables::catalog::Table;
use tables::formula::Compiled;
use tables::internal::Result;
use tables::{Field, Row, Type, Value};

/// A compiled `THEN RETURN` clause.
pub(crate) struct Returned {
    expressions: Expressions,
    /// The items that contain subqueries. `expressions` holds placeholder constants for them.
    subqueries: Option<Subqueries>,
    names: Vec<String>,
    /// The positions of the unnamed expressions.
    unnamed: Vec<usize>,
    /// The protocol buffer type of each expression.
    protos: Vec<Option<String>>,
    /// The name and value of the extra column that `WITH ACTION` adds. The value is, for example,
    /// `INSERT`.
    action: Option<(String, &'static str)>,
    /// For each row in an `INSERT`, whether to report its action as `UPDATE` instead.
    updates: Vec<bool>,
}

impl Returned {
    /// Compiles the clause, if the statement has one.
    ///
    /// # Errors
    /// An expression is invalid.
    pub(crate) async fn new(
        change: &Change<'_>,
        table: &Table,
        alias: Option<&str>,
        clause: Option<&Returning>,
        action: &'static str,
    ) -> Result<Option<Returned>> {
        let Some(clause) = clause else { return Ok(None) };
        let mut items = Vec::new();
        for item in &clause.items {
            match item {
                SelectItem::Wildcard(options) | SelectItem::QualifiedWildcard(_, options) => {
                    items.extend(expand(options, table)?);
                }
                other => items.push(other.clone()),
            }
        }
        let names = items.iter().map(name_of).collect();
        let is_unnamed = |index: &usize| matches!(&items[*index], SelectItem::UnnamedExpr(expr) if implicit(expr).is_none());
        let unnamed = (0..items.len()).filter(is_unnamed).collect();
        let protos = items.iter().map(|item| proto_of(item, table)).collect();
        let subqueries = Box::pin(Subqueries::take(change, table, alias, &mut items)).await?;
        // For `INSERT` and `UPDATE`, the rows are only known after they have been written, so a
        // subquery on the same table would see those writes.
        if let (Some(subqueries), "INSERT" | "UPDATE") = (&subqueries, action) {
            subqueries.refuse_reads_of(table, change.catalog)?;
        }
        let engine = change.engine.clone();
        let zone = Zone::of(change.catalog)?;
        let expressions =
            Expressions::new(engine, table.columns(), items, change.params, zone.as_ref())?;
        if expressions.results().iter().any(|result| result.data_type == Type::Struct) {
            return Err(structs::no_column());
        }
        let action = clause.action.clone().map(|name| (name, action));
        Ok(Some(Returned {
            expressions,
            subqueries,
            names,
            unnamed,
            protos,
            action,
            updates: Vec::new(),
        }))
    }

    /// Records which rows an `INSERT` updated.
    pub(crate) fn with_updates(self, updates: Vec<bool>) -> Returned {
        Returned { updates, ..self }
    }

    /// The result columns.
    pub(crate) fn columns(&self) -> Vec<Field> {
        let own = self.names.iter().zip(self.expressions.results()).zip(&self.protos);
        let own = own.enumerate().map(|(index, ((name, of), proto))| {
            let of = self.subqueries.as_ref().and_then(|all| all.field(index)).unwrap_or(of);
            // A JSON member can have the same name as a protocol buffer column, but must not
            // inherit that column's type.
            let proto = proto.clone().filter(|_| of.data_type != Type::Json);
            Field { name: name.clone(), proto, ..of.clone() }
        });
        let action = self.action.iter();
        own.chain(action.map(|(name, _)| Field::new(name, Type::String(None)))).collect()
    }

    /// Builds the statement's result from `rows`, the rows that it changed.
    ///
    /// # Errors
    /// Fails if an expression cannot be evaluated.
    pub(crate) async fn result(
        self,
        change: &Change<'_>,
        tag: Tag,
        rows: Vec<Row>,
    ) -> Result<ResultSet> {
        let affected = rows.len() as u64;
        let mut values = self.expressions.try_evaluate(&rows)?;
        if let Some(subqueries) = &self.subqueries {
            for (changed, returned) in rows.iter().zip(&mut values) {
                Box::pin(subqueries.fill(change, changed, returned)).await?;
            }
        }
        if let Some((_, action)) = &self.action {
            for (index, row) in values.iter_mut().enumerate() {
                let is_update = self.updates.get(index) == Some(&true);
                row.push(Value::from(if is_update { "UPDATE" } else { *action }));
            }
        }
        let mut result = ResultSet::of_query(tag, self.columns(), RowStream::Ready(values));
        result.affected = Some(affected);
        Ok(result.with_unnamed(self.unnamed))
    }
}

/// Expands `*` into columns, applying its `EXCEPT` and `REPLACE` modifiers.
fn expand(options: &WildcardAdditionalOptions, table: &Table) -> Result<Vec<SelectItem>> {
    let columns = table.columns();
    let column = |name: &str| Expr::Identifier(Ident::with_quote('`', name.to_lowercase()));
    let mut values: Vec<Option<Expr>> =
        columns.iter().map(|c| (!c.hidden && !c.filling).then(|| column(&c.name))).collect();
    for replaced in options.opt_replace.iter().flat_map(|replace| &replace.items) {
        values[table.try_column(&replaced.column_name.value)?] = Some(replaced.expr.clone());
    }
    if let Some(except) = &options.opt_except {
        for name in once(&except.first_element).chain(&except.additional_elements) {
            values[table.try_column(&name.value)?] = None;
        }
    }
    let items = values.into_iter().zip(columns).filter_map(|(value, column)| {
        let alias = Ident::with_quote('`', column.name.clone());
        value.map(|expr| SelectItem::ExprWithAlias { expr, alias })
    });
    Ok(items.collect())
}

/// Returns an item's protocol buffer type if the item is a plain column reference.
fn proto_of(item: &SelectItem, table: &Table) -> Option<String> {
    let (SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. }) = item else {
        return None;
    };
    let name = match expr {
        Expr::Identifier(name) => name,
        Expr::CompoundIdentifier(names) => names.last()?,
        _ => return None,
    };
    table.definition().column_named(&name.value)?.proto.clone()
}

fn name_of(item: &SelectItem) -> String {
    match item {
        SelectItem::ExprWithAlias { alias, .. } => alias.value.clone(),
        SelectItem::UnnamedExpr(expr) => of_column(expr),
        _ => String::new(),
    }
}
