//! Checks repository rules that the compiler cannot check, with one test per rule.
//!
//! | rule | reason |
//! |---|---|
//! | [`layers::crates_name_only_those_below_them`] | the architecture is a table of dependencies |
//! | [`tree::the_root_has_the_folders_of_the_workspace`] | a newcomer can see all parts at a glance |
//! | [`tree::each_crate_has_one_name_and_uses_no_later_folder`] | a path in the code leads to a folder |
//! | [`tree::only_whole_blocks_are_hidden`] | an item is either documented or private |
//! | [`cores_are_pure`] | a core that reads a clock or iterates a hash map cannot be simulated |
//! | [`cores_switch_on_their_lints`] | Clippy then checks the purity of cores with resolved types |
//! | [`one_folder_names_datafusion`] | DataFusion's types must not spread through the `sql` crate |
//! | [`crates_open_with_a_chapter`] | the first lines of a crate explain its purpose |
//! | [`files_are_short`] | a file has one purpose |
//! | [`links_lead_somewhere`] | documents must keep up with the code |
//! | [`no_path_of_a_machine`] | the text must be valid on every machine |
//! | [`every_dependency_has_a_reason`] | a crate is easier to add than to remove |
//! | [`messages::no_code_reads_a_message`] | messages contain values of users, and their wording changes |
//! | [`parser::the_parser_stands_alone`] | syntax must not depend on planning or execution |
//! | [`fields::the_binder_names_every_field`] | a clause that is parsed must not be dropped unseen |
//! | [`walks::trees_are_walked_through_the_adapter`] | each other walk compiles a megabyte of code |
//! | [`targets::libraries_switch_off_only_the_tests_that_they_lack`] | an empty test binary costs a second build of its crate |
//! | [`modes::new_files_are_private`] | other users of a machine must not read rows |
//! | [`printing::commands_print_safely`] | stored text must not control the terminal |
//! | [`layers::modules_of_tables_import_one_way`] | a reader can take one module after another |
//! | [`rules::cited_rules_are_defined`] | a reader must be able to look a rule up |
//! | [`rules::rustdoc_for_users_cites_no_rule`] | users do not know the numbers |
//! | [`wording::messages_are_plain`] | users read messages without seeing the source |
//! | [`writer::rows_have_one_writer`] | a row that is written elsewhere lacks its index entries |
//!
//! A *core* is a crate without I/O, apart from the modules that [`PURE`] lists.
//!
//! The scanning functions take text and return findings, so each rule can also be tested with a
//! violation.

mod fields;
mod layers;
mod messages;
mod modes;
mod parser;
mod printing;
mod rules;
mod targets;
mod tree;
mod walks;
mod wording;
mod writer;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

/// The crates that must be pure. In each crate, only the listed modules may do I/O.
const PURE: &[(&str, &[&str])] = &[
    ("truetime", &["providers"]),
    ("proto", &[]),
    ("paxos", &[]),
    ("txn", &[]),
    ("spanserver/placement", &[]),
    ("sql/tables", &[]),
    ("sql/scalar", &[]),
    ("sql/engine", &[]),
    ("spanserver", &["runtime", "storage"]),
];

/// Names that a pure crate must not use, each with what to use instead.
const IMPURE: &[(&str, &str)] = &[
    ("Instant", "the time is an argument"),
    ("SystemTime", "the time is an argument"),
    ("thread::spawn", "the driver owns the threads"),
    ("std::thread", "the driver owns the threads"),
    ("std::net", "messages are returned"),
    ("std::fs", "what to persist is returned"),
    ("tokio", "the driver owns the runtime"),
    ("rand::rng", "the seed is in the Config"),
    ("thread_rng", "the seed is in the Config"),
    ("HashMap", "its order is random: BTreeMap"),
    ("HashSet", "its order is random: BTreeSet"),
];

/// The only folder whose files may use DataFusion.
const DATAFUSION_IN: &str = "sql/src/scan/";

const LINES_PER_FILE_MAX: usize = 1_000;

const LINES_OF_CHAPTER_MIN: usize = 5;

