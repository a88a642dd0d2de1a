//! Reads text files in any encoding and with any line endings.
//!
//! ```text
//! bytes ─ decode (byte-order mark, --encoding) ─► UTF-8 ─ Lines ─► numbered lines
//! ```

mod decode;
mod lines;

pub use decode::decode;
pub use lines::{Line, Lines};
