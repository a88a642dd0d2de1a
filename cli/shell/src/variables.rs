//! `\set` and `:{NAME}`: insert a text, or the first cell of a result, into later statements.

use sql::catalog::Dialect;
use sql::{Part, PartKind, parts_in};
use std::collections::BTreeMap;
use std::ops::Range;

/// The shell's variables.
#[derive(Debug, Default)]
pub struct Variables {
    values: BTreeMap<String, String>,
    /// The dialect of the next statement.
    pub dialect: Dialect,
}

impl Variables {
    /// Sets a variable.
    ///
    /// # Errors
    /// The name has characters other than letters, digits and underscores.
    pub fn set(&mut self, name: &str, value: String) -> Result<(), String> {
        if !is_name(name) {
            return Err(format!(
                "invalid variable name '{name}'; use letters, digits, underscores"
            ));
        }
        self.values.insert(name.into(), value);
        Ok(())
    }

    /// Removes a variable.
    pub fn unset(&mut self, name: &str) {
        self.values.remove(name);
    }

    /// All variables, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Replaces every `:{NAME}` in a statement, even inside strings. Text that only resembles a
    /// variable is not changed. But if no variables are set at all, strings are skipped, so that
    /// `'http://localhost:{port}'` causes no error. Comments never change.
    ///
    /// # Errors
    /// A variable is not set.
    pub fn substitute(&self, sql: &str) -> Result<String, String> {
        let mut places = self.in_braces(sql)?;
        if !self.values.is_empty() && !sql.starts_with('\\') {
            places.extend(self.as_in_psql(sql));
            places.sort_by_key(|(range, _)| range.start);
        }
        Ok(replaced(sql, places))
    }

    /// Splits the argument of a command at spaces, as psql does. Single quotes enclose spaces, and
    /// `:NAME` outside of them is a variable.
    pub fn words(&self, text: &str) -> Vec<String> {
        let mut words = Vec::new();
        let mut rest = text.trim_start();
        while !rest.is_empty() {
            let mut is_quoted = false;
            let end = rest.find(|letter: char| {
                is_quoted ^= letter == '\'';
                !is_quoted && letter.is_whitespace()
            });
            let (word, behind) = rest.split_at(end.unwrap_or(rest.len()));
            words.push(match word.strip_prefix('\'').and_then(|word| word.strip_suffix('\'')) {
                Some(inner) => inner.replace("''", "'"),
                None => replaced(word, self.as_in_psql(word)),
            });
            rest = behind.trim_start();
        }
        words
    }

    fn in_braces(&self, sql: &str) -> Result<Vec<Place>, String> {
        let is_left = |part: &Part| match part.kind {
            PartKind::String | PartKind::QuotedName => self.values.is_empty(),
            kind => kind == PartKind::Comment && !sql.starts_with('\\'),
        };
        let parts = if sql.contains(":{") { parts_in(sql, self.dialect) } else { Vec::new() };
        let texts: Vec<_> = parts.into_iter().filter(is_left).map(|part| part.range).collect();
        let mut places = Vec::new();
        for (at, _) in sql.match_indices(":{") {
            let text = texts.partition_point(|text| text.end <= at);
            let name = sql[at + 2..].split_once('}').map(|(name, _)| name);
            let Some(name) = name.filter(|name| is_name(name)) else { continue };
            if texts.get(text).is_some_and(|text| text.start < at) {
                continue;
            }
            let value = self.values.get(name).ok_or_else(|| {
                format!(
                    "variable {name} is not set\nHint: set it by `\\set {name}` after a statement, \
                     or write '\\x3a{{{name}}}' for the characters themselves"
                )
            })?;
            places.push((at..at + name.len() + 3, value.clone()));
        }
        Ok(places)
    }

    /// Finds `:NAME`, and `:'NAME'` for a string, outside of strings and comments.
    fn as_in_psql(&self, sql: &str) -> Vec<Place> {
        let place = |pair: &[Part]| {
            let [colon, next] = pair else { return None };
            let is_apart =
                !sql[..colon.range.start].ends_with(|of: char| of == ':' || of.is_alphanumeric());
            if &sql[colon.range.clone()] != ":" || colon.range.end != next.range.start || !is_apart
            {
                return None;
            }
            let value = self.values.get(sql[next.range.clone()].trim_matches('\''))?.clone();
            let value =
                if next.kind == PartKind::String { self.dialect.string(&value) } else { value };
            Some((colon.range.start..next.range.end, value))
        };
        parts_in(sql, self.dialect).windows(2).filter_map(place).collect()
    }
}

/// The place of a variable in a text, and its replacement.
type Place = (Range<usize>, String);

fn replaced(text: &str, places: Vec<Place>) -> String {
    let mut result = String::with_capacity(text.len());
    let mut done = 0;
    for (range, value) in places {
        result.push_str(&text[done..range.start]);
        result.push_str(&value);
        done = range.end;
    }
    result + &text[done..]
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn substitutes_what_is_set() {
        let mut variables = Variables::default();
        variables.set("at", "2013".into()).unwrap();
        assert_eq!(variables.substitute("a ':{at}' :{at}"), Ok("a '2013' 2013".into()));
        assert_eq!(variables.substitute("'a:{' || ':{}' :{no"), Ok("'a:{' || ':{}' :{no".into()));
        assert!(variables.substitute(":{other}").unwrap_err().contains("other"));
        assert!(variables.substitute("'http://localhost:{other}'").is_err());
        assert!(variables.set("a b", String::new()).is_err());
    }

    #[test]
    fn the_forms_of_psql_work_outside_of_strings() {
        let mut variables = Variables::default();
        variables.set("x", "it's".into()).unwrap();
        let found = variables.substitute(":x, :'x', ':x', 1::x, :y");
        assert_eq!(found, Ok(r"it's, 'it\'s', ':x', 1::x, :y".into()));
        assert_eq!(
            variables.words("a  'O''Brien, Al' :x ':x'"),
            ["a", "O'Brien, Al", "it's", ":x"]
        );
    }

    #[test]
    fn without_variables_texts_are_left_alone() {
        let variables = Variables::default();
        for text in ["'http://localhost:{port}/v1'", "\"a:{b}\" || `c:{d}`", "-- it's\n'a:{b}'"] {
            assert_eq!(variables.substitute(text), Ok(text.into()));
        }
        assert!(variables.substitute("'a' || :{port}").unwrap_err().contains("port is not set"));
    }
}
