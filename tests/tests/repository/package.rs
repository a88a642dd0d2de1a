//! Tests packaging and `cargo install` by having the binary run statements in an empty folder,
//! without the checkout. Also tests the script that removes old build products.

use crate::support::skip::skip;
use crate::support::{binary, cargo, feed, repository, run};
use std::fs::File;
use std::io::Read;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

/// Creates a table with a row, and queries it.
const MAIN_JOB: &str =
    "CREATE TABLE t (id INT64) PRIMARY KEY (id); INSERT INTO t VALUES (7); SELECT id FROM t;";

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
fn a_packed_binary_works_in_an_empty_folder() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut package = Command::new(repository().join("scripts/package.sh"));
    package.arg(binary()).arg(folder.path()).env("PACKAGE_LEVEL", "1");
    let made = run(&mut package).ok();
    let tarball = made.lines().find(|line| line.ends_with(".tar.gz")).expect("a tarball");
    let empty = folder.path().join("empty");
    std::fs::create_dir(&empty).expect("a folder");
    run(Command::new("tar").args(["-xzf", tarball, "--strip-components=1"]).current_dir(&empty))
        .ok();
    let mut sql = Command::new("bin/meridian");
    sql.current_dir(&empty).args(["sql", "--data", "universe", "--format", "csv"]);
    assert_eq!(feed(&mut sql, MAIN_JOB).ok(), "id\n7\n");
    for file in [
        "share/man/man1/meridian.1",
        "share/man/man1/meridian-sql.1",
        "share/completions/_meridian",
    ] {
        let text = std::fs::read_to_string(empty.join(file)).expect(file);
        assert!(text.contains("universe"), "{file}: {text}");
    }
    if let Some(deb) = made.lines().find(|line| line.ends_with(".deb")) {
        let listed = run(Command::new("dpkg-deb").args(["--contents", deb])).ok();
        for file in ["./usr/bin/meridian", "./lib/systemd/system/meridian.service"] {
            assert!(listed.contains(file), "{file}: {listed}");
        }
        let root = folder.path().join("root");
        run(Command::new("dpkg-deb").args(["--extract", deb]).arg(&root)).ok();
        let mut sql = Command::new(root.join("usr/bin/meridian"));
        sql.current_dir(&root).args(["sql", "--data", "universe", "--format", "csv"]);
        assert_eq!(feed(&mut sql, MAIN_JOB).ok(), "id\n7\n");
    } else {
        skip("dpkg-shlibdeps is missing, so the .deb is not tested");
    }
}

#[test]
fn cargo_installs_a_binary_that_works_in_an_empty_folder() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    run(cargo(&["install", "--path", "cli"]).arg("--root").arg(folder.path())).ok();
    let mut sql = Command::new(folder.path().join("bin/meridian"));
    sql.current_dir(folder.path()).args(["sql", "--data", "universe", "--format", "csv"]);
    assert_eq!(feed(&mut sql, MAIN_JOB).ok(), "id\n7\n");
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
