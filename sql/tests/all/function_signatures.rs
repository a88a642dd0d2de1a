//! Checks the signatures in the function reference: the engine must accept each argument list, and
//! the result must have the documented type.

use crate::universe::{database, run_script};
use sql::declarations::{Declaration, listed};
use sql::kind_name;

/// The types used in signatures, each with a sample constant. Table `t` has a column and an array
/// column of each type.
pub const TYPES: [(&str, &str); 10] = [
    ("BOOL", "TRUE"),
    ("INT64", "1"),
    ("FLOAT32", "CAST(1 AS FLOAT32)"),
    ("FLOAT64", "0.5"),
    ("NUMERIC", "NUMERIC '1'"),
    ("STRING", "'a'"),
    ("BYTES", "b'a'"),
    ("DATE", "DATE '2024-02-29'"),
    ("TIMESTAMP", "TIMESTAMP '2024-02-29'"),
    ("JSON", "JSON '1'"),
];
/// The number of calls per statement.
const BATCH: usize = 25;

pub fn column(of: &str) -> String {
    format!("c_{}", of.to_lowercase().replace('<', "_").replace('>', ""))
}

pub fn create() -> String {
    let types = TYPES.iter().flat_map(|(of, _)| [(*of).to_owned(), format!("ARRAY<{of}>")]);
    let declared = |of: String| {
        let sized = of.replace("STRING", "STRING(MAX)").replace("BYTES", "BYTES(MAX)");
        format!(", {} {sized}", column(&of))
    };
    format!("CREATE TABLE t (id INT64{}) PRIMARY KEY (id)", types.map(declared).collect::<String>())
}

/// Returns variants of a signature, with concrete types in place of `T` or `NUMBER`.
fn instances(signature: &str) -> Vec<String> {
    let parts: Vec<&str> =
        signature.split_inclusive(|sign: char| !sign.is_alphanumeric()).collect();
    let word = |part: &str| part.trim_end_matches(|sign: char| !sign.is_alphanumeric()).to_owned();
    let variables: [(&str, &[&str]); 2] = [
        ("T", &["INT64", "STRING", "DATE"]),
        ("NUMBER", &["INT64", "FLOAT32", "FLOAT64", "NUMERIC"]),
    ];
    for (variable, types) in variables {
        if parts.iter().any(|part| word(part) == variable) {
            let instance = |of: &&str| -> String {
                let replaced = |part: &&str| {
                    if word(part) == variable {
                        part.replace(variable, of)
                    } else {
                        (*part).to_owned()
                    }
                };
                parts.iter().map(replaced).collect()
            };
            return types.iter().map(instance).collect();
        }
    }
    vec![signature.to_owned()]
}

/// Returns the possible argument lists: with no optional arguments, with the first optional
/// argument, and so on.
fn lists(arguments: &str) -> Vec<String> {
    let (mut list, mut lists) = (String::new(), Vec::new());
    for part in arguments.split('[') {
        let more = match part.trim_end_matches(']') {
            ", ..." => format!(", {}", list.rsplit(", ").next().unwrap_or_default()),
            more => more.to_owned(),
        };
        list.push_str(&more);
        lists.push(list.clone());
    }
    lists
}

/// Formats a call with columns as arguments. Aggregate and window functions get constants instead,
/// because some of their arguments cannot be columns.
fn call(function: &Declaration, list: &str, result: &str) -> String {
    let (mut arguments, mut before) = (String::new(), "");
    for part in list.split_inclusive([' ', ',']) {
        let word = part.trim_end_matches([' ', ',']);
        let value = match (word, TYPES.iter().find(|(of, _)| *of == word)) {
            _ if before == "AS" => word.to_owned(),
            (_, Some((_, constant))) if function.help().is_aggregate() => (*constant).to_owned(),
            (_, known) if known.is_some() || word.starts_with("ARRAY<") => column(word),
            ("unit", _) => "DAY".to_owned(),
            ("INTERVAL", _) if !part.ends_with(' ') => "INTERVAL 1 DAY".to_owned(),
            ("STRUCT", _) => "STRUCT(c_int64 AS field)".to_owned(),
            ("form", _) => "NFC".to_owned(),
            _ => word.to_owned(),
        };
        arguments.push_str(&value);
        arguments.push_str(&part[word.len()..]);
        before = word;
    }
    let call = format!("{}({arguments})", function.name);
    match function.name {
        "OFFSET" | "ORDINAL" | "SAFE_OFFSET" | "SAFE_ORDINAL" => {
            format!("{}[{call}]", column(&format!("ARRAY<{result}>")))
        }
        "REPLACE_FIELDS" => format!("{call}.field"),
        "ERROR" => format!("IF(c_bool, {}, {call})", column(result)),
        _ if function.help().group.name() == "windows" => format!("{call} OVER (ORDER BY id)"),
        _ => call,
    }
}

/// Returns a call for each of a function's signatures, along with its result type.
pub fn calls(function: &Declaration) -> Vec<(String, String)> {
    let mut calls = Vec::new();
    for signature in function.types().iter().map(String::as_str).flat_map(instances) {
        let (arguments, result) = signature[1..].split_once(") -> ").expect(&signature);
        // A query cannot return a STRUCT, so the call returns its field.
        let result = if result == "STRUCT" { "INT64" } else { result };
        for list in lists(arguments) {
            calls.push((call(function, &list, result), result.to_owned()));
        }
    }
    assert!(!calls.is_empty(), "{} has no signature", function.name);
    calls
}

#[tokio::test]
async fn every_signature_of_the_reference_is_right() {
    let mut s = database().await.1.session();
    run_script(&mut s, &create()).await;
    let (aggregates, others): (Vec<&Declaration>, Vec<&Declaration>) =
        listed().iter().copied().partition(|function| function.help().group.name() == "aggregates");
    for functions in [aggregates, others] {
        let expected: Vec<(String, String)> = functions.into_iter().flat_map(calls).collect();
        for batch in expected.chunks(BATCH) {
            let items = batch.iter().enumerate().map(|(at, (call, _))| format!("{call} AS c{at}"));
            let sql = format!("SELECT {} FROM t", items.collect::<Vec<String>>().join(", "));
            let found = s.execute(&sql).await.expect(&sql);
            assert_eq!(found.columns.len(), batch.len());
            for (index, (call, result)) in batch.iter().enumerate() {
                let plain = kind_name(&found.columns[index].data_type);
                assert_eq!(found.proto(index).unwrap_or(&plain), result, "{call}");
            }
        }
    }
}
