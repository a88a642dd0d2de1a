//! The names of types in expressions, and their sizes.

use crate::googlesql::parse::ddl::usual_type;
use engine::tree::Expr;
use scalar::functions::casts::standard::{FIT_NUMERIC, FIT_TIMESTAMP};
use scalar::functions::strings::LEFT;
use scalar::{Field, Function, Type};
use sqlparser::ast::{
    ArrayElemTypeDef, CharacterLength, DataType, ExactNumberInfo, StructField, TimezoneInfo,
};
use tables::{Code, Error, Result, numeric};

/// The greatest precision of `NUMERIC(precision, scale)`.
const PRECISION_MAX: u64 = 38;

/// The type that a cast names.
pub(super) struct Target {
    pub of: Type,
    /// The function that enforces the type's sizes, and those sizes.
    sizes: Option<(&'static Function, Vec<i64>)>,
    /// Whether only other databases write the type in this way.
    pub is_foreign: bool,
}

impl Target {
    pub fn named(name: &DataType) -> Result<Target> {
        use DataType as D;
        let (of, function, sizes) = match name {
            D::Numeric(digits) | D::Decimal(digits) | D::Dec(digits)
                if *digits != ExactNumberInfo::None =>
            {
                (Type::Numeric, &FIT_NUMERIC, precision_and_scale(name, digits)?)
            }
            D::Varchar(length)
            | D::CharacterVarying(length)
            | D::Char(length)
            | D::Character(length)
                if let Some(CharacterLength::IntegerLength { length, unit: None }) = length =>
            {
                (Type::String, &LEFT, vec![i64::try_from(*length).unwrap_or(i64::MAX)])
            }
            D::Timestamp(Some(digits @ 0..=9), _) => {
                (Type::Timestamp, &FIT_TIMESTAMP, vec![*digits as i64])
            }
            _ => return Ok(Target { of: named(name)?, sizes: None, is_foreign: is_foreign(name) }),
        };
        Ok(Target { of, sizes: Some((function, sizes)), is_foreign: true })
    }

    /// The function that fits a value to the sizes, and its arguments.
    pub fn fitting(&self, value: &Expr) -> Option<(&'static Function, Vec<Expr>)> {
        let (function, sizes) = self.sizes.as_ref()?;
        let sizes = sizes.iter().map(|size| Expr::literal(*size, Type::Int64));
        Some((*function, std::iter::once(value.clone()).chain(sizes).collect()))
    }
}

fn precision_and_scale(name: &DataType, digits: &ExactNumberInfo) -> Result<Vec<i64>> {
    match *digits {
        ExactNumberInfo::Precision(precision @ 1..=PRECISION_MAX) => Ok(vec![precision as i64, 0]),
        ExactNumberInfo::PrecisionAndScale(
            precision @ 1..=PRECISION_MAX,
            scale @ 0..=numeric::SCALE,
        ) if scale <= precision as i64 => Ok(vec![precision as i64, scale]),
        _ => Err(Error::unsupported(format!("{name} is not supported"))
            .with_hint("the precision is 1 to 38; the scale is 0 to 9, and at most the precision")),
    }
}

fn is_foreign(name: &DataType) -> bool {
    synonym(name).is_some() || matches!(name, DataType::Array(ArrayElemTypeDef::SquareBracket(..)))
}

/// The type that a name stands for, if only other databases have that name.
fn synonym(name: &DataType) -> Option<Type> {
    use DataType as D;
    Some(match name {
        D::Boolean | D::Timestamp(..) | D::Custom(..) | D::Array(_) | D::Struct(..) => return None,
        D::Float(ExactNumberInfo::Precision(1..=24)) => Type::Float32,
        D::Float(ExactNumberInfo::Precision(25..=53)) | D::DoublePrecision => Type::Float64,
        D::CharacterVarying(None) => Type::String,
        D::Time(None, TimezoneInfo::WithoutTimeZone) => Type::from(&tables::Type::Time),
        word => Type::from(&usual_type(&word.to_string())?),
    })
}

/// Returns the type that a name without sizes stands for.
pub(super) fn named(name: &DataType) -> Result<Type> {
    Ok(match name {
        DataType::Bool | DataType::Boolean => Type::Bool,
        DataType::Int64 => Type::Int64,
        DataType::Float64 => Type::Float64,
        DataType::Float32 => Type::Float32,
        DataType::Numeric(ExactNumberInfo::None) => Type::Numeric,
        DataType::String(None) => Type::String,
        DataType::Bytes(None) => Type::Bytes,
        DataType::JSON => Type::Json,
        DataType::Uuid => Type::Uuid,
        DataType::Date => Type::Date,
        DataType::Timestamp(None, _) => Type::Timestamp,
        DataType::Interval { fields: None, precision: None } => Type::Interval,
        DataType::Array(
            ArrayElemTypeDef::AngleBracket(element)
            | ArrayElemTypeDef::SquareBracket(element, None),
        ) => match named(element)? {
            Type::Array(_) => return Err(unknown(name)),
            element => element.array(),
        },
        DataType::Struct(fields, _) => {
            Type::Struct(fields.iter().map(field).collect::<Result<_>>()?)
        }
        DataType::String(Some(_)) | DataType::Bytes(Some(_)) | DataType::Numeric(_) => {
            return Err(Error::unsupported(format!("{name} is not supported in a query"))
                .with_hint("write the type without a length"));
        }
        other => synonym(other).ok_or_else(|| unknown(other))?,
    })
}

/// Returns a field of `STRUCT<…>`.
pub(super) fn field(field: &StructField) -> Result<Field> {
    let StructField { field_name, field_type, options: None } = field else {
        return Err(Error::unsupported("OPTIONS is not supported in a STRUCT"));
    };
    let name = field_name.as_ref().map(|name| name.value.clone()).unwrap_or_default();
    Ok(Field { name, of: named(field_type)? })
}

fn unknown(name: &DataType) -> Error {
    let error = Error::new(Code::NotAllowed, format!("type {name} does not exist"));
    error.with_hint(
        "types are BOOL, INT64, FLOAT32, FLOAT64, NUMERIC, STRING, BYTES, JSON, UUID, DATE, \
         TIME, TIMESTAMP, INTERVAL, ARRAY<…> and STRUCT<…>",
    )
}
