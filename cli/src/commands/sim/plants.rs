//! The faults that `meridian sim --plant` can plant.

use meridian_command::exit::Exit;
use meridian_sim_sql::everything;
use proto::plant::{Fault, Plant};
use sim::plants::{CONTROLS, SEEDS};

/// A fault of either list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnyPlant {
    Plant(Plant),
    Fault(Fault),
}

impl AnyPlant {
    fn all() -> impl Iterator<Item = AnyPlant> {
        let faults = everything::CONTROLS.map(|(fault, ..)| AnyPlant::Fault(fault));
        Plant::ALL.into_iter().map(AnyPlant::Plant).chain(faults)
    }

    pub fn name(self) -> &'static str {
        match self {
            AnyPlant::Plant(plant) => plant.name(),
            AnyPlant::Fault(fault) => fault.name(),
        }
    }

    pub fn parse(text: &str) -> Result<AnyPlant, String> {
        AnyPlant::all().find(|plant| plant.name() == text).ok_or_else(|| {
            format!(
                "choose one of {}",
                Vec::from_iter(AnyPlant::all().map(AnyPlant::name)).join(", ")
            )
        })
    }

    #[cfg(feature = "plants")]
    pub fn plant(self) -> Result<(), Exit> {
        match self {
            AnyPlant::Plant(plant) => proto::plant::plant(Some(plant)),
            AnyPlant::Fault(fault) => proto::plant::plant_fault(Some(fault)),
        }
        Ok(())
    }

    #[cfg(not(feature = "plants"))]
    pub fn plant(self) -> Result<(), Exit> {
        let name = self.name();
        Err(Exit::Usage(format!(
            "this build cannot plant {name}\nHint: build the program with `make build`"
        )))
    }
}

/// Prints each fault with the checker that must find it.
pub fn list() {
    let line = |plant: &str, rule: &str, scenario: &str, checker: &str, within: &str| {
        println!("{plant:26} {rule:5} {scenario:17} {checker:20} {within}");
    };
    line("plant", "rule", "scenario", "checker", "within");
    for control in CONTROLS {
        line(
            control.plant.name(),
            control.rule,
            control.scenario.name(),
            control.checker,
            &format!("{SEEDS} seeds"),
        );
    }
    for (fault, rule, checker) in everything::CONTROLS {
        line(fault.name(), rule, "everything", checker, &format!("{} seeds", everything::SEEDS));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plant_can_be_named() {
        for plant in AnyPlant::all() {
            assert_eq!(AnyPlant::parse(plant.name()), Ok(plant));
        }
        assert!(AnyPlant::parse("gremlin").is_err());
    }
}
