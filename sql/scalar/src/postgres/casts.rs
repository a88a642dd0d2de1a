//! The conversions between types (G6).

use super::time::{self, DAY};
use super::{Fixed, name_of, text};
use crate::functions::unchecked;
use crate::{Context, Datum, Function, Interval, Type};
use tables::Result;
use tables::postgres::{BaseType, Decimal, Declared, EPOCH_MICROS, SqlState};

/// Where a conversion happens without `CAST`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// In any expression.
    Implicit,
    /// Only into a column.
    Assignment,
    /// Nowhere.
    Explicit,
}

/// Returns where a type converts to another one, if it does.
pub fn place(from: &Type, to: &Type) -> Option<Place> {
    use BaseType as B;
    let is_text = |base: Option<B>| base.is_some_and(|base| base.facts().category == 'S');
    match (from, to, from.base(), to.base()) {
        (Type::Array(from), Type::Array(to), ..) => place(from, to),
        (Type::Struct(from), Type::Struct(to), ..) if from.len() == to.len() => {
            let mut fields = from.iter().zip(to.iter());
            fields.try_fold(Place::Implicit, |most, (from, to)| {
                Some(most.max(place(&from.of, &to.of)?))
            })
        }
        (.., Some(B::Enum), Some(B::Enum)) => {
            (super::oid_of(from) == super::oid_of(to)).then_some(Place::Implicit)
        }
        (Type::Array(from), _, _, Some(B::Vector)) => {
            let is_number =
                matches!(from.base(), Some(B::Int4 | B::Int8 | B::Numeric | B::Float4 | B::Float8));
            is_number.then_some(Place::Assignment)
        }
        (_, Type::Array(to), Some(B::Vector), _) => {
            (**to == Type::Float32).then_some(Place::Implicit)
        }
        (_, Type::Array(to), Some(B::Int2Vector), _) => place(&B::Int2.into(), to),
        (Type::Array(from), _, _, Some(B::OidVector)) => {
            keeps_values(from, &B::Oid.into()).then_some(Place::Explicit)
        }
        (_, Type::Array(to), Some(B::OidVector), _) => place(&B::Oid.into(), to),
        (.., Some(from), Some(to)) if between_bases(from, to).is_some() => between_bases(from, to),
        (.., to) if is_text(to) => Some(Place::Assignment),
        (.., from, _) => is_text(from).then_some(Place::Explicit),
    }
}

fn between_bases(from: BaseType, to: BaseType) -> Option<Place> {
    use BaseType::*;
    const NUMBERS: [BaseType; 6] = [Int2, Int4, Int8, Numeric, Float4, Float8];
    let rank = |base| NUMBERS.iter().position(|number| *number == base);
    if let (Some(from), Some(to)) = (rank(from), rank(to)) {
        return Some(if from <= to { Place::Implicit } else { Place::Assignment });
    }
    Some(match (from, to) {
        _ if from == to => Place::Implicit,
        (Text | Varchar | Bpchar, Text | Varchar | Bpchar | Name)
        | (Name | Char, Text)
        | (Int2 | Int4 | Int8 | Oid, Oid | RegClass | RegType | RegNamespace)
        | (RegClass | RegType | RegNamespace, Oid)
        | (Text | Varchar, RegClass)
        | (Date, Timestamp | Timestamptz)
        | (Timestamp, Timestamptz)
        | (RegProc, RegProcedure)
        | (RegProcedure, RegProc)
        | (Time, Interval) => Place::Implicit,
        (Oid | RegClass | RegType | RegNamespace, Int4 | Int8)
        | (Text | Varchar | Bpchar, Char)
        | (Timestamp | Timestamptz, Date | Time | Timestamp)
        | (Interval, Time)
        | (Json, Jsonb)
        | (Jsonb, Json) => Place::Assignment,
        (Int4, Bool) | (Bool, Int4) | (Jsonb, Bool) => Place::Explicit,
        (Jsonb, to) if rank(to).is_some() => Place::Explicit,
        _ => return None,
    })
}

