//! `STRUCT(a AS x, b AS y)` and `value.field`.

use super::by_value::external;
use super::documents;
use crate::query::scan::convert::result_type;
use datafusion::arrow::array::{AsArray, StructArray};
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, Fields};
use datafusion::common::ScalarValue;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    TypeSignature, Volatility, lit,
};
use std::sync::{Arc, LazyLock};
use tables::{Error, kind_name};

/// The function behind `STRUCT(…)`. Its arguments are the name and the value of each field.
pub(crate) const STRUCT: &str = "$struct";
/// The function behind `value.name`, for a STRUCT or a JSON document. For a STRUCT, the second
/// argument can also be the field's zero-based position.
pub(crate) const MEMBER: &str = "$member";

/// Looks up one of this module's functions by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    static ALL: LazyLock<[Arc<ScalarUDF>; 2]> = LazyLock::new(|| {
        // A parameter can be a STRUCT without fields.
        let any = vec![TypeSignature::VariadicAny, TypeSignature::Nullary];
        let construct = Construct { signature: Signature::one_of(any, Volatility::Immutable) };
        let member = Member { signature: Signature::variadic_any(Volatility::Immutable) };
        [Arc::new(ScalarUDF::new_from_impl(construct)), Arc::new(ScalarUDF::new_from_impl(member))]
    });
    ALL.iter().find(|function| function.name() == name).cloned()
}

/// Builds a STRUCT from its field names and values.
pub(crate) fn construct(fields: impl IntoIterator<Item = (String, Expr)>) -> Result<Expr> {
    let arguments = fields.into_iter().flat_map(|(name, value)| [lit(name), value]).collect();
    Ok(found(STRUCT)?.call(arguments))
}

/// Returns an expression for the STRUCT field at a zero-based position.
pub(crate) fn field(of: &Expr, index: usize) -> Result<Expr> {
    match arguments(of).and_then(|arguments| arguments.get(2 * index + 1)) {
        Some(value) => Ok(value.clone()),
        None => Ok(found(MEMBER)?.call(vec![of.clone(), lit(index as i64)])),
    }
}

/// Whether an expression is a call to `STRUCT(…)`. Such a call never returns NULL.
pub(crate) fn is_constructor(of: &Expr) -> bool {
    arguments(of).is_some()
}

fn found(name: &str) -> Result<Arc<ScalarUDF>> {
    function(name).ok_or_else(|| DataFusionError::Internal(format!("{name} does not exist")))
}

