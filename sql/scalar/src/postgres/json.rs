//! The operators and functions that read and build `json` and `jsonb`.

pub(super) mod changes;

use super::signature::{Row, lax, sql, strict};
use super::{invalid_parameter, text, time};
use crate::functions::unchecked;
use crate::{Call, Datum, Type, Zone};
use tables::Result;
use tables::postgres::{BaseType, Jsonb, RawJson, SqlState};

/// Declares a function twice: with `json` in its name and types, and with `jsonb`.
macro_rules! rows {
    ($($kind:ident($before:literal, $after:literal, $types:literal, $body:expr),)* ; $($other:expr,)*) => {
        pub(super) static ROWS: &[Row] = &[
            $(
                $kind(concat!($before, "json", $after), concat!($types, " for json"), $body),
                $kind(concat!($before, "jsonb", $after), concat!($types, " for jsonb"), $body),
            )*
            $($other,)*
        ];
    };
}

rows! {
    strict("", "_extract_path", "T text* > T", |_, a| Ok(at_path(&a[0], &a[1..])?.map_or(Datum::Null, document))),
    strict("", "_extract_path_text", "T text* > text", |_, a| content(at_path(&a[0], &a[1..])?)),
    strict("", "_typeof", "T > text", |_, a| Ok(a[0].document()?.kind().into())),
    strict("", "_array_length", "T > int4", |_, a| Ok((elements(&a[0])?.len() as i64).into())),
    strict("", "_array_elements", "T > set value:T", |_, a| Ok(Datum::Array(elements(&a[0])?.into_iter().map(document).collect()))),
    strict("", "_array_elements_text", "T > set value:text", |_, a| set(elements(&a[0])?, |element| content(Some(element)))),
    strict("", "_object_keys", "T > set text", |_, a| set(members(&a[0])?, |(key, _)| content(Some(key)))),
    strict("", "_each", "T > set key:text value:T", |_, a| {
        set(members(&a[0])?, |(key, value)| Ok(Datum::Struct([content(Some(key))?, document(value)].into())))
    }),
    strict("", "_each_text", "T > set key:text value:text", |_, a| {
        set(members(&a[0])?, |(key, value)| Ok(Datum::Struct([content(Some(key))?, content(Some(value))?].into())))
    }),
    strict("", "_to_record", "T > record", |c, a| record(a[0].document()?, c.result, c)),
    strict("", "_to_recordset", "T > set record", |c, a| set(elements(&a[0])?, |object| record(object, text::part_type(c.result, 0), c))),
    strict("to_", "", "element > T", |c, a| built(c, to_json(&a[0], &c.arguments[0], c.context.zone)?)),
    lax("", "_build_array", "any?* > T", |c, a| built(c, format!("[{}]", all_to_json(c, a)?.join(", ")))),
    lax("", "_build_object", "any?* > T", build_object),
    ;
    strict("->", "T text > T for json jsonb", |_, a| Ok(member(a[0].document()?, a[1].text()?)?.map_or(Datum::Null, document))),
    strict("->", "T int4 > T for json jsonb", |c, a| Ok(indexed(c, a)?.map_or(Datum::Null, document))),
    strict("->>", "T text > text for json jsonb", |_, a| content(member(a[0].document()?, a[1].text()?)?)),
    strict("->>", "T int4 > text for json jsonb", |c, a| content(indexed(c, a)?)),
    strict("#>", "T text[] > T for json jsonb", |_, a| Ok(at_path(&a[0], a[1].parts()?)?.map_or(Datum::Null, document))),
    strict("#>>", "T text[] > text for json jsonb", |_, a| content(at_path(&a[0], a[1].parts()?)?)),
    strict("row_to_json", "record bool? > json", outermost),
    strict("array_to_json", "array bool? > json", outermost),
    strict("json_strip_nulls", "json > json", |_, a| Ok(Datum::Json(stripped(a[0].document()?).into()))),
    sql("jsonb_strip_nulls", "jsonb > jsonb", "json_strip_nulls(a1::json)::jsonb"),
}

fn document(part: RawJson<'_>) -> Datum {
    Datum::Json(part.text().into())
}

