//! Reports a test that cannot run on this machine. Tests of other crates include this file too.

use std::io::Write;
use std::panic::Location;

/// Reports that the calling test, or a part of it, does not run. `.ci/run` counts these lines.
///
/// The test harness hides what a passing test prints with `println!`, but not what it writes to the
/// standard error stream itself.
#[track_caller]
pub fn skip(reason: &str) {
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("unnamed");
    let line = format!("skipped test {test} ({}): {reason}\n", Location::caller());
    std::io::stderr().write_all(line.as_bytes()).expect("standard error is open");
}
