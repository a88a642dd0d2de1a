//! Applies several schema changes together: `START BATCH DDL`, `RUN BATCH`, `ABORT BATCH`.
//!
//! Each statement is parsed and checked when it is added, against the schema that the earlier
//! statements in the batch produce. `RUN BATCH` has the effect of the statements run one after
//! another (J8).

use super::{Session, state_error};
use crate::execute::strict;
use crate::parser::{Ast, BatchCommand, SchemaCommand};
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use language::postgres::ddl;
use std::sync::Arc;
use tables::Result;
use tables::change::Change;
use tables::change::Plan;

/// The schema changes between `START BATCH DDL` and `RUN BATCH`.
pub(super) struct Batch {
    statements: Vec<Change>,
    texts: Vec<Arc<str>>,
    plan: Plan,
}

impl Session {
    /// Whether a batch of schema changes is open.
    pub fn in_batch(&self) -> bool {
        self.batch.is_some()
    }

    pub(super) async fn batch_command(&mut self, command: &BatchCommand) -> Result<ResultSet> {
        match command {
            BatchCommand::Start => self.start_batch().await,
            BatchCommand::Run => self.run_batch().await,
            BatchCommand::Abort => match self.batch.take() {
                Some(_) => Ok(ResultSet::done(Command::AbortBatch)),
                None => Err(state_error("there is no batch to discard")),
            },
        }
    }

    /// Adds a statement to the open batch. If it is invalid, the batch is left unchanged.
    pub(super) async fn add_to_batch(&mut self, parsed: &Parsed) -> Result<ResultSet> {
        if let Ast::Schema(SchemaCommand::CreateTableAs(_)) = parsed.statement() {
            return Err(state_error("CREATE TABLE … AS cannot be part of a batch").with_hint(END));
        }
        if let Ast::Schema(SchemaCommand::Creation(_)) = parsed.statement() {
            let message = "CREATE TABLE with TEMP or OR REPLACE cannot be part of a batch";
            return Err(state_error(message).with_hint(END));
        }
        if let (Some(batch), Some(ddl)) = (&mut self.batch, parsed.postgres_ddl()) {
            if self.database.is_strict() {
                strict::check_postgres(parsed, &batch.plan.catalog()?)?;
            }
            let formulas = self.database.schema.formulas();
            let changes = crate::query::stack::parsing(|| {
                ddl::add_to(&mut batch.plan, ddl, parsed.search_path(), formulas)
            })?;
            batch.statements.extend(changes);
            batch.texts.push(parsed.text.clone());
            return Ok(ResultSet::done(Command::Batched));
        }
        if parsed.statement().schema_change().is_none() {
            let message =
                "a batch consists of CREATE, ALTER and DROP statements for tables and indexes";
            return Err(state_error(message).with_hint(END));
        }
        if let Some(batch) = &mut self.batch {
            let formulas = self.database.schema.formulas();
            if self.database.is_strict_googlesql() {
                strict::check_change(parsed, &batch.plan, formulas)?;
            }
            batch.statements.extend(parsed.add_to(&mut batch.plan, formulas)?);
            batch.texts.push(parsed.text.clone());
        }
        Ok(ResultSet::done(Command::Batched))
    }

    async fn start_batch(&mut self) -> Result<ResultSet> {
        if self.in_transaction() {
            return Err(state_error("a batch cannot begin inside a transaction")
                .with_hint("run COMMIT or ROLLBACK first"));
        }
        // Its statements would mean the stored table.
        let (temporary, stored) =
            (self.database.temporary_tables(), self.database.schema.newest().await);
        let mut names = temporary.iter().flat_map(|tables| tables.names());
        if let Some(name) =
            names.find(|name| stored.id_of(name).is_some() || stored.table_of_index(name).is_some())
        {
            return Err(state_error(&format!(
                "a batch cannot begin while a temporary table hides `{name}`"
            )));
        }
        if self.in_batch() {
            return Err(state_error("a batch is already open").with_hint(END));
        }
        let catalog = self.database.schema.newest().await;
        self.batch =
            Some(Batch { statements: Vec::new(), texts: Vec::new(), plan: Plan::new(catalog) });
        Ok(ResultSet::done(Command::StartBatch))
    }

    async fn run_batch(&mut self) -> Result<ResultSet> {
        let Some(batch) = self.batch.take() else {
            return Err(
                state_error("there is no batch to run").with_hint("start one with START BATCH DDL")
            );
        };
        if batch.statements.is_empty() {
            return Ok(ResultSet::done(Command::RunBatch));
        }
        let receipt = self.apply_noted(&batch.statements, &batch.texts, Default::default()).await?;
        Ok(ResultSet::done(Command::RunBatch).committed(receipt))
    }
}

/// The error hint that explains how to end a batch.
const END: &str = "RUN BATCH runs its statements, ABORT BATCH discards them";
