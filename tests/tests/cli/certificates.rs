//! Verifies a universe's commit certificates without access to the universe (X13). Genuine
//! certificates are accepted. Modified ones are rejected, as are certificates from a clock that
//! violates its error bound.

use crate::support::{Ended, Universe, meridian, run};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Runs transfers, and returns their result and the certificate file.
fn certificates(universe: &Universe, seconds: u32, more: &[&str]) -> (Ended, PathBuf) {
    let file = universe.beside("certificates.jsonl");
    let mut command = meridian();
    command.args(["bench", "transfer", "--replicas", "3", "--clients", "8"]);
    command.args(["--seconds", &seconds.to_string(), "--data"]).arg(universe.data());
    (run(command.arg("--certificates").arg(&file).args(more)), file)
}

fn check(file: &Path, more: &[&str]) -> Ended {
    run(meridian().args(["check", "certificates"]).arg(file).args(more))
}

fn key(universe: &Universe) -> String {
    universe.data().join("certificate.key").to_string_lossy().into_owned()
}

/// Writes a modified copy of a certificate file and returns its path.
fn changed(universe: &Universe, file: &Path, change: impl FnOnce(&mut Vec<String>)) -> PathBuf {
    let text = fs::read_to_string(file).expect("it was written");
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    change(&mut lines);
    universe.file("changed.jsonl", &(lines.join("\n") + "\n"))
}

#[test]
fn what_clients_were_given_is_in_order_and_what_was_changed_is_found() {
    let universe = Universe::new(3);
    let (moved, file) = certificates(&universe, 2, &[]);
    let printed = moved.ok();
    assert!(printed.contains("certificates    "), "{printed}");
    let key = key(&universe);
    let mode = fs::metadata(&key).expect("the universe has a key").permissions().mode();
    assert_eq!(mode & 0o777, 0o600, "for its owner alone");

    let with = check(&file, &["--key", &key]).ok();
    assert!(with.contains("verified with the key") && with.contains("nothing wrong"), "{with}");
    let without = check(&file, &[]).ok();
    assert!(without.contains("not verified: without --key"), "{without}");
    let commits = fs::read_to_string(&file).expect("it was written").lines().count() - 1;
    assert!(commits > 0 && with.contains(&format!("{commits} with a certificate")), "{with}");
    let json = check(&file, &["--key", &key, "--json"]).ok();
    assert!(json.contains("\"seals_verified\": true") && json.contains("\"good\": true"), "{json}");

    // A forged clock provider is consistent with the other fields. Only the seal reveals the
    // forgery, and checking the seal requires the key.
    let forged = changed(&universe, &file, |lines| {
        lines[1] = lines[1].replace("\"provider\":\"local\"", "\"provider\":\"clock-bound\"");
    });
    assert!(check(&forged, &[]).ok().contains("nothing wrong"));
    let refused = check(&forged, &["--key", &key]);
    assert!(refused.stdout.contains("WRONG: forged seal (X13), line 2:"), "{}", refused.stdout);
    refused.fails(&["a certificate is wrong"]);

    // A duplicate certificate is rejected even without the key.
    let twice = changed(&universe, &file, |lines| lines.push(lines[1].clone()));
    let refused = check(&twice, &[]);
    assert!(refused.stdout.contains("two certificates (X9)"), "{}", refused.stdout);
    refused.fails(&["a certificate is wrong"]);

    // Verify with another universe's key.
    let other = Universe::with(1, "CREATE TABLE t (k INT64 NOT NULL) PRIMARY KEY (k)");
    let elsewhere = other.data().join("certificate.key").to_string_lossy().into_owned();
    check(&file, &["--key", &elsewhere]).fails(&["sealed with the key", "certificate.key"]);
    check(&file, &["--key", "/nowhere/key"]).fails(&["/nowhere/key", "No such file"]);
    let none = universe.file("none.jsonl", "{\"format\":\"meridian-history\",\"version\":2}\n");
    check(&none, &[]).fails(&["none.jsonl:1:", "not meridian-certificates"]);
}

#[test]
fn the_last_commit_is_proven_at_the_prompt() {
    let universe = Universe::with(3, "CREATE TABLE t (k INT64 NOT NULL) PRIMARY KEY (k)");
    let shown = universe.sql("INSERT INTO t (k) VALUES (1), (2), (3), (4);\n\\certificate\n").ok();
    for words in
        ["decided by g", "arrived  ", "committed at  ", "wait ended", "local of n", "ε ", "seal  "]
    {
        assert!(shown.contains(words), "no '{words}' in: {shown}");
    }
    universe.sql("\\certificate\n").fails(&["has not committed a transaction"]);
}

#[test]
fn a_clock_beyond_its_bound_is_found_by_comparing_certificates() {
    // The error bound is 5 ms. The clock on n2 gains 15 ms per second and does not check itself.
    let drifting = "n2=simulated:epsilon=5ms,offset=4ms,drift=15000,evict=off";
    // The error is visible only if n2 is the leader of some groups but not all, and a transaction
    // begins soon after a commit on n2. The test therefore tries up to three times.
    for _ in 0..3 {
        let universe = Universe::new(3);
        // The --history option spreads the leaders across the nodes.
        let history = universe.beside("history.jsonl").to_string_lossy().into_owned();
        let clocks = ["--clock", "simulated:epsilon=5ms", "--clock", drifting];
        let more: Vec<&str> = clocks.into_iter().chain(["--history", history.as_str()]).collect();
        let (moved, file) = certificates(&universe, 12, &more);
        if moved.ok_but_for_clocks().is_none() {
            continue;
        }
        let key = key(&universe);
        let judged = check(&file, &["--key", &key]);
        assert!(!judged.stdout.contains("forged"), "the certificates are genuine");
        if judged.stdout.contains("WRONG: wrong order (X7/X8), lines") {
            judged.fails(&["a certificate is wrong"]);
            return;
        }
    }
    panic!("n2 was wrong by 180 ms, and no check found it");
}
