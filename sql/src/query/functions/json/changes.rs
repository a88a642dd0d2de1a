//! Functions that return a modified copy of a document.
//!
//! Paths are applied from left to right, each to the result of the previous change. A path has no
//! effect if it is NULL or does not match the document's structure, such as `$.a` applied to an
//! array. If an option is NULL, the whole document is returned unchanged.

use super::options;
use crate::query::functions::by_value::{Function, misuse, udf};
use crate::query::functions::documents::{Step, document, json_of, steps};
use crate::query::functions::forms::out_of_range;
use datafusion::logical_expr::ScalarUDF;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::internal::Result;
use tables::json::{DEPTH_MAX, Json, Numbers};
use tables::{Error, Type, Value};

/// The maximum number of `null` elements that one call adds to arrays, to reach a position such as
/// `$[1000]`.
const PADDING_MAX: usize = 1_000_000;

/// Looks up one of this module's functions by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let change = match name {
        "json_remove" => Change::Remove,
        "$json_set" => Change::Set,
        "$json_array_append" => Change::Append,
        "$json_array_insert" => Change::Insert,
        "$json_strip_nulls" => Change::StripNulls,
        _ => return None,
    };
    let shown = name.trim_start_matches('$').to_uppercase();
    let options = options::count(&shown);
    Some(udf(name, Named { name: shown, change, options }))
}

#[derive(Clone, Copy)]
enum Change {
    Remove,
    Set,
    Append,
    Insert,
    StripNulls,
}

struct Named {
    name: String,
    change: Change,
    /// The number of leading arguments that are options.
    options: usize,
}

impl Function for Named {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let is_text = |of: &Option<Type>| matches!(of, None | Some(Type::String(_)));
        let of = options::check(&self.name, of)?;
        let fits = match (self.change, of) {
            (_, []) => false,
            (Change::Remove, [_, paths @ ..]) => !paths.is_empty() && paths.iter().all(is_text),
            (Change::StripNulls, [_, path @ ..]) => path.len() < 2 && path.iter().all(is_text),
            (_, [_, pairs @ ..]) => {
                !pairs.is_empty() && pairs.len() % 2 == 0 && pairs.iter().step_by(2).all(is_text)
            }
        };
        match of.first() {
            Some(None | Some(Type::Json)) if fits => Ok(Type::Json),
            _ => Err(misuse(&self.name, of)),
        }
    }

    fn value(&self, mut of: Vec<Value>) -> Result<Value> {
        let others = of.split_off(self.options.min(of.len()));
        let options = of;
        let [Value::Json(text), others @ ..] = &others[..] else { return Ok(Value::Null) };
        if options.iter().any(Value::is_null) {
            return Ok(Value::Json(text.clone()));
        }
        let is_on = |index: usize| options.get(index) == Some(&Value::Bool(true));
        let mut json = Json::parse(text, Numbers::AsWritten).map_err(Error::internal)?;
        match self.change {
            Change::Remove => {
                for path in others {
                    if let Value::String(path) = path {
                        remove(&mut json, &steps(path)?)?;
                    }
                }
            }
            Change::StripNulls => {
                let path = match others.first() {
                    None => Vec::new(),
                    Some(Value::String(path)) => steps(path)?,
                    Some(_) => return Ok(Value::Json(text.clone())),
                };
                let strip = Strip { arrays: is_on(0), empty: is_on(1) };
                if let Some(part) = find(&mut json, &path) {
                    strip.apply(part);
                }
            }
            Change::Set | Change::Append | Change::Insert => {
                let mut padding = PADDING_MAX;
                for pair in others.chunks(2) {
                    if let [Value::String(path), value] = pair {
                        let path = steps(path)?;
                        self.put(&mut json, &path, value, is_on(0), &mut padding)?;
                    }
                }
            }
        }
        document(&json)
    }

    fn is_strict(&self) -> bool {
        false
    }
}

impl Named {
    /// Puts a value at a path. `padding` is the number of `null` elements that may still be added.
    fn put(
        &self,
        json: &mut Json,
        path: &[Step],
        value: &Value,
        is_on: bool,
        padding: &mut usize,
    ) -> Result<()> {
        let new = match value {
            Value::Array(elements) if is_on && !matches!(self.change, Change::Set) => {
                let elements = elements.iter().map(|element| json_of(element, false));
                elements.collect::<Result<Vec<Json>>>()?
            }
            value => vec![json_of(value, false)?],
        };
        match (self.change, path.split_last()) {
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
        return Err(Error::type_error("JSON_REMOVE does not accept the path '$'"));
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
