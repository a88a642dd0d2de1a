//! # The language
//!
//! This crate turns the text of a statement into a typed tree, which the crate `engine` plans.
//!
//! ```text
//! text ─┬─ googlesql::parse ─┬─▶ syntax::Ast ─ bind ─▶ Tree
//!       └─ postgres::parse ──┘                  ├─ googlesql::bind: calls, conversions, expressions
//!                                               └─ postgres::bind: the same for the other dialect
//! ```
//!
//! Take `SELECT name FROM users WHERE born > '2000-01-01'`.
//!
//! 1. [`googlesql::parse`] builds the syntax tree. It knows no schema, so `name` is only a word.
//! 2. [`bind`] finds `users` in the catalog, and gives each of its columns a number. From here on
//!    only the result has names.
//! 3. [`googlesql::bind`] sees a DATE beside a string literal, and reads the literal as a DATE. Every
//!    conversion is explicit in the tree, so the engine needs no rules about types.
//!
//! The same binder serves queries, changes, `THEN RETURN`, defaults, checks and generated columns.
//! In strict mode, [`googlesql::strict`] also refuses the statements that Cloud Spanner would refuse.
//!
//! ## Not in this crate
//! This crate reads no rows, and chooses no index. The declarations and the bodies of functions are
//! in `scalar`.

pub mod bind;
pub mod googlesql;
pub mod names;
pub mod plants;
pub mod postgres;
pub mod print;
pub mod syntax;
