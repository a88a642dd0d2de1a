//! The types of expressions.

use crate::graph::GraphType;
use std::fmt;
use std::sync::Arc;
use tables::Element;
use tables::catalog::Column;
use tables::postgres::{BaseType, Declared};

/// The type of an expression. Unlike the type of a column, it has no maximum length.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "GoogleSQL defines them")]
pub enum Type {
    Bool,
    Int64,
    Float32,
    Float64,
    Numeric,
    String,
    Bytes,
    Date,
    Timestamp,
    Interval,
    Json,
    Uuid,
    /// A type of PostgreSQL without a counterpart above. Only `char(n)`, `vector(n)` and enums keep their modifiers.
    Postgres(Declared),
    Array(Arc<Type>),
    Struct(Arc<[Field]>),
    /// A node, an edge or a path of a property graph.
    Graph(Arc<GraphType>),
}

/// A field of a STRUCT.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// The name as it was written. It is empty for an unnamed field.
    pub name: String,
    /// The type.
    pub of: Type,
}

impl Type {
    /// The type of an array with elements of this type.
    #[must_use]
    pub fn array(self) -> Type {
        Type::Array(Arc::new(self))
    }

    /// The type of the elements, if this is an array.
    pub fn element(&self) -> Option<&Type> {
        if let Type::Array(element) = self { Some(element) } else { None }
    }

    /// Whether this is FLOAT32 or FLOAT64.
    pub fn is_float(&self) -> bool {
        matches!(self, Type::Float32 | Type::Float64)
    }

    /// Whether this is TIME.
    pub fn is_time_of_day(&self) -> bool {
        matches!(self, Type::Postgres(declared) if declared.base == BaseType::Time)
    }

    /// Whether this is a type of numbers.
    pub fn is_number(&self) -> bool {
        self.is_float() || matches!(self, Type::Int64 | Type::Numeric)
    }

    /// Whether GoogleSQL sorts and groups values of this type.
    pub fn has_order(&self) -> bool {
        !matches!(self, Type::Json | Type::Array(_) | Type::Struct(_) | Type::Graph(_))
    }

    /// Whether GoogleSQL finds equal values of this type.
    pub fn has_equality(&self) -> bool {
        self.has_order() || self.graph().is_some()
    }

    /// The type of a node, an edge or a path, if this is one.
    pub fn graph(&self) -> Option<&GraphType> {
        if let Type::Graph(of) = self { Some(of) } else { None }
    }

    /// Whether the type, or that of a part at any depth, belongs to a property graph.
    pub fn holds_graph(&self) -> bool {
        match self.element().unwrap_or(self) {
            Type::Struct(fields) => fields.iter().any(|field| field.of.holds_graph()),
            other => other.graph().is_some(),
        }
    }

    /// The type of a column, or of a declared parameter. `fields` are those of its STRUCTs.
    pub fn of_stored(stored: &tables::Type, fields: &[tables::Field]) -> Type {
        match stored {
            tables::Type::Bool => Type::Bool,
            tables::Type::Int64 => Type::Int64,
            tables::Type::Float32 => Type::Float32,
            tables::Type::Float64 => Type::Float64,
            tables::Type::Numeric => Type::Numeric,
            tables::Type::String(_) => Type::String,
            tables::Type::Bytes(_) | tables::Type::TokenList => Type::Bytes,
            tables::Type::Interval => Type::Interval,
            tables::Type::Date => Type::Date,
            tables::Type::Timestamp => Type::Timestamp,
            tables::Type::Json => Type::Json,
            tables::Type::Uuid => Type::Uuid,
            tables::Type::Decimal => BaseType::Numeric.into(),
            tables::Type::Time => BaseType::Time.into(),
            tables::Type::Array(element) => Type::of_stored(&(*element).into(), fields).array(),
            tables::Type::Struct => {
                let field = |field: &tables::Field| Field {
                    name: field.name.clone(),
                    of: Type::of_field(field),
                };
                Type::Struct(fields.iter().map(field).collect())
            }
        }
    }

    /// The inverse of [`described`](Self::described).
    pub fn of_field(field: &tables::Field) -> Type {
        match field.declared {
            Some(declared) => Type::declared(declared, field.data_type),
            None => Type::of_stored(&field.data_type, &field.fields),
        }
    }