fn arguments(of: &Expr) -> Option<&[Expr]> {
    match of {
        Expr::Alias(alias) => arguments(&alias.expr),
        Expr::ScalarFunction(call) if call.func.name() == STRUCT => Some(&call.args),
        _ => None,
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Construct {
    signature: Signature,
}

impl ScalarUDFImpl for Construct {
    fn name(&self) -> &str {
        STRUCT
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Err(DataFusionError::Internal("the type of a STRUCT depends on its names".into()))
    }

    fn return_field_from_args(&self, args: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let names = args.scalar_arguments.iter().step_by(2).map(|name| match name {
            Some(ScalarValue::Utf8(Some(name))) => Ok(name.clone()),
            _ => Err(DataFusionError::Internal("the name of a field is a literal".into())),
        });
        let types = args.arg_fields.iter().skip(1).step_by(2);
        let fields = names
            .zip(types)
            .map(|(name, of)| name.map(|name| Field::new(name, of.data_type().clone(), true)));
        let fields = fields.collect::<Result<Fields>>()?;
        Ok(Arc::new(Field::new(STRUCT, DataType::Struct(fields), false)))
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let DataType::Struct(fields) = args.return_type() else {
            return Err(DataFusionError::Internal("a STRUCT was planned".into()));
        };
        let is_scalar = args.args.iter().all(|of| matches!(of, ColumnarValue::Scalar(_)));
        let rows = if is_scalar { 1 } else { args.number_rows };
        let columns = args.args.iter().skip(1).step_by(2).map(|of| of.to_array(rows));
        let columns = columns.collect::<Result<_>>()?;
        let built = StructArray::try_new_with_length(fields.clone(), columns, None, rows)?;
        Ok(if is_scalar {
            ColumnarValue::Scalar(ScalarValue::Struct(Arc::new(built)))
        } else {
            ColumnarValue::Array(Arc::new(built))
        })
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Member {
    signature: Signature,
}

/// Looks up a field by name, ignoring case, or by position.
pub(crate) fn position(fields: &Fields, expected: Option<&ScalarValue>) -> Result<usize> {
    let refuse = |message: String| {
        let names: Vec<&str> = fields.iter().map(|field| &field.name()[..]).collect();
        let error = Error::type_error(message);
        external(error.with_hint(format!("its fields are {}", names.join(", "))))
    };
    match expected {
        Some(ScalarValue::Int64(Some(index))) => usize::try_from(*index)
            .ok()
            .filter(|index| *index < fields.len())
            .ok_or_else(|| refuse(format!("the STRUCT has no field at position {index}"))),
        Some(ScalarValue::Utf8(Some(name))) => {
            let lowercase = name.to_lowercase();
            let is_it = |field: &FieldRef| field.name().to_lowercase() == lowercase;
            match (fields.iter().position(is_it), fields.iter().filter(|of| is_it(of)).count()) {
                (Some(index), 1) => Ok(index),
                (None, _) => Err(refuse(format!("the STRUCT has no field `{name}`"))),
                _ => Err(refuse(format!("the STRUCT has several fields `{name}`"))),
            }
        }
        _ => Err(DataFusionError::Internal("the name of a field is a literal".into())),
    }
}

/// Returns the function that accesses a member of a JSON document.
fn of_document() -> Result<Arc<ScalarUDF>> {
    documents::function(documents::MEMBER)
        .ok_or_else(|| DataFusionError::Internal("JSON documents have members".into()))
}

impl ScalarUDFImpl for Member {
    fn name(&self) -> &str {
        MEMBER
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Err(DataFusionError::Internal("the type of a field depends on its name".into()))
    }

    fn return_field_from_args(&self, args: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let types: Vec<DataType> =
            args.arg_fields.iter().map(|field| field.data_type().clone()).collect();
        let found = match types.first() {
            Some(DataType::Struct(fields)) => {
                let expected = args.scalar_arguments.get(1).copied().flatten();
                fields[position(fields, expected)?].data_type().clone()
            }
            Some(DataType::LargeUtf8 | DataType::Null) | None => {
                of_document()?.return_type(&types)?
            }
            Some(DataType::Binary) => {
                let message =
                    "fields of protocol buffer messages and of BYTES cannot be read in SQL";
                let hint = "select the whole value, and decode it in the program";
                return Err(external(Error::unsupported(message).with_hint(hint)));
            }
            Some(other) => {
                let message =
                    format!("a value of type {} has no fields", kind_name(&result_type(other)));
                return Err(external(Error::type_error(message)));
            }
        };
        Ok(Arc::new(Field::new(MEMBER, found, true)))
    }

    /// Replaces `STRUCT(a AS x, …).x` with `a`.
    fn simplify(&self, args: Vec<Expr>, _: &SimplifyContext) -> Result<ExprSimplifyResult> {
        if let [of, Expr::Literal(expected, _)] = &args[..]
            && let Some(pairs) = arguments(of)
        {
            let name = |pair: &[Expr]| match pair {
                [Expr::Literal(ScalarValue::Utf8(Some(name)), _), _] => name.clone(),
                _ => String::new(),
            };
            let fields = pairs.chunks(2).map(|pair| Field::new(name(pair), DataType::Null, true));
            let location = position(&fields.collect::<Fields>(), Some(expected))?;
            return Ok(ExprSimplifyResult::Simplified(field(of, location)?));
        }
        Ok(ExprSimplifyResult::Original(args))
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let DataType::Struct(fields) = args.args[0].data_type() else {
            return of_document()?.invoke_with_args(args);
        };
        let ColumnarValue::Scalar(expected) = &args.args[1] else {
            return Err(DataFusionError::Internal("the name of a field is a literal".into()));
        };
        let location = position(&fields, Some(expected))?;
        // If a STRUCT is NULL, all its fields are NULL.
        let values = |of: &StructArray| of.flatten().1.swap_remove(location);
        Ok(match &args.args[0] {
            ColumnarValue::Array(array) => ColumnarValue::Array(values(array.as_struct())),
            ColumnarValue::Scalar(scalar) => {
                let value = values(scalar.to_array()?.as_struct());
                ColumnarValue::Scalar(ScalarValue::try_from_array(&value, 0)?)
            }
        })
    }
}
