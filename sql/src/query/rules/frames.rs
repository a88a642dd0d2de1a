//! Window functions: their offsets, and frames that are sorted by BYTES or UUID.

use super::operands::Known;
use crate::query::functions::by_value::external;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr::WindowFunctionParams;
use datafusion::logical_expr::{Expr, WindowFrameBound, WindowFrameUnits};
use tables::{Error, ErrorKind, Type, kind_name};

/// Changes a `RANGE` frame over BYTES or UUID to a `GROUPS` frame. Returns whether the frame was
/// changed. `RANGE` is the default, but DataFusion does not support it for these types. Without
/// offsets, both kinds of frame contain the same rows.
///
/// # Errors
/// `Type` if the frame has an offset.
pub(super) fn by_groups(window: &mut WindowFunctionParams, schema: &DFSchema) -> Result<bool> {
    let frame = &mut window.window_frame;
    let first = window.order_by.first().map(|by| Known::of(&by.expr, schema));
    let (WindowFrameUnits::Range, Some(own @ (Type::Bytes(_) | Type::Uuid))) =
        (frame.units, first.as_ref().and_then(Known::own_type))
    else {
        return Ok(false);
    };
    let has_offset =
        |bound: &WindowFrameBound| !bound.is_unbounded() && *bound != WindowFrameBound::CurrentRow;
    if has_offset(&frame.start_bound) || has_offset(&frame.end_bound) {
        let message = format!("RANGE with an offset does not accept {}", kind_name(own));
        return Err(external(Error::type_error(message).with_hint("use ROWS instead")));
    }
    frame.units = WindowFrameUnits::Groups;
    Ok(true)
}

/// Performs the checks on window function arguments that DataFusion omits. DataFusion would count
/// backwards for a negative offset, and would panic if `FIRST_VALUE` had no argument.
///
/// # Errors
/// `Type`: an argument is missing. `OutOfRange`: the offset is too small.
pub(super) fn check_arguments(function: &str, arguments: &[Expr]) -> Result<()> {
    let (needed, smallest) = match function {
        "first_value" | "last_value" | "lag" | "lead" => (1, 0),
        "nth_value" => (2, 1),
        _ => return Ok(()),
    };
    let name = function.to_uppercase();
    if arguments.len() < needed {
        return Err(external(Error::type_error(format!("{name} has too few arguments"))));
    }
    match arguments.get(1).and_then(integer) {
        Some(offset) if offset < smallest => {
            let message = format!("the offset of {name} must be at least {smallest}, not {offset}");
            Err(external(Error::new(ErrorKind::OutOfRange, message)))
        }
        _ => Ok(()),
    }
}

/// Returns the value of an integer literal. A parameter appears in the plan as a string literal
/// inside a cast.
fn integer(expr: &Expr) -> Option<i64> {
    match expr {
        Expr::Literal(ScalarValue::Int64(int), _) => *int,
        Expr::Literal(ScalarValue::Utf8(text), _) => text.as_ref()?.parse().ok(),
        Expr::Cast(cast) => integer(&cast.expr),
        _ => None,
    }
}