    /// The type of a column.
    pub fn of_column(column: &Column) -> Type {
        column.declared.map_or_else(
            || (&column.data_type).into(),
            |declared| Type::declared(declared, column.data_type),
        )
    }

    fn declared(declared: Declared, stored: tables::Type) -> Type {
        let is_array =
            matches!(stored, tables::Type::Array(_)) && stored != declared.base.facts().stored;
        if is_array { Type::from(declared).array() } else { declared.into() }
    }

    /// The type in PostgreSQL's dialect, unless this is an array or a STRUCT.
    pub fn base(&self) -> Option<BaseType> {
        match self {
            Type::Postgres(declared) => Some(declared.base),
            Type::Array(_) | Type::Struct(_) | Type::Graph(_) => None,
            other => Some(Declared::of_stored(other.stored()).base),
        }
    }

    /// The labels and the name, if this is an enum.
    pub fn as_enum(&self) -> Option<&'static tables::postgres::Enum> {
        if let Type::Postgres(declared) = self { declared.as_enum() } else { None }
    }

    /// The type of GoogleSQL that has the same [`Datum`](crate::Datum)s and the same order, or else
    /// the type itself.
    #[must_use]
    pub fn represented(&self) -> Type {
        match self {
            Type::Postgres(declared) if declared.base.facts().stored != tables::Type::Json => {
                (&declared.base.facts().stored).into()
            }
            other => other.clone(),
        }
    }

    /// Whether the type has more than `count` parts. STRUCTs of STRUCTs can have very many.
    pub fn has_more_parts_than(&self, count: usize) -> bool {
        let mut open = vec![self];
        for _ in 0..count {
            let Some(part) = open.pop() else { break };
            if let Type::Struct(fields) = part.element().unwrap_or(part) {
                open.extend(fields.iter().map(|field| &field.of));
            }
        }
        !open.is_empty()
    }

    /// The type that a result reports. The arrays in an array are reported as STRING.
    pub fn stored(&self) -> tables::Type {
        match self {
            Type::Bool => tables::Type::Bool,
            Type::Int64 => tables::Type::Int64,
            Type::Float32 => tables::Type::Float32,
            Type::Float64 => tables::Type::Float64,
            Type::Numeric => tables::Type::Numeric,
            Type::String => tables::Type::String(None),
            Type::Interval => tables::Type::Interval,
            Type::Bytes => tables::Type::Bytes(None),
            Type::Date => tables::Type::Date,
            Type::Timestamp => tables::Type::Timestamp,
            Type::Json => tables::Type::Json,
            Type::Uuid => tables::Type::Uuid,
            Type::Postgres(declared) => declared.base.facts().stored,
            Type::Array(element) => {
                tables::Type::Array(element.stored().as_element().unwrap_or(Element::String(None)))
            }
            Type::Struct(_) | Type::Graph(_) => tables::Type::Struct,
        }
    }

    /// Describes a result column of this type.
    pub fn described(&self, name: &str) -> tables::Field {
        let described = tables::Field::new(name, self.stored());
        match self.element().unwrap_or(self) {
            Type::Struct(fields) => tables::Field { fields: describe(fields), ..described },
            Type::Postgres(declared) => tables::Field { declared: Some(*declared), ..described },
            _ => described,
        }
    }
}

pub(crate) fn describe(fields: &[Field]) -> Arc<[tables::Field]> {
    fields.iter().map(|field| field.of.described(&field.name)).collect()
}

impl From<&tables::Type> for Type {
    fn from(stored: &tables::Type) -> Type {
        Type::of_stored(stored, &[])
    }
}

impl From<Declared> for Type {
    fn from(declared: Declared) -> Type {
        use BaseType as B;
        match declared.base {
            B::Bool
            | B::Int8
            | B::Float4
            | B::Float8
            | B::Text
            | B::Bytea
            | B::Date
            | B::Timestamptz
            | B::Interval
            | B::Uuid => (&declared.base.facts().stored).into(),
            B::Bpchar | B::Enum | B::Vector => Type::Postgres(declared),
            base => Type::Postgres(base.into()),
        }
    }
}

impl From<BaseType> for Type {
    fn from(base: BaseType) -> Type {
        Declared::from(base).into()
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Type::Array(element) => write!(f, "ARRAY<{element}>"),
            Type::Postgres(declared) => declared.fmt(f),
            Type::Graph(of) => of.fmt(f),
            other => f.write_str(&tables::kind_name(&other.stored())),
        }
    }
}
