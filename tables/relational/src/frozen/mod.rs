//! Released entry points with frozen signatures. Each only converts arguments and results.
//!
//! Released functions fail with an [`SqlError`], which has no room for a code or a subject. Where
//! an error has those, the work is done by a function of the same name with the prefix `try_`,
//! which fails with an [`Error`](crate::Error). The crates of Meridian call only that function.

mod catalog;
mod change;
mod error;
pub(crate) mod restored;
mod schema;
mod value;
mod write;

pub use error::{Result, SqlError};
