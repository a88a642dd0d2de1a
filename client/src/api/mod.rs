//! All that a program needs: `use client::api::*`. The [front page](crate) has an example of each call.

mod builder;
mod calls;
mod changes;
mod database;
mod db;
mod session;
#[cfg(feature = "simulated")]
mod simulator;

pub use builder::DbBuilder;
pub use calls::{Bind, Columns, Edits, Rows, Streams};
pub use changes::ChangedRows;
pub use database::{DatabaseCalls, ManualTransaction};
pub use db::Db;
pub use derive::include_migrations;
pub use session::SessionCalls;
#[cfg(feature = "simulated")]
pub use simulator::{SimulationReport, Simulator};

#[cfg(feature = "simulated")]
#[doc(no_inline)]
pub use crate::FaultRates;

#[doc(no_inline)]
pub use crate::{
    ChangeKind, Code, Database, Error, FromRow, Mutation, MutationKind, NanoTimestamp, Params,
    Prepared, Queries, ReadOnlyTransaction, Record, Scripts, Session, SqlValue, TimestampBound,
    ToRow, Transaction, Writes, params,
};
#[doc(no_inline)]
pub use futures::TryStreamExt;

/// Argument and result types that programs seldom name. `use client::api::*` leaves these out.
pub mod details {
    #[cfg(feature = "embedded")]
    #[doc(no_inline)]
    pub use crate::Faults;
    #[doc(no_inline)]
    pub use crate::{
        ChangeBatch, CommitReceipt, Field, Pending, RowChange, Timestamp, ToValue,
        TransactionBuilder, Type, Value, Watch,
    };
}

mod sealed {
    /// Programs cannot name this trait, so the traits that need it can grow.
    pub trait Sealed {}

    impl Sealed for crate::Database {}
    impl Sealed for crate::Prepared {}
    impl Sealed for crate::Record {}
    impl Sealed for crate::RowChange<'_> {}
}
