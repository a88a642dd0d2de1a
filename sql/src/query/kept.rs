//! The rows of a result that must be complete before the first one leaves. Many go to a file (Z7).

use super::engine::Engine;
use super::memory::{Share, bytes_of};
use super::result::RowStream;
use futures::{StreamExt, stream};
use proto::codec;
use std::sync::Arc;
use tables::{Result, Row};
use txn::sizes::Sizes;
use txn::sorter::{Sorted, Sorter, damaged};

/// Rows in their order.
pub(crate) struct Kept {
    /// The first rows, which `held` counts.
    rows: Vec<Row>,
    bytes: usize,
    held: Share,
    is_simulated: bool,
    /// The later rows. All have the same key, so they keep their order.
    file: Option<Sorter>,
}

impl Kept {
    pub(crate) fn new(engine: &Engine) -> Kept {
        let (held, is_simulated) = (engine.memory.share(), engine.ambient.is_simulated());
        Kept { rows: Vec::new(), bytes: 0, held, is_simulated, file: None }
    }

    /// Adds rows.
    ///
    /// # Errors
    /// Neither the memory nor the disk has room.
    pub(crate) fn extend(&mut self, rows: Vec<Row>) -> Result<()> {
        self.bytes += rows.iter().map(bytes_of).sum::<usize>();
        if self.file.is_none()
            && let Some((files, run_bytes)) = self.held.files(self.is_simulated)
            && self.bytes > run_bytes
        {
            self.file = Some(Sorter::new(Arc::new(files), run_bytes));
        }
        let Some(file) = &mut self.file else {
            return self.held.hold_for_change(&rows).map(|()| self.rows.extend(rows));
        };
        Ok(rows.iter().try_for_each(|row| file.push(&[], &codec::encode(row)))?)
    }

    /// Returns all rows. The file is complete, so only its reads can still fail.
    pub(crate) fn finish(self) -> Result<RowStream> {
        let Some(file) = self.file else { return Ok(RowStream::Ready(self.rows)) };
        let mut sorted = file.finish()?;
        let later = std::iter::from_fn(move || page(&mut sorted).transpose());
        let pages = stream::iter([Ok(self.rows)].into_iter().chain(later));
        Ok(RowStream::Pages(pages.boxed()).holding(self.held))
    }
}

fn page(sorted: &mut Sorted) -> Result<Option<Vec<Row>>> {
    let (mut rows, mut bytes) = (Vec::new(), 0);
    while rows.len() < Sizes::REAL.portion_keys
        && bytes < Sizes::REAL.portion_bytes
        && let Some((_, row)) = sorted.peek()
    {
        bytes += row.len();
        rows.push(codec::decode(row).map_err(|_| damaged())?);
        sorted.advance()?;
    }
    Ok(Some(rows).filter(|rows| !rows.is_empty()))
}
