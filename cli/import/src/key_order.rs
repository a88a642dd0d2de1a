//! Brings the rows of a large file into the order of their keys, in large batches (I3).
//!
//! In an empty table, such batches have no stored key between their own. The servers then write
//! each as a whole file (I1). The sort is stable, so the lines of one key keep their order.

use crate::batches::{Batch, Batches, FileRow};
use crate::columns::Columns;
use crate::encoded::Encoding;
use crate::spool::{self, Cut, Sender, Spool};
use sql::catalog::Table;
use sql::{Error, Value};
use std::sync::{Arc, OnceLock};
use tokio::sync::mpsc;

/// A file with no more rows than this keeps its order, unless they exceed [`RUN_BYTES`].
pub const UNSORTED_ROWS_MAX: usize = 20_000;
/// The memory for sorting. A larger file needs a temporary file.
const RUN_BYTES: usize = 48 << 20;
/// A batch ends at this size, or when its rows, entries and references have this many keys.
const BATCH_BYTES: usize = 2 << 20;
const BATCH_KEYS: usize = 80_000;

/// The number of sorted rows, once all are read.
pub type Total = Arc<OnceLock<u64>>;

/// Reorders the batches of one file.
pub struct KeyOrder {
    table: Arc<Table>,
    columns: Arc<Columns>,
    total: Total,
}

impl KeyOrder {
    pub fn new(table: Arc<Table>, columns: Arc<Columns>, total: Total) -> KeyOrder {
        KeyOrder { table, columns, total }
    }

    /// Starts a thread that passes on the rows of `batches`. If those end with an error, that error
    /// follows the rows before it.
    pub fn start(self, batches: Batches) -> Batches {
        let (sender, sorted) = mpsc::channel(1);
        std::thread::spawn(move || {
            if let Err(error) = self.run(batches, &sender) {
                drop(sender.blocking_send(Err(spool::failure(error))));
            }
        });
        sorted
    }

    fn run(self, mut batches: Batches, sender: &Sender) -> Result<(), Error> {
        let mut batches = std::iter::from_fn(|| batches.blocking_recv());
        let mut first = Vec::new();
        let (mut rows, mut bytes) = (0, 0);
        while rows <= UNSORTED_ROWS_MAX
            && bytes < RUN_BYTES
            && let Some(batch) = batches.next()
        {
            let keyed = batch.iter().flat_map(|batch| &batch.rows).filter(|row| row.key.is_some());
            let count = keyed.count();
            bytes += batch.as_ref().map_or(0, long_bytes);
            first.push(batch);
            rows += count;
            if count == 0 {
                break;
            }
        }
        let mut batches = first.into_iter().chain(batches);
        if rows == 0 || rows <= UNSORTED_ROWS_MAX && bytes < RUN_BYTES {
            let _ = batches.try_for_each(|batch| sender.blocking_send(batch).ok()); // may have ended
            return Ok(());
        }
        let mut spool = Spool::new(RUN_BYTES, Encoding::new(&self.table, &self.columns));
        let mut failure = None;
        for batch in batches.take_while(|_| !sender.is_closed()) {
            match batch {
                Ok(batch) => {
                    batch.rows.into_iter().try_for_each(|row| self.add(row, &mut spool))?
                }
                Err(error) => failure = Some(error),
            }
        }
        self.total.get_or_init(|| spool.rows);
        let definition = self.table.definition();
        let keys_per_row = 2 + definition.indexes.len() + definition.foreign_keys.len();
        let cut = Cut::Sorted { rows: BATCH_KEYS.div_ceil(keys_per_row), bytes: BATCH_BYTES };
        spool.send(&self.columns, cut, sender)?;
        drop(failure.map(|error| sender.blocking_send(Err(error))));
        Ok(())
    }

    fn add(&self, mut row: FileRow, spool: &mut Spool) -> Result<(), Error> {
        if spool.push_encoded(&mut row)? {
            return Ok(());
        }
        // The table refuses a key that it cannot encode, wherever that row comes.
        let key = row.key.as_ref().and_then(|key| self.table.layout().encode(key).ok());
        spool.push(&key.unwrap_or_default(), row.line, &row.matched, &row.values)
    }
}

/// The size of the texts and bytes in a batch.
fn long_bytes(batch: &Batch) -> usize {
    let size = |value: &Value| match value {
        Value::String(text) | Value::Json(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        _ => 0,
    };
    batch.rows.iter().flat_map(|row| &row.values).map(size).sum()
}
