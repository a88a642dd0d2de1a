//! The gate reports skipped tests, and rejects faulty scripts.

use crate::support::skip::skip;
use crate::support::{repository, run};
use std::fs;
use std::path::Path;
use std::process::Command;

fn write(folder: &Path, name: &str, text: &str) {
    let path = folder.join(name);
    fs::create_dir_all(path.parent().expect("a file has a folder")).expect("a folder");
    fs::write(path, text).expect("a file");
}

fn copy_scripts(folder: &Path, names: &[&str]) {
    for name in names {
        write(folder, name, "");
        fs::copy(repository().join(name), folder.join(name)).expect("a copy");
    }
}

/// Runs `.ci/run` on a project whose only step runs this test again, in a mode in which it skips.
#[test]
fn skipped_and_ignored_tests_are_counted() {
    const MODE: &str = "MERIDIAN_PLANTED_SKIP";
    if std::env::var_os(MODE).is_some() {
        return skip("the tool is missing");
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    copy_scripts(folder.path(), &[".ci/run", "scripts/shared-build.sh", "scripts/prune.sh"]);
    let name = "gate::skipped_and_ignored_tests_are_counted";
    let program = std::env::current_exe().expect("the test program");
    let steps = [
        format!("{MODE}=1 '{}' --test-threads=2 --exact {name}", program.display()),
        "echo 'test slow ... ignored, takes a day'".to_owned(),
        "echo 'test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured'".to_owned(),
        "echo '    SKIP [   ] paxos long'".to_owned(),
        "echo 'step doc: 2 s'; echo 'slow test 9.0 s'".to_owned(),
        "exit $(STATUS)".to_owned(),
    ];
    write(folder.path(), "Makefile", &format!("ci:\n\t@{}\n", steps.join("\n\t@")));

    for (status, result) in [("0", "ci: ok after "), ("1", "ci: FAILED after ")] {
        let mut gate = Command::new("bash");
        gate.arg(folder.path().join(".ci/run")).env("STATUS", status).env_remove("MAKEFLAGS");
        let ended = run(gate.env("MERIDIAN_CACHE", folder.path().join("cache")));
        assert_eq!(ended.code == Some(0), status == "0", "{ended:?}");
        let lines: Vec<&str> = ended.stdout.lines().collect();
        let [.., slow, step, skipped, ignored, by_nextest, last] = lines[..] else {
            panic!("{ended:?}")
        };
        assert!(skipped.starts_with(&format!("ci: skipped test {name} (")), "{skipped}");
        assert!(skipped.ends_with("): the tool is missing"), "{skipped}");
        assert_eq!(ignored, "ci: test slow ... ignored, takes a day");
        assert!(by_nextest.ends_with("paxos long"), "{by_nextest}");
        assert_eq!([slow, step], ["ci: slow test 9.0 s", "ci: step doc: 2 s"]);
        assert!(last.starts_with(result) && last.ends_with("; tests skipped: 3"), "{last}");
    }
}

#[test]
fn checkouts_share_a_copy_whose_unchanged_files_keep_their_times() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [first, second, cache] = ["first", "second", "cache"].map(|name| folder.path().join(name));
    let git =
        |words: &str| run(Command::new("git").args(words.split(' ')).current_dir(&first)).ok();
    let shared = |checkout: &Path, script: &str| {
        let mut command = Command::new(checkout.join("scripts/shared-build.sh"));
        command.env("MERIDIAN_CACHE", &cache).env_remove("MERIDIAN_BUILD_HERE");
        run(command.env_remove("MERIDIAN_WANTS_PROGRAM").args(["bash", "-ec", script]))
    };
    copy_scripts(&first, &["scripts/shared-build.sh"]);
    ["src/same", "src/edited", "src/removed"].iter().for_each(|name| write(&first, name, "old\n"));
    git("init --quiet");
    git("add .");
    git("-c user.name=test -c user.email=test@localhost commit --quiet --message=start");
    git("clone --quiet . ../second");
    shared(&first, "touch -d @1000 src/*").ok();

    write(&second, "src/edited", "new\n");
    write(&second, "src/added", "new\n");
    write(&second, "universe/key", "secret\n");
    fs::remove_file(second.join("src/removed")).expect("it exists");
    let changed = "find src -type f -newermt @1000 | sort; cat src/*; test ! -e universe";
    assert_eq!(shared(&second, changed).ok(), "src/added\nsrc/edited\nnew\nnew\nold\n");
    assert_eq!(shared(&first, changed).ok(), "src/edited\nsrc/removed\nold\nold\nold\n");

    assert_eq!(shared(&first, "echo written >src/same; exit 3").code, Some(3));
    let same = || fs::read_to_string(first.join("src/same")).expect("a file");
    assert_eq!(same(), "written\n");
    let both = format!("echo theirs >src/same; echo mine >'{}/src/same'", first.display());
    assert!(shared(&first, &both).stderr.contains("changed in both places"));
    assert_eq!(same(), "mine\n");
    assert_eq!(shared(&first, "cat src/same; mkdir out; echo new >out/table").ok(), "mine\n");
    assert!(first.join("out/table").is_file());

    write(&first, "crate/Cargo.toml", "new crate\n");
    fs::remove_file(first.join("src/same")).expect("it exists");
    write(&first, "src/same/inner", "folder\n");
    assert_eq!(shared(&first, "cat crate/* src/same/*").ok(), "new crate\nfolder\n");
}

