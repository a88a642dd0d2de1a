//! The functions of GoogleSQL: their names, signatures, help and availability.
//!
//! Each function has one [`Declaration`], in the list `DECLARATIONS` of the module that has its
//! body. The binder, its suggestions for misspelt names, strict mode, the shell's help, the page
//! `docs/reference/functions.md` and the fuzzers all read these lists.
//!
//! ```text
//! spanner("ARRAY_REVERSE")
//!     .help(Group::Arrays, "array", "the elements in reverse order")
//!     .example("ARRAY_REVERSE([4, 5, 6])", "[6,5,4]")
//!     .scalar(&[signature(&[Array(&T)], Array(&T), &ARRAY_REVERSE)]),
//! ```
//!
//! The first word states the [`Availability`]. The chain has the type `Declaration` only after the
//! help and the example, so the compiler refuses a function without them.
//!
//! A signature refers to a body, which is a [`Function`] or an [`Aggregate`]. The body states what
//! holds under any name and in any dialect: its treatment of NULL, its errors and its volatility.
//! A function that signatures cannot describe names a part of the binder, with a [`Binding`].

mod builder;
mod signature;
mod table;

pub use signature::{Pattern, Signature, signature};
pub use table::{TABLE, all, find, find_with_aliases};

use crate::Function;
use crate::aggregates::Aggregate;

/// The words of a declaration. A list imports them in a block, because patterns such as `String`
/// would hide the types of the same names.
pub(crate) mod prelude {
    pub(crate) use super::Pattern::*;
    pub(crate) use super::builder::{extension, legacy, operator, spanner};
    pub(crate) use super::{Binding, Group, Signature, signature};
}

/// A function or an operator, as a statement names it.
pub struct Declaration {
    /// The name in upper case, or the symbol of an operator.
    pub name: &'static str,
    /// Other names that earlier releases accepted. Strict mode refuses them, and help omits them.
    pub legacy_aliases: &'static [&'static str],
    /// Whether Cloud Spanner has the function too.
    pub availability: Availability,
    /// The entry in the function reference, or `None` if the reference does not list the function.
    pub help: Option<Help>,
    /// What the shell says about a function that the manual describes on another page.
    pub usage: Option<Usage>,
    /// The signatures for one row. Among those that fit a call equally well, the first is chosen.
    pub scalar: &'static [Signature<Function>],
    /// The signatures for many rows, in the same order of preference.
    pub aggregate: &'static [Signature<Aggregate>],
    /// The code that binds a call.
    pub binding: Binding,
    /// The types in the function reference. Empty if the reference shows the signatures.
    shown_types: &'static [&'static str],
}

/// Where a function exists, and for what purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Availability {
    /// Cloud Spanner has it too. Strict mode accepts only these names.
    Spanner,
    /// Meridian offers it, and Cloud Spanner lacks it.
    Extension,
    /// It remains because stored expressions may call it. It is neither documented nor suggested.
    Legacy,
    /// It is an operator. Strict mode checks its syntax instead of its name.
    Operator,
}

/// The entry of a function in the reference. Tests run the example.
#[derive(Clone, Copy)]
pub struct Help {
    /// The section of the reference.
    pub group: Group,
    /// The arguments, with optional ones in brackets, for example `text, position[, length]`.
    pub arguments: &'static str,
    /// What the function returns, in one line.
    pub summary: &'static str,
    /// An expression that calls the function. An aggregate or a window function can use the column
    /// `x`, which has the values 1, 2 and 3.
    pub example: &'static str,
    /// The example's result in the first row, as the shell prints it in CSV. Empty if it varies.
    pub result: &'static str,
}

/// The fields of [`Help`] that the shell needs.
#[derive(Clone, Copy)]
pub struct Usage {
    /// The arguments, with optional ones in brackets.
    pub arguments: &'static str,
    /// What the function returns, in one line.
    pub summary: &'static str,
}

/// The sections of the function reference, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are the titles")]
pub enum Group {
    Conversion,
    Conditions,
    Numbers,
    Texts,
    Bytes,
    Time,
    Aggregates,
    Windows,
    Arrays,
    Json,
    Network,
    Other,
}

/// The part of the binder that handles a call. The crate `language` has the code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Binding {
    /// The signatures are enough.
    Signatures,
    /// The function returns one of its arguments, as `COALESCE` does.
    Choice,
    /// The function converts arguments to text, or takes a word such as `NFC`.
    Text,
    /// The function refuses some arrays that its signatures accept.
    Array,
    /// The function takes or returns JSON, and may have named arguments.
    Json,
    /// The function takes a unit of time, or converts its arguments to dates or timestamps.
    Time,
    /// The function belongs to full-text or vector search, and may have named arguments.
    Search,
    /// The arguments follow the conversions of earlier releases.
    Legacy,
    /// The name is valid only in brackets, as in `array[OFFSET(n)]`.
    Subscript,
    /// The parser or the binder knows the function by name, as it does `CAST` and `RANK`.
    Special,
}

/// The functions of the reference, by group and then by name. Tests run each example and check each
/// signature.
pub fn listed() -> &'static [&'static Declaration] {
    static LISTED: std::sync::LazyLock<Vec<&Declaration>> = std::sync::LazyLock::new(|| {
        let mut listed = Vec::from_iter(all().filter(|declaration| declaration.help.is_some()));
        listed.sort_by_key(|declaration| (declaration.help().group as u8, declaration.name));
        listed
    });
    &LISTED
}

impl Help {
    /// Whether two calls with the same arguments can return different results.
    pub fn varies(&self) -> bool {
        self.result.is_empty()
    }

    /// Whether the function computes its value from several rows.
    pub fn is_aggregate(&self) -> bool {
        matches!(self.group, Group::Aggregates | Group::Windows)
    }
}

impl Declaration {
    /// The function's entry in the reference.
    ///
    /// # Panics
    /// If the function is not [listed].
    pub fn help(&self) -> &Help {
        self.help.as_ref().expect("the function is listed")
    }

    /// Returns the types for the reference, for example `(STRING, INT64[, INT64]) -> STRING`.
    pub fn types(&self) -> Vec<String> {
        if !self.shown_types.is_empty() {
            return self.shown_types.iter().map(ToString::to_string).collect();
        }
        let scalar = self.scalar.iter().map(ToString::to_string);
        scalar.chain(self.aggregate.iter().map(ToString::to_string)).collect()
    }
}

impl Group {
    /// The title of the section, as it is written inside a sentence.
    pub const fn name(self) -> &'static str {
        match self {
            Group::Conversion => "conversion",
            Group::Conditions => "conditions",
            Group::Numbers => "numbers",
            Group::Texts => "texts",
            Group::Bytes => "bytes",
            Group::Time => "time",
            Group::Aggregates => "aggregates",
            Group::Windows => "windows",
            Group::Arrays => "arrays",
            Group::Json => "JSON",
            Group::Network => "network",
            Group::Other => "other",
        }
    }
}
