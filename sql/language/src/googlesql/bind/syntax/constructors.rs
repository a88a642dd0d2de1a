//! Arrays and STRUCTs: their constructors, and the access to their parts.

use super::{bind_all, casts};
use crate::bind::{Binder, Form, Operand, construct, field, graph};
use crate::googlesql::bind::conversions::{combined_type, convert, convert_all, cost};
use crate::googlesql::bind::{arrays, json};
use engine::tree::Expr;
use scalar::functions::operators::REPLACE_FIELDS;
use scalar::{Datum, Field, Type, Zone};
use sqlparser::ast::{self, AccessExpr, StructField, Subscript};
use tables::Result;
use tables::{Code, Error};

/// Binds `[a, b]`.
pub(super) fn array(binder: &mut Binder<'_>, elements: &[ast::Expr]) -> Result<Operand> {
    array_of(bind_all(binder, elements)?, binder.zone())
}

/// Builds an array whose elements have their common type.
pub(super) fn array_of(elements: Vec<Operand>, zone: Option<&Zone>) -> Result<Operand> {
    if elements.iter().any(|element| element.expr.data_type.element().is_some()) {
        return Err(Error::new(Code::NotAllowed, "arrays of arrays are not supported"));
    }
    let common = combined_type("an array", &elements)?;
    let expr = construct(convert_all(elements.clone(), &common, zone)?, common.array());
    let has_no_type = elements.iter().all(|element| matches!(element.form, Form::Null));
    Ok(Operand { expr, form: if has_no_type { Form::EmptyArray } else { Form::Parts(elements) } })
}

/// Binds `(a, b)`, whose fields have no names.
pub(super) fn tuple(binder: &mut Binder<'_>, values: &[ast::Expr]) -> Result<Operand> {
    let values = bind_all(binder, values)?;
    Ok(struct_of(values.into_iter().map(|value| (String::new(), value)).collect()))
}

/// Binds `STRUCT(1 AS a, b)` and `STRUCT<a INT64>(1)`.
pub(super) fn structure(
    binder: &mut Binder<'_>,
    values: &[ast::Expr],
    types: &[StructField],
) -> Result<Operand> {
    if !types.is_empty() && types.len() != values.len() {
        let types = types.len();
        let values = values.len();
        return Err(Error::type_error(format!("a STRUCT with {types} types has {values} values")));
    }
    let field = |(index, value): (usize, &ast::Expr)| {
        if let Some(declared) = types.get(index) {
            let Field { name, of } = super::types::field(declared)?;
            return Ok((name, casts::bind_part(binder, value, &of, false)?));
        }
        let (name, value) = match value {
            ast::Expr::Named { expr, name } => (Some(name), &**expr),
            ast::Expr::Identifier(name) => (Some(name), value),
            ast::Expr::CompoundIdentifier(names) => (names.last(), value),
            _ => (None, value),
        };
        Ok((name.map(|name| name.value.clone()).unwrap_or_default(), binder.expr(value)?))
    };
    values.iter().enumerate().map(field).collect::<Result<_>>().map(struct_of)
}

fn struct_of(fields: Vec<(String, Operand)>) -> Operand {
    let field =
        |(name, part): (String, Operand)| (Field { name, of: part.expr.data_type.clone() }, part);
    let (fields, parts): (Vec<Field>, Vec<Operand>) = fields.into_iter().map(field).unzip();
    let values = parts.iter().map(|part| part.expr.clone()).collect();
    Operand { expr: construct(values, Type::Struct(fields.into())), form: Form::Parts(parts) }
}

