//! `JSON_KEYS` and `JSON_CONTAINS`: functions that search a document.

use super::read;
use crate::declarations::Declaration;
use crate::functions::{check_size, out_of_range};
use crate::{Datum, Function};
use std::collections::BTreeSet;
use tables::Result;
use tables::json::Json;
use tables::{Code, Error};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("JSON_CONTAINS")
            .help(
                Group::Json,
                "document, part",
                "whether the document contains all values of the part",
            )
            .example(r#"JSON_CONTAINS(JSON '{"a": [5, 6]}', JSON '{"a": [6]}')"#, "true")
            .scalar(&[signature(&[Json, Json], Bool, &JSON_CONTAINS)])
            .bound_by(Binding::Json),
        spanner("JSON_KEYS")
            .help(
                Group::Json,
                "document[, max_depth][, mode => 'strict']",
                "the paths of all members",
            )
            .example(r#"JSON_KEYS(JSON '{"a": {"b": 1}}')"#, r#"["a","a.b"]"#)
            .scalar(&[signature(&[Json, Int64], Array(&String), &JSON_KEYS).optional(1)])
            .bound_by(Binding::Json),
    ]
};

/// `JSON_KEYS(mode, json[, max_depth])`.
pub static JSON_KEYS: Function = Function::new("JSON_KEYS", |_, of| keys(of)).taking_null();

/// `JSON_CONTAINS(json, part)`.
pub static JSON_CONTAINS: Function = Function::new("JSON_CONTAINS", |_, of| {
    let whole = read(&of[0])?;
    let part = read(&of[1])?;
    // `[1, 2]` contains `1`. This rule applies only at the top level: `[[1, 2]]` does not
    // contain `[1]`.
    let is_element = match (&whole, &part) {
        (_, Json::Array(_) | Json::Object(_)) => false,
        (Json::Array(elements), part) => elements.iter().any(|element| contains(element, part)),
        _ => false,
    };
    Ok(Datum::Bool(is_element || contains(&whole, &part)))
})
.infallible();

fn keys(of: &[Datum]) -> Result<Datum> {
    let [Datum::String(mode), json @ Datum::Json(_), depth @ ..] = of else {
        return Ok(Datum::Null);
    };
    let depth_max = match depth {
        [Datum::Int64(depth)] if *depth < 1 => {
            let error = format!("max_depth of JSON_KEYS must be positive, not {depth}");
            return Err(out_of_range(error));
        }
        [Datum::Int64(depth)] => usize::try_from(*depth).unwrap_or(usize::MAX),
        _ => usize::MAX,
    };
    let arrays_max = match &mode.to_lowercase()[..] {
        "strict" => 0,
        "lax" => 1,
        "lax recursive" => usize::MAX,
        _ => {
            let error = format!("mode is 'strict', 'lax' or 'lax recursive', not '{mode}'");
            return Err(Error::new(Code::InvalidValue, error));
        }
    };
    let mut search = Search { depth_max, arrays_max, found: BTreeSet::new(), bytes: 0 };
    search.add(&read(json)?, "", 0, 0)?;
    Ok(Datum::Array(search.found.into_iter().map(Datum::from).collect()))
}

struct Search {
    /// The maximum number of names in a path.
    depth_max: usize,
    /// The maximum depth of directly nested arrays to search.
    arrays_max: usize,
    found: BTreeSet<String>,
    /// The total length of the paths that were found.
    bytes: usize,
}

impl Search {
    /// Adds the paths below a value. `path` leads to the value and has `depth` names. `arrays` is
    /// the number of arrays between the last name and the value.
    fn add(&mut self, json: &Json, path: &str, depth: usize, arrays: usize) -> Result<()> {
        match json {
            Json::Object(members) if depth < self.depth_max => {
                for (name, member) in members {
                    let name = quoted(name);
                    let path = if depth == 0 { name } else { format!("{path}.{name}") };
                    self.add(member, &path, depth + 1, 0)?;
                    let length = path.len();
                    if self.found.insert(path) {
                        self.bytes += length;
                        check_size("JSON_KEYS", self.bytes)?;
                    }
                }
            }
            Json::Array(elements) if arrays < self.arrays_max => {
                for element in elements {
                    self.add(element, path, depth, arrays + 1)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Formats a name for use in a path, quoting it if it contains special characters.
fn quoted(name: &str) -> String {
    let is_plain = |char: char| {
        char.is_alphanumeric() || char.is_whitespace() || matches!(char, '_' | '-' | ':')
    };
    if !name.is_empty() && name.chars().all(is_plain) {
        name.to_owned()
    } else {
        Json::String(name.to_owned()).to_string()
    }
}

/// Whether `whole` contains `part`. It does in these cases:
/// - both are objects, and each member of `part` is contained in the member with the same name,
/// - both are arrays, and each element of `part` is contained in some element,
/// - both are scalars, and they are equal.
pub(super) fn contains(whole: &Json, part: &Json) -> bool {
    match (whole, part) {
        (Json::Object(members), Json::Object(parts)) => {
            let is_in = |(name, part): (&String, &Json)| {
                members.get(name).is_some_and(|member| contains(member, part))
            };
            parts.iter().all(is_in)
        }
        (Json::Array(elements), Json::Array(parts)) => {
            parts.iter().all(|part| elements.iter().any(|element| contains(element, part)))
        }
        (Json::Number(one), Json::Number(other)) => is_same_number(one, other),
        _ => whole == part,
    }
}

/// Whether two numbers are exactly equal, such as `1` and `1.0`.
fn is_same_number(one: &str, other: &str) -> bool {
    let int = |text: &str| text.parse::<i128>().ok();
    let float = |text: &str| text.parse::<f64>().unwrap_or(f64::NAN);
    // An i128 can hold every integer in a document, because none exceeds the largest UINT64.
    let is_whole = |float: f64, int: i128| float.fract() == 0.0 && float as i128 == int;
    match (int(one), int(other)) {
        (Some(one), Some(other)) => one == other,
        (Some(one), None) => is_whole(float(other), one),
        (None, Some(other)) => is_whole(float(one), other),
        (None, None) => float(one) == float(other),
    }
}
