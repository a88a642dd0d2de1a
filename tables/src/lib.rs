//! # Tables
//!
//! Schemas, rows and indexes, in the shapes that programs know. The crate `meridian-relational`
//! explains the concepts, and does the work. Most programs need only the crate `client`.
//!
//! A type whose released shape still fits is exported from that crate. Each other type here only
//! converts to its live counterpart. No other part of Meridian computes with them.

mod released;

pub use released::*;
