//! Turns panics into errors, and adds hints to the errors of the binder.

use scalar::declarations::listed;
use std::any::Any;
use tables::{Code, Error};

/// The message prefix for a panic during query planning or execution.
pub const PANIC: &str = "the query engine failed: ";

/// Returns the error of a statement that has panicked.
pub fn from_panic(panic: &(dyn Any + Send)) -> Error {
    Error::internal(format!("{PANIC}{}", text_of_panic(panic)))
}

/// Returns the message of a panic.
pub fn text_of_panic(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_default()
}

/// Adds a function's signatures as a hint, if the error is about its arguments and has no hint yet.
pub(crate) fn with_signatures(error: Error) -> Error {
    let name = error.object().map(|(_, name)| name).filter(|_| error.code() == Code::Type);
    match name.and_then(accepted) {
        Some(hint) if error.hint().is_none() => error.with_hint(hint),
        _ => error,
    }
}

/// Returns a hint that lists a function's signatures, or `None` if the function is not in
/// the reference.
fn accepted(name: &str) -> Option<String> {
    let function =
        listed().iter().copied().find(|function| function.name.eq_ignore_ascii_case(name))?;
    Some(format!("the types of {} are {}", function.name, function.types().join(" or ")))
}
