//! Reads and writes the setting of a slider in the text of a scenario. All other text stays as it is.

use super::document::{Node, Origin, Result};
use super::paths_of;
use crate::Choice;
use std::ops::Range;
use toml::de::{DeTable, DeValue};

/// Where each part of a path stands in a text, as far as the text has that path.
fn spans(text: &str, path: &[String]) -> Vec<Range<usize>> {
    let Ok(table) = DeTable::parse(text) else { return Vec::new() };
    let top = DeValue::Table(table.into_inner());
    let found = path.iter().scan(&top, |value, key| {
        let child = match value {
            DeValue::Array(items) => items.get(key.parse::<usize>().ok()?.checked_sub(1)?)?,
            _ => value.get(&key[..])?,
        };
        *value = child.get_ref();
        Some(child.span())
    });
    found.collect()
}

fn written<'t>(text: &'t str, path: &[String]) -> Option<&'t str> {
    text.get(spans(text, path).get(path.len() - 1)?.clone())
}

/// The value that `--set key=…` would replace, if the text has exactly one.
pub fn value_of(text: &str, key: &str) -> Option<String> {
    let paths = paths_of(key, &Node::parse(text).ok()?).ok()?;
    let mut values =
        paths.iter().filter_map(|path| Some(written(text, path)?.trim_matches(['"', '\''])));
    values.next().filter(|first| values.all(|other| other == *first)).map(String::from)
}

/// Changes a text as `--set` would change its scenario.
pub fn with_choice(text: String, (key, value): &Choice) -> Result<String> {
    let is_bare = value.parse::<bool>().is_ok() || value.parse::<u32>().is_ok();
    let value = if is_bare { value.clone() } else { toml::Value::from(&value[..]).to_string() };
    let changed = paths_of(key, &Node::parse(&text)?)?
        .iter()
        .try_fold(text, |text, path| with_value(&text, path, &value));
    changed
        .ok_or_else(|| Origin::Flag(key.clone()).invalid("the text has no place for this setting"))
}

/// TOML has several ways to write a table, so this tries each place for a new key.
fn with_value(text: &str, path: &[String], value: &str) -> Option<String> {
    let (found, splice) = (spans(text, path), |span: Range<usize>, new: &str| {
        Some([text.get(..span.start)?, new, text.get(span.end..)?].concat())
    });
    if let Some(span) = found.get(path.len() - 1) {
        return splice(span.clone(), value);
    }
    let line = |depth: usize| format!("{} = {value}", path[depth..].join("."));
    let inside = found.iter().enumerate().rev().flat_map(|(depth, span)| {
        [
            (span.end, format!("\n{}", line(depth + 1))),
            (span.start + 1, format!(" {},", line(depth + 1))),
        ]
    });
    let section = format!("\n[{}]\n{}\n", path[..path.len() - 1].join("."), line(path.len() - 1));
    let places = inside.chain([(0, line(0) + "\n"), (text.len(), section)]);
    places
        .filter_map(|(at, new)| splice(at..at, &new))
        .find(|new| written(new, path) == Some(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_choice_finds_its_place_in_each_form_of_a_table() {
        for form in [
            "",
            "clocks.all.epsilon = '1ms'",
            "clocks.n1.offset = 1",
            "[clocks]",
            "[clocks.all]",
            "[clocks.n1]",
            "clocks = {}",
            "clocks.all = { drift = 1 }",
            "[clocks.n1]\nepsilon = '2ms'",
        ] {
            let text = with_choice(format!("{form} # mine"), &("epsilon".into(), "9ms".into()))
                .expect(form);
            assert_eq!(value_of(&text, "epsilon").as_deref(), Some("9ms"), "{text}");
            assert!(text.contains("# mine"));
        }
    }
}
