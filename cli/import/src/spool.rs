//! Keeps converted rows until they can be written, in the order of their keys or of their arrival.

use crate::batches::{Batch, Batches, FileRow};
use crate::columns::{Columns, Matched, Omitted};
use crate::file::rows::ReadError;
use sql::sorter::{Sorter, TemporaryFiles};
use sql::{Error, Row, Value};
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::mpsc;

pub type Sender = mpsc::Sender<Result<Batch, ReadError>>;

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
}

impl Spool {
    /// Rows beyond `memory_bytes` go to a temporary file.
    pub fn new(memory_bytes: usize) -> Spool {
        Spool {
            sorter: Sorter::new(Arc::new(TemporaryFiles::unlimited()), memory_bytes),
            shapes: Vec::new(),
            positions: HashMap::new(),
            record: Vec::new(),
            rows: 0,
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
        let fields = (line, self.shape(matched), values);
        self.record.clear();
        self.record =
            postcard::to_extend(&fields, std::mem::take(&mut self.record)).map_err(damaged)?;
        self.rows += 1;
        self.sorter.push(key, &self.record)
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
    pub fn send(mut self, columns: &Columns, cut: Cut, sender: &Sender) -> Result<(), Error> {
        let numbered = columns.targets.iter().position(|of| of.omitted == Omitted::RowNumber);
        for shape in &mut self.shapes {
            let lacking = numbered.filter(|column| !shape.written.contains(column));
            Arc::make_mut(shape).written.extend(lacking);
        }
        let (rows_max, bytes_max, is_sorted) = match cut {
            Cut::Rows(rows) => (rows, usize::MAX, false),
            Cut::Sorted { rows, bytes } => (rows, bytes, true),
        };
        let mut sorted = self.sorter.finish()?;
        let mut number = 0;
        loop {
            let mut rows = Vec::new();
            let mut bytes = 0;
            while bytes < bytes_max
                && rows.len() < rows_max
                && let Some((key, record)) = sorted.peek()
            {
                bytes += key.len() + record.len();
                number += 1;
                rows.push(decode(record, number, &self.shapes, columns).map_err(damaged)?);
                sorted.advance()?;
            }
            let batch = Batch { rows, is_sorted, refused: Vec::new() };
            if batch.rows.is_empty() || sender.blocking_send(Ok(batch)).is_err() {
                return Ok(());
            }
        }
    }
}

fn decode(
    record: &[u8],
    number: i64,
    shapes: &[Arc<Matched>],
    columns: &Columns,
) -> postcard::Result<FileRow> {
    let ((line, shape, count), mut rest) =
        postcard::take_from_bytes::<(u64, usize, usize)>(record)?;
    let matched = shapes[shape].clone();
    // A row that was decoded as a whole would have no room for its number.
    let mut values = Row::with_capacity(matched.written.len());
    for _ in 0..count {
        let (value, behind) = postcard::take_from_bytes(rest)?;
        values.push(value);
        rest = behind;
    }
    values.resize(matched.written.len(), Value::Int64(number));
    Ok(FileRow::new(line, String::new(), matched, values, columns))
}

fn damaged(error: postcard::Error) -> Error {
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
