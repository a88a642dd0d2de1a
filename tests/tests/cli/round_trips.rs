//! `meridian check round-trips` passes, and finds each of its planted faults.

use crate::support::{Ended, meridian, run};

fn check(flags: &str) -> Ended {
    run(meridian().args(["check", "round-trips"]).args(flags.split(' ')))
}

#[test]
fn the_first_seeds_return_unchanged() {
    assert!(check("--seeds 0..4").ok().contains("agreed    88"));
}

#[test]
fn planted_faults_are_found() {
    for (plant, way, seed) in [
        ("foreign-strings", "export_insert", 1),
        ("foreign-names", "export_insert", 1),
        ("foreign-json", "api_mutations", 9),
        ("copy-without-precision", "restore_table", 0),
        ("timestamp-shifted", "api_parameters", 7),
    ] {
        let flags = format!("--way {way} --seeds {seed}..{}", seed + 1);
        check(&flags).ok();
        let ended = check(&format!("{flags} --plant {plant}"));
        assert!(ended.stdout.contains(&format!("- {way}: ")), "{plant}: {}", ended.stdout);
        ended.fails(&["one faulty seed"]);
    }
}
