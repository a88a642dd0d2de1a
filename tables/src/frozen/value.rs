//! The functions of [`crate::value`] that return an [`SqlError`](super::SqlError).

use super::Result;
use crate::value::{Type, Value};

impl Value {
    /// Parses a value from a string.
    pub fn parse(text: &str, wanted: &Type) -> Result<Value> {
        Ok(Self::try_parse(text, wanted)?)
    }

    /// Converts a value to a column's type, and checks its length.
    pub fn coerce(self, wanted: &Type) -> Result<Value> {
        Ok(self.try_coerce(wanted)?)
    }
}
