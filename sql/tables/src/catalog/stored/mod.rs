//! The stored forms of a catalog, where they differ from the types that other modules use.
//!
//! A row is converted when it is decoded, and no folder is ever rewritten, because reads of the past
//! and restores meet old rows anyway.

pub(crate) mod codec;
pub(crate) mod meaning;
pub(super) mod object;
pub(crate) mod repair;
mod texts;
pub mod v1;
