//! Refuses numbers such as `1.250` and `1,250` in a file that uses a decimal comma.
//!
//! Without `--decimal`, a point separates decimals and a comma separates thousands. Only other cells
//! can show that this reading is wrong, and they may come later. So the first such number causes the
//! whole file to be read once more.

use super::columns::Columns;
use super::options::Format;
use crate::file::rows::{ReadError, Rows, Step};
use crate::values::cell_parser::Cell;
use crate::values::numbers::{DECIMAL, Notation, notation};
use sql::Type;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Checks the numbers in a file against the decimal separator of their columns.
pub struct Separators {
    /// The file, or `None` if it needs no check or can be read only once.
    path: Option<PathBuf>,
    format: Format,
    columns: Arc<Columns>,
    /// The counts for each column, once the file has been examined.
    counts: Option<Vec<Counts>>,
}

/// The number of cells that are numbers only with a decimal point, and only with a decimal comma.
#[derive(Clone, Copy, Default)]
struct Counts {
    points: u64,
    commas: u64,
}

impl Separators {
    /// Prepares the check. It does not read the file yet.
    pub fn new(path: &Path, format: &Format, columns: &Arc<Columns>) -> Separators {
        let is_file = path.metadata().is_ok_and(|metadata| metadata.is_file());
        let path = (is_file && format.value_format.decimal.is_none()).then(|| path.to_owned());
        Separators { path, format: format.clone(), columns: columns.clone(), counts: None }
    }

    /// Checks a cell for the column at position `column`.
    ///
    /// # Errors
    /// The cell is a different number with a decimal comma, and the file appears to use one.
    pub fn check(&mut self, column: usize, cell: Cell<'_>) -> Result<(), String> {
        let Some(path) = &self.path else { return Ok(()) };
        let Some((text, Notation::Either)) = self.number(column, cell) else { return Ok(()) };
        if self.counts.is_none() {
            self.counts = Some(self.count(path)?);
        }
        if self.counts.as_ref().is_some_and(|all| uses_comma(all, column)) {
            return Err(format!(
                "'{text}' is ambiguous, because other numbers in the file have a decimal comma\n\
                 Hint: {DECIMAL}"
            ));
        }
        Ok(())
    }

    /// Returns the text and the notation of a cell in a column of numbers.
    fn number<'c>(&self, column: usize, cell: Cell<'c>) -> Option<(&'c str, Notation)> {
        let (Cell::Bare(text) | Cell::Quoted(text)) = cell else { return None };
        match self.columns.targets[column].data_type {
            Type::Int64 | Type::Float64 | Type::Float32 | Type::Numeric => {
                Some((text.trim(), notation(text.trim())?))
            }
            _ => None,
        }
    }

    fn count(&self, path: &Path) -> Result<Vec<Counts>, String> {
        let (mut rows, _) = Rows::open(path, &self.format, &self.columns)?;
        let mut all = vec![Counts::default(); self.columns.targets.len()];
        let mut visit = |column: usize, cell: Cell<'_>| {
            match self.number(column, cell) {
                Some((_, Notation::Point)) => all[column].points += 1,
                Some((_, Notation::Comma)) => all[column].commas += 1,
                Some((_, Notation::Either)) | None => {}
            }
            Ok(())
        };
        // The import itself reports rejected rows, and the place where the file cannot be read.
        while !matches!(rows.step(&mut visit), Ok(Step::End) | Err(ReadError::File(_))) {}
        Ok(all)
    }
}

/// Whether decimal commas are not outnumbered in a column. If no cell of the column shows a
/// separator, the other columns decide.
fn uses_comma(all: &[Counts], column: usize) -> bool {
    let Counts { mut points, mut commas } = all[column];
    if points + commas == 0 {
        points = all.iter().map(|counts| counts.points).sum();
        commas = all.iter().map(|counts| counts.commas).sum();
    }
    commas > 0 && commas >= points
}
