//! The functions of sequences. Their argument is the id of a sequence. The engine asks its host for
//! their results, so their bodies never run.

use crate::declarations::Declaration;
use crate::{Function, Request};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("GET_INTERNAL_SEQUENCE_STATE")
            .unlisted("SEQUENCE name", "the counter of a sequence")
            .bound_by(Binding::Special),
        spanner("GET_NEXT_SEQUENCE_VALUE")
            .unlisted("SEQUENCE name", "the next value of a sequence")
            .bound_by(Binding::Special),
        spanner("GET_TABLE_COLUMN_IDENTITY_STATE")
            .unlisted("'table.column'", "the counter of an identity column")
            .bound_by(Binding::Special),
    ]
};

/// Takes the next number.
pub static NEXT_VALUE: Function = Function::asked("GET_NEXT_SEQUENCE_VALUE", Request::NextValue);

/// The same in PostgreSQL's dialect, where a call counts even if nothing uses its result.
pub static NEXTVAL: Function = Function::asked("nextval", Request::NextValue);

/// Reads the counter.
pub static COUNTER: Function = Function::asked("GET_INTERNAL_SEQUENCE_STATE", Request::Counter);
