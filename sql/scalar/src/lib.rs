//! # Types, values and functions
//!
//! Everything that a query computes from single values is defined here, once. Queries, defaults,
//! checks, generated columns and `THEN RETURN` all call these bodies.
//!
//! - A [`Datum`] is a value while a statement runs, and a [`Type`] describes it. They differ from
//!   [`tables::Value`] and [`tables::Type`], which rows and results have: a `Datum` clones without
//!   allocating, and leaves the names of fields to its `Type`, which nests.
//! - A [`Function`] computes one value from the values of one row. Operators and casts are
//!   functions too. A function trusts the types of its arguments, because the binder has converted
//!   them.
//! - An [`Aggregate`](aggregates::Aggregate) computes one value from many rows.
//! - A [`Declaration`](declarations::Declaration) says which name and types lead to which body.
//!   It also has the help of the function, and says whether Cloud Spanner has it.
//! - [`postgres`] has the texts, casts and functions of PostgreSQL's dialect.
//! - [`graph`] has the types of nodes, edges and paths.
//! - [`order`] compares values, and writes the byte keys for sorting, grouping and hashing.
//!
//! ```
//! use scalar::{Call, Context, Datum, Type, functions::casts::CAST};
//!
//! let context = Context::new(None, 0, 1);
//! let call = Call { context: &context, arguments: &[Type::String], result: &Type::Int64 };
//! assert_eq!(CAST.call(&call, &[Datum::from("0x1f")])?, Datum::Int64(31));
//! assert_eq!(CAST.call(&call, &[Datum::Null])?, Datum::Null);
//! # Ok::<(), tables::Error>(())
//! ```
//!
//! ## Not in this crate
//! This crate parses no SQL, and reads no rows. It uses no clock and no ambient randomness: a
//! [`Context`] supplies the time and a seed.

#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod aggregates;
mod datum;
pub mod declarations;
mod function;
pub mod functions;
pub mod graph;
pub mod order;
pub mod postgres;
mod types;
mod zone;

pub use datum::Datum;
pub use function::{Body, Call, Context, Function, IfLocked, Request, Volatility};
pub use tables::{Interval, Timestamp};
pub use types::{Field, Type};
pub use zone::Zone;