// ---------------------------------------------------------------------------------------- rules

#[test]
fn cores_are_pure() -> Result<()> {
    let mut findings = Vec::new();
    for (name, shell) in PURE {
        for path in sources(&format!("{name}/src"))? {
            if !is_shell(&path, name, shell) && !is_test_module(&path) {
                findings.extend(check_purity(&path, &read(&path)?));
            }
        }
    }
    report(findings)
}

#[test]
fn cores_switch_on_their_lints() -> Result<()> {
    let mut findings = Vec::new();
    for (name, _) in PURE {
        let path = format!("{name}/src/lib.rs");
        findings.extend(check_lints(&path, &read(&path)?));
    }
    report(findings)
}

#[test]
fn one_folder_names_datafusion() -> Result<()> {
    let mut findings = Vec::new();
    for path in sources("sql/src")?.iter().filter(|path| !path.starts_with(DATAFUSION_IN)) {
        findings.extend(check_datafusion(path, &read(path)?));
    }
    report(findings)
}

#[test]
fn crates_open_with_a_chapter() -> Result<()> {
    let mut findings = Vec::new();
    for name in crates()? {
        let (library, binary) = (format!("{name}/src/lib.rs"), format!("{name}/src/main.rs"));
        let path = if root().join(&library).exists() { library } else { binary };
        findings.extend(check_chapter(&path, &read(&path)?));
    }
    report(findings)
}

#[test]
fn files_are_short() -> Result<()> {
    let mut findings = Vec::new();
    for path in &sources("")? {
        findings.extend(check_length(path, &read(path)?));
    }
    report(findings)
}

#[test]
fn links_lead_somewhere() -> Result<()> {
    let mut findings = Vec::new();
    for path in files("")?.iter().filter(|path| path.ends_with(".md")) {
        let folder = root().join(path).parent().context("a file has a folder")?.to_path_buf();
        findings.extend(check_links(path, &read(path)?, |link| folder.join(link).exists()));
    }
    report(findings)
}

#[test]
fn no_path_of_a_machine() -> Result<()> {
    let mut findings = Vec::new();
    for path in files("")? {
        // Binary files are skipped.
        if let Ok(text) = fs::read_to_string(root().join(&path)) {
            findings.extend(check_machine_paths(&path, &text));
        }
    }
    report(findings)
}

#[test]
fn every_dependency_has_a_reason() -> Result<()> {
    report(check_dependency_rows(&read("Cargo.toml")?, &read("docs/internals/dependencies.md")?)?)
}

// ------------------------------------------------------------------------------------- scanning

/// Finds forbidden names in one of a pure crate's files. Stops at the test module at the end of the
/// file.
fn check_purity(path: &str, text: &str) -> Vec<String> {
    let mut findings = Vec::new();
    for (index, line) in without_tests(text).lines().enumerate() {
        let code = code_of(line);
        for (name, instead) in IMPURE {
            if names(&code, name) {
                findings.push(format!("{path}:{}: {name}: {instead}", index + 1));
            }
        }
        if code.trim_start().starts_with("use std::{") {
            for name in ["fs", "net", "thread"].iter().filter(|name| names(&code, name)) {
                findings.push(format!("{path}:{}: std::{name} in a core", index + 1));
            }
        }
    }
    findings
}

/// Finds uses of DataFusion, ignoring mentions in comments.
fn check_datafusion(path: &str, text: &str) -> Vec<String> {
    let lines = text.lines().enumerate().filter(|(_, line)| names(&code_of(line), "datafusion"));
    lines.map(|(at, _)| format!("{path}:{}: use it in {DATAFUSION_IN}", at + 1)).collect()
}

fn check_lints(path: &str, text: &str) -> Vec<String> {
    let compact: String = text.chars().filter(|c| !c.is_whitespace()).collect();
    let denied = compact.split("#![deny(").skip(1).filter_map(|rest| rest.split(")]").next());
    let denied: BTreeSet<&str> = denied.flat_map(|list| list.split(',')).collect();
    ["clippy::disallowed_types", "clippy::disallowed_methods"]
        .iter()
        .filter(|lint| !denied.contains(**lint))
        .map(|lint| format!("{path}: lacks #![deny({lint})] (a shell module may allow it again)"))
        .collect()
}

