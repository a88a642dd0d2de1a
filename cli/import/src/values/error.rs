//! Why a cell cannot be converted.

use std::fmt;

/// Why a cell cannot be converted, and what would help.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CellError {
    pub reason: String,
    pub hint: Option<String>,
}

impl CellError {
    pub fn new(reason: impl Into<String>) -> CellError {
        CellError { reason: reason.into(), hint: None }
    }

    pub fn with_hint(self, hint: impl Into<String>) -> CellError {
        CellError { hint: Some(hint.into()), ..self }
    }
}

impl fmt::Display for CellError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.hint {
            Some(hint) => write!(f, "{}\nHint: {hint}", self.reason),
            None => f.write_str(&self.reason),
        }
    }
}
