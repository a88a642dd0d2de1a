//! Functions that return a modified copy of a document.
//!
//! Paths are applied from left to right, each to the result of the previous change. A path has no
//! effect if it is NULL or does not match the document's structure, such as `$.a` applied to an
//! array. If an option is NULL, the whole document is returned unchanged.

use super::documents::{document, json_of};
use super::paths::{Step, steps};
use super::read;
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Call, Datum, Function, Type};
use std::collections::BTreeMap;
use tables::Result;
use tables::json::{DEPTH_MAX, Json};
use tables::{Code, Error};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("JSON_ARRAY_APPEND")
            .help(
                Group::Json,
                "document, path, value[, ...][, append_each_element => TRUE]",
                "the document with new elements at the end of the array at a path",
            )
            .example(r#"JSON_ARRAY_APPEND(JSON '{"a": [5]}', '$.a', 6)"#, r#"{"a":[5,6]}"#)
            .scalar(&[signature(&[Json, String, Any], Json, &JSON_ARRAY_APPEND).repeating(2)])
            .bound_by(Binding::Json),
        spanner("JSON_ARRAY_INSERT")
            .help(
                Group::Json,
                "document, path, value[, ...][, insert_each_element => TRUE]",
                "the document with new elements before the element at a path",
            )
            .example("JSON_ARRAY_INSERT(JSON '[5, 7]', '$[1]', 6)", "[5,6,7]")
            .scalar(&[signature(&[Json, String, Any], Json, &JSON_ARRAY_INSERT).repeating(2)])
            .bound_by(Binding::Json),
        spanner("JSON_REMOVE")
            .help(
                Group::Json,
                "document, path[, ...]",
                "the document without the parts at the paths",
            )
            .example(r#"JSON_REMOVE(JSON '{"a": 1, "b": 2}', '$.a')"#, r#"{"b":2}"#)
            .scalar(&[signature(&[Json, String], Json, &JSON_REMOVE).repeating(1)])
            .bound_by(Binding::Json),
        spanner("JSON_SET")
            .help(
                Group::Json,
                "document, path, value[, ...][, create_if_missing => TRUE]",
                "the document with a new value at a path",
            )
            .example(r#"JSON_SET(JSON '{"a": 1}', '$.b', 2)"#, r#"{"a":1,"b":2}"#)
            .scalar(&[signature(&[Json, String, Any], Json, &JSON_SET).repeating(2)])
            .bound_by(Binding::Json),
        spanner("JSON_STRIP_NULLS")
            .help(
                Group::Json,
                "document[, path][, include_arrays => TRUE][, remove_empty => FALSE]",
                "the document without JSON nulls",
            )
            .example(r#"JSON_STRIP_NULLS(JSON '{"a": null, "b": 1}')"#, r#"{"b":1}"#)
            .scalar(&[signature(&[Json, String], Json, &JSON_STRIP_NULLS).optional(1)])
            .bound_by(Binding::Json),
    ]
};

/// The maximum number of `null` elements that one call adds to arrays, to reach a position such as
/// `$[1000]`.
const PADDING_MAX: usize = 1_000_000;

/// `JSON_SET(create_if_missing, json, path, value, …)`.
pub static JSON_SET: Function =
    Function::new("JSON_SET", |call, of| Change::Set.apply(call, of)).taking_null();

/// `JSON_ARRAY_APPEND(append_each_element, json, path, value, …)`.
pub static JSON_ARRAY_APPEND: Function =
    Function::new("JSON_ARRAY_APPEND", |call, of| Change::Append.apply(call, of)).taking_null();

/// `JSON_ARRAY_INSERT(insert_each_element, json, path, value, …)`.
pub static JSON_ARRAY_INSERT: Function =
    Function::new("JSON_ARRAY_INSERT", |call, of| Change::Insert.apply(call, of)).taking_null();

/// `JSON_REMOVE(json, path, …)`.
pub static JSON_REMOVE: Function = Function::new("JSON_REMOVE", |_, of| {
    if of[0].is_null() {
        return Ok(Datum::Null);
    }
    let mut json = read(&of[0])?;
    for path in of[1..].iter().filter(|path| !path.is_null()) {
        remove(&mut json, &steps(path.text()?)?)?;
    }
    document(&json)
})
.taking_null();

/// `JSON_STRIP_NULLS(include_arrays, remove_empty, json[, path])`.
pub static JSON_STRIP_NULLS: Function = Function::new("JSON_STRIP_NULLS", |_, of| {
    if of.iter().any(Datum::is_null) {
        return Ok(of[2].clone());
    }
    let mut json = read(&of[2])?;
    if let Some(part) = find(&mut json, &steps(of.get(3).map_or(Ok("$"), Datum::text)?)?) {
        Strip { arrays: of[0].bool()?, empty: of[1].bool()? }.apply(part);
    }
    document(&json)
})
.taking_null();

/// A way to put a value into a document.
#[derive(Clone, Copy, PartialEq)]
enum Change {
    Set,
    Append,
    Insert,
}

impl Change {
    /// `of` holds the option, the document, and pairs of a path and a value.
    fn apply(self, call: &Call<'_>, of: &[Datum]) -> Result<Datum> {
        if of[0].is_null() || of[1].is_null() {
            return Ok(of[1].clone());
        }
        let is_on = of[0].bool()?;
        let mut json = read(&of[1])?;
        let mut padding = PADDING_MAX;
        for (pair, types) in of.chunks(2).zip(call.arguments.chunks(2)).skip(1) {
            let Datum::String(path) = &pair[0] else { continue };
            let path = steps(path)?;
            let new = match (json_of(&pair[1], &types[1], false)?, &types[1]) {
                (Json::Array(elements), Type::Array(_)) if is_on && self != Change::Set => elements,
                (value, _) => vec![value],
            };
            self.put(&mut json, &path, new, is_on, &mut padding)?;
        }
        document(&json)
    }

    /// Puts values at a path. `padding` is the number of `null` elements that may still be added.
    fn put(
        self,
        json: &mut Json,
        path: &[Step],
        new: Vec<Json>,
        is_on: bool,
        padding: &mut usize,
    ) -> Result<()> {
        match (self, path.split_last()) {
            (Change::Append, _) => {
                if let Some(elements) = find(json, path).and_then(elements) {
                    elements.extend(new);
                }
            }
            (Change::Insert, Some((Step::Element(index), parents))) => {
                if let Some(elements) = find(json, parents).and_then(elements) {
                    pad(elements, *index, padding)?;
                    let after = elements.split_off(*index);
                    elements.extend(new);
                    elements.extend(after);
                }
            }
            (Change::Set, _) => {
                let part = if is_on { create(json, path, padding)? } else { find(json, path) };
                if let (Some(part), Some(new)) = (part, new.into_iter().next()) {
                    *part = new;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Returns the value at a path, if there is one.
fn find<'j>(json: &'j mut Json, path: &[Step]) -> Option<&'j mut Json> {
    // The depth is checked only after all changes. Without this limit, one call could nest values
    // deeper and deeper, until a recursive function overflows the stack.
    if path.len() > DEPTH_MAX {
        return None;
    }
    path.iter().try_fold(json, |json, step| match (step, json) {
        (Step::Member(name), Json::Object(members)) => members.get_mut(name),
        (Step::Element(index), Json::Array(elements)) => elements.get_mut(*index),
        _ => None,
    })
}

/// Returns the value at `path`, creating any missing objects and arrays along the way. Returns
/// `None` if the path does not match the structure of the document. The document is then unchanged,
/// because no step can fail once something has been created.
fn create<'j>(
    mut json: &'j mut Json,
    path: &[Step],
    padding: &mut usize,
) -> Result<Option<&'j mut Json>> {
    if path.len() > DEPTH_MAX {
        let error = format!("a path with more than {DEPTH_MAX} steps cannot be created");
        return Err(out_of_range(error));
    }
    for step in path {
        if matches!(json, Json::Null) {
            *json = match step {
                Step::Member(_) => Json::Object(BTreeMap::new()),
                Step::Element(_) => Json::Array(Vec::new()),
            };
        }
        json = match (step, json) {
            (Step::Member(name), Json::Object(members)) => {
                members.entry(name.clone()).or_insert(Json::Null)
            }
            (Step::Element(index), Json::Array(elements)) => {
                pad(elements, index.saturating_add(1), padding)?;
                &mut elements[*index]
            }
            _ => return Ok(None),
        };
    }
    Ok(Some(json))
}

/// Returns the elements of an array. Replaces `null` with an empty array. Returns `None` if the
/// value is neither an array nor `null`.
fn elements(json: &mut Json) -> Option<&mut Vec<Json>> {
    if matches!(json, Json::Null) {
        *json = Json::Array(Vec::new());
    }
    match json {
        Json::Array(elements) => Some(elements),
        _ => None,
    }
}

/// Pads an array with `null` until it has at least `length` elements.
fn pad(elements: &mut Vec<Json>, length: usize, padding: &mut usize) -> Result<()> {
    let missing = length.saturating_sub(elements.len());
    *padding = padding.checked_sub(missing).ok_or_else(|| {
        out_of_range(format!("the paths would add more than {PADDING_MAX} null elements"))
    })?;
    elements.resize(elements.len() + missing, Json::Null);
    Ok(())
}

fn remove(json: &mut Json, path: &[Step]) -> Result<()> {
    let Some((last, parents)) = path.split_last() else {
        return Err(Error::new(Code::InvalidValue, "JSON_REMOVE does not accept the path '$'"));
    };
    match (last, find(json, parents)) {
        (Step::Member(name), Some(Json::Object(members))) => {
            members.remove(name);
        }
        (Step::Element(index), Some(Json::Array(elements))) if *index < elements.len() => {
            elements.remove(*index);
        }
        _ => {}
    }
    Ok(())
}

/// The options of `JSON_STRIP_NULLS`.
struct Strip {
    /// Whether `null` elements are removed from arrays too.
    arrays: bool,
    /// Whether to remove empty objects too. If `arrays` is also set, empty arrays are removed as
    /// well.
    empty: bool,
}

impl Strip {
    /// Removes the `null`s inside a value. If the value itself would be removed, it becomes `null`
    /// instead.
    fn apply(&self, json: &mut Json) {
        self.strip(json);
        if self.removes(json) {
            *json = Json::Null;
        }
    }

    fn strip(&self, json: &mut Json) {
        match json {
            Json::Object(members) => members.retain(|_, member| {
                self.strip(member);
                !self.removes(member)
            }),
            Json::Array(elements) => elements.retain_mut(|element| {
                self.strip(element);
                !(self.arrays && self.removes(element))
            }),
            _ => {}
        }
    }

    /// Whether a value that has already been stripped should itself be removed from its parent
    /// object (or from its parent array, if `arrays` is set).
    fn removes(&self, json: &Json) -> bool {
        match json {
            Json::Null => true,
            Json::Object(members) => self.empty && members.is_empty(),
            Json::Array(elements) => self.empty && self.arrays && elements.is_empty(),
            _ => false,
        }
    }
}
