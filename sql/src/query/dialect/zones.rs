//! Makes the database's default time zone explicit in a statement, so that functions and the
//! single-row fast path do not need to know the database.
//!
//! ```text
//!   TIMESTAMP '2024-07-01 12:00:00'  ─▶  TIMESTAMP '2024-07-01T19:00:00.000000Z'
//!   CURRENT_DATE()                   ─▶  CURRENT_DATE('America/Los_Angeles')
//!   TIMESTAMP_TRUNC(at, DAY)         ─▶  TIMESTAMP_TRUNC(at, DAY, 'America/Los_Angeles')
//! ```
//!
//! Conversions, such as `DATE(at)`, depend on expression types. They get the zone once the types
//! are known ([`rules::zones`](crate::query::rules::zones)).

use super::syntax::{literal_of, text};
use crate::parser::position;
use scalar::Zone;
use scalar::functions::time::read_timestamp;
use sqlparser::ast::{
    DataType, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList,
    FunctionArguments, ObjectNamePart, Value as Literal, VisitMut, VisitorMut,
};
use std::ops::ControlFlow;
use tables::Error;
use tables::internal::Result;

/// Makes the zone explicit in part of a statement.
///
/// # Errors
/// A literal is not a valid timestamp.
pub(crate) fn write(part: &mut impl VisitMut, zone: Option<&Zone>) -> Result<()> {
    let Some(zone) = zone else { return Ok(()) };
    match part.visit(&mut Writer { zone }) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(error) => Err(error),
    }
}

struct Writer<'z> {
    zone: &'z Zone,
}

impl VisitorMut for Writer<'_> {
    type Break = Error;

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Error> {
        match expr {
            Expr::TypedString(typed) if matches!(typed.data_type, DataType::Timestamp(None, _)) => {
                if let Literal::SingleQuotedString(text) = &typed.value.value {
                    match read_timestamp(text, Some(self.zone)) {
                        Ok(micros) => *expr = literal_of(&tables::Value::Timestamp(micros)),
                        Err(error) => {
                            return ControlFlow::Break(error.at(position(typed.value.span)));
                        }
                    }
                }
            }
            Expr::Function(function) => complete(function, self.zone),
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

/// Appends the zone to a call, if the function has an optional zone argument and the call omits it.
fn complete(function: &mut Function, zone: &Zone) {
    // The name may be prefixed with `SAFE.`.
    let [.., ObjectNamePart::Identifier(name)] = &function.name.0[..] else { return };
    let without_zone = match &name.value.to_uppercase()[..] {
        "CURRENT_DATE" => 0,
        "FORMAT_TIMESTAMP" | "PARSE_TIMESTAMP" | "TIMESTAMP_TRUNC" => 2,
        _ => return,
    };
    let argument = FunctionArg::Unnamed(FunctionArgExpr::Expr(text(zone.name())));
    match &mut function.args {
        FunctionArguments::None if without_zone == 0 => {
            let duplicate_treatment = None;
            let clauses = Vec::new();
            let args = vec![argument];
            let list = FunctionArgumentList { duplicate_treatment, args, clauses };
            function.args = FunctionArguments::List(list);
        }
        FunctionArguments::List(list) if list.args.len() == without_zone => {
            list.args.push(argument);
        }
        _ => {}
    }
}
