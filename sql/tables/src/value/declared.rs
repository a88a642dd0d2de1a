//! The types of PostgreSQL. A column in that dialect has one as its *declared type*, beside the
//! [`Type`] of its stored values (G8).

use super::decimal::Rounding;
use super::jsonb::{Jsonb, Raw};
use super::{Decimal, Element, Interval, Type, Value};
use crate::error::{Error, Result, SqlState};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The most bytes of a `name`.
pub const NAME_BYTES_MAX: usize = 63;
/// The most numbers of a `vector`.
pub const DIMENSIONS_MAX: usize = 16_000;
/// The microseconds from 1970 to 2000, where PostgreSQL's times begin.
pub const EPOCH_MICROS: i64 = 946_684_800_000_000;

macro_rules! base_types {
    ($($variant:ident $name:literal $sql:literal $oid:literal $array:literal $length:tt $category:literal $stored:expr,)*) => {
        /// A type of PostgreSQL that is no array and no row.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[allow(missing_docs, reason = "PostgreSQL defines them")]
        pub enum BaseType { $(#[serde(rename = $name)] $variant,)* }

        impl BaseType {
            /// All types.
            pub const ALL: &[BaseType] = &[$(BaseType::$variant),*];

            /// What `pg_type` says about the type.
            #[allow(unused_parens, reason = "a negative length is one token tree")]
            pub const fn facts(self) -> Facts {
                match self {
                    $(BaseType::$variant => Facts {
                        name: $name, sql_name: $sql, oid: $oid, array_oid: $array,
                        length: $length, category: $category, stored: $stored,
                    },)*
                }
            }
        }
    };
}

/// See [`BaseType::facts`].
pub struct Facts {
    /// The name in the catalog.
    pub name: &'static str,
    /// The name in statements and messages.
    pub sql_name: &'static str,
    /// The OID.
    pub oid: u32,
    /// The OID of an array of it.
    pub array_oid: u32,
    /// The bytes of a value in PostgreSQL, or -1 if they vary.
    pub length: i16,
    /// The letter of its category.
    pub category: char,
    /// The type of the stored values.
    pub stored: Type,
}

base_types! {
    Bool "bool" "boolean" 16 1000 1 'B' Type::Bool,
    Bytea "bytea" "bytea" 17 1001 (-1) 'U' Type::Bytes(None),
    Char "char" "\"char\"" 18 1002 1 'Z' Type::String(None),
    Name "name" "name" 19 1003 64 'S' Type::String(None),
    Int8 "int8" "bigint" 20 1016 8 'N' Type::Int64,
    Int2 "int2" "smallint" 21 1005 2 'N' Type::Int64,
    Int2Vector "int2vector" "int2vector" 22 1006 (-1) 'A' Type::Array(Element::Int64),
    Int4 "int4" "integer" 23 1007 4 'N' Type::Int64,
    RegProc "regproc" "regproc" 24 1008 4 'N' Type::String(None),
    Text "text" "text" 25 1009 (-1) 'S' Type::String(None),
    Oid "oid" "oid" 26 1028 4 'N' Type::Int64,
    OidVector "oidvector" "oidvector" 30 1013 (-1) 'A' Type::Array(Element::Int64),
    Json "json" "json" 114 199 (-1) 'U' Type::Json,
    Float4 "float4" "real" 700 1021 4 'N' Type::Float32,
    Float8 "float8" "double precision" 701 1022 8 'N' Type::Float64,
    Inet "inet" "inet" 869 1041 (-1) 'I' Type::String(None),
    Bpchar "bpchar" "character" 1042 1014 (-1) 'S' Type::String(None),
    Varchar "varchar" "character varying" 1043 1015 (-1) 'S' Type::String(None),
    Date "date" "date" 1082 1182 4 'D' Type::Date,
    Time "time" "time without time zone" 1083 1183 8 'D' Type::Time,
    Timestamp "timestamp" "timestamp without time zone" 1114 1115 8 'D' Type::Timestamp,
    Timestamptz "timestamptz" "timestamp with time zone" 1184 1185 8 'D' Type::Timestamp,
    Interval "interval" "interval" 1186 1187 16 'T' Type::Interval,
    Numeric "numeric" "numeric" 1700 1231 (-1) 'N' Type::Decimal,
    RegProcedure "regprocedure" "regprocedure" 2202 2207 4 'N' Type::String(None),
    RegClass "regclass" "regclass" 2205 2210 4 'N' Type::Int64,
    RegType "regtype" "regtype" 2206 2211 4 'N' Type::Int64,
    Void "void" "void" 2278 0 4 'P' Type::String(None),
    Trigger "trigger" "trigger" 2279 0 4 'P' Type::String(None),
    Uuid "uuid" "uuid" 2950 2951 16 'U' Type::Uuid,
    Enum "anyenum" "anyenum" 3500 0 4 'E' Type::String(None),
    Jsonb "jsonb" "jsonb" 3802 3807 (-1) 'U' Type::Json,
    RegNamespace "regnamespace" "regnamespace" 4089 4090 4 'N' Type::Int64,
    Vector "vector" "vector" 9000 9001 (-1) 'U' Type::Array(Element::Float32),
}

/// What a type declares in parentheses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Modifier {
    /// The characters of `varchar(n)` and `char(n)`.
    Length(u32),
    /// The precision and the scale of `numeric(p, s)`.
    Digits(u16, i16),
    /// The digits of a second in `time(p)`, `timestamp(p)` and `interval(p)`.
    Fraction(u8),
    /// The numbers of `vector(n)`.
    Dimensions(u16),
    /// Which enum it is.
    Enum(super::enums::Interned),
}

/// The declared type of a value, or of the elements of an array.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declared {
    /// The type.
    pub base: BaseType,
    /// The numbers in parentheses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub modifier: Option<Modifier>,
}

