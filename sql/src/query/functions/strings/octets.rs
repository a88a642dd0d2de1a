//! String functions that GoogleSQL also defines for BYTES. DataFusion evaluates them for STRING,
//! and this module for BYTES. This module also evaluates `REPLACE` for STRING, because DataFusion
//! does not limit the size of its result.

use super::sequence::{Sequence, append};
use crate::query::functions::by_value::{Function, external, known_type, misuse, udf};
use crate::query::functions::forms::unchecked;
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result as EngineResult;
use datafusion::functions::{string, unicode};
use datafusion::logical_expr::{
    ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    Volatility,
};
use std::sync::Arc;
use tables::internal::Result;
use tables::{Type, Value};

/// Looks up one of this module's functions by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let (octets, text) = match name {
        "length" => (Octets::Length, unicode::character_length()),
        "octet_length" => (Octets::Length, string::octet_length()),
        "starts_with" => (Octets::StartsWith, string::starts_with()),
        "ends_with" => (Octets::EndsWith, string::ends_with()),
        "strpos" => (Octets::Position, unicode::strpos()),
        "lower" | "lcase" => (Octets::Lower, string::lower()),
        "upper" | "ucase" => (Octets::Upper, string::upper()),
        "trim" | "btrim" => (Octets::Trim, string::btrim()),
        "ltrim" => (Octets::TrimLeft, string::ltrim()),
        "rtrim" => (Octets::TrimRight, string::rtrim()),
        "replace" => (Octets::Replace, udf("$octets_replace", Octets::Replace)),
        _ => return None,
    };
    let function = Both {
        name: name.to_owned(),
        octets,
        text,
        bytes: udf(format!("$octets_{name}"), octets),
        signature: Signature::user_defined(Volatility::Immutable),
    };
    Some(Arc::new(ScalarUDF::new_from_impl(function)))
}

/// A function that accepts either STRING or BYTES. All its arguments have the same type.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Both {
    name: String,
    octets: Octets,
    /// Evaluates STRING arguments.
    text: Arc<ScalarUDF>,
    /// Evaluates BYTES arguments.
    bytes: Arc<ScalarUDF>,
    signature: Signature,
}

impl Both {
    /// Returns the function that evaluates arguments of these types.
    fn evaluator(&self, of: &[DataType]) -> EngineResult<&ScalarUDF> {
        // `LargeUtf8` is the Arrow type for JSON. It counts as text here, so that the error for
        // JSON is the same as for other functions.
        let is_text = |of: &DataType| {
            use DataType::{LargeUtf8, Utf8, Utf8View};
            matches!(of, Utf8 | Utf8View | LargeUtf8)
        };
        let counts = self.octets.counts();
        if counts.contains(&of.len()) && of.iter().all(is_text) {
            return Ok(&self.text);
        }
        // For BYTES, no argument is optional.
        if *counts.end() == of.len() && of.iter().all(|of| *of == DataType::Binary) {
            return Ok(&self.bytes);
        }
        // The dialect renames `TRIM` to `btrim`. The error uses the original name.
        let name = self.name.strip_prefix('b').unwrap_or(&self.name).to_uppercase();
        let of: Vec<Option<Type>> = of.iter().map(known_type).collect();
        Err(external(misuse(&name, &of)))
    }
}

impl ScalarUDFImpl for Both {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    /// Gives an untyped NULL the same type as the other arguments.
    fn coerce_types(&self, of: &[DataType]) -> EngineResult<Vec<DataType>> {
        let known = of.iter().find(|of| **of != DataType::Null).unwrap_or(&DataType::Utf8);
        let typed = of.iter().map(|of| if *of == DataType::Null { known } else { of });
        Ok(typed.cloned().collect())
    }

    fn return_type(&self, of: &[DataType]) -> EngineResult<DataType> {
        self.evaluator(of)?.return_type(of)
    }

    fn return_field_from_args(&self, args: ReturnFieldArgs<'_>) -> EngineResult<FieldRef> {
        let of: Vec<DataType> =
            args.arg_fields.iter().map(|field| field.data_type().clone()).collect();
        self.evaluator(&of)?.return_field_from_args(args)
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> EngineResult<ColumnarValue> {
        let of: Vec<DataType> = args.args.iter().map(ColumnarValue::data_type).collect();
        self.evaluator(&of)?.invoke_with_args(args)
    }
}

/// The functions for BYTES. `Replace` also accepts STRING.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Octets {
    Length,
    StartsWith,
    EndsWith,
    Position,
    Lower,
    Upper,
    Trim,
    TrimLeft,
    TrimRight,
    Replace,
}

