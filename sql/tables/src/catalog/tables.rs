//! The maps in which a catalog finds its tables. Successive catalogs share unchanged tables (Z15).

use super::work::pending;
use super::{Definition, Record, Table};
use crate::encoding::Prefix;
use crate::{Error, Result};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use truetime::Timestamp;

/// Tables by a name in lower case.
type Named = BTreeMap<Arc<str>, Arc<Table>>;
/// For a table's id, the tables that depend on it, in the order of their ids.
type Dependent = BTreeMap<u32, Vec<Arc<Table>>>;

#[derive(Clone, Debug, Default)]
pub(super) struct Tables {
    pub by_id: BTreeMap<u32, Arc<Table>>,
    pub by_name: Named,
    pub synonyms: Named,
    /// The table of each index.
    pub indexes: Named,
    pub with_jobs: Named,
    /// The tables with enforced foreign keys.
    pub referring: Dependent,
    pub children: Dependent,
    /// Dropped tables, which are kept until their rows are deleted.
    pub dropping: BTreeMap<u32, Arc<Table>>,
}

impl Tables {
    /// Adds a record's table as it is at `since`. `by_id` finds its ancestors.
    pub fn add<'d>(
        &mut self,
        record: &Record,
        (prefix, since, time_zone): (Prefix, Timestamp, &Option<Arc<str>>),
        by_id: &dyn Fn(u32) -> Option<&'d Definition>,
    ) -> Result<()> {
        let (definition, is_used) = match (record.at(since), &record.before) {
            (Some(definition), _) => (definition, true),
            (None, Some(dropped)) if since >= record.from => (dropped, false),
            (None, _) => return Ok(()), // not in use yet
        };
        let mut table = Table::new(prefix, definition.clone(), &ancestors(definition, by_id)?)?;
        table.needs = record.needs.write;
        table.time_zone = time_zone.clone();
        let table = Arc::new(table);
        if !is_used {
            self.dropping.insert(table.id(), table);
            return Ok(());
        }
        self.each_name(definition, |map, name| drop(map.insert(name.into(), table.clone())));
        self.each_list(definition, |list| {
            list.insert(list.partition_point(|other| other.id() < table.id()), table.clone());
        });
        self.by_id.insert(table.id(), table);
        Ok(())
    }

    pub fn remove(&mut self, id: u32) {
        self.dropping.remove(&id);
        if let Some(table) = self.by_id.remove(&id) {
            self.each_name(table.definition(), |map, name| drop(map.remove(name)));
            self.each_list(table.definition(), |list| list.retain(|other| other.id() != id));
        }
    }

    fn each_name(&mut self, table: &Definition, visit: impl Fn(&mut Named, &str)) {
        let visit = |map: &mut Named, name: &String| visit(map, &name.to_lowercase());
        for index in table.indexes.iter().filter(|index| index.is_written()) {
            index
                .synonym
                .iter()
                .chain([&index.name])
                .for_each(|name| visit(&mut self.indexes, name));
        }
        table.synonyms.iter().for_each(|name| visit(&mut self.synonyms, name));
        visit(&mut self.by_name, &table.name);
        if !pending(table).is_empty() {
            visit(&mut self.with_jobs, &table.name);
        }
    }

    fn each_list(&mut self, table: &Definition, visit: impl Fn(&mut Vec<Arc<Table>>)) {
        let visit = |map: &mut Dependent, id| {
            visit(map.entry(id).or_default());
            if map[&id].is_empty() {
                map.remove(&id);
            }
        };
        let enforced = table.foreign_keys.iter().filter(|key| key.is_enforced());
        for referenced in BTreeSet::from_iter(enforced.map(|key| key.table)) {
            visit(&mut self.referring, referenced);
        }
        table.parent.iter().for_each(|link| visit(&mut self.children, link.parent));
    }
}

/// Returns the ancestors of an interleaved table, root first.
fn ancestors<'d>(
    table: &Definition,
    by_id: &dyn Fn(u32) -> Option<&'d Definition>,
) -> Result<Vec<&'d Definition>> {
    let mut ancestors = Vec::new();
    let mut parent = table.parent;
    while let Some(interleave) = parent {
        let above = by_id(interleave.parent).ok_or_else(|| {
            Error::internal(format!("the parent of table `{}` is missing", table.name))
        })?;
        if ancestors.iter().any(|known: &&Definition| known.id == above.id) {
            return Err(Error::internal(format!("table `{}` is its own ancestor", table.name)));
        }
        ancestors.insert(0, above);
        parent = above.parent;
    }
    Ok(ancestors)
}
