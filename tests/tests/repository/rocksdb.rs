//! The choice of a compiled RocksDB, on a machine whose libraries and installer are stand-ins.

use crate::support::{Ended, feed, repository, run};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// Bodies of `rocksdb_open`.
const OPENS: &str = "";
const LACKS_ZSTD: &str = r#"if (chosen == 7) *error = "not linked";"#;

struct Machine(tempfile::TempDir);

impl Machine {
    /// Its `pkg-config` names the folder `system`, and its `micromamba` installs the folder `forge`.
    fn new() -> Machine {
        let machine = Machine(tempfile::tempdir().expect("a temporary folder"));
        let install = r#"mkdir -p "$5" && cp -r "$MACHINE/forge" "$5/lib""#;
        for (name, script) in [("pkg-config", r#"echo "$MACHINE/system""#), ("micromamba", install)]
        {
            let path = machine.0.path().join(name);
            fs::write(&path, format!("#!/bin/sh\n{script}\n")).expect(name);
            fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect(name);
        }
        machine
    }

    fn add_library(&self, folder: &str, version: &str, open: &str) -> PathBuf {
        let folder = self.0.path().join(folder);
        fs::create_dir_all(&folder).expect("a folder");
        let library = folder.join(format!("librocksdb.so.{version}"));
        let source = format!(
            "static int chosen;
            void *rocksdb_options_create(void) {{ return 0; }}
            void rocksdb_options_set_create_if_missing(void *options, unsigned char on) {{}}
            void rocksdb_options_set_compression(void *options, int kind) {{ chosen = kind; }}
            void *rocksdb_open(void *options, char *path, char **error) {{ {open} return 0; }}
            void rocksdb_close(void *database) {{}}"
        );
        feed(
            Command::new("cc").args(["-shared", "-fPIC", "-xc", "-", "-o"]).arg(&library),
            &source,
        )
        .ok();
        library
    }

    fn search(&self) -> Ended {
        let root = self.0.path();
        let path = format!("{}:{}", root.display(), env::var("PATH").expect("a path"));
        let mut script = Command::new(repository().join("scripts/find-rocksdb.sh"));
        run(script.env("PATH", path).env("MACHINE", root).env("MERIDIAN_CACHE", root.join("cache")))
    }

    fn chosen(&self) -> PathBuf {
        Path::new(self.search().ok().trim()).join("library").read_link().expect("a link")
    }
}

fn locked_version() -> String {
    let lock = fs::read_to_string(repository().join("Cargo.lock")).expect("the lock file");
    let (_, entry) = lock.split_once("name = \"librocksdb-sys\"").expect("it is locked");
    entry.split(['+', '"']).nth(2).expect("RocksDB's version follows the crate's").to_owned()
}

#[test]
fn an_installed_library_comes_first_while_it_exists() {
    let machine = Machine::new();
    let installed = machine.add_library("system", &locked_version(), OPENS);
    machine.add_library("forge", &locked_version(), OPENS);
    assert_eq!(machine.chosen(), installed);
    fs::remove_file(installed).expect("it is removed");
    assert!(machine.chosen().starts_with(machine.0.path().join("cache/conda")));
}

#[test]
fn a_library_of_another_version_or_without_a_compression_is_not_used() {
    let machine = Machine::new();
    machine.add_library("system", "7.8.3", OPENS);
    assert_eq!(machine.search().code, Some(1));
    machine.add_library("system", &locked_version(), LACKS_ZSTD);
    machine.search().fails(&["lacks LZ4 or Zstandard"]);
}
