//! The names of types.

use super::{Kind, Parser};
use scalar::Type;
use sqlparser::ast::{ArrayElemTypeDef, DataType, Ident, ObjectName, TypeModifier};
use tables::postgres::{BaseType, DIMENSIONS_MAX, Declared, Modifier, SqlState};
use tables::{Error, Result};

/// The types of PostgreSQL that Meridian lacks.
const ABSENT: &str = "aclitem bit box cid cidr circle daterange halfvec int4range int8range jsonpath line lseg macaddr macaddr8 \
    money numrange path pg_lsn point polygon record refcursor regconfig regoper regoperator regrole sparsevec tid \
    timetz tsquery tsrange tstzrange tsvector txid_snapshot varbit xid xml";
/// The longest `varchar(n)`.
const LENGTH_MAX: i64 = 10_485_760;

/// A type as a statement writes it.
#[derive(Clone, Debug, PartialEq)]
pub struct TypeName {
    /// The type, or that of the elements.
    pub declared: Declared,
    /// Whether it is an array.
    pub is_array: bool,
    /// The written name of an enum, until it is [resolved](Self::resolved).
    pub own: Option<String>,
}

impl TypeName {
    /// The type of an expression.
    pub fn data_type(&self) -> Type {
        let element = Type::from(self.declared);
        if self.is_array { element.array() } else { element }
    }

    pub(crate) fn built_in(self) -> Result<TypeName> {
        match &self.own {
            None => Ok(self),
            Some(own) => self
                .as_vector()
                .ok_or_else(|| Error::unsupported(format!("type {own} is not supported here"))),
        }
    }

    /// pgvector's type, if the written name can mean that.
    pub(crate) fn as_vector(&self) -> Option<TypeName> {
        matches!(self.own.as_deref(), Some("vector" | "public.vector")).then(|| TypeName {
            declared: BaseType::Vector.into(),
            own: None,
            ..*self
        })
    }

    /// The name of a column that only a cast describes.
    pub(crate) fn label(node: &DataType) -> Option<&str> {
        match node {
            DataType::Array(ArrayElemTypeDef::SquareBracket(element, _)) => {
                TypeName::label(element)
            }
            DataType::Custom(name, _) => Some(&name.0.last()?.as_ident()?.value),
            _ => None,
        }
    }

    /// The form in a syntax tree: the name in the catalog, and the modifier as `atttypmod` has it.
    pub(super) fn node(self) -> DataType {
        let name = ObjectName::from(vec![Ident::new(self.declared.base.facts().name)]);
        let element = match &self.own {
            Some(own) => {
                DataType::Custom(Vec::from_iter(own.split('.').map(Ident::new)).into(), Vec::new())
            }
            None => DataType::Custom(
                name,
                vec![TypeModifier::Number(self.declared.typmod().to_string(), false)],
            ),
        };
        if self.is_array {
            DataType::Array(ArrayElemTypeDef::SquareBracket(element.into(), None))
        } else {
            element
        }
    }

    /// Reads the form in a syntax tree.
    ///
    /// # Errors
    /// `Internal` if this parser has not built the node.
    pub fn of(node: &DataType) -> Result<TypeName> {
        let declared = |name: &ObjectName, typmod: &[TypeModifier]| {
            let [TypeModifier::Number(typmod, _)] = typmod else { return None };
            Some(Declared::with_typmod(BaseType::named(&name.to_string())?, typmod.parse().ok()?))
        };
        match node {
            DataType::Array(ArrayElemTypeDef::SquareBracket(element, _)) => {
                Ok(TypeName { is_array: true, ..TypeName::of(element)? })
            }
            DataType::Custom(name, typmod) if let Some(declared) = declared(name, typmod) => {
                Ok(TypeName { own: None, declared, is_array: false })
            }
            DataType::Custom(name, _) => Ok(TypeName {
                own: Some(name.to_string()),
                declared: BaseType::Enum.into(),
                is_array: false,
            }),
            _ => Err(Error::internal("a type is from another dialect")),
        }
    }
}