impl From<BaseType> for Declared {
    fn from(base: BaseType) -> Declared {
        Declared { base, modifier: None }
    }
}

impl BaseType {
    /// Finds a type by its name in the catalog.
    pub fn named(name: &str) -> Option<BaseType> {
        BaseType::ALL.iter().copied().find(|base| base.facts().name == name)
    }

    /// Checks that an integer is in the range of this type.
    ///
    /// # Errors
    /// It is not.
    #[inline]
    pub fn check_int(self, int: i64) -> Result<i64> {
        let fits = match self {
            BaseType::Int2 => i16::try_from(int).is_ok(),
            BaseType::Int4 => i32::try_from(int).is_ok(),
            BaseType::Int8 => true,
            _ => u32::try_from(int).is_ok(),
        };
        if fits { Ok(int) } else { Err(self.out_of_range()) }
    }

    /// The error for a number that the type cannot hold.
    pub fn out_of_range(self) -> Error {
        SqlState::NumericValueOutOfRange.error(format!("{} out of range", self.facts().sql_name))
    }
}

impl Declared {
    /// The type that stands for a type of GoogleSQL, or for the elements of its array.
    pub fn of_stored(stored: Type) -> Declared {
        let (base, modifier) = match stored {
            Type::Array(element) => return Declared::of_stored(element.into()),
            Type::Bool => (BaseType::Bool, None),
            Type::Int64 => (BaseType::Int8, None),
            Type::Float32 => (BaseType::Float4, None),
            Type::Float64 => (BaseType::Float8, None),
            Type::Numeric | Type::Decimal => (BaseType::Numeric, None),
            Type::String(Some(length)) => (BaseType::Varchar, Some(Modifier::Length(length))),
            Type::String(None) | Type::Struct => (BaseType::Text, None),
            Type::Bytes(_) | Type::TokenList => (BaseType::Bytea, None),
            Type::Date => (BaseType::Date, None),
            Type::Time => (BaseType::Time, None),
            Type::Timestamp => (BaseType::Timestamptz, None),
            Type::Interval => (BaseType::Interval, None),
            Type::Json => (BaseType::Jsonb, None),
            Type::Uuid => (BaseType::Uuid, None),
        };
        Declared { base, modifier }
    }

    /// The modifier as `atttypmod` has it.
    pub fn typmod(self) -> i32 {
        match self.modifier {
            None | Some(Modifier::Enum(_)) => -1,
            Some(Modifier::Length(length)) => length as i32 + 4,
            Some(Modifier::Digits(precision, scale)) => {
                (i32::from(precision) << 16 | i32::from(scale) & 0x7ff) + 4
            }
            Some(Modifier::Fraction(digits)) if self.base == BaseType::Interval => {
                0x7fff << 16 | i32::from(digits)
            }
            Some(Modifier::Fraction(digits)) => digits.into(),
            Some(Modifier::Dimensions(count)) => count.into(),
        }
    }

