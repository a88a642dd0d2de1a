//! Writes rows and their index entries inside a transaction.
//!
//! Only this module writes or deletes rows and index entries in tables that are in use (W1). A
//! [`Writer`] takes the changes from one statement or one list of mutations:
//!
//! ```text
//!   values ─ defaults, generated columns, types, NOT NULL ─ read old rows, parents, children
//!     ─ CHECK ─ write rows
//!     ─ finish: check UNIQUE entries and foreign keys in the state after the whole batch (W5)
//! ```
//! The checks read existing rows under exclusive locks and parent rows under shared locks, so they
//! still hold at commit time. A statement's reads are batched into one message per group. A table
//! without indexes needs no additional reads (W3).

mod ahead;
mod children;
mod count;
mod entries;
mod mutation;
mod references;
mod stamped;
pub(crate) mod vectors;
mod writer;

pub use ahead::Ahead;
pub use count::Cells;
pub(crate) use entries::put_filled;
pub use mutation::NewRows;
pub use mutation::{Mutation, MutationKind};
pub(crate) use references::missing_references;
pub use references::{Deferred, Due, Modes};
pub(crate) use stamped::past;
pub(crate) use writer::orphan;
pub use writer::{EncodedRow, RowEncoder};
pub use writer::{InsertKind, Unchecked, Writer};
