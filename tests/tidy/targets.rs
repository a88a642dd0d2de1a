//! The rule that a library builds unit tests and examples exactly if it has some.

use anyhow::Result;

use super::{members, read, report, root, sources};

#[test]
fn libraries_switch_off_only_the_tests_that_they_lack() -> Result<()> {
    let mut findings = Vec::new();
    for name in members()?.iter().filter(|name| root().join(name).join("src/lib.rs").exists()) {
        let files = sources(&format!("{name}/src"))?;
        let code = files.iter().map(|path| read(path)).collect::<Result<String>>()?;
        let wrong = check_targets(&read(&format!("{name}/Cargo.toml"))?.parse()?, &code);
        findings.extend(wrong.iter().map(|setting| format!("{name}: [lib] needs {setting}")));
    }
    report(findings)
}

/// Returns the settings that the manifest lacks.
fn check_targets(manifest: &toml::Table, code: &str) -> Vec<String> {
    let has_tests = ["#[test]", "#[tokio::test"].iter().any(|mark| code.contains(mark));
    let is_on = |key| manifest.get("lib").and_then(|lib| lib.get(key)?.as_bool()).unwrap_or(true);
    let needs = [("test", has_tests), ("doctest", has_examples(code))];
    let wrong = needs.into_iter().filter(|(key, is_needed)| is_on(*key) != *is_needed);
    wrong.map(|(key, is_needed)| format!("{key} = {is_needed}")).collect()
}

/// Whether a doc comment has a block of Rust, or includes a file.
fn has_examples(code: &str) -> bool {
    let comments = code
        .lines()
        .map(str::trim_start)
        .filter_map(|line| line.strip_prefix("///").or(line.strip_prefix("//!")));
    let fences = comments.filter_map(|line| line.trim_start().strip_prefix("```"));
    let is_rust = |language: &str| {
        ["", "rust", "no_run", "compile_fail", "should_panic"]
            .contains(&language.split(',').next().unwrap_or_default())
    };
    fences.step_by(2).any(is_rust) || code.contains("doc = include_str!")
}

#[test]
fn target_rule_fires() -> Result<()> {
    let off = "[lib]\ntest = false\ndoctest = false".parse()?;
    assert_eq!(check_targets(&off, "//! ```text\n//! ```\nfn f() {}"), [""; 0]);
    assert_eq!(check_targets(&off, "/// ```\n/// ```\n#[test]"), ["test = true", "doctest = true"]);
    assert_eq!(check_targets(&toml::Table::new(), "#[tokio::test]"), ["doctest = false"]);
    Ok(())
}