/// Whether a conversion changes only the type, and never the value.
pub fn keeps_values(from: &Type, to: &Type) -> bool {
    use BaseType::*;
    match (from, to, from.base(), to.base()) {
        (Type::Array(from), Type::Array(to), ..) => keeps_values(from, to),
        (Type::Numeric | Type::Json, ..) => false,
        (.., Some(from), Some(to)) => {
            from == to
                || matches!(
                    (from, to),
                    (Int2, Int4)
                        | (Int2 | Int4 | Oid, Int8)
                        | (Text | Varchar | Bpchar | Name | Char, Text | Varchar)
                        | (
                            Oid | RegClass | RegType | RegNamespace,
                            Oid | RegClass | RegType | RegNamespace
                        )
                        | (Jsonb, Json)
                )
        }
        _ => from == to,
    }
}

/// Converts a value to the type of the result.
pub static CAST: Function = Function::new("CAST", |call, values| {
    cast(&values[0], &call.arguments[0], call.result, call.context)
});

/// Gives a value another type.
pub static RELABEL: Function =
    Function::new("RELABEL", |_, values| Ok(values[0].clone())).infallible();

/// Applies a modifier, which is the second argument. The third says whether a text may be cut.
pub static FIT: Function = Function::new("FIT", |call, values| {
    let base = call.result.element().unwrap_or(call.result).base().ok_or_else(unchecked)?;
    fit(&values[0], Declared::with_typmod(base, values[1].int()? as i32), values[2].bool()?)
});

/// Rounds or cuts a value for a modifier.
///
/// # Errors
/// The value is too large or too long.
pub fn fit(value: &Datum, declared: Declared, may_cut: bool) -> Result<Datum> {
    Ok(match value {
        Datum::String(text) => declared.fit_text(text, may_cut)?.into(),
        _ if let Some(fitted) = Fixed::of(value).and_then(|of| of.fit(declared)) => fitted.into(),
        Datum::Fixed { .. } | Datum::Decimal(_) => declared.fit_number(&*value.decimal()?)?.into(),
        Datum::Time(micros) => Datum::Time(declared.fit_micros(*micros)),
        Datum::Timestamp(at) if *value != Datum::PENDING_COMMIT_TIMESTAMP => {
            time::timestamp(declared.fit_micros(at.micros - EPOCH_MICROS) + EPOCH_MICROS)?
        }
        Datum::Interval(span) => {
            Interval::exact(span.months, span.days, declared.fit_micros(span.micros())).into()
        }
        Datum::Array(all)
            if declared.is_vector() && !all.iter().any(|part| part.parts().is_ok()) =>
        {
            super::vectors::fit(all, declared).map(|()| value.clone())?
        }
        Datum::Array(all) => Datum::Array(
            all.iter().map(|part| fit(part, declared, may_cut)).collect::<Result<_>>()?,
        ),
        other => other.clone(),
    })
}

/// Converts a value. The conversion must exist.
///
/// # Errors
/// The other type has no such value.
pub fn cast(value: &Datum, from: &Type, to: &Type, context: &Context<'_>) -> Result<Datum> {
    use BaseType as B;
    if let (Datum::Int64(int), Type::Float64) = (value, to) {
        return Ok(Datum::Float64(*int as f64)); // arithmetic implies it for each row
    }
    let clocks = time::clocks(context.zone);
    let has_zone = [from, to].map(|data_type| *data_type == Type::Timestamp);
    Ok(match (value, to.base()) {
        (Datum::Null, _) => Datum::Null,
        (Datum::Array(_), None) if from.base() == Some(B::Vector) => value.clone(),
        (Datum::Array(_), Some(B::Vector)) if from.element().is_some() => {
            let floats = cast(value, from, &Type::Float32.array(), context)?;
            super::vectors::fit(floats.parts()?, B::Vector.into()).map(|()| floats)?
        }
        (Datum::Array(parts) | Datum::Struct(parts), None) => {
            let part = |(index, part)| match from.base() {
                Some(_) => cast(part, &Type::Int64, text::part_type(to, index), context),
                None => {
                    cast(part, text::part_type(from, index), text::part_type(to, index), context)
                }
            };
            let parts = parts.iter().enumerate().map(part).collect::<Result<_>>()?;
            if to.element().is_some() { Datum::Array(parts) } else { Datum::Struct(parts) }
        }
        (Datum::String(text), _) if from.base() == Some(B::Inet) && !text.contains('/') => {
            format!("{text}/{}", tables::postgres::Inet::parse(text)?.bits).into()
        }
        (Datum::String(text), _) => text::read(text, to, context)?,
        (Datum::Bool(truth), Some(B::Int4)) => i64::from(*truth).into(),
        (Datum::Bool(truth), _) => truth.to_string().into(),
        (_, Some(B::Text | B::Varchar | B::Bpchar | B::Name))
        | (Datum::Numeric(_), _)
        | (Datum::Json(_), Some(B::Json | B::Jsonb)) => {
            text::read(&text::show(value, from, context.zone)?, to, context)?
        }
        (Datum::Json(_), Some(base)) => from_document(value, base, context)?,
        (Datum::Date(_) | Datum::Timestamp(_), Some(base)) => {
            let micros = value.micros()?;
            let local = if has_zone[0] { time::to_local(micros, clocks) } else { micros };
            match base {
                B::Date => time::date(local.div_euclid(DAY))?,
                B::Time => Datum::Time(local.rem_euclid(DAY)),
                _ if has_zone == [true; 2] => Datum::from_micros(micros),
                _ => {
                    time::timestamp(if has_zone[1] { time::to_utc(local, clocks) } else { local })?
                }
            }
        }
        (Datum::Time(micros), Some(B::Interval)) => Interval::exact(0, 0, *micros).into(),
        (Datum::Interval(span), Some(B::Time)) => Datum::Time(span.micros().rem_euclid(DAY)),
        (
            Datum::Int64(_)
            | Datum::Float32(_)
            | Datum::Float64(_)
            | Datum::Fixed { .. }
            | Datum::Decimal(_),
            Some(base),
        ) => number(value, base)?,
        _ => value.clone(),
    })
}

