//! Applies a database's default time zone to conversions between TIMESTAMP and DATE or STRING.
//!
//! DataFusion converts in UTC. This module therefore substitutes zone-aware functions for
//! DataFusion's casts, and for calls that perform such a conversion internally. All timestamps
//! without an explicit zone have the type `Timestamp(Microsecond, "UTC")`. The results of
//! `AT TIME ZONE` have other types.

use crate::query::functions::strings::concat;
use crate::query::functions::zones::{cast_function, is_zoned};
use crate::query::functions::{casts, offsets};
use crate::query::scan::convert::sql_type;
use datafusion::arrow::array::timezone::Tz;
use datafusion::arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::logical_expr::expr::{Cast, ScalarFunction};
use datafusion::logical_expr::{Expr, ExprSchemable, cast};
use scalar::Zone;
use scalar::functions::time::names_zone;
use tables::Type;

/// Rewrites an expression so that it uses the zone. Returns `None` if the expression does not
/// depend on the zone.
pub(super) fn in_zone(expr: &Expr, schema: &DFSchema, zone: &Zone) -> Option<Expr> {
    match expr {
        Expr::Cast(of) => cast_in_zone(of, schema, zone),
        Expr::ScalarFunction(call) => call_in_zone(call, schema, zone),
        _ => None,
    }
}

/// Rewrites `EXTRACT` from a timestamp in a named zone, so that it uses [`offsets`] instead of
/// Arrow's conversion. Returns `None` for all other expressions.
pub(super) fn in_local_time(expr: &Expr, schema: &DFSchema) -> Option<Expr> {
    let local = |of: &Expr| match of.get_type(schema).ok()? {
        DataType::Timestamp(TimeUnit::Microsecond, Some(zone)) if is_named(&zone) => {
            Some(offsets::local_time(of.clone(), zone))
        }
        _ => None,
    };
    match expr {
        // The dialect rewrites `EXTRACT(DATE FROM …)` to a cast.
        Expr::Cast(of) if *of.field.data_type() == DataType::Date32 => {
            Some(cast(local(&of.expr)?, DataType::Date32))
        }
        Expr::ScalarFunction(call) if call.func.name() == "date_part" => match &call.args[..] {
            [part, of] if !is_epoch(part) => Some(call.func.call(vec![part.clone(), local(of)?])),
            _ => None,
        },
        _ => None,
    }
}

/// Whether a zone is a valid name such as `Europe/Paris`, rather than UTC or a fixed offset.
fn is_named(zone: &str) -> bool {
    zone != "UTC" && !zone.starts_with(['+', '-']) && zone.parse::<Tz>().is_ok()
}

/// Whether the part to extract is `EPOCH`, which does not depend on the zone.
fn is_epoch(part: &Expr) -> bool {
    let Expr::Literal(ScalarValue::Utf8(Some(name)), _) = part else { return false };
    name.to_lowercase().contains("epoch")
}

/// Returns an expression's SQL type, or `None` if its Arrow type has no SQL counterpart.
fn type_of(expr: &Expr, schema: &DFSchema) -> Option<Type> {
    sql_type(&expr.get_type(schema).ok()?)
}

fn cast_in_zone(of: &Cast, schema: &DFSchema, zone: &Zone) -> Option<Expr> {
    let from = type_of(&of.expr, schema)?;
    let to = sql_type(of.field.data_type())?;
    let literal = match &*of.expr {
        Expr::Literal(ScalarValue::Utf8(Some(text)), _) => Some(text),
        _ => None,
    };
    let convert = |value: Expr, to: &Type| cast_function(zone, to, false).call(vec![value]);
    match (from, to) {
        // `DATE(text)` is the date, in the default zone, at the time that the text names.
        (Type::String(_), Type::Date) if literal.is_none_or(|text| names_zone(text)) => {
            Some(convert(convert((*of.expr).clone(), &Type::Timestamp), &to))
        }
        // The dialect writes TIMESTAMP parameters and literals as strings that end in `Z`, so they
        // are in UTC.
        _ if literal.is_some_and(|text| text.ends_with('Z')) => None,
        _ => is_zoned(&from, &to).then(|| convert((*of.expr).clone(), &to)),
    }
}

fn call_in_zone(call: &ScalarFunction, schema: &DFSchema, zone: &Zone) -> Option<Expr> {
    let name = call.func.name();
    if let Some((to, is_safe)) = casts::target(name) {
        let [of] = &call.args[..] else { return None };
        let from = type_of(of, schema)?;
        return is_zoned(&from, &to)
            .then(|| cast_function(zone, &to, is_safe).call(vec![of.clone()]));
    }
    let is_time = |of: &Expr| type_of(of, schema) == Some(Type::Timestamp);
    match (name, &call.args[..]) {
        ("string" | concat::TEXT, [of]) if is_time(of) => {
            Some(cast_function(zone, &Type::String(None), false).call(vec![of.clone()]))
        }
        // `EXTRACT`
        ("date_part", [part, of]) if is_time(of) => {
            let local = DataType::Timestamp(TimeUnit::Microsecond, Some(zone.name().into()));
            Some(call.func.call(vec![part.clone(), cast(of.clone(), local)]))
        }
        ("date_part", [part, of @ Expr::Literal(ScalarValue::Utf8(Some(text)), _)])
            if names_zone(text) =>
        {
            let time = cast_function(zone, &Type::Timestamp, false).call(vec![of.clone()]);
            let call = ScalarFunction::new_udf(call.func.clone(), vec![part.clone(), time]);
            call_in_zone(&call, schema, zone)
        }
        _ => None,
    }
}
