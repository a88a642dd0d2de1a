//! The entries of a secondary index.
//!
//! ```text
//! entry in a range of its own    index:u32 count:u8 part …
//! interleaved entry              key of the ancestor row, index:u32 part …
//! ```
//! The key parts are the indexed columns. An interleaved entry omits the columns that are already
//! in the ancestor row's key. If the index is not UNIQUE, the remaining primary key columns follow.
//! An entry in a UNIQUE index can therefore be found from the indexed values alone. If an index is
//! interleaved in its own table, the indexed row itself serves as the ancestor row.
//!
//! The one indexed column of a search index is its first `TOKENLIST`, and stands for a
//! [term](crate::search) of any of them. Its entries have no values. It still lists all its columns as
//! stored, so that writers read them, and no statement drops them.
//!
//! In a [vector index](crate::vectors), the one indexed column stands for a section and a leaf.

use super::definition::{Column, Definition, Index, KeyColumn, Phase};
use super::path::{Path, is_ambiguous};
use super::table::{levels, place_of};
use super::vectors::Known;
use crate::encoding::Prefix;
use crate::encoding::key::{KeyLayout, Level};
use crate::error::{Error, Result};
use crate::search::{self, TokenList};
use crate::value::{Row, Value};
use proto::Key;

/// A secondary index with the layout of its entries.
#[derive(Clone, Debug)]
pub struct TableIndex {
    definition: Index,
    path: Path,
    /// The positions of the indexed columns in the table.
    indexed: Vec<usize>,
    /// The positions of the columns that are not NULL in any row with an entry.
    required: Vec<usize>,
    /// For a search index, the positions of its `TOKENLIST` columns.
    lists: Vec<usize>,
    /// For a vector index, its leaves.
    pub(crate) known: Known,
}

impl TableIndex {
    /// Creates an index. `tables` lists the indexed table's ancestors, root first, followed by the
    /// table itself.
    pub(super) fn new(
        prefix: Prefix,
        table: &Definition,
        index: &Index,
        tables: &[&Definition],
    ) -> Result<TableIndex> {
        let columns = &table.columns;
        let mut key: Vec<KeyColumn> = index.key.clone();
        let is_new = |part: &&KeyColumn| !index.key.iter().any(|own| own.column == part.column);
        let others: Vec<KeyColumn> = table.key.iter().filter(is_new).copied().collect();
        if !index.unique {
            key.extend(&others);
        }
        let mut above = Vec::new();
        if let Some(ancestor) = index.interleaved_in {
            let depth = tables.iter().position(|table| table.id == ancestor);
            let depth = depth.ok_or_else(|| {
                Error::internal(format!("the parent of index `{}` is missing", index.name))
            })?;
            above = levels(&tables[..=depth]);
        }
        let placed: usize = above.iter().map(|level| level.parts.len()).sum();
        let parts = key[placed..].iter().map(|part| part.desc).collect();
        above.push(Level { table: table.key_id(index.id), parts });
        let layout = KeyLayout::new(above).within(prefix).with_nulls_last(index.has_nulls_last);
        let mut used = index.key.iter().map(|part| &part.column).chain(&index.storing);
        if !index.is_written() && used.any(|id| table.column(*id).is_none()) {
            // A repair has dropped the index. The layout suffices to find and delete its entries.
            let path = Path::new(columns, layout, Vec::new(), Vec::new());
            let (indexed, required, lists, known) = Default::default();
            let definition = index.clone();
            return Ok(TableIndex { definition, path, indexed, required, lists, known });
        }
        let place = |id: u32| place_of(columns, id, &index.name);
        let parts = key.iter().map(|part| place(part.column)).collect::<Result<Vec<usize>>>()?;
        let stored = index.storing.iter().copied();
        let stored = stored.chain(others.iter().filter(|_| index.unique).map(|part| part.column));
        let mut packed = stored.map(place).collect::<Result<Vec<usize>>>()?;
        packed.extend(parts.iter().filter(|place| is_ambiguous(&columns[**place].data_type)));
        packed.sort_unstable();
        packed.dedup();
        let filtered = index.key.iter().filter(|_| index.null_filtered).map(|part| part.column);
        let lists = index.search.iter().flat_map(|search| &search.lists).copied();
        Ok(TableIndex {
            required: filtered
                .chain(index.filter.iter().copied())
                .map(place)
                .collect::<Result<_>>()?,
            lists: lists.map(place).collect::<Result<_>>()?,
            known: Known::default(),
            definition: index.clone(),
            path: Path::new(columns, layout, parts.clone(), packed),
            indexed: parts[..index.key.len()].to_vec(),
        })
    }

