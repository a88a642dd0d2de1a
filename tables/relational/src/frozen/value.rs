//! The functions of [`crate::value`] that return an [`SqlError`](super::SqlError).

use super::Result;
use crate::value::{Type, Value};

impl Value {
    /// Parses a value from a string.
    pub fn parse(text: &str, expected: &Type) -> Result<Value> {
        Ok(Self::try_parse(text, expected)?)
    }

    /// Converts a value to a column's type, and checks its length.
    pub fn coerce(self, expected: &Type) -> Result<Value> {
        Ok(self.try_coerce(expected)?)
    }
}