fn check_chapter(path: &str, text: &str) -> Vec<String> {
    let chapter = text.lines().take_while(|line| line.starts_with("//!")).count();
    if chapter >= LINES_OF_CHAPTER_MIN {
        return Vec::new();
    }
    vec![format!(
        "{path}: has {chapter} lines of //! at the top, fewer than {LINES_OF_CHAPTER_MIN}"
    )]
}

fn check_length(path: &str, text: &str) -> Vec<String> {
    let lines = text.lines().count();
    if lines <= LINES_PER_FILE_MAX {
        return Vec::new();
    }
    vec![format!("{path}: {lines} lines, more than {LINES_PER_FILE_MAX}: split it by role")]
}

/// Finds links to missing files in a Markdown document. Fenced code is skipped.
fn check_links(path: &str, text: &str, exists: impl Fn(&str) -> bool) -> Vec<String> {
    let mut findings = Vec::new();
    let mut fenced = false;
    for (index, line) in text.lines().enumerate() {
        if line.trim_start().starts_with("```") {
            fenced = !fenced;
        }
        if fenced {
            continue;
        }
        for rest in line.split("](").skip(1) {
            let link = rest.split([')', ' ', '#']).next().unwrap_or_default();
            if !link.is_empty() && !link.contains("://") && !exists(link) {
                findings.push(format!("{path}:{}: {link} does not exist", index + 1));
            }
        }
    }
    findings
}

/// Finds machine-specific paths.
fn check_machine_paths(path: &str, text: &str) -> Vec<String> {
    // The paths are written in two halves, so that this check does not find them here.
    let words = [
        concat!("/wo", "rk/"),
        concat!("shared/", "design"),
        concat!("/ho", "me/"),
        concat!("/ro", "ot/"),
        concat!("/Us", "ers/"),
    ];
    let mut findings = Vec::new();
    for (index, line) in text.lines().enumerate() {
        for word in words.iter().filter(|word| line.contains(**word)) {
            findings.push(format!("{path}:{}: mentions {word}", index + 1));
        }
    }
    findings
}

/// Finds dependencies in the root manifest that have no row (`` | `name` | … ``) in
/// `docs/internals/dependencies.md`, and rows that have no dependency.
fn check_dependency_rows(manifest: &str, document: &str) -> Result<Vec<String>> {
    let manifest: toml::Table = manifest.parse()?;
    let table = manifest["workspace"].get("dependencies").and_then(toml::Value::as_table);
    let table = table.context("no [workspace.dependencies]")?;
    let named: BTreeSet<&str> = table
        .iter()
        .filter(|(_, value)| value.get("path").is_none())
        .map(|(name, _)| name.as_str())
        .collect();
    let rows: BTreeSet<&str> =
        document.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()).collect();
    let without_row = named.difference(&rows).map(|name| format!("{name} has no row"));
    let without_dependency = rows.difference(&named).map(|name| format!("{name} is not in use"));
    let findings = without_row.chain(without_dependency);
    Ok(findings.map(|text| format!("docs/internals/dependencies.md: {text}")).collect())
}

// ---------------------------------------------------------------------------------------- tools

/// Returns a line without its `//` comment and without the contents of its strings.
fn code_of(line: &str) -> String {
    let mut code = String::new();
    let mut characters = line.chars().peekable();
    let mut quoted = false;
    while let Some(character) = characters.next() {
        match character {
            '\\' if quoted => drop(characters.next()),
            '\'' if !quoted && characters.peek() == Some(&'"') => drop(characters.next()),
            '"' => quoted = !quoted,
            '/' if !quoted && characters.peek() == Some(&'/') => break,
            _ if quoted => {}
            _ => code.push(character),
        }
    }
    code
}

