//! Rules for citations of the numbered rules, such as X8.
//!
//! A *citation* is a capital letter with a number from 1 to 99, outside code. To use such a word
//! for something else, put it in backticks or add it to [`OTHER_MEANINGS`].

use std::collections::BTreeSet;

use anyhow::{Result, ensure};

use super::{files, is_test_module, read, report, sources, without_tests};

const PAGE: &str = "docs/internals/rules.md";

/// The folders whose doc comments users read as rustdoc.
const READ_BY_USERS: &[&str] = &["client/src", "client/derive/src"];

/// Phrases that only look like citations.
const OTHER_MEANINGS: &[&str] = &[
    "P50",
    "P90",
    "P95",
    "P99",
    "L1 cache",
    "L2 cache",
    "L3 cache",
    "Amazon S3",
    "S3 bucket",
    "S3 storage",
    "Cloudflare R2",
];

#[test]
fn cited_rules_are_defined() -> Result<()> {
    let page = read(PAGE)?;
    let defined = defined_rules(&page);
    ensure!(!defined.is_empty(), "{PAGE} has no table of rules");
    let mut findings = Vec::new();
    for path in files("")?.iter().filter(|path| path.ends_with(".rs") || path.ends_with(".md")) {
        findings.extend(check_defined(path, &read(path)?, &defined));
    }
    report(findings)
}

#[test]
fn rustdoc_for_users_cites_no_rule() -> Result<()> {
    let mut findings = Vec::new();
    for folder in READ_BY_USERS {
        for path in sources(folder)?.iter().filter(|path| !is_test_module(path)) {
            findings.extend(check_rustdoc(path, &read(path)?));
        }
    }
    report(findings)
}

/// The rules in the first column of a page's tables.
fn defined_rules(page: &str) -> BTreeSet<&str> {
    let first_cells = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(" |").next());
    first_cells.filter(|cell| is_rule(cell)).collect()
}

/// Finds citations of unknown rules in a document, or in the comments of a source file.
fn check_defined(path: &str, text: &str, defined: &BTreeSet<&str>) -> Vec<String> {
    let is_source = path.ends_with(".rs");
    let lines = text.lines().map(|line| if is_source { comment_of(line) } else { line });
    let unknown = citations(lines).into_iter().filter(|(_, rule)| !defined.contains(&rule[..]));
    let hint = "define it, or put it in backticks if it is no rule";
    unknown.map(|(line, rule)| format!("{path}:{line}: {rule} is not in {PAGE}: {hint}")).collect()
}

/// Finds citations in doc comments. Skips the test module.
fn check_rustdoc(path: &str, text: &str) -> Vec<String> {
    let is_doc = |line: &str| ["///", "//!"].iter().any(|mark| line.trim_start().starts_with(mark));
    let lines = without_tests(text).lines();
    let found = citations(lines.map(|line| if is_doc(line) { comment_of(line) } else { "" }));
    found.iter().map(|(line, rule)| format!("{path}:{line}: rustdoc cites {rule}")).collect()
}

/// The citations in lines of Markdown, each with its line number. Diagrams in `text` blocks count.
/// In other blocks, only `//` comments do.
fn citations<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    let mut block = None;
    let mut in_span = false;
    for (index, line) in lines.map(str::trim).enumerate() {
        if let Some(language) = line.strip_prefix("```") {
            block = if block.is_none() { Some(language) } else { None };
            continue;
        }
        let line = if block.is_none_or(|name| name == "text") { line } else { comment_of(line) };
        // A code span may continue on the next line, but not in the next paragraph.
        in_span &= !line.is_empty();
        for (position, part) in line.split('`').enumerate() {
            in_span ^= position > 0;
            if !in_span {
                found.extend(rules_in(part).into_iter().map(|rule| (index + 1, rule)));
            }
        }
    }
    found
}

/// The words of plain text that name a rule. Of a range such as X17 to X20, these are its ends.
fn rules_in(text: &str) -> Vec<String> {
    let text = OTHER_MEANINGS.iter().fold(text.to_owned(), |text, other| text.replace(other, "_"));
    // `#L20` is a line in a link, and `%E3` is a part of a format or a URL.
    let words = text.split(|c: char| !c.is_alphanumeric() && !"_#%".contains(c));
    words.filter(|word| is_rule(word)).map(str::to_owned).collect()
}

fn is_rule(word: &str) -> bool {
    matches!(word.as_bytes(), [b'A'..=b'Z', b'1'..=b'9'] | [b'A'..=b'Z', b'1'..=b'9', b'0'..=b'9'])
}

/// The text of a line's `//` comment, which is empty if the line has none.
fn comment_of(line: &str) -> &str {
    let mut characters = line.char_indices();
    let mut quoted = false;
    while let Some((at, character)) = characters.next() {
        let rest = &line[at..];
        match character {
            '\\' if quoted => drop(characters.next()),
            '\'' if !quoted && rest.starts_with("'\"") => drop(characters.next()),
            '"' => quoted = !quoted,
            '/' if !quoted && rest.starts_with("//") => return rest.trim_start_matches(['/', '!']),
            _ => {}
        }
    }
    ""
}

/// The undefined rules that a file cites, as `line:rule`, if only X8 is defined.
fn undefined(path: &str, text: &str) -> Vec<String> {
    let defined = defined_rules("| rule | text |\n|---|---|\n| X8 | See X9. |\n");
    let findings = check_defined(path, text, &defined);
    let short = |finding: &String| finding[path.len() + 1..].split(' ').take(2).collect();
    findings.iter().map(short).collect()
}

#[test]
fn citation_rule_fires() {
    assert_eq!(undefined("a.rs", "/// Waits (X8, X9).\nf('\"'); // Z1: why"), ["1:X9", "2:Z1"]);
    assert_eq!(undefined("a.rs", "//! Breaks X8 to X12, and X8–X30."), ["1:X12", "1:X30"]);
    assert_eq!(undefined("a.rs", "//! ```text\n//! a ─► b (X9)\n//! ```"), ["2:X9"]);
    assert_eq!(undefined("a.md", "`a` (X9)\n```rust\nf(N1); // X7\n```"), ["1:X9", "3:X7"]);
    assert_eq!(undefined("a.md", "A stray `\n\nX9"), ["3:X9"]);
}

#[test]
fn other_words_are_no_citations() {
    for text in [
        "P50 and P99, X509, UTF8, INT64, level L0, week W01, %E3, [line](a.rs#L20)",
        "S3 storage, Cloudflare R2, and the L1 cache",
        "`-O2`, and `--join\nN1`",
        "```sh\nmeridian backup --connect N1,N2\n```",
    ] {
        assert_eq!(undefined("a.md", text), [""; 0], "{text}");
    }
    assert_eq!(undefined("a.rs", "f(G1, \"\\\" // X9\"); // `G1` leads"), [""; 0]);
}

#[test]
fn rustdoc_rule_fires() {
    let text = "//! Clocks (T6).\n// T5: why\n    /// Waits\n    /// (X8).\nfn f() {} // X8";
    let found = check_rustdoc("a.rs", text);
    assert_eq!(found, ["a.rs:1: rustdoc cites T6", "a.rs:4: rustdoc cites X8"]);
    assert_eq!(check_rustdoc("a.rs", "/// The P99 of S3 storage, for `T1`."), [""; 0]);
    assert_eq!(check_rustdoc("a.rs", "#[cfg(test)]\nmod tests {\n    /// E4: why\n}"), [""; 0]);
}
