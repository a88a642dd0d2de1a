//! The rule that the SQL parser uses nothing from the rest of its crate. Its tests may.

use anyhow::Result;

use super::{code_of, is_test_module, read, report, sources, without_tests};

const FOLDER: &str = "sql/language/src/parse";

#[test]
fn the_parser_stands_alone() -> Result<()> {
    let mut findings = Vec::new();
    for path in sources(FOLDER)?.iter().filter(|path| !is_test_module(path)) {
        findings.extend(check_paths(path, &read(path)?));
    }
    report(findings)
}

/// Finds paths that leave the parser through `crate` or `super`. Skips the test module.
fn check_paths(path: &str, text: &str) -> Vec<String> {
    let module = path.trim_start_matches(FOLDER).trim_end_matches("/mod.rs");
    let to_root = "super::".repeat(module.matches('/').count() + 1);
    let leaves = |line: &str| {
        let code = code_of(line).replace("crate::parse::", "").replace("crate::parse;", "");
        code.contains("crate::") || code.contains(&to_root)
    };
    let lines = without_tests(text).lines().enumerate().filter(|(_, line)| leaves(line));
    lines.map(|(at, _)| format!("{path}:{}: uses code outside {FOLDER}", at + 1)).collect()
}

#[test]
fn parser_rule_fires() {
    let count = |file: &str, text: &str| check_paths(&format!("{FOLDER}/{file}"), text).len();
    assert_eq!(count("dml.rs", "use crate::query::Params;"), 1);
    assert_eq!(count("dml.rs", "use crate::{parse::Ast, query};"), 1);
    assert_eq!(count("dml.rs", "let name = super::super::system::name();"), 1);
    assert_eq!(count("mod.rs", "use super::execute::Session;"), 1);
    assert_eq!(count("dml.rs", "use super::Name;\npub(crate) use crate::parse::Ast;"), 0);
    assert_eq!(count("dml/insert.rs", "use super::super::Name;"), 0);
    assert_eq!(count("dml.rs", "/// See [`crate::query`]."), 0);
    assert_eq!(count("dml.rs", "#[cfg(test)]\nmod tests {\n    use crate::query;\n}"), 0);
}
