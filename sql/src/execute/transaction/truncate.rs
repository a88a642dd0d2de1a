//! `TRUNCATE` in PostgreSQL's dialect, by the deletion of all rows.

use super::{Transaction, Undo};
use crate::parser::Name;
use crate::query::NO_PARAMS;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use language::postgres::texts::with_schema;
use proto::locking::TableMode;
use std::sync::Arc;
use tables::catalog::{Access, Catalog, Table};
use tables::postgres::quote_path;
use tables::write::Deferred;
use tables::{Error, Result};

/// The tables to empty, each after those that refer to it.
pub(crate) fn tables<'c>(
    catalog: &'c Catalog,
    names: &[Name],
    cascades: bool,
    parsed: &Parsed,
) -> Result<Vec<&'c Arc<Table>>> {
    let named = names.iter().map(|name| catalog.table(&parsed.table_name(catalog, name)?));
    let named = named.collect::<Result<Vec<_>>>()?;
    let mut tables = Vec::new();
    for table in &named {
        add_after_dependents(catalog, table, &mut Vec::new(), &mut tables);
    }
    if let Some(other) =
        tables.iter().find(|table| !cascades && named.iter().all(|named| named.id() != table.id()))
    {
        let error =
            Error::unsupported("cannot truncate a table referenced in a foreign key constraint");
        return Err(error.with_hint(format!(
            "Truncate table \"{}\" at the same time, or use TRUNCATE ... CASCADE.",
            other.name()
        )));
    }
    Ok(tables)
}

fn add_after_dependents<'c>(
    catalog: &'c Catalog,
    table: &'c Arc<Table>,
    open: &mut Vec<u32>,
    order: &mut Vec<&'c Arc<Table>>,
) {
    if open.contains(&table.id()) || order.iter().any(|added| added.id() == table.id()) {
        return;
    }
    open.push(table.id());
    for other in catalog.children(table.id()).chain(catalog.referring(table.id())) {
        add_after_dependents(catalog, other, open, order);
    }
    order.push(table);
}

impl Transaction {
    /// Checks that the session may empty the tables.
    pub(crate) async fn check_emptying(&self, tables: &[&Arc<Table>]) -> Result<()> {
        let catalog = self.enter().await?.catalog();
        tables.iter().try_for_each(|table| catalog.check(table, Access::Delete))
    }

    /// Locks the tables that a statement empties, and returns them. During a wait, they may change.
    pub(crate) async fn lock_to_empty(
        &self,
        names: &[Name],
        cascades: bool,
        parsed: &Parsed,
    ) -> Result<Vec<Arc<Table>>> {
        let mut locked: Vec<Arc<Table>> = Vec::new();
        loop {
            let catalog = self.enter().await?.catalog().clone();
            let named = tables(&catalog, names, cascades, parsed)?;
            if named.iter().map(|table| table.id()).eq(locked.iter().map(|table| table.id())) {
                return Ok(named.into_iter().cloned().collect());
            }
            self.lock_whole(&named).await?;
            locked = named.into_iter().cloned().collect();
        }
    }

    /// Below SERIALIZABLE, a deletion would miss the rows that others are inserting.
    async fn lock_whole(&self, tables: &[&Arc<Table>]) -> Result<()> {
        self.check_emptying(tables).await?;
        for table in tables.iter().rev().filter(|_| self.txn.has_arbiter()) {
            let mode = TableMode::AccessExclusive;
            self.lock_table(table.name(), mode, true).await?;
            if self.txn.isolation().keeps_first_catalog() {
                self.txn.freeze_table(&table.range(), table.path().id(), mode).await?;
            }
        }
        Ok(())
    }

    /// Deletes all rows of tables that it [has locked](Self::lock_to_empty). They may refer to each other.
    pub(crate) async fn empty(&self, tables: &[Arc<Table>]) -> Result<ResultSet> {
        let undo = Undo::new(&self.txn);
        let deferring =
            Transaction { deferred: Some(Deferred::of_all_keys().into()), ..self.clone() };
        for table in tables {
            let deletion = Parsed::in_postgres(&format!(
                "DELETE FROM {}",
                quote_path(&with_schema(table.name()))
            ))?;
            Box::pin(deferring.run_any(&deletion, &NO_PARAMS)).await?;
        }
        deferring.check_deferred(true).await?;
        undo.keep();
        Ok(ResultSet::done(Command::Delete))
    }
}