impl Parser<'_> {
    pub(super) fn type_name(&mut self) -> Result<TypeName> {
        // pgvector's type lies in `public`. Without its dimensions, the name may mean an enum.
        self.at += 2 * usize::from(self.is("public . vector ("));
        let is_open = self.token().text == "vector" && self.word_at(1) != "(";
        let (start, is_qualified) =
            (self.at, self.word_at(1) == "." && self.token().text != "pg_catalog");
        let (declared, own) = match self.base_type(false) {
            found
                if is_qualified
                    || is_open
                    || found
                        .as_ref()
                        .is_err_and(|error| error.state() == SqlState::UndefinedObject) =>
            {
                self.at = start;
                let name = self.name()?.text;
                self.types.insert(
                    self.tokens[start].bytes.start,
                    (self.tokens[self.at - 1].bytes.end, name.clone()),
                );
                (BaseType::Enum.into(), Some(name))
            }
            found => (found?, None),
        };
        let mut is_array = self.eat("array");
        while self.eat("[") {
            is_array = true;
            self.at += usize::from(self.token().kind == Kind::Number);
            self.expect("]")?;
        }
        Ok(TypeName { own, declared, is_array })
    }

    /// Before a string, as in `char 'abc'`, `char` has no default length.
    pub(super) fn base_type(&mut self, is_literal: bool) -> Result<Declared> {
        use BaseType as B;
        self.at += 2 * usize::from(self.token().text == "pg_catalog" && self.word_at(1) == ".");
        let is_keyword = self.token().kind == Kind::Word;
        let bytes = self.token().bytes.clone();
        let Ident { value: mut name, span, .. } = self.label()?;
        if name == "national" {
            name = self.label()?.value;
        }
        let mut base = match &name[..] {
            _ if !is_keyword => BaseType::named(&name),
            "int" | "integer" if let Some(widened) = &mut self.widened => {
                widened.insert(bytes.start, bytes.end);
                Some(B::Int8)
            }
            "int" | "integer" => Some(B::Int4),
            "smallint" => Some(B::Int2),
            "bigint" => Some(B::Int8),
            "real" => Some(B::Float4),
            "float" => Some(B::Float8),
            "double" if self.eat("precision") => Some(B::Float8),
            "decimal" | "dec" => Some(B::Numeric),
            "boolean" => Some(B::Bool),
            "char" | "character" | "nchar" => {
                Some(if self.eat("varying") { B::Varchar } else { B::Bpchar })
            }
            _ => BaseType::named(&name),
        }
        .ok_or_else(|| unknown_type(&name).at(crate::googlesql::parse::position(span)))?;
        let mut numbers = self
            .is("(")
            .then(|| self.enclosed(|parser| parser.list(Self::integer)))
            .transpose()?
            .unwrap_or_default();
        if let ("float", &[bits @ 1..=53]) = (&name[..], &numbers[..]) {
            (base, numbers) = (if bits <= 24 { B::Float4 } else { B::Float8 }, Vec::new());
        }
        if base == B::Bpchar && name != "bpchar" && numbers.is_empty() && !is_literal {
            numbers.push(1);
        }
        if matches!(base, B::Time | B::Timestamp)
            && !self.eat("without time zone")
            && self.eat("with time zone")
        {
            base = if base == B::Time {
                return Err(self.refusal("time with time zone"));
            } else {
                B::Timestamptz
            };
        }
        if base == B::Interval && !is_literal && self.is_any("year month day hour minute second") {
            return Err(self.refusal("an interval type with fields"));
        }
        Ok(Declared { base, modifier: modifier(base, &numbers).map_err(|error| self.here(error))? })
    }
}

fn unknown_type(name: &str) -> Error {
    if super::is_among(ABSENT, name) {
        return Error::unsupported(format!("type {name} is not supported"));
    }
    SqlState::UndefinedObject.error(format!("type \"{name}\" does not exist"))
}

fn modifier(base: BaseType, numbers: &[i64]) -> Result<Option<Modifier>> {
    use BaseType as B;
    Ok(Some(match (base, numbers) {
        (_, []) => return Ok(None),
        (B::Varchar | B::Bpchar, &[length @ 1..=LENGTH_MAX]) => Modifier::Length(length as u32),
        (B::Vector, &[count]) if (1..=DIMENSIONS_MAX as i64).contains(&count) => {
            Modifier::Dimensions(count as u16)
        }
        (B::Vector, &[count]) => {
            let bound = if count < 1 {
                "must be at least 1".into()
            } else {
                format!("cannot exceed {DIMENSIONS_MAX}")
            };
            return Err(SqlState::InvalidParameterValue
                .error(format!("dimensions for type vector {bound}")));
        }
        (B::Numeric, &[precision @ 1..=1_000]) => Modifier::Digits(precision as u16, 0),
        (B::Numeric, &[precision @ 1..=1_000, scale @ -1_000..=1_000]) => {
            Modifier::Digits(precision as u16, scale as i16)
        }
        (B::Time | B::Timestamp | B::Timestamptz | B::Interval, &[digits @ 0..=i64::MAX]) => {
            Modifier::Fraction(digits.min(6) as u8)
        }
        _ => {
            return Err(SqlState::InvalidParameterValue
                .error(format!("invalid modifier for type {}", base.facts().sql_name)));
        }
    }))
}
