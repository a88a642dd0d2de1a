//! The released paths.

pub mod catalog;
pub mod change;
#[doc(hidden)]
pub mod convert;
pub mod databases;
pub mod encoding;
mod error;
pub mod formula;
pub mod jobs;
pub mod lease;
pub mod read;
mod streams;
mod types;
mod value;
pub mod write;

pub use error::{Result, SqlError};
pub use live::{
    ChangeKind, Code, Error, ErrorKind, Position, Prefix, json, nearest, timestamp_from_text,
    timestamp_text, unescape_bytes,
};
pub use streams::{ChangeBatch, RowChange};
pub(crate) use types::type_text;
pub use types::{Element, Field, Type, kind_name, unbounded};
pub use value::{Row, Struct, Value};

/// NUMERIC: decimal arithmetic in units of 10⁻⁹.
pub mod numeric {
    pub use live::numeric::{
        Digits, MAX, ONE, SCALE, Unreadable, add, ceil, divide, divide_whole, floor, from_float,
        from_int, multiply, parse, remainder, round, subtract, text, to_float, to_int, truncate,
    };

    /// The error for a result that has too many digits.
    pub fn overflow() -> super::SqlError {
        live::numeric::overflow().into()
    }
}

/// The counters of sequences.
pub mod sequence {
    use crate::Result;
    use crate::catalog::Catalog;
    use std::collections::BTreeMap;
    use txn::client::Snapshot;

    /// Returns the next value of each sequence's counter, keyed by sequence id. Every sequence number
    /// stored in a row at the snapshot's timestamp was generated from a smaller counter value, unless
    /// `ALTER SEQUENCE` has rewound the counter.
    pub async fn counters(snapshot: &Snapshot, catalog: &Catalog) -> Result<BTreeMap<u32, u64>> {
        Ok(live::sequence::counters(snapshot, catalog.live()).await?)
    }
}

/// Compares indexes with their tables.
pub mod verify {
    use crate::Result;
    use crate::catalog::{Table, TableIndex};
    use futures::future::BoxFuture;
    use txn::client::Snapshot;

    pub use live::verify::Verified;

    /// Checks that each row in a table has an index entry, and that each entry has a row. After each
    /// page, `tell` receives the number of rows and entries read so far.
    pub fn verify<'a>(
        snapshot: &'a Snapshot,
        table: &'a Table,
        index: &'a TableIndex,
        tell: &'a (dyn Fn(u64) + Sync),
    ) -> BoxFuture<'a, Result<Verified>> {
        Box::pin(async move {
            Ok(live::verify::verify(snapshot, table.live(), index.live(), tell).await?)
        })
    }
}
