//! Rules for what cargo compiles: which crate features are enabled, and which crates a remote-only
//! client needs.

use std::collections::BTreeSet;
use std::env;
use std::process::Command;

use anyhow::{Result, ensure};

use super::{report, root};

/// RocksDB and its binding generator, which needs libclang.
const STORAGE: &[&str] = &["rocksdb", "librocksdb-sys", "bindgen"];

/// Cargo enables the union of the features that the selected crates need. If a different selection
/// changes a dependency's features, Cargo recompiles it and all its dependents. `cli` builds, `sql`
/// tests and workspace tests must therefore select the same features.
#[test]
fn one_feature_set() -> Result<()> {
    let everything =
        feature_set(&["--workspace", "--no-default-features", "--edges", "normal,dev"])?;
    let mut findings = Vec::new();
    for name in ["cli", "client", "sql"] {
        for edges in ["normal", "normal,dev"] {
            let mut selection = vec!["--package", name, "--edges", edges];
            selection.extend((name == "sql").then_some("--no-default-features"));
            let selected = feature_set(&selection)?;
            findings.extend(check_features(name, &selected, &everything));
        }
    }
    let connected = ["--package", "client", "--no-default-features", "--edges", "normal"];
    findings.extend(check_features("a connected client", &feature_set(&connected)?, &everything));
    report(findings)
}

/// Programs that only connect to servers turn off `client`'s default `embedded` feature.
#[test]
fn only_embedded_universes_need_rocksdb() -> Result<()> {
    let embedded = ["--package", "client", "--edges", "normal,build"];
    let connected = [&embedded[..], &["--no-default-features"]].concat();
    assert_eq!(storage_of(&feature_set(&connected)?), [""; 0]);
    assert_eq!(storage_of(&feature_set(&embedded)?), STORAGE, "the rule must know their names");
    Ok(())
}

#[test]
fn programs_need_no_datafusion() -> Result<()> {
    let found = |selection: &[&str]| -> Result<Vec<String>> {
        let all = feature_set(&[selection, &["--edges", "normal,build,dev"]].concat())?;
        let is_part = |line: &String| {
            // `parquet` needs one small crate of the Arrow project.
            line.starts_with("datafusion")
                || line.starts_with("arrow") && !line.starts_with("arrow-bit-utils")
        };
        Ok(all.into_iter().filter(is_part).collect())
    };
    assert_eq!(found(&["--package", "cli"])?, [""; 0]);
    assert_eq!(found(&["--package", "client", "--all-features"])?, [""; 0]);
    assert_eq!(found(&["--workspace", "--no-default-features"])?, [""; 0]);
    assert_ne!(found(&["--package", "sql"])?, [""; 0], "the rule must know their names");
    Ok(())
}

/// Finds packages whose features in `selected` differ from their features in the whole workspace.
fn check_features(name: &str, selected: &BTreeSet<String>, all: &BTreeSet<String>) -> Vec<String> {
    selected
        .difference(all)
        .map(|line| format!("{name} alone has {line}: unite it in the root Cargo.toml"))
        .collect()
}

/// The crates in [`STORAGE`] that appear in `selected`.
fn storage_of(selected: &BTreeSet<String>) -> Vec<&'static str> {
    let names: BTreeSet<&str> = selected.iter().filter_map(|line| line.split(' ').next()).collect();
    STORAGE.iter().copied().filter(|name| names.contains(name)).collect()
}

/// The external packages that cargo compiles with the arguments in `selection`, each with its
/// features.
fn feature_set(selection: &[&str]) -> Result<BTreeSet<String>> {
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let output = Command::new(cargo)
        .current_dir(root())
        .args(["tree", "--locked", "--offline", "--prefix", "none"])
        .args(["--format", "{p} [{f}]"])
        .args(selection)
        .output()?;
    ensure!(output.status.success(), "cargo tree: {}", String::from_utf8_lossy(&output.stderr));
    let lines = String::from_utf8(output.stdout)?;
    // Skip workspace crates, which are listed with a path. `(*)` marks a repeated line.
    let lines = lines.lines().filter(|line| !line.contains("(/"));
    Ok(lines.map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

#[test]
fn feature_rule_fires() {
    let set = |lines: &[&str]| lines.iter().map(|line| (*line).to_owned()).collect();
    let (all, alone) = (set(&["libc v1 [std]", "mio v1 []"]), set(&["libc v1 []", "mio v1 []"]));
    assert_eq!(check_features("sql", &alone, &all).len(), 1);
    assert_eq!(check_features("sql", &all, &all), [""; 0]);
}
