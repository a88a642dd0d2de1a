//! The types of parameters. A plan depends on them, and never on the values.

use super::{Form, Operand};
use crate::plants;
use engine::tree::{Expr, ExprKind, Rel};
use proto::plant::has_fault;
use scalar::Type;
use scalar::functions::casts::READ;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::Result;
use tables::postgres::BaseType;
use tables::{Error, ErrorKind, Field, Struct, Value};

/// The values of parameters. The key for `@name` is `name`, in lower case.
pub type Params = BTreeMap<String, Value>;

/// The names and types of the parameters of a run, in the order of [`Params`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Parameters(Vec<(String, Shape)>);

/// The types for parameter values that do not determine their own type, such as NULL.
#[derive(Clone, Debug)]
pub struct Declared {
    /// The declarations, by name.
    pub types: Vec<Field>,
    /// The type of an undeclared NULL, unless its context requires another.
    pub other_nulls: Type,
    /// The types of the parameters that have one whatever their values are.
    pub exact: BTreeMap<String, Type>,
}

impl Default for Declared {
    fn default() -> Declared {
        Declared { types: Vec::new(), other_nulls: Type::Int64, exact: BTreeMap::new() }
    }
}

/// The type information that a parameter value carries.
#[derive(Clone, Debug, PartialEq)]
enum Shape {
    /// NULL, with its default type.
    Null(Type),
    /// An array that is empty or holds only NULL.
    EmptyArray,
    Typed(Type),
    /// See [`Declared::exact`].
    Exact(Type),
    /// A STRUCT or an array of them, and for each field whether its type is undetermined.
    OpenFields(Type, Vec<bool>),
    /// The value holds an INTERVAL, or a TIMESTAMP with nanoseconds, as a string.
    Textual(Type),
    /// The value has the first type of PostgreSQL, and stands for one of the second.
    Cast(Type, Type),
    /// The parts of the value contradict each other.
    Mixed,
}

impl Parameters {
    /// Describes values.
    pub fn of(params: &Params) -> Parameters {
        Parameters(params.iter().map(|(name, value)| (name.clone(), Shape::of(value))).collect())
    }

    /// Describes values. A value that does not determine its type gets its `declared` type, if any.
    pub fn declared(params: &Params, declared: &Declared) -> Parameters {
        let shape =
            |(name, value): (&String, _)| (name.clone(), Shape::declared(name, value, declared));
        Parameters(params.iter().map(shape).collect())
    }

    /// Whether the parameter needs its declaration, because its value does not determine that type.
    pub fn needs(params: &Params, declared: &Field) -> bool {
        params.get(&declared.name.to_lowercase()).is_some_and(|value| match value {
            Value::Null => true,
            Value::Array(elements) if elements.iter().all(Value::is_null) => true,
            _ => has_texts(value, &Type::of_field(declared)),
        })
    }

    /// Outside the port, a value does not say whether it is a `timestamp` or a `timestamptz`, a `json`
    /// or a `jsonb`. Its place decides, so that a client can write back what it has read. `uses` binds
    /// the statement, as for [`parameter_uses`]. Returns `None` if there is no such value.
    pub fn decided_by_places(
        &self,
        uses: impl FnOnce(&Parameters) -> Vec<(usize, Type)>,
    ) -> Option<Parameters> {
        let open = |(name, shape): &(String, Shape)| match shape {
            Shape::Typed(of) if twin(of).is_some() => (name.clone(), Shape::Null(of.clone())),
            _ => (name.clone(), shape.clone()),
        };
        let open = Parameters(self.0.iter().map(open).collect());
        let mut uses = (open != *self).then(|| uses(&open))?;
        uses.sort_by_key(|(index, _)| *index);
        let mut decided = self.clone();
        for (index, (_, shape)) in decided.0.iter_mut().enumerate() {
            let Shape::Typed(of) = shape else { continue };
            let Some(twin) = twin(of) else { continue };
            let own = &uses[uses.partition_point(|used| used.0 < index)
                ..uses.partition_point(|used| used.0 <= index)];
            if !own.is_empty() && own.iter().all(|used| used.1 == twin) {
                *shape = Shape::Exact(twin);
            } else if *of.element().unwrap_or(of) == Type::Json {
                *shape = Shape::Cast(twin, of.clone());
            }
        }
        Some(decided)
    }

