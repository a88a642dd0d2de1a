//! Runs DDL as a part of a transaction, in both dialects (G27, G29).

use super::{Transaction, Undo, Writes};
use crate::execute::ddl_plan::{Form, Needs, Planner, plan_step};
use crate::execute::session::create_as::{creation, for_rows};
use crate::parser::{Ast, CreateTableAs, Creation, Name, SchemaCommand};
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use crate::query::{NO_PARAMS, Params};
use language::postgres::ddl;
use language::postgres::parse::{Alteration, Command as Statement, Ddl, ObjectClass};
use language::postgres::texts::with_schema;
use proto::request::Receipt;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use tables::ErrorKind;
use tables::catalog::OnCommit;
use tables::catalog::clauses::Materialized;
use tables::change::edit::{SequenceOption, TableEdit};
use tables::change::{Change, CreateTable, TableChange};
use tables::lease::SchemaPin;
use tables::migration::Migration;
use tables::postgres::{SqlState, quote_ident, quote_path};
use tables::write::Due;
use tables::write::NewRows;
use tables::{Error, Result};

/// The DDL of a transaction so far. A statement that succeeds replaces it.
pub(crate) struct Draft {
    pub migration: Migration,
    /// The statements, for `SHOW SCHEMA HISTORY`.
    pub texts: Vec<Arc<str>>,
    /// Without the schema lock, the same tables on top of a newer catalog.
    next: OnceLock<Box<Draft>>,
}

impl Draft {
    pub fn last(&self) -> &Draft {
        self.next.get().map_or(self, |next| next.last())
    }

    fn with(&self, migration: Migration) -> Draft {
        Draft { migration, texts: self.texts.clone(), next: OnceLock::new() }
    }
}

impl Clone for Draft {
    fn clone(&self) -> Draft {
        self.with(self.last().migration.clone())
    }
}

/// One statement at work.
struct Definer<'d> {
    transaction: Transaction,
    planner: &'d Planner<'d>,
    parsed: &'d Parsed,
    params: &'d Params,
    notices: &'d mut Vec<String>,
    /// Whether a table that has the name of the new one is dropped.
    replaces: bool,
}

fn exact(name: &str) -> Name {
    Name { text: with_schema(name), position: None }
}

impl Transaction {
    /// Runs DDL, and returns the handle with the new schema. After an error, this one is unchanged.
    pub(crate) async fn define(
        &self,
        planner: &Planner<'_>,
        params: &Params,
        notices: &mut Vec<String>,
    ) -> Result<(Transaction, ResultSet)> {
        let parsed = planner.parsed;
        self.txn.end_statement().await?;
        parsed.rules().note_writer(&self.txn);
        let undo = Undo::new(&self.txn);
        let mut definer = Definer {
            transaction: self.clone(),
            planner,
            parsed,
            params,
            notices,
            replaces: false,
        };
        match Box::pin(definer.run()).await {
            Ok(result) => {
                self.written.set(self.txn.bytes_in_memory())?;
                undo.keep();
                Ok((definer.transaction, result))
            }
            Err(error) => Err(self.reported(error).await),
        }
    }

    /// Returns the draft. Without one, it waits for the schema lock.
    async fn own_draft(&mut self) -> Result<&mut Draft> {
        let draft = match self.draft.take() {
            Some(draft) if draft.next.get().is_some() => Arc::new(Draft::clone(&draft)),
            Some(draft) => draft,
            None => Arc::new(self.first_draft(true).await?),
        };
        Ok(Arc::make_mut(self.draft.insert(draft)))
    }

    async fn first_draft(&self, takes_schema_lock: bool) -> Result<Draft> {
        let mut draft = self.new_draft(takes_schema_lock).await?;
        if let Some(kept) =
            self.temporary.as_ref().map(|of| of.tables()).filter(|of| !of.is_empty())
        {
            draft.migration.begin_with(&kept)?;
        }
        Ok(draft)
    }

