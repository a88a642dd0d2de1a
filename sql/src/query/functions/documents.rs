//! JSON functions, as specified in the GoogleSQL documentation.
//!
//! Many of the functions accept a JSON value, or a STRING that contains JSON text. Given a JSON
//! document, `JSON_QUERY` and `JSON_QUERY_ARRAY` return JSON. Given a STRING, they return part of
//! its text with white space removed, so members keep their order. In `JSON_QUERY`, `null` becomes
//! NULL.

use super::by_value::{Function, misuse, udf};
use super::casts;
use super::json::contents::contains;
use super::json::conversions;
use super::json::indented::indented;
use base64::prelude::{BASE64_STANDARD, Engine};
use datafusion::logical_expr::ScalarUDF;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::internal::Result;
use tables::json::{Json, Numbers};
use tables::{Code, Element, Error, ErrorKind, Type, Value, numeric};

/// The function behind `json.member`.
pub(crate) const MEMBER: &str = "$json_member";
/// The function behind `json[n]` and `json['member']`.
pub(crate) const SUBSCRIPT: &str = "$subscript";

/// Looks up one of this module's functions by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    use Type::{Bool, Float32, Float64, Int64, String};
    let function = match name {
        MEMBER => Document::Member,
        SUBSCRIPT => Document::Subscript,
        "json_query" => Document::Query,
        "json_value" => Document::Value,
        "json_query_array" => Document::QueryArray,
        "json_value_array" => Document::ValueArray,
        "json_type" => Document::Kind,
        "json_object" => Document::Object,
        "json_array" => Document::Array,
        "parse_json" => Document::Parse,
        "to_json" => Document::From,
        "to_json_string" => Document::Text,
        "bool" => Document::Exactly(Bool),
        "int64" => Document::Exactly(Int64),
        "float32" => Document::Exactly(Float32),
        "float64" => Document::Exactly(Float64),
        "string" => Document::Exactly(String(None)),
        "lax_bool" => Document::Roughly(Bool),
        "lax_int64" => Document::Roughly(Int64),
        "lax_float32" => Document::Roughly(Float32),
        "lax_float64" => Document::Roughly(Float64),
        "lax_string" => Document::Roughly(String(None)),
        _ => return None,
    };
    Some(udf(name, Named { name: name.to_uppercase(), function }))
}

#[derive(Clone, Copy, PartialEq)]
enum Document {
    Member,
    Subscript,
    Query,
    Value,
    QueryArray,
    ValueArray,
    Kind,
    Object,
    Array,
    Parse,
    From,
    Text,
    /// `INT64(json)` and similar functions.
    Exactly(Type),
    /// `LAX_INT64(json)` and similar functions.
    Roughly(Type),
}

struct Named {
    name: String,
    function: Document,
}

const TEXT: Type = Type::String(None);

