//! Tests the binary's version, and the scripts that pack it and that remove old build products.

use crate::support::skip::skip;
use crate::support::{binary, repository, run};
use std::fs;
use std::process::Command;

#[test]
fn the_version_names_the_commit_and_the_newest_level() {
    let printed = run(Command::new(binary()).arg("--version")).ok();
    let first = printed.lines().next().expect("a line");
    let before = concat!("meridian ", env!("CARGO_PKG_VERSION"), " (commit ");
    let commit = first.strip_prefix(before).and_then(|end| end.strip_suffix(')'));
    let is_known =
        |commit: &str| commit.len() == 12 && commit.chars().all(|c| c.is_ascii_hexdigit());
    assert!(commit.is_some_and(is_known), "{printed}");
    assert!(printed.contains(&format!("up to level {}", proto::level::NEWEST)), "{printed}");
}

#[test]
fn a_binary_with_planted_faults_is_not_packed() {
    if !proto::plant::AVAILABLE {
        return skip("this build has no planted faults");
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut package = Command::new(repository().join("scripts/package.sh"));
    run(package.arg(binary()).arg(folder.path())).fails(&["can plant faults"]);
}

#[test]
fn pruning_removes_the_products_of_the_workspace_and_keeps_dependencies() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let member = "[workspace]\n[dependencies]\noutside.path = '../outside'\n\
                  [profile.quick]\ninherits = 'dev'";
    for (name, rest) in [("member", member), ("outside", "")] {
        let package = folder.path().join(name);
        fs::create_dir_all(package.join("src")).expect(name);
        let manifest = format!("[package]\nname = '{name}'\nedition = '2024'\n{rest}");
        fs::write(package.join("Cargo.toml"), manifest).expect(name);
        fs::write(package.join("src/lib.rs"), "").expect(name);
    }
    let in_member = |command: &mut Command| {
        run(command.current_dir(folder.path().join("member")).env_remove("CARGO_TARGET_DIR"))
    };
    let compiled_after_pruning = |megabytes: &str| {
        in_member(Command::new(repository().join("scripts/prune.sh")).arg(megabytes)).ok();
        let built = in_member(Command::new("cargo").args(["build", "--profile", "quick"]));
        assert_eq!(built.code, Some(0), "{built:?}");
        ["member", "outside"].map(|name| built.stderr.contains(&format!(" {name} v0")))
    };
    assert_eq!(compiled_after_pruning("0"), [true, true]);
    assert_eq!(compiled_after_pruning("1000"), [false, false]);
    assert_eq!(compiled_after_pruning("0"), [true, false]);
}
