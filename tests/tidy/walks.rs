//! The rule that all walks over `sqlparser`'s trees go through one adapter.

use anyhow::Result;

use super::{code_of, names, read, report, sources};

const ADAPTER: &str = "sql/language/src/syntax/walk.rs";

/// The items of `sqlparser::ast` that compile a walk for each caller.
const WALKS: &[&str] = &[
    "Visit",
    "VisitMut",
    "visit_expressions",
    "visit_expressions_mut",
    "visit_relations",
    "visit_relations_mut",
    "visit_statements",
    "visit_statements_mut",
    "sqlparser::ast::*",
];

#[test]
fn trees_are_walked_through_the_adapter() -> Result<()> {
    let mut findings = Vec::new();
    for path in sources("")?.iter().filter(|path| *path != ADAPTER) {
        findings.extend(check_walks(path, &read(path)?));
    }
    report(findings)
}

fn check_walks(path: &str, text: &str) -> Vec<String> {
    if !text.contains("sqlparser::") {
        return Vec::new();
    }
    let has_walk = |line: &str| {
        let code = code_of(line);
        WALKS.iter().any(|walk| names(&code, walk))
    };
    let lines = text.lines().enumerate().filter(|(_, line)| has_walk(line));
    lines.map(|(at, _)| format!("{path}:{}: use {ADAPTER}", at + 1)).collect()
}

#[test]
fn walk_rule_fires() {
    let count = |text: &str| check_walks("f.rs", text).len();
    assert_eq!(count("use sqlparser::ast::{Expr, VisitMut};"), 1);
    assert_eq!(count("use sqlparser::ast;\nast::visit_relations(query, each);"), 1);
    assert_eq!(count("use sqlparser::ast::*;"), 1);
    assert_eq!(count("use sqlparser::ast::Visitor;\nwalk::visit(query, &mut names);"), 0);
    assert_eq!(count("use access::Visit;"), 0);
}
