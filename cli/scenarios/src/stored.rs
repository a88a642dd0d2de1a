//! How a stored plan writes the simulator's types.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sim::Death;
use sim::options::Lasting;
use sim::tally::Fault;
use txn::sizes::Sizes;

#[derive(Serialize, Deserialize)]
#[serde(remote = "Lasting")]
pub enum LastingName {
    Nothing,
    Crashed,
    CutOff,
    Chain,
}

/// Writes a fault as its name.
pub mod fault {
    use super::*;
    use Fault::*;
    use serde::de::Error;

    /// The faults that a plan can ask for.
    const ON_DEMAND: [Fault; 15] = [
        Crash,
        Cut,
        Pause,
        SlowDisk,
        ClockStep,
        ClockLoss,
        Closing,
        Lease,
        Transfer,
        Members,
        LostDisk,
        FullDisks,
        BusyDisk,
        BetweenPortions,
        Placement,
    ];

    pub fn serialize<S: Serializer>(fault: &Fault, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{fault:?}"))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Fault, D::Error> {
        let name = String::deserialize(deserializer)?;
        let known = ON_DEMAND.into_iter().find(|fault| format!("{fault:?}") == name);
        known.ok_or_else(|| D::Error::custom(format!("a plan cannot ask for the fault {name}")))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Sizes")]
pub struct SizesByName {
    portion_keys: usize,
    portion_bytes: usize,
    large_portions: usize,
    #[serde(default)]
    lock_bytes: usize,
    escalation_spans: usize,
    spill_bytes: usize,
    lifts_limits: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Death")]
enum DeathName {
    OfTheProcess,
    OfTheTask,
}

pub mod death {
    use super::*;

    #[derive(Serialize, Deserialize)]
    struct After(u32, #[serde(with = "DeathName")] Death);

    pub fn serialize<S: Serializer>(
        death: &Option<(u32, Death)>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        death.map(|(messages, death)| After(messages, death)).serialize(to)
    }

    pub fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<Option<(u32, Death)>, D::Error> {
        Ok(Option::deserialize(from)?.map(|After(messages, death)| (messages, death)))
    }
}

pub mod point {
    use super::*;
    use serde::de::Error;
    use sim::crash_points::Point;

    pub fn serialize<S: Serializer>(point: &Point, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(&format_args!("{point:?}"))
    }

    pub fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<Point, D::Error> {
        let name = String::deserialize(from)?;
        let mut all = Point::COORDINATOR.into_iter().chain(Point::PARTICIPANT);
        all.find(|point| format!("{point:?}") == name)
            .ok_or_else(|| Error::custom(format!("unknown point {name}")))
    }
}