    /// Returns the definition.
    pub fn definition(&self) -> &Index {
        &self.definition
    }

    /// Returns the name as declared.
    pub fn name(&self) -> &str {
        &self.definition.name
    }

    /// Whether queries can use the index.
    pub fn is_public(&self) -> bool {
        self.definition.phase == Phase::Public
    }

    /// Returns the layout of the entries.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the positions of the indexed columns.
    pub fn indexed(&self) -> &[usize] {
        &self.indexed
    }

    /// Returns the entry for a row, or `None` if the index omits the row. In a vector index, the
    /// row does not decide the key, so this is `None` too.
    ///
    /// # Errors
    /// `Limit` if the key is too long.
    pub fn entry(&self, columns: &[Column], row: &[Value]) -> Result<Option<(Key, proto::Value)>> {
        if self.is_vector() || self.required.iter().any(|column| row[*column].is_null()) {
            return Ok(None);
        }
        let key = self
            .path
            .encode_key(row)
            .map_err(|error| error.within(format!("index `{}`", self.name())))?;
        Ok(Some((key, self.path.encode_value(columns, row)?)))
    }

    /// The positions of the columns that are not NULL in any row with an entry.
    pub fn required(&self) -> &[usize] {
        &self.required
    }

    /// The positions of the `TOKENLIST` columns of a search index. An ordinary index has none.
    pub fn lists(&self) -> &[usize] {
        &self.lists
    }

    /// Whether this is a vector index.
    pub fn is_vector(&self) -> bool {
        self.definition.vectors.is_some()
    }

    /// Whether queries can read the index in place of its table.
    pub fn is_readable(&self) -> bool {
        self.is_public() && self.lists.is_empty() && !self.is_vector()
    }

    /// Whether two versions of a row certainly have the same entries.
    pub(crate) fn is_unaffected(&self, old: &[Value], new: &[Value]) -> bool {
        use Value::{Bool, Bytes, Date, Int64, Null, String, Timestamp, Uuid};
        // Equal values of other types can have different bytes.
        let is_same = |column: &usize| {
            matches!(
                old[*column],
                Null | Bool(_) | Int64(_) | String(_) | Bytes(_) | Date(_) | Timestamp(_) | Uuid(_)
            ) && old[*column] == new[*column]
        };
        self.path.columns().chain(&self.required).chain(&self.lists).all(is_same)
    }

    /// Returns all entries for a row, in no order. A search index has one for each term.
    pub(crate) fn entries(
        &self,
        columns: &[Column],
        row: &[Value],
    ) -> Result<Vec<(Key, proto::Value)>> {
        if self.lists.is_empty() || self.required.iter().any(|column| row[*column].is_null()) {
            return Ok(Vec::from_iter(self.entry(columns, row)?));
        }
        let value = proto::Value::from(crate::encoding::row::encode(std::iter::empty())?);
        let rest = self.path.parts()[1..].iter().map(|column| row[*column].clone());
        let mut key: Row = [Value::Null].into_iter().chain(rest).collect();
        let mut entries = Vec::new();
        for list in &self.lists {
            let Value::Bytes(tokens) = &row[*list] else { continue };
            for term in TokenList::decode(tokens)?.terms() {
                key[0] = Value::Bytes(search::key_of(columns[*list].id, term));
                entries.push((self.path.layout().encode(&key)?, value.clone()));
            }
        }
        Ok(entries)
    }

    /// Returns the indexed values of a row.
    pub fn values(&self, row: &[Value]) -> Row {
        self.indexed.iter().map(|column| row[*column].clone()).collect()
    }
}

impl Index {
    /// Whether a foreign key can rely on this index, assuming that the index begins with the right
    /// columns.
    ///
    /// The referenced table needs a UNIQUE index on exactly the referenced columns. That index may
    /// leave out rows with NULL, because nothing refers to them. The referring table needs an index
    /// that contains all its rows.
    pub(crate) fn serves_foreign_key(&self, is_referenced: bool) -> bool {
        self.phase == Phase::Public
            && self.vectors.is_none()
            && if is_referenced {
                self.unique
                    && self.filter.iter().all(|id| self.key.iter().any(|part| part.column == *id))
            } else {
                !self.is_sparse()
            }
    }
}