impl Function for Named {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let is_text = |of: &Option<Type>| matches!(of, None | Some(Type::String(_)));
        let is_json = |of: &Option<Type>| matches!(of, None | Some(Type::Json));
        let is_document = |of: &Option<Type>| is_text(of) || is_json(of);
        let from_json = matches!(of.first(), Some(Some(Type::Json)));
        let found = match (self.function, of) {
            (Document::Subscript, [Some(Type::Array(_)), _]) => {
                let error = Error::type_error("array[position] is not supported");
                return Err(error.with_hint(
                    "use array[OFFSET(n)], which counts from 0, or array[ORDINAL(n)] from 1",
                ));
            }
            (Document::Member, [of, name]) if is_json(of) && is_text(name) => Type::Json,
            (Document::Subscript, [of, None | Some(Type::Int64 | Type::String(_))])
                if is_json(of) =>
            {
                Type::Json
            }
            (Document::Query, [of, path]) if is_document(of) && is_text(path) => {
                if from_json {
                    Type::Json
                } else {
                    TEXT
                }
            }
            (Document::QueryArray, [of, path @ ..])
                if is_document(of) && path.len() < 2 && path.iter().all(is_text) =>
            {
                Type::Array(if from_json { Element::Json } else { Element::String(None) })
            }
            (Document::Value | Document::ValueArray, [of, path @ ..])
                if is_document(of) && path.len() < 2 && path.iter().all(is_text) =>
            {
                let is_array = self.function == Document::ValueArray;
                if is_array { Type::Array(Element::String(None)) } else { TEXT }
            }
            (Document::Kind | Document::Text, [of]) if is_json(of) => TEXT,
            (Document::Text, [of, None | Some(Type::Bool)]) if is_json(of) => TEXT,
            (Document::Text, [_]) => {
                let error = misuse(&self.name, of);
                return Err(error.with_hint("convert the value first: TO_JSON_STRING(TO_JSON(x))"));
            }
            (Document::Object, pairs)
                if pairs.len() % 2 == 0 && pairs.iter().step_by(2).all(is_text) =>
            {
                Type::Json
            }
            (Document::Object, [Some(Type::Array(Element::String(_))), Some(Type::Array(_))]) => {
                Type::Json
            }
            (Document::Array, _) | (Document::From, [_] | [_, None | Some(Type::Bool)]) => {
                Type::Json
            }
            (Document::Parse, [of] | [of, Some(Type::String(_))]) if is_text(of) => Type::Json,
            (Document::Exactly(to), [of]) if is_json(of) => to,
            (Document::Exactly(to @ (Type::Float32 | Type::Float64)), [of, mode])
                if is_json(of) && is_text(mode) =>
            {
                to
            }
            // `STRING(timestamp)` has the same name as the JSON function.
            (Document::Exactly(TEXT), [Some(of)]) if of.has_order() => TEXT,
            (Document::Roughly(to), [of]) if is_json(of) => to,
            _ => return Err(misuse(&self.name, of)),
        };
        Ok(found)
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        match self.function {
            Document::Object => return object(&conversions::pairs(of)?),
            Document::Array => {
                let elements = of.iter().map(|value| json_of(value, false));
                let elements = elements.collect::<Result<Vec<Json>>>()?;
                return document(&Json::Array(elements));
            }
            Document::From => {
                let is_text = match of.get(1) {
                    Some(Value::Null) => return Ok(Value::Null),
                    other => other == Some(&Value::Bool(true)),
                };
                return document(&json_of(&of[0], is_text)?);
            }
            Document::Text => {
                let text = if let Value::Json(text) = &of[0] { &text[..] } else { "null" };
                return Ok(match of.get(1) {
                    Some(Value::Null) => Value::Null,
                    Some(Value::Bool(true)) => Value::String(indented(text)),
                    _ => Value::from(text),
                });
            }
            _ if of.iter().any(Value::is_null) => return Ok(Value::Null),
            _ => {}
        }
        let (is_json, text) = match &of[0] {
            Value::Json(text) => (true, &text[..]),
            Value::String(text) => (false, &text[..]),
            other => return casts::cast(other.clone(), &TEXT),
        };
        match self.function {
            Document::Parse => return parse(text, of.get(1)),
            Document::Exactly(TEXT) if !is_json => return Ok(of[0].clone()),
            _ if !is_json && Json::parse(text, Numbers::AsWritten).is_err() => {
                return Ok(Value::Null);
            }
            _ => {}
        }
        let part = Part::of(text);
        let steps = match (self.function, of.get(1)) {
            (Document::Member | Document::Subscript, Some(Value::String(name))) => {
                vec![Step::Member(name.clone())]
            }
            (Document::Subscript, Some(Value::Int64(index))) => {
                vec![Step::Element(usize::try_from(*index).unwrap_or(usize::MAX))]
            }
            (
                Document::Query | Document::Value | Document::QueryArray | Document::ValueArray,
                Some(Value::String(path)),
            ) => steps(path)?,
            _ => Vec::new(),
        };
        let Some(part) = steps.iter().try_fold(part, |part, step| part.step(step)) else {
            return Ok(Value::Null);
        };
        let written = |part: Part<'_>| {
            if is_json {
                Value::Json(part.0.to_owned())
            } else if part.0 == "null" && self.function != Document::QueryArray {
                Value::Null
            } else {
                Value::String(part.without_blanks())
            }
        };
        Ok(match self.function {
            Document::Value => part.scalar().map_or(Value::Null, Value::String),
            Document::QueryArray => match part.elements() {
                Some(elements) => Value::Array(elements.into_iter().map(written).collect()),
                None => Value::Null,
            },
            Document::ValueArray => match part.elements() {
                Some(elements) if elements.iter().all(|element| !element.is_nested()) => {
                    let text =
                        |element: Part<'_>| element.scalar().map_or(Value::Null, Value::String);
                    Value::Array(elements.into_iter().map(text).collect())
                }
                _ => Value::Null,
            },
            Document::Kind => Value::from(part.kind()),
            Document::Exactly(to) => {
                let is_exact = of.get(1) == Some(&Value::from("exact"));
                return part.exactly(&to, is_exact);
            }
            Document::Roughly(to) => part.roughly(&to),
            _ => written(part),
        })
    }

    fn is_strict(&self) -> bool {
        !matches!(
            self.function,
            Document::Object | Document::Array | Document::From | Document::Text
        )
    }
}

