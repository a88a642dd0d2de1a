//! The functions of nodes, edges and paths. [`graph`](crate::graph) describes their values.

use super::json::documents::json_of;
use super::{out_of_range, unchecked};
use crate::declarations::Declaration;
use crate::graph::{GraphType, Kind, Layout};
use crate::order::{compare, write_key};
use crate::{Call, Datum, Function};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::collections::{BTreeMap, BTreeSet};
use tables::json::{Json, Numbers};
use tables::{Code, Error, Result};

/// The most repetitions of a quantified pattern, as in Cloud Spanner.
pub const DEPTH_MAX: i64 = 100;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("ALL_DIFFERENT")
            .unlisted("element, element[, ...]", "whether no two nodes or edges are the same")
            .bound_by(Binding::Special),
        spanner("DESTINATION_NODE_ID")
            .unlisted("edge", "the ELEMENT_ID of the edge's destination")
            .bound_by(Binding::Special),
        spanner("EDGES")
            .unlisted("path", "the edges of a path, in their order")
            .bound_by(Binding::Special),
        spanner("ELEMENT_DEFINITION_NAME")
            .unlisted("element", "the name of the element's table in its graph")
            .bound_by(Binding::Special),
        spanner("ELEMENT_ID")
            .unlisted("element", "a text that identifies a node or an edge")
            .bound_by(Binding::Special),
        spanner("IS_ACYCLIC")
            .unlisted("path", "whether a path has no node twice")
            .bound_by(Binding::Special),
        spanner("IS_FIRST")
            .unlisted("count", "whether a row is among the first of its window")
            .bound_by(Binding::Special),
        spanner("IS_SIMPLE")
            .unlisted("path", "whether only the ends of a path can be the same node")
            .bound_by(Binding::Special),
        spanner("IS_TRAIL")
            .unlisted("path", "whether a path has no edge twice")
            .bound_by(Binding::Special),
        spanner("LABELS")
            .unlisted("element", "the labels of a node or an edge")
            .bound_by(Binding::Special),
        spanner("NODES")
            .unlisted("path", "the nodes of a path, in their order")
            .bound_by(Binding::Special),
        spanner("PATH")
            .unlisted("node[, edge, node[, ...]]", "the path through these elements")
            .bound_by(Binding::Special),
        spanner("PATH_FIRST")
            .unlisted("path", "the first node of a path")
            .bound_by(Binding::Special),
        spanner("PATH_LAST").unlisted("path", "the last node of a path").bound_by(Binding::Special),
        spanner("PATH_LENGTH")
            .unlisted("path", "the number of edges in a path")
            .bound_by(Binding::Special),
        spanner("PROPERTY_EXISTS")
            .unlisted("element, property", "whether a node or an edge has the property")
            .bound_by(Binding::Special),
        spanner("PROPERTY_NAMES")
            .unlisted("element", "the names of the element's properties")
            .bound_by(Binding::Special),
        spanner("SAME")
            .unlisted("element, element[, ...]", "whether all are the same node or edge")
            .bound_by(Binding::Special),
        spanner("SOURCE_NODE_ID")
            .unlisted("edge", "the ELEMENT_ID of the edge's source")
            .bound_by(Binding::Special),
    ]
};

/// Builds an element from the number of its table, and the values of its slots.
pub static ELEMENT: Function =
    Function::new("ELEMENT", |_, of| Ok(Datum::Array(of.into()))).taking_null().infallible();

/// The value of an element's slot, or NULL if its table lacks that. The second argument is the slot.
pub static SLOT: Function = Function::new("SLOT", |call, of| {
    let ((table, values), wanted) = (layout(call, 0)?.open(&of[0])?, of[1].int()? as usize);
    Ok(table.value(values, Some(wanted)).cloned().into())
})
.infallible();

/// `ELEMENT_ID(element)`.
pub static ELEMENT_ID: Function =
    Function::new("ELEMENT_ID", |call, of| Ok(id(layout(call, 0)?, &of[0])?.into())).infallible();

/// `SOURCE_NODE_ID(edge)`.
pub static SOURCE_NODE_ID: Function =
    Function::new(
        "SOURCE_NODE_ID",
        |call, of| Ok(end_ids(layout(call, 0)?, &of[0])?[0][..].into()),
    )
    .infallible();

/// `DESTINATION_NODE_ID(edge)`.
pub static DESTINATION_NODE_ID: Function = Function::new("DESTINATION_NODE_ID", |call, of| {
    Ok(end_ids(layout(call, 0)?, &of[0])?[1][..].into())
})
.infallible();