    /// Whether a statement that was bound with these types can run with the values.
    pub fn fit(&self, params: &Params, declared: &Declared) -> bool {
        let mut pairs = self.0.iter().zip(params);
        self.0.len() == params.len()
            && pairs.all(|((known, shape), (name, value))| {
                known == name && *shape == Shape::declared(name, value, declared)
            })
    }

    pub(crate) fn bind(&self, placeholder: &str, sign: char) -> Result<Operand> {
        let name =
            parameter_name(placeholder).filter(|_| placeholder.starts_with(sign)).ok_or_else(
                || Error::unsupported(format!("invalid parameter `{placeholder}`; write @name")),
            )?;
        let Ok(index) = self.0.binary_search_by(|(known, _)| known.cmp(&name)) else {
            return Err(Error::new(
                ErrorKind::Parameter,
                format!("parameter @{name} has no value"),
            ));
        };
        let (data_type, form) = match &self.0[index].1 {
            Shape::Null(data_type) => (data_type.clone(), Form::Null),
            Shape::EmptyArray => (Type::Int64.array(), Form::EmptyArray),
            Shape::Typed(data_type)
                if *data_type.element().unwrap_or(data_type) == Type::String =>
            {
                (data_type.clone(), Form::Text)
            }
            Shape::Typed(data_type) | Shape::Exact(data_type) => (data_type.clone(), Form::Fixed),
            Shape::OpenFields(data_type, open) => {
                let form = |is_open: &bool| if *is_open { Form::Null } else { Form::Fixed };
                (data_type.clone(), Form::Fields(open.iter().map(form).collect()))
            }
            Shape::Textual(data_type) => {
                let text = Expr { kind: ExprKind::Parameter(index), data_type: data_type.clone() };
                return Ok(Expr::call(&READ, vec![text], data_type.clone()).into());
            }
            Shape::Cast(from, to) => {
                let value = Expr { kind: ExprKind::Parameter(index), data_type: from.clone() };
                return Ok(
                    Expr::call(&scalar::postgres::casts::CAST, vec![value], to.clone()).into()
                );
            }
            Shape::Mixed => {
                return Err(Error::type_error(format!(
                    "the parts of parameter @{name} differ in type"
                )));
            }
        };
        Ok(Operand { expr: Expr { kind: ExprKind::Parameter(index), data_type }, form })
    }
}

/// The other type of PostgreSQL whose values look like those of this one.
fn twin(of: &Type) -> Option<Type> {
    match of {
        Type::Timestamp if !has_fault(plants::TIMESTAMP_SHIFTED) => {
            Some(BaseType::Timestamp.into())
        }
        Type::Json => Some(BaseType::Json.into()),
        Type::Array(element) => twin(element).map(Type::array),
        _ => None,
    }
}

/// Returns each use of a parameter: its position in [`Params`], and the type that it has there.
pub fn parameter_uses(rel: &Rel) -> Vec<(usize, Type)> {
    /// The uses of a `WITH` query may share one subquery. `seen` has the addresses of all so far.
    fn visit(expr: &Expr, seen: &mut BTreeSet<usize>, found: &mut Vec<(usize, Type)>) {
        match &expr.kind {
            ExprKind::Parameter(index) => found.push((*index, expr.data_type.clone())),
            ExprKind::Subquery(subquery) if seen.insert(Arc::as_ptr(subquery).addr()) => {
                subquery.rel.each_expr(&mut |expr| visit(expr, seen, found));
            }
            _ => expr.operands().iter().for_each(|operand| visit(operand, seen, found)),
        }
    }
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    rel.each_expr(&mut |expr| visit(expr, &mut seen, &mut found));
    found
}

/// Converts a placeholder to its key in [`Params`]. That of `$1` is `p1`.
pub fn parameter_name(placeholder: &str) -> Option<String> {
    let numbered = placeholder.strip_prefix('$').filter(|digits| digits.parse::<u16>().is_ok());
    placeholder
        .strip_prefix('@')
        .map(str::to_lowercase)
        .or(numbered.map(|digits| format!("p{digits}")))
}

