//! JSON functions, as specified in the GoogleSQL documentation.
//!
//! Many of the functions accept a JSON value, or a STRING that contains JSON text. Given a JSON
//! document, `JSON_QUERY` and `JSON_QUERY_ARRAY` return JSON. Given a STRING, they return part of
//! its text with white space removed, so members keep their order. In `JSON_QUERY`, `null` becomes
//! NULL.

use super::by_value::{Function, compute, compute_as, misuse, udf};
use super::casts;
use datafusion::logical_expr::ScalarUDF;
use scalar::functions::json::{conversions, documents, queries};
use std::sync::Arc;
use tables::internal::Result;
use tables::{Element, Error, Type, Value};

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
        let body = match self.function {
            Document::Member | Document::Subscript => &queries::SUBSCRIPT,
            Document::Query => &queries::JSON_QUERY,
            Document::Value => &queries::JSON_VALUE,
            Document::QueryArray => &queries::JSON_QUERY_ARRAY,
            Document::ValueArray => &queries::JSON_VALUE_ARRAY,
            Document::Kind => &queries::JSON_TYPE,
            Document::Object => &documents::JSON_OBJECT,
            Document::Array => &documents::JSON_ARRAY,
            Document::Parse => &documents::PARSE_JSON,
            Document::From => &documents::TO_JSON,
            Document::Text => &documents::TO_JSON_STRING,
            Document::Exactly(TEXT) if !matches!(of[0], Value::Json(_)) => {
                return casts::cast(of[0].clone(), &TEXT);
            }
            // The conversions of each kind share one body, which reads the type of the result.
            Document::Exactly(to) => return compute_as(&conversions::STRING, &of, &to),
            Document::Roughly(to) => return compute_as(&conversions::LAX_STRING, &of, &to),
        };
        compute(body, &of)
    }

    fn is_strict(&self) -> bool {
        !matches!(
            self.function,
            Document::Object | Document::Array | Document::From | Document::Text
        )
    }
}
