//! Where strict mode (B11) applies to schema changes and transactions. [`language::googlesql::strict`] has
//! the rules. The verdict on a query or a change of rows is part of its plan.

use super::database::Database;
use super::databases::Databases;
use super::ddl::Ddl;
use super::dml::search::Statement;
use super::transaction::Transaction;
use crate::parser::{Ast, DatabaseCommand, Dml, InsertSource, pending};
use crate::query::parsed::Parsed;
use crate::query::stack;
use crate::system;
use language::googlesql::strict;
use language::postgres::ddl::add_to;
use std::collections::BTreeSet;
use tables::Result;
use tables::catalog::Switch;
use tables::catalog::{Catalog, Dialect, Table};
use tables::change::Plan;
use tables::formula::Formulas;
use tables::write::Cells;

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

/// Examines a schema change in PostgreSQL's dialect.
pub(super) fn check_postgres(parsed: &Parsed, catalog: &Catalog) -> Result<()> {
    let (Some(ddl), Some(facts)) = (parsed.postgres_ddl(), &parsed.facts) else {
        return Ok(());
    };
    stack::parsing(|| language::postgres::strict::check_ddl(ddl, facts, catalog))
}

#[doc(hidden)]
impl Databases {
    /// Puts all databases into strict mode, for this process only.
    pub fn make_strict(&self) -> Result<()> {
        self.engine.get()?.make_strict();
        Ok(())
    }

    /// Whether a new database with these statements is in strict mode.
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
    pub fn check_strictly(&self, statements: &[Ddl]) -> Result<()> {
        let is_postgres = statements.iter().any(|ddl| ddl.parsed().is_postgres());
        let dialect = if is_postgres { Dialect::Postgres } else { Dialect::GoogleSql };
        let mut plan = Plan::new(Catalog::empty(dialect).into());
        for parsed in statements.iter().map(Ddl::parsed) {
            if let Some(ddl) = parsed.postgres_ddl() {
                check_postgres(parsed, &plan.catalog()?)?;
                let path = parsed.search_path();
                match stack::parsing(|| add_to(&mut plan, ddl, path, &*self.engine)) {
                    Ok(_) => continue,
                    Err(_) => break,
                }
            }
            if parsed.statement().schema_change().is_none() {
                continue;
            }
            if !is_postgres {
                check_change(parsed, &plan, &*self.engine)?;
            }
            if parsed.add_to(&mut plan, &*self.engine).is_err() {
                break;
            }
        }
        Ok(())
    }
}

impl Database {
    /// Whether a transaction may have DDL. Cloud Spanner refuses that.
    pub(crate) fn has_atomic_ddl(&self) -> bool {
        !self.is_strict()
    }
}

#[doc(hidden)]
impl Database {
    /// Whether the database is in strict mode.
    pub fn is_strict(&self) -> bool {
        self.engine.is_strict(&self.schema.last())
    }

    /// Whether the database is in strict mode, and has GoogleSQL.
    pub fn is_strict_googlesql(&self) -> bool {
        self.is_strict() && self.dialect() == Dialect::GoogleSql
    }
}

impl Transaction {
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

    /// Counts the mutations of a statement that has changed `rows` rows.
    pub(super) fn count_change(
        &self,
        statement: Statement<'_>,
        rows: u64,
        of_indexes: usize,
    ) -> Result<()> {
        let Statement { parsed, catalog, .. } = statement;
        let Ast::Dml(change, _) = parsed.statement() else { return Ok(()) };
        let Some((_, name)) = parsed.changed_table().filter(|_| rows > 0) else { return Ok(()) };
        let table = catalog.table(&parsed.table_name(catalog, name)?)?;
        let Cells { given, computed } = match change {
            Dml::Insert(insert) => {
                Cells::of(table, &statement.insert_columns(insert, table)?, true)
            }
            Dml::Update(update) => {
                let set = update.set.iter().filter_map(|(name, _)| table.column(&name.text).ok());
                Cells::of(table, &Vec::from_iter(set), false)
            }
            Dml::Delete(_) => Cells { given: 1, computed: 0 },
        };
        let rows = usize::try_from(rows).unwrap_or(usize::MAX);
        let more = (given + computed).saturating_mul(rows).saturating_add(of_indexes);
        if self.is_strict() {
            strict::check_mutations(more)?;
            let ids = |position: usize| (table.id(), table.columns()[position].id);
            let stamped = stamped_columns(statement, table, change)?;
            self.ledger.lock().stamped.extend(stamped.into_iter().map(ids));
        }
        self.ledger.lock().mutations += more;
        Ok(())
    }
}

#[doc(hidden)]
impl Transaction {
    /// Whether the transaction is in strict mode.
    pub fn is_strict(&self) -> bool {
        self.engine.is_strict(self.catalog())
    }

    /// The mutations of the transaction's statements, as Cloud Spanner counts them.
    pub fn mutations(&self) -> usize {
        self.ledger.lock().mutations
    }
}

/// The positions of the columns to which a statement assigns `PENDING_COMMIT_TIMESTAMP()`.
fn stamped_columns(statement: Statement<'_>, table: &Table, change: &Dml) -> Result<Vec<usize>> {
    match change {
        Dml::Insert(insert) if let InsertSource::Values(rows) = &insert.source => {
            let columns = statement.insert_columns(insert, table)?;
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
