//! String functions that DataFusion lacks, or defines differently.

use super::forms::{BYTES, Form, INTS, STRING, form};
use scalar::functions::strings as body;
use tables::{Element, Type};

const INT: Type = Type::Int64;
const TEXTS: Type = Type::Array(Element::String(None));

pub(super) const FORMS: &[Form] = &[
    form("to_code_points", &[STRING], INTS, &body::TO_CODE_POINTS),
    form("code_points_to_string", &[INTS], STRING, &body::CODE_POINTS_TO_STRING),
    form("split", &[STRING], TEXTS, &body::SPLIT),
    form("split", &[STRING, STRING], TEXTS, &body::SPLIT),
    form("split_substr", &[STRING, STRING, INT], STRING, &body::SPLIT_SUBSTR),
    form("split_substr", &[STRING, STRING, INT, INT], STRING, &body::SPLIT_SUBSTR),
    form("soundex", &[STRING], STRING, &body::SOUNDEX),
    form("normalize", &[STRING], STRING, &body::NORMALIZE),
    form("normalize", &[STRING, STRING], STRING, &body::NORMALIZE),
    form("normalize_and_casefold", &[STRING], STRING, &body::NORMALIZE_AND_CASEFOLD),
    form("normalize_and_casefold", &[STRING, STRING], STRING, &body::NORMALIZE_AND_CASEFOLD),
    form("left", &[STRING, INT], STRING, &body::LEFT),
    form("left", &[BYTES, INT], BYTES, &body::LEFT),
    form("right", &[STRING, INT], STRING, &body::RIGHT),
    form("right", &[BYTES, INT], BYTES, &body::RIGHT),
    form("repeat", &[STRING, INT], STRING, &body::REPEAT),
    form("repeat", &[BYTES, INT], BYTES, &body::REPEAT),
    form("lpad", &[STRING, INT], STRING, &body::LPAD),
    form("lpad", &[STRING, INT, STRING], STRING, &body::LPAD),
    form("lpad", &[BYTES, INT], BYTES, &body::LPAD),
    form("lpad", &[BYTES, INT, BYTES], BYTES, &body::LPAD),
    form("rpad", &[STRING, INT], STRING, &body::RPAD),
    form("rpad", &[STRING, INT, STRING], STRING, &body::RPAD),
    form("rpad", &[BYTES, INT], BYTES, &body::RPAD),
    form("rpad", &[BYTES, INT, BYTES], BYTES, &body::RPAD),
    form("regexp_contains", &[STRING, STRING], Type::Bool, &body::REGEXP_CONTAINS),
    form("regexp_contains", &[BYTES, BYTES], Type::Bool, &body::REGEXP_CONTAINS),
    form("regexp_extract", &[STRING, STRING], STRING, &body::REGEXP_EXTRACT),
    form("regexp_extract", &[STRING, STRING, INT], STRING, &body::REGEXP_EXTRACT),
    form("regexp_extract", &[STRING, STRING, INT, INT], STRING, &body::REGEXP_EXTRACT),
    form("regexp_extract", &[BYTES, BYTES], BYTES, &body::REGEXP_EXTRACT),
    form("regexp_extract", &[BYTES, BYTES, INT], BYTES, &body::REGEXP_EXTRACT),
    form("regexp_extract", &[BYTES, BYTES, INT, INT], BYTES, &body::REGEXP_EXTRACT),
    form("regexp_extract_all", &[STRING, STRING], TEXTS, &body::REGEXP_EXTRACT_ALL),
    form(
        "regexp_extract_all",
        &[BYTES, BYTES],
        Type::Array(Element::Bytes(None)),
        &body::REGEXP_EXTRACT_ALL,
    ),
    form("regexp_replace", &[STRING, STRING, STRING], STRING, &body::REGEXP_REPLACE),
    form("regexp_replace", &[BYTES, BYTES, BYTES], BYTES, &body::REGEXP_REPLACE),
];
