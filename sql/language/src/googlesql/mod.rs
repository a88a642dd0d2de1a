//! What is particular to GoogleSQL in expressions: its conversions, its signatures and its syntax.

pub(crate) mod conversions;
pub mod signature;
pub(crate) mod syntax;

mod aggregates;
mod numbers;
mod strings;

mod arrays;
mod json;
pub(crate) mod search;
mod time;

pub(crate) mod legacy;

pub use aggregates::aggregate;
pub use legacy::aggregates::within_group;

pub(crate) use time::make_storable;

use scalar::Function;
use scalar::aggregates::Aggregate;
use signature::Signature;

/// The signatures of all scalar functions and operators.
pub fn functions() -> impl Iterator<Item = &'static Signature<Function>> {
    let own = [syntax::SIGNATURES, numbers::SIGNATURES, strings::SIGNATURES];
    let more = [arrays::SIGNATURES, json::SIGNATURES, time::SIGNATURES, legacy::SIGNATURES];
    own.into_iter().chain(more).flatten()
}

/// The signatures of all aggregate functions.
pub fn aggregates() -> impl Iterator<Item = &'static Signature<Aggregate>> {
    aggregates::SIGNATURES.iter()
}
