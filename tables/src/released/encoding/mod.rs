//! The bytes of keys and rows.

pub mod key;
pub mod row;

pub use live::Prefix;
