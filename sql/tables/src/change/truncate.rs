//! `TRUNCATE` as a schema change: the tables and their indexes get new key ids (Z14).

use super::Draft;
use crate::catalog::work::pending;
use crate::catalog::{Catalog, Definition, Table};
use crate::plants;
use proto::plant::has_fault;

impl Catalog {
    /// Whether new key ids have the same effect as deleting all rows of these tables.
    pub(crate) fn can_replace_keys(&self, ids: &[u32]) -> bool {
        let dropping = self.dropping();
        let stands_alone = |table: &Table| {
            let definition = table.definition();
            let mut parents = self.tables().chain(&dropping).filter_map(|other| other.interleave());
            definition.parent.is_none()
                && parents.all(|link| link.parent != table.id())
                && definition.indexes.iter().all(|index| index.interleaved_in.is_none())
                && definition.watches.is_empty()
                && pending(definition).is_empty()
                && self.referring(table.id()).iter().all(|other| ids.contains(&other.id()))
        };
        ids.iter().all(|id| self.by_id(*id).is_some_and(|table| stands_alone(table)))
    }
}

impl Draft<'_> {
    /// Gives new key ids to all these tables, or to none. The draft must be empty.
    pub(crate) fn replace_keys(&mut self, ids: &[u32]) {
        if !self.catalog.can_replace_keys(ids) {
            return;
        }
        for table in Vec::from_iter(ids.iter().filter_map(|id| self.by_id(*id).cloned())) {
            let indexes = table.indexes.iter().filter(|_| !has_fault(plants::OLD_KEY_ID_WRITTEN));
            let paths = [table.id].into_iter().chain(indexes.map(|index| index.id));
            let key_ids = Vec::from_iter(paths.map(|id| (id, self.take_id())));
            let old_keys = key_ids.iter().map(|(id, new)| (table.key_id(*id), *new)).collect();
            self.set(Definition { key_ids, old_keys, ..table });
        }
    }

    /// Notes that a job has removed the rows under a table's old keys. Returns `false` if another
    /// job has done so first.
    pub(crate) fn forget_old_keys(&mut self, cleared: &Definition) -> bool {
        let table = self.by_id(cleared.id).filter(|table| table.old_keys == cleared.old_keys);
        let Some(table) = table.cloned() else { return false };
        self.set(Definition { old_keys: Vec::new(), ..table });
        true
    }
}
