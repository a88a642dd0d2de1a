//! The names in a schema. Cloud Spanner reserves some, and has one namespace for all of them.

use super::refusal;
use std::collections::BTreeMap;
use tables::catalog::function_of_stream;
use tables::catalog::{Catalog, Namespace};
use tables::{Error, Result};

/// The beginnings that Cloud Spanner keeps for itself, by the kind of element.
const RESERVED: [(&str, &str); 4] = [
    ("constraint", "PK_"),
    ("constraint", "CK_IS_NOT_NULL_"),
    ("index", "Dir_"),
    ("schema", "pg_"),
];

/// Refuses a name that is in `after` more often than in `before`, if it is reserved or taken.
pub(super) fn check(before: &Catalog, after: &Catalog) -> Result<()> {
    let former = names(before);
    for (folded, uses) in names(after) {
        let old = former.get(&folded).map_or(&[][..], Vec::as_slice);
        let Some((kind, name)) = uses.iter().find(|used| !old.contains(used)).or(uses.last())
        else {
            continue;
        };
        if uses.len() > old.len().max(1) {
            return Err(Error::duplicate_name(kind, name));
        }
        if old.is_empty() {
            check_new(kind, name)?;
        }
    }
    Ok(())
}

fn check_new(kind: &str, name: &str) -> Result<()> {
    let refuse = |hint: &str| Err(refusal(format!("the name `{name}`"), hint));
    if !name.is_ascii() {
        return refuse("use only ASCII letters, digits and underscores");
    }
    if name.split('.').any(|part| part.starts_with('_')) {
        return refuse("begin it with a letter");
    }
    if kind == "index" && name.eq_ignore_ascii_case("PRIMARY_KEY") {
        return refuse("it stands for the primary key");
    }
    let is_reserved = |(of, start): &(&str, &str)| {
        let own = name.get(..start.len()).unwrap_or_default();
        *of == kind && (own == *start || kind == "constraint" && own.eq_ignore_ascii_case(start))
    };
    match RESERVED.into_iter().find(is_reserved) {
        Some((_, start)) => refuse(&format!("do not begin it with {start}")),
        None => Ok(()),
    }
}

/// The kind and the name of each element, by that name in lower case.
fn names(catalog: &Catalog) -> BTreeMap<String, Vec<(&'static str, String)>> {
    let mut names: BTreeMap<String, Vec<_>> = BTreeMap::new();
    let mut add = |kind: &'static str, name: &str| {
        names.entry(name.to_lowercase()).or_default().push((kind, name.to_owned()));
    };
    for table in catalog.tables() {
        let definition = table.definition();
        definition.synonyms.iter().chain([&definition.name]).for_each(|name| add("table", name));
        let declared = table.declared_indexes().filter(|index| !index.definition().is_managed);
        declared.for_each(|index| add("index", index.name()));
        definition.checks.iter().for_each(|check| add("constraint", &check.name));
        definition.foreign_keys.iter().for_each(|key| add("constraint", &key.name));
    }
    let is_named = |object: &&tables::catalog::Object| {
        object.namespace() == Some(Namespace::Main) && object.element().is_some()
    };
    for object in catalog.objects.iter().filter(is_named) {
        // Skip the sequences of identity columns, because Meridian generates their names.
        if object.sequence().is_none_or(|sequence| sequence.identity_of.is_none()) {
            add(object.what(), &object.name);
        }
        if object.stream().is_some() {
            add("function", &function_of_stream(&object.name));
        }
    }
    names
}
