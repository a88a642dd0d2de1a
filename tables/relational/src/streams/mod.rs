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

mod batch;
mod chunk;
mod lanes;
mod reader;
mod record;
mod upkeep;

pub use batch::{ChangeBatch, ChangeKind, ChangeRecord, ChangedColumn, RowChange};
pub(crate) use lanes::{Lanes, range};
pub use reader::Reader;
pub use record::Author;
pub(crate) use record::{note, record};
pub(crate) use upkeep::needs_care;

const READ: &str = "READ_";

/// The name of the table function that reads a stream.
pub fn function_of_stream(stream: &str) -> String {
    match stream.split_once('.') {
        Some((schema, name)) => format!("{schema}.{READ}{name}"),
        None => format!("{READ}{stream}"),
    }
}

/// The inverse of [`function_of_stream`].
pub fn stream_of_function(function: &str) -> Option<String> {
    let start = function.rfind('.').map_or(0, |dot| dot + 1);
    let (word, name) = function[start..].split_at_checked(READ.len())?;
    word.eq_ignore_ascii_case(READ).then(|| format!("{}{name}", &function[..start]))
}
