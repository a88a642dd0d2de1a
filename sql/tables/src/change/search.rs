//! `CREATE SEARCH INDEX`.

use super::index::{check_count, check_schema_of_index, ids_of};
use super::statement::NewSearchIndex;
use super::{CreateIndex, Draft};
use crate::catalog::options::change_options;
use crate::catalog::{Column, Definition, Index, KeyColumn, Object, Search};
use crate::error::{Error, Result};

impl Draft<'_> {
    /// Checks the name of a new index, and returns its table. Returns `None` if nothing is to do.
    pub(super) fn table_for(&self, index: &CreateIndex) -> Result<Option<Definition>> {
        let name = &index.name;
        let is_vector_index = self.object(name).and_then(Object::vector_index).is_some();
        if index.if_not_exists && (self.table_of_index(name).is_some() || is_vector_index) {
            return Ok(None);
        }
        self.check_qualified("index", name)?;
        self.check_free(name)?;
        let table = self.table(&index.table)?;
        check_schema_of_index(name, &table.name)?;
        if index.columns.is_empty() {
            return Err(Error::schema(format!("index `{name}` has no columns")));
        }
        Ok(Some(table.clone()))
    }

    pub(super) fn create_search_index(&mut self, new: &NewSearchIndex) -> Result<()> {
        let NewSearchIndex { index: declared, partition, order, options } = new;
        let Some(mut table) = self.table_for(declared)? else { return Ok(()) };
        check_count(&table)?;
        let ordered = ids_of(&table, order.iter().map(|(name, _)| name))?;
        let parent = declared.interleave_in.as_ref().map(|name| self.table(name)).transpose()?;
        let search = Search {
            lists: ids_of(&table, declared.columns.iter().map(|(name, _)| name))?,
            storing: ids_of(&table, &declared.storing)?,
            partition: ids_of(&table, partition)?,
            order: ordered.iter().copied().zip(order.iter().map(|(_, desc)| *desc)).collect(),
            interleaved_in: parent.map(|parent| parent.id),
        };
        let other =
            search.lists.iter().filter_map(|id| table.column(*id)).find(|of| !of.is_tokenlist());
        if let Some(Column { name, .. }) = other {
            let message =
                format!("column `{name}` of search index `{}` is no TOKENLIST", declared.name);
            return Err(Error::schema(message).with_hint(
                "index a column such as TOKENLIST AS (TOKENIZE_FULLTEXT(text)) HIDDEN",
            ));
        }
        let filter = ids_of(&table, &declared.not_null)?;
        let mut index = Index { filter, ..self.plain_index(&declared.name, &table) };
        lay_out(&mut index, &table, search);
        change_options(&mut index.options, options);
        table.indexes.push(index);
        self.set(table);
        Ok(())
    }
}

/// Gives an index the clauses of a search index, and the key and stored columns that follow from them.
fn lay_out(index: &mut Index, table: &Definition, search: Search) {
    let Search { lists, storing, partition, order, .. } = &search;
    let mut used = [&lists[..], storing, partition, &index.filter].concat();
    used.extend(order.iter().map(|(id, _)| *id));
    used.retain(|id| *id != lists[0] && table.key.iter().all(|part| part.column != *id));
    used.sort_unstable();
    used.dedup();
    (index.key, index.storing) = (vec![KeyColumn { column: lists[0], desc: false }], used);
    index.search = Some(search);
}

/// A search index with one column more or less. A `TOKENLIST` is indexed, and any other is stored.
pub(super) fn altered(table: &Definition, old: &Index, id: u32, is_added: bool) -> Result<Index> {
    let (mut new, mut search) = (old.clone(), old.search.clone().unwrap_or_default());
    let is_list = table.column(id).is_some_and(Column::is_tokenlist);
    let ids = if is_list { &mut search.lists } else { &mut search.storing };
    let problem = match (ids.contains(&id), is_added) {
        (true, true) => "already has",
        (false, false) => "does not have",
        (true, false) if is_list && ids.len() == 1 => "has no other TOKENLIST than",
        _ => {
            ids.retain(|own| *own != id);
            ids.extend(is_added.then_some(id));
            lay_out(&mut new, table, search);
            return Ok(new);
        }
    };
    let column = table.column(id).map_or("", |column| &column.name);
    Err(Error::schema(format!("search index `{}` {problem} column `{column}`", old.name)))
}
