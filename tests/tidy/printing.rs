//! The rule that the crates of the command print with the macros of `command`. The standard
//! macros pass control characters on to the terminal, and panic if the output is closed.

use anyhow::Result;

use super::{code_of, crates, is_test_module, names, read, report, sources, without_tests};

/// The lines that replace the standard macros in a whole crate.
const REPLACES_MACROS: &[&str] = &["#[macro_use]\nextern crate command;", "macro_rules! println"];

/// These print only the traces of simulations, which have no text of users.
const SIMULATORS: &[&str] = &["sim", "cli/scenarios"];

#[test]
fn commands_print_safely() -> Result<()> {
    let mut findings = Vec::new();
    for folder in crates()?.iter().filter(|name| *name == "cli" || name.contains('/')) {
        let mut text = String::new();
        for path in sources(&format!("{folder}/src"))?.iter().filter(|path| !is_test_module(path)) {
            text += without_tests(&read(path)?);
        }
        if uses_standard_macros(&text) && !SIMULATORS.contains(&&folder[..]) {
            findings.push(format!("{folder} prints, but lacks {:?}", REPLACES_MACROS[0]));
        }
    }
    report(findings)
}

/// Whether the source text of a crate prints lines with the standard macros.
fn uses_standard_macros(text: &str) -> bool {
    let prints = |code: String| names(&code, "println") || names(&code, "eprintln");
    text.lines().map(code_of).any(prints)
        && !REPLACES_MACROS.iter().any(|lines| text.contains(lines))
}

#[test]
fn printing_rule_fires() {
    assert!(uses_standard_macros("eprintln!(\"{name}\");"));
    assert!(!uses_standard_macros(&format!("{}\nprintln!();", REPLACES_MACROS[0])));
    assert!(!uses_standard_macros("// println!"));
}
