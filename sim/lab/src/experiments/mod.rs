//! The experiments, one file each.

pub mod commit_wait;
mod epsilon_fleet;
mod f1;
pub mod failover;
pub mod hot_row;
pub mod lease_overlap;
pub mod lying_clock;
pub mod masters;
pub mod no_wait;
pub mod participants;
mod prepared;
mod replicas;
pub mod sawtooth;
mod scale;
mod schema_change;
pub mod support;
mod time_sources;
mod who_pays;

pub use commit_wait::CommitWait;
pub use failover::Failover;
pub use hot_row::HotRow;
pub use lease_overlap::LeaseOverlap;
pub use lying_clock::LyingClock;
pub use masters::Masters;
pub use no_wait::NoWait;
pub use participants::Participants;
pub use sawtooth::Sawtooth;

use super::Experiment;

/// All experiments, in reading order.
pub const ALL: &[&dyn Experiment] = &[
    &Sawtooth,
    &Masters,
    &CommitWait,
    &HotRow,
    &Participants,
    &NoWait,
    &LyingClock,
    &LeaseOverlap,
    &Failover,
    &who_pays::EXPERIMENT,
    &replicas::EXPERIMENT,
    &f1::EXPERIMENT,
    &epsilon_fleet::EXPERIMENT,
    &schema_change::EXPERIMENT,
    &time_sources::EXPERIMENT,
    &scale::EXPERIMENT,
];

/// The experiments that take only seconds.
pub const SHORT: &[&dyn Experiment] = ALL.split_at(ALL.len() - 1).0;
