//! Converts cells to values.

pub mod bytes;
pub mod cell_error;
pub mod cell_parser;
pub mod dates;
pub mod numbers;
