//! The section `values`: names for values that several keys share, as `"$name"` or `"-$name"`.

use super::document::{Node, Result, Value};

/// Whether a text negates a value, and its name.
fn reference(text: &str) -> Option<(bool, &str)> {
    let (sign @ ("" | "-"), name) = text.split_once('$')? else { return None };
    Some((sign == "-", name))
}

/// The keys that have the value with this name.
pub fn users(node: &Node, name: &str) -> Vec<String> {
    match &node.value {
        Value::List(parts) | Value::Table(parts) => {
            parts.iter().flat_map(|it| users(it, name)).collect()
        }
        Value::Text(text) | Value::Bare(text) => {
            Vec::from_iter(reference(text).filter(|it| it.1 == name).map(|_| node.key.clone()))
        }
    }
}

/// Checks the names in a file. `taken` are the short keys of `--set`.
pub fn check(document: &Node, taken: &[&str]) -> Result<()> {
    for node in document.get("values").map_or(Ok(&[][..]), Node::entries)? {
        if taken.contains(&&*node.key) {
            return Err(
                node.invalid(format!("`{}` is a key; give the value another name", node.key))
            );
        }
        if users(document, &node.key).is_empty() {
            return Err(node.invalid(format!("no key has the value \"${}\"", node.key)));
        }
    }
    Ok(())
}

/// Puts the values in the place of their names.
pub fn substitute(document: &mut Node) -> Result<()> {
    let Some(values) = document.get("values").cloned() else { return Ok(()) };
    values.entries()?.iter().try_for_each(|node| node.text().map(drop))?;
    replace(document, &values);
    Ok(())
}

fn replace(node: &mut Node, values: &Node) {
    match &mut node.value {
        Value::List(parts) | Value::Table(parts) => {
            parts.iter_mut().for_each(|it| replace(it, values))
        }
        Value::Text(text) | Value::Bare(text) => {
            let Some((is_negated, name)) = reference(text) else { return };
            let Some(found) = values.get(name) else { return };
            let text = found.text().unwrap_or_default().trim().trim_start_matches('+');
            node.value = match text.strip_prefix(['-', '−']) {
                _ if !is_negated => found.value.clone(),
                Some(positive) => Value::Bare(positive.into()),
                None => Value::Bare(format!("-{text}")),
            };
            node.origin = found.origin.clone();
        }
    }
}
