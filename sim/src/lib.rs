//! # Simulation
//!
//! The paths under which programs know the simulator and the clock laboratory. [`meridian_world`]
//! and [`meridian_lab`] explain them. No other part of Meridian depends on this package.
//!
//! A program that only runs its own code in a simulation needs the feature `simulated` of `client`.

pub use meridian_world::*;

/// Experiments with clocks, and their reports.
pub mod lab {
    pub use meridian_lab::{
        Experiment, LabError, Parameter, Progress, Report, Setup, SetupError, Silent, experiments,
        find, nearest, report, run,
    };

    /// The experiments that need neither regions nor SQL, in reading order.
    pub fn experiments() -> &'static [&'static dyn Experiment] {
        &experiments::ALL[..9]
    }
}
