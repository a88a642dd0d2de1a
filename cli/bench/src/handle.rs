//! Benchmarks use the Rust API, so that they measure what a program gets.

use client::Database;
use command::target::Opened;
use std::sync::Arc;

pub(crate) trait Handle {
    /// The database `main`, as a program has it.
    fn handle(&self) -> Arc<Database>;
}

impl Handle for Opened {
    fn handle(&self) -> Arc<Database> {
        match self {
            Opened::Folder(universe) => universe.database(),
            Opened::Servers(cluster) => cluster.database(),
        }
    }
}
