//! BYTES functions: encodings, hashes, and the BYTES variants of STRING functions.

use super::forms::{BYTES, Form, INTS, STRING, form};
use datafusion::logical_expr::ScalarUDF;
use scalar::functions::{numbers, strings as body};
use std::sync::Arc;
use tables::{Element, Type};

/// Returns the BYTES counterpart of a string function.
pub(crate) fn function_for(name: &str) -> Option<Arc<ScalarUDF>> {
    super::forms::function(&format!("$bytes_{}", name.trim_start_matches('$')))
}

pub(super) const FORMS: &[Form] = &[
    form("to_hex", &[BYTES], STRING, &body::TO_HEX),
    form("from_hex", &[STRING], BYTES, &body::FROM_HEX),
    form("to_base32", &[BYTES], STRING, &body::TO_BASE32),
    form("from_base32", &[STRING], BYTES, &body::FROM_BASE32),
    form("to_base64", &[BYTES], STRING, &body::TO_BASE64),
    form("from_base64", &[STRING], BYTES, &body::FROM_BASE64),
    form("md5", &[STRING], BYTES, &body::MD5),
    form("md5", &[BYTES], BYTES, &body::MD5),
    form("sha1", &[STRING], BYTES, &body::SHA1),
    form("sha1", &[BYTES], BYTES, &body::SHA1),
    form("sha256", &[STRING], BYTES, &body::SHA256),
    form("sha256", &[BYTES], BYTES, &body::SHA256),
    form("sha512", &[STRING], BYTES, &body::SHA512),
    form("sha512", &[BYTES], BYTES, &body::SHA512),
    form("farm_fingerprint", &[STRING], Type::Int64, &body::FARM_FINGERPRINT),
    form("farm_fingerprint", &[BYTES], Type::Int64, &body::FARM_FINGERPRINT),
    form("safe_convert_bytes_to_string", &[BYTES], STRING, &body::SAFE_CONVERT_BYTES_TO_STRING),
    form("to_code_points", &[BYTES], INTS, &body::TO_CODE_POINTS),
    form("code_points_to_bytes", &[INTS], BYTES, &body::CODE_POINTS_TO_BYTES),
    form("bit_count", &[BYTES], Type::Int64, &numbers::BIT_COUNT),
    form("split", &[BYTES, BYTES], Type::Array(Element::Bytes(None)), &body::SPLIT),
    form("$bytes_reverse", &[BYTES], BYTES, &body::REVERSE),
    form("$bytes_substr", &[BYTES, Type::Int64], BYTES, &body::SUBSTR),
    form("$bytes_substr", &[BYTES, Type::Int64, Type::Int64], BYTES, &body::SUBSTR),
];