/// Converts a new document to a value.
pub(super) fn document(json: &Json) -> Result<Value> {
    // Parse the text again, to refuse a new document that is nested too deeply.
    Value::try_parse(&json.to_string(), &Type::Json)
}

fn parse(text: &str, mode: Option<&Value>) -> Result<Value> {
    let numbers = match mode {
        None => Numbers::Exact,
        Some(Value::String(mode)) if mode == "exact" => Numbers::Exact,
        Some(Value::String(mode)) if mode == "round" => Numbers::Rounded,
        Some(other) => {
            let error = format!("wide_number_mode is 'exact' or 'round', not '{other}'");
            return Err(Error::new(Code::InvalidValue, error));
        }
    };
    let json = Json::parse(text, numbers)
        .map_err(|why| Error::new(Code::InvalidValue, format!("PARSE_JSON: {why}")));
    Ok(Value::Json(json?.to_string()))
}

/// Builds a document from names and values.
fn object(pairs: &[Value]) -> Result<Value> {
    let mut members = BTreeMap::new();
    for pair in pairs.chunks(2) {
        let [Value::String(name), value] = pair else {
            return Err(Error::new(
                Code::InvalidValue,
                "JSON_OBJECT does not accept NULL as a name",
            ));
        };
        let value = json_of(value, false)?;
        members.entry(name.clone()).or_insert(value);
    }
    document(&Json::Object(members))
}

/// Converts a value to JSON. If `wide_as_text` is set, an INT64 beyond 2⁵³ becomes a JSON string,
/// and so does a NUMERIC that a JSON number cannot hold exactly.
pub(super) fn json_of(value: &Value, wide_as_text: bool) -> Result<Json> {
    let number = |text: String, is_exact: bool| {
        if is_exact || !wide_as_text { Json::Number(text) } else { Json::String(text) }
    };
    Ok(match value {
        Value::Null => Json::Null,
        Value::Bool(value) => Json::Bool(*value),
        Value::Int64(int) => number(int.to_string(), int.unsigned_abs() <= 1 << 53),
        Value::Numeric(units) => {
            let text = numeric::text(*units);
            match Json::parse(&text, Numbers::Exact) {
                Ok(json) => json,
                Err(_) if wide_as_text => Json::String(text),
                Err(why) => return Err(Error::new(ErrorKind::OutOfRange, why)),
            }
        }
        Value::Float64(float) => float_of(*float),
        Value::Float32(float) => Json::parse(&float.to_string(), Numbers::Rounded)
            .unwrap_or_else(|_| float_of((*float).into())),
        Value::Bytes(bytes) => Json::String(BASE64_STANDARD.encode(bytes)),
        Value::Timestamp(_) => {
            let text = value.to_string();
            let text = text.trim_end_matches('Z').trim_end_matches("000").trim_end_matches('.');
            Json::String(format!("{text}Z"))
        }
        Value::Json(text) => Json::parse(text, Numbers::AsWritten).map_err(Error::internal)?,
        Value::Array(elements) => {
            let elements = elements.iter().map(|value| json_of(value, wide_as_text));
            Json::Array(elements.collect::<Result<Vec<Json>>>()?)
        }
        Value::Struct(of) => {
            let mut members = BTreeMap::new();
            for (name, value) in of.iter() {
                let value = json_of(value, wide_as_text)?;
                members.entry(name.to_owned()).or_insert(value);
            }
            Json::Object(members)
        }
        Value::String(_) | Value::Date(_) | Value::Uuid(_) => Json::String(value.to_string()),
    })
}

