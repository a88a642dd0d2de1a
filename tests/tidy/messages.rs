//! The rule that production code does not read the message of an error (decision 0025). A message
//! contains values of users, and its wording can change.
//!
//! The check scans source text without type information. It finds searches in a `message` or a
//! `reason`, in an error's `to_string()`, in the text inside a variant of an error, and in a local
//! variable that holds one of these.

use anyhow::Result;

use super::{code_of, is_test_module, members, read, report, sources, without_tests};

/// The files and folders that may read messages, each with the reason.
const READERS: &[(&str, &str)] = &[
    (
        "sql/language/src/googlesql/parse/mod.rs",
        "translates the errors of sqlparser, which are text",
    ),
    ("spanserver/src/storage/rocks.rs", "translates the errors of RocksDB, which are text"),
    ("spanserver/src/storage/rocks/damage.rs", "RocksDB names a damaged file only in its text"),
    ("sql/fuzz/src/trial.rs", "checks that messages report no panic"),
    ("sim/src/run.rs", "finds the rule that a panic names; a panic is text"),
    ("node/gateway/src/faults/file.rs", "rewords a message of the TOML parser for people"),
    ("cli/import/src/file/json.rs", "removes the position from a message of the JSON parser"),
    ("cli/import/src/values/parser.rs", "shows people a cell as their file spells it"),
];

/// The beginnings of the names of methods that search a text.
const SEARCHES: &[&str] = &[
    "contains",
    "starts_with",
    "ends_with",
    "split",
    "rsplit",
    "strip_",
    "find",
    "rfind",
    "replace",
];

/// Calls that return the same text, or the same words.
const CONVERSIONS: &[&str] =
    &[".as_str()", ".clone()", ".to_owned()", ".to_string()", ".to_lowercase()", ".trim()"];

/// The names of fields, methods and variables that hold a message.
const MESSAGES: &[&str] = &["message", "reason"];

/// The usual names of errors.
const ERRORS: &[&str] = &["e", "err", "error", "failure", "cause", "status"];

#[test]
fn no_code_reads_a_message() -> Result<()> {
    let mut findings = Vec::new();
    let mut unused = READERS.to_vec();
    for name in members()?.iter().filter(|name| !name.starts_with("tests")) {
        for path in sources(&format!("{name}/src"))?.iter().filter(|path| !is_test_module(path)) {
            let found = check_searches(path, &read(path)?);
            if !READERS.iter().any(|(reader, _)| path.starts_with(reader)) {
                findings.extend(found);
            } else if !found.is_empty() {
                unused.retain(|(reader, _)| !path.starts_with(reader));
            }
        }
    }
    findings.extend(unused.iter().map(|(reader, _)| format!("{reader} needs no exception")));
    report(findings)
}

/// Finds calls that search a message. Skips the test module.
fn check_searches(path: &str, text: &str) -> Vec<String> {
    let code = without_tests(text).lines().map(code_of).collect::<Vec<String>>().join("\n");
    let mut findings = Vec::new();
    for (at, _) in code.match_indices('.') {
        let method = code[at + 1..].trim_start_matches(is_in_word);
        let is_search = SEARCHES.iter().any(|name| code[at + 1..].starts_with(name));
        if is_search && method.starts_with('(') && ends_in_message(&code[..at]) {
            let line = code[..at].matches('\n').count() + 1;
            findings.push(format!("{path}:{line}: use the error's code or subject"));
        }
    }
    findings
}

/// Whether the expression at the end of `code` is a message.
fn ends_in_message(code: &str) -> bool {
    let code = code.trim_end();
    if let Some(rest) = CONVERSIONS.iter().find_map(|call| code.strip_suffix(call)) {
        let is_error = is_named(last_word(rest.trim_end()), ERRORS);
        return (is_error && code.ends_with(".to_string()")) || ends_in_message(rest);
    }
    let name = last_word(code.strip_suffix("()").unwrap_or(code));
    is_named(name, MESSAGES)
        || is_in_variant(code)
        || value_of_local(code).is_some_and(ends_in_message)
}

/// Whether `code` ends in a variable that a pattern such as `Error::Plan(text)` has bound.
fn is_in_variant(code: &str) -> bool {
    let function = &code[code.rfind("fn ").unwrap_or(0)..];
    function.match_indices(&format!("({})", last_word(code))).any(|(at, _)| {
        !last_word(code).is_empty()
            && function[..at].trim_end_matches(is_in_word).ends_with("Error::")
    })
}

/// If `code` ends in a local variable, returns the code up to the end of the variable's value.
fn value_of_local(code: &str) -> Option<&str> {
    let name = last_word(code);
    let before = code.strip_suffix(name).filter(|before| !before.ends_with('.'))?;
    let function = before.rfind("fn ").unwrap_or(0);
    let binding = function + before[function..].rfind(&format!("let {name} ="))?;
    Some(&before[..binding + before[binding..].find(';')?])
}

/// Whether the last part of `name` is in `names`, as in `message` or `last_message`.
fn is_named(name: &str, names: &[&str]) -> bool {
    name.rsplit('_').next().is_some_and(|last| names.contains(&last))
}

fn last_word(code: &str) -> &str {
    &code[code.trim_end_matches(is_in_word).len()..]
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

#[test]
fn message_rule_fires() {
    let violations = [
        "error.message.contains(\"exists\")",
        "status.message().starts_with(words)",
        "reason.ends_with(words)",
        "error.to_string().split_once('`')",
        "parse_error.to_string().to_lowercase().rsplit(' ')",
        "let message = format!(\"{error}\"); message.strip_prefix(words)",
        "let text = error.to_string(); text.find(words)",
        "ParserError::ParserError(text) => text.contains(words)",
        "let text = &error.message; text.replace(old, new)",
    ];
    let advice = "use the error's code or subject";
    for text in violations {
        assert_eq!(check_searches("f.rs", text), [format!("f.rs:1: {advice}")], "{text}");
    }
    let chain = "error\n    .message()\n    .contains(words)";
    assert_eq!(check_searches("f.rs", chain), [format!("f.rs:3: {advice}")]);
    let allowed = [
        "println!(\"{}\", error.message());",
        "name.to_string().contains(words)",
        "messages.contains(&sent)",
        "let text = error.to_string(); let text = name; text.find(words)",
        "fn f() { let text = error.to_string(); } fn g(text: &str) { text.find(words) }",
        "// error.message.contains(words)",
        "#[cfg(test)]\nmod tests {\n    fn f() { error.message.contains(words) }\n}",
    ];
    for text in allowed {
        assert_eq!(check_searches("f.rs", text), [""; 0], "{text}");
    }
}
