//! Installs and packs Meridian, and builds projects that depend on it. Cargo gets only what the README
//! asks for, so it compiles all crates again, and RocksDB too. Only `make installs` runs these tests.

mod support;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::{env, fs};
use support::skip::skip;
use support::{binary, feed, folder_of_builds, repository, run};

/// Creates a table with a row, and queries it.
const MAIN_JOB: &str =
    "CREATE TABLE t (id INT64) PRIMARY KEY (id); INSERT INTO t VALUES (7); SELECT id FROM t;";

/// Returns the URL of a Git clone at this checkout's commit. The path is the same in every run, so
/// that new builds replace old ones in the target folder.
fn clone() -> &'static str {
    static ADDRESS: OnceLock<String> = OnceLock::new();
    ADDRESS.get_or_init(|| {
        let clone = folder_of_builds().join("clone");
        if clone.exists() {
            fs::remove_dir_all(&clone).expect("the old clone is removed");
        }
        run(Command::new("git").args(["clone", "--quiet"]).arg(repository()).arg(&clone)).ok();
        format!("file://{}", clone.display())
    })
}

/// A cargo command with its own profile, and without the variables of `scripts/env.sh`.
fn plain_cargo(command: &[&str]) -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // Remove the variables that `cargo test` sets for this package. Otherwise other crates' build
    // scripts would see a changed environment and rerun, both in this build and in the next.
    for (name, _) in env::vars_os() {
        let name = name.to_string_lossy();
        let starts = ["CARGO_PKG_", "CARGO_MANIFEST_", "ROCKSDB_", "LIBCLANG_", "BINDGEN_"];
        if starts.iter().any(|start| name.starts_with(start)) {
            cargo.env_remove(&*name);
        }
    }
    cargo.current_dir(repository()).args(command).args(["--quiet", "--locked"]);
    cargo
        .args(["--profile", "once", "--target-dir"])
        .arg(folder_of_builds().parent().expect("the target folder"));
    cargo
}

/// Like [`plain_cargo`], but waits for [`packable`]. Each change between their two kinds of RocksDB
/// compiles that library again.
fn cargo(command: &[&str]) -> Command {
    packable();
    plain_cargo(command)
}

/// The program with the static libraries of a package.
fn packable() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(|| {
        let script = repository().join("scripts/build-rocksdb.sh");
        let libraries = run(Command::new(script).env("ROCKSDB_LEVEL", "release")).ok();
        let mut cargo = plain_cargo(&["install"]);
        cargo.env("ROCKSDB_LIB_DIR", libraries.trim()).env("ROCKSDB_STATIC", "1");
        install(cargo, "packable", &["--path", "cli"])
    })
}

/// Installs the program into a folder with this name, and returns its path.
fn install(mut cargo: Command, name: &str, source: &[&str]) -> PathBuf {
    let root = folder_of_builds().with_file_name("installs").join(name);
    run(cargo.arg("--force").args(source).arg("--root").arg(&root)).ok();
    root.join("bin/meridian")
}

fn installed_from_git() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(|| install(cargo(&["install"]), "git", &["--git", clone(), "cli"]))
}

fn sql(program: &Path, folder: &Path, script: &str) -> String {
    let mut sql = Command::new(program);
    feed(sql.current_dir(folder).args(["sql", "--data", "universe", "--format", "csv"]), script)
        .ok()
}

#[test]
fn cargo_installs_a_binary_that_works_in_an_empty_folder() {
    for program in [installed_from_git(), &install(cargo(&["install"]), "path", &["--path", "cli"])]
    {
        let folder = tempfile::tempdir().expect("a temporary folder");
        assert_eq!(sql(program, folder.path(), MAIN_JOB), "id\n7\n");
    }
}

#[test]
fn an_installed_binary_plants_no_fault() {
    let plant = ["sim", "bank", "--plant", "commit-wait-off"];
    let ended = run(Command::new(installed_from_git()).args(plant));
    assert!(ended.code == Some(2) && ended.stderr.contains("cannot plant"), "{ended:?}");
}

#[test]
fn the_installed_binary_and_that_of_the_tests_share_a_folder() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    sql(binary(), folder.path(), MAIN_JOB);
    for (program, expected) in [(installed_from_git(), "n\n15\n"), (binary(), "n\n24\n")] {
        let script = "INSERT t (id) SELECT MAX(id) + 1 FROM t; SELECT SUM(id) AS n FROM t;";
        assert_eq!(sql(program, folder.path(), script), expected);
    }
}

#[test]
fn a_packed_binary_works_in_an_empty_folder() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut package = Command::new(repository().join("scripts/package.sh"));
    package.arg(packable()).arg(folder.path()).env("PACKAGE_LEVEL", "1");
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
    let script = "share/meridian/certificates.sh";
    run(Command::new(empty.join(script)).arg(empty.join("certificates")).arg("ca")).ok();
    if let Some(deb) = made.lines().find(|line| line.ends_with(".deb")) {
        let listed = run(Command::new("dpkg-deb").args(["--contents", deb])).ok();
        for file in ["./usr/bin/meridian", "./lib/systemd/system/meridian.service", script] {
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
fn an_example_runs_in_a_project_with_a_git_dependency() {
    run_project("by-git", &format!("git = '{}'", clone()));
}

#[test]
fn an_example_runs_in_a_project_with_a_path_dependency() {
    run_project("by-path", &format!("path = '{}'", repository().join("client").display()));
}

fn run_project(name: &str, source: &str) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    write_project(folder.path(), name, source);
    // The copied lock file has no entry for the new project. `cargo update --workspace` adds the
    // entry, and keeps the versions of all dependencies.
    let mut lock = Command::new(cargo(&[]).get_program());
    run(lock.args(["update", "--quiet", "--workspace"]).current_dir(folder.path())).ok();
    let printed = run(cargo(&["run"]).current_dir(folder.path())).ok();
    assert!(printed.ends_with("2 books with 312 pages\n"), "{printed}");
}

/// Writes a project containing the `embedded.rs` example. It uses the repository's profiles and
/// versions, so that cargo need not recompile the dependencies.
fn write_project(folder: &Path, name: &str, source: &str) {
    let workspace = fs::read_to_string(repository().join("Cargo.toml")).expect("the manifest");
    let profiles = &workspace[workspace.find("[profile.").expect("profiles")..];
    let manifest = format!(
        "[package]\nname = '{name}'\nedition = '2024'\n\n[dependencies]\n\
         client = {{ {source} }}\n\
         tokio = {{ version = '1', features = ['rt-multi-thread', 'macros'] }}\n\n{profiles}"
    );
    fs::write(folder.join("Cargo.toml"), manifest).expect("a manifest");
    fs::create_dir(folder.join("src")).expect("a folder");
    for (from, to) in [("Cargo.lock", "Cargo.lock"), ("client/examples/embedded.rs", "src/main.rs")]
    {
        fs::copy(repository().join(from), folder.join(to)).expect(from);
    }
}
