//! `CREATE INDEX`, `ALTER INDEX` and `DROP INDEX`, and index [`Phase`] transitions.

use super::alter::column;
use super::draft::Draft;
use super::statement::{AlterIndex, Change, CreateIndex};
use super::table::{key_columns, limit};
use crate::catalog::SameName;
use crate::catalog::Table;
use crate::catalog::clauses::Commented;
use crate::catalog::{Definition, Index, KeyColumn, Phase, Unknown, unknown_column};
use crate::error::{Code, Error, ErrorKind, Result, nearest};

/// The maximum number of indexes per table (as in Cloud Spanner).
pub const INDEXES_MAX: usize = 128;

impl Draft<'_> {
    pub(super) fn create_index(&mut self, statement: &CreateIndex) -> Result<()> {
        let name = &self.index_name_of(statement);
        if statement.if_not_exists && self.table_of_index(name).is_some() {
            return Ok(());
        }
        self.check_qualified("index", name)?;
        self.check_free(name).map_err(|error| {
            error.with_hint("CREATE INDEX IF NOT EXISTS keeps the existing index")
        })?;
        let mut table = self.table(&statement.table)?.clone();
        check_schema_of_index(name, &table.name)?;
        check_count(&table)?;
        if statement.columns.is_empty() {
            return Err(Error::new(
                Code::InvalidDefinition,
                format!("index `{name}` has no columns"),
            ));
        }
        let key = match statement.clauses.vectors {
            Some(_) => super::vectors::key_of(statement, &table)?,
            None => key_columns(&format!("index `{name}`"), &statement.columns, &table.columns)?,
        };
        let storing = stored_columns(statement, &table)?;
        let named = key.iter().map(|part| &part.column).chain(&storing);
        let mut computed = named.filter_map(|id| table.column(*id)).filter(|of| of.serves_index);
        if let Some(taken) = computed.find(|of| table.indexes.iter().any(|i| i.has_column(of.id))) {
            return Err(Error::unknown_column(&table.name, &taken.name));
        }

        let vectors = statement.clauses.vectors.clone();
        let mut index = Index {
            key,
            storing,
            unique: statement.unique,
            null_filtered: statement.null_filtered,
            has_nulls_last: self.catalog.dialect == crate::catalog::Dialect::Postgres
                && vectors.is_none(),
            vectors,
            ..self.plain_index(name, &table)
        };
        set_filter(&mut index, &table, &statement.not_null)?;
        if let Some(ancestor) = &statement.interleave_in {
            index.interleaved_in = Some(self.interleave_index(&table, &index, ancestor)?);
        }
        table.indexes.push(index);
        self.set(table);
        Ok(())
    }

    /// A new index without columns and clauses.
    pub(super) fn plain_index(&mut self, name: &str, table: &Definition) -> Index {
        Index {
            id: self.take_id(),
            name: name.to_owned(),
            synonym: None,
            phase: if self.is_new(table.id) { Phase::Public } else { Phase::Building },
            key: Vec::new(),
            storing: Vec::new(),
            unique: false,
            null_filtered: false,
            interleaved_in: None,
            replaces: None,
            is_managed: false,
            is_constraint: false,
            is_primary: false,
            has_nulls_last: false,
            options: Vec::new(),
            search: None,
            vectors: None,
            filter: Vec::new(),
            unknown: Unknown::new(),
        }
    }

    /// Returns the id of the table that an index will be interleaved in.
    fn interleave_index(&self, table: &Definition, index: &Index, name: &str) -> Result<u32> {
        let ancestor = self.table(name)?;
        let above = |table: &&Definition| self.by_id(table.parent?.parent);
        let mut all_above = std::iter::successors(Some(table), above);
        if !all_above.any(|found| found.id == ancestor.id) {
            let message = format!(
                "index `{}` cannot be interleaved in `{}`, which is not `{}` or one of its ancestors",
                index.name, ancestor.name, table.name
            );
            return Err(Error::schema(message));
        }
        // A table's key begins with its ancestors' keys.
        if !index.key.starts_with(&table.key[..ancestor.key.len()]) {
            return Err(Error::schema(format!(
                "index `{}` must begin with the primary key of `{}` to be interleaved in it",
                index.name, ancestor.name
            )));
        }
        Ok(ancestor.id)
    }

    /// Changes an index's stored columns by creating a replacement index. Queries use the old index
    /// until the new one is filled.
    pub(super) fn alter_index(&mut self, statement: &AlterIndex) -> Result<()> {
        let AlterIndex { name, column, is_added } = statement;
        let (table, old) = self.settled_index(name)?;
        let old = &old;
        let names = table.columns.iter().map(|column| &column.name[..]);
        let id = table.column_named(column).map(|column| column.id);
        let id = id.ok_or_else(|| unknown_column(&table.name, column, names))?;
        super::unique::check_alterable(old)?;
        let is_computed =
            |part: &KeyColumn| table.column(part.column).is_some_and(|of| of.serves_index);
        if table.shapes.iter().any(|(id, _)| *id == old.id) || old.key.iter().any(is_computed) {
            return Err(Error::unsupported(
                "ALTER INDEX is not supported for an index with these clauses",
            ));
        }
        if old.search.is_some() || old.vectors.is_some() {
            let altered =
                if old.search.is_some() { super::search::altered } else { super::vectors::altered };
            let new = altered(&table, old, id, *is_added)?;
            self.replace_index(table, old.id, new);
            return Ok(());
        }
        if old.filter.contains(&id) && !is_added {
            return Err(Error::schema(format!(
                "the WHERE clause of index `{name}` needs column `{column}`"
            )));
        }
        let mut storing = old.storing.clone();
        let is_contained =
            storing.contains(&id) || old.key.iter().chain(&table.key).any(|part| part.column == id);
        if *is_added && is_contained {
            let message = format!("index `{name}` contains column `{column}` already");
            return Err(Error::schema(message));
        } else if *is_added {
            storing.push(id);
        } else if storing.contains(&id) {
            storing.retain(|stored| *stored != id);
        } else {
            let message = format!("index `{name}` does not store column `{column}`");
            return Err(Error::new(Code::UnknownObject, message).with_column(column));
        }
        self.replace_index(table, old.id, Index { storing, ..old.clone() });
        Ok(())
    }

    /// Finds an index that no successor is about to replace, and its table.
    pub(super) fn settled_index(&self, name: &str) -> Result<(Definition, Index)> {
        let table = self.table_of_index(name).ok_or_else(|| self.no_index(name))?;
        let is_named = |index: &&Index| index.is_written() && index.is_named(name);
        let [index] = Vec::from_iter(table.indexes.iter().filter(is_named))[..] else {
            return Err(Error::schema(format!("index `{name}` is being changed"))
                .with_hint("SHOW JOBS shows the progress"));
        };
        Ok((table.clone(), index.clone()))
    }

    /// Adds the successor of the index with the id `old`.
    pub(super) fn replace_index(&mut self, mut table: Definition, old: u32, new: Index) {
        let is_new = self.is_new(table.id);
        let successor = Index {
            id: self.take_id(),
            phase: if is_new { Phase::Public } else { Phase::Building },
            replaces: (!is_new).then_some(old),
            ..new
        };
        let shape = table.shapes.iter().find(|(id, _)| *id == old);
        table.shapes.extend(shape.map(|(_, shape)| (successor.id, shape.clone())));
        let comment = table.comments.iter().find(|(subject, _)| *subject == Commented::Index(old));
        table
            .comments
            .extend(comment.map(|(_, text)| (Commented::Index(successor.id), text.clone())));
        if is_new {
            table.indexes.retain(|index| index.id != old);
        }
        table.indexes.push(successor);
        self.set(table);
    }

    pub(super) fn no_index(&self, name: &str) -> Error {
        if self.object(name).is_some_and(|object| object.vector_index().is_some()) {
            return Error::schema(format!("vector index `{name}` has no entries yet"))
                .with_hint("ALTER VECTOR INDEX … REBUILD, or REINDEX INDEX, builds it");
        }
        let all = self.tables().flat_map(|table| &table.indexes);
        let near = nearest(name, all.map(|index| &index.name[..]));
        let error = Error::unknown_object("index", name);
        match near {
            Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
            None => error,
        }
    }

    /// Refuses an index of another kind than a statement names.
    pub(super) fn check_kind_of_index(&self, name: &str, kind: super::IndexKind) -> Result<()> {
        use super::IndexKind::{Search, Vector};
        let mut indexes = self.table_of_index(name).into_iter().flat_map(|table| &table.indexes);
        let found = match indexes.find(|index| index.is_written() && index.is_named(name)) {
            Some(index) if index.search.is_some() => Some(Search),
            Some(index) => index.vectors.as_ref().map(|_| Vector),
            None if self.object(name).is_some_and(|of| of.vector_index().is_some()) => Some(Vector),
            None => return Ok(()),
        };
        if found == Some(kind) {
            return Ok(());
        }
        let word = if kind == Search { "search" } else { "vector" };
        Err(Error::schema(format!("`{name}` is not a {word} index")))
    }

    pub(super) fn drop_index(&mut self, name: &str, if_exists: bool) -> Result<()> {
        let Some(table) = self.table_of_index(name) else {
            if if_exists {
                return Ok(());
            }
            return Err(self.no_index(name));
        };
        let mut table = table.clone();
        let written = table.indexes.iter_mut().filter(|index| index.is_written());
        for index in written.filter(|index| index.is_named(name)) {
            index.phase = Phase::Leaving;
        }
        if let Some(key) = self.unsupported_key(&table) {
            let message = format!("cannot drop index `{name}`: foreign key `{key}` needs it");
            return Err(Error::schema(message).with_hint("drop the foreign key first"));
        }
        self.set(table);
        Ok(())
    }

    /// Drops the columns that these statements have added for an index which does not exist.
    pub(crate) fn release_abandoned_columns(&mut self, statements: &[Change]) {
        for (name, column) in statements.iter().filter_map(Change::column_of_index) {
            let Some(old) = self.find(name) else { continue };
            let mut table = old.clone();
            table.remove_unindexed(|of| of.name == column);
            if table != *old {
                self.set(table);
            }
        }
    }

    /// Moves an index to its next phase. If `to` is `None`, removes the index from its table's
    /// definition, in which case the entries must already have been deleted. Returns `false` if the
    /// index has already left the phase `from`.
    pub fn advance_index(&mut self, id: u32, from: Phase, to: Option<Phase>) -> bool {
        let has = |table: &&Definition| {
            table.indexes.iter().any(|index| index.id == id && index.phase == from)
        };
        let Some(mut table) = self.tables().find(has).cloned() else { return false };
        match to {
            Some(phase) => {
                let mut replaced = None;
                for index in table.indexes.iter_mut().filter(|index| index.id == id) {
                    index.phase = phase;
                    replaced = index.replaces.take();
                }
                let is_done = phase == Phase::Public;
                let old = table.indexes.iter_mut().filter(|old| Some(old.id) == replaced);
                old.filter(|_| is_done).for_each(|old| old.phase = Phase::Leaving);
            }
            None => table.remove_indexes(|index| index.id == id),
        }
        self.set(table);
        true
    }
}

