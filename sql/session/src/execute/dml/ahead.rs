//! Reads the keys of a batch of statements before the first one runs (W10).

use super::Change;
use super::columns::assigned;
use super::search::Statement;
use crate::execute::transaction::Transaction;
use crate::parser::dml::is_default;
use crate::parser::{Ast, Dml, Insert, InsertSource};
use crate::query::Params;
use crate::query::parsed::Parsed;
use futures::future::{BoxFuture, join, join_all};
use tables::catalog::Access;
use tables::write::Ahead;

impl Transaction {
    /// Locks and reads the rows that these statements name by their keys, in one round trip. An
    /// error is left for its statement to find.
    #[doc(hidden)]
    pub fn read_ahead<'a>(
        &'a self,
        statements: &'a [(&'a Parsed, &'a Params)],
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Ok(pin) = self.enter().await else { return };
            let catalog = pin.catalog();
            let Some(mut ahead) = Ahead::new(&self.txn, catalog) else { return };
            let mut searches = Vec::new();
            for &(parsed, params) in statements {
                let statement = Statement { parsed, catalog, params };
                let change = Change::new(self, statement);
                match parsed.statement() {
                    Ast::Dml(Dml::Insert(insert), _) => {
                        let Some(()) = change.add_keys(insert, &mut ahead).await else { break };
                    }
                    Ast::Dml(dml, _) => searches.push(change.search_ahead(dml)),
                    _ => break,
                }
            }
            let _ = join(ahead.read(), join_all(searches)).await;
        })
    }
}

impl Change<'_> {
    /// Adds the keys of an `INSERT`, if its values are the same each time. Returns `None` if it is
    /// going to fail.
    async fn add_keys(&self, insert: &Insert, ahead: &mut Ahead<'_>) -> Option<()> {
        let InsertSource::Values(given) = &insert.source else { return Some(()) };
        let table = self.statement().find(&insert.table, Access::Insert(&[])).ok()?;
        let columns = self.statement().insert_columns(insert, table).ok()?;
        let values = self.statement().inserted(insert, table, &columns).ok()?;
        let is_plain = self.parsed.conflict().is_none() && !given.iter().flatten().any(is_default);
        if !is_plain || !values.plan.can_run_ahead() {
            return Some(());
        }
        let mut found = self.found(&values).await.ok()?;
        let rows = found.all().await.ok()?;
        self.fit(table, &columns, rows).ok()?;
        rows.iter().try_for_each(|row| ahead.insert(table, &columns, row, insert.kind))
    }

    /// Runs the search of an `UPDATE` or `DELETE` by key.
    async fn search_ahead(self, dml: &Dml) -> Option<()> {
        let search = match dml {
            Dml::Insert(_) => return None,
            Dml::Update(update) => {
                let table = self.statement().find(&update.table, Access::Update(&[])).ok()?;
                self.statement()
                    .updated(update, table, &assigned(self.parsed, update, table).ok()?)
                    .ok()?
            }
            Dml::Delete(delete) => {
                let table = self.statement().find(&delete.table, Access::Delete).ok()?;
                self.statement().deleted(delete, table).ok()?.0
            }
        };
        if search.plan.can_run_ahead() {
            self.found(&search).await.ok()?;
        }
        Some(())
    }
}
