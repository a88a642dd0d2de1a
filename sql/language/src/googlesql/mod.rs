//! What is particular to GoogleSQL in expressions: its conversions, its calls and its syntax.
//! [`scalar::declarations`] has the names and the signatures of its functions.

pub(crate) mod conversions;
pub mod signature;
pub(crate) mod syntax;

mod aggregates;
mod strings;

mod arrays;
mod json;
pub(crate) mod search;
mod time;

pub(crate) mod legacy;
mod standard;

pub use aggregates::aggregate;
pub use legacy::aggregates::within_group;

pub(crate) use standard::assign;
pub(crate) use time::make_storable;
