//! The statements of PostgreSQL's dialect that change schemas, databases or whole tables.

use super::Session;
use super::timeout::{Timer, within};
use crate::execute::transaction::Transaction;
use crate::parser::{Ast, CreateTableAs, Name};
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use crate::query::{NO_PARAMS, Params};
use language::postgres::parse::{Alteration, Command as Statement, Ddl};
use language::postgres::{PUBLIC, ddl, find, reverted};
use std::sync::Arc;
use tables::catalog::{Access, Dialect, object::SETTING};
use tables::catalog::{Catalog, Table};
use tables::change::Element;
use tables::change::{Change, CreateTable, Expression, NewCheck, NewUnique, TableChange};
use tables::postgres::{SqlState, quote_path};
use tables::{Code, Error, Result};
use txn::client::TimestampBound;

/// The check that keeps a table empty while its key is replaced (G13).
const EMPTINESS: &str = "empty_until_it_has_a_primary_key";

impl Session {
    pub(super) async fn postgres_command(
        &mut self,
        command: &Statement,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        self.notices.clear();
        match command {
            Statement::Nothing => Ok(ResultSet::done(Command::Set)),
            Statement::Truncate { tables, cascades } => {
                self.truncate_all(self.timer(), tables, *cascades, parsed).await
            }
            Statement::CreateDatabase(name) => {
                self.check_idle()?;
                let databases = self.database.databases.clone();
                if databases.list().await?.iter().any(|known| known.eq_ignore_ascii_case(name)) {
                    return Err(SqlState::DuplicateDatabase
                        .error(format!("database \"{name}\" already exists")));
                }
                databases.create_postgres(name).await?;
                let at = self.database.client.now()?.latest();
                self.database.note_schema_change(at, format!("CREATE DATABASE {name}")).await;
                Ok(ResultSet::done(Command::CreateDatabase))
            }
            Statement::Lock { tables, excludes_writers, may_wait } => {
                self.lock_tables(
                    self.timer(),
                    tables,
                    excludes_writers.then_some(*may_wait),
                    parsed,
                )
                .await
            }
            Statement::SetForDatabase { database, name, value } => {
                self.set_for_database(database.as_ref(), name, value.as_deref()).await
            }
            Statement::Ddl(_) if self.in_transaction() => Err(ddl_in_block()),
            Statement::Ddl(ddl) => self.define(ddl, parsed, params).await,
            // The settings of a session without the port have the same statements in both dialects.
            _ if let Ok(own) = Parsed::new(parsed.text())
                && let Ast::Session(command) = own.statement() =>
            {
                self.session_command(command).await
            }
            _ => {
                Err(Error::unsupported("this statement needs a connection to the PostgreSQL port"))
            }
        }
    }

    async fn define(&mut self, ddl: &Ddl, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        let (catalog, path) = (self.database.catalog().await, parsed.search_path());
        self.database.check_postgres(ddl)?;
        match ddl {
            Ddl::CreateTableAs { name, if_not_exists, columns, query, has_data } => {
                let name = ddl::new_name(&catalog, &name.text, path)?;
                let table =
                    CreateTable { name, if_not_exists: *if_not_exists, ..CreateTable::default() };
                let statement = CreateTableAs { table, query: query.clone() };
                return self.create_table_as(&statement, columns, *has_data, parsed, params).await;
            }
            Ddl::AlterTable { name, alterations, .. } => {
                let table = find(&catalog, &name.text, path).and_then(|name| catalog.find(&name));
                if let (Some(table), [Alteration::AddPrimaryKey(key)]) = (table, &alterations[..])
                    && key
                        .columns
                        .iter()
                        .all(|name| table.columns().iter().any(|column| column.name == *name))
                    && self.replace_key(table, key, parsed).await?
                {
                    return Ok(ResultSet::done(Command::Alter));
                }
            }
            _ => {}
        }
        let schema = self.database.schema.clone();
        let plan = ddl::plan(ddl, &catalog, path, schema.formulas())?;
        plan.objection.filter(|_| parsed.connection().is_some()).map_or(Ok(()), Err)?;
        self.notices = plan.notices;
        let mut changes = Vec::new();
        for change in plan.changes {
            self.check_supported(&change).await?;
            changes.extend(self.steps_of(change).await?);
        }
        let Some(last) = changes.last() else { return Ok(ResultSet::done(Command::Alter)) };
        let altered = match ddl {
            Ddl::AlterTable { name, .. } => {
                find(&catalog, &name.text, path).and_then(|name| catalog.find(&name))
            }
            _ => None,
        };
        let undo = altered.and_then(|table| reverted(table, &changes));
        if let (Some(table), None) = (altered, &undo)
            && !self.is_empty(table.name()).await?
        {
            let error = Error::unsupported(
                "ALTER TABLE with these clauses together is not supported for a table with rows",
            );
            return Err(error.with_hint("Write one statement for each clause."));
        }
        let applied = self.apply_noted(&changes, std::slice::from_ref(&parsed.text)).await;
        if let Some(undo) = undo.filter(|_| applied.as_ref().is_err_and(comes_from_rows)) {
            let undo = ddl::plan(
                &undo,
                &*self.database.catalog().await,
                &[PUBLIC.to_owned()],
                schema.formulas(),
            )?
            .changes;
            if !undo.is_empty() {
                self.apply_changes(&undo).await?;
            }
        }
        Ok(ResultSet::done(Command::of(last)).committed(applied?))
    }

