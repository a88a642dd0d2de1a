//! An access path to a table's rows, through either its primary key or an index.
//!
//! A path describes which columns its keys and values contain. For a table row, the value contains
//! all columns outside the primary key. For an index entry, it contains the `STORING` columns, and
//! the primary key columns that are not in the entry's key.
//!
//! A key encodes `-0.0` as `0.0`. So if an indexed column is `-0.0`, the entry's value contains
//! that column too. A value always contains the DECIMAL and INTERVAL columns of its key.

use super::definition::Column;
use crate::encoding::key::KeyLayout;
use crate::encoding::row::{self, Cells};
use crate::error::Result;
use crate::value::{Row, Type, Value};
use proto::{Key, KeyRange};

/// An access path to a table's rows, through either its primary key or an index. Columns are
/// identified by their position in the table.
#[derive(Clone, Debug)]
pub struct Path {
    layout: KeyLayout,
    /// The column for each key part.
    parts: Vec<usize>,
    /// For each column, the key part that contains it.
    places: Vec<Option<usize>>,
    /// The columns that the value can contain, sorted by id. These are the columns outside the key.
    /// For an index, FLOAT key columns are included too, because a key cannot hold `-0.0`.
    packed: Vec<usize>,
    /// The columns in `packed` that were added with a value for existing rows, each paired with
    /// that value. In these columns, NULL is stored explicitly instead of being omitted.
    missing: Vec<(usize, Value)>,
}

impl Path {
    pub(super) fn new(
        columns: &[Column],
        layout: KeyLayout,
        parts: Vec<usize>,
        mut packed: Vec<usize>,
    ) -> Path {
        let mut places = vec![None; columns.len()];
        for (part, column) in parts.iter().enumerate() {
            places[*column] = Some(part);
        }
        packed.sort_by_key(|index| columns[*index].id);
        let missing = packed.iter().filter(|index| places[**index].is_none());
        let missing = missing.filter_map(|index| Some((*index, columns[*index].missing_value()?)));
        let missing = missing.collect();
        let types = parts.iter().map(|column| columns[*column].data_type).collect();
        let precise = (0..parts.len()).filter(|part| columns[parts[*part]].has_nanos).collect();
        Path {
            layout: layout.with_types(types).with_nanos(precise),
            parts,
            places,
            packed,
            missing,
        }
    }

    /// Returns the key layout.
    pub fn layout(&self) -> &KeyLayout {
        &self.layout
    }

    /// The key id of the table or index, by which a lock names the path (X17).
    pub fn id(&self) -> u32 {
        self.layout.id()
    }

    /// The columns in the key, and those in the value.
    pub(super) fn columns(&self) -> impl Iterator<Item = &usize> {
        self.parts.iter().chain(&self.packed)
    }

    /// Returns the column for each key part.
    pub fn parts(&self) -> &[usize] {
        &self.parts
    }

    /// Returns, for each column, the index of the key part that contains it.
    pub fn places(&self) -> &[Option<usize>] {
        &self.places
    }

    /// Returns the columns that the value can contain, sorted by id. These are the columns outside
    /// the key. An index also lists the FLOAT columns in its key, because a key cannot hold `-0.0`.
    pub fn packed(&self) -> &[usize] {
        &self.packed
    }

    /// Returns the value to use for a column in rows that do not store it.
    pub fn missing(&self, column: usize) -> &Value {
        let found = self.missing.iter().find(|(index, _)| *index == column);
        found.map_or(&Value::Null, |(_, value)| value)
    }

    /// Whether the path contains a column.
    pub fn covers(&self, column: usize) -> bool {
        self.places[column].is_some() || self.packed.contains(&column)
    }

    /// Returns the path's key range. It may include rows from other tables with the same root
    /// table.
    pub fn range(&self) -> KeyRange {
        KeyRange::prefix(&self.layout.encode_prefix(&[]))
    }

    /// Returns a row's key values.
    pub fn key_values(&self, row: &[Value]) -> Row {
        self.parts.iter().map(|column| row[*column].clone()).collect()
    }

    /// Encodes the key of a row.
    ///
    /// # Errors
    /// `Limit` if the key is too long.
    pub fn encode_key(&self, row: &[Value]) -> Result<Key> {
        self.layout.encode_each(self.parts.iter().map(|column| &row[*column]))
    }

    /// Encodes the value of a row.
    ///
    /// # Errors
    /// `Limit` if a column value is too large. The message names the column.
    pub fn encode_value(&self, columns: &[Column], row: &[Value]) -> Result<proto::Value> {
        let needed = |index: &&usize| match &row[**index] {
            Value::Null => !self.missing(**index).is_null(),
            value => {
                self.places[**index].is_none()
                    || is_negative_zero(value)
                    || matches!(value, Value::Decimal(_) | Value::Interval(_))
            }
        };
        // The encoder stops at the first value that it rejects, so after an error `last` is that
        // value's column.
        let mut last = 0;
        let encoded = row::encode(self.packed.iter().filter(needed).map(|index| {
            last = *index;
            (columns[*index].id, &row[*index])
        }));
        encoded.map(proto::Value::from).map_err(|error| {
            let name = &columns[last].name;
            error.within(format!("column `{name}`")).with_column(name)
        })
    }

    /// Decodes the columns that the path contains, and sets the other columns to NULL. Returns
    /// `None` if the key belongs to another table or index.
    ///
    /// # Errors
    /// `Internal` if the value is damaged.
    pub fn decode(&self, columns: &[Column], key: &[u8], value: &[u8]) -> Result<Option<Row>> {
        let Some(key) = self.layout.decode(key) else { return Ok(None) };
        let mut row = vec![Value::Null; columns.len()];
        self.missing.iter().for_each(|(index, value)| row[*index] = value.clone());
        for (column, value) in self.parts.iter().zip(key) {
            row[*column] = value;
        }
        let mut packed = self.packed.iter().copied().peekable();
        let mut cells = Cells::new(value)?;
        while let Some(id) = cells.read_id()? {
            while packed.next_if(|index| columns[*index].id < id).is_some() {}
            if let Some(index) = packed.next_if(|index| columns[*index].id == id) {
                row[index] = cells.read_exact()?.recoded(&columns[index].data_type);
            } else {
                cells.read_value()?;
            }
        }
        Ok(Some(row))
    }
}

/// Whether a column of this type can be in both the key and the value of an entry.
pub(super) fn is_ambiguous(data_type: &Type) -> bool {
    matches!(data_type, Type::Float64 | Type::Float32) || has_tail(data_type)
}

/// Whether equal values of this type can differ, so that a key does not hold all of one (G9).
pub fn has_tail(data_type: &Type) -> bool {
    matches!(data_type, Type::Decimal | Type::Interval)
}

pub(super) fn is_negative_zero(value: &Value) -> bool {
    match value {
        Value::Float64(value) => *value == 0.0 && value.is_sign_negative(),
        Value::Float32(value) => *value == 0.0 && value.is_sign_negative(),
        _ => false,
    }
}
