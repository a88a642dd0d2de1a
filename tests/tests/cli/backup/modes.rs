//! Tests that other users cannot read the folders and files that hold rows.

use crate::support::servers::Servers;
use crate::support::{Universe, binary, run};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

const ROWS: &str = "CREATE TABLE t (id INT64, s STRING(MAX)) PRIMARY KEY (id);
INSERT INTO t (id, s) VALUES (1, 'secret');";

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

/// The entries of a folder that the group or other users can open.
fn open_entries(folder: &Path) -> Vec<PathBuf> {
    let entries: Vec<_> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(!entries.is_empty(), "{} is empty", folder.display());
    entries.into_iter().filter(|path| mode(path) & 0o077 != 0).collect()
}

/// Runs the binary in `folder`, with a umask that protects nothing.
fn run_in(folder: &Path, arguments: &[&str]) {
    let mut command = Command::new("sh");
    command.args(["-c", "umask 0 && exec \"$0\" \"$@\""]).arg(binary()).args(arguments);
    run(command.current_dir(folder)).ok();
}

/// Runs every command that writes rows to a folder or a file.
fn write_everything(folder: &Path) {
    let inputs = Universe::new(1);
    let bad_rows = inputs.file("t.csv", "id,s\n2,fine\nthree,rejected\n");
    let exports =
        "\\copy t to copy.csv\nSELECT s FROM t;\n\\g again.txt\n\\o results.txt\nSELECT 1;";
    let script = inputs.file("script.sql", &format!("{ROWS}\n{exports}\n"));
    let (bad_rows, script) = (bad_rows.to_str().unwrap(), script.to_str().unwrap());
    run_in(folder, &["sql", "--data", "data", "-f", script]);
    run_in(folder, &["import", "--data", "data", "--table", "t", "--rejects", "bad.csv", bad_rows]);
    run_in(folder, &["dump", "--data", "data", "--csv", "dump"]);
    run_in(folder, &["backup", "--data", "data", "--to", "backup"]);
    run_in(folder, &["restore", "--from", "backup", "--data", "restored"]);
}

#[test]
fn new_folders_and_files_are_private() {
    let outer = tempfile::tempdir().unwrap();
    write_everything(outer.path());
    assert_eq!(fs::read_dir(outer.path()).unwrap().count(), 8);
    assert_eq!(open_entries(outer.path()), [] as [PathBuf; 0]);
    let servers = Servers::one();
    assert_eq!(mode(&servers.beside("n1")), 0o700);
    assert_eq!(mode(&servers.beside("n1/db")), 0o700);
}

#[test]
fn existing_folders_keep_their_modes_and_get_private_entries() {
    let outer = tempfile::tempdir().unwrap();
    let folders = ["data", "dump", "backup"].map(|name| outer.path().join(name));
    for folder in &folders {
        fs::create_dir(folder).unwrap();
        fs::set_permissions(folder, Permissions::from_mode(0o755)).unwrap();
    }
    write_everything(outer.path());
    for folder in &folders {
        assert_eq!((mode(folder), open_entries(folder)), (0o755, vec![]));
    }
}
