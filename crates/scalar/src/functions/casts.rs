//! `CAST`.

use crate::{Datum, Function, Type, Zone};
use tables::internal::Result;

/// Converts its argument to the type of its result.
pub static CAST: Function =
    Function::new("CAST", |call, of| cast(&of[0], call.result, call.context.zone));

/// Converts a value. `zone` is the default time zone.
pub fn cast(value: &Datum, to: &Type, _zone: Option<&Zone>) -> Result<Datum> {
    Ok(Datum::from(&value.to_value(to).try_coerce(&to.stored())?))
}

/// Whether [`cast`] fails for some values of the type `from`.
pub fn can_fail(from: &Type, to: &Type) -> bool {
    !(from == to
        || from.is_number() && *to == Type::Float64
        || (from, to) == (&Type::Int64, &Type::Numeric))
}
