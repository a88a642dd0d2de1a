//! String functions that GoogleSQL also defines for BYTES. DataFusion evaluates them for STRING,
//! and the crate `scalar` for BYTES. It also evaluates `REPLACE` for STRING, because DataFusion
//! does not limit the size of its result.

use crate::query::functions::by_value::{Function, compute, external, known_type, misuse, udf};
use crate::query::functions::forms::unchecked;
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result as EngineResult;
use datafusion::functions::{string, unicode};
use datafusion::logical_expr::{
    ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    Volatility,
};
use scalar::functions::{operators, strings as body};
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
        let body = match self {
            Octets::Length => &body::LENGTH,
            Octets::StartsWith => &operators::STARTS_WITH,
            Octets::EndsWith => &body::ENDS_WITH,
            Octets::Position => &body::STRPOS,
            Octets::Lower => &body::LOWER,
            Octets::Upper => &body::UPPER,
            Octets::Trim => &body::TRIM,
            Octets::TrimLeft => &body::LTRIM,
            Octets::TrimRight => &body::RTRIM,
            Octets::Replace => &body::REPLACE,
        };
        compute(body, &of)
    }
}