/// Checks that an index whose name begins with a schema is in the schema of its table.
pub(super) fn check_schema_of_index(index: &str, table: &str) -> Result<()> {
    let Some((schema, _)) = index.split_once('.') else { return Ok(()) };
    if table.split_once('.').is_some_and(|(own, _)| own.is_same_name(schema)) {
        return Ok(());
    }
    Err(Error::schema(format!("index `{index}` must be in the schema of its table `{table}`")))
}

pub(super) fn check_count(table: &Definition) -> Result<()> {
    if table.indexes.iter().filter(|index| index.is_written()).count() >= INDEXES_MAX {
        return Err(limit(format!("a table can have at most {INDEXES_MAX} indexes")));
    }
    Ok(())
}

/// The ids of named columns.
pub(super) fn ids_of<'n>(
    table: &Definition,
    names: impl IntoIterator<Item = &'n String>,
) -> Result<Vec<u32>> {
    let id = |name: &String| {
        Ok(table.columns[column(table, name).map_err(super::table::in_definition)?].id)
    };
    names.into_iter().map(id).collect()
}

/// Sets the columns of `WHERE`. If the clause omits the rows that `NULL_FILTERED` omits, the index
/// gets that flag too, so that older programs can use it.
fn set_filter(index: &mut Index, table: &Definition, names: &[String]) -> Result<()> {
    let ids = ids_of(table, names)?;
    let keys = index.key.iter().chain(&table.key).map(|part| part.column);
    let contained: Vec<u32> = keys.chain(index.storing.iter().copied()).collect();
    if let Some((name, _)) = names.iter().zip(&ids).find(|(_, id)| !contained.contains(id)) {
        let message = format!("index `{}` lacks column `{name}` of its WHERE clause", index.name);
        return Err(Error::schema(message).with_hint("add the column to STORING"));
    }
    index.filter = ids;
    index.null_filtered |= Table::filter_implies_null_filtered(table, index);
    Ok(())
}

fn stored_columns(statement: &CreateIndex, table: &Definition) -> Result<Vec<u32>> {
    let mut stored = Vec::new();
    for name in &statement.storing {
        let names = table.columns.iter().map(|column| &column.name[..]);
        let column = table
            .column_named(name)
            .ok_or_else(|| super::table::in_definition(unknown_column(&table.name, name, names)))?;
        let is_indexed = statement.columns.iter().any(|(indexed, _)| indexed.is_same_name(name));
        let is_key = table.key.iter().any(|part| part.column == column.id);
        if (is_indexed || is_key) && column.declared.is_some() {
            continue;
        }
        if is_indexed || is_key || stored.contains(&column.id) {
            let message = format!("index `{}` contains column `{name}` anyway", statement.name);
            return Err(Error::new(ErrorKind::Schema, message)
                .with_hint("leave it out of the STORING clause"));
        }
        stored.push(column.id);
    }
    Ok(stored)
}
