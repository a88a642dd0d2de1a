//! `SET INTERLEAVE IN`, and what a table takes over from the tables that it depends on.

use super::Draft;
use crate::catalog::ParentRule;
use crate::catalog::{Definition, Interleave, OnDelete, Phase};
use crate::error::{Error, Result};

impl Draft<'_> {
    /// Changes whether rows need a parent row. The keys stay, so the parent cannot change.
    pub(super) fn set_interleave(
        &mut self,
        name: &str,
        parent: &str,
        on_delete: Option<OnDelete>,
    ) -> Result<()> {
        let mut table = self.table(name)?.clone();
        let parent = self.table(parent)?;
        let refuse = |why: String, hint: &str| Err(Error::schema(why).with_hint(hint));
        if table.parent.map(|own| own.parent) != Some(parent.id) {
            let why = format!("table `{name}` is not interleaved in `{}`", parent.name);
            return refuse(why, "to change the parent, create a new table and copy the rows");
        }
        if table.parent_rule.is_some_and(|rule| rule.phase == Phase::Building) {
            let why = format!("the parent rows of table `{name}` are still being checked");
            return refuse(why, "SHOW JOBS shows the progress");
        }
        // A failed check could not bring back the rows that a cascade has deleted meanwhile.
        if table.is_loose && on_delete == Some(OnDelete::Cascade) {
            let why = format!("table `{name}` cannot get PARENT and ON DELETE CASCADE at once");
            return refuse(why, "first SET INTERLEAVE IN PARENT … ON DELETE NO ACTION");
        }
        let needs_check = table.is_loose && on_delete.is_some() && !self.is_new(table.id);
        let action = on_delete.unwrap_or(OnDelete::NoAction);
        table.parent = Some(Interleave { parent: parent.id, on_delete: action });
        table.set_loose(on_delete.is_none());
        if needs_check {
            table.parent_rule = Some(ParentRule { id: self.take_id(), phase: Phase::Building });
        }
        self.set(table);
        Ok(())
    }

    /// Gives the key columns that a new table shares with its parent the parent's precision.
    pub(super) fn follow_parent(&self, table: &mut Definition) {
        let Some(parent) = table.parent.and_then(|own| self.by_id(own.parent)) else { return };
        for (own, above) in table.key.iter().zip(&parent.key) {
            let has_nanos = parent.column(above.column).is_some_and(|column| column.has_nanos);
            let columns = table.columns.iter_mut().filter(|column| column.id == own.column);
            columns.for_each(|column| column.set_nanos(has_nanos));
        }
    }

    /// Gives nanoseconds to the columns from the id `first` on, unless the parent's key or a
    /// referenced column lacks them.
    pub(super) fn give_nanos(&self, table: &mut Definition, first: u32) {
        let mut coarse = Vec::new();
        for key in table.foreign_keys.iter().filter(|key| key.table != table.id) {
            let is_coarse = |id: &u32| {
                self.by_id(key.table).and_then(|to| to.column(*id)).is_some_and(|to| !to.has_nanos)
            };
            let pairs = key.columns.iter().zip(&key.referenced);
            coarse.extend(pairs.filter(|(_, to)| is_coarse(to)).map(|(own, _)| *own));
        }
        let new = table.columns.iter_mut().filter(|column| column.id >= first);
        new.for_each(|column| column.set_nanos(!coarse.contains(&column.id)));
        self.follow_parent(table);
    }
}
