//! Functions that return a part of a document.
//!
//! Most accept a JSON value, or a STRING that contains JSON text. Given a JSON value, `JSON_QUERY` and
//! `JSON_QUERY_ARRAY` return JSON. Given a STRING, they return part of its text with white space
//! removed, so members keep their order. In `JSON_QUERY`, `null` then becomes NULL.

use super::paths::{Part, Step, steps};
use super::text_of;
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use tables::Result;
use tables::json::{Json, Numbers};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        operator("->").scalar(&[
            signature(&[Json, String], Json, &ARROW),
            signature(&[Json, Int64], Json, &ARROW),
        ]),
        operator("->>").scalar(&[
            signature(&[Json, String], String, &TEXT_ARROW),
            signature(&[Json, Int64], String, &TEXT_ARROW),
        ]),
        extension("JSON_ARRAY_LENGTH")
            .help(Group::Json, "document", "the number of elements; fails unless it is an array")
            .example("JSON_ARRAY_LENGTH(JSON '[5, 6]')", "2")
            .scalar(&[signature(&[Json], Int64, &JSON_ARRAY_LENGTH)]),
        // An untyped NULL is a STRING in these functions, so that signature comes first.
        spanner("JSON_QUERY")
            .help(
                Group::Json,
                "document, path",
                "the part at a path, of the same type as the document",
            )
            .example(r#"JSON_QUERY(JSON '{"a": {"b": [5, 6]}}', '$.a')"#, r#"{"b":[5,6]}"#)
            .scalar(&[
                signature(&[String, String], String, &JSON_QUERY),
                signature(&[Json, String], Json, &JSON_QUERY),
            ])
            .shown_as(&["(JSON, STRING) -> JSON", "(STRING, STRING) -> STRING"])
            .bound_by(Binding::Json),
        spanner("JSON_QUERY_ARRAY")
            .help(Group::Json, "document[, path]", "the elements of an array, as in JSON_QUERY")
            .example(r#"JSON_QUERY_ARRAY('{"a": [5, 6]}', '$.a')"#, r#"["5","6"]"#)
            .scalar(&[
                signature(&[String, String], Array(&String), &JSON_QUERY_ARRAY).optional(1),
                signature(&[Json, String], Array(&Json), &JSON_QUERY_ARRAY).optional(1),
            ])
            .shown_as(&["(JSON[, STRING]) -> ARRAY<JSON>", "(STRING[, STRING]) -> ARRAY<STRING>"])
            .bound_by(Binding::Json),
        spanner("JSON_TYPE")
            .help(Group::Json, "document", "object, array, string, number, boolean or null")
            .example("JSON_TYPE(JSON '[5, 6]')", "array")
            .scalar(&[signature(&[Json], String, &JSON_TYPE)])
            .bound_by(Binding::Json),
        spanner("JSON_VALUE")
            .help(Group::Json, "document[, path]", "the scalar at a path as STRING, or NULL")
            .example(r#"JSON_VALUE(JSON '{"a": [5, 6]}', '$.a[1]')"#, "6")
            .scalar(&[
                signature(&[String, String], String, &JSON_VALUE).optional(1),
                signature(&[Json, String], String, &JSON_VALUE).optional(1),
            ])
            .shown_as(&["(JSON[, STRING]) -> STRING", "(STRING[, STRING]) -> STRING"])
            .bound_by(Binding::Json),
        spanner("JSON_VALUE_ARRAY")
            .help(Group::Json, "document[, path]", "the scalars of an array as STRING")
            .example(r#"JSON_VALUE_ARRAY(JSON '{"a": [5, 6]}', '$.a')"#, r#"["5","6"]"#)
            .scalar(&[
                signature(&[String, String], Array(&String), &JSON_VALUE_ARRAY).optional(1),
                signature(&[Json, String], Array(&String), &JSON_VALUE_ARRAY).optional(1),
            ])
            .shown_as(&["(JSON[, STRING]) -> ARRAY<STRING>", "(STRING[, STRING]) -> ARRAY<STRING>"])
            .bound_by(Binding::Json),
    ]
};

/// `json.member`, `json['member']` and `json[n]`.
pub static SUBSCRIPT: Function = Function::new("JSON_SUBSCRIPT", |_, of| {
    let step = match &of[1] {
        Datum::Int64(index) => Step::Element(usize::try_from(*index).unwrap_or(usize::MAX)),
        name => Step::Member(name.text()?.to_owned()),
    };
    Ok(Part::of(text_of(&of[0])?).step(&step).map(|part| written(part, &of[0])).into())
})
.infallible();

/// `json -> 'member'` and `json -> n`.
static ARROW: Function =
    Function::new("->", |_, of| Ok(child(of)?.map(|part| written(part, &of[0])).into()))
        .infallible();

/// `json ->> 'member'` and `json ->> n`. A string loses its quotes, and `null` becomes NULL.
pub static TEXT_ARROW: Function = Function::new("->>", |_, of| {
    Ok(match child(of)? {
        Some(part) if part.is_nested() => part.0.into(),
        part => part.and_then(Part::scalar).into(),
    })
})
.infallible();

static JSON_ARRAY_LENGTH: Function = Function::new("JSON_ARRAY_LENGTH", |_, of| {
    let whole = Part::of(text_of(&of[0])?);
    let refusal = || out_of_range(format!("a JSON {} has no array length", whole.kind()));
    Ok(Datum::Int64(whole.elements().ok_or_else(refusal)?.len() as i64))
});

/// `JSON_QUERY(document, path)`.
pub static JSON_QUERY: Function = Function::new("JSON_QUERY", |_, of| {
    let part = find(of)?.filter(|part| part.0 != "null" || matches!(of[0], Datum::Json(_)));
    Ok(part.map(|part| written(part, &of[0])).into())
});

/// `JSON_VALUE(document[, path])`.
pub static JSON_VALUE: Function =
    Function::new("JSON_VALUE", |_, of| Ok(find(of)?.and_then(Part::scalar).into()));

/// `JSON_QUERY_ARRAY(document[, path])`.
pub static JSON_QUERY_ARRAY: Function = Function::new("JSON_QUERY_ARRAY", |_, of| {
    let Some(elements) = find(of)?.and_then(Part::elements) else { return Ok(Datum::Null) };
    Ok(Datum::Array(elements.into_iter().map(|element| written(element, &of[0])).collect()))
});

/// `JSON_VALUE_ARRAY(document[, path])`.
pub static JSON_VALUE_ARRAY: Function = Function::new("JSON_VALUE_ARRAY", |_, of| {
    Ok(match find(of)?.and_then(Part::elements) {
        Some(elements) if elements.iter().all(|element| !element.is_nested()) => {
            Datum::Array(elements.into_iter().map(|element| element.scalar().into()).collect())
        }
        _ => Datum::Null,
    })
});

/// `JSON_TYPE(json)`.
pub static JSON_TYPE: Function =
    Function::new("JSON_TYPE", |_, of| Ok(Part::of(text_of(&of[0])?).kind().into())).infallible();

/// Returns the part of the document `of[0]` at the optional path `of[1]`. A STRING with invalid
/// JSON has no parts.
fn find(of: &[Datum]) -> Result<Option<Part<'_>>> {
    let text = match &of[0] {
        Datum::String(text) if Json::parse(text, Numbers::AsWritten).is_err() => return Ok(None),
        Datum::String(text) => text.as_str(),
        json => text_of(json)?,
    };
    let path = of.get(1).map_or(Ok("$"), Datum::text)?;
    Ok(steps(path)?.iter().try_fold(Part::of(text), Part::step))
}

/// Returns the part that an arrow selects. A negative position counts from the end.
fn child(of: &[Datum]) -> Result<Option<Part<'_>>> {
    let whole = Part::of(text_of(&of[0])?);
    let Datum::Int64(position) = of[1] else {
        return Ok(whole.step(&Step::Member(of[1].text()?.to_owned())));
    };
    let elements = whole.elements().unwrap_or_default();
    let index = if position < 0 { position + elements.len() as i64 } else { position };
    Ok(usize::try_from(index).ok().and_then(|index| elements.get(index).copied()))
}

