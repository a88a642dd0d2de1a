//! Changes that can write more than one commit holds: `TRUNCATE` and `PARTITIONED`.

use super::Session;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use crate::query::{NO_PARAMS, Params};
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Catalog, OnDelete, Table, quoted_name};
use tables::{Code, Error};
use txn::client::TimestampBound;

impl Session {
    /// Runs an `UPDATE` or `DELETE` as one transaction for each range of keys.
    pub(super) async fn partitioned(
        &mut self,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        self.check_idle()?;
        let rows = self.database.run_partitioned(parsed, params).await?;
        self.token.observe(self.database.client.now()?.latest());
        Ok(ResultSet::changed(parsed.changed_table().map_or(Command::Update, |(tag, _)| tag), rows))
    }

    /// Runs `TRUNCATE` outside a transaction. It is atomic if one commit can delete all rows.
    pub(super) async fn truncate(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        match self.data_within(&self.timer(), parsed, params).await {
            Err(error) if error.code() == Code::Limit => {
                self.check_unblocked(parsed).await?;
                let hint =
                    "the table is too large for one commit, so many of its rows may be deleted";
                self.partitioned(parsed, params).await.map_err(|error| error.with_hint(hint))
            }
            result => result,
        }
    }

    /// Refuses to delete a table's rows in parts, if other rows could stop that halfway.
    async fn check_unblocked(&self, parsed: &Parsed) -> Result<()> {
        let Some((_, name)) = parsed.changed_table() else { return Ok(()) };
        let reads = self.database.read_only(TimestampBound::Strong).await?;
        let catalog = reads.current_catalog().await?;
        for other in blockers(&catalog, catalog.table(&parsed.table_name(&catalog, name)?)?) {
            let any = Parsed::new(&format!("SELECT 1 FROM {} LIMIT 1", quoted_name(other.name())))?;
            if !reads.run_any(&any, &NO_PARAMS).await?.collect().await?.is_empty() {
                let message = format!(
                    "table `{}` is too large for one commit, and rows of `{}` may depend on its rows",
                    name.text,
                    other.name()
                );
                return Err(Error::new(Code::Limit, message).with_hint(
                    "delete those first, or write PARTITIONED DELETE FROM … WHERE true",
                ));
            }
        }
        Ok(())
    }
}

/// The tables whose rows forbid deleting rows of a table, or rows that are deleted with them.
fn blockers<'c>(catalog: &'c Catalog, table: &Table) -> Vec<&'c Arc<Table>> {
    let mut deleted = vec![table.id()];
    let mut blockers = Vec::new();
    let mut next = 0;
    while let Some(id) = deleted.get(next).copied() {
        next += 1;
        for other in catalog.children(id).chain(catalog.referring(id)) {
            let definition = other.definition();
            let parent =
                definition.parent.filter(|link| link.parent == id).map(|link| link.on_delete);
            let keys =
                definition.foreign_keys.iter().filter(|key| key.table == id && key.is_enforced());
            for action in parent.into_iter().chain(keys.map(|key| key.on_delete)) {
                match action {
                    OnDelete::NoAction => blockers.push(other),
                    OnDelete::Cascade if deleted.contains(&other.id()) => {}
                    OnDelete::Cascade => deleted.push(other.id()),
                }
            }
        }
    }
    blockers
}
