//! Reads the rows of a file as cells.

pub mod json;
pub mod layout;
pub mod records;
pub mod rows;
pub mod source;
