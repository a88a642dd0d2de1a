//! Implicit conversions, and the common type of operands.
//!
//! | operands | common type |
//! |---|---|
//! | INT64, NUMERIC | NUMERIC |
//! | other numbers of different types | FLOAT64 |
//! | a number literal and NUMERIC or FLOAT32 | the type of the other operand |
//! | a string literal or parameter, and BYTES, DATE, TIME, TIMESTAMP or UUID | the type of the other operand |
//! | DATE, TIMESTAMP | TIMESTAMP |
//! | two arrays, or two STRUCTs | the common types of their parts |
//!
//! An array of number literals converts only as its type does: `[0.5]` is an `ARRAY<FLOAT64>`.

use crate::bind::{Form, Operand, construct};
use engine::tree::{Expr, ExprKind};
use scalar::functions::casts;
use scalar::{Datum, Field, Type, Zone};
use tables::Error;
use tables::Result;
use tables::numeric::{self, Digits};

/// What decides the conversions of an operand, or of one of its parts.
#[derive(Clone, Copy)]
struct Shape<'o> {
    of: &'o Type,
    form: &'o Form,
}

impl<'o> Shape<'o> {
    fn of(operand: &'o Operand) -> Shape<'o> {
        Shape { of: &operand.expr.data_type, form: &operand.form }
    }

    /// The elements of an array, or one that stands for them all.
    fn elements(self) -> Vec<Shape<'o>> {
        match (self.form, self.of.element()) {
            (Form::EmptyArray, _) | (_, None) => Vec::new(),
            (Form::Parts(parts), _) if parts_adapt(self.of) => {
                parts.iter().map(Shape::of).collect()
            }
            (Form::Text | Form::Fields(_), Some(of)) => vec![Shape { of, form: self.form }],
            (_, Some(of)) => vec![Shape { of, form: &Form::Fixed }],
        }
    }

    fn field(self, index: usize) -> Option<Shape<'o>> {
        match (self.form, self.of) {
            (Form::Parts(parts), _) => parts.get(index).map(Shape::of),
            (Form::Fields(forms), Type::Struct(fields)) => {
                Some(Shape { of: &fields.get(index)?.of, form: forms.get(index)? })
            }
            (_, Type::Struct(fields)) => {
                Some(Shape { of: &fields.get(index)?.of, form: &Form::Fixed })
            }
            _ => None,
        }
    }
}

/// Whether the literals in a constructor of this type adapt to its context.
fn parts_adapt(of: &Type) -> bool {
    !of.element().is_some_and(Type::is_number)
}

/// Two types that have no common type.
pub(crate) type Mismatch = [Type; 2];

/// Returns the type that all operands convert to. It is INT64 if all are NULL.
pub(crate) fn common_type<'o>(operands: impl IntoIterator<Item = &'o Operand>) -> Result<Type> {
    find_common(operands)
        .map_err(|[one, other]| Error::type_error(format!("{one} and {other} have no common type")))
}

/// As [`common_type`], for callers that word the error themselves.
pub(crate) fn find_common<'o>(
    operands: impl IntoIterator<Item = &'o Operand>,
) -> Result<Type, Mismatch> {
    common(operands.into_iter().map(Shape::of).collect())
}

/// Converts operands to their common type.
pub(crate) fn unify(operands: Vec<Operand>, zone: Option<&Zone>) -> Result<Vec<Expr>> {
    let common = common_type(&operands)?;
    convert_all(operands, &common, zone)
}

/// Returns the common type of alternative results, such as those of `CASE`. `what` names their
/// place in the error.
pub(crate) fn combined_type(what: &str, operands: &[Operand]) -> Result<Type> {
    find_common(operands).map_err(|mismatch| match mismatch {
        [Type::Struct(_), _] | [_, Type::Struct(_)] => {
            Error::type_error(format!("{what} does not accept STRUCTs of different types"))
        }
        [one, other] => Error::type_error(format!("{what} does not accept {one} and {other}"))
            .with_hint("convert one of them with CAST(… AS …)"),
    })
}

fn common(mut shapes: Vec<Shape<'_>>) -> Result<Type, Mismatch> {
    let default = shapes.first().map_or(&Type::Int64, |first| first.of);
    // Literals and parameters adapt to the operands with fixed types, so those sort first.
    shapes.retain(|shape| !matches!(shape.form, Form::Null));
    shapes.sort_by_key(|shape| !matches!(shape.form, Form::Fixed | Form::Parts(_)));
    let Some(first) = shapes.first().map(|first| first.of) else { return Ok(default.clone()) };
    let is_alike = |shape: &Shape<'_>| match (first, shape.of) {
        (Type::Struct(one), Type::Struct(other)) => one.len() == other.len(),
        (one, other) => one.element().is_some() && other.element().is_some(),
    };
    match first {
        Type::Array(_) if shapes.iter().all(is_alike) => {
            let elements = shapes.iter().flat_map(|shape| shape.elements()).collect();
            common(elements).map(Type::array).map_err(|mismatch| mismatch.map(Type::array))
        }
        Type::Graph(_) => shapes.iter().try_fold(first.clone(), |common, shape| {
            let both = common.graph().zip(shape.of.graph());
            both.and_then(|(one, other)| one.union(other)).ok_or([common, shape.of.clone()])
        }),
        Type::Struct(fields) if shapes.iter().all(is_alike) => {
            let field = |(index, field): (usize, &Field)| {
                let of = common(shapes.iter().filter_map(|shape| shape.field(index)).collect())?;
                Ok(Field { name: field.name.clone(), of })
            };
            fields.iter().enumerate().map(field).collect::<Result<_, _>>().map(Type::Struct)
        }
        _ => shapes.iter().try_fold(first.clone(), |common, shape| match (&common, shape.of) {
            _ if cost_of(*shape, &common).is_some() => Ok(common),
            (Type::Int64, Type::Numeric) | (Type::Date, Type::Timestamp) => Ok(shape.of.clone()),
            (one, other) if one.is_number() && other.is_number() => Ok(Type::Float64),
            (_, other) => Err([common, other.clone()]),
        }),
    }
}

