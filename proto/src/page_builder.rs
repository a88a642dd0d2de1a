//! Fills a page with the rows of a cursor. It applies the read's filter (R9) and its reduction
//! (R13) before it copies a row.
//!
//! ```text
//!   row ──▶ filter ──▶ cut to the columns ──▶ fold ──▶ page
//!             │ fails         │ not understood  ▲ totals, first or nearest rows
//!             ▼               └─────────────────┼───────▶ page
//!          left out
//! ```

mod fields;
mod first;
mod nearest;
#[cfg(test)]
mod tests;
mod totals;

use crate::filter::Verdict;
use crate::keys::{Key, Row};
use crate::page::{Page, RowRef, Rows};
use crate::plant::has_fault;
use crate::plants;
use crate::ranges::RangeRead;
use crate::reduction::{EXAMINED_BYTES_MAX, Fold};
use fields::Fields;
use first::First;
use nearest::Nearest;
use totals::Totals;

/// Once a page has this many rows, it is expected to fill up.
const LONG_PAGE_ROWS: usize = 64;
/// The bytes to reserve before that, once a page has several rows.
const SHORT_PAGE_BYTES: usize = 1 << 10;
/// The most bytes to reserve for such a page.
const RESERVED_BYTES_MAX: usize = 1 << 20;

/// A larger row is not folded, because each total and each key of an order may copy a part of it.
const FOLDED_ROW_BYTES_MAX: usize = 16 << 10;

/// A page that is being filled.
pub struct PageBuilder<'r> {
    read: &'r RangeRead,
    max_bytes: usize,
    /// The rows that are sent as they have arrived, apart from their columns.
    rows: Rows,
    /// The number of rows that have arrived, and their size.
    examined: (usize, usize),
    fields: Option<Fields<'r>>,
    held: Option<Held<'r>>,
}

/// The rows that a fold has taken.
enum Held<'r> {
    Totals(Totals<'r>),
    First(First<'r>),
    Nearest(Nearest),
}

impl<'r> PageBuilder<'r> {
    /// Begins a page of about `max_bytes`.
    pub fn new(read: &'r RangeRead, max_bytes: usize) -> PageBuilder<'r> {
        let reduction = read.reduction.as_deref();
        let held = reduction.and_then(|reduction| reduction.fold.as_ref()).map(|fold| match fold {
            Fold::Totals { same, totals } => Held::Totals(Totals::new(same, totals)),
            Fold::First { order, rows } => Held::First(First::new(order, *rows as usize)),
            Fold::Nearest { field, query, rows } => {
                Held::Nearest(Nearest::new(*field, query, *rows as usize))
            }
        });
        let fields = reduction.map(Fields::new);
        PageBuilder { read, max_bytes, rows: Rows::default(), examined: (0, 0), fields, held }
    }

    /// The number of further rows, and their size, that the page can certainly take.
    #[inline]
    pub fn room(&self) -> (usize, usize) {
        let (rows, bytes) = match &self.held {
            _ if self.fields.is_none() => self.examined,
            Some(Held::Totals(totals)) => self.size_with(totals.size()),
            Some(Held::First(first)) => self.size_with(first.size()),
            Some(Held::Nearest(nearest)) => self.size_with(nearest.size()),
            None => self.size_with((0, 0)),
        };
        let mut bytes = self.max_bytes.saturating_sub(bytes);
        if self.fields.is_some() {
            bytes = bytes.min(EXAMINED_BYTES_MAX.saturating_sub(self.examined.1));
        }
        ((self.read.rows as usize).saturating_sub(rows), bytes)
    }

    fn size_with(&self, (rows, bytes): (usize, usize)) -> (usize, usize) {
        (self.rows.len() + rows, self.rows.bytes() + bytes)
    }

    /// Whether the page must end. It takes at least one row.
    #[inline]
    pub fn is_full(&self) -> bool {
        let (rows, bytes) = self.room();
        (rows == 0 || bytes == 0) && self.examined.0 > 0
    }

    /// Takes the next row, in the direction of the read.
    #[inline]
    pub fn push(&mut self, row: RowRef<'_>) {
        self.examined = (self.examined.0 + 1, self.examined.1 + row.key.len() + row.value.len());
        let verdict = self.read.filter.judge(row.value);
        if verdict == Verdict::Fails {
            return;
        }
        let mut value = row.value;
        if let Some(fields) = &mut self.fields
            && fields.cut(row.value)
        {
            if let Some(held) = self.held.as_mut().filter(|_| verdict == Verdict::Passes)
                && (row.key.len() + row.value.len() <= FOLDED_ROW_BYTES_MAX
                    || matches!(held, Held::Nearest(_)))
                && fields.split(row.key)
                && held.take(row, fields)
                && !has_fault(plants::ROW_FOLDED_AND_SENT)
            {
                return;
            }
            value = fields.value();
        }
        self.rows.push(row.key, value, row.written);
        if self.rows.len() == 2 {
            self.rows.reserve_total(SHORT_PAGE_BYTES);
        } else if self.rows.len() == LONG_PAGE_ROWS {
            // A growing buffer is copied many times.
            let each = self.rows.bytes() / LONG_PAGE_ROWS;
            let expected = each.saturating_mul(self.read.rows as usize);
            let expected = expected.min(self.max_bytes).min(RESERVED_BYTES_MAX);
            self.rows.reserve_total(expected + expected / 8);
        }
    }

    /// Returns the page. `resume` says where its rows end.
    pub fn finish(self, resume: Option<Key>) -> Page {
        let held = match self.held {
            Some(Held::Totals(totals)) => totals.into_rows(),
            Some(Held::First(first)) => first.into_rows(),
            Some(Held::Nearest(nearest)) => nearest.into_rows(),
            None => return Page { rows: self.rows, resume },
        };
        let held =
            held.iter().map(|Row { key, value, written }| RowRef { key, value, written: *written });
        let mut all: Vec<RowRef<'_>> = self.rows.iter().chain(held).collect();
        all.sort_by_key(|row| row.key);
        if self.read.is_backward {
            all.reverse();
        }
        let mut rows = Rows::default();
        all.into_iter().for_each(|row| rows.push(row.key, row.value, row.written));
        Page { rows, resume }
    }
}

impl Held<'_> {
    /// Returns `false` if the row must be sent instead.
    fn take(&mut self, row: RowRef<'_>, fields: &Fields<'_>) -> bool {
        match self {
            Held::Totals(totals) => totals.take(row, fields),
            Held::First(first) => first.take(row, fields),
            Held::Nearest(nearest) => nearest.take(row, fields),
        }
    }
}
