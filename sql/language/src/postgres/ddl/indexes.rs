//! Indexes on expressions and partial indexes, which hidden generated columns serve (G34).

use super::{Planner, altered, check_exact, differs_in_case};
use crate::bind::indexes::depends_on_session;
use crate::postgres::bind::over_columns;
use crate::postgres::find;
use crate::postgres::parse::TypeName;
use scalar::{Type, Volatility};
use tables::catalog::Column;
use tables::catalog::Table;
use tables::catalog::clauses::in_schema_of;
use tables::change::{Change, ColumnDefinition, CreateIndex, Expression, TableChange};
use tables::postgres::SqlState;
use tables::{Error, Result};

/// The type of an expression that an index may have.
fn type_of(columns: &[Column], text: &str) -> Result<TypeName> {
    let bound = over_columns(columns, text)?;
    if bound.volatility() != Volatility::Immutable {
        return Err(SqlState::InvalidObjectDefinition
            .error("functions in an index must be marked IMMUTABLE"));
    }
    crate::bind::refuse_if(
        bound.any(&|part| matches!(part.kind, engine::tree::ExprKind::Subquery(_))),
        "a subquery in an index",
    )?;
    let declared = match &bound.data_type {
        Type::Postgres(declared) => Some(*declared),
        other => other.base().map(Into::into),
    };
    let declared = declared
        .ok_or_else(|| Error::unsupported("an index on an array or a row is not supported"))?;
    Ok(TypeName { declared, is_array: false, own: None })
}

/// Whether all writers compute a predicate alike, and before their commit (K9).
fn can_omit_rows(table: &Table, predicate: &str) -> bool {
    let unstamped =
        Vec::from_iter(table.columns().iter().filter(|of| !of.commit_timestamp).cloned());
    let text = crate::postgres::parse::expression(predicate);
    over_columns(&unstamped, predicate)
        .is_ok_and(|bound| text.is_ok_and(|text| !depends_on_session(&bound, &text)))
}

/// Refuses a type for a column that would give the expression of an index another one.
pub(super) fn check_types_kept(table: &Table, id: u32, new: &ColumnDefinition) -> Result<()> {
    let mut columns = table.columns().to_vec();
    columns
        .iter_mut()
        .filter(|column| column.id == id)
        .for_each(|column| (column.data_type, column.declared) = (new.data_type, new.declared));
    for hidden in columns.iter().filter(|column| column.serves_index) {
        if let Some(formula) = &hidden.generated
            && Some(type_of(&columns, &formula.text)?.declared) != hidden.declared
        {
            return Err(Error::unsupported(
                "a new type for the expression of an index is not supported",
            )
            .with_hint("drop the index first"));
        }
    }
    Ok(())
}

/// The changes that drop the hidden columns of an index. A transaction cannot wait for its job.
pub(super) fn dropped_columns(catalog: &tables::catalog::Catalog, index: &str) -> Vec<Change> {
    let Some(table) = catalog.table_of_index(index) else { return Vec::new() };
    let index = table.index(index).map(|index| index.definition()).into_iter();
    let ids = index.flat_map(|of| of.key.iter().map(|part| &part.column).chain(&of.storing));
    let hidden = ids.filter_map(|id| table.definition().column(*id)).filter(|of| of.serves_index);
    let dropped = hidden.map(|column| TableChange::DropColumn { name: column.name.clone() });
    dropped.map(|change| altered(table.name(), TableChange::IfExists(change.into()))).collect()
}

impl Planner<'_> {
    pub(super) fn create_index(&mut self, mut index: CreateIndex) -> Result<()> {
        index.table = self.existing(&index.table)?;
        let (table, name) =
            (self.catalog.table(&index.table)?, in_schema_of(&index.table, &index.name));
        match find(self.catalog, &crate::postgres::texts::with_schema(&name), &[]) {
            None if self.catalog.table_of_index(&name).is_some() => return Err(differs_in_case()),
            Some(_) if index.if_not_exists => {
                self.plan
                    .notices
                    .push(format!("relation \"{}\" already exists, skipping", index.name));
                return Ok(());
            }
            _ => {}
        }
        self.settle_index(table, &mut index)?;
        let shape = index.clauses.shape.clone().unwrap_or_default();
        let guarded = |value: &str| {
            shape.predicate.as_ref().map_or(value.to_owned(), |predicate| {
                format!("CASE WHEN {predicate} THEN {value} END")
            })
        };
        for (part, (name, _)) in shape.parts.iter().zip(&mut index.columns) {
            if let Some(expression) = &part.expression {
                *name = self.add_hidden(table, name, guarded(expression))?;
            }
        }
        type_of(table.columns(), &guarded("true"))?;
        let is_needed = |predicate: &String| index.unique || can_omit_rows(table, predicate);
        if shape.predicate.as_ref().is_some_and(is_needed) && index.not_null.is_empty() {
            index.not_null.push(self.add_hidden(table, "", guarded("true"))?);
            index.storing.extend(index.not_null.clone());
        }
        check_exact(table, index.columns.iter().map(|(name, _)| name).chain(&index.storing))?;
        index.interleave_in = index.interleave_in.map(|name| self.existing(&name)).transpose()?;
        self.push(Change::CreateIndex(index));
        Ok(())
    }

    /// Adds a hidden generated column, and returns its name.
    fn add_hidden(&mut self, table: &Table, label: &str, text: String) -> Result<String> {
        let name = format!(
            "{label}${}",
            table.definition().next_column as usize + self.plan.changes.len()
        );
        let plain = type_of(table.columns(), &text)?.column(&name)?;
        let column = ColumnDefinition {
            generated: Some(Expression::new(text)),
            is_stored: true,
            hidden: true,
            serves_index: true,
            ..plain
        };
        self.push(altered(table.name(), TableChange::AddColumn { column, if_not_exists: false }));
        Ok(name)
    }
}