fn float_of(float: f64) -> Json {
    Json::from_float(float).unwrap_or_else(|| {
        let name = if float.is_nan() { "NaN" } else { "Infinity" };
        Json::String(if float < 0.0 { format!("-{name}") } else { name.into() })
    })
}

/// One step in a path such as `$.class.students[0]."first name"`.
#[derive(Debug, PartialEq)]
pub(super) enum Step {
    Member(String),
    Element(usize),
}

/// Parses a path.
pub(super) fn steps(path: &str) -> Result<Vec<Step>> {
    let invalid = || {
        let error =
            Error::new(Code::InvalidValue, format!("invalid path '{path}' in a JSON document"));
        error.with_hint("a path looks like $.name.\"quoted name\"[0]")
    };
    let mut rest = path.strip_prefix('$').ok_or_else(invalid)?;
    let mut steps = Vec::new();
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix('[') {
            let (index, after) = after.split_once(']').ok_or_else(invalid)?;
            let is_number = index.bytes().all(|byte| byte.is_ascii_digit());
            let index = index.parse().ok().filter(|_| is_number).ok_or_else(invalid)?;
            steps.push(Step::Element(index));
            rest = after;
            continue;
        }
        rest = rest.strip_prefix('.').ok_or_else(invalid)?;
        let length = if rest.starts_with('"') {
            text_end(rest.as_bytes(), 0)
        } else {
            rest.find(['.', '[']).unwrap_or(rest.len())
        };
        let name = match Json::parse(&rest[..length], Numbers::AsWritten) {
            Ok(Json::String(name)) => name,
            _ if rest.starts_with('"') || length == 0 => return Err(invalid()),
            _ => rest[..length].to_owned(),
        };
        steps.push(Step::Member(name));
        rest = &rest[length..];
    }
    Ok(steps)
}

/// The text of a value in a valid document, without surrounding white space.
#[derive(Clone, Copy)]
pub(super) struct Part<'t>(&'t str);

impl<'t> Part<'t> {
    pub(super) fn of(text: &'t str) -> Part<'t> {
        Part(text.trim_matches([' ', '\t', '\n', '\r']))
    }

    fn is_nested(self) -> bool {
        self.0.starts_with(['[', '{'])
    }

    fn kind(self) -> &'static str {
        match self.0.as_bytes().first() {
            Some(b'{') => "object",
            Some(b'[') => "array",
            Some(b'"') => "string",
            Some(b't' | b'f') => "boolean",
            Some(b'n') => "null",
            _ => "number",
        }
    }