/// The cost of an implicit conversion, or `None` if the operand cannot be converted.
pub(crate) fn cost(operand: &Operand, to: &Type) -> Option<u32> {
    cost_of(Shape::of(operand), to)
}

fn cost_of(Shape { of: from, form }: Shape<'_>, to: &Type) -> Option<u32> {
    match (form, to) {
        _ if from == to => Some(0),
        (Form::Null, _) => Some(0),
        (Form::EmptyArray, _) => to.element().map(|_| 0),
        (Form::Number(text), Type::Numeric | Type::Float32) if number(text, to).is_some() => {
            Some(2)
        }
        (Form::Text, _) if reads_text(from, to) => Some(3),
        (Form::Parts(parts), _) if parts_adapt(from) => {
            let types = part_types(from, to, parts.len())?;
            parts
                .iter()
                .zip(types)
                .map(|(part, to)| cost(part, to))
                .try_fold(0, |most, own| Some(own?.max(most)))
        }
        (Form::Fields(_), Type::Array(to)) => cost_of(Shape { of: from.element()?, form }, to),
        (Form::Fields(forms), Type::Struct(fields)) if forms.len() == fields.len() => {
            let shape = Shape { of: from, form };
            fields.iter().enumerate().map(|(index, to)| cost_of(shape.field(index)?, &to.of)).sum()
        }
        _ => widening(from, to),
    }
}

fn widening(from: &Type, to: &Type) -> Option<u32> {
    match (from, to) {
        _ if from == to => Some(0),
        (Type::Int64, Type::Float64) => Some(1),
        (Type::Int64, Type::Numeric) => Some(2),
        (Type::Float32, Type::Float64) | (Type::Date, Type::Timestamp) => Some(3),
        (Type::Numeric, Type::Float64) => Some(10),
        (Type::Graph(own), Type::Graph(other)) => (own.union(other)? == *to).then_some(0),
        (Type::Array(from), Type::Array(to)) => widening(from, to),
        (Type::Struct(from), Type::Struct(to)) if from.len() == to.len() => {
            from.iter().zip(to.iter()).map(|(from, to)| widening(&from.of, &to.of)).sum()
        }
        _ => None,
    }
}

fn reads_text(from: &Type, to: &Type) -> bool {
    match (from, to) {
        (Type::Array(from), Type::Array(to)) => reads_text(from, to),
        _ => {
            *from == Type::String
                && (matches!(to, Type::Date | Type::Timestamp | Type::Uuid | Type::Bytes)
                    || to.is_time_of_day())
        }
    }
}

/// The types that `count` elements or fields need for their constructor to have the type `to`.
fn part_types<'t>(from: &Type, to: &'t Type, count: usize) -> Option<Vec<&'t Type>> {
    match (from, to) {
        (Type::Array(_), Type::Array(element)) => Some(vec![element; count]),
        (Type::Struct(_), Type::Struct(fields)) if fields.len() == count => {
            Some(fields.iter().map(|field| &field.of).collect())
        }
        _ => None,
    }
}

/// Parses a number literal directly as the type `to`. An intermediate type could lose digits.
pub(super) fn number(text: &str, to: &Type) -> Option<Datum> {
    match to {
        Type::Numeric => numeric::parse(text, Digits::Rounded).ok().map(Datum::Numeric),
        Type::Float32 => text.parse().ok().filter(|of: &f32| of.is_finite()).map(Datum::Float32),
        Type::Float64 => text.parse().ok().map(Datum::Float64),
        _ => None,
    }
}

/// Converts an operand to a type for which it has a [`cost`].
///
/// # Errors
/// A literal is not a value of the type.
pub(crate) fn convert(operand: Operand, to: &Type, zone: Option<&Zone>) -> Result<Expr> {
    let Operand { expr, form } = operand;
    if expr.data_type == *to {
        return Ok(expr);
    }
    let function = if matches!(form, Form::Text) { &casts::READ } else { &casts::CAST };
    match form {
        Form::Null | Form::EmptyArray => return Ok(Expr { data_type: to.clone(), ..expr }),
        _ if to.graph().is_some() => return Ok(Expr { data_type: to.clone(), ..expr }),
        Form::Number(text) => {
            if let Some(value) = number(&text, to) {
                return Ok(Expr::literal(value, to.clone()));
            }
        }
        Form::Parts(parts) if parts_adapt(&expr.data_type) => {
            if let Some(types) = part_types(&expr.data_type, to, parts.len()) {
                let parts = parts.into_iter().zip(types).map(|(part, to)| convert(part, to, zone));
                return Ok(construct(parts.collect::<Result<_>>()?, to.clone()));
            }
        }
        Form::Parts(_) | Form::Fields(_) | Form::Element(_) | Form::Text | Form::Fixed => {}
    }
    match &expr.kind {
        ExprKind::Literal(value) => Ok(Expr::literal(casts::cast(value, to, zone)?, to.clone())),
        _ => Ok(Expr::call(function, vec![expr], to.clone())),
    }
}

/// Applies [`convert`] to each operand.
pub(crate) fn convert_all(
    operands: Vec<Operand>,
    to: &Type,
    zone: Option<&Zone>,
) -> Result<Vec<Expr>> {
    operands.into_iter().map(|operand| convert(operand, to, zone)).collect()
}
