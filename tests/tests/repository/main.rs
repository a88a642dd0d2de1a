//! Tests of the repository itself: its gate, its manual, its examples and its packages.

#[path = "../support/mod.rs"]
mod support;

mod documents;
mod examples;
mod gate;
mod package;
mod rocksdb;
