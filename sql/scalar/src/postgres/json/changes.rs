//! The operators and functions that only `jsonb` has: containment, and changes of a document.

use super::position;
use crate::Datum;
use crate::postgres::invalid_parameter;
use crate::postgres::signature::{Row, sql, strict};
use tables::Result;
use tables::postgres::{Jsonb, SqlState};

pub(in crate::postgres) static ROWS: &[Row] = &[
    strict("@>", "jsonb jsonb > bool", |_, a| {
        Ok(contains(&tree(&a[0])?, &tree(&a[1])?, true).into())
    }),
    sql("<@", "jsonb jsonb > bool", "a2 @> a1"),
    strict("?", "jsonb text > bool", |_, a| Ok(has_key(&tree(&a[0])?, a[1].text()?).into())),
    strict("?|", "jsonb text[] > bool", |_, a| Ok(found(a)?.contains(&true).into())),
    strict("?&", "jsonb text[] > bool", |_, a| Ok((!found(a)?.contains(&false)).into())),
    strict("||", "jsonb jsonb > jsonb", |_, a| Ok(datum(&joined(tree(&a[0])?, tree(&a[1])?)))),
    strict("-", "jsonb text > jsonb", |_, a| without_keys(&a[0], &a[1..])),
    strict("-", "jsonb text[] > jsonb", |_, a| without_keys(&a[0], a[1].parts()?)),
    strict("-", "jsonb int4 > jsonb", |_, a| {
        let Jsonb::Array(mut elements) = tree(&a[0])? else {
            return Err(invalid_parameter(
                "cannot delete from a scalar or an object using an integer index",
            ));
        };
        position(a[1].int()?, elements.len()).map(|at| elements.remove(at));
        Ok(datum(&Jsonb::Array(elements)))
    }),
    strict("#-", "jsonb text[] > jsonb", |_, a| changed(a, Edit::Delete)),
    strict("jsonb_set", "jsonb text[] jsonb bool? > jsonb", |_, a| {
        changed(a, Edit::Set { value: tree(&a[2])?, creates: a.get(3).is_none_or(Datum::is_true) })
    }),
    strict("jsonb_insert", "jsonb text[] jsonb bool? > jsonb", |_, a| {
        changed(
            a,
            Edit::Insert { value: tree(&a[2])?, is_after: a.get(3).is_some_and(Datum::is_true) },
        )
    }),
    strict("jsonb_pretty", "jsonb > text", |_, a| Ok(pretty(&tree(&a[0])?, 0).into())),
];

fn tree(value: &Datum) -> Result<Jsonb> {
    value.document()?.parse()
}

fn datum(document: &Jsonb) -> Datum {
    Datum::Json(document.to_string().into())
}

/// Only the outermost array contains a bare scalar.
fn contains(whole: &Jsonb, part: &Jsonb, is_outermost: bool) -> bool {
    match (whole, part) {
        (Jsonb::Object(all), Jsonb::Object(wanted)) => wanted.iter().all(|(key, part)| {
            all.iter().any(|(name, value)| name == key && contains(value, part, false))
        }),
        (Jsonb::Array(all), Jsonb::Array(wanted)) => {
            wanted.iter().all(|part| all.iter().any(|element| contains(element, part, false)))
        }
        (_, Jsonb::Object(_)) => false,
        (Jsonb::Array(all), _) => {
            is_outermost && all.iter().any(|element| contains(element, part, false))
        }
        (Jsonb::Number(left), Jsonb::Number(right)) => left.compare(right).is_eq(),
        _ => whole == part,
    }
}

fn is_text(value: &Jsonb, wanted: &str) -> bool {
    matches!(value, Jsonb::String(text) if text == wanted)
}

fn has_key(document: &Jsonb, key: &str) -> bool {
    match document {
        Jsonb::Object(members) => members.iter().any(|(name, _)| name == key),
        Jsonb::Array(elements) => elements.iter().any(|element| is_text(element, key)),
        scalar => is_text(scalar, key),
    }
}

fn found(values: &[Datum]) -> Result<Vec<bool>> {
    let document = tree(&values[0])?;
    Ok(values[1]
        .parts()?
        .iter()
        .filter_map(|key| Some(has_key(&document, key.text().ok()?)))
        .collect())
}

