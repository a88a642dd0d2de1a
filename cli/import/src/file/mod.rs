//! Reads the rows of a file as cells.
//!
//! ```text
//!  source ─┬─ text ─┬─ layout, records ─► delimited ─┬─► rows
//!          │        └─ json ─┬─► objects ────────────┘
//!          ├─ parquet ───────┘
//!          └─ workbook ─► a temporary CSV text
//! ```

pub mod cells;
mod delimited;
pub mod document;
mod header;
mod int96;
mod json;
pub mod layout;
pub mod objects;
mod parquet;
mod records;
pub mod rows;
mod separator;
pub mod source;
mod workbook;
