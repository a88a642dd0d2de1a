//! `meridian check schemas`: compares random batches of schema statements with the same statements
//! sent one by one.

use super::seeds;
use command::exit::Exit;
use fuzz::schemas::{self, Wrap};
use proto::level::NEWEST;
use std::ops::Range;

/// Runs the check for each seed.
///
/// # Errors
/// The universe cannot be opened, or a batch differs from its statements.
pub fn run(seeds: Range<u64>) -> Result<(), Exit> {
    seeds::in_universe(async |universe, _| {
        let databases = universe.databases();
        databases.raise(NEWEST).await.map_err(Exit::failed)?;
        let connect = |wrap: Wrap<'_>| universe.replace_client(wrap);
        let check = async |seed| schemas::run(databases, &connect, seed).await;
        seeds::run(seeds, "agreed", "difference", check).await
    })
}
