//! Schema changes.

use super::{Session, state_error};
use crate::execute::strict;
use crate::parser::Ast;
use crate::parser::SchemaCommand;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use proto::request::Receipt;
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
        let applied = self.apply_noted(&[change], parsed.text.to_string()).await;
        let receipt = applied.map_err(|error| error.at(position))?;
        Ok(ResultSet::done(tag).committed(receipt))
    }

    pub(super) async fn apply_changes(&mut self, changes: &[Change]) -> Result<Receipt> {
        let receipt = self.run_changes(changes).await?.effective_receipt();
        self.has_committed(receipt.clone());
        Ok(receipt)
    }

    /// Applies changes, and records their text for `SHOW SCHEMA HISTORY` if they have an effect.
    pub(super) async fn apply_noted(
        &mut self,
        changes: &[Change],
        text: String,
    ) -> Result<Receipt> {
        let made = self.run_changes(changes).await?;
        let receipt = made.effective_receipt();
        self.has_committed(receipt.clone());
        if made.from.is_some() {
            Box::pin(self.database.note_schema_change(receipt.timestamp, text)).await;
        }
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
