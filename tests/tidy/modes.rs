//! The rule that new files and folders are private, unless they hold no data of users.

use anyhow::Result;

use super::{code_of, crates, is_test_module, read, report, sources, without_tests};

/// Calls that create a file or a folder. Without a mode, other users can usually read the result.
const CREATES: &[&str] = &[
    "File::create",
    "fs::write(",
    "fs::copy(",
    "create_dir(",
    "create_dir_all(",
    ".create(true)",
    ".create_new(true)",
    "DirBuilder::new()",
];

/// Paths whose code may use the default mode, each with the reason.
const DEFAULT_MODE: &[(&str, &str)] = &[
    ("cli/src/commands/demo/plan.rs", "the addresses of the demo's servers"),
    ("cli/src/commands/lab/", "reports of experiments"),
    ("cli/src/commands/pages.rs", "man pages and completions"),
    ("cli/bench/src/", "generated rows, measurements, and the transactions of a benchmark"),
    ("cli/check/src/", "generated statements"),
    ("sim/lab/src/", "reports of experiments"),
];

#[test]
fn new_files_are_private() -> Result<()> {
    let mut findings = Vec::new();
    for name in crates()? {
        for path in sources(&format!("{name}/src"))? {
            let is_exempt = DEFAULT_MODE.iter().any(|(exempt, _)| path.starts_with(exempt));
            if !is_exempt && !is_test_module(&path) {
                findings.extend(check_modes(&path, &read(&path)?));
            }
        }
    }
    report(findings)
}

/// Finds statements that create a file or a folder without a private mode.
fn check_modes(path: &str, text: &str) -> Vec<String> {
    let code: Vec<String> = without_tests(text).lines().map(code_of).collect();
    let code = code.join("\n");
    let mut findings = Vec::new();
    for (at, call) in CREATES.iter().flat_map(|call| code.match_indices(call)) {
        let statement = code[at..].split([';', '}']).next().unwrap_or_default();
        if !statement.contains(".mode(0o600)") && !statement.contains(".mode(0o700)") {
            let line = code[..at].matches('\n').count() + 1;
            findings.push(format!("{path}:{line}: `{call}` without the mode 0o600 or 0o700"));
        }
    }
    findings
}

#[test]
fn mode_rule_fires() {
    let text = "let a = File::create(path)?; // fs::write(path)\n\
                let b = options.create(true)\n.mode(0o600).open(path)?;\n\
                DirBuilder::new().mode(0o755).create(path)?;\n";
    let found = check_modes("f.rs", text);
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found[0].starts_with("f.rs:1:") && found[1].starts_with("f.rs:4:"), "{found:?}");
}