impl Shape {
    fn declared(name: &str, value: &Value, declared: &Declared) -> Shape {
        if let Some(exact) = declared.exact.get(name) {
            return Shape::Exact(exact.clone());
        }
        let declared_type = || {
            let field = declared.types.iter().find(|field| super::is_same(&field.name, name))?;
            let data_type = Type::of_field(field);
            // A STRUCT type without fields means that the fields were not declared.
            let element = data_type.element().unwrap_or(&data_type);
            let is_open = matches!(element, Type::Struct(all) if all.is_empty());
            (!is_open).then_some(data_type)
        };
        if let Some(data_type) = declared_type().filter(|data_type| has_texts(value, data_type)) {
            return Shape::Textual(data_type);
        }
        match Shape::of(value) {
            Shape::Null(_) => {
                declared_type().map_or(Shape::Null(declared.other_nulls.clone()), Shape::Typed)
            }
            Shape::EmptyArray => declared_type()
                .filter(|data_type| data_type.element().is_some())
                .map_or(Shape::EmptyArray, Shape::Typed),
            shape => shape,
        }
    }

    fn of(value: &Value) -> Shape {
        let data_type = match value {
            Value::Null => return Shape::Null(Type::Int64),
            Value::Array(elements) => match elements.iter().find(|element| !element.is_null()) {
                None => return Shape::EmptyArray,
                Some(Value::Struct(first)) => {
                    return Shape::of_structs(value, elements, first, Type::array);
                }
                Some(first) => match Shape::of(first) {
                    Shape::Typed(element) if element.element().is_none() => element.array(),
                    _ => return Shape::Mixed,
                },
            },
            Value::Struct(row) => {
                return Shape::of_structs(value, std::slice::from_ref(value), row, |data_type| {
                    data_type
                });
            }
            _ => {
                return value
                    .type_of()
                    .map_or(Shape::Mixed, |data_type| Shape::Typed((&data_type).into()));
            }
        };
        if has_type(value, &data_type) { Shape::Typed(data_type) } else { Shape::Mixed }
    }

    /// Describes a value that consists of these STRUCTs. [`Struct::unnamed`] types NULL as INT64,
    /// so each field takes its type from the first STRUCT in which it is not NULL.
    fn of_structs(value: &Value, all: &[Value], first: &Struct, whole: fn(Type) -> Type) -> Shape {
        let mut fields = first.fields.to_vec();
        let mut open = vec![false; fields.len()];
        for (index, field) in fields.iter_mut().enumerate() {
            let shown = all.iter().find_map(|element| match element {
                Value::Struct(row) if !row.values.get(index)?.is_null() => row.fields.get(index),
                _ => None,
            });
            match shown {
                Some(shown) => *field = Field { name: field.name.clone(), ..shown.clone() },
                None => open[index] = field.data_type == tables::Type::Int64,
            }
        }
        match whole(Type::of_stored(&tables::Type::Struct, &fields)) {
            data_type if !has_type(value, &data_type) => Shape::Mixed,
            data_type if open.contains(&true) => Shape::OpenFields(data_type, open),
            data_type => Shape::Typed(data_type),
        }
    }
}

/// Whether a value has a string where its type has an INTERVAL or a TIMESTAMP.
fn has_texts(value: &Value, data_type: &Type) -> bool {
    match (value, data_type) {
        (Value::String(_), Type::Interval | Type::Timestamp) => true,
        (Value::Array(elements), Type::Array(element_type)) => {
            elements.iter().any(|element| has_texts(element, element_type))
        }
        (Value::Struct(row), Type::Struct(fields)) => {
            row.values.iter().zip(&**fields).any(|(value, field)| has_texts(value, &field.of))
        }
        _ => false,
    }
}

fn has_type(value: &Value, data_type: &Type) -> bool {
    match (value, data_type) {
        (Value::Null, _) => true,
        (Value::Array(elements), Type::Array(element_type)) => {
            elements.iter().all(|element| has_type(element, element_type))
        }
        (Value::Struct(row), Type::Struct(fields)) => {
            row.values.len() == fields.len()
                && row.values.iter().zip(&**fields).all(|(value, field)| has_type(value, &field.of))
        }
        (Value::Array(_) | Value::Struct(_), _) => false,
        _ => value.type_of() == Some(data_type.stored()),
    }
}
