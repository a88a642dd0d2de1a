//! Rows from outside the database.

use std::fmt::Debug;
use tables::{Field, Result, Row};

/// The table in a file. Its rows do not change, and a plan may read them many times.
pub trait FileTable: Debug + Send + Sync {
    /// The name that a plan shows.
    fn name(&self) -> &str;

    /// The columns.
    fn columns(&self) -> &[Field];

    /// The number of rows.
    fn rows(&self) -> usize;

    /// Returns the rows of a page, or `None` after the last page. The first page is 0.
    ///
    /// # Errors
    /// The rows cannot be read.
    fn page(&self, index: usize) -> Result<Option<Vec<Row>>>;
}
