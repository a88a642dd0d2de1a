//! Reads the records that [`capture`](crate::capture) has written, and deletes the old ones.

mod reader;
mod upkeep;

pub use reader::Reader;
pub(crate) use upkeep::needs_care;
