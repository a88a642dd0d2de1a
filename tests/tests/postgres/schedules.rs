//! Concurrent sessions beside a real PostgreSQL (G44 to G50).

use crate::support::{binary, repository, run};
use std::process::Command;

fn compare(options: &str) -> crate::support::Ended {
    println!("postgres-schedules.sh {options}");
    let script = repository().join("scripts/postgres-schedules.sh");
    run(Command::new(script).arg(binary()).args(options.split(' ')))
}

#[test]
fn some_schedules_agree() {
    compare("--seeds 40").ok();
}

#[test]
fn schedules_agree_for_many_seeds() {
    compare("--seeds 1000").ok();
    compare("--first 1000 --seeds 1000 --servers 3").ok();
}

#[test]
fn the_planted_faults_show_in_many_seeds() {
    // Each search begins at a seed that has shown its fault.
    for (fault, first) in [
        ("late-snapshot", 3709),
        ("online-unlocked", 785),
        ("found-key-locked", 209),
        ("no-waiter-passes", 25),
        ("open-fence", 472),
    ] {
        let ended = compare(&format!("--first {first} --seeds 4000 --until-found --plant {fault}"));
        assert!(ended.stdout.starts_with("# seed"), "no seed shows {fault}: {}", ended.stderr);
    }
}
