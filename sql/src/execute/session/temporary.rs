//! Decides which schema changes concern the session's temporary tables (G51).

use super::Session;
use crate::execute::transaction::ddl_locks::needs_in;
use crate::parser::{Ast, SchemaCommand};
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::ResultSet;
use language::googlesql::strict;
use tables::{Error, ErrorKind, Result};

impl Session {
    /// Runs DDL outside a transaction. Only a transaction changes temporary tables, and replaces
    /// a table.
    pub(super) async fn define_outside(
        &mut self,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        if let Ast::Schema(SchemaCommand::Creation(creation)) = parsed.statement() {
            if self.database.is_strict() {
                let what = if creation.is_temporary { "TEMP" } else { "OR REPLACE" };
                let hint = "write CREATE TABLE and DROP TABLE";
                return Err(strict::refusal(format!("CREATE {what} TABLE"), hint));
            }
            return self.define_atomically(parsed, params).await;
        }
        if self.database.temporary_tables().is_none() {
            return self.define_online(parsed, params).await;
        }
        let catalog = self.database.catalog().await;
        // An online change would find the hidden table under that name.
        if catalog.any_hidden().is_some()
            || needs_in(parsed, &catalog, &self.database.schema).has_temporary()
        {
            return self.define_atomically(parsed, params).await;
        }
        let is_temporary = |error: &Error| {
            let table = error.table().and_then(|name| catalog.find(name));
            error.kind() == ErrorKind::UnknownTable && table.is_some_and(|of| of.is_temporary())
        };
        match self.define_online(parsed, params).await {
            // The transaction gives the real reason.
            Err(error) if is_temporary(&error) => self.define_atomically(parsed, params).await,
            result => result,
        }
    }

    async fn define_online(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        match (parsed.statement(), parsed.postgres_ddl()) {
            (_, Some(ddl)) => Box::pin(self.define(ddl, parsed, params)).await,
            (Ast::Schema(SchemaCommand::CreateTableAs(statement)), _) => {
                Box::pin(self.create_table_as(statement, &[], true, parsed, params)).await
            }
            _ => Box::pin(self.change_schema(parsed)).await,
        }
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
}
