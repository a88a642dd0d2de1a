//! Strict mode (B11), which refuses what Meridian accepts and Cloud Spanner does not.
//!
//! | file | examines |
//! |---|---|
//! | `text` | the spelling of literals, names and clauses, which the parser forgets |
//! | `syntax` | the nodes of queries and changes |
//! | `expressions`, `functions` | the nodes of expressions |
//! | `approximate` | the place of an approximate distance in its query |
//! | `limits` | the size of a statement, a commit and a value |
//! | `types` | the types of operands, which the binder reports |
//! | `schema`, `views` | the statement of a schema change |
//! | `names`, `rules`, `alterations` | the schema that it leaves |
//!
//! The checks list what Cloud Spanner has, and refuse the rest. So strict mode refuses a new function
//! or operator of Meridian until it is listed here.
//!
//! Callers ask for a verdict only on a statement that is otherwise valid, so an invalid statement
//! gets the same error in both modes. Stored views and expressions are never examined again.

mod alterations;
pub(crate) mod approximate;
mod expressions;
mod functions;
mod limits;
mod names;
mod rules;
mod schema;
pub(crate) mod syntax;
mod text;
pub(crate) mod types;
mod views;

pub use functions::{REPLACEMENTS, check_name};
pub use limits::{check_mutations, check_value};
pub use schema::check_change;
pub use text::check_request;

use crate::googlesql::parse;
use std::fmt::Display;
use tables::Result;
use tables::catalog::Catalog;
use tables::{Code, Error};

/// Google's drivers look for the first sentence, set the option and try again.
pub(crate) const KIND_HINT: &str = "please specify the sequence kind explicitly or set the database \
    option `default_sequence_kind`. Its value is 'bit_reversed_positive'";

/// Examines a query or a change of rows, also after `EXPLAIN`. The binder checks its types.
///
/// # Errors
/// `NotInCloudSpanner` or `Limit`.
pub fn check(sql: &str, catalog: &Catalog) -> Result<()> {
    let text = text::Text::new(sql);
    text.check()?;
    let ast = parse::parse(sql)?;
    syntax::statement(&ast, &text, catalog)?;
    approximate::check(&ast, catalog)
}

/// The error for a feature that Cloud Spanner lacks. `hint` says what to write instead.
pub fn refusal(feature: impl Display, hint: impl Into<String>) -> Error {
    let message = format!("strict mode: Cloud Spanner does not accept {feature}");
    Error::new(Code::NotInCloudSpanner, message).with_hint(hint)
}

pub(crate) fn refuse_if(is_used: bool, feature: &str, hint: &str) -> Result<()> {
    if is_used { Err(refusal(feature, hint)) } else { Ok(()) }
}

/// Whether a list of words in upper case, separated by white space, has a word in any case.
pub(crate) fn is_listed(list: &str, word: &str) -> bool {
    list.split_ascii_whitespace().any(|own| own.eq_ignore_ascii_case(word))
}
