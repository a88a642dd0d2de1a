//! Several files as one table: `FROM 'part-*.csv'`.

use crate::create::Source;
use glob::{MatchOptions, Pattern};
use sql::{Field, Type};
use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::{fs, io};

const WILDCARDS: [char; 3] = ['*', '?', '['];
const TEXT: Type = Type::String(None);

/// The files that a pattern matches, by name. Returns `None` for the name of one file.
///
/// # Errors
/// The pattern is invalid, or matches no file.
pub fn paths(name: &str) -> Result<Option<Vec<String>>, String> {
    if !name.contains(WILDCARDS) || Path::new(name).exists() {
        return Ok(None);
    }
    let found = matches(name).map_err(|error| format!("{name}: {error}"))?;
    let files = found.iter().filter(|path| path.is_file());
    let paths = Vec::from_iter(files.map(|path| path.to_string_lossy().into_owned()));
    if paths.is_empty() { Err(format!("{name}: no file matches")) } else { Ok(Some(paths)) }
}

/// Expands a pattern one part at a time. Links can lead to a file or folder in several ways, and
/// only the first counts; `glob::glob` would follow a cycle until the system refuses.
fn matches(pattern: &str) -> io::Result<Vec<PathBuf>> {
    let options = MatchOptions { require_literal_leading_dot: true, ..MatchOptions::new() };
    let mut found = vec![PathBuf::new()];
    for part in Path::new(pattern).iter().map(OsStr::to_string_lossy) {
        let is_deep = part == "**";
        let names = Pattern::new(if is_deep { "*" } else { &part }).map_err(io::Error::other)?;
        let (mut open, mut seen) = (VecDeque::from(std::mem::take(&mut found)), HashSet::new());
        let mut is_new =
            |path: &Path| here(path).canonicalize().is_ok_and(|real| seen.insert(real));
        while let Some(folder) = open.pop_front() {
            if !part.contains(WILDCARDS) {
                found.push(folder.join(&*part));
            } else if here(&folder).is_dir() && (!is_deep || is_new(&folder)) {
                let entries = fs::read_dir(here(&folder))?.map(|entry| Ok(entry?.file_name()));
                let mut entries = entries.collect::<io::Result<Vec<OsString>>>()?;
                entries.retain(|name| names.matches_with(&name.to_string_lossy(), options));
                entries.sort();
                let inside = entries.iter().map(|name| folder.join(name));
                if is_deep {
                    open.extend(inside);
                    found.push(folder);
                } else {
                    found.extend(inside.filter(|path| is_new(path)));
                }
            }
        }
    }
    let mut seen = HashSet::new();
    found.sort();
    found.retain(|path| path.canonicalize().is_ok_and(|real| seen.insert(real)));
    Ok(found)
}

/// The system does not take an empty path for the current folder.
fn here(path: &Path) -> PathBuf {
    Path::new(".").join(path)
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
        (Some(guess), _) if guess.has_percents() => (known.guess, *known_type) = (None, TEXT),
        (_, Some(more)) if more.has_percents() => *known_type = TEXT,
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
        _ => TEXT,
    }
}
