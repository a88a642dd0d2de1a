//! Converts cells to values.
//!
//! A column has one notation. Most cells are the same value in every notation, and [`parser`]
//! converts them alone. The first cell that is not makes [`survey`] read the whole file once more.

mod bytes;
mod dates;
mod error;
pub mod guess;
pub mod numbers;
pub mod parser;
pub mod shape;
mod survey;