/// A value as text. JSON's null is NULL.
fn content(part: Option<RawJson<'_>>) -> Result<Datum> {
    Ok(part.filter(|part| part.kind() != "null").map(RawJson::content).transpose()?.into())
}

fn set<T>(parts: Vec<T>, row: impl Fn(T) -> Result<Datum>) -> Result<Datum> {
    parts.into_iter().map(row).collect::<Result<_>>().map(Datum::Array)
}

fn elements(value: &Datum) -> Result<Vec<RawJson<'_>>> {
    value.document()?.elements().ok_or_else(|| invalid_parameter("the JSON value is not an array"))
}

fn members(value: &Datum) -> Result<Vec<(RawJson<'_>, RawJson<'_>)>> {
    value.document()?.members().ok_or_else(|| invalid_parameter("the JSON value is not an object"))
}

/// Of the members with one key, the last counts.
fn member<'t>(object: RawJson<'t>, key: &str) -> Result<Option<RawJson<'t>>> {
    let mut found = None;
    for (name, value) in object.members().unwrap_or_default() {
        found = (name.content()? == key).then_some(value).or(found);
    }
    Ok(found)
}

/// The position that an index stands for. A negative one counts from the end.
fn position(index: i64, count: usize) -> Option<usize> {
    usize::try_from(if index < 0 { index + count as i64 } else { index })
        .ok()
        .filter(|at| *at < count)
}

fn element(array: RawJson<'_>, index: i64) -> Option<RawJson<'_>> {
    let all = array.elements()?;
    Some(all[position(index, all.len())?])
}

/// A scalar `jsonb` acts as an array of one element.
fn indexed<'v>(call: &Call<'_>, values: &'v [Datum]) -> Result<Option<RawJson<'v>>> {
    let (whole, index) = (values[0].document()?, values[1].int()?);
    let is_scalar = call.arguments[0].base() == Some(BaseType::Jsonb)
        && !matches!(whole.kind(), "array" | "object");
    Ok(if is_scalar { position(index, 1).map(|_| whole) } else { element(whole, index) })
}

fn at_path<'v>(value: &'v Datum, path: &[Datum]) -> Result<Option<RawJson<'v>>> {
    let mut found = Some(value.document()?);
    for step in path {
        let (Some(part), Ok(step)) = (found, step.text()) else { return Ok(None) };
        let index = step.parse::<i32>().ok().filter(|_| part.kind() == "array");
        found =
            index.map_or_else(|| member(part, step), |index| Ok(element(part, index.into())))?;
    }
    Ok(found)
}

/// Reads the members of an object into the fields of a row.
fn record(object: RawJson<'_>, row: &Type, call: &Call<'_>) -> Result<Datum> {
    let Type::Struct(fields) = row else { return Err(unchecked()) };
    if object.kind() != "object" {
        return Err(invalid_parameter("the JSON value is not an object"));
    }
    let field = |field: &crate::Field| {
        member(object, &field.name)?.map_or(Ok(Datum::Null), |value| typed(value, &field.of, call))
    };
    fields.iter().map(field).collect::<Result<_>>().map(Datum::Struct)
}

fn typed(value: RawJson<'_>, to: &Type, call: &Call<'_>) -> Result<Datum> {
    match (value.elements(), to.element()) {
        _ if value.kind() == "null" => Ok(Datum::Null),
        (Some(all), Some(element)) => set(all, |value| typed(value, element, call)),
        _ if matches!(to.base(), Some(BaseType::Json | BaseType::Jsonb)) => {
            text::read(value.text(), to, call.context)
        }
        _ => match (text::read(&value.content()?, to, call.context)?, to.element().unwrap_or(to)) {
            (value, Type::Postgres(declared)) => super::casts::fit(&value, *declared, false),
            (value, _) => Ok(value),
        },
    }
}

/// A new document in the type of the result.
pub(super) fn built(call: &Call<'_>, text: String) -> Result<Datum> {
    as_document(text, call.result.base() == Some(BaseType::Jsonb))
}

