//! `\set NAME` and `:{NAME}`: insert the first cell of a result into later statements.

use sql::quoted;
use std::collections::BTreeMap;

/// The shell's variables.
#[derive(Debug, Default)]
pub struct Variables {
    values: BTreeMap<String, String>,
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

    /// All variables, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Replaces every `:{NAME}` in a statement, even inside strings. Text that only resembles a
    /// variable is not changed. But if no variables are set at all, strings are skipped, so that
    /// `'http://localhost:{port}'` causes no error.
    ///
    /// # Errors
    /// A variable is not set.
    pub fn substitute(&self, sql: &str) -> Result<String, String> {
        let mut result = String::with_capacity(sql.len());
        let leaves_texts = self.values.is_empty() && sql.contains(":{");
        let texts = if leaves_texts { quoted(sql) } else { Vec::new() };
        let mut done = 0;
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
            result.push_str(&sql[done..at]);
            result.push_str(value);
            done = at + name.len() + 3;
        }
        result.push_str(&sql[done..]);
        Ok(result)
    }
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
    fn without_variables_texts_are_left_alone() {
        let variables = Variables::default();
        for text in ["'http://localhost:{port}/v1'", "\"a:{b}\" || `c:{d}`", "-- it's\n'a:{b}'"] {
            assert_eq!(variables.substitute(text), Ok(text.into()));
        }
        assert!(variables.substitute("'a' || :{port}").unwrap_err().contains("port is not set"));
    }
}