    /// A table without rows can get a column with `NOT NULL` and no default, in two steps.
    async fn steps_of(&self, mut change: Change) -> Result<Vec<Change>> {
        if let Change::AlterTable { name, change: TableChange::AddColumn { column, .. }, .. } =
            &mut change
            && column.not_null
            && column.default.is_none()
            && column.generated.is_none()
            && self.is_empty(name).await?
        {
            column.not_null = false;
            let second = ddl::altered(
                name,
                TableChange::SetNotNull { name: column.name.clone(), not_null: true },
            );
            return Ok(vec![change, second]);
        }
        Ok(vec![change])
    }

    async fn is_empty(&self, table: &str) -> Result<bool> {
        let reads = self.database.read_only(TimestampBound::Strong).await?;
        let mut rows = reads.rows(&reads.table(table).await?)?;
        while let Some(page) = rows.next_page_of(1).await? {
            if !page.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Makes a primary key the storage key, if the table is empty and nothing refers to it.
    async fn replace_key(
        &mut self,
        table: &Table,
        key: &NewUnique,
        parsed: &Parsed,
    ) -> Result<bool> {
        let name = table.name();
        if table.definition().key_name.is_some() || !self.is_empty(name).await? {
            return Ok(false);
        }
        let condition = Expression { text: "false".into(), columns: Vec::new() };
        let check = TableChange::AddCheck(NewCheck { name: Some(EMPTINESS.into()), condition });
        match self.apply_changes(&[ddl::altered(name, check)]).await {
            Err(error) if error.code() == Code::CheckFailed => return Ok(false),
            added => added?,
        };
        let replace = ddl::altered(
            name,
            TableChange::ReplaceKey { key: key.clone(), proof: EMPTINESS.into() },
        );
        let Err(error) = self.apply_noted(&[replace], std::slice::from_ref(&parsed.text)).await
        else {
            return Ok(true);
        };
        self.apply_changes(&[ddl::altered(
            name,
            TableChange::DropConstraint { name: EMPTINESS.into() },
        )])
        .await?;
        if error.code() == Code::Schema { Ok(false) } else { Err(error) }
    }

    async fn set_for_database(
        &mut self,
        database: Option<&Name>,
        name: &str,
        value: Option<&str>,
    ) -> Result<ResultSet> {
        self.check_idle()?;
        let value = crate::postgres::stored_setting(name, value)?;
        let database = match database {
            Some(name) => self.database.databases.open(&name.text).await?,
            None => self.database.clone(),
        };
        if database.dialect() != Dialect::Postgres {
            return Err(Error::unsupported("a database in GoogleSQL has no settings"));
        }
        let change =
            Change::SetOptions(Element::Database, vec![(format!("{SETTING}{name}"), value)]);
        let made = database.schema.change(&|draft| draft.apply(&change)).await?;
        Ok(ResultSet::done(Command::Alter).committed(made.effective_receipt()))
    }

    /// `LOCK TABLE`. `may_wait` is `None` for `ACCESS SHARE`: a snapshot keeps its schema anyway (R6).
    pub(crate) async fn lock_tables(
        &mut self,
        timer: Timer,
        names: &[Name],
        may_wait: Option<bool>,
        parsed: &Parsed,
    ) -> Result<ResultSet> {
        if !self.in_transaction() {
            return Err(SqlState::NoActiveSqlTransaction
                .error("LOCK TABLE can only be used in transaction blocks"));
        }
        let catalog = self.database.catalog().await;
        let names = &names
            .iter()
            .map(|name| parsed.table_name(&catalog, name))
            .collect::<Result<Vec<_>>>()?;
        let Some(may_wait) = may_wait else { return Ok(ResultSet::done(Command::Set)) };
        let work = move |txn: Transaction| async move {
            let locking =
                if may_wait { txn.txn.clone() } else { txn.txn.clone().without_waiting() };
            for name in names {
                let mut locked = None;
                // The table can get other keys during the wait.
                while let table = txn.table(name).await?
                    && locked.replace(table.range()) != Some(table.range())
                {
                    txn.catalog()
                        .check(&table, Access::Update(&[]))
                        .or_else(|_| txn.catalog().check(&table, Access::Delete))?;
                    if let Err(error) = locking.freeze(&table.range()).await {
                        return Err(txn.reported(error.into()).await);
                    }
                }
            }
            Ok(ResultSet::done(Command::Set))
        };
        self.change_within(timer, work).await
    }

    /// Empties the tables at one timestamp.
    pub(crate) async fn truncate_all(
        &mut self,
        timer: Timer,
        names: &[Name],
        cascades: bool,
        parsed: &Parsed,
    ) -> Result<ResultSet> {
        let catalog = self.database.catalog().await;
        let named = names.iter().map(|name| catalog.table(&parsed.table_name(&catalog, name)?));
        let named = named.collect::<Result<Vec<_>>>()?;
        let mut tables = Vec::new();
        for table in &named {
            add_after_dependents(&catalog, table, &mut Vec::new(), &mut tables);
        }
        if let Some(other) = tables
            .iter()
            .find(|table| !cascades && named.iter().all(|named| named.id() != table.id()))
        {
            let error = Error::unsupported(
                "cannot truncate a table referenced in a foreign key constraint",
            );
            return Err(error.with_hint(format!(
                "Truncate table \"{}\" at the same time, or use TRUNCATE ... CASCADE.",
                other.name()
            )));
        }
        let (schema, ids) =
            (self.database.schema.clone(), Vec::from_iter(tables.iter().map(|table| table.id())));
        if !self.in_transaction() {
            // This checks the privileges, and that the session may write.
            let done = self.delete_from(timer.clone(), &tables, " WHERE false").await?;
            if !self.in_transaction()
                && within(&timer, Box::pin(schema.should_truncate(&ids))).await?
                && let Some(receipt) = Box::pin(schema.truncate(&ids)).await?
            {
                self.has_committed(receipt.clone());
                return Ok(done.committed(receipt));
            }
        }
        self.delete_from(timer, &tables, "").await
    }

    async fn delete_from(
        &mut self,
        timer: Timer,
        tables: &[&Arc<Table>],
        condition: &str,
    ) -> Result<ResultSet> {
        let deletion = |table: &&Arc<Table>| {
            let schema = if table.name().contains('.') { "" } else { "public." };
            Parsed::in_postgres(&format!(
                "DELETE FROM {schema}{}{condition}",
                quote_path(table.name())
            ))
        };
        let deletions = &tables.iter().map(deletion).collect::<Result<Vec<Parsed>>>()?;
        let work = move |txn: Transaction| async move {
            let before = txn.txn.savepoint();
            for deletion in deletions {
                txn.run_any(deletion, &NO_PARAMS)
                    .await
                    .inspect_err(|_| txn.txn.rollback_to(before))?;
            }
            Ok(ResultSet::done(Command::Delete))
        };
        self.change_within(timer, work).await
    }
}

/// Whether stored rows have refused a change: the classes 22 and 23 are about data.
fn comes_from_rows(error: &Error) -> bool {
    matches!(&error.state().text()[..2], "22" | "23")
}

/// Adds a table to `order`, after all tables whose rows depend on its rows.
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

/// The refusal of a schema change inside a transaction.
pub(crate) fn ddl_in_block() -> Error {
    Error::unsupported("DDL inside a transaction block is not supported")
        .with_hint("Run the statement by itself, in autocommit mode.")
}
