//! `meridian check values`: stores and reads random values in several ways, and compares the
//! results.

use super::seeds;
use super::statements::writer;
use command::exit::Exit;
use fuzz::routes::Routes;
use fuzz::trial::{PATIENCE, watch_panics};
use std::ops::Range;

/// Runs the check for each seed.
///
/// # Errors
/// The universe cannot be opened, or a value is not returned unchanged.
pub fn run(seeds: Range<u64>) -> Result<(), Exit> {
    watch_panics();
    seeds::in_universe(async |universe, folder| {
        let routes = Routes::create(&universe.database(), writer(folder), PATIENCE).await;
        let mut routes = routes.map_err(Exit::failed)?;
        seeds::run(seeds, "agreed", "fault", async |seed| Ok(routes.run(seed).await?)).await
    })
}
