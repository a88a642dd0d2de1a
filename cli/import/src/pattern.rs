//! Several files as one table: `FROM 'part-*.csv'`.

use crate::create::Source;
use sql::{Field, Type};
use std::collections::{BTreeSet, HashMap};
use std::path::Path;

/// The files that a pattern matches, by name. Returns `None` for the name of one file.
///
/// # Errors
/// The pattern is invalid, or matches no file.
pub fn paths(name: &str) -> Result<Option<Vec<String>>, String> {
    if !name.contains(['*', '?', '[']) || Path::new(name).exists() {
        return Ok(None);
    }
    let options =
        glob::MatchOptions { require_literal_leading_dot: true, ..glob::MatchOptions::new() };
    let mut paths = Vec::new();
    for path in glob::glob_with(name, options).map_err(|error| format!("{name}: {error}"))? {
        let path = path.map_err(|error| format!("{name}: {error}"))?;
        paths.extend(path.is_file().then(|| path.to_string_lossy().into_owned()));
    }
    if paths.is_empty() { Err(format!("{name}: no file matches")) } else { Ok(Some(paths)) }
}

/// The columns of all files, each with a type that holds the values of all.
///
/// # Errors
/// Similar headings would put different values into one column.
pub fn united(files: &[Vec<(Source, Type)>]) -> Result<Vec<Field>, String> {
    let mut all: Vec<(Source, Type)> = Vec::new();
    let mut headings: HashMap<&str, BTreeSet<&str>> = HashMap::new();
    for file in files {
        let mut own: HashMap<&str, BTreeSet<&str>> = HashMap::new();
        for (source, _) in file.iter().filter(|(source, _)| !source.heading.is_empty()) {
            own.entry(&source.heading).or_default().insert(&source.name);
        }
        for (heading, names) in own {
            let known = headings.entry(heading).or_insert_with(|| names.clone());
            if !known.is_subset(&names) && !known.is_superset(&names) {
                return Err(format!(
                    "'{heading}' resembles another heading, and gets different names in the files\n\
                     Hint: read each file alone"
                ));
            }
        }
    }
    for (source, data_type) in files.iter().flatten() {
        match all.iter_mut().find(|(known, _)| known.name == source.name) {
            None => all.push((source.clone(), *data_type)),
            Some((known, _)) if signs(&known.heading) != signs(&source.heading) => {
                return Err(format!(
                    "the headings '{}' and '{}' would be one column\nHint: read each file alone",
                    known.heading, source.heading
                ));
            }
            Some(known) => widen(known, source, *data_type),
        }
    }
    Ok(all.iter().map(|(source, data_type)| Field::new(&source.name, *data_type)).collect())
}

/// The signs that change what a heading means, such as a currency. The column's name drops them.
fn signs(heading: &str) -> String {
    heading.chars().filter(|sign| "$€£¥%".contains(*sign)).collect()
}

fn widen((known, known_type): &mut (Source, Type), other: &Source, other_type: Type) {
    match (&mut known.guess, &other.guess) {
        (Some(guess), Some(more)) => {
            guess.unite(more);
            *known_type = guess.data_type();
        }
        (_, Some(more)) if more.is_blank() => {}
        (Some(guess), _) if guess.is_blank() => (known.guess, *known_type) = (None, other_type),
        _ => (known.guess, *known_type) = (None, wider(*known_type, other_type)),
    }
}

/// For types that a file declares.
fn wider(one: Type, other: Type) -> Type {
    use Type::{Date, Float32, Float64, Int64, Numeric, Timestamp};
    match (one, other) {
        _ if one == other => one,
        (Int64, Numeric) | (Numeric, Int64) => Numeric,
        (Int64 | Numeric | Float32 | Float64, Int64 | Numeric | Float32 | Float64) => Float64,
        (Date | Timestamp, Date | Timestamp) => Timestamp,
        _ => Type::String(None),
    }
}