/// Converts a part to the type of its document.
fn written(part: Part<'_>, document: &Datum) -> Datum {
    match document {
        Datum::Json(_) => Datum::Json(part.0.into()),
        _ => part.without_blanks().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(function: &Function, of: &[Datum]) -> String {
        super::super::call(function, &crate::Type::String, of)
    }

    #[test]
    fn parts_are_found_by_paths() {
        let text = r#" { "b c" : [1, {"x": [2 , 3]}, null], "a": "q\"]", "a": 2 , "d": {} } "#;
        for (function, path, expected) in [
            (&JSON_QUERY, "$", r#"{"b c":[1,{"x":[2,3]},null],"a":"q\"]","a":2,"d":{}}"#),
            (&JSON_QUERY, "$.\"b c\"[1].x", "[2,3]"),
            (&JSON_QUERY, "$.\"b c\"[2]", "NULL"),
            (&JSON_QUERY, "$.\"b c\"[3]", "NULL"),
            (&JSON_QUERY, "$.a", r#""q\"]""#),
            (&JSON_VALUE, "$.a", "q\"]"),
            (&JSON_VALUE, "$.d", "NULL"),
            (&JSON_VALUE, "$.b c[0]", "1"),
            (&JSON_QUERY_ARRAY, "$.b c", r#"["1","{\"x\":[2,3]}","null"]"#),
            (&JSON_VALUE_ARRAY, "$.b c", "NULL"),
            (&JSON_VALUE_ARRAY, "$.b c[1].x", r#"["2","3"]"#),
            (&JSON_QUERY, "a", "invalid path 'a' in a JSON document"),
            (&JSON_QUERY, "$.", "invalid path '$.' in a JSON document"),
            (&JSON_QUERY, "$[-1]", "invalid path '$[-1]' in a JSON document"),
            (&JSON_QUERY, "$.\"a", "invalid path '$.\"a' in a JSON document"),
        ] {
            assert_eq!(call(function, &[text.into(), path.into()]), expected, "{path}");
        }
        assert_eq!(call(&JSON_VALUE, &["}}".into(), "$".into()]), "NULL");
        assert_eq!(call(&JSON_QUERY, &[Datum::Json("{\"a\":null}".into()), "$.a".into()]), "null");
    }
}
