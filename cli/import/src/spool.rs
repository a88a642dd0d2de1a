//! Keeps converted rows until they can be written, in the order of their keys or of their arrival.

use crate::batches::{Batch, Batches, FileRow};
use crate::columns::{Columns, Matched, Omitted};
use crate::encoded::{EncodedBatch, Encoding};
use crate::file::rows::ReadError;
use bytes::Bytes;
use postcard::{DeserializerError, UnexpectedEnd};
use sql::EncodedRow;
use sql::sorter::{Sorted, Sorter, TemporaryFiles};
use sql::{Error, Row, Value};
use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::mpsc;

pub type Sender = mpsc::Sender<Result<Batch, ReadError>>;

/// The first byte of a record. An encoded row follows behind its line.
const VALUES: u8 = 0;
const ENCODED: u8 = 1;
const ENCODED_HEAD_BYTES: usize = 9;

/// The first byte of a value in a record. Small integers are the commonest cells, and skip serde.
const SMALL: u8 = 0;
const OTHER: u8 = 1;

/// Where batches end.
#[derive(Clone, Copy)]
pub enum Cut {
    Rows(usize),
    /// Large batches, for rows whose keys ascend.
    Sorted {
        rows: usize,
        bytes: usize,
    },
}

pub struct Spool {
    sorter: Sorter,
    /// The lists of columns that rows have had. A record names its list by the position.
    shapes: Vec<Arc<Matched>>,
    positions: HashMap<Vec<usize>, usize>,
    record: Vec<u8>,
    /// The number of rows.
    pub rows: u64,
    /// `None` if the table's writer must see the values of all rows.
    encoding: Option<Encoding>,
}

impl Spool {
    /// Rows beyond `memory_bytes` go to a temporary file.
    pub fn new(memory_bytes: usize, encoding: Option<Encoding>) -> Spool {
        Spool {
            sorter: Sorter::new(Arc::new(TemporaryFiles::unlimited()), memory_bytes),
            shapes: Vec::new(),
            positions: HashMap::new(),
            record: Vec::new(),
            rows: 0,
            encoding,
        }
    }

    /// Adds a row. Rows with equal keys keep their order.
    pub fn push(
        &mut self,
        key: &[u8],
        line: u64,
        matched: &Arc<Matched>,
        values: &[Value],
    ) -> Result<(), Error> {
        let head = (VALUES, line, self.shape(matched), values.len());
        self.record.clear();
        postcard::to_extend(&head, &mut self.record).map_err(damaged)?;
        for value in values {
            match value {
                Value::Int64(number) if let Ok(small) = i32::try_from(*number) => {
                    let [a, b, c, d] = small.to_le_bytes();
                    self.record.extend_from_slice(&[SMALL, a, b, c, d]);
                }
                _ => postcard::to_extend(&(OTHER, value), &mut self.record).map_err(damaged)?,
            }
        }
        self.rows += 1;
        Ok(self.sorter.push(key, &self.record)?)
    }

    /// Adds a row as it will be stored, and returns whether that is possible.
    pub fn push_encoded(&mut self, row: &mut FileRow) -> Result<bool, Error> {
        let Some((key, value)) = self.encoding.as_ref().and_then(|of| of.encode(row)) else {
            return Ok(false);
        };
        self.record.clear();
        self.record.push(ENCODED);
        self.record.extend_from_slice(&row.line.to_le_bytes());
        self.record.extend_from_slice(&value);
        self.rows += 1;
        self.sorter.push(&key, &self.record)?;
        Ok(true)
    }

    fn shape(&mut self, matched: &Arc<Matched>) -> usize {
        if self.shapes.last().is_some_and(|last| Arc::ptr_eq(last, matched)) {
            return self.shapes.len() - 1;
        }
        *self.positions.entry(matched.written.clone()).or_insert_with(|| {
            self.shapes.push(matched.clone());
            self.shapes.len() - 1
        })
    }

    /// Starts a thread that [sends](Self::send) the rows.
    pub fn start(self, columns: Arc<Columns>, cut: Cut) -> Batches {
        let (sender, batches) = mpsc::channel(1);
        std::thread::spawn(move || {
            if let Err(error) = self.send(&columns, cut, &sender) {
                drop(sender.blocking_send(Err(failure(error))));
            }
        });
        batches
    }

    /// Sends the rows in batches. Rows get their numbers if the table has gained a column for them.
    pub fn send(self, columns: &Columns, cut: Cut, sender: &Sender) -> Result<(), Error> {
        let numbered = columns.targets.iter().position(|of| of.omitted == Omitted::RowNumber);
        let shapes = Vec::from_iter(self.shapes.iter().map(|given| Shape::of(given, numbered)));
        let (rows_max, bytes_max, is_sorted) = match cut {
            Cut::Rows(rows) => (rows, usize::MAX, false),
            Cut::Sorted { rows, bytes } => (rows, bytes, true),
        };
        let mut sorted = self.sorter.finish()?;
        let (mut number, mut repeats_last) = (0, false);
        // A batch is decoded only when there is room for it, because it is large.
        while let Ok(room) = futures::executor::block_on(sender.reserve()) {
            let records = take(&mut sorted, rows_max, bytes_max)?;
            let Some((last, _)) = records.last() else { break };
            let repeats_first = std::mem::replace(
                &mut repeats_last,
                sorted.peek().is_some_and(|(key, _)| key == last),
            );
            let is_distinct = !repeats_first
                && !repeats_last
                && records.is_sorted_by(|one, next| one.0 != next.0);
            let mut batch = Batch { is_sorted, ..Batch::default() };
            if let Some(encoding) = self.encoding.clone().filter(|_| is_distinct)
                && let Some((lines, rows)) = records.iter().map(encoded).collect()
            {
                batch.encoded = Some(EncodedBatch { encoding, rows, lines });
            } else {
                let row = |(record, number): (&Record, i64)| match self
                    .encoding
                    .as_ref()
                    .zip(encoded(record))
                {
                    Some((encoding, (line, row))) => encoding.decode(line, &row, columns),
                    None => decode(&record.1, number, &shapes, columns).map_err(damaged),
                };
                batch.rows = records.iter().zip(number + 1..).map(row).collect::<Result<_, _>>()?;
            }
            number += records.len() as i64;
            room.send(Ok(batch));
        }
        Ok(())
    }
}

