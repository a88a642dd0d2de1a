//! The rule that a crate depends only on the crates that `ARCHITECTURE.md` allows it.
//!
//! The page's table is the only copy of the rule. A row may name only crates of the rows above it,
//! so the table has no cycle.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};

use super::{code_of, is_test_module, members, read, report, sources, without_tests};

/// The first line of the table in `ARCHITECTURE.md`.
const HEADER: &str = "| crate | may use | in its tests also |";

/// All cores except `spanserver`, which needs RocksDB. They must not have heavy dependencies, so
/// that they build in seconds.
const CORES: &[&str] =
    &["truetime", "proto", "paxos", "txn", "placement", "tables", "scalar", "engine"];
const HEAVY: &[&str] = &["tokio", "rocksdb", "datafusion", "sqlparser", "crossbeam"];

/// The rows of the table, by package name.
type Layers<'p> = BTreeMap<&'p str, Allowed<'p>>;

/// The workspace crates that one crate may use.
struct Allowed<'p> {
    always: Vec<&'p str>,
    in_tests: Vec<&'p str>,
}

#[test]
fn crates_name_only_those_below_them() -> Result<()> {
    let page = read("ARCHITECTURE.md")?;
    let layers = parse_layers(&page)?;
    let mut without_crate: Vec<&str> = layers.keys().copied().collect();
    let mut findings = Vec::new();
    for folder in members()? {
        let manifest: toml::Table = read(&format!("{folder}/Cargo.toml"))?.parse()?;
        let name = package_name(&manifest)?;
        without_crate.retain(|row| *row != name);
        findings.extend(check_manifest(&layers, &manifest)?);
    }
    findings.extend(without_crate.iter().map(|row| format!("ARCHITECTURE.md: no crate is {row}")));
    report(findings)
}

#[test]
fn modules_of_tables_import_one_way() -> Result<()> {
    const FOLDER: &str = "sql/tables/src/";
    let chapter = read(&format!("{FOLDER}lib.rs"))?;
    let list = chapter.split("```").nth(1).context("the chapter lists no modules")?;
    let order: Vec<&str> = list.lines().filter_map(|line| line.split_whitespace().nth(1)).collect();
    let mut findings = Vec::new();
    for path in sources(FOLDER.trim_end_matches('/'))?.iter().filter(|path| !is_test_module(path)) {
        let module = path[FOLDER.len()..].split(['/', '.']).next().unwrap_or_default();
        if module != "lib" {
            let found = check_imports(&order, module, &read(path)?);
            findings.extend(found.iter().map(|finding| format!("{path}: {finding}")));
        }
    }
    report(findings)
}

/// Finds the uses of modules that come after `module` in `order`.
fn check_imports(order: &[&str], module: &str, text: &str) -> Vec<String> {
    let Some(place) = order.iter().position(|listed| *listed == module) else {
        return vec![format!("the chapter does not list {module}")];
    };
    let code: String = without_tests(text).lines().map(code_of).collect();
    let is_used = |later: &&&str| super::names(&code, &format!("crate::{later}"));
    order[place + 1..].iter().filter(is_used).map(|later| format!("uses {later}")).collect()
}

#[test]
fn import_rule_fires() {
    let order = ["catalog", "lease"];
    assert_eq!(check_imports(&order, "catalog", "use crate::lease::Schema;"), ["uses lease"]);
    assert_eq!(check_imports(&order, "lease", "use crate::catalog::Table;"), [""; 0]);
    assert_eq!(check_imports(&order, "jobs", ""), ["the chapter does not list jobs"]);
}

/// Reads the table. A cell lists crates in backticks, or says `all above`.
fn parse_layers(page: &str) -> Result<Layers<'_>> {
    let mut lines = page.lines().skip_while(|line| *line != HEADER);
    ensure!(lines.next().is_some(), "ARCHITECTURE.md has no table that begins with {HEADER}");
    let mut layers = Layers::new();
    for line in lines.skip(1).take_while(|line| line.starts_with('|')) {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let ["", name, always, in_tests, ""] = cells[..] else { bail!("not three cells: {line}") };
        let [name] = quoted(name)[..] else { bail!("not one crate: {line}") };
        let always =
            if always == "all above" { layers.keys().copied().collect() } else { quoted(always) };
        if let Some(other) = always.iter().find(|other| !layers.contains_key(*other)) {
            bail!("{name} may use {other}, which is in no row above it");
        }
        let allowed = Allowed { always, in_tests: quoted(in_tests) };
        ensure!(layers.insert(name, allowed).is_none(), "{name} has two rows");
    }
    Ok(layers)
}

