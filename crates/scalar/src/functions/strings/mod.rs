//! Functions of STRING and BYTES.

use super::out_of_range;
use tables::encoding::row::CELL_BYTES_MAX;
use tables::internal::Result;

/// Refuses a result that exceeds the maximum size of a column value.
pub(crate) fn check_size(name: &str, bytes: usize) -> Result<()> {
    if bytes <= CELL_BYTES_MAX {
        return Ok(());
    }
    Err(out_of_range(format!("the result of {name} is longer than {CELL_BYTES_MAX} bytes")))
}