/// `ELEMENT_DEFINITION_NAME(element)`.
pub static DEFINITION_NAME: Function = Function::new("ELEMENT_DEFINITION_NAME", |call, of| {
    Ok(layout(call, 0)?.open(&of[0])?.0.name[..].into())
})
.infallible();

/// `LABELS(element)`.
pub static LABELS: Function = Function::new("LABELS", |call, of| {
    Ok(Datum::Array(labels(layout(call, 0)?, &of[0])?.into_iter().map(Datum::from).collect()))
})
.infallible();

/// `PROPERTY_NAMES(element)`.
pub static PROPERTY_NAMES: Function = Function::new("PROPERTY_NAMES", |call, of| {
    let layout = layout(call, 0)?;
    let slots = layout.open(&of[0])?.0.properties.iter();
    let mut names = Vec::from_iter(slots.map(|slot| layout.slots[*slot].name.clone()));
    names.extend(dynamic_properties(layout, &of[0])?.into_keys());
    names.sort_by_cached_key(|name| name.to_lowercase());
    Ok(Datum::Array(names.into_iter().map(Datum::from).collect()))
})
.infallible();

/// The member of the document with an element's dynamic properties, by its name.
pub static DYNAMIC_PROPERTY: Function = Function::new("PROPERTY", |_, of| {
    let Datum::String(name) = &of[1] else { return Err(unchecked()) };
    Ok(members(&of[0])
        .remove(name.as_str())
        .map(|value| Datum::Json(value.to_string().into()))
        .into())
})
.infallible();

/// `SAME(element, …)`.
pub static SAME: Function =
    Function::new("SAME", |call, of| Ok((ids("SAME", call, of)?.len() == 1).into())).taking_null();

/// `ALL_DIFFERENT(element, …)`.
pub static ALL_DIFFERENT: Function = Function::new("ALL_DIFFERENT", |call, of| {
    Ok((ids("ALL_DIFFERENT", call, of)?.len() == of.len()).into())
})
.taking_null();

/// `node IS SOURCE OF edge`.
pub static IS_SOURCE: Function =
    Function::new("IS SOURCE OF", |call, of| is_end("IS SOURCE OF", 0, call, of)).taking_null();

/// `node IS DESTINATION OF edge`.
pub static IS_DESTINATION: Function =
    Function::new("IS DESTINATION OF", |call, of| is_end("IS DESTINATION OF", 1, call, of))
        .taking_null();

/// Joins nodes, edges and paths that are known to fit. A node after a node is the same one.
pub static WALK: Function = Function::new("WALK", |call, of| {
    let mut path: Vec<Datum> = Vec::new();
    for (part, data_type) in of.iter().zip(call.arguments) {
        let kind = data_type.graph().ok_or_else(unchecked)?.kind;
        let elements = if kind == Kind::Path { part.parts()? } else { std::slice::from_ref(part) };
        let repeats_node = kind != Kind::Edge && path.len() % 2 == 1;
        path.extend_from_slice(&elements[usize::from(repeats_node)..]);
    }
    Ok(path.into())
})
.infallible();

/// `PATH(node, edge, node, …)`.
pub static PATH: Function = Function::new("PATH", |call, of| {
    ids("PATH", call, of)?;
    let layout = layout(call, 0)?;
    for hop in of.windows(3).step_by(2) {
        let [source, destination] = end_ids(layout, &hop[1])?;
        let nodes = [id(layout, &hop[0])?, id(layout, &hop[2])?];
        if nodes != [&source[..], &destination] && nodes != [destination, source] {
            return Err(out_of_range("an edge of PATH does not connect the nodes beside it"));
        }
    }
    Ok(Datum::Array(of.into()))
})
.taking_null();

/// `path || path`.
pub static JOIN_PATHS: Function = Function::new("||", |call, of| {
    let ends = of[0].parts()?.last().zip(of[1].parts()?.first());
    if ends.is_none_or(|(last, first)| compare(last, first).is_ne()) {
        return Err(out_of_range("the second path must begin where the first one ends"));
    }
    (WALK.body)(call, of)
});

/// `PATH_LENGTH(path)`.
pub static PATH_LENGTH: Function =
    Function::new("PATH_LENGTH", |_, of| Ok((of[0].parts()?.len() as i64 / 2).into())).infallible();