#[test]
fn every_step_runs_and_a_failed_one_fails_the_whole() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    write(folder.path(), "Makefile", "bad:\n\t@false\ngood:\n\t@echo made\n");
    let steps = |goals: &[&str]| {
        let mut steps = Command::new(repository().join("scripts/steps.sh"));
        run(steps.args(goals).current_dir(folder.path()).env_remove("MAKEFLAGS"))
    };
    assert_eq!(steps(&["good"]).ok(), "made\n");
    steps(&["bad", "good"]).fails(&["step good: ", "step bad: FAILED"]);

    let recorded = ["--record", "target/steps", "good", "bad"];
    assert_eq!(steps(&recorded).stdout, "made\n");
    write(folder.path(), "Makefile", "bad:\n\t@echo repaired\ngood:\n\t@echo made\n");
    let resumed = steps(&recorded);
    assert!(resumed.stderr.contains("step good: passed before"), "{resumed:?}");
    assert_eq!(resumed.ok(), "repaired\n");
}

#[test]
fn each_linter_rejects_a_planted_fault() {
    const UNQUOTED: &str = "#!/bin/sh\nls $1\n";
    const WRONG_TYPE: &str = "count: int = \"one\"\n";
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    run(Command::new("git").args(["init", "--quiet"]).arg(folder)).ok();
    let script = repository().join("scripts/lint-scripts.sh");
    let lint = || run(Command::new(&script).current_dir(folder));

    write(folder, "scripts/unlinted.txt", "exempt.sh\n");
    write(folder, "exempt.sh", UNQUOTED);
    write(folder, "tests/types.py", WRONG_TYPE);
    lint().ok();

    write(folder, "no-extension", UNQUOTED);
    write(folder, "tests/unused.py", "import os\n");
    write(folder, "wrong_type.py", WRONG_TYPE);
    write(folder, "tests/unused.js", "const unused = 1;\n");
    write(folder, "wrong_type.js", "/** @type {number} */\nexport const count = 'one';\n");
    let ended = lint();
    assert_eq!(ended.code, Some(1), "{ended:?}");
    let findings = ended.stderr.lines().filter_map(|line| line.strip_prefix("lint-scripts: "));
    let mut findings: Vec<&str> = findings.collect();
    findings.sort_unstable();
    let expected = [
        "deno rejects tests/unused.js",
        "deno rejects wrong_type.js",
        "mypy rejects wrong_type.py",
        "ruff rejects tests/unused.py",
        "shellcheck rejects no-extension",
    ];
    assert_eq!(findings, expected);
}