/// A key and its record.
type Record = (Bytes, Bytes);

/// Takes the records of one batch. They share a buffer.
fn take(sorted: &mut Sorted, rows_max: usize, bytes_max: usize) -> Result<Vec<Record>, Error> {
    let (mut bytes, mut bounds) = (Vec::new(), Vec::new());
    while bytes.len() < bytes_max
        && bounds.len() < rows_max
        && let Some((key, record)) = sorted.peek()
    {
        let start = bytes.len();
        bytes.extend_from_slice(key);
        bytes.extend_from_slice(record);
        bounds.push([start, start + key.len(), bytes.len()]);
        sorted.advance()?;
    }
    let bytes = Bytes::from(bytes);
    Ok(bounds
        .into_iter()
        .map(|[start, middle, end]| (bytes.slice(start..middle), bytes.slice(middle..end)))
        .collect())
}

/// The line and the row of a record, if it is encoded.
fn encoded((key, record): &Record) -> Option<(u64, EncodedRow)> {
    let [ENCODED, line @ ..] = *record.first_chunk::<ENCODED_HEAD_BYTES>()? else { return None };
    Some((u64::from_le_bytes(line), (key.clone(), record.slice(ENCODED_HEAD_BYTES..))))
}

/// The columns of rows that are sent. They have the table's order, so that the writer need not copy
/// the rows.
struct Shape {
    matched: Arc<Matched>,
    /// For each value of a record, its position in the row.
    places: Vec<usize>,
}

impl Shape {
    fn of(given: &Matched, numbered: Option<usize>) -> Shape {
        let mut matched = given.clone();
        matched.written.extend(numbered.filter(|column| !given.written.contains(column)));
        matched.written.sort_unstable();
        let place = |column: &usize| matched.written.partition_point(|other| other < column);
        Shape { places: given.written.iter().map(place).collect(), matched: Arc::new(matched) }
    }
}

fn decode(
    record: &[u8],
    number: i64,
    shapes: &[Shape],
    columns: &Columns,
) -> Result<FileRow, DeserializerError<UnexpectedEnd, Infallible>> {
    let ((_, line, shape, count), mut rest) =
        postcard::take_from_bytes::<(u8, u64, usize, usize)>(record)?;
    let Shape { matched, places } = &shapes[shape];
    // The value that the record lacks is the row's number.
    let mut values = Row::from_iter(matched.written.iter().map(|_| Value::Int64(number)));
    for place in &places[..count] {
        match (rest, &mut values[*place]) {
            ([SMALL, a, b, c, d, behind @ ..], Value::Int64(number)) => {
                (*number, rest) = (i32::from_le_bytes([*a, *b, *c, *d]).into(), behind);
            }
            (_, value) => ((_, *value), rest) = postcard::take_from_bytes::<(u8, Value)>(rest)?,
        }
    }
    Ok(FileRow::new(line, String::new(), matched.clone(), values, columns))
}

fn damaged(error: impl ToString) -> Error {
    Error::internal(error.to_string())
}

/// Explains an error of a spool.
pub fn failure(error: Error) -> ReadError {
    ReadError::File(format!(
        "cannot keep its rows in {}: {}\nHint: TMPDIR names another folder, and --batch 1000 \
         imports without a copy of the rows",
        std::env::temp_dir().display(),
        error.message()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::columns::Target;
    use sql::Type;

    #[test]
    fn rows_leave_with_the_columns_in_the_order_of_the_table() {
        let mut targets = Vec::from_iter(["a", "b", "c", "d"].map(|n| Target::new(n, Type::Int64)));
        targets[1].omitted = Omitted::RowNumber;
        let columns = Columns { table: "t".into(), targets, key: vec![1], map: Vec::new() };
        let shape = |written: &[usize]| {
            Arc::new(Matched { written: written.to_vec(), ..Matched::default() })
        };
        let [large, small] = [Value::Int64(1 << 40), Value::Int64(-7)];
        let mut spool = Spool::new(1 << 10, None);
        spool
            .push(b"y", 1, &shape(&[3, 0, 2]), &[large.clone(), Value::Null, small.clone()])
            .unwrap();
        spool.push(b"x", 2, &shape(&[2, 1]), std::slice::from_ref(&large)).unwrap();
        let mut batches = spool.start(Arc::new(columns), Cut::Rows(9));
        let rows = batches.blocking_recv().unwrap().ok().unwrap().rows;
        let found =
            Vec::from_iter(rows.into_iter().map(|row| (row.matched.written.clone(), row.values)));
        let first = (vec![1, 2], vec![Value::Int64(1), large.clone()]);
        let second = (vec![0, 1, 2, 3], vec![Value::Null, Value::Int64(2), small, large]);
        assert_eq!(found, [first, second]);
    }
}