impl Octets {
    /// The range of valid argument counts.
    fn counts(self) -> std::ops::RangeInclusive<usize> {
        match self {
            Octets::Length | Octets::Lower | Octets::Upper => 1..=1,
            Octets::StartsWith | Octets::EndsWith | Octets::Position => 2..=2,
            Octets::Trim | Octets::TrimLeft | Octets::TrimRight => 1..=2,
            Octets::Replace => 3..=3,
        }
    }
}

impl Function for Octets {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        Ok(match self {
            Octets::Length | Octets::Position => Type::Int64,
            Octets::StartsWith | Octets::EndsWith => Type::Bool,
            Octets::Replace => of.first().copied().flatten().ok_or_else(unchecked)?,
            _ => Type::Bytes(None),
        })
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        if let (Octets::Replace, [whole, old, new]) = (self, &of[..]) {
            return replaced(whole, old, new);
        }
        let of: Vec<&[u8]> = of.iter().map(bytes).collect::<Result<_>>()?;
        Ok(match (self, &of[..]) {
            (Octets::Length, [whole]) => Value::Int64(whole.len() as i64),
            (Octets::StartsWith, [whole, start]) => whole.starts_with(start).into(),
            (Octets::EndsWith, [whole, end]) => whole.ends_with(end).into(),
            (Octets::Position, [whole, part]) => {
                Value::Int64(find(whole, part).map_or(0, |index| index as i64 + 1))
            }
            (Octets::Lower, [whole]) => whole.to_ascii_lowercase().into(),
            (Octets::Upper, [whole]) => whole.to_ascii_uppercase().into(),
            (Octets::Trim, [whole, set]) => trimmed(whole, set, true, true).to_vec().into(),
            (Octets::TrimLeft, [whole, set]) => trimmed(whole, set, true, false).to_vec().into(),
            (Octets::TrimRight, [whole, set]) => trimmed(whole, set, false, true).to_vec().into(),
            _ => return Err(unchecked()),
        })
    }
}

fn bytes(of: &Value) -> Result<&[u8]> {
    if let Value::Bytes(bytes) = of { Ok(bytes) } else { Err(unchecked()) }
}

fn find(of: &[u8], part: &[u8]) -> Option<usize> {
    if part.is_empty() { Some(0) } else { of.windows(part.len()).position(|window| window == part) }
}

/// Trims the bytes in `set` from the left end, the right end, or both.
fn trimmed<'b>(of: &'b [u8], set: &[u8], is_left: bool, is_right: bool) -> &'b [u8] {
    let is_kept = |byte: &u8| !set.contains(byte);
    let start = if is_left { of.iter().position(is_kept).unwrap_or(of.len()) } else { 0 };
    let rest = &of[start..];
    let end = rest.iter().rposition(is_kept).map_or(0, |last| last + 1);
    if is_right { &rest[..end] } else { rest }
}

/// Replaces each occurrence of `old` in a STRING or BYTES value. An empty `old` never matches.
fn replaced(whole: &Value, old: &Value, new: &Value) -> Result<Value> {
    let (of, new) = (Sequence::of(whole)?, Sequence::of(new)?.bytes);
    of.with(match (whole, old) {
        (Value::String(whole), Value::String(old)) if !old.is_empty() => {
            joined(whole.split(old.as_str()).map(str::as_bytes), new)?
        }
        (Value::Bytes(whole), Value::Bytes(old)) if !old.is_empty() => {
            joined(split(whole, old), new)?
        }
        _ => of.bytes.to_vec(),
    })
}

/// Returns the parts between the occurrences of a separator, which must not be empty.
fn split<'b>(whole: &'b [u8], by: &'b [u8]) -> impl Iterator<Item = &'b [u8]> {
    let mut rest = Some(whole);
    std::iter::from_fn(move || {
        let part = rest?;
        let Some(index) = find(part, by) else { return rest.take() };
        rest = Some(&part[index + by.len()..]);
        Some(&part[..index])
    })
}

/// Joins parts with a separator.
fn joined<'b>(parts: impl Iterator<Item = &'b [u8]>, by: &[u8]) -> Result<Vec<u8>> {
    let mut joined = Vec::new();
    for (index, part) in parts.enumerate() {
        if index > 0 {
            append("REPLACE", &mut joined, by)?;
        }
        append("REPLACE", &mut joined, part)?;
    }
    Ok(joined)
}
