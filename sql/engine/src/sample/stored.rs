//! The stored form of a sample: one row, in the encoding of a table's rows (K1).
//!
//! | cell | content |
//! |---|---|
//! | 0 | the number of rows in the table |
//! | 1, 2 | the timestamp, and the id of the table's keys |
//! | 3 | the block of each sampled row, in two bytes |
//! | 4, 5 | the ids of the table's columns, and the names of their types |
//! | from 6 | the values of each column; none if it is omitted |

use super::{ROWS_MAX, Sample, Sampled};
use scalar::Datum;
use std::collections::BTreeMap;
use tables::catalog::{Column, Table};
use tables::encoding::row::{Cells, encode};
use tables::{Result, Row, Value};

/// The most bytes of a stored sample.
const BYTES_MAX: usize = 256 << 10;
/// The bytes that it needs for each column, besides the values.
const COLUMN_BYTES: usize = 48;
/// A table has fewer rows.
const TABLE_ROWS_MAX: f64 = 1e18;

/// The rows that a sampler has drawn from a table with about `rows` rows.
pub(super) struct Drawn {
    pub rows: f64,
    pub blocks: Vec<Vec<Row>>,
}

impl Drawn {
    /// Omits what exceeds the size: first the widest columns without an index, and then rows.
    pub(super) fn into_sample(self, table: &Table, at: u64) -> Result<Sample> {
        let numbered = (0..)
            .zip(&self.blocks)
            .flat_map(|(block, rows)| rows.iter().map(move |row| (block, row)));
        let mut rows: Vec<(u16, &Row)> = numbered.collect();
        let columns =
            Vec::from_iter(table.columns().iter().enumerate().filter(|(_, of)| !of.filling));
        let is_indexed = |position: &usize| {
            let mut indexes = table.indexes().iter();
            table.path().parts().contains(position)
                || indexes.any(|index| {
                    index.indexed().contains(position) || index.required().contains(position)
                })
        };
        let mut kept =
            Vec::from_iter(columns.iter().filter(|(_, of)| can_sample(of)).map(|(at, _)| *at));
        loop {
            let bytes_of = |position: &usize| {
                encode(rows.iter().map(|(_, row)| (0, &row[*position]))).map(|bytes| bytes.len())
            };
            let sized = kept.iter().map(|at| Ok((!is_indexed(at), bytes_of(at)?, *at)));
            let mut sized = sized.collect::<Result<Vec<_>>>()?;
            sized.sort_unstable();
            let mut total = 2 * ROWS_MAX + COLUMN_BYTES * (columns.len() + 1);
            total += sized.iter().map(|(_, bytes, _)| bytes).sum::<usize>();
            while let Some((_, bytes, _)) =
                sized.pop_if(|(is_plain, ..)| *is_plain && total > BYTES_MAX)
            {
                total -= bytes;
            }
            kept = sized.into_iter().map(|(.., position)| position).collect();
            if total <= BYTES_MAX || rows.is_empty() {
                break;
            }
            rows = rows.into_iter().skip(1).step_by(2).collect();
        }
        let sampled = |(position, column): (usize, &Column)| {
            let rows = rows.iter().take(if kept.contains(&position) { ROWS_MAX } else { 0 });
            let values = rows.map(|(_, row)| Datum::from(&row[position])).collect();
            (column.id, Sampled { data_type: column.data_type, values, order: Default::default() })
        };
        Ok(Sample {
            rows: self.rows,
            at,
            path: table.path().id(),
            blocks: rows.iter().map(|(block, _)| *block).collect(),
            columns: columns.into_iter().map(sampled).collect(),
            distinct: Default::default(),
        })
    }
}

fn can_sample(column: &Column) -> bool {
    column.data_type.has_order() && !column.data_type.has_tokens()
}

impl Sample {
    /// The row that stores the sample.
    ///
    /// # Errors
    /// A value cannot be encoded.
    pub fn encode(&self) -> Result<Vec<u8>> {
        let columns = || self.columns.values();
        let head = [
            Value::Float64(self.rows),
            Value::Int64(self.at.cast_signed()),
            Value::Int64(self.path.into()),
            Value::Bytes(self.blocks.iter().flat_map(|block| block.to_le_bytes()).collect()),
            Value::Array(self.columns.keys().map(|id| Value::Int64((*id).into())).collect()),
            Value::Array(columns().map(|column| column.data_type.to_string().into()).collect()),
        ];
        let values = columns().map(|Sampled { data_type, values, .. }| {
            let of = scalar::Type::from(data_type);
            Value::Array(values.iter().map(|value| value.to_value(&of)).collect())
        });
        let cells = Vec::from_iter(head.into_iter().chain(values));
        encode((0..).zip(&cells))
    }

    /// Reads a stored sample, with those of its columns that the table still has. Returns `None` if
    /// it is damaged.
    pub fn decode(row: &[u8], table: &Table) -> Option<Sample> {
        let (mut reader, mut cells) = (Cells::new(row).ok()?, Vec::new());
        while reader.read_id().ok()?.is_some() {
            cells.push(reader.read_exact().ok()?);
        }
        let [
            Value::Float64(rows @ 0.0..TABLE_ROWS_MAX),
            Value::Int64(at),
            Value::Int64(path),
            Value::Bytes(blocks),
            Value::Array(ids),
            Value::Array(types),
            values @ ..,
        ] = &cells[..]
        else {
            return None;
        };
        let blocks =
            Vec::from_iter(blocks.as_chunks().0.iter().map(|two| u16::from_le_bytes(*two)));
        (blocks.len() <= ROWS_MAX && blocks.len() as f64 <= *rows).then_some(())?;
        let mut columns = BTreeMap::new();
        for ((id, name), values) in ids.iter().zip(types).zip(values) {
            let (Value::Int64(id), Value::String(name), Value::Array(values)) = (id, name, values)
            else {
                return None;
            };
            let column = table.definition().column(u32::try_from(*id).ok()?);
            if let Some(column) = column.filter(|column| column.data_type.to_string() == *name) {
                let data_type = column.data_type;
                let fits =
                    |value: &Value| value.type_of().is_none_or(|own| own.same_kind(&data_type));
                let is_whole = values.len() == blocks.len() && can_sample(column);
                (values.is_empty() || is_whole && values.iter().all(fits)).then_some(())?;
                let values = values.iter().map(Datum::from).collect();
                columns.insert(column.id, Sampled { data_type, values, order: Default::default() });
            }
        }
        let (at, path) = (at.cast_unsigned(), u32::try_from(*path).ok()?);
        Some(Sample { rows: *rows, at, path, blocks, columns, distinct: Default::default() })
    }
}
