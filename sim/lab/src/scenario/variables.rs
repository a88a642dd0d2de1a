//! The section `values`: names for values that several keys share, as `"$name"` or `"-$name"`.

use super::document::{Node, Result, Value};
use std::collections::BTreeSet;

/// Puts the values in the place of their names. `taken` are the short keys of `--set`.
pub fn substitute(document: &mut Node, taken: &[&str]) -> Result<()> {
    let Some(section) = document.get("values").cloned() else { return Ok(()) };
    let mut unused = BTreeSet::new();
    for node in section.entries()? {
        node.text()?;
        if taken.contains(&&*node.key) {
            return Err(
                node.invalid(format!("`{}` is a key; give the value another name", node.key))
            );
        }
        unused.insert(node.key.clone());
    }
    replace(document, &section, &mut unused);
    match unused.first().and_then(|name| section.get(name)) {
        Some(node) => Err(node.invalid(format!("no key has the value \"${}\"", node.key))),
        None => Ok(()),
    }
}

fn replace(node: &mut Node, values: &Node, unused: &mut BTreeSet<String>) {
    match &mut node.value {
        Value::List(parts) | Value::Table(parts) => {
            let others =
                parts.iter_mut().filter(|part| !node.key.is_empty() || part.key != "values");
            others.for_each(|part| replace(part, values, unused));
        }
        Value::Text(text) | Value::Bare(text) => {
            let Some((sign @ ("" | "-"), name)) = text.split_once('$') else { return };
            let Some(found) = values.get(name) else { return };
            unused.remove(name);
            node.value = match (sign, found.text().unwrap_or_default().trim()) {
                ("", _) => found.value.clone(),
                (_, text) => {
                    Value::Bare(text.strip_prefix('-').map_or(format!("-{text}"), String::from))
                }
            };
            node.origin = found.origin.clone();
        }
    }
}