    async fn new_draft(&self, takes_schema_lock: bool) -> Result<Draft> {
        let migration = if takes_schema_lock {
            Box::pin(Migration::begin(self.pins.begun.schema(), &self.txn, self.enter_stored()))
                .await?
        } else {
            Box::pin(Migration::without_schema_lock(self.enter_stored().await?, &self.txn)).await?
        };
        Ok(Draft { migration, texts: Vec::new(), next: OnceLock::new() })
    }

    /// Prepares the draft for a statement. Only one about temporary tables needs no schema lock (G46).
    async fn draft_for(&mut self, is_temporary: bool) -> Result<&mut Draft> {
        match self.draft.clone() {
            None => self.draft = Some(self.first_draft(!is_temporary).await?.into()),
            Some(own) if !is_temporary && !own.migration.has_schema_lock() => {
                let mut migration = self.new_draft(true).await?.migration;
                migration.take_temporary(&own.last().migration)?;
                self.draft = Some(own.with(migration).into());
            }
            Some(_) => {}
        }
        let draft = self.own_draft().await?;
        draft.migration.is_for_temporary = is_temporary;
        Ok(draft)
    }

    /// The schema of a transaction whose draft has no schema lock, so that others may change the catalog.
    pub(super) async fn follow_with<'d>(&'d self, draft: &'d Draft) -> Result<&'d SchemaPin> {
        loop {
            let (stored, last) = (self.enter_stored().await?, draft.last());
            let Some(migration) = last.migration.followed(stored, &self.txn).await? else {
                return Ok(last.migration.pin());
            };
            // The catalog may belong to a later era than that pin. Then the next round has its own.
            if stored.check().await.is_ok() {
                last.next.get_or_init(|| Box::new(last.with(migration)));
            }
        }
    }

    async fn apply(&mut self, change: &Change, zone: Option<&str>) -> Result<()> {
        let txn = self.txn.clone();
        txn.end_statement().await?;
        if let Change::AlterTable { name, .. } | Change::DropTableAndIndexes { name, .. } = change
            && let (Some(deferred), Some(table)) = (&self.deferred, self.catalog().find(name))
        {
            let only_adds = matches!(
                change,
                Change::AlterTable {
                    change: TableChange::AddCheck(_) | TableChange::AddColumn { .. },
                    ..
                }
            );
            let due = if only_adds { Due::Rows(table.id()) } else { Due::Table(table.id()) };
            deferred.check(&txn, self.catalog(), due).await.map_err(|error| {
                match error.kind() {
                    ErrorKind::ForeignKey => SqlState::ObjectInUse.error(format!(
                        "cannot change \"{name}\" because it has pending checks of a foreign key"
                    )),
                    _ => error,
                }
            })?;
        }
        Box::pin(self.own_draft().await?.migration.apply(&txn, change, zone)).await?;
        let declared = change.declared_text().and_then(|name| self.catalog().objects.find(name));
        declared.map_or(Ok(()), |object| {
            self.pin().schema().formulas().resolve(self.catalog(), object).map(drop)
        })
    }

    pub(crate) async fn commit_draft(mut self) -> Result<Receipt> {
        let (txn, author) = (self.txn.clone(), self.active.author());
        let commit = async {
            self.drop_temporary().await?;
            let temporary = self.temporary.clone();
            let migration = &self.own_draft().await?.migration;
            let lasting = migration.lasting()?;
            let receipt = if migration.has_schema_lock() {
                Box::pin(migration.commit(&txn, &author)).await?
            } else {
                self.enter_stored().await?.bind_as(&txn, &author).await?;
                txn.commit().await?
            };
            if let Some(temporary) = temporary {
                temporary.keep(lasting);
            }
            Ok(receipt)
        };
        let committed = commit.await;
        if !txn.has_ended() {
            txn.rollback().await;
        }
        self.written.clear();
        committed
    }

