//! Released entry points that only convert to and from the current ones.

pub(crate) mod restored;
