//! Brings the rows of a large file into the order of their keys, in large batches (I3).
//!
//! In an empty table, such batches have no stored key between their own. The servers then write
//! each as a whole file (I1). The sort is stable, so the last line of a key still wins.

use crate::batches::{Batch, Batches, FileRow};
use crate::columns::{Columns, Matched};
use crate::file::rows::ReadError;
use crate::sort::Sorter;
use sql::Row;
use sql::catalog::Table;
use std::collections::HashMap;
use std::io;
use std::sync::{Arc, OnceLock};
use tokio::sync::mpsc;

/// A file with no more rows than this keeps its order.
const UNSORTED_ROWS_MAX: usize = 20_000;
/// The memory for sorting. A larger file needs a temporary file.
const RUN_BYTES: usize = 48 << 20;
/// A batch ends at this size, or when its rows, entries and references have this many keys.
const BATCH_BYTES: usize = 2 << 20;
const BATCH_KEYS: usize = 80_000;

type Sender = mpsc::Sender<Result<Batch, ReadError>>;

/// The number of sorted rows, once all are read.
pub type Total = Arc<OnceLock<u64>>;

/// Reorders the batches of one file.
pub struct KeyOrder {
    table: Arc<Table>,
    columns: Arc<Columns>,
    total: Total,
    /// The lists of columns that rows have had. A record names its list by the position.
    shapes: Vec<Arc<Matched>>,
    positions: HashMap<Vec<usize>, usize>,
}

impl KeyOrder {
    pub fn new(table: Arc<Table>, columns: Arc<Columns>, total: Total) -> KeyOrder {
        KeyOrder { table, columns, total, shapes: Vec::new(), positions: HashMap::new() }
    }

    /// Starts a thread that passes on the rows of `batches`. If those end with an error, that error
    /// follows the rows before it.
    pub fn start(self, batches: Batches) -> Batches {
        let (sender, sorted) = mpsc::channel(1);
        std::thread::spawn(move || {
            if let Err(error) = self.run(batches, &sender) {
                let folder = std::env::temp_dir();
                let reason = format!(
                    "cannot sort its rows in {}: {error}\nHint: TMPDIR names another folder, and \
                     --batch 1000 imports without sorting",
                    folder.display()
                );
                drop(sender.blocking_send(Err(ReadError::File(reason))));
            }
        });
        sorted
    }

    fn run(mut self, mut batches: Batches, sender: &Sender) -> io::Result<()> {
        let mut batches = std::iter::from_fn(|| batches.blocking_recv());
        let mut first = Vec::new();
        let mut rows = 0;
        while rows <= UNSORTED_ROWS_MAX
            && let Some(batch) = batches.next()
        {
            let keyed = batch.iter().flat_map(|batch| &batch.rows).filter(|row| row.key.is_some());
            let count = keyed.count();
            first.push(batch);
            rows += count;
            if count == 0 {
                break;
            }
        }
        let mut batches = first.into_iter().chain(batches);
        if rows <= UNSORTED_ROWS_MAX {
            let _ = batches.try_for_each(|batch| sender.blocking_send(batch).ok()); // may have ended
            return Ok(());
        }
        let mut sorter = Sorter::new(RUN_BYTES);
        let mut total = 0;
        let mut failure = None;
        for batch in batches.take_while(|_| !sender.is_closed()) {
            match batch {
                Ok(batch) => total += self.add(&batch.rows, &mut sorter)?,
                Err(error) => failure = Some(error),
            }
        }
        self.total.get_or_init(|| total);
        self.send(sorter, sender)?;
        drop(failure.map(|error| sender.blocking_send(Err(error))));
        Ok(())
    }

    fn add(&mut self, rows: &[FileRow], sorter: &mut Sorter) -> io::Result<u64> {
        let mut record = Vec::new();
        for row in rows {
            // The table refuses a key that it cannot encode, wherever that row comes.
            let key = row.key.as_ref().and_then(|key| self.table.layout().encode(&key.values).ok());
            record.clear();
            let fields = (row.line, self.shape(&row.matched), &row.values);
            record = postcard::to_extend(&fields, record).map_err(io::Error::other)?;
            sorter.push(&key.unwrap_or_default(), &record)?;
        }
        Ok(rows.len() as u64)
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

    fn send(&self, sorter: Sorter, sender: &Sender) -> io::Result<()> {
        let definition = self.table.definition();
        let keys_per_row = 2 + definition.indexes.len() + definition.foreign_keys.len();
        let mut sorted = sorter.finish()?;
        loop {
            let mut rows = Vec::new();
            let mut bytes = 0;
            while bytes < BATCH_BYTES
                && rows.len() * keys_per_row < BATCH_KEYS
                && let Some((key_bytes, record)) = sorted.next()?
            {
                bytes += key_bytes + record.len();
                let (line, shape, values): (u64, usize, Row) =
                    postcard::from_bytes(record).map_err(io::Error::other)?;
                let matched = self.shapes[shape].clone();
                rows.push(FileRow::new(line, String::new(), matched, values, &self.columns));
            }
            let batch = Batch { rows, is_sorted: true, ..Batch::default() };
            if batch.rows.is_empty() || sender.blocking_send(Ok(batch)).is_err() {
                return Ok(());
            }
        }
    }
}
