//! # Tables
//!
//! The paths under which programs know schemas, rows and indexes. The crate `meridian-relational`
//! explains the concepts, and does the work. Most programs need only the crate `client`.
//!
//! The crates of this workspace import that crate as `tables`.

pub use live::*;
