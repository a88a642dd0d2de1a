//! The rules for the tree: few folders, one name for each crate, and no hidden second API.

use std::collections::BTreeSet;

use anyhow::Result;

use super::layers::{dependencies, package_name};
use super::{crates, files, members, read, report, sources};

/// The folders in the root that hold no crate.
const OTHER_FOLDERS: [&str; 4] = ["deploy", "docs", "examples", "scripts"];
/// What the Makefile and the scripts write into the root.
const OUTPUT_FOLDERS: [&str; 3] = ["certificates", "dist", "lab-out"];

const HIDDEN: &str = concat!("#[doc(", "hidden)]");
const HIDDEN_MAX: usize = 40;

#[test]
fn the_root_has_the_folders_of_the_workspace() -> Result<()> {
    report(check_root(&files("")?, &members()?))
}

#[test]
fn each_crate_has_one_name_and_uses_no_later_folder() -> Result<()> {
    let members = members()?;
    let mut findings = check_renames("Cargo.toml", &read("Cargo.toml")?);
    for folder in &members {
        let path = format!("{folder}/Cargo.toml");
        findings.extend(check_renames(&path, &read(&path)?));
        findings.extend(check_crate(folder, &read(&path)?.parse()?, &members)?);
    }
    report(findings)
}

#[test]
fn only_whole_blocks_are_hidden() -> Result<()> {
    let (mut findings, mut count) = (Vec::new(), 0);
    for name in crates()? {
        for path in sources(&format!("{name}/src"))? {
            let text = read(&path)?;
            count += text.matches(HIDDEN).count();
            findings.extend(check_hidden(&path, &text));
        }
    }
    findings.extend(
        (count > HIDDEN_MAX).then(|| format!("{count} hidden blocks, more than {HIDDEN_MAX}")),
    );
    report(findings)
}

fn root_of(path: &str) -> &str {
    path.split('/').next().unwrap_or(path)
}

fn name_of(folder: &str) -> &str {
    folder.rsplit('/').next().unwrap_or(folder)
}

fn check_root(files: &[String], members: &[String]) -> Vec<String> {
    let paths = files.iter().filter(|path| path.contains('/') && !path.starts_with('.'));
    let mut folders = BTreeSet::from_iter(paths.map(|path| root_of(path)));
    for known in members.iter().map(String::as_str).chain(OTHER_FOLDERS).chain(OUTPUT_FOLDERS) {
        folders.remove(known);
    }
    folders.iter().map(|folder| format!("{folder}: put it into one of the other folders")).collect()
}

fn check_renames(path: &str, manifest: &str) -> Vec<String> {
    let lines = manifest.lines().filter(|line| line.contains("package = "));
    lines.map(|line| format!("{path}: import the crate under its own name: {line}")).collect()
}

/// The order of the folders is that of the workspace's members.
fn check_crate(folder: &str, manifest: &toml::Table, members: &[String]) -> Result<Vec<String>> {
    let mut findings = Vec::new();
    if package_name(manifest)? != name_of(folder) {
        findings.push(format!("{folder}: name the package as its folder"));
    }
    let place = |folder: &str| members.iter().position(|member| member == root_of(folder));
    for name in ["dependencies", "build-dependencies"].map(|of| dependencies(manifest, of)).concat()
    {
        if let Some(used) = members.iter().find(|member| name_of(member) == name)
            && place(used) > place(folder)
        {
            findings.push(format!("{folder}: {used} lies in a later folder"));
        }
    }
    Ok(findings)
}

fn check_hidden(path: &str, text: &str) -> Vec<String> {
    let lines = Vec::from_iter(text.lines());
    let is_wrong = |pair: &&[&str]| {
        pair[0].contains(HIDDEN) && !pair[1].starts_with("impl") || pair[1].contains("mod internal")
    };
    lines
        .windows(2)
        .filter(is_wrong)
        .map(|pair| format!("{path}: document it, or make it private: {}", pair[1]))
        .collect()
}

#[test]
fn tree_rules_fire() -> Result<()> {
    let members = ["proto", "proto/rpc", "txn"].map(String::from);
    let files =
        ["README.md", ".ci/run", "docs/a.md", "txn/src/lib.rs", "extra/a.rs"].map(String::from);
    assert_eq!(check_root(&files, &members), ["extra: put it into one of the other folders"]);
    assert_eq!(check_renames("f", "a = { package = 'b' }\nc = '1'").len(), 1);
    let count = |folder, manifest: &str| {
        anyhow::Ok(check_crate(folder, &manifest.parse()?, &members)?.len())
    };
    assert_eq!(count("txn", "package.name = 'txn'\ndependencies.rpc = '1'")?, 0);
    assert_eq!(count("proto/rpc", "package.name = 'rpc'\ndependencies.txn = '1'")?, 1);
    assert_eq!(count("proto/rpc", "package.name = 'meridian-rpc'\ndev-dependencies.txn = '1'")?, 1);
    assert_eq!(check_hidden("f", &format!("{HIDDEN}\nimpl A {{")), [""; 0]);
    assert_eq!(
        check_hidden("f", &format!("{HIDDEN}\npub fn f() {{}}\npub mod internal {{")).len(),
        2
    );
    Ok(())
}