    /// Drops the tables with `ON COMMIT DROP`, and what depends on them.
    async fn drop_temporary(&mut self) -> Result<()> {
        for id in self.own_draft().await?.migration.dropped_on_commit() {
            let Some(table) = self.catalog().by_id(id) else { continue };
            let removal = Ddl::Drop {
                class: ObjectClass::Table,
                names: vec![exact(table.name())],
                if_exists: false,
                cascades: true,
            };
            for change in
                ddl::plan(&removal, self.catalog(), &[], self.pin().schema().formulas())?.changes
            {
                self.apply(&change, None).await?;
            }
        }
        Ok(())
    }
}

impl Definer<'_> {
    async fn run(&mut self) -> Result<ResultSet> {
        let parsed = self.parsed;
        if let Some(Statement::Truncate { tables, cascades, .. }) = parsed.command() {
            Box::pin(self.transaction.lock_to_empty(tables, *cascades, parsed)).await?; // before the schema lock
        }
        let is_temporary = match self.lock().await? {
            Needs::Nothing => return Ok(ResultSet::done(Command::Alter)),
            needs => needs == Needs::Temporary,
        };
        let draft = self.transaction.draft_for(is_temporary).await?;
        draft.texts.extend((!is_temporary).then(|| parsed.text.clone()));
        match (parsed.statement(), parsed.command()) {
            (_, Some(Statement::Ddl(ddl))) => {
                let plan = self.planner.plan(self.transaction.catalog());
                if !matches!(plan.form, Form::Changes | Form::AtomicChanges) {
                    return self.postgres(ddl).await;
                }
                let last = self.apply_step(plan.planned.as_ref().map_err(Error::clone)?).await?;
                Ok(ResultSet::done(last.unwrap_or(Command::Alter)))
            }
            (_, Some(Statement::Truncate { tables, cascades, .. })) => {
                self.restart(tables, *cascades).await
            }
            (Ast::Schema(SchemaCommand::Creation(creation)), _) => self.create(creation).await,
            _ => self.googlesql(parsed).await,
        }
    }

    /// Takes the locks that come before the draft, and returns what else the statement needs. If that is
    /// nothing, it has given its notices.
    async fn lock(&mut self) -> Result<Needs> {
        let Definer { transaction, planner, parsed, .. } = self;
        let plan = if parsed.postgres_ddl().is_some() && parsed.rules().has_postgres_ddl() {
            transaction.pins.has_defined.store(true, Relaxed);
            if transaction.draft.as_ref().is_some_and(|draft| draft.migration.has_schema_lock()) {
                let is_temporary = planner.plan(transaction.catalog()).needs == Needs::Temporary;
                return Ok(if is_temporary { Needs::Temporary } else { Needs::SchemaLock });
            }
            Box::pin(transaction.lock_for(planner)).await?
        } else if let Some(temporary) = &transaction.temporary {
            let catalog = match &transaction.draft {
                Some(draft) => draft.last().migration.pin().catalog().clone(),
                None => temporary.tables().over(&transaction.pins.begun.schema().last())?,
            };
            let plan = planner.plan(&catalog);
            // Without table locks, only the schema lock shows that the catalog is current.
            if plan.needs == Needs::Nothing {
                return Ok(Needs::SchemaLock);
            }
            plan
        } else {
            return Ok(Needs::SchemaLock);
        };
        if let (Needs::Nothing, Ok(planned)) = (plan.needs, &plan.planned) {
            self.notices.extend_from_slice(&planned.notices);
        }
        Ok(plan.needs)
    }

    async fn googlesql(&mut self, parsed: &Parsed) -> Result<ResultSet> {
        if let Ast::Schema(SchemaCommand::CreateTableAs(statement)) = parsed.statement() {
            return self.copy(statement, &[], true).await;
        }
        let change =
            parsed.schema_change().ok_or_else(|| Error::internal("not a schema change"))?;
        if let Change::CreateTable(table) = &change {
            self.free_name(&table.name).await?;
        }
        for change in parsed.schema_changes(self.transaction.catalog())? {
            self.transaction.apply(&change, None).await?;
        }
        Ok(ResultSet::done(Command::of(&change)))
    }

    /// A creation with `TEMP` or `OR REPLACE`.
    async fn create(&mut self, creation: &Creation) -> Result<ResultSet> {
        let Creation { name, plain, replaces, .. } = creation;
        let known = self.transaction.catalog().find(name);
        // A synonym does not stand for its table here.
        self.replaces =
            *replaces && known.is_some_and(|table| table.name().eq_ignore_ascii_case(name));
        self.googlesql(&self.parsed.part(plain)).await
    }

    /// Makes room for a new table. A query that has begun still reads the old one.
    async fn free_name(&mut self, name: &str) -> Result<()> {
        if !self.replaces {
            return Ok(());
        }
        let removal = Change::DropTableAndIndexes { name: name.into(), if_exists: false };
        self.transaction.apply(&removal, None).await
    }

    async fn postgres(&mut self, ddl: &Ddl) -> Result<ResultSet> {
        let before = self.transaction.catalog().clone();
        match ddl {
            Ddl::Temporary(creation, on_commit) => self.temporary(creation, *on_commit).await,
            Ddl::CreateTableAs { name, if_not_exists, columns, query, has_data, materialized } => {
                let name = ddl::new_name(&before, &name.text, self.parsed.search_path())?;
                let table = CreateTable {
                    name: name.clone(),
                    if_not_exists: *if_not_exists,
                    ..CreateTable::default()
                };
                let result = self
                    .copy(&CreateTableAs { table, query: query.clone() }, columns, *has_data)
                    .await?;
                if let Some(query) = materialized.as_ref().filter(|_| before.find(&name).is_none())
                {
                    self.materialize(&name, query, columns, *has_data).await?;
                }
                Ok(result)
            }
            Ddl::Refresh { name, has_data } => self.refresh(name, *has_data).await,
            _ => self.planned(ddl).await,
        }
    }

    async fn temporary(&mut self, creation: &Ddl, on_commit: OnCommit) -> Result<ResultSet> {
        let before = self.transaction.catalog().clone();
        let result = Box::pin(self.postgres(creation)).await?;
        if let Ddl::CreateTable(CreateTable { name, .. })
        | Ddl::CreateTableAs { name: Name { text: name, .. }, .. } = creation
            && before.find(name).is_none()
            && let Some(table) = self.transaction.catalog().find(name).map(|table| table.id())
        {
            self.transaction.own_draft().await?.migration.set_on_commit(table, on_commit);
        }
        Ok(result)
    }

    /// Plans and applies each step of a statement.
    async fn planned(&mut self, ddl: &Ddl) -> Result<ResultSet> {
        let mut command = Command::Alter;
        for step in ddl.steps() {
            let (catalog, schema) = (self.transaction.catalog(), self.transaction.pin().schema());
            let plan = plan_step(&step, self.parsed, catalog, schema.formulas())?;
            command = self.apply_step(&plan).await?.unwrap_or(command);
        }
        Ok(ResultSet::done(command))
    }

    /// Applies the changes of one step, and returns the tag of the last.
    async fn apply_step(&mut self, step: &ddl::Plan) -> Result<Option<Command>> {
        if let Some(objection) = &step.objection
            && self.parsed.rules().has_postgres_ddl()
        {
            return Err(objection.clone());
        }
        self.notices.extend_from_slice(&step.notices);
        let zone = self.parsed.zone().map(scalar::Zone::name);
        for change in &step.changes {
            self.transaction.apply(change, zone).await?;
        }
        Ok(step.changes.last().map(Command::of))
    }

    /// `CREATE TABLE … AS`. The first columns get the `names`.
    async fn copy(
        &mut self,
        statement: &CreateTableAs,
        names: &[String],
        has_rows: bool,
    ) -> Result<ResultSet> {
        let Definer { transaction, parsed, params, .. } = self;
        if statement.table.if_not_exists
            && transaction.catalog().find(&statement.table.name).is_some()
        {
            return Ok(ResultSet::done(Command::CreateTable));
        }
        let query = parsed.part(&Ast::Query(statement.query.clone()));
        let program = query.query_program(transaction.catalog(), params, true)?;
        let mut rows = if has_rows {
            Box::pin(transaction.run_any(&query, params)).await?
        } else {
            program.without_rows()
        };
        let table = for_rows(statement, names, &rows, parsed)?;
        let columns = Vec::from_iter(table.columns.iter().map(|column| column.name.clone()));

        self.free_name(&table.name).await?;
        let transaction = &mut self.transaction;
        transaction.apply(&creation(&table)?, None).await?;
        let mut count = 0;
        while let Some(batch) = rows.next_batch().await? {
            count += batch.len() as u64;
            let runs = &[NewRows {
                columns: columns.clone(),
                rows: batch.iter().collect(),
                is_sorted: false,
            }];
            transaction.write(Writes::Rows { table: &table.name, runs }, None).await?;
            transaction.written.set(transaction.txn.bytes_in_memory())?;
        }
        Ok(ResultSet::changed(Command::CreateTable, count))
    }

    async fn materialize(
        &mut self,
        table: &str,
        query: &str,
        columns: &[String],
        is_populated: bool,
    ) -> Result<()> {
        let names = Vec::from_iter(columns.iter().map(|name| quote_ident(name))).join(", ");
        let query = if columns.is_empty() {
            query.to_owned()
        } else {
            format!("SELECT * FROM ({query}) AS named({names})")
        };
        let edit = TableEdit::Materialize { query, tables: Vec::new(), is_populated };
        let alterations = vec![Alteration::Change(TableChange::Edit(edit))];
        self.planned(&Ddl::AlterTable {
            name: exact(table),
            class: None,
            if_exists: false,
            alterations,
        })
        .await
        .map(drop)
    }

    /// `REFRESH MATERIALIZED VIEW` (G43).
    async fn refresh(&mut self, name: &Name, is_populated: bool) -> Result<ResultSet> {
        let Definer { transaction, parsed, .. } = self;
        let (catalog, txn) = (transaction.catalog().clone(), transaction.txn.clone());
        let found = catalog.find(&parsed.table_name(&catalog, name)?).and_then(|table| {
            Some((table, catalog.objects.by_id(table.definition().materialized?.view)?))
        });
        let (table, view) = found.ok_or_else(|| {
            SqlState::FeatureNotSupported
                .error(format!("\"{}\" is not a materialized view", name.text))
        })?;
        transaction.own_draft().await?.migration.set_materialized(&txn, table, None).await?;
        let [to, from] = [table.name(), &view.name].map(|name| quote_path(&with_schema(name)));
        let insert = is_populated.then(|| format!("INSERT INTO {to} SELECT * FROM {from}"));
        for text in [format!("DELETE FROM {to}")].into_iter().chain(insert) {
            Box::pin(transaction.run_any(&parsed.beside(&text)?, &NO_PARAMS))
                .await
                .map_err(Error::without_position)?;
        }
        txn.end_statement().await?;
        let state = Materialized { view: view.id, is_populated };
        transaction.own_draft().await?.migration.set_materialized(&txn, table, Some(state)).await?;
        Ok(ResultSet::done(Command::Alter))
    }

    /// `TRUNCATE … RESTART IDENTITY`.
    async fn restart(&mut self, names: &[Name], cascades: bool) -> Result<ResultSet> {
        let tables = Box::pin(self.transaction.lock_to_empty(names, cascades, self.parsed)).await?;
        let catalog = self.transaction.catalog().clone();
        for sequence in catalog.named_sequences() {
            if tables.iter().any(|table| Some(table.id()) == sequence.object.owning_table()) {
                let options = vec![SequenceOption::Restart(None)];
                self.planned(&Ddl::AlterSequence {
                    name: exact(&sequence.name),
                    if_exists: false,
                    options,
                    skip: None,
                })
                .await?;
            }
        }
        self.transaction.empty(&tables).await
    }
}
