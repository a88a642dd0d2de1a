//! Uses Meridian from a Git repository, as a user without a checkout would. This makes Cargo
//! compile the workspace crates again, so these tests have their own make target, `make installs`.

mod support;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;
use support::{cargo, feed, folder_of_builds, repository, run};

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

#[test]
fn cargo_installs_from_git_a_binary_that_works_in_an_empty_folder() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    run(cargo(&["install", "--git", clone(), "cli"]).arg("--root").arg(folder.path())).ok();
    let mut sql = Command::new(folder.path().join("bin/meridian"));
    sql.current_dir(folder.path()).args(["sql", "--data", "universe", "--format", "csv"]);
    let job = "CREATE TABLE t (id INT64) PRIMARY KEY (id); INSERT t VALUES (7); SELECT id FROM t;";
    assert_eq!(feed(&mut sql, job).ok(), "id\n7\n");
}

#[test]
fn an_example_runs_in_a_project_with_a_git_dependency() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    write_project(folder.path());
    // The copied lock file has no entry for the new project. `cargo update --workspace` adds the
    // entry, and keeps the versions of all dependencies.
    let mut lock = Command::new(cargo(&[]).get_program());
    run(lock.args(["update", "--quiet", "--workspace"]).current_dir(folder.path())).ok();
    let printed = run(cargo(&["run"]).current_dir(folder.path())).ok();
    assert!(printed.ends_with("2 books with 312 pages\n"), "{printed}");
}

/// Writes a project containing the `embedded.rs` example. It uses the repository's profiles and
/// versions, so that cargo need not recompile the dependencies.
fn write_project(folder: &Path) {
    let workspace = fs::read_to_string(repository().join("Cargo.toml")).expect("the manifest");
    let profiles = &workspace[workspace.find("[profile.").expect("profiles")..];
    let manifest = format!(
        "[package]\nname = 'library'\nedition = '2024'\n\n[dependencies]\n\
         client = {{ git = '{}' }}\n\
         tokio = {{ version = '1', features = ['rt-multi-thread', 'macros'] }}\n\n{profiles}",
        clone()
    );
    fs::write(folder.join("Cargo.toml"), manifest).expect("a manifest");
    fs::create_dir(folder.join("src")).expect("a folder");
    for (from, to) in [("Cargo.lock", "Cargo.lock"), ("client/examples/embedded.rs", "src/main.rs")]
    {
        fs::copy(repository().join(from), folder.join(to)).expect(from);
    }
}
