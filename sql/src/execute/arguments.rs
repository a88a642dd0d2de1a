//! The values that a Rust program gives to the parameters of a statement.

use crate::query::Params;
use crate::query::parsed::Parsed;
use std::borrow::Cow;
use tables::{Element, Field, Result, Struct, Type, Value};

impl Parsed {
    /// Returns the values in the types of the statement's dialect. A program has one type for
    /// decimal numbers of any length, and GoogleSQL has only `NUMERIC`.
    ///
    /// # Errors
    /// A number has more digits than `NUMERIC` can hold.
    pub fn arguments<'p>(&self, params: &'p Params) -> Result<Cow<'p, Params>> {
        if self.is_postgres() || !params.values().any(has_decimal) {
            return Ok(Cow::Borrowed(params));
        }
        let mut params = params.clone();
        for (name, value) in &mut params {
            to_numeric(value).map_err(|error| error.within(format!("parameter `@{name}`")))?;
        }
        Ok(Cow::Owned(params))
    }
}

fn has_decimal(value: &Value) -> bool {
    match value {
        Value::Array(elements) => elements.iter().any(has_decimal),
        Value::Struct(parts) => parts.values.iter().any(has_decimal),
        value => matches!(value, Value::Decimal(_)),
    }
}

fn to_numeric(value: &mut Value) -> Result<()> {
    match value {
        Value::Decimal(_) => *value = value.clone().coerce(&Type::Numeric)?,
        Value::Array(elements) => elements.iter_mut().try_for_each(to_numeric)?,
        Value::Struct(parts) => {
            let Struct { fields, values } = &mut **parts;
            *fields = fields.iter().map(numeric_field).collect();
            values.iter_mut().try_for_each(to_numeric)?;
        }
        _ => {}
    }
    Ok(())
}

fn numeric_field(field: &Field) -> Field {
    let data_type = match field.data_type {
        Type::Decimal => Type::Numeric,
        Type::Array(Element::Decimal) => Type::Array(Element::Numeric),
        other => other,
    };
    Field { data_type, fields: field.fields.iter().map(numeric_field).collect(), ..field.clone() }
}
