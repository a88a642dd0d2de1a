//! The PostgreSQL port of `meridian emulator` and of a cluster, with a plain client and a real driver.

mod bad_input;
mod driver;
mod locks;
mod protocol;
mod schedules;
mod sessions;
mod spanner;
#[path = "../support/mod.rs"]
mod support;
mod tools;
mod wire;

use support::emulator::PostgresEmulator as Emulator;
use wire::Wire;

impl Emulator {
    fn wire(&self) -> Wire {
        Wire::connect(self.port, "postgres")
    }
}
