//! Remembers the defaults of a column while a job checks its stored rows.
//!
//! `ALTER COLUMN` can tighten a rule and change the defaults at once. If a row breaks the rule, the
//! whole statement is undone. Later statements about the defaults stay in effect.

use super::alter::column;
use super::draft::Draft;
use crate::catalog::proven::length;
use crate::catalog::{Column, Defaults, Definition};
use crate::error::{Error, Result};

impl Draft<'_> {
    /// Records which defaults the column `name` needs if its check fails. `table` is the changed
    /// definition; the draft still has the previous one.
    pub(super) fn note_defaults(&self, table: &mut Definition, name: &str) -> Result<()> {
        let index = column(table, name)?;
        let id = table.columns[index].id;
        let Some(old) = self.by_id(table.id).and_then(|old| old.column(id)) else { return Ok(()) };
        let changed = &mut table.columns[index];
        let before = defaults_of(old);
        let now = defaults_of(changed);
        let data_type = changed.data_type;
        let Some(rule) = &mut changed.unchecked else { return Ok(()) };
        if before == now {
            return Ok(());
        }
        if old.unchecked.is_none() {
            rule.defaults = Some(Box::new(before));
            return Ok(());
        }
        // An earlier statement has started the check, so the new defaults must fit both types.
        let fits =
            rule.data_type.same_kind(&data_type) && length(&rule.data_type) >= length(&data_type);
        if !fits && (now.default.is_some() || now.on_update.is_some()) {
            let message =
                format!("cannot change column `{name}`: the rows are still being checked");
            return Err(Error::schema(message)
                .with_hint("write the DEFAULT in the statement that changes the type"));
        }
        let Some(former) = &mut rule.defaults else { return Ok(()) };
        if before.default != now.default || before.sequence != now.sequence {
            former.default = now.default;
            former.sequence = now.sequence;
        }
        if before.on_update != now.on_update {
            former.on_update = now.on_update;
        }
        Ok(())
    }
}

fn defaults_of(column: &Column) -> Defaults {
    Defaults {
        default: column.default.clone(),
        on_update: column.on_update.clone(),
        sequence: column.sequence,
    }
}
