//! The types that a function takes and returns. The binder chooses among the signatures of a name.

use std::fmt;

/// One way to call a function or an aggregate `F`.
pub struct Signature<F: 'static> {
    /// The types of the arguments.
    pub arguments: &'static [Pattern],
    /// The number of arguments that a call must have.
    pub required: usize,
    /// The number of arguments at the end that a call may repeat as a group.
    pub repeated: usize,
    /// The type of the result.
    pub result: Pattern,
    /// What the call computes.
    pub function: &'static F,
}

/// A type in a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "most are named after their types")]
pub enum Pattern {
    Bool,
    Int64,
    Float32,
    Float64,
    Numeric,
    String,
    Bytes,
    Date,
    Timestamp,
    Interval,
    Json,
    Uuid,
    Array(&'static Pattern),
    /// The common type of all arguments in such places.
    T,
    /// Any type. The argument is not converted.
    Any,
}

/// A signature whose arguments are all required.
pub const fn signature<F>(
    arguments: &'static [Pattern],
    result: Pattern,
    function: &'static F,
) -> Signature<F> {
    Signature { arguments, required: arguments.len(), repeated: 0, result, function }
}

impl<F> Signature<F> {
    /// Makes the last `count` arguments optional.
    pub(crate) const fn optional(self, count: usize) -> Self {
        Signature { required: self.arguments.len() - count, ..self }
    }

    /// Lets a call repeat the last `count` arguments.
    pub(crate) const fn repeating(self, count: usize) -> Self {
        Signature { repeated: count, ..self }
    }
}

/// The form in the function reference. It marks a repeated argument, but not a repeated group.
impl<F> fmt::Display for Signature<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(")?;
        for (position, pattern) in self.arguments.iter().enumerate() {
            let separator = if position == 0 { "" } else { ", " };
            if position < self.required {
                write!(f, "{separator}{pattern}")?;
            } else {
                write!(f, "[{separator}{pattern}]")?;
            }
        }
        let repetition = if self.repeated == 1 { "[, ...]" } else { "" };
        write!(f, "{repetition}) -> {}", self.result)
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Pattern::Bool => "BOOL",
            Pattern::Int64 => "INT64",
            Pattern::Float32 => "FLOAT32",
            Pattern::Float64 => "FLOAT64",
            Pattern::Numeric => "NUMERIC",
            Pattern::String => "STRING",
            Pattern::Bytes => "BYTES",
            Pattern::Date => "DATE",
            Pattern::Timestamp => "TIMESTAMP",
            Pattern::Interval => "INTERVAL",
            Pattern::Json => "JSON",
            Pattern::Uuid => "UUID",
            Pattern::Array(element) => return write!(f, "ARRAY<{element}>"),
            Pattern::T | Pattern::Any => "T",
        })
    }
}
