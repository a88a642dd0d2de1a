//! Change streams: the committed changes of rows, in the order of their timestamps.
//!
//! ```text
//!   Writer ─ note ─▶ transaction ─ record ─▶ chunks in one lane ─▶ Reader ─▶ batches
//!
//!   prefix 7FFFFFFF 02 stream NULL            the state: lanes, trimmed
//!   prefix 7FFFFFFF 02 stream lane stamp n    chunk n of one transaction
//! ```
//! The records of a transaction are hidden rows that it writes itself. A *lane* is a directory that
//! grows at its end. Each group gets one, and a transaction appends to that of its coordinator. So a
//! transaction of one group stays one (F7). A reader merges all lanes at one timestamp (F10).

pub(crate) mod batch;
pub(crate) mod chunk;
pub(crate) mod lanes;
mod record;

pub use batch::{ChangeBatch, ChangeKind, ChangeRecord, ChangedColumn, RowChange};
pub(crate) use lanes::{Lanes, range};
pub use record::Author;
pub(crate) use record::{note, record};
