//! Functions that build a document from SQL values, or write its text.

use super::{indented, read, text_of};
use crate::declarations::Declaration;
use crate::functions::{graphs, out_of_range, unchecked};
use crate::{Call, Datum, Function, Type};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::collections::BTreeMap;
use tables::Result;
use tables::json::{Json, Numbers};
use tables::{Code, Error, Value, numeric};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("JSON_ARRAY")
            .help(Group::Json, "[value[, ...]]", "a JSON array")
            .example("JSON_ARRAY(1, 'x', NULL)", r#"[1,"x",null]"#)
            .scalar(&[signature(&[Any], Json, &JSON_ARRAY).optional(1).repeating(1)])
            .bound_by(Binding::Json),
        spanner("JSON_OBJECT")
            .help(
                Group::Json,
                "[name, value[, ...]]",
                "a JSON object; also JSON_OBJECT(names, values)",
            )
            .example("JSON_OBJECT('id', 1, 'tags', ['a', 'b'])", r#"{"id":1,"tags":["a","b"]}"#)
            .scalar(&[
                signature(&[String, Any], Json, &JSON_OBJECT).optional(2).repeating(2),
                signature(&[Array(&String), Array(&T)], Json, &JSON_OBJECT),
            ])
            .shown_as(&["([STRING, T]) -> JSON", "(ARRAY<STRING>, ARRAY<T>) -> JSON"])
            .bound_by(Binding::Json),
        spanner("PARSE_JSON")
            .help(Group::Json, "text[, wide_number_mode]", "the JSON document in a text")
            .example(r#"PARSE_JSON('{"a": 1}')"#, r#"{"a":1}"#)
            .scalar(&[signature(&[String, String], Json, &PARSE_JSON).optional(1)])
            .bound_by(Binding::Json),
        spanner("SAFE_TO_JSON")
            .help(Group::Json, "value", "the value as JSON; numbers with many digits become texts")
            .example("SAFE_TO_JSON(9007199254740993)", r#""9007199254740993""#)
            .scalar(&[signature(&[Any], Json, &SAFE_TO_JSON)])
            .bound_by(Binding::Json),
        spanner("TO_JSON")
            .help(Group::Json, "value[, stringify_wide_numbers]", "the value as JSON")
            .example("TO_JSON(DATE '2024-02-29')", r#""2024-02-29""#)
            .scalar(&[signature(&[Any, Bool], Json, &TO_JSON).optional(1)])
            .bound_by(Binding::Json),
        spanner("TO_JSON_STRING")
            .help(Group::Json, "document[, indent]", "the text of a JSON document")
            .example(r#"TO_JSON_STRING(JSON '{"b": 1, "a": 2}')"#, r#"{"a":2,"b":1}"#)
            .scalar(&[signature(&[Json, Bool], String, &TO_JSON_STRING).optional(1)])
            .bound_by(Binding::Json),
    ]
};

/// `PARSE_JSON(text[, wide_number_mode])`.
pub static PARSE_JSON: Function = Function::new("PARSE_JSON", |_, of| {
    let is_exact = of.get(1).map_or(Ok(true), is_exact)?;
    let numbers = if is_exact { Numbers::Exact } else { Numbers::Rounded };
    let json = Json::parse(of[0].text()?, numbers)
        .map_err(|why| Error::new(Code::InvalidValue, format!("PARSE_JSON: {why}")))?;
    Ok(Datum::Json(json.to_string().into()))
});

/// `TO_JSON(value[, stringify_wide_numbers])`.
pub static TO_JSON: Function = Function::new("TO_JSON", |call, of| match of.get(1) {
    Some(Datum::Null) => Ok(Datum::Null),
    option => document(&json_of(&of[0], &call.arguments[0], option.is_some_and(Datum::is_true))?),
})
.taking_null();

/// `SAFE_TO_JSON(value)`, which behaves like `TO_JSON` with `stringify_wide_numbers`. It would
/// return `null` for a type with no JSON counterpart, but no such type exists.
pub static SAFE_TO_JSON: Function =
    Function::new("SAFE_TO_JSON", |call, of| document(&json_of(&of[0], &call.arguments[0], true)?))
        .taking_null();

/// `CAST(value AS JSON)`. Unlike `TO_JSON`, it keeps NULL, and refuses floats that are not finite.
pub static CAST_TO_JSON: Function = Function::new("CAST", |call, of| {
    check_finite(&of[0])?;
    document(&json_of(&of[0], &call.arguments[0], false)?)
});

fn check_finite(value: &Datum) -> Result<()> {
    match value {
        Datum::Array(parts) | Datum::Struct(parts) => parts.iter().try_for_each(check_finite),
        Datum::Float32(float) => check_finite(&f64::from(*float).into()),
        Datum::Float64(float) if let Json::String(name) = float_of(*float) => {
            Err(out_of_range(format!("{name} is not a valid JSON number")))
        }
        _ => Ok(()),
    }
}

/// `TO_JSON_STRING(json[, pretty_print])`.
pub static TO_JSON_STRING: Function = Function::new("TO_JSON_STRING", |_, of| {
    let text = if of[0].is_null() { "null" } else { text_of(&of[0])? };
    Ok(match of.get(1) {
        Some(Datum::Null) => Datum::Null,
        Some(Datum::Bool(true)) => indented("TO_JSON_STRING", text)?.into(),
        _ => text.into(),
    })
})
.taking_null();

/// `JSON_ARRAY(value, …)`.
pub static JSON_ARRAY: Function = Function::new("JSON_ARRAY", |call, of| {
    let elements = of.iter().zip(call.arguments).map(|(value, of)| json_of(value, of, false));
    document(&Json::Array(elements.collect::<Result<_>>()?))
})
.taking_null();

/// `JSON_OBJECT(name, value, …)` and `JSON_OBJECT(names, values)`.
pub static JSON_OBJECT: Function = Function::new("JSON_OBJECT", object).taking_null();

fn object(call: &Call<'_>, of: &[Datum]) -> Result<Datum> {
    let mut members = BTreeMap::new();
    let mut add = |name: &Datum, value: &Datum, of: &Type| {
        if name.is_null() {
            let error = "JSON_OBJECT does not accept NULL as a name";
            return Err(Error::new(Code::InvalidValue, error));
        }
        members.entry(name.text()?.to_owned()).or_insert(json_of(value, of, false)?);
        Ok(())
    };
    match of {
        [Datum::Array(_), Datum::Null] => {
            return Err(out_of_range("JSON_OBJECT does not accept NULL as the array of values"));
        }
        [Datum::Array(names), Datum::Array(values)] if names.len() != values.len() => {
            let lengths = format!("{} and {}", names.len(), values.len());
            return Err(out_of_range(format!(
                "JSON_OBJECT got arrays of different lengths: {lengths}"
            )));
        }
        [Datum::Array(names), Datum::Array(values)] => {
            let element = call.arguments[1].element().ok_or_else(unchecked)?;
            names
                .iter()
                .zip(values.iter())
                .try_for_each(|(name, value)| add(name, value, element))?;
        }
        _ => {
            let mut pairs = of.chunks(2).zip(call.arguments.chunks(2));
            pairs.try_for_each(|(pair, types)| add(&pair[0], &pair[1], &types[1]))?;
        }
    }
    document(&Json::Object(members))
}

/// Reads the argument `wide_number_mode`.
pub(super) fn is_exact(mode: &Datum) -> Result<bool> {
    match mode.text()? {
        "exact" => Ok(true),
        "round" => Ok(false),
        other => {
            let error = format!("wide_number_mode is 'exact' or 'round', not '{other}'");
            Err(Error::new(Code::InvalidValue, error))
        }
    }
}

/// Converts a new document to a value.
pub(super) fn document(json: &Json) -> Result<Datum> {
    // Parse the text again, to refuse a new document that is nested too deeply.
    Ok(Datum::from(&Value::parse(&json.to_string(), &tables::Type::Json)?))
}

/// Converts a value of the type `of` to JSON. If `wide_as_text` is set, an INT64 beyond 2⁵³ becomes
/// a JSON string, and so does a NUMERIC that a JSON number cannot hold exactly.
pub(crate) fn json_of(value: &Datum, of: &Type, wide_as_text: bool) -> Result<Json> {
    let number = |text: String, is_exact: bool| {
        if is_exact || !wide_as_text { Json::Number(text) } else { Json::String(text) }
    };
    Ok(match value {
        Datum::Null => Json::Null,
        _ if let Type::Graph(of) = of => graphs::json(value, of, wide_as_text)?,
        Datum::Bool(value) => Json::Bool(*value),
        Datum::Int64(int) => number(int.to_string(), int.unsigned_abs() <= 1 << 53),
        Datum::Numeric(units) => {
            let text = numeric::text(*units);
            match Json::parse(&text, Numbers::Exact) {
                Ok(json) => json,
                Err(_) if wide_as_text => Json::String(text),
                Err(why) => return Err(out_of_range(why)),
            }
        }
        Datum::Float64(float) => float_of(*float),
        Datum::Float32(float) => Json::parse(&float.to_string(), Numbers::Rounded)
            .unwrap_or_else(|_| float_of((*float).into())),
        Datum::Bytes(bytes) => Json::String(BASE64_STANDARD.encode(bytes)),
        Datum::Timestamp(_) => {
            let text = value.to_string();
            let text = text.trim_end_matches('Z').trim_end_matches("000").trim_end_matches('.');
            Json::String(format!("{text}Z"))
        }
        Datum::Json(_) => read(value)?,
        Datum::Floats(floats) => json_of(&Datum::of_floats(floats), of, wide_as_text)?,
        Datum::Fixed { .. } | Datum::Decimal(_) | Datum::Time(_) => Json::String(value.to_string()),
        Datum::Array(elements) => {
            let element = of.element().unwrap_or(of);
            let elements = elements.iter().map(|value| json_of(value, element, wide_as_text));
            Json::Array(elements.collect::<Result<Vec<Json>>>()?)
        }
        Datum::Struct(values) => {
            let Type::Struct(fields) = of else { return Err(unchecked()) };
            let mut members = BTreeMap::new();
            for (field, value) in fields.iter().zip(values.iter()) {
                let value = json_of(value, &field.of, wide_as_text)?;
                members.entry(field.name.clone()).or_insert(value);
            }
            Json::Object(members)
        }
        Datum::String(_) | Datum::Date(_) | Datum::Uuid(_) | Datum::Interval(_) => {
            Json::String(value.to_string())
        }
    })
}

fn float_of(float: f64) -> Json {
    Json::from_float(float).unwrap_or_else(|| {
        let name = if float.is_nan() { "NaN" } else { "Infinity" };
        Json::String(if float < 0.0 { format!("-{name}") } else { name.into() })
    })
}

#[cfg(test)]
mod tests {
    use super::super::call;
    use super::*;

    #[test]
    fn values_become_documents() {
        for (value, expected) in [
            (Datum::from_micros(0), "\"1970-01-01T00:00:00Z\""),
            (Datum::from_micros(10_500_000), "\"1970-01-01T00:00:10.500Z\""),
            (Datum::Bytes(b"Google"[..].into()), "\"R29vZ2xl\""),
            (Datum::Bytes(b"Go"[..].into()), "\"R28=\""),
            (Datum::Bytes([255].into()), "\"/w==\""),
            (Datum::Float64(f64::NEG_INFINITY), "\"-Infinity\""),
            (Datum::from(vec![Datum::Json("null".into()), Datum::Null, 1.into()]), "[null,null,1]"),
            (Datum::Null, "null"),
        ] {
            assert_eq!(call(&TO_JSON, &Type::Json, &[value]), expected);
        }
    }
}
