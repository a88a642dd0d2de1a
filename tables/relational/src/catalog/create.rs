//! The limits of a new table, and its level 1 descriptor. [`change`](crate::change) has the rules.

pub use crate::change::{
    BYTES_MAX, COLUMNS_MAX, DEPTH_MAX, KEY_PARTS_MAX, NAME_CHARS_MAX, STRING_CHARS_MAX, TABLES_MAX,
};
pub use crate::frozen::restored::describe;