/// `PATH_FIRST(path)`.
pub static PATH_FIRST: Function =
    Function::new("PATH_FIRST", |_, of| Ok(of[0].parts()?.first().cloned().into())).infallible();

/// `PATH_LAST(path)`.
pub static PATH_LAST: Function =
    Function::new("PATH_LAST", |_, of| Ok(of[0].parts()?.last().cloned().into())).infallible();

/// `NODES(path)`.
pub static NODES: Function =
    Function::new("NODES", |_, of| Ok(Datum::Array(nodes(&of[0])?.cloned().collect())))
        .infallible();

/// `EDGES(path)`.
pub static EDGES: Function =
    Function::new("EDGES", |_, of| Ok(Datum::Array(edges(&of[0])?.cloned().collect())))
        .infallible();

/// `IS_TRAIL(path)`.
pub static IS_TRAIL: Function =
    Function::new("IS_TRAIL", |_, of| Ok(differ(edges(&of[0])?).into())).infallible();

/// `IS_ACYCLIC(path)`.
pub static IS_ACYCLIC: Function =
    Function::new("IS_ACYCLIC", |_, of| Ok(differ(nodes(&of[0])?).into())).infallible();

/// `IS_SIMPLE(path)`.
pub static IS_SIMPLE: Function = Function::new("IS_SIMPLE", |_, of| {
    let before_last = of[0].parts()?.len() / 2;
    Ok((differ(nodes(&of[0])?.skip(1)) && differ(nodes(&of[0])?.take(before_last))).into())
})
.infallible();

/// The lower bound of a quantifier, if it and the upper bound are valid. The second may be absent.
pub static LOWER_BOUND: Function =
    Function::new("LOWER_BOUND", |_, of| lower_bound(of)).taking_null();

/// The number of repetitions after one more.
pub static DEEPER: Function = Function::new("DEEPER", |_, of| match of[0].int()? {
    depth @ ..=DEPTH_MAX => Ok((depth + 1).into()),
    _ => Err(too_deep()),
});

/// The number after `ANY` or `SHORTEST`, if it is valid.
pub static PATH_COUNT: Function = Function::new("PATH_COUNT", |_, of| match of[0] {
    Datum::Int64(0..) => Ok(of[0].clone()),
    _ => Err(out_of_range("the number of paths must not be negative or NULL")),
})
.taking_null();

/// The cost of an edge, if it is valid.
pub static COST: Function = Function::new("COST", |_, of| match of[0] {
    Datum::Int64(1..) | Datum::Numeric(1..) => Ok(of[0].clone()),
    Datum::Float64(cost) if cost > 0.0 && cost.is_finite() => Ok(of[0].clone()),
    _ => Err(out_of_range("the COST of an edge must be positive and finite, and not NULL")),
})
.taking_null();

/// The body of [`LOWER_BOUND`], with which the binder checks literals.
///
/// # Errors
/// `OutOfRange`, or `Limit` for a bound above [`DEPTH_MAX`].
pub fn lower_bound(bounds: &[Datum]) -> Result<Datum> {
    match *bounds {
        [.., Datum::Int64(last)] if last > DEPTH_MAX => Err(too_deep()),
        [Datum::Int64(lower @ 0..)] => Ok(lower.into()),
        [Datum::Int64(lower @ 0..), Datum::Int64(upper @ 1..)] if lower <= upper => {
            Ok(lower.into())
        }
        _ => {
            Err(out_of_range("a quantifier needs bounds with 0 <= lower <= upper, and upper >= 1"))
        }
    }
}

fn too_deep() -> Error {
    Error::new(Code::Limit, format!("a quantified pattern can repeat at most {DEPTH_MAX} times"))
}

fn layout<'c>(call: &'c Call<'_>, argument: usize) -> Result<&'c Layout> {
    Ok(&call.arguments[argument].graph().ok_or_else(unchecked)?.layout)
}

/// The declared labels, and the dynamic one, sorted.
fn labels(layout: &Layout, element: &Datum) -> Result<Vec<String>> {
    let (table, values) = layout.open(element)?;
    let mut all = table.labels.clone();
    if let Some(Datum::String(own)) = table.value(values, table.dynamic_label)
        && !all.iter().any(|label| label.eq_ignore_ascii_case(own.as_str()))
    {
        all.push(own.as_str().to_owned());
        all.sort_by_cached_key(|label| label.to_lowercase());
    }
    Ok(all)
}