fn joined(left: Jsonb, right: Jsonb) -> Jsonb {
    let elements = |side| if let Jsonb::Array(elements) = side { elements } else { vec![side] };
    match (left, right) {
        (Jsonb::Object(left), Jsonb::Object(right)) => Jsonb::object([left, right].concat()),
        (left, right) => Jsonb::Array([elements(left), elements(right)].concat()),
    }
}

fn without_keys(value: &Datum, keys: &[Datum]) -> Result<Datum> {
    let keys = Vec::from_iter(keys.iter().filter_map(|key| key.text().ok()));
    let mut document = tree(value)?;
    match &mut document {
        Jsonb::Object(members) => members.retain(|(name, _)| !keys.contains(&&name[..])),
        Jsonb::Array(elements) => {
            elements.retain(|element| !keys.iter().any(|key| is_text(element, key)))
        }
        _ => return Err(invalid_parameter("cannot delete from scalar")),
    }
    Ok(datum(&document))
}

/// What happens at the end of a path.
enum Edit {
    Delete,
    Set { value: Jsonb, creates: bool },
    Insert { value: Jsonb, is_after: bool },
}

fn changed(values: &[Datum], edit: Edit) -> Result<Datum> {
    let mut document = tree(&values[0])?;
    if !matches!(document, Jsonb::Array(_) | Jsonb::Object(_)) {
        return Err(invalid_parameter("cannot change a path in a scalar"));
    }
    if !matches!((&document, &edit), (Jsonb::Array(elements), Edit::Delete) if elements.is_empty())
    {
        apply(&mut document, values[1].parts()?, edit)?;
    }
    Ok(datum(&document))
}

fn apply(document: &mut Jsonb, path: &[Datum], edit: Edit) -> Result<()> {
    let Some((step, rest)) = path.split_first() else { return Ok(()) };
    let step =
        step.text().map_err(|_| SqlState::NullValueNotAllowed.error("a path element is null"))?;
    match document {
        Jsonb::Object(members) => match (members.iter().position(|(name, _)| name == step), edit) {
            (Some(at), edit) if !rest.is_empty() => apply(&mut members[at].1, rest, edit)?,
            (Some(at), Edit::Delete) => drop(members.remove(at)),
            (Some(at), Edit::Set { value, .. }) => members[at].1 = value,
            (Some(_), Edit::Insert { .. }) => {
                return Err(invalid_parameter("cannot replace existing key"));
            }
            (None, Edit::Set { value, creates: true } | Edit::Insert { value, .. })
                if rest.is_empty() =>
            {
                members.push((step.to_owned(), value));
                *document = Jsonb::object(std::mem::take(members));
            }
            (None, _) => {}
        },
        Jsonb::Array(elements) => {
            let message = || format!("path element is not an integer: \"{step}\"");
            let index: i32 =
                step.parse().map_err(|_| SqlState::InvalidTextRepresentation.error(message()))?;
            match (position(index.into(), elements.len()), edit) {
                (Some(at), edit) if !rest.is_empty() => apply(&mut elements[at], rest, edit)?,
                (Some(at), Edit::Delete) => drop(elements.remove(at)),
                (Some(at), Edit::Set { value, .. }) => elements[at] = value,
                (Some(at), Edit::Insert { value, is_after }) => {
                    elements.insert(at + usize::from(is_after), value)
                }
                (None, Edit::Set { value, creates: true } | Edit::Insert { value, .. })
                    if rest.is_empty() =>
                {
                    elements.insert(if index < 0 { 0 } else { elements.len() }, value);
                }
                (None, _) => {}
            }
        }
        _ => {}
    }
    Ok(())
}

fn pretty(document: &Jsonb, depth: usize) -> String {
    let (lines, [open, close]): (Vec<String>, _) = match document {
        Jsonb::Array(elements) => {
            (elements.iter().map(|element| pretty(element, depth + 1)).collect(), ['[', ']'])
        }
        Jsonb::Object(members) => {
            let line = |(key, value): &(String, Jsonb)| {
                format!("{}: {}", Jsonb::quoted(key), pretty(value, depth + 1))
            };
            (members.iter().map(line).collect(), ['{', '}'])
        }
        scalar => return scalar.to_string(),
    };
    let indent = "    ".repeat(depth);
    let lines = Vec::from_iter(lines.iter().map(|line| format!("\n{indent}    {line}")));
    format!("{open}{}\n{indent}{close}", lines.join(","))
}
