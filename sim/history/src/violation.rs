//! A one-line description of a rule violation.

use std::fmt;

/// A rule violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The checker's name.
    pub checker: &'static str,
    /// The protocol rule that was broken.
    pub rule: String,
    /// The observation that shows the violation.
    pub what: String,
}

impl Violation {
    /// Creates a violation.
    pub fn new(checker: &'static str, rule: &str, message: impl Into<String>) -> Violation {
        Violation { checker, rule: rule.into(), what: message.into() }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}): {}", self.checker, self.rule, self.what)
    }
}
