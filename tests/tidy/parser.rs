//! The rule that the SQL parsers use nothing from the rest of their crate. Their tests may.

use anyhow::Result;

use super::{code_of, is_test_module, read, report, sources, without_tests};

const CRATE: &str = "sql/language/src";
/// The folders of the parsers, and of what they share.
const FOLDERS: [&str; 3] = ["syntax", "googlesql/parse", "postgres/parse"];

#[test]
fn the_parser_stands_alone() -> Result<()> {
    let mut findings = Vec::new();
    for folder in FOLDERS.map(|folder| format!("{CRATE}/{folder}")) {
        for path in sources(&folder)?.iter().filter(|path| !is_test_module(path)) {
            findings.extend(check_paths(&folder, path, &read(path)?));
        }
    }
    report(findings)
}

/// Finds paths that leave the parsers through `crate` or `super`. Skips the test module.
fn check_paths(folder: &str, path: &str, text: &str) -> Vec<String> {
    let module = path.trim_start_matches(folder).trim_end_matches("/mod.rs");
    let to_root = "super::".repeat(module.matches('/').count() + 1);
    let leaves = |line: &str| {
        let own = FOLDERS.map(|folder| format!("crate::{}", folder.replace('/', "::")));
        let code = own.iter().fold(code_of(line), |code, own| code.replace(own, ""));
        code.contains("crate::") || code.contains(&to_root)
    };
    let lines = without_tests(text).lines().enumerate().filter(|(_, line)| leaves(line));
    lines.map(|(at, _)| format!("{path}:{}: uses code outside the parsers", at + 1)).collect()
}

#[test]
fn parser_rule_fires() {
    let count = |file: &str, text: &str| check_paths("parse", &format!("parse/{file}"), text).len();
    assert_eq!(count("dml.rs", "use crate::query::Params;"), 1);
    assert_eq!(count("dml.rs", "use crate::{syntax::Ast, query};"), 1);
    assert_eq!(count("dml.rs", "let name = super::super::system::name();"), 1);
    assert_eq!(count("mod.rs", "use super::execute::Session;"), 1);
    assert_eq!(count("dml.rs", "use super::Name;\npub(crate) use crate::syntax::Ast;"), 0);
    assert_eq!(count("dml/insert.rs", "use super::super::Name;"), 0);
    assert_eq!(count("dml.rs", "/// See [`crate::query`]."), 0);
    assert_eq!(count("dml.rs", "#[cfg(test)]\nmod tests {\n    use crate::query;\n}"), 0);
}
