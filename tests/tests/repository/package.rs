//! Tests the binary's version, and the scripts that pack it and that remove old build products.

use crate::support::skip::skip;
use crate::support::{binary, repository, run};
use std::fs::File;
use std::io::Read;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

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
fn pruning_removes_the_oldest_programs_and_keeps_dependencies() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    // Files of 1 MB, from the oldest to the newest.
    let files = ["deps/libarrow-1.rlib", "deps/all-1", "incremental/sql-1", "deps/all-2"];
    for (age, name) in files.into_iter().enumerate() {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect(name);
        let mut file = File::create(path).expect(name);
        // Random bytes, because some file systems compress files.
        let mut bytes = File::open("/dev/urandom").expect("random bytes").take(1 << 20);
        std::io::copy(&mut bytes, &mut file).expect(name);
        file.set_modified(UNIX_EPOCH + Duration::from_secs(age as u64)).expect(name);
        file.sync_all().expect(name);
    }
    let left_at = |megabytes: &str| {
        let mut prune = Command::new(repository().join("scripts/prune.sh"));
        run(prune.arg(folder.path()).arg(megabytes)).ok();
        files.map(|name| folder.path().join(name).exists())
    };
    assert_eq!(left_at("5"), [true, true, true, true]);
    assert_eq!(left_at("3"), [true, false, false, true]);
    assert_eq!(left_at("0"), [true, false, false, false]);
}
