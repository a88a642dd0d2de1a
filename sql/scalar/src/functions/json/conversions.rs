//! Conversions from JSON to SQL values. Each function converts to the type of its result.

use super::contents::contains;
use super::documents::{is_exact, json_of};
use super::paths::Part;
use super::text_of;
use crate::declarations::Declaration;
use crate::functions::{casts, unchecked};
use crate::{Call, Datum, Function, Type};
use tables::Result;
use tables::json::{Json, Numbers};
use tables::{Code, Error};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("BOOL")
            .help(Group::Conversion, "json", "a JSON boolean as BOOL; fails otherwise")
            .example("BOOL(JSON 'true')", "true")
            .scalar(&[signature(&[Json], Bool, &BOOL)])
            .bound_by(Binding::Json),
        spanner("BOOL_ARRAY")
            .help(
                Group::Json,
                "document",
                "a JSON array of booleans as `ARRAY<BOOL>`; fails otherwise",
            )
            .example("BOOL_ARRAY(JSON '[true, false]')", "[true,false]")
            .scalar(&[signature(&[Json], Array(&Bool), &BOOL_ARRAY)])
            .bound_by(Binding::Json),
        spanner("FLOAT32")
            .help(
                Group::Conversion,
                "json[, wide_number_mode]",
                "a JSON number as FLOAT32; fails otherwise",
            )
            .example("FLOAT32(JSON '1.5')", "1.5")
            .scalar(&[signature(&[Json, String], Float32, &FLOAT32).optional(1)])
            .bound_by(Binding::Json),
        spanner("FLOAT32_ARRAY")
            .help(Group::Json, "document[, wide_number_mode]", "a JSON array of numbers as FLOAT32")
            .example("FLOAT32_ARRAY(JSON '[1.5, 2.25]')", "[1.5,2.25]")
            .scalar(&[signature(&[Json, String], Array(&Float32), &FLOAT32_ARRAY).optional(1)])
            .bound_by(Binding::Json),
        spanner("FLOAT64")
            .help(
                Group::Conversion,
                "json[, wide_number_mode]",
                "a JSON number as FLOAT64; fails otherwise",
            )
            .example("FLOAT64(JSON '1.5')", "1.5")
            .scalar(&[signature(&[Json, String], Float64, &FLOAT64).optional(1)])
            .bound_by(Binding::Json),
        spanner("FLOAT64_ARRAY")
            .help(Group::Json, "document[, wide_number_mode]", "a JSON array of numbers as FLOAT64")
            .example("FLOAT64_ARRAY(JSON '[1.5, 2.25]')", "[1.5,2.25]")
            .scalar(&[signature(&[Json, String], Array(&Float64), &FLOAT64_ARRAY).optional(1)])
            .bound_by(Binding::Json),
        spanner("INT64")
            .help(Group::Conversion, "json", "a JSON integer as INT64; fails otherwise")
            .example("INT64(JSON '12')", "12")
            .scalar(&[signature(&[Json], Int64, &INT64)])
            .bound_by(Binding::Json),
        spanner("INT64_ARRAY")
            .help(
                Group::Json,
                "document",
                "a JSON array of integers as `ARRAY<INT64>`; fails otherwise",
            )
            .example("INT64_ARRAY(JSON '[5, 6]')", "[5,6]")
            .scalar(&[signature(&[Json], Array(&Int64), &INT64_ARRAY)])
            .bound_by(Binding::Json),
        spanner("LAX_BOOL")
            .help(Group::Conversion, "json", "a JSON boolean, number or string as BOOL, or NULL")
            .example(r#"LAX_BOOL(JSON '"true"')"#, "true")
            .scalar(&[signature(&[Json], Bool, &LAX_BOOL)])
            .bound_by(Binding::Json),
        extension("LAX_FLOAT32")
            .help(Group::Conversion, "json", "a JSON number or string as FLOAT32, or NULL")
            .example(r#"LAX_FLOAT32(JSON '"1.5"')"#, "1.5")
            .scalar(&[signature(&[Json], Float32, &LAX_FLOAT32)])
            .bound_by(Binding::Json),
        spanner("LAX_FLOAT64")
            .help(Group::Conversion, "json", "a JSON number or string as FLOAT64, or NULL")
            .example(r#"LAX_FLOAT64(JSON '"1.5"')"#, "1.5")
            .scalar(&[signature(&[Json], Float64, &LAX_FLOAT64)])
            .bound_by(Binding::Json),
        spanner("LAX_INT64")
            .help(Group::Conversion, "json", "a JSON number, string or boolean as INT64, or NULL")
            .example(r#"LAX_INT64(JSON '"12"')"#, "12")
            .scalar(&[signature(&[Json], Int64, &LAX_INT64)])
            .bound_by(Binding::Json),
        spanner("LAX_STRING")
            .help(Group::Conversion, "json", "a JSON string, number or boolean as STRING, or NULL")
            .example("LAX_STRING(JSON '12')", "12")
            .scalar(&[signature(&[Json], String, &LAX_STRING)])
            .bound_by(Binding::Json),
        spanner("STRING_ARRAY")
            .help(
                Group::Json,
                "document",
                "a JSON array of strings as `ARRAY<STRING>`; fails otherwise",
            )
            .example(r#"STRING_ARRAY(JSON '["a", "b"]')"#, r#"["a","b"]"#)
            .scalar(&[signature(&[Json], Array(&String), &STRING_ARRAY)])
            .bound_by(Binding::Json),
    ]
};

/// `BOOL(json)`.
pub static BOOL: Function = Function::new("BOOL", strict);

/// `INT64(json)`.
pub static INT64: Function = Function::new("INT64", strict);

/// `FLOAT32(json[, wide_number_mode])`.
pub static FLOAT32: Function = Function::new("FLOAT32", strict);

/// `FLOAT64(json[, wide_number_mode])`.
pub static FLOAT64: Function = Function::new("FLOAT64", strict);

/// `STRING(json)`.
pub static STRING: Function = Function::new("STRING", strict);

/// `LAX_BOOL(json)`.
pub static LAX_BOOL: Function = Function::new("LAX_BOOL", lax).infallible();

/// `LAX_INT64(json)`.
pub static LAX_INT64: Function = Function::new("LAX_INT64", lax).infallible();

/// `LAX_FLOAT32(json)`.
pub static LAX_FLOAT32: Function = Function::new("LAX_FLOAT32", lax).infallible();

/// `LAX_FLOAT64(json)`.
pub static LAX_FLOAT64: Function = Function::new("LAX_FLOAT64", lax).infallible();

/// `LAX_STRING(json)`.
pub static LAX_STRING: Function = Function::new("LAX_STRING", lax).infallible();

/// `BOOL_ARRAY(json)`.
pub static BOOL_ARRAY: Function = Function::new("BOOL_ARRAY", array);

/// `INT64_ARRAY(json)`.
pub static INT64_ARRAY: Function = Function::new("INT64_ARRAY", array);

/// `FLOAT32_ARRAY(json[, wide_number_mode])`.
pub static FLOAT32_ARRAY: Function = Function::new("FLOAT32_ARRAY", array);

/// `FLOAT64_ARRAY(json[, wide_number_mode])`.
pub static FLOAT64_ARRAY: Function = Function::new("FLOAT64_ARRAY", array);

/// `STRING_ARRAY(json)`.
pub static STRING_ARRAY: Function = Function::new("STRING_ARRAY", array);

fn strict(call: &Call<'_>, of: &[Datum]) -> Result<Datum> {
    let part = Part::of(text_of(&of[0])?);
    let is_exact = of.get(1).map_or(Ok(false), is_exact)?;
    let value = exactly(part, call.result)?;
    if is_exact && !expresses(&value, part)? {
        return Err(refusal(part, &format!("of type {}", call.result)));
    }
    Ok(value)
}

fn lax(call: &Call<'_>, of: &[Datum]) -> Result<Datum> {
    Ok(roughly(Part::of(text_of(&of[0])?), call.result).into())
}

fn array(call: &Call<'_>, of: &[Datum]) -> Result<Datum> {
    let is_exact = of.get(1).map_or(Ok(false), is_exact)?;
    let to = call.result.element().ok_or_else(unchecked)?;
    let whole = Part::of(text_of(&of[0])?);
    let elements = whole.elements().ok_or_else(|| refusal(whole, "an array"))?;
    let convert = |element: Part<'_>| {
        let value = exactly(element, to)?;
        if is_exact && !expresses(&value, element)? {
            return Err(Error::new(
                Code::InvalidValue,
                format!("{to} cannot express the number {}", element.0),
            ));
        }
        Ok(value)
    };
    elements.into_iter().map(convert).collect::<Result<_>>().map(Datum::Array)
}

/// Converts a JSON value of the right kind: a boolean, a string or a number. Refuses other values,
/// such as a string for INT64.
fn exactly(part: Part<'_>, to: &Type) -> Result<Datum> {
    let expected = match to {
        Type::Bool => "boolean",
        Type::String => "string",
        _ => "number",
    };
    let refuse = || refusal(part, &format!("of type {to}"));
    let text = part.scalar().filter(|_| part.kind() == expected).ok_or_else(refuse)?;
    let float = || text.parse::<f64>().map_err(|_| refuse());
    match to {
        Type::Int64 => match text.parse() {
            Ok(int) => Ok(Datum::Int64(int)),
            Err(_) if float()?.fract() == 0.0 => casts::cast(&float()?.into(), to, None),
            Err(_) => Err(refuse()),
        },
        Type::Float64 | Type::Float32 => casts::cast(&float()?.into(), to, None),
        Type::Bool => Ok((text == "true").into()),
        _ => Ok(text.into()),
    }
}

/// Whether a float has the same value as a JSON number.
fn expresses(float: &Datum, number: Part<'_>) -> Result<bool> {
    // A document holds each fraction as a FLOAT64.
    let float = casts::cast(float, &Type::Float64, None)?;
    let own = json_of(&float, &Type::Float64, false)?;
    Ok(Json::parse(number.0, Numbers::Exact).is_ok_and(|number| contains(&number, &own)))
}

fn refusal(part: Part<'_>, expected: &str) -> Error {
    Error::new(Code::InvalidValue, format!("the JSON value {:.40} is not {expected}", part.0))
}

/// Converts a JSON value as the `LAX_` functions do. Returns `None` if it cannot be converted.
fn roughly(part: Part<'_>, to: &Type) -> Option<Datum> {
    let text = part.scalar()?;
    let cast = |to: &Type| casts::cast(&Datum::from(&text[..]), to, None).ok();
    let by_float = || casts::cast(&cast(&Type::Float64)?, to, None).ok();
    match (to, part.kind()) {
        (Type::Bool, "number") => Some(text.parse::<f64>().is_ok_and(|of| of != 0.0).into()),
        (Type::String, "number")
            if text.parse::<i64>().is_err() && text.parse::<u64>().is_err() =>
        {
            by_float()
        }
        (Type::Bool | Type::String, _) => cast(to),
        (Type::Int64, "boolean") => Some(Datum::Int64((text == "true").into())),
        (_, "boolean") => None,
        (Type::Int64, "string") => match cast(&Type::Float64)? {
            // A NUMERIC has all digits before the point, and a FLOAT64 more of those after it.
            Datum::Float64(float) if float.abs() < 1e15 && float.fract().abs() != 0.5 => {
                cast(&Type::Numeric).and(by_float())
            }
            _ => casts::cast(&cast(&Type::Numeric)?, to, None).ok(),
        },
        (Type::Int64, _) => text.parse().ok().map(Datum::Int64).or_else(by_float),
        _ => by_float(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::call;
    use super::*;

    #[test]
    fn documents_become_values() {
        let json = |text: &str| Datum::Json(text.into());
        for (function, to, of, expected) in [
            (&INT64, Type::Int64, json("10.0"), "10"),
            (&INT64, Type::Int64, json("10.1"), "the JSON value 10.1 is not of type INT64"),
            (&INT64, Type::Int64, json("\"1\""), "the JSON value \"1\" is not of type INT64"),
            (&FLOAT64, Type::Float64, json("9"), "9"),
            (&FLOAT64, Type::Float64, json("9007199254740993"), "9007199254740992"),
            (&LAX_INT64, Type::Int64, json("\"+1.5\""), "2"),
            (&LAX_INT64, Type::Int64, json("true"), "1"),
            (&LAX_INT64, Type::Int64, json("1e100"), "NULL"),
            (&LAX_STRING, Type::String, json("10.0"), "10"),
            (&LAX_STRING, Type::String, json("1e+100"), "1e+100"),
            (&LAX_STRING, Type::String, json("[]"), "NULL"),
        ] {
            assert_eq!(
                call(function, &to, std::slice::from_ref(&of)),
                expected,
                "{function:?} {of}"
            );
        }
        assert_eq!(
            call(&FLOAT64, &Type::Float64, &[json("9007199254740993"), "exact".into()]),
            "the JSON value 9007199254740993 is not of type FLOAT64"
        );
    }
}
