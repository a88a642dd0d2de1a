//! The program runs under valgrind, which counts its instructions, and has its own allocator.

use crate::support::skip::skip;
use crate::support::{binary, run};
use std::process::Command;

#[test]
fn a_statement_runs_under_valgrind() {
    if Command::new("valgrind").arg("--version").output().is_err() {
        return skip("valgrind is missing");
    }
    let mut valgrind = Command::new("valgrind");
    valgrind.args(["--tool=none", "--quiet"]).arg(binary());
    let sum =
        run(valgrind.args(["sql", "--temporary", "--format", "csv", "-e", "SELECT 1 + 1 AS sum"]));
    assert_eq!(sum.ok(), "sum\n2\n");
}

/// Without the library, the program would silently run with the slower `malloc` of the C library.
#[cfg(target_os = "linux")]
#[test]
fn the_program_contains_its_allocator() {
    let ended = run(crate::support::meridian().env("MIMALLOC_VERBOSE", "1").arg("--version"));
    assert!(ended.stderr.contains("mimalloc: "), "{}", ended.stderr);
}