fn from_document(value: &Datum, to: BaseType, context: &Context<'_>) -> Result<Datum> {
    let document = value.document()?;
    match (document.kind(), to) {
        ("boolean", BaseType::Bool) => text::read(document.text(), &Type::Bool, context),
        ("number", _) if to != BaseType::Bool => {
            number(&Decimal::parse(document.text())?.into(), to)
        }
        (kind, _) => Err(super::invalid_parameter(format!(
            "cannot cast jsonb {kind} to type {}",
            name_of(&to.into())
        ))),
    }
}

fn from_decimal(number: &Decimal, to: BaseType) -> Result<Datum> {
    Ok(match to {
        BaseType::Float4 => text::read_float::<f32>(&number.to_string(), &to.into())?.into(),
        BaseType::Float8 => text::read_float::<f64>(&number.to_string(), &to.into())?.into(),
        _ if *number == Decimal::NaN => {
            return Err(SqlState::FeatureNotSupported.error("cannot convert NaN to an integer"));
        }
        _ => to.check_int(number.to_int().ok_or_else(|| to.out_of_range())?)?.into(),
    })
}

/// Converts between the types of numbers.
pub(super) fn number(value: &Datum, to: BaseType) -> Result<Datum> {
    use BaseType as B;
    Ok(match (value, to) {
        (Datum::Int64(int), B::Bool) => (*int != 0).into(),
        (Datum::Int64(int), B::Float4) => (*int as f32).into(),
        (Datum::Int64(int), B::Float8) => (*int as f64).into(),
        (Datum::Int64(int), B::Numeric) => Fixed::from(i128::from(*int)).into(),
        (Datum::Int64(int), _) => to.check_int(*int)?.into(),
        (Datum::Fixed { .. } | Datum::Decimal(_), B::Numeric) => value.clone(),
        (Datum::Fixed { .. } | Datum::Decimal(_), _) => from_decimal(&*value.decimal()?, to)?,
        (Datum::Float32(float), B::Numeric) => shortened(&format!("{float:.5e}"))?.into(),
        (_, B::Numeric) => shortened(&format!("{:.14e}", value.double()?))?.into(),
        (_, B::Float4) => super::numbers::narrowed(value.double()?)?.into(),
        (_, B::Float8) => value.double()?.into(),
        _ => {
            let whole = value.double()?.round_ties_even();
            let fits = (i64::MIN as f64..-(i64::MIN as f64)).contains(&whole);
            to.check_int(fits.then_some(whole as i64).ok_or_else(|| to.out_of_range())?)?.into()
        }
    })
}

/// Reads a float's digits without the zeros at their end.
fn shortened(text: &str) -> Result<Decimal> {
    let (mantissa, exponent) = text.split_once('e').unwrap_or((text, ""));
    let mantissa = mantissa.trim_end_matches('0');
    Decimal::parse(&if exponent.is_empty() {
        text.to_owned()
    } else {
        format!("{mantissa}e{exponent}")
    })
}