    /// Returns the elements of an array or the members of an object. Returns `None` if the value
    /// does not begin with the bracket `open`.
    fn parts(self, open: char) -> Option<Vec<Part<'t>>> {
        let inside = self.0.strip_prefix(open)?;
        let inside = &inside[..inside.len() - 1];
        let mut parts = Vec::new();
        let mut start = 0;
        let mut depth = 0;
        let mut at = 0;
        let bytes = inside.as_bytes();
        while at < bytes.len() {
            match bytes[at] {
                b'"' => at = text_end(bytes, at) - 1,
                b'[' | b'{' => depth += 1,
                b']' | b'}' => depth -= 1,
                b',' if depth == 0 => {
                    parts.push(Part::of(&inside[start..at]));
                    start = at + 1;
                }
                _ => {}
            }
            at += 1;
        }
        let last = Part::of(&inside[start..]);
        parts.extend((!last.0.is_empty()).then_some(last));
        Some(parts)
    }

    fn elements(self) -> Option<Vec<Part<'t>>> {
        self.parts('[')
    }

    fn step(self, step: &Step) -> Option<Part<'t>> {
        match step {
            Step::Element(index) => self.elements()?.get(*index).copied(),
            Step::Member(name) => self.parts('{')?.into_iter().find_map(|member| {
                let end = text_end(member.0.as_bytes(), 0);
                let own = Part(&member.0[..end]).scalar();
                let value = Part::of(&member.0[end..]).0.strip_prefix(':')?;
                (own.as_ref() == Some(name)).then(|| Part::of(value))
            }),
        }
    }

    /// Returns the value's text if it is a string, a number or a boolean.
    fn scalar(self) -> Option<String> {
        match Json::parse(self.0, Numbers::AsWritten).ok()? {
            Json::String(text) => Some(text),
            Json::Number(text) => Some(text),
            Json::Bool(value) => Some(value.to_string()),
            Json::Null | Json::Array(_) | Json::Object(_) => None,
        }
    }

    fn without_blanks(self) -> String {
        let mut text = String::with_capacity(self.0.len());
        let mut at = 0;
        while at < self.0.len() {
            let end = match self.0.as_bytes()[at] {
                b'"' => text_end(self.0.as_bytes(), at),
                _ => self.0[at + 1..]
                    .find(['"', ' ', '\t', '\n', '\r'])
                    .map_or(self.0.len(), |n| at + 1 + n),
            };
            text.push_str(self.0[at..end].trim_start_matches([' ', '\t', '\n', '\r']));
            at = end;
        }
        text
    }

    /// Converts a JSON value of the right kind: a boolean, a string or a number. Refuses other
    /// values, such as a string for INT64.
    pub(super) fn exactly(self, to: &Type, is_exact: bool) -> Result<Value> {
        let expected = match to {
            Type::Bool => "boolean",
            Type::String(_) => "string",
            _ => "number",
        };
        let refuse = || {
            let shown: String = self.0.chars().take(40).collect();
            let to = tables::kind_name(to);
            Error::new(Code::InvalidValue, format!("the JSON value {shown} is not of type {to}"))
        };
        let text = self.scalar().filter(|_| self.kind() == expected).ok_or_else(refuse)?;
        let float = || text.parse::<f64>().map_err(|_| refuse());
        match to {
            Type::Int64 => match text.parse() {
                Ok(int) => Ok(Value::Int64(int)),
                Err(_) if float()?.fract() == 0.0 => casts::cast(Value::Float64(float()?), to),
                Err(_) => Err(refuse()),
            },
            Type::Float64 | Type::Float32 => {
                let value = casts::cast(Value::Float64(float()?), to)?;
                let own = json_of(&value, false)?;
                let is_same = |read: Json| contains(&read, &own);
                if is_exact && !Json::parse(&text, Numbers::Exact).is_ok_and(is_same) {
                    Err(refuse())
                } else {
                    Ok(value)
                }
            }
            Type::Bool => Ok(Value::Bool(text == "true")),
            _ => Ok(Value::String(text)),
        }
    }

    /// Converts a JSON value as the `LAX_` functions do. Returns NULL if it cannot be converted.
    fn roughly(self, to: &Type) -> Value {
        let kind = self.kind();
        let text = self.scalar();
        let Some(text) = text else { return Value::Null };
        let converted = match (to, kind) {
            (Type::Bool, "number") => {
                return Value::Bool(text.parse::<f64>().is_ok_and(|number| number != 0.0));
            }
            (Type::Bool, _) => Value::try_parse(&text, to),
            (Type::Int64, "boolean") => return Value::Int64((text == "true").into()),
            (Type::String(_), "number") => match text.parse::<i64>() {
                Ok(_) => return Value::String(text),
                Err(_) => casts::cast(Value::from(&text[..]), &Type::Float64)
                    .and_then(|number| casts::cast(number, to)),
            },
            (Type::String(_), _) => return Value::String(text),
            (_, "boolean") => return Value::Null,
            (Type::Int64, _) => match text.parse() {
                Ok(int) => return Value::Int64(int),
                Err(_) => casts::cast(Value::from(&text[..]), &Type::Float64)
                    .and_then(|number| casts::cast(number, to)),
            },
            _ => casts::cast(Value::from(&text[..]), &Type::Float64)
                .and_then(|number| casts::cast(number, to)),
        };
        converted.unwrap_or(Value::Null)
    }
}

