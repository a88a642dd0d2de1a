//! Runs the script of the demo, with its schema, its data and its guided tour.

use crate::support::{Universe, binary, repository, run};
use std::process::Command;

#[test]
fn the_demo_loads_and_the_tour_runs_twice() {
    let folder = Universe::new(3);
    let mut demo = Command::new("bash");
    demo.arg(repository().join("scripts/demo.sh")).arg(binary()).env("DEMO_DATA", folder.data());
    let first = run(&mut demo).ok();
    for wanted in [
        "airlines   |        16",
        "flights    |     12208",
        "JetBlue Airways",
        // In the tour, American gives 250 of its 1,000 points to United. A read of the past still
        // shows 1,000.
        "American Airlines Inc. |    750",
        "United Air Lines Inc.  |   1250",
        "American Airlines Inc. |   1000",
        "That was the tour.",
    ] {
        assert!(first.contains(wanted), "no '{wanted}' in:\n{first}");
    }
    // The second run uses the universe of the first one. The tour first resets the rows that it
    // changes, so only times differ.
    let second = run(&mut demo).ok();
    let is_about_time = |line: &&str| line.starts_with("imported") || line.trim().ends_with('Z');
    let lasting = |text: &str| {
        text.lines().filter(|line| !is_about_time(line)).collect::<Vec<_>>().join("\n")
    };
    assert_eq!(lasting(&first), lasting(&second));
}
