//! The order of the types that [`compare`](crate::order::compare) sorts in another way than PostgreSQL.
//!
//! NaN equals itself and is the greatest float. NULL is the greatest element of an array or a row.
//! Documents sort by their values. The binder compares and sorts such values by their [`KEY`].

use crate::order::write_key;
use crate::{Datum, Function, Type};
use tables::Result;
use tables::postgres::{BaseType, Jsonb};

/// Whether values of a type need a [`KEY`].
pub fn needs_key(data_type: &Type) -> bool {
    matches!(
        data_type.base(),
        None | Some(BaseType::Float4 | BaseType::Float8 | BaseType::Jsonb | BaseType::Vector)
    )
}

/// Whether a type is stored as a text with another order. Equality needs no key.
pub fn is_ranked(data_type: &Type) -> bool {
    matches!(data_type.base(), Some(BaseType::Enum | BaseType::Inet))
}

/// Replaces the values of such types by ones that have their order.
fn ranked(value: &Datum, of: &Type) -> Result<Datum> {
    Ok(match value {
        Datum::String(label) if let Some(of) = of.as_enum() => Datum::Int64(of.rank(label)? as i64),
        Datum::String(text) if of.base() == Some(BaseType::Inet) => {
            tables::postgres::Inet::parse(text)?.sort_key().into()
        }
        Datum::Array(parts) | Datum::Struct(parts) if of.base().is_none() => Datum::Array(
            parts
                .iter()
                .enumerate()
                .map(|(index, part)| ranked(part, super::text::part_type(of, index)))
                .collect::<Result<_>>()?,
        ),
        other => other.clone(),
    })
}

/// Bytes that sort as the argument does.
pub static KEY: Function = Function::new("ORDER_KEY", |call, values| {
    key_of(&ranked(&values[0], &call.arguments[0])?).map(Datum::from)
})
.infallible();

pub(super) fn key_of(value: &Datum) -> Result<Vec<u8>> {
    let mut key = Vec::new();
    write(&mut key, value).map(|()| key)
}

fn write(key: &mut Vec<u8>, value: &Datum) -> Result<()> {
    match value {
        Datum::Null => key.push(3),
        _ if value.is_nan() => key.push(2),
        Datum::Json(text) => match Jsonb::parse(text)? {
            // An empty array sorts before all other documents.
            Jsonb::Array(elements) if elements.is_empty() => key.push(0),
            document => {
                key.push(1);
                write_document(key, &document);
            }
        },
        Datum::Array(parts) | Datum::Struct(parts) => {
            for part in parts.iter() {
                key.push(1);
                write(key, part)?;
            }
            key.push(0);
        }
        other => write_key(key, other),
    }
    Ok(())
}

fn write_document(key: &mut Vec<u8>, document: &Jsonb) {
    let (rank, head) = match document {
        Jsonb::Null => (0, Datum::Null),
        Jsonb::String(text) => (1, text[..].into()),
        Jsonb::Number(number) => (2, number.clone().into()),
        Jsonb::Bool(truth) => (3, (*truth).into()),
        Jsonb::Array(elements) => (4, Datum::Int64(elements.len() as i64)),
        Jsonb::Object(members) => (5, Datum::Int64(members.len() as i64)),
    };
    key.push(rank);
    write_key(key, &head);
    match document {
        Jsonb::Array(elements) => elements.iter().for_each(|element| write_document(key, element)),
        Jsonb::Object(members) => members.iter().for_each(|(name, value)| {
            write_key(key, &name[..].into());
            write_document(key, value);
        }),
        _ => {}
    }
}

/// `GREATEST` and `LEAST`, which ignore NULL.
pub static EXTREMES: [Function; 2] = [
    Function::new("GREATEST", |call, values| extreme(values, call.result, true)).taking_null(),
    Function::new("LEAST", |call, values| extreme(values, call.result, false)).taking_null(),
];

pub(super) fn extreme(values: &[Datum], of: &Type, is_greatest: bool) -> Result<Datum> {
    let mut best: Option<(Vec<u8>, &Datum)> = None;
    for value in values.iter().filter(|value| !value.is_null()) {
        let key = key_of(&ranked(value, of)?)?;
        if best
            .as_ref()
            .is_none_or(|(known, _)| if is_greatest { key > *known } else { key < *known })
        {
            best = Some((key, value));
        }
    }
    Ok(best.map_or(Datum::Null, |(_, value)| value.clone()))
}
