//! The faults that `meridian sim --plant` can plant.

use command::exit::Exit;
use proto::plant::{Fault, Suite};
use sim::plants::{DETECTORS, SEEDS};

/// The faults of the crates that the simulator does not know.
const ABOVE_THE_KERNEL: [&[Fault]; 5] = [
    access::plants::ALL,
    engine::plants::ALL,
    language::plants::ALL,
    sql::plants::ALL,
    backup::plants::ALL,
];

/// The faults of all crates, by suite.
fn all() -> Vec<Fault> {
    let mut all = Vec::from_iter(sim::plants::simulated().chain(ABOVE_THE_KERNEL.concat()));
    all.sort_by_key(|fault| fault.suite());
    all
}

pub fn parse(text: &str) -> Result<Fault, String> {
    let found = all().into_iter().find(|fault| fault.name() == text);
    found.ok_or_else(|| "choose one of those that `meridian sim plants` lists".into())
}

#[cfg(feature = "plants")]
pub fn plant(fault: Fault) -> Result<(), Exit> {
    proto::plant::plant_fault(Some(fault));
    Ok(())
}

#[cfg(not(feature = "plants"))]
pub fn plant(fault: Fault) -> Result<(), Exit> {
    let name = fault.name();
    Err(Exit::Usage(format!(
        "this build cannot plant {name}\nHint: build the program with `make build`"
    )))
}

/// Prints each fault with the checker that must find it.
pub fn list() {
    let line = |plant: &str, rule: &str, scenario: &str, checker: &str, within: &str| {
        println!(
            "{}",
            format!("{plant:26} {rule:5} {scenario:17} {checker:20} {within}").trim_end()
        );
    };
    line("plant", "rule", "scenario", "checker", "within");
    for fault in all() {
        let (scenario, checker, seeds) = detector(fault);
        let within = seeds.map(|seeds| format!("{seeds} seeds")).unwrap_or_default();
        line(fault.name(), fault.rule(), scenario, checker, &within);
    }
}

/// The scenario, the checker and the number of seeds that find a fault. For some faults, only the
/// repository's tests do.
fn detector(fault: Fault) -> (&'static str, &'static str, Option<u64>) {
    if let Some(detector) = DETECTORS.iter().find(|detector| detector.fault == fault) {
        return (detector.scenario.name(), detector.checker, Some(SEEDS));
    }
    if let Some((_, checker)) = scenarios::CONTROLS.iter().find(|(known, _)| *known == fault) {
        return ("everything", checker, Some(scenarios::SEEDS));
    }
    match fault.suite() {
        Suite::Schema => ("schema", "index_equals_table", Some(SEEDS)),
        Suite::Columns => ("columns", "any", Some(SEEDS)),
        Suite::Migrations => ("migrations", "any", Some(SEEDS)),
        Suite::Vectors => ("vectors", "any", Some(SEEDS)),
        Suite::Keepers => ("keepers", "cluster_time", Some(SEEDS)),
        Suite::Streams => ("streams", "any", Some(SEEDS)),
        Suite::Sickness => ("sickness", "any", Some(SEEDS)),
        Suite::Recovery => ("-", "tests of schedules", None),
        Suite::Kernel | Suite::Everything | Suite::Terms | Suite::Distance => {
            ("-", "tests of sim", None)
        }
        Suite::RoundTrips => ("-", "check round-trips", None),
        Suite::Schedules => ("-", "postgres-schedules.sh", None),
        Suite::Threads => ("-", "tests with threads", None),
        Suite::Access => ("-", "tests of access", None),
        Suite::Batches => ("-", "tests of batches", None),
        Suite::Queries => ("-", "tests of queries", None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plant_can_be_named() {
        for fault in all() {
            assert_eq!(parse(fault.name()), Ok(fault));
        }
        assert!(parse("gremlin").is_err());
    }

    #[test]
    fn no_two_faults_share_a_number() {
        let numbers = std::collections::BTreeSet::from_iter(all().into_iter().map(Fault::id));
        assert_eq!(numbers.len(), all().len());
    }

    /// The tests of the other suites take their faults from `sim::plants::of`, and would miss these.
    #[test]
    fn faults_above_the_kernel_belong_to_suites_that_see_them() {
        for fault in ABOVE_THE_KERNEL.concat() {
            use Suite::{Access, Queries, Recovery, RoundTrips, Schedules, Threads};
            let is_control = scenarios::CONTROLS.iter().any(|(known, _)| *known == fault);
            assert!(
                is_control
                    || matches!(
                        fault.suite(),
                        Access | Queries | Recovery | RoundTrips | Schedules | Threads
                    ),
                "{fault:?}"
            );
        }
    }
}
