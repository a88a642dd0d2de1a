//! The shapes that released programs use and that messages have, and their conversions.

pub mod messages;
pub mod plant;
pub mod request;

pub use crate::level::Encoded as Word;
