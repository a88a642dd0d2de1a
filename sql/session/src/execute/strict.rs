//! Where strict mode (B11) applies to schema changes and transactions. [`language::googlesql::strict`] has
//! the rules. The verdict on a query or a change of rows is part of its plan.

use super::database::Database;
use super::databases::Databases;
use super::ddl::Ddl;
use super::dml::columns::insert_columns;
use super::dml::search::Statement;
use super::transaction::Transaction;
use crate::parser::{Ast, DatabaseCommand, Dml, InsertSource, Update, pending};
use crate::query::parsed::Parsed;
use crate::query::stack;
use crate::system;
use language::googlesql::strict;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Switch;
use tables::catalog::{Catalog, Index, Table};
use tables::formula::Formulas;
use tables::internal::Plan;

/// What a transaction remembers of its statements, for strict mode and the statistics of a commit.
#[derive(Clone, Default)]
pub(super) struct Ledger {
    mutations: usize,
    /// The ids of the tables and columns to which a statement has written the commit timestamp.
    stamped: BTreeSet<(u32, u32)>,
}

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
            parsed.postgres_ddl().map(strict::check_postgres).transpose()?;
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

    /// Whether a transaction may have DDL. Cloud Spanner refuses that.
    pub(crate) fn has_atomic_ddl(&self) -> bool {
        !self.is_strict() && !self.engine.has_strict_schema(&self.schema.last())
    }

    /// In strict mode, examines a schema change in PostgreSQL's dialect.
    pub(super) fn check_postgres(&self, ddl: &language::postgres::parse::Ddl) -> Result<()> {
        let is_strict = self.engine.has_strict_schema(&self.schema.last());
        if is_strict { strict::check_postgres(ddl) } else { Ok(()) }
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
        strict::check_mutations(self.mutations().saturating_add(more))
    }

    /// The number of values and index entries that the transaction's statements have written.
    #[doc(hidden)]
    pub fn mutations(&self) -> usize {
        self.ledger.lock().mutations
    }

    /// Refuses what Cloud Spanner cannot read in a read-write transaction.
    pub(super) fn check_reads(&self, statement: Statement<'_>) -> Result<()> {
        if !matches!(statement.parsed.statement(), Ast::Query(_) | Ast::Dml(..)) {
            return Ok(());
        }
        for program in statement.programs()? {
            if let Some([schema, _]) = program.system.first() {
                let feature = format!("{} in a read-write transaction", schema.to_uppercase());
                return Err(strict::refusal(feature, "use a read-only transaction"));
            }
            if program.searches_unhinted {
                let hint = "begin the statement with @{ALLOW_SEARCH_INDEXES_IN_TRANSACTION=TRUE}";
                return Err(strict::refusal("a search in a read-write transaction", hint));
            }
            let stamped = &self.ledger.lock().stamped;
            for (table, position) in program.privileges.columns() {
                let column = &table.columns()[position];
                if stamped.contains(&(table.id(), column.id)) {
                    let feature =
                        format!("a read of `{}` after PENDING_COMMIT_TIMESTAMP()", column.name);
                    return Err(strict::refusal(feature, "write the commit timestamp last"));
                }
            }
        }
        Ok(())
    }

    /// Counts the values and index entries that a statement has written for `rows` rows.
    pub(super) fn count_change(&self, parsed: &Parsed, catalog: &Catalog, rows: u64) -> Result<()> {
        let Ast::Dml(change, _) = parsed.statement() else { return Ok(()) };
        let Some((_, name)) = parsed.changed_table().filter(|_| rows > 0) else { return Ok(()) };
        let table = catalog.table(&parsed.table_name(catalog, name)?)?;
        let each = match change {
            Dml::Insert(insert) => {
                insert.columns.as_ref().map_or(0, Vec::len) + table.indexes().len()
            }
            Dml::Update(update) => {
                table.key().len() + update.set.len() + changed_indexes(table, update)
            }
            Dml::Delete(_) => 1 + table.indexes().len(),
        };
        let more = each.saturating_mul(usize::try_from(rows).unwrap_or(usize::MAX));
        if self.is_strict() {
            self.check_mutations(more)?;
            let ids = |position: usize| (table.id(), table.columns()[position].id);
            let stamped = stamped_columns(table, change)?;
            self.ledger.lock().stamped.extend(stamped.into_iter().map(ids));
        }
        self.ledger.lock().mutations += more;
        Ok(())
    }
}

/// The positions of the columns to which a statement assigns `PENDING_COMMIT_TIMESTAMP()`.
fn stamped_columns(table: &Table, change: &Dml) -> Result<Vec<usize>> {
    match change {
        Dml::Insert(insert) if let InsertSource::Values(rows) = &insert.source => {
            let columns = insert_columns(insert.columns.as_deref(), table)?;
            let values = rows.iter().flat_map(|row| row.iter().zip(&columns));
            Ok(values.filter(|(value, _)| pending::is_call(value)).map(|(_, at)| *at).collect())
        }
        Dml::Update(update) => {
            let stamps = update.set.iter().filter(|(_, value)| pending::is_call(value));
            stamps.map(|(name, _)| table.column(&name.text)).collect()
        }
        _ => Ok(Vec::new()),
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