    /// The inverse of [`typmod`](Self::typmod).
    pub fn with_typmod(base: BaseType, typmod: i32) -> Declared {
        use BaseType as B;
        let modifier = match base {
            B::Varchar | B::Bpchar if typmod > 4 => Some(Modifier::Length(typmod as u32 - 4)),
            B::Vector if typmod > 0 => Some(Modifier::Dimensions(typmod as u16)),
            B::Numeric if typmod >= 4 => {
                let scale = (((typmod - 4) & 0x7ff) ^ 0x400) - 0x400;
                Some(Modifier::Digits(((typmod - 4) >> 16) as u16, scale as i16))
            }
            B::Time | B::Timestamp | B::Timestamptz | B::Interval if typmod >= 0 => {
                Some(Modifier::Fraction(typmod as u8))
            }
            _ => None,
        };
        Declared { base, modifier }
    }

    /// Whether each stored value of the type `other` is a value of this type, with the same meaning.
    pub fn includes(self, other: Declared) -> bool {
        use BaseType::{Bpchar, Int2, Int4, Int8, Text, Varchar};
        let is_wider = match (self.modifier, other.modifier) {
            (new, old) if self.base == Bpchar => new == old,
            (None, _) => true,
            (Some(Modifier::Dimensions(new)), Some(Modifier::Dimensions(old))) => new == old,
            (Some(Modifier::Length(new)), Some(Modifier::Length(old))) => new >= old,
            (Some(Modifier::Fraction(new)), Some(Modifier::Fraction(old))) => new >= old,
            (Some(Modifier::Digits(new, scale)), Some(Modifier::Digits(old, old_scale))) => {
                new >= old && scale == old_scale
            }
            _ => false,
        };
        let pair = (self.base, other.base);
        is_wider
            && (self.base == other.base
                || matches!(
                    pair,
                    (Int8, Int2 | Int4) | (Int4, Int2) | (Text, Varchar) | (Varchar, Text)
                ))
    }

    /// Makes a value of the stored type a value of this type: rounds it, trims it or refuses it.
    ///
    /// # Errors
    /// The value is too large or too long.
    pub fn fit(self, value: Value) -> Result<Value> {
        Ok(match value {
            Value::Int64(int) => Value::Int64(self.base.check_int(int)?),
            Value::String(text) if text.contains('\0') => {
                return Err(SqlState::CharacterNotInRepertoire
                    .error("invalid byte sequence for encoding \"UTF8\": 0x00"));
            }
            Value::String(text) if self.base == BaseType::Inet => {
                Value::String(super::Inet::parse(&text)?.to_string())
            }
            Value::String(mut text) => {
                text.truncate(self.fit_text(&text, false)?.len());
                Value::String(text)
            }
            Value::Decimal(number) if self.modifier.is_some() => self.fit_number(&number)?.into(),
            Value::Time(micros) => Value::Time(self.fit_micros(micros)),
            // A plain `timestamptz` keeps the nanoseconds that Google's clients can send.
            Value::Timestamp(_) if self == BaseType::Timestamptz.into() => value,
            Value::Timestamp(at) if value != Value::PENDING_COMMIT_TIMESTAMP => {
                Value::from_micros(self.fit_micros(at.micros - EPOCH_MICROS) + EPOCH_MICROS)
            }
            Value::Interval(span) => Value::Interval(Interval::exact(
                span.months,
                span.days,
                self.fit_micros(span.micros()),
            )),
            Value::Json(text) if self.base == BaseType::Jsonb => {
                Value::Json(Jsonb::parse(&text)?.to_string())
            }
            Value::Json(text) => Raw::new(&text).map(drop).map(|()| Value::Json(text))?,
            Value::Array(ref elements) if self.is_vector() => {
                let float = |element: &Value| {
                    if let Value::Float32(float) = element { Some(*float) } else { None }
                };
                self.check_vector(elements.iter().map(float)).map(|()| value)?
            }
            Value::Array(elements) => Value::Array(
                elements.into_iter().map(|element| self.fit(element)).collect::<Result<_>>()?,
            ),
            other => other,
        })
    }

    /// Whether this is pgvector's type (level 8).
    pub fn is_vector(self) -> bool {
        self.base == BaseType::Vector
    }

