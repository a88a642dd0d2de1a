//! # The query engine

#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod tree;
