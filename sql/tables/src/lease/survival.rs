//! Decides whether a transaction survives a schema change (G31).
//!
//! It does if the change spares all that it has used. The transaction then behaves as if it had run
//! under the later catalog from its start.

use crate::catalog::{Catalog, Object, ObjectKind, Rights, TEMPORARY_IDS, Table};
use crate::plants;
use proto::plant::has_fault;
use std::collections::BTreeSet;
use std::sync::Arc;
use txn::client::ReadWrite;

/// The id that stands for every table and object. A statement that shows the schema uses it.
pub const WHOLE_SCHEMA: u32 = u32::MAX;
/// The id that stands for the built-in functions, which a new function of the schema can hide.
pub const BUILT_IN_FUNCTIONS: u32 = u32::MAX - 1;

/// Whether a transaction that has relied on one catalog can continue with a later one.
pub(super) fn survives(txn: &ReadWrite, earlier: &Catalog, later: &Catalog) -> bool {
    if txn.isolation().is_read_committed() {
        return keeps_written_tables(txn, earlier, later);
    }
    let attempt = Attempt { txn, uses: txn.uses(), earlier, later };
    // Such a transaction goes on with the earlier views and rights.
    if txn.isolation().keeps_first_catalog() {
        let mut texts = earlier.objects.iter().filter(|object| object.has_text());
        return keeps_written_tables(txn, earlier, later)
            && !texts.any(|object| attempt.is_lost(object))
            && attempt.keeps_rights();
    }
    (later.is_dropped, &later.time_zone) == (earlier.is_dropped, &earlier.time_zone)
        && attempt.uses_only_known()
        && earlier.tables().all(|table| attempt.is_spared(table))
        && earlier.objects.iter().all(|object| !attempt.is_lost(object))
        && !attempt.has_hidden_function()
        && attempt.keeps_rights()
}

/// The rule at the PostgreSQL port below SERIALIZABLE, where an earlier read need not stay right.
fn keeps_written_tables(txn: &ReadWrite, earlier: &Catalog, later: &Catalog) -> bool {
    // A lock protects the same rows as long as the table has its name and its keys.
    let has_same_keys = |old: &Table| {
        later
            .by_id(old.id())
            .is_some_and(|new| (new.name(), new.range()) == (old.name(), old.range()))
    };
    let is_lost = |old: &Arc<Table>| {
        !later.keeps(earlier, old)
            && (txn.has_written_in(&old.range())
                || txn.has_locked(&old.range().start) && !has_same_keys(old))
    };
    !earlier.tables().any(is_lost)
}

struct Attempt<'a> {
    txn: &'a ReadWrite,
    /// The ids of the tables and objects that its statements have bound.
    uses: BTreeSet<u32>,
    earlier: &'a Catalog,
    later: &'a Catalog,
}

impl Attempt<'_> {
    /// A statement may have used a table that is newer than `earlier`. It may have changed in any way.
    fn uses_only_known(&self) -> bool {
        let Attempt { txn, earlier, .. } = self;
        let is_known = |id: &u32| {
            *id == BUILT_IN_FUNCTIONS
                || TEMPORARY_IDS.contains(id)
                || earlier.by_id(*id).is_some()
                || earlier.objects.by_id(*id).is_some()
        };
        let newest = earlier.tables().flat_map(|table| key_ids(table)).max().unwrap_or(0);
        self.uses.iter().all(is_known)
            && !txn.has_touched(|id| (newest + 1..TEMPORARY_IDS.start).contains(id))
    }

    /// A change that was undone has still told its client whether the rules of tied tables allow it.
    /// It may have reached the tables that are interleaved in its own.
    fn has_written(&self, table: &Table) -> bool {
        let parent = |table: &&Table| Some(&**self.earlier.by_id(table.interleave()?.parent)?);
        let mut family = std::iter::successors(Some(table), parent);
        self.txn.has_written_in(&table.range())
            || self.txn.has_undone() && family.any(|table| self.has_read(table))
    }

    fn has_read(&self, table: &Table) -> bool {
        if has_fault(plants::READ_TABLE_NOT_RECORDED) {
            return false;
        }
        self.uses.contains(&table.id())
            || key_ids(table).any(|key_id| self.txn.has_touched(|id| *id == key_id))
    }

    fn is_spared(&self, table: &Arc<Table>) -> bool {
        if self.has_written(table) {
            self.later.keeps(self.earlier, table)
        } else {
            self.later.keeps_definition(table) || !self.has_read(table)
        }
    }

    /// Whether the attempt has used an object that the later catalog has changed or dropped.
    fn is_lost(&self, old: &Object) -> bool {
        if self.later.objects.by_id(old.id) == Some(old) || old.has_no_effect() {
            return false;
        }
        let mut written = self.earlier.tables().filter(|table| self.has_written(table));
        let draws_from_it = |table: &Arc<Table>| {
            table.columns().iter().any(|column| column.sequence == Some(old.id))
        };
        match old.kind {
            ObjectKind::Role(_) => false, // see `keeps_rights`
            ObjectKind::Bundle(_) => true,
            ObjectKind::ChangeStream(_) => {
                written.any(|table| !table.definition().watches.is_empty())
            }
            ObjectKind::Sequence(_) => self.uses.contains(&old.id) || written.any(draws_from_it),
            _ => self.uses.contains(&old.id),
        }
    }

    fn has_hidden_function(&self) -> bool {
        let is_new_function = |object: &Object| {
            object.function().is_some() && self.earlier.objects.by_id(object.id).is_none()
        };
        self.uses.contains(&BUILT_IN_FUNCTIONS) && self.later.objects.iter().any(is_new_function)
    }

    fn keeps_rights(&self) -> bool {
        let Some(earlier) = &self.earlier.rights else { return true };
        Rights::of(&earlier.role, self.later).is_ok_and(|later| later.cover(earlier))
    }
}

/// The ids with which the keys of a table and of its indexes begin.
fn key_ids(table: &Table) -> impl Iterator<Item = u32> {
    let indexes = table.indexes().iter().map(|index| index.path());
    indexes.chain([table.path()]).map(|path| path.id())
}
