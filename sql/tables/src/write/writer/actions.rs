//! The actions of foreign keys that change the referring rows (G33). They need no privileges.

use super::Writer;
use crate::catalog::clauses::Action;
use crate::error::Result;
use crate::value::{Row, Value};
use crate::write::references::{Released, referring};
use txn::client::ReadWrite;

impl Writer<'_> {
    /// Follows the changed keys of one constraint. One may become another's old key, so all searches
    /// see the rows from before the first action.
    pub(super) async fn follow_moved(&mut self, moved: Vec<Released>) -> Result<()> {
        let before = self.txn.as_of(self.txn.visible_writes());
        for gone in moved {
            self.change_referring(&before, gone).await?;
        }
        Ok(())
    }

    pub(super) async fn change_referring(
        &mut self,
        reader: &ReadWrite,
        gone: Released,
    ) -> Result<()> {
        // The statement does not return or count these rows.
        let aside = (self.written.take(), self.updates.take(), self.suspects.take());
        let mut resume = None;
        loop {
            let rows = gone
                .still_referring(self.catalog, referring(reader, &gone, &mut resume, 1).await?)?;
            self.references.is_acting = true;
            self.act_on(&gone, rows).await?;
            self.references.is_acting = false;
            self.relieve().await?;
            if resume.is_none() {
                break;
            }
        }
        (self.written, self.updates, self.suspects) = aside;
        self.references.end_action(gone);
        Ok(())
    }

    async fn act_on(&mut self, gone: &Released, old: Vec<Row>) -> Result<()> {
        let (table, mut new) = (&gone.from, old.clone());
        let place = |id: &u32| table.columns().iter().position(|column| column.id == *id);
        let set = Vec::from_iter(gone.foreign_key().columns.iter().filter_map(place));
        let successor = gone.successor.as_ref().filter(|_| gone.action == Action::Cascade);
        for row in &mut new {
            for (part, position) in set.iter().enumerate() {
                row[*position] = successor.map_or(Value::Null, |values| values[part].clone());
            }
        }
        if gone.action == Action::SetDefault {
            self.reset(table, &set, &mut new).await?;
        }
        let pairs = old.into_iter().zip(new).collect();
        if set.iter().all(|position| table.key_places()[*position].is_none()) {
            return self.replace_rows(table, &set, pairs);
        }
        self.move_rows(table, &set, pairs).await?;
        // The next search must find the rows under their new keys.
        self.write_entries().await
    }
}
