//! Chooses the signature for a call of an aggregate function.

use super::signature::{misuse, resolve};
use crate::bind::Operand;
use crate::googlesql::legacy::aggregates as legacy;
use engine::tree::Expr;
use scalar::aggregates::Aggregate;
use scalar::declarations;
use scalar::{Type, Zone};
use tables::Result;
use tables::{Code, Error};

/// Binds a call of an aggregate function. `name` is in upper case. Returns the function, the
/// converted arguments, and the type of the result.
///
/// # Errors
/// No signature of the function takes the operands.
pub fn aggregate(
    name: &str,
    operands: Vec<Operand>,
    zone: Option<&Zone>,
) -> Result<(&'static Aggregate, Vec<Expr>, Type)> {
    let found = declarations::find_with_aliases(name);
    let Some(declaration) = found.filter(|declaration| !declaration.aggregate.is_empty()) else {
        let message = format!("no aggregate or window function has the name {name}");
        return Err(Error::new(Code::UnknownFunction, message).with_object("function", name));
    };
    if matches!(name, "MODE" | "PERCENTILE_DISC")
        && operands.iter().any(|of| !of.expr.data_type.has_order())
    {
        return Err(misuse(name, &operands));
    }
    // No signature names the type TIME.
    if let ("MIN" | "MAX", [time]) = (name, &operands[..])
        && time.expr.data_type.is_time_of_day()
    {
        let function = declaration.aggregate[0].function;
        return Ok((function, vec![time.expr.clone()], time.expr.data_type.clone()));
    }
    resolve(name, declaration.aggregate, legacy::adapted(declaration.name, operands), zone)
}