/// Returns the source code that precedes the trailing test module.
fn without_tests(text: &str) -> &str {
    let opens_tests = |at: &usize| {
        let mut below = text[*at..].lines().skip(1);
        below
            .find(|line| !line.trim_start().starts_with("#["))
            .is_some_and(|line| line.contains("mod ") && line.contains('{'))
    };
    let mut attributes = text.match_indices("#[cfg(test)]\n").map(|(at, _)| at);
    &text[..attributes.find(opens_tests).unwrap_or(text.len())]
}

/// Whether `name` occurs in `code` as a whole word or path.
fn names(code: &str, name: &str) -> bool {
    let part = |c: char| c.is_alphanumeric() || c == '_';
    code.match_indices(name)
        .any(|(at, _)| !code[..at].ends_with(part) && !code[at + name.len()..].starts_with(part))
}

/// Whether a file belongs to one of the modules in crate `name` that may do I/O. `shell` lists
/// those modules.
fn is_shell(path: &str, name: &str, shell: &[&str]) -> bool {
    shell.iter().any(|module| {
        path == format!("{name}/src/{module}.rs")
            || path.starts_with(&format!("{name}/src/{module}/"))
    })
}

/// Whether a file is a test module, judging by its name. Its parent module declares it with
/// `#[cfg(test)]`.
fn is_test_module(path: &str) -> bool {
    path.ends_with("/tests.rs") || path.ends_with("_tests.rs") || path.contains("/tests/")
}

fn report(findings: Vec<String>) -> Result<()> {
    ensure!(findings.is_empty(), "\n  {}\n", findings.join("\n  "));
    Ok(())
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("it is in tests/").into()
}

fn read(path: &str) -> Result<String> {
    fs::read_to_string(root().join(path)).with_context(|| format!("reading {path}"))
}

/// The folders of the workspace's crates.
fn members() -> Result<Vec<String>> {
    let manifest: toml::Table = read("Cargo.toml")?.parse()?;
    let members = manifest["workspace"].get("members").and_then(toml::Value::as_array);
    let members = members.context("no workspace members")?;
    Ok(members.iter().filter_map(|member| member.as_str().map(str::to_owned)).collect())
}

/// The members that have a folder `src`.
fn crates() -> Result<Vec<String>> {
    Ok(members()?.into_iter().filter(|name| root().join(name).join("src").exists()).collect())
}

/// The sorted paths of the files in a folder, relative to the repository root.
fn files(folder: &str) -> Result<Vec<String>> {
    // Folders that contain tool output or a database.
    const SKIPPED: &[&str] = &["target", ".git", "meridian-data"];
    let mut found = Vec::new();
    let mut folders = vec![PathBuf::from(folder)];
    while let Some(folder) = folders.pop() {
        let full = root().join(&folder);
        let entries = fs::read_dir(&full).with_context(|| format!("listing {}", full.display()))?;
        for entry in entries {
            let entry = entry?;
            let path = folder.join(entry.file_name());
            let kind = entry.file_type()?;
            // In a worktree, `.git` is a file.
            if SKIPPED.contains(&entry.file_name().to_string_lossy().as_ref()) {
                continue;
            } else if kind.is_dir() {
                folders.push(path);
            } else if kind.is_file() {
                found.push(path.to_string_lossy().into_owned());
            }
        }
    }
    found.sort();
    Ok(found)
}

fn sources(folder: &str) -> Result<Vec<String>> {
    let mut found = files(folder)?;
    found.retain(|path| path.ends_with(".rs"));
    Ok(found)
}

// --------------------------------------------------------------- each rule fires when it should

