//! The table locks of DDL, in PostgreSQL's modes (G46).

use crate::catalog::{Catalog, Definition, Table};
use crate::change::edit::TableEdit;
use crate::change::{Change, Draft, TableChange};
use crate::error::Result;
use crate::formula::Formulas;
use proto::locking::TableMode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What statements would do to a catalog.
#[derive(Clone, Default)]
pub struct Survey {
    /// The existing tables to lock, by their ids.
    pub locks: BTreeMap<u32, (Arc<Table>, TableMode)>,
    /// Whether they change anything.
    pub has_effect: bool,
    /// Whether they change a temporary table, view or sequence.
    pub has_temporary: bool,
    /// Whether they change anything stored.
    has_stored: bool,
}

impl Survey {
    /// Adds the changes of one statement.
    ///
    /// # Errors
    /// A change is invalid.
    pub fn add(
        &mut self,
        catalog: &Arc<Catalog>,
        changes: &[Change],
        formulas: &dyn Formulas,
    ) -> Result<()> {
        let mut draft = Draft::plan(catalog.clone());
        draft.is_transactional = true;
        for change in changes {
            draft.apply_checked(change, formulas)?;
            self.add_locks(catalog, &draft, change);
            // A later change may fail only because this draft runs no jobs.
            for id in draft.objects_changed().chain(draft.touched()) {
                self.note_change(draft.is_temporary(id));
            }
        }
        self.has_effect |= !draft.is_empty() || draft.has_notes();
        Ok(())
    }

    /// Notes a change of a temporary element, or of a stored one.
    pub fn note_change(&mut self, is_temporary: bool) {
        self.has_temporary |= is_temporary;
        self.has_stored |= !is_temporary;
    }

    /// Whether they change something temporary, and concern nothing stored.
    pub fn has_only_temporary(&self) -> bool {
        self.has_temporary && !self.has_stored && self.locks.is_empty()
    }

    /// Adds the lock on one table. A temporary one needs none.
    pub fn lock(&mut self, table: &Arc<Table>, mode: TableMode) {
        if !table.is_temporary() {
            let (_, known) = self.locks.entry(table.id()).or_insert((table.clone(), mode));
            *known = mode.max(*known);
        }
    }

    /// Adds the locks for a change that a draft has applied.
    pub(super) fn add_locks(&mut self, catalog: &Catalog, draft: &Draft<'_>, change: &Change) {
        for id in draft.touched() {
            let (old, new) = (catalog.by_id(id), draft.by_id(id));
            let mut lock = |id: u32, mode| catalog.by_id(id).map(|table| self.lock(table, mode));
            if let Some(old) = old {
                lock(id, mode_of(change, old.definition(), new));
            }
            let [was, is] = [old.map(|old| old.definition()), new]
                .map(|of| BTreeSet::from_iter(of.into_iter().flat_map(Definition::related)));
            is.difference(&was).for_each(|id| _ = lock(*id, TableMode::ShareRowExclusive));
            was.difference(&is).for_each(|id| _ = lock(*id, TableMode::AccessExclusive));
        }
    }
}

/// At least `SHARE` if the table's writers are concerned.
fn mode_of(change: &Change, old: &Definition, new: Option<&Definition>) -> TableMode {
    let mut alteration =
        if let Change::AlterTable { change, .. } = change { Some(change) } else { None };
    if let Some(TableChange::IfExists(inner)) = alteration {
        alteration = Some(inner);
    }
    match (change, alteration) {
        (
            Change::CreateIndex(_)
            | Change::CreateSearchIndex(_)
            | Change::CreateVectorIndex(..)
            | Change::RebuildIndex(_),
            _,
        )
        | (_, Some(TableChange::Edit(TableEdit::Validate(_)))) => TableMode::Share,
        (Change::CreateTable(_), _) | (_, Some(TableChange::AddForeignKey(_))) => {
            TableMode::ShareRowExclusive
        }
        _ if new.is_some_and(|new| new.for_writers() == old.for_writers()) => {
            TableMode::ShareUpdateExclusive
        }
        _ => TableMode::AccessExclusive,
    }
}
