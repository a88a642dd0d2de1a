//! # The language

pub mod bind;
pub mod googlesql;
pub mod parse;
