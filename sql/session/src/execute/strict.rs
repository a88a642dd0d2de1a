//! Where strict mode (B11) applies to schema changes and commits. [`language::strict`] has the rules.
//! The verdict on a query or a change of rows is part of its plan.

use super::database::Database;
use super::databases::Databases;
use super::ddl::Ddl;
use super::transaction::Transaction;
use crate::parser::{Ast, DatabaseCommand, Dml, Update};
use crate::query::parsed::Parsed;
use crate::query::stack;
use crate::system;
use language::strict;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tables::Result;
use tables::catalog::Switch;
use tables::catalog::{Catalog, Index, Table};
use tables::formula::Formulas;
use tables::internal::Plan;

/// Examines a schema change that follows the statements of `plan`.
pub(super) fn check_change(parsed: &Parsed, plan: &Plan, formulas: &dyn Formulas) -> Result<()> {
    let Some(change) = parsed.statement().schema_change() else { return Ok(()) };
    stack::parsing(|| strict::check_change(parsed.text(), &change, plan, formulas, system::columns))
}

impl Databases {
    /// Puts all databases into strict mode, for this process only.
    #[doc(hidden)]
    pub fn make_strict(&self) -> Result<()> {
        self.engine.get()?.make_strict();
        Ok(())
    }

    /// Whether a new database with these statements is in strict mode.
    #[doc(hidden)]
    pub fn is_strict_with(&self, statements: &[Ddl]) -> bool {
        let sets_option = |ddl: &Ddl| {
            let ast = ddl.parsed().statement();
            matches!(
                ast,
                Ast::Database(DatabaseCommand::SetSwitch {
                    switch: Switch::Strict,
                    is_on: true,
                    ..
                })
            )
        };
        statements.iter().any(sets_option)
            || self.engine.get().is_ok_and(|engine| engine.is_strict(&Catalog::default()))
    }

    /// Examines the statements of a new database, up to the first that is invalid in both modes.
    #[doc(hidden)]
    pub fn check_strictly(&self, statements: &[Ddl]) -> Result<()> {
        let mut plan = Plan::new(Arc::default());
        for parsed in statements.iter().map(Ddl::parsed) {
            let Some(change) = parsed.statement().schema_change() else { continue };
            check_change(parsed, &plan, &*self.engine)?;
            if plan.add(&change, &*self.engine).is_err() {
                break;
            }
        }
        Ok(())
    }
}

impl Database {
    /// Whether the database is in strict mode.
    #[doc(hidden)]
    pub fn is_strict(&self) -> bool {
        self.engine.is_strict(&self.schema.last())
    }
}

impl Transaction {
    /// Whether the transaction is in strict mode.
    #[doc(hidden)]
    pub fn is_strict(&self) -> bool {
        self.engine.is_strict(self.catalog())
    }

    /// Checks that a commit in strict mode can have `more` mutations than the transaction has.
    #[doc(hidden)]
    pub fn check_mutations(&self, more: usize) -> Result<()> {
        strict::check_mutations(self.mutations.load(Ordering::Relaxed).saturating_add(more))
    }

    /// Counts the values and index entries that a statement has written for `rows` rows.
    pub(super) fn count_change(&self, parsed: &Parsed, catalog: &Catalog, rows: u64) -> Result<()> {
        let Ast::Dml(change, _) = parsed.statement() else { return Ok(()) };
        let each = match change {
            Dml::Insert(insert) => {
                let table = catalog.table(&insert.table.text)?;
                insert.columns.as_ref().map_or(0, Vec::len) + table.indexes().len()
            }
            Dml::Update(update) => {
                let table = catalog.table(&update.table.text)?;
                table.key().len() + update.set.len() + changed_indexes(table, update)
            }
            Dml::Delete(delete) => 1 + catalog.table(&delete.table.text)?.indexes().len(),
        };
        let more = each.saturating_mul(usize::try_from(rows).unwrap_or(usize::MAX));
        self.check_mutations(more)?;
        self.mutations.fetch_add(more, Ordering::Relaxed);
        Ok(())
    }
}

/// The number of indexes that have a column which an `UPDATE` sets.
fn changed_indexes(table: &Table, update: &Update) -> usize {
    let positions = update.set.iter().filter_map(|(name, _)| table.column(&name.text).ok());
    let ids: Vec<u32> = positions.map(|position| table.columns()[position].id).collect();
    let has_one = |index: &&Index| {
        index.key.iter().map(|part| &part.column).chain(&index.storing).any(|id| ids.contains(id))
    };
    table.definition().indexes.iter().filter(has_one).count()
}