/// Applies steps such as `.name` and `[OFFSET(1)]` to a value.
pub(crate) fn access(
    binder: &mut Binder<'_>,
    of: Operand,
    chain: &[AccessExpr],
) -> Result<Operand> {
    chain.iter().try_fold(of, |of, step| match step {
        AccessExpr::Dot(ast::Expr::Identifier(name)) => binder.member(of, name),
        AccessExpr::Subscript(Subscript::Index { index })
            if of.expr.data_type == Type::Json || matches!(of.form, Form::Null) =>
        {
            json::subscript(binder, of, index)
        }
        AccessExpr::Subscript(subscript) => arrays::subscript(binder, of, subscript),
        AccessExpr::Dot(_) => Err(Error::unsupported(format!("`{step}` is not supported"))),
    })
}

/// Returns the field of a STRUCT, the member of a JSON document, or the property of a node or an edge.
pub(crate) fn member(of: Operand, name: &ast::Ident) -> Result<Operand> {
    let fields = match (&of.expr.data_type, &of.form) {
        (Type::Struct(fields), _) => fields,
        (Type::Graph(own), _) => return graph::property(&of, own, name),
        (Type::Json, _) | (_, Form::Null) => return json::member(of, &name.value),
        (Type::Bytes, _) => {
            let message = "fields can only be read from a value with a protocol buffer type";
            let hint = "write CAST(x AS shop.Item).name";
            return Err(Error::unsupported(message).with_hint(hint));
        }
        (other, _) => {
            return Err(Error::type_error(format!("a value of type {other} has no fields")));
        }
    };
    let index = position(fields, &name.value)?;
    let result = fields[index].of.clone();
    Ok(match of.form {
        Form::Parts(mut parts) => match parts.swap_remove(index) {
            Operand { expr, form: Form::Number(_) | Form::Text } => expr.into(),
            part => part,
        },
        _ => field(&of.expr, index, &result).into(),
    })
}

/// Binds `REPLACE_FIELDS(whole, value AS a.b, …)`.
pub(super) fn replaced(
    binder: &mut Binder<'_>,
    whole: &ast::Expr,
    changes: &[&ast::Expr],
) -> Result<Operand> {
    let whole = binder.expr(whole)?.expr;
    if let Some(message) = binder.changed_message(&whole, changes, false)? {
        return Ok(message.into());
    }
    let result = whole.data_type.clone();
    let mut arguments = vec![whole];
    for change in changes {
        let ast::Expr::Named { expr, name } = change else {
            return Err(Error::syntax("REPLACE_FIELDS needs `value AS field`"));
        };
        let (path, of) = path_to(&result, &name.value)?;
        let value = binder.expr(expr)?;
        if cost(&value, of).is_none() {
            let message =
                format!("the field `{name}` has the type {of}, not {}", value.expr.data_type);
            return Err(Error::type_error(message));
        }
        arguments.push(Expr::literal(path, Type::Int64.array()));
        arguments.push(convert(value, of, binder.zone())?);
    }
    Ok(Expr::call(&REPLACE_FIELDS, arguments, result).into())
}

/// Returns the positions of the fields in a path such as `a.b`, and the type of the last.
fn path_to<'t>(mut of: &'t Type, path: &str) -> Result<(Vec<Datum>, &'t Type)> {
    let mut positions = Vec::new();
    for name in path.split('.') {
        let Type::Struct(fields) = of else {
            return Err(Error::type_error(format!("a value of type {of} has no fields")));
        };
        let index = position(fields, name.trim_matches('`'))?;
        positions.push(Datum::Int64(index as i64));
        of = &fields[index].of;
    }
    Ok((positions, of))
}

/// Finds a field by its name, ignoring case.
fn position(fields: &[Field], name: &str) -> Result<usize> {
    let lowercase = name.to_lowercase();
    let mut found = (0..fields.len()).filter(|at| fields[*at].name.to_lowercase() == lowercase);
    let message = match (found.next(), found.next()) {
        (Some(index), None) => return Ok(index),
        (None, _) => format!("the STRUCT has no field `{name}`"),
        _ => format!("struct field name {name} is ambiguous"),
    };
    let names: Vec<&str> = fields.iter().map(|field| &field.name[..]).collect();
    Err(Error::type_error(message).with_hint(format!("its fields are {}", names.join(", "))))
}
