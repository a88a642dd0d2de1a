//! The implementations of [`Clock`](crate::Clock). In this crate, only this module may read a clock
//! of the operating system, or sleep (T1).
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod guard;
mod simulated;

pub use guard::Guard;
pub use simulated::{Absolute, Drift, Simulated, Skew};

// A browser has only simulated clocks.
#[cfg(not(target_family = "wasm"))]
mod clock_bound;
#[cfg(not(target_family = "wasm"))]
pub mod cluster;
#[cfg(not(target_family = "wasm"))]
mod follower;
#[cfg(not(target_family = "wasm"))]
mod host;
#[cfg(not(target_family = "wasm"))]
mod kernel_error;
#[cfg(not(target_family = "wasm"))]
mod key_file;
#[cfg(not(target_family = "wasm"))]
mod local;
#[cfg(not(target_family = "wasm"))]
mod machine;
#[cfg(not(target_family = "wasm"))]
mod master;
#[cfg(not(target_family = "wasm"))]
mod masters;
#[cfg(not(target_family = "wasm"))]
mod nodes;
#[cfg(not(target_family = "wasm"))]
mod open;
#[cfg(not(target_family = "wasm"))]
mod steered;
#[cfg(not(target_family = "wasm"))]
mod system;
#[cfg(not(target_family = "wasm"))]
mod vm_clock;
#[cfg(not(target_family = "wasm"))]
mod worker;

#[cfg(not(target_family = "wasm"))]
pub use clock_bound::{ClockBound, ClockBoundConfig};
#[cfg(not(target_family = "wasm"))]
pub use host::{HostTime, SharedHostTime, boot_id, boot_ns, real_ns};
#[cfg(not(target_family = "wasm"))]
pub use key_file::{KeyFileError, new_key_file, read_key_file};
#[cfg(not(target_family = "wasm"))]
pub use local::Local;
#[cfg(not(target_family = "wasm"))]
pub use master::{ATOMIC_DRIFT_NS_PER_S, Master, MasterConfig, MasterCounts, MasterFaults};
#[cfg(not(target_family = "wasm"))]
pub use masters::{Masters, MastersConfig};
#[cfg(not(target_family = "wasm"))]
pub use nodes::{Asked, Nodes, NodesConfig};
#[cfg(not(target_family = "wasm"))]
pub use open::{OpenClockError, Opened, open};
#[cfg(not(target_family = "wasm"))]
pub use steered::{Oscillator, Steered};
#[cfg(not(target_family = "wasm"))]
pub use system::{System, SystemConfig};

/// Blocks the thread for `duration`.
pub fn rest(duration: std::time::Duration) {
    std::thread::sleep(duration);
}

/// The default ε of the local clock.
pub(crate) const LOCAL_EPSILON_US: u64 = 50;
