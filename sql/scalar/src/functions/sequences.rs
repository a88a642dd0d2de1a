//! The functions of sequences. Their argument is the id of a sequence. The engine asks its host for
//! their results, so their bodies never run.

use super::unchecked;
use crate::{Function, Volatility};

/// Takes the next number.
pub static NEXT_VALUE: Function = asked("GET_NEXT_SEQUENCE_VALUE");

/// Reads the counter.
pub static COUNTER: Function = asked("GET_INTERNAL_SEQUENCE_STATE");

const fn asked(name: &'static str) -> Function {
    Function::new(name, |_, _| Err(unchecked())).with_volatility(Volatility::Volatile)
}