    /// The `n` of `vector(n)`.
    pub fn dimensions(self) -> Option<u32> {
        if let Some(Modifier::Dimensions(count)) = self.modifier {
            Some(count.into())
        } else {
            None
        }
    }

    /// Checks the numbers of a `vector`. `None` is NULL.
    ///
    /// # Errors
    /// They are too few or too many, or one is not finite.
    pub fn check_vector(
        self,
        mut floats: impl ExactSizeIterator<Item = Option<f32>>,
    ) -> Result<()> {
        let count = floats.len();
        let problem = match floats.find(|float| !float.is_some_and(f32::is_finite)) {
            _ if count > DIMENSIONS_MAX => {
                let message = format!("vector cannot have more than {DIMENSIONS_MAX} dimensions");
                return Err(SqlState::ProgramLimitExceeded.error(message));
            }
            Some(None) => {
                return Err(SqlState::NullValueNotAllowed.error("array must not contain nulls"));
            }
            Some(Some(float)) if float.is_nan() => "NaN not allowed in vector".to_owned(),
            Some(_) => "infinite value not allowed in vector".to_owned(),
            None if count == 0 => "vector must have at least 1 dimension".to_owned(),
            None => match self.dimensions().filter(|expected| *expected as usize != count) {
                Some(expected) => format!("expected {expected} dimensions, not {count}"),
                None => return Ok(()),
            },
        };
        Err(SqlState::DataException.error(problem))
    }

    /// The part of a text that the type keeps. `char(n)` is stored without its padding.
    ///
    /// # Errors
    /// The text would lose more than blanks, and `may_cut` is false.
    pub fn fit_text(self, text: &str, may_cut: bool) -> Result<&str> {
        let end = match (self.base, self.modifier) {
            _ if let Some(of) = self.as_enum() => return of.rank(text).map(|_| text),
            (BaseType::Name, _) => return Ok(&text[..text.floor_char_boundary(NAME_BYTES_MAX)]),
            (BaseType::Char, _) => return Ok(&text[..text.ceil_char_boundary(1)]),
            (_, Some(Modifier::Length(length))) if text.len() > length as usize => {
                text.char_indices().nth(length as usize).map_or(text.len(), |(at, _)| at)
            }
            _ => text.len(),
        };
        if !may_cut && text[end..].bytes().any(|byte| byte != b' ') {
            let message = format!("value too long for type {self}");
            return Err(SqlState::StringDataRightTruncation.error(message));
        }
        Ok(if self.base == BaseType::Bpchar {
            text[..end].trim_end_matches(' ')
        } else {
            &text[..end]
        })
    }

    /// Rounds a number to the declared scale.
    ///
    /// # Errors
    /// The number has too many digits before the point.
    pub fn fit_number(self, number: &Decimal) -> Result<Decimal> {
        let Some(Modifier::Digits(precision, scale)) = self.modifier else {
            return Ok(number.clone());
        };
        let rounded = number.rounded(scale.into(), Rounding::HalfAwayFromZero)?;
        if rounded.exponent().is_some_and(|first| first >= i64::from(precision) - i64::from(scale))
        {
            return Err(SqlState::NumericValueOutOfRange.error("numeric field overflow"));
        }
        Ok(rounded)
    }

    /// Rounds microseconds to the declared digits, away from zero.
    pub fn fit_micros(self, micros: i64) -> i64 {
        let Some(Modifier::Fraction(digits @ ..6)) = self.modifier else { return micros };
        let step = 10_i64.pow(6 - u32::from(digits));
        micros.saturating_add(micros.signum() * step / 2) / step * step
    }
}

/// Shows the type as `format_type` does.
impl fmt::Display for Declared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.base.facts().sql_name;
        match self.modifier {
            None if self.base == BaseType::Bpchar => f.write_str("bpchar"),
            None => f.write_str(name),
            Some(Modifier::Enum(_)) => f.write_str(self.as_enum().map_or(name, |of| &of.name)),
            Some(Modifier::Length(length)) => write!(f, "{name}({length})"),
            Some(Modifier::Dimensions(count)) => write!(f, "{name}({count})"),
            Some(Modifier::Digits(precision, scale)) => write!(f, "{name}({precision},{scale})"),
            Some(Modifier::Fraction(digits)) => {
                let (first, rest) = name.split_at(name.find(' ').unwrap_or(name.len()));
                write!(f, "{first}({digits}){rest}")
            }
        }
    }
}
