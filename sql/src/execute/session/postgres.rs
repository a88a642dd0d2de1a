//! The statements of PostgreSQL's dialect that change databases, settings or whole tables.

use super::Session;
use super::state::Work;
use super::timeout::{Timer, within};
use crate::execute::transaction::Transaction;
use crate::execute::transaction::truncate;
use crate::parser::{Ast, Name};
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use language::postgres::ddl;
use language::postgres::full_name;
use language::postgres::parse::Command as Statement;
use proto::locking::TableMode;
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::catalog::Dialect;
use tables::catalog::clauses::ALL_LETTERS;
use tables::catalog::clauses::{Deferral, in_schema_of};
use tables::migration::Survey;
use tables::postgres::SqlState;
use tables::{Error, Result};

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
            Statement::Ddl(_) | Statement::Truncate { restarts: true, .. } => {
                self.define(parsed, params).await
            }
            Statement::Truncate { tables, cascades, .. } => {
                self.truncate_all(self.timer(), tables, *cascades, parsed).await
            }
            Statement::SetConstraints { names, defers } => {
                self.set_constraints(names, *defers).await
            }
            Statement::CreateDatabase(name) => {
                self.check_idle()?;
                let databases = self.database.databases.clone();
                if databases.list().await?.iter().any(|known| known.eq_ignore_ascii_case(name)) {
                    return Err(SqlState::DuplicateDatabase
                        .error(format!("database \"{name}\" already exists")));
                }
                let has_ascii_letters =
                    parsed.facts.as_ref().is_some_and(|facts| facts.has_ascii_letters);
                let locale = has_ascii_letters.then(|| ddl::setting(ALL_LETTERS.0, None));
                databases.create_postgres_with(name, locale.as_slice()).await?;
                let at = self.database.client.now()?.latest();
                self.database.note_schema_change(at, format!("CREATE DATABASE {name}")).await;
                Ok(ResultSet::done(Command::CreateDatabase))
            }
            Statement::Lock { tables, mode, may_wait } => {
                self.lock_tables(self.timer(), tables, (*mode, *may_wait), parsed).await
            }
            Statement::SetForDatabase { database, name, value } => {
                self.set_for_database(database.as_ref(), name, value.as_deref()).await
            }
            Statement::DiscardTemporary => {
                self.discard_temporary().map(|()| ResultSet::done(Command::Set))
            }
            Statement::Show(Some(name))
                if self.database.caller.setting(&*self.catalog().await, name).is_some() =>
            {
                Ok(self.show_setting(name).await)
            }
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

    /// `SHOW` for a setting that holds without the port.
    pub(super) async fn show_setting(&self, name: &str) -> ResultSet {
        let value = self.database.caller.setting(&*self.catalog().await, name);
        crate::execute::show::variable(name, value.into())
    }

    /// Drops all temporary tables.
    pub(crate) fn discard_temporary(&mut self) -> Result<()> {
        if self.draft().is_some()
            || self.in_transaction() && self.database.temporary_tables().is_some()
        {
            return Err(Error::unsupported(
                "DISCARD TEMP is not supported in a transaction with DDL or temporary tables",
            ));
        }
        self.database.temporary.iter().for_each(|temporary| temporary.keep(Default::default()));
        Ok(())
    }

    /// `SET CONSTRAINTS`. No names mean all.
    async fn set_constraints(&mut self, names: &[Name], defers: bool) -> Result<ResultSet> {
        let mut ids = Vec::from_iter(names.is_empty().then_some(None));
        for name in names {
            ids.extend(
                deferrable(&*self.catalog().await, &name.text, defers)?.into_iter().map(Some),
            );
        }
        self.start_transaction().await?;
        if let Work::ReadWrite(transaction, _) = &self.work
            && let Some(deferred) = &transaction.deferred
        {
            deferred.modes.lock().retain(|_, _| !names.is_empty());
            deferred.modes.lock().extend(ids.into_iter().map(|id| (id, defers)));
            let checked = transaction.check_deferred(false).await;
            self.fail_on_abort(checked).await?;
        }
        Ok(ResultSet::done(Command::Set))
    }

    async fn set_for_database(
        &mut self,
        database: Option<&Name>,
        name: &str,
        value: Option<&str>,
    ) -> Result<ResultSet> {
        self.check_idle()?;
        let drops_letters = name == ALL_LETTERS.0 && value == Some("C");
        let value =
            if drops_letters { None } else { crate::postgres::stored_setting(name, value)? };
        let database = match database {
            Some(name) => self.database.databases.open(&name.text).await?,
            None => self.database.clone(),
        };
        if database.dialect() != Dialect::Postgres {
            return Err(Error::unsupported("a database in GoogleSQL has no settings"));
        }
        if drops_letters
            && let catalog = database.catalog().await
            && catalog.has_all_letters()
            && catalog.tables().next().is_some()
        {
            return Err(SqlState::CantChangeRuntimeParameter
                .error("only a database without tables can get the locale C"));
        }
        let change = ddl::setting(name, value);
        let made = database.schema.change(&|draft| draft.apply(&change)).await?;
        Ok(ResultSet::done(Command::Alter).committed(made.effective_receipt()))
    }

    /// `LOCK TABLE`.
    pub(crate) async fn lock_tables(
        &mut self,
        timer: Timer,
        names: &[Name],
        (mode, may_wait): (TableMode, bool),
        parsed: &Parsed,
    ) -> Result<ResultSet> {
        if !self.in_transaction() {
            return Err(SqlState::NoActiveSqlTransaction
                .error("LOCK TABLE can only be used in transaction blocks"));
        }
        let catalog = self.catalog().await;
        let names = &names
            .iter()
            .map(|name| parsed.table_name(&catalog, name))
            .collect::<Result<Vec<_>>>()?;
        self.start_transaction().await?;
        // An election would otherwise end `pg_dump`. A snapshot keeps its schema (R6).
        let only_reads = matches!(self.work, Work::ReadOnly(_)) || self.rules.is_read_only();
        if mode == TableMode::AccessShare && only_reads {
            return Ok(ResultSet::done(Command::Set));
        }
        let work = move |txn: Transaction| async move {
            for name in names {
                txn.lock_table(name, mode, may_wait).await?;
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
        let catalog = self.catalog().await;
        let tables = &truncate::tables(&catalog, names, cascades, parsed)?;
        let (schema, ids) =
            (self.database.schema.clone(), Vec::from_iter(tables.iter().map(|table| table.id())));
        let is_stored = !tables.iter().any(|table| table.is_temporary());
        if !self.in_transaction() && !self.rules.has_advisory_lock() && is_stored {
            self.change_within(timer.clone(), move |txn: Transaction| async move {
                txn.check_emptying(tables).await
            })
            .await?;
            if !self.in_transaction()
                && within(&timer, Box::pin(schema.should_truncate(&ids))).await?
                && let Some(receipt) = {
                    let wanted = |catalog: &Arc<Catalog>| {
                        let mut survey = Survey::default();
                        let tables = ids.iter().filter_map(|id| catalog.by_id(*id));
                        tables.for_each(|table| survey.lock(table, TableMode::AccessExclusive));
                        Some(survey)
                    };
                    let locks = Box::pin(self.lock_online(&wanted, false)).await?;
                    // During the wait, other tables may have got these names.
                    let catalog = self.database.catalog().await;
                    let named = truncate::tables(&catalog, names, cascades, parsed)?;
                    if !named.iter().map(|table| table.id()).eq(ids.iter().copied()) {
                        locks.release();
                        return Box::pin(self.truncate_all(timer, names, cascades, parsed)).await;
                    }
                    Box::pin(schema.truncate_then(&ids, &|| locks.release())).await?
                }
            {
                self.has_committed(receipt.clone());
                return Ok(ResultSet::done(Command::Delete).committed(receipt));
            }
        }
        let empty = move |txn: Transaction| async move {
            let tables = txn.lock_to_empty(names, cascades, parsed).await?;
            let is_skipped = proto::plant::has_fault(crate::plants::TRUNCATE_SKIPPED);
            txn.empty(if is_skipped { &[] } else { &tables }).await
        };
        self.change_within(timer, empty).await
    }
}

/// The ids of the foreign keys with a name.
fn deferrable(catalog: &Catalog, written: &str, defers: bool) -> Result<Vec<u32>> {
    let (schema, name) =
        written.split_once('.').map_or((None, written), |(schema, name)| (Some(schema), name));
    let mut ids = Vec::new();
    for table in catalog.tables().map(|table| table.definition()) {
        let is_meant =
            schema.is_none_or(|schema| in_schema_of(&table.name, name) == full_name(schema, name));
        for key in table
            .foreign_keys
            .iter()
            .filter(|key| is_meant && key.name == name || key.name == written)
        {
            if defers && table.conduct(key).deferral == Deferral::NotDeferrable {
                return Err(SqlState::WrongObjectType
                    .error(format!("constraint \"{name}\" is not deferrable")));
            }
            ids.push(key.id);
        }
    }
    if ids.is_empty() {
        return Err(
            SqlState::UndefinedObject.error(format!("foreign key \"{name}\" does not exist"))
        );
    }
    Ok(ids)
}

/// The refusal of a statement that cannot be a part of a transaction.
pub(crate) fn in_block() -> Error {
    SqlState::ActiveSqlTransaction
        .error("this statement cannot run inside a transaction block")
        .with_hint("Run the statement by itself, in autocommit mode.")
}
