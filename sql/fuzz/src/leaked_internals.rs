//! Finds internal names, such as Rust types, in error messages. A message must describe the problem
//! in terms of the SQL statement.

/// The names of Rust types and libraries, and words from Rust's panic messages.
const WORDS: [&str; 8] =
    ["Datum", "Float32", "Float64", "Int64", "downcast", "panicked", "sqlparser", "unwrap"];

/// Returns an internal name found in `message`. Text that also occurs in the statement is
/// ignored, because a message may quote the statement.
pub fn find<'m>(message: &'m str, statement: &str) -> Option<&'m str> {
    words(message).find(|word| !statement.contains(word))
}

/// Returns the internal names in a message. They include Rust's debug output, such as `Some(` and
/// `Word {`, and Rust paths, such as `i64::`.
fn words(message: &str) -> impl Iterator<Item = &str> {
    let is_part = |char: char| char.is_ascii_alphanumeric() || char == '_';
    let starts = message
        .char_indices()
        .filter(move |(at, char)| is_part(*char) && !message[..*at].ends_with(is_part));
    starts.filter_map(move |(at, _)| {
        let rest = &message[at..];
        let word = &rest[..rest.find(|char: char| !is_part(char)).unwrap_or(rest.len())];
        let after = &rest[word.len()..];
        let is_type = word.starts_with(|first: char| first.is_ascii_uppercase())
            && word.contains(|char: char| char.is_ascii_lowercase());
        let end = match () {
            () if WORDS.contains(&word) => 0,
            () if is_type && after.starts_with('(') => 1,
            () if is_type && after.starts_with(" {") => 2,
            () if after.starts_with("::") && after[2..].starts_with(is_part) => 2,
            () => return None,
        };
        Some(&rest[..word.len() + end])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_of_the_program_are_found() {
        for (message, expected) in [
            ("cannot cast Int64 to DATE", "Int64"),
            ("called `Option::unwrap()` on a `None` value", "Option::"),
            ("expected NULL, found Some(5)", "Some("),
            ("no infix parser for token Word(Word { value: 1 })", "Word("),
            ("not supported: Wildcard { qualifier: 1 }", "Wildcard {"),
            ("the value must not be i64::MIN", "i64::"),
        ] {
            assert_eq!(find(message, "SELECT 1"), Some(expected), "{message}");
        }
    }

    #[test]
    fn words_of_sql_and_of_the_statement_are_allowed() {
        for message in [
            "`::1` is not a time zone; use a name such as 'UTC' or 'America/New_York'",
            "function `ANY_VALUE` does not accept (INT64, ARRAY<BOOL>)",
            "column `x` must appear in GROUP BY (or in an aggregate function)",
            "cannot read 'é' as FLOAT64",
        ] {
            assert_eq!(find(message, "SELECT 1"), None, "{message}");
        }
        assert_eq!(find("column `Int64` does not exist", "SELECT Int64"), None);
    }
}
