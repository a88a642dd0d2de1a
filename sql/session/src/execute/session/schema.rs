//! Schema changes.

use super::{Session, state_error};
use crate::execute::strict;
use crate::parser::Ast;
use crate::parser::SchemaCommand;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use proto::request::Receipt;
use std::sync::Arc;
use tables::Error;
use tables::Result;
use tables::internal::{Change, Plan};

impl Session {
    pub(super) async fn change_schema(&mut self, parsed: &Parsed) -> Result<ResultSet> {
        if self.in_transaction() {
            return Err(state_error("the schema cannot change inside a transaction")
                .with_hint("run COMMIT or ROLLBACK first"));
        }
        let change = parsed.schema_change();
        let change = change.ok_or_else(|| Error::internal("not a schema change"))?;
        self.check_supported(&change).await?;
        let schema = &self.database.schema;
        if self.database.is_strict() {
            strict::check_change(parsed, &Plan::new(schema.newest().await), schema.formulas())?;
        }
        let tag = Command::of(&change);
        let position = match parsed.statement() {
            Ast::Schema(SchemaCommand::DropTable { name, .. }) => name.position,
            _ => None,
        };
        let applied = self.apply_noted(&[change], std::slice::from_ref(&parsed.text)).await;
        let receipt = applied.map_err(|error| error.at(position))?;
        Ok(ResultSet::done(tag).committed(receipt))
    }

    pub(super) async fn apply_changes(&mut self, changes: &[Change]) -> Result<Receipt> {
        let receipt = self.run_changes(changes, &mut Vec::new()).await?.effective_receipt();
        self.has_committed(receipt.clone());
        Ok(receipt)
    }

    /// Applies changes, and records those with an effect for `SHOW SCHEMA HISTORY`. The record has
    /// the time of the first, so that a restore to an earlier time has none of them.
    pub(super) async fn apply_noted(
        &mut self,
        changes: &[Change],
        texts: &[Arc<str>],
    ) -> Result<Receipt> {
        let mut commits = Vec::new();
        let made = self.run_changes(changes, &mut commits).await;
        let first = commits.first().copied();
        let (at, count) = match &made {
            Ok(made) => {
                (made.from.and(first.or(Some(made.effective_receipt().timestamp))), texts.len())
            }
            Err(_) => (first, commits.len().min(texts.len())),
        };
        if let Some(at) = at {
            Box::pin(self.database.note_schema_change(at, texts[..count].join("; "))).await;
        }
        let receipt = made?.effective_receipt();
        self.has_committed(receipt.clone());
        Ok(receipt)
    }

    /// Refuses a new view or function that Meridian cannot run. Only a batch accepts one.
    pub(super) async fn check_supported(&self, change: &Change) -> Result<()> {
        let Some(name) = change.declared_text() else { return Ok(()) };
        let schema = &self.database.schema;
        let before = schema.newest().await;
        let mut plan = Plan::new(before.clone());
        plan.add(change, schema.formulas())?;
        let catalog = plan.catalog()?;
        let former = before.objects.find(name);
        let declared = catalog.objects.find(name).filter(|new| Some(*new) != former);
        declared.map_or(Ok(()), |object| schema.formulas().resolve(&catalog, object).map(drop))
    }
}
