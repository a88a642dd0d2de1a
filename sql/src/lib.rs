//! # SQL
//!
//! The paths under which programs know sessions, transactions and their checkers. [`meridian_session`]
//! explains the concepts. Most programs need only the crate `client`.
//!
//! The default feature `datafusion` adds the module `scan`, which gives the tables to a DataFusion
//! program. No statement needs it, and no other part of Meridian depends on this package.

#[cfg(feature = "datafusion")]
pub mod scan;

#[doc(inline)]
pub use fuzz as check;
pub use released::*;

/// The parameters and results of queries.
pub mod query {
    #[cfg(feature = "datafusion")]
    pub use crate::scan;
    pub use released::query::*;
}
