//! Translates Arrow type names in DataFusion messages to GoogleSQL type names.

/// Replaces type names, and constants such as `Int64(5)`.
pub(super) fn of_google(text: &str) -> String {
    let is_word = |char: char| char.is_ascii_alphanumeric() || char == '_';
    let mut said = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find(is_word) {
        said.push_str(&rest[..start]);
        rest = &rest[start..];
        let (word, after) =
            rest.split_at(rest.find(|char: char| !is_word(char)).unwrap_or(rest.len()));
        let inner = in_parentheses(after);
        let (new, has_read_inner) = match (word, inner) {
            ("List" | "LargeList" | "FixedSizeList", Some(inner)) => {
                // The element type may be followed by a field name, which is dropped.
                let inner = of_google(inner);
                let element = inner.split(", ").next().unwrap_or(&inner);
                (format!("ARRAY<{element}>"), true)
            }
            ("Decimal" | "Decimal128" | "Decimal256", _) => ("NUMERIC".into(), true),
            ("Timestamp", Some(_)) => ("TIMESTAMP".into(), true),
            ("FixedSizeBinary", _) => ("UUID".into(), true),
            ("Struct", Some(_)) => ("STRUCT".into(), true),
            ("Interval", Some(_)) => ("INTERVAL".into(), true),
            _ => match (simple(word), inner) {
                (Some(_), Some(constant)) => (constant.to_owned(), true),
                (Some(name), None) => (name.to_owned(), false),
                (None, _) => (word.to_owned(), false),
            },
        };
        said.push_str(&new);
        let skipped = inner.filter(|_| has_read_inner).map_or(0, |inner| inner.len() + 2);
        rest = &after[skipped..];
    }
    said + rest
}

/// Translates the name of a type that has no parameters.
fn simple(arrow: &str) -> Option<&'static str> {
    Some(match arrow {
        "Boolean" => "BOOL",
        "Int8" | "Int16" | "Int32" | "Int64" | "UInt8" | "UInt16" | "UInt32" | "UInt64" => "INT64",
        "Float16" | "Float64" => "FLOAT64",
        "Float32" => "FLOAT32",
        "Utf8" | "Utf8View" => "STRING",
        "LargeUtf8" => "JSON",
        "Binary" | "LargeBinary" | "BinaryView" => "BYTES",
        "Date32" | "Date64" => "DATE",
        _ => return None,
    })
}

/// Returns the contents of the parentheses at the start of `text`.
fn in_parentheses(text: &str) -> Option<&str> {
    let rest = text.strip_prefix('(')?;
    let mut depth = 1;
    let end = rest.find(|char: char| {
        match char {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        depth == 0
    })?;
    Some(&rest[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_get_their_names_of_google_sql() {
        for (text, expected) in [
            (
                "Unsupported CAST from Decimal128(38, 9) to Date32",
                "Unsupported CAST from NUMERIC to DATE",
            ),
            ("got List(Timestamp(µs, \"UTC\"))", "got ARRAY<TIMESTAMP>"),
            ("HAVING clause references: Int64(2) must", "HAVING clause references: 2 must"),
            ("f(Utf8, Boolean)", "f(STRING, BOOL)"),
            ("Utf8(\"a (b\"", "STRING(\"a (b\""),
            (") é INT64", ") é INT64"),
        ] {
            assert_eq!(of_google(text), expected);
        }
    }
}
