//! Vector indexes (N1 to N10). Entries lie in *leaves*, each around a centroid. A search reads the
//! nearest leaves, and a job splits those that have grown.
//!
//! ```text
//! section  leaf  row key    value
//! head                      a random token, which each change of a leaf replaces
//! leaf     id               the centroid, a limit, and whether it drains
//! entry    id    row key    the vector's code, and the stored columns
//! locator        row key    the id of the entry's leaf
//! note     id    row key    whether an entry was removed; asks the job to count the leaf
//! closed                    nothing; the first leaf is gone
//! ```
//! The section and the leaf form the first key part. The other parts are those of the row's key,
//! or NULL. An index without a head has one leaf, so a new or truncated one needs no rows.
//!
//! | file | job |
//! |---|---|
//! | here | the keys and values of these rows |
//! | `leaves` | reads the leaves |
//! | `search` | finds the candidates of a query |
//! | `training` | computes centroids from a sample |
//! | `verify/vectors`, `write/vectors`, `jobs/balance` | the checker, the writer and the job |

mod leaves;
mod search;
pub(crate) mod training;

pub use proto::vectors::{Metric, dot, squared_distance};
pub use search::{Breadth, Candidates, Search};

use crate::catalog::vectors::{Known, Leaf};
use crate::catalog::{Path, Table, TableIndex};
use crate::encoding::key::decode_part;
use crate::encoding::row::{self, Cell, Cells};
use crate::error::{Error, Result};
use crate::value::Value;
use proto::claim::Columns;
use proto::vectors::{decode, encode, floats_of, length_of};
use proto::{Key, KeyRange};

/// The ids of the cells in the rows that are no entries.
const NUMBER: u32 = 1;
const CENTROID: u32 = 2;
const LIMIT: u32 = 3;
const FLAG: u32 = 4;

/// Larger numbers would overflow in a sum of squares. They only choose leaves.
const COORDINATE_MAX: f64 = 1e15;

/// A kind of row; see the [module documentation](self). The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Section {
    Head = 1,
    Leaf = 2,
    Entry = 3,
    Locator = 4,
    Note = 5,
    Closed = 6,
}

/// A vector index with its table.
#[derive(Clone, Copy)]
pub struct Clustered<'t> {
    pub(crate) table: &'t Table,
    pub(crate) index: &'t TableIndex,
    metric: Metric,
}

/// What a row contributes to an index.
#[derive(Clone, PartialEq)]
pub(crate) struct Indexed {
    /// The vector by which a leaf is chosen.
    pub position: Vec<f32>,
    /// The value of the entry.
    pub entry: proto::Value,
}

/// Whether an index with this metric has an entry for a vector.
pub fn is_indexable(metric: Metric, vector: &[f64]) -> bool {
    vector.iter().all(|float| float.is_finite())
        && (metric != Metric::Cosine || vector.iter().any(|float| *float != 0.0))
}