pub(super) fn as_document(text: String, is_binary: bool) -> Result<Datum> {
    Ok(Datum::Json(if is_binary { Jsonb::parse(&text)?.to_string() } else { text }.into()))
}

fn to_json(value: &Datum, data_type: &Type, zone: Option<&Zone>) -> Result<String> {
    let is_number = matches!(
        data_type.base(),
        Some(
            BaseType::Int2
                | BaseType::Int4
                | BaseType::Int8
                | BaseType::Float4
                | BaseType::Float8
                | BaseType::Numeric
        )
    );
    Ok(match value {
        Datum::Null => "null".into(),
        Datum::Bool(truth) => truth.to_string(),
        Datum::Json(text) => text.to_string(),
        Datum::Array(_) | Datum::Struct(_) if data_type.base() != Some(BaseType::Vector) => {
            nested(value, data_type, zone, ",")?
        }
        Datum::Timestamp(at) => Jsonb::quoted(&time::show(
            at.micros,
            (*data_type == Type::Timestamp).then(|| time::clocks(zone)),
            true,
        )?),
        _ => match text::show(value, data_type, zone)? {
            number if is_number && RawJson::new(&number).is_ok() => number,
            other => Jsonb::quoted(&other),
        },
    })
}

fn nested(value: &Datum, data_type: &Type, zone: Option<&Zone>, between: &str) -> Result<String> {
    let part = |(index, part): (usize, &Datum)| {
        let text = to_json(part, text::part_type(data_type, index), zone)?;
        let Type::Struct(fields) = data_type else { return Ok(text) };
        let name = Some(fields[index].name.clone()).filter(|name| !name.is_empty());
        Ok(format!("{}:{text}", Jsonb::quoted(&name.unwrap_or_else(|| format!("f{}", index + 1)))))
    };
    let parts =
        value.parts()?.iter().enumerate().map(part).collect::<Result<Vec<String>>>()?.join(between);
    Ok(if matches!(value, Datum::Struct(_)) {
        format!("{{{parts}}}")
    } else {
        format!("[{parts}]")
    })
}

/// With a true second argument, each outermost part gets a line.
fn outermost(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let between = if values.get(1).is_some_and(Datum::is_true) { ",\n " } else { "," };
    built(call, nested(&values[0], &call.arguments[0], call.context.zone, between)?)
}

fn all_to_json(call: &Call<'_>, values: &[Datum]) -> Result<Vec<String>> {
    values
        .iter()
        .zip(call.arguments)
        .map(|(value, data_type)| to_json(value, data_type, call.context.zone))
        .collect()
}

/// Writes a member, given its key and its value in JSON.
pub(super) fn pair(key: &str, value: &str) -> Result<String> {
    match RawJson::new(key)?.kind() {
        "null" => Err(invalid_parameter("a key must not be null")),
        "array" | "object" => {
            Err(invalid_parameter("key value must be scalar, not array, composite, or json"))
        }
        "string" => Ok(format!("{key} : {value}")),
        _ => Ok(format!("\"{key}\" : {value}")),
    }
}

fn build_object(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    if values.len() % 2 == 1 {
        return Err(invalid_parameter("argument list must have even number of elements"));
    }
    if values.iter().step_by(2).any(|key| matches!(key, Datum::Json(_))) {
        return Err(SqlState::InvalidParameterValue
            .error("key value must be scalar, not array, composite, or json"));
    }
    let pairs = all_to_json(call, values)?
        .chunks(2)
        .map(|both| pair(&both[0], &both[1]))
        .collect::<Result<Vec<_>>>()?;
    built(call, format!("{{{}}}", pairs.join(", ")))
}

fn stripped(value: RawJson<'_>) -> String {
    if let Some(members) = value.members() {
        let kept = members.into_iter().filter(|(_, value)| value.kind() != "null");
        let kept = kept.map(|(key, value)| format!("{}:{}", key.text(), stripped(value)));
        return format!("{{{}}}", Vec::from_iter(kept).join(","));
    }
    let elements =
        value.elements().map(|all| Vec::from_iter(all.into_iter().map(stripped)).join(","));
    elements.map_or_else(|| value.text().to_owned(), |all| format!("[{all}]"))
}