/// The dynamic properties that no declared one hides.
fn dynamic_properties(layout: &Layout, element: &Datum) -> Result<BTreeMap<String, Json>> {
    let (table, values) = layout.open(element)?;
    let mut all = table.value(values, table.dynamic_properties).map(members).unwrap_or_default();
    all.retain(|name, _| {
        !table.properties.iter().any(|slot| layout.slots[*slot].name.eq_ignore_ascii_case(name))
    });
    Ok(all)
}

/// Only an object has members.
fn members(document: &Datum) -> BTreeMap<String, Json> {
    match document {
        Datum::Json(text)
            if let Ok(Json::Object(all)) = Json::parse(text.as_str(), Numbers::AsWritten) =>
        {
            all
        }
        _ => BTreeMap::new(),
    }
}

fn id_of(layout: &Layout, table: &str, key: &[Datum]) -> String {
    let mut bytes = format!("{}.{table}\0", layout.name).into_bytes();
    key.iter().for_each(|value| write_key(&mut bytes, value));
    BASE64_STANDARD.encode(bytes)
}

fn id(layout: &Layout, element: &Datum) -> Result<String> {
    let (table, values) = layout.open(element)?;
    Ok(id_of(layout, &table.name, &values[..table.identity().count()]))
}

/// The ids of an edge's source and destination.
fn end_ids(layout: &Layout, edge: &Datum) -> Result<[String; 2]> {
    let (table, values) = layout.open(edge)?;
    let mut start = table.key.len();
    Ok(table.ends.as_ref().ok_or_else(unchecked)?.each_ref().map(|(node, key)| {
        start += key.len();
        id_of(layout, &layout.tables[*node].name, &values[start - key.len()..start])
    }))
}

/// The different ids of the arguments, none of which may be NULL.
fn ids(function: &str, call: &Call<'_>, of: &[Datum]) -> Result<BTreeSet<String>> {
    if of.iter().any(Datum::is_null) {
        return Err(out_of_range(format!("{function} does not accept NULL")));
    }
    of.iter().enumerate().map(|(at, element)| id(layout(call, at)?, element)).collect()
}

fn is_end(operator: &str, side: usize, call: &Call<'_>, of: &[Datum]) -> Result<Datum> {
    ids(operator, call, of)?;
    Ok((id(layout(call, 0)?, &of[0])? == end_ids(layout(call, 1)?, &of[1])?[side]).into())
}

fn nodes(path: &Datum) -> Result<impl Iterator<Item = &Datum>> {
    Ok(path.parts()?.iter().step_by(2))
}

fn edges(path: &Datum) -> Result<impl Iterator<Item = &Datum>> {
    Ok(path.parts()?.iter().skip(1).step_by(2))
}

fn differ<'d>(elements: impl Iterator<Item = &'d Datum>) -> bool {
    let mut sorted = Vec::from_iter(elements);
    sorted.sort_by(|left, right| compare(left, right));
    sorted.windows(2).all(|pair| compare(pair[0], pair[1]).is_ne())
}

/// The document of `TO_JSON`: an object for an element, and an array of them for a path.
pub(super) fn json(value: &Datum, of: &GraphType, wide_as_text: bool) -> Result<Json> {
    let element = |element| element_json(element, &of.layout, wide_as_text);
    match of.kind {
        Kind::Path => value.parts()?.iter().map(element).collect::<Result<_>>().map(Json::Array),
        Kind::Node | Kind::Edge => element(value),
    }
}

fn element_json(element: &Datum, layout: &Layout, wide_as_text: bool) -> Result<Json> {
    let (table, values) = layout.open(element)?;
    let mut properties = dynamic_properties(layout, element)?;
    for (slot, value) in table.slots().map(|slot| &layout.slots[slot]).zip(values) {
        if !slot.name.is_empty() && !slot.has_tokens {
            properties.insert(slot.name.clone(), json_of(value, &slot.of, wide_as_text)?);
        }
    }
    let mut members = vec![
        ("element_definition_name", Json::String(table.name.clone())),
        ("identifier", Json::String(id(layout, element)?)),
        ("kind", Json::String(if table.ends.is_some() { "edge" } else { "node" }.to_owned())),
        ("labels", Json::Array(labels(layout, element)?.into_iter().map(Json::String).collect())),
        ("properties", Json::Object(properties)),
    ];
    if table.ends.is_some() {
        let names = ["source_node_identifier", "destination_node_identifier"];
        members.extend(names.into_iter().zip(end_ids(layout, element)?.map(Json::String)));
    }
    Ok(Json::Object(members.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()))
}