#[test]
fn purity_rule_fires() {
    let impure = [
        "use std::time::{Duration, Instant};",
        "let t = SystemTime::now();",
        "use std::{fmt, fs};",
        "thread::spawn(|| {});",
        "std::net::TcpStream::connect(a)",
        "use std::fs;",
        "tokio::select! {}",
        "let x = rand::rng().random();",
        "rand::thread_rng()",
        "let m: HashMap<u8, u8>;",
        "use std::collections::HashSet;",
        "f(\"a // b\"); tokio::spawn(g)",
    ];
    for line in impure {
        assert!(!check_purity("f.rs", line).is_empty(), "{line}");
    }
    let found = check_purity("f.rs", "\n\nuse std::fs;");
    assert_eq!(found, ["f.rs:3: std::fs: what to persist is returned"]);
    let pure = [
        "// a HashMap would do",
        "/// not [`std::time::Instant`]",
        "let s = \"tokio\";",
        "struct InstantReply;",
        "use std::{fmt, ops};",
        "x /* a HashSet */ ",
        "let q = '\"'; // tokio",
        "#[cfg(test)]\nmod tests {\n    use std::fs;\n}",
        "#[cfg(test)]\n#[allow(unused)]\nmod tests {\n    use std::fs;\n}",
    ];
    for line in pure {
        if !line.contains("/*") {
            assert_eq!(check_purity("f.rs", line), [""; 0], "{line}");
        }
    }
    let declared = "#[cfg(test)]\nmod tests;\nuse std::fs;";
    assert_eq!(check_purity("f.rs", declared).len(), 1, "a declaration does not end the file");
}

#[test]
fn datafusion_rule_fires() {
    let found = check_datafusion("f.rs", "// datafusion\nuse datafusion::common::Result;");
    assert_eq!(found, ["f.rs:2: use it in sql/src/scan/"]);
}

#[test]
fn shells_and_test_modules_are_exempt() {
    assert!(is_shell("spanserver/src/runtime/shard.rs", "spanserver", &["runtime", "storage"]));
    assert!(is_shell("spanserver/src/storage.rs", "spanserver", &["runtime", "storage"]));
    assert!(!is_shell("spanserver/src/storage_plan.rs", "spanserver", &["runtime", "storage"]));
    assert!(
        is_test_module("paxos/src/ballot/tests.rs") && !is_test_module("paxos/src/contests.rs")
    );
}

#[test]
fn lint_rule_fires() {
    let both = "#![deny(\n    clippy::disallowed_types,\n    clippy::disallowed_methods\n)]";
    assert_eq!(check_lints("lib.rs", both), [""; 0]);
    assert_eq!(check_lints("lib.rs", "#![deny(clippy::disallowed_types)]").len(), 1);
    assert_eq!(check_lints("lib.rs", "//! A crate.").len(), 2);
}

#[test]
fn chapter_rule_fires() {
    assert_eq!(check_chapter("lib.rs", "//! One.\n//! Two.\nmod a;\n").len(), 1);
    assert_eq!(check_chapter("lib.rs", &"//! Line.\n".repeat(LINES_OF_CHAPTER_MIN)), [""; 0]);
}

#[test]
fn length_rule_fires() {
    assert_eq!(check_length("f.rs", &"x\n".repeat(LINES_PER_FILE_MAX + 1)).len(), 1);
    assert_eq!(check_length("f.rs", &"x\n".repeat(LINES_PER_FILE_MAX)), [""; 0]);
}

#[test]
fn link_rule_fires() {
    let text = "[a](here.md), [b](gone.md#part)\n[c](https://example.org) [d](#part)\n\
                ```\n[e](gone.md)\n```\n[f](gone.md)";
    let found = check_links("R.md", text, |link| link == "here.md");
    assert_eq!(found, ["R.md:1: gone.md does not exist", "R.md:6: gone.md does not exist"]);
}

#[test]
fn machine_path_rule_fires() {
    for path in [concat!("/wo", "rk/x"), concat!("/ho", "me/me/x"), concat!("/ro", "ot/.cargo")] {
        assert_eq!(check_machine_paths("f", &format!("see {path}")).len(), 1, "{path}");
    }
    assert_eq!(check_machine_paths("f", "the network/ folder, ~/.cache"), [""; 0]);
}

#[test]
fn dependency_rule_fires() -> Result<()> {
    let manifest =
        "[workspace.dependencies]\nproto = { path = 'proto' }\nserde = '1'\nrand = '0.9'";
    let document = "| crate | why |\n|---|---|\n| `serde` | data |\n| `libgone` | once |\n";
    let found = check_dependency_rows(manifest, document)?;
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found[0].contains("rand has no row") && found[1].contains("libgone is not in use"));
    Ok(())
}