impl<'t> Clustered<'t> {
    /// Returns `None` for an index of another kind.
    pub fn of(table: &'t Table, index: &'t TableIndex) -> Option<Clustered<'t>> {
        Some(Clustered { table, index, metric: index.definition().vectors.as_ref()?.metric })
    }

    pub(crate) fn path(self) -> &'t Path {
        self.index.path()
    }

    pub(crate) fn known(self) -> &'t Known {
        &self.index.known
    }

    /// No job sees a temporary table, so its index keeps one leaf.
    pub(crate) fn is_temporary(self) -> bool {
        self.table.is_temporary()
    }

    pub(crate) fn is_spherical(self) -> bool {
        self.metric == Metric::Cosine
    }

    /// The id of the column with the vectors.
    fn column(self) -> u32 {
        self.index.definition().key[0].column
    }

    /// The vector of an indexed row. Under cosine, it has the length 1.
    fn vector(self, row: &[Value]) -> Option<Vec<f64>> {
        let Value::Array(elements) = &row[*self.index.indexed().first()?] else { return None };
        let float = |element: &Value| match element {
            Value::Float32(float) => Some(f64::from(*float)),
            Value::Float64(float) => Some(*float),
            _ => None,
        };
        let mut vector = elements.iter().map(float).collect::<Option<Vec<f64>>>()?;
        if self.index.required().iter().any(|column| row[*column].is_null())
            || !is_indexable(self.metric, &vector)
        {
            return None;
        }
        if self.is_spherical() {
            // The first division keeps the squares in range.
            let largest = vector.iter().fold(0.0, |most, float| float.abs().max(most));
            vector.iter_mut().for_each(|float| *float /= largest);
            let length = length_of(&vector);
            vector.iter_mut().for_each(|float| *float /= length);
        }
        Some(vector)
    }

    /// See [`Indexed::position`]. A row without an entry has none.
    pub(crate) fn position(self, row: &[Value]) -> Option<Vec<f32>> {
        self.vector(row).as_deref().map(narrowed)
    }

    /// About the same, from an entry's code.
    pub(crate) fn coded_position(self, entry: &[u8]) -> Option<Vec<f32>> {
        decode(entry, self.column())
    }

    /// Returns `None` if the index omits the row.
    pub(crate) fn indexed(self, row: &[Value]) -> Result<Option<Indexed>> {
        let Some(vector) = self.vector(row) else { return Ok(None) };
        let storing = &self.index.definition().storing;
        let columns = self.table.columns().iter().map(|column| column.id).zip(row);
        let stored = columns.filter(|(id, _)| storing.contains(id));
        let mut cells =
            Vec::from_iter(stored.filter_map(|(id, value)| Some((id, testable(value)?))));
        cells.push((self.column(), Value::Bytes(encode(&vector))));
        cells.sort_unstable_by_key(|(id, _)| *id);
        let entry = value(&cells)?;
        Ok(Some(Indexed { position: narrowed(&vector), entry }))
    }

    fn prefix(self, section: Section, leaf: u64) -> Vec<u8> {
        let part = [&[section as u8][..], &leaf.to_be_bytes()].concat();
        self.path().layout().encode_prefix(&[Value::Bytes(part)])
    }

    /// The keys of a section that belong to one leaf.
    pub(crate) fn range(self, section: Section, leaf: u64) -> KeyRange {
        KeyRange::prefix(&self.prefix(section, leaf))
    }

    /// All keys of a section.
    pub(crate) fn section(self, section: Section) -> KeyRange {
        KeyRange { start: self.prefix(section, 0).into(), end: self.range(section, u64::MAX).end }
    }

    /// The key of a row that belongs to no row of the table.
    pub(crate) fn single(self, section: Section, leaf: u64) -> Key {
        let mut key = self.prefix(section, leaf);
        for part in 1..self.path().layout().parts() {
            self.path().layout().append(&mut key, part, &Value::Null, false);
        }
        key.into()
    }

    /// The key of an entry, a locator or a note, for the row with this key.
    pub(crate) fn key(self, section: Section, leaf: u64, row: &[u8]) -> Result<Key> {
        let mut parts = Vec::new();
        self.table.layout().split(row, &mut parts).ok_or_else(|| self.damaged())?;
        let mut key = self.prefix(section, leaf);
        parts.iter().for_each(|part| key.extend_from_slice(part));
        Ok(key.into())
    }

    pub(crate) fn locator(self, row: &[u8]) -> Result<Key> {
        self.key(Section::Locator, 0, row)
    }

    /// The leaf and the row's key in a key of the index.
    pub(crate) fn split(self, key: &[u8]) -> Result<(u64, Key)> {
        let (mut parts, mut row) = (Vec::new(), Vec::with_capacity(key.len()));
        self.path().layout().split(key, &mut parts).ok_or_else(|| self.damaged())?;
        let Some(Value::Bytes(first)) = decode_part(parts[0]) else { return Err(self.damaged()) };
        let leaf = first.last_chunk().ok_or_else(|| self.damaged())?;
        self.table.layout().splice(&mut row, parts[1..].iter().copied());
        Ok((u64::from_be_bytes(*leaf), row.into()))
    }

    /// Reads the value of the head, or of a locator.
    pub(crate) fn number(self, value: &[u8]) -> Result<u64> {
        match Cells::new(value)?.next().transpose()? {
            Some((NUMBER, Cell::Int64(number))) => Ok(number.cast_unsigned()),
            _ => Err(self.damaged()),
        }
    }

    pub(crate) fn damaged(self) -> Error {
        Error::internal(format!("vector index `{}` is damaged", self.index.name()))
            .with_hint("ALTER VECTOR INDEX … REBUILD, or REINDEX INDEX, builds it again")
    }
}

/// A stored value only serves the filters of servers (R9), which treat a STRING as BYTES.
fn testable(value: &Value) -> Option<Value> {
    match value {
        Value::String(text) => Some(Value::Bytes(text.as_bytes().to_vec())),
        Value::Int64(_)
        | Value::Date(_)
        | Value::Timestamp(_)
        | Value::Numeric(_)
        | Value::Bytes(_) => Some(value.clone()),
        _ => None,
    }
}

fn narrowed(vector: &[f64]) -> Vec<f32> {
    vector.iter().map(|float| float.clamp(-COORDINATE_MAX, COORDINATE_MAX) as f32).collect()
}

fn value(cells: &[(u32, Value)]) -> Result<proto::Value> {
    Ok(row::encode(cells.iter().map(|(id, value)| (*id, value)))?.into())
}

/// The value of the head, or of a locator.
pub(crate) fn number_value(number: u64) -> Result<proto::Value> {
    value(&[(NUMBER, number.cast_signed().into())])
}

/// The value of a note, or of the row that closes the first leaf.
pub(crate) fn flag_value(is_set: bool) -> Result<proto::Value> {
    value(&[(FLAG, is_set.into())])
}

impl Leaf {
    /// The columns that change while the leaf exists.
    pub fn state() -> Columns {
        Columns::of([LIMIT, FLAG])
    }

    pub fn encode(&self) -> Result<proto::Value> {
        let centroid = Vec::from_iter(self.centroid.iter().flat_map(|float| float.to_le_bytes()));
        let limit = self.limit.cast_signed();
        value(&[
            (CENTROID, centroid.into()),
            (LIMIT, limit.into()),
            (FLAG, self.is_draining.into()),
        ])
    }

    pub fn decode(id: u64, value: &[u8]) -> Result<Leaf> {
        let mut leaf = Leaf::new(id, Vec::new());
        for cell in Cells::new(value)? {
            match cell? {
                (CENTROID, Cell::Bytes(bytes)) => leaf.centroid = floats_of(bytes),
                (LIMIT, Cell::Int64(limit)) => leaf.limit = limit.cast_unsigned(),
                (FLAG, Cell::Bool(is_draining)) => leaf.is_draining = is_draining,
                _ => {}
            }
        }
        Ok(leaf)
    }
}

/// Whether a leaf drains, or a note stands for a removed entry.
pub(crate) fn has_flag(value: &[u8]) -> Result<bool> {
    Ok(Cells::new(value)?.any(|cell| cell == Ok((FLAG, Cell::Bool(true)))))
}