/// Returns the offset just past the closing quote of the JSON string that starts at `from`.
fn text_end(bytes: &[u8], from: usize) -> usize {
    let mut at = from + 1;
    while at < bytes.len() {
        match bytes[at] {
            b'\\' => at += 2,
            b'"' => return at + 1,
            _ => at += 1,
        }
    }
    bytes.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(name: &str, of: &[Value]) -> String {
        let function = match name {
            "query" => Document::Query,
            "value" => Document::Value,
            "queries" => Document::QueryArray,
            "values" => Document::ValueArray,
            "to_json" => Document::From,
            "int64" => Document::Exactly(Type::Int64),
            "float64" => Document::Exactly(Type::Float64),
            "lax_int64" => Document::Roughly(Type::Int64),
            "lax_string" => Document::Roughly(TEXT),
            _ => unreachable!("{name}"),
        };
        let function = Named { name: name.into(), function };
        function
            .value(of.to_vec())
            .map_or_else(|error| error.to_string(), |value| value.to_string())
    }

    #[test]
    fn parts_are_found_by_paths() {
        let text = r#" { "b c" : [1, {"x": [2 , 3]}, null], "a": "q\"]", "a": 2 , "d": {} } "#;
        for (function, path, expected) in [
            ("query", "$", r#"{"b c":[1,{"x":[2,3]},null],"a":"q\"]","a":2,"d":{}}"#),
            ("query", "$.\"b c\"[1].x", "[2,3]"),
            ("query", "$.\"b c\"[2]", "NULL"),
            ("query", "$.\"b c\"[3]", "NULL"),
            ("query", "$.a", r#""q\"]""#),
            ("value", "$.a", "q\"]"),
            ("value", "$.d", "NULL"),
            ("value", "$.b c[0]", "1"),
            ("queries", "$.b c", r#"["1","{\"x\":[2,3]}","null"]"#),
            ("values", "$.b c", "NULL"),
            ("values", "$.b c[1].x", r#"["2","3"]"#),
            ("query", "a", "invalid path 'a' in a JSON document"),
            ("query", "$.", "invalid path '$.' in a JSON document"),
            ("query", "$[-1]", "invalid path '$[-1]' in a JSON document"),
            ("query", "$.\"a", "invalid path '$.\"a' in a JSON document"),
        ] {
            assert_eq!(call(function, &[text.into(), path.into()]), expected, "{path}");
        }
        assert_eq!(call("value", &["}}".into(), "$".into()]), "NULL");
        assert_eq!(call("query", &[Value::Json("{\"a\":null}".into()), "$.a".into()]), "null");
    }

    #[test]
    fn values_convert_both_ways() {
        let json = |text: &str| Value::Json(text.into());
        for (function, of, expected) in [
            ("int64", json("10.0"), "10"),
            ("int64", json("10.1"), "the JSON value 10.1 is not of type INT64"),
            ("int64", json("\"1\""), "the JSON value \"1\" is not of type INT64"),
            ("float64", json("9"), "9"),
            ("float64", json("9007199254740993"), "9007199254740992"),
            ("lax_int64", json("\"+1.5\""), "2"),
            ("lax_int64", json("true"), "1"),
            ("lax_int64", json("1e100"), "NULL"),
            ("lax_string", json("10.0"), "10"),
            ("lax_string", json("1e+100"), "1e+100"),
            ("lax_string", json("[]"), "NULL"),
            ("to_json", Value::Timestamp(0), "\"1970-01-01T00:00:00Z\""),
            ("to_json", Value::Timestamp(10_500_000), "\"1970-01-01T00:00:10.500Z\""),
            ("to_json", Value::Bytes(b"Google".to_vec()), "\"R29vZ2xl\""),
            ("to_json", Value::Bytes(b"Go".to_vec()), "\"R28=\""),
            ("to_json", Value::Bytes(vec![255]), "\"/w==\""),
            ("to_json", Value::Float64(f64::NEG_INFINITY), "\"-Infinity\""),
            ("to_json", Value::Array(vec![json("null"), Value::Null, 1.into()]), "[null,null,1]"),
            ("to_json", Value::Null, "null"),
        ] {
            let shown = format!("{of:?}");
            assert_eq!(call(function, &[of]), expected, "{function} {shown}");
        }
        let refused = "the JSON value 9007199254740993 is not of type FLOAT64";
        assert_eq!(call("float64", &[json("9007199254740993"), "exact".into()]), refused);
    }
}
