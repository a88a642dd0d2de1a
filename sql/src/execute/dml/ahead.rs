//! Reads the keys of a batch of statements before the first one runs (W10, K13).

use super::Change;
use super::search::Statement;
use crate::execute::transaction::Transaction;
use crate::parser::dml::is_default;
use crate::parser::{Ast, Dml, Insert, InsertSource};
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::program::Program;
use futures::future::{BoxFuture, join, join_all};
use std::sync::Arc;
use tables::catalog::Access;
use tables::write::Ahead;

#[doc(hidden)]
impl Transaction {
    /// Locks and reads the rows that these statements name by their keys, in one round trip. An
    /// error is left for its statement to find.
    pub fn read_ahead<'a>(
        &'a self,
        statements: &'a [(&'a Parsed, &'a Params)],
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let is_read_committed = self.txn.isolation().is_read_committed();
            if is_read_committed && self.txn.begin_statement(false).await.is_err() {
                return;
            }
            let _newest = self.txn.allow_newest();
            self.txn.read_newest();
            let Ok(pin) = self.enter().await else { return };
            let catalog = pin.catalog();
            let Some(mut ahead) = Ahead::new(&self.txn, catalog) else { return };
            let mut searches = Vec::new();
            for &(parsed, params) in statements.iter().take_while(|(of, _)| !of.has_steps()) {
                let change = Change::new(self, Statement { parsed, catalog, params });
                let added = match parsed.statement() {
                    Ast::Dml(Dml::Insert(insert), _) => change.add_keys(insert, &mut ahead).await,
                    Ast::Dml(..) => change.add_search(&mut ahead, &mut searches).await,
                    _ => None,
                };
                let Some(()) = added else { break };
            }
            let searches = searches.iter().map(|(change, search)| change.found(search));
            let _ = join(ahead.read_for_batch(), join_all(searches)).await;
        })
    }
}

impl<'c> Change<'c> {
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

    /// Adds the key of an `UPDATE` or `DELETE`. A search through a unique index must run instead.
    async fn add_search(
        self,
        ahead: &mut Ahead<'_>,
        searches: &mut Vec<(Change<'c>, Arc<Program>)>,
    ) -> Option<()> {
        let (table, search) = self.statement().table_and_search().ok()?;
        match search.plan.lock_of_only_row() {
            Some(need) if search.plan.can_run_ahead() => {
                let run = search.start(self.context(false), Vec::new()).await.ok()?;
                run.only_key().await.into_iter().for_each(|key| ahead.search(table, key, need));
            }
            None if search.plan.can_run_ahead() && !self.txn.has_arbiter() => {
                searches.push((self, search));
            }
            _ => {}
        }
        Some(())
    }
}
