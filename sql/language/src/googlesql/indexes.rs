//! Indexes on expressions. A hidden generated column has the values of each expression (G34), so
//! `CREATE INDEX` can become several changes. The columns go with their index.

use super::parse;
use super::parse::expression::{declared, without_table};
use crate::bind::{self, Environment, Given, Parameters, no_system_tables};
use crate::syntax::with_nanos;
use scalar::Zone;
use sqlparser::ast::SelectItem;
use tables::catalog::{Catalog, Table};
use tables::change::Plan;
use tables::change::{Change, Clauses, ColumnDefinition, CreateIndex, TableChange};
use tables::formula::Formulas;
use tables::{Code, Error, Result};

/// The most characters of an index's name in the name of its column.
const NAME_CHARS_MAX: usize = 90;

/// Whether [`expanded`] adds changes to this one.
pub fn needs_catalog(change: &Change) -> bool {
    matches!(change, Change::CreateIndex(index) if index.clauses.shape.is_some())
}

/// Returns a change with those that it needs before it.
///
/// # Errors
/// The expression of an index is invalid.
pub fn expanded(change: Change, catalog: &Catalog) -> Result<Vec<Change>> {
    match change {
        Change::CreateIndex(index) if index.clauses.shape.is_some() => created(index, catalog),
        other => Ok(vec![other]),
    }
}

/// Adds the [`expanded`] changes to a plan, and returns them.
///
/// # Errors
/// The statement is invalid. The plan is then unchanged.
pub fn add_to(plan: &mut Plan, change: Change, formulas: &dyn Formulas) -> Result<Vec<Change>> {
    if !needs_catalog(&change) {
        return plan.add(&change, formulas).map(|()| vec![change]);
    }
    let (mut longer, changes) = (plan.clone(), expanded(change, &plan.catalog()?)?);
    changes.iter().try_for_each(|change| longer.add(change, formulas))?;
    *plan = longer;
    Ok(changes)
}

fn altered(table: &Table, change: TableChange) -> Change {
    let name = table.name().to_owned();
    with_nanos(Change::AlterTable { name, change, clauses: Clauses::default() })
}

fn created(mut index: CreateIndex, catalog: &Catalog) -> Result<Vec<Change>> {
    let parts = index.clauses.shape.take().unwrap_or_default().parts;
    let mut changes = Vec::new();
    // Without columns, the index reports that its name is taken, or does nothing.
    if catalog.table_of_index(&index.name).is_none() {
        let table = catalog.table(&index.table)?;
        let own = String::from_iter(index.name.replace('.', "_").chars().take(NAME_CHARS_MAX));
        for (position, (part, (name, _))) in parts.iter().zip(&mut index.columns).enumerate() {
            let Some(text) = &part.expression else { continue };
            let text = &without_table(text, table)?;
            *name = format!("_ExpressionIndex_{own}_{position}");
            while table.column(name).is_ok() {
                name.push('_');
            }
            let column =
                ColumnDefinition { name: name.clone(), ..column_for(catalog, table, text)? };
            changes.push(altered(table, TableChange::AddColumn { column, if_not_exists: false }));
        }
    }
    changes.push(Change::CreateIndex(index));
    Ok(changes)
}

/// The column for a stored expression, without a name.
pub(crate) fn column_for(catalog: &Catalog, table: &Table, text: &str) -> Result<ColumnDefinition> {
    // As for writers, any name may precede a column. A dump can have a former name of the table.
    let columns = Vec::from_iter(table.columns().iter().filter(|of| !of.is_internal()).cloned());
    let given = [Given { name: None, columns: &columns, table: None, needs_name: false }];
    let items = [SelectItem::UnnamedExpr(parse::stored(text)?)];
    let (catalog, zone) = (&catalog.clone().with_strict(false), Zone::of(catalog)?);
    let environment = Environment {
        catalog,
        zone: zone.as_ref(),
        parameters: &Parameters::default(),
        hints: &Default::default(),
        system: no_system_tables,
        steps: &[],
        files: None,
        quotes: None,
        postgres: None,
    };
    let (mut bound, _) =
        bind::formulas(environment, &given, &items, &[]).map_err(Error::without_position)?;
    let field = bound.columns.remove(0).field;
    let is_refused = field.data_type == tables::Type::Interval || field.data_type.has_tokens();
    if is_refused || !field.data_type.has_order() {
        let message = format!("an index cannot have `{text}`: its type is {}", field.data_type);
        return Err(Error::new(Code::InvalidDefinition, message));
    }
    Ok(ColumnDefinition {
        proto: field.proto,
        generated: Some(declared(parse::stored(text)?)),
        is_stored: true,
        hidden: true,
        serves_index: true,
        ..ColumnDefinition::new("", field.data_type, false)
    })
}