/// The words in backticks.
fn quoted(cell: &str) -> Vec<&str> {
    cell.split('`').skip(1).step_by(2).collect()
}

/// Finds dependencies in a manifest that the table does not allow, and heavy dependencies of the
/// crates in [`CORES`].
fn check_manifest(layers: &Layers<'_>, manifest: &toml::Table) -> Result<Vec<String>> {
    let name = package_name(manifest)?;
    let allowed =
        layers.get(name).with_context(|| format!("{name} has no row in ARCHITECTURE.md"))?;
    let mut findings = Vec::new();
    for section in ["dependencies", "build-dependencies", "dev-dependencies"] {
        let in_tests = section == "dev-dependencies";
        for dependency in dependencies(manifest, section) {
            let is_allowed = allowed.always.contains(&dependency)
                || in_tests && (dependency == name || allowed.in_tests.contains(&dependency));
            if layers.contains_key(dependency) && !is_allowed {
                findings.push(format!("{name}: {section} must not name {dependency}"));
            }
            if CORES.contains(&name) && HEAVY.contains(&dependency) && !in_tests {
                findings.push(format!("{name}: a core must not name {dependency}"));
            }
        }
    }
    Ok(findings)
}

pub fn package_name(manifest: &toml::Table) -> Result<&str> {
    let name = manifest.get("package").and_then(|package| package.get("name")?.as_str());
    name.context("a manifest has no package name")
}

/// The dependencies in one section of a manifest, including those for single platforms.
pub fn dependencies<'m>(manifest: &'m toml::Table, section: &str) -> Vec<&'m str> {
    let platforms = manifest.get("target").and_then(toml::Value::as_table);
    let of_platforms = platforms.into_iter().flatten().map(|(_, platform)| platform.get(section));
    let tables = of_platforms.chain([manifest.get(section)]).filter_map(|table| table?.as_table());
    tables.flatten().map(|(name, _)| name.as_str()).collect()
}

#[test]
fn manifest_rule_fires() -> Result<()> {
    let page = format!(
        "{HEADER}\n|---|---|---|\n| `paxos` | – | |\n| `txn` | – | |\n\
         | `sql` | `txn` | `shell` |\n| `shell` | all above | |\n"
    );
    let layers = parse_layers(&page)?;
    let count = |name: &str, sections: &str| -> Result<usize> {
        let manifest = format!("package.name = '{name}'\n{sections}").parse()?;
        Ok(check_manifest(&layers, &manifest)?.len())
    };
    assert_eq!(count("paxos", "[dependencies]\ntxn.workspace = true\ntokio = '1'")?, 2);
    assert_eq!(count("sql", "[dev-dependencies]\npaxos.workspace = true")?, 1);
    assert_eq!(count("sql", "[target.'cfg(unix)'.dependencies]\npaxos.workspace = true")?, 1);
    assert_eq!(count("sql", "[dependencies]\ntxn.workspace = true\ntokio = '1'")?, 0);
    assert_eq!(count("sql", "[dependencies]\nshell.workspace = true")?, 1);
    assert_eq!(count("sql", "[dev-dependencies]\nshell.workspace = true")?, 0);
    assert_eq!(count("shell", "[dependencies]\npaxos.workspace = true")?, 0);
    assert!(count("unheard", "").is_err(), "a new crate needs a row");
    Ok(())
}

#[test]
fn wrong_tables_are_refused() {
    let is_read = |rows: &str| parse_layers(&format!("{HEADER}\n|---|---|---|\n{rows}")).is_ok();
    assert!(is_read("| `a` | – | |\n| `b` | `a` | |"));
    assert!(!is_read("| `a` | `b` | |\n| `b` | `a` | |"), "a cycle");
    assert!(!is_read("| `a` | – | |\n| `a` | – | |"), "two rows for a crate");
    assert!(!is_read("| `a` | – |"), "a missing cell");
    assert!(parse_layers("# Architecture").is_err(), "no table");
}
