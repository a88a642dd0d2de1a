//! Each random checker runs from the command line. Its own crate tests what it finds.

use crate::support::{meridian, run};

#[test]
fn each_passes_one_seed() {
    for checker in ["queries", "plans", "schemas", "statements", "values"] {
        let printed = run(meridian().args(["check", checker, "--seeds", "0..1"])).ok();
        assert!(printed.contains("seeds     1"), "{checker}: {printed}");
    }
}
