//! `THEN RETURN` items with subqueries that the binder has refused.
//!
//! These items run on DataFusion, as one query per changed row, with the row's values as parameters:
//!
//! ```text
//!   SELECT item, … FROM (SELECT CAST(@__returned_0 AS INT64) AS id, …) AS t
//! ```

use super::generated::{aliased, select_of, template};
use super::{Change, short_name};
use crate::query::Params;
use crate::query::dialect::syntax::number;
use crate::query::engine::Planned;
use crate::query::functions::pending;
use crate::query::result::{ResultSet, Tag};
use proto::request::LockMode;
use sqlparser::ast::{Expr, Query, SelectItem, Visit, Visitor, visit_expressions};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use tables::catalog::{Access, Catalog, Table};
use tables::internal::Result;
use tables::{Error, Field, Value, kind_name};

/// The items in a `THEN RETURN` clause that contain subqueries.
pub(crate) struct Subqueries {
    query: Box<Query>,
    /// The position of each item in the clause.
    places: Vec<usize>,
    /// The positions of the table columns that the items may refer to.
    used: Vec<usize>,
    /// The item types.
    fields: Vec<Field>,
}

impl Subqueries {
    /// Extracts the items that contain subqueries from `items`, replacing each with a constant.
    /// Returns `None` if no item has a subquery.
    ///
    /// # Errors
    /// An item is invalid.
    pub(crate) async fn take(
        change: &Change<'_>,
        table: &Table,
        alias: Option<&str>,
        items: &mut [SelectItem],
    ) -> Result<Option<Subqueries>> {
        let mut places = Vec::new();
        let mut taken = Vec::new();
        for (index, item) in items.iter_mut().enumerate() {
            if let SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. } = item
                && Visit::visit(&*expr, &mut FirstQuery).is_break()
            {
                places.push(index);
                taken.push(std::mem::replace(expr, number("0")));
            }
        }
        if taken.is_empty() {
            return Ok(None);
        }
        let used = columns_named_by(&taken, table);
        let mut query = Box::new(of_row(table, alias, &used)?);
        select_of(&mut query)?.projection = taken.iter().enumerate().map(aliased).collect();
        crate::parser::pending::refuse_in(&*query)?;
        let mut found = Subqueries { query, places, used, fields: Vec::new() };
        let nulls = vec![Value::Null; table.columns().len()];
        let fields = found.plan(change, &nulls).await?.columns;
        found.fields = fields;
        Ok(Some(found))
    }

    /// Checks that the session may read the columns of the changed row that the items may name.
    pub(crate) fn check_reads(&self, table: &Table, catalog: &Catalog) -> Result<()> {
        if self.used.is_empty() {
            Ok(())
        } else {
            catalog.try_check(table, Access::Select(&self.used))
        }
    }

    /// The type of the item at position `index` in the clause, or `None` if that item has no
    /// subquery.
    pub(crate) fn field(&self, index: usize) -> Option<&Field> {
        self.fields.get(self.places.iter().position(|own| *own == index)?)
    }

    /// Evaluates the items for a changed row, and stores their values in `returned`.
    ///
    /// # Errors
    /// Fails if an item cannot be evaluated.
    pub(crate) async fn fill(
        &self,
        change: &Change<'_>,
        changed: &[Value],
        returned: &mut [Value],
    ) -> Result<()> {
        let planned = self.plan(change, changed).await?;
        let result = ResultSet::of_query(Tag::Select, planned.columns.clone(), planned.stream()?);
        let values = result.try_collect().await?.pop();
        let values = values.ok_or_else(|| Error::internal("THEN RETURN has lost a row"))?;
        for (index, value) in self.places.iter().zip(values) {
            returned[*index] = value;
        }
        Ok(())
    }

    async fn plan(&self, change: &Change<'_>, row: &[Value]) -> Result<Planned> {
        let mut params: Params = change.params.clone();
        for index in &self.used {
            pending::refuse_to_read(&row[*index])?;
            params.insert(parameter(*index), row[*index].clone());
        }
        let reader = change.reader(LockMode::Shared);
        change.engine.plan(change.catalog, &reader, &self.query, &params).await
    }
}

/// The parameter name for the column at position `index`.
fn parameter(index: usize) -> String {
    format!("__returned_{index}")
}

/// Builds a `SELECT 1` query over a single row that has the table columns listed in `used`.
fn of_row(table: &Table, alias: Option<&str>, used: &[usize]) -> Result<Query> {
    let mut values = vec!["0 AS `$row`".to_owned()];
    for index in used {
        let column = &table.columns()[*index];
        let value = parameter(*index);
        let kind = kind_name(&column.data_type);
        values.push(format!("CAST(@{value} AS {kind}) AS `{}`", column.name));
    }
    let source = alias.unwrap_or(short_name(table));
    template(&format!("SELECT 1 FROM (SELECT {}) AS `{source}`", values.join(", ")))
}

/// Returns the positions of the columns whose names occur in the expressions.
fn columns_named_by(expressions: &[Expr], table: &Table) -> Vec<usize> {
    let mut found = BTreeSet::new();
    for expr in expressions {
        let _: ControlFlow<()> = visit_expressions(expr, |part| {
            let names = match part {
                Expr::Identifier(name) => std::slice::from_ref(name),
                Expr::CompoundIdentifier(names) => &names[..],
                _ => return ControlFlow::Continue(()),
            };
            found.extend(names.iter().filter_map(|name| table.try_column(&name.value).ok()));
            ControlFlow::Continue(())
        });
    }
    found.into_iter().collect()
}

/// A visitor that stops at the first subquery.
struct FirstQuery;

impl Visitor for FirstQuery {
    type Break = ();

    fn pre_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        ControlFlow::Break(())
    }
}
