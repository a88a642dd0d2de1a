//! Checks that each Rust block in the documents also appears in a file that is compiled. The blocks
//! are not doctests, because doctests would link the query engine again.

use anyhow::{Result, ensure};

use super::{documents, read};

/// The file that contains all blocks.
const COMPILED: &str = "client/tests/all/manual.rs";

#[test]
fn blocks_of_rust_are_compiled() -> Result<()> {
    let modules = read("client/tests/all/main.rs")?;
    ensure!(modules.lines().any(|line| line == "mod manual;"), "{COMPILED} is not compiled");
    let source = read(COMPILED)?;
    let mut findings = Vec::new();
    for path in documents()? {
        let lines = missing_blocks(&read(&path)?, &source);
        findings.extend(lines.iter().map(|line| format!("{path}:{line}: not in {COMPILED}")));
    }
    ensure!(findings.is_empty(), "\n  {}\n", findings.join("\n  "));
    Ok(())
}

/// The line numbers of the Rust blocks that are missing from `source`. Whitespace is ignored.
fn missing_blocks(text: &str, source: &str) -> Vec<usize> {
    let source: String = source.split_whitespace().collect();
    let mut missing = Vec::new();
    for (index, line) in text.lines().enumerate() {
        if line.trim_start().starts_with("```rust") {
            let lines = text.lines().skip(index + 1).take_while(|line| line.trim() != "```");
            let block: String = lines.flat_map(str::split_whitespace).collect();
            if !source.contains(&block) {
                missing.push(index + 1);
            }
        }
    }
    missing
}

#[test]
fn a_changed_block_is_found() {
    let text = "```rust\na();\nb();\n```\n```sh\nls\n```\n```rust\na();\nc();\n```\n";
    assert_eq!(missing_blocks(text, "fn f() {\n    a();\n    b();\n    c();\n}\n"), [8]);
}
